//! The section of plots: rate, availability, latency, the status of the nodes, offsets, network
//! and clocks.

use super::axis::{self, Frame, n, percent};
use super::goodput::Curves;
use super::parts::{fault_key, key};
use super::statuses::{StatusLine, Tenure, roles};
use super::{Sources, availability, clocks, latency, network, offsets, ops, rate, text};
use crate::plan::nemesis::windows::{self, Window};
use maud::{Html, html};
use quorate_checkers::history::History;
use quorate_checkers::invariants::feed::Feed;
use quorate_checkers::metastable;
use rayon::prelude::*;
use std::collections::BTreeSet;

/// The height of a node's lane.
const LANE: f64 = 20.0;
/// The maximum number of pieces in the plot of roles; the shortest ones are omitted.
const PIECES_MAX: usize = 4000;

pub(super) fn section(sources: &Sources<'_>, windows: &[Window], feeds: &[Feed<'_>]) -> Html {
    let end = windows::end_of(sources.history);
    let outcomes = key(ops::OUTCOMES.map(|name| (name, name)));
    html! {
        section id="plots" aria-labelledby="plots-title" {
            h2 id="plots-title" { "Plots" }
            @if windows.len() > axis::BANDS_MAX {
                p.quiet { "The " (text::count(windows.len(), "fault")) " are too many to mark here; zoom into the timeline to see them." }
            }
            @if sources.history.operations().is_empty() {
                p.quiet { "There are no operations to plot." }
            } @else {
                @if sources.verdict.checkers.contains_key(metastable::CHECKER) {
                    @let curves = Curves::of(sources.history);
                    (curves.figure("Load and goodput", curves.highest(), end))
                }
                @let drawn = of_operations(sources.history, windows, end);
                @let [rate, availability, latencies, quantiles] = drawn;
                figure {
                    figcaption { "Rate, without the final phase" (outcomes) @if windows.len() <= axis::BANDS_MAX { (fault_key(windows)) } }
                    (rate)
                }
                (availability)
                figure {
                    figcaption { "Latency of every operation" (outcomes) }
                    (latencies)
                }
                figure {
                    figcaption { "Latency of successful operations, quantiles" (key(latency::QUANTILES.map(|(_, class, name)| (class, name)))) }
                    (quantiles)
                }
            }
            @if !sources.statuses.is_empty() {
                figure {
                    figcaption {
                        "Role and term reported by each node"
                        (key(["leader", "candidate", "follower"].map(|r| (format!("role-{r}"), r))))
                    }
                    (nodes(sources.statuses, windows, end))
                }
            }
            (offsets::figure(sources.history, feeds, windows, end))
            (network::figure(sources.links, windows, end))
            (clocks::figure(sources, windows, end))
        }
    }
}

/// Draws the rate, the availability, the latencies and their quantiles. Each takes a pass over the
/// history, so they are drawn in parallel.
fn of_operations(history: &History, windows: &[Window], end: u64) -> [Html; 4] {
    let plots = [rate::plot, availability::figure, latency::raw, latency::quantiles];
    let mut drawn: [Html; 4] = Default::default();
    drawn.par_iter_mut().zip(plots).for_each(|(drawn, plot)| *drawn = plot(history, windows, end));
    drawn
}

fn nodes(statuses: &[StatusLine], windows: &[Window], end: u64) -> Html {
    let names: BTreeSet<&str> =
        statuses.iter().flat_map(|line| line.nodes.keys().map(String::as_str)).collect();
    let frame = Frame { top: 4.0, height: names.len() as f64 * LANE, begin: 0, end };
    let y = |node: &str| frame.top + names.iter().filter(|it| **it < node).count() as f64 * LANE;
    let mut pieces = roles(statuses, end);
    let count = pieces.len();
    if count > PIECES_MAX {
        pieces.sort_by_key(|piece| std::cmp::Reverse(piece.end.saturating_sub(piece.begin)));
        pieces.truncate(PIECES_MAX);
    }
    let body = html! {
        @for name in &names { (axis::lane(y(name) + 14.0, name)) }
        @for piece in &pieces { (lane_piece(&frame, piece, y(piece.node))) }
    };
    html! {
        @if count > PIECES_MAX { p.quiet { "The longest " (text::thousands(PIECES_MAX as u64)) " of " (text::count(count, "period")) "." } }
        (frame.plot("Role and term of each node over time", windows, &[], &body))
    }
}

fn lane_piece(frame: &Frame, piece: &Tenure<'_>, y: f64) -> Html {
    let (from, width) = (frame.x(piece.begin), frame.width(piece.begin, piece.end));
    let term = piece.term.to_string();
    let fits = width > 2.0 * term.len() as f64 + 1.0;
    html! {
        rect class={ "role role-" (role_class(piece.role)) } x=(percent(from)) y=(n(y + 3.0))
            width=(percent(width)) height=(n(LANE - 6.0)) {
            title {
                (text::label(piece.node)) ": " (text::label(piece.role)) " in term " (term) ", "
                (text::period(piece.begin, piece.end))
            }
        }
        @if fits {
            text class={ "term on-" (role_class(piece.role)) } x=(percent(from)) dx="3" y=(n(y + 14.0)) {
                (term)
            }
        }
    }
}

fn role_class(role: &str) -> &'static str {
    match role {
        "leader" | "primary" => "leader",
        "candidate" | "pre-candidate" => "candidate",
        _ => "follower",
    }
}
