//! Last-writer-wins registers (Shapiro et al. 2011, section 3.2.1; Cassandra's cells).
//!
//! Of two values, the one with the higher timestamp survives. There is no record of whether its
//! writer knew the other value: of two concurrent writes, one is lost although both were
//! acknowledged.

use super::clock::Stamp;
use super::token::Token;
use crate::api::kv::present;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A value with its timestamp.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Lww {
    /// The time of the write.
    pub stamp: Stamp,
    /// The value; absent for a tombstone.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub value: Option<Value>,
    /// The versions that the writer's session had seen; a reader of the value inherits them.
    #[serde(default, skip_serializing_if = "Token::is_empty")]
    pub deps: Token,
}

impl Lww {
    pub(super) fn merge(&mut self, other: &Lww) {
        // Equal timestamps come from faulty clocks. The greater text then wins, on all nodes.
        let text = |lww: &Lww| lww.value.as_ref().map(Value::to_string);
        if other.stamp > self.stamp
            || (other.stamp == self.stamp && other != self && text(other) > text(self))
        {
            *self = other.clone();
        }
    }
}
