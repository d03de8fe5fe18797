//! Storms: scenarios in which load keeps a healthy service down after a short fault has ended.
//!
//! Such a *metastable failure* needs a trigger, and an effect that sustains itself (Bronson et al.,
//! `HotOS` 2021; Huang et al., OSDI 2022). A [`Scenario`] is only data: the trigger, and options
//! for the [`service`], its queues and its clients. Nothing in the code knows which scenario runs
//! or how it should end. A cure is just another option.

mod options;
pub mod service;

pub use options::Options;

use crate::names::{UnknownName, find_named};
use std::collections::BTreeMap;

/// The fault with which a storm begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// The first store is paused.
    Pause,
    /// The first store is ten times slower.
    Slow,
    /// All front ends are killed, and then started together.
    Restart,
}

/// A service, a fault that it does not recover from, and the cure.
#[derive(Debug)]
pub struct Scenario {
    /// Its name on the command line.
    pub name: &'static str,
    /// Its mechanism, in one line.
    pub about: &'static str,
    /// The number of nodes.
    pub nodes: u16,
    /// The fault.
    pub trigger: Trigger,
    /// The options that differ from the defaults, as `K=V K=V`.
    pub options: &'static str,
    /// The options with which the service recovers, in the same form.
    pub cure: &'static str,
}

/// All scenarios. `docs/storms.md` describes the outages that they come from.
pub const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "retries",
        about: "after a pause, requests time out, and their retries keep the queue full",
        nodes: 1,
        trigger: Trigger::Pause,
        options: "retries=4 queue=150",
        cure: "budget=10",
    },
    Scenario {
        name: "dead-requests",
        about: "the store serves its oldest requests first, whose clients have given up",
        nodes: 1,
        trigger: Trigger::Pause,
        options: "retries=1",
        cure: "order=newest deadlines=on",
    },
    Scenario {
        name: "slow-node",
        about: "calls to one slow node of three occupy all connections of the clients",
        nodes: 3,
        trigger: Trigger::Slow,
        options: "retries=4 timeout-ms=250 backoff-ms=10 connections=19 service-ms=18",
        cure: "breaker-ms=5000",
    },
    Scenario {
        name: "cold-cache",
        about: "restarted caches miss so often that all fetches time out, so they never fill",
        nodes: 3,
        trigger: Trigger::Restart,
        options: "front=cache keys=100 service-ms=40",
        cure: "fetches=4",
    },
    Scenario {
        name: "leases",
        about: "renewals of leases wait longer than their timeout, and each is then sent again",
        nodes: 3,
        trigger: Trigger::Pause,
        options: "front=leases keys=50 service-ms=10",
        cure: "queue=30",
    },
    Scenario {
        name: "restarts",
        about: "front ends load the same table at once, time out, and restart together again",
        nodes: 9,
        trigger: Trigger::Restart,
        options: "front=table keys=20 service-ms=8",
        cure: "jitter=on",
    },
];

/// Finds the scenario called `name`.
pub fn find(name: &str) -> Result<&'static Scenario, UnknownName> {
    find_named("scenario", name, SCENARIOS.iter(), |scenario| scenario.name)
}

/// Parses options of the form `K=V K=V`, and adds the `given` ones, which take precedence.
pub fn with_defaults(defaults: &str, given: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let pairs = defaults.split(' ').filter_map(|pair| pair.split_once('='));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).chain(given.clone()).collect()
}
