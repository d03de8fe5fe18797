//! Explains the cycle that violates a level, edge by edge.

use super::infer;
use super::{Edge, Graph, Level};
use crate::transactions::registers::{CycleStep, INITIAL, Node, ReadsFrom, anomaly};
use crate::verdict::Anomaly;

/// The reason why one transaction of the cycle precedes the next.
enum EdgeKind {
    Session,
    /// The next one reads this key from it.
    Reads(u32),
    Inferred(Edge),
    /// The initial state precedes everything.
    Initial,
}

impl EdgeKind {
    /// Returns the kind of dependency. Inferred edges order two writes.
    fn name(&self) -> &'static str {
        match self {
            EdgeKind::Session => "process",
            EdgeKind::Reads(_) => "wr",
            EdgeKind::Inferred(_) => "ww",
            EdgeKind::Initial => "initial",
        }
    }
}

/// Reports a cycle, in which each node precedes the next and the last precedes the first. `order`
/// is the order that was used for the inference.
pub(super) fn explain(
    registers: &ReadsFrom<'_>,
    level: Level,
    cycle: &[Node],
    order: &[Node],
) -> Anomaly {
    let edges = edges(registers, level, cycle, order);
    let inferred = edges.iter().any(|(_, _, why)| matches!(why, EdgeKind::Inferred(_)));
    let session = edges.iter().any(|(_, _, why)| matches!(why, EdgeKind::Session));
    let kind = match (inferred, session) {
        (true, _) => level.anomaly(),
        (false, false) => "G1c",
        (false, true) => "G1c-process",
    };
    let mut nodes: Vec<Node> = cycle.to_vec();
    nodes.extend(edges.iter().filter_map(|(_, _, why)| match why {
        EdgeKind::Inferred(edge) => Some(edge.reader),
        _ => None,
    }));
    let mut shown = nodes.clone();
    shown.sort_unstable();
    shown.dedup();
    let who = shown.iter().filter(|node| **node != INITIAL).map(|node| registers.describe(*node));
    let who: Vec<String> = who.collect();
    let step = |(from, to, why): &(Node, Node, EdgeKind)| CycleStep {
        from: *from,
        kind: why.name(),
        text: sentence(registers, level, *from, *to, why),
    };
    let cycle: Vec<CycleStep> = edges.iter().map(step).collect();
    let reasons = registers.reasons(&cycle).join(", and ");
    let explanation = format!("{}. But {reasons}: a cycle.", who.join("; "));
    let evidence = registers.cycle_evidence(&cycle);
    Anomaly { evidence, ..anomaly(kind, explanation, registers.events(nodes)) }
}

fn edges(
    registers: &ReadsFrom<'_>,
    level: Level,
    cycle: &[Node],
    order: &[Node],
) -> Vec<(Node, Node, EdgeKind)> {
    let next = cycle.iter().skip(1).chain(cycle.first());
    let mut edges: Vec<(Node, Node, Option<EdgeKind>)> =
        cycle.iter().zip(next).map(|(a, b)| (*a, *b, known(registers, *a, *b))).collect();
    // The reasons of inferred edges are not stored, because it is cheaper to infer them again.
    if edges.iter().any(|(_, _, why)| why.is_none()) {
        infer::infer(registers, level, order, &mut |edge: Edge| {
            let wanted = edges
                .iter_mut()
                .find(|(from, to, why)| why.is_none() && *from == edge.from && *to == edge.to);
            if let Some((_, _, why)) = wanted {
                *why = Some(EdgeKind::Inferred(edge));
            }
        });
    }
    edges.into_iter().map(|(a, b, why)| (a, b, why.unwrap_or(EdgeKind::Initial))).collect()
}

/// Returns the reason why `from` precedes `to`, or `None` if that was inferred.
fn known(registers: &ReadsFrom<'_>, from: Node, to: Node) -> Option<EdgeKind> {
    let read = registers.reads(to).iter().find(|read| read.writer() == Some(from));
    match read {
        _ if from == INITIAL => Some(EdgeKind::Initial),
        Some(read) => Some(EdgeKind::Reads(read.key)),
        None if registers.before(to) == Some(from) => Some(EdgeKind::Session),
        None => None,
    }
}

fn sentence(
    registers: &ReadsFrom<'_>,
    level: Level,
    from: Node,
    to: Node,
    why: &EdgeKind,
) -> String {
    let (a, b) = (registers.name(from), registers.name(to));
    match why {
        EdgeKind::Initial | EdgeKind::Session => registers.session_order(from, to),
        EdgeKind::Reads(key) => format!("{b} read {} from {a}", registers.saw(to, from, *key)),
        EdgeKind::Inferred(edge) => {
            let reader = registers.name(edge.reader);
            let saw = registers.saw(edge.reader, to, edge.key);
            let key = registers.key_text(edge.key);
            let seen = match level {
                Level::ReadCommitted => format!("{reader} read from {a} first"),
                Level::ReadAtomic => format!("{reader} saw {a}"),
                Level::Causal => sees(registers, from, edge.reader),
            };
            format!("{seen}, but read {saw} from {b}, although {a} also wrote {key}")
        }
    }
}

/// Explains how a transaction became visible to another one.
fn sees(registers: &ReadsFrom<'_>, from: Node, reader: Node) -> String {
    let graph = Graph::new(registers, &[]);
    let between = graph.path(from, reader, registers.len()).unwrap_or_default();
    let name = registers.name(reader);
    let through: Vec<String> = between.iter().skip(1).map(|node| registers.name(*node)).collect();
    match &through[..] {
        [] => format!("{name} saw {}", registers.name(from)),
        through => format!("{name} saw {} (through {})", registers.name(from), through.join(", ")),
    }
}
