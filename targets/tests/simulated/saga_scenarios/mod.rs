//! Scenarios of the order service as golden scripts: commands, each followed by its effects.
//!
//! Each scenario is a file in `tests/scenarios`. `UPDATE_GOLDENFILES=1` rewrites the outputs. The
//! scripts called `bug_*` run on two clusters, one of which has a built-in bug. If the outputs
//! differ, both are shown.

mod commands;
mod words;

use commands::Commands;
use quorate_targets::saga::SagaOrders;

macro_rules! scenarios {
    ($($name:ident),* $(,)?) => {
        $(#[test]
        fn $name() {
            let path = concat!("tests/scenarios/saga_", stringify!($name));
            crate::scenario::run::<SagaOrders, Commands>(path);
        })*

        const SCENARIOS: &[&str] = &[$(stringify!($name)),*];
    };
}

scenarios! {
    confirmed,
    compensated,
    cancelled,
    replica,
    takeover,
    choreography,
    semantic_lock,
    bug_no_idempotency,
    bug_lost_compensation,
    bug_compensate_unknown,
    bug_ack_before_journal,
    bug_no_fencing,
    bug_outbox_not_atomic,
    bug_oversell,
    bug_stuck_saga,
    bug_out_of_order_compensation,
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a test reads its own files")]
fn every_bug_has_a_scenario() {
    for bug in quorate_targets::bugs::of("saga-orders") {
        let scenario = format!("bug_{}", bug.name.replace('-', "_"));
        assert!(SCENARIOS.contains(&scenario.as_str()), "there is no {scenario}");
        let path = format!("{}/tests/scenarios/saga_{scenario}", env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(path).expect("the scenario is a file");
        let shown = text.contains(&format!("beside={}", bug.name)) && text.contains("[correct]");
        assert!(shown, "{scenario} does not show what {} changes", bug.name);
    }
}
