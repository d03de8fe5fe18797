//! The built-in clients for `PostgreSQL` (`postgres://`), `MySQL` and `MariaDB` (`mysql://`), and
//! others with their protocols.
//!
//! Keys are rows `(k, v)` of tables that the run creates and drops. Values are JSON. A list is
//! stored as its elements, each followed by a comma, so that an append is one `UPDATE`.
//!
//! | request | SQL |
//! |---|---|
//! | read, write, cas | `SELECT`; `INSERT`, or `UPDATE` if the row exists; `UPDATE … WHERE v =` |
//! | transaction | `BEGIN`, a statement for each operation, `COMMIT` |
//! | reads by predicate | `SELECT … WHERE k >= … AND k < …` |
//! | sets | one row per element |
//!
//! A transaction that fails before `COMMIT` is sent has certainly had no effect: the server rolls
//! it back when the connection ends.

pub mod dialect;
#[cfg(feature = "databases")]
mod mysql;
#[cfg(feature = "databases")]
mod postgres;
mod session;

use super::common::{self, CallError, Connection, Pending, flag, within};
use super::run_keys::RunKeys;
use crate::checking;
use dialect::{Dialect, Driver, SqlError};
use futures_util::future::BoxFuture;
use quorate_checkers::models::{Family, Model};
use quorate_targets::api::{self, Response, kv, store, txn};
use quorate_targets::names::{UnknownName, find_named};
use quorate_targets::node::Status;
use quorate_workloads::registry::Entry;
use quorate_workloads::workload::Check;
use reqwest::Url;
use session::{Open, Sql};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// The start of URLs for `PostgreSQL`.
pub const POSTGRES: &str = "postgres://";
/// The start of URLs for `MySQL` and `MariaDB`.
pub const MYSQL: &str = "mysql://";
/// The option with which a client of `PostgreSQL` follows the primary, named as in libpq.
pub const SESSION_ATTRS: &str = "target_session_attrs";
/// The options in the query of its URLs.
pub const OPTIONS: &[&str] =
    &["isolation", "tables", "writes", SESSION_ATTRS, "batch", "lock", "index", "update"];
/// The supported workloads.
pub const WORKLOADS: &[&str] = &[
    "append",
    "register",
    "wr",
    "mini-txn",
    "bank",
    "long-fork",
    "write-skew",
    "g2",
    "closed-predicate",
    "causal-reverse",
    "monotonic",
    "set",
];

quorate_checkers::named_enum! {
    /// An isolation level.
    pub(crate) enum Level {
        ReadUncommitted = "read-uncommitted",
        ReadCommitted = "read-committed",
        RepeatableRead = "repeatable-read",
        Serializable = "serializable",
    }
}

impl Level {
    /// Returns its name in SQL.
    pub(crate) fn words(self) -> String {
        self.name().replace('-', " ")
    }

    /// Returns the consistency model that it guarantees according to the manuals: `PostgreSQL`,
    /// "Transaction Isolation"; `MySQL`, "Consistent Nonlocking Reads".
    fn promise(self) -> &'static str {
        if self == Level::RepeatableRead { "snapshot-isolation" } else { self.name() }
    }
}

/// Returns the isolation level in the query of a URL.
pub(super) fn level(query: &str) -> Result<Level, UnknownName> {
    let named = query.trim_end().split('&').find_map(|pair| pair.strip_prefix("isolation="));
    let Some(name) = named else { return Ok(Level::Serializable) };
    find_named("isolation level", name, Level::ALL.into_iter(), |level| level.name())
}

/// Returns the model that a workload is checked against at an isolation level; `None` if that
/// level does not guarantee what the workload checks.
pub(super) fn promise(entry: &Entry, level: Level, has_replicas: bool) -> Option<&'static str> {
    if entry.checks.iter().any(|check| matches!(check, Check::Transactions(_))) {
        return Some(level.promise());
    }
    // A single server shows every commit to all later snapshots, but a replica may lag behind.
    let is_current = level >= Level::RepeatableRead && !has_replicas;
    let promised = [Family::Transactions.find(level.promise())?, Model::StrongSnapshotIsolation];
    let promised = &promised[..=usize::from(is_current)];
    match entry.checks.first()? {
        Check::At(models, _) => {
            let is_promised = |least| promised.iter().any(|model| model.implies(least));
            let promise =
                if is_current { checking::default_guarantee(entry) } else { level.promise() };
            models.iter().copied().any(is_promised).then_some(promise)
        }
        Check::Linearizable(_) if has_replicas => None,
        _ => (level >= Level::ReadCommitted).then(|| checking::default_guarantee(entry)),
    }
}

/// Connects to a server. Also returns its dialect.
pub async fn connect(url: &Url) -> Result<(Box<dyn Driver>, &'static Dialect), SqlError> {
    match (url.scheme(), common::option(url, SESSION_ATTRS).as_deref()) {
        #[cfg(feature = "databases")]
        ("mysql" | "mariadb", None) => {
            Ok((mysql::connect(common::without_options(url)).await?, &dialect::MYSQL))
        }
        #[cfg(feature = "databases")]
        ("postgres" | "postgresql", attrs @ (None | Some("read-write"))) => {
            Ok((postgres::connect(url, attrs.is_some()).await?, &dialect::POSTGRES))
        }
        (_, Some(_)) => Err(SqlError::permanent(format!(
            "`{SESSION_ATTRS}` must be read-write, and is only for {POSTGRES}"
        ))),
        (scheme, _) => Err(SqlError::permanent(format!("there is no client for {scheme}://"))),
    }
}

/// Opens a session with the options of its URL. In a database that existed before, each run has
/// its own tables.
pub(super) async fn open(
    url: &Url,
    keys: Option<&RunKeys>,
    may_write: bool,
) -> Result<impl Connection + use<>, CallError> {
    let level = level(url.query().unwrap_or_default());
    let sql = Sql {
        table: keys.map_or("quorate_", RunKeys::prefix).replace('-', "_"),
        tables: common::number(url, "tables", 1..=9)?.into(),
        level: level.map_err(|unknown| CallError::Permanent(unknown.to_string()))?,
        lock: flag(url, "lock")?,
        batch: flag(url, "batch")?,
        index: flag(url, "index")?,
        update: flag(url, "update")?,
    };
    match Open::new(url, sql, may_write).await {
        Err(stop) if stop.is_permanent => Err(CallError::Permanent(stop.to_string())),
        opened => Ok(opened?),
    }
}

impl Connection for Open {
    fn ask(&mut self, request: api::Request, deadline: Instant) -> Pending<'_, Response> {
        Box::pin(async move {
            match request {
                api::Request::Kv(request) => kv(deadline, self, request.op).await.map(Response::Kv),
                api::Request::Store(request) => {
                    within(deadline, store(self, request.op)).await.map(Response::Store)
                }
                api::Request::Txn(txn::Request { op: txn::Op::Txn { ops, pause_ms }, .. }) => {
                    let pause = Duration::from_millis(pause_ms);
                    transaction(deadline, self, ops, pause).await.map(Response::Txn)
                }
                _ => Err(CallError::unsupported()),
            }
        })
    }

    /// Without an answer, the server may still be busy with the request.
    fn is_usable(&self, error: Option<&CallError>) -> bool {
        !matches!(error, Some(CallError::Unknown(_))) && self.is_idle()
    }

    fn status(&mut self) -> BoxFuture<'_, Option<Status>> {
        Box::pin(async { Some(common::role(!self.follows().await.ok()?)) })
    }

    fn delete<'a>(&'a mut self, _: &'a RunKeys) -> Pending<'a, ()> {
        Box::pin(async { Ok(self.drop_tables().await?) })
    }
}

/// Checks whether a request may change data.
pub(super) fn writes(request: &api::Request) -> bool {
    match request {
        api::Request::Kv(request) => !matches!(request.op, kv::Op::Read { .. }),
        api::Request::Store(request) => !matches!(request.op, store::Op::Elements { .. }),
        api::Request::Txn(txn::Request { op: txn::Op::Txn { ops, .. }, .. }) => {
            !ops.iter().all(|op| op.0.is_read_only())
        }
        _ => true,
    }
}

impl From<SqlError> for CallError {
    fn from(stop: SqlError) -> CallError {
        let why = stop.to_string();
        if stop.is_refusal { CallError::Refused(why) } else { CallError::Unknown(why) }
    }
}

async fn kv(deadline: Instant, open: &mut Open, op: kv::Op) -> Result<kv::Response, CallError> {
    match op {
        kv::Op::Read { key } => {
            Ok(kv::Response::Value { value: within(deadline, open.read(&key)).await? })
        }
        kv::Op::Write { key, value } => {
            within(deadline, open.write(&key, &value)).await?;
            Ok(kv::Response::Done)
        }
        kv::Op::Cas { key, old, new } => {
            if within(deadline, open.cas(&key, &old, &new)).await? {
                return Ok(kv::Response::Done);
            }
            let seen = within(deadline, open.read(&key)).await.ok();
            if seen.is_none() {
                open.abandon();
            }
            // The read came later, when the key may have had the expected value.
            Ok(kv::Response::Mismatch { seen: seen.filter(|seen| *seen != old) })
        }
    }
}

async fn store(open: &mut Open, op: store::Op) -> Result<store::Response, CallError> {
    match op {
        store::Op::Add { key, element, .. } => {
            open.write(&format!("{key}/{element}"), &element).await?;
            Ok(store::Response::Done { token: None })
        }
        store::Op::Remove { key, element, .. } => {
            Ok(store::Response::removed(open.delete(&format!("{key}/{element}")).await?))
        }
        store::Op::Elements { key, .. } => {
            Ok(store::Response::Elements { elements: open.scan(&format!("{key}/")).await? })
        }
        _ => Err(CallError::unsupported()),
    }
}

/// Runs all operations of a transaction, with a pause before the last, and commits.
async fn transaction(
    deadline: Instant,
    open: &mut Open,
    ops: Vec<txn::MicroOp>,
    pause: Duration,
) -> Result<txn::Response, CallError> {
    let aborted = |reason: String| Ok(txn::Response::Aborted { reason });
    let work = async {
        open.begin().await?;
        let mut done = Vec::with_capacity(ops.len());
        let parts: Vec<_> = ops.chunk_by(|one, next| open.sql.joins(one, next)).collect();
        for part in parts {
            if !pause.is_zero() && done.len() + part.len() == ops.len() {
                sleep(pause).await;
            }
            if let [txn::MicroOp(kind, key, value)] = part {
                let result = open.step(*kind, key, value).await?;
                done.push(txn::MicroOp(*kind, key.clone(), result));
            } else {
                done.extend(open.read_all(part).await?);
            }
        }
        Ok::<_, SqlError>(done)
    };
    let done = match timeout_at(deadline, work).await {
        Ok(Ok(done)) => done,
        Ok(Err(stop)) => {
            // If this fails, the connection counts as busy and is dropped, which also rolls back.
            let _ = timeout_at(deadline, open.end("ROLLBACK")).await;
            return aborted(stop.to_string());
        }
        Err(_) => return aborted("it took too long and was abandoned before the commit".into()),
    };
    match timeout_at(deadline, open.end("COMMIT")).await {
        Ok(Ok(())) => Ok(txn::Response::Committed { ops: done }),
        Ok(Err(stop)) if stop.is_refusal => aborted(stop.to_string()),
        Ok(Err(stop)) => Err(CallError::Unknown(stop.to_string())),
        Err(_) => Err(CallError::Unknown("no answer to COMMIT in time".into())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_do_not_promise_linearizable_registers() {
        let register = quorate_workloads::registry::find("register").unwrap();
        assert_eq!(promise(register, Level::Serializable, false), Some("linearizable"));
        assert_eq!(promise(register, Level::Serializable, true), None);
    }
}
