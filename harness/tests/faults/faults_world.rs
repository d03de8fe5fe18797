//! The world of real processes: faults have the described effects, nodes come back, and no
//! process outlives the harness.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate::plan::Plan;
use quorate::plan::nemesis::{
    Action, Aim, Clock, Cut, Disturbance, FaultKind, FaultOutcome, Grudge, Kill, Packet, Partition,
    Pause, Power,
};
use quorate::run::messages::{Fate, Message};
use quorate::world::processes::Processes;
use quorate::world::{Answer, Operation, World, WorldEvent};
use quorate_checkers::history::Nanos;
use quorate_targets::api::kv::{self, Op};
use quorate_targets::api::{Outcome, Request, Response};
use quorate_targets::clock_fault::ClockFault;
use quorate_targets::node::NodeId;
use quorate_workloads::generator::Invocation;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::common::{processes_with, wait_gone};

const SECOND: u64 = 1_000_000_000;
/// A time limit that is sufficient even on a very busy machine, in seconds.
const PATIENCE_S: u64 = 60;

fn start(folder: &Path) -> Processes {
    let mut plan = Plan::new("raft-kv", "register", 3);
    plan.limits.startup = Duration::from_secs(30);
    Processes::bundled(env!("CARGO_BIN_EXE_quorate").into(), &plan, folder).unwrap()
}

fn next(world: &mut Processes) -> WorldEvent {
    let until = Nanos(world.now().0 + PATIENCE_S * SECOND);
    world.poll(until).expect("something happens")
}

/// Returns the links on which a message had this fate.
fn links_with(messages: &[Message], fate: Fate) -> BTreeSet<(&str, &str)> {
    let matching = messages.iter().filter(|message| message.fate == fate);
    matching.map(|message| (message.from.as_str(), message.to.as_str())).collect()
}

/// Injects a fault. Returns its effect, or why it was skipped.
fn inject(world: &mut Processes, action: &Action) -> Result<Value, String> {
    world.inject(action);
    match next(world) {
        WorldEvent::Injected(FaultOutcome::Installed(what)) => Ok(what),
        WorldEvent::Injected(FaultOutcome::Skipped(why)) => Err(why),
        other => panic!("{other:?}"),
    }
}

fn ask(world: &mut Processes, node: u16, op: Op) -> Outcome {
    let request = Request::Kv(kv::Request { op, session: None });
    let (thread, invocation) = (usize::from(node) - 1, Invocation::new("unused"));
    world.invoke(
        thread,
        Operation { node: NodeId(node), process: 0, invocation, request, renews: false },
    );
    match next(world) {
        WorldEvent::Completed { answer: Answer::Outcome(outcome), .. } => outcome,
        other => panic!("{other:?}"),
    }
}

/// Writes through `node` until the write succeeds.
fn write(world: &mut Processes, node: u16, value: i64) {
    let op = Op::Write { key: "k".into(), value: json!(value) };
    let began = Instant::now();
    while ask(world, node, op.clone()) != Outcome::Answered(Response::Kv(kv::Response::Done)) {
        assert!(began.elapsed().as_secs() < PATIENCE_S, "{node} did not serve requests");
    }
}

/// Reads through `node` until the read succeeds.
fn read(world: &mut Processes, node: u16) -> Value {
    let began = Instant::now();
    loop {
        let outcome = ask(world, node, Op::Read { key: "k".into() });
        if let Outcome::Answered(Response::Kv(kv::Response::Value { value })) = outcome {
            return value;
        }
        assert!(began.elapsed().as_secs() < PATIENCE_S, "{node} did not serve requests");
    }
}

/// While a node is paused, the other two must talk to each other to serve a read. So each link
/// carries a message, which is not so between two followers as long as one node remains the leader.
fn each_node_is_paused(world: &mut Processes) {
    for node in 1..=3 {
        let pause = Pause { aim: Aim::Nodes(vec![NodeId(node)]) }.into();
        let paused = Ok(json!([format!("n{node}")]));
        assert_eq!(inject(world, &pause), paused);
        assert!(inject(world, &pause).is_err(), "it is already paused");
        assert_eq!(read(world, node % 3 + 1), json!(2), "two of three nodes continue");
        assert_eq!(inject(world, &Action::End(FaultKind::Pause)), paused);
        assert_eq!(read(world, node), json!(2));
    }
}

/// If all messages are delayed, a write takes at least as long.
fn messages_are_shaped(world: &mut Processes) {
    let all = Aim::Nodes((1..=3).map(NodeId).collect());
    let packet = Packet { delay_ms: 60, ..Packet::default() };
    let late = Disturbance { aim: all, packet }.into();
    assert_eq!(inject(world, &late), Ok(json!(["n1", "n2", "n3"])));
    let began = world.now();
    write(world, 1, 3);
    let took = Duration::from_nanos(world.now().0 - began.0);
    assert!(took >= Duration::from_millis(100), "a round trip: {took:?}");
    inject(world, &Action::End(FaultKind::Packet)).unwrap();
    assert_eq!(read(world, 2), json!(3));
}

/// Nodes are notified of the errors of their clocks, and when these end, even during a pause.
fn clocks_are_wrong(world: &mut Processes, folder: &Path) {
    let one = Aim::Nodes(vec![NodeId(2)]);
    let fast = Clock { aim: one, clock: ClockFault::Jump { by_ms: 60_000 } }.into();
    assert_eq!(inject(world, &fast), Ok(json!(["n2"])));
    assert_eq!(read(world, 2), json!(3), "a leader is one whatever the time");
    inject(world, &Pause { aim: Aim::Nodes(vec![NodeId(2)]) }.into()).unwrap();
    assert_eq!(inject(world, &Action::End(FaultKind::Clock)), Ok(json!(["n1", "n2", "n3"])));
    inject(world, &Action::End(FaultKind::Pause)).unwrap();
    assert_eq!(read(world, 2), json!(3));
    let log = std::fs::read_to_string(folder.join("nodes/n2/stderr.log")).unwrap();
    assert!(log.contains("60000") && log.contains("Reset"), "{log}");
}

#[test]
fn every_fault_can_be_injected_and_healed() {
    let folder = tempfile::tempdir().unwrap();
    let mark = folder.path().to_str().unwrap().to_owned();
    let mut world = start(folder.path());
    write(&mut world, 1, 1);
    for node in 1..=3 {
        assert_eq!(read(&mut world, node), json!(1));
    }

    let leader_alone = Cut::LeaderAlone;
    let cut = Partition { shape: "leader-alone".into(), cut: leader_alone }.into();
    let grudge = inject(&mut world, &cut).unwrap();
    assert_eq!(grudge.as_object().unwrap().len(), 3, "all hear less: {grudge}");
    inject(&mut world, &Action::End(FaultKind::Partition)).unwrap();
    write(&mut world, 2, 2);

    assert_eq!(inject(&mut world, &Action::End(FaultKind::Power)), Err("no node is down".into()));
    let all = Aim::Nodes((1..=3).map(NodeId).collect());
    let killed = inject(&mut world, &Power { aim: all.clone() }.into()).unwrap();
    assert_eq!(killed, json!(["n1", "n2", "n3"]));
    std::assert_matches!(processes_with(&mark)[..], []);
    assert!(inject(&mut world, &Power { aim: all }.into()).is_err(), "they are dead");
    assert!(inject(&mut world, &Kill { aim: Aim::Leader }.into()).is_err(), "nobody leads");
    std::assert_matches!(
        ask(&mut world, 1, Op::Write { key: "k".into(), value: json!(9) }),
        Outcome::Refused(_)
    );
    let started = inject(&mut world, &Action::End(FaultKind::Power)).unwrap();
    assert_eq!(started, json!(["n1", "n2", "n3"]));
    assert_eq!(read(&mut world, 3), json!(2), "what was acknowledged survives a power cut");

    each_node_is_paused(&mut world);
    messages_are_shaped(&mut world);
    clocks_are_wrong(&mut world, folder.path());

    world.stop_nodes().unwrap();
    let messages = Box::new(world).stop().messages;
    assert!(messages.is_sorted_by_key(|message| message.sent));
    let delivered = links_with(&messages, Fate::Delivered);
    assert_eq!(delivered.len(), 6, "{delivered:?}");
    let votes = messages.iter().filter(|message| message.kind == "vote");
    assert!(votes.count() > 0 && messages.iter().all(|message| message.kind != "message"));
    std::assert_matches!(processes_with(&mark)[..], []);
}

#[test]
fn an_isolated_node_does_not_learn_new_commits() {
    let folder = tempfile::tempdir().unwrap();
    let mut world = start(folder.path());
    write(&mut world, 1, 1);
    let began = world.now().0;
    let grudge = Grudge::from([
        (NodeId(1), vec![NodeId(2), NodeId(3)]),
        (NodeId(2), vec![NodeId(1)]),
        (NodeId(3), vec![NodeId(1)]),
    ]);
    let cut = Partition { shape: "one".into(), cut: Cut::Grudge(grudge) }.into();
    let result = inject(&mut world, &cut).unwrap();
    assert_eq!(result, json!({"n1": ["n2", "n3"], "n2": ["n1"], "n3": ["n1"]}));
    write(&mut world, 2, 2);
    let alone = ask(&mut world, 1, Op::Read { key: "k".into() });
    let value = |value| Outcome::Answered(Response::Kv(kv::Response::Value { value }));
    assert!(alone != value(json!(1)) && alone != value(json!(2)), "{alone:?}");
    let healed = world.now().0;
    inject(&mut world, &Action::End(FaultKind::Partition)).unwrap();
    assert_eq!(read(&mut world, 1), json!(2));
    let mut messages = Box::new(world).stop().messages;
    let cut = links_with(&messages, Fate::Cut);
    assert!(cut.contains(&("n1", "n2")) && !cut.contains(&("n3", "n2")), "{cut:?}");
    // Other messages may have met a node that was starting or stopping.
    messages.retain(|message| (began..healed).contains(&message.sent));
    for fate in [Fate::Lost, Fate::Dropped] {
        assert!(!links_with(&messages, fate).contains(&("n3", "n2")), "{fate:?}");
    }
}

#[test]
fn a_crashed_node_is_reported_and_can_be_restarted() {
    let folder = tempfile::tempdir().unwrap();
    let mut world = start(folder.path());
    let data = folder.path().join("nodes/n2/data").to_str().unwrap().to_owned();
    let pid = processes_with(&data)[0];
    kill(Pid::from_raw(pid), Signal::SIGKILL).unwrap();
    match next(&mut world) {
        WorldEvent::NodeDied { node, reason } => {
            assert_eq!(node, NodeId(2));
            assert!(reason.contains("signal: 9") && reason.contains("nodes/n2"), "{reason}");
        }
        other => panic!("{other:?}"),
    }
    assert_eq!(inject(&mut world, &Action::End(FaultKind::Kill)), Ok(json!(["n2"])));
    write(&mut world, 2, 1);
}

#[test]
fn a_killed_node_can_still_lose_power() {
    let folder = tempfile::tempdir().unwrap();
    let mut world = start(folder.path());
    let aim = Aim::Nodes(vec![NodeId(2)]);
    for _ in 0..2 {
        assert_eq!(inject(&mut world, &Kill { aim: aim.clone() }.into()), Ok(json!(["n2"])));
        assert_eq!(inject(&mut world, &Power { aim: aim.clone() }.into()), Ok(json!(["n2"])));
        assert_eq!(inject(&mut world, &Action::End(FaultKind::Power)), Ok(json!(["n2"])));
    }
}

#[test]
fn a_dropped_world_leaves_no_processes() {
    let folder = tempfile::tempdir().unwrap();
    drop(start(folder.path()));
    wait_gone(folder.path().to_str().unwrap());
}

/// The environment variable with the folder for the process that the next test kills.
const FOLDER: &str = "QUORATE_TEST_FOLDER";

/// Not a test, but the process that the next test kills. It pauses one node and waits.
#[test]
fn process_killed_by_the_next_test() {
    let Ok(folder) = std::env::var(FOLDER) else { return };
    let mut world = start(Path::new(&folder));
    inject(&mut world, &Pause { aim: Aim::Nodes(vec![NodeId(1)]) }.into()).unwrap();
    eprintln!("paused");
    loop {
        std::thread::park();
    }
}

#[test]
fn nodes_die_with_a_killed_harness_even_if_paused() {
    let folder = tempfile::tempdir().unwrap();
    let mark = folder.path().to_str().unwrap();
    let mut harness = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "faults_world::process_killed_by_the_next_test", "--nocapture"])
        .env(FOLDER, mark)
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let lines = BufReader::new(harness.stderr.take().unwrap()).lines();
    let paused = lines.map_while(Result::ok).any(|line| line == "paused");
    assert!(paused, "the harness came up");
    assert_eq!(processes_with(mark).len(), 3);
    harness.kill().unwrap();
    harness.wait().unwrap();
    wait_gone(mark);
}
