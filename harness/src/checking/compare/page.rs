//! Renders a comparison as a self-contained HTML page.
//!
//! The page begins with what differs. Then it shows the violations, the availability of the
//! targets, and the lattice of models. It contains no scripts, and its content security policy
//! allows none.

use super::column::Column;
use super::service::{Outage, Service};
use super::text::{share_words, shares};
use super::{Comparison, TableRow};
use crate::checking::headline::{satisfies, violates};
use crate::report::{axis::n, document};
use crate::text;
use maud::{Html, html};
use quorate_checkers::models::Model;
use quorate_checkers::verdict::Valid;

const STYLE: &str = concat!(
    include_str!("../../../assets/compare.css"),
    include_str!("../../../assets/report/goodput.css")
);

/// The height of a model's box, and the distance between layers.
const BOX: f64 = 26.0;
const LAYER: f64 = 62.0;
/// The space between the boxes of a layer, and around the picture.
const GAP: f64 = 14.0;
/// The approximate width of a letter.
const LETTER: f64 = 6.6;

/// Renders the page.
pub fn render(comparison: &Comparison) -> String {
    let names: Vec<&str> = comparison.columns.iter().map(|column| column.name.as_str()).collect();
    let what = if comparison.rows.is_empty() { "Comparison" } else { "Consistency models" };
    let title = format!("{what} of {}", names.join(" and "));
    let (version, letters) = (env!("CARGO_PKG_VERSION"), comparison.letters());
    let body = html! {
        main {
            h1 { (headline(comparison)) }
            @if !letters.is_empty() {
                ul.letters { @for (name, all) in &letters { li { (text::visible(name)) " " b { (all) } } } }
            }
            (tables(comparison))
            (goodputs(comparison))
            (reasons(comparison))
            (services(comparison))
            (lattice(comparison))
        }
        (document::footer(version))
    };
    document::render(&title, version, STYLE, None, &body)
}

/// Names the difference, or else what the columns have in common.
fn headline(comparison: &Comparison) -> String {
    let words = |column: &Column| match column.strongest[..] {
        [] if column.cells.is_empty() => "has operations that no model applies to".to_owned(),
        [] if column.cells.values().any(|cell| cell.valid == Valid::Unknown) => {
            "is not known to satisfy any model".to_owned()
        }
        [] => "satisfies none of the models".to_owned(),
        _ => satisfies(&column.strongest_names()),
    };
    let differ = comparison.table().iter().any(TableRow::differs);
    let [first, rest @ ..] = &comparison.columns[..] else {
        return "Nothing to compare".to_owned();
    };
    let is_same = rest.iter().all(|column| words(column) == words(first));
    let recoveries = comparison.goodputs().map(|(name, it)| [name, it.describe()].join(" "));
    let recoveries = text::join(recoveries, "; ");
    match (is_same, differ) {
        _ if comparison.rows.is_empty() && !recoveries.is_empty() => text::visible(&recoveries),
        _ if comparison.rows.is_empty() => "Comparison".to_owned(),
        _ if rest.is_empty() => text::visible(&format!("{} {}", first.name, words(first))),
        (true, true) => format!("Each {}, but they differ otherwise", words(first)),
        (true, false) => format!("No difference: each {}", words(first)),
        (false, _) => {
            let named = |it: &Column| format!("{} {}", text::label(&it.name), words(it));
            comparison.columns.iter().map(named).collect::<Vec<_>>().join("; ")
        }
    }
}

/// Renders the rows that differ, and then the others in a collapsed section.
fn tables(comparison: &Comparison) -> Html {
    let (different, same): (Vec<_>, Vec<_>) =
        comparison.table().into_iter().partition(TableRow::differs);
    html! {
        @if different.is_empty() {
            (table(comparison, &same))
        } @else {
            (table(comparison, &different))
            @if !same.is_empty() {
                details {
                    summary { (text::count(same.len(), "row")) " without a difference" }
                    (table(comparison, &same))
                }
            }
        }
    }
}

fn table(comparison: &Comparison, rows: &[TableRow]) -> Html {
    html! {
        div.wide {
            table {
                thead {
                    tr {
                        th {}
                        @for column in &comparison.columns {
                            th scope="col" title=(text::visible(&column.source)) {
                                (text::visible(&column.name))
                            }
                        }
                    }
                }
                tbody {
                    @for row in rows {
                        tr {
                            th scope="row" title=(row.about) { (row.name) }
                            @for cell in &row.cells {
                                td class=[cell.valid.map(class)]
                                    title=[cell.why.as_deref().map(text::visible)] {
                                    (text::visible(&cell.text))
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn class(valid: Valid) -> &'static str {
    match valid {
        Valid::True => "yes",
        Valid::False => "no",
        Valid::Unknown => "unknown",
    }
}

/// Draws the lattice of models, with a mark for each column.
fn lattice(comparison: &Comparison) -> Html {
    let models = &comparison.rows;
    let depths = depths(models);
    let longest = models.iter().map(|model| model.name().len()).max().unwrap_or(0);
    let side = (longest + 2 + comparison.columns.len()) as f64 * LETTER + 20.0;
    let layers = depths.iter().max().map_or(0, |deepest| deepest + 1);
    let sizes: Vec<usize> =
        (0..layers).map(|layer| depths.iter().filter(|depth| **depth == layer).count()).collect();
    let widest = sizes.iter().max().copied().unwrap_or(1) as f64;
    let width = widest * (side + GAP) + GAP;
    let height = layers as f64 * LAYER - (LAYER - BOX) + 2.0 * GAP;
    let place = |(at, layer): (usize, &usize)| {
        let own = sizes[*layer] as f64 * (side + GAP) - GAP;
        let before = depths[..at].iter().filter(|depth| *depth == layer).count();
        let x = (width - own) / 2.0 + before as f64 * (side + GAP);
        (x, GAP + *layer as f64 * LAYER)
    };
    let places: Vec<(f64, f64)> = depths.iter().enumerate().map(place).collect();
    let lines = models.iter().zip(&places).flat_map(|(above, from)| {
        let below = models.iter().zip(&places);
        below.filter(|(row, _)| above.weaker().contains(row)).map(move |(_, to)| (*from, *to))
    });
    let names: Vec<String> =
        comparison.columns.iter().map(|column| text::visible(&column.name)).collect();
    html! {
        @if !models.is_empty() {
            section {
                h2 { "How the models are related" }
                p.quiet {
                    "A line leads from each model down to the weaker models that it implies. "
                    b.yes { "✓" } " satisfied, " b.no { "✗" } " violated, " b.unknown { "?" }
                    " undecided"
                    @if names.len() > 1 { ", for " (text::list(&names)) " in this order" } "."
                }
                div.wide {
                    svg viewBox=(format!("0 0 {width:.0} {height:.0}")) width=(n(width))
                        height=(n(height)) role="img" aria-label="The models and their results" {
                        @for ((x1, y1), (x2, y2)) in lines {
                            line x1=(n(x1 + side / 2.0)) y1=(n(y1 + BOX))
                                x2=(n(x2 + side / 2.0)) y2=(n(y2)) {}
                        }
                        @for (model, place) in models.iter().zip(&places) {
                            (model_box(comparison, *model, *place, side))
                        }
                    }
                }
            }
        }
    }
}

/// Draws a model with its marks. The box has a colour if the columns agree.
fn model_box(comparison: &Comparison, model: Model, (x, y): (f64, f64), side: f64) -> Html {
    let result = |column: &Column| column.cells.get(&model).map(|cell| cell.valid);
    let results: Vec<Option<Valid>> = comparison.columns.iter().map(result).collect();
    let agree = results.iter().all(|valid| *valid == results[0]);
    let name_of = |valid: Option<Valid>| valid.map_or("none", class);
    html! {
        g class=[agree.then(|| name_of(results[0]))] {
            title { (model.name()) ": " (model.about()) }
            rect x=(n(x)) y=(n(y)) width=(n(side)) height=(n(BOX)) rx="4" {}
            text x=(n(x + side / 2.0)) y=(n(y + 17.0)) text-anchor="middle" {
                @for valid in &results { tspan class=(name_of(*valid)) { (mark(*valid)) } }
                " " (model.name())
            }
        }
    }
}

/// Returns the layer of each model: one below the lowest of the models that are directly
/// stronger. Stronger models come first in `rows`.
fn depths(rows: &[Model]) -> Vec<usize> {
    let mut depths: Vec<usize> = Vec::with_capacity(rows.len());
    for row in rows {
        let above = rows.iter().zip(&depths).filter(|(above, _)| above.weaker().contains(row));
        depths.push(above.map(|(_, depth)| depth + 1).max().unwrap_or(0));
    }
    depths
}

fn mark(valid: Option<Valid>) -> &'static str {
    match valid {
        Some(Valid::True) => "✓",
        Some(Valid::False) => "✗",
        _ => "?",
    }
}

fn reasons(comparison: &Comparison) -> Html {
    let any = comparison.columns.iter().any(|column| !column.evidence.is_empty());
    html! {
        @if any {
            section {
                h2 { "Violations" }
                @for column in &comparison.columns {
                    @for evidence in &column.evidence {
                        article {
                            h3 {
                                (text::visible(&column.name)) " "
                                (violates(&[evidence.model.name().to_owned()]))
                            }
                            p { (text::visible(&evidence.anomaly.explanation)) }
                            pre { (text::visible(&evidence.operations.join("\n"))) }
                        }
                    }
                }
            }
        }
    }
}

/// Plots load and goodput side by side, with the same scale.
fn goodputs(comparison: &Comparison) -> Html {
    let highest = comparison.goodputs().map(|(_, it)| it.curves.highest()).reduce(f64::max);
    html! {
        @if let Some(highest) = highest {
            section.storms {
                @for (name, it) in comparison.goodputs() {
                    (it.curves.figure(&text::visible(name), highest, it.curves.end()))
                }
            }
        }
    }
}

fn services(comparison: &Comparison) -> Html {
    let served: Vec<(&str, &Service)> = comparison.services().collect();
    html! {
        @if !served.is_empty() {
            section {
                h2 { "Availability" }
                @for (name, service) in &served {
                    article {
                        h3 { (text::visible(name)) }
                        dl { @for (what, how) in shares(service) { dt { (what) } dd { (how) } } }
                        (outages(&service.outages))
                    }
                }
            }
        }
    }
}

fn outages(outages: &[Outage]) -> Html {
    html! {
        @if !outages.is_empty() {
            div.wide {
                table {
                    thead {
                        tr { th { "fault" } th { "nodes" } th { "ms" } th { "during the fault" } th { "no answers, ms" } }
                    }
                    tbody {
                        @for outage in outages {
                            tr {
                                td { (text::visible(&outage.fault)) }
                                td { (text::visible(&outage.on)) }
                                td { (format!("{:.0} to {:.0}", outage.begin_ms, outage.end_ms)) }
                                td { (share_words(&outage.during)) }
                                td {
                                    @for (begin, end) in &outage.windows_ms {
                                        (format!("{begin:.0} to {end:.0} ")) br;
                                    }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}
