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

use crate::finale::{FinalPhase, Progress, Task, until_ok};
use crate::generator::{Combine, Generator, Invocation};
use crate::options::{OptionError, OptionSpec, Options};
use crate::workload::{Completion, Workload};
use assignment::ClientAssignment;
use quorate_checkers::history::{Event, EventType, Process};
use quorate_checkers::recovery::still_open;
use quorate_checkers::value::Value;
use quorate_targets::api::{Outcome, Request, kv::Session};
use quorate_targets::seed::Seed;
use shop::{Shop, Weights};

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

/// The parsed options of an orders workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OrdersOptions {
    customers: usize,
    items: usize,
    orders_per_customer: u64,
    orders_per_item: u64,
    weights: Weights,
}

impl OrdersOptions {
    /// Parses the options. Those that are not given have their defaults from [`OPTIONS`].
    pub fn from_options(options: &Options) -> Result<OrdersOptions, OptionError> {
        options.expect_only(OPTIONS)?;
        let weight = |spec| options.weight(spec);
        let weights =
            Weights { place: weight(&PLACE)?, cancel: weight(&CANCEL)?, read: weight(&READ)? };
        if weights.place == 0 {
            let nothing = "the weight `place` is 0: there would be no orders to read or cancel";
            return Err(OptionError::Conflict(nothing.to_owned()));
        }
        Ok(OrdersOptions {
            customers: options.number(&CUSTOMERS, 1, 10_000)? as usize,
            items: options.number(&ITEMS, 1, 10_000)? as usize,
            orders_per_customer: options.number(&ORDERS_PER_CUSTOMER, 1, u64::MAX)?,
            orders_per_item: options.number(&ORDERS_PER_ITEM, 1, u64::MAX)?,
            weights,
        })
    }
}

/// The orders workload.
#[derive(Debug)]
pub struct Orders {
    options: OrdersOptions,
    seed: Seed,
}

impl Orders {
    /// Creates the workload.
    pub fn new(options: OrdersOptions, seed: Seed) -> Orders {
        Orders { options, seed }
    }
}

/// Waits until no order is in progress. The answer that some are is news if there are fewer than
/// before. If the number stays the same, they are stuck.
struct Drain {
    request: Invocation,
    open: Option<Value>,
}

impl Task for Drain {
    fn next(&mut self, _: Process) -> Invocation {
        self.request.clone()
    }

    fn update(&mut self, event: &Event) -> Progress {
        match still_open(event) {
            _ if event.kind == EventType::Ok => Progress::Complete,
            None => Progress::Failed,
            open if open == self.open.as_ref() => Progress::Same,
            open => {
                self.open = open.cloned();
                Progress::New
            }
        }
    }
}

impl Workload for Orders {
    fn main(&mut self) -> Box<dyn Generator> {
        ClientAssignment::new(Shop::new(self.options, self.seed.stream("main"))).boxed()
    }

    fn finale(&mut self, _: &[Event]) -> FinalPhase {
        let request = |f: &str, service: &'static str| {
            Invocation::new(f).key(service).at(calls::node_of(service))
        };
        let stage = |f: &str, services: &[&'static str]| {
            services.iter().map(|service| until_ok(request(f, service))).collect()
        };
        let drain = ["orders", "replica"].map(|service| {
            Box::new(Drain { request: request("drain", service), open: None }) as Box<dyn Task>
        });
        let drain = drain.into();
        let (book, audit) = (["orders"], ["payments", "inventory", "shipping"]);
        FinalPhase::new(vec![drain, stage("book", &book), stage("audit", &audit)])
    }

    fn encode(&self, invocation: &Invocation, _: Session) -> Request {
        encode(invocation)
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        decode(invocation, outcome)
    }
}
