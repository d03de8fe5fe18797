//! Explains the cycle that violates a level, edge by edge.

use super::{Edge, Graph, Level, infer};
use crate::transactions::registers::{CHECKER, CycleStep, INITIAL, Node, ReadsFrom};
use crate::transactions::stop::Stop;
use crate::verdict::Anomaly;
use std::collections::{BTreeMap, BTreeSet};

/// Reports a cycle, in which each node precedes the next and the last precedes the first. `order`
/// is the order that was used for the inference.
pub(super) fn explain(
    registers: &ReadsFrom<'_>,
    level: Level,
    cycle: &[Node],
    order: &[Node],
    stop: &Stop<'_>,
) -> Anomaly {
    // One step is enough within a session.
    let node = |at: usize| cycle[at % cycle.len()];
    let follows = |at| matches!(known(registers, node(at), node(at + 1)), Some(("process", _)));
    let kept = (0..cycle.len()).filter(|at| !(follows(at + cycle.len() - 1) && follows(*at)));
    let cycle: Vec<Node> = kept.map(node).collect();
    let pairs = cycle.iter().copied().zip(cycle.iter().copied().cycle().skip(1));
    // The reasons of inferred edges are not stored, because it is cheaper to infer them again.
    let unknown = pairs.clone().filter(|(from, to)| known(registers, *from, *to).is_none());
    let mut inferred: BTreeMap<_, Option<Edge>> = unknown.map(|pair| (pair, None)).collect();
    if !inferred.is_empty() {
        infer::infer(registers, level, order, stop, &mut |edge: Edge| {
            if let Some(first) = inferred.get_mut(&(edge.from, edge.to)) {
                first.get_or_insert(edge);
            }
        });
    }
    let step = |(from, to)| {
        let (kind, text) = known(registers, from, to).unwrap_or_else(|| {
            let text = inferred[&(from, to)].map(|edge| sentence(registers, level, edge));
            ("ww", text.unwrap_or_else(|| "a read that was not found in time implies it".into()))
        });
        CycleStep { from, kind, text }
    };
    // Nothing precedes the initial state, so the read that would need this is the contradiction.
    let stale = inferred.values().flatten().copied().find(|edge| edge.to == INITIAL);
    let steps: Vec<CycleStep> = match stale {
        Some(edge) => missed_write(registers, level, edge),
        None => pairs.map(step).collect(),
    };
    let kind = match (inferred.is_empty(), steps.iter().any(|step| step.kind == "process")) {
        (false, _) => level.anomaly(),
        (true, false) => "G1c",
        (true, true) => "G1c-process",
    };
    let readers = inferred.values().flatten().filter(|_| stale.is_none()).map(|edge| edge.reader);
    let mut nodes: BTreeSet<Node> = steps.iter().map(|step| step.from).chain(readers).collect();
    nodes.remove(&INITIAL);
    let who: Vec<String> = nodes.iter().map(|node| registers.describe(*node)).collect();
    let reasons = registers.reasons(&steps).join(", and ");
    let explanation = format!("{}. But {reasons}: a cycle.", who.join("; "));
    let evidence = registers.cycle_evidence(&steps);
    Anomaly { evidence, ..Anomaly::of(CHECKER, kind, explanation, registers.events(nodes)) }
}

/// Explains an edge into the initial state: the reader saw a writer, but missed its write.
fn missed_write(registers: &ReadsFrom<'_>, level: Level, edge: Edge) -> Vec<CycleStep> {
    let Edge { from, to, reader, key } = edge;
    let mut path = match known(registers, from, reader) {
        Some(_) => vec![from],
        None => Graph::new(registers, &[]).path(from, reader, registers.len()).unwrap_or_default(),
    };
    path.push(reader);
    // One step is enough within a session.
    let runs = path.chunk_by(|a, b| registers.session(*a) == registers.session(*b));
    let mut nodes: Vec<Node> = runs.flat_map(|run| [run[0], run[run.len() - 1]]).collect();
    nodes.dedup();
    let saw = nodes.windows(2).filter_map(|pair| {
        let (kind, text) = known(registers, pair[0], pair[1])?;
        Some(CycleStep { from: pair[0], kind, text })
    });
    let when = if level == Level::ReadCommitted { " afterwards" } else { "" };
    let text = format!("{}{when}", registers.missed(reader, to, from, key));
    saw.chain([CycleStep { from: reader, kind: "rw", text }]).collect()
}

/// Returns the kind of dependency and the reason why `from` precedes `to`, or `None` if that was
/// inferred.
fn known(registers: &ReadsFrom<'_>, from: Node, to: Node) -> Option<(&'static str, String)> {
    let in_session = |kind| (kind, registers.session_order(from, to));
    match registers.reads(to).iter().find(|read| read.writer() == Some(from)) {
        _ if from == INITIAL => Some(in_session("initial")),
        Some(read) => Some(("wr", registers.read_from(to, from, read.key))),
        None if registers.session(from) != registers.session(to) => None,
        None => (from < to).then(|| in_session("process")),
    }
}

/// Explains an inferred edge.
fn sentence(registers: &ReadsFrom<'_>, level: Level, edge: Edge) -> String {
    let [a, b, reader] = [edge.from, edge.to, edge.reader].map(|node| registers.name(node));
    let saw = registers.saw(edge.reader, edge.to, edge.key);
    let key = registers.key_text(edge.key);
    let seen = match level {
        Level::ReadCommitted => format!("{reader} had already read from {a}"),
        Level::ReadAtomic => format!("{reader} saw {a}"),
        Level::Causal => sees(registers, edge.from, edge.reader),
    };
    format!("{seen}, but read {saw} from {b}, although {a} also wrote {key}")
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
