//! A process of a node, from start to exit.

use super::tree;
use super::{ClusterError, NodeExit, logs, node_folder};
use anyhow::Context;
use futures_util::future::{BoxFuture, FutureExt};
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use quorate_targets::node::NodeId;
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use tokio::process::{self, ChildStderr, ChildStdin, ChildStdout, Command};
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::watch;
use tokio::task::JoinSet;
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

/// Our ends of the pipes of a process, where it has any.
pub type Pipes = (Option<ChildStdin>, Option<ChildStdout>, Option<ChildStderr>);

/// Sends a signal to a node that runs elsewhere, and waits until it has had its effect.
type SendSignal = Box<dyn Fn(Signal) -> BoxFuture<'static, anyhow::Result<()>> + Send + Sync>;

/// Where a process runs.
enum Process {
    Local(Pid, SignalScope),
    /// Elsewhere. Dropping the task that waits for its end also ends it.
    Remote {
        send: SendSignal,
        _waiting: JoinSet<()>,
    },
}

/// A running process. Dropping it kills all processes that its signals reach.
pub struct Child {
    node: NodeId,
    process: Process,
    /// Exit status and last log lines, once it has ended.
    ended: watch::Receiver<Option<NodeExit>>,
    /// The task that reports its exit, unless that is expected.
    reporter: JoinSet<()>,
}

impl Child {
    /// Starts a process of `node` in its own group. Its output goes to its logs in the folder of
    /// the `run`, unless `spawn` changes that before it starts the command.
    pub fn start(
        mut command: Command,
        node: NodeId,
        scope: SignalScope,
        run: &Path,
        spawn: impl FnOnce(Command) -> io::Result<process::Child>,
    ) -> anyhow::Result<(Child, Pipes)> {
        let failed =
            format!("cannot start node {node} ({})", command.as_std().get_program().display());
        command.process_group(0).stdin(Stdio::null());
        command.stdout(logs::of_node(run, node, logs::STDOUT)?);
        command.stderr(logs::of_node(run, node, logs::STDERR)?);
        let mut process = spawn(command).context(failed.clone())?;
        let pid = Pid::from_raw(process.id().context(failed)?.cast_signed());
        let pipes = (process.stdin.take(), process.stdout.take(), process.stderr.take());
        let (ended, task) = announce_end(node, run, async move { process.wait().await });
        tokio::spawn(task);
        let process = Process::Local(pid, scope);
        Ok((Child { node, process, ended, reporter: JoinSet::new() }, pipes))
    }

    /// Returns a process that runs elsewhere, and ends with this `status`.
    pub fn remote(
        node: NodeId,
        run: &Path,
        status: impl Future<Output = ExitStatus> + Send + 'static,
        send: SendSignal,
    ) -> Child {
        let (ended, task) = announce_end(node, run, status.map(Ok));
        let process = Process::Remote { send, _waiting: [task].into_iter().collect() };
        Child { node, process, ended, reporter: JoinSet::new() }
    }

    /// Reports its exit, even if that has already happened.
    pub(super) fn report_exit(&mut self, exits: UnboundedSender<NodeExit>) {
        let (ended, end) = (self.ended.clone(), self.end());
        // If the cluster is gone, nobody receives this, and nobody needs to.
        let report = move || drop(ended.borrow().clone().map(|exit| exits.send(exit)));
        if self.has_ended() {
            return report();
        }
        self.reporter.spawn(end.map(move |_| report()));
    }

    /// Waits until it exits. Returns its exit status and last log lines.
    pub fn end(&self) -> impl Future<Output = String> + use<> {
        let mut ended = self.ended.clone();
        async move {
            // The sender is only dropped after it has sent.
            let how = ended.wait_for(Option::is_some).await;
            how.ok().and_then(|how| Some(how.as_ref()?.reason.clone())).unwrap_or_default()
        }
    }

    /// Returns the result of a start in which it `ended` before it was ready. After a restart, this
    /// is a crash like any later one, which the cluster reports.
    pub fn ended_early(self, incarnation: u32, ended: String) -> Result<Child, ClusterError> {
        if incarnation == 1 && self.ended.borrow().as_ref().is_some_and(|it| it.is_interrupt) {
            return Err(ClusterError::Interrupted);
        }
        if incarnation > 1 { Ok(self) } else { Err(ClusterError::Ended { node: self.node, ended }) }
    }

    pub(super) fn has_ended(&self) -> bool {
        self.ended.borrow().is_some()
    }

    /// Stops reporting its exit.
    pub(super) fn ignore_exit(&mut self) {
        self.reporter.abort_all();
    }

    /// Sends a signal to all processes that it reaches; does nothing if it has ended.
    pub(super) async fn signal(&self, signal: Signal) -> Result<(), ClusterError> {
        if self.has_ended() {
            return Ok(());
        }
        let unless_gone =
            |sent: nix::Result<()>| if sent == Err(Errno::ESRCH) { Ok(()) } else { Ok(sent?) };
        let sent = match &self.process {
            Process::Local(pid, SignalScope::Group) => unless_gone(killpg(*pid, signal)),
            Process::Local(pid, SignalScope::Tree) => {
                unless_gone(tree::signal_command(*pid, signal, || !self.has_ended()).await)
            }
            Process::Remote { send, .. } => send(signal).await,
        };
        Ok(sent.with_context(|| format!("cannot send {signal} to node {}", self.node))?)
    }

    /// Waits until the process has ended and been reaped.
    pub(super) async fn wait_end(&self, until: Instant) -> Result<(), ClusterError> {
        let ended = timeout_at(until, self.end()).await.map(drop);
        Ok(ended.with_context(|| format!("node {} is still running", self.node))?)
    }
}

/// Returns a task that waits for the exit status of a node, and the receiver of its description.
fn announce_end<F: Future<Output = io::Result<ExitStatus>>>(
    node: NodeId,
    run: &Path,
    status: F,
) -> (watch::Receiver<Option<NodeExit>>, impl Future<Output = ()> + use<F>) {
    let ((sender, ended), folder) = (watch::channel(None), node_folder(run, node));
    (ended, async move {
        let (status, is_interrupt) = match status.await {
            Ok(status) => (status.to_string(), is_interrupt(status)),
            Err(error) => (format!("cannot wait for the process: {error}"), false),
        };
        let reason = format!("{status}\n{}", logs::log_excerpt(&folder));
        sender.send_replace(Some(NodeExit { node, reason, is_interrupt }));
    })
}

/// No crash looks like this: bundled nodes raise none of these, and supervisors exit with a code.
fn is_interrupt(status: ExitStatus) -> bool {
    matches!(status.signal(), Some(nix::libc::SIGHUP | nix::libc::SIGINT | nix::libc::SIGTERM))
}

impl Drop for Child {
    fn drop(&mut self) {
        self.ignore_exit();
        if let (false, Process::Local(pid, scope)) = (self.has_ended(), &self.process) {
            // Nobody is left to handle an error. The node dies together with the harness then.
            let _ = match scope {
                SignalScope::Group => killpg(*pid, Signal::SIGKILL),
                // The supervisor then kills the others, even those that are only just starting.
                SignalScope::Tree => kill(*pid, Signal::SIGTERM),
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_signals_that_end_a_run_are_interrupts() {
        let interrupts = (0..32).filter(|raw| is_interrupt(ExitStatus::from_raw(*raw)));
        assert_eq!(interrupts.collect::<Vec<_>>(), [1, 2, 15]);
    }
}
