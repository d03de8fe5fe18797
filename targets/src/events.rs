//! An event store with a view: event sourcing, and CQRS.
//!
//! Sources: Fowler, *Event Sourcing*, 2005; Young, *Versioning in an Event Sourced System*, 2017.
//!
//! The write side (`store`) is strict. Appends go through one replicated log, where they are
//! compared with the version of their stream, and each command takes effect once. The read side
//! (`projection`) is late. It applies new events at each heartbeat, and any node answers from its
//! own copy. A client that must see its own write brings the position of that write, and is
//! refused until the view has reached it. With `reads=events`, the leader adds up the events for
//! each query instead, which never lags but takes longer.
//!
//! **Deployments.** Real systems change their schema and rebuild their views when they are
//! deployed. Here, each new leader plays a deployment: it rebuilds the views, and the second one
//! also changes the unit from euros to cents.
//!
//! Real views have nodes of their own. We keep them in the replicated state, which lags just as
//! well and needs no second protocol.

pub mod invariants;
mod projection;
mod store;

use crate::api::events::{Op, Request, Response};
use crate::bugs::Bug;
use crate::node::Config;
use crate::options::Reader;
use crate::paxos::PaxosReplica;
use crate::replica::{Index, Route, StateMachine};
use projection::{Fold, Projection};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use store::{Schema, Store};

/// The maximum number of events that a poll returns.
const PAGE_MAX: usize = 200;

/// The bugs of stores that draw positions at the beginning of a transaction.
const BUGS_OF_GAPS: [Bug; 5] = [
    Bug::PositionAtBegin,
    Bug::ImpatientGap,
    Bug::OldNeighbour,
    Bug::TwoSnapshots,
    Bug::TimeAtBegin,
];

/// A node of the event store.
pub type EventsNode = PaxosReplica<Events>;

/// The state machine: all feeds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Events {
    feeds: BTreeMap<String, (Store, Projection)>,
    /// The leader's term, according to the log.
    term: Option<u64>,
    /// The schema of new events and views.
    schema: Schema,
}

/// A command.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Command {
    /// A client's request.
    Client(Request),
    /// A heartbeat of the leader in this term.
    Beat(u64),
}

/// The parameters of the state machine, which are constant while a node runs.
#[derive(Clone, Debug)]
pub struct Rules {
    /// `positions` (`commit`): whether it is `begin`.
    draws_at_begin: bool,
    /// `gap-beats` (6): the number of heartbeats for which readers wait at a gap.
    gap_beats: u64,
    /// `reads` (`view`): whether it is not `events`.
    reads_view: bool,
    bugs: Vec<Bug>,
}

impl Rules {
    fn has(&self, bug: Bug) -> bool {
        self.bugs.contains(&bug)
    }

    fn ignores_gaps(&self) -> bool {
        self.has(Bug::PositionAtBegin) || self.has(Bug::TimeAtBegin)
    }
}

impl StateMachine for Events {
    const API: &'static str = "events";
    const GROWS: bool = true;

    type Request = Request;
    type Response = Response;
    type Command = Command;
    type Rules = Rules;

    fn rules(options: &mut Reader<'_>, config: &Config) -> Rules {
        Rules {
            draws_at_begin: options.choice("positions", &[("commit", false), ("begin", true)])
                || BUGS_OF_GAPS.iter().any(|bug| config.has(*bug)),
            gap_beats: options.positive("gap-beats", 6),
            reads_view: options.choice("reads", &[("view", true), ("events", false)]),
            bugs: config.bugs.clone(),
        }
    }

    fn command(request: Request) -> Result<Command, Response> {
        Ok(Command::Client(request))
    }

    fn route(command: &Command, rules: &Rules) -> Route {
        let Command::Client(request) = command else { return Route::Log };
        match request.op {
            Op::Append(_) | Op::Commit(_) => Route::Log,
            Op::Poll { .. } | Op::View { .. } if rules.reads_view => Route::Local,
            _ => Route::Leader,
        }
    }

    fn apply(&mut self, command: &Command, index: Index, rules: &Rules) -> Response {
        let schema = self.schema;
        match command {
            Command::Client(Request { feed, op }) => match op {
                Op::Append(append) => return self.store(feed).begin(append, rules),
                Op::Commit(txn) => return self.store(feed).commit(txn, schema, rules),
                _ => {}
            },
            Command::Beat(term) => self.on_heartbeat(*term, rules),
        }
        self.read(command, index, rules)
    }

    fn read(&self, command: &Command, _: Index, rules: &Rules) -> Response {
        let refuse = |why| Self::error(command, true, why);
        let Command::Client(Request { feed, op }) = command else { return refuse("not a read") };
        let empty = Default::default();
        let (store, projection) = self.feeds.get(feed).unwrap_or(&empty);
        match op {
            Op::Poll { after } => {
                let page = store.after(*after).iter().take(PAGE_MAX);
                let page = page.map(|it| [it.position, it.amount(Schema::Euros), it.version]);
                Response::Polled { events: page.collect() }
            }
            Op::View { token } => {
                let fold = || Fold::empty(self.schema).with(store.after(0));
                let view = if rules.reads_view { projection.view } else { fold() };
                if view.position < *token {
                    return refuse("the view has not reached that position yet");
                }
                Response::View { position: view.position, sum: view.sum / view.schema as u64 }
            }
            Op::Version { stream } => Response::Version { version: store.version(stream) },
            Op::Append(_) | Op::Commit(_) => refuse("not a read"),
        }
    }

    fn error(_: &Command, definite: bool, why: &str) -> Response {
        Response::Error { definite, reason: why.to_owned() }
    }

    fn beat(&mut self, term: u64, _: &Rules) -> Option<Command> {
        Some(Command::Beat(term))
    }

    fn timeout_beats(rules: &Rules) -> Option<(&'static str, u64)> {
        rules.draws_at_begin.then_some(("gap-beats", rules.gap_beats))
    }
}

impl Events {
    fn store(&mut self, feed: &str) -> &mut Store {
        &mut self.feeds.entry(feed.to_owned()).or_default().0
    }

    fn on_heartbeat(&mut self, term: u64, rules: &Rules) {
        let is_new_leader = self.term.replace(term).is_some_and(|before| before != term);
        if is_new_leader {
            self.schema = Schema::Cents;
        }
        for (store, projection) in self.feeds.values_mut() {
            store.on_heartbeat(is_new_leader, rules);
            if is_new_leader {
                projection.begin_rebuild(self.schema, rules);
            }
            projection.advance(store, rules);
        }
    }
}
