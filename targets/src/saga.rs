//! An order service built from several services, in which each order is a saga.
//!
//! A saga is a sequence of local transactions with compensations (Garcia-Molina & Salem, *Sagas*,
//! SIGMOD 1987).
//!
//! | node | service |
//! |---|---|
//! | n1, n5 | orders: the API and the orchestrator, with a replica; either may lead |
//! | n2 | payments |
//! | n3 | inventory |
//! | n4 | shipping; also the third vote on the saga log |
//!
//! An order reserves stock, charges the customer, ships, and is confirmed. Any step may be
//! refused, and the client may cancel the order; then the completed steps are undone in reverse
//! order. Sagas are not isolated from each other: intermediate states can be read, unless
//! `isolation=semantic-lock` hides them. Each file covers one idea:
//!
//! | file | idea | source |
//! |---|---|---|
//! | `stage` | steps, compensations, and the stages of an order | Garcia-Molina & Salem 1987 |
//! | `ledger` | idempotency keys | Helland, *Idempotence Is Not a Medical Condition*, 2012 |
//! | `service` | payments, inventory, shipping around a ledger; fencing | Kleppmann 2016 |
//! | `book` | the saga log, as a replicated state machine | Garcia-Molina & Salem 1987, section 4 |
//! | `orders` | the orchestrator: retries until the outcome is known, recovery | |
//! | `choreography` | events between services, through a transactional outbox | Richardson 2018 |
//! | `invariants` | properties that must hold across all nodes at any time | |
//!
//! **The saga log** is a [`replica`](crate::replica) on [Paxos](crate::paxos), and its leader is
//! the orchestrator. Two nodes alone have no majority if one fails, so shipping votes too, but
//! never leads. With Raft, that could block elections: shipping might have the only complete log.
//!
//! **Leases and fencing.** Each heartbeat extends the leader's lease: for `lease-ms`, its receiver
//! elects no other (Gray & Cheriton, *Leases*, SOSP 1989). But a paused leader cannot stop in time,
//! and continues for a moment when it wakes up. So it sends its ballot with every request, as a
//! fencing token, and a node that has seen a higher one refuses (Kleppmann, *How to do distributed
//! locking*, 2016).
//!
//! **Limits.** Orders and ledgers are never pruned: the final snapshots show all of them.

pub mod book;
mod choreography;
pub mod invariants;
pub mod ledger;
mod message;
mod options;
mod orders;
mod service;
pub mod stage;

pub use message::{Event, EventKind, Message, Record, Timer, Token};
pub use options::{Options, Style};
pub use orders::Orders;
pub use service::Service;

use crate::api::orders::{Request, Response};
use crate::node::{Config, Context, Input, Node, NodeId, Status};
use crate::options::Reader;
use crate::replica::Embedding;
use book::SagaLog;

/// The context of a node of this database.
type Cx<'a> = Context<'a, SagaOrders>;

/// The two nodes that may lead.
pub const ORCHESTRATORS: [NodeId; 2] = [NodeId(1), NodeId(5)];
/// The node that charges customers.
pub const PAYMENTS: NodeId = NodeId(2);
/// The node that manages the stock.
pub const INVENTORY: NodeId = NodeId(3);
/// The node that ships orders and votes on the saga log.
pub const SHIPPING: NodeId = NodeId(4);
/// The number of nodes, which is fixed.
pub const NODES: u16 = 5;

const LOG: Embedding<SagaLog, SagaOrders> =
    Embedding { message: Message::Log, record: Record::Log, timer: Timer::Log };

/// A node of the order service.
#[derive(Debug)]
pub enum SagaOrders {
    /// One of the two orchestrators.
    Orders(Box<Orders>),
    /// Payments, inventory or shipping.
    Service(Box<Service>),
}

impl Node for SagaOrders {
    const API: &'static str = "orders";

    type Message = Message;
    type Request = Request;
    type Response = Response;
    type Record = Record;
    type Timer = Timer;

    fn boot(config: Config, journal: Vec<Record>) -> Result<SagaOrders, String> {
        let mut reader = Reader::new(&config.options);
        let options = Options::read(&mut reader);
        reader.finish()?;
        if options.locks && options.style == Style::Choreography {
            return Err("option `isolation=semantic-lock` needs `style=orchestration`".to_owned());
        }
        let members: Vec<NodeId> = (1..=NODES).map(NodeId).collect();
        if config.members != members {
            let given = config.members.len();
            return Err(format!("the order service has {NODES} nodes, not {given}"));
        }
        let (mut own, mut shared) = (Vec::new(), Vec::new());
        for record in journal {
            match record {
                Record::Log(record) => shared.push(record),
                record => own.push(record),
            }
        }
        let log = || SagaLog::boot(log_config(&config, options), shared);
        if ORCHESTRATORS.contains(&config.id) {
            if !own.is_empty() {
                return Err("the journal belongs to a service".to_owned());
            }
            return Ok(SagaOrders::Orders(Box::new(Orders::new(log()?, config))));
        }
        let log = (config.id == SHIPPING).then(log).transpose()?;
        let node = Service::boot(config, options, log, own)?;
        Ok(SagaOrders::Service(Box::new(node)))
    }

    fn step(&mut self, input: Input<SagaOrders>, cx: &mut Cx<'_>) {
        match self {
            SagaOrders::Orders(node) => node.step(input, cx),
            SagaOrders::Service(node) => node.step(input, cx),
        }
    }

    fn status(&self) -> Status {
        match self {
            SagaOrders::Orders(node) => node.log.status(),
            SagaOrders::Service(node) => node.status(),
        }
    }
}

/// Returns the configuration of a node as a member of the saga log.
fn log_config(config: &Config, options: Options) -> Config {
    let mut config = config.clone();
    config.members = vec![ORCHESTRATORS[0], SHIPPING, ORCHESTRATORS[1]];
    // Several heartbeats per lease, so that some of them may get lost.
    for (name, time) in
        [("election-timeout-ms", options.lease), ("heartbeat-ms", options.lease / 5)]
    {
        config.options.insert(name.to_owned(), time.as_millis().to_string());
    }
    config
}
