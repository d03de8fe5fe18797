//! Guesses from the operations of a history what it should be checked against.

use super::{ModelOptions, Request};
use crate::usage::{usage_error, usage_error_from};
use anyhow::{Result, ensure};
use quorate_checkers::ambiguity::names_keys;
use quorate_checkers::checker::{
    BANK, CAUSAL_REVERSE, Checker, Claims, ECHO, ETCD, EXACTLY_ONCE, FEED, LOG, ORDERS, SET,
    TOTAL_QUEUE, UNIQUE_IDS, WATCH,
};
use quorate_checkers::history::{EventType, History, KeyGroup, OpView};
use quorate_checkers::invariants;
use quorate_checkers::linearizable::{self, ModelKind};
use quorate_checkers::models::{Family, Model};
use quorate_checkers::orders;
use quorate_checkers::transactions::{self, IfOrderUnknown, Options, Table, Workload, isolation};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Verdict;
use std::collections::{BTreeMap, BTreeSet};

const SIBLINGS: &str = "Reads return lists of written values, and values vanish from them. If \
                        these are the siblings of a register, no model applies. If they are the \
                        rows of a table, say so with --workload causal-reverse";

/// Guesses the checks from the operations.
///
/// It does not claim that each kind of operation succeeded at least once: that only makes sense
/// for Quorate's own runs.
pub(super) fn guess(history: &History, requested: &ModelOptions) -> Result<Request> {
    if let Some(checker) = own_checker(history) {
        let is_weak = [&SET, &CAUSAL_REVERSE].contains(&checker);
        let limit = if is_weak { ", which allows stale reads" } else { "" };
        let source = format!("checked as {}{limit} (guessed from the operations)", checker.name);
        let claims =
            Claims { guarantees: vec![checker], has_stale_reads: is_weak, ..Claims::default() };
        return Ok(Request { source: Some(source), ..claims.into() });
    }
    let is_transaction = history.ops().next().is_some_and(|op| op.f().as_str() == "txn");
    if !is_transaction || !isolation::is_registers(history) || requested.transaction_order.is_some()
    {
        return if transactions::is_transactional(history) {
            guess_transactions(history, requested.options(IfOrderUnknown::Search)?)
        } else {
            guess_objects(history)
        };
    }
    // The strongest model that can be checked without real time.
    if !history.has_real_time() {
        let model = Model::StrongSessionSerializable;
        let claims = Claims { isolation: vec![model], ..Claims::default() };
        let source =
            format!("checked as transactions over registers against {model} (choose with --model)");
        return Ok(Request { source: Some(source), ..claims.into() });
    }
    let mut request = guess_transactions(history, requested.options(IfOrderUnknown::Leave)?)?;
    request.claims.isolation = vec![Model::StrictSerializable];
    Ok(request)
}

/// Guesses the type of the transactions (lists, registers or rows) from their operations.
pub(super) fn guess_transactions(history: &History, options: Options) -> Result<Request> {
    expect_transactions(history)?;
    let workload = Workload::guess(history).map_err(usage_error_from)?;
    let has_two_meanings = |model: &&Model| Family::Sessions.find(model.name()).is_some();
    let weaker = options.models.iter().find(has_two_meanings);
    let weaker = weaker.filter(|_| workload == Workload::Register);
    let weaker = weaker.map(|model| format!("; here {model} ignores the order of each session"));
    let source = format!(
        "checked as transactions of the workload {workload} (guessed from the operations; choose \
         with --workload){}",
        weaker.unwrap_or_default()
    );
    let transactions = Some(Options { workload: Some(workload), ..options });
    let claims = Claims { transactions, ..Claims::default() };
    Ok(Request { source: Some(source), ..claims.into() })
}

/// Guesses the types of object that the operations may belong to.
pub(super) fn guess_objects(history: &History) -> Result<Request> {
    let objects = linearizable::guess(history);
    let names: Vec<&str> = objects.iter().map(|object| object.name()).collect();
    // Steps are no values of a register, unless the user says so.
    let is_wrong =
        objects.contains(&ModelKind::Register) && transactions::is_transactional(history);
    // Inserts alone would be a valid priority queue, whatever they are about, as in `g2`.
    let only_inserts = history.ops().all(|op| op.verb() == "insert");
    if names.is_empty() || is_wrong || only_inserts || linearizable::has_rows(history) {
        let init = ". An `init` must succeed first, and return its argument or null";
        let init = if history.names().contains("init") { init } else { "" };
        let example = if only_inserts { ", such as g2" } else { init };
        return Err(usage_error(format!(
            "cannot infer the object type from the operations ({}); set it with --model \
             (`quorate list models`) or --workload{example}",
            operation_names(history)
        )));
    }
    let names = names.join(" and as ");
    let source = format!("checked as {names} (guessed from the operations; choose with --model)");
    Ok(Request { source: Some(source), ..for_objects(objects).into() })
}

/// Operations that no consistency model covers: one that shows what the history is about, all that
/// may occur with it, and their checker.
static OWN_CHECKERS: [(&str, &[&str], &Checker); 10] = [
    ("broadcast", &["broadcast", "read"], &SET),
    ("drain", &invariants::QUEUE_OPERATIONS, &TOTAL_QUEUE),
    ("echo", &["echo"], &ECHO),
    ("effects", &["request", "effects"], &EXACTLY_ONCE),
    ("generate", &["generate"], &UNIQUE_IDS),
    ("range", &invariants::etcd::OPERATIONS, &ETCD),
    ("redrive", &invariants::QUEUE_OPERATIONS, &TOTAL_QUEUE),
    ("remove", &["add", "remove", "read"], &SET),
    ("transfer", &["open", "transfer", "read"], &BANK),
    ("watch", &["put", "watch"], &WATCH),
];

/// Returns the checker for operations that no consistency model covers, by their names.
pub(super) fn own_checker(history: &History) -> Option<&'static Checker> {
    let names = history.names();
    let fits = |(sign, known, _): &&(&str, &[&str], _)| {
        names.contains(sign) && names.iter().all(|name| known.contains(name))
    };
    if orders::fits(history) {
        Some(&ORDERS)
    } else if invariants::feed::is_feed(history) {
        Some(&FEED)
    } else if invariants::is_log(history) {
        Some(&LOG)
    } else if linearizable::has_rows(history) && reads_whole_rows(history) {
        Some(&CAUSAL_REVERSE)
    } else if names.contains("remove") && !names.contains("read") && reports_changes(history) {
        None
    } else {
        OWN_CHECKERS.iter().find(fits).map(|(.., checker)| *checker)
    }
}

/// Checks whether operations say if they changed a set, which can be checked without any read.
fn reports_changes(history: &History) -> bool {
    let results = history.ops().filter_map(|op| op.output().filter(|it| *it != op.input()));
    let mut statuses = results.map(|it| it.as_list().and_then(<[Value]>::last).unwrap_or(it));
    statuses.any(|status| matches!(status, Value::Bool(_) | Value::Int(0 | 1)))
}

/// Checks whether each read returns distinct values that may have been written or there at first.
/// Otherwise its list may be a value and its version, unless a longer list has two such values and
/// the lists differ in length.
fn reads_whole_rows(history: &History) -> bool {
    let (reads, writes): (Vec<_>, Vec<_>) = history.ops().partition(|op| op.verb() == "read");
    let initial = history.initial().as_items().unwrap_or_default();
    let done = writes.iter().rev().filter(|op| op.outcome == EventType::Ok);
    let earliest: BTreeMap<_, _> = done.map(|op| (op.key(), op)).collect();
    let first = reads.iter().filter(|op| earliest.get(&op.key()).is_none_or(|it| !it.precedes(op)));
    let first = first.filter_map(|op| op.output()?.as_items()).flatten();
    let known: BTreeSet<_> = writes.iter().map(OpView::input).chain(initial).chain(first).collect();
    let lists = || reads.iter().filter_map(|op| op.output()?.as_items());
    let lengths: BTreeSet<_> = lists().map(<[Value]>::len).filter(|it| *it > 0).collect();
    let has_two = |rows: &[Value]| rows.iter().filter(|row| known.contains(row)).nth(1).is_some();
    let may_be_older = lengths.len() > 1 && lists().any(|rows| rows.len() > 2 && has_two(rows));
    if reads.iter().any(names_keys) && !writes.iter().any(names_keys) {
        return false;
    }
    lists().all(|rows| {
        BTreeSet::from_iter(rows).len() == rows.len()
            && (may_be_older || rows.iter().all(|row| known.contains(row)))
    })
}

/// Returns why a violation proves nothing if reads may return siblings: the concurrent values of a
/// register, as in Riak. Rows accumulate, so some read returns all that were ever read. Siblings
/// are overwritten.
pub(super) fn siblings(history: &History, request: &Request, verdict: &Verdict) -> Option<String> {
    let is_table = request.source.is_none() && request.claims.guarantees.contains(&&CAUSAL_REVERSE);
    // No register returns the value of a failed or a later write either.
    // But a version beside a value may equal one, if several reads all return pairs.
    let rows =
        history.ops().filter(|op| op.verb() == "read").filter_map(|op| op.output()?.as_items());
    let is_certain = verdict.anomaly_types.iter().any(|kind| kind == "unexpected-row")
        && (rows.clone().count() < 2 || rows.clone().any(|it| !matches!(it.len(), 0 | 2)));
    if is_table || is_certain || !linearizable::has_rows(history) || !reads_whole_rows(history) {
        return None;
    }
    let loses_values = |group: KeyGroup<'_>| {
        let reads = group.ops().filter(|op| op.verb() == "read");
        let lists: Vec<_> = reads.filter_map(|op| op.output()?.as_items()).collect();
        let all: BTreeSet<_> = lists.iter().copied().flatten().collect();
        !all.is_empty() && lists.iter().all(|list| list.len() < all.len())
    };
    let partition = history.by_key();
    let mut groups = partition.groups();
    groups.any(loses_values).then(|| SIBLINGS.to_owned())
}

pub(super) fn for_objects(objects: Vec<ModelKind>) -> Claims {
    Claims { objects, ..Claims::default() }
}

/// Fails if none of the operations is a transaction.
pub(super) fn expect_transactions(history: &History) -> Result<()> {
    let why = "the history contains no transactions (operations `txn`), so it cannot be checked \
               for isolation in this way; name its workload (as in --workload bank), record each \
               read or write as a transaction, or check another model";
    ensure!(Table::others(history) < history.operations().len(), usage_error(why));
    Ok(())
}

/// Returns the names of a history's operations for messages.
pub(super) fn operation_names(history: &History) -> String {
    Vec::from_iter(history.names()).join(", ")
}
