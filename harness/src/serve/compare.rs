//! Compares several runs: `/compare?run=A&run=B` shows the page of `quorate compare`.

use super::{State, checked, problem};
use crate::checking::compare::column::Column;
use crate::checking::compare::{Comparison, page};
use crate::checking::load;
use crate::text;
use anyhow::Result;
use axum::extract::RawQuery;
use axum::http::{StatusCode, header};
use axum::response::{Html, IntoResponse, Response};
use std::path::PathBuf;
use std::time::Duration;

/// The maximum number of runs to compare.
const RUNS_MAX: usize = 12;
/// The time limit for each run; models that are still undecided are shown as unknown.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Compares the runs that the query names.
pub(super) async fn compare(state: State, RawQuery(query): RawQuery) -> Response {
    let parts = query.as_deref().unwrap_or_default().split('&');
    let named: Vec<_> =
        parts.filter_map(|it| it.strip_prefix("run=")).map(text::from_url).collect();
    let found: Option<Vec<PathBuf>> = named.iter().map(|path| state.root.run(path)).collect();
    let Some(folders) = found.filter(|folders| (2..=RUNS_MAX).contains(&folders.len())) else {
        let what = format!("Select 2 to {RUNS_MAX} runs from the results folder.");
        return problem(StatusCode::BAD_REQUEST, &what);
    };
    let column = |(name, folder): (String, PathBuf)| {
        Ok(Column::of(text::label(&name), name, &load::load_run(&folder)?.history, TIMEOUT))
    };
    let compare = move || {
        let columns = named.into_iter().zip(folders).map(column).collect::<Result<_>>()?;
        let page = Html(page::render(&Comparison::of(columns)));
        Ok(([(header::CONTENT_SECURITY_POLICY, POLICY)], page).into_response())
    };
    checked(&state, compare).await
}

/// The page has an embedded style sheet and no scripts.
const POLICY: &str = "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data:; \
                      frame-ancestors 'none'";
