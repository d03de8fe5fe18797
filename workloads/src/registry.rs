//! The table of all workloads. To add a workload, add its entry here.

use crate::log::{self, Log};
use crate::maelstrom::{self, without_final_phase};
use crate::options::{OptionSpec, Options};
use crate::txn::random::{self, Style};
use crate::txn::{bank, causal_reverse, closed_predicate, g2, long_fork, monotonic, write_skew};
use crate::workload::{Check, Constructed};
use crate::{counter, feed, list, lock, once, orders, queue, register, session, set, storm, watch};
use quorate_checkers::checker;
use quorate_checkers::linearizable::ModelKind;
use quorate_checkers::models::Model;
use quorate_checkers::transactions::Workload as Transactions;
use quorate_targets::names::{UnknownName, find_named};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use std::collections::BTreeMap;

/// A workload in the table.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// Its name.
    pub name: &'static str,
    /// The API that it uses, as in the targets' `Node::API`.
    pub api: &'static str,
    /// A description in one line.
    pub about: &'static str,
    /// Its options with their defaults.
    pub options: &'static [OptionSpec],
    /// The checks for its histories, unless the user chooses others.
    pub checks: &'static [Check],
    /// Creates the workload. It gets no other options than its own.
    construct: fn(&Options, Seed, &[NodeId]) -> Constructed,
}

impl Entry {
    /// Creates the workload from its options, the seed of its random choices, and the nodes.
    pub fn create(&self, options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
        options.expect_only(self.options)?;
        (self.construct)(options, seed, nodes)
    }
}

/// All workloads, in the order of lists.
pub const WORKLOADS: &[Entry] = &[
    Entry {
        name: "register",
        api: "kv",
        about: "reads, writes and compare-and-set on several registers",
        options: register::OPTIONS,
        checks: &[Check::Linearizable(ModelKind::Register), STATS],
        construct: |options, seed, nodes| register::new(options, seed, nodes, false),
    },
    Entry {
        name: "append",
        api: "txn",
        about: "transactions that read lists and append to them",
        options: random::OPTIONS,
        checks: &[Check::Transactions(Transactions::Append), STATS],
        construct: |options, seed, nodes| random::workload(Style::Append, options, seed, nodes),
    },
    Entry {
        name: "wr",
        api: "txn",
        about: "transactions that read and write registers",
        options: random::OPTIONS,
        checks: &[Check::Transactions(Transactions::Register), STATS],
        construct: |options, seed, nodes| random::workload(Style::Wr, options, seed, nodes),
    },
    Entry {
        name: "mini-txn",
        api: "txn",
        about: "transactions on at most two registers, which read each key before they write it",
        options: random::MINI_OPTIONS,
        checks: &[Check::Transactions(Transactions::Register), STATS],
        construct: |options, seed, nodes| random::workload(Style::Mini, options, seed, nodes),
    },
    Entry {
        name: "bank",
        api: "txn",
        about: "transfers between accounts, whose total must never change",
        options: bank::OPTIONS,
        checks: &[
            Check::At(&[Model::ConsistentView, Model::RepeatableRead], &checker::BANK),
            STATS,
        ],
        construct: bank::workload,
    },
    Entry {
        name: "long-fork",
        api: "txn",
        about: "single writes, and reads of several keys, which must agree on the order of the \
                writes",
        options: long_fork::OPTIONS,
        checks: &[
            Check::At(&[Model::SnapshotIsolation, Model::RepeatableRead], &checker::LONG_FORK),
            Check::Transactions(Transactions::Register),
            STATS,
        ],
        construct: long_fork::workload,
    },
    Entry {
        name: "write-skew",
        api: "txn",
        about: "pairs of transactions that each read what the other writes",
        options: write_skew::OPTIONS,
        checks: &[Check::Transactions(Transactions::Register), STATS],
        construct: write_skew::workload,
    },
    Entry {
        name: "g2",
        api: "txn",
        about: "pairs of conditional inserts, of which only one may succeed",
        options: &[],
        checks: &[Check::At(&[Model::UpdateSerializable], &checker::G2), STATS],
        construct: |_, _, nodes| Ok(g2::workload(nodes)),
    },
    Entry {
        name: "closed-predicate",
        api: "txn",
        about: "inserts and deletes of rows, and reads by key and by predicate",
        options: closed_predicate::OPTIONS,
        checks: &[Check::Transactions(Transactions::ClosedPredicate), STATS],
        construct: closed_predicate::workload,
    },
    Entry {
        name: "causal-reverse",
        api: "txn",
        about: "inserts of rows, which must become visible in order",
        options: causal_reverse::OPTIONS,
        checks: &[Check::At(&[Model::StrongSnapshotIsolation], &checker::CAUSAL_REVERSE), STATS],
        construct: causal_reverse::workload,
    },
    Entry {
        name: "monotonic",
        api: "txn",
        about: "counters that must never appear to decrease",
        options: monotonic::OPTIONS,
        checks: &[Check::At(&[Model::StrongSnapshotIsolation], &checker::MONOTONIC), STATS],
        construct: monotonic::workload,
    },
    Entry {
        name: "orders",
        api: "orders",
        about: "customers place, cancel and read orders for a few items",
        options: orders::OPTIONS,
        checks: &[Check::By(&checker::ORDERS), STATS],
        construct: orders::workload,
    },
    Entry {
        name: "set",
        api: "kv",
        about: "adds to sets (with type=or-set also removes), which must reach every node",
        options: set::OPTIONS,
        checks: &[Check::By(&checker::SET), CONVERGENCE, STATS],
        construct: set::workload,
    },
    G_COUNTER,
    Entry {
        name: "pn-counter",
        about: "like g-counter, with decrements",
        construct: |options, seed, nodes| counter::new(options, seed, nodes, true),
        ..G_COUNTER
    },
    Entry {
        name: "session",
        api: "kv",
        about: "reads and writes of registers, with session tokens",
        options: session::OPTIONS,
        checks: &[Check::By(&checker::SESSION), CONVERGENCE, STATS],
        construct: session::workload,
    },
    Entry {
        name: "queue",
        api: "queue",
        about: "messages sent to queues, which must all be delivered at least once",
        options: queue::OPTIONS,
        checks: &[Check::By(&checker::TOTAL_QUEUE), STATS],
        construct: queue::workload,
    },
    Entry {
        name: "log",
        api: "log",
        about: "messages appended to logs, which consumers must read in order and without gaps",
        options: log::OPTIONS,
        checks: &[Check::By(&checker::LOG), STATS],
        construct: |options, seed, nodes| Ok(Box::new(Log::new(options, seed, nodes)?)),
    },
    Entry {
        name: "list",
        api: "log",
        about: "appends to short files and reads of them, which must be linearizable",
        options: list::OPTIONS,
        checks: &[Check::Linearizable(ModelKind::AppendList), STATS],
        construct: list::workload,
    },
    Entry {
        name: "feed",
        api: "events",
        about: "events in an outbox or an event store, which readers must not skip",
        options: feed::OPTIONS,
        checks: &[Check::By(&checker::FEED), STATS],
        construct: feed::workload,
    },
    Entry {
        name: "once",
        api: "events",
        about: "repeated requests with an idempotency key, which must take effect exactly once",
        options: &[],
        checks: &[Check::By(&checker::EXACTLY_ONCE), STATS],
        construct: |_, seed, nodes| Ok(once::workload(seed, nodes)),
    },
    Entry {
        name: "lock",
        api: "lock",
        about: "writes under a lock with a lease, which only one client may hold at a time",
        options: lock::OPTIONS,
        checks: &[Check::By(&checker::LOCK), STATS],
        construct: lock::workload,
    },
    Entry {
        name: "watch",
        api: "watch",
        about: "watchers must see every change once, in order, and without gaps",
        options: watch::OPTIONS,
        checks: &[Check::By(&checker::WATCH), STATS],
        construct: watch::workload,
    },
    Entry {
        name: "storm",
        api: "storm",
        about: "steady load, whose goodput must return after the faults (`quorate storm`)",
        options: storm::OPTIONS,
        checks: &[Check::By(&checker::METASTABLE)],
        construct: storm::workload,
    },
    ECHO,
    Entry {
        name: "unique-ids",
        about: "nodes generate unique identifiers",
        checks: &[Check::By(&checker::UNIQUE_IDS), STATS],
        construct: |_, seed, _| Ok(maelstrom::workload(maelstrom::GENERATE, seed, &[])),
        ..ECHO
    },
    BROADCAST,
    Entry {
        name: "g-set",
        about: "adds to one set, which must reach every node",
        construct: |_, seed, nodes| Ok(maelstrom::workload(maelstrom::ADD, seed, nodes)),
        ..BROADCAST
    },
    Entry {
        name: "lin-kv",
        about: "reads, writes and compare-and-set on several registers",
        options: register::OPTIONS,
        checks: &[Check::Linearizable(ModelKind::Register), STATS],
        construct: |options, seed, nodes| {
            register::new(options, seed, nodes, true).map(without_final_phase)
        },
        ..ECHO
    },
    TXN_LIST_APPEND,
    Entry {
        name: "txn-rw-register",
        about: "transactions that read and write registers",
        checks: &[Check::Transactions(Transactions::Register), STATS],
        construct: |options, seed, nodes| {
            random::workload(Style::Wr, options, seed, nodes).map(without_final_phase)
        },
        ..TXN_LIST_APPEND
    },
    Entry {
        name: "kafka",
        about: "messages appended to logs, which consumers must read in order and without gaps",
        options: log::MAELSTROM_OPTIONS,
        checks: &[Check::By(&checker::LOG), STATS],
        construct: |options, seed, nodes| Ok(Box::new(Log::maelstrom(options, seed, nodes)?)),
        ..ECHO
    },
];

/// The API of nodes that speak Maelstrom's protocol. They share the workloads `g-counter` and
/// `pn-counter` with other stores.
pub const MAELSTROM: &str = "maelstrom";

const ECHO: Entry = Entry {
    name: "echo",
    api: MAELSTROM,
    about: "nodes echo messages",
    options: &[],
    checks: &[Check::By(&checker::ECHO), STATS],
    construct: |_, seed, _| Ok(maelstrom::workload(maelstrom::ECHO, seed, &[])),
};

const BROADCAST: Entry = Entry {
    name: "broadcast",
    about: "nodes forward messages, which must reach every node",
    checks: &[Check::By(&checker::SET), CONVERGENCE, STATS],
    construct: |_, seed, nodes| Ok(maelstrom::workload(maelstrom::BROADCAST, seed, nodes)),
    ..ECHO
};

const TXN_LIST_APPEND: Entry = Entry {
    name: "txn-list-append",
    about: "transactions that read lists and append to them",
    options: random::OPTIONS,
    checks: &[Check::Transactions(Transactions::Append), STATS],
    construct: |options, seed, nodes| {
        random::workload(Style::Append, options, seed, nodes).map(without_final_phase)
    },
    ..ECHO
};

/// Checks that operations of each kind succeed.
const STATS: Check = Check::By(&checker::STATS);
/// Checks that all replicas converge.
const CONVERGENCE: Check = Check::By(&checker::CONVERGENCE);

const G_COUNTER: Entry = Entry {
    name: "g-counter",
    api: "kv",
    about: "increments of counters, whose exact sum must reach every node",
    options: counter::OPTIONS,
    checks: &[Check::By(&checker::COUNTER), CONVERGENCE, STATS],
    construct: |options, seed, nodes| counter::new(options, seed, nodes, false),
};

/// Returns whether a workload uses all the data of a database, instead of keys of its own.
pub fn uses_all_data(name: &str, options: &BTreeMap<String, String>) -> bool {
    matches!(name, "bank" | "broadcast" | "closed-predicate" | "g-set" | "orders" | "watch")
        || name.ends_with("-counter") && options.get("keys").is_some_and(|it| it == "0")
}

/// Finds the workload called `name`.
pub fn find(name: &str) -> Result<&'static Entry, UnknownName> {
    find_named("workload", name, WORKLOADS.iter(), |entry| entry.name)
}
