//! Checks the clients' history against the committed log.
//!
//! The log contains the order of all writes, so checking linearizability needs no search. Each
//! operation has a range of positions at which it may have taken effect: a write at its own
//! position, and a read from the write that it saw up to the next write of the key. In order of
//! time, no operation may take effect before one that had ended when it began.

use super::clients::{Operation, OperationResult};
use quorate_targets::api::kv::{Op, Request, Response, Session};
use quorate_targets::raft::{self, Command, Entry, Index, Machine};
use quorate_targets::replica::{LogValue, State};
use quorate_targets::sim::Nanos;
use serde_json::Value;
use std::collections::BTreeMap;

/// The effects of the log. Each request counts once, and not at all if its session had expired.
#[derive(Default)]
struct LogEffects {
    /// The position at which each request took effect, and its response.
    effects: BTreeMap<Session, (u64, Response)>,
    /// The positions and values of all writes, by key.
    versions: BTreeMap<String, Vec<(u64, Value)>>,
}

/// Checks the operations. `sessions` is the number of sessions that the nodes keep.
pub(crate) fn check(
    operations: &[Operation],
    committed: &[Entry<LogValue<Machine>>],
    sessions: usize,
) -> Result<(), String> {
    let log = LogEffects::of(committed, sessions);
    let mut moments: Vec<(Nanos, bool, usize)> = Vec::new();
    for (number, operation) in operations.iter().enumerate() {
        moments.push((operation.began, false, number));
        match &operation.end {
            Some(OperationResult::Ok(at, _)) => moments.push((*at, true, number)),
            Some(OperationResult::Fail) if log.effects.contains_key(&operation.session) => {
                return Err(format!("reported as failed, but committed: {operation:?}"));
            }
            Some(OperationResult::Fail | OperationResult::Unknown) | None => {}
        }
    }
    moments.sort_unstable();
    let mut floor = 0;
    let mut floors = vec![0; operations.len()];
    for (_, ended, number) in moments {
        if !ended {
            floors[number] = floor;
            continue;
        }
        let (first, last) = log.range(&operations[number])?;
        let position = first.max(floors[number]);
        if position > last {
            return Err(format!(
                "{:?} took effect in {first}..={last}, but {} had ended before",
                operations[number], floors[number]
            ));
        }
        floor = floor.max(position);
    }
    Ok(())
}

impl LogEffects {
    fn of(committed: &[Entry<LogValue<Machine>>], sessions: usize) -> LogEffects {
        let mut log = LogEffects::default();
        let mut state = State::<Machine>::default();
        for (position, entry) in (1..).zip(committed) {
            let Some(value) = &entry.value else { continue };
            let command @ Command::Kv(request) = &value.command else { continue };
            let Request { session: Some(session), .. } = *request else { continue };
            let before = state.machine.clone();
            let response = state.apply(command, Index(position), &Vec::new(), sessions);
            if log.effects.contains_key(&session) {
                // A retry changes nothing, no matter how late it is.
                let (values, now) = (before.values(), state.machine.values());
                assert_eq!(values, now, "{request:?} was applied twice");
                continue;
            }
            let raft::Response::Kv(response) = response else { continue };
            if matches!(response, Response::Error { .. }) {
                continue;
            }
            if let (Response::Done, Op::Write { key, value } | Op::Cas { key, new: value, .. }) =
                (&response, &request.op)
            {
                log.versions.entry(key.clone()).or_default().push((position, value.clone()));
            }
            log.effects.insert(session, (position, response));
        }
        log
    }

    /// Returns the positions at which an answered operation may have taken effect.
    fn range(&self, operation: &Operation) -> Result<(u64, u64), String> {
        let Some(OperationResult::Ok(_, response)) = &operation.end else {
            return Ok((0, u64::MAX));
        };
        if let (Op::Read { key }, Response::Value { value }) = (&operation.op, response) {
            return self
                .version(key, value)
                .ok_or(format!("read a value that was never written: {operation:?}"));
        }
        match self.effects.get(&operation.session) {
            Some((position, log)) if log == response => Ok((*position, *position)),
            Some((position, log)) => {
                Err(format!("{operation:?}, but the response in the log is {log:?}, at {position}"))
            }
            None => Err(format!("answered, but not committed: {operation:?}")),
        }
    }

    /// Returns the first and the last position at which a key had this value. Each value is
    /// written at most once.
    fn version(&self, key: &str, value: &Value) -> Option<(u64, u64)> {
        let versions = self.versions.get(key).map_or(&[][..], Vec::as_slice);
        let found = versions.iter().position(|(_, written)| written == value);
        let (first, next) = match found {
            Some(at) => (versions[at].0, at + 1),
            None if value.is_null() => (0, 0),
            None => return None,
        };
        Some((first, versions.get(next).map_or(u64::MAX, |(position, _)| position - 1)))
    }
}
