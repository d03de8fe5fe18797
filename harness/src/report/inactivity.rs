//! Determines from the nemesis events of a history when nodes were down or paused.

use crate::plan::nemesis::Inactivity;
use crate::plan::nemesis::windows::{self, FaultEvent};
use crate::text;
use quorate_checkers::history::History;
use std::collections::BTreeMap;

/// A period in which a node was down or paused; `end` is `None` if it did not come back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Gap {
    pub(super) what: Inactivity,
    pub(super) begin: u64,
    pub(super) end: Option<u64>,
}

/// Returns for each node the periods in which it was down or paused, in order of time.
pub(super) fn of(history: &History) -> BTreeMap<String, Vec<Gap>> {
    let mut gaps_by_node: BTreeMap<String, Vec<Gap>> = BTreeMap::new();
    for event in history.nemesis().filter(|event| windows::outcome(*event) == Some("installed")) {
        let (kind, begins) = match windows::fault_event(event.f()) {
            FaultEvent::Begins(kind) => (kind, true),
            FaultEvent::Ends(kind) => (kind, false),
            FaultEvent::Other => continue,
        };
        let Some(what) = windows::inactivity(&kind) else { continue };
        for node in event.value().as_list().unwrap_or_default().iter().map(text::plain) {
            let gaps = gaps_by_node.entry(node).or_default();
            // A crash also ends a pause.
            let open = gaps.iter_mut().filter(|gap| gap.end.is_none());
            for gap in open.filter(|gap| gap.what == what || !what.stays_alive) {
                gap.end = Some(event.time().0);
            }
            if begins {
                gaps.push(Gap { what, begin: event.time().0, end: None });
            }
        }
    }
    gaps_by_node
}
