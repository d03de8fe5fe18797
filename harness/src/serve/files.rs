//! Serves files from the results folder.

use super::{State, blocking, history, problem};
use crate::run::results;
use anyhow::{Context, Result};
use axum::body::Body;
use axum::extract::{Path as UrlPath, RawQuery};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use std::path::{Path, PathBuf};
use tokio::fs::File;
use tokio_util::io::ReaderStream;

/// The policy for reports: their own scripts may run, but with an origin that is not this
/// server's.
const REPORT_POLICY: &str = "sandbox allow-scripts allow-downloads; default-src 'none'; \
                             script-src 'unsafe-inline'; style-src 'unsafe-inline'; \
                             img-src data:; base-uri 'none'; form-action 'none'; \
                             frame-ancestors 'none'";
/// The policy for all other files, which allows nothing.
const FILE_POLICY: &str = "sandbox; default-src 'none'; frame-ancestors 'none'";

/// The maximum depth of folders in a run, including those in the data of its nodes.
pub(super) const DEPTH_MAX: usize = 64;

/// The results folder. Nothing outside it is ever opened.
#[derive(Debug)]
pub(super) struct Root(PathBuf);

impl Root {
    pub(super) fn open(results: &Path) -> Result<Root> {
        let message = || format!("cannot open the results folder {}", results.display());
        Ok(Root(results.canonicalize().with_context(message)?))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    /// Returns the file or folder at this path. Returns `None` if it does not exist, or if it is
    /// outside the results folder because of its name or a link.
    pub(super) fn find(&self, path: &str) -> Option<PathBuf> {
        let plain = |name: &str| !["", ".", ".."].contains(&name) && !name.contains(['\\', '\0']);
        let path = path.strip_suffix('/').unwrap_or(path);
        if !path.split('/').all(plain) {
            return None;
        }
        let full = self.0.join(path).canonicalize().ok()?;
        (full.starts_with(&self.0) && full != self.0).then_some(full)
    }

    /// Returns the run at this path, unless it contains a link that leads outside the results
    /// folder. Checking a run reads its files and writes new ones, so links are a risk.
    pub(super) fn run(&self, path: &str) -> Option<PathBuf> {
        let folder = self.find(path).filter(|folder| results::is_run(folder))?;
        self.is_contained(&folder, &folder, 0).then_some(folder)
    }

    /// Checks whether all links in a folder of a run stay inside the results folder. Those to
    /// folders must stay inside the run, because the links in other folders are not checked.
    fn is_contained(&self, run: &Path, folder: &Path, depth: usize) -> bool {
        let stays = |full: PathBuf| full.starts_with(if full.is_dir() { run } else { &self.0 });
        let is_inside = |entry: std::fs::DirEntry| match entry.file_type() {
            Ok(kind) if kind.is_symlink() => entry.path().canonicalize().is_ok_and(stays),
            Ok(kind) => !kind.is_dir() || self.is_contained(run, &entry.path(), depth + 1),
            Err(_) => false,
        };
        let Ok(mut entries) = std::fs::read_dir(folder) else { return false };
        depth < DEPTH_MAX && entries.all(|entry| entry.is_ok_and(is_inside))
    }
}

/// Serves a file of a run. A folder is redirected to its report, and a history with a query is
/// shown page by page.
pub(super) async fn file(
    state: State,
    UrlPath(path): UrlPath<String>,
    RawQuery(query): RawQuery,
) -> Response {
    let missing = || problem(StatusCode::NOT_FOUND, "No such file in the results folder.");
    let Some(full) = state.root.find(&path) else { return missing() };
    if full.is_dir() {
        let report = format!("{}/{}", path.trim_end_matches('/'), results::file::REPORT);
        let redirect = Redirect::to(&format!("/runs/{}", crate::text::url(&report)));
        return state.root.find(&report).map_or_else(missing, |_| redirect.into_response());
    }
    match query.filter(|_| full.ends_with(results::file::HISTORY)) {
        Some(query) => blocking(move || history::page(&full, &path, &query)).await,
        None => blocking(move || open(&full)).await,
    }
}

fn open(path: &Path) -> Result<Response> {
    let message = || format!("cannot read {}", path.display());
    let file = File::from_std(results::open(path).with_context(message)?);
    let (kind, policy) = kind(path);
    let headers = [(header::CONTENT_TYPE, kind), (header::CONTENT_SECURITY_POLICY, policy)];
    Ok((headers, Body::from_stream(ReaderStream::new(file))).into_response())
}

/// Returns the content type and the policy for a file name. Only `.html` files are served as
/// HTML.
fn kind(path: &Path) -> (&'static str, &'static str) {
    let extension = path.extension().and_then(|e| e.to_str()).unwrap_or_default();
    match extension {
        "html" => ("text/html; charset=utf-8", REPORT_POLICY),
        "json" | "jsonl" | "log" | "txt" | "edn" | "md" => {
            ("text/plain; charset=utf-8", FILE_POLICY)
        }
        _ => ("application/octet-stream", FILE_POLICY),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_outside_the_results_folder_are_not_found() {
        let folder = tempfile::tempdir().unwrap();
        let results = folder.path().join("results");
        std::fs::create_dir_all(results.join("a/b")).unwrap();
        std::fs::write(results.join("a/b/plan.json"), "{}").unwrap();
        std::fs::write(folder.path().join("secret"), "s").unwrap();
        std::os::unix::fs::symlink("../../secret", results.join("a/link")).unwrap();
        std::os::unix::fs::symlink("a/b", results.join("latest")).unwrap();
        let root = Root::open(&results).unwrap();
        for inside in ["a/b/plan.json", "a/b", "a/b/", "latest/plan.json"] {
            assert!(root.find(inside).is_some(), "{inside}");
        }
        let escaping = ["..", "../secret", "a/../../secret", "a/link", "/etc/passwd"];
        let malformed = ["", "/", ".", "a//b", "a\\b", "a/b/\0"];
        for outside in escaping.into_iter().chain(malformed) {
            assert_eq!(root.find(outside), None, "{outside:?}");
        }
        std::fs::write(results.join("a/b/history.jsonl"), "").unwrap();
        assert!(root.run("a/b").is_some());
        std::os::unix::fs::symlink("..", results.join("a/b/nodes")).unwrap();
        assert_eq!(root.run("a/b"), None, "nodes/link leads outside");
    }
}
