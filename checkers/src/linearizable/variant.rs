//! Strict and durable linearizability, which limit how long a crashed operation may still take
//! effect.
//!
//! Linearizability has no limit. *Strict* linearizability (Aguilera and Frølund, "Strict
//! linearizability and the power of aborting", 2003) demands that the operation takes effect
//! before the crash or never. *Durable* linearizability (Izraelevitz, Mendes and Scott,
//! "Linearizability of persistent memory objects under a full-system-crash failure model", 2016)
//! demands that it takes effect before the client's next operation or never. Here it applies to
//! each client, like the persistent atomicity of Guerraoui and Levy (2004).
//!
//! In a recorded history a client crashes when its operation completes with `info`. Its process
//! number is then retired, and the client continues under that number plus the number of clients.
//! So the next operation of process `p` is the first one of process `p + clients`.
//!
//! The caller has to provide the number of clients, because process numbers do not determine it.
//! An unused number may belong to a client that never invoked an operation, and a process that
//! seems to continue a crashed one may be a client of its own. Without the number, the checker
//! concludes only what holds for every possible number. There may always be more clients than
//! processes, in which case no client continued. So a history is reported as invalid only if it
//! violates plain linearizability, and others can be undecided. The same holds if the process
//! numbers contradict the number of clients.

use crate::final_phase;
use crate::history::{EventType, EventView, History, ORIGINAL_TIME, OpIndex, OpView, Process};
use crate::value::Value;
use std::collections::{BTreeMap, BTreeSet};

crate::named_enum! {
    /// The time limit for operations with an unknown outcome.
    #[derive(Default)]
    pub enum Variant {
        /// They take effect at any time after their invocation, or never.
        #[default]
        Plain = "linearizable",
        /// They take effect before the client gives up waiting, or never.
        Strict = "strict-linearizable",
        /// They take effect before the client's next operation, or never.
        Durable = "durable-linearizable",
    }
}

/// The value that means "no deadline".
const NEVER: u32 = u32::MAX;

/// For each crashed operation, the index of the last event at which it may take effect.
#[derive(Debug)]
pub struct Deadlines(Vec<u32>);

impl Deadlines {
    /// Computes the deadline of each crashed operation from its process and the event of its crash.
    fn of(history: &History, mut last: impl FnMut(u64, u32) -> Option<u32>) -> Deadlines {
        let deadline = |op| crash(op).and_then(|(process, at)| last(process, at)).unwrap_or(NEVER);
        Deadlines(history.ops().map(deadline).collect())
    }

    /// Returns the deadlines of a variant, or `None` if it has none or the process numbers do not
    /// determine them.
    pub fn certain(history: &History, variant: Variant, clients: Option<u64>) -> Option<Deadlines> {
        match variant {
            Variant::Plain => None,
            Variant::Strict => Some(Deadlines::of(history, |_, crash| {
                let time = history.event(OpIndex(crash)).field(ORIGINAL_TIME);
                (time != Some(&Value::Null)).then_some(crash)
            })),
            Variant::Durable => clients
                .filter(|clients| is_numbered_for(history, *clients))
                .map(|clients| Deadlines::durable(history, clients)),
        }
    }

    /// Returns the deadlines of durable linearizability. A process that began before a crash does
    /// not continue the crashed one. A part of a history may lack some processes of a client.
    fn durable(history: &History, clients: u64) -> Deadlines {
        let client = |process: u64| process.checked_rem(clients).unwrap_or(process);
        let by_client = |(process, begin): (u64, u32)| ((client(process), process), begin);
        let first: BTreeMap<_, _> = first_events(history).into_iter().map(by_client).collect();
        Deadlines::of(history, |process, crash| {
            let own = client(process);
            let (_, begin) = first.range((own, process)..=(own, u64::MAX)).nth(1)?;
            (*begin > crash).then(|| *begin - 1)
        })
    }

    /// Returns the earliest deadlines of durable linearizability for any number of clients that
    /// fits the process numbers, and the numbers from which they follow. With n clients, each
    /// process that is at least n above the lowest must continue the crashed process whose number
    /// is smaller by n. A part of a history may lack that crash, so any number fits it.
    ///
    /// Other recorders give a client the next unused number, and if the history `is_misnumbered`,
    /// any new process may continue a crashed one. If that sets a deadline, no numbers are
    /// returned. Returns `None` if there is no deadline.
    pub(crate) fn earliest(
        history: &History,
        is_misnumbered: bool,
    ) -> Option<(Deadlines, Vec<u64>)> {
        let is_part = is_part(history);
        let first = first_events(history);
        let crashes: BTreeMap<u64, u32> = history.ops().filter_map(crash).collect();
        let lowest = first.keys().next().copied().unwrap_or(0);
        let fits = |clients: &u64| {
            first.range(lowest + *clients..).all(|(process, begins)| {
                crashes.get(&(process - clients)).is_some_and(|crash| crash < begins)
            })
        };
        // The last process must continue some crashed one.
        let last = first.keys().next_back().copied().unwrap_or(0);
        let mut open: BTreeSet<u64> =
            crashes.range(..last).map(|(crashed, _)| last - crashed).collect();
        while open.first().is_some_and(|clients| !fits(clients)) {
            open.pop_first();
        }
        // Thousands of numbers can fit, and each takes linear time to confirm. So only those that
        // would set a deadline are examined.
        let mut confirmed = BTreeSet::new();
        let by_begin: BTreeMap<u32, u64> =
            first.iter().map(|(process, at)| (*at, *process)).collect();
        let mut highest: BTreeSet<u64> = BTreeSet::new();
        for process in by_begin.values() {
            highest.insert(*process.max(highest.last().unwrap_or(process)));
        }
        let mut has_others = false;
        let deadlines = Deadlines::of(history, |process, crash| {
            for (begin, next) in by_begin.range(crash..) {
                let clients = next.saturating_sub(process);
                let is_possible = is_part && clients > 0 || confirmed.contains(&clients);
                if !is_misnumbered && (is_possible || open.remove(&clients) && fits(&clients)) {
                    confirmed.insert(clients);
                    return Some(begin - 1);
                }
                if is_misnumbered || highest.contains(next) {
                    has_others = true;
                    return Some(begin - 1);
                }
            }
            None
        });
        let has_any = has_others || !confirmed.is_empty();
        has_any.then(|| (deadlines, confirmed.into_iter().filter(|_| !has_others).collect()))
    }

    /// Returns the deadlines for the same history after this many events of completed operations.
    pub(super) fn after(&self, events: u32) -> Deadlines {
        let own = self.0.iter().map(|last| last.saturating_add(events));
        Deadlines(std::iter::repeat_n(NEVER, events as usize / 2).chain(own).collect())
    }

    /// Returns the last event at which the operation at this position may take effect, if it has a
    /// deadline.
    pub(crate) fn get(&self, position: usize) -> Option<u32> {
        self.0.get(position).copied().filter(|last| *last != NEVER)
    }
}

/// Returns whether a history lacks some events of a longer one.
fn is_part(history: &History) -> bool {
    // Indices that merely count from 1 end at the number of events.
    let end = history.events().last().and_then(EventView::original_index);
    let end = end.and_then(|index| usize::try_from(index).ok());
    end > Some(history.events().len()) || history.has_gaps()
}

/// Returns whether each of these clients changes its process only after a crash, to a higher one.
/// A selection of operations may lack the crash, but a contiguous excerpt does not.
fn is_numbered_for(history: &History, clients: u64) -> bool {
    // Assumed earlier writes belong to no client, and make any excerpt look like a selection.
    let is_assumed = |op: OpView<'_>| op.complete.is_some_and(EventView::is_synthetic);
    let is_selection = history.skips_events() && !history.ops().any(is_assumed);
    let mut latest: BTreeMap<u64, OpView<'_>> = BTreeMap::new();
    // The final reads of a run have a process for each connection.
    let end = final_phase::begin(history).filter(|_| history.is_run());
    let main = history.ops().take_while(|op| end.is_none_or(|end| op.invoke.index < end.index));
    main.filter(|op| op.complete.is_some() && !is_assumed(*op)).all(|op| {
        let Process::Client(process) = op.process() else { return true };
        let last = latest.insert(process.checked_rem(clients).unwrap_or(process), op);
        last.filter(|last| last.process() != op.process()).is_none_or(|last| {
            (is_selection || last.outcome == EventType::Info)
                && last.process() < op.process()
                && last.precedes(&op)
        })
    })
}

/// Returns the process and the event, if the operation completed with `info`.
pub(super) fn crash(op: OpView<'_>) -> Option<(u64, u32)> {
    let Process::Client(process) = op.process() else { return None };
    Some((process, op.complete.filter(|_| op.outcome == EventType::Info)?.index.0))
}

/// Returns the first event of each process.
fn first_events(history: &History) -> BTreeMap<u64, u32> {
    let mut first: BTreeMap<u64, u32> = BTreeMap::new();
    for op in history.ops() {
        // A process that the reader of a file invented continues nobody.
        let Process::Client(process) = op.original_process() else { continue };
        first.entry(process).or_insert(op.invoke.index.0);
    }
    first
}
