//! Compares the checks for read committed, read atomic and causal consistency with their
//! definitions, and with the verdicts on histories from other projects.

use crate::isolation_support::cases::{below, folder};
use crate::isolation_support::oracle;
use crate::isolation_support::random::{Shape, history, show, table};
use quorate_checkers::history::History;
use quorate_checkers::transactions::registers::ReadsFrom;
use quorate_checkers::transactions::weak::{self, Level};
use quorate_checkers::transactions::{Table, isolation, serial};
use quorate_checkers::verdict::Valid;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

fn holds(history: &History, level: Level) -> Valid {
    let table = Table::from_history(history).unwrap_or_else(|error| panic!("{error}"));
    weak::check(&ReadsFrom::new(&table), level, &|| false).valid()
}

#[test]
fn checkers_agree_with_the_definitions_on_small_histories() {
    let mut rng = ChaCha8Rng::seed_from_u64(5);
    let mut seen = [[0_u32; 2]; 3];
    for round in 0..crate::rounds(20_000, 100_000) {
        let shape = Shape {
            txns: 5,
            sessions: 1 + (round % 3) as usize,
            keys: 1 + (round % 4) as i64,
            ops: 4,
            values: None,
            uncertain: (round % 2 == 0).then_some(4),
            wild: 2 + (round % 7) as u32,
        };
        let txns = history(&mut rng, &shape);
        let table = table(&txns);
        let registers = ReadsFrom::new(&table);
        for level in Level::ALL {
            let found = weak::check(&registers, level, &|| false);
            let expected = oracle::weak(&txns, level);
            let valid = if expected { Valid::True } else { Valid::False };
            assert_eq!(found.valid(), valid, "{} {found:?}{}", level.model(), show(&txns));
            seen[level as usize][usize::from(expected)] += 1;
        }
    }
    assert!(seen.iter().flatten().all(|count| *count > 2_000), "{seen:?}");
}

#[test]
fn checkers_agree_with_the_definitions_if_values_repeat() {
    let (mut rng, mut by_cases) = (ChaCha8Rng::seed_from_u64(6), 0);
    for round in 0..crate::rounds(5_000, 100_000) {
        let (sessions, keys) = (1 + (round % 3) as usize, 2 + (round % 2) as i64);
        let shape =
            Shape { txns: 5, sessions, keys, ops: 3, values: None, uncertain: Some(8), wild: 4 };
        let mut txns = history(&mut rng, &shape);
        let [reads, writes] = [false, true].map(|write| -> Vec<_> {
            let ops = txns.iter().flat_map(|txn| &txn.ops).filter(|op| op.write == write);
            ops.map(|op| (op.key, op.value)).collect()
        });
        let mut recorded = txns.clone();
        recorded.iter_mut().flat_map(|txn| &mut txn.ops).for_each(|op| op.value %= 3);
        let table = table(&recorded);
        for level in Level::ALL {
            let holds = crate::for_some_sources(&reads, &writes, 3, &mut |values| {
                let reads = txns.iter_mut().flat_map(|txn| &mut txn.ops).filter(|op| !op.write);
                reads.zip(values).for_each(|(op, value)| op.value = value);
                oracle::weak(&txns, level)
            });
            let found =
                isolation::weak_level(&ReadsFrom::new(&table), level, &serial::Options::default());
            let valid = if holds { Valid::True } else { Valid::False };
            assert_eq!(found.valid(), valid, "{level:?} {found:?}{}", show(&recorded));
            by_cases +=
                found.anomalies.iter().filter(|it| it.explanation.contains("Suppose")).count();
        }
    }
    assert!(by_cases > 100, "{by_cases}");
}

#[test]
fn cases_satisfy_the_level_of_their_folder() {
    let Some(folder) = folder() else { return };
    let strongest = ["none", "read-committed", "read-atomic", "causal"];
    let mut wrong = Vec::new();
    for (holding, name) in strongest.into_iter().enumerate() {
        for (case, history) in below(&folder.join("weak").join(name)) {
            for (number, level) in Level::ALL.into_iter().enumerate() {
                let expected = if number < holding { Valid::True } else { Valid::False };
                let found = holds(&history, level);
                if found != expected {
                    wrong.push(format!("{name}/{case}: {} is {found:?}", level.model()));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn runs_of_databases_have_the_published_verdicts() {
    let Some(folder) = folder() else { return };
    let cases = below(&folder.join("dbcop"));
    let verdicts = include_verdicts(&folder);
    let mut wrong = Vec::new();
    for (name, expected) in &verdicts {
        let found = cases.iter().find(|(case, _)| case.starts_with(name.as_str()));
        let (case, history) = found.unwrap_or_else(|| panic!("{name} is not there"));
        for (level, expected) in Level::ALL.into_iter().zip(expected) {
            let found = holds(history, level);
            if (found == Valid::True) != *expected || found == Valid::Unknown {
                wrong.push(format!("{case}: {} is {found:?}", level.model()));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[expect(clippy::disallowed_methods, reason = "the test reads the files; the crate does not")]
fn include_verdicts(folder: &std::path::Path) -> Vec<(String, [bool; 3])> {
    let text = std::fs::read_to_string(folder.join("dbcop/VERDICTS.tsv"));
    let text = text.unwrap_or_else(|error| panic!("{error}"));
    let mut rows: Vec<(String, [bool; 3])> = text
        .lines()
        .skip(1)
        .map(|line| {
            let mut fields = line.split('\t');
            let name = fields.next().unwrap_or_default().to_owned();
            (name, std::array::from_fn(|_| fields.next() == Some("ok")))
        })
        .collect();
    rows.sort();
    rows
}

/// The verdicts on stronger models are known for these histories, and limit those on the weak
/// levels.
#[test]
fn serializable_cases_satisfy_all_weak_levels() {
    let Some(folder) = folder() else { return };
    let mut wrong = Vec::new();
    for (case, history) in below(&folder.join("serializable")) {
        for level in Level::ALL {
            if holds(&history, level) != Valid::True {
                wrong.push(format!("serializable/{case}: {}", level.model()));
            }
        }
    }
    for (case, history) in below(&folder.join("not-serializable")) {
        let expected = if case == "cock-blog" { Valid::False } else { Valid::True };
        for level in Level::ALL {
            if holds(&history, level) != expected {
                wrong.push(format!("not-serializable/{case}: {}", level.model()));
            }
        }
    }
    let broken = [
        ("galera", None),
        ("yugabyte/", Some(Level::ReadAtomic)),
        ("dgraph/", Some(Level::Causal)),
    ];
    for (case, history) in below(&folder.join("not-si")) {
        let Some((_, level)) = broken.iter().find(|(name, _)| case.starts_with(name)) else {
            continue;
        };
        for other in Level::ALL {
            let expected = level.is_none_or(|level| other < level);
            if expected != (holds(&history, other) == Valid::True)
                && (expected || Some(other) == *level)
            {
                wrong.push(format!("not-si/{case}: {}", other.model()));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
