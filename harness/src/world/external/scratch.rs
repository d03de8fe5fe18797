//! `quorate scratch`: a temporary folder that disappears with the harness, however it ends.
//!
//! A process of its own creates the folder, waits until the harness closes a pipe or ends, runs the
//! `cleanup` command of the target file, and removes the folder. So all of this also happens after
//! SIGKILL.
//!
//! The folder contains short links to the data folders of nodes, such as `/tmp/q3f9a/n1`. Paths of
//! sockets have at most 107 characters, and many configuration files do not allow spaces.

use super::file::TargetFile;
use super::shell::Shell;
use crate::world::cluster::logs;
use anyhow::{Context, Result};
use nix::sys::signal::{SigSet, Signal, kill};
use nix::unistd::Pid;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::{Duration, Instant};

/// The pause between two attempts.
const INTERVAL: Duration = Duration::from_millis(10);

/// Own a temporary folder until the harness ends.
#[derive(clap::Args, Debug)]
pub struct Args {
    /// The time limit of the cleanup, in seconds
    #[arg(long, value_name = "S", default_value_t = 0)]
    limit: u64,
    /// If root, run the cleanup as `nobody`
    #[arg(long)]
    unprivileged: bool,
}

/// Prints the path of the folder. Its exit code is that of the cleanup.
pub fn main(args: &Args) -> Result<ExitCode> {
    // Signals for everything that belongs to the run must not prevent the cleanup.
    SigSet::all().thread_block()?;
    let folder = tempfile::Builder::new().prefix("q").rand_bytes(5).tempdir_in("/tmp")?.keep();
    crate::outln!("{}", folder.display());
    // This returns when the harness closes the pipe or ends.
    let mut script = String::new();
    let _ = io::stdin().read_to_string(&mut script);
    let cleaned = if script.is_empty() { Ok(ExitCode::SUCCESS) } else { clean_up(args, &script) };
    remove(&folder)?;
    Ok(cleaned?)
}

/// Removes a folder in which processes may still create files until they are killed.
fn remove(folder: &Path) -> io::Result<()> {
    const TRIES: u32 = 200;
    for _ in 0..TRIES {
        if std::fs::remove_dir_all(folder).is_ok() {
            return Ok(());
        }
        std::thread::sleep(INTERVAL);
    }
    std::fs::remove_dir_all(folder)
}

/// Runs the cleanup, and ends it after the time limit.
fn clean_up(args: &Args, script: &str) -> io::Result<ExitCode> {
    let mut command = Shell { unprivileged: args.unprivileged }.supervised(script, &[])?;
    let mut process = command.stdin(Stdio::null()).stdout(io::stderr()).spawn()?;
    let until = Instant::now() + Duration::from_secs(args.limit);
    loop {
        if let Some(status) = process.try_wait()? {
            return Ok(ExitCode::from(status.code().unwrap_or(1) as u8));
        }
        if Instant::now() >= until {
            kill(Pid::from_raw(process.id().cast_signed()), Signal::SIGTERM)?;
            process.wait()?;
            crate::errln!("it did not end within {} s", args.limit);
            return Ok(ExitCode::FAILURE);
        }
        std::thread::sleep(INTERVAL);
    }
}

/// The folder, as the harness uses it. Dropping it runs the cleanup and removes the folder.
#[derive(Debug)]
pub struct Scratch {
    path: PathBuf,
    process: Child,
    log: Option<PathBuf>,
}

impl Scratch {
    /// Creates an empty folder.
    pub fn new() -> Result<Scratch> {
        Scratch::start(Command::new(super::shell::own_program()?).arg("scratch"), None)
    }

    /// Creates an empty folder for a target file with a cleanup, whose output goes to `log`.
    pub(super) fn with_cleanup(file: &TargetFile, log: PathBuf) -> Result<Scratch> {
        let mut command = Command::new(super::shell::own_program()?);
        let limit = file.ready_max().as_secs_f64().ceil().to_string();
        command.args(["scratch", "--limit", &limit]).current_dir(&file.folder);
        if file.starts_nodes() {
            command.arg("--unprivileged");
        }
        command.stderr(logs::append(&log)?);
        Scratch::start(&mut command, Some(log))
    }

    fn start(command: &mut Command, log: Option<PathBuf>) -> Result<Scratch> {
        // In its own group, it does not receive Ctrl-C.
        command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn()?;
        let mut path = String::new();
        BufReader::new(process.stdout.take().context("no pipe")?).read_line(&mut path)?;
        anyhow::ensure!(!path.is_empty(), "cannot create a folder in /tmp");
        Ok(Scratch { path: PathBuf::from(path.trim_end()), process, log })
    }

    /// Sets the command that runs before the folder is removed.
    pub(super) fn set_cleanup(&mut self, script: &str) -> io::Result<()> {
        self.process.stdin.as_mut().map_or(Ok(()), |pipe| pipe.write_all(script.as_bytes()))
    }

    /// Returns the path of the folder.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Adds a link to `folder` and returns its path.
    pub(super) fn link(&self, name: &str, folder: &Path) -> io::Result<String> {
        let link = self.path.join(name);
        symlink(std::fs::canonicalize(folder)?, &link)?;
        Ok(link.display().to_string())
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        let ended = self.process.wait();
        let Some(log) = &self.log else { return };
        logs::mask(log);
        let why = match ended {
            Ok(status) if status.success() => return,
            Ok(status) => status.to_string(),
            Err(error) => error.to_string(),
        };
        let log = logs::tail(log);
        crate::errln!("`cleanup` failed: {why}\n{}", log.unwrap_or_default());
    }
}
