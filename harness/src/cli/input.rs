//! The options that say what a history file leaves unsaid.

use crate::usage::usage_error;
use anyhow::Result;
use quorate_checkers::format::Format;
use quorate_checkers::history::History;
use quorate_checkers::value::Value;
use quorate_targets::names::UnknownName;
use std::collections::BTreeSet;

// The options of all commands that check a file. A doc comment would replace their descriptions.
#[derive(clap::Args, Debug)]
pub(super) struct Input {
    /// The value that every object had at first, as JSON: `0`, `"text"` [default: null]
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    pub(super) initial: Option<String>,
    /// The format of a history file [default: by its extension and its first bytes]
    #[arg(long, value_name = "FORMAT", value_parser = format_named)]
    pub(super) from: Option<Format>,
}

impl Input {
    /// Declares the initial value of a history, if the user has named one.
    pub(super) fn apply(&self, history: &mut History) -> Result<()> {
        if let Some(value) = self.initial.as_deref().map(initial_value).transpose()? {
            let is_null = history.zero_is_null && value == Value::Int(0);
            history.set_initial(if is_null { Value::Null } else { as_recorded(&value, history) });
        }
        Ok(())
    }
}

/// Returns the value as the history spells it: with the [`alias`] of each part, if only that occurs.
fn as_recorded(value: &Value, history: &History) -> Value {
    let mut absent = BTreeSet::new();
    visit(value, &mut |part| absent.extend([part.clone(), alias(part)]));
    history.events().iter().for_each(|event| visit(event.value(), &mut |it| _ = absent.remove(it)));
    respell(value, &absent)
}

/// Returns what else a word of `--initial` may mean: JSON has no keywords, and shells remove quotes.
fn alias(value: &Value) -> Value {
    match value {
        Value::Str(text) => Value::Keyword(text.strip_prefix(':').unwrap_or(text).into()),
        Value::Int(number) => Value::str(number.to_string()),
        other => other.clone(),
    }
}

/// Calls `see` with each part of a value that is no collection, except the keys of maps.
fn visit(value: &Value, see: &mut impl FnMut(&Value)) {
    match (value.as_items(), value.as_map()) {
        (Some(items), _) => items.iter().for_each(|item| visit(item, see)),
        (_, Some(pairs)) => pairs.iter().for_each(|pair| visit(&pair.1, see)),
        _ => see(value),
    }
}

fn respell(value: &Value, absent: &BTreeSet<Value>) -> Value {
    match value {
        Value::List(items) => Value::List(items.iter().map(|it| respell(it, absent)).collect()),
        Value::Map(pairs) => {
            Value::Map(pairs.iter().map(|(key, it)| (key.clone(), respell(it, absent))).collect())
        }
        _ if absent.contains(value) && !absent.contains(&alias(value)) => alias(value),
        _ => value.clone(),
    }
}

/// Returns the format with this name.
pub(super) fn format_named(name: &str) -> Result<Format, UnknownName> {
    Format::from_name(name)
        .ok_or_else(|| UnknownName::new("format", name, Format::ALL.into_iter().map(Format::name)))
}

/// Parses `--initial`. Plain words are strings, because shells remove the quotes around them.
fn initial_value(text: &str) -> Result<Value> {
    match Value::from_json(text) {
        Some(value) => Ok(value),
        None if text.parse::<f64>().is_ok() && text.contains(char::is_numeric) => {
            Err(usage_error(format!("--initial {text} is not a JSON number, or is too large")))
        }
        None if text == "nil" || text.contains(['[', '{']) => Err(usage_error(format!(
            "--initial {text} is not JSON; write it like null or '[\"a\",\"b\"]', with the quotes"
        ))),
        None => Ok(Value::str(text)),
    }
}
