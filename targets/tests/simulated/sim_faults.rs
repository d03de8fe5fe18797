//! Tests that each fault has its effect, and only where it should.

use crate::scenario::scripted;
use crate::sim_toy::{N1, N2, N3, Request, Response, Timer, Toy};
use quorate_targets::clock_fault::ClockFault;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use quorate_targets::sim::disk::WAITING_MAX;
use quorate_targets::sim::node_host::BACKLOG_MAX;
use quorate_targets::sim::{
    Delay, DiskBehaviour, Fault, Gate, Injected, Link, Nanos, Output, Ppm, Setup, Survival, World,
};

const MS: Nanos = Nanos::from_millis(1);

/// Returns a world of `nodes` running toys. Timers are manual, and syncs take 10 ms.
fn scenario(nodes: u16) -> World<Toy> {
    let disk = DiskBehaviour::healthy(Delay::Fixed(Nanos::from_millis(10)));
    let mut setup = Setup { timers: false, ..scripted(nodes) };
    setup.conditions.disk = disk;
    let mut world = World::new(Seed(1), setup).unwrap();
    assert_eq!(world.poll(Nanos::NEVER), Ok(None));
    world
}

/// Returns everything observed until `until`.
fn drain(world: &mut World<Toy>, until: Nanos) -> Vec<Output<Response>> {
    std::iter::from_fn(|| world.poll(until).unwrap()).collect()
}

/// Returns everything observed during the next `span`.
fn run(world: &mut World<Toy>, span: Nanos) -> Vec<Output<Response>> {
    let until = world.now() + span;
    drain(world, until)
}

fn gate(world: &mut World<Toy>, from: NodeId, to: NodeId, gate: Gate) {
    assert_eq!(world.inject(&Fault::Gate { from, to, gate }), Injected::Installed);
}

fn beats(world: &World<Toy>, node: NodeId) -> u64 {
    world.node(node).map_or(0, |toy| toy.beats)
}

/// Returns the data of a node after a power failure and a restart.
fn after_power_loss(world: &mut World<Toy>, node: NodeId) -> Vec<u64> {
    world.inject(&Fault::PowerOff { node });
    world.inject(&Fault::Start { node });
    run(world, MS);
    world.node(node).unwrap().values.clone()
}

fn disk(world: &mut World<Toy>, node: NodeId, disk: DiskBehaviour) {
    assert_eq!(world.inject(&Fault::Disk { node, disk }), Injected::Installed);
}

// The network.

#[test]
fn a_cut_link_also_loses_messages_in_transit() {
    let mut world = scenario(3);
    world.fire(N1, Timer::Beat);
    world.poll(world.now()).unwrap();
    gate(&mut world, N1, N2, Gate::Cut);
    run(&mut world, MS + MS);
    assert_eq!((beats(&world, N2), beats(&world, N3)), (0, 1));
    world.fire(N2, Timer::Beat);
    world.fire(N1, Timer::Beat);
    run(&mut world, MS + MS);
    assert_eq!((beats(&world, N1), beats(&world, N2), beats(&world, N3)), (1, 0, 3));
    world.inject(&Fault::OpenAll);
    world.fire(N1, Timer::Beat);
    run(&mut world, MS + MS);
    assert_eq!(beats(&world, N2), 1);
    assert_eq!(world.counts().lost, 2);
}

#[test]
fn a_held_link_delivers_all_messages_later() {
    let mut world = scenario(2);
    world.fire(N1, Timer::Beat);
    world.poll(world.now()).unwrap();
    gate(&mut world, N1, N2, Gate::Held);
    world.fire(N1, Timer::Beat);
    run(&mut world, Nanos::from_secs(1));
    assert_eq!(beats(&world, N2), 0);
    gate(&mut world, N1, N2, Gate::Open);
    run(&mut world, MS);
    assert_eq!((beats(&world, N2), world.counts().lost), (2, 0));
}

#[test]
fn links_can_lose_duplicate_and_delay_messages() {
    let link = Link::delayed(Delay::Fixed(MS));
    for (link, expected) in [
        (Link { loss: Ppm::ALWAYS, ..link }, 0),
        (Link { duplicate: Ppm::ALWAYS, ..link }, 2),
        (Link { delay: Delay::Fixed(Nanos::from_secs(9)), ..link }, 0),
        (link, 1),
    ] {
        let mut world = scenario(3);
        world.inject(&Fault::Link { from: N1, to: N2, link });
        world.fire(N1, Timer::Beat);
        run(&mut world, MS + MS + MS);
        assert_eq!((beats(&world, N2), beats(&world, N3)), (expected, 1), "{link:?}");
    }
}

#[test]
fn inapplicable_faults_are_skipped() {
    let mut world = scenario(2);
    let missing = NodeId(9);
    for fault in [
        Fault::Kill { node: missing },
        Fault::Gate { from: N1, to: missing, gate: Gate::Cut },
        Fault::Gate { from: N1, to: N1, gate: Gate::Cut },
        Fault::Start { node: N1 },
        Fault::Resume { node: N1 },
    ] {
        std::assert_matches!(world.inject(&fault), Injected::Skipped(_), "{fault:?}");
    }
}

// Clocks.

fn clock_fault(fault: ClockFault) -> Fault {
    Fault::Clock { node: N1, fault }
}

#[test]
fn a_clock_jump_does_not_affect_timers() {
    let mut world: World<Toy> = World::new(Seed(1), scripted(1)).unwrap();
    world.poll(Nanos::from_millis(5)).unwrap();
    world.inject(&clock_fault(ClockFault::Jump { by_ms: -3_600_000 }));
    drain(&mut world, Nanos::from_millis(15));
    let epoch = quorate_targets::sim::clock::EPOCH.0;
    assert_eq!(world.node(N1).unwrap().fired, [epoch + 10_000_000 - 3_600_000_000_000]);
    world.inject(&clock_fault(ClockFault::Reset));
    let now = world.now().0;
    let token = world.submit(N1, Request::Clock);
    let response = Response::Clock(epoch + now);
    assert_eq!(run(&mut world, MS), [Output::Response { token, node: N1, response }]);
}

#[test]
fn drift_affects_running_timers() {
    for (ppm, real_ms) in [(500_000, 7), (-500_000, 16), (0, 10)] {
        // At 4 ms, the 10 ms timer has 6 ms left: 4 ms with the fast clock, and 12 ms with the
        // slow one.
        let mut world: World<Toy> = World::new(Seed(1), scripted(1)).unwrap();
        drain(&mut world, Nanos::from_millis(4));
        world.inject(&clock_fault(ClockFault::Drift { ppm }));
        drain(&mut world, Nanos::from_millis(real_ms) - Nanos(1));
        let early = world.node(N1).unwrap().fired.len();
        drain(&mut world, Nanos::from_millis(real_ms + 1));
        let late = world.node(N1).unwrap().fired.len();
        assert_eq!((early, late), (0, 1), "{ppm}");
    }
}

// Disks.

#[test]
fn a_crash_discards_effects_that_wait_for_a_sync() {
    // The crash comes a nanosecond before the end of the sync, and then right after it.
    for (before, answered) in [(Nanos(1), false), (Nanos(0), true)] {
        let mut world = scenario(1);
        let token = world.submit(N1, Request::Write(7));
        let out = run(&mut world, Nanos::from_millis(10) - before);
        world.inject(&Fault::PowerOff { node: N1 });
        let end = run(&mut world, MS);
        world.inject(&Fault::Start { node: N1 });
        run(&mut world, MS);
        let values = world.node(N1).unwrap().values.clone();
        let done = Output::Response { token, node: N1, response: Response::Done };
        if answered {
            assert_eq!((out, end, values), (vec![done], vec![], vec![7]));
        } else {
            let lost = Output::Lost { token, node: N1 };
            assert_eq!((out, end, values), (vec![], vec![lost], vec![]));
        }
    }
}

#[test]
fn nodes_work_during_a_sync_and_answer_in_order() {
    let mut world = scenario(1);
    let write = world.submit(N1, Request::Write(7));
    let read = world.submit(N1, Request::Read);
    assert_eq!(run(&mut world, Nanos::from_millis(9)), []);
    assert_eq!(world.node(N1).unwrap().values, [7], "the node has handled both requests");
    let responses = [(write, Response::Done), (read, Response::Values(vec![7]))];
    let expected =
        responses.map(|(token, response)| Output::Response { token, node: N1, response });
    assert_eq!(run(&mut world, MS), expected);
}

#[test]
fn pending_syncs_are_combined() {
    let mut world = scenario(1);
    world.submit(N1, Request::Write(1));
    run(&mut world, MS);
    for value in 2..=50 {
        world.submit(N1, Request::Write(value));
    }
    // The first sync ends at 10 ms and covers one write. The second ends at 20 ms and covers the
    // rest.
    assert_eq!(drain(&mut world, Nanos::from_millis(10)).len(), 1);
    assert_eq!(drain(&mut world, Nanos::from_millis(20)).len(), 49);
    assert_eq!(world.counts().syncs, 2);
}

#[test]
fn a_power_failure_loses_exactly_the_unsynced_writes() {
    let mut world = scenario(1);
    world.submit(N1, Request::Write(1));
    run(&mut world, Nanos::from_millis(10));
    for value in 2..=4 {
        world.submit(N1, Request::Write(value));
    }
    run(&mut world, MS);
    assert_eq!(after_power_loss(&mut world, N1), [1]);
}

#[test]
fn a_kill_loses_no_writes() {
    let mut world = scenario(1);
    for value in 1..=4 {
        world.submit(N1, Request::Write(value));
    }
    run(&mut world, MS);
    world.inject(&Fault::Kill { node: N1 });
    world.inject(&Fault::Start { node: N1 });
    run(&mut world, MS);
    assert_eq!(world.node(N1).unwrap().values, [1, 2, 3, 4]);
}

#[test]
fn a_rewrite_is_atomic() {
    let mut seen = std::collections::BTreeSet::new();
    for seed in 0..64 {
        let behaviour = DiskBehaviour {
            survival: Survival::Prefix,
            ..DiskBehaviour::healthy(Delay::Fixed(Nanos::from_millis(10)))
        };
        let mut setup = Setup { timers: false, ..scripted(1) };
        setup.conditions.disk = behaviour;
        let mut world: World<Toy> = World::new(Seed(seed), setup).unwrap();
        for value in 1..=3 {
            world.submit(N1, Request::Write(value));
        }
        run(&mut world, Nanos::from_millis(50));
        world.submit(N1, Request::Compact(100));
        world.submit(N1, Request::Write(101));
        run(&mut world, MS);
        seen.insert(after_power_loss(&mut world, N1));
    }
    let expected = [vec![1, 2, 3], vec![100], vec![100, 101]];
    assert_eq!(seen, expected.into_iter().collect());
}

#[test]
fn a_rewrite_is_answered_once_it_is_on_disk() {
    let mut world = scenario(1);
    world.submit(N1, Request::Compact(100));
    assert_eq!(run(&mut world, Nanos::from_millis(9)), []);
    assert_eq!(run(&mut world, MS).len(), 1);
    assert_eq!(after_power_loss(&mut world, N1), [100]);
}

#[test]
fn a_full_disk_stops_the_node() {
    let mut world = scenario(1);
    let healthy = DiskBehaviour::healthy(Delay::NONE);
    disk(&mut world, N1, DiskBehaviour { capacity: Some(2), ..healthy });
    for value in 1..=2 {
        world.submit(N1, Request::Write(value));
    }
    assert_eq!(run(&mut world, MS).len(), 2);
    let token = world.submit(N1, Request::Write(3));
    let why = "no space left on device".to_owned();
    let out = run(&mut world, MS);
    assert!(out.contains(&Output::Stopped { node: N1, why }), "{out:?}");
    assert!(out.contains(&Output::Lost { token, node: N1 }), "{out:?}");
    disk(&mut world, N1, healthy);
    world.inject(&Fault::Start { node: N1 });
    world.submit(N1, Request::Write(4));
    assert_eq!(run(&mut world, MS).len(), 1);
    assert!(world.view().journal(N1).eq(&[1, 2, 4]));
}

#[test]
fn a_failed_sync_stops_the_node() {
    let mut world = scenario(1);
    let failing = DiskBehaviour { fail: Ppm::ALWAYS, ..DiskBehaviour::healthy(Delay::NONE) };
    disk(&mut world, N1, failing);
    let token = world.submit(N1, Request::Write(1));
    let why = "the journal could not be synced".to_owned();
    let out = run(&mut world, MS);
    assert!(out.contains(&Output::Stopped { node: N1, why }), "{out:?}");
    assert!(out.contains(&Output::Lost { token, node: N1 }), "{out:?}");
}

#[test]
fn a_stuck_disk_delays_all_answers() {
    let mut world = scenario(1);
    let healthy = DiskBehaviour::healthy(Delay::NONE);
    disk(&mut world, N1, DiskBehaviour { stuck: true, ..healthy });
    world.submit(N1, Request::Write(1));
    world.submit(N1, Request::Read);
    assert_eq!(run(&mut world, Nanos::from_secs(9)), []);
    disk(&mut world, N1, healthy);
    assert_eq!(run(&mut world, MS).len(), 2);
}

#[test]
fn a_briefly_stuck_disk_does_not_delay_a_sync() {
    let mut world = scenario(1);
    let slow = DiskBehaviour::healthy(Delay::Fixed(Nanos::from_millis(10)));
    world.submit(N1, Request::Write(1));
    run(&mut world, MS);
    disk(&mut world, N1, DiskBehaviour { stuck: true, ..slow });
    run(&mut world, MS);
    disk(&mut world, N1, slow);
    assert_eq!(drain(&mut world, Nanos::from_millis(10) - Nanos(1)), []);
    assert_eq!(drain(&mut world, Nanos::from_millis(10)).len(), 1);
}

#[test]
fn a_disk_that_is_too_slow_stops_the_node() {
    let mut world = scenario(1);
    let stuck = DiskBehaviour { stuck: true, ..DiskBehaviour::healthy(Delay::NONE) };
    disk(&mut world, N1, stuck);
    world.submit(N1, Request::Write(1));
    let mut out = Vec::new();
    for _ in 0..WAITING_MAX {
        world.submit(N1, Request::Clock);
        out.extend(run(&mut world, Nanos::ZERO));
    }
    let stopped =
        |o: &&Output<_>| matches!(o, Output::Stopped { why, .. } if why.contains("too slow"));
    assert_eq!(out.iter().filter(stopped).count(), 1);
    assert!(world.node(N1).is_none());
}

#[test]
fn the_backlog_of_a_paused_node_is_limited() {
    let mut world = scenario(1);
    world.inject(&Fault::Pause { node: N1 });
    for _ in 0..=BACKLOG_MAX {
        world.submit(N1, Request::Clock);
        run(&mut world, Nanos::ZERO);
    }
    world.inject(&Fault::Resume { node: N1 });
    assert_eq!(run(&mut world, MS).len(), BACKLOG_MAX);
}
