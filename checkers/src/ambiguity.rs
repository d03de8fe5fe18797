//! Recognizes keys, arguments and results that may not mean what the checkers assume.

use crate::final_phase::{key_text, of_key};
use crate::findings::missing_argument;
use crate::history::{
    ADDS, ASKS, EventType, EventView, FROM_START, History, INHERITED, OpIndex, OpView, TAKES,
};
use crate::invariants::{encoded_change, feed, is_log, polled_values};
use crate::transactions::{is_transactional, request};
use crate::value::Value;
use crate::verdict::Anomaly;
use crate::{linearizable, recovery};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::slice::from_ref;

const TUPLES: &str = "The values look like pairs [key,value], but were checked as those of one \
                      object. Record each key in the field `key`";
const KEYS: &str = "Reads or takes have arguments, but no operation has a key, so all were checked \
                    as those of one object. Record each key in the field `key`";
const OBJECTS: &str = "Results have Java objects or shortened lists, whose text `#object[...]`, \
                       `#<...>` or `...` does not show which are equal. Record their contents as \
                       plain values";
/// The most separators of a result, from its end, before which an appended text is looked for.
const ENDS_MAX: usize = 256;
const SELECTS: [&str; 3] = ["contains", "delete", "remove"];
/// The names of operations that usually have a value, besides [`ADDS`] and [`ASKS`]. These are not
/// verbs, because `inc` and `delete` need no value, unlike `add` and `write`.
const WITH_VALUES: &str = "contains deq echo enq get offer put r remove set take w write";
const ALIKE: &str = "Record both alike";
const BATCHES: &str = "A list may be a batch. Record each item as an operation with an invocation";
/// The reason for [`History::without_open_clears`].
pub const CLEARS: &str = "A transaction without a result writes null, and the history may be right \
                          if that found nothing to delete, and so conflicted with no other write";
const CREATED: &str = "Each watch begins with a message without changes, and the history may be \
                       right if that only confirms the watch. Leave out etcd's `created` response";

/// Returns why the operations may mean something else. Some checks `need_no_arguments`.
pub fn unclear(history: &History, need_no_arguments: bool) -> Option<String> {
    let has_objects = || history.ops().filter_map(|op| op.output()).any(Value::is_opaque);
    // Registers and lists check their successful writes. A counter may return `true` for a step.
    let may_store = |op: OpView<'_>| {
        op.output().is_none_or(|it| op.verb() != "write" && !matches!(it, Value::Bool(_)))
    };
    missing_argument(history, may_store)
        .filter(|_| !need_no_arguments)
        .or_else(|| late_init(history))
        .or_else(|| may_have_tuples(history).then(|| TUPLES.to_owned()))
        .or_else(|| may_name_keys(history).then(|| KEYS.to_owned()))
        .or_else(|| wrapped_values(history))
        .or_else(|| encoded_change(history))
        .or_else(|| may_have_batches(history).then(|| BATCHES.to_owned()))
        .or_else(|| has_objects().then(|| OBJECTS.to_owned()))
}

/// Returns advice if other fields seem to take the place of `value`, or of a missing `key`.
pub fn misnamed_field(history: &History) -> Option<String> {
    history.may_have_fields().then_some(())?;
    let mut names = history.ops().filter(|op| op.key().is_none()).flat_map(fields);
    if let Some(name) = names.find(|it| matches!(*it, "k" | "K" | "Key" | "KEY")) {
        return Some(format!(
            "An operation has no `key`, but a field `{name}`. Rename it if that is the key"
        ));
    }
    let has_value = |op: &OpView<'_>| {
        let value = if ASKS.contains(&op.verb()) { op.output() } else { Some(op.input()) };
        value.is_some_and(|it| !it.is_null())
    };
    // A field that also occurs beside values, such as a host or a latency, is none itself.
    let beside: LazyCell<BTreeSet<_>, _> =
        LazyCell::new(|| history.ops().filter(has_value).flat_map(fields).collect());
    let mut names = (!history.is_run()).then(|| history.names())?;
    // The holder of a lock may write without a value, if nobody reads one.
    if names.contains("acquire") && !history.ops().any(|op| op.verb() == "read" && has_value(&op)) {
        names.remove("write");
    }
    let needs_value = ADDS.into_iter().chain(ASKS).chain(WITH_VALUES.split(' '));
    needs_value.filter(|f| names.contains(f)).find_map(|f| {
        let own = || history.ops().filter(|op| op.f().as_str() == f);
        own().all(|op| !has_value(&op)).then_some(())?;
        let name = own().flat_map(fields).find(|it| !beside.contains(it))?;
        Some(format!(
            "No `{f}` has a `value`. If its field `{name}` is that, rename it; otherwise remove \
             the field"
        ))
    })
}

/// Returns the names of the foreign fields in the invocation and the result of an operation.
fn fields(op: OpView<'_>) -> impl Iterator<Item = &str> {
    let events = op.complete.filter(|_| op.outcome == EventType::Ok).into_iter().chain([op.invoke]);
    let is_own = |name: &str| {
        INHERITED.contains(&name)
            || name.starts_with("original-")
            || matches!(name, "final?" | FROM_START | "synthetic")
    };
    events.flat_map(EventView::extra).map(|it| it.0.as_str()).filter(move |it| !is_own(it))
}

const ROWS: &str = "Changes returned rows with one item, and the history may be right if these are \
                    statuses. Record a refusal as `fail`, and a result without its row";

/// Returns the histories in which some results mean something else, each with the reason.
pub fn other_results(history: &History) -> Vec<(History, String)> {
    let refused = history.with_refused_adds().into_iter().chain(history.with_refusals_open());
    let refused = refused.map(|(reading, op)| {
        let (f, index, result) = (op.f(), op.invoke.index, op.output().unwrap_or(op.input()));
        let why = format!(
            "The {f} at index {index} returned {result}, and the history may be right if such \
             results mean a refusal. Record a refusal as `fail`"
        );
        (reading, why)
    });
    let deleted = |it: &History| {
        it.with_default_as_null().map(|(reading, default)| (reading, missing_key(it, &default)))
    };
    let mut results: Vec<_> = refused.collect();
    let open = |(it, why): &(History, String)| Some((it.with_refusals_open()?.0, why.clone()));
    results.extend(results.iter().filter_map(open).collect::<Vec<_>>());
    let all_deleted = [history].into_iter().chain(results.iter().map(|it| &it.0));
    results.extend(all_deleted.filter_map(deleted).collect::<Vec<_>>());
    results.extend(history.without_confirmations().map(|it| (it, CREATED.to_owned())));
    if let Some(plain) = history.without_rows() {
        // Without rows, a missing one no longer looks like a refusal.
        let both = results.iter().filter_map(|it| Some((it.0.without_rows()?, it.1.clone())));
        let others = Vec::from_iter(both.chain(other_results(&plain)));
        results.extend([(plain, ROWS.to_owned())].into_iter().chain(others));
    }
    results
}

/// Returns the advice for one of the [`History::default_values`].
pub fn missing_key(history: &History, default: &str) -> String {
    let (meaning, advice) = if history.reads_null() {
        ("is read as null", format!("Record a read of it as {default}"))
    } else {
        ("means a missing key", "Record a missing key as null".to_owned())
    };
    format!("The history may be right if {default} {meaning}. {advice}")
}

/// Returns the name, key and value of each step in the `value` of a transaction. Any other
/// operation is a single step without a key.
pub fn accesses<'a>(
    op: &OpView<'a>,
    value: &'a Value,
) -> impl Iterator<Item = (&'a str, Option<&'a Value>, &'a Value)> + use<'a> {
    let step = |step: &'a Value| match step.as_list()? {
        [f, key, value] => Some((f.as_str()?, Some(key), value)),
        _ => None,
    };
    let is_step = |(f, ..): &(&str, _, _)| {
        matches!(*f, "r" | "w" | "read" | "write" | "append" | "insert" | "send")
    };
    let steps = value.as_list().unwrap_or_default().iter().filter_map(step).filter(is_step);
    let whole = steps.clone().next().is_none().then_some((op.verb(), None, value));
    steps.chain(whole)
}

/// Returns what an operation read or took, unless it is a poll.
fn found(op: OpView<'_>) -> impl Iterator<Item = &Value> {
    let result = op.output().unwrap_or(&Value::Null);
    let reads = accesses(&op, result).filter(|it| it.0 == "r" || ASKS.contains(&it.0));
    reads.filter(|it| it.0 != "poll").map(|it| it.2)
}

/// Returns the words and numbers in the text of a value.
fn words(value: &Value) -> Vec<String> {
    let text = key_text(value);
    let words = text.split(|it: char| !it.is_alphanumeric() && !"-._".contains(it));
    words.filter(|it| !it.is_empty()).map(str::to_owned).collect()
}

/// Returns the [`words`] of a document, whose fields may come back in any order.
fn sorted_words(value: &Value) -> Vec<String> {
    let mut words = words(value);
    words.sort_unstable();
    words
}

/// Checks whether a value is a map, or its text.
fn is_document(value: &Value) -> bool {
    value.as_map().is_some() || value.as_str().is_some_and(|it| it.starts_with("{\""))
}

/// Checks whether there are `words`, and `all` has each of them as often. Both are sorted.
fn is_within(words: &[String], all: &[String]) -> bool {
    let mut rest = all.iter();
    !words.is_empty() && words.iter().all(|word| rest.any(|it| it == word))
}

/// Names a result that wraps a stored value as drivers do, such as `{"v":1}` or `"b'1'"`. That
/// needs a second such result, and no value that was found as it was stored. For appended texts,
/// one is enough unless two were found in a row: the database may put separators between them.
fn wrapped_values(history: &History) -> Option<String> {
    let steps = || history.ops().flat_map(|op| accesses(&op, request(&op)));
    let is_store = |f| ADDS.contains(&f) || matches!(f, "w" | "write" | "send");
    let stores = steps().filter(|it| is_store(it.0)).map(|it| it.2);
    let swaps = history.ops().filter(|op| op.verb() == "cas").map(|op| op.written());
    let is_blank = |it: &Value| it.is_null() || it.is_empty_collection() || it.as_str() == Some("");
    let stored: BTreeSet<_> = stores.chain(swaps).filter(|it| !is_blank(it)).collect();
    // A step reads one value, unless it reads a list that steps append to.
    let reads_values = steps().any(|(f, key, _)| f == "r" || f == "read" && key.is_some())
        && steps().all(|it| it.0 != "append");
    let may_list = !history.names().contains("cas") && !is_log(history) && !reads_values;
    let (mut items, has_appends) = (BTreeSet::<&Value>::new(), history.names().contains("append"));
    let has_texts = has_appends && stored.iter().any(|it| it.as_str().is_some());
    let pieces = stored.iter().copied().chain([history.initial()]).filter(|_| has_texts);
    let strip = linearizable::strip_any(pieces);
    for result in history.ops().flat_map(found).chain(polled_values(history)) {
        let own = result.as_items().filter(|_| may_list).unwrap_or(from_ref(result));
        // An appended keyword is read as a string.
        let is_stored = own.iter().chain([result]).any(|it| stored.contains(it))
            || result.as_str().and_then(&strip) == Some("");
        let is_piece = has_appends && matches!(own, [one] if one.as_str().is_some());
        if is_stored && !is_piece || result.as_str().and_then(&strip).and_then(&strip).is_some() {
            return None;
        }
        // A number and its text are different values, and a note says so.
        let is_numeral = |text: &str| !has_texts && text.parse::<f64>().is_ok();
        let is_plain = |it: &Value| it.is_number() || it.as_str().is_some_and(is_numeral);
        items.extend(own.iter().filter(|it| !is_stored && !is_blank(it) && !is_plain(it)));
    }
    let is_bit = |it: &Value| matches!(&*key_text(it), "0" | "1" | "t" | "f" | "True" | "False");
    let has_booleans = !stored.is_empty() && stored.iter().all(|it| matches!(it, Value::Bool(_)));
    let results = history.ops().flat_map(found).chain(polled_values(history));
    if has_booleans && results.flat_map(|it| parts(it, false)).any(is_bit) {
        return Some(format!("Booleans were stored, but numbers or texts were read. {ALIKE}"));
    }
    let initial: BTreeSet<_> = history.initial_items().collect();
    items.retain(|it| *it != history.initial() && !initial.contains(it));
    // A driver wraps all results, so a sample is enough.
    let sample = items.iter().step_by(items.len().checked_sub(1)? / 20 + 1);
    let is_alike =
        |it: &&&Value| !is_blank(it) && stored.first().is_some_and(|one| one.kind() == it.kind());
    let stored: BTreeMap<_, _> =
        initial.iter().filter(is_alike).chain(&stored).map(|it| (words(it), *it)).collect();
    let documents = Vec::from_iter(
        stored.values().filter(|it| is_document(it)).map(|it| (sorted_words(it), it)),
    );
    let lengths: BTreeSet<usize> = stored.keys().map(Vec::len).filter(|it| *it > 0).collect();
    let mut wrapped = sample.filter_map(|&item| {
        let (all, text) = (words(item), key_text(item) + " ");
        let word = lengths.iter().flat_map(|it| all.windows(*it)).find_map(|it| stored.get(it));
        let word = word.or_else(|| {
            let all = sorted_words(item);
            documents.iter().find(|it| is_within(&it.0, &all)).map(|it| it.1)
        });
        let piece = |(end, _)| Some(Value::str(&text[strip(text.get(..end)?)?.len()..end]));
        let mut ends = text.rmatch_indices(|it: char| !it.is_alphanumeric()).take(ENDS_MAX);
        Some((item, word.copied().cloned().or_else(|| ends.find_map(piece))?))
    });
    let (item, value) = wrapped.nth(usize::from(!has_texts))?;
    if item.to_string() == value.to_string() {
        return Some(format!(
            "{item} was stored and read with different types, such as keyword and string. {ALIKE}"
        ));
    }
    let joined = format!("contains {value}. Record each append with its separator");
    let why = if has_texts { joined } else { format!("may mean {value}") };
    let advice = "Decode texts, and record the values of the rows";
    Some(format!("Nobody stored {item}, but it {why}. {advice}"))
}

/// Checks whether an item of a list in an argument occurs by itself, and no such list was found.
fn may_have_batches(history: &History) -> bool {
    let arguments = |verbs: &'static [&str]| {
        let steps = history.ops().flat_map(|op| accesses(&op, request(&op)));
        // The value of a row may be a list.
        let steps =
            steps.filter(|(f, key, _)| verbs.contains(f) && (*f != "insert" || key.is_none()));
        steps.map(|it| it.2)
    };
    let is_split = |verbs, found: &mut dyn Iterator<Item = &Value>| {
        let lists: BTreeSet<_> = arguments(verbs).filter_map(Value::as_items).collect();
        let found: BTreeSet<_> = found.take_while(|_| !lists.is_empty()).collect();
        let items: BTreeSet<_> = lists.iter().copied().flatten().collect();
        let mut given =
            arguments(&ADDS).chain(arguments(&SELECTS)).take_while(|_| !items.is_empty());
        !found.iter().filter_map(|it| it.as_items()).any(|list| lists.contains(list))
            && (found.iter().any(|it| items.contains(*it)) || given.any(|it| items.contains(it)))
    };
    let results = history.ops().filter_map(|op| match (op.verb(), op.output()?) {
        ("read" | "drain", result) => result.as_items(),
        (f, result) => (ASKS.contains(&f) && !result.is_null()).then_some(from_ref(result)),
    });
    let lists = || history.ops().filter(|op| !ASKS.contains(&op.verb())).flat_map(found);
    let results = || results.clone().chain(lists().filter_map(Value::as_items)).flatten();
    // Writes of single values with reads of lists are rows.
    let written: BTreeSet<_> = arguments(&["write"]).collect();
    let rows = history.ops().flat_map(found).filter(|it| !written.contains(it));
    is_split(&ADDS, &mut results())
        || is_split(&SELECTS, &mut results())
        || written.iter().any(|it| !it.is_null() && it.as_items().is_none())
            && is_split(&["write"], &mut rows.filter_map(Value::as_items).flatten())
        || is_split(&["send"], &mut polled_values(history))
}

/// Checks whether reads and updates have their keys in their values, as in `jepsen.independent`.
/// Readers split such tuples only in Jepsen's formats, and only if the file has invocations.
fn may_have_tuples(history: &History) -> bool {
    let has_transactions = is_transactional(history);
    let is_key = |key: &Value| key.as_items().is_none() || !has_transactions;
    let is_pair = |value: &Value| matches!(value.as_list(), Some([key, _]) if is_key(key));
    let is_read = |op: OpView<'_>| matches!(op.verb(), "read" | "dequeue" | "pop" | "peek");
    let has_tuple = |op: OpView<'_>| {
        let lacks_input = is_read(op) && op.lacks_invocation();
        let fits = if lacks_input { op.output().is_none_or(is_pair) } else { is_pair(op.input()) };
        fits && op.key().is_none()
    };
    // Other reads may ask for all keys at once.
    let names_key = |op: OpView<'_>| is_read(op) && !op.lacks_invocation() && has_tuple(op);
    let fits = history.ops().all(has_tuple)
        || history.ops().any(names_key) && history.ops().all(|op| is_read(op) || has_tuple(op));
    let has_swap = |op: OpView<'_>| {
        let is_nested = |key: &Value, both| !key.is_null() && !is_pair(key) && is_pair(both);
        op.verb() == "cas"
            && matches!(op.input().as_list(), Some([key, both]) if is_nested(key, both))
    };
    let needs_key = |op: OpView<'_>| is_read(op) || has_swap(op) || op.verb() == "acquire";
    fits && history.ops().any(needs_key) && !history.ops().all(is_read)
}

/// Checks whether the keys may be in the arguments in another form: each change has a list or a
/// map, and some reads have an argument that is not their result.
fn may_name_keys(history: &History) -> bool {
    let is_read = |op: &OpView<'_>| ASKS.contains(&op.verb());
    let has_room = |op: OpView<'_>| {
        matches!(op.input(), Value::List(_) | Value::Map(_))
            && (ADDS.contains(&op.verb()) || matches!(op.verb(), "write" | "cas" | "remove"))
    };
    if !history.ops().all(|op| op.key().is_none() && (is_read(&op) || has_room(op))) {
        return false;
    }
    let reads = history.ops().filter(is_read).filter_map(|op| Some((op.input(), op.output()?)));
    let asks: Vec<_> =
        reads.filter(|(input, result)| !input.is_null() && input != result).collect();
    !asks.is_empty()
        && may_select(history, &asks)
        && !is_transactional(history)
        && !feed::is_feed(history)
}

/// Returns the texts and numbers in a value, and optionally the `names` of its fields.
fn parts(value: &Value, names: bool) -> BTreeSet<&Value> {
    let fields = value.as_map().unwrap_or_default().iter();
    let fields = fields.flat_map(|(name, field)| names.then_some(name).into_iter().chain([field]));
    let inner = value.as_items().unwrap_or_default().iter().chain(fields);
    let own = Some(value).filter(|it| it.as_str().is_some() || it.is_number());
    inner.flat_map(|it| parts(it, names)).chain(own).collect()
}

/// Checks whether the arguments of reads, given with their results, may select among the stored
/// items. If other reads of a register have none, they must share a part with a value. A constant
/// argument in a collection must tell items apart, and the reads must have left out some item.
fn may_select(history: &History, asks: &[(&Value, &Value)]) -> bool {
    let stores = history.ops().filter(|op| ADDS.contains(&op.verb()) || op.verb() == "write");
    let items: BTreeSet<&Value> = stores.map(|op| op.input()).collect();
    let mut counts: BTreeMap<&Value, usize> = BTreeMap::new();
    for part in items.iter().flat_map(|item| parts(item, true)) {
        *counts.entry(part).or_default() += 1;
    }
    let is_shared =
        |ask: &(&Value, _)| parts(ask.0, false).iter().any(|it| counts.contains_key(it));
    let is_plain = |op: OpView<'_>| ASKS.contains(&op.verb()) && op.input().is_null();
    if history.ops().any(|op| op.verb() == "write") {
        return !history.ops().any(is_plain) || asks.iter().any(is_shared);
    } else if items.is_empty() || asks.iter().any(|ask| ask.0 != asks[0].0) {
        return !items.is_empty();
    }
    let results = asks.iter().map(|ask| ask.1).filter(|result| !result.is_null());
    let returned: BTreeSet<&Value> = results
        .flat_map(|result| {
            let list = result.as_items().filter(|_| !items.contains(result));
            list.unwrap_or(from_ref(result))
        })
        .collect();
    let has_pieces = !returned.is_subset(&items);
    let selects = |key: &Value| match counts.get(key) {
        Some(count) => has_pieces || *count < items.len(),
        None => key.as_str().is_some(), // A pattern, or a key that nobody wrote.
    };
    !items.is_subset(&returned) && parts(asks[0].0, false).into_iter().any(selects)
}

/// Names an `init` of rows that did not precede all transactions of its database.
fn late_init(history: &History) -> Option<String> {
    let mut first = BTreeMap::new();
    for op in history.ops().filter(|op| op.verb() != "init") {
        let (_, time) = first.entry(op.key()).or_insert((op, i128::MAX));
        *time = op.invoke.recorded_time().min(*time);
    }
    let lists_rows = |value: &Value| value.as_map().is_some_and(|rows| !rows.is_empty());
    let has_rows = |op: &OpView<'_>| {
        op.verb() == "init"
            && op.output().is_some_and(|it| lists_rows(it) || lists_rows(op.input()))
    };
    let is_late = |op: &OpView<'_>| {
        let overlaps = |time| op.complete.is_some_and(|it| history.may_end_after(it, time));
        first.get(&op.key()).is_some_and(|(txn, time)| !op.precedes(txn) || overlaps(*time))
    };
    let op = history.ops().filter(has_rows).find(is_late).filter(|_| history.has_real_time())?;
    Some(format!(
        "The init at index {} ended after a transaction had begun, so its rows may not have \
         existed at the start. Let all transactions wait for it",
        op.invoke.index
    ))
}

/// Checks whether an operation has a list of keys.
pub fn names_keys(op: &OpView<'_>) -> bool {
    op.key().and_then(Value::as_list).is_some()
}

/// Returns all keys. If a write has a value for each of its keys, as in `MSET`, the items that
/// several lists share count too. Otherwise they are parts of composite keys, such as tables.
fn used_keys(history: &History) -> BTreeSet<&Value> {
    let is_batch = |op: OpView<'_>| match (op.key().and_then(Value::as_list), op.input()) {
        (Some(keys), Value::List(values)) => keys.len() == values.len(),
        (Some(keys), Value::Map(fields)) => fields.iter().any(|it| keys.contains(&it.0)),
        _ => false,
    };
    let has_batches = history.ops().filter(|op| op.verb() == "write").any(is_batch);
    let keys: BTreeSet<_> = history.ops().filter_map(|op| op.key()).collect();
    let items = keys.iter().copied().filter_map(Value::as_list).flatten();
    let mut seen = BTreeSet::new();
    items.filter(|it| has_batches && !seen.insert(*it)).chain(keys.iter().copied()).collect()
}

/// Returns a function that describes an operation on another key that may have caused an anomaly.
pub fn change_of_other_keys(history: &History) -> impl Fn(&Anomaly) -> Option<String> {
    let find = find_foreign_change(history);
    move |anomaly| {
        let change = find(&anomaly.ops, anomaly.checker != linearizable::CHECKER);
        change.filter(|_| anomaly.checker != recovery::CHECKER).map(concerns_others)
    }
}

/// Describes a change of other keys that no checker has compared with the later reads of those.
pub fn unchecked_change(history: &History) -> Option<String> {
    history.may_have_keys().then_some(())?;
    history.ops().find(|op| op.key().is_none() || names_keys(op))?;
    let find = find_foreign_change(history);
    let has_result = |op: &OpView<'_>| op.output().is_some_and(|v| !v.is_null() && v != op.input());
    let observes = |op: &OpView<'_>| match op.verb() {
        "cas" => op.output().is_some() || linearizable::refusal(op).is_some(),
        f if asks(f) || f == "acquire" => op.output().is_some(),
        f => (ADDS.contains(&f) || matches!(f, "delete" | "remove")) && has_result(op),
    };
    history.by_key().groups().filter(|group| group.key.is_some()).find_map(|group| {
        let reads: Vec<_> = group.ops().filter(observes).filter_map(|op| op.end()).collect();
        let change = (!reads.is_empty()).then(|| find(&reads, false))?;
        change.filter(|op| !asks(op.verb()) || names_keys(op)).map(concerns_others)
    })
}

fn concerns_others(op: OpView<'_>) -> String {
    let (f, at, keys) = (op.f(), op.invoke.index, of_key(op.key().filter(|_| names_keys(&op))));
    let advice = "Record it for each key, or leave it out";
    format!("`{f}`{keys} at index {at} may concern other keys. {advice}")
}

fn asks(verb: &str) -> bool {
    ASKS.contains(&verb) || verb == "contains"
}

/// Returns a function that finds an operation on another key that may have changed the results of
/// some events. Its second argument says whether operations may take effect after they ended.
pub fn find_foreign_change<'h>(
    history: &'h History,
) -> impl Fn(&[OpIndex], bool) -> Option<OpView<'h>> {
    let harmless = ["acquire", "crash", "keys", "mget", "ping", "release", "scan", "size"];
    let has_unnamed = history.ops().any(|op| op.key().is_none() && asks(op.verb()));
    let first = history.ops().find(|op| op.key().is_some());
    // A key is absent, single or a list. `MGET` and `BLPOP` have another form than their writes.
    let form = |op: &OpView<'_>| (op.key().is_some(), names_keys(op));
    let stores = |f| ADDS.contains(&f) || matches!(f, "write" | "cas" | "acquire");
    let forms: BTreeSet<_> =
        history.ops().filter(|op| stores(op.verb())).map(|op| form(&op)).collect();
    let is_stray = move |op: &OpView<'_>| !forms.is_empty() && !forms.contains(&form(op));
    let used = used_keys(history);
    // The first operation that may change each key, and under `None`, all keys.
    let (mut changes, mut setup) = (BTreeMap::new(), None);
    for op in history.ops().filter(|op| op.outcome != EventType::Fail) {
        let f = op.verb();
        if (TAKES.contains(&f) || f == "release") && is_stray(&op) {
            changes.entry(None).or_insert(op);
        }
        let is_harmless = asks(f) || harmless.contains(&f);
        if is_harmless && !(matches!(f, "acquire" | "release") && names_keys(&op)) {
            continue;
        }
        let is_known = stores(f) || f == "remove";
        // Tests often begin by deleting everything.
        let is_setup = op.outcome == EventType::Ok
            && op.input() == history.initial()
            && first.is_some_and(|it| op.precedes(&it));
        if op.key().is_none() && (!is_known || matches!(f, "write" | "remove") && !has_unnamed) {
            if is_known && is_setup {
                setup = Some(op);
            } else {
                changes.entry(None).or_insert(op);
            }
        }
        let named = (!is_known).then(|| parts(op.input(), true).into_iter().chain([op.input()]));
        let listed = op.key().and_then(Value::as_list).unwrap_or_default();
        for key in named.into_iter().flatten().filter(|it| !it.is_number()).chain(listed) {
            changes.entry(Some(key)).or_insert(op);
        }
    }
    move |events, is_weak| {
        let ops = history.ops_at(events);
        let keys: BTreeSet<_> = ops.iter().map(OpView::key).collect();
        let change = (keys.iter().chain([&None]).filter_map(|key| changes.get(key)))
            .filter(|it| !keys.contains(&it.key()))
            .filter(|it| !history.has_real_time() || ops.iter().any(|op| !op.precedes(it)))
            .min_by_key(|it| it.position);
        let is_late = is_weak && ops.iter().any(|op| op.output() == Some(history.initial()));
        let is_own = |it: &OpView<'_>| ops.iter().all(|op| op.process() == it.process());
        let change = change.or(setup.as_ref().filter(|it| is_late && !is_own(it)));
        let needs_store = |op: &OpView<'_>| asks(op.verb()) || op.verb() == "release";
        let change = change.or_else(|| ops.iter().find(|op| needs_store(op) && is_stray(op)));
        // A list with the key of another operation is no object of its own.
        let spans = |op: &OpView<'_>| {
            op.key().and_then(Value::as_list).unwrap_or_default().iter().any(|it| used.contains(it))
        };
        change.or_else(|| ops.iter().find(|op| spans(op))).copied()
    }
}
