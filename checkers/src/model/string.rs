//! A string with appends, and reads and writes of the whole string.

use super::{Effect, Model};

/// A string that is initially empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct AppendString;

/// The operations of a string.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum StringInput {
    /// Appends this text.
    Append(String),
    /// Replaces the whole string.
    Put(String),
    /// Reads the string.
    Get,
}

impl Model for AppendString {
    type State = String;
    type Input = StringInput;
    /// The string that was read; `None` if the result is unknown or there is none.
    type Output = Option<String>;
    type Next = Option<String>;

    fn initial(&self) -> String {
        String::new()
    }

    fn step(&self, state: &String, input: &StringInput, seen: Option<&Self::Output>) -> Self::Next {
        match (input, seen) {
            (StringInput::Append(piece), _) => Some(format!("{state}{piece}")),
            (StringInput::Put(text), _) => Some(text.clone()),
            (StringInput::Get, Some(Some(seen))) => (seen == state).then(|| state.clone()),
            (StringInput::Get, _) => Some(state.clone()),
        }
    }

    fn effect(&self, input: &StringInput, _: Option<&Option<String>>) -> Effect {
        match input {
            StringInput::Get => Effect::Observes,
            StringInput::Put(_) => Effect::Overwrites,
            StringInput::Append(_) => Effect::Updates,
        }
    }

    fn state_bytes(&self, state: &String) -> usize {
        size_of::<String>() + state.capacity()
    }
}
