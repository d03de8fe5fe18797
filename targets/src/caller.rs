//! A client's logical operation with its retries, as a state machine without I/O.
//!
//! A client is bound to one node, like Jepsen's clients: a node that cannot serve must report it
//! and is not silently replaced by another. Both the real client and the simulator's clients use
//! a [`ClientOperation`], so both classify the outcome of an operation in the same way.
//!
//! For checkers to be sound, `Refused` and definite errors are reported only if *no* attempt can
//! have had an effect. A definite error applies only to the attempt that it answers. An earlier
//! attempt of the same session may still be in some log and be applied later, and no session
//! table can prevent that. So once an attempt may have reached the target, only a real answer
//! determines the outcome; otherwise it is unknown.
//!
//! Such an attempt is repeated only if that is harmless: a read has no effect, and a request with
//! a session is applied once and always gets the same answer. A write without a session is
//! repeated only as long as no attempt can have reached the target.
//!
//! A transaction is sent as a whole. If the target responds that it has begun an interactive
//! transaction, the caller continues with the operations and the commit; each is a request with
//! its own retries. Similarly, the caller settles a message that it gets from a queue, and commits
//! an append that an event store has begun.

use crate::api::{Outcome, Request, Response, events, kv, log, orders, queue, store, txn};
use crate::node::NodeId;
use interactive::Interactive;
use serde_json::Value;
use std::time::Duration;

mod interactive;
#[cfg(test)]
mod tests;

/// The timeouts of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// The maximum duration of one attempt before it is abandoned and repeated.
    pub attempt: Duration,
    /// The maximum duration of the whole operation.
    pub total: Duration,
    /// The delay between two attempts.
    pub pause: Duration,
    /// Whether the target may dequeue or append in one request, unlike the bundled ones.
    pub is_external: bool,
}

impl Default for Policy {
    fn default() -> Self {
        Policy {
            attempt: Duration::from_millis(700),
            total: Duration::from_secs(3),
            pause: Duration::from_millis(50),
            is_external: false,
        }
    }
}

impl Policy {
    /// Creates a policy without retries.
    pub fn once(total: Duration) -> Policy {
        Policy { attempt: total, total, pause: total, is_external: false }
    }
}

/// The result of the current attempt, or the expiry of a timeout.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// The target answered.
    Answered(Response),
    /// The request certainly did not reach the node, for instance because the connection was
    /// refused.
    Refused(String),
    /// The connection was lost; the request may have reached the target.
    Lost(String),
    /// The requested time has come: the attempt has timed out, or the delay is over.
    Wake,
}

/// The next action for the driver of a [`ClientOperation`]. All times are on the driver's monotonic
/// clock.
#[derive(Clone, Debug, PartialEq)]
pub enum NextAction {
    /// Send `request` to `to` and report the result. At `until`, report [`Event::Wake`] instead
    /// and abandon the attempt: a later answer must not be reported.
    Send {
        /// The node that this client is bound to.
        to: NodeId,
        /// The request; its session is the same for all attempts.
        request: Request,
        /// The time at which the attempt is abandoned.
        until: Duration,
    },
    /// Report [`Event::Wake`] at `until`.
    Wait {
        /// The time.
        until: Duration,
    },
    /// The operation is over.
    Finish(Outcome),
}

/// A logical operation in progress.
#[derive(Clone, Debug)]
pub struct ClientOperation {
    policy: Policy,
    to: NodeId,
    /// The current request.
    request: Request,
    /// The transaction that is executed step by step.
    interactive: Option<Interactive>,
    /// The delivered message that is not settled yet.
    delivered: Option<Value>,
    /// The time at which the operation is abandoned.
    deadline: Duration,
    /// The number of attempts for the current request.
    attempts: u32,
    state: State,
    /// Whether an attempt may have had an effect, or may still have one.
    reached: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Trying { until: Duration },
    Waiting { until: Duration },
    Over,
}

/// The reason for a retry, which becomes the outcome if there is no time for one.
enum RetryReason {
    /// An error response which states that the attempt had no effect.
    Definite(Response),
    /// Any other problem.
    Other(String),
}

impl ClientOperation {
    /// Begins an operation at the time `now`.
    pub fn start(
        policy: Policy,
        to: NodeId,
        request: Request,
        now: Duration,
    ) -> (Self, NextAction) {
        let mut operation = ClientOperation {
            policy,
            to,
            request,
            interactive: None,
            delivered: None,
            deadline: now + policy.total,
            attempts: 0,
            state: State::Over,
            reached: false,
        };
        let next = operation.send(now);
        (operation, next)
    }

    /// Changes the delay before the next retry. `None` forbids the retry.
    pub(crate) fn set_pause(&mut self, pause: Option<Duration>) {
        self.policy.pause = pause.unwrap_or(self.policy.total);
    }

    /// Returns the number of attempts for the current request.
    pub(crate) fn attempts(&self) -> u32 {
        self.attempts
    }

    /// Handles an event. An event that does not apply, such as the result of an abandoned
    /// attempt, changes nothing.
    pub fn on(&mut self, event: Event, now: Duration) -> NextAction {
        match (self.state, event) {
            (State::Trying { until }, Event::Wake) if now >= until => {
                self.on_unknown("no answer in time".into(), now)
            }
            (State::Waiting { until }, Event::Wake) if now >= until => self.send(now),
            (State::Trying { .. }, Event::Refused(why)) => self.retry(RetryReason::Other(why), now),
            (State::Trying { .. }, Event::Lost(why)) => self.on_unknown(why, now),
            (State::Trying { .. }, Event::Answered(response)) => self.on_response(response, now),
            (State::Trying { until } | State::Waiting { until }, _) => NextAction::Wait { until },
            (State::Over, _) => NextAction::Wait { until: Duration::MAX },
        }
    }

    fn on_response(&mut self, response: Response, now: Duration) -> NextAction {
        let response = response.in_api_of(&self.request);
        match error_of(&response) {
            None => self.on_result(response, now),
            Some((true, _)) => self.retry(RetryReason::Definite(response), now),
            Some((false, reason)) => self.on_unknown(reason.to_owned(), now),
        }
    }

    /// Handles a response that is not an error: sends the next request, or ends the operation.
    fn on_result(&mut self, mut response: Response, now: Duration) -> NextAction {
        match (&mut response, &self.request, &mut self.interactive) {
            (Response::Queue(queue::Response::Delivered { value, tag }), ..) => {
                self.delivered = Some(value.take());
                let settle = queue::Request::Settle { tag: *tag };
                return self.begin_request(Request::Queue(settle), now);
            }
            (Response::Events(events::Response::Begun(txn)), Request::Events(append), _) => {
                let (feed, op) = (append.feed.clone(), events::Op::Commit(txn.clone()));
                return self.begin_request(Request::Events(events::Request { feed, op }), now);
            }
            (Response::Txn(txn::Response::Begun { txn }), request, interactive) => {
                *interactive = Interactive::begun(request, *txn);
                return self.continue_txn(now);
            }
            (Response::Txn(txn::Response::Step { step }), _, interactive) => {
                if let Some(interactive) = interactive {
                    interactive.done.push(step.clone());
                }
                return self.continue_txn(now);
            }
            (Response::Txn(txn::Response::Gone { reason }), ..) if self.reached => {
                let why = format!("{reason}; its commit may have taken effect");
                return self.finish(Outcome::Unknown(why));
            }
            (Response::Txn(txn::Response::Committed { ops }), _, Some(interactive)) => {
                *ops = std::mem::take(&mut interactive.done);
            }
            _ => {}
        }
        self.finish(Outcome::Answered(response))
    }

    /// Sends the next request of a transaction that is executed step by step.
    fn continue_txn(&mut self, now: Duration) -> NextAction {
        let Some(interactive) = &self.interactive else {
            return self.on_unknown("the response does not match the request".into(), now);
        };
        self.begin_request(Request::Txn(interactive.next()), now)
    }

    /// Sends the next request of an operation that needs several.
    fn begin_request(&mut self, request: Request, now: Duration) -> NextAction {
        self.request = request;
        (self.reached, self.attempts) = (false, 0);
        if now >= self.deadline {
            return self
                .finish(Outcome::Refused("no time is left to complete the operation".to_owned()));
        }
        self.send(now)
    }

    /// Handles an attempt that may have reached the target and had an effect.
    fn on_unknown(&mut self, why: String, now: Duration) -> NextAction {
        self.reached |= match &self.request {
            Request::Txn(request) => interactive::has_effect(request),
            Request::Queue(_) if self.policy.is_external => true,
            Request::Events(events::Request { op: events::Op::Append { .. }, .. }) => {
                self.policy.is_external
            }
            // A delivered message returns to its queue unless it is settled.
            Request::Queue(request) => !matches!(request, queue::Request::Dequeue { .. }),
            Request::Events(request) => matches!(request.op, events::Op::Commit(_)),
            Request::Log(request) => {
                matches!(request, log::Request::Send { .. } | log::Request::Transact { .. })
            }
            _ => true,
        };
        self.retry(RetryReason::Other(why), now)
    }

    /// Schedules another attempt, if there is time for one and it is harmless.
    fn retry(&mut self, reason: RetryReason, now: Duration) -> NextAction {
        let until = now + self.policy.pause;
        if until < self.deadline && (!self.reached || repeatable(&self.request)) {
            self.state = State::Waiting { until };
            return NextAction::Wait { until };
        }
        let attempts = self.attempts;
        self.finish(match reason {
            RetryReason::Definite(response) if !self.reached => Outcome::Answered(response),
            RetryReason::Definite(response) => {
                let reason = error_of(&response).map_or("", |(_, reason)| reason);
                Outcome::Unknown(format!("{reason} (an earlier attempt may have taken effect)"))
            }
            RetryReason::Other(why) if !self.reached => Outcome::Refused(why),
            RetryReason::Other(why) if attempts == 1 => Outcome::Unknown(why),
            RetryReason::Other(why) => Outcome::Unknown(format!("{why} (attempt {attempts})")),
        })
    }

    fn send(&mut self, now: Duration) -> NextAction {
        // A request that cannot be repeated gets all the remaining time.
        let timeout =
            if repeatable(&self.request) { self.policy.attempt } else { self.policy.total };
        let until = (now + timeout).min(self.deadline);
        self.attempts += 1;
        self.state = State::Trying { until };
        NextAction::Send { to: self.to, request: self.request.clone(), until }
    }

    fn finish(&mut self, outcome: Outcome) -> NextAction {
        self.state = State::Over;
        let Some(value) = self.delivered.take() else { return NextAction::Finish(outcome) };
        // The client has received its message, whatever the result of settling it.
        let done = Outcome::Answered(Response::Queue(queue::Response::Done));
        let taken = queue::Response::Received { value, is_settled: outcome == done };
        NextAction::Finish(Outcome::Answered(Response::Queue(taken)))
    }
}

/// Checks whether a request that may have reached the target can be repeated without having its
/// effect twice.
fn repeatable(request: &Request) -> bool {
    match request {
        Request::Kv(kv) => kv.session.is_some() || matches!(kv.op, kv::Op::Read { .. }),
        // Orders and events have IDs chosen by the client, so all operations are idempotent.
        Request::Orders(_) | Request::Events(_) => true,
        Request::Txn(txn) => txn.session.is_some() || !interactive::has_effect(txn),
        Request::Store(store) => store.session.is_some() || store.op.is_read_only(),
        Request::Log(log) => !matches!(log, log::Request::Send { session: None, .. }),
        Request::Queue(queue) => !matches!(queue, queue::Request::Enqueue { .. }),
        Request::Lock(_) | Request::Watch(_) => false,
    }
}

/// If `response` is an error, returns whether it is definite, and its reason.
pub fn error_of(response: &Response) -> Option<(bool, &str)> {
    match response {
        Response::Kv(kv::Response::Error { definite, reason })
        | Response::Events(events::Response::Error { definite, reason })
        | Response::Log(log::Response::Error { definite, reason })
        | Response::Orders(orders::Response::Error { definite, reason })
        | Response::Queue(queue::Response::Error { definite, reason })
        | Response::Store(store::Response::Error { definite, reason }) => Some((*definite, reason)),
        Response::Txn(txn::Response::Refused { reason }) => Some((true, reason)),
        Response::Txn(txn::Response::Unknown { reason }) => Some((false, reason)),
        _ => None,
    }
}
