//! Measures how stale reads are: how much earlier they must be allowed to begin for the register
//! to be linearizable.
//!
//! A register is Δ-atomic if it is linearizable once every read may have begun Δ earlier (Golab,
//! Li and Shah, "Analyzing consistency properties for fun and profit", 2011). A larger Δ allows
//! more, so bisection finds the smallest one, and zones decide each step: O(n log n log T) for T
//! nanoseconds. Only reads are moved, including refused compare-and-sets that reported the value
//! that they found. A history that is invalid for another reason stays invalid for every Δ.

use super::by_zones;
use super::calls::{Action, RegisterCall, RegisterCalls};
use crate::history::{History, KeyGroup, Nanos, OpIndex};

/// The staleness of the reads of a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::linearizable) enum KeyStaleness {
    /// The smallest Δ; 0 if the register is linearizable.
    By(Nanos),
    /// The register is invalid for every Δ.
    Invalid,
}

/// Returns the smallest Δ of one key; `None` if it is unknown, usually because values repeat.
pub(in crate::linearizable) fn staleness(
    history: &History,
    group: &KeyGroup<'_>,
    stop: &dyn Fn() -> bool,
) -> Option<KeyStaleness> {
    let register = RegisterCalls::of(group).ok()?;
    let fits = |delta: u64| Some(by_zones(&relaxed(history, &register, delta))?.is_ok());
    // Events can have equal times, so only 1 ns more moves a read before all of them.
    let last = history.events().last().map_or(0, |event| event.time().0).saturating_add(1);
    match (fits(0)?, fits(last)?) {
        (true, _) => return Some(KeyStaleness::By(Nanos(0))),
        (_, false) => return Some(KeyStaleness::Invalid),
        _ => {}
    }
    let is_wrong = |delta: usize| if stop() { None } else { Some(!fits(delta as u64)?) };
    let wrong = crate::bisection::last_fitting(0..usize::try_from(last).ok()?, is_wrong)?;
    Some(KeyStaleness::By(Nanos(wrong as u64 + 1)))
}

/// Moves the start of every read earlier by `delta`. Doubles all positions, so that such a start
/// lies between two events.
fn relaxed<'a>(history: &History, register: &RegisterCalls<'a>, delta: u64) -> RegisterCalls<'a> {
    let earlier = |call: &RegisterCall| {
        let complete = call.complete.saturating_mul(2);
        if delta == 0 || !matches!(call.action, Action::Read(_)) {
            return RegisterCall { invoke: 2 * call.invoke, complete, ..*call };
        }
        // Positions are event indices plus one.
        let begins = history.event(OpIndex(call.invoke - 1)).time().0.saturating_sub(delta);
        let invoke = 2 * history.events().before(Nanos(begins)) as u32 + 1;
        RegisterCall { invoke, complete, ..*call }
    };
    let calls = register.calls.iter().map(earlier).collect();
    RegisterCalls { calls, values: register.values.clone() }
}
