//! Checks what is computed from the events of a feed: versions count them, and views add them up.
//!
//! Both depend on all earlier events. These are known up to the position that polls have passed
//! without a gap, and everywhere if each append that did not fail has a known position.

use super::observations::{Append, Feed, Sighting, View};
use crate::FxMap;
use crate::final_phase::{at, final_replicas, key_text, replica};
use crate::findings::Findings;
use crate::history::{KeyGroup, OpIndex, OpView};
use crate::value::Value;

/// Checks the versions and views of a feed, whose complete final phase begins at `final_phase`,
/// and has no acknowledged append after `settled`.
pub(super) fn check(
    feed: &Feed<'_>,
    group: &KeyGroup<'_>,
    [final_phase, settled, mark]: [Option<OpIndex>; 3],
    findings: &mut Findings,
) {
    let known = known_up_to(feed);
    let next = |it: &Append<'_>| it.expected.map(|version| version.saturating_add(1));
    let appended = feed.appends.iter().flat_map(|it| [(it.version, it.op), (next(it), it.op)]);
    let mut versions = appended.chain(feed.sightings.iter().map(|it| (it.version, it.op)));
    let unusual = versions.find(|(version, _)| matches!(version, Some(..=0)));
    check_unique_versions(feed, unusual.is_some(), findings);
    if let Some((_, op)) = unusual {
        let (f, index) = (op.f(), op.invoke.index);
        let advice = "number the events of a stream from 1, and expect a new stream at version 0";
        findings.undecided(|| format!("the {f} at index {index} has too low a version; {advice}"));
    } else {
        check_consecutive_versions(feed, known, findings);
    }
    check_views(feed, known, findings);
    // A view that never moves is the sum of its events too, but has hardly been tested.
    let is_final = |view: &&View<'_>| final_phase.is_some_and(|begin| begin < view.op.invoke.index);
    let views = || feed.views.iter().filter(is_final);
    // Each final replica must have all events, or else one of the views. But a run waits
    // only for the positions that were known when its final phase began.
    let is_run = group.history().is_run();
    let due = final_replicas(group, "view", [final_phase, settled, mark]).into_keys().map(Some);
    let due = due.filter(|_| final_phase.is_some());
    for place in due.chain(views().next().map(|_| None)) {
        let own = views().filter(|view| place.is_none_or(|it| it == replica(&view.op)));
        let newest = feed.newest(|seen| !seen.is_polled || seen.op.end() < final_phase || !is_run);
        let newest = newest.unwrap_or(0);
        match own.map(|view| view.position).max() {
            None => findings.undecided(|| "a final read of the view got no answer".to_owned()),
            Some(reached) if reached < newest => {
                let view = format!("the view{}", place.map_or_default(|(node, _)| at(node)));
                findings.undecided(|| format!("{view} stayed at position {reached} of {newest}"));
            }
            Some(_) => {}
        }
    }
}

/// Returns the position up to which all events are known.
fn known_up_to(feed: &Feed<'_>) -> i64 {
    let position = |append: &Append<'_>| append.op.output()?.get("position")?.as_int();
    if feed.appends.iter().all(|append| append.last_poll.is_some() || position(append).is_some()) {
        return i64::MAX;
    }
    let mut ranges: Vec<_> = feed.polls.iter().map(|poll| (poll.after, poll.last)).collect();
    ranges.sort_unstable();
    ranges.iter().fold(0, |end, (after, last)| if *after <= end { end.max(*last) } else { end })
}

/// If the numbering `is_unusual`, only positive versions in results count, and those of appends
/// and polls may be counted differently.
fn check_unique_versions(feed: &Feed<'_>, is_unusual: bool, findings: &mut Findings) {
    let has_result =
        |it: &&Append<'_>| it.op.output().and_then(|it| it.get("version")?.as_int()).is_some();
    let acknowledged = feed.appends.iter().filter(|it| !is_unusual || has_result(it));
    let acknowledged = acknowledged.filter_map(|it| Some((it, it.version?, &it.op)));
    let polled = feed.sightings.iter().filter(|seen| seen.is_polled);
    let polled = polled.filter_map(|it| {
        let append = feed.append(it.event)?;
        let expected = append.expected.filter(|_| !is_unusual && append.version.is_none());
        let required = expected.map(|it| it.saturating_add(1));
        Some((append, it.version.or(required)?, &it.op))
    });
    // The first event with each version, and whether a second one was reported.
    let mut owners: FxMap<_, (i64, &OpView<'_>, bool)> = FxMap::default();
    let positive = acknowledged.chain(polled).filter(|it| it.1 > 0);
    for (Append { event, stream, .. }, version, op) in positive {
        let key = (*stream, version, is_unusual.then(|| op.f()));
        let (other, witness, is_reported) = owners.entry(key).or_insert((*event, op, false));
        if other != event && !std::mem::replace(is_reported, true) {
            findings.add("version-twice", [**witness, *op], || {
                let stream = key_text(stream);
                format!(
                    "Events {other} and {event} both have version {version} of stream {stream}."
                )
            });
        }
    }
}

/// Reports the first wrong version of each stream, because the later ones follow from it.
fn check_consecutive_versions(feed: &Feed<'_>, known: i64, findings: &mut Findings) {
    let mut streams: FxMap<&Value, Vec<&[Sighting<'_>]>> = FxMap::default();
    // An event that nobody appended may belong to any stream.
    for (append, entry) in feed.entries().map_while(|it| Some((feed.append(it[0].event)?, it))) {
        streams.entry(append.stream).or_default().push(entry);
    }
    for (stream, entries) in &streams {
        let Some((seen, version, before)) = first_wrong_version(feed, entries, known) else {
            continue;
        };
        let previous = entries[..before].last().map(|entry| entry[0].op);
        let append = feed.append(seen.event).map(|append| append.op);
        findings.add("version-gap", previous.into_iter().chain(append).chain([seen.op]), || {
            let event = seen.event;
            let expected = feed.append(event).and_then(|it| it.expected);
            if let Some(expected) = expected.filter(|it| *it != version - 1) {
                return format!(
                    "Event {event} had to follow version {expected}, but has {version}."
                );
            }
            let name = if stream.is_null() { String::new() } else { format!(" {stream}") };
            format!(
                "Before the position of event {event}, the feed has {before} of the events of its \
                 stream{name}, but its append or a poll implies version {version}."
            )
        });
    }
}

/// Returns an event whose version is not its number in its stream, with that version and the number
/// of events before it. Events that share a position may be in any order.
fn first_wrong_version<'a>(
    feed: &Feed<'_>,
    stream: &[&[Sighting<'a>]],
    known: i64,
) -> Option<(Sighting<'a>, i64, usize)> {
    let mut before = 0;
    for together in stream.chunk_by(|a, b| a[0].position == b[0].position) {
        for seen in together.iter().copied().flatten() {
            let append = feed.append(seen.event)?;
            let required = append.expected.map(|expected| expected.saturating_add(1));
            let most =
                if seen.position <= known { (before + together.len()) as i64 } else { i64::MAX };
            let mut versions = [seen.version, append.version, required].into_iter().flatten();
            let wrong = versions.clone().find(|it| *it <= before as i64 || *it > most);
            let is_unexpected = |it: &i64| required.is_some_and(|own| own != *it);
            if let Some(version) = wrong.or_else(|| versions.find(is_unexpected)) {
                return Some((*seen, version, before));
            }
        }
        before += together.len();
    }
    None
}

fn check_views(feed: &Feed<'_>, known: i64, findings: &mut Findings) {
    // For each entry: the sum up to there, and the append in it that began last.
    let sums = feed.entries().scan((0, None::<&Append<'_>>), |(sum, latest), entry| {
        *sum += i128::from(entry[0].event);
        let appends = latest.iter().copied().chain(feed.append(entry[0].event));
        *latest = appends.max_by_key(|append| append.op.position);
        Some((&entry[0], *sum, *latest))
    });
    let sums: Vec<_> = sums.take_while(|_| !feed.views.is_empty()).collect();
    for View { op, position, token, sum } in &feed.views {
        if position < token {
            findings.add("stale-token", [*op], || {
                format!(
                    "Client {} required the view at position {token} or later, but got it at \
                     position {position}.",
                    op.process()
                )
            });
        }
        let last = sums[..sums.partition_point(|(seen, ..)| seen.position <= *position)].last();
        let expected = last.map_or(0, |(_, sum, _)| *sum);
        if i128::from(*sum) == expected {
            if let Some(late) = last.and_then(|it| it.2).filter(|late| op.precedes(&late.op)) {
                findings.add("unexpected", [*op, late.op], || {
                    format!("A view counts event {}, but its append had not begun.", late.event)
                });
            }
            continue;
        }
        if *position > known {
            findings.undecided(|| {
                format!("a view is at position {position}, but the feed was read only to {known}")
            });
            continue;
        }
        // With the right sum, a smaller history cannot fail only because it lacks events.
        let subject = Value::list([Value::Int(*position), Value::integer(expected)]);
        let ops = last.map(|(seen, ..)| seen.op).into_iter().chain([*op]);
        findings.add_about("wrong-fold", (feed.key, &subject), ops, || {
            format!(
                "The view at position {position} is {sum}, but the events up to there add up to \
                 {expected}."
            )
        });
    }
}
