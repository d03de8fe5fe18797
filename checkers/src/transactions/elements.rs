//! Represents lists as registers, one for each element, for models that do not depend on the order
//! of versions.
//!
//! An append writes the register of its element. A read of a list reads the registers of all
//! elements that were ever appended to it: those in the list have a value, and the others none.

use super::table::{Action, KeyId, Table, ValueId};
use crate::value::Value;
use std::collections::BTreeSet;

/// The maximum number of reads of elements.
const READS_MAX: usize = 1 << 24;

/// Returns a table of registers, or `None` if there are other operations than appends to lists and
/// reads of them, or too many elements.
pub(super) fn as_registers(lists: &Table) -> Option<Table> {
    let mut elements: Vec<BTreeSet<ValueId>> = vec![BTreeSet::new(); lists.keys()];
    for op in lists.all_ops() {
        let all = &mut elements[op.key.0 as usize];
        match op.action {
            Action::Append(element) => all.extend([element]),
            Action::ReadUnknown => {}
            read => all.extend(lists.list_read(read)?),
        }
    }
    // Initial elements have no writer. The check of the order finds reads that lack them.
    let initial: BTreeSet<&Value> = lists.initial_list().iter().collect();
    for all in &mut elements {
        all.retain(|element| !initial.contains(lists.value(*element)));
    }
    let mut registers = Table::default();
    // Each register is named only once, because there may be millions of reads of them.
    let mut named: Vec<Vec<(KeyId, ValueId)>> = Vec::new();
    for (key, all) in (0..).map(KeyId).zip(&elements) {
        named.push(all.iter().map(|it| register(&mut registers, lists, key, *it)).collect());
    }
    let mut reads = 0;
    for id in lists.ids() {
        registers.begin_like(lists, id);
        for op in lists.ops(id) {
            if let Action::Append(element) = op.action {
                let (key, value) = register(&mut registers, lists, op.key, element);
                registers.push(key, Action::Write(value));
            }
            let Some(seen) = lists.list_read(op.action) else { continue };
            let seen: BTreeSet<&ValueId> = seen.iter().collect();
            let all = &elements[op.key.0 as usize];
            reads += all.len();
            if reads > READS_MAX {
                return None;
            }
            for (element, &(key, value)) in all.iter().zip(&named[op.key.0 as usize]) {
                let value = if seen.contains(element) { value } else { ValueId::NIL };
                registers.push(key, Action::Read(value));
            }
        }
    }
    Some(registers)
}

/// Returns the register of an element, and the value that an append writes to it.
fn register(
    registers: &mut Table,
    lists: &Table,
    key: KeyId,
    element: ValueId,
) -> (KeyId, ValueId) {
    let element = lists.value(element);
    let name = Value::list([lists.key(key).clone(), element.clone()]);
    (registers.key_id(&name), registers.value_id(element))
}
