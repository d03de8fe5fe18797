//! Run folders: `results/<target>-<workload>/<start>/`, and `results/latest`, a link to the
//! newest run.

use crate::plan::{Plan, Presentation};
use crate::usage::{file_error, usage_error};
use crate::world::external::file::TargetFile;
use anyhow::{Context, Result, bail, ensure};
use chrono::{DateTime, TimeDelta, Utc};
use quorate_checkers::verdict::{Valid, Verdict};
use quorate_targets::seed::Seed;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, BufWriter, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// The files of a run folder.
pub mod file {
    /// The plan: everything that decides the run.
    pub const PLAN: &str = "plan.json";
    /// The history.
    pub const HISTORY: &str = "history.jsonl";
    /// The verdict of the checkers.
    pub const VERDICT: &str = "verdict.json";
    /// The report, for people.
    pub const REPORT: &str = "report.html";
    /// The statuses that the nodes reported over time.
    pub const STATUS: &str = "status.jsonl";
    /// When the run began, by the clock of the machine. Simulated runs do not have it.
    pub const BEGAN: &str = "began.json";
    /// A limited number of the messages between the nodes.
    pub const MESSAGES: &str = "messages.jsonl";
    /// How many messages each link between nodes carried over time.
    pub const LINKS: &str = "links.jsonl";
    /// The latest events of a simulation, one per line.
    pub const TRACE: &str = "trace.txt";
    /// The shrunk plan of a failing simulation.
    pub const MINIMAL: &str = "minimal.plan.json";
    /// The folder of the run with the shrunk plan.
    pub const MINIMAL_RUN: &str = "minimal";
    /// A description of that run, event by event.
    pub const EVENTS: &str = "events.txt";
    /// The causes of the violation, if `quorate why` has looked for them.
    pub const WHY: &str = "why.json";
    /// The logs and data of the nodes, with one folder per node.
    pub const NODES: &str = "nodes";
}

/// The format of the start time, which is the name of a run folder.
pub(crate) const START: &str = "%Y%m%dT%H%M%S%.3fZ";

/// The verdict on a run, together with the run's folder and seed.
#[derive(Debug, serde::Serialize)]
pub struct VerdictFile<'a> {
    #[serde(flatten)]
    verdict: &'a Verdict,
    /// Absent in the files of simulated runs, so that they are the same each time.
    #[serde(skip_serializing_if = "Option::is_none")]
    folder: Option<&'a Path>,
    seed: Seed,
}

impl<'a> VerdictFile<'a> {
    /// Combines the verdict with the data of the run in `folder`.
    pub fn of(verdict: &'a Verdict, plan: &Plan, folder: &'a Path) -> VerdictFile<'a> {
        VerdictFile { verdict, folder: Some(folder), seed: plan.seed }
    }

    /// Writes `verdict.json`.
    pub fn write(self, plan: &Plan) -> Result<()> {
        let Some(folder) = self.folder else { return Ok(()) };
        let named = self.folder.filter(|_| !plan.is_simulated());
        write_json(&folder.join(file::VERDICT), &VerdictFile { folder: named, ..self })
    }
}

/// The parts of `verdict.json` that commands read back. The file may come from any version.
#[derive(Debug, Default, serde::Deserialize)]
pub(crate) struct StoredVerdict {
    valid: serde_json::Value,
    pub(crate) why: Option<String>,
    #[serde(default)]
    pub(crate) anomaly_types: Vec<String>,
    #[serde(default)]
    pub(crate) anomalies: Vec<StoredAnomaly>,
    #[serde(default)]
    checkers: serde_json::Value,
}

#[derive(Debug, Default, serde::Deserialize)]
#[serde(default)]
pub(crate) struct StoredAnomaly {
    #[serde(rename = "type")]
    pub(crate) kind: String,
    pub(crate) checker: String,
    pub(crate) explanation: String,
    pub(crate) ops: Vec<u32>,
}

impl StoredVerdict {
    /// Reads the verdict of the run in this folder, unless it is missing, damaged or a link.
    pub(crate) fn read(folder: &Path) -> Option<StoredVerdict> {
        let path = Some(folder.join(file::VERDICT)).filter(|path| !path.is_symlink())?;
        serde_json::from_str(&read(&path).ok()?).ok()
    }

    /// Counts the anomalies of transactions by type. `anomalies` lists only some of them.
    pub(crate) fn found(&self) -> BTreeMap<String, usize> {
        serde_json::from_value(self.checkers["transactions"]["found"].clone()).unwrap_or_default()
    }

    pub(crate) fn valid(&self) -> Valid {
        let known = self.valid.as_bool();
        known.map_or(Valid::Unknown, |is| if is { Valid::True } else { Valid::False })
    }

    pub(crate) fn operations(&self) -> Option<u64> {
        self.checkers["stats"]["total"]["count"].as_u64()
    }
}

/// The time of day at which the clock of a run was zero. It relates log lines to the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Began {
    /// The time of day.
    pub wall: DateTime<Utc>,
}

impl Began {
    /// Computes the beginning of a run that is `passed` nanoseconds old.
    pub fn before_now(passed: u64) -> Began {
        Began { wall: Utc::now() - TimeDelta::nanoseconds(passed as i64) }
    }

    /// Converts a time of day to nanoseconds since the run began; `None` for earlier times.
    pub fn since(&self, at: DateTime<Utc>) -> Option<u64> {
        (at - self.wall).num_nanoseconds().and_then(|passed| u64::try_from(passed).ok())
    }

    /// Reads the beginning of the run in this folder, if the file exists.
    pub fn read(folder: &Path) -> Result<Option<Began>> {
        let path = folder.join(file::BEGAN);
        let Some(text) = read_optional(&path)? else { return Ok(None) };
        serde_json::from_str(&text).map(Some).with_context(|| {
            format!("{} does not contain the start time of the run", path.display())
        })
    }
}

/// Creates the folder of a new run below `results/<name>`, checks that it is writable, and points
/// `latest` to it.
pub fn create(results: &Path, name: &str) -> Result<PathBuf> {
    let link = results.join("latest");
    let is_free = link.symlink_metadata().ok().is_none_or(|it| it.is_symlink());
    let why = format!("{} is not a link; move it, or choose other --results", link.display());
    ensure!(is_free, usage_error(why));
    // The name may come from a stranger's plan.
    let parent = results.join(name.replace('/', "-"));
    fs::create_dir_all(&parent).map_err(|error| {
        let what = format!("{}: cannot create {}", hint(results), parent.display());
        file_error(error, what)
    })?;
    let folder = new_folder(&parent).context(hint(results))?;
    let probe = folder.join(".probe");
    fs::File::create(&probe)
        .and_then(|mut file| file.write_all(&[0; 4096]).and_then(|()| file.sync_all()))
        .with_context(|| format!("cannot write to {}", folder.display()))
        .context(hint(results))?;
    fs::remove_file(&probe).with_context(|| format!("cannot remove {}", probe.display()))?;
    point_latest(results, &folder)?;
    Ok(folder)
}

fn hint(results: &Path) -> String {
    format!(
        "cannot write to the results folder {}; free some disk space, or choose another folder \
         with --results DIR",
        results.display()
    )
}

/// Creates a folder whose name is the current time. Two runs in the same millisecond get
/// different names.
fn new_folder(parent: &Path) -> Result<PathBuf> {
    const TRIES: u32 = 1000;
    for _ in 0..TRIES {
        let start = Utc::now().format(START).to_string();
        let folder = parent.join(start);
        match fs::create_dir(&folder) {
            Ok(()) => return Ok(folder),
            Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {
                std::thread::sleep(std::time::Duration::from_millis(1));
            }
            Err(error) => {
                return Err(error).with_context(|| format!("cannot create {}", folder.display()));
            }
        }
    }
    bail!("{} has a run for each of the last {TRIES} milliseconds", parent.display())
}

/// Replaces the link atomically, so that it stays valid if two runs start at once.
fn point_latest(results: &Path, folder: &Path) -> Result<()> {
    let link = results.join("latest");
    let draft = results.join(format!(".latest-{}", std::process::id()));
    let target = folder.strip_prefix(results).unwrap_or(folder);
    let _ = fs::remove_file(&draft);
    std::os::unix::fs::symlink(target, &draft)
        .and_then(|()| fs::rename(&draft, &link))
        .inspect_err(|_| drop(fs::remove_file(&draft)))
        .map_err(|it| file_error(it, format!("cannot make {} a link to the run", link.display())))
}

/// If the run that `latest` points to was deleted, points it to the newest run, or removes it.
pub fn repair_latest(results: &Path, newest: Option<&Path>) -> Result<()> {
    let link = results.join("latest");
    match newest {
        _ if link.exists() || !link.is_symlink() => Ok(()),
        Some(newest) => point_latest(results, newest),
        None => fs::remove_file(&link).with_context(|| format!("cannot remove {}", link.display())),
    }
}

/// The maximum size of a file that is read as a whole; only histories are longer.
const SMALL_MAX: u64 = 64 << 20;

/// Returns the paths in a folder, ordered by name.
pub fn list(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
    let mut paths: Vec<PathBuf> = entries.iter().map(fs::DirEntry::path).collect();
    paths.sort();
    Ok(paths)
}

/// Opens a file of a run. Fails for pipes and devices, which could block forever, because a run
/// folder may come from a stranger.
pub fn open(path: &Path) -> io::Result<fs::File> {
    let flags = nix::fcntl::OFlag::O_NONBLOCK.bits();
    let file = fs::OpenOptions::new().read(true).custom_flags(flags).open(path)?;
    if !file.metadata()?.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "not a regular file"));
    }
    Ok(file)
}

/// Reads a file of a run, such as the plan, but not its history.
pub fn read(path: &Path) -> io::Result<String> {
    let mut text = String::new();
    if open(path)?.take(SMALL_MAX + 1).read_to_string(&mut text)? as u64 > SMALL_MAX {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    Ok(text)
}

/// Reads a file that not every run has.
pub fn read_optional(path: &Path) -> Result<Option<String>> {
    let text = path.is_file().then(|| open(path).and_then(io::read_to_string));
    text.transpose().with_context(|| format!("cannot read {}", path.display()))
}

/// Parses the plan that was read from a path, and the target file as it was when the plan was made.
/// Errors name the path.
pub fn parse_plan(path: &Path, text: io::Result<String>) -> Result<Plan> {
    let blame = |why: String| usage_error(format!("{}: {why}", path.display()));
    let text = text.map_err(|error| blame(format!("cannot be read: {error}")))?;
    let mut plan: Plan =
        serde_json::from_str(&text).map_err(|error| blame(format!("not a plan: {error}")))?;
    if let Some(external) = &mut plan.external
        && let Ok(file) = TargetFile::parse(&external.file, Path::new(&plan.target))
    {
        external.presentation = Presentation::of(&file);
    }
    Ok(plan)
}

/// Reads a plan that is to be repeated.
pub fn read_plan(path: &Path) -> Result<Plan> {
    let plan = parse_plan(path, fs::read_to_string(path))?;
    let why = format!("the plan of an exercise hides its bug; repeat it with `{}`", plan.command);
    if plan.is_exercise() { Err(usage_error(why)) } else { Ok(plan) }
}

/// Checks whether a path is a run folder: a folder with a history.
pub fn is_run(path: &Path) -> bool {
    path.is_dir() && path.join(file::HISTORY).is_file()
}

/// Resolves links such as `latest`, so that messages name the run itself. A path below the current
/// directory is returned relative to it.
pub fn resolve(path: &Path) -> PathBuf {
    let Ok(full) = fs::canonicalize(path) else { return path.to_owned() };
    let here = std::env::current_dir().unwrap_or_default();
    let below = full.strip_prefix(&here).ok().filter(|_| full != here);
    below.unwrap_or(&full).to_owned()
}

/// Writes a value to a file of the run, as pretty-printed JSON.
pub fn write_json(path: &Path, value: &impl serde::Serialize) -> Result<()> {
    let text = serde_json::to_string_pretty(value)
        .with_context(|| format!("cannot express {} as JSON", path.display()))?;
    replace(path, |out| writeln!(out, "{text}"))
}

/// Writes values to a file of the run, as one line of JSON each.
pub fn write_lines(path: &Path, values: &[impl serde::Serialize]) -> Result<()> {
    replace(path, |out| {
        values.iter().try_for_each(|value| writeln!(out, "{}", serde_json::to_string(value)?))
    })
}

/// Writes text to a file of the run.
pub fn write_text(path: &Path, text: &impl std::fmt::Display) -> Result<()> {
    replace(path, |out| write!(out, "{text}"))
}

/// Reads a file of the run with one JSON value per line; returns nothing if the file does not
/// exist. Skips an incomplete last line, which a crashed run may leave. `what` describes a line
/// for error messages.
pub fn read_lines<T: DeserializeOwned>(path: &Path, what: &str) -> Result<Vec<T>> {
    let text = read_optional(path)?.unwrap_or_default();
    let mut values = Vec::new();
    for (at, line) in text.split_inclusive('\n').enumerate() {
        let place = || format!("{}, line {}: not {what}", path.display(), at + 1);
        match serde_json::from_str::<T>(line.trim_end()) {
            Err(_) if !line.ends_with('\n') => {}
            value => values.push(value.with_context(place)?),
        }
    }
    Ok(values)
}

/// Writes a file of the run atomically: it appears complete or not at all. A symbolic link at
/// `path` is replaced, not followed, because a run folder may come from a stranger.
pub fn replace(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<fs::File>) -> io::Result<()>,
) -> Result<()> {
    let (draft, file) = draft_beside(path)
        .with_context(|| format!("cannot create a temporary file next to {}", path.display()))?;
    let mut out = BufWriter::new(file);
    let written = write(&mut out).and_then(|()| out.flush());
    let written = written.and_then(|()| fs::rename(&draft, path));
    if written.is_err() {
        let _ = fs::remove_file(&draft);
    }
    written.with_context(|| format!("cannot write {}", path.display()))
}

/// Creates a file with a unique name beside `path`, which is to be renamed to `path`. `tempfile`
/// would make the path absolute, which fails below a folder that the user may not enter.
pub fn draft_beside(path: &Path) -> io::Result<(PathBuf, fs::File)> {
    path.file_name().ok_or(io::ErrorKind::IsADirectory)?;
    let draft = path.with_file_name(format!(".{:016x}.part", rand::random::<u64>()));
    fs::File::create_new(&draft).map(|file| (draft, file))
}
