//! The parts of the host that know the type of the node, and are compiled for each database.

use crate::erased::{AnyEffect, AnyInput, Data, Payload, downcast, erase};
use crate::node::{Config, Context, Node, NodeId, Status, Time};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, de::DeserializeOwned};

/// A function that parses JSON.
pub(super) type Parser<T = Payload> = fn(&[u8]) -> serde_json::Result<T>;

/// A function that restores a node from its journal.
type Boot = fn(Config, Vec<Payload>) -> Result<Box<dyn AnyNode>, String>;

/// Everything that a host needs to know about a type of node.
pub(super) struct Database {
    pub(super) apis: Vec<&'static str>,
    pub(super) boot: Boot,
    pub(super) request: Parser,
    pub(super) record: Parser,
    /// Returns the sender and the message in a peer's frame.
    pub(super) frame: Parser<(NodeId, Payload)>,
}

#[derive(Deserialize)]
struct Frame<M> {
    from: NodeId,
    message: M,
}

impl Database {
    pub(super) fn of<N: Node>() -> Database {
        Database {
            apis: [&[N::API], N::MORE_APIS].concat(),
            boot: |config, journal| {
                let journal = journal.into_iter().map(|record| downcast(record)).collect();
                Ok(Box::new(N::boot(config, journal)?))
            },
            request: parse::<N::Request>,
            record: parse::<N::Record>,
            frame: |json| {
                let Frame::<N::Message> { from, message } = serde_json::from_slice(json)?;
                Ok((from, erase(message)))
            },
        }
    }
}

fn parse<T: Data + DeserializeOwned>(json: &[u8]) -> serde_json::Result<Payload> {
    serde_json::from_slice::<T>(json).map(erase)
}

/// A [`Node`] of any type.
pub(super) trait AnyNode: Send {
    fn step(&mut self, input: AnyInput, now: Time, rng: &mut ChaCha8Rng) -> Vec<AnyEffect>;

    fn status(&self) -> Status;
}

impl<N: Node> AnyNode for N {
    fn step(&mut self, input: AnyInput, now: Time, rng: &mut ChaCha8Rng) -> Vec<AnyEffect> {
        let mut effects = Vec::new();
        Context::run(now, rng, &mut effects, |cx| Node::step(self, input.typed(), cx));
        effects.into_iter().map(AnyEffect::from).collect()
    }

    fn status(&self) -> Status {
        Node::status(self)
    }
}
