//! Tests the final phases that repeat their reads until the system has caught up.

use crate::simulate::{Setup, System, recorded, simulate};
use quorate_checkers::history::{Event, EventType, Process};
use quorate_checkers::value::Value;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use quorate_workloads::finale::FinalPhase;
use quorate_workloads::generator::Invocation;
use quorate_workloads::generator::source::from_fn;
use quorate_workloads::registry;
use quorate_workloads::workload::{Completion, Workload};
use rand::RngExt;

fn construct(name: &str, options: &[String], nodes: &[NodeId]) -> Box<dyn Workload> {
    let options = crate::options_of(options);
    registry::find(name).unwrap().create(&options, Seed(1), nodes).unwrap()
}

/// A queue that delivers its only message late.
struct Late {
    message: Option<Value>,
    /// The message returns with the first `redrive`.
    is_dead: bool,
    /// The number of requests that are refused, and then of those that find the queue empty.
    refused: u32,
    empty: u32,
}

impl System for Late {
    fn latency(&mut self, _: Process, _: &Invocation) -> u64 {
        1_000_000
    }

    fn complete(&mut self, _: Process, invocation: &Invocation) -> Completion {
        let (mut kind, mut value) = (EventType::Ok, Value::Null);
        match &*invocation.f {
            "enqueue" => {
                self.message = Some(invocation.value.clone());
                value = invocation.value.clone();
            }
            _ if self.refused > 0 => (self.refused, kind) = (self.refused - 1, EventType::Fail),
            "redrive" => self.is_dead = false,
            _ if self.empty > 0 => self.empty -= 1,
            _ if self.is_dead => {}
            _ => value = self.message.take().unwrap_or_default(),
        }
        Completion { kind, value, error: None }
    }
}

/// The arguments are `dead-letters`, whether the message is a dead letter, and how many
/// requests are refused and find nothing before it is delivered.
#[test]
fn queues_are_drained_until_every_message_has_come() {
    for (given, is_dead, refused, empty, is_delivered) in [
        ("0", false, 0, 0, true),
        ("0", false, 40, 0, true),
        ("0", false, 0, 40, true),
        ("0", false, 40, 40, true),
        ("0", true, 0, 0, false),
        ("1", true, 0, 0, true),
        ("1", true, 40, 40, true),
    ] {
        let options = ["queues=1".to_owned(), format!("dead-letters={given}")];
        let mut workload = construct("queue", &options, &[NodeId(1)]);
        let mut queue = Late { message: None, is_dead, refused, empty };
        let setup = Setup::clients(2);
        let mut sent = Some(Invocation::new("enqueue").key("q0").value(7));
        let main = simulate(&mut from_fn(move |_, _| sent.take()), &setup, &mut queue);
        let mut finale = workload.finale(recorded(&main).events());
        let events = simulate(&mut finale, &setup, &mut queue);
        let case = (given, is_dead, refused, empty);
        assert_eq!(events.iter().any(|event| event.value == 7.into()), is_delivered, "{case:?}");
        assert_eq!(finale.unfinished(), None, "{case:?}");
    }
}

/// A queue that loses all messages. Each client waits a little longer for one than the previous.
struct Waits;

impl System for Waits {
    fn latency(&mut self, client: Process, _: &Invocation) -> u64 {
        let Process::Client(number) = client else { unreachable!() };
        400_000_000 + number * 1_000_000
    }

    fn complete(&mut self, _: Process, sent: &Invocation) -> Completion {
        Completion { kind: EventType::Ok, value: sent.value.clone(), error: None }
    }
}

/// Any of the clients may have prefetched the message, also at the very end of the recovery time.
#[test]
fn a_message_is_lost_only_after_all_clients_have_asked_for_it() {
    let nodes = [NodeId(1), NodeId(2), NodeId(3)];
    for clients in 2..=6 {
        let setup = Setup::clients(clients);
        let mut sent = (0..3).map(|at| Invocation::new("enqueue").key(format!("q{at}")).value(7));
        let main = simulate(&mut from_fn(move |_, _| sent.next()), &setup, &mut Waits);
        let finale = construct("queue", &[], &nodes).finale(recorded(&main).events());
        let mut finale = finale.recovery(std::time::Duration::from_secs(3));
        let events = simulate(&mut finale, &setup, &mut Waits);
        let late = events.iter().filter(|it| it.time.0 >= 3_400_000_000);
        let asked: std::collections::BTreeSet<_> = late.map(|it| (&it.key, it.process)).collect();
        assert_eq!((asked.len(), finale.unfinished()), (3 * clients, None));
    }
}

/// An empty queue. The request with this number fails after two seconds.
struct FailsOnce {
    left: i32,
    slow: Option<Process>,
}

impl System for FailsOnce {
    fn latency(&mut self, client: Process, _: &Invocation) -> u64 {
        self.left -= 1;
        self.slow = self.slow.or((self.left == 0).then_some(client));
        if self.left == 0 { 2_000_000_000 } else { 1_000_000 }
    }

    fn complete(&mut self, client: Process, _: &Invocation) -> Completion {
        let failed = self.slow.take_if(|it| *it == client);
        let kind = failed.map_or(EventType::Ok, |_| EventType::Fail);
        Completion { kind, value: Value::Null, error: None }
    }
}

/// A message whose delivery fails at one node may return at another, whose wait may have ended.
#[test]
fn a_failed_dequeue_prolongs_the_wait_at_all_nodes() {
    let (setup, recovery) = (Setup::clients(3), std::time::Duration::from_secs(3));
    let nodes = [NodeId(1), NodeId(2), NodeId(3), NodeId(4)];
    let mut sent = Some(Invocation::new("enqueue").key("q0").value(7));
    let main = simulate(&mut from_fn(move |_, _| sent.take()), &setup, &mut Waits);
    for left in 1.. {
        let finale = construct("queue", &[], &nodes).finale(recorded(&main).events());
        let (mut finale, mut queue) = (finale.recovery(recovery), FailsOnce { left, slow: None });
        let events = simulate(&mut finale, &setup, &mut queue);
        let Some(failed) = events.iter().find(|it| it.kind == EventType::Fail) else {
            return assert!(left > 100);
        };
        let late = events.iter().filter(|it| it.time.0 >= failed.time.0 + 3_000_000_000);
        let asked: std::collections::BTreeSet<_> = late.map(|it| (&it.node, it.process)).collect();
        assert_eq!((asked.len(), finale.unfinished()), (4 * 3, None), "{left}");
    }
}

#[test]
fn a_message_that_keeps_returning_does_not_prolong_the_drain() {
    let sent = [Invocation::new("enqueue").key("q0").value(7)].into_iter();
    let events = finale_after("queue", sent, |_| Some(8.into()));
    assert!((30..35).contains(&(events.last().unwrap().time.0 / 1_000_000_000)));
}

/// A queue whose first message cannot be acknowledged, so that it blocks the others.
struct Blocked;

impl System for Blocked {
    fn latency(&mut self, _: Process, _: &Invocation) -> u64 {
        1_000_000
    }

    fn complete(&mut self, _: Process, _: &Invocation) -> Completion {
        Completion { kind: EventType::Info, value: 8.into(), error: None }
    }
}

#[test]
fn a_drain_is_incomplete_while_acknowledgements_time_out() {
    let setup = Setup::clients(2);
    let mut sent = Some(Invocation::new("enqueue").key("q0").value(7));
    let main = simulate(&mut from_fn(move |_, _| sent.take()), &setup, &mut Waits);
    let mut finale = construct("queue", &[], &[NodeId(1)]).finale(recorded(&main).events());
    simulate(&mut finale, &setup, &mut Blocked);
    assert!(finale.unfinished().is_some());
}

#[test]
fn a_short_drain_still_returns_the_dead_letters() {
    let options = ["queues=1".to_owned(), "dead-letters=1".to_owned()];
    let (mut workload, setup) = (construct("queue", &options, &[NodeId(1)]), Setup::clients(1));
    let mut queue = Late { message: None, is_dead: true, refused: 0, empty: 0 };
    let mut sent = Some(Invocation::new("enqueue").key("q0").value(7));
    let main = simulate(&mut from_fn(move |_, _| sent.take()), &setup, &mut queue);
    let recovery = std::time::Duration::from_millis(150);
    let mut finale = workload.finale(recorded(&main).events()).recovery(recovery);
    assert!(simulate(&mut finale, &setup, &mut queue).iter().any(|event| event.value == 7.into()));
}

/// A message may become a dead letter at any time, so a redrive must follow until the end.
#[test]
fn the_last_dequeue_of_a_drain_follows_a_redrive() {
    for seconds in 10..20 {
        let options = ["queues=1".to_owned(), "dead-letters=1".to_owned()];
        let (mut workload, setup) = (construct("queue", &options, &[NodeId(1)]), Setup::clients(2));
        let mut queue = Late { message: None, is_dead: false, refused: 0, empty: u32::MAX };
        let mut sent = Some(Invocation::new("enqueue").key("q0").value(7));
        let main = simulate(&mut from_fn(move |_, _| sent.take()), &setup, &mut queue);
        let recovery = std::time::Duration::from_secs(seconds);
        let mut finale = workload.finale(recorded(&main).events()).recovery(recovery);
        let events = simulate(&mut finale, &setup, &mut queue);
        let last = events.iter().rfind(|event| event.f.as_str() == "redrive").unwrap();
        assert!(u128::from(last.time.0) >= recovery.as_nanos(), "{seconds}");
    }
}

/// A queue whose only message was fetched in advance by this client, at the second node.
struct Prefetched(Option<Process>);

impl System for Prefetched {
    fn latency(&mut self, _: Process, _: &Invocation) -> u64 {
        1_000_000
    }

    fn complete(&mut self, client: Process, invocation: &Invocation) -> Completion {
        let takes = invocation.f.as_str() == "dequeue" && invocation.node == Some(NodeId(2));
        let holder = self.0.take_if(|it| *it == client && takes);
        let value = holder.map_or(invocation.value.clone(), |_| 7.into());
        Completion { kind: EventType::Ok, value, error: None }
    }
}

#[test]
fn each_client_is_asked_for_a_missing_message() {
    let cases = |at| [(at, 8, 0), (at * 25, 200, 0), (at, 8, 1), (at * 25, 200, 1), (at % 2, 2, 1)];
    for (holder, count, dead_letters) in (0..8).flat_map(cases) {
        let options = [format!("dead-letters={dead_letters}")];
        let mut workload = construct("queue", &options, &[NodeId(1), NodeId(2), NodeId(3)]);
        let (mut queue, setup) = (Prefetched(Some(Process::Client(holder))), Setup::clients(count));
        let mut sent = Some(Invocation::new("enqueue").key("q0").value(7));
        let main = simulate(&mut from_fn(move |_, _| sent.take()), &setup, &mut queue);
        simulate(&mut workload.finale(recorded(&main).events()), &setup, &mut queue);
        assert_eq!(queue.0, None);
    }
}

/// A queue whose message is fetched by each empty dequeue, and returns if another client asks next.
struct Refilled(Option<Process>);

impl System for Refilled {
    fn latency(&mut self, _: Process, _: &Invocation) -> u64 {
        1_000_000
    }

    fn complete(&mut self, client: Process, _: &Invocation) -> Completion {
        let value = if self.0.replace(client) == Some(client) { 7.into() } else { Value::Null };
        self.0.take_if(|_| !value.is_null());
        Completion { kind: EventType::Ok, value, error: None }
    }
}

#[test]
fn a_client_is_asked_for_the_message_that_it_has_just_prefetched() {
    let setup = Setup::clients(4);
    let mut sent = Some(Invocation::new("enqueue").key("q0").value(7));
    let main = simulate(&mut from_fn(move |_, _| sent.take()), &setup, &mut Waits);
    let mut finale = construct("queue", &[], &[NodeId(1)]).finale(recorded(&main).events());
    let events = simulate(&mut finale, &setup, &mut Refilled(None));
    assert!(events.iter().any(|event| event.value == 7.into()));
}

#[test]
fn queues_get_enqueues_and_dequeues_in_the_given_ratio() {
    for (option, share) in
        [("enqueue=1", 160..240), ("enqueue=9", 330..390), ("dequeue=0", 400..401)]
    {
        let mut main = construct("queue", &[option.to_owned()], &[NodeId(1)]).main();
        let mut queue = Late { message: None, is_dead: false, refused: 0, empty: 0 };
        let setup = Setup { operations_max: 400, ..Setup::default() };
        let events = simulate(&mut main, &setup, &mut queue);
        let sent = events.iter().filter(|it| it.kind == EventType::Invoke && &*it.f == "enqueue");
        assert!(share.contains(&sent.count()), "{option}");
    }
}

/// A set whose replicas receive the elements after this many reads.
struct Lazy {
    elements: Vec<Value>,
    reads: usize,
    learns_at: usize,
}

impl System for Lazy {
    fn latency(&mut self, _: Process, _: &Invocation) -> u64 {
        1_000_000
    }

    fn complete(&mut self, _: Process, invocation: &Invocation) -> Completion {
        let mut value = invocation.value.clone();
        if invocation.f.as_str() == "add" {
            self.elements.push(value.clone());
        } else {
            self.reads += 1;
            let all = if self.reads > self.learns_at { &self.elements[..] } else { &[] };
            value = Value::list(all.to_vec());
        }
        Completion { kind: EventType::Ok, value, error: None }
    }
}

#[test]
fn replicas_are_read_until_they_have_converged() {
    let nodes = [NodeId(1), NodeId(2), NodeId(3)];
    // The number of final reads after which nodes know everything, and the seconds in which the
    // last read ends.
    for (learns_at, seconds) in [(0, 3..5), (40, 5..20), (usize::MAX, 30..33)] {
        let mut set = Lazy { elements: Vec::new(), reads: 0, learns_at };
        let mut adds = (1..9).map(|element| Invocation::new("add").key("s").value(element));
        let main = simulate(&mut from_fn(move |_, _| adds.next()), &Setup::clients(3), &mut set);
        let mut finale = construct("set", &[], &nodes).finale(recorded(&main).events());
        let reads = simulate(&mut finale, &Setup::clients(3), &mut set);
        let last = reads.last().unwrap().time.0 / 1_000_000_000;
        assert!(seconds.contains(&last), "{learns_at}: {last} s");
        assert_eq!(finale.unfinished(), None);
    }
}

/// The one that was behind may have caught up while the others were read.
#[test]
fn each_replica_is_read_after_the_recovery_time() {
    for seconds in 3..9 {
        let mut set = Answers(|sent: &Invocation| {
            let elements = if sent.node == Some(NodeId(1)) { vec![] } else { vec![7.into()] };
            Some(if sent.f.as_str() == "add" { 7.into() } else { Value::list(elements) })
        });
        let (mut add, setup) = (Some(Invocation::new("add").key("s").value(7)), Setup::clients(2));
        let main = simulate(&mut from_fn(move |_, _| add.take()), &setup, &mut set);
        let finale =
            construct("set", &[], &[NodeId(1), NodeId(2)]).finale(recorded(&main).events());
        let recovery = std::time::Duration::from_secs(seconds);
        let events = simulate(&mut finale.recovery(recovery), &setup, &mut set);
        let late = events.iter().filter(|it| it.time.0 >= seconds * 1_000_000_000);
        let asked = late.filter(|it| it.kind == EventType::Invoke).map(|it| &it.node);
        assert_eq!(asked.collect::<std::collections::BTreeSet<_>>().len(), 2, "{seconds}");
    }
}

#[test]
fn the_reads_of_a_replica_that_keeps_forgetting_do_not_end_on_a_lucky_one() {
    let mut reads = 0;
    let mut set = Answers(|invocation: &Invocation| {
        reads += u32::from(invocation.node == Some(NodeId(2)));
        let forgets = invocation.node == Some(NodeId(2)) && reads % 3 == 0;
        let elements = Value::list(if forgets { vec![] } else { vec![7.into()] });
        Some(if invocation.f.as_str() == "add" { 7.into() } else { elements })
    });
    let (mut add, setup) = (Some(Invocation::new("add").key("s").value(7)), Setup::clients(2));
    let main = simulate(&mut from_fn(move |_, _| add.take()), &setup, &mut set);
    let mut finale =
        construct("set", &[], &[NodeId(1), NodeId(2)]).finale(recorded(&main).events());
    let events = simulate(&mut finale, &setup, &mut set);
    assert!(events.iter().rev().take(3).any(|event| event.value == Value::list(vec![])));
}

/// The second read of n2 is the first that lacks the element; later ones lack it at random.
#[test]
fn a_replica_that_forgets_at_random_is_seldom_lucky() {
    let nodes = [1, 2, 3, 4, 5].map(NodeId);
    let is_lucky = |seed: &u64| {
        let (mut rng, mut answers) = (Seed(*seed).stream("forgets"), Vec::new());
        let mut set = Answers(|sent: &Invocation| {
            let is_flaky = sent.node == Some(NodeId(2));
            let forgets = is_flaky && !answers.is_empty() && (answers.len() == 1 || rng.random());
            answers.extend(is_flaky.then_some(!forgets));
            let elements = Value::list(if forgets { vec![] } else { vec![7.into()] });
            Some(if sent.f.as_str() == "add" { 7.into() } else { elements })
        });
        let (mut add, setup) = (Some(Invocation::new("add").key("s").value(7)), Setup::clients(2));
        let main = simulate(&mut from_fn(move |_, _| add.take()), &setup, &mut set);
        let mut finale = construct("set", &[], &nodes).finale(recorded(&main).events());
        simulate(&mut finale, &setup, &mut set);
        answers.ends_with(&[true])
    };
    let lucky = (0..200).filter(is_lucky).count();
    assert!(lucky < 10, "{lucky} of 200");
}

#[test]
fn a_failed_read_does_not_hide_that_a_replica_has_forgotten() {
    let mut cycle = [Some(vec![7.into()]), None, Some(vec![])].into_iter().cycle();
    let mut set = Answers(|invocation: &Invocation| match invocation.f.as_str() {
        "add" => Some(7.into()),
        _ => cycle.next().unwrap().map(Value::list),
    });
    let (mut add, setup) = (Some(Invocation::new("add").key("s").value(7)), Setup::clients(2));
    let main = simulate(&mut from_fn(move |_, _| add.take()), &setup, &mut set);
    let mut finale = construct("set", &[], &[NodeId(1)]).finale(recorded(&main).events());
    let events = simulate(&mut finale, &setup, &mut set);
    assert_ne!(events.last().unwrap().value, Value::list(vec![7.into()]));
}

#[test]
fn the_readers_of_a_feed_go_on_from_their_positions() {
    let mut feed = Answers(|invocation: &Invocation| match invocation.value.as_int() {
        Some(0) => Some(Value::list([Value::list([2.into(), 7.into()])])),
        Some(_) => Some(Value::list(vec![])),
        None => Some(Value::object([("event", Value::Int(7)), ("position", Value::Int(2))])),
    });
    let poll = |after| Invocation::new("poll").value(after).at(NodeId(1));
    // Another reader of the node polls last, and is not behind.
    let load = [Invocation::new("append"), poll(1), poll(2)];
    let (mut load, setup) = (load.into_iter(), Setup::clients(3));
    let main = simulate(&mut from_fn(move |_, _| load.next()), &setup, &mut feed);
    let mut finale = construct("feed", &[], &[NodeId(1)]).finale(recorded(&main).events());
    let events = simulate(&mut finale, &setup, &mut feed);
    assert_eq!(events[events.len() - 2].value, 1.into());
}

/// A feed of one event. Each consumer has nothing at first when it is asked for another position.
struct Seeks(std::collections::BTreeMap<Process, Value>);

impl System for Seeks {
    fn latency(&mut self, _: Process, _: &Invocation) -> u64 {
        1_000_000
    }

    fn complete(&mut self, client: Process, sent: &Invocation) -> Completion {
        let value = if sent.f.as_str() == "append" {
            Value::object([("event", Value::Int(7)), ("position", Value::Int(2))])
        } else {
            let is_ready = self.0.insert(client, sent.value.clone()) == Some(sent.value.clone());
            let is_before = sent.value.as_int() < Some(2);
            Value::list(Vec::from_iter((is_ready && is_before).then(|| Value::from([2, 7]))))
        };
        Completion { kind: EventType::Ok, value, error: None }
    }
}

#[test]
fn a_consumer_of_a_feed_is_asked_again_after_a_seek() {
    let mut load = [Invocation::new("append"), Invocation::new("poll").value(1)].into_iter();
    let (mut feed, setup) = (Seeks([].into()), Setup::clients(1));
    let mut load = from_fn(move |_, _| load.next().map(|it| it.at(NodeId(1))));
    let main = simulate(&mut load, &setup, &mut feed);
    let mut finale = construct("feed", &[], &[NodeId(1)]).finale(recorded(&main).events());
    let events = simulate(&mut finale, &setup, &mut Seeks([].into()));
    let found = events.iter().filter(|it| it.value.as_list().is_some_and(|it| !it.is_empty()));
    assert_eq!(found.count(), 2, "from the beginning, and from the position of the reader");
}

/// A log of three messages. A poll returns at most one, and the next four are empty.
struct SlowLog {
    next: std::collections::BTreeMap<Process, i64>,
    polls: u32,
}

impl System for SlowLog {
    fn latency(&mut self, _: Process, _: &Invocation) -> u64 {
        1_000_000
    }

    fn complete(&mut self, client: Process, sent: &Invocation) -> Completion {
        let next = self.next.entry(client).or_default();
        let mut value = sent.value.clone();
        if sent.f.as_str() == "poll" {
            self.polls += 1;
            let is_due = self.polls % 5 == 1 && *next < 3;
            let message = if is_due { format!("[{next},{next}]") } else { String::new() };
            value = Value::from_json(&format!(r#"[["poll",{{"a":[{message}]}}]]"#)).unwrap();
            *next += i64::from(is_due);
        }
        *next = sent.value.get("a").and_then(Value::as_int).unwrap_or(*next);
        Completion { kind: EventType::Ok, value, error: None }
    }
}

#[test]
fn a_log_is_read_again_from_the_offset_of_each_consumer() {
    read_again(r#"[["send","a",[0,0]],["send","a",[1,1]],["send","a",[2,2]]]"#);
    read_again(r#"[["send","a",[null,0]],["send","a",[null,1]],["send","a",[null,2]]]"#);
}

fn read_again(sends: &str) {
    let send = Invocation::new("send").value(Value::from_json(sends).unwrap());
    // The clients take turns, so one gets two messages, and the other gets one. Then both move on.
    let assign = |log: &str| std::iter::repeat_n(Invocation::new("assign").value([log]), 2);
    let polls = std::iter::repeat_n(Invocation::new("poll").at(NodeId(1)), 13);
    let load = [send].into_iter().chain(assign("a")).chain(polls).chain(assign("b"));
    let (mut load, setup) = (load, Setup::clients(2));
    let mut log = SlowLog { next: std::collections::BTreeMap::new(), polls: 0 };
    let main = simulate(&mut from_fn(move |_, _| load.next()), &setup, &mut log);
    let mut finale = construct("log", &[], &[NodeId(1)]).finale(recorded(&main).events());
    let events = simulate(&mut finale, &setup, &mut log);
    let polled = events.iter().flat_map(|event| quorate_workloads::log::messages(&event.value));
    assert_eq!(Vec::from_iter(polled.map(|message| message.offset)), [0, 1, 2, 2, 1, 2]);
}

/// A database that succeeds with the results of a function, and fails if there is none.
struct Answers<F>(F);

impl<F: FnMut(&Invocation) -> Option<Value>> System for Answers<F> {
    fn latency(&mut self, _: Process, _: &Invocation) -> u64 {
        1_000_000
    }

    fn complete(&mut self, _: Process, invocation: &Invocation) -> Completion {
        let result = (self.0)(invocation);
        let kind = if result.is_some() { EventType::Ok } else { EventType::Fail };
        Completion { kind, value: result.unwrap_or_default(), error: None }
    }
}

#[test]
fn every_written_key_is_read_in_the_end() {
    let keys = |events: &[Event]| {
        let steps = events.iter().filter_map(|event| event.value.as_list()).flatten();
        let named = steps.filter_map(|step| step.as_list()?.get(1)?.as_int());
        let own = events.iter().filter_map(|event| event.key.as_ref()?.as_int());
        named.chain(own).collect::<std::collections::BTreeSet<_>>()
    };
    for name in ["long-fork", "write-skew", "causal-reverse"] {
        let setup = Setup { operations_max: 600, ..Setup::clients(2) };
        let mut system = Answers(|sent: &Invocation| Some(sent.value.clone()));
        let mut workload = construct(name, &[], &[NodeId(1)]);
        let main = simulate(&mut *workload.main(), &setup, &mut system);
        let last = simulate(&mut workload.finale(recorded(&main).events()), &setup, &mut system);
        assert!(keys(&main).len() > 2 && keys(&main).is_subset(&keys(&last)), "{name}");
    }
}

#[test]
fn a_log_that_repeats_its_last_message_is_not_polled_forever() {
    let json = |text: &str| Value::from_json(text).unwrap();
    let mut log = Answers(|sent: &Invocation| match sent.f.as_str() {
        "poll" => Some(json(r#"[["poll",{"a":[[0,7]]}]]"#)),
        _ => Some(sent.value.clone()),
    });
    let setup = Setup { operations_max: 20, ..Setup::clients(1) };
    let mut send = Some(Invocation::new("send").value(json(r#"[["send","a",7]]"#)));
    let main = simulate(&mut from_fn(move |_, _| send.take()), &setup, &mut log);
    let mut finale = construct("log", &[], &[NodeId(1)]).finale(recorded(&main).events());
    assert_ne!(simulate(&mut finale, &setup, &mut log), []);
    assert_eq!(finale.unfinished(), None);
}

/// A cluster in which all requests to n2 time out.
struct Hangs;

impl System for Hangs {
    fn latency(&mut self, _: Process, invocation: &Invocation) -> u64 {
        if invocation.node == Some(NodeId(2)) { 10_000_000_000 } else { 1 }
    }

    fn complete(&mut self, _: Process, invocation: &Invocation) -> Completion {
        let kind = if invocation.node == Some(NodeId(2)) { EventType::Fail } else { EventType::Ok };
        Completion { kind, value: Value::Null, error: None }
    }
}

#[test]
fn a_node_that_hangs_does_not_delay_the_others() {
    let reads = (0..50).map(|key| Invocation::new("read").key(key));
    let mut finale = FinalPhase::at_each(&[NodeId(1), NodeId(2)], reads);
    let events = simulate(&mut finale, &Setup::clients(1), &mut Hangs);
    let count = |kind| events.iter().filter(|event| event.kind == kind).count();
    assert_eq!(count(EventType::Ok), 50);
    assert!(finale.is_over() && count(EventType::Fail) < 10);
}

#[test]
fn single_failures_do_not_hide_a_loss() {
    // The reads go to three nodes in turn. So if every third fails, one node never answers.
    for (one_in, is_finished) in [(7, true), (3, false)] {
        let (setup, echo) = (Setup::clients(1), |sent: &Invocation| Some(sent.value.clone()));
        let mut add = Some(Invocation::new("add").key("s").value(1));
        let main = simulate(&mut from_fn(move |_, _| add.take()), &setup, &mut Answers(echo));
        let nodes = [NodeId(1), NodeId(2), NodeId(3)];
        let mut finale = construct("set", &[], &nodes).finale(recorded(&main).events());
        let mut turns = (0..one_in).cycle();
        let empty = |_: &Invocation| (turns.next() != Some(0)).then_some(Value::Null);
        simulate(&mut finale, &setup, &mut Answers(empty));
        assert!(finale.is_over());
        assert_eq!(finale.unfinished().is_none(), is_finished, "{one_in}");
    }
}

#[test]
fn requests_are_repeated_across_an_outage() {
    let mut sent = 0..;
    let outage = |_: &Invocation| sent.next().filter(|n| !(200..220).contains(n)).map(Value::Int);
    let setup = Setup { operations_max: 400, ..Setup::clients(1) };
    let mut main = construct("once", &[], &[NodeId(1)]).main();
    let mut ends = simulate(&mut main, &setup, &mut Answers(outage));
    ends.retain(|event| event.kind != EventType::Invoke);
    let is_repeated = |event: &Event| ends[220..].iter().any(|later| later.key == event.key);
    assert!(ends[..150].iter().any(is_repeated) && ends[200..210].iter().any(is_repeated));
}

/// Returns the final phase of a workload with one client, after these operations have succeeded.
fn finale_after(
    workload: &str,
    mut main: impl Iterator<Item = Invocation> + Send,
    answer: impl FnMut(&Invocation) -> Option<Value>,
) -> Vec<Event> {
    let (setup, echo) = (Setup::clients(1), |sent: &Invocation| Some(sent.value.clone()));
    let main = simulate(&mut from_fn(move |_, _| main.next()), &setup, &mut Answers(echo));
    let mut finale = construct(workload, &[], &[NodeId(1)]).finale(recorded(&main).events());
    simulate(&mut finale, &setup, &mut Answers(answer))
}

#[test]
fn an_element_is_awaited_although_somebody_failed_to_remove_it() {
    let setup = Setup::clients(1);
    let mut ops = ["add", "remove"].into_iter().map(|f| Invocation::new(f).key("s").value(1));
    let only_adds = |sent: &Invocation| (sent.f.as_str() == "add").then(|| sent.value.clone());
    let main = simulate(&mut from_fn(move |_, _| ops.next()), &setup, &mut Answers(only_adds));
    let mut set = Lazy { elements: vec![1.into()], reads: 0, learns_at: 40 };
    let reads = simulate(
        &mut construct("set", &[], &[NodeId(1)]).finale(recorded(&main).events()),
        &setup,
        &mut set,
    );
    assert_eq!(reads.last().unwrap().value, [1].into());
}

/// Each request takes effect about 15 seconds after the one before it, and the last one never.
#[test]
fn a_backlog_is_awaited_while_it_shrinks() {
    let requests = (1..=5).map(|key| Invocation::new("request").key(key));
    let mut reads = [0; 6];
    let events = finale_after("once", requests, |sent| {
        let key = sent.key.as_ref()?.as_int()? as usize;
        reads[key] += 1;
        Some(Value::Int((key < 5 && reads[key] > 20 + 15 * key).into()))
    });
    assert_eq!(events.iter().filter(|event| event.value == Value::Int(1)).count(), 4);
    assert!((85..105).contains(&(events.last().unwrap().time.0 / 1_000_000_000)));
}

#[test]
fn a_view_is_awaited_while_it_advances() {
    let (setup, echo) = (Setup::clients(1), |sent: &Invocation| Some(sent.value.clone()));
    let appended = Value::from_json(r#"{"event":7,"position":50}"#).unwrap();
    let mut append = Some(Invocation::new("append").key("f0").value(appended));
    let main = simulate(&mut from_fn(move |_, _| append.take()), &setup, &mut Answers(echo));
    let mut workload = construct("feed", &["views=on".to_owned()], &[NodeId(1)]);
    let mut views = 0_i64;
    let slow = |sent: &Invocation| {
        views += i64::from(sent.f.as_str() == "view");
        Some(Value::from([views / 10, 0]))
    };
    simulate(&mut workload.finale(recorded(&main).events()), &setup, &mut Answers(slow));
    assert_eq!(views, 500);
}

/// One client needs longer than the recovery time to read all logs once.
#[test]
fn logs_are_polled_again_after_the_recovery_time() {
    let send = |log| Value::from_json(&format!(r#"[["send","{log}",[0,7]]]"#)).unwrap();
    let sends = (0..120).map(|log| Invocation::new("send").value(send(log)));
    let events = finale_after("log", sends, |_| Some(Value::Null));
    let count = |f: &str| events.iter().filter(|event| event.f.as_str() == f).count() / 2;
    assert!(count("assign") > 120);
    assert_eq!(count("poll"), 3 * count("assign"));
}

#[test]
fn a_watch_that_fails_is_repeated_at_its_node() {
    let watch = Invocation::new("watch").value(0).at(NodeId(1));
    let events = finale_after("watch", [watch].into_iter(), |_| None);
    assert!(events.len() > 10 && events.iter().all(|event| event.node.as_deref() == Some("n1")));
}
