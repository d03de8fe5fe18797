//! The commands of scenarios for the order service. Both orchestrators request the lease when they
//! start, and n1 is the first.

use super::words;
use crate::scenario::{Result, ScenarioCluster, Script, id};
use goldenscript::Command;
use quorate_targets::api::orders::{Order, Request, Response};
use quorate_targets::saga::{Message, NODES, SHIPPING, SagaOrders, Timer};
use quorate_targets::sim::{Fault, Gate, Nanos, Token};

#[derive(Default)]
pub(crate) struct Commands;

impl Script<SagaOrders> for Commands {
    const NODES: u16 = NODES;

    fn message(message: &Message) -> String {
        words::message(message)
    }

    fn response(&mut self, _: Token, response: Response) -> String {
        words::response(&response)
    }

    fn execute(
        cluster: &mut ScenarioCluster<SagaOrders, Self>,
        command: &Command,
    ) -> Result<String> {
        cluster.execute(command)
    }
}

impl ScenarioCluster<SagaOrders, Commands> {
    fn execute(&mut self, command: &Command) -> Result<String> {
        let mut args = command.consume_args();
        let words: Vec<&str> = std::iter::from_fn(|| args.next_pos()).collect();
        args.reject_next()?;
        let named = |name: &str| name.to_owned();
        match (command.name.as_str(), &words[..]) {
            ("status", []) => return self.status(words::node),
            ("acquire", [node]) => self.world.fire(id(node)?, Timer::Acquire),
            ("resend", [node]) => self.world.fire(id(node)?, Timer::Resend),
            ("retry", [node, order]) => self.world.fire(id(node)?, Timer::Retry(named(order))),
            ("wait-timeout", [node, order]) => {
                self.world.fire(id(node)?, Timer::WaitTimeout(named(order)));
            }
            ("expire", []) => self.world.fire(SHIPPING, Timer::Expired),
            ("relay", [node]) => self.world.fire(id(node)?, Timer::Relay),
            ("take-stock", [node, order]) => {
                self.world.fire(id(node)?, Timer::TakeStock(named(order)));
            }
            ("place", [node, details @ ..]) => {
                self.submit(node, Request::Place(order(details)?))?;
            }
            ("cancel", [node, order]) => {
                self.submit(node, Request::Cancel { order: named(order) })?;
            }
            ("read", [node, order]) => self.submit(node, Request::Read { order: named(order) })?,
            ("balance", [customer]) => {
                self.submit("n2", Request::Balance { customer: named(customer) })?;
            }
            ("stock", [item]) => self.submit("n3", Request::Stock { item: named(item) })?,
            ("cut", [from, to]) => self.gate(id(from)?, id(to)?, Gate::Cut),
            ("hold", [from, to]) => self.gate(id(from)?, id(to)?, Gate::Held),
            ("release", [from, to]) => self.gate(id(from)?, id(to)?, Gate::Open),
            ("heal", []) => self.inject(&Fault::OpenAll),
            ("power-off", [node]) => self.inject(&Fault::PowerOff { node: id(node)? }),
            ("start", [node]) => self.inject(&Fault::Start { node: id(node)? }),
            ("pause", [node]) => self.inject(&Fault::Pause { node: id(node)? }),
            ("resume", [node]) => self.inject(&Fault::Resume { node: id(node)? }),
            _ => return Err(format!("no such command: {} {words:?}", command.name).into()),
        }
        self.run_until_idle(Nanos::NEVER)
    }

    fn submit(&mut self, node: &str, request: Request) -> Result<()> {
        let what = format!("{node} {}", words::request(&request));
        let token = self.world.submit(id(node)?, request);
        self.open_requests.insert(token, what);
        Ok(())
    }
}

/// Parses `ORDER CUSTOMER ITEM QUANTITY AMOUNT [ADDRESS]`.
fn order(words: &[&str]) -> Result<Order> {
    let [id, customer, item, quantity, amount, address @ ..] = words else {
        return Err("place NODE ORDER CUSTOMER ITEM QUANTITY AMOUNT [ADDRESS]".into());
    };
    Ok(Order {
        id: (*id).to_owned(),
        customer: (*customer).to_owned(),
        item: (*item).to_owned(),
        quantity: quantity.parse()?,
        amount: amount.parse()?,
        address: address.first().copied().unwrap_or("here").to_owned(),
    })
}
