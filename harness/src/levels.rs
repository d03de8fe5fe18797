//! Tests which anomalies each isolation level of a SQL database allows, like the table of the
//! Hermitage project.
//!
//! `script` defines the interleavings, `session` runs their statements, `play` keeps the
//! statements in order and detects anomalies, [`stress`] adds the results of random transactions,
//! and `show` prints the table.

mod play;
mod script;
mod server;
mod session;
mod show;
mod stress;

pub use play::{ScriptResult, StatementResult};
pub use server::Server;
pub use session::Database;
pub use show::{page, text, transcripts};
pub use stress::{StressResult, stress};

use crate::world::external::sql;
use anyhow::Result;
use serde::Serialize;

/// The anomalies that a database allows at each isolation level.
#[derive(Clone, Debug, Serialize)]
pub struct Table {
    /// The name and version that the server reports.
    pub database: String,
    /// The levels, from the weakest to the strongest.
    pub levels: Vec<Level>,
}

/// The anomalies that one isolation level allows.
#[derive(Clone, Debug, Serialize)]
pub struct Level {
    /// The name of the level in SQL.
    pub name: String,
    /// The result for each anomaly, in the same order for all levels.
    pub anomalies: Vec<Cell>,
    /// The result of random transactions, if requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub random: Option<StressResult>,
}

/// The result for one anomaly.
#[derive(Clone, Debug, Serialize)]
pub struct Cell {
    /// The short name of the anomaly.
    pub anomaly: String,
    /// The descriptive name of the anomaly.
    pub name: String,
    /// The number of interleavings in which the anomaly happened.
    pub happened: usize,
    /// The interleavings with their statements and results.
    pub scripts: Vec<ScriptResult>,
}

/// Returns the short names of all anomalies, in the order of the columns.
pub fn anomalies() -> Vec<String> {
    let mut names: Vec<String> = script::all().into_iter().map(|script| script.anomaly).collect();
    names.dedup();
    names
}

/// Runs all interleavings at all levels. Calls `report` with the name of each level.
pub async fn table(database: &Database, report: impl Fn(&str)) -> Result<Table> {
    let scripts = script::all();
    let mut levels = Vec::new();
    for name in sql::Level::ALL.map(sql::Level::words) {
        report(&name);
        let mut anomalies = Vec::new();
        for scripts in scripts.chunk_by(|one, next| one.anomaly == next.anomaly) {
            let mut results = Vec::new();
            for script in scripts {
                results.push(play::play(database, &name, script).await?);
            }
            let (anomaly, name) = (scripts[0].anomaly.clone(), scripts[0].name.clone());
            let happened = results.iter().filter(|result| result.happened).count();
            anomalies.push(Cell { anomaly, name, happened, scripts: results });
        }
        levels.push(Level { name, anomalies, random: None });
    }
    Ok(Table { database: database.version.clone(), levels })
}
