//! Runs client commands: processes that read one operation per line on stdin and write one answer
//! per line to stdout, as JSON with the words of the history.
//!
//! | behaviour of the process | outcome of the operation |
//! |---|---|
//! | answers `ok`, `fail` or `info` | the answer |
//! | exits, prints anything else, or takes too long | `info` |
//! | answers `ok` with a result of the wrong form, or answers twice | none: the run ends |
//!
//! After an `info`, a new process replaces the old one, so that a late answer cannot be mistaken
//! for the answer to the next operation. It first gets a harmless operation. The next operation
//! begins when that is answered, so its duration does not include the start of the process. In the
//! final phase it does, so that each try tests the node anew, and a process is replaced after a
//! `fail` as well. Then the other clients replace theirs once, too: otherwise each retry could
//! meet another process with a useless connection.

mod logs;

use super::common::REFUSED_FOR;
use super::deployment::Deployment;
use super::run_keys::RunKeys;
use super::shell::NOT_FOUND;
use super::supervise::Supervised;
use crate::secret;
use crate::world::client_threads::Caller;
use crate::world::cluster::logs as node_logs;
use crate::world::{Answer, Operation};
use futures_util::StreamExt;
use quorate_checkers::history::EventType;
use quorate_checkers::recovery::{CLIENT_CRASHED, CLIENT_NOT_READY};
use quorate_checkers::value::Value;
use quorate_targets::api::{Outcome, Request};
use quorate_targets::node::NodeId;
use quorate_workloads::answer;
use quorate_workloads::generator::Invocation;
use quorate_workloads::workload::Completion;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io;
use std::process::ExitStatus;
use std::time::{Duration, Instant};
use tokio::io::AsyncWriteExt;
use tokio::process::{ChildStdin, ChildStdout};
use tokio::time::{sleep, timeout};
use tokio_util::codec::{FramedRead, LinesCodec, LinesCodecError};

/// The maximum length of an answer. Lists that were read can be long.
const ANSWER_MAX: usize = 64 << 20;
/// A new process that takes this many times as long as an earlier one is not slow to start: the
/// database does not answer it.
const SLOW_START: u32 = 4;
/// Errors show at most this many characters of an invalid answer.
const SHOWN_MAX: usize = 80;

/// An operation, as a client process reads it.
#[derive(Debug, Serialize)]
struct WireOperation<'a> {
    process: u64,
    f: &'a str,
    key: serde_json::Value,
    value: serde_json::Value,
}

/// The answer of a client process.
#[derive(Debug, Deserialize)]
struct Reply {
    #[serde(rename = "type")]
    kind: Kind,
    /// `value`, `error` and others. A missing `value` is not the same as `null`.
    #[serde(flatten)]
    fields: serde_json::Map<String, serde_json::Value>,
    /// The `value` with all digits, if it may have integers beyond 64 bits, which `fields` rounds.
    #[serde(skip)]
    exact: Option<Value>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Ok,
    Fail,
    Info,
}

/// The client of one thread, with a process for each node that it has called.
pub struct CommandClient {
    deployment: Deployment,
    /// Renames keys if the database may contain old data.
    run_keys: RunKeys,
    /// The name of the workload, which determines the form of results.
    workload: String,
    /// The harmless operation for new processes.
    probe: Operation,
    running: BTreeMap<NodeId, ClientProcess>,
    /// The node whose new process could not serve, with the reason.
    unready: Option<(NodeId, CommandError)>,
    /// How long a new process may take to answer.
    patience: Duration,
    /// The longest time in which a new process has answered.
    startup: Option<Duration>,
    /// Whether the last answer of any process was `fail`.
    was_refused: bool,
    is_ready: bool,
}

/// A process that waits for an operation.
struct ClientProcess {
    process: Supervised,
    stdin: ChildStdin,
    answers: FramedRead<ChildStdout, LinesCodec>,
}

/// The reason why an operation has no answer.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// The process could not be started.
    #[error("cannot start the client: {0}")]
    Start(#[from] io::Error),
    /// It exited.
    #[error("the client exited without answering ({0})")]
    Exited(ExitStatus),
    /// It exited after the faults, right after the database had answered its first operation.
    #[error("{CLIENT_CRASHED}: the client exited without answering ({0}); see clients.log")]
    Crashed(ExitStatus),
    /// It took too long.
    #[error("the client did not answer within {0:?}")]
    Timeout(Duration),
    /// It answered `info` to its first operation.
    #[error("the client could not complete its first operation")]
    Unavailable,
    /// It printed something other than an answer. The recovery checker recognizes the first words.
    #[error("the answer is malformed: the client printed `{0}`: {1}")]
    InvalidAnswer(String, String),
    /// Its answer has the wrong form.
    #[error("the client answered `{f}` with `{answer}`, but `value` must be {expected}")]
    WrongResult {
        /// The name of the operation.
        f: String,
        /// The answer.
        answer: String,
        /// A description of the right form.
        expected: String,
    },
    /// It printed an answer although there was no open operation.
    #[error("the client answered one operation twice; the second answer was `{0}`")]
    SecondAnswer(String),
}

impl From<LinesCodecError> for CommandError {
    fn from(why: LinesCodecError) -> CommandError {
        CommandError::InvalidAnswer("...".into(), why.to_string())
    }
}

impl CommandError {
    /// Returns whether the client has a bug, so that its answers mean nothing.
    fn is_bug(&self) -> bool {
        matches!(self, CommandError::WrongResult { .. } | CommandError::SecondAnswer(_))
    }

    /// Returns whether retrying is pointless, because the client has a bug or its program is
    /// missing.
    pub fn is_permanent(&self) -> bool {
        self.is_bug()
            || matches!(self, CommandError::InvalidAnswer(..))
            || matches!(self, CommandError::Exited(status) if status.code() == Some(NOT_FOUND))
    }
}

impl ClientProcess {
    fn start(deployment: &Deployment, node: NodeId) -> io::Result<ClientProcess> {
        let mut process = deployment.start_client(node)?;
        let no_pipe = || io::Error::other("its stdin or stdout is not connected");
        let stdin = process.0.stdin.take().ok_or_else(no_pipe)?;
        let stdout = process.0.stdout.take().ok_or_else(no_pipe)?;
        let answers = FramedRead::new(stdout, LinesCodec::new_with_max_length(ANSWER_MAX));
        Ok(ClientProcess { process, stdin, answers })
    }

    /// Sends one operation and waits for the answer. Also returns its text.
    async fn ask(
        &mut self,
        operation: &WireOperation<'_>,
        limit: Duration,
    ) -> Result<(Reply, String), CommandError> {
        let mut line = serde_json::to_string(operation).map_err(io::Error::other)?;
        line.push('\n');
        let exchange = async {
            // If the process no longer reads, it has exited or will not answer; both are handled
            // below.
            let _ = self.stdin.write_all(line.as_bytes()).await;
            match self.answers.next().await.transpose()? {
                Some(line) => Ok((parse(&line)?, line)),
                None => Err(CommandError::Exited(self.process.0.wait().await?)),
            }
        };
        timeout(limit, exchange).await.unwrap_or(Err(CommandError::Timeout(limit)))
    }
}

fn shorten(line: &str) -> String {
    crate::text::cut(&secret::mask(line), SHOWN_MAX)
}

fn parse(line: &str) -> Result<Reply, CommandError> {
    let mut reply: Reply = serde_json::from_str(line).map_err(|error| {
        CommandError::InvalidAnswer(shorten(line), secret::mask(&error.to_string()))
    })?;
    reply.fields.get_mut("error").into_iter().for_each(secret::mask_error);
    let is_long = |text: &str| text.split(|it: char| !it.is_ascii_digit()).any(|it| it.len() >= 19);
    if is_long(line) {
        // Other fields must not decide how a value is recorded.
        let value = Value::from_json(line).and_then(|it| it.get("value").cloned());
        reply.exact = value.filter(|it| is_long(&it.to_string()));
    }
    Ok(reply)
}

impl CommandClient {
    /// Creates a client, which starts its processes when they are needed. `probe` is a harmless
    /// operation of the workload.
    pub(crate) fn new(
        deployment: Deployment,
        run_keys: Option<RunKeys>,
        workload: String,
        probe: Operation,
    ) -> CommandClient {
        CommandClient {
            patience: deployment.file().timeout,
            startup: None,
            deployment,
            run_keys: run_keys.unwrap_or_default(),
            workload,
            probe,
            running: BTreeMap::new(),
            unready: None,
            was_refused: false,
            is_ready: true,
        }
    }

    /// Runs the harmless operation.
    pub(crate) async fn try_probe(&mut self, node: NodeId) -> Result<Answer, CommandError> {
        let probe = Operation { node, ..self.probe.clone() };
        self.try_call(&probe).await
    }

    /// Runs an operation. A process that fails to answer is stopped.
    async fn try_call(&mut self, job: &Operation) -> Result<Answer, CommandError> {
        let (node, mut sent) = (job.node, Cow::Borrowed(job));
        match job.request {
            _ if self.run_keys.prefix().is_empty() => {}
            Request::Log(_) => sent.to_mut().request = self.run_keys.request(job.request.clone()),
            _ => sent.to_mut().invocation = self.run_keys.operation(&job.invocation),
        }
        let Some(operation) = wire(&sent) else {
            return Ok(logs::local_answer(&job.request));
        };
        let (mut running, is_new) = self.take(node).await?;
        let limit = if is_new { self.patience } else { self.deployment.file().timeout };
        let begin = Instant::now();
        let answer = running.ask(&operation, limit).await;
        if is_new && answer.is_ok() {
            self.startup = self.startup.max(Some(begin.elapsed()));
        } else if is_new
            && let Err(error @ CommandError::Timeout(_)) = &answer
            && (limit == self.deployment.file().timeout || !self.is_database_silent(error))
        {
            // Perhaps it was only slow to start, so the next one gets more time. But after several
            // outages, a client must not wait through the whole recovery time.
            let most = self.deployment.file().ready_max().max(self.patience);
            self.patience = most.min(2 * self.patience);
        }
        let (answer, line) = answer?;
        // After a failover, a process may stay connected to a node that refuses everything. But a
        // new one may learn the leader from its first refusal, unless it exits.
        self.was_refused = answer.kind == Kind::Fail;
        let is_useless = self.was_refused
            && self.deployment.is_healed()
            && (!is_new || timeout(REFUSED_FOR, running.process.0.wait()).await.is_ok());
        if answer.kind != Kind::Info && !is_useless {
            self.running.insert(node, running);
        }
        let read = if let Request::Log(sent) = &sent.request
            && (answer.kind != Kind::Info || !is_list_read(job))
        {
            logs::outcome(sent, answer, &self.run_keys).map(Answer::Outcome)
        } else {
            completion(&self.workload, &sent.invocation, &job.invocation, answer)
                .map(Answer::Completion)
        };
        read.map_err(|expected| {
            let (f, answer) = (operation.f.to_owned(), shorten(&line));
            CommandError::WrongResult { f, answer, expected }
        })
    }

    /// Takes the process for a node, or starts a new one. Also returns whether it is new.
    async fn take(&mut self, node: NodeId) -> Result<(ClientProcess, bool), CommandError> {
        match (self.answers_twice(node, Duration::ZERO).await, self.running.remove(&node)) {
            (Some(error), _) => Err(error),
            // If it has exited, the operation ends with `info`, because its session is over.
            (None, Some(running)) => Ok((running, false)),
            (None, None) => Ok((ClientProcess::start(&self.deployment, node)?, true)),
        }
    }

    /// Checks whether the process of a node prints anything within this time although there is no
    /// open operation.
    pub async fn answers_twice(&mut self, node: NodeId, limit: Duration) -> Option<CommandError> {
        // There is no such line, as it should be, if the time runs out or the process has exited.
        let line = timeout(limit, self.running.get_mut(&node)?.answers.next()).await.ok()??;
        let second =
            |line: String| parse(&line).err().unwrap_or(CommandError::SecondAnswer(shorten(&line)));
        Some(line.map_or_else(CommandError::from, second))
    }

    /// Returns whether the database is the reason why a new process could not serve. If earlier
    /// processes could, a client that cannot reach the database exits, answers `info` or waits.
    fn is_database_silent(&self, error: &CommandError) -> bool {
        self.startup.is_some_and(|startup| match error {
            CommandError::Exited(_) | CommandError::Unavailable => true,
            CommandError::Timeout(limit) => *limit > SLOW_START * startup,
            _ => false,
        })
    }

    /// Returns the answer for an operation that was sent (or not) but has no result.
    fn failed(&self, job: Operation, error: &CommandError, was_sent: bool) -> Answer {
        let why = error.to_string();
        let is_client_at_fault = !was_sent && !self.is_database_silent(error);
        let label = if is_client_at_fault { CLIENT_NOT_READY } else { "client-failed" };
        match job.request {
            _ if error.is_bug() => Answer::ClientBug(with_log(&self.deployment, &why)),
            Request::Log(_) if !was_sent => {
                Answer::Outcome(Outcome::Refused(format!("{label}: {why}")))
            }
            Request::Log(_) if !is_list_read(&job) => Answer::Outcome(Outcome::Unknown(why)),
            _ => Answer::Completion(Completion {
                kind: if was_sent { EventType::Info } else { EventType::Fail },
                value: job.invocation.value,
                error: Some(Value::list([Value::str(label), Value::str(why)])),
            }),
        }
    }
}

impl Caller for CommandClient {
    async fn call(&mut self, job: Operation) -> Answer {
        let node = job.node;
        if job.renews {
            self.running.clear();
        }
        // A failure during the faults does not show whether the node has recovered since.
        let is_healed = self.deployment.is_healed();
        self.unready.take_if(|(unready, _)| *unready != node || is_healed);
        let is_new = !self.running.contains_key(&node);
        if self.unready.is_none() && is_new && wire(&job).is_some() {
            self.prepare(node).await;
        }
        let had_process = self.running.contains_key(&node);
        let answer = match self.unready.take() {
            Some((_, error)) => self.failed(job, &error, false),
            None => self.try_call(&job).await.unwrap_or_else(|why| match why {
                CommandError::Exited(status) if is_new && is_healed && !self.was_refused => {
                    self.failed(job, &CommandError::Crashed(status), true)
                }
                why => self.failed(job, &why, true),
            }),
        };
        if had_process && !self.running.contains_key(&node) && self.deployment.is_healed() {
            self.deployment.set_stale_clients();
        }
        self.is_ready =
            is_healed || self.running.contains_key(&node) && !self.deployment.is_down(node);
        answer
    }

    fn is_ready(&self) -> bool {
        self.is_ready
    }

    async fn prepare(&mut self, node: NodeId) {
        if !self.running.contains_key(&node) {
            self.unready = match self.try_probe(node).await {
                Ok(_) if self.running.contains_key(&node) => return,
                Ok(_) => Some((node, CommandError::Unavailable)),
                Err(error) => Some((node, error)),
            };
        }
        sleep(REFUSED_FOR).await;
    }
}

/// Returns whether a request to a log is a read of the workload `list`, which would record an
/// unknown outcome as `fail`. But the process is replaced, so only `info` ends its session.
fn is_list_read(job: &Operation) -> bool {
    job.invocation.f.as_str() == "read"
}

/// Adds the end of the clients' stderr to an error.
pub(crate) fn with_log(deployment: &Deployment, why: &str) -> String {
    let tail = node_logs::tail(&deployment.client_log());
    tail.map_or_else(|| why.to_owned(), |tail| format!("{why}\n{tail}"))
}

/// Returns an operation as a client process reads it; `None` if it needs no process.
/// For logs this is made from the request, because only that contains the offset up to which the
/// client has read. Everything else has the form of the history.
fn wire(Operation { process, invocation, request, .. }: &Operation) -> Option<WireOperation<'_>> {
    if let Request::Log(request) = request {
        return logs::operation(*process, request);
    }
    let key = invocation.key.as_ref().map_or(serde_json::Value::Null, Into::into);
    let value = (&invocation.value).into();
    Some(WireOperation { process: *process, f: &invocation.f, key, value })
}

/// Converts a reply to the completion of an operation. `sent` is the operation with the keys that
/// the database knows. The error describes the right form of the result.
fn completion(
    workload: &str,
    sent: &Invocation,
    invocation: &Invocation,
    mut reply: Reply,
) -> Result<Completion, String> {
    let error = reply.fields.remove("error").map(Value::from).filter(|error| !error.is_null());
    // A receipt may be any text. Masks in other results could change the verdict.
    let receipt = reply.fields.get_mut("value").filter(|_| sent.f.as_str() == "request");
    if let Some(receipt) = receipt.filter(|it| !it.is_number()) {
        secret::mask_error(receipt);
        // Rounding may have hidden a password of digits.
        reply.exact = reply.exact.filter(|it| secret::mask(&it.to_string()) == it.to_string());
    }
    let result = reply.exact.or_else(|| reply.fields.remove("value").map(Value::from));
    let (kind, value) = match reply.kind {
        Kind::Fail => (EventType::Fail, invocation.value.clone()),
        // The client may have got a message, but no answer to its acknowledgement.
        Kind::Info if sent.f.as_str() == "dequeue" && matches!(result, Some(Value::Int(1..))) => {
            (EventType::Info, result.unwrap_or_default())
        }
        Kind::Info => (EventType::Info, invocation.value.clone()),
        Kind::Ok => {
            let result = answer::result(workload, sent, result)?;
            (EventType::Ok, with_keys(&invocation.value, result))
        }
    };
    Ok(Completion { kind, value, error: error.filter(|_| kind != EventType::Ok) })
}

/// Gives the micro-operations of a result the keys that the history has.
fn with_keys(requested: &Value, result: Value) -> Value {
    let (Some(ops), Some(done)) = (requested.as_list(), result.as_list()) else { return result };
    if ops.len() != done.len() {
        return result;
    }
    let done = ops.iter().zip(done).map(|(op, done)| match (op.as_list(), done.as_list()) {
        (Some([_, key, _]), Some([f, _, value])) => {
            Value::list([f.clone(), key.clone(), value.clone()])
        }
        _ => done.clone(),
    });
    Value::list(done.collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replies_become_completions() {
        let json = |text: &str| Value::from_json(text).unwrap();
        for (sent, line, kind, value) in [
            ("null", r#"{"type":"ok","value":17}"#, EventType::Ok, "17"),
            ("null", r#"{"type":"ok","value":null}"#, EventType::Ok, "null"),
            ("17", r#"{"type":"ok"}"#, EventType::Ok, "17"),
            ("[1,2]", r#"{"type":"fail","error":"value is 3"}"#, EventType::Fail, "[1,2]"),
            ("5", r#"{"type":"info","extra":1}"#, EventType::Info, "5"),
        ] {
            let invocation = Invocation::new("f").value(json(sent));
            let done =
                completion("register", &invocation, &invocation, parse(line).unwrap()).unwrap();
            assert_eq!((done.kind, done.value), (kind, json(value)), "{line}");
        }
        let traced = r#"{"type":"ok","value":0.10000000000000001,"trace":9223372036854775807}"#;
        assert_eq!(parse(traced).unwrap().exact, None);
        for (workload, f) in [("unique-ids", "generate"), ("once", "request")] {
            let large = parse(r#"{"type":"ok","value":[18446744073709551617]}"#).unwrap();
            let id = completion(workload, &Invocation::new(f), &Invocation::new(f), large);
            assert_eq!(id.unwrap().value.to_string(), "[18446744073709551617]");
        }
        let (requested, done) = (r#"[["append",1,5]]"#, r#"[["append",71,5]]"#);
        assert_eq!(with_keys(&json(requested), json(done)), json(requested));
    }

    #[test]
    fn passwords_are_masked_in_all_parts_of_an_error_or_a_receipt() {
        secret::hide("password=7391551");
        let reply = parse(r#"{"type":"fail","error":{"7391551":["7391551",7391551]}}"#).unwrap();
        assert!(!reply.fields["error"].to_string().contains("7391551"));
        let reply = parse(r#"{"type":"ok","value":{"url":"/?token=7391551"}}"#).unwrap();
        let request = Invocation::new("request");
        let receipt = completion("once", &request, &request, reply).unwrap().value;
        assert!(!receipt.to_string().contains("7391551"));
    }

    #[test]
    fn a_password_is_masked_in_json_within_json() {
        secret::hide(r#"password='hun"ter'"#);
        assert_eq!(secret::mask(r#"hun\\\"ter"#), "$QUORATE_PASSWORD");
    }

    #[test]
    fn lines_that_are_no_replies_are_explained() {
        for (line, part) in [
            ("hello", "`hello`"),
            (r#"{"value":1}"#, "missing field `type`"),
            (r#"{"type":"OK"}"#, "OK"),
        ] {
            let error = parse(line).unwrap_err().to_string();
            assert!(error.contains(part), "{error}");
        }
    }
}
