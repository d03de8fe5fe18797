//! The built-in client for etcd (`etcd://`). It uses the JSON gateway that every etcd server has.
//!
//! | request | etcd operation |
//! |---|---|
//! | read | `range` |
//! | write | a transaction with one or more `put` |
//! | cas | a transaction that compares the value |
//! | transaction | a `range` of all keys, then a transaction that writes if none of them has changed |
//! | sets | one key per element, below the key of the set |
//! | locks | a key with a lease, written only if it does not exist |
//! | watches | `watch` |
//!
//! In its JSON, etcd omits fields that are zero or false, and writes numbers as strings.

mod gateway;
mod watch;

use super::common::{CallError, Connection, Pending, flag, number};
use super::run_keys::RunKeys;
use futures_util::future::BoxFuture;
use gateway::{Gateway, KeyValue, has_revision, has_value, name};
use quorate_targets::api::{self, Response, kv, lock, store, txn, watch as changes};
use quorate_targets::node::Status;
use reqwest::Url;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use tokio::time::Instant;
use watch::Watch;

/// The start of its URLs.
pub const SCHEME: &str = "etcd://";
/// The options in the query of its URLs.
pub const OPTIONS: &[&str] = &["serializable", "ballast"];
/// Transactions of etcd have at most 128 operations by default.
const BALLAST_MAX: u8 = 120;
/// The supported workloads.
pub const WORKLOADS: &[&str] =
    &["register", "append", "wr", "mini-txn", "write-skew", "set", "lock", "watch"];

/// The client of one node.
pub(super) struct Client {
    gateway: Gateway,
    /// Whether nodes answer reads without asking the others.
    serializable: bool,
    /// The number of extra keys in each write. Large transactions take long to apply.
    ballast: u8,
    watch: Option<Watch>,
}

impl Connection for Client {
    fn ask(&mut self, request: api::Request, deadline: Instant) -> Pending<'_, Response> {
        Box::pin(async move {
            self.gateway.deadline = Some(deadline);
            let answer = self.serve(request).await;
            self.gateway.deadline = None;
            // The token may have expired. The words for this depend on the version and the request.
            self.gateway.needs_token = !matches!(answer, Ok(_) | Err(CallError::Unknown(_)));
            answer
        })
    }

    fn status(&mut self) -> BoxFuture<'_, Option<Status>> {
        Box::pin(async { self.gateway.status().await.ok() })
    }

    fn delete<'a>(&'a mut self, keys: &'a RunKeys) -> Pending<'a, ()> {
        // "~" sorts after all characters that key names consist of.
        let end = format!("{}~", keys.prefix());
        Box::pin(async move {
            self.gateway.log_in().await?;
            self.gateway.delete(keys.prefix(), Some(&end)).await.map(drop)
        })
    }
}

impl Client {
    pub(super) fn new(url: &Url) -> Result<Client, CallError> {
        let serializable = flag(url, "serializable")?;
        let ballast = number(url, "ballast", 0..=BALLAST_MAX)?;
        Ok(Client { gateway: Gateway::new(url)?, serializable, ballast, watch: None })
    }

    /// Returns the operations that write a value to `key` and to the extra keys of `object`.
    fn puts(&self, object: &str, key: &str, value: &Value) -> Vec<Value> {
        let ballast = (0..self.ballast).map(|number| format!("{object}.ballast/{number}"));
        let ballast = ballast.map(|key| gateway::put(&key, value));
        [gateway::put(key, value)].into_iter().chain(ballast).collect()
    }

    async fn serve(&mut self, request: api::Request) -> Result<Response, CallError> {
        self.gateway.log_in().await?;
        Ok(match request {
            api::Request::Watch(request) => Response::Watch(self.changes(request).await?),
            api::Request::Lock(request) => Response::Lock(self.lock(request).await?),
            api::Request::Kv(request) => Response::Kv(self.kv(request.op).await?),
            api::Request::Store(request) => Response::Store(self.store(request.op).await?),
            api::Request::Txn(txn::Request { op: txn::Op::Txn { ops, .. }, .. }) => {
                Response::Txn(self.txn(ops).await?)
            }
            _ => return Err(CallError::unsupported()),
        })
    }

    async fn changes(&mut self, request: changes::Request) -> Result<changes::Response, CallError> {
        match request {
            changes::Request::Put { pairs, root } => {
                let put =
                    |(key, value): &(String, Value)| gateway::put(&format!("{root}/{key}"), value);
                let revision = self.gateway.write(pairs.iter().map(put).collect()).await?;
                Ok(changes::Response::Put { revision })
            }
            changes::Request::Watch { root, from, progress } => {
                if let Some(from) = from {
                    self.watch = Some(Watch::open(&self.gateway, &root, from, progress));
                }
                let ended = || CallError::Refused("the watch has ended".into());
                let (messages, over) = self.watch.as_mut().ok_or_else(ended)?.collect().await;
                self.watch.take_if(|_| over.is_some());
                match over {
                    Some(trouble) if messages.is_empty() => Err(trouble),
                    _ => Ok(changes::Response::Messages { messages }),
                }
            }
        }
    }

    async fn kv(&self, op: kv::Op) -> Result<kv::Response, CallError> {
        match op {
            kv::Op::Read { key } => {
                let found = self.gateway.range(&key, None, self.serializable).await?;
                let value = found.into_iter().next().map_or(Value::Null, |found| found.value);
                Ok(kv::Response::Value { value })
            }
            kv::Op::Write { key, value } => {
                self.gateway.write(self.puts(&key, &key, &value)).await?;
                Ok(kv::Response::Done)
            }
            kv::Op::Cas { key, old, new } => {
                let (puts, read) = (self.puts(&key, &key, &new), gateway::range(&key, false));
                let compare = has_value(&key, &old);
                let (is_done, found) = self.gateway.txn(&[compare], &puts, &[read]).await?;
                let seen = Some(found.into_iter().next().unwrap_or_default().value);
                Ok(if is_done { kv::Response::Done } else { kv::Response::Mismatch { seen } })
            }
        }
    }

    async fn store(&self, op: store::Op) -> Result<store::Response, CallError> {
        let element_key = |key: &str, element: &Value| format!("{key}/{element}");
        match op {
            store::Op::Add { key, element, .. } => {
                self.gateway.write(self.puts(&key, &element_key(&key, &element), &element)).await?;
                Ok(store::Response::Done { token: None })
            }
            store::Op::Remove { key, element, .. } => {
                let deleted = self.gateway.delete(&element_key(&key, &element), None).await;
                deleted.map(store::Response::removed)
            }
            store::Op::Elements { key, .. } => {
                // "0" is the character after "/".
                let (first, end) = (format!("{key}/"), format!("{key}0"));
                let found = self.gateway.range(&first, Some(&end), self.serializable).await?;
                let elements = found.into_iter().map(|found| found.value).collect();
                Ok(store::Response::Elements { elements })
            }
            _ => Err(CallError::unsupported()),
        }
    }

    /// Runs a transaction: reads all keys, then writes only if none of them has changed since, so
    /// that everything takes effect at one moment.
    async fn txn(&self, ops: Vec<txn::MicroOp>) -> Result<txn::Response, CallError> {
        let is_known =
            |op: &txn::MicroOp| matches!(op.0, txn::Kind::R | txn::Kind::W | txn::Kind::Append);
        if !ops.iter().all(is_known) {
            return Err(CallError::unsupported());
        }
        let mut keys: BTreeMap<String, KeyValue> =
            ops.iter().map(|op| (op.1.clone(), KeyValue::default())).collect();
        let reads: Vec<_> = keys.keys().map(|key| gateway::range(key, self.serializable)).collect();
        // This step only reads, so a failure has no effect.
        let read = self.gateway.txn(&[], &reads, &[]).await.map_err(CallError::into_refused);
        keys.extend(read?.1.into_iter().map(|found| (found.key.clone(), found)));
        let compare: Vec<_> = keys.iter().map(|(key, it)| has_revision(key, it.revision)).collect();
        let mut written = BTreeMap::new();
        let done = ops.into_iter().map(|op| carry_out(op, &mut keys, &mut written)).collect();
        if !written.is_empty() {
            let puts: Vec<_> = written.iter().map(|(key, it)| gateway::put(key, it)).collect();
            if !self.gateway.txn(&compare, &puts, &[]).await?.0 {
                return Ok(txn::Response::Aborted { reason: "a key had changed".into() });
            }
        }
        Ok(txn::Response::Committed { ops: done })
    }

    /// Acquires or releases a lock. It is held as long as its key exists.
    async fn lock(&self, request: lock::Request) -> Result<lock::Response, CallError> {
        match request {
            lock::Request::Acquire { key, holder, lease_ms } => {
                // Until the last step, nothing has an effect on the lock.
                let holders =
                    self.gateway.range(&key, None, false).await.map_err(CallError::into_refused)?;
                if !holders.is_empty() {
                    return Ok(lock::Response::Held);
                }
                let lease = self.gateway.lease(lease_ms.div_ceil(1000)).await;
                let lease = lease.map_err(CallError::into_refused)?;
                let mut put = gateway::put(&key, &holder.into());
                put["request_put"]["lease"] = lease.into();
                let (taken, _) = self.gateway.txn(&[has_revision(&key, 0)], &[put], &[]).await?;
                Ok(if taken { lock::Response::Done } else { lock::Response::Held })
            }
            lock::Request::Release { key, holder } => {
                let delete = json!({"request_delete_range": {"key": name(&key)}});
                self.gateway.txn(&[has_value(&key, &holder.into())], &[delete], &[]).await?;
                Ok(lock::Response::Done)
            }
        }
    }
}

/// Applies an operation of a transaction to the values that were read.
fn carry_out(
    op: txn::MicroOp,
    keys: &mut BTreeMap<String, KeyValue>,
    written: &mut BTreeMap<String, Value>,
) -> txn::MicroOp {
    let txn::MicroOp(kind, key, value) = op;
    let now = &mut keys.entry(key.clone()).or_default().value;
    match kind {
        txn::Kind::R => return txn::MicroOp(kind, key, now.clone()),
        txn::Kind::Append => {
            *now = now.as_array().into_iter().flatten().chain([&value]).cloned().collect();
        }
        _ => *now = value.clone(),
    }
    written.insert(key.clone(), now.clone());
    txn::MicroOp(kind, key, value)
}
