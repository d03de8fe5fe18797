//! Watches of etcd: a request whose response never ends, with one JSON object per line. A task
//! reads the response, so that a silent node does not block the client.

use super::gateway::{Gateway, Header, KeyValue, Pair, name};
use crate::world::external::common::CallError;
use quorate_targets::api::watch::{Change, Message};
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

/// How long one call collects messages.
const COLLECT_TIME: Duration = Duration::from_millis(100);
/// How many progress reports are requested when a watch opens.
const PROGRESS_REQUESTS: usize = 3;

/// An open watch. Dropping it closes the request.
pub(super) struct Watch {
    _task: JoinSet<()>,
    messages: UnboundedReceiver<Result<Message, CallError>>,
}

#[derive(Deserialize)]
struct Line {
    result: Option<Report>,
    #[serde(default)]
    error: Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Report {
    header: Header,
    created: bool,
    canceled: bool,
    cancel_reason: String,
    events: Vec<Event>,
}

#[derive(Deserialize)]
struct Event {
    kv: Pair,
}

impl Watch {
    /// Watches the keys below `root` from revision `from` on.
    pub(super) fn open(gateway: &Gateway, root: &str, from: u64, progress: bool) -> Watch {
        let (first, end) = (format!("{root}/"), format!("{root}0"));
        let create = json!({"create_request": {
            "key": name(&first), "range_end": name(&end), "start_revision": from.to_string()
        }});
        let mut body = create.to_string();
        if progress {
            body.push_str(&r#"{"progress_request":{}}"#.repeat(PROGRESS_REQUESTS));
        }
        let (to, messages) = unbounded_channel();
        let request = gateway.request("watch").body(body);
        let mut task = JoinSet::new();
        task.spawn(async move {
            if let Err(trouble) = read(request, &first, &to).await {
                // The watch may have been closed already.
                let _ = to.send(Err(trouble));
            }
        });
        Watch { _task: task, messages }
    }

    /// Returns the messages since the last call, including those that arrive within
    /// [`COLLECT_TIME`]. The error says why the watch has ended.
    pub(super) async fn collect(&mut self) -> (Vec<Message>, Option<CallError>) {
        let until = Instant::now() + COLLECT_TIME;
        let mut seen = Vec::new();
        while let Ok(message) = timeout_at(until, self.messages.recv()).await {
            match message {
                Some(Ok(message)) => seen.push(message),
                Some(Err(trouble)) => return (seen, Some(trouble)),
                None => return (seen, Some(CallError::Unknown("the watch has ended".into()))),
            }
        }
        (seen, None)
    }
}

/// Reads messages until the response ends.
async fn read(
    request: reqwest::RequestBuilder,
    root: &str,
    to: &UnboundedSender<Result<Message, CallError>>,
) -> Result<(), CallError> {
    let lost = |error: reqwest::Error| CallError::Unknown(crate::usage::with_sources(&error));
    let mut response = request.send().await.map_err(lost)?;
    let mut buffer = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(lost)? {
        buffer.extend_from_slice(&chunk);
        while let Some(end) = buffer.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = buffer.drain(..=end).collect();
            let message = parse(&line, root)?;
            if message.is_some_and(|message| to.send(Ok(message)).is_err()) {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// Parses a line; `None` if it only confirms that the watch was created.
fn parse(line: &[u8], root: &str) -> Result<Option<Message>, CallError> {
    let malformed = || CallError::Unknown("etcd sent a malformed message".into());
    let line: Line = serde_json::from_slice(line).map_err(|_| malformed())?;
    let Some(report) = line.result else { return Err(CallError::Unknown(line.error.to_string())) };
    if report.canceled {
        return Err(CallError::Refused(format!("etcd ended the watch: {}", report.cancel_reason)));
    }
    if report.created {
        return Ok(None);
    }
    let change = |event: &Event| {
        let KeyValue { key, value, revision } = event.kv.decode()?;
        let key = key.strip_prefix(root).unwrap_or(&key).to_owned();
        Ok(Change { key, value, revision: revision as u64 })
    };
    let changes = report.events.iter().map(change).collect::<Result<_, CallError>>()?;
    let revision = report.header.revision.parse().map_err(|_| malformed())?;
    Ok(Some(Message { revision, changes }))
}
