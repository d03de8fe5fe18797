//! Finds the longest linearizable prefix of a key's operations, for violations found by an
//! algorithm that does not provide one. The search provides it, within a budget.
//!
//! The search stops at the shortest failing prefix. If its budget does not suffice to get there,
//! the search runs again on a few operations that fail on their own ([`minimize`]).

use super::key::{KeyContext, SharedFacts};
use super::kind::ModelKind;
use super::meter::Meter;
use super::options::Options;
use super::report::check_key;
use super::{initial, minimize};
use crate::evidence::Evidence;
use crate::history::{History, KeyGroup};
use crate::value::Value;
use std::sync::atomic::AtomicU64;

/// The memory limit of the search. Containers with many items have large states.
const BYTES_MAX: usize = 256 << 20;

/// Returns the longest prefix of a key's operations that can be ordered, and the operation after
/// it that fits no order. Returns `None` if the search does not finish within `steps` or before
/// `stop` returns true, if it finds an order of all operations, or if the object had contents at
/// first.
pub fn longest_prefix(
    history: &History,
    kind: ModelKind,
    key: Option<&Value>,
    steps: u64,
    stop: &(dyn Fn() -> bool + Sync),
) -> Option<Evidence> {
    if !initial::filling(history, kind).1.is_empty() {
        return None;
    }
    let partition = history.by_key();
    let group = partition.groups().find(|group| group.key == key)?;
    let options =
        Options { steps, bytes: BYTES_MAX, threads: 1, stop: Some(stop), ..Options::default() };
    if let Some(evidence) = searched(group, kind, &options) {
        return Some(evidence);
    }
    let core = minimize::core(history, &group, kind, stop)?;
    let mut evidence = searched(group.only(&core), kind, &options)?;
    if let Some(dead_end) = &mut evidence.longest_prefix {
        dead_end.left_out = Some(group.positions.len() - core.len());
    }
    Some(evidence)
}

/// Returns the evidence of the search, if it finishes and finds no order.
fn searched(group: KeyGroup<'_>, kind: ModelKind, options: &Options<'_>) -> Option<Evidence> {
    let (budget, shared) = (AtomicU64::new(options.steps), &SharedFacts::default());
    let meter = Meter::new(options, &budget, options.bytes);
    let history = group.history();
    let mut context =
        KeyContext { history, group, meter, deadlines: None, must_search: true, shared };
    let evidence = check_key(&mut context, kind).anomaly?.evidence;
    evidence.longest_prefix.is_some().then_some(evidence)
}
