//! Draws the messages between nodes as a space-time diagram, as in Lamport's papers: a line for
//! each node, and an arrow for each message from the time of sending to the time of arrival.
//!
//! Most messages repeat earlier ones (heartbeats, acknowledgements). If there are too many, a
//! message is drawn only if its link has not carried one of the same form since the sender or the
//! receiver last changed. This rule does not depend on the protocol.

use super::arrows::{LEFT, Scene, request_kind};
use super::compressed_axis::CompressedAxis;
use super::inactivity;
use super::statuses::Tenure;
use super::{Sources, arrows, ops, parts, statuses, text};
use crate::plan::Plan;
use crate::plan::nemesis::windows::Window;
use crate::run::messages::{Fate, Message};
use crate::why::explanation::{Cause, Jump};
use maud::{Html, html};
use quorate_checkers::history::OpView;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of messages drawn around an anomaly.
const AROUND_MAX: usize = 110;
/// If there are fewer messages around an anomaly, earlier ones are added up to this number.
const AROUND_MIN: usize = 24;
/// The maximum number of messages drawn for a whole run.
const WHOLE_MAX: usize = 260;
/// The maximum number of operations in a diagram.
const OPS_MAX: usize = 40;
/// The maximum width of a diagram. The page scrolls diagrams that are wider than itself.
const WIDTH_MAX: f64 = 5_600.0;

/// Renders the messages of a whole run as a section, for runs with a script (such as shrunk runs)
/// and runs of Maelstrom nodes. Returns nothing for other runs, or if there are no messages.
pub(super) fn section(sources: &Sources<'_>, windows: &[Window]) -> Html {
    let is_of = |plan: &Plan| plan.script.is_some() || plan.is_maelstrom();
    if sources.messages.is_empty() || !sources.plan.is_some_and(is_of) {
        return html! {};
    }
    let chosen = choose_whole(sources);
    let is_reduced = sources.plan.is_some_and(|plan| plan.script.is_some());
    let title = if is_reduced { "All relevant messages" } else { "Messages between the nodes" };
    html! {
        section id="messages" aria-labelledby="messages-title" {
            h2 id="messages-title" {
                (title)
                span.of { (text::count(chosen.len(), "message")) " of " (text::thousands(sources.messages.len() as u64)) }
            }
            (figure(sources, windows, chosen, sources.history.ops(), &[]))
        }
    }
}

/// Renders the messages around an anomaly, from `begin` to `end`. Returns nothing if there are
/// none, or if the section for the whole run shows them.
pub(super) fn around(
    sources: &Sources<'_>,
    windows: &[Window],
    ops: &[OpView<'_>],
    (begin, end): (u64, u64),
    is_open: bool,
) -> Html {
    let chosen = choose_around(sources, begin, end);
    if chosen.is_empty() || sources.plan.is_some_and(|plan| plan.script.is_some()) {
        return html! {};
    }
    html! {
        details open[is_open] {
            summary { "Messages between the nodes until then" }
            (figure(sources, windows, chosen, ops.iter().copied(), &[]))
        }
    }
}

/// Renders the messages around a jump of the likelihood of a violation, and marks its events.
pub(super) fn of_jump(sources: &Sources<'_>, windows: &[Window], jump: &Jump) -> Html {
    let causes = jump.events.chunk_by(|a, b| a.at_ns == b.at_ns).next().unwrap_or_default();
    let is_named = |op: &OpView<'_>| causes.iter().any(|cause| cause.at_ns == ops::start(op));
    let ops = sources.history.ops().filter(is_named);
    figure(sources, windows, jump.messages.iter().collect(), ops, causes)
}

fn figure<'a>(
    sources: &Sources<'a>,
    windows: &'a [Window],
    messages: Vec<&'a Message>,
    ops: impl Iterator<Item = OpView<'a>>,
    causes: &'a [Cause],
) -> Html {
    let span = |message: &&Message| (message.sent, message.end().max(message.again.unwrap_or(0)));
    let marked = causes.iter().map(|cause| (cause.at_ns, cause.at_ns));
    let mut spans: Vec<(u64, u64)> = messages.iter().map(span).chain(marked).collect();
    let inactive = inactivity::of(sources.history);
    let first = spans.iter().map(|span| span.0).min().unwrap_or(0);
    let last = spans.iter().map(|span| span.1).max().unwrap_or(0);
    let turns = inactive.values().flatten().flat_map(|gap| [Some(gap.begin), gap.end]).flatten();
    spans.extend(turns.filter(|at| (first..=last).contains(at)).map(|at| (at, at)));
    let is_open =
        |op: &OpView<'_>| ops::start(op) <= last && ops::end(op).is_none_or(|end| end >= first);
    let scene = Scene {
        nodes: participants(sources, &messages),
        kinds: parts::Hues::of(messages.iter().map(|message| request_kind(&message.kind))),
        ops: ops.filter(is_open).take(OPS_MAX).collect(),
        time: CompressedAxis::new(&spans, LEFT, WIDTH_MAX),
        messages,
        inactive,
        roles: statuses::roles(sources.statuses, u64::MAX),
        windows,
        causes,
    };
    html! {
        figure {
            figcaption.quiet {
                span { "Time runs from left to right, to scale. Gaps in the lines are periods without new messages." }
                (scene.kinds.key())
                (parts::fault_key(windows))
            }
            div.lamport tabindex="0" role="group"
                aria-label="Messages between the nodes. The arrow keys step through them; a table of them follows." {
                (arrows::drawing(&scene))
            }
            p.content.code aria-live="polite" { "Press ← or →, or click a message, to see its content" }
            (table(&scene.messages))
        }
    }
}

/// Returns all nodes, and the other senders and receivers of these messages.
fn participants(sources: &Sources<'_>, messages: &[&Message]) -> Vec<String> {
    let nodes = sources.plan.map_or_default(Plan::members);
    let others = messages.iter().flat_map(|message| [&message.from, &message.to]).cloned();
    let mut seen = BTreeSet::new();
    let all = nodes.iter().map(ToString::to_string).chain(others);
    all.filter(|it| seen.insert(it.clone())).collect()
}

/// Returns the messages of a run. If there are too many, repetitions are omitted.
fn choose_whole<'a>(sources: &Sources<'a>) -> Vec<&'a Message> {
    let all = between_nodes(sources.messages);
    let mut chosen = if all.len() <= WHOLE_MAX { all } else { without_repetitions(sources, &all) };
    chosen.split_off(chosen.len().saturating_sub(WHOLE_MAX))
}

/// Returns the messages between two times. If there are too many, repetitions are omitted; if
/// there are few, some earlier messages are added.
fn choose_around<'a>(sources: &Sources<'a>, begin: u64, end: u64) -> Vec<&'a Message> {
    let mut before = between_nodes(sources.messages);
    before.retain(|message| message.sent <= end);
    let distinct = without_repetitions(sources, &before);
    let within = |message: &&Message| message.end() >= begin;
    let mut chosen: Vec<&Message> = before.into_iter().filter(within).collect();
    if chosen.len() > AROUND_MAX {
        chosen = distinct.iter().copied().filter(|message| within(message)).collect();
    }
    if chosen.len() < AROUND_MIN {
        let earlier = distinct.iter().rev().filter(|message| !within(message));
        chosen.extend(earlier.take(AROUND_MIN - chosen.len()));
        chosen.sort_by_key(|message| message.number);
    }
    chosen.split_off(chosen.len().saturating_sub(AROUND_MAX))
}

fn between_nodes(messages: &[Message]) -> Vec<&Message> {
    messages.iter().filter(|message| message.from != message.to).collect()
}

/// Returns the messages that do not just repeat an earlier one on their link.
fn without_repetitions<'a>(sources: &Sources<'_>, messages: &[&'a Message]) -> Vec<&'a Message> {
    let mut changes = changes(sources).into_iter().peekable();
    let mut shown: BTreeMap<(&str, &str), BTreeSet<(bool, String)>> = BTreeMap::new();
    let mut distinct = Vec::new();
    for message in messages {
        while let Some((_, node)) = changes.next_if(|(time, _)| *time <= message.sent) {
            shown.retain(|(from, to), _| *from != node && *to != node);
        }
        let words = message.text.chars().filter(|c| !c.is_ascii_digit());
        let lost = message.fate != Fate::Delivered;
        let form = (lost, message.kind.chars().chain(words).collect::<String>());
        if shown.entry((&message.from, &message.to)).or_default().insert(form) {
            distinct.push(*message);
        }
    }
    distinct
}

/// Returns when nodes changed their role or term, went down, paused or came back, in order of
/// time.
fn changes(sources: &Sources<'_>) -> Vec<(u64, String)> {
    let mut changes: Vec<(u64, String)> = Vec::new();
    let mut last: BTreeMap<&str, (&str, u64)> = BTreeMap::new();
    for Tenure { node, begin, role, term, .. } in statuses::roles(sources.statuses, u64::MAX) {
        if last.insert(node, (role, term)).is_some_and(|before| before != (role, term)) {
            changes.push((begin, node.to_owned()));
        }
    }
    for (node, gaps) in inactivity::of(sources.history) {
        let moments = gaps.iter().flat_map(|gap| [Some(gap.begin), gap.end]).flatten();
        changes.extend(moments.map(|at| (at, node.clone())));
    }
    changes.sort();
    changes
}

/// Renders the messages as a table, for readers who cannot see the drawing.
fn table(messages: &[&Message]) -> Html {
    let columns = ["sent", "from", "to", "kind", "outcome", "latency", "content"];
    let rows = html! { @for message in messages { (row(message)) } };
    html! {
        details {
            summary { "Table of messages" }
            div.scroll.steps { (parts::table(&columns, &rows)) }
        }
    }
}

fn row(message: &Message) -> Html {
    let after = message.ended.map(|_| text::span(message.end() - message.sent));
    html! {
        tr {
            td { (text::precise_moment(message.sent)) }
            td { (text::label(&message.from)) }
            td { (text::label(&message.to)) }
            td { (text::label(&message.kind)) }
            td { (message.fate.describe()) @if message.again.is_some() { ", twice" } }
            td { (after.as_deref().unwrap_or("—")) }
            td.code { (text::visible(&message.text)) }
        }
    }
}
