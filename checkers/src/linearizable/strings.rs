//! Linearizability of strings with append, read and replace.
//!
//! If each string that is read or written can be split into the appended and written pieces in only
//! one way, it represents the list of its pieces, and the algorithm for lists decides. A read that
//! cannot be split becomes a list with one element that nobody added. Dynamic programming over the
//! positions of a string finds all ways to split it. Cost: linear in the length of the strings
//! read, times the logarithm of the number of pieces, if few pieces are prefixes of each other. If
//! a string can be split in two ways, the search decides on the strings themselves.

use super::append::with_results;
use super::by_model::{InputOutput, check_as, malformed_input, malformed_output, unsupported};
use super::describe::success;
use super::key::{KeyContext, KeyReport};
use super::kind::ModelKind;
use super::objects::outcome;
use super::options::Unknown;
use crate::history::{EventType, History, KeyGroup, OpIndex, OpView};
use crate::model::{AppendString, StringInput};
use crate::value::{Name, Value};
use serde_json::json;
use std::collections::BTreeSet;
use std::iter::successors;

/// Replaces strings by lists of pieces, event by event, so indices stay the same. Also returns the
/// type of each key in the order of [`History::by_key`], or `None` if all remain strings.
pub(super) fn as_lists(history: &History) -> Option<(History, Vec<ModelKind>)> {
    let (mut events, mut kinds) = (history.events().to_vec(), Vec::new());
    for lists in history.by_key().groups().map(|group| lists(&group)) {
        kinds.push(if lists.is_some() { ModelKind::AppendList } else { ModelKind::AppendString });
        for (index, f, value) in lists.into_iter().flatten() {
            let event = &mut events[index.0 as usize];
            (event.f, event.value) = (f, value);
        }
    }
    kinds.contains(&ModelKind::AppendList).then_some(())?;
    Some((History::from_events(events).ok()?, kinds))
}

/// Returns the new names and values of the events of a key. Returns `None` if some string can be
/// split in several ways, or if some value is not a string.
fn lists(group: &KeyGroup<'_>) -> Option<Vec<(OpIndex, Name, Value)>> {
    let names: [Name; 3] = ["append", "read", "write"].map(Name::from);
    // Without appends, each string is a single piece.
    let appends = group.ops().any(|op| op.verb() == "append");
    let pieces = if appends { Pieces::of(group)? } else { Pieces(Vec::new()) };
    let mut events = Vec::new();
    for op in group.ops() {
        let name = names.iter().find(|name| name.as_str() == op.verb())?;
        let is_name = matches!(op.input(), Value::Keyword(_) | Value::Symbol(_));
        let is_other = |it: &Value| {
            it.as_str().is_some() && it != op.input() || matches!(it.as_list(), Some([_, ..]))
        };
        for event in [Some(op.invoke), op.complete].into_iter().flatten() {
            let value = match (name.as_str(), event.kind()) {
                // Pieces are strings, even if the text was a keyword or a symbol. A result such as
                // `[:a false]` would then no longer repeat its argument.
                ("append", EventType::Ok) if is_name && let Some(done) = success(&op) => {
                    Value::Bool(done)
                }
                ("append", _) if let Some(text) = event.value().as_str() => Value::str(text),
                ("append", _) => event.value().clone(),
                ("read", EventType::Ok) | ("write", EventType::Invoke) => {
                    pieces.split(event.value())?
                }
                ("write", _) if outcome(&op) != op.outcome => Value::Bool(false),
                ("write", _) if success(&op).is_none() && is_other(event.value()) => {
                    // The result must not seem to repeat the argument.
                    pieces.split(op.input()).filter(|it| it != event.value())?;
                    event.value().clone()
                }
                _ => Value::Null,
            };
            events.push((event.index, name.clone(), value));
        }
    }
    Some(events)
}

/// Returns the pieces of the last string that was read from a key, if they are certain.
pub(crate) fn last_pieces(group: &KeyGroup<'_>) -> Option<Value> {
    text(group.history().initial()).filter(|initial| initial.is_empty())?;
    let reads = group.ops().filter(|op| op.verb() == "read");
    let last = reads.filter_map(|op| op.output().filter(|it| it.as_str().is_some())).last()?;
    Pieces::of(group)?.split(last)
}

/// Returns a function that removes the longest of these pieces with which a text ends.
pub(crate) fn strip_any<'a>(
    pieces: impl Iterator<Item = &'a Value>,
) -> impl Fn(&str) -> Option<&str> {
    let pieces: BTreeSet<&str> = pieces.filter_map(Value::as_str).collect();
    let lengths: BTreeSet<usize> = pieces.iter().map(|piece| piece.len()).collect();
    move |text| {
        let mut cuts = lengths.range(1..).rev().filter_map(|it| text.len().checked_sub(*it));
        cuts.find_map(|at| text.get(..at).filter(|_| pieces.contains(&text[at..])))
    }
}

/// The pieces of which strings are made, sorted. Each has the index of the longest other piece
/// with which it begins.
struct Pieces<'a>(Vec<(&'a str, Option<usize>)>);

impl<'a> Pieces<'a> {
    fn of(group: &KeyGroup<'a>) -> Option<Pieces<'a>> {
        let mut pieces = BTreeSet::new();
        for op in group.ops().filter(|op| matches!(op.verb(), "append" | "write")) {
            let piece = text(op.input()).filter(|it| !it.is_empty() || op.verb() == "write")?;
            pieces.extend((!piece.is_empty()).then_some(piece));
        }
        let mut this = Pieces(Vec::with_capacity(pieces.len()));
        for piece in pieces {
            let prefix = this.prefixes(piece).next();
            this.0.push((piece, prefix));
        }
        Some(this)
    }

    /// Returns the indices of the pieces with which a text begins, the longest first. Each of them
    /// is a prefix of the last piece that is not greater than the text.
    fn prefixes(&self, text: &str) -> impl Iterator<Item = usize> {
        let last = self.0.partition_point(|(piece, _)| *piece <= text).checked_sub(1);
        successors(last, |at| self.0[*at].1).filter(|at| text.starts_with(self.0[*at].0))
    }

    /// Returns the pieces of a string; `None` if it can be split in several ways.
    fn split(&self, value: &Value) -> Option<Value> {
        let whole = text(value)?;
        // The positions at which a sequence of pieces ends, in ascending order. Each has the index
        // of the cut before it, and whether only one sequence leads there.
        let (mut cuts, mut from) = (vec![(0, 0, true)], 0);
        while let Some(&(begin, _, is_unique)) = cuts.get(from) {
            for piece in self.prefixes(&whole[begin..]) {
                let end = begin + self.0[piece].0.len();
                match cuts[from..].binary_search_by_key(&end, |(end, ..)| *end) {
                    Ok(at) => cuts[from + at].2 = false,
                    Err(at) => cuts.insert(from + at, (end, from, is_unique)),
                }
            }
            from += 1;
        }
        let (mut end, mut before, is_unique) = cuts[cuts.len() - 1];
        if end < whole.len() {
            return Some(Value::from(vec![Value::str(whole)]));
        }
        let mut list = Vec::new();
        while end > 0 {
            list.push(Value::str(&whole[cuts[before].0..end]));
            (end, before, _) = cuts[before];
        }
        list.reverse();
        is_unique.then(|| Value::from(list))
    }
}

fn text(value: &Value) -> Option<&str> {
    if value.is_null() { Some("") } else { value.as_str() }
}

/// Checks one string by the search.
pub(super) fn check(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    let reads = context.group.ops().filter(|op| op.verb() == "read");
    let mut texts: Vec<&str> = reads.filter_map(|op| op.output()?.as_str()).collect();
    texts.sort_unstable_by(|one, other| other.cmp(one));
    texts.dedup_by(|next, longer| longer.starts_with(*next));
    let is_read = |piece: &str| texts.iter().any(|text| text.contains(piece));
    let read = |op: &OpView<'_>| -> Result<Option<InputOutput<AppendString>>, Unknown> {
        let owned = |value| text(value).map(str::to_owned);
        let input = || owned(op.input()).ok_or_else(|| malformed_input(op, "a string"));
        Ok(match (op.verb(), outcome(op)) {
            (_, EventType::Fail) | ("read", EventType::Info | EventType::Invoke) => None,
            ("read", EventType::Ok) => {
                let seen = op.output().and_then(owned);
                let seen = seen.ok_or_else(|| malformed_output(op, "a string"))?;
                Some((StringInput::Get, Some(Some(seen))))
            }
            ("append", EventType::Ok) if op.input().is_null() => {
                return Err(malformed_input(op, "the text to append"));
            }
            // The search would try all orders of these.
            ("append", EventType::Info | EventType::Invoke) if !is_read(&input()?) => None,
            ("append", _) => Some((StringInput::Append(input()?), Some(None))),
            ("write", _) => Some((StringInput::Put(input()?), Some(None))),
            _ => return Err(unsupported(op, "a string")),
        })
    };
    let report = check_as(context, &AppendString, read, |text| json!(text))?;
    with_results(context, report, Value::is_success)
}
