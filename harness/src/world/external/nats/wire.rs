//! The part of the protocol of NATS that requests and their answers need. The manual describes
//! it under "Client Protocol". Nothing happens in the background, and nothing is sent twice.

use crate::secret::decode;
use crate::text;
use crate::world::external::common::{CONNECT_MAX, CallError, within};
use futures_util::FutureExt;
use reqwest::Url;
use serde_json::{Value, json};
use std::fmt::Write;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::Instant;

/// The default port of NATS.
const PORT: u16 = 4222;
/// The maximum length of a line or a message.
const BYTES_MAX: usize = 1 << 20;

/// A connection to one server.
pub(super) struct Wire {
    stream: BufReader<TcpStream>,
    /// The subject of an answer is this text and the number of its request.
    inbox: String,
    /// The number of requests so far.
    sent: usize,
    /// The time limit of a request.
    limit: Duration,
    /// Whether a request was given up, perhaps in the middle of a message.
    is_broken: bool,
}

/// A message from the server.
#[derive(Clone)]
pub(super) struct Message {
    subject: String,
    /// The subject for its acknowledgement.
    pub(super) reply: Option<String>,
    /// A code and its description, such as `404 No Messages`; empty for ordinary messages.
    pub(super) status: String,
    pub(super) payload: Vec<u8>,
}

impl From<std::io::Error> for CallError {
    fn from(error: std::io::Error) -> CallError {
        CallError::Unknown(error.to_string())
    }
}

fn unexpected(line: &str) -> CallError {
    CallError::Unknown(format!("the server sent `{}`", text::cut(line, 200)))
}

impl Wire {
    /// Connects and logs in: with user and password, or with a token if the URL has only one.
    pub(super) async fn open(url: &Url, limit: Duration) -> Result<Wire, CallError> {
        let address = format!("{}:{}", url.host_str().unwrap_or(""), url.port().unwrap_or(PORT));
        let stream = within(Instant::now() + CONNECT_MAX, TcpStream::connect(address)).await?;
        stream.set_nodelay(true)?;
        let mut login = match (url.username(), url.password().unwrap_or("")) {
            ("", token) | (token, "") => json!({ "auth_token": decode(token) }),
            (user, password) => json!({ "user": decode(user), "pass": decode(password) }),
        };
        for (name, value) in [("verbose", false), ("headers", true), ("no_responders", true)] {
            login[name] = value.into();
        }
        let inbox = format!("_INBOX.{:x}.", rand::random::<u128>());
        let greeting = format!("CONNECT {login}\r\nSUB {inbox}* 1\r\nPING\r\n");
        let stream = BufReader::new(stream);
        let mut wire = Wire { stream, inbox, sent: 0, limit, is_broken: false };
        let line = wire.line().await?;
        let info = line.strip_prefix("INFO").and_then(|info| info.parse::<Value>().ok());
        if info.ok_or_else(|| unexpected(&line))?["tls_required"] == true {
            return Err(CallError::Permanent("the server needs TLS, which Quorate lacks".into()));
        }
        wire.stream.write_all(greeting.as_bytes()).await?;
        match wire.answer().await? {
            line if line == "PONG" => Ok(wire),
            line if line.contains("Authorization Violation") => Err(CallError::Permanent(line)),
            line => Err(unexpected(&line)),
        }
    }

    /// Returns whether it can carry another request. A silent server may still be gone.
    pub(super) fn is_usable(&self) -> bool {
        let next = self.stream.get_ref().peek(&mut [0]).now_or_never();
        !self.is_broken && !matches!(next, Some(Ok(0) | Err(_)))
    }

    /// Sends a request for each body, all at once, and returns the answers in the same order.
    pub(super) async fn request<const N: usize>(
        &mut self,
        subject: &str,
        bodies: [String; N],
    ) -> Result<[Message; N], CallError> {
        let (first, deadline) = (self.sent, Instant::now() + self.limit);
        let mut text = String::new();
        for body in bodies {
            let Wire { inbox, sent, .. } = self;
            let _ = write!(text, "PUB {subject} {inbox}{sent} {}\r\n{body}\r\n", body.len());
            *sent += 1;
        }
        self.is_broken = true;
        within(deadline, self.stream.write_all(text.as_bytes())).await?;
        let mut answers = std::collections::BTreeMap::new();
        while answers.len() < N {
            let message = within(deadline, self.message()).await?;
            let number = match message.subject.strip_prefix(&self.inbox) {
                Some(number) => number.parse().ok(),
                // A message from a queue keeps its subject, which is the name of the queue.
                None => subject.contains(&format!(".NEXT.{}.", message.subject)).then_some(first),
            };
            // Others are second answers to earlier requests, as from two leaders.
            if let Some(number) = number.filter(|number| (first..self.sent).contains(number)) {
                answers.entry(number).or_insert(message);
            }
        }
        self.is_broken = false;
        Ok(std::array::from_fn(|at| answers[&(first + at)].clone()))
    }

    /// Reads `MSG subject id [reply] length` or `HMSG subject id [reply] headers length`, and the
    /// bytes that follow.
    async fn message(&mut self) -> Result<Message, CallError> {
        let line = self.answer().await?;
        let words: Vec<&str> = line.split_whitespace().collect();
        let (subject, reply, headers, length) = match words.as_slice() {
            ["MSG", subject, _, reply @ .., length] => (*subject, reply, "0", length),
            ["HMSG", subject, _, reply @ .., headers, length] => {
                (*subject, reply, *headers, length)
            }
            _ => return Err(unexpected(&line)),
        };
        let size = |text: &str, max: usize| {
            text.parse().ok().filter(|size: &usize| *size <= max).ok_or_else(|| unexpected(&line))
        };
        let length = size(length, BYTES_MAX)?;
        let mut bytes = vec![0; length + "\r\n".len()];
        self.stream.read_exact(&mut bytes).await?;
        let (headers, payload) = bytes[..length].split_at(size(headers, length)?);
        let headers = String::from_utf8_lossy(headers);
        let status = headers.lines().next().unwrap_or("").trim_start_matches("NATS/1.0").trim();
        let (subject, reply) = (subject.to_owned(), reply.first().map(ToString::to_string));
        Ok(Message { subject, reply, status: status.to_owned(), payload: payload.to_vec() })
    }

    /// Reads the next line that is not one of those which the server sends by itself.
    async fn answer(&mut self) -> Result<String, CallError> {
        loop {
            match self.line().await? {
                line if line == "PING" => self.stream.write_all(b"PONG\r\n").await?,
                line if line.starts_with("INFO") => {}
                line => return Ok(line),
            }
        }
    }

    async fn line(&mut self) -> Result<String, CallError> {
        let mut line = String::new();
        (&mut self.stream).take(BYTES_MAX as u64).read_line(&mut line).await?;
        let line = line.strip_suffix("\r\n").map(str::to_owned);
        line.ok_or_else(|| CallError::Unknown("the server closed the connection".into()))
    }
}
