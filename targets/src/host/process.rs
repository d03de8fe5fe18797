//! Process management: a node dies with its parent and stops cleanly on a signal.

use super::HostError;
use std::io;
use tokio::signal::unix::{SignalKind, signal};

/// Ends this process when `parent` dies for any reason. Fails if the parent is already dead,
/// because nothing would then ever end this process.
///
/// On Linux, the kernel watches the *thread* that started this process, so that thread must live as
/// long as the parent. On other systems, this process checks regularly.
pub(super) fn exit_with_parent(parent: u32) -> Result<(), HostError> {
    #[cfg(target_os = "linux")]
    nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGKILL)
        .map_err(|errno| HostError::Process(errno.into()))?;
    #[cfg(not(target_os = "linux"))]
    std::thread::spawn(move || {
        while std::os::unix::process::parent_id() == parent {
            std::thread::sleep(std::time::Duration::from_millis(100));
        }
        std::process::exit(1);
    });
    // Checked after the setup, so that no death in between is missed.
    let is_orphan = std::os::unix::process::parent_id() != parent;
    if is_orphan { Err(HostError::Orphan { parent }) } else { Ok(()) }
}

/// Waits for SIGTERM or SIGINT.
pub(super) async fn stop_signal() -> io::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    tokio::select! {
        _ = terminate.recv() => tracing::info!("SIGTERM: stopping"),
        _ = interrupt.recv() => tracing::info!("SIGINT: stopping"),
    }
    Ok(())
}
