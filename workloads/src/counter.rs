//! The counter workloads: clients add numbers to a few counters, which are read on every node at
//! the end. `g-counter` only adds positive numbers, `pn-counter` also negative ones.

use crate::generator::Invocation;
use crate::generator::source::from_fn;
use crate::options::{OptionError, OptionSpec, Options};
use crate::store::{Object, Store};
use crate::workload::Constructed;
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

/// Creates a counter workload for these nodes. It adds only positive numbers, unless it `falls`.
pub(crate) fn new(options: &Options, seed: Seed, nodes: &[NodeId], falls: bool) -> Constructed {
    let (add, read) = (options.weight(&ADD)?, options.weight(&READ)?);
    if add + read == 0 {
        return Err(OptionError("the weights `add` and `read` are both 0".into()));
    }
    let (keys, mut rng) = (options.number(&KEYS, 0, 1_000)?, seed.stream("main"));
    let load = from_fn(move |_, _| {
        let number = rng.random_range(0..keys.max(1));
        let key = (keys > 0).then(|| format!("c{number}").into());
        if rng.random_range(0..add + read) >= add {
            return Some(Invocation { key, ..Invocation::new("read") });
        }
        let size = rng.random_range(1..=STEP_MAX);
        let down = falls && rng.random_bool(0.5);
        Some(Invocation { key, ..Invocation::new("add").value(if down { -size } else { size }) })
    });
    Ok(Box::new(Store::new(Object::Counter, load, nodes)))
}
