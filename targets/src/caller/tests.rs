//! Property tests of the outcome of operations with random results of their attempts.

use super::*;
use crate::api::kv::Session;
use proptest::prelude::*;
use serde_json::json;

#[derive(Clone, Debug)]
enum AttemptResult {
    Done,
    Definite,
    Indefinite,
    Refused,
    Lost,
    TimedOut,
}

fn result() -> impl Strategy<Value = AttemptResult> {
    prop_oneof![
        1 => Just(AttemptResult::Done),
        3 => Just(AttemptResult::Definite),
        2 => Just(AttemptResult::Indefinite),
        3 => Just(AttemptResult::Refused),
        2 => Just(AttemptResult::Lost),
        2 => Just(AttemptResult::TimedOut),
    ]
}

fn request(read: bool, session: bool) -> Request {
    let key = "k".to_owned();
    let op = if read { kv::Op::Read { key } } else { kv::Op::Write { key, value: json!(1) } };
    Request::Kv(kv::Request { op, session: session.then_some(Session { client: 7, seq: 3 }) })
}

fn error(definite: bool) -> Response {
    Response::Kv(kv::Response::Error { definite, reason: "why".into() })
}

/// The results of all attempts, and the outcome and end of the operation.
struct Run {
    results: Vec<AttemptResult>,
    outcome: Outcome,
    end: Duration,
}

/// Executes an operation; each attempt that is answered takes `delay`.
fn run(request: &Request, results: &[AttemptResult], delay: Duration) -> Run {
    let policy = Policy::default();
    let start = Duration::from_secs(100);
    let (mut caller, mut next) = ClientOperation::start(policy, NodeId(2), request.clone(), start);
    let (mut now, mut seen) = (start, Vec::new());
    loop {
        next = match next {
            NextAction::Send { to, request: sent, until } => {
                assert_eq!((to, &sent), (NodeId(2), request), "bound to its node and session");
                assert!(until > now && until <= start + policy.total);
                assert_eq!(caller.attempts() as usize, seen.len() + 1);
                let mut result =
                    results.get(seen.len()).cloned().unwrap_or(AttemptResult::TimedOut);
                if now + delay >= until {
                    result = AttemptResult::TimedOut;
                }
                seen.push(result.clone());
                now = if matches!(result, AttemptResult::TimedOut) { until } else { now + delay };
                let event = match result {
                    AttemptResult::Done => Event::Answered(Response::Kv(kv::Response::Done)),
                    AttemptResult::Definite => Event::Answered(error(true)),
                    AttemptResult::Indefinite => Event::Answered(error(false)),
                    AttemptResult::Refused => Event::Refused("refused".into()),
                    AttemptResult::Lost => Event::Lost("lost".into()),
                    AttemptResult::TimedOut => Event::Wake,
                };
                caller.on(event, now)
            }
            NextAction::Wait { until } => {
                assert!(until > now && until < start + policy.total, "no retry after the deadline");
                // An answer to an abandoned attempt is ignored.
                let late = Event::Answered(Response::Kv(kv::Response::Done));
                assert_eq!(caller.on(late, now), NextAction::Wait { until });
                assert_eq!(caller.on(Event::Wake, now), NextAction::Wait { until }, "too early");
                now = until;
                caller.on(Event::Wake, now)
            }
            NextAction::Finish(outcome) => {
                return Run { results: seen, outcome, end: now.saturating_sub(start) };
            }
        };
    }
}

/// Checks whether an attempt without a definite response may have reached the target.
fn may_have_arrived(result: &AttemptResult) -> bool {
    matches!(result, AttemptResult::Lost | AttemptResult::TimedOut | AttemptResult::Indefinite)
}

proptest! {
    #[test]
    fn outcomes_are_definite_only_if_no_attempt_can_have_arrived(
        read: bool, session: bool, delay_ms in 0u64..800,
        results in prop::collection::vec(result(), 0..40),
    ) {
        let request = request(read, session);
        let run = run(&request, &results, Duration::from_millis(delay_ms));
        let reached = run
            .results
            .iter()
            .any(|result| may_have_arrived(result) || matches!(result, AttemptResult::Done));
        let last = run.results.last().unwrap();
        match &run.outcome {
            Outcome::Refused(_) => {
                prop_assert!(!reached && matches!(last, AttemptResult::Refused));
            }
            Outcome::Answered(response) if *response == error(true) => {
                prop_assert!(!reached && matches!(last, AttemptResult::Definite));
            }
            Outcome::Answered(response) => {
                prop_assert_eq!(response, &Response::Kv(kv::Response::Done));
                prop_assert!(matches!(last, AttemptResult::Done));
            }
            Outcome::Unknown(_) => prop_assert!(reached && !matches!(last, AttemptResult::Done)),
        }
        prop_assert!(run.end <= Policy::default().total);
    }

    #[test]
    fn writes_without_a_session_are_not_retried_once_they_may_have_arrived(
        results in prop::collection::vec(result(), 0..40),
    ) {
        let run = run(&request(false, false), &results, Duration::from_millis(1));
        if let Some(first) = run.results.iter().position(may_have_arrived) {
            prop_assert_eq!(first + 1, run.results.len());
        }
    }

    #[test]
    fn operations_are_retried_until_answered_or_timed_out(
        results in prop::collection::vec(result(), 0..40),
    ) {
        let run = run(&request(false, true), &results, Duration::from_millis(1));
        let policy = Policy::default();
        let answered = matches!(run.results.last(), Some(AttemptResult::Done));
        prop_assert!(answered || run.end + policy.pause >= policy.total);
    }
}

#[test]
fn requests_that_cannot_be_retried_get_the_whole_timeout() {
    let policy = Policy::default();
    let (_, next) =
        ClientOperation::start(policy, NodeId(1), request(false, false), Duration::ZERO);
    std::assert_matches!(next, NextAction::Send { until, .. } if until == policy.total);
    let (_, next) = ClientOperation::start(policy, NodeId(1), request(false, true), Duration::ZERO);
    std::assert_matches!(next, NextAction::Send { until, .. } if until == policy.attempt);
}

#[test]
fn events_after_the_end_are_ignored() {
    let (mut caller, _) =
        ClientOperation::start(Policy::default(), NodeId(1), request(true, false), Duration::ZERO);
    let done = Event::Answered(Response::Kv(kv::Response::Done));
    std::assert_matches!(caller.on(done.clone(), Duration::ZERO), NextAction::Finish(_));
    assert_eq!(caller.on(done, Duration::ZERO), NextAction::Wait { until: Duration::MAX });
}

/// The client has its message, whatever the result of settling it.
#[test]
fn delivered_messages_are_settled() {
    let dequeue = Request::Queue(queue::Request::Dequeue { queue: "q".to_owned() });
    let tag = queue::DeliveryTag { term: 1, number: 2 };
    let settle = Request::Queue(queue::Request::Settle { tag });
    let response = |response| Event::Answered(Response::Queue(response));
    for (answer, is_settled) in [
        (Some(queue::Response::Done), true),
        (Some(queue::Response::UnknownDelivery), false),
        (None, false),
    ] {
        let (mut now, policy) = (Duration::ZERO, Policy::default());
        let (mut caller, first) = ClientOperation::start(policy, NodeId(1), dequeue.clone(), now);
        std::assert_matches!(first, NextAction::Send { request, .. } if request == dequeue);
        let mut next =
            caller.on(response(queue::Response::Delivered { value: json!(5), tag }), now);
        let outcome = loop {
            next = match next {
                NextAction::Finish(outcome) => break outcome,
                NextAction::Wait { until } => {
                    now = until;
                    caller.on(Event::Wake, now)
                }
                NextAction::Send { request, until, .. } => {
                    assert_eq!(request, settle);
                    now = if answer.is_some() { now } else { until };
                    caller.on(answer.clone().map_or(Event::Wake, response), now)
                }
            };
        };
        let taken = queue::Response::Received { value: json!(5), is_settled };
        assert_eq!(outcome, Outcome::Answered(Response::Queue(taken)));
    }
}

#[test]
fn an_external_server_may_have_dequeued_without_an_answer() {
    for is_external in [false, true] {
        let policy = Policy { is_external, ..Policy::once(Duration::from_secs(1)) };
        let dequeue = Request::Queue(queue::Request::Dequeue { queue: "q".to_owned() });
        let (mut caller, _) = ClientOperation::start(policy, NodeId(1), dequeue, Duration::ZERO);
        let outcome = if is_external { Outcome::Unknown } else { Outcome::Refused };
        let next = caller.on(Event::Lost("reset".to_owned()), Duration::ZERO);
        assert_eq!(next, NextAction::Finish(outcome("reset".to_owned())));
    }
}
