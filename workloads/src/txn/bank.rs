//! The bank workload: money moves between accounts, and every transaction must see the same
//! total. It is Jepsen's `bank`.
//!
//! | operation | argument | result |
//! |---|---|---|
//! | `open` | `{"total":100,"accounts":8,"negative":false}` | the same |
//! | `transfer` | `{"from":0,"to":3,"amount":2}` | the same |
//! | `read` | | the balances by account |
//!
//! A transfer changes two accounts, and a read returns all. So the total is wrong for a moment if a
//! read sees half of a transfer (read skew), and for ever if two transfers overwrite each other
//! (lost update). Each read can be checked on its own, whichever transfers took effect.
//!
//! A transfer that would make a balance negative aborts, unless the option allows it. At the
//! beginning, account 0 has all the money. The first operation opens the accounts; if a late
//! attempt finds them open, it changes nothing. Faults begin only after that.

use super::{complete, micro_op, read, request};
use crate::finale::{FinalPhase, Progress, repeated};
use crate::generator::opening::opening;
use crate::generator::source::from_fn;
use crate::generator::{Combine, Context, Generator, Invocation, Next};
use crate::options::{OptionSpec, Options};
use crate::workload::{Completion, Constructed, Workload};
use quorate_checkers::history::{Event, EventType, Events};
use quorate_checkers::value::Value;
use quorate_targets::api::txn::{Kind, MicroOp};
use quorate_targets::api::{Outcome, Request, kv::Session};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::time::Duration;

const ACCOUNTS: OptionSpec = OptionSpec::new("accounts", "8", "number of accounts");
const TOTAL: OptionSpec = OptionSpec::new("total", "100", "total balance of all accounts");
const MAX_TRANSFER: OptionSpec =
    OptionSpec::new("max-transfer", "5", "maximum amount of a transfer");
const NEGATIVE: OptionSpec =
    OptionSpec::new("negative-balances", "no", "whether balances may be negative: yes or no");

/// The options of this workload.
pub(crate) const OPTIONS: &[OptionSpec] = &[ACCOUNTS, TOTAL, MAX_TRANSFER, NEGATIVE];

/// The time between two attempts to open the accounts.
const OPENING_EVERY: Duration = Duration::from_millis(100);

/// The bank workload.
#[derive(Debug)]
struct Bank {
    accounts: i64,
    total: i64,
    transfer_max: i64,
    negative: bool,
    seed: Seed,
    nodes: Vec<NodeId>,
}

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    Ok(Box::new(Bank {
        accounts: options.number(&ACCOUNTS, 2, 10_000)? as i64,
        total: options.number(&TOTAL, 0, 1 << 40)? as i64,
        transfer_max: options.number(&MAX_TRANSFER, 1, 1 << 40)? as i64,
        negative: options.choice(&NEGATIVE, [("yes", true), ("no", false)])?,
        seed,
        nodes: nodes.to_vec(),
    }))
}

impl Bank {
    /// Returns the steps of the transaction for an operation. `Init` writes a key unless it exists,
    /// and `Take` subtracts, but aborts the transaction if the result would be negative.
    fn ops(&self, invocation: &Invocation) -> Vec<MicroOp> {
        let number = |name| invocation.value.get(name).and_then(Value::as_int).unwrap_or(0);
        match &*invocation.f {
            "open" => {
                let balance = |account| if account == 0 { self.total } else { 0 };
                let open = |account| micro_op(Kind::Init, name(account), balance(account));
                (0..self.accounts).map(open).collect()
            }
            "transfer" => {
                let amount = number("amount");
                let (from, to) = (name(number("from")), name(number("to")));
                let take = if self.negative {
                    micro_op(Kind::Add, from, -amount)
                } else {
                    micro_op(Kind::Take, from, amount)
                };
                vec![take, micro_op(Kind::Add, to, amount)]
            }
            _ => (0..self.accounts).map(|account| read(name(account))).collect(),
        }
    }
}

fn name(account: i64) -> String {
    format!("account-{account}")
}

/// Takes each operation from one of two sources, at random.
struct Mix([Box<dyn Generator>; 2], ChaCha8Rng);

impl Generator for Mix {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        // Without a free thread there is no operation, and so nothing to draw.
        let chosen = if allowed.is_empty() { 0 } else { self.1.random_range(0..2_u64) };
        self.0[chosen as usize].next(context, allowed)
    }
}

impl Workload for Bank {
    fn main(&mut self) -> Box<dyn Generator> {
        let (accounts, most) = (self.accounts, self.transfer_max);
        let mut rng = self.seed.stream("transfers");
        let transfers = from_fn(move |_, _| {
            let from = rng.random_range(0..accounts);
            // Any account but `from`.
            let to = (from + rng.random_range(1..accounts)) % accounts;
            let amount = rng.random_range(1..=most);
            let fields = [("from", from), ("to", to), ("amount", amount)];
            Some(Invocation::new("transfer").value(Value::object(fields)))
        });
        let reads = from_fn(|_, _| Some(Invocation::new("read")));
        let main = Mix([reads.boxed(), transfers.boxed()], self.seed.stream("mix"));
        let fields = [
            ("total", Value::Int(self.total)),
            ("accounts", Value::Int(self.accounts)),
            ("negative", Value::Bool(self.negative)),
        ];
        // The load begins when an attempt to open the accounts has succeeded.
        opening(Invocation::new("open").value(Value::object(fields)), OPENING_EVERY, main).boxed()
    }

    /// A transfer that comes before the accounts are open must abort for lack of money.
    fn can_be_replayed(&self) -> bool {
        !self.negative
    }

    /// The opening needs every account. In a sharded store, any fault would prevent it.
    fn is_prepared(&self, events: Events<'_>) -> bool {
        events.iter().any(|event| event.kind() == EventType::Ok && event.f().as_str() == "open")
    }

    /// Reads at each node until it shows an account, because a replica may lack the opening.
    fn finale(&mut self, main: Events<'_>) -> FinalPhase {
        let is_open = self.is_prepared(main);
        let progress = move |event: &Event| match event.value.as_map().unwrap_or_default() {
            _ if event.kind != EventType::Ok => Progress::Failed,
            all if is_open && all.iter().all(|(_, balance)| balance.is_null()) => Progress::Same,
            _ => Progress::Complete,
        };
        let read = |node: &NodeId| repeated(Invocation::new("read").at(*node), progress);
        FinalPhase::new(vec![self.nodes.iter().map(read).collect()])
    }

    fn probe(&self) -> Invocation {
        Invocation::new("read")
    }

    fn encode(&self, invocation: &Invocation, session: Session) -> Request {
        request(invocation, self.ops(invocation), session)
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        complete(invocation, &self.ops(invocation), outcome, |done| {
            let balance = |(account, MicroOp(_, _, balance)): (usize, _)| {
                (Value::str(account.to_string()), Value::from(balance))
            };
            match &*invocation.f {
                "read" => Value::Map(done.into_iter().enumerate().map(balance).collect()),
                _ => invocation.value.clone(),
            }
        })
    }
}
