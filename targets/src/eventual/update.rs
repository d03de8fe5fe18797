//! Computes the update and the response of each operation.
//!
//! Pure functions compute them from the operation and the cell that a quorum has. They also
//! determine the key, and whether a read is necessary first.

use super::cell::Cell;
use super::clock::{Stamp, Vector};
use super::crdt::{Counter, OrSet};
use super::lww::Lww;
use super::message::{Key, Kind};
use super::options::Resolve;
use super::siblings::Siblings;
use super::token::{Token, Version};
use crate::api::store::{Op, Response, SetKind};
use crate::node::NodeId;
use serde_json::Value;
use std::collections::BTreeSet;

/// The first step of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Plan {
    /// A read, and nothing else.
    Read,
    /// An update that needs no read.
    Update,
    /// A read, followed by an update that depends on it.
    ReadThenUpdate,
    /// A refusal: this store does not support the operation.
    Refuse(&'static str),
}

/// Returns the key of an operation.
pub(super) fn key_of(op: &Op) -> Key {
    let (kind, name) = match op {
        Op::Read { key } | Op::Write { key, .. } | Op::Cas { key, .. } | Op::Delete { key, .. } => {
            (Kind::Register, key)
        }
        Op::Add { key, set, .. } | Op::Remove { key, set, .. } | Op::Elements { key, set } => {
            let kind = if *set == SetKind::GSet { Kind::GSet } else { Kind::OrSet };
            (kind, key)
        }
        Op::Increment { key, .. } | Op::Count { key } => (Kind::Counter, key),
    };
    Key { kind, name: name.clone() }
}

pub(super) fn plan(op: &Op, resolve: Resolve, token: Option<&Token>) -> Plan {
    match op {
        op if op.is_read_only() => Plan::Read,
        Op::Cas { .. } => {
            Plan::Refuse("compare-and-set is not supported, because it requires consensus")
        }
        Op::Remove { set: SetKind::GSet, .. } => {
            Plan::Refuse("elements of a grow-only set cannot be removed")
        }
        Op::Remove { .. } if resolve == Resolve::VectorClock => Plan::Refuse(
            "with `resolve=vector-clock`, concurrent changes could bring a removed element back",
        ),
        // A vector has no time, so only a read makes the write newer than the token's version.
        Op::Write { key, context, .. } | Op::Delete { key, context }
            if resolve == Resolve::VectorClock
                && (context.is_none() || token.is_some_and(|it| it.get(key).is_some())) =>
        {
            Plan::ReadThenUpdate
        }
        Op::Add { .. } if resolve != Resolve::Crdt => Plan::ReadThenUpdate,
        Op::Remove { .. } => Plan::ReadThenUpdate,
        Op::Increment { .. } if resolve == Resolve::Lww => Plan::ReadThenUpdate,
        _ => Plan::Update,
    }
}

/// The inputs of an update besides its operation.
#[derive(Debug)]
pub(super) struct UpdateContext<'a> {
    pub(super) resolve: Resolve,
    pub(super) stamp: Stamp,
    /// The cell that a quorum has, if it was read.
    pub(super) found: Option<&'a Cell>,
    /// This node's own earlier updates of the key.
    pub(super) own: Option<&'a Cell>,
    /// The versions that the client's session has seen.
    pub(super) token: Option<&'a Token>,
}

impl UpdateContext<'_> {
    /// Returns the update as a cell, or the reason why it is not possible.
    pub(super) fn update(&self, op: &Op) -> Result<Cell, String> {
        match op {
            Op::Write { value, context, .. } => {
                self.register(Some(value.clone()), context.as_deref())
            }
            Op::Delete { context, .. } => self.register(None, context.as_deref()),
            Op::Add { element, set, .. } => self.add(element, *set),
            Op::Remove { element, .. } => self.remove(element),
            Op::Increment { by, .. } => {
                self.increment(*by).ok_or_else(|| "the counter would overflow".to_owned())
            }
            Op::Read { .. } | Op::Cas { .. } | Op::Elements { .. } | Op::Count { .. } => {
                Err("the operation is not an update".to_owned())
            }
        }
    }

    fn register(&self, value: Option<Value>, context: Option<&str>) -> Result<Cell, String> {
        let deps = self.token.cloned().unwrap_or_default();
        let context: Option<Vector> = context
            .filter(|_| self.resolve == Resolve::VectorClock)
            .map(|text| serde_json::from_str(text).map_err(|_| "invalid context".to_owned()))
            .transpose()?;
        Ok(self.overwrite(value, context, deps))
    }

    /// Returns a value that replaces everything seen by `context`, or else by the quorum's cell.
    fn overwrite(&self, value: Option<Value>, context: Option<Vector>, deps: Token) -> Cell {
        if self.resolve != Resolve::VectorClock {
            return Cell::Lww(Lww { stamp: self.stamp, value, deps });
        }
        let siblings_of = |cell: Option<&Cell>| match cell {
            Some(Cell::Siblings(siblings)) => siblings.clone(),
            _ => Siblings::default(),
        };
        let found = siblings_of(self.found);
        // Includes all own writes that are still valid: see the documentation of `siblings`.
        let mut siblings = siblings_of(self.own);
        siblings.merge(&found);
        let context = context.unwrap_or_else(|| found.seen().clone());
        siblings.write(&context, self.stamp, value, deps);
        Cell::Siblings(siblings)
    }

    fn add(&self, element: &Value, set: SetKind) -> Result<Cell, String> {
        match (self.resolve, set) {
            (Resolve::Crdt, SetKind::GSet) => {
                Ok(Cell::GSet(BTreeSet::from([element.to_string().into()]).into()))
            }
            (Resolve::Crdt, SetKind::OrSet) => {
                Ok(Cell::OrSet(OrSet::add(element.to_string(), self.stamp)))
            }
            _ => self.whole_set(|elements| elements.insert(element.to_string())),
        }
    }

    fn remove(&self, element: &Value) -> Result<Cell, String> {
        match (self.resolve, self.found) {
            // Only an element that is visible can be removed.
            (_, found) if !elements(found).contains(&element.to_string()) => {
                Err("there is no such element".to_owned())
            }
            (Resolve::Crdt, Some(Cell::OrSet(set))) => {
                Ok(Cell::OrSet(set.remove(&element.to_string(), self.stamp.time)))
            }
            _ => self.whole_set(|elements| elements.remove(&element.to_string())),
        }
    }

    /// Changes the set that was found, and returns it as a single value.
    fn whole_set(
        &self,
        change: impl FnOnce(&mut BTreeSet<String>) -> bool,
    ) -> Result<Cell, String> {
        let mut elements = elements(self.found);
        change(&mut elements);
        let value = Some(Value::Array(values(&elements)?));
        Ok(self.overwrite(value, None, Token::default()))
    }

    fn increment(&self, by: i64) -> Option<Cell> {
        if self.resolve == Resolve::Lww {
            let value = Some(Value::from(count(self.found).checked_add(by)?));
            return Some(self.overwrite(value, None, Token::default()));
        }
        let mut counter = match self.own {
            Some(Cell::Counter(own)) => own.clone(),
            _ => Counter::default(),
        };
        counter.add(NodeId(self.stamp.node), by)?;
        Some(Cell::Counter(counter))
    }
}

/// Returns the elements of a set as canonical JSON; siblings are combined.
fn elements(cell: Option<&Cell>) -> BTreeSet<String> {
    let listed = |value: &Value| -> Vec<String> {
        value.as_array().into_iter().flatten().map(Value::to_string).collect()
    };
    match cell {
        Some(Cell::GSet(elements)) => elements.iter().map(ToString::to_string).collect(),
        Some(Cell::OrSet(set)) => set.elements().cloned().collect(),
        Some(Cell::Siblings(siblings)) => siblings.values().flat_map(listed).collect(),
        Some(Cell::Lww(lww)) => lww.value.iter().flat_map(listed).collect(),
        Some(Cell::Counter(_)) | None => BTreeSet::new(),
    }
}

fn values(elements: &BTreeSet<String>) -> Result<Vec<Value>, String> {
    let parse = |text: &String| serde_json::from_str(text).map_err(|error| error.to_string());
    elements.iter().map(parse).collect()
}

fn count(cell: Option<&Cell>) -> i64 {
    match cell {
        Some(Cell::Counter(counter)) => counter.value(),
        Some(Cell::Lww(lww)) => lww.value.as_ref().and_then(Value::as_i64).unwrap_or(0),
        _ => 0,
    }
}

/// Returns the response to a read that found this cell, with an updated token.
pub(super) fn answer(op: &Op, cell: Option<&Cell>, token: Option<Token>) -> Response {
    match op {
        Op::Elements { .. } => match values(&elements(cell)) {
            Ok(elements) => Response::Elements { elements },
            Err(reason) => Response::Error { definite: true, reason },
        },
        Op::Count { .. } => Response::Count { count: count(cell) },
        _ => register_answer(op, cell, token),
    }
}

fn register_answer(op: &Op, cell: Option<&Cell>, mut token: Option<Token>) -> Response {
    if let (Some(token), Some(cell)) = (&mut token, cell) {
        record_seen(token, &key_of(op), cell);
    }
    let (value, all, context) = match cell {
        Some(Cell::Siblings(siblings)) => {
            let context = serde_json::to_string(siblings.seen()).ok();
            (siblings.newest(), siblings.values().cloned().collect(), context)
        }
        Some(Cell::Lww(lww)) => (lww.value.as_ref(), Vec::new(), None),
        _ => (None, Vec::new(), None),
    };
    let (value, token) = (value.cloned().unwrap_or_default(), token.map(|token| token.text()));
    let siblings = if all.len() > 1 { all } else { Vec::new() };
    Response::Value { value, siblings, context, token }
}

/// Records in a session's token that it has seen a cell and everything that its writers had seen.
pub(super) fn record_seen(token: &mut Token, key: &Key, cell: &Cell) {
    if key.kind != Kind::Register {
        return;
    }
    match cell {
        Cell::Lww(lww) => {
            token.join(&lww.deps);
            token.record(&key.name, Version::Lww(lww.stamp));
        }
        Cell::Siblings(siblings) => {
            siblings.all().iter().for_each(|sibling| token.join(&sibling.deps));
            token.record(&key.name, Version::Vector(siblings.seen().clone()));
        }
        Cell::GSet(_) | Cell::OrSet(_) | Cell::Counter(_) => {}
    }
}
