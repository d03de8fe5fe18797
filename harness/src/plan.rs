//! The plan of a run: everything that decides it, as data. It is made from the command line
//! before anything starts, written to `plan.json`, and is enough to repeat the run.
//!
//! Even the faults are drawn in advance, from the seed. So a plan can be changed like any other
//! data: shrinking removes faults and operations from it, and `quorate compare` gives several
//! targets the same operations. A simulation repeats a plan exactly. Real nodes get the same
//! faults at about the same times.

pub mod catalog;
pub(crate) mod command;
pub mod duration;
pub mod known;
pub mod maelstrom;
pub mod nemesis;
pub mod remote;
pub mod script;
pub mod storm;
pub mod subject;

use crate::plan::script::Script;
use maelstrom::Maelstrom;
use nemesis::{FaultKind, Scheduled};
use quorate_targets::bugs::Bug;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use quorate_targets::sim::Conditions;
use quorate_workloads::finale::RECOVERY;
use remote::Remote;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// The maximum number of clients.
pub const CONCURRENCY_MAX: usize = 10_000;
/// The shortest recovery time of remote nodes. It takes this long to notice a stalled connection.
const REMOTE_RECOVERY_MIN: Duration = Duration::from_secs(5);

/// Default settings of a run. Targets have further defaults of their own.
pub mod defaults {
    use std::time::Duration;

    /// Operations per second, over all clients.
    pub const RATE: f64 = 500.0;
    /// Length of the main phase.
    pub const TIME_LIMIT: Duration = Duration::from_secs(20);
    /// Mean time between a fault and its healing.
    pub const INTERVAL: Duration = Duration::from_secs(4);

    /// Returns the default kinds of faults. Bundled databases get power cuts instead of kills,
    /// because they can lose their unsynced data without a special disk.
    pub fn faults(is_bundled: bool) -> [&'static str; 3] {
        ["partition", if is_bundled { "power" } else { "kill" }, "pause"]
    }

    /// Returns the default number of clients for a cluster of this size. A single node gets more
    /// than two, so that operations overlap.
    pub fn clients(nodes: u16) -> usize {
        if nodes == 1 { 10 } else { 2 * usize::from(nodes.max(1)) }
    }
}

/// Time limits for the parts of a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Limits {
    /// How long nodes may take to start and become ready.
    #[serde(rename = "startup_ms", with = "duration::as_ms")]
    pub startup: Duration,
    /// How long operations in progress may take to end when the main phase is over.
    #[serde(rename = "drain_ms", with = "duration::as_ms")]
    pub drain: Duration,
    /// How long the database may take after healing to elect a leader, repair its replicas and
    /// redeliver messages.
    #[serde(rename = "recovery_ms", with = "duration::as_ms")]
    pub recovery: Duration,
    /// How long the checkers may take.
    #[serde(rename = "check_ms", with = "duration::as_ms")]
    pub check: Duration,
    /// How long an operation may take; 0 leaves that to the target.
    #[serde(rename = "operation_ms", with = "duration::as_ms")]
    #[serde(default, skip_serializing_if = "Duration::is_zero")]
    pub operation: Duration,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            startup: Duration::from_secs(30),
            drain: Duration::from_secs(10),
            recovery: RECOVERY,
            check: Duration::from_mins(2),
            operation: Duration::ZERO,
        }
    }
}

/// A database that is not bundled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct External {
    /// Its name on the command line: a path or a URL.
    pub argument: String,
    /// The text of its target file.
    pub file: String,
    /// The consistency model that the workload is checked against.
    pub promise: String,
    /// The consistency model of each workload that its client supports.
    #[serde(default)]
    pub promises: BTreeMap<String, String>,
    /// Where its nodes are, unless they are on this machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remote: Option<Remote>,
    /// How results present it. This follows from `file`, so it is not stored.
    #[serde(skip)]
    pub presentation: Presentation,
}

/// What the terminal and the report need to know from a target file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Presentation {
    /// The name of the database in headlines, if the file sets one.
    pub name: Option<String>,
    /// Whether its client speaks SQL.
    pub speaks_sql: bool,
}

/// The kind of system that a plan tests. Unlike a [`Subject`](subject::Subject), it needs only the
/// plan, so it is also known for a run that is read from its folder.
#[derive(Clone, Copy, Debug)]
pub enum SubjectKind<'a> {
    /// A database that is not bundled.
    External(&'a External),
    /// Nodes that speak Maelstrom's protocol.
    Maelstrom(&'a Maelstrom),
    /// A bundled database in virtual time.
    Simulated(&'a Conditions),
    /// A bundled database whose nodes are processes.
    Bundled,
    /// A map inside the harness, without nodes.
    Null,
}

/// The moment after which a simulation continues with other randomness.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Branch {
    /// The last time at which the plan's own seed applies, in nanoseconds since the run began.
    pub at_ns: u64,
    /// The seed of nodes, links, disks, and the times of operations after it.
    pub seed: Seed,
}

/// Everything that decides a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent fields of plan.json")]
pub struct Plan {
    /// The version of Quorate that made it.
    pub version: String,
    /// The command line that repeats the run.
    pub command: String,
    /// The system under test.
    pub target: String,
    /// Describes the system if it is not bundled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external: Option<External>,
    /// The program and the network of the nodes, if they speak Maelstrom's protocol.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maelstrom: Option<Maelstrom>,
    /// The workload.
    pub workload: String,
    /// Cluster size; 0 for a target without nodes.
    pub nodes: u16,
    /// Number of client threads.
    pub concurrency: usize,
    /// Operations per second, over all clients; 0 means as fast as possible.
    pub rate: f64,
    /// Length of the main phase.
    #[serde(rename = "time_limit_ms", with = "duration::as_ms")]
    pub time_limit: Duration,
    /// The kinds of faults that are injected.
    pub nemesis: Vec<String>,
    /// Mean time between a fault and its healing.
    #[serde(rename = "nemesis_interval_ms", with = "duration::as_ms")]
    pub nemesis_interval: Duration,
    /// The time that is added to the length of each fault.
    #[serde(rename = "nemesis_min_ms", with = "duration::as_ms")]
    #[serde(default, skip_serializing_if = "Duration::is_zero")]
    pub nemesis_min: Duration,
    /// The seed of the generator, the fault schedule and the targets' random choices.
    pub seed: Seed,
    /// The built-in bugs that are enabled.
    pub bugs: Vec<Bug>,
    /// Options of the target.
    pub target_options: BTreeMap<String, String>,
    /// Options of the workload.
    pub workload_options: BTreeMap<String, String>,
    /// Time limits.
    pub limits: Limits,
    /// The faults, ordered by time.
    pub schedule: Vec<Scheduled>,
    /// The conditions of a simulated run. `None` if the nodes run as processes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conditions: Option<Conditions>,
    /// Only violations that clients can observe count: a violated invariant does not end the
    /// simulation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub clients_only: bool,
    /// Stops the load at the first violation that the live check finds.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fail_fast: bool,
    /// Operations that replace those of the workload's generator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub script: Option<Script>,
    /// The plan was shrunk, so it may have no operations, or faults without any effect.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_shrunk: bool,
    /// Ends the run after the main phase. It can then be invalid, but not valid.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skips_final_phase: bool,
    /// Where a simulation leaves the run of its seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub branch: Option<Branch>,
    /// The number of a message that a simulation loses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub omitted_message: Option<u64>,
}

impl Plan {
    /// Returns a plan with the default load and without faults.
    pub fn new(target: &str, workload: &str, nodes: u16) -> Plan {
        Plan {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            target: target.to_owned(),
            workload: workload.to_owned(),
            nodes,
            concurrency: defaults::clients(nodes),
            rate: defaults::RATE,
            time_limit: defaults::TIME_LIMIT,
            nemesis_interval: defaults::INTERVAL,
            ..Plan::default()
        }
    }

    /// Returns the kind of system under test. Everything else asks this, not the optional fields.
    pub fn subject_kind(&self) -> SubjectKind<'_> {
        match (&self.external, &self.maelstrom, &self.conditions) {
            (Some(external), _, _) => SubjectKind::External(external),
            (None, Some(nodes), _) => SubjectKind::Maelstrom(nodes),
            (None, None, Some(conditions)) => SubjectKind::Simulated(conditions),
            (None, None, None) if self.nodes == 0 => SubjectKind::Null,
            (None, None, None) => SubjectKind::Bundled,
        }
    }

    /// Returns whether the run is in virtual time.
    pub fn is_simulated(&self) -> bool {
        matches!(self.subject_kind(), SubjectKind::Simulated(_))
    }

    /// Returns whether this is the plan of an exercise. It hides its bug, so it cannot be repeated.
    pub fn is_exercise(&self) -> bool {
        self.command.starts_with("quorate learn ")
    }

    /// Returns whether the nodes speak Maelstrom's protocol.
    pub fn is_maelstrom(&self) -> bool {
        matches!(self.subject_kind(), SubjectKind::Maelstrom(_))
    }

    /// Returns whether the target has nodes.
    pub fn has_nodes(&self) -> bool {
        !matches!(self.subject_kind(), SubjectKind::Null)
    }

    /// Draws the schedule from the seed. Omits the kinds for which the cluster is too small.
    pub fn draw_faults(&mut self, kinds: &[FaultKind]) {
        let (interval, length) = (self.nemesis_interval, self.time_limit);
        self.schedule =
            nemesis::at_least(self.nemesis_min, interval, length, |interval, length| {
                nemesis::schedule(kinds, interval, length, &self.members(), self.seed)
            });
        self.aim_without_leader();
        let drawn = kinds.iter().filter(|kind| self.schedules(**kind));
        self.nemesis = drawn.map(FaultKind::to_string).collect();
    }

    /// Aims at random nodes if the target has no leader, for which a fault would wait in vain.
    pub(crate) fn aim_without_leader(&mut self) {
        if self.is_leaderless() {
            let members = self.members();
            nemesis::aim_at_random_nodes(&mut self.schedule, &members, self.seed);
        }
    }

    /// Checks whether the target is the bundled database that has no leader.
    pub fn is_leaderless(&self) -> bool {
        self.target == "eventual" && !matches!(self.subject_kind(), SubjectKind::External(_))
    }

    /// Checks whether the schedule has a fault of this kind.
    pub fn schedules(&self, kind: FaultKind) -> bool {
        self.schedule.iter().any(|scheduled| scheduled.action.kind() == kind)
    }

    /// Returns the kinds of faults that it names or schedules, in the order of their healing.
    pub fn faults(&self) -> Vec<FaultKind> {
        let mut kinds = FaultKind::KNOWN.to_vec();
        kinds.retain(|kind| self.schedules(*kind) || self.nemesis.contains(&kind.to_string()));
        kinds
    }

    /// Checks the numbers, whether they come from a command line or from a file, and that there is
    /// only one system under test.
    pub fn validate(&self) -> Result<(), String> {
        let kinds = [self.external.is_some(), self.maelstrom.is_some(), self.conditions.is_some()];
        let is_remote = self.external.as_ref().is_some_and(|it| it.remote.is_some());
        Err(if !self.rate.is_finite() || self.rate < 0.0 {
            format!("--rate {} is not a valid number of operations per second", self.rate)
        } else if !(1..=CONCURRENCY_MAX).contains(&self.concurrency) {
            format!("the number of clients must be from 1 to {CONCURRENCY_MAX}")
        } else if self.time_limit < Duration::from_millis(1) {
            "--time-limit must be at least 1ms".into()
        } else if self.nemesis_interval < Duration::from_millis(10) {
            "--nemesis-interval must be at least 10ms".into()
        } else if self.limits.recovery.is_zero() {
            "--recovery must be greater than 0".into()
        } else if is_remote && self.limits.recovery < REMOTE_RECOVERY_MIN {
            format!("--recovery must be at least {REMOTE_RECOVERY_MIN:?} for hosts and containers")
        } else if kinds.into_iter().filter(|is_set| *is_set).count() > 1 {
            format!("{} cannot be simulated", self.target)
        } else {
            return Ok(());
        })
    }

    /// Returns the members of the cluster.
    pub fn members(&self) -> Vec<NodeId> {
        match self.subject_kind() {
            SubjectKind::Maelstrom(maelstrom) => maelstrom.members.clone(),
            _ => (1..=self.nodes).map(NodeId).collect(),
        }
    }

    /// Returns the name of the folder that holds the runs of this target and workload.
    pub fn name(&self) -> String {
        format!("{}-{}", self.target, self.workload)
    }
}
