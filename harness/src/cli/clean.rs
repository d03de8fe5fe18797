//! `quorate clean`: deletes runs by age, verdict or size.

use super::{Format, usage_error};
use crate::plan::duration;
use crate::run::disk;
use crate::run::results::{self, StoredVerdict, file};
use crate::terminal::out;
use crate::{errln, outln, text};
use anyhow::{Result, ensure};
use chrono::Utc;
use serde_json::json;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// Delete runs by age, verdict or size.
#[derive(clap::Args, Debug)]
#[command(
    group = clap::ArgGroup::new("criterion").required(true).multiple(true),
    after_help = "Examples:\n  quorate clean --verdict valid --dry-run        show what would be deleted\n  quorate clean --older-than 7d                  runs that began over a week ago\n  quorate clean --verdict valid --down-to 5GB    the oldest valid runs, until 5 GB remain\n\nA run is deleted only if it meets all criteria. Runs in progress are never deleted.\nTo keep a run, rename its folder."
)]
pub struct Args {
    /// Only runs that began longer ago than this, such as 12h or 7d
    #[arg(long, value_name = "T", group = "criterion", value_parser = age)]
    older_than: Option<Duration>,
    /// Only runs with one of these verdicts; `none` is a run that crashed
    #[arg(long, value_name = "V,V", group = "criterion", value_delimiter = ',')]
    #[arg(value_parser = ["valid", "invalid", "unknown", "none"])]
    verdict: Vec<String>,
    /// Only runs that take more space than this, such as 500MB
    #[arg(long, value_name = "SIZE", group = "criterion", value_parser = size)]
    larger_than: Option<u64>,
    /// Only the oldest runs, until all runs together take at most this space
    #[arg(long, value_name = "SIZE", group = "criterion", value_parser = size)]
    down_to: Option<u64>,
    /// Show the runs, but do not delete them
    #[arg(long)]
    dry_run: bool,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
    /// Results folder
    #[arg(long, value_name = "DIR", default_value = "results")]
    results: PathBuf,
}

/// Parses an age. It needs a unit, because `7` would mean seconds and select nearly all runs.
fn age(text: &str) -> Result<Duration, String> {
    let has_unit = text.ends_with(char::is_alphabetic);
    let age = duration::parse(text).ok().filter(|_| has_unit);
    age.ok_or_else(|| "use a number with a unit, such as 30m, 12h or 7d".to_owned())
}

/// Parses a size with its unit.
fn size(size: &str) -> Result<u64, String> {
    let (number, unit) = size.split_at(size.find(char::is_alphabetic).unwrap_or(size.len()));
    let number = number.trim().parse::<f64>().ok().filter(|number| *number >= 0.0);
    let power = text::BYTE_UNITS.iter().position(|name| name.eq_ignore_ascii_case(unit));
    let bytes = number.zip(power).map(|(number, power)| number * 1e3_f64.powi(power as i32));
    bytes.map(|bytes| bytes as u64).ok_or_else(|| "use a form such as 500MB or 5GB".to_owned())
}

/// Returns the word for a run's verdict. No criterion names a verdict that cannot be read.
fn verdict(run: &Path) -> &'static str {
    match StoredVerdict::read(run) {
        Some(verdict) => text::verdict(verdict.valid()),
        None if run.join(file::VERDICT).exists() => "unreadable",
        None => "none",
    }
}

/// Deletes a run. The files of its nodes go first, because they may belong to another user. If that
/// fails, the rest is still a run, and the user can try again with more rights.
fn delete(run: &Path) -> io::Result<()> {
    let nodes = run.join(file::NODES);
    if nodes.is_dir() {
        fs::remove_dir_all(nodes)?;
    }
    fs::remove_dir_all(run)
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    let shown = args.results.display();
    ensure!(args.results.is_dir(), usage_error(format!("{shown}: no such folder")));
    let runs = disk::runs(&args.results).map(|(start, run)| (start, disk::size(&run), run));
    let mut runs: Vec<_> = runs.collect();
    runs.sort();
    let all: u64 = runs.iter().map(|(_, bytes, _)| bytes).sum();
    let (mut left, mut deleted, now) = (all, Vec::new(), Utc::now().naive_utc());
    let mut failures = 0;
    for (start, bytes, run) in &runs {
        let name = text::visible(&run.display().to_string()).replace('\n', "\\n");
        let lock = File::open(run).ok().filter(|folder| folder.try_lock().is_ok());
        let (age, verdict) = ((now - *start).to_std().unwrap_or_default(), verdict(run));
        let is_selected = args.older_than.is_none_or(|least| age > least)
            && (args.verdict.is_empty() || args.verdict.iter().any(|word| word == verdict))
            && args.larger_than.is_none_or(|least| *bytes > least)
            && args.down_to.is_none_or(|most| left > most);
        if !is_selected {
            continue;
        }
        if lock.is_none() {
            errln!("skipped {name}: it is in progress, or cannot be locked");
            continue;
        }
        if let Some(mount) = disk::mounts(run).first() {
            let mount = text::visible(&mount.display().to_string());
            errln!("skipped {name}: {mount} is a mount point; unmount it first");
            continue;
        }
        if !args.dry_run
            && let Err(error) = delete(run)
        {
            errln!("cannot delete {name}: {error}");
            failures += 1;
            continue;
        }
        if args.format == Format::Text {
            outln!("{verdict:7}  {:>8}  {name}", text::bytes(*bytes));
        }
        left -= bytes;
        deleted
            .push(json!({ "folder": run.to_string_lossy(), "verdict": verdict, "bytes": bytes }));
    }
    if !args.dry_run && !deleted.is_empty() {
        let newest = runs.iter().map(|(.., run)| run.as_path()).rfind(|run| run.exists());
        results::repair_latest(&args.results, newest)?;
    }
    match args.format {
        Format::Json => out::json(&json!({
            "dry_run": args.dry_run,
            "deleted": deleted,
            "remaining": { "runs": runs.len() - deleted.len(), "bytes": left },
        }))?,
        Format::Text => {
            let verb = if args.dry_run { "would delete" } else { "deleted" };
            let (freed, all) = (text::bytes(all - left), text::bytes(all));
            let total = text::count(runs.len(), "run");
            outln!("{verb} {} of {total}, {freed} of {all}", deleted.len());
        }
    }
    let failed = text::count(failures, "run");
    ensure!(failures == 0, usage_error(format!("could not delete {failed}")));
    Ok(ExitCode::SUCCESS)
}
