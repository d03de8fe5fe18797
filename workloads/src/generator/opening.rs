//! Prepares the database with one operation before the load begins.

use super::source::RoundRobin;
use super::{Context, Generator, Invocation, Next, after};
use quorate_checkers::history::{Event, EventType, Nanos};
use std::time::Duration;

/// The generator that [`opening`] returns.
pub struct Opening<G> {
    operation: Invocation,
    gap: Duration,
    due: Option<Nanos>,
    turn: RoundRobin,
    /// Whether an attempt is in flight.
    is_running: bool,
    is_open: bool,
    load: G,
}

/// Repeats an operation until it succeeds, then runs `load`. There is one attempt at a time, and
/// they begin at least `gap` apart. A late attempt does not delay later ones, which catch up.
pub fn opening<G: Generator>(operation: Invocation, gap: Duration, load: G) -> Opening<G> {
    let turn = RoundRobin::default();
    Opening { operation, gap, due: None, turn, is_running: false, is_open: false, load }
}

impl<G: Generator> Generator for Opening<G> {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        if self.is_open {
            return self.load.next(context, allowed);
        }
        let due = self.due.unwrap_or(context.time);
        if context.time < due {
            return Next::Pending(Some(due));
        }
        if self.is_running {
            return Next::Pending(None);
        }
        let Some(thread) = self.turn.take(allowed) else { return Next::Pending(None) };
        self.due = Some(after(due, self.gap));
        Next::Op { thread, invocation: self.operation.clone() }
    }

    fn update(&mut self, context: &Context<'_>, thread: usize, event: &Event) {
        if self.is_open {
            return self.load.update(context, thread, event);
        }
        self.is_running = event.kind == EventType::Invoke;
        self.is_open = event.kind == EventType::Ok;
    }
}
