//! Partitioned logs such as Kafka's: each key is a log whose messages have offsets, and consumers
//! must not miss an acknowledged message. Values should be unique within their key. A value that
//! several operations sent may be in the log as often; if acknowledged or initial copies are
//! missing, the verdict is unknown.
//!
//! | operation | argument | result |
//! |---|---|---|
//! | `send`, `poll`, `txn` | steps `["send",key,value]`, `["poll"]` | steps `["send",key,[offset,value]]`, `["poll",{key:[[offset,value],...]}]` |
//! | `assign` | the keys to poll from now on, or `{key:offset}` to start at an offset | the same |
//! | `subscribe` | keys, which the database distributes among its subscribers | the same |
//!
//! An `assign` of a list of keys continues where the process was in each log, or starts at the
//! first message if its event has `"seek-to-beginning?": true`. If some clients subscribe, it may
//! continue where others were. After a special offset, such as -1 or `"latest"`, it may start
//! anywhere. Other operations (`crash`, `debug-topic-partitions`) are ignored. An operation that
//! fails must leave the process where it was, even if it polled messages.
//!
//! | anomaly | meaning |
//! |---|---|
//! | `inconsistent-offsets` | two messages have the same offset in a log |
//! | `duplicate` | a message has two offsets |
//! | `lost-write` | consumers read past a committed message without getting it |
//! | `unseen` | a consumer later read the log to its end without getting an acknowledged message |
//! | `aborted-read` | a poll returned a message whose send had failed |
//! | `precommitted-read` | a transaction polled its own messages |
//! | `thin-air-read` | a poll returned a message that nobody had sent by then |
//! | `poll-skip`, `nonmonotonic-poll` | a poll skipped a message, or went back to an earlier one |
//! | `int-poll-skip`, `int-nonmonotonic-poll` | the same within one operation |
//! | `nonmonotonic-send`, `int-nonmonotonic-send` | a later send of a process got a lower offset |
//! | `G1c` | transactions polled each other's messages |
//! | `G1c-realtime` | the same through transactions that ended before others began |
//!
//! A message counts as committed if its send was acknowledged, or if the outcome is unknown but a
//! poll returned something that the same operation sent. Offsets may have gaps, where the
//! database stores records of its own, so only known offsets count as skipped. A log counts as
//! read to its end after three polls in a row that return nothing, and the last such reading
//! decides. But a message that a later poll returns was only late. Except in the final phase of a
//! run, the consumer may also have been slow if it got nothing of a log that had messages, or lacks
//! one that a poll returned meanwhile. Its empty polls then prove no loss. If one node never
//! returns an acknowledged message in that phase, the verdict is at best unknown.
//! Messages that a subscriber skips or gets again between two operations are not reported, because
//! the database may reassign its keys. In an excerpt, any client may be a subscriber until its
//! first `assign`. The initial value lists the messages that each log had at first, in any order.
//! They need no send, and a consumer that reads the log from its beginning must get them.
//!
//! The names are those of Jepsen's `jepsen.tests.kafka`. Jepsen reports every message that no
//! poll returned as lost or unseen. Here this is unknown if a poll crashed or nobody read the log
//! to its end.
//!
//! Cost: O(n log n) for n messages sent and polled.

mod consumers;
mod cycles;
mod fates;
mod offsets;
mod steps;

use super::Findings;
use crate::history::History;
use crate::value::Value;
use crate::verdict::CheckerReport;
use steps::Steps;

/// The operations that consist of steps.
pub(super) const TRANSACTIONS: [&str; 3] = ["send", "poll", "txn"];
/// All operations of this workload.
const OPERATIONS: [&str; 7] =
    ["send", "poll", "txn", "assign", "subscribe", "crash", "debug-topic-partitions"];

/// Checks whether consumers of a log get all acknowledged messages, at consistent offsets.
pub fn check(history: &History) -> CheckerReport {
    let mut findings = Findings::new("log").only(history, &OPERATIONS);
    findings.need_real_time(history);
    let mut steps = Steps::of(history, &mut findings);
    let offsets = offsets::check(&mut steps, &mut findings);
    let readings = consumers::check(&steps, &offsets, &mut findings);
    fates::check(&steps, &readings, &mut findings);
    if let Some(why) = fates::stalled(&steps) {
        findings.undecided(|| why);
    }
    cycles::check(&steps, &mut findings);
    // The send to one database may look like a retry that makes up for a loss in another.
    let has_retries = steps.sent.iter().any(|step| {
        let first = steps.messages[step.message as usize].sender;
        first.is_some_and(|first| steps.op(first).key() != steps.op(step.txn).key())
    });
    if (has_retries || !findings.figures.found.is_empty()) && steps.mixes_keys() {
        let why = "operations with different values of `key` may use logs of the same name; check \
                   one key at a time";
        findings.give_up(why.to_owned());
    }
    findings.detail("keys", steps.keys.len());
    findings.detail("sent", steps.sent.len());
    findings.detail("polled", steps.polled.len());
    findings.report(steps.sent.len() + steps.polled.len(), "nothing was sent or polled")
}

/// Returns the values of all messages that were polled.
pub(crate) fn polled_values(history: &History) -> impl Iterator<Item = &Value> {
    let all = super::is_log(history).then(|| Steps::of(history, &mut Findings::default()).messages);
    all.into_iter().flatten().filter(|it| it.reader.is_some()).map(|it| it.value)
}

/// Describes a message: `5 of log k0`, with the offset if it is known.
fn describe(steps: &Steps<'_>, message: u32) -> String {
    let message = &steps.messages[message as usize];
    let (value, key) = (message.value, name(&steps.keys[message.key as usize]));
    match message.offset {
        Some(offset) => format!("{value} of {key} (offset {offset})"),
        None => format!("{value} of {key}"),
    }
}

/// Formats the name of a log.
fn name(key: &Value) -> String {
    format!("log {}", crate::final_phase::key_text(key))
}

#[cfg(test)]
mod tests;
