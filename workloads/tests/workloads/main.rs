//! All tests of the workloads. They share one binary because linking takes long.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod eventual;
mod finales;
mod generators;
mod lock;
mod orders;
mod register;
mod requests;
mod simulate;
mod transactions;

use quorate_workloads::options::Options;
use std::collections::BTreeMap;

/// Parses options of the form `K=V`.
fn options_of<S: AsRef<str>>(pairs: impl IntoIterator<Item = S>) -> Options {
    let split = |pair: S| pair.as_ref().split_once('=').map(|(k, v)| (k.into(), v.into())).unwrap();
    pairs.into_iter().map(split).collect::<BTreeMap<String, String>>().into()
}
