//! Recovery: checks whether the cluster served requests again after all faults were healed, and
//! whether nodes crashed on their own.
//!
//! A system that is safe because it never answers is useless. After the faults are healed, the
//! harness writes the nemesis event `final-phase`. It then sends a request for every key to every
//! node, until it is answered or a time limit is reached. This checker reads from the history
//! whether each of these requests was answered in the end. The verdict is "unknown" where the
//! database may not be at fault: a node got only one request, or none because no client process was
//! ready. (The simulator of `TigerBeetle` calls the two phases safety and liveness.)
//!
//! The nemesis event `node-died` reports a node that crashed without being killed. It makes the
//! verdict unknown, because the machine may be at fault as well as the database. Without a final
//! phase recovery cannot be checked, and the report says so.

use crate::final_phase::{self, FINAL_PHASE, NODE_DIED, nemesis_events};
use crate::history::{EventType, EventView, History, OpIndex, OpView};
use crate::metastable;
use crate::protocol::field;
use crate::value::Value;
use crate::verdict::{Anomaly, CheckerReport, Valid};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// The name of the checker.
pub const CHECKER: &str = "recovery";

/// The remark on a history without a final phase.
pub const NO_FINAL_PHASE: &str = "not checked: the history does not say when faults ended";

/// The label of errors `[label, text]` of client processes that were not ready for the operation,
/// so the database never got it. If the error has another label, its text begins with this one.
pub const CLIENT_NOT_READY: &str = "client-not-ready";

/// The label of errors of operations whose response does not fit their request.
pub const UNEXPECTED: &str = "protocol";
/// The beginning of the error text of a client process that exited, although the database had just
/// answered its first operation.
pub const CLIENT_CRASHED: &str = "client-crashed";
/// The beginning of the error text for an answer that cannot be parsed, whatever the label is.
const MALFORMED: &str = "the answer is malformed";

/// The nemesis event of a database that may be unable to recover without a person, as its
/// documentation says. The value describes what this person must do.
pub const MANUAL_RECOVERY: &str = "manual-recovery";

/// The maximum number of unanswered requests in an anomaly.
const LISTED_MAX: usize = 8;

/// Checks whether the cluster recovered. Takes linear time.
pub fn check(history: &History) -> CheckerReport {
    let dead: Vec<EventView<'_>> = nemesis_events(history, NODE_DIED).collect();
    let mark = nemesis_events(history, FINAL_PHASE).next();
    let disturbance = final_phase::disturbance(history).or_else(|| {
        let why =
            "not checked: without real time, nothing shows which requests followed the faults";
        (mark.is_some() && !history.has_real_time()).then(|| why.to_owned())
    });
    let begun = mark.filter(|_| disturbance.is_none());
    let has_ended = nemesis_events(history, final_phase::RUN_ENDED).next().is_some();
    let unanswered = begun.map_or_default(|it| unanswered_requests(history, it, has_ended));
    if !unanswered.is_empty()
        && let Some(event) = nemesis_events(history, MANUAL_RECOVERY).next()
    {
        let how = final_phase::key_text(event.value());
        return CheckerReport::unknown(format!("the database may need a person to recover: {how}"));
    }
    let is_cut = |it: &Request<'_>| history.op_at(it.last).is_some_and(|op| op.complete.is_none());
    if !has_ended
        && unanswered.iter().any(is_cut)
        && unanswered.iter().all(|it| is_cut(it) || it.sent.len() <= 1 || it.is_unclear)
    {
        return CheckerReport::unknown("the history ends before its final requests do".to_owned());
    }
    let (unclear, unanswered): (Vec<_>, Vec<_>) =
        unanswered.into_iter().partition(|it| it.is_unclear);
    if let Some(request) = unclear.first().filter(|_| unanswered.is_empty() && dead.is_empty()) {
        let error = last_error(history, request).map(|it| format!(": {it:.200}"));
        let why = "the final requests failed, which may be an answer".to_owned();
        return CheckerReport::unknown(why + &error.unwrap_or_default());
    }
    // Outside a run, which repeats each request until its time is up, only the tries after the last
    // answer of a node count. So do single tries of several requests.
    let answers = LazyCell::new(|| {
        let is_run = history.is_run();
        last_answers(history.ops().filter(|op| is_answer(op) || !is_run && may_be_answer(op)))
    });
    let has_nodes = LazyCell::new(|| has_nodes(history));
    let late = |it: &Request<'_>| {
        let is_local = history.op_at(it.last).is_some_and(|op| is_local(&op));
        let answer =
            answers.get(&(if *has_nodes { it.node } else { "" }, is_local)).copied().flatten();
        it.sent.iter().filter(|sent| Some(**sent) > answer).count()
    };
    let mut sent: BTreeMap<&str, usize> = BTreeMap::new();
    for request in &unanswered {
        *sent.entry(request.node).or_default() += late(request);
    }
    let is_silent = |it: &Request<'_>| sent[it.node] > 1 && late(it) > 0;
    let (unanswered, in_doubt): (Vec<_>, Vec<_>) =
        unanswered.iter().partition(|it| it.sent.len() > 1 && history.is_run() || is_silent(it));
    let mut details = serde_json::Map::new();
    details.insert("final_phase".into(), begun.is_some().into());
    details.insert("unserved".into(), unanswered.len().into());
    details.insert("nodes_died".into(), dead.len().into());
    let mut anomalies = Vec::from_iter(unanswered_anomaly(history, &unanswered));
    anomalies.extend(dead.iter().copied().map(death));
    let valid = match (unanswered.is_empty(), dead.is_empty() && in_doubt.is_empty()) {
        (false, _) => Valid::False,
        (true, false) => Valid::Unknown,
        (true, true) => Valid::True,
    };
    let why = match anomalies.first() {
        Some(anomaly) => Some(anomaly.explanation.clone()),
        None if begun.is_none() => disturbance.or_else(|| Some(NO_FINAL_PHASE.to_owned())),
        None => in_doubt.first().map(|request| doubt(history, request)),
    };
    CheckerReport { details, anomalies, ..CheckerReport::new(valid, why) }
}

/// Returns whether an anomaly is the crash of a node that does not make the verdict invalid.
pub fn is_crash(anomaly: &Anomaly) -> bool {
    anomaly.kind == NODE_DIED && anomaly.checker == CHECKER
}

/// Returns whether answers name their nodes. A client may learn the node only from its errors.
fn has_nodes(history: &History) -> bool {
    history.ops().any(|op| {
        op.invoke.node().is_some() || op.output().is_some() && !final_phase::node(&op).is_empty()
    })
}

/// Returns the end of the last answer of each node, and under `""` that of any. A client may do an
/// `assign` on its own, so such answers count only under `true`.
fn last_answers<'a>(
    all: impl Iterator<Item = OpView<'a>>,
) -> BTreeMap<(&'a str, bool), Option<OpIndex>> {
    let mut answers = BTreeMap::new();
    for op in all {
        for node in [final_phase::node(&op), ""] {
            for key in [(node, true), (node, is_local(&op))] {
                answers.insert(key, op.end().max(answers.get(&key).copied().flatten()));
            }
        }
    }
    answers
}

/// Returns whether a failure may be an answer, such as that a lock is held.
fn may_be_answer(op: &OpView<'_>) -> bool {
    (op.verb() != "read" || op.complete.and_then(EventView::error).is_some())
        && !has_error(op, CLIENT_NOT_READY)
        && (metastable::is_unclear(op) || metastable::is_answered(op))
}

/// Returns whether an operation failed because of another one, as happens in a healthy database.
fn is_abort(op: &OpView<'_>) -> bool {
    let label = op.error_label().unwrap_or_default().to_lowercase();
    let words = ["conflict", "deadlock", "serialization", "precondition-failed"];
    let is_named = |word: &&str| label.starts_with(word) || label.ends_with(word);
    op.outcome == EventType::Fail && words.iter().any(is_named)
}

/// Returns whether the label or the text of an operation's error begins with `start`.
pub(crate) fn has_error(op: &OpView<'_>, start: &str) -> bool {
    let error = op.complete.and_then(|event| event.error()?.as_list()).unwrap_or_default();
    error.iter().filter_map(Value::as_str).any(|text| text.starts_with(start))
}

fn is_local(op: &OpView<'_>) -> bool {
    matches!(op.verb(), "assign" | "redrive" | "subscribe")
}

/// A request of the final phase, with its last try.
#[derive(Default)]
struct Request<'a> {
    node: &'a str,
    last: OpIndex,
    tries: usize,
    /// The invocations of the tries for which a client was ready.
    sent: Vec<OpIndex>,
    /// Whether a try failed, but may have got an answer: an [`UNEXPECTED`] or [`MALFORMED`] one,
    /// one that crashed the client, or, as other tools record it, that a queue is empty.
    is_unclear: bool,
    /// Whether a try has no completion.
    is_open: bool,
}

fn is_answer(op: &OpView<'_>) -> bool {
    op.outcome == EventType::Ok
        || op.complete.and_then(|end| final_phase::still_open(end.f(), end.error())).is_some()
        || op.verb() == "cas" && metastable::is_answered(op)
}

fn unanswered_requests<'a>(
    history: &'a History,
    begun: EventView<'_>,
    has_ended: bool,
) -> Vec<Request<'a>> {
    let mut requests: BTreeMap<_, Request<'a>> = BTreeMap::new();
    let mut answered: BTreeMap<_, BTreeSet<&str>> = BTreeMap::new();
    let is_run = history.is_run();
    // The operation `crash` ends a client and sends no request.
    let is_final = |op: &OpView<'_>| op.invoke.index > begun.index && op.f().as_str() != "crash";
    let finals = || history.ops().filter(is_final);
    for op in finals() {
        let (node, last) = (final_phase::node(&op), op.invoke.index);
        // Without a key, the argument identifies the request.
        let key = (op.key().unwrap_or(op.input()).to_string(), is_local(&op));
        if is_answer(&op) {
            for is_local in [key.1, true] {
                answered.entry((key.0.clone(), is_local)).or_default().insert(node);
            }
        }
        let new = Request { node, last, ..Request::default() };
        let request = requests.entry((node, key)).or_insert(new);
        (request.tries, request.last) = (request.tries + 1, last);
        request.is_unclear |= !is_run && may_be_answer(&op) || op.error_label() == Some(UNEXPECTED);
        request.is_unclear |= has_error(&op, MALFORMED) || has_error(&op, CLIENT_CRASHED);
        request.is_open |= op.complete.is_none();
        let is_sent = !has_error(&op, CLIENT_NOT_READY);
        request.sent.extend((is_sent && (has_ended || op.complete.is_some())).then_some(last));
    }
    // Only a run repeats an argument, so otherwise any later answer counts if there is no key.
    let latest = last_answers(finals().filter(is_answer));
    // A watch may wait for the next change, which never comes.
    for request in requests.values_mut().filter(|it| latest.contains_key(&(it.node, false))) {
        let waits = |op: OpView<'_>| {
            op.f().as_str() == "watch"
                && (op.outcome == EventType::Info || op.error_label() == Some("timeout"))
        };
        request.is_unclear |= history.op_at(request.last).is_some_and(waits);
    }
    let has_nodes = has_nodes(history);
    // Many aborts may be due to a lock that is stuck.
    let few_abort = finals().filter(is_abort).count() <= finals().filter(is_answer).count();
    requests.retain(|(node, _), request| {
        let answer = latest.get(&(if has_nodes { *node } else { "" }, false));
        history.op_at(request.last).zip(answer).is_none_or(|(op, answer)| {
            let is_served = *answer > Some(request.last) || few_abort && is_abort(&op);
            is_run || op.key().is_some() || !is_served
        })
    });
    // A try that names no node may have gone to any, but a node that was addressed must answer.
    requests.retain(|(node, key), request| {
        let Some(by) = answered.get(key) else { return true };
        let is_addressed = history.event(request.last).node().is_some();
        !(node.is_empty() || by.contains(node) || !is_addressed && by.contains(""))
    });
    requests.into_values().collect()
}

/// Explains why an unanswered request is no violation.
fn doubt(history: &History, request: &Request<'_>) -> String {
    let node = if request.node.is_empty() { "the cluster" } else { request.node };
    let why = match request.sent.len() {
        _ if request.is_open && !history.is_run() => "not all its tries ended",
        0 => "no client process was ready to send it",
        1 => "it was sent only once",
        _ => "it may have answered another one later",
    };
    let key = history.op_at(request.last).and_then(|op| op.key());
    let key = key.map_or_default(|key| format!(" for key {key}"));
    format!("{node} did not answer a final request{key}, but {why}")
}

fn unanswered_anomaly(history: &History, unanswered: &[&Request<'_>]) -> Option<Anomaly> {
    let first = unanswered.first()?;
    let mut nodes: Vec<&str> = unanswered.iter().map(|request| request.node).collect();
    nodes.dedup();
    nodes.retain(|node| !node.is_empty());
    let last = nodes.pop().unwrap_or("the cluster");
    let names = match nodes.as_slice() {
        [] => last.to_owned(),
        others => format!("{} and {last}", others.join(", ")),
    };
    let had_faults = final_phase::actions(history).next().is_some();
    let error = last_error(history, first);
    let error = error.map_or_default(|error| format!(" Its last error: {error:.200}"));
    let explanation = format!(
        "{}, {names} left requests unanswered. {} of the final requests failed, the first{} \
         after {} {}.{error}",
        if had_faults { "After all faults had ended" } else { "At the end" },
        unanswered.len(),
        final_phase::at(first.node),
        first.tries,
        if first.tries == 1 { "try" } else { "tries" },
    );
    let ops = unanswered.iter().take(LISTED_MAX).map(|request| request.last).collect();
    let mut anomaly = Anomaly::of(CHECKER, "unavailable-after-heal", explanation, ops);
    let request = history.op_at(first.last).map(|op| op.key().unwrap_or(op.input()));
    anomaly.evidence.subject = Some((first.node.into(), request.into()));
    Some(anomaly)
}

fn last_error<'a>(history: &'a History, request: &Request<'_>) -> Option<&'a str> {
    history.op_at(request.last)?.complete?.error_line()
}

fn death(event: EventView<'_>) -> Anomaly {
    let (node, why, at) =
        (field(event, "node"), field(event, "reason"), event.time().0 as f64 / 1e9);
    let explanation = format!("{node} crashed at {at:.3} s, but not because of a fault: {why}");
    Anomaly::of(CHECKER, NODE_DIED, explanation, vec![event.index])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::jsonl;

    #[test]
    fn only_the_database_is_blamed_for_what_it_did_not_answer() {
        let phase =
            |f: &str| format!(r#"{{"time":0,"process":"nemesis","type":"info","f":"{f}"}}"#);
        let cas = |process: usize, error: &str| {
            let cas = format!(r#""time":0,"process":{process},"f":"cas","key":1,"node":"n1""#);
            format!("{{{cas},\"type\":\"invoke\"}}\n{{{cas},\"type\":\"fail\",\"error\":{error}}}")
        };
        let (refused, unready) = (r#""refused""#, r#"["client-not-ready","5 s"]"#);
        for (errors, expected) in [
            (&[refused, refused][..], Valid::False),
            (&[refused], Valid::Unknown),
            (&[refused, r#"["precondition-failed",1]"#], Valid::True),
            (&[refused, r#"["protocol","done"]"#], Valid::Unknown),
            (&[unready, unready], Valid::Unknown),
            (&[refused, unready], Valid::Unknown),
            (&[refused, r#"["refused","client-not-ready: 5 s"]"#], Valid::Unknown),
        ] {
            let mut lines = vec![phase(final_phase::MAIN_PHASE), phase(FINAL_PHASE)];
            lines.extend(errors.iter().enumerate().map(|(process, error)| cas(process, error)));
            lines.push(phase(final_phase::RUN_ENDED));
            let history = jsonl::read(lines.join("\n").as_bytes(), "test").unwrap();
            let report = check(&history);
            assert_eq!(report.valid, expected, "{errors:?}: {:?}", report.why);
        }
        let open = |process| cas(process, refused).lines().next().unwrap().to_owned();
        let cut = [phase(FINAL_PHASE), open(0), open(1)].join("\n");
        assert_eq!(check(&jsonl::read(cut.as_bytes(), "test").unwrap()).valid, Valid::Unknown);
    }
}
