//! The harness's end of the connection to one agent.

use super::commands::{self, Access, UPLOAD};
use super::protocol::{self, CLEANUP_FAILED, Facts, HEARTBEAT, Reply, Request};
use crate::sync::locked;
use crate::world::cluster::logs;
use anyhow::{Context, Result, bail};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{ChildStdin, ChildStdout, Command};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::watch;
use tokio::time::timeout;

/// How long an agent may take to start. This includes the upload of its binary.
const START_MAX: Duration = Duration::from_mins(5);
/// How long an agent may take to carry out a fault, or to clean up.
const ANSWER_MAX: Duration = Duration::from_mins(1);

/// The receivers of replies by call; `None` once the agent is gone.
type Calls = Arc<Mutex<Option<BTreeMap<u64, UnboundedSender<Reply>>>>>;

/// A running agent. Dropping it closes its stdin.
#[derive(Debug)]
pub(super) struct Connection {
    /// The name of its host, service or pod.
    pub name: String,
    pub facts: Facts,
    /// The lines for the agent. An empty one closes its stdin.
    input: UnboundedSender<Vec<u8>>,
    calls: Calls,
    next_call: AtomicU64,
    has_ended: watch::Receiver<bool>,
    log: PathBuf,
}

impl Connection {
    /// Starts an agent. The errors of its command go to `log`. It is lost after this `silence`.
    pub(super) async fn open(access: Access, log: PathBuf, silence: Duration) -> Result<Self> {
        let mut command = Command::from(commands::shell(&access.agent));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(logs::append(&log)?);
        let mut process = command.kill_on_drop(true).spawn().context("cannot start a shell")?;
        let (mut stdin, stdout) =
            process.stdin.take().zip(process.stdout.take()).context("pipe")?;
        let mut lines = BufReader::new(stdout).lines();
        let Ok(Ok(Some(facts))) = timeout(START_MAX, greet(&mut stdin, &mut lines)).await else {
            drop(stdin);
            // Its last words may still be on their way.
            let _ = timeout(HEARTBEAT, process.wait()).await;
            bail!("cannot start the agent on {}; {}", access.name, describe(&log));
        };
        let (input, queue) = unbounded_channel();
        tokio::spawn(write(stdin, queue));
        let calls: Calls = Arc::new(Mutex::new(Some(BTreeMap::new())));
        let ((ended, has_ended), waiting) = (watch::channel(false), Arc::clone(&calls));
        tokio::spawn(async move {
            while let Ok(Ok(Some(line))) = timeout(silence, lines.next_line()).await {
                let Ok((call, reply)) = serde_json::from_str::<(u64, Reply)>(&line) else {
                    continue;
                };
                // The call may have been cancelled.
                let _ = locked(&waiting).as_ref().and_then(|all| all.get(&call)?.send(reply).ok());
            }
            *locked(&waiting) = None;
            // Its last words may still be on their way. After that, it is killed.
            let _ = timeout(HEARTBEAT, process.wait()).await;
            ended.send_replace(true);
        });
        let name = access.name;
        Ok(Connection { name, facts, input, calls, next_call: 1.into(), has_ended, log })
    }

    /// Begins a call.
    pub(super) fn call(&self, request: &Request) -> Call {
        let number = self.next_call.fetch_add(1, Ordering::Relaxed);
        let (sender, replies) = unbounded_channel();
        locked(&self.calls).as_mut().map(|calls| calls.insert(number, sender));
        let input = Input { number, lines: self.input.clone() };
        input.send(request);
        Call { input, replies, calls: Arc::clone(&self.calls), name: self.name.clone() }
    }

    /// Makes a short call and returns its result.
    pub(super) async fn ask(&self, request: Request) -> Result<u64> {
        let result = timeout(ANSWER_MAX, self.call(&request).finish(|_| {})).await;
        result.with_context(|| format!("the agent on {} does not answer", self.name))?
    }

    /// Waits until the agent is gone, and describes that.
    pub(super) async fn ended(&self) -> String {
        // An error means the same.
        let _ = self.has_ended.clone().wait_for(|has_ended| *has_ended).await;
        format!("the connection to the agent on {} was lost; {}", self.name, describe(&self.log))
    }

    /// Lets the agent undo everything, and waits for that. Reports a failure of `cleanup`.
    pub(super) async fn close(&self) {
        // An agent that cannot be reached cleans up when it no longer hears the harness.
        let _ = self.input.send(Vec::new());
        let _ = timeout(ANSWER_MAX, self.ended()).await;
        logs::mask(&self.log);
        let log = tokio::fs::read(&self.log).await.unwrap_or_default();
        if String::from_utf8_lossy(&log).contains(CLEANUP_FAILED) {
            crate::errln!("{CLEANUP_FAILED} on {}; {}", self.name, describe(&self.log));
        }
    }
}

fn describe(log: &Path) -> String {
    logs::tail(log).unwrap_or_else(|| "it printed nothing".to_owned())
}

/// Uploads the binary if the other side asks for it, and reads the facts of the agent. Skips other
/// lines, because login scripts may print anything.
async fn greet(
    stdin: &mut ChildStdin,
    lines: &mut Lines<BufReader<ChildStdout>>,
) -> Result<Option<Facts>> {
    while let Some(line) = lines.next_line().await? {
        if line == UPLOAD {
            stdin.write_all(&tokio::fs::read(commands::agent_binary()?).await?).await?;
        } else if let Ok(facts) = serde_json::from_str(&line) {
            return Ok(Some(facts));
        }
    }
    Ok(None)
}

/// Writes the lines to the agent, and an empty line whenever there is none for a while.
async fn write(mut stdin: ChildStdin, mut queue: UnboundedReceiver<Vec<u8>>) {
    while let Some(line) = timeout(HEARTBEAT, queue.recv()).await.unwrap_or(Some(b"\n".to_vec())) {
        if line.is_empty() || stdin.write_all(&line).await.is_err() {
            return;
        }
    }
}

/// A call in progress. Dropping it ends the call on the other side.
#[derive(Debug)]
pub(super) struct Call {
    pub input: Input,
    pub replies: UnboundedReceiver<Reply>,
    calls: Calls,
    name: String,
}

/// The sending half of a call.
#[derive(Debug)]
pub(super) struct Input {
    pub number: u64,
    lines: UnboundedSender<Vec<u8>>,
}

impl Input {
    pub(super) fn send(&self, request: &Request) {
        // If the agent is gone, the replies end.
        let _ = self.lines.send(protocol::line(&(self.number, request)));
    }
}

impl Call {
    /// Waits for the result, and passes all replies before it to `consume`.
    pub(super) async fn finish(mut self, mut consume: impl FnMut(Reply)) -> Result<u64> {
        loop {
            match self.replies.recv().await {
                Some(Reply::Done(result)) => return Ok(result),
                Some(Reply::Failed(why)) => bail!("{}: {why}", self.name),
                Some(reply) => consume(reply),
                None => bail!("the connection to the agent on {} was lost", self.name),
            }
        }
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.input.send(&Request::Cancel);
        locked(&self.calls).as_mut().map(|calls| calls.remove(&self.input.number));
    }
}
