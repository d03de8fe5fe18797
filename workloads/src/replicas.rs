//! The final phase of workloads whose replicas must converge: each object is read on each node
//! until all nodes agree and have everything that was acknowledged or read.

use crate::finale::{FinalPhase, Progress, Task};
use crate::generator::{Invocation, nanos};
use quorate_checkers::counter::is_subset_sum;
use quorate_checkers::final_phase::plain;
use quorate_checkers::history::{Event, EventType, Events, Nanos, Process};
use quorate_checkers::value::Value;
use quorate_targets::node::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The reads last at least this long, because messages in transit may still change a complete
/// state.
const LEAST: Duration = Duration::from_secs(3);

/// Returns the final phase after a main phase with these events.
pub(crate) fn converge(main: Events<'_>, nodes: &[NodeId]) -> FinalPhase {
    let mut objects: BTreeMap<Option<&Value>, Acknowledged> = BTreeMap::new();
    for event in main.iter().filter(|event| event.process() != Process::Nemesis) {
        objects.entry(event.key()).or_default().learn(&event.to_event());
    }
    let task = |(key, acknowledged): (Option<&Value>, Acknowledged)| {
        let read = Invocation { key: key.cloned(), ..Invocation::new("read") };
        let (answers, seen) = (vec![None; nodes.len()], vec![BTreeSet::new(); nodes.len()]);
        let nodes = nodes.to_vec();
        let (turn, kept, began, unsettled) = (0, answers.clone(), None, 0);
        let task =
            Converge { read, nodes, turn, answers, kept, seen, acknowledged, began, unsettled };
        Box::new(task) as Box<dyn Task>
    };
    FinalPhase::new(vec![objects.into_iter().map(task).collect()])
}

/// The changes of an object that must be visible in the end: elements of a set, and amounts added
/// to a counter.
#[derive(Debug, Default)]
struct Acknowledged {
    added: BTreeSet<Value>,
    removed: BTreeSet<Value>,
    /// The elements whose add has no known outcome. Once a read returns one, it must stay too.
    uncertain: BTreeSet<Value>,
    /// The sum of the acknowledged amounts.
    sum: i128,
    /// The amounts whose add has no known outcome.
    amounts: Vec<i64>,
    /// Whether anything was added. Otherwise the object is a register, which may have any value.
    has_adds: bool,
}

impl Acknowledged {
    fn learn(&mut self, event: &Event) {
        match (&*event.f, event.kind) {
            ("remove", EventType::Ok | EventType::Info) => {
                self.added.remove(&event.value);
                self.removed.extend((event.kind == EventType::Ok).then(|| event.value.clone()));
            }
            ("add" | "broadcast", kind) => {
                self.has_adds = true;
                if matches!(kind, EventType::Ok | EventType::Fail) {
                    self.uncertain.remove(&event.value);
                } else {
                    self.uncertain.insert(event.value.clone());
                }
                let amount = event.value.as_int().unwrap_or(0);
                if kind == EventType::Ok {
                    self.added.insert(event.value.clone());
                    self.sum += i128::from(amount);
                } else if kind == EventType::Info {
                    self.amounts.push(amount);
                }
            }
            ("read", EventType::Ok) => {
                let elements = event.value.as_list().unwrap_or_default().iter();
                self.added.extend(elements.filter_map(|element| self.uncertain.take(element)));
            }
            _ => {}
        }
    }

    /// Checks whether a read returned everything that must be visible.
    fn is_in(&self, read: &Value) -> bool {
        if let Some(sum) = read.as_int() {
            // Bounds are not enough: the checker also rejects the gaps between the possible sums.
            return !self.has_adds || is_subset_sum(i128::from(sum) - self.sum, &self.amounts);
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
    /// The result of the last read at each node, if it succeeded.
    answers: Vec<Option<Value>>,
    /// The last answer of each node, also if reads have failed since.
    kept: Vec<Option<Value>>,
    /// All answers of each node. A node without a replica passes the read on, now to one replica
    /// and now to another: if these disagree for ever, its answers alternate, which is no news.
    seen: Vec<BTreeSet<Value>>,
    acknowledged: Acknowledged,
    /// When the first answer came.
    began: Option<Nanos>,
    /// Once a node has gone back from a complete answer: the nanoseconds until the last incomplete
    /// one. The answers must then stay right for as long, or the reads would just end by chance.
    unsettled: u64,
}

impl Task for Converge {
    fn next(&mut self, _: Process) -> Invocation {
        self.read.clone().at(self.nodes[self.turn])
    }

    /// Any node may be the one that was behind. The first of these reads may have begun too early.
    fn last_answers(&self) -> usize {
        self.nodes.len() + 1
    }

    fn update(&mut self, event: &Event) -> Progress {
        self.acknowledged.learn(event);
        let is_empty_set = event.value.is_null() && self.acknowledged.has_adds;
        let empty = Value::list(Vec::new());
        let value = if is_empty_set { &empty } else { &event.value };
        // Nodes may return sets in any order.
        let answer = (event.kind == EventType::Ok).then(|| plain(value));
        let is_new = answer.clone().is_some_and(|answer| self.seen[self.turn].insert(answer));
        let passed = event.time.0 - self.began.get_or_insert(event.time).0;
        let is_in = |it: &Option<Value>| it.as_ref().map(|it| self.acknowledged.is_in(it));
        let went_back = self.unsettled > 0 || is_in(&self.kept[self.turn]) == Some(true);
        if is_in(&answer) == Some(false) && went_back {
            self.unsettled = passed;
        }
        self.kept[self.turn] = answer.clone().or(self.kept[self.turn].take());
        self.answers[self.turn] = answer;
        self.turn = (self.turn + 1) % self.nodes.len();
        let agreed = self.answers.iter().all(|answer| *answer == self.answers[0]);
        let is_right = agreed && is_in(&self.answers[0]) == Some(true);
        match event.kind {
            EventType::Ok if is_right && passed >= 2 * self.unsettled + nanos(LEAST) => {
                Progress::Complete
            }
            EventType::Ok if is_new => Progress::New,
            EventType::Ok if is_right && self.unsettled > 0 => Progress::Unconfirmed,
            EventType::Ok => Progress::Same,
            _ => Progress::Failed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use EventType::{Info, Invoke, Ok};

    #[test]
    fn an_element_that_was_read_is_awaited_unless_it_was_removed() {
        let (seven, with) = (Value::Int(7), Value::list(vec![Value::Int(7)]));
        let may_be_empty = |events: &[(EventType, &str)]| {
            let mut acknowledged = Acknowledged::default();
            for &(kind, f) in events {
                let value = if f == "read" { with.clone() } else { seven.clone() };
                acknowledged.learn(&Event::new(Process::Client(0), kind, f.into(), value));
            }
            acknowledged.is_in(&Value::list(Vec::new()))
        };
        assert!(may_be_empty(&[(Invoke, "add"), (Info, "add")]));
        assert!(!may_be_empty(&[(Invoke, "add"), (Info, "add"), (Ok, "read")]));
        assert!(!may_be_empty(&[(Invoke, "add"), (Ok, "read"), (Info, "add")]));
        assert!(may_be_empty(&[(Invoke, "add"), (Ok, "add"), (Ok, "remove"), (Ok, "read")]));
    }

    #[test]
    fn a_count_between_the_possible_sums_is_not_final() {
        let mut acknowledged = Acknowledged::default();
        for (kind, by) in [(Ok, -12), (Ok, 3), (Info, -4)] {
            acknowledged.learn(&Event::new(Process::Client(0), kind, "add".into(), Value::Int(by)));
        }
        let complete = (-20..20).filter(|count| acknowledged.is_in(&Value::Int(*count)));
        assert_eq!(complete.collect::<Vec<_>>(), [-13, -9]);
    }
}
