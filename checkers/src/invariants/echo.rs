//! Echo: a node must answer each request, and repeat exactly what it received.

use super::Findings;
use crate::final_phase::{disturbance, node};
use crate::history::{EventView, History, OpView};
use crate::recovery::{CLIENT_NOT_READY, has_error};
use crate::value::Value;
use crate::verdict::CheckerReport;
use std::cell::LazyCell;

/// Events that excuse a node from answering.
const EXCUSES: [&str; 3] = ["kill", "pause", "power-off"];

/// Checks whether each reply repeats its request.
pub fn check(history: &History) -> CheckerReport {
    let mut findings = Findings::new("echo").only(history, &["echo"]);
    let excused = disturbance(history).is_some()
        || history.nemesis().any(|event| EXCUSES.contains(&event.f().as_str()));
    let name = |op: &OpView<'_>| match node(op) {
        "" => "The node".to_owned(),
        node => node.to_owned(),
    };
    let (mut answered, is_excerpt) = (0, LazyCell::new(|| history.is_excerpt()));
    for op in history.ops() {
        let request = op.input();
        match op.output() {
            // The reader copied the reply into the missing request.
            Some(_) if op.lacks_invocation() => {}
            Some(reply) => {
                answered += 1;
                // Maelstrom records the whole body of the reply.
                let is = |it: &Value, kind| it.get("type").and_then(Value::as_str) == Some(kind);
                let text = request.get("echo").filter(|_| is(request, "echo"));
                let echoed = reply.get("echo").filter(|_| is(reply, "echo_ok"));
                if reply != request && echoed.is_none_or(|it| it != request && Some(it) != text) {
                    let explain = || {
                        format!("{} should have echoed {request}, but answered {reply}.", name(&op))
                    };
                    findings.add("wrong-echo", [op], explain);
                }
            }
            // Without a completion, the history ended before the answer was due.
            None if excused || op.complete.is_none() => {}
            // The node never got the request.
            None if has_error(&op, CLIENT_NOT_READY) => {}
            None if *is_excerpt => findings.undecided(|| {
                "an echo is missing, but the excerpt may lack a fault that excuses it".to_owned()
            }),
            None => findings.add("no-echo", [op], || {
                let why = op.complete.and_then(EventView::error);
                let why = why.map_or_default(|why| format!(": {why}"));
                format!("{} did not echo {request}{why}.", name(&op))
            }),
        }
    }
    findings.report(answered, "no echo has both a request and an answer")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::{history, kinds};
    use crate::verdict::Valid;

    #[test]
    fn reply_must_repeat_the_request() {
        let report = |lines: &[&str]| check(&history(lines));
        let request = "0 invoke echo - \"a\"";
        assert_eq!(report(&[request, "0 ok echo - \"a\""]).valid, Valid::True);
        assert_eq!(kinds(&report(&[request, "0 ok echo - \"b\""])), ["wrong-echo"]);
        assert_eq!(kinds(&report(&[request, "0 info echo - \"a\""])), ["no-echo"]);
        assert_eq!(report(&[request]).valid, Valid::Unknown);
        assert_eq!(report(&[]).valid, Valid::Unknown);
    }

    #[test]
    fn only_a_running_node_must_answer() {
        let valid = |fault: &str| {
            let fault = format!("\"nemesis\" info {fault} - null");
            let request = "0 invoke echo - 1";
            check(&history(&[request, "0 ok echo - 1", &fault, request, "0 info echo - 1"])).valid
        };
        assert_eq!(["kill", "pause", "power-off"].map(valid), [Valid::True; 3]);
        assert_eq!(valid("start-partition"), Valid::False);
    }
}
