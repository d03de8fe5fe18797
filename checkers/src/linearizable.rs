//! Linearizability: every operation seems to take effect at one moment between its invocation and
//! its completion.
//!
//! [`check`] decides a recorded [`History`](crate::history::History), key by key, and reports
//! which algorithm decided each.
//!
//! For a model of your own there are three functions: [`is_linearizable`] returns a bool,
//! [`verdict`] respects a budget, and [`explain`] adds evidence. They use a search that is exact
//! for any [`Model`]; pass the calls of each independent object separately. [`minimize`] finds a
//! small history that still fails, and [`staleness`] measures how stale reads were.

mod append;
mod by_model;
mod call;
mod container;
mod counter;
pub(crate) mod describe;
mod failure;
mod grow_only_set;
mod guess;
mod initial;
mod key;
mod kind;
mod lock;
mod longest_prefix;
mod meter;
mod minimize;
mod objects;
mod options;
mod precedence;
mod register;
mod report;
mod returns;
mod search;
mod semaphore;
mod set;
mod staleness;
mod strings;
mod transactional;
mod undeclared;
mod values;
mod variant;

pub use call::Call;
pub(crate) use describe::success;
pub use describe::{CHECKER, counted};
pub use guess::{check_each, guess, has_rows};
pub(crate) use initial::{filling, same_initial};
pub use key::Algorithm;
pub(crate) use key::SharedFacts;
pub use kind::ModelKind;
pub use longest_prefix::longest_prefix;
pub use minimize::{minimize, original};
pub(crate) use objects::{crashed_if_false, falling_tokens, outcome, unclear_tokens};
pub use options::{Options, Unknown};
pub use precedence::{Chain, NoOrder, NoPrecedence, Precedence, PrecedenceEdge};
pub use register::refusal;
pub(crate) use register::{linearizable_by_zones, no_other_value, old_and_new};
pub use report::check;
pub(crate) use returns::{Returns, returns};
pub use search::{Alternative, Failure, LinearizedCall};
pub use staleness::{Staleness, staleness};
pub(crate) use strings::{last_pieces, strip_any};
pub use undeclared::undeclared;
pub use variant::{Deadlines, Variant};

use crate::model::Model;
use meter::Meter;
use rayon::iter::{IntoParallelIterator, ParallelIterator};
use std::sync::atomic::AtomicU64;

/// The verdict on a list of calls.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Some order of the calls explains every result.
    Linearizable,
    /// No order does.
    Violation,
    /// The budget was exhausted, or the input is malformed.
    Unknown(Unknown),
}

/// A verdict with its evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation<S> {
    /// The verdict.
    pub outcome: Outcome,
    /// Why there is no order, if there is none and the budget allowed the search to explain it.
    /// Its indices are positions in the list of calls.
    pub failure: Option<Failure<S>>,
}

impl<S> From<Outcome> for Explanation<S> {
    fn from(outcome: Outcome) -> Self {
        Explanation { outcome, failure: None }
    }
}

/// Returns whether `calls` are linearizable, without limits. Also returns false if that cannot be
/// decided (more than 1024 calls open at once, or a model that breaks its contract); use
/// [`verdict`] to distinguish these cases.
pub fn is_linearizable<M: Model>(model: &M, calls: &[Call<M::Input, M::Output>]) -> bool {
    let unlimited = Options { steps: u64::MAX, bytes: usize::MAX, ..Options::default() };
    verdict(model, calls, &unlimited) == Outcome::Linearizable
}

/// Decides within a budget whether `calls` are linearizable.
pub fn verdict<M: Model>(
    model: &M,
    calls: &[Call<M::Input, M::Output>],
    options: &Options<'_>,
) -> Outcome {
    run(model, calls, options, false).outcome
}

/// Decides within a budget whether `calls` are linearizable, and explains why not.
pub fn explain<M: Model>(
    model: &M,
    calls: &[Call<M::Input, M::Output>],
    options: &Options<'_>,
) -> Explanation<M::State> {
    run(model, calls, options, true)
}

fn run<M: Model>(
    model: &M,
    calls: &[Call<M::Input, M::Output>],
    options: &Options<'_>,
    evidence: bool,
) -> Explanation<M::State> {
    if let Some(at) =
        calls.iter().position(|call| call.complete.is_some_and(|end| end < call.invoke))
    {
        let why = Unknown::Input(format!("call {at} completes before it is invoked"));
        return Outcome::Unknown(why).into();
    }
    let budget = AtomicU64::new(options.steps);
    search::search(model, calls, &[], &mut Meter::new(options, &budget, options.bytes), evidence)
}

/// Applies `work` to all items in parallel, on as many threads as the options allow. Each thread
/// with work gets an equal share of the memory budget.
pub(crate) fn in_parallel<T: Send, R: Send>(
    options: &Options<'_>,
    items: Vec<T>,
    work: impl Fn(T, usize) -> R + Sync,
) -> Vec<R> {
    let is_parallel = options.threads != 1 && items.len() > 1;
    let threads = options.threads.min(items.len());
    let start = || rayon::ThreadPoolBuilder::new().num_threads(threads).build();
    // If no thread can be started, the work is done on this one.
    let Some(Ok(pool)) = is_parallel.then(start) else {
        return items.into_iter().map(|item| work(item, options.bytes)).collect();
    };
    let share = options.bytes / pool.current_num_threads().clamp(1, items.len());
    pool.install(|| items.into_par_iter().map(|item| work(item, share)).collect())
}
