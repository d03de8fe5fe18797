//! A process of a node, from start to exit.

use super::tree;
use super::{ClusterError, UnexpectedExit, logs};
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use quorate_targets::node::NodeId;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::process;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// The processes that a signal to a node reaches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignalScope {
    /// The process group of the node's process.
    Group,
    /// All descendants of the node's process. The process itself is a supervisor, which keeps
    /// running.
    Tree,
}

/// A running process. Dropping it kills all processes that its signals reach.
#[derive(Debug)]
pub struct Child {
    node: NodeId,
    pid: Pid,
    scope: SignalScope,
    /// Exit status and last log lines, once it has ended.
    ended: watch::Receiver<Option<String>>,
    /// Whether its exit is expected, and thus not reported.
    expected: Arc<AtomicBool>,
}

impl Child {
    /// Wraps a process of `node`, whose logs are in `folder`. A task waits for its exit and reports
    /// it to `exits`, but only if [`Child::report_exit`] was called before.
    pub fn adopt(
        mut process: process::Child,
        node: NodeId,
        scope: SignalScope,
        folder: PathBuf,
        exits: UnboundedSender<UnexpectedExit>,
    ) -> std::io::Result<Child> {
        let pid = process.id().ok_or_else(|| std::io::Error::other("it exited immediately"))?;
        let expected = Arc::new(AtomicBool::new(true));
        let is_expected = Arc::clone(&expected);
        let (ended_to, ended) = watch::channel(None);
        tokio::spawn(async move {
            let status = match process.wait().await {
                Ok(status) => status.to_string(),
                Err(error) => format!("cannot wait for the process: {error}"),
            };
            let reason = format!("{status}\n{}", logs::log_excerpt(&folder));
            if !is_expected.load(Ordering::SeqCst) {
                // If the cluster is gone, nobody receives this, and nobody needs to.
                let _ = exits.send(UnexpectedExit { node, reason: reason.clone() });
            }
            ended_to.send_replace(Some(reason));
        });
        let pid = Pid::from_raw(pid.cast_signed());
        Ok(Child { node, pid, scope, ended, expected })
    }

    /// Reports its exit from now on.
    pub fn report_exit(&self) {
        self.expected.store(false, Ordering::SeqCst);
    }

    /// Waits until it exits. Returns its exit status and last log lines.
    pub fn end(&self) -> impl Future<Output = String> + use<> {
        let mut ended = self.ended.clone();
        async move {
            // The sender is only dropped after it has sent.
            let how = ended.wait_for(Option::is_some).await;
            how.map_or_else(|_| String::new(), |how| how.clone().unwrap_or_default())
        }
    }

    pub(super) fn has_ended(&self) -> bool {
        self.ended.borrow().is_some()
    }

    /// Stops reporting its exit.
    pub(super) fn ignore_exit(&self) {
        self.expected.store(true, Ordering::SeqCst);
    }

    /// Sends a signal to all processes that it reaches; does nothing if it has ended.
    pub(super) fn signal(&self, signal: Signal) -> Result<(), ClusterError> {
        if self.has_ended() {
            return Ok(());
        }
        let sent = match self.scope {
            SignalScope::Group => killpg(self.pid, signal),
            SignalScope::Tree => tree::signal(self.pid, signal).map(|_| ()),
        };
        match sent {
            Ok(()) | Err(Errno::ESRCH) => Ok(()),
            Err(errno) => {
                Err(ClusterError::Signal { node: self.node, signal, why: errno.desc().into() })
            }
        }
    }

    /// Waits until the process has ended and been reaped. `signal` is the signal that should have
    /// ended it; the error names it.
    pub(super) async fn wait_end(
        &self,
        signal: Signal,
        until: Instant,
    ) -> Result<(), ClusterError> {
        timeout_at(until, self.end()).await.map(drop).map_err(|_| {
            let why = "it is still running".into();
            ClusterError::Signal { node: self.node, signal, why }
        })
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        self.ignore_exit();
        if !self.has_ended() {
            // Nobody is left to handle an error. The node dies together with the harness then.
            let _ = match self.scope {
                SignalScope::Group => killpg(self.pid, Signal::SIGKILL),
                // The supervisor then kills the others, even those that are only just starting.
                SignalScope::Tree => kill(self.pid, Signal::SIGTERM),
            };
        }
    }
}
