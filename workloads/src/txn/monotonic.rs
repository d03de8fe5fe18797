//! The monotonic workload: counters only increase, and nobody may see one decrease. It is like
//! the workload of this name in Jepsen's tests of `FaunaDB` and `CockroachDB`.
//!
//! | operation | key | argument | result |
//! |---|---|---|---|
//! | `inc` | the counter | | its new value |
//! | `read` | the counter | | its value; 0 if it was never incremented |

use super::{UNUSED_KEY, complete, micro_op, read, request};
use crate::finale::FinalPhase;
use crate::generator::source::from_fn;
use crate::generator::{Combine, Context, Generator, Invocation};
use crate::options::{OptionError, OptionSpec, Options};
use crate::workload::{Completion, Workload};
use quorate_checkers::history::Event;
use quorate_checkers::value::{Name, Value};
use quorate_targets::api::txn::{Kind, MicroOp};
use quorate_targets::api::{Outcome, Request, kv::Session};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;

const COUNTERS: OptionSpec = OptionSpec::new("counters", "5", "number of counters");

/// The options of this workload.
pub const OPTIONS: &[OptionSpec] = &[COUNTERS];

/// The monotonic workload.
#[derive(Debug)]
pub struct Monotonic {
    counters: i64,
    seed: Seed,
    nodes: Vec<NodeId>,
}

impl Monotonic {
    /// Creates the workload for these nodes.
    pub fn new(options: &Options, seed: Seed, nodes: &[NodeId]) -> Result<Monotonic, OptionError> {
        options.expect_only(OPTIONS)?;
        let counters = options.number(&COUNTERS, 1, 10_000)? as i64;
        Ok(Monotonic { counters, seed, nodes: nodes.to_vec() })
    }
}

fn op(invocation: &Invocation) -> MicroOp {
    let counter = invocation.key.as_ref().and_then(Value::as_int).unwrap_or(0);
    let key = format!("counter-{counter}");
    if &*invocation.f == "inc" { micro_op(Kind::Add, key, 1) } else { read(key) }
}

impl Workload for Monotonic {
    fn main(&mut self) -> Box<dyn Generator> {
        let counters = self.counters;
        let mut rng = self.seed.stream("monotonic");
        let (read, inc) = (Name::from("read"), Name::from("inc"));
        let op = move |_: &Context<'_>| {
            let name = if rng.random_bool(0.5) { read.clone() } else { inc.clone() };
            Some(Invocation::new(name).key(rng.random_range(0..counters)))
        };
        from_fn(op).boxed()
    }

    fn finale(&mut self, main: &[Event]) -> FinalPhase {
        FinalPhase::reads(&self.nodes, main)
    }

    fn probe(&self) -> Invocation {
        Invocation::new("read").key(UNUSED_KEY)
    }

    fn encode(&self, invocation: &Invocation, session: Session) -> Request {
        request(vec![op(invocation)], session)
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        complete(invocation, &[op(invocation)], outcome, |mut done| match done.pop() {
            Some(MicroOp(_, _, value)) if !value.is_null() => value.into(),
            _ => Value::Int(0),
        })
    }
}
