//! Code that the built-in clients share: their interface, errors, values in databases that only
//! store text, and URL options.

use super::run_keys::RunKeys;
use crate::secret;
use futures_util::future::BoxFuture;
use quorate_targets::api::{Request, Response};
use quorate_targets::node::Status;
use reqwest::Url;
use serde_json::Value;
use std::ops::RangeInclusive;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// Connections succeed quickly or not at all.
pub(super) const CONNECT_MAX: Duration = Duration::from_secs(1);
/// How long a client pauses after a refused operation. Otherwise it would fail again and again, and
/// use up the operations that the clients of other nodes could complete.
pub(super) const REFUSED_FOR: Duration = Duration::from_millis(100);

/// The future answer of a server.
pub(super) type Pending<'a, T> = BoxFuture<'a, Result<T, CallError>>;

/// A connection to one server, in its protocol.
pub(super) trait Connection: Send {
    /// Sends a request and waits for the answer until `deadline`.
    fn ask(&mut self, request: Request, deadline: Instant) -> Pending<'_, Response>;

    /// Returns whether it can carry another request after one that ended with this error, or
    /// without any.
    fn is_usable(&self, _error: Option<&CallError>) -> bool {
        true
    }

    /// Returns the status of the server, if it reports any.
    fn status(&mut self) -> BoxFuture<'_, Option<Status>> {
        Box::pin(async { None })
    }

    /// Deletes the keys of a run.
    fn delete<'a>(&'a mut self, keys: &'a RunKeys) -> Pending<'a, ()>;
}

/// Returns the status of a server that reports only whether it leads.
pub(super) fn role(is_leader: bool) -> Status {
    let role = if is_leader { "leader" } else { "follower" };
    Status { role: role.into(), ready: true, ..Status::default() }
}

/// The reason why an operation has no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum CallError {
    /// Nothing was sent, or the database reported that the operation had no effect.
    Refused(String),
    /// The operation may have taken effect, or may still do so.
    Unknown(String),
    /// It had no effect, and no later attempt can succeed: an option or the password is wrong.
    Permanent(String),
    /// The client does not work with this kind of server, so the run must end.
    ClientBug(String),
}

impl CallError {
    /// Converts the error of a step that changes nothing: whatever happened, it had no effect.
    pub(super) fn into_refused(self) -> CallError {
        if let CallError::Unknown(why) = self { CallError::Refused(why) } else { self }
    }

    pub(super) fn unsupported() -> CallError {
        CallError::ClientBug("the client of this database does not support this operation".into())
    }
}

impl From<CallError> for String {
    fn from(error: CallError) -> String {
        use CallError::{ClientBug, Permanent, Refused, Unknown};
        let (Refused(why) | Unknown(why) | Permanent(why) | ClientBug(why)) = error;
        // A server may answer with a whole page, which would be in the history many times.
        crate::text::cut(&secret::mask(&why), 1000)
    }
}

/// Waits for an answer until `deadline`.
pub(super) async fn within<T, E: Into<CallError>>(
    deadline: Instant,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, CallError> {
    let answer = timeout_at(deadline, work).await;
    answer.map_err(|_| CallError::Unknown("no answer in time".into()))?.map_err(E::into)
}

/// Follows each element of a list in databases that only store text. So they can append an
/// element in one operation, and a list is never mistaken for a number.
pub(super) const COMMA: char = ',';

/// Parses a stored value: JSON, or a list whose elements each end with a [`COMMA`].
/// Anything else is corrupt, and is returned as text, so that the history shows it.
pub(super) fn parse(bytes: impl AsRef<[u8]>) -> Value {
    let text = String::from_utf8_lossy(bytes.as_ref());
    let list = text.strip_suffix(COMMA).map(|list| format!("[{list}]"));
    serde_json::from_str(list.as_deref().unwrap_or(&text)).unwrap_or_else(|_| {
        let elements = text.split_terminator(COMMA).map(|it| parse(it.as_bytes()));
        if text.contains(COMMA) { elements.collect() } else { text.as_ref().into() }
    })
}

/// Returns an option in the query of a URL.
pub(super) fn option(url: &Url, name: &str) -> Option<String> {
    url.query_pairs().find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
}

/// Returns an option that must be one of these words. The first is the default.
pub(super) fn word<'a>(url: &Url, name: &str, words: &[&'a str]) -> Result<&'a str, CallError> {
    let Some(value) = option(url, name) else { return Ok(words[0]) };
    let wrong = || format!("`{name}` must be {}, not `{value}`", words.join(" or "));
    words.iter().copied().find(|word| *word == value).ok_or_else(|| CallError::Permanent(wrong()))
}

/// Returns an option that is false by default.
pub(super) fn flag(url: &Url, name: &str) -> Result<bool, CallError> {
    Ok(word(url, name, &["false", "true"])? == "true")
}

/// Returns an option that must be in this range. The lowest number is the default.
pub(super) fn number(url: &Url, name: &str, range: RangeInclusive<u8>) -> Result<u8, CallError> {
    let (min, max) = (*range.start(), *range.end());
    let Some(value) = option(url, name) else { return Ok(min) };
    let wrong = || format!("`{name}` must be a number from {min} to {max}, not `{value}`");
    value.parse().ok().filter(|n| range.contains(n)).ok_or_else(|| CallError::Permanent(wrong()))
}

/// Returns a URL without its query, whose options only Quorate understands.
pub(super) fn without_options(url: &Url) -> &str {
    url.as_str().split('?').next().unwrap_or_default()
}
