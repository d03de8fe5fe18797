//! The section on orders: how they ended, what sagas saw of each other, and a searchable list.
//! The scripts fill the list and draw the selected order.

use super::saga::Sagas;
use super::{Sources, parts, text};
use crate::terminal::summary;
use maud::{Html, html};
use quorate_checkers::figures::OrderCounts;

/// Renders the section; returns nothing if neither the verdict nor the history is about orders.
pub(super) fn section(sources: &Sources<'_>, sagas: Option<&Sagas<'_>>) -> Html {
    let counts = sources.verdict.figures().find_map(|figures| figures.orders.as_ref());
    if counts.is_none() && sagas.is_none() {
        return html! {};
    }
    html! {
        section id="orders" aria-labelledby="orders-title" {
            h2 id="orders-title" { "Orders" span.of id="orders-shown" aria-live="polite" {} }
            @if let Some(counts) = counts { (ends(counts)) }
            @if let Some(sagas) = sagas { (list(sagas)) }
        }
    }
}

/// Shows how orders ended, and what sagas saw of each other, with an example of each kind.
fn ends(counts: &OrderCounts) -> Html {
    html! {
        dl.counts {
            @for (end, count) in counts.ended.iter().chain([(&"compensated", &counts.compensated)]) {
                div { dt { (text::label(end)) } dd { (text::thousands(*count as u64)) } }
            }
        }
        p { "Sagas are not isolated from each other. In this run: " (summary::interference(counts)) "." }
        ul { @for words in &counts.examples { li { (text::visible(words)) } } }
    }
}

/// Renders the empty list, which the scripts fill.
fn list(sagas: &Sagas<'_>) -> Html {
    let columns = ["order", "customer", "item", "amount", "ended", "compensated", "began", "took"];
    html! {
        @if sagas.omitted > 0 {
            p.quiet {
                "To keep this page small, the list omits " (text::count(sagas.omitted, "order")) " without violations. "
                code { "quorate show --key ORDER" } " prints the operations of any order."
            }
        }
        noscript { p.quiet { "The list of orders requires JavaScript." } }
        form.filter id="order-filter" role="search" aria-label="Filter orders" hidden {
            label { "Search" input type="search" name="text" placeholder="order, customer, item" autocomplete="off"; }
            label { "Customer" input name="customer" autocomplete="off" size="8"; }
            label {
                "Ended"
                select name="end" {
                    option value="" { "all" }
                    @for end in sagas.ends() { option value=(end) { (end) } }
                }
            }
            label {
                "Compensated"
                select name="compensated" {
                    option value="" { "all" }
                    option value="1" { "with compensation" }
                    option value="0" { "without" }
                }
            }
            button type="reset" { "Clear" }
        }
        div.scroll.listing id="order-list" role="group" aria-label="Orders. Use the arrow keys to select one and Enter to open it." tabindex="0" hidden {
            (parts::table(&columns, &html! {}))
        }
        p.quiet id="order-more" hidden {}
        div.panel id="saga" hidden {}
    }
}

/// Renders the place on an anomaly's card where the scripts draw its order.
pub(super) fn place(sagas: Option<&Sagas<'_>>, order: Option<&str>) -> Html {
    let number = order.and_then(|order| sagas?.number(order));
    html! {
        @if let (Some(number), Some(order)) = (number, order) {
            h4 { "Events of " (text::label(order)) }
            div data-story=(number) {}
        }
    }
}
