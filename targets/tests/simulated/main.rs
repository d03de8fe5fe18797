//! Tests protocols in the simulator with scenarios and soak tests, and the simulator itself. They
//! share one binary because linking takes long.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod eventual_scenarios;
mod eventual_soak;
mod kv_scenarios;
mod raft_soak;
mod scenario;
mod sim_clients;
mod sim_contract;
mod sim_faults;
mod sim_toy;
mod sim_world;
