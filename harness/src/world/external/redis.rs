//! The built-in client for Redis, Valkey and others with their protocol (`redis://`).
//!
//! | request | Redis operation |
//! |---|---|
//! | read, write | `GET`, `SET` |
//! | cas | a script that compares and sets |
//! | transaction | `MULTI`, then `GET`, `SET` and `APPEND`, `EXEC` |
//! | locks | `SET` with `NX` and `PX`; a script that deletes the lock if its holder still has it |
//! | sets, counters | `SADD`, `SREM`, `SMEMBERS`; `INCRBY`, `GET` |
//!
//! With `sentinel=NAME` the URL is that of a sentinel. Like other clients of Sentinel, this one
//! asks it for the primary, stays connected to that server until the connection fails, and then
//! asks again.

use super::common::{self, COMMA, CONNECT_MAX, CallError, Connection, Pending, within};
use super::refusals;
use super::run_keys::RunKeys;
use futures_util::future::BoxFuture;
use quorate_targets::api::{self, Response, kv, lock, store, txn};
use quorate_targets::node::Status;
use redis::aio::MultiplexedConnection;
use redis::{
    AsyncConnectionConfig, Cmd, ErrorKind, FromRedisValue, Pipeline, RedisError, RedisResult,
};
use reqwest::Url;
use serde_json::Value;
use tokio::time::Instant;

/// How long replicas may take to receive a write, in milliseconds.
const WAIT_MS: u32 = 500;
/// Compares and sets. Returns 1, or the current value if it differs.
const CAS: &str = "local seen = redis.call('GET', KEYS[1]) \
                   if seen ~= ARGV[1] then return seen end \
                   redis.call('SET', KEYS[1], ARGV[2]) return 1";

/// Deletes a lock if this holder still has it.
const RELEASE: &str =
    "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end return 1";

/// The client of one node.
pub(super) struct Client {
    connection: MultiplexedConnection,
    /// The number of replicas that must have each write.
    wait: u8,
}

impl From<RedisError> for CallError {
    fn from(error: RedisError) -> CallError {
        match error.code() {
            // The password is wrong or missing.
            Some("WRONGPASS" | "NOAUTH") => CallError::Permanent(error.to_string()),
            Some(word) if refusals::REDIS.contains(&word) => CallError::Refused(error.to_string()),
            _ => CallError::Unknown(error.to_string()),
        }
    }
}

async fn connect(url: &Url) -> RedisResult<MultiplexedConnection> {
    let config = AsyncConnectionConfig::new()
        .set_connection_timeout(Some(CONNECT_MAX))
        .set_response_timeout(None);
    let client = redis::Client::open(common::without_options(url))?;
    client.get_multiplexed_async_connection_with_config(&config).await
}

/// Asks a sentinel for the address of the primary; `None` if the URL is not that of a sentinel.
async fn primary(url: &Url) -> RedisResult<Option<Url>> {
    let Some(name) = common::option(url, "sentinel") else { return Ok(None) };
    let mut ask = redis::cmd("SENTINEL");
    ask.arg("GET-MASTER-ADDR-BY-NAME").arg(name);
    // A sentinel has no databases.
    let mut sentinel = url.clone();
    sentinel.set_path("");
    let address: Option<(String, u16)> = ask.query_async(&mut connect(&sentinel).await?).await?;
    let unknown = || (ErrorKind::Client, "the sentinel does not know a primary with this name");
    let (host, port) = address.ok_or_else(unknown)?;
    let host = if host.contains(':') { format!("[{host}]") } else { host };
    let mut url = url.clone();
    let set = url.set_host(Some(&host)).is_ok() && url.set_port(Some(port)).is_ok();
    if set { Ok(Some(url)) } else { Err(unknown().into()) }
}

/// Asks a sentinel whether the server on its host leads. The primary need not answer for this.
pub(super) async fn sentinel_status(url: &Url) -> Option<Status> {
    Some(common::role(primary(url).await.ok()??.host_str() == url.host_str()))
}

impl Connection for Client {
    fn ask(&mut self, request: api::Request, deadline: Instant) -> Pending<'_, Response> {
        Box::pin(within(deadline, async {
            match request {
                api::Request::Kv(request) => self.kv(request.op).await.map(Response::Kv),
                api::Request::Store(request) => self.store(request.op).await.map(Response::Store),
                api::Request::Txn(txn::Request { op: txn::Op::Txn { ops, .. }, .. }) => {
                    self.txn(ops).await.map(Response::Txn)
                }
                api::Request::Lock(request) => self.lock(request).await.map(Response::Lock),
                _ => Err(CallError::unsupported()),
            }
        }))
    }

    fn is_usable(&self, error: Option<&CallError>) -> bool {
        error.is_none()
    }

    fn status(&mut self) -> BoxFuture<'_, Option<Status>> {
        Box::pin(async { Some(common::role(self.is_primary().await.ok()?)) })
    }

    fn delete<'a>(&'a mut self, keys: &'a RunKeys) -> Pending<'a, ()> {
        // The command needs at least one key, and none is named like the prefix.
        let mut unlink = redis::cmd("UNLINK");
        unlink.arg(keys.prefix()).arg(keys.used());
        Box::pin(async move { self.run(&mut unlink, false).await })
    }
}

impl Client {
    /// Connects to the database, with the help of the sentinel if there is one.
    pub(super) async fn open(url: &Url) -> Result<Client, CallError> {
        let wait = common::number(url, "wait", 0..=u8::MAX)?;
        let primary = primary(url).await?;
        let connection = connect(primary.as_ref().unwrap_or(url)).await?;
        let mut client = Client { connection, wait };
        if primary.is_some() && !client.is_primary().await? {
            let why = "the sentinel named a server that is not the primary";
            return Err(CallError::Refused(why.into()));
        }
        Ok(client)
    }

    async fn is_primary(&mut self) -> Result<bool, CallError> {
        let role: Vec<redis::Value> = self.run(&mut redis::cmd("ROLE"), false).await?;
        let role = role.first().and_then(|role| redis::from_redis_value_ref::<String>(role).ok());
        Ok(role.as_deref() == Some("master"))
    }

    /// Sends commands and waits for their answers.
    async fn send(
        &mut self,
        commands: &Pipeline,
        writes: bool,
    ) -> Result<Vec<RedisResult<redis::Value>>, CallError> {
        let answers: Vec<RedisResult<_>> = commands.query_async(&mut self.connection).await?;
        let is_cluster = |error: &RedisError| matches!(error.code(), Some("MOVED" | "CROSSSLOT"));
        if answers.iter().any(|answer| answer.as_ref().is_err_and(is_cluster)) {
            let why = "the built-in client does not support Redis Cluster; for one that does: \
                       quorate new mine.toml --like redis-cluster";
            return Err(CallError::ClientBug(why.into()));
        }
        if writes && self.wait > 0 && answers.iter().all(Result::is_ok) {
            replicated(&mut self.connection, self.wait.into()).await?;
        }
        Ok(answers)
    }

    /// Runs a single command.
    async fn run<T: FromRedisValue>(
        &mut self,
        command: &mut Cmd,
        writes: bool,
    ) -> Result<T, CallError> {
        let mut commands = redis::pipe();
        commands.ignore_errors().add_command(command.take());
        let answer = self.send(&commands, writes).await?.pop();
        let answer = answer.ok_or_else(|| CallError::Unknown("there is no answer".into()))??;
        Ok(redis::from_redis_value(answer).map_err(RedisError::from)?)
    }

    async fn lock(&mut self, request: lock::Request) -> Result<lock::Response, CallError> {
        let mut command = Cmd::new();
        match request {
            lock::Request::Acquire { key, holder, lease_ms } => {
                command.arg(("SET", key, holder, "NX", "PX", lease_ms))
            }
            lock::Request::Release { key, holder } => {
                command.arg(("EVAL", RELEASE, 1, key, holder))
            }
        };
        let answer: redis::Value = self.run(&mut command, true).await?;
        let held = answer == redis::Value::Nil;
        Ok(if held { lock::Response::Held } else { lock::Response::Done })
    }

    async fn kv(&mut self, op: kv::Op) -> Result<kv::Response, CallError> {
        match op {
            kv::Op::Read { key } => {
                let value = self.run(redis::cmd("GET").arg(key), false).await?;
                Ok(kv::Response::Value { value: parse(value)? })
            }
            kv::Op::Write { key, value } => {
                let mut set = redis::cmd("SET");
                let () = self.run(set.arg(key).arg(value.to_string()), true).await?;
                Ok(kv::Response::Done)
            }
            kv::Op::Cas { key, old, new } => {
                let mut script = redis::cmd("EVAL");
                script.arg(CAS).arg(1).arg(key).arg(old.to_string()).arg(new.to_string());
                match self.run(&mut script, true).await? {
                    redis::Value::Int(1) => Ok(kv::Response::Done),
                    seen => Ok(kv::Response::Mismatch { seen: Some(parse(seen)?) }),
                }
            }
        }
    }

    async fn store(&mut self, op: store::Op) -> Result<store::Response, CallError> {
        let (name, key, argument) = match op {
            store::Op::Elements { key, .. } => {
                let texts: Vec<Vec<u8>> = self.run(redis::cmd("SMEMBERS").arg(key), false).await?;
                let elements = texts.into_iter().map(common::parse).collect();
                return Ok(store::Response::Elements { elements });
            }
            store::Op::Count { key } => {
                // A corrupt counter may be any text.
                let count: Option<Vec<u8>> = self.run(redis::cmd("GET").arg(key), false).await?;
                let value = count.map_or(0.into(), common::parse);
                let siblings = Vec::new();
                return Ok(store::Response::Value { value, siblings, context: None, token: None });
            }
            store::Op::Add { key, element, .. } => ("SADD", key, element.to_string()),
            store::Op::Remove { key, element, .. } => ("SREM", key, element.to_string()),
            store::Op::Increment { key, by } => ("INCRBY", key, by.to_string()),
            _ => return Err(CallError::unsupported()),
        };
        let count: redis::Value = self.run(redis::cmd(name).arg(key).arg(argument), true).await?;
        Ok(match name {
            "SREM" => store::Response::removed(count != redis::Value::Int(0)),
            _ => store::Response::Done { token: None },
        })
    }

    async fn txn(&mut self, ops: Vec<txn::MicroOp>) -> Result<txn::Response, CallError> {
        // Not `atomic()`, which also reports an abort if a proxy does not know MULTI and the
        // server has run the commands one by one.
        let mut commands = redis::pipe();
        commands.ignore_errors().cmd("MULTI");
        for txn::MicroOp(kind, key, value) in &ops {
            match kind {
                txn::Kind::R => commands.cmd("GET").arg(key),
                txn::Kind::W => commands.cmd("SET").arg(key).arg(value.to_string()),
                txn::Kind::Append => commands.cmd("APPEND").arg(key).arg(format!("{value}{COMMA}")),
                _ => return Err(CallError::unsupported()),
            };
        }
        let writes = ops.iter().any(|op| op.0 != txn::Kind::R);
        commands.cmd("EXEC");
        let mut answers = self.send(&commands, writes).await?;
        let is_transaction = answers.first().is_some_and(Result::is_ok);
        let failed = |answer: &redis::Value| matches!(answer, redis::Value::ServerError(_));
        let answers = match answers.pop() {
            // If one command fails, the others take effect all the same.
            Some(Ok(redis::Value::Array(answers))) if !answers.iter().any(failed) => answers,
            Some(Err(error)) if is_transaction => return Err(error.into()),
            other => return Err(CallError::Unknown(format!("the answer to EXEC is {other:?}"))),
        };
        let done = ops.into_iter().zip(answers).map(|(op, answer)| {
            let txn::MicroOp(kind, key, value) = op;
            let value = if kind == txn::Kind::R { parse(answer)? } else { value };
            Ok(txn::MicroOp(kind, key, value))
        });
        Ok(txn::Response::Committed { ops: done.collect::<Result<_, CallError>>()? })
    }
}

/// Waits until this many replicas have all writes of this connection.
async fn replicated(connection: &mut MultiplexedConnection, wait: u32) -> Result<(), CallError> {
    let mut command = redis::cmd("WAIT");
    command.arg(wait).arg(WAIT_MS);
    match command.query_async::<u32>(connection).await {
        Ok(replicas) if replicas >= wait => Ok(()),
        Ok(replicas) => {
            Err(CallError::Unknown(format!("only {replicas} replicas had it within {WAIT_MS} ms")))
        }
        // The write itself took effect.
        Err(error) => Err(CallError::Unknown(error.to_string())),
    }
}

/// Parses a value; returns `null` for a key that does not exist.
fn parse(answer: redis::Value) -> RedisResult<Value> {
    let text: Option<Vec<u8>> = redis::from_redis_value(answer)?;
    Ok(text.map_or(Value::Null, common::parse))
}
