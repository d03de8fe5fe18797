//! The bank workload: every read must show the correct total balance, and no account may fall
//! below zero (Jepsen's `bank`).
//!
//! The operation `open` defines the total, the number of accounts, and whether balances may be
//! negative. If there is none, as in Jepsen's own histories, balances may be negative only if an
//! initial one is, and the total is the one that the caller knows, that of the initial balances, or
//! the one that most reads show. Until the accounts certainly exist, because they have initial
//! balances, or an `open` or a read with balances has ended, a read may show no balance at all.
//! If reads may be stale, it always may, unless sessions are promised and its client has seen
//! balances or opened the bank; if a final read shows none, the verdict is then "unknown". A list
//! contains the balances of accounts 0, 1, ... Sums are exact. A read with a balance that is not an
//! integer is not checked, and the verdict is then at best "unknown". Each key is a bank of its
//! own. The caller's [`Rules`] take precedence over all this.

use super::{Findings, is_granted, results};
use crate::final_phase::{self, is_final, of_key, replica};
use crate::history::EventType::{Fail, Info};
use crate::history::{History, KeyGroup, OpIndex, OpView, Partition};
use crate::linearizable::describe::describe;
use crate::value::Value;
use crate::verdict::CheckerReport;
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// What the caller knows about a bank. It takes precedence over what the history shows.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rules {
    /// The total balance of all accounts.
    pub total: Option<i64>,
    /// Whether balances may be negative.
    pub negative: Option<bool>,
    /// Whether a client's reads never go back in time, even if they may be stale.
    pub has_sessions: bool,
}

/// The properties that reads are checked against.
struct Bank {
    total: i128,
    accounts: Option<i64>,
    /// Whether balances may be negative, if the history or the caller says so.
    negative: Option<bool>,
    /// The event from which on the accounts certainly exist.
    opened: Option<OpIndex>,
}

/// Checks whether every read shows the correct total balance. The caller may know some `rules`, and
/// that the database `has_stale_reads`.
pub fn check(history: &History, rules: Rules, has_stale_reads: bool) -> CheckerReport {
    let mut findings = Findings::new("bank").only(history, &["open", "transfer", "read"]);
    // If the total is known, an `open` with a key before all reads may be that of one account.
    let read = history.ops().find(|op| op.verb() == "read" && op.output().is_some());
    let read = read.filter(|read| !read.output().is_some_and(Value::is_empty_collection));
    let is_account = |op: &OpView<'_>| {
        rules.total.is_some()
            && op.verb() == "open"
            && op.key().is_some()
            && op.input().get("accounts").is_none()
            && read.is_some_and(|read| op.precedes(&read))
    };
    let needs_open =
        |op: &OpView<'_>| op.outcome != Fail && op.verb() != "transfer" && !is_account(op);
    findings.need_keys(&history.ops().filter(needs_open), &["open"]);
    let transfers = history.ops().filter(|op| op.verb() == "transfer" && op.key().is_none());
    let mut accounts = transfers.flat_map(|op| ["from", "to"].map(|end| op.input().get(end)));
    let keys: BTreeSet<_> = results(history.ops(), "read").filter_map(|it| it.0.key()).collect();
    let single = read.and_then(|op| op.output()?.get("balance").and(op.key()));
    if let Some(key) = single.or_else(|| accounts.find_map(|it| keys.get(it?).copied())) {
        findings.give_up(format!("the key {key} is an account, but reads must show all accounts"));
    }
    // A transfer needs two accounts. If they are declared, a read that lacks one shows a loss.
    let may_select = history.names().contains("transfer")
        && !history.ops().any(|op| op.verb() == "open" && op.input().get("accounts").is_some());
    let (banks, mark, mut reads) = (history.by_key(), final_phase::mark(history), BTreeSet::new());
    for group in banks.groups().filter(|group| results(group.ops(), "read").next().is_some()) {
        let partial = partial_reads(&group, may_select);
        let mut bank = match Bank::of(&group, &rules, &partial) {
            Ok(bank) => Bank { negative: rules.negative.or(bank.negative), ..bank },
            Err(why) => return CheckerReport::unknown(why),
        };
        let opened = bank.opened.take_if(|_| has_stale_reads || !history.has_real_time());
        let mark = mark.filter(|_| !results(group.ops(), "read").any(|it| is_final(&it.0)));
        // The replicas whose last final read shows no accounts.
        let (mut saw_accounts, mut empty) = (BTreeSet::new(), BTreeSet::new());
        for op in group.ops() {
            if op.f().as_str() == "open" && is_granted(&op) {
                saw_accounts.insert(op.process());
            }
            let Some(balances) = op.output().filter(|_| op.f().as_str() == "read") else {
                continue;
            };
            let may_be_empty = bank.opened.is_none_or(|opened| op.invoke.index < opened)
                && !(rules.has_sessions && saw_accounts.contains(&op.process()));
            if partial.contains(&op.position) {
                findings.undecided(|| "reads show one account, but must show all accounts".into());
            } else if check_read(&bank, op, balances, may_be_empty, &mut findings) {
                reads.insert(op.position);
                saw_accounts.insert(op.process());
                empty.remove(&replica(&op));
            } else if opened.is_some()
                && (is_final(&op) || mark.is_some_and(|it| it < op.invoke.index))
            {
                empty.insert(replica(&op));
            }
        }
        if let Some(at) = empty.first().map(|(node, _)| final_phase::at(node)) {
            findings
                .undecided(|| format!("the final read{at} shows no accounts, but may be stale"));
        }
        findings.detail(&format!("total{}", of_key(group.key)), &Value::integer(bank.total));
    }
    if history.names().contains("transfer") {
        let has_total = rules.total.is_some() || !history.initial().is_null();
        need_tests(&banks, &reads, has_total, &mut findings);
    }
    findings.report(reads.len(), "no read returned any balances")
}

/// Notes the banks that have none of the `reads` at these positions, or whose total only they
/// define, with no transfer between them. They would agree even if the transfers lost money.
fn need_tests(banks: &Partition<'_>, reads: &BTreeSet<usize>, declared: bool, to: &mut Findings) {
    let has = |bank: &KeyGroup<'_>, f: &str| bank.ops().any(|op| op.verb() == f);
    let maybe = |op: &OpView<'_>, f: &str| op.verb() == f && (op.outcome == Info || is_granted(op));
    // Unless transfers have the keys of banks, each may concern any bank.
    let keyed = banks.groups().any(|it| has(&it, "read") && has(&it, "transfer"));
    for bank in banks.groups().filter(|it| has(it, if keyed { "transfer" } else { "read" })) {
        let (history, of) = (bank.history(), of_key(bank.key));
        let own = || bank.ops().map(|op| op.position).filter(|it| reads.contains(it));
        let Some((first, last)) = own().min().zip(own().max()) else {
            to.undecided(|| format!("no read{of} returned any balances"));
            continue;
        };
        let is_test = |op: OpView<'_>| maybe(&op, "transfer") && (!keyed || op.key() == bank.key);
        let has_total = declared || bank.ops().any(|op| maybe(&op, "open"));
        if !has_total && !(first..last).any(|at| is_test(history.op(at))) {
            let why = "no successful transfer began between two reads";
            to.undecided(|| format!("{why}{of}; pass --workload-opt total=N"));
        }
    }
}

impl Bank {
    /// Determines the properties. Returns an error if `open` or the initial value is malformed.
    fn of(group: &KeyGroup<'_>, rules: &Rules, partial: &BTreeSet<usize>) -> Result<Bank, String> {
        let tried = || group.ops().filter(|op| op.f().as_str() == "open" && op.outcome != Fail);
        let opens = || tried().filter(|op| op.output().is_none() || is_granted(op));
        let (usual, opened) = usual_total(group, partial);
        let Some(op) = opens().min_by_key(|op| op.output().is_none()) else {
            let initial = group.history().initial();
            let total = match (rules.total, initial) {
                (Some(total), _) => i128::from(total),
                // The result `false` may also mean that this bank existed already.
                (None, Value::Null) if tried().next().is_some() => {
                    return Err("`open` returned false; pass --workload-opt total=N".into());
                }
                (None, Value::Null) => usual,
                // With several banks, a map may have a number for each of them.
                (None, initial) => sum_of(initial).filter(|_| group.key.is_none()).ok_or(
                    "the initial value must have the balance of each account of a single bank; \
                     give the total with --workload-opt total=N",
                )?,
            };
            let balances = balances_of(initial).filter(|_| group.key.is_none()).unwrap_or_default();
            let negative =
                balances.iter().any(|(_, sum)| sum.as_int().is_some_and(i64::is_negative))
                    || tried().any(|op| op.input().get("negative") == Some(&Value::Bool(true)));
            let opened = if balances.is_empty() { opened } else { Some(OpIndex(0)) };
            return Ok(Bank { total, accounts: None, negative: negative.then_some(true), opened });
        };
        let (open, index) = (op.input(), op.invoke.index);
        let number = |name| match open.get(name) {
            None | Some(Value::Null) => Ok(None),
            Some(Value::Int(number)) => Ok(Some(*number)),
            Some(other) => {
                Err(format!("event {index} has the {name} {other}, which is not an integer"))
            }
        };
        let total = rules.total.or(number("total")?);
        let total = total.ok_or_else(|| format!("event {index} does not define the total"))?;
        let rivals = || opens().filter(|it| !it.input().is_null());
        let others = |name| rivals().map(move |it| it.input().get(name).unwrap_or(&Value::Null));
        let differs = |name| others(name).any(|it| !it.is_null() && Some(it) != open.get(name));
        // An `open` with other arguments than a total may add an account, and money with it.
        if rules.total.is_none() && others("total").any(|it| it.as_int() != Some(total))
            || rules.negative.is_none() && differs("negative")
            || differs("accounts")
        {
            return Err(format!("event {index} and another `open` define different banks"));
        }
        let negative = match open.get("negative").filter(|_| rules.negative.is_none()) {
            None | Some(Value::Null) => None,
            Some(Value::Bool(negative)) => Some(*negative),
            Some(_) => return Err(format!("event {index} needs true or false for `negative`")),
        };
        let accounts = number("accounts")?;
        let opened = opens().filter(is_granted).filter_map(|op| op.end()).chain(opened).min();
        Ok(Bank { total: i128::from(total), accounts, negative, opened })
    }

    /// Returns the number of an account, if it exists.
    fn account(&self, account: &Value) -> Option<i64> {
        let number = account.as_int().or_else(|| account.as_str()?.parse().ok())?;
        self.accounts.is_none_or(|count| (0..count).contains(&number)).then_some(number)
    }

    /// Returns an account that a read should have shown.
    fn missing(&self, balances: &[(Value, Value)]) -> Option<i64> {
        let count = self.accounts.filter(|count| (balances.len() as i64) < *count)?;
        let shown = balances.iter().filter_map(|(account, _)| self.account(account));
        let shown: BTreeSet<i64> = shown.collect();
        (0..count).find(|account| !shown.contains(account))
    }
}

/// Returns the positions of the reads of one account: all if any `may_select`, or else those with
/// an argument, provided that the longest of them has one balance.
fn partial_reads(group: &KeyGroup<'_>, may_select: bool) -> BTreeSet<usize> {
    let has_argument = |op: &OpView<'_>| !op.input().is_null() && op.output() != Some(op.input());
    let reads = |all: bool| results(group.ops().filter(move |op| all || has_argument(op)), "read");
    let count = |(op, it): (OpView<'_>, &Value)| {
        let id = it.as_pair().map(|row| row.0).filter(|id| !id.is_null() && *id == op.input());
        it.get("balance").or(id).map(|_| 1).or_else(|| Some(balances_of(it)?.len()))
    };
    let counts = |all: bool| reads(all).filter_map(count);
    let are_partial = |all: &bool| counts(*all).all(|it| it < 2) && counts(*all).any(|it| it == 1);
    let all = may_select.then_some(true).into_iter().chain([false]).find(are_partial);
    all.into_iter().flat_map(reads).map(|it| it.0.position).collect()
}

/// Returns the total that most reads show, and the first event at which a read had shown balances.
fn usual_total(group: &KeyGroup<'_>, partial: &BTreeSet<usize>) -> (i128, Option<OpIndex>) {
    let mut totals: BTreeMap<i128, (usize, Reverse<usize>)> = BTreeMap::new();
    let mut opened = None;
    for (op, balances) in results(group.ops(), "read") {
        if let Some(sum) = sum_of(balances).filter(|_| !partial.contains(&op.position)) {
            totals.entry(sum).or_insert((0, Reverse(op.position))).0 += 1;
            opened = opened.min(op.end()).or(op.end());
        }
    }
    (totals.into_iter().max_by_key(|(_, count)| *count).map_or(0, |(total, _)| total), opened)
}

/// Returns the sum of the balances, if there are any and all are integers.
fn sum_of(balances: &Value) -> Option<i128> {
    let balances = balances_of(balances).filter(|balances| !balances.is_empty())?;
    balances.iter().map(|(_, amount)| amount.as_int().map(i128::from)).sum()
}

/// Returns the balances by account; `None` if the result is neither a map nor a list.
fn balances_of(result: &Value) -> Option<Cow<'_, [(Value, Value)]>> {
    let numbered = |list: &[Value]| (0..).map(Value::Int).zip(list.iter().cloned()).collect();
    match result {
        Value::Null => Some(Cow::default()),
        Value::List(balances) => Some(Cow::Owned(numbered(balances))),
        other if other.has_error() || other.get("error").is_some() => None,
        other => other.as_map().map(Cow::Borrowed),
    }
}

/// Checks one read. Returns whether its balances have a sum.
fn check_read(
    bank: &Bank,
    op: OpView<'_>,
    balances: &Value,
    may_be_empty: bool,
    findings: &mut Findings,
) -> bool {
    let end = op.complete.unwrap_or(op.invoke).index;
    let explain = |what: String| format!("{what}. This is the result of {}.", describe(&op));
    let is_balance = |it: &(Value, Value)| it.1.is_null() || it.1.is_number();
    let Some(balances) = balances_of(balances).filter(|it| it.iter().all(is_balance)) else {
        findings.undecided(|| format!("event {end} returned {balances} instead of balances"));
        return false;
    };
    if may_be_empty && balances.iter().all(|(_, balance)| *balance == Value::Null) {
        return false;
    }
    let missing = bank.missing(&balances).map(Value::Int);
    let nil = balances.iter().find(|(_, balance)| balance.is_null()).map(|(account, _)| account);
    if let Some(account) = nil.or(missing.as_ref()) {
        findings.add("nil-balance", [op], || explain(format!("Account {account} has no balance")));
        return false;
    }
    let mut sum = 0;
    for (account, balance) in &*balances {
        if bank.accounts.is_some() && bank.account(account).is_none() {
            let why = || explain(format!("A read shows account {account}, which does not exist"));
            findings.add("unexpected-key", [op], why);
        }
        let Some(amount) = balance.as_int() else {
            let what = || format!("event {end} shows {balance} in account {account}");
            findings.undecided(|| what() + ", which is not a 64-bit integer; record cents");
            return false;
        };
        if amount < 0 && bank.negative != Some(true) {
            let hint = match bank.negative {
                None => " If the bank allows this, pass `--workload-opt negative-balances=yes`.",
                Some(_) => "",
            };
            let why = || explain(format!("Account {account} fell to {amount}")) + hint;
            findings.add("negative-value", [op], why);
        }
        sum += i128::from(amount);
    }
    if sum != bank.total {
        let why = || explain(format!("The balances add up to {sum} instead of {}", bank.total));
        findings.add("wrong-total", [op], why);
    }
    !balances.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::{history, history_of, kinds};
    use crate::verdict::Valid;

    fn check(history: &History) -> CheckerReport {
        super::check(history, super::Rules::default(), false)
    }

    fn open_and_read(open: &str, outcome: &str, read: &str) -> History {
        history(&[
            &format!("0 invoke open - {open}"),
            &format!("0 {outcome} open - {open}"),
            "1 invoke read - null",
            &format!("1 ok read - {read}"),
        ])
    }

    fn bank_with_read(negative: bool, read: &str) -> History {
        open_and_read(&format!(r#"{{"total":10,"accounts":2,"negative":{negative}}}"#), "ok", read)
    }

    fn reads(values: &[&str]) -> CheckerReport {
        let read = |value: &&str| ["0 invoke read - null".into(), format!("0 ok read - {value}")];
        check(&history_of(values.iter().flat_map(read)))
    }

    #[test]
    fn a_stale_read_may_precede_the_opening() {
        let history = bank_with_read(false, r#"{"0":null,"1":null}"#);
        let valid = [false, true].map(|it| super::check(&history, Rules::default(), it).valid);
        assert_eq!(valid, [Valid::False, Valid::Unknown], "no read shows a balance");
    }

    #[test]
    fn each_violation_has_its_own_type() {
        for (negative, read, expected) in [
            (false, r#"{"0":4,"1":6}"#, &[][..]),
            (false, r#"{"0":4,"1":7}"#, &["wrong-total"]),
            (false, r#"{"0":-1,"1":11}"#, &["negative-value"]),
            (true, r#"{"0":-1,"1":11}"#, &[]),
            (false, r#"{"0":null,"1":10}"#, &["nil-balance"]),
            (false, r#"{"0":4,"1":6,"2":0}"#, &["unexpected-key"]),
            (false, r#"{"1":10}"#, &["nil-balance"]),
        ] {
            assert_eq!(kinds(&check(&bank_with_read(negative, read))), expected, "{read}");
        }
    }

    #[test]
    fn accounts_may_be_missing_until_they_are_opened() {
        let open = r#"{"total":10,"accounts":2,"negative":false}"#;
        let anomalies =
            |opened: &str, read: &str| check(&open_and_read(open, opened, read)).anomalies.len();
        assert_eq!(anomalies("info", r#"{"0":null,"1":null}"#), 0);
        assert_eq!(anomalies("info", r#"{"0":null,"1":0}"#), 1, "half of them");
        assert_eq!(anomalies("ok", r#"{"0":null,"1":null}"#), 1);
    }

    #[test]
    fn a_null_field_does_not_define_another_bank() {
        for (accounts, valid) in [("null", Valid::True), ("3", Valid::Unknown)] {
            let report = check(&history(&[
                r#"0 invoke open - {"total":10,"accounts":2}"#,
                "0 ok open - null",
                &format!(r#"0 invoke open - {{"total":10,"accounts":{accounts}}}"#),
                "0 ok open - null",
                "1 invoke read - null",
                r#"1 ok read - {"0":4,"1":6}"#,
            ]));
            assert_eq!(report.valid, valid, "{accounts}");
        }
    }

    #[test]
    fn sums_are_exact_and_fractions_are_not_checked() {
        let most = r#"{"a":9223372036854775807,"b":9223372036854775807}"#;
        let less = r#"{"a":9223372036854775806,"b":9223372036854775807}"#;
        assert_eq!(reads(&[most, most]).valid, Valid::True);
        let wrong = reads(&[most, less]);
        assert_eq!(kinds(&wrong), ["wrong-total"]);
        assert!(wrong.why.unwrap().contains("add up to 18446744073709551613 instead of"));
        for (values, why) in [
            (&[r#"{"a":0.5}"#][..], "event 1 shows 0.5 in account \"a\""),
            (&[r#"{"a":1}"#, r#"{"a":0.5}"#], "event 3 shows 0.5 in account \"a\""),
            (&["5"], "event 1 returned 5 instead of balances"),
        ] {
            let report = reads(values);
            assert_eq!(report.valid, Valid::Unknown);
            assert!(report.why.as_deref().unwrap().contains(why), "{:?}", report.why);
        }
        assert_eq!(kinds(&reads(&[r#"{"a":1}"#, r#"{"a":0.5}"#, r#"{"a":2}"#])), ["wrong-total"]);
        assert_eq!(kinds(&reads(&["[5,5]", r#"{"0":5,"1":5}"#, "[4,5]"])), ["wrong-total"]);
        let open = check(&open_and_read(r#"{"total":1.5}"#, "ok", r#"{"a":1}"#));
        assert_eq!(open.why.as_deref(), Some("event 0 has the total 1.5, which is not an integer"));
    }

    #[test]
    fn initial_balances_define_the_total() {
        let valid = |initial: Value| {
            let mut history = history(&["0 invoke read - null", "0 ok read - [4,6]"]);
            history.set_initial(initial);
            check(&history).valid
        };
        assert_eq!(valid(Value::list([5, 5].map(Value::Int))), Valid::True);
        assert_eq!(valid(Value::list([5, 6].map(Value::Int))), Valid::False);
        assert_eq!(valid(Value::Int(5)), Valid::Unknown);
    }

    #[test]
    fn without_open_most_reads_define_the_total() {
        let (three, four) = (r#"{"0":1,"1":2}"#, r#"{"0":2,"1":2}"#);
        assert_eq!(kinds(&reads(&[three, four])), ["wrong-total"]);
        assert_eq!(reads(&[three, four, four]).anomalies[0].ops.len(), 2);
        assert_eq!(reads(&[three, four, four]).details["total"], 4);
        // The accounts did not exist at first, but they must not disappear.
        assert_eq!(reads(&["{}", "null", three]).valid, Valid::True);
        assert_eq!(kinds(&reads(&[three, "{}"])), ["wrong-total"]);
        assert_eq!(reads(&[]).valid, Valid::Unknown);
    }
}
