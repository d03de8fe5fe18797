//! `quorate isolation`: shows which anomalies each isolation level of a SQL database allows.

use super::run::pairs;
use super::{Format, exit_code, usage_error, usage_error_from};
use crate::levels::{self, Database, Server, Table};
use crate::plan::catalog::{self, TargetChoice};
use crate::plan::duration;
use crate::terminal::{interrupt, out, output};
use crate::text;
use crate::world::external::{schemes, sql};
use crate::world::processes::StartError;
use crate::{errln, outln, secret};
use anyhow::{Result, ensure};
use quorate_checkers::verdict::Valid;
use quorate_targets::names::UnknownName;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use tokio::runtime::Builder;

/// Show which anomalies each isolation level of a database allows.
///
/// Two or three sessions run statements in an order that produces an anomaly if the database allows
/// it. They use a schema of their own, which is dropped afterwards.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate isolation postgres                              start a server (apt install postgresql)\n  quorate isolation mariadb                               the same (apt install mariadb-server)\n  quorate isolation postgres://me@localhost/test          a running server\n  quorate isolation postgres --show G2                    print every statement and its result\n  quorate isolation postgres --stress 10s                 also run random transactions\n  quorate isolation postgres --html levels.html\n\nA password in the URL is visible to other users of this machine; set QUORATE_PASSWORD instead."
)]
pub struct Args {
    /// URL of a server, a database that Quorate can start, or a target file
    target: String,
    /// Set an option of the target (repeatable)
    #[arg(long = "target-opt", value_name = "K=V")]
    target_options: Vec<String>,
    /// Print the statements and results for one anomaly, such as G2-item
    #[arg(long, value_name = "ANOMALY")]
    show: Option<String>,
    /// Also run random transactions, for this long at each level
    #[arg(long, value_name = "T", value_parser = duration::parse)]
    stress: Option<Duration>,
    /// Write an HTML page with the table, all statements and their results; `-` prints it
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
    /// Do not print progress to stderr
    #[arg(short, long)]
    quiet: bool,
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    if let Some(name) = &args.show {
        let known = levels::anomalies();
        if !known.iter().any(|anomaly| anomaly.eq_ignore_ascii_case(name)) {
            let known = known.iter().map(String::as_str);
            return Err(usage_error_from(UnknownName::new("anomaly", name, known)));
        }
    }
    ensure!(args.stress != Some(Duration::ZERO), usage_error("--stress must be greater than 0"));
    args.html.as_deref().map_or(Ok(()), output::expect_folder)?;
    let mut options = pairs("--target-opt", &args.target_options)?;
    let TargetChoice::External(target) = catalog::target_choice(&args.target, &mut options)? else {
        return Err(not_sql(&args.target));
    };
    let (scheme, _) = target.file.client_url().unwrap_or_default();
    ensure!(schemes::is_sql(&scheme), not_sql(&target.argument));
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let mut table = runtime.block_on(async {
        let options = target.file.with_options(&options).map_err(usage_error)?;
        if !target.file.starts_nodes() {
            return measure(args, &secret::hide(&target.file.client_with(&options)), None).await;
        }
        let server = Server::start(&target, options).await?;
        let table = measure(args, &server.url(), Some(target.file.ready_max())).await;
        server.stop().await?;
        table
    })?;
    // Servers with the protocol of another database also report its name.
    if let Some(name) = target.file.name.as_ref().filter(|name| !table.database.starts_with(*name))
    {
        table.database = format!("{} (reports {})", text::label(name), table.database);
    }
    if let Some(path) = &args.html {
        output::write(path, |out| Ok(write!(out, "{}", levels::page(&table))?))?;
    }
    match (&args.show, args.format) {
        _ if args.html.as_deref().is_some_and(output::is_stdout) => {}
        (Some(name), Format::Text) => outln!("{}", levels::transcripts(&table, name).trim_end()),
        (_, Format::Text) => outln!("{}", levels::text(&table).trim_end()),
        (_, Format::Json) => out::json(&table)?,
    }
    Ok(exit_code(if interrupt::is_requested() { Valid::Unknown } else { Valid::True }))
}

/// Measures a server. One that was just started may need up to `ready_timeout` before it accepts
/// connections.
async fn measure(args: &Args, url: &str, ready_timeout: Option<Duration>) -> Result<Table> {
    let mut url = secret::reveal_url(url, ready_timeout.is_none()).map_err(usage_error)?;
    // The other options are for the client of runs.
    let query = url.query().unwrap_or_default().to_owned();
    url.set_query(query.split('&').find(|pair| pair.starts_with(sql::SESSION_ATTRS)));
    let database = Database::open(&url, ready_timeout.unwrap_or_default()).await;
    let database = database.map_err(|error| usage_error(format!("{error:#}")))?;
    let report = |level: &str| {
        if !args.quiet {
            errln!("{}: {level}", database.version);
        }
    };
    interrupt::listen()?;
    let table = tokio::select! {
        table = levels::table(&database, report) => table,
        () = interrupt::requested() => Err(StartError::Interrupted.into()),
    };
    let closed = database.close().await;
    let mut table = table?;
    closed?;
    if let Some(time) = args.stress {
        // The URL becomes the argument of a process.
        url.set_query(Some(&secret::hide(&query)).filter(|it| !it.is_empty()).map(String::as_str));
        for level in table.levels.iter_mut().take_while(|_| !interrupt::is_requested()) {
            if !args.quiet {
                errln!("random transactions: {}", level.name);
            }
            level.random = Some(levels::stress(&url, &level.name, time));
        }
    }
    Ok(table)
}

fn not_sql(target: &str) -> anyhow::Error {
    usage_error(format!(
        "{target} has no isolation levels that Quorate can test. Give the URL of a server, such as \
         postgres://me@localhost/test or mysql://me@localhost/test, or `postgres` or `mariadb` to \
         start one"
    ))
}
