//! Derives the demands of the guarantees on the order of versions.

use super::sessions::{Sessions, Step, Version};
use crate::FxMap;
use crate::history::OpIndex;
use crate::linearizable::{Options, Unknown};
use crate::models::Model;
use std::collections::{BTreeMap, BTreeSet};

/// The reason for a demand, which names the older version first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    /// A session wrote both versions, in this order.
    OwnOrder,
    /// A session wrote the older version and then read the newer one.
    OwnWrite,
    /// A session read both versions, in this order.
    ReadBefore,
    /// A session had read the older version by the time of the horizon.
    HadRead,
    /// A session read the older version and then wrote the newer one.
    ReadThenWrote,
    /// A session read a write whose session had written the older version before, and then read
    /// the newer one.
    WriterWrote,
    /// A session read a write whose session had read the older version before, and then read the
    /// newer one.
    WriterRead,
}

/// The demand that one version of a key is older than another.
#[derive(Clone, Copy, Debug)]
pub(super) struct Demand {
    pub(super) older: Version,
    pub(super) newer: Version,
    pub(super) reason: Reason,
    /// The operations that cause it, in the order of the explanation.
    pub(super) causes: [Option<OpIndex>; 4],
}

impl Demand {
    pub(super) fn is_of(&self, guarantee: Model) -> bool {
        match self.reason {
            Reason::OwnOrder => guarantee != Model::MonotonicReads,
            Reason::OwnWrite => guarantee == Model::ReadYourWrites,
            Reason::ReadBefore => guarantee == Model::MonotonicReads,
            Reason::HadRead | Reason::ReadThenWrote | Reason::WriterRead => {
                guarantee == Model::WritesFollowReads
            }
            Reason::WriterWrote => guarantee == Model::MonotonicWrites,
        }
    }
}

/// Returns the demands of all guarantees that can be part of a cycle.
///
/// Versions are numbered by the invocations of their writes, and most demands agree with this
/// order. A cycle contains a demand against it, and lies within a range of versions that such
/// demands cover without a gap. So only demands within these ranges are kept: a few out of
/// millions. Fails at the limit of time or memory.
pub(super) fn all(sessions: &Sessions<'_>, options: &Options<'_>) -> Result<Vec<Demand>, Unknown> {
    let mut disorder = OutOfOrderRanges::default();
    each(sessions, options, &mut |demand| disorder.note(sessions, &demand))?;
    disorder.merge();
    if disorder.ranges.is_empty() {
        return Ok(Vec::new());
    }
    let mut demands = Vec::new();
    // The graph of the demands needs as much memory again.
    let most = options.bytes / 2 / size_of::<Demand>();
    let mut take = |demand: Demand| {
        if demands.len() <= most && disorder.holds(sessions, &demand) {
            demands.push(demand);
        }
    };
    each(sessions, options, &mut take)?;
    horizons(sessions, &mut take);
    if demands.len() > most {
        return Err(Unknown::Bytes(options.bytes));
    }
    // The initial value is older than every other version. These demands are added only for keys
    // with a demand that contradicts them, because no other cycle passes through the initial
    // value.
    let older = demands.iter().filter(|demand| sessions.is_initial(demand.newer));
    let keys: BTreeSet<u32> = older.map(|demand| demand.newer).collect();
    let versions = demands.iter().flat_map(|demand| [demand.older, demand.newer]);
    let written = |version: &Version| {
        let known = !sessions.is_horizon(*version) && !sessions.is_initial(*version);
        known && keys.contains(&sessions.key_of(*version))
    };
    let versions: BTreeSet<Version> = versions.filter(written).collect();
    for newer in versions {
        // Every guarantee requires that the initial value is the oldest.
        for reason in [Reason::OwnOrder, Reason::ReadBefore] {
            let older = sessions.key_of(newer);
            demands.push(Demand { older, newer, reason, causes: [None; 4] });
        }
    }
    Ok(demands)
}

/// Returns for each read of a session's own later write the demand that it is older than itself.
pub(super) fn reads_of_own_future(sessions: &Sessions<'_>) -> Vec<Demand> {
    let demands = (0_u32..).zip(sessions.steps()).flat_map(|(session, steps)| {
        (0_u32..).zip(steps).filter_map(move |(place, read)| {
            let (writer, later) = sessions.written(read.version)?;
            let write = steps.get(later as usize).filter(|_| writer == session && later > place)?;
            let (older, newer) = (read.version, write.version);
            let causes = [Some(read.index), Some(write.index), None, None];
            Some(Demand { older, newer, reason: Reason::ReadThenWrote, causes })
        })
    });
    demands.collect()
}

/// Passes every demand between two versions to `take`. [`horizons`] adds those that define the
/// horizons.
fn each(
    sessions: &Sessions<'_>,
    options: &Options<'_>,
    take: &mut impl FnMut(Demand),
) -> Result<(), Unknown> {
    let mut take = |demand: Demand| {
        if demand.older != demand.newer {
            take(demand);
        }
    };
    for steps in sessions.steps() {
        within(sessions, steps, &mut take);
    }
    across(sessions, options, &mut take)
}

/// The number of new ranges after which they are merged.
const NOTES_MAX: usize = 1 << 20;

/// Ranges of versions in which some demand contradicts the order of their numbers.
#[derive(Default)]
struct OutOfOrderRanges {
    /// The key, the first and the last version of each range. After merging, the ranges of a key
    /// do not overlap.
    ranges: Vec<(u32, Version, Version)>,
    merged: usize,
}

impl OutOfOrderRanges {
    fn note(&mut self, sessions: &Sessions<'_>, demand: &Demand) {
        let ((key, older), (_, newer)) =
            (sessions.newest(demand.older), sessions.newest(demand.newer));
        if older > newer {
            self.ranges.push((key, newer, older));
            if self.ranges.len() >= self.merged + NOTES_MAX {
                self.merge();
            }
        }
    }

    fn merge(&mut self) {
        self.ranges.sort_unstable();
        self.ranges.dedup_by(|next, kept| {
            let touches = next.0 == kept.0 && next.1 <= kept.2;
            if touches {
                kept.2 = kept.2.max(next.2);
            }
            touches
        });
        self.merged = self.ranges.len();
    }

    /// Returns whether both versions of a demand are in the same range.
    fn holds(&self, sessions: &Sessions<'_>, demand: &Demand) -> bool {
        let (one, other) = (sessions.newest(demand.older), sessions.newest(demand.newer));
        let (wanted, (_, high)) = (one.min(other), one.max(other));
        let behind = self.ranges.partition_point(|(key, first, _)| (*key, *first) <= wanted);
        let range = behind.checked_sub(1).map(|at| self.ranges[at]);
        range.is_some_and(|(key, _, last)| key == wanted.0 && high <= last)
    }
}

/// Derives the demands from the steps of a single session.
fn within(sessions: &Sessions<'_>, steps: &[Step], take: &mut impl FnMut(Demand)) {
    // The latest write and the latest read of each key.
    let mut latest: FxMap<u32, [Option<Step>; 2]> = FxMap::default();
    for step in steps {
        let [wrote, read] = latest.entry(sessions.key_of(step.version)).or_default();
        let mut add = |earlier: Option<Step>, reason| {
            if let Some(earlier) = earlier {
                let because = [Some(earlier.index), Some(step.index), None, None];
                let had_read = reason == Reason::ReadThenWrote;
                let older = if had_read { earlier.horizon } else { earlier.version };
                take(Demand { older, newer: step.version, reason, causes: because });
            }
        };
        if step.writes {
            add(*wrote, Reason::OwnOrder);
            add(*read, Reason::ReadThenWrote);
            *wrote = Some(*step);
        } else {
            add(*wrote, Reason::OwnWrite);
            add(*read, Reason::ReadBefore);
            *read = Some(*step);
        }
    }
}

/// Adds the parts of each horizon: its own read, and the previous horizon. These demands never
/// contradict the order of the numbers.
fn horizons(sessions: &Sessions<'_>, take: &mut impl FnMut(Demand)) {
    for steps in sessions.steps() {
        let mut latest: FxMap<u32, Version> = FxMap::default();
        for step in steps.iter().filter(|step| !step.writes) {
            let before = latest.insert(sessions.key_of(step.version), step.horizon);
            for older in [Some(step.version), before].into_iter().flatten() {
                let causes = [Some(step.index), None, None, None];
                take(Demand { older, newer: step.horizon, reason: Reason::HadRead, causes });
            }
        }
    }
}

/// The positions of a key's writes and reads among the steps of a session, ascending.
#[derive(Default)]
struct Places {
    wrote: Vec<u32>,
    read: Vec<u32>,
}

/// The positions for each key.
type Timeline = FxMap<u32, Places>;

fn timeline(sessions: &Sessions<'_>, steps: &[Step]) -> Timeline {
    let mut timeline = Timeline::default();
    for (place, step) in (0..).zip(steps) {
        let places = timeline.entry(sessions.key_of(step.version)).or_default();
        if step.writes { &mut places.wrote } else { &mut places.read }.push(place);
    }
    timeline
}

/// Derives the demands from reads of other sessions' writes: the version of a read is no older than
/// what the writers of previously read versions had written and read before those writes.
fn across(
    sessions: &Sessions<'_>,
    options: &Options<'_>,
    take: &mut impl FnMut(Demand),
) -> Result<(), Unknown> {
    let timelines: Vec<Timeline> =
        sessions.steps().iter().map(|steps| timeline(sessions, steps)).collect();
    for steps in sessions.steps() {
        // For each writing session, the position of its latest write that was read, and that read.
        // A later read of an older write does not change this.
        let mut seen: BTreeMap<u32, (u32, OpIndex)> = BTreeMap::new();
        for read in steps.iter().filter(|step| !step.writes) {
            if options.is_stopped() {
                return Err(Unknown::Stopped);
            }
            let key = sessions.key_of(read.version);
            for (session, (place, through)) in &seen {
                let Some(places) = timelines[*session as usize].get(&key) else { continue };
                let writer = &sessions.steps()[*session as usize];
                let carrier = writer[*place as usize].index;
                for (places, reason) in
                    [(&places.wrote, Reason::WriterWrote), (&places.read, Reason::WriterRead)]
                {
                    let before = places.partition_point(|earlier| earlier < place);
                    let Some(earlier) = before.checked_sub(1) else { continue };
                    let earlier = writer[places[earlier] as usize];
                    let causes = [earlier.index, carrier, *through, read.index].map(Some);
                    let older = if earlier.writes { earlier.version } else { earlier.horizon };
                    take(Demand { older, newer: read.version, reason, causes });
                }
            }
            let Some((session, place)) = sessions.written(read.version) else { continue };
            let known = seen.entry(session).or_insert((place, read.index));
            *known = std::cmp::max_by_key((place, read.index), *known, |(place, _)| *place);
        }
    }
    Ok(())
}

/// Removes the horizons from a cycle. The demand that leads to a horizon and the one that leaves
/// it become one.
pub(super) fn join_horizons(sessions: &Sessions<'_>, cycle: &[&Demand]) -> Vec<Demand> {
    let mut entered: Option<&Demand> = None;
    let mut joined = Vec::new();
    for demand in cycle {
        if !sessions.is_horizon(demand.older) {
            entered = Some(demand);
        }
        let Some(entered) = entered.filter(|_| !sessions.is_horizon(demand.newer)) else {
            continue;
        };
        let mut because = demand.causes;
        because[0] = entered.causes[0];
        joined.push(Demand { older: entered.older, causes: because, ..**demand });
    }
    joined
}

/// Explains a cycle: the guarantee that it violates, each demand, and that they contradict each
/// other.
pub(super) fn explain(sessions: &Sessions<'_>, guarantee: &str, cycle: &[Demand]) -> String {
    let key = cycle.first().map_or(0, |demand| sessions.key_of(demand.older));
    let reasons = cycle.iter().filter(|demand| demand.causes[0].is_some());
    let reasons: Vec<String> = reasons.map(|demand| sentence(sessions, demand)).collect();
    let initial = cycle.iter().any(|demand| demand.causes[0].is_none());
    let end = if initial {
        "But nothing is older than the initial value."
    } else {
        "These contradict each other."
    };
    let key = sessions.key_name(key);
    let what = match guarantee {
        _ if cycle.len() == 1 => format!("A client read a value of {key} before it wrote it"),
        "read-your-writes" => format!("A client did not read its own latest write to {key}"),
        "monotonic-reads" => format!("A client read a value of {key} and then an older one"),
        "monotonic-writes" => format!("A write to {key} was overtaken by its client's later write"),
        "writes-follow-reads" => {
            format!("A write took effect before the value of {key} that its client had read")
        }
        _ => format!("Clients saw the writes to {key} in contradictory orders"),
    };
    format!("{what}. Reasons: {}. {end}", reasons.join("; "))
}

fn sentence(sessions: &Sessions<'_>, demand: &Demand) -> String {
    let (older, newer) = (sessions.shown(demand.older), sessions.shown(demand.newer));
    let [first, second, third, fourth] = demand.causes.map(Option::unwrap_or_default);
    let (did, then) = match demand.reason {
        Reason::OwnOrder | Reason::WriterWrote => ("wrote", ""),
        Reason::OwnWrite => ("wrote", "read "),
        Reason::ReadBefore | Reason::HadRead | Reason::WriterRead => ("read", ""),
        Reason::ReadThenWrote => ("read", "wrote "),
    };
    let next = match demand.reason {
        Reason::WriterWrote | Reason::WriterRead => format!(
            "later wrote (event {second}) a value that client {} read (event {third}) before it \
             read {newer} (event {fourth})",
            sessions.process_at(third)
        ),
        _ => format!("then {then}{newer} (event {second})"),
    };
    let steps = format!("client {} {did} {older} (event {first})", sessions.process_at(first));
    if older == newer {
        return format!("{steps} and {next}");
    }
    format!("{steps} and {next}, so {older} must be older than {newer}")
}
