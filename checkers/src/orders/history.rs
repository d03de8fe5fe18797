//! Collects the facts about orders from a history, once for all checks.

use crate::final_phase::still_open;
use crate::history::{EventType, History, Nanos, OpIndex, OpView};
use crate::value::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The tolerance for the clocks of services, in nanoseconds.
pub(super) const CLOCK_TOLERANCE: i64 = 100_000_000;

/// The steps that can be undone, each with its compensation and its service.
pub(super) const COMPENSATIONS: [(&str, &str, &str); 3] = [
    ("reserve", "release", "inventory"),
    ("charge", "refund", "payments"),
    ("ship", "recall", "shipping"),
];

/// The steps that make a charge and a reservation final, if there are semantic locks.
pub(super) const FINAL_STEPS: [&str; 2] = ["capture", "pick"];

crate::named_enum! {
    /// The stages of an order as clients read them, in the order in which they follow each other.
    pub(super) enum Stage {
        Placed = "placed",
        Reserving = "reserving",
        Charging = "charging",
        Shipping = "shipping",
        Capturing = "capturing",
        Picking = "picking",
        Recalling = "recalling",
        Refunding = "refunding",
        Releasing = "releasing",
        Confirmed = "confirmed",
        Cancelled = "cancelled",
        Refused = "refused",
    }
}

impl Stage {
    pub(super) fn parse(name: &str) -> Option<Stage> {
        Stage::ALL.into_iter().find(|stage| stage.name() == name)
    }

    pub(super) fn is_end(self) -> bool {
        self >= Stage::Confirmed
    }

    /// Returns whether an order in this stage can be in the stage `later` at a later time.
    pub(super) fn reaches(self, later: Stage) -> bool {
        if self.is_end() || self == later {
            return self == later;
        }
        let undoing = (Stage::Recalling..=Stage::Releasing).contains(&self);
        let final_steps = (Stage::Capturing..=Stage::Picking).contains(&self);
        let no_way_on = undoing && later == Stage::Confirmed;
        let no_way_back = final_steps && later > Stage::Picking && later != Stage::Confirmed;
        self < later && !no_way_on && !no_way_back
    }
}

/// The stage of an order that one operation returned.
#[derive(Clone, Copy, Debug)]
pub(super) struct SeenStage<'h> {
    pub(super) op: OpView<'h>,
    /// The event that completed the operation.
    pub(super) end: OpIndex,
    /// The stage; `None` if the order did not exist.
    pub(super) stage: Option<Stage>,
}

/// An entry in the ledger of a service.
#[derive(Clone, Copy, Debug)]
pub(super) struct Effect<'h> {
    pub(super) service: &'h str,
    /// The time on the clock of the history, approximately.
    pub(super) at: i64,
    /// Whether the audit has this time and that of its own clock.
    pub(super) is_dated: bool,
    pub(super) order: &'h str,
    pub(super) step: &'h str,
    pub(super) account: &'h str,
    pub(super) change: i64,
    pub(super) after: i64,
    pub(super) refused: Option<&'h str>,
    /// Whether the entry says that it changed nothing. Some entries have no amounts.
    pub(super) is_void: bool,
}

impl Effect<'_> {
    /// Checks whether `change` and `after` count. A refusal may lack them.
    pub(super) fn has_amounts(&self) -> bool {
        self.refused.is_none() || (self.change, self.after) != (0, 0)
    }
}

/// A change of an order's stage, as recorded by the orders service.
#[derive(Clone, Copy, Debug)]
pub(super) struct StageChange<'h> {
    pub(super) at: i64,
    pub(super) to: &'h str,
    pub(super) why: &'h str,
}

/// All known facts about one order.
#[derive(Clone, Debug, Default)]
pub(super) struct Order<'h> {
    /// Customer, item, quantity and amount, from the request or from the book.
    pub(super) details: Option<&'h Value>,
    /// All operations on the order.
    pub(super) ops: Vec<OpView<'h>>,
    /// The stages that operations returned, the book last.
    pub(super) seen: Vec<SeenStage<'h>>,
    /// The effects of the order in all services.
    pub(super) effects: Vec<Effect<'h>>,
    /// The changes of its stage.
    pub(super) moves: Vec<StageChange<'h>>,
    /// Repeated requests for steps: the service, the step, and their number.
    pub(super) repeats: Vec<(&'h str, &'h str, i64)>,
    /// Its last stage, according to the book.
    pub(super) last: Option<Stage>,
}

impl<'h> Order<'h> {
    /// Returns a detail. If the book lacks it, all requests that may have placed the order must
    /// agree on it.
    pub(super) fn field(&self, name: &str) -> Option<&'h Value> {
        self.details?.get(name).filter(|it| !it.is_null()).or_else(|| {
            let mut given = self.places().map(|op| op.input().get(name));
            given.next()?.filter(|first| given.all(|other| other == Some(first)))
        })
    }

    /// Returns how much money or how many goods a step or its compensation must move.
    pub(super) fn amount(&self, step: &str) -> Option<i64> {
        let name = match step {
            "charge" | "refund" => "amount",
            "reserve" | "release" => "quantity",
            _ => return None,
        };
        self.field(name)?.as_int()
    }

    /// Returns how the order ended, according to the book.
    pub(super) fn end(&self) -> &'static str {
        match self.last {
            Some(stage) if stage.is_end() => stage.name(),
            Some(_) => "open",
            None => "not in the book",
        }
    }

    /// Returns whether any step was undone.
    pub(super) fn is_compensated(&self) -> bool {
        let mut done = self.effects.iter().filter(|effect| effect.refused.is_none());
        done.any(|effect| COMPENSATIONS.iter().any(|(_, undo, _)| *undo == effect.step))
    }

    /// Returns the operations that may have placed the order.
    pub(super) fn places(&self) -> impl Iterator<Item = &OpView<'h>> {
        self.ops.iter().filter(|op| op.outcome != EventType::Fail && op.f().as_str() == "place")
    }

    /// Checks whether only `place` has shown it, as refused. A service need not store it then.
    pub(super) fn is_rejected(&self) -> bool {
        let mut shown = self.seen.iter().filter(|it| it.stage.is_some()).peekable();
        shown.peek().is_some()
            && shown.all(|it| it.op.f().as_str() == "place" && it.stage == Some(Stage::Refused))
    }

    /// Returns the invocations that a violation shows.
    pub(super) fn first_ops(&self) -> Vec<OpIndex> {
        self.ops.iter().map(|op| op.invoke.index).take(8).collect()
    }
}

/// The final accounts of a service.
#[derive(Clone, Debug)]
pub(super) struct Audit<'h> {
    pub(super) op: OpView<'h>,
    /// Whether it has all amounts and accounts. The others count as 0, or as unchanged.
    pub(super) is_whole: bool,
    pub(super) initial: i64,
    pub(super) accounts: BTreeMap<&'h str, i64>,
    /// The effects on each account, in order.
    pub(super) entries: BTreeMap<&'h str, Vec<Effect<'h>>>,
}

impl Audit<'_> {
    /// Removes the changes that refusals only attempted: all, unless the balance needs them.
    fn forget_attempts(&mut self) {
        for (account, entries) in &mut self.entries {
            let changes = entries.iter().map(|it| (it.refused.is_some(), i128::from(it.change)));
            let all: i128 = changes.clone().map(|it| it.1).sum();
            let refused: i128 = changes.filter(|it| it.0).map(|it| it.1).sum();
            let left = self.accounts.get(account).map(|it| i128::from(*it));
            if refused == 0 || left != Some(i128::from(self.initial) + all) {
                let attempts = entries
                    .iter_mut()
                    .filter(|it| it.refused.is_some() && (it.change != 0 || it.after < 0));
                attempts.for_each(|it| (it.change, it.after) = (0, 0));
            }
        }
    }
}

/// The facts about all orders of a history.
#[derive(Debug, Default)]
pub(super) struct OrderHistory<'h> {
    pub(super) orders: BTreeMap<&'h str, Order<'h>>,
    /// The operation that returned the book, if there was one.
    pub(super) book: Option<OpView<'h>>,
    /// The audits by service: `payments`, `inventory`, `shipping`.
    pub(super) audits: BTreeMap<&'h str, Audit<'h>>,
    /// Reads of balances and stocks: the service and account, the amount, and the number of entries
    /// so far.
    pub(super) reads: Vec<(OpView<'h>, (&'h str, &'h str), i64, i64)>,
    /// The last operation before the book that found no order in progress.
    pub(super) drained: Option<OpView<'h>>,
    /// The end of the last such operation, also after the book.
    idle: Option<OpIndex>,
    /// Whether orders may have been placed by operations that the history lacks.
    pub(super) is_excerpt: bool,
    /// The services with semantic locks, in which only the final steps change amounts.
    pub(super) locking: BTreeSet<&'h str>,
}

impl<'h> OrderHistory<'h> {
    /// Collects the facts. An error describes a result that the workload does not write.
    pub(super) fn of(history: &'h History) -> Result<OrderHistory<'h>, String> {
        let is_excerpt = history.is_excerpt();
        let mut facts = OrderHistory { is_excerpt, ..OrderHistory::default() };
        // Each audit returns the whole ledger, so only the last one of each service counts.
        let mut audits: BTreeMap<Option<&str>, OpView<'_>> = BTreeMap::new();
        let mut drained: Option<OpView<'_>> = None;
        for op in history.ops() {
            let no_name = || format!("the key of event {} is not a string", op.invoke.index);
            let key = || op.key().and_then(Value::as_str).ok_or_else(no_name);
            match op.f().as_str() {
                "place" | "cancel" | "read" => facts.of_order(op, key()?)?,
                f @ ("balance" | "stock") => {
                    let Some(output) = op.output() else { continue };
                    let Some(&[Value::Int(amount), Value::Int(version)]) = output.as_list() else {
                        return Err(malformed(op, "[amount, entries]"));
                    };
                    let service = if f == "stock" { "inventory" } else { "payments" };
                    facts.reads.push((op, (service, key()?), amount, version));
                }
                "drain" if op.output() == Some(&Value::Int(0)) => {
                    drained = Some(op);
                    facts.idle = facts.idle.max(op.end());
                }
                "drain"
                    if matches!(op.output(), Some(Value::Int(1..)))
                        || op
                            .complete
                            .and_then(|end| still_open("drain", end.error()))
                            .is_some() =>
                {
                    drained.take_if(|it| it.precedes(&op));
                }
                "book" if op.outcome == EventType::Ok => {
                    facts.drained = drained;
                    // An earlier book shows only the stages at its time.
                    if let Some(earlier) = facts.book.replace(op) {
                        facts.read_book(earlier)?;
                    }
                }
                "audit" => audits.extend(op.output().map(|audit| (text(audit, "service"), op))),
                _ => {}
            }
        }
        for op in audits.into_values() {
            facts.audit(op)?;
        }
        if let Some(op) = facts.book {
            facts.read_book(op)?;
        }
        facts.locking = facts.locking();
        Ok(facts)
    }

    /// Returns the services with final steps. If no order got that far, charges or
    /// reservations that changed nothing show them, too.
    fn locking(&self) -> BTreeSet<&'h str> {
        let effects = || self.orders.values().flat_map(|order| &order.effects);
        let is_hold =
            |it: &&Effect<'_>| it.refused.is_none() && matches!(it.step, "charge" | "reserve");
        let (holds, changes): (Vec<_>, Vec<_>) =
            effects().filter(is_hold).partition(|it| it.is_void);
        let changing: BTreeSet<_> = changes.iter().map(|it: &&Effect<'_>| it.service).collect();
        // An order without an amount needs no final step.
        let confirmed = || self.orders.values().filter(|it| it.last == Some(Stage::Confirmed));
        let due = ["charge", "reserve"].into_iter();
        let due: Vec<_> =
            due.filter(|step| confirmed().any(|it| it.amount(step) != Some(0))).collect();
        let is_early = |it: &&Effect<'_>| !due.contains(&it.step) && !changing.contains(it.service);
        let holds = holds.into_iter().filter(is_early);
        let finals = effects().filter(|it| FINAL_STEPS.contains(&it.step));
        finals.chain(holds).map(|it| it.service).collect()
    }

    fn of_order(&mut self, op: OpView<'h>, key: &'h str) -> Result<(), String> {
        let order = self.orders.entry(key).or_default();
        order.ops.push(op);
        if op.f().as_str() == "place" {
            order.details = Some(op.input());
        }
        let (Some(output), Some(complete)) = (op.output(), op.complete) else { return Ok(()) };
        let stage = output.as_str().and_then(Stage::parse);
        if stage.is_none() && !output.is_null() {
            return Err(malformed(op, "a stage"));
        }
        order.seen.push(SeenStage { op, end: complete.index, stage });
        Ok(())
    }

    fn read_book(&mut self, op: OpView<'h>) -> Result<(), String> {
        let Some(book) = op.output() else { return Ok(()) };
        let offset = offset(op, book)?;
        for order in self.orders.values_mut() {
            (order.last, order.moves) = (None, Vec::new());
        }
        for item in items(op, book, "orders")? {
            let wrong = || malformed(op, "[order, stage]");
            let Some([details, stage]) = item.as_list() else { return Err(wrong()) };
            let id = text(details, "order").ok_or_else(wrong)?;
            let stage = stage.as_str().and_then(Stage::parse).ok_or_else(wrong)?;
            for name in ["amount", "quantity"] {
                int(op, details, name)?;
            }
            if ["customer", "item"].iter().any(|it| details.get(it).is_some_and(Value::is_number)) {
                return Err(malformed(op, "texts as the names of customers and items"));
            }
            let order = self.orders.entry(id).or_default();
            let differs = |op: &OpView<'_>| {
                let pairs = op.input().as_map().unwrap_or_default().iter();
                pairs
                    .filter_map(|(name, it)| Some((details.get(name.as_str()?)?, it)))
                    .any(|(a, b)| !a.is_null() && a != b)
            };
            let mut placed = order.ops.iter().filter(|op| op.f().as_str() == "place").peekable();
            if placed.peek().is_some() && placed.all(differs) {
                return Err(malformed(op, "each order as it was placed"));
            }
            order.details = Some(details);
            if order.last.replace(stage).is_some_and(|other| other != stage) {
                return Err(malformed(op, "one stage for each order"));
            }
        }
        for item in items(op, book, "moves")? {
            let id = text(item, "order").ok_or_else(|| malformed(op, "an order in each move"))?;
            let at = int(op, item, "at")?;
            let at = if at == 0 { 0 } else { at.saturating_sub(offset) };
            let [to, why] = ["to", "why"].map(|name| text(item, name).unwrap_or_default());
            self.orders.entry(id).or_default().moves.push(StageChange { at, to, why });
        }
        for order in self.orders.values_mut() {
            let end = op.complete.unwrap_or(op.invoke).index;
            order.seen.push(SeenStage { op, end, stage: order.last });
            // Unless a request may still arrive, it has ended as if the book listed it.
            if order.is_rejected()
                && order
                    .places()
                    .all(|it| it.output().is_some_and(|it| !it.is_null()) && it.precedes(&op))
            {
                order.last = Some(Stage::Refused);
            }
        }
        Ok(())
    }

    fn audit(&mut self, op: OpView<'h>) -> Result<(), String> {
        let Some(value) = op.output() else { return Ok(()) };
        let service = text(value, "service").ok_or_else(|| malformed(op, "an audit"))?;
        let offset = offset(op, value)?;
        let pairs = value.get("accounts").filter(|it| !it.is_null());
        let pairs = pairs.map_or(Some(&[][..]), Value::as_map);
        let mut accounts = BTreeMap::new();
        for (name, left) in pairs.ok_or_else(|| malformed(op, "a map of accounts"))? {
            let (Some(name), Some(left)) = (name.as_str(), left.as_int()) else {
                return Err(not_an_integer(op, &name.to_string(), left));
            };
            accounts.insert(name, left);
        }
        let initial = int(op, value, "initial")?;
        let has = |map: &Value, name| map.get(name).is_some_and(Value::is_number);
        let is_whole = has(value, "initial") || accounts.is_empty();
        let mut audit = Audit { op, is_whole, initial, accounts, entries: BTreeMap::new() };
        for item in items(op, value, "effects")? {
            let (Some(order), Some(step), Some(account)) =
                (text(item, "order"), text(item, "step"), text(item, "account"))
            else {
                return Err(malformed(op, "order, step and account in each effect"));
            };
            if item.get("refused").is_some_and(|why| !why.is_null() && why.as_str().is_none()) {
                return Err(malformed(op, "a text as the reason of each refusal"));
            }
            let (change, after) = (int(op, item, "change")?, int(op, item, "after")?);
            let (now, at) = (int(op, value, "now")?, int(op, item, "at")?);
            let is_dated = has(value, "now") && has(item, "at") && op.invoke.is_timed();
            let effect = Effect {
                service,
                at: if has(item, "at") { at } else { now }.saturating_sub(offset),
                is_dated,
                order,
                step,
                account,
                change,
                after,
                is_void: change == 0 && (after != 0 || has(item, "change")),
                refused: text(item, "refused").filter(|why| !why.is_empty()),
            };
            audit.is_whole &= effect.refused.is_some()
                || has(item, "after")
                    && (has(item, "change") || effect.is_void)
                    && (change == 0 || audit.accounts.contains_key(account));
            audit.entries.entry(account).or_default().push(effect);
            self.orders.entry(order).or_default().effects.push(effect);
        }
        audit.forget_attempts();
        for item in items(op, value, "repeats")? {
            if let [order, step, count] = item.as_list().unwrap_or_default()
                && let (Some(order), Some(step)) = (order.as_str(), step.as_str())
            {
                let count = count.as_int().unwrap_or_default();
                self.orders.entry(order).or_default().repeats.push((service, step, count));
            }
        }
        self.audits.insert(service, audit);
        Ok(())
    }

    /// Returns whether the amounts of the audit with this invocation cannot be checked. Parcels are
    /// counted from 0, but compared with the inventory.
    pub(super) fn lacks_amounts(&self, audit: OpIndex) -> bool {
        let service =
            self.audits.iter().find(|(_, it)| it.op.invoke.index == audit).map(|it| *it.0);
        let service = service.map(|it| if it == "shipping" { "inventory" } else { it });
        service.and_then(|it| self.audits.get(it)).is_some_and(|it| !it.is_whole)
    }

    /// Returns which data is missing for a complete check.
    pub(super) fn missing(&self) -> Option<String> {
        let Some(book) = self.book else {
            return Some("the list of orders could not be read at the end".to_owned());
        };
        if let Some((service, _)) = self.audits.iter().find(|(_, it)| !book.precedes(&it.op)) {
            return Some(format!(
                "the audit of {service} began before the list of orders was read"
            ));
        }
        let services = ["payments", "inventory", "shipping"];
        let missing = services.into_iter().find(|service| !self.audits.contains_key(service))?;
        Some(format!("there is no final audit of {missing}"))
    }

    /// Returns why the book is not final, if clients or orders went on after it was requested.
    pub(super) fn outdated(&self) -> Option<String> {
        let book = self.book?.invoke.index;
        let later = self.orders.values().find_map(|order| {
            let is_ahead = |stage: Stage| !order.last.is_some_and(|last| stage.reaches(last));
            let ahead = order.seen.iter().filter(|seen| seen.stage.is_some_and(is_ahead));
            let ended = self.idle.filter(|_| order.last.is_some_and(|last| !last.is_end()));
            let begun = order.ops.iter().map(|op| op.invoke.index);
            begun.chain(ahead.map(|seen| seen.end)).chain(ended).find(|event| *event > book)
        })?;
        Some(format!("the list of orders was read before event {later}, and not at the end"))
    }

    /// Returns whether the order ended before every audit, so that the audits show all its
    /// effects.
    pub(super) fn is_settled(&self, order: &Order<'_>) -> bool {
        let Some(book) = self.book.and_then(|op| op.complete) else { return false };
        let after = |audit: &Audit<'_>| audit.op.invoke.index > book.index;
        order.last.is_some_and(Stage::is_end) && self.audits.values().all(after)
    }
}

fn malformed(op: OpView<'_>, what: &str) -> String {
    let (f, index) = (op.f(), op.complete.map_or(op.invoke.index, |event| event.index));
    format!("the result of {f} at event {index} is malformed: expected {what}")
}

fn not_an_integer(op: OpView<'_>, name: &str, value: &Value) -> String {
    malformed(op, &format!("a 64-bit integer for {name}, found {value}"))
}

/// Returns a list from a result; an empty one if it is missing.
fn items<'h>(op: OpView<'_>, value: &'h Value, name: &str) -> Result<&'h [Value], String> {
    let items = value.get(name).filter(|it| !it.is_null());
    // Go omits an empty list, but a result with other fields than these may be an error.
    let known = "now orders moves service initial accounts effects repeats";
    let is_known = |field: &Value| known.split(' ').any(|it| field.as_str() == Some(it));
    let may_omit = |all: &&[(Value, Value)]| {
        let mut others = all.iter().filter(|it| !is_known(&it.0));
        let has_accounts = matches!(value.get("accounts").and_then(Value::as_map), Some([_, ..]));
        let is_code = |name| matches!(value.get(name), Some(Value::Int(400..)));
        let may_be_error = ["code", "status"].into_iter().any(is_code)
            || value.get("message").is_some_and(|it| it.as_str() > Some("") && !it.is_ok());
        // The list may have another name.
        let has_list = others.clone().any(|it| {
            it.1.items_or_self()
                .iter()
                .flat_map(Value::items_or_self)
                .any(|it| it.get("order").is_some())
        });
        let is_shown = value.get(name).or(value.get("accounts")).is_some();
        !has_list && (has_accounts || is_shown && !may_be_error) || others.next().is_none()
    };
    let is_optional = items.is_some() || matches!(name, "moves" | "repeats");
    let fields = value.as_map().filter(|all| is_optional || may_omit(all));
    let items = fields.and(items.map_or(Some(&[][..]), Value::as_items));
    items.ok_or_else(|| malformed(op, &format!("a map with a list of {name}")))
}

fn text<'h>(value: &'h Value, name: &str) -> Option<&'h str> {
    value.get(name).and_then(Value::as_str)
}

/// Returns a number from a result; 0 if it is missing.
fn int(op: OpView<'_>, value: &Value, name: &str) -> Result<i64, String> {
    match value.get(name) {
        None | Some(Value::Null) => Ok(0),
        Some(Value::Int(number)) => Ok(*number),
        Some(other) => Err(not_an_integer(op, name, other)),
    }
}

/// Returns the difference between a service's clock and the history's. Assumes that the service
/// read its clock halfway between the request and the response.
fn offset(op: OpView<'_>, value: &Value) -> Result<i64, String> {
    let Nanos(sent) = op.invoke.time();
    let answered = op.complete.map_or(sent, |event| event.time().0);
    let middle = sent + (answered - sent) / 2;
    Ok(int(op, value, "now")?.saturating_sub_unsigned(middle))
}
