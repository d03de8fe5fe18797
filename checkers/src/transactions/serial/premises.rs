//! Finds the links from which saturation derived others.

use super::problem::{Cause, Link, Point, Problem};
use crate::graph::Paths;
use crate::transactions::registers::INITIAL;
use std::collections::BTreeMap;

/// Returns these links, and all from which they were derived, each with the path of its premise.
pub(super) fn with_premises(problem: &Problem<'_, '_>, links: &[u32]) -> BTreeMap<u32, Vec<u32>> {
    let incoming = problem.incoming();
    let mut paths = Paths::new(problem.points());
    let mut open: Vec<u32> = links.to_vec();
    let mut done: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    while let Some(at) = open.pop() {
        // A link is derived only from links before it.
        let earlier = |point: Point| {
            let links = incoming.of(point).iter().filter(|other| **other < at);
            links.map(|other| (problem.links[*other as usize].from, *other))
        };
        done.entry(at).or_insert_with(|| {
            let ends = premise(problem, problem.links[at as usize]);
            let path = ends.and_then(|(from, to)| paths.shortest((to, from), usize::MAX, earlier));
            open.extend(path.iter().flatten().copied());
            path.unwrap_or_default()
        });
    }
    done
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
