//! What the ways into a cluster have in common: each is a few commands of the user's own programs,
//! which run in a shell on this machine.

use crate::text;
use anyhow::{Context, Result, ensure};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// The variable with the path of the agent's binary, for machines on which this one cannot run.
const AGENT: &str = "QUORATE_AGENT";
/// The line with which the other side asks for the binary.
pub(super) const UPLOAD: &str = "quorate: upload";
/// How long the harness waits for the last commands.
const LAST_MAX: Duration = Duration::from_mins(1);

/// The commands for one node.
#[derive(Clone, Debug)]
pub(super) struct Access {
    /// The name of its host, service or pod.
    pub name: String,
    /// Starts an agent beside the node, with the stdin and stdout of this command.
    pub agent: String,
    /// The commands for its container, if it has one.
    pub container: Option<Container>,
}

/// The commands for a container. They go through its engine, because signals from a neighbour do
/// not reach the first process of a container. Each fails unless it has had its effect.
#[derive(Clone, Debug, Default)]
pub(super) struct Container {
    /// Prints its logs until it ends, and exits with its code, or with [`ENGINE_FAILED`].
    pub watch: String,
    pub kill: String,
    pub start: String,
    pub pause: String,
    pub resume: String,
    /// Fails if it may be running.
    pub is_down: String,
    /// Prints its last log lines. Fails unless the engine has restarted it since `start`.
    pub crash_log: String,
}

/// The exit code of `watch` if the state of the container is unknown, as with `docker run`.
pub(super) const ENGINE_FAILED: i32 = 125;

/// Returns the path of the binary that runs as the agent.
pub(super) fn agent_binary() -> Result<PathBuf> {
    let path = std::env::var_os(AGENT).map_or_else(std::env::current_exe, |it| Ok(it.into()))?;
    path.canonicalize().with_context(|| format!("{AGENT}: cannot read {}", path.display()))
}

/// Returns a line for a shell on the other side that runs the agent with these arguments, as root
/// if that needs no password, in a temporary folder. Unless the same version is installed there, it
/// first reads the binary from stdin.
pub(super) fn bootstrap(arguments: &str) -> Result<String> {
    let size = agent_binary()?.metadata()?.len();
    let version = env!("CARGO_PKG_VERSION");
    Ok(format!(
        "set -e; sudo=; [ $(id -u) = 0 ] || {{ sudo -n true 2>/dev/null && sudo=\"sudo -n\"; }} || true; \
         folder=$(mktemp -d \"${{TMPDIR:-/var/tmp}}/quorate.XXXXXX\"); \
         remove() {{ cd /; $sudo rm -rf \"$folder\"; }}; trap remove EXIT; trap exit HUP PIPE TERM; \
         cd \"$folder\"; echo; \
         if [ \"$(quorate --version 2>/dev/null)\" = \"quorate {version}\" ]; then agent=$(command -v quorate); \
         else echo {UPLOAD}; agent=./.quorate; head -c {size} >$agent; chmod +x $agent; fi; \
         $sudo \"$agent\" agent {arguments}"
    ))
}

/// Returns a shell for this script. It does not receive Ctrl-C, because the harness still needs it.
pub(super) fn shell(script: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-e", "-c", script]).stdin(Stdio::null()).process_group(0);
    command
}

/// Runs a script and returns what it printed. The error contains its stderr.
pub(super) fn output(script: &str) -> Result<String> {
    let ended = shell(script).output().context("cannot start a shell")?;
    let errors = text::visible(String::from_utf8_lossy(&ended.stderr).trim());
    ensure!(ended.status.success(), "`{script}` failed: {errors}");
    Ok(String::from_utf8_lossy(&ended.stdout).trim().to_owned())
}

/// A script that runs when this is dropped, or when the harness ends, however it ends.
///
/// Unlike the `cleanup` of a target file, it has no supervisor: the containers that Podman starts
/// are descendants of its command, and must survive it.
#[derive(Debug)]
pub(super) struct AtEnd(Child);

impl AtEnd {
    pub(super) fn new(script: &str) -> Result<AtEnd> {
        let mut command = shell(&format!("set +e; trap '' HUP INT TERM; read -r _; {script}"));
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        Ok(AtEnd(command.spawn().context("cannot start a shell")?))
    }
}

impl Drop for AtEnd {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        let until = Instant::now() + LAST_MAX;
        while matches!(self.0.try_wait(), Ok(None)) && Instant::now() < until {
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}
