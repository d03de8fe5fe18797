//! The page of the live run, updated with server-sent events.

use super::follow::{Follower, RunState};
use super::{Shared, State, page as whole_page, problem};
use crate::run::results;
use axum::http::StatusCode;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use maud::html;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

/// The time between two updates.
const UPDATE_INTERVAL: Duration = Duration::from_millis(250);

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

/// A page that follows the latest run, and switches when a new run begins.
struct LatestRun {
    shared: Arc<Shared>,
    follower: Option<Follower>,
    _permit: OwnedSemaphorePermit,
}

impl LatestRun {
    /// Returns the state of the latest run, or `None` if there is none.
    fn read_latest(&mut self) -> Option<RunState> {
        let root = self.shared.root.path();
        let latest = root.join("latest").canonicalize().ok();
        let latest = latest.filter(|run| run.starts_with(root) && results::is_run(run))?;
        if self.follower.as_ref().is_none_or(|follower| follower.folder != latest) {
            self.follower = Some(Follower::new(root, latest));
        }
        self.follower.as_mut().map(Follower::advance)
    }
}

/// Sends an event whenever the state changes.
pub(super) async fn events(state: State) -> Response {
    let Ok(permit) = Arc::clone(&state.followers).try_acquire_owned() else {
        let what = "Too many pages are already following a run.";
        return problem(StatusCode::SERVICE_UNAVAILABLE, what);
    };
    let latest = LatestRun { shared: Arc::clone(&state), follower: None, _permit: permit };
    let events = stream::unfold((latest, None), |(latest, last)| next(latest, last));
    Sse::new(events).keep_alive(KeepAlive::default()).into_response()
}

type Step = (Result<Event, Infallible>, (LatestRun, Option<RunState>));

/// Waits for the next change of the state.
async fn next(mut latest: LatestRun, last: Option<RunState>) -> Option<Step> {
    let mut first = last.is_none();
    loop {
        if !first {
            tokio::time::sleep(UPDATE_INTERVAL).await;
        }
        first = false;
        let latest_state = tokio::task::spawn_blocking(move || {
            let state = latest.read_latest();
            (latest, state)
        });
        let state;
        (latest, state) = latest_state.await.ok()?;
        if state.is_some() && state != last {
            let event = Event::default().json_data(&state).ok()?;
            return Some((Ok(event), (latest, state)));
        }
    }
}
