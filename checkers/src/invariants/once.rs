//! Exactly-once effects: a request with an idempotency key takes effect once, however often it is
//! sent, and always gets the same answer.
//!
//! | operation | key | result |
//! |---|---|---|
//! | `request` | the idempotency key | the answer: any value, such as the number of a receipt |
//! | `effects` | the same | how often the request has taken effect |
//!
//! | anomaly | meaning |
//! |---|---|
//! | `duplicate-effect` | the request took effect more than once |
//! | `lost-effect` | it was acknowledged, but had no effect at the end of the final phase |
//! | `unexpected-effect` | it took effect, although every attempt had failed or had not begun |
//! | `different-answers` | two successful attempts got different answers |
//!
//! Effects may come late, so only the final phase of a run, which waits for them, shows a loss. See
//! Helland, *Idempotence Is Not a Medical Condition*, 2012. The check takes linear time.

use crate::final_phase::{self, KeyPhase, final_replicas, key_text, node, replica};
use crate::findings::{Findings, when};
use crate::history::{EventType, EventView, History, KeyGroup, OpIndex, OpView};
use crate::value::Value;
use crate::verdict::CheckerReport;

/// The maximum number of attempts that an anomaly shows.
const SHOWN_MAX: usize = 4;

/// Checks whether each request takes effect exactly once, and always gets the same answer.
pub fn check(history: &History) -> CheckerReport {
    let mut findings = Findings::new("exactly-once").only(history, &["request", "effects"]);
    findings.need_real_time(history);
    if *history.initial() != Value::Int(0) {
        findings.need_empty_start(history);
    }
    let begin = final_phase::complete(history);
    // A run needs only one node to show each effect.
    let mark = final_phase::mark(history).filter(|_| !history.is_run());
    let mut repeated = 0;
    let has_keys = history.ops().any(|op| op.key().is_some());
    for group in history.by_key().groups() {
        let (attempts, reads): (Vec<_>, Vec<_>) =
            group.ops().partition(|op| op.f().as_str() == "request");
        // A history without keys may be that of a single request.
        let differ = |pair: &[OpView<'_>]| pair[0].input() != pair[1].input();
        if group.key.is_none() && (has_keys || attempts.windows(2).any(differ)) {
            findings.give_up("each operation needs the idempotency key as its `key`".to_owned());
        }
        repeated += usize::from(attempts.len() > 1);
        let request = Request { key: group.key.unwrap_or(&Value::Null), attempts };
        let mut counts = Vec::new();
        for read in reads {
            match read.output().map(Value::as_int) {
                Some(Some(count @ 0..)) => counts.push((read, count)),
                Some(_) => findings.undecided(|| {
                    format!("the `effects` at index {} must return a count", read.invoke.index)
                }),
                None => {}
            }
        }
        request.check_at_most_once(&counts, &mut findings);
        request.check_at_least_once(&group, &counts, (begin, mark), &mut findings);
        // Two effects have two answers, which is not worth a second report.
        if counts.iter().all(|(_, count)| *count < 2) {
            request.check_answers(&mut findings);
        }
    }
    findings.report(repeated, "no request was sent more than once")
}

/// The attempts with one idempotency key, in the order of their invocations.
struct Request<'a> {
    key: &'a Value,
    attempts: Vec<OpView<'a>>,
}

impl<'a> Request<'a> {
    fn check_at_most_once(&self, counts: &[(OpView<'a>, i64)], findings: &mut Findings) {
        let shown = || self.attempts.iter().copied().take(SHOWN_MAX);
        if let Some((read, count)) = counts.iter().find(|(_, count)| *count > 1) {
            findings.add("duplicate-effect", shown().chain([*read]), || {
                let times = if *count == 2 { "twice".to_owned() } else { format!("{count} times") };
                let attempts: String = shown().map(|op| describe_attempt(&op)).collect();
                format!("Request {} took effect {times}.{attempts}", key_text(self.key))
            });
        }
        let cause = self.attempts.iter().find(|op| op.outcome != EventType::Fail);
        let has_no_cause = |read: &OpView<'_>| cause.is_none_or(|cause| read.precedes(cause));
        if let Some((read, _)) = counts.iter().find(|(op, count)| *count > 0 && has_no_cause(op)) {
            findings.add("unexpected-effect", shown().chain([*read]), || {
                let key = key_text(self.key);
                format!("Request {key} took effect, but every attempt had failed or had not begun.")
            });
        }
    }

    fn check_at_least_once(
        &self,
        group: &KeyGroup<'_>,
        counts: &[(OpView<'a>, i64)],
        (begin, mark): (Option<EventView<'_>>, Option<OpIndex>),
        findings: &mut Findings,
    ) {
        let key = key_text(self.key);
        let retry = self.attempts.iter().filter(|op| op.outcome != EventType::Fail).skip(1).last();
        if retry.is_some_and(|it| counts.iter().all(|(read, _)| read.position < it.position)) {
            findings
                .undecided(|| format!("the effects of {key} were not read after its last attempt"));
        }
        let acknowledged = self.attempts.iter().filter(|op| op.outcome == EventType::Ok);
        let Some(last) = acknowledged.max_by_key(|op| op.end()) else {
            return;
        };
        let Some((read, _)) = counts.last().filter(|(read, _)| last.precedes(read)) else {
            return findings
                .undecided(|| format!("the effects of {key} were not read after its last answer"));
        };
        // Of reads that overlap, any may have been the last.
        if counts.iter().any(|(other, count)| *count > 0 && !other.precedes(read)) {
            for (place, at) in final_replicas(group, "effects", [last.end(), last.end(), mark]) {
                let mut own = counts.iter().filter(|it| replica(&it.0) == place);
                let latest = own.clone().next_back().filter(|it| last.precedes(&it.0));
                if !latest.is_some_and(|(op, _)| own.any(|it| it.1 > 0 && !it.0.precedes(op))) {
                    let answer = latest.filter(|it| it.0.invoke.index >= at);
                    let what = answer.map_or("got no answer about", |_| "finds no effect of");
                    findings.undecided(|| format!("the final read at event {at} {what} {key}"));
                }
            }
            return;
        }
        let phase = KeyPhase::after(last.end(), group, begin);
        if begin.is_some_and(|begin| begin.index < read.invoke.index)
            && phase.is_due(group)(read)
            && !phase.is_left_out(group, [*read].into_iter())
        {
            findings.add("lost-effect", [*last, *read], || {
                let had_effect = counts.iter().any(|(_, count)| *count > 0);
                let place = final_phase::at(if had_effect { node(read) } else { "" });
                let attempt = describe_attempt(last);
                format!("Request {key} succeeded, but has no effect{place}.{attempt}")
            });
        } else {
            findings.undecided(|| format!("{key} has no effect, but no final phase waited for it"));
        }
    }

    fn check_answers(&self, findings: &mut Findings) {
        let mut answers = self.attempts.iter().filter_map(|op| Some((*op, op.output()?)));
        let Some((first, answer)) = answers.next() else { return };
        if let Some((second, other)) = answers.find(|(_, other)| *other != answer) {
            findings.add("different-answers", [first, second], || {
                format!("Request {} got two answers: {answer} and {other}.", key_text(self.key))
            });
        }
    }
}

fn describe_attempt(op: &OpView<'_>) -> String {
    let end = match (op.output(), op.outcome) {
        (Some(answer), _) => format!("got {answer}{}", when(op.complete)),
        (None, EventType::Fail) => "was refused".to_owned(),
        (None, _) => "got no answer".to_owned(),
    };
    format!(" Client {} sent it{} and {end}.", op.original_process(), when(Some(op.invoke)))
}
