//! The plan of a storm: a simulation of steady load with one short fault.
//!
//! Its target is the name of the scenario, and its options are those that differ from the
//! scenario's.

use super::nemesis::{Action, Aim, Kill, Pause, Scheduled, Slow};
use super::{CONCURRENCY_MAX, Plan, command, duration};
use quorate_targets::node::NodeId;
use quorate_targets::storm::{self, Options, Scenario, Trigger};
use std::collections::BTreeMap;
use std::time::Duration;

/// The workload of all storms.
pub const WORKLOAD: &str = "storm";
/// The default number of operations per second.
pub const RATE: f64 = 100.0;
/// The default length of the load.
pub const TIME_LIMIT: Duration = Duration::from_secs(25);
/// The time of the fault.
const FAULT_AT_MS: u64 = 5_000;
/// How long the nodes may take to recover when the load has ended.
const RECOVERY: Duration = Duration::from_secs(15);

impl Plan {
    /// Returns the scenario, if this is the plan of a storm.
    pub fn scenario(&self) -> Option<&'static Scenario> {
        let is_storm = self.is_simulated() && self.workload == WORKLOAD;
        storm::find(&self.target).ok().filter(|_| is_storm)
    }

    /// Returns the options of the nodes. For a storm, these include those of its scenario.
    pub fn node_options(&self) -> BTreeMap<String, String> {
        let defaults = self.scenario().map_or("", |scenario| scenario.options);
        storm::with_defaults(defaults, &self.target_options)
    }

    /// Adds the fault and the clients of a scenario to a plan that has its rate, length, seed and
    /// options. The error is the user's.
    pub fn with_storm(mut self, scenario: &Scenario) -> Result<Plan, String> {
        let options = Options::read(&self.node_options())?;
        // With twice the threads that are busy on average, no operation waits for one.
        let threads = 2.0 * self.rate * options.retries.longest().as_secs_f64() + 20.0;
        if self.rate <= 0.0 || self.rate.is_nan() {
            return Err("--rate must be greater than 0".into());
        } else if threads > CONCURRENCY_MAX as f64 {
            return Err(format!(
                "this load needs more than {CONCURRENCY_MAX} clients; use a lower rate, fewer \
                 retries or shorter timeouts"
            ));
        }
        let (stores, fronts): (Vec<NodeId>, Vec<NodeId>) =
            self.members().into_iter().partition(|node| options.is_store(*node));
        if fronts.is_empty() && (options.front.is_some() || scenario.trigger == Trigger::Restart) {
            return Err(format!("the option `front` does not fit the scenario {}", scenario.name));
        }
        let skipped = if fronts.is_empty() { 0 } else { stores.len() };
        let first = Aim::Nodes(vec![NodeId(1)]);
        let fault: Action = match scenario.trigger {
            Trigger::Pause => Pause { aim: first }.into(),
            Trigger::Slow => Slow { aim: first }.into(),
            Trigger::Restart => Kill { aim: Aim::Nodes(fronts) }.into(),
        };
        let (kind, end) = (fault.kind(), FAULT_AT_MS + options.fault.as_millis() as u64);
        self.schedule = vec![
            Scheduled { at_ms: FAULT_AT_MS, action: fault },
            Scheduled { at_ms: end, action: Action::End(kind) },
        ];
        self.nemesis = vec![kind.to_string()];
        self.concurrency = threads as usize;
        self.limits.recovery = RECOVERY;
        self.workload_options.insert("keys".into(), options.keys.to_string());
        self.workload_options.insert("skip".into(), skipped.to_string());
        self.command = self.storm_command();
        Ok(self)
    }

    fn storm_command(&self) -> String {
        let mut words = vec![format!("quorate storm {} --seed {}", self.target, self.seed.0)];
        if (self.rate - RATE).abs() > f64::EPSILON {
            words.push(format!("--rate {}", self.rate));
        }
        if self.time_limit != TIME_LIMIT {
            words.push(format!("--time-limit {}", duration::format(self.time_limit)));
        }
        for (name, value) in &self.target_options {
            words.push(format!("--target-opt {}", command::quote(&format!("{name}={value}"))));
        }
        words.join(" ")
    }
}
