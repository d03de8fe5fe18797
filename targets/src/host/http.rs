//! The HTTP API of a node for clients.
//!
//! It serves `POST /{api}` for each API of the target, `GET /status`, and `GET /` with a help
//! text. `POST /clock` injects a clock fault; only the test harness uses it.

use super::clock::SharedClock;
use super::database::{Database, Parser};
use super::inbox::{InboxItem, REQUESTS_MAX};
use crate::clock_fault::ClockFault;
use crate::erased::Payload;
use crate::node::NodeId;
use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::serve::ListenerExt;
use axum::{Router, middleware};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, mpsc, oneshot};

/// The maximum nesting of arrays and objects in a request. The JSON parser accepts 128 levels, and
/// messages and journal records add some of their own.
const NESTING_MAX: usize = 96;
/// The beginning of the names that the JSON parser treats specially. A journal with one could not
/// be read again.
const RESERVED: &str = "$serde_json::private::";

struct ServerState {
    inbox: mpsc::Sender<InboxItem>,
    waiting: Semaphore,
    clock: SharedClock,
    parse: Parser,
    help: String,
}

/// Refuses requests without the `authorization` header `needed`; `None` if they need none.
async fn authorize(State(needed): State<Option<String>>, request: Request, next: Next) -> Response {
    let given = request.headers().get(header::AUTHORIZATION).map(HeaderValue::as_bytes);
    if needed.is_some_and(|needed| Some(needed.as_bytes()) != given) {
        let why = "this node only serves the run that started it\n";
        return (StatusCode::UNAUTHORIZED, why).into_response();
    }
    next.run(request).await
}

pub(super) fn router(
    database: &Database,
    help: String,
    authorization: Option<String>,
    inbox: mpsc::Sender<InboxItem>,
    clock: SharedClock,
) -> Router {
    let (waiting, parse) = (Semaphore::new(REQUESTS_MAX), database.request);
    let apis = database.apis.iter();
    apis.fold(Router::new(), |router, api| router.route(&format!("/{api}"), post(request)))
        .route("/status", get(status))
        .route("/clock", post(clock_fault))
        .route("/", get(help.clone()))
        .fallback((StatusCode::NOT_FOUND, help.clone()))
        .with_state(Arc::new(ServerState { inbox, waiting, clock, parse, help }))
        .layer(middleware::from_fn_with_state(authorization, authorize))
}

/// Serves clients. Returns only if the listener itself fails.
pub(super) async fn serve(listener: TcpListener, router: Router) {
    let listener = listener.tap_io(|stream| {
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!("cannot set TCP_NODELAY on a client's connection: {error}");
        }
    });
    if let Err(error) = axum::serve(listener, router).await {
        tracing::error!("stopped serving clients: {error}");
    }
}

/// Passes a request to the node and waits for the response, as long as the client does.
async fn request(State(server): State<Arc<ServerState>>, body: Bytes) -> Response {
    let invalid =
        |why: String| (StatusCode::BAD_REQUEST, format!("invalid request: {why}")).into_response();
    if nesting(&body) > NESTING_MAX {
        return invalid(format!("more than {NESTING_MAX} levels of nesting\n"));
    }
    if has_reserved_name(&body) {
        return invalid(format!("no text may begin with {RESERVED}\n"));
    }
    let request = match (server.parse)(&body) {
        Ok(request) => request,
        Err(error) => return invalid(format!("{error}\n\n{}", server.help)),
    };
    let Ok(_permit) = server.waiting.try_acquire() else {
        let text = format!("too many pending requests ({REQUESTS_MAX})\n");
        return (StatusCode::TOO_MANY_REQUESTS, text).into_response();
    };
    let (reply, answer) = oneshot::channel();
    pass_to_node(&server, InboxItem::Request { request, reply }, answer).await
}

/// Checks whether a JSON text has a [`RESERVED`] name, even with escapes.
fn has_reserved_name(json: &[u8]) -> bool {
    let quotes = json.iter().enumerate().filter(|(at, byte)| {
        **byte == b'"'
            && !json[..*at].ends_with(b"\\")
            && matches!(json.get(at + 1), Some(b'$' | b'\\'))
    });
    let text = |at: usize| serde_json::Deserializer::from_slice(&json[at..]).into_iter().next();
    quotes.filter_map(|(at, _)| text(at)?.ok()).any(|text: String| text.starts_with(RESERVED))
}

/// Returns how deeply arrays and objects are nested in a JSON text.
fn nesting(json: &[u8]) -> usize {
    let (mut depth, mut deepest) = (0_usize, 0);
    let (mut in_string, mut is_escaped) = (false, false);
    for byte in json {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => in_string = !in_string,
            _ if in_string => {}
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        deepest = deepest.max(depth);
    }
    deepest
}

async fn status(State(server): State<Arc<ServerState>>) -> Response {
    let (reply, answer) = oneshot::channel();
    pass_to_node(&server, InboxItem::Status(reply), answer).await
}

async fn clock_fault(State(server): State<Arc<ServerState>>, body: Bytes) -> Response {
    match serde_json::from_slice::<ClockFault>(&body) {
        Ok(fault) => {
            tracing::info!("clock fault: {fault:?}");
            server.clock.apply(fault);
            StatusCode::NO_CONTENT.into_response()
        }
        Err(error) => {
            (StatusCode::BAD_REQUEST, format!("invalid clock fault: {error}\n")).into_response()
        }
    }
}

async fn pass_to_node(
    server: &ServerState,
    item: InboxItem,
    answer: oneshot::Receiver<Payload>,
) -> Response {
    // If the node stops, the item is dropped, and the outcome of the request is unknown.
    drop(server.inbox.send(item).await);
    match answer.await.map(|answer| answer.to_json()) {
        Ok(Ok(json)) => ([(header::CONTENT_TYPE, "application/json")], json).into_response(),
        Ok(Err(error)) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response(),
        Err(_) => (StatusCode::INTERNAL_SERVER_ERROR, "the node has stopped\n").into_response(),
    }
}

pub(super) fn help(id: NodeId, apis: &[&str], addr: SocketAddr) -> String {
    let example = |api: &str| match api {
        "kv" => r#"{"op":"write","key":"k1","value":1}"#,
        "orders" => r#"{"op":"read","order":"o1"}"#,
        "txn" => r#"{"op":"txn","ops":[["append","k2",1],["r","k2",null]]}"#,
        _ => "{...}",
    };
    let lines =
        apis.iter().map(|api| format!("  curl -d '{}' http://{addr}/{api}\n", example(api)));
    format!(
        "This is node {id}. Its APIs use JSON:\n\n{}  curl http://{addr}/status\n",
        lines.collect::<String>()
    )
}

#[cfg(test)]
mod tests {
    use super::nesting;

    #[test]
    fn brackets_in_strings_do_not_count_as_nesting() {
        for (json, depth) in [("1", 0), ("[[],{}]", 2), (r#"["[[",{"]":["\"[",[1]]}]"#, 4)] {
            assert_eq!(nesting(json.as_bytes()), depth, "{json}");
        }
    }
}
