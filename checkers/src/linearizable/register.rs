//! Linearizability of registers with read, write and compare-and-set.
//!
//! If every value is written only once, [`zones`] decides in O(n log n). Otherwise,
//! [`repeated_values`] does.

mod calls;
mod deadlines;
mod explain;
mod refused;
mod relaxed;
mod repeated_values;
mod segments;
mod stale;
mod versions;
mod zones;

use super::key::{Algorithm, KeyContext, KeyReport, decided};
use super::options::Unknown;
use crate::history::KeyGroup;
pub use calls::refusal;
pub(super) use calls::{Action, INITIAL, OPEN, RegisterCall, RegisterCalls, ValueId, positions};
pub(crate) use calls::{no_other_value, old_and_new};
use explain::Explainer;
pub(super) use relaxed::{KeyStaleness, staleness};
pub(super) use zones::Zone;
use zones::{Clusters, Conflict};

/// Checks one key.
pub(crate) fn check(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    Ok(decide(context, &RegisterCalls::of(&context.group)?))
}

/// Checks the calls of one key by the cheapest algorithm that is exact for them.
pub(super) fn decide(context: &mut KeyContext<'_, '_>, register: &RegisterCalls<'_>) -> KeyReport {
    if context.must_search {
        return repeated_values::whole(context, register);
    }
    unique(context, register).unwrap_or_else(|| repeated_values::check(context, register))
}

/// Checks one key if its values are unique. Returns `None` if they are not, or if refused
/// compare-and-sets leave the result open.
pub(super) fn unique(
    context: &KeyContext<'_, '_>,
    register: &RegisterCalls<'_>,
) -> Option<KeyReport> {
    let has_deadlines = context.deadlines.is_some();
    let register = if has_deadlines { &deadlines::settle(context, register)? } else { register };
    let explainer = Explainer { context, register };
    // Prefer a stale read, because it is the easiest violation to understand.
    let anomaly = by_zones(register)?.err().map(|conflict| match stale::first(register) {
        Some((read, write)) => explainer.stale_read(read, write),
        None => explainer.explain(&conflict),
    });
    Some(decided(Algorithm::Zones, anomaly))
}

/// Decides by zones. Returns `None` if values repeat, or refused compare-and-sets leave it open.
fn by_zones(register: &RegisterCalls<'_>) -> Option<Result<(), Conflict>> {
    let mut clusters = Clusters::new(&register.calls, register.values.len())?;
    match clusters.decide() {
        Err(conflict) => Some(Err(conflict)),
        Ok(zones) => refused::decide(&clusters, &zones),
    }
}

/// Returns whether a key is linearizable, if zones alone can decide it.
pub(crate) fn linearizable_by_zones(group: &KeyGroup<'_>) -> Option<bool> {
    Some(by_zones(&RegisterCalls::of(group).ok()?)?.is_ok())
}
