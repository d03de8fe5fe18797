//! Checks a run again, and replaces its verdict and its report.

use super::{State, checked, problem};
use crate::checking::{Request, load};
use crate::report;
use crate::run::results::VerdictFile;
use anyhow::{Context, Result};
use axum::extract::Path as UrlPath;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use std::fs::{File, TryLockError};
use std::path::Path;

/// Checks a run, and then redirects to its row in the list.
pub(super) async fn check(state: State, UrlPath(path): UrlPath<String>) -> Response {
    let Some(folder) = state.root.run(&path) else {
        return problem(StatusCode::NOT_FOUND, "No such run in the results folder.");
    };
    if File::open(&folder).is_ok_and(|it| matches!(it.try_lock(), Err(TryLockError::WouldBlock))) {
        let what = "The run is in progress; check it when it has ended.";
        return problem(StatusCode::CONFLICT, what);
    }
    let row = Redirect::to(&format!("/#{}", crate::text::url(path.trim_end_matches('/'))));
    checked(&state, move || check_again(&folder).map(|()| row.into_response())).await
}

fn check_again(folder: &Path) -> Result<()> {
    let loaded = load::load_run(folder)?;
    let plan = loaded.plan.as_ref().context("the run has no readable plan.json")?;
    let verdict = loaded.check(&Request::of_plan(plan)?);
    VerdictFile::of(&verdict, plan, folder).write(plan)?;
    report::write(folder, plan, &loaded.history, &verdict)
}
