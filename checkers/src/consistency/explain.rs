//! Explains in words why a small history violates a model.
//!
//! The history has only a handful of operations, so everything is derived again in the simplest
//! way: edges with reasons, paths between them, and the read that contradicts them.

use crate::graph::Paths;
use crate::models::Model;
use crate::transactions::registers::{INITIAL, Node, ReadsFrom};
use crate::transactions::{Action, MicroOp};

/// Larger histories are not explained step by step, which takes at least cubic time.
pub(super) const OPERATIONS_MAX: usize = 64;

/// The reason why one operation comes before another.
#[derive(Clone)]
enum Reason {
    /// The same process did it earlier.
    Process,
    /// The later operation reads the value that the earlier one wrote.
    Reads,
    /// The reader saw the later write, but comes after the earlier one along this path.
    Seen { reader: Node, path: Vec<usize> },
}

struct Edge {
    from: Node,
    to: Node,
    reason: Reason,
}

struct Explainer<'r, 't> {
    registers: &'r ReadsFrom<'t>,
    model: Model,
    edges: Vec<Edge>,
}

/// Explains why a small history violates `model`. For models with views, `session` is the process
/// without a valid view. Returns `None` if this simple method finds nothing.
pub(super) fn explain(
    registers: &ReadsFrom<'_>,
    model: Model,
    session: Option<u32>,
) -> Option<String> {
    let mut explainer = Explainer { registers, model, edges: Vec::new() };
    explainer.add_preserved_order(session);
    let mut end = match explainer.cycle() {
        Some(path) => explainer.describe_cycle(&path),
        None => explainer.contradiction(session)?,
    };
    let operations = explainer.list_operations();
    if let Some(session) = session {
        let process = explainer.process(registers.session_nodes(session).start);
        return Some(format!("{operations} In the view of client {process}, {end}"));
    }
    if let Some(first) = end.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    Some(format!("{operations} {end}"))
}

impl Explainer<'_, '_> {
    /// Adds the order that the model preserves.
    fn add_preserved_order(&mut self, session: Option<u32>) {
        for node in 1..self.registers.len() as Node {
            let before = self.registers.before(node).filter(|before| *before != INITIAL);
            self.edges.extend(before.map(|from| Edge { from, to: node, reason: Reason::Process }));
            if self.model == Model::Pram && Some(self.registers.session(node)) != session {
                continue;
            }
            let writers = self.registers.reads(node).iter().filter_map(|read| read.writer());
            let reads = writers.filter(|from| *from != INITIAL);
            self.edges.extend(reads.map(|from| Edge { from, to: node, reason: Reason::Reads }));
        }
    }

    /// Returns a shortest path that uses only the first `limit` edges, as a list of edges.
    fn path(&self, from: Node, to: Node, limit: usize) -> Option<Vec<usize>> {
        let edges = |node: Node| {
            let own =
                self.edges[..limit].iter().zip(0..).filter(move |(edge, _)| edge.from == node);
            own.map(|(edge, at)| (edge.to, at))
        };
        let path = Paths::new(self.registers.len()).shortest((from, to), usize::MAX, edges)?;
        Some(path.into_iter().rev().map(|at| at as usize).collect())
    }

    /// Returns a shortest cycle.
    fn cycle(&self) -> Option<Vec<usize>> {
        let nodes = 1..self.registers.len() as Node;
        nodes.filter_map(|node| self.path(node, node, self.edges.len())).min_by_key(Vec::len)
    }

    /// Derives new edges until one contradicts the known ones, and describes that.
    fn contradiction(&mut self, session: Option<u32>) -> Option<String> {
        let kept = self.edges.len();
        loop {
            let before = self.edges.len();
            // Views build on what they derived before; the causal models use only the causal
            // order.
            let limit = if session.is_some() { before } else { kept };
            for (reader, old, new) in self.sites(session) {
                let Some(seen) = self.path(new, reader, limit) else { continue };
                if old == INITIAL {
                    return Some(self.describe(reader, old, new, &seen));
                }
                let known = if self.model == Model::Causal { kept } else { self.edges.len() };
                if let Some(old_to_new) = self.path(old, new, known) {
                    return Some(self.describe(reader, old, new, &[old_to_new, seen].concat()));
                }
                if self.model != Model::Causal && self.path(new, old, self.edges.len()).is_none() {
                    let why = Reason::Seen { reader, path: seen };
                    self.edges.push(Edge { from: new, to: old, reason: why });
                }
            }
            if self.edges.len() == before {
                return None;
            }
        }
    }

    /// Returns each read that counts, with the write that it saw and another write of the same
    /// key.
    fn sites(&self, session: Option<u32>) -> Vec<(Node, Node, Node)> {
        let registers = self.registers;
        let mut sites = Vec::new();
        let readers = session.map_or(1..registers.len() as Node, |it| registers.session_nodes(it));
        for reader in readers {
            for read in registers.reads(reader) {
                let Some(old) = read.writer() else { continue };
                let others = registers.writers(read.key).iter();
                let others = others.filter(|new| **new != old && **new != reader);
                sites.extend(others.map(|new| (reader, old, *new)));
            }
        }
        sites
    }

    fn describe_cycle(&self, path: &[usize]) -> String {
        let steps: Vec<String> = path.iter().map(|at| self.step(*at)).collect();
        format!("{}: each comes before the next, and the last before the first.", steps.join("; "))
    }

    /// Describes a read of `old`, although a `path` leads from there through the write `new` to the
    /// reader. If the old value is the initial one, the path begins at `new`.
    fn describe(&self, reader: Node, old: Node, new: Node, path: &[usize]) -> String {
        let (r, n) = (name(reader), name(new));
        let mut explained = Vec::new();
        self.premises(path, &mut explained);
        let steps: Vec<String> = explained.iter().map(|at| self.step(*at)).collect();
        let older = if old == INITIAL {
            "the initial value".to_owned()
        } else {
            format!("the value of {}, which comes before {n}", name(old))
        };
        format!("{}. So {r} comes after {n}, but it sees {older}.", steps.join("; "))
    }

    /// Adds each new step of a path, after the steps from which it was derived.
    fn premises(&self, path: &[usize], explained: &mut Vec<usize>) {
        for at in path {
            if !explained.contains(at) {
                if let Reason::Seen { path: earlier, .. } = &self.edges[*at].reason {
                    self.premises(earlier, explained);
                }
                explained.push(*at);
            }
        }
    }

    fn step(&self, at: usize) -> String {
        let edge = &self.edges[at];
        let (a, b) = (name(edge.from), name(edge.to));
        match &edge.reason {
            Reason::Process => {
                let process = self.process(edge.to);
                format!("{a} comes before {b}, because client {process} executed it first")
            }
            Reason::Reads => format!("{a} comes before {b}, which reads its value"),
            Reason::Seen { reader, .. } => {
                let r = name(*reader);
                format!(
                    "{a} comes before {b}, because {r} comes after {a} but reads the value of {b}"
                )
            }
        }
    }

    /// Lists all operations with their letters.
    fn list_operations(&self) -> String {
        let line = |node| {
            let ops = self.registers.table().ops(self.registers.row(node));
            format!("{}: client {} {}", name(node), self.process(node), self.describe_ops(ops))
        };
        let lines: Vec<String> = (1..self.registers.len() as Node).map(line).collect();
        format!("{}.", lines.join("; "))
    }

    fn describe_ops(&self, ops: &[MicroOp]) -> String {
        let table = self.registers.table();
        let text = |op: &MicroOp| {
            let key = self.registers.key_text(op.key.0);
            match op.action {
                Action::Read(value) => format!("reads {key} = {}", table.value(value)),
                Action::Write(value) => format!("writes {key} = {}", table.value(value)),
                _ => format!("accesses {key}"),
            }
        };
        ops.iter().map(text).collect::<Vec<_>>().join(" and ")
    }

    fn process(&self, node: Node) -> u64 {
        let table = self.registers.table();
        table.process(table.txn(self.registers.row(node)).session)
    }
}

/// Returns the letter of an operation: `A`, `B`, ... in the order of the table.
fn name(node: Node) -> String {
    match u8::try_from(node - 1) {
        Ok(at @ 0..26) => char::from(b'A' + at).to_string(),
        _ => format!("operation {node}"),
    }
}
