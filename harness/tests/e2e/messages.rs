//! Queues and logs as real processes: the bundled ones, and a log that is accessed through a
//! client process.

use crate::real::bench_with;
use crate::support::Bench;
use quorate_targets::bugs::Bug;

/// Logs in memory. They lose every message whose number is divisible by the second argument.
const LOGS: &str = r#"
import json, sys, threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

(host, port), forgotten = sys.argv[1].split(":"), int(sys.argv[2])
logs, lock = {}, threading.Lock()

def carry_out(f, key, value):
    log = logs.setdefault(key, [])
    if f == "send":
        log.append(value)
        return [f, key, len(log) - 1]
    seen = [[at, sent] for at, sent in enumerate(log) if at >= value and sent % forgotten]
    return [f, key, seen[:50]]

class Server(BaseHTTPRequestHandler):
    def do_POST(self):
        steps = json.loads(self.rfile.read(int(self.headers["content-length"])))
        with lock:
            answer = json.dumps([carry_out(*step) for step in steps]).encode()
        self.send_response(200)
        self.end_headers()
        self.wfile.write(answer)

    def log_message(*_):
        pass

ThreadingHTTPServer((host, int(port)), Server).serve_forever()
"#;

const CLIENT: &str = r#"
import json, sys, urllib.request

def ask(steps):
    url, body = f"http://{sys.argv[1]}/", json.dumps(steps).encode()
    return json.loads(urllib.request.urlopen(url, body).read())

for line in sys.stdin:
    op = json.loads(line)
    whole = op["f"] == "txn"
    value = ask(op["value"]) if whole else ask([[op["f"], op["key"], op["value"]]])[0][2]
    print(json.dumps({"type": "ok", "value": value}), flush=True)
"#;

const TARGET: &str = r#"
nodes = 1
start = "python3 logs.py {ip}:4000 {forgotten}"
client = "python3 client.py {ip}:4000"
promises = { log = "log" }
[options]
forgotten = 1000000
"#;

#[test]
fn queues_and_logs_keep_their_guarantees_under_real_faults() {
    let bench = Bench::new();
    for target in ["queue", "stream", "events"] {
        let faults = ["--nemesis", "power,partition,pause", "--nemesis-interval", "1s"];
        let run = ["run", target, "-t", "8", "--seed", "1"];
        bench.quorate(&[&run[..], &faults].concat()).expect(0);
        bench.expect_served(true);
    }
}

#[test]
fn a_log_that_is_not_flushed_loses_messages_within_five_runs() {
    Bench::new().catches_within_five(Bug::LazyFlush.entry());
}

#[test]
fn a_custom_log_can_be_tested_with_a_stateless_client() {
    let Some(bench) = bench_with(&["python3"]) else { return };
    for (name, text) in [("logs.py", LOGS), ("client.py", CLIENT), ("logs.toml", TARGET)] {
        std::fs::write(bench.folder.path().join(name), text).unwrap();
    }
    let run = ["run", "logs.toml", "--workload", "log", "--nemesis", "none", "-t", "4"];
    for txn in ["txn=0", "txn=1"] {
        let run = [&run[..], &["--workload-opt", txn]].concat();
        bench.quorate(&run).expect(0);
        bench.expect_served(false);
        let forgets = [&run[..], &["--target-opt", "forgotten=7", "--format", "json"]].concat();
        let forgets = [&forgets[..], &["--recovery", "5s"]].concat();
        let verdict = bench.quorate(&forgets).expect(1).verdict();
        assert!(verdict["anomaly_types"].to_string().contains("lost-write"), "{verdict}");
    }
}
