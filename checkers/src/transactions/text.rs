//! Formats transactions, keys and values for messages.

use super::table::{Action, KeyId, ListId, RowsId, Table, TxnId, ValueId};
use crate::history::OpIndex;
use crate::linearizable::describe::shortened;
use crate::value::Value;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;

/// The length above which lists are shortened in the middle.
const LIST_MAX: usize = 12;
/// The number of elements shown from the end of a long list within a transaction.
const ENDING: usize = 3;
/// The maximum number of micro-operations that are shown for a transaction.
pub(super) const OPS_MAX: usize = 12;

/// Formats a value, such as `x` or `7`. Strings are quoted only if necessary.
pub(super) fn value(value: &Value) -> String {
    let plain = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.' | ':' | '/');
    match value.as_str() {
        Some(text) if text.len() <= 40 && !text.is_empty() && text.chars().all(plain) => {
            text.to_owned()
        }
        _ if value.is_null() => "nil".to_owned(),
        _ => shortened(value.to_string(), 60, "…"),
    }
}

/// Returns the predicate from the key that represents it in a table.
pub(super) fn predicate_of(key: &Value) -> &Value {
    key.as_list().and_then(<[Value]>::last).unwrap_or(key)
}

impl Table {
    pub(super) fn key_text(&self, key: KeyId) -> String {
        value(self.key(key))
    }

    pub(super) fn predicate_text(&self, key: KeyId) -> String {
        value(predicate_of(self.key(key)))
    }

    /// Formats a value. A string that looks like another value, such as `"1"`, keeps its quotes.
    pub(super) fn value_text(&self, id: ValueId) -> String {
        let text = value(self.value(id));
        let is_bare = self.value(id).as_str() == Some(text.as_str());
        let is_ambiguous = is_bare && (text == "nil" || Value::from_json(&text).is_some());
        if is_ambiguous { format!("\"{text}\"") } else { text }
    }

    pub(super) fn elements_text(&self, elements: &[ValueId]) -> String {
        let words = |ids: &[ValueId]| -> Vec<String> {
            ids.iter().map(|id| self.value_text(*id)).collect()
        };
        if elements.len() <= LIST_MAX {
            return format!("[{}]", words(elements).join(" "));
        }
        let (head, tail) = (&elements[..4], &elements[elements.len() - 4..]);
        let left = elements.len() - 8;
        format!("[{} …{left} more… {}]", words(head).join(" "), words(tail).join(" "))
    }

    /// Formats a list that a transaction read. If it is long, only the end is shown, because the
    /// latest and the missing elements are there.
    fn list_text(&self, list: ListId) -> String {
        let elements = self.list(list);
        if elements.len() <= 2 * ENDING {
            return self.elements_text(elements);
        }
        self.elements_text(&elements[elements.len() - ENDING..]).replacen('[', "[… ", 1)
    }

    /// Formats rows, such as `{x 1, y 2}`.
    fn rows_text(&self, rows: RowsId) -> String {
        let rows = self.rows(rows);
        let word = |(key, value): &(KeyId, ValueId)| {
            format!("{} {}", self.key_text(*key), self.value_text(*value))
        };
        let mut words: Vec<String> = rows.iter().take(LIST_MAX).map(word).collect();
        if rows.len() > LIST_MAX {
            words.push(format!("…{} more", rows.len() - LIST_MAX));
        }
        format!("{{{}}}", words.join(", "))
    }

    /// Formats a micro-operation, such as `r x [1 2]`, `w x 3` or `append x 3`.
    pub(super) fn op_text(&self, key: KeyId, action: Action) -> String {
        let name = self.key(key).as_list().and_then(|parts| parts.first()?.as_str());
        let is_predicate =
            name == Some("rp") && matches!(action, Action::ReadWhere(_) | Action::ReadUnknown);
        let key = if is_predicate { self.predicate_text(key) } else { self.key_text(key) };
        match action {
            Action::Read(seen) => format!("r {key} {}", self.value_text(seen)),
            Action::ReadList(seen) => format!("r {key} {}", self.list_text(seen)),
            Action::ReadUnknown => format!("{} {key} ?", if is_predicate { "rp" } else { "r" }),
            Action::Write(written) => format!("w {key} {}", self.value_text(written)),
            Action::Append(added) => format!("append {key} {}", self.value_text(added)),
            Action::Init(there) => format!("init {key} {}", self.value_text(there)),
            Action::Insert(added) => format!("insert {key} {}", self.value_text(added)),
            Action::Delete => format!("delete {key}"),
            Action::ReadWhere(seen) => format!("rp {key} {}", self.rows_text(seen)),
        }
    }

    /// Formats the micro-operations of a transaction, such as `(r x [1 2], append y 3)`.
    pub(super) fn txn_text(&self, txn: u32) -> String {
        let ops = self.ops(TxnId(txn));
        let mut words: Vec<String> =
            ops.iter().take(OPS_MAX).map(|op| self.op_text(op.key, op.action)).collect();
        if ops.len() > OPS_MAX {
            words.push(format!("{} more", ops.len() - OPS_MAX));
        }
        format!("({})", words.join(", "))
    }

    /// Returns the event that represents a transaction: its completion, or else its invocation.
    pub(super) fn event(&self, txn: u32) -> Option<u32> {
        let row = self.txn(TxnId(txn));
        row.complete.or(row.invoke).map(|index| index.0)
    }

    /// Returns the events of transactions in their order, each only once.
    pub(super) fn events(&self, txns: impl Iterator<Item = u32>) -> Vec<OpIndex> {
        let mut seen = BTreeSet::new();
        txns.filter_map(|txn| self.event(txn)).filter(|at| seen.insert(*at)).map(OpIndex).collect()
    }

    /// Returns a short name for a transaction: `T12` is the one of event 12.
    pub(super) fn name(&self, id: TxnId) -> String {
        format!("T{}", self.event(id.0).unwrap_or(id.0))
    }

    /// Identifies a transaction, such as `(r x [1]) by client 3, event 12`.
    pub(super) fn describe(&self, txn: u32) -> String {
        let process = self.process(self.txn(TxnId(txn)).session);
        let words = self.txn_text(txn);
        match self.event(txn) {
            Some(event) => format!("{words} by client {process}, event {event}"),
            None => format!("{words} by client {process}, transaction {txn}"),
        }
    }

    pub(super) fn value_json(&self, id: ValueId) -> Json {
        Json::from(self.value(id))
    }

    pub(super) fn key_json(&self, key: KeyId) -> Json {
        Json::from(self.key(key))
    }

    pub(super) fn elements_json(&self, elements: &[ValueId]) -> Json {
        json!(elements.iter().map(|id| self.value_json(*id)).collect::<Vec<_>>())
    }
}
