//! Scenario commands for stream. Messages between controllers are omitted, because the scenarios of
//! paxos-kv show them.

use super::commands::ScenarioNode;
use super::words::{answer, list, logged, position};
use quorate_targets::paxos::GroupTimer;
use quorate_targets::sim::Observer;
use quorate_targets::stream::invariants::Invariants;
use quorate_targets::stream::{LogRecord, Message, RecordRole, Stream, Timer};
use std::sync::Arc;

impl ScenarioNode for Stream {
    fn invariants() -> Box<dyn Observer<Stream>> {
        Box::new(Invariants::default())
    }

    fn timer(command: &str) -> Option<Timer> {
        Some(match command {
            "beat" => Timer::Beat,
            "start-ballot" => Timer::Controller(GroupTimer::StartBallot),
            "silence" => Timer::Controller(GroupTimer::Silence),
            "heartbeat" => Timer::Controller(GroupTimer::Heartbeat),
            _ => return None,
        })
    }

    fn message(message: &Message) -> String {
        match message {
            Message::Controller { .. } => String::new(),
            Message::Forward { request, .. } => format!("forward {}", logged(request)),
            Message::Answer { response, .. } => {
                format!("answer {}", answer(response.clone().into()))
            }
            Message::Read { from, .. } => format!("read from {}", position(from)),
            Message::Fetch { epoch, end, last, .. } => {
                format!("fetch from {end}, the last of epoch {last} (in epoch {epoch})")
            }
            Message::Records { from, records, high, .. } if records.is_empty() => {
                format!("nothing from {from}, committed {high}")
            }
            Message::Records { from, records, high, .. } => {
                format!("from {from}: {}, committed {high}", list(records, record))
            }
            Message::Diverged { end, last, .. } => {
                format!("the logs diverge at {end}, after epoch {last}")
            }
        }
    }

    /// Describes a node: `log 1@1 2@1, committed 1, leads in epoch 1 with 3 in sync`.
    fn describe(&self) -> String {
        let log = self.log(0);
        let leads = self
            .led_partitions()
            .map(|(_, epoch, in_sync)| format!(", leads in epoch {epoch} with {in_sync} in sync"));
        let records = list(log.all(), record);
        let consumed = self.group().positions().get(&0);
        let consumed = consumed.map_or_default(|end| format!(", consumed {end}"));
        let leads: String = leads.collect();
        format!("log {{{records}}}, committed {}{leads}{consumed}", log.high)
    }
}

/// Describes a record: `7@2` is the value 7 from epoch 2. A value with `?` is part of a
/// transaction, whose marker is `commit@2` or `abort@2`.
fn record(record: &Arc<LogRecord>) -> String {
    let LogRecord { value, epoch, .. } = &**record;
    match record.role {
        None => format!("{value}@{epoch}"),
        Some(RecordRole::Step(_)) => format!("{value}?@{epoch}"),
        Some(RecordRole::Commit) => format!("commit@{epoch}"),
        Some(RecordRole::Abort) => format!("abort@{epoch}"),
    }
}
