//! Chooses the parameters of a run at random from its seed (swarm testing: Groce et al., ISSTA
//! 2012).
//!
//! Cluster size, load, faults, conditions and target options are chosen independently, each from a
//! few values that differ widely. Parameters that the user has set are kept. The random numbers
//! come from a separate stream, so that they do not affect the run itself.

use crate::plan::Plan;
use crate::plan::catalog::Target;
use crate::plan::nemesis::{self, FaultKind};
use anyhow::Result;
use quorate_targets::bugs::Bug;
use quorate_targets::node::{Config, NodeId};
use quorate_targets::registry;
use quorate_targets::seed::Seed;
use quorate_targets::sim::Conditions;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::time::Duration;

/// The parameters that the user has set; `None` means random.
#[derive(Clone, Debug, Default)]
pub struct FixedParameters {
    /// The target's name.
    pub target: &'static str,
    /// The workload's name.
    pub workload: &'static str,
    /// The cluster size.
    pub nodes: Option<u16>,
    /// The number of clients per node.
    pub clients_per_node: Option<usize>,
    /// The number of operations per second.
    pub rate: Option<f64>,
    /// The length of the main phase.
    pub time_limit: Option<Duration>,
    /// The kinds of fault.
    pub faults: Option<Vec<FaultKind>>,
    /// The mean length of a fault, and of the pause between faults.
    pub interval: Option<Duration>,
    /// The built-in bugs to enable.
    pub bugs: Vec<Bug>,
    /// The options of the target.
    pub target_options: BTreeMap<String, String>,
    /// The options of the workload.
    pub workload_options: BTreeMap<String, String>,
    /// Whether the network and the disks are ideal (`true`) or random (`false`).
    pub ideal_conditions: Option<bool>,
    /// Whether to ignore the protocol's invariants and check only what clients observe.
    pub clients_only: bool,
}

impl FixedParameters {
    /// Returns the parameters for a target with its first workload; everything else is random.
    pub fn of(target: &Target) -> FixedParameters {
        FixedParameters { target: target.name, workload: target.workloads[0], ..Self::default() }
    }
}

/// Workload options that are worth varying, with the values to choose from. An empty value keeps
/// the default. The options of a target are listed in its registry entry.
const WORKLOAD_OPTIONS: &[(&str, &str, &[&str])] = &[
    ("register", "keys", &["", "1", "2", "10"]),
    ("register", "ops-per-key", &["", "40", "150", "2000"]),
    ("register", "crashes-per-key", &["", "3", "30"]),
    ("register", "cas", &["", "0", "6"]),
    ("feed", "streams", &["", "1", "1000"]),
    ("log", "subscribe", &["", "1"]),
    ("log", "txn", &["", "1"]),
    ("orders", "items", &["", "1", "10"]),
    ("orders", "customers", &["", "2"]),
    ("orders", "cancel", &["", "0", "6"]),
];

/// Further workload options, each for a quarter of the runs without a bug or an option of the user.
const RARE_WORKLOAD_OPTIONS: &[(&[&str], &str, &[&str])] = &[
    (&["append", "wr", "mini-txn", "log"], "key-count", &["2", "20"]),
    (&["append", "wr"], "max-txn-length", &["1", "10"]),
    (&["bank"], "accounts", &["2", "20"]),
    (&["bank"], "negative-balances", &["yes"]),
    (&["set"], "type", &["or-set"]),
    (&["set"], "adds-per-key", &["5"]),
    (&["g-counter", "pn-counter", "session"], "keys", &["1", "20"]),
    (&["queue"], "queues", &["1", "10"]),
];

/// The lengths of the main phase in milliseconds.
const LENGTHS_MS: &[u64] = &[2_000, 3_000, 5_000, 8_000];
const RATES: &[f64] = &[50.0, 150.0, 300.0, 600.0];
const INTERVALS_MS: &[u64] = &[100, 200, 400, 800, 1_600];
const SIZES: &[u16] = &[3, 3, 3, 5, 5, 7];
/// How often the options of the target are drawn at most.
const DRAWS_MAX: u32 = 20;

/// Returns the plan for this seed.
pub fn random_plan(fixed: &FixedParameters, seed: Seed) -> Result<Plan> {
    let rng = &mut seed.stream("knobs");
    // Choose all values before applying the user's, so that setting one does not change the
    // others.
    let nodes = pick(rng, SIZES);
    let clients = pick(rng, &[1, 2, 4, 8]);
    let rate = pick(rng, RATES);
    let length = Duration::from_millis(pick(rng, LENGTHS_MS));
    let interval = Duration::from_millis(pick(rng, INTERVALS_MS));
    let mut faults = draw_faults(rng);
    let is_ideal = rng.random_ratio(1, 3);
    let at_leaders = rng.random_ratio(1, 3);
    let target = registry::find(fixed.target)?.variant(&fixed.bugs, &fixed.target_options);
    let options_rng = &mut rng.clone();
    let varied = target.info.hunt_options.iter().copied();
    let drawn = draw_options(rng, varied.clone());
    let of_workload = WORKLOAD_OPTIONS.iter().filter(|(workload, ..)| *workload == fixed.workload);
    let mut workload_options =
        draw_options(rng, of_workload.map(|(_, name, values)| (*name, *values)));
    if fixed.bugs.is_empty() && fixed.target_options.is_empty() && fixed.workload_options.is_empty()
    {
        workload_options.extend(rare_workload_options(fixed.workload, seed));
    }
    workload_options.extend(target.defaults(fixed.workload));
    workload_options.extend(fixed.workload_options.clone());
    let sizes = [nodes, target.info.nodes].into_iter().chain(SIZES.iter().copied());
    let fits = |size: &u16| supports(fixed.target, *size, &[], fixed.target_options.clone());
    let nodes = fixed.nodes.or_else(|| { sizes }.find(fits)).unwrap_or(nodes);
    let accepts =
        |options: &BTreeMap<_, _>| supports(fixed.target, nodes, &fixed.bugs, options.clone());
    // Options that contradict the user's are drawn again, and in the end keep their defaults.
    let mut target_options = std::iter::once(drawn)
        .chain((1..DRAWS_MAX).map(|_| draw_options(options_rng, varied.clone())))
        .map(|drawn| drawn.into_iter().chain(fixed.target_options.clone()).collect())
        .find(accepts)
        .unwrap_or_else(|| fixed.target_options.clone());
    // Rare options are added unless the target refuses them together with the others, or the user
    // has enabled a bug or set an option. One that only selects a variant does not count.
    let is_variant = target.info != registry::find(fixed.target)?.info;
    let is_default = fixed.bugs.is_empty() && fixed.target_options.len() <= usize::from(is_variant);
    for (name, values) in target.info.rare_options {
        let (is_drawn, mut more) = (rng.random_ratio(1, 4), target_options.clone());
        more.insert((*name).to_owned(), pick(rng, values).to_owned());
        if is_drawn && is_default && accepts(&more) {
            target_options = more;
        }
    }
    let is_ideal = fixed.ideal_conditions.unwrap_or(is_ideal);
    let mut plan = Plan {
        concurrency: fixed.clients_per_node.unwrap_or(clients) * usize::from(nodes),
        rate: fixed.rate.unwrap_or(rate),
        time_limit: fixed.time_limit.unwrap_or(length),
        nemesis_interval: fixed.interval.unwrap_or(interval),
        seed,
        bugs: fixed.bugs.clone(),
        target_options,
        workload_options,
        conditions: Some(if is_ideal { Conditions::default() } else { Conditions::draw(seed) }),
        clients_only: fixed.clients_only,
        ..Plan::new(fixed.target, fixed.workload, nodes)
    };
    add_rare_faults(rng, fixed, &mut faults);
    plan.draw_faults(fixed.faults.as_ref().unwrap_or(&faults));
    if at_leaders && !plan.is_leaderless() {
        nemesis::aim_at_leaders(&mut plan.schedule);
    }
    plan.command = plan.command_line();
    Ok(plan)
}

/// Checks whether a cluster of the target starts with these settings.
pub fn supports(target: &str, nodes: u16, bugs: &[Bug], options: BTreeMap<String, String>) -> bool {
    let members = (1..=nodes).map(NodeId).collect();
    let config = Config { id: NodeId(1), members, bugs: bugs.to_vec(), options };
    registry::find(target).is_ok_and(|target| target.validate(config).is_ok())
}

/// Chooses a value for each option. Options that keep their default are omitted.
fn draw_options(
    rng: &mut ChaCha8Rng,
    varied: impl Iterator<Item = (&'static str, &'static [&'static str])>,
) -> BTreeMap<String, String> {
    let drawn = varied.map(|(name, values)| (name.to_owned(), pick(rng, values).to_owned()));
    drawn.filter(|(_, value)| !value.is_empty()).collect()
}

fn rare_workload_options(workload: &str, seed: Seed) -> BTreeMap<String, String> {
    let rng = &mut seed.stream("rare workload options");
    let rows = RARE_WORKLOAD_OPTIONS.iter().filter(|(workloads, ..)| workloads.contains(&workload));
    let mut options = draw_options(rng, rows.map(|(_, name, values)| (*name, *values)));
    options.retain(|_, _| rng.random_ratio(1, 4));
    options
}

/// Adds wrong clocks and disturbed messages to some runs, unless the user has enabled a bug:
/// built-in bugs are easier to find without them.
fn add_rare_faults(rng: &mut ChaCha8Rng, fixed: &FixedParameters, faults: &mut Vec<FaultKind>) {
    let rare = [FaultKind::Packet, FaultKind::Clock].into_iter();
    faults.extend(rare.filter(|_| rng.random_ratio(1, 4) && fixed.bugs.is_empty()));
    faults.sort_unstable();
}

/// The faults to combine in every run.
const FAULTS: [FaultKind; 3] = [FaultKind::Partition, FaultKind::Kill, FaultKind::Pause];

/// Chooses one kind of fault, and each of the others with probability 1/2. In three of four cases,
/// nodes lose power instead of being killed.
fn draw_faults(rng: &mut ChaCha8Rng) -> Vec<FaultKind> {
    let one = pick(rng, &FAULTS);
    let mut drawn: Vec<FaultKind> =
        FAULTS.into_iter().filter(|kind| rng.random_ratio(1, 2) || *kind == one).collect();
    if rng.random_ratio(3, 4)
        && let Some(kill) = drawn.iter_mut().find(|kind| **kind == FaultKind::Kill)
    {
        *kill = FaultKind::Power;
    }
    drawn
}

/// Chooses one item; there must be at least one.
fn pick<T: Copy>(rng: &mut ChaCha8Rng, some: &[T]) -> T {
    some.choose(rng).copied().unwrap_or(some[0])
}
