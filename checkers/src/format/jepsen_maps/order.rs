//! Finds the order of the events in a file that may have been concatenated from parts.
//!
//! Indices decide if each event has its own, and otherwise times. If neither can, the history says
//! so in its first event.

use super::{Draft, NO_TIME, Notes, detach_unfinished};
use crate::final_phase::{FINAL_PHASE, key_text};
use crate::format::{ParseResult, syntax};
use crate::history::EventType::Invoke;
use crate::history::{
    EXCERPT, EventType, FROM_START, INHERITED, Nanos, ORIGINAL_TIME, Process, REAL_TIME, TIES,
    set_field,
};
use crate::value::{Name, Value};
use std::collections::{BTreeMap, BTreeSet};

/// Returns whether the lines may not be in the order of real time: their times go back, or only
/// some clients have times, as in concatenated files. Rising indices show the order anyway.
pub(super) fn may_need_sorting(drafts: &[Draft]) -> bool {
    if has_rising_indices(drafts) {
        return false;
    }
    let clients = || recorded_by_clients(drafts);
    let timed: BTreeSet<_> = clients().filter_map(|it| it.time.and(it.process)).collect();
    let is_timed = |draft: &Draft| draft.process.is_some_and(|it| timed.contains(&it));
    !clients().filter_map(|draft| draft.time).is_sorted()
        || !timed.is_empty() && !clients().all(is_timed)
}

fn is_fault(draft: &Draft) -> bool {
    draft.process == Some(Process::Nemesis)
}

fn is_timeout(draft: &Draft) -> bool {
    draft.kind == EventType::Info && !is_fault(draft)
}

fn recorded_by_clients(drafts: &[Draft]) -> impl Iterator<Item = &Draft> {
    drafts.iter().filter(|draft| !is_fault(draft) && !draft.is_synthetic())
}

/// Returns whether all events have rising indices.
fn is_numbered(drafts: &[Draft]) -> bool {
    drafts.is_sorted_by(|a, b| a.index.is_some() && a.index < b.index)
}

/// Returns whether indices show the order of all operations. Faults and timeouts may lack one.
fn has_rising_indices(drafts: &[Draft]) -> bool {
    let events =
        recorded_by_clients(drafts).filter(|it| it.index.is_some() || it.kind != EventType::Info);
    events.map(|draft| draft.index).is_sorted_by(|a, b| a.is_some() && a < b)
}

/// Returns the positions of the neighbours among the events with an index, where that goes back.
/// After a part that has only one index, the next begins with the same.
fn seams(drafts: &[Draft]) -> impl Iterator<Item = (usize, usize)> {
    let indices =
        || recorded_by_clients(drafts).filter_map(|it| it.index.filter(|_| !is_timeout(it)));
    let least = indices().min().filter(|least| indices().any(|it| it > *least));
    let indexed = || (0..drafts.len()).filter(|at| drafts[*at].index.is_some());
    indexed().zip(indexed().skip(1)).filter(move |&(a, b)| {
        let (part, a, b) = (&drafts[a..b], &drafts[a], &drafts[b]);
        let has_ended = part.iter().any(|it| it.process == a.process && it.kind != Invoke);
        b.index < a.index || [a.index, b.index] == [least; 2] && a.process != b.process && has_ended
    })
}

/// Fails if a line is repeated, if the indices go back and a process has one of them twice, or if
/// the times begin again. That is how a second test looks, whose database may have been new.
pub(super) fn expect_one_test(drafts: &[Draft]) -> ParseResult<()> {
    if let Some(draft) = begins_again(drafts) {
        let why = "the times of this process begin again. If a second test begins here, split the \
                   file. If the clock was set back, give each line an `index`. If parts of one \
                   test are out of order, put them in order";
        return Err((draft.at, syntax(why)));
    }
    if let Some(draft) = (!is_numbered(drafts)).then(|| first_copy(drafts)).flatten() {
        let why = "this line repeats an earlier one of its process; remove the copies";
        return Err((draft.at, syntax(why)));
    }
    let (mut seen, goes_back) =
        (BTreeSet::new(), !drafts.iter().filter_map(|it| it.index).is_sorted());
    // An invocation and its completion may share an index, and timeouts may have a placeholder.
    let mut events =
        recorded_by_clients(drafts).take_while(|_| goes_back).filter(|it| !is_timeout(it));
    let again = events.find(|it| {
        it.index.zip(it.process).is_some_and(|at| !seen.insert((at, it.kind == Invoke)))
    });
    let why = "this process had this index before. If a second test begins here, split the file; \
               otherwise record times and no indices";
    again.map_or(Ok(()), |draft| Err((draft.at, syntax(why))))
}

/// Returns a line that repeats an earlier one of its process, and cannot be a second operation.
fn first_copy(drafts: &[Draft]) -> Option<&Draft> {
    let lines = || recorded_by_clients(drafts).filter(|it| !is_timeout(it));
    let goes_back = !lines().filter_map(|it| it.time).is_sorted();
    let is_same = |a: &Draft, b: &Draft| (a.index, a.kind, &a.value) == (b.index, b.kind, &b.value);
    let is_counted =
        lines().is_sorted_by(|a, b| a.index.is_some() && (a.index < b.index || is_same(a, b)));
    let (mut last, mut seen) = (BTreeMap::new(), BTreeSet::new());
    lines().find(|it| {
        let line = (it.time, it.index, it.process, it.kind, &it.f, &it.key, &it.value);
        let [second, first] = last.entry(it.process).or_insert([None; 2]);
        let (second, before) = (std::mem::replace(second, *first), first.replace(line));
        let is_paired = it.kind != Invoke && second.is_some_and(|it| it.3 == Invoke);
        // Times may be coarse, indices may be placeholders, and invocations may be missing.
        let signs = [it.time.is_some(), it.index.is_some(), is_paired, is_counted];
        let is_known = goes_back && it.time.is_some() && !seen.insert(line);
        before == Some(line) && signs.iter().filter(|it| **it).count() > 1
            || is_known && before.is_some_and(|before| before.0 > it.time && before.3 != Invoke)
    })
}

/// Returns an operation without an index that began in the first half of the time that its process
/// has been active, or earlier. A correction of the clock is smaller.
fn begins_again(drafts: &[Draft]) -> Option<&Draft> {
    let has_invocations = recorded_by_clients(drafts).any(|it| it.kind == Invoke);
    let first = if has_invocations { Invoke } else { EventType::Ok };
    let mut spans = BTreeMap::new();
    recorded_by_clients(drafts).filter(|it| !is_timeout(it)).find(|draft| {
        let Some(Nanos(time)) = draft.time else { return false };
        let (begin, end) = spans.entry(draft.process).or_insert((time, time));
        *end = time.max(*end);
        draft.kind == first && draft.index.is_none() && time < *end && time <= begin.midpoint(*end)
    })
}

/// Replaces the marks of complete parts by a field for the whole file, which it returns. Otherwise,
/// the mark of one key would vouch for a part of another.
pub(super) fn merge_marks(drafts: &mut [Draft]) -> Option<(Name, Value)> {
    let mark = |it: &Draft| it.extra.iter().find(|it| it.0.as_str() == FROM_START)?.1.as_int();
    let counts: Vec<i64> = drafts.iter().filter_map(mark).collect();
    let (sum, all) = (counts.iter().copied().reduce(i64::saturating_add)?, drafts.len() as i64);
    let mut lines: BTreeMap<_, i64> = BTreeMap::new();
    let key = |it: &Draft| it.key.as_ref().map(key_text);
    for draft in &*drafts {
        *lines.entry(key(draft)).or_default() += 1;
    }
    let is_complete = drafts.iter().all(|it| mark(it).is_none_or(|count| count <= lines[&key(it)]))
        || drafts.iter().filter_map(|it| it.index).zip(0..).all(|(index, at)| index == at);
    for draft in &mut *drafts {
        set_field(&mut draft.extra, FROM_START, None);
    }
    // Faults may have been added. But the recovery of a node depends on its answers for all keys.
    let faults = drafts.iter().filter(|it| is_fault(it) && it.f.as_str() != FINAL_PHASE).count();
    // A file that Quorate has numbered anew may still have the marks of its parts.
    let is_whole = counts[0] == all
        && drafts.iter().zip(0..).all(|(it, at)| it.index.is_none_or(|it| it == at));
    if is_whole || is_complete && sum == all - faults as i64 {
        return Some((FROM_START.into(), all.into()));
    }
    (sum < all && drafts[0].index != Some(0)).then(|| (EXCERPT.into(), true.into()))
}

/// Adds the same amount to all times if some are negative, because the origin of a monotonic clock
/// is arbitrary.
pub(super) fn shift_times(drafts: &mut [Draft], notes: &mut Notes) {
    let time = |draft: &Draft| {
        let original = || draft.extra.iter().find(|(name, _)| &**name == ORIGINAL_TIME)?.1.as_int();
        draft.time.map(|time| i128::from(time.0)).or_else(|| original().map(i128::from))
    };
    // The time of a timeout may be a placeholder, which then counts as missing.
    let certain = drafts.iter().filter(|draft| draft.kind != EventType::Info);
    let least = certain.filter_map(time).min().unwrap_or(0);
    if least < 0 && !is_numbered(drafts) {
        notes.add("some times are negative, so all times now count from the earliest");
        for draft in drafts {
            let time = time(draft).filter(|time| *time != 0 || !is_timeout(draft));
            draft.time = time.and_then(|time| u64::try_from(time - least).ok()).map(Nanos);
            set_field(&mut draft.extra, ORIGINAL_TIME, None);
        }
    }
}

/// Restores the index 0, which Go's `omitempty` drops: for an invocation just before an index 1,
/// and for the only one that lacks an index, if it is the first of its process.
fn restore_zeros(drafts: &mut [Draft]) {
    if drafts.iter().filter_map(|draft| draft.index).min() != Some(1) {
        return;
    }
    let may_be_first = |at: usize| match drafts[at].kind {
        EventType::Ok | EventType::Fail => at == 0,
        kind => kind == Invoke,
    };
    let bare = (0..drafts.len()).filter(|at| drafts[*at].index.is_none() && may_be_first(*at));
    let bare: Vec<usize> = bare.collect();
    for &at in &bare {
        if drafts.get(at + 1).is_some_and(|next| next.index == Some(1))
            || bare.len() == 1 && drafts[..at].iter().all(|it| it.process != drafts[at].process)
        {
            drafts[at].index = Some(0);
        }
    }
}

/// Merges the parts of a file. Returns the fields that describe the whole history.
pub(super) fn put_in_order(drafts: &mut Vec<Draft>, notes: &mut Notes) -> Vec<(Name, Value)> {
    restore_zeros(drafts);
    // What the first event says about the whole history also holds if another becomes the first.
    let mut declared = drafts.first().map_or_default(|first| first.extra.clone());
    declared.retain(|(name, _)| INHERITED.contains(&name.as_str()));
    let mut is_excerpt = false;
    if !is_numbered(drafts) {
        is_excerpt = skips_indices(drafts);
        let blocks = drafts.chunk_by(|a, b| is_fault(a) == is_fault(b)).count();
        // Threads may swap two lines.
        let is_concatenated = seams(drafts)
            .any(|(a, b)| drafts[b].index.map(|it| it + 1) < drafts[a].index)
            || blocks == 2
            || blocks == 3 && !is_skewed(drafts);
        let was_sorted = drafts.iter().filter_map(|it| it.time).filter(|it| it.0 > 0).is_sorted();
        merge_by_index(drafts, notes);
        // After the merge, the events of other parts would seem to fill the gaps in a part.
        detach_unfinished(drafts, false, notes);
        // If only faults lack a fitting index, times place them.
        let is_ordered = has_rising_indices(drafts) && !is_numbered(drafts);
        let mut has_ties = !is_ordered && merge_by_time(drafts, false, notes);
        if is_ordered {
            place_faults(drafts, is_concatenated, notes);
        }
        let is_merged = is_ordered && is_concatenated || drafts.is_sorted_by_key(|it| it.time);
        has_ties |= !was_sorted && is_merged && begin_final_phase(drafts);
        if has_ties && declared.iter().all(|(name, _)| name.as_str() != TIES) {
            declared.push((TIES.into(), Value::Bool(true)));
        }
        if !is_ordered && has_unordered_parts(drafts) {
            notes.add("the file consists of parts without times, so their order is unknown");
            set_field(&mut declared, REAL_TIME, Some(false.into()));
        }
    }
    // If the indices rise, the first and the last show what is missing. But if completions leave
    // no indices for their invocations, added ones fill no gap. Nor do events without an index.
    let indices = || drafts.iter().filter_map(|draft| draft.index);
    if indices().is_sorted_by(|a, b| a < b) {
        let ends = drafts.iter().filter(|it| matches!(it.kind, EventType::Ok | EventType::Fail));
        is_excerpt = !indices().is_sorted_by(|a, b| a + 1 == *b)
            && (ends.zip(0..).any(|(it, n)| it.index.is_some_and(|index| index <= 2 * n))
                || drafts.iter().any(|draft| draft.index.is_none()));
        is_excerpt |= indices().next() > Some(1) && drafts[0].index.is_none();
    }
    if is_excerpt {
        set_field(&mut declared, EXCERPT, Some(true.into()));
    }
    declared
}

/// Lets the final phase begin before all operations with its time, and returns whether there are
/// any. A violation must then remain in the other order, too.
fn begin_final_phase(drafts: &mut [Draft]) -> bool {
    let indices_rise = drafts.iter().filter_map(|it| it.index).is_sorted_by(|a, b| a < b)
        && has_rising_indices(drafts);
    let is_mark =
        |it: &Draft| it.f.as_str() == FINAL_PHASE && !(indices_rise && it.index.is_some());
    let mut ties = drafts.chunk_by_mut(|a, b| a.time.is_some() && a.time == b.time);
    ties.find(|tied| tied.iter().any(is_mark)).is_some_and(|tied| {
        tied.sort_by_key(|draft| !is_fault(draft));
        tied.iter().any(|draft| draft.kind == Invoke && !is_fault(draft))
    })
}

/// Returns whether the times of the clients go back, other than to the 0 of a timeout.
fn is_skewed(drafts: &[Draft]) -> bool {
    let counts = |it: &&Draft| it.kind != EventType::Info || it.time != Some(Nanos(0));
    !recorded_by_clients(drafts).filter(counts).filter_map(|it| it.time).is_sorted()
}

/// Places faults by their times among the clients' events, which keep their order. Unless the file
/// `is_concatenated`, its lines are more reliable than the clocks.
fn place_faults(drafts: &mut Vec<Draft>, is_concatenated: bool, notes: &mut Notes) {
    let is_skewed = is_skewed(drafts);
    let is_timed = |it: &Draft| it.time.is_some() || is_timeout(it);
    if drafts.iter().all(is_timed) && is_concatenated {
        let mut latest = None;
        drafts.sort_by_cached_key(|draft| {
            // The time of a timeout may be a placeholder.
            let counts = !is_fault(draft) && (draft.kind != EventType::Info || !is_skewed);
            latest = latest.max(draft.time.filter(|_| counts));
            if is_fault(draft) { draft.time } else { latest }
        });
    } else if !is_skewed {
        merge_by_time(drafts, true, notes);
    }
}

/// Returns whether an event with an index above 1 lacks its predecessor. The parts of the file may
/// share one numbering and copies of the nemesis's events, or each may have its own.
fn skips_indices(drafts: &[Draft]) -> bool {
    let mut all: BTreeMap<u32, Vec<Option<Process>>> = BTreeMap::new();
    let events = || drafts.iter().filter_map(|draft| Some((draft.index?, draft.process)));
    for (index, process) in events() {
        all.entry(index).or_default().push(process);
    }
    let at = |index: u32| all.get(&index).map_or_default(Vec::as_slice);
    let parts = |index: u32| BTreeSet::from_iter(at(index)).len();
    // In concatenated parts with their own indices, the end of another part is no predecessor.
    let is_concatenated =
        all.keys().any(|index| parts(*index) > 1) && !drafts.is_sorted_by_key(|draft| draft.time);
    let jumps = events().zip(events().skip(1)).any(|((before, _), (index, process))| {
        index > 1 && before != index - 1 && !at(index - 1).contains(&process)
    });
    let begins_late = events().next().is_some_and(|(index, _)| index > 1);
    is_concatenated && (begins_late || jumps)
        || all.keys().any(|index| *index > 1 && parts(*index) > at(*index - 1).len())
}

/// Returns whether the file has no times, and its indices begin again with other processes.
fn has_unordered_parts(drafts: &[Draft]) -> bool {
    let begins = seams(drafts).map(|(_, at)| at);
    let bounds: Vec<_> = [0].into_iter().chain(begins).chain([drafts.len()]).collect();
    let clients = |part: &[usize]| -> BTreeSet<_> {
        // The next part begins before its seam if it omits the index 0.
        let indexed =
            recorded_by_clients(&drafts[part[0]..part[1]]).filter(|it| it.index.is_some());
        indexed.map(|draft| draft.process).collect()
    };
    let parts: Vec<_> = bounds.windows(2).map(clients).filter(|it| !it.is_empty()).collect();
    parts.windows(2).any(|pair| pair[0].is_disjoint(&pair[1]))
        && recorded_by_clients(drafts).all(|draft| draft.time.is_none())
}

/// Sorts events by index if each has an index of its own, unless the times agree only with the
/// order of the file.
fn merge_by_index(drafts: &mut Vec<Draft>, notes: &mut Notes) {
    // A timeout without an index may have been added at any time after the other events of its
    // process.
    let ends: BTreeMap<_, _> = drafts.iter().enumerate().map(|(at, it)| (it.process, at)).collect();
    let is_added =
        |at: usize, it: &Draft| it.index.is_none() && is_timeout(it) && ends[&it.process] == at;
    let counts =
        |(at, it): &(usize, &Draft)| it.index.is_some() || !is_fault(it) && !is_added(*at, it);
    let places = drafts.iter().enumerate().filter(counts).map(|(_, it)| Some((it.index?, it.time)));
    let Some(mut places) = places.collect::<Option<Vec<_>>>() else { return };
    let is_done = places.is_sorted();
    places.sort_unstable();
    let agrees = places.is_sorted_by_key(|it| it.1);
    let has_times = agrees && places.iter().all(|it| it.1.is_some());
    let is_needed = places.len() == drafts.len()
        || !is_done
        || has_times && !drafts.is_sorted_by_key(|draft| draft.time);
    let fits = agrees || !drafts.is_sorted_by_key(|draft| draft.time);
    if !is_needed || !fits || !places.is_sorted_by(|a, b| a.0 < b.0) {
        return;
    }
    let last_client = drafts.iter().rposition(|draft| !is_fault(draft));
    let (mut last, mut latest) = (None, BTreeMap::new());
    let place = |(at, draft): (usize, Draft)| {
        if draft.index.is_some() {
            last = draft.index;
            latest.insert(draft.process, (draft.index, draft.time));
            return ((last, false), draft);
        }
        // Times that agree with the indices place an event, unless that of a timeout is only a
        // placeholder. Otherwise, a fault stays behind the previous line, or at the end.
        let (before, since) = latest.get(&draft.process).copied().unwrap_or_default();
        let place = if has_times && draft.time > since.filter(|_| !is_fault(&draft)) {
            let earlier = places.partition_point(|it| it.1 <= draft.time);
            earlier.checked_sub(1).map(|at| places[at].0).max(before)
        } else if is_added(at, &draft) || Some(at) > last_client {
            Some(u32::MAX)
        } else {
            last
        };
        ((place, true), draft)
    };
    let mut placed: Vec<_> = drafts.drain(..).enumerate().map(place).collect();
    placed.sort_by_key(|(place, _)| *place);
    drafts.extend(placed.into_iter().map(|(_, draft)| draft));
    notes.add("events were sorted by index");
}

/// The new name of a `final-phase` if nothing shows when it began. No checker knows this name.
const UNTIMED: &str = "final-phase-without-time";

/// Sorts events by time if only their times show which operations overlapped. Either each
/// completion directly follows its invocation, or time goes back furthest where the events of other
/// processes begin, as in concatenated files. The order of such a file would claim that its parts
/// were sequential. Returns whether equal times left the order open. If the clients' events already
/// `are_ordered`, they stay so.
fn merge_by_time(drafts: &mut Vec<Draft>, are_ordered: bool, notes: &mut Notes) -> bool {
    // A timeout or a fault orders no operations, so the lack of its time does not prevent the sort.
    let (mut last, mut marks) = (drafts.iter().find_map(|draft| draft.time), Vec::new());
    let mut own = BTreeMap::new();
    for (at, draft) in drafts.iter_mut().enumerate() {
        let begun = own.insert(draft.process, draft.time).filter(|_| !is_fault(draft)).flatten();
        let is_zero = draft.time == Some(Nanos(0)) && draft.time < last.max(begun);
        let is_untimed = draft.time.is_none() || is_zero && !is_fault(draft);
        if draft.kind == EventType::Info && is_untimed && last.is_some() {
            notes.count(NO_TIME);
            draft.time = last.max(begun);
            draft.keep(ORIGINAL_TIME, Value::Null);
            marks.extend((draft.f.as_str() == FINAL_PHASE).then_some(at));
        }
        last = draft.time;
    }
    // Before all operations, such a mark is from a file of the nemesis that was put first.
    let clients = drafts.iter().position(|draft| !is_fault(draft));
    marks.iter().filter(|at| Some(**at) < clients).for_each(|at| drafts[*at].f = UNTIMED.into());
    if drafts.is_sorted_by_key(|draft| draft.time) {
        // Only the indices can show that a part begins at the time at which another ends.
        return seams(drafts).flat_map(|(a, b)| drafts[a..=b].array_windows()).any(|[a, b]| {
            (a.process != b.process || is_fault(a)) && a.time.is_some() && a.time == b.time
        });
    }
    // Within a part, time may go back a little, because threads read the clock before they write.
    let nanos = |at: usize| drafts[at].time.unwrap_or_default().0;
    let step_back = |at: &usize| nanos(*at - 1).saturating_sub(nanos(*at));
    let part_begin = (1..drafts.len()).max_by_key(step_back).unwrap_or(0);
    // At equal times, operations begin (0) before others end (2). In between (1) are the events of
    // a client that ends one operation and begins the next. If several do, no order is right.
    let mut places: Vec<(Option<Nanos>, u8)> = Vec::new();
    let (mut latest, mut turning) = (BTreeMap::new(), BTreeMap::new());
    let (mut previous, mut has_ties) = (None, false);
    let (mut is_interleaved, mut spans_parts) = (false, false);
    for Draft { time, process, kind, .. } in &*drafts {
        // Each part may have events of the nemesis.
        let is_client = *process != Some(Process::Nemesis);
        let ends = *kind != EventType::Invoke && is_client;
        let last: Option<usize> = latest.insert(process, places.len()).filter(|_| is_client);
        // After a timeout, a client continues as a new process.
        let crash = places.len().checked_sub(1).filter(|at| drafts[*at].time == *time);
        let last = last.or(crash.filter(|at| is_client && !ends && is_timeout(&drafts[*at])));
        let before = last.and_then(|at| places[at].0);
        spans_parts |= last.is_some_and(|at| at < part_begin && part_begin <= places.len());
        is_interleaved |= ends && previous != Some(process);
        if time.is_none() || *time < before || is_interleaved && spans_parts {
            return false;
        }
        previous = Some(process);
        let turns = *kind == Invoke && *time == before;
        // A missing invocation will directly follow the previous event of its process.
        if let Some(at) = last.filter(|at| turns || ends && drafts[*at].kind != EventType::Invoke) {
            has_ties |= turning.insert(before, *process).is_some_and(|it| it != drafts[at].process);
            places[at].1 = 1;
        }
        places.push((*time, if ends { 2 } else { u8::from(turns) }));
    }
    for at in marks {
        drafts[at].f = UNTIMED.into();
    }
    let mut placed: Vec<_> = places.into_iter().zip(drafts.drain(..)).collect();
    placed.sort_by_key(|((time, rank), _)| (*time, if are_ordered { 0 } else { *rank }));
    drafts.extend(placed.into_iter().map(|(_, draft)| draft));
    notes.add("the order of the lines hides overlaps, so events were sorted by time");
    has_ties
}
