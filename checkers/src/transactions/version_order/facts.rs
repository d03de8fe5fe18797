//! Stores the known facts about the order of versions, and the choices that the reads leave open.

mod replay;

use super::assumed::AssumedOrder;
use crate::grouped::Grouped;
use crate::transactions::cycles::Level;
use crate::transactions::graph::DependencyKind;
use crate::transactions::order::{self, Intervals};
use crate::transactions::table::{KeyId, Outcome, Table};
use replay::replay;

/// The writer of initial versions.
pub(in crate::transactions) const NO_WRITER: u32 = u32::MAX;

/// The number of attempts to find an earlier snapshot for a transaction.
const STEPS_BACK_MAX: usize = 100;

/// The way in which a transaction observed a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::transactions) enum ObservationKind {
    /// It read the key.
    Read,
    /// It read by a predicate that the key's version did not match.
    Predicate,
    /// It inserted the key, which must have been absent.
    Insert,
}

impl ObservationKind {
    /// Returns the dependencies from the writer that was observed, and to later writers.
    #[inline]
    pub(in crate::transactions) fn dependencies(self) -> (DependencyKind, DependencyKind) {
        match self {
            ObservationKind::Predicate => (DependencyKind::Wrp, DependencyKind::Rwp),
            _ => (DependencyKind::Wr, DependencyKind::Rw),
        }
    }
}

/// One transaction's observation of one key.
#[derive(Clone, Copy, Debug)]
pub(in crate::transactions) struct Observation {
    pub(in crate::transactions) reader: u32,
    /// The versions that it can have seen: a number returned by [`VersionFacts::add_versions`].
    pub(in crate::transactions) versions: u32,
    pub(in crate::transactions) kind: ObservationKind,
}

/// A set of versions of one key, as a range of [`VersionFacts::places`]. A place is a position in
/// the version order: 0 is the initial version, followed by one for each writer.
#[derive(Clone, Copy, Debug)]
struct VersionSet {
    key: u32,
    from: u32,
    to: u32,
}

/// The known facts about versions, and the open choices.
#[derive(Clone, Debug, Default)]
pub(in crate::transactions) struct VersionFacts {
    /// For each key the transactions that left a version of it, without repetitions.
    writers: Vec<Vec<u32>>,
    /// For each key the number of writers at the start of `writers` whose order is known; they
    /// precede all others.
    ordered_writers: Vec<u32>,
    versions: Vec<VersionSet>,
    /// Versions as writers at first, and as places after [`VersionFacts::arrange`].
    places: Vec<u32>,
    /// Observations, sorted by reader after [`VersionFacts::arrange`].
    pub(super) observations: Vec<Observation>,
    /// The index of each transaction's first observation, followed by the number of observations.
    starts: Vec<u32>,
    /// The position of each transaction in the likeliest order.
    ranks: Vec<u32>,
    /// The position in that order at which each transaction read.
    read_positions: Vec<u32>,
    /// Whether a row was inserted that existed in every possible order.
    pub(in crate::transactions) inserted_over: bool,
    /// The order that the rules for keys demand.
    pub(in crate::transactions) assumed: AssumedOrder,
}

/// A dependency with its key and the observation that shows it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Arc {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) kind: DependencyKind,
    pub(super) key: u32,
    /// The index of the observation, or [`NO_WRITER`] if there is none.
    pub(super) observation: u32,
}

impl VersionFacts {
    /// Creates an empty collection of facts about `keys` keys.
    pub(in crate::transactions) fn new(keys: usize) -> VersionFacts {
        let (writers, ordered_writers) = (vec![Vec::new(); keys], vec![0; keys]);
        VersionFacts { writers, ordered_writers, ..VersionFacts::default() }
    }

    /// Adds the writers of a key: first those whose order is known, then the others.
    pub(in crate::transactions) fn add_writers(
        &mut self,
        key: KeyId,
        in_order: &[u32],
        others: &[u32],
    ) {
        let writers = &mut self.writers[key.0 as usize];
        writers.extend_from_slice(in_order);
        writers.extend_from_slice(others);
        self.ordered_writers[key.0 as usize] = in_order.len() as u32;
    }

    /// Adds a set of versions that observations of a key can have seen, given by their writers or
    /// [`NO_WRITER`]. Returns the number of the set.
    pub(in crate::transactions) fn add_versions(
        &mut self,
        key: KeyId,
        writers: impl IntoIterator<Item = u32>,
    ) -> u32 {
        let from = self.places.len() as u32;
        self.places.extend(writers);
        self.versions.push(VersionSet { key: key.0, from, to: self.places.len() as u32 });
        self.versions.len() as u32 - 1
    }

    pub(in crate::transactions) fn add_observation(
        &mut self,
        reader: u32,
        versions: u32,
        kind: ObservationKind,
    ) {
        self.observations.push(Observation { reader, versions, kind });
    }

    /// Sorts the writers of each key into the likeliest order. Must be called after everything
    /// was added.
    pub(in crate::transactions) fn arrange(self, table: &Table) -> VersionFacts {
        self.arranged(table, false)
    }

    /// Returns the same facts, arranged for models in which a transaction may write later than it
    /// reads.
    pub(super) fn with_snapshots(&self, table: &Table) -> VersionFacts {
        let mut facts = self.clone();
        for VersionSet { key, from, to } in &self.versions {
            for place in &mut facts.places[*from as usize..*to as usize] {
                *place = self.writer(*key, *place).unwrap_or(NO_WRITER);
            }
        }
        facts.arranged(table, true)
    }

    fn arranged(mut self, table: &Table, snapshots: bool) -> VersionFacts {
        self.observations.sort_by_key(|observation| observation.reader);
        let txns = 0..=table.len() as u32;
        let start =
            |txn| self.observations.partition_point(|observation| observation.reader < txn) as u32;
        self.starts = txns.map(start).collect();
        for versions in &self.versions {
            self.places[versions.from as usize..versions.to as usize].sort_unstable();
        }
        self.ranks = replay(&self, table, snapshots);
        self.assumed.follow_ranks(&mut self.ranks, &self.writers);
        for (writers, ordered) in self.writers.iter_mut().zip(&self.ordered_writers) {
            writers[*ordered as usize..].sort_unstable_by_key(|txn| self.ranks[*txn as usize]);
        }
        let mut by_key: Vec<VersionSet> = self.versions.clone();
        by_key.sort_unstable_by_key(|versions| versions.key);
        let mut place = vec![0; table.len()];
        for of_key in by_key.chunk_by(|a, b| a.key == b.key) {
            for (at, txn) in (1..).zip(&self.writers[of_key[0].key as usize]) {
                place[*txn as usize] = at;
            }
            for versions in of_key {
                let places = &mut self.places[versions.from as usize..versions.to as usize];
                for version in &mut *places {
                    *version = if *version == NO_WRITER { 0 } else { place[*version as usize] };
                }
                places.sort_unstable();
            }
        }
        self.read_positions = (0..table.len() as u32).map(|txn| self.read_position(txn)).collect();
        self
    }

    /// Returns the latest position in the likeliest order at which everything that a transaction
    /// read was present. Returns its own position if there is none, or none nearby.
    fn read_position(&self, txn: u32) -> u32 {
        let rank = self.ranks[txn as usize];
        let mut moment = rank;
        for _ in 0..STEPS_BACK_MAX {
            let before = moment;
            for observation in self.observations_of(txn) {
                let (key, places) = self.seen(observation);
                let writers = self.writers(key);
                let there = writers.partition_point(|txn| self.ranks[*txn as usize] < moment);
                let seen = places.partition_point(|place| *place as usize <= there);
                let Some(seen) = seen.checked_sub(1) else { return rank };
                // The transaction that replaced the observed version came later.
                let next = writers[places[seen] as usize..there].first();
                moment = next.map_or(moment, |next| moment.min(self.ranks[*next as usize]));
            }
            if moment == before {
                return moment;
            }
        }
        rank
    }

    /// Returns whether an observation can have seen the version that `writer` left. Works only
    /// before everything is arranged.
    pub(super) fn fits(&self, observation: &Observation, writer: u32) -> bool {
        self.seen(observation).1.binary_search(&writer).is_ok()
    }

    /// Returns the observations of a transaction.
    pub(super) fn observations_of(&self, txn: u32) -> &[Observation] {
        let txn = txn as usize;
        &self.observations[self.starts[txn] as usize..self.starts[txn + 1] as usize]
    }

    /// Returns the key of an observation, and the places of the versions that it can have seen.
    #[inline]
    pub(super) fn seen(&self, observation: &Observation) -> (u32, &[u32]) {
        let VersionSet { key, from, to } = self.versions[observation.versions as usize];
        (key, &self.places[from as usize..to as usize])
    }

    /// Returns the index of the likeliest of these versions: the last one that was present when
    /// the reader read.
    pub(super) fn default_version(&self, observation: &Observation) -> usize {
        let (key, places) = self.seen(observation);
        let moment = self.read_positions[observation.reader as usize];
        let before = |writer: u32| self.ranks[writer as usize] < moment;
        places.iter().rposition(|place| self.writer(key, *place).is_none_or(before)).unwrap_or(0)
    }

    /// Returns the key and the place of the versions that each transaction left, sorted by key.
    pub(super) fn written(&self) -> Grouped<(u32, u32)> {
        let of = |key| self.writers(key).iter().zip(1..).map(move |(txn, at)| (*txn, (key, at)));
        Grouped::new(self.ranks.len(), || (0..self.keys()).flat_map(of))
    }

    pub(super) fn keys(&self) -> u32 {
        self.writers.len() as u32
    }

    /// Returns the number of writers of a key whose order is known; they precede all others.
    pub(super) fn ordered_writers(&self, key: u32) -> usize {
        self.ordered_writers[key as usize] as usize
    }

    /// Returns the writers of a key in the likeliest order; writer `i - 1` left version `i`.
    #[inline]
    pub(super) fn writers(&self, key: u32) -> &[u32] {
        &self.writers[key as usize]
    }

    /// Returns the writer of the version at a place, or `None` for the initial version.
    #[inline]
    pub(super) fn writer(&self, key: u32, place: u32) -> Option<u32> {
        Some(self.writers[key as usize][place.checked_sub(1)? as usize])
    }

    /// Returns the writers of two versions in the likeliest order, if their order is open.
    #[inline]
    pub(super) fn open_writers(&self, key: u32, a: u32, b: u32) -> Option<(u32, u32)> {
        let writer = |place: u32| self.writers[key as usize][place as usize - 1];
        (a.min(b) > self.ordered_writers[key as usize])
            .then(|| (writer(a.min(b)), writer(a.max(b))))
    }

    /// Returns the observations that can have seen only one version: the reader, the key, the way
    /// of observation, and the writer of the version.
    pub(in crate::transactions) fn unambiguous(
        &self,
    ) -> impl Iterator<Item = (u32, KeyId, ObservationKind, Option<u32>)> {
        self.observations.iter().filter_map(|observation| match self.seen(observation) {
            (key, [only]) => {
                Some((observation.reader, KeyId(key), observation.kind, self.writer(key, *only)))
            }
            _ => None,
        })
    }
}

/// Returns the dependencies by the order of sessions or by real time, without those that others
/// imply. Returns `None` if real time has more than `max`.
pub(super) fn order_of_time(table: &Table, kept: Level, max: usize) -> Option<Vec<Arc>> {
    let counts = |txn: usize| table.txns()[txn].outcome != Outcome::Fail;
    let (pairs, kind) = match kept {
        Level::Plain => return Some(Vec::new()),
        Level::Process => (order::sessions(table, counts).collect(), DependencyKind::Process),
        Level::Realtime => {
            (Intervals::of(table, counts).precedence(max)?, DependencyKind::Realtime)
        }
    };
    let arc = |(from, to)| Arc { from, to, kind, key: 0, observation: NO_WRITER };
    Some(pairs.into_iter().map(arc).collect())
}
