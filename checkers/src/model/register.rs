//! A single value with reads, writes, and compare-and-set.

use super::{Effect, Model};
use std::fmt::Debug;
use std::hash::Hash;

/// A register with read, write, and compare-and-set.
#[derive(Clone, Debug)]
pub struct Register<V> {
    /// The value before the first write.
    pub initial: V,
}

/// The operations of a register.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum RegisterInput<V> {
    /// Reads the value.
    Read,
    /// Replaces the value.
    Write(V),
    /// Replaces the value if it equals `old`.
    Cas {
        /// The expected value.
        old: V,
        /// The new value.
        new: V,
    },
}

/// The results of register operations.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum RegisterOutput<V> {
    /// A read returned this value.
    Seen(V),
    /// The write or the compare-and-set took effect.
    Done,
    /// The compare-and-set found a value other than `old` and changed nothing.
    Refused,
}

impl<V: Clone + Eq + Hash + Debug + Send + Sync> Model for Register<V> {
    type State = V;
    type Input = RegisterInput<V>;
    type Output = RegisterOutput<V>;
    type Next = Option<V>;

    fn initial(&self) -> V {
        self.initial.clone()
    }

    fn step(&self, state: &V, input: &Self::Input, output: Option<&Self::Output>) -> Option<V> {
        use RegisterInput::{Cas, Read, Write};
        use RegisterOutput::{Done, Refused, Seen};
        match (input, output) {
            (Read, Some(Seen(value))) => (value == state).then(|| state.clone()),
            (Read, None) => Some(state.clone()),
            (Write(value), Some(Done) | None) => Some(value.clone()),
            (Cas { old, new }, Some(Done)) => (old == state).then(|| new.clone()),
            (Cas { old, .. }, Some(Refused)) => (old != state).then(|| state.clone()),
            (Cas { old, new }, None) => Some(if old == state { new } else { state }.clone()),
            // The result of a different operation is never possible.
            (Read, Some(Done | Refused)) | (Write(_) | Cas { .. }, Some(_)) => None,
        }
    }

    fn effect(&self, input: &RegisterInput<V>, output: Option<&RegisterOutput<V>>) -> Effect {
        match (input, output) {
            (RegisterInput::Write(_), Some(RegisterOutput::Done) | None) => Effect::Overwrites,
            (RegisterInput::Read, _)
            | (RegisterInput::Cas { .. }, Some(RegisterOutput::Refused)) => Effect::Observes,
            _ => Effect::Updates,
        }
    }

    fn stronger_input(&self, input: &RegisterInput<V>) -> Option<RegisterInput<V>> {
        let RegisterInput::Cas { new, .. } = input else { return None };
        Some(RegisterInput::Write(new.clone()))
    }
}
