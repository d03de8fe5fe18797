//! Splits a hunt into shards for many machines, and merges their results.
//!
//! Shard K of N makes the runs K, K + N, K + 2N and so on. Ranges of seeds would work too, but not
//! for a hunt that only has a time limit. Shards do not talk to each other: each writes a
//! [`Record`], and [`merge`] adds them up.

use super::{Options, Tally};
use crate::run::results;
use crate::terminal::output;
use crate::usage::{file_error, usage_error};
use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fmt};

/// The maximum number of shards, which is that of an indexed job of Kubernetes.
const SHARDS_MAX: u64 = 100_000;

/// One of the parts of a hunt, written `K/N` with K from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Shard {
    /// The place of this shard, from 0.
    index: u64,
    /// The number of shards.
    count: u64,
}

impl Shard {
    /// The shard that makes all runs.
    pub const WHOLE: Shard = Shard { index: 0, count: 1 };

    fn new(index: u64, count: u64) -> Option<Shard> {
        (index < count && count <= SHARDS_MAX).then_some(Shard { index, count })
    }

    /// Returns the shard of this task in an array job of Slurm or an indexed job of Kubernetes.
    pub fn from_environment() -> Result<Option<Shard>> {
        let number = |name: &str| env::var(name).ok()?.parse::<u64>().ok();
        let (shard, hint) = if let Some(id) = number("SLURM_ARRAY_TASK_ID") {
            let task = |name: &str| number(&format!("SLURM_ARRAY_TASK_{name}"));
            let shard = || {
                let index = id.checked_sub(task("MIN")?)? / task("STEP").unwrap_or(1).max(1);
                Shard::new(index, task("COUNT")?)
            };
            (shard(), "use a range such as --array=1-8")
        } else if let Some(index) = number("JOB_COMPLETION_INDEX") {
            // Kubernetes does not give a pod the number of completions.
            let shard = number("QUORATE_SHARDS").and_then(|count| Shard::new(index, count));
            (shard, "set QUORATE_SHARDS to the number of completions")
        } else {
            return Ok(None);
        };
        let why = format!("cannot find the shard of this job: {hint}, or pass --shard K/N");
        shard.map(Some).ok_or_else(|| usage_error(why))
    }

    /// Returns the number in the whole hunt of a run of this shard. Both count from 0.
    pub(super) fn number(self, run: u64) -> u64 {
        self.index + run * self.count
    }

    /// Returns how many runs of the whole hunt belong to this shard.
    pub fn share(self, runs: u64) -> u64 {
        runs.saturating_sub(self.index).div_ceil(self.count)
    }
}

impl TryFrom<String> for Shard {
    type Error = String;

    fn try_from(text: String) -> Result<Shard, String> {
        let shard = text.split_once('/').and_then(|(place, count)| {
            Shard::new(place.parse::<u64>().ok()?.checked_sub(1)?, count.parse().ok()?)
        });
        shard.ok_or_else(|| format!("a shard is K/N, with 1 <= K <= N <= {SHARDS_MAX}"))
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index + 1, self.count)
    }
}

impl From<Shard> for String {
    fn from(shard: Shard) -> String {
        shard.to_string()
    }
}

/// The results of one shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct Record {
    /// Which shard this is.
    pub part: Shard,
    /// Everything that decides the hunt, except for the version; the same in all of its shards.
    hunt: String,
    /// The version of Quorate.
    version: String,
    /// Whether the shard ran to its end.
    pub is_complete: bool,
    /// How long the shard ran.
    pub took: Duration,
    /// What the shard found.
    pub tally: Tally,
}

/// The file of a shard. Its output with `--format json` has this key too, so both can be merged.
#[derive(Serialize, Deserialize)]
struct ShardFile<R> {
    shard: R,
}

impl Record {
    /// Returns the record of a shard that has not run yet.
    pub fn new(options: &Options) -> Record {
        let shard = Shard { index: 0, ..options.shard };
        Record {
            part: options.shard,
            hunt: format!("{:?}", Options { threads: 0, shard, ..options.clone() }),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            is_complete: false,
            took: Duration::ZERO,
            tally: Tally::default(),
        }
    }

    /// Writes `shard-K-of-N.json` to a folder, which all shards may share.
    pub fn write(&self, folder: &Path) -> Result<()> {
        output::create_folder(folder)?;
        let name = format!("shard-{}-of-{}.json", self.part.index + 1, self.part.count);
        results::write_json(&folder.join(name), &ShardFile { shard: self })
    }

    fn read(path: &Path) -> Result<Record> {
        let name = path.display();
        let text = results::read(path).map_err(|error| file_error(error, name.to_string()))?;
        let ShardFile::<Record> { shard } = serde_json::from_str(&text)
            .map_err(|error| usage_error(format!("{name} is not a shard of a hunt: {error}")))?;
        let why = format!("{name} needs version {} of Quorate", shard.version);
        ensure!(shard.version == env!("CARGO_PKG_VERSION"), usage_error(why));
        // Failures are run again, and other plans could start the programs of a stranger.
        let simulated = shard.tally.failures.iter().all(|failed| failed.plan.is_simulated());
        ensure!(simulated, usage_error(format!("{name} contains a run that is not simulated")));
        Ok(shard)
    }
}

/// The results of a hunt or of a part of it.
#[derive(Debug, Default)]
pub struct Findings {
    /// The sum of all runs.
    pub tally: Tally,
    /// How long the hunt ran, or its slowest shard.
    pub took: Duration,
    /// The shards that are missing or were cut short.
    pub incomplete: Vec<Shard>,
}

/// Merges the files `shard-*.json` in these folders. Fails if they belong to different hunts, or if
/// a shard appears twice.
pub fn merge(folders: &[PathBuf]) -> Result<Findings> {
    let mut paths = Vec::new();
    for folder in folders {
        let entries = results::list(folder)
            .map_err(|error| file_error(error, format!("cannot read {}", folder.display())))?;
        paths.extend(entries);
    }
    paths.retain(|path| {
        path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"shard-"))
            && path.extension().is_some_and(|extension| extension == "json")
    });
    paths.sort();
    let none = || usage_error("found no shard-*.json; name the --results folders of the shards");
    let first_path = paths.first().ok_or_else(none)?;
    let first = Record::read(first_path)?;
    let mut findings = Findings::default();
    let mut seen = BTreeMap::new();
    for path in &paths {
        let Record { part, hunt, is_complete, took, tally, .. } = Record::read(path)?;
        let refuse = |other: &Path, why: &str| {
            usage_error(format!("{} and {} are {why}", other.display(), path.display()))
        };
        ensure!(hunt == first.hunt, refuse(first_path, "shards of different hunts"));
        if let Some((other, _)) = seen.insert(part.index, (path, is_complete)) {
            return Err(refuse(other, &format!("both shard {part}; remove one")));
        }
        findings.took = findings.took.max(took);
        findings.tally.merge(tally);
    }
    let all = (0..first.part.count).map(|index| Shard { index, ..first.part });
    findings.incomplete =
        all.filter(|shard| !matches!(seen.get(&shard.index), Some((_, true)))).collect();
    Ok(findings)
}
