//! Linearizability of registers with unique written values, in O(n log n).
//!
//! The algorithm is that of Gibbons and Korach, "Testing shared memories" (1997), with the zones
//! of Golab, Li and Shah, "Analyzing consistency properties for fun and profit" (2011), extended
//! to compare-and-set and to calls with an unknown outcome, which cost nothing extra.
//!
//! Unique values show which write each read saw. A *cluster* is the call that installed a value
//! together with all reads of the value. `cas(u, v)` puts cluster v directly after cluster u, so
//! clusters form chains. In any linearization each chain is contiguous, because a value never
//! comes back once it is overwritten. The calls of a chain form *levels*: an installer, the reads
//! of its value, the next installer, and so on. No call may end before a call of an earlier level
//! begins.
//!
//! Chain A must precede chain B exactly if some call of A ends before some call of B begins:
//! `f(A) < s(B)`, where f is the earliest end in a chain and s the latest start. Suppose that such
//! demands form a cycle, and let B be the chain in it with the latest start. All others must
//! precede B, but B must precede the next chain in the cycle. So every cycle contains two chains
//! that contradict each other, and it suffices to compare pairs, which takes a sort.
//!
//! The time between f and s is the *zone* of a chain. If f comes first, the zone is *forward*: the
//! chain occupies the register all that time. So no other forward zone may overlap it, and no zone
//! may lie within it, as that of 2 does here:
//!
//! ```text
//! |-write 1-|f      zone of 1      s|-read 1-|
//!                s|-write 2-|f
//! ```
//!
//! A crashed call whose value nobody observed can be ignored: it may never have happened, and
//! nothing needs it. If its value was observed, it did happen, but it has no end ([`OPEN`]).
//!
//! Calls and values are numbers here, and times are positions of events.

use super::calls::{Action, INITIAL, OPEN, RegisterCall, ValueId};

/// The index of a missing call.
pub(super) const NONE: u32 = u32::MAX;

/// A contradiction between calls, which are given by index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Conflict {
    /// The call observed a value that nobody can have written.
    ThinAir(u32),
    /// The compare-and-set was refused although it found the expected value.
    Contradiction(u32),
    /// Both calls replaced the same value, which was written once.
    ReplacedTwice(u32, u32),
    /// The compare-and-set is part of a cycle, in which each needs the value of another.
    Cycle(u32),
    /// By its value, `before` must come before `after`, but it began after `after` had ended.
    Inside { before: u32, after: u32 },
    /// The first call was refused although the expected value was present all the time. The
    /// second call ([`NONE`] for the initial value) shows that the value was there before the
    /// first call began, and the third that it was still there after the first call had ended.
    Refusal(u32, u32, u32),
    /// The observer began after every version of its value had been overwritten. `installer`
    /// ([`NONE`] for the initial value) wrote the last version, and `between` shows another
    /// value.
    Overwritten { observer: u32, installer: u32, seen: u32, between: u32 },
    /// Each of the two chains has a call that ended before a call of the other began.
    Between { first: Zone, second: Zone },
}

/// The extent of a chain in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Zone {
    /// The earliest end; 0 for the chain of the initial value.
    pub(crate) first_end: u32,
    /// The latest start.
    pub(crate) last_begin: u32,
    /// The call that ended first; [`NONE`] for the initial value.
    pub(crate) ends: u32,
    /// The call that began last; [`NONE`] if nobody used the initial value.
    pub(crate) begins: u32,
}

impl Zone {
    pub(crate) const START: Zone = Zone { first_end: 0, last_begin: 0, ends: NONE, begins: NONE };
    pub(crate) const EMPTY: Zone =
        Zone { first_end: OPEN, last_begin: 0, ends: NONE, begins: NONE };

    /// Extends the zone by a call.
    pub(in crate::linearizable) fn add(&mut self, index: u32, call: &RegisterCall) {
        if call.complete < self.first_end {
            (self.first_end, self.ends) = (call.complete, index);
        }
        if self.begins == NONE || call.invoke > self.last_begin {
            (self.last_begin, self.begins) = (call.invoke, index);
        }
    }

    fn is_forward(&self) -> bool {
        self.first_end < self.last_begin
    }
}

/// The calls on one value.
#[derive(Clone, Copy)]
pub(super) struct Cluster {
    /// The call that installed it.
    pub(super) installer: u32,
    /// The compare-and-set that took effect and replaced it.
    pub(super) next: u32,
    /// The read that ended first.
    pub(super) first_end: u32,
    /// The read that began last.
    pub(super) last_begin: u32,
    /// Whether the installer took effect: it completed, or its value was observed.
    pub(super) took_effect: bool,
}

/// The clusters of the calls of one key.
pub(super) struct Clusters<'a> {
    pub(super) calls: &'a [RegisterCall],
    pub(super) clusters: Vec<Cluster>,
}

impl<'a> Clusters<'a> {
    /// Groups calls by value. Returns `None` if the algorithm does not apply, because two calls may
    /// have written the same value, or one may have written the initial value.
    pub(super) fn new(calls: &'a [RegisterCall], values: usize) -> Option<Self> {
        let empty = Cluster {
            installer: NONE,
            next: NONE,
            first_end: NONE,
            last_begin: NONE,
            took_effect: false,
        };
        let mut this = Clusters { calls, clusters: vec![empty; values] };
        for (index, call) in (0u32..).zip(calls) {
            match call.action {
                Action::Read(value) => this.add_read(value, index),
                Action::Cas(old, new) if old == new => {
                    if call.complete != OPEN {
                        this.add_read(old, index);
                    }
                }
                Action::Write(value) | Action::Cas(_, value) => {
                    let cluster = &mut this.clusters[value as usize];
                    if value == INITIAL || cluster.installer != NONE {
                        return None;
                    }
                    cluster.installer = index;
                }
                Action::Refused(_) | Action::Contradiction(_) => {}
            }
        }
        Some(this)
    }

    fn add_read(&mut self, value: ValueId, index: u32) {
        let calls = self.calls;
        let cluster = &mut self.clusters[value as usize];
        let call = &calls[index as usize];
        if calls.get(cluster.first_end as usize).is_none_or(|read| call.complete < read.complete) {
            cluster.first_end = index;
        }
        if calls.get(cluster.last_begin as usize).is_none_or(|read| call.invoke > read.invoke) {
            cluster.last_begin = index;
        }
    }

    /// Decides whether the calls are linearizable, except for refused compare-and-sets that did
    /// not report the value that they found. On success, returns the zones of all chains, each
    /// with the chain's first value.
    pub(super) fn decide(&mut self) -> Result<Vec<(ValueId, Zone)>, Conflict> {
        self.settle_who_took_effect()?;
        self.link()?;
        let zones = self.zones()?;
        pairwise(&zones)?;
        Ok(zones)
    }

    /// Marks the installers that took effect: those that completed, or whose value was observed.
    pub(super) fn settle_who_took_effect(&mut self) -> Result<(), Conflict> {
        for value in 0..self.clusters.len() {
            let Cluster { installer, first_end, .. } = self.clusters[value];
            let installer = self.calls.get(installer as usize);
            if first_end != NONE || installer.is_some_and(|it| it.complete != OPEN) {
                self.observe(value as ValueId, first_end)?;
            }
        }
        let found = self.calls.iter().position(|it| matches!(it.action, Action::Contradiction(_)));
        found.map_or(Ok(()), |index| Err(Conflict::Contradiction(index as u32)))
    }

    /// Marks the installer of a value as having taken effect, or blames the read `by` if there is
    /// none. If the installer is a compare-and-set, the value that it replaced was observed too.
    fn observe(&mut self, mut value: ValueId, mut by: u32) -> Result<(), Conflict> {
        while value != INITIAL && !self.clusters[value as usize].took_effect {
            let cluster = &mut self.clusters[value as usize];
            let call = self.calls.get(cluster.installer as usize).ok_or(Conflict::ThinAir(by))?;
            cluster.took_effect = true;
            let Action::Cas(old, _) = call.action else { break };
            (value, by) = (old, cluster.installer);
        }
        Ok(())
    }

    /// Links clusters into chains. Each value can be replaced only once.
    fn link(&mut self) -> Result<(), Conflict> {
        for value in 0..self.clusters.len() {
            let Cluster { installer, took_effect, .. } = self.clusters[value];
            if took_effect && let Action::Cas(old, _) = self.calls[installer as usize].action {
                let next = &mut self.clusters[old as usize].next;
                if *next != NONE {
                    let (first, second) = (installer.min(*next), installer.max(*next));
                    return Err(Conflict::ReplacedTwice(first, second));
                }
                *next = installer;
            }
        }
        Ok(())
    }

    /// Returns the zone of each chain. A value that is in none was written by a cycle of
    /// compare-and-sets.
    fn zones(&self) -> Result<Vec<(ValueId, Zone)>, Conflict> {
        let mut zones = Vec::new();
        let mut reached = vec![false; self.clusters.len()];
        for head in (0..self.clusters.len() as ValueId).filter(|value| self.is_head(*value)) {
            let mut zone = if head == INITIAL { Zone::START } else { Zone::EMPTY };
            for value in self.chain(head) {
                reached[value as usize] = true;
                let Cluster { installer, first_end, last_begin, .. } =
                    self.clusters[value as usize];
                self.add_level(&mut zone, installer, installer)?;
                self.add_level(&mut zone, first_end, last_begin)?;
            }
            zones.push((head, zone));
        }
        let lost = self.clusters.iter().zip(reached).find(|(one, seen)| one.took_effect && !seen);
        lost.map_or(Ok(zones), |(cluster, _)| Err(Conflict::Cycle(cluster.installer)))
    }

    /// Returns the values of the chain that starts with `head`, in order.
    pub(super) fn chain(&self, head: ValueId) -> impl Iterator<Item = ValueId> {
        std::iter::successors(Some(head), |value| {
            let next = self.calls.get(self.clusters[*value as usize].next as usize)?;
            if let Action::Cas(_, new) = next.action { Some(new) } else { None }
        })
    }

    /// Extends a zone by the next level, given by its first call to end and its last call to begin.
    /// Fails if a call of an earlier level began after that end.
    fn add_level(&self, zone: &mut Zone, ends: u32, begins: u32) -> Result<(), Conflict> {
        let Some(first) = self.calls.get(ends as usize) else { return Ok(()) };
        if first.complete < zone.last_begin {
            return Err(Conflict::Inside { before: zone.begins, after: ends });
        }
        zone.add(ends, first);
        zone.add(begins, &self.calls[begins as usize]);
        Ok(())
    }

    /// Returns whether a chain starts with this value: it is the initial value, or a write
    /// installed it.
    fn is_head(&self, value: ValueId) -> bool {
        let cluster = &self.clusters[value as usize];
        value == INITIAL
            || cluster.took_effect
                && matches!(self.calls[cluster.installer as usize].action, Action::Write(_))
    }
}

/// Finds two chains that must each precede the other. At least one of them has a forward zone: its
/// first end comes before its last start.
fn pairwise(zones: &[(ValueId, Zone)]) -> Result<(), Conflict> {
    let mut forward: Vec<Zone> =
        zones.iter().map(|(_, zone)| *zone).filter(Zone::is_forward).collect();
    forward.sort_unstable_by_key(|zone| zone.first_end);
    if let Some(pair) = forward.windows(2).find(|pair| pair[1].first_end < pair[0].last_begin) {
        return Err(Conflict::Between { first: pair[0], second: pair[1] });
    }
    for (_, zone) in zones.iter().filter(|(_, zone)| !zone.is_forward()) {
        // Forward zones are disjoint here, so only the last one that starts earlier can contain
        // this one.
        let after = forward.partition_point(|other| other.first_end < zone.last_begin);
        if let Some(around) = after.checked_sub(1).map(|at| forward[at])
            && zone.first_end < around.last_begin
        {
            return Err(Conflict::Between { first: around, second: *zone });
        }
    }
    Ok(())
}
