//! The lock workload checks whether a lock with a lease protects a critical section.
//!
//! Each client acquires a lock, writes a few times under its protection, and releases it. All
//! these operations have the same value, which identifies the hold. A client that is delayed in
//! its critical section does not notice that its lease expires, like any program that relies on
//! such a lock. Holders wait for the end of an outage, which shows whether their locks survive it.
//!
//! A lock that may stay taken without a holder is replaced with a new one. Otherwise a service with
//! long leases would soon have no free lock. To repeat a release could end the hold of another.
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
use quorate_checkers::value::Value;
use quorate_targets::api::{self, Outcome, Request, kv::Session, lock};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

const LOCKS: OptionSpec = OptionSpec::new("locks", "10", "number of locks");
/// The default outlasts the faults, because a database is not to blame if a lease expires.
const LEASE: OptionSpec = OptionSpec::new("lease", "3600", "seconds until a lock expires");
const WRITES: OptionSpec = OptionSpec::new("writes", "10", "number of writes while holding a lock");

/// The options of this workload.
pub const OPTIONS: &[OptionSpec] = &[LOCKS, LEASE, WRITES];

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    let locks = (0..=options.number(&LOCKS, 1, 10_000)?).collect();
    let lease_ms = 1000 * options.number(&LEASE, 1, 86_400)?;
    let writes = options.number(&WRITES, 1, 10_000)?;
    let (rng, turn) = (seed.stream("lock"), RoundRobin::default());
    let (nodes, next) = (nodes.to_vec(), Vec::new());
    Ok(Box::new(Lock { lease_ms, nodes, locks, writes, rng, turn, holds: 0, failures: 0, next }))
}

impl Workload for Lock {
    fn main(&mut self) -> Box<dyn Generator> {
        self.clone().boxed()
    }

    fn can_be_replayed(&self) -> bool {
        false
    }

    fn needs_connection(&self, invocation: &Invocation) -> bool {
        invocation.f.as_str() != "acquire"
    }

    fn finale(&mut self, main: Events<'_>) -> FinalPhase {
        FinalPhase::reads(&self.nodes, main)
    }

    fn encode(&self, invocation: &Invocation, session: Session) -> Request {
        let (key, lease_ms) = (format!("{}.lock", invocation.key_name()), self.lease_ms);
        Request::Lock(match (&*invocation.f, invocation.value.as_int()) {
            ("acquire", Some(holder)) => lock::Request::Acquire { key, holder, lease_ms },
            ("release", Some(holder)) => lock::Request::Release { key, holder },
            _ => return kv::encode(invocation, session),
        })
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        let Outcome::Answered(api::Response::Lock(response)) = outcome else {
            return kv::decode(invocation, outcome);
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

/// The lock workload. A copy of it generates the main phase, which never ends.
#[derive(Clone, Debug)]
struct Lock {
    lease_ms: u64,
    nodes: Vec<NodeId>,
    /// The numbers of the locks in use. The last is a spare one.
    locks: Vec<u64>,
    writes: u64,
    rng: ChaCha8Rng,
    turn: RoundRobin,
    /// The number of attempts to acquire a lock, which numbers the holds.
    holds: i64,
    /// The number of operations that have ended since one succeeded.
    failures: usize,
    /// The next step of each thread.
    next: Vec<Step>,
}

impl Lock {
    fn is_held(&self, key: Option<&Value>) -> bool {
        self.next.iter().any(|step| match step {
            Step::Acquire => false,
            Step::Write(next, _) | Step::Release(next) => next.key.as_ref() == key,
        })
    }

    /// Replaces a lock with a new one, unless a client holds it.
    fn replace(&mut self, key: Option<&Value>) {
        if !self.is_held(key)
            && let Some(at) = self.locks.iter().position(|it| Some(&name(*it)) == key)
        {
            let count = self.locks.len() as u64;
            self.locks[at] += count;
        }
    }
}

fn name(lock: u64) -> Value {
    Value::str(format!("l{lock}"))
}

impl Generator for Lock {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        self.next.resize(context.threads.len(), Step::Acquire);
        let Some(thread) = self.turn.take(allowed) else { return Next::Pending(None) };
        let invocation = match &self.next[thread] {
            Step::Acquire => {
                self.holds += 1;
                let (spare, usual) = (self.locks.len() - 1, &self.locks[..self.locks.len() - 1]);
                // If waiting holders have all locks, nothing else could succeed and end their wait.
                let is_stuck = self.failures > context.threads.len()
                    && usual.iter().all(|it| self.is_held(Some(&name(*it))));
                // The others still need rivals, which show whether they have survived.
                let takes_spare = is_stuck && self.rng.random();
                let lock =
                    self.locks[if takes_spare { spare } else { self.rng.random_range(0..spare) }];
                Invocation::new("acquire").key(name(lock)).value(self.holds)
            }
            Step::Write(invocation, _) | Step::Release(invocation) => invocation.clone(),
        };
        Next::Op { thread, invocation }
    }

    fn update(&mut self, context: &Context<'_>, thread: usize, event: &Event) {
        let Some(next) = self.next.get_mut(thread) else { return };
        let of = |f: &str| {
            let key = event.key.clone().unwrap_or_default();
            Invocation::new(f).key(key).value(event.value.clone())
        };
        if event.kind == EventType::Invoke {
            return;
        }
        let is_ok = event.kind == EventType::Ok;
        self.failures = if is_ok { 0 } else { self.failures + 1 };
        // The first client never waits, because the service may refuse all old holders for ever.
        let waits = self.failures > context.threads.len() && thread > 0;
        let is_spare = event.key == self.locks.last().copied().map(name);
        *next = match (event.f.as_str(), &*next) {
            ("acquire", _) if is_ok && is_spare => Step::Release(of("release")),
            ("acquire", _) if is_ok => Step::Write(of("write"), self.writes - 1),
            ("write", _) if waits => return,
            // Otherwise the client continues whatever the outcome of a write is.
            ("write", Step::Write(write, more @ 1..)) => Step::Write(write.clone(), more - 1),
            ("write", _) => Step::Release(of("release")),
            _ => Step::Acquire,
        };
        if matches!(
            (event.f.as_str(), event.kind),
            ("acquire" | "release", EventType::Info) | ("release", EventType::Fail)
        ) {
            self.replace(event.key.as_ref());
        }
    }
}
