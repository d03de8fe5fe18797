//! The built-in client for the queues of `RabbitMQ` (`amqp://`).
//!
//! | request | `RabbitMQ` operation |
//! |---|---|
//! | enqueue | `basic.publish`, confirmed by a majority |
//! | dequeue | `basic.get`, then `basic.ack`, then another request, which is answered after them |
//!
//! When a connection ends, messages that its client took but did not acknowledge return to the
//! queue. So the client closes the connection after any error.

use super::common::{self, CallError, Connection, Pending, within};
use super::run_keys::RunKeys;
use lapin::options::{
    BasicAckOptions, BasicGetOptions, BasicPublishOptions, ConfirmSelectOptions,
    QueueDeclareOptions, QueueDeleteOptions,
};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{BasicProperties, Channel, Confirmation, ConnectionProperties, ErrorKind};
use quorate_targets::api;
use quorate_targets::api::queue::{Request, Response};
use reqwest::Url;
use serde_json::Value;
use std::collections::BTreeSet;
use tokio::time::Instant;

/// The delivery mode of messages that must survive a restart.
const PERSISTENT: u8 = 2;

/// The client of one node.
pub(super) struct Client {
    channel: Channel,
    /// The type of the queues that it creates.
    kind: &'static str,
    /// Queues that exist.
    known: BTreeSet<String>,
    /// Whether the server has processed the acknowledgement of the latest message.
    is_settled: bool,
    /// Closed when this is dropped.
    _connection: lapin::Connection,
}

impl From<lapin::Error> for CallError {
    fn from(error: lapin::Error) -> CallError {
        CallError::Unknown(error.to_string())
    }
}

impl Connection for Client {
    fn ask(&mut self, request: api::Request, deadline: Instant) -> Pending<'_, api::Response> {
        Box::pin(async move {
            let api::Request::Queue(request) = request else {
                return Err(CallError::unsupported());
            };
            self.serve(request, deadline).await.map(api::Response::Queue)
        })
    }

    fn is_usable(&self, error: Option<&CallError>) -> bool {
        error.is_none() && self.is_settled && self.channel.status().connected()
    }

    fn delete<'a>(&'a mut self, keys: &'a RunKeys) -> Pending<'a, ()> {
        Box::pin(async {
            for queue in keys.used() {
                self.channel.queue_delete(queue.into(), QueueDeleteOptions::default()).await?;
            }
            Ok(())
        })
    }
}

impl Client {
    pub(super) async fn open(url: &Url) -> Result<Client, CallError> {
        let kind = common::word(url, "type", &["quorum", "classic"])?;
        let url = common::without_options(url);
        // The thread of a connection panics if its runtime ends before it.
        let lasting = crate::sync::runtime().map_err(|it| CallError::Refused(it.to_string()))?;
        let runtime = (lasting.enter(), lapin::runtime::default_runtime()?).1;
        let properties = ConnectionProperties::default();
        let open = lapin::Connection::connect_with_runtime(url, properties, runtime).await;
        let open = open.map_err(|error| match error.kind() {
            // The password or the virtual host is wrong.
            ErrorKind::ProtocolError(why) if matches!(why.get_id(), 403 | 530) => {
                CallError::Permanent(error.to_string())
            }
            _ => CallError::Refused(error.to_string()),
        })?;
        let channel = open.create_channel().await?;
        channel.confirm_select(ConfirmSelectOptions::default()).await?;
        Ok(Client { channel, kind, known: BTreeSet::new(), is_settled: true, _connection: open })
    }

    async fn serve(&mut self, request: Request, deadline: Instant) -> Result<Response, CallError> {
        match request {
            Request::Enqueue { queue, value } => {
                let declared = within(deadline, self.declare(&queue)).await;
                declared.map_err(CallError::into_refused)?;
                within(deadline, self.publish(&queue, &value)).await
            }
            Request::Dequeue { queue } => {
                // Nothing has happened until the message is acknowledged.
                let taken = async {
                    self.declare(&queue).await?;
                    let get = self.channel.basic_get((&*queue).into(), BasicGetOptions::default());
                    Ok::<_, CallError>(get.await?)
                };
                let taken = within(deadline, taken).await.map_err(CallError::into_refused)?;
                let Some(message) = taken else { return Ok(Response::Empty) };
                let value = common::parse(&message.data);
                let settled = self.settle(&queue, message.delivery_tag);
                self.is_settled = within(deadline, settled).await.is_ok();
                Ok(Response::Received { value, is_settled: self.is_settled })
            }
            Request::Settle { .. } => Ok(Response::UnknownDelivery),
            // These queues do not limit how often a message is delivered.
            Request::Redrive { .. } => Ok(Response::Done),
        }
    }

    /// Creates a queue unless it is known to exist.
    async fn declare(&mut self, queue: &str) -> Result<(), CallError> {
        if self.known.contains(queue) {
            return Ok(());
        }
        let mut arguments = FieldTable::default();
        arguments.insert("x-queue-type".into(), AMQPValue::LongString(self.kind.into()));
        if self.kind == "quorum" {
            // Version 4 drops a message after 20 redeliveries. It takes -1 for no limit, but
            // version 3 then allows none at all.
            arguments.insert("x-delivery-limit".into(), AMQPValue::LongInt(i32::MAX));
        }
        let options = QueueDeclareOptions::durable();
        self.channel.queue_declare(queue.into(), options, arguments).await?;
        self.known.insert(queue.to_owned());
        Ok(())
    }

    async fn publish(&self, queue: &str, value: &Value) -> Result<Response, CallError> {
        let options = BasicPublishOptions { mandatory: true, ..BasicPublishOptions::default() };
        let properties = BasicProperties::default().with_delivery_mode(PERSISTENT);
        let (exchange, key, payload) = ("".into(), queue.into(), value.to_string().into_bytes());
        let sent = self.channel.basic_publish(exchange, key, options, &payload, properties);
        match sent.await?.await? {
            Confirmation::Ack(None) => Ok(Response::Done),
            Confirmation::Ack(Some(_)) => Err(CallError::Refused("no such queue".into())),
            Confirmation::Nack(_) | Confirmation::NotRequested => {
                Err(CallError::Unknown("the server did not confirm the message".into()))
            }
        }
    }

    /// Acknowledges a delivered message and waits until the server has processed this.
    async fn settle(&self, queue: &str, delivery: u64) -> Result<(), CallError> {
        self.channel.basic_ack(delivery, BasicAckOptions::default()).await?;
        // Acknowledgements have no answer, but this request is answered after them.
        let options = QueueDeclareOptions { passive: true, ..QueueDeclareOptions::default() };
        self.channel.queue_declare(queue.into(), options, FieldTable::default()).await?;
        Ok(())
    }
}
