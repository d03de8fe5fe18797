//! A session of a client, and the SQL statements that it sends.

use super::Level;
use super::dialect::{Dialect, Driver, SqlError};
use crate::world::external::common::{COMMA, parse};
use quorate_targets::api::txn::{Kind, MicroOp};
use reqwest::Url;
use serde_json::Value;

/// The settings that determine the SQL of a run.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is an option of its own")]
pub(super) struct Sql {
    /// The prefix of the tables' names; their number follows.
    pub(super) table: String,
    pub(super) tables: usize,
    pub(super) level: Level,
    /// Whether reads lock their rows.
    pub(super) lock: bool,
    /// Whether consecutive reads are combined into one statement.
    pub(super) batch: bool,
    /// Whether keys have their own index besides the primary key.
    pub(super) index: bool,
    /// Whether writes are an UPDATE, followed by an INSERT if there is no row yet.
    pub(super) update: bool,
}

impl Sql {
    /// Returns the table of a key. Keys with the same text before the first `/` are read
    /// together, and thus are in the same table.
    fn table_of(&self, key: &str) -> String {
        let group = key.split('/').next().unwrap_or(key);
        let sum: usize = group.bytes().map(usize::from).sum();
        format!("{}{}", self.table, sum % self.tables)
    }

    /// Checks whether two operations of a transaction are combined into one statement.
    pub(super) fn joins(&self, one: &MicroOp, next: &MicroOp) -> bool {
        let reads = [one.0, next.0] == [Kind::R; 2] && one.1 != next.1;
        self.batch && reads && self.table_of(&one.1) == self.table_of(&next.1)
    }

    fn all(&self) -> Vec<String> {
        (0..self.tables).map(|number| format!("{}{number}", self.table)).collect()
    }
}

/// A connection whose transactions have the isolation level of the run.
pub(super) struct Open {
    connection: Box<dyn Driver>,
    dialect: &'static Dialect,
    pub(super) sql: Sql,
    /// Whether the server may have an open transaction or a statement without an answer.
    busy: bool,
}

impl Open {
    /// Connects, and creates missing tables if it may write. A replica of `MySQL` lets
    /// administrators create them, too, which can stop its replication.
    pub(super) async fn new(url: &Url, sql: Sql, may_write: bool) -> Result<Open, SqlError> {
        // Another client is creating them right now, or this is a replica, which will receive
        // them: unique violation, duplicate table, read-only transaction, serialization failure.
        const ALREADY: [&str; 4] = ["23505", "42P07", "25006", "40001"];
        let (connection, dialect) = super::connect(url).await?;
        let Dialect { serial, key, value, .. } = dialect;
        let columns = if sql.index {
            format!("id {serial} PRIMARY KEY, k {key} NOT NULL UNIQUE, v {value}")
        } else {
            format!("k {key} PRIMARY KEY, v {value}")
        };
        let mut open = Open { connection, dialect, sql, busy: false };
        open.connection.run(dialect.start).await?;
        for table in if may_write { open.sql.all() } else { Vec::new() } {
            let create = format!("CREATE TABLE IF NOT EXISTS {table} ({columns})");
            if let Err(stop) = open.connection.run(&create).await {
                let known = |state: &str| ALREADY.contains(&state);
                // The error of a MySQL replica has no SQLSTATE of its own.
                let is_expected = stop.state.as_deref().is_some_and(known)
                    || (stop.is_refusal && open.follows().await == Ok(true));
                if !is_expected {
                    return Err(stop);
                }
            }
        }
        open.connection.run(&format!("{} {}", dialect.level, open.sql.level.words())).await?;
        Ok(open)
    }

    /// Returns whether the server waits for the next transaction.
    pub(super) fn is_idle(&self) -> bool {
        !self.busy && !self.connection.is_closed()
    }

    /// Returns whether the server is a replica.
    pub(super) async fn follows(&mut self) -> Result<bool, SqlError> {
        Ok(self.connection.run(self.dialect.follows).await?.concat() == ["true"])
    }

    pub(super) async fn begin(&mut self) -> Result<(), SqlError> {
        self.busy = true;
        let begin = self.dialect.begin.replace("{level}", &self.sql.level.words());
        self.connection.run(&begin).await.map(drop)
    }

    /// Ends the transaction with COMMIT or ROLLBACK. After an error it may still be open, and the
    /// next BEGIN would commit it, so the connection stays busy.
    pub(super) async fn end(&mut self, statement: &str) -> Result<(), SqlError> {
        self.connection.run(statement).await?;
        self.busy = false;
        Ok(())
    }

    /// Gives up waiting for the answer to a statement.
    pub(super) fn abandon(&mut self) {
        self.busy = true;
    }

    pub(super) async fn drop_tables(&mut self) -> Result<(), SqlError> {
        let tables = self.sql.all().join(", ");
        self.connection.run(&format!("DROP TABLE IF EXISTS {tables}")).await.map(drop)
    }

    pub(super) async fn read(&mut self, key: &str) -> Result<Value, SqlError> {
        let lock = if self.sql.lock && self.busy { " FOR UPDATE" } else { "" };
        let read = format!("SELECT v FROM {} WHERE k = ?{lock}", self.sql.table_of(key));
        let found = self.connection.find(&read, &[key]).await?;
        Ok(value_of(&found.concat()))
    }

    /// Carries out reads of the same table with one SELECT.
    pub(super) async fn read_all(&mut self, reads: &[MicroOp]) -> Result<Vec<MicroOp>, SqlError> {
        let keys: Vec<&str> = reads.iter().map(|op| op.1.as_str()).collect();
        let table = self.sql.table_of(keys.first().copied().unwrap_or_default());
        let each = vec!["?"; keys.len()].join(", ");
        let lock = if self.sql.lock { " FOR UPDATE" } else { "" };
        let read = format!("SELECT k, v FROM {table} WHERE k IN ({each}){lock}");
        let found = self.connection.find(&read, &keys).await?;
        Ok(reads.iter().map(|read| result(read, &found)).collect())
    }

    /// Writes a value; `null` deletes the row.
    pub(super) async fn write(&mut self, key: &str, value: &Value) -> Result<(), SqlError> {
        if value.is_null() {
            return self.delete(key).await.map(drop);
        }
        self.put(key, &value.to_string(), "NEW").await
    }

    /// Deletes a row. Returns whether it existed.
    pub(super) async fn delete(&mut self, key: &str) -> Result<bool, SqlError> {
        let delete = format!("DELETE FROM {} WHERE k = ?", self.sql.table_of(key));
        Ok(self.connection.change(&delete, &[key]).await? > 0)
    }

    /// Inserts a row, or sets its value to `set`, an expression of OLD and NEW.
    async fn put(&mut self, key: &str, text: &str, set: &str) -> Result<(), SqlError> {
        let table = self.sql.table_of(key);
        let Dialect { or_set, new, .. } = self.dialect;
        let insert = format!("INSERT INTO {table} (k, v) VALUES (?, ?)");
        if self.sql.update {
            let set = set.replace("OLD", "v").replace("NEW", "?");
            let update = format!("UPDATE {table} SET v = {set} WHERE k = ?");
            if self.connection.change(&update, &[text, key]).await? == 0 {
                self.connection.change(&insert, &[key, text]).await?;
            }
            return Ok(());
        }
        let set = set.replace("OLD", &format!("{table}.v")).replace("NEW", new);
        self.connection.change(&format!("{insert} {or_set} {set}"), &[key, text]).await.map(drop)
    }

    /// Replaces the value of a key if it is `old`. Returns whether it was.
    pub(super) async fn cas(
        &mut self,
        key: &str,
        old: &Value,
        new: &Value,
    ) -> Result<bool, SqlError> {
        let cas = format!("UPDATE {} SET v = ? WHERE k = ? AND v = ?", self.sql.table_of(key));
        let (old, new) = (old.to_string(), new.to_string());
        Ok(self.connection.change(&cas, &[&new, key, &old]).await? > 0)
    }

    /// Returns the values of all keys with this prefix, ordered by key.
    pub(super) async fn scan(&mut self, prefix: &str) -> Result<Vec<Value>, SqlError> {
        let table = self.sql.table_of(prefix);
        let scan = format!("SELECT v FROM {table} WHERE k >= ? AND k < ? ORDER BY k");
        // Keys are ASCII, and the encoding of the database may lack later characters.
        let end = format!("{prefix}\x7f");
        let found = self.connection.find(&scan, &[prefix, &end]).await?;
        Ok(found.concat().iter().map(parse).collect())
    }

    /// Runs one operation of a transaction and returns its result.
    pub(super) async fn step(
        &mut self,
        kind: Kind,
        key: &str,
        value: &Value,
    ) -> Result<Value, SqlError> {
        let Dialect { text, number, or_nothing, .. } = self.dialect;
        let table = self.sql.table_of(key);
        match kind {
            Kind::R => self.read(key).await,
            Kind::W => self.write(key, value).await.map(|()| value.clone()),
            Kind::Append => {
                self.put(key, &format!("{value}{COMMA}"), "concat(OLD, NEW)").await?;
                Ok(value.clone())
            }
            Kind::Add => {
                let sum = format!("CAST(CAST(OLD AS {number}) + CAST(NEW AS {number}) AS {text})");
                self.put(key, &value.to_string(), &sum).await?;
                self.read(key).await
            }
            Kind::Take => {
                let take = format!(
                    "UPDATE {table} \
                     SET v = CAST(CAST(v AS {number}) - CAST(? AS {number}) AS {text}) \
                     WHERE k = ? AND CAST(v AS {number}) >= CAST(? AS {number})"
                );
                let amount = value.to_string();
                if self.connection.change(&take, &[&amount, key, &amount]).await? == 0 {
                    return Err(SqlError::refused("the value is too small"));
                }
                self.read(key).await
            }
            Kind::Init => {
                let insert = format!("INSERT INTO {table} (k, v) VALUES (?, ?) {or_nothing}");
                self.connection.change(&insert, &[key, &value.to_string()]).await?;
                self.read(key).await
            }
            Kind::Scan => self.scan(key).await.map(Value::from),
            Kind::None if self.scan(key).await?.is_empty() => Ok(Value::Null),
            Kind::None => Err(SqlError::refused(format!("keys with the prefix {key} exist"))),
        }
    }
}

/// Returns the result of a read, given the rows `[k, v]` of several keys.
fn result(MicroOp(kind, key, _): &MicroOp, found: &[Vec<String>]) -> MicroOp {
    let own = found.iter().filter_map(|row| row.as_array::<2>()).filter(|[k, _]| k == key);
    let values: Vec<String> = own.map(|[_, v]| v.clone()).collect();
    MicroOp(*kind, key.clone(), value_of(&values))
}

/// Returns the value in the rows of one key. Several rows violate its uniqueness, so they become a
/// value that nobody wrote.
fn value_of(rows: &[String]) -> Value {
    if rows.is_empty() { Value::Null } else { parse(rows.join(" and another row: ")) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_key_that_is_read_twice_has_two_results() {
        let read = |key: &str, value| MicroOp(Kind::R, key.to_owned(), value);
        let reads = ["a", "b", "a", "c"].map(|key| read(key, Value::Null));
        let found = [["a", "1"], ["b", "2"]].map(|row| row.map(String::from).to_vec());
        let expected =
            [read("a", 1.into()), read("b", 2.into()), read("a", 1.into()), read("c", Value::Null)];
        assert_eq!(reads.map(|read| result(&read, &found)), expected);
    }

    #[test]
    fn a_second_row_with_the_same_key_is_not_hidden() {
        assert_eq!(value_of(&[]), Value::Null);
        assert_eq!(value_of(&["1,2,".into()]), json!([1, 2]));
        assert_eq!(value_of(&["1".into(), "1".into()]), json!("1 and another row: 1"));
        assert_eq!(value_of(&["1,".into(), "2,".into()]), json!([1, " and another row: 2"]));
    }
}
