//! The ledger of a service: accounts, and one entry for each decided step.
//!
//! The entry of a step *is* its idempotency key: `order/step`. If a step is requested again, its
//! entry supplies the same answer, without another effect. A compensation whose step never
//! arrived also records that step as refused, so that the step has no effect if it arrives later.
//!
//! Deciding ([`Ledger::decide`]) and applying ([`Ledger::apply`]) are separate, because a restart
//! applies the entries in the journal again without deciding anew.

use super::PAYMENTS;
use super::stage::{Outcome, Step};
use crate::api::orders::{Effect, Order, Snapshot};
use crate::node::Time;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The address to which nothing can be shipped.
pub const NOWHERE: &str = "nowhere";

/// A decided step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The time of the decision.
    pub at: Time,
    /// The order.
    pub order: String,
    /// The step.
    pub step: Step,
    /// The customer or item.
    pub account: String,
    /// The amount of money or goods.
    pub amount: i64,
    /// The outcome.
    pub outcome: Outcome,
}

/// A customer's money or an item's stock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Account {
    /// The balance.
    pub amount: i64,
    /// The part of it that is held for open orders (semantic locks only).
    pub held: i64,
    /// The number of entries so far.
    pub version: u64,
}

/// The parameters of a ledger.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    /// The initial balance of each account.
    pub initial: i64,
    /// Whether charges and reservations are held until they are made final.
    pub locks: bool,
    /// Whether the built-in bug `no-idempotency` is enabled.
    pub forgets_keys: bool,
    /// Whether the built-in bug `out-of-order-compensation` is enabled.
    pub forgets_undone: bool,
}

/// The ledger of a service; see the [module](self).
#[derive(Debug, Default)]
pub struct Ledger {
    rules: Rules,
    accounts: BTreeMap<String, Account>,
    decided: BTreeMap<(String, Step), Outcome>,
    entries: Vec<Entry>,
    effects: Vec<Effect>,
    /// The number of repeated requests per step since the start.
    repeats: BTreeMap<(String, Step), u64>,
}

impl Ledger {
    /// Creates an empty ledger.
    pub fn new(rules: Rules) -> Ledger {
        Ledger { rules, ..Ledger::default() }
    }

    /// Returns the outcome of a step that was already decided, and counts the repeated request.
    pub fn decided_outcome(&mut self, order: &str, step: Step) -> Option<Outcome> {
        let key = (order.to_owned(), step);
        let outcome = self.decided.get(&key)?.clone();
        *self.repeats.entry(key).or_default() += 1;
        let forgets = self.rules.forgets_keys && step.undoes().is_none();
        (!forgets || outcome != Outcome::Done).then_some(outcome)
    }

    /// Returns the outcome of a step in the current state, without changing anything.
    pub fn decide(&self, order: &Order, step: Step) -> Outcome {
        if let Some(undone) = step.undoes() {
            let known = self.decided.contains_key(&(order.id.clone(), undone));
            return if known { Outcome::Done } else { Outcome::Refused("nothing to undo".into()) };
        }
        let free = |name: &str| {
            let account = self.account(name);
            account.amount - account.held
        };
        let refused = match step {
            Step::Reserve if free(&order.item) < i64::from(order.quantity) => "no stock",
            Step::Charge if free(&order.customer) < i64::from(order.amount) => "no funds",
            Step::Ship if order.address == NOWHERE => "no such address",
            _ => return Outcome::Done,
        };
        Outcome::Refused(refused.to_owned())
    }

    /// Returns the entries for a step with this outcome. A compensation that came first also gets
    /// an entry that refuses its step.
    pub fn entries_for(&self, order: &Order, step: Step, outcome: Outcome, at: Time) -> Vec<Entry> {
        let entry = |step: Step, outcome| {
            let (account, amount) = match step.service() {
                PAYMENTS => (&order.customer, i64::from(order.amount)),
                _ => (&order.item, i64::from(order.quantity)),
            };
            let (order, account) = (order.id.clone(), account.clone());
            Entry { at, order, step, account, amount, outcome }
        };
        match step.undoes() {
            Some(undone) if outcome != Outcome::Done => vec![
                entry(undone, Outcome::Refused("compensated before it was requested".into())),
                entry(step, outcome),
            ],
            _ => vec![entry(step, outcome)],
        }
    }

    /// Applies the entry of a decided step.
    pub fn apply(&mut self, entry: Entry) {
        let undone = entry.step.undoes();
        let change = if entry.outcome == Outcome::Done { self.change(&entry) } else { 0 };
        let mut account = self.account(&entry.account);
        if self.rules.locks && entry.outcome == Outcome::Done {
            account.held += match entry.step {
                Step::Reserve | Step::Charge => entry.amount,
                Step::Pick | Step::Capture => -entry.amount,
                Step::Release | Step::Refund => -self.undone_amount(&entry),
                Step::Ship | Step::Recall => 0,
            };
        }
        account.amount += change;
        account.version += 1;
        self.accounts.insert(entry.account.clone(), account);
        if self.rules.forgets_undone
            && let Some(undone) = undone
        {
            self.decided.remove(&(entry.order.clone(), undone));
        }
        self.decided.insert((entry.order.clone(), entry.step), entry.outcome.clone());
        self.effects.push(Effect {
            at: entry.at.0,
            order: entry.order.clone(),
            step: entry.step.to_string(),
            account: entry.account.clone(),
            change,
            after: account.amount,
            refused: match &entry.outcome {
                Outcome::Done => None,
                Outcome::Refused(why) => Some(why.clone()),
            },
        });
        self.entries.push(entry);
    }

    /// Returns the amount that a completed step adds to its account.
    fn change(&self, entry: &Entry) -> i64 {
        let locks = self.rules.locks;
        match entry.step {
            Step::Reserve | Step::Charge if !locks => -entry.amount,
            Step::Release | Step::Refund if !locks => self.undone_amount(entry),
            Step::Ship => entry.amount,
            Step::Capture | Step::Pick | Step::Recall => -entry.amount,
            Step::Reserve | Step::Charge | Step::Release | Step::Refund => 0,
        }
    }

    /// Returns the amount that a compensation gives back; 0 if its step was refused.
    fn undone_amount(&self, entry: &Entry) -> i64 {
        let step = entry.step.undoes().unwrap_or(entry.step);
        match self.decided.get(&(entry.order.clone(), step)) {
            Some(Outcome::Done) => entry.amount,
            _ => 0,
        }
    }

    /// Returns an account; an unused one has the initial balance.
    pub fn account(&self, name: &str) -> Account {
        let fresh = Account { amount: self.rules.initial, held: 0, version: 0 };
        self.accounts.get(name).copied().unwrap_or(fresh)
    }

    /// Returns all accounts that were used.
    pub fn accounts(&self) -> &BTreeMap<String, Account> {
        &self.accounts
    }

    /// Returns all entries in order.
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Returns the accounts, the effects of all entries, and how often steps were requested again.
    pub fn snapshot(&self, service: &str, now: Time) -> Snapshot {
        let accounts = self.accounts.iter().map(|(name, account)| (name.clone(), account.amount));
        let repeats =
            self.repeats.iter().map(|((order, step), n)| (order.clone(), step.to_string(), *n));
        Snapshot {
            service: service.to_owned(),
            now: now.0,
            initial: Some(self.rules.initial),
            accounts: accounts.collect(),
            effects: self.effects.clone(),
            repeats: repeats.collect(),
            ..Snapshot::default()
        }
    }
}
