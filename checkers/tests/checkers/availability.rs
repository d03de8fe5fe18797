//! Tests the checker of availability with runs that were disturbed.

use quorate_checkers::availability::check;
use quorate_checkers::history::jsonl;
use quorate_checkers::verdict::Valid;

#[test]
fn disturbances_are_not_held_against_the_nodes() {
    let open = r#"{"process":0,"type":"invoke","f":"add"}"#;
    let failed = r#"{"process":0,"type":"fail","f":"add"}"#;
    let killed =
        r#"{"process":"nemesis","type":"info","f":"node-died","value":{"reason":"SIGKILL"}}"#;
    let removed = killed.replace("SIGKILL", "exit status: 127");
    let interrupted = r#"{"process":"nemesis","type":"info","f":"interrupted"}"#;
    let aborted = r#"{"process":"nemesis","type":"info","f":"interrupted","value":"suspended"}"#;
    for (lines, least, valid) in [
        (&[open][..], 1.0, Valid::True),
        (&[open, failed], 0.9, Valid::False),
        (&[open, killed, failed], 1.0, Valid::Unknown),
        (&[open, failed, interrupted], 0.9, Valid::Unknown),
        (&[open, failed, interrupted], 1.0, Valid::False),
        (&[open, failed, aborted], 1.0, Valid::Unknown),
        (&[open, removed.as_str(), failed], 1.0, Valid::Unknown),
    ] {
        let text = lines.join("\n").replace(r#""process""#, r#""time":0,"process""#);
        let history = jsonl::read(text.as_bytes(), "test").unwrap();
        assert_eq!(check(&history, least).valid, valid, "{lines:?}");
    }
}
