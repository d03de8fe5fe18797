//! Enforces the time limit of a command.
//!
//! Searches look at the clock, and stop with what they have found. Reading, sorting and drawing do
//! not, and each of them could overlook the limit in a way of its own. So every step of a command
//! runs on a thread that is abandoned if it is late. It ends with the process.

use std::panic::resume_unwind;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// The beginning of the reason for "unknown" if a step was abandoned.
pub const LATE: &str = "The check reached its time limit";

/// How long after the limit the steps may still take, to report what a search has found.
const GRACE: Duration = Duration::from_secs(3);

/// The stack of a step in bytes: as much as the main thread has.
const STACK: usize = 8 << 20;

/// The time by which a command must end.
#[derive(Clone, Copy, Debug)]
pub struct Deadline {
    begun: Instant,
    limit: Duration,
}

impl Deadline {
    /// Returns the deadline at this time from now.
    pub fn after(limit: Duration) -> Deadline {
        Deadline { begun: Instant::now(), limit }
    }

    /// Returns the time that is left for searches.
    pub fn left(self) -> Duration {
        self.limit.saturating_sub(self.begun.elapsed())
    }

    /// Returns the result of a step, or `None` if it is late. The step then goes on in the
    /// background, so it must not print or write anything.
    pub fn run<T: Send + 'static>(self, step: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let left = self.limit.saturating_add(GRACE).checked_sub(self.begun.elapsed())?;
        let (done, result) = mpsc::channel();
        let thread =
            thread::Builder::new().stack_size(STACK).spawn(move || drop(done.send(step())));
        let thread = thread.expect("the system can start a thread");
        match result.recv_timeout(left) {
            Err(RecvTimeoutError::Disconnected) => resume_unwind(thread.join().err()?),
            other => other.ok(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_that_never_ends_is_abandoned_and_no_other_begins() {
        assert_eq!(Deadline::after(Duration::MAX).run(|| 7), Some(7));
        let (deadline, (_open, never)) = (Deadline::after(Duration::ZERO), mpsc::channel::<()>());
        assert_eq!(deadline.run(move || never.recv()), None);
        assert_eq!(deadline.run(|| 7), None);
    }
}
