//! Nothing may depend on the state of an old connection: neither the final phase, nor the names
//! of tables behind a pooler.

use crate::server::Server;
use quorate::world::external::sql;
use reqwest::Url;
use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::process::Command;
use std::sync::mpsc;
use std::time::Duration;

/// Starts an HTTP server that keeps its connections. `answer` returns the body for the number of a
/// connection and a request.
fn serve(answer: impl Fn(usize, &str) -> &'static str + Clone + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for (number, mut stream) in listener.incoming().flatten().enumerate() {
            let (answer, mut request, mut part) = (answer.clone(), String::new(), [0; 999]);
            std::thread::spawn(move || {
                while let Ok(length @ 1..) = stream.read(&mut part) {
                    request.push_str(str::from_utf8(&part[..length]).unwrap());
                    if request.ends_with('}') {
                        let body = answer(number, &std::mem::take(&mut request));
                        let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}", body.len());
                        let _ = stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes());
                    }
                }
            });
        }
    });
    address
}

/// The connection of the first write leads to a node that no longer accepts any.
#[test]
fn a_connection_that_refuses_changes_is_replaced() {
    let stale = std::sync::Arc::new(std::sync::OnceLock::new());
    let address = serve(move |number, request| match request.contains(r#""write""#) {
        false => r#"{"result":"value","value":null}"#,
        true if *stale.get_or_init(|| number) != number => r#"{"result":"done"}"#,
        true => r#"{"result":"error","definite":true,"reason":"read-only"}"#,
    });
    let folder = tempfile::tempdir().unwrap();
    let mut run = Command::new(env!("CARGO_BIN_EXE_quorate"));
    run.args(["run", &format!("http://{address}"), "-c", "1", "-t", "4s", "-r", "200"]);
    run.args(["--workload-opt", "cas=0", "--workload-opt", "read=0"]);
    let ran = run.current_dir(&folder).output().unwrap();
    let path = folder.path().join("results/latest/history.jsonl");
    let history = std::fs::read_to_string(path).unwrap();
    // On a busy machine, too few writes may fail for the load to continue.
    let recovers = history.contains(r#""type":"ok","f":"write""#);
    assert_eq!(recovers, history.contains("load-continued"), "{ran:?}");
}

/// The server answers like an empty etcd, and reports the connection of each read.
#[test]
fn the_final_phase_uses_new_connections() {
    let (reads, connections) = mpsc::channel();
    let address = serve(move |number, request| {
        if request.contains("kv/range") {
            reads.send(number).unwrap();
        }
        r#"{"header":{}}"#
    });
    let url = format!("etcd://{address}");
    let folder = tempfile::tempdir().unwrap();
    let mut run = Command::new(env!("CARGO_BIN_EXE_quorate"));
    run.args(["run", &url, "-c", "1", "-t", "300ms", "-r", "100"]).current_dir(&folder);
    run.args(["--workload-opt", "write=0", "--workload-opt", "cas=0"]);
    let ran = run.output().unwrap();
    assert!(connections.try_iter().collect::<BTreeSet<_>>().len() >= 2, "{ran:?}");
}

/// The pooler forgets the settings of a session after each transaction, such as its search path.
#[test]
fn isolation_leaves_the_tables_of_the_user_alone_behind_a_pooler() {
    let Some(server) = Server::start("postgres", 0) else { return };
    let Some(pooler) = Server::start("pgbouncer", server.port) else { return };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let run = |url: &str, statement: &str| {
        runtime.block_on(async {
            sql::connect(&Url::parse(url).unwrap()).await?.0.run(statement).await
        })
    };
    let (direct, pooled) = (server.url(server.port), pooler.url(pooler.port));
    // The port is open before the server has started.
    while run(&direct, "select 1").is_err_and(|error| error.to_string().contains("57P03")) {
        std::thread::sleep(Duration::from_millis(10));
    }
    run(&direct, "create table test as select 7 a; create table other as select 8 b").unwrap();
    let console = format!("postgres://pgbouncer@127.0.0.1:{}/pgbouncer", pooler.port);
    run(&console, "set server_reset_query_always = 1").unwrap();
    let mut isolation = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let mut isolation = isolation.args(["isolation", "--quiet", &pooled]).spawn().unwrap();
    // The first script is enough: it drops and creates both tables.
    while run(&direct, "select 1 from pg_tables where tablename = 'other'").unwrap().len() < 2 {
        assert!(isolation.try_wait().unwrap().is_none(), "it had no tables of its own");
        std::thread::sleep(Duration::from_millis(10));
    }
    isolation.kill().unwrap();
    isolation.wait().unwrap();
    assert_eq!(run(&direct, "select * from test, other").unwrap(), [["7", "8"]]);
}

#[test]
fn a_pooler_needs_only_a_connection_for_each_client_and_node() {
    let Some(server) = Server::start("postgres", 0) else { return };
    let Some(pooler) = Server::start("pgbouncer", server.port) else { return };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let run = |url: &str, statement: &str| {
        runtime.block_on(async {
            sql::connect(&Url::parse(url).unwrap()).await?.0.run(statement).await
        })
    };
    let direct = server.url(server.port);
    while run(&direct, "select 1").is_err_and(|error| error.to_string().contains("57P03")) {
        std::thread::sleep(Duration::from_millis(10));
    }
    let console = format!("postgres://pgbouncer@127.0.0.1:{}/pgbouncer", pooler.port);
    run(&console, "set pool_mode = session").unwrap();
    run(&console, "set default_pool_size = 4").unwrap();
    let (folder, url) = (tempfile::tempdir().unwrap(), pooler.url(pooler.port));
    let file = format!("nodes = 2\nclient = {url:?}\n[promises]\nappend = 'read-committed'\n");
    std::fs::write(folder.path().join("pool.toml"), file).unwrap();
    let mut run = Command::new(env!("CARGO_BIN_EXE_quorate"));
    run.args(["run", "pool.toml", "-c", "2", "-t", "2s", "--timeout", "20s"]).current_dir(&folder);
    let ran = run.output().unwrap();
    assert_eq!(ran.status.code(), Some(0), "{ran:?}");
}

/// The first attempt takes six seconds. Other running servers would not get a second one.
#[test]
fn a_replica_gets_more_time_for_the_first_operation() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("mysql://me@127.0.0.1:1/test?writes={}", silent.local_addr().unwrap());
    let folder = tempfile::tempdir().unwrap();
    let mut run = Command::new(env!("CARGO_BIN_EXE_quorate"));
    run.args(["run", &url, "-w", "append", "-c", "1", "--timeout", "6s"]).current_dir(&folder);
    std::thread::spawn(move || {
        let _first = silent.accept();
        // Error 1045 ends the run at once.
        for mut stream in silent.incoming().flatten() {
            let _ = stream.write_all(b"\x0f\0\0\0\xff\x15\x04#28000denied");
        }
    });
    let ran = run.output().unwrap();
    assert!(String::from_utf8_lossy(&ran.stderr).contains("does not work"), "{ran:?}");
}

#[test]
fn isolation_gives_up_if_the_server_never_answers() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("mysql://me@{}/test", silent.local_addr().unwrap());
    let mut isolation = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let ran = isolation.args(["isolation", &url]).output().unwrap();
    assert!(String::from_utf8_lossy(&ran.stderr).contains("no answer within"), "{ran:?}");
}
