//! Ends a generator after a duration.

use super::{Context, Generator, Next, after, earlier};
use quorate_checkers::history::{Event, Nanos};
use std::time::Duration;

/// The generator that [`Combine::time_limit`](super::Combine::time_limit) returns.
#[derive(Clone, Debug)]
pub struct TimeLimit<G> {
    pub(super) generator: G,
    pub(super) length: Duration,
    pub(super) end: Option<Nanos>,
}

impl<G: Generator> Generator for TimeLimit<G> {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        if self.length.is_zero() || self.end.is_some_and(|end| context.time >= end) {
            return Next::Done;
        }
        match self.generator.next(context, allowed) {
            // Ask again at the end, to return `Done`.
            Next::Pending(at) => Next::Pending(earlier(at, self.end)),
            op @ Next::Op { .. } => {
                self.end.get_or_insert(after(context.time, self.length));
                op
            }
            Next::Done => Next::Done,
        }
    }

    fn update(&mut self, context: &Context<'_>, thread: usize, event: &Event) {
        self.generator.update(context, thread, event);
    }
}
