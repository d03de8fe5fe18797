//! k-atomicity: measures by how many versions reads were stale.
//!
//! A register is k-atomic if its operations have an order that agrees with real time and in which
//! every read returns one of the k latest writes (Aiyer, Alvisi and Bazzi, "On the availability
//! of non-strict quorum systems", DISC 2005; Golab, Hurwitz and Li, ICDCS 2013). 1-atomic is
//! linearizable. A compare-and-set counts as a read and a write at one moment, or only as a read
//! if it writes the value that it expects.
//!
//! The smallest k is easy to find for most histories, and hard for some:
//!
//! * *Lower bound*: writes that lie entirely between the end of a write and the start of a read
//!   that returns it come between the two in every order.
//! * *Upper bound*: several orders of the writes are tried, and each gives a k that suffices.
//! * If the bounds differ, a search over configurations ([`crate::linearizable`]) bisects them,
//!   within a budget. If the budget is exhausted, both bounds are reported.
//!
//! The bounds take O(n log n).

mod bounds;

use super::operations::Operations;
use crate::grouped::Grouped;
use crate::history::{History, KeyGroup, OpIndex};
use crate::linearizable::{self, Call, Options, Outcome, linearizable_by_zones};
use crate::model::{Effect, Model};
use crate::transactions::{Action, Outcome as Ended, Table, TxnId, ValueId};
use crate::value::Value;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::fmt;

/// The smallest k of one register.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SmallestK {
    /// Exactly this k; 1 if the register is linearizable.
    Exactly(u32),
    /// At least the first and at most the second number; the budget did not suffice for more.
    Between(u32, u32),
    /// No k suffices: a value was read that nobody wrote, or that was written only later.
    Never,
    /// Undecided, because values repeat, the object is not a register, or a refused
    /// compare-and-set did not report the value that it found.
    Undecided,
}

/// The k-atomicity of each register of a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Atomicity {
    /// The keys, in the order of their first operations.
    pub keys: Vec<(Option<Value>, SmallestK)>,
}

/// Measures all registers of a history. The limit on steps is for one key and one k.
pub fn atomicity(history: &History, options: &Options<'_>) -> Atomicity {
    let is_whole = |it: &Operations| it.refusals_without_value == 0 && it.contradiction.is_none();
    let operations = Operations::of(history).ok().filter(is_whole);
    let prepared = operations.as_ref().map(|it| (&it.table, rows_by_key(&it.table)));
    let measure = |(at, group): (usize, KeyGroup<'_>)| {
        let versions = match &prepared {
            Some(_) if linearizable_by_zones(&group) == Some(true) => SmallestK::Exactly(1),
            Some((table, rows)) => of_key(table, rows.of(at as u32), options),
            None => SmallestK::Undecided,
        };
        (group.key.cloned(), versions)
    };
    let keys = history.by_key().groups().enumerate().map(measure).collect();
    Atomicity { keys }
}

impl Atomicity {
    /// Returns the largest k of all keys.
    pub fn worst(&self) -> SmallestK {
        let (mut low, mut high, mut is_open) = (1, 1, false);
        for (_, versions) in &self.keys {
            match versions {
                SmallestK::Never => return SmallestK::Never,
                SmallestK::Undecided => is_open = true,
                SmallestK::Exactly(k) => (low, high) = (low.max(*k), high.max(*k)),
                SmallestK::Between(from, to) => (low, high) = (low.max(*from), high.max(*to)),
            }
        }
        match (is_open, low == high) {
            (true, _) => SmallestK::Undecided,
            (false, true) => SmallestK::Exactly(low),
            (false, false) => SmallestK::Between(low, high),
        }
    }

    /// Returns the result as JSON, for reports.
    pub fn to_json(&self) -> Json {
        let keys = self.keys.iter().map(|(key, k)| json!([Json::from(key.as_ref()), k.to_json()]));
        json!({"worst": self.worst().to_json(), "keys": keys.collect::<Vec<_>>()})
    }
}

impl SmallestK {
    fn to_json(&self) -> Json {
        match self {
            SmallestK::Exactly(k) => json!(k),
            SmallestK::Between(low, high) => json!([low, high]),
            SmallestK::Never => Json::Null,
            SmallestK::Undecided => json!("unknown"),
        }
    }
}

impl fmt::Display for SmallestK {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SmallestK::Exactly(k) => write!(f, "{k}"),
            SmallestK::Between(low, high) => write!(f, "{low} to {high}"),
            SmallestK::Never => f.write_str("none suffices"),
            SmallestK::Undecided => f.write_str("unknown"),
        }
    }
}

/// An operation that counts, with its times as event positions. Writes are numbered, and the
/// initial value is write 0.
#[derive(Clone, Copy, Debug)]
struct Access {
    begin: u32,
    end: u32,
    read: Option<u32>,
    write: Option<u32>,
}

/// The end of an operation that may take effect at any later time.
const NEVER: u32 = u32::MAX;

fn rows_by_key(table: &Table) -> Grouped<TxnId> {
    let ids = || table.ids().filter(|id| table.txn(*id).outcome != Ended::Fail);
    let with_key = |id: TxnId| Some((table.ops(id).first()?.key.0, id));
    Grouped::new(table.keys(), || ids().filter_map(with_key))
}

fn of_key(table: &Table, rows: &[TxnId], options: &Options<'_>) -> SmallestK {
    let mut numbers: BTreeMap<ValueId, u32> = BTreeMap::from([(ValueId::NIL, 0)]);
    for op in rows.iter().flat_map(|id| table.ops(*id)) {
        let Action::Write(value) = op.action else { continue };
        if numbers.insert(value, numbers.len() as u32).is_some() {
            return SmallestK::Undecided;
        }
    }
    let mut accesses = Vec::with_capacity(rows.len());
    for id in rows {
        let (mut read, mut write) = (None, None);
        for op in table.ops(*id) {
            match op.action {
                Action::Read(value) => match numbers.get(&value) {
                    Some(number) => read = Some(*number),
                    None => return SmallestK::Never,
                },
                Action::Write(value) => write = numbers.get(&value).copied(),
                _ => {}
            }
        }
        let (txn, time) = (table.txn(*id), |event: OpIndex| event.0 + 1);
        let (begin, end) = (txn.invoke.map_or(0, time), txn.complete.map_or(NEVER, time));
        accesses.push(Access { begin, end, read, write });
    }
    let Some(line) = bounds::TimedAccesses::of(&accesses, numbers.len()) else {
        return SmallestK::Never;
    };
    search(&accesses, line.below(), line.above().ok_or(numbers.len() as u32), options)
}

/// Finds the smallest k between two bounds. If the upper bound is `Ok`, it is known to suffice.
/// `Err` contains the number of all versions, which has to be checked first.
fn search(
    accesses: &[Access],
    mut low: u32,
    high: Result<u32, u32>,
    options: &Options<'_>,
) -> SmallestK {
    let calls: Vec<Call<ReadWrite, ()>> = accesses
        .iter()
        .map(|access| Call {
            process: 0,
            input: (access.read, access.write),
            output: Some(()),
            invoke: u64::from(access.begin),
            complete: (access.end != NEVER).then_some(u64::from(access.end)),
        })
        .collect();
    let decide = |k| linearizable::verdict(&KAtomicRegister { k }, &calls, options);
    let mut high = match high {
        Ok(high) => high,
        Err(all) => match decide(all) {
            Outcome::Linearizable => all,
            Outcome::Violation => return SmallestK::Never,
            Outcome::Unknown(_) => return SmallestK::Undecided,
        },
    };
    while low < high {
        let k = u32::midpoint(low, high);
        match decide(k) {
            Outcome::Linearizable => high = k,
            Outcome::Violation => low = k + 1,
            Outcome::Unknown(_) => return SmallestK::Between(low, high),
        }
    }
    SmallestK::Exactly(low)
}

/// The write that an operation read, and the write that it made.
type ReadWrite = (Option<u32>, Option<u32>);

/// A register whose reads may return any of the k latest writes.
struct KAtomicRegister {
    k: u32,
}

impl Model for KAtomicRegister {
    type State = Vec<u32>;
    type Input = ReadWrite;
    type Output = ();
    type Next = Option<Vec<u32>>;

    fn initial(&self) -> Vec<u32> {
        vec![0]
    }

    fn step(&self, state: &Vec<u32>, input: &Self::Input, _: Option<&()>) -> Option<Vec<u32>> {
        let (read, write) = *input;
        if read.is_some_and(|seen| !state.contains(&seen)) {
            return None;
        }
        let mut next = state.clone();
        next.extend(write);
        let old = next.len().saturating_sub(self.k as usize);
        next.drain(..old);
        Some(next)
    }

    fn effect(&self, input: &Self::Input, _: Option<&()>) -> Effect {
        if input.1.is_none() { Effect::Observes } else { Effect::Updates }
    }

    fn state_bytes(&self, state: &Vec<u32>) -> usize {
        size_of_val(state) + size_of_val(state.as_slice())
    }
}
