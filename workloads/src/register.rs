//! The register workload: reads, writes and compare-and-set (cas) on several keys, each of which
//! is a register.
//!
//! Every written value is unique in the run, so each read identifies the write that it saw. That
//! makes checking cheap and verdicts easy to explain. After the faults are healed, every key is
//! read on every node, which finds all acknowledged writes that were lost.
//!
//! The cost of checking grows faster than linearly with the number of operations per key, and
//! each crashed operation stays concurrent with all later ones. So a key is used for a limited
//! number of operations and crashes, and then replaced by a new one. A few keys are in use at any
//! time. Unlike in Jepsen, keys do not have their own threads: any thread may use any key, so
//! every node receives requests for every key.
//!
//! A cas that expects a random value would nearly always fail and show little. So the generator
//! remembers the latest values of the key and mostly expects the newest one. Sometimes it expects
//! an older one, which must fail.
//!
//! Some threads only read. After a partition, a client of an isolated leader waits for its first
//! write and sends nothing else, but one that never writes continues, and sees what such a leader
//! returns. (Jepsen also reserves threads for reads in `linearizable-register`.)

use crate::finale::FinalPhase;
use crate::generator::source::RoundRobin;
use crate::generator::{Combine, Context, Generator, Invocation, Next};
use crate::kv;
use crate::options::{OptionError, OptionSpec, Options};
use crate::workload::{Constructed, of_phases};
use quorate_checkers::history::{Event, EventType};
use quorate_checkers::value::{Name, Value};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::VecDeque;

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

/// Creates the workload for these nodes. If it `guesses`, a cas may expect 0 in an unwritten key.
pub(crate) fn new(options: &Options, seed: Seed, nodes: &[NodeId], guesses: bool) -> Constructed {
    let (count, seed) = (options.number(&KEYS, 1, 10_000)?, seed.fork("main"));
    let load = Load {
        operations_per_key: options.number(&OPS_PER_KEY, 0, u64::MAX)?,
        crashes_per_key: options.number(&CRASHES_PER_KEY, 0, u64::MAX)?,
        readers: match options.text(&READERS) {
            "n" => nodes.len(),
            _ => options.number(&READERS, 0, 100_000)? as usize,
        },
        weights: [options.weight(&READ)?, options.weight(&WRITE)?, options.weight(&CAS)?],
        guesses,
        names: ["read", "write", "cas"].map(Name::from),
        seed,
        rng: seed.stream("independent"),
        keys: (0..count).map(|number| Key::new(number, seed, guesses)).collect(),
        fresh: count,
        chosen: 0,
        written: 0,
    };
    if load.weights == [0; 3] {
        return Err(OptionError("the weights `read`, `write` and `cas` are all 0".into()));
    }
    Ok(of_phases(nodes, move || load.clone().boxed(), FinalPhase::reads))
}

/// The generator of the main phase, which never ends. Each operation uses a random key.
#[derive(Clone)]
struct Load {
    /// The number of operations after which a key is replaced; 0 means unlimited.
    operations_per_key: u64,
    /// The number of crashed (`info`) operations after which a key is replaced; 0 means
    /// unlimited. Operations that are in flight at that time may still crash.
    crashes_per_key: u64,
    /// The number of threads that only read: the first ones, but at most half of all.
    readers: usize,
    /// The relative frequencies of read, write and cas on the other threads.
    weights: [u32; 3],
    guesses: bool,
    /// The names of read, write and cas, which all operations share.
    names: [Name; 3],
    seed: Seed,
    rng: ChaCha8Rng,
    keys: Vec<Key>,
    /// The number of the next new key.
    fresh: u64,
    /// The index of the key of the next operation, chosen in advance.
    chosen: usize,
    /// The last value that was written to any key.
    written: i64,
}

/// A key in use.
#[derive(Clone)]
struct Key {
    name: Value,
    rng: ChaCha8Rng,
    turn: RoundRobin,
    /// The latest known values of the key, newest first.
    recent: VecDeque<i64>,
    operations: u64,
    crashes: u64,
}

impl Generator for Load {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        let key = &mut self.keys[self.chosen];
        let Some(thread) = key.turn.take(allowed) else { return Next::Pending(None) };
        key.operations += 1;
        let name = key.name.clone();
        let invocation = self.draw(thread < self.readers.min(context.threads.len() / 2)).key(name);
        self.replace_if_spent(self.chosen);
        self.chosen = self.rng.random_range(0..self.keys.len());
        Next::Op { thread, invocation }
    }

    fn update(&mut self, _: &Context<'_>, _: usize, event: &Event) {
        let is_used = |key: &Key| event.key.as_ref() == Some(&key.name);
        let Some(index) = self.keys.iter().position(is_used) else { return };
        let key = &mut self.keys[index];
        // Reads, writes and even a failed cas show a value that the key had.
        if let Some(value) = kv::shown(event).and_then(Value::as_int) {
            key.recent.retain(|known| *known != value);
            key.recent.push_front(value);
            key.recent.truncate(RECENT_MAX);
        } else if event.kind == EventType::Info {
            key.crashes += 1;
            self.replace_if_spent(index);
        }
    }
}

impl Load {
    /// Returns the next operation on the chosen key. Threads that only read have `reader` set.
    fn draw(&mut self, reader: bool) -> Invocation {
        let (key, [read, write, cas]) = (&mut self.keys[self.chosen], self.weights);
        let drawn = key.rng.random_range(0..read + write + cas);
        if reader || drawn < read {
            return Invocation::new(self.names[0].clone());
        }
        self.written += 1;
        let new = Value::Int(self.written);
        // If no value is known, write instead of a cas.
        match (key.expected().filter(|_| drawn >= read + write), &self.names) {
            (Some(old), [.., cas]) => Invocation::new(cas.clone()).value(vec![old.into(), new]),
            (None, [_, write, _]) => Invocation::new(write.clone()).value(new),
        }
    }

    fn replace_if_spent(&mut self, index: usize) {
        let Key { operations, crashes, .. } = self.keys[index];
        let reached = |count: u64, bound: u64| bound > 0 && count >= bound;
        if reached(operations, self.operations_per_key) || reached(crashes, self.crashes_per_key) {
            self.keys[index] = Key::new(self.fresh, self.seed, self.guesses);
            self.fresh += 1;
        }
    }
}

impl Key {
    fn new(number: u64, seed: Seed, guesses: bool) -> Key {
        let name = format!("k{number}");
        let (rng, turn) = (seed.stream(&name), RoundRobin::default());
        let recent = guesses.then_some(0).into_iter().collect();
        Key { name: Value::str(name), rng, turn, recent, operations: 0, crashes: 0 }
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
