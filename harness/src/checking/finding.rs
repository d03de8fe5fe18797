//! States in one sentence what an anomaly is about, as one person would tell another.
//!
//! Explanations begin with such a sentence, and the details follow. Anomalies of transactions are
//! an exception: their explanations are proofs. For these, the sentence is made from the evidence.

use crate::text;
use quorate_checkers::consistency;
use quorate_checkers::evidence::Cycle;
use quorate_checkers::meaning;
use quorate_checkers::verdict::Anomaly;
use serde_json::Value as Json;

/// The maximum length of a finding; the conclusion of a run has to fit into a few lines.
const LENGTH_MAX: usize = 240;

/// Sentences for anomalies of transactions that are no cycles.
const TRANSACTIONS: &[(&str, &str)] = &[
    ("G1a", "a transaction read {value} from {key}, but the transaction that wrote it had aborted"),
    ("G1b", "a transaction read {value} from {key}, which was not its writer's last write"),
    ("cyclic-versions", "no order of the versions of {key} explains what transactions read"),
    ("dirty-update", "a transaction updated {key} after {value}, whose transaction had aborted"),
    ("future-read", "a transaction read {value} from {key} before it wrote this value"),
    ("garbage-read", "a transaction read {value} from {key}, but no transaction wrote it"),
    ("incompatible-order", "two reads of {key} contradict each other"),
    ("internal", "a transaction read {key} and did not find what it had read or written before"),
    ("lost-update", "two transactions updated the same version of {key}, so one update was lost"),
];

/// Returns the finding as a whole sentence.
pub(super) fn finding(anomaly: &Anomaly) -> String {
    let noun = if anomaly.checker == consistency::CHECKER { "operation" } else { "transaction" };
    let of_cycle = anomaly.evidence.cycle.as_ref().map(|cycle| of_cycle(cycle, noun));
    // The explanations of the weaker models begin with a legend.
    let meaning =
        meaning(&anomaly.checker, &anomaly.kind).filter(|_| anomaly.explanation.starts_with("A: "));
    let phrase = of_cycle.or_else(|| of_transaction(anomaly)).or(meaning.map(str::to_owned));
    let phrase = phrase.unwrap_or_else(|| match &anomaly.evidence.proof {
        Some(proof) => with_noun(first_sentence(proof), noun),
        None => first_sentence(&anomaly.explanation),
    });
    let phrase = text::cut(&text::visible(&phrase), LENGTH_MAX);
    // Names such as `n1` stay as they are.
    let first = phrase.split(' ').next().unwrap_or_default();
    let is_name = first.contains(|c: char| c.is_ascii_digit());
    if is_name { format!("{phrase}.") } else { text::sentence(&phrase) }
}

/// Joins the steps of a cycle: `T1 did not see T2's write of x, although T2 ended before T1 began`.
fn of_cycle(cycle: &Cycle, noun: &str) -> String {
    let kind = |at: usize| cycle.steps[at].kind.as_str();
    let is_proof = |at| !cycle.names.is_empty() && kind(at) == "ww";
    // What follows a colon explains the step.
    let texts = cycle.steps.iter().map(|step| before(&step.text, ": ", |_| true));
    let texts: Vec<&str> = texts.collect();
    let text = match texts[..] {
        // A third transaction shows the order of two writes. This is the contradiction itself.
        [one, _] if is_proof(0) => one.to_owned(),
        [_, other] if is_proof(1) => other.to_owned(),
        [one, other] => {
            let is_order = |at| ["process", "realtime", "initial"].contains(&kind(at));
            match (is_order(0), is_order(1)) {
                (false, true) => format!("{one}, although {other}"),
                (true, false) => format!("{other}, although {one}"),
                _ if kind(0) == kind(1) => format!("{one}, and {other}"),
                _ if kind(1) == "rw" => format!("{other}, but {one}"),
                _ => format!("{one}, but {other}"),
            }
        }
        _ => format!("{} {noun}s contradict each other: {}", texts.len(), texts.join(", ")),
    };
    if text.chars().count() < LENGTH_MAX {
        return with_noun(text, noun);
    }
    format!("{} {noun}s contradict each other: each must come before the next", texts.len())
}

/// Turns `T1 read ...` into `transaction T1 read ...`.
fn with_noun(text: String, noun: &str) -> String {
    let is_numbered = text.strip_prefix('T').is_some_and(|rest| rest.starts_with(char::is_numeric));
    if is_numbered { format!("{noun} {text}") } else { text }
}

fn of_transaction(anomaly: &Anomaly) -> Option<String> {
    let (_, phrase) = TRANSACTIONS.iter().find(|(kind, _)| *kind == anomaly.kind)?;
    let (key, value) = anomaly.evidence.subject.as_ref()?;
    // A single read may contradict the order in which one transaction appended two elements.
    if anomaly.kind == "incompatible-order" && anomaly.evidence.more.contains_key("value'") {
        return Some("a read lacks or reorders the appends of one transaction".to_owned());
    }
    // Some wrong reads are about no single value, such as those that miss a row.
    if value.is_null() && phrase.contains("{value}") {
        return None;
    }
    let key = match key {
        Json::String(name) => name.clone(),
        number => format!("key {number}"),
    };
    let parts: Vec<_> = phrase.split("{value}").map(|it| it.replace("{key}", &key)).collect();
    Some(parts.join(&value.to_string()))
}

/// Returns the text before the first `mark` that is not in a quoted value, and whose rest `fits`.
fn before<'a>(text: &'a str, mark: &str, fits: fn(&str) -> bool) -> &'a str {
    let (mut is_quoted, mut is_escaped) = (false, false);
    let end = text.char_indices().find(|(at, c)| {
        is_quoted ^= *c == '"' && !is_escaped;
        is_escaped = *c == '\\' && !is_escaped;
        !is_quoted && text[*at..].strip_prefix(mark).is_some_and(fits)
    });
    end.map_or(text, |(at, _)| &text[..at])
}

/// Returns the first sentence without its full stop, and without the details of operations that
/// follow them in parentheses.
fn first_sentence(explanation: &str) -> String {
    let line = explanation.lines().next().unwrap_or_default();
    let mut rest = before(line, ". ", |next| next.starts_with(|c: char| !c.is_lowercase()));
    let mut text = String::with_capacity(rest.len());
    loop {
        let before = before(rest, " (", |_| true);
        let Some(details) = rest[before.len()..].strip_prefix(" (") else { break };
        let is_detail =
            ["client ", "customer ", "event ", "key "].iter().any(|word| details.starts_with(word));
        if let Some((_, after)) = details.split_once(')').filter(|_| is_detail) {
            text.push_str(before);
            rest = after;
        } else {
            text.extend([before, " ("]);
            rest = details;
        }
    }
    text.push_str(rest);
    text.trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn details_are_left_to_the_explanation() {
        for (explanation, expected) in [
            ("A read of k1 returned 5. Client 7 had written 6.", "A read of k1 returned 5"),
            ("A took 1.5 s (twice), e.g. at n1", "A took 1.5 s (twice), e.g. at n1"),
            ("read 6 (client 7, 4 ms to 5 ms) failed. (key \"k3\")", "read 6 failed"),
            ("n1 crashed: exit code 1\n  its log", "n1 crashed: exit code 1"),
        ] {
            assert_eq!(first_sentence(explanation), expected);
        }
    }
}
