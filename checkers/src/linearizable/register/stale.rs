//! Finds the simplest violation of a register: a read whose value had been overwritten before the
//! read began.

use super::calls::{Action, INITIAL, OPEN, RegisterCalls};
use super::versions::installs;

/// Returns the stale read that ended first, with the latest write that had ended before it began,
/// by their positions among the calls. Values must be unique. O(n log n).
pub(super) fn first(register: &RegisterCalls<'_>) -> Option<(u32, u32)> {
    let calls = &register.calls;
    // The end of the write of each value. The initial value was present before all events.
    let mut written = vec![OPEN; register.values.len()];
    written[INITIAL as usize] = 0;
    let mut writes: Vec<usize> = Vec::new();
    let mut reads: Vec<usize> = Vec::new();
    for (at, call) in calls.iter().enumerate() {
        if let Some(value) = installs(call.action) {
            written[value as usize] = call.complete;
            writes.push(at);
        } else if matches!(call.action, Action::Read(_)) {
            reads.push(at);
        }
    }
    writes.sort_unstable_by_key(|at| calls[*at].complete);
    reads.sort_unstable_by_key(|at| calls[*at].invoke);
    let mut writes = writes.into_iter().peekable();
    // The write that began last, among those that have ended.
    let mut newest: Option<usize> = None;
    let mut found: Option<(usize, usize)> = None;
    for read in reads {
        let call = &calls[read];
        while let Some(write) = writes.next_if(|at| calls[*at].complete < call.invoke) {
            if newest.is_none_or(|newest| calls[write].invoke > calls[newest].invoke) {
                newest = Some(write);
            }
        }
        let (Action::Read(value), Some(newest)) = (call.action, newest) else { continue };
        let is_stale = calls[newest].invoke > written[value as usize];
        if is_stale && found.is_none_or(|(earlier, _)| call.complete < calls[earlier].complete) {
            found = Some((read, newest));
        }
    }
    found.map(|(read, write)| (read as u32, write as u32))
}
