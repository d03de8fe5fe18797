//! A world without a cluster: a map in this process, with the same channels and tasks as real
//! clients. It measures the speed of the harness itself, without sockets, nodes or faults.

use crate::sync::locked;
use crate::world::client_threads::Caller;
use crate::world::processes::{Processes, StartError};
use crate::world::{Answer, Operation};
use quorate_targets::api::{Outcome, Request, Response};
use quorate_targets::raft::Machine;
use quorate_targets::replica::Index;
use std::sync::{Arc, Mutex};
use std::time::Instant;

/// All registers. They are linearizable because each operation holds the lock.
#[derive(Clone, Default)]
struct Registers(Arc<Mutex<Machine>>);

/// Creates a world with this number of client threads.
pub(super) fn start(threads: usize) -> Result<Processes, StartError> {
    let mut world = Processes::new(Instant::now())?;
    world.threads.add(std::iter::repeat_n(Registers::default(), threads));
    Ok(world)
}

impl Caller for Registers {
    async fn call(&mut self, operation: Operation) -> Answer {
        let Request::Kv(request) = operation.request else {
            return Answer::Outcome(Outcome::Refused("the null target has only registers".into()));
        };
        let response = locked(&self.0).single(&request.op, Index(0));
        Answer::Outcome(Outcome::Answered(Response::Kv(response)))
    }
}

#[cfg(test)]
mod tests;
