//! Translates recorded operations into calls of a model, for objects other than registers.

use super::by_model::{
    InputOutput, ModelCalls, check_as, malformed_input, malformed_output, unsupported,
};
use super::describe::{describe, on_key, success};
use super::key::{KeyContext, KeyReport, SharedFacts};
use super::options::Unknown;
use crate::history::{EventType, KeyGroup, OpView, Process};
use crate::model::{
    Counter, CounterInput, Membership, MembershipInput, MembershipOutput, Mutex, MutexInput,
    OwnedLock, PermitInput, Semaphore,
};
use crate::value::Value;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

/// Returns the name of an operation, or `read` for its synonyms. Unlike [`OpView::verb`], it keeps
/// `add`, `inc` and `dec` apart.
pub(super) fn name<'a>(op: &OpView<'a>) -> &'a str {
    if op.verb() == "read" { "read" } else { op.f().as_str() }
}

/// Returns the calls of a counter: `add` of a number and `read`.
pub(super) fn counter_calls(context: &KeyContext<'_, '_>) -> Result<ModelCalls<Counter>, Unknown> {
    ModelCalls::of(&context.group, |op| {
        Ok(match (name(op), op.outcome) {
            (_, EventType::Fail) => None,
            // A counter with a bound refuses to cross it.
            _ if op.verb() == "add" && success(op) == Some(false) => None,
            // The completion of an add usually repeats its argument, not the new sum.
            ("add" | "increment" | "inc", _) => Some((CounterInput::Add(delta(op)?), Some(None))),
            ("decrement" | "dec", _) => {
                let delta = delta(op)?.checked_neg().ok_or_else(|| malformed_input(op, INTEGER))?;
                Some((CounterInput::Add(delta), Some(None)))
            }
            ("read", EventType::Ok) => {
                // A counter that nobody touched does not exist yet.
                let sum = op.output().filter(|sum| !sum.is_null()).map_or(Some(0), Value::as_int);
                let sum = sum.ok_or_else(|| malformed_output(op, INTEGER))?;
                Some((CounterInput::Read, Some(Some(sum))))
            }
            ("read", _) => None,
            _ => return Err(unsupported(op, "a counter")),
        })
    })
}

/// The type of the numbers that counters add and return.
pub(super) const INTEGER: &str = "a 64-bit integer";

/// Returns the amount by which an operation changes a counter; 1 if it has no value.
fn delta(op: &OpView<'_>) -> Result<i64, Unknown> {
    match op.input() {
        Value::Null => Ok(1),
        other => other.as_int().ok_or_else(|| malformed_input(op, INTEGER)),
    }
}

/// Checks a counter by the search.
pub(super) fn counter_by_search(
    context: &mut KeyContext<'_, '_>,
    calls: &ModelCalls<Counter>,
) -> KeyReport {
    calls.search(context, &Counter, |state| Json::from(&Value::integer(*state)))
}

/// Returns the number of permits of an operation; 1 if it has no value.
fn permits(op: &OpView<'_>) -> Result<u32, Unknown> {
    let count = delta(op).ok().and_then(|count| u32::try_from(count).ok());
    let count = count.filter(|count| *count > 0);
    count.ok_or_else(|| malformed_input(op, "a number of permits, or null for one"))
}

/// Returns whether the permits were available. A result that repeats their number, or is null,
/// means that they were.
pub(super) fn permits_were_available(op: &OpView<'_>) -> Result<Option<bool>, Unknown> {
    match op.output() {
        None => Ok(None),
        Some(Value::Bool(taken)) => Ok(Some(*taken)),
        Some(answer) if answer.is_null() || answer == op.input() => Ok(Some(true)),
        Some(_) => {
            Err(malformed_output(op, "true, false, null or the requested number of permits"))
        }
    }
}

/// Returns the calls of a semaphore: `release` and `acquire` of permits.
pub(super) fn semaphore_calls(
    context: &KeyContext<'_, '_>,
) -> Result<ModelCalls<Semaphore>, Unknown> {
    ModelCalls::of(&context.group, |op| {
        let input = match (op.f().as_str(), op.outcome) {
            (_, EventType::Fail) => return Ok(None),
            ("release", _) if success(op) == Some(false) => return Ok(None),
            ("release", _) => PermitInput::Release(permits(op)?),
            ("acquire", _) => PermitInput::Acquire(permits(op)?),
            _ => return Err(unsupported(op, "a semaphore")),
        };
        Ok(Some((input, permits_were_available(op)?)))
    })
}

/// Checks a lock that any client may release: `acquire` and `release`.
pub(crate) fn mutex(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    let read = |op: &OpView<'_>| Ok(lock_input(op)?.map(|input| (input, Some(()))));
    check_as(context, &Mutex, read, |held| json!(if *held { "held" } else { "free" }))
}

/// Checks a lock that only its holder may release. The holder is the process, or the value of the
/// operation if it has one.
pub(crate) fn owned_lock(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    let names = holder_names(&context.group);
    let read = |op: &OpView<'_>| -> Result<Option<InputOutput<OwnedLock>>, Unknown> {
        let Some(client) = lock_client(op, &names)? else { return Ok(None) };
        Ok(lock_input(op)?.map(|input| ((client, input), Some(()))))
    };
    let mut releases = BTreeSet::new();
    for op in context.group.ops() {
        if let Some(((client, MutexInput::Release), _)) = read(&op)? {
            let end = op.complete.filter(|_| op.outcome == EventType::Ok);
            releases.insert((client, end.map_or(u32::MAX, |end| end.index.0)));
        }
    }
    // A crashed acquire that no release can follow explains nothing, and slows the search down.
    let read = |op: &OpView<'_>| -> Result<Option<InputOutput<OwnedLock>>, Unknown> {
        Ok(read(op)?.filter(|&((client, _), _)| {
            let later = (client, op.invoke.index.0)..=(client, u32::MAX);
            op.outcome == EventType::Ok || releases.range(later).next().is_some()
        }))
    };
    check_as(context, &OwnedLock, read, |holder| {
        let name = holder.and_then(|number| names.get(number as usize));
        name.map_or_else(|| json!(holder.map(u64::cast_signed)), |name| json!(name))
    })
}

/// Returns why a lock is undecided, if its verdict depends on whether 0 and 1 are fencing tokens:
/// `SETNX` and `GET_LOCK` return 1 for success and 0 for failure. `is_violation` is the verdict if
/// these numbers are ignored. Other results may be a status, too, such as error numbers.
pub(crate) fn unclear_tokens(
    group: &KeyGroup<'_>,
    is_violation: bool,
    fall: Option<&Fall<'_>>,
    shared: &SharedFacts,
) -> Option<String> {
    let acquires = || group.ops().filter(|op| op.verb() == "acquire");
    let is_granted =
        |op: &OpView<'_>| matches!((op.output(), lock_input(op)), (Some(_), Ok(Some(_))));
    let numbers = || acquires().filter_map(|op| op.output()?.as_int());
    let is_contended = fall.is_some_and(|(ops, _)| ops.iter().all(|op| may_name_holder(group, op)));
    let is_suspect = is_violation || is_contended && numbers().min() > Some(0);
    if is_suspect && let Some(why) = unclear_acquires(group, shared) {
        return Some(why);
    }
    if !is_violation
        && fall.is_none()
        && acquires().filter(is_granted).count() > 1
        && let Some(op) = acquires().find(hides_number)
    {
        return Some(format!(
            "the result of the {} at index {} may contain a fencing token; record a token as a \
             plain number, and a status as true or false",
            op.f(),
            op.invoke.index
        ));
    }
    let has_tokens = |group: KeyGroup<'_>| !tokens(&group).is_empty();
    let may_fall = !is_violation && !numbers().is_sorted_by(|a, b| a < b);
    if may_fall
        && tokens(group).is_empty()
        && *shared.has_tokens.get_or_init(|| group.history().by_key().groups().any(has_tokens))
    {
        return Some(format!(
            "other locks have fencing tokens, but results such as {} may be a status or a client; \
             record a status as true or false",
            numbers().next()?
        ));
    }
    let all_have_codes = || {
        let all = group.history().ops().filter(|op| op.verb() == "acquire");
        let mut results = all.filter_map(|op| op.output());
        results.clone().filter_map(Value::as_int).all(|number| matches!(number, -1..=1))
            || results.any(|it| matches!(it, Value::Float(_) | Value::Decimal(_) | Value::Ratio(_)))
            || has_codes(group.history().ops())
    };
    let may_be_status = (numbers().any(|number| number == -1)
        || has_codes(group.ops())
        || *shared.has_codes.get_or_init(all_have_codes))
        && acquires().any(|op| op.output().is_some_and(|result| result != op.input()));
    let differ = || numbers().min() != numbers().max();
    // No status needs more than 64 bits.
    let may_be_code = |op: &OpView<'_>| matches!(op.output(), Some(Value::Int(..=0)));
    let is_big = |op: &OpView<'_>| matches!(op.output(), Some(Value::BigInt(_)));
    let falls = fall.is_some_and(|(ops, _)| !ops.iter().any(is_big) || ops.iter().any(may_be_code));
    let matters = || if is_violation { differ() } else { falls };
    let why = "acquires return numbers that may be a status or a fencing token; record a status \
               as true or false";
    (may_be_status && matters()).then(|| why.to_owned())
}

/// Returns whether an acquire returned its own client, or another one may have held the lock.
fn may_name_holder(group: &KeyGroup<'_>, op: &OpView<'_>) -> bool {
    let is_over = |it: OpView<'_>| it.outcome != EventType::Info && it.precedes(op);
    let others = group.ops().filter(|it| it.position != op.position && !op.precedes(it));
    let others = others.filter(|it| matches!(lock_input(it), Ok(Some(_))));
    let last: BTreeMap<_, _> = others.map(|it| (it.process(), it)).collect();
    op.output().is_some_and(|result| repeats(&(result, *op)))
        || last.into_values().any(|it| it.verb() != "release" || !is_over(it))
}

/// Returns whether a result has a number as text, or in a list or a map, where nothing checks it.
pub(super) fn hides_number(op: &OpView<'_>) -> bool {
    fn hides(value: &Value) -> bool {
        let values = value.as_map().unwrap_or_default().iter().map(|(_, value)| value);
        let mut parts = values.chain(value.as_items().unwrap_or_default());
        value.as_str().is_some_and(|text| text.parse::<f64>().is_ok())
            || parts.any(|part| part.is_number() || hides(part))
    }
    op.output().is_some_and(|result| result != op.input() && success(op).is_none() && hides(result))
}

/// Returns whether one number seems to mean success, and all others errors: each client that went
/// on to release a lock had got this number. It is 0, or some number repeats for one lock, among
/// three or more. If no release certainly succeeded, the first attempt counts.
fn has_codes<'a>(ops: impl Iterator<Item = OpView<'a>>) -> bool {
    let mut latest = BTreeMap::new();
    let (mut numbers, mut granted, mut tried) = (Vec::new(), None::<i64>, None::<i64>);
    for op in ops {
        let client = (op.key(), op.process());
        if op.verb() == "release" && (op.output().is_none() || success(&op) == Some(false)) {
            let number = latest.get(&client).copied();
            tried = number.filter(|number| *number == 0).or(tried).or(number);
        } else if op.verb() == "release" {
            let number = latest.remove(&client);
            if number.is_some_and(|number| *granted.get_or_insert(number) != number) {
                return false;
            }
        } else if let Some(result) =
            op.output().filter(|_| op.verb() == "acquire" && success(&op) != Some(false))
        {
            let Some(number) = result.as_int() else { return false };
            latest.insert(client, number);
            numbers.push((op.key(), number));
        }
    }
    let has_repeats = BTreeSet::from_iter(&numbers).len() < numbers.len();
    let granted = granted.or(tried);
    granted == Some(0) || granted.is_some() && has_repeats && numbers.len() > 2
}

/// Returns why some of the acquires of a lock may have been refused although they count as
/// successful. Their results mean success only if all have the same known form: `true`, the
/// argument, one constant, a fencing token, or an identifier.
pub(super) fn unclear_acquires(group: &KeyGroup<'_>, shared: &SharedFacts) -> Option<String> {
    let has_input = |op: &OpView<'_>| lock_input(op).ok().flatten() == Some(MutexInput::Acquire);
    let done = group.ops().filter(|op| has_input(op) && !op.returned_error());
    let done: Vec<(&Value, OpView<'_>)> = done.filter_map(|op| Some((op.output()?, op))).collect();
    let [(first, one), .., last] = done.as_slice() else { return None };
    let results = || done.iter().map(|(result, _)| *result);
    let distinct = results().collect::<BTreeSet<&Value>>().len();
    // After a timeout, all others may have been refused, if another key shows another answer.
    let holds = |op: OpView<'_>| op.outcome == EventType::Info && !one.precedes(&op);
    let has_timeout = group.ops().filter(has_input).any(holds);
    let may_be_refused = has_timeout && have_two_answers(group, MutexInput::Acquire, shared);
    // Unless one of them writes or releases, all may have been refused. A name may be the holder's.
    let tried: BTreeSet<_> = done.iter().map(|(_, op)| op.process()).collect();
    let has_held = |op: &OpView<'_>| {
        let is_done = |it: &Value| {
            op.verb() == "write" && it.as_str().is_some()
                || it == op.input()
                || it.cell().is_ok()
                || !is_code(it)
        };
        matches!(op.verb(), "release" | "write")
            && (op.outcome != EventType::Fail && success(op) != Some(false))
            && (!has_timeout || op.output().is_some_and(is_done))
    };
    let is_constant = distinct == 1
        && !may_be_refused
        && group.ops().filter(has_input).all(|op| first.as_str().is_none() || op.input() != *first)
        && (matches!(first, Value::Null | Value::Int(0))
            || first.is_ok()
            || group.ops().any(|op| has_held(&op) && tried.contains(&op.process())));
    let is_token = |(at, result): (usize, &Value)| {
        matches!((at, result), (0, Value::Int(0)) | (_, Value::Int(1..) | Value::BigInt(_)))
    };
    // Words for a status repeat or differ in length, unless there are only two answers.
    let length = first.as_str().map(str::len);
    let are_identifiers = distinct == done.len()
        && results().all(|result| length.is_some() && result.as_str().map(str::len) == length)
        && group.ops().filter(|op| op.f() == one.f() && op.output().is_some()).count() > 2;
    // A refusal may return the number of the holder, but 0 and 1 are more likely a status.
    let may_hold =
        |op: &OpView<'_>| has_input(op) && op.output().is_none_or(|it| repeats(&(it, *op)));
    let holders = group.ops().filter(may_hold).filter_map(|op| lock_client(&op, &[]).ok()?);
    let holders: BTreeSet<_> = holders.map(Value::from).collect();
    let are_holders =
        results().all(|it| holders.contains(it)) && results().any(|it| it.as_int() > Some(1));
    let is_clear = (is_constant || results().enumerate().all(is_token)) && !are_holders
        || are_identifiers
        || done.iter().all(|(_, op)| success(op) == Some(true))
        || done.iter().all(repeats) && !(first.is_null() && may_be_refused);
    let unlike = done.iter().find(|(result, _)| result.kind() != first.kind());
    let (second, other) = unlike.or(done.iter().find(|(it, _)| it != first)).unwrap_or(last);
    (!is_clear).then(|| {
        format!(
            "the {} at index {} returned {first} and the one at index {} returned {second}, and \
             it is unclear which results mean success; record a status as true or false",
            one.f(),
            one.invoke.index,
            other.invoke.index
        )
    })
}

/// Returns whether the acquires of all locks, or their releases, have several results that do not
/// only repeat their arguments.
pub(super) fn have_two_answers(
    group: &KeyGroup<'_>,
    input: MutexInput,
    shared: &SharedFacts,
) -> bool {
    *shared.have_two_answers[input as usize].get_or_init(|| {
        let ops = group.history().ops().filter(|op| lock_input(op).ok().flatten() == Some(input));
        let mut all = ops.filter_map(|op| Some((op.output()?, op)));
        !all.clone().is_sorted_by(|a, b| a.0 == b.0) && !all.all(|it| repeats(&it))
    })
}

/// Checks whether a result is a word or a number up to 0, or a row with these or with nothing.
/// Revisions and identifiers differ from each other without being refusals.
pub(super) fn is_code(result: &Value) -> bool {
    let cell = result.as_list().map_or(result, |_| result.cell());
    matches!(cell, Value::Int(..=0))
        || result.as_list().is_some() && matches!(cell, Value::Null | Value::Bool(false))
        || cell.as_str().is_some_and(|it| !it.contains(char::is_numeric))
}

/// Returns whether the result of an operation on a lock only repeats its argument or its client.
fn repeats((result, op): &(&Value, OpView<'_>)) -> bool {
    *result == op.input()
        || lock_client(op, &[]).ok().flatten().map(Value::from).as_ref() == Some(*result)
}

/// Two acquires whose fencing tokens do not rise, and an explanation.
pub(crate) type Fall<'a> = ([OpView<'a>; 2], String);

/// Returns the fencing token of an acquire: the number that it returned.
pub(super) fn token<'a>(op: &OpView<'a>) -> Option<&'a Value> {
    let is_acquire = matches!(lock_input(op), Ok(Some(MutexInput::Acquire)));
    op.output().filter(|result| is_acquire && result.is_number())
}

/// Returns the acquires that have a fencing token, in the order of their ends.
pub(super) fn tokens<'a>(group: &KeyGroup<'a>) -> Vec<(&'a Value, OpView<'a>)> {
    let mut acquires: Vec<_> = group.ops().filter_map(|op| Some((token(&op)?, op))).collect();
    // A lock without tokens repeats a value, or returns 0 for success, as functions in C do.
    if acquires.iter().all(repeats) || acquires.iter().all(|(token, _)| **token == Value::Int(0)) {
        return Vec::new();
    }
    acquires.sort_by_key(|(_, op)| op.end());
    acquires
}

/// Finds an acquire that began after another had ended, but whose token is not greater, or else
/// two with the same token.
pub(crate) fn falling_tokens<'a>(group: &KeyGroup<'a>) -> Option<Fall<'a>> {
    let ended = tokens(group);
    let mut acquires = ended.clone();
    acquires.sort_by_key(|(_, op)| op.invoke.index);
    let mut ended = ended.into_iter().peekable();
    let mut greatest: Option<(&Value, OpView<'_>)> = None;
    for &(token, op) in &acquires {
        while let Some(other) = ended.next_if(|(_, other)| other.precedes(&op)) {
            greatest = greatest.filter(|(known, _)| *known >= other.0).or(Some(other));
        }
        if let Some((_, before)) = greatest.filter(|(known, _)| token <= *known) {
            let text = format!(
                "{} began after {} had ended, but its fencing token is not greater{}.",
                describe(&op),
                describe(&before),
                on_key(group.key)
            );
            return Some(([before, op], text));
        }
    }
    let mut first: BTreeMap<&Value, OpView<'a>> = BTreeMap::new();
    let ops = acquires.into_iter().find_map(|(token, op)| Some([first.insert(token, op)?, op]))?;
    let [one, other] = ops.map(|op| describe(&op));
    Some((ops, format!("{one} and {other} got the same fencing token{}.", on_key(group.key))))
}

/// Returns the names of the clients of a lock, sorted. There are none unless each operation that
/// did not fail was invoked with one: otherwise a text may be a status, or an acquire's handle.
pub(super) fn holder_names<'a>(group: &KeyGroup<'a>) -> Vec<&'a str> {
    let name = |op: OpView<'a>| op.input().as_str().filter(|_| !op.lacks_invocation());
    let is_refusal = |op: &OpView<'_>| op.lacks_invocation() && matches!(lock_input(op), Ok(None));
    let ops = group.ops().filter(|op| op.outcome != EventType::Fail && !is_refusal(op));
    let names: Option<BTreeSet<&str>> = ops.map(name).collect();
    names.into_iter().flatten().collect()
}

/// Returns the client that calls a lock. The number of a name is its position in `names`.
pub(super) fn lock_client(op: &OpView<'_>, names: &[&str]) -> Result<Option<u64>, Unknown> {
    if let Some(at) = op.input().as_str().and_then(|name| names.binary_search(&name).ok()) {
        return Ok(Some(at as u64));
    }
    match (op.input(), op.original_process()) {
        _ if op.outcome == EventType::Fail => Ok(None),
        (Value::Int(client), _) => Ok(Some(*client as u64)),
        (Value::Null, Process::Client(number)) => Ok(Some(number)),
        (Value::Null, Process::Nemesis) => Ok(None),
        _ => Err(malformed_input(op, "a client number, or null for the process")),
    }
}

/// Returns the operation on a lock, or `None` if it certainly did not happen: it failed, or
/// returned `false`, as `try_lock` does, or `[argument, false]`.
pub(super) fn lock_input(op: &OpView<'_>) -> Result<Option<MutexInput>, Unknown> {
    match (op.f().as_str(), op.outcome) {
        (_, EventType::Fail) => Ok(None),
        _ if op.output() == Some(&Value::Bool(false)) || success(op) == Some(false) => Ok(None),
        ("acquire" | "lock", _) => Ok(Some(MutexInput::Acquire)),
        ("release" | "unlock", _) => Ok(Some(MutexInput::Release)),
        _ => Err(unsupported(op, "a lock")),
    }
}

/// Returns an operation on one element of a set: the element, the input and the output. A
/// completion reports the result as `true` or `[element, true]`: whether the set changed, or
/// contains the element. `status` is the meaning of any other result.
pub(crate) fn set_operation<'a>(
    op: &OpView<'a>,
    status: Option<bool>,
) -> Result<Option<(&'a Value, InputOutput<Membership>)>, Unknown> {
    use MembershipInput::{Add, Contains, Remove};
    use MembershipOutput::{Absent, Done, Present};
    let input = match op.f().as_str() {
        "add" | "insert" => Add,
        "remove" | "delete" => Remove,
        "contains" => Contains,
        _ => return Err(unsupported(op, "a set of single elements")),
    };
    let output = match (input, success(op).or(status), op.outcome) {
        (_, _, EventType::Fail) | (Contains, _, EventType::Info) => return Ok(None),
        (Remove, ..) if op.input().is_null() => {
            return Err(malformed_input(op, "the element to remove"));
        }
        (_, _, EventType::Info | EventType::Invoke) => None,
        (Contains, None, EventType::Ok) if matches!(op.input(), Value::Bool(_)) => {
            return Err(malformed_input(op, "the element to look for"));
        }
        (Contains, None, EventType::Ok) => {
            return Err(malformed_output(op, "true, false, or one of them after the element"));
        }
        (_, None, EventType::Ok) => Some(Done),
        (Contains | Remove, Some(true), _) | (Add, Some(false), _) => Some(Present),
        (Contains | Remove, Some(false), _) | (Add, Some(true), _) => Some(Absent),
    };
    Ok(Some((op.input(), (input, output))))
}

/// Returns whether an operation returned a negative number, which is neither a count nor a boolean.
pub(super) fn has_error(op: &OpView<'_>) -> bool {
    op.output().is_some_and(|result| matches!(result, Value::Int(..0)) && result != op.input())
}

/// Fails for a change of a set that [has an error](has_error) as its result, unless no operation
/// can show whether it took effect.
pub(super) fn no_errors(group: &KeyGroup<'_>) -> Result<(), Unknown> {
    let looks = || group.ops().any(|op| name(&op) != "add" || success(&op).is_some());
    let error = group.ops().find(has_error).filter(|_| looks());
    error.map_or(Ok(()), |op| Err(malformed_output(&op, "true or false")))
}

/// Returns whether an operation returned 1, if it returned 0 or 1.
pub(super) fn bit(op: &OpView<'_>) -> Option<bool> {
    let result = op.output()?.as_int().filter(|result| matches!(result, 0 | 1))?;
    (!op.complete?.is_synthetic()).then_some(result == 1)
}

/// Returns the functions that return only 0 or 1 instead of their argument, each with whether it
/// returned 0 and whether it returned 1. The few results of one key may all be the same, or happen
/// to equal their arguments, so those of the whole history count. The 0 of a `remove` does not, if
/// it may be the size of a set.
pub(super) fn numeric_functions(context: &KeyContext<'_, '_>) -> BTreeMap<String, [bool; 2]> {
    context.shared.numeric.get_or_init(|| numeric_among(context.history.ops())).clone()
}

fn numeric_among<'a>(ops: impl Iterator<Item = OpView<'a>>) -> BTreeMap<String, [bool; 2]> {
    let mut numeric: BTreeMap<&'a str, [bool; 2]> = BTreeMap::new();
    let (mut differing, mut others) = (BTreeSet::new(), BTreeSet::new());
    let recorded = ops.filter(|op| op.complete.is_some_and(|end| !end.is_synthetic()));
    let mut has_sizes = false;
    for op in recorded.filter(|op| op.output().is_some_and(|it| !it.is_null()) && !has_error(op)) {
        let Some(is_one) = bit(&op) else {
            has_sizes |= matches!(name(&op), "add" | "insert")
                && op.output().is_some_and(|it| *it == Value::Int(2) && it != op.input());
            others.insert(name(&op));
            continue;
        };
        numeric.entry(name(&op)).or_default()[usize::from(is_one)] = true;
        if op.output() != Some(op.input()) || name(&op) == "contains" {
            differing.insert(name(&op));
        }
    }
    numeric.retain(|f, _| differing.contains(f) && !others.contains(f));
    for (_, [zero, _]) in numeric.iter_mut().filter(|it| matches!(*it.0, "remove" | "delete")) {
        *zero &= !has_sizes;
    }
    numeric.into_iter().map(|(f, returned)| (f.to_owned(), returned)).collect()
}

/// Gives a change that returned `false` an unknown outcome. It may have been refused, or have found
/// nothing to change, so it shows as little as a timeout.
pub(crate) fn crashed_if_false(op: OpView<'_>) -> OpView<'_> {
    if success(&op) == Some(false) { OpView { outcome: EventType::Info, ..op } } else { op }
}

/// Returns the outcome of an operation on a list or a string. An update that returns false failed.
pub(crate) fn outcome(op: &OpView<'_>) -> EventType {
    if matches!(op.verb(), "append" | "write") && success(op) == Some(false) {
        EventType::Fail
    } else {
        op.outcome
    }
}
