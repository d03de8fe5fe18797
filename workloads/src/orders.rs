//! The orders workload: many customers order a few items from an order service.
//!
//! Clients place orders, cancel some, and read orders, balances and stock. Customers and items are
//! replaced after a limited number of orders, shortly after their money and goods have run out. So
//! during the whole run each service refuses some orders, which must then be undone.
//!
//! After the faults are healed, the final phase waits until no order is in progress. Then it
//! reads all orders and the ledgers of the other services, which the checkers need.

mod assignment;
mod calls;
mod shop;

pub use calls::{decode, encode};
pub(crate) use shop::workload;

use crate::finale::{FinalPhase, Progress, Task, repeated, until_ok};
use crate::generator::{Combine, Generator, Invocation};
use crate::options::OptionSpec;
use crate::workload::{Completion, Workload};
use assignment::ClientAssignment;
use quorate_checkers::final_phase::still_open;
use quorate_checkers::history::{EventType, Events};
use quorate_checkers::value::Value;
use quorate_targets::api::{Outcome, Request, kv::Session};
use shop::Shop;

const CUSTOMERS: OptionSpec = OptionSpec::new("customers", "20", "customers in use at once");
const ITEMS: OptionSpec = OptionSpec::new("items", "3", "items on sale at once");
const ORDERS_PER_CUSTOMER: OptionSpec = OptionSpec::new(
    "orders-per-customer",
    "8",
    "orders per customer before a new customer replaces them",
);
const ORDERS_PER_ITEM: OptionSpec =
    OptionSpec::new("orders-per-item", "18", "orders per item before a new item replaces it");
const PLACE: OptionSpec = OptionSpec::new("place", "6", "weight of new orders in the mix");
const CANCEL: OptionSpec = OptionSpec::new("cancel", "2", "weight of cancellations in the mix");
const READ: OptionSpec = OptionSpec::new("read", "4", "weight of reads in the mix");

/// The options of this workload.
pub const OPTIONS: &[OptionSpec] =
    &[CUSTOMERS, ITEMS, ORDERS_PER_CUSTOMER, ORDERS_PER_ITEM, PLACE, CANCEL, READ];

/// Waits until no order is in progress. The answer that some are is news if their number has
/// changed. If it stays the same, they are stuck.
fn drain(request: Invocation) -> Box<dyn Task> {
    let mut before: Option<Value> = None;
    repeated(request, move |event| {
        // A client process may return their number as its result.
        let returned = matches!(event.value, Value::Int(1..)).then_some(&event.value);
        match returned.or(still_open(&event.f, event.error.as_ref())) {
            None if event.kind == EventType::Ok => Progress::Complete,
            None => Progress::Failed,
            open if open == before.as_ref() => Progress::Same,
            open => {
                before = open.cloned();
                Progress::New
            }
        }
    })
}

impl Workload for Shop {
    fn main(&mut self) -> Box<dyn Generator> {
        ClientAssignment::new(self.clone()).boxed()
    }

    fn finale(&mut self, _: Events<'_>) -> FinalPhase {
        let request = |f: &str, service: &'static str| {
            Invocation::new(f).key(service).at(self.node_of(service))
        };
        let stage = |f: &str, services: &[&'static str]| {
            services.iter().map(|service| until_ok(request(f, service))).collect()
        };
        let drains = ["orders", "replica"].map(|service| drain(request("drain", service)));
        let (book, audit) = (["orders"], ["payments", "inventory", "shipping"]);
        FinalPhase::new(vec![drains.into(), stage("book", &book), stage("audit", &audit)])
    }

    fn encode(&self, invocation: &Invocation, _: Session) -> Request {
        encode(invocation)
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        decode(invocation, outcome)
    }
}
