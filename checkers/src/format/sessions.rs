//! Reads histories that consist only of sessions of transactions on registers, as tools for
//! black-box isolation checking record them: dbcop's binary format, Cobra's logs, the text format
//! of Plume and `PolySI`, and that of AWDIT.
//!
//! These formats have no invocations and no times. Each session becomes a process, and each
//! transaction one operation `txn` whose completion has the micro-operations. The order of the
//! file says nothing about the order of different sessions, so the first event gets the field
//! `real-time` with the value `false`: see
//! [`History::has_real_time`](crate::history::History::has_real_time).
//!
//! The value 0 means the initial value, except for keys to which some transaction writes 0. It
//! becomes `null`, which reads of a register return before it is written.

pub(super) mod cobra;
pub(super) mod dbcop;
pub(super) mod text;

use crate::FxSet;
use crate::history::{
    Builder, Event, EventType, HistoryError, ParsedHistory, Process, REAL_TIME, ReadErrorKind,
};
use crate::value::{Name, Packer, Value};
use smol_str::SmolStr;
use std::io::{ErrorKind::UnexpectedEof, Read};

/// The value that represents the initial value in these formats.
const INITIAL: i128 = 0;

const READ: Value = Value::Str(SmolStr::new_inline("r"));
const WRITE: Value = Value::Str(SmolStr::new_inline("w"));

/// The number of transactions whose lists are packed together.
const PACK: usize = 1 << 10;

/// The result of a reader. An error has its position: a line of text, or an offset in bytes.
type ParseResult<T> = Result<T, (u64, ReadErrorKind)>;

/// One read or write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct MicroOp {
    write: bool,
    key: i128,
    /// The value; `None` for a delete, or a read of the initial value.
    value: Option<i128>,
}

/// Collects transactions while they are read.
#[derive(Debug, Default)]
struct Recording {
    /// The micro-operations of the current transaction.
    ops: Vec<MicroOp>,
    /// The session, the outcome and the micro-operations of each finished transaction.
    txns: Vec<(u64, EventType, Box<[MicroOp]>)>,
    /// The keys to which some transaction writes 0.
    zeros: FxSet<i128>,
    /// Whether 0 means the initial value.
    zero_is_initial: bool,
    notes: Vec<String>,
}

impl Recording {
    fn new(zero_is_initial: bool) -> Recording {
        Recording { zero_is_initial, ..Recording::default() }
    }

    fn op(&mut self, write: bool, key: i128, value: Option<i128>) {
        if write && value == Some(INITIAL) && self.zero_is_initial {
            self.zeros.insert(key);
        }
        self.ops.push(MicroOp { write, key, value });
    }

    /// Ends the transaction that consists of the operations since the last call. Transactions
    /// without operations are skipped.
    fn end(&mut self, session: u64, outcome: EventType) {
        if !self.ops.is_empty() {
            self.txns.push((session, outcome, self.ops.drain(..).collect()));
        }
    }

    /// Returns the list of these micro-operations, which the packer has to finish.
    fn list(&self, ops: &[MicroOp], packer: &mut Packer) -> Value {
        let first = packer.open(0);
        for &MicroOp { write, key, value } in ops {
            let is_initial =
                value == Some(INITIAL) && self.zero_is_initial && !self.zeros.contains(&key);
            let start = packer.open(1);
            packer.push(1, if write { WRITE } else { READ });
            packer.push(1, Value::integer(key));
            packer.push(1, value.filter(|_| !is_initial).map_or(Value::Null, Value::integer));
            packer.push(0, packer.since(1, start));
        }
        packer.since(0, first)
    }

    fn finish(mut self) -> Result<ParsedHistory, HistoryError> {
        let mut builder = Builder::default();
        let f = Name::from("txn");
        let is_null = |op: &MicroOp| op.value == Some(INITIAL) && !self.zeros.contains(&op.key);
        let has_nulls =
            self.zeros.is_empty() || self.txns.iter().any(|it| it.2.iter().any(is_null));
        let mut txns = std::mem::take(&mut self.txns).into_iter();
        while txns.len() > 0 {
            let mut packer = Packer::new();
            let pack = |(session, outcome, ops): (_, _, Box<_>)| {
                ((session, outcome), self.list(&ops, &mut packer))
            };
            let (heads, mut values): (Vec<_>, Vec<_>) = txns.by_ref().take(PACK).map(pack).unzip();
            packer.finish(&mut values);
            for ((session, outcome), value) in heads.into_iter().zip(values) {
                // If a transaction did not succeed, its micro-operations are also in the
                // invocation, because checkers use them from there.
                let input = if outcome == EventType::Ok { Value::Null } else { value.clone() };
                for (kind, value) in [(EventType::Invoke, input), (outcome, value)] {
                    let index = builder.next_index();
                    let extra = (index.0 == 0).then(|| [(REAL_TIME.into(), false.into())].into());
                    let event = Event::new(Process::Client(session), kind, f.clone(), value);
                    builder.push(Event { index, extra, ..event })?;
                }
            }
        }
        if !self.zeros.is_empty() {
            let count = self.zeros.len();
            self.notes.push(format!(
                "0 means the initial value, except for keys to which it is written ({count})"
            ));
        }
        self.notes.push(
            "the format has sessions but no times, so the order of transactions in different \
             sessions is unknown"
                .into(),
        );
        let mut history = builder.finish();
        history.zero_is_null = self.zero_is_initial && has_nulls;
        Ok(ParsedHistory { history, notes: self.notes })
    }
}

/// Reads numbers and bytes from an input and keeps track of the offset.
struct Bytes<R> {
    input: R,
    at: u64,
}

impl<R: Read> Bytes<R> {
    fn array<const N: usize>(&mut self, field: &'static str) -> ParseResult<[u8; N]> {
        let mut bytes = [0; N];
        self.input.read_exact(&mut bytes).map_err(|error| match error.kind() {
            UnexpectedEof => (self.at, ReadErrorKind::Missing { field, expected: "more bytes" }),
            _ => (self.at, ReadErrorKind::Io(error)),
        })?;
        self.at += N as u64;
        Ok(bytes)
    }

    /// Returns the next byte, or `None` at the end.
    fn next(&mut self) -> ParseResult<Option<u8>> {
        match self.array("byte") {
            Ok([byte]) => Ok(Some(byte)),
            Err((_, ReadErrorKind::Missing { .. })) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn problem(&self, problem: String) -> (u64, ReadErrorKind) {
        (self.at, ReadErrorKind::Binary { at: self.at, problem })
    }
}
