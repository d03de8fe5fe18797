//! Transactions over HTTP: clients use the same call at every isolation level.

use quorate_targets::api::kv::Session;
use quorate_targets::api::txn::{self, Op, Response as Txn};
use quorate_targets::api::{Outcome, Request, Response};
use quorate_targets::caller::Policy;
use quorate_targets::client::{AddressBook, Client};
use quorate_targets::host::{Host, HostOptions, Sockets};
use quorate_targets::node::NodeId;
use quorate_targets::raft::{Isolation, RaftKv};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::sync::oneshot;

/// Loopback is fast, but the machine may be busy.
const LONG_TIMEOUTS: Policy = Policy {
    attempt: Duration::from_secs(20),
    total: Duration::from_secs(30),
    pause: Duration::from_millis(50),
    is_external: false,
};

fn request(ops: &Value, seq: u64) -> Request {
    let op = Op::Txn { ops: serde_json::from_value(ops.clone()).unwrap(), pause_ms: 0 };
    Request::Txn(txn::Request { op, session: Some(Session { client: 1, seq }) })
}

/// Runs a transaction. Returns its results, or the reason if it aborts.
async fn call(client: &mut Client, ops: Value, seq: u64) -> Result<Value, String> {
    match client.call(NodeId(1), request(&ops, seq)).await {
        Outcome::Answered(Response::Txn(Txn::Committed { ops })) => {
            Ok(serde_json::to_value(ops).unwrap())
        }
        Outcome::Answered(Response::Txn(Txn::Aborted { reason })) => Err(reason),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn clients_use_the_same_call_at_every_isolation_level() {
    for (name, _) in Isolation::ALL {
        let dir = tempfile::tempdir().unwrap();
        let mut options = HostOptions::new("raft-kv", NodeId(1), dir.path());
        options.options.insert("isolation".into(), name.into());
        let sockets = Sockets::bind(&options).await.unwrap();
        let host = Host::start::<RaftKv>(&options, sockets).unwrap();
        let book = AddressBook::default();
        book.set(NodeId(1), Some(host.client_addr));
        let (stop, stopped) = oneshot::channel::<()>();
        let node = tokio::spawn(host.run_until(async { drop(stopped.await) }));

        let mut client = Client::new(book, LONG_TIMEOUTS).unwrap();
        let write = json!([["append", "x", 1], ["r", "x", null], ["add", "y", 5]]);
        let wrote = json!([["append", "x", 1], ["r", "x", [1]], ["add", "y", 5]]);
        assert_eq!(call(&mut client, write, 1).await, Ok(wrote), "{name}");
        let read = json!([["r", "x", null], ["r", "y", null], ["r", "z", null]]);
        let seen = json!([["r", "x", [1]], ["r", "y", 5], ["r", "z", null]]);
        assert_eq!(call(&mut client, read, 2).await, Ok(seen), "{name}");
        let take = json!([["w", "x", 9], ["take", "y", 6]]);
        let reason = call(&mut client, take, 3).await.unwrap_err();
        assert!(reason.contains("less than 6"), "{name}: {reason}");
        let after = call(&mut client, json!([["r", "x", null]]), 4).await;
        assert_eq!(after, Ok(json!([["r", "x", [1]]])), "{name}: an aborted write is visible");

        stop.send(()).unwrap();
        node.await.unwrap().unwrap();
    }
}
