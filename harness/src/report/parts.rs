//! Parts that several views share: legends, tables, and descriptions of active faults.

use super::{ops, text};
use crate::plan::nemesis::windows::{self, Window};
use maud::{Html, ToHtml, html};
use quorate_checkers::history::History;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of faults that are listed for a period.
const ACTIVE_MAX: usize = 12;

/// Renders a legend from pairs of a CSS class and a name.
pub(super) fn key(entries: impl IntoIterator<Item = (impl ToHtml, impl ToHtml)>) -> Html {
    html! {
        span.key {
            @for (class, name) in entries { span { i class={ "swatch " (class) } {} (name) } }
        }
    }
}

/// Renders a legend for the kinds of faults in the run.
pub(super) fn fault_key(windows: &[Window]) -> Html {
    let kinds: BTreeSet<(usize, &str)> = windows.iter().map(|w| (w.hue, w.kind.as_str())).collect();
    key(kinds.into_iter().map(|(hue, kind)| (format!("fault{hue}"), text::label(kind))))
}

/// The colours of some names, in the order in which the names first appear.
pub(super) struct Hues<'a>(BTreeMap<&'a str, usize>);

impl<'a> Hues<'a> {
    pub(super) fn of(names: impl Iterator<Item = &'a str>) -> Hues<'a> {
        let mut hues = BTreeMap::new();
        for name in names {
            let next = hues.len() % windows::HUES;
            hues.entry(name).or_insert(next);
        }
        Hues(hues)
    }

    /// Returns the CSS class of a name.
    pub(super) fn class(&self, name: &str) -> String {
        format!("kind{}", self.0.get(name).unwrap_or(&0))
    }

    /// Renders the legend.
    pub(super) fn key(&self) -> Html {
        key(self.0.keys().map(|name| (self.class(name), text::label(name))))
    }
}

/// Renders a table.
pub(crate) fn table(columns: &[&str], rows: &Html) -> Html {
    let head = html! { tr { @for name in columns { th scope="col" { (name) } } } };
    html! { table { thead { (head) } tbody { (rows) } } }
}

/// Describes the faults that were active between two times.
pub(super) fn active(history: &History, windows: &[Window], begin: u64, end: u64) -> Vec<String> {
    let describe = |w: &Window| {
        let suffix = if w.certain { "" } else { ", uncertain" };
        let [begin, end] = [w.begin, w.end].map(|time| ops::moment(history, time));
        format!("{} {} ({begin} to {end}{suffix})", w.kind, w.label)
    };
    let active = windows::during(windows, begin, end);
    let more = active.len().saturating_sub(ACTIVE_MAX);
    let more = (more > 0).then(|| format!("and {}", text::count(more, "later fault")));
    active.into_iter().take(ACTIVE_MAX).map(describe).chain(more).collect()
}
