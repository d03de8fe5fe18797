//! Client processes that crash or have bugs.

use quorate::plan::known;
use quorate::plan::remote::Site;
use quorate::secret;
use quorate::world::external::file::TargetFile;
use serde_json::{Value, json};
use std::fs;
use std::io::Read;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

const ALWAYS_OK: &str = r#"while read -r line; do echo '{"type":"ok","value":null}'; done"#;

/// Runs a client for a second. Returns the folder, the exit code and stderr.
fn run(script: &str) -> (TempDir, Option<i32>, String) {
    run_with(script, "", "-t 1s")
}

/// The same with more lines in the target file, and with these options.
fn run_with(script: &str, lines: &str, options: &str) -> (TempDir, Option<i32>, String) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("client.sh"), script).unwrap();
    fs::write(folder.path().join("a.toml"), format!("client = 'exec sh client.sh'\n{lines}"))
        .unwrap();
    // Clients may change the run folder, even if they run as another user.
    let script = format!("umask 0; exec \"$0\" run a.toml -r 100 {options}");
    let mut shell = Command::new("sh");
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_quorate")]).current_dir(&folder);
    let ran = shell.output().unwrap();
    (folder, ran.status.code(), String::from_utf8_lossy(&ran.stderr).into_owned())
}

/// So the start of a process does not count as a part of an operation in the history.
#[test]
fn every_process_begins_with_a_harmless_operation() {
    let (folder, ..) = run(r#"read -r first; echo "$first" >> first.log
        echo '{"type":"ok","value":null}'
        read -r second; echo '{"type":"ok","value":null}'
        read -r third; exit 1"#);
    let first = fs::read_to_string(folder.path().join("first.log")).unwrap();
    let history = fs::read_to_string(folder.path().join("results/latest/history.jsonl")).unwrap();
    let crashes = history.matches("exited without answering").count();
    assert!(crashes > 0 && first.lines().count() > crashes, "{history}");
    assert!(first.lines().all(|line| line.contains("probe")), "{first}");
    assert!(!history.contains("probe"));
}

#[test]
fn regress_leaves_out_no_fault_if_a_bank_opens_slowly() {
    let client = r#"while read -r op; do case $op in *open*) sleep 1;; esac
        echo '{"type":"ok","value":{"0":100}}'; done"#;
    let lines = "start = 'sleep 86400'\npromises = { bank = 'serializable' }";
    let (folder, ..) = run_with(client, lines, "-n 1 -t 2 --nemesis pause --timeout 5");
    let read = |name| fs::read_to_string(folder.path().join("results/latest").join(name)).unwrap();
    let mut plan: Value = serde_json::from_str(&read("plan.json")).unwrap();
    let pause = |at: u64| json!({"at_ms": at, "f": "pause", "aim": {"nodes": ["n1"]}});
    plan["schedule"] = json!([pause(0), {"at_ms": 100, "f": "resume"}, pause(3200)]);
    plan["time_limit_ms"] = json!(4000);
    let open = json!({"at_ns": 0, "thread": 0, "f": "open", "at": []});
    for script in [Value::Null, json!({"operations": [open]})] {
        plan["script"] = script;
        fs::write(folder.path().join("kept.json"), plan.to_string()).unwrap();
        let mut quorate = Command::new(env!("CARGO_BIN_EXE_quorate"));
        let ran = quorate.args(["regress", "kept.json"]).current_dir(&folder).output().unwrap();
        let is_pause = |line: &&str| line.contains(r#""f":"pause""#) && line.contains("installed");
        assert_eq!(read("history.jsonl").lines().filter(is_pause).count(), 2, "{ran:?}");
    }
}

#[test]
fn a_client_with_a_bug_ends_the_run() {
    for (answer, expected) in [
        (r#"{"type":"ok","value":"17"}"#, "a whole number or null"),
        (r#"{"type":"ok"}"#, "a whole number or null"),
        (r#"{"type":"ok","value":1}\n{"type":"ok","value":1}"#, "twice"),
    ] {
        let (_folder, code, stderr) = run(&format!(
            r#"read -r first; echo '{{"type":"ok","value":null}}'
            while read -r next; do printf '{answer}\n'; done"#
        ));
        assert_eq!(code, Some(254), "{stderr}");
        assert!(stderr.contains(expected), "{stderr}");
    }
}

#[test]
fn debug_output_is_no_second_answer() {
    let (_folder, code, stderr) =
        run(r#"read -r first; printf '{"type":"ok","value":null}\ndone\n'; cat"#);
    assert_eq!(code, Some(254), "{stderr}");
    assert!(stderr.contains("printed `done`"), "{stderr}");
}

#[test]
fn output_that_is_not_utf_8_does_not_block_a_client() {
    let (_folder, code, stderr) = run(r#"read -r first; printf '{"type":"fail"}\n\351\n'; cat"#);
    assert_eq!(code, Some(254), "{stderr}");
    assert!(stderr.contains("UTF8"), "{stderr}");
}

/// The queue loses everything. One final `dequeue` fails, so each client is replaced at its turn.
#[test]
fn a_queue_gets_the_recovery_time_after_its_last_consumer_was_replaced() {
    let client = r#"[ -e failed ] && sleep 0.1; date > started
        while read -r next; do type=ok
        case $next in *probe*) ;; *dequeue*) mkdir failed && type=fail;; esac
        echo '{"type":"'$type'","value":null}'; done"#;
    let lines = "recovery = 2\npromises = { queue = 'total-queue' }
        workload_options = { queues = 1, dequeue = 0 }";
    let (folder, code, stderr) = run_with(client, lines, "-t 500ms -c 12");
    let changed = |name| folder.path().join(name).metadata().unwrap().modified().unwrap();
    let waited = changed("results/latest/history.jsonl").duration_since(changed("started"));
    assert!(code != Some(1) || waited.unwrap().as_millis() > 1900, "{stderr}");
    assert!(folder.path().join("failed").exists(), "{stderr}");
}

#[test]
fn debug_output_is_no_outage() {
    let client = r#"while read -r next; do case $next in *probe*) ;; *) echo debug;; esac
        echo '{"type":"ok","value":null}'; done"#;
    let (_folder, code, stderr) = run_with(client, "recovery = 0.5", "-t 300ms");
    assert_eq!(code, Some(2), "{stderr}");
}

/// If the harmless operation fails too, the database is the reason why the client exits.
#[test]
fn a_client_that_crashes_is_no_outage() {
    for (is_served, expected) in [("true", 2), ("[ ! -e down ]", 1)] {
        let client = format!(
            r#"{is_served} && read -r first || exit; echo '{{"type":"ok","value":null}}'
            read -r second; : > down"#
        );
        let (_folder, code, stderr) = run_with(&client, "recovery = 1", "-t 300ms -c 1");
        assert_eq!(code, Some(expected), "{stderr}");
    }
}

#[test]
fn a_redrive_does_not_hide_that_dequeues_fail() {
    let client = r#"while read -r line; do case $line in
        *probe*|*redrive*) echo '{"type":"ok","value":null}';;
        *dequeue*) echo '{"type":"fail"}';;
        *) echo '{"type":"info"}';;
    esac; done"#;
    let lines = "recovery = 1\npromises = { queue = 'total-queue' }";
    let options = "-t 300ms -c 1 --workload-opt dead-letters=1";
    let (folder, _, stderr) = run_with(client, lines, options);
    let verdict = fs::read_to_string(folder.path().join("results/latest/verdict.json")).unwrap();
    assert!(verdict.contains("unavailable"), "{verdict} {stderr}");
}

#[test]
fn a_script_that_is_removed_is_no_outage() {
    let client = r#"read -r first; echo '{"type":"ok","value":null}'; read -r next && rm "$0""#;
    let (folder, code, stderr) = run_with(client, "recovery = 1", "-t 300ms -c 1");
    let verdict = fs::read_to_string(folder.path().join("results/latest/verdict.json")).unwrap();
    assert!(code == Some(2) && verdict.contains("client.sh was removed"), "{verdict} {stderr}");
}

#[test]
fn a_file_that_start_removes_is_not_missed() {
    let folder = tempfile::tempdir().unwrap();
    let file = "start = '[ -f stale.lock ] && /bin/rm stale.lock; exec sleep 999'
        ready = '! test -e stale.lock'
        client = 'exec sh client.sh'\nworkload_options = { write = 0, cas = 0 }";
    for (name, text) in [("a.toml", file), ("client.sh", ALWAYS_OK), ("stale.lock", "")] {
        fs::write(folder.path().join(name), text).unwrap();
    }
    // The node may run as another user.
    let script = "chmod 777 .; exec \"$0\" run a.toml -n 1 -t 300ms --nemesis none";
    let mut shell = Command::new("sh");
    shell.args(["-c", script, env!("CARGO_BIN_EXE_quorate")]).current_dir(&folder);
    let ran = shell.output().unwrap();
    let verdict = fs::read_to_string(folder.path().join("results/latest/verdict.json"));
    assert!(verdict.is_ok_and(|it| !it.contains("was removed")), "{ran:?}");
}

/// Each process serves one operation and then refuses everything, as if it had stayed connected to
/// a node that no longer leads.
#[test]
fn the_final_phase_replaces_processes_that_refuse_everything() {
    let (folder, ..) = run(r#"read -r first; echo '{"type":"ok","value":null}'
        read -r second; case $second in
            *read*) echo '{"type":"ok","value":null}';;
            *) echo '{"type":"fail"}';;
        esac
        while read -r next; do echo '{"type":"fail"}'; done"#);
    let history = fs::read_to_string(folder.path().join("results/latest/history.jsonl")).unwrap();
    let end = history.lines().last().unwrap();
    assert!(end.contains(r#""f":"run-ended","value":null"#), "{end}");
}

/// Each process learns the leader from a refusal. One final read fails, so all are replaced.
#[test]
fn a_new_process_may_fail_its_first_operation() {
    let client = r#"read -r first; echo '{"type":"fail"}'
        while read -r next; do type=ok
        case $next in *read*) mkdir failed && type=fail;; esac
        echo '{"type":"'$type'","value":null}'; done"#;
    let lines = "recovery = 2\nworkload_options = { read = 0, cas = 0, readers = 0, keys = 1 }";
    let (folder, _, stderr) = run_with(client, lines, "-t 500ms -c 2");
    let history = fs::read_to_string(folder.path().join("results/latest/history.jsonl")).unwrap();
    assert!(history.contains(r#""type":"ok","f":"read""#), "{stderr}");
}

#[test]
fn a_client_that_exits_after_a_refusal_has_not_crashed() {
    let client = r#"while read -r next; do
        [ -e down ] && echo '{"type":"fail","error":"connection refused"}' && exec sleep DELAY
        case $next in *probe*) ;; *) : > down;; esac
        echo '{"type":"ok","value":null}'; done"#;
    for delay in ["0", "0.3"] {
        let client = client.replace("DELAY", delay);
        let (_folder, code, stderr) = run_with(&client, "recovery = 1", "-t 300ms -c 1");
        assert_eq!(code, Some(1), "{delay}: {stderr}");
    }
}

/// Only new processes work, and there are more old ones than the final phase has attempts.
#[test]
fn old_processes_do_not_use_up_the_recovery_time() {
    let client = r#"[ -e moved ] && type=ok || type=fail
        read -r first; echo '{"type":"ok","value":null}'
        while read -r next; do : > moved; echo '{"type":"'$type'","value":null}'; done"#;
    let lines = "recovery = 2\nworkload_options = { write = 0, cas = 0, keys = 1 }";
    let (folder, ..) = run_with(client, lines, "-t 100ms --concurrency 30");
    let history = fs::read_to_string(folder.path().join("results/latest/history.jsonl")).unwrap();
    assert!(history.contains(r#""f":"run-ended","value":null"#), "{history}");
}

/// The same for a watch that begins. Old processes are those that were started before the first.
#[test]
fn old_processes_do_not_get_the_final_watches() {
    let client = r#"[ -e results/moved ] && type=ok || type=fail
        while read -r next; do value=${next##*:}; case $next in
            *'"put"'*) echo '{"type":"ok","value":[1,'${value%?}']}';;
            *) grep -q final-phase results/latest/history.jsonl && : > results/moved
                echo '{"type":"'$type'","value":[]}';;
        esac; done"#;
    let lines = "promises = { watch = 'reliable-watch' }\nstart = 'sleep 1000'\nready = 'true'
        workload_options = { watchers = 1 }";
    let (folder, _, stderr) =
        run_with(client, lines, "-t 100ms -n 1 -c 30 --nemesis none --recovery 2s");
    let history = fs::read_to_string(folder.path().join("results/latest/history.jsonl")).unwrap();
    assert!(history.contains(r#""type":"ok","f":"watch""#), "{stderr}");
}

/// The first process that gets a `put` refuses all of them.
#[test]
fn a_process_that_refuses_puts_is_replaced() {
    let client = r#"while read -r next; do
        value=${next##*:}; value=${value%?}
        case $next in *'[["'*) [ "$type" ] || { mkdir results/stale && type=fail || type=ok; };; esac
        case $next in *'"put"'*) value="[1,$value]";; *) value=[];; esac
        echo '{"type":"'${type:-ok}'","value":'$value'}'; done"#;
    let lines = "promises = { watch = 'reliable-watch' }\nstart = 'sleep 1000'\nready = 'true'";
    let options = "-t 2s -n 1 -c 2 --nemesis none --recovery 2s";
    let (folder, _, stderr) = run_with(client, lines, options);
    let history = fs::read_to_string(folder.path().join("results/latest/history.jsonl")).unwrap();
    // On a busy machine, too few may fail for the load to continue.
    let recovers = history.contains(r#""type":"ok","f":"put""#);
    assert_eq!(recovers, history.contains("load-continued"), "{stderr}");
}

/// Each process sees only its own writes. One final read fails, so all of them are replaced.
#[test]
fn a_new_process_is_a_new_session() {
    let client = r#"while read -r next; do
        key=${next#*'"key":"'}; key=${key%%'"'*}; key=${key##*-}; value=${next##*:}; type=ok
        case $next in
            *'"write"'*) eval "v_$key=${value%?}";;
            *probe*) ;;
            *) if mkdir failed; then type=fail; else sleep 0.05; fi;;
        esac
        eval "value=\${v_$key:-null}"; echo '{"type":"'$type'","value":'$value'}'; done"#;
    let lines = "promises = { register = 'causal' }
        workload_options = { read = 0, cas = 0, keys = 12 }";
    let (folder, code, stderr) = run_with(client, lines, "-t 1s -c 3");
    assert!(code == Some(0) && folder.path().join("failed").exists(), "{code:?} {stderr}");
}

/// Each process sees only its own appends. One of them breaks down at a poll after an append.
#[test]
fn a_new_process_is_a_new_session_of_a_list() {
    for end in ["exit", r#"echo '{"type":"info"}'; continue"#] {
        let client = r#"while read -r next; do
            key=${next#*'"key":"'}; key=${key%%'"'*}; key=${key##*-}; value=${next##*:}
            eval "all=\$v_$key"
            case $next in
                *'"send"'*) eval "v_$key=$all,[$((at+=1)),${value%?}]"; value=null;;
                *) if [ "$all" ] && mkdir failed; then END; fi; value="[${all#,}]";;
            esac
            echo '{"type":"ok","value":'$value'}'; done"#;
        let lines = "promises = { list = 'causal' }\nworkload_options = { keys = 1 }";
        let (folder, code, stderr) = run_with(&client.replace("END", end), lines, "-t 1s -c 1");
        let history = fs::read_to_string(folder.path().join("results/latest/history.jsonl"));
        assert!(history.unwrap().contains(r#""type":"info","f":"read""#), "{stderr}");
        assert_ne!(code, Some(1), "{stderr}");
    }
}

/// The node is down until the load ends, so each client has met a process that could not start.
#[test]
fn failures_during_a_fault_do_not_count_after_it() {
    let client = r#"while read -r next; do
        flock -n -s results/latest/nodes/n1/data/up true && exit
        echo '{"type":"ok","value":null}'; done"#;
    let lines = "start = 'exec flock {data}/up sleep 999'\nready = '! flock -n -s {data}/up true'
        workload_options = { write = 0, cas = 0, keys = 1 }";
    let options = "-t 2s -c 3 --nemesis kill --nemesis-interval 1500ms --seed 5";
    let (folder, ..) = run_with(client, lines, options);
    let history = fs::read_to_string(folder.path().join("results/latest/history.jsonl")).unwrap();
    let (main, last) = history.split_once("final-phase").unwrap();
    assert!(main.contains("client-failed") && !last.contains("client-failed"), "{history}");
}

#[test]
fn a_service_that_stores_nothing_is_not_valid() {
    let lines = "promises = { wr = 'read-uncommitted' }";
    for (answer, why) in [("fail", "no transaction that writes"), ("ok", "no change became")] {
        let client = format!(
            r#"while read -r next; do case $next in *'"w"'*) type={answer};; *) type=ok;; esac
            echo "{{\"type\":\"$type\",\"value\":${{next##*:}}"; done"#
        );
        let (folder, code, _) =
            run_with(&client, lines, "-w wr -t 2s --workload-opt max-txn-length=1");
        let verdict =
            fs::read_to_string(folder.path().join("results/latest/verdict.json")).unwrap();
        assert!(code == Some(2) && verdict.contains(why), "{verdict}");
        let mut quorate = Command::new(env!("CARGO_BIN_EXE_quorate"));
        let compared = quorate.args(["compare", "results/latest", "--format", "json"]);
        let compared = compared.current_dir(&folder).output().unwrap().stdout;
        assert!(String::from_utf8_lossy(&compared).contains(why));
    }
}

#[test]
fn workloads_that_would_meet_old_data_need_start() {
    for (promise, options) in [
        ("watch = 'reliable-watch'", "-w watch"),
        ("g-counter = 'counter'", "-w g-counter --workload-opt keys=0"),
    ] {
        let (_folder, code, stderr) = run_with("", &format!("promises.{promise}"), options);
        assert!(code == Some(254) && stderr.contains("`start`"), "{stderr}");
    }
}

#[test]
fn a_client_process_cannot_subscribe() {
    let client = r#"while read -r next; do echo '{"type":"ok","value":[]}'; done"#;
    let options = "-w log -t 1s --workload-opt subscribe=1";
    let (_folder, code, stderr) = run_with(client, "promises.log = 'log'", options);
    assert!(code == Some(254) && stderr.contains("remove `subscribe=1`"), "{stderr}");
}

/// The node starts only once, and its clients are refused after its second attempt.
#[test]
fn a_database_that_needs_a_person_to_recover_is_not_invalid() {
    let client = r#"while read -r next; do
        [ -e results/latest/nodes/n1/data/stuck ] && type=fail || type=ok
        echo '{"type":"'$type'","value":null}'; done"#;
    let lines = "start = 'cd {data}; [ ! -e up ] || exec touch stuck; touch up; exec sleep 999'
        recovery = 0.3
        manual_recovery = 'call the operator at redis://:hunter2@db'
        workload_options = { write = 0, cas = 0 }";
    let (folder, code, stderr) =
        run_with(client, lines, "-t 300ms --nemesis kill --nemesis-interval 100ms --seed 1");
    assert_eq!(code, Some(2), "{stderr}");
    let verdict = fs::read_to_string(folder.path().join("results/latest/verdict.json")).unwrap();
    assert!(verdict.contains("to recover: call the operator"), "{verdict}");
    assert!(!(verdict + &stderr).contains("hunter2"));
}

/// The client removes the folder in which Quorate must open the log of the node for its restart.
#[test]
fn a_node_that_quorate_cannot_restart_is_not_blamed() {
    let client = r#"rm -rf results/latest/nodes/n1
        while read -r next; do echo '{"type":"ok","value":null}'; done"#;
    let lines = "start = 'exec sleep 999'\nworkload_options = { write = 0, cas = 0 }";
    let (_folder, code, stderr) =
        run_with(client, lines, "-t 300ms --nemesis kill --nemesis-interval 100ms --seed 1");
    assert!(code == Some(2) && stderr.contains("cannot write the log"), "{code:?} {stderr}");
}

#[test]
fn ready_is_also_run_for_nodes_that_quorate_does_not_start() {
    let (_folder, code, stderr) = run_with("", "ready = 'no-such-program'", "-t 1s");
    assert!(code == Some(254) && stderr.contains("`ready` failed on n1"), "{stderr}");
}

#[test]
fn ready_timeout_decides_how_long_bootstrap_may_run() {
    let (_folder, code, stderr) =
        run_with("", "bootstrap = 'sleep 999'\nready_timeout = 0.2", "-t 1s");
    assert!(code == Some(254) && stderr.contains("did not end within 100ms"), "{stderr}");
}

/// The command takes longer than Quorate waits for the statuses of nodes.
#[test]
fn a_fault_waits_for_a_slow_leader_command() {
    let client = r#"while read -r next; do echo '{"type":"ok","value":null}'; done"#;
    let lines = "start = 'exec sleep 999'\nleader = 'sleep 2.1'
        workload_options = { write = 0, cas = 0 }";
    let options = "-t 300ms -c 1 --nemesis pause --nemesis-aim leader --nemesis-interval 200ms";
    let (folder, ..) = run_with(client, lines, &format!("{options} --seed 1"));
    let history = fs::read_to_string(folder.path().join("results/latest/history.jsonl")).unwrap();
    assert!(history.contains(r#""f":"pause","value":["n1"]"#), "{history}");
}

/// A build replaces the file of the program in the same way.
#[cfg(target_os = "linux")]
#[test]
fn commands_still_run_when_the_file_of_quorate_is_gone() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let (program, file) = (folder.path().join("quorate"), folder.path().join("a.toml"));
    fs::hard_link(env!("CARGO_BIN_EXE_quorate"), &program).unwrap();
    fs::write(file, "client = 'c'\nsetup = 'rm quorate'\nready = 'echo it ran; exit 127'").unwrap();
    let ran = Command::new(&program).args(["run", "a.toml"]).current_dir(&folder).output().unwrap();
    let stderr = String::from_utf8_lossy(&ran.stderr);
    assert!(!program.exists() && stderr.contains("it ran"), "{stderr}");
}

#[test]
fn a_copy_of_a_single_server_may_get_replicas() {
    let text = known::find("redis").unwrap().text;
    for (line, fits) in [("max_nodes = 1", false), ("max_nodes = 3", true), ("nodes = 2", true)] {
        let text = text.replace("max_nodes = 1", line);
        let mut file = TargetFile::parse(&text, Path::new("a.toml")).unwrap();
        assert_eq!(file.move_to(Site::Ssh { hosts: Vec::new() }, 3).is_ok(), fits, "{line}");
    }
}

#[test]
fn a_target_file_limits_its_number_of_nodes() {
    for (options, is_refused) in [("-n 2", false), ("-n 3", true)] {
        let (_folder, _, stderr) = run_with("", "max_nodes = 2\nsetup = 'exit 1'", options);
        assert_eq!(stderr.contains("a.toml starts up to 2 nodes"), is_refused, "{stderr}");
    }
}

#[test]
fn a_node_without_a_client_must_serve_before_the_run() {
    let lines = "nodes = 2\nnode.n2.client = 'no-such-client'";
    let (_folder, _, stderr) = run_with(ALWAYS_OK, lines, "-c 1 -t 1s");
    assert!(stderr.contains("the client of n2 does not work"), "{stderr}");
}

/// One client of `postgres-replica`, for example, reads the replica only in the final phase.
#[test]
fn a_run_warns_of_nodes_without_a_client() {
    for (options, warns) in [("-c 1 -t 1s >&2", true), ("-c 2 -t 1s >&2", false)] {
        let (_folder, _, output) = run_with(ALWAYS_OK, "nodes = 2", options);
        assert_eq!(output.contains("fewer clients than nodes"), warns, "{output}");
    }
}

#[test]
fn known_single_servers_are_limited_to_one_node_except_in_containers() {
    for known in known::ALL {
        let mut file = known.file().unwrap();
        if file.nodes == 1 {
            assert_eq!(file.max_nodes, Some(1), "{}", known.name);
            file.move_to(Site::Compose { file: String::new(), services: Vec::new() }, 3).unwrap();
            assert_eq!(file.max_nodes, None, "{}", known.name);
        }
    }
}

#[test]
fn containers_have_no_options_that_only_the_start_of_a_node_uses() {
    let mut file = known::find("zookeeper").unwrap().file().unwrap();
    file.move_to(Site::Compose { file: String::new(), services: Vec::new() }, 3).unwrap();
    assert_eq!(file.options.into_keys().collect::<Vec<_>>(), ["model", "reads"]);
}

#[test]
fn an_option_with_a_list_has_only_these_values_even_in_containers() {
    let mut file = known::find("zookeeper").unwrap().file().unwrap();
    file.move_to(Site::Compose { file: String::new(), services: Vec::new() }, 3).unwrap();
    let with = |value: &str| file.with_options(&[("reads".to_owned(), value.to_owned())].into());
    assert_eq!(file.options["reads"], "plain");
    assert_eq!(with("write").unwrap()["reads"], "write");
    let error = with("writes").unwrap_err();
    assert!(error.contains("`reads` has no value `writes`; did you mean `write`?"), "{error}");
    for (list, is_valid) in [("[1, true, 'a']", true), ("[]", false), ("[1, [2]]", false)] {
        let text = format!("client = 'c'\noptions.mode = {list}");
        assert_eq!(TargetFile::parse(&text, Path::new("a.toml")).is_ok(), is_valid, "{list}");
    }
}

#[test]
fn a_misspelt_option_is_refused_in_the_url_of_any_node() {
    let lines = "node.n1.client = 'etcd://{ip}'\nnode.n3.client = 'etcd://{ip}?balast=1'";
    let (_folder, _, stderr) = run_with("", lines, "--nodes 3");
    assert!(stderr.contains("has no option `balast`"), "{stderr}");
}

/// The values are refused before a node starts, so the databases need not be installed.
#[test]
fn an_unknown_value_of_an_option_does_not_select_another_mode() {
    let folder = tempfile::tempdir().unwrap();
    for (target, option, why) in [
        ("antietcd", "compare=values", "Available: revision, value"),
        ("galera", "snapshot=yes", "Available: OFF, ON"),
        ("mariadb", "snapshot=yes", "Available: OFF, ON"),
        ("nats", "replicas=3", "use --target-opt replicas=1"),
        ("openldap", "elements=entry", "Available: entries, values"),
        ("patroni", "cancel=1s", "seconds without a unit"),
        ("patroni", "sync=off", "Available: true, false"),
        ("patroni", "sync=true", "one node needs"),
        ("postgres-replica", "isolation=serializable", "Available: repeatable-read"),
        ("tarantool", "wait=1s", "seconds without a unit"),
        ("tarantool", "reads=confirm", "Available: confirmed, plain"),
        ("zookeeper", "reads=writes", "Available: plain, sync, write"),
        ("zookeeper", "sync=off", "Available: yes, no"),
    ] {
        let mut quorate = Command::new(env!("CARGO_BIN_EXE_quorate"));
        quorate.args(["run", target, "-n", "1", "--nemesis", "none", "--target-opt", option]);
        let ran = quorate.current_dir(&folder).output().unwrap();
        assert!(String::from_utf8_lossy(&ran.stderr).contains(why), "{ran:?}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn the_example_services_do_not_run_as_unconnected_copies() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["outbox", "payments"] {
        let file = format!("{}/../examples/{name}/{name}.toml", env!("CARGO_MANIFEST_DIR"));
        let mut quorate = Command::new(env!("CARGO_BIN_EXE_quorate"));
        quorate.args(["run", &file, "-n", "2", "--nemesis", "none"]);
        let ran = quorate.current_dir(&folder).output().unwrap();
        assert!(String::from_utf8_lossy(&ran.stderr).contains("use --nodes 1"), "{ran:?}");
    }
}

#[test]
fn a_question_mark_in_a_password_does_not_begin_the_options() {
    let (_folder, _, stderr) = run_with("", "node.n1.client = 'etcd://me:a?s3cret@{ip}'", "-t 1s");
    assert!(stderr.contains("is not a URL") && !stderr.contains("s3cret"), "{stderr}");
}

#[test]
fn an_api_key_from_the_variable_is_not_also_sent_as_a_password() {
    let folder = tempfile::tempdir().unwrap();
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/?api_key=$QUORATE_PASSWORD", server.local_addr().unwrap());
    let mut quorate = Command::new(env!("CARGO_BIN_EXE_quorate"));
    quorate.args(["run", &url, "--timeout", "1s"]).env("QUORATE_PASSWORD", "s3cret");
    quorate.current_dir(&folder).output().unwrap();
    // The first request still waits to be accepted.
    server.set_nonblocking(true).unwrap();
    let mut request = String::new();
    server.accept().unwrap().0.read_to_string(&mut request).unwrap();
    assert!(request.contains("api_key=s3cret") && !request.contains("Basic"), "{request}");
}

/// Any command may contain a password. This one prints its arguments and those of its supervisor.
#[test]
fn commands_are_not_visible_as_arguments() {
    let lines = "setup = ': -ps3cret; cat /proc/$$/cmdline /proc/$PPID/cmdline; false'";
    let (_folder, _, stderr) = run_with("", lines, "-t 1s");
    assert!(stderr.contains("supervise") && !stderr.contains("s3cret"), "{stderr}");
}

#[test]
fn a_list_of_passwords_is_refused_without_showing_it() {
    let (_folder, code, stderr) = run_with("", "options.password = ['s3cret', 'b']", "-t 1s");
    assert_eq!(code, Some(254), "{stderr}");
    assert!(stderr.contains("`password`") && !stderr.contains("s3cret"), "{stderr}");
    assert!(stderr.contains("give it one value, or rename it"), "{stderr}");
}

#[test]
fn a_password_that_looks_like_a_port_and_a_path_is_hidden_and_refused() {
    for (url, password) in [("postgres://a:*@h/d", "12/pw"), ("mysql://a:*@h:1", "p@x/1")] {
        let shown = secret::hide(&url.replace('*', password));
        assert_eq!(shown, url.replace('*', secret::MARK));
        let error = secret::reveal_url(&shown, true).unwrap_err();
        assert!(error.contains("`/` as %2F") && !error.contains(password), "{error}");
    }
    for text in ["mysql://h:1/d?user=a@b", "redis://h:1/0,ssh:me@h", "docker://h:1/db@sha256:1"] {
        assert_eq!(secret::hide(text), text);
    }
}

#[test]
fn a_password_in_base64_may_begin_like_a_port_and_a_path() {
    assert_eq!(secret::hide("mysql://b:7/Zq+x==@h:1/d"), "mysql://b:$QUORATE_PASSWORD@h:1/d");
    let compared = "mysql://h:1/d:user=a@b";
    assert_eq!(secret::hide(compared), compared);
}

#[test]
fn passwords_that_nodes_and_clients_print_are_masked() {
    let client = r#"read -r first; echo '{"type":"ok","value":null}'; echo "$PASSWORD" >&2
        read -r second; echo '{"type":"fail","error":["login",{"with":"'$PASSWORD'"}]}'
        read -r third; echo "$PASSWORD"; exit"#;
    let lines = "setup = 'echo {token}'\nrecovery = 0.1
        cleanup = 'echo {token} | tee -a results/latest/clients.log; false'
        start = 'echo {token}; exec sleep 999'\noptions = { token = 'none' }";
    let client = format!("PASSWORD=s3cret; {client}");
    let (folder, _, stderr) =
        run_with(&client, lines, "-t 200ms -c 1 --nemesis none --target-opt token=s3cret");
    let read = |name| fs::read_to_string(folder.path().join("results/latest").join(name)).unwrap();
    let logs = ["nodes/n1/setup.log", "nodes/n1/stdout.log", "nodes/n1/cleanup.log", "clients.log"];
    for text in logs.into_iter().chain(["history.jsonl"]).map(read).chain([stderr]) {
        assert!(text.contains("$QUORATE_PASSWORD") && !text.contains("s3cret"), "{text}");
    }
}

#[test]
fn a_run_is_not_repeated_without_the_password_of_its_option() {
    let lines = "start = 'exec sleep 999'\noptions = { token = 'none' }";
    let (_, code, stderr) = run_with("exit", lines, "-t 1s --target-opt 'token=$QUORATE_PASSWORD'");
    assert!(
        code == Some(254) && stderr.contains("the hidden value of token is missing"),
        "{stderr}"
    );
}

#[test]
fn a_password_in_a_query_ends_only_at_the_next_parameter() {
    for password in ["a,b", "a;b", "a'b"] {
        let shown = secret::hide(&format!("http://h/?token={password}&x=1"));
        assert_eq!(shown, "http://h/?token=$QUORATE_PASSWORD&x=1");
        assert_eq!(secret::hide(&shown), shown);
        let line = r#"client = "http://h/?token=*""#;
        assert_eq!(secret::hide(&line.replace('*', password)), line.replace('*', secret::MARK));
    }
}

#[test]
fn compared_targets_cannot_differ_in_a_password() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("a.toml"), "client = 'c {token}'\noptions.token = 'on'").unwrap();
    for (second, is_refused) in [("off", true), ("on", false)] {
        let mut quorate = Command::new(env!("CARGO_BIN_EXE_quorate"));
        quorate.args(["compare", "--targets", &format!("a.toml:token=on,a.toml:token={second}")]);
        let ran = quorate.current_dir(&folder).output().unwrap();
        let stderr = String::from_utf8_lossy(&ran.stderr);
        assert_eq!(stderr.contains("has different values"), is_refused, "{stderr}");
    }
}

#[test]
fn a_running_server_keeps_its_keys_in_a_comparison() {
    let folder = tempfile::tempdir().unwrap();
    let both = "client = 'exec sh client.sh'\npromises.g-counter = 'counter'\n";
    let own = "start = 'sleep 1000'\nready = 'true'\nworkload_options.keys = 0";
    let client = ALWAYS_OK.replace("null", "0");
    for (name, text) in
        [("a.toml", &*format!("{both}{own}")), ("b.toml", both), ("client.sh", &client)]
    {
        fs::write(folder.path().join(name), text).unwrap();
    }
    let args = "compare --targets a.toml,b.toml -n 1 -t 100ms --nemesis none --recovery 500ms";
    let mut quorate = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let ran = quorate.args(args.split(' ')).current_dir(&folder).output().unwrap();
    let plan = fs::read_to_string(folder.path().join("results/latest/plan.json")).unwrap();
    assert!(plan.contains("b.toml") && !plan.contains(r#""keys""#), "{plan} {ran:?}");
}

#[test]
fn an_error_in_a_later_run_does_not_hide_a_violation() {
    let client = r#"[ ! -e used ] || exit 127
        while read -r next; do : > used; echo '{"type":"ok","value":-1}'; done"#;
    let (_folder, code, stderr) = run_with(client, "", "-t 300ms -c 1 --repeat 2 --all");
    assert!(code == Some(1) && stderr.contains("does not work"), "{code:?} {stderr}");
}

#[test]
fn the_port_of_a_node_may_contain_its_number() {
    let lines = "start = 'exec python3 -m http.server -b {ip} 3170{number}'\nready_timeout = 20
        node.n1.client = 'exec sh client.sh {ip}:3170{number}'";
    let (_folder, _, stderr) = run_with(ALWAYS_OK, lines, "-n 1 -t 100ms --nemesis none");
    assert!(stderr.contains("1 node ready"), "{stderr}");
}

#[test]
fn a_url_cannot_run_the_workloads_of_maelstrom() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("a.toml"), "client = 'http://h'\npromises.g-set = 'set'").unwrap();
    let mut quorate = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let ran = quorate.args(["run", "a.toml"]).current_dir(&folder).output().unwrap();
    assert!(String::from_utf8_lossy(&ran.stderr).contains("of `quorate maelstrom`"), "{ran:?}");
}
