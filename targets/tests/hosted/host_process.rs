//! Tests a node in its own process: how it reports that it is ready, and how it ends.
//!
//! Each test starts this test program again. An environment variable shows the new process that
//! it is a node.

use crate::host_toy::Toy;
use quorate_targets::api::{Outcome, Request, Response, kv};
use quorate_targets::caller::Policy;
use quorate_targets::client::{AddressBook, Client};
use quorate_targets::host::{self, Disk, HostOptions};
use quorate_targets::node::NodeId;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

/// A time limit that is sufficient even on a very busy machine.
const PATIENCE: Duration = Duration::from_mins(1);

const ROLE: &str = "HOST_PROCESS_TEST_ROLE";
const DATA: &str = "HOST_PROCESS_TEST_DATA";

/// Not a test, but the code that the other processes run.
#[test]
fn child() {
    let Ok(role) = std::env::var(ROLE) else { return };
    let data = std::env::var(DATA).unwrap();
    if role == "parent" {
        // The child process writes to the same pipe.
        let mut node = command("bound", Path::new(&data)).spawn().unwrap();
        node.wait().unwrap();
        return;
    }
    let mut options = HostOptions::new("toy", NodeId(1), data);
    options.disk = Disk::Simulated;
    match role.as_str() {
        "bound" => options.parent = Some(std::os::unix::process::parent_id()),
        "orphan" => options.parent = Some(std::process::id()),
        _ => {}
    }
    if let Err(error) = host::run_node::<Toy>(&options) {
        eprintln!("{error}");
        std::process::exit(77);
    }
    std::process::exit(0);
}

fn command(role: &str, data: &Path) -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["host_process::child", "--exact", "--nocapture"]).env(ROLE, role).env(DATA, data);
    command
}

struct Process {
    child: Child,
    stdout: BufReader<ChildStdout>,
    ready: Value,
}

impl Process {
    /// Starts a node and waits until it reports that it is ready.
    fn start(role: &str, data: &Path) -> Self {
        let mut child = command(role, data).stdout(Stdio::piped()).spawn().unwrap();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        let mut process = Process { child, stdout, ready: Value::Null };
        while process.ready.is_null() {
            let mut line = String::new();
            assert!(
                process.stdout.read_line(&mut line).unwrap() > 0,
                "the node ended before it was ready"
            );
            // The test runner prints lines of its own, and leaves one unfinished.
            if let Some(start) = line.find('{') {
                process.ready = serde_json::from_str(&line[start..]).unwrap();
            }
        }
        process
    }

    async fn call(&self, op: kv::Op, total: Duration) -> Outcome {
        let book = AddressBook::default();
        book.set(NodeId(1), Some(self.ready["client"].as_str().unwrap().parse().unwrap()));
        let policy = Policy { attempt: total, total, ..Policy::default() };
        let mut client = Client::new(book, policy).unwrap();
        client.call(NodeId(1), Request::Kv(kv::Request { op, session: None })).await
    }

    async fn write(&self, key: &str) {
        let outcome = self.call(kv::Op::Write { key: key.into(), value: json!(1) }, PATIENCE).await;
        assert_eq!(outcome, Outcome::Answered(Response::Kv(kv::Response::Done)));
    }

    /// Asserts whether a key has a value. A read of a key without a value is never answered.
    async fn expect(&self, key: &str, has_value: bool) {
        let limit = if has_value { PATIENCE } else { Duration::from_secs(1) };
        let outcome = self.call(kv::Op::Read { key: key.into() }, limit).await;
        assert_eq!(matches!(outcome, Outcome::Answered(_)), has_value, "{key}: {outcome:?}");
    }

    fn signal(&self, signal: &str) {
        let id = self.child.id().to_string();
        assert!(Command::new("kill").args([signal, &id]).status().unwrap().success());
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have ended before.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[tokio::test]
async fn a_node_announces_that_it_is_ready_and_stops_on_sigterm() {
    let dir = tempfile::tempdir().unwrap();
    let mut process = Process::start("free", dir.path());
    assert_eq!(process.ready["ready"], json!(true));
    assert_eq!(process.ready["id"], json!("n1"));
    assert_ne!(process.ready["client"], process.ready["peer"]);
    let key = format!("{}-1", Toy::UNSYNCED);
    process.write(&key).await;
    process.signal("-TERM");
    assert_eq!(process.child.wait().unwrap().code(), Some(0));
    let again = Process::start("free", dir.path());
    // A clean stop loses nothing.
    again.expect(&key, true).await;
}

#[tokio::test]
async fn unsynced_writes_survive_a_kill_but_not_a_power_failure() {
    for cuts_power in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let mut process = Process::start("free", dir.path());
        let unsynced = format!("{}-1", Toy::UNSYNCED);
        process.write("synced").await;
        process.write(&unsynced).await;
        process.expect(&unsynced, true).await;
        process.child.kill().unwrap();
        process.child.wait().unwrap();
        if cuts_power {
            host::lose_unsynced(dir.path()).unwrap();
        }
        let again = Process::start("free", dir.path());
        again.expect("synced", true).await;
        again.expect(&unsynced, !cuts_power).await;
    }
}

#[test]
fn a_node_dies_with_its_parent() {
    let dir = tempfile::tempdir().unwrap();
    let mut parent = Process::start("parent", dir.path());
    parent.child.kill().unwrap();
    // The node has the other end of the pipe too, so the pipe closes only when the node is dead.
    let mut rest = Vec::new();
    parent.stdout.read_to_end(&mut rest).unwrap();
    let again = Process::start("free", dir.path());
    assert_eq!(again.ready["ready"], json!(true), "the data directory is still locked");
}

#[test]
fn a_node_does_not_start_without_its_parent() {
    let dir = tempfile::tempdir().unwrap();
    let output = command("orphan", dir.path()).output().unwrap();
    assert_eq!(output.status.code(), Some(77));
    let error = String::from_utf8(output.stderr).unwrap();
    assert!(error.contains("the parent process") && error.contains("is gone"), "{error}");
}
