//! The lock workload checks whether a lock with a lease protects a critical section.
//!
//! Each client acquires a lock, writes a few times under its protection, and releases it. All
//! these operations have the same value, which identifies the hold. A client that is delayed in
//! its critical section does not notice that its lease expires, like any program that relies on
//! such a lock.
//!
//! Errors are those of [`crate::completion`]. Acquiring a lock that another client holds is `fail`
//! with the label `held`.

use crate::completion::{failed, ok};
use crate::finale::FinalPhase;
use crate::generator::source::RoundRobin;
use crate::generator::{Combine, Context, Generator, Invocation, Next};
use crate::kv;
use crate::options::{OptionSpec, Options};
use crate::workload::{Completion, Constructed, Workload};
use quorate_checkers::history::{Event, EventType, Events};
use quorate_targets::api::{self, Outcome, Request, kv::Session, lock};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

const LOCKS: OptionSpec = OptionSpec::new("locks", "10", "number of locks");
const LEASE: OptionSpec = OptionSpec::new("lease", "2", "seconds until a lock expires");
const WRITES: OptionSpec = OptionSpec::new("writes", "10", "number of writes while holding a lock");

/// The options of this workload.
pub const OPTIONS: &[OptionSpec] = &[LOCKS, LEASE, WRITES];

/// The lock workload.
#[derive(Debug)]
struct Lock {
    load: Load,
    lease_ms: u64,
    nodes: Vec<NodeId>,
}

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    let locks = options.number(&LOCKS, 1, 10_000)?;
    let lease_ms = 1000 * options.number(&LEASE, 1, 86_400)?;
    let writes = options.number(&WRITES, 1, 10_000)?;
    let (rng, turn) = (seed.stream("lock"), RoundRobin::default());
    let load = Load { locks, writes, rng, turn, holds: 0, next: Vec::new() };
    Ok(Box::new(Lock { load, lease_ms, nodes: nodes.to_vec() }))
}

impl Workload for Lock {
    fn main(&mut self) -> Box<dyn Generator> {
        self.load.clone().boxed()
    }

    fn can_be_replayed(&self) -> bool {
        false
    }

    fn finale(&mut self, main: Events<'_>) -> FinalPhase {
        FinalPhase::reads(&self.nodes, main)
    }

    fn encode(&self, invocation: &Invocation, session: Session) -> Request {
        let Some(holder) = invocation.value.as_int() else {
            return kv::encode(invocation, session);
        };
        let key = format!("{}.lock", invocation.key_name());
        match &*invocation.f {
            "acquire" => {
                let lease_ms = self.lease_ms;
                Request::Lock(lock::Request::Acquire { key, holder, lease_ms })
            }
            "release" => Request::Lock(lock::Request::Release { key, holder }),
            _ => kv::encode(invocation, session),
        }
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        let response = match outcome {
            Outcome::Answered(api::Response::Lock(response)) => response,
            other => return kv::decode(invocation, other),
        };
        match response {
            lock::Response::Done => ok(invocation.value.clone()),
            lock::Response::Held => failed(invocation, EventType::Fail, "held", "by another"),
        }
    }
}

/// The next operation of a client.
#[derive(Clone, Debug)]
enum Step {
    Acquire,
    /// A write, and the number of writes that follow.
    Write(Invocation, u64),
    Release(Invocation),
}

/// The generator of the main phase, which never ends.
#[derive(Clone, Debug)]
struct Load {
    locks: u64,
    writes: u64,
    rng: ChaCha8Rng,
    turn: RoundRobin,
    /// The number of attempts to acquire a lock, which numbers the holds.
    holds: i64,
    /// The next step of each thread.
    next: Vec<Step>,
}

impl Generator for Load {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        self.next.resize(context.threads.len(), Step::Acquire);
        let Some(thread) = self.turn.take(allowed) else { return Next::Pending(None) };
        let invocation = match &self.next[thread] {
            Step::Acquire => {
                self.holds += 1;
                let lock = self.rng.random_range(0..self.locks);
                Invocation::new("acquire").key(format!("l{lock}")).value(self.holds)
            }
            Step::Write(invocation, _) | Step::Release(invocation) => invocation.clone(),
        };
        Next::Op { thread, invocation }
    }

    fn update(&mut self, _: &Context<'_>, thread: usize, event: &Event) {
        let Some(next) = self.next.get_mut(thread) else { return };
        let of = |f: &str| {
            let key = event.key.clone().unwrap_or_default();
            Invocation::new(f).key(key).value(event.value.clone())
        };
        if event.kind == EventType::Invoke {
            return;
        }
        *next = match (event.f.as_str(), &*next) {
            ("acquire", _) if event.kind == EventType::Ok => {
                Step::Write(of("write"), self.writes - 1)
            }
            // The client continues whatever the outcome of a write is.
            ("write", Step::Write(write, more @ 1..)) => Step::Write(write.clone(), more - 1),
            ("write", _) => Step::Release(of("release")),
            _ => Step::Acquire,
        };
    }
}
