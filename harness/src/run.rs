//! Carries out one run, from plan to verdict: starts the nodes, applies load and faults, heals
//! the cluster, runs the final phase, then checks the history and writes the report.
//!
//! A [`Plan`] is only data, with names for its target and its workload. [`Run::new`] resolves them
//! once, and rejects a wrong plan before anything starts. The rest of the run asks the result.
//!
//! The run folder is usable at every moment: the plan is written before anything starts, and the
//! history grows line by line, so that a run that crashes can still be checked.

pub mod disk;
pub mod interpreter;
pub mod link_traffic;
pub mod machine;
pub mod messages;
pub mod recorder;
pub mod remarks;
pub mod results;
pub mod status_log;

use crate::checking::live_check::LiveCheck;
use crate::checking::{self, Request};
use crate::plan::Plan;
use crate::plan::subject::Subject;
use crate::terminal::progress::Progress;
use crate::usage::{usage_error, usage_error_from};
use crate::world::cluster::logs::LogLimit;
use crate::world::external::file::TargetFile;
use crate::world::{self, Leftovers, Remains};
use crate::{report, text};
use anyhow::Result;
use disk::FolderLock;
use interpreter::Interpreter;
use quorate_checkers::history::History;
use quorate_checkers::verdict::Verdict;
use quorate_targets::node::Status;
use quorate_workloads::registry;
use quorate_workloads::workload::Workload;
use recorder::Recorder;
use results::{Began, file};
use status_log::StatusLog;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::time::Instant;

/// A run that can start: a plan, and everything that it names.
pub struct Run {
    /// The plan.
    pub plan: Plan,
    /// The system under test.
    pub subject: Subject,
    /// The source of the operations.
    pub workload: Box<dyn Workload>,
    /// What the history is checked against.
    pub request: Request,
    /// Whether delays extend the time limit, instead of pushing the last faults beyond it.
    pub completes_schedule: bool,
}

/// A finished run.
pub struct FinishedRun {
    /// The plan.
    pub plan: Plan,
    /// The source of the operations.
    pub workload: Box<dyn Workload>,
    /// The run folder.
    pub folder: PathBuf,
    /// The recorded history.
    pub history: History,
    /// The verdict of the checkers.
    pub verdict: Verdict,
    /// The number of messages that the nodes sent each other until the end of the load, if known.
    pub sent: Option<u64>,
    /// Removed when this is dropped.
    pub leftovers: Leftovers,
    /// Dropped last, because the data of the nodes is on their disks until those are unmounted.
    pub lock: FolderLock,
}

impl Run {
    /// Resolves a plan. `file` is its target file, if it has one. All errors are the user's.
    pub fn new(mut plan: Plan, file: Option<TargetFile>) -> Result<Run> {
        plan.validate().map_err(usage_error)?;
        let subject = Subject::of(&plan, file)?;
        let entry = registry::find(&plan.workload).map_err(usage_error_from)?;
        let options = plan.workload_options.clone().into();
        let workload =
            entry.create(&options, plan.seed, &plan.members()).map_err(usage_error_from)?;
        let request = Request::of_plan(&plan)?;
        if plan.command.is_empty() {
            plan.command = plan.command_line();
        }
        Ok(Run { plan, subject, workload, request, completes_schedule: false })
    }

    /// Carries the run out in an empty folder. Shows its progress on stderr, unless it is `quiet`.
    pub fn carry_out(mut self, folder: PathBuf, quiet: bool) -> Result<FinishedRun> {
        let lock = FolderLock::new(&folder);
        // Options cannot express recorded operations.
        if self.plan.script.is_some() && self.plan.command == self.plan.command_line() {
            let repeat = if self.plan.is_simulated() { "sim --plan" } else { "regress" };
            self.plan.command = crate::plan::command::about(repeat, &folder.join(file::PLAN));
        }
        results::write_json(&folder.join(file::PLAN), &self.plan)?;
        let mut progress = Progress::new(quiet);
        progress.print_line(&format!("{}  in {}", self.plan.command, folder.display()));

        // Only linearizability can be checked while the history grows.
        let object = self.request.claims.objects.first().copied();
        if self.plan.fail_fast && object.is_none() {
            progress.print_line("--fail-fast has no effect: this run is checked only at its end");
        }
        let is_repeatable = self.plan.fail_fast && self.plan.is_simulated();
        let start = if is_repeatable { LiveCheck::repeatable } else { LiveCheck::new };
        let check = object.filter(|_| self.plan.fail_fast || !quiet).map(start);
        let mut recorder = Recorder::create(folder.join(file::HISTORY), check)?;
        let logs = (!self.plan.is_simulated()).then(|| LogLimit::start(&folder)).transpose()?;
        let Remains { messages, sent, links, trace, mut leftovers } =
            self.record(&folder, &mut recorder, &mut progress)?;
        // The report quotes the logs.
        leftovers.logs = logs.inspect(LogLimit::mask);
        let history = recorder.finish()?;
        progress.finish();

        let Run { plan, workload, request, .. } = self;
        let operations = text::count_plain(history.operations().len(), "operation");
        progress.print_line(&format!("checking {operations}"));
        let mut verdict = checking::check(&history, &request);
        verdict.notes = remarks::of(&history, Some(&plan));
        verdict.notes.extend(remarks::restarts(&plan, &folder));
        results::VerdictFile::of(&verdict, &plan, &folder).write(&plan)?;

        // The report reads these files, so that `quorate report` can make it again.
        let messages = report::choose_messages(messages, &history, &verdict);
        results::write_lines(&folder.join(file::MESSAGES), &messages)?;
        if !links.is_empty() {
            results::write_lines(&folder.join(file::LINKS), &links)?;
        }
        if let Some(trace) = trace {
            results::write_text(&folder.join(file::TRACE), &trace)?;
        }
        report::write(&folder, &plan, &history, &verdict)?;
        Ok(FinishedRun { plan, workload, folder, history, verdict, sent, leftovers, lock })
    }

    /// Starts the world, lets the interpreter record its history, and stops it.
    fn record(
        &mut self,
        folder: &Path,
        recorder: &mut Recorder,
        progress: &mut Progress,
    ) -> Result<Remains> {
        let (begun, target, nodes) = (Instant::now(), self.plan.target.clone(), self.plan.nodes);
        let mut log = StatusLog::create(&folder.join(file::STATUS))?;
        if let Subject::External(..) = self.subject {
            progress.show_waiting("starting the database and its clients");
        }
        let mut world = world::open(&self.subject, &self.plan, self.workload.as_ref(), folder)?;
        if !self.plan.is_simulated() {
            results::write_json(&folder.join(file::BEGAN), &Began::before_now(world.now().0))?;
        }
        let (has_nodes, is_simulated) = (self.plan.has_nodes(), self.plan.is_simulated());
        let mut interpreter = Interpreter::new(self, world.as_mut(), recorder);
        if interpreter.await_service()? {
            let ms = begun.elapsed().as_millis();
            progress.print_line(&if has_nodes {
                format!("{} ready after {ms} ms", text::count_plain(nodes.into(), "node"))
            } else {
                "no cluster to start".into()
            });
            interpreter.drive(&mut |state, recorder| {
                let leader = describe_leader(&state.statuses).map(|it| format!("leader {it}"));
                let details: Vec<String> = leader.into_iter().chain(recorder.describe()).collect();
                progress.update(&target, recorder.counts, &details.join("  "));
                log.write(state)?;
                if is_simulated { Ok(()) } else { world::cluster::check_space(folder) }
            })?;
        }
        log.write_changes(&world.state())?;
        Ok(world.stop())
    }
}

/// Names the leader and its term, if there is a leader.
pub(crate) fn describe_leader(statuses: &BTreeMap<impl Display, Status>) -> Option<String> {
    let (node, Status { term, .. }) = world::leader(statuses)?;
    Some(if *term == 0 { node.to_string() } else { format!("{node} (term {term})") })
}
