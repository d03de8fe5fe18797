//! Locks and threads that stay usable after a panic or a run, so that the harness can clean up.

use anyhow::{Context, Result};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use tokio::runtime::{Builder, Runtime};

/// Locks a mutex, even if it is poisoned.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the runtime of connections that outlive the world of a run, such as those through which
/// its keys are deleted after the verdict.
pub(crate) fn runtime() -> Result<&'static Runtime> {
    static RUNTIME: OnceLock<std::io::Result<Runtime>> = OnceLock::new();
    let runtime =
        RUNTIME.get_or_init(|| Builder::new_multi_thread().worker_threads(1).enable_all().build());
    runtime.as_ref().ok().context("cannot start the thread for connections")
}

/// Waits for a task outside of asynchronous code, even on a thread that belongs to a runtime.
pub(crate) fn wait<T: Send>(task: impl Future<Output = Result<T>> + Send) -> Result<T> {
    let ended = std::thread::scope(|scope| scope.spawn(|| runtime()?.block_on(task)).join());
    ended.ok().context("a thread panicked")?
}
