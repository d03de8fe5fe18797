//! Spreads operations over many small, independent keys.
//!
//! The cost of checking grows faster than linearly with the number of operations per key, and
//! each crashed operation stays concurrent with all later ones. So a key is used for a limited
//! number of operations and crashes, and then replaced by a new one. A few keys are in use at any
//! time. Unlike in Jepsen, keys do not have their own threads: any thread may use any key, so
//! every node receives requests for every key.

use super::{Context, Generator, Next, earlier};
use quorate_checkers::history::{Event, EventType};
use quorate_checkers::value::Value;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// The number of keys in use, and when they are replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyBounds {
    /// How many keys are in use at a time; at least one.
    pub keys_at_once: usize,
    /// The number of operations after which a key is replaced; 0 means unlimited.
    pub operations_per_key: u64,
    /// The number of crashed (`info`) operations after which a key is replaced; 0 means
    /// unlimited. Operations that are in flight at that time may still crash.
    pub crashes_per_key: u64,
}

/// A key in use.
#[derive(Debug)]
struct Slot<G> {
    key: Value,
    generator: G,
    operations: u64,
    crashes: u64,
}

/// The generator that [`independent`] returns.
#[derive(Debug)]
pub struct Independent<G, F> {
    make: F,
    bounds: KeyBounds,
    slots: Vec<Slot<G>>,
    /// The slot that the next operation comes from, chosen in advance.
    chosen: usize,
    rng: ChaCha8Rng,
}

/// Runs a generator for each key in use. `make` returns a new key and its generator, whose
/// operations get the key. Each operation uses a random key; if that key has no operation ready,
/// the others are tried in order. The generator is done when those of all keys in use are.
pub fn independent<G, F>(bounds: KeyBounds, seed: Seed, make: F) -> Independent<G, F>
where
    G: Generator,
    F: FnMut() -> (Value, G) + Send,
{
    Independent { make, bounds, slots: Vec::new(), chosen: 0, rng: seed.stream("independent") }
}

impl<G: Generator, F: FnMut() -> (Value, G) + Send> Independent<G, F> {
    fn fresh(&mut self) -> Slot<G> {
        let (key, generator) = (self.make)();
        Slot { key, generator, operations: 0, crashes: 0 }
    }

    fn replace_if_spent(&mut self, index: usize) {
        let Slot { operations, crashes, .. } = self.slots[index];
        let KeyBounds { operations_per_key, crashes_per_key, .. } = self.bounds;
        let reached = |count: u64, bound: u64| bound > 0 && count >= bound;
        if reached(operations, operations_per_key) || reached(crashes, crashes_per_key) {
            self.slots[index] = self.fresh();
        }
    }

    /// Counts an operation of a key, and chooses the slot of the next operation. Returns the key.
    fn book(&mut self, index: usize) -> Value {
        let slot = &mut self.slots[index];
        slot.operations += 1;
        let key = slot.key.clone();
        self.replace_if_spent(index);
        self.chosen = self.rng.random_range(0..self.slots.len());
        key
    }
}

impl<G: Generator, F: FnMut() -> (Value, G) + Send> Generator for Independent<G, F> {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        while self.slots.len() < self.bounds.keys_at_once.max(1) {
            let slot = self.fresh();
            self.slots.push(slot);
        }
        let (mut at, mut all_done) = (None, true);
        for step in 0..self.slots.len() {
            let index = (self.chosen + step) % self.slots.len();
            match self.slots[index].generator.next(context, allowed) {
                Next::Op { thread, mut invocation } => {
                    invocation.key = Some(self.book(index));
                    return Next::Op { thread, invocation };
                }
                Next::Pending(time) => {
                    all_done = false;
                    at = earlier(at, time);
                }
                Next::Done => {}
            }
        }
        if all_done { Next::Done } else { Next::Pending(at) }
    }

    fn update(&mut self, context: &Context<'_>, thread: usize, event: &Event) {
        let has_key = |slot: &Slot<G>| event.key.as_ref() == Some(&slot.key);
        let Some(index) = self.slots.iter().position(has_key) else { return };
        let slot = &mut self.slots[index];
        slot.generator.update(context, thread, event);
        if event.kind == EventType::Info {
            slot.crashes += 1;
            self.replace_if_spent(index);
        }
    }
}
