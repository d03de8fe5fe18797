//! The options of the order service for `--target-opt`.

use crate::options::Reader;
use std::time::Duration;

/// The way in which the steps of a saga are coordinated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// One service requests each step from the others.
    Orchestration,
    /// Services react to each other's events.
    Choreography,
}

/// The options of `--target-opt`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// `style` (orchestration): or `choreography`.
    pub style: Style,
    /// `isolation` (none): or `semantic-lock`, which holds and hides charges and reservations
    /// until the order is confirmed.
    pub locks: bool,
    /// `initial-balance` (100): the initial balance of each customer.
    pub balance: i64,
    /// `initial-stock` (30): the initial stock of each item.
    pub stock: i64,
    /// `lease-ms` (500): the duration of a lease.
    pub lease: Duration,
    /// `retry-ms` (100): the delay before a step is requested again; doubles with each retry.
    pub retry: Duration,
    /// `patience-ms` (100): how long a client's request waits for the end of an order before it
    /// is answered with the current stage.
    pub patience: Duration,
}

impl Options {
    /// Reads the options. Times are limited, so that sagas end within the final phase of a run.
    pub fn read(reader: &mut Reader<'_>) -> Options {
        let styles =
            [("orchestration", Style::Orchestration), ("choreography", Style::Choreography)];
        let style = reader.choice("style", &styles);
        let millis = Duration::from_millis;
        Options {
            style,
            locks: reader.choice("isolation", &[("none", false), ("semantic-lock", true)]),
            balance: reader.positive("initial-balance", 100) as i64,
            stock: reader.positive("initial-stock", 30) as i64,
            lease: millis(reader.number("lease-ms", 500, 50..=5000)),
            retry: millis(reader.number("retry-ms", 100, 1..=1000)),
            patience: millis(reader.positive("patience-ms", 100)),
        }
    }
}
