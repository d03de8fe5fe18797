//! Linearizability of grow-only sets that are read as a whole, in time linear in the size of the
//! sets read.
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

use super::by_model::{ModelCalls, interval, malformed_output, unsupported};
use super::describe::describe;
use super::key::{Algorithm, KeyContext, KeyReport, decided};
use super::options::Unknown;
use super::values::Numbers;
use crate::history::{EventType, OpView};
use crate::model::{GrowingInput, GrowingSet};
use crate::value::Value;
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// The level of an element that was never seen.
const UNSEEN: u32 = u32::MAX;

/// No operation.
const NONE: u32 = u32::MAX;

struct Element {
    /// The first operation to begin among those that add the element.
    begins: u32,
    /// The first operation to end among those that add the element; [`NONE`] if none is known to
    /// have succeeded.
    ends: u32,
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
    let anomaly = decide(context)?.map(|(kind, ops, text)| {
        let ops: Vec<OpView<'_>> = ops.iter().map(|op| context.op(*op as usize)).collect();
        context.anomaly(kind, &ops, &text)
    });
    Ok(decided(Algorithm::Levels, anomaly))
}

/// Checks one set by the search.
fn search(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    let mut numbers = Numbers::default();
    let calls = ModelCalls::<GrowingSet>::of(&context.group, |op| {
        Ok(match (op.f().as_str(), op.outcome) {
            (_, EventType::Fail) | ("read", EventType::Info | EventType::Invoke) => None,
            ("add", _) => Some((GrowingInput::Add(numbers.id(op.input())), Some(None))),
            ("read", EventType::Ok) => {
                let seen = op.output().and_then(Value::as_items);
                let seen = seen.ok_or_else(|| malformed_output(op, "a list"))?;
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

/// An anomaly type, the operations that show it, and an explanation.
type Violation = (&'static str, Vec<u32>, String);

fn decide(context: &KeyContext<'_, '_>) -> Result<Option<Violation>, Unknown> {
    let mut elements: HashMap<&Value, Element, FxBuildHasher> = HashMap::default();
    let mut reads: Vec<(&[Value], u32)> = Vec::new();
    for (at, op) in context.group.ops().enumerate() {
        match (op.f().as_str(), op.outcome) {
            ("add", EventType::Ok | EventType::Info) => {
                let at = at as u32;
                let new = || Element { begins: at, ends: NONE, level: UNSEEN, read: usize::MAX };
                let known = elements.entry(op.input()).or_insert_with(new);
                if op.outcome == EventType::Ok
                    && (known.ends == NONE || end(context, at) < end(context, known.ends))
                {
                    known.ends = at;
                }
            }
            ("read", EventType::Ok) => {
                let set = op.output().and_then(Value::as_items);
                let set = set.ok_or_else(|| malformed_output(&op, "a list"))?;
                reads.push((set, at as u32));
            }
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
    elements: &mut HashMap<&Value, Element, FxBuildHasher>,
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
    elements: &HashMap<&Value, Element, FxBuildHasher>,
    reads: &[(&[Value], u32)],
    level_of_read: &[u32],
) -> Option<Violation> {
    // Additions of elements of level l are at position 2l, reads of that level at 2l + 1.
    let last = level_of_read.last().copied().unwrap_or(0) * 2 + 2;
    let mut first_end: Vec<Option<(u32, u32)>> = vec![None; last as usize + 1];
    let mut last_begin: Vec<Option<(u32, u32)>> = vec![None; last as usize + 1];
    let mut add = |place: u32, begins: u32, ends: u32| {
        if begins != NONE {
            let known = &mut last_begin[place as usize];
            *known = (*known).max(Some((begin(context, begins), begins)));
        }
        if ends != NONE {
            let end = (end(context, ends), ends);
            let known = &mut first_end[place as usize];
            *known = Some(known.map_or(end, |known| known.min(end)));
        }
    };
    for element in elements.values() {
        match element.level {
            UNSEEN if element.ends == NONE => {}
            UNSEEN => add(last, element.begins, element.ends),
            level if context.deadlines.is_some() => add(level * 2, NONE, element.ends),
            level => add(level * 2, element.begins, element.ends),
        }
    }
    for ((_, op), level) in reads.iter().zip(level_of_read) {
        add(level * 2 + 1, *op, *op);
    }
    let mut additions_by_level = additions_by_level(context, elements).into_iter().peekable();
    let mut earlier: Option<(u32, u32)> = None;
    for place in 0..=last {
        if let (Some((end, early)), Some((begin, late))) = (first_end[place as usize], earlier)
            && end < begin
        {
            return Some(disorder(context, early, late, place == last));
        }
        let mut latest = last_begin[place as usize];
        while let Some((_, adds)) = additions_by_level.next_if(|(level, _)| level * 2 == place) {
            let in_time = |op: &&u32| earlier.is_none_or(|(begin, _)| end(context, **op) >= begin);
            match (adds.iter().find(in_time), earlier) {
                (None, Some((_, late))) => return Some(disorder(context, adds[0], late, false)),
                (add, _) => latest = latest.max(add.map(|op| (begin(context, *op), *op))),
            }
        }
        earlier = earlier.max(latest);
    }
    None
}

/// Returns the additions of each element that was seen, by start, together with the level of the
/// element. Empty unless crashed operations have deadlines.
fn additions_by_level(
    context: &KeyContext<'_, '_>,
    elements: &HashMap<&Value, Element, FxBuildHasher>,
) -> Vec<(u32, Vec<u32>)> {
    if context.deadlines.is_none() {
        return Vec::new();
    }
    // Keyed by the level and the first addition of the element.
    let mut adds: BTreeMap<(u32, u32), Vec<u32>> = BTreeMap::new();
    for (at, op) in context.group.ops().enumerate() {
        let element = elements.get(op.input()).filter(|_| op.f().as_str() == "add");
        if let Some(element) = element.filter(|element| element.level != UNSEEN)
            && op.outcome != EventType::Fail
        {
            adds.entry((element.level, element.begins)).or_default().push(at as u32);
        }
    }
    adds.into_iter().map(|((level, _), adds)| (level, adds)).collect()
}

/// Returns the event at which an operation began.
fn begin(context: &KeyContext<'_, '_>, op: u32) -> u32 {
    context.op(op as usize).invoke.index.0
}

/// Returns the last event at which an operation may take effect.
fn end(context: &KeyContext<'_, '_>, op: u32) -> u32 {
    interval(&context.group, op).1.or(context.deadline(op as usize)).unwrap_or(u32::MAX)
}

/// Describes the conflict that `early` ended before `late` began, but must come after it
/// according to the reads.
fn disorder(context: &KeyContext<'_, '_>, early: u32, late: u32, unseen: bool) -> Violation {
    let (early_op, late_op) = (context.op(early as usize), context.op(late as usize));
    let kind = match (early_op.f().as_str(), late_op.f().as_str(), unseen) {
        ("add", _, true) => "lost",
        (_, "read", _) => "stale-read",
        ("read", _, _) => "future-read",
        _ => "reordered",
    };
    let text = format!(
        "{} had completed before {} began, but the reads imply the opposite order.",
        describe(&early_op),
        describe(&late_op),
    );
    (kind, vec![early, late], text)
}
