//! Tests the world from the outside: clients, starts and crashes of nodes, and determinism.

use crate::scenario::scripted;
use crate::sim_toy::{N1, N2, N3, Request, Response, Timer, Toy};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use quorate_targets::sim::{
    Checked, Delay, Detail, Fault, Injected, Nanos, NodeEvent, Observer, Output, Setup, Stop, View,
    World,
};

/// Returns a world of three running toys with manual timers.
fn scenario() -> World<Toy> {
    let setup = Setup { timers: false, ..scripted(3) };
    let mut world = World::new(Seed(1), setup).unwrap();
    assert_eq!(world.poll(Nanos::NEVER), Ok(None));
    world
}

/// Returns everything observed until no more events are scheduled.
fn drain<O: Observer<Toy>>(world: &mut World<Toy, O>) -> Vec<Output<Response>> {
    std::iter::from_fn(|| world.poll(Nanos::NEVER).unwrap()).collect()
}

/// Returns everything observed until `until`.
fn drain_until(world: &mut World<Toy>, until: Nanos) -> Vec<Output<Response>> {
    std::iter::from_fn(|| world.poll(until).unwrap()).collect()
}

/// Simulates a busy run with all kinds of faults, to compare traces.
fn random_run(seed: u64, change: impl FnOnce(&mut World<Toy>)) -> World<Toy> {
    let setup = Setup { detail: Detail::Payloads, ..Setup::new(5) };
    let mut world: World<Toy> = World::new(Seed(seed), setup).unwrap();
    change(&mut world);
    for round in 0..200u64 {
        let node = NodeId((round % 5) as u16 + 1);
        let other = NodeId(((round / 5) % 5) as u16 + 1);
        match round % 20 {
            3 => world.inject(&Fault::PowerOff { node }),
            8 => world.inject(&Fault::Start { node: N3 }),
            11 => world.inject(&Fault::Pause { node }),
            17 => world.inject(&Fault::Resume { node: N2 }),
            _ => Injected::Installed,
        };
        world.submit(other, Request::Write(round));
        let alarm = world.now() + Nanos::from_millis(3);
        world.wake_at(alarm, round);
        while !matches!(world.poll(Nanos::NEVER).unwrap(), Some(Output::Wake(_))) {}
    }
    world
}

#[test]
fn traces_depend_only_on_the_seed() {
    let text = |seed| random_run(seed, |_| ()).trace().to_string();
    let trace = text(1);
    assert!(trace.lines().count() > 2_000);
    assert_eq!(trace, text(1));
    assert_ne!(trace, text(2));
}

#[test]
fn random_streams_are_independent() {
    // An additional request uses random numbers only for its way from the client to n1. The beats
    // of the other nodes use the streams of nodes and network, so they come at the same times.
    let beats = |world: &World<Toy>| -> Vec<Vec<u64>> {
        [2u16, 4, 5].map(|id| world.node(NodeId(id)).map_or_default(|n| n.fired.clone())).to_vec()
    };
    let plain = random_run(7, |_| ());
    let more = random_run(7, |world| {
        world.submit(N1, Request::Clock);
    });
    assert_ne!(plain.trace().digest(), more.trace().digest());
    assert_eq!(beats(&plain), beats(&more));
    assert!(beats(&plain).iter().any(|fired| fired.len() > 10));
}

#[test]
fn a_write_is_answered_once_a_majority_has_it() {
    let mut world = scenario();
    let token = world.submit(N1, Request::Write(7));
    let out = drain(&mut world);
    assert_eq!(out, [Output::Response { token, node: N1, response: Response::Done }]);
    assert_eq!(world.now(), Nanos::from_millis(2));
    assert!(world.view().journal(N3).eq(&[7]));
}

#[test]
fn dead_nodes_refuse_requests_and_crashing_nodes_lose_them() {
    let mut world = scenario();
    world.inject(&Fault::Kill { node: N2 });
    world.inject(&Fault::Kill { node: N3 });
    let open = world.submit(N1, Request::Write(7));
    let refused = world.submit(N2, Request::Write(8));
    assert_eq!(drain(&mut world), [Output::Refused { token: refused, node: N2 }]);
    world.inject(&Fault::Kill { node: N1 });
    assert_eq!(drain(&mut world), [Output::Lost { token: open, node: N1 }]);
    assert_eq!(world.inject(&Fault::Kill { node: N1 }), Injected::Skipped("the node is down"));
    assert!(world.status(N1).is_none());
}

#[test]
fn a_request_that_arrives_after_a_restart_is_answered() {
    let mut setup = scripted(1);
    setup.conditions.client = Delay::Fixed(Nanos::from_millis(5));
    let mut world: World<Toy> = World::new(Seed(1), setup).unwrap();
    let token = world.submit(N1, Request::Write(7));
    world.inject(&Fault::Kill { node: N1 });
    world.inject(&Fault::Start { node: N1 });
    let out = world.poll(Nanos::from_secs(1)).unwrap();
    assert_eq!(out, Some(Output::Response { token, node: N1, response: Response::Done }));
    assert_eq!(world.now(), Nanos::from_millis(10));
}

#[test]
fn a_paused_node_handles_its_inputs_after_resuming() {
    let mut world = scenario();
    world.inject(&Fault::Pause { node: N2 });
    let reads: Vec<_> = (0..3).map(|_| world.submit(N2, Request::Clock)).collect();
    let late = Nanos::from_secs(5);
    assert_eq!(world.poll(late), Ok(None));
    world.fire(N1, Timer::Beat);
    assert_eq!(world.poll(late + late), Ok(None));
    assert_eq!(world.node(N2).unwrap().beats, 0);
    world.inject(&Fault::Resume { node: N2 });
    let tokens: Vec<_> = drain(&mut world)
        .into_iter()
        .map(|observed| match observed {
            Output::Response { token, .. } => token,
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(tokens, reads);
    assert_eq!(world.node(N2).unwrap().beats, 1);
}

#[test]
fn timers_of_a_paused_node_fire_after_resuming() {
    let mut world: World<Toy> = World::new(Seed(1), scripted(1)).unwrap();
    world.inject(&Fault::Pause { node: N1 });
    assert_eq!(world.inject(&Fault::Pause { node: N1 }), Injected::Skipped("the node is down"));
    world.poll(Nanos::from_millis(5)).unwrap();
    world.inject(&Fault::Pause { node: N1 });
    world.poll(Nanos::from_secs(1)).unwrap();
    std::assert_matches!(world.node(N1).unwrap().fired[..], []);
    world.inject(&Fault::Resume { node: N1 });
    world.poll(Nanos::from_secs(1)).unwrap();
    let epoch = quorate_targets::sim::clock::EPOCH.0;
    assert_eq!(world.node(N1).unwrap().fired, [epoch + 1_000_000_000]);
}

#[test]
fn a_timer_restarted_while_resuming_does_not_fire_early() {
    let mut world: World<Toy> = World::new(Seed(1), scripted(2)).unwrap();
    world.poll(Nanos::from_millis(9)).unwrap();
    world.inject(&Fault::Pause { node: N1 });
    // The request arrives before the timer is due, and both wait.
    world.submit(N1, Request::RestartTimer);
    world.poll(Nanos::from_millis(50)).unwrap();
    world.inject(&Fault::Resume { node: N1 });
    assert_eq!(drain_until(&mut world, Nanos::from_millis(50)).len(), 1);
    std::assert_matches!(world.node(N1).unwrap().fired[..], []);
    drain_until(&mut world, Nanos::from_millis(60));
    assert_eq!(world.node(N1).unwrap().fired.len(), 1);
}

#[test]
fn a_crash_clears_timers_and_pauses() {
    let mut world: World<Toy> = World::new(Seed(1), scripted(1)).unwrap();
    world.poll(Nanos::from_millis(5)).unwrap();
    world.inject(&Fault::Pause { node: N1 });
    world.inject(&Fault::Kill { node: N1 });
    world.inject(&Fault::Start { node: N1 });
    world.poll(Nanos::from_millis(12)).unwrap();
    // Before the crash, the timer was due at 10 ms. After the restart, it is due at 15 ms.
    std::assert_matches!(world.node(N1).unwrap().fired[..], []);
    world.poll(Nanos::from_millis(15)).unwrap();
    assert_eq!(world.node(N1).unwrap().fired.len(), 1);
}

#[test]
fn stray_replies_are_dropped_and_counted() {
    let mut world = scenario();
    world.inject(&Fault::Pause { node: N1 });
    let token = world.submit(N1, Request::Clock);
    world.poll(Nanos::from_secs(1)).unwrap();
    world.forget(N1, token);
    world.inject(&Fault::Resume { node: N1 });
    assert_eq!(drain(&mut world), []);
    assert_eq!(world.counts().strays, 1);
    world.submit(N1, Request::AnswerTwice);
    assert_eq!(drain(&mut world).len(), 1);
    assert_eq!(world.counts().strays, 2);
}

#[test]
fn a_failed_boot_reports_the_reason() {
    let setup = scripted(1).with_option("refuse", "1");
    let mut world: World<Toy> = World::new(Seed(1), setup).unwrap();
    let why = "invalid options".to_owned();
    assert_eq!(drain(&mut world), [Output::Stopped { node: N1, why }]);
    assert!(world.node(N1).is_none());
}

#[test]
fn an_endless_loop_is_detected() {
    let mut world: World<Toy> = World::new(Seed(1), scripted(1)).unwrap();
    world.submit(N1, Request::Loop);
    let stop = world.poll(Nanos::from_secs(1));
    std::assert_matches!(stop, Err(Stop::Livelock { at: Nanos::ZERO, .. }));
}

#[test]
fn invalid_setups_are_rejected() {
    let new = |setup| World::<Toy>::new(Seed(1), setup).err().unwrap().to_string();
    assert_eq!(new(Setup::new(0)), "a cluster must have 1 to 128 nodes, not 0");
    let mut gap = Setup::new(2);
    gap.nodes.remove(0);
    assert_eq!(new(gap), "node number 1 must have the ID n1, not n2");
}

/// The invariant that no node has more than two values. It also counts crashes and starts.
#[derive(Default)]
struct AtMostTwo {
    deaths: usize,
    boots: usize,
}

impl Observer<Toy> for AtMostTwo {
    fn after(&mut self, view: &View<'_, Toy>, node: NodeId, event: &NodeEvent<'_, Toy>) -> Checked {
        match event {
            NodeEvent::Died => self.deaths += 1,
            NodeEvent::Booted => self.boots += 1,
            NodeEvent::Stepped(_) => {}
        }
        match view.nodes().find(|(_, toy)| toy.values.len() > 2) {
            Some((id, toy)) => {
                Err(("at most two", format!("{id} has {:?} after a step of {node}", toy.values)))
            }
            None => Ok(()),
        }
    }
}

#[test]
fn a_violated_invariant_ends_the_run() {
    let setup = Setup { timers: false, ..scripted(1) };
    let mut world = World::observed(Seed(1), setup, AtMostTwo::default()).unwrap();
    for value in 0..2 {
        world.submit(N1, Request::Write(value));
    }
    assert_eq!(drain(&mut world).len(), 2);
    world.inject(&Fault::Kill { node: N1 });
    world.inject(&Fault::Start { node: N1 });
    drain(&mut world);
    world.submit(N1, Request::Write(2));
    let stop = std::iter::from_fn(|| world.poll(Nanos::NEVER).transpose()).find_map(Result::err);
    let Some(Stop::Violation(violation)) = stop else { panic!("{stop:?}") };
    assert_eq!(violation.detail, "n1 has [0, 1, 2] after a step of n1");
    assert_eq!((world.observer().deaths, world.observer().boots), (1, 2));
}

#[test]
fn nodes_continue_if_the_caller_ignores_violations() {
    let setup = Setup { timers: false, ..scripted(1) };
    let mut world = World::observed(Seed(1), setup, AtMostTwo::default()).unwrap();
    let run = |world: &mut World<Toy, AtMostTwo>| while world.poll(Nanos::NEVER) != Ok(None) {};
    run(&mut world);
    world.inject(&Fault::Pause { node: N1 });
    for value in 0..5 {
        world.submit(N1, Request::Write(value));
    }
    for fault in [Fault::Resume { node: N1 }, Fault::Kill { node: N1 }, Fault::Start { node: N1 }] {
        world.inject(&fault);
        run(&mut world);
    }
    assert_eq!(world.node(N1).unwrap().values.len(), 5, "it has handled its whole backlog");
    assert_eq!(world.running_timers(N1).count(), 1, "it has started");
}
