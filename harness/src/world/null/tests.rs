//! Tests that the null world serves requests, and that polling does not wait too long.

use super::*;
use crate::plan::nemesis::{Action, FaultKind, FaultOutcome};
use crate::world::{World, WorldEvent};
use quorate_checkers::history::Nanos;
use quorate_targets::api::kv::{self, Op};
use quorate_targets::node::NodeId;
use quorate_workloads::generator::Invocation;
use serde_json::{Value, json};

const SECOND: u64 = 1_000_000_000;

fn send(world: &mut Processes, thread: usize, op: Op) -> Outcome {
    let request = Request::Kv(kv::Request { op, session: None });
    let invocation = Invocation::new("unused");
    let operation = Operation { node: NodeId(1), process: 0, invocation, request, renews: false };
    world.invoke(thread, operation);
    match world.poll(Nanos(world.now().0 + 10 * SECOND)) {
        Some(WorldEvent::Completed { thread: of, answer: Answer::Outcome(outcome), .. }) => {
            assert_eq!(of, thread);
            outcome
        }
        other => panic!("{other:?}"),
    }
}

fn ask(world: &mut Processes, thread: usize, op: Op) -> kv::Response {
    match send(world, thread, op) {
        Outcome::Answered(Response::Kv(response)) => response,
        other => panic!("{other:?}"),
    }
}

#[test]
fn registers_support_read_write_and_cas() {
    let mut world = start(2).unwrap();
    let key = || "k".to_string();
    let value = |value| kv::Response::Value { value };
    assert_eq!(ask(&mut world, 0, Op::Read { key: key() }), value(Value::Null));
    assert_eq!(ask(&mut world, 1, Op::Write { key: key(), value: json!(1) }), kv::Response::Done);
    let cas = |old, new| Op::Cas { key: key(), old: json!(old), new: json!(new) };
    assert_eq!(ask(&mut world, 0, cas(1, 2)), kv::Response::Done);
    assert_eq!(ask(&mut world, 0, cas(1, 3)), kv::Response::Mismatch { seen: Some(json!(2)) });
    assert_eq!(ask(&mut world, 1, Op::Read { key: key() }), value(json!(2)));
}

#[test]
fn polling_ends_at_the_deadline_and_faults_are_skipped() {
    let mut world = start(1).unwrap();
    let until = Nanos(world.now().0 + SECOND / 100);
    assert!(world.poll(until).is_none());
    assert!(world.now() >= until);
    assert!(world.poll(Nanos(0)).is_none(), "a time in the past does not wait");
    world.inject(&Action::End(FaultKind::Partition));
    let injected = world.poll(until);
    std::assert_matches!(injected, Some(WorldEvent::Injected(FaultOutcome::Skipped(_))));
    let nobody = send(&mut world, 7, Op::Read { key: "k".into() });
    std::assert_matches!(nobody, Outcome::Refused(_));
}
