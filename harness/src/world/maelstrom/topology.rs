//! The neighbours of each node, for the message `topology`. They are a suggestion: any node can
//! reach any other.

use crate::plan::maelstrom::Topology;
use quorate_checkers::value::Value;
use quorate_targets::node::NodeId;

/// Returns the body of the message, without its number.
pub(super) fn message(topology: Topology, members: &[NodeId]) -> Value {
    let name = |at: usize| Value::str(members[at].to_string());
    let neighbours = (0..members.len()).map(|at| {
        let others = neighbours(topology, at, members.len());
        (name(at), Value::list(others.into_iter().map(name).collect::<Vec<_>>()))
    });
    Value::object([("type", "topology".into()), ("topology", Value::Map(neighbours.collect()))])
}

/// Returns the indices of a node's neighbours among `count` nodes.
fn neighbours(topology: Topology, at: usize, count: usize) -> Vec<usize> {
    match topology {
        Topology::Line => tree(1, at, count),
        Topology::Grid => {
            let side = (count as f64).sqrt().ceil() as usize;
            let column = at % side;
            let beside = [
                Some(at + side),
                at.checked_sub(side),
                (column + 1 < side).then_some(at + 1),
                at.checked_sub(1).filter(|_| column > 0),
            ];
            beside.into_iter().flatten().filter(|at| *at < count).collect()
        }
        Topology::Tree | Topology::Tree2 => tree(2, at, count),
        Topology::Tree3 => tree(3, at, count),
        Topology::Tree4 => tree(4, at, count),
        Topology::Total => (0..count).filter(|other| *other != at).collect(),
    }
}

/// Returns the parent and the children of a node in a tree where each has `width` children.
fn tree(width: usize, at: usize, count: usize) -> Vec<usize> {
    let parent = at.checked_sub(1).map(|before| before / width);
    let children = width * at + 1..=width * at + width;
    parent.into_iter().chain(children.filter(|child| *child < count)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topologies_match_those_of_maelstrom() {
        let of = |topology, count| -> Vec<Vec<usize>> {
            (0..count).map(|at| neighbours(topology, at, count)).collect()
        };
        assert_eq!(of(Topology::Line, 3), [vec![1], vec![0, 2], vec![1]]);
        let grid = [vec![3, 1], vec![4, 2, 0], vec![1], vec![0, 4], vec![1, 3]];
        assert_eq!(of(Topology::Grid, 5), grid);
        assert_eq!(of(Topology::Tree, 5), [vec![1, 2], vec![0, 3, 4], vec![0], vec![1], vec![1]]);
        assert_eq!(of(Topology::Total, 3), [vec![1, 2], vec![0, 2], vec![0, 1]]);
        for topology in [Topology::Line, Topology::Grid, Topology::Tree4, Topology::Total] {
            assert_eq!(of(topology, 1), [Vec::<usize>::new()]);
            for (at, others) in of(topology, 25).iter().enumerate() {
                let back = |other: &usize| neighbours(topology, *other, 25).contains(&at);
                assert!(others.iter().all(back), "{topology:?} {at}");
            }
        }
        let body = message(Topology::Line, &[NodeId(1), NodeId(2)]).to_string();
        assert_eq!(body, r#"{"type":"topology","topology":{"n1":["n2"],"n2":["n1"]}}"#);
    }
}
