//! A set that only grows and is read as a whole. Its elements are represented by numbers.

use super::{Effect, Model};

/// A set that is initially empty.
#[derive(Clone, Copy, Debug)]
pub struct GrowingSet;

/// The operations of a growing set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum GrowingInput {
    /// Adds an element.
    Add(u32),
    /// Reads all elements.
    Read,
}

impl Model for GrowingSet {
    /// The elements, in ascending order.
    type State = Vec<u32>;
    type Input = GrowingInput;
    /// For a read, all elements in ascending order.
    type Output = Option<Vec<u32>>;
    type Next = Option<Vec<u32>>;

    fn initial(&self) -> Vec<u32> {
        Vec::new()
    }

    fn step(&self, set: &Vec<u32>, input: &Self::Input, seen: Option<&Self::Output>) -> Self::Next {
        let mut after = set.clone();
        if let GrowingInput::Add(element) = input
            && let Err(place) = after.binary_search(element)
        {
            after.insert(place, *element);
        }
        seen.and_then(Option::as_ref).is_none_or(|seen| *seen == after).then_some(after)
    }

    fn effect(&self, input: &GrowingInput, _: Option<&Option<Vec<u32>>>) -> Effect {
        match input {
            GrowingInput::Read => Effect::Observes,
            GrowingInput::Add(_) => Effect::Updates,
        }
    }

    fn state_bytes(&self, state: &Vec<u32>) -> usize {
        size_of::<Vec<u32>>() + state.capacity() * size_of::<u32>()
    }
}
