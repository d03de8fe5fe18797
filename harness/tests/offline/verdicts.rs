//! Checks the small histories in `verdicts.txt` through the command line.
//!
//! Each paragraph begins with `VERDICT [ARGUMENTS]: TITLE`. The output must contain the text of
//! each line that begins with `+`, and none of those with `-`. The other lines are the file. A line
//! `PROCESS F KEY ARGUMENT OUTCOME RESULT [FIELDS]` means the two JSON lines of an operation.

use crate::binary::quorate;
use std::fs;

/// Returns a line of the file, or the events of the operation that it means.
fn expand((at, line): (usize, &str)) -> String {
    let words: Vec<&str> = line.split(' ').collect();
    let [process, f, key, input, outcome @ ("ok" | "fail" | "info"), output, ..] = words[..] else {
        return format!("{line}\n");
    };
    let key = if key == "-" { "null" } else { key };
    let fields = words.get(6).map_or("}".into(), |fields| fields.replacen('{', ",", 1));
    let event = |time, kind, value, end: &str| {
        let op = format!(r#""process":{process},"f":"{f}","key":{key}"#);
        format!("{{\"time\":{time},\"type\":\"{kind}\",{op},\"value\":{value}{end}\n")
    };
    event(2 * at, "invoke", input, "}") + &event(2 * at + 1, outcome, output, &fields)
}

/// Returns the output of a case if it is wrong.
fn wrong(case: &str) -> Option<String> {
    let (head, rest) = case.split_once('\n').unwrap();
    let (texts, lines): (Vec<_>, Vec<_>) = rest.lines().partition(|it| it.starts_with(['+', '-']));
    let folder = tempfile::tempdir().unwrap();
    let file: String = lines.into_iter().enumerate().map(expand).collect();
    fs::write(folder.path().join("history"), file).unwrap();
    let mut words = head.split_once(": ").unwrap().0.split(' ');
    let expected = words.next();
    let args: Vec<&str> = ["check", "history"].into_iter().chain(words).collect();
    let output = quorate(folder.path(), &args);
    let verdict = match output.status.code() {
        Some(0) => "valid",
        Some(1) => "invalid",
        Some(2) => "unknown",
        Some(254) => "refused",
        _ => "crashed",
    };
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let flat = said.split_whitespace().collect::<Vec<_>>().join(" ");
    let fits = |text: &&str| flat.contains(&text[2..]) == text.starts_with('+');
    (Some(verdict) != expected || !texts.iter().all(fits)).then(|| format!("{case}\n\n{said}"))
}

#[test]
fn small_histories_get_the_right_verdict() {
    let wrong: Vec<_> = include_str!("verdicts.txt").split("\n\n").filter_map(wrong).collect();
    assert!(wrong.is_empty(), "{} wrong:\n{}", wrong.len(), wrong.join("\n"));
}

#[test]
fn operations_may_have_many_steps() {
    let many = |item: &str| {
        let items = (0..20_000).map(|at: u32| item.replace('N', &at.to_string()));
        items.collect::<Vec<_>>().join(",")
    };
    let log = |send: &str, polled: String| {
        let send = format!("0 send - [{}] info null", many(send));
        format!("{send}\n1 poll - [[\"poll\"]] ok [[\"poll\",{{{polled}}}]]")
    };
    let steps = many(r#"["r",N,null],["w",N,1]"#);
    let update = format!("0 txn - [{steps}] ok [{steps}]");
    for (head, file) in [
        (": one log", log(r#"["send","k",N]"#, format!("\"k\":[{}]", many("[N,N]")))),
        (": many logs", log(r#"["send","kN",1]"#, many(r#""kN":[[0,1]]"#))),
        (" --model multi-register: an update of all registers", update),
    ] {
        assert!(wrong(&format!("valid{head}\n{file}")).is_none(), "{head}");
    }
}

#[test]
fn the_colours_of_grep_hide_no_event() {
    let ops = ["0 :invoke :write 1", "0 :ok :write 1", "1 :invoke :read nil", "1 :ok :read nil"];
    let log = ops.map(|op| format!("INFO  jepsen.util - {op}\n")).concat();
    let coloured = log.replace("- 1", "\x1b[01;31m\x1b[K- 1\x1b[m\x1b[K");
    assert!(wrong(&format!("invalid: a stale read\n{coloured}")).is_none());
}

#[test]
fn the_marks_of_grep_are_not_overlooked_in_a_log_that_is_not_utf8() {
    let folder = tempfile::tempdir().unwrap();
    let ops: [&[u8]; 3] =
        [b":invoke :read nil", b":fail :read nil zur\xFCck", b":invoke :read nil"];
    let line = |(at, op)| {
        [format!("{}:INFO  jepsen.util - 0 ", 3 * at + 1).as_bytes(), op, b"\n"].concat()
    };
    fs::write(
        folder.path().join("log"),
        ops.into_iter().enumerate().flat_map(line).collect::<Vec<_>>(),
    )
    .unwrap();
    let output = quorate(folder.path(), &["check", "log"]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("marks of grep and bytes"));
}

#[test]
fn a_lock_may_have_more_waiters_than_a_search_can_hold() {
    let event = |client: u32, kind, f| format!("{client} :{kind} :{f} nil\n");
    let waiters = (0..1100).map(|client| event(client, "invoke", "acquire"));
    let hold = [("ok", "acquire"), ("invoke", "release"), ("ok", "release")];
    let holders = (0..1100).flat_map(|client| hold.map(|(kind, f)| event(client, kind, f)));
    let file: String = waiters.chain(holders).collect();
    assert!(wrong(&format!("valid: a herd\n{file}")).is_none());
}

#[test]
fn an_initial_value_does_not_send_a_counter_into_the_search() {
    let adds = |kind| (0..1100).map(move |client| format!("{client} :{kind} :add 1\n"));
    let file: String = adds("invoke").chain(adds("ok")).collect();
    let read = "0 :invoke :read nil\n0 :ok :read 1105";
    assert!(wrong(&format!("valid --initial 5: a herd\n{file}{read}")).is_none());
}

#[test]
fn a_sample_of_many_rows_shows_that_they_wrap_values() {
    let pair = |n: u32| format!("0 write - {n} ok {n}\n0 read - null ok {{\"v\":{n}}}");
    let file = (1..500).map(pair).collect::<Vec<_>>().join("\n");
    assert!(wrong(&format!("unknown: many rows\n+ values of the rows\n{file}")).is_none());
}

/// The many scans use up the first search, so that the rows are checked as registers.
#[test]
fn an_explanation_does_not_put_an_init_after_the_transactions_of_its_client() {
    let txn = |client: u32, steps: &str| format!("{client} txn - [{steps}] ok [{steps}]\n");
    let rows = (0..1800).map(|row| format!(r#"["w","k{row}",8]"#)).collect::<Vec<_>>();
    let file = [
        "0 init - {\"x\":0} ok {\"x\":0}\n".to_owned(),
        txn(1, r#"["w","y",1]"#),
        txn(2, r#"["r","y",1],["w","y",2],["w","z",1]"#),
        txn(3, r#"["r","x",0],["w","x",1],["r","y",1]"#),
        txn(0, r#"["r","x",0],["r","z",1]"#),
        txn(4, r#"["rp",["=",8],{}]"#).repeat(rows.len()),
        txn(4, &rows.join(",")),
    ];
    let head = "invalid -m strong-session-serializable: rows\n+ G2-item\n- G1c-process";
    assert!(wrong(&format!("{head}\n{}", file.concat())).is_none());
}
