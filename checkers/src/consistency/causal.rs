//! Causal consistency and causal convergence.
//!
//! Both depend only on the causal order: the order of each process, and each read after the write
//! that it saw. Take a read of `x` that saw the write `w1`, although another write `w2` of `x` is
//! in its causal past:
//!
//! * If `w1` comes causally before `w2`, the read violates causal consistency (the pattern
//!   `WriteCORead`; if `w1` is the initial value, `WriteCOInitRead`).
//! * Otherwise the read demands that `w2` comes before `w1` for all processes. Causal convergence
//!   holds exactly if these demands and the causal order form no cycle (`CyclicCF`).
//!
//! For each session only the last such `w2` matters, as in AWDIT (PLDI 2025), so both checks take
//! O(n · sessions).

use super::{CheckResult, Options, UnexplainedViolation};
use crate::grouped::distinct;
use crate::linearizable::Unknown;
use crate::models::Model;
use crate::transactions::registers::{INITIAL, Node, ReadsFrom};
use crate::transactions::weak::{BLOCK, Clocks, Edge, EdgeSet, Graph, infer_causal};
use std::cell::RefCell;
use std::collections::BTreeSet;

/// Passes to `take` each pair of writes whose order a read demands. Fails at the time limit.
fn demands(
    registers: &ReadsFrom<'_>,
    order: &[Node],
    options: &Options<'_>,
    mut take: impl FnMut(Edge),
) -> Result<(), String> {
    infer_causal(registers, order, &|| options.is_stopped(), &mut take);
    in_time(options)
}

/// Returns these pairs, each as `to << 32 | from`. Fails at the limit of time or memory.
fn pairs(
    registers: &ReadsFrom<'_>,
    order: &[Node],
    options: &Options<'_>,
) -> Result<Vec<u64>, String> {
    let edges = RefCell::new(EdgeSet::default());
    // The graph of the pairs needs as much memory again.
    let is_full = || edges.borrow().bytes() > options.bytes / 2;
    let stop = || is_full() || options.is_stopped();
    infer_causal(registers, order, &stop, &mut |edge| edges.borrow_mut().add(edge));
    if is_full() {
        return Err(Unknown::Bytes(options.bytes).to_string());
    }
    in_time(options).map(|()| edges.into_inner().edges())
}

pub(super) fn in_time(options: &Options<'_>) -> Result<(), String> {
    if options.is_stopped() { Err(Unknown::Stopped.to_string()) } else { Ok(()) }
}

/// Returns the steps of a path to `end`, except those that follow a session. These prove nothing,
/// because a session keeps its order without the operations in between.
fn jumps(registers: &ReadsFrom<'_>, path: &[Node], end: Node) -> BTreeSet<(Node, Node)> {
    let steps = path.iter().copied().zip(path.iter().copied().skip(1).chain([end]));
    steps.filter(|(from, to)| registers.before(*to) != Some(*from)).collect()
}

/// Returns the operations at both ends of these steps.
fn ends(steps: impl IntoIterator<Item = (Node, Node)>) -> BTreeSet<Node> {
    steps.into_iter().flat_map(<[Node; 2]>::from).filter(|node| *node != INITIAL).collect()
}

/// Returns the operations that prove that `from` comes causally before `to`.
pub(super) fn proof(
    registers: &ReadsFrom<'_>,
    graph: &Graph<'_, '_>,
    from: Node,
    to: Node,
) -> BTreeSet<Node> {
    let path = (from != INITIAL).then(|| graph.path(from, to, usize::MAX)).flatten();
    ends(jumps(registers, &path.unwrap_or_default(), to).into_iter().chain([(from, to)]))
}

/// Checks causal consistency. `order` must respect the causal order.
pub(super) fn consistent(
    registers: &ReadsFrom<'_>,
    order: &[Node],
    options: &Options<'_>,
) -> CheckResult {
    let pairs = distinct(pairs(registers, order, options)?);
    let initial = pairs.iter().any(|pair| (pair >> 32) as Node == INITIAL);
    let broken = overwritten(registers, order, &pairs, options)?;
    if !initial && broken.is_empty() {
        return Ok(None);
    }
    let (mut readers, mut first) = (BTreeSet::new(), None::<Edge>);
    demands(registers, order, options, |edge| {
        let pair = u64::from(edge.to) << 32 | u64::from(edge.from);
        if edge.to == INITIAL || broken.binary_search(&pair).is_ok() {
            readers.insert(edge.reader);
            if first.is_none_or(|first| edge.reader < first.reader) {
                first = Some(edge);
            }
        }
    })?;
    let graph = Graph::new(registers, &[]);
    let steps = first.iter().flat_map(|edge| [(edge.to, edge.from), (edge.from, edge.reader)]);
    let causes = steps.flat_map(|(from, to)| proof(registers, &graph, from, to)).collect();
    Ok(Some(UnexplainedViolation { violations: readers.len() as u64, causes, session: None }))
}

/// Returns those pairs whose `to` comes causally before their `from`. Pairs are sorted, and each
/// is `to << 32 | from`.
fn overwritten(
    registers: &ReadsFrom<'_>,
    order: &[Node],
    pairs: &[u64],
    options: &Options<'_>,
) -> Result<Vec<u64>, String> {
    let mut found = Vec::new();
    for first in (1..registers.sessions()).step_by(BLOCK) {
        in_time(options)?;
        let width = BLOCK.min(registers.sessions() - first);
        let inside = |pair: &u64| {
            let session = registers.session((pair >> 32) as Node) as usize;
            session.checked_sub(first).filter(|slot| *slot < width)
        };
        if pairs.iter().all(|pair| inside(pair).is_none()) {
            continue;
        }
        let clocks = Clocks::new(registers, order, first, width);
        let behind = pairs.iter().filter(|pair| {
            inside(pair).is_some_and(|slot| {
                clocks.of(**pair as Node)[slot] > registers.position((**pair >> 32) as Node)
            })
        });
        found.extend(behind);
    }
    found.sort_unstable();
    Ok(found)
}

/// Checks causal convergence. `order` must respect the causal order.
pub(super) fn convergent(
    registers: &ReadsFrom<'_>,
    order: &[Node],
    options: &Options<'_>,
) -> CheckResult {
    let graph = Graph::new(registers, &pairs(registers, order, options)?);
    let Err(cycle) = graph.order() else { return Ok(None) };
    let cycle = graph.shorten(cycle, &|| false);
    let mut steps = jumps(registers, &cycle, cycle[0]);
    let mut causes = ends(steps.iter().copied());
    let base = Graph::new(registers, &[]);
    let components = graph.components();
    let mut keys = BTreeSet::new();
    demands(registers, order, options, |edge| {
        if components.same(edge.from, edge.to) {
            keys.insert(edge.key);
        }
        if steps.remove(&(edge.from, edge.to)) {
            causes.extend(proof(registers, &base, edge.from, edge.reader));
        }
    })?;
    Ok(Some(UnexplainedViolation { violations: keys.len() as u64, causes, session: None }))
}

/// Describes the violation if the causal order itself has a cycle: some reads saw effects that
/// they caused themselves.
pub(super) fn circular(
    registers: &ReadsFrom<'_>,
    cycle: Vec<Node>,
    model: Model,
) -> UnexplainedViolation {
    let graph = Graph::new(registers, &[]);
    let components = graph.components();
    let mut broken = BTreeSet::new();
    for reader in 1..registers.len() as Node {
        for read in registers.reads(reader) {
            let inside = |writer: Node| components.same(writer, reader);
            if read.writer().is_some_and(inside) {
                broken.insert(match model {
                    Model::Causal => reader,
                    Model::CausalMemory => registers.session(reader),
                    _ => read.key,
                });
            }
        }
    }
    let cycle = graph.shorten(cycle, &|| false);
    let causes = ends(jumps(registers, &cycle, cycle[0]));
    UnexplainedViolation { violations: broken.len() as u64, causes, session: None }
}
