//! Tests which inputs the reader accepts, which it refuses, and with which messages.

use super::*;
use crate::history::{EventType, Nanos, OpIndex, Process};
use crate::value::Value;

const HEAD: &str = r#"{"index":0,"time":5,"process":3,"type":"invoke","f":"write","value":17}"#;

/// Checks that `text` is refused with exactly this message.
#[track_caller]
fn refuse(text: &str, message: &str) {
    let error = read(text.as_bytes(), "h.jsonl").unwrap_err();
    assert_eq!(error.to_string(), message, "{text}");
}

/// Checks that `line` is refused with this message about line 2 if it follows a valid first line.
#[track_caller]
fn refuse_second(line: &str, message: &str) {
    refuse(&format!("{HEAD}\n{line}\n"), &format!("h.jsonl:2: {message}"));
}

#[test]
fn reads_every_field() {
    let text = r#"
{"index":0,"time":12,"process":3,"type":"invoke","f":"cas","key":"k1","value":[1,2],"node":"n1"}
{"index":1,"time":12,"process":"nemesis","type":"info","f":"start-partition","value":{"n1":["n2"]}}
{"index":2,"time":99,"process":3,"type":"fail","f":"cas","key":"k1","value":[1,2],"error":["precondition-failed",7],"node":"n1","took":1.5,"tags":null}
"#;
    let history = read(text.as_bytes(), "h").unwrap();
    let expected = Event {
        index: OpIndex(2),
        time: Nanos(99),
        process: Process::Client(3),
        kind: EventType::Fail,
        f: "cas".into(),
        key: Some("k1".into()),
        value: Value::list([Value::Int(1), Value::Int(2)]),
        error: Some(Value::list([Value::str("precondition-failed"), Value::Int(7)])),
        node: Some("n1".into()),
        extra: Some([("took".into(), Value::Float(1.5)), ("tags".into(), Value::Null)].into()),
    };
    assert_eq!(history.events().get(2).unwrap().to_event(), expected);
    assert_eq!(history.nemesis().count(), 1);
    let mut written = Vec::new();
    write(&mut written, history.events()).unwrap();
    assert_eq!(String::from_utf8(written).unwrap(), text[1..]);
}

#[test]
fn skips_byte_order_mark_and_blank_lines() {
    let tail = HEAD.replace("\"index\":0", "\"index\":1").replace("invoke", "ok");
    let blank = "\n \t\r\n";
    for text in [
        format!("{HEAD}\n{tail}\n"),
        format!("{HEAD}\n{tail}"),
        format!("\u{feff}{HEAD}\r\n{tail}\r\n"),
        format!("{blank}{HEAD}\n{blank}{tail}{blank}{blank}"),
        format!("  {HEAD}  \n  {tail}  "),
    ] {
        let history = read(text.as_bytes(), "h").unwrap();
        assert_eq!((history.events().len(), history.operations().len()), (2, 1), "{text:?}");
    }
    for empty in ["", "\n", "\u{feff}", " \r\n\n"] {
        assert_eq!(read(empty.as_bytes(), "h").unwrap().events().len(), 0, "{empty:?}");
    }
}

#[test]
fn rejects_malformed_events() {
    refuse_second("{\"index\":1,", "column 12: the line ends too early");
    refuse_second("[]", "column 1: expected an object");
    refuse_second("{} {}", "column 4: expected the end of the line");
    for (line, field, expected) in [
        ("{}", "time", "nanoseconds since the run began, an integer from 0"),
        (r#"{"time":6,"type":"ok","f":"write"}"#, "process", "an integer from 0, or \"nemesis\""),
        (r#"{"time":6,"process":3,"f":"write"}"#, "type", "invoke, ok, fail or info"),
        (r#"{"time":6,"process":3,"type":"ok"}"#, "f", "the operation's name, a string"),
    ] {
        refuse_second(line, &format!("field `{field}` is missing: expected {expected}"));
    }
    refuse_second(
        r#"{"time":6,"process":3,"type":"okay","f":"write"}"#,
        "field `type`: expected invoke, ok, fail or info, found \"okay\"",
    );
    refuse_second(
        r#"{"time":6.5,"process":3,"type":"ok","f":"write"}"#,
        "field `time`: expected nanoseconds since the run began, an integer from 0, found 6.5",
    );
    refuse_second(
        r#"{"time":6,"process":-3,"type":"ok","f":"write"}"#,
        "field `process`: expected an integer from 0, or \"nemesis\", found -3",
    );
    refuse_second(
        r#"{"time":6,"process":3,"type":"ok","f":["write",1,2,3,4,5,6,7,8,9,10,11,12,13,14]}"#,
        "field `f`: expected the operation's name, a string, found a list",
    );
    refuse_second(
        r#"{"time":6,"process":3,"type":"ok","f":"write","node":[5]}"#,
        "field `node`: expected a node's name or number, found [5]",
    );
    refuse_second(
        r#"{"time":6,"process":3,"type":"ok","f":"write","value":[1,}"#,
        "column 58, field `value`: expected a value",
    );
    refuse_second(r#"{"time":6,"time":6}"#, "duplicate field `time`");
    refuse_second(r#"{"x":6,"x":null}"#, "duplicate field `x`");
    refuse_second(r#"{"value":{"a":1,"a":1}}"#, "duplicate field `value.a`");
}

#[test]
fn rejects_inconsistent_histories() {
    let ok = |more: &str| format!(r#"{{{more}"time":6,"process":3,"type":"ok","f":"write"}}"#);
    let rule = "indices must be consecutive, starting at 0";
    for index in [0, 2] {
        let message = format!("field `index`: expected index 1, found {index}: {rule}");
        refuse_second(&ok(&format!("\"index\":{index},")), &message);
    }
    refuse_second(
        &ok("").replace('6', "4"),
        "field `time`: time 4 follows 5: time must not go backwards (event 1)",
    );
}

#[test]
fn distinguishes_a_torn_tail_from_an_invalid_line() {
    let tail =
        r#"{"index":1,"time":6,"process":3,"type":"ok","f":"wri\u00e9te","value":"é\n","x":[tr"#;
    for cut in (1..tail.len()).filter(|cut| *cut != 0) {
        let mut bytes = format!("{HEAD}\n\n").into_bytes();
        bytes.extend(&tail.as_bytes()[..cut]);
        let error = read(&bytes[..], "h.jsonl").unwrap_err();
        std::assert_matches!(error.kind, ReadErrorKind::Torn { .. }, "{cut}: {error}");
        assert_eq!(error.line, 3);
        let loaded = read_with(&mut &bytes[..], "h", true).unwrap();
        assert_eq!(loaded.history.events().len(), 1);
        assert_eq!(loaded.notes, ["the last line (3) is cut off and was omitted"]);
        bytes.push(b'\n');
        let error = read_with(&mut &bytes[..], "h", true).unwrap_err();
        assert!(!matches!(error.kind, ReadErrorKind::Torn { .. }), "{cut}: {error}");
    }
    refuse(
        &format!("{HEAD}\n{{\"index\":1,\"value\":[1"),
        "h.jsonl:2: the last line is cut off at column 22, field `value`",
    );
    // Only the newline is missing, so the event is valid.
    let loaded = read_with(&mut HEAD.as_bytes(), "h", true).unwrap();
    assert_eq!((loaded.history.events().len(), loaded.notes.len()), (1, 0));
}

#[test]
fn errors_name_the_line_in_files_of_any_size() {
    let line = |n: usize| {
        let (process, kind) = (n / 2 % 7, if n.is_multiple_of(2) { "invoke" } else { "ok" });
        format!(
            "{{\"index\":{n},\"time\":{n},\"process\":{process},\"type\":\"{kind}\",\"f\":\"read\",\"key\":\"k{}\",\"value\":{n}}}",
            n / 2 % 50
        )
    };
    let mut lines: Vec<String> = (0..60_000).map(line).collect();
    let text = lines.join("\n");
    assert!(text.len() > 4 * PIECE);
    let history = read(text.as_bytes(), "h").unwrap();
    assert_eq!(history.operations().len(), 30_000);
    assert_eq!(history.events().get(59_999).unwrap().value(), &Value::Int(59_999));
    for wrong in [0, 1, 12_345, 59_999] {
        let good = std::mem::replace(&mut lines[wrong], "{\"a\":\"\u{1}\"}".into());
        let error = read(lines.join("\n").as_bytes(), "h").unwrap_err();
        assert_eq!(error.line, wrong as u64 + 1);
        // Bytes that are not valid UTF-8.
        let mut bytes = lines.join("\n").replace('\u{1}', "\u{2}x").into_bytes();
        let at = bytes.iter().position(|byte| *byte == 2).unwrap();
        bytes[at] = 0xff;
        let error = read(&bytes[..], "h").unwrap_err();
        assert_eq!(error.to_string(), format!("h:{}: column 7: not UTF-8", wrong + 1));
        lines[wrong] = good;
    }
}

#[test]
fn endless_line_is_rejected_without_storing_it() {
    let endless = std::io::repeat(b' ');
    let error = read(endless, "h").unwrap_err();
    assert_eq!(error.to_string(), "h:1: longer than 67108864 bytes");
}

#[test]
fn read_errors_name_the_input() {
    struct Broken;
    impl Read for Broken {
        fn read(&mut self, _: &mut [u8]) -> std::io::Result<usize> {
            Err(std::io::Error::other("the disk is gone"))
        }
    }
    let error = read(HEAD.as_bytes().chain(Broken), "h").unwrap_err();
    assert_eq!(error.to_string(), "h:1: cannot be read: the disk is gone");
}

#[test]
fn reads_a_long_file_with_a_byte_order_mark_and_without_indices() {
    let line = |at: usize| {
        let kind = ["invoke", "ok"][at % 2];
        format!("{{\"time\":{at},\"process\":0,\"type\":\"{kind}\",\"f\":\"write\",\"value\":1}}\n")
    };
    // Several pieces for each thread.
    let count = PIECE * 3 * rayon::current_num_threads() / 60 * 2;
    let text: String = std::iter::once("\u{feff}".to_owned()).chain((0..count).map(line)).collect();
    let history = read(text.as_bytes(), "test").unwrap();
    assert_eq!(history.events().len(), count);
}
