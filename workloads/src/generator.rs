//! Generators decide which operation comes next. They are pure, and can be combined.
//!
//! A generator is asked for an operation whenever a thread may be free, and is informed of every
//! event. It never waits: if there is nothing to do yet, it returns [`Next::Pending`] with the time
//! of the next attempt. Calls that return `Pending` or `Done` do not affect later operations.
//! Returning `Op` means that the operation is invoked now, on the given thread.
//!
//! **Random choices belong to operations.** A generator draws random numbers only when it returns
//! an operation. Choices that are needed earlier, such as the time of the next operation, are
//! made together with the previous operation. So a generator that is asked more often still returns
//! the same operations in the same order, which makes runs repeatable.
//!
//! Generators start from [`source`]s. The methods of [`Combine`] wrap one generator:
//!
//! ```
//! use quorate_targets::seed::Seed;
//! use quorate_workloads::generator::{Combine, Invocation, source::from_fn};
//! use std::time::Duration;
//!
//! let load = from_fn(|_, _| Some(Invocation::new("read")))
//!     .stagger(Duration::from_millis(2), Seed(7))
//!     .time_limit(Duration::from_secs(20));
//! # let _ = load;
//! ```

pub mod opening;
pub mod source;
pub mod stagger;
pub mod time_limit;

use quorate_checkers::final_phase::key_text;
use quorate_checkers::history::{Event, Nanos, Process};
use quorate_checkers::value::{Name, Value};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use stagger::Stagger;
use std::ops::DerefMut;
use std::time::Duration;
use time_limit::TimeLimit;

/// Decides which operation comes next.
///
/// The caller repeats [`next`](Generator::next) until it returns no operation, and calls
/// [`update`](Generator::update) for each invocation before it asks again. After `Done` it need
/// not ask again, but may still report events of operations in flight.
pub trait Generator: Send {
    /// Returns the next operation for one of the threads in `allowed`, which are free and in
    /// ascending order.
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next;

    /// Reports an invocation or completion on a thread, whichever generator it came from. The
    /// event has the process that invoked the operation, even if its `info` has already ended
    /// that process.
    fn update(&mut self, _context: &Context<'_>, _thread: usize, _event: &Event) {}
}

/// The answer of a generator.
#[derive(Clone, Debug, PartialEq)]
pub enum Next {
    /// Invoke this operation now on this thread, which is free.
    Op {
        /// The thread, an index into [`Context::threads`].
        thread: usize,
        /// The operation.
        invocation: Invocation,
    },
    /// There is no operation now. Ask again after every event, and at this time at the latest.
    Pending(Option<Nanos>),
    /// There are no more operations.
    Done,
}

/// The information that a generator may use.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// The current time.
    pub time: Nanos,
    /// The current process of each thread, whose number grows by multiples of the concurrency.
    /// A thread runs one operation at a time. The number and order of threads never change. Thread
    /// `i` talks to node `i mod n`.
    pub threads: &'a [Process],
}

/// An operation to be invoked by a process.
#[derive(Clone, Debug, PartialEq)]
pub struct Invocation {
    /// The operation's name.
    pub f: Name,
    /// The object that it acts on.
    pub key: Option<Value>,
    /// The argument.
    pub value: Value,
    /// The node that it is sent to; by default that of the thread.
    pub node: Option<NodeId>,
}

impl Invocation {
    /// Creates an operation without key, argument or node.
    pub fn new(f: impl Into<Name>) -> Invocation {
        Invocation { f: f.into(), key: None, value: Value::Null, node: None }
    }

    /// Sets the key.
    #[must_use]
    pub fn key(mut self, key: impl Into<Value>) -> Invocation {
        self.key = Some(key.into());
        self
    }

    /// Sets the argument.
    #[must_use]
    pub fn value(mut self, value: impl Into<Value>) -> Invocation {
        self.value = value.into();
        self
    }

    /// Sets the node that it is sent to.
    #[must_use]
    pub fn at(mut self, node: NodeId) -> Invocation {
        self.node = Some(node);
        self
    }

    /// Returns the name of its key in targets, whose keys are strings: `7` becomes `"7"`.
    pub(crate) fn key_name(&self) -> String {
        self.key.as_ref().map_or_default(key_text)
    }
}

/// Boxes of generators and references to them are generators, too.
impl<P: DerefMut<Target: Generator> + Send> Generator for P {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        (**self).next(context, allowed)
    }

    fn update(&mut self, context: &Context<'_>, thread: usize, event: &Event) {
        (**self).update(context, thread, event);
    }
}

/// Methods that wrap a generator. The outermost wrapper is asked first: in
/// `g.stagger(gap, seed).time_limit(length)`, an operation that is not due keeps the limit waiting.
pub trait Combine: Generator + Sized {
    /// Puts the generator in a box, so that it can be joined with generators of other types.
    fn boxed(self) -> Box<dyn Generator>
    where
        Self: 'static,
    {
        Box::new(self)
    }

    /// Spaces operations randomly, on average `gap_mean` apart over all threads. The gaps are
    /// uniform between 0 and twice the mean. A mean of 0 has no effect.
    fn stagger(self, gap_mean: Duration, seed: Seed) -> Stagger<Self> {
        Stagger::new(self, gap_mean, seed)
    }

    /// Ends `length` after its first operation.
    fn time_limit(self, length: Duration) -> TimeLimit<Self> {
        TimeLimit { generator: self, length, end: None }
    }
}

impl<G: Generator> Combine for G {}

/// Returns the earlier of two times to ask again, where `None` means "only after an event".
pub(crate) fn earlier(a: Option<Nanos>, b: Option<Nanos>) -> Option<Nanos> {
    a.into_iter().chain(b).min()
}

/// Converts a duration to nanoseconds, at most `u64::MAX` (584 years).
pub(crate) fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Returns the time that is `duration` later, at most `u64::MAX` nanoseconds.
pub fn after(time: Nanos, duration: Duration) -> Nanos {
    Nanos(time.0.saturating_add(nanos(duration)))
}
