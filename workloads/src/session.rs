//! The session workload: each client writes and reads its own registers and those of others, and
//! sends its session token with each request.
//!
//! Session guarantees (such as to read one's own writes, and never to see an older state than
//! before) concern the operations of one client in their order, so each client is one session. It
//! ends with the client's process: after an operation with an unknown outcome, a new session
//! begins without a token. With `tokens=off` no tokens are sent, and the store guarantees
//! nothing.

use crate::generator::Invocation;
use crate::generator::source::from_fn;
use crate::options::{OptionSpec, Options};
use crate::store::{Object, Store};
use crate::workload::Constructed;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;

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
    let has_tokens = options.switch(&TOKENS)?;
    // Limited because a token contains every key that was seen.
    let keys_max = options.number(&KEYS_MAX, 1, 200)?;
    let own = options.number(&OWN, 0, 100)? as u32;
    let write = options.number(&WRITE, 0, 100)? as u32;
    // Each written value is unique.
    let (mut rng, mut written) = (seed.stream("main"), 0_i64);
    let load = from_fn(move |context, thread| {
        let keys = (context.threads.len() as u64).clamp(1, keys_max);
        let is_own = rng.random_range(0..100) < own;
        let number = if is_own { thread as u64 % keys } else { rng.random_range(0..keys) };
        let key = format!("x{number}");
        if rng.random_range(0..100) >= write {
            return Some(Invocation::new("read").key(key));
        }
        written += 1;
        Some(Invocation::new("write").key(key).value(written))
    });
    Ok(Box::new(Store::new(Object::Register, load, nodes).with_tokens(has_tokens)))
}
