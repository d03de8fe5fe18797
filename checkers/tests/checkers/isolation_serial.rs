//! Compares the checks for serializability and snapshot isolation with a search through all
//! orders, and with the verdicts on histories from other projects.

use crate::isolation_support::cases::{below, folder};
use crate::isolation_support::oracle::{self, PreservedOrder};
use crate::isolation_support::random::{Op, Shape, Tx, history, show, table};
use quorate_checkers::history::{History, OpIndex};
use quorate_checkers::transactions::registers::ReadsFrom;
use quorate_checkers::transactions::serial::{Goal, Options, check, check_with_effort};
use quorate_checkers::transactions::{Action, KeyId, Outcome, Session, Table, ValueId};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// With this number of values, the last one is the initial value again.
const CLEAR: i64 = 3;

/// Compares the results for small histories with a search through all orders. Returns for each
/// goal how many histories had an order and how many had none. The checker also gets the
/// `padding`, which cannot change a verdict.
fn compare(
    seed: u64,
    rounds: u64,
    values: Option<i64>,
    padding: &[Tx],
) -> [[u32; 2]; Goal::ALL.len()] {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut seen = [[0_u32; 2]; Goal::ALL.len()];
    for round in 0..rounds {
        let shape = Shape {
            txns: 5,
            sessions: 1 + (round % 4) as usize,
            keys: 1 + (round % 3) as i64,
            ops: 4,
            values,
            uncertain: (round % 2 == 0).then_some(4),
            wild: 2 + (round % 9) as u32,
        };
        let mut txns = history(&mut rng, &shape);
        for op in txns.iter_mut().flat_map(|tx| &mut tx.ops).filter(|_| values == Some(CLEAR)) {
            op.value %= CLEAR;
        }
        let table = table(&[&txns[..], padding].concat());
        let registers = ReadsFrom::new(&table);
        for goal in Goal::ALL {
            let found = check(&registers, goal, &Options::default());
            let expected = match goal {
                Goal::SnapshotIsolation => {
                    oracle::snapshot_isolated(&txns, PreservedOrder::Nothing)
                }
                Goal::SessionSnapshotIsolation => {
                    oracle::snapshot_isolated(&txns, PreservedOrder::Sessions)
                }
                Goal::StrongSnapshotIsolation => {
                    oracle::snapshot_isolated(&txns, PreservedOrder::RealTime)
                }
                Goal::Serializable => oracle::serializable(&txns, PreservedOrder::Nothing),
                Goal::SessionSerializable => oracle::serializable(&txns, PreservedOrder::Sessions),
                Goal::StrictSerializable => oracle::serializable(&txns, PreservedOrder::RealTime),
            };
            let valid = if expected { Valid::True } else { Valid::False };
            assert_eq!(found.valid(), valid, "{} {found:?}{}", goal.model(), show(&txns));
            seen[goal as usize][usize::from(expected)] += 1;
        }
    }
    seen
}

#[test]
fn agrees_with_all_orders_for_unique_values() {
    let seen = compare(11, crate::rounds(4_000, 100_000), None, &[]);
    assert!(seen.iter().flatten().all(|count| *count > 500), "{seen:?}");
}

#[test]
fn agrees_with_all_orders_for_repeated_values() {
    let seen = compare(12, crate::rounds(4_000, 100_000), Some(2), &[]);
    assert!(seen.iter().flatten().all(|count| *count > 500), "{seen:?}");
}

#[test]
fn agrees_with_all_orders_if_the_initial_value_is_written_again() {
    let seen = compare(14, crate::rounds(4_000, 100_000), Some(CLEAR), &[]);
    assert!(seen.iter().flatten().all(|count| *count > 500), "{seen:?}");
}

/// The padding has reads with many possible writers, so real time is tried first.
#[test]
fn agrees_with_all_orders_if_stale_reads_are_moved_back_in_time() {
    let tx = |at: u32| Tx {
        session: 30,
        outcome: Outcome::Ok,
        ops: vec![Op { write: at < 30, key: 9, value: 1 }],
        begin: 100 + 2 * at,
        end: 101 + 2 * at,
    };
    let padding: Vec<Tx> = (0..40).map(tx).collect();
    let seen = compare(13, crate::rounds(400, 10_000), Some(2), &padding);
    assert!(seen.iter().flatten().all(|count| *count > 40), "{seen:?}");
}

fn decide(history: &History, goal: Goal) -> (Valid, String) {
    let table = Table::from_history(history).unwrap_or_else(|error| panic!("{error}"));
    let found = check(&ReadsFrom::new(&table), goal, &Options::default());
    let texts =
        found.anomalies.iter().map(|anomaly| format!("{}: {}", anomaly.kind, anomaly.explanation));
    (found.valid(), texts.take(1).chain(found.undecided.clone()).collect())
}

/// Asserts the verdict for all histories in a folder for which `of` returns a goal.
fn all_are(name: &str, of: impl Fn(&str) -> Option<Goal>, expected: Valid) {
    let Some(folder) = folder() else { return };
    let mut wrong = Vec::new();
    for (case, history) in below(&folder.join(name)) {
        let Some(goal) = of(&case) else { continue };
        let (found, texts) = decide(&history, goal);
        if found != expected {
            wrong.push(format!("{name}/{case} {}: {found:?} {texts}", goal.model()));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn serializable_runs_are_valid() {
    all_are("serializable", |_| Some(Goal::SessionSerializable), Valid::True);
    all_are("serializable", |_| Some(Goal::SessionSnapshotIsolation), Valid::True);
}

#[test]
fn serializable_runs_with_repeated_values_are_valid() {
    all_are("duplicates-serializable", |_| Some(Goal::SessionSerializable), Valid::True);
}

#[test]
fn runs_of_buggy_databases_are_not_serializable() {
    all_are("not-serializable", |_| Some(Goal::SessionSerializable), Valid::False);
    all_are("not-serializable", |_| Some(Goal::Serializable), Valid::False);
}

/// One of the text files violates only serializability, as its name indicates.
#[test]
fn runs_of_buggy_databases_are_not_snapshot_isolated() {
    let of = |case: &str| match case {
        "pg_ser_bug.txt" => Some(Goal::SessionSerializable),
        _ => Some(Goal::SessionSnapshotIsolation),
    };
    all_are("not-si", of, Valid::False);
}

/// Returns successive transactions over few values, so that most reads have many possible
/// writers. `timed` decides whether the events, and thus the order, are known.
fn of_few_values(timed: bool) -> Table {
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let (mut table, mut store) = (Table::default(), [ValueId::NIL; 10]);
    let sessions: Vec<Session> = (0..10).map(|session| table.add_session(session)).collect();
    let keys: Vec<KeyId> = (0..10).map(|key| table.key_id(&Value::Int(key))).collect();
    let values: Vec<ValueId> = (1..=5).map(|value| table.value_id(&Value::Int(value))).collect();
    for position in 0..1_000 {
        let event = |at: u32| timed.then_some(OpIndex(2 * position + at));
        table.begin(sessions[rng.random_range(0..10)], Outcome::Ok, event(0), event(1));
        for _ in 0..rng.random_range(1..=4) {
            let key = rng.random_range(0..10);
            let action = if rng.random_range(0..2) == 0 {
                store[key] = values[rng.random_range(0..5)];
                Action::Write(store[key])
            } else {
                Action::Read(store[key])
            };
            table.push(keys[key], action);
        }
    }
    table
}

#[test]
fn a_stale_read_does_not_hide_the_order() {
    let mut table = of_few_values(true);
    let (key, late) = (table.key_id(&Value::Int(0)), |at: u32| Some(OpIndex(10_000 + at)));
    table.begin(Session(0), Outcome::Ok, late(0), late(1));
    table.push(key, Action::Read(ValueId::NIL));
    let options = Options { steps: 20_000, ..Options::default() };
    let verdict = |goal| check(&ReadsFrom::new(&table), goal, &options).valid();
    assert_eq!(verdict(Goal::Serializable), Valid::True);
    assert_eq!(verdict(Goal::SessionSerializable), Valid::False);
}

#[test]
fn write_skew_does_not_hide_the_order_of_snapshots() {
    let mut table = of_few_values(true);
    let [x, y] = [10, 11].map(|key| table.key_id(&Value::Int(key)));
    let one = table.value_id(&Value::Int(1));
    for (at, read, written) in [(0, x, y), (1, y, x)] {
        table.begin(Session(at), Outcome::Ok, Some(OpIndex(5_000 + at)), Some(OpIndex(5_002 + at)));
        table.push(read, Action::Read(ValueId::NIL));
        table.push(written, Action::Write(one));
    }
    let options = Options { steps: 20_000, ..Options::default() };
    let verdict = |goal| check(&ReadsFrom::new(&table), goal, &options).valid();
    assert_eq!(verdict(Goal::SnapshotIsolation), Valid::True);
    assert_eq!(verdict(Goal::Serializable), Valid::False);
}

/// With the same number of steps, the search alone finds no order, but real time reveals one.
#[test]
fn a_stronger_model_decides_if_it_is_easier_to_prove() {
    let options = Options { steps: 200_000, ..Options::default() };
    for goal in Goal::ALL.into_iter().filter(|goal| *goal != Goal::StrictSerializable) {
        let verdict = |timed| check(&ReadsFrom::new(&of_few_values(timed)), goal, &options).valid();
        assert_eq!(
            (verdict(false), verdict(true)),
            (Valid::Unknown, Valid::True),
            "{}",
            goal.model()
        );
    }
}

/// Each choice sorts all writers of a key, so one choice for each of them takes quadratic time.
#[test]
fn blind_writers_need_no_choices() {
    let tx = |at: u32| Tx {
        session: at as usize,
        outcome: Outcome::Ok,
        ops: vec![Op { write: true, key: 0, value: at.into() }],
        begin: 2 * at,
        end: 2 * at + 1,
    };
    let table = table(&(1..30).map(tx).collect::<Vec<Tx>>());
    let (found, effort) =
        check_with_effort(&ReadsFrom::new(&table), Goal::SnapshotIsolation, &Options::default());
    assert_eq!((found.valid(), effort.decisions), (Valid::True, 0));
}
