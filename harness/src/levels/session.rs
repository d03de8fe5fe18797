//! Sessions of a database that run single statements and detect whether one waits for a lock.
//!
//! Nothing depends on settings of a `PostgreSQL` session, because a pooler may pass each
//! transaction to another one. Above all, statements name the schema of their tables: the user may
//! have a table `test`, too.

use crate::secret;
use crate::world::external::sql;
use crate::world::external::sql::dialect::{Driver, SqlError};
use anyhow::{Context, Result};
use reqwest::Url;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

/// The pause between two attempts to connect.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// The minimum time that a server gets for its first answer.
const CONNECT_TIME: Duration = Duration::from_secs(10);
/// The time limit for dropping the schema.
const CLOSE_MAX: Duration = Duration::from_secs(10);

/// A server with a temporary schema, which exists until [`Database::close`].
pub struct Database {
    url: Url,
    is_postgres: bool,
    /// The session for statements that belong to no script.
    own: Session,
    /// The name and version that the server reports.
    pub version: String,
}

/// A connection.
pub(super) struct Session {
    connection: Mutex<Box<dyn Driver>>,
    schema: String,
    /// The statement that begins a transaction at the level of this session.
    pub(super) begin: String,
    /// The name under which `PostgreSQL` lists this session.
    name: String,
}

impl Session {
    async fn connect(url: &Url, schema: &str) -> Result<Session, SqlError> {
        let connection = Mutex::new(sql::connect(url).await.map_err(masked)?.0);
        let name = random_name();
        Ok(Session { connection, schema: schema.into(), begin: "begin".into(), name })
    }

    /// Runs a statement and returns the first column of its result, with spaces between the rows.
    pub(super) async fn run(&self, sql: &str) -> Result<String, SqlError> {
        let qualify = |sql: String, table| {
            sql.replace(&format!(" {table}"), &format!(" {}.{table}", self.schema))
        };
        let sql = ["test", "other"].into_iter().fold(sql.to_owned(), qualify);
        let rows = self.connection.lock().await.run(&sql).await.map_err(masked)?;
        let values = rows.into_iter().filter_map(|row| row.into_iter().next());
        Ok(values.collect::<Vec<_>>().join(" "))
    }
}

/// Replaces the passwords in an error, because a server may quote them.
fn masked(mut error: SqlError) -> SqlError {
    error.message = secret::mask(&error.message);
    error
}

fn random_name() -> String {
    format!("quorate_{:08x}", rand::random::<u32>())
}

impl Database {
    /// Connects to a server, retrying for up to `ready_timeout`, and creates the schema.
    pub async fn open(url: &Url, ready_timeout: Duration) -> Result<Database> {
        let (schema, is_postgres) = (random_name(), url.scheme().starts_with("postgres"));
        let began = Instant::now();
        let own = loop {
            let limit = ready_timeout.max(CONNECT_TIME);
            let answer = timeout(limit, Session::connect(url, &schema)).await.ok();
            match answer.with_context(|| format!("cannot connect: no answer within {limit:?}"))? {
                Err(stop) if !stop.is_permanent && began.elapsed() < ready_timeout => {
                    sleep(RETRY_INTERVAL).await;
                }
                connected => break connected.context("cannot connect")?,
            }
        };
        let version = if is_postgres {
            let version = own.run("show server_version").await?;
            format!("PostgreSQL {}", version.split(' ').next().unwrap_or_default())
        } else {
            let version = own.run("select version()").await?;
            let name = if version.contains("MariaDB") { "MariaDB" } else { "MySQL" };
            format!("{name} {}", version.split('-').next().unwrap_or_default())
        };
        own.run(&format!("create schema {schema}")).await.context("cannot create a schema")?;
        Ok(Database { url: url.clone(), is_postgres, own, version })
    }

    /// Drops the schema with everything in it.
    pub async fn close(self) -> Result<()> {
        let (schema, cascade) = (&self.own.schema, if self.is_postgres { " cascade" } else { "" });
        // A new session, because the own one may have been interrupted within a statement.
        let dropped = timeout(CLOSE_MAX, async {
            let session = Session::connect(&self.url, schema).await?;
            session.run(&format!("drop schema {schema}{cascade}")).await.map(drop)
        });
        let why = || format!("cannot drop the schema {schema}");
        dropped.await.with_context(why)?.with_context(why)
    }

    /// Creates the tables that each script starts with.
    pub(super) async fn reset(&self) -> Result<()> {
        for sql in [
            "drop table if exists test, other",
            "create table test (id int primary key, value int)",
            "insert into test values (1, 10), (2, 20)",
            "create table other (value int)",
            "insert into other values (0)",
            "commit",
        ] {
            self.own.run(sql).await?;
        }
        Ok(())
    }

    /// Opens a session whose transactions run at this isolation level.
    pub(super) async fn session(&self, level: &str) -> Result<Session> {
        let mut session = Session::connect(&self.url, &self.own.schema).await?;
        if self.is_postgres {
            // Durability does not matter here, and some scripts commit often.
            session.begin = format!(
                "begin isolation level {level}; set local synchronous_commit = off; \
                 set local application_name = {}",
                session.name
            );
        } else {
            session.run(&format!("set session transaction isolation level {level}")).await?;
        }
        Ok(session)
    }

    /// Checks whether a session waits for a lock. `others` is the number of other waiting
    /// sessions.
    pub(super) async fn waits(&self, session: &Session, others: usize) -> Result<bool> {
        if self.is_postgres {
            let blocking = "select unnest(pg_blocking_pids(pid)) from pg_stat_activity";
            let blocking = format!("{blocking} where application_name = '{}'", session.name);
            return Ok(!self.own.run(&blocking).await?.is_empty());
        }
        // InnoDB reports the number of waiting transactions immediately, but their names only
        // later.
        let mut own = self.own.connection.lock().await;
        let rows = own.run("show global status like 'innodb_row_lock_current_waits'").await?;
        let waiting = rows.first().and_then(|row| row.get(1)?.parse::<usize>().ok());
        Ok(waiting.is_some_and(|waiting| waiting > others))
    }
}
