//! Checks whole histories in a readable notation: valid ones pass, and violations are explained.

use quorate_checkers::consistency::ConsistencyChecker;
use quorate_checkers::history::{Event, EventType, History, Nanos, OpIndex, Process};
use quorate_checkers::linearizable::{
    ModelKind, Options, Variant, check, check_each, guess, minimize, staleness, undeclared,
};
use quorate_checkers::models::Model;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{CheckerReport, Valid};

/// Parses lines of the form `process type f [key/]value [error]`, with values in JSON.
fn history(text: &str) -> History {
    let mut events = Vec::new();
    for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let mut words = line.split_whitespace();
        let mut word = || words.next().unwrap_or("null");
        let process = Process::Client(word().parse().expect("a process"));
        let kind = match word() {
            "invoke" => EventType::Invoke,
            "ok" => EventType::Ok,
            "fail" => EventType::Fail,
            "info" => EventType::Info,
            other => panic!("no such type: {other}"),
        };
        let f = word().into();
        let (key, value) = match word().split_once('/') {
            Some((key, value)) => (Some(Value::str(key)), value.to_string()),
            None => (None, line.split_whitespace().nth(3).unwrap_or("null").to_string()),
        };
        let error = line.split_whitespace().nth(4).map(json);
        let index = OpIndex(events.len() as u32);
        let time = Nanos(u64::from(index.0) * 1_000_000);
        let (node, extra) = (None, None);
        let value = json(&value);
        events.push(Event { index, time, process, kind, f, key, value, error, node, extra });
    }
    History::from_events(events).expect("well-formed")
}

fn json(text: &str) -> Value {
    Value::from(serde_json::from_str::<serde_json::Value>(text).expect("JSON"))
}

fn register(text: &str) -> CheckerReport {
    check(&history(text), ModelKind::Register, &Options::default())
}

#[test]
fn a_crashed_write_may_take_effect_late() {
    let report = register(
        "0 invoke write 1
         0 info write 1
         1 invoke read
         1 ok read null
         1 invoke read
         1 ok read 1",
    );
    assert_eq!(report.valid, Valid::True, "{report:?}");
}

#[test]
fn tokens_of_overlapping_acquires_rise_in_the_order_of_the_holds() {
    let cases =
        [(5, 6, "True"), (5, 5, "falling-token"), (5, 3, "falling-token"), (1, 1, "Unknown")];
    for (first, second, expected) in cases {
        let history = history(&format!(
            "0 invoke acquire
             1 invoke acquire
             0 ok acquire {first}
             0 invoke release
             0 ok release
             1 ok acquire {second}"
        ));
        for kind in [ModelKind::Mutex, ModelKind::OwnedLock] {
            assert_eq!(outcome(&check(&history, kind, &Options::default())), expected);
        }
    }
}

#[test]
fn a_release_by_another_process_orders_the_tokens() {
    for (first, expected) in [(4, "True"), (6, "falling-token")] {
        let history = history(&format!(
            "1 invoke acquire
             2 invoke release 1
             2 ok release 1
             0 invoke acquire
             0 ok acquire 5
             1 ok acquire {first}"
        ));
        for kind in [ModelKind::Mutex, ModelKind::OwnedLock] {
            assert_eq!(outcome(&check(&history, kind, &Options::default())), expected);
        }
    }
}

#[test]
fn a_lock_with_many_crashed_acquires_is_explained_by_its_holders() {
    let acquire =
        |process: u32, end: &str| format!("{process} invoke acquire\n{process} {end} acquire\n");
    let crashed: String = (2..100).map(|process| acquire(process, "info")).collect();
    let holds = (acquire(0, "ok") + "0 invoke release\n0 ok release\n").repeat(50);
    let history = history(&[crashed, holds, acquire(0, "ok"), acquire(1, "ok")].concat());
    for (steps, words) in [(2000, "must have been 0"), (1, "held the lock at the same time")] {
        let report =
            check(&history, ModelKind::OwnedLock, &Options { steps, ..Options::default() });
        assert!(report.anomalies[0].explanation.contains(words), "{report:?}");
    }
}

#[test]
fn a_failed_write_did_not_happen() {
    let report = register(
        "0 invoke write 1
         0 fail write 1
         1 invoke read
         1 ok read 1",
    );
    assert_eq!(report.valid, Valid::False);
}

#[test]
fn a_stale_read_is_explained() {
    let report = register(
        "0 invoke write a/1
         0 ok write a/1
         0 invoke write a/2
         0 ok write a/2
         1 invoke read a/null
         1 ok read a/1",
    );
    assert_eq!(report.valid, Valid::False);
    let anomaly = &report.anomalies[0];
    assert!(anomaly.ops.contains(&OpIndex(5)), "{anomaly:?}");
    assert!(
        anomaly.explanation.starts_with("A read of a returned 1, but 2 "),
        "{}",
        anomaly.explanation
    );
    assert_eq!(report.why.as_ref(), Some(&anomaly.explanation));
}

#[test]
fn staleness_is_measured_despite_a_refused_cas() {
    let text = "0 invoke write 1\n0 ok write 1\n0 invoke write 2\n0 ok write 2\n0 invoke read
                0 ok read 1\n0 invoke cas [1,3]\n0 fail cas [1,3] \"precondition-failed\"";
    assert_eq!(staleness(&history(text), &Options::default()).stale, [(None, Nanos(1_000_000))]);
}

#[test]
fn a_refused_cas_counts_as_a_read_of_what_it_saw() {
    let seen = |seen: &str| {
        register(&format!(
            "0 invoke write 1
             0 ok write 1
             1 invoke cas [5,6]
             1 fail cas [5,6] [\"precondition-failed\",{seen}]"
        ))
    };
    assert_eq!(seen("1").valid, Valid::True);
    assert_eq!(seen("2").valid, Valid::False);
    assert_eq!(seen("5").valid, Valid::False);
}

#[test]
fn refused_cas_without_a_value_excludes_only_the_expected_one() {
    let refused = |old: &str, error: &str| {
        register(&format!(
            "0 invoke write 1
             0 ok write 1
             1 invoke cas [{old},6]
             1 fail cas [{old},6] {error}"
        ))
    };
    for error in ["\"precondition-failed\"", "[\"precondition-failed\"]"] {
        assert_eq!(refused("5", error).valid, Valid::True);
        assert_eq!(refused("1", error).valid, Valid::False);
    }
    assert_eq!(refused("1", "\"timeout\"").valid, Valid::True);
    assert_eq!(refused(r#""a\u0020b""#, r#"["precondition-failed","no"]"#).valid, Valid::True);
}

#[test]
fn keys_are_independent() {
    let report = register(
        "0 invoke write a/1
         0 ok write a/1
         1 invoke read b/null
         1 ok read b/null
         1 invoke read a/null
         1 ok read a/1",
    );
    assert_eq!(report.valid, Valid::True);
    assert_eq!(report.details["keys"], 2);
}

#[test]
fn unsupported_operations_make_the_verdict_unknown() {
    let report = register(
        "0 invoke enqueue 1
         0 ok enqueue 1",
    );
    assert_eq!(report.valid, Valid::Unknown);
    assert!(report.why.is_some_and(|why| why.contains("enqueue")));
}

fn durable(text: &str, clients: Option<u64>) -> CheckerReport {
    let options = Options { variant: Variant::Durable, clients, ..Options::default() };
    check(&history(text), ModelKind::Register, &options)
}

/// A crashed write that becomes visible after a later one. That is valid only if its client had
/// not continued by then.
const LATE: &str = "
    0 invoke write 1
    0 info write 1
    1 invoke write 2
    1 ok write 2
    2 invoke read
    2 ok read 2
    1 invoke read
    1 ok read 1";

#[test]
fn durable_verdict_is_unknown_without_the_number_of_clients() {
    let untold = durable(LATE, None);
    assert_eq!(
        (untold.valid, &untold.details["clients"]),
        (Valid::Unknown, &serde_json::Value::Null)
    );
    assert!(untold.why.unwrap().contains("the number of clients"));
    assert_eq!(durable(LATE, Some(3)).valid, Valid::True);
    let report = durable(LATE, Some(2));
    assert_eq!((report.valid, report.details["clients"].as_u64()), (Valid::False, Some(2)));
    // Process 7 may be the successor of process 2. Or it is a separate client, and two clients
    // never send a request.
    let five = "
        0 invoke read
        0 ok read null
        1 invoke read
        1 ok read null
        3 invoke read
        3 ok read null
        4 invoke read
        4 ok read null
        2 invoke write 1
        2 info write 1
        0 invoke read
        0 ok read null
        7 invoke read
        7 ok read null
        0 invoke read
        0 ok read 1";
    let report = durable(five, None);
    assert_eq!(report.valid, Valid::Unknown);
    assert!(report.why.unwrap().contains("If there were 5 clients, as the process numbers"));
    let valid = [5, 8].map(|clients| durable(five, Some(clients)).valid);
    assert_eq!(valid, [Valid::False, Valid::True]);
    // A write that took effect before its client gave up is valid, whichever client continued.
    let early = LATE.replace("1 invoke read\n    1 ok read 1", "");
    assert_eq!(durable(&early, None).valid, Valid::True);
}

#[test]
fn a_client_may_continue_under_a_later_process() {
    let text = LATE.replace("2 invoke", "4 invoke").replace("2 ok", "4 ok");
    assert_eq!(durable(&text, Some(2)).valid, Valid::False);
}

#[test]
fn processes_may_count_from_one() {
    let text = "1 write 1 ?; 2 write 2 2; 3 read null 2; 2 read null 1";
    let options = Options { variant: Variant::Durable, ..Options::default() };
    assert_eq!(check(&successive(text), ModelKind::Register, &options).valid, Valid::Unknown);
}

#[test]
fn durable_verdict_is_unknown_if_processes_are_not_numbered_as_in_jepsen() {
    let late = "1 write 1 ?; 2 read null null; 2 read null 1";
    for (first, rest, clients, expected) in [
        ("0 read null null", late, Some(2), Valid::Unknown),
        ("0 read null null", late, None, Valid::Unknown),
        ("0 read null null", late, Some(3), Valid::True),
        ("0 read null null", "1 write 1 ?; 2 read null 1", Some(2), Valid::True),
        ("0 read null null", "1 write 1 ?; 2 read null 7", Some(2), Valid::False),
        ("0 read null ?", late, None, Valid::Unknown),
    ] {
        let options = Options { variant: Variant::Durable, clients, ..Options::default() };
        let report = check(&successive(&format!("{first}; {rest}")), ModelKind::Register, &options);
        assert_eq!(report.valid, expected, "{first}; {rest}, {clients:?}");
    }
}

#[test]
fn assumed_earlier_writes_belong_to_no_client() {
    use ModelKind::{GrowOnlySet, Register};
    let options = Options { variant: Variant::Durable, clients: Some(2), ..Options::default() };
    for (kind, text, expected) in [
        (Register, "0 read null 7; 1 write 1 ?; 3 read null 7; 3 read null 1", Valid::False),
        (Register, "0 read null 7; 1 write 1 ?; 0 read null 7; 3 read null 1", Valid::True),
        (Register, "0 read null 7; 1 write 1 ?; 2 read null 7; 2 read null 1", Valid::Unknown),
        (GrowOnlySet, "1 add 1 ?; 3 read null [7]; 0 read null [1,7]", Valid::False),
    ] {
        let (assumed, _) = successive(text).with_earlier_writes().unwrap();
        assert_eq!(check(&assumed, kind, &options).valid, expected, "{text}");
    }
}

#[test]
fn parts_of_a_misnumbered_history_have_no_deadlines() {
    let options = Options { variant: Variant::Durable, clients: Some(2), ..Options::default() };
    let text = "0 read null null; 1 write 1 ?; 2 read null null; 2 read null 1";
    let mut events = successive(text).events().to_vec();
    for (event, index) in events.iter_mut().zip(100..) {
        event.extra = Some(Box::new([("original-index".into(), Value::Int(index))]));
    }
    let excerpt = History::from_events(events).unwrap();
    assert_eq!(check(&excerpt, ModelKind::Register, &options).valid, Valid::Unknown);
    let mut declared = excerpt;
    declared.set_initial(Value::Null);
    assert_eq!(check(&declared, ModelKind::Register, &options).valid, Valid::Unknown);
    let late = "1 write 1 ?; 3 read null null; 3 read null 1";
    let whole = successive(&format!("{late}; 0 write 5 5; 2 write 6 6; 0 read null 5"));
    let small = minimize(&whole, ModelKind::Register, &options).unwrap();
    assert_eq!(check(&small, ModelKind::Register, &Options::default()).valid, Valid::False);
    assert!(small.ops().any(|op| op.process() == Process::Client(2)), "numbers must stay");
}

#[test]
fn initial_contents_do_not_fill_the_gaps_of_a_selection() {
    let text = "0 read null [5]; 1 add 1 ?; 3 read null [5]; 2 read null [1,5]";
    let mut events = successive(text).events().to_vec();
    for (event, index) in events.iter_mut().zip([0, 1, 4, 5, 6, 7, 8, 9]) {
        event.extra = Some(Box::new([("original-index".into(), Value::Int(index))]));
    }
    let mut selection = History::from_events(events).unwrap();
    selection.set_initial(json("[5]"));
    let options = Options { variant: Variant::Durable, clients: Some(2), ..Options::default() };
    assert_eq!(check(&selection, ModelKind::GrowOnlySet, &options).valid, Valid::False);
}

/// Returns compare-and-sets from 0 to `last`, each of which crashes this many times.
fn crashed_chain(key: &str, last: u32, tries: u32) -> String {
    let cas = |p: u32| format!("{p} cas {key}[{},{}] ?; ", p / tries, p / tries + 1);
    (0..last * tries).map(cas).collect()
}

#[test]
fn a_long_chain_of_crashed_cas_needs_no_search() {
    let chain = crashed_chain("", 100, 1);
    let text = format!("0 write 0 0; 0 write 0 0; {chain}100 read null 100");
    let options = Options { steps: 0, ..Options::default() };
    assert_eq!(check(&successive(&text), ModelKind::Register, &options).valid, Valid::True);
}

#[test]
fn thousands_of_crashed_cas_count_as_more_steps() {
    let text = format!("0 write 0 0; {}9999 read null 1100", crashed_chain("", 1100, 2));
    let options = Options { steps: 1500, ..Options::default() };
    assert_eq!(check(&successive(&text), ModelKind::Register, &options).valid, Valid::Unknown);
}

#[test]
fn one_hard_key_gets_all_the_memory() {
    let write = |key: u32| format!("0 write k{key}/1 k{key}/1; ");
    let easy: String = (0..16).map(write).collect();
    let text =
        format!("{easy}0 write a/0 a/0; {}999 read a/null a/200", crashed_chain("a/", 200, 2));
    let options = Options { threads: 16, bytes: 8 << 20, ..Options::default() };
    assert_eq!(check(&successive(&text), ModelKind::Register, &options).valid, Valid::True);
}

#[test]
fn minimizing_with_deadlines_does_not_wait_for_the_search_without_them() {
    let crash = |p: u32| format!("{p} enqueue {} ?; 99 dequeue null null", p % 11);
    let crashes = (0..12).map(crash).collect::<Vec<_>>().join("; ");
    let (add, take) = ("; 99 enqueue 20 20".repeat(2), "; 99 dequeue null 20".repeat(3));
    let strict = Options { variant: Variant::Strict, ..Options::default() };
    let small = minimize(&successive(&format!("{crashes}{add}{take}")), ModelKind::Queue, &strict);
    assert!(small.unwrap().operations().len() <= 5);
}

#[test]
fn a_late_operation_remains_in_explanations_and_minimal_histories() {
    let strict = Options { variant: Variant::Strict, ..Options::default() };
    for (kind, text) in [
        (ModelKind::GrowOnlySet, "0 add 1 ?; 1 read null []; 1 read null [1]"),
        (ModelKind::AppendList, "0 append 1 ?; 1 append 2 2; 1 read null [2,1]"),
        (ModelKind::Register, "0 write 1 ?; 1 write 2 2; 1 read null 1"),
    ] {
        let why = check(&successive(text), kind, &strict).why.unwrap();
        assert!(why.contains("its deadline"), "{why}");
    }
    let history = successive("1 write 2 ?; 0 write 2 2; 0 write 4 4; 0 read null 2");
    let small = minimize(&history, ModelKind::Register, &strict).unwrap();
    assert_eq!(check(&small, ModelKind::Register, &Options::default()).valid, Valid::True);
}

#[test]
fn a_long_linearizable_history_is_sequential() {
    let refused = |old: i32| {
        format!("0 invoke cas [{old},0]\n0 fail cas [{old},0] [\"precondition-failed\"]\n")
    };
    let round = |n| {
        let write = format!("0 invoke write {n}\n0 ok write {n}\n");
        format!("{write}1 invoke write -{n}\n{}1 ok write -{n}\n", refused(n))
    };
    let rounds: String = (1..=60_000).map(round).collect();
    let long = history(&format!("2 invoke write 0\n2 info write 0\n{rounds}{}", refused(-60_000)));
    let results = ConsistencyChecker::new(&long, Options::default()).all(&[Model::Sequential]);
    assert_eq!(results[0].valid, Valid::True);
}

#[test]
fn indices_from_one_do_not_make_a_history_a_part() {
    let text = "2 read null null; 0 write 1 ?; 1 write 2 2; 1 read null 1";
    let mut events = successive(text).events().to_vec();
    for (event, index) in events.iter_mut().zip(1..) {
        event.extra = Some(Box::new([("original-index".into(), Value::Int(index))]));
    }
    let options = Options { variant: Variant::Durable, ..Options::default() };
    let report = check(&History::from_events(events).unwrap(), ModelKind::Register, &options);
    assert_eq!(report.valid, Valid::True);
}

#[test]
fn a_value_of_another_segment_is_not_from_thin_air() {
    let text = sequence(&[("write", "5")])
        + "3 invoke cas [5,2]\n3 info cas [5,2]\n"
        + &sequence(&[("write", "1")])
        + "1 invoke write 1\n2 invoke write 1\n1 ok write 1\n2 ok write 1\n"
        + &sequence(&[("read", "1"), ("read", "2")]);
    for options in [Options::default(), Options { steps: 0, ..Options::default() }] {
        let report = check(&history(&text), ModelKind::Register, &options);
        assert_eq!(outcome(&report), "nonlinearizable");
    }
}

#[test]
fn a_minimal_history_does_not_turn_a_future_read_into_an_aborted_one() {
    let failed = |value: u8| format!("0 invoke write {value}\n0 fail write {value}\n");
    let text = sequence(&[("write", "1")])
        + &failed(5)
        + &sequence(&[("read", "5"), ("write", "5")])
        + &failed(9)
        + &sequence(&[("read", "9")]);
    let small = minimize(&history(&text), ModelKind::Register, &Options::default()).unwrap();
    assert_eq!(small.ops().last().unwrap().output(), Some(&Value::Int(9)));
}

#[test]
fn a_crashed_write_that_nobody_read_is_not_blamed() {
    let text = sequence(&[("write", "1")])
        + "1 invoke write 2\n1 info write 2\n"
        + &sequence(&[("read", "1"), ("read", "9")]);
    let options = Options { variant: Variant::Strict, ..Options::default() };
    let report = check(&history(&text), ModelKind::Register, &options);
    assert_eq!(report.anomalies[0].kind, "thin-air-read");
}

fn object(kind: ModelKind, text: &str) -> CheckerReport {
    check(&history(text), kind, &Options::default())
}

fn sequence(ops: &[(&str, &str)]) -> String {
    let lines = ops.iter().map(|(f, value)| format!("0 invoke {f} {value}\n0 ok {f} {value}\n"));
    lines.collect::<Vec<_>>().concat()
}

#[test]
fn a_counter_may_temporarily_exceed_64_bits() {
    let (most, below) = ("9223372036854775807", "9223372036854775802");
    let back = [("add", most), ("add", "5"), ("add", "-10"), ("read", below)];
    assert_eq!(object(ModelKind::Counter, &sequence(&back)).valid, Valid::True);
    let wrong = [("add", most), ("add", "5"), ("add", "-10"), ("read", most)];
    assert_eq!(object(ModelKind::Counter, &sequence(&wrong)).valid, Valid::False);
    let unread = [("add", most), ("add", most)];
    assert_eq!(object(ModelKind::Counter, &sequence(&unread)).valid, Valid::True);
    let least = "-9223372036854775808";
    let sizes = [("add", least), ("add", least), ("read", "0")];
    assert_eq!(object(ModelKind::Counter, &sequence(&sizes)).valid, Valid::False);
    for odd in ["0.5", "\"a\"", "9223372036854775808"] {
        for f in ["add", "dec", "read"] {
            let report = object(ModelKind::Counter, &sequence(&[(f, odd), ("add", "1")]));
            assert_eq!(report.valid, Valid::Unknown);
            let why = report.why.unwrap();
            assert!(why.contains("index 0") && why.contains("a 64-bit integer"), "{why}");
        }
    }
}

#[test]
fn a_semaphore_counts_explicit_permits() {
    let cases: [(&[(&str, &str)], Valid); 8] = [
        (&[("release", "2"), ("acquire", "1"), ("acquire", "1")], Valid::True),
        (&[("release", "2"), ("acquire", "2")], Valid::True),
        (&[("release", "1"), ("acquire", "3")], Valid::False),
        (&[("release", "2"), ("acquire", "1"), ("acquire", "2")], Valid::False),
        (&[("release", "null"), ("acquire", "1")], Valid::True),
        (&[("release", "null"), ("acquire", "null"), ("acquire", "null")], Valid::False),
        (&[("release", "0"), ("acquire", "1")], Valid::Unknown),
        (&[("release", "1.5")], Valid::Unknown),
    ];
    for (ops, expected) in cases {
        assert_eq!(object(ModelKind::Semaphore, &sequence(ops)).valid, expected, "{ops:?}");
    }
    let refused = |permits: u8| {
        let release = format!("0 invoke release {permits}\n0 ok release {permits}\n");
        let text = release + "0 invoke acquire 3\n0 ok acquire false";
        object(ModelKind::Semaphore, &text).valid
    };
    assert_eq!((refused(2), refused(3)), (Valid::True, Valid::False));
    let other = object(ModelKind::Semaphore, "0 invoke acquire 1\n0 ok acquire 2");
    assert_eq!(other.valid, Valid::Unknown);
}

#[test]
fn malformed_values_are_reported_with_the_expected_type() {
    let cases = [
        (ModelKind::Register, "0 invoke cas [1]\n0 ok cas [1]", "cas at index 0", "[old, new]"),
        (ModelKind::Set, "0 invoke contains 1\n0 ok contains 7", "index 1", "true, false"),
        (ModelKind::OwnedLock, "0 invoke acquire [1]\n0 ok acquire", "index 0", "a client"),
        (ModelKind::AppendList, "0 invoke read\n0 ok read 1", "index 1", "a list"),
        (ModelKind::Register, "0 invoke write 1\n0 ok write 2", "index 0", "event 1"),
        (ModelKind::Register, "0 invoke cas [0,1]\n0 ok cas [0,2]", "index 0", "event 1"),
    ];
    for (kind, text, place, expected) in cases {
        let report = object(kind, text);
        let why = report.why.unwrap_or_default();
        assert_eq!(report.valid, Valid::Unknown, "{text}");
        assert!(why.contains(place) && why.contains(expected), "{why}");
    }
    assert_eq!(register("0 invoke write 1\n0 ok write null").valid, Valid::True);
    let start =
        object(ModelKind::Counter, "0 invoke read\n0 ok read 1\n0 invoke add 2\n0 ok add 2");
    assert!(!start.why.unwrap().contains("the 0 operations"));
}

/// Parses successive operations of the form `process f argument result`, separated by `;`. The
/// result `?` is unknown.
pub(crate) fn successive(text: &str) -> History {
    let events = |op: &str| match op.split_whitespace().collect::<Vec<_>>()[..] {
        [p, f, input, "?"] => format!("{p} invoke {f} {input}\n{p} info {f} {input}\n"),
        [p, f, input, output] => format!("{p} invoke {f} {input}\n{p} ok {f} {output}\n"),
        _ => panic!("not an operation: {op}"),
    };
    history(&text.split(';').map(events).collect::<String>())
}

/// Returns the type of the first anomaly, or the verdict if there is none.
fn outcome(report: &CheckerReport) -> String {
    report.anomalies.first().map_or(format!("{:?}", report.valid), |anomaly| anomaly.kind.clone())
}

/// The model (`-` is guessed), the initial value, the outcome, and the operations.
const UNUSUAL: &str = r#"counter 5 True 0 add 1 1; 0 read null 6
    counter 5 lost-update 0 add 1 1; 0 read null 1
    append-list [1] True 0 append 2 2; 0 read null [1,2]
    append-text "a" True 0 append "b" "b"; 0 get null "ab"
    stack [1,2] True 0 pop null 2
    queue {"k":[1]} Unknown 0 dequeue null 1
    queue [1,2] lost 0 dequeue null 2
    - 2 True 0 acquire null null; 1 acquire null null
    multi-register null thin-air-read 0 txn [["r",1,null]] [["r",1,0]]
    multi-register 5 True 0 txn [["r",1,5],["w",1,0],["r",1,0]] [["r",1,5],["w",1,0],["r",1,0]]
    lock null falling-token 0 acquire null 5; 0 release null ?; 2 acquire null 4
    lock null falling-token 0 acquire null 5; 0 release null null; 1 acquire null 1
    lock null falling-token 0 lock null 9223372036854775809; 0 unlock null null; 1 lock null 1
    lock null True 0 lock null 1; 0 unlock null null; 1 lock null 9223372036854775809
    lock null Unknown 0 lock null 9.5; 0 unlock null null; 1 lock null 5.5
    lock null True 0 lock null 5.5; 0 unlock null null; 1 lock null 9.5
    - null Unknown 0 acquire null true; 1 acquire null false; 0 release null null
    - null True 0 lock null true; 1 lock null false; 0 unlock null null
    - null True 0 inc null 1; 0 inc null 2; 0 get null 2
    - null True 0 inc null 0; 0 inc null 1
    - null nonlinearizable 0 inc null 1; 0 inc null 2; 0 inc null 2
    - null True 0 add 5 1; 0 add 2 1; 0 read null 7
    counter 5 True 0 inc null 5; 0 inc null 6; 0 read null 7
    - null True 0 add 2 200; 0 add 3 200; 0 read null 5
    - null True 0 inc null 1; 0 add 5 5; 0 inc null 7
    - null Unknown 0 inc null 1; 1 inc null 1
    - null Unknown 0 read null 0; 0 inc null 1; 1 inc null 1
    counter null nonlinearizable 0 add 1 1; 0 add 1 2; 0 add b/1 b/1; 0 add b/1 b/1
    counter null True 0 add 1 1; 0 add 1 2; 0 add b/1 b/1; 0 add b/1 b/2
    counter null True 0 add 2 1; 0 add 3 1; 0 add b/1 b/1; 0 add b/1 b/1
    counter null nonlinearizable 0 add 1 1; 0 add 1 2; 0 add b/1 b/2
    counter null True 0 add 1 1; 0 add 1 2; 0 add b/1 b/1
    counter null nonlinearizable 0 inc 1 1; 0 inc 1 2; 0 inc b/1 b/1; 0 inc b/1 b/1; 0 dec b/1 b/0
    counter null True 0 inc 1 1; 0 inc 1 2; 0 inc b/1 b/1; 0 add b/5 b/5
    - null Unknown 0 inc null 1; 1 inc null 1; 0 dec null 0
    - null True 0 inc null 1; 0 dec null 0; 1 inc null 1; 1 dec null 0
    - null True 0 dec null false; 0 read null 0
    counter 5 Unknown 0 inc null 6; 0 inc null 6; 0 read null 7
    - null True 0 append 1 false; 0 read null []
    - null aborted-read 0 append 1 false; 0 read null [1]
    - null True 0 append "a" false; 0 append "ab" true; 0 get null "ab"
    semaphore null True 0 release 1 false; 0 acquire 1 false
    semaphore 1 Unknown 0 acquire null true; 1 acquire null null
    semaphore 1 nonlinearizable 0 acquire 1 null; 1 acquire 1 null
    lock null True 0 acquire null 0; 0 release null 0; 1 acquire null 0
    - null Unknown 0 lock null 1; 0 unlock null 1; 1 lock null 1
    - null Unknown 0 lock null 1; 1 lock null 0
    - null Unknown 0 lock null 1; 1 unlock null 0; 0 unlock null 1
    - null nonlinearizable 0 lock null 1; 1 lock null 1; 0 unlock null 0
    mutex true Unknown 0 release null null
    mutex null True 0 acquire null null
    mutex null nonlinearizable 0 acquire null null; 1 acquire null null
    - null Unknown 0 add 1 1; 0 add -1 -1; 0 read null null
    - null Unknown 0 read null null; 0 add 5 5; 0 add 3 8; 0 add 3 8
    - null lost 0 add 1 1; 0 read null null
    - null nonlinearizable 0 lock null 1; 1 lock null 1
    - null Unknown 2 lock null 0; 3 lock null 1
    - null True 0 write [1] false; 0 append 2 2; 0 read null [2]
    - null True 0 put "a" false; 0 append "b" "b"; 0 get null "b"
    - null True 0 put [] []; 0 get null []
    - null True 0 w "a" "a"; 0 w "" ""; 0 r null ""
    register {"a":1} Unknown 0 read a/null a/1
    register {"b":1} True 0 read a/null a/{"b":1}
    multi-register {"a":1} Unknown 0 txn [["r","a",null]] [["r","a",1]]
    - null True 0 add 5 5; 0 add 3 8; 0 add 3 11
    - null Unknown 0 add 5 5; 0 add 3 8; 0 add 3 8
    - null True 0 add 5 1; 0 add 5 0
    counter null Unknown 0 add 1 1.5
    counter null Unknown 0 inc null "1"; 0 inc null "1"; 0 read null 2
    append-list null Unknown 0 append 1 [1]; 0 append 2 [2]
    - null True 0 append "a" "a"; 0 append "b" "b"; 0 read null "ab"
    - null Unknown 0 append "a" "a"; 0 append "b" "ab"; 0 append "c" "ac"
    - null Unknown 0 put "p" "p"; 0 append "a" "p"; 0 append "b" "p"; 0 get null "pab"
    - null Unknown 0 append "a" ""; 0 append "aa" "a"; 0 append "b" "a"; 0 get null "aaab"
    - null True 0 append "a" "OK"; 0 append "b" "OK"; 0 get null "ab"
    - null lost 0 add 1 1; 0 get null []
    - null True 0 add 1 1; 0 r null 1
    - null Unknown 0 add 1 false; 0 read null []
    - null phantom 0 add 1 false; 0 read null [1]
    - null True 0 add 1 true; 0 add 1 false; 0 read null [1]
    - null lost 0 add 1 false; 0 add 2 true; 0 read null []
    lock null True 0 acquire 0 [0,true]; 1 acquire 1 [1,false]
    queue null True 0 offer 1 false; 0 poll null null
    queue null Unknown 0 enqueue null null; 0 dequeue null null
    queue 0 Unknown 0 dequeue null 0
    queue null True 0 offer null false; 0 poll null null
    - null Unknown 0 lock null "OK"; 1 lock null null
    - null Unknown 0 lock null "OK"; 1 lock null "timeout"
    - null Unknown 0 lock null true; 1 lock null null
    - null Unknown 0 lock null 7; 1 lock null null
    - null Unknown 0 lock null "acquired"; 1 lock null "busy"
    - null Unknown 0 lock null {"ok":true}; 1 lock null {"ok":false}
    - null nonlinearizable 0 lock null true; 1 lock null true
    queue null Unknown 0 dequeue null false
    queue null Unknown 0 dequeue null "empty"
    queue null True 0 enqueue [] []; 0 dequeue null []
    - null nonlinearizable 0 lock null "a"; 2 lock null false; 1 lock null "b"
    queue null phantom 0 dequeue null 1; 0 dequeue null 1
    queue null duplicated 0 enq 1 1; 0 enq 1 1; 0 deq null 1; 0 deq null 1; 0 deq null 1
    queue null phantom 0 enq 1 1; 0 enq 1 1; 0 enq 2 false; 0 deq null 2; 0 enq 2 2
    - null Unknown 0 enqueue 1 1; 0 dequeue null 1; 0 dequeue null -1
    - null Unknown 0 enqueue "a" "a"; 0 dequeue null "a"; 0 dequeue null ""
    - null phantom 0 dequeue null null; 0 enqueue "a" "a"; 0 dequeue null "b"
    - null Unknown 0 enqueue 5 1; 0 enqueue 6 0; 0 dequeue null 5; 0 dequeue null null
    lock null True 0 acquire 101 101; 0 release 101 101; 1 acquire 102 102
    - null Unknown 0 acquire 101 101; 0 release 101 101; 1 acquire 102 102
    - null True 0 acquire "a" "a"; 0 release "a" "a"; 1 acquire "b" "b"
    - null nonlinearizable 0 acquire "a" "a"; 1 acquire "b" "b"
    - null falling-token 0 acquire "a" 5; 0 release "a" "a"; 1 acquire "b" 3
    lock null nonlinearizable 0 acquire "a" "a"; 1 release "b" "b"
    lock null Unknown 0 acquire null "a"; 0 release "a" "a"
    - null True 0 acquire null 5; 1 acquire null false; 0 release null null; 1 acquire null 7
    - null falling-token 0 acquire null 5; 0 release null true; 1 acquire null 3
    - null Unknown 0 acquire null ?; 1 release null true; 1 release null true
    - null True 0 acquire 101 7; 0 release 101 101; 1 acquire 102 8
    - null Unknown 0 acquire 2 true; 0 release 2 2; 1 acquire 1 false
    - null Unknown 0 acquire 2 true; 0 release 1 1; 1 acquire 3 true
    - null nonlinearizable 0 acquire 101 101; 1 acquire 102 102
    - null Unknown 1 release null false; 0 acquire null true; 0 release null true
    - null Unknown 0 lock null 7; 1 lock null 0
    - null Unknown 0 lock null "granted"; 1 lock null "held"
    - null nonlinearizable 0 lock null "OK"; 1 lock null "OK"; 0 unlock null null
    - null Unknown 0 lock null true; 1 unlock null "not-owner"; 0 unlock null true
    - null True 0 add 5 1; 0 add 5 0; 0 contains 5 1; 0 remove 5 1; 0 remove 5 0
    - null True 0 add 5 0; 0 add 5 0; 0 remove 5 0
    - null nonlinearizable 0 add 5 1; 0 add 5 0; 0 add 5 1
    - null Unknown 0 add 5 1; 0 add 5 1
    - null Unknown 0 add 5 0; 0 add 5 1
    - null Unknown 0 add 1 1; 0 add -1 0; 0 add 1 1
    - null Unknown 0 lock null 0; 1 lock null 16; 0 unlock null 0
    - null Unknown 0 lock null 0; 1 lock null 16; 1 unlock null false; 0 unlock null true
    - null Unknown 0 lock null 0; 1 lock null 16; 1 unlock null ?; 0 unlock null true
    - null Unknown 0 lock null 0; 0 unlock null false; 1 lock null 16
    - null Unknown 0 lock null 0; 1 lock null 16; 1 unlock null false; 0 unlock null false
    - null Unknown 0 lock null 200; 1 lock null 409; 2 lock null 409; 0 unlock null 200
    - null Unknown 0 add 1 1; 0 remove null 1; 0 contains 1 false
    - null Unknown 0 lock null 200; 1 lock null 409; 0 unlock null 200; 1 lock null 200
    - null Unknown 0 lock null 9; 0 unlock null 9; 0 lock null 9; 0 unlock null 9; 0 lock null 9
    - null nonlinearizable 0 lock null 0; 1 lock null 16; 0 unlock null 0; 1 unlock null 0
    - null Unknown 0 lock null "5"; 0 unlock null null; 1 lock null "3"
    - null Unknown 0 lock null {"token":5}; 0 unlock null null; 1 lock null {"token":3}
    - null True 0 lock null "x7"; 0 unlock null null; 1 lock null "a3"
    - null Unknown 0 lock "a" "a"; 1 lock "b" "a"; 0 unlock "a" "a"
    - null Unknown 0 inc null {"sum":1}; 0 inc null {"sum":1}
    - null nonlinearizable 0 append 1 1; 0 append 2 2; 0 read null [2,1]
    - null Unknown 0 insert {"a":1} null; 0 insert {"b":1} null; 0 poll null {"a":1}
    - null True 0 insert 1 1; 0 insert 2 2; 0 poll {"wait":5} 2
    - null Unknown 0 acquire null true; 1 acquire null true; 0 release null 0
    - null Unknown 0 acquire 2 true; 1 acquire 3 true; 0 release 2 "OK"
    - null Unknown 2 lock "a" ?; 0 lock "b" "a"; 1 lock "c" "a"; 3 unlock "a" "a"
    - null Unknown 0 lock "a" "a"; 0 unlock "a" "a"; 1 lock "b" "b"; 0 unlock "a" "a"
    - null Unknown 0 lock null 5; 0 unlock null null; 0 lock null -1
    - null True 0 lock null 5; 0 unlock 5 5; 1 lock null 6; 1 unlock 6 6
    - null Unknown 0 lock 1 1; 0 unlock 1 1; 1 lock 2 2; 0 unlock 1 1; 0 lock 1 1
    - null Unknown 0 add 5 0; 0 add 6 1; 0 read null [6]
    - null Unknown 0 enqueue 1 1; 0 dequeue -1 1; 0 dequeue -1 -1
    queue [1,2,3] reordered 1 deq null ?; 0 deq null 3; 0 deq null 2"#;

#[test]
fn initial_values_and_unusual_results_count() {
    for case in UNUSUAL.lines() {
        let words: Vec<&str> = case.trim().splitn(4, ' ').collect();
        let mut history = successive(words[3]);
        history.set_initial(json(words[1]));
        let kinds = ModelKind::find(words[0]).map_or_else(|| guess(&history), |kind| vec![kind]);
        for variant in [Variant::Plain, Variant::Strict] {
            let report = check_each(&history, &kinds, &Options { variant, ..Options::default() });
            assert_eq!(outcome(&report), words[2], "{case}, {variant}: {:?}", report.why);
            let mut named = report.anomalies.iter().flat_map(|anomaly| &anomaly.ops);
            assert!(named.all(|at| (at.0 as usize) < history.events().len()), "{case}");
        }
    }
}

#[test]
fn a_minimal_history_does_not_blame_an_initial_item_that_was_taken() {
    for (kind, text) in [
        (ModelKind::Queue, "0 dequeue null 1; 0 enqueue 5 5; 0 dequeue null null"),
        (ModelKind::Set, "0 remove 1 true; 0 add 1 true; 0 contains 1 false"),
    ] {
        let mut history = successive(text);
        history.set_initial(json("[1]"));
        let small = minimize(&history, kind, &Options::default()).unwrap();
        assert_eq!(small.operations().len(), 3, "{text}");
    }
}

#[test]
fn undeclared_permits_and_reversed_priorities_are_no_violations() {
    let rising = ["0 insert 1 1; 0 insert 2 2; 0 poll null 1; 0 poll null 2"; 2];
    for (text, expected) in [
        ("0 acquire 1 1; 1 acquire 1 1; 0 release 1 1", Valid::Unknown),
        ("0 acquire 2 2; 1 acquire 3 3; 0 release 2 2", Valid::Unknown),
        (r#"0 acquire 2 "OK"; 1 acquire 3 "OK"; 0 release 2 "OK""#, Valid::Unknown),
        (r#"0 acquire null "OK"; 1 acquire null "OK"; 0 release null false"#, Valid::Unknown),
        (r#"0 acquire 2 ?; 1 release 2 2; 1 release 2 2; 2 acquire 2 "OK""#, Valid::Unknown),
        ("0 acquire null 5; 0 release null true; 1 acquire null 3", Valid::False),
        ("0 release 1 1; 0 acquire 1 1; 1 acquire 1 1", Valid::False),
        (&rising.join("; "), Valid::Unknown),
        (&(rising.join("; ") + "; 0 poll b/null b/-1"), Valid::Unknown),
        (&rising.join("; ").replace("poll null", "poll 100"), Valid::Unknown),
        (rising[0], Valid::False),
        ("0 insert 1 1; 0 insert 2 2; 0 insert 3 3; 0 poll null 2", Valid::False),
    ] {
        let valid = |history: &History| {
            let (kinds, options) = (guess(history), Options::default());
            let doubt = undeclared(history, &kinds, &options);
            doubt.map_or(check_each(history, &kinds, &options).valid, |_| Valid::Unknown)
        };
        let mut history = successive(text);
        assert_eq!(valid(&history), expected, "{text}");
        history.set_initial(Value::Null);
        assert_eq!(valid(&history), Valid::False, "{text}");
    }
    let mut events = successive(&rising.join("; ")).events().to_vec();
    events[0].extra = Some(Box::new([("original-index".into(), Value::Int(100))]));
    let excerpt = History::from_events(events).unwrap();
    assert!(undeclared(&excerpt, &guess(&excerpt), &Options::default()).is_some());
}

#[test]
fn a_minimal_history_shows_the_same_anomaly_as_the_whole() {
    let queue = "0 enq 7 7; 0 deq null 7; 0 enq 1 1; 0 enq 2 2; 0 deq null 2; 0 deq null 1";
    let register = "0 write 7 7; 0 read null 7; 0 read null 1; 0 write 1 1";
    let list = "0 append 1 1; 1 write [] ?; 0 read null []; 0 append 5 5; 0 read null []";
    for (kind, text, expected) in [
        (ModelKind::AppendList, list, ("stale-read", 5)),
        (ModelKind::Queue, queue, ("reordered", 4)),
        (ModelKind::Register, register, ("future-read", 2)),
        (ModelKind::Counter, "0 add 1 1; 0 read null 1; 0 add 1 1; 0 read null 7", ("phantom", 3)),
    ] {
        let small = minimize(&successive(text), kind, &Options::default()).unwrap();
        let found = outcome(&check(&small, kind, &Options::default()));
        assert_eq!((found.as_str(), small.operations().len()), expected);
    }
}

#[test]
fn causal_checks_respect_the_limits_of_time_and_memory() {
    use quorate_checkers::{consistency, models::Model};
    let history = successive("0 write 1 1; 0 write 2 2; 0 read null 1");
    let free = Options::default();
    let limited = [free, Options { stop: Some(&|| true), ..free }, Options { bytes: 0, ..free }];
    for model in [Model::Causal, Model::CausalConvergence] {
        let verdicts = limited.map(|options| consistency::check(&history, &[model], options).valid);
        assert_eq!(verdicts, [Valid::False, Valid::Unknown, Valid::Unknown]);
    }
}

#[test]
fn each_read_of_a_causal_list_shows_its_causal_past_in_order() {
    use quorate_checkers::{consistency, models::Model};
    // The initial value, the outcome, and the operations.
    let cases = "null True 0 read null []
        null True 0 append 1 1; 1 read null []; 1 read null [1]
        null True 0 append 1 1; 1 append 2 2; 0 read null [1,2]; 0 read null [2,1]
        null True 0 append 1 ?; 1 append 2 ?; 2 read null [1]; 3 read null null
        null not-causal 0 append 1 1; 0 read null []
        null not-causal 0 append 1 1; 0 append 2 2; 1 read null [2]
        null not-causal 0 append 1 1; 1 read null [1]; 1 append 2 2; 2 read null [2,1]
        null not-causal 0 read null [1]; 0 append 1 1
        null thin-air-read 0 append 1 false; 0 read null [1]
        null duplicated-element 0 append 1 1; 0 read null [1,1]
        null True 0 append 1 1; 0 append 1 1; 1 read null [1]
        null True 0 append 1 ?; 1 append 1 1; 1 read null [1]; 2 read null []
        null not-causal 0 append 1 1; 0 append 1 1; 0 read null [1]
        null not-causal 0 append 1 ?; 1 append 1 1; 2 read null [1]; 2 read null []
        null duplicated-element 0 append 1 ?; 1 append 1 1; 2 read null [1,1,1]
        [7] True 0 append 1 1; 1 read null [7]; 0 read null [7,1]
        [7] not-causal 0 append 1 1; 0 read null [1]";
    for case in cases.lines() {
        let words: Vec<&str> = case.trim().splitn(3, ' ').collect();
        let mut history = successive(words[2]);
        history.set_initial(json(words[0]));
        let report = consistency::check(&history, &[Model::Causal], Options::default());
        assert_eq!(outcome(&report), words[1], "{case}: {:?}", report.why);
    }
}

#[test]
fn a_successful_cas_is_never_called_refused() {
    let text = "0 write 1 1; 0 write 1 1; 0 write 2 2; 0 cas [1,3] null";
    let strict = Options { variant: Variant::Strict, ..Options::default() };
    let report = check(&successive(&format!("1 write 2 ?; {text}")), ModelKind::Register, &strict);
    assert_eq!(outcome(&report), "stale-read");
}
