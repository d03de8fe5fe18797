//! Databases that are not bundled: the example in Python, a bundled node started from a target
//! file, and all kinds of errors in a target file or a client.

use crate::real::bench_with;
use crate::support::{Bench, Ran, processes_of, wait_for};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate::plan::known;
use quorate::world::external::file::TargetFile;
use serde_json::Value;
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;

/// A client that gives the same response to every operation, without a database.
const PARROT: &str = r#"while read -r line; do echo '{"type":"ok","value":null}'; done"#;
/// A node that does nothing, and whose children have their own sessions.
const SLEEPER: &str = "setsid sleep 86400 & (setsid sleep 86400 &); sleep 86400";

fn example() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/store").canonicalize().unwrap()
}

/// Returns a bench with a copy of the example.
pub(crate) fn with_example() -> Bench {
    let bench = Bench::new();
    for file in std::fs::read_dir(example()).unwrap().flatten() {
        std::fs::copy(file.path(), bench.folder.path().join(file.file_name())).unwrap();
    }
    bench
}

fn run(bench: &Bench, target: &str, args: &[&str]) -> Ran {
    let run = ["run", target, "--format", "json", "--nemesis-interval", "1s"];
    bench.quorate(&[&run[..], args].concat())
}

/// Waits until no process works in the folder any more.
pub(crate) fn expect_nothing_left(bench: &Bench) {
    let folder = bench.folder.path().canonicalize().unwrap();
    wait_for("the processes to end", || processes_of(&folder).is_empty());
    let links = std::fs::read_dir("/tmp").unwrap().flatten().map(|entry| entry.path().join("n1"));
    let mut ours = links.filter(|link| link.read_link().is_ok_and(|to| to.starts_with(&folder)));
    assert_eq!(ours.next(), None, "a folder of links is left");
}

#[test]
fn the_example_store_is_valid_and_its_stale_mode_is_not() {
    let bench = with_example();
    let correct = run(&bench, "store.toml", &["-t", "6", "--seed", "1"]);
    assert_eq!(correct.expect(0).verdict()["models"]["linearizable"], true);
    let killed = |event: &Value| event["f"] == "kill" && event["outcome"] == "installed";
    assert!(bench.history().iter().any(killed), "no node was killed");
    // On a busy machine, a run may have too few operations to show a stale read.
    let local = |seed| ["-t", "5", "--seed", seed, "--target-opt", "reads=local"];
    let mut runs =
        ["1", "2", "3", "4"].into_iter().map(|seed| run(&bench, "store.toml", &local(seed)));
    let stale = runs.find(|ran| ran.code == Some(1));
    assert_eq!(stale.unwrap().expect(1).verdict()["anomaly_types"][0], "stale-read");
    let again = bench.quorate(&["check", "results/latest"]);
    again.expect(1);
    expect_nothing_left(&bench);
}

/// A pooler may have only as many connections as there are clients.
#[test]
fn a_single_running_server_is_not_asked_for_its_status() {
    let bench = Bench::new();
    let file = format!("leader = 'true'\nclient = '''{PARROT}'''");
    std::fs::write(bench.folder.path().join("one.toml"), file).unwrap();
    run(&bench, "one.toml", &["-t", "300ms", "-c", "1"]);
    assert!(bench.history().iter().any(|event| event["f"] == "main-phase"));
    assert!(!bench.latest().join("nodes/n1/leader.log").exists());
}

#[test]
fn a_series_that_is_interrupted_between_runs_is_not_valid() {
    let bench = with_example();
    let path = |name: &str| bench.folder.path().join(name);
    let file = std::fs::read_to_string(path("store.toml")).unwrap();
    // The node may run as another user.
    std::fs::set_permissions(path(""), std::fs::Permissions::from_mode(0o777)).unwrap();
    let start = "mkdir first || (touch second; sleep 86400); python3 store.py";
    std::fs::write(path("store.toml"), file.replace("python3 store.py", start)).unwrap();
    let line =
        "run store.toml -n 1 -c 2 -t 2 --nemesis none --repeat 2 --junit r.xml --format json";
    let child = bench.spawn(&line.split(' ').collect::<Vec<_>>());
    wait_for("the second run", || path("second").exists());
    kill(Pid::from_raw(child.id().cast_signed()), Signal::SIGTERM).unwrap();
    let verdict = Ran::from(child.wait_with_output().unwrap()).expect(2).verdict();
    assert_eq!(verdict["runs"][0]["valid"], true);
    assert_eq!(verdict["valid"], "unknown");
    assert_eq!(verdict["why"], "interrupted before the test was complete");
    assert!(std::fs::read_to_string(path("r.xml")).unwrap().contains("<failure"));
}

#[test]
fn repeated_runs_stop_at_the_first_violation() {
    let bench = with_example();
    // Followers never catch up, so each run with local reads finds a stale one.
    let store = bench.folder.path().join("store.py");
    let slow = std::fs::read_to_string(&store).unwrap().replace("EVERY = 0.02", "EVERY = 60");
    std::fs::write(&store, slow).unwrap();
    let args = ["--seed", "7", "--nemesis", "none", "-t", "1s", "--workload-opt", "cas=0"];
    let text = |args: &[&str]| bench.quorate(&[&["run", "store.toml"], args].concat());
    let valid = text(&[&args[..], &["--repeat", "3"]].concat());
    assert!(valid.expect(0).stdout.contains("3 runs: 3 valid"), "{}", valid.stdout);
    let data = bench.latest().join("nodes/n1/data");
    assert!(!data.exists(), "the files of a valid run are kept");
    let keep = ["--for", "5m", "--keep", "findings", "--junit", "out/junit.xml"];
    let stale = text(&[&args[..], &keep, &["--target-opt", "reads=local"]].concat());
    assert!(stale.expect(1).stdout.contains("1 invalid"), "{}", stale.stdout);
    assert!(data.exists(), "the files of an invalid run are gone");
    let junit = std::fs::read_to_string(bench.folder.path().join("out/junit.xml")).unwrap();
    assert!(junit.contains(r#"failures="1""#) && junit.contains("A read of k"), "{junit}");

    let all =
        text(&[&args[..], &["--repeat", "2", "--all", "--target-opt", "reads=local"]].concat());
    assert!(all.stdout.contains("2 runs: "), "{}", all.stdout);
    let why = bench.quorate(&["why"]);
    assert!(why.expect(2).stdout.contains("with stale-read"), "{}", why.stdout);

    // The plan is repeated with the current target file. It is invalid until the store is fixed.
    let regress = || bench.quorate(&["regress", "findings", "--quiet"]);
    assert!(regress().expect(1).stdout.contains("rerun   quorate regress findings/store-register"));
    let why = bench.quorate(&["why"]).stdout;
    assert!(why.contains("; do quorate regress findings/"), "{why}");
    let fixed =
        std::fs::read_to_string(&store).unwrap().replace(r#" and options.reads == "primary""#, "");
    std::fs::write(store, fixed).unwrap();
    let repeated = regress();
    assert!(repeated.expect(0).stdout.contains("1 run: 1 valid"), "{}", repeated.stdout);
}

#[test]
fn regress_leaves_out_no_fault_if_restarts_are_slow() {
    let bench = with_example();
    let path = |name: &str| bench.folder.path().join(name);
    run(&bench, "store.toml", &["-n", "1", "-t", "4", "--nemesis", "kill", "--seed", "1"]);
    std::fs::copy(bench.latest().join("plan.json"), path("kept.json")).unwrap();
    let file = std::fs::read_to_string(path("store.toml")).unwrap();
    let slow = file.replace("python3 store.py", "sleep 4; python3 store.py");
    std::fs::write(path("store.toml"), slow).unwrap();
    bench.quorate(&["regress", "kept.json", "--quiet"]).expect(0);
    let is_kill = |event: &Value| event["f"] == "kill" && event["outcome"] == "installed";
    assert_eq!(bench.history().into_iter().filter(is_kill).count(), 2);
}

/// An ordinary user must be able to run Quorate, even if root runs the tests.
#[test]
fn an_ordinary_user_can_run_a_target_file() {
    const NOBODY: u32 = 65_534;
    let bench = with_example();
    // The README's run. With other seeds, faults may leave no time for a `cas` to succeed.
    let mut command = bench.command(&["run", "store.toml", "-t", "5", "--seed", "3"]);
    if nix::unistd::geteuid().is_root() {
        chown(bench.folder.path(), Some(NOBODY), Some(NOBODY)).unwrap();
        // The binary may be in a folder that only root can read.
        let binary = bench.folder.path().join("quorate");
        std::fs::copy(env!("CARGO_BIN_EXE_quorate"), &binary).unwrap();
        let arguments: Vec<_> = command.get_args().map(ToOwned::to_owned).collect();
        command = std::process::Command::new(binary);
        command.args(arguments).current_dir(bench.folder.path());
        command.env("PATH", "/usr/bin:/bin").env("HOME", "/nonexistent").uid(NOBODY).gid(NOBODY);
    }
    Ran::from(command.output().unwrap()).expect(0);
}

/// A bundled node that is started from a target file, with the client `http://`, must get the
/// same verdicts as the bundled target.
#[test]
fn a_target_file_can_start_bundled_nodes() {
    let bench = Bench::new();
    let quorate = env!("CARGO_BIN_EXE_quorate");
    let file = format!(
        r#"
        nodes = 3
        start = '''exec {quorate} node raft-kv --id {{node}} --members {{all:{{node}}}} {{bug}} \
          --listen {{ip}}:4000 --peer-listen {{ip}}:4001 --data {{data}} \
          {{peers:--peer {{node}}={{ip}}:4001 }} >>/dev/stderr'''
        client = "http://{{ip}}:4000"
        options = {{ bug = "" }}
        "#
    );
    std::fs::write(bench.folder.path().join("raft.toml"), file).unwrap();
    // The schedule of this seed and length leaves time in which a majority is up and connected.
    run(&bench, "raft.toml", &["-t", "6", "--seed", "1"]).expect(0);
    assert!(bench.history().iter().any(|event| event["f"] == "kill"));
    // After this partition, TCP would not retransmit within the recovery time.
    let long = "--nemesis partition --nemesis-min 14s -t 16 --recovery 6s -r 20 --seed 1";
    let long: Vec<_> = long.split(' ').chain(["--workload-opt", "cas=0"]).collect();
    run(&bench, "raft.toml", &long).expect(0);
    // Followers lag even without faults. With faults, there may be no leader that accepts writes.
    let bug = ["-t", "2", "--nemesis", "none", "--target-opt", "bug=--bug follower-read"];
    let verdict = run(&bench, "raft.toml", &bug).expect(1).verdict();
    assert_eq!(verdict["anomaly_types"][0], "stale-read");
}

/// A server without `GET /status` that supports only reads.
const WITHOUT_STATUS: &str = r#"
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
class Server(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b'{"result":"value","value":null}')
ThreadingHTTPServer((sys.argv[1], 4000), Server).serve_forever()
"#;

#[test]
fn another_node_replaces_an_unknown_leader_unless_the_user_aims_at_it() {
    let bench = Bench::new();
    let file = "nodes = 2\nstart = 'python3 server.py {ip}'\nclient = 'http://{ip}:4000'
        workload_options = { write = 0, cas = 0 }";
    std::fs::write(bench.folder.path().join("a.toml"), file).unwrap();
    std::fs::write(bench.folder.path().join("server.py"), WITHOUT_STATUS).unwrap();
    for (aim, code, outcome) in [("any", 0, "installed"), ("leader", 2, "skipped")] {
        let options = ["-t", "4", "--seed", "1", "--nemesis", "pause", "--nemesis-aim", aim];
        run(&bench, "a.toml", &options).expect(code);
        let pauses = bench.history().into_iter().filter(|event| event["f"] == "pause");
        let mut aimed = pauses.skip_while(|event| event["value"]["aim"] != "leader");
        assert_eq!(aimed.nth(1).unwrap()["outcome"], outcome);
    }
}

/// Neither the transactions nor the messages of earlier runs may confuse a later one.
#[test]
fn runs_at_one_server_do_not_disturb_each_other() {
    let bench = Bench::new();
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let node = ["node", "stream", "--id", "n1", "--data", "data", "--listen", &address];
    let mut server =
        bench.command(&node).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    wait_for("the server", || TcpStream::connect(&address).is_ok());
    let file = format!("client = 'http://{address}'\npromises = {{ log = 'log' }}");
    std::fs::write(bench.folder.path().join("log.toml"), file).unwrap();
    let args = ["-w", "log", "-t", "1", "-r", "400", "-c", "40", "--seed", "1", "--workload-opt"];
    let runs = ["txn=1", "txn=1", "subscribe=1"]
        .map(|option| run(&bench, "log.toml", &[&args[..], &[option]].concat()));
    server.kill().unwrap();
    server.wait().unwrap();
    for ran in runs {
        ran.expect(0);
    }
}

/// Processes that left the group and the session of their node or client are killed too. None
/// survives, however the harness ends, and the `cleanup` command runs.
#[test]
fn nothing_outlives_the_harness() {
    let bench = Bench::new();
    let client = format!("setsid sleep 86400 & {PARROT}");
    let file = format!(
        "nodes = 2\nstart = {SLEEPER:?}\nclient = {client:?}\ncleanup = 'echo cleaned {{node}}'\n"
    );
    std::fs::write(bench.folder.path().join("sleep.toml"), file).unwrap();
    let folder = bench.folder.path().canonicalize().unwrap();
    run(&bench, "sleep.toml", &["-t", "2s"]);
    expect_nothing_left(&bench);
    for signal in [Signal::SIGKILL, Signal::SIGHUP, Signal::SIGINT] {
        let mut child = bench.spawn(&["run", "sleep.toml", "-t", "60s"]);
        // The harness, two nodes with five processes each, and four clients with three.
        wait_for("all processes", || processes_of(&folder).len() > 20);
        // Repeated, because the second interrupt must not follow the first at once.
        wait_for("the end of the run", || {
            let _ = kill(Pid::from_raw(child.id().cast_signed()), signal);
            child.try_wait().unwrap().is_some()
        });
        expect_nothing_left(&bench);
        let log = std::fs::read_to_string(bench.latest().join("nodes/n1/cleanup.log")).unwrap();
        assert_eq!(log, "cleaned n1\n");
    }
}

#[test]
fn errors_in_target_files_are_reported_before_the_load() {
    let bench = Bench::new();
    let client = format!("client = {PARROT:?}\n");
    let sleeps = "start = 'sleep 86400'\n";
    let taken = std::net::TcpListener::bind("0.0.0.0:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    let cases: Vec<(String, &[&str])> = vec![
        (
            format!("start = 'no-such-db {{data}}'\ninstall = 'apt install such-db'\n{client}"),
            &["n1", "no-such-db", "apt install such-db"],
        ),
        (
            format!("start = 'echo bad flag >&2; exit 3'\n{client}"),
            &["n1", "exit status: 3", "bad flag"],
        ),
        (format!("{sleeps}bootstrap = 'no-such-tool'\n{client}"), &["`bootstrap`", "no-such-tool"]),
        (
            format!("{sleeps}setup = 'mkdir /proc/x'\n{client}"),
            &["`setup` failed on n1", "/proc/x"],
        ),
        (format!("{sleeps}client = 'echo hello; cat'\n"), &["client of n1", "`hello`"]),
        (
            format!(
                "{sleeps}client = '''while read -r l; do echo '{{\"type\":\"ok\",\"value\":1}}'; \
                 echo '{{\"type\":\"ok\",\"value\":1}}'; done'''\n"
            ),
            &["client of n1", "twice"],
        ),
        (format!("{sleeps}client = 'no-such-client'\n"), &["client of n1", "no-such-client"]),
        (
            format!("{sleeps}client = 'c {{ip}}:{port}'\n"),
            &["taken", "all addresses", "change the port"],
        ),
        (format!("{sleeps}client = 'c {{ip}}:{{port}}'\noptions.port = {port}"), &["taken"]),
        (format!("{sleeps}client = 'http://{{first}}:{port}'"), &["taken"]),
        (format!("start = 'no-such-db'\nrestart = true\n{client}"), &["n1", "exit status: 127"]),
        (format!("start = '/dev/null'\nrestart = true\n{client}"), &["n1", "exit status: 126"]),
        // The node ends after it counted as ready, and while the client still waits for it.
        (
            "start = 'sleep 0.5; echo bad flag >&2; exit 3'\nclient = 'cat > /dev/null'".into(),
            &["n1 did not start", "bad flag"],
        ),
        (
            format!("{sleeps}ready = 'no-such-nc | grep ok'\ninstall = 'apt install nc'\n{client}"),
            &["`ready` failed on n1", "no-such-nc", "apt install nc"],
        ),
        (
            format!("{sleeps}ready = 'echo no quorum; false'\nready_timeout = 0.2\n{client}"),
            &["`ready` failed on n1", "no quorum", "`ready_timeout`"],
        ),
        (
            format!("{sleeps}client = 'python3 -c \"import nix\"'\ninstall = 'pip install nix'"),
            &["client of n1 does not work", "pip install nix"],
        ),
        (format!("strat = 'x'\n{client}"), &["bad.toml:1:1", "`strat`", "`start`"]),
    ];
    for (text, wanted) in cases {
        std::fs::write(bench.folder.path().join("bad.toml"), &text).unwrap();
        // Other processes can use the same port only if nodes share a network with them.
        let mut command = bench.command(&["run", "bad.toml", "-t", "1s"]);
        let ran = Ran::from(command.env("QUORATE_NETWORK", "loopback").output().unwrap());
        assert_eq!(ran.code, Some(254), "{text}\n{}{}", ran.stdout, ran.stderr);
        for part in wanted {
            assert!(ran.stderr.contains(part), "{text}\ndoes not say {part:?}:\n{}", ran.stderr);
        }
        expect_nothing_left(&bench);
    }
}

/// The node exits once. It is ready only when it has been restarted, and a kill must still end it.
#[test]
fn a_file_can_restart_its_nodes_and_name_its_database() {
    let bench = Bench::new();
    let file = format!(
        "name = 'My Store'\nrestart = true\nclient = {PARROT:?}\nready = 'test -e {{data}}/up'\n\
         start = '''test -e {{data}}/ran || {{ touch {{data}}/ran; false; }}\n\
         touch {{data}}/up; sleep 86400'''\n\
         workload_options = {{ write = 0, cas = 0 }}"
    );
    std::fs::write(bench.folder.path().join("postgres.toml"), file).unwrap();
    let kill = ["--nemesis", "kill", "--nemesis-interval", "500ms", "--seed", "1"];
    let ran = bench.quorate(&[&["run", "postgres.toml", "-t", "1s"], &kill[..]].concat());
    assert!(ran.expect(0).stdout.contains("My Store"), "{}", ran.stdout);
    let log = std::fs::read_to_string(bench.latest().join("nodes/n1/stderr.log")).unwrap();
    assert!(log.contains("exited with 1. Quorate restarts it"), "{log}");
    for ran in [ran, bench.quorate(&["check", "results/latest"])] {
        assert!(ran.stdout.contains("were restarted: n1 ×1;"), "{}", ran.stdout);
    }
    expect_nothing_left(&bench);
}

/// Both nodes are killed, and n2 exits if it restarts before n1. In the second run, n1 becomes
/// ready only when n2 is back.
#[test]
fn nodes_restart_one_by_one_even_if_they_need_a_quorum() {
    let bench = Bench::new();
    let file = r"
        nodes = 2
        one_by_one = true
        options = { quorum = false }
        workload_options = { write = 0, cas = 0 }
        ready = 'rm {data}/up'
        start = '''cd {data}
            if [ -e ran ] && [ {node} = n1 ]; then
                sleep 3; touch back
                while {quorum} && [ ! -e {peers:{data}}/back ]; do sleep 0.1; done
            elif [ -e ran ]; then
                cp {peers:{data}}/back .
            fi
            touch ran up; sleep 86400'''";
    let file = format!("client = {PARROT:?}{file}");
    std::fs::write(bench.folder.path().join("s.toml"), file).unwrap();
    let args = ["run", "s.toml", "-t", "1", "--nemesis", "kill", "--seed", "4", "--target-opt"];
    for option in ["quorum=false", "quorum=true"] {
        bench.quorate(&[&args[..], &[option]].concat()).expect(0);
        let has_both = |event: &Value| event["f"] == "start" && event["value"][1] == "n2";
        assert!(bench.history().iter().any(has_both), "{option}");
    }
}

/// The first file has a minimum length of faults, and the second leaves its server running.
#[test]
fn compared_files_share_their_times_and_keep_the_data_of_servers_without_start() {
    let bench = Bench::new();
    for (name, own) in [("a.toml", "min = 7"), ("b.toml", "setup = 'touch {data}/db'")] {
        let file =
            format!("{own}\nclient = {PARROT:?}\nworkload_options = {{ write = 0, cas = 0 }}");
        std::fs::write(bench.folder.path().join(name), file).unwrap();
    }
    let args = ["compare", "--targets", "a.toml,b.toml", "-t", "500ms", "--nemesis", "none"];
    bench.quorate(&args).expect(0);
    let read = |name| serde_json::from_slice(&std::fs::read(bench.latest().join(name)).unwrap());
    let [plan, verdict]: [Value; 2] = ["plan.json", "verdict.json"].map(|it| read(it).unwrap());
    assert_eq!((&plan["nemesis_min_ms"], &verdict["valid"]), (&7000.into(), &true.into()));
    assert!(bench.latest().join("nodes/n1/data/db").exists());
}

/// A client that ignores the expected version of an append would seem to violate it.
#[test]
fn compared_files_do_not_share_optional_features() {
    let bench = Bench::new();
    let client = r#"sed -u -e '/poll/c{"type":"ok","value":[]}' -e 'c{"type":"fail"}'"#;
    for (name, own) in [("a.toml", "versions = 'on', views = 'on'"), ("b.toml", "streams = 2")] {
        let file = format!(
            "client = {client:?}\npromises = {{ feed = 'feed' }}\nworkload_options = {{ {own} }}"
        );
        std::fs::write(bench.folder.path().join(name), file).unwrap();
    }
    let args = "compare --targets a.toml,b.toml -t 200ms --recovery 200ms --nemesis none";
    bench.quorate(&args.split(' ').collect::<Vec<_>>()).expect(0);
    let plan = std::fs::read(bench.latest().join("plan.json")).unwrap();
    let plan: Value = serde_json::from_slice(&plan).unwrap();
    assert_eq!(plan["workload_options"].to_string(), r#"{"streams":"2"}"#);
}

#[test]
fn compared_files_with_different_options_keep_them_and_their_own_load() {
    let bench = Bench::new();
    let client = r#"sed -u -e '/send/c{"type":"fail"}' -e 'c{"type":"ok","value":[]}'"#;
    for (name, own) in [("a", "key-count = 1, txn = 1"), ("b", "key-count = 2")] {
        let file = format!(
            "client = {client:?}\npromises = {{ log = 'log' }}\nworkload_options = {{ {own} }}"
        );
        std::fs::write(bench.folder.path().join(format!("{name}.toml")), file).unwrap();
    }
    let args = "compare --targets a.toml,b.toml -t 200ms --recovery 200ms --nemesis none";
    let ran = bench.quorate(&args.split(' ').collect::<Vec<_>>());
    assert!(ran.expect(0).stderr.contains("key-count=1"), "{}", ran.stderr);
    let plan = std::fs::read(bench.latest().join("plan.json")).unwrap();
    let plan: Value = serde_json::from_slice(&plan).unwrap();
    assert_eq!(plan["workload_options"].to_string(), r#"{"key-count":"2"}"#);
    assert!(plan["script"].is_null() && ran.stderr.matches(" in results/b-log/").count() == 1);
}

/// `program` is replaced, so the database need not be installed.
#[test]
fn known_databases_bring_their_clients() {
    let bench = Bench::new();
    let known = known::find("beanstalkd").unwrap();
    let program = "program=echo here: *.py >&2; exit 3;";
    let ran = bench.quorate(&["run", known.name, "--nemesis", "none", "--target-opt", program]);
    assert!(ran.expect(254).stderr.contains("here: client.py"), "{}", ran.stderr);

    let new = |file| bench.quorate(&["new", file, "--like", known.name]);
    let path = |name| bench.folder.path().join(name);
    new("one.toml").expect(0);
    new("two.toml").expect(0);
    assert_eq!(TargetFile::read(&path("one.toml")).unwrap().0.name, None);
    for (name, text) in known.files {
        assert_eq!(std::fs::read_to_string(path(name)).unwrap(), *text);
    }
    std::fs::write(path("client.py"), "mine").unwrap();
    assert!(new("three.toml").expect(254).stderr.contains("client.py already exists"));
    assert!(!path("three.toml").exists());
}

#[test]
fn a_crash_during_a_restart_is_reported() {
    let bench = Bench::new();
    let file = format!(
        "client = {PARROT:?}\nstart = 'mkdir {{data}}/lock; touch {{data}}/up; sleep 86400'\n\
         ready = 'rm {{data}}/up'\nworkload_options = {{ write = 0, cas = 0 }}"
    );
    std::fs::write(bench.folder.path().join("s.toml"), file).unwrap();
    let ran = bench.quorate(&["run", "s.toml", "-t", "1", "--nemesis", "kill", "--seed", "4"]);
    assert!(ran.expect(2).stdout.contains("n1 crashed"), "{}", ran.stdout);
}

/// A new number for each start, so that a node does not find itself in its old PID file.
#[test]
fn a_restarted_node_has_another_pid() {
    let bench = Bench::new();
    let file = format!(
        "client = {PARROT:?}\nstart = 'mkdir {{data}}/$$; touch {{data}}/up; sleep 86400'\n\
         ready = 'rm {{data}}/up'\nworkload_options = {{ write = 0, cas = 0 }}"
    );
    std::fs::write(bench.folder.path().join("s.toml"), file).unwrap();
    // Containers often forbid this.
    if std::fs::File::options().write(true).open("/proc/sys/kernel/ns_last_pid").is_ok() {
        bench.quorate(&["run", "s.toml", "-t", "1", "--nemesis", "kill", "--seed", "4"]).expect(0);
    }
}

#[test]
fn a_client_that_does_not_reconnect_is_replaced() {
    let bench = Bench::new();
    let target = r#"
        promises = { unique-ids = "unique-ids" }
        start = 'echo x >> {data}/starts; touch {data}/up; sleep 86400'
        ready = 'rm {data}/up'
        client = '''first=$(cat {data}/starts); while read -r line; do
            [ "$first" = "$(cat {data}/starts)" ] && type=ok || type=fail
            printf '{ "type": "%s", "value": %s }\n' $type $(date +%s%N); done'''"#;
    std::fs::write(bench.folder.path().join("s.toml"), target).unwrap();
    let args = ["-t", "3", "-c", "1", "-r", "25", "--nemesis", "kill", "--seed", "1"];
    run(&bench, "s.toml", &args).expect(0);
}

#[test]
fn runs_that_would_mislead_are_refused() {
    let bench = Bench::new();
    let service = "client = 'http://127.0.0.1:1'\npromises = { orders = 'orders' }";
    std::fs::write(bench.folder.path().join("s.toml"), service).unwrap();
    let ran = bench.quorate(&["run", "s.toml"]);
    assert!(ran.expect(254).stderr.contains("needs an empty database"), "{}", ran.stderr);
    for (line, option, words) in [
        ("promises = { orders = 'orders' }", "--workload=orders", "needs an empty database"),
        ("promises = { g-set = 'set' }", "--workload=g-set", "needs an empty database"),
        ("promises = { kafka = 'log' }", "--workload=kafka", "Try the workload `log`"),
        ("start = 'sleep 86400'", "--nemesis=power", "only {data} can lose power"),
    ] {
        let file = format!("client = {PARROT:?}\n{line}");
        std::fs::write(bench.folder.path().join("s.toml"), file).unwrap();
        let ran = bench.quorate(&["run", "s.toml", option]);
        assert!(ran.expect(254).stderr.contains(words), "{}", ran.stderr);
    }
}

#[test]
fn a_power_cut_over_ssh_needs_the_data_folder() {
    let bench = Bench::new();
    let file = format!("client = {PARROT:?}\nstart = 'sleep 86400'");
    std::fs::write(bench.folder.path().join("s.toml"), file).unwrap();
    let ran = bench.quorate(&["run", "ssh:nowhere", "--like", "s.toml", "--nemesis", "power"]);
    assert!(ran.expect(254).stderr.contains("only {data} can lose power"), "{}", ran.stderr);
}

#[test]
fn nodes_start_without_the_capabilities_that_docker_withholds() {
    if !nix::unistd::geteuid().is_root() {
        return crate::skip::report("only root has capabilities");
    }
    let bench = Bench::new();
    let folder = bench.folder.path();
    let file = format!("client = {PARROT:?}\nstart = 'touch {{data}}/up && sleep 86400'");
    std::fs::write(folder.join("s.toml"), file + "\nready = 'rm {data}/up'").unwrap();
    let run = |permissions| {
        let script = format!(
            "chmod {permissions} . && exec setpriv --bounding-set -dac_read_search,-sys_admin,\
             -net_admin --inh-caps -all \"$0\" run s.toml -t 1 -n 1 --nemesis none \
             --workload-opt write=0 --workload-opt cas=0"
        );
        let mut shell = std::process::Command::new("sh");
        shell.args(["-c", &script, env!("CARGO_BIN_EXE_quorate")]).current_dir(folder);
        Ran::from(shell.output().unwrap())
    };
    run(755).expect(0);
    let ran = run(700);
    assert!(ran.expect(254).stderr.contains("--cap-add DAC_READ_SEARCH"), "{}", ran.stderr);
}

#[test]
fn impossible_faults_are_rejected_or_skipped() {
    let bench = Bench::new();
    std::fs::write(bench.folder.path().join("s.toml"), format!("client = {PARROT:?}\n")).unwrap();
    let named = bench.quorate(&["run", "s.toml", "-t", "1s", "--nemesis", "kill"]);
    assert!(named.expect(254).stderr.contains("did not start this database"), "{}", named.stderr);
    // There are only reads of missing keys, so the constant response is correct.
    let read = ["--workload-opt", "write=0", "--workload-opt", "cas=0"];
    let default = bench.quorate(&[&["run", "s.toml", "-t", "1s"], &read[..]].concat());
    assert!(
        default.expect(0).stderr.contains("skipping partition, kill, pause"),
        "{}",
        default.stderr
    );
}

/// The store that the course gives to readers fails at each level, and the solution passes.
#[test]
fn the_solution_of_the_exercise_store_is_valid() {
    let Some(bench) = bench_with(&["python3"]) else { return };
    bench.quorate(&["new", "--exercise", "mine"]).expect(0);
    let run = |nodes: &str, more: &[&str]| {
        let run = ["run", "mine/store.toml", "--nodes", nodes];
        bench.quorate(&[&run[..], more].concat())
    };
    let kills = ["--nemesis", "kill", "--nemesis-interval", "1", "--seed", "1"];
    run("1", &[&["-t", "5"], &kills[..]].concat()).expect(1);
    run("2", &["-t", "2", "--nemesis", "none"]).expect(1);
    let solution = ["--target-opt", "program=solution.py", "-t", "5"];
    run("1", &[&solution[..], &kills].concat()).expect(0);
    // Few `cas` operations succeed while nodes are killed and restarted, so there are none.
    // Faults leave time for elections.
    let slower = ["--seed", "1", "--workload-opt", "cas=0", "--nemesis-interval", "2", "-t", "10"];
    run("3", &[&solution[..2], &slower].concat()).expect(0);
}

/// Each client sees only its own writes, so a new one finds nothing. That is no violation.
#[test]
fn final_reads_continue_a_session_only_at_its_node() {
    let Some(bench) = bench_with(&["jq"]) else { return };
    let target = r#"
        nodes = 2
        promises = { register = "causal" }
        workload_options = { cas = 0 }
        client = '''jq -cn --unbuffered 'foreach inputs as $op (null;
            if $op.f == "write" then .[$op.key] = $op.value else . end;
            { "type": "ok", "value": .[$op.key] })' '''"#;
    std::fs::write(bench.folder.path().join("s.toml"), target).unwrap();
    let ran = bench.quorate(&["run", "s.toml", "-t", "1s", "-r", "200"]);
    // With enough operations, the run is unknown for that reason.
    assert!(ran.code == Some(0) || ran.stdout.contains("their own client"), "{}", ran.stdout);
    assert_ne!(ran.code, Some(1), "{}", ran.stdout);
    for passed in ["consistency  valid", "recovery     valid", "stats        valid"] {
        assert!(ran.stdout.contains(passed), "{}", ran.stdout);
    }
    let history = bench.history();
    let mut finals = history.iter().skip_while(|event| event["f"] != "final-phase");
    assert!(finals.any(|event| event["process"] == 0 && event["node"] == "n1"));
}
