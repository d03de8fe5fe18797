//! Shows which nodes could reach each other, over the whole run and around an anomaly.

use super::axis::{self, Frame, n, percent};
use super::{Sources, parts, text};
use crate::plan::nemesis::windows::Window;
use crate::run::link_traffic::LinkTraffic;
use crate::world::network::flow::merge_pairs;
use maud::{Html, html};
use std::collections::BTreeSet;

/// How long before an anomaly network and logs are shown, in nanoseconds: causes may lie there.
pub(super) const BEFORE: u64 = 1_000_000_000;
/// The height of the lane for a pair of nodes.
const LANE: f64 = 16.0;
/// The maximum number of pairs in the plot. Pairs with dropped messages take precedence.
const PAIRS_MAX: usize = 28;

/// The maximum number of pieces for a link. If there are more, intervals are merged.
const PIECES_MAX: usize = 120;

/// The state of a link in a period: its CSS class, its name, and its meaning for the legend.
type State = [&'static str; 3];
const OPEN: State = ["served", "connected", "messages arrived"];
const LOSSY: State = ["info", "disturbed", "some were dropped"];
const CUT: State = ["unserved", "cut", "all were dropped"];

/// A period in which a link was in one state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Piece {
    state: State,
    begin: u64,
    end: u64,
    /// The number of dropped messages.
    stopped: u64,
}

/// Plots the state of all links; returns nothing if the traffic was not counted.
pub(super) fn figure(links: &[LinkTraffic], windows: &[Window], end: u64) -> Html {
    let pairs = pairs(links);
    let frame = Frame { top: 4.0, height: pairs.len() as f64 * LANE, begin: 0, end };
    let key = [OPEN, LOSSY, CUT].map(|[class, _, meaning]| (class, meaning));
    html! {
        @if !pairs.is_empty() {
            figure {
                figcaption { "Network: traffic between nodes" (parts::key(key)) }
                p.quiet { "The upper line of each pair shows traffic from the first node to the second." }
                (frame.plot("Which nodes could reach which others", windows, &[], &html! {
                    @for (at, (first, second)) in pairs.iter().enumerate() {
                        (lane(&frame, frame.top + at as f64 * LANE, links, first, second))
                    }
                }))
            }
        }
    }
}

/// Returns the pairs of nodes to draw.
fn pairs(links: &[LinkTraffic]) -> Vec<(&str, &str)> {
    let stopped = |a: &str, b: &str| {
        let ours =
            links.iter().filter(|l| (&*l.from, &*l.to) == (a, b) || (&*l.from, &*l.to) == (b, a));
        ours.flat_map(|link| &link.counts).any(|[_, stopped]| *stopped > 0)
    };
    let ends = links.iter().map(|link| (link.from.as_str(), link.to.as_str()));
    let mut pairs: Vec<_> = ends.filter(|(a, b)| (a.len(), *a) < (b.len(), *b)).collect();
    if pairs.len() > PAIRS_MAX {
        pairs.sort_by_key(|(a, b)| !stopped(a, b));
        pairs.truncate(PAIRS_MAX);
        pairs.sort_by_key(|(a, b)| (a.len(), *a, b.len(), *b));
    }
    pairs
}

fn lane(frame: &Frame, y: f64, links: &[LinkTraffic], first: &str, second: &str) -> Html {
    let ways = [(first, second, 4.0), (second, first, 9.0)];
    html! {
        (axis::lane(y + 12.0, &format!("{first} {second}")))
        @for (from, to, below) in ways {
            @for link in links.iter().filter(|link| (&*link.from, &*link.to) == (from, to)) {
                @for piece in pieces(link, frame.end) { (bar(frame, y + below, link, &piece)) }
            }
        }
    }
}

fn bar(frame: &Frame, y: f64, link: &LinkTraffic, piece: &Piece) -> Html {
    let [class, words, _] = piece.state;
    html! {
        rect class=(class) x=(percent(frame.x(piece.begin))) y=(n(y)) height="4"
            width=(percent(frame.width(piece.begin, piece.end))) {
            title {
                (text::label(&link.from)) " to " (text::label(&link.to)) ": " (words) ", "
                (text::period(piece.begin, piece.end))
                @if piece.stopped > 0 { ", " (text::count(piece.stopped as usize, "message")) " dropped" }
            }
        }
    }
}

/// Returns the states of a link over time. Without traffic, a link keeps its last state.
fn pieces(link: &LinkTraffic, end: u64) -> Vec<Piece> {
    let mut pieces: Vec<Piece> = Vec::new();
    for (at, [arrived, stopped]) in link.counts.iter().enumerate() {
        let begin = at as u64 * link.span;
        let state = match (arrived, stopped) {
            (0, 0) => continue,
            (_, 0) => OPEN,
            (0, _) => CUT,
            _ => LOSSY,
        };
        let stopped = u64::from(*stopped);
        if let Some(last) = pieces.last_mut() {
            if last.state == state {
                last.stopped += stopped;
                continue;
            }
            last.end = begin;
        }
        pieces.push(Piece { state, begin, end, stopped });
    }
    pieces.retain(|piece| piece.begin < end);
    if pieces.len() > PIECES_MAX {
        let (span, counts) = (link.span.saturating_mul(2), merge_pairs(&link.counts));
        return self::pieces(&LinkTraffic { span, counts, ..link.clone() }, end);
    }
    pieces
}

/// Shows how many packets each node received from each other node around an anomaly, if any were
/// dropped. Returns nothing if the messages are known, because a diagram shows them in more detail.
pub(super) fn around(sources: &Sources<'_>, (begin, end): (u64, u64)) -> Html {
    let begin = begin.saturating_sub(BEFORE);
    let sums = |link: &LinkTraffic| {
        let within =
            |at: usize| (at as u64 + 1) * link.span > begin && at as u64 * link.span <= end;
        let spans = link.counts.iter().enumerate().filter(|(at, _)| within(*at));
        spans.fold([0u64; 2], |[a, s], (_, [arrived, stopped])| {
            [a + u64::from(*arrived), s + u64::from(*stopped)]
        })
    };
    let any = sources.messages.is_empty() && sources.links.iter().any(|link| sums(link)[1] > 0);
    let nodes: BTreeSet<(usize, &str)> =
        sources.links.iter().map(|link| (link.from.len(), link.from.as_str())).collect();
    let cell = |from: &str, to: &str| {
        sources.links.iter().find(|link| (&*link.from, &*link.to) == (from, to)).map(sums)
    };
    html! {
        @if any {
            div.scroll {
                table.network {
                    caption {
                        "Packets between the nodes, " (text::period(begin, end))
                    }
                    thead { tr { th scope="col" { "from" } @for (_, to) in &nodes { th scope="col" { "to " (text::label(to)) } } } }
                    tbody {
                        @for (_, from) in &nodes {
                            tr {
                                th scope="row" { (text::label(from)) }
                                @for (_, to) in &nodes { td { (packets(cell(from, to))) } }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn packets(counts: Option<[u64; 2]>) -> Html {
    html! {
        @match counts {
            None => {}
            Some([arrived, 0]) => { (text::thousands(arrived)) }
            Some([0, stopped]) => { strong.wrong { "cut off" } ", " (text::thousands(stopped)) " dropped" }
            Some([arrived, stopped]) => { (text::thousands(arrived)) ", " (text::thousands(stopped)) " dropped" }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_keeps_its_state_while_nothing_is_sent() {
        let counts = vec![[0, 0], [5, 0], [0, 0], [1, 0], [0, 2], [0, 0], [0, 3], [4, 1], [2, 0]];
        let link = LinkTraffic { from: "n1".into(), to: "n2".into(), span: 10, counts };
        let piece = |(state, begin, end, stopped)| Piece { state, begin, end, stopped };
        let expected = [(OPEN, 10, 40, 0), (CUT, 40, 70, 5), (LOSSY, 70, 80, 1), (OPEN, 80, 95, 0)];
        assert_eq!(pieces(&link, 95), expected.map(piece));
    }
}
