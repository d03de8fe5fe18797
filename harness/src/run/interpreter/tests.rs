//! Tests the interpreter with a world in virtual time, in which answers and faults can take long.

use super::*;
use crate::plan::Plan;
use crate::plan::nemesis::FaultKind;
use crate::world::{Operation, Remains};
use quorate_checkers::history::{EventType, History, Process};
use quorate_checkers::verdict::Valid;
use quorate_checkers::{final_phase, recovery};
use quorate_targets::api::{Response, kv};
use quorate_targets::node::NodeId;
use quorate_workloads::finale::FinalPhase;
use quorate_workloads::generator::Invocation;
use std::collections::BTreeMap;

const SECOND: u64 = 1_000_000_000;
const TIMEOUT: u64 = 2 * SECOND + 1;
const N1: NodeId = NodeId(1);

struct Slow {
    now: Nanos,
    events: BTreeMap<Nanos, WorldEvent>,
    requests: usize,
    /// Returns how long a request takes, by its number, and whether it is answered.
    answer: fn(usize) -> (u64, bool),
}

impl World for Slow {
    fn now(&self) -> Nanos {
        self.now
    }

    fn invoke(&mut self, thread: usize, operation: Operation) {
        let (latency, is_answered) = (self.answer)(self.requests);
        self.requests += 1;
        let outcome = if is_answered && operation.invocation.f.as_str() != "read" {
            Outcome::Answered(Response::Kv(kv::Response::Done))
        } else if is_answered {
            Outcome::Answered(Response::Kv(kv::Response::Value { value: 0.into() }))
        } else if latency == TIMEOUT {
            Outcome::Unknown("no answer in time".to_owned())
        } else {
            Outcome::Refused("no leader".to_owned())
        };
        let answer = Answer::Outcome(outcome);
        let event = WorldEvent::Completed { thread, answer, is_ready: true };
        self.events.insert(Nanos(self.now.0 + latency), event);
    }

    fn inject(&mut self, _: &Action) {
        let outcome = FaultOutcome::Installed(serde_json::Value::Null);
        self.events.insert(Nanos(self.now.0 + 5 * SECOND), WorldEvent::Injected(outcome));
    }

    fn poll(&mut self, until: Nanos) -> Option<WorldEvent> {
        let next = self.events.first_entry().filter(|next| *next.key() <= until);
        self.now = next.as_ref().map_or(until, |next| *next.key()).max(self.now);
        Some(next?.remove())
    }

    fn state(&mut self) -> State<'_> {
        let statuses = BTreeMap::new();
        State { time: self.now, statuses, role_changes: &[], is_ready: true, sent: Value::Null }
    }

    fn end_disturbances(&mut self) {
        self.answer = |_| panic!("clients may be replaced now, so the load must be over");
    }

    fn stop(self: Box<Self>) -> Remains {
        Remains::default()
    }
}

/// The first answer takes 20 seconds.
fn slow_start(request: usize) -> (u64, bool) {
    (if request == 0 { 20 * SECOND } else { 1 }, true)
}

/// Runs `steps` with a database that answers like this, and returns the recorded events.
fn record(
    answer: fn(usize) -> (u64, bool),
    steps: impl FnOnce(&mut Interpreter<'_>),
) -> Vec<Event> {
    let plan = Plan { concurrency: 1, ..Plan::new("raft-kv", "register", 1) };
    let mut world = Slow { now: Nanos(0), events: BTreeMap::new(), requests: 0, answer };
    let mut recorder = Recorder::default();
    steps(&mut Interpreter::new(&mut Run::new(plan, None).unwrap(), &mut world, &mut recorder));
    recorder.events().to_vec()
}

fn read() -> FinalPhase {
    FinalPhase::at_each(&[N1], [Invocation::new("read").key("x")])
}

#[test]
fn slow_faults_delay_the_later_ones() {
    let end = |at_ms| Scheduled { at_ms, action: Action::End(FaultKind::Kill) };
    let events = record(slow_start, |interpreter| {
        let schedule = [end(1000), end(2000), end(4000)];
        interpreter.interpret(&mut read(), &schedule, Duration::MAX).unwrap();
    });
    let faults = events.iter().filter(|event| event.process == Process::Nemesis);
    let seconds: Vec<u64> = faults.map(|event| (event.time.0 + SECOND / 2) / SECOND).collect();
    assert_eq!(seconds, [1, 6, 7, 12, 14, 19]);
}

#[test]
fn a_thread_continues_when_its_late_answer_comes() {
    let mut finale = read();
    let events = record(slow_start, |interpreter| {
        let mut load = read();
        interpreter.interpret(&mut load, &[], Duration::from_secs(1)).unwrap();
        interpreter.drain(&mut load).unwrap();
        interpreter.interpret(&mut finale, &[], Duration::MAX).unwrap();
    });
    let kinds: Vec<EventType> = events.iter().map(|event| event.kind).collect();
    assert_eq!(kinds, [EventType::Invoke, EventType::Fail, EventType::Invoke, EventType::Ok]);
    assert_eq!(finale.unfinished(), None);
}

#[test]
fn a_final_phase_that_is_too_short_blames_nobody() {
    // Two of the final reads are refused, and the time ends before they are repeated.
    let answer = |request| match request {
        0..20 => (1, true),
        20 | 21 => (1, false),
        _ => (SECOND * 9 / 10, true),
    };
    let events = record(answer, |interpreter| {
        interpreter.note(MAIN_PHASE, Value::Null).unwrap();
        let reads = (0..20).map(|key| Invocation::new("read").key(key));
        interpreter.interpret(&mut FinalPhase::at_each(&[N1], reads), &[], Duration::MAX).unwrap();
        interpreter.run.plan.limits.recovery = Duration::from_secs(1);
        interpreter.final_phase().unwrap();
    });
    let history = History::from_events(events).unwrap();
    assert!(final_phase::unfinished(&history).is_some());
    assert_ne!(recovery::check(&history).valid, Valid::False);
}

#[test]
fn the_load_continues_until_a_change_succeeds() {
    // The load has 10 operations per second for 10 seconds, and the last healing ends at 15.
    let always: fn(usize) -> (u64, bool) = |_| (1, true);
    let kill = serde_json::from_str(r#"{"f":"kill","aim":{"nodes":["n1"]}}"#);
    let (healed, lasting) = (Some(Action::End(FaultKind::Kill)), Some(kill.unwrap()));
    for (answer, action, seconds, is_stalled) in [
        (always, &healed, 15..16, false),
        (|request| (1, !(20..300).contains(&request)), &healed, 30..40, false),
        (|request| (1, request < 20), &healed, 45..46, true),
        (|request| (1, request < 20), &lasting, 15..16, false),
        (|request| (1, request < 20), &None, 40..41, true),
        (|it| if it < 20 { (1, true) } else { (TIMEOUT, false) }, &None, 40..43, true),
        (|request| (1, request < 90), &None, 10..11, false),
    ] {
        let events = record(answer, |interpreter| {
            let plan = &mut interpreter.run.plan;
            (plan.rate, plan.time_limit) = (10.0, Duration::from_secs(10));
            plan.schedule =
                Vec::from_iter(action.clone().map(|action| Scheduled { at_ms: 0, action }));
            interpreter.main_phase().unwrap();
            interpreter.note(FINAL_PHASE, Value::Null).unwrap();
        });
        let end = events.last().unwrap().time.0 / SECOND;
        assert!(seconds.contains(&end), "{end}");
        let why = crate::checking::run::stalled_changes(&History::from_events(events).unwrap());
        assert_eq!(why.is_some(), is_stalled, "{why:?}");
    }
}
