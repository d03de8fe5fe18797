//! The APIs of the databases, one per kind of database.
//!
//! A workload uses one API and can run on every target that supports it.

pub mod events;
pub mod kv;
pub mod lock;
pub mod log;
pub mod orders;
pub mod queue;
pub mod store;
pub mod txn;
pub mod watch;

/// A request in any API.
#[derive(Clone, Debug, PartialEq)]
pub enum Request {
    /// A request in the key-value API.
    Kv(kv::Request),
    /// A request to an order service.
    Orders(orders::Request),
    /// A request in the transactional API.
    Txn(txn::Request),
    /// A request to an eventually consistent store.
    Store(store::Request),
    /// A request to a message queue.
    Queue(queue::Request),
    /// A request to a log.
    Log(log::Request),
    /// A request to an event store.
    Events(events::Request),
    /// A request to a lock service.
    Lock(lock::Request),
    /// A request to a store with watches.
    Watch(watch::Request),
}

/// A response in any API.
#[derive(Clone, Debug, PartialEq)]
pub enum Response {
    /// A response in the key-value API.
    Kv(kv::Response),
    /// A response from an order service.
    Orders(orders::Response),
    /// A response in the transactional API.
    Txn(txn::Response),
    /// A response from an eventually consistent store.
    Store(store::Response),
    /// A response from a message queue.
    Queue(queue::Response),
    /// A response from a log.
    Log(log::Response),
    /// A response from an event store.
    Events(events::Response),
    /// A response from a lock service.
    Lock(lock::Response),
    /// A response from a store with watches.
    Watch(watch::Response),
}

/// The final outcome of a logical operation, including retries, as known to its client.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// The target answered. The answer may be an error that states whether it is definite.
    Answered(Response),
    /// The operation certainly had no effect and never will: no attempt that could have one
    /// reached the target.
    Refused(String),
    /// Some attempt may have reached the target, or may still do so.
    Unknown(String),
}

/// Converts the responses of each API to [`Response`].
macro_rules! answers {
    ($($api:ident $variant:ident),* $(,)?) => {
        $(impl From<$api::Response> for Response {
            fn from(response: $api::Response) -> Response {
                Response::$variant(response)
            }
        })*
    };
}

/// Extracts the requests of each API from [`Request`].
macro_rules! requests {
    ($($api:ident $variant:ident),* $(,)?) => {
        $(impl TryFrom<Request> for $api::Request {
            type Error = Request;

            fn try_from(request: Request) -> Result<$api::Request, Request> {
                match request {
                    Request::$variant(request) => Ok(request),
                    other => Err(other),
                }
            }
        })*
    };
}

answers!(kv Kv, orders Orders, txn Txn, store Store, queue Queue, log Log, events Events);
requests!(kv Kv, orders Orders, txn Txn, queue Queue, log Log, events Events);

/// An eventually consistent store also supports the key-value API.
impl TryFrom<Request> for store::Request {
    type Error = Request;

    fn try_from(request: Request) -> Result<store::Request, Request> {
        match request {
            Request::Kv(request) => Ok(request.into()),
            Request::Store(request) => Ok(request),
            other => Err(other),
        }
    }
}

impl Response {
    /// Converts the response to the API of `request`.
    #[must_use]
    pub fn in_api_of(self, request: &Request) -> Response {
        match (request, self) {
            (Request::Kv(_), Response::Store(response)) => Response::Kv(response.into()),
            (_, response) => response,
        }
    }
}
