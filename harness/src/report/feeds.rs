//! Plots the lag of views, and describes how readers missed an event of a feed. The positions of
//! feeds are plotted with those of logs, in [`super::offsets`].

use super::axis::{self, Frame};
use super::{ops, parts, text};
use crate::plan::nemesis::windows::Window;
use maud::{Html, html};
use quorate_checkers::checker;
use quorate_checkers::history::{History, OpView};
use quorate_checkers::invariants::feed::{Feed, Poll};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Anomaly;
use std::collections::BTreeMap;

/// The maximum number of polls listed that missed an event, or a message of a log.
pub(super) const MISSED_MAX: usize = 5;

/// Plots the longest lag in each slice of time; returns nothing if nobody read a view.
pub(super) fn lag(feeds: &[Feed<'_>], windows: &[Window], end: u64) -> Html {
    let frame = Frame { top: 18.0, height: 96.0, begin: 0, end };
    let mut slices: BTreeMap<u32, u64> = BTreeMap::new();
    for (view, lag) in feeds.iter().flat_map(|feed| feed.views.iter().zip(feed.lags())) {
        let longest = slices.entry((3.0 * frame.x(ops::start(&view.op))) as u32).or_default();
        *longest = lag.0.max(*longest);
    }
    let Some(longest) = slices.values().max() else { return html! {} };
    let top_ms = longest.div_ceil(1_000_000).max(1);
    let y = |lag: u64| frame.bottom() - lag as f64 / 1e6 / top_ms as f64 * frame.height;
    let bar = |(slice, lag)| axis::bar(f64::from(slice) / 3.0, y(0), y(lag));
    let bars: String = slices.into_iter().map(bar).collect();
    let bars = axis::stretched(&frame, &html! { path class="line kind0" d=(bars) {} });
    let levels = [(y(0), "0".into()), (frame.top, text::thousands(top_ms))];
    html! {
        figure {
            figcaption { "Lag of the view: how long an acknowledged event had been missing, in ms" }
            (frame.plot("Lag of the view over time", windows, &levels, &bars))
        }
    }
}

/// Describes in the order of time how an event was appended, and who passed its position.
pub(super) fn path(
    history: &History,
    feeds: &[Feed<'_>],
    anomaly: &Anomaly,
    windows: &[Window],
) -> Option<Html> {
    let subject = anomaly.evidence.subject.clone().filter(|_| anomaly.kind != "unexpected");
    let (key, event) = subject.filter(|_| anomaly.checker == checker::FEED.name)?;
    let (key, event) = (Value::from(key), event.as_i64()?);
    let feed = feeds.iter().find(|feed| *feed.key.unwrap_or(&Value::Null) == key)?;
    let seen: Vec<_> = feed.sightings.iter().filter(|seen| seen.event == event).collect();
    let position = seen.first()?.position;
    let mut involved = anomaly.ops.iter().filter_map(|index| history.op_at(*index));
    let append = involved.find(|op| op.f().as_str() == "append")?;
    let at_end = |op: &OpView<'_>, what: String| Some((ops::end(op)?, op.process(), what));
    let begins = format!("begins to append event {event}, which gets position {position}");
    let mut steps = vec![(ops::start(&append), append.process(), begins)];
    let outcome = append.output().map_or("gets no answer", |_| "learns that it has committed");
    steps.extend(at_end(&append, outcome.to_owned()));
    let lacks = |poll: &Poll<'_>| seen.iter().all(|it| it.op.position != poll.op.position);
    let passing = feed.polls.iter().filter(|poll| poll.after < position && position <= poll.last);
    let missed = passing.filter(|poll| lacks(poll));
    steps.extend(missed.take(MISSED_MAX).filter_map(|Poll { op, after, last }| {
        at_end(op, format!("reads from position {after} to {last}, without the event"))
    }));
    let faults =
        parts::active(history, windows, steps[0].0, steps.iter().map(|step| step.0).max()?);
    let found = seen.iter().find(|seen| seen.is_polled);
    steps.extend(found.and_then(|it| at_end(&it.op, format!("finds it at position {position}"))));
    steps.sort_by_key(|(time, ..)| *time);
    Some(html! {
        h4 { "What happened to this event" }
        ol {
            @for (time, client, what) in &steps {
                li { (ops::moment(history, *time)) ": client " (client) " " (what) }
            }
        }
        @for fault in faults { p.quiet { (fault) } }
    })
}
