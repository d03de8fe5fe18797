//! The final phase of workloads whose replicas must converge: each object is read on each node
//! until all nodes agree and have everything that was acknowledged.

use crate::finale::{FinalPhase, Progress, Task};
use crate::generator::{Invocation, nanos};
use quorate_checkers::history::{Event, EventType, Nanos, Process};
use quorate_checkers::value::Value;
use quorate_targets::node::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The reads last at least this long, because messages in transit may still change a complete
/// state.
const LEAST: Duration = Duration::from_secs(3);

/// Returns the final phase after a main phase with these events.
pub(crate) fn converge(main: &[Event], nodes: &[NodeId]) -> FinalPhase {
    let mut objects: BTreeMap<Option<&Value>, Acknowledged> = BTreeMap::new();
    for event in main.iter().filter(|event| event.process != Process::Nemesis) {
        objects.entry(event.key.as_ref()).or_default().learn(event);
    }
    let task = |(key, acknowledged): (Option<&Value>, Acknowledged)| {
        let read = Invocation { key: key.cloned(), ..Invocation::new("read") };
        let (answers, seen) = (vec![None; nodes.len()], vec![BTreeSet::new(); nodes.len()]);
        let nodes = nodes.to_vec();
        Box::new(Converge { read, nodes, turn: 0, answers, seen, acknowledged, began: None })
            as Box<dyn Task>
    };
    FinalPhase::new(vec![objects.into_iter().map(task).collect()])
}

/// The changes of an object that must be visible in the end: elements of a set, and amounts added
/// to a counter.
#[derive(Debug, Default)]
struct Acknowledged {
    added: BTreeSet<Value>,
    removed: BTreeSet<Value>,
    /// The minimum and the maximum of the possible sums.
    sums: (i64, i64),
    /// Whether anything was added. Otherwise the object is a register, which may have any value.
    has_adds: bool,
}

impl Acknowledged {
    fn learn(&mut self, event: &Event) {
        match (&*event.f, event.kind) {
            ("remove", EventType::Info) => {
                self.added.remove(&event.value);
            }
            ("remove", EventType::Ok) => {
                self.added.remove(&event.value);
                self.removed.insert(event.value.clone());
            }
            ("add" | "broadcast", kind) => {
                self.has_adds = true;
                let (amount, (least, most)) = (event.value.as_int().unwrap_or(0), self.sums);
                if kind == EventType::Ok {
                    self.added.insert(event.value.clone());
                    self.sums = (least.saturating_add(amount), most.saturating_add(amount));
                } else if kind == EventType::Info {
                    let (down, up) = (amount.min(0), amount.max(0));
                    self.sums = (least.saturating_add(down), most.saturating_add(up));
                }
            }
            _ => {}
        }
    }

    /// Checks whether a read returned everything that must be visible.
    fn is_in(&self, read: &Value) -> bool {
        if let Some(sum) = read.as_int() {
            return !self.has_adds || (self.sums.0..=self.sums.1).contains(&sum);
        }
        let list: BTreeSet<&Value> = read.as_list().unwrap_or_default().iter().collect();
        self.added.iter().all(|element| list.contains(element))
            && !self.removed.iter().any(|element| list.contains(element))
    }
}

/// Reads an object on all nodes in turn.
struct Converge {
    read: Invocation,
    nodes: Vec<NodeId>,
    /// The node that is read next.
    turn: usize,
    /// The last answer of each node.
    answers: Vec<Option<Value>>,
    /// All answers of each node. A node without a replica passes the read on, now to one replica
    /// and now to another: if these disagree for ever, its answers alternate, which is no news.
    seen: Vec<BTreeSet<Value>>,
    acknowledged: Acknowledged,
    /// When the first answer came.
    began: Option<Nanos>,
}

impl Task for Converge {
    fn next(&mut self, _: Process) -> Invocation {
        self.read.clone().at(self.nodes[self.turn])
    }

    fn update(&mut self, event: &Event) -> Progress {
        let is_empty_set = event.value.is_null() && self.acknowledged.has_adds;
        let empty = Value::list(Vec::new());
        let value = if is_empty_set { &empty } else { &event.value };
        let answer = (event.kind == EventType::Ok).then(|| sorted(value));
        let is_new = answer.clone().is_some_and(|answer| self.seen[self.turn].insert(answer));
        self.answers[self.turn] = answer;
        self.turn = (self.turn + 1) % self.nodes.len();
        let began = *self.began.get_or_insert(event.time);
        let agreed = self.answers.iter().all(|answer| *answer == self.answers[0]);
        let complete = self.answers[0].as_ref().is_some_and(|all| self.acknowledged.is_in(all));
        match event.kind {
            EventType::Ok if agreed && complete && event.time.0 - began.0 >= nanos(LEAST) => {
                Progress::Complete
            }
            EventType::Ok if is_new => Progress::New,
            EventType::Ok => Progress::Same,
            _ => Progress::Failed,
        }
    }
}

/// Returns the value with its elements in order, because nodes may return sets in any order.
fn sorted(value: &Value) -> Value {
    let Some(items) = value.as_items() else { return value.clone() };
    let mut items = items.to_vec();
    items.sort();
    Value::list(items)
}
