//! Converts a history of single operations on registers to a table with one row per operation.
//!
//! Operations that certainly did not happen remain as failed rows, so that a read of their values
//! can be explained. Crashed operations whose value nobody read are omitted, because they may have
//! taken effect last, or never. A crashed compare-and-set that expects what nobody can have written
//! did nothing. One whose value was read took effect, so it found the value that it expected, which
//! may show that another crashed operation took effect too. A refused compare-and-set that reported
//! the value that it found is a read of that value.

use crate::FxMap;
use crate::history::{EventType, History, OpIndex, OpView, Process};
use crate::linearizable::{no_other_value, old_and_new, refusal, same_initial};
use crate::transactions::{Action, KeyId, Outcome, Table, ValueId, outcome};
use crate::value::Value;

/// The operations of a history on registers.
#[derive(Debug, Default)]
pub struct Operations {
    /// One row per operation, in the order of invocations.
    pub table: Table,
    /// The number of compare-and-sets that were refused without reporting the value that they
    /// found. They only show one value that the register did not have.
    pub refusals_without_value: usize,
    /// The number of crashed compare-and-sets that may have written a value that was read. The
    /// table lacks the values that they expected.
    pub crashed_cas: usize,
    /// The position of the first compare-and-set that was refused although it reported the
    /// expected value.
    pub contradiction: Option<usize>,
}

/// An operation before it is decided whether it counts.
#[derive(Clone, Copy)]
struct Row {
    position: u32,
    key: KeyId,
    read: Option<ValueId>,
    write: Option<ValueId>,
    outcome: Outcome,
    /// Whether another operation may have read the value that it wrote.
    seen: bool,
}

impl Operations {
    /// Converts `read`, `write` and `cas`. An error names any other operation. Takes linear time.
    pub fn of(history: &History) -> Result<Operations, String> {
        same_initial(history)?;
        let table = Table::with_initial(history.initial());
        let mut operations = Operations { table, ..Operations::default() };
        let mut rows: Vec<Row> = Vec::with_capacity(history.operations().len());
        for op in history.ops() {
            operations.read(&op, &mut rows)?;
        }
        remove_impossible(&mut rows);
        promote(&mut rows);
        let is_open = |row: &&Row| row.outcome == Outcome::Info && row.seen && row.read.is_some();
        operations.crashed_cas = rows.iter().filter(is_open).count();
        operations.fill(history, &rows);
        Ok(operations)
    }

    /// Returns whether the table lacks something that the history shows. It can then prove a
    /// violation, but not that a model holds.
    pub(crate) fn has_omissions(&self) -> bool {
        self.refusals_without_value + self.crashed_cas > 0 || self.contradiction.is_some()
    }

    /// Describes these omissions.
    pub(crate) fn omission(&self) -> Option<String> {
        self.has_omissions().then(|| match self.refusals_without_value {
            0 => "it is unclear which values some compare-and-sets found".to_owned(),
            1 => "one compare-and-set failed without reporting the value that it found".to_owned(),
            n => {
                format!("{n} compare-and-sets failed without reporting the values that they found")
            }
        })
    }

    fn read(&mut self, op: &OpView<'_>, rows: &mut Vec<Row>) -> Result<(), String> {
        let key = self.table.key_id(op.key().unwrap_or(&Value::Null));
        let outcome = outcome(op);
        let position = op.position as u32;
        let row = Row { position, key, read: None, write: None, outcome, seen: false };
        match op.verb() {
            "read" => {
                if let Some(seen) = op.output() {
                    rows.push(Row { read: Some(self.table.value_id(seen)), ..row });
                }
            }
            "write" => {
                no_other_value(op)?;
                rows.push(Row { write: Some(self.table.value_id(op.input())), ..row });
            }
            "cas" => {
                let (old, new) = old_and_new(op).map_err(|why| why.to_string())?;
                no_other_value(op)?;
                let (old, new) = (self.table.value_id(old), self.table.value_id(new));
                if outcome == Outcome::Fail {
                    self.refused(op, old, &row, rows);
                }
                // One that replaces a value by itself only reads; but see `rewrite`.
                let write = (new != old).then_some(new);
                rows.push(Row { read: Some(old), write, ..row });
            }
            f => {
                let index = op.invoke.index;
                return Err(format!("{f} (index {index}) is not an operation of a register"));
            }
        }
        Ok(())
    }

    /// Adds the information that a refused compare-and-set gives about the register.
    fn refused(&mut self, op: &OpView<'_>, old: ValueId, row: &Row, rows: &mut Vec<Row>) {
        match refusal(op) {
            None => {}
            Some(None) => self.refusals_without_value += 1,
            Some(Some(seen)) => {
                let seen = self.table.value_id(seen);
                if seen == old {
                    self.contradiction.get_or_insert(op.position);
                }
                rows.push(Row { read: Some(seen), outcome: Outcome::Ok, ..*row });
            }
        }
    }

    fn fill(&mut self, history: &History, rows: &[Row]) {
        for row in rows {
            let op = history.op(row.position as usize);
            let Process::Client(process) = op.process() else { continue };
            if row.outcome == Outcome::Info && !row.seen {
                continue;
            }
            let table = &mut self.table;
            let session = table.session(process);
            // A crashed operation has no end, even if it is known to have taken effect.
            let complete = op.end().filter(|_| op.outcome != EventType::Info);
            table.begin(session, row.outcome, Some(op.invoke.index), complete);
            let (read, write) = (row.read.map(Action::Read), row.write.map(Action::Write));
            // The value that a failed operation saw has a row of its own, if it is known.
            let read = read.filter(|_| row.outcome == Outcome::Ok);
            for action in read.into_iter().chain(write) {
                table.push(row.key, action);
            }
        }
    }
}

/// Returns why `events` prove no violation, if a compare-and-set replaced a value by itself and
/// another operation among them found this value. That one may have seen its write, which the
/// checks omit.
pub(crate) fn rewrite(history: &History, events: &[OpIndex]) -> Option<String> {
    let readers = history.ops_at(events);
    let found = |op: &OpView<'_>, value: &Value| match (op.verb(), op.outcome) {
        ("cas", EventType::Fail) => refusal(op).flatten() == Some(value),
        ("cas", _) => old_and_new(op).is_ok_and(|(old, _)| old == value),
        (verb, _) => verb == "read" && op.output() == Some(value),
    };
    let may_be_seen = |cas: &OpView<'_>| {
        let Some([old, new]) = cas.input().as_list() else { return false };
        let sees = |op: &OpView<'_>| {
            let is_earlier = op.process() == cas.process() && op.position <= cas.position;
            !is_earlier && op.key() == cas.key() && found(op, new)
        };
        old == new && readers.iter().any(sees)
    };
    let mut all = history.ops().filter(|op| op.verb() == "cas" && op.outcome != EventType::Fail);
    let index = all.find(may_be_seen)?.invoke.index;
    Some(format!(
        "the cas at index {index} writes the value that it expects, so it is unclear which write a \
         read saw"
    ))
}

/// Removes the writes of crashed compare-and-sets that expect a value that nobody can have written.
fn remove_impossible(rows: &mut [Row]) {
    let mut writers: FxMap<(KeyId, ValueId), usize> = FxMap::default();
    let mut waiting: FxMap<(KeyId, ValueId), Vec<usize>> = FxMap::default();
    for (at, row) in rows.iter().enumerate().filter(|(_, row)| row.outcome != Outcome::Fail) {
        let Some(new) = row.write else { continue };
        *writers.entry((row.key, new)).or_default() += 1;
        if let Some(old) = row.read.filter(|old| *old != ValueId::NIL)
            && row.outcome == Outcome::Info
        {
            waiting.entry((row.key, old)).or_default().push(at);
        }
    }
    let missing = waiting.keys().filter(|value| !writers.contains_key(*value));
    let mut missing: Vec<(KeyId, ValueId)> = missing.copied().collect();
    while let Some(value) = missing.pop() {
        for at in waiting.remove(&value).unwrap_or_default() {
            let Some(new) = rows[at].write.take().map(|new| (rows[at].key, new)) else { continue };
            let left = writers.entry(new).or_default();
            *left = left.saturating_sub(1);
            missing.extend((*left == 0).then_some(new));
        }
    }
}

/// Treats each crashed operation whose value was read as successful. If several operations may
/// have written the value, or it is the initial one, none is known to have taken effect; they keep
/// their unknown outcome and are marked as possibly read.
fn promote(rows: &mut [Row]) {
    if !rows.iter().any(|row| row.outcome == Outcome::Info && row.write.is_some()) {
        return;
    }
    let mut writers: FxMap<(KeyId, ValueId), Vec<u32>> = FxMap::default();
    for (at, row) in rows.iter().enumerate().filter(|(_, row)| row.outcome != Outcome::Fail) {
        if let Some(value) = row.write {
            writers.entry((row.key, value)).or_default().push(at as u32);
        }
    }
    let done = rows.iter().filter(|row| row.outcome == Outcome::Ok);
    let mut open: Vec<_> = done.filter_map(|row| Some((row.key, row.read?))).collect();
    while let Some(seen) = open.pop() {
        let writers = writers.remove(&seen).unwrap_or_default();
        for at in &writers {
            let row = &mut rows[*at as usize];
            row.seen = true;
            if row.outcome == Outcome::Info && writers.len() == 1 && seen.1 != ValueId::NIL {
                row.outcome = Outcome::Ok;
                open.extend(row.read.map(|old| (row.key, old)));
            }
        }
    }
}
