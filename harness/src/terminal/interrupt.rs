//! Ctrl-C, SIGTERM and closed terminals: the first ends a run in order, so that it still gets a
//! verdict; the second ends the process.

use crate::sync::locked;
use anyhow::{Context, Result};
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::SetOnce;

/// The exit code of a process that was interrupted twice (128 + SIGINT).
const EXIT_INTERRUPTED: i32 = 130;
/// Signals that follow each other faster are one interrupt: a shell whose terminal closes sends
/// SIGHUP to its jobs, and so does the kernel.
const GAP_MIN: Duration = Duration::from_millis(300);

/// Set when the user asks to end the program.
static REQUESTED: SetOnce<()> = SetOnce::const_new();
/// Makes sure that only one listener starts.
static STARTED: OnceLock<()> = OnceLock::new();

type Job = Box<dyn FnOnce() + Send>;
static LAST_JOB: Mutex<Option<Job>> = Mutex::new(None);

/// Starts to listen for interrupts.
pub fn listen() -> Result<()> {
    if STARTED.set(()).is_ok() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build();
        let runtime = runtime.context("cannot listen for signals")?;
        let mut signals = {
            let _inside = runtime.enter();
            let always = [SignalKind::interrupt(), SignalKind::terminate()].map(signal);
            let hangup = (!ignores_hangup()).then(|| signal(SignalKind::hangup()));
            always.into_iter().chain(hangup).collect::<std::io::Result<Vec<Signal>>>()?
        };
        std::thread::Builder::new()
            .name("quorate-signals".into())
            .spawn(move || {
                runtime.block_on(any(&mut signals));
                let first = Instant::now();
                let _ = REQUESTED.set(());
                while first.elapsed() < GAP_MIN {
                    runtime.block_on(any(&mut signals));
                }
                finish();
                std::process::exit(EXIT_INTERRUPTED);
            })
            .context("cannot listen for signals")?;
    }
    Ok(())
}

/// Waits for the next of these signals.
async fn any(signals: &mut [Signal]) {
    let next = signals.iter_mut().map(|signal| Box::pin(signal.recv()));
    futures_util::future::select_all(next).await;
}

/// Returns whether the user has asked to end the program.
pub fn is_requested() -> bool {
    REQUESTED.initialized()
}

/// Waits until the user asks to end the program.
pub async fn requested() {
    REQUESTED.wait().await;
}

/// Checks whether the program was started with `nohup`, to continue without its terminal.
fn ignores_hangup() -> bool {
    const HANGUP: u64 = 1;
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    ignored.is_some_and(|mask| mask & HANGUP != 0)
}

/// Runs a function when this is dropped, or before a second interrupt ends the process.
pub type AtExit = scopeguard::ScopeGuard<(), fn(())>;

/// Replaces the function of the previous run in this process, which has ended.
pub fn at_exit(job: impl FnOnce() + Send + 'static) -> AtExit {
    *locked(&LAST_JOB) = Some(Box::new(job));
    scopeguard::guard((), |()| finish())
}

fn finish() {
    // Taken first, so that an interrupt does not wait for a function that is already running.
    let job = locked(&LAST_JOB).take();
    if let Some(job) = job {
        job();
    }
}
