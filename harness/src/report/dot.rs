//! Exports histories as Graphviz graphs: the dependencies between transactions, or the order of a
//! register's values. If the history is invalid, cycles are red.

use crate::text::{self, plain};
use crate::usage::{usage_error, usage_error_from};
use anyhow::{Result, ensure};
use quorate_checkers::graph::{Arc, Graph, components};
use quorate_checkers::history::{EventType, History, OpView};
use quorate_checkers::linearizable::{Deadlines, NoOrder, NoPrecedence, Precedence};
use quorate_checkers::transactions::{
    DEPENDENCIES_MAX, Dependency, DependencyKind, KeyRules, dependencies, is_transactional,
};
use quorate_checkers::verdict::{Valid, Verdict};
use std::fmt::Write;

/// Why other histories have no graph.
pub const UNSUPPORTED: &str = "--dot supports only transactions, and reads and writes of registers";
/// The maximum length of a text in characters.
const TEXT_MAX: usize = 60;

const HEAD: &str = "digraph history {\n  node [shape=box, style=rounded, fontname=\"sans-serif\"];\n  \
                    edge [fontname=\"sans-serif\", fontsize=10];\n";

/// Returns the graph of a history. Fails if it contains neither transactions nor registers whose
/// writes have distinct values.
pub fn of_history(
    history: &History,
    keys: KeyRules,
    deadlines: Option<&Deadlines>,
    verdict: &Verdict,
) -> Result<String> {
    // Weak models allow some cycles, and others may be in doubt.
    let red = if verdict.valid == Valid::False { ", color=red, fontcolor=red" } else { "" };
    let mut out = HEAD.to_owned();
    if is_transactional(history) {
        let graph = dependencies(history, keys).map_err(usage_error_from)?;
        let anomaly = verdict.anomalies.first().map_or("", |it| it.kind.as_str());
        out += &transactions(history, &graph, anomaly, red);
    } else {
        let (partition, mut edges) = (history.by_key(), 0);
        for (number, group) in partition.groups().enumerate() {
            let precedence = Precedence::of(&group, deadlines).map_err(|error| {
                let key = group.key.map_or_default(|key| format!("key {key}: "));
                match error {
                    NoPrecedence::TooMany => usage_error_from(error),
                    _ => usage_error(format!("{UNSUPPORTED}; {key}{error}")),
                }
            })?;
            edges += precedence.graph.all_arcs().len();
            ensure!(edges <= DEPENDENCIES_MAX, usage_error_from(NoPrecedence::TooMany));
            if let Some(key) = group.key {
                let title = quoted(&[format!("key {key}")]);
                let _ = writeln!(out, "  subgraph cluster_{number} {{\n  label={title};");
            }
            out += &register(history, &precedence, number, red);
            if group.key.is_some() {
                out.push_str("  }\n");
            }
        }
    }
    out.push_str("}\n");
    Ok(out)
}

/// Draws the transactions that depend on each other. Process order and real-time order are drawn
/// only if a cycle needs them, such as that of the reported `anomaly`.
fn transactions(history: &History, graph: &Graph<Dependency>, anomaly: &str, red: &str) -> String {
    // A cycle of dependencies alone is the strongest evidence. If there is none, edges of process
    // order are added, or else those of real time. A graph has a cycle if it has fewer strongly
    // connected components than nodes.
    let arcs = |node: u32| graph.arcs(node).iter().map(move |arc| (node, arc));
    let edges: Vec<(u32, &Dependency)> = (0..graph.nodes() as u32).flat_map(arcs).collect();
    let by = |order: Option<DependencyKind>| {
        let counts = move |why: DependencyKind| !is_order(why) || Some(why) == order;
        let counted = edges.iter().filter(|(_, arc)| counts(arc.kind));
        let pairs: Vec<(u32, u32)> = counted.map(|(from, arc)| (*from, arc.target())).collect();
        (order, components(&Graph::new(graph.nodes(), &pairs)))
    };
    let orders = [DependencyKind::Process, DependencyKind::Realtime];
    let needed = orders.into_iter().find(|order| anomaly.ends_with(order.name()));
    let orders = std::iter::once(needed).chain(orders.map(Some));
    let cyclic = orders.map(by).find(|(_, found)| found.count < graph.nodes());
    let mut out = String::new();
    let mut drawn = vec![false; graph.nodes()];
    for (from, arc) in &edges {
        let to = arc.target();
        let is_red = cyclic.as_ref().is_some_and(|(order, found)| {
            found.same(*from, to) && (!is_order(arc.kind) || *order == Some(arc.kind))
        });
        if is_order(arc.kind) && !is_red {
            continue;
        }
        let key = arc.key.as_ref().map_or_default(|key| format!(" {}", plain(key)));
        let label = quoted(&[format!("{}{key}", arc.kind.name())]);
        let color = if is_red { red } else { "" };
        let _ = writeln!(out, "  t{from} -> t{to} [label={label}{color}];");
        (drawn[*from as usize], drawn[to as usize]) = (true, true);
    }
    for op in history.ops().filter(|op| drawn[op.position]) {
        let mut lines = vec![format!("client {} (index {})", op.process(), op.invoke.index)];
        let steps = op.shown().as_list().unwrap_or_default();
        lines.extend(steps.iter().map(|step| match step.as_list() {
            Some(words) => words.iter().map(plain).collect::<Vec<_>>().join(" "),
            None => plain(step),
        }));
        let _ = writeln!(out, "  t{} [label={}];", op.position, quoted(&lines));
    }
    out
}

fn is_order(why: DependencyKind) -> bool {
    matches!(why, DependencyKind::Process | DependencyKind::Realtime)
}

/// Draws the graph of one key: a node for each value with its write and its reads.
fn register(history: &History, precedence: &Precedence, number: usize, red: &str) -> String {
    let mut out = String::new();
    let early = match precedence.order() {
        Err(NoOrder::Early { write, .. }) => Some(write),
        _ => None,
    };
    for (at, chain) in precedence.chains.iter().enumerate() {
        let write = match chain.write {
            Some(write) if early == Some(write) => "read before it was written".to_owned(),
            Some(write) => format!("written by client {}", history.op(write).process()),
            None if at == 0 => "initial value".to_owned(),
            None => "never written".to_owned(),
        };
        let is_red = at > 0 && chain.write.is_none() || early.is_some() && early == chain.write;
        let color = if is_red { red } else { "" };
        let reads = text::count_plain(chain.reads.len(), "read");
        let label = quoted(&[plain(&chain.value), write, reads]);
        let _ = writeln!(out, "  v{number}_{at} [label={label}{color}];");
    }
    let found = components(&precedence.graph);
    for from in 0..precedence.graph.nodes() as u32 {
        for arc in precedence.graph.arcs(from) {
            let to = arc.target();
            let _ = write!(out, "  v{number}_{from} -> v{number}_{to}");
            if found.same(from, to) {
                let began = describe(&history.op(arc.began));
                let ended = match arc.ended.map(|ended| history.op(ended)) {
                    None => "initial value".into(),
                    Some(op) if op.outcome == EventType::Info => {
                        describe(&op) + " had its deadline"
                    }
                    Some(op) => describe(&op) + " ended",
                };
                let label = quoted(&[ended, format!("before {began} began")]);
                let _ = write!(out, " [label={label}{red}]");
            }
            out.push_str(";\n");
        }
    }
    out
}

fn describe(op: &OpView<'_>) -> String {
    format!("{} at index {}", op.f(), op.invoke.index)
}

/// Returns lines as one quoted string of the DOT language, with special characters escaped.
fn quoted(lines: &[String]) -> String {
    let escaped = |line: &String| {
        let kept = text::cut_middle(&text::visible(line), TEXT_MAX);
        kept.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', " ")
    };
    format!("\"{}\"", lines.iter().map(escaped).collect::<Vec<_>>().join("\\n"))
}
