//! Typed evidence of anomalies, for reports and for other programs.
//!
//! In JSON, the parts are fields of the anomaly itself, under the names used here, except those
//! that repeat its explanation. Only evidence that no program reads is in [`Evidence::more`].

use crate::history::{EventType, OpView};
use crate::linearizable::describe::main_value;
use crate::orders::events::OrderEvent;
use crate::value::Value;
use serde::Serialize;
use serde_json::{Map, Value as Json};

/// The evidence of one anomaly.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Evidence {
    /// The key on which it happened, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<Json>,
    /// The operations that contradict each other.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub operations: Vec<Operation>,
    /// The operation that fits no order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operation: Option<Operation>,
    /// The longest prefix that can be linearized, and why it ends there.
    #[serde(flatten)]
    pub longest_prefix: Option<LongestPrefix>,
    /// A cycle of transactions, each of which must come before the next.
    #[serde(flatten)]
    pub cycle: Option<Cycle>,
    /// The history of the order concerned, for order services.
    #[serde(flatten)]
    pub order: Option<Saga>,
    /// The key and the value that the explanation is about, such as a log and its lost message.
    #[serde(skip)]
    pub subject: Option<(Json, Json)>,
    /// The proof alone, if the explanation begins by defining the names that it uses.
    #[serde(skip)]
    pub proof: Option<String>,
    /// Whether initial values or the way of recording may explain the anomaly.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub doubted: bool,
    /// Any other evidence, by name.
    #[serde(flatten)]
    pub more: Map<String, Json>,
}

/// An operation of a history.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Operation {
    /// The index of its invocation.
    pub index: u32,
    /// The index of its completion.
    pub completion: Option<u32>,
    /// The process that invoked it.
    pub process: String,
    /// The name of its function, such as `read`.
    pub f: String,
    /// Its result if it returned one, otherwise its argument.
    pub value: Json,
    /// How it ended.
    pub outcome: EventType,
    /// When it began, in nanoseconds.
    pub start: u64,
    /// When it ended, in nanoseconds.
    pub end: Option<u64>,
}

/// The longest prefix of a history that can be linearized, and why it cannot go on.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct LongestPrefix {
    /// The last event of the shortest prefix that fails.
    pub prefix_end: Option<u32>,
    /// The possible states of the object just before [`Evidence::operation`].
    pub states_before: Vec<Json>,
    /// For each of these states, why no order continues from it.
    pub alternatives: Vec<Alternative>,
    /// The number of configurations that were left just before [`Evidence::operation`] completed.
    pub configurations: usize,
    /// The last operations of the longest order, in that order.
    pub linearized: Vec<LinearizedOperation>,
    /// The number of operations before these.
    pub linearized_earlier: usize,
    /// The number of operations that were omitted because the failure does not need them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_out: Option<usize>,
}

/// An operation in a linearization.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LinearizedOperation {
    /// The operation.
    #[serde(flatten)]
    pub operation: Operation,
    /// The state after it.
    pub state: Json,
}

/// A state from which no order continues.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Alternative {
    /// The state.
    pub state: Json,
    /// The reason, in words.
    pub why: String,
    /// Open operations that could have taken effect first.
    pub possible: Vec<Operation>,
    /// Open operations that could not.
    pub impossible: Vec<Operation>,
}

/// A cycle of transactions.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Cycle {
    /// The index of each transaction's event, with the first repeated at the end.
    pub cycle: Vec<Option<u32>>,
    /// The names used in the explanation, unless they are T1, T2 and so on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
    /// For each transaction, why it comes before the next.
    pub steps: Vec<Step>,
}

/// Why a transaction `a` comes before a transaction `b`. Fields are named as in Elle's reports.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Step {
    /// The kind of dependency: `ww`, `wr`, `rw`, `process`, ...
    #[serde(rename = "type")]
    pub kind: String,
    /// The dependency in words.
    pub text: String,
    /// The key that causes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<Json>,
    /// The version that `a` wrote or read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<Json>,
    /// The version that `b` wrote.
    #[serde(rename = "value'", skip_serializing_if = "Option::is_none")]
    pub next_value: Option<Json>,
    /// The position of the micro-operation of `a` that shows it.
    #[serde(rename = "a-mop-index", skip_serializing_if = "Option::is_none")]
    pub a_mop: Option<usize>,
    /// The position of the micro-operation of `b` that shows it.
    #[serde(rename = "b-mop-index", skip_serializing_if = "Option::is_none")]
    pub b_mop: Option<usize>,
    /// Whether the append of `b` counts as the later one only because nobody read it.
    #[serde(skip)]
    pub is_unread: bool,
}

/// The order of an order service that an anomaly is about.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Saga {
    /// The name of the order.
    pub order: String,
    /// All known events of the order, by time.
    pub events: Vec<OrderEvent>,
}

impl Evidence {
    /// Returns this evidence with a value of a key as its [`subject`](Self::subject).
    pub(crate) fn about(self, key: Option<&Value>, value: &Value) -> Evidence {
        Evidence { subject: Some((key.map_or_default(Json::from), value.into())), ..self }
    }

    /// Returns operations on one key that contradict each other, as evidence.
    pub(crate) fn of_operations(key: Option<&Value>, ops: &[OpView<'_>]) -> Evidence {
        let operations = ops.iter().map(Operation::from).collect();
        Evidence { key: key.map(Json::from), operations, ..Evidence::default() }
    }
}

impl From<&OpView<'_>> for Operation {
    fn from(op: &OpView<'_>) -> Operation {
        Operation {
            index: op.invoke.index.0,
            completion: op.complete.map(|event| event.index.0),
            process: op.process().to_string(),
            f: op.f().as_str().to_owned(),
            value: main_value(op).into(),
            outcome: op.outcome,
            start: op.invoke.time().0,
            end: op.complete.map(|event| event.time().0),
        }
    }
}
