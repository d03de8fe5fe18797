//! Checks whether nodes follow Maelstrom's protocol: they print one JSON message per line to
//! stdout, answer `init`, send replies of the expected form, and run until they are killed.
//!
//! The harness records its observations in the history, so that a later check gives the same
//! result:
//!
//! | nemesis event | value | verdict |
//! |---|---|---|
//! | `not-started` | `node`, `why` | invalid |
//! | `malformed-message` | `node`, `why`, `line` | invalid |
//! | `odd-message` | the same, for a message that is ignored | unchanged |
//! | `node-died` | `node`, `reason` | invalid |
//!
//! A reply of the wrong form is recorded as the error `malformed-reply` of its operation.

use crate::final_phase::{NODE_DIED, excuse, nemesis_events, node};
use crate::history::{EventType, EventView, History, OpView};
use crate::value::Value;
use crate::verdict::{Anomaly, CheckerReport, Valid};

/// The name of this checker in reports.
pub const CHECKER: &str = "protocol";
/// The event of a node that did not answer `init` properly.
pub const NOT_STARTED: &str = "not-started";
/// The event of a line on stdout that is not a message.
pub const MALFORMED_MESSAGE: &str = "malformed-message";
/// The event of a message to a client that was ignored because it answers no pending request.
pub const IGNORED_MESSAGE: &str = "odd-message";
/// The label of the error of an operation whose reply has the wrong form.
pub const MALFORMED_REPLY: &str = "malformed-reply";

/// The maximum number of malformed replies that are listed.
const EXPLAINED_MAX: usize = 8;

/// Builds the value of one of the nemesis events listed above.
pub fn value(node: &str, why: &str, line: Option<&str>) -> Value {
    let pairs = [("node", Some(node)), ("why", Some(why)), ("line", line)];
    Value::object(pairs.into_iter().filter_map(|(name, text)| Some((name, text?))))
}

/// Returns whether there is anything to report.
pub fn has_findings(history: &History) -> bool {
    let known = [NOT_STARTED, MALFORMED_MESSAGE, IGNORED_MESSAGE, NODE_DIED];
    history.nemesis().any(|event| known.contains(&event.f().as_str()))
        || malformed_replies(history).next().is_some()
}

/// Checks a history.
pub fn check(history: &History) -> CheckerReport {
    let mut anomalies: Vec<Anomaly> = history.nemesis().filter_map(of_event).collect();
    let replies = malformed_replies(history).take(EXPLAINED_MAX);
    anomalies.extend(replies.map(|(op, why)| {
        let explanation = format!("{} sent an invalid reply to `{}`: {why}.", node(&op), op.f());
        Anomaly::of(CHECKER, MALFORMED_REPLY, explanation, vec![op.invoke.index])
    }));
    // Why the node crashed is reported by the checker `recovery`.
    let dead = nemesis_events(history, NODE_DIED)
        .find(|event| excuse(*event).is_none())
        .map(|event| format!("{} crashed", field(event, "node")));
    let odd = nemesis_events(history, IGNORED_MESSAGE).next().map(|event| {
        let (node, why) = (field(event, "node"), field(event, "why"));
        format!("{node} sent a message that was ignored: {why}: {}", field(event, "line"))
    });
    let wrong = anomalies.first().map(|anomaly| anomaly.explanation.clone()).or(dead);
    let ignored = nemesis_events(history, IGNORED_MESSAGE).count();
    let details = serde_json::Map::from_iter([("ignored_messages".to_owned(), ignored.into())]);
    let valid = if wrong.is_some() { Valid::False } else { Valid::True };
    CheckerReport { details, anomalies, ..CheckerReport::new(valid, wrong.or(odd)) }
}

fn of_event(event: EventView<'_>) -> Option<Anomaly> {
    let (node, why) = (field(event, "node"), field(event, "why"));
    let (kind, explanation) = match event.f().as_str() {
        NOT_STARTED => (NOT_STARTED, format!("{node} did not start: {why}")),
        MALFORMED_MESSAGE => {
            let line = field(event, "line");
            let explanation = format!(
                "{node} printed a line to stdout that is not a message, because {why}: \
                 {line}\n(Print only messages to stdout, and logs to stderr.)"
            );
            (MALFORMED_MESSAGE, explanation)
        }
        _ => return None,
    };
    Some(Anomaly::of(CHECKER, kind, explanation, vec![event.index]))
}

/// Returns a text from the value of a nemesis event.
pub(crate) fn field<'a>(event: EventView<'a>, name: &str) -> &'a str {
    event.value().get(name).and_then(Value::as_str).unwrap_or("?")
}

/// Returns the operations whose reply had the wrong form, each with the reason.
fn malformed_replies(history: &History) -> impl Iterator<Item = (OpView<'_>, &str)> {
    history.ops().filter(|op| op.outcome != EventType::Ok).filter_map(|op| {
        let why = op.complete?.error()?.as_list()?.get(1).and_then(Value::as_str);
        (op.error_label() == Some(MALFORMED_REPLY)).then(|| (op, why.unwrap_or_default()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::jsonl;

    fn report(event: &str) -> CheckerReport {
        let line = format!(r#"{{"time":0,"process":"nemesis","type":"info",{event}}}"#);
        check(&jsonl::read(line.as_bytes(), "test").unwrap())
    }

    #[test]
    fn protocol_violations_are_invalid_but_ignored_messages_are_not() {
        let value = r#""value":{"node":"n2","why":"it is not JSON","line":"hello"}"#;
        for (f, kinds, valid) in [
            (NOT_STARTED, 1, Valid::False),
            (MALFORMED_MESSAGE, 1, Valid::False),
            (NODE_DIED, 0, Valid::False),
            (IGNORED_MESSAGE, 0, Valid::True),
            ("kill", 0, Valid::True),
        ] {
            let report = report(&format!(r#""f":"{f}",{value}"#));
            assert_eq!((report.valid, report.anomalies.len()), (valid, kinds), "{f}");
            assert_eq!(report.why.is_some(), f != "kill", "{f}");
        }
    }

    #[test]
    fn malformed_reply_is_reported() {
        let text = r#"{"time":0,"process":0,"type":"invoke","f":"read","value":null,"node":"n1"}
{"time":1,"process":0,"type":"fail","f":"read","value":null,"error":["malformed-reply","no list"]}"#;
        let no_label = text.replace(r#"["malformed-reply","no list"]"#, "[]");
        assert!(!has_findings(&jsonl::read(no_label.as_bytes(), "test").unwrap()));
        let history = jsonl::read(text.as_bytes(), "test").unwrap();
        assert!(has_findings(&history));
        let why = "n1 sent an invalid reply to `read`: no list.";
        assert_eq!(check(&history).why.as_deref(), Some(why));
    }
}
