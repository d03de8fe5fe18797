//! Objects with a small state: one element of a set, a counter, locks, and a semaphore.

use super::{Effect, Model};

/// Whether one element is in a set. The elements of a set do not affect each other.
#[derive(Clone, Copy, Debug)]
pub struct Membership;

/// The operations on one element of a set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MembershipInput {
    /// Adds the element.
    Add,
    /// Removes the element.
    Remove,
    /// Returns whether the element is in the set.
    Contains,
}

/// The results of operations on one element.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MembershipOutput {
    /// The element was added or removed; it is unknown whether it was in the set before.
    Done,
    /// The element was in the set before the call.
    Present,
    /// The element was not in the set before the call.
    Absent,
}

impl Model for Membership {
    type State = bool;
    type Input = MembershipInput;
    type Output = MembershipOutput;
    type Next = Option<bool>;

    fn initial(&self) -> bool {
        false
    }

    fn step(&self, present: &bool, input: &Self::Input, seen: Option<&Self::Output>) -> Self::Next {
        let possible = match seen {
            Some(MembershipOutput::Present) => *present,
            Some(MembershipOutput::Absent) => !present,
            Some(MembershipOutput::Done) => *input != MembershipInput::Contains,
            None => true,
        };
        possible.then_some(match input {
            MembershipInput::Add => true,
            MembershipInput::Remove => false,
            MembershipInput::Contains => *present,
        })
    }

    fn effect(&self, input: &MembershipInput, output: Option<&MembershipOutput>) -> Effect {
        use MembershipInput::{Add, Contains, Remove};
        use MembershipOutput::{Absent, Done, Present};
        match (input, output) {
            (Contains, _) | (Add, Some(Present)) | (Remove, Some(Absent)) => Effect::Observes,
            (Add | Remove, None | Some(Done)) => Effect::Overwrites,
            (Add, Some(Absent)) | (Remove, Some(Present)) => Effect::Updates,
        }
    }
}

/// A counter that starts at 0.
#[derive(Clone, Copy, Debug)]
pub struct Counter;

/// The operations of a counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CounterInput {
    /// Adds a number, which may be negative.
    Add(i64),
    /// Reads the value.
    Read,
}

impl Model for Counter {
    /// The sum, which may temporarily exceed the range of 64 bits.
    type State = i128;
    type Input = CounterInput;
    /// The value that was read, or the value after an addition if it was returned.
    type Output = Option<i64>;
    type Next = Option<i128>;

    fn initial(&self) -> i128 {
        0
    }

    fn step(&self, state: &i128, input: &CounterInput, output: Option<&Option<i64>>) -> Self::Next {
        let after = match input {
            // No history is long enough for 64-bit steps to exceed 128 bits.
            CounterInput::Add(delta) => state.checked_add(i128::from(*delta))?,
            CounterInput::Read => *state,
        };
        output.copied().flatten().is_none_or(|sum| i128::from(sum) == after).then_some(after)
    }

    fn effect(&self, input: &CounterInput, _: Option<&Option<i64>>) -> Effect {
        match input {
            CounterInput::Read | CounterInput::Add(0) => Effect::Observes,
            CounterInput::Add(_) => Effect::Updates,
        }
    }
}

/// A lock that any client may release.
#[derive(Clone, Copy, Debug)]
pub struct Mutex;

/// The operations of a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MutexInput {
    /// Acquires the lock; possible only while it is free.
    Acquire,
    /// Releases the lock; possible only while it is held.
    Release,
}

impl Model for Mutex {
    /// Whether the lock is held.
    type State = bool;
    type Input = MutexInput;
    type Output = ();
    type Next = Option<bool>;

    fn initial(&self) -> bool {
        false
    }

    fn step(&self, held: &bool, input: &MutexInput, _: Option<&()>) -> Option<bool> {
        match input {
            MutexInput::Acquire => (!held).then_some(true),
            MutexInput::Release => held.then_some(false),
        }
    }
}

/// A lock that only its holder may release. Inputs include the client.
#[derive(Clone, Copy, Debug)]
pub struct OwnedLock;

impl Model for OwnedLock {
    /// The client that holds the lock.
    type State = Option<u64>;
    type Input = (u64, MutexInput);
    type Output = ();
    type Next = Option<Option<u64>>;

    fn initial(&self) -> Option<u64> {
        None
    }

    fn step(&self, holder: &Option<u64>, input: &Self::Input, _: Option<&()>) -> Self::Next {
        match *input {
            (client, MutexInput::Acquire) => holder.is_none().then_some(Some(client)),
            (client, MutexInput::Release) => (*holder == Some(client)).then_some(None),
        }
    }
}

/// A semaphore that initially has no permits.
#[derive(Clone, Copy, Debug)]
pub struct Semaphore;

/// The operations of a semaphore.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PermitInput {
    /// Adds this many permits.
    Release(u32),
    /// Takes this many permits at once, if they are available.
    Acquire(u32),
}

impl Model for Semaphore {
    type State = u64;
    type Input = PermitInput;
    /// Whether enough permits were available; true for a release.
    type Output = bool;
    type Next = Option<u64>;

    fn initial(&self) -> u64 {
        0
    }

    fn step(&self, permits: &u64, input: &PermitInput, taken: Option<&bool>) -> Option<u64> {
        let left = match *input {
            PermitInput::Release(count) => return permits.checked_add(count.into()),
            PermitInput::Acquire(count) => permits.checked_sub(count.into()),
        };
        taken.is_none_or(|taken| *taken == left.is_some()).then_some(left.unwrap_or(*permits))
    }

    fn effect(&self, input: &PermitInput, taken: Option<&bool>) -> Effect {
        match (input, taken) {
            (PermitInput::Acquire(_), Some(false)) => Effect::Observes,
            _ => Effect::Updates,
        }
    }
}
