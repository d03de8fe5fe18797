//! Maintains a topological order of points while links are added and removed.
//!
//! This is the algorithm of Pearce and Kelly ("A dynamic topological sort algorithm for directed
//! acyclic graphs", JEA 2006). A link that agrees with the order costs nothing; any other link
//! moves only points between its ends. Removing the latest links leaves the order unchanged,
//! because it agrees with fewer links as well.

use super::problem::{Link, Point};
use crate::graph::Paths;

/// The choices of the search that a link depends on, as literals; `NONE` if there are fewer.
pub(super) type Grounds = [u32; 2];

/// No literal.
pub(super) const NONE: u32 = u32::MAX;

/// A link with the choices that it depends on.
#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) link: Link,
    pub(super) grounds: Grounds,
}

/// A topological order, and its links.
pub(super) struct Order {
    edges: Vec<Edge>,
    /// The links from and to each point: their other end, and their position in `edges`.
    out: Vec<Vec<(Point, u32)>>,
    into: Vec<Vec<(Point, u32)>>,
    /// The place of each point in the order.
    places: Vec<u32>,
    /// The searches forwards from the end of a new link, and backwards from its start.
    ahead: Paths,
    behind: Paths,
    /// Points that were moved since the caller last cleared this list.
    pub(super) moved: Vec<Point>,
}

impl Order {
    /// Starts with the given order of all points, which must agree with `links`.
    pub(super) fn new(points: &[Point], links: &[Link]) -> Order {
        let mut places = vec![0; points.len()];
        for (place, point) in points.iter().enumerate() {
            places[*point as usize] = place as u32;
        }
        let count = points.len();
        let mut order = Order {
            edges: Vec::with_capacity(links.len()),
            out: vec![Vec::new(); count],
            into: vec![Vec::new(); count],
            places,
            ahead: Paths::new(count),
            behind: Paths::new(count),
            moved: Vec::new(),
        };
        for link in links {
            order.push(Edge { link: *link, grounds: [NONE; 2] });
        }
        order
    }

    pub(super) fn place(&self, point: Point) -> u32 {
        self.places[point as usize]
    }

    /// Returns the number of links.
    pub(super) fn len(&self) -> usize {
        self.edges.len()
    }

    /// Removes the latest links until `len` are left.
    pub(super) fn truncate(&mut self, len: usize) {
        for Edge { link, .. } in self.edges.drain(len..) {
            self.out[link.from as usize].pop();
            self.into[link.to as usize].pop();
        }
    }

    fn push(&mut self, edge: Edge) {
        let at = self.edges.len() as u32;
        self.out[edge.link.from as usize].push((edge.link.to, at));
        self.into[edge.link.to as usize].push((edge.link.from, at));
        self.edges.push(edge);
    }

    /// Returns the link at a position. Those passed to [`Order::new`] come first.
    pub(super) fn edge(&self, at: u32) -> Edge {
        self.edges[at as usize]
    }

    /// Adds a link. If it would close a cycle, fails with the positions of the cycle's other
    /// links and changes nothing.
    pub(super) fn insert(&mut self, edge: Edge) -> Result<(), Vec<u32>> {
        let Link { from, to, .. } = edge.link;
        if from == to {
            return Err(Vec::new());
        }
        let (low, high) = (self.place(to), self.place(from));
        if low < high {
            // Only points between the two places can lie on a cycle, or have to move.
            let Order { out, into, places, ahead, behind, .. } = self;
            let places = &places[..];
            let is_early = |next: &(Point, u32)| places[next.0 as usize] <= high;
            let is_late = |next: &(Point, u32)| places[next.0 as usize] > low;
            let forwards = |point: Point| out[point as usize].iter().copied().filter(is_early);
            let backwards = |point: Point| into[point as usize].iter().copied().filter(is_late);
            if let Some(cycle) = ahead.shortest((to, from), usize::MAX, forwards) {
                return Err(cycle);
            }
            behind.shortest((from, to), usize::MAX, backwards);
            self.rearrange();
        }
        self.push(edge);
        Ok(())
    }

    /// Moves the points in `behind` before those in `ahead`, using only the places of both.
    fn rearrange(&mut self) {
        let first = self.moved.len();
        let place = |point: &Point| self.places[*point as usize];
        for points in [&mut self.behind.reached, &mut self.ahead.reached] {
            points.sort_unstable_by_key(place);
            self.moved.extend_from_slice(points);
        }
        let mut free: Vec<u32> = self.moved[first..].iter().map(place).collect();
        free.sort_unstable();
        for (point, place) in self.moved[first..].iter().zip(free) {
            self.places[*point as usize] = place;
        }
    }
}
