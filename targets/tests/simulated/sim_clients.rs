//! Tests the outcomes that clients of a simulated raft-kv observe when their nodes fail. Also
//! checks that runs through the `Cluster` trait are deterministic.

use quorate_targets::api::{Outcome, Request, Response, kv};
use quorate_targets::caller::Policy;
use quorate_targets::node::NodeId;
use quorate_targets::registry;
use quorate_targets::seed::Seed;
use quorate_targets::sim::{Cluster, ClusterEvent, Fault, Nanos, Setup, THREADS_MAX};

const N1: NodeId = NodeId(1);

/// Returns a cluster of five nodes that have had two seconds to elect a leader.
fn cluster_of_five(seed: u64) -> Cluster {
    let target = registry::find("raft-kv").unwrap();
    let mut cluster = target.simulate(Seed(seed), Setup::new(5), Policy::default()).unwrap();
    assert_eq!(cluster.poll(Nanos::from_secs(2)), Ok(None));
    cluster
}

fn kv(op: kv::Op, seq: u64) -> Request {
    Request::Kv(kv::Request { op, session: Some(kv::Session { client: 1, seq }) })
}

fn write(value: u64) -> Request {
    kv(kv::Op::Write { key: "k".into(), value: value.into() }, value)
}

fn read() -> Request {
    Request::Kv(kv::Request { op: kv::Op::Read { key: "k".into() }, session: None })
}

/// Runs an operation on thread 0, and returns its outcome and its duration.
fn outcome(cluster: &mut Cluster, node: NodeId, request: Request) -> (Outcome, Nanos) {
    let begin = cluster.now();
    cluster.begin(0, node, request);
    match cluster.poll(Nanos::NEVER).unwrap() {
        Some(ClusterEvent::Completed { thread: 0, outcome }) => (outcome, cluster.now() - begin),
        other => panic!("{other:?}"),
    }
}

#[test]
fn every_node_answers_requests() {
    let mut cluster = cluster_of_five(1);
    for (value, node) in (1..).zip(cluster.members()) {
        let (done, took) = outcome(&mut cluster, node, write(value));
        assert_eq!(done, Outcome::Answered(Response::Kv(kv::Response::Done)));
        assert!(took < Nanos::from_millis(20), "{took}");
        let (seen, _) = outcome(&mut cluster, node, read());
        let value = value.into();
        assert_eq!(seen, Outcome::Answered(Response::Kv(kv::Response::Value { value })));
    }
    assert_eq!(cluster.coverage().count("a leader was elected"), 1);
}

#[test]
fn requests_to_a_dead_node_are_refused() {
    let mut cluster = cluster_of_five(1);
    cluster.inject(&Fault::Kill { node: N1 });
    assert_eq!(cluster.status(N1), None);
    let (refused, took) = outcome(&mut cluster, N1, write(1));
    assert_eq!(refused, Outcome::Refused("connection refused".into()));
    let total = Nanos::from(Policy::default().total);
    assert!(took <= total && took > total - Nanos::from_millis(200), "{took}");
}

#[test]
fn requests_to_a_paused_node_have_unknown_outcomes() {
    let mut cluster = cluster_of_five(1);
    cluster.inject(&Fault::Pause { node: N1 });
    assert_eq!(cluster.status(N1), None);
    let (unknown, took) = outcome(&mut cluster, N1, write(1));
    std::assert_matches!(unknown, Outcome::Unknown(_));
    assert!(took <= Nanos::from(Policy::default().total), "{took}");
    // An operation that its client abandoned may still take effect, but only once.
    cluster.inject(&Fault::Resume { node: N1 });
    assert_eq!(cluster.poll(cluster.now() + Nanos::from_secs(2)), Ok(None));
    let (seen, _) = outcome(&mut cluster, NodeId(2), read());
    let value = 1.into();
    assert_eq!(seen, Outcome::Answered(Response::Kv(kv::Response::Value { value })));
}

#[test]
fn a_retry_succeeds_after_the_node_restarts() {
    let mut cluster = cluster_of_five(1);
    cluster.inject(&Fault::PowerOff { node: N1 });
    cluster.begin(0, N1, write(1));
    assert_eq!(cluster.poll(cluster.now() + Nanos::from_millis(300)), Ok(None));
    cluster.inject(&Fault::Start { node: N1 });
    let outcome = cluster.poll(Nanos::NEVER).unwrap();
    let done = Outcome::Answered(Response::Kv(kv::Response::Done));
    assert_eq!(outcome, Some(ClusterEvent::Completed { thread: 0, outcome: done }));
}

#[test]
fn threads_are_independent() {
    let mut cluster = cluster_of_five(1);
    cluster.inject(&Fault::Pause { node: N1 });
    cluster.begin(7, N1, write(1));
    cluster.begin(3, NodeId(2), write(2));
    cluster.begin(THREADS_MAX, NodeId(2), read());
    let mut ended = Vec::new();
    while let Some(ClusterEvent::Completed { thread, outcome }) =
        cluster.poll(Nanos::NEVER).unwrap()
    {
        ended.push((thread, matches!(outcome, Outcome::Answered(_))));
        if ended.len() == 3 {
            break;
        }
    }
    assert_eq!(ended, [(THREADS_MAX, false), (3, true), (7, false)]);
}

#[test]
fn runs_through_the_trait_are_deterministic() {
    let digest = |seed| {
        let mut cluster = cluster_of_five(seed);
        for value in 1..50 {
            outcome(&mut cluster, NodeId((value % 5) as u16 + 1), write(value));
        }
        (cluster.trace().digest(), cluster.counts())
    };
    assert_eq!(digest(1), digest(1));
    assert_ne!(digest(1), digest(2));
}
