//! Tests `quorate check --model` with histories in the formats of black-box isolation checkers.

use crate::binary;
use std::fs;
use std::path::Path;
use std::process::Output;

fn check(path: &Path, options: &[&str]) -> Output {
    let check = ["check", path.to_str().unwrap()];
    binary::quorate(Path::new("."), &[&check, options].concat())
}

/// Asserts the exit code and a part of the output.
#[track_caller]
fn expect(path: &Path, options: &[&str], code: i32, said: &str) {
    let output = check(path, options);
    let out = String::from_utf8_lossy(&output.stdout).into_owned();
    let err = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(code), "{options:?}\n{out}\n{err}");
    assert!(format!("{out}{err}").contains(said), "{options:?}: no `{said}` in\n{out}\n{err}");
}

/// Write skew: each transaction reads what the other one overwrites.
const SKEW: &str = "r(1,0,1,1)\nw(2,5,1,1)\nr(2,0,2,2)\nw(1,6,2,2)\n";

#[test]
fn each_model_has_its_own_verdict() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("skew.plume");
    fs::write(&path, SKEW).unwrap();
    expect(&path, &["--model", "serializable"], 1, "G2-item");
    expect(&path, &["--model", "snapshot-isolation"], 0, "valid");
    for weak in ["read-committed", "read-atomic", "causal"] {
        expect(&path, &["--model", weak], 0, "valid");
    }
    expect(&path, &["--model", "strict-serializable"], 1, "G2-item");
    expect(&path, &["--model", "strong-snapshot-isolation"], 2, "no real-time order");
    expect(&path, &[], 1, "strong-session-serializable");
    expect(&path, &["--model", "serialisable"], 254, "serializable");
    let verdict = verdict(&path, &["--model", "serializable"]);
    assert_eq!(verdict["valid"], false);
    assert_eq!(verdict["models"]["serializable"], false);
    assert_eq!(verdict["anomalies"][0]["ops"], serde_json::json!([1, 3]));
}

/// Writes a history of successive committed transactions, each with additional fields for its
/// last event.
fn committed(path: &Path, txns: &[(&str, &str)]) {
    let event = |kind: &str, (ops, more): &(&str, &str)| {
        format!(
            "{{\"time\":0,\"process\":0,\"type\":\"{kind}\",\"f\":\"txn\",\"value\":[{ops}]{more}}}\n"
        )
    };
    let text: String =
        txns.iter().map(|txn| event("invoke", &(txn.0, "")) + &event("ok", txn)).collect();
    fs::write(path, text).unwrap();
}

#[test]
fn predicate_reads_are_recognized_by_their_operations() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("rows.jsonl");
    let rows = [(r#"["insert","x",4]"#, ""), (r#"["rp",["=",4],{}],["r","x",4]"#, "")];
    committed(&path, &rows);
    for options in [&["--workload", "closed-predicate"][..], &[], &["--anomaly", "G-single"]] {
        expect(&path, options, 1, "rp [\"=\",4] {}, r x 4");
    }
    expect(&path, &["--model", "read-committed"], 0, "valid");
    expect(&path, &["--workload", "wr"], 2, "is malformed");
    let verdict = verdict(&path, &[]);
    assert_eq!(verdict["anomaly_types"], serde_json::json!(["G-single"]));
    assert_eq!(verdict["checkers"]["transactions"]["workload"], "closed-predicate");
}

#[test]
fn without_time_the_verdict_is_unknown() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("valid.jsonl");
    for (workload, ops) in [
        ("append", [r#"["append","x",1]"#, r#"["r","x",[1]]"#]),
        ("wr", [r#"["w","x",1]"#, r#"["r","x",1]"#]),
        ("closed-predicate", [r#"["insert","x",1]"#, r#"["rp",true,{"x":1}]"#]),
    ] {
        committed(&path, &[(ops[0], ""), (ops[1], "")]);
        expect(&path, &["--workload", workload], 0, "valid");
        expect(
            &path,
            &["--workload", workload, "--timeout", "0s"],
            2,
            "The check reached its time limit",
        );
    }
}

#[test]
fn causal_lists_may_have_linearizable_keys() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("lists.edn");
    let txn = |process: u32, step: &str| {
        let event = |kind| format!("{{:process {process} :type :{kind} :f :txn :value [{step}]}}");
        event("invoke") + &event("ok")
    };
    for (seen, code) in [("[1]", 0), ("[]", 1)] {
        fs::write(&path, txn(0, "[:append 1 1]") + &txn(1, &format!("[:r 1 {seen}]"))).unwrap();
        expect(&path, &["-m", "causal"], 0, "VALID");
        expect(&path, &["-m", "causal", "--linearizable-keys"], code, "VALID");
        expect(&path, &["-m", "causal", "-m", "read-committed"], 254, "together with");
    }
}

#[test]
fn a_given_order_of_transactions_is_used() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ordered.jsonl");
    let first = (r#"["r","x",null],["w","y",2]"#, r#","place":2"#);
    let second = (r#"["w","x",3],["w","y",4]"#, r#","place":1"#);
    committed(&path, &[first, second]);
    let model = ["--model", "serializable"];
    expect(&path, &model, 0, "valid");
    let ordered = [&model[..], &["--transaction-order", "place"]].concat();
    expect(&path, &ordered, 1, "in the given order");
    for place in [r#","place":9223372036854775808"#, r#","place":1.5"#] {
        committed(&path, &[(first.0, place), second]);
        expect(&path, &ordered, 1, "INVALID");
    }
    let missing = [&model[..], &["--transaction-order", "position"]].concat();
    expect(
        &path,
        &missing,
        2,
        "No committed transaction has a number in an extra field `position`",
    );
}

#[test]
fn a_folder_of_logs_is_one_history() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = Vec::new();
    for (tag, numbers) in [(b'S', vec![1_i64]), (b'W', vec![7, 1, 1]), (b'C', vec![1])] {
        log.push(tag);
        for n in numbers {
            log.extend(n.to_be_bytes());
        }
    }
    fs::write(folder.path().join("T1.log"), &log).unwrap();
    fs::write(folder.path().join("T2.log"), []).unwrap();
    expect(folder.path(), &["--model", "serializable"], 0, "valid");
    log.push(b'?');
    fs::write(folder.path().join("T1.log"), &log).unwrap();
    expect(folder.path(), &["--model", "serializable"], 254, "T1.log");
}

#[test]
fn single_operations_are_checked_for_sequential_consistency() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("stale.jsonl");
    let line = |process: u32, kind: &str, f: &str, value: &str| {
        format!(
            "{{\"time\":0,\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\
             \"key\":\"x\",\"value\":{value}}}\n"
        )
    };
    let write = line(0, "invoke", "write", "1") + &line(0, "ok", "write", "1");
    let read = |value| line(1, "invoke", "read", "null") + &line(1, "ok", "read", value);
    fs::write(&path, write.clone() + &read("null") + &read("1")).unwrap();
    expect(&path, &["--model", "sequential"], 0, "valid");
    expect(&path, &["--model", "linearizable"], 1, "");
    fs::write(&path, write + &read("1") + &read("null")).unwrap();
    expect(&path, &["--model", "sequential"], 1, "");
}

/// Writes a history of concurrent transactions, each by its own process, after some successive
/// ones by a single process.
fn concurrent(path: &Path, before: &[&str], txns: &[&str]) {
    let mut lines = Vec::new();
    let mut event = |process: usize, kind: &str, ops: &str| {
        let time = lines.len();
        lines.push(format!(
            "{{\"time\":{time},\"process\":{process},\"type\":\"{kind}\",\"f\":\"txn\",\"value\":[{ops}]}}\n"
        ));
    };
    for ops in before {
        event(0, "invoke", ops);
        event(0, "ok", ops);
    }
    for kind in ["invoke", "ok"] {
        for (at, ops) in txns.iter().enumerate() {
            event(at + 1, kind, ops);
        }
    }
    fs::write(path, lines.concat()).unwrap();
}

fn verdict(path: &Path, options: &[&str]) -> serde_json::Value {
    let output = check(path, &[&["--format", "json"], options].concat());
    serde_json::from_slice(&output.stdout).unwrap()
}

#[test]
fn a_name_with_two_meanings_says_when_it_ignores_sessions() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("forgetful.plume");
    fs::write(&path, "w(1,5,1,1)\nr(1,0,1,2)\n").unwrap();
    expect(&path, &["--model", "read-atomic"], 1, "read-atomic");
    let both = ["--model", "read-atomic", "--model", "cursor-stability"];
    expect(&path, &both, 0, "read-atomic ignores the order of each session");
    let mixed = ["--model", "linearizable", "--model", "cursor-stability"];
    expect(&path, &mixed, 254, "it is called `strict-serializable`");
}

#[test]
fn models_without_anomalies_are_checked_by_their_definition() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("fractured.jsonl");
    let (writer, reader) =
        (r#"["append","x",1],["append","y",1]"#, r#"["r","y",[1]],["r","x",[]]"#);
    concurrent(&path, &[], &[writer, reader]);
    for model in ["read-atomic", "causal-cerone", "parallel-snapshot-isolation", "prefix"] {
        expect(&path, &["--model", model], 1, "contradiction");
    }
    expect(&path, &["--model", "monotonic-view"], 1, "read skew");
    expect(&path, &["--model", "read-committed"], 0, "valid");
    let models = &verdict(&path, &["--model", "read-committed"])["models"];
    assert_eq!(models["read-atomic"], false);
    assert_eq!(models["monotonic-view"], false);
    assert_eq!(models["read-committed"], true);
    // Two readers disagree on the order of two writers, so their snapshots belong to different
    // orders.
    let path = folder.path().join("fork.jsonl");
    let readers = [r#"["r","x",[1]],["r","y",[]]"#, r#"["r","x",[]],["r","y",[1]]"#];
    let writers = [r#"["append","x",1]"#, r#"["append","y",1]"#];
    concurrent(&path, &[], &[&writers[..], &readers].concat());
    expect(&path, &["--model", "prefix"], 1, "contradiction");
    expect(&path, &["--model", "parallel-snapshot-isolation"], 0, "valid");
}

#[test]
fn models_of_registers_are_searched_where_rules_leave_the_order_open() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("skew.jsonl");
    let skew = [r#"["r","x",1],["w","y",4]"#, r#"["r","y",2],["w","x",3]"#];
    concurrent(&path, &[r#"["w","x",1],["w","y",2]"#], &skew);
    expect(&path, &[], 1, "G2-item");
    let models = &verdict(&path, &[])["models"];
    assert_eq!(models["serializable"], false);
    assert_eq!(models["strict-serializable"], false);
    expect(&path, &["--model", "repeatable-read"], 1, "G2-item");
    expect(&path, &["--model", "PL-3"], 1, "G2-item");
    for kept in ["prefix", "parallel-snapshot-isolation", "PL-2", "consistent-view"] {
        expect(&path, &["--model", kept], 0, "valid");
    }
    expect(&path, &["--model", "update-serializable"], 1, "G2-item");
    // No rule orders the versions, but each possible order has the anomaly.
    expect(&path, &["--workload", "wr"], 1, "G2-item");
    // Rules that leave the question open do not override the result of the search.
    let path = folder.path().join("right.jsonl");
    concurrent(&path, &[r#"["w","x",1]"#, r#"["w","x",2]"#], &[r#"["r","x",2]"#]);
    let models = &verdict(&path, &[])["models"];
    assert_eq!(models["strict-serializable"], true);
    assert_eq!(models["prefix"], true);
    // The read is stale only in real time.
    let path = folder.path().join("stale.jsonl");
    concurrent(&path, &[r#"["w","x",1]"#, r#"["w","x",2]"#], &[r#"["r","x",1]"#]);
    expect(&path, &[], 1, "-realtime");
    expect(&path, &["--model", "strong-session-serializable"], 0, "valid");
}

#[test]
fn histories_without_transactions_cannot_be_checked_for_isolation() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("queue.jsonl");
    let text = r#"{"time":0,"process":0,"type":"invoke","f":"enqueue","value":1}
{"time":1,"process":0,"type":"ok","f":"enqueue","value":1}
"#;
    fs::write(&path, text).unwrap();
    for workload in ["append", "wr", "mini-txn", "long-fork", "write-skew", "closed-predicate"] {
        expect(&path, &["--workload", workload], 254, "no transactions");
    }
    for workload in ["monotonic", "causal-reverse", "bank", "g2"] {
        expect(&path, &["--workload", workload], 2, "enqueue");
    }
}

#[test]
fn a_run_names_the_models_that_its_workload_can_check() {
    let folder = tempfile::tempdir().unwrap();
    for (workload, model) in [("monotonic", "serializable"), ("g2", "read-committed")] {
        let sim = ["sim", "shards", "-w", workload, "-t", "2", "--seed", "1", "--nemesis", "none"];
        binary::quorate(folder.path(), &sim);
        let run = folder.path().join("results/latest");
        expect(&run, &["--model", model], 254, "such as strict-serializable");
        expect(&run, &["--model", "strict-serializable"], 0, "valid");
    }
}

#[test]
fn a_refused_insert_does_not_hide_g2() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("g2.jsonl");
    let insert = |(row, result): (u8, bool)| {
        let begin = r#"{"time":0,"process":0,"f":"insert","key":1,"type":"#;
        format!("{begin}\"invoke\",\"value\":{row}}}\n{begin}\"ok\",\"value\":{result}}}\n")
    };
    fs::write(&path, [(5, true), (6, true), (7, false)].map(insert).concat()).unwrap();
    expect(&path, &["--workload", "g2"], 1, "G2");
}

#[test]
fn a_small_failing_history_is_written() {
    let folder = tempfile::tempdir().unwrap();
    let (path, small) = (folder.path().join("many.jsonl"), folder.path().join("small.jsonl"));
    let before: Vec<String> = (0..30).map(|n| format!(r#"["append","k",{n}]"#)).collect();
    let before: Vec<&str> = before.iter().map(String::as_str).collect();
    let skew = [r#"["r","x",[]],["append","y",4]"#, r#"["r","y",[]],["append","x",3]"#];
    let seen = r#"["r","x",[3]],["r","y",[4]]"#;
    concurrent(&path, &before, &[&skew[..], &[seen]].concat());
    let options = ["--model", "serializable", "--minimal", small.to_str().unwrap()];
    expect(&path, &options, 1, "events; the history still fails");
    expect(&small, &["--model", "serializable"], 1, "G2-item");
    assert!(fs::read_to_string(&small).unwrap().lines().count() <= 6);
    let none = ["--model", "read-committed", "--minimal", small.to_str().unwrap()];
    expect(&path, &none, 0, "no minimal history was written");
}

#[test]
fn a_small_history_loses_the_same_message_as_the_whole() {
    let folder = tempfile::tempdir().unwrap();
    let (path, small) = (folder.path().join("queue.edn"), folder.path().join("small.jsonl"));
    let ops = "enqueue 1 1; enqueue 2 2; enqueue 3 3; dequeue nil 1; drain nil [2]";
    fs::write(&path, ops.split("; ").flat_map(events).collect::<String>()).unwrap();
    expect(&path, &["--minimal", small.to_str().unwrap()], 1, "shrunk to 6 of");
    expect(&small, &[], 1, "Message 3");
}

#[test]
fn a_cas_that_writes_the_same_value_again_may_explain_a_late_read() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("again.edn");
    let client = |(number, ops): (usize, &str)| {
        let text: String = ops.split("; ").flat_map(events).collect();
        text.replace(":process 0", &format!(":process {number}"))
    };
    let clients = ["write 1 1; write 2 2", "cas [1,1] [1,1]", "read nil 2; read nil 1"];
    fs::write(&path, clients.into_iter().enumerate().map(client).collect::<String>()).unwrap();
    for (model, code) in [("causal", 2), ("PRAM", 2), ("sequential", 1)] {
        expect(&path, &["-m", model], code, model);
    }
}

#[test]
fn a_history_without_operations_is_unknown() {
    let folder = tempfile::tempdir().unwrap();
    let nemesis =
        "{\"time\":0,\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"kill\",\"value\":null}\n";
    for (name, text) in
        [("a.jsonl", ""), ("b.edn", "[]"), ("c.edn", "; none\n"), ("d.jsonl", nemesis)]
    {
        let path = folder.path().join(name);
        fs::write(&path, text).unwrap();
        for options in [
            &[][..],
            &["--workload", "register"],
            &["--workload", "append"],
            &["--workload", "set"],
            &["--workload", "bank"],
            &["--model", "serializable"],
            &["--model", "linearizable"],
            &["--model", "sequential"],
            &["--model", "queue"],
            &["--anomaly", "G1"],
            &["--variant", "durable"],
        ] {
            let object = options.is_empty()
                || ["linearizable", "queue"].iter().any(|name| options.contains(name))
                || options.contains(&"durable");
            if name == "d.jsonl" && object {
                expect(&path, options, 0, "VALID");
            } else {
                expect(&path, options, 2, "the history has no operations");
            }
        }
        expect(&path, &["--model", "serialisable"], 254, "serializable");
        expect(&path, &["--workload", "regster"], 254, "register");
    }
}

#[test]
fn conflicting_objects_and_inapplicable_models_are_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("queue.jsonl");
    let event = |kind: &str, f: &str, value: u8| {
        format!(
            "{{\"time\":0,\"process\":0,\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value}}}\n"
        )
    };
    let op = |f, value| event("invoke", f, value) + &event("ok", f, value);
    fs::write(&path, op("enqueue", 1) + &op("enqueue", 2) + &op("dequeue", 1)).unwrap();
    for names in [["linearizable", "queue"], ["queue", "linearizable"], ["queue", "queue"]] {
        let [one, other] = names;
        expect(&path, &["--model", one, "--model", other], 0, "intervals of items (1 key)");
    }
    for names in [["queue", "stack"], ["stack", "queue"]] {
        let [one, other] = names;
        expect(&path, &["--model", one, "--model", other], 254, "names two object types");
    }
    expect(&path, &["--model", "sequential"], 254, "is a model for single operations on registers");
    expect(&path, &["--model", "monotonic-reads"], 254, "other operations: dequeue, enqueue");
    expect(&path, &["--model", "queue", "--model", "sequential"], 254, "choose one of the two");
    expect(&path, &["--model", "qeue"], 254, "did you mean `queue`?");
    expect(&path, &["--staleness"], 0, "staleness applies only to registers, and this is a queue");
    let register = folder.path().join("register.jsonl");
    fs::write(&register, op("write", 1) + &event("invoke", "read", 1) + &event("ok", "read", 1))
        .unwrap();
    expect(&register, &["--workload", "register", "--staleness"], 0, "no stale read");
    expect(&path, &["--variant", "durable"], 0, "clients unknown number");
}

#[test]
fn the_initial_value_is_kept_when_events_are_sorted() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("clients.edn");
    let text = "{:time 3 :process 0 :type :invoke :f :write :value 1 :initial 7}
                {:time 4 :process 0 :type :ok :f :write :value 1}
                {:time 1 :process 1 :type :invoke :f :read}
                {:time 2 :process 1 :type :ok :f :read :value 7}";
    fs::write(&path, text).unwrap();
    expect(&path, &[], 0, "valid");
}

#[test]
fn concatenated_files_may_have_late_lines_ties_and_no_invocations() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("clients.edn");
    let late = "11 0 invoke write 1; 10 1 invoke read nil; 20 0 ok write 1; 21 1 ok read 1; \
                90 0 invoke write 2; 91 0 ok write 2; 30 2 invoke read nil; 40 2 ok read 1";
    let reads = "3 1 ok read nil; 5 1 ok read nil; 6 1 ok read nil";
    for (code, events) in [
        (0, late.to_owned()),
        (0, format!("5 0 ok write 1; {reads}")),
        (1, format!("4 0 ok write 1; {reads}")),
        (2, format!("5 0 ok write 1; 7 0 ok read 1; {reads}")),
    ] {
        let line = |event: &str| {
            let names = [":time ", " :process ", " :type :", " :f :", " :value "];
            let fields = names.iter().zip(event.split(' ')).flat_map(|(name, it)| [*name, it]);
            format!("{{{}}}\n", fields.collect::<String>())
        };
        fs::write(&path, events.split("; ").map(line).collect::<String>()).unwrap();
        expect(&path, &[], code, "sorted by time");
    }
    let part = |op| {
        events(op).concat().replace(":invoke", ":invoke :index 0").replace(":ok", ":ok :index 1")
    };
    let text = part("write 1 1") + &part("read nil nil").replace("s 0", "s 1");
    fs::write(&path, text.replace('}', " :time 5}")).unwrap();
    expect(&path, &[], 2, "");
}

#[test]
fn the_events_of_the_first_client_are_an_excerpt() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("client.edn");
    let text = [events("write 1 1"), events("read nil 7")].concat().concat();
    fs::write(&path, text.replace("7}", "7 :index 9}")).unwrap();
    expect(&path, &[], 2, "excerpt");
    expect(&path, &["--initial", "null"], 1, "INVALID");
    // Another client may have taken the item.
    let text = [events("enqueue 1 1"), events("dequeue nil nil")].concat().concat();
    fs::write(&path, text.replace(":ok :f :dequeue", ":ok :index 9 :f :dequeue")).unwrap();
    expect(&path, &[], 2, "excerpt");
    // Neither a key of an excerpt nor a client of a whole key is complete.
    let text = [events("write 1 1"), events("read nil 7")].concat().concat();
    let text = text.replace("7}", "7 :index 9}").replace('}', " :key 1}");
    let marked = text.replacen('}', " :from-start true}", 1);
    for (text, filter) in [(text, "--key=1"), (marked, "--process=0")] {
        fs::write(&path, text).unwrap();
        let show = binary::quorate(folder.path(), &["show", "client.edn", filter, "--format=json"]);
        fs::write(&path, show.stdout).unwrap();
        expect(&path, &[], 2, "excerpt");
    }
}

#[test]
fn banks_and_counters_may_need_what_their_history_does_not_say() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("history.edn");
    fs::write(&path, events("read nil [-1,11]").concat()).unwrap();
    expect(&path, &["-w", "bank"], 1, "negative-value");
    expect(&path, &["-w", "bank", "--workload-opt", "negative-balances=yes"], 0, "valid");
    expect(&path, &["-w", "bank", "--workload-opt", "total=9"], 1, "wrong-total");
    expect(&path, &["-w", "bank", "--workload-opt", "total=x"], 254, "total=INTEGER");
    fs::write(&path, ["add -5 -5", "read nil -2"].map(events).concat().concat()).unwrap();
    expect(&path, &["-w", "pn-counter"], 2, "--initial");
    expect(&path, &["-w", "pn-counter", "--initial", "0"], 1, "INVALID");
}

#[test]
fn the_key_in_a_tuple_may_be_a_list() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("tuples.edn");
    let ops = ["write [[0,1],5] [[0,1],5]", "read [[0,2],nil] [[0,2],nil]"];
    fs::write(&path, ops.map(events).concat().concat()).unwrap();
    expect(&path, &[], 2, "pairs");
    let ops = ["enqueue [[1],5] [[1],5]", "enqueue [[2],6] [[2],6]", "dequeue [[2],nil] [[2],6]"];
    fs::write(&path, ops.map(events).concat().concat()).unwrap();
    expect(&path, &[], 2, "pairs");
}

#[test]
fn a_violation_must_not_depend_on_lines_that_contradict_their_times_or_indices() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("lines.edn");
    for (code, said, indices, times) in [
        (2, "contradicts their times", "0 1 2 3", "10 20 3 4"),
        (2, "contradicts their times", "0 1 2 3", "-20 -10 -40 -30"),
        (2, "contradicts their times", "0 1 2 3", "-20 -10 -10 -5"),
        (1, "INVALID", "0 1 2 3", "10 9 30 40"),
        (0, "sorted by index", "0 2 1 3", "11 20 10 -1"),
        (2, "parts without times", "0 1 0 1", "nil nil nil nil"),
    ] {
        let read = events("read nil nil").map(|event| event.replace(":process 0", ":process 1"));
        let places = indices.split(' ').zip(times.split(' '));
        let lines = events("write 1 1").into_iter().chain(read).zip(places);
        let lines = lines.map(|(line, (index, time))| {
            line.replace('}', &format!(" :index {index} :time {time}}}"))
        });
        fs::write(&path, lines.collect::<String>()).unwrap();
        expect(&path, &[], code, said);
    }
}

#[test]
fn one_client_of_a_complete_key_is_an_excerpt() {
    let folder = tempfile::tempdir().unwrap();
    let (path, part) = (folder.path().join("h.edn"), folder.path().join("client.jsonl"));
    let other = events("write 2 2").map(|event| event.replace(":process 0", ":process 1"));
    let text = [events("write 1 1"), other, events("read nil 2")].concat().concat();
    fs::write(&path, text.replace('}', " :key 1}").replacen('}', " :initial 0}", 1)).unwrap();
    for filter in ["--process=0", "--key=1"] {
        let show = binary::quorate(folder.path(), &["show", "h.edn", filter, "--format=json"]);
        let shown = String::from_utf8(show.stdout).unwrap();
        let own = shown.split_inclusive('\n').filter(|line| line.contains("\"process\":0"));
        fs::write(&part, own.collect::<String>()).unwrap();
        expect(&part, &[], 2, "excerpt");
    }
}

#[test]
fn only_our_own_refusals_report_a_value() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("cas.edn");
    for (code, old, error) in [
        (0, 2, ":precondition-failed nil"),
        (0, 2, ":precondition-failed 22"),
        (1, 1, ":precondition-failed nil"),
        (1, 2, "\"precondition-failed\" nil"),
    ] {
        let text = [events("write 1 1"), events(&format!("cas [{old},3] [{old},3]"))].concat();
        let refused = format!(":fail :error [{error}] :f :cas");
        fs::write(&path, text.concat().replace(":ok :f :cas", &refused)).unwrap();
        expect(&path, &[], code, "");
    }
}

#[test]
fn an_initial_zero_may_be_an_item() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("zero.edn");
    for (code, ops) in [
        (2, "add 1 1; read nil [0,1]"),
        (1, "add 1 1; read nil [0]"),
        (2, "append 1 1; read nil [0,1]"),
        (2, "txn [[:append,1,1]] [[:append,1,1]]; txn [[:r,1,nil]] [[:r,1,[0,1]]]"),
    ] {
        fs::write(&path, ops.split("; ").flat_map(events).collect::<String>()).unwrap();
        expect(&path, &["--initial", "0"], code, if code == 2 { "[0] or []" } else { "INVALID" });
    }
}

/// Returns the events of an operation that is given as `f argument result`.
fn events(op: &str) -> [String; 2] {
    let words: Vec<&str> = op.split(' ').collect();
    // An outcome may follow the name, as in `read:info`. Such an operation has another client.
    let (f, outcome) = words[0].split_once(':').unwrap_or((words[0], "ok"));
    let process = u8::from(outcome != "ok");
    [("invoke", words[1]), (outcome, words[2])].map(|(kind, value)| {
        format!("{{:process {process} :type :{kind} :f :{f} :value {value}}}\n")
    })
}

#[test]
fn a_set_that_reports_its_changes_needs_no_read() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("changes.edn");
    for (again, code) in [("remove 1 false", 0), ("remove 1 true", 1)] {
        let ops = ["add 1 true", "remove 1 true", again];
        fs::write(&path, ops.into_iter().flat_map(events).collect::<String>()).unwrap();
        expect(&path, &[], code, "checked as set");
    }
}

#[test]
fn sets_queues_and_logs_may_have_initial_items() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("filled.edn");
    let empty = "; poll [[:poll]] [[:poll,{}]]".repeat(3);
    let log = |polled| format!("assign {{1,0}} {{1,0}}; poll [[:poll]] [[:poll,{polled}]]{empty}");
    for (workload, initial, code, said, ops) in [
        ("set", "[7]", 0, "valid", "add 1 1; read nil [1,7]"),
        ("set", "[7]", 1, "there at first", "add 1 1; read nil [1]"),
        ("set", "[7]", 0, "valid", "read nil [7]; remove 7 7; read nil []"),
        ("set", "[7]", 1, "it is back", "remove 7 7; read nil [7]"),
        ("set", "7", 2, "needs a list", "read nil [7]"),
        ("queue", "[7]", 0, "valid", "dequeue nil 7; enqueue 7 7; drain nil [7]"),
        ("queue", "[7,7]", 1, "there at first", "dequeue nil 7; drain nil []"),
        ("queue", "[7]", 1, "never sent", "drain nil [7,8]"),
        ("log", "[7]", 0, "valid", &log("{1,[[0,7]]}")),
        ("log", r#"{"1":[7],"2":[8]}"#, 0, "valid", &log("{1,[[0,7]]}")),
        ("log", "[7,8]", 1, "there at first", &log("{1,[[0,7]]}")),
        ("log", "[7]", 2, "may have been slow", &log("{}")),
        ("log", "[7]", 1, "never sent", &log("{1,[[0,7],[1,8]]}")),
    ] {
        fs::write(&path, ops.split("; ").flat_map(events).collect::<String>()).unwrap();
        expect(&path, &["-w", workload, "--initial", initial], code, said);
    }
}

#[test]
fn an_initial_value_for_each_key_is_no_violation() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("keys.edn");
    for (model, op) in [
        ("monotonic-reads", "read nil 7"),
        ("serializable", "txn [[:r,1,nil]] [[:r,1,7]]"),
        ("serializable", "txn [[:r,1,nil]] [[:r,1,[7]]]"),
    ] {
        let key = if op.starts_with("txn") { "}" } else { " :key 1}" };
        fs::write(&path, events(op).concat().replace('}', key)).unwrap();
        expect(&path, &["-m", model, "--initial", r#"{"1":7}"#], 2, "instead");
    }
}

#[test]
fn an_excerpt_may_begin_within_an_operation() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("excerpt.edn");
    for (options, ops) in [
        (["-m", "counter"], "inc nil 1; inc nil 2"),
        (["-w", "monotonic"], "inc nil 101; inc nil 102"),
        (["-m", "set"], "add 1 [1,true]; contains 1 [1,true]"),
        (["-m", "queue"], "dequeue nil nil; enqueue 1 1"),
        (["-m", "priority-queue"], "poll nil nil; insert 1 1"),
        (["-m", "mutex"], "acquire nil true; release nil nil; acquire nil true"),
        (
            ["-w", "log"],
            "txn [[:send,1,7]] [[:send,1,[0,7]]]; poll [[:poll]] [[:poll,{1,[[0,7]]}]]",
        ),
    ] {
        fs::write(&path, ops.split("; ").flat_map(events).skip(1).collect::<String>()).unwrap();
        expect(&path, &options, 0, "valid");
    }
}

#[test]
fn an_excerpt_may_show_late_effects_of_earlier_operations() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("excerpt.edn");
    for (first, code, said, ops) in [
        (0, 1, "INVALID", "write 1 1; read nil 7"),
        (40, 2, "--initial", "write 1 1; read nil 7"),
        (40, 2, "--initial", "read nil 5; read nil 6"),
        (40, 1, "INVALID", "write 1 1; write 2 2; read nil 1"),
        (40, 2, "--initial", "write 1 1; read nil 2; write 2 2"),
        (0, 1, "INVALID", "write 1 1; write 2 2; write 2 2; read nil 1"),
        (40, 2, "--initial", "write 1 1; write 2 2; write 2 2; read nil 1"),
        (40, 2, "--initial", "enqueue 1 1; enqueue 2 2; drain nil [2]"),
    ] {
        let numbered =
            |(event, index): (String, u32)| event.replace('}', &format!(" :index {index}}}"));
        let lines = ops.split("; ").flat_map(events).zip(first..).map(numbered);
        fs::write(&path, lines.collect::<String>()).unwrap();
        expect(&path, &[], code, said);
        let table = binary::quorate(folder.path(), &["compare", "excerpt.edn"]).stdout;
        assert_eq!(String::from_utf8_lossy(&table).contains("  no ("), code == 1, "{ops}");
    }
}

#[test]
fn repeated_values_excuse_an_excerpt_of_any_object_also_with_gaps() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("excerpt.edn");
    let txn = "txn [[:w,1,1]] [[:w,1,1]]; txn [[:r,1,nil]] [[:r,1,2]]; txn [[:w,1,2]] [[:w,1,2]]";
    let queue = "enqueue 1 1; enqueue 1 1; dequeue nil 1; dequeue nil 1; dequeue nil 1";
    for ops in ["write 1 1; write 2 2; write 2 2; read nil 1", txn, queue] {
        let numbered =
            |(event, index): (String, u32)| event.replace('}', &format!(" :index {index}}}"));
        let lines = ops.split("; ").flat_map(events).zip((40..).step_by(3)).map(numbered);
        fs::write(&path, lines.collect::<String>()).unwrap();
        expect(&path, &[], 2, "--initial");
        expect(&path, &["--initial", "null"], 1, "INVALID");
    }
}

#[test]
fn a_whole_key_is_no_excerpt_and_keeps_the_declarations() {
    let folder = tempfile::tempdir().unwrap();
    let (path, shown) = (folder.path().join("h.edn"), folder.path().join("key.jsonl"));
    let stale = "write 1 1; write 2 2; write 2 2; read nil 1";
    for (declaration, start, ops, code) in [
        ("", 0, stale, 1),
        ("", 40, stale, 2),
        ("", 0, "read nil 7", 2),
        (":initial 7", 0, "read nil 7", 0),
        (":arbitrary-ties true", 0, stale, 2),
        ("", 0, "acquire nil nil; acquire nil nil", 1),
        (":arbitrary-ties true", 0, "acquire nil nil; acquire nil nil", 2),
    ] {
        let other =
            events("write 5 5").map(|it| it.replace('}', &format!(" :key 0 {declaration}}}")));
        let own = ops.split("; ").flat_map(events).map(|it| it.replace('}', " :key 1}"));
        let numbered =
            |(event, index): (String, u32)| event.replace('}', &format!(" :index {index}}}"));
        let lines = other.into_iter().chain(own).zip(start..).map(numbered);
        fs::write(&path, lines.collect::<String>()).unwrap();
        let show = ["show", "h.edn", "--key", "1", "--format=json"];
        fs::write(&shown, binary::quorate(folder.path(), &show).stdout).unwrap();
        expect(&shown, &[], code, "");
    }
    let key = folder.path().join("independent/3");
    fs::create_dir_all(&key).unwrap();
    let text: String = stale.split("; ").flat_map(events).collect();
    fs::write(key.join("history.edn"), text.replacen('}', " :index 40}", 1)).unwrap();
    expect(&key, &[], 1, "INVALID");
}

#[test]
fn an_excerpt_excuses_a_refused_cas_but_no_transaction_that_contradicts_itself() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("excerpt.edn");
    let refused = r#":fail :error ["precondition-failed"] :f :cas"#;
    for (code, ops) in [
        (2, "write 1 1; cas [1,2] [1,2]"),
        (2, "write 1 1; cas [3,2] [3,2]; read nil 2"),
        (2, "write 1 1; write 2 2; cas [3,1] [3,1]; read nil 1"),
        (1, "txn [[:w,1,1]] [[:w,1,1]]; txn [[:w,1,1],[:r,1,nil]] [[:w,1,1],[:r,1,nil]]"),
    ] {
        let text: String = ops.split("; ").flat_map(events).collect();
        let text = text.replace(":ok :f :cas", refused).replacen('}', " :index 40}", 1);
        fs::write(&path, text).unwrap();
        expect(&path, &[], code, "");
    }
}

#[test]
fn a_key_is_shown_with_the_completions_that_do_not_repeat_it() {
    let folder = tempfile::tempdir().unwrap();
    let [begin, end] = events("read nil 7");
    fs::write(folder.path().join("h.edn"), begin.replace('}', " :key 1}") + &end).unwrap();
    let shown = binary::quorate(folder.path(), &["show", "h.edn", "--key", "1", "--format=json"]);
    assert_eq!(String::from_utf8_lossy(&shown.stdout).lines().count(), 2);
}

#[test]
fn an_excerpt_may_begin_with_locks_held_and_items_present() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("excerpt.edn");
    for (model, cut, code, ops) in [
        ("multi-register", 0, 2, "txn [[:read,1,nil]] [[:read,1,7]]"),
        ("set", 0, 2, "contains 7 true; remove 7 true; add 7 true"),
        ("set", 0, 1, "add 7 true; remove 7 true; contains 7 true"),
        ("set", 0, 2, "add 7 true; remove 7 true; add 7 true; remove 7 true; contains 7 true"),
        ("grow-only-set", 0, 1, "add 7 7; add 7 7; read nil []"),
        ("grow-only-set", 0, 2, "read nil [7]; add 7 7"),
        ("append-list", 0, 2, "read nil [7]; append 7 7; read nil [7,7]"),
        ("append-list", 0, 2, "append 7 7; read nil [7,7]"),
        ("append-list", 0, 1, "append 7 7; append 8 8; read nil [7]"),
        ("PL-3", 0, 2, "txn [[:append,1,7]] [[:append,1,7]]; txn [[:r,1,nil]] [[:r,1,[7,7]]]"),
        ("mutex", 0, 2, "release nil nil; acquire nil nil"),
        ("mutex", 0, 1, "release nil nil; acquire nil nil; acquire nil nil"),
        ("semaphore", 0, 2, "acquire nil true"),
        ("counter", 0, 2, "add 5 5; add -1 -1; read nil 5"),
        ("queue", 1, 2, "enqueue 1 1; dequeue nil nil"),
        ("queue", 0, 2, "enqueue 1 1; dequeue nil nil"),
        ("register", 0, 2, "delete nil nil; write 1 1; read nil nil"),
    ] {
        let numbered =
            |(event, index): (String, u32)| event.replace('}', &format!(" :index {index}}}"));
        let lines = ops.split("; ").flat_map(events).zip(40..).skip(cut).map(numbered);
        fs::write(&path, lines.collect::<String>()).unwrap();
        expect(&path, &["-m", model], code, if code == 2 { "whole" } else { "INVALID" });
        if model == "counter" {
            let table = binary::quorate(folder.path(), &["compare", "excerpt.edn"]).stdout;
            assert!(String::from_utf8_lossy(&table).contains("is undecided"));
        }
    }
}

#[test]
fn a_lock_may_return_a_status() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("lock.edn");
    let again = "acquire nil 1; release nil 1; acquire nil 1".split("; ").flat_map(events);
    let [begin, end] = events("acquire nil 1");
    let [other, refusal] = events("acquire nil 0").map(|event| event.replace("s 0", "s 1"));
    let at_once = [begin, other, end, refusal].concat() + &events("release nil 1").concat();
    for text in [again.collect(), at_once] {
        fs::write(&path, text).unwrap();
        expect(&path, &["-w", "lock"], 2, "status");
        expect(&path, &["-m", "mutex"], 2, "status");
    }
}

#[test]
fn only_older_events_excuse_a_feed() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("feed.edn");
    for (code, said, reads) in [
        (1, "INVALID", "poll 0 [[5,1],[5,1]]"),
        (2, "position 3", "poll 0 [[3,9],[5,1]]; view 0 [5,10]"),
        (2, "position 4", "poll 4 [[5,1]]; view 0 [5,10]"),
    ] {
        let ops = format!("append {{:event,1}} {{:position,5}}; {reads}");
        fs::write(&path, ops.split("; ").flat_map(events).collect::<String>()).unwrap();
        expect(&path, &[], code, said);
    }
}

#[test]
fn contents_from_before_an_excerpt_are_no_violation() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("excerpt.edn");
    for (options, code, ops) in [
        ("-m counter", 2, "add 1 1; read nil 11"),
        ("-m counter", 1, "read nil 0; add 1 1; read nil 11"),
        ("-w monotonic", 1, "read nil 5; read nil 3"),
        ("-w set", 2, "add 1 1; read nil [1,7]"),
        ("-w set", 1, "add 1 1; read nil [7]"),
        ("-m set", 2, "add 1 1; contains 7 true"),
        ("-m set", 2, "contains 7 true; remove 7 true; add 7 true"),
        ("-m set", 1, "contains 7 true; remove 7 true; add 7 false"),
        ("-m set", 2, "insert 7 false; insert 8 true"),
        ("-m set", 2, "add 7 0; add 8 1; add 8 0"),
        ("-m set", 2, "add 7 true; add 7 false; read nil [7,8]"),
        ("-m set", 2, "add 7 false; read nil [7]; add 7 7"),
        ("-m set", 2, "delete 7 true; insert 8 true"),
        ("-m set", 2, "contains 7 1; contains 8 0; add 8 1"),
        ("-w set", 2, "read nil [7]; remove 7 7; add 7 7"),
        ("-w queue", 2, "enqueue 1 1; dequeue nil 7; dequeue nil 1"),
        ("-m queue", 1, "enqueue 1 1; dequeue nil 7; dequeue nil 1; dequeue nil 8"),
        ("-m stack", 2, "push 1 1; pop nil 1; pop nil 7; pop nil 8"),
        ("-m append-list", 2, "append 1 1; read nil [8,7,1]"),
        ("-m append-list", 1, "append 1 1; read nil [1,7]"),
        ("-m causal", 2, "read nil []; write [1] [1]; read nil [1]"),
        ("-m causal", 1, "read nil []; write [1] [1]; read nil [7]"),
        ("-m counter", 2, "inc nil 101; inc nil 102"),
        ("-m counter", 1, "inc nil 1; inc nil 3"),
        ("-m counter", 0, "init 5 5; add 1 1; read nil 6"),
        ("-m counter", 1, "init 5 5; add 1 1; read nil 7"),
        ("-m semaphore", 0, "init 2 2; acquire 1 1; acquire 1 1"),
        ("-m semaphore", 1, "init 1 1; acquire 1 1; acquire 1 1"),
        ("-m queue", 0, "init [7] [7]; enqueue 1 1; dequeue nil 7"),
        ("-m queue", 1, "init [7] [7]; enqueue 1 1; dequeue nil 1"),
        ("-m append-text", 2, r#"append "a" "a"; get nil "xa""#),
        ("-m append-text", 1, r#"append "a" "a"; get nil "ax""#),
        ("-m append-text", 2, r#"get nil "a"; put "a" "a"; append "b" "b""#),
        ("-m append-list", 2, "read nil [7]; write [1] [1]; append 2 2; read nil [1,2]"),
        ("-m register", 2, "read nil [1]; cas [[1],[2]] [[1],[2]]"),
        ("-m register", 2, "read nil [1]; write 2 2; read nil 2"),
        ("-m queue", 2, "enq 1 1; deq nil 7; offer 2 2; take nil 1"),
        ("-w log", 2, "poll [[:poll]] [[:poll,{1,[[0,7],[1,8]]}]]"),
        ("-w queue", 1, "enqueue 1 1; dequeue nil 1; dequeue nil nil; dequeue nil 7"),
        ("-q", 0, "init 1.5 1.5; read nil 1.5"),
        ("-m append-list", 2, "read nil [7,7]; append 1 1; read nil [7,7,1]"),
        ("-m append-list", 1, "read nil [7]; append 1 1; read nil [7,7,1]"),
        ("-q", 2, "init:fail [1] [1]; txn [[:r,1,nil]] [[:r,1,[7]]]"),
        ("-q", 2, "read nil [7]; add 1 1; read:info nil [:timeout]; read nil [7,1]"),
        ("-m queue", 2, "dequeue nil 7; peek:info nil :timeout; enqueue 1 1; dequeue nil 1"),
        ("-q", 2, "txn:info [] [[:r,1,7],[:w,2,1]]; txn [[:r,2,nil]] [[:r,2,1]]"),
        ("-q", 2, "txn:info [] [[:r,1,[7]],[:append,2,1]]; txn [[:r,2,nil]] [[:r,2,[1]]]"),
        ("-q", 2, "txn:info [[:r,1,nil]] [[:r,1,[8,9]]]; txn [[:r,1,nil]] [[:r,1,[7]]]"),
        ("-m register", 1, "read nil 3; read nil 5"),
        ("-m causal", 2, "read nil 3; read nil 5"),
        (
            "-w log",
            2,
            "txn [[:send,1,8]] [[:send,1,[-1,8]]]; poll [[:poll]] [[:poll,{1,[[1,8]]}]]; \
             assign {1,0} {1,0}; poll [[:poll]] [[:poll,{1,[[0,7],[1,8]]}]]",
        ),
    ] {
        fs::write(&path, ops.split("; ").flat_map(events).collect::<String>()).unwrap();
        let options: Vec<&str> = options.split(' ').collect();
        expect(&path, &options, code, ["VALID", "INVALID", "--initial"][code as usize]);
    }
    fs::write(&path, events("txn [[:rp,true,nil]] [[:rp,true,{1,2}]]").concat()).unwrap();
    expect(&path, &[], 2, "`init`");
    fs::write(&path, ["append nil 1", "read nil [1]"].map(events).concat().concat()).unwrap();
    expect(&path, &[], 2, "argument");
}

#[test]
fn operations_that_only_touch_are_not_ordered() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("clients.edn");
    let op = |process: u32, f: &str, value: &str, begin: u32| {
        let rest = format!(":process {process} :f :{f} :value {value}");
        format!("{{:time {begin} :type :invoke {rest}}} {{:time {} :type :ok {rest}}}\n", begin + 1)
    };
    for (next, stale, code, said) in [(3, 2, 0, "valid"), (2, 2, 2, "clock"), (2, 3, 1, "INVALID")]
    {
        let writer = [op(0, "write", "1", 1), op(0, "read", "1", next)];
        let reader = [op(1, "read", "nil", 1), op(1, "read", "nil", stale)];
        fs::write(&path, [writer, reader].concat().concat()).unwrap();
        expect(&path, &[], code, said);
    }
}

#[test]
fn options_and_operations_that_are_not_understood_give_no_verdict() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("history.edn");
    for (options, code, said, ops) in [
        ("-q", 1, "INVALID", "write 1 1; write 2 2; read nil [2]"),
        ("-q", 2, "siblings", "write 1 1; read nil [1]; write 2 2; read nil [2]"),
        ("-w register", 2, "siblings", "write 1 1; read nil [1]; write 2 2; read nil [2]"),
        ("-w causal-reverse", 1, "INVALID", "write 1 1; read nil [1]; write 2 2; read nil [2]"),
        ("-q", 1, "INVALID", "write 1 1; read nil [1]; write 2 2; read nil [2]; read nil [1,2]"),
        ("-q", 254, "cannot infer", "write 1 1; write 2 2; read nil [2,2]"),
        ("-q", 254, "cannot infer", "write 10 10; write 20 20; read nil [20,2]"),
        ("-q", 254, "cannot infer", "write 10 10; write 20 20; read nil [20,2]; read nil [20,2,5]"),
        ("-q", 2, "--initial", "read nil [7]; write 1 1; read nil [7,1]"),
        ("-q", 2, "--initial", "write 1 1; read nil [7,1]; write 2 2; read nil [7,1,2]"),
        ("-q", 1, "invalid", "add 5 1; add 5 0; add 6 1; read nil [5,6]; read nil [5]"),
        ("--initial [7]", 0, "valid", "read nil [7]; write 1 1; read nil [7,1]"),
        ("-q", 1, "2, which was never appended", "append 1 1; read nil [1,2]"),
        ("-q", 1, "INVALID", "add 5 1; add 6 1; add 6 0; add 5 1"),
        ("-w g-counter", 2, "--initial", "read nil 7; add 1 1; ping nil nil"),
        ("-m causal", 2, "returned a list", "append 1 [1]; append 2 [2]"),
        ("-m causal", 1, "INVALID", "write 1 1; write 2 2; cas [1,1] [1,1]"),
        ("-m pram --wfr-keys", 254, "do not apply", "write 1 1; read nil 1"),
        ("-q", 254, "cannot infer", r#"write 1 1; write 2 2; read nil [2,["2_0"]]"#),
        ("-q", 2, "`key`", "put {:key,1,:value,5} nil; get {:key,1} 5"),
        ("-m causal", 2, "`key`", "put {:key,1,:value,5} nil; get 1 5"),
        ("-q", 1, "INVALID", "put {:key,1,:value,5} nil; get nil 5"),
        ("--initial a", 0, "valid", r#"read nil "a"; write "b" "b""#),
        ("--dot - --minimal -", 254, "only one of", "read nil nil"),
        ("--initial nil", 254, "not JSON", "read nil nil"),
        ("--initial .5", 254, "not a JSON number", "read nil 0.5"),
        ("--initial [a]", 254, "not JSON", r#"read nil ["a"]"#),
        ("--variant strict", 254, "only to checks of", "txn [[:w,1,1]] [[:w,1,1]]"),
    ] {
        fs::write(&path, ops.split("; ").flat_map(events).collect::<String>()).unwrap();
        expect(&path, &options.split(' ').collect::<Vec<_>>(), code, said);
    }
}

#[test]
fn the_completions_of_additions_may_have_sums() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("counter.edn");
    let lines = "add 1 1; add 1 2; read nil 2".split("; ").flat_map(events);
    fs::write(&path, lines.filter(|line| line.contains(":ok")).collect::<String>()).unwrap();
    expect(&path, &[], 2, "a sum");
}

#[test]
fn an_add_from_before_an_excerpt_may_take_effect_between_the_last_reads() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("excerpt.edn");
    for (first, second, code, said) in [("[1]", "[1,2]", 2, "whole"), ("[]", "[1]", 1, "INVALID")] {
        let read = |(value, node): (&str, u32)| {
            let end = format!(" :final? true :node \"n{node}\"}}");
            events(&format!("read nil {value}")).concat().replace('}', &end)
        };
        let add = events("add 1 1").concat().replacen('}', " :index 40}", 1);
        fs::write(&path, add + &[(first, 1), (second, 2)].map(read).concat()).unwrap();
        expect(&path, &["-w", "g-set"], code, said);
    }
}

#[test]
fn the_replicas_of_a_counter_may_differ_by_an_add_from_before_an_excerpt() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("excerpt.edn");
    let text = r#"{:process 0 :type :invoke :f :add :value 5 :index 40}
{:process 0 :type :info :f :add :value 5}
{:process 1 :type :invoke :f :read :value nil :final? true :node "n1"}
{:process 1 :type :ok :f :read :value 5 :final? true :node "n1"}
{:process 1 :type :invoke :f :read :value nil :final? true :node "n2"}
{:process 1 :type :ok :f :read :value 0 :final? true :node "n2"}
"#;
    fs::write(&path, text).unwrap();
    expect(&path, &["-w", "pn-counter"], 2, "excerpt");
    expect(&path, &["-w", "pn-counter", "--initial", "0"], 1, "diverged");
}

#[test]
fn a_gap_may_release_a_lock_or_remove_a_value() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("excerpt.edn");
    for ops in [
        "acquire nil nil; acquire nil nil",
        "acquire nil nil; release nil nil; release nil nil",
        "enqueue 1 1; enqueue 2 2; peek nil 2",
        "add 1 true; contains 1 false",
        "write 1 1; delete nil nil; write 2 2; read nil nil",
        "write 1 1; cas [1,nil] [1,nil]; write 2 2; read nil nil",
        "txn [[:write,1,nil]] [[:write,1,nil]]; txn [[:write,1,2]] [[:write,1,2]]; \
         txn [[:read,1,nil]] [[:read,1,nil]]",
        "txn [[:insert,1,7]] [[:insert,1,7]]; txn [[:rp,true,nil]] [[:rp,true,{}]]",
    ] {
        for (step, code, said) in [(1, 1, "INVALID"), (3, 2, "excerpt")] {
            let numbered =
                |(event, index): (String, u32)| format!("{{:index {index} {}", &event[1..]);
            let lines = ops.split("; ").flat_map(events).zip((0..).step_by(step)).map(numbered);
            fs::write(&path, lines.collect::<String>()).unwrap();
            expect(&path, &[], code, said);
        }
    }
}

#[test]
fn unusual_transactions_get_true_reasons() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("unusual.edn");
    for (op, option, code, said) in [
        ("txn [[:w,1,nil]] [[:w,1,nil]]", "--model=causal", 2, "malformed"),
        ("txn [[:r,1,nil]] [[:r,1,[]]]", "--initial=[7]", 1, "INVALID: (r 1"),
        ("write [[:w,1,1]] [[:w,1,1]]; write 5 5", "--model=causal", 2, "not a transaction"),
        ("init nil nil; txn [[:w,1,1]] [[:w,1,1]]", "--model=causal", 0, "is causal"),
        ("init nil nil; txn [[:append,1,1]] [[:append,1,1]]", "--model=causal", 0, "is causal"),
    ] {
        fs::write(&path, op.split("; ").flat_map(events).collect::<String>()).unwrap();
        expect(&path, &[option], code, said);
    }
}

#[test]
fn timestamps_count_however_snapshot_isolation_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("stamped.edn");
    for (start, code, said) in [(1, 0, "VALID"), (5, 1, "its snapshot contains 1")] {
        let write = events("txn [[:w,1,1]] [[:w,1,1]]").concat();
        let read = events("txn [[:r,1,nil]] [[:r,1,nil]]").concat().replace("s 0", "s 1");
        let text = write.replace('}', " :start-ts 1 :commit-ts 2}")
            + &read.replace('}', &format!(" :start-ts {start}}}"));
        fs::write(&path, text).unwrap();
        for more in ["--threads=1", "--workload=wr", "--wfr-keys", "--model=repeatable-read"] {
            expect(&path, &["--model=snapshot-isolation", more], code, said);
        }
    }
}

#[test]
fn a_small_history_has_the_same_stale_snapshot_as_the_whole() {
    let folder = tempfile::tempdir().unwrap();
    let (path, small) = (folder.path().join("stamped.edn"), folder.path().join("small.jsonl"));
    let steps = ["w,2,1", "w,1,1", "w,1,2", "r,1,1", "w,1,1", "w,3,1", "w,3,2", "r,2,nil"];
    let txn = |(step, at): (&str, u32)| {
        let text = events(&format!("txn [[:{step}]] [[:{step}]]")).concat();
        text.replace('}', &format!(" :start-ts {at} :commit-ts {at}}}"))
    };
    let text: String = steps.into_iter().zip([1, 2, 3, 5, 4, 6, 7, 8]).map(txn).collect();
    fs::write(&path, text).unwrap();
    let options = ["--model=snapshot-isolation", "--minimal", small.to_str().unwrap()];
    expect(&path, &options, 1, "shrunk to 4 of");
}

#[test]
fn a_snapshot_may_contain_a_write_from_a_gap() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("stamped.edn");
    for (value, code, said) in [("2", 2, "excerpt"), ("nil", 1, "its snapshot contains 1")] {
        let write = events("txn [[:w,1,1]] [[:w,1,1]]")
            .map(|event| event.replace('}', " :start-ts 1 :commit-ts 2}"));
        let read = events(&format!("txn [[:r,1,nil]] [[:r,1,{value}]]"))
            .map(|event| event.replace('}', " :start-ts 5}"));
        let numbered = |(event, index): (String, u32)| format!("{{:index {index} {}", &event[1..]);
        let lines = write.into_iter().chain(read).zip([0, 1, 4, 5]).map(numbered);
        fs::write(&path, lines.collect::<String>()).unwrap();
        expect(&path, &["--model=snapshot-isolation"], code, said);
    }
}

#[test]
fn a_value_and_its_version_are_no_rows_in_an_excerpt() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("excerpt.edn");
    let ops = "write 10 10; write 20 20; read nil [20,2]".split("; ").flat_map(events);
    fs::write(&path, ops.collect::<String>().replacen('}', " :index 40}", 1)).unwrap();
    expect(&path, &[], 254, "cannot infer");
}
