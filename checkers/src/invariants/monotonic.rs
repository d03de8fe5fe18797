//! Monotonic counters: values must never decrease, no two increments of a counter may return the
//! same value, and no value may come from increments that did not happen.
//!
//! `inc` adds 1 and returns the new value, and `read` returns the value, or `null` for a counter
//! that nobody incremented. The check takes one pass over the events. It maintains the highest
//! value that any completed operation returned for each counter, and the highest for each client.
//! Both are stored when an operation begins. Its own result must not be lower, and that of an
//! increment must be higher.
//!
//! Each result also limits the value that the counter had at first: all increments that had ended
//! when the operation began are included in it, and none that began after its end. If the limits
//! of two operations contradict each other, the later one returned an `impossible-value`. So did
//! an operation whose limits exclude the initial value, if the history has one.

use super::Findings;
use crate::history::{EventType, History, OpView, Process};
use crate::linearizable::describe::describe;
use crate::linearizable::success;
use crate::value::Value;
use crate::verdict::{CheckerReport, Valid};
use std::collections::BTreeMap;

/// A value with the operation that returned it.
type LastResult<'a> = Option<(i64, OpView<'a>)>;

/// The facts about a counter at some event.
#[derive(Default)]
struct Counter<'a> {
    /// The number of increments that may have begun to take effect, and of those that ended.
    begun: i64,
    ended: i64,
    highest: LastResult<'a>,
    /// The first operation that returned each value as that of its increment.
    given: BTreeMap<i64, OpView<'a>>,
    /// The least and the greatest value that the counter can have had at first.
    least: LastResult<'a>,
    most: LastResult<'a>,
}

/// The facts that were known when an operation began.
#[derive(Clone, Copy)]
struct Floor<'a> {
    own: LastResult<'a>,
    all: LastResult<'a>,
    ended: i64,
}

/// Checks whether counters never decrease and no two increments return the same value.
pub fn check(history: &History) -> CheckerReport {
    let was_empty = history.has_known_start() && history.initial().is_null();
    let report = check_from(history, was_empty);
    // A violation that holds for any start is shown by two operations, without all earlier ones.
    let shorter = (was_empty && report.valid == Valid::False).then(|| check_from(history, false));
    shorter.filter(|it| it.valid == Valid::False).unwrap_or(report)
}

fn check_from(history: &History, was_empty: bool) -> CheckerReport {
    let mut findings = Findings::new("monotonic").only(history, &["inc", "read"]);
    findings.need_real_time(history);
    findings.need_keys(&history.ops(), &["add"]);
    let initial = history.initial().as_int().or(was_empty.then_some(0));
    if initial.is_none() && !history.initial().is_null() {
        return CheckerReport::unknown("the initial value is not a 64-bit integer".to_owned());
    }
    let mut counters: BTreeMap<Option<&Value>, Counter<'_>> = BTreeMap::new();
    let mut own: BTreeMap<(Process, Option<&Value>), LastResult<'_>> = BTreeMap::new();
    let mut floors: BTreeMap<usize, Floor<'_>> = BTreeMap::new();
    let mut looked_at = 0;
    for event in history.events() {
        let Some(op) = history.op_at(event.index) else { continue };
        let (process, key, increment) = (op.process(), op.key(), op.f().as_str() == "inc");
        let (counter, index) = (counters.entry(key).or_default(), event.index);
        let own = own.entry((process, key)).or_default();
        if event.kind() == EventType::Invoke {
            if increment && !matches!(op.input(), Value::Null | Value::Int(1)) {
                let why = format!("event {index} increments by {}, and not by 1", op.input());
                return CheckerReport::unknown(why);
            }
            counter.begun += i64::from(increment && op.outcome != EventType::Fail);
            let floor = Floor { own: *own, all: counter.highest, ended: counter.ended };
            floors.insert(op.position, floor);
            continue;
        }
        let Some((floor, output)) = floors.remove(&op.position).zip(op.output()) else { continue };
        counter.ended += i64::from(increment && success(&op) != Some(false));
        let value = match output {
            Value::Int(value) => *value,
            Value::Null if !increment => 0,
            other => {
                findings.undecided(|| {
                    format!("event {index} returned {other}, which is not a 64-bit integer")
                });
                continue;
            }
        };
        looked_at += 1;
        let is_again = increment && counter.is_given(op, value, &mut findings);
        let is_below = compare(&floor, op, value, &mut findings);
        if !is_again && !is_below {
            counter.limit(initial, &floor, op, value, &mut findings);
        }
        for known in [&mut counter.highest, own] {
            if known.is_none_or(|(most, _)| most < value) {
                *known = Some((value, op));
            }
        }
    }
    findings.report(looked_at, "no operation succeeded")
}

impl<'a> Counter<'a> {
    /// Returns whether an earlier increment returned the same value.
    fn is_given(&mut self, op: OpView<'a>, value: i64, findings: &mut Findings) -> bool {
        let first = *self.given.entry(value).or_insert(op);
        let is_again = first.position != op.position;
        if is_again {
            findings.add("duplicate-increment", [first, op], || {
                let [one, other] = [first, op].map(|op| describe(&op));
                format!(
                    "{one} and {other} both set the counter to {value}: one increment was lost."
                )
            });
        }
        is_again
    }

    /// Derives the first value of the counter from a result, and compares it with the `initial`
    /// one, or else with what earlier results allow.
    fn limit(
        &mut self,
        initial: Option<i64>,
        floor: &Floor<'a>,
        op: OpView<'a>,
        value: i64,
        findings: &mut Findings,
    ) {
        let included = floor.ended + i64::from(op.f().as_str() == "inc");
        let (least, most) = (value.saturating_sub(self.begun), value.saturating_sub(included));
        if let Some(initial) = initial.filter(|initial| !(least..=most).contains(initial)) {
            let limit = if initial < least { self.begun } else { included };
            let subject = (op.key(), &Value::from([value, limit]));
            return findings.add_about("impossible-value", subject, [op], || {
                format!(
                    "{} returned {value}, but the counter was {initial} at first, and had been \
                     incremented between {included} and {} times.",
                    describe(&op),
                    self.begun
                )
            });
        }
        let above = self.most.filter(|(limit, _)| least > *limit);
        let below = self.least.filter(|(limit, _)| most < *limit);
        let contradicted = above.map(|(limit, by)| ("most", limit + self.begun, by));
        let contradicted =
            contradicted.or(below.map(|(limit, by)| ("least", limit.saturating_add(included), by)));
        if let Some((at, limit, by)) = contradicted {
            // With the limit, a smaller history cannot fail only because it lacks increments.
            let subject = (op.key(), &Value::from([value, limit]));
            findings.add_about("impossible-value", subject, [by, op], || {
                format!(
                    "{} returned {value}, but {} and the increments since then make it at {at} \
                     {limit}.",
                    describe(&op),
                    describe(&by)
                )
            });
        }
        if self.least.is_none_or(|(limit, _)| limit < least) {
            self.least = Some((least, op));
        }
        if self.most.is_none_or(|(limit, _)| limit > most) {
            self.most = Some((most, op));
        }
    }
}

/// Compares the result of an operation with the values known when it began. Returns whether it is
/// too low.
fn compare(floor: &Floor<'_>, op: OpView<'_>, value: i64, findings: &mut Findings) -> bool {
    let increment = op.f().as_str() == "inc";
    let is_above = |(most, _): &(i64, _)| value < *most || (increment && value == *most);
    let own = floor.own.filter(is_above);
    let Some((most, before)) = own.or(floor.all.filter(is_above)) else { return false };
    let kind = if own.is_some() { "non-monotonic" } else { "stale-read" };
    findings.add(kind, [before, op], || {
        let [now, before] = [op, before].map(|op| describe(&op));
        format!("{now} returned {value}, although {before} had already returned {most}.")
    });
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::{history, history_of, kinds};
    use crate::verdict::Valid;

    fn op(process: u8, f: &str, value: i64) -> [String; 2] {
        [format!("{process} invoke {f} 7 null"), format!("{process} ok {f} 7 {value}")]
    }

    fn checked(ops: &[[String; 2]]) -> CheckerReport {
        check(&history_of(ops.concat()))
    }

    #[test]
    fn each_kind_of_decrease_has_its_own_type() {
        let good = [op(0, "inc", 1), op(1, "read", 1), op(0, "inc", 2), op(1, "read", 2)];
        assert_eq!(checked(&good).valid, Valid::True);
        assert_eq!(kinds(&checked(&[op(0, "inc", 1), op(0, "read", 100)])), ["impossible-value"]);
        assert_eq!(kinds(&checked(&[op(0, "inc", 4), op(0, "inc", 6)])), ["impossible-value"]);
        assert_eq!(kinds(&checked(&[op(0, "inc", 2), op(0, "read", 1)])), ["non-monotonic"]);
        assert_eq!(kinds(&checked(&[op(0, "inc", 2), op(1, "read", 1)])), ["stale-read"]);
        let lost = [op(0, "inc", 1), op(1, "inc", 1)];
        assert_eq!(kinds(&checked(&lost)), ["duplicate-increment", "stale-read"]);
        assert_eq!(checked(&[]).valid, Valid::Unknown);
    }

    #[test]
    fn counters_begin_at_the_initial_value() {
        let valid = |initial: Value| {
            let mut history = history(&["0 invoke inc 7 null", "0 ok inc 7 6"]);
            history.set_initial(initial);
            check(&history).valid
        };
        assert_eq!([4, 5, 6].map(Value::Int).map(valid), [Valid::False, Valid::True, Valid::False]);
        assert_eq!(valid(Value::str("5")), Valid::Unknown);
    }

    #[test]
    fn concurrent_operations_may_return_either_value() {
        let report = check(&history(&[
            "0 invoke read 7 null",
            "1 invoke inc 7 null",
            "1 ok inc 7 1",
            "0 ok read 7 0",
            "1 invoke read 8 null",
            "1 ok read 8 0",
        ]));
        assert_eq!(report.valid, Valid::True);
    }
}
