//! Checks that money and goods add up and never fall below zero.
//!
//! Within each ledger, the initial amount plus all changes must equal the final amount. Compared
//! with the book, the amount missing from an account must equal what its confirmed orders took.

use super::Violation;
use super::effects::{done, is_undone};
use super::history::{Audit, Effect, Order, OrderHistory, Stage};
use crate::value::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The accounts of a service, and the fields of an order that refer to them.
struct AccountKind {
    service: &'static str,
    account: &'static str,
    amount: &'static str,
    /// What the account contains, in words.
    quantity: &'static str,
}

const MONEY: AccountKind =
    AccountKind { service: "payments", account: "customer", amount: "amount", quantity: "balance" };
const GOODS: AccountKind =
    AccountKind { service: "inventory", account: "item", amount: "quantity", quantity: "stock" };

pub(super) fn check(facts: &OrderHistory<'_>) -> Vec<Violation> {
    let mut found: Vec<Violation> = below_zero(facts).collect();
    for kind in [MONEY, GOODS] {
        let Some(audit) = facts.audits.get(kind.service) else { continue };
        found.extend(by_ledger(audit));
        if facts.book.is_some() {
            found.extend(by_book(facts, audit, &kind));
        }
    }
    // The entries of shipping may name carriers instead of its accounts, or lack their amounts.
    let is_ledger = |audit: &&Audit<'_>| {
        let entries = || audit.entries.values().flatten();
        entries().all(|it| {
            audit.accounts.contains_key(it.account)
                && (it.refused.is_some() || (it.change, it.after) != (0, 0))
        }) && entries().any(|it| it.change != 0 && it.after != 0)
    };
    found.extend(facts.audits.get("shipping").filter(is_ledger).into_iter().flat_map(by_ledger));
    found.extend(parcels(facts));
    found
}

/// Names a read of an amount that the ledger of its account never had. That is no certain
/// violation, because a service may hide the changes of open orders.
pub(super) fn unexplained_read(facts: &OrderHistory<'_>) -> Option<String> {
    let mut amounts = BTreeMap::new();
    facts.reads.iter().find_map(|(op, (service, account), amount, _)| {
        let audit = facts.audits.get(service)?;
        let had: &BTreeSet<_> = amounts.entry((service, account)).or_insert_with(|| {
            let entries = audit.entries.get(account).into_iter().flatten();
            let after = entries.filter(|it| it.has_amounts()).map(|it| it.after);
            after.chain([audit.initial]).collect()
        });
        let (f, at) = (op.f(), op.invoke.index);
        let why = || format!("the ledger of {account} never had the {f} {amount} of event {at}");
        (!had.contains(amount)).then(why)
    })
}

fn below_zero<'a>(facts: &'a OrderHistory<'_>) -> impl Iterator<Item = Violation> + 'a {
    let reads = facts.reads.iter().filter(|(_, _, amount, _)| *amount < 0);
    let reads = reads.map(|(op, (_, account), amount, _)| Violation {
        kind: "below-zero",
        order: None,
        explanation: format!("The {} of {account} fell to {amount}", op.f()),
        ops: vec![op.invoke.index],
    });
    let entries = facts.audits.values().flat_map(|audit| {
        audit.entries.values().filter_map(move |entries| {
            let Effect { service, order, step, account, after, .. } =
                entries.iter().find(|entry| entry.after < 0)?;
            let quantity = if *service == MONEY.service { MONEY.quantity } else { GOODS.quantity };
            let did = done(step);
            let explanation =
                format!("The {quantity} of {account} fell to {after} when order {order} was {did}");
            Some(Violation::of("below-zero", order, explanation, vec![audit.op.invoke.index]))
        })
    });
    entries.chain(reads)
}

fn by_ledger<'a>(audit: &'a Audit<'_>) -> impl Iterator<Item = Violation> + 'a {
    audit.accounts.iter().filter_map(|(account, left)| {
        let mut sum = i128::from(audit.initial);
        let entries = audit.entries.get(account).into_iter().flatten();
        for Effect { step, order, change, after, .. } in entries.filter(|it| it.has_amounts()) {
            let before = sum;
            sum += i128::from(*change);
            if sum != i128::from(*after) {
                let explanation = format!(
                    "{account} had {before} before the {step} of order {order} changed it by \
                     {change}, but {after} after"
                );
                return Some(not_conserved(audit, Some(order), explanation));
            }
        }
        let explanation =
            format!("The entries of {account} add up to {sum}, but its balance is {left}");
        (sum != i128::from(*left)).then(|| not_conserved(audit, None, explanation))
    })
}

fn not_conserved(audit: &Audit<'_>, order: Option<&str>, explanation: String) -> Violation {
    let ops = vec![audit.op.invoke.index];
    Violation { kind: "not-conserved", order: order.map(str::to_owned), explanation, ops }
}

/// Returns the amount that confirmed orders took from each account; `None` if one has no amount.
fn taken<'h>(facts: &OrderHistory<'h>, kind: &AccountKind) -> BTreeMap<&'h str, Option<i128>> {
    let mut taken: BTreeMap<&str, Option<i128>> = BTreeMap::new();
    for order in facts.orders.values() {
        let Some(account) = order.field(kind.account).and_then(Value::as_str) else { continue };
        let sum = taken.entry(account).or_insert(Some(0));
        if order.last == Some(Stage::Confirmed) && facts.is_settled(order) {
            let amount = order.field(kind.amount).and_then(Value::as_int);
            *sum = sum.zip(amount).map(|(sum, amount)| sum + i128::from(amount));
        }
    }
    taken
}

/// Returns whether an order may hold any amount. One that is not in the book holds nothing once its
/// steps are undone.
fn is_open(facts: &OrderHistory<'_>, order: &Order<'_>) -> bool {
    !facts.is_settled(order) && (order.last.is_some() || !is_undone(facts, order))
}

fn by_book(facts: &OrderHistory<'_>, audit: &Audit<'_>, kind: &AccountKind) -> Vec<Violation> {
    let mut found = Vec::new();
    let mut taken = taken(facts, kind);
    let is_named = |order: &Order<'_>| {
        order.last != Some(Stage::Confirmed)
            || order.field(kind.account).and_then(Value::as_str).is_some()
    };
    if facts.orders.values().all(is_named) {
        taken = audit.entries.keys().map(|account| (*account, Some(0))).chain(taken).collect();
    }
    for (account, taken) in taken {
        let Some(taken) = taken else { continue };
        let left = audit.accounts.get(account).copied().unwrap_or(audit.initial);
        let entries = audit.entries.get(account).into_iter().flatten();
        let holds = entries.filter(|it| is_open(facts, &facts.orders[it.order]));
        let held: i128 = holds.map(|it| -i128::from(it.change)).sum();
        if i128::from(audit.initial) != i128::from(left) + taken + held {
            let open = if held == 0 { String::new() } else { format!(" and others {held}") };
            let explanation = format!(
                "The {} of {account} was {} at first, and confirmed orders took {taken}{open}, but \
                 {left} is left",
                kind.quantity, audit.initial
            );
            found.push(not_conserved(audit, None, explanation));
        }
    }
    found
}

/// Checks that the remaining stock is the initial stock minus the shipped items.
fn parcels(facts: &OrderHistory<'_>) -> Vec<Violation> {
    let Some(stock) = facts.audits.get("inventory") else { return Vec::new() };
    let Some(shipping) = facts.audits.get("shipping") else { return Vec::new() };
    let mut accounts = shipping.accounts.keys().peekable();
    if accounts.peek().is_some() && !accounts.any(|it| stock.accounts.contains_key(it)) {
        return Vec::new(); // They are carriers, for example.
    }
    let orders = facts.orders.values();
    let open = orders.filter(|order| !order.effects.is_empty() && is_open(facts, order));
    let items = open.clone().filter_map(|order| order.field("item").and_then(Value::as_str));
    let effects = open.flat_map(|order| &order.effects).filter(|it| it.service != "payments");
    let open: BTreeSet<&str> = items.chain(effects.map(|it| it.account)).collect();
    let names_items = shipping.entries.keys().all(|it| shipping.accounts.contains_key(it));
    let unshipped = stock.accounts.keys().filter(|_| names_items);
    let items: BTreeSet<_> = shipping.accounts.keys().chain(unshipped).collect();
    let differ = items.into_iter().filter(|item| !open.contains(**item)).filter_map(|item| {
        let (initial, sent) = (stock.initial, shipping.accounts.get(item).unwrap_or(&0));
        let left = stock.accounts.get(item).copied().unwrap_or(initial);
        let explanation = format!(
            "The stock of {item} was {initial} at first, and {sent} were shipped, but {left} are \
             left"
        );
        let is_wrong = i128::from(initial) != i128::from(left) + i128::from(*sent);
        is_wrong.then(|| not_conserved(shipping, None, explanation))
    });
    differ.collect()
}
