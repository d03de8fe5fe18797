//! Executes a transaction step by step, for targets that offer only interactive transactions.
//!
//! Before its commit is requested, a transaction has no effect, whatever happens to its steps. So
//! only the commit can have an unknown outcome.

use crate::api::txn::{MicroOp, Op, Request, TxnId};
use crate::api::{self, kv::Session};

/// A transaction in progress.
#[derive(Clone, Debug)]
pub(super) struct Interactive {
    txn: TxnId,
    session: Option<Session>,
    ops: Vec<MicroOp>,
    /// The results so far.
    pub(super) done: Vec<MicroOp>,
}

impl Interactive {
    /// Returns the transaction that was begun for `request`, if that contained a complete one.
    pub(super) fn begun(request: &api::Request, txn: TxnId) -> Option<Interactive> {
        let api::Request::Txn(Request { op: Op::Txn { ops, .. }, session }) = request else {
            return None;
        };
        Some(Interactive { txn, session: *session, ops: ops.clone(), done: Vec::new() })
    }

    /// Returns the next request: the next operation or, after the last one, the commit.
    pub(super) fn next(&self) -> Request {
        let (txn, number) = (self.txn, self.done.len() as u32 + 1);
        match self.ops.get(self.done.len()) {
            Some(step) => {
                let op = Op::Step { txn, number, step: step.clone() };
                Request { op, session: None }
            }
            None => Request { op: Op::Commit { txn }, session: self.session },
        }
    }
}

/// Checks whether a request can have an effect.
pub(super) fn has_effect(request: &Request) -> bool {
    matches!(request.op, Op::Txn { .. } | Op::Commit { .. })
}

#[cfg(test)]
mod tests {
    use super::super::{ClientOperation, Event, NextAction, Policy};
    use super::*;
    use crate::api::Outcome;
    use crate::api::txn::{Kind, Response};
    use crate::node::NodeId;
    use proptest::prelude::*;
    use serde_json::json;
    use std::time::Duration;

    /// The result of an attempt.
    #[derive(Clone, Copy, Debug, PartialEq)]
    enum AttemptResult {
        /// It is executed and answered.
        Answered,
        /// The connection is refused.
        Refused,
        /// It is executed, but the answer is lost.
        ResponseLost,
        /// It is delayed, and may arrive after the operation has ended.
        Delayed,
        /// The node refuses it for now.
        Unavailable,
        /// The node accepts it, reports an unknown outcome, and executes it in the end.
        Unknown,
        /// The node restarts and forgets all open transactions.
        Restart,
        /// As `Answered`, but the transaction conflicts with another.
        Conflict,
    }

    /// A target with a single transaction.
    #[derive(Debug)]
    struct Target {
        whole: bool,
        open: bool,
        /// Whether it committed, once it has ended; the session ensures a single decision.
        end: Option<bool>,
    }

    impl Target {
        fn serve(&mut self, request: &Request, conflict: bool) -> Response {
            let gone = || Response::Gone { reason: "no such transaction".into() };
            match &request.op {
                Op::Txn { ops, .. } if self.whole => self.commit(conflict, ops.clone()),
                Op::Txn { .. } => {
                    self.open = true;
                    Response::Begun { txn: TxnId { boot: 1, number: 1 } }
                }
                Op::Step { step, .. } if self.open => Response::Step { step: step.clone() },
                Op::Commit { .. } if self.open => self.commit(conflict, Vec::new()),
                _ => gone(),
            }
        }

        fn commit(&mut self, conflict: bool, ops: Vec<MicroOp>) -> Response {
            if *self.end.get_or_insert(!conflict) {
                Response::Committed { ops }
            } else {
                Response::Aborted { reason: "conflict".into() }
            }
        }
    }

    /// Executes a transaction with `ops` operations; returns its outcome and request count.
    fn run(target: &mut Target, ops: usize, results: &[AttemptResult]) -> (Outcome, usize) {
        let steps = vec![MicroOp(Kind::R, "x".into(), json!(null)); ops];
        let session = Some(Session { client: 1, seq: 1 });
        let request = Request { op: Op::Txn { ops: steps, pause_ms: 0 }, session };
        let mut now = Duration::ZERO;
        let start = api::Request::Txn(request);
        let (mut caller, mut next) =
            ClientOperation::start(Policy::default(), NodeId(1), start, now);
        let (mut results, mut late, mut sent) = (results.iter(), Vec::new(), 0);
        loop {
            let event = match next {
                NextAction::Finish(outcome) => {
                    for request in &late {
                        target.serve(request, false);
                    }
                    return (outcome, sent);
                }
                NextAction::Wait { until } => {
                    now = until;
                    Event::Wake
                }
                NextAction::Send { request: api::Request::Txn(request), until, .. } => {
                    sent += 1;
                    let result = results.next().copied().unwrap_or(AttemptResult::Answered);
                    let event = attempt(target, &request, result, &mut late);
                    now = if event == Event::Wake { until } else { now + Duration::from_millis(1) };
                    event
                }
                NextAction::Send { request, .. } => panic!("unexpected API: {request:?}"),
            };
            next = caller.on(event, now);
        }
    }

    fn attempt(
        target: &mut Target,
        request: &Request,
        result: AttemptResult,
        late: &mut Vec<Request>,
    ) -> Event {
        let reason = || "why".to_owned();
        let answered = |response| Event::Answered(api::Response::Txn(response));
        match result {
            AttemptResult::Answered => answered(target.serve(request, false)),
            AttemptResult::Conflict => answered(target.serve(request, true)),
            AttemptResult::Refused => Event::Refused(reason()),
            AttemptResult::Unavailable => answered(Response::Refused { reason: reason() }),
            AttemptResult::ResponseLost => {
                target.serve(request, false);
                Event::Lost(reason())
            }
            AttemptResult::Delayed => {
                late.push(request.clone());
                Event::Wake
            }
            AttemptResult::Unknown => {
                late.push(request.clone());
                answered(Response::Unknown { reason: reason() })
            }
            AttemptResult::Restart => {
                target.open = false;
                answered(target.serve(request, false))
            }
        }
    }

    fn result() -> impl Strategy<Value = AttemptResult> {
        use AttemptResult::{
            Conflict, Delayed, Refused, ResponseLost, Restart, Unavailable, Unknown,
        };
        let faults = vec![Refused, ResponseLost, Delayed, Unavailable, Unknown, Restart, Conflict];
        prop_oneof![6 => Just(AttemptResult::Answered), 7 => prop::sample::select(faults)]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]

        /// Transactions reported as committed are committed; those reported as failed never are.
        #[test]
        fn reported_outcomes_are_correct(
            whole in any::<bool>(),
            ops in 0usize..4,
            results in prop::collection::vec(result(), 0..12),
        ) {
            let mut target = Target { whole, open: false, end: None };
            let (outcome, _) = run(&mut target, ops, &results);
            match outcome {
                Outcome::Answered(api::Response::Txn(Response::Committed { ops: done })) => {
                    prop_assert_eq!((target.end, done.len()), (Some(true), ops));
                }
                Outcome::Answered(api::Response::Txn(Response::Aborted { .. })) => {
                    prop_assert_eq!(target.end, Some(false));
                }
                Outcome::Answered(_) | Outcome::Refused(_) => {
                    prop_assert!(target.end != Some(true), "reported as failed, but committed");
                }
                Outcome::Unknown(_) => {}
            }
        }
    }

    #[test]
    fn without_failures_each_step_takes_one_request() {
        for (whole, requests) in [(true, 1), (false, 5)] {
            let mut target = Target { whole, open: false, end: None };
            let (outcome, sent) = run(&mut target, 3, &[]);
            std::assert_matches!(outcome, Outcome::Answered(_));
            assert_eq!((sent, target.end), (requests, Some(true)));
        }
    }

    #[test]
    fn the_outcome_is_unknown_only_if_a_commit_may_have_arrived() {
        for (at, open) in [(0, true), (1, false), (2, false), (3, true)] {
            let mut results = vec![AttemptResult::Answered; at];
            results.extend([AttemptResult::ResponseLost; 100]);
            let mut target = Target { whole: false, open: false, end: None };
            let (outcome, _) = run(&mut target, 2, &results);
            assert_eq!(matches!(outcome, Outcome::Unknown(_)), open, "{at}: {outcome:?}");
        }
    }
}
