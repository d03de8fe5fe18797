//! Checks long histories of correct databases, mostly of rows that are inserted and deleted. Almost
//! all must be decided within a few steps.

use crate::transactions_support::notation;
use crate::transactions_support::random::{Op, Predicate, Row, Txn, World};
use quorate_checkers::history::jsonl;
use quorate_checkers::models::Family;
use quorate_checkers::transactions::{Options, Outcome, Workload, check};
use quorate_checkers::verdict::Valid;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::json;
use std::collections::BTreeMap;

const CLIENTS: usize = 10;
const ROWS: i64 = 300;
const VALUES: i64 = 40;

/// The isolation level of the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Isolation {
    /// Each transaction executes at one moment.
    Strict,
    /// Each transaction that writes executes at one moment. The others may see an old state.
    Serializable,
    /// Each transaction reads at one moment and writes at a later one. It fails if a row that it
    /// writes has changed in between.
    Snapshot,
}

type Rows = BTreeMap<i64, i64>;

struct Database {
    rng: ChaCha8Rng,
    isolation: Isolation,
    /// The state after each commit.
    states: Vec<Rows>,
    /// The key of the next row to insert.
    fresh: i64,
}

impl Database {
    fn read_where(&mut self, state: &Rows, value: i64) -> Op {
        let predicate = match self.rng.random_range(0..20) {
            0 => Predicate::True,
            1 | 2 => Predicate::Odd(value % 2 == 1),
            _ => Predicate::Equals(value),
        };
        let found = state.iter().filter(|row| predicate.matches(*row.1));
        Op::ReadWhere(predicate, found.map(|(key, value)| (*key, *value)).collect())
    }

    /// Returns the operations of a client that sees this state.
    fn ops(&mut self, state: &Rows) -> Vec<Op> {
        let value = self.rng.random_range(0..VALUES);
        let some = self.rng.random_range(0..self.fresh.max(1));
        let read = Op::Read(some, Row(state.get(&some).copied().into_iter().collect()));
        let there = state.contains_key(&some);
        match self.rng.random_range(0..8) {
            0 | 1 if self.fresh < ROWS => {
                self.fresh += 1;
                vec![self.read_where(state, value), Op::Insert(self.fresh - 1, value)]
            }
            2 if there => vec![read, Op::Delete(some)],
            4 => vec![read, self.read_where(state, value)],
            _ => vec![self.read_where(state, value), self.read_where(state, value + 1)],
        }
    }

    fn look(&mut self) -> (usize, Vec<Op>) {
        let newest = self.states.len() - 1;
        let ops = self.ops(&self.states[newest].clone());
        let old = newest.saturating_sub(self.rng.random_range(0..20));
        if self.isolation == Isolation::Serializable && ops.iter().all(|op| op.written().is_none())
        {
            return (old, self.ops_that_read(&self.states[old].clone()));
        }
        (newest, ops)
    }

    fn ops_that_read(&mut self, state: &Rows) -> Vec<Op> {
        let value = self.rng.random_range(0..VALUES);
        vec![self.read_where(state, value), self.read_where(state, value + 1)]
    }

    /// Commits a transaction that saw the state with this number, and returns whether it
    /// succeeded.
    fn commit(&mut self, seen: usize, ops: &[Op]) -> bool {
        let newest = &self.states[self.states.len() - 1];
        let mut written = ops.iter().filter_map(Op::written);
        if written.any(|key| newest.get(&key) != self.states[seen].get(&key)) {
            return false;
        }
        let mut next = newest.clone();
        for op in ops {
            match op {
                Op::Insert(key, value) | Op::Write(key, value) => next.insert(*key, *value),
                Op::Delete(key) => next.remove(key),
                _ => None,
            };
        }
        self.states.push(next);
        true
    }
}

/// A transaction in progress: what it saw, once it has read, and its outcome, once it has ended.
struct Running {
    begin: usize,
    seen: Option<(usize, Vec<Op>)>,
    outcome: Option<Outcome>,
}

fn run(isolation: Isolation, seed: u64, count: usize) -> World {
    let rng = ChaCha8Rng::seed_from_u64(seed);
    let mut database = Database { rng, isolation, states: vec![Rows::new()], fresh: 0 };
    let mut txns = Vec::new();
    let mut processes: Vec<u64> = (0..CLIENTS as u64).collect();
    let mut running: Vec<Option<Running>> = (0..CLIENTS).map(|_| None).collect();
    for clock in 2.. {
        let client = database.rng.random_range(0..CLIENTS);
        let Some(mut txn) = running[client].take() else {
            if txns.len() < count {
                running[client] = Some(Running { begin: clock, seen: None, outcome: None });
            } else if running.iter().all(Option::is_none) {
                break;
            }
            continue;
        };
        if let (Some(outcome), Some((_, ops))) = (txn.outcome, &txn.seen) {
            let (process, begin, ops) = (processes[client], txn.begin, ops.clone());
            txns.push(Txn { process, begin, end: clock, outcome, ops });
            processes[client] += if outcome == Outcome::Info { CLIENTS as u64 } else { 0 };
            continue;
        }
        let must_read = txn.seen.is_none();
        let (seen, ops) = txn.seen.take().unwrap_or_else(|| database.look());
        if !must_read || isolation != Isolation::Snapshot {
            let lost = database.rng.random_range(0..200) == 0;
            let happened = !(lost && database.rng.random()) && database.commit(seen, &ops);
            txn.outcome = Some(match (lost, happened) {
                (true, _) => Outcome::Info,
                (_, true) => Outcome::Ok,
                (_, false) => Outcome::Fail,
            });
        }
        txn.seen = Some((seen, ops));
        running[client] = Some(txn);
    }
    World { workload: Workload::ClosedPredicate, keys: ROWS, initial: Rows::new(), txns }
}

/// Checks some histories of a database that satisfies a model. At most `open` of them may be
/// undecided, which is the current number: in these, the replay fails and the search does not
/// repair it.
fn check_model(isolation: Isolation, model: &str, open: usize) {
    let models = vec![Family::Transactions.find(model).unwrap()];
    // Enough for a few passes over all dependencies.
    let options = Options { models, everything: false, steps: 5_000_000, ..Options::default() };
    let verdict = |seed| check(&run(isolation, seed, 3_000).history(), &options).valid;
    let verdicts: Vec<Valid> = (0..12).map(verdict).collect();
    assert!(!verdicts.contains(&Valid::False), "{model}: {verdicts:?}");
    let undecided = verdicts.iter().filter(|valid| **valid == Valid::Unknown).count();
    assert!(undecided <= open, "{model}: {verdicts:?}");
}

#[test]
fn strict_serializability() {
    check_model(Isolation::Strict, "strict-serializable", 1);
}

#[test]
fn serializability() {
    check_model(Isolation::Serializable, "serializable", 3);
}

#[test]
fn snapshot_isolation() {
    check_model(Isolation::Snapshot, "strong-snapshot-isolation", 0);
}

/// Eight overlapping clients read one register and overwrite another. Their ranks are often equal
/// or missing, so only later reads show which of two writes came first.
#[test]
fn registers_with_equal_and_missing_ranks() {
    let (mut state, mut events) = ([None; 10], BTreeMap::new());
    for at in 0..3_000_usize {
        let noise = (at + 7).pow(2) % 10_007 * 7_919 % 65_521;
        let (read, written) = (noise % 10, (noise % 10 + 1 + noise / 10 % 9) % 10);
        let event = |kind: &str, seen: Option<usize>| {
            let ops = json!([["r", read, seen], ["w", written, at]]);
            let rank = (at % 5 > 0).then_some(at / 3);
            json!({"type": kind, "process": at % 8, "f": "txn", "value": ops, "rank": rank})
        };
        events.insert((at + noise / 90 % 4, at), event("invoke", None));
        events.insert((at + 4 + noise / 360 % 4, at), event("ok", state[read]));
        state[written] = Some(at);
    }
    let timed = |((time, _), event): (&(usize, usize), &mut serde_json::Value)| {
        event["time"] = json!(time);
        event.to_string()
    };
    let lines: Vec<String> = events.iter_mut().map(timed).collect();
    let history = jsonl::read(lines.join("\n").as_bytes(), "test").unwrap();
    for model in ["serializable", "snapshot-isolation"] {
        let options = Options {
            models: vec![Family::Transactions.find(model).unwrap()],
            transaction_order: Some("rank".to_owned()),
            everything: false,
            steps: 300_000,
            ..Options::default()
        };
        assert_eq!(check(&history, &options).valid, Valid::True, "{model}");
    }
}

/// Two bulk appends to one list have 400 million pairs of elements. The closest one is shown.
#[test]
fn bulk_appends_to_one_list() {
    let elements: Vec<u32> = (1..=40_000).collect();
    let appends: Vec<_> = elements.iter().map(|it| format!(r#"["append","x",{it}]"#)).collect();
    let (first, second) = (appends[..20_000].join(","), appends[20_000..].join(","));
    let text = format!(
        r#"0 ok {first}
           1 ok ["r","x",[]],{second}
           2 ok ["r","x",{elements:?}]"#
    );
    let why = check(&notation::history(&text), &Options::default()).why.unwrap();
    assert!(why.contains("T1 did not see T2's append of 1 to x"), "{why}");
    assert!(why.contains("T1 appended 20001 to x after T2 appended 20000"), "{why}");
}
