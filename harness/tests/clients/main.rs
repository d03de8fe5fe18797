//! Cuts the connections of the built-in clients to real servers between any two messages. Then it
//! reads the true state: an operation that was recorded as `ok` must have taken effect, and one
//! recorded as `fail` must not.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod answers;
mod cutter;
mod processes;
mod server;
mod sessions;
#[path = "../common/skip.rs"]
mod skip;

use cutter::Cutter;
use quorate::world::external::builtin::Client;
use quorate::world::external::sql;
use quorate_checkers::history::EventType;
use quorate_checkers::value::Value;
use quorate_targets::api::kv::Session;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use quorate_workloads::generator::Invocation;
use quorate_workloads::kv::PRECONDITION_FAILED;
use quorate_workloads::options::Options;
use quorate_workloads::registry;
use quorate_workloads::workload::{Completion, Workload};
use reqwest::Url;
use server::Server;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

const N1: NodeId = NodeId(1);
/// No operation has more messages than this.
const MESSAGES_MAX: usize = 200;
/// The number of keys that were used so far.
static KEYS: AtomicUsize = AtomicUsize::new(1);
/// The time limit of operations that are cut off.
const CUT_MAX: Duration = Duration::from_secs(2);
/// How long a server may take to serve, and a message to return to its queue.
const READY_MAX: Duration = Duration::from_mins(1);

/// An operation that is cut off. `KEY` is a key that no other attempt uses.
struct Case {
    workload: &'static str,
    /// Operations that come first, without cuts: name and argument.
    before: &'static [(&'static str, &'static str)],
    operation: (&'static str, &'static str),
    /// An operation whose result shows whether the one before took effect.
    check: (&'static str, &'static str),
    /// This result if it did, and if it did not.
    results: [&'static str; 2],
}

const WRITE: Case = Case {
    workload: "register",
    before: &[("write", "1")],
    operation: ("write", "2"),
    check: ("read", "null"),
    results: ["2", "1"],
};
const CAS: Case = Case { operation: ("cas", "[1,2]"), ..WRITE };
const REFUSED_CAS: Case = Case { operation: ("cas", "[5,6]"), results: ["never", "1"], ..WRITE };
const APPEND: Case = Case {
    workload: "append",
    before: &[],
    operation: ("txn", r#"[["append",KEY1,5],["r",KEY1,null],["append",KEY2,6]]"#),
    check: ("txn", r#"[["r",KEY1,null],["r",KEY2,null]]"#),
    results: [r#"[["r",KEY1,[5]],["r",KEY2,[6]]]"#, r#"[["r",KEY1,null],["r",KEY2,null]]"#],
};
const ADD: Case = Case {
    workload: "set",
    before: &[],
    operation: ("add", "5"),
    check: ("read", "null"),
    results: ["[5]", "[]"],
};
const COUNT: Case = Case { workload: "pn-counter", results: ["5", "0"], ..ADD };
const ACQUIRE: Case = Case {
    workload: "lock",
    before: &[],
    operation: ("acquire", "1"),
    check: ("acquire", "2"),
    results: ["fail", "2"],
};
const RELEASE: Case = Case {
    before: &[("acquire", "1")],
    operation: ("release", "1"),
    results: ["2", "fail"],
    ..ACQUIRE
};
const ENQUEUE: Case = Case {
    workload: "queue",
    before: &[],
    operation: ("enqueue", "5"),
    check: ("dequeue", "null"),
    results: ["5", "null"],
};
const DEQUEUE: Case = Case {
    before: &[("enqueue", "5")],
    operation: ("dequeue", "null"),
    results: ["null", "5"],
    ..ENQUEUE
};

/// A client with the conversions of a workload.
struct Bench {
    client: Client,
    workload: Box<dyn Workload>,
}

impl Bench {
    /// Creates a client for a URL, whose operations take at most `limit`.
    fn new(url: &str, limit: Duration, workload: &str) -> Bench {
        let urls = BTreeMap::from([(N1, Url::parse(url).unwrap())]);
        let client = Client::at(&urls, limit, None).unwrap();
        let entry = registry::find(workload).unwrap();
        let workload = entry.create(&Options::default(), Seed(1), &[N1]).unwrap();
        Bench { client, workload }
    }

    /// Runs an operation, with `KEY` replaced by `key`.
    async fn run(&mut self, (f, value): (&str, &str), key: usize) -> Completion {
        let value = Value::from_json(&value.replace("KEY", &key.to_string())).unwrap();
        let invocation = Invocation::new(f).key(format!("key{key}")).value(value);
        let request = self.workload.encode(&invocation, Session { client: 1, seq: 1 });
        let outcome = self.client.ask(N1, request).await.unwrap();
        self.workload.decode(&invocation, outcome)
    }
}

/// Returns the error of a first operation, which must be one that is not retried.
async fn permanent_error(url: &str) -> String {
    let mut bench = Bench::new(url, READY_MAX, "register");
    let read = Invocation::new("read").key("k");
    let read = bench.workload.encode(&read, Session { client: 1, seq: 1 });
    let (why, is_permanent) = bench.client.first(N1, read).await.unwrap_err();
    assert!(is_permanent, "{why}");
    why
}

/// Returns the result of an operation as it is written in a case.
fn result(done: &Completion) -> String {
    match done.kind {
        EventType::Ok => done.value.to_string(),
        kind => kind.name().to_owned(),
    }
}

/// Cuts an operation off after any number of messages. Returns the completions with their keys.
/// `ways` says whether the client is connected before, and whether it gets an error.
async fn cut(
    cutter: &Cutter,
    url: &str,
    ways: &[(bool, bool)],
    case: &Case,
    direct: &mut Bench,
) -> Vec<(usize, Completion)> {
    let mut ended = Vec::new();
    for messages in 0..MESSAGES_MAX {
        for &(is_connected, is_polite) in ways {
            let key = 10 * KEYS.fetch_add(1, Ordering::Relaxed);
            for before in case.before {
                assert_eq!(direct.run(*before, key).await.kind, EventType::Ok, "{before:?}");
            }
            let mut client = Bench::new(url, CUT_MAX, case.workload);
            cutter.allow(usize::MAX, false);
            if is_connected {
                client.run(case.check, key + 5).await;
            }
            cutter.allow(messages, is_polite);
            ended.push((key, client.run(case.operation, key).await));
        }
        if !cutter.has_cut() {
            return ended;
        }
    }
    panic!("{:?} has too many messages", case.operation);
}

async fn check_case(server: &Server, case: &Case) {
    let mut direct = Bench::new(&server.url(server.port), READY_MAX, case.workload);
    let begun = Instant::now();
    while direct.run(case.check, KEYS.fetch_add(1, Ordering::Relaxed)).await.kind != EventType::Ok {
        assert!(begun.elapsed() < READY_MAX, "{} does not serve", server.name);
    }
    let cutter = Cutter::new(server.port, server.farewell).await;
    // The last client also has to connect.
    let ways = [(true, true), (true, false), (false, false)];
    let mut ended = cut(&cutter, &server.url(cutter.port), &ways, case, &mut direct).await;
    // A real pooler loses its server, and reports that in its own words.
    if server.name == "postgres"
        && let Some(pooler) = Server::start("pgbouncer", cutter.port)
    {
        let url = pooler.url(pooler.port);
        ended.extend(cut(&cutter, &url, &[(true, false)], case, &mut direct).await);
    }
    let kinds = |wanted| ended.iter().filter(|(_, done)| done.kind == wanted).count();
    let counts = [EventType::Ok, EventType::Fail, EventType::Info].map(kinds);
    eprintln!("{} {:?}: {counts:?} ok, fail, info", server.name, case.operation);
    for (key, done) in ended {
        let [yes, no] = case.results.map(|text| text.replace("KEY", &key.to_string()));
        let expected = match done.kind {
            EventType::Ok => yes,
            EventType::Fail => no,
            _ => continue,
        };
        // A message that was not acknowledged returns to its queue after a while.
        let begun = Instant::now();
        let mut seen = result(&direct.run(case.check, key).await);
        while seen != expected && case.workload == "queue" && begun.elapsed() < READY_MAX {
            seen = result(&direct.run(case.check, key).await);
        }
        assert_eq!(seen, expected, "{} {:?}: {done:?}", server.name, case.operation);
        let error = done.error.as_ref().and_then(Value::as_list).unwrap_or_default();
        if let [label, seen] = error
            && label.as_str() == Some(PRECONDITION_FAILED)
        {
            assert_eq!(seen.to_string(), expected, "it never had this value");
        }
    }
}

/// A node may not have received the add yet, and the element then stays.
async fn check_removes(server: &Server) {
    let mut bench = Bench::new(&server.url(server.port), READY_MAX, "set");
    for (f, expected) in [("remove", "fail"), ("add", "5"), ("remove", "5"), ("remove", "fail")] {
        assert_eq!(result(&bench.run((f, "5"), usize::MAX).await), expected, "{f}");
    }
}

fn check(server: &str, cases: &[Case]) {
    let Some(server) = Server::start(server, 0) else { return };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    for case in cases {
        runtime.block_on(check_case(&server, case));
    }
    if ["postgres", "mariadb", "redis", "etcd"].contains(&server.name) {
        runtime.block_on(check_removes(&server));
    }
    // Not a test of its own, because this server is slow to start.
    if server.name == "rabbitmq" {
        let url = server.url(server.port).replace("//", "//nobody:guess@");
        assert!(runtime.block_on(permanent_error(&url)).contains("ACCESS_REFUSED"));
    }
}

#[test]
fn postgres() {
    check("postgres", &[WRITE, CAS, REFUSED_CAS, APPEND, ADD]);
}

#[test]
fn mariadb() {
    check("mariadb", &[WRITE, CAS, REFUSED_CAS, APPEND, ADD]);
}

#[tokio::test]
async fn no_tables_are_created_on_a_replica() {
    let Some(server) = Server::start("mariadb", 0) else { return };
    let url = server.url(server.port) + "?writes=127.0.0.1:1";
    let done = Bench::new(&url, READY_MAX, "register").run(WRITE.check, 1).await;
    assert!(done.error.unwrap().to_string().contains("42S02"));
}

#[tokio::test]
async fn a_mariadb_that_only_reads_is_a_follower() {
    let Some(server) = Server::start("mariadb", 0) else { return };
    let url = server.url(server.port);
    let client = Bench::new(&url, READY_MAX, "register").client;
    assert_eq!(client.status(N1).await.unwrap().role, "leader");
    let (mut admin, _) = sql::connect(&Url::parse(&url).unwrap()).await.unwrap();
    admin.run("SET GLOBAL read_only = ON").await.unwrap();
    assert_eq!(client.status(N1).await.unwrap().role, "follower");
}

#[tokio::test]
async fn clients_log_in_to_etcd() {
    let Some(server) = Server::start("etcd", 0) else { return };
    let http = reqwest::Client::builder().no_proxy().build().unwrap();
    for (method, body) in [
        ("user/add", r#"{"name":"root","password":"a/b"}"#),
        ("role/add", r#"{"name":"root"}"#),
        ("user/grant", r#"{"user":"root","role":"root"}"#),
        ("enable", "{}"),
    ] {
        let request = http.post(format!("http://127.0.0.1:{}/v3/auth/{method}", server.port));
        request.body(body).send().await.unwrap().error_for_status().unwrap();
    }
    let url = |user| server.url(server.port).replace("//", user);
    let mut bench = Bench::new(&url("//root:a%2Fb@"), READY_MAX, "register");
    assert_eq!(bench.run(WRITE.operation, 1).await.kind, EventType::Ok);
    assert!(permanent_error(&url("//root:guess@")).await.contains("password"));
    assert!(permanent_error(&url("//")).await.contains("user name is empty"));
}

#[test]
fn redis() {
    check("redis", &[WRITE, CAS, REFUSED_CAS, APPEND, ADD, COUNT, ACQUIRE, RELEASE]);
}

#[tokio::test]
async fn a_wrong_password_of_redis_is_permanent() {
    let Some(server) = Server::start("redis", 0) else { return };
    let url = server.url(server.port).replace("//", "//nobody:guess@");
    assert!(permanent_error(&url).await.contains("WRONGPASS"));
}

#[test]
fn etcd() {
    check("etcd", &[WRITE, CAS, REFUSED_CAS, APPEND, ADD, ACQUIRE, RELEASE]);
}

#[test]
fn nats() {
    check("nats", &[ENQUEUE, DEQUEUE]);
}

#[test]
fn rabbitmq() {
    check("rabbitmq", &[ENQUEUE, DEQUEUE]);
}

#[test]
fn http() {
    check("http", &[WRITE, CAS, REFUSED_CAS]);
}
