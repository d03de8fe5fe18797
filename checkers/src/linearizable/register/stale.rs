//! Finds the simplest violation of a register: a read whose value had been overwritten before the
//! read began.

use super::calls::{Action, INITIAL, OPEN, RegisterCalls};
use super::explain::latest_before;
use super::versions::installs;

/// Returns the stale read that ended first, with the latest write that had ended before it began,
/// by their positions among the calls. Values must be unique. O(n log n).
pub(super) fn first(register: &RegisterCalls<'_>) -> Option<(u32, u32)> {
    let calls = &register.calls;
    // The end of the write of each value. The initial value was present before all events.
    let mut written = vec![OPEN; register.values.len()];
    written[INITIAL as usize] = 0;
    let (mut writes, mut replaced) = (Vec::new(), vec![None; written.len()]);
    for (at, call) in (0u32..).zip(calls) {
        let Some(value) = installs(call.action) else { continue };
        written[value as usize] = call.complete;
        writes.push((call.complete, at));
        if let Action::Cas(old, _) = call.action {
            replaced[value as usize] = Some(old);
        }
    }
    // The write that began last, among those that have ended. Calls are sorted by their start.
    let newest = latest_before(writes.into_iter());
    let stale = (0u32..).zip(calls).filter_map(|(read, call)| {
        let Action::Read(value) = call.action else { return None };
        let write = newest(call.invoke)?;
        (calls[write as usize].invoke > written[value as usize]).then_some((read, write, value))
    });
    let (read, write, value) = stale.min_by_key(|(read, ..)| calls[*read as usize].complete)?;
    // If the value derives from that write, their order is wrong, but the read is not stale.
    let chain = std::iter::successors(Some(value), |it| replaced[*it as usize]);
    let newer = installs(calls[write as usize].action);
    chain.take(written.len()).all(|it| Some(it) != newer).then_some((read, write))
}
