//! Scenarios of the consensus protocols as golden scripts: commands, each followed by its
//! effects.
//!
//! Each scenario is a file in `tests/scenarios`. `UPDATE_GOLDENFILES=1` rewrites the outputs. The
//! scripts called `bug_*` run on two clusters, one of which has a built-in bug. If the outputs
//! differ, both are shown.

mod commands;
mod paxos;
mod raft;
mod saga;
mod shards;
mod stream;
mod words;

use commands::Commands;
use quorate_targets::paxos::PaxosKv;
use quorate_targets::queue::QueueNode;
use quorate_targets::raft::RaftKv;
use quorate_targets::saga::SagaOrders;
use quorate_targets::shards::Shards;
use quorate_targets::stream::Stream;

macro_rules! scenarios {
    ($target:ident, $node:ty, $prefix:literal: $($name:ident),* $(,)?) => {
        mod $target {
            use super::*;

            $(#[test]
            fn $name() {
                let path = concat!("tests/scenarios/", $prefix, stringify!($name));
                crate::scenario::run::<$node, Commands>(path);
            })*

            pub(super) const SCENARIOS: &[&str] = &[$(stringify!($name)),*];
        }
    };
}

scenarios! {
    raft_scenarios, RaftKv, "raft_":
    election,
    split_vote,
    pre_vote,
    step_down,
    log_repair,
    leader_change,
    snapshot_catch_up,
    snapshot_sent_once,
    restart,
    read_index,
    late_reply,
    late_vote,
    forwarded_twice,
    single_node,
    session_retry,
    txn_single_request,
    txn_snapshot,
    isolation_levels,
    txn_abandoned,
    txn_commit_twice,
    txn_leader_change,
    bug_stale_read,
    bug_follower_read,
    bug_ack_before_commit,
    bug_ack_before_sync,
    bug_forget_vote,
    bug_minority_quorum,
    bug_no_log_check,
    bug_double_apply,
    bug_commit_prior_term,
    bug_lose_snapshot_tail,
    bug_keep_vote,
    bug_dirty_read,
    bug_dirty_write,
    bug_read_skew,
    bug_write_skew_under_serializable,
    bug_lost_update,
    bug_fractured_read,
    bug_stale_snapshot,
    bug_long_fork,
    bug_internal_inconsistency,
    bug_non_repeatable_read,
    bug_stale_confirmation,
    bug_no_floor,
    bug_heartbeat_vouches,
    bug_cut_on_repeat,
    bug_commit_beyond_match,
    bug_silent_refusal,
}

scenarios! {
    paxos_scenarios, PaxosKv, "paxos_":
    takeover,
    log_gap,
    ballot_below_own_promise,
    returning_node,
    quorums,
    frequent_heartbeats,
    state_sent_once,
    state_transfer,
    bug_old_promise,
    bug_accept_without_promise,
    bug_one_ballot,
    bug_prune_promise,
    bug_half_seen,
    bug_amnesia,
    bug_leads_too_soon,
}

scenarios! {
    shards_scenarios, Shards, "shards_":
    transfer,
    blocked,
    ended_by_participant,
    three_phase,
    three_phase_split,
    paxos_commit,
    paxos_commit_cut_off,
    paxos_commit_slow,
    late_copy,
    sessions,
    scan,
    bug_eager_recovery,
    bug_two_verdicts,
    bug_late_lock,
    bug_forgotten_abort,
    bug_locks_in_memory,
    bug_back_from_the_dead,
    bug_orphan_locks,
    bug_blind_retry,
    bug_runs_again,
}

scenarios! {
    queue_scenarios, QueueNode, "queue_":
    redelivery,
    dead_letters,
    bug_stale_ack,
    bug_dead_letter_once,
    bug_map_order,
}

scenarios! {
    stream_scenarios, Stream, "stream_":
    replicated,
    new_leader,
    consumers,
    transactions,
    state_transfer,
    refusal,
    commit_after_sync,
    forgotten_epoch,
    late_leader,
    late_poll,
    bug_truncate_to_hw,
    bug_unclean_leader,
    bug_lazy_flush,
    bug_last_one_standing,
    bug_zombie_offsets,
    bug_no_dedup,
    bug_late_marker,
}

scenarios! {
    saga_scenarios, SagaOrders, "saga_":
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
    // Bugs of true time need running clocks, so the scenario of each is a simulated run.
    let runs = std::fs::read_to_string("../harness/tests/offline/sim_true_time.rs").unwrap();
    let has_run = |name| runs.contains(&format!("\"{name}\","));
    for (target, scenarios) in [
        ("raft-kv", raft_scenarios::SCENARIOS),
        ("paxos-kv", paxos_scenarios::SCENARIOS),
        ("shards", shards_scenarios::SCENARIOS),
        ("saga-orders", saga_scenarios::SCENARIOS),
        ("queue", queue_scenarios::SCENARIOS),
        ("stream", stream_scenarios::SCENARIOS),
    ] {
        for bug in quorate_targets::bugs::of(target).filter(|entry| !has_run(entry.name)) {
            let scenario = format!("bug_{}", bug.name.replace('-', "_"));
            assert!(scenarios.contains(&scenario.as_str()), "{target} has no {scenario}");
            let prefix = target.split('-').next().unwrap_or(target);
            let text = std::fs::read_to_string(format!("tests/scenarios/{prefix}_{scenario}"))
                .expect("the scenario is a file");
            let shown =
                text.contains(&format!("beside={}", bug.name)) && text.contains("[correct]");
            assert!(shown, "{scenario} does not show what {} changes", bug.name);
        }
    }
}
