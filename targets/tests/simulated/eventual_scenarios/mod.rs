//! Scenarios of the eventually consistent store as golden scripts: commands, each followed by its
//! effects.
//!
//! `UPDATE_GOLDENFILES=1` rewrites the outputs. The scripts called `bug_*` run on two clusters,
//! one of which has a built-in bug. If the outputs differ, both are shown.

mod commands;
mod words;

use commands::Commands;
use quorate_targets::eventual::Eventual;

macro_rules! scenarios {
    ($($name:ident),* $(,)?) => {
        $(#[test]
        fn $name() {
            let path = concat!("tests/scenarios/eventual_", stringify!($name));
            crate::scenario::run::<Eventual, Commands>(path);
        })*

        const SCENARIOS: &[&str] = &[$(stringify!($name)),*];
    };
}

scenarios! {
    read_repair,
    siblings,
    retry_after_restart,
    forgotten_session,
    clock_after_read,
    clock_after_compaction,
    null,
    siblings_remove,
    siblings_delete,
    hint_delays_purge,
    token_with_context,
    counter_overflow,
    late_hint,
    late_hint_ack,
    late_put_after_remove,
    bug_drop_hints,
    bug_no_read_repair_no_anti_entropy,
    bug_lww_drops_concurrent,
    bug_resurrect_deleted,
    bug_counter_double_merge,
    bug_non_monotonic_session,
    bug_clock_skew_lww,
}

#[test]
fn every_bug_has_a_scenario() {
    for bug in quorate_targets::bugs::of("eventual") {
        let scenario = format!("bug_{}", bug.name.replace('-', "_"));
        assert!(SCENARIOS.contains(&scenario.as_str()), "there is no {scenario}");
    }
}
