//! Topological orders and shortest paths in graphs whose edges a function lists.
//!
//! Such graphs need not be stored, and a node can be any state of a search. Nothing here is
//! recursive, because histories can be longer than a thread's stack allows.

/// Sorts the `roots` and their predecessors so that each node comes after those `before` it, by
/// depth-first search. Fails with a cycle, in which each node precedes the next and the last
/// precedes the first. O(nodes + edges).
pub(crate) fn topological<I: Iterator<Item = u32>>(
    nodes: usize,
    roots: impl Iterator<Item = u32>,
    before: impl Fn(u32) -> I,
) -> Result<Vec<u32>, Vec<u32>> {
    let (mut seen, mut done) = (vec![false; nodes], vec![false; nodes]);
    let (mut order, mut path) = (Vec::with_capacity(nodes), Vec::new());
    for root in roots {
        if !std::mem::replace(&mut seen[root as usize], true) {
            path.push((root, before(root)));
        }
        while let Some((node, rest)) = path.last_mut() {
            let Some(next) = rest.find(|next| !done[*next as usize]) else {
                done[*node as usize] = true;
                order.push(*node);
                path.pop();
                continue;
            };
            if std::mem::replace(&mut seen[next as usize], true) {
                let back = path.iter().rev().map(|(node, _)| *node);
                return Err(back.take_while(|node| *node != next).chain([next]).collect());
            }
            path.push((next, before(next)));
        }
    }
    Ok(order)
}

const UNSEEN: u32 = u32::MAX;

/// A breadth-first search. Repeating it costs only as much as the part of the graph that it visits.
pub(crate) struct Paths {
    /// For each node the one from which it was reached, and the label of that edge.
    reached_by: Vec<(u32, u32)>,
    /// The start of the latest search, and the nodes that it reached.
    pub(crate) reached: Vec<u32>,
}

impl Paths {
    pub(crate) fn new(nodes: usize) -> Paths {
        Paths { reached_by: vec![(UNSEEN, 0); nodes], reached: Vec::new() }
    }

    /// Finds a shortest path with at least one and at most `limit` edges, and returns their labels
    /// from the `end` back to the `start`. `edges` lists the targets and labels of a node's edges.
    pub(crate) fn shortest<I: Iterator<Item = (u32, u32)>>(
        &mut self,
        (start, end): (u32, u32),
        limit: usize,
        mut edges: impl FnMut(u32) -> I,
    ) -> Option<Vec<u32>> {
        let Paths { reached_by, reached } = self;
        while let Some(node) = reached.pop() {
            reached_by[node as usize].0 = UNSEEN;
        }
        reached.push(start);
        let (mut done, mut length) = (0, 0);
        while done < reached.len() && length < limit {
            for at in std::mem::replace(&mut done, reached.len())..done {
                let mut node = reached[at];
                for (target, label) in edges(node) {
                    if target == end {
                        let mut labels = vec![label];
                        while node != start {
                            labels.push(reached_by[node as usize].1);
                            node = reached_by[node as usize].0;
                        }
                        return Some(labels);
                    } else if reached_by[target as usize].0 == UNSEEN {
                        reached_by[target as usize] = (node, label);
                        reached.push(target);
                    }
                }
            }
            length += 1;
        }
        None
    }
}
