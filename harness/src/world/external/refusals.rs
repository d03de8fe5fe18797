//! The errors that mean "this operation had no effect and never will", for each protocol.
//!
//! Only these end an operation as `fail`. After any other error its outcome is unknown, however
//! definite the message sounds, because a pooler or proxy before the database reports with the same
//! kind of error that it lost the database after it had passed the operation on:
//!
//! | protocol | an error that is no refusal |
//! |---|---|
//! | `PostgreSQL` | 08P01 `server conn crashed?` of `PgBouncer`, 40003 of `CockroachDB` |
//! | `MySQL` | 2013 `Lost connection to MySQL server during query` of `ProxySQL` |
//! | Redis | `ERR Connection timed out` of twemproxy |
//! | etcd | 8 `database space exceeded`, although the key may have been written |
//!
//! HTTP servers have their table in `quorate_targets::client`. `RabbitMQ` needs none: the only
//! refusal that it reports is a message that it returns.

/// SQLSTATEs, or their first characters, from appendix A of the manual of `PostgreSQL`.
const POSTGRES: &[&str] = &[
    "22",    // the data is invalid
    "23",    // a constraint is violated
    "25006", // a write in a transaction that only reads, as on a replica
    "25P02", // an earlier statement has already aborted the transaction
    "40001", // a conflict with another transaction
    "40002", // a constraint is violated at the end of the transaction
    "40P01", // a deadlock
    "42",    // a syntax error, a missing object or a missing privilege
    "55P03", // a lock is not available
];

/// Error numbers from the `MySQL` Server Error Message Reference, and of `MariaDB`. Not 3101: it
/// says only that one member of a group rolled back, perhaps after it had sent the transaction.
pub(super) const MYSQL: &[u16] = &[
    1020, // the row has changed since it was read
    1044, 1142, // no privilege for the database or the table
    1047, // a Galera node that is not ready refuses all statements
    1048, 1062, // a column must not be null; a key exists already
    1054, 1064, 1146, // an unknown column, a syntax error, no such table
    1205,
    1213, // a lock was not available in time; a deadlock, or a conflict between Galera nodes
    1264, 1366, 1406, // the value does not fit the column
    1290, 1792, 1836, // the server or the transaction only reads
    3572, // a lock is not available at once
];

/// The codes of gRPC for invalid and forbidden requests. etcd's own errors are in
/// `api/v3rpc/rpctypes/error.go`; those with these codes are found before the request is proposed.
pub(super) const ETCD: &[i64] = &[
    3,  // invalid argument
    5,  // not found, such as a lease
    7,  // permission denied
    9,  // failed precondition
    11, // out of range, such as a revision that was compacted
    12, // unimplemented
    16, // unauthenticated
];

/// The first words of errors with which Redis refuses a command before it runs it (`server.c`).
/// `ERR` is not among them.
pub(super) const REDIS: &[&str] = &[
    "ASK",
    "BUSY",
    "CLUSTERDOWN",
    "EXECABORT",
    "LOADING",
    "MASTERDOWN",
    "MISCONF",
    "NOPERM",
    "NOREPLICAS",
    "OOM",
    "READONLY",
    "TRYAGAIN",
    "WRONGTYPE",
];

/// The codes of `JetStream` for invalid requests and missing streams (`server/errors.json`).
pub(super) const NATS: &[u64] = &[400, 404];

pub(super) fn postgres(state: &str) -> bool {
    POSTGRES.iter().any(|start| state.starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Errors after which the operation may have taken effect, whatever their message says.
    #[test]
    fn errors_of_proxies_and_of_lost_connections_are_no_refusals() {
        // A protocol violation, a lost transaction, a shutdown, a cancelled query, internal errors.
        let postgres_errors = ["08P01", "08007", "40003", "57P01", "57014", "XX000", "58000"];
        assert!(!postgres_errors.into_iter().any(postgres));
        // A failed COMMIT, a shutdown, an interrupted query, unknown errors, lost connections.
        let mysql_errors = [1180, 1053, 1317, 1105, 1927, 2006, 2013, 9001];
        assert!(!mysql_errors.iter().any(|it| MYSQL.contains(it)));
        // Unknown, a timeout, no space, internal, unavailable.
        assert!(![0, 2, 4, 8, 13, 14].iter().any(|it| ETCD.contains(it)));
        assert!(!["ERR", "UNBLOCKED"].iter().any(|it| REDIS.contains(it)));
        assert!(![408, 500, 503].iter().any(|it| NATS.contains(it)));
    }
}
