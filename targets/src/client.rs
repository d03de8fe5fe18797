//! The client for hosted nodes: HTTP and JSON, with an exact classification of failures.
//!
//! The value of a history depends on this classification. "Refused" is reported only if the request
//! certainly did not reach the node: no connection was established, or the host rejected the
//! request. After any other failure, it may have reached the node. The HTTP library is configured
//! not to retry on its own.

mod book;
mod transport;

pub use book::AddressBook;
pub use transport::{http_client, with_sources};

use crate::api::{Outcome, Request};
use crate::caller::{ClientOperation, Event, NextAction, Policy};
use crate::clock_fault::ClockFault;
use crate::node::{NodeId, Status};
use std::time::Duration;
use thiserror::Error;
use tokio::time::{Instant, sleep_until, timeout_at};

/// The timeout for status requests.
const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

/// The HTTP client cannot be created.
#[derive(Debug, Error)]
#[error("the HTTP client cannot be set up")]
pub struct ClientError(#[from] reqwest::Error);

/// A client, which keeps its connections between calls.
#[derive(Debug)]
pub struct Client {
    book: AddressBook,
    policy: Policy,
    http: reqwest::Client,
    is_denied: bool,
}

impl Client {
    /// Creates a client that finds nodes through `book`.
    pub fn new(book: AddressBook, policy: Policy) -> Result<Self, ClientError> {
        Ok(Client { book, policy, http: http_client()?, is_denied: false })
    }

    /// Returns whether the latest attempt got status 401: the password is wrong or missing.
    pub fn is_denied(&self) -> bool {
        self.is_denied
    }

    /// Sends a request to `node`, with retries if the policy allows them and they are harmless.
    pub async fn call(&mut self, node: NodeId, request: Request) -> Outcome {
        let origin = Instant::now();
        let (mut caller, mut next) =
            ClientOperation::start(self.policy, node, request, Duration::ZERO);
        loop {
            let event = match next {
                NextAction::Finish(outcome) => return outcome,
                NextAction::Wait { until } => {
                    sleep_until(origin + until).await;
                    Event::Wake
                }
                NextAction::Send { to, request, until } => {
                    let attempt = self.attempt(to, &request);
                    timeout_at(origin + until, attempt).await.unwrap_or(Event::Wake)
                }
            };
            next = caller.on(event, origin.elapsed());
        }
    }

    /// Returns the status of `node`; `None` if it is down or does not answer in time.
    pub async fn status(&self, node: NodeId) -> Option<Status> {
        let request = self.http.get(self.book.get(node)?.url("status"));
        let response = request.timeout(STATUS_TIMEOUT).send().await.ok()?;
        response.error_for_status().ok()?.json().await.ok()
    }

    /// Applies a clock fault to `node`; returns whether the node has confirmed it.
    pub async fn set_clock(&self, node: NodeId, fault: ClockFault) -> bool {
        let Some(server) = self.book.get(node) else { return false };
        let request = self.http.post(server.url("clock")).json(&fault).timeout(STATUS_TIMEOUT);
        request.send().await.is_ok_and(|response| response.status().is_success())
    }
}
