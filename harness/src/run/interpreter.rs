//! Runs the generator, the clients and the nemesis, and records operations and faults as a history.
//!
//! A run has a main phase with load and faults, and a final phase that finds out what the database
//! has kept. Both are the same loop, in one thread. It injects a fault if one is due, asks the
//! generator for an operation, and otherwise waits for whatever comes first: an event of the world,
//! the next fault, or the time that the generator named.
//!
//! Checkers rely on the order of the history. An invocation is recorded before the operation is
//! sent, and a completion after the answer has come, so the two always enclose the effect. All
//! completions are recorded before anything new is invoked, so the history shows no more
//! concurrency than there was.

mod clients;
#[cfg(test)]
mod tests;

use crate::checking::{run::SUCCESSES_MIN, stopped};
use crate::plan::duration;
use crate::plan::nemesis::windows::{FaultEvent, fault_event};
use crate::plan::nemesis::{Action, FaultOutcome, Scheduled};
use crate::plan::script::Script;
use crate::run::Run;
use crate::run::recorder::{self, Recorder};
use crate::run::results::file::NODES;
use crate::world::processes::StartError;
use crate::world::{Answer, State, World, WorldEvent};
use anyhow::{Result, bail, ensure};
use clients::Clients;
use quorate_checkers::final_phase::{
    FINAL_PHASE, INTERRUPTED, LOAD_CONTINUED, MAIN_PHASE, NODE_DIED, RUN_ENDED,
};
use quorate_checkers::history::{Event, EventType, Nanos};
use quorate_checkers::protocol::NOT_STARTED;
use quorate_checkers::value::Value;
use quorate_targets::api::Outcome;
use quorate_workloads::generator::stagger::gap_at_rate;
use quorate_workloads::generator::{Combine, Context, Generator, Next, after};
use quorate_workloads::kinds::{has_changed, is_change};
use std::time::Duration;

/// The longest wait of the loop, and the interval at which the observer is called.
const TICK: Duration = Duration::from_millis(100);
/// The maximum length of the final phase, as a multiple of the recovery time. It normally ends
/// when nothing new has come for that time.
const FINAL_PHASE_MAX: u32 = 10;

/// A function that watches a run, for example to show its progress.
type Observer<'a> = &'a mut dyn FnMut(&State<'_>, &Recorder) -> Result<()>;

/// What has happened since a change last succeeded.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SinceChange {
    /// This many changes have failed or had no effect while there was no fault.
    Failures(usize),
    /// A fault was healed.
    Healing,
    /// A fault was healed and then a change was tried, or changes keep failing without a fault.
    Stall,
}

/// The state of the interpreter, which lasts over the phases of a run.
pub struct Interpreter<'a> {
    run: &'a mut Run,
    world: &'a mut dyn World,
    recorder: &'a mut Recorder,
    observer: Option<Observer<'a>>,
    clients: Clients,
    /// The name of the fault action in progress, and when it began.
    injecting: Option<(&'static str, Nanos)>,
    /// How long the fault actions of this phase have taken, or waited for the workload.
    delay: Duration,
    since_change: SinceChange,
    /// The user wants the run to end.
    interrupted: bool,
    /// The world cannot continue, so there is nothing to wait for.
    stopped: bool,
    last_tick: Nanos,
}

impl<'a> Interpreter<'a> {
    /// Creates the interpreter for a world that has just been opened.
    pub fn new(run: &'a mut Run, world: &'a mut dyn World, recorder: &'a mut Recorder) -> Self {
        Interpreter {
            clients: Clients::new(&run.plan),
            run,
            world,
            recorder,
            observer: None,
            injecting: None,
            delay: Duration::ZERO,
            since_change: SinceChange::Failures(0),
            interrupted: false,
            stopped: false,
            last_tick: Nanos(0),
        }
    }

    /// Waits until the database is ready to serve. Returns `false` if it never will, because the
    /// simulation stopped or a program did not start; the history then says why.
    pub fn await_service(&mut self) -> Result<bool> {
        let limit = self.run.plan.limits.startup;
        let deadline = after(self.world.now(), limit);
        while !self.stopped && !self.world.state().is_ready {
            if self.world.now() >= deadline {
                self.world.check_reach()?;
                // The random conditions of a simulation may prevent it forever.
                ensure!(
                    self.run.plan.is_simulated(),
                    "the nodes started, but none was ready to serve requests within {}; their logs \
                     are in {NODES}",
                    duration::format(limit)
                );
                break;
            }
            match self.world.poll(after(self.world.now(), Duration::from_millis(5))) {
                Some(WorldEvent::NodeDied { node, reason }) => {
                    bail!("{node} crashed before it was ready: {reason}")
                }
                Some(WorldEvent::Interrupted) => bail!(StartError::Interrupted),
                Some(event) => self.handle(&mut Script::default().generator(limit), event)?,
                None => {}
            }
        }
        Ok(!self.stopped)
    }

    /// Runs both phases. Only a complete run records its end, and only then can it be valid.
    pub fn drive(mut self, observer: Observer<'a>) -> Result<()> {
        self.observer = Some(observer);
        self.main_phase()?;
        if self.is_over() || self.run.plan.skips_final_phase { Ok(()) } else { self.final_phase() }
    }

    /// Runs the load with the faults, then heals all faults and waits until the nodes are ready.
    fn main_phase(&mut self) -> Result<()> {
        let plan = &self.run.plan;
        let (schedule, length) = (plan.schedule.clone(), plan.time_limit);
        // At rate 0, Maelstrom lets the user watch the nodes on their own.
        let is_generated = plan.script.is_none() && !(plan.is_maelstrom() && plan.rate <= 0.0);
        // The load ends at a fixed time, or the main loop ends it when the schedule is over.
        let extends = self.run.completes_schedule && !plan.is_simulated();
        let (length, limit) =
            if extends { (Duration::MAX, length) } else { (length, Duration::MAX) };
        let mut load = if is_generated {
            let paced = self.run.workload.main().stagger(gap_at_rate(plan.rate), plan.seed);
            paced.reseeded(plan.branch.map(|branch| (Nanos(branch.at_ns), branch.seed))).boxed()
        } else {
            plan.script.as_ref().unwrap_or(&Script::default()).generator(length).boxed()
        };
        let load = load.as_mut();
        self.note(MAIN_PHASE, Value::Null)?;
        // A script ends by itself.
        let length = if is_generated { length } else { Duration::MAX };
        self.interpret(&mut load.time_limit(length), &schedule, limit)?;
        self.wait(load, Duration::MAX, |this| this.injecting.is_none())?;
        for kind in self.run.plan.faults() {
            self.inject(&Action::End(kind))?;
            self.wait(load, Duration::MAX, |this| this.injecting.is_none())?;
        }
        // A simulation must be repeatable from a script, which ends at the time limit.
        let continues = is_generated && !self.run.plan.is_simulated() && self.is_stalled();
        if continues {
            self.await_change(load)?;
        }
        // From now on clients are replaced, which would break the sessions of the load.
        self.world.end_disturbances();
        self.drain(load)?;
        if continues { Ok(()) } else { self.await_nodes(load) }
    }

    /// Returns whether the database may no longer accept changes.
    fn is_stalled(&self) -> bool {
        self.since_change == SinceChange::Stall && !self.is_over()
    }

    fn await_nodes(&mut self, load: &mut dyn Generator) -> Result<()> {
        let limit = self.run.plan.limits.startup;
        self.wait(load, limit, |this| this.interrupted || this.world.state().is_ready)?;
        let failed = self.world.failed_restart().filter(|_| !self.is_over());
        failed.map_or(Ok(()), |event| self.handle(load, event))
    }

    /// Waits for the nodes, and continues the load until a change succeeds or the recovery time is
    /// over. The final phase only reads, so it cannot distinguish a slow failover from a database
    /// that will never accept a change again.
    fn await_change(&mut self, load: &mut dyn Generator) -> Result<()> {
        self.note(LOAD_CONTINUED, Value::Null)?;
        self.await_nodes(load)?;
        self.clients.replaces_refused = self.run.plan.external.is_some();
        // All clients may first wait in vain on connections that a fault has left dead.
        let timeout = self.run.subject.file().map_or_default(|file| file.timeout);
        let deadline = after(self.world.now(), self.run.plan.limits.recovery + timeout);
        while self.is_stalled() && self.world.now() < deadline {
            self.interpret(load, &[], TICK)?;
        }
        Ok(())
    }

    /// Runs the final phase. If it reaches its maximum length, some requests may have been sent
    /// only before the database had recovered. So the run has no end then, as after an interrupt.
    fn final_phase(&mut self) -> Result<()> {
        let recovery = self.run.plan.limits.recovery;
        let mut finale = self.run.workload.finale(self.recorder.events()).recovery(recovery);
        let sent = self.world.state().sent;
        self.note(FINAL_PHASE, sent)?;
        self.clients.splits_sessions = self.run.plan.external.is_some();
        self.interpret(&mut finale, &[], recovery * FINAL_PHASE_MAX)?;
        self.drain(&mut finale)?;
        if self.is_over() || !finale.is_over() {
            return Ok(());
        }
        if let Err(error) = self.world.check_reach() {
            return self.note(INTERRUPTED, Value::str(error.to_string()));
        }
        self.note(RUN_ENDED, finale.unfinished().map_or(Value::Null, Value::str))
    }

    /// Returns whether the run must end early.
    fn is_over(&self) -> bool {
        self.interrupted || self.stopped || (self.run.plan.fail_fast && self.recorder.is_violated())
    }

    /// The main loop. Runs a generator until it is done, `limit` has passed, or the run is over,
    /// and injects the faults meanwhile. The time by which they are delayed is added to `limit`.
    /// Operations may still be in progress at the end.
    fn interpret(
        &mut self,
        generator: &mut dyn Generator,
        mut faults: &[Scheduled],
        limit: Duration,
    ) -> Result<()> {
        let (begin, mut preparation) = (self.world.now(), Duration::ZERO);
        self.delay = Duration::ZERO;
        loop {
            let (now, begin) = (self.tick()?, after(begin, self.delay));
            let deadline = after(begin, self.injecting.map_or(limit, |_| Duration::MAX));
            if self.is_over() || now >= deadline {
                return Ok(());
            }
            let mut until = after(now, TICK).min(deadline);
            if let (None, [next, later @ ..]) = (self.injecting, faults) {
                let due = after(begin, Duration::from_millis(next.at_ms) + preparation);
                if due > now {
                    until = until.min(due);
                } else if self.run.workload.is_prepared(self.recorder.events()) {
                    // Only now, so that `limit` still ends a preparation that never succeeds.
                    self.delay += std::mem::take(&mut preparation);
                    self.inject(&next.action)?;
                    faults = later;
                } else {
                    preparation += TICK;
                }
            }
            let context = Context { time: now, threads: &self.clients.threads };
            match generator.next(&context, &self.clients.free) {
                Next::Op { thread, invocation } => {
                    let workload = self.run.workload.as_ref();
                    let are_stale = self.world.has_stale_clients();
                    let (event, operation) =
                        self.clients.begin(thread, invocation, workload, are_stale);
                    self.record(generator, thread, event)?;
                    self.world.invoke(thread, operation);
                    until = now;
                }
                Next::Pending(wake) => until = until.min(wake.unwrap_or(until)),
                Next::Done => return Ok(()),
            }
            self.settle(generator, until)?;
        }
    }

    /// Processes events without invoking anything, until a condition holds or `limit` has passed.
    fn wait(
        &mut self,
        generator: &mut dyn Generator,
        limit: Duration,
        condition: fn(&mut Self) -> bool,
    ) -> Result<()> {
        let deadline = after(self.world.now(), limit);
        while !self.stopped && !condition(self) && self.tick()? < deadline {
            self.settle(generator, after(self.world.now(), TICK).min(deadline))?;
        }
        Ok(())
    }

    /// Waits for the operations in progress. Those that take too long have an unknown outcome, and
    /// their threads get no others until their clients answer.
    fn drain(&mut self, generator: &mut dyn Generator) -> Result<()> {
        let limit = self.run.plan.limits.drain;
        self.wait(generator, limit, |this| this.clients.first_busy().is_none())?;
        while let Some(thread) = self.clients.first_busy() {
            let answer =
                Answer::Outcome(Outcome::Unknown("no answer before the phase ended".into()));
            self.handle(generator, WorldEvent::Completed { thread, answer, is_ready: false })?;
        }
        Ok(())
    }

    /// Processes everything that has happened; waits until the given time for the first event.
    fn settle(&mut self, generator: &mut dyn Generator, mut until: Nanos) -> Result<()> {
        while let Some(event) = self.world.poll(until) {
            self.handle(generator, event)?;
            until = Nanos(0);
        }
        Ok(())
    }

    fn handle(&mut self, generator: &mut dyn Generator, event: WorldEvent) -> Result<()> {
        match event {
            WorldEvent::Completed { thread, answer, is_ready } => {
                self.clients.set_free(thread, is_ready);
                if let Some(event) = self.clients.end(thread, answer, self.run.workload.as_mut())? {
                    self.record(generator, thread, event)?;
                }
            }
            WorldEvent::Ready(thread) => self.clients.set_free(thread, true),
            WorldEvent::Injected(outcome) => self.finish_fault(outcome)?,
            WorldEvent::Noted { f, value } => {
                self.stopped |= f == NOT_STARTED || f == stopped::EVENT;
                self.note(f, value)?;
            }
            WorldEvent::NodeDied { node, reason } => {
                let fields = [("node", node.to_string()), ("reason", reason)];
                self.note(NODE_DIED, Value::object(fields))?;
            }
            WorldEvent::Aborted(why) => {
                self.interrupted = true;
                self.note(INTERRUPTED, Value::str(why))?;
            }
            WorldEvent::Interrupted => {
                self.interrupted = true;
                self.note(INTERRUPTED, Value::Null)?;
            }
        }
        Ok(())
    }

    /// Begins a fault action. Like an operation, it has two events, which enclose its effect.
    fn inject(&mut self, action: &Action) -> Result<()> {
        self.note(action.f(), Value::from(action.value()))?;
        self.injecting = Some((action.f(), self.world.now()));
        self.world.inject(action);
        Ok(())
    }

    fn finish_fault(&mut self, outcome: FaultOutcome) -> Result<()> {
        let Some((f, begin)) = self.injecting.take() else { return Ok(()) };
        let now = self.world.now();
        // The clock of the schedule pauses during an action. Otherwise a database that restarts
        // slowly would be killed again as soon as it is up. Simulated nodes restart at once.
        if !self.run.plan.is_simulated() {
            self.delay += Duration::from_nanos(now.0 - begin.0);
        }
        if self.since_change != SinceChange::Stall && matches!(fault_event(f), FaultEvent::Ends(_))
        {
            self.since_change = SinceChange::Healing;
        }
        let (word, value, why) = match outcome {
            FaultOutcome::Installed(value) => ("installed", Value::from(value), None),
            FaultOutcome::Skipped(why) => ("skipped", Value::Null, Some(why)),
            FaultOutcome::Indeterminate(why) => ("indeterminate", Value::Null, Some(why)),
        };
        let (error, extra) = (why.map(Value::str), Some([("outcome".into(), word.into())].into()));
        self.recorder.record(Event { error, extra, ..recorder::nemesis(now, f, value) }).map(drop)
    }

    /// Records an event of a client. The generator sees it, because later operations may depend on
    /// it.
    fn record(&mut self, generator: &mut dyn Generator, thread: usize, event: Event) -> Result<()> {
        let time = self.world.now();
        let event = self.recorder.record(Event { time, ..event })?;
        self.since_change = match (self.since_change, event.kind) {
            (unchanged, _) if !is_change(&event.f, &event.value) => unchanged,
            (_, EventType::Ok) if has_changed(&event.f, &event.value) => SinceChange::Failures(0),
            (SinceChange::Healing, EventType::Invoke) => SinceChange::Stall,
            (unchanged, _) if self.injecting.is_some() || self.recorder.faults.any() => unchanged,
            // A change that hangs keeps its client from trying many others.
            (_, EventType::Info) | (SinceChange::Failures(SUCCESSES_MIN..), _) => {
                SinceChange::Stall
            }
            (SinceChange::Failures(count), EventType::Fail | EventType::Ok) => {
                SinceChange::Failures(count + 1)
            }
            (unchanged, _) => unchanged,
        };
        generator.update(&Context { time, threads: &self.clients.threads }, thread, &event);
        Ok(())
    }

    /// Records an event of the harness itself.
    fn note(&mut self, f: &str, value: Value) -> Result<()> {
        self.recorder.record(recorder::nemesis(self.world.now(), f, value)).map(drop)
    }

    /// Returns the time. Once per [`TICK`], saves the history and calls the observer.
    fn tick(&mut self) -> Result<Nanos> {
        let now = self.world.now();
        if now >= after(self.last_tick, TICK)
            && let Some(observer) = &mut self.observer
        {
            self.last_tick = now;
            self.recorder.flush()?;
            observer(&self.world.state(), self.recorder)?;
        }
        Ok(now)
    }
}
