//! Serializes nodes by name (`n1`), as in the history, instead of by number.
//!
//! Names are also necessary: serde cannot read maps with integer keys inside a flattened or
//! tagged value.

use quorate_targets::node::NodeId;
use serde::de::Error;

/// Parses a name such as `n17`.
pub(crate) fn node(name: &str) -> Option<NodeId> {
    name.strip_prefix('n')?.parse().ok().map(NodeId)
}

fn parse<E: Error>(name: &str) -> Result<NodeId, E> {
    node(name).ok_or_else(|| E::custom(format!("`{name}` is not a node: expected n1, n2, ...")))
}

/// Serializes a list of nodes.
pub(crate) mod list {
    use quorate_targets::node::NodeId;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(nodes: &[NodeId], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(nodes.iter().map(NodeId::to_string))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<NodeId>, D::Error> {
        let names = Vec::<String>::deserialize(from)?;
        names.iter().map(|name| super::parse(name)).collect()
    }
}

/// Serializes a map from nodes to lists of nodes.
pub(super) mod grudge {
    use crate::plan::nemesis::{Grudge, grudge_json};
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use std::collections::BTreeMap;

    pub(crate) fn serialize<S: Serializer>(grudge: &Grudge, to: S) -> Result<S::Ok, S::Error> {
        grudge_json(grudge).serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Grudge, D::Error> {
        let names = BTreeMap::<String, Vec<String>>::deserialize(from)?;
        let nodes = |names: &[String]| {
            names.iter().map(|name| super::parse::<D::Error>(name)).collect::<Result<_, _>>()
        };
        names.iter().map(|(node, unheard)| Ok((super::parse(node)?, nodes(unheard)?))).collect()
    }
}
