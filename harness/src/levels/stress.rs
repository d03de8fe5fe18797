//! Tests an isolation level with random transactions, which may find more than the fixed
//! interleavings.
//!
//! It starts a separate run and checks its history for serializability at every level.

use crate::run::results::StoredVerdict;
use crate::secret;
use crate::terminal::interrupt;
use crate::world::external::scratch::Scratch;
use anyhow::{Context, Result, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_checkers::verdict::Valid;
use reqwest::Url;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

/// The result of random transactions.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum StressResult {
    /// The number of anomalies by type. All types that violate serializability count, even if the
    /// level allows them.
    Found(BTreeMap<String, usize>),
    /// Why there is no result.
    Unknown(String),
}

/// Runs random transactions against a server for this long, and returns the anomalies.
pub fn stress(url: &Url, level: &str, time: Duration) -> StressResult {
    let found = Scratch::new().and_then(|folder| {
        drive(url, level, time, folder.path())?;
        check_run(folder.path())
    });
    found.unwrap_or_else(|error| {
        let why =
            if interrupt::is_requested() { "interrupted".into() } else { format!("{error:#}") };
        StressResult::Unknown(why)
    })
}

fn drive(url: &Url, level: &str, time: Duration, folder: &Path) -> Result<()> {
    let mut run = Command::new(std::env::current_exe()?);
    let (url, password) = secret::split(url);
    match password {
        Some(password) => run.env(secret::VARIABLE, password),
        None => run.env_remove(secret::VARIABLE),
    };
    run.args(["run", &url, "--workload", "append", "--rate", "0", "--nemesis", "none"])
        .args(["--target-opt", &format!("isolation={}", level.replace(' ', "-"))])
        .args(["--time-limit", &format!("{}ms", time.as_millis()), "--quiet", "--results"])
        .arg(folder);
    #[cfg(target_os = "linux")]
    #[expect(unsafe_code, reason = "a process can only do this to itself")]
    // SAFETY: the closure only makes a system call, and allocates nothing.
    unsafe {
        use std::os::unix::process::CommandExt;
        run.pre_exec(|| Ok(nix::sys::prctl::set_pdeathsig(Signal::SIGTERM)?))
    };
    let mut run = run.stdout(Stdio::null()).spawn().context("cannot start `quorate run`")?;
    while run.try_wait()?.is_none() && !interrupt::is_requested() {
        std::thread::sleep(Duration::from_millis(20));
    }
    // Only Ctrl-C reaches the run by itself. Two signals in quick succession count as one.
    if run.try_wait()?.is_none() {
        kill(Pid::from_raw(run.id().cast_signed()), Signal::SIGTERM)?;
        run.wait()?;
    }
    ensure!(folder.join("latest").exists(), "the run did not start; see its error above");
    Ok(())
}

fn check_run(folder: &Path) -> Result<StressResult> {
    let mut check = Command::new(std::env::current_exe()?);
    check.arg("check").arg(folder.join("latest"));
    check.args(["--model", "serializable", "--format", "json"]);
    let output = check.stderr(Stdio::inherit()).output()?;
    let verdict: StoredVerdict = serde_json::from_slice(&output.stdout)?;
    let mut found = verdict.found();
    // Serializability allows these.
    found.retain(|kind, _| !kind.ends_with("-realtime") && !kind.ends_with("-process"));
    if found.is_empty() && verdict.valid() != Valid::True {
        let why = verdict.why.unwrap_or_else(|| "the run has no verdict".to_owned());
        return Ok(StressResult::Unknown(why));
    }
    Ok(StressResult::Found(found))
}
