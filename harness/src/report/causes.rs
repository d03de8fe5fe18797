//! Renders the causes that `quorate why` has found: the likelihood of the violation over time, and
//! the messages around each of its jumps.

use super::axis::{self, Frame, n, percent};
use super::{Sources, lamport, parts, text};
use crate::plan::nemesis::windows::Window;
use crate::why::explanation::{Explanation, Jump, Point};
use maud::{Html, html};

/// Renders the section. A simulated run that has not been explained yet gets the command for that.
pub(super) fn section(sources: &Sources<'_>, windows: &[Window]) -> Html {
    let is_simulated = sources.plan.is_some_and(|plan| !plan.is_exercise() && plan.is_simulated());
    html! {
        @if is_simulated && !sources.verdict.anomalies.is_empty() {
            section id="causes" aria-labelledby="causes-title" {
                h2 id="causes-title" { "Why it happened" }
                @if let Some(explanation) = sources.explanation {
                    (causes(sources, windows, explanation))
                } @else {
                    p { "To find the causes and add them here, run " code { "quorate why" } " with the folder of this report." }
                }
            }
        }
    }
}

fn causes(sources: &Sources<'_>, windows: &[Window], explanation: &Explanation) -> Html {
    let needed = html! {
        @for (cause, fall) in explanation.needed() {
            @let cells = [text::moment(cause.at_ns), text::visible(&cause.text), fall];
            tr { @for cell in cells { td { (cell) } } }
        }
    };
    html! {
        p.quiet { "The first violation, at " (text::moment(explanation.at_ns)) ": " (text::visible(&explanation.description)) }
        p { (text::visible(&explanation.conclusion())) }
        figure {
            figcaption {
                "Likelihood of the violation if the run continues with other seeds, "
                (explanation.seeds) " from each moment"
                (parts::fault_key(windows))
            }
            (plot(explanation, windows))
        }
        @for (at, jump) in explanation.jumps.iter().enumerate() {
            h3 id={ "cause-" (at + 1) } { (at + 1) ". " (explanation.rise(jump)) " " (jump.when()) }
            ul { @for line in jump.lines() { li { (text::visible(&line)) } } }
            @if !jump.messages.is_empty() {
                details open[explanation.main_jump() == Some(jump)] {
                    summary { "Messages between the nodes at that time" }
                    (lamport::of_jump(sources, windows, jump))
                }
            }
        }
        h3 { "Without one fault or message" }
        p { (explanation.describe_omissions()) }
        @if explanation.needed().next().is_some() {
            div.scroll { (parts::table(&["time", "omitted", "likelihood with other timing"], &needed)) }
        }
    }
}

fn plot(explanation: &Explanation, windows: &[Window]) -> Html {
    let frame = Frame { top: 22.0, height: 130.0, begin: 0, end: explanation.at_ns };
    let height = |share: f64| frame.bottom() - share.min(1.0) * frame.height;
    let y = |it: &Point| height(f64::from(it.violations) / f64::from(explanation.seeds.max(1)));
    let corner = |point: &Point| format!("{},{}", n(frame.x(point.at_ns)), n(y(point)));
    let corners: Vec<String> = explanation.points.iter().map(corner).collect();
    let mark = |at: usize, Jump { from, to, .. }: &Jump| {
        let (left, right) = (percent(frame.x(from.at_ns)), percent(frame.x(to.at_ns)));
        html! {
            a href={ "#cause-" (at + 1) } aria-label={ "cause " (at + 1) } {
                line.line x1=(left) x2=(right) y1=(n(y(from))) y2=(n(y(to))) {}
                text x=(right) y=(n(y(to) - 8.0)) text-anchor="middle" { (at + 1) }
            }
        }
    };
    let body = html! {
        g.likelihood {
            (axis::stretched(&frame, &html! { polyline.line points=(corners.join(" ")) {} }))
            @for point in &explanation.points {
                circle cx=(percent(frame.x(point.at_ns))) cy=(n(y(point))) r="2.5" {
                    title { (text::moment(point.at_ns)) ": " (point.violations) " of " (explanation.seeds) }
                }
            }
        }
        g.cause { @for (at, jump) in explanation.jumps.iter().enumerate() { (mark(at, jump)) } }
    };
    let levels = [0.0, 0.5, 1.0].map(|share| (height(share), format!("{:.0} %", 100.0 * share)));
    frame.plot("Likelihood of the violation over time", windows, &levels, &body)
}
