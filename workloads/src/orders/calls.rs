//! Converts operations on orders to requests of the orders API, and their outcomes to
//! completions.
//!
//! | operation | key | argument | result |
//! |---|---|---|---|
//! | `place` | the order | customer, item, quantity, amount, address | its stage |
//! | `cancel`, `read` | the order | | its stage; `null` if the order does not exist |
//! | `balance`, `stock` | the customer, the item | | `[amount, number of entries]` |
//! | `drain` | `orders`, `replica` | | `0`; `fail` while orders are in progress |
//! | `book` | `orders` | | all orders with their events |
//! | `audit` | the service | | all accounts with their entries |
//!
//! Operations that only read are never `info`. Errors are `[label, detail]`, with the labels of
//! [`crate::completion`] and one more: `open` means that this many orders are in progress.

use crate::completion::{error, failed, mismatch, ok, unanswered, uncertain};
use crate::generator::Invocation;
use crate::workload::Completion;
use quorate_checkers::history::EventType;
use quorate_checkers::value::Value;
use quorate_targets::api::orders::{Order, Request, Response};
use quorate_targets::api::{self, Outcome};

/// Converts an operation to a request. Unknown operations become reads.
pub fn encode(invocation: &Invocation) -> api::Request {
    let key = invocation.key_name();
    let field = |name| invocation.value.get(name);
    let text = |name| field(name).and_then(Value::as_str).unwrap_or_default().to_owned();
    let number = |name| {
        let number = field(name).and_then(Value::as_int);
        number.and_then(|number| u32::try_from(number).ok()).unwrap_or_default()
    };
    api::Request::Orders(match &*invocation.f {
        "place" => Request::Place(Order {
            id: key,
            customer: text("customer"),
            item: text("item"),
            quantity: number("quantity"),
            amount: number("amount"),
            address: text("address"),
        }),
        "cancel" => Request::Cancel { order: key },
        "balance" => Request::Balance { customer: key },
        "stock" => Request::Stock { item: key },
        "drain" => Request::Drain,
        "book" | "audit" => Request::Snapshot,
        _ => Request::Read { order: key },
    })
}

/// Converts the outcome of an operation to its completion.
pub fn decode(invocation: &Invocation, outcome: Outcome) -> Completion {
    let uncertain = uncertain(!matches!(&*invocation.f, "place" | "cancel"));
    let Outcome::Answered(api::Response::Orders(response)) = outcome else {
        return unanswered(invocation, uncertain, outcome);
    };
    match (&*invocation.f, response) {
        ("place" | "cancel" | "read", Response::Order { state }) => ok(state),
        ("balance" | "stock", Response::Amount { amount, version }) => ok([amount, version as i64]),
        ("drain", Response::Open { orders: 0 }) => ok(0),
        ("drain", Response::Open { orders }) => failed(invocation, EventType::Fail, "open", orders),
        ("book" | "audit", Response::Snapshot(snapshot)) => {
            ok(serde_json::to_value(snapshot).unwrap_or_default())
        }
        (_, Response::Error { definite, reason }) => error(invocation, uncertain, definite, reason),
        _ => mismatch(invocation, uncertain),
    }
}
