//! Tests that need no cluster: histories, simulations, reports, the server, and the source tree.
//! They share one binary because linking takes long.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

#[path = "../common/binary.rs"]
mod binary;
mod check_cases;
mod clean;
mod compare_cli;
mod course;
mod excerpts;
mod files_cli;
mod headlines;
mod imports;
mod isolation_cli;
mod learn;
mod report_hostile;
mod report_page;
mod report_support;
mod serve;
mod sim_binary;
mod sim_chunks;
mod sim_eventual;
mod sim_hunt;
mod sim_phases;
mod sim_saga;
mod sim_shards;
mod sim_storms;
mod sim_transactions;
mod sim_true_time;
mod suspension;
mod tidy;
mod verdicts;
mod why;
