//! Determines what happened to an element, node by node.

use super::element::Element;
use super::{Read, Set};
use crate::final_phase::{at, key_text};
use crate::findings::moment;
use crate::history::{OpIndex, OpView};

crate::named_enum! {
    /// The fate of an element. See the head of [`super`].
    pub(super) enum Fate {
        Stable = "stable",
        Recovered = "recovered",
        Missing = "missing",
        Lost = "lost",
        Removed = "removed",
        Resurrected = "resurrected",
        Unexpected = "unexpected",
        NeverRead = "never-read",
        /// The last reads are not final.
        Undecided = "undecided",
        /// No add of it can have taken effect, and no read returned it.
        Refused = "refused",
    }
}

/// A fate with its evidence.
pub(super) struct ElementFate<'a> {
    pub(super) fate: Fate,
    /// The time in nanoseconds from the first evidence of the element to the last read that
    /// missed it. Only for stable and recovered elements that were never removed.
    pub(super) latency: Option<u64>,
    /// Nodes on which it is finally present, and nodes on which it is not.
    pub(super) present: Vec<&'a str>,
    pub(super) absent: Vec<&'a str>,
    /// A read that returned it, and one that missed it.
    pub(super) shown: Option<usize>,
    pub(super) missed: Option<usize>,
}

impl Fate {
    pub(super) fn anomaly(self) -> Option<&'static str> {
        match self {
            Fate::Missing => Some("missing-element"),
            Fate::Lost => Some("lost-element"),
            Fate::Resurrected => Some("resurrected-element"),
            Fate::Unexpected => Some("unexpected-element"),
            _ => None,
        }
    }
}

/// Determines the fate of an element from the last reads of all nodes.
pub(super) fn of_element<'a>(
    element: &Element<'_>,
    reads: &[Read<'_>],
    last: &[(&'a str, usize)],
) -> ElementFate<'a> {
    let (latency, present, absent, shown, missed) = Default::default();
    let mut result = ElementFate { fate: Fate::NeverRead, latency, present, absent, shown, missed };
    if element.is_unexpected() {
        result.fate = Fate::Unexpected;
        result.shown = element.first_read.map(|(_, read)| read);
        return result;
    }
    for (node, read) in last {
        let is_over = element.is_over(reads[*read].op.invoke.index);
        if element.is_in(*read) && (is_over || element.may_stay()) {
            result.present.push(node);
            result.shown = Some(*read);
        } else if is_over {
            result.absent.push(node);
            result.missed = Some(*read);
        }
    }
    result.fate = fate(element, !result.present.is_empty(), !result.absent.is_empty());
    let known = element.known.filter(|_| element.removes.first.is_none());
    if let (Fate::Stable | Fate::Recovered, Some(known)) = (result.fate, known) {
        result.latency = Some(lag(element, known.index, known.time().0, reads));
    }
    result
}

fn fate(element: &Element<'_>, present: bool, absent: bool) -> Fate {
    let acknowledged = element.is_initial || element.adds.last.is_some();
    match (present, absent) {
        _ if !element.may_exist() => Fate::Refused,
        (true, _) if !element.may_outlast(element.sure_remove) => Fate::Resurrected,
        (true, true) => Fate::Missing,
        (true, false) if acknowledged => Fate::Stable,
        (true, false) => Fate::Recovered,
        (false, true) if !element.may_go() => Fate::Lost,
        (false, true) if acknowledged || element.first_read.is_some() => Fate::Removed,
        (false, _) => Fate::NeverRead,
    }
}

/// Returns whether a read can show the final state of a node.
pub(super) fn is_possible(elements: &[Element<'_>], reads: &[Read<'_>], read: usize) -> bool {
    elements.iter().all(|element| {
        let begin = reads[read].op.invoke.index;
        if element.is_in(read) {
            element.may_stay()
        } else {
            element.may_go() || !element.is_over(begin)
        }
    })
}

/// Explains why an element remains undecided.
pub(super) fn explain_undecided(set: &Set<'_>, element: &Element<'_>) -> String {
    let name = set.key.map_or_else(|| "the set".to_owned(), key_text);
    let read = if element.may_stay() { "does not contain" } else { "still contains" };
    let what = if element.may_stay() { "added to" } else { "removed from" };
    format!(
        "{} was {what} {name}, but the last read {read} it. An eventually consistent store may \
         still correct this: {}.",
        element.value, set.doubt
    )
}

/// Returns the time from the first evidence of the element to the start of the last read that
/// missed it.
fn lag(element: &Element<'_>, known: OpIndex, since: u64, reads: &[Read<'_>]) -> u64 {
    // Goes backwards until a read missed the element, so the number of steps is limited by the
    // number of reads that returned it.
    let mut present = element.read_by.iter().rev().peekable();
    for (number, read) in reads.iter().enumerate().rev() {
        if read.op.invoke.index <= known {
            return 0;
        }
        if present.next_if_eq(&&number).is_none() {
            return read.op.invoke.time().0.saturating_sub(since);
        }
    }
    0
}

/// Returns the operations that show the fate.
pub(super) fn evidence<'a>(
    set: &Set<'a>,
    element: &Element<'a>,
    fate: &ElementFate<'_>,
) -> Vec<OpView<'a>> {
    let reads = fate.shown.iter().chain(&fate.missed).map(|number| set.reads[*number].op);
    let add = element.adds.last.or(element.adds.first).or(element.adds.failed);
    let remove = element.sure_remove.or(element.removes.last);
    let changes = add.into_iter().chain(remove.filter(|_| fate.fate != Fate::Unexpected));
    let mut ops: Vec<OpView<'a>> =
        changes.filter_map(|index| set.history.op_at(index)).chain(reads).collect();
    ops.sort_by_key(|op| op.invoke.index);
    ops
}

/// Explains the fate of an element in words.
pub(super) fn explain(set: &Set<'_>, element: &Element<'_>, fate: &ElementFate<'_>) -> String {
    let Set { history, key, .. } = *set;
    let set = key.map_or_else(|| "the set".to_owned(), key_text);
    let value = element.value;
    let list = |nodes: &[&str]| match nodes {
        [] | [""] => "the last read".to_owned(),
        ["", ..] => format!("{} of the last reads", nodes.len()),
        [node] => format!("the last read at {node}"),
        nodes => format!("the last reads at {}", nodes.join(", ")),
    };
    let (present, absent) = (list(&fate.present), list(&fate.absent));
    let op = |index: Option<OpIndex>| history.op_at(index?);
    let removed = op(element.sure_remove).and_then(|remove| remove.complete);
    let removed = removed.map_or_default(moment);
    let added = match op(element.adds.last.or(element.adds.first)) {
        _ if element.is_initial && element.adds.last.is_none() => "It was there at first".into(),
        Some(add) => format!(
            "It was added{} at {} ({})",
            at(crate::final_phase::node(&add)),
            moment(add.invoke),
            if element.adds.last.is_some() { "acknowledged" } else { "not acknowledged, but read" },
        ),
        None => "It was never added".to_owned(),
    };
    match fate.fate {
        Fate::Missing => format!(
            "{value} was added to {set}, but only some nodes have it. {added}. It is in {present}, \
             but not in {}.",
            if absent == present { "those of other clients" } else { &absent }
        ),
        Fate::Lost => format!(
            "{value} was added to {set}, but it is gone. {added}, and is missing from {absent}."
        ),
        Fate::Resurrected => format!(
            "{value} was removed from {set}, but it is back. {added}, and its removal was \
             acknowledged at {removed}. It is in {present}."
        ),
        Fate::Unexpected if element.adds.first.is_some() => {
            format!("A read of {set} returned {value} before it was added. {added}.")
        }
        Fate::Unexpected if element.adds.failed.is_some() => {
            format!("A read of {set} returned {value}, although its add had failed.")
        }
        Fate::Unexpected => format!("A read of {set} returned {value}, which was never added."),
        _ => added,
    }
}
