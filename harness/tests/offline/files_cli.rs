//! Tests the files that the command line reads and writes: compressed files, pipes, links,
//! incomplete runs, and texts with control characters.

use crate::binary::{command, expect, quorate};
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::Value;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Output, Stdio};

/// Two pairs of lines: a write, and a read that no write explains.
const STALE: [&str; 4] = [
    r#"{"time":1,"process":0,"type":"invoke","f":"write","value":1}"#,
    r#"{"time":2,"process":0,"type":"ok","f":"write","value":1}"#,
    r#"{"time":3,"process":1,"type":"invoke","f":"read","value":null}"#,
    r#"{"time":4,"process":1,"type":"ok","f":"read","value":7}"#,
];

fn lines(lines: &[&str]) -> String {
    lines.iter().flat_map(|line| [*line, "\n"]).collect()
}

fn packed(text: &str) -> Vec<u8> {
    let mut packer = GzEncoder::new(Vec::new(), Compression::fast());
    packer.write_all(text.as_bytes()).unwrap();
    packer.finish().unwrap()
}

/// Asserts the exit code and returns stderr.
#[track_caller]
fn complaint(output: &Output, code: i32) -> String {
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(code), "{stderr}");
    stderr
}

#[test]
fn a_storm_may_follow_a_cleanup_and_read_old_data() {
    let event = |ms: u64, process: &str, kind: &str, f: &str| {
        let time = ms * 1_000_000;
        format!(r#"{{"time":{time},"process":{process},"type":"{kind}","f":"{f}","value":7}}"#)
            + "\n"
    };
    let mut text = String::new();
    let faults = [(0, "stop-partition"), (4000, "start-partition"), (5000, "stop-partition")];
    for ms in (0..22_000).step_by(20) {
        if let Some((_, f)) = faults.iter().find(|it| it.0 == ms) {
            text += &event(ms, "\"nemesis\"", "info", f);
        }
        text += &event(ms, &ms.to_string(), "invoke", "read");
        text += &event(ms, &ms.to_string(), if ms < 4000 { "ok" } else { "info" }, "read");
    }
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("storm.jsonl"), text).unwrap();
    expect(&quorate(folder.path(), &["check", "storm.jsonl", "--workload", "storm"]), 1);
}

/// Creates a folder with `bad.jsonl`, an invalid history.
fn bench() -> tempfile::TempDir {
    let bench = tempfile::tempdir().unwrap();
    fs::write(bench.path().join("bad.jsonl"), lines(&STALE)).unwrap();
    bench
}

fn with_stdin(folder: &Path, args: &[&str], text: &str) -> Output {
    let mut child = command(folder, args)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
    child.wait_with_output().unwrap()
}

#[test]
fn all_members_of_a_gzip_file_are_read() {
    let bench = bench();
    let whole = [packed(&lines(&STALE[..2])), packed(&lines(&STALE[2..]))].concat();
    let write = |name: &str, bytes: &[u8]| fs::write(bench.path().join(name), bytes).unwrap();
    write("whole.jsonl.gz", &whole);
    let text = expect(&quorate(bench.path(), &["check", "whole.jsonl.gz"]), 1);
    assert!(text.contains("2 operations"), "{text}");
    write("garbage.jsonl.gz", &[&whole, &b"not packed"[..]].concat());
    let garbage = quorate(bench.path(), &["check", "garbage.jsonl.gz"]);
    assert!(complaint(&garbage, 254).contains("unexpected data after"));
    write("cut.jsonl.gz", &whole[..whole.len() - 6]);
    assert!(
        complaint(&quorate(bench.path(), &["check", "cut.jsonl.gz"]), 254).contains("truncated")
    );
}

#[test]
fn output_is_compressed_if_the_file_name_ends_in_gz() {
    let bench = bench();
    let convert = ["convert", "bad.jsonl", "bad.edn.gz"];
    expect(&quorate(bench.path(), &convert), 0);
    let bytes = fs::read(bench.path().join("bad.edn.gz")).unwrap();
    assert!(bytes.starts_with(&[0x1f, 0x8b]));
    expect(&quorate(bench.path(), &["check", "bad.edn.gz"]), 1);
}

#[test]
fn stdin_is_read() {
    let bench = bench();
    let text = lines(&STALE);
    for args in [&["check", "-"][..], &["check", "-", "--from", "jsonl"]] {
        expect(&with_stdin(bench.path(), args, &text), 1);
    }
    let edn = expect(&with_stdin(bench.path(), &["convert", "-", "-", "--to", "edn"], &text), 0);
    assert!(edn.starts_with("{:type :invoke"), "{edn}");
    // The format is detected. A history with only completions is read twice.
    expect(&with_stdin(bench.path(), &["check", "-"], &edn), 1);
    let alone = r#"{"time":1,"process":0,"type":"ok","f":"txn","value":[["append","x",1]]}"#;
    expect(&with_stdin(bench.path(), &["check", "-"], &format!("{alone}\n")), 0);
    let shown = with_stdin(bench.path(), &["show", "-", "--f", "read", "--format", "json"], &text);
    assert_eq!(expect(&shown, 0).lines().count(), 2);
    let compared = with_stdin(bench.path(), &["compare", "-", "bad.jsonl"], &text);
    assert!(expect(&compared, 0).contains("stdin"));
    let page = with_stdin(bench.path(), &["compare", "-", "--html", "-"], &text);
    assert!(expect(&page, 0).contains("<table") && !bench.path().join("-").exists());
}

#[test]
fn the_output_of_grep_is_read_and_its_line_numbers_show_gaps() {
    let bench = bench();
    expect(&quorate(bench.path(), &["convert", "bad.jsonl", "bad.edn"]), 0);
    expect(&quorate(bench.path(), &["convert", "bad.jsonl", "bad.log"]), 0);
    // Without its write, the last read looks as if nobody had written its value.
    let write = lines(&STALE[..2]).replace(":1}", ":7}").replace("\"time\":1,", "\"time\":2,");
    fs::write(bench.path().join("good.jsonl"), lines(&STALE[..2]) + &write + &lines(&STALE[2..]))
        .unwrap();
    expect(&quorate(bench.path(), &["convert", "good.jsonl", "good.log"]), 0);
    for (options, code) in [
        ("-Hn . good.log", 0),
        ("-n -e 1$ -e read good.log", 2),
        ("-n . bad.jsonl", 1),
        ("-nv ok.*:1} good.jsonl", 0),
        ("-Hn . bad.edn", 1),
        ("-n . bad.log", 1),
        ("-n -A1 invoke good.jsonl", 0),
        ("-n -e :1} -e read good.jsonl", 2),
        ("-A1 -e invoke.*:1} -e null good.jsonl", 2),
    ] {
        let grep = Command::new("grep").args(options.split(' ')).current_dir(&bench).output();
        let text = String::from_utf8(grep.unwrap().stdout).unwrap();
        expect(&with_stdin(bench.path(), &["check", "-"], &text), code);
    }
}

#[test]
fn a_completion_after_a_gap_may_belong_to_a_later_operation() {
    let text = "{:index 0 :type :invoke :f :txn :value [[:append 0 1]] :process 0}
                {:index 3 :type :fail :f :txn :value [[:append 0 2] [:r 0 nil]] :process 0}
                {:index 4 :type :invoke :f :txn :value [[:r 0 nil]] :process 1}
                {:index 5 :type :ok :f :txn :value [[:r 0 [1]]] :process 1}";
    expect(&with_stdin(bench().path(), &["check", "-"], text), 2);
}

#[test]
fn completions_that_hide_their_arguments_are_undecided() {
    let bench = bench();
    let text = "0 :ok :acquire 2\n0 :ok :release nil\n0 :ok :acquire 1\n";
    let converted =
        expect(&with_stdin(bench.path(), &["convert", "-", "-", "--to", "edn"], text), 0);
    for text in [text, &converted] {
        let printed = expect(&with_stdin(bench.path(), &["check", "-"], text), 2);
        assert!(printed.contains("lacks its invocation"), "{printed}");
    }
}

#[test]
fn parts_of_a_valid_history_are_not_misread() {
    let bench = bench();
    let sessions = "w(1,1,0,0)\nr(1,2,0,1)\nw(1,2,1,2)\n";
    let show = with_stdin(bench.path(), &["show", "-", "--process=0", "--format=json"], sessions);
    let session = expect(&show, 0);
    let tuples = "0 :invoke :write [1 1]\n0 :ok :write [1 1]\n0 :ok :write [2 5]\n\
                  0 :invoke :read [1 nil]\n0 :ok :read [1 1]\n";
    let failed = "1 :fail :write nil\n0 :invoke :write 1\n0 :ok :write 1\n";
    let unpaired = "{:type :invoke :f :inc :value 1}\n{:type :ok :f :inc :value 2}\n";
    let indented = "0 :invoke :write 1\n0 :ok :write 1\n2 :invoke :read nil\n\
                    2 :fail :read nil timeout\n  1 :invoke :read nil\n  1 :ok :read nil\n";
    let cases = [(session.as_str(), 2), (tuples, 0), (failed, 0), (unpaired, 254), (indented, 1)];
    let summary = "0 :invoke :write 1\n0 :ok :write 1\nINFO jepsen.core - Results:\n  1 ok\n";
    let set = "# set\ninsert 1 1 2\ncontains_true 1 3 4\nremove 1 5 6\ncontains_false 1 7 8\n";
    let aligned = "10 invoke write 1\n10 ok write 1\n 9 invoke read nil\n 9 ok read nil\n";
    let queue = "# set of calls\nenq 1 1 2\ndeq 1 3 4\n";
    let no_read = "0 :ok :write [1 5]\n0 :ok :write [2 6]\n0 :ok :cas [2 [6 8]]\n";
    let marked = "{:index 0 :process 0 :type :ok :f :write :value 1 :excerpt true}\n\
                  {:index 2 :process 0 :type :ok :f :read :value 1}\n";
    let more = [(summary, 0), (set, 0), (aligned, 1), (queue, 0), (no_read, 2), (marked, 0)];
    let commands = "0 :invoke :enqueue [:insert 1]\n0 :ok :enqueue [:insert 1]\n\
                    0 :invoke :drain nil\n0 :ok :drain [[:insert 1]]\n";
    for (text, code) in cases.into_iter().chain(more).chain([(commands, 0)]) {
        expect(&with_stdin(bench.path(), &["check", "-"], text), code);
    }
}

#[test]
fn the_spelling_of_other_tools_causes_no_false_verdict() {
    let (bench, json) = (bench(), lines(&STALE).replace('7', "1"));
    let log = "0 :invoke :write 1\n0 :ok :write 1\n2 :invoke :read nil\n2 :ok :read 1\n";
    for (spelled, code) in [
        (json.replace('}', r#","node":1}"#), 0),
        (json.replace('}', r#","node":1}"#).replace("time", "at"), 0),
        (json.replace('{', "\u{feff}{"), 0),
        (json.replace('{', "a.jsonl:\u{feff}{"), 0),
        (log.replace('2', "\u{feff}2"), 0),
        (log.replacen('1', "#object[A 0x5 a]", 2).replace('1', "#object[A 0x6 a]"), 2),
    ] {
        expect(&with_stdin(bench.path(), &["check", "-"], &spelled), code);
    }
    let locks = "0 :ok :lock [:a nil]\n0 :ok :lock [:b nil]\n";
    expect(&with_stdin(bench.path(), &["check", "-", "--model=mutex"], locks), 2);
}

#[test]
fn a_completion_is_shown_with_the_key_of_its_invocation() {
    let text = lines(&STALE).replace(r#""invoke""#, r#""invoke","key":"a""#);
    let show = with_stdin(bench().path(), &["show", "-", "--type=ok", "--format=json"], &text);
    assert_eq!(expect(&show, 0).matches(r#""key":"a""#).count(), 2);
}

#[test]
fn a_selection_of_a_file_that_cannot_be_sorted_is_unknown_too() {
    let line = |(process, key, step, time): (u32, &str, &str, &str)| {
        let op = format!(":process {process} :f :txn :key :{key} :value [{step}]");
        format!("{{:type :invoke {op} :time {time}}}\n{{:type :ok {op} :time {time}}}\n")
    };
    for read in ["[:r 1 nil]", "[:r 1 [1]]"] {
        let ops = [(0, "a", "[:append 1 1]", "5"), (1, "a", read, "7")];
        let others = [(2, "b", "[:r 1 nil]", "1"), (2, "b", "[:r 1 nil]", "nil")];
        let text = ops.map(line).concat() + &others.map(line).concat();
        let show = with_stdin(bench().path(), &["show", "-", "--key=a", "--format=json"], &text);
        let printed = expect(&with_stdin(bench().path(), &["check", "-"], &expect(&show, 0)), 2);
        assert!(printed.contains("Give each line a time"), "{printed}");
    }
}

#[test]
fn a_variant_keeps_its_name_beside_weaker_models() {
    let text = "0 :invoke :write 1\n0 :info :write 1\n1 :invoke :read nil\n1 :ok :read nil\n\
                1 :invoke :read nil\n1 :ok :read 1\n";
    let args = ["check", "-", "--variant=strict", "-m", "linearizable", "-m", "sequential"];
    let printed = expect(&with_stdin(bench().path(), &args, text), 1);
    assert!(printed.contains("is not strict-linearizable"), "{printed}");
    let printed = expect(&with_stdin(bench().path(), &args, &lines(&STALE).replace('7', "1")), 0);
    assert!(printed.contains("is sequential and strict-linearizable"), "{printed}");
    let plain = quorate(bench().path(), &[&["check", "bad.jsonl"], &args[3..]].concat());
    assert!(expect(&plain, 1).contains("is not linearizable or sequential"));
}

#[test]
fn a_concatenated_file_may_lack_a_completion() {
    let line = |(index, time, process, kind): (u32, u32, u32, &str)| {
        let place = format!(":index {index} :time {time} :process {process}");
        format!("{{{place} :type :{kind} :f :write :value {process}}}\n")
    };
    for (next, code) in [(2, 0), (1, 254)] {
        let first = [(0, 1, 0, "invoke"), (next, 5, 0, "invoke"), (next + 1, 6, 0, "ok")];
        let text =
            first.map(line).concat() + &[(0, 2, 1, "invoke"), (1, 3, 1, "ok")].map(line).concat();
        expect(&with_stdin(bench().path(), &["check", "-"], &text), code);
    }
}

#[test]
fn a_folder_of_jepsen_is_converted_but_not_overwritten() {
    let bench = bench();
    fs::create_dir(bench.path().join("store")).unwrap();
    expect(&quorate(bench.path(), &["convert", "bad.jsonl", "store/history.edn"]), 0);
    expect(&quorate(bench.path(), &["convert", "store", "again.jsonl"]), 0);
    expect(&quorate(bench.path(), &["check", "again.jsonl"]), 1);
    symlink("store", bench.path().join("latest")).unwrap();
    expect(&quorate(bench.path(), &["convert", ".", "again.jsonl"]), 0);
    let same = quorate(bench.path(), &["convert", "store", "store/history.edn"]);
    assert!(complaint(&same, 254).contains("the same file"));
}

#[test]
fn a_log_behind_the_device_of_stdout_is_not_replaced() {
    let bench = bench();
    let script = r#"echo before >log; "$0" check bad.jsonl --html /dev/stdout >>log; cat log"#;
    let mut shell = Command::new("sh");
    shell.args(["-c", script, env!("CARGO_BIN_EXE_quorate")]).current_dir(bench.path());
    let log = expect(&shell.output().unwrap(), 0);
    assert!(log.starts_with("before\n") && log.contains("</html>"));
}

#[test]
fn side_outputs_do_not_change_the_result() {
    let bench = bench();
    let shell = |script: &str, code| {
        let mut shell = Command::new("sh");
        shell.args(["-c", script, env!("CARGO_BIN_EXE_quorate")]).current_dir(bench.path());
        expect(&shell.output().unwrap(), code)
    };
    let minimal = shell(r#""$0" check bad.jsonl --minimal /dev/stderr 2>log >out; cat log"#, 0);
    assert!(minimal.contains("\n{\"index\":0,"), "{minimal}");
    let minimal = shell(r#""$0" check bad.jsonl --minimal /dev/stdout"#, 1);
    assert!(minimal.lines().all(|line| line.starts_with('{')), "{minimal}");
    let junit = shell(r#""$0" run null -t 50ms -q --junit /dev/stderr 2>log >out; cat log"#, 0);
    assert_eq!(junit.matches("<testsuites").count(), 1, "{junit}");
    let log = shell(r#"echo a >log; "$0" check bad.jsonl --dot /dev/fd/3 3>>log >out; cat log"#, 0);
    assert!(log.starts_with("a\n") && log.contains("digraph"), "{log}");
    shell(r#""$0" check bad.jsonl --html no/such/file"#, 254);
    shell(r#"GITHUB_STEP_SUMMARY=no/such/file "$0" run null -t 50ms -q"#, 0);
    shell(r#""$0" hunt raft-kv --seeds 1 --results bad.jsonl/results"#, 254);
    shell(r#""$0" node raft-kv --id n1 --data d --members n2,n3"#, 254);
}

#[test]
fn a_minimal_history_of_a_lock_names_the_clients_that_held_it_together() {
    let events = "0 :invoke :acquire nil\n0 :ok :acquire nil\n2 :invoke :acquire nil\n\
                  1 :invoke :acquire nil\n0 :invoke :release nil\n0 :ok :release nil\n\
                  1 :ok :acquire nil\n2 :ok :acquire nil\n";
    let check = ["check", "-", "--model", "lock", "--minimal", "-"];
    let minimal = expect(&with_stdin(bench().path(), &check, events), 1);
    assert!(minimal.lines().count() == 4 && !minimal.contains(r#""process":0"#), "{minimal}");
}

#[test]
fn endless_input_does_not_exhaust_the_memory() {
    let bench = bench();
    symlink("/dev/zero", bench.path().join("endless.edn")).unwrap();
    for (name, byte) in [("zeros.jsonl.gz", 0), ("lines.jsonl.gz", b'\n')] {
        let line = vec![byte; 1 << 16];
        let packed = File::create(bench.path().join(name)).unwrap();
        let mut packed = GzEncoder::new(packed, Compression::default());
        (0..2_000).for_each(|_| packed.write_all(&line).unwrap());
        packed.finish().unwrap();
    }
    for (args, why) in [
        (&["check", "zeros.jsonl.gz", "--from", "jsonl"][..], "64 MiB without a line break"),
        (&["check", "lines.jsonl.gz", "--from", "jsonl"], "longer than 64 MiB"),
        (&["check", "/dev/zero"], "unknown history format"),
        (&["check", "endless.edn"], "64 MiB without a line break"),
        (&["convert", "/dev/zero", "out.edn", "--from", "jsonl"], "64 MiB without a line break"),
    ] {
        let text = complaint(&quorate(bench.path(), args), 254);
        assert!(text.contains(why), "{args:?}: {text}");
    }
}

#[test]
fn a_full_disk_fails_the_command_but_a_closed_pipe_does_not() {
    let bench = bench();
    let full = || Stdio::from(File::options().write(true).open("/dev/full").unwrap());
    for args in [
        &["check", "-q", "bad.jsonl"][..],
        &["check", "-q", "bad.jsonl", "--format", "json"],
        &["convert", "bad.jsonl", "-", "--to", "edn"],
        &["show", "bad.jsonl"],
        &["compare", "bad.jsonl"],
        &["list"],
        &["--help"],
    ] {
        let ran = command(bench.path(), args).stdout(full()).output().unwrap();
        assert!(complaint(&ran, 255).contains("cannot write to stdout"), "{args:?}");
    }
    for (args, code) in [(&["check", "-q", "bad.jsonl"][..], 1), (&["list"], 0)] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let ran = command(bench.path(), args).stdout(writer).output().unwrap();
        assert_eq!(complaint(&ran, code), "", "{args:?}");
    }
}

#[test]
fn the_list_of_workloads_explains_their_options() {
    let text = expect(&quorate(bench().path(), &["list", "workloads"]), 0);
    let line = text.lines().find(|line| line.contains("accounts=8")).unwrap();
    assert!(line.ends_with("  number of accounts"), "{line}");
    assert!(text.contains("--workload-opt keys=10"), "{text}");
}

/// Simulates a run and returns its folder.
fn run(bench: &Path) -> std::path::PathBuf {
    let sim = ["sim", "raft-kv", "--seed", "1", "-t", "500ms", "--nemesis", "none", "-q"];
    expect(&quorate(bench, &sim), 0);
    bench.join("results/latest").canonicalize().unwrap()
}

#[test]
fn a_history_gets_a_report_but_not_in_place_of_that_of_a_run() {
    let bench = bench();
    let run = run(bench.path());
    fs::copy(run.join("history.jsonl"), bench.path().join("mine.jsonl")).unwrap();
    assert!(expect(&quorate(bench.path(), &["report", "mine.jsonl"]), 0).contains("report.html"));
    let page = fs::read_to_string(bench.path().join("report.html")).unwrap();
    assert!(page.contains("This history"));
    let weak = "sim raft-kv -w append --target-opt isolation=read-committed -t 2 --nemesis none";
    expect(&quorate(bench.path(), &weak.split(' ').collect::<Vec<_>>()), 0);
    expect(&quorate(bench.path(), &["report", "results/latest/history.jsonl"]), 0);
    let page = fs::read_to_string(bench.path().join("report.html")).unwrap();
    assert!(page.contains("This history satisfies"), "the plan says what to check");
    expect(&quorate(&run, &["report", bench.path().join("mine.jsonl").to_str().unwrap()]), 254);
}

#[test]
fn files_of_a_run_are_replaced_and_links_are_not_followed() {
    let bench = bench();
    let run = run(bench.path());
    let elsewhere = bench.path().join("elsewhere");
    fs::write(&elsewhere, "mine").unwrap();
    fs::remove_file(run.join("report.html")).unwrap();
    symlink(&elsewhere, run.join("report.html")).unwrap();
    expect(&quorate(bench.path(), &["report", "results/latest"]), 0);
    assert_eq!(fs::read_to_string(&elsewhere).unwrap(), "mine");
    assert!(fs::read_to_string(run.join("report.html")).unwrap().starts_with("<!DOCTYPE"));
    let parts = fs::read_dir(&run).unwrap().flatten();
    assert!(!parts.into_iter().any(|entry| entry.file_name().to_string_lossy().contains(".part")));
}

#[test]
fn a_history_without_a_run_has_a_report() {
    let bench = bench();
    let args = ["check", "bad.jsonl", "--html", "report.html"];
    expect(&quorate(bench.path(), &args), 1);
    let page = fs::read_to_string(bench.path().join("report.html")).unwrap();
    assert!(page.starts_with("<!DOCTYPE") && page.contains("This history shows"));
    assert!(!page.contains("Run this command"), "there is no run");
}

#[test]
fn control_characters_in_a_history_do_not_reach_the_terminal() {
    let bench = bench();
    let evil = r"\u001b]0;pwn\u0007\u202e\u009b2J";
    let text = lines(&STALE).replace(r#""f":"#, &format!(r#""node":"{evil}","key":"{evil}","f":"#));
    fs::write(bench.path().join("evil.jsonl"), &text).unwrap();
    fs::write(bench.path().join("f.jsonl"), text.replace(r#""read"#, &format!("\"{evil}")))
        .unwrap();
    let hidden = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
    for (args, code) in [
        (&["check", "evil.jsonl"][..], 1),
        (&["check", "evil.jsonl", "--format", "json"], 1),
        (&["show", "evil.jsonl", "--around", "2"], 0),
        (&["show", "evil.jsonl", "--around", "2", "--format", "json"], 0),
        (&["check", "f.jsonl"], 254),
        (&["check", "\u{1b}[2Jnowhere"], 254),
    ] {
        let ran = quorate(bench.path(), args);
        assert_eq!(ran.status.code(), Some(code), "{args:?}");
        for out in [&ran.stdout, &ran.stderr] {
            let text = std::str::from_utf8(out).unwrap();
            assert!(!text.contains(hidden), "{args:?}: {text:?}");
        }
        let text = [ran.stdout, ran.stderr].concat();
        let text = String::from_utf8_lossy(&text).to_lowercase();
        assert!(text.contains("\\u{1b}") || text.contains("\\u001b"), "{args:?}: {text}");
    }
}

#[test]
fn an_incomplete_run_is_checked_and_missing_files_are_reported() {
    let bench = bench();
    let run = run(bench.path());
    let history = run.join("history.jsonl");
    let text = fs::read_to_string(&history).unwrap();
    fs::write(&history, &text[..text.len() - 20]).unwrap();
    let json = ["check", "results/latest", "--format", "json"];
    let ran = quorate(bench.path(), &json);
    let verdict: Value = serde_json::from_str(&expect(&ran, 2)).unwrap();
    assert!(verdict["notes"][0].as_str().unwrap().contains("cut off"), "{}", verdict["notes"]);
    assert!(complaint(&ran, 2).contains("cut off"));
    for args in
        [["show", "results/latest"], ["report", "results/latest"], ["compare", "results/latest"]]
    {
        assert!(complaint(&quorate(bench.path(), &args), 0).contains("cut off"), "{args:?}");
    }
    assert!(fs::read_to_string(run.join("report.html")).unwrap().contains("cut off"));
    let alone = history.to_str().unwrap();
    assert!(complaint(&quorate(bench.path(), &["check", alone]), 254).contains("cut off"));
    // Only a truncated line is skipped; a complete one that is invalid is an error.
    fs::write(&history, format!("{text}{{\"index\":}}\n")).unwrap();
    complaint(&quorate(bench.path(), &json), 254);

    fs::write(&history, &text).unwrap();
    let plan = run.join("plan.json");
    let planned = fs::read_to_string(&plan).unwrap();
    fs::write(&plan, &planned[..planned.len() / 2]).unwrap();
    for path in ["results/latest", alone] {
        let ran = quorate(bench.path(), &["check", path]);
        assert!(complaint(&ran, 0).contains("not a plan"), "{path}");
    }
    fs::remove_file(&plan).unwrap();
    let ran = quorate(bench.path(), &["check", "results/latest"]);
    assert!(complaint(&ran, 0).contains("no such file"));
    assert!(expect(&ran, 0).contains("plan.json"));
}

#[test]
fn recovery_is_not_checked_without_a_final_phase() {
    let bench = bench();
    let text = expect(&quorate(bench.path(), &["check", "bad.jsonl"]), 1);
    let line = text.lines().find(|line| line.trim().starts_with("recovery")).unwrap();
    assert!(line.ends_with("does not say when faults ended"), "{line}");
    run(bench.path());
    let text = expect(&quorate(bench.path(), &["check", "results/latest"]), 0);
    let line = text.lines().find(|line| line.trim().starts_with("recovery")).unwrap();
    assert!(line.trim_end().ends_with("valid"), "{line}");
}

#[test]
fn conversions_replace_existing_files_but_not_their_input() {
    let bench = bench();
    let at = |name: &str| bench.path().join(name);
    // A pipe remains a pipe.
    let made = Command::new("mkfifo").arg(at("pipe.edn")).status().unwrap();
    assert!(made.success());
    let pipe = at("pipe.edn");
    let reader = std::thread::spawn(move || {
        let mut text = String::new();
        File::open(pipe).unwrap().read_to_string(&mut text).unwrap();
        text
    });
    expect(&quorate(bench.path(), &["convert", "bad.jsonl", "pipe.edn"]), 0);
    assert_eq!(reader.join().unwrap().lines().count(), 4);
    assert!(!fs::metadata(at("pipe.edn")).unwrap().is_file());
    // A link remains a link, whether its target exists or not.
    fs::write(at("file.edn"), "").unwrap();
    symlink("file.edn", at("link.edn")).unwrap();
    symlink("new.edn", at("dangling.edn")).unwrap();
    for (name, target) in [("link.edn", "file.edn"), ("dangling.edn", "new.edn")] {
        expect(&quorate(bench.path(), &["convert", "bad.jsonl", name]), 0);
        assert!(at(name).is_symlink());
        assert_eq!(fs::read_to_string(at(target)).unwrap().lines().count(), 4);
    }
    symlink("bad.jsonl", at("again.jsonl")).unwrap();
    for out in ["bad.jsonl", "./bad.jsonl", "again.jsonl"] {
        let ran = quorate(bench.path(), &["convert", "bad.jsonl", out, "--to", "edn"]);
        assert!(complaint(&ran, 254).contains("the same file"), "{out}");
    }
    assert_eq!(fs::read_to_string(at("bad.jsonl")).unwrap(), lines(&STALE));
}

#[test]
fn missing_paths_are_usage_errors() {
    let bench = bench();
    fs::write(bench.path().join("file"), "").unwrap();
    for args in [
        &["convert", "nowhere.jsonl", "x.edn"][..],
        &["convert", "bad.jsonl", "nowhere/x.edn"],
        &["convert", "bad.jsonl", ".", "--to", "edn"],
        &["compare", "bad.jsonl", "--html", "nowhere/c.html"],
        &["check", "bad.jsonl", "--minimal", "nowhere/m"],
        &["run", "null", "--nemesis", "none", "-t", "100ms", "--results", "file"],
        &["sim", "raft-kv", "-t", "100ms", "--results", "file/below"],
    ] {
        complaint(&quorate(bench.path(), args), 254);
    }
    // A full disk is not the user's mistake.
    let full = quorate(bench.path(), &["convert", "bad.jsonl", "/dev/full", "--to", "edn"]);
    complaint(&full, 255);
}

#[test]
fn interrupted_runs_are_reported_as_interrupted() {
    for signal in ["INT", "TERM"] {
        let bench = tempfile::tempdir().unwrap();
        let args = ["run", "null", "--nemesis", "none", "-t", "30s", "-r", "50"];
        let mut child = command(bench.path(), &args)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        // The first lines show that the run has begun.
        let mut stderr = child.stderr.take().unwrap();
        let mut text = Vec::new();
        while !String::from_utf8_lossy(&text).contains("no cluster to start") {
            let mut byte = [0];
            assert_eq!(stderr.read(&mut byte).unwrap(), 1, "{}", String::from_utf8_lossy(&text));
            text.push(byte[0]);
        }
        let pid = child.id().to_string();
        assert!(Command::new("kill").args(["-s", signal, &pid]).status().unwrap().success());
        let out = child.wait_with_output().unwrap();
        let text = String::from_utf8_lossy(&out.stdout).into_owned();
        assert!(text.contains("interrupted after 0.") && text.contains("s of 30 s"), "{text}");
        let line = text.lines().find(|line| line.trim().starts_with("recovery")).unwrap();
        assert!(line.ends_with("the run was interrupted"), "{line}");
        let verdict = fs::read(bench.path().join("results/latest/verdict.json")).unwrap();
        let verdict: Value = serde_json::from_slice(&verdict).unwrap();
        assert!(verdict["notes"][0].as_str().unwrap().starts_with("interrupted after"));
        let report = fs::read_to_string(bench.path().join("results/latest/report.html")).unwrap();
        assert!(report.contains("interrupted after"));
        let again = quorate(bench.path(), &["check", "results/latest"]);
        assert!(String::from_utf8_lossy(&again.stdout).contains("interrupted after"));
    }
}

#[test]
fn a_history_is_drawn_as_a_graph() {
    let bench = bench();
    let write =
        |name: &str, text: &[&str]| fs::write(bench.path().join(name), lines(text)).unwrap();
    let stale = expect(&quorate(bench.path(), &["check", "bad.jsonl", "--dot", "-"]), 1);
    assert!(stale.starts_with("digraph history {"), "{stale}");
    assert!(stale.contains(r#"label="7\nnever written\n1 read", color=red"#), "{stale}");

    let crash = STALE[1].replace("ok", "info");
    let missed = STALE[3].replace('7', "null");
    let again = STALE[2].replace(":3", ":5");
    let seen = STALE[3].replace(":4", ":6").replace('7', "1");
    write("late.jsonl", &[STALE[0], &crash, STALE[2], &missed, &again, &seen]);
    for (variant, code) in [("plain", 0), ("strict", 1)] {
        let args = ["check", "late.jsonl", "--variant", variant, "--dot", "-"];
        let graph = expect(&quorate(bench.path(), &args), code);
        assert_eq!(graph.contains("color=red"), code == 1, "{graph}");
    }

    write(
        "skew.jsonl",
        &[
            r#"{"time":1,"process":0,"type":"invoke","f":"txn","value":[["r","x",null],["w","a\"b",1]]}"#,
            r#"{"time":2,"process":1,"type":"invoke","f":"txn","value":[["r","a\"b",null],["w","x",2]]}"#,
            r#"{"time":3,"process":0,"type":"ok","f":"txn","value":[["r","x",null],["w","a\"b",1]]}"#,
            r#"{"time":4,"process":1,"type":"ok","f":"txn","value":[["r","a\"b",null],["w","x",2]]}"#,
        ],
    );
    let text = expect(&quorate(bench.path(), &["check", "skew.jsonl", "--dot", "skew.dot"]), 1);
    assert!(text.contains("2 operations"), "{text}");
    let skew = fs::read_to_string(bench.path().join("skew.dot")).unwrap();
    assert!(skew.contains(r#"t1 -> t0 [label="rw a\"b", color=red, fontcolor=red];"#), "{skew}");
    assert!(skew.contains(r#"t0 [label="client 0 (index 0)\nr x null\nw a\"b 1"];"#), "{skew}");

    let pop = STALE.map(|line| line.replace("read", "dequeue").replace("write", "enqueue"));
    write("queue.jsonl", &pop.each_ref().map(String::as_str));
    let queue = quorate(bench.path(), &["check", "queue.jsonl", "--dot", "queue.dot"]);
    assert!(complaint(&queue, 254).contains("--dot supports only transactions"));
}

#[test]
fn a_run_names_the_promises_that_it_does_not_test() {
    let folder = tempfile::tempdir().unwrap();
    let file = "client = \"true\"\npromises = { once = \"exactly-once\", feed = \"feed\" }\n";
    std::fs::write(folder.path().join("shop.toml"), file).unwrap();
    // The fault is not possible, so nothing starts.
    let output = quorate(folder.path(), &["run", "shop.toml", "--nemesis", "kill"]);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(stderr.contains("workload feed; choose another with --workload: once"), "{stderr}");
}

#[test]
fn a_report_of_etcd_is_checked_shown_and_converted() {
    let bench = bench();
    let folder = bench.path();
    let get = r#"{"Type":"range","Range":{"Start":"k"}}"#;
    let put = r#"{"Type":"txn","Txn":{"OperationsOnSuccess":[{"Type":"put-operation","Put":{"Key":"k"}}]}}"#;
    let nothing = r#"{"Range":{"Count":0},"Revision":1}"#;
    let add = |client: u8, input: &str, output: &str| {
        let path = folder.join(format!("report/client-{client}"));
        fs::create_dir_all(&path).unwrap();
        let times = format!(r#""ClientId":{client},"Call":{client}000,"Return":{client}500"#);
        let text = format!(r#"{{{times},"Input":{input},"Output":{output}}}"#);
        fs::write(path.join("operations.json"), text).unwrap();
    };
    add(1, get, nothing);
    add(2, put, r#"{"Txn":{"Results":[{}]},"Revision":2}"#);
    expect(&quorate(folder, &["check", "report"]), 0);
    assert!(complaint(&quorate(folder, &["check", "."]), 254).contains("./report"));
    assert!(complaint(&quorate(folder, &["convert", ".", "x.edn"]), 254).contains("./report"));
    add(3, get, nothing);
    let text = expect(&quorate(folder, &["check", "report", "--html", "report.html"]), 1);
    let page = fs::read_to_string(folder.join("report.html")).unwrap();
    assert!(text.contains("stale-revision") && page.contains("had reached revision 2"), "{text}");
    assert!(expect(&quorate(folder, &["show", "report", "--f", "put"]), 0).contains("revision"));
    expect(&quorate(folder, &["convert", "report", "report.jsonl"]), 0);
    expect(&quorate(folder, &["check", "report.jsonl"]), 1);
    add(3, get, &nothing.replace('1', "2"));
    let reads = expect(&quorate(folder, &["show", "report", "--f=range", "--format=json"]), 0);
    expect(&with_stdin(folder, &["check", "-"], &reads), 2);
    expect(&quorate(folder, &["check", "report", "--minimal", "small.jsonl"]), 1);
    assert!(expect(&quorate(folder, &["check", "small.jsonl"]), 1).contains("returned nothing"));
    std::os::unix::fs::symlink("gone", folder.join("report/client-4")).unwrap();
    assert!(complaint(&quorate(folder, &["check", "report"]), 254).contains("client-4"));
    fs::create_dir(folder.join("report/client-3/watch.json")).unwrap();
    let error = complaint(&quorate(folder, &["check", "report"]), 254);
    assert!(error.contains("client-3/watch.json: cannot be read"), "{error}");
}

#[test]
fn a_minimal_history_has_the_explanation_of_the_whole() {
    let check = |ops: &[(&str, &str)], options: &[&str], expected: &str| {
        let event = |kind: &str, (at, (f, value)): (usize, &(&str, &str))| {
            let input = if *f == "read" { "null" } else { *value };
            let (input, output) = value.split_once(" -> ").unwrap_or((input, *value));
            let value = if kind == "invoke" { input } else { output };
            let key = if *f == "place" { r#","key":"a""# } else { "" };
            format!(r#"{{"process":{at},"type":"{kind}","f":"{f}","value":{value}{key}}}"#)
        };
        let events: Vec<_> =
            ops.iter().enumerate().flat_map(|op| [event("invoke", op), event("ok", op)]).collect();
        let bench = bench();
        fs::write(bench.path().join("a"), events.join("\n")).unwrap();
        for [from, to] in [["a", "b"], ["b", "c"]] {
            let mut args = vec!["check", from, "--minimal", to, "--format", "json"];
            args.extend(options);
            let text = String::from_utf8(quorate(bench.path(), &args).stdout).unwrap();
            assert!(text.contains(expected), "{text}");
        }
    };
    let reads = ["[5,5]", "[5,5]", "[5,4]", "[5,3]"].map(|balances| ("read", balances));
    check(&reads, &["-w", "bank"], "instead of 10");
    check(&reads, &["-w", "bank", "--workload-opt", "total=1e1"], "instead of 10");
    check(&[("init", "null"), ("append", "1"), ("read", "[1,1]")], &[], "duplicate-elements");
    let rows = [("write", "1"), ("write", "2"), ("write", "3"), ("read", "[1,3]")];
    check(&rows, &[], "but not row 2");
    let set = [("read", "[9]"), ("add", "1"), ("add", "2"), ("read", "[9,2]")];
    check(&set, &["-w", "set"], "lost-element");
    let stale = [("txn", r#"[["w",1,1]]"#), ("txn", r#"[["r",1,null]]"#)];
    check(&stale, &["-m", "strict-serializable"], "T3 did not see T1's write");
    // Without its cause, the first value would be one of the eight that are explained.
    let (all, empty) = ("[1,2,3,4,5,6,7,8,9]", "--initial=[]");
    check(&[("write", "1"), ("read", all)], &["-w", "causal-reverse", empty], "saw row 9");
    check(&[("enqueue", "1"), ("drain", all)], &["-w", "queue", empty], "Message 9");
    let all = "[[1,1],[2,2],[3,3],[4,4],[5,5],[6,6],[7,7],[8,8],[9,9]]";
    let poll = format!(r#"[["poll"]] -> [["poll",{{"a":{all}}}]]"#);
    check(&[("send", r#"[["send","a",1]]"#), ("poll", &poll)], &["-w", "log", empty], "9 of log");
    let poll = format!("0 -> {all}");
    check(&[("append", r#"{"event":1}"#), ("poll", &poll)], &["-w", "feed"], "event 9, but");
    let put = |at: u8| format!(r#"[["a",{at}]] -> [{at},[["a",{at}]]]"#);
    let watch = ("watch", r#"5 -> [[5,[["a",5,5]]],[6,[["a",6,6]]],[7,[["a",7,7]]]]"#);
    let puts = [4, 7, 6].map(put);
    let ops =
        [("put", &*puts[0]), ("put", &puts[1]), ("put", &puts[2]), watch, ("put", "[] -> [7,[]]")];
    check(&ops, &["-w", "watch"], "change 5 of");
    let book = ("book", r#"{"orders":[[{"order":"a"},"refused"],[{"order":"b"},"refused"]]}"#);
    check(&[("place", r#""placed""#), book], &["-w", "orders"], r#""phantom-order": 1"#);
}

#[test]
fn a_compressed_file_of_a_folder_is_not_skipped() {
    for packed in ["T1.log.gz", "client-1/watch.json.xz"] {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("client-1")).unwrap();
        fs::write(folder.path().join(packed), "").unwrap();
        let refused = complaint(&quorate(folder.path(), &["check", "."]), 254);
        assert!(refused.contains(packed) && refused.contains("unpack"), "{refused}");
    }
}

#[test]
fn a_check_does_not_overwrite_its_history() {
    let (bench, file) = (bench(), "history.jsonl");
    fs::rename(bench.path().join("bad.jsonl"), bench.path().join(file)).unwrap();
    for (input, option) in [(file, "--minimal"), (file, "--html"), (".", "--dot")] {
        let same = quorate(bench.path(), &["check", input, option, file]);
        assert!(complaint(&same, 254).contains("the same file"));
    }
    complaint(&quorate(bench.path(), &["compare", file, "--html", file]), 254);
    fs::create_dir_all(bench.path().join("x/client-1")).unwrap();
    let parts = [("x", "x/T0.log"), ("x", "x/client-1/watch.json"), (".", "plan.json")];
    for (input, part) in [("-", file)].into_iter().chain(parts) {
        fs::write(bench.path().join(part), lines(&STALE)).unwrap();
        let stdin = File::open(bench.path().join(part)).unwrap();
        let same = command(bench.path(), &["check", input, "--dot", part]).stdin(stdin).output();
        assert!(complaint(&same.unwrap(), 254).contains("the same file"), "{part}");
    }
    fs::remove_file(bench.path().join("plan.json")).unwrap();
    let kept = quorate(bench.path(), &["convert", ".", "-", "--to", "jsonl"]);
    assert_eq!(expect(&kept, 0).lines().count(), STALE.len());
    let small = expect(&quorate(bench.path(), &["check", file, "--minimal", "-"]), 1);
    expect(&with_stdin(bench.path(), &["check", "-"], &small), 1);
    // The last line of a run that crashed is incomplete.
    fs::write(bench.path().join(file), lines(&STALE) + r#"{"time":9,"pro"#).unwrap();
    expect(&quorate(bench.path(), &["convert", ".", "crashed.edn"]), 0);
}

#[test]
fn a_comparison_allows_for_dirty_reads_as_a_check_does() {
    for (end, is_violated) in [("info", false), ("ok", true)] {
        let text = format!(
            "0 :invoke :txn []\n0 :{end} :txn [[:append 1 1] [:append 2 1]]\n\
             1 :invoke :txn []\n1 :ok :txn [[:append 1 2] [:append 2 2]]\n\
             2 :invoke :txn []\n2 :ok :txn [[:r 1 [1 2]] [:r 2 [2 1]]]\n"
        );
        let printed = expect(&with_stdin(bench().path(), &["compare", "-"], &text), 0);
        assert_eq!(printed.contains("not satisfy read-uncommitted"), is_violated, "{printed}");
    }
}
