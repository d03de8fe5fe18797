//! Small random histories of lists, registers, or rows that are also read by predicate.
//!
//! Clients take turns. A transaction reads from a state that may be old, or from a different one
//! in each step. It sees its own writes, and commits regardless of what others did in the
//! meantime. Occasionally, the result of a read is changed. So most histories violate some models
//! and satisfy others.

#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use quorate_checkers::history::{History, jsonl};
use quorate_checkers::transactions::{Outcome, Workload};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// The content of a key: a list, or at most one value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Row(pub(crate) Vec<i64>);

impl Row {
    pub(crate) fn one(&self) -> Option<i64> {
        self.0.last().copied()
    }
}

/// A condition on the value of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Predicate {
    True,
    Equals(i64),
    Odd(bool),
}

impl Predicate {
    pub(crate) fn matches(self, value: i64) -> bool {
        match self {
            Predicate::True => true,
            Predicate::Equals(wanted) => wanted == value,
            Predicate::Odd(odd) => (value % 2 == 1) == odd,
        }
    }

    fn json(self) -> Json {
        match self {
            Predicate::True => json!(true),
            Predicate::Equals(value) => json!(["=", value]),
            Predicate::Odd(odd) => json!(["mod", 2, i64::from(odd)]),
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Op {
    Read(i64, Row),
    ReadWhere(Predicate, Vec<(i64, i64)>),
    Write(i64, i64),
    Insert(i64, i64),
    Delete(i64),
    Append(i64, i64),
}

impl Op {
    /// Returns the key that the operation writes, if any.
    pub(crate) fn written(&self) -> Option<i64> {
        match self {
            Op::Read(..) | Op::ReadWhere(..) => None,
            Op::Write(key, _) | Op::Insert(key, _) | Op::Delete(key) | Op::Append(key, _) => {
                Some(*key)
            }
        }
    }

    /// Applies the operation to a row that it writes.
    pub(crate) fn leave(&self, row: &mut Row) {
        match self {
            Op::Read(..) | Op::ReadWhere(..) => {}
            Op::Write(_, value) | Op::Insert(_, value) => row.0 = vec![*value],
            Op::Delete(_) => row.0.clear(),
            Op::Append(_, value) => row.0.push(*value),
        }
    }

    /// Returns the operation as in a history. The results of reads are included only if `known` is
    /// set.
    fn json(&self, known: bool, workload: Workload) -> Json {
        match self {
            Op::Read(key, row) if known && workload == Workload::Append => {
                json!(["r", format!("x{key}"), row.0])
            }
            Op::Read(key, row) => {
                json!(["r", format!("x{key}"), row.one().filter(|_| known)])
            }
            Op::ReadWhere(predicate, rows) => {
                let rows = rows.iter().map(|(key, value)| (format!("x{key}"), json!(value)));
                let rows = if known { Json::Object(rows.collect()) } else { Json::Null };
                json!(["rp", predicate.json(), rows])
            }
            Op::Write(key, value) => json!(["w", format!("x{key}"), value]),
            Op::Insert(key, value) => json!(["insert", format!("x{key}"), value]),
            Op::Delete(key) if workload == Workload::Register => {
                json!(["w", format!("x{key}"), null])
            }
            Op::Delete(key) => json!(["delete", format!("x{key}"), null]),
            Op::Append(key, value) => json!(["append", format!("x{key}"), value]),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Txn {
    pub(crate) process: u64,
    pub(crate) begin: usize,
    pub(crate) end: usize,
    pub(crate) outcome: Outcome,
    pub(crate) ops: Vec<Op>,
}

/// A history with the initial rows.
#[derive(Clone, Debug)]
pub(crate) struct World {
    pub(crate) workload: Workload,
    pub(crate) keys: i64,
    pub(crate) initial: BTreeMap<i64, i64>,
    pub(crate) txns: Vec<Txn>,
}

/// The parameters of random histories.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape {
    pub(crate) workload: Workload,
    pub(crate) txns: usize,
    pub(crate) keys: i64,
    pub(crate) ops: usize,
    /// The number of different values; `None` means that all values are unique.
    pub(crate) values: Option<i64>,
}

impl World {
    pub(crate) fn keys(&self) -> std::ops::Range<i64> {
        0..self.keys
    }

    pub(crate) fn initial(&self, key: i64) -> Row {
        Row(self.initial.get(&key).copied().into_iter().collect())
    }

    /// Returns the history as lines of JSON.
    pub(crate) fn text(&self) -> String {
        let mut events: Vec<(usize, Json)> = Vec::new();
        let mut add = |at: usize, process: u64, kind: &str, f: &str, value: Json| {
            let event = json!({"process": process, "type": kind, "f": f, "value": value});
            events.push((at, event));
        };
        if !self.initial.is_empty() {
            let rows: serde_json::Map<String, Json> =
                self.initial.iter().map(|(key, value)| (format!("x{key}"), json!(value))).collect();
            add(0, 99, "invoke", "init", Json::Object(rows.clone()));
            add(1, 99, "ok", "init", Json::Object(rows));
        }
        for txn in &self.txns {
            let value =
                |known: bool| txn.ops.iter().map(|op| op.json(known, self.workload)).collect();
            add(txn.begin, txn.process, "invoke", "txn", value(false));
            let (kind, known) = match txn.outcome {
                Outcome::Ok => ("ok", true),
                Outcome::Fail => ("fail", false),
                Outcome::Info => ("info", false),
            };
            add(txn.end, txn.process, kind, "txn", value(known));
        }
        events.sort_by_key(|event| event.0);
        let mut text = String::new();
        for (index, (_, event)) in events.iter_mut().enumerate() {
            event["index"] = json!(index);
            event["time"] = json!(index * 1000);
            writeln!(text, "{event}").unwrap();
        }
        text
    }

    pub(crate) fn history(&self) -> History {
        jsonl::read(self.text().as_bytes(), "random").unwrap()
    }
}

struct Running {
    txn: Txn,
    /// The number of commits that it sees.
    snapshot: usize,
    torn: bool,
}

/// The state of the simulated database.
struct Database<'r> {
    rng: &'r mut ChaCha8Rng,
    shape: Shape,
    world: World,
    /// The transactions that took effect, in order.
    done: Vec<Txn>,
    fresh: i64,
    /// One in this many reads is changed.
    wild: u32,
    clock: usize,
}

/// Returns a random history.
pub(crate) fn draw(rng: &mut ChaCha8Rng, shape: Shape) -> World {
    let keys = rng.random_range(1..=shape.keys);
    let mut world =
        World { workload: shape.workload, keys, initial: BTreeMap::new(), txns: Vec::new() };
    let mut fresh = 0;
    if shape.workload == Workload::ClosedPredicate {
        for key in (0..keys).filter(|_| rng.random()) {
            fresh += 1;
            world.initial.insert(key, fresh);
        }
    }
    let wild = [4, 12, 1000][rng.random_range(0..3)];
    let mut database = Database { rng, shape, world, done: Vec::new(), fresh, wild, clock: 2 };
    database.run();
    database.world
}

impl Database<'_> {
    fn run(&mut self) {
        let clients = self.rng.random_range(1..4_usize);
        let mut processes: Vec<u64> = (0..clients as u64).collect();
        let mut running: Vec<Option<Running>> = (0..clients).map(|_| None).collect();
        let mut left = self.rng.random_range(1..=self.shape.txns);
        while left > 0 || running.iter().any(Option::is_some) {
            let client = self.rng.random_range(0..clients);
            self.clock += 1;
            if let Some(txn) = running[client].take() {
                if self.end(txn) == Outcome::Info {
                    processes[client] += clients as u64;
                }
            } else if left > 0 {
                left -= 1;
                let old = self.rng.random_range(0..4) == 0;
                let newest = self.done.len();
                let snapshot = if old { self.rng.random_range(0..=newest) } else { newest };
                let txn = Txn {
                    process: processes[client],
                    begin: self.clock,
                    end: 0,
                    outcome: Outcome::Ok,
                    ops: Vec::new(),
                };
                running[client] =
                    Some(Running { txn, snapshot, torn: self.rng.random_range(0..4) == 0 });
            }
        }
    }

    fn end(&mut self, running: Running) -> Outcome {
        let Running { mut txn, mut snapshot, torn } = running;
        for _ in 0..self.rng.random_range(1..=self.shape.ops) {
            if torn {
                snapshot = self.rng.random_range(0..=self.done.len());
            }
            let op = self.op(&txn, snapshot);
            txn.ops.push(op);
        }
        txn.end = self.clock;
        let happened = match self.rng.random_range(0..16) {
            0 => {
                txn.outcome = Outcome::Fail;
                self.rng.random_range(0..4) == 0
            }
            1 | 2 => {
                txn.outcome = Outcome::Info;
                self.rng.random()
            }
            _ => true,
        };
        if happened {
            // A transaction that only writes may take effect before an earlier one.
            let place = if self.rng.random_range(0..6) == 0 {
                self.done.len().saturating_sub(1)
            } else {
                self.done.len()
            };
            self.done.insert(place, txn.clone());
        }
        self.world.txns.push(txn.clone());
        txn.outcome
    }

    /// Returns the content of a key for a transaction that sees this many commits.
    fn row(&self, txn: &Txn, snapshot: usize, key: i64) -> Row {
        let mut row = self.world.initial(key);
        let done = self.done[..snapshot].iter().flat_map(|txn| &txn.ops);
        for op in done.chain(&txn.ops).filter(|op| op.written() == Some(key)) {
            op.leave(&mut row);
        }
        row
    }

    fn value(&mut self) -> i64 {
        self.fresh += 1;
        self.shape.values.map_or(self.fresh, |values| self.rng.random_range(1..=values))
    }

    fn op(&mut self, txn: &Txn, snapshot: usize) -> Op {
        let key = self.rng.random_range(0..self.world.keys);
        let reads = self.rng.random_range(0..5) < 3;
        let wild = self.rng.random_range(0..self.wild) == 0;
        match self.shape.workload {
            Workload::ClosedPredicate if reads && self.rng.random_range(0..3) > 0 => {
                self.read_where(txn, snapshot, wild)
            }
            _ if reads => {
                let row = self.row(txn, snapshot, key);
                Op::Read(key, if wild { self.changed(row) } else { row })
            }
            Workload::Append => Op::Append(key, self.value()),
            Workload::Register => Op::Write(key, self.value()),
            Workload::ClosedPredicate => {
                let there = self.row(txn, snapshot, key).one().is_some();
                match self.rng.random_range(0..6) {
                    0 | 1 if there => Op::Delete(key),
                    2 | 3 => Op::Write(key, self.value()),
                    _ if !there || wild => Op::Insert(key, self.value()),
                    _ => Op::Write(key, self.value()),
                }
            }
        }
    }

    fn read_where(&mut self, txn: &Txn, snapshot: usize, wild: bool) -> Op {
        let predicate = match self.rng.random_range(0..3) {
            0 => Predicate::True,
            1 => Predicate::Equals(self.rng.random_range(1..=self.fresh.max(1))),
            _ => Predicate::Odd(self.rng.random()),
        };
        let there = |key: i64| Some((key, self.row(txn, snapshot, key).one()?));
        let mut rows: Vec<(i64, i64)> = self
            .world
            .keys()
            .filter_map(there)
            .filter(|(_, value)| predicate.matches(*value))
            .collect();
        if wild {
            match rows.len() {
                0 => rows.push((0, self.rng.random_range(1..=self.fresh.max(1)))),
                some => {
                    rows.remove(self.rng.random_range(0..some));
                }
            }
        }
        Op::ReadWhere(predicate, rows)
    }

    fn changed(&mut self, mut row: Row) -> Row {
        let lists = self.shape.workload == Workload::Append;
        let other = self.rng.random_range(1..=self.fresh.max(1));
        match (self.rng.random_range(0..4), lists) {
            (0 | 1, _) => {
                row.0.pop();
            }
            (2, true) if row.0.len() > 1 => {
                row.0.remove(0);
            }
            (_, true) => row.0.push(other),
            (_, false) => row.0 = vec![other],
        }
        row
    }
}
