//! Describes transactions and their flaws in words.

use super::{INITIAL, NON_REPEATABLE, Node, ReadsFrom};
use crate::evidence::{self, Cycle, Evidence};
use crate::history::OpIndex;
use crate::transactions::text::{self, OPS_MAX};
use crate::transactions::{Action, KeyId, MicroOp, Outcome, TxnId, ValueId};
use crate::verdict::Anomaly;

/// The number of flaws of each kind that are reported individually; all are counted.
const REPORTED_MAX: usize = 32;

/// The name of the checker in anomalies.
pub const CHECKER: &str = "isolation";

/// The reason why one transaction of a cycle precedes the next.
pub struct CycleStep {
    /// The transaction.
    pub from: Node,
    /// The kind of dependency: `wr`, `ww`, `rw`, `process`, `realtime` or `initial`.
    pub kind: &'static str,
    /// The fact that shows it, in words.
    pub text: String,
}

impl ReadsFrom<'_> {
    /// Returns a short name for a transaction: `T12` is the one of event 12.
    pub fn name(&self, node: Node) -> String {
        match node {
            INITIAL => "the initial state".to_owned(),
            _ => self.table.name(self.row(node)),
        }
    }

    /// Returns the events of transactions, for an anomaly.
    pub fn events(&self, nodes: impl IntoIterator<Item = Node>) -> Vec<OpIndex> {
        let nodes = nodes.into_iter().filter(|node| *node != INITIAL);
        let mut events = self.table.events(nodes.map(|node| self.row(node).0));
        events.sort_unstable();
        events
    }

    /// Converts a cycle into evidence: the events of its transactions, their names, and the
    /// reason why each precedes the next.
    pub fn cycle_evidence(&self, steps: &[CycleStep]) -> Evidence {
        let event = |step: &CycleStep| match step.from {
            INITIAL => None,
            node => self.table.event(self.row(node).0),
        };
        let shown = |step: &CycleStep| evidence::Step {
            kind: step.kind.to_owned(),
            text: step.text.clone(),
            ..evidence::Step::default()
        };
        let cycle = Cycle {
            cycle: steps.iter().chain(steps.first()).map(event).collect(),
            names: steps.iter().map(|step| self.name(step.from)).collect(),
            steps: steps.iter().map(shown).collect(),
        };
        Evidence { cycle: Some(cycle), ..Evidence::default() }
    }

    /// Returns for each step of a cycle why its transaction precedes that of the next step.
    pub fn reasons(&self, steps: &[CycleStep]) -> Vec<String> {
        let reason = |(step, next): (&CycleStep, &CycleStep)| {
            let (a, b) = (self.name(step.from), self.name(next.from));
            format!("{a} comes before {b}, because {}", step.text)
        };
        steps.iter().zip(steps.iter().cycle().skip(1)).map(reason).collect()
    }

    /// States that the same client ran one transaction before another, or that one of them is the
    /// initial state.
    pub fn session_order(&self, a: Node, b: Node) -> String {
        if a == INITIAL {
            return "the initial state precedes everything".to_owned();
        }
        let client = self.table.process(self.table.txn(self.row(a)).session);
        format!("client {client} ran {} before {}", self.name(a), self.name(b))
    }

    /// Describes a transaction, such as `T12 of client 3: w x 1, r y 2`.
    pub fn describe(&self, node: Node) -> String {
        if node == INITIAL {
            return self.name(node);
        }
        let id = self.row(node);
        let process = self.table.process(self.table.txn(id).session);
        let text = format!("{} of client {process}:", self.name(node));
        if let Some(lists) = self.lists {
            return format!("{text} {}", lists.txn_text(id.0).trim_matches(['(', ')']));
        }
        let ops = self.table.ops(id);
        let shown = ops.iter().take(OPS_MAX).map(|op| format!(" {}", self.op_text(*op)));
        let more = (ops.len() > OPS_MAX).then(|| format!(" and {} more", ops.len() - OPS_MAX));
        text + &shown.chain(more).collect::<Vec<_>>().join(",")
    }

    /// Returns the list and the element that a key represents, if it does.
    fn element(&self, key: KeyId) -> Option<(String, String)> {
        let [list, element] = self.lists.and(self.table.key(key).as_list())? else { return None };
        Some((text::value(list), element.to_string()))
    }

    fn op_text(&self, op: MicroOp) -> String {
        if let Some((list, element)) = self.element(op.key) {
            let has = if op.action == Action::Read(ValueId::NIL) { "without" } else { "with" };
            return format!("{list} {has} the element {element}");
        }
        let key = self.table.key(op.key);
        match op.action {
            Action::Read(value) if key.is_null() => format!("r {}", self.table.value(value)),
            Action::Write(value) if key.is_null() => format!("w {}", self.table.value(value)),
            Action::Read(value) => format!("r {key} {}", self.table.value(value)),
            Action::Write(value) => format!("w {key} {}", self.table.value(value)),
            Action::ReadUnknown => format!("r {key} ?"),
            other => self.table.op_text(op.key, other),
        }
    }

    /// Returns a key as it is written in the history.
    pub fn key_text(&self, key: u32) -> String {
        let key = self.table.key(KeyId(key));
        if key.is_null() { "the register".to_owned() } else { key.to_string() }
    }

    /// Returns the last value that a transaction wrote to a key.
    pub fn written(&self, node: Node, key: u32) -> String {
        let write = self.writes(node).iter().find(|write| write.key == key);
        write.map_or_default(|write| self.table.value(write.value).to_string())
    }

    /// Describes what `reader` saw of a key written by `writer`, such as `x = 5`.
    pub fn saw(&self, reader: Node, writer: Node, key: u32) -> String {
        let mut of_key = self.reads(reader).iter().filter(|read| read.key == key);
        let read = of_key.find(|read| self.sources(read).contains(&writer));
        let value = read.map(|read| self.table.all_ops()[read.op as usize].action);
        match value {
            Some(action) if self.lists.is_some() => {
                self.op_text(MicroOp { key: KeyId(key), action })
            }
            Some(Action::Read(value)) => {
                format!("{} = {}", self.key_text(key), self.table.value(value))
            }
            _ => self.key_text(key),
        }
    }

    /// States that one transaction read a key from another, such as `T3 read x = 5 from T1`.
    pub(in crate::transactions) fn read_from(
        &self,
        reader: Node,
        writer: Node,
        key: u32,
    ) -> String {
        let saw = self.saw(reader, writer, key);
        format!("{} read {saw} from {}", self.name(reader), self.name(writer))
    }

    /// States that `reader` read a key from `writer`, and so missed the write of a `later` one.
    pub(in crate::transactions) fn missed(
        &self,
        reader: Node,
        writer: Node,
        later: Node,
        key: u32,
    ) -> String {
        let [a, b, source] = [reader, later, writer].map(|node| self.name(node));
        if let Some((list, element)) = self.element(KeyId(key)) {
            return format!("{a} did not see {b}'s append of {element} to {list}");
        }
        let (saw, key) = (self.saw(reader, writer, key), self.key_text(key));
        format!("{a} did not see {b}'s write of {key}: it read {saw} from {source}")
    }

    fn flaw(&mut self, kind: &str, explanation: String, rows: &[TxnId]) {
        self.flawed += 1;
        if self.flaws.iter().filter(|flaw| flaw.kind == kind).count() >= REPORTED_MAX {
            return;
        }
        let ops = self.table.events(rows.iter().map(|row| row.0));
        self.flaws.push(Anomaly::of(CHECKER, kind, explanation, ops));
    }

    /// Reports a read that does not return what its own transaction wrote before.
    pub(super) fn flaw_internal(&mut self, node: Node, op: usize, known: ValueId) {
        let micro = self.table.all_ops()[op];
        let (name, known) = (self.name(node), self.table.value(known));
        let (key, saw) = (self.table.key(micro.key), self.op_text(micro));
        let explanation = match self.element(micro.key) {
            Some((list, element)) => {
                format!("{name} appends {element} to {list} and then reads {saw}")
            }
            None => format!("{name} writes {known} to {key} and then reads something else: {saw}"),
        };
        self.flaw("internal", explanation, &[self.row(node)]);
    }

    /// Reports two reads of one key that differ.
    pub(super) fn flaw_not_repeatable(&mut self, node: Node, op: usize, known: ValueId) {
        let micro = self.table.all_ops()[op];
        let first = match self.lists {
            Some(_) => self.op_text(MicroOp { action: Action::Read(known), ..micro }),
            None => format!("{} = {}", self.table.key(micro.key), self.table.value(known)),
        };
        let (name, saw) = (self.name(node), self.op_text(micro));
        let explanation =
            format!("{name} reads {first} and later, without writing it, something else: {saw}");
        self.flaw(NON_REPEATABLE, explanation, &[self.row(node)]);
    }

    /// Reports a read of a value that no other transaction left, although `writer` wrote it.
    pub(super) fn flaw_source(&mut self, node: Node, op: usize, writer: Option<TxnId>) {
        let id = self.row(node);
        let failed = |row: TxnId| self.table.txn(row).outcome == Outcome::Fail;
        let (kind, which) = match writer.map(|row| (row, self.table.name(row))) {
            None => ("garbage-read", "that nobody can have written".to_owned()),
            Some((row, _)) if row == id => ("future-read", "that it writes only later".to_owned()),
            Some((row, name)) if failed(row) => ("G1a", format!("written by {name}, which failed")),
            Some((_, name)) => ("G1b", format!("that {name} wrote and then overwrote")),
        };
        let (name, saw) = (self.name(node), self.op_text(self.table.all_ops()[op]));
        let rows: Vec<TxnId> = writer.filter(|row| *row != id).into_iter().chain([id]).collect();
        self.flaw(kind, format!("{name} reads a value {which}: {saw}"), &rows);
    }
}
