//! The built-in client for servers that speak the protocol of `quorate node` (`http://`).
//!
//! A server need not recognize two requests as the same operation, so requests contain no session
//! unless the protocol requires one, and none is repeated.

use super::common::{CallError, Connection, Pending};
use super::run_keys::RunKeys;
use futures_util::future::BoxFuture;
use quorate_targets::api::{Outcome, Request, Response, log};
use quorate_targets::caller::{Policy, error_of};
use quorate_targets::client::{AddressBook, Client as Transport};
use quorate_targets::node::{NodeId, Status};
use reqwest::Url;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// The start of its URLs.
pub const SCHEME: &str = "http://";

/// The client of one node.
pub(super) struct Client(Transport, NodeId);

impl Client {
    /// Creates a client whose operations take at most `limit`. It needs the URLs of all nodes,
    /// because they may redirect requests to each other.
    pub(super) fn new(
        node: NodeId,
        urls: &BTreeMap<NodeId, Url>,
        limit: Duration,
    ) -> Result<Client, CallError> {
        let book = AddressBook::default();
        for (node, url) in urls {
            book.set_url(*node, url.as_str());
        }
        let transport = Transport::new(book, Policy { is_external: true, ..Policy::once(limit) });
        Ok(Client(transport.map_err(|error| CallError::Permanent(error.to_string()))?, node))
    }
}

impl Connection for Client {
    fn ask(&mut self, request: Request, _: Instant) -> Pending<'_, Response> {
        Box::pin(async {
            match self.0.call(self.1, without_session(request)).await {
                Outcome::Answered(response) => match error_of(&response) {
                    None => Ok(response),
                    Some((true, why)) => Err(CallError::Refused(why.to_owned())),
                    Some((false, why)) => Err(CallError::Unknown(why.to_owned())),
                },
                Outcome::Refused(why) if self.0.is_denied() => Err(CallError::Permanent(why)),
                Outcome::Refused(why) => Err(CallError::Refused(why)),
                Outcome::Unknown(why) => Err(CallError::Unknown(why)),
            }
        })
    }

    fn status(&mut self) -> BoxFuture<'_, Option<Status>> {
        Box::pin(self.0.status(self.1))
    }

    /// Does nothing, because the protocol cannot delete keys.
    fn delete<'a>(&'a mut self, _: &'a RunKeys) -> Pending<'a, ()> {
        Box::pin(async { Ok(()) })
    }
}

fn without_session(mut request: Request) -> Request {
    match &mut request {
        Request::Kv(request) => request.session = None,
        Request::Txn(request) => request.session = None,
        Request::Store(request) => request.session = None,
        Request::Log(log::Request::Send { session, .. }) => *session = None,
        Request::Log(_)
        | Request::Events(_)
        | Request::Orders(_)
        | Request::Lock(_)
        | Request::Queue(_)
        | Request::Watch(_) => {}
    }
    request
}
