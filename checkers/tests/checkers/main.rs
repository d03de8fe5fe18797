//! All tests of the checkers. They share one binary because linking takes long.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod availability;
mod consistency_atomicity;
mod consistency_lists;
mod consistency_oracle;
mod consistency_support;
mod etcd_oracle;
mod etcd_reports;
mod history_cases;
mod history_conversion;
mod history_edn;
mod history_formats;
mod history_jsonl;
mod history_mutations;
mod history_storage;
mod history_support;
mod isolation_formats;
mod isolation_serial;
mod isolation_support;
mod isolation_timestamps;
mod isolation_weak;
mod linearizable_cases;
mod linearizable_guess;
mod linearizable_hard;
mod linearizable_history;
mod linearizable_longest_prefix;
mod linearizable_minimize;
mod linearizable_objects;
mod linearizable_oracle;
mod linearizable_repeated_values;
mod linearizable_staleness;
mod linearizable_support;
mod linearizable_variants;
mod log_correct;
mod log_oracle;
mod metastable;
mod orders_oracle;
mod orders_support;
mod precedence;
mod recorder_doubts;
mod transactions_anomalies;
mod transactions_cases;
mod transactions_causal_lists;
mod transactions_long;
mod transactions_models;
mod transactions_oracle;
mod transactions_predicates;
mod transactions_support;
mod weak;

/// Returns the number of random histories that a test tries: that in the variable `QUORATE_ROUNDS`,
/// or `many` if `QUORATE_NIGHTLY` is set, and otherwise `few`.
fn rounds(few: u64, many: u64) -> u64 {
    let usual = if std::env::var_os("QUORATE_NIGHTLY").is_some() { many } else { few };
    std::env::var("QUORATE_ROUNDS").map_or(usual, |rounds| rounds.parse().unwrap())
}

/// Checks whether a history with repeated values `holds` for some choice of the writes that its
/// reads saw. `reads` has the key and the unique value of each read, and `writes` those of each
/// write. Values count as equal if they are modulo `period`; 0 is the initial one.
fn for_some_sources(
    reads: &[(i64, i64)],
    writes: &[(i64, i64)],
    period: i64,
    holds: &mut dyn FnMut(Vec<i64>) -> bool,
) -> bool {
    let Some((&(key, seen), rest)) = reads.split_first() else { return holds(Vec::new()) };
    let values = writes.iter().filter(|it| it.0 == key).map(|it| it.1).chain([0]);
    values.filter(|value| value % period == seen % period).any(|value| {
        for_some_sources(rest, writes, period, &mut |others| holds([vec![value], others].concat()))
    })
}
