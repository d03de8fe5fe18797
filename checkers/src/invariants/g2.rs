//! G2: of several inserts into a group that each require it to be empty, at most one may succeed
//! (Jepsen's `adya`; Adya, *Weak Consistency*, 1999: a cycle with predicate anti-dependencies).

use super::{Findings, is_granted, results};
use crate::history::EventType::Fail;
use crate::history::{History, OpView};
use crate::linearizable::describe::describe;
use crate::linearizable::success;
use crate::value::Value;
use crate::verdict::CheckerReport;
use std::collections::{BTreeMap, BTreeSet};

/// Checks whether at most one insert per group succeeds, if each requires the group to be empty.
pub fn check(history: &History) -> CheckerReport {
    let mut findings = Findings::new("g2").only(history, &["insert", "read"]);
    if has_rows(history.initial()) {
        findings.undecided(|| "the groups must be empty at first".to_owned());
    }
    let inserts = || history.ops().filter(|op| op.f().as_str() == "insert" && op.outcome != Fail);
    let (read, last_reads) = reads(history, &mut findings);
    let mut unexplained = read.clone();
    let mut groups: BTreeMap<Group<'_>, Vec<OpView<'_>>> = BTreeMap::new();
    let has_counts =
        results(history.ops(), "insert").any(|(op, it)| it.as_int().is_some() && it != op.input());
    let is_zero = |op: &OpView<'_>| has_counts && op.output() == Some(&Value::Int(0));
    for op in inserts().filter(|op| is_granted(op) && !is_zero(op)) {
        unexplained.remove(&(op.key(), op.input()));
    }
    for op in inserts() {
        // A row that was read shows that one of its crashed inserts took effect.
        if is_granted(&op) || op.output().is_none() && unexplained.remove(&(op.key(), op.input())) {
            groups.entry(op.key()).or_default().push(op);
        }
    }
    for op in inserts().filter(is_zero) {
        unexplained.remove(&(op.key(), op.input()));
    }
    let granted = inserts().filter(|op| is_granted(op) && !op.returned_error());
    let granted: Vec<_> = granted.filter_map(|op| op.output()).collect();
    let statuses = BTreeSet::from_iter(&granted);
    let are_ids = statuses.len() == granted.len() && granted.iter().all(|it| it.as_int() > Some(0));
    let are_counts =
        results(history.ops(), "insert").all(|(op, it)| it.as_int() <= Some(1) || it == op.input());
    let returns_rows = returns_rows(inserts());
    let ((short, refusals), mut inserted) = (missed(&groups, &read, &last_reads), 0);
    for (key, ops) in &groups {
        let Some(group) = key else {
            findings.undecided(|| format!("event {} inserts into no group", ops[0].invoke.index));
            continue;
        };
        // Statuses that vary may be refusals, unless they are counts or generated ids.
        let is_clear = |op: &OpView<'_>| match op.output() {
            None | Some(Value::Bool(true)) => true,
            _ if is_zero(op) || op.returned_error() => false,
            Some(result) if result == op.input() || success(op) == Some(true) => true,
            Some(it) if short.contains(key) || refusals.contains(it) => false,
            _ if returns_rows => false,
            Some(it) => *it == Value::Int(1) && are_counts || statuses.len() == 1 || are_ids,
        };
        let (certain, unclear) = by_certainty(ops, is_clear, |row| read.contains(&(*key, row)));
        if let Some(op) = unclear.first().filter(|_| ops.len() > 1) {
            findings.undecided(|| format!("event {} may have inserted no row", op.invoke.index));
        }
        let may_count =
            |op: &&OpView<'_>| !is_zero(op) && op.output().is_none_or(|it| !refusals.contains(it));
        inserted += certain.len() + unclear.iter().filter(may_count).count();
        for op in certain.iter().skip(1) {
            findings.add("G2", [certain[0], *op], || {
                format!(
                    "{} and {} both found group {group} empty and inserted a row: whichever came \
                     second should have seen the other row.",
                    describe(&certain[0]),
                    describe(op)
                )
            });
        }
    }
    if let Some((_, row)) = unexplained.first() {
        findings.undecided(|| format!("row {row} was read, but no insert into its group added it"));
    }
    findings.detail("groups", groups.len());
    findings.report(inserted, "no insertion succeeded for certain")
}

/// Returns whether all inserts return a row of their group, which they may have found there. If
/// all return 1, that is a count.
fn returns_rows<'a>(inserts: impl Iterator<Item = OpView<'a>>) -> bool {
    let inserts: Vec<_> = inserts.collect();
    let added = inserts.iter().filter(|op| op.output().is_none_or(|it| it == op.input()));
    let rows: BTreeSet<_> = added.map(|op| (op.key(), op.input())).collect();
    let mut results =
        inserts.iter().filter(|op| is_granted(op)).filter_map(|op| Some((op.key(), op.output()?)));
    results.clone().any(|(_, it)| *it != Value::Int(1)) && results.all(|it| rows.contains(&it))
}

/// Returns whether an initial value has rows, for all groups or as a map for each.
fn has_rows(initial: &Value) -> bool {
    let has = |it: &Value| !it.is_null() && it.as_items().is_none_or(|it| !it.is_empty());
    initial.as_map().map_or(has(initial), |all| all.iter().any(|(_, it)| has(it)))
}

/// The key of a group.
type Group<'a> = Option<&'a Value>;

/// The last read of each group, with its rows.
type LastReads<'a> = BTreeMap<Group<'a>, (OpView<'a>, &'a [Value])>;

/// Returns all rows that were read, and the last reads.
fn reads<'a>(
    history: &'a History,
    findings: &mut Findings,
) -> (BTreeSet<(Group<'a>, &'a Value)>, LastReads<'a>) {
    let (mut read, mut last_reads) = (BTreeSet::new(), BTreeMap::new());
    for (op, rows) in results(history.ops(), "read") {
        if rows.as_items().is_none() && !rows.is_null() {
            findings.undecided(|| format!("event {} read no list of rows", op.invoke.index));
        }
        let rows = rows.as_items().unwrap_or_default();
        if BTreeSet::from_iter(rows).len() < rows.len() {
            findings.undecided(|| format!("event {} read a row twice", op.invoke.index));
        }
        last_reads.insert(op.key(), (op, rows));
        read.extend(rows.iter().map(|row| (op.key(), row)));
    }
    (read, last_reads)
}

/// Returns the groups whose last read has too few rows, and the results of the inserts whose rows
/// it missed. These may mean a refusal in any group.
fn missed<'a>(
    groups: &BTreeMap<Group<'a>, Vec<OpView<'a>>>,
    read: &BTreeSet<(Group<'a>, &'a Value)>,
    last_reads: &LastReads<'a>,
) -> (BTreeSet<Group<'a>>, BTreeSet<&'a Value>) {
    let (mut short, mut results) = (BTreeSet::new(), BTreeSet::new());
    for (key, ops) in groups {
        let Some((last, rows)) = last_reads.get(key) else { continue };
        let is_seen = |op: &OpView<'_>| op.output().is_none() || rows.contains(op.input());
        let due = ops.iter().filter(|op| is_seen(op) || op.precedes(last));
        if due.clone().count() > rows.len() {
            short.insert(*key);
            let unread = due.filter(|op| !read.contains(&(*key, op.input())));
            results.extend(unread.filter_map(OpView::output));
        }
    }
    (short, results)
}

/// Splits the inserts of a group into those that certainly added a row, and the others. Each row
/// that was read vouches for one insert.
fn by_certainty<'a>(
    ops: &[OpView<'a>],
    is_clear: impl Fn(&OpView<'a>) -> bool,
    was_read: impl Fn(&'a Value) -> bool,
) -> (Vec<OpView<'a>>, Vec<OpView<'a>>) {
    let mut rows: BTreeSet<_> = ops.iter().filter(|op| is_clear(op)).map(OpView::input).collect();
    let is_certain =
        |op: &OpView<'a>| is_clear(op) || was_read(op.input()) && rows.insert(op.input());
    ops.iter().copied().partition(is_certain)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::{history, history_of, kinds};
    use crate::verdict::Valid;

    #[test]
    fn second_insertion_into_a_group_is_a_violation() {
        let insert = |process: u8, how: &str, group: u8, row: u8| {
            [
                format!("{process} invoke insert {group} {row}"),
                format!("{process} {how} insert {group} {row}"),
            ]
        };
        let report = |inserts: &[[String; 2]]| check(&history_of(inserts.concat()));
        let one = [insert(0, "ok", 0, 0), insert(1, "fail", 0, 1), insert(2, "ok", 1, 2)];
        assert_eq!(report(&one).valid, Valid::True);
        let mut filled = history(&["0 invoke insert 0 1", "0 ok insert 0 1"]);
        filled.set_initial(Value::from([7_i64]));
        assert_eq!(check(&filled).valid, Valid::Unknown);
        filled.set_initial(Value::from(serde_json::json!({"0": []})));
        assert_eq!(check(&filled).valid, Valid::True);
        let two = [insert(0, "ok", 0, 0), insert(1, "ok", 0, 1)];
        assert_eq!(kinds(&report(&two)), ["G2"]);
        assert_eq!(report(&[insert(0, "info", 0, 0)]).valid, Valid::Unknown);
        for refusal in ["false", "[1,false]"] {
            let refused = ["1 invoke insert 0 1".to_owned(), format!("1 ok insert 0 {refusal}")];
            assert_eq!(report(&[insert(0, "ok", 0, 0), refused]).valid, Valid::True, "{refusal}");
        }
    }
}
