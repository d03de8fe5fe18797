//! The list workload: clients append to short files, and read them as a whole. Each file must be a
//! linearizable list, so this also finds stale reads, which the workload `log` allows.
//!
//! | operation | key | argument | result |
//! |---|---|---|---|
//! | `append` | the file | a number, unique in its file | the same |
//! | `read` | the file | | all its numbers in order |
//!
//! The requests are those of logs, and no file gets longer than one poll of a file store. As in the
//! workload `register`, some threads only read, so that they see what an isolated node returns.

use crate::completion::{error, ok, unanswered, uncertain};
use crate::finale::FinalPhase;
use crate::generator::source::from_fn;
use crate::generator::{Combine, Generator, Invocation};
use crate::options::{OptionSpec, Options};
use crate::txn::keys::{KEY_COUNT, Keys};
use crate::workload::{Completion, Constructed, Workload};
use quorate_checkers::history::Events;
use quorate_checkers::value::Value;
use quorate_targets::api::log::{self, Response};
use quorate_targets::api::{self, Outcome, Request, kv::Session};
use quorate_targets::chunks::POLL_MIN;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;

/// The options of this workload.
pub const OPTIONS: &[OptionSpec] = &[KEY_COUNT];

/// The list workload.
#[derive(Debug)]
struct List {
    keys: Keys,
    seed: Seed,
    nodes: Vec<NodeId>,
}

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    let keys = Keys::from_options(options)?.with_writes(POLL_MIN as i64);
    Ok(Box::new(List { keys, seed, nodes: nodes.to_vec() }))
}

impl Workload for List {
    fn main(&mut self) -> Box<dyn Generator> {
        let (mut keys, mut rng) = (self.keys.clone(), self.seed.stream("main"));
        // The number of threads that only read: the first ones, but at most half of all.
        let readers = self.nodes.len();
        let load = from_fn(move |context, thread| {
            let place = keys.draw(&mut rng);
            if thread < readers.min(context.threads.len() / 2) || rng.random_ratio(1, 3) {
                return Some(Invocation::new("read").key(format!("f{}", keys.at(place))));
            }
            let (key, value) = keys.write(place);
            Some(Invocation::new("append").key(format!("f{key}")).value(value))
        });
        load.boxed()
    }

    fn finale(&mut self, main: Events<'_>) -> FinalPhase {
        FinalPhase::reads(&self.nodes, main)
    }

    fn encode(&self, invocation: &Invocation, session: Session) -> Request {
        let key = invocation.key_name();
        Request::Log(match invocation.value.as_int() {
            Some(value) => log::Request::Send { key, value: value.into(), session: Some(session) },
            None => log::Request::Poll { key, from: 0 },
        })
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        let is_read = invocation.f.as_str() == "read";
        match outcome {
            Outcome::Answered(api::Response::Log(Response::Sent { .. })) if !is_read => {
                ok(invocation.value.clone())
            }
            Outcome::Answered(api::Response::Log(Response::Polled { messages, .. })) if is_read => {
                ok(messages.into_iter().map(|(_, value)| Value::from(value)).collect::<Vec<_>>())
            }
            Outcome::Answered(api::Response::Log(Response::Error { definite, reason })) => {
                error(invocation, uncertain(is_read), definite, reason)
            }
            other => unanswered(invocation, uncertain(is_read), other),
        }
    }
}
