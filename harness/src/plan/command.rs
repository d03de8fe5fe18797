//! Converts a plan back to the command line that makes it.

use super::{External, Limits, Plan, SubjectKind, defaults};
use crate::plan::duration;
use crate::plan::nemesis;
use crate::plan::remote::Description;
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
        let Plan { nodes, concurrency, rate, time_limit, nemesis_min, .. } = *self;
        if let Some(remote) = external.and_then(|it| it.remote.as_ref()) {
            if let Some(services) = remote.site.services() {
                flag("--nodes", services.join(","));
            }
            match &remote.description {
                Description::Like(target) => flag("--like", target.clone()),
                Description::Client(client) => flag("--client", client.clone()),
            }
        } else if nodes != info.map_or(0, |info| info.nodes) {
            flag("--nodes", nodes.to_string());
        }
        let Limits { operation, recovery, .. } = self.limits;
        let interval = self.nemesis_interval;
        let (time, sets) = (duration::format, |key: &str| file_sets(external, key));
        let (faults, are_other) = match &self.nemesis[..] {
            [] => ("none".to_owned(), self.has_nodes()),
            own => (own.join(","), own != defaults::faults(external.is_none()) || sets("nemesis")),
        };
        let is_aimed = nemesis::is_aimed_at_leaders(&self.schedule) && !self.is_leaderless();
        for (name, value, is_needed) in [
            ("--concurrency", concurrency.to_string(), concurrency != defaults::clients(nodes)),
            ("--rate", rate.to_string(), (rate - defaults::RATE).abs() > f64::EPSILON),
            ("--time-limit", time(time_limit), time_limit != defaults::TIME_LIMIT + nemesis_min),
            ("--nemesis", faults, are_other),
            ("--nemesis-interval", time(interval), interval != defaults::INTERVAL),
            ("--nemesis-min", time(nemesis_min), !nemesis_min.is_zero() || sets("min")),
            ("--timeout", time(operation), !operation.is_zero()),
            ("--recovery", time(recovery), recovery != RECOVERY || sets("recovery")),
            ("--nemesis-aim", "leader".to_owned(), is_aimed),
        ] {
            if is_needed {
                flag(name, value);
            }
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
}

/// Checks whether the target file has this key, and so may have another default for its flag.
fn file_sets(external: Option<&External>, key: &str) -> bool {
    let mut lines = external.iter().flat_map(|it| it.file.lines());
    lines.any(|line| line.split('=').next().map(str::trim) == Some(key))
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
