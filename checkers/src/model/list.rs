//! A list with appends, and reads and writes of the whole list.

use super::{Effect, Model};
use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;

/// A list that is initially empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct AppendList<V>(PhantomData<fn(V)>);

impl<V> AppendList<V> {
    /// Returns the model of a list.
    pub fn new() -> AppendList<V> {
        AppendList(PhantomData)
    }
}

/// The operations of a list.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ListInput<V> {
    /// Appends an element.
    Append(V),
    /// Reads all elements.
    Read,
    /// Replaces all elements.
    Write(Vec<V>),
}

/// The results of list operations.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ListOutput<V> {
    /// The append or the write succeeded.
    Done,
    /// A read returned these elements.
    Seen(Vec<V>),
}

impl<V: Clone + Eq + Hash + Debug + Send + Sync> Model for AppendList<V> {
    type State = Vec<V>;
    type Input = ListInput<V>;
    type Output = ListOutput<V>;
    type Next = Option<Vec<V>>;

    fn initial(&self) -> Vec<V> {
        Vec::new()
    }

    fn step(&self, old: &Vec<V>, input: &Self::Input, output: Option<&Self::Output>) -> Self::Next {
        use ListInput::{Append, Read, Write};
        use ListOutput::{Done, Seen};
        match (input, output) {
            (Append(item), Some(Done) | None) => Some([old, std::slice::from_ref(item)].concat()),
            (Write(new), Some(Done) | None) => Some(new.clone()),
            (Read, Some(Seen(seen))) => (seen == old).then(|| old.clone()),
            (Read, None) => Some(old.clone()),
            (Read, Some(Done)) | (_, Some(Seen(_))) => None,
        }
    }

    fn effect(&self, input: &ListInput<V>, output: Option<&ListOutput<V>>) -> Effect {
        match (input, output) {
            (ListInput::Read, _) => Effect::Observes,
            (ListInput::Write(_), Some(ListOutput::Done) | None) => Effect::Overwrites,
            _ => Effect::Updates,
        }
    }

    fn state_bytes(&self, state: &Vec<V>) -> usize {
        size_of::<Vec<V>>() + state.len() * size_of::<V>()
    }
}
