//! Explains why one transaction precedes another, by the values and the rule that show it.

use super::Registers;
use crate::transactions::access::Accesses;
use crate::transactions::graph::DependencyKind;
use crate::transactions::step::Step;
use crate::transactions::table::{Action, KeyId, MicroOp, Table, TxnId, ValueId};

/// Returns the evidence for a data dependency from `a` to `b`.
pub(in crate::transactions) fn explain(
    table: &Table,
    registers: &Registers,
    a: u32,
    b: u32,
    why: DependencyKind,
) -> Option<Step> {
    let (first, second) = (table.ops(TxnId(a)), table.ops(TxnId(b)));
    for (i, from) in first.iter().enumerate() {
        for (j, to) in second.iter().enumerate().filter(|(_, to)| to.key == from.key) {
            let (Action::Read(u) | Action::Write(u)) = from.action else { continue };
            let (Action::Read(v) | Action::Write(v)) = to.action else { continue };
            if why == DependencyKind::Wr {
                let reads = matches!((from.action, to.action), (Action::Write(_), Action::Read(_)));
                if reads && u == v {
                    return Some(wr(table, from.key, u).at(i, j));
                }
                continue;
            }
            let starts = match why {
                DependencyKind::Ww => matches!(from.action, Action::Write(_)) && is_last(first, i),
                _ => matches!(from.action, Action::Read(_)) && is_first(first, i),
            };
            if !starts || !matches!(to.action, Action::Write(_)) || !is_last(second, j) {
                continue;
            }
            if let Some(rule) = rule(table, registers, from.key, u, v) {
                return Some(before(table, why, from.key, (u, v), &rule).at(i, j));
            }
        }
    }
    None
}

/// Returns whether this is the first micro-operation on its key.
fn is_first(ops: &[MicroOp], at: usize) -> bool {
    ops[..at].iter().all(|op| op.key != ops[at].key)
}

/// Returns whether no later micro-operation writes the key.
fn is_last(ops: &[MicroOp], at: usize) -> bool {
    let writes = |op: &&MicroOp| op.key == ops[at].key && matches!(op.action, Action::Write(_));
    ops[at + 1..].iter().find(writes).is_none()
}

fn wr(table: &Table, key: KeyId, value: ValueId) -> Step {
    let text = format!(
        "{{b}} read {} from {}, which {{a}} wrote",
        table.value_text(value),
        table.key_text(key)
    );
    Step::of(DependencyKind::Wr, key, text).values(Some(table.value_json(value)), None)
}

fn before(
    table: &Table,
    why: DependencyKind,
    key: KeyId,
    (u, v): (ValueId, ValueId),
    rule: &str,
) -> Step {
    let did = if why == DependencyKind::Ww { "wrote" } else { "read" };
    let text = format!(
        "{{a}} {did} {} = {}, which {{b}} replaced by {}: {rule}",
        table.key_text(key),
        table.value_text(u),
        table.value_text(v),
    );
    Step::of(why, key, text).values(Some(table.value_json(u)), Some(table.value_json(v)))
}

/// Returns the rule by which `u` precedes `v`, in words.
fn rule(
    table: &Table,
    registers: &Registers,
    key: KeyId,
    u: ValueId,
    v: ValueId,
) -> Option<String> {
    if u == v {
        return None;
    }
    if u == ValueId::NIL {
        return Some("the initial version comes first".into());
    }
    let rules = registers.rules;
    let visits = visits(registers, key);
    let rank = |value: ValueId| {
        let left = visits.iter().find(|(_, visit)| visit.1 == Some(value))?;
        *registers.ranks.get(left.0 as usize)?
    };
    if let (Some(first), Some(second)) = (rank(u), rank(v))
        && first < second
    {
        return Some(format!(
            "their writers have positions {first} and {second} in the given order"
        ));
    }
    if rules.reads_before_writes
        && let Some(both) = visits.iter().find(|(_, visit)| visit == &(Some(u), Some(v)))
    {
        return Some(format!("{} read the first and wrote the second", table.describe(both.0)));
    }
    if rules.sequential
        && let Some(process) = in_session(table, &visits, u, v)
    {
        return Some(format!("client {process} saw them in this order"));
    }
    if rules.linearizable {
        return in_time(table, registers, &visits, u, v);
    }
    None
}

type FoundAndLeft = (Option<ValueId>, Option<ValueId>);

/// Returns for each committed transaction the version of a key that it found, and the one that it
/// left.
fn visits(registers: &Registers, key: KeyId) -> Vec<(u32, FoundAndLeft)> {
    let runs = Accesses::runs(registers.accesses.of_key(key));
    let counting = runs.filter(|run| registers.committed.contains(run[0].txn));
    counting.map(|run| (run[0].txn, Accesses::found_and_left(run))).collect()
}

fn holds(versions: &FoundAndLeft, value: ValueId) -> bool {
    versions.0 == Some(value) || versions.1 == Some(value)
}

fn in_session(
    table: &Table,
    visits: &[(u32, FoundAndLeft)],
    u: ValueId,
    v: ValueId,
) -> Option<u64> {
    visits.iter().enumerate().find_map(|(at, (txn, versions))| {
        if !holds(versions, u) {
            return None;
        }
        let session = table.txns()[*txn as usize].session;
        let next = visits[at + 1..]
            .iter()
            .find(|(other, _)| table.txns()[*other as usize].session == session)?;
        holds(&next.1, v).then(|| table.process(session))
    })
}

fn in_time(
    table: &Table,
    registers: &Registers,
    visits: &[(u32, FoundAndLeft)],
    u: ValueId,
    v: ValueId,
) -> Option<String> {
    let intervals = &registers.intervals;
    let with = |value: ValueId| {
        visits.iter().filter(move |(_, versions)| holds(versions, value)).map(|(txn, _)| *txn)
    };
    let first = with(u).min_by_key(|txn| intervals.end[*txn as usize])?;
    let last = with(v).max_by_key(|txn| intervals.begin[*txn as usize])?;
    intervals.precedes(first, last).then(|| {
        format!(
            "{} saw the first and ended before {}, which saw the second, began",
            table.describe(first),
            table.describe(last)
        )
    })
}
