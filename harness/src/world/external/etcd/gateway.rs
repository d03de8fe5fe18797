//! Calls to etcd's JSON gateway, and the classification of their errors.

use crate::secret::decode;
use crate::sync::locked;
use crate::world::external::common::{CallError, parse, role, within};
use crate::world::external::refusals;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use quorate_targets::client::http_client;
use quorate_targets::node::Status;
use reqwest::{StatusCode, Url};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use tokio::time::Instant;

/// The default port of etcd.
const PORT: u16 = 2379;
/// The ends of the errors for a missing user, a wrong password and a missing role.
const DENIED: [&str; 3] = ["user name is empty", "user ID or password", "permission denied"];

/// The clients of a URL share their login. It is so expensive that many at once would all time out.
static LOGINS: Mutex<BTreeMap<Url, Weak<Login>>> = Mutex::new(BTreeMap::new());
type Login = tokio::sync::Mutex<Result<String, CallError>>;

/// The gateway of one node.
pub(super) struct Gateway {
    http: reqwest::Client,
    server: String,
    /// The name and the password of the user, if the URL has one.
    user: Option<Value>,
    login: Arc<Login>,
    pub(super) needs_token: bool,
    /// The result of the login; empty if the server needs none.
    token: String,
    /// The common deadline for all requests of the current operation, if there is one.
    pub(super) deadline: Option<Instant>,
}

/// A key that was found, with its value.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct KeyValue {
    pub(super) key: String,
    pub(super) value: Value,
    /// The revision of its latest change; 0 if the key does not exist.
    pub(super) revision: i64,
}

/// The fields of all answers that this client reads.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Answer {
    /// Every answer of etcd has one, unless it is an error.
    header: Option<Header>,
    kvs: Vec<Pair>,
    succeeded: bool,
    /// The number of deleted keys. It is missing if there were none.
    deleted: String,
    responses: Vec<Part>,
    /// In answers to `status`.
    leader: String,
    /// In answers about leases.
    #[serde(rename = "ID")]
    id: String,
    /// In answers to a login.
    token: String,
    /// In errors.
    code: i64,
    message: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Header {
    member_id: String,
    raft_term: String,
    pub(super) revision: String,
}

/// A key and its value, still encoded.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Pair {
    key: String,
    value: String,
    mod_revision: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Part {
    response_range: Option<Answer>,
}

/// Encodes a key for the gateway.
pub(super) fn name(key: &str) -> String {
    BASE64.encode(key)
}

/// Encodes a value for the gateway.
fn text(value: &Value) -> String {
    BASE64.encode(value.to_string())
}

/// Returns a `put` for a transaction.
pub(super) fn put(key: &str, value: &Value) -> Value {
    json!({"request_put": {"key": name(key), "value": text(value)}})
}

/// Returns the condition of a transaction that a key has this value.
pub(super) fn has_value(key: &str, value: &Value) -> Value {
    json!({"key": name(key), "target": "VALUE", "result": "EQUAL", "value": text(value)})
}

/// Returns the condition that a key was last changed at this revision; 0 if it does not exist.
pub(super) fn has_revision(key: &str, revision: i64) -> Value {
    let revision = revision.to_string();
    json!({"key": name(key), "target": "MOD", "result": "EQUAL", "mod_revision": revision})
}

/// Returns a `range` for a transaction.
pub(super) fn range(key: &str, serializable: bool) -> Value {
    json!({"request_range": range_of(key, None, serializable)})
}

fn range_of(key: &str, end: Option<&str>, serializable: bool) -> Value {
    let end = end.map_or_default(name);
    json!({"key": name(key), "range_end": end, "serializable": serializable})
}

impl Pair {
    pub(super) fn decode(&self) -> Result<KeyValue, CallError> {
        let malformed =
            |what: &str| CallError::Unknown(format!("etcd answered a malformed {what}"));
        let key = BASE64.decode(&self.key).ok().and_then(|key| String::from_utf8(key).ok());
        let key = key.ok_or_else(|| malformed("key"))?;
        let value = parse(BASE64.decode(&self.value).map_err(|_| malformed("value"))?);
        let revision = self.mod_revision.parse().map_err(|_| malformed("revision"))?;
        Ok(KeyValue { key, value, revision })
    }
}

impl Gateway {
    pub(super) fn new(url: &Url) -> Result<Gateway, CallError> {
        let http = http_client().map_err(|error| CallError::Permanent(error.to_string()))?;
        let (host, port) = (url.host_str().unwrap_or_default(), url.port().unwrap_or(PORT));
        let (name, password) = (decode(url.username()), url.password().map(decode));
        let user = (!name.is_empty()).then(|| json!({"name": name, "password": password}));
        let (server, token) = (format!("http://{host}:{port}/v3"), String::new());
        let mut logins = locked(&LOGINS);
        let login = logins.get(url).and_then(Weak::upgrade);
        let login = login.unwrap_or_else(|| Arc::new(Login::new(Ok(String::new()))));
        logins.insert(url.clone(), Arc::downgrade(&login));
        Ok(Gateway { http, server, user, login, needs_token: true, token, deadline: None })
    }

    /// Gets a token if it needs one. Logs in unless another client does so, or has a newer token.
    pub(super) async fn log_in(&mut self) -> Result<(), CallError> {
        let (Some(user), true) = (&self.user, self.needs_token) else { return Ok(()) };
        let old = std::mem::take(&mut self.token);
        if let Ok(mut login) = self.login.try_lock()
            && !matches!(&*login, Ok(token) if *token != old)
        {
            *login = match self.post("auth/authenticate", user).await {
                Err(CallError::Refused(why)) if why.ends_with("not enabled") => Ok(String::new()),
                answer => answer.map(|it| it.token).map_err(CallError::into_refused),
            };
        }
        self.token = self.login.lock().await.clone()?;
        Ok(())
    }

    /// Creates a request without a body.
    pub(super) fn request(&self, method: &str) -> reqwest::RequestBuilder {
        let request = self.http.post(format!("{}/{method}", self.server));
        if self.token.is_empty() { request } else { request.header("authorization", &self.token) }
    }

    async fn post(&self, method: &str, body: &Value) -> Result<Answer, CallError> {
        let request = self.request(method).json(body);
        let exchange = async {
            let sent = request.send().await;
            let response = sent.map_err(|error| {
                let why = crate::usage::with_sources(&error);
                // If the connection failed, nothing was sent.
                if error.is_connect() { CallError::Refused(why) } else { CallError::Unknown(why) }
            })?;
            let status = response.status();
            let body = response.bytes().await;
            let body = body.map_err(|error| CallError::Unknown(error.to_string()))?;
            // Between the client and etcd there may be a gateway, which answers errors of its own.
            match serde_json::from_slice::<Answer>(&body) {
                Ok(answer) if status == StatusCode::OK && answer.header.is_some() => Ok(answer),
                Ok(answer) if refusals::ETCD.contains(&answer.code) => {
                    let why = answer.message;
                    let is_denied = DENIED.iter().any(|end| why.ends_with(end));
                    Err(if is_denied { CallError::Permanent(why) } else { CallError::Refused(why) })
                }
                _ => {
                    Err(CallError::Unknown(format!("{status}: {}", String::from_utf8_lossy(&body))))
                }
            }
        };
        match self.deadline {
            Some(deadline) => within(deadline, exchange).await,
            None => exchange.await,
        }
    }

    pub(super) async fn range(
        &self,
        key: &str,
        end: Option<&str>,
        serializable: bool,
    ) -> Result<Vec<KeyValue>, CallError> {
        let answer = self.post("kv/range", &range_of(key, end, serializable)).await?;
        answer.kvs.iter().map(Pair::decode).collect()
    }

    /// Deletes a key or a range. Returns whether it found any.
    pub(super) async fn delete(&self, key: &str, end: Option<&str>) -> Result<bool, CallError> {
        let range = json!({"key": name(key), "range_end": end.map_or_default(name)});
        Ok(!matches!(&*self.post("kv/deleterange", &range).await?.deleted, "" | "0"))
    }

    /// Runs a transaction. Returns whether its comparisons succeeded, and the keys that it found.
    pub(super) async fn txn(
        &self,
        compare: &[Value],
        success: &[Value],
        failure: &[Value],
    ) -> Result<(bool, Vec<KeyValue>), CallError> {
        let txn = json!({"compare": compare, "success": success, "failure": failure});
        let answer = self.post("kv/txn", &txn).await?;
        let ranges = answer.responses.iter().filter_map(|part| part.response_range.as_ref());
        let found = ranges.flat_map(|range| &range.kvs).map(Pair::decode);
        Ok((answer.succeeded, found.collect::<Result<_, _>>()?))
    }

    /// Runs a transaction of writes and returns its revision.
    pub(super) async fn write(&self, puts: Vec<Value>) -> Result<u64, CallError> {
        let answer = self.post("kv/txn", &json!({"success": puts})).await?;
        let malformed = |_| CallError::Unknown("etcd answered without a revision".into());
        answer.header.unwrap_or_default().revision.parse().map_err(malformed)
    }

    /// Creates a lease of this many seconds and returns its ID.
    pub(super) async fn lease(&self, seconds: u64) -> Result<String, CallError> {
        let grant = json!({"TTL": seconds.to_string()});
        self.post("lease/grant", &grant).await.map(|answer| answer.id)
    }

    pub(super) async fn status(&mut self) -> Result<Status, CallError> {
        // etcd 3.6 needs a token for this. A login of its own would take too long.
        if let Ok(Ok(token)) = self.login.try_lock().as_deref() {
            self.token.clone_from(token);
        }
        let answer = self.post("maintenance/status", &json!({})).await?;
        let header = answer.header.unwrap_or_default();
        let (term, ready) = (header.raft_term.parse().unwrap_or(0), !answer.leader.is_empty());
        Ok(Status { term, ready, ..role(answer.leader == header.member_id) })
    }
}
