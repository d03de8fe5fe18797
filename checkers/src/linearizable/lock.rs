//! Linearizability of locks that only their holder may release, in O(n log n).
//!
//! A client's acquire and its next release form a *hold*, and no other operation may come between
//! them. So a hold is like a unique value of a register, which the acquire writes and the release
//! reads, and the algorithm for registers decides. A hold that is never released counts as read
//! after all other operations. An acquire with an unknown outcome and no release after it may not
//! have happened.

use super::by_model::ModelCalls;
use super::describe::{describe, on_key};
use super::key::{KeyContext, KeyReport, decided, undecided};
use super::objects::{
    Fall, falling_tokens, lock_client, lock_input, owned_lock, token, tokens, unclear_results,
    unclear_tokens,
};
use super::options::Unknown;
use super::register::{self, Action, OPEN, RegisterCall, RegisterCalls};
use super::{ModelKind, Outcome};
use crate::history::OpView;
use crate::model::{Model, MutexInput, OwnedLock};
use crate::value::Value;
use crate::verdict::Anomaly;
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;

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
    if let Some(why) = unclear_tokens(&context.group, is_violation, fall.as_ref()) {
        return undecided(report.algorithm, Unknown::Input(why));
    }
    if let Some(why) = report.anomaly.as_ref().and_then(|found| unclear_release(context, found)) {
        return undecided(report.algorithm, Unknown::Input(why));
    }
    let Some((ops, explanation)) = fall else { return report };
    let anomaly = Anomaly { explanation, ..context.anomaly("falling-token", &ops, "") };
    decided(report.algorithm, Some(anomaly))
}

/// A lock that remembers its last fencing token. Inputs include the token, if there is one.
struct Fenced;

impl Model for Fenced {
    type State = (Option<u64>, Option<Value>);
    type Input = ((u64, MutexInput), Option<Value>);
    type Output = ();
    type Next = Option<Self::State>;

    fn initial(&self) -> Self::State {
        (None, None)
    }

    fn step(
        &self,
        (holder, last): &Self::State,
        (input, new): &Self::Input,
        _: Option<&()>,
    ) -> Self::Next {
        let holder = OwnedLock.step(holder, input, None)?;
        (new.is_none() || new > last).then(|| (holder, new.as_ref().or(last.as_ref()).cloned()))
    }
}

/// Finds a falling token among acquires that overlap. They usually hold the lock in the order of
/// their ends. If tokens do not rise in this order, the search looks for another one.
fn overlapping_fall<'a>(
    context: &mut KeyContext<'a, '_>,
    kind: ModelKind,
) -> Result<Option<Fall<'a>>, Unknown> {
    let ended = tokens(&context.group);
    let Some(pair) = ended.windows(2).find(|pair| pair[0].0 >= pair[1].0) else { return Ok(None) };
    let calls = ModelCalls::<Fenced>::of(&context.group, |op| {
        let client = if kind == ModelKind::OwnedLock { lock_client(op)? } else { Some(0) };
        Ok(client.zip(lock_input(op)?).map(|input| ((input, token(op).cloned()), Some(()))))
    })?;
    let text = format!(
        "No order of the operations makes the fencing tokens rise: {} ended after {}{}.",
        describe(&pair[1].1),
        describe(&pair[0].1),
        on_key(context.group.key)
    );
    match calls.explain(context, &Fenced).outcome {
        Outcome::Linearizable => Ok(None),
        Outcome::Violation => Ok(Some(([pair[0].1, pair[1].1], text))),
        Outcome::Unknown(why) => Err(why),
    }
}

/// Returns why an anomaly that blames a release is uncertain: some release may have reported that
/// it did nothing. `RELEASE_LOCK` does so with 0, if other calls report success with 1.
fn unclear_release(context: &KeyContext<'_, '_>, anomaly: &Anomaly) -> Option<String> {
    let is_release = |op: &OpView<'_>| op.verb() == "release";
    if !anomaly.ops.iter().all(|at| context.history.op_at(*at).is_some_and(|op| is_release(&op))) {
        return None;
    }
    let status = |op: OpView<'_>| op.output().filter(|result| *result != op.input())?.as_int();
    let may_be_refused = context.group.ops().filter(is_release).any(|op| status(op) == Some(0))
        && context.group.ops().any(|op| status(op) == Some(1));
    let why = "a release returned 0, which may mean that it was refused; record a status as true \
               or false";
    let zero = may_be_refused.then(|| why.to_owned());
    zero.or_else(|| unclear_results(&context.group, MutexInput::Release))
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
            Ok(KeyReport { anomaly: owned_lock(context)?.anomaly.or(report.anomaly), ..report })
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
    let mut clients: HashMap<u64, Client, FxBuildHasher> = HashMap::default();
    let (mut calls, mut values) = (Vec::new(), vec![NULL]);
    for (at, op) in context.group.ops().enumerate() {
        let (Some(input), Some(client)) = (lock_input(&op)?, lock_client(&op)?) else { continue };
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
