//! Checks that the polls of a feed return every event once.
//!
//! A sweep over the positions keeps the polls that passed the current one. Each of them must have
//! returned the event there. The search for one that did not skips only polls that did, so its cost
//! is bounded by the size of the history.

use super::observations::{Append, Feed, Poll, Sighting};
use crate::FxMap;
use crate::final_phase::{at, final_replicas, is_final, node, replica};
use crate::findings::{Findings, when};
use crate::history::{EventType, History, KeyGroup, OpIndex, OpView};
use crate::value::Value;
use std::cmp::max_by_key;
use std::collections::{BTreeMap, BTreeSet};

/// The invocations of all appends, each with the last end up to it. An open transaction may hold
/// back every feed, even if it fails.
pub(super) struct OpenAppends(Vec<(OpIndex, u32)>);

impl OpenAppends {
    pub(super) fn of(history: &History) -> OpenAppends {
        let appends = history.ops().filter(|op| op.f().as_str() == "append");
        let ends = appends.scan(0, |last, op| {
            *last = op.end().map_or(u32::MAX, |end| end.0).max(*last);
            Some((op.invoke.index, *last))
        });
        OpenAppends(ends.collect())
    }

    /// Returns the invocation of the first append that had not ended at this event.
    fn first_at(&self, at: OpIndex) -> Option<OpIndex> {
        Some(self.0.get(self.0.partition_point(|(_, last)| *last < at.0))?.0)
    }
}

/// Checks a feed. Each of the `rounds` of a complete final phase has the event after which polls
/// count as reading the feed, and the one after which the feed no longer lags. The final phase of a
/// run waits for long polls and for `open` appends, so only those of other tools have them.
pub(super) fn check(
    feed: &Feed<'_>,
    rounds: impl Iterator<Item = (OpIndex, OpIndex)>,
    open: Option<&OpenAppends>,
    counts: impl Fn(&OpView<'_>) -> bool,
    findings: &mut Findings,
) {
    let missed = check_passed(feed, findings);
    check_origins(feed, findings);
    let ends = rounds.filter_map(|(begin, settled)| {
        let end =
            end_of_feed(feed, begin, &counts).filter(|poll| poll.op.invoke.index > settled)?;
        Some((Some(begin), Some(settled), (open.and_then(|_| sign_of_lag(feed, &end)), end)))
    });
    let ends: Vec<_> = ends.collect();
    let last_final = feed.polls.iter().rfind(|it| is_final(&it.op)).map(|it| it.op.invoke.index);
    let polled = feed.appends.iter().filter(|it| it.last_poll.is_some());
    let newest = polled.map(|it| it.op.invoke.index).max();
    let is_due = |it: &&Append<'_>| it.op.outcome == EventType::Ok && !missed.contains(&it.event);
    for Append { op, event, last_poll, .. } in feed.appends.iter().filter(is_due) {
        let acknowledged = op.end();
        let may_wait = |poll: &Poll<'_>| {
            let at = poll.op.invoke.index;
            let first = open?.first_at(last_final.unwrap_or(at).min(at))?;
            (last_poll.is_none() && Some(first).max(newest) < acknowledged).then_some(first)
        };
        let end = ends.iter().find(|it| *last_poll <= it.0 && acknowledged <= it.1);
        match end.map(|it| &it.2) {
            None if last_poll.is_some() => {}
            Some((Some(at), _)) => findings.undecided(|| {
                format!(
                    "the final polls lack event {event}, but may only have lagged behind the read \
                     at index {at}; begin them after all other reads have ended"
                )
            }),
            Some((_, poll)) if let Some(at) = may_wait(poll) => findings.undecided(|| {
                format!(
                    "the final polls lack event {event}, but the append at index {at} was still \
                     open; begin the final polls after all appends have ended"
                )
            }),
            Some((_, poll)) => findings.add("lost", [*op, poll.op], || {
                format!(
                    "Event {event} was acknowledged, but the feed ends without it.{} In the final \
                     phase, the feed was read from its beginning to its end at position {}.",
                    describe_append(op),
                    poll.last
                )
            }),
            None => findings.undecided(|| {
                format!(
                    "no poll returned event {event}, but no final phase has read the feed from \
                     position 0 after its append"
                )
            }),
        }
    }
}

/// Finds a read that shows that the poll `end` may only have lagged. It did not end earlier, and
/// returned an older event beyond it. Without the field `final?`, any progress at its node counts.
fn sign_of_lag(feed: &Feed<'_>, end: &Poll<'_>) -> Option<OpIndex> {
    let is_old = |it: &Append<'_>| it.op.output().is_some() && it.op.precedes(&end.op);
    let beyond = feed.sightings.iter().filter(|it| it.is_polled && it.position > end.after);
    let finds = beyond.filter(|it| feed.append(it.event).is_some_and(is_old)).map(|it| it.op);
    let polls = feed.polls.iter().filter(|it| end.after < it.after && it.after < it.last);
    let views = feed.views.iter().filter(|it| end.after < it.position);
    let further = polls.map(|it| it.op).chain(views.map(|it| it.op));
    let further = further.filter(|op| !is_final(&end.op) && node(op) == node(&end.op));
    Some(finds.chain(further).find(|op| !op.precedes(&end.op))?.invoke.index)
}

/// Notes a poll after `begin` that found nothing before the newest event that was acknowledged and
/// polled, unless a later poll passed that event. Its reader may lag, or may never get the event.
/// Also notes a replica that answered no poll after `finals`, where the final polls begin.
pub(super) fn check_stalled(
    feed: &Feed<'_>,
    group: &KeyGroup<'_>,
    [begin, finals, settled, mark]: [Option<OpIndex>; 4],
    findings: &mut Findings,
) {
    let (Some(begin), Some(newest)) = (begin, feed.newest(|it| it.is_polled)) else { return };
    let behind = feed.polls.iter().filter(|it| it.op.invoke.index > begin && it.after < newest);
    let ends = behind.clone().filter(|poll| poll.last == poll.after || poll.last >= newest);
    let due = final_replicas(group, "poll", [finals, settled, mark]);
    let mut last: BTreeMap<_, _> = ends.clone().map(|poll| (replica(&poll.op), poll)).collect();
    // A batch is an end, too, if its reader did not go on and its replica has not shown more.
    let next: BTreeSet<_> = behind.clone().map(|poll| (poll.op.process(), poll.after)).collect();
    for poll in behind.filter(|it| it.last < newest && !next.contains(&(it.op.process(), it.last)))
    {
        let known = last.entry(replica(&poll.op)).or_insert(poll);
        *known = max_by_key(*known, poll, |it| it.last);
    }
    let of_nodes = due.keys().filter_map(|it| last.get(it).copied());
    if let Some(poll) = of_nodes.chain(ends.rev().take(1)).find(|poll| poll.last < newest) {
        let (reader, last, place) = (poll.op.process(), poll.last, at(node(&poll.op)));
        let why = || format!("client {reader}{place} stayed at position {last} of {newest}");
        findings.undecided(why);
    }
    let late = feed.polls.iter().filter(|poll| Some(poll.op.invoke.index) > finals);
    let answered: BTreeSet<_> = late.map(|poll| replica(&poll.op)).collect();
    if let Some((_, at)) = due.iter().find(|(replica, _)| !answered.contains(replica)) {
        findings.undecided(|| format!("the final poll at event {at} got no answer"));
    }
}

/// Reports the events that a poll passed without returning them, and returns these events.
fn check_passed(feed: &Feed<'_>, findings: &mut Findings) -> BTreeSet<i64> {
    let moved = feed.polls.iter().enumerate().filter(|(_, poll)| poll.last > poll.after);
    let mut bounds: Vec<(i64, usize)> =
        moved.flat_map(|(number, poll)| [(poll.after, number), (poll.last, number)]).collect();
    bounds.sort_unstable();
    let mut bounds = bounds.into_iter().peekable();
    let (mut passing, mut missed) = (BTreeSet::new(), BTreeSet::new());
    for entry in feed.entries() {
        while let Some((_, poll)) = bounds.next_if(|(bound, _)| *bound < entry[0].position) {
            if !passing.remove(&poll) {
                passing.insert(poll);
            }
        }
        let lacks_it = |poll: &&Poll<'_>| {
            entry.binary_search_by_key(&poll.op.position, |seen| seen.op.position).is_err()
        };
        if let Some(last) = passing.iter().rev().map(|poll| &feed.polls[*poll]).find(lacks_it) {
            report_miss(feed, entry, last, findings);
            missed.insert(entry[0].event);
        }
    }
    missed
}

/// Reports an entry as skipped or lost. `poll` is the last one that missed it.
fn report_miss(feed: &Feed<'_>, entry: &[Sighting<'_>], poll: &Poll<'_>, findings: &mut Findings) {
    let Sighting { event, position, .. } = entry[0];
    let append = feed.append(event).map(|append| append.op);
    let later = entry.iter().find(|seen| seen.is_polled && !seen.op.precedes(&poll.op));
    let was_acknowledged =
        append.is_some_and(|op| op.outcome == EventType::Ok && op.precedes(&poll.op));
    let is_lost = was_acknowledged && later.is_none();
    let ops = append.into_iter().chain([poll.op, later.unwrap_or(&entry[0]).op]);
    let kind = if is_lost { "lost" } else { "feed-skip" };
    findings.add_about(kind, (feed.key, &Value::from(event)), ops, || {
        let reader = poll.op.process();
        let finding = if is_lost {
            format!("Event {event} was acknowledged, but is missing from position {position}.")
        } else {
            format!("Client {reader} skipped event {event} at position {position}.")
        };
        let found = later.map_or_default(|seen| {
            format!(" Client {} found it there{}.", seen.op.process(), when(seen.op.complete))
        });
        format!(
            "{finding}{} Client {reader} had moved from position {} to {}{}, without the event.\
             {found}",
            append.as_ref().map_or_default(describe_append),
            poll.after,
            poll.last,
            when(poll.op.complete)
        )
    });
}

/// Describes when an append drew its position and committed. Clients know only the interval.
fn describe_append(op: &OpView<'_>) -> String {
    let end = match op.outcome {
        EventType::Ok => format!("its commit was acknowledged{}", when(op.complete)),
        _ => "the outcome is unknown".to_owned(),
    };
    format!(" Client {} began to append it{}, and {end}.", op.process(), when(Some(op.invoke)))
}

/// Checks that each entry comes from an append, and no two from the same one.
fn check_origins(feed: &Feed<'_>, findings: &mut Findings) {
    let mut first: FxMap<i64, &Sighting<'_>> = FxMap::default();
    for entry in feed.entries() {
        let Sighting { event, position, op, .. } = entry[0];
        let append = feed.append(event).map(|append| append.op);
        if let Some(early) = entry.iter().find(|seen| append.is_none_or(|op| seen.op.precedes(&op)))
        {
            let attempt = append.or(feed.failed.get(&event).copied());
            let ops = attempt.into_iter().chain([early.op]);
            findings.add_about("unexpected", (feed.key, &event.into()), ops, || {
                let why = append.map_or("has failed or does not exist", |_| "had not begun");
                format!("A poll returned event {event}, but its append {why}.")
            });
        }
        let other = *first.entry(event).or_insert(&entry[0]);
        let repeated = entry.windows(2).find(|pair| pair[0].op.position == pair[1].op.position);
        let is_behind = |seen: &&Sighting<'_>| Some(position) <= seen.op.input().as_int();
        if other.position != position {
            findings.add("duplicate", append.into_iter().chain([other.op, op]), || {
                format!(
                    "Event {event} was appended once, but is at positions {} and {position}.{}",
                    other.position,
                    append.as_ref().map_or_default(describe_append)
                )
            });
        } else if let Some(pair) = repeated {
            findings.add("duplicate", [pair[0].op], || {
                format!("A poll returned event {event} at position {position} twice.")
            });
        } else if let Some(seen) = entry.iter().find(is_behind) {
            findings.add("duplicate", [seen.op], || {
                let after = seen.op.input();
                format!(
                    "A poll after position {after} returned event {event} at position {position}."
                )
            });
        }
    }
}

/// Returns the last poll that found nothing new, after the polls since `begin` had read the feed
/// from its beginning.
fn end_of_feed<'a>(
    feed: &Feed<'a>,
    begin: OpIndex,
    counts: impl Fn(&OpView<'_>) -> bool,
) -> Option<Poll<'a>> {
    let (mut reached, mut end) = (0, None);
    for poll in feed.polls.iter().filter(|poll| poll.op.invoke.index > begin) {
        if poll.after <= reached && reached < poll.last {
            (reached, end) = (poll.last, None);
        } else if poll.after == reached && counts(&poll.op) {
            end = Some(*poll);
        }
    }
    end
}
