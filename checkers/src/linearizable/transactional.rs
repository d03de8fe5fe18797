//! Linearizability of transactions that read and write several registers at one moment.
//!
//! Registers that no transaction links, directly or through others, do not affect each other, so
//! each group of linked registers is searched separately. (The problem is NP-complete even if it
//! is known which write each read saw: Papadimitriou, "The serializability of concurrent database
//! updates", 1979.)

use super::by_model::{ModelCalls, unsupported};
use super::key::{Algorithm, KeyContext, KeyReport, worst};
use super::options::Unknown;
use super::values::ValueGroups;
use crate::final_phase::key_text;
use crate::history::{EventType, History, INITIAL, OpView};
use crate::model::{Access, Registers};
use crate::value::Value;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

type Model = Registers<Value, Value>;

/// Checks the registers of one key, which usually are all registers of the history.
pub(super) fn check(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    let groups = groups(context)?;
    let initial = initial_value(context.history, context.group.ops());
    let model = Model::of(initial.clone());
    let state = |registers: &BTreeMap<Value, Value>| {
        Json::Object(registers.iter().map(|(key, value)| (key_text(key), value.into())).collect())
    };
    let reports = groups.iter().map(|calls| calls.search(context, &model, state));
    let mut report = worst(reports, Algorithm::Search);
    // The type shows that operations before an excerpt, or other initial values, may explain it.
    if let Some(anomaly) = &mut report.anomaly
        && let Some(op) = anomaly.ops.first().and_then(|at| context.history.op_at(*at))
    {
        let initial = if context.is_excerpt() { context.history.initial() } else { &initial };
        if sources(context, op).iter().any(|op| reads_thin_air(op, &groups, initial)) {
            anomaly.kind = "thin-air-read".into();
        }
    }
    Ok(report)
}

/// Returns a transaction, and the concurrent ones whose writes it saw, directly or not. The search
/// blames the first to end, which need not be the first to be wrong.
fn sources<'a>(context: &KeyContext<'a, '_>, op: OpView<'a>) -> Vec<OpView<'a>> {
    let is_open = |it: &OpView<'_>| !it.precedes(&op) && !op.precedes(it);
    let (mut open, mut found): (Vec<_>, _) =
        (context.group.ops().filter(is_open).collect(), vec![op]);
    let mut next = 0;
    while let Some(reader) = found.get(next) {
        let seen = external_reads(reader);
        let is_seen = |step: &Access<_, _>| seen.contains_key(step);
        found.extend(open.extract_if(.., |it| {
            micro_operations(it, it.input()).is_ok_and(|(steps, _)| steps.iter().any(is_seen))
        }));
        next += 1;
    }
    found
}

/// Returns the write that each read of a transaction saw, unless it follows an own one, and how
/// often the transaction itself makes that write.
fn external_reads(op: &OpView<'_>) -> BTreeMap<Access<Value, Value>, i64> {
    let steps = op.output().and_then(|it| micro_operations(op, it).ok());
    let (accesses, seen) = steps.unwrap_or_default();
    let (mut seen, mut written) = (seen.into_iter(), BTreeSet::new());
    let mut reads: BTreeMap<_, i64> = BTreeMap::new();
    for access in &accesses {
        let (Access::Read(key) | Access::Write(key, _)) = access;
        if matches!(access, Access::Write(..)) {
            written.insert(key);
            reads.entry(access.clone()).and_modify(|own| *own += 1);
        } else if let Some(value) = seen.next().filter(|_| !written.contains(&key)) {
            reads.insert(Access::Write(key.clone(), value), 0);
        }
    }
    reads
}

/// Checks whether a transaction read a value that only its own later steps write, if any.
fn reads_thin_air(op: &OpView<'_>, groups: &[ModelCalls<Model>], initial: &Value) -> bool {
    let mut reads = external_reads(op);
    for access in groups.iter().flat_map(|group| &group.calls).flat_map(|call| &call.input) {
        reads.entry(access.clone()).and_modify(|own| *own -= 1);
    }
    reads.iter().any(|read| matches!(read, (Access::Write(_, value), 0) if value != initial))
}

/// Returns the initial value of the registers that `ops` access. Unless the history declares it, it
/// is 0 if reads return 0 and never `null`, as in the examples of Knossos.
pub(super) fn initial_value<'a>(history: &History, ops: impl Iterator<Item = OpView<'a>>) -> Value {
    let results = ops.filter_map(|op| micro_operations(&op, op.output()?).ok());
    let seen: Vec<Value> = results.flat_map(|(_, seen)| seen).collect();
    let is_zero = seen.contains(&Value::Int(0)) && !seen.contains(&Value::Null);
    history.declared(INITIAL).cloned().unwrap_or(if is_zero { Value::Int(0) } else { Value::Null })
}

/// Returns the calls of each group of registers.
fn groups(context: &KeyContext<'_, '_>) -> Result<Vec<ModelCalls<Model>>, Unknown> {
    let mut ties = ValueGroups::default();
    let mut calls = Vec::new();
    let ops = context.group.ops().enumerate();
    for (at, op) in ops.filter(|(_, op)| op.outcome != EventType::Fail) {
        let (accesses, _) = micro_operations(&op, op.input())?;
        let only_writes =
            !accesses.is_empty() && accesses.iter().all(|it| matches!(it, Access::Write(..)));
        let result = op.output().filter(|result| !(only_writes && result.is_null()));
        let (done, output) = result.map(|it| micro_operations(&op, it)).transpose()?.unzip();
        // A crashed transaction may list its steps only at its end, or only those it reached.
        let listed = || micro_operations(&op, op.complete?.value()).ok().map(|it| it.0);
        let listed = || listed().filter(|steps| !accesses.starts_with(steps));
        if done.or_else(listed).is_some_and(|steps| steps != accesses) {
            return Err(unsupported(&op, "several registers"));
        }
        let Some(group) = tie(&mut ties, &accesses) else { continue };
        calls.push((group, at as u32, (accesses, output)));
    }
    // A crashed transaction has no conditions, so it matters only if one of its writes was read.
    let seen: BTreeSet<_> =
        context.group.ops().flat_map(|op| external_reads(&op).into_keys()).collect();
    calls.retain(|(_, at, (accesses, _))| {
        context.op(*at as usize).outcome == EventType::Ok
            || accesses.iter().any(|it| seen.contains(it))
    });
    let mut numbers: BTreeMap<u32, usize> = BTreeMap::new();
    let mut groups: Vec<ModelCalls<Model>> = Vec::new();
    for (group, op, call) in calls {
        let number = *numbers.entry(ties.group(group)).or_insert(groups.len());
        groups.resize_with(numbers.len(), ModelCalls::new);
        groups[number].push(&context.group, op, call);
    }
    Ok(groups)
}

/// The reads and writes of a transaction, in order.
type Accesses = Vec<Access<Value, Value>>;

/// Returns the accesses of a transaction, and the results of its reads.
fn micro_operations(op: &OpView<'_>, value: &Value) -> Result<(Accesses, Vec<Value>), Unknown> {
    let no = || unsupported(op, "several registers");
    if op.f().as_str() != "txn" {
        return Err(no());
    }
    let (mut accesses, mut seen) = (Vec::new(), Vec::new());
    for access in value.as_list().ok_or_else(no)? {
        let Some([f, key, value]) = access.as_list() else { return Err(no()) };
        match f.as_str() {
            Some("r" | "read") => {
                accesses.push(Access::Read(key.clone()));
                seen.push(value.clone());
            }
            Some("w" | "write") => accesses.push(Access::Write(key.clone(), value.clone())),
            _ => return Err(no()),
        }
    }
    Ok((accesses, seen))
}

/// Joins the registers of one transaction. Returns one of them, if there is any.
fn tie(registers: &mut ValueGroups, accesses: &[Access<Value, Value>]) -> Option<u32> {
    let mut first = None;
    for Access::Read(key) | Access::Write(key, _) in accesses {
        let register = registers.member(key);
        registers.link(*first.get_or_insert(register), register);
    }
    first
}
