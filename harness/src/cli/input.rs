//! The options that say what a history file leaves unsaid.

use crate::checking::as_recorded;
use crate::checking::load::LoadedHistory;
use crate::usage::usage_error;
use anyhow::Result;
use quorate_checkers::format::Format;
use quorate_checkers::history::EventView;
use quorate_checkers::value::Value;
use quorate_targets::names::UnknownName;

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
    pub(super) fn apply(&self, loaded: &mut LoadedHistory) -> Result<()> {
        let Some(text) = self.initial.as_deref() else { return Ok(()) };
        let (value, history) = (initial_value(text)?, &mut loaded.history);
        // An `init` has replaced whatever the object held before.
        let is_setup =
            |it: EventView<'_>| it.f().as_str() == "init" && it.value() == history.initial();
        if !history.initial().is_null() && history.nemesis().any(is_setup) {
            if value != *history.initial() {
                let note = "`init` sets the initial value, and replaces --initial";
                loaded.notes.push(note.to_owned());
            }
            history.set_from_start();
            return Ok(());
        }
        let is_null = history.zero_is_null && value == Value::Int(0);
        let value = if is_null { Value::Null } else { as_recorded(&value, text, history) };
        if !history.initial().is_null() && value != *history.initial() {
            loaded.notes.push("--initial replaces the initial value of the file".to_owned());
        }
        history.set_initial(value);
        Ok(())
    }
}

/// Returns the format with this name.
pub(super) fn format_named(name: &str) -> Result<Format, UnknownName> {
    Format::from_name(name)
        .ok_or_else(|| UnknownName::new("format", name, Format::ALL.into_iter().map(Format::name)))
}

/// Parses `--initial`. Plain words are strings, because shells remove the quotes around them.
fn initial_value(text: &str) -> Result<Value> {
    const LOOKALIKES: [&str; 6] = ["nil", "none", "null", "undefined", "true", "false"];
    match Value::from_json(text) {
        Some(value) => Ok(value),
        None if text.parse::<f64>().is_ok() && text.contains(char::is_numeric) => {
            Err(usage_error(format!("--initial {text} is not a JSON number, or is too large")))
        }
        None if LOOKALIKES.iter().any(|it| it.eq_ignore_ascii_case(text))
            || text.contains(['[', '{', ','])
            || text.starts_with('(') =>
        {
            Err(usage_error(format!(
                "--initial {text} is not JSON; write it like null, false or '[\"a\",\"b\"]', with \
                 the quotes"
            )))
        }
        None => Ok(Value::str(text)),
    }
}
