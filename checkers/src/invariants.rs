//! Invariants: properties that every history of a workload must have, whatever the order of its
//! operations.
//!
//! Each check takes about O(n log n) time, and its anomalies show the operations that violate the
//! invariant. In a database, a violated invariant also means a violated isolation level, but a
//! transfer that loses money is easier to understand than a cycle of dependencies.
//!
//! | name | what must hold | operations |
//! |---|---|---|
//! | `bank` | every read shows the correct total balance | `open`, `transfer`, `read` |
//! | `long-fork` | all readers see writes in the same order | single writes, group reads |
//! | `g2` | at most one conditional insert per group succeeds | `insert` |
//! | `causal-reverse` | rows become visible in the order of their insertion | `write`, `read` |
//! | `mutual-exclusion` | no two clients hold one lock | `acquire`, `write`, `release`, `read` |
//! | `reliable-watch` | a watch reports each change once, in order, without gaps | `put`, `watch` |
//! | `etcd-replay` | etcd's answers and watches agree with their revisions | `range`, `txn`, ... |
//! | `log` | no acknowledged message is lost | `send`, `poll`, `txn`, `assign`, `subscribe` |
//! | `total-queue` | every accepted message is delivered | `enqueue`, `dequeue`, `drain`, ... |
//! | `feed` | readers get every event once, and views add them up | `append`, `poll`, `view` |
//! | `exactly-once` | a repeated request takes effect once | `request`, `effects` |
//! | `monotonic` | counters never decrease, and no increment is lost | `inc`, `read` |
//! | `echo` | each reply repeats its request | `echo` |
//! | `unique-ids` | no identifier is generated twice | `generate` |

mod bank;
mod causal_reverse;
mod echo;
pub mod etcd;
pub mod feed;
mod g2;
mod lock;
mod log;
mod long_fork;
mod monotonic;
mod once;
mod total_queue;
mod unique_ids;
mod watch;

pub use bank::{Rules as BankRules, check as bank};
pub use causal_reverse::check as causal_reverse;
pub use echo::check as echo;
pub use g2::check as g2;
pub use lock::check as mutual_exclusion;
pub use log::check as log;
pub(crate) use log::polled_values;
pub use long_fork::check as long_fork;
pub use monotonic::check as monotonic;
pub use once::check as exactly_once;
pub use total_queue::{OPERATIONS as QUEUE_OPERATIONS, check as total_queue};
pub use unique_ids::check as unique_ids;
pub use watch::check as reliable_watch;
pub(crate) use watch::encoded_change;

use crate::findings::{Findings, results};
use crate::history::{EventType, History, OpView};
use crate::linearizable::success;
use crate::value::Value;

/// Returns whether the history is one of partitioned logs: whether the first step of any
/// operation is a `send` or a `poll`.
pub fn is_log(history: &History) -> bool {
    const STEPS: [&str; 2] = ["send", "poll"];
    let first_steps = history.ops().filter_map(|op| op.input().as_list()?.first()?.as_list());
    let mut names = first_steps.filter_map(|step| step.first()?.as_str());
    history.may_have_step(&STEPS, |_, _| true) && names.any(|f| STEPS.contains(&f))
}

/// Returns whether an operation succeeded. Some clients report a refusal by the result `false` or
/// `[argument, false]`.
fn is_granted(op: &OpView<'_>) -> bool {
    op.output().is_some_and(|result| *result != Value::Bool(false)) && success(op) != Some(false)
}
