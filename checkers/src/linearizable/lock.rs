//! Linearizability of locks that only their holder may release, in O(n log n).
//!
//! A client's acquire and its next release form a *hold*, and no other operation may come between
//! them. So a hold is like a unique value of a register, which the acquire writes and the release
//! reads, and the algorithm for registers decides. A hold that is never released counts as read
//! after all other operations. An acquire with an unknown outcome and no release after it may not
//! have happened.

use super::by_model::ModelCalls;
use super::describe::{describe, on_key, success};
use super::key::{KeyContext, KeyReport, decided, undecided};
use super::objects::{
    Fall, falling_tokens, have_two_answers, holder_names, is_code, lock_client, lock_input,
    owned_lock, token, tokens, unclear_tokens,
};
use super::options::Unknown;
use super::register::{self, Action, OPEN, RegisterCall, RegisterCalls};
use super::{ModelKind, Outcome};
use crate::FxMap;
use crate::history::OpView;
use crate::model::{Model, MutexInput, OwnedLock};
use crate::value::Value;
use crate::verdict::Anomaly;
use std::cell::LazyCell;
use std::collections::BTreeSet;

/// Adds to the report on a lock whether its fencing tokens rise, if it returns any.
pub(crate) fn with_tokens(
    context: &mut KeyContext<'_, '_>,
    kind: ModelKind,
    report: KeyReport,
) -> KeyReport {
    let is_violation = report.outcome == Outcome::Violation;
    let mut fall = falling_tokens(&context.group).filter(|_| !is_violation);
    if fall.is_none() && report.outcome == Outcome::Linearizable {
        match overlapping_fall(context, kind) {
            Ok(found) => fall = found,
            Err(why) => return undecided(report.algorithm, why),
        }
    }
    let unclear = unclear_tokens(&context.group, is_violation, fall.as_ref(), context.shared);
    let is_release = |at| context.history.op_at(at).is_some_and(|op| op.verb() == "release");
    let why = unclear.or_else(|| match &report.anomaly {
        Some(found) if found.ops.iter().copied().all(is_release) => {
            unclear_release(context, |_| true)
        }
        // A refused release may also hide a second holder.
        None if fall.is_none() && kind != ModelKind::OwnedLock => {
            let mut releases = context.group.ops().filter(|op| op.verb() == "release");
            let has_status = releases.any(|op| op.output().is_some_and(Value::is_ok));
            unclear_release(context, |it| is_code(it) || has_status && it.is_null())
        }
        _ => None,
    });
    if let Some(why) = why {
        return undecided(report.algorithm, Unknown::Input(why));
    }
    let Some((ops, explanation)) = fall else { return report };
    let anomaly = Anomaly { explanation, ..context.anomaly("falling-token", &ops, "") };
    decided(report.algorithm, Some(anomaly))
}

/// A lock that counts its fencing tokens, and grants them in ascending order. An input with a token
/// includes the number of smaller ones, so the search never follows an order that skips a token.
struct Fenced;

impl Model for Fenced {
    type State = (Option<u64>, usize);
    type Input = ((u64, MutexInput), Option<usize>);
    type Output = ();
    type Next = Option<Self::State>;

    fn initial(&self) -> Self::State {
        (None, 0)
    }

    fn step(
        &self,
        (holder, granted): &Self::State,
        (input, rank): &Self::Input,
        _: Option<&()>,
    ) -> Self::Next {
        let after = (OwnedLock.step(holder, input, None)?, granted + usize::from(rank.is_some()));
        rank.is_none_or(|rank| rank == *granted).then_some(after)
    }
}

/// Finds a falling token among acquires that overlap. If each holder releases after its acquire has
/// ended, they hold the lock in the order of their ends. Otherwise only the search finds the order.
fn overlapping_fall<'a>(
    context: &mut KeyContext<'a, '_>,
    kind: ModelKind,
) -> Result<Option<Fall<'a>>, Unknown> {
    let (ended, is_owned) = (tokens(&context.group), kind == ModelKind::OwnedLock);
    let fall_from = |at: usize| ended[at..].windows(2).find(|pair| pair[0].0 >= pair[1].0);
    if ended.len() < 2 || is_owned && fall_from(0).is_none() && holds(context)?.is_some() {
        return Ok(None);
    }
    let mut sorted = ended.clone();
    sorted.sort_by_key(|(token, _)| *token);
    let rank = |token: &Value| sorted.partition_point(|(other, _)| *other < token);
    let names = holder_names(&context.group);
    let calls = ModelCalls::<Fenced>::of(&context.group, |op| {
        let client = if is_owned { lock_client(op, &names)? } else { Some(0) };
        Ok(client.zip(lock_input(op)?).map(|input| ((input, token(op).map(rank)), Some(()))))
    })?;
    let found = calls.explain(context, &Fenced);
    let last = match found.outcome {
        Outcome::Linearizable => return Ok(None),
        Outcome::Violation => found.failure.and_then(|mut failure| failure.order.pop()),
        Outcome::Unknown(why) => return Err(why),
    };
    let next = last.map_or(0, |call| call.state.1).min(sorted.len() - 2);
    let fall = fall_from(next.saturating_sub(1));
    let ops = [0, 1].map(|at| fall.unwrap_or(&sorted[next..])[at].1);
    let relation = if fall.is_some() { "ended after" } else { "would have to hold the lock after" };
    if let Some(why) = unclear_release(context, |result| fall.is_none() || is_code(result)) {
        return Err(Unknown::Input(why));
    }
    let text = format!(
        "No order of the operations makes the fencing tokens rise: {} {relation} {}{}.",
        describe(&ops[1]),
        describe(&ops[0]),
        on_key(context.group.key)
    );
    Ok(Some((ops, text)))
}

/// Returns why some release may have reported that it did nothing: the results of releases differ,
/// or it returned 0 and an acquire 1, as with `RELEASE_LOCK`. Only the results that `matter` count.
fn unclear_release(
    context: &KeyContext<'_, '_>,
    matter: impl Fn(&Value) -> bool,
) -> Option<String> {
    let status = |op: OpView<'_>| op.output().filter(|result| *result != op.input())?.as_int();
    // Among greater numbers, 1 is a fencing token.
    let has_one = || context.history.ops().filter_map(status).max() == Some(1);
    let own = |(token, op): (_, OpView<'_>)| (token, op.process());
    let tokens =
        LazyCell::new(|| tokens(&context.group).into_iter().map(own).collect::<BTreeSet<_>>());
    let is_success = |result: &Value, op: &OpView<'_>| {
        success(op).is_some()
            || !result.is_null() && result == op.input()
            || op.key() == Some(result) && !matches!(result, Value::Int(..=1))
            || result.is_ok()
            || result.as_int() > Some(1) && tokens.contains(&(result, op.process()))
    };
    let releases = context.group.ops().filter(|op| op.verb() == "release");
    let mut results = releases.filter_map(|op| Some((op.output()?, op))).filter(|it| matter(it.0));
    let (result, op) = results.find(|(result, op)| {
        ![result, result.cell()].iter().any(|it| is_success(it, op))
            && (have_two_answers(&context.group, MutexInput::Release, context.shared)
                || status(*op) == Some(0) && *context.shared.has_one.get_or_init(has_one))
    })?;
    Some(format!(
        "the release at index {} returned {result}, which may mean that it was refused; record a \
         status as true or false",
        op.invoke.index
    ))
}

/// Checks one lock.
pub(crate) fn check(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    // Holds cannot represent deadlines.
    let holds = holds(context)?.filter(|_| context.deadlines.is_none() && !context.must_search);
    match holds.and_then(|register| register::unique(context, &register)) {
        None => owned_lock(context),
        Some(report) if report.anomaly.is_none() => Ok(report),
        // The search explains the failure by holders; zones would explain it by values.
        Some(report) => {
            let anomaly = owned_lock(context)?.anomaly.or_else(|| {
                let events = &report.anomaly.as_ref()?.ops;
                let ops = context.group.ops().filter(|op| events.contains(&op.invoke.index));
                let text = "Two clients must have held the lock at the same time.";
                Some(context.anomaly("nonlinearizable", &ops.collect::<Vec<_>>(), text))
            });
            Ok(decided(report.algorithm, anomaly))
        }
    }
}

/// The latest hold of a client.
struct Client {
    hold: u32,
    acquire: usize,
    /// When the client's latest call ended.
    until: u32,
    held: bool,
}

/// Returns the register that has one value per hold; `None` if the acquires and releases of some
/// client do not simply alternate.
fn holds<'a>(context: &KeyContext<'a, '_>) -> Result<Option<RegisterCalls<'a>>, Unknown> {
    const NULL: &Value = &Value::Null;
    let mut clients: FxMap<u64, Client> = FxMap::default();
    let (mut calls, mut values) = (Vec::new(), vec![NULL]);
    let names = holder_names(&context.group);
    for (at, op) in context.group.ops().enumerate() {
        let (Some(input), Some(client)) = (lock_input(&op)?, lock_client(&op, &names)?) else {
            continue;
        };
        let (invoke, complete) = register::positions(&context.group, at);
        let known = clients.get_mut(&client);
        if known.as_ref().is_some_and(|known| known.until > invoke) {
            return Ok(None); // The client made two calls at once.
        }
        let action = match (input, known) {
            (MutexInput::Release, Some(known)) if known.held => {
                (known.held, known.until) = (false, complete);
                Action::Read(known.hold)
            }
            (MutexInput::Release, _) => return Ok(None),
            (MutexInput::Acquire, Some(known)) if known.held => return Ok(None),
            (MutexInput::Acquire, _) => {
                let hold = values.len() as u32;
                values.push(op.input());
                let acquire = calls.len();
                clients.insert(client, Client { hold, acquire, until: complete, held: true });
                Action::Write(hold)
            }
        };
        calls.push(RegisterCall { op: at as u32, invoke, complete, action });
    }
    let mut held: Vec<&Client> = clients.values().filter(|client| client.held).collect();
    held.sort_by_key(|client| client.hold);
    let mut end = OPEN - 1 - held.len() as u32;
    for client in held {
        let RegisterCall { op, complete, .. } = calls[client.acquire];
        if complete != OPEN {
            end += 1;
            let action = Action::Read(client.hold);
            calls.push(RegisterCall { op, invoke: end, complete: OPEN, action });
        }
    }
    Ok(Some(RegisterCalls { calls, values }))
}
