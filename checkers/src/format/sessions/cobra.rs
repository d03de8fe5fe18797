//! Reads Cobra's logs: a folder of files `T<n>.log`, one for each session, which are read one
//! after the other.
//!
//! Records are big-endian: `S txn`, `W write-id key value`, `R writer write-id key value`,
//! `C txn`, where each number has 64 bits. Cobra assigns a unique id to each write, and reads
//! record the id of the write that they saw, so this id is used as the value. Some ids represent
//! the initial value. A transaction without `C` at the end of its log has an unknown outcome,
//! and may lack steps, so the history is then an excerpt.

use super::{Bytes, ParseResult, Recording};
use crate::history::{EventType, ParsedHistory, ReadError, ReadErrorKind};
use std::collections::BTreeSet;
use std::io::{BufReader, Read};

/// The write id of a missing key, and the two of the flag for garbage collection, which Cobra's
/// verifier writes without logging it.
const ABSENT_IDS: [i64; 3] = [0xdead_beef, 0x2333_2333, 0x6666_6666];

/// The write id of the rows that existed at first.
const LOADED_ID: i128 = 0xbebe_ebee;

/// The write id of all deletes in Cobra's logs, after which reads have the id of a missing key.
pub const DELETE_ID: i128 = 0xabcd_efab;

/// Reads Cobra's logs, each with the number of its session and its file name in errors.
pub fn read<R: Read>(
    logs: impl IntoIterator<Item = (u64, String, R)>,
) -> Result<ParsedHistory, ReadError> {
    let mut recording = Recording::new(false);
    let mut is_cut = false;
    for (session, name, input) in logs {
        let mut bytes = Bytes { input: BufReader::new(input), at: 0 };
        is_cut |=
            log(session, &mut bytes, &mut recording).map_err(|(_, fault)| fault.at(&name, 1))?;
    }
    // Each key is `null` at first. If that means a loaded row, its absence needs another value.
    let keys = |id| {
        let ops = recording.txns.iter().flat_map(|txn| &txn.2);
        ops.filter(|op| op.value == id).map(|op| op.key).collect::<BTreeSet<_>>()
    };
    let [absent, loaded, deleted] = [None, Some(LOADED_ID), Some(DELETE_ID)].map(keys);
    for op in recording.txns.iter_mut().flat_map(|txn| &mut txn.2) {
        op.value = match op.value {
            Some(LOADED_ID) => None,
            None if loaded.contains(&op.key) && deleted.contains(&op.key) => Some(DELETE_ID),
            Some(DELETE_ID) if absent.contains(&op.key) && !loaded.contains(&op.key) => None,
            other => other,
        };
    }
    let mut parsed = recording.finish().map_err(|error| ReadErrorKind::History(error).at("", 1))?;
    if is_cut {
        parsed.history.set_excerpt();
    }
    Ok(parsed)
}

/// Reads one log. Returns whether it ends within a transaction.
fn log(session: u64, bytes: &mut Bytes<impl Read>, recording: &mut Recording) -> ParseResult<bool> {
    let mut open: Option<i64> = None;
    while let Some(tag) = bytes.next()? {
        match (tag, open) {
            (b'S', None) => open = Some(number(bytes, "S")?),
            (b'W' | b'R', Some(_)) => {
                let (write, what) = if tag == b'W' { (true, "W") } else { (false, "R") };
                let mut next = || number(bytes, what);
                let _writer = if write { 0 } else { next()? };
                let (id, key, _value) = (next()?, next()?, next()?);
                let id = Some(id).filter(|id| write || !ABSENT_IDS.contains(id));
                recording.op(write, key.into(), id.map(i128::from));
            }
            (b'C', Some(txn)) => {
                let ended = number(bytes, "C")?;
                if ended != txn {
                    let problem = format!("`C` of transaction {ended} inside transaction {txn}");
                    return Err(bytes.problem(problem));
                }
                recording.end(session, EventType::Ok);
                open = None;
            }
            (b'S' | b'W' | b'R' | b'C', _) => {
                let tag = char::from(tag);
                let place = if open.is_some() { "inside" } else { "outside" };
                return Err(bytes.problem(format!("`{tag}` {place} a transaction")));
            }
            (other, _) => {
                let problem = format!("expected `S`, `W`, `R` or `C`, found byte {other}");
                return Err(bytes.problem(problem));
            }
        }
    }
    if open.is_some() {
        recording.end(session, EventType::Info);
    }
    Ok(open.is_some())
}

fn number(bytes: &mut Bytes<impl Read>, what: &'static str) -> ParseResult<i64> {
    bytes.array(what).map(i64::from_be_bytes)
}
