//! The counter workloads: clients add numbers to a few counters, which are read on every node at
//! the end. `g-counter` only adds positive numbers, `pn-counter` also negative ones.

use crate::finale::FinalPhase;
use crate::generator::Generator;
use crate::generator::source::from_fn;
use crate::generator::{Combine, Invocation};
use crate::options::{OptionError, OptionSpec, Options};
use crate::replicas::{converge, of_one};
use crate::store::{self, Object};
use crate::workload::{Completion, Workload};
use quorate_checkers::history::Event;
use quorate_targets::api::{Outcome, Request, kv::Session};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;

const KEYS: OptionSpec =
    OptionSpec::new("keys", "3", "number of counters; 0 = a single counter without a key");
const ADD: OptionSpec = OptionSpec::new("add", "3", "weight of adds");
const READ: OptionSpec = OptionSpec::new("read", "1", "weight of reads");

/// The options of these workloads.
pub const OPTIONS: &[OptionSpec] = &[KEYS, ADD, READ];

/// The largest number that one operation adds.
const STEP_MAX: i64 = 5;

/// The sign of the added numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Steps {
    /// Only positive numbers.
    Up,
    /// Positive and negative numbers.
    UpAndDown,
}

/// A counter workload.
#[derive(Debug)]
pub struct Counter {
    steps: Steps,
    keys: u64,
    weights: [u32; 2],
    seed: Seed,
    nodes: Vec<NodeId>,
    /// Whether the final phase has begun, in which reads return the state of a single replica.
    finale: bool,
}

impl Counter {
    /// Creates the workload for these nodes.
    pub fn new(
        steps: Steps,
        options: &Options,
        seed: Seed,
        nodes: &[NodeId],
    ) -> Result<Counter, OptionError> {
        options.expect_only(OPTIONS)?;
        let weight = |spec| options.weight(spec);
        let weights = [weight(&ADD)?, weight(&READ)?];
        if weights == [0, 0] {
            let all_zero = "the weights `add` and `read` are both 0";
            return Err(OptionError::Conflict(all_zero.to_owned()));
        }
        let keys = options.number(&KEYS, 0, 1_000)?;
        Ok(Counter { steps, keys, weights, seed, nodes: nodes.to_vec(), finale: false })
    }
}

/// Sets the counter of an operation. With `keys` = 0 there is only one, which has no name.
fn on(invocation: Invocation, number: u64, keys: u64) -> Invocation {
    if keys == 0 { invocation } else { invocation.key(format!("c{number}")) }
}

impl Workload for Counter {
    fn main(&mut self) -> Box<dyn Generator> {
        let mut rng = self.seed.stream("main");
        let (steps, keys, [add, read]) = (self.steps, self.keys, self.weights);
        from_fn(move |_| {
            let number = rng.random_range(0..keys.max(1));
            if rng.random_range(0..add + read) >= add {
                return Some(on(Invocation::new("read"), number, keys));
            }
            let size = rng.random_range(1..=STEP_MAX);
            let down = steps == Steps::UpAndDown && rng.random_bool(0.5);
            let add = Invocation::new("add").value(if down { -size } else { size });
            Some(on(add, number, keys))
        })
        .boxed()
    }

    fn finale(&mut self, main: &[Event]) -> FinalPhase {
        self.finale = true;
        converge(main, &self.nodes)
    }

    fn encode(&self, invocation: &Invocation, session: Session) -> Request {
        Request::Store(of_one(store::encode(Object::Counter, invocation, session), self.finale))
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        store::decode(Object::Counter, invocation, outcome)
    }
}
