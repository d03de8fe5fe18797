//! Linearizability of grow-only sets that are read as a whole, in time linear in the size of the
//! sets read, plus O(n log n) for n operations.
//!
//! The sets that reads returned must form a chain, in which each set contains the one before. The
//! chain gives calls an order of levels: the additions of the elements in the first set, the
//! reads of that set, the additions of the elements that are new in the second set, the reads of
//! that, and so on. The additions of elements that were never seen come last. Calls of one level
//! may have any order among themselves. A linearization exists exactly if no call ended before a
//! call of an earlier level began. An addition with an unknown outcome counts only if its element
//! was seen.
//!
//! If several operations add the same element, one of them makes it appear: at best the one that
//! began first. The others change nothing as long as they come at the same level or later. So
//! none of them may end before a call of an earlier level begins, but only one needs to begin
//! early. If crashed additions have deadlines, one whose deadline passed before its level cannot
//! have made the element appear. So for each element, the checker takes the first addition that is
//! still possible, because only a late start can contradict later levels.
//!
//! An addition that returns `false` added nothing: it was refused, or the element was there
//! already. If the reads show that it was not there yet, the verdict is unknown. If additions
//! return both 0 and 1, a violation must remain whichever of them means a refusal.

use super::by_model::{ModelCalls, interval, malformed_output, unsupported};
use super::describe::{describe, had_ended, success};
use super::key::{Algorithm, KeyContext, KeyReport, Violation, decided};
use super::objects::{bit, has_error, name, no_errors, numeric_functions};
use super::options::Unknown;
use super::values::Numbers;
use crate::FxMap;
use crate::history::{EventType, OpView};
use crate::model::{GrowingInput, GrowingSet};
use crate::value::Value;
use serde_json::Value as Json;

/// The level of an element that was never seen.
const UNSEEN: u32 = u32::MAX;

struct Element {
    /// The operations that may have added the element, in the order of their starts.
    adds: Vec<u32>,
    /// The level of the first set in the chain that contains the element.
    level: u32,
    /// The position of the last read that contains the element.
    read: usize,
}

/// Checks one set.
pub(crate) fn check(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    if context.must_search {
        return search(context);
    }
    let mut found = decide(context, added_nothing)?;
    let is_unclear = found.is_none() && context.group.ops().any(|op| added_nothing(&op));
    if is_unclear && decide(context, |_| false)?.is_some() {
        let why = "an add returned false before its element was in the set; if false means that \
                   the add was refused, record it as fail";
        return Err(Unknown::Input(why.into()));
    }
    if found.is_none() {
        no_errors(&context.group)?;
    }
    if found.is_some() && numeric_functions(context).get("add") == Some(&[true, true]) {
        let without_zeros = decide(context, |op| bit(op) == Some(false))?;
        let Some(both) = without_zeros.zip(decide(context, |op| bit(op) == Some(true))?) else {
            let why = "adds return 0 and 1, and the verdict depends on whether one of these means \
                       that the add was refused; record such adds as fail";
            return Err(Unknown::Input(why.into()));
        };
        // A number is no refusal if reads show elements that only such additions added.
        found = [both.0, both.1].into_iter().find(|(kind, ..)| *kind != "phantom").or(found);
    }
    let anomaly = found.map(|(kind, ops, text)| {
        let ops: Vec<OpView<'_>> = ops.iter().map(|op| context.op(*op as usize)).collect();
        context.anomaly(kind, &ops, &text)
    });
    Ok(decided(Algorithm::Levels, anomaly))
}

/// Returns whether an operation is an addition that returned `false`.
fn added_nothing(op: &OpView<'_>) -> bool {
    name(op) == "add" && success(op) == Some(false)
}

/// Returns the elements that a read returned; `null` is the empty set.
fn elements_read<'a>(op: &OpView<'a>) -> Result<&'a [Value], Unknown> {
    let set = op.output().filter(|set| !set.is_null());
    set.map_or(Some(&[][..]), Value::as_items).ok_or_else(|| malformed_output(op, "a list"))
}

/// Checks one set by the search.
fn search(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    let mut numbers = Numbers::default();
    let calls = ModelCalls::<GrowingSet>::of(&context.group, |op| {
        Ok(match (name(op), op.outcome) {
            (_, EventType::Fail) | ("read", EventType::Info | EventType::Invoke) => None,
            _ if added_nothing(op) => None,
            ("add", _) => Some((GrowingInput::Add(numbers.id(op.input())), Some(None))),
            ("read", EventType::Ok) => {
                let seen = elements_read(op)?;
                let mut seen: Vec<u32> = seen.iter().map(|element| numbers.id(element)).collect();
                seen.sort_unstable();
                Some((GrowingInput::Read, Some(Some(seen))))
            }
            _ => return Err(unsupported(op, "a grow-only set")),
        })
    })?;
    let element = |number: &u32| Json::from(numbers.values[*number as usize]);
    Ok(calls.search(context, &GrowingSet, |set| set.iter().map(element).collect()))
}

/// Returns a violation, if there is one without the additions that are `ignored`.
fn decide(
    context: &KeyContext<'_, '_>,
    ignored: fn(&OpView<'_>) -> bool,
) -> Result<Option<Violation>, Unknown> {
    let mut elements: FxMap<&Value, Element> = FxMap::default();
    let mut reads: Vec<(&[Value], u32)> = Vec::new();
    for (at, op) in context.group.ops().enumerate() {
        match (name(&op), op.outcome) {
            ("add", EventType::Ok | EventType::Info) if !ignored(&op) => {
                let new = || Element { adds: Vec::new(), level: UNSEEN, read: usize::MAX };
                elements.entry(op.input()).or_insert_with(new).adds.push(at as u32);
            }
            ("read", EventType::Ok) => reads.push((elements_read(&op)?, at as u32)),
            ("add" | "read", _) => {}
            _ => return Err(unsupported(&op, "a grow-only set")),
        }
    }
    reads.sort_by_key(|(set, _)| set.len());
    match levels(context, &mut elements, &reads) {
        Err(wrong) => Ok(Some(wrong)),
        Ok(level_of_read) => Ok(in_order(context, &elements, &reads, &level_of_read)),
    }
}

/// Assigns a level to each element and each read, or explains why the reads form no chain.
fn levels(
    context: &KeyContext<'_, '_>,
    elements: &mut FxMap<&Value, Element>,
    reads: &[(&[Value], u32)],
) -> Result<Vec<u32>, Violation> {
    let words = |op: u32| describe(&context.op(op as usize));
    let mut level_of_read = Vec::with_capacity(reads.len());
    let (mut level, mut size) = (0u32, 0usize);
    for (at, (set, read)) in reads.iter().enumerate() {
        // The empty set has level 0, and each larger set has the next level.
        if set.len() > size {
            level += 1;
        }
        let mut known = 0;
        for element in *set {
            let Some(entry) = elements.get_mut(element) else {
                let text = format!("{} contains {element}, which was never added.", words(*read));
                return Err(("phantom", vec![*read], text));
            };
            if std::mem::replace(&mut entry.read, at) == at {
                let text = format!("{} contains {element} twice.", words(*read));
                return Err(("duplicated", vec![*read], text));
            }
            if entry.level != UNSEEN {
                known += 1;
            } else if set.len() > size {
                entry.level = level;
            }
        }
        if known != size {
            let other = reads[at - 1].1;
            let text = format!(
                "{} and {} each have elements that the other lacks, so neither came first.",
                words(other),
                words(*read)
            );
            return Err(("incompatible-order", vec![other, *read], text));
        }
        size = set.len();
        level_of_read.push(level);
    }
    Ok(level_of_read)
}

/// Checks whether the calls can be ordered by level.
fn in_order(
    context: &KeyContext<'_, '_>,
    elements: &FxMap<&Value, Element>,
    reads: &[(&[Value], u32)],
    level_of_read: &[u32],
) -> Option<Violation> {
    // Additions of elements of level l are at position 2l, reads of that level at 2l + 1.
    let adds = elements.values().map(|one| (one.level.saturating_mul(2), one.adds.as_slice()));
    let reads = reads.iter().zip(level_of_read);
    let reads = reads.map(|((_, op), level)| (level * 2 + 1, std::slice::from_ref(op)));
    let mut places: Vec<(u32, &[u32])> = adds.chain(reads).collect();
    places.sort_unstable();
    let begin = |op: u32| context.op(op as usize).invoke.index.0;
    // The operation that began last, among those that must take effect at earlier positions.
    let mut latest: Option<u32> = None;
    for here in places.chunk_by(|a, b| a.0 == b.0) {
        let (earlier, is_unseen) = (latest, here[0].0 == UNSEEN);
        let in_time = |op: &u32| earlier.is_none_or(|at| end(context, *op) >= begin(at));
        let ops = here.iter().flat_map(|(_, ops)| ops.iter().copied());
        let completed = ops.filter(|op| completion(context, *op).is_some());
        if let Some(early) = completed.filter(|op| !in_time(op)).min_by_key(|op| end(context, *op))
        {
            return Some(disorder(context, early, earlier?, is_unseen));
        }
        for (_, ops) in here.iter().filter(|_| !is_unseen) {
            match ops.iter().copied().find(in_time) {
                None => return Some(disorder(context, ops[0], earlier?, false)),
                first => latest = latest.max(first),
            }
        }
    }
    None
}

/// Returns the event that completed an operation. An error as its result counts as a timeout.
fn completion(context: &KeyContext<'_, '_>, op: u32) -> Option<u32> {
    interval(&context.group, op).1.filter(|_| !has_error(&context.op(op as usize)))
}

/// Returns the last event at which an operation may take effect.
fn end(context: &KeyContext<'_, '_>, op: u32) -> u32 {
    completion(context, op).or(context.deadline(op as usize)).unwrap_or(u32::MAX)
}

/// Describes the conflict that `early` ended before `late` began, but must come after it
/// according to the reads.
fn disorder(context: &KeyContext<'_, '_>, early: u32, late: u32, unseen: bool) -> Violation {
    let (early_op, late_op) = (context.op(early as usize), context.op(late as usize));
    let kind = match (name(&early_op), name(&late_op), unseen) {
        ("add", _, true) => "lost",
        (_, "read", _) => "stale-read",
        ("read", _, _) => "future-read",
        _ => "reordered",
    };
    let text = format!(
        "{} before {} began, but the reads imply the opposite order.",
        had_ended(&early_op, "completed"),
        describe(&late_op),
    );
    (kind, vec![early, late], text)
}
