//! Isolation between sagas. Sagas have no isolation, so anomalies are only counted, unless
//! semantic locks are claimed.
//!
//! A read of a balance or stock returns the number of entries that the account had at that time.
//! The read is *dirty* if these include a charge or reservation of an order that did not succeed,
//! but not yet its compensation. An order is *refused on dirty grounds* if it would have
//! succeeded without such entries. An update is *lost* if an entry was not based on the result of
//! the one before it.

use super::Violation;
use super::history::{Audit, Effect, OrderHistory, Stage};
use crate::figures::OrderCounts;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// The anomalies found.
#[derive(Default)]
pub(super) struct Isolation {
    dirty_reads: Vec<Violation>,
    dirty_refusals: Vec<String>,
    lost_updates: Vec<Violation>,
}

pub(super) fn count(facts: &OrderHistory<'_>) -> Isolation {
    let mut found = Isolation::default();
    // For each service and account, by number of entries: an order whose dirty changes were
    // visible.
    let mut traces: BTreeMap<(&str, &str), Vec<Option<&str>>> = BTreeMap::new();
    for (service, audit) in facts.audits.iter().filter(|(service, _)| **service != "shipping") {
        for (account, entries) in &audit.entries {
            traces.insert((*service, *account), trace(facts, entries, audit, &mut found));
        }
    }
    for (op, ledger @ (_, account), amount, version) in &facts.reads {
        let trace = traces.get(ledger);
        let order = trace.and_then(|trace| *trace.get(usize::try_from(*version).ok()?)?);
        if let Some(order) = order {
            let words = format!(
                "{} of {account} was read as {amount}, which included changes by {order}, but \
                 {order} did not succeed",
                op.f()
            );
            let ops = vec![op.invoke.index];
            found.dirty_reads.push(Violation::of("dirty-read", order, words, ops));
        }
    }
    found
}

/// Returns, for each number of entries, an order that did not succeed but whose changes were
/// visible. Adds lost updates and dirty refusals to `found`.
fn trace<'h>(
    facts: &OrderHistory<'h>,
    entries: &[Effect<'h>],
    audit: &Audit<'h>,
    found: &mut Isolation,
) -> Vec<Option<&'h str>> {
    let mut open: BTreeMap<&str, i128> = BTreeMap::new();
    // The amount that unsuccessful orders have taken from the account and not yet returned.
    let mut dirty_amount = 0_i128;
    let mut trace = vec![None];
    let mut before = audit.initial;
    for entry in entries {
        let after = if entry.has_amounts() { entry.after } else { before };
        if audit.is_whole && i128::from(after) != i128::from(before) + i128::from(entry.change) {
            let words = format!(
                "{} of {} changed {} by {} to {}, but the amount before it was {before}",
                entry.step, entry.order, entry.account, entry.change, entry.after
            );
            let ops = vec![audit.op.invoke.index];
            found.lost_updates.push(Violation::of("lost-update", entry.order, words, ops));
        }
        before = after;
        let needed = facts.orders.get(entry.order).and_then(|order| order.amount(entry.step));
        if entry.refused.is_some()
            && ["charge", "reserve"].contains(&entry.step)
            && needed.is_some_and(|needed| {
                after < needed && i128::from(needed) <= i128::from(after) + dirty_amount
            })
        {
            let words = format!("{} of {} on {}", entry.step, entry.order, entry.account);
            found.dirty_refusals.push(words);
        }
        let last = facts.orders.get(entry.order).and_then(|order| order.last);
        let undone = last.is_some_and(|last| last.is_end() && last != Stage::Confirmed);
        match entry.step {
            "charge" | "reserve" if undone && entry.change != 0 => {
                let change = i128::from(entry.change);
                dirty_amount -= change + open.insert(entry.order, -change).unwrap_or(0);
            }
            "refund" | "release" => dirty_amount -= open.remove(entry.order).unwrap_or(0),
            _ => {}
        }
        trace.push(open.keys().next().copied());
    }
    trace
}

impl Isolation {
    /// Returns the result together with the ends of the orders.
    pub(super) fn counts(&self, facts: &OrderHistory<'_>) -> OrderCounts {
        let read = self.dirty_reads.first().map(|read| &read.explanation);
        let lost = self.lost_updates.first().map(|lost| &lost.explanation);
        let examples = [read, self.dirty_refusals.first(), lost].into_iter().flatten();
        let mut ended = BTreeMap::new();
        for order in facts.orders.values() {
            *ended.entry(order.end()).or_default() += 1;
        }
        OrderCounts {
            ended,
            compensated: facts.orders.values().filter(|order| order.is_compensated()).count(),
            reads: facts.reads.len(),
            dirty_reads: self.dirty_reads.len(),
            dirty_refusals: self.dirty_refusals.len(),
            lost_updates: self.lost_updates.len(),
            examples: examples.cloned().collect(),
        }
    }

    /// Returns the result as details of the report.
    pub(super) fn report(&self, facts: &OrderHistory<'_>) -> Json {
        let example = |read: &Violation| json!({"op": read.ops[0].0, "what": read.explanation});
        json!({
            "reads": facts.reads.len(),
            "dirty_reads": self.dirty_reads.len(),
            "dirty_read_example": self.dirty_reads.first().map(example),
            "refused_on_dirty_grounds": self.dirty_refusals.len(),
            "refused_on_dirty_grounds_example": self.dirty_refusals.first(),
            "lost_updates": self.lost_updates.len(),
            "lost_update_example": self.lost_updates.first().map(|lost| &lost.explanation),
        })
    }

    /// Returns the violations if isolation is claimed. Refused orders are not among them, because
    /// a lock may refuse an order while another one holds what it needs.
    pub(super) fn violations(self) -> impl Iterator<Item = Violation> {
        self.dirty_reads.into_iter().chain(self.lost_updates)
    }
}
