//! Running SQL servers: errors in the URL are reported immediately, and nothing is left in the
//! user's database.

use crate::real::bench_with;
use crate::support::{Bench, Ran, wait_for};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// The user that runs the servers if the tests run as root, because servers refuse to run as
/// root.
const NOBODY: u32 = 65_534;
const PASSWORD: &str = "s3cret";

/// A server in the folder of a bench. It has the database `shop`, the user `me` with all
/// privileges, and the user `guest`, who can only read.
struct Server {
    process: Child,
    scheme: &'static str,
    port: u16,
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Returns a shell command that runs in the server's folder as the server's user.
fn shell(folder: &Path, script: &str) -> Command {
    let mut shell = Command::new("sh");
    let path = std::env::var("PATH").unwrap_or_default() + ":/usr/sbin:/usr/lib/postgresql/15/bin";
    shell.args(["-ec", script]).current_dir(folder).env("PATH", path);
    shell.env("PGPASSWORD", PASSWORD).stdout(Stdio::null()).stderr(Stdio::null());
    if nix::unistd::geteuid().is_root() {
        std::os::unix::fs::chown(folder, Some(NOBODY), Some(NOBODY)).unwrap();
        std::os::unix::process::CommandExt::uid(&mut shell, NOBODY);
    }
    shell
}

impl Server {
    /// Starts a server, and repeats the setup of its users and its database until that succeeds.
    fn start(bench: &Bench, scheme: &'static str, start: &str, set_up: &str) -> Server {
        let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = free.local_addr().unwrap().port();
        drop(free);
        let with_port = |script: &str| script.replace("PORT", &port.to_string());
        let folder = bench.folder.path();
        let process = shell(folder, &with_port(start)).spawn().unwrap();
        let mut server = Server { process, scheme, port };
        while !shell(folder, &with_port(set_up)).status().unwrap().success() {
            assert!(server.process.try_wait().unwrap().is_none(), "the server ended");
        }
        server
    }

    fn postgres(bench: &Bench) -> Server {
        let start = "echo s3cret > password; rm -rf pg; \
                     initdb -D pg -U me -A scram-sha-256 --pwfile=password --no-sync; rm password; \
                     exec postgres -D pg -p PORT -c unix_socket_directories=";
        let set_up = "psql -h 127.0.0.1 -p PORT -U me postgres -c 'create database shop' \
                      -c \"create role guest login password 's3cret'\"";
        Server::start(bench, "postgres", start, set_up)
    }

    fn mariadb(bench: &Bench) -> Server {
        let start = "mariadb-install-db --no-defaults --datadir=$PWD/my --skip-test-db \
                     --auth-root-authentication-method=normal --skip-name-resolve; \
                     exec mariadbd --no-defaults --datadir=$PWD/my --bind-address=127.0.0.1 \
                     --port=PORT --socket=$PWD/my.sock --pid-file=$PWD/my.pid";
        let set_up = "mariadb --no-defaults -h 127.0.0.1 -P PORT -u root -e \"create database shop; \
                      create user me@'%' identified by 's3cret'; grant all on *.* to me@'%'; \
                      create user guest@'%' identified by 's3cret'; grant select on shop.* to guest@'%'\"";
        Server::start(bench, "mysql", start, set_up)
    }

    fn url(&self, user: &str, password: &str, database: &str) -> String {
        format!("{}://{user}:{password}@127.0.0.1:{}/{database}", self.scheme, self.port)
    }

    /// Returns the tables of `shop`, one per line.
    fn tables(&self, bench: &Bench) -> String {
        let port = self.port;
        let list = if self.scheme == "postgres" {
            format!(r"psql -h 127.0.0.1 -p {port} -U me shop -Atc '\dt'")
        } else {
            format!("mariadb --no-defaults -h 127.0.0.1 -P {port} -u root shop -Ne 'show tables'")
        };
        let listed = shell(bench.folder.path(), &list).stdout(Stdio::piped()).output().unwrap();
        assert!(listed.status.success());
        String::from_utf8(listed.stdout).unwrap()
    }
}

fn run(bench: &Bench, url: &str, options: &[&str]) -> Ran {
    bench.quorate(&[&["run", url, "-w", "append", "-t", "1", "--seed", "1"], options].concat())
}

/// Asserts that each error contains the server's own message once, that no tables are left, and
/// that a run's files do not contain the password.
fn says_what_is_wrong(bench: &Bench, server: &Server, words: [&str; 3]) {
    let shop = server.url("me", PASSWORD, "shop");
    let ran = run(bench, &shop, &[]);
    ran.expect(0);
    assert_eq!(server.tables(bench), "", "a run left tables behind");
    assert!(!ran.stderr.contains(PASSWORD) && !ran.stdout.contains(PASSWORD));
    for file in ["plan.json", "history.jsonl", "verdict.json", "report.html"] {
        let text = std::fs::read_to_string(bench.latest().join(file)).unwrap();
        assert!(!text.contains(PASSWORD), "{file} has the password");
    }
    let urls = [
        server.url("me", "guessed", "shop"),
        server.url("me", PASSWORD, "nothere"),
        server.url("guest", PASSWORD, "shop"),
    ];
    for (url, words) in urls.iter().zip(words) {
        let ran = run(bench, url, &[]);
        assert_eq!(ran.expect(254).stderr.matches(words).count(), 1, "{}", ran.stderr);
    }
    let quoted = run(bench, &server.url("me", PASSWORD, PASSWORD), &["--quiet"]);
    assert!(!quoted.expect(254).stderr.contains(PASSWORD), "{}", quoted.stderr);
    let quoted = bench.quorate(&["isolation", &server.url("me", PASSWORD, PASSWORD)]);
    assert!(!quoted.expect(254).stderr.contains(PASSWORD), "{}", quoted.stderr);
    let level = run(bench, &shop, &["--target-opt", "isolation=chaos"]);
    assert!(
        level.expect(254).stderr.contains("unknown isolation level `chaos`"),
        "{}",
        level.stderr
    );
    let stress = bench.quorate(&["isolation", &shop, "--stress", "1s"]);
    assert!(stress.expect(0).stdout.contains("random transactions"), "{}", stress.stdout);
    let wrong = bench.quorate(&["isolation", &shop, "--stress", "1s", "--target-opt", "lock=yes"]);
    assert!(wrong.stderr.contains("`lock`"), "the runs must get the options: {}", wrong.stderr);
    assert_eq!(server.tables(bench), "", "the isolation levels left tables behind");
}

#[test]
fn errors_with_postgres_are_explained_and_leave_nothing_behind() {
    let Some(bench) = bench_with(&["initdb", "postgres", "psql"]) else { return };
    let server = Server::postgres(&bench);
    let words = ["password authentication failed", "does not exist", "permission denied"];
    says_what_is_wrong(&bench, &server, words);
    let ran = run(&bench, &format!("postgres://me@127.0.0.1:{}/shop", server.port), &[]);
    assert!(ran.expect(254).stderr.contains("does not work"), "{}", ran.stderr);
    // A time limit must not look like a level that prevents lost updates.
    let limit = "alter role me set lock_timeout = 20";
    let limit = format!("psql -h 127.0.0.1 -p {} -U me shop -c '{limit}'", server.port);
    assert!(shell(bench.folder.path(), &limit).status().unwrap().success());
    let ran = bench.quorate(&["isolation", &server.url("me", PASSWORD, "shop")]);
    assert!(ran.expect(254).stderr.contains("SQLSTATE 55P03"), "{}", ran.stderr);
}

#[test]
fn the_random_transactions_of_isolation_end_with_the_command() {
    let Some(bench) = bench_with(&["initdb", "postgres", "psql"]) else { return };
    let server = Server::postgres(&bench);
    for signal in [Signal::SIGTERM, Signal::SIGKILL] {
        let url = server.url("me", PASSWORD, "shop");
        let mut child = bench.spawn(&["isolation", &url, "--stress", "5m"]);
        let mut lines = BufReader::new(child.stderr.as_mut().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap().starts_with("random transactions")));
        wait_for("the table of the run", || !server.tables(&bench).is_empty());
        kill(Pid::from_raw(child.id().cast_signed()), signal).unwrap();
        wait_for("the end of the run", || server.tables(&bench).is_empty());
        child.wait_with_output().unwrap();
    }
}

#[test]
fn errors_with_mariadb_are_explained_and_leave_nothing_behind() {
    let Some(bench) = bench_with(&["mariadbd", "mariadb-install-db", "mariadb"]) else { return };
    let server = Server::mariadb(&bench);
    let words = ["Access denied", "Unknown database", "CREATE command denied"];
    says_what_is_wrong(&bench, &server, words);
    let other = server.url("me", PASSWORD, "shop").replace("mysql", "postgres");
    let ran = run(&bench, &other, &[]);
    assert!(ran.expect(254).stderr.contains("completed no operation within 5s"), "{}", ran.stderr);
    // These errors have the same SQLSTATE as some conflicts, but say nothing about the level.
    for (setting, words) in
        [("sql_safe_updates = 1", "safe update"), ("innodb_lock_wait_timeout = 0", "Lock wait")]
    {
        let client = format!("mariadb --no-defaults -h 127.0.0.1 -P {} -u root", server.port);
        let set = format!("{client} -e 'set global {setting}'");
        assert!(shell(bench.folder.path(), &set).status().unwrap().success());
        let ran = bench.quorate(&["isolation", &server.url("me", PASSWORD, "shop")]);
        assert!(ran.expect(254).stderr.contains(words), "{}", ran.stderr);
    }
}

/// The first host accepts connections but never answers, and the second only reads.
#[test]
fn postgres_clients_find_the_host_that_accepts_writes() {
    let Some(bench) = bench_with(&["initdb", "postgres", "psql"]) else { return };
    let primary = Server::postgres(&bench);
    let copy = format!(
        "pg_basebackup -h 127.0.0.1 -p {} -U me -D copy -R -c fast --no-sync; \
         exec postgres -D copy -p PORT -c unix_socket_directories=",
        primary.port
    );
    let replica = Server::start(&bench, "postgres", &copy, "pg_isready -h 127.0.0.1 -p PORT");
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let ports = [silent.local_addr().unwrap().port(), replica.port, primary.port];
    let hosts = ports.map(|port| format!("127.0.0.1:{port}")).join(",");
    let url = format!("postgres://me:{PASSWORD}@{hosts}/shop");
    // One client, because checking a password takes much time in a build for tests.
    run(&bench, &url, &["-c", "1", "--target-opt", "target_session_attrs=read-write"]).expect(0);
    let history = std::fs::read_to_string(bench.latest().join("history.jsonl")).unwrap();
    assert!(!history.contains("SQLSTATE 25006") && !history.contains("hot standby"));
    assert_eq!(primary.tables(&bench), "");
    let any = run(&bench, &url, &[]);
    assert!(any.expect(254).stderr.contains("need target_session_attrs"), "{}", any.stderr);
}

#[test]
fn a_run_whose_server_dies_is_not_valid() {
    let Some(bench) = bench_with(&["initdb", "postgres", "psql"]) else { return };
    let mut server = Server::postgres(&bench);
    let url = server.url("me", PASSWORD, "shop");
    let run = bench.spawn(&["run", &url, "-w", "append", "-t", "3", "--recovery", "5s"]);
    let history = || std::fs::metadata(bench.latest().join("history.jsonl"));
    wait_for("operations", || history().is_ok_and(|file| file.len() > 10_000));
    server.process.kill().unwrap();
    let ran = Ran::from(run.wait_with_output().unwrap());
    assert!(ran.expect(1).stdout.contains("At the end, n1 left requests"), "{}", ran.stdout);
    assert!(ran.stderr.contains("cannot delete this run's keys"), "{}", ran.stderr);
}
