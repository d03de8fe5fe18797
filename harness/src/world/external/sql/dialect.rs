//! The interface and errors that all SQL servers share, and the differences of their dialects.

use futures_util::future::BoxFuture;

/// The future result of a statement.
pub type Running<'a, T> = BoxFuture<'a, Result<T, SqlError>>;

/// An open connection to a SQL server.
pub trait Driver: Send {
    /// Runs a statement without parameters.
    fn run<'a>(&'a mut self, sql: &'a str) -> Running<'a, Rows>;

    /// Runs a query and returns its rows. Each `?` is replaced by one of `texts`.
    fn find<'a>(&'a mut self, sql: &'a str, texts: &'a [&'a str]) -> Running<'a, Rows>;

    /// Runs a statement in the same way, and returns how many rows it changed.
    fn change<'a>(&'a mut self, sql: &'a str, texts: &'a [&'a str]) -> Running<'a, u64>;

    /// Returns whether the connection is known to be closed.
    fn is_closed(&self) -> bool;
}

/// Rows as text; a missing value is `null`.
pub type Rows = Vec<Vec<String>>;

/// The reason why a statement has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}{}", .state.as_ref().map_or_default(|it| format!(" (SQLSTATE {it})")))]
pub struct SqlError {
    /// The message of the server or of the connection.
    pub message: String,
    /// The SQLSTATE, if the server returned one.
    pub(super) state: Option<String>,
    /// The number of the error, if the server speaks the protocol of `MySQL`.
    pub(super) number: Option<u16>,
    /// Whether the statement had no effect and never will.
    pub(super) is_refusal: bool,
    /// Whether every retry would fail the same way.
    pub is_permanent: bool,
}

impl SqlError {
    /// Returns whether it may be due to a conflict with another transaction. Some conflicts of
    /// `MySQL` and its relatives have only the general SQLSTATE, like many other errors. A lock
    /// that was not available in time (1205) is none: the statement might have succeeded later.
    pub fn may_be_conflict(&self) -> bool {
        // The row has changed since it was read; a conflict in a group; three conflicts of TiDB.
        matches!(self.number, Some(1020 | 3101 | 8002 | 8022 | 9007))
            || matches!(self.state.as_deref(), Some("40000" | "40001" | "40P01"))
    }

    /// Creates the error of an operation that refuses to run, with no effect.
    pub(super) fn refused(message: impl Into<String>) -> SqlError {
        SqlError { is_refusal: true, ..SqlError::no_answer(message.into()) }
    }

    /// Creates the error of a URL that can never work.
    pub(super) fn permanent(why: impl std::fmt::Display) -> SqlError {
        SqlError { is_permanent: true, ..SqlError::refused(why.to_string()) }
    }

    /// Creates the error of a connection that gives no answer, which leaves the outcome unknown.
    pub(super) fn no_answer(message: String) -> SqlError {
        SqlError { message, state: None, number: None, is_refusal: false, is_permanent: false }
    }
}

/// The parts of SQL that differ between servers.
#[derive(Debug)]
pub struct Dialect {
    /// Sets the isolation level of all later transactions; followed by its name.
    pub(super) level: &'static str,
    /// The first statement of each session.
    pub(super) start: &'static str,
    /// Begins a transaction at `{level}`.
    pub(super) begin: &'static str,
    /// The type of a column that the server numbers.
    pub(super) serial: &'static str,
    /// The types of keys and values. Keys are ordered by their bytes.
    pub(super) key: &'static str,
    pub(super) value: &'static str,
    /// The types for casts.
    pub(super) text: &'static str,
    pub(super) number: &'static str,
    /// The clauses of an INSERT for the case that the key exists.
    pub(super) or_set: &'static str,
    pub(super) or_nothing: &'static str,
    /// The value that would have been inserted.
    pub(super) new: &'static str,
    /// A query that returns `true` on a replica.
    pub(super) follows: &'static str,
}

/// The dialect of `PostgreSQL`.
pub(super) const POSTGRES: Dialect = Dialect {
    level: "SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL",
    start: "SET client_min_messages = warning",
    // Not only the session's default, because a pooler may change the session between transactions.
    begin: "BEGIN ISOLATION LEVEL {level}",
    serial: "bigserial",
    key: "text COLLATE \"C\"",
    value: "text",
    text: "text",
    number: "bigint",
    or_set: "ON CONFLICT (k) DO UPDATE SET v =",
    or_nothing: "ON CONFLICT (k) DO NOTHING",
    new: "EXCLUDED.v",
    follows: "SELECT pg_is_in_recovery()::text",
};

/// The dialect of `MySQL` and `MariaDB`.
pub(super) const MYSQL: Dialect = Dialect {
    level: "SET SESSION TRANSACTION ISOLATION LEVEL",
    // Otherwise a session would wait, and hold its locks, long after its client has given up. If
    // the server has disabled `autocommit`, single writes would be acknowledged but not committed.
    start: "SET SESSION innodb_lock_wait_timeout = 2, autocommit = 1",
    begin: "BEGIN",
    serial: "bigint AUTO_INCREMENT",
    key: "varchar(200) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin",
    value: "mediumtext CHARACTER SET utf8mb4 COLLATE utf8mb4_bin",
    text: "char",
    number: "signed",
    or_set: "ON DUPLICATE KEY UPDATE v =",
    or_nothing: "ON DUPLICATE KEY UPDATE v = v",
    new: "VALUES(v)",
    // The value is a word since MariaDB 12.
    follows: "SELECT IF(@@read_only IN ('0', 'OFF'), 'false', 'true')",
};
