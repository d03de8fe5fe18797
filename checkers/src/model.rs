//! Sequential specifications of objects: how an object behaves when only one client uses it.
//!
//! Linearizability compares a concurrent history with a sequential specification (Herlihy and
//! Wing, "Linearizability: a correctness condition for concurrent objects", 1990). A [`Model`] is
//! this specification as a pure function from a state, an input and an output to the states that
//! may follow. If no state follows, the output is impossible in that state. Deterministic models
//! return at most one state, non-deterministic ones several.
//!
//! A custom type takes a dozen lines:
//!
//! ```
//! use quorate_checkers::linearizable::{is_linearizable, Call};
//! use quorate_checkers::model::Model;
//!
//! /// A ticket dispenser: each call returns the next number.
//! struct Tickets;
//!
//! impl Model for Tickets {
//!     type State = u32;
//!     type Input = ();
//!     type Output = u32;
//!     type Next = Option<u32>;
//!
//!     fn initial(&self) -> u32 {
//!         0
//!     }
//!
//!     fn step(&self, sold: &u32, _: &(), ticket: Option<&u32>) -> Option<u32> {
//!         ticket.is_none_or(|ticket| ticket == sold).then_some(sold + 1)
//!     }
//! }
//!
//! // Two clients at once: process 0 asked first and got the second ticket. That is fine.
//! let overlapping = [Call::new(0, (), 0, 1, 3), Call::new(1, (), 1, 0, 2)];
//! assert!(is_linearizable(&Tickets, &overlapping));
//!
//! // One after the other: the second client got a ticket that was gone.
//! let twice = [Call::new(0, (), 0, 0, 1), Call::new(1, (), 2, 0, 3)];
//! assert!(!is_linearizable(&Tickets, &twice));
//! ```

mod container;
mod growing;
mod list;
mod register;
mod registers;
mod small;
mod string;

pub use container::{ContainerInput, ContainerOutput, PriorityQueue, Queue, Stack, UnorderedQueue};
pub use growing::{GrowingInput, GrowingSet};
pub use list::{AppendList, ListInput, ListOutput};
pub use register::{Register, RegisterInput, RegisterOutput};
pub use registers::{Access, Registers};
pub use small::{
    Counter, CounterInput, Membership, MembershipInput, MembershipOutput, Mutex, MutexInput,
    OwnedLock, PermitInput, Semaphore,
};
pub use string::{AppendString, StringInput};

use std::fmt::Debug;
use std::hash::Hash;

/// The sequential specification of an object, as a pure function.
///
/// Implementations must be pure. Results are cached, so a `step` that returns different results
/// for equal arguments makes every verdict worthless.
pub trait Model: Sync {
    /// The complete state of the object.
    type State: Clone + Eq + Hash + Debug + Send + Sync;
    /// An operation with its arguments.
    type Input: Eq + Hash + Debug + Sync;
    /// The result of an operation.
    type Output: Eq + Hash + Debug + Sync;
    /// The possible next states: `Option<State>` for a deterministic object, `Vec<State>` for a
    /// non-deterministic one.
    type Next: IntoIterator<Item = Self::State>;

    /// Returns the state before the first operation.
    fn initial(&self) -> Self::State;

    /// Returns the possible states after `input` returned `output` in `state`; none if that
    /// output is impossible there. Without an output, the result is unknown, and any result is
    /// possible.
    fn step(
        &self,
        state: &Self::State,
        input: &Self::Input,
        output: Option<&Self::Output>,
    ) -> Self::Next;

    /// Returns the effect of a call on the state, which allows the search to skip work. The
    /// default is always correct.
    fn effect(&self, input: &Self::Input, output: Option<&Self::Output>) -> Effect {
        let _ = (input, output);
        Effect::Updates
    }

    /// Returns another input that can do everything this one can if the results are unknown, as a
    /// write can for a compare-and-set to the same value. Of two crashed calls, the search then
    /// prefers to use the weaker one and to keep the stronger one for later. The default `None` is
    /// always correct.
    fn stronger_input(&self, input: &Self::Input) -> Option<Self::Input> {
        let _ = input;
        None
    }

    /// Returns the approximate size of a state in bytes, which counts against the memory budget
    /// of the search. Implement this if states own heap memory.
    fn state_bytes(&self, state: &Self::State) -> usize {
        size_of_val(state)
    }
}

/// The effect of a call on the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Effect {
    /// It never changes the state, such as a read or a refused compare-and-set.
    Observes,
    /// It is possible in every state, and the next state does not depend on the previous one,
    /// such as a plain write.
    Overwrites,
    /// Any other effect.
    Updates,
}
