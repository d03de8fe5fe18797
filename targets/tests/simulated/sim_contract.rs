//! Tests the contract of `Node` in many random runs: once a node has reported that data is on its
//! disk, the data stays there, whatever happens to the node later. Also checks that a seed always
//! gives the same run, in every thread, process and version.

use crate::sim_toy::{Message, Request, Response, Toy};
use quorate_targets::clock_fault::ClockFault;
use quorate_targets::node::{Input, NodeId};
use quorate_targets::seed::Seed;
use quorate_targets::sim::{
    Checked, CoverageCounters, Delay, DiskBehaviour, Fault, Gate, Link, Nanos, NodeEvent, Observer,
    Output, Ppm, Setup, Survival, View, World,
};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;

/// The values that nodes have claimed to have on disk.
#[derive(Default)]
struct DurabilityClaims {
    claimed: BTreeSet<(NodeId, u64)>,
    counters: CoverageCounters,
    violation: Option<String>,
}

impl Observer<Toy> for DurabilityClaims {
    fn before(&mut self, view: &View<'_, Toy>, _: NodeId, input: &Input<Toy>) {
        let Input::Message { from, message: Message::Stored(value) } = input else { return };
        self.claimed.insert((*from, *value));
        self.counters.hit("a claim arrived");
        if view.node(*from).is_none() {
            self.counters.hit("a claim of a dead node arrived");
        }
        if !view.journal(*from).any(|record| record == value) {
            self.violation = Some(format!("{from} claimed to have {value} on disk"));
        }
    }

    fn after(&mut self, view: &View<'_, Toy>, node: NodeId, event: &NodeEvent<'_, Toy>) -> Checked {
        if let NodeEvent::Booted = event {
            let held = view.node(node).map_or_default(|toy| toy.values.clone());
            let mut claimed = self.claimed.iter().filter(|(from, _)| *from == node);
            if let Some((_, value)) = claimed.find(|(_, value)| !held.contains(value)) {
                self.violation = Some(format!("{node} lost {value}, which was on its disk"));
            }
        }
        self.violation.take().map_or(Ok(()), |detail| Err(("durability", detail)))
    }
}

/// Injects a random fault, or heals one.
fn random_fault(world: &mut World<Toy, DurabilityClaims>, rng: &mut ChaCha8Rng) {
    let nodes = world.members().count() as u16;
    let node = NodeId(rng.random_range(1..=nodes));
    let to = NodeId(rng.random_range(1..=nodes));
    let healthy = world_disk(rng);
    let fault = match rng.random_range(0..14) {
        0 => Fault::PowerOff { node },
        1 => Fault::Kill { node },
        2..=4 => Fault::Start { node },
        5 => Fault::Pause { node },
        6 => Fault::Resume { node },
        7 => Fault::Gate { from: node, to, gate: Gate::Cut },
        8 => Fault::Gate { from: node, to, gate: Gate::Held },
        9 => Fault::OpenAll,
        10 => {
            let fault = ClockFault::Drift { ppm: rng.random_range(-500_000..500_000) };
            Fault::Clock { node, fault }
        }
        11 => Fault::Disk { node, disk: DiskBehaviour { stuck: true, ..healthy } },
        12 => Fault::Disk { node, disk: DiskBehaviour { fail: Ppm::percent(5), ..healthy } },
        _ => Fault::Disk { node, disk: healthy },
    };
    world.inject(&fault);
}

fn world_disk(rng: &mut ChaCha8Rng) -> DiskBehaviour {
    let sync = Delay::HeavyTail { base: Nanos::from_micros(100), scale: Nanos::from_millis(1) };
    let survival = match rng.random_range(0..3) {
        0 => Survival::Nothing,
        1 => Survival::Prefix,
        _ => Survival::Everything,
    };
    DiskBehaviour { survival, ..DiskBehaviour::healthy(sync) }
}

/// Simulates a random run. Returns the world and everything that was observed, in order.
fn random_run(seed: u64) -> (World<Toy, DurabilityClaims>, Vec<Output<Response>>) {
    let mut rng = Seed(seed).stream("ordeal");
    let link = Link {
        loss: Ppm::percent(rng.random_range(0..10)),
        duplicate: Ppm::percent(rng.random_range(0..10)),
        reorder: Ppm::percent(rng.random_range(0..50)),
        ..Setup::new(1).conditions.link
    };
    let nodes = rng.random_range(2..6);
    let mut setup = Setup::new(nodes);
    setup.conditions.link = link;
    setup.conditions.disk = world_disk(&mut rng);
    let mut world = World::observed(Seed(seed), setup, DurabilityClaims::default()).unwrap();
    let mut out = Vec::new();
    for value in 0..400 {
        let node = NodeId(rng.random_range(1..=nodes));
        world.submit(node, Request::Write(value));
        if rng.random_bool(0.2) {
            random_fault(&mut world, &mut rng);
        }
        let until = world.now() + Nanos::from_micros(rng.random_range(0..2_000));
        out.extend(std::iter::from_fn(|| world.poll(until).unwrap()));
    }
    (world, out)
}

#[test]
fn synced_data_survives_all_faults() {
    let mut counters =
        CoverageCounters::default().with(&["a claim arrived", "a claim of a dead node arrived"]);
    let mut deaths = 0;
    for seed in 0..100 {
        let (world, _) = random_run(seed);
        counters.merge(&world.observer().counters);
        deaths += world.counts().deaths;
    }
    assert_eq!(counters.never().count(), 0);
    assert!(counters.count("a claim arrived") > 5_000, "{counters:?}");
    assert!(deaths > 300, "{deaths}");
}

#[test]
fn every_request_ends_at_most_once() {
    for seed in 0..50 {
        let (world, out) = random_run(seed);
        let mut ended = BTreeSet::new();
        for observed in out {
            match observed {
                Output::Response { token, .. }
                | Output::Refused { token, .. }
                | Output::Lost { token, .. } => assert!(ended.insert(token), "{token:?}"),
                Output::Wake(_) | Output::Stopped { .. } => {}
            }
        }
        assert!(ended.len() > 20);
        assert_eq!(world.counts().strays, 0);
    }
}

#[test]
fn runs_are_the_same_in_every_thread() {
    let alone: Vec<u64> = (0..4).map(|seed| random_run(seed).0.trace().digest()).collect();
    let threads: Vec<_> = (0..4)
        .map(|seed| std::thread::spawn(move || random_run(seed).0.trace().digest()))
        .collect();
    let threads: Vec<u64> = threads.into_iter().map(|thread| thread.join().unwrap()).collect();
    assert_eq!(alone, threads);
}

/// If this fails on another machine, the simulator depends on something that it must not depend
/// on. If it fails after a change to the simulator, old seeds now give new runs: document that,
/// and update the digest.
#[test]
fn runs_are_the_same_on_every_machine() {
    assert_eq!(random_run(1).0.trace().digest(), 0xf672_67e8_9904_5537);
}
