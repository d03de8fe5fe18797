//! Checks that the transactions of a history have the shape that a workload expects.

use super::options::Workload;
use super::parse;
use super::table::{Action, MicroOp, Table};
use crate::history::{EventType, History, OpView};
use crate::linearizable::same_initial;
use crate::value::Value;
use std::collections::BTreeSet;

/// Returns the transactions of a history, or the reason why they are not those of the workload.
pub(super) fn table_of(history: &History, workload: Workload) -> Result<Table, String> {
    same_initial(history)?;
    let table = Table::of_workload(history, workload)
        .map_err(|error| format!("A transaction is malformed: {error}."))?;
    fits(&table, workload)?;
    // Even an operation without a key or a value may write, as `clear` does.
    let may_write = |op: &OpView<'_>| op.verb() != "read" && op.outcome != EventType::Fail;
    if let Some(op) = parse::skipped(history, workload).find(may_write)
        && !table.is_empty()
    {
        return Err(not_a_transaction(&op));
    }
    if workload == Workload::ClosedPredicate {
        one_initial_state(&table)?;
    } else if workload == Workload::Append {
        initial_is_list(history)?;
        distinct_initial_elements(&table)?;
    }
    Ok(table)
}

pub(super) fn not_a_transaction(op: &OpView<'_>) -> String {
    format!(
        "The operation `{}` at event {} is not a transaction, and the verdict may depend on it. \
         Record it as a transaction, or leave it out.",
        op.f(),
        op.invoke.index
    )
}

/// Fails if operations `init` disagree about a row, whose reads would then look like garbage.
fn one_initial_state(table: &Table) -> Result<(), String> {
    let mut initial = vec![None; table.keys()];
    for op in table.all_ops() {
        if let Action::Init(value) = op.action
            && *initial[op.key.0 as usize].get_or_insert(value) != value
        {
            let row = table.key_text(op.key);
            return Err(format!("Two operations `init` give the row {row} different values."));
        }
    }
    Ok(())
}

/// Fails if lists began with a single value. A map is left to [`same_initial`].
pub(super) fn initial_is_list(history: &History) -> Result<(), String> {
    match history.initial() {
        Value::Null | Value::List(_) | Value::Map(_) => Ok(()),
        item => Err(format!(
            "The initial value {item} is not a list. List the items in --initial, as in [{item}] \
             or []."
        )),
    }
}

/// Fails if an initial element of the lists repeats, so that reads do not show where it came from.
fn distinct_initial_elements(table: &Table) -> Result<(), String> {
    let initial: BTreeSet<&Value> = table.initial_list().iter().collect();
    let is_initial = |element| initial.contains(table.value(element));
    let repeats = |op: &MicroOp| matches!(op.action, Action::Append(it) if is_initial(it));
    if initial.len() < table.initial_list().len()
        || !initial.is_empty() && table.all_ops().iter().any(repeats)
    {
        let why = "An initial element is listed twice or appended again, so reads are ambiguous.";
        return Err(why.into());
    }
    Ok(())
}

/// Checks that every micro-operation belongs to the workload.
pub(super) fn fits(table: &Table, workload: Workload) -> Result<(), String> {
    let fits = |op: &MicroOp| match workload {
        Workload::Append => {
            matches!(op.action, Action::Append(_) | Action::ReadUnknown)
                || table.list_read(op.action).is_some()
        }
        Workload::Register => {
            matches!(op.action, Action::Read(_) | Action::Write(_) | Action::ReadUnknown)
        }
        Workload::ClosedPredicate => !matches!(op.action, Action::ReadList(_) | Action::Append(_)),
    };
    let Some(at) = table.all_ops().iter().position(|op| !fits(op)) else { return Ok(()) };
    let (op, before) =
        (table.all_ops()[at], table.ids().filter(|id| table.op_range(*id).end <= at));
    Err(format!(
        "The workload {workload} does not support the micro-operation ({}) of {}.",
        table.op_text(op.key, op.action),
        table.describe(before.count() as u32)
    ))
}
