//! Strongly connected components: maximal sets of nodes that can all reach each other.

use crate::grouped::Grouped;
use petgraph::visit::{IntoNeighbors, NodeIndexable};

/// The strongly connected components of a graph.
#[derive(Clone, Debug)]
pub struct Components {
    /// The component of each node. An edge between components goes from a larger number to a
    /// smaller one, so descending numbers are a topological order of the components.
    pub of: Vec<u32>,
    /// The number of components. It equals the number of nodes if no cycle has two nodes or more.
    pub count: usize,
}

const UNSEEN: u32 = u32::MAX;

/// Returns the components of a graph. Uses Tarjan's algorithm (1972) without recursion: O(nodes +
/// edges).
pub fn components<G>(graph: G) -> Components
where
    G: IntoNeighbors<NodeId = u32> + NodeIndexable,
{
    components_of(graph.node_bound(), |node| graph.neighbors(node))
}

/// Like [`components`], for a graph whose edges a function lists.
pub(crate) fn components_of<I: Iterator<Item = u32>>(
    nodes: usize,
    targets: impl Fn(u32) -> I,
) -> Components {
    // While a node is open, `low` is the earliest visit that it is known to reach.
    let mut low = vec![UNSEEN; nodes];
    let mut of = vec![UNSEEN; nodes];
    let mut open: Vec<u32> = Vec::new();
    let mut path: Vec<(u32, u32, I)> = Vec::new();
    let (mut visits, mut count) = (0_u32, 0_u32);
    for root in 0..nodes as u32 {
        if low[root as usize] != UNSEEN {
            continue;
        }
        path.push((root, visits, targets(root)));
        low[root as usize] = visits;
        visits += 1;
        open.push(root);
        while let Some((node, visit, neighbors)) = path.last_mut() {
            let at = *node as usize;
            if let Some(target) = neighbors.next() {
                if low[target as usize] == UNSEEN {
                    path.push((target, visits, targets(target)));
                    low[target as usize] = visits;
                    visits += 1;
                    open.push(target);
                } else if of[target as usize] == UNSEEN {
                    low[at] = low[at].min(low[target as usize]);
                }
                continue;
            }
            if low[at] == *visit {
                let first = open.iter().rposition(|member| member == node).expect("it is open");
                open.drain(first..).for_each(|member| of[member as usize] = count);
                count += 1;
            }
            path.pop();
            if let Some((parent, ..)) = path.last() {
                low[*parent as usize] = low[*parent as usize].min(low[at]);
            }
        }
    }
    Components { of, count: count as usize }
}

impl Components {
    /// Returns whether two nodes can reach each other.
    #[inline]
    pub fn same(&self, a: u32, b: u32) -> bool {
        self.of[a as usize] == self.of[b as usize]
    }

    /// Returns the nodes of each component.
    pub(crate) fn members(&self) -> Grouped<u32> {
        let nodes = || self.of.iter().enumerate();
        Grouped::new(self.count, || nodes().map(|(node, component)| (*component, node as u32)))
    }
}
