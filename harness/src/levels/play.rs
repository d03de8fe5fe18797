//! Runs an interleaving step by step and checks whether the anomaly happened.
//!
//! Each transaction has its own connection. A step starts when the previous one has ended or waits
//! for a lock, so the order of the statements is always the same. The anomaly happened if no
//! statement failed and each result that matters is one that shows the anomaly.

use super::script::{Script, Step};
use super::session::{Database, Session};
use crate::usage::usage_error;
use crate::world::external::sql::dialect::SqlError;
use anyhow::{Context, Result};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

/// The time limit for a step that waits for a lock. Databases resolve deadlocks much earlier.
const STEP_MAX: Duration = Duration::from_secs(30);
/// A step counts as waiting only after this time, because `MySQL` reports the waits of all its
/// clients together.
const WAIT_MIN: Duration = Duration::from_millis(100);
/// The pause between two checks of a running step.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The result of an interleaving.
#[derive(Clone, Debug, Serialize)]
pub struct ScriptResult {
    /// What happens if the database allows the anomaly.
    pub about: String,
    /// Whether the anomaly happened.
    pub happened: bool,
    /// The steps in the order in which they began.
    pub steps: Vec<StatementResult>,
}

/// A statement and its result.
#[derive(Clone, Debug, Default, Serialize)]
pub struct StatementResult {
    /// The number of the transaction.
    pub transaction: usize,
    /// The statement.
    pub sql: String,
    /// Whether the statement had to wait for a lock.
    pub waited: bool,
    /// The values that the statement returned; empty if there were none.
    pub result: String,
    /// The error, if the database refused the statement.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Whether the result shows the anomaly; `None` if the result does not matter.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub anomalous: Option<bool>,
}

/// The result of a running statement.
type Answer = JoinHandle<Result<String, SqlError>>;

/// The state of a running script.
struct Execution<'a> {
    database: &'a Database,
    level: &'a str,
    sessions: BTreeMap<usize, Arc<Session>>,
    /// The waiting steps by session, each with its index in `results`.
    waiting: BTreeMap<usize, (&'a Step, usize, Answer)>,
    /// The result of each step that was started.
    results: Vec<StatementResult>,
}

/// Runs a script at an isolation level.
pub(super) async fn play(
    database: &Database,
    level: &str,
    script: &Script,
) -> Result<ScriptResult> {
    database.reset().await?;
    let (sessions, waiting) = (BTreeMap::new(), BTreeMap::new());
    let mut execution = Execution { database, level, sessions, waiting, results: Vec::new() };
    // Postpone the steps of sessions that wait for a lock.
    let mut steps: Vec<&Step> = script.steps.iter().collect();
    while !steps.is_empty() {
        let next = steps.iter().position(|step| !execution.is_waiting(step.session));
        match next {
            Some(next) => execution.take(steps.remove(next)).await?,
            None => execution.finish(steps[0].session).await?,
        }
    }
    for session in execution.waiting.keys().copied().collect::<Vec<_>>() {
        execution.finish(session).await?;
    }
    let results = execution.results;
    let matches_anomaly =
        |result: &StatementResult| result.error.is_none() && result.anomalous != Some(false);
    let happened = results.iter().all(matches_anomaly);
    Ok(ScriptResult { about: script.about.clone(), happened, steps: results })
}

impl<'a> Execution<'a> {
    fn is_waiting(&self, session: usize) -> bool {
        self.waiting.get(&session).is_some_and(|(.., answer)| !answer.is_finished())
    }

    fn waiters(&self) -> usize {
        self.waiting.keys().filter(|session| self.is_waiting(**session)).count()
    }

    /// Starts a step, and returns when it is done or waits for a lock.
    async fn take(&mut self, step: &'a Step) -> Result<()> {
        self.finish(step.session).await?;
        // Some databases would still execute the other steps of a transaction that has failed.
        if self.results.iter().any(|it| it.transaction == step.session && it.error.is_some()) {
            return Ok(());
        }
        let session = if let Some(session) = self.sessions.get(&step.session) {
            Arc::clone(session)
        } else {
            let session = Arc::new(self.database.session(self.level).await?);
            if step.times == 1 {
                session.run(&session.begin).await?;
            }
            self.sessions.insert(step.session, Arc::clone(&session));
            session
        };
        let (sql, times, running) = (step.sql.clone(), step.times, Arc::clone(&session));
        let answer: Answer = tokio::spawn(async move {
            let sql = if times == 1 { sql } else { format!("{}; {sql}; commit", running.begin) };
            for _ in 1..times {
                running.run(&sql).await?;
            }
            running.run(&sql).await
        });
        let sql =
            if times == 1 { step.sql.clone() } else { format!("{times} times: {}", step.sql) };
        let transaction = step.session;
        self.results.push(StatementResult { transaction, sql, ..StatementResult::default() });
        let place = self.results.len() - 1;
        // Some databases do not report that a statement waits.
        let began = Instant::now();
        while !answer.is_finished() && (times > 1 || began.elapsed() < STEP_MAX) {
            let (is_slow, others) = (began.elapsed() >= WAIT_MIN, self.waiters());
            if is_slow && self.database.waits(&session, others).await? && !answer.is_finished() {
                self.results[place].waited = true;
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
        self.waiting.insert(step.session, (step, place, answer));
        if !self.results[place].waited {
            self.finish(step.session).await?;
        }
        // The steps for which this one has released a lock must end before the next one begins.
        let (ends, ended) = (matches!(&*step.sql, "commit" | "rollback"), Instant::now());
        while ends && self.waiters() > 0 && ended.elapsed() < WAIT_MIN {
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Waits for the last step of a session and records its result.
    async fn finish(&mut self, session: usize) -> Result<()> {
        let Some((step, place, answer)) = self.waiting.remove(&session) else { return Ok(()) };
        let statement = &mut self.results[place];
        let answer = timeout(STEP_MAX, answer).await;
        let answer = answer.with_context(|| format!("`{}` did not finish", statement.sql))??;
        match answer {
            Ok(result) => statement.result = result,
            // A missing privilege or a time limit says nothing about the isolation level.
            Err(stop) if !stop.may_be_conflict() => {
                let (level, sql) = (self.level, &step.sql);
                return Err(usage_error(format!("cannot test {level}: `{sql}` failed: {stop}")));
            }
            Err(stop) => {
                if let Some(failed) = self.sessions.get(&session) {
                    // A lost connection must not count as an anomaly that the database prevented.
                    failed.run("rollback").await.with_context(|| stop.to_string())?;
                }
                statement.error = Some(stop.message);
            }
        }
        let is_anomaly = step.anomalous.contains(&statement.result);
        statement.anomalous = (!step.anomalous.is_empty()).then_some(is_anomaly);
        Ok(())
    }
}
