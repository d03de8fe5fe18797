//! Lists the runs in a results folder.
//!
//! The data in a row comes from `plan.json`, `verdict.json` and the end of `history.jsonl`. Rows
//! are cached until one of the run's files changes, so each of thousands of runs is read only
//! once.

use super::stored;
use crate::run::disk;
use crate::run::results::{self, StoredVerdict, file};
use crate::sync::locked;
use quorate_checkers::verdict::Valid;
use rayon::prelude::*;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

/// The maximum depth of runs: `examples/<target>-<workload>/<start>/minimal`.
const DEPTH_MAX: usize = 5;
/// The maximum number of runs in the list.
const RUNS_MAX: usize = 50_000;

/// A run in the list.
#[derive(Debug, Default)]
pub(super) struct Row {
    /// The path in the results folder, with `/` between the parts.
    pub(super) path: String,
    pub(super) plan: PlanFields,
    /// Whether the plan is missing or cannot be read.
    pub(super) broken: bool,
    /// `None` if the run is still in progress, or if it crashed.
    pub(super) verdict: Option<Valid>,
    pub(super) anomalies: Vec<String>,
    /// The duration of the history in nanoseconds.
    pub(super) duration: Option<u64>,
    pub(super) operations: Option<u64>,
    /// The space that the run takes on the disk.
    pub(super) bytes: u64,
    pub(super) report: bool,
}

/// The modification time and the size of each file on which a row depends, and of the folder.
type Stamp = [Option<(SystemTime, u64)>; 5];

/// The cached rows.
#[derive(Debug, Default)]
pub(super) struct Index(Mutex<BTreeMap<PathBuf, (Stamp, Arc<Row>)>>);

impl Index {
    /// Returns all runs, the newest first. Reads only the runs that changed.
    pub(super) fn rows(&self, root: &Path) -> io::Result<Vec<Arc<Row>>> {
        let mut folders = Vec::new();
        walk(root, 0, &mut folders)?;
        let mut known = locked(&self.0);
        let current = |folder: &PathBuf| {
            let stamp = stamp(folder);
            let cached = known.get(folder).filter(|(old, _)| *old == stamp).cloned();
            (folder.clone(), cached.unwrap_or_else(|| (stamp, Arc::new(row(root, folder)))))
        };
        *known = folders.par_iter().map(current).collect();
        let mut rows: Vec<Arc<Row>> = known.values().map(|(_, row)| Arc::clone(row)).collect();
        rows.sort_by(|a, b| start(&b.path).cmp(start(&a.path)).then(a.path.cmp(&b.path)));
        Ok(rows)
    }
}

/// Returns the part of a run's path that states when it began. A shrunk run has that of the
/// original run.
pub(super) fn start(path: &str) -> &str {
    let mut parts = path.rsplit('/');
    let last = parts.next().unwrap_or(path);
    if last == file::MINIMAL_RUN { parts.next().unwrap_or(last) } else { last }
}

/// Finds run folders. Links are not followed, because `latest` would count as another run.
fn walk(folder: &Path, depth: usize, found: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if !entry.file_type()?.is_dir() || found.len() >= RUNS_MAX {
            continue;
        }
        let path = entry.path();
        if results::is_run(&path) {
            found.extend(stored::path(&path, file::MINIMAL_RUN).filter(|run| results::is_run(run)));
            found.push(path);
        } else if depth < DEPTH_MAX {
            // Ignore folders that cannot be read.
            let _ = walk(&path, depth + 1, found);
        }
    }
    Ok(())
}

fn stamp(folder: &Path) -> Stamp {
    [file::PLAN, file::VERDICT, file::REPORT, file::HISTORY, "."].map(|name| {
        let data = fs::metadata(folder.join(name)).ok()?;
        Some((data.modified().ok()?, data.len()))
    })
}

/// The fields of a plan that the list needs. All are optional, because any version may have written
/// the plan.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PlanFields {
    pub(super) target: String,
    pub(super) workload: String,
    pub(super) nemesis: Vec<String>,
    pub(super) bugs: Vec<String>,
    pub(super) seed: Option<u64>,
    pub(super) conditions: Option<IgnoredAny>,
}

/// Reads a run. Fields that cannot be read are omitted.
fn row(root: &Path, folder: &Path) -> Row {
    #[derive(Deserialize)]
    struct EventTime {
        time: u64,
    }
    let (plan, verdict) = (stored::json(folder, file::PLAN), StoredVerdict::read(folder));
    Row {
        path: folder.strip_prefix(root).unwrap_or(folder).to_string_lossy().into_owned(),
        broken: plan.is_none(),
        plan: plan.unwrap_or_default(),
        verdict: verdict.as_ref().map(StoredVerdict::valid),
        operations: verdict.as_ref().and_then(StoredVerdict::operations),
        anomalies: verdict.map_or_default(|verdict| verdict.anomaly_types),
        duration: stored::last_line(folder, file::HISTORY).map(|EventTime { time }| time),
        bytes: disk::size(folder),
        report: folder.join(file::REPORT).is_file(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_describe_the_runs_and_are_updated_after_changes() {
        let root = tempfile::tempdir().unwrap();
        let run = root.path().join("kv-register/20260101T000000.000Z");
        fs::create_dir_all(&run).unwrap();
        let event = r#"{"index":0,"time":7,"process":0,"type":"invoke","f":"read","value":null}"#;
        fs::write(run.join(file::HISTORY), format!("{event}\n{{\"index\":1,\"ti")).unwrap();
        std::os::unix::fs::symlink(&run, root.path().join("latest")).unwrap();
        let index = Index::default();
        let rows = index.rows(root.path()).unwrap();
        assert_eq!(rows.len(), 1, "a link is not a run: {rows:?}");
        assert_eq!(rows[0].path, "kv-register/20260101T000000.000Z");
        assert_eq!((rows[0].duration, rows[0].verdict), (Some(7), None));
        let verdict = r#"{"valid":"unknown","anomaly_types":["a"],"checkers":{"stats":{"valid":true,"total":{"count":3}}},"anomalies":[{}]}"#;
        fs::write(run.join(file::VERDICT), verdict).unwrap();
        let rows = index.rows(root.path()).unwrap();
        assert_eq!((rows[0].verdict, rows[0].operations), (Some(Valid::Unknown), Some(3)));
        assert_eq!(rows[0].anomalies, ["a"]);
        assert!(rows[0].broken, "there is no plan");
        fs::write(run.join(file::PLAN), "{\"target\":\"kv\"}").unwrap();
        let rows = index.rows(root.path()).unwrap();
        assert_eq!((rows[0].broken, rows[0].plan.target.as_str()), (false, "kv"));
        fs::rename(run.join(file::PLAN), root.path().join("secret")).unwrap();
        std::os::unix::fs::symlink(root.path().join("secret"), run.join(file::PLAN)).unwrap();
        assert!(row(root.path(), &run).broken, "links are not followed");
    }

    #[test]
    fn a_shrunk_run_has_the_start_time_of_the_original() {
        assert_eq!(start("a-b/20260101T000000.000Z/minimal"), "20260101T000000.000Z");
        assert_eq!(start("a-b/20260101T000000.000Z"), "20260101T000000.000Z");
    }
}
