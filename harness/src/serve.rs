//! `quorate serve`: a web server for the runs in a results folder.
//!
//! It listens on a loopback address, and answers only requests that name this address, so that no
//! other website can reach it through its own host name, and that have its token, so that no other
//! user can read the runs. It reads nothing outside the results
//! folder. Its pages load only their own scripts and styles. The content of the folder is not
//! trusted: texts are escaped, files are served as plain text or as downloads, and reports run in
//! a sandbox without access to this server.

mod archive;
mod compare;
mod files;
mod follow;
mod guard;
mod history;
mod list;
mod live;
mod recheck;
mod runs;
mod stored;

use crate::usage::usage_error;
use anyhow::{Context, Result};
use axum::Router;
use axum::http::{StatusCode, header::CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use files::Root;
use guard::Guard;
use maud::{DOCTYPE, Html, html};
use runs::Index;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

/// The maximum number of pages that can follow a run at the same time.
const FOLLOWERS_MAX: usize = 16;

/// The state that all requests share.
struct Shared {
    root: Root,
    index: Index,
    /// Only one run is checked at a time.
    checks: Arc<Semaphore>,
    followers: Arc<Semaphore>,
}

type State = axum::extract::State<Arc<Shared>>;

/// A server that is listening but not serving yet.
#[derive(Debug)]
pub struct Server {
    listener: TcpListener,
    router: Router,
    url: String,
}

impl Server {
    /// Starts listening. Fails if the address is not a loopback address, or if the folder cannot
    /// be read.
    pub async fn bind(results: &Path, address: SocketAddr) -> Result<Server> {
        anyhow::ensure!(address.ip().is_loopback(), "{address} is not a loopback address");
        let shared = Shared {
            root: Root::open(results)?,
            index: Index::default(),
            checks: Arc::new(Semaphore::new(1)),
            followers: Arc::new(Semaphore::new(FOLLOWERS_MAX)),
        };
        let taken =
            |why| usage_error(format!("cannot listen on {address}; name another --port: {why}"));
        let listener = TcpListener::bind(address).await.map_err(taken)?;
        let address = listener.local_addr().context("the listener has no address")?;
        let guard = Guard::of(address);
        let url = format!("http://{address}/?token={}", guard.token());
        Ok(Server { listener, router: router(Arc::new(shared), guard), url })
    }

    /// Returns the URL to open, which contains the token.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Serves until the process ends.
    pub async fn run(self) -> Result<()> {
        axum::serve(self.listener, self.router).await.context("the server failed")
    }
}

fn router(shared: Arc<Shared>, guard: Guard) -> Router {
    let asset = |kind: &'static str, text: &'static str| get(([(CONTENT_TYPE, kind)], text));
    Router::new()
        .route("/", get(list::page))
        .route("/live", get(live::page))
        .route("/live/events", get(live::events))
        .route("/runs/{*path}", get(files::file))
        .route("/zip/{*path}", get(archive::zip))
        .route("/compare", get(compare::compare))
        .route("/check/{*path}", post(recheck::check))
        .route("/assets/serve.css", asset("text/css", STYLE))
        .route("/assets/list.js", asset("text/javascript", LIST))
        .route("/assets/live.js", asset("text/javascript", LIVE))
        .fallback(|| async { problem(StatusCode::NOT_FOUND, "There is no such page.") })
        .with_state(shared)
        .layer(axum::middleware::from_fn_with_state(guard, guard::check))
}

const STYLE: &str = concat!(
    include_str!("../assets/report/colours.css"),
    include_str!("../assets/serve/serve.css")
);
const LIST: &str = include_str!("../assets/serve/list.js");
const LIVE: &str = include_str!("../assets/serve/live.js");

/// Answers with the result of a check, unless another one is in progress.
async fn checked(
    state: &State,
    check: impl FnOnce() -> Result<Response> + Send + 'static,
) -> Response {
    let Ok(permit) = Arc::clone(&state.checks).try_acquire_owned() else {
        return problem(StatusCode::CONFLICT, "Other runs are being checked; try again later.");
    };
    blocking(move || {
        let _permit = permit;
        check()
    })
    .await
}

/// Answers with the result of a function that blocks its thread.
async fn blocking(answer: impl FnOnce() -> Result<Response> + Send + 'static) -> Response {
    let answer = tokio::task::spawn_blocking(answer).await;
    answer.context("the request failed unexpectedly").flatten().unwrap_or_else(|error| {
        problem(StatusCode::INTERNAL_SERVER_ERROR, &crate::text::visible(&format!("{error:#}")))
    })
}

/// Renders a page of this server.
fn page(title: &str, script: Option<&str>, body: &Html) -> Response {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) " · Quorate" }
                link rel="icon" href="data:,";
                link rel="stylesheet" href="/assets/serve.css";
                @if let Some(script) = script { script src={ "/assets/" (script) } defer {} }
            }
            body { (body) }
        }
    };
    axum::response::Html(page.into_string()).into_response()
}

/// Renders an error page.
fn problem(status: StatusCode, what: &str) -> Response {
    let body = html! {
        main.problem {
            h1 { (status.as_u16()) " " (status.canonical_reason().unwrap_or("")) }
            p { (what) }
            p { a href="/" { "All runs" } }
        }
    };
    (status, page("Error", None, &body)).into_response()
}
