//! Compares the inferred edges with all serial orders of small random tables.

use super::*;
use crate::models::Family;
use crate::transactions::graph::DependencyKind;
use crate::transactions::{MicroOp, Options, Session, Workload, check, report::conclude};
use crate::value::Value;
use crate::verdict::Valid;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;

/// The values of all rows that exist.
type State = BTreeMap<KeyId, ValueId>;

const KEYS: i64 = 3;

/// Returns the state after a transaction, or nothing if one of its reads contradicts `state`.
fn apply(table: &Table, txn: u32, state: &State) -> Option<State> {
    let mut state = state.clone();
    for op in table.ops(TxnId(txn)) {
        let there = state.get(&op.key).copied();
        match op.action {
            Action::Insert(_) if there.is_some() => return None,
            Action::Read(value) if there.unwrap_or(ValueId::NIL) != value => return None,
            Action::ReadWhere(rows) => {
                let predicate = Predicate::of(predicate_of(table.key(op.key))).unwrap();
                let matching = state.iter().filter(|row| predicate.matches(table.value(*row.1)));
                let found: State = matching.map(|(key, value)| (*key, *value)).collect();
                if found != table.rows(rows).iter().copied().collect() {
                    return None;
                }
            }
            _ => apply_write(&mut state, op),
        }
    }
    Some(state)
}

/// Returns all serial orders that explain all reads. Each contains the committed transactions and
/// maybe some of unknown outcome. The first transaction of the table creates the initial rows, so
/// it always comes first.
fn orders(table: &Table) -> Vec<Vec<u32>> {
    fn go(table: &Table, order: &mut Vec<u32>, state: &State, all: &mut Vec<Vec<u32>>) {
        let outcome = |txn: u32| table.txns()[txn as usize].outcome;
        let left: Vec<u32> = (0..table.len() as u32)
            .filter(|txn| !order.contains(txn) && outcome(*txn) != Outcome::Fail)
            .collect();
        if left.iter().all(|txn| outcome(*txn) == Outcome::Info) {
            all.push(order.clone());
        }
        for txn in left {
            if order.is_empty() && txn != 0 {
                break;
            }
            if let Some(next) = apply(table, txn, state) {
                order.push(txn);
                go(table, order, &next, all);
                order.pop();
            }
        }
    }
    let mut all = Vec::new();
    go(table, &mut Vec::new(), &State::new(), &mut all);
    all
}

fn predicate(rng: &mut ChaCha8Rng) -> Value {
    let number = |rng: &mut ChaCha8Rng, most: i64| Value::Int(rng.random_range(0..most));
    match rng.random_range(0..3) {
        0 => Value::Bool(true),
        1 => Value::list([Value::str("="), number(rng, 6)]),
        _ => Value::list([Value::str("mod"), Value::Int(2), number(rng, 2)]),
    }
}

/// The kind of database that produces a random table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// Runs transactions one after the other, but some of them see an old state, and some see a
    /// different state at each step.
    Sloppy,
    /// Like `Sloppy`, but each row changes only once and all outcomes are known.
    Once,
    /// Each transaction sees one snapshot and writes only rows that did not change since.
    Snapshots,
}

struct Database<'r> {
    kind: Kind,
    rng: &'r mut ChaCha8Rng,
    table: Table,
    /// The state after each transaction that took effect.
    states: Vec<State>,
    /// For each row, the index of the last state that changed it.
    changed: BTreeMap<KeyId, usize>,
    fresh: i64,
}

/// Returns a random table produced by such a database.
fn random(seed: u64, kind: Kind) -> Table {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let mut table = Table::default();
    let session = table.add_session(0);
    table.begin(session, Outcome::Ok, None, None);
    let (states, changed) = (vec![State::new()], BTreeMap::new());
    let mut database = Database { kind, rng, table, states, changed, fresh: 0 };
    for row in 0..KEYS {
        if database.rng.random() {
            let value = database.value();
            let key = database.table.key_id(&Value::Int(row));
            database.table.push(key, Action::Init(value));
            database.states[0].insert(key, value);
        }
    }
    for _ in 0..database.rng.random_range(2..5) {
        database.transaction();
    }
    database.table
}

impl Database<'_> {
    fn value(&mut self) -> ValueId {
        self.fresh += 1;
        self.table.value_id(&Value::Int(self.fresh - 1))
    }

    fn transaction(&mut self) {
        let outcome = match self.rng.random_range(0..8) {
            0 => Outcome::Fail,
            1 if self.kind != Kind::Once => Outcome::Info,
            _ => Outcome::Ok,
        };
        let txn = self.table.begin(Session(0), outcome, None, None);
        let torn = self.kind != Kind::Snapshots && self.rng.random_range(0..4) == 0;
        let last = self.states.len() - 1;
        let stale = self.rng.random_range(0..if self.kind == Kind::Snapshots { 2 } else { 3 }) == 0;
        let mut from = if stale { self.rng.random_range(0..=last) } else { last };
        for _ in 0..self.rng.random_range(1..4) {
            from = if torn { self.rng.random_range(0..=last) } else { from };
            self.step(txn, from);
        }
        if outcome != Outcome::Fail {
            let next = apply_writes(&self.table, txn, &self.states[last]);
            self.states.push(next);
            for op in self.table.ops(txn).iter().filter(|op| written(op.action).is_some()) {
                self.changed.insert(op.key, last + 1);
            }
        }
    }

    fn step(&mut self, txn: TxnId, from: usize) {
        let seen = apply_writes(&self.table, txn, &self.states[from]);
        let row = self.rng.random_range(0..KEYS);
        let id = self.table.key_id(&Value::Int(row));
        let written = self.table.all_ops().iter().any(|op| {
            op.key == id && written(op.action).is_some() && !matches!(op.action, Action::Init(_))
        });
        let changed = self.changed.get(&id).copied().unwrap_or(0);
        let may = match self.kind {
            Kind::Sloppy => true,
            Kind::Once => !written,
            Kind::Snapshots => changed <= from,
        };
        match self.rng.random_range(0..6) {
            0 | 1 => {
                let json = predicate(self.rng);
                let predicate = Predicate::of(&json).unwrap();
                let all = seen.iter().filter(|row| predicate.matches(self.table.value(*row.1)));
                let rows: Vec<_> = all.map(|(key, value)| (*key, *value)).collect();
                let id = self.table.key_id(&Value::list([Value::str("rp"), json]));
                let rows = self.table.add_rows(rows);
                self.table.push(id, Action::ReadWhere(rows));
            }
            2 => {
                let value = seen.get(&id).copied().unwrap_or(ValueId::NIL);
                self.table.push(id, Action::Read(value));
            }
            kind @ (3 | 4) if may => {
                let value = self.value();
                let insert = kind == 3 && !seen.contains_key(&id);
                let write = if insert { Action::Insert(value) } else { Action::Write(value) };
                self.table.push(id, write);
            }
            5 if may => self.table.push(id, Action::Delete),
            _ => {}
        }
    }
}

/// Returns the state after a transaction, without checking its reads.
fn apply_writes(table: &Table, txn: TxnId, state: &State) -> State {
    let mut state = state.clone();
    table.ops(txn).iter().for_each(|op| apply_write(&mut state, op));
    state
}

fn apply_write(state: &mut State, op: &MicroOp) {
    match op.action {
        Action::Init(value) | Action::Write(value) | Action::Insert(value) => {
            state.insert(op.key, value);
        }
        Action::Delete => _ = state.remove(&op.key),
        _ => {}
    }
}

fn histories() -> u64 {
    if std::env::var_os("QUORATE_NIGHTLY").is_some() { 100_000 } else { 5_000 }
}

/// If some serial order explains a table, the checker infers only what holds in all such orders.
#[test]
fn each_edge_holds_in_all_serial_orders() {
    let mut counts: BTreeMap<DependencyKind, u64> = BTreeMap::new();
    let mut serial = 0;
    for seed in 0..histories() {
        let table = random(seed, Kind::Sloppy);
        let orders = orders(&table);
        if orders.is_empty() {
            continue;
        }
        serial += 1;
        let mut options = Options::default();
        options.keys.reads_before_writes = true;
        let universe = infer(&table, &options, &Stop::when(&|| false));
        let found = &universe.findings;
        assert!(found.list.is_empty() && found.unchecked.is_empty(), "seed {seed}: {found:#?}");
        for txn in (0..table.len() as u32).filter(|txn| universe.committed.contains(*txn)) {
            let all = orders.iter().all(|order| order.contains(&txn));
            assert!(all, "seed {seed}: {txn} need not have committed");
        }
        let graph = universe.edges.into_graph();
        assert_eq!(graph.nodes(), table.len(), "so few edges need no joints");
        for txn in 0..table.len() as u32 {
            for arc in graph.arcs(txn) {
                for order in &orders {
                    let place = |txn: u32| order.iter().position(|other| *other == txn);
                    let (a, b) = (place(txn), place(arc.target()));
                    let words: Vec<String> = order.iter().map(|txn| table.describe(*txn)).collect();
                    assert!(a.is_some() && a < b, "seed {seed}: {txn} {arc:?} but {words:#?}");
                }
                *counts.entry(arc.kind()).or_default() += 1;
            }
        }
    }
    assert!(serial > histories() / 10, "only {serial} are serializable");
    assert_eq!(counts.len(), 5, "each reason must come up: {counts:?}");
}

fn checked(table: &Table, model: &str) -> crate::verdict::CheckerReport {
    let options = Options {
        workload: Some(Workload::ClosedPredicate),
        models: vec![Family::Transactions.find(model).unwrap()],
        ..Options::default()
    };
    let (rows, never) = (Workload::ClosedPredicate, Stop::when(&|| false));
    check::infer(table, rows, &options, Vec::new(), &never, |inference, edges| {
        conclude(table, &options, rows, inference, edges, &never)
    })
}

/// If each row changes only once and all outcomes are known, the inference is complete.
#[test]
fn a_table_without_anomalies_has_a_serial_order() {
    let mut counts = [0_u64; 2];
    for seed in 0..histories() {
        let table = random(seed, Kind::Once);
        let expected = !orders(&table).is_empty();
        let report = checked(&table, "serializable");
        let found = report.valid != Valid::False;
        let words: Vec<String> = (0..table.len() as u32).map(|txn| table.describe(txn)).collect();
        assert_eq!(expected, found, "seed {seed}: {words:#?} {report:#?}");
        counts[usize::from(found)] += 1;
    }
    assert!(counts.iter().all(|count| *count > 100), "both verdicts must come up: {counts:?}");
}

/// A database with snapshots never violates snapshot isolation, but it does show write skew.
#[test]
fn snapshots_show_write_skew_and_nothing_worse() {
    let mut skews = 0;
    for seed in 0..histories() {
        let table = random(seed, Kind::Snapshots);
        let report = checked(&table, "snapshot-isolation");
        let words: Vec<String> = (0..table.len() as u32).map(|txn| table.describe(txn)).collect();
        assert!(report.valid != Valid::False, "seed {seed}: {words:#?} {report:#?}");
        let found = report.details["found"].as_object().unwrap();
        skews += u64::from(found.contains_key("G2"));
    }
    assert!(skews > histories() / 500, "only {skews} through a predicate");
}
