//! The interface between a replica and its state machine, and the state that is replicated.

use super::{Data, Index};
use crate::api::kv::Session;
use crate::node::Config;
use crate::options::Reader;
use crate::sessions::{RequestStatus, Sessions};
use serde::{Deserialize, Serialize};
use std::fmt::Debug;

/// A replicated state machine. Its state changes only through the commands of the log, in the
/// same way on every node.
pub trait StateMachine: Data + Default {
    /// The HTTP path of its API; see [`Node::API`](crate::node::Node::API).
    const API: &'static str;
    /// The paths of further APIs.
    const MORE_APIS: &'static [&'static str] = &[];
    /// Whether commands can have a [`session`](Self::session), and the option `sessions` exists.
    const HAS_SESSIONS: bool = false;
    /// Whether the state grows with the log. Snapshots then become rarer as it grows, so that
    /// their total cost stays linear.
    const GROWS: bool = false;

    /// A client's request.
    type Request: Data;
    /// The response to a client.
    type Response: Data;
    /// A command: a read, or an entry of the log.
    type Command: Data + PartialEq;
    /// The parameters of the machine, which are constant while a node runs.
    type Rules: Clone + Debug + Send;

    /// Reads the options of the machine.
    fn rules(options: &mut Reader<'_>, config: &Config) -> Self::Rules;

    /// Converts a request into a command, or returns the response if there is nothing to execute.
    fn command(request: Self::Request) -> Result<Self::Command, Self::Response>;

    /// Applies the command at `index`.
    fn apply(
        &mut self,
        command: &Self::Command,
        index: Index,
        rules: &Self::Rules,
    ) -> Self::Response;

    /// Builds an error. If it is `definite`, the command had no effect and never will.
    fn error(command: &Self::Command, definite: bool, why: &str) -> Self::Response;

    /// Decides where a command is executed.
    fn route(_: &Self::Command, _: &Self::Rules) -> Route {
        Route::Log
    }

    /// Answers a command that does not go through the log. The state includes all entries up to
    /// the given index.
    fn read(&self, command: &Self::Command, _: Index, _: &Self::Rules) -> Self::Response {
        Self::error(command, true, "the command is not a read")
    }

    /// Returns the session of a command that must be applied only once.
    fn session(_: &Self::Command, _: &Self::Rules) -> Option<Session> {
        None
    }

    /// Returns a response that the leader sends before the command is committed, for built-in bugs.
    fn early_response(_: &Self::Command, _: &Self::Rules) -> Option<Self::Response> {
        None
    }

    /// Returns a command that the leader of this term adds to the log at each of its heartbeats.
    /// A state machine has no clock, but it can count these commands.
    fn beat(&mut self, _term: u64, _: &Self::Rules) -> Option<Self::Command> {
        None
    }

    /// Returns the option that says for how many heartbeats the machine waits for a crashed client,
    /// and its value.
    fn timeout_beats(_: &Self::Rules) -> Option<(&'static str, u64)> {
        None
    }
}

/// The place where a command is executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// In the log, and so on all nodes.
    Log,
    /// At the leader, as a linearizable read.
    Leader,
    /// At the client's node, even without a leader. The read sees a committed prefix of the log,
    /// which may be old, and which a restart shortens to the last snapshot.
    Local,
}

/// The state after a prefix of the log. A copy of it is a snapshot.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct State<M: StateMachine> {
    /// The last index of the prefix.
    pub applied: Index,
    /// The state machine.
    pub machine: M,
    // With `M::Response`, the derive would require a default response.
    pub(crate) sessions: Sessions<<M as StateMachine>::Response>,
}

impl<M: StateMachine> State<M> {
    /// Applies the command at `index`, and keeps at most `limit` sessions. A command that was
    /// applied before only gets its recorded response.
    pub fn apply(
        &mut self,
        command: &M::Command,
        index: Index,
        rules: &M::Rules,
        limit: usize,
    ) -> M::Response {
        self.applied = index;
        let Some(session) = M::session(command, rules) else {
            return self.machine.apply(command, index, rules);
        };
        let unknown = |why| M::error(command, false, why);
        match self.sessions.look_up(session) {
            RequestStatus::Answered(response) => response.clone(),
            RequestStatus::Superseded => {
                unknown("a later request of this session has already been applied")
            }
            RequestStatus::Expired => unknown(
                "the session may have expired; a retry cannot be distinguished from a new request",
            ),
            RequestStatus::New => {
                let response = self.machine.apply(command, index, rules);
                self.sessions.record(session, response.clone(), limit);
                response
            }
        }
    }
}
