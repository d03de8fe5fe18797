//! `quorate supervise`: runs a command of a target file and owns every process that it starts.
//!
//! When the harness ends, however it ends, the kernel sends SIGTERM to this process, which then
//! kills all its descendants. Processes that lose their parent become our children (a *subreaper*,
//! `prctl(2)`), so daemons cannot escape. The command inherits our stdin, stdout and stderr.
//!
//! Many databases refuse to run as root, and a command from a stranger's file should not have
//! root privileges. So root runs commands as `nobody`, who keeps only the capability to read all
//! files (`CAP_DAC_READ_SEARCH`). Without it, `nobody` could not start programs in the user's home
//! folder.
//!
//! Where the system allows it, a node also has its own PID namespace (`pid_namespaces(7)`). A
//! second supervisor is process 1 there, and when it ends, the kernel kills all others. The
//! namespace needs its own `/proc`, or scripts would find process numbers there that mean other
//! processes.

#[cfg_attr(target_os = "linux", path = "supervise/linux.rs")]
#[cfg_attr(not(target_os = "linux"), path = "supervise/portable.rs")]
mod system;

use super::shell::{Shell, nobody};
use crate::world::cluster::tree;
use anyhow::{Context, Result, ensure};
use nix::errno::Errno;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Pid, geteuid};
use std::os::unix::fs::fchown;
use std::os::unix::process::{CommandExt, parent_id};
use std::process::{Command, ExitCode};
use tokio::process;

/// Run a command and own its processes.
#[derive(clap::Args, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command line")]
pub struct Args {
    /// The process that this one must not outlive
    #[arg(long, value_name = "PID", required_unless_present = "first")]
    parent: Option<u32>,
    /// If root, run the command as `nobody`
    #[arg(long)]
    unprivileged: bool,
    /// Give the command its own process numbers, if the system allows it
    #[arg(long)]
    namespace: bool,
    /// Leave processes behind if the command ends by itself
    #[arg(long)]
    detach: bool,
    /// We are process 1 of this namespace
    #[arg(long, conflicts_with = "namespace")]
    first: bool,
    /// What the shell runs
    #[arg(last = true, required = true)]
    script: String,
}

/// Runs the command until it ends. Returns its exit code, or 128 plus the number of the signal
/// that killed it.
pub fn main(args: &Args) -> Result<ExitCode> {
    // Blocked, so that they wait for us below. Nodes receive SIGTERM to end in order, and so does
    // process 1 of their namespace, which ignores it.
    let mut signals = SigSet::from(Signal::SIGCHLD);
    if !args.first {
        signals.add(Signal::SIGTERM);
    }
    signals.thread_block()?;
    if args.first {
        system::prepare_namespace()?;
    }
    if args.namespace && args.unprivileged && geteuid().is_root() {
        // Only its owner may open a node's log again, as `/dev/stderr`. Few nodes need that.
        let owner = Some(nobody().0.as_raw());
        let _ = (fchown(std::io::stdout(), owner, None), fchown(std::io::stderr(), owner, None));
    }
    let mut command = if args.namespace && system::enter_namespace() {
        Shell { unprivileged: args.unprivileged }.supervise(&["--first"], &args.script)?
    } else {
        if args.unprivileged && geteuid().is_root() {
            system::become_nobody().context("cannot switch to an unprivileged user")?;
        }
        let mut command = Command::new("sh");
        command.args(["-e", "-c", &args.script]);
        command
    };
    // Changes of user and capabilities reset this, so it comes after them.
    system::end_with_parent(if args.first { Signal::SIGKILL } else { Signal::SIGTERM })?;
    // Checked afterwards: the parent may have ended before.
    ensure!(args.parent.is_none_or(|parent| parent == parent_id()), "the harness has ended");
    // Processes that lose their parent become children of this one.
    #[cfg(target_os = "linux")]
    nix::sys::prctl::set_child_subreaper(true)?;
    #[expect(unsafe_code, reason = "a process can only do this to itself")]
    // SAFETY: both functions are system calls without memory of their own.
    unsafe {
        command.pre_exec(|| {
            // Elsewhere, the supervisor kills the command when it ends.
            #[cfg(target_os = "linux")]
            system::end_with_parent(Signal::SIGKILL)?;
            Ok(SigSet::empty().thread_set_mask()?)
        });
    }
    let child = command.spawn().context("cannot start the command")?;
    let main = Pid::from_raw(child.id().cast_signed());
    loop {
        let ended = reap(main).inspect_err(|_| kill_descendants())?;
        if ended.is_some() && args.detach {
            return Ok(ExitCode::from(ended.unwrap_or_default()));
        }
        if ended.is_some() || signals.wait()? == Signal::SIGTERM {
            kill_descendants();
            return Ok(ExitCode::from(ended.unwrap_or(killed_by(Signal::SIGTERM))));
        }
    }
}

fn killed_by(signal: Signal) -> u8 {
    128 + signal as u8
}

/// Reaps processes that have ended. Returns the exit code of `main` if it is one of them.
fn reap(main: Pid) -> Result<Option<u8>> {
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::Exited(pid, code)) if pid == main => return Ok(Some(code as u8)),
            Ok(WaitStatus::Signaled(pid, signal, _)) if pid == main => {
                return Ok(Some(killed_by(signal)));
            }
            Ok(WaitStatus::StillAlive) => return Ok(None),
            Ok(_) | Err(Errno::EINTR) => {}
            Err(errno) => return Err(errno).context("cannot wait for the command"),
        }
    }
}

/// Kills all descendants, and reaps them: their process numbers would be taken otherwise, and
/// `PostgreSQL` would not start again. Repeats this until no child is left, because the list of
/// processes may miss one that changes its parent.
fn kill_descendants() {
    const TRIES: u32 = 500;
    for _ in 0..TRIES {
        // This comes first, because listing all processes takes longer than most commands.
        if reap(Pid::this()).is_err_and(|it| it.downcast_ref() == Some(&Errno::ECHILD)) {
            return; // there are no children
        }
        // An error is retried as well.
        let _ = tree::signal(Pid::this(), Signal::SIGKILL);
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
}

/// A running supervisor. Dropping it ends the command with all its processes.
#[derive(Debug)]
pub struct Supervised(pub process::Child);

impl Drop for Supervised {
    fn drop(&mut self) {
        // It has no number any more if it has ended. SIGKILL would leave its processes behind.
        if let Some(id) = self.0.id() {
            let _ = kill(Pid::from_raw(id.cast_signed()), Signal::SIGTERM);
        }
    }
}
