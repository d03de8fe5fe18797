//! Causal consistency of lists that single operations append to and read.
//!
//! The definition is the same as for registers. An append comes causally before each read that
//! contains its element. A read must return exactly the elements that were appended in its causal
//! past, in an order that respects the causal order. Different reads may order concurrent appends
//! differently.
//!
//! The causal order is computed as for registers, with one register for each element. Each read
//! then takes O(a + e · sessions), for e elements and a appends to its list.
//!
//! If an element was appended several times, it is unclear which append a read saw. A violation
//! must then show in the number of copies, and a history is valid if the likeliest choice fits.

use super::Options;
use super::causal::{in_time, proof};
use super::past::CausalPasts;
use super::views::Views;
use crate::history::{EventType, History, OpView, Process};
use crate::linearizable::describe::{describe, events, on_key};
use crate::linearizable::{ModelKind, Unknown, filling, outcome, success};
use crate::transactions::registers::{INITIAL, Node, ReadsFrom};
use crate::transactions::weak::Graph;
use crate::transactions::{Action, Outcome, Table};
use crate::value::Value;
use crate::verdict::Anomaly;
use std::collections::{BTreeMap, BTreeSet};

/// Returns whether all operations append to lists or read them. Without appends, a list that is not
/// empty may as well be the value of a register.
pub fn is_lists(history: &History) -> bool {
    let reads = history.ops().filter(|op| op.verb() == "read").count();
    let is_error = |it: &Value| it.has_error() && it.as_list().is_none();
    let results = || history.results_of_reads().filter(|it| !it.is_null() && !is_error(it));
    let appends = history.ops().filter(|op| op.f().as_str() == "append").count();
    let fits = |list: &Value| list.as_list().is_some_and(|list| appends > 0 || list.is_empty());
    appends + reads == history.operations().len()
        && results().all(fits)
        && (appends > 0 || results().next().is_some())
}

/// Returns the first violation of causal consistency. An error explains why it is undecided.
pub(super) fn causal(history: &History, options: &Options<'_>) -> Result<Option<Anomaly>, String> {
    if history.initial().as_map().is_some() {
        return Err("the initial value must be one list for all keys".to_owned());
    }
    let (mut appends, mut copies) = (appends(history), Copies::new());
    if let Some(anomaly) = find(history, &appends, Some(&mut copies), options)? {
        return Ok(Some(anomaly));
    }
    if let Some((&(key, element), _)) = appends.iter().find(|(_, all)| all.len() > 1) {
        postpone_unread(history, &copies, &mut appends);
        if find(history, &appends, None, options)?.is_some() {
            return Err(format!(
                "{element} was appended several times{}, so it is unclear which append a read saw",
                on_key(key)
            ));
        }
    }
    // The list before or after an append may show a violation.
    let adds_status = appends.keys().any(|(_, element)| element.is_success());
    let is_list = |op: &OpView<'_>| match op.output().and_then(Value::as_items) {
        Some([only]) => adds_status || !only.is_success(),
        other => other.is_some_and(|it| !it.is_empty()),
    };
    let unclear = history.ops().find_map(|op| {
        let (result, at) = (op.output()?, op.invoke.index);
        let returned = match op.verb() {
            "read" => result.as_list_or_null().is_none().then_some("an error"),
            _ if result == op.input() || success(&op).is_some() => None,
            _ => is_list(&op).then_some("a list, not its element or a status"),
        };
        Some(format!("the {} at index {at} returned {}", op.verb(), returned?))
    });
    unclear.map_or(Ok(None), Err)
}

/// Returns the first violation. With `copies`, it assumes nothing about an element that was
/// appended several times, and only counts its copies there. Without, it assumes that the n-th copy
/// in each read is that of the n-th append.
fn find<'a>(
    history: &'a History,
    appends: &Appends<'_>,
    mut copies: Option<&mut Copies<'a>>,
    options: &Options<'_>,
) -> Result<Option<Anomaly>, String> {
    let table = match elements(history, appends, copies.as_deref_mut()) {
        Ok(table) => table,
        Err(anomaly) => return Ok(Some(*anomaly)),
    };
    let registers = ReadsFrom::new(&table);
    let op = |node: Node| history.ops_at(&registers.events([node]))[0];
    let graph = Graph::new(&registers, &[]);
    let order = match graph.order() {
        Ok(order) => order,
        Err(cycle) => {
            let ops: Vec<_> = graph.shorten(cycle, &|| false).into_iter().map(op).collect();
            let words: Vec<String> = ops.iter().map(describe).collect();
            let text = format!("The causal order has a cycle: {}.", words.join(", "));
            return Ok(Some(super::anomaly("not-causal", text, events(ops))));
        }
    };
    let pasts = CausalPasts::new(&registers, &order, options.bytes);
    let pasts = pasts.ok_or_else(|| Unknown::Bytes(options.bytes).to_string())?;
    let views = Views::new(&registers, Some(pasts));
    let nodes = order.into_iter().filter(|node| *node != INITIAL);
    let (reads, writes): (Vec<Node>, _) = nodes.partition(|n| registers.writes(*n).is_empty());
    let mut lists: BTreeMap<Option<&Value>, Vec<Node>> = BTreeMap::new();
    for append in writes {
        lists.entry(op(append).key()).or_default().push(append);
    }
    // For each list, the first read of each session with some number of copies of an element.
    let mut shown: BTreeMap<_, BTreeMap<(&Value, usize, usize), Node>> = BTreeMap::new();
    for read in reads {
        in_time(options)?;
        let seen: Vec<Node> = registers.reads(read).iter().filter_map(|r| r.writer()).collect();
        let known: BTreeSet<Node> = seen.iter().copied().collect();
        let own = copies.as_ref().and_then(|all| all.get(&op(read).position));
        let has = |element: &Value| own.and_then(|it| it.get(element)).copied().unwrap_or(0);
        let all = lists.get(&op(read).key()).into_iter().flatten().copied();
        let mut unseen: BTreeMap<&Value, Vec<OpView<'_>>> = BTreeMap::new();
        for append in all.filter(|it| views.before(*it, read) && !known.contains(it)).map(op) {
            let (element, same) = (append.input(), unseen.entry(append.input()).or_default());
            same.push(append);
            if same.len() > has(element) {
                return Ok(Some(missing(op(read), element, has(element), same)));
            }
        }
        let shown = shown.entry(op(read).key()).or_default();
        let more = shown.iter().find(|(it, by)| it.1 > has(it.0) && views.before(**by, read));
        if let Some(((element, ..), earlier)) = more {
            return Ok(Some(missing(op(read), element, has(element), &[op(*earlier)])));
        }
        for (&element, &count) in own.into_iter().flatten() {
            shown.entry((element, count, views.slot(read))).or_insert(read);
        }
        if let Some([early, late]) = reversed(&views, &seen).map(|pair| pair.map(|at| op(seen[at])))
        {
            let (first, second) = (describe(&early), describe(&late));
            let text = format!("has {second} before {first}, which is in its causal past");
            return Ok(Some(violation("not-causal", op(read), &[early, late], &text)));
        }
    }
    Ok(None)
}

/// Describes a read with fewer `copies` of an element than these operations of its `past` show.
fn missing(read: OpView<'_>, element: &Value, copies: usize, past: &[OpView<'_>]) -> Anomaly {
    let what = if copies == 0 { element.to_string() } else { format!("a copy of {element}") };
    let cause = match past {
        [one] => format!("{} is", describe(one)),
        all => format!("{} appends of it are", all.len()),
    };
    let text = format!("lacks {what}, although {cause} in its causal past");
    violation("not-causal", read, past, &text)
}

/// The appends that may have happened, by list and element.
type Appends<'a> = BTreeMap<(Option<&'a Value>, &'a Value), Vec<OpView<'a>>>;

/// Returns the appends that may have happened.
fn appends(history: &History) -> Appends<'_> {
    let mut appends = Appends::new();
    let happened = |op: &OpView<'_>| op.f().as_str() == "append" && outcome(op) != EventType::Fail;
    for op in history.ops().filter(happened) {
        appends.entry((op.key(), op.input())).or_default().push(op);
    }
    appends
}

/// For the position of a read, its number of copies of each element with several appends.
type Copies<'a> = BTreeMap<usize, BTreeMap<&'a Value, usize>>;

/// Moves the appends that timed out behind their retries, unless some read needs them.
fn postpone_unread<'a>(history: &'a History, copies: &Copies<'a>, appends: &mut Appends<'a>) {
    let mut seen = BTreeSet::new();
    for (read, own) in copies {
        seen.extend(own.iter().map(|(it, count)| (history.op(*read).key(), *it, *count)));
    }
    for (&(key, element), all) in appends {
        let most = (1..=all.len()).rfind(|count| seen.contains(&(key, element, *count)));
        let crashed = all.iter().filter(|op| op.outcome != EventType::Ok);
        let unread = crashed.rev().take(all.len() - most.unwrap_or(0)).last().map(|op| op.position);
        all.sort_by_key(|op| {
            op.outcome != EventType::Ok && unread.is_some_and(|at| op.position >= at)
        });
    }
}

/// Returns a table in which each append writes a register of its own, and each read reads those of
/// the appends that it is known to have seen. Fails if no appends can produce the list of a read.
fn elements<'a>(
    history: &'a History,
    appends: &Appends<'_>,
    mut copies: Option<&mut Copies<'a>>,
) -> Result<Table, Box<Anomaly>> {
    let (_, initial) = filling(history, ModelKind::AppendList);
    let mut table = Table::default();
    for op in history.ops() {
        let Process::Client(process) = op.process() else { continue };
        let wrong = |kind, text: String| Box::new(violation(kind, op, &[], &text));
        let (elements, action): (_, fn(_) -> _) = match (op.verb(), op.output()) {
            // A crashed append ends its session, so it is in no causal past unless it was read.
            ("append", _) if outcome(&op) != EventType::Fail => {
                (std::slice::from_ref(op.input()), Action::Write)
            }
            ("read", Some(list)) if list.as_list_or_null().is_some() => {
                let new = list.as_list().unwrap_or_default().strip_prefix(initial);
                let text = || format!("does not begin with {}", history.initial());
                (new.ok_or_else(|| wrong("not-causal", text()))?, Action::Read)
            }
            _ => continue,
        };
        let session = table.session(process);
        table.begin(session, Outcome::Ok, Some(op.invoke.index), op.end());
        let mut seen: BTreeMap<usize, usize> = BTreeMap::new();
        for element in elements {
            let Some(all) = appends.get(&(op.key(), element)) else {
                let text = format!("contains {element}, which no append can have added");
                let mut anomaly = wrong("thin-air-read", text);
                anomaly.evidence = anomaly.evidence.about(op.key(), element);
                return Err(anomaly);
            };
            let count = *seen.entry(all[0].position).and_modify(|it| *it += 1).or_insert(1);
            let append = match all.get(count - 1) {
                _ if op.verb() == "append" => &op,
                None => {
                    let text = format!("contains {element} more often than it was appended");
                    return Err(Box::new(violation("duplicated-element", op, all, &text)));
                }
                Some(_) if let Some(copies) = copies.as_mut().filter(|_| all.len() > 1) => {
                    copies.entry(op.position).or_default().insert(element, count);
                    continue;
                }
                Some(append) => append,
            };
            let name = Value::from(append.position as u64);
            let (key, value) = (table.key_id(&name), table.value_id(&name));
            table.push(key, action(value));
        }
    }
    Ok(table)
}

/// Returns a transaction that read an append before one in its causal past. `registers` has a
/// register for each element of the `lists`. Ignores elements that were appended several times.
pub(crate) fn reversed_read(registers: &ReadsFrom<'_>, lists: &Table) -> Option<Anomaly> {
    let graph = Graph::new(registers, &[]);
    let pasts = CausalPasts::new(registers, &graph.order().ok()?, Options::default().bytes)?;
    let views = Views::new(registers, Some(pasts));
    let steps = || {
        let of = |node| lists.ops(registers.row(node)).iter().map(move |step| (node, step));
        (1..registers.len() as Node).flat_map(of)
    };
    let mut appends = BTreeMap::new();
    for (at, (node, step)) in steps().enumerate() {
        let Action::Append(element) = step.action else { continue };
        appends.entry((step.key, element)).and_modify(|it| *it = None).or_insert(Some((node, at)));
    }
    let has_results = |node| lists.txn(registers.row(node)).outcome == Outcome::Ok;
    steps().filter(|(node, _)| has_results(*node)).find_map(|(reader, step)| {
        let elements = lists.list_read(step.action)?.iter();
        let known = elements.filter_map(|it| Some((*it, (*appends.get(&(step.key, *it))?)?)));
        let (seen, shown): (Vec<_>, Vec<_>) =
            known.map(|(it, (node, at))| (node, (at, it))).unzip();
        let mut last = BTreeMap::new();
        let own = seen.iter().enumerate().find_map(|(at, node)| {
            last.insert(node, at).filter(|it| shown[*it].0 > shown[at].0).map(|it| [at, it])
        });
        let pair = own.or_else(|| reversed(&views, &seen))?;
        let [early, late] = pair.map(|at| seen[at]);
        let [first, second] = pair.map(|at| lists.value(shown[at].1));
        let (name, key) = (registers.name(reader), lists.key(step.key));
        let text = format!(
            "{name} read the list {key} with {second} before {first}, although the append of \
             {first} is in the causal past of the append of {second}."
        );
        let links = (early != late).then(|| proof(registers, &graph, early, late));
        let nodes = links.into_iter().flatten().chain([early, reader]);
        Some(super::anomaly("not-causal", text, registers.events(nodes)))
    })
}

/// Returns the positions of two appends, of which the first is in the causal past of the second,
/// but comes later in the list.
fn reversed(views: &Views<'_, '_>, list: &[Node]) -> Option<[usize; 2]> {
    // For each session, its first append among the later elements.
    let mut later: BTreeMap<usize, usize> = BTreeMap::new();
    for (at, append) in list.iter().enumerate().rev() {
        if let Some(early) = later.values().find(|other| views.before(list[**other], *append)) {
            return Some([*early, at]);
        }
        later.insert(views.slot(*append), at);
    }
    None
}

/// Creates an anomaly of a read. `text` continues a sentence that begins with this read.
fn violation(kind: &str, read: OpView<'_>, appends: &[OpView<'_>], text: &str) -> Anomaly {
    let text = format!("{} {text}{}.", describe(&read), on_key(read.key()));
    super::anomaly(kind, text, events(appends.iter().copied().chain([read])))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::history;

    #[test]
    fn get_reads_a_list() {
        let lines =
            ["0 invoke append - 1", "0 ok append - 1", "0 invoke get - null", "0 ok get - []"];
        let history = history(&lines);
        assert!(is_lists(&history));
        assert!(causal(&history, &Options::default()).unwrap().is_some());
    }
}
