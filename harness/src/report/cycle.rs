//! Draws the transactions of a cycle as a graph: boxes with their operations, and arrows that
//! show why one transaction must precede the next.
//!
//! The data is the [`Cycle`] in the checker's evidence.

use super::axis::{head, n};
use super::ops::{self, LINE_CHARACTERS, StepRole, mop, short_key};
use super::text;
use maud::{Html, html};
use quorate_checkers::evidence::{Cycle, Step};
use quorate_checkers::history::{History, OpIndex, OpView};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Anomaly;
use std::f64::consts::TAU;

/// The maximum number of transactions in a drawing; larger cycles are only described in words.
const DRAWN_MAX: usize = 12;
/// The maximum number of micro-operations drawn for a transaction, not counting those that matter
/// for the cycle.
const LINES_MAX: usize = 7;

/// The width of a drawing, and of one with only two boxes.
const WIDTH: f64 = 960.0;
const PAIR_WIDTH: f64 = 640.0;
const BOX: f64 = 214.0;
const LINE: f64 = 15.0;

/// A transaction of the cycle.
struct Member<'a> {
    name: String,
    op: Option<OpView<'a>>,
    lines: Vec<Line>,
    /// The centre of its box.
    x: f64,
    y: f64,
}

struct Line {
    text: String,
    /// Whether an edge of the cycle is due to this line.
    is_relevant: bool,
}

impl Member<'_> {
    fn height(&self) -> f64 {
        30.0 + self.lines.len() as f64 * LINE
    }
}

/// Renders the cycle; returns nothing if the anomaly has none.
pub(super) fn view(history: &History, anomaly: &Anomaly) -> Html {
    let Some((mut members, edges)) = read(history, anomaly) else { return html! {} };
    let height = place(&mut members);
    html! {
        div.cycle-view {
            h4 { "The cycle" }
            @if members.len() <= DRAWN_MAX {
                div.cycle tabindex="0" role="group"
                    aria-label="The cycle as a graph. The arrow keys follow its edges; the list below describes them in words." {
                    (drawing(&members, edges, height))
                }
            }
            ol.cycle-steps {
                @for (at, edge) in edges.iter().enumerate() {
                    @let next = &members[(at + 1) % members.len()];
                    @let (_, words) = class_and_words(&edge.kind);
                    li {
                        (link(&members[at])) " → " (link(next)) " "
                        span.edge-kind { (text::label(&edge.kind)) (words) } ": "
                        (text::visible(&text::cut(&edge.text, 600)))
                    }
                }
            }
        }
    }
}

fn link(member: &Member<'_>) -> Html {
    let Some(op) = member.op else { return html! { b { (member.name) } } };
    html! { a href={ "#op=" (op.invoke.index) } { (member.name) } }
}

/// Returns the CSS class of a kind of edge, and the explanation that follows its name.
fn class_and_words(kind: &str) -> (&'static str, &'static str) {
    match kind {
        "ww" => ("ww", ", overwrites"),
        "wr" => ("wr", ", is read"),
        "rw" => ("rw", ", read before it was overwritten"),
        "wrp" => ("wr", ", explains why a predicate did not match"),
        "rwp" => ("rw", ", not yet visible to a predicate read"),
        "process" => ("order", ", the same client"),
        "realtime" => ("order", ", ended before"),
        _ => ("order", ""),
    }
}

fn read<'a>(history: &'a History, anomaly: &'a Anomaly) -> Option<(Vec<Member<'a>>, &'a [Step])> {
    let Cycle { cycle: events, names, steps } = anomaly.evidence.cycle.as_ref()?;
    if steps.is_empty() || events.len() != steps.len() + 1 {
        return None;
    }
    let members = (0..steps.len()).map(|at| {
        let op = events[at].and_then(|event| history.op_at(OpIndex(event)));
        let name = names.get(at).map_or_else(|| format!("T{}", at + 1), |name| text::label(name));
        let (inward, outward) = (&steps[(at + steps.len() - 1) % steps.len()], &steps[at]);
        // For `wr`, it saw what the previous one wrote. For `rw`, it missed what the next wrote.
        let seen = inward.value.as_ref().filter(|_| inward.kind == "wr");
        let missing = outward.next_value.as_ref().filter(|_| outward.kind == "rw");
        let begins = outward.a_mop.map(|at| StepRole { at, seen: None, missing });
        let ends = inward.b_mop.map(|at| StepRole { at, seen, missing: None });
        let roles: Vec<StepRole<'_>> = begins.into_iter().chain(ends).collect();
        let lines = op.map_or_default(|op| lines(&op, &roles));
        Member { name, op, lines, x: 0.0, y: 0.0 }
    });
    Some((members.collect(), steps))
}

/// Returns the lines for a transaction, one per micro-operation. Those that matter for the cycle
/// are always included.
fn lines(op: &OpView<'_>, roles: &[StepRole<'_>]) -> Vec<Line> {
    let value = op.shown();
    let is_step = |step: &Value| step.as_list().is_some();
    let Some(mops) = value.as_list().filter(|mops| mops.iter().any(is_step)) else {
        // A single read or write.
        let key = op.key().map(|key| format!("key {}", short_key(key, LINE_CHARACTERS - 4)));
        let call = text::cut_middle(&ops::label(op), LINE_CHARACTERS);
        let lines = key.into_iter().chain([call]);
        return lines.map(|text| Line { text, is_relevant: true }).collect();
    };
    let all = mops.len();
    let role = |at: usize| roles.iter().find(|role| role.at == at);
    let kept = (0..all).filter(|at| all <= LINES_MAX || role(*at).is_some() || at + 1 < LINES_MAX);
    let line = |at: usize| Line { text: mop(&mops[at], role(at)), is_relevant: role(at).is_some() };
    let mut lines: Vec<Line> = kept.map(line).collect();
    if let Some(more @ 1..) = all.checked_sub(lines.len()) {
        lines.push(Line { text: format!("and {more} more"), is_relevant: false });
    }
    lines
}

/// Places the boxes on an ellipse, the first at the left; two boxes are side by side. Returns the
/// total height.
fn place(members: &mut [Member<'_>]) -> f64 {
    let tallest = members.iter().map(Member::height).fold(0.0, f64::max);
    let count = members.len();
    let width = width(count);
    let radius_x = (width - BOX) / 2.0 - 60.0;
    let radius_y = match count {
        0..=2 => 0.0,
        3..=4 => tallest * 0.8 + 40.0,
        _ => count as f64 * (tallest + 34.0) / 5.2,
    };
    let height = 2.0 * radius_y + tallest + 60.0;
    for (at, member) in members.iter_mut().enumerate() {
        let angle = TAU / 2.0 + TAU * at as f64 / count as f64;
        member.x = width / 2.0 + radius_x * angle.cos();
        member.y = height / 2.0 + radius_y * angle.sin();
    }
    height
}

fn width(boxes: usize) -> f64 {
    if boxes <= 2 { PAIR_WIDTH } else { WIDTH }
}

fn drawing(members: &[Member<'_>], edges: &[Step], height: f64) -> Html {
    let width = width(members.len());
    html! {
        svg.graph viewBox={ "0 0 " (width) " " (n(height)) } width=(width) height=(n(height)) role="group" aria-label="Transactions and the edges between them" {
            @for (at, edge) in edges.iter().enumerate() {
                @let next = &members[(at + 1) % members.len()];
                (arrow(&members[at], next, edge, members.len(), height))
            }
            @for member in members { (node(member)) }
        }
    }
}

fn node(member: &Member<'_>) -> Html {
    let (x, y) = (member.x - BOX / 2.0, member.y - member.height() / 2.0);
    let process = member.op.map_or_default(|op| format!("client {}", op.process()));
    let inner = html! {
        rect.txn x=(n(x)) y=(n(y)) width=(BOX) height=(n(member.height())) rx="4" {}
        text.txn-name x=(n(x + 10.0)) y=(n(y + 18.0)) { (member.name) }
        text x=(n(x + BOX - 10.0)) y=(n(y + 18.0)) text-anchor="end" { (process) }
        @for (at, line) in member.lines.iter().enumerate() {
            text class={ "label" @if line.is_relevant { " relevant" } }
                x=(n(x + 10.0)) y=(n(y + 35.0 + at as f64 * LINE)) { (line.text) }
        }
    };
    let Some(event) = member.op.map(|op| op.invoke.index) else { return html! { g { (inner) } } };
    html! { a href={ "#op=" (event) } aria-label={ "transaction " (member.name) } { (inner) } }
}

/// Draws a curved arrow from one box to another, with its kind and key. The full explanation
/// appears on hover or focus.
fn arrow(from: &Member<'_>, to: &Member<'_>, edge: &Step, count: usize, height: f64) -> Html {
    let (mx, my) = (f64::midpoint(from.x, to.x), f64::midpoint(from.y, to.y));
    let (dx, dy) = (to.x - from.x, to.y - from.y);
    let length = dx.hypot(dy).max(1.0);
    // With two boxes, one arrow is above and one below. In larger cycles, all arrows curve
    // outwards.
    let bow = if count <= 2 { height * 0.36 } else { 26.0 };
    let (sx, sy) = (dy / length, -dx / length);
    let control = (mx + sx * bow, my + sy * bow);
    let begin = edge_of_box(from, control);
    let end = edge_of_box(to, control);
    let class = format!("edge why-{}", class_and_words(&edge.kind).0);
    let key = edge.key.clone().map(|key| text::visible(&text::plain(&key.into())));
    let on = key.map_or_default(|key| format!(" {}", text::cut_middle(&key, 12)));
    let point = |(x, y)| format!("{} {}", n(x), n(y));
    let curve = format!("M{}Q{} {}", point(begin), point(control), point(end));
    let label = (mx + sx * bow * 0.62, my + sy * bow * 0.62 + 4.0);
    html! {
        g class=(class) {
            title { (from.name) " → " (to.name) ": " (text::visible(&text::cut(&edge.text, 600))) }
            path.hit d=(curve) {}
            path.way d=(curve) {}
            (head(control, end))
            text.edge-label x=(n(label.0)) y=(n(label.1)) text-anchor="middle" { (text::label(&edge.kind)) (on) }
        }
    }
}

/// Returns the point where the line from a box's centre to another point leaves the box.
fn edge_of_box(member: &Member<'_>, (x, y): (f64, f64)) -> (f64, f64) {
    let (dx, dy) = (x - member.x, y - member.y);
    let (half_x, half_y) = (BOX / 2.0 + 3.0, member.height() / 2.0 + 3.0);
    let share = (half_x / dx.abs().max(1e-6)).min(half_y / dy.abs().max(1e-6));
    (member.x + dx * share, member.y + dy * share)
}
