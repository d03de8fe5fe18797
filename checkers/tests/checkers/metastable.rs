//! Tests the checker of metastable failures with examples, and against an oracle that computes the
//! verdict from the rates that a random history was made of.

use quorate_checkers::history::{Event, EventType, History, Nanos, Process};
use quorate_checkers::metastable::check;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const SECOND: u64 = 1_000_000_000;

/// Returns a history with these numbers of invocations and answers in each second, and one last
/// invocation at its end. The other operations time out. Nemesis events are `SECOND:F`,
/// `SECOND:F:OUTCOME`, or `SECOND:F=NODE,NODE`. Those that end with `!TEXT` have an error. With
/// `==`, the nodes are the keys of a map, and with `=@`, the field `node` of a map. `=A+B` sets
/// its fields `node` and `nodes`, and `=#` makes a set. `/NODE` sets the node of the event itself.
/// `=null` gives no value, and `==NODE-WORD` another result than `done`.
fn history(seconds: &[(u64, u64)], nemesis: &str) -> History {
    history_with_error(seconds, nemesis, Some("timeout"))
}

fn history_with_error(seconds: &[(u64, u64)], nemesis: &str, error: Option<&str>) -> History {
    let event = |time, process, kind, f: &str| Event {
        time: Nanos(time),
        ..Event::new(process, kind, f.into(), Value::Null)
    };
    let mut events = Vec::new();
    for word in nemesis.split_whitespace() {
        let (word, node) = word.split_once('/').map_or((word, None), |it| (it.0, Some(it.1)));
        let (word, error) =
            word.split_once('!').map_or((word, None), |it| (it.0, Some(Value::str(it.1))));
        let (word, nodes) = word.split_once('=').unwrap_or((word, ""));
        let value = match nodes.strip_prefix('=') {
            None if nodes == "null" => Value::Null,
            Some(keys) => Value::object(
                keys.split(',').map(|node| node.split_once('-').unwrap_or((node, "done"))),
            ),
            None if nodes.starts_with('@') => Value::object([("node", &nodes[1..])]),
            None if nodes.contains('+') => {
                Value::object(["node", "nodes"].into_iter().zip(nodes.split('+')))
            }
            None if nodes.starts_with('#') => {
                Value::Set(nodes[1..].split(',').map(Value::str).collect())
            }
            None => Value::List(nodes.split_terminator(',').map(Value::str).collect()),
        };
        let parts: Vec<&str> = word.split(':').collect();
        let time = parts[0].parse::<u64>().unwrap() * SECOND;
        let text = |it: &str| if it.is_empty() { Value::Null } else { Value::from(it) };
        let extra = parts.get(2).copied().map(|it| [("outcome".into(), text(it))].into());
        let plain = event(time, Process::Nemesis, EventType::Info, parts[1]);
        events.push(Event { value, error, extra, node: node.map(Into::into), ..plain });
    }
    for (second, (offered, answered)) in (0..).zip(seconds.iter().chain(&[(1, 0)])) {
        for at in 0..*offered {
            let time = second * SECOND + at * SECOND / offered;
            let end = if at < *answered { EventType::Ok } else { EventType::Fail };
            events.push(event(time, Process::Client(0), EventType::Invoke, "read"));
            let error = error.filter(|_| end == EventType::Fail).map(Value::str);
            events.push(Event { error, ..event(time + 1, Process::Client(0), end, "read") });
        }
    }
    events.sort_by_key(|event| event.time);
    (0..).zip(&mut events).for_each(|(index, event)| event.index.0 = index);
    History::from_events(events).unwrap()
}

/// Returns 4 s in which all of 20 operations per second are answered, and then the `later` ones.
fn load(later: &[(usize, (u64, u64))]) -> Vec<(u64, u64)> {
    [(4, (20, 20))].iter().chain(later).flat_map(|(length, rates)| vec![*rates; *length]).collect()
}

#[test]
fn goodput_must_return_under_the_same_load() {
    for (later, valid, why) in [
        (&[(16, (20, 0))][..], Valid::False, "fell from 20 to 0"),
        (&[(16, (20, 9))], Valid::False, "15 s after the last fault"),
        (&[(16, (20, 10))], Valid::True, "10 at the end"),
        (&[(30, (20, 0)), (10, (20, 20))], Valid::True, "20 at the end"),
        (&[(14, (20, 0)), (2, (20, 20))], Valid::Unknown, "did not stay below half"),
        (&[(16, (5, 5))], Valid::Unknown, "did not stay the same"),
        (&[(16, (30, 0))], Valid::Unknown, "did not stay the same"),
        (&[(15, (0, 0)), (1, (200, 0))], Valid::Unknown, "did not stay the same"),
        (&[(15, (20, 0))], Valid::Unknown, "not 14.0 s"),
    ] {
        let report = check(&history(&load(later), "4:pause 5:resume"));
        assert_eq!(report.valid, valid, "{later:?}: {:?}", report.why);
        assert!(report.why.as_ref().unwrap().contains(why), "{later:?}: {:?}", report.why);
        assert_eq!(report.anomalies.len(), usize::from(valid == Valid::False));
    }
    assert_eq!(check(&History::from_events(Vec::new()).unwrap()).valid, Valid::Unknown);
}

#[test]
fn the_init_of_a_client_is_no_fault() {
    expect_reasons(&[("0:init 4:pause 5:resume", "fell")]);
}

/// Checks a collapse after each of these faults. Only the reason `fell` means a violation.
fn expect_reasons(cases: &[(&str, &str)]) {
    let down = load(&[(16, (20, 0))]);
    for &(nemesis, why) in cases {
        let report = check(&history(&down, nemesis));
        assert!(report.why.as_ref().unwrap().contains(why), "{nemesis}: {:?}", report.why);
        assert_eq!(report.valid, if why == "fell" { Valid::False } else { Valid::Unknown });
    }
}

#[test]
fn only_faults_that_have_ended_count() {
    expect_reasons(&[
        ("4:start 4:start 5:stop 5:stop 20:stop 20:stop", "fell"),
        ("4:kill 4:kill 5:start 5:start 9:work", "fell"),
        ("4:start-x 4:power-off 5:stop-x 5:power-on", "fell"),
        ("4:pause 4:pause:installed 5:resume 5:resume:installed 20:resume:skipped", "fell"),
        ("4:kill:installed 5:start:installed 9:kill 9:kill:skipped", "fell"),
        ("4:kill=n1 4:kill=n2 5:start=n2 5:start=n1", "fell"),
        ("4:kill=n1 4:kill=n2 5:start=all", "fell"),
        ("4:kill:=n1 4:kill:=n2 5:start:=n2", "\"kill\" never ended"),
        ("4:kill=down/n1 4:kill=down/n2 5:start=up/n1", "\"kill\" never ended"),
        ("4:kill=down/n1 4:kill=down/n2 5:start=up/n1 5:start=up/n2", "fell"),
        ("4:kill=n1/ 5:start/", "fell"),
        ("4:kill=n1 4:kill=n2 5:start=n1/", "\"kill\" never ended"),
        ("4:kill=@n1 4:kill=@n2 5:start=@n1 5:start=@n2", "fell"),
        ("4:kill=@n1 4:kill=@n2 5:start=@n1", "\"kill\" never ended"),
        ("4:kill=+n1 4:kill=+n2 5:start=+n1", "\"kill\" never ended"),
        ("4:kill=n1+n2 5:start=n1+n1", "its `node` or its `nodes`"),
        ("4:kill=n1+n1 5:start=n1+", "fell"),
        ("4:kill=#n1,n2 5:start=#n1", "\"kill\" never ended"),
        ("4:kill=#n1,n2 5:start=#n1,n2", "fell"),
        ("4:kill! 5:start!", "fell"),
        ("4:kill=n1,n2 5:start=n1 5:start=n1", "\"kill\" never ended"),
        ("4:kill=n1,n2 4:kill==n1,n2 5:start=n1 5:start==n1", "\"kill\" never ended"),
        ("4:kill=n1 4:kill==n1 5:start=n1 5:start==n1", "fell"),
        ("4:kill=all 4:kill==n1,n2 5:start=all 5:start==n1,n2", "fell"),
        ("4:start 4:start 5:stop 5:stop!crashed", "\"start\" never ended"),
        ("4:start 4:start 5:stop 6:stop", "not 14.0 s"),
        ("4:start 5:stop 19:stop", "fell"),
        ("4:kill=all 4:start=all 4:kill=n1 5:start=all", "fell"),
        ("4:kill 5:start 8:pause 9:resume", "not 11.0 s"),
        ("4:kill 4:pause 5:start", "\"pause\" never ended"),
        ("4:kill:installed 5:start:indeterminate", "\"kill\" never ended"),
        ("4:pause 5:resume 5:start", "\"start\" never ended"),
        ("3:stop-node 4:start-node 5:stop-node", "begins or ends"),
        ("4:pause 5:resume 5:stop=@n1", "begins or ends"),
        ("4:pause 5:resume 5:stop-db==n1", "begins or ends"),
        ("4:pause 5:resume 30:stop-netem=n1", "fell"),
        ("4:pause 5:resume 5:stop-db=n1", "begins or ends"),
        ("4:start 4:pause 5:resume 30:kill", "\"start\" never ended"),
        ("4:pause 5:resume 5:node-died", "when the fault \"node-died\" ended"),
        ("0:main-phase 4:pause 5:resume", "cut short"),
        ("2:pause 5:resume", "usual goodput is unknown"),
        ("", "no fault"),
    ]);
}

#[test]
fn the_result_of_an_action_shows_which_nodes_it_affected() {
    expect_reasons(&[
        ("4:kill==n1 4:kill==n2 5:start==n1", "\"kill\" never ended"),
        ("4:kill==n1 4:kill==n2 5:start==n1,n2", "fell"),
        ("4:kill 4:kill==n1 5:start=n1 5:start==n1", "fell"),
        ("4:kill==n1 4:kill=one 5:start=null 5:start==n1", "fell"),
        ("4:kill=null 4:kill==n1,n2 5:start=null 5:start==n1", "\"kill\" never ended"),
        ("4:pause==n1,n2-already 5:resume==n1", "\"pause\" never ended"),
        ("4:kill==n1,n2,n3 5:start=majority 5:start==n1,n2-running", "\"kill\" never ended"),
        ("4:start=null 4:start==n1 5:stop=null 5:stop==n1 19:stop=null 19:stop=no", "fell"),
        ("4:kill=n1,n2 5:start=null 5:start==n1", "\"kill\" never ended"),
        ("0:start=n1,n2 4:kill=n1 5:start=n1", "fell"),
        ("0:stop-slow=null 0:stop-slow==n1 4:start-slow 5:stop-slow", "fell"),
        ("4:start-x=n1 4:start-x==eth0 4:start-x=n2 4:start-x==eth0 5:stop-x=n1", "never ended"),
        ("4:kill=all 4:kill==n1,n2 5:start=dc1 5:start==n1", "\"kill\" never ended"),
        ("4:kill=dc1 4:kill==n1 5:start=dc1 5:start==n1", "fell"),
        ("4:kill=1 4:kill==status 4:kill=2 4:kill==status 5:start=1 5:start==status", "never"),
        ("4:kill=n1 5:start=n1 6:start==n1", "not 14.0 s"),
        ("4:kill=n1,n2 4:kill=killed 5:start=n1 5:start=started", "\"kill\" never ended"),
        ("4:kill=a 4:kill 4:kill=b 4:kill 5:start=a 5:start", "\"kill\" never ended"),
        ("4:kill=a 4:kill=ok 5:start=a 5:start=ok", "fell"),
        ("4:kill=a 4:kill=b 5:start=a 5:start=a", "\"kill\" never ended"),
        ("4:kill=a 4:kill=b 5:start=a!down 5:start=b", "\"kill\" never ended"),
        ("4:kill=n1 4:kill=leader 5:start=n1", "\"kill\" never ended"),
        ("4:kill=n1 4:kill=killed 5:start=n1 5:start=started", "fell"),
        ("4:kill=n1,n2 4:kill=killed 5:start=n1 5:start=started 19:start=n2", "not 1.0 s"),
        (
            "4:kill=@n1 4:kill=a 4:kill=@n2 4:kill=a 5:start=@n1 5:start=a 5:start=@n2 6:start=a",
            "not 14.0 s",
        ),
        ("4:kill=n1 5:start=null 6:start==n1", "not 14.0 s"),
        ("4:kill 4:kill==n1 4:kill 4:kill==n2 5:start=n1 5:start==n1", "\"kill\" never ended"),
        ("4:kill=all 4:kill==n1,n2 5:start=one 5:start==n1", "\"kill\" never ended"),
        ("4:kill=all 4:kill==n1 5:start=all 5:start==n1 19:start=all 19:start==n1", "fell"),
    ]);
}

#[test]
fn a_failure_may_be_an_answer() {
    for (error, valid) in [
        (None, Valid::Unknown),
        (Some("empty"), Valid::Unknown),
        (Some("precondition-failed"), Valid::True),
        (Some("Service Unavailable"), Valid::False),
    ] {
        let report = check(&history_with_error(&load(&[(16, (20, 0))]), "4:kill 5:start", error));
        assert_eq!(report.valid, valid, "{error:?}: {:?}", report.why);
    }
}

#[test]
fn a_fault_is_not_blamed_for_an_earlier_collapse() {
    for (faults, valid) in [("5:kill 6:start", Valid::False), ("6:kill 7:start", Valid::Unknown)] {
        assert_eq!(check(&history(&load(&[(20, (20, 0))]), faults)).valid, valid, "{faults}");
    }
}

#[test]
fn a_quiet_setup_does_not_lower_the_usual_goodput() {
    let seconds = load(&[(60, (0, 0)), (10, (20, 20)), (16, (20, 4))]);
    assert_eq!(check(&history(&seconds, "74:kill 75:start")).valid, Valid::False);
}

/// Applies the definition to whole seconds. The fault lasts from `begin` to `end`.
fn oracle(seconds: &[(u64, u64)], begin: usize, end: usize) -> Valid {
    let sum = |part: &[(u64, u64)]| part.iter().fold((0, 0), |a, b| (a.0 + b.0, a.1 + b.1));
    let (offered, answered) = sum(&seconds[..begin]);
    if begin < 2 || answered < 50 || seconds.len() < end + 15 {
        return Valid::Unknown;
    }
    // Both sides of each comparison are multiplied by the length of the time before the fault.
    let (last, length) = (&seconds[seconds.len() - 10..], begin as u64);
    let is_down = |(load, goodput)| 2 * load * length >= 3 * offered && goodput * length < answered;
    if sum(last).1 * length >= 5 * answered {
        Valid::True
    } else if sum(&seconds[begin - 2..begin]).1 * length < answered {
        Valid::Unknown
    } else if 2 * sum(last).0 * length <= 23 * offered && last.chunks(2).map(sum).all(is_down) {
        Valid::False
    } else {
        Valid::Unknown
    }
}

#[test]
fn the_checker_agrees_with_the_oracle() {
    let mut seen = Vec::new();
    for seed in 0..crate::rounds(200, 20_000) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let (begin, length) = (rng.random_range(2..6), rng.random_range(20..26));
        let end = begin + rng.random_range(0..3);
        let (load, goodput) = (rng.random_range(15..25), rng.random_range(6..12));
        let (early, goodput_then) = (rng.random_range(0..3), rng.random_range(0..18));
        let second = |at| {
            let before = (20, if at + early < begin { 18 } else { goodput_then });
            let (load, goodput) = if at < begin { before } else { (load, goodput) };
            (load + rng.random_range(0..3), goodput + rng.random_range(0..3))
        };
        let seconds: Vec<(u64, u64)> = (0..length).map(second).collect();
        let report = check(&history(&seconds, &format!("{begin}:kill {end}:start")));
        assert_eq!(report.valid, oracle(&seconds, begin, end), "seed {seed}: {:?}", report.why);
        seen.push(report.valid);
    }
    for valid in [Valid::True, Valid::False, Valid::Unknown] {
        assert!(seen.iter().filter(|seen| **seen == valid).count() >= 10, "{valid:?} is rare");
    }
}

#[test]
fn the_field_node_of_a_fault_may_list_several() {
    for (restarted, why) in [(&["n1"][..], "never ended"), (&["n1", "n2"], "fell")] {
        let plain = history(&load(&[(16, (20, 0))]), "4:kill 5:start");
        let mut events: Vec<Event> = plain.events().iter().map(Event::from).collect();
        let faults = events.iter_mut().filter(|event| event.process == Process::Nemesis);
        for (event, nodes) in faults.zip([&["n1", "n2"][..], restarted]) {
            let nodes = Value::List(nodes.iter().copied().map(Value::str).collect());
            event.extra = Some([("original-node".into(), nodes)].into());
        }
        let report = check(&History::from_events(events).unwrap());
        assert!(report.why.as_ref().unwrap().contains(why), "{:?}", report.why);
    }
}
