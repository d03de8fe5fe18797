//! Assigns the clients of the orders workload to nodes, as Jepsen does. So a node that is down or
//! paused only delays its own clients. Of five clients, two talk to each of the two nodes that
//! may lead, and one reads accounts. With fewer than five clients, each talks to all nodes.

use super::shop::{ServiceChoice, Shop};
use crate::generator::source::RoundRobin;
use crate::generator::{Context, Generator, Next};

/// The assignment of clients, which repeats after five.
const CHOICES: [ServiceChoice; 5] = [
    ServiceChoice::Orders("orders"),
    ServiceChoice::Orders("replica"),
    ServiceChoice::Orders("orders"),
    ServiceChoice::Orders("replica"),
    ServiceChoice::Accounts,
];

/// If clients have their own nodes, at most one in this many operations reads an account.
/// Otherwise the client that reads accounts would run most operations while the others wait for
/// orders.
const ACCOUNTS_ONE_IN: u64 = 5;

/// A generator that assigns the operations of a shop to clients.
#[derive(Debug)]
pub(super) struct ClientAssignment {
    shop: Shop,
    turn: RoundRobin,
    /// The number of operations so far, and how many of them read accounts.
    all: u64,
    of_accounts: u64,
}

impl ClientAssignment {
    pub(super) fn new(shop: Shop) -> ClientAssignment {
        ClientAssignment { shop, turn: RoundRobin::default(), all: 0, of_accounts: 0 }
    }
}

fn service_of(thread: usize) -> ServiceChoice {
    CHOICES[thread % CHOICES.len()]
}

impl Generator for ClientAssignment {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        let shared = context.threads.len() >= CHOICES.len();
        let enough = shared && self.of_accounts * ACCOUNTS_ONE_IN >= self.all + ACCOUNTS_ONE_IN;
        let is_due = |thread: &usize| !enough || service_of(*thread) != ServiceChoice::Accounts;
        let due: Vec<usize> = allowed.iter().copied().filter(is_due).collect();
        // Ask again when a client has completed its operation.
        let Some(thread) = self.turn.take(&due) else { return Next::Pending(None) };
        let service = shared.then(|| service_of(thread));
        self.all += 1;
        self.of_accounts += u64::from(service == Some(ServiceChoice::Accounts));
        Next::Op { thread, invocation: self.shop.draw(service) }
    }
}
