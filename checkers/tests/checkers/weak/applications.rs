//! Compares the checkers of feeds and of exactly-once effects with their definitions, and shows
//! the smallest history of each anomaly.

use super::invariants::{agree, done, int};
use super::overlap::{Operation, history, interval, shape};
use quorate_checkers::history::{EventType, History, OpView, jsonl};
use quorate_checkers::invariants::{self, feed};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

fn json(text: &str) -> Value {
    Value::from_json(text).unwrap()
}

fn numbers(list: &Value) -> Vec<i64> {
    list.as_list().unwrap().iter().map(|number| number.as_int().unwrap()).collect()
}

fn field(value: &Value, name: &str) -> Option<i64> {
    value.get(name)?.as_int()
}

fn is_before(a: &OpView<'_>, b: &OpView<'_>) -> bool {
    interval(a).1 < interval(b).0
}

/// Returns whether an event is in the final phase.
fn is_final(history: &History, index: u32) -> bool {
    history.nemesis().any(|mark| mark.index.0 < index)
}

/// Groups operations by their nodes. Those without a node form one group.
fn by_node<'a>(ops: impl IntoIterator<Item = OpView<'a>>) -> Vec<Vec<OpView<'a>>> {
    let mut nodes: BTreeMap<_, Vec<_>> = BTreeMap::new();
    ops.into_iter().for_each(|op| nodes.entry(op.invoke.node()).or_default().push(op));
    nodes.into_values().collect()
}

fn verdict(is_violated: bool, is_open: bool) -> Valid {
    match (is_violated, is_open) {
        (true, _) => Valid::False,
        (false, true) => Valid::Unknown,
        (false, false) => Valid::True,
    }
}

/// Returns a history of a feed with two streams, in which a few numbers are off by one. Positions
/// have gaps, or are shared. Polls begin anywhere.
fn random_feed(rng: &mut ChaCha8Rng) -> History {
    let (appended, stride, shape) = (Cell::new(0), rng.random_range(1..=4), shape(rng));
    let position = |event: i64| (event * stride + 1) / 2;
    let near = |rng: &mut ChaCha8Rng, right: i64| match rng.random_range(0..60) {
        0 => right + 1,
        1 => (right - 1).max(1),
        _ => right,
    };
    let draw = |rng: &mut ChaCha8Rng, healed| match rng.random_range(i32::from(healed) * 2..6) {
        0..=2 => {
            let event = appended.replace(appended.get() + 1) + 1;
            let expected = Value::from(rng.random_bool(0.3).then(|| near(rng, (event - 1) / 2)));
            let stream = event % 2;
            let value = format!(r#"{{"event":{event},"stream":{stream},"expected":{expected}}}"#);
            ("append", None, json(&value))
        }
        3 | 4 => ("poll", None, int(position(rng.random_range(-2..=appended.get()).max(0)))),
        _ => ("view", None, int(near(rng, 0))),
    };
    history(rng, shape, draw, |rng, (f, _, argument): &Operation, _| {
        let visible = near(rng, appended.get()) - i64::from(rng.random_bool(0.2));
        if let Some(event) = field(argument, "event") {
            let [position, version] = [position(event), (event + 1) / 2]
                .map(|right| Value::from(rng.random_bool(0.7).then(|| near(rng, right))));
            return json(&format!(r#"{{"position":{position},"version":{version}}}"#));
        }
        if *f == "view" {
            return [position(visible.max(0)), near(rng, (1..=visible).sum())].into();
        }
        let mut entries = Vec::new();
        for event in (1..=visible).filter(|event| Some(position(*event)) > argument.as_int()) {
            let entry = [position(event), event, (event + 1) / 2].map(|right| near(rng, right));
            let copies = usize::from(rng.random_bool(0.95)) + usize::from(rng.random_bool(0.01));
            entries.extend(vec![entry; copies]);
        }
        entries.into()
    })
}

fn event(append: &OpView<'_>) -> i64 {
    field(append.input(), "event").unwrap()
}

fn entries(poll: &OpView<'_>) -> Vec<Vec<i64>> {
    poll.output().unwrap().as_list().unwrap().iter().map(numbers).collect()
}

fn after(read: &OpView<'_>) -> i64 {
    read.input().as_int().unwrap()
}

fn passes(poll: &OpView<'_>, position: i64) -> bool {
    after(poll) < position && entries(poll).iter().any(|entry| entry[0] >= position)
}

/// Checks a feed by comparing everything with everything.
fn feed_by_definition(history: &History) -> Valid {
    let is_append = |op: &OpView<'_>| op.f().as_str() == "append" && op.outcome != EventType::Fail;
    let appends: Vec<_> = history.ops().filter(is_append).collect();
    let polls = done(history, "poll");
    let polled: Vec<Vec<i64>> = polls.iter().flat_map(entries).collect();
    let claim = |op: &OpView<'_>, name| Some((field(op.output()?, name)?, event(op)));
    let mut feed: BTreeSet<_> = appends.iter().filter_map(|op| claim(op, "position")).collect();
    feed.extend(polled.iter().map(|entry| (entry[0], entry[1])));
    let is_placed = |op: &OpView<'_>| feed.iter().any(|(_, placed)| *placed == event(op));
    let is_known = |end| {
        appends.iter().all(is_placed) || (1..=end).all(|at| polls.iter().any(|op| passes(op, at)))
    };
    let required = |op: &OpView<'_>| Some((field(op.input(), "expected")? + 1, event(op)));
    let version = |op: &OpView<'_>| claim(op, "version").or(op.output().and(required(op)));
    let mut versions: Vec<_> = appends.iter().filter_map(version).collect();
    versions.extend(polled.iter().map(|entry| (entry[2], entry[1])));
    let clash =
        |(v, a): &(i64, i64)| versions.iter().any(|(w, b)| (v, a % 2) == (w, b % 2) && a != b);
    let (mut is_violated, mut is_open) = (versions.iter().any(clash), polls.is_empty());
    versions.extend(appends.iter().filter_map(required));
    for &(at, placed) in &feed {
        is_violated |= feed.iter().any(|other| other.1 == placed && other.0 != at);
        for poll in &polls {
            let copies = entries(poll).iter().filter(|entry| entry[..2] == [at, placed]).count();
            let has_cause = appends.iter().any(|op| event(op) == placed && !is_before(poll, op));
            let allowed = usize::from(has_cause && after(poll) < at);
            is_violated |= copies > allowed || copies == 0 && passes(poll, at);
        }
        let count = |end| feed.iter().filter(|it| it.1 % 2 == placed % 2 && it.0 <= end).count();
        for version in versions.iter().filter(|it| it.1 == placed).map(|it| it.0 as usize) {
            is_violated |= version <= count(at - 1) || version > count(at) && is_known(at);
            is_violated |= appends
                .iter()
                .filter_map(required)
                .any(|it| it.1 == placed && it.0 as usize != version);
        }
    }
    for view in done(history, "view") {
        let [at, sum] = numbers(view.output().unwrap())[..] else { unreachable!() };
        let is_wrong = sum != feed.iter().filter(|it| it.0 <= at).map(|it| it.1).sum::<i64>();
        is_violated |= at < after(&view) || is_wrong && is_known(at);
        let is_early = |op: &OpView<'_>| {
            is_before(&view, op) && feed.iter().any(|it| it.0 <= at && it.1 == event(op))
        };
        is_violated |= !is_wrong && appends.iter().any(is_early);
        is_open |= is_wrong;
    }
    verdict(is_violated, is_open).and(end_by_definition(history))
}

/// Checks that the polls and views of the final phase have all acknowledged events, at each node.
fn end_by_definition(history: &History) -> Valid {
    let finals = |f| done(history, f).into_iter().filter(|op| is_final(history, interval(op).0));
    let (mut read, mut end) = (0, None);
    for poll in finals("poll") {
        end = Some(poll).filter(|poll| after(poll) == read).or(end);
        while passes(&poll, read + 1) {
            (read, end) = (read + 1, None);
        }
    }
    let reached = |views: &Vec<OpView<'_>>| {
        views.iter().map(|view| numbers(view.output().unwrap())[0]).max().unwrap()
    };
    let viewed = by_node(finals("view")).iter().map(reached).min();
    let acknowledged: Vec<i64> = done(history, "append").iter().map(event).collect();
    let polled: Vec<Vec<i64>> = done(history, "poll").iter().flat_map(entries).collect();
    let newest = polled.iter().filter(|it| acknowledged.contains(&it[1])).map(|it| it[0]).max();
    let newest = newest.unwrap_or(0);
    let all: Vec<_> = finals("poll").collect();
    let has_stalled = by_node(all.clone()).iter().any(|polls| stays_behind(polls, &all, newest));
    let is_silent = |f| {
        let asked = history.ops().filter(|op| is_final(history, interval(op).0));
        let asked = asked.filter(|op| op.f().as_str() == f && op.invoke.node().is_some());
        by_node(asked).iter().any(|own| own.iter().all(|op| op.output().is_none()))
    };
    let is_silent = newest > 0 && is_silent("poll") || is_silent("view");
    let (mut is_violated, mut is_open) = (false, has_stalled || is_silent);
    for op in done(history, "append") {
        let has_it = |poll| entries(&poll).iter().any(|entry| entry[1] == event(&op));
        let is_missing = !is_final(history, interval(&op).1) && !finals("poll").any(has_it);
        if let Some(end) = end.filter(|_| is_missing) {
            // A long poll may have found the event after the last final poll had missed it.
            let mut finds = done(history, "poll").into_iter().filter(|poll| has_it(*poll));
            is_violated |= finds.all(|poll| is_before(&poll, &end)) && !has_lagged(history, &end);
            is_open = true;
        }
        is_open |= !done(history, "poll").into_iter().any(has_it);
        is_open |=
            viewed.is_some() && viewed < field(op.output().unwrap(), "position").max(Some(newest));
    }
    verdict(is_violated, is_open)
}

/// Checks whether another reader got further than the poll `end`, meanwhile or later: at its node,
/// or anywhere with an event that had been acknowledged.
fn has_lagged(history: &History, end: &OpView<'_>) -> bool {
    let old = done(history, "append").into_iter().filter(|op| is_before(op, end));
    let old: Vec<i64> = old.map(|op| event(&op)).collect();
    let is_there = |op: &OpView<'_>| op.invoke.node() == end.invoke.node();
    let later = |f| done(history, f).into_iter().filter(|op| !is_before(op, end));
    later("view").any(|op| is_there(&op) && numbers(op.output().unwrap())[0] > after(end))
        || later("poll").any(|op| {
            is_there(&op) && after(&op) > after(end) && passes(&op, after(&op) + 1)
                || entries(&op).iter().any(|it| it[0] > after(end) && old.contains(&it[1]))
        })
}

/// Checks whether the final polls of a node ended before the `newest` event: one was empty and no
/// later one passed that event, or none did and a reader of a named node went no further.
fn stays_behind(polls: &[OpView<'_>], all: &[OpView<'_>], newest: i64) -> bool {
    polls.iter().filter(|poll| after(poll) < newest).any(|poll| {
        let mut passing = polls.iter().filter(|other| passes(other, newest));
        let Some(last) = entries(poll).iter().map(|entry| entry[0]).max() else {
            return passing.all(|other| interval(other) < interval(poll));
        };
        let goes_on =
            all.iter().any(|next| (next.process(), after(next)) == (poll.process(), last));
        poll.invoke.node().is_some() && passing.next().is_none() && !goes_on
    })
}

#[test]
fn feeds_agree_with_their_definition() {
    agree(feed::check, random_feed, feed_by_definition);
}

fn random_requests(rng: &mut ChaCha8Rng) -> History {
    let draw = |rng: &mut ChaCha8Rng, healed| {
        let f =
            if rng.random_bool(if healed { 0.1 } else { 0.85 }) { "request" } else { "effects" };
        (f, Some(int(rng.random_range(0..2))), Value::Null)
    };
    let shape = shape(rng);
    history(rng, shape, draw, |rng, _, _| {
        int(if rng.random_bool(0.85) { 1 } else { rng.random_range(0..3) })
    })
}

/// Checks whether each of these reads that no other follows finds no effect.
fn ends_without_effect(reads: &[OpView<'_>]) -> bool {
    let mut last = reads.iter().filter(|read| !reads.iter().any(|op| is_before(read, op)));
    last.all(|read| read.output() == Some(&int(0)))
}

fn once_by_definition(history: &History) -> Valid {
    let (mut is_violated, mut is_open, mut is_repeated) = (false, false, false);
    for key in [int(0), int(1)] {
        let ops = history.ops().filter(|op| op.key() == Some(&key));
        let (sent, mut reads): (Vec<_>, Vec<_>) = ops.partition(|op| op.f().as_str() == "request");
        let mut asked = reads.clone();
        reads.retain(|read| read.outcome == EventType::Ok);
        is_repeated |= sent.len() > 1;
        let mut retries = sent.iter().filter(|op| op.outcome != EventType::Fail).skip(1);
        is_open |= retries.any(|op| !reads.iter().any(|read| interval(op).0 < interval(read).0));
        for read in &reads {
            let may = sent.iter().any(|op| op.outcome != EventType::Fail && !is_before(read, op));
            is_violated |= read.output() > Some(&int(may.into()));
        }
        let is_missing = ends_without_effect(&reads);
        let answered = reads.clone();
        let answers: BTreeSet<_> = sent.iter().filter_map(OpView::output).collect();
        asked.retain(|read| sent.iter().all(|op| op.output().is_none() || is_before(op, read)));
        reads.retain(|read| asked.iter().any(|it| it.position == read.position));
        if !answers.is_empty() {
            let has_waited = |read: &OpView<'_>| is_final(history, interval(read).0);
            is_violated |= answers.len() > 1 || is_missing && reads.iter().any(has_waited);
            is_open |= is_missing || reads.is_empty();
            for node in asked.into_iter().filter(has_waited).filter_map(|op| op.invoke.node()) {
                let is_own = |op: &OpView<'_>| op.invoke.node() == Some(node);
                let own: Vec<_> = answered.iter().copied().filter(is_own).collect();
                is_open |= !reads.iter().any(is_own) || ends_without_effect(&own);
            }
        }
    }
    verdict(is_violated, is_open || !is_repeated)
}

#[test]
fn effects_agree_with_their_definition() {
    agree(invariants::exactly_once, random_requests, once_by_definition);
}

/// Builds a history from operations `f argument result` that do not overlap. `final` begins the
/// final phase, and `+17@4` appends event 17 at position 4.
fn sequential(operations: &str) -> History {
    let mut lines = Vec::new();
    for operation in operations.split("; ") {
        let operation = match operation[1..].split_once('@') {
            Some((event, at)) => format!(r#"append {{"event":{event}}} {{"position":{at}}}"#),
            None => operation.to_owned(),
        };
        let events = match operation.split(' ').collect::<Vec<_>>()[..] {
            [f, argument, result] => vec![("0", "invoke", f, argument), ("0", "ok", f, result)],
            _ => vec![("\"nemesis\"", "info", "final-phase", "null")],
        };
        for (process, kind, f, value) in events {
            let time = lines.len();
            lines.push(format!(
                r#"{{"time":{time},"process":{process},"type":"{kind}","f":"{f}","value":{value}}}"#
            ));
        }
    }
    jsonl::read(lines.join("\n").as_bytes(), "test").unwrap()
}

#[test]
fn each_anomaly_has_its_name() {
    for (operations, expected) in [
        ("+7@2; +8@5; poll 0 [[2,7,1],[5,8,2]]; view 2 [4,7]", "True"),
        ("+7@2; poll 0 [[2,7]]; +8@1", "False feed-skip"),
        ("+7@2; poll 0 [[2,7]]; +8@2", "False feed-skip"),
        ("+7@1; +8@2; poll 0 [[2,8]]; poll 0 [[1,7]]", "False feed-skip"),
        ("+7@1; +8@2; poll 0 [[1,7]]; poll 0 [[2,8]]", "False lost"),
        ("+7@1; poll 0 []", "Unknown"),
        ("+7@1; final; poll 0 []", "False lost"),
        ("+7@1; poll 0 [[1,7]]; final; poll 0 []", "False lost"),
        ("+7@1; final; view 0 [0,0]; poll 0 [[1,7]]", "Unknown"),
        ("+7@1; poll 0 [[1,7],[2,7]]", "False duplicate"),
        ("+7@1; poll 0 [[1,7]]; poll 1 [[1,7]]", "False duplicate"),
        ("poll 0 [[1,7]]; +7@1", "False unexpected"),
        ("+7@1; +8@2; poll 0 [[1,7,1],[2,8,3]]", "False version-gap"),
        ("+7@1; +8@1; poll 0 [[1,7,1],[1,8,1]]", "False version-twice"),
        ("+7@1; +8@2; view 0 [2,8]", "False wrong-fold"),
        ("+7@1; view 1 [0,0]", "False stale-token"),
        ("+7@1; +7@2; poll 0 [[1,7],[2,7]]", "Unknown"),
        ("+7@1; poll 0 [7]", "Unknown"),
        ("request 5 1; request 5 1; effects null 1", "True"),
        ("request 5 1; effects null 1", "Unknown"),
        ("request 5 1; request 6 2; effects null 2", "Unknown"),
        ("request 5 1; request 5 1; effects null [1]", "Unknown"),
        ("request 5 1; request 5 2; effects null 2", "False duplicate-effect"),
        ("request 5 1; request 5 2; effects null 1", "False different-answers"),
        ("request 5 1; final; effects null 0", "False lost-effect"),
        ("effects null 1", "False unexpected-effect"),
    ] {
        let history = sequential(operations);
        let check = if feed::is_feed(&history) { feed::check } else { invariants::exactly_once };
        let report = check(&history);
        let mut found = vec![format!("{:?}", report.valid)];
        found.extend(report.anomalies.into_iter().map(|anomaly| anomaly.kind));
        assert_eq!(found.join(" "), expected, "{operations}");
    }
}

#[test]
fn a_view_lags_since_the_oldest_event_that_it_lacks() {
    let history = sequential("view 0 [0,0]; +7@1; +8@2; view 0 [0,0]; view 0 [1,7]; view 0 [2,15]");
    let lags = feed::feeds(&history).unwrap()[0].lags();
    assert_eq!(lags.iter().map(|lag| lag.0).collect::<Vec<_>>(), [0, 3, 3, 0]);
}
