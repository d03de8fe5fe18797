//! Linearizability of sets, element by element, because elements do not affect each other.
//!
//! Usually an element is added once and removed at most once, by calls that report whether they
//! changed the set. Then only two moments matter: `a`, when the element was added, and `r`, when
//! it was removed. The element's calls limit each of them to an interval. A call that found the
//! element absent needs a moment before `a` or after `r`. So choose `a` as late and `r` as early
//! as possible. If they can meet, every such call has its moment; otherwise the time between them
//! is as short as it can be. For all other elements, a search over their few calls decides.

use super::Outcome;
use super::by_model::{ModelCalls, malformed_output};
use super::call::Call;
use super::key::{Algorithm, KeyContext, KeyReport, worst};
use super::objects::{bit, has_error, name, no_errors, numeric_functions, set_operation};
use super::options::Unknown;
use super::values::Numbers;
use crate::history::{EventView, OpView};
use crate::model::{Membership, MembershipInput, MembershipOutput};
use crate::value::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Checks one set. The results 1 and 0 mean true and false, as for `SADD`. But a violation must
/// remain if a number that never changes is only an acknowledgement, and if 0 means success.
pub(crate) fn check(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    let group = context.group;
    let has_bits = group.ops().any(|op| bit(&op).is_some());
    let numeric = if has_bits { numeric_functions(context) } else { BTreeMap::new() };
    let has_one = numeric.values().any(|returned| returned[1]);
    let likely = |op: &OpView<'_>| {
        bit(op).filter(|_| numeric.contains_key(name(op)) && (has_one || name(op) == "contains"))
    };
    // A change that returned an error may have been refused, so its element proves nothing.
    let unclear: BTreeSet<_> = group.ops().filter(has_error).map(|op| op.input()).collect();
    let report = check_with(context, likely, &unclear)?;
    if report.outcome != Outcome::Violation {
        return no_errors(&group).map(|()| report);
    }
    let Some(first) = group.ops().find(|op| likely(op).is_some()) else { return Ok(report) };
    // Only true and false show which elements an excerpt began with.
    let is_whole = !context.is_excerpt();
    for success in [true, false] {
        let certain = |op: &OpView<'_>| match likely(op).filter(|_| is_whole) {
            found if name(op) == "contains" => found,
            Some(is_one) if numeric[name(op)] == [true, true] => Some(is_one == success),
            _ => None,
        };
        if check_with(context, certain, &unclear)?.outcome != Outcome::Violation {
            return Err(malformed_output(&first, "true or false, on which the verdict depends"));
        }
    }
    Ok(report)
}

/// Checks one set, except its `unclear` elements. `status` returns the meaning of a result other
/// than true and false.
fn check_with(
    context: &mut KeyContext<'_, '_>,
    status: impl Fn(&OpView<'_>) -> Option<bool>,
    unclear: &BTreeSet<&Value>,
) -> Result<KeyReport, Unknown> {
    let mut numbers = Numbers::default();
    let mut elements: Vec<ModelCalls<Membership>> = Vec::new();
    for (at, op) in context.group.ops().enumerate() {
        let Some((element, call)) = set_operation(&op, status(&op))? else { continue };
        if unclear.contains(element) {
            continue;
        }
        let number = numbers.id(element) as usize;
        elements.resize_with(numbers.values.len(), ModelCalls::new);
        elements[number].push(&context.group, at as u32, call);
    }
    // The search also finds the evidence for an element that is already known to be invalid.
    elements.retain(|element| used_once(&element.calls) != Some(true));
    // Elements that may be initial ones come last. In this order, assuming them does not change
    // which of the others is blamed.
    elements.sort_by_key(|element| {
        let end = context.op(element.ops[0] as usize).complete;
        let is_old = element.calls[0].output == Some(MembershipOutput::Present)
            || end.is_some_and(EventView::is_synthetic);
        (is_old, element.calls.last().map(|call| call.invoke))
    });
    let state = |present: &bool| if *present { "in the set" } else { "not in the set" }.into();
    let reports = elements.into_iter().map(|element| element.search(context, &Membership, state));
    Ok(worst(reports, Algorithm::Intervals))
}

type ElementCall = Call<MembershipInput, MembershipOutput>;

/// Checks an element that was added at most once and removed at most once. Returns `None` if
/// there are more such calls, if a call crashed, or if a `remove` did not report whether it
/// changed the set.
fn used_once(calls: &[ElementCall]) -> Option<bool> {
    use MembershipInput::{Add, Remove};
    use MembershipOutput::{Absent, Done, Present};
    let (mut add, mut remove): (Option<&ElementCall>, Option<&ElementCall>) = (None, None);
    // The lower and upper bounds of the two moments.
    let (mut added, mut removed) = ((0, u64::MAX), (0, u64::MAX));
    for call in calls {
        match (call.input, call.output) {
            (Add, Some(Absent | Done)) if add.is_none() => add = Some(call),
            (Remove, Some(Present)) if remove.is_none() => remove = Some(call),
            (_, None) | (Add, Some(Absent | Done)) | (Remove, Some(Present | Done)) => return None,
            (_, Some(Present)) => {
                added.1 = added.1.min(call.complete?);
                removed.0 = removed.0.max(call.invoke);
            }
            (_, Some(_)) => {}
        }
    }
    let seen = added.1 != u64::MAX;
    let Some(add) = add else { return Some(remove.is_none() && !seen) };
    added = (add.invoke, added.1.min(add.complete?));
    if let Some(remove) = remove {
        let end = remove.complete?;
        removed = (removed.0.max(remove.invoke).max(add.invoke), end);
        added.1 = added.1.min(end);
    } else {
        removed = (u64::MAX, u64::MAX);
    }
    let fits = added.0 < added.1 && (remove.is_none() || removed.0 < removed.1);
    if !fits || added.1 >= removed.0 {
        return Some(fits);
    }
    let found_absent = |call: &&ElementCall| call.output == Some(Absent) && call.input != Add;
    let is_outside = |call: &ElementCall| call.invoke < added.1 || call.complete > Some(removed.0);
    Some(calls.iter().filter(found_absent).all(is_outside))
}
