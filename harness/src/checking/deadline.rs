//! Enforces the time limit of a command.
//!
//! Searches look at the clock, and stop with what they have found. Reading, sorting and drawing do
//! not, and each of them could overlook the limit in a way of its own. So every step of a command
//! runs on a thread that is abandoned if it is late. It ends with the process.

use std::convert::Infallible;
use std::panic::resume_unwind;
use std::sync::mpsc::{self, Receiver, RecvError, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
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
        self.with_grace()?;
        self.wait(start(step))
    }

    /// Runs a first step like [`Deadline::run`], and returns the deadline with its result. The
    /// clock starts when the step drops its [`Pause`].
    pub(super) fn begin<T: Send + 'static>(
        limit: Duration,
        step: impl FnOnce(Pause) -> T + Send + 'static,
    ) -> (Option<T>, Deadline) {
        let (pause, resumed) = mpsc::channel();
        let started = start(move || step(pause));
        let Err(RecvError) = resumed.recv();
        let deadline = Deadline::after(limit);
        (deadline.wait(started), deadline)
    }

    fn with_grace(self) -> Option<Duration> {
        self.limit.saturating_add(GRACE).checked_sub(self.begun.elapsed())
    }

    fn wait<T>(self, (thread, result): (JoinHandle<()>, Receiver<T>)) -> Option<T> {
        match result.recv_timeout(self.with_grace()?) {
            Err(RecvTimeoutError::Disconnected) => resume_unwind(thread.join().err()?),
            other => other.ok(),
        }
    }
}

/// Keeps the clock of [`Deadline::begin`] from starting while it exists.
pub(super) type Pause = Sender<Infallible>;

fn start<T: Send + 'static>(
    step: impl FnOnce() -> T + Send + 'static,
) -> (JoinHandle<()>, Receiver<T>) {
    let (done, result) = mpsc::channel();
    let thread = thread::Builder::new().stack_size(STACK).spawn(move || drop(done.send(step())));
    (thread.expect("the system can start a thread"), result)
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

    #[test]
    fn only_the_time_after_a_pause_counts() {
        let wait = |_pause| {
            thread::sleep(Duration::from_millis(50));
            Instant::now()
        };
        let (resumed, deadline) = Deadline::begin(Duration::MAX, wait);
        assert!(deadline.begun >= resumed.unwrap());
        let (_open, never) = mpsc::channel::<()>();
        let parse = move |pause| {
            drop(pause);
            never.recv()
        };
        assert_eq!(Deadline::begin(Duration::ZERO, parse).0, None);
    }
}
