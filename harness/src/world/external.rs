//! Databases that are not bundled: target files, the nodes that they start, and the clients that
//! call them.
//!
//! A `file` says how to start the nodes and which client to use. A [`deployment`] is the nodes of
//! one run, with their addresses, folders and commands. Each node runs under a supervisor
//! ([`supervise`]), a process of our own that owns all processes of the node. [`client`] runs
//! client commands, which speak JSON lines; [`builtin`] has the built-in clients: [`http`],
//! [`etcd`], [`redis`], [`nats`], [`rabbitmq`] and [`sql`]. [`power`] gives nodes disks that can
//! lose power. `refusals` says which errors mean that an operation had no effect. The user guide
//! is `docs/targets.md`.

#![cfg_attr(not(feature = "databases"), allow(dead_code, reason = "only absent clients use it"))]

mod addresses;
pub mod builtin;
pub mod client;
mod common;
pub mod deployment;
pub mod etcd;
pub mod file;
pub mod http;
mod loopback;
pub mod nats;
#[cfg_attr(not(target_os = "linux"), path = "external/power/unsupported.rs")]
pub mod power;
#[cfg(feature = "databases")]
pub mod rabbitmq;
#[cfg(feature = "databases")]
pub mod redis;
mod refusals;
pub mod run_keys;
pub mod schemes;
pub mod scratch;
pub mod shell;
pub mod sql;
pub mod supervise;
pub(crate) mod template;
