//! Nodes that use Maelstrom's protocol: the correct and buggy ones from the documentation, and
//! nodes that violate the protocol in various ways.

use crate::external::expect_nothing_left;
use crate::support::{Bench, Ran};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Child;

/// The workloads, each with the anomaly that its buggy node causes, and options that reveal it.
/// Nodes that must converge at the end take longer and come first.
const NODES: [(&str, &str, &str); 10] = [
    ("broadcast", "missing-element", "--loss 30"),
    ("g-set", "lost-element", ""),
    ("g-counter", "counter-wrong", "--loss 30"),
    ("pn-counter", "counter-wrong", ""),
    ("echo", "wrong-echo", ""),
    ("unique-ids", "duplicate-id", ""),
    ("lin-kv", "stale-read", "--latency 5"),
    ("txn-list-append", "", "--latency 5"),
    ("txn-rw-register", "", "--latency 5"),
    ("kafka", "inconsistent-offsets", "--latency 5"),
];

fn nodes() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/maelstrom").canonicalize().unwrap()
}

/// Starts a run. Several can run at the same time, because they mostly wait.
fn start(bench: &Bench, workload: &str, program: &Path, options: &str) -> Child {
    let test = format!(
        "maelstrom test -w {workload} --rate 100 --time-limit 3 --seed 1 --format json {options}"
    );
    let program = program.display().to_string();
    let arguments = test.split_whitespace().chain(["--bin", &program]);
    bench.spawn(&arguments.collect::<Vec<_>>())
}

fn end(run: Child) -> Ran {
    Ran::from(run.wait_with_output().unwrap())
}

fn run(bench: &Bench, workload: &str, program: &Path, options: &str) -> Ran {
    end(start(bench, workload, program, options))
}

#[test]
fn example_nodes_have_the_documented_verdicts() {
    let bench = Bench::new();
    for group in NODES.chunks(4) {
        let runs = group.iter().map(|(workload, anomaly, options)| {
            let file = format!("{}.py", workload.replace('-', "_"));
            let options = format!("--node-count 3 {options}");
            let start =
                |folder: &str| start(&bench, workload, &nodes().join(folder).join(&file), &options);
            (workload, anomaly, start("."), start("buggy"))
        });
        for (workload, anomaly, correct, buggy) in runs.collect::<Vec<_>>() {
            let verdict = end(correct).expect(0).verdict();
            let served = verdict["checkers"]["service"]["ok_fraction"].as_f64();
            assert!(served > Some(0.3), "{workload}: {served:?} succeeded");
            let found = end(buggy).expect(1).verdict()["anomaly_types"].to_string();
            assert!(found.contains(anomaly), "{workload}: {found} lacks {anomaly}");
        }
    }
    expect_nothing_left(&bench);
}

#[test]
fn a_correct_node_passes_under_all_faults() {
    let bench = Bench::new();
    let faults = "--nemesis partition,kill,pause --nemesis-interval 1 --duplicate 10 --loss 5 \
                  --latency 2 --latency-dist exponential";
    let ran = run(&bench, "lin-kv", &nodes().join("lin_kv.py"), faults);
    assert_eq!(ran.expect(0).verdict()["models"]["linearizable"], true);
    let restarted =
        |event: &serde_json::Value| event["f"] == "start" && event["outcome"] == "installed";
    assert!(bench.history().iter().any(restarted), "no node was restarted");
    let messages = fs::read_to_string(bench.latest().join("messages.jsonl")).unwrap();
    assert!(messages.contains("\"to\":\"lin-kv\"") && messages.contains("\"fate\":\"lost\""));
    let report = fs::read_to_string(bench.latest().join("report.html")).unwrap();
    assert!(report.contains("Messages between the nodes"));
    bench.quorate(&["check", "results/latest"]).expect(0);
    expect_nothing_left(&bench);
}

/// Nodes that violate the protocol: a program, the expected exit code, and a part of the expected
/// output.
const CULPRITS: [(&str, i32, &str); 7] = [
    ("print('Hello!', flush=True)\nserve()", 1, "it is not JSON: Hello!"),
    ("print('a secret', file=sys.stderr)\nsys.exit(3)", 1, "a secret"),
    ("serve(lambda _: sys.exit('no more'))", 1, "no more"),
    ("serve(lambda _: {'type': 'eco_ok'})", 1, "a reply of type `echo_ok`"),
    ("serve(times=2)", 0, "a second answer to the same request"),
    (
        "sys.stdin = map(next, [sys.stdin] * 2)\nserve(times=30)\nprint('Hi!', flush=True)\n\
         time.sleep(1000)",
        1,
        "it is not JSON: Hi!",
    ),
    ("time.sleep(1000)", 1, "no answer within 30 s"),
];

/// A node that answers an echo only after every service has given the expected response.
const CUSTOMER: &str = r#"
from node import Node
node = Node()
STEPS = [
    ("lin-tso", {"type": "ts"}, "ts_ok"),
    ("lin-kv", {"type": "read", "key": "nothing"}, "error"),
    ("lin-kv", {"type": "write", "key": [1], "value": {"a": None}}, "write_ok"),
    ("seq-kv", {"type": "cas", "key": "x", "from": 0, "to": 0, "create_if_not_exists": True}, "cas_ok"),
    ("lww-kv", {"type": "write", "key": "x", "value": 1}, "write_ok"),
]

@node.on("echo")
def echo(request, step=0):
    if step == len(STEPS):
        node.reply(request, {"type": "echo_ok", "echo": request["body"]["echo"]})
        return
    service, question, expected = STEPS[step]
    node.ask(service, question, lambda body: body["type"] == expected and echo(request, step + 1))

node.run()
"#;

#[test]
fn all_services_answer() {
    let bench = Bench::new();
    let path = format!("import sys; sys.path.insert(0, {:?})", nodes());
    let program =
        script(&bench, "customer.py", &format!("#!/usr/bin/env python3\n{path}{CUSTOMER}"));
    run(&bench, "echo", &program, "--latency 1 --availability total").expect(0);
}

/// Creates an executable file.
fn script(bench: &Bench, name: &str, text: &str) -> PathBuf {
    let program = bench.folder.path().join(name);
    fs::write(&program, text).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    program
}

#[test]
fn violations_of_the_protocol_are_reported() {
    const SERVE: &str = "#!/usr/bin/env python3
import json, sys, time
def serve(answer=lambda body: {'type': 'echo_ok', 'echo': body['echo']}, times=1):
    for line in sys.stdin:
        message = json.loads(line)
        body = message['body']
        reply = {'type': 'init_ok'} if body['type'] == 'init' else answer(body)
        reply['in_reply_to'] = body['msg_id']
        for _ in range(times if body['type'] == 'echo' else 1):
            answered = {'src': message['dest'], 'dest': message['src'], 'body': reply}
            print(json.dumps(answered), flush=True)
";
    let bench = Bench::new();
    let runs = CULPRITS.iter().enumerate().map(|(number, (code, exit, words))| {
        let program = script(&bench, &format!("node{number}.py"), &format!("{SERVE}{code}\n"));
        let options = "--node-count 1 --time-limit 1 --rate 20";
        (code, exit, words, start(&bench, "echo", &program, options))
    });
    // After a restart, this node sends a message but never answers `init`.
    let stuck = "import os\nif not os.listdir(): os.mkdir('lock'); serve()\n\
                 print(json.dumps({'src': 'n0', 'dest': 'n0', 'body': {}}), flush=True)\n\
                 time.sleep(1000)";
    let program = script(&bench, "stuck.py", &format!("{SERVE}{stuck}\n"));
    let restarted = start(&bench, "echo", &program, "--node-count 1 --nemesis kill");
    let runs = runs.chain([(&stuck, &1, &"after a restart", restarted)]);
    // A restart may take as long as the first start.
    let slow = "import os\nif not os.listdir(): os.mkdir('lock'); serve()\n\
                late = {'src': 'n0', 'dest': 'c0', 'body': {'in_reply_to': 0}}\n\
                print(json.dumps(late), flush=True); time.sleep(28); serve()";
    let program = script(&bench, "slow.py", &format!("{SERVE}{slow}\n"));
    let restarted = start(&bench, "echo", &program, "--node-count 1 --nemesis kill");
    let runs = runs.chain([(&slow, &0, &"", restarted)]);
    for (code, exit, words, run) in runs.collect::<Vec<_>>() {
        let verdict = end(run).expect(*exit).verdict().to_string();
        assert!(verdict.contains(words), "{code}: {verdict}");
    }
    expect_nothing_left(&bench);
}

/// Ctrl-C also reaches a supervisor that is just starting. Here its node sends the signal.
#[test]
fn a_node_that_ctrl_c_ends_has_not_crashed() {
    const INIT: &str = r#"read -r init
echo '{"src":"n0","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}'
read -r request"#;
    let bench = Bench::new();
    for (name, before) in [("early.sh", ""), ("late.sh", INIT)] {
        let text = format!("#!/bin/sh\n{before}\nkill -INT $PPID\nread -r never\n");
        run(&bench, "echo", &script(&bench, name, &text), "--node-count 1").expect(2);
    }
}

/// Python finds its virtual environment by the path of its link.
#[test]
fn links_are_resolved_only_for_scripts() {
    let bench = Bench::new();
    let real = script(&bench, "real", "#!/bin/sh\necho \"name=${0##*/}\" >&2\n");
    for (target, name, expected) in
        [(real.as_path(), "script", "name=real"), (Path::new("/bin/bash"), "shell", "name=shell")]
    {
        std::os::unix::fs::symlink(target, bench.folder.path().join(name)).unwrap();
        let test = "maelstrom test -w echo --node-count 1 --format json --bin".split(' ');
        let arguments: Vec<_> = test.chain([name, "--", "-c", "echo name=${0##*/} >&2"]).collect();
        let verdict = bench.quorate(&arguments).expect(1).verdict().to_string();
        assert!(verdict.contains(expected), "{verdict}");
    }
}

/// The node suspends the parent of its supervisor, and exits without an answer to `init`.
#[test]
fn a_start_that_fails_after_a_suspension_is_unknown() {
    const NODE: &str = "#!/bin/sh
read -r _ _ _ quorate _ </proc/$PPID/stat
kill -STOP $quorate; sleep 6; kill -CONT $quorate
";
    let bench = Bench::new();
    let ran = run(&bench, "echo", &script(&bench, "node.sh", NODE), "--node-count 1");
    assert!(ran.expect(2).stderr.contains("suspended"), "{}", ran.stderr);
}

/// Runs an example node in which a text is replaced.
fn run_changed(workload: &str, [old, new]: [&str; 2], options: &str) -> Ran {
    let bench = Bench::new();
    fs::copy(nodes().join("node.py"), bench.folder.path().join("node.py")).unwrap();
    let file = format!("{}.py", workload.replace('-', "_"));
    let text = fs::read_to_string(nodes().join(&file)).unwrap().replace(old, new);
    let options = format!("--node-count 1 --recovery 1 {options}");
    run(&bench, workload, &script(&bench, &file, &text), &options)
}

#[test]
fn the_answer_to_a_commit_is_checked() {
    let ran = run_changed("kafka", ["commit_offsets_ok", "commit_ok"], "");
    assert!(ran.expect(1).stdout.contains("`commit_offsets_ok`"), "{}", ran.stdout);
}

#[test]
fn a_node_that_never_commits_is_not_valid() {
    let change = [r#""commit_offsets_ok""#, r#""error", "code": 11"#];
    let ran = run_changed("kafka", change, "");
    assert!(ran.expect(1).stdout.contains("left requests"), "{}", ran.stdout);
}

#[test]
fn a_cas_must_not_create_its_key() {
    let change = [", body,", ", dict(body, create_if_not_exists=True),"];
    run_changed("lin-kv", change, "--concurrency 40").expect(1);
}

#[test]
fn a_program_that_cannot_be_executed_is_explained() {
    let bench = Bench::new();
    let program = bench.folder.path().join("node.py");
    let refused = |words: &str| {
        let ran = run(&bench, "echo", &program, "");
        assert!(ran.expect(254).stderr.contains(words), "{}", ran.stderr);
    };
    refused("no such file");
    fs::write(&program, "print(1)").unwrap();
    refused("chmod +x");
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    refused("#!/usr/bin/env python3");
}

#[test]
fn passwords_that_a_node_prints_are_hidden() {
    const NODE: &str = "#!/usr/bin/env python3
import json, sys
print(sys.argv[1], file=sys.stderr, flush=True)
print(sys.argv[1], flush=True)
for message in map(json.loads, sys.stdin):
    kind = 'init_ok' if message['body']['type'] == 'init' else 'error'
    body = {'type': kind, 'code': 11, 'text': sys.argv[1], 'in_reply_to': message['body']['msg_id']}
    forms = [{}, {'text': sys.argv}, {'text': None, 'code': sys.argv[1]}, {'type': 'echo_ok'}]
    body.update(forms[(body['in_reply_to'] - 1) % 4])
    print(json.dumps({'src': message['dest'], 'dest': message['src'], 'body': body}), flush=True)
";
    let bench = Bench::new();
    script(&bench, "node.py", NODE);
    let test = "maelstrom test -w echo --bin ./node.py --node-count 1 --time-limit 1 --log-stderr \
                --log-net-send --rate 20 -- --password=hunter22";
    let ran = end(bench.spawn(&test.split_whitespace().collect::<Vec<_>>()));
    let history = fs::read_to_string(bench.latest().join("history.jsonl")).unwrap();
    for text in [ran.stdout, ran.stderr, history] {
        assert!(text.contains("$QUORATE_PASSWORD") && !text.contains("hunter22"), "{text}");
    }
}
