//! The built-in client for the streams of NATS (`JetStream`, `nats://`).
//!
//! A log is a stream, whose sequence numbers are the offsets. A queue is a stream that deletes
//! messages when they are acknowledged. All clients share one consumer, which redelivers a
//! message if nobody acknowledges it in time.
//!
//! | request | NATS operation |
//! |---|---|
//! | send, enqueue | a message on the stream's subject, which is answered when a majority has it |
//! | poll | `$JS.API.STREAM.MSG.GET` for each message |
//! | dequeue | `$JS.API.CONSUMER.MSG.NEXT`, then an acknowledgement that is confirmed |
//!
//! These are plain requests, as described in the manual under "`JetStream` wire API". So the client
//! sees and classifies every answer, and nothing is retried in the background.

mod wire;

use super::common::{self, CallError, Connection, Pending, number};
use super::refusals;
use super::run_keys::RunKeys;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use quorate_targets::api::queue::{Request, Response};
use quorate_targets::api::{self, log};
use reqwest::Url;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;
use wire::{Message, Wire};

/// The time after which an unacknowledged message is redelivered, in nanoseconds.
const ACK_WAIT_NS: u64 = 2_000_000_000;
/// How long a server waits for a message before it reports that there is none. Without waiting,
/// it does not answer at all if its count of messages is wrong, as in version 2.9 after restarts.
const WAIT_NS: u64 = 50_000_000;
/// The error code for a message that does not exist (yet).
const NO_MESSAGE: u64 = 10_037;
/// The maximum number of messages that one poll reads.
const POLL_MAX: u64 = 32;
/// How many of them are requested at the same time.
const POLL_AT_ONCE: usize = 8;
/// The name of the consumer of each queue.
const CONSUMER: &str = "all";

/// The client of one node.
pub(super) struct Client {
    wire: Wire,
    replicas: u8,
    /// Streams that exist.
    known: BTreeSet<String>,
}

/// The use of a stream.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Queue,
    Log,
}

impl Connection for Client {
    fn ask(&mut self, request: api::Request, _: Instant) -> Pending<'_, api::Response> {
        Box::pin(async {
            match request {
                api::Request::Log(request) => self.log(request).await.map(api::Response::Log),
                api::Request::Queue(request) => self.queue(request).await.map(api::Response::Queue),
                _ => Err(CallError::unsupported()),
            }
        })
    }

    /// After an error, the stream may have been lost. The next connection creates it again.
    fn is_usable(&self, error: Option<&CallError>) -> bool {
        error.is_none() && self.wire.is_usable()
    }

    fn delete<'a>(&'a mut self, keys: &'a RunKeys) -> Pending<'a, ()> {
        Box::pin(async {
            for stream in keys.used() {
                match self.call(&format!("$JS.API.STREAM.DELETE.{stream}"), "").await {
                    // A log that was only assigned has no stream.
                    Err(CallError::Refused(why)) if why == "stream not found" => {}
                    deleted => drop(deleted?),
                }
            }
            Ok(())
        })
    }
}

impl Client {
    /// Connects a client whose operations take about `limit` at most.
    pub(super) async fn open(url: &Url, limit: Duration) -> Result<Client, CallError> {
        let replicas = number(url, "replicas", 1..=5)?;
        // Most operations wait for at most two requests in sequence. The first operation on a
        // stream also creates it.
        Ok(Client { wire: Wire::open(url, limit / 2).await?, replicas, known: BTreeSet::new() })
    }

    /// Sends a request whose answer is JSON.
    async fn call(&mut self, subject: &str, body: impl ToString) -> Result<Value, CallError> {
        let [answer] = self.wire.request(subject, [body.to_string()]).await?;
        parse(&answer)
    }

    async fn queue(&mut self, request: Request) -> Result<Response, CallError> {
        match request {
            Request::Enqueue { queue, value } => {
                self.publish(&queue, Kind::Queue, value).await.map(|_| Response::Done)
            }
            // Nothing has happened until the message is acknowledged: it will be redelivered.
            Request::Dequeue { queue } => {
                self.dequeue(&queue).await.map_err(CallError::into_refused)
            }
            Request::Settle { .. } => Ok(Response::UnknownDelivery),
            // These streams do not limit how often a message is delivered.
            Request::Redrive { .. } => Ok(Response::Done),
        }
    }

    async fn log(&mut self, request: log::Request) -> Result<log::Response, CallError> {
        match request {
            log::Request::Assign { key, from } => Ok(log::Response::Assigned { key, from }),
            log::Request::Send { key, value, .. } => {
                let offset = self.publish(&key, Kind::Log, value).await?;
                Ok(log::Response::Sent { offset: Some(offset) })
            }
            log::Request::Poll { key, from } => {
                let mut messages = Vec::new();
                match self.read(&key, from, &mut messages).await {
                    Err(error) if messages.is_empty() => Err(error.into_refused()),
                    _ => Ok(log::Response::Polled { key, messages }),
                }
            }
            _ => Err(CallError::ClientBug("NATS runs `log` without `subscribe` and `txn`".into())),
        }
    }

    /// Appends a message to a stream, and returns its sequence number.
    async fn publish(&mut self, stream: &str, kind: Kind, value: Value) -> Result<u64, CallError> {
        self.create(stream, kind).await.map_err(CallError::into_refused)?;
        let answer = self.call(stream, value).await?;
        let other = || CallError::Unknown(format!("{answer} is not an acknowledgement"));
        answer["seq"].as_u64().ok_or_else(other)
    }

    /// Takes the next message. There are no errors once its acknowledgement may have been sent.
    async fn dequeue(&mut self, queue: &str) -> Result<Response, CallError> {
        self.create(queue, Kind::Queue).await?;
        let next = format!("$JS.API.CONSUMER.MSG.NEXT.{queue}.{CONSUMER}");
        let ask = json!({ "batch": 1, "expires": WAIT_NS });
        let [message] = self.wire.request(&next, [ask.to_string()]).await?;
        if ["404", "408"].iter().any(|none| message.status.starts_with(none)) {
            // Only the leader of the stream knows whether it is empty. The server of the consumer
            // may lag behind.
            let info = self.call(&format!("$JS.API.STREAM.INFO.{queue}"), "").await?;
            let held = CallError::Refused("there are messages, but none is delivered now".into());
            return if info["state"]["messages"] == 0 { Ok(Response::Empty) } else { Err(held) };
        }
        let value = common::parse(payload(&message)?);
        let Some(reply) = message.reply else {
            return Err(CallError::Refused("a message that cannot be acknowledged".into()));
        };
        let answer = self.wire.request(&reply, ["+ACK".into()]).await;
        let is_settled = answer.is_ok_and(|[answer]| answer.status.is_empty());
        Ok(Response::Received { value, is_settled })
    }

    /// Reads the messages of a stream from this sequence number on, up to [`POLL_MAX`].
    async fn read(
        &mut self,
        stream: &str,
        from: u64,
        messages: &mut Vec<(u64, Value)>,
    ) -> Result<(), CallError> {
        self.create(stream, Kind::Log).await?;
        let subject = format!("$JS.API.STREAM.MSG.GET.{stream}");
        // Sequence numbers start at 1.
        for first in (from.max(1)..from.max(1) + POLL_MAX).step_by(POLL_AT_ONCE) {
            let bodies = std::array::from_fn(|at| json!({ "seq": first + at as u64 }).to_string());
            let answers = self.wire.request::<POLL_AT_ONCE>(&subject, bodies).await?;
            for (number, answer) in (first..).zip(answers) {
                let answer = parse(&answer)?;
                if answer.is_null() {
                    return Ok(());
                }
                let data = answer["message"]["data"].as_str().and_then(|it| BASE64.decode(it).ok());
                let other = || CallError::Unknown(format!("{answer} has no message"));
                messages.push((number, common::parse(data.ok_or_else(other)?)));
            }
        }
        Ok(())
    }

    /// Creates a stream unless it is known to exist. Creating it again changes nothing.
    async fn create(&mut self, name: &str, kind: Kind) -> Result<(), CallError> {
        if self.known.contains(name) {
            return Ok(());
        }
        let retention = if kind == Kind::Queue { "workqueue" } else { "limits" };
        let stream = json!({
            "name": name, "subjects": [name], "retention": retention, "storage": "file",
            "num_replicas": self.replicas,
        });
        self.call(&format!("$JS.API.STREAM.CREATE.{name}"), stream).await?;
        if kind == Kind::Queue {
            let consumer = json!({ "stream_name": name, "config": {
                "durable_name": CONSUMER, "ack_policy": "explicit", "ack_wait": ACK_WAIT_NS,
                "max_ack_pending": 10_000,
            }});
            let subject = format!("$JS.API.CONSUMER.DURABLE.CREATE.{name}.{CONSUMER}");
            self.call(&subject, consumer).await?;
        }
        self.known.insert(name.to_owned());
        Ok(())
    }
}

fn payload(answer: &Message) -> Result<&[u8], CallError> {
    match answer.status.as_str() {
        "" => Ok(&answer.payload),
        // Nobody received the request.
        "503" => Err(CallError::Refused("no server leads this stream".into())),
        status => Err(CallError::Unknown(status.to_owned())),
    }
}

/// Parses an answer; `null` if it says that a message does not exist. Errors in it have codes like
/// those of HTTP.
fn parse(answer: &Message) -> Result<Value, CallError> {
    let invalid = |error| CallError::Unknown(format!("the server's answer is not JSON: {error}"));
    let value: Value = serde_json::from_slice(payload(answer)?).map_err(invalid)?;
    let Some(error) = value.get("error") else { return Ok(value) };
    let why = error["description"].as_str().unwrap_or("an error without a description").to_owned();
    match error["code"].as_u64() {
        _ if error["err_code"] == NO_MESSAGE => Ok(Value::Null),
        Some(code) if refusals::NATS.contains(&code) => Err(CallError::Refused(why)),
        _ => Err(CallError::Unknown(why)),
    }
}
