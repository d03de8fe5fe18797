//! A randomized soak test of the eventually consistent store, with partitions, lost, duplicated
//! and reordered messages, power failures and pauses.
//!
//! The invariants are checked after every event. Once all faults are healed, the replicas must
//! agree, and nothing that was acknowledged may be lost, come back or count twice. The correct
//! node passes, and built-in bugs are caught.

mod checks;
mod faults;
mod load;

use faults::Faults;
use load::{Load, THREADS};
use quorate_targets::api::store::{Op, SetKind};
use quorate_targets::bugs::Bug;
use quorate_targets::caller::Policy;
use quorate_targets::eventual::Eventual;
use quorate_targets::eventual::invariants::Invariants;
use quorate_targets::seed::Seed;
use quorate_targets::sim::{
    Cluster, ClusterEvent, CoverageCounters, Delay, Detail, DiskBehaviour, Nanos, Setup, Survival,
    World,
};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;

/// The virtual time during which faults are injected.
const FAULT_PHASE: Nanos = Nanos::from_secs(8);
/// The virtual time by which the healed cluster must have converged, and purged tombstones.
const RECOVERY: Nanos = Nanos::from_secs(80);

/// Returns random options.
fn draw_options(rng: &mut ChaCha8Rng) -> BTreeMap<&'static str, &'static str> {
    let mut pick = |values: &[&'static str]| values[rng.random_range(0..values.len())];
    let (quorums, sloppy) = (pick(&["2", "1"]), pick(&["on", "off"]));
    BTreeMap::from([
        ("read-quorum", quorums),
        ("write-quorum", quorums),
        ("sloppy", sloppy),
        ("resolve", pick(&["crdt", "vector-clock"])),
        ("compact-every", pick(&["30", "5000"])),
        ("grace-ms", pick(&["2000", "3600000"])),
        ("suspect-after", pick(&["3", "10"])),
    ])
}

fn setup(rng: &mut ChaCha8Rng, options: &BTreeMap<&str, &str>, bugs: &[Bug]) -> Setup {
    let mut setup = Setup::new(5);
    setup.detail = Detail::Digest;
    let survival = if rng.random_bool(0.5) { Survival::Nothing } else { Survival::Prefix };
    let jitter = Nanos::from_millis(rng.random_range(1..10));
    let sync = Delay::Uniform { base: Nanos::from_micros(100), jitter };
    setup.conditions.disk = DiskBehaviour { survival, ..DiskBehaviour::healthy(sync) };
    let setup = options.iter().fold(setup, |setup, (name, value)| setup.with_option(name, value));
    bugs.iter().fold(setup, |setup, bug| setup.with_bug(*bug))
}

/// Runs the test with one seed. An error describes the violation.
fn soak(
    seed: u64,
    bugs: &[Bug],
    fixed: &[(&'static str, &'static str)],
) -> Result<CoverageCounters, String> {
    let seed = Seed(seed);
    let mut rng = seed.stream("soak");
    let mut options = draw_options(&mut rng);
    options.extend(fixed.iter().copied());
    let setup = setup(&mut rng, &options, bugs);
    let world = World::observed(seed, setup, Invariants::default()).map_err(|e| e.to_string())?;
    let mut cluster = Cluster::new(world, Policy::default());
    let mut load = Load::new(seed);
    let mut faults = Faults::new(seed);
    run_with_faults(&mut cluster, &mut load, &mut faults)?;
    Faults::heal(&mut cluster);
    run_until(&mut cluster, &mut load, RECOVERY)?;
    let healed = cluster.now();
    let view = cluster.view_as::<Eventual, Invariants>();
    let nodes: Vec<&Eventual> = view.nodes().map(|(_, node)| node).collect();
    checks::converged(&nodes)?;
    read_all(&mut cluster, &mut load)?;
    let finals = checks::finals(&load.operations, healed);
    assert_eq!((finals.sets.len(), finals.counts.len()), (6, 3), "all sets and counters were read");
    let strict = options["sloppy"] == "off" && options["read-quorum"] == "2";
    // With siblings, a concurrent add may bring back a removed element.
    checks::sets(&load.operations, &finals, strict && options["resolve"] == "crdt")
        .map_err(|why| format!("{why} with {options:?}"))?;
    checks::counters(&load.operations, &finals)?;
    if strict {
        checks::reads(&load.operations)?;
    }
    Ok(cluster.coverage())
}

fn run_with_faults(
    cluster: &mut Cluster,
    load: &mut Load,
    faults: &mut Faults,
) -> Result<(), String> {
    let mut next: Vec<Nanos> = (0..THREADS).map(|_| load.pause()).collect();
    let mut fault = faults.after();
    loop {
        let until = next.iter().copied().min().unwrap_or(Nanos::NEVER).min(fault).min(FAULT_PHASE);
        match cluster.poll(until).map_err(|stop| stop.to_string())? {
            Some(ClusterEvent::Completed { thread, outcome }) => {
                load.record_outcome(thread, cluster.now(), outcome);
                next[thread] = cluster.now() + load.pause();
            }
            Some(ClusterEvent::Stopped { node, why }) => {
                return Err(format!("{node} stopped: {why}"));
            }
            None if cluster.now() >= FAULT_PHASE => return Ok(()),
            None => {
                if cluster.now() >= fault {
                    faults.inject_random(cluster);
                    fault = cluster.now() + faults.after();
                }
                for (thread, due) in next.iter_mut().enumerate() {
                    if cluster.now() >= *due {
                        *due = Nanos::NEVER;
                        load.start_random(thread, cluster);
                    }
                }
            }
        }
    }
}

fn run_until(cluster: &mut Cluster, load: &mut Load, until: Nanos) -> Result<(), String> {
    while let Some(event) = cluster.poll(until).map_err(|stop| stop.to_string())? {
        match event {
            ClusterEvent::Completed { thread, outcome } => {
                load.record_outcome(thread, cluster.now(), outcome);
            }
            ClusterEvent::Stopped { node, why } => return Err(format!("{node} stopped: {why}")),
        }
    }
    Ok(())
}

/// Reads every set and counter from one node.
fn read_all(cluster: &mut Cluster, load: &mut Load) -> Result<(), String> {
    let sets = [SetKind::GSet, SetKind::OrSet];
    for number in 0..3 {
        let key = format!("k{number}");
        for set in sets {
            load.start(0, Op::Elements { key: key.clone(), set }, cluster);
            run_until(cluster, load, cluster.now() + Nanos::from_millis(500))?;
        }
        load.start(0, Op::Count { key }, cluster);
        run_until(cluster, load, cluster.now() + Nanos::from_millis(500))?;
    }
    Ok(())
}

/// Returns the number of seeds to test, which the environment variable `SOAK_SEEDS` overrides.
fn seeds(default: u64) -> u64 {
    std::env::var("SOAK_SEEDS").ok().and_then(|text| text.parse().ok()).unwrap_or(default)
}

#[test]
fn correct_nodes_pass() {
    let mut reached = CoverageCounters::default();
    for seed in 0..seeds(60) {
        match soak(seed, &[], &[]) {
            Ok(counters) => reached.merge(&counters),
            Err(why) => panic!("seed {seed}: {why}"),
        }
    }
    for (state, count) in reached.iter() {
        eprintln!("{count:>9} {state}");
    }
    let never: Vec<&str> = reached.never().collect();
    assert!(never.is_empty(), "states never reached: {never:?}");
}

/// Asserts that the bug is found within this many seeds, with `word` in the error, and that the
/// same seed passes without the bug.
fn caught(bug: Bug, within: u64, fixed: &[(&'static str, &'static str)], word: &str) {
    let failure = |seed| soak(seed, &[bug], fixed).err().filter(|why| why.contains(word));
    let found = (0..seeds(within)).find(|seed| failure(*seed).is_some());
    let Some(seed) = found else { panic!("{bug:?} was not caught as {word:?}") };
    soak(seed, &[], fixed).unwrap_or_else(|why| panic!("without {bug:?}: {why}"));
}

#[test]
fn drop_hints_is_caught() {
    caught(Bug::DropHints, 20, &[("sloppy", "on")], "nodes have it");
}

#[test]
fn no_read_repair_no_anti_entropy_is_caught() {
    caught(Bug::NoReadRepairNoAntiEntropy, 20, &[], "diverged");
}

#[test]
fn lww_drops_concurrent_is_caught() {
    caught(Bug::LwwDropsConcurrent, 20, &[], "lost");
}

#[test]
fn resurrect_deleted_is_caught() {
    let fixed =
        [("sloppy", "off"), ("read-quorum", "2"), ("write-quorum", "2"), ("resolve", "crdt")];
    caught(Bug::ResurrectDeleted, 50, &fixed, "resurrected");
}

#[test]
fn counter_double_merge_is_caught() {
    caught(Bug::CounterDoubleMerge, 50, &[], "out of bounds");
}
