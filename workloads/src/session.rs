//! The session workload: each client writes and reads its own registers and those of others, and
//! sends its session token with each request.
//!
//! Session guarantees (such as to read one's own writes, and never to see an older state than
//! before) concern the operations of one client in their order, so each client is one session. It
//! ends with the client's process: after an operation with an unknown outcome, a new session
//! begins without a token. With `tokens=off` no tokens are sent, and the store guarantees
//! nothing.

use crate::generator::source::RoundRobin;
use crate::generator::{Context, Generator, Invocation, Next};
use crate::options::{OptionSpec, Options};
use crate::store::{Object, Store};
use crate::workload::Constructed;
use quorate_checkers::history::Event;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

const TOKENS: OptionSpec = OptionSpec::new("tokens", "on", "whether clients send session tokens");
const KEYS_MAX: OptionSpec =
    OptionSpec::new("keys", "10", "maximum number of registers, which all clients share");
const OWN: OptionSpec =
    OptionSpec::new("own", "50", "percentage of operations on a client's own keys");
const WRITE: OptionSpec = OptionSpec::new("write", "40", "percentage of writes");

/// The options of this workload.
pub const OPTIONS: &[OptionSpec] = &[TOKENS, KEYS_MAX, OWN, WRITE];

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    options.expect_only(OPTIONS)?;
    let has_tokens = options.switch(&TOKENS)?;
    let load = Load {
        // Limited because a token contains every key that was seen.
        keys_max: options.number(&KEYS_MAX, 1, 200)?,
        own: options.number(&OWN, 0, 100)? as u32,
        write: options.number(&WRITE, 0, 100)? as u32,
        rng: seed.stream("main"),
        turn: RoundRobin::default(),
        written: 0,
    };
    Ok(Box::new(Store::new(Object::Register, load, nodes).with_tokens(has_tokens)))
}

/// The generator of the main phase, which never ends.
#[derive(Clone, Debug)]
struct Load {
    keys_max: u64,
    own: u32,
    write: u32,
    rng: ChaCha8Rng,
    turn: RoundRobin,
    /// The last written value. Each is unique.
    written: i64,
}

impl Load {
    fn draw(&mut self, thread: usize, threads: usize) -> Invocation {
        let keys = (threads as u64).clamp(1, self.keys_max);
        let own = self.rng.random_range(0..100) < self.own;
        let number = if own { thread as u64 % keys } else { self.rng.random_range(0..keys) };
        let key = format!("x{number}");
        if self.rng.random_range(0..100) >= self.write {
            return Invocation::new("read").key(&*key);
        }
        self.written += 1;
        Invocation::new("write").key(&*key).value(self.written)
    }
}

impl Generator for Load {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        let Some(thread) = self.turn.take(allowed) else { return Next::Pending(None) };
        Next::Op { thread, invocation: self.draw(thread, context.threads.len()) }
    }

    fn update(&mut self, _: &Context<'_>, _: usize, _: &Event) {}
}
