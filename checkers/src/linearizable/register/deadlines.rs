//! Registers with unique values whose crashed calls take effect by a deadline or never.
//!
//! If a value was observed, the call that installed it took effect. So a crashed installer whose
//! value was observed is treated as if it had completed at its deadline, and one whose value
//! nobody observed is removed. After that, zones decide as usual.

use super::calls::{OPEN, RegisterCall, RegisterCalls, ValueId};
use super::versions::installs;
use super::zones::Clusters;
use crate::linearizable::key::KeyContext;

/// Returns the register in which the crashed calls that took effect end at their deadlines, and
/// all other crashed calls are removed. Returns `None` if values repeat.
pub(super) fn settle<'a>(
    context: &KeyContext<'_, '_>,
    register: &RegisterCalls<'a>,
) -> Option<RegisterCalls<'a>> {
    let calls = &register.calls;
    let mut found = Clusters::new(calls, register.values.len())?;
    // After a conflict, all calls stay as they are, so that zones report the same one.
    let has_conflict = found.settle_who_took_effect().is_err();
    let took_effect = |value: ValueId| found.clusters[value as usize].took_effect;
    let settled = |call: &RegisterCall| {
        if has_conflict || call.complete != OPEN {
            return Some(*call);
        }
        // Positions are event indices plus one.
        let complete = context.deadline(call.op as usize).map_or(OPEN, |last| last + 1);
        took_effect(installs(call.action)?).then_some(RegisterCall { complete, ..*call })
    };
    let calls = calls.iter().filter_map(settled).collect();
    Some(RegisterCalls { calls, values: register.values.clone() })
}
