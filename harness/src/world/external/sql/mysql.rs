//! Connections to `MySQL` and `MariaDB`.

use super::dialect::{Driver, Rows, Running, SqlError};
use crate::world::external::refusals;
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Error, Opts, OptsBuilder, Row, Value};

/// Connects. If the URL has no password, uses that of `MYSQL_PWD`.
pub(super) async fn connect(url: &str) -> Result<Box<dyn Driver>, SqlError> {
    let options = Opts::from_url(&url.replacen("mariadb://", "mysql://", 1));
    let options = options.map_err(SqlError::permanent)?;
    let password = options.pass().map(str::to_owned);
    let options = OptsBuilder::from_opts(options)
        .pass(password.or_else(|| std::env::var("MYSQL_PWD").ok()))
        // Clients use TCP, like clients on other machines, even if the server offers a socket.
        .prefer_socket(false)
        .client_found_rows(true);
    Ok(Box::new(Conn::new(options).await?))
}

impl From<Error> for SqlError {
    fn from(error: Error) -> SqlError {
        // No access to the server, the database or a table; unknown database.
        const PERMANENT: [u16; 6] = [1045, 1130, 1698, 1044, 1142, 1049];
        let Error::Server(server_error) = &error else {
            return SqlError::no_answer(error.to_string());
        };
        SqlError {
            message: server_error.message.clone(),
            state: Some(server_error.state.clone()),
            number: Some(server_error.code),
            is_refusal: refusals::MYSQL.contains(&server_error.code),
            is_permanent: PERMANENT.contains(&server_error.code),
        }
    }
}

impl Driver for Conn {
    fn is_closed(&self) -> bool {
        self.is_disconnected()
    }

    fn run<'a>(&'a mut self, sql: &'a str) -> Running<'a, Rows> {
        Box::pin(async move { Ok(as_text(self.query(sql).await?)) })
    }

    fn find<'a>(&'a mut self, sql: &'a str, texts: &'a [&'a str]) -> Running<'a, Rows> {
        Box::pin(async move { Ok(as_text(self.exec(sql, texts.to_vec()).await?)) })
    }

    fn change<'a>(&'a mut self, sql: &'a str, texts: &'a [&'a str]) -> Running<'a, u64> {
        Box::pin(async move {
            self.exec_drop(sql, texts.to_vec()).await?;
            Ok(self.affected_rows())
        })
    }
}

fn as_text(rows: Vec<Row>) -> Rows {
    let text = |value| match value {
        Value::NULL => "null".to_owned(),
        Value::Bytes(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        other => other.as_sql(true),
    };
    rows.into_iter().map(|row| row.unwrap().into_iter().map(text).collect()).collect()
}
