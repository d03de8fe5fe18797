//! Feeds of events, as in outbox tables and event stores: a reader that continues after the last
//! position it has seen must get every event once.
//!
//! | operation | argument | result |
//! |---|---|---|
//! | `append` | `{"event":17,"stream":"s1","expected":3}` | `{"position":42,"version":4}` |
//! | `poll` | a position; 0 at first | the next events: `[[position,event,version],...]` |
//! | `view` | a position that the view must have reached | `[position,sum]` |
//!
//! The key is the feed. Events are unique numbers, so a view is their sum. Streams, versions and
//! the position in the result of an append are optional. Positions and versions are above 0.
//! Positions may have gaps, and events may share one. A poll has *passed* the positions after its
//! argument, up to the last one that it returned.
//!
//! | anomaly | meaning |
//! |---|---|
//! | `feed-skip` | a poll passed the position of an event without returning it |
//! | `lost` | the same after its acknowledgement, and no later poll has it; or the feed ends without it |
//! | `duplicate` | an event has two positions, or a poll returned it twice or went back to it |
//! | `unexpected` | a read has an event whose append had not begun; or a poll, one that failed |
//! | `version-twice` | two events of a stream have the same version |
//! | `version-gap` | a stream does not read 1, 2, 3, ..., or an append ignored its expected version |
//! | `wrong-fold` | a view is not the sum of the events up to its position |
//! | `stale-token` | a view has not reached the position that its reader required |
//!
//! Feeds and views may lag. So an event that is missing at the end of a feed is lost only if the
//! final phase of a run has waited for it. If one final reader got it, but a later one never did,
//! the verdict is unknown. The terms are those of Fowler, *Event Sourcing*, 2005.
//! The check takes O(n log n) for n operations and polled events.

mod deliveries;
mod folds;
mod observations;

pub use observations::{Feed, Poll, Sighting, View};

use crate::final_phase::{self, FINAL_PHASE, KeyPhase};
use crate::findings::Findings;
use crate::history::{History, OpIndex, OpView};
use crate::verdict::CheckerReport;

/// Returns whether the history is one of feeds: whether it appends an `event`.
pub fn is_feed(history: &History) -> bool {
    history.names().contains("append")
        && history.ops().any(|op| op.f().as_str() == "append" && op.input().get("event").is_some())
}

/// Returns what clients observed of each feed. The error describes the first operation that does
/// not have the form of the table above.
pub fn feeds(history: &History) -> Result<Vec<Feed<'_>>, String> {
    let keys = history.by_key();
    let feeds = keys.groups().map(|group| Feed::of(group.ops().map(|op| history.op(op.position))));
    feeds.collect()
}

/// Checks whether readers get every event once, and whether versions and views match the events.
pub fn check(history: &History) -> CheckerReport {
    let mut findings = Findings::new("feed");
    findings.need_real_time(history);
    findings.need_keys(&history.ops(), &["append"]);
    findings.need_empty_start(history);
    let (begin, mut polls) = (final_phase::complete(history), 0);
    let (final_phase, mark) = (begin.map(|event| event.index), final_phase::mark(history));
    let open = begin.filter(|_| !history.is_run()).map(|_| deliveries::OpenAppends::of(history));
    let count = |findings: &Findings| findings.figures.found.values().sum::<u64>();
    for group in history.by_key().groups() {
        let feed = match Feed::of(group.ops().map(|op| history.op(op.position))) {
            Ok(feed) => feed,
            Err(why) => return CheckerReport::unknown(why),
        };
        // The field `final?` holds for one feed, and may come again after further appends.
        let round = |over: Option<OpIndex>| match begin? {
            mark if mark.f().as_str() == FINAL_PHASE => Some(mark.index),
            _ => Some(OpIndex(KeyPhase::after(over, &group, begin).from?.0.saturating_sub(1))),
        };
        let last_poll = feed.polls.iter().map(|it| it.op.end()).max().flatten();
        let appends = || feed.appends.iter().map(|it| it.op);
        let appends = || appends().filter(|op| Some(op.invoke.index) < last_poll);
        let over = appends().filter_map(|op| op.end()).max();
        // A timeout does not divide a round that began while its append was open.
        let began = appends().map(|op| op.output().and(op.end()).unwrap_or(op.invoke.index)).max();
        let (first, last) = (round(began.min(over)), round(over));
        let rounds = [final_phase.zip(round(None)), final_phase.zip(last), first.zip(last)];
        let before = count(&findings);
        let due = [None, over].map(|over| KeyPhase::after(over, &group, begin).is_due(&group));
        let is_due = |op: &OpView<'_>| due.iter().all(|is_due| is_due(op));
        let rounds = rounds.into_iter().flatten();
        deliveries::check(&feed, rounds, open.as_ref(), is_due, &mut findings);
        let settled = feed.appends.iter().filter_map(|it| it.op.output().and(it.op.end())).max();
        let reads = round(None).or(mark).or(final_phase);
        let first = mark.min(reads).or(reads);
        deliveries::check_stalled(&feed, &group, [first, reads, settled, mark], &mut findings);
        folds::check(&feed, &group, [final_phase, settled, mark], &mut findings);
        polls += feed.polls.len();
        if count(&findings) > before && feed.may_have_cursor() {
            let why = "a poll without a position may have continued an earlier one; record as \
                       the value of each poll the position after which it reads";
            findings.give_up(why.to_owned());
        }
    }
    findings.report(polls, "no poll succeeded")
}
