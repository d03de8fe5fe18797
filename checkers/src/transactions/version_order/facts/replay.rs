//! Finds an order in which transactions can have taken effect, by replaying them.
//!
//! The replay follows the history and keeps track of the last writer of each key. A transaction
//! takes effect as late as possible: when it ends, or when another one needs one of its writes.
//! Before it come concurrent transactions that wrote what it read, and those that read what it is
//! about to replace. A serializable database does the same, so its histories are usually ordered
//! correctly at the first attempt, in near-linear time. Below serializability, a transaction may
//! read at one moment and write at a later one. In that case only the transactions that it read
//! from must come first, unless it writes the replaced key itself.
//!
//! No conclusion is drawn from this order: the search starts with it, looks for forbidden cycles,
//! and corrects the mistakes of the replay.

use super::{NO_WRITER, Observation, VersionFacts};
use crate::transactions::order::Intervals;
use crate::transactions::table::Table;
use std::cell::LazyCell;

/// The maximum number of observations that are compared with the state. After that, the remaining
/// transactions take effect when they end.
const STEPS_MAX: u64 = 100_000_000;

/// The progress of a transaction in the replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Future,
    Open,
    /// The transaction has taken effect, or is about to.
    Done,
}

/// A write of a transaction to a key, and the writer known to precede it directly.
#[derive(Clone, Copy, Debug)]
struct Write {
    key: u32,
    before: u32,
    /// The event that began its last reader. Recorded only if ranks are given.
    last_read: u32,
}

struct Replay<'a> {
    facts: &'a VersionFacts,
    writes: Vec<Vec<Write>>,
    /// The event that ended each transaction; `u32::MAX` if it may not have taken effect.
    ends: Vec<u32>,
    stages: Vec<Stage>,
    /// Whether a transaction may write later than it reads.
    snapshots: bool,
    has_read: Vec<bool>,
    /// The last writer of each key.
    last: Vec<u32>,
    /// For each key, its observations by transactions in progress, and by some that are done.
    open: Vec<Vec<Observation>>,
    /// If ranks are given: for each key, its writers in progress and some that are done, each with
    /// the event that ended it or began the last reader of its version, whichever is later.
    writing: Vec<Vec<(u32, u32)>>,
    order: Vec<u32>,
    steps: u64,
}

/// Returns the position of each transaction in the order. With `snapshots`, this is the position
/// at which it writes; it may have read earlier.
pub(super) fn replay(facts: &VersionFacts, table: &Table, snapshots: bool) -> Vec<u32> {
    let Intervals { begin: begins, end: ends } = Intervals::of(table, |_| true);
    let mut replay = Replay {
        facts,
        writes: vec![Vec::new(); table.len()],
        ends,
        stages: vec![Stage::Future; table.len()],
        snapshots,
        has_read: vec![false; table.len()],
        last: vec![NO_WRITER; table.keys()],
        open: vec![Vec::new(); table.keys()],
        writing: vec![Vec::new(); table.keys()],
        order: Vec::with_capacity(table.len()),
        steps: STEPS_MAX,
    };
    for key in 0..facts.keys() {
        let mut before = NO_WRITER;
        for (at, txn) in facts.writers(key).iter().enumerate() {
            let is_ordered = at < facts.ordered_writers(key);
            replay.writes[*txn as usize].push(Write { key, before, last_read: 0 });
            before = if is_ordered { *txn } else { before };
        }
    }
    if !facts.assumed.ranks.is_empty() {
        replay.note_last_reads(&begins);
    }
    let begins = (0..).zip(begins).map(|(at, begin)| (begin, false, at));
    let ends = (0..).zip(&replay.ends).map(|(at, end)| (*end, true, at));
    let mut events: Vec<(u32, bool, u32)> = begins.chain(ends).collect();
    events.sort_unstable();
    for (_, is_end, txn) in events {
        if is_end { replay.place(txn) } else { replay.begin(txn) }
    }
    let mut ranks = vec![0; table.len()];
    (0..).zip(replay.order).for_each(|(rank, txn)| ranks[txn as usize] = rank);
    ranks
}

impl Replay<'_> {
    fn note_last_reads(&mut self, begins: &[u32]) {
        let facts = self.facts;
        for observation in &facts.observations {
            let (key, &[writer]) = facts.seen(observation) else { continue };
            let Some(own) = self.writes.get_mut(writer as usize) else { continue };
            if let Ok(at) = own.binary_search_by_key(&key, |write| write.key) {
                own[at].last_read = own[at].last_read.max(begins[observation.reader as usize]);
            }
        }
    }

    fn begin(&mut self, txn: u32) {
        if self.stages[txn as usize] == Stage::Future {
            self.stages[txn as usize] = Stage::Open;
        }
        if !self.facts.assumed.ranks.is_empty() {
            for write in &self.writes[txn as usize] {
                let last = self.ends[txn as usize].max(write.last_read);
                self.writing[write.key as usize].push((txn, last));
            }
        }
        for observation in self.facts.observations_of(txn) {
            self.open[self.facts.seen(observation).0 as usize].push(*observation);
        }
    }

    fn is_open(&self, txn: u32) -> bool {
        txn != NO_WRITER && self.stages[txn as usize] == Stage::Open
    }

    /// Lets a transaction take effect, after all that must precede it.
    fn place(&mut self, txn: u32) {
        if self.stages[txn as usize] == Stage::Done {
            return;
        }
        self.stages[txn as usize] = Stage::Done;
        let mut path = vec![txn];
        while let Some(txn) = path.last().copied() {
            if let Some(earlier) = self.earlier(txn) {
                self.stages[earlier as usize] = Stage::Done;
                path.push(earlier);
                continue;
            }
            path.pop();
            self.order.push(txn);
            for write in &self.writes[txn as usize] {
                self.last[write.key as usize] = txn;
            }
        }
    }

    /// Returns a transaction in progress that must precede `txn`.
    fn earlier(&mut self, txn: u32) -> Option<u32> {
        if self.steps == 0 {
            return None;
        }
        let mut waiting = self.writes[txn as usize].iter().map(|write| write.before);
        let waiting = waiting.find(|before| self.is_open(*before));
        let waiting = waiting.or_else(|| self.replaced_by(txn));
        let source = waiting.or_else(|| self.sources(txn)?.first().copied());
        source.or_else(|| self.overtaken(txn))
    }

    /// Returns a transaction in progress that writes the same key as `txn`, and has a lower rank.
    /// Where ranks are equal or missing, the version that is still read later is the later one.
    fn replaced_by(&mut self, txn: u32) -> Option<u32> {
        let assumed = &self.facts.assumed;
        if assumed.ranks.is_empty() {
            return None;
        }
        self.writes[txn as usize].iter().find_map(|write| {
            let writers = &mut self.writing[write.key as usize];
            self.steps = self.steps.saturating_sub(writers.len() as u64);
            writers.retain(|(writer, _)| self.stages[*writer as usize] == Stage::Open);
            let is_earlier = |&(writer, last): &(u32, u32)| {
                let ranks = assumed.rank(writer).zip(assumed.rank(txn)).filter(|(a, b)| a != b);
                ranks.map_or(last < write.last_read, |(a, b)| a < b)
            };
            writers.iter().copied().find(is_earlier).map(|(writer, _)| writer)
        })
    }

    /// Returns the transactions in progress whose writes `txn` read and which have not taken
    /// effect yet. Returns `None` if some version that it read is neither current nor from one of
    /// them; then it must have read an earlier state.
    fn sources(&mut self, txn: u32) -> Option<Vec<u32>> {
        if self.has_read[txn as usize] {
            return Some(Vec::new());
        }
        let observations = self.facts.observations_of(txn);
        self.steps = self.steps.saturating_sub(observations.len() as u64);
        let missing = observations.iter().filter(|observation| !self.is_there(observation));
        let by_key = LazyCell::new(|| {
            let mut sorted = observations.to_vec();
            sorted.sort_by_key(|observation| self.facts.seen(observation).0);
            sorted
        });
        missing.map(|observation| self.source(&by_key, observation)).collect()
    }

    /// Returns whether an observation can have seen the current version.
    fn is_there(&self, observation: &Observation) -> bool {
        self.facts.fits(observation, self.last[self.facts.seen(observation).0 as usize])
    }

    /// Returns a transaction in progress that wrote what was observed, preferably one that can
    /// take effect immediately. `by_key` has all observations of the same reader.
    fn source(&self, by_key: &[Observation], observation: &Observation) -> Option<u32> {
        let (key, writers) = self.facts.seen(observation);
        let first = |key| by_key.partition_point(|it| self.facts.seen(it).0 < key);
        let same = &by_key[first(key)..first(key + 1)];
        let open = writers.iter().copied().filter(|writer| self.is_open(*writer));
        let open = open.filter(|writer| same.iter().all(|it| self.facts.fits(it, *writer)));
        let cost = |writer: &u32| {
            let mut observations = self.facts.observations_of(*writer).iter();
            let waits = !observations.all(|observation| self.is_there(observation));
            (waits, self.ends[*writer as usize])
        };
        open.min_by(|a, b| cost(a).cmp(&cost(b))) // A single writer needs no cost.
    }

    /// Returns a transaction in progress that must precede `txn` because it read something that
    /// `txn` replaces.
    fn overtaken(&mut self, txn: u32) -> Option<u32> {
        for at in 0..self.writes[txn as usize].len() {
            let key = self.writes[txn as usize][at].key;
            let mut observations = std::mem::take(&mut self.open[key as usize]);
            self.steps = self.steps.saturating_sub(observations.len() as u64);
            observations.retain(|observation| {
                self.is_open(observation.reader) && !self.has_read[observation.reader as usize]
            });
            // Transactions that wait for another version of the key need not come first.
            let of_readers = observations.chunk_by(|a, b| a.reader == b.reader);
            let overtaken = of_readers.filter(|observations| {
                observations.iter().all(|observation| self.is_there(observation))
                    && !observations.iter().all(|observation| self.facts.fits(observation, txn))
            });
            let readers: Vec<u32> = overtaken.map(|observations| observations[0].reader).collect();
            self.open[key as usize] = observations;
            let found = readers.into_iter().find_map(|reader| self.before_replaced(reader, key));
            if found.is_some() {
                return found;
            }
        }
        None
    }

    /// Returns the transaction that must take effect before a key that `reader` has read is
    /// replaced: the reader itself, or one that it reads from. Returns `None` if it read at an
    /// earlier moment.
    fn before_replaced(&mut self, reader: u32, key: u32) -> Option<u32> {
        let sources = self.sources(reader)?;
        let writes = self.writes[reader as usize].iter().any(|write| write.key == key);
        if !self.snapshots || writes {
            return Some(reader);
        }
        self.has_read[reader as usize] = sources.is_empty();
        sources.first().copied()
    }
}
