//! Reads calls of one object as intervals, one per line, in the format of the linearizability
//! monitors fastlin and fptlin. The first line names the object, such as `# queue`.
//!
//! A line is `method value begin end` or `process begin end method value...`. If one call ends
//! when another begins, it ends first. Methods become operations with the names that this crate
//! uses. `-1` means that nothing was taken. For sets and semaphores, the last number is the result:
//! 1 means true. `read_modify_write old new` is a `cas` on a register whose initial value is 0.
//! Clients are renumbered, because calls of one process in the file may overlap. A client never has
//! calls of two processes, which would claim an order of their sessions.

use crate::history::{
    Builder, Event, EventType, History, Names, Nanos, ParsedHistory, Process, ReadErrorKind,
};
use crate::value::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The collections that the first line may name, with their operations.
const OBJECTS: [(&str, [&str; 3]); 4] = [
    ("queue", ["enqueue", "dequeue", "peek"]),
    ("stack", ["push", "pop", "peek"]),
    ("priorityqueue", ["insert", "poll", "peek"]),
    ("set", ["add", "remove", "contains"]),
];

/// One call.
struct Call {
    /// The offset of its line in bytes.
    at: usize,
    process: Option<i64>,
    begin: u64,
    end: u64,
    f: &'static str,
    input: Value,
    output: Value,
}

/// Reads the text. An error has the offset of its line in bytes.
pub(super) fn read(text: &str) -> Result<ParsedHistory, (usize, ReadErrorKind)> {
    let mut calls = Vec::new();
    let header = text.trim_start().lines().next().unwrap_or_default().to_lowercase();
    let (mut begin, object) = (0, header.trim_start_matches('#').trim());
    for line in text.split_inclusive('\n') {
        let at = begin;
        begin += line.len();
        let line = line.trim();
        if !calls.is_empty() && line.starts_with('#') && line.eq_ignore_ascii_case(header.trim()) {
            let why = "the header repeats; write each test to its own file, or remove this line";
            return Err((at, super::syntax(why)));
        } else if line.is_empty() || line.starts_with('#') {
            continue;
        }
        calls.push(call(at, line, object).map_err(|problem| (at, super::syntax(problem)))?);
    }
    let notes =
        vec!["process numbers are unreliable in this format, so clients were renumbered".into()];
    let mut history = history(&calls)?;
    // Objects are empty at first. But a declaration would also rule out that a semaphore has
    // permits, and that a priority queue returns the least of its items first.
    let items: BTreeSet<_> =
        calls.iter().filter(|it| it.f == "insert").map(|it| &it.input).collect();
    let is_known = |call: &Call| call.output.is_null() || items.contains(&call.output);
    let may_be_least = !items.is_empty() && calls.iter().all(is_known);
    let done = |f| calls.iter().filter(move |it| it.f == f && it.output != Value::Bool(false));
    let released = done("release").map(|it| it.begin).min();
    if !may_be_least && calls.iter().all(|call| call.f != "acquire") {
        history.set_initial(Value::Null);
    } else if released.is_some_and(|begin| done("acquire").all(|it| begin < it.end)) {
        // Nothing shows earlier permits, and the operations alone may also fit a mutex.
        history.set_initial(Value::Int(0));
    }
    history.zero_is_null = calls.iter().any(|call| call.f == "cas");
    Ok(ParsedHistory { history, notes })
}

fn call(at: usize, line: &str, object: &str) -> Result<Call, String> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let number =
        |word: &str| word.parse::<i64>().map_err(|_| format!("expected a number, found `{word}`"));
    let time =
        |word: &str| word.parse::<u64>().map_err(|_| format!("expected a time, found `{word}`"));
    let (method, values, begin, end) = match words.as_slice() {
        [first, begin, end, method, values @ ..] if number(first).is_ok() => {
            (*method, values, time(begin)?, time(end)?)
        }
        [method, value, begin, end] => {
            (*method, std::slice::from_ref(value), time(begin)?, time(end)?)
        }
        _ => return Err("expected `method value begin end`, or `process begin end ...`".into()),
    };
    if end < begin {
        return Err(format!("the call ends at {end}, before it begins at {begin}"));
    }
    let mut numbers = values.iter().map(|word| number(word)).collect::<Result<Vec<i64>, _>>()?;
    // In the sets of fastlin, the name of the method has the result.
    let result = i64::from(!method.eq_ignore_ascii_case("contains_false"));
    numbers.extend((object == "set" && words[0] == method).then_some(result));
    let (f, input, output) = meaning(&method.to_lowercase(), &numbers).ok_or_else(|| {
        format!("unknown method `{method}`, or wrong number of values: {}", values.len())
    })?;
    if object != "set" && input == Value::Int(-1) && output == input {
        return Err("-1 means that nothing was taken, so it cannot be an item".into());
    }
    // Only the operations tell the checkers what the object is.
    if OBJECTS.iter().any(|(name, operations)| *name == object && !operations.contains(&f)) {
        return Err(format!("a {object} has no method `{method}` with these values"));
    }
    Ok(Call { at, process: words[0].parse().ok(), begin, end, f, input, output })
}

/// Returns the operation, its argument and its result.
fn meaning(method: &str, numbers: &[i64]) -> Option<(&'static str, Value, Value)> {
    let result = |value: i64, yes: i64| Value::list([Value::Int(value), Value::Bool(yes == 1)]);
    let item = |value: i64| if value == -1 { Value::Null } else { Value::Int(value) };
    Some(match (method, numbers) {
        ("insert", [value, yes]) => ("add", Value::Int(*value), result(*value, *yes)),
        ("remove", [value, yes]) => ("remove", Value::Int(*value), result(*value, *yes)),
        ("contains" | "contains_true" | "contains_false", [value, yes]) => {
            ("contains", Value::Int(*value), result(*value, *yes))
        }
        ("read_modify_write", [old, new]) => {
            let value = |value: i64| if value == 0 { Value::Null } else { Value::Int(value) };
            let pair = Value::list([value(*old), value(*new)]);
            ("cas", pair.clone(), pair)
        }
        ("incr", [_]) => ("release", Value::Null, Value::Bool(true)),
        ("decr", [yes]) => ("acquire", Value::Null, Value::Bool(*yes == 1)),
        ("enq", [value]) => ("enqueue", Value::Int(*value), Value::Int(*value)),
        ("push", [value]) => ("push", Value::Int(*value), Value::Int(*value)),
        ("insert", [value]) => ("insert", Value::Int(*value), Value::Int(*value)),
        ("deq", [value]) => ("dequeue", Value::Null, item(*value)),
        ("pop", [value]) => ("pop", Value::Null, item(*value)),
        ("poll", [value]) => ("poll", Value::Null, item(*value)),
        ("peek", [value]) => ("peek", Value::Null, item(*value)),
        _ => return None,
    })
}

/// The order of events at one point in time: first the ends of earlier calls, then the starts of
/// calls, then the ends of calls that begin at the same time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum EventOrder {
    Ends,
    Begins,
    EndsAtOnce,
}

fn history(calls: &[Call]) -> Result<History, (usize, ReadErrorKind)> {
    let mut ends: Vec<(u64, EventOrder, usize)> = Vec::with_capacity(calls.len() * 2);
    for (index, call) in calls.iter().enumerate() {
        let end = if call.begin == call.end { EventOrder::EndsAtOnce } else { EventOrder::Ends };
        ends.push((call.begin, EventOrder::Begins, index));
        ends.push((call.end, end, index));
    }
    ends.sort_unstable();
    let mut names = Names::default();
    let mut builder = Builder::default();
    let mut clients = vec![0; calls.len()];
    let mut idle: BTreeMap<Option<i64>, Vec<u64>> = BTreeMap::new();
    let mut next = 0..;
    for (time, order, index) in ends {
        let call = &calls[index];
        let (begins, free) = (order == EventOrder::Begins, idle.entry(call.process).or_default());
        if begins {
            clients[index] = free.pop().or_else(|| next.next()).unwrap_or_default();
        } else {
            free.push(clients[index]);
        }
        let (kind, value) =
            if begins { (EventType::Invoke, &call.input) } else { (EventType::Ok, &call.output) };
        let event =
            Event::new(Process::Client(clients[index]), kind, names.get(call.f), value.clone());
        let event = Event { index: builder.next_index(), time: Nanos(time), ..event };
        builder.push(event).map_err(|error| (call.at, ReadErrorKind::History(error)))?;
    }
    Ok(builder.finish())
}

#[cfg(test)]
mod tests {
    use super::read;

    fn lines(text: &str) -> Vec<String> {
        let history = read(text).unwrap().history;
        let line = |event: crate::history::EventView<'_>| {
            format!("{} {} {} {}", event.process(), event.kind().name(), event.f(), event.value())
        };
        history.events().iter().map(line).collect()
    }

    #[test]
    fn reads_both_line_formats() {
        let plain = lines("# queue\nenq 2 0 1\ndeq -1 1 2\n");
        assert_eq!(plain[1..], ["0 ok enqueue 2", "0 invoke dequeue null", "0 ok dequeue null"]);
        let full = lines("# set\n2 0 2 CONTAINS 2 0\n0 0 4 INSERT 2 1\n");
        assert_eq!(full[2..], ["0 ok contains [2,false]", "1 ok add [2,true]"]);
        assert_eq!(lines("# rmw\n0 0 1 PEEK 1\n1 2 3 PEEK 1\n")[3], "1 ok peek 1");
    }

    #[test]
    fn invalid_lines_are_rejected_with_their_position() {
        for line in ["enq 2 0", "enq 2 1 0", "bow 2 0 1", "push 2 0 1"] {
            let text = format!("# queue\n{line}\n");
            assert_eq!(read(&text).err().map(|(at, _)| at), Some(8), "{text}");
        }
    }
}
