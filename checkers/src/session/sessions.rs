//! Extracts the reads and writes of each session, with versions instead of values.

use crate::FxMap;
use crate::consistency::Operations;
use crate::history::{EventType, History, OpIndex, OpView, Process};
use crate::linearizable::{no_other_value, refusal};
use crate::value::Value;
use std::collections::BTreeSet;

/// A version of a key: the initial value, or the value of one write. Numbers above those of all
/// versions are *horizons*. A horizon represents everything that a session had read of a key by
/// one of its reads, and is no older than any of these versions.
pub(super) type Version = u32;

/// The number of each key.
type Keys<'a> = FxMap<Option<&'a Value>, u32>;

/// The version of each written value of a key; `None` if the key may have had it several times.
type Values<'a> = FxMap<(u32, &'a Value), Option<Version>>;

/// A read or write of a session.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    /// The event that contains the value: the invocation of a write, or the completion of a read.
    pub(super) index: OpIndex,
    pub(super) version: Version,
    pub(super) writes: bool,
    /// For a read, the horizon of everything that the session had read of the key by then.
    pub(super) horizon: Version,
}

/// The origin of a version.
#[derive(Clone, Copy, Debug)]
struct Origin {
    key: u32,
    /// The session and the index of its step; `None` for an initial value.
    write: Option<(u32, u32)>,
}

/// All sessions of a history. The initial value of key `k` is version `k`.
#[derive(Debug)]
pub(super) struct Sessions<'a> {
    history: &'a History,
    keys: Vec<Option<&'a Value>>,
    origins: Vec<Origin>,
    steps: Vec<Vec<Step>>,
    /// For each read, the key of its horizon and the highest version number in it.
    horizons: Vec<(u32, Version)>,
    /// The positions of crashed compare-and-sets that cannot have taken effect.
    impossible: BTreeSet<usize>,
    /// The first reason why reads are omitted. The others can still prove a violation.
    pub(super) unclear: Option<String>,
}

impl<'a> Sessions<'a> {
    /// Collects the sessions of a history. An error explains which assumption does not hold.
    pub(super) fn of(history: &'a History) -> Result<Sessions<'a>, String> {
        let (keys, origins, steps, horizons, impossible, unclear) = Default::default();
        let mut sessions =
            Sessions { history, keys, origins, steps, horizons, impossible, unclear };
        if history.ops().any(|op| op.outcome == EventType::Info && op.verb() == "cas")
            && let Ok(operations) = Operations::of(history)
        {
            sessions.impossible = operations.impossible;
        }
        let mut key_numbers = Keys::default();
        for op in history.ops() {
            let next = sessions.keys.len() as u32;
            if *key_numbers.entry(op.key()).or_insert(next) == next {
                sessions.keys.push(op.key());
                sessions.origins.push(Origin { key: next, write: None });
            }
        }
        let values = sessions.versions_of_writes(&key_numbers)?;
        sessions.record_steps(&key_numbers, &values)?;
        Ok(sessions)
    }

    /// Assigns a version to each write that may have taken effect.
    fn versions_of_writes(&mut self, keys: &Keys<'_>) -> Result<Values<'a>, String> {
        let mut values = Values::default();
        for op in self.history.ops() {
            if (op.verb(), op.outcome) == ("cas", EventType::Fail)
                && matches!(refusal(&op), Some(None))
            {
                self.unclear.get_or_insert_with(|| {
                    format!(
                        "the cas at index {} was refused without the value that it found",
                        op.invoke.index
                    )
                });
            }
            let Some(value) = accesses(&op, &self.impossible)?.written else { continue };
            let (key, version) = (keys[&op.key()], self.origins.len() as Version);
            let is_new = value != self.history.initial() && !values.contains_key(&(key, value));
            values.insert((key, value), is_new.then_some(version));
            self.origins.push(Origin { key, write: None });
        }
        Ok(values)
    }

    /// Records the steps of each session, and the horizon of each of its reads.
    fn record_steps(&mut self, keys: &Keys<'_>, values: &Values<'_>) -> Result<(), String> {
        let mut numbers: FxMap<u64, usize> = FxMap::default();
        let mut newest: FxMap<(usize, u32), Version> = FxMap::default();
        let found = found_by_crashed(self.history, keys, values, &self.impossible)?;
        let mut versions = self.keys.len() as Version..self.origins.len() as Version;
        for op in self.history.ops() {
            let Process::Client(process) = op.process() else { continue };
            let key = keys[&op.key()];
            let Accesses { read, written } = accesses(&op, &self.impossible)?;
            let read = match read.or_else(|| found.get(&op.position).copied()) {
                Some(value) => {
                    let initial = (value == self.history.initial()).then_some(Some(key));
                    let known = values.get(&(key, value)).copied().or(initial);
                    let version = known.ok_or_else(|| unknown_write(&op, value))?;
                    if version.is_none() && self.unclear.is_none() {
                        self.unclear = Some(unclear_write(&op, value, initial.is_some()));
                    }
                    version
                }
                None => None,
            };
            let written = written.and_then(|_| versions.next());
            let steps = read.map(|version| (version, false)).into_iter();
            for (version, writes) in steps.chain(written.map(|version| (version, true))) {
                let session = *numbers.entry(process).or_insert_with(|| {
                    self.steps.push(Vec::new());
                    self.steps.len() - 1
                });
                let step = self.steps[session].len() as u32;
                let event = op.complete.filter(|_| !writes).unwrap_or(op.invoke);
                let horizon = (self.origins.len() + self.horizons.len()) as Version;
                self.steps[session].push(Step { index: event.index, version, writes, horizon });
                if writes {
                    self.origins[version as usize].write = Some((session as u32, step));
                } else {
                    let newest = newest.entry((session, key)).or_insert(version);
                    *newest = version.max(*newest);
                    self.horizons.push((key, *newest));
                }
            }
        }
        Ok(())
    }

    pub(super) fn reads(&self) -> usize {
        self.horizons.len()
    }

    pub(super) fn writes(&self) -> usize {
        self.origins.len() - self.keys.len()
    }

    /// Returns the number of versions, including initial ones.
    pub(super) fn versions(&self) -> usize {
        self.origins.len()
    }

    /// Returns the key of a version or a horizon, and its highest version number.
    pub(super) fn newest(&self, version: Version) -> (u32, Version) {
        match self.origins.get(version as usize) {
            Some(origin) => (origin.key, version),
            None => self.horizons[version as usize - self.origins.len()],
        }
    }

    pub(super) fn key_of(&self, version: Version) -> u32 {
        self.newest(version).0
    }

    pub(super) fn is_initial(&self, version: Version) -> bool {
        (version as usize) < self.keys.len()
    }

    pub(super) fn is_horizon(&self, version: Version) -> bool {
        version as usize >= self.origins.len()
    }

    /// Returns the session that wrote a version, and the index of its step.
    pub(super) fn written(&self, version: Version) -> Option<(u32, u32)> {
        self.origins[version as usize].write
    }

    pub(super) fn steps(&self) -> &[Vec<Step>] {
        &self.steps
    }

    /// Returns the process of an event.
    pub(super) fn process_at(&self, index: OpIndex) -> Process {
        self.history.event(index).process()
    }

    /// Formats a version for explanations.
    pub(super) fn shown(&self, version: Version) -> String {
        let Some((session, step)) = self.written(version) else {
            return "the initial value".to_owned();
        };
        let write = self.history.op_at(self.steps[session as usize][step as usize].index);
        write.map_or_else(String::new, |op| op.written().to_string())
    }

    /// Formats a key for explanations.
    pub(super) fn key_name(&self, key: u32) -> String {
        let name = self.keys.get(key as usize).copied().flatten();
        name.map_or_else(|| "the register".to_owned(), crate::final_phase::key_text)
    }
}

/// The values that an operation read and wrote, if it certainly read them and may have written
/// them.
struct Accesses<'a> {
    read: Option<&'a Value>,
    written: Option<&'a Value>,
}

fn accesses<'a>(op: &OpView<'a>, impossible: &BTreeSet<usize>) -> Result<Accesses<'a>, String> {
    let is_ok = op.outcome == EventType::Ok;
    let failed = op.outcome == EventType::Fail;
    Ok(match op.verb() {
        "read" => Accesses { read: op.output(), written: None },
        "write" => {
            no_other_value(op)?;
            Accesses { read: None, written: Some(op.input()).filter(|_| !failed) }
        }
        "cas" if impossible.contains(&op.position) => Accesses { read: None, written: None },
        "cas" => {
            no_other_value(op)?;
            let Some([old, new]) = op.input().as_list() else {
                return Err(format!("the cas at index {} is not [old, new]", op.invoke.index));
            };
            match refusal(op).filter(|_| failed) {
                Some(Some(seen)) if seen == old => {
                    return Err(format!(
                        "the cas at index {} was refused although it found the expected value",
                        op.invoke.index
                    ));
                }
                Some(seen) => Accesses { read: seen, written: None },
                None => Accesses {
                    read: Some(old).filter(|_| is_ok),
                    written: Some(new).filter(|_| !failed && old != new),
                },
            }
        }
        other => return Err(format!("`{other}` is not an operation of a register")),
    })
}

/// Returns the values that crashed compare-and-sets must have found, by position. One whose value
/// was read took effect if no other wrote it, which may show that the writer of the expected value
/// did too.
fn found_by_crashed<'a>(
    history: &'a History,
    keys: &Keys<'_>,
    values: &Values<'_>,
    impossible: &BTreeSet<usize>,
) -> Result<FxMap<usize, &'a Value>, String> {
    let (mut crashed, mut found) = (FxMap::default(), FxMap::default());
    for op in history.ops().filter(|op| op.outcome == EventType::Info && op.verb() == "cas") {
        if let (Some(new), Some([old, _])) =
            (accesses(&op, impossible)?.written, op.input().as_list())
            && values[&(keys[&op.key()], new)].is_some()
        {
            crashed.insert((op.key(), new), (op.position, old));
        }
    }
    if crashed.is_empty() {
        return Ok(found);
    }
    for op in history.ops() {
        let mut read = accesses(&op, impossible)?.read;
        while let Some((position, old)) = read.and_then(|new| crashed.remove(&(op.key(), new))) {
            found.insert(position, old);
            read = Some(old);
        }
    }
    Ok(found)
}

fn unclear_write(op: &OpView<'_>, value: &Value, is_initial: bool) -> String {
    let how = if is_initial { "is the initial value and was written" } else { "was written twice" };
    let key = crate::final_phase::of_key(op.key());
    format!("the value {value}{key} {how}, so it is unclear which write a read saw")
}

fn unknown_write(op: &OpView<'_>, value: &Value) -> String {
    format!(
        "a read{} returned {value} (event {}), but no write of this value is known",
        crate::final_phase::of_key(op.key()),
        op.complete.unwrap_or(op.invoke).index
    )
}
