//! Plots how far logs like Kafka's and feeds were written and read over time, and describes what
//! happened to lost messages.

use super::axis::{self, Frame};
use super::{feeds, ops, parts, text};
use crate::plan::nemesis::windows::Window;
use maud::{Html, html};
use quorate_checkers::checker;
use quorate_checkers::history::{EventType, History, OpView, Process};
use quorate_checkers::invariants::feed::Feed;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Anomaly;
use quorate_workloads::log::{self, Message};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The maximum number of logs in the plot; the longest ones are shown.
const LOGS_MAX: usize = 4;
/// The maximum number of readers in the plot; the busiest ones are shown.
const READERS_MAX: usize = 6;
const PANEL: f64 = 96.0;
const GAP: f64 = 24.0;
/// The width of a slice of time in percent. Each slice has a single mark, from its lowest to its
/// highest offset.
const SLICE: f64 = 0.35;

/// The lowest and the highest offset in each slice of time.
type Reach = BTreeMap<u32, (i64, i64)>;

/// The offsets of one log.
#[derive(Default)]
struct Log {
    sent: Reach,
    read: BTreeMap<Process, Reach>,
    /// The number of acknowledged messages.
    count: u64,
    /// The highest offset.
    end: i64,
}

/// Plots all logs; returns nothing if there are none.
pub(super) fn figure(history: &History, feeds: &[Feed<'_>], windows: &[Window], end: u64) -> Html {
    let frame =
        |at: usize| Frame { top: 18.0 + at as f64 * (PANEL + GAP), height: PANEL, begin: 0, end };
    let [title, noun, item] = if feeds.is_empty() {
        ["Offsets", "log", "message"]
    } else {
        ["Positions", "feed", "event"]
    };
    let logs = logs(history, feeds, &frame(0));
    let mut shown: Vec<(&Value, &Log)> = logs.iter().map(|(key, log)| (*key, log)).collect();
    shown.sort_by_key(|(_, log)| Reverse(log.count));
    shown.truncate(LOGS_MAX);
    let readers = readers(&shown);
    let name = |(at, process)| (format!("kind{at}"), format!("client {process}"));
    let names = [("ok".to_owned(), "acknowledged".to_owned())];
    let names: Vec<_> = names.into_iter().chain(readers.iter().enumerate().map(name)).collect();
    html! {
        @if let Some(last) = shown.len().checked_sub(1) {
            figure {
                figcaption { (title) ": how far each " (noun) " was written and read" (parts::key(names)) }
                @if logs.len() > shown.len() {
                    p.quiet { "The longest " (shown.len()) " of " (logs.len()) " " (noun) "s." }
                }
                @let label = format!("{title} of the {item}s that were sent and polled over time");
                (axis::plot(&frame(last), &label, &html! {
                    @for (at, (key, log)) in shown.iter().enumerate() {
                        (panel(&frame(at), (key, log), [noun, item], &readers, windows))
                    }
                    (frame(last).times())
                }))
            }
        }
        (feeds::lag(feeds, windows, end))
    }
}

fn logs<'a>(history: &'a History, feeds: &[Feed<'a>], frame: &Frame) -> BTreeMap<&'a Value, Log> {
    let mut logs: BTreeMap<&Value, Log> = BTreeMap::new();
    let mut mark = |op: &OpView<'_>, key: &'a Value, offset: i64, is_sent: bool| {
        let log = logs.entry(key).or_default();
        log.end = log.end.max(offset);
        log.count += u64::from(is_sent);
        let reach = if is_sent { &mut log.sent } else { log.read.entry(op.process()).or_default() };
        let slice = (frame.x(ops::end(op).unwrap_or(0)) / SLICE) as u32;
        let (low, high) = reach.entry(slice).or_insert((offset, offset));
        (*low, *high) = (offset.min(*low), offset.max(*high));
    };
    for op in history.ops() {
        for Message { key, offset, is_sent, .. } in result(&op).into_iter().flat_map(log::messages)
        {
            mark(&op, key, offset, is_sent);
        }
    }
    for seen in feeds.iter().flat_map(|feed| &feed.sightings) {
        mark(&seen.op, seen.op.key().unwrap_or(&Value::Null), seen.position, !seen.is_polled);
    }
    // Appends need not return their position, so polled events count too.
    for feed in feeds {
        let count = feed.sightings.chunk_by(|a, b| a.event == b.event).count() as u64;
        logs.entry(feed.key.unwrap_or(&Value::Null)).and_modify(|log| log.count = count);
    }
    logs
}

/// Returns the result of an operation on logs.
fn result<'a>(op: &OpView<'a>) -> Option<&'a Value> {
    op.output().filter(|_| ["send", "poll", "txn"].contains(&op.f().as_str()))
}

fn readers(shown: &[(&Value, &Log)]) -> Vec<Process> {
    let mut busy: BTreeMap<Process, usize> = BTreeMap::new();
    for (process, reach) in shown.iter().flat_map(|(_, log)| &log.read) {
        *busy.entry(*process).or_default() += reach.len();
    }
    let mut readers: Vec<Process> = busy.keys().copied().collect();
    readers.sort_by_key(|process| Reverse(busy[process]));
    readers.truncate(READERS_MAX);
    readers
}

fn panel(
    frame: &Frame,
    (key, log): (&Value, &Log),
    [noun, item]: [&str; 2],
    readers: &[Process],
    windows: &[Window],
) -> Html {
    let items = text::count(log.count as usize, item);
    let clients = text::count(log.read.len(), "client");
    let title = format!("{noun} {}: {items}, read by {clients}", text::label(&text::plain(key)));
    let top = log.end.max(1);
    let y = |offset: i64| frame.bottom() - offset as f64 / top as f64 * frame.height;
    let bar = |(slice, (low, high)): (&u32, &(i64, i64))| {
        axis::bar(f64::from(*slice) * SLICE, y(*low), y(*high))
    };
    let line = |reach: &Reach| reach.iter().map(bar).collect::<String>();
    html! {
        (frame.bands(windows))
        (axis::grid(&[(y(0), "0".into()), (y(top), text::thousands(top.unsigned_abs()))]))
        (axis::heading(frame, &title))
        (axis::stretched(frame, &html! {
            path class="line ok" d=(line(&log.sent)) { title { "acknowledged" } }
            @for (at, process) in readers.iter().enumerate() {
                @if let Some(reach) = log.read.get(process) {
                    path class={ "line kind" (at) } d=(line(reach)) { title { "client " (process) } }
                }
            }
        }))
    }
}

/// A poll that returned a message, or read past its offset without returning it.
struct Poll<'a> {
    op: OpView<'a>,
    first: i64,
    last: i64,
    /// Whether it returned the message.
    has_it: bool,
}

/// The log and the value of a lost message, and its offset if the database returned one.
type LostMessage<'a> = (&'a Value, &'a Value, Option<i64>);

/// Describes what happened to a lost message, from the client that sent it to those that missed
/// it.
pub(super) fn path(history: &History, anomaly: &Anomaly, windows: &[Window]) -> Option<Html> {
    let (send, message @ (key, value, offset)) = lost(history, anomaly)?;
    let when = |op: &OpView<'_>| ops::end(op).unwrap_or(ops::start(op));
    let client_at_end =
        |op: &OpView<'_>| html! { (ops::moment(history, when(op))) ": client " (op.process()) };
    let node = |op: &OpView<'_>| {
        op.invoke.node().map_or_default(|node| format!(" at {}", text::label(node)))
    };
    let log = text::label(&text::plain(key));
    let (got, missed): (Vec<_>, Vec<_>) =
        polls(history, &send, message).into_iter().partition(|reading| reading.has_it);
    // For `unseen`, this operation read the log to its end without finding the message.
    let last = anomaly.ops.last().and_then(|index| history.op_at(*index));
    let last = last.filter(|_| anomaly.kind == "unseen");
    let until = missed.first().map(|reading| &reading.op).or(last.as_ref()).map_or(0, when);
    Some(html! {
        h4 { "What happened to this message" }
        ol {
            li {
                (ops::moment(history, ops::start(&send))) ": client " (send.process()) " sends "
                (text::label(&text::plain(value))) " to log " (log) (node(&send))
            }
            li {
                (ops::moment(history, when(&send))) ": it is acknowledged"
                @if let Some(offset) = offset { ", at offset " (offset) }
            }
            @if let Some(Poll { op, .. }) = got.first() {
                li {
                    (client_at_end(op)) " polls it" (node(op))
                    @if got.len() > 1 { ", the first of " (text::count(got.len(), "poll")) }
                }
            }
            @for fault in parts::active(history, windows, when(&send), until) { li { (fault) } }
            @for Poll { op, first, last, .. } in missed.iter().take(feeds::MISSED_MAX) {
                li {
                    (client_at_end(op)) " polls log " (log)
                    (node(op)) " and gets the offsets " (first) " to " (last) ", without it"
                }
            }
            @if let Some(more @ 1..) = missed.len().checked_sub(feeds::MISSED_MAX) {
                li { "the same happens in " (text::count(more, "other poll")) }
            }
            @if let Some(op) = &last {
                li {
                    (client_at_end(op)) " has read log " (log)
                    " from the beginning to the end, without it"
                }
            }
        }
    })
}

/// Returns the lost message of an anomaly, and the operation that sent it.
fn lost<'a>(history: &'a History, anomaly: &Anomaly) -> Option<(OpView<'a>, LostMessage<'a>)> {
    if anomaly.checker != checker::LOG.name {
        return None;
    }
    let send = history.op_at(*anomaly.ops.first()?)?;
    let (name, lost) = anomaly.evidence.subject.clone()?;
    // To the checker, "5" and 5 are the same log.
    let (name, lost) = (text::plain(&name.into()), Value::from(lost));
    let mut sent = log::sent(result(&send)?);
    Some((send, sent.find(|sent| text::plain(sent.0) == name && *sent.1 == lost)?))
}

/// Returns the polls that returned a message, and those that missed it. A poll missed the message
/// if the poll began after the message was acknowledged, and if the reader moved from below the
/// message's offset to above it.
fn polls<'a>(history: &'a History, send: &OpView<'a>, lost: LostMessage<'a>) -> Vec<Poll<'a>> {
    let (key, value, offset) = lost;
    let name = text::plain(key);
    let mut reached: BTreeMap<Process, i64> = BTreeMap::new();
    let mut readings = Vec::new();
    for op in history.ops() {
        // A reader that is assigned an offset has not read what lies before it.
        let assigns = op.f().as_str() == "assign" && op.outcome != EventType::Fail;
        let starts = op.input().as_map().filter(|_| assigns).unwrap_or_default().iter();
        for (_, from) in starts.filter(|(log, from)| text::plain(log) == name && !from.is_null()) {
            let from = from.as_int().filter(|it| *it >= 0).unwrap_or(i64::MAX);
            reached.insert(op.process(), from - 1);
        }
        let Some(result) = result(&op) else { continue };
        let (mut span, mut has_it) = (None, false);
        for message in log::messages(result).filter(|m| !m.is_sent && text::plain(m.key) == name) {
            let (first, last) = span.unwrap_or((message.offset, message.offset));
            span = Some((message.offset.min(first), message.offset.max(last)));
            has_it |= message.value == value;
        }
        let Some((first, last)) = span else { continue };
        let previous = reached.insert(op.process(), last).unwrap_or(i64::MAX).min(first);
        let passes = |offset| previous < offset && offset < last;
        if has_it || send.precedes(&op) && offset.is_some_and(passes) {
            readings.push(Poll { op, first, last, has_it });
        }
    }
    readings
}
