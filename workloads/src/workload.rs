//! The interface of a workload: it generates operations, converts them to requests of an API, and
//! names the checks for its histories.

pub use crate::completion::Completion;

use crate::finale::FinalPhase;
use crate::generator::{Generator, Invocation};
use crate::kv;
use crate::options::OptionError;
use quorate_checkers::checker::Checker;
use quorate_checkers::history::Events;
use quorate_checkers::linearizable::ModelKind;
use quorate_checkers::models::Model;
use quorate_checkers::transactions;
use quorate_targets::api::{Outcome, Request, kv::Session};
use quorate_targets::node::NodeId;

/// A property that the histories of a workload must have, which also selects the checker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Check {
    /// Each key is linearizable as this object.
    Linearizable(ModelKind),
    /// The dependencies of its transactions have no cycle that the isolation level forbids. The
    /// transactions consist of these micro-operations.
    Transactions(transactions::Workload),
    /// The property that this checker decides.
    By(&'static Checker),
    /// The same, if the target promises at least one of these models of transactions.
    At(&'static [Model], &'static Checker),
}

/// A new workload, or the reason why its options are invalid.
pub type Constructed = Result<Box<dyn Workload>, OptionError>;

/// A workload in use.
pub trait Workload: Send {
    /// Returns the generator of the main phase. It never ends; the harness limits time and rate.
    fn main(&mut self) -> Box<dyn Generator>;

    /// Returns whether the operations of one run are a fair test in another. They are not if a
    /// client may invoke them only after certain answers, such as a write after it got a lock.
    fn can_be_replayed(&self) -> bool {
        true
    }

    /// Returns whether the database is prepared for the load after these events. Faults wait for
    /// that, because they could keep the load from ever beginning.
    fn is_prepared(&self, _events: Events<'_>) -> bool {
        true
    }

    /// Returns whether a client has something that may end with its connection, such as a lock,
    /// when it invokes this operation.
    fn needs_connection(&self, _: &Invocation) -> bool {
        false
    }

    /// Returns the final phase. It follows from the events of the main phase, whichever generator
    /// its operations came from.
    fn finale(&mut self, main: Events<'_>) -> FinalPhase;

    /// Returns an operation that changes nothing, on an unused key. A client that has completed
    /// it is ready.
    fn probe(&self) -> Invocation {
        Invocation::new("read").key("probe")
    }

    /// Converts an operation to a request. By default, uses the key-value API.
    fn encode(&self, invocation: &Invocation, session: Session) -> Request {
        kv::encode(invocation, session)
    }

    /// Informs the workload of an outcome before the operation is completed, if later requests
    /// depend on earlier answers. `client` is the number of the session.
    fn learn(&mut self, _client: u64, _outcome: &Outcome) {}

    /// Converts the outcome of a request to the completion of the operation.
    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        kv::decode(invocation, outcome)
    }
}

/// Creates a workload from its two phases. Everything else is the default of [`Workload`].
pub(crate) fn of_phases(
    nodes: &[NodeId],
    main: impl FnMut() -> Box<dyn Generator> + Send + 'static,
    finale: fn(&[NodeId], Events<'_>) -> FinalPhase,
) -> Box<dyn Workload> {
    Box::new(Phases { nodes: nodes.to_vec(), main, finale })
}

struct Phases<M> {
    nodes: Vec<NodeId>,
    main: M,
    finale: fn(&[NodeId], Events<'_>) -> FinalPhase,
}

impl<M: FnMut() -> Box<dyn Generator> + Send> Workload for Phases<M> {
    fn main(&mut self) -> Box<dyn Generator> {
        (self.main)()
    }

    fn finale(&mut self, main: Events<'_>) -> FinalPhase {
        (self.finale)(&self.nodes, main)
    }
}
