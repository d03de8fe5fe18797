//! Draws a diagram of messages: lines for nodes with their roles and outages, arrows for
//! messages, the operations of clients above them, and faults in the background.

use super::axis::{CHARACTER, head, n};
use super::compressed_axis::{CompressedAxis, Stretch};
use super::inactivity::Gap;
use super::parts::Hues;
use super::statuses::Tenure;
use super::{ops, text};
use crate::plan::nemesis::windows::{Window, during, inactivity};
use crate::run::messages::{Fate, Message};
use crate::why::explanation::Cause;
use maud::{Html, html};
use quorate_checkers::history::{OpView, Process};
use std::collections::{BTreeMap, BTreeSet};

/// The space for names on the left.
pub(super) const LEFT: f64 = 74.0;
const RIGHT: f64 = 20.0;
const TOP: f64 = 20.0;
/// The distance between the lines of two nodes.
const NODE: f64 = 62.0;
/// The distance between the last line and the lower edge.
const BELOW: f64 = 40.0;
/// The height of a client's lane, and of an operation in it.
const LANE: f64 = 32.0;
const BAR: f64 = 9.0;

/// The content of a diagram of messages.
pub(super) struct Scene<'a> {
    /// The nodes from top to bottom.
    pub(super) nodes: Vec<String>,
    pub(super) messages: Vec<&'a Message>,
    pub(super) ops: Vec<OpView<'a>>,
    pub(super) inactive: BTreeMap<String, Vec<Gap>>,
    pub(super) roles: Vec<Tenure<'a>>,
    pub(super) windows: &'a [Window],
    /// The events to mark, which all have the same time.
    pub(super) causes: &'a [Cause],
    pub(super) time: CompressedAxis,
    /// The colours of the kinds of messages. A response has that of its request.
    pub(super) kinds: Hues<'a>,
}

pub(super) fn drawing(scene: &Scene<'_>) -> Html {
    let nodes_top = TOP + clients(&scene.ops).len() as f64 * LANE + 26.0;
    let y = |node: &str| {
        let place = scene.nodes.iter().position(|name| name == node)?;
        Some(nodes_top + place as f64 * NODE)
    };
    let bottom = nodes_top + (scene.nodes.len().max(1) - 1) as f64 * NODE;
    let (width, height) = (scene.time.right() + RIGHT, bottom + BELOW);
    let mut taken: Vec<(f64, f64, f64)> = Vec::new();
    html! {
        svg.arrows viewBox={ "0 0 " (n(width)) " " (n(height)) } width=(n(width)) height=(n(height))
            role="img" aria-label="Lines of nodes with arrows of messages" {
            (bands(scene, bottom + 16.0))
            @for stretch in &scene.time.stretches { (ticks(stretch, bottom + 16.0)) }
            (lanes(scene))
            @if let Some(x) = scene.causes.first().map(|cause| scene.time.x(cause.at_ns)) {
                g.cause {
                    line.moment x1=(n(x)) x2=(n(x)) y1="4" y2=(n(bottom + 28.0)) {}
                    text x=(n(x)) y=(n(bottom + 38.0)) text-anchor="middle" { "cause" }
                }
            }
            @for (at, node) in scene.nodes.iter().enumerate() {
                (line(scene, node, nodes_top + at as f64 * NODE))
            }
            @for message in &scene.messages {
                @if let (Some(from), Some(to)) = (y(&message.from), y(&message.to)) {
                    (arrow(scene, message, (from, to), &mut taken))
                }
            }
        }
    }
}

/// Draws the faults that leave nodes running, such as partitions, behind everything else.
fn bands(scene: &Scene<'_>, bottom: f64) -> Html {
    let (first, last) = scene.time.extent();
    let shown = during(scene.windows, first, last).into_iter();
    html! {
        @for window in shown.filter(|w| inactivity(&w.kind).is_none()) {
            @let (x, to) = (scene.time.x(window.begin), scene.time.x(window.end));
            rect class={ "band fault" (window.hue) } x=(n(x)) y="4" width=(n((to - x).max(1.0))) height=(n(bottom - 4.0)) {
                title { (window.kind) " " (window.label) }
            }
            text.label.band-label x=(n(x + 4.0)) y="14" { (window.kind) " " (window.label) }
        }
    }
}

/// Labels the beginning and the length of a stretch of time.
fn ticks(stretch: &Stretch, bottom: f64) -> Html {
    let wide = stretch.to - stretch.x > 190.0;
    let length = text::span(stretch.end - stretch.begin);
    html! {
        g.grid aria-hidden="true" {
            line x1=(n(stretch.x)) x2=(n(stretch.x)) y1=(n(bottom - 4.0)) y2=(n(bottom + 4.0)) {}
            line x1=(n(stretch.x)) x2=(n(stretch.to)) y1=(n(bottom)) y2=(n(bottom)) {}
            line x1=(n(stretch.to)) x2=(n(stretch.to)) y1=(n(bottom - 4.0)) y2=(n(bottom + 4.0)) {}
            text x=(n(stretch.x)) y=(n(bottom + 16.0)) { (text::moment(stretch.begin)) }
            @if wide {
                text x=(n(stretch.to)) y=(n(bottom + 16.0)) text-anchor="end" { "+ " (length) }
            }
        }
    }
}

/// Draws a node's line: thick and coloured by its role, or interrupted while it is down or
/// paused.
fn line(scene: &Scene<'_>, node: &str, y: f64) -> Html {
    let gaps = scene.inactive.get(node).map_or(&[][..], Vec::as_slice);
    let (first, last) = scene.time.extent();
    let absent = |at: u64| gaps.iter().find(|g| g.begin <= at && g.end.is_none_or(|end| end > at));
    html! {
        text.lane x=(n(LEFT - 10.0)) y=(n(y + 4.0)) text-anchor="end" { (text::label(node)) }
        @for stretch in scene.time.stretches.iter().skip(1) {
            text.again x=(n(stretch.x - 6.0)) y=(n(y + 4.0)) text-anchor="end" aria-hidden="true" { (text::label(node)) }
        }
        @for stretch in &scene.time.stretches {
            line.life x1=(n(stretch.x)) x2=(n(stretch.to)) y1=(n(y)) y2=(n(y)) {}
        }
        @let roles = scene.roles.iter().filter(|role| role.node == node);
        @for &Tenure { begin, end, role, term, .. } in roles {
            @if role == "leader" || role == "candidate" {
                @let meets = |s: &&Stretch| s.begin < end && s.end > begin;
                @for stretch in scene.time.stretches.iter().filter(meets) {
                    @let x = scene.time.x(begin.max(stretch.begin));
                    @let to = scene.time.x(end.min(stretch.end));
                    line class={ "rule role-" (role) } x1=(n(x)) x2=(n(to)) y1=(n(y)) y2=(n(y)) {
                        title { (text::label(node)) " is " (role) " in term " (term) }
                    }
                }
            }
            @if (first..=last).contains(&begin) && absent(begin).is_none() {
                text.label.role-label x=(n(scene.time.x(begin) + 2.0)) y=(n(y - 6.0)) { (text::label(role)) " " (term) }
            }
        }
        @for gap in gaps.iter().filter(|g| g.begin <= last && g.end.is_none_or(|end| end >= first))
        {
            @let x = scene.time.x(gap.begin);
            @let to = gap.end.map_or(scene.time.right(), |end| scene.time.x(end));
            @let [began, ended] = gap.what.words;
            @let class = if gap.what.stays_alive { "still" } else { "gone" };
            line class=(class) x1=(n(x)) x2=(n(to)) y1=(n(y)) y2=(n(y)) {}
            @if gap.begin >= first {
                (cross(x, y))
                text.label.fate x=(n(x + 7.0)) y=(n(y + 16.0)) { (began) }
            }
            @if let Some(end) = gap.end.filter(|end| (first..=last).contains(end)) {
                circle.up cx=(n(scene.time.x(end))) cy=(n(y)) r="4.5" {}
                text.label.fate x=(n(scene.time.x(end) + 7.0)) y=(n(y + 16.0)) { (ended) }
            }
        }
    }
}

fn cross(x: f64, y: f64) -> Html {
    let (a, b) = (4.5, -4.5);
    html! {
        path.cross d={ "M" (n(x + a)) " " (n(y + a)) "L" (n(x + b)) " " (n(y + b)) "M" (n(x + a)) " " (n(y + b)) "L" (n(x + b)) " " (n(y + a)) } {}
    }
}

/// Draws a message. The arrow of a lost message ends halfway.
fn arrow(
    scene: &Scene<'_>,
    message: &Message,
    (from, to): (f64, f64),
    taken: &mut Vec<(f64, f64, f64)>,
) -> Html {
    let arrives = message.fate == Fate::Delivered;
    let x = scene.time.x(message.sent);
    let end = (scene.time.x(message.end()), to);
    // A message that was lost immediately still needs some length to be visible.
    let lost = (end.0.max(x + 14.0).min(x + 34.0), from + (to - from) * 0.42);
    let (x2, y2) = if arrives { end } else { lost };
    let hue = scene.kinds.class(request_kind(&message.kind));
    let is_cause = scene.causes.iter().any(|it| it.kind.message() == Some(message.number));
    let mark = if is_cause { " marked" } else { "" };
    let class = format!("msg {hue} {}{mark}", message.fate);
    let label = label_place(&message.kind, (x + (x2 - x) * 0.5, from + (y2 - from) * 0.5), taken);
    html! {
        g class=(class) {
            title { (describe(message)) }
            line.hit x1=(n(x)) y1=(n(from)) x2=(n(x2)) y2=(n(y2)) {}
            line.way x1=(n(x)) y1=(n(from)) x2=(n(x2)) y2=(n(y2)) {}
            @if arrives { (head((x, from), (x2, y2))) } @else { (cross(x2, y2)) }
            @if let Some(again) = message.again {
                @let twice = (scene.time.x(again), to);
                line.way.twice x1=(n(x)) y1=(n(from)) x2=(n(twice.0)) y2=(n(twice.1)) {}
                (head((x, from), twice))
            }
            @if let Some((x, y)) = label {
                text.label.kind x=(n(x)) y=(n(y)) text-anchor="middle" { (text::label(&message.kind)) }
            }
        }
    }
}

/// Returns a free place for a label near a point, if there is one.
fn label_place(
    kind: &str,
    (x, y): (f64, f64),
    taken: &mut Vec<(f64, f64, f64)>,
) -> Option<(f64, f64)> {
    let half = kind.chars().count() as f64 * CHARACTER / 2.0 + 2.0;
    let overlaps = |y: f64| {
        taken.iter().any(|(mid, at, wide)| (mid - x).abs() < half + wide && (at - y).abs() < 11.0)
    };
    let place = [y, y - 12.0, y + 12.0].into_iter().find(|y| !overlaps(*y))?;
    taken.push((x, place, half));
    Some((x, place))
}

fn describe(message: &Message) -> String {
    let latency = text::span(message.end() - message.sent);
    let fate = match (message.fate, message.ended) {
        (Fate::Delivered, Some(_)) => format!("arrives after {latency}"),
        (fate, _) => fate.describe().to_owned(),
    };
    let twice = if message.again.is_some() { ", twice" } else { "" };
    let (from, to) = (text::label(&message.from), text::label(&message.to));
    let (kind, content) = (text::label(&message.kind), text::visible(&message.text));
    let sent = text::precise_moment(message.sent);
    format!("{sent}  {from} → {to}  {kind}, {fate}{twice}: {content}")
}

/// Returns the kind of request that a response belongs to. Other kinds are returned unchanged.
pub(super) fn request_kind(kind: &str) -> &str {
    let endings = ["-reply", "-response", "-ack", "-ok", "_ok"];
    endings.iter().find_map(|ending| kind.strip_suffix(ending)).unwrap_or(kind)
}

/// Returns the clients in the order of their first operations.
fn clients(ops: &[OpView<'_>]) -> Vec<Process> {
    let mut seen = BTreeSet::new();
    ops.iter().map(OpView::process).filter(|client| seen.insert(*client)).collect()
}

/// Draws the clients' operations from `TOP` downwards.
fn lanes(scene: &Scene<'_>) -> Html {
    let clients = clients(&scene.ops);
    let right = scene.time.right();
    html! {
        @for (at, client) in clients.iter().enumerate() {
            @let y = TOP + at as f64 * LANE;
            text.lane x=(n(LEFT - 10.0)) y=(n(y + 22.0)) text-anchor="end" { "client " (client) }
            @for op in scene.ops.iter().filter(|op| op.process() == *client) {
                @let x = scene.time.x(ops::start(op));
                @let to = ops::end(op).map_or(right, |end| scene.time.x(end)).max(x + 3.0);
                @let label = ops::label_with_node(op);
                a href={ "#op=" (op.invoke.index) } aria-label={ "operation " (op.invoke.index) ": " (label) } {
                    title { (label) }
                    text.label x=(n(x)) y=(n(y + 11.0)) { (label) }
                    rect class={ "bar " (op.outcome.name()) } x=(n(x)) y=(n(y + 15.0)) width=(n(to - x)) height=(n(BAR)) rx="2" {}
                }
            }
        }
    }
}
