//! The register workload: reads, writes and compare-and-set (cas) on several keys, each of which
//! is a register.
//!
//! Every written value is unique in the run, so each read identifies the write that it saw. That
//! makes checking cheap and verdicts easy to explain. Each key is used for a limited number of
//! operations and crashes (see [`independent`](crate::generator::independent)). After the faults
//! are healed, every key is read on every node, which finds all acknowledged writes that were
//! lost.
//!
//! A cas that expects a random value would nearly always fail and show little. So the generator
//! remembers the latest values of the key and mostly expects the newest one. Sometimes it expects
//! an older one, which must fail.
//!
//! Some threads only read. After a partition, a client of an isolated leader waits for its first
//! write and sends nothing else, but one that never writes continues, and sees what such a leader
//! returns. (Jepsen also reserves threads for reads in `linearizable-register`.)

use crate::finale::FinalPhase;
use crate::generator::independent::{KeyBounds, independent};
use crate::generator::source::RoundRobin;
use crate::generator::{Combine, Context, Generator, Invocation, Next};
use crate::kv;
use crate::options::{OptionError, OptionSpec, Options};
use crate::workload::{Constructed, of_phases};
use quorate_checkers::history::Event;
use quorate_checkers::value::{Name, Value};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

const KEYS: OptionSpec = OptionSpec::new("keys", "5", "keys in use at once");
const OPS_PER_KEY: OptionSpec = OptionSpec::new(
    "ops-per-key",
    "500",
    "operations per key before a new key replaces it; 0 = unlimited",
);
const CRASHES_PER_KEY: OptionSpec = OptionSpec::new(
    "crashes-per-key",
    "10",
    "crashed operations per key before a new key replaces it; 0 = unlimited",
);
const READERS: OptionSpec = OptionSpec::new(
    "readers",
    "n",
    "threads that only read, at most half of all; n = one per node",
);
const READ: OptionSpec = OptionSpec::new("read", "1", "weight of reads for the other threads");
const WRITE: OptionSpec = OptionSpec::new("write", "2", "weight of writes for the other threads");
const CAS: OptionSpec =
    OptionSpec::new("cas", "2", "weight of compare-and-set for the other threads");

/// The options of this workload.
pub const OPTIONS: &[OptionSpec] = &[KEYS, OPS_PER_KEY, CRASHES_PER_KEY, READERS, READ, WRITE, CAS];

/// The number of values that are remembered.
const RECENT_MAX: usize = 5;

/// Of ten cas operations, this many expect the newest known value, the others any of the latest.
const NEWEST_OF_TEN: u32 = 8;

/// The operations of each thread.
#[derive(Clone, Copy, Debug)]
struct Roles {
    /// The number of threads that only read: the first ones, but at most half of all.
    readers: usize,
    /// The relative frequencies of read, write and cas on the other threads.
    weights: [u32; 3],
}

/// Creates the workload for these nodes. If it `guesses`, a cas may expect 0 in an unwritten key.
pub(crate) fn new(options: &Options, seed: Seed, nodes: &[NodeId], guesses: bool) -> Constructed {
    let bounds = KeyBounds {
        keys_at_once: options.number(&KEYS, 1, 10_000)? as usize,
        operations_per_key: options.number(&OPS_PER_KEY, 0, u64::MAX)?,
        crashes_per_key: options.number(&CRASHES_PER_KEY, 0, u64::MAX)?,
    };
    let readers = match options.text(&READERS) {
        "n" => nodes.len(),
        _ => options.number(&READERS, 0, 100_000)? as usize,
    };
    let weights = [options.weight(&READ)?, options.weight(&WRITE)?, options.weight(&CAS)?];
    if weights == [0; 3] {
        return Err(OptionError("the weights `read`, `write` and `cas` are all 0".into()));
    }
    let roles = Roles { readers, weights };
    Ok(of_phases(nodes, move || load(bounds, roles, guesses, seed.fork("main")), FinalPhase::reads))
}

/// Returns the generator of the main phase.
fn load(bounds: KeyBounds, roles: Roles, guesses: bool, seed: Seed) -> Box<dyn Generator> {
    let (mut keys, written) = (0_u64, Arc::default());
    let fresh_key = move || {
        let name = format!("k{keys}");
        keys += 1;
        let (rng, written) = (seed.stream(&name), Arc::clone(&written));
        let (turn, recent) = (RoundRobin::default(), guesses.then_some(0).into_iter().collect());
        let names = ["read", "write", "cas"].map(Name::from);
        (Value::str(name), KeyLoad { roles, rng, turn, names, written, recent })
    };
    independent(bounds, seed, fresh_key).boxed()
}

/// The generator of one key, which never ends. Its owner adds the key to the operations.
struct KeyLoad {
    roles: Roles,
    rng: ChaCha8Rng,
    turn: RoundRobin,
    /// The names of read, write and cas, which all operations share.
    names: [Name; 3],
    /// The last value that was written to any key.
    written: Arc<AtomicI64>,
    /// The latest known values of the key, newest first.
    recent: VecDeque<i64>,
}

impl Generator for KeyLoad {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        let readers = self.roles.readers.min(context.threads.len() / 2);
        let Some(thread) = self.turn.take(allowed) else { return Next::Pending(None) };
        Next::Op { thread, invocation: self.draw(thread < readers) }
    }

    fn update(&mut self, _: &Context<'_>, _: usize, event: &Event) {
        // Reads, writes and even a failed cas show a value that the key had.
        let Some(value) = kv::shown(event).and_then(Value::as_int) else { return };
        self.recent.retain(|known| *known != value);
        self.recent.push_front(value);
        self.recent.truncate(RECENT_MAX);
    }
}

impl KeyLoad {
    /// Returns the next operation. Threads that only read have `reader` set.
    fn draw(&mut self, reader: bool) -> Invocation {
        let [read, write, cas] = self.roles.weights;
        let drawn = self.rng.random_range(0..read + write + cas);
        if reader || drawn < read {
            return Invocation::new(self.names[0].clone());
        }
        let new = Value::Int(self.written.fetch_add(1, Ordering::Relaxed) + 1);
        // If no value is known, write instead of a cas.
        match (self.expected().filter(|_| drawn >= read + write), &self.names) {
            (Some(old), [.., cas]) => Invocation::new(cas.clone()).value(vec![old.into(), new]),
            (None, [_, write, _]) => Invocation::new(write.clone()).value(new),
        }
    }

    /// Returns the value that a cas expects; `None` if no value is known.
    fn expected(&mut self) -> Option<i64> {
        if self.recent.is_empty() {
            return None;
        }
        let newest = self.rng.random_ratio(NEWEST_OF_TEN, 10);
        let index = if newest { 0 } else { self.rng.random_range(0..self.recent.len()) };
        self.recent.get(index).copied()
    }
}
