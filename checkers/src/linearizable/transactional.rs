//! Linearizability of transactions that read and write several registers at one moment.
//!
//! Registers that no transaction links, directly or through others, do not affect each other, so
//! each group of linked registers is searched separately. (The problem is NP-complete even if it
//! is known which write each read saw: Papadimitriou, "The serializability of concurrent database
//! updates", 1979.)

use super::by_model::{ModelCalls, unsupported};
use super::key::{Algorithm, KeyContext, KeyReport, decided, worst};
use super::options::Unknown;
use super::values::ValueGroups;
use crate::final_phase::key_text;
use crate::history::{EventType, OpView};
use crate::model::{Access, Registers};
use crate::value::Value;
use serde_json::Value as Json;
use std::collections::BTreeMap;

type Model = Registers<Value, Value>;

/// Checks the registers of one key, which usually are all registers of the history.
pub(super) fn check(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    let (groups, initial) = groups(context)?;
    let model = Model::of(initial);
    let state = |registers: &BTreeMap<Value, Value>| {
        Json::Object(registers.iter().map(|(key, value)| (key_text(key), value.into())).collect())
    };
    let reports = groups.iter().map(|calls| calls.search(context, &model, state));
    Ok(worst(reports, |report| &report.outcome).unwrap_or(decided(Algorithm::Search, None)))
}

/// Returns the calls of each group of registers, and the initial value of the registers.
fn groups(context: &KeyContext<'_, '_>) -> Result<(Vec<ModelCalls<Model>>, Value), Unknown> {
    let mut ties = ValueGroups::default();
    let (mut nulls, mut zeros) = (false, false);
    let mut calls = Vec::new();
    for (at, op) in context.group.ops().enumerate() {
        if op.outcome == EventType::Fail {
            continue;
        }
        let (accesses, _) = micro_operations(&op, op.input())?;
        let output = match op.output() {
            None => None,
            Some(output) => {
                let (done, seen) = micro_operations(&op, output)?;
                if done != accesses {
                    return Err(unsupported(&op, "several registers"));
                }
                nulls |= seen.iter().any(Value::is_null);
                zeros |= seen.iter().any(|value| value.as_int() == Some(0));
                Some(seen)
            }
        };
        let Some(group) = tie(&mut ties, &accesses) else { continue };
        calls.push((group, at as u32, (accesses, output)));
    }
    let mut numbers: BTreeMap<u32, usize> = BTreeMap::new();
    let mut groups: Vec<ModelCalls<Model>> = Vec::new();
    for (group, op, call) in calls {
        let number = *numbers.entry(ties.group(group)).or_insert(groups.len());
        groups.resize_with(numbers.len(), ModelCalls::new);
        groups[number].push(&context.group, op, call);
    }
    let initial = context.history.initial();
    Ok((groups, if zeros && !nulls && initial.is_null() { Value::Int(0) } else { initial.clone() }))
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
        match access.as_list() {
            Some([f, key, value]) => match f.as_str() {
                Some("r" | "read") => {
                    accesses.push(Access::Read(key.clone()));
                    seen.push(value.clone());
                }
                Some("w" | "write") => accesses.push(Access::Write(key.clone(), value.clone())),
                _ => return Err(no()),
            },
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
