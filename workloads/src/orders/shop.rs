//! Draws random operations for the clients of a shop.

use super::{CANCEL, CUSTOMERS, ITEMS, ORDERS_PER_CUSTOMER, ORDERS_PER_ITEM, PLACE, READ};
use crate::generator::Invocation;
use crate::options::{OptionError, Options};
use crate::workload::Constructed;
use quorate_checkers::value::Value;
use quorate_targets::node::NodeId;
use quorate_targets::saga::{self, ledger::NOWHERE};
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::VecDeque;

/// How many of the latest orders are candidates for `cancel` and `read`.
const RECENT_MAX: usize = 24;
/// One order in this many has an address that cannot be delivered to.
const NO_ADDRESS_ONE_IN: u32 = 16;

/// The services that a client talks to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ServiceChoice {
    /// The orders service, at this node.
    Orders(&'static str),
    /// Payments and inventory.
    Accounts,
}

/// The names in use. Each is replaced after `most` orders.
#[derive(Clone, Debug)]
struct Names {
    prefix: char,
    most: u64,
    /// The highest number of a name.
    made: u64,
    /// The number of each name in use, and its orders so far.
    current: Vec<(u64, u64)>,
}

/// Draws operations without end.
#[derive(Clone, Debug)]
pub(super) struct Shop {
    /// The relative frequencies of `place`, `cancel` and reads.
    weights: [u32; 3],
    rng: ChaCha8Rng,
    customers: Names,
    items: Names,
    orders: u64,
    recent: VecDeque<String>,
    nodes: Vec<NodeId>,
}

/// Creates the workload.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    let weights = [options.weight(&PLACE)?, options.weight(&CANCEL)?, options.weight(&READ)?];
    if weights[0] == 0 {
        let nothing = "the weight `place` is 0: there would be no orders to read or cancel";
        return Err(OptionError(nothing.into()));
    }
    let names = |prefix, at_once, orders| -> Result<Names, OptionError> {
        let made = options.number(at_once, 1, 10_000)?;
        let current = (1..=made).map(|number| (number, 0)).collect();
        Ok(Names { prefix, most: options.number(orders, 1, u64::MAX)?, made, current })
    };
    let customers = names('c', &CUSTOMERS, &ORDERS_PER_CUSTOMER)?;
    let items = names('i', &ITEMS, &ORDERS_PER_ITEM)?;
    let (rng, recent, nodes) = (seed.stream("main"), VecDeque::new(), nodes.to_vec());
    Ok(Box::new(Shop { weights, rng, customers, items, orders: 0, recent, nodes }))
}

impl Names {
    /// Returns a random name, and counts this many orders for it.
    fn draw(&mut self, rng: &mut ChaCha8Rng, orders: u64) -> String {
        let place = rng.random_range(0..self.current.len());
        let (number, before) = self.current[place];
        self.current[place].1 += orders;
        if before + orders >= self.most {
            self.made += 1;
            self.current[place] = (self.made, 0);
        }
        format!("{}{number}", self.prefix)
    }
}

impl Shop {
    /// Returns the node of a service, or n1 if the cluster is too small to have it.
    pub(super) fn node_of(&self, service: &str) -> NodeId {
        let node = match service {
            "payments" => saga::PAYMENTS,
            "inventory" => saga::INVENTORY,
            "shipping" => saga::SHIPPING,
            "replica" => saga::ORCHESTRATORS[1],
            _ => saga::ORCHESTRATORS[0],
        };
        if self.nodes.contains(&node) { node } else { NodeId(1) }
    }

    /// Returns the next operation for these services; by default for any.
    pub(super) fn draw(&mut self, service: Option<ServiceChoice>) -> Invocation {
        let [place, cancel, read] = self.weights;
        // Half of the reads are of accounts.
        let of_orders = 2 * (place + cancel) + read;
        let service = service.filter(|service| *service != ServiceChoice::Accounts || read > 0);
        match service.unwrap_or_else(|| self.any_service(of_orders, read)) {
            ServiceChoice::Accounts => self.account(),
            ServiceChoice::Orders(service) => {
                let drawn = self.rng.random_range(0..of_orders);
                self.of_orders(service, drawn)
            }
        }
    }

    fn any_service(&mut self, of_orders: u32, of_accounts: u32) -> ServiceChoice {
        if self.rng.random_range(0..of_orders + of_accounts) < of_accounts {
            ServiceChoice::Accounts
        } else {
            ServiceChoice::Orders(if self.rng.random_ratio(1, 2) { "orders" } else { "replica" })
        }
    }

    fn account(&mut self) -> Invocation {
        let (f, names, service) = if self.rng.random_ratio(1, 2) {
            ("balance", &mut self.customers, "payments")
        } else {
            ("stock", &mut self.items, "inventory")
        };
        Invocation::new(f).key(names.draw(&mut self.rng, 0)).at(self.node_of(service))
    }

    /// Returns an operation on an order, for one of the two nodes that may lead.
    fn of_orders(&mut self, service: &str, drawn: u32) -> Invocation {
        let [place, cancel, _] = self.weights;
        let node = self.node_of(service);
        if drawn < 2 * place || self.recent.is_empty() {
            return self.place().at(node);
        }
        // Prefer the newest orders, which are still changing.
        let nearest = self.rng.random_range(0..self.recent.len());
        let place_in_recent = self.rng.random_range(0..=nearest);
        let order = self.recent[place_in_recent].clone();
        let f = if drawn < 2 * (place + cancel) { "cancel" } else { "read" };
        Invocation::new(f).key(order).at(node)
    }

    fn place(&mut self) -> Invocation {
        self.orders += 1;
        let order = format!("o{}", self.orders);
        let customer = self.customers.draw(&mut self.rng, 1);
        let item = self.items.draw(&mut self.rng, 1);
        let quantity = self.rng.random_range(1..=3);
        let amount = self.rng.random_range(5..=30);
        let has_no_address = self.rng.random_ratio(1, NO_ADDRESS_ONE_IN);
        let address = if has_no_address { NOWHERE } else { "here" };
        self.recent.push_front(order.clone());
        self.recent.truncate(RECENT_MAX);
        let fields = [
            ("customer", Value::str(customer)),
            ("item", Value::str(item)),
            ("quantity", Value::Int(quantity)),
            ("amount", Value::Int(amount)),
            ("address", Value::str(address)),
        ];
        Invocation::new("place").key(order).value(Value::object(fields))
    }
}
