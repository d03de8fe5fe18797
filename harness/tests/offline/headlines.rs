//! The last line of an invalid run must name the finding as a person would say it.

use crate::binary::quorate;
use crate::course::fits;
use quorate_targets::bugs;

/// Bugs, each with the seed of a short run that shows it, and with that line. `...` matches any
/// text.
const HEADLINES: &[(&str, u64, &str)] = &[
    ("follower-read", 1, "A read of k... returned ..., but ... had been written ... earlier."),
    ("keep-vote", 2, "After all faults had ended, n1, n2, n3, n4 and n5 left requests unanswered."),
    (
        "dirty-read",
        1,
        "A transaction read ... from key ..., but the transaction that wrote it had aborted.",
    ),
    (
        "stale-snapshot",
        1,
        "Transaction T1 did not see T2's append of ..., although T2 ended before T1 began.",
    ),
    ("no-idempotency", 9, "Order o... was reserved twice."),
    ("compensate-unknown", 3, "Order o... is refused, but it was charged and never refunded."),
    ("oversell", 3, "The stock of i... fell to -... when order o... was reserved."),
    ("stuck-saga", 3, "Order o... never completed: it has been shipping since ... s."),
    ("no-dedup", 2, "Message ... is in log ... twice, at offsets ... and ..."),
    ("lww-drops-concurrent", 1, "... was added to s..., but it is gone."),
    ("resurrect-deleted", 1, "... was removed from s..., but it is back."),
    ("clock-skew-lww", 1, "Clients saw the writes to x... in contradictory orders."),
    (
        "no-read-repair-no-anti-entropy",
        1,
        "After all faults had ended, the replicas of s... still disagreed.",
    ),
];

#[test]
fn the_last_line_names_the_finding() {
    for (name, seed, expected) in HEADLINES {
        let (bug, seed) = (bugs::ALL.iter().find(|it| it.name == *name).unwrap(), seed.to_string());
        let run = ["sim", bug.target, "--bug", name, "--clients-only", "-q", "-t", "2s", "--seed"];
        let folder = tempfile::tempdir().unwrap();
        let output = quorate(folder.path(), &[&run[..], &[&seed], bug.run_args].concat());
        let headline = last_line(output.stdout);
        assert!(fits(&headline, expected), "{name}: {headline}");
    }
}

/// Client 0 writes 1 and then 2. Then client 1 reads 1.
const STALE_READ: &str = r#"{"process":0,"type":"invoke","f":"txn","value":[["w","x",1]]}
{"process":0,"type":"ok","f":"txn","value":[["w","x",1]]}
{"process":0,"type":"invoke","f":"txn","value":[["w","x",2]]}
{"process":0,"type":"ok","f":"txn","value":[["w","x",2]]}
{"process":1,"type":"invoke","f":"txn","value":[["r","x",null]]}
{"process":1,"type":"ok","f":"txn","value":[["r","x",1]]}
"#;

/// Client 0 writes x and deletes it. Then client 1 reads the old value.
const DELETED: &str = r#"{"process":0,"type":"invoke","f":"put","key":"x","value":1}
{"process":0,"type":"ok","f":"put","key":"x","value":1}
{"process":0,"type":"invoke","f":"delete","key":"x"}
{"process":0,"type":"ok","f":"delete","key":"x"}
{"process":1,"type":"invoke","f":"get","key":"x"}
{"process":1,"type":"ok","f":"get","key":"x","value":1}
"#;

/// Client 0 adds 1. Then client 1 reads an empty set.
const MISSED: &str = r#"{"process":0,"type":"invoke","f":"add","value":1}
{"process":0,"type":"ok","f":"add","value":1}
{"process":1,"type":"invoke","f":"read"}
{"process":1,"type":"ok","f":"read","value":[]}
"#;

#[test]
fn findings_in_recorded_histories_are_simple_sentences() {
    let folder = tempfile::tempdir().unwrap();
    for (history, args, expected) in [
        (STALE_READ, &[][..], r#"Transaction T5 read "x" = 1 from T1 after T3 had written 2."#),
        (
            DELETED,
            &[],
            "Get 1 began after 1 had been replaced: it was last written by put 1, and delete null \
             happened in between.",
        ),
        (
            MISSED,
            &["--model", "set"],
            "Add 1 had completed before read [] began, but the reads imply the opposite order.",
        ),
    ] {
        std::fs::write(folder.path().join("history.jsonl"), history).unwrap();
        let output = quorate(folder.path(), &[&["check", "history.jsonl"], args].concat());
        assert_eq!(last_line(output.stdout), expected);
    }
}

#[test]
fn odd_histories_are_shown_without_a_panic_or_a_wrong_verdict() {
    let folder = tempfile::tempdir().unwrap();
    let op = |f: &str, kind: &str, value: u8, [begin, end]: [u64; 2]| {
        let event = format!(r#"{{"process":0,"f":"{f}","time":"#);
        let invoke = format!(r#"{event}{begin},"type":"invoke"}}"#);
        format!("{invoke}\n{event}{end},\"type\":\"{kind}\",\"value\":{value}}}\n")
    };
    let first = op("read", "ok", 5, [0, 1]);
    let then = |next: String| first.clone() + &next;
    for (history, command, expected) in [
        (first.clone(), "compare", "is undecided"),
        (op("read", "info", 5, [0, 1]), "compare", "is undecided"),
        (then(op("", "fail", 0, [9, 9])), "show --around 2", "event 3"),
        (then(op("read", "ok", 6, [2, u64::MAX])), "check -m register --html h", "INVALID"),
    ] {
        std::fs::write(folder.path().join("h.jsonl"), history).unwrap();
        let args: Vec<&str> = command.split(' ').chain(["h.jsonl"]).collect();
        let output = quorate(folder.path(), &args);
        assert!(String::from_utf8_lossy(&output.stdout).contains(expected), "{output:?}");
    }
}

/// A transaction sends three messages. Consumers read past the second.
const LOST: &str = r#"{"process":0,"type":"invoke","f":"txn","value":[["send","5",11],["send","5",1],["send","5",2]]}
{"process":0,"type":"ok","f":"txn","value":[["send","5",[0,11]],["send","5",[1,1]],["send","5",[2,2]]]}
{"process":1,"type":"invoke","f":"poll","value":[["poll"]]}
{"process":1,"type":"ok","f":"poll","value":[["poll",{"5":[[0,11],[2,2]]}]]}
"#;

#[test]
fn the_report_follows_the_lost_message() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("h.jsonl"), LOST).unwrap();
    quorate(folder.path(), &["check", "h.jsonl", "--html", "page"]);
    let page = std::fs::read_to_string(folder.path().join("page")).unwrap();
    assert!(page.contains("client 0 sends 1 to log 5"));
}

#[test]
fn a_history_without_times_is_shown_as_an_order() {
    let folder = tempfile::tempdir().unwrap();
    let stale = "0 :invoke :write 1\n0 :ok :write 1\n1 :invoke :read nil\n1 :ok :read nil\n";
    for (file, history) in [("h.txt", stale), ("h.jsonl", LOST)] {
        std::fs::write(folder.path().join(file), history).unwrap();
        let printed = quorate(folder.path(), &["check", file, "--html", "page"]).stdout;
        let page = std::fs::read_to_string(folder.path().join("page")).unwrap();
        let (page, _scripts) = page.split_once("</main>").unwrap();
        for text in [page, &String::from_utf8_lossy(&printed)] {
            assert!(text.contains("event 3"), "{text}");
            assert!(["00 s", " ns", "0/s"].iter().all(|unit| !text.contains(unit)), "{text}");
        }
    }
}

/// Returns the finding, which may be broken into several lines.
fn last_line(stdout: Vec<u8>) -> String {
    let text = String::from_utf8(stdout).unwrap();
    let (_, headline) = text.rsplit_once("INVALID: ").unwrap_or_else(|| panic!("{text}"));
    headline.split_whitespace().collect::<Vec<_>>().join(" ")
}
