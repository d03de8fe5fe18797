//! Real databases, installed from their packages.

use crate::skip::{are_installed, lacks};
use crate::support::Bench;
use serde_json::Value;
use std::path::Path;
use std::process::Command;

/// Returns a bench if these programs are installed.
pub(crate) fn bench_with(programs: &[&str]) -> Option<Bench> {
    are_installed(programs).then(Bench::new)
}

/// Options for a run with a few faults of each kind.
const SHORT: [&str; 6] = ["-t", "6", "--nemesis-interval", "2", "--seed", "1"];
/// Options for databases that answer few requests while nodes are down.
const LONGER: [&str; 6] = ["-t", "14", "--nemesis-interval", "2", "--seed", "1"];

/// Options for a short run of `PostgreSQL` without faults. By default, each deadlock stalls all
/// clients for a second, so a busy machine would complete only a few transactions between them.
const BRIEF: [&str; 8] =
    ["-t", "4", "--nemesis", "none", "--seed", "1", "--target-opt", "deadlock=10ms"];

/// Runs a database with faults. The run must be valid, and faults must have taken effect.
fn assert_valid_run(bench: &Bench, target: &str, args: &[&str]) {
    let ran = bench.quorate(&[&["run", target], args].concat());
    ran.expect(0);
    bench.expect_served(!args.contains(&"none"));
}

#[test]
fn postgres_is_linearizable_when_it_is_killed_and_paused() {
    let Some(bench) = bench_with(&["python3", "initdb", "psql"]) else { return };
    let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/real");
    for name in ["postgres.toml", "client.py"] {
        std::fs::copy(files.join(name), bench.folder.path().join(name)).unwrap();
    }
    assert_valid_run(&bench, "postgres.toml", &LONGER);
}

#[test]
fn etcd_keeps_its_guarantees_under_all_faults() {
    let Some(bench) = bench_with(&["etcd"]) else { return };
    for workload in ["append", "set"] {
        assert_valid_run(&bench, "etcd", &[&LONGER[..], &["--workload", workload]].concat());
    }
}

#[test]
fn redis_keeps_its_guarantees_when_it_is_killed_and_paused() {
    let Some(bench) = bench_with(&["redis-server"]) else { return };
    for workload in ["append", "pn-counter"] {
        assert_valid_run(&bench, "redis", &[&SHORT[..], &["--workload", workload]].concat());
    }
}

#[test]
fn nats_loses_no_messages_when_it_is_killed_and_partitioned() {
    let Some(bench) = bench_with(&["nats-server"]) else { return };
    let version = Command::new("nats-server").arg("--version").output().unwrap();
    if String::from_utf8_lossy(&version.stdout).contains("v2.9.") {
        lacks("this nats-server loses messages when nodes crash; .ci/nats has a newer one");
        return;
    }
    for workload in ["queue", "log"] {
        // The servers need some seconds to elect leaders.
        let faults = ["--nemesis", "kill,partition", "-t", "8", "--seed", "1"];
        assert_valid_run(&bench, "nats", &[&faults[..], &["--workload", workload]].concat());
    }
}

#[test]
fn nats_runs_on_a_single_node() {
    let Some(bench) = bench_with(&["nats-server"]) else { return };
    let args = ["-n", "1", "--target-opt", "replicas=1", "--nemesis", "none", "-t", "2"];
    assert_valid_run(&bench, "nats", &args);
    for option in ["txn=1", "subscribe=1"] {
        let run = ["run", "nats", "-w", "log", "--workload-opt", option];
        let ran = bench.quorate(&[&run[..], &args].concat());
        assert!(ran.stderr.contains("without `subscribe` and `txn`"), "{}", ran.stderr);
    }
}

/// A restart takes half a minute on a busy machine, so no node is killed here.
#[test]
fn rabbitmq_loses_no_messages_when_it_is_paused_and_partitioned() {
    let Some(bench) = bench_with(&["rabbitmq-server"]) else { return };
    assert_valid_run(
        &bench,
        "rabbitmq",
        &[&LONGER[..], &["--nemesis", "pause,partition"]].concat(),
    );
}

/// A run removes its own keys from an existing database, and nothing else.
#[test]
fn a_running_server_is_checked_and_left_unchanged() {
    let Some(bench) = bench_with(&["redis-server", "redis-cli"]) else { return };
    let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = free.local_addr().unwrap().port().to_string();
    drop(free);
    let mut server = Command::new("redis-server")
        .args(["--port", &port, "--save", "", "--dir"])
        .arg(bench.folder.path())
        .stdout(std::process::Stdio::null())
        .spawn()
        .unwrap();
    let ask = |words: &[&str]| {
        let asked = Command::new("redis-cli").args(["-p", &port]).args(words).output().unwrap();
        String::from_utf8(asked.stdout).unwrap().trim().to_owned()
    };
    while ask(&["set", "mine", "5"]) != "OK" {
        assert!(server.try_wait().unwrap().is_none(), "the server ended");
    }
    let url = format!("redis://localhost:{port}");
    let ran = bench.quorate(&["run", &url, "--workload", "append", "-t", "1"]);
    let left = ask(&["keys", "*"]);
    let written: u32 = ask(&["info", "commandstats"]).matches("cmdstat_append").count() as u32;
    // Nobody wrote a corrupt value, so its read must not just fail.
    let mut run = bench.spawn(&["run", &url, "-t", "2"]);
    let corrupt = "for _, k in ipairs(redis.call('keys', 'q*')) do redis.call('set', k, 'z') end";
    while run.try_wait().unwrap().is_none() {
        ask(&["eval", corrupt, "0"]);
    }
    server.kill().unwrap();
    server.wait().unwrap();
    ran.expect(0);
    assert_eq!((left.as_str(), written), ("mine", 1));
    assert_eq!(run.wait().unwrap().code(), Some(1));
}

#[test]
fn a_database_is_not_blamed_for_an_operation_that_its_client_lacks() {
    let Some(bench) = bench_with(&["redis-server"]) else { return };
    let file = "
start = 'redis-server --bind {ip} --dir {data} --protected-mode no'
client = 'redis://{ip}:6379'
promises = { closed-predicate = 'serializable' }";
    std::fs::write(bench.folder.path().join("a.toml"), file).unwrap();
    let ran = bench.quorate(&["run", "a.toml", "-w", "closed-predicate", "--nemesis", "none"]);
    assert!(ran.expect(254).stderr.contains("does not support this operation"), "{}", ran.stderr);
}

/// The built-in client ignores hash slots, so a healthy cluster refuses most of its requests.
#[test]
fn redis_cluster_is_not_blamed_for_the_built_in_client() {
    let Some(bench) = bench_with(&["redis-server", "redis-cli"]) else { return };
    let file = "
start = 'redis-server --bind {ip} --dir {data} --protected-mode no --cluster-enabled yes'
bootstrap = 'redis-cli -h {ip} cluster addslots $(seq 0 16383)'
client = 'redis://{ip}:6379'";
    std::fs::write(bench.folder.path().join("a.toml"), file).unwrap();
    let ran = bench.quorate(&["run", "a.toml", "-w", "append", "--nemesis", "none"]);
    assert!(ran.expect(254).stderr.contains("--like redis-cluster"), "{}", ran.stderr);
}

/// While etcd's leader is cut off, the others elect a new one. The clients of the old leader get
/// no answers, because it cannot commit, and etcd's reads go through the log too.
#[test]
fn an_isolated_etcd_leader_answers_no_requests() {
    let Some(bench) = bench_with(&["etcd"]) else { return };
    // With this seed, the partition lasts 10 s. An election takes up to 2 s, and votes may split.
    let aimed = "--nemesis partition --nemesis-aim leader --nemesis-min 6s --seed 3 -t 14";
    assert_valid_run(&bench, "etcd", &aimed.split(' ').collect::<Vec<_>>());
    let history = bench.history();
    let at = |f: &str| {
        let mut found = history.iter().filter(|e| e["f"] == f && e["outcome"] == "installed");
        found.next().unwrap_or_else(|| panic!("{f} was never installed")).clone()
    };
    let (cut, healed) = (at("start-partition"), at("stop-partition"));
    let grudge = cut["value"].as_object().unwrap();
    let (leader, _) =
        grudge.iter().find(|(_, unheard)| unheard.as_array().unwrap().len() == 2).unwrap();
    // Responses that were in transit when the link was cut may still arrive.
    let (begin, end) =
        (cut["time"].as_u64().unwrap() + 500_000_000, healed["time"].as_u64().unwrap());
    let answered = |by: &dyn Fn(&str) -> bool| {
        let within = |e: &&Value| (begin..end).contains(&e["time"].as_u64().unwrap());
        let by = |e: &&Value| e["type"] == "ok" && by(e["node"].as_str().unwrap_or(""));
        history.iter().filter(within).filter(by).count()
    };
    assert_eq!(answered(&|node| node == leader), 0, "{leader} answered without a quorum");
    assert!(answered(&|node| node != leader) > 0, "the others elected nobody");
}

/// Each isolation level satisfies the guarantees that the database documents.
#[test]
fn postgres_satisfies_its_isolation_levels() {
    let Some(bench) = bench_with(&["initdb", "postgres"]) else { return };
    let run = |level: &str, workload: &str| {
        let level = format!("isolation={level}");
        let args = ["--workload", workload, "--target-opt", &level];
        assert_valid_run(&bench, "postgres", &[&args[..], &BRIEF].concat());
    };
    run("serializable", "append");
    run("read-committed", "wr");
    run("repeatable-read", "write-skew");
    // Snapshot isolation allows write skew, and serializability does not.
    let check = bench.quorate(&["check", "results/latest", "--model", "serializable"]);
    assert!(check.expect(1).stdout.contains("write skew"), "{}", check.stdout);
}

/// `MariaDB` loses updates at repeatable read, unless it is configured to enforce snapshots.
#[test]
fn mariadb_satisfies_its_isolation_levels_except_repeatable_read() {
    let Some(bench) = bench_with(&["mariadbd", "mariadb-install-db"]) else { return };
    let run = |repeat: &str, options: &[&str]| {
        let run = ["run", "mariadb", "--workload", "append", "--nemesis", "none", "-t", "4"];
        let options: Vec<_> = options.iter().flat_map(|option| ["--target-opt", option]).collect();
        bench.quorate(&[&run[..], &["--repeat", repeat], &options].concat())
    };
    let weak = run("5", &["isolation=repeatable-read"]);
    assert!(weak.expect(1).stdout.contains("lost-update: 1 of"), "{}", weak.stdout);
    assert!(weak.stdout.contains("update kv set v = concat(v"), "{}", weak.stdout);
    run("1", &["isolation=repeatable-read", "snapshot=ON"]).expect(0);
    run("1", &["index=true", "update=true", "tables=3"]).expect(0);
}

/// Returns the anomalies that each isolation level of a database allows, from the weakest level
/// on.
fn allowed(bench: &Bench, target: &str) -> Vec<Vec<String>> {
    let table = bench.quorate(&["isolation", target, "--format", "json", "-q"]);
    let table: Value = serde_json::from_str(&table.expect(0).stdout).unwrap();
    let allowed = |level: &Value| {
        let cells = level["anomalies"].as_array().unwrap().iter();
        let happened = cells.filter(|cell| cell["happened"].as_u64().unwrap() > 0);
        happened.map(|cell| cell["anomaly"].as_str().unwrap().to_owned()).collect()
    };
    table["levels"].as_array().unwrap().iter().map(allowed).collect()
}

/// The results match those of the Hermitage project. The last column is ours: a defect of the
/// server that occurs if 1,300 transactions commit while another one is open.
#[test]
fn postgres_allows_the_expected_anomalies_at_each_level() {
    let Some(bench) = bench_with(&["initdb", "postgres"]) else { return };
    let weak = ["PMP", "P4", "G-single", "G2-item", "G2", "long"];
    assert_eq!(allowed(&bench, "postgres"), [&weak[..], &weak, &weak[3..], &["long"]]);
}

#[test]
fn mariadb_allows_the_expected_anomalies_at_each_level() {
    let Some(bench) = bench_with(&["mariadbd", "mariadb-install-db"]) else { return };
    let weak = ["PMP", "P4", "G-single", "G2-item", "G2", "long"];
    let dirty = ["G1a", "G1b", "G1c", "OTV"];
    assert_eq!(allowed(&bench, "mariadb"), [&[&dirty[..], &weak].concat()[..], &weak, &weak, &[]]);
}

/// Write skew at `serializable`. The server forgets what a transaction has read if many others
/// commit before it ends. If it is configured for few connections, 600 are enough.
#[test]
fn postgres_allows_write_skew_behind_a_long_transaction() {
    let Some(bench) = bench_with(&["initdb", "postgres"]) else { return };
    let long = ["--workload", "write-skew", "--workload-opt", "long=on", "--nemesis", "none"];
    let few = ["run", "postgres", "-t", "15", "--repeat", "5", "--target-opt", "connections=10"];
    // More clients would abort each other, and too few would commit on a busy machine.
    let found = bench.quorate(&[&few[..], &long, &["-c", "3"]].concat());
    assert!(found.expect(1).stdout.contains("write skew"), "{}", found.stdout);
}

/// Reads may go to the replica, which lags behind. Read committed allows this, but stronger
/// levels do not.
#[test]
fn a_replica_of_postgres_answers_reads() {
    let Some(bench) = bench_with(&["initdb", "postgres", "pg_basebackup"]) else { return };
    let level = ["--workload", "append", "--target-opt", "isolation=read-committed"];
    assert_valid_run(&bench, "postgres-replica", &[&level[..], &BRIEF].concat());
    let history = bench.history();
    let answered = |node: &str| history.iter().any(|e| e["type"] == "ok" && e["node"] == node);
    assert!(answered("n1") && answered("n2"));
}
