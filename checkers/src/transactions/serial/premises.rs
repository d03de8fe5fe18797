//! Finds the links from which saturation derived others.

use super::problem::{Cause, Link, Point, Problem};
use crate::graph::Paths;
use crate::transactions::registers::INITIAL;
use std::collections::BTreeSet;

/// Returns these links, and all from which they were derived.
pub(super) fn with_premises(problem: &Problem<'_, '_>, links: &[u32]) -> Vec<Link> {
    let incoming = problem.incoming();
    let mut paths = Paths::new(problem.points());
    let mut open: Vec<u32> = links.to_vec();
    let mut done: BTreeSet<u32> = open.iter().copied().collect();
    while let Some(at) = open.pop() {
        let link = problem.links[at as usize];
        let Some((from, to)) = premise(problem, link) else { continue };
        // A link is derived only from links before it.
        let earlier = |point: Point| {
            let links = incoming.of(point).iter().filter(|other| **other < at);
            links.map(|other| (problem.links[*other as usize].from, *other))
        };
        let path = paths.shortest((to, from), usize::MAX, earlier).unwrap_or_default();
        open.extend(path.into_iter().filter(|other| done.insert(*other)));
    }
    done.into_iter().map(|at| problem.links[at as usize]).collect()
}

/// Returns the premise from which a link was derived: that one point precedes another.
fn premise(problem: &Problem<'_, '_>, link: Link) -> Option<(Point, Point)> {
    match link.cause {
        Cause::Overwritten { reader, .. } => Some((link.from, problem.begin(reader))),
        Cause::Anti { writer, .. } if writer != INITIAL => Some((problem.begin(writer), link.to)),
        Cause::Overlap { .. } => {
            let from = problem.begin(problem.node(link.from)?);
            Some((from, problem.end(problem.node(link.to)?)))
        }
        _ => None,
    }
}
