//! Stores the reads-from relation between transactions on registers.
//!
//! Black-box checkers do not know the order of versions. A history only shows them which
//! transaction wrote the value that another one read, and [`ReadsFrom`] stores exactly that, in
//! compact arrays. Node 0 is an imaginary transaction that wrote every initial value before
//! everything else. The other nodes are the transactions that may have committed, numbered
//! session by session, so that the nodes of a session form a range in session order.
//!
//! The writes of a transaction of unknown outcome count if some read can have seen one of them.
//! Otherwise they are ignored, because nothing else in the history depends on them, and the
//! transaction could always come last. Its own reads count only if they have results, and
//! it certainly committed.
//!
//! Building this structure also finds everything that is wrong in any order of transactions:
//! reads of values that nobody wrote, that only an aborted transaction wrote, or that their own
//! writer overwrote, and reads that contradict their own transaction. Takes linear time and about
//! 40 bytes for each micro-operation, but each transaction that writes back a value that it read
//! needs its own list of the other writers of that value.

mod build;
mod open;
mod text;

pub use text::{CHECKER, CycleStep};

use super::{Action, KeyId, Outcome, Table, TxnId, ValueId};
use crate::grouped::Grouped;
use crate::verdict::Anomaly;
use crate::{FxMap, FxSet};
use std::sync::OnceLock;

/// The number of a transaction that takes part; 0 is the initial state.
pub type Node = u32;

/// The imaginary transaction that wrote all initial values.
pub const INITIAL: Node = 0;

/// A flag in [`Read::source`]: several transactions can have written the value.
pub(super) const AMBIGUOUS: u32 = 1 << 31;

/// A read of a value that another transaction wrote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Read {
    /// The key.
    pub key: u32,
    /// The writer, or [`AMBIGUOUS`] with an index into [`ReadsFrom::candidates`].
    pub(super) source: u32,
    /// The index of the micro-operation among all those of the table.
    pub(super) op: u32,
}

impl Read {
    /// Returns the transaction that was read from, if only one is possible.
    pub fn writer(self) -> Option<Node> {
        (self.source & AMBIGUOUS == 0).then_some(self.source)
    }

    /// Returns the index into [`ReadsFrom::candidates`] if there are several possible writers.
    pub(super) fn choice(self) -> Option<usize> {
        (self.source & AMBIGUOUS != 0).then_some((self.source & !AMBIGUOUS) as usize)
    }
}

/// A write that its own transaction did not overwrite.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Write {
    /// The key.
    pub key: u32,
    /// The value.
    pub value: ValueId,
}

/// The kind of anomaly for two reads in one transaction that differ.
const NON_REPEATABLE: &str = "non-repeatable-read";

/// The transactions that may have committed, with their reads and writes.
#[derive(Debug)]
pub struct ReadsFrom<'t> {
    table: &'t Table,
    /// The lists, if `table` has a register for each of their elements. Texts speak of the lists.
    lists: Option<&'t Table>,
    /// The table row of each node, grouped by session. Session 0 is node 0, which has no row.
    rows: Grouped<TxnId>,
    /// All nodes except the first, in the order of their rows.
    by_row: Vec<Node>,
    /// The session, the reads and the writes of each node.
    sessions: Vec<u32>,
    reads: Grouped<Read>,
    writes: Grouped<Write>,
    /// The nodes that write each key, in ascending order; computed on first use.
    writers: OnceLock<Grouped<Node>>,
    /// The nodes that can have written the value of an ambiguous read, in ascending order. Reads
    /// of the same value share an entry.
    candidates: Vec<Vec<Node>>,
    flaws: Vec<Anomaly>,
    /// The number of reads that are wrong.
    flawed: usize,
}

impl<'t> ReadsFrom<'t> {
    /// Returns the table that this was built from.
    pub fn table(&self) -> &'t Table {
        self.table
    }

    /// Returns the number of nodes, including the initial one.
    pub fn len(&self) -> usize {
        self.sessions.len()
    }

    /// Returns whether no transaction takes part.
    pub fn is_empty(&self) -> bool {
        self.len() == 1
    }

    /// Returns the number of sessions. The first one contains only the initial node.
    pub fn sessions(&self) -> usize {
        self.rows.count()
    }

    /// Returns the session of a node.
    pub fn session(&self, node: Node) -> u32 {
        self.sessions[node as usize]
    }

    /// Returns the nodes of a session, in its order.
    pub fn session_nodes(&self, session: u32) -> std::ops::Range<Node> {
        self.rows.range(session)
    }

    /// Returns the position of a node in its session.
    pub fn position(&self, node: Node) -> u32 {
        node - self.rows.range(self.session(node)).start
    }

    /// Returns the preceding transaction of the same session, or the initial state for the first
    /// one.
    pub fn before(&self, node: Node) -> Option<Node> {
        match node {
            INITIAL => None,
            _ if self.position(node) == 0 => Some(INITIAL),
            _ => Some(node - 1),
        }
    }

    /// Returns a node's reads from other transactions, in order.
    pub fn reads(&self, node: Node) -> &[Read] {
        self.reads.of(node)
    }

    /// Returns a node's last write to each key, sorted by key.
    pub fn writes(&self, node: Node) -> &[Write] {
        self.writes.of(node)
    }

    /// Returns the index of a node's write to a key among all writes. The initial writes, one for
    /// each key, come after those of transactions.
    pub(super) fn slot(&self, node: Node, key: u32) -> Option<usize> {
        if node == INITIAL {
            return Some(self.writes.items().len() + key as usize);
        }
        let found = self.writes(node).binary_search_by_key(&key, |write| write.key).ok()?;
        Some(self.writes.range(node).start as usize + found)
    }

    /// Returns the number of writes, including the initial ones.
    pub(super) fn slots(&self) -> usize {
        self.writes.items().len() + self.keys()
    }

    /// Returns whether a node writes a key.
    pub fn writes_key(&self, node: Node, key: u32) -> bool {
        self.slot(node, key).is_some()
    }

    /// Returns the number of keys.
    pub fn keys(&self) -> usize {
        self.table.keys()
    }

    /// Returns the nodes that write a key, in ascending order and therefore grouped by session,
    /// without the initial node.
    pub fn writers(&self, key: u32) -> &[Node] {
        let of = |node| self.writes(node).iter().map(move |write| (write.key, node));
        let index = || Grouped::new(self.keys(), || (1..self.len() as Node).flat_map(of));
        self.writers.get_or_init(index).of(key)
    }

    /// Counts the reads that have several possible writers.
    pub fn ambiguous(&self) -> usize {
        self.reads.items().iter().filter(|read| read.writer().is_none()).count()
    }

    /// Returns the table without the results of the reads that have several possible writers.
    pub(crate) fn without_ambiguous_reads(&self) -> Table {
        let reads = self.reads.items().iter().filter(|read| read.writer().is_none());
        let ambiguous: FxSet<_> = reads.map(|it| self.table.all_ops()[it.op as usize]).collect();
        self.table.without_reads(|op| ambiguous.contains(op))
    }

    /// Returns some `nodes` as committed transactions whose values are unique. Each read has its
    /// `source`, which must be among them or the initial one. Reads without one are omitted.
    pub(crate) fn part(
        &self,
        nodes: impl IntoIterator<Item = Node>,
        source: impl Fn(Node, &Read) -> Option<Node>,
    ) -> Table {
        let (whole, mut values) = (self.table, FxMap::default());
        let mut part = Table::with_initial(whole.value(ValueId::NIL));
        for node in nodes {
            let txn = whole.txn(self.row(node));
            let session = part.session(whole.process(txn.session));
            part.begin(session, Outcome::Ok, txn.invoke, txn.complete);
            let reads = self.reads(node).iter().filter_map(|it| Some((source(node, it)?, it.key)));
            for (writer, key) in reads.chain(self.writes(node).iter().map(|it| (node, it.key))) {
                let write = self.slot(writer, key).and_then(|slot| self.writes.items().get(slot));
                let new =
                    || write.map_or(ValueId::NIL, |it| part.unique_value(whole.value(it.value)));
                let value = *values.entry((writer, key)).or_insert_with(new);
                let key = part.key_id(whole.key(KeyId(key)));
                let action = if writer == node { Action::Write } else { Action::Read };
                part.push(key, action(value));
            }
        }
        part
    }

    /// Returns whether the registers represent the elements of lists.
    pub(super) fn has_lists(&self) -> bool {
        self.lists.is_some()
    }

    /// Returns the nodes that can have written what a read returned.
    pub(super) fn sources<'a>(&'a self, read: &'a Read) -> &'a [Node] {
        read.choice().map_or(std::slice::from_ref(&read.source), |at| &self.candidates[at])
    }

    /// Returns the anomalies that exist in every order. Their number is limited. Only read
    /// committed allows non-repeatable reads.
    pub fn flaws(&self, read_committed: bool) -> impl Iterator<Item = &Anomaly> {
        self.flaws.iter().filter(move |flaw| !(read_committed && flaw.kind == NON_REPEATABLE))
    }

    /// Returns the number of all such anomalies, reported or not.
    pub fn flawed(&self) -> usize {
        self.flawed
    }

    /// Returns the table row of a node other than the initial one.
    pub fn row(&self, node: Node) -> TxnId {
        self.rows.items()[node as usize]
    }

    /// Returns all nodes except the initial one in the order of the table. If this is the order
    /// in which a recorder wrote them, lookups in this order mostly hit the processor's cache.
    pub(crate) fn by_row(&self) -> &[Node] {
        &self.by_row
    }

    /// Returns the reader and the writer of each unambiguous read, by key and sorted by reader.
    pub(super) fn reads_by_key(&self) -> Grouped<(Node, Node)> {
        let keyed = |reader, read: &Read| Some((read.key, (reader, read.writer()?)));
        let of = |reader| self.reads(reader).iter().filter_map(move |read| keyed(reader, read));
        Grouped::new(self.keys(), || (0..self.len() as Node).flat_map(of))
    }
}
