//! etcd's guarantees for keys, leases, compaction and watches, as its robustness tests model them.
//!
//! Every answer has the revision of the store, and every revision has one request that wrote it.
//! So the answers fix the order of the requests, and linearizability needs no search for one:
//! `order` compares this order with real time, `replay` carries out the requests on a `store` and
//! compares their results, and `watches` checks the messages of each watch.
//!
//! | operation | argument | result |
//! |---|---|---|
//! | `range` | `{"get":key,"end":key,"limit":n,"keys-only":true,"at":revision}` | an answer |
//! | `put` | `{"put":key,"value":value,"lease":id}` | an answer |
//! | `delete` | `{"delete":key}` | an answer |
//! | `txn` | `{"if":[[key,"revision" or "version",n],...],"then":steps,"else":steps}` | an answer |
//! | `grant`, `revoke` | the id of a lease | an answer |
//! | `compact` | a revision | none, or the error `compacted` or `future-revision` |
//! | `defragment` | none | none |
//! | `watch` | `[id,"key" or "prefix",key,start]` | one message: `[revision,changes]` |
//!
//! The ids of watches must differ, also between clients.
//! Steps are arguments of the first three, without `at`. Fields that are zero or empty are omitted.
//! An answer is `{"revision":n,"else":true,"results":[...]}` with one result per step: `null` for a
//! put, the number of keys deleted, or `[count,[[key,value,revision,version],...]]`. A change is
//! `[key,value,revision,is new,[previous value,revision,version]]`; a deletion has the value
//! `null`, and the last item may be `null`.
//!
//! As in etcd's own model, the store is empty at first, and leases do not expire.

mod order;
mod replay;
mod store;
mod watches;

use super::Findings;
use crate::history::{EventType, History, OpView};
use crate::value::Value;
use crate::verdict::CheckerReport;
use std::collections::BTreeMap;

/// The names of the operations.
pub const OPERATIONS: [&str; 9] =
    ["range", "put", "delete", "txn", "grant", "revoke", "compact", "defragment", "watch"];

/// The error of a compaction at a revision that was compacted already.
pub(crate) const COMPACTED: &str = "compacted";
/// The error of a compaction at a revision that does not exist yet.
pub(crate) const FUTURE: &str = "future-revision";

/// The value of a put that has none, and of all keys in a range with `keys-only`.
static EMPTY: Value = Value::Str(smol_str::SmolStr::new_inline(""));

/// A request that reads or writes keys or leases.
struct Request<'a> {
    op: OpView<'a>,
    action: Action<'a>,
    /// `None` if the outcome is unknown.
    answer: Option<Answer<'a>>,
}

enum Action<'a> {
    Txn(Txn<'a>),
    Grant(i64),
    Revoke(i64),
}

struct Txn<'a> {
    /// Keys, whether their version is compared or else their revision, and the expected number.
    conditions: Vec<(&'a Value, bool, i64)>,
    /// The steps if all conditions hold, and those otherwise.
    branches: [Vec<Step<'a>>; 2],
    /// The revision that a range reads, unless it reads the newest one.
    at: Option<i64>,
}

#[derive(Clone, Copy)]
enum Step<'a> {
    Get { key: &'a Value, end: Option<&'a Value>, limit: usize, keys_only: bool },
    Put { key: &'a Value, value: &'a Value, lease: Option<i64> },
    Delete(&'a Value),
}

#[derive(Clone, Copy)]
struct Answer<'a> {
    revision: i64,
    is_else: bool,
    results: &'a [Value],
}

/// Checks whether a history of etcd is linearizable, and whether its watches report what happened.
pub fn check(history: &History) -> CheckerReport {
    let mut findings = Findings::new("etcd-replay").only(history, &OPERATIONS);
    findings.need_real_time(history);
    let is_excerpt = history.lacks_beginning();
    let (mut requests, mut compactions, mut watches) = (Vec::new(), Vec::new(), BTreeMap::new());
    for op in history.ops() {
        let parsed = match (op.f().as_str(), op.outcome) {
            ("compact", _) => op.input().as_int().map(|revision| compactions.push((revision, op))),
            ("defragment", _) | ("watch", EventType::Info) | (_, EventType::Fail) => Some(()),
            ("watch", _) => watches::add(&mut watches, op),
            _ => Request::parse(op).map(|request| requests.push(request)),
        };
        if parsed.is_none() && !is_excerpt {
            super::watch::malformed(&op, &mut findings);
        }
    }
    let sees_start = |it: &Request<'_>| it.answer.is_some_and(|answer| answer.revision == 1);
    if is_excerpt || !requests.iter().any(sees_start) {
        let why = "no answer has revision 1, or the history is an excerpt, so the store may have \
                   had keys before the history began";
        findings.give_up(why.into());
        return findings.report(0, why);
    }
    let watches: Vec<_> = watches.into_values().collect();
    let order = order::check(&requests, &compactions, &mut findings);
    // After a wrong revision or result, most of what follows is wrong too.
    if findings.figures.found.is_empty() {
        let mut trial = Findings::new("etcd-replay");
        if watches::may_hide_empty(&watches, &requests) {
            replay::check(&requests, &order, &watches, &mut trial);
        }
        let is_clear = trial.figures.found.is_empty();
        replay::check(&requests, &order, if is_clear { &watches } else { &[] }, &mut findings);
        if !is_clear && findings.figures.found.is_empty() {
            findings.give_up("`null` in a watch may be an empty value; record it as \"\"".into());
        }
    }
    if findings.figures.found.is_empty() {
        watches::check(&watches, &requests, &mut findings);
    }
    findings.report(history.operations().len(), "")
}

impl<'a> Request<'a> {
    fn parse(op: OpView<'a>) -> Option<Request<'a>> {
        let input = op.input();
        let action = match op.f().as_str() {
            "grant" => Action::Grant(input.as_int()?),
            "revoke" => Action::Revoke(input.as_int()?),
            "txn" => {
                has_only(input, |name, _| matches!(name, "if" | "then" | "else"))?;
                let condition = |condition: &'a Value| {
                    let [key, what, number] = condition.as_list()? else { return None };
                    let what =
                        ["revision", "version"].iter().position(|it| what.as_str() == Some(it));
                    Some((key, what? == 1, number.as_int()?))
                };
                let conditions =
                    items(input, "if")?.iter().map(condition).collect::<Option<_>>()?;
                let step = |it: &'a Value| Step::parse(it).filter(|_| positive(it, "at").is_none());
                let steps = |name| items(input, name)?.iter().map(step).collect::<Option<_>>();
                let branches = [steps("then")?, steps("else")?];
                Action::Txn(Txn { conditions, branches, at: None })
            }
            f => Action::Txn(Txn {
                conditions: Vec::new(),
                branches: [vec![Step::parse(input)?], Vec::new()],
                at: positive(input, "at").filter(|_| f == "range"),
            }),
        };
        let is_of_answer = |name: &str, value: &Value| {
            matches!(
                (name, value),
                ("revision" | "results", _) | ("else", Value::Bool(_) | Value::Null)
            )
        };
        let answer = match op.output() {
            None => None,
            Some(output) if has_only(output, is_of_answer).is_none() => return None,
            Some(output) => Some(Answer {
                revision: output.get("revision")?.as_int()?,
                is_else: output.get("else") == Some(&Value::Bool(true)),
                results: items(output, "results")?,
            }),
        };
        // Only the results of an empty branch may be omitted.
        if let (Action::Txn(txn), Some(answer)) = (&action, answer)
            && !txn.branches[usize::from(answer.is_else)].is_empty()
        {
            op.output()?.get("results")?.as_list()?;
        }
        // Go writes an empty value as `null`, which would look like a wrong one.
        let mut rows = answer.iter().flat_map(Answer::rows);
        rows.all(|row| row.get(1) != Some(&Value::Null)).then_some(Request { op, action, answer })
    }

    /// Returns the steps of both branches of a transaction.
    fn steps(&self) -> impl Iterator<Item = &Step<'a>> {
        if let Action::Txn(txn) = &self.action { &txn.branches[..] } else { &[] }.iter().flatten()
    }

    /// Returns the keys that a successful transaction changed, with their values.
    fn changes(&self) -> impl Iterator<Item = (&'a Value, &'a Value)> {
        let (steps, results) = match (&self.action, self.answer) {
            (Action::Txn(txn), Some(it)) => {
                (&txn.branches[usize::from(it.is_else)][..], it.results)
            }
            _ => Default::default(),
        };
        let is_done = |(step, result): &(&Step<'_>, &Value)| {
            matches!(step, Step::Put { .. }) || result.as_int() > Some(0)
        };
        steps.iter().zip(results).filter(is_done).filter_map(|(step, _)| step.change())
    }

    /// Returns whether the answer shows that the request wrote its revision. That of a `revoke`
    /// does not, although it may have deleted keys.
    fn is_writer(&self) -> bool {
        self.changes().next().is_some()
    }

    /// Returns the revision that the request reads, if it names one.
    fn at(&self) -> Option<i64> {
        if let Action::Txn(txn) = &self.action { txn.at } else { None }
    }
}

impl<'a> Step<'a> {
    fn parse(step: &'a Value) -> Option<Step<'a>> {
        has_only(step, |name, value| match name {
            "limit" | "at" | "lease" => matches!(value, Value::Int(_) | Value::Null),
            "keys-only" => matches!(value, Value::Bool(_) | Value::Null),
            _ => matches!(name, "get" | "end" | "put" | "value" | "delete"),
        })?;
        let end = step.get("end").filter(|end| **end != EMPTY && !end.is_null());
        if let Some(key) = step.get("get") {
            let limit = positive(step, "limit").map_or(usize::MAX, |limit| limit as usize);
            let keys_only = step.get("keys-only") == Some(&Value::Bool(true));
            Some(Step::Get { key, end, limit, keys_only })
        } else if let Some(key) = step.get("put") {
            let value = Some(step.get("value").unwrap_or(&EMPTY)).filter(|it| !it.is_null())?;
            let lease = step.get("lease").and_then(Value::as_int).filter(|lease| *lease != 0);
            Some(Step::Put { key, value, lease })
        } else {
            step.get("delete").filter(|_| end.is_none()).map(Step::Delete)
        }
    }

    /// Returns the key that the step may change, and its new value: `null` if it is deleted.
    fn change(&self) -> Option<(&'a Value, &'a Value)> {
        match *self {
            Step::Get { .. } => None,
            Step::Put { key, value, .. } => Some((key, value)),
            Step::Delete(key) => Some((key, &Value::Null)),
        }
    }
}

impl<'a> Answer<'a> {
    /// Returns the keys that it read, each as `[key,value,revision,version]`.
    fn rows(&self) -> impl Iterator<Item = &'a [Value]> + use<'a> {
        let ranges = self.results.iter().filter_map(|result| result.as_list()?.get(1)?.as_list());
        ranges.flatten().filter_map(Value::as_list)
    }
}

/// Returns `None` unless all fields of a map are known. Others could change what a request does.
fn has_only(map: &Value, is_known: impl Fn(&str, &Value) -> bool) -> Option<()> {
    map.as_map()?.iter().try_for_each(|(name, value)| is_known(name.as_str()?, value).then_some(()))
}

/// Returns the list in a field of a map; an empty one if the field is omitted.
fn items<'a>(map: &'a Value, field: &str) -> Option<&'a [Value]> {
    map.get(field).map_or(Some(&[]), Value::as_list_or_null)
}

fn positive(map: &Value, field: &str) -> Option<i64> {
    map.get(field)?.as_int().filter(|number| *number > 0)
}

/// Names a request in an explanation: `put of client 3 at 1.204 s`.
fn name(op: &OpView<'_>) -> String {
    format!("{} of client {}{}", op.f(), op.process(), crate::findings::when(Some(op.invoke)))
}
