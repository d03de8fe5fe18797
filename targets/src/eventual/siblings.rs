//! Registers that keep concurrent values as siblings.
//!
//! (`DeCandia` et al. 2007, section 4.4, with the dotted version vectors of Preguiça et al.
//! 2012.) Each value has a dot: the n-th write of its coordinator to this key. The cell records
//! which dots it has seen. A merge drops a value that the other side has seen but no longer has,
//! because another write has replaced it there. This is correct because a coordinator includes
//! all of its own earlier writes that are still valid in each new one. So a replica that has seen
//! its n-th write has also seen the earlier ones.

use super::clock::{Dot, Stamp, Vector};
use super::token::Token;
use crate::api::kv::present;
use crate::node::NodeId;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// One of several concurrent values.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Sibling {
    /// The ID of the write.
    pub dot: Dot,
    /// The time of the write, for clients that want a single value.
    pub stamp: Stamp,
    /// The value; absent for a tombstone.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub value: Option<Value>,
    /// The versions that the writer had seen; see [`super::lww::Lww::deps`].
    #[serde(default, skip_serializing_if = "Token::is_empty")]
    pub deps: Token,
}

/// Concurrent values, in the order of their dots, and the vector of all writes seen.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Siblings {
    seen: Vector,
    values: Vec<Sibling>,
}

impl Siblings {
    /// Writes a value that replaces everything that `context` has seen.
    pub fn write(&mut self, context: &Vector, stamp: Stamp, value: Option<Value>, deps: Token) {
        self.values.retain(|sibling| !context.covers(sibling.dot));
        self.seen.join(context);
        let dot = self.seen.next(NodeId(stamp.node));
        self.values.push(Sibling { dot, stamp, value, deps });
        self.values.sort_by_key(|sibling| sibling.dot);
    }

    pub(super) fn merge(&mut self, other: &Siblings) {
        let is_kept = |dot| other.values.iter().any(|theirs| theirs.dot == dot);
        self.values.retain(|mine| !other.seen.covers(mine.dot) || is_kept(mine.dot));
        let new = other.values.iter().filter(|theirs| !self.seen.covers(theirs.dot));
        self.values.extend(new.cloned());
        self.values.sort_by_key(|sibling| sibling.dot);
        self.seen.join(&other.seen);
    }

    /// Returns the vector of all writes seen: the context for a write that replaces these values.
    pub fn seen(&self) -> &Vector {
        &self.seen
    }

    /// Returns the values without tombstones.
    pub fn values(&self) -> impl Iterator<Item = &Value> {
        self.values.iter().filter_map(|sibling| sibling.value.as_ref())
    }

    /// Returns all siblings.
    pub fn all(&self) -> &[Sibling] {
        &self.values
    }

    /// Returns the value with the latest timestamp.
    pub fn newest(&self) -> Option<&Value> {
        let valued = self.values.iter().filter(|sibling| sibling.value.is_some());
        valued.max_by_key(|sibling| sibling.stamp)?.value.as_ref()
    }

    pub(super) fn latest(&self) -> u64 {
        self.values.iter().map(|sibling| sibling.stamp.time).max().unwrap_or(0)
    }
}
