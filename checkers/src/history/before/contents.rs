//! What counters, texts, sets, queues, lists, logs and feeds held before a history began.

use super::Object;
use crate::counter::is_subset_sum;
use crate::final_phase::{is_final, key_text, node};
use crate::history::{ADDS, ASKS, Event, EventType, EventView, History, Nanos, OpIndex, OpView};
use crate::invariants::feed::feeds;
use crate::linearizable::{ModelKind, Returns, guess, returns, success};
use crate::value::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Returns the history without the counters whose first read is no sum of any of their adds, and
/// the result of such a read. Concurrent adds and stale reads hide what exactly they held.
pub(super) fn without_old_counters(history: &History) -> Option<(History, Value)> {
    let reads = || history.results_of_reads();
    let has_only_sets = reads().any(|it| it.as_items().is_some()) && !reads().any(Value::is_number);
    let fits =
        |op: OpView<'_>| matches!(op.verb(), "add" | "read") || op.outcome == EventType::Fail;
    if !history.ops().all(fits) || has_only_sets {
        return None;
    }
    let (counters, returns) = (history.by_key(), returns(history));
    let old = counters.groups().filter_map(|group| {
        let unexplained = |meaning: Returns| {
            let is_read = |op: &OpView<'_>| {
                op.verb() == "read"
                    || returns.get(op.f()).is_some_and(|it| [Returns::Sums, meaning].contains(it))
                        && op.output().and_then(Value::as_int).is_some()
            };
            let reads = group.ops().filter(is_read);
            let (end, read) = reads.filter_map(|op| Some((op.end()?, op.output()?))).min()?;
            let adds = || group.ops().filter(|op| op.verb() == "add");
            let amount = |add: OpView<'_>| {
                let sign = if add.f().starts_with("dec") { -1 } else { 1 };
                add.input().as_int().unwrap_or(1).saturating_mul(sign)
            };
            let amounts: Vec<i64> = adds().filter(|op| op.invoke.index < end).map(amount).collect();
            // A stock that is sold out shows the empty sum, too, but so does a replica that lags.
            let early =
                || adds().filter(|op| op.invoke.index < end && op.outcome != EventType::Fail);
            let mut sums = group.ops().filter(is_read).filter_map(|op| op.output()?.as_int());
            let is_replicated = |op: OpView<'_>| !node(&op).is_empty() || is_final(&op);
            let is_sold_out = *read == Value::Int(0)
                && early().any(|op| op.outcome == EventType::Ok)
                && early().all(|op| amount(op) < 0)
                && sums.all(|sum| sum >= 0)
                && (adds().all(|op| amount(op) < 0) || !group.ops().any(is_replicated));
            (is_sold_out || !is_subset_sum(read.as_int()?.into(), &amounts))
                .then_some((group.key, read))
        };
        // In a short history, the increments and the decrements may return only one or two sums.
        let results = group.ops().filter(|op| op.verb() == "add").filter_map(|op| op.output());
        let vary = results.filter_map(Value::as_int).collect::<BTreeSet<_>>().len() > 1;
        let has_sums = returns.values().any(|it| *it == Returns::Sums);
        unexplained(Returns::Sums)
            .or_else(|| unexplained(Returns::Constant).filter(|_| vary))
            .or_else(|| unexplained(Returns::Bits).filter(|_| has_sums))
    });
    let old: BTreeMap<_, _> = old.collect();
    let value = (*old.values().next()?).clone();
    Some((history.part(|op| !old.contains_key(&op.key()), |_| true), value))
}

/// Returns the history without the feeds that had events before it, and the last position of such
/// an event: one that nobody appended, or that a reader had passed, before all appended events.
pub(super) fn without_old_feeds(history: &History) -> Option<(History, Value)> {
    let appends = history.ops().filter(|op| op.verb() == "append");
    let appended: BTreeSet<_> =
        appends.filter_map(|op| Some((op.key(), op.input().get("event")?.as_int()?))).collect();
    let feeds = feeds(history).ok()?;
    let old = feeds.iter().filter_map(|feed| {
        let new = feed.sightings.iter().find(|seen| appended.contains(&(feed.key, seen.event)));
        let is_first = |op| feed.appends.first().is_none_or(|it| OpView::precedes(op, &it.op));
        let is_unread = feed.polls.iter().all(|poll| poll.after > 0 || poll.last == 0);
        let views = feed.views.iter().filter(|it| is_unread && it.sum != 0 && is_first(&it.op));
        let views = views.filter(|it| it.position > 1 || !appended.contains(&(feed.key, it.sum)));
        let passed = feed.polls.iter().map(|poll| poll.after).chain(views.map(|it| it.position));
        let positions = feed.sightings.iter().map(|seen| seen.position).chain(passed);
        let before = 1..new.map_or(i64::MAX, |seen| seen.position);
        Some((feed.key, positions.filter(|position| before.contains(position)).max()?))
    });
    let old: BTreeMap<_, _> = old.collect();
    let position = Value::Int(*old.values().next()?);
    Some((history.part(|op| !old.contains_key(&op.key()), |_| true), position))
}

/// Returns what a first read of each text shows before the pieces, if nobody had written it yet.
pub(super) fn old_texts(history: &History) -> Vec<(Object<'_>, Value)> {
    let mut done = history.ops().filter(|op| op.outcome != EventType::Fail);
    if !done.all(|op| matches!(op.verb(), "append" | "read" | "write")) {
        return Vec::new();
    }
    let texts = history.by_key();
    let old = texts.groups().filter_map(|group| {
        let reads = group.ops().filter(|op| op.verb() == "read" && op.outcome == EventType::Ok);
        let first = reads.clone().min_by_key(OpView::end)?;
        let text = reads.take_while(|read| !first.precedes(read)).find_map(|read| {
            let mut rest = read.output()?.as_str()?;
            let mut begun = group.ops().take_while(|op| !read.precedes(op));
            let appends = begun.clone().filter(|op| op.verb() == "append");
            let mut pieces: Vec<&str> = appends.filter_map(|op| op.input().as_str()).collect();
            while let Some(at) = pieces.iter().rposition(|piece| rest.ends_with(*piece)) {
                rest = rest.strip_suffix(pieces.remove(at))?;
            }
            let is_new = begun.any(|op| op.verb() != "read" && op.input().as_str() == Some(rest));
            (!is_new && !rest.is_empty()).then_some(Value::str(rest))
        })?;
        Some(((history.op(first.position).key(), None), text))
    });
    old.collect()
}

/// The operations of a set that concern one element.
const OF_MEMBERS: [&str; 5] = ["add", "contains", "delete", "insert", "remove"];

/// Returns the history of sets without reads after a concurrent add and remove of each element that
/// its first operations found, and one such element. Each may then have been present or not.
pub(super) fn with_open_members(history: &History) -> Option<(History, Value)> {
    let adds = |f: &str| matches!(f, "add" | "insert");
    let increments = |op: OpView<'_>| op.verb() == "add" && *op.input() == Value::Int(1);
    let may_count =
        || history.ops().all(increments) || guess(history).contains(&ModelKind::Counter);
    if !history.ops().all(|op| OF_MEMBERS.contains(&op.verb())) || may_count() {
        return None;
    }
    let finds = |op: &OpView<'_>| {
        let yes = !adds(op.verb());
        success(op) == Some(yes) || op.output() == Some(&Value::Int(i64::from(yes)))
    };
    let mut ops: Vec<_> = history.ops().filter(|op| op.outcome != EventType::Fail).collect();
    ops.sort_by_key(|op| (op.key(), op.input()));
    let elements = ops.chunk_by(|a, b| a.key() == b.key() && a.input() == b.input());
    let found = elements.filter_map(|ops| {
        let end = ops.iter().filter_map(|op| Some(op.output().and(op.complete)?.index)).min()?;
        let first = &ops[..ops.partition_point(|op| op.invoke.index < end)];
        let may_be_new = first.iter().any(|op| adds(op.verb()) && !finds(op));
        first.iter().any(finds).then_some((may_be_new, ops[0].key(), ops[0].input()))
    });
    let found: Vec<_> = found.collect();
    let example = Value::list([found.iter().min()?.2.clone()]);
    let changes = found.iter().flat_map(|element| [("add", *element), ("remove", *element)]);
    let mut events = Vec::new();
    for ((f, (_, key, item)), process) in changes.zip(history.unused_processes()) {
        let invoke = Event::new(process, EventType::Invoke, f.into(), item.clone());
        let invoke = Event { key: key.cloned(), ..invoke };
        // A result would hide that other results are statuses.
        events.extend([invoke.clone(), Event { value: Value::Null, ..super::completion(invoke) }]);
    }
    events.sort_by_key(|event| event.kind);
    events.extend(history.events().iter().map(EventView::to_event));
    Some((history.with_events(events.into_iter()), example))
}

/// The operations of a set, a queue, a list or a log.
#[derive(Default)]
struct Collection<'a> {
    object: Object<'a>,
    /// The items that anybody tried to add, each with the beginning of its first add.
    added: BTreeMap<&'a Value, OpIndex>,
    reads: Vec<(OpView<'a>, Vec<&'a Value>)>,
    /// The message of a log with the lowest known offset.
    oldest: Option<(i64, &'a Value)>,
    /// The known offsets of each value of a log.
    offsets: BTreeMap<&'a Value, BTreeSet<i64>>,
}

/// Collections by key, and by the name of the log, which JSON may have turned into a string.
type Collections<'a> = BTreeMap<(Option<&'a Value>, Option<String>), Collection<'a>>;

impl<'a> Collection<'a> {
    fn of<'c>(all: &'c mut Collections<'a>, object: Object<'a>) -> &'c mut Collection<'a> {
        let new = || Collection { object, ..Collection::default() };
        all.entry((object.0, object.1.map(key_text))).or_insert_with(new)
    }

    /// Returns the items that nobody added, unless the first reads should have shown some of them.
    /// A set with removes or a list with writes `reuses` its items, so one that was seen before its
    /// add counts too. So does one that an earlier add found. Only the first read of a list may
    /// repeat items.
    fn old_items(&mut self, [reuses, is_list, is_excerpt]: [bool; 3]) -> Vec<&'a Value> {
        for (op, items) in self.reads.iter().filter(|(op, _)| reuses || op.verb() == "add") {
            for item in items {
                if self.added.get(*item).copied() > op.end() {
                    self.added.remove(*item);
                }
            }
        }
        // At each node, the first end of a read.
        let mut ends: BTreeMap<&str, OpIndex> = BTreeMap::new();
        for (op, _) in self.reads.iter().filter(|(op, _)| !OF_MEMBERS.contains(&op.verb())) {
            let Some(end) = op.complete else { continue };
            let first = ends.entry(node(op)).or_insert(end.index);
            *first = end.index.min(*first);
        }
        // The first item is the example of what reads returned.
        self.reads.sort_by_key(|(op, _)| OF_MEMBERS.contains(&op.verb()));
        let is_old = |item: &&Value| !self.added.contains_key(*item);
        let shows_old = |(op, items): &(OpView<'_>, Vec<&Value>)| {
            let is_first = ends.get(node(op)).is_none_or(|end| op.invoke.index < *end);
            match op.verb() {
                _ if self.object.1.is_some() => is_first && items.first().is_some_and(is_old),
                "read" | "dequeue" | "drain" => is_first && items.iter().any(is_old),
                _ => items.iter().any(is_old),
            }
        };
        let began_filled =
            self.oldest.is_some_and(|(_, item)| is_old(&item)) || self.reads.iter().any(shows_old);
        let first = self.reads.first().filter(|_| is_list).into_iter().flat_map(|(_, items)| items);
        let mut old: Vec<&Value> = first.copied().take_while(is_old).collect();
        let mut seen: BTreeSet<&Value> = old.iter().copied().collect();
        // In a list, an item behind a new one cannot be old.
        let may_be_old = |item: &&Value| !is_list || is_old(item);
        let items = self.reads.iter().flat_map(|it| it.1.iter().copied().take_while(may_be_old));
        old.extend(items.filter(|item| began_filled && is_old(item) && seen.insert(*item)));
        // A copy after a new message is not old, unless a send from before an excerpt made it.
        let new = self.added.keys().filter_map(|item| self.offsets.get(item)?.first());
        let end = new.min().filter(|_| !is_excerpt).map_or(i64::MAX, |offset| *offset);
        let copies = |item| self.offsets.get(item).map_or(1, |at| at.range(..end).count().max(1));
        old.into_iter().flat_map(|item| std::iter::repeat_n(item, copies(item))).collect()
    }

    /// Notes a message of a log as `[offset,value]`, and returns its value.
    fn place(&mut self, message: &'a Value) -> Option<&'a Value> {
        let [offset, value] = message.as_list()? else { return None };
        let placed = offset.as_int().filter(|it| *it >= 0).map(|offset| (offset, value));
        self.oldest = self.oldest.into_iter().chain(placed).min();
        self.offsets.entry(value).or_default().extend(placed.map(|(offset, _)| offset));
        Some(value)
    }
}

/// Returns the history after adds of the items that were there at first, and some of these.
pub(super) fn with_old_items(history: &History) -> Option<(History, Value)> {
    let (mut all, is_log) = (Collections::new(), crate::invariants::is_log(history));
    let verbs = history.verbs();
    let mut shown = BTreeSet::new();
    if history.ops().any(|op| op.verb() == "add" && success(&op) == Some(false)) {
        let mut keys = BTreeSet::new();
        let reads = history.ops().filter(|op| op.verb() == "read" && op.output().is_some());
        for op in reads.filter(|op| keys.insert(op.key())) {
            let items = op.output().and_then(Value::as_items).unwrap_or_default();
            shown.extend(items.iter().map(|item| (op.key(), item)));
        }
    }
    for op in history.ops() {
        if is_log { collect_steps(op, &mut all) } else { collect(op, &verbs, &shown, &mut all) }?;
    }
    let names = || history.ops().map(|op| op.verb());
    let usual = if names().any(|f| matches!(f, "dequeue" | "drain")) { "enqueue" } else { "add" };
    let f = if is_log { "send" } else { names().find(|f| ADDS.contains(f)).unwrap_or(usual) };
    let mut unused = history.unused_processes();
    let first = history.ops().next()?.invoke;
    let first = Event { time: Nanos(0), f: f.into(), extra: None, ..first.to_event() };
    let (mut events, mut example) = (Vec::new(), None);
    let is_list = !is_log && verbs.contains("append");
    let reuses = verbs.contains("remove") || is_list && verbs.contains("write");
    let rules = [reuses, is_list, is_log && history.is_excerpt()];
    for collection in all.values_mut() {
        let ((key, log), items) = (collection.object, collection.old_items(rules));
        for (&item, process) in items.iter().zip(&mut unused) {
            example.get_or_insert_with(|| Value::list([item.clone()]));
            let value = match log {
                Some(log) => Value::list([Value::list([Value::str(f), log.clone(), item.clone()])]),
                None => item.clone(),
            };
            events.push(Event { process, key: key.cloned(), value, ..first.clone() });
        }
    }
    // Only a list shows the order of its items.
    example.map(|example| (history.after_invocations(events, f == "append"), example))
}

/// Notes what an operation added or saw. Returns `None` if it is not one of a collection.
fn collect<'a>(
    op: OpView<'a>,
    verbs: &BTreeSet<&str>,
    shown: &BTreeSet<(Option<&Value>, &Value)>,
    all: &mut Collections<'a>,
) -> Option<()> {
    let collection = Collection::of(all, (op.key(), None));
    // Only the checker of queues with a drain uses the results of operations that timed out.
    let is_partial = op.outcome == EventType::Info
        && matches!(op.verb(), "dequeue" | "drain")
        && (verbs.contains("drain") || op.complete.is_some_and(|end| end.value().is_number()));
    let completion = op.complete.filter(|_| op.outcome == EventType::Ok || is_partial);
    let result = completion.map_or(&Value::Null, |event| event.value());
    let answer = result.as_list().and_then(<[Value]>::last).unwrap_or(result);
    let answered = |yes| result != op.input() && *answer == Value::Bool(yes);
    let items = match op.verb() {
        // A bounded collection may have refused the item. If it had it, the first read shows that.
        "add" if answered(false) && shown.contains(&(op.key(), op.input())) => vec![op.input()],
        "add" if answered(false) && verbs.contains("read") => return Some(()),
        "add" if answered(false) && !ASKS.iter().any(|f| verbs.contains(f)) => vec![op.input()],
        "contains" | "remove" if answered(true) => vec![op.input()],
        "contains" | "remove" | "redrive" => return Some(()),
        "read" | "drain" => result.as_items().unwrap_or_default().iter().collect(),
        // A consumer that is still connecting finds nothing.
        "dequeue" if result.is_null() && verbs.contains("drain") => return Some(()),
        "dequeue" | "pop" | "poll" | "peek" => {
            Vec::from_iter((!result.is_null()).then_some(result))
        }
        "write" if verbs.contains("append") => {
            for item in op.input().as_items().unwrap_or_default() {
                collection.added.entry(item).or_insert(op.invoke.index);
            }
            return Some(());
        }
        f => {
            collection.added.entry(op.input()).or_insert(op.invoke.index);
            return ADDS.contains(&f).then_some(());
        }
    };
    if op.outcome == EventType::Ok || !items.is_empty() {
        collection.reads.push((op, items));
    }
    Some(())
}

/// Notes the messages that an operation sent and polled. Returns `None` if a poll is malformed.
fn collect_steps<'a>(op: OpView<'a>, all: &mut Collections<'a>) -> Option<()> {
    let steps = |event: EventView<'a>| {
        event.value().as_list().unwrap_or_default().iter().filter_map(Value::as_list)
    };
    let is_late = op.outcome == EventType::Fail && steps(op.invoke).next().is_none();
    for step in steps(op.complete.filter(|_| is_late).unwrap_or(op.invoke)) {
        if let [_, log, message] = step {
            Collection::of(all, (None, Some(log))).added.entry(message).or_insert(op.invoke.index);
        }
    }
    for step in op.complete.into_iter().flat_map(steps) {
        // The offset of a send that did not succeed may be a placeholder.
        if let ([_, log, message], EventType::Ok) = (step, op.outcome) {
            Collection::of(all, (None, Some(log))).place(message);
        }
        let polled = step.get(1).and_then(Value::as_map).unwrap_or_default();
        for (log, messages) in polled {
            let log = Collection::of(all, (None, Some(log)));
            let messages = messages.as_list().unwrap_or_default().iter().map(|it| log.place(it));
            let messages: Vec<&Value> = messages.collect::<Option<_>>()?;
            if !messages.is_empty() {
                log.reads.push((op, messages));
            }
        }
    }
    Some(())
}
