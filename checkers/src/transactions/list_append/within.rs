//! Checks whether a transaction's reads of a key agree with its own earlier reads and appends.

use super::Key;
use crate::transactions::access::Access;
use crate::transactions::finding::{APPEND, Finding, Findings, internal};
use crate::transactions::kind::AnomalyKind;
use crate::transactions::scratch::Scratch;
use crate::transactions::table::{Action, ValueId};

/// Checks the accesses of one transaction to one key, in their order.
pub(super) fn check(key: &Key<'_>, run: &[Access], findings: &mut Findings, scratch: &mut Scratch) {
    if run.len() < 2 || run.iter().all(|access| matches!(access.action, Action::Append(_))) {
        return;
    }
    // The result of the previous read, and how many of its own appends came before that read.
    let mut shown: Option<&[ValueId]> = None;
    let (mut own, mut since) = (Vec::new(), 0);
    for (at, access) in run.iter().enumerate() {
        if let Action::Append(element) = access.action {
            own.push(element);
            continue;
        }
        let Some(elements) = key.table.list_read(access.action) else { continue };
        let added = &own[since..];
        let agrees = match shown {
            Some(shown) => elements.strip_prefix(shown) == Some(added),
            None => elements.ends_with(added),
        };
        if !agrees {
            let breaks = internal(!elements.ends_with(&own));
            let describe = || unexpected(key, access.txn, elements, shown, added);
            findings.add_as(AnomalyKind::Internal, breaks, describe);
        }
        future(key, &run[at..], elements, findings, scratch);
        (shown, since) = (Some(elements), own.len());
    }
}

/// Checks that a transaction's own appends appear in the order in which it made them, and that
/// none appears without the earlier ones.
pub(super) fn own_order(
    key: &Key<'_>,
    run: &[Access],
    findings: &mut Findings,
    scratch: &mut Scratch,
) {
    let mut last = None;
    for access in run {
        let Action::Append(element) = access.action else { continue };
        let Some(before) = last.replace(element) else { continue };
        let (first, second) = (scratch.entry(before).place, scratch.entry(element).place);
        // Elements that no read shows have the place `NONE`, which is the greatest number.
        let Some((reader, read)) = key.longest.filter(|_| first > second) else { continue };
        let table = key.table;
        findings.add(AnomalyKind::IncompatibleOrder, || Finding {
            text: format!(
                "{} appended {} to {} before it appended {}, but {} reads {}.",
                table.describe(access.txn),
                table.value_text(before),
                table.key_text(key.id),
                table.value_text(element),
                table.describe(reader),
                table.elements_text(table.list(read.list)),
            ),
            txns: vec![reader, access.txn],
            evidence: key.evidence(&[("value", before), ("value'", element)]),
        });
    }
}

/// Describes a read that differs from the one `shown` before it and the elements `added` since.
fn unexpected(
    key: &Key<'_>,
    txn: u32,
    elements: &[ValueId],
    shown: Option<&[ValueId]>,
    added: &[ValueId],
) -> Finding {
    let table = key.table;
    let all = table.elements_text(&[shown.unwrap_or_default(), added].concat());
    let expected = match shown {
        Some(_) => format!("the transaction's own earlier reads and appends imply {all}"),
        None => format!("it had appended {all} before"),
    };
    let (who, what) = (table.describe(txn), table.elements_text(elements));
    let text = format!("{who} read {what} from {}, but {expected}.", table.key_text(key.id));
    let mut evidence = key.evidence(&[]);
    evidence.insert("value".into(), table.elements_json(elements));
    Finding { text, txns: vec![txn], evidence }
}

/// Reports a read that returned an element which the same transaction appended only later. `rest`
/// begins with that read.
fn future(
    key: &Key<'_>,
    rest: &[Access],
    elements: &[ValueId],
    findings: &mut Findings,
    scratch: &mut Scratch,
) {
    let prefix = key.is_prefix(elements);
    for later in &rest[1..] {
        let Action::Append(element) = later.action else { continue };
        let shown = if prefix {
            (scratch.entry(element).place as usize) < elements.len()
        } else {
            elements.contains(&element)
        };
        if shown {
            let read = key.shown(later.txn, element);
            return findings.add_read(AnomalyKind::FutureRead, read, None, APPEND);
        }
    }
}
