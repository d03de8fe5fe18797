//! Determines which write each read must have seen if several writes wrote the same value.
//!
//! A value that was written several times has several *versions*: one for each call that may have
//! installed it. An *observer* is a call that found the value. It can have seen a version only if
//! it ended after the version's installer began, and if the version was not certainly overwritten
//! before the observer began. A version was certainly overwritten if another installation, or a
//! read of another value, began after a call of the version had ended, and ended before the
//! observer began.
//!
//! If every observer is left with exactly one version, each version can get its own name. The
//! renamed history has unique values, and is linearizable exactly if the original one is. If some
//! observer is left with no version, the history is not linearizable. (Gibbons and Korach,
//! "Testing shared memories", 1997, treat the case in which the read mapping is given; this
//! module derives it where possible.)
//!
//! Once an observer's version is known, the version has one more call that ended, which can rule
//! it out for other observers. This takes a few rounds of O(n log n) each.

use super::calls::{Action, INITIAL, OPEN, RegisterCall, RegisterCalls, ValueId};
use super::zones::{Conflict, NONE};

/// The maximum number of rounds.
const ROUNDS_MAX: usize = 16;

/// A history in which values are replaced by their versions, which are unique.
pub(super) struct Versions<'a> {
    pub(super) register: RegisterCalls<'a>,
    /// The value of each version.
    pub(super) value_of: Vec<ValueId>,
    /// Whether `register` omits a refused compare-and-set, whose value has several versions.
    pub(super) omits_refusals: bool,
}

/// One version of a value.
#[derive(Clone, Copy)]
struct Version {
    /// The call that installs it; [`NONE`] for the initial version.
    call: u32,
    invoke: u32,
    /// The earliest end of the installer and of all calls that are known to have seen the
    /// version.
    end: u32,
    took_effect: bool,
}

/// A call that found a value.
#[derive(Clone, Copy)]
struct Observer {
    call: u32,
    value: ValueId,
    /// A version was overwritten before the observer began if one of its calls ended before this
    /// bound.
    ended: Bound,
    /// The index of the version that it saw in the value's list, once known.
    version: u32,
}

/// Among the first versions of a value: the one that ends last, and the latest end of the others.
#[derive(Clone, Copy)]
struct Latest {
    place: u32,
    end: u32,
    other_end: u32,
}

/// The latest start among some calls, and the call that has it.
#[derive(Clone, Copy)]
struct Bound {
    begin: u32,
    call: u32,
    /// The value if the call is a read; [`NONE`] if it is an installation.
    value: ValueId,
}

const NEVER: Bound = Bound { begin: 0, call: NONE, value: NONE };

/// Determines the versions. Returns `None` if some observer can have seen several, and a conflict
/// if one can have seen none.
pub(super) fn rename<'a>(register: &RegisterCalls<'a>) -> Result<Option<Versions<'a>>, Conflict> {
    let mut work = Renaming::new(register);
    Ok(work.settle()?.then(|| work.names()))
}

struct Renaming<'a, 'b> {
    register: &'b RegisterCalls<'a>,
    /// The versions of each value, sorted by invocation.
    versions: Vec<Vec<Version>>,
    /// For each call, its index in the list of versions of the value that it installs.
    place: Vec<usize>,
    observers: Vec<Observer>,
    certain_calls: CertainCalls,
}

impl<'a, 'b> Renaming<'a, 'b> {
    fn new(register: &'b RegisterCalls<'a>) -> Renaming<'a, 'b> {
        let mut versions: Vec<Vec<Version>> = vec![Vec::new(); register.values.len()];
        let initial = Version { call: NONE, invoke: 0, end: 0, took_effect: true };
        versions[INITIAL as usize].push(initial);
        let certain_calls = CertainCalls::new(&register.calls);
        let mut observers = Vec::new();
        let mut place = vec![0; register.calls.len()];
        for (index, call) in register.calls.iter().enumerate() {
            let index = index as u32;
            let crashed = call.complete == OPEN;
            if let Some(value) = installs(call.action) {
                let (invoke, end) = (call.invoke, call.complete);
                let version = Version { call: index, invoke, end, took_effect: !crashed };
                place[index as usize] = versions[value as usize].len();
                versions[value as usize].push(version);
            }
            if let (Some(value), false) = (observes(call.action), crashed) {
                observers.push(Observer::new(index, call, value, &certain_calls));
            }
        }
        Renaming { register, versions, place, observers, certain_calls }
    }

    /// Determines the version that each observer saw. Returns whether all are known.
    fn settle(&mut self) -> Result<bool, Conflict> {
        for _ in 0..ROUNDS_MAX {
            let before = self.observers.len();
            let latest = self.latest();
            let (mut open, mut progress) = (false, false);
            // Crashed compare-and-sets join the observers on the way, and may form a long chain.
            let mut at = 0;
            while at < self.observers.len() {
                match self.choose(at, &latest)? {
                    Some(fresh) => progress |= fresh,
                    None => open = true,
                }
                at += 1;
            }
            if !open && self.observers.len() == before {
                return Ok(true);
            }
            if !progress {
                return Ok(false);
            }
        }
        Ok(false)
    }

    /// For each value and each n, summarizes the ends of the value's first n versions.
    fn latest(&self) -> Vec<Vec<Latest>> {
        let of_value = |list: &Vec<Version>| {
            let mut known = Latest { place: NONE, end: 0, other_end: 0 };
            let with = |(at, version): (usize, &Version)| {
                if version.end >= known.end {
                    known = Latest { place: at as u32, end: version.end, other_end: known.end };
                } else {
                    known.other_end = known.other_end.max(version.end);
                }
                known
            };
            list.iter().enumerate().map(with).collect()
        };
        self.versions.iter().map(of_value).collect()
    }

    /// Tries to determine the version that an observer saw. Returns `None` if several are
    /// possible, and otherwise whether something new was learned.
    fn choose(&mut self, at: usize, latest: &[Vec<Latest>]) -> Result<Option<bool>, Conflict> {
        let observer = self.observers[at];
        let call = &self.register.calls[observer.call as usize];
        let until = match installs(call.action).filter(|_| call.complete == OPEN) {
            // A crashed call took effect before anyone saw the value that it installed.
            Some(new) => self.versions[new as usize][self.place[observer.call as usize]].end,
            None => call.complete,
        };
        let list = &mut self.versions[observer.value as usize];
        let begun = list.partition_point(|version| version.invoke < until);
        let Some(known) = begun.checked_sub(1).map(|last| latest[observer.value as usize][last])
        else {
            let before = list.first().ok_or(Conflict::ThinAir(observer.call))?.call;
            let ended = self.register.calls.iter().position(|call| call.complete == until);
            let after = ended.map_or(observer.call, |at| at as u32);
            return Err(Conflict::Inside { before, after });
        };
        let version = &mut list[known.place as usize];
        if known.end < observer.ended.begin {
            let (installer, between) = (version.call, observer.ended.call);
            let seen = self.register.calls.iter().position(|call| call.complete == known.end);
            let (observer, seen) = (observer.call, seen.map_or(installer, |at| at as u32));
            return Err(Conflict::Overwritten { observer, installer, seen, between });
        }
        if begun > 1 && known.other_end >= observer.ended.begin {
            return Ok(None);
        }
        let fresh = observer.version == NONE || until < version.end;
        version.end = version.end.min(until);
        let installer = version.call;
        let was_known = std::mem::replace(&mut version.took_effect, true);
        self.observers[at].version = known.place;
        if !was_known {
            let call = &self.register.calls[installer as usize];
            if let Some(value) = observes(call.action) {
                self.observers.push(Observer::new(installer, call, value, &self.certain_calls));
            }
        }
        Ok(Some(fresh))
    }

    /// Builds the history in which versions replace values.
    fn names(self) -> Versions<'a> {
        let calls = &self.register.calls;
        let (mut first, mut value_of) = (Vec::new(), Vec::new());
        for (value, list) in self.versions.iter().enumerate() {
            first.push(value_of.len() as ValueId);
            value_of.extend(list.iter().map(|_| value as ValueId));
        }
        let values = value_of.iter().map(|value| self.register.values[*value as usize]).collect();
        let mut seen = vec![NONE; calls.len()];
        for observer in &self.observers {
            seen[observer.call as usize] = first[observer.value as usize] + observer.version;
        }
        let mut omits_refusals = false;
        let mut renamed = Vec::with_capacity(calls.len());
        for (at, call) in calls.iter().enumerate() {
            let version = |value: ValueId| first[value as usize] + self.place[at] as ValueId;
            let (old, new) = (seen[at], installs(call.action).map_or(NONE, version));
            let action = match call.action {
                Action::Refused(value) => match self.versions[value as usize].len() {
                    0 => continue, // The expected value was never present.
                    1 => Action::Refused(first[value as usize]),
                    _ => {
                        omits_refusals = true;
                        continue;
                    }
                },
                Action::Contradiction(_) => Action::Contradiction(INITIAL),
                Action::Write(_) => Action::Write(new),
                // A crashed call whose value nobody observed can be omitted.
                _ if old == NONE => continue,
                Action::Cas(..) if new != NONE => Action::Cas(old, new),
                Action::Read(_) | Action::Cas(..) => Action::Read(old),
            };
            renamed.push(RegisterCall { action, ..*call });
        }
        Versions { register: RegisterCalls { calls: renamed, values }, value_of, omits_refusals }
    }
}

impl Observer {
    fn new(index: u32, call: &RegisterCall, value: ValueId, surely: &CertainCalls) -> Observer {
        Observer { call: index, value, ended: surely.before(call.invoke, value), version: NONE }
    }
}

/// Returns the value that a call installs if it takes effect.
pub(super) fn installs(action: Action) -> Option<ValueId> {
    match action {
        Action::Write(value) => Some(value),
        Action::Cas(old, new) => (old != new).then_some(new),
        Action::Read(_) | Action::Refused(_) | Action::Contradiction(_) => None,
    }
}

/// Returns the value that a call found if it took effect.
pub(super) fn observes(action: Action) -> Option<ValueId> {
    match action {
        Action::Read(value) | Action::Cas(value, _) => Some(value),
        Action::Write(_) | Action::Refused(_) | Action::Contradiction(_) => None,
    }
}

/// Returns the value after a call that completed.
pub(super) fn leaves(action: Action) -> Option<ValueId> {
    installs(action).or(observes(action))
}

/// The end of each call that certainly happened, in order, with the latest starts for two different
/// values among this call and all before it. All installations count as the value [`NONE`].
struct CertainCalls(Vec<(u32, [Bound; 2])>);

impl CertainCalls {
    fn new(calls: &[RegisterCall]) -> CertainCalls {
        let mut ended: Vec<(u32, &RegisterCall)> = (0..).zip(calls).collect();
        ended.retain(|(_, call)| call.complete != OPEN && leaves(call.action).is_some());
        ended.sort_unstable_by_key(|(_, call)| call.complete);
        let [mut first, mut second] = [NEVER; 2];
        let bounds = ended.into_iter().map(|(index, call)| {
            let is_read = installs(call.action).is_none();
            let value = observes(call.action).filter(|_| is_read).unwrap_or(NONE);
            let new = Bound { begin: call.invoke, call: index, value };
            if new.begin > first.begin {
                (first, second) = (new, if value == first.value { second } else { first });
            } else if new.begin > second.begin && value != first.value {
                second = new;
            }
            (call.complete, [first, second])
        });
        CertainCalls(bounds.collect())
    }

    /// Among the calls that ended before `moment`, returns the latest start of one that installed
    /// a value, or that read another value than `value`.
    fn before(&self, moment: u32, value: ValueId) -> Bound {
        let ended = &self.0[..self.0.partition_point(|(end, _)| *end < moment)];
        let Some(&(_, [first, second])) = ended.last() else { return NEVER };
        if first.value == value { second } else { first }
    }
}
