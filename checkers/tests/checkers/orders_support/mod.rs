//! A simulated shop that processes many orders at once and records a history. It is correct
//! except for one fault that can be injected.

mod fault;
mod ledger;

pub(crate) use fault::InjectedFault;
use ledger::Ledger;
use quorate_checkers::history::{History, jsonl};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

const BALANCE: i64 = 100;
const STOCK: i64 = 12;
const CLIENTS: u64 = 6;

/// An order in progress.
#[derive(Clone)]
pub(crate) struct Order {
    pub(crate) id: String,
    customer: String,
    item: String,
    amount: i64,
    quantity: i64,
    /// The current stage; empty as long as the shop does not know the order.
    pub(crate) stage: &'static str,
    cancel: bool,
    /// Whether a client has placed the order.
    placed: bool,
    /// The stages that clients have seen so far.
    shown: Vec<&'static str>,
}

impl Order {
    /// Returns the final stage of an order that fails.
    fn end(&self) -> &'static str {
        if self.cancel { "cancelled" } else { "refused" }
    }
}

/// An operation in progress.
struct Op {
    process: u64,
    f: &'static str,
    key: String,
    /// The order that it is about, if any.
    order: Option<usize>,
    input: Value,
    /// The result, once the operation has taken effect.
    seen: Option<Value>,
    /// The stages of the order that clients had seen when the operation began.
    before: Vec<&'static str>,
}

/// The shop and its recorded history.
pub(crate) struct Shop {
    rng: ChaCha8Rng,
    payments: Ledger,
    inventory: Ledger,
    shipping: Ledger,
    pub(crate) orders: Vec<Order>,
    moves: Vec<Value>,
    ops: Vec<Op>,
    /// The current process of each client.
    processes: Vec<u64>,
    lines: Vec<Value>,
    time: u64,
    fault: Option<InjectedFault>,
    /// The order or the account with the injected fault.
    pub(crate) injected: Option<String>,
    /// Reads of accounts: the letter of the ledger, the account, and its number of entries at
    /// that time.
    reads: Vec<(char, String, usize)>,
}

impl Shop {
    /// Returns a complete random run.
    pub(crate) fn draw(mut rng: ChaCha8Rng, plant: Option<InjectedFault>) -> Shop {
        let most = rng.random_range(8..30);
        let mut shop = Shop {
            rng,
            payments: Ledger::new("payments", BALANCE),
            inventory: Ledger::new("inventory", STOCK),
            shipping: Ledger::new("shipping", 0),
            orders: Vec::new(),
            moves: Vec::new(),
            ops: Vec::new(),
            processes: (0..CLIENTS).collect(),
            lines: Vec::new(),
            time: 0,
            fault: plant,
            injected: None,
            reads: Vec::new(),
        };
        for number in 0..most {
            let order = shop.draw_order(number);
            shop.orders.push(order);
        }
        while shop.goes_on() {
            shop.time += shop.rng.random_range(1_000..1_000_000);
            match shop.rng.random_range(0..10) {
                0..3 => shop.invoke(),
                3..7 => shop.advance(),
                _ => shop.answer(),
            }
        }
        shop.inject_at_the_end();
        shop
    }

    fn draw_order(&mut self, number: usize) -> Order {
        Order {
            id: format!("o{number}"),
            customer: format!("c{}", self.rng.random_range(0..4)),
            item: format!("i{}", self.rng.random_range(0..2)),
            amount: self.rng.random_range(5..=30),
            quantity: self.rng.random_range(1..=4),
            stage: "",
            cancel: false,
            placed: false,
            shown: Vec::new(),
        }
    }

    fn goes_on(&self) -> bool {
        let under_way = |order: &Order| !order.stage.is_empty() && !is_end(order.stage);
        let open = self.orders.iter().any(|order| !order.placed || under_way(order));
        open || !self.ops.is_empty()
    }

    /// Decides whether to inject this fault here. It is injected only once.
    fn injects(&mut self, plant: InjectedFault, place: &str) -> bool {
        let now =
            self.fault == Some(plant) && self.injected.is_none() && self.rng.random_ratio(2, 3);
        if now {
            self.injected = Some(place.to_owned());
        }
        now
    }

    fn write(&mut self, op: (u64, &str, &str), kind: &str, value: &Value) {
        let (process, f, key) = op;
        self.lines.push(json!({"time": self.time, "process": process, "type": kind, "f": f,
            "key": key, "value": value}));
    }

    /// Starts an operation of an idle client.
    fn invoke(&mut self) {
        let busy = |process: &u64| self.ops.iter().any(|op| op.process == *process);
        let Some(process) = self.processes.iter().copied().find(|process| !busy(process)) else {
            return;
        };
        let fresh = self.orders.iter().position(|order| !order.placed);
        let known = fresh.unwrap_or(self.orders.len());
        let draw = self.rng.random_range(0..10);
        let (f, order) = match draw {
            0..4 if fresh.is_some() => ("place", fresh),
            4 | 5 if known > 0 => ("cancel", Some(self.rng.random_range(0..known))),
            6 | 7 => (if draw == 6 { "balance" } else { "stock" }, None),
            // This may be an order that nobody has placed yet.
            _ => ("read", Some(self.rng.random_range(0..self.orders.len().min(known + 1)))),
        };
        let place = order.filter(|_| f == "place").map(|at| &mut self.orders[at]);
        let mut input = Value::Null;
        if let Some(order) = place {
            order.placed = true;
            input = json!({"order": order.id, "customer": order.customer, "item": order.item,
                "amount": order.amount, "quantity": order.quantity});
        }
        let key = match (order, f) {
            (Some(at), _) => self.orders[at].id.clone(),
            (None, "balance") => format!("c{}", self.rng.random_range(0..4)),
            (None, _) => format!("i{}", self.rng.random_range(0..2)),
        };
        let before = order.map_or_default(|at| self.orders[at].shown.clone());
        self.write((process, f, &key), "invoke", &input);
        self.ops.push(Op { process, f, key, order, input, seen: None, before });
    }

    /// Lets an operation take effect.
    fn settle(&mut self, at: usize) {
        let (f, order, key) = (self.ops[at].f, self.ops[at].order, self.ops[at].key.clone());
        let seen = match (f, order) {
            (_, Some(place)) => {
                let order = &mut self.orders[place];
                if f == "place" && order.stage.is_empty() {
                    self.go(place, "reserving");
                } else if f == "cancel" && !is_end(order.stage) && !order.stage.is_empty() {
                    order.cancel = true;
                }
                let stage = self.orders[place].stage;
                if stage.is_empty() { Value::Null } else { json!(stage) }
            }
            ("balance", None) => self.look('c', &key),
            (_, None) => self.look('i', &key),
        };
        self.ops[at].seen = Some(seen);
    }

    fn look(&self, letter: char, account: &str) -> Value {
        let ledger = if letter == 'c' { &self.payments } else { &self.inventory };
        let (left, version) = (ledger.left(account), ledger.version(account));
        json!([left, version])
    }

    /// Lets an operation take effect, complete or crash.
    fn answer(&mut self) {
        if self.ops.is_empty() {
            return;
        }
        let at = self.rng.random_range(0..self.ops.len());
        if self.ops[at].seen.is_none() && self.rng.random_ratio(1, 2) {
            return self.settle(at);
        }
        if self.rng.random_ratio(1, 20) {
            let op = self.ops.remove(at);
            self.write((op.process, op.f, &op.key), "info", &op.input);
            let client = self.processes.iter_mut().find(|process| **process == op.process);
            *client.unwrap() += CLIENTS;
            return;
        }
        if self.ops[at].seen.is_none() {
            self.settle(at);
        }
        let op = self.ops.remove(at);
        let mut seen = op.seen.clone().unwrap();
        if let Some(place) = op.order {
            seen = self.distorted(&op, seen);
            let stage = fault::STAGES.iter().find(|stage| seen == **stage);
            self.orders[place].shown.extend(stage);
        } else {
            let letter = if op.f == "balance" { 'c' } else { 'i' };
            let version = seen[1].as_u64().unwrap() as usize;
            self.reads.push((letter, op.key.clone(), version));
            if self.injects(InjectedFault::ReadBelowZero, &op.key) {
                seen[0] = json!(-1);
            }
        }
        self.write((op.process, op.f, &op.key), "ok", &seen);
    }

    /// Returns the result of an operation, falsified if a fault is injected.
    fn distorted(&mut self, op: &Op, seen: Value) -> Value {
        let before = |test: fn(&str) -> bool| op.before.iter().any(|stage| test(stage));
        if before(|stage| ["charging", "shipping"].contains(&stage))
            && !before(is_end)
            && self.injects(InjectedFault::WentBack, &op.key)
        {
            return json!("reserving");
        }
        if before(is_end) && self.injects(InjectedFault::Changed, &op.key) {
            let confirmed = op.before.contains(&"confirmed");
            return json!(if confirmed { "refused" } else { "confirmed" });
        }
        let unknown = op.order.is_some_and(|place| !self.orders[place].placed);
        if unknown && self.injects(InjectedFault::Phantom, &op.key) {
            return json!("charging");
        }
        seen
    }

    fn go(&mut self, place: usize, to: &'static str) {
        let order = &mut self.orders[place];
        order.stage = to;
        self.moves.push(json!({"at": self.time, "order": order.id, "to": to}));
    }

    /// Advances a random order by one step.
    fn advance(&mut self) {
        let place = self.rng.random_range(0..self.orders.len());
        let order = self.orders[place].clone();
        if self.fault == Some(InjectedFault::Stuck) && self.injected.as_ref() == Some(&order.id) {
            // Let the order end, so that the run can end too. The book will still show it as
            // unfinished.
            self.orders[place].stage = "confirmed";
            return;
        }
        let next = match order.stage {
            "reserving" => Some(self.reserve(&order)),
            "charging" => self.charge(&order),
            "shipping" => Some(self.ship(&order)),
            "recalling" | "refunding" | "releasing" => Some(self.undo(&order)),
            _ => None,
        };
        if let Some(next) = next {
            self.go(place, next);
        }
    }

    fn reserve(&mut self, order: &Order) -> &'static str {
        let Order { id, item, quantity, cancel, .. } = order;
        let oversold = *quantity > self.inventory.left(item);
        if oversold && !self.injects(InjectedFault::BelowZero, id) {
            self.inventory.refuses(self.time, id, "reserve", item);
            return order.end();
        }
        self.inventory.done(self.time, id, "reserve", item, -quantity);
        if self.injects(InjectedFault::ReserveTwice, id) {
            self.inventory.done(self.time, id, "reserve", item, -quantity);
        }
        if *cancel { "releasing" } else { "charging" }
    }

    fn charge(&mut self, order: &Order) -> Option<&'static str> {
        let Order { id, customer, amount, cancel, .. } = order;
        if *amount > self.payments.left(customer) {
            self.payments.refuses(self.time, id, "charge", customer);
            return Some("releasing");
        }
        self.payments.done(self.time, id, "charge", customer, -amount);
        if self.injects(InjectedFault::ChargeTwice, id) {
            self.payments.done(self.time, id, "charge", customer, -amount);
        }
        let stuck = self.injects(InjectedFault::Stuck, id);
        (!stuck).then_some(if *cancel { "refunding" } else { "shipping" })
    }

    fn ship(&mut self, order: &Order) -> &'static str {
        let Order { id, item, quantity, cancel, .. } = order;
        if self.rng.random_ratio(1, 4) {
            self.shipping.refuses(self.time, id, "ship", item);
            return "refunding";
        }
        if *cancel || !self.injects(InjectedFault::NoParcel, id) {
            self.shipping.done(self.time, id, "ship", item, *quantity);
        }
        if self.injects(InjectedFault::ShipTwice, id) {
            self.shipping.done(self.time, id, "ship", item, *quantity);
        }
        if *cancel { "recalling" } else { "confirmed" }
    }

    fn undo(&mut self, order: &Order) -> &'static str {
        let Order { id, customer, item, amount, quantity, stage, .. } = order;
        match *stage {
            "recalling" => {
                if !self.injects(InjectedFault::NoRecall, id) {
                    self.shipping.done(self.time, id, "recall", item, -quantity);
                }
                if self.injects(InjectedFault::RecallTwice, id) {
                    self.shipping.done(self.time, id, "recall", item, -quantity);
                }
                "refunding"
            }
            "refunding" => {
                if !self.injects(InjectedFault::NoRefund, id) {
                    self.payments.done(self.time, id, "refund", customer, *amount);
                }
                if self.injects(InjectedFault::RefundTwice, id) {
                    self.payments.done(self.time, id, "refund", customer, *amount);
                }
                "releasing"
            }
            _ => {
                if !self.injects(InjectedFault::NoRelease, id) {
                    self.inventory.done(self.time, id, "release", item, *quantity);
                }
                if self.injects(InjectedFault::ReleaseTwice, id) {
                    self.inventory.done(self.time, id, "release", item, *quantity);
                }
                order.end()
            }
        }
    }

    /// Injects faults that are possible only at the end.
    fn inject_at_the_end(&mut self) {
        for place in 0..self.orders.len() {
            let Order { id, stage, shown, .. } = self.orders[place].clone();
            let confirmed = stage == "confirmed";
            if !shown.is_empty() && self.injects(InjectedFault::Lost, &id) {
                self.orders[place].stage = "";
            }
            if shown.iter().any(|stage| is_end(stage))
                && self.injects(InjectedFault::ChangedInBook, &id)
            {
                self.orders[place].stage = if confirmed { "cancelled" } else { "confirmed" };
            }
            if confirmed && self.injects(InjectedFault::Orphan, &id) {
                // No client knows of the order.
                self.lines.retain(|line| line["key"] != *id);
                self.orders[place].stage = "";
            }
            if self.fault == Some(InjectedFault::Stuck) && self.injected.as_ref() == Some(&id) {
                self.orders[place].stage = "shipping";
            }
        }
        self.inject_effects_at_the_end();
        let accounts: Vec<String> = self.payments.accounts.keys().cloned().collect();
        for account in accounts {
            if self.injects(InjectedFault::Miscounted, &account) {
                *self.payments.accounts.get_mut(&account).unwrap() += 1;
            }
            if self.injects(InjectedFault::Overwritten, &account) {
                self.payments.overwrite(&account);
            }
        }
    }

    /// Injects effects that happen after the end or are missing.
    fn inject_effects_at_the_end(&mut self) {
        for order in self.orders.clone() {
            let Order { id, customer, amount, stage, .. } = &order;
            let confirmed = *stage == "confirmed";
            let ended = is_end(stage);
            let charged = self.payments.count(id, "charge") > 0;
            let affordable = *amount <= self.payments.left(customer);
            if confirmed && self.injects(InjectedFault::NoCharge, id) {
                self.payments.forget(id, "charge");
            }
            if confirmed && self.injects(InjectedFault::NoReserve, id) {
                self.inventory.forget(id, "reserve");
            }
            if confirmed && self.injects(InjectedFault::ConfirmedAndRefunded, id) {
                self.payments.done(self.time, id, "refund", customer, *amount);
            }
            let refunded = ended && !confirmed && affordable;
            if refunded && charged && self.injects(InjectedFault::ChargedLate, id) {
                self.payments.done(self.time, id, "charge", customer, -amount);
            }
            if refunded && !charged && self.injects(InjectedFault::ChargedAfterRefusal, id) {
                self.payments.done(self.time, id, "charge", customer, -amount);
            }
        }
    }

    /// Counts the reads of accounts that saw an effect that was undone later, by examining each
    /// read.
    pub(crate) fn dirty_reads(&self) -> usize {
        let dirty = self.reads.iter().filter(|(letter, account, version)| {
            let ledger = if *letter == 'c' { &self.payments } else { &self.inventory };
            self.orders.iter().any(|order| {
                let lost = is_end(order.stage) && order.stage != "confirmed";
                lost && ledger.balance_of(account, *version, &order.id) != 0
            })
        });
        dirty.count()
    }

    /// Returns the accounts that an order uses, or `place` itself if it is an account.
    pub(crate) fn accounts_of(&self, place: &str) -> Vec<String> {
        let order = self.orders.iter().find(|order| order.id == place);
        order.map_or_else(
            || vec![place.to_owned()],
            |order| vec![order.customer.clone(), order.item.clone()],
        )
    }

    /// Returns the whole history, including the final phase.
    pub(crate) fn history(&self) -> History {
        self.without("nothing")
    }

    /// Returns the history without the operations of this name.
    pub(crate) fn without(&self, f: &str) -> History {
        let mut lines = self.lines.clone();
        let mut time = self.time + 1_000_000_000;
        let process = self.processes[0];
        let mut op = |f: &str, key: &str, kind: &str, value: &dyn Fn(u64) -> Value| {
            let line = |kind: &str, value: Value, time: u64| {
                json!({"time": time,
                "process": process, "type": kind, "f": f, "key": key, "value": value})
            };
            lines.push(line("invoke", Value::Null, time));
            lines.push(line(kind, value(time + 500), time + 1_000));
            time += 2_000;
        };
        let open = self.orders.iter().any(|order| !order.stage.is_empty() && !is_end(order.stage));
        let drained = if open { "fail" } else { "ok" };
        op("drain", "orders", drained, &|_| Value::Null);
        op("drain", "replica", drained, &|_| Value::Null);
        let known = self.orders.iter().filter(|order| !order.stage.is_empty());
        let orders: Vec<Value> = known
            .map(|order| {
                json!([{"order": order.id, "customer": order.customer, "item": order.item,
                    "amount": order.amount, "quantity": order.quantity}, order.stage])
            })
            .collect();
        op(
            "book",
            "orders",
            "ok",
            &|now| json!({"service": "orders", "now": now, "orders": orders, "moves": self.moves}),
        );
        for ledger in [&self.payments, &self.inventory, &self.shipping] {
            op("audit", ledger.service, "ok", &|now| ledger.audit(now));
        }
        let kept = lines.iter().filter(|line| line["f"] != f);
        let text: String = kept.flat_map(|line| [line.to_string(), "\n".into()]).collect();
        jsonl::read(text.as_bytes(), "shop").unwrap()
    }
}

fn is_end(stage: &str) -> bool {
    ["confirmed", "cancelled", "refused"].contains(&stage)
}
