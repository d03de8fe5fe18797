//! A single attempt over HTTP, with the classification of its failure.

use super::Client;
use super::book::Server;
use crate::api::{Request, Response, events, kv, log, orders, queue, store, txn};
use crate::caller::Event;
use crate::node::NodeId;
use reqwest::StatusCode;
use serde::{Serialize, de::DeserializeOwned};
use std::error::Error;
use std::time::Duration;

/// On the loopback interface, a connection is established at once or never.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// The status codes which mean that the request had no effect and never will (RFC 9110, section
/// 15.5, and RFC 6585 for 429). No other status does, because gateways send them as well: 502, 503
/// and 504 after they had passed the request on, and 408 if the server was too slow.
const REFUSED: [u16; 9] = [400, 401, 403, 404, 405, 413, 415, 422, 429];

/// Creates an HTTP client that sends each request once, unless it is redirected.
pub fn http_client() -> reqwest::Result<reqwest::Client> {
    reqwest::Client::builder()
        .no_proxy()
        .http1_only()
        .tcp_nodelay(true)
        .connect_timeout(CONNECT_TIMEOUT)
        .redirect(reqwest::redirect::Policy::custom(redirect))
        .referer(false)
        .retry(reqwest::retry::never())
        .build()
}

/// Follows 307 and 308, which say that only another server can carry out the request.
fn redirect(attempt: reqwest::redirect::Attempt<'_>) -> reqwest::redirect::Action {
    // At a second redirect, reqwest may send the password to the other server.
    let is_first = matches!(attempt.previous(), [first] if first != attempt.url());
    let is_followed = is_first && matches!(attempt.status().as_u16(), 307 | 308);
    if is_followed { attempt.follow() } else { attempt.stop() }
}

impl Client {
    /// Sends a request once.
    pub(super) async fn attempt(&mut self, node: NodeId, request: &Request) -> Event {
        self.is_denied = false;
        let Some(server) = self.book.get(node) else {
            return Event::Refused(format!("{node} is down"));
        };
        macro_rules! send {
            ($api:ident, $path:literal, $request:ident) => {{
                let error = |reason| $api::Response::Error { definite: true, reason };
                self.send_to_api(&server, $path, $request, error).await
            }};
        }
        match request {
            Request::Kv(request) => send!(kv, "kv", request),
            Request::Orders(request) => send!(orders, "orders", request),
            // A superset of the key-value API, with the same path.
            Request::Store(request) => send!(store, "kv", request),
            Request::Log(request) => send!(log, "log", request),
            Request::Queue(request) => send!(queue, "queue", request),
            Request::Events(request) => send!(events, "events", request),
            Request::Txn(request) => {
                let error = |reason| txn::Response::Refused { reason };
                self.send_to_api(&server, "txn", request, error).await
            }
            Request::Lock(_) | Request::Watch(_) => {
                Event::Refused("this API has no locks or watches".into())
            }
        }
    }

    /// Sends a request in one API. If the host could not parse it, the result is an answer like
    /// any other, built by `error`.
    async fn send_to_api<A: Serialize, B: DeserializeOwned + Into<Response>>(
        &mut self,
        server: &Server,
        api: &str,
        request: &A,
        error: impl FnOnce(String) -> B,
    ) -> Event {
        let mut sent = self.http.post(server.url(api)).json(request).send().await;
        // A redirect loses the password. If it led to another node, the URL of that one has it.
        let denied = sent.as_ref().ok().filter(|it| it.status() == StatusCode::UNAUTHORIZED);
        let other =
            denied.filter(|it| !server.serves(it.url())).and_then(|it| self.book.find(it.url()));
        if let Some(other) = other {
            sent = self.http.post(other.url(api)).json(request).send().await;
        }
        let (status, body) = match receive(sent).await {
            Ok(answer) => answer,
            Err(event) => return event,
        };
        self.is_denied = status == StatusCode::UNAUTHORIZED;
        let text = || String::from_utf8_lossy(&body).lines().next().unwrap_or("").to_owned();
        match status {
            StatusCode::OK => match serde_json::from_slice::<B>(&body) {
                Ok(response) => Event::Answered(response.into()),
                // The recovery checker recognizes these words.
                Err(error) => Event::Lost(format!("the answer is malformed: {error}")),
            },
            StatusCode::BAD_REQUEST => Event::Answered(error(text()).into()),
            _ if REFUSED.contains(&status.as_u16()) => {
                Event::Refused(format!("POST /{api} got {status}: {}", text()))
            }
            _ => Event::Lost(format!("POST /{api} got {status} instead of 200: {}", text())),
        }
    }
}

/// Returns the status and the body of the answer, or the reason why there is none.
#[expect(clippy::result_large_err, reason = "it is returned to the caller as it is")]
async fn receive(sent: reqwest::Result<reqwest::Response>) -> Result<(StatusCode, Vec<u8>), Event> {
    let response = sent.map_err(|error| {
        // If no connection was established, nothing was sent.
        let is_unsent = error.is_connect() || error.is_builder();
        let why = with_sources(&error);
        if is_unsent { Event::Refused(why) } else { Event::Lost(why) }
    })?;
    let status = response.status();
    let body = response.bytes().await.map_err(|error| Event::Lost(with_sources(&error)))?;
    Ok((status, body.into()))
}

/// Formats an error and its sources in one line.
pub fn with_sources(error: &dyn Error) -> String {
    let errors = std::iter::successors(Some(error), |&error| error.source());
    errors.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}
