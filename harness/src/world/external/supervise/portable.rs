//! Replaces `linux.rs` on other systems. There, a daemon that leaves its parent escapes, and root
//! cannot run nodes.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::os::unix::process::parent_id;
use std::time::Duration;

/// How often a process checks whether its parent still exists.
const INTERVAL: Duration = Duration::from_millis(100);

/// Sends this signal to this process when its parent ends.
#[expect(clippy::unnecessary_wraps, reason = "as on Linux")]
pub(super) fn end_with_parent(signal: Signal) -> nix::Result<()> {
    let parent = parent_id();
    std::thread::spawn(move || {
        while parent_id() == parent {
            std::thread::sleep(INTERVAL);
        }
        kill(Pid::this(), signal)
    });
    Ok(())
}

pub(super) fn become_nobody() -> anyhow::Result<()> {
    anyhow::bail!("this is possible only on Linux; run Quorate as an ordinary user")
}

pub(super) fn enter_namespace() -> bool {
    false
}

pub(super) fn prepare_namespace() -> anyhow::Result<()> {
    anyhow::bail!("process namespaces exist only on Linux")
}
