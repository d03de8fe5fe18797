//! The buffered writes of an open transaction, and its view of the store.
//!
//! The draft records writes, not values, so that it can be applied on top of whatever state the
//! isolation level shows at that moment. It also records the keys that the transaction has read:
//! the levels differ in which of them must be unchanged at the commit.

use crate::api::txn::{Kind, MicroOp};
use crate::raft::command::Write;
use crate::raft::store::{Store, UndoLog};
use crate::replica::Index;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The state that a transaction reads from, without its own writes.
#[derive(Debug)]
pub(crate) struct ReadView<'a> {
    store: &'a Store,
    /// The log index whose state is visible; the current state if absent.
    at: Option<(Index, &'a UndoLog)>,
    /// Writes of other transactions that are visible on top of that state.
    over: Vec<&'a Write>,
}

/// A transaction's buffered writes and the keys that it has read.
#[derive(Clone, Debug, Default)]
pub(crate) struct Draft {
    /// The buffered writes in order.
    pub(crate) writes: Vec<Write>,
    /// Keys for which it has read a value written by others.
    pub(super) read: BTreeSet<String>,
    /// Key prefixes that it has scanned.
    pub(super) scanned: BTreeSet<String>,
    /// Keys that it has appended to and then read, with the log index of the state that it read.
    pub(super) reread: BTreeMap<String, Index>,
}

impl<'a> ReadView<'a> {
    /// Returns a view of the current state.
    pub(crate) fn latest(store: &'a Store) -> ReadView<'a> {
        ReadView { store, at: None, over: Vec::new() }
    }

    /// Returns a view of the state at log index `at`.
    pub(crate) fn at(store: &'a Store, at: Index, undo_log: &'a UndoLog) -> ReadView<'a> {
        ReadView { store, at: Some((at, undo_log)), over: Vec::new() }
    }

    /// Adds writes of others on top of this view.
    pub(super) fn with(self, over: Vec<&'a Write>) -> ReadView<'a> {
        ReadView { over, ..self }
    }

    fn get(&self, key: &str) -> Value {
        let value = match self.at {
            Some((at, undo_log)) => self.store.get_at(key, at, undo_log),
            None => self.store.get(key),
        };
        with_writes(value, key, self.over.iter().copied())
    }

    /// Returns the keys with a prefix that may have a value, here or after the writes in `own`.
    fn keys_below(&self, prefix: &str, own: &[Write]) -> BTreeSet<String> {
        let over = self.over.iter().map(|write| write.key()).chain(own.iter().map(Write::key));
        let over = over.filter(|key| key.starts_with(prefix)).map(str::to_owned);
        self.store.keys_below(prefix).cloned().chain(over).collect()
    }
}

/// Applies those of the writes that concern `key` to its value.
fn with_writes<'a>(value: Value, key: &str, writes: impl Iterator<Item = &'a Write>) -> Value {
    writes.filter(|write| write.key() == key).fold(value, |value, write| write.apply_to(value))
}

impl Draft {
    /// Checks whether the transaction has written `key`.
    pub(super) fn has_written(&self, key: &str) -> bool {
        self.writes.iter().any(|write| write.key() == key)
    }

    /// Checks whether it has set `key`, so that the value no longer depends on other writes.
    pub(super) fn has_set(&self, key: &str) -> bool {
        self.writes.iter().any(|write| matches!(write, Write::Set(set, _) if set == key))
    }

    /// Returns the value of a key as the transaction sees it.
    fn get(&mut self, key: &str, view: &ReadView<'_>) -> Value {
        // After a write of its own, the transaction learns nothing about the earlier value.
        if !self.has_set(key) {
            self.read.insert(key.to_owned());
        }
        with_writes(view.get(key), key, self.writes.iter())
    }

    /// Executes one operation and returns it with its result. An error aborts the transaction.
    pub(crate) fn perform(&mut self, op: &MicroOp, view: &ReadView<'_>) -> Result<MicroOp, String> {
        let MicroOp(kind, key, value) = op;
        let result = match kind {
            Kind::R => self.get(key, view),
            Kind::W => {
                self.writes.push(Write::Set(key.clone(), value.clone()));
                value.clone()
            }
            Kind::Append => {
                let list = with_writes(view.get(key), key, self.writes.iter());
                if !matches!(list, Value::Null | Value::Array(_)) {
                    return Err(format!("{key} is not a list"));
                }
                self.writes.push(Write::Append(key.clone(), value.clone()));
                value.clone()
            }
            Kind::Add | Kind::Take => self.add_or_take(*kind, key, value, view)?,
            Kind::Init => match self.get(key, view) {
                Value::Null => {
                    self.writes.push(Write::Set(key.clone(), value.clone()));
                    value.clone()
                }
                current => current,
            },
            Kind::Scan => self.rows(key, view).into_iter().map(|(_, value)| value).collect(),
            Kind::None if self.rows(key, view).is_empty() => Value::Null,
            Kind::None => return Err(format!("a key with the prefix {key} exists")),
        };
        Ok(MicroOp(*kind, key.clone(), result))
    }

    /// Returns the keys with a prefix that have a value, with their values, in key order.
    pub(crate) fn rows(&mut self, prefix: &str, view: &ReadView<'_>) -> Vec<(String, Value)> {
        let keys = view.keys_below(prefix, &self.writes);
        self.scanned.insert(prefix.to_owned());
        let row = |key: String| {
            let value = with_writes(view.get(&key), &key, self.writes.iter());
            (key, value)
        };
        keys.into_iter().map(row).filter(|(_, value)| !value.is_null()).collect()
    }

    fn add_or_take(
        &mut self,
        kind: Kind,
        key: &str,
        value: &Value,
        view: &ReadView<'_>,
    ) -> Result<Value, String> {
        let current = match self.get(key, view) {
            Value::Null => 0,
            other => other.as_i64().ok_or_else(|| format!("{key} is not an integer"))?,
        };
        let amount = value.as_i64().ok_or_else(|| format!("{value} is not an integer"))?;
        let sum = match kind {
            Kind::Take if current < amount => {
                return Err(format!("{key} is {current}, which is less than {amount}"));
            }
            Kind::Take => current.checked_sub(amount),
            _ => current.checked_add(amount),
        };
        let sum = Value::from(sum.ok_or_else(|| format!("{key} would be out of range"))?);
        self.writes.push(Write::Set(key.to_owned(), sum.clone()));
        Ok(sum)
    }
}
