//! The clients of a Maelstrom test. Each sends one request at a time and waits for the reply.

use super::simulated_network::SimulatedNetwork;
use crate::plan::maelstrom::Maelstrom;
use crate::secret;
use crate::world::client_threads::Caller;
use crate::world::{Answer, Operation};
use quorate_checkers::history::EventType;
use quorate_checkers::protocol::MALFORMED_REPLY;
use quorate_checkers::value::Value;
use quorate_targets::node::NodeId;
use quorate_workloads::maelstrom::{self, ClientStep, Rpc, RpcError};
use quorate_workloads::workload::Completion;
use std::sync::Arc;
use std::time::Duration;

/// The default time limit of a reply.
const ANSWER_MAX: Duration = Duration::from_secs(5);
/// The minimum time limit for `lin-kv`, where operations without a reply make checking expensive.
const QUICK_ANSWER_MAX: Duration = Duration::from_secs(1);

/// The client of one thread.
pub(super) struct Client {
    network: Arc<SimulatedNetwork>,
    workload: String,
    limit: Duration,
    /// The client number of process 0. Clients with lower numbers have initialized the nodes.
    first: u64,
    /// The current process, and the state that its client remembers.
    protocol: (u64, maelstrom::Client),
    /// Whether a commit of offsets has ever succeeded.
    has_committed: bool,
}

impl Client {
    pub(super) fn new(network: &Arc<SimulatedNetwork>, workload: &str, plan: &Maelstrom) -> Client {
        let latency = Duration::from_millis(plan.network.latency_ms);
        let quick = QUICK_ANSWER_MAX.max(10 * latency);
        Client {
            network: Arc::clone(network),
            workload: workload.to_owned(),
            limit: if workload == "lin-kv" { quick } else { ANSWER_MAX },
            first: plan.members.len() as u64,
            protocol: (0, maelstrom::Client::new(workload)),
            has_committed: false,
        }
    }

    async fn ask(&self, node: NodeId, process: u64, rpc: &Rpc) -> Result<Value, RpcError> {
        self.network.ask(self.first + process, node, |id| rpc.body(id), self.limit).await
    }
}

impl Caller for Client {
    async fn call(&mut self, Operation { node, process, invocation, .. }: Operation) -> Answer {
        if self.protocol.0 != process {
            self.protocol = (process, maelstrom::Client::new(&self.workload));
        }
        let rpc = match self.protocol.1.begin(&invocation) {
            ClientStep::Send(rpc) => rpc,
            ClientStep::Done(completion) => return Answer::Completion(completion),
        };
        let reply = self.ask(node, process, &rpc).await;
        let (completion, confirm) = self.protocol.1.end(&invocation, &rpc, reply);
        if let Some(rpc) = confirm {
            // If this request is lost, the next client reads some messages again.
            let commit = rpc.completion(&invocation, self.ask(node, process, &rpc).await);
            let label = commit.error.as_ref().and_then(|error| error.as_pair()?.0.as_str());
            self.has_committed |= commit.kind == EventType::Ok;
            if !self.has_committed || label == Some(MALFORMED_REPLY) {
                // Not `fail`, because the position has moved.
                return masked(Completion { kind: EventType::Info, ..commit });
            }
        }
        masked(completion)
    }
}

/// Masks the passwords in the detail of an error. Masking a label or a result could change the
/// verdict.
fn masked(mut completion: Completion) -> Answer {
    if let Some((label, detail)) = completion.error.as_ref().and_then(Value::as_pair) {
        let mut detail = detail.into();
        secret::mask_error(&mut detail);
        completion.error = Some(Value::list([label.clone(), detail.into()]));
    }
    Answer::Completion(completion)
}
