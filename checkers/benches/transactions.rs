//! Measures the user CPU time and the memory of transaction checks, by size, compared with
//! `adya`, which works like Elle too. The values show the order of versions completely (lists) or
//! largely (registers).
//!
//! ```text
//! cargo bench -p quorate-checkers --bench transactions             # all
//! cargo bench -p quorate-checkers --bench transactions -- lists    # rows whose name has "lists"
//! RUSTFLAGS="--cfg peers" cargo bench ...                          # and the peer
//! ```
//!
//! Histories are valid. Each transaction has one to four micro-operations, on ten keys at a time,
//! with 32 writes per key. One transaction in fifty fails, and the outcome of one in a hundred is
//! unknown. The check starts with the history in memory and ends with the report; `from text`
//! includes reading the same history from JSON lines. `B/txn` is the peak memory without what was
//! allocated before. Every verdict is known and compared. The last column is the peer's CPU time
//! divided by ours. With linearizable keys, the peer's time grows with the square of the history,
//! so it gets at most a thousand transactions.
//!
//! `huge-scc` is Elle's own stress test: 10,000 transactions, most of them in one component. It
//! runs only if the test cases are stored beside this repository.

#![expect(clippy::print_stdout, reason = "it is a report")]
#![expect(clippy::unwrap_used, reason = "the histories are our own")]

#[path = "linearizable/measure.rs"]
mod measure;
#[path = "../tests/checkers/transactions_support/mod.rs"]
mod transactions_support;

use measure::{Cost, measure};
use quorate_checkers::format::{Format, Options as Reading, read};
use quorate_checkers::history::{History, jsonl};
use quorate_checkers::transactions::{KeyRules, Options, Table, Workload, check};
use quorate_checkers::verdict::Valid;
use transactions_support::database::{Isolation, Load, simulate};
use transactions_support::{bytes, folder};

/// The assumptions about registers, by name.
const RULES: [(&str, KeyRules); 3] = [
    ("no rule", KeyRules { sequential: false, linearizable: false, reads_before_writes: false }),
    ("seq. + wfr", KeyRules { sequential: true, linearizable: false, reads_before_writes: true }),
    (
        "linearizable",
        KeyRules { sequential: false, linearizable: true, reads_before_writes: false },
    ),
];

const MILLION: usize = 1_000_000;

/// The size of a history, and whether the peer checks it too.
#[derive(Clone, Copy)]
struct Shape {
    txns: usize,
    clients: usize,
    peer: bool,
}

fn main() {
    // `cargo test --all-targets` runs benchmarks without `--bench`; then small ones suffice.
    let real = std::env::args().any(|argument| argument == "--bench");
    let filter = std::env::args().skip(1).find(|argument| !argument.starts_with("--"));
    let rows = Rows { filter };
    println!(
        "{:<44} {:>9}  {:<9} {:>12} {:>9} {:>7} {:>7}",
        "history", "txns", "checker", "user CPU", "ns/txn", "B/txn", "ratio"
    );
    let divisor = if real { 1 } else { 1000 };
    for (clients, peer_max) in [(10, MILLION), (100, MILLION / 10)] {
        for txns in [MILLION / 100, MILLION / 10, MILLION] {
            let shape = Shape { txns: (txns / divisor).max(100), clients, peer: txns <= peer_max };
            rows.valid("lists", shape, Workload::Append, KeyRules::default());
        }
    }
    for (rule, keys) in RULES {
        for txns in [MILLION / 1000, MILLION / 100, MILLION / 10] {
            let peer = !keys.linearizable || txns <= MILLION / 1000;
            let shape = Shape { txns: (txns / divisor).max(100), clients: 10, peer };
            rows.valid(&format!("registers, {rule}"), shape, Workload::Register, keys);
        }
    }
    rows.huge_scc();
}

struct Rows {
    filter: Option<String>,
}

/// A history as text, with the options and the expected verdict of its check.
struct Case {
    text: Vec<u8>,
    format: Format,
    options: Options,
    valid: Valid,
    txns: usize,
}

impl Rows {
    fn wants(&self, name: &str) -> bool {
        self.filter.as_ref().is_none_or(|filter| name.contains(filter.as_str()))
    }

    /// Measures a valid history.
    fn valid(&self, kind: &str, shape: Shape, workload: Workload, keys: KeyRules) {
        let Shape { txns, clients, peer } = shape;
        let name = format!("{kind}, {clients} clients");
        if !self.wants(&name) {
            return;
        }
        let load = Load::new(workload, Isolation::StrictSerializable, 1);
        let history = simulate(Load { clients, transactions: txns, ..load });
        let mut text = Vec::new();
        jsonl::write(&mut text, history.events()).unwrap();
        drop(history);
        let options = Options { workload: Some(workload), keys, ..Options::default() };
        let format = Format::Jsonl;
        Case { text, format, options, valid: Valid::True, txns }.measure(&name, peer);
    }

    fn huge_scc(&self) {
        let name = "huge-scc";
        let Some(folder) = folder().filter(|_| self.wants(name)) else { return };
        let text = bytes(&folder.join("jepsen-edn/huge-scc.edn.gz"));
        let options = Options { workload: Some(Workload::Append), ..Options::default() };
        let reading = Reading::default();
        let history = read(&text[..], name, Format::Edn, reading).unwrap().history;
        let txns = Table::from_history(&history).unwrap().len();
        let case = Case { text, format: Format::Edn, options, valid: Valid::False, txns };
        case.measure(name, true);
    }
}

impl Case {
    /// Measures the case and prints the results.
    fn measure(&self, name: &str, with_peer: bool) {
        let read = || read(&self.text[..], name, self.format, Reading::default()).unwrap().history;
        let history = read();
        let run = |history: &History| {
            let report = check(history, &self.options);
            assert_eq!(report.valid, self.valid, "{name}: {:?}", report.why);
        };
        let ((), ours) = measure(|| run(&history));
        let ((), table) = measure(|| drop(Table::from_history(&history).unwrap()));
        drop(history);
        let ((), whole) = measure(|| run(&read()));
        let from_text = format!("{name}, from text");
        self.row(&format!("{name}, table alone"), "quorate", table, None);
        let theirs = if with_peer { self.peer() } else { None };
        for (name, ours, theirs) in [
            (name, ours, theirs.map(|both| both.0)),
            (&from_text, whole, theirs.map(|both| both.1)),
        ] {
            self.row(name, "quorate", ours, None);
            if let Some(theirs) = theirs {
                self.row(name, "adya 0.1", theirs, Some(ours));
            }
        }
    }

    /// Returns nothing, because the peer is not built.
    #[cfg(not(peers))]
    #[expect(clippy::unused_self, reason = "where there is a peer it is given the case")]
    fn peer(&self) -> Option<(Cost, Cost)> {
        None
    }

    /// Returns the peer's cost without and with reading the text.
    #[cfg(peers)]
    #[expect(clippy::unnecessary_wraps, reason = "where it is not built there is nothing")]
    fn peer(&self) -> Option<(Cost, Cost)> {
        let text = std::str::from_utf8(&self.text).unwrap();
        let workload = match self.options.workload {
            Some(Workload::Register) => adya::Workload::RwRegister,
            _ => adya::Workload::ListAppend,
        };
        let keys = self.options.keys;
        let options = adya::Opts {
            wfr_keys: keys.reads_before_writes,
            sequential_keys: keys.sequential,
            linearizable_keys: keys.linearizable,
            ..adya::Opts::default()
        };
        let expected =
            if self.valid == Valid::True { adya::Valid::True } else { adya::Valid::False };
        let (history, reading) = measure(|| adya::History::parse(text).unwrap());
        let (report, check) = measure(|| adya::check(&history, workload, &options));
        assert_eq!(report.valid, expected, "{:?}", report.anomaly_types);
        // The parsed history stays in memory during the check.
        let bytes = reading.bytes.max(reading.kept + check.bytes);
        let whole = Cost { cpu: reading.cpu + check.cpu, bytes, kept: 0 };
        Some((check, whole))
    }

    /// Prints a row. `ours` is the cost that the peer's is compared with.
    fn row(&self, name: &str, checker: &str, cost: Cost, ours: Option<Cost>) {
        let txns = self.txns;
        let each = cost.cpu.as_nanos() as f64 / txns as f64;
        let bytes = cost.bytes as f64 / txns as f64;
        let cpu = format!("{:.3} ms", cost.cpu.as_secs_f64() * 1e3);
        let ratio = ours.map_or_default(|ours| {
            format!("{:.1}", cost.cpu.as_secs_f64() / ours.cpu.as_secs_f64())
        });
        println!(
            "{name:<44} {txns:>9}  {checker:<9} {cpu:>12} {each:>9.0} {bytes:>7.0} {ratio:>7}"
        );
    }
}
