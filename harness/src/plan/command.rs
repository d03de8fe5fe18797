//! Converts a plan back to the command line that makes it.

use super::{External, Plan, SubjectKind, defaults};
use crate::plan::duration;
use crate::plan::nemesis;
use crate::plan::remote::{Description, Remote};
use quorate_targets::registry;
use quorate_targets::sim::Conditions;
use quorate_workloads::finale::RECOVERY;

impl Plan {
    /// Returns the command line that makes the same plan, without defaults. It cannot express
    /// scripts or modified schedules.
    pub fn command_line(&self) -> String {
        let (subcommand, external) = match self.subject_kind() {
            SubjectKind::Maelstrom(maelstrom) => return maelstrom.command_line(self),
            SubjectKind::External(external) => ("run", Some(external)),
            SubjectKind::Simulated(_) => ("sim", None),
            SubjectKind::Bundled | SubjectKind::Null => ("run", None),
        };
        let target = external.map_or(&self.target, |external| &external.argument);
        let mut words = vec!["quorate".to_owned(), subcommand.to_owned(), quote(target)];
        let mut flag = |name: &str, value: String| words.extend([name.to_owned(), quote(&value)]);
        // A target file may have the name of a bundled database.
        let info = registry::find(target).ok().map(|target| target.info);
        let default_workload = info.map_or("register", |info| info.workloads[0]);
        if self.workload != default_workload {
            flag("--workload", self.workload.clone());
        }
        let nodes = info.map_or(0, |info| info.nodes);
        if let Some(remote) = external.and_then(|it| it.remote.as_ref()) {
            remote.add_flags(&mut flag);
        } else if self.nodes != nodes {
            flag("--nodes", self.nodes.to_string());
        }
        if self.concurrency != defaults::clients(self.nodes) {
            flag("--concurrency", self.concurrency.to_string());
        }
        if (self.rate - defaults::RATE).abs() > f64::EPSILON {
            flag("--rate", self.rate.to_string());
        }
        if self.time_limit != defaults::TIME_LIMIT + self.nemesis_min {
            flag("--time-limit", duration::format(self.time_limit));
        }
        let are_default =
            self.nemesis == defaults::faults(external.is_none()) && !file_sets(external, "nemesis");
        if self.nemesis.is_empty() && self.has_nodes() {
            flag("--nemesis", "none".into());
        } else if !are_default && !self.nemesis.is_empty() {
            flag("--nemesis", self.nemesis.join(","));
        }
        if self.nemesis_interval != defaults::INTERVAL {
            flag("--nemesis-interval", duration::format(self.nemesis_interval));
        }
        self.add_time_flags(external, &mut flag);
        if nemesis::is_aimed_at_leaders(&self.schedule) && !self.is_leaderless() {
            flag("--nemesis-aim", "leader".into());
        }
        flag("--seed", self.seed.0.to_string());
        for bug in &self.bugs {
            flag("--bug", bug.name().to_owned());
        }
        for (key, value) in &self.target_options {
            flag("--target-opt", format!("{key}={value}"));
        }
        for (key, value) in &self.workload_options {
            flag("--workload-opt", format!("{key}={value}"));
        }
        let is_random = self.conditions == Some(Conditions::draw(self.seed));
        words.extend(self.fail_fast.then(|| "--fail-fast".to_owned()));
        words.extend(is_random.then(|| "--conditions random".to_owned()));
        words.extend(self.clients_only.then(|| "--clients-only".to_owned()));
        words.join(" ")
    }

    /// Passes the flags for the times that a target file can set to `flag`.
    fn add_time_flags(&self, external: Option<&External>, mut flag: impl FnMut(&str, String)) {
        if !self.nemesis_min.is_zero() || file_sets(external, "min") {
            flag("--nemesis-min", duration::format(self.nemesis_min));
        }
        if !self.limits.operation.is_zero() {
            flag("--timeout", duration::format(self.limits.operation));
        }
        if self.limits.recovery != RECOVERY || file_sets(external, "recovery") {
            flag("--recovery", duration::format(self.limits.recovery));
        }
    }
}

/// Checks whether the target file has this key, and so may have another default for its flag.
fn file_sets(external: Option<&External>, key: &str) -> bool {
    let mut lines = external.iter().flat_map(|it| it.file.lines());
    lines.any(|line| line.split('=').next().map(str::trim) == Some(key))
}

impl Remote {
    /// Passes the flags that describe this cluster to `flag`.
    fn add_flags(&self, mut flag: impl FnMut(&str, String)) {
        if let Some(services) = self.site.services() {
            flag("--nodes", services.join(","));
        }
        match &self.description {
            Description::Like(target) => flag("--like", target.clone()),
            Description::Client(client) => flag("--client", client.clone()),
        }
    }
}

/// Returns the command line that applies a subcommand to a run folder or a plan file.
pub(crate) fn about(subcommand: &str, path: &std::path::Path) -> String {
    format!("quorate {subcommand} {}", quote(&path.to_string_lossy()))
}

/// Quotes a word for a shell, if necessary.
pub(crate) fn quote(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_=.,:/%@+".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
