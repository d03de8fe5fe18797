//! Compare-and-sets that were refused without reporting the value that they found.
//!
//! Such a call needs a moment at which the value is *not* the expected one: the expected value
//! must begin after the call was invoked, or end before it completed. Once the zones fit, two
//! quick tests almost always give an answer:
//! - If the expected value certainly began before the call and certainly ended after it, the
//!   history is invalid.
//! - Otherwise, fix an order of the chains and let each value begin as early as possible. A
//!   refused call that still does not fit can only be helped by letting its value begin later.
//!   This is monotone, so the loop ends with the least solution for this order, or finds that
//!   there is none. If the value cannot begin later, a crashed write that nobody observed may end
//!   it early.
//!
//! If none of the orders tried has a solution, the question is left open.

use super::calls::{Action, INITIAL, OPEN, RegisterCall, ValueId};
use super::zones::{Clusters, Conflict, NONE, Zone};
use crate::grouped::with_key;

/// The maximum number of passes over the values for one order of the chains.
const PASSES_MAX: usize = 64;

/// Checks the refused calls, given the zones of all chains with the first value of each.
/// Returns `None` if the question is left open.
pub(super) fn decide(
    clusters: &Clusters<'_>,
    zones: &[(ValueId, Zone)],
) -> Option<Result<(), Conflict>> {
    let calls = clusters.calls;
    let refused = (0u32..).zip(calls).filter_map(|(index, call)| match call.action {
        Action::Refused(old) => Some((old, index)),
        _ => None,
    });
    let mut refused: Vec<(ValueId, u32)> = refused.collect();
    if refused.is_empty() {
        return Some(Ok(()));
    }
    refused.sort_unstable();
    let is_spare = |call: &&RegisterCall| {
        matches!(call.action, Action::Write(new)
            if !clusters.clusters[new as usize].took_effect && with_key(&refused, &new).is_empty())
    };
    let mut spare: Vec<u32> = calls.iter().filter(is_spare).map(|call| call.invoke).collect();
    spare.sort_unstable();
    let conflict = zones.iter().find_map(|(head, _)| impossible(clusters, *head, &refused));
    let fits = |order| Schedule::new(clusters, zones, order).satisfy(calls, &refused, &spare);
    conflict.map(Err).or_else(|| ORDERS.into_iter().any(fits).then_some(Ok(())))
}

/// The sort keys of the orders of the chains that are tried.
const ORDERS: [fn(&Zone) -> u64; 3] = [
    |zone| u64::from(zone.first_end.min(zone.last_begin)),
    |zone| u64::from(zone.first_end.max(zone.last_begin)),
    |zone| u64::from(zone.first_end) + u64::from(zone.last_begin),
];

/// Returns whether some order of the chains gives each refused `original` call a moment at which
/// the value is not the expected one. Values may have several versions here; `value_of` maps each
/// version to its value. The result `false` proves nothing.
pub(super) fn fits(
    clusters: &Clusters<'_>,
    zones: &[(ValueId, Zone)],
    value_of: &[ValueId],
    original: &[RegisterCall],
) -> bool {
    ORDERS.iter().any(|order| {
        let mut times = Schedule::new(clusters, zones, *order);
        times.earliest() && original.iter().all(|call| times.allows(call, value_of))
    })
}

/// Returns a refused call that expected a value of this chain, although the value was certainly
/// present all the time, with the two calls that prove it.
fn impossible(
    clusters: &Clusters<'_>,
    head: ValueId,
    refused: &[(ValueId, u32)],
) -> Option<Conflict> {
    let values: Vec<ValueId> = clusters.chain(head).collect();
    let extend = |zone: &mut Zone, more: &[u32]| {
        for index in more.iter().filter(|index| **index != NONE) {
            zone.add(*index, &clusters.calls[*index as usize]);
        }
    };
    // For each value, the zone of its calls and those of all later values.
    let mut later = vec![Zone::EMPTY; values.len() + 1];
    for (at, value) in values.iter().enumerate().rev() {
        let cluster = &clusters.clusters[*value as usize];
        later[at] = later[at + 1];
        extend(&mut later[at], &[cluster.installer, cluster.first_end]);
    }
    // The zone of the calls of this value, of all earlier ones, and of the call that replaces it.
    let mut earlier = Zone::EMPTY;
    for (value, later) in values.iter().zip(later) {
        let cluster = &clusters.clusters[*value as usize];
        extend(&mut earlier, &[cluster.installer, cluster.last_begin, cluster.next]);
        let since = if *value == INITIAL { Zone::START } else { later };
        for (_, index) in with_key(refused, value) {
            let call = &clusters.calls[*index as usize];
            if since.first_end < call.invoke && earlier.last_begin > call.complete {
                return Some(Conflict::Refusal(*index, since.ends, earlier.begins));
            }
        }
    }
    None
}

/// The time during which a register has one value, in a fixed order of all values.
struct Lifetime {
    value: ValueId,
    /// The earliest possible start: the installer's invocation, or later if a refused call needs
    /// it.
    not_before: u32,
    /// The value must start before this: the first end among its calls.
    before: u32,
    /// The earliest possible end: the latest start among the reads of this value.
    used_until: u32,
    /// Whether a compare-and-set replaces the value.
    is_replaced: bool,
    /// The start: just after this event.
    begins: u32,
}

/// The earliest possible times of all values, in a fixed order.
struct Schedule {
    lifetimes: Vec<Lifetime>,
}

impl Schedule {
    /// Sorts the chains by the key `order`. That of the initial value is first, whatever its zone.
    fn new(clusters: &Clusters<'_>, zones: &[(ValueId, Zone)], order: fn(&Zone) -> u64) -> Self {
        let mut zones = zones.to_vec();
        zones[1..].sort_by_key(|(_, zone)| order(zone));
        let call = |index: u32| clusters.calls.get(index as usize);
        let lifetimes = zones
            .iter()
            .flat_map(|(head, _)| clusters.chain(*head))
            .map(|value| {
                let cluster = &clusters.clusters[value as usize];
                let installer = call(cluster.installer);
                let written = installer.map_or(OPEN, |call| call.complete);
                let read = call(cluster.first_end).map_or(OPEN, |call| call.complete);
                Lifetime {
                    value,
                    not_before: installer.map_or(0, |call| call.invoke),
                    before: written.min(read),
                    used_until: call(cluster.last_begin).map_or(0, |call| call.invoke),
                    is_replaced: cluster.next != NONE,
                    begins: 0,
                }
            })
            .collect();
        Schedule { lifetimes }
    }

    /// Returns whether all refused calls fit into this order. `spare` has the starts of the crashed
    /// writes that nothing else depends on, in ascending order.
    fn satisfy(
        &mut self,
        calls: &[RegisterCall],
        refused: &[(ValueId, u32)],
        spare: &[u32],
    ) -> bool {
        for _ in 0..PASSES_MAX {
            if !self.earliest() {
                return false;
            }
            // For each value that a spare write must end: the event before which it must do so.
            let (mut raised, mut needed) = (false, Vec::new());
            for at in 0..self.lifetimes.len() {
                // The value ends just after this event, or never if nothing replaces it.
                let ends = self.lifetimes.get(at + 1).map_or(OPEN, |next| next.begins);
                let (lifetime, mut due) = (&mut self.lifetimes[at], OPEN);
                for (_, index) in with_key(refused, &lifetime.value) {
                    let call = &calls[*index as usize];
                    if lifetime.begins >= call.invoke && lifetime.value != INITIAL
                        || ends < call.complete
                    {
                        continue;
                    }
                    if lifetime.value != INITIAL && call.invoke < lifetime.before {
                        lifetime.not_before = lifetime.not_before.max(call.invoke);
                        raised = true;
                    } else if lifetime.is_replaced || lifetime.used_until >= call.complete {
                        return false;
                    } else {
                        due = due.min(call.complete);
                    }
                }
                needed.extend((due != OPEN).then_some(due));
            }
            if !raised {
                needed.sort_unstable();
                return needed.len() <= spare.len()
                    && spare.iter().zip(needed).all(|(a, b)| *a < b);
            }
        }
        false
    }

    /// Returns false for a refused call during which the register always has the expected value.
    fn allows(&self, call: &RegisterCall, value_of: &[ValueId]) -> bool {
        let Action::Refused(old) = call.action else { return true };
        let from = self.lifetimes.partition_point(|lifetime| lifetime.begins < call.invoke);
        // The value before that one is present when the call begins.
        let later = self.lifetimes[from.saturating_sub(1)..].iter();
        let mut during = later.take_while(|lifetime| lifetime.begins < call.complete);
        during.any(|lifetime| value_of[lifetime.value as usize] != old)
    }

    /// Computes the earliest times. Returns false if some call would be too late.
    fn earliest(&mut self) -> bool {
        let mut now = 0;
        for lifetime in &mut self.lifetimes {
            now = lifetime.not_before.max(now);
            lifetime.begins = now;
            if now >= lifetime.before {
                return false;
            }
            now = now.max(lifetime.used_until);
        }
        true
    }
}
