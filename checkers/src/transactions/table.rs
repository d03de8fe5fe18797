//! Stores all transactions of a history in flat arrays.
//!
//! Each transaction has a row and a range of micro-operations; each list that was read has a
//! range of elements. Keys, values and sessions are numbered from 0, so that checkers can use
//! arrays in place of hash maps. A micro-operation takes 12 bytes, a transaction 28, and a list 8.
//! An element takes 4, and lists that share their items in the history share their elements too.

use super::intern::Interner;
use crate::FxMap;
use crate::grouped::Grouped;
use crate::history::OpIndex;
use crate::value::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The row of a transaction. Rows are in the order of invocations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TxnId(pub u32);

/// The number of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyId(pub u32);

/// The number of a value of a register, or of an element of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ValueId(pub u32);

/// The number of a list that was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ListId(pub u32);

/// The number of a result of a read by predicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RowsId(pub u32);

/// The number of a single-threaded client, whose transactions run one after another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Session(pub u32);

impl ValueId {
    /// The value of a key that was never written, usually `null`. Its number is always 0.
    pub const NIL: ValueId = ValueId(0);
}

/// The outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Outcome {
    /// The transaction committed.
    Ok,
    /// The transaction certainly did not commit.
    Fail,
    /// The outcome is unknown.
    Info,
}

/// The effect of a micro-operation on its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// Reads this value; [`ValueId::NIL`] if the key has none.
    Read(ValueId),
    /// Reads this list.
    ReadList(ListId),
    /// Reads a value that is unknown, because the transaction did not succeed.
    ReadUnknown,
    /// Writes this value.
    Write(ValueId),
    /// Appends this element.
    Append(ValueId),
    /// The row existed with this value before everything else.
    Init(ValueId),
    /// Creates a row with this value.
    Insert(ValueId),
    /// Deletes the row.
    Delete,
    /// Reads all rows that match a predicate, with this result. The key is the predicate.
    ReadWhere(RowsId),
}

/// One operation within a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MicroOp {
    /// The key that it accesses.
    pub key: KeyId,
    /// The effect on the key.
    pub action: Action,
}

/// One transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Txn {
    /// The session that ran it.
    pub session: Session,
    /// The outcome.
    pub outcome: Outcome,
    /// The event that began it, if that was recorded.
    pub invoke: Option<OpIndex>,
    /// The event that ended it, if that was recorded.
    pub complete: Option<OpIndex>,
    /// The index of its first micro-operation.
    start: u32,
}

/// All transactions of a history.
#[derive(Clone, Debug)]
pub struct Table {
    txns: Vec<Txn>,
    ops: Vec<MicroOp>,
    keys: Interner,
    values: Interner,
    /// The range of `elements` of each list that was read.
    lists: Vec<Range<u32>>,
    elements: Vec<ValueId>,
    /// The rows of each read by predicate.
    rows: Grouped<(KeyId, ValueId)>,
    /// The process of each session.
    sessions: Vec<u64>,
    by_process: FxMap<u64, Session>,
}

impl Default for Table {
    fn default() -> Table {
        Table::with_initial(&Value::Null)
    }
}

impl Table {
    /// Returns an empty table of keys that have this value before they are written.
    pub fn with_initial(initial: &Value) -> Table {
        let mut values = Interner::default();
        values.number(initial);
        let (txns, ops, keys, lists, elements, rows, sessions, by_process) = Default::default();
        Table { txns, ops, keys, values, lists, elements, rows, sessions, by_process }
    }

    /// Returns the number of transactions.
    pub fn len(&self) -> usize {
        self.txns.len()
    }

    /// Returns whether there are no transactions.
    pub fn is_empty(&self) -> bool {
        self.txns.is_empty()
    }

    /// Returns all transactions.
    pub fn txns(&self) -> &[Txn] {
        &self.txns
    }

    /// Returns one transaction.
    pub fn txn(&self, id: TxnId) -> &Txn {
        &self.txns[id.0 as usize]
    }

    /// Returns the numbers of all transactions.
    pub fn ids(&self) -> impl ExactSizeIterator<Item = TxnId> + use<> {
        (0..self.txns.len() as u32).map(TxnId)
    }

    /// Returns the micro-operations of a transaction, in order.
    pub fn ops(&self, id: TxnId) -> &[MicroOp] {
        &self.ops[self.op_range(id)]
    }

    /// Returns all micro-operations, grouped by transaction.
    pub fn all_ops(&self) -> &[MicroOp] {
        &self.ops
    }

    /// Returns the range of a transaction's micro-operations in [`Table::all_ops`].
    pub fn op_range(&self, id: TxnId) -> Range<usize> {
        let row = id.0 as usize;
        let end = self.txns.get(row + 1).map_or(self.ops.len(), |next| next.start as usize);
        self.txns[row].start as usize..end
    }

    /// Returns the elements of a list that was read.
    pub fn list(&self, id: ListId) -> &[ValueId] {
        let Range { start, end } = self.lists[id.0 as usize];
        &self.elements[start as usize..end as usize]
    }

    /// Returns the elements that a read of a list returned. A missing list is empty.
    pub(crate) fn list_read(&self, action: Action) -> Option<&[ValueId]> {
        match action {
            Action::ReadList(list) => Some(self.list(list)),
            Action::Read(id) if id == ValueId::NIL || self.value(id).is_null() => Some(&[]),
            _ => None,
        }
    }

    /// Returns the value that a read of a register returned, or the elements of a list.
    pub(super) fn values_read<'a>(&'a self, action: &'a Action) -> &'a [ValueId] {
        match action {
            Action::Read(value) => std::slice::from_ref(value),
            other => self.list_read(*other).unwrap_or_default(),
        }
    }

    /// Returns the elements that each list had at first.
    pub(super) fn initial_list(&self) -> &[Value] {
        self.value(ValueId::NIL).as_list().unwrap_or_default()
    }

    /// Returns the rows that a read by predicate returned.
    pub fn rows(&self, id: RowsId) -> &[(KeyId, ValueId)] {
        self.rows.of(id.0)
    }

    /// Returns the number of keys.
    pub fn keys(&self) -> usize {
        self.keys.all().len()
    }

    /// Returns the number of values, including `null`.
    pub fn values(&self) -> usize {
        self.values.all().len()
    }

    /// Returns the number of sessions.
    pub fn sessions(&self) -> usize {
        self.sessions.len()
    }

    /// Returns the key with this number.
    pub fn key(&self, id: KeyId) -> &Value {
        &self.keys.all()[id.0 as usize]
    }

    /// Returns the value with this number.
    pub fn value(&self, id: ValueId) -> &Value {
        &self.values.all()[id.0 as usize]
    }

    /// Returns the process of a session.
    pub fn process(&self, session: Session) -> u64 {
        self.sessions[session.0 as usize]
    }

    /// Returns the number of a key, and assigns a new one on first sight.
    pub fn key_id(&mut self, key: &Value) -> KeyId {
        KeyId(self.keys.number(key))
    }

    /// Returns the number of a value, and assigns a new one on first sight.
    pub fn value_id(&mut self, value: &Value) -> ValueId {
        ValueId(self.values.number(value))
    }

    /// Gives a value a new number, so that it differs from all others.
    pub(super) fn unique_value(&mut self, value: &Value) -> ValueId {
        ValueId(self.values.copy(value))
    }

    /// Adds a session for a process.
    pub fn add_session(&mut self, process: u64) -> Session {
        self.sessions.push(process);
        Session(self.sessions.len() as u32 - 1)
    }

    /// Returns the session of a process, and adds it on the first call.
    pub(crate) fn session(&mut self, process: u64) -> Session {
        *self.by_process.entry(process).or_insert_with(|| {
            self.sessions.push(process);
            Session(self.sessions.len() as u32 - 1)
        })
    }

    /// Adds a transaction of another table, without its micro-operations.
    pub(super) fn begin_like(&mut self, other: &Table, id: TxnId) {
        let txn = other.txn(id);
        let session = self.session(other.process(txn.session));
        self.begin(session, txn.outcome, txn.invoke, txn.complete);
    }

    /// Moves a transaction to another session.
    pub(super) fn set_session(&mut self, id: TxnId, session: Session) {
        self.txns[id.0 as usize].session = session;
    }

    /// Gives a transaction a session of its own.
    pub(super) fn leave_session(&mut self, id: TxnId) {
        let process = self.process(self.txn(id).session);
        self.txns[id.0 as usize].session = self.add_session(process);
    }

    /// Forgets when a transaction began. Unless it `keeps_session`, it leaves its session.
    pub(super) fn backdate(&mut self, id: TxnId, keeps_session: bool) {
        if !keeps_session {
            self.leave_session(id);
        }
        self.txns[id.0 as usize].invoke = None;
    }

    /// Adds a transaction without micro-operations; [`Table::push`] adds them.
    pub fn begin(
        &mut self,
        session: Session,
        outcome: Outcome,
        invoke: Option<OpIndex>,
        complete: Option<OpIndex>,
    ) -> TxnId {
        let start = self.ops.len() as u32;
        self.txns.push(Txn { session, outcome, invoke, complete, start });
        TxnId(self.txns.len() as u32 - 1)
    }

    /// Adds a micro-operation to the latest transaction.
    pub fn push(&mut self, key: KeyId, action: Action) {
        assert!(!self.txns.is_empty(), "a micro-operation belongs to a transaction");
        self.ops.push(MicroOp { key, action });
    }

    /// Adds lists that were read, under consecutive numbers, and returns the first. Those at the
    /// same address share their elements. It begins with the last, which is usually the longest.
    pub fn add_lists(&mut self, lists: &[&[Value]]) -> ListId {
        let mut known: FxMap<*const Value, Range<u32>> = FxMap::default();
        let first = self.lists.len();
        for list in lists.iter().rev() {
            let longest = known.entry(list.as_ptr()).or_default();
            if longest.len() < list.len() {
                let start = self.elements.len() as u32;
                self.elements.extend(list.iter().map(|it| ValueId(self.values.number(it))));
                *longest = start..self.elements.len() as u32;
            }
            self.lists.push(longest.start..longest.start + list.len() as u32);
        }
        self.lists[first..].reverse();
        ListId(first as u32)
    }

    /// Appends the content of another table.
    pub(super) fn append(&mut self, other: &Table) {
        let sessions: Vec<Session> = other.sessions.iter().map(|of| self.session(*of)).collect();
        let keys: Vec<KeyId> = other.keys.all().iter().map(|key| self.key_id(key)).collect();
        let values: Vec<ValueId> =
            other.values.all().iter().map(|value| self.value_id(value)).collect();
        let value = |id: ValueId| values[id.0 as usize];
        let ops = self.ops.len() as u32;
        let (lists, rows) = (self.lists.len() as u32, self.rows.count() as u32);
        self.txns.extend(other.txns.iter().map(|txn| Txn {
            session: sessions[txn.session.0 as usize],
            start: txn.start + ops,
            ..*txn
        }));
        self.ops.extend(other.ops.iter().map(|op| MicroOp {
            key: keys[op.key.0 as usize],
            action: match op.action {
                Action::Read(id) => Action::Read(value(id)),
                Action::ReadList(list) => Action::ReadList(ListId(list.0 + lists)),
                Action::Write(id) => Action::Write(value(id)),
                Action::Append(id) => Action::Append(value(id)),
                Action::Init(id) => Action::Init(value(id)),
                Action::Insert(id) => Action::Insert(value(id)),
                Action::ReadUnknown | Action::Delete => op.action,
                Action::ReadWhere(id) => Action::ReadWhere(RowsId(id.0 + rows)),
            },
        }));
        let start = self.elements.len() as u32;
        self.lists.extend(other.lists.iter().map(|list| start + list.start..start + list.end));
        self.elements.extend(other.elements.iter().copied().map(value));
        for rows in other.rows.groups() {
            self.rows.push(rows.iter().map(|(key, id)| (keys[key.0 as usize], value(*id))));
        }
    }

    /// Returns a copy in which all transactions of unknown outcome aborted.
    pub(super) fn with_unknown_as_aborted(&self) -> Table {
        let mut table = self.clone();
        for txn in table.txns.iter_mut().filter(|txn| txn.outcome == Outcome::Info) {
            txn.outcome = Outcome::Fail;
        }
        table
    }

    /// Returns a copy in which the results of these reads are unknown.
    pub(crate) fn without_reads(&self, is_doubted: impl Fn(&MicroOp) -> bool) -> Table {
        let mut table = self.clone();
        for op in &mut table.ops {
            if matches!(op.action, Action::Read(_) | Action::ReadList(_)) && is_doubted(op) {
                op.action = Action::ReadUnknown;
            }
        }
        table
    }

    /// Returns a copy without the results of reads that returned one of these `writes`.
    fn without_reads_of(&self, writes: &BTreeSet<(KeyId, ValueId)>) -> Table {
        self.without_reads(|op| {
            self.values_read(&op.action).iter().any(|value| writes.contains(&(op.key, *value)))
        })
    }

    /// Returns the writes of all transactions whose outcome `fits`.
    fn writes_if(&self, fits: fn(Outcome) -> bool) -> impl Iterator<Item = (KeyId, ValueId)> {
        self.ids().filter(move |id| fits(self.txn(*id).outcome)).flat_map(|id| self.writes(id))
    }

    /// Returns a copy without the results of reads that may have seen a transaction of unknown
    /// outcome.
    pub(super) fn without_reads_of_unknown(&self) -> Table {
        self.without_reads_of(&self.writes_if(|it| it == Outcome::Info).collect())
    }

    /// Returns a copy without the results of reads that may have seen either an aborted write or
    /// its retry, or `None` if no write was retried. The initial value is like a retry.
    pub(super) fn without_reads_of_retries(&self) -> Option<Table> {
        let mut seen: BTreeSet<_> = self.writes_if(|it| it != Outcome::Fail).collect();
        let aborted = self.writes_if(|it| it == Outcome::Fail);
        let retried: BTreeSet<_> =
            aborted.filter(|it| !seen.insert(*it) || it.1 == ValueId::NIL).collect();
        (!retried.is_empty()).then(|| self.without_reads_of(&retried))
    }

    /// Returns a transaction that read the value of an aborted write, and the retry that wrote it
    /// again, if the first ended between the beginnings of both writes.
    pub(super) fn read_before_retry(&self) -> Option<(TxnId, TxnId)> {
        let (mut aborted, mut retries) = (BTreeMap::new(), BTreeMap::new());
        for (id, op) in self.ids().flat_map(|id| self.ops(id).iter().map(move |op| (id, op))) {
            let value = match op.action {
                Action::Write(it) | Action::Append(it) | Action::Insert(it) | Action::Init(it) => {
                    it
                }
                Action::Delete => ValueId::NIL,
                _ => continue,
            };
            if self.txn(id).outcome == Outcome::Fail {
                aborted.entry((op.key, value)).or_insert(self.txn(id).invoke);
            } else {
                retries.entry((op.key, value)).or_insert(id);
            }
        }
        retries.retain(|write, _| aborted.contains_key(write));
        retries.first_key_value()?;
        self.ids().filter(|id| self.txn(*id).outcome == Outcome::Ok).find_map(|id| {
            let end = Some(self.txn(id).complete?);
            let later = |write| {
                retries
                    .get(&write)
                    .filter(|it| aborted[&write] < end && end < self.txn(**it).invoke)
            };
            let retry = self.ops(id).iter().find_map(|op| match op.action {
                Action::ReadWhere(rows) => self.rows(rows).iter().copied().find_map(later),
                _ => self.values_read(&op.action).iter().find_map(|it| later((op.key, *it))),
            });
            Some((id, *retry?))
        })
    }

    /// Returns the values that a transaction wrote to registers or appended to lists, in order.
    pub(super) fn writes(&self, id: TxnId) -> impl DoubleEndedIterator<Item = (KeyId, ValueId)> {
        self.ops(id).iter().filter_map(|op| match op.action {
            Action::Write(value) | Action::Append(value) => Some((op.key, value)),
            _ => None,
        })
    }

    /// Returns a copy with another action at a position of [`Table::all_ops`].
    pub(super) fn with_action(&self, at: usize, action: Action) -> Table {
        let mut table = self.clone();
        table.ops[at].action = action;
        table
    }

    /// Splits each transaction into one for each of its micro-operations. Those on the same key
    /// share a session, which keeps their order. The others may take effect in any order. The reads
    /// of a transaction that `has_committed` succeed, even if it is unknown when.
    pub(super) fn split_by_operation(mut self, has_committed: impl Fn(u32) -> bool) -> Table {
        let mut txns = Vec::new();
        for id in self.ids() {
            let mut sessions: FxMap<KeyId, Session> = FxMap::default();
            let mut txn = *self.txn(id);
            let process = self.process(txn.session);
            for at in self.op_range(id) {
                let session = sessions.entry(self.ops[at].key);
                txn.session = *session.or_insert_with(|| self.add_session(process));
                let is_read = matches!(self.ops[at].action, Action::ReadList(_));
                let counts = is_read && txn.outcome == Outcome::Info && has_committed(id.0);
                txns.push(if counts {
                    Txn { outcome: Outcome::Ok, complete: None, ..txn }
                } else {
                    txn
                });
                txn.start += 1;
            }
        }
        Table { txns, ..self }
    }

    /// Returns whether the content of another table fits into this one.
    pub(super) fn has_room_for(&self, other: &Table) -> bool {
        !self.is_full(other.sizes().into_iter().max().unwrap_or_default())
    }

    /// Adds the result of a read by predicate, for [`Action::ReadWhere`].
    pub fn add_rows(&mut self, rows: impl IntoIterator<Item = (KeyId, ValueId)>) -> RowsId {
        RowsId(self.rows.push(rows))
    }

    /// Returns whether `more` further entries may exceed the range of 32-bit indexes.
    pub(super) fn is_full(&self, more: usize) -> bool {
        self.sizes().iter().any(|size| size + more >= u32::MAX as usize)
    }

    /// Returns the lengths of the arrays that can grow beyond that range.
    fn sizes(&self) -> [usize; 4] {
        [self.ops.len(), self.elements.len(), self.values.all().len(), self.rows.items().len()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_have_their_documented_size() {
        assert_eq!(size_of::<MicroOp>(), 12);
        assert_eq!(size_of::<ValueId>(), 4);
        assert!(size_of::<Txn>() <= 32);
    }

    #[test]
    fn a_table_can_be_built_by_hand() {
        let mut table = Table::default();
        let session = table.add_session(7);
        let (x, y) = (table.key_id(&Value::str("x")), table.key_id(&Value::str("y")));
        let one = table.value_id(&Value::Int(1));
        let first = table.begin(session, Outcome::Ok, None, None);
        table.push(x, Action::Write(one));
        table.push(y, Action::Read(ValueId::NIL));
        let second = table.begin(session, Outcome::Info, None, None);
        let list = table.add_lists(&[&[Value::Int(1), Value::Int(2)]]);
        table.push(y, Action::ReadList(list));
        assert_eq!(table.ops(first).len(), 2);
        assert_eq!(table.ops(second), [MicroOp { key: y, action: Action::ReadList(list) }]);
        assert_eq!(table.list(list), [one, ValueId(2)]);
        assert_eq!(table.process(session), 7);
        assert!(table.value(ValueId::NIL).is_null());
    }
}
