//! Checks whether a run tested what it planned to test.

use crate::checking::share::{during_and_after_faults, faults_end, is_answered};
use crate::plan::nemesis::windows::{self, FaultEvent, fault_event};
use quorate_checkers::checker::{BANK, CAUSAL_REVERSE, Case, Checker, LOCK, LONG_FORK};
use quorate_checkers::final_phase;
use quorate_checkers::history::{EventType, EventView, History, OpView};
use quorate_checkers::transactions::Workload;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::CheckerReport;
use quorate_workloads::kinds::{self, KINDS, has_changed, has_writes};
use std::collections::{BTreeMap, BTreeSet};

/// If no larger share of the operations succeeds after the first fault, the run has tested nothing.
const ANSWERED_MIN: f64 = 0.01;
/// With fewer reads or changes than this, all reads may find the same by chance.
pub(crate) const SUCCESSES_MIN: usize = 20;

/// Why a run of transactions is undecided if the database refused all changes.
pub(crate) const NO_WRITES: &str = "no transaction that writes succeeded";

/// Reports "unknown" for runs that were interrupted or whose faults had no effect.
pub(super) static RUN: Checker = Checker {
    name: "run",
    about: "whether the run completed and its faults took effect",
    applies_to: |_, case| incomplete(case).is_some(),
    check: |case| CheckerReport::unknown(incomplete(case).unwrap_or_default()),
};

/// Returns why a run tested less than it planned, if it did.
fn incomplete(case: &Case<'_>) -> Option<String> {
    if let Some(why) = final_phase::unfinished(case.history) {
        return Some(why);
    }
    let needs_faults = case.claims.needs_faults?;
    if final_phase::nemesis_events(case.history, final_phase::FINAL_PHASE).next().is_none() {
        return Some("the run was cut short: the final phase is missing".to_owned());
    }
    // Weak models allow a database to store nothing, and a bank keeps its total that way.
    let may_forget = case.claims.transactions.is_some()
        || !case.claims.registers.is_empty()
        || !case.claims.isolation.is_empty()
        || [&BANK, &CAUSAL_REVERSE, &LONG_FORK]
            .iter()
            .any(|it| case.claims.guarantees.contains(it));
    let locks = case.claims.guarantees.contains(&&LOCK).then_some(case.history);
    if let Some(why) = idle_load(case.history, may_forget).or_else(|| stuck_locks(locks?)) {
        return Some(why);
    }
    if !needs_faults {
        return None;
    }
    if !windows::any_took_effect(case.history) {
        let begins = |it: &EventView<'_>| matches!(fault_event(it.f()), FaultEvent::Begins(_));
        let mut faults = case.history.nemesis().filter(begins).peekable();
        if faults.peek().is_none() {
            return Some("the load ended before the first fault; raise --time-limit".to_owned());
        }
        let skipped = faults.find(|event| windows::outcome(*event) == Some("skipped"));
        let why = skipped.and_then(|event| event.error()?.as_str()).unwrap_or(
            "no process was stopped, no message was lost or delayed, and no clock was changed",
        );
        return Some(format!("none of the planned faults took effect: {why}"));
    }
    let [during, after] = during_and_after_faults(case.history);
    let answered = during.answered + after.answered;
    let all = during.operations + after.operations;
    // If the last fault lasts until the end, the final phase shows whether the database recovers.
    let end = faults_end(case.history);
    let recovers = || case.history.ops().any(|op| op.invoke.time().0 >= end && is_answered(&op));
    let is_silent = answered as f64 <= ANSWERED_MIN * all as f64;
    (is_silent && (after.operations > 0 || !recovers())).then(|| match all {
        0 => "the load began no operation after a fault had certainly taken effect".to_owned(),
        _ => format!("only {answered} of {all} operations succeeded after the first fault"),
    })
}

/// Returns why the load of a run shows too little, if it does. A database that `may_forget` must
/// also show its changes to other clients.
pub(super) fn idle_load(history: &History, may_forget: bool) -> Option<String> {
    // Transactions that only read have the same name, so `stats` does not notice this.
    let mut writers = history.ops().filter(|op| has_writes(op.input())).peekable();
    if writers.peek().is_some() && writers.all(|op| op.outcome != EventType::Ok) {
        return Some(NO_WRITES.to_owned());
    }
    let unused = never_succeeded(history).map(|it| format!("no {it} succeeded during the load"));
    let invisible = || may_forget.then(|| invisible_changes(history))?;
    unused.or_else(invisible).or_else(|| stalled_changes(history))
}

/// Names a kind of operation that often failed in the load, and never succeeded there.
fn never_succeeded(history: &History) -> Option<&'static str> {
    let end = final_phase::begin(history).map(|event| event.index);
    let is_empty = |it: &Value| it.is_null() || *it == 0.into();
    let finds_nothing =
        |op: &OpView<'_>| found(op).iter().map(|it| is_empty(it.1)).min() == Some(true);
    // Without changes, there is nothing to read.
    history.ops().find(is_change)?;
    let kind = KINDS.iter().find(|(_, is_kind)| {
        let load = history.ops().take_while(|op| end.is_none_or(|end| op.invoke.index < end));
        let mut ops = load.filter(|op| is_kind(op.f(), op.input()));
        let failures = ops.try_fold(0, |failures, op| match op.output() {
            Some(_) if op.f().as_str() == "read" => finds_nothing(&op).then_some(failures),
            Some(result) => {
                (is_change(&op) && !has_changed(op.f(), result)).then_some(failures + 1)
            }
            None if op.outcome == EventType::Fail => Some(failures + 1),
            // An operation that hangs keeps its client from trying many others.
            None => Some(failures + 2),
        });
        failures >= Some(SUCCESSES_MIN)
    });
    kind.map(|(name, _)| *name)
}

/// Returns what is wrong if no change succeeded in the load that followed the last healing. There
/// is such load only if the changes before it had failed, too, and it lasts for the recovery time.
pub(crate) fn stalled_changes(history: &History) -> Option<String> {
    let healed = final_phase::nemesis_events(history, final_phase::LOAD_CONTINUED).next()?;
    let end = final_phase::begin(history)?;
    let changes = || history.ops().filter(|op| op.invoke.index < end.index && is_change(op));
    let last = changes().last()?;
    let successes = changes().filter(|op| op.output().is_some_and(|it| has_changed(op.f(), it)));
    let changed = successes.filter_map(|op| Some(op.complete?.time())).max();
    let mut late = changes().filter(|op| op.end().is_none_or(|it| it > healed.index));
    if changed >= Some(healed.time()) {
        return None;
    } else if Workload::guess(history) == Ok(Workload::ClosedPredicate)
        && late.all(|op| op.outcome == EventType::Ok)
    {
        let why = "the last changes had no effect, and the workload had no more to try; for \
                   `closed-predicate`, raise its option `rows`";
        return Some(why.to_owned());
    }
    let since = changed.map(|time| format!(" after {:.1} s", time.0 as f64 / 1e9));
    let sign = match last.complete.and_then(EventView::error_line) {
        Some(error) => format!(". The last error: {error:.200}"),
        None if last.output() == Some(&"refused".into()) => {
            ". The last order was refused; check that new items are in stock".to_owned()
        }
        None => String::new(),
    };
    Some(format!(
        "no change succeeded{}, not even in {:.0} s without faults{sign}",
        since.unwrap_or_default(),
        (end.time().0 - healed.time().0) as f64 / 1e9
    ))
}

/// Returns what is wrong if no lock had a second holder, although many tried after its release.
fn stuck_locks(history: &History) -> Option<String> {
    let (mut acquired, mut released, mut failures) = (BTreeSet::new(), BTreeSet::new(), 0);
    for op in history.ops() {
        match (op.f().as_str(), op.outcome) {
            ("acquire", EventType::Ok) if !acquired.insert(op.key()) => return None,
            ("acquire", EventType::Fail) => failures += usize::from(released.contains(&op.key())),
            ("release", EventType::Ok) => _ = released.insert(op.key()),
            _ => {}
        }
    }
    (failures >= SUCCESSES_MIN).then(|| {
        format!(
            "no lock was acquired again after its release, in {failures} attempts. Check that \
             `release` frees the lock"
        )
    })
}

/// Returns what is wrong if all reads found the same, or only the changes of their own client,
/// although many of them ran beside many changes.
fn invisible_changes(history: &History) -> Option<String> {
    let read = same_result(history).or_else(|| only_own_changes(history))?;
    let mut changes = history.ops().filter(|op| op.outcome == EventType::Ok && is_change(op));
    changes.nth(SUCCESSES_MIN - 1)?;
    Some(format!(
        "no change became visible to other operations: all read {read}. Check that the client \
         commits, and that it reads from where it writes"
    ))
}

/// Describes the result of all reads, if there are many and they found the same.
fn same_result(history: &History) -> Option<String> {
    let (end, mut first, mut reads) = (faults_end(history), None, 0);
    for op in history.ops() {
        for (_, value) in found(&op) {
            (*first.get_or_insert(value) == value).then_some(())?;
            reads += usize::from(op.invoke.time().0 < end);
        }
    }
    let value = first.filter(|_| reads >= SUCCESSES_MIN)?;
    Some(if value.is_null() { "nothing".to_owned() } else { value.to_string() })
}

/// Describes the reads if results changed only after their own client had changed the key,
/// although many followed a change by another client.
fn only_own_changes(history: &History) -> Option<String> {
    let (end, mut first, mut misses) = (faults_end(history), None, 0);
    // For each key the number of changes. For each client and key its last result and that number
    // then, or `None` if it has changed the key since.
    let (mut changes, mut known) = (BTreeMap::new(), BTreeMap::new());
    for op in history.ops().filter(|op| op.outcome == EventType::Ok) {
        let client = op.invoke.process();
        for (key, value) in found(&op) {
            let count = changes.get(&key).copied().unwrap_or(0);
            let last = known.insert((client, key), Some((value, count)));
            let last = last.unwrap_or_else(|| Some((*first.get_or_insert(value), 0)));
            let Some((expected, before)) = last else { continue };
            // A rollback takes a client back to the first value.
            (expected == value || first == Some(value)).then_some(())?;
            misses += usize::from(before < count && op.invoke.time().0 < end);
        }
        let steps = op.input().items_or_self().iter().filter_map(Value::as_list);
        let written = steps.filter(|it| it.first().and_then(Value::as_str) != Some("r"));
        let keys = written.map(|step| step.get(1)).chain([op.key(), None]);
        for key in keys.filter(|_| is_change(&op)) {
            *changes.entry(key).or_insert(0) += 1;
            known.insert((client, key), None);
        }
    }
    (misses >= SUCCESSES_MIN).then(|| "only the changes of their own client".to_owned())
}

fn is_change(op: &OpView<'_>) -> bool {
    kinds::is_change(op.f(), op.input())
}

/// Returns the keys and values that an operation read before it changed anything. A read without
/// a key depends on all keys. An empty collection counts as `null`.
fn found<'a>(op: &OpView<'a>) -> Vec<(Option<&'a Value>, &'a Value)> {
    let plain = |value: &'a Value| if value.is_empty_collection() { &Value::Null } else { value };
    if op.input().is_null() {
        return Vec::from_iter(op.output().map(|value| (op.key(), plain(value))));
    }
    let read = |step: &'a Value| match step.as_list() {
        Some([f, key, value]) if f.as_str() == Some("r") => Some((Some(key), plain(value))),
        Some([f, _, rows]) if f.as_str() == Some("rp") => Some((None, plain(rows))),
        _ => None,
    };
    op.output().and_then(Value::as_list).unwrap_or_default().iter().map_while(read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_checkers::checker::Claims;
    use quorate_checkers::final_phase::{MAIN_PHASE, RUN_ENDED};
    use quorate_checkers::history::jsonl;

    fn phase(f: &str) -> Vec<String> {
        vec![format!(r#""nemesis","type":"info","f":"{f}""#)]
    }

    fn done(f: &str) -> Vec<String> {
        vec![format!(r#""nemesis","type":"info","f":"{f}","outcome":"installed""#)]
    }

    fn op(f: &str, value: &str, outcome: Option<&str>) -> Vec<String> {
        let kinds = outcome.map(|outcome| ["invoke", outcome]).into_iter().flatten();
        kinds.map(|kind| format!(r#"0,"type":"{kind}","f":"{f}","value":{value}"#)).collect()
    }

    /// Returns a history with one event in each second.
    fn history(events: &[Vec<String>]) -> History {
        let line = |(at, rest)| format!(r#"{{"time":{at}000000000,"process":{rest}}}"#);
        let lines: Vec<String> = (1..).zip(events.concat()).map(line).collect();
        jsonl::read(lines.join("\n").as_bytes(), "test").unwrap()
    }

    #[test]
    fn a_change_must_become_visible() {
        for (rows, is_visible) in [("{}", false), (r#"{"1":1}"#, true)] {
            let steps = format!(r#"[["r",1,null],["rp",true,{rows}],["w",1,1]]"#);
            let history = history(&vec![op("txn", &steps, Some("ok")); 20]);
            assert_eq!(invisible_changes(&history).is_none(), is_visible);
        }
    }

    #[test]
    fn a_change_must_become_visible_to_another_client() {
        // Each round has a transfer, and then a read of the same client and of another one.
        for (reader, is_shared, is_visible) in [(1, true, true), (1, false, false), (0, true, true)]
        {
            let read = |client: i64, balance: i64| {
                let line = |rest: &str| format!(r#"{client},"f":"read",{rest}"#);
                vec![line(r#""type":"invoke""#), line(&format!(r#""type":"ok","value":{balance}"#))]
            };
            let round = |at: i64| {
                let transfer = op("transfer", r#"{"amount":1}"#, Some("ok"));
                [transfer, read(0, at), read(reader, if is_shared { at } else { 0 })].concat()
            };
            let history = history(&(1..30).map(round).collect::<Vec<_>>());
            assert_eq!(invisible_changes(&history).is_none(), is_visible, "{reader} {is_shared}");
        }
    }

    #[test]
    fn a_rollback_shows_no_change_of_another_client() {
        let (read, change) = (|seen| op("read", seen, Some("ok")), op("transfer", "1", Some("ok")));
        let read = |seen| vec![read("null").remove(0), read(seen).remove(1)];
        let other = change.iter().map(|line| format!("1{}", &line[1..])).collect();
        let round = [read("9"), change, read("8"), other, read("9")].concat();
        assert!(invisible_changes(&history(&vec![round; 20])).is_some());
    }

    #[test]
    fn a_released_lock_must_be_acquired_again() {
        for last in ["ok", "fail"] {
            let mut events = vec![op("acquire", "1", Some("ok")), op("release", "1", Some("ok"))];
            events.extend(vec![op("acquire", "2", Some("fail")); 20]);
            events.push(op("acquire", "3", Some(last)));
            assert_eq!(stuck_locks(&history(&events)).is_none(), last == "ok");
        }
    }

    #[test]
    fn a_refused_order_or_a_delete_without_a_row_does_not_end_a_stall() {
        assert!(has_changed("txn", &Value::from_json(r#"[["poll"],["send",1,[0,5]]]"#).unwrap()));
        assert!(has_changed("place", &"placed".into()) && !has_changed("place", &"refused".into()));
        for found in [Value::Null, Value::Int(5)] {
            let step = |f: &str, value: &Value| Value::list([f.into(), 1.into(), value.clone()]);
            let steps = Value::list([step("r", &found), step("delete", &Value::Null)]);
            assert_eq!(has_changed("txn", &steps), !found.is_null());
        }
    }

    #[test]
    fn each_kind_of_operation_must_succeed() {
        let idle = r#"[["r",1,null],["delete",1,null]]"#;
        for (f, failed, succeeded, is_enough) in [
            ("txn", idle, idle, false),
            ("txn", idle, r#"[["r",1,5],["delete",1,null]]"#, true),
            ("txn", r#"[["r",1,null]]"#, r#"[["w",1,5]]"#, false),
            ("txn", r#"[["rp",["=",1],null]]"#, r#"[["rp",true,{}]]"#, false),
            ("txn", r#"[["w",1,5],["w",2,5]]"#, r#"[["w",1,5],["w",1,6]]"#, false),
            ("txn", r#"[["r",1,null],["w",1,5]]"#, r#"[["w",1,6],["r",1,6]]"#, false),
            ("txn", r#"[["r",1,null],["r",2,null]]"#, r#"[["r",1,5]]"#, false),
            ("add", "-1", "1", false),
            ("append", r#"{"event":1,"expected":0}"#, r#"{"event":2}"#, false),
            ("read", "null", "null", false),
            ("read", "null", r#"[["r",1,0],["r",2,null]]"#, false),
            ("read", "null", r#"[["r",1,5],["r",2,null]]"#, true),
            ("view", "7", "0", false),
            ("view", "7", "8", true),
        ] {
            let mut events = vec![op(f, failed, Some("fail")); 20 - usize::from(succeeded == idle)];
            events.extend([op(f, succeeded, Some("ok")), op("write", "1", Some("ok"))]);
            assert_eq!(never_succeeded(&history(&events)).is_none(), is_enough, "{succeeded}");
        }
    }

    #[test]
    fn a_final_read_does_not_stand_in_for_those_of_the_load() {
        let hang = |client: u32| {
            let lines = op("read", "null", Some("info"));
            lines.iter().map(|line| line.replacen('0', &client.to_string(), 1)).collect()
        };
        let mut events: Vec<Vec<String>> = (1..=10).map(hang).collect();
        assert_eq!(never_succeeded(&history(&events)), None, "a storm only reads");
        events.push(op("write", "1", Some("ok")));
        events.extend([phase(final_phase::FINAL_PHASE), op("read", "1", Some("ok"))]);
        assert_eq!(never_succeeded(&history(&events)), Some("read of a written value"));
    }

    #[test]
    fn a_load_without_changes_left_does_not_blame_the_database() {
        let (insert, delete) = (r#"[["insert",1,1]]"#, r#"[["r",1,null],["delete",1,null]]"#);
        for (f, first, last, outcome, is_used_up) in [
            ("txn", insert, insert, Some("fail"), false),
            ("txn", insert, delete, Some("ok"), true),
            ("txn", insert, insert, None, true),
            ("write", "1", "2", None, false),
            ("txn", r#"[["append",1,1]]"#, "2", None, false),
        ] {
            let events = [
                op(f, first, Some("fail")),
                phase(final_phase::LOAD_CONTINUED),
                op(f, last, outcome),
                phase(final_phase::FINAL_PHASE),
            ];
            let why = stalled_changes(&history(&events)).unwrap();
            assert_eq!(why.contains("no more to try"), is_used_up);
        }
    }

    /// The arguments are the outcomes of an operation during the fault, of one after it, and of one
    /// in the final phase.
    #[test]
    fn something_must_succeed_after_the_first_fault() {
        for (during, after, last, is_enough) in [
            (Some("ok"), None, None, true),
            (Some("fail"), Some("ok"), None, true),
            (Some("fail"), Some("fail"), Some("ok"), false),
            (Some("fail"), None, Some("ok"), true),
            (Some("fail"), None, Some("fail"), false),
            (Some("fail"), None, None, false),
            (None, None, None, false),
        ] {
            let read = |outcome| op("read", "null", outcome);
            let events = [
                phase(MAIN_PHASE),
                done("kill"),
                read(during),
                done("start"),
                read(after),
                phase(final_phase::FINAL_PHASE),
                read(last),
                phase(RUN_ENDED),
            ];
            let history = history(&events);
            let claims = &Claims { needs_faults: Some(true), ..Claims::default() };
            let why = incomplete(&Case { history: &history, claims, threads: 1, stop: &|| false });
            assert_eq!(why.is_none(), is_enough, "{during:?} {after:?} {last:?}: {why:?}");
            assert_eq!(why.is_some_and(|it| it.contains("began no operation")), during.is_none());
        }
    }
}
