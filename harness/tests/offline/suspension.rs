//! A suspension of the harness that outlasts the wait for the first leader, in virtual time.

use quorate::plan::Plan;
use quorate::plan::nemesis::Action;
use quorate::run::Run;
use quorate::run::interpreter::Interpreter;
use quorate::run::recorder::Recorder;
use quorate::world::processes::StartError;
use quorate::world::{Operation, Remains, State, World, WorldEvent};
use quorate_checkers::history::Nanos;
use quorate_checkers::value::Value;
use std::collections::BTreeMap;

struct Suspended(Nanos);

impl World for Suspended {
    fn now(&self) -> Nanos {
        self.0
    }

    fn invoke(&mut self, _: usize, _: Operation) {}

    fn inject(&mut self, _: &Action) {}

    fn poll(&mut self, until: Nanos) -> Option<WorldEvent> {
        self.0 = until;
        None
    }

    fn state(&mut self) -> State<'_> {
        let statuses = BTreeMap::new();
        State { time: self.0, statuses, role_changes: &[], is_ready: false, sent: Value::Null }
    }

    fn end_disturbances(&mut self) {}

    fn check_reach(&self) -> anyhow::Result<()> {
        Err(StartError::Suspended.into())
    }

    fn stop(self: Box<Self>) -> Remains {
        Remains::default()
    }
}

#[test]
fn nodes_that_seem_unready_after_a_suspension_are_not_blamed() {
    let mut run = Run::new(Plan::new("raft-kv", "register", 1), None).unwrap();
    let (mut world, mut recorder) = (Suspended(Nanos(0)), Recorder::default());
    let error = Interpreter::new(&mut run, &mut world, &mut recorder).await_service().unwrap_err();
    std::assert_matches!(error.downcast_ref(), Some(StartError::Suspended), "{error}");
}
