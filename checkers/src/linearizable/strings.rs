//! Linearizability of strings with append, read and replace.
//!
//! If none of the appended or written pieces is a prefix of another (a prefix code), every string
//! can be split into pieces in only one way. Then the string is the list of its pieces, and the
//! algorithm for lists decides. A read that cannot be split becomes a list with one element that
//! nobody added. Cost: linear in the length of the strings read, times the logarithm of the
//! number of pieces. If the pieces are not a prefix code, the search decides on the strings
//! themselves.

use super::by_model::{InputOutput, check_as, malformed_input, malformed_output, unsupported};
use super::key::{KeyContext, KeyReport};
use super::objects::outcome;
use super::options::Unknown;
use crate::history::{Event, EventType, History, KeyGroup, OpView};
use crate::model::{AppendString, StringInput};
use crate::value::{Name, Value};
use serde_json::json;
use std::collections::BTreeSet;

/// Replaces strings by lists of pieces, event by event, so indices stay the same. Returns `None`
/// if the pieces of some key are not a prefix code, or if some value is not a string.
pub(super) fn as_lists(history: &History) -> Option<History> {
    let mut events: Vec<Event> = history.events().to_vec();
    let partition = history.by_key();
    let names: [Name; 3] = ["append", "read", "write"].map(Name::from);
    for group in partition.groups() {
        // Without appends, each string is a single piece.
        let appends = group.ops().any(|op| op.verb() == "append");
        let pieces = if appends { Some(Pieces::of(&group)?) } else { None };
        for op in group.ops() {
            let name = names.iter().find(|name| name.as_str() == op.verb())?;
            let split = |value: &Value| match &pieces {
                Some(pieces) => pieces.split(value),
                None => text(value).map(|text| Value::from(Vec::from_iter(non_empty(text)))),
            };
            for event in [Some(op.invoke), op.complete].into_iter().flatten() {
                let copy = &mut events[event.index.0 as usize];
                copy.f = name.clone();
                copy.value = match (name.as_str(), event.kind) {
                    ("append", _) => continue,
                    ("read", EventType::Ok) | ("write", EventType::Invoke) => split(&event.value)?,
                    ("write", _) if outcome(&op) != op.outcome => Value::Bool(false),
                    _ => Value::Null,
                };
            }
        }
    }
    History::from_events(events).ok()
}

/// The pieces of which strings are made, sorted.
struct Pieces<'a>(Vec<&'a str>);

impl<'a> Pieces<'a> {
    fn of(group: &KeyGroup<'a>) -> Option<Pieces<'a>> {
        let mut pieces = BTreeSet::new();
        for op in group.ops() {
            if matches!(op.verb(), "append" | "write") {
                let piece = text(op.input())?;
                let nothing = piece.is_empty();
                if nothing && op.verb() == "append" {
                    return None;
                }
                pieces.extend((!nothing).then_some(piece));
            }
        }
        let pieces: Vec<&str> = pieces.into_iter().collect();
        // In sorted order, a piece is directly followed by those that begin with it.
        let clash = pieces.windows(2).any(|pair| pair[1].starts_with(pair[0]));
        (!clash).then_some(Pieces(pieces))
    }

    fn split(&self, value: &Value) -> Option<Value> {
        let whole = text(value)?;
        let (mut list, mut rest) = (Vec::new(), whole);
        while !rest.is_empty() {
            // Only the last piece that is not greater than the rest can be its prefix.
            let at = self.0.partition_point(|piece| *piece <= rest);
            let piece = at.checked_sub(1).map(|at| self.0[at]);
            let Some(piece) = piece.filter(|piece| rest.starts_with(*piece)) else {
                return Some(Value::from(vec![Value::str(whole)]));
            };
            list.push(Value::str(piece));
            rest = &rest[piece.len()..];
        }
        Some(Value::from(list))
    }
}

fn non_empty(text: &str) -> Option<Value> {
    (!text.is_empty()).then(|| Value::str(text))
}

fn text(value: &Value) -> Option<&str> {
    if value.is_null() { Some("") } else { value.as_str() }
}

/// Checks one string by the search.
pub(super) fn check(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    let read = |op: &OpView<'_>| -> Result<Option<InputOutput<AppendString>>, Unknown> {
        let owned = |value| text(value).map(str::to_owned);
        Ok(match (op.verb(), outcome(op)) {
            (_, EventType::Fail) | ("read", EventType::Info | EventType::Invoke) => None,
            ("read", EventType::Ok) => {
                let seen = op.output().and_then(owned);
                let seen = seen.ok_or_else(|| malformed_output(op, "a string"))?;
                Some((StringInput::Get, Some(Some(seen))))
            }
            ("append", _) => {
                let piece = owned(op.input()).ok_or_else(|| malformed_input(op, "a string"))?;
                Some((StringInput::Append(piece), Some(None)))
            }
            ("write", _) => {
                let text = owned(op.input()).ok_or_else(|| malformed_input(op, "a string"))?;
                Some((StringInput::Put(text), Some(None)))
            }
            _ => return Err(unsupported(op, "a string")),
        })
    };
    check_as(context, &AppendString, read, |text| json!(text))
}
