//! Carries out one run, from plan to verdict: starts the nodes, applies load and faults, heals
//! the cluster, runs the final phase, then checks the history and writes the report.
//!
//! The run folder is usable at every moment: the plan is written before anything starts, and the
//! history grows line by line, so that a run that crashes can still be checked.

pub mod interpreter;
pub mod link_traffic;
pub mod live;
pub mod messages;
pub mod recorder;
pub mod remarks;
pub mod results;
pub mod status_log;

use crate::checking;
use crate::checking::stopped;
use crate::errln;
use crate::plan::catalog;
use crate::plan::duration;
use crate::plan::nemesis::{Action, FaultKind};
use crate::plan::script::Script;
use crate::plan::{Limits, Plan};
use crate::report;
use crate::terminal::progress::Progress;
use crate::text;
use crate::world::cluster::logs::LogLimit;
use crate::world::processes::StartError;
use crate::world::{self, Leftovers, World, WorldEvent};
use anyhow::{Context, Result, bail};
use interpreter::{Counts, Interpreter};
use live::Live;
use quorate_checkers::final_phase::{MAIN_PHASE, RUN_ENDED};
use quorate_checkers::history::{History, Nanos};
use quorate_checkers::protocol;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Verdict;
use quorate_targets::node::{NodeId, Status};
use quorate_workloads::generator::stagger::gap_at_rate;
use quorate_workloads::generator::{Combine, Generator};
use recorder::Recorder;
use results::{Began, file};
use status_log::StatusLog;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Instant;

/// The maximum length of the final phase, as a multiple of the recovery time. It normally ends
/// when nothing new has come for that time.
const FINAL_PHASE_MAX: u32 = 10;

/// Settings that affect how a run is carried out, but not what happens in it.
#[derive(Clone, Debug)]
pub struct Options {
    /// The results folder, in which runs get their own folders.
    pub results: PathBuf,
    /// Suppresses the progress output on stderr.
    pub quiet: bool,
}

/// A finished run.
#[derive(Debug)]
pub struct FinishedRun {
    /// The run folder.
    pub folder: PathBuf,
    /// The recorded history.
    pub history: History,
    /// The verdict of the checkers.
    pub verdict: Verdict,
    /// The number of messages that the nodes sent each other, if it was counted.
    pub sent: Option<u64>,
    /// Removed when this is dropped.
    pub leftovers: Leftovers,
}

/// Carries out a plan in a new run folder.
pub fn run(plan: &Plan, options: &Options) -> Result<FinishedRun> {
    let folder = results::create(&options.results, &plan.name())?;
    run_in(folder, plan, options.quiet)
}

/// Carries out a plan in an existing, empty folder.
pub fn run_in(folder: PathBuf, plan: &Plan, quiet: bool) -> Result<FinishedRun> {
    results::write_json(&folder.join(file::PLAN), plan)?;
    let mut progress = Progress::new(quiet);
    progress.print_line(&format!("{}  in {}", plan.command, folder.display()));
    let mut recorder = Recorder::create(&folder.join(file::HISTORY))?;
    let live = Live::of_plan(plan, !quiet)?;
    recorder.follow(live.clone());
    let mut log = StatusLog::create(&folder.join(file::STATUS))?;
    let _limit = plan.conditions.is_none().then(|| LogLimit::start(&folder)).transpose()?;
    let (messages, sent, leftovers) = {
        let begun = Instant::now();
        if plan.external.is_some() {
            progress.show_waiting("starting the database and its clients");
        }
        let mut world = world::open(plan, &folder)?;
        if world.simulation().is_none() {
            let began = Began::before_now(world.now().0);
            results::write_json(&folder.join(file::BEGAN), &began)?;
        }
        let is_ready = await_service(plan, world.as_mut(), &mut recorder)?;
        if is_ready {
            progress.print_line(&ready_line(plan, begun));
        }
        let mut observer = |world: &mut dyn World, counts: Counts| {
            for change in world.role_changes() {
                log.role_change(&change)?;
            }
            let statuses = world.statuses();
            log.write(world.now(), &statuses)?;
            let state = live.as_ref().map(Live::describe).unwrap_or_default();
            let details: Vec<String> =
                describe_leader(&statuses).into_iter().chain(state).collect();
            progress.update(&plan.target, counts, &details.join("  "));
            Ok(())
        };
        if is_ready {
            drive(plan, world.as_mut(), &mut recorder, &mut observer)?;
        }
        for change in world.role_changes() {
            log.role_change(&change)?;
        }
        if let Some(cluster) = world.simulation() {
            results::write_text(&folder.join(file::TRACE), cluster.trace())?;
        }
        let messages = world.messages();
        let traffic = world.link_traffic();
        link_traffic::write(&folder.join(file::LINKS), &traffic)?;
        let simulated = world.simulation().map(|cluster| cluster.counts().sent);
        let sent = simulated.or_else(|| link_traffic::total(&traffic));
        let leftovers = world.leftovers();
        if let Err(error) = world.stop() {
            errln!("{error:#}");
        }
        (messages, sent.filter(|_| plan.external.is_none()), leftovers)
    };
    progress.finish();
    let history = History::from_events(recorder.finish()?)
        .context("the recorded history is not well-formed")?;
    let operations = text::count_plain(history.operations().len(), "operation");
    progress.print_line(&format!("checking {operations}"));
    let mut verdict = checking::check(&history, &checking::Request::of_plan(plan)?);
    verdict.notes = remarks::of(&history, Some(plan));
    results::VerdictFile::of(&verdict, plan, &folder).write(plan)?;
    let messages = report::choose_messages(messages, &history, &verdict, messages::WRITTEN_MAX);
    messages::write(&folder.join(file::MESSAGES), &messages)?;
    report::write(&folder, plan, &history, &verdict)?;
    Ok(FinishedRun { folder, history, verdict, sent, leftovers })
}

/// Waits until at least one node is ready to serve. Returns `false` if none ever will, because
/// the simulation stopped or a program did not start; the history then says why.
pub fn await_service(plan: &Plan, world: &mut dyn World, recorder: &mut Recorder) -> Result<bool> {
    const POLL_INTERVAL: Nanos = Nanos(5_000_000);
    // External databases have already completed an operation when their world opens.
    if plan.nodes == 0 || plan.external.is_some() {
        return Ok(true);
    }
    let deadline = Nanos(world.now().0 + plan.limits.startup.as_nanos() as u64);
    while !world.statuses().values().any(|status| status.ready) {
        let now = world.now();
        if now >= deadline && plan.conditions.is_some() {
            return Ok(true); // random network conditions may prevent it forever
        }
        if now >= deadline {
            bail!(
                "the nodes started, but none was ready to serve requests within {}; their logs are \
                 in {}",
                duration::format(plan.limits.startup),
                file::NODES
            );
        }
        match world.poll(Nanos(now.0 + POLL_INTERVAL.0)) {
            Some(WorldEvent::NodeDied { node, reason }) => {
                bail!("{node} crashed before it was ready: {reason}")
            }
            Some(WorldEvent::Noted { f, value }) => {
                recorder.record(recorder::nemesis(world.now(), f, value))?;
                if f == protocol::NOT_STARTED {
                    return Ok(false);
                }
            }
            Some(WorldEvent::Interrupted) => return Err(StartError::Interrupted.into()),
            Some(WorldEvent::Stopped { what, reason }) => {
                let value = stopped::value(&what, &reason);
                recorder.record(recorder::nemesis(world.now(), stopped::EVENT, value))?;
                return Ok(false);
            }
            _ => {}
        }
    }
    Ok(true)
}

fn ready_line(plan: &Plan, begun: Instant) -> String {
    let ms = begun.elapsed().as_millis();
    match plan.nodes {
        0 => "no cluster to start".into(),
        1 => format!("1 node ready after {ms} ms"),
        n => format!("{n} nodes ready after {ms} ms"),
    }
}

/// Runs both phases on a world that is ready: the main phase with load and faults, then, after
/// healing, the final phase. Only a complete run records its end.
pub fn drive(
    plan: &Plan,
    world: &mut dyn World,
    recorder: &mut Recorder,
    observer: &mut dyn FnMut(&mut dyn World, Counts) -> Result<()>,
) -> Result<()> {
    let members = plan.members();
    let mut workload =
        catalog::new_workload(&plan.workload, &plan.workload_options, plan.seed, &members)
            .map_err(anyhow::Error::msg)?;
    let mut load: Box<dyn Generator> = match &plan.script {
        Some(script) => script.generator(plan.time_limit).boxed(),
        None if plan.has_no_load() => Script::default().generator(plan.time_limit).boxed(),
        None => {
            let paced = workload.main().stagger(gap_at_rate(plan.rate), plan.seed);
            paced.time_limit(plan.time_limit).boxed()
        }
    };
    let mut interpreter =
        Interpreter::new(world, recorder, workload.as_mut(), &members, plan.concurrency, observer);
    interpreter.note(MAIN_PHASE, Value::Null)?;
    main_phase(plan, &mut interpreter, load.as_mut())?;
    if interpreter.is_over() {
        return Ok(());
    }
    final_phase(&plan.limits, &mut interpreter)
}

/// Runs the final phase. If it reaches its maximum length, some requests may have been sent only
/// before the database had recovered. So the run has no end then, as if it had been interrupted.
fn final_phase(limits: &Limits, interpreter: &mut Interpreter<'_>) -> Result<()> {
    let mut finale = interpreter.begin_finale()?.recovery(limits.recovery);
    interpreter.run(&mut finale, &[], Some(limits.recovery * FINAL_PHASE_MAX))?;
    interpreter.drain(&mut finale, limits.drain)?;
    if interpreter.is_over() || !finale.is_over() {
        return Ok(());
    }
    interpreter.note(RUN_ENDED, finale.unfinished().map_or(Value::Null, Value::str))
}

/// Runs the load with the faults of the schedule, then heals all faults and waits until the nodes
/// are ready.
fn main_phase(
    plan: &Plan,
    interpreter: &mut Interpreter<'_>,
    load: &mut dyn Generator,
) -> Result<()> {
    interpreter.run(load, &plan.schedule, None)?;
    let used = |kind: &&FaultKind| {
        plan.nemesis.iter().any(|name| name == kind.name())
            || plan.schedule.iter().any(|scheduled| scheduled.action.kind() == **kind)
    };
    for kind in FaultKind::ALL.iter().filter(used) {
        interpreter.apply(&Action::End(*kind), load)?;
    }
    interpreter.end_disturbances();
    interpreter.drain(load, plan.limits.drain)?;
    interpreter.await_ready(load, plan.limits.startup)
}

/// Describes the current leader and its term, if there is a leader.
fn describe_leader(statuses: &BTreeMap<NodeId, Status>) -> Option<String> {
    let leader = world::leader(statuses)?;
    Some(match statuses.get(&leader)?.term {
        0 => format!("leader {leader}"),
        term => format!("leader {leader} (term {term})"),
    })
}
