//! Sources create operations. All other generators wrap or join them.
//!
//! A source uses the free threads in turn. At a low rate nearly all threads are free, and always
//! using the first one would send all requests to one node. This needs no random numbers.

use super::{Context, Generator, Invocation, Next};

/// Chooses threads in turn: the next free one after the one that was chosen last.
#[derive(Clone, Debug, Default)]
pub struct RoundRobin {
    from: usize,
}

impl RoundRobin {
    /// Returns the next thread among `allowed`, which must be in ascending order; `None` if there
    /// are none. Costs O(log threads).
    pub fn take(&mut self, allowed: &[usize]) -> Option<usize> {
        let behind = allowed.partition_point(|thread| *thread < self.from);
        let thread = *allowed.get(behind).or_else(|| allowed.first())?;
        self.from = thread + 1;
        Some(thread)
    }
}

/// A source that calls a function for each operation; see [`from_fn`].
#[derive(Clone, Debug)]
pub struct FromFn<F> {
    make: F,
    turn: RoundRobin,
    done: bool,
}

/// Creates operations with a function until it returns `None`. The function is called exactly
/// once for each operation, with the free thread that takes it.
///
/// So the source only notices that it is done when it is asked with a free thread.
pub fn from_fn<F: FnMut(&Context<'_>, usize) -> Option<Invocation> + Send>(make: F) -> FromFn<F> {
    FromFn { make, turn: RoundRobin::default(), done: false }
}

impl<F: FnMut(&Context<'_>, usize) -> Option<Invocation> + Send> Generator for FromFn<F> {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        if self.done {
            return Next::Done;
        }
        let Some(thread) = self.turn.take(allowed) else { return Next::Pending(None) };
        let invocation = (self.make)(context, thread);
        self.done = invocation.is_none();
        invocation.map_or(Next::Done, |invocation| Next::Op { thread, invocation })
    }
}
