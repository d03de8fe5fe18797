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
    let has_rows = |it: &Value| !it.is_null() && it.as_items().is_none_or(|it| !it.is_empty());
    let initial = history.initial();
    if initial.as_map().map_or(has_rows(initial), |all| all.iter().any(|(_, it)| has_rows(it))) {
        findings.undecided(|| "the groups must be empty at first".to_owned());
    }
    let mut first: BTreeMap<&Value, OpView<'_>> = BTreeMap::new();
    let mut inserted = 0;
    let inserts = || history.ops().filter(|op| op.f().as_str() == "insert" && op.outcome != Fail);
    let (mut unexplained, mut last_reads) = (BTreeSet::new(), BTreeMap::new());
    for (op, rows) in results(history.ops(), "read") {
        if rows.as_items().is_none() && !rows.is_null() {
            findings.undecided(|| format!("event {} read no list of rows", op.invoke.index));
        }
        let rows = rows.as_items().unwrap_or_default();
        if BTreeSet::from_iter(rows).len() < rows.len() {
            findings.undecided(|| format!("event {} read a row twice", op.invoke.index));
        }
        last_reads.insert(op.key(), (op, rows.len()));
        unexplained.extend(rows.iter().map(|row| (op.key(), row)));
    }
    let is_clear = clear_results(inserts().filter(is_granted).collect(), last_reads);
    // Each of these rows vouches for one insert whose result is unclear.
    let mut read = unexplained.clone();
    for op in inserts().filter(is_granted) {
        unexplained.remove(&(op.key(), op.input()));
        if is_clear(&op) {
            read.remove(&(op.key(), op.input()));
        }
    }
    // A row that was read shows that one of its crashed inserts took effect.
    for op in inserts().filter(|op| {
        is_granted(op) || op.output().is_none() && unexplained.remove(&(op.key(), op.input()))
    }) {
        let Some(group) = op.key() else {
            findings.undecided(|| format!("event {} inserts into no group", op.invoke.index));
            continue;
        };
        if !is_clear(&op) && !read.remove(&(op.key(), op.input())) {
            findings.undecided(|| format!("event {} may have inserted no row", op.invoke.index));
            continue;
        }
        inserted += 1;
        let earlier = *first.entry(group).or_insert(op);
        if earlier.position != op.position {
            findings.add("G2", [earlier, op], || {
                format!(
                    "{} and {} both found group {group} empty and inserted a row: whichever came \
                     second should have seen the other row.",
                    describe(&earlier),
                    describe(&op)
                )
            });
        }
    }
    if let Some((_, row)) = unexplained.first() {
        findings.undecided(|| format!("row {row} was read, but no insert into its group added it"));
    }
    findings.detail("groups", first.len());
    findings.report(inserted, "no insertion succeeded")
}

/// Returns a test whether the result of one of these inserts shows that it added a row. A status
/// does not if the last read of its group, given with its number of rows, has too few. Nor does it
/// if the statuses vary, unless they are counts or generated ids.
fn clear_results<'a>(
    inserts: Vec<OpView<'a>>,
    mut last_reads: BTreeMap<Option<&'a Value>, (OpView<'a>, usize)>,
) -> impl Fn(&OpView<'a>) -> bool {
    let mut short = BTreeSet::new();
    for op in &inserts {
        if let Some((_, rows)) = last_reads.get_mut(&op.key()).filter(|it| op.precedes(&it.0)) {
            short.extend((*rows == 0).then(|| op.key()));
            *rows = rows.saturating_sub(1);
        }
    }
    let distinct: BTreeSet<_> = inserts.iter().filter_map(|op| op.output()).collect();
    let are_ids =
        distinct.len() == inserts.len() && distinct.iter().all(|it| it.as_int() > Some(0));
    move |op| match op.output() {
        None | Some(Value::Bool(true)) => true,
        Some(result) if result == op.input() || success(op) == Some(true) => true,
        Some(Value::Int(0)) => false,
        Some(_) if short.contains(&op.key()) => false,
        Some(result) => *result == Value::Int(1) || distinct.len() == 1 || are_ids,
    }
}

#[cfg(test)]
mod tests {
    use super::super::support::{history, kinds};
    use super::*;
    use crate::verdict::Valid;

    #[test]
    fn second_insertion_into_a_group_is_a_violation() {
        let insert = |process: u8, how: &str, group: u8, row: u8| {
            [
                format!("{process} invoke insert {group} {row}"),
                format!("{process} {how} insert {group} {row}"),
            ]
        };
        let report = |inserts: &[[String; 2]]| {
            let lines = inserts.concat();
            check(&history(&lines.iter().map(String::as_str).collect::<Vec<_>>()))
        };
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
