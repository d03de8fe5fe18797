//! Builds [`ReadsFrom`] from a table of transactions.
//!
//! The first pass numbers the nodes, session by session. The second goes through each
//! transaction, and keeps its reads from others and the writes that others can see. The third
//! looks up each read among the writes of its value. Both follow the order of the table: most
//! reads see values that were written shortly before, so the lookups hit the processor's cache.
//! Only then is everything sorted by node.

use super::{AMBIGUOUS, INITIAL, Node, Read, ReadsFrom, Write};
use crate::FxMap;
use crate::grouped::{Grouped, with_key};
use crate::transactions::committed::Committed;
use crate::transactions::{Action, KeyId, MicroOp, Outcome, Table, TxnId, ValueId};
use std::cell::LazyCell;
use std::sync::OnceLock;

/// Reads or writes with their nodes, in the order of the table.
type ByRow<T> = Vec<(Node, T)>;

impl<'t> ReadsFrom<'t> {
    /// Finds out which transactions of a table read from which. Reads of lists and appends are
    /// ignored, because they do not concern registers.
    pub fn new(table: &'t Table) -> ReadsFrom<'t> {
        ReadsFrom::with_lists(table, None)
    }

    /// Like [`ReadsFrom::new`], for a table that may represent the elements of `lists`.
    pub(in crate::transactions) fn with_lists(
        table: &'t Table,
        lists: Option<&'t Table>,
    ) -> ReadsFrom<'t> {
        let mut registers = ReadsFrom::numbered(table);
        registers.lists = lists;
        let (mut reads, mut writes) = registers.walk();
        registers.resolve(&mut reads, &writes);
        // A transaction of unknown outcome keeps its writes only if a read can have seen one.
        let is_committed = |row: &TxnId| {
            table.txns().get(row.0 as usize).is_some_and(|txn| txn.outcome == Outcome::Ok)
        };
        let mut counts: Vec<bool> = registers.rows.items().iter().map(is_committed).collect();
        let certain = reads.iter().filter_map(|(_, read)| read.writer());
        for writer in certain.chain(registers.candidates.iter().flatten().copied()) {
            counts[writer as usize] = true;
        }
        writes.retain(|(node, _)| counts[*node as usize]);
        registers.reads = Grouped::new(registers.len(), || reads.iter().copied());
        registers.writes = Grouped::new(registers.len(), || writes.iter().copied());
        registers
    }

    /// Numbers the nodes session by session; reads and writes are added later.
    fn numbered(table: &'t Table) -> ReadsFrom<'t> {
        let ids = || table.ids().filter(|id| table.txn(*id).outcome != Outcome::Fail);
        let session = |id: TxnId| table.txn(id).session.0 + 1;
        let all = || std::iter::once((0, TxnId(0))).chain(ids().map(|id| (session(id), id)));
        let rows = Grouped::new(table.sessions() + 1, all);
        let mut nodes: Vec<_> = (0..rows.count() as u32).map(|of| rows.range(of)).collect();
        ReadsFrom {
            table,
            lists: None,
            sessions: rows.groups().zip(0..).flat_map(|(rows, of)| vec![of; rows.len()]).collect(),
            by_row: ids().filter_map(|id| nodes[session(id) as usize].next()).collect(),
            rows,
            reads: Grouped::default(),
            writes: Grouped::default(),
            writers: OnceLock::new(),
            candidates: Vec::new(),
            flaws: Vec::new(),
            flawed: 0,
        }
    }

    /// Collects each transaction's reads from others, and its last write to each key.
    fn walk(&mut self) -> (ByRow<Read>, ByRow<Write>) {
        let (mut reads, mut writes, mut own) = (Vec::new(), Vec::new(), Vec::new());
        let mut seen = vec![(INITIAL, ValueId::NIL, false); self.keys()];
        let readers = Committed::with_results(self.table);
        for node in self.by_row.clone() {
            let id = self.row(node);
            if readers.contains(id.0) {
                self.walk_reads(node, &mut seen, &mut reads);
            }
            own.extend(self.table.ops(id).iter().rev().filter_map(as_write));
            own.sort_by_key(|write| write.key);
            own.dedup_by_key(|write| write.key);
            writes.extend(own.drain(..).map(|write| (node, write)));
        }
        (reads, writes)
    }

    /// Collects the reads of values that others wrote, and reports reads that contradict their
    /// own transaction. For each key, `seen` has the last node that accessed it, the value, and
    /// whether that node wrote it.
    fn walk_reads(
        &mut self,
        node: Node,
        seen: &mut [(Node, ValueId, bool)],
        reads: &mut ByRow<Read>,
    ) {
        for op in self.table.op_range(self.row(node)) {
            let MicroOp { key, action } = self.table.all_ops()[op];
            let (accessor, known, written) = seen[key.0 as usize];
            match action {
                Action::Write(value) => seen[key.0 as usize] = (node, value, true),
                Action::Read(value) if accessor == node && written && value == known => {}
                Action::Read(_) if accessor == node && written => {
                    self.flaw_internal(node, op, known);
                }
                Action::Read(value) => {
                    if accessor == node && value != known {
                        self.flaw_not_repeatable(node, op, known);
                    }
                    seen[key.0 as usize] = (node, value, false);
                    // `source` holds the number of the value until the writer is known.
                    reads.push((node, Read { key: key.0, source: value.0, op: op as u32 }));
                }
                _ => {}
            }
        }
    }

    /// Finds the source of each read. Reports and removes the reads that have none.
    fn resolve(&mut self, reads: &mut ByRow<Read>, writes: &[(Node, Write)]) {
        // The key and the writer of each value that was written once; others have no key. If all
        // values are unique, the versions are never sorted and searched.
        let table = self.table;
        let mut unique = vec![(u32::MAX, INITIAL); table.values()];
        for (node, write) in writes {
            let entry = &mut unique[write.value.0 as usize];
            *entry = (if entry.1 == INITIAL { write.key } else { u32::MAX }, *node);
        }
        let by_value = || writes.iter().map(|(node, write)| (write.value.0, (write.key, *node)));
        let versions = LazyCell::new(|| Grouped::new(table.values(), by_value).sorted());
        let (mut choices, mut wrong) = (FxMap::<_, u32>::default(), Vec::new());
        reads.retain_mut(|(reader, read)| {
            let (reader, key, value) = (*reader, read.key, ValueId(read.source));
            let (written, writer) = unique[value.0 as usize];
            let is_initial = value == ValueId::NIL;
            let is_only = if is_initial { writer == INITIAL } else { written == key };
            if is_only && writer != reader {
                read.source = writer;
                return true;
            }
            let same = with_key(versions.of(value.0), &key);
            let own = same.binary_search(&(key, reader)).is_ok();
            let others = same.iter().map(|(_, node)| *node).filter(|node| *node != reader);
            let mut others = is_initial.then_some(INITIAL).into_iter().chain(others);
            read.source = match same.len() + usize::from(is_initial) - usize::from(own) {
                0 => {
                    wrong.push((key, reader, read.op, value));
                    return false;
                }
                1 => others.next().unwrap_or(INITIAL),
                _ => *choices.entry((key, value, own.then_some(reader))).or_insert_with(|| {
                    self.candidates.push(others.collect());
                    AMBIGUOUS | (self.candidates.len() - 1) as u32
                }),
            };
            true
        });
        if wrong.is_empty() {
            return;
        }
        // Writes that others cannot see show what kind of anomaly a wrong read is.
        let of = |id| table.ops(id).iter().map(move |op| Some(((op.key, as_write(op)?.value), id)));
        let mut all: Vec<_> = table.ids().flat_map(of).flatten().collect();
        all.sort_unstable();
        wrong.sort_unstable();
        let mut firsts = FxMap::default();
        for (key, reader, op, value) in wrong {
            let (version, own) = ((KeyId(key), value), self.row(reader));
            let writers = with_key(&all, &version);
            let has_failed = |id: &TxnId| table.txn(*id).outcome == Outcome::Fail;
            let best = || writers.iter().map(|it| it.1).min_by_key(has_failed);
            let first = *firsts.entry(version).or_insert_with(best);
            let own = writers.binary_search(&(version, own)).ok().map(|_| own);
            self.flaw_source(reader, op as usize, own.or(first));
        }
    }
}

fn as_write(op: &MicroOp) -> Option<Write> {
    let Action::Write(value) = op.action else { return None };
    Some(Write { key: op.key.0, value })
}
