//! The page of the live run, updated with server-sent events.

use super::follow::{Follower, RunState, UPDATE_INTERVAL};
use super::{State, page as whole_page, problem};
use crate::run::results;
use axum::http::StatusCode;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use maud::html;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::mpsc;

/// The figures on the page: the fields of [`RunState`] with their labels.
const FIGURES: [(&str, &str); 11] = [
    ("seconds", "time"),
    ("invoked", "operations"),
    ("ok", "ok"),
    ("fail", "fail"),
    ("info", "info"),
    ("rate", "rate"),
    ("median_ms", "median"),
    ("worst_ms", "longest"),
    ("leader", "leader"),
    ("faults", "active faults"),
    ("verdict", "verdict"),
];

/// Renders the page, which the scripts fill.
pub(super) async fn page() -> Response {
    let body = html! {
        header.bar {
            h1 { "Live" span.of id="state" aria-live="polite" { "waiting" } }
            nav { a href="/" { "All runs" } }
        }
        main.live {
            p id="run" { "The latest run appears here as soon as there is one." }
            dl.figures {
                @for (field, name) in FIGURES { div { dt { (name) } dd id={ "figure-" (field) } { "–" } } }
            }
            figure {
                figcaption { "Rate and mean latency from the run's beginning; shaded while a fault was active" }
                canvas id="chart" height="220" role="img" aria-label="rate and latency over time" {}
            }
            noscript { p { "This page requires JavaScript." } }
        }
    };
    whole_page("Live", Some("live.js"), &body)
}

/// Returns the state of the latest run, or `None` if there is none. A new run gets a new follower.
fn read_latest(root: &Path, follower: &mut Option<Follower>) -> Option<RunState> {
    let latest = root.join("latest").canonicalize().ok();
    let latest = latest.filter(|run| run.starts_with(root) && results::is_run(run))?;
    follower.take_if(|follower| follower.folder != latest);
    Some(follower.get_or_insert_with(|| Follower::new(root, latest)).advance())
}

/// Sends an event whenever the state changes.
pub(super) async fn events(state: State) -> Response {
    let Ok(permit) = Arc::clone(&state.followers).try_acquire_owned() else {
        let what = "Too many pages are already following a run.";
        return problem(StatusCode::SERVICE_UNAVAILABLE, what);
    };
    let (send, mut receive) = mpsc::channel(1);
    tokio::task::spawn_blocking(move || {
        let (_permit, mut follower, mut last) = (permit, None, None);
        // The channel closes with the page.
        while !send.is_closed() {
            let latest = read_latest(state.root.path(), &mut follower);
            if latest.is_some() && latest != last {
                let _ = send.blocking_send(Event::default().json_data(&latest));
                last = latest;
            }
            std::thread::sleep(UPDATE_INTERVAL);
        }
    });
    let events = stream::poll_fn(move |context| receive.poll_recv(context));
    Sse::new(events).keep_alive(KeepAlive::default()).into_response()
}
