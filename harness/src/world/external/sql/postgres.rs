//! Connections to `PostgreSQL`.

use super::dialect::{Driver, Rows, Running, SqlError};
use crate::world::external::{common, refusals};
use futures_util::future::select_ok;
use reqwest::Url;
use tokio_postgres::config::TargetSessionAttrs;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Config, NoTls, SimpleQueryMessage};

/// Connects to one of the hosts of a URL. Unlike libpq, it tries all at once: a host that is paused
/// would use up the time of the others.
pub(super) async fn connect(url: &Url, must_write: bool) -> Result<Box<dyn Driver>, SqlError> {
    let (hosts, url) = (url.host_str().unwrap_or_default(), common::without_options(url));
    if !hosts.contains(',') {
        return connect_to(url.to_owned(), must_write).await;
    }
    if !must_write {
        // Reads from a replica would violate what the primary guarantees.
        return Err(SqlError::permanent("several hosts need target_session_attrs=read-write"));
    }
    let urls = hosts.split(',').map(|host| url.replacen(hosts, &host.replace("%3A", ":"), 1));
    let attempts: Vec<_> = urls.map(|url| Box::pin(connect_to(url, true))).collect();
    Ok(select_ok(attempts).await?.0)
}

/// Connects to one host. If the URL has no password, uses that of `PGPASSWORD`.
async fn connect_to(url: String, must_write: bool) -> Result<Box<dyn Driver>, SqlError> {
    let mut config: Config = url.parse().map_err(SqlError::permanent)?;
    if must_write {
        config.target_session_attrs(TargetSessionAttrs::ReadWrite);
    }
    if let (None, Some(password)) = (config.get_password(), std::env::var_os("PGPASSWORD")) {
        config.password(password.to_string_lossy().into_owned());
    }
    let (client, connection) = config.application_name("quorate").connect(NoTls).await?;
    // The task ends with the client, whose statements return its errors.
    tokio::spawn(connection);
    Ok(Box::new(client))
}

impl From<tokio_postgres::Error> for SqlError {
    fn from(error: tokio_postgres::Error) -> SqlError {
        let Some(server_error) = error.as_db_error() else {
            let why = crate::usage::with_sources(&error);
            let is_permanent = why.ends_with("password missing");
            return SqlError { is_permanent, ..SqlError::no_answer(why) };
        };
        let permanent = [
            SqlState::INVALID_PASSWORD,
            SqlState::INVALID_AUTHORIZATION_SPECIFICATION,
            SqlState::INVALID_CATALOG_NAME,
            SqlState::INSUFFICIENT_PRIVILEGE,
        ];
        let state = server_error.code().code();
        SqlError {
            message: server_error.message().to_owned(),
            state: Some(state.to_owned()),
            number: None,
            is_refusal: refusals::postgres(state),
            is_permanent: permanent.contains(server_error.code()),
        }
    }
}

/// Uses no prepared statements, because a pooler may pass each transaction to another server
/// connection, which does not know them.
impl Driver for Client {
    fn is_closed(&self) -> bool {
        Client::is_closed(self)
    }

    fn run<'a>(&'a mut self, sql: &'a str) -> Running<'a, Rows> {
        Box::pin(async move {
            let answers = self.simple_query(sql).await?;
            let rows = answers.iter().filter_map(|answer| match answer {
                SimpleQueryMessage::Row(row) => Some(row),
                _ => None,
            });
            let text = |value: Option<&str>| value.unwrap_or("null").to_owned();
            Ok(rows.map(|row| (0..row.len()).map(|at| text(row.get(at))).collect()).collect())
        })
    }

    fn find<'a>(&'a mut self, sql: &'a str, texts: &'a [&'a str]) -> Running<'a, Rows> {
        Box::pin(async move {
            let rows = self.query_typed(&numbered(sql), &parameters(texts)).await?;
            let values = rows.iter().map(|row| (0..row.len()).map(|at| row.try_get(at)).collect());
            Ok(values.collect::<Result<_, _>>()?)
        })
    }

    fn change<'a>(&'a mut self, sql: &'a str, texts: &'a [&'a str]) -> Running<'a, u64> {
        Box::pin(async move { Ok(self.execute_typed(&numbered(sql), &parameters(texts)).await?) })
    }
}

/// Replaces each `?` by the number of a parameter: `$1`, `$2`, ...
fn numbered(sql: &str) -> String {
    let mut parts = sql.split('?');
    let first = parts.next().unwrap_or_default().to_owned();
    (1..).zip(parts).fold(first, |text, (number, part)| format!("{text}${number}{part}"))
}

fn parameters<'a>(texts: &'a [&'a str]) -> Vec<(&'a (dyn ToSql + Sync), Type)> {
    texts.iter().map(|text| (text as &(dyn ToSql + Sync), Type::TEXT)).collect()
}
