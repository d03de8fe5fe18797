//! Small random histories with overlapping operations: clients that crash and continue under
//! another number, idle clients, reads at several nodes, with and without a final phase.

use super::notation::make;
use quorate_checkers::final_phase::FINAL_PHASE;
use quorate_checkers::history::{Event, EventType, History, OpView, Process};
use quorate_checkers::value::Value;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;

/// An operation with its key and its argument.
pub(crate) type Operation = (&'static str, Option<Value>, Value);

/// The size of a history, and the nodes that receive its operations.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape {
    pub(crate) clients: usize,
    /// The number of operations before the final phase, and in it; `None` if there is no final
    /// phase.
    pub(crate) main: usize,
    pub(crate) finale: Option<usize>,
    /// The names of the nodes; empty if the history does not contain them.
    pub(crate) nodes: &'static [&'static str],
}

pub(crate) fn rng(seed: u64) -> ChaCha8Rng {
    ChaCha8Rng::seed_from_u64(seed)
}

pub(crate) fn shape(rng: &mut ChaCha8Rng) -> Shape {
    const NODES: [&[&str]; 3] = [&[], &["n1"], &["n1", "n2"]];
    Shape {
        clients: rng.random_range(1..=4),
        main: rng.random_range(0..=7),
        finale: rng.random_bool(0.7).then(|| rng.random_range(0..=4)),
        nodes: NODES[rng.random_range(0..3)],
    }
}

/// A client: its process, and its operation in progress with the node that received it.
struct Client {
    process: u64,
    open: Option<(Operation, Option<&'static str>)>,
}

/// Returns a random history of this shape. `draw_op` returns the next operation and `answer` its
/// result. Both receive a flag that is set once the faults are healed. Some operations in
/// progress at that time continue.
pub(crate) fn history(
    rng: &mut ChaCha8Rng,
    shape: Shape,
    mut draw_op: impl FnMut(&mut ChaCha8Rng, bool) -> Operation,
    mut answer: impl FnMut(&mut ChaCha8Rng, &Operation, bool) -> Value,
) -> History {
    let client = |process| Client { process, open: None };
    let mut clients: Vec<Client> = (0..shape.clients as u64).map(client).collect();
    let idle = clients.len() > 1 && rng.random_bool(0.2);
    let awake = clients.len() - usize::from(idle);
    let mut events: Vec<Event> = Vec::new();
    for (healed, count) in [(false, Some(shape.main)), (true, shape.finale)] {
        let Some(mut left) = count else { break };
        if healed {
            let (nemesis, kind) = (Process::Nemesis, EventType::Info);
            let mark = make(events.len(), nemesis, kind, FINAL_PHASE, None, Value::Null, None);
            events.push(mark);
        }
        let goes_on = !healed && rng.random_bool(0.1);
        while left > 0 || clients.iter().any(|client| client.open.is_some()) && !goes_on {
            let client = &mut clients[rng.random_range(0..awake)];
            let (index, process) = (events.len(), Process::Client(client.process));
            if let Some((op, node)) = client.open.take() {
                let reads = op.0 == "read";
                let (kind, value) = match rng.random_range(0..10) {
                    0 if reads => (EventType::Fail, Value::Null),
                    0 => (EventType::Fail, op.2.clone()),
                    1 | 2 if !reads => (EventType::Info, op.2.clone()),
                    _ => (EventType::Ok, answer(rng, &op, healed)),
                };
                if kind == EventType::Info {
                    client.process += shape.clients as u64;
                }
                events.push(make(index, process, kind, op.0, op.1, value, node));
            } else if left > 0 {
                left -= 1;
                let op = draw_op(rng, healed);
                let node = shape.nodes.get(rng.random_range(0..shape.nodes.len().max(1))).copied();
                let (f, key, value) = op.clone();
                let kind = EventType::Invoke;
                events.push(make(index, process, kind, f, key, value, node));
                client.open = Some((op, node));
            }
        }
    }
    History::from_events(events).unwrap()
}

/// Returns the begin and the end of an operation as event numbers. A crashed operation never
/// ends.
pub(crate) fn interval(op: &OpView<'_>) -> (u32, u32) {
    let end = op.complete.filter(|_| op.outcome != EventType::Info);
    (op.invoke.index.0, end.map_or(u32::MAX, |event| event.index.0))
}

/// Returns the reads that show the final state. They began after the last change had ended and,
/// if there were faults, after these were healed.
pub(crate) fn final_reads(history: &History) -> Vec<OpView<'_>> {
    final_attempts(history).filter(|op| op.output().is_some()).collect()
}

fn final_attempts(history: &History) -> impl Iterator<Item = OpView<'_>> {
    let changes = history.ops().filter(|op| op.f().as_str() != "read");
    let changes = changes.filter(|op| op.outcome != EventType::Fail);
    let over = changes.map(|op| op.complete.unwrap_or(op.invoke).index);
    let last = over.chain(history.nemesis().map(|event| event.index)).max();
    history.ops().filter(move |op| op.f().as_str() == "read" && Some(op.invoke.index) > last)
}

/// Returns `None` instead of "valid" if a node answered none of its final reads.
pub(crate) fn unless_silent(history: &History, valid: Option<bool>) -> Option<bool> {
    let finals = final_reads(history);
    let has_answered =
        |op: OpView<'_>| finals.iter().any(|it| it.invoke.node() == op.invoke.node());
    valid.filter(|valid| !valid || final_attempts(history).all(has_answered))
}

/// Returns whether the reads of a node after the healing all began before the last change had
/// ended. Nothing then shows the final state of that node.
pub(crate) fn is_read_too_early(history: &History) -> bool {
    let Some(healed) = history.nemesis().next_back() else { return false };
    let mut reads = history.ops().filter(|op| op.f().as_str() == "read");
    reads.any(|op| {
        op.invoke.index > healed.index
            && op.invoke.node().is_some()
            && final_attempts(history).all(|last| last.invoke.node() != op.invoke.node())
    })
}

/// Returns whether a node has no final read, although its last read began after all changes and
/// found something else than the last final read of each other node.
pub(crate) fn is_left_behind(history: &History) -> bool {
    let (reads, changes): (Vec<_>, Vec<_>) =
        history.ops().partition(|it| it.f().as_str() == "read");
    let changes = changes.iter().filter(|op| op.outcome != EventType::Fail);
    let over = changes.map(|op| op.complete.unwrap_or(op.invoke).index).max();
    let answers = || reads.iter().filter(|op| op.output().is_some());
    let empty = [Value::Null, Value::Int(0), Value::list(Vec::new())];
    let found = |op: &OpView<'_>| op.output().filter(|it| !empty.contains(it)).cloned();
    let finals = final_reads(history).into_iter().map(|op| (op.invoke.node(), op));
    let finals: Vec<_> = finals.collect::<BTreeMap<_, _>>().into_values().collect();
    answers().any(|op| {
        let is_here = |other: &OpView<'_>| other.invoke.node() == op.invoke.node();
        op.invoke.node().is_some()
            && Some(op.invoke.index) > over
            && answers().all(|other| !is_here(other) || other.invoke.index <= op.invoke.index)
            && !finals.is_empty()
            && finals.iter().all(|last| !is_here(last) && found(last) != found(op))
    })
}

/// Returns for each node the results that may be its last ones: no read at this node began after
/// they were returned.
pub(crate) fn last_answers(reads: &[OpView<'_>]) -> Vec<Vec<Value>> {
    let mut by_node: BTreeMap<Option<String>, Vec<Value>> = BTreeMap::new();
    for read in reads {
        let node = |op: &OpView<'_>| op.invoke.node().map(ToString::to_string);
        let later = |other: &&OpView<'_>| {
            node(other) == node(read) && other.invoke.index.0 > interval(read).1
        };
        let answers = by_node.entry(node(read)).or_default();
        if reads.iter().find(later).is_none() {
            answers.extend(read.output().cloned());
        }
    }
    by_node.into_values().collect()
}

/// Returns the values that all nodes may have converged to.
pub(crate) fn agreed(answers: &[Vec<Value>]) -> Vec<Value> {
    let first = answers.first().into_iter().flatten();
    first.filter(|value| answers.iter().all(|others| others.contains(value))).cloned().collect()
}
