//! Causal reverse: if a read shows a row, it must also show every row whose insertion had ended
//! before the insertion of that row began (Jepsen's `causal_reverse`).
//!
//! A failed insertion adds no row, so a read that shows it, or shows a row before its insertion
//! began, is an `unexpected-row`. If a row was inserted several times, because a client did not
//! know the outcome, the first insertion that may have succeeded counts, because it demands the
//! least of readers. Rows that nobody inserted may be older than the history; then the verdict is
//! unknown. The rows of the initial value need no insertion, and are `lost` if a read lacks them.
//! Each further copy of a row in one read needs an insertion of its own.
//!
//! Among the rows that a reader saw, the one whose insertion began last decides: every insertion
//! that had ended by then must be visible. Insertions are examined in the order in which they
//! ended, up to the first one that the reader missed. If that one ended too late to be required,
//! so did all others that it missed. The cost of a read therefore depends only on the number of
//! rows that it returned.

use super::{EventType, Findings, results};
use crate::history::{History, OpIndex, OpView};
use crate::linearizable::crashed_if_false;
use crate::linearizable::describe::{counted, describe};
use crate::value::Value;
use crate::verdict::CheckerReport;
use std::collections::{BTreeMap, BTreeSet};

/// The insertions into a table.
#[derive(Default)]
struct Table<'a> {
    /// For each row, the first insertion that may have succeeded, or else one that failed.
    insertions: BTreeMap<&'a Value, OpView<'a>>,
    /// For each row, the invocations of all insertions that may have succeeded.
    begun: BTreeMap<&'a Value, Vec<OpIndex>>,
    /// The successful insertions, by the event at which they ended.
    ended: BTreeMap<OpIndex, OpView<'a>>,
    /// For each row that was inserted and read, the read so far that ended first.
    shown: BTreeMap<&'a Value, OpView<'a>>,
}

impl<'a> Table<'a> {
    /// Notes the rows of the next read. Returns one that it lacks, with an earlier read of that.
    fn note_read(
        &mut self,
        read: OpView<'a>,
        rows: &BTreeSet<&'a Value>,
    ) -> Option<(&'a Value, OpView<'a>)> {
        let has_begun = |all: &Vec<OpIndex>| all.first().is_some_and(|at| Some(*at) < read.end());
        for row in rows.iter().filter(|row| self.begun.get(**row).is_some_and(has_begun)) {
            let first = self.shown.entry(row).or_insert(read);
            *first = std::cmp::min_by_key(*first, read, OpView::end);
        }
        let mut shown = self.shown.iter().map(|(row, op)| (*row, *op));
        shown.find(|(row, op)| op.precedes(&read) && !rows.contains(row))
    }
}

/// Checks whether rows become visible in the order of their insertion. If reads `are_current`, each
/// must also show the rows whose insertion had ended before it began, and those of earlier reads.
pub fn check(history: &History, are_current: bool) -> CheckerReport {
    let mut findings = Findings::new("causal-reverse").only(history, &["write", "insert", "read"]);
    findings.need_keys(&history.ops(), &["write", "insert"]);
    findings.need_real_time(history);
    findings.need_arguments(history);
    let (mut tables, mut stale, mut has_reverse) = (tables(history), Vec::new(), false);
    let (mut reads, has_known_start) = (0, history.has_known_start());
    for (read, rows) in results(history.ops(), "read") {
        reads += 1;
        let index = read.invoke.index;
        let Some(all) = rows.as_items().or(rows.is_null().then_some(&[])) else {
            findings.undecided(|| format!("the read at event {index} returned no list of rows"));
            continue;
        };
        let rows: BTreeSet<&Value> = all.iter().collect();
        let initial = BTreeSet::from_iter(findings.initial_items(history, read.key()));
        if let Some(row) = initial.difference(&rows).next() {
            let explain = || format!("{} lacks the initial row {row}.", reader(&read));
            findings.add("lost", [read], explain);
        }
        let table = tables.entry(read.key()).or_default();
        if all.len() > rows.len() {
            check_copies(history, table, read, &mut findings);
        }
        let added = rows.difference(&initial);
        let last = last_insertion(has_known_start, table, read, added, &mut findings);
        let missed = table.ended.values().copied().find(|op| !rows.contains(op.input()));
        if are_current {
            let inserted = missed.filter(|op| op.precedes(&read)).map(|op| (op.input(), op));
            stale.extend(inserted.or(table.note_read(read, &rows)).map(|missed| (missed, read)));
        }
        let Some((missed, last)) = missed.zip(last).filter(|(op, last)| op.precedes(last)) else {
            continue;
        };
        has_reverse = true;
        findings.add("causal-reverse", [missed, last, read], || {
            format!(
                "{} saw row {} but not row {}, although {} began only after {} had completed.",
                reader(&read),
                last.input(),
                missed.input(),
                describe(&last),
                describe(&missed)
            )
        });
    }
    // They usually have the same cause as a reverse, and would outnumber it.
    for ((row, missed), read) in stale.into_iter().filter(|_| !has_reverse) {
        findings.add("stale-read", [missed, read], || {
            let earlier = match missed.verb() {
                "read" => format!("client {} had read it", missed.process()),
                _ => format!("{} had completed", describe(&missed)),
            };
            format!("{} lacks row {row}, although {earlier} before.", reader(&read))
        });
    }
    findings.report(reads, "no read succeeded")
}

/// Returns the insertion of these rows that began last, and reports the rows that have none.
fn last_insertion<'a, 'r>(
    has_known_start: bool,
    table: &Table<'a>,
    read: OpView<'a>,
    rows: impl Iterator<Item = &'r &'r Value>,
    findings: &mut Findings,
) -> Option<OpView<'a>> {
    let index = read.invoke.index;
    let mut last: Option<OpView<'_>> = None;
    for row in rows {
        match table.insertions.get(*row) {
            Some(op) if op.outcome != EventType::Fail && !read.precedes(op) => {
                last = last.filter(|last| last.invoke.index > op.invoke.index).or(Some(*op));
            }
            Some(op) => findings.add("unexpected-row", [*op, read], || {
                let insertion = describe(op);
                format!("{} saw row {row}, but {insertion} cannot explain it.", reader(&read))
            }),
            None if has_known_start => {
                findings.add_about("unexpected", (read.key(), row), [read], || {
                    format!("{} saw row {row}, which nobody inserted.", reader(&read))
                });
            }
            None => findings.undecided(|| {
                format!(
                    "the read at event {index} returned row {row}, which nobody inserted; list \
                     the rows that the table had at first with --initial"
                )
            }),
        }
    }
    last
}

/// Finds rows that a read returned more often than they can have been inserted.
fn check_copies(history: &History, table: &Table<'_>, read: OpView<'_>, findings: &mut Findings) {
    let initial = findings.initial_items(history, read.key());
    let mut rows = Vec::from_iter(read.output().and_then(Value::as_items).unwrap_or_default());
    rows.sort_unstable();
    for copies in rows.chunk_by(|a, b| a == b).filter(|copies| copies.len() > 1) {
        let (row, count) = (copies[0], copies.len());
        let begun = table.begun.get(row).into_iter().flatten();
        let most = begun.filter(|at| Some(**at) < read.end()).count()
            + initial.iter().filter(|it| *it == row).count();
        let what = || format!("{} saw row {row} more often than it was inserted.", reader(&read));
        if count > most && history.has_known_start() {
            // With the limit, a smaller history cannot fail only because it lacks insertions.
            let subject = (read.key(), &Value::list([row.clone(), most.into()]));
            findings.add_about("unexpected-row", subject, [read], what);
        } else if count > most {
            findings.undecided(|| format!("{} List the first rows with --initial", what()));
        }
    }
}

/// Returns the table of each key.
fn tables(history: &History) -> BTreeMap<Option<&Value>, Table<'_>> {
    let mut tables: BTreeMap<Option<&Value>, Table<'_>> = BTreeMap::new();
    for op in history.ops().filter(|op| matches!(op.f().as_str(), "write" | "insert")) {
        let op = crashed_if_false(op);
        let table = tables.entry(op.key()).or_default();
        let first = table.insertions.entry(op.input()).or_insert(op);
        if first.outcome == EventType::Fail {
            *first = op;
        }
        let begun = table.begun.entry(op.input()).or_default();
        begun.extend((op.outcome != EventType::Fail).then_some(op.invoke.index));
        table.ended.extend(op.output().and(op.end()).map(|end| (end, op)));
    }
    tables
}

/// Describes a read without listing its many rows.
fn reader(read: &OpView<'_>) -> String {
    let rows = read.output().and_then(Value::as_items).map_or(0, <[Value]>::len);
    format!("A read of {} by client {}", counted(rows, "row"), read.process())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::{history, kinds};
    use crate::verdict::Valid;

    fn check(history: &History) -> CheckerReport {
        super::check(history, false)
    }

    fn checked(reads: &str) -> CheckerReport {
        check(&history(&[
            "0 invoke write 5 1",
            "0 ok write 5 1",
            "0 invoke write 5 2",
            "1 invoke write 5 3",
            "1 ok write 5 3",
            "0 ok write 5 2",
            "2 invoke read 5 null",
            &format!("2 ok read 5 {reads}"),
        ]))
    }

    #[test]
    fn rows_must_become_visible_in_insertion_order() {
        for (rows, expected) in [
            ("[]", &[][..]),
            ("[1]", &[]),
            ("[1,2]", &[]),
            ("[3,1]", &[]),
            ("[1,2,3]", &[]),
            ("[2]", &["causal-reverse"]),
            ("[3,2]", &["causal-reverse"]),
        ] {
            assert_eq!(kinds(&checked(rows)), expected, "{rows}");
        }
        assert_eq!(check(&history(&[])).valid, Valid::Unknown);
        for odd in ["[[2]]", "[1,4]", "{\"2\":true}"] {
            assert_eq!(checked(odd).valid, Valid::Unknown, "{odd}");
        }
    }

    #[test]
    fn rows_need_an_insertion_that_may_have_succeeded() {
        let read = ["1 invoke read 5 null", "1 ok read 5 [7]"];
        let failed = ["0 invoke write 5 7", "0 fail write 5 7"];
        let crashed = ["0 invoke write 5 7", "0 info write 5 7"];
        let again = ["2 invoke write 5 7", "2 ok write 5 7"];
        let found = |parts: &[[&str; 2]]| kinds(&check(&history(&parts.concat()))).len();
        assert_eq!(found(&[failed, read]), 1);
        assert_eq!(found(&[again, read]), 0);
        assert_eq!(found(&[crashed, read]), 0);
        assert_eq!(found(&[failed, again, read]), 0);
        assert_eq!(found(&[read, again]), 1);
    }

    #[test]
    fn initial_rows_are_always_visible() {
        for (rows, expected) in
            [("[7]", Valid::True), ("[]", Valid::False), ("[7,8]", Valid::False)]
        {
            let read = format!("1 ok read 5 {rows}");
            let mut history = history(&["1 invoke read 5 null", &read, "0 invoke write 5 7"]);
            history.set_initial(Value::list([Value::Int(7)]));
            assert_eq!(check(&history).valid, expected, "{rows}");
        }
    }

    #[test]
    fn crashed_insertion_may_be_missed_but_counts_if_seen() {
        let report = check(&history(&[
            "0 invoke write 5 1",
            "0 info write 5 1",
            "1 invoke write 5 2",
            "1 ok write 5 2",
            "4 invoke write 5 3",
            "2 invoke read 5 null",
            "2 ok read 5 [2]",
            "3 invoke read 5 null",
            "3 ok read 5 [3]",
        ]));
        assert_eq!(kinds(&report), ["causal-reverse"]);
        assert!(report.anomalies[0].explanation.contains("row 3 but not row 2"));
    }
}
