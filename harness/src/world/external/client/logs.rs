//! The operations of client commands on logs. Quorate stores how far each client has read, so
//! that client processes need not.
//!
//! | `f` | `key` | `value` | result |
//! |---|---|---|---|
//! | `send` | the log | the message | its offset, or `null` |
//! | `poll` | the log | the first offset that the client has not seen | `[[offset,message],...]` |
//! | `txn` | `null` | `[["poll",log,offset],["send",log,message],...]` | the same with these results |

use super::{Kind, Reply, RunKeys, WireOperation};
use crate::world::Answer;
use quorate_targets::api::log::{Request, Response};
use quorate_targets::api::{self, Outcome};
use serde_json::json;

/// Returns the question for a request; `None` if the client process is not needed.
pub(super) fn operation(process: u64, request: &Request) -> Option<WireOperation<'static>> {
    let operation = |f, key, value| Some(WireOperation { process, f, key, value });
    match request {
        Request::Send { key, value, .. } => operation("send", json!(key), value.clone()),
        Request::Poll { key, from } => operation("poll", json!(key), json!(from)),
        Request::Transact { steps, .. } => {
            let steps = steps.iter().map(|step| self::operation(process, step));
            let steps = steps.collect::<Option<Vec<_>>>()?.into_iter();
            let steps = steps.map(|WireOperation { f, key, value, .. }| json!([f, key, value]));
            operation("txn", serde_json::Value::Null, steps.collect())
        }
        Request::Assign { .. } | Request::Subscribe { .. } | Request::Consume { .. } => None,
    }
}

/// Returns the answer to a request that does not go to the client process.
pub(super) fn local_answer(request: &api::Request) -> Answer {
    if let api::Request::Log(Request::Assign { key, from }) = request {
        let response = Response::Assigned { key: key.clone(), from: *from };
        return Answer::Outcome(Outcome::Answered(api::Response::Log(response)));
    }
    Answer::ClientBug("client processes cannot subscribe to logs; remove `subscribe=1`".to_owned())
}

/// Converts a reply to the outcome of a request. The error describes the right form of the result.
pub(super) fn outcome(request: &Request, answer: Reply, keys: &RunKeys) -> Result<Outcome, String> {
    let Reply { kind, mut fields, .. } = answer;
    let [value, error] = ["value", "error"].map(|name| fields.remove(name).unwrap_or_default());
    let error = if error.is_null() { "the client gave no reason".into() } else { error };
    let why = || error.as_str().map_or_else(|| error.to_string(), str::to_owned);
    Ok(match kind {
        Kind::Fail => Outcome::Refused(why()),
        Kind::Info => Outcome::Unknown(why()),
        Kind::Ok => Outcome::Answered(keys.response(api::Response::Log(response(request, value)?))),
    })
}

fn response(request: &Request, value: serde_json::Value) -> Result<Response, String> {
    match request {
        Request::Poll { key, .. } => {
            let messages: Vec<(u64, i64)> = serde_json::from_value(value)
                .map_err(|_| "a list of messages: [[offset,number],...]".to_owned())?;
            let messages = messages.into_iter().map(|(offset, value)| (offset, value.into()));
            Ok(Response::Polled { key: key.clone(), messages: messages.collect() })
        }
        Request::Transact { steps, .. } => {
            let expected = || "the same steps in the same order, with their results".to_owned();
            let results: Vec<[serde_json::Value; 3]> =
                serde_json::from_value(value).map_err(|_| expected())?;
            let is_same = |(step, [f, key, _]): (&Request, &[serde_json::Value; 3])| {
                operation(0, step)
                    .is_some_and(|sent| (sent.f, &sent.key) == (f.as_str().unwrap_or(""), key))
            };
            if results.len() != steps.len() || !steps.iter().zip(&results).all(is_same) {
                return Err(expected());
            }
            let results =
                steps.iter().zip(results).map(|(step, [.., result])| response(step, result));
            Ok(Response::Transacted { results: results.collect::<Result<_, _>>()? })
        }
        _ => serde_json::from_value(value)
            .map(|offset| Response::Sent { offset })
            .map_err(|_| "the offset of the message, or null".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::super::parse;
    use super::*;
    use quorate_targets::api::kv::Session;

    fn answer(request: &Request, line: &str) -> Result<Response, String> {
        match outcome(request, parse(line).unwrap(), &RunKeys::default())? {
            Outcome::Answered(api::Response::Log(response)) => Ok(response),
            other => Err(format!("{other:?}")),
        }
    }

    #[test]
    fn transactions_are_encoded_and_decoded_step_by_step() {
        let poll = Request::Poll { key: "k".to_owned(), from: 3 };
        let send = Request::Send { key: "l".to_owned(), value: json!(7), session: None };
        let session = Session { client: 1, seq: 1 };
        let txn = Request::Transact { steps: vec![poll, send], session };
        let sent = r#"{"process":4,"f":"txn","key":null,"value":[["poll","k",3],["send","l",7]]}"#;
        assert_eq!(serde_json::to_string(&operation(4, &txn).unwrap()).unwrap(), sent);
        let line = r#"{"type":"ok","value":[["poll","k",[[3,5],[4,6]]],["send","l",9]]}"#;
        let messages = vec![(3, json!(5)), (4, json!(6))];
        let polled = Response::Polled { key: "k".to_owned(), messages };
        let results = vec![polled, Response::Sent { offset: Some(9) }];
        assert_eq!(answer(&txn, line), Ok(Response::Transacted { results }));
    }

    #[test]
    fn invalid_answers_are_explained() {
        let poll = Request::Poll { key: "k".to_owned(), from: 3 };
        let send = Request::Send { key: "l".to_owned(), value: json!(7), session: None };
        for (request, line, part) in [
            (&poll, r#"{"type":"ok"}"#, "a list of messages"),
            (&poll, r#"{"type":"ok","value":[[3,"5"]]}"#, "[[offset,number],...]"),
            (&send, r#"{"type":"ok","value":"9"}"#, "the offset of the message"),
            (&send, r#"{"type":"fail","error":"full"}"#, r#"Refused("full")"#),
        ] {
            let error = answer(request, line).unwrap_err();
            assert!(error.contains(part), "{error}");
        }
    }
}
