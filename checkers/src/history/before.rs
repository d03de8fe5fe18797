//! What the objects of a history held before it began, if the history does not say so.
//!
//! Often a recorder starts when the database has data already, or a file is an excerpt of a longer
//! history. Then the first reads return values that nobody wrote. They prove nothing, as long as
//! the history would be right if these values had been written before.

mod contents;

use super::{Event, EventType, History, Nanos, OpIndex, OpView, Process};
use crate::final_phase::MAIN_PHASE;
use crate::value::Value;
use std::collections::{BTreeMap, BTreeSet};

impl History {
    /// Returns this history after writes of the values that the first reads returned although
    /// nobody had written them yet, with one of these values. Returns `None` if there are none, if
    /// the history says what its objects held at first, or if their type is unknown. A first read
    /// of a register began before any write to it had ended. The elements that a list had at first
    /// are those at its beginning that nobody appended. Counters with such reads are left out.
    pub fn with_earlier_writes(&self) -> Option<(History, Value)> {
        if self.declared(super::INITIAL).is_some() {
            return None;
        }
        let Some(earlier) = self.earlier_elements().or_else(|| self.earlier_values()) else {
            // A run begins with empty objects.
            if self.nemesis().any(|event| event.f.as_str() == MAIN_PHASE) {
                return None;
            }
            let texts = contents::old_texts(self);
            if let Some(text) = texts.values().next() {
                return Some((self.after(&texts), text.clone()));
            }
            return contents::without_old_counters(self).or_else(|| contents::with_old_items(self));
        };
        let (_, value) = earlier.first_key_value()?;
        let value = value.clone();
        Some((self.after(&earlier), value))
    }

    /// Returns the elements that each list had at first, or `None` if there are other objects.
    fn earlier_elements(&self) -> Option<BTreeMap<Object<'_>, Value>> {
        let (mut appended, mut reads) = (BTreeSet::new(), Vec::new());
        for op in self.ops().filter(|op| !is_setup(op)) {
            for step in op.output().unwrap_or(op.input()).as_list()? {
                let [name, key, value] = step.as_list()? else { return None };
                match (name.as_str()?, value.as_items()) {
                    ("append", _) => drop(appended.insert((key, value))),
                    ("r", Some(elements)) => reads.push(((op.key(), Some(key)), elements)),
                    ("r", None) if value.is_null() => {}
                    _ => return None,
                }
            }
        }
        let mut earlier: BTreeMap<Object<'_>, Value> = BTreeMap::new();
        for ((group, list), elements) in reads {
            let is_new =
                |element: &Value| list.is_some_and(|key| appended.contains(&(key, element)));
            let count = elements.iter().take_while(|element| !is_new(element)).count();
            let known =
                earlier.get(&(group, list)).and_then(Value::as_list).map_or(0, <[Value]>::len);
            if count > known {
                earlier.insert((group, list), Value::list(&elements[..count]));
            }
        }
        Some(earlier)
    }

    /// Returns the values that each register had at first, or `None` if there are other objects.
    fn earlier_values(&self) -> Option<BTreeMap<Object<'_>, Value>> {
        let mut accesses: Vec<Access<'_>> = Vec::new();
        let has_lists =
            self.ops().any(|op| op.verb() == "write" && op.input().as_items().is_some());
        for op in self.ops().filter(|op| !is_setup(op)) {
            collect(&op, has_lists, &mut accesses)?;
        }
        // Reads by predicate return maps, in which JSON turns the keys of rows into strings.
        let keys = accesses.iter().filter_map(|access| access.object.1);
        let numbers: BTreeMap<_, _> = keys.filter_map(|key| Some((key.as_int()?, key))).collect();
        for key in accesses.iter_mut().filter_map(|access| access.object.1.as_mut()) {
            let number = key.as_str().and_then(|text| numbers.get(&text.parse::<i64>().ok()?));
            *key = number.copied().unwrap_or(key);
        }
        // The first end of a write to each object, and the first begin of a write of each value.
        let mut ended: BTreeMap<Object<'_>, OpIndex> = BTreeMap::new();
        let mut begun: BTreeMap<(Object<'_>, &Value), OpIndex> = BTreeMap::new();
        for write in accesses.iter().filter(|access| access.writes) {
            begun.entry((write.object, write.value)).or_insert(write.begin);
            if let Some(end) = write.end {
                let known = ended.entry(write.object).or_insert(end);
                *known = end.min(*known);
            }
        }
        let mut earlier: BTreeMap<Object<'_>, Value> = BTreeMap::new();
        for read in accesses.iter().filter(|access| !access.writes && !access.value.is_null()) {
            // A stale read may return the empty list at any time.
            let is_first = ended.get(&read.object).is_none_or(|end| read.begin < *end)
                || matches!(read.value.as_items(), Some([]));
            let write = begun.get(&(read.object, read.value));
            if is_first && write.is_none_or(|begin| read.end.is_some_and(|end| end < *begin)) {
                earlier.entry(read.object).or_insert_with(|| read.value.clone());
            }
        }
        Some(earlier)
    }

    /// Returns this history after one write of each of these values.
    fn after(&self, earlier: &BTreeMap<Object<'_>, Value>) -> History {
        let clients = self.ops().filter_map(|op| match op.process() {
            Process::Client(number) => Some(number),
            Process::Nemesis => None,
        });
        let process = Process::Client(clients.max().map_or(0, |last| last.saturating_add(1)));
        let event = |kind, (key, register): &Object<'_>, value: &Value| Event {
            index: OpIndex(0),
            time: Nanos(0),
            process,
            kind,
            f: if register.is_some() { "txn" } else { "write" }.into(),
            key: key.cloned(),
            value: match register {
                Some(key) => {
                    let step = |name, value: &Value| {
                        Value::list([Value::str(name), (*key).clone(), value.clone()])
                    };
                    match value.as_list() {
                        Some(elements) => {
                            let steps = elements.iter().map(|element| step("append", element));
                            Value::list(steps.collect::<Vec<_>>())
                        }
                        None => Value::list([step("w", value)]),
                    }
                }
                None => value.clone(),
            },
            error: None,
            node: None,
            extra: None,
        };
        let writes = earlier.iter().flat_map(|(object, value)| {
            [EventType::Invoke, EventType::Ok].map(|kind| event(kind, object, value))
        });
        self.with_events(writes.chain(self.events.iter().cloned()))
    }
}

/// Returns whether an operation is an `init` of Jepsen that does not record what it wrote.
fn is_setup(op: &OpView<'_>) -> bool {
    op.verb() == "init" && op.input().is_null()
}

/// The key of an operation, and the object that it accesses within a transaction.
type Object<'a> = (Option<&'a Value>, Option<&'a Value>);

/// A successful read, or a write with any outcome.
struct Access<'a> {
    object: Object<'a>,
    value: &'a Value,
    writes: bool,
    begin: OpIndex,
    /// The end, if the operation succeeded.
    end: Option<OpIndex>,
}

/// Adds what an operation read and wrote. Returns `None` if it is not an operation of registers.
/// A read of a list is one only if lists are written too.
fn collect<'a>(op: &OpView<'a>, has_lists: bool, accesses: &mut Vec<Access<'a>>) -> Option<()> {
    let end = op.complete.filter(|_| op.outcome == EventType::Ok).map(|event| event.index);
    let mut add = |register, value, writes| {
        if writes || end.is_some() {
            let object = (op.key(), register);
            accesses.push(Access { object, value, writes, begin: op.invoke.index, end });
        }
    };
    let output = op.output().unwrap_or(op.input());
    match op.verb() {
        "read" if output.as_items().is_none() || (has_lists && op.input().is_null()) => {
            add(None, output, false);
        }
        "write" => add(None, op.input(), true),
        "cas" => {
            let [old, new] = op.input().as_list()? else { return None };
            add(None, old, false);
            add(None, new, true);
        }
        "txn" | "init" => {
            for step in output.as_list()? {
                let [name, key, rest @ ..] = step.as_list()? else { return None };
                let value = rest.first().unwrap_or(&Value::Null);
                match name.as_str() {
                    Some("w" | "insert" | "delete") => add(Some(key), value, true),
                    Some("rp") => {
                        for (row, value) in value.as_map().unwrap_or_default() {
                            add(Some(row), value, false);
                        }
                    }
                    Some("r") if value.as_items().is_none() => add(Some(key), value, false),
                    _ => return None,
                }
            }
        }
        _ => return None,
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use crate::history::jsonl;

    #[test]
    fn lists_began_with_what_nobody_appended() {
        let earlier = |reads: [&str; 2]| {
            let steps = ["[\"append\",\"x\",4]"].into_iter().chain(reads);
            let txn = |step| {
                let event = |kind| {
                    format!(
                        "{{\"time\":0,\"process\":0,\"type\":\"{kind}\",\
                         \"f\":\"txn\",\"value\":[{step}]}}\n"
                    )
                };
                event("invoke") + &event("ok")
            };
            let text: String = steps.map(txn).collect();
            let history = jsonl::read(text.as_bytes(), "test").unwrap();
            let (assumed, value) = history.with_earlier_writes()?;
            Some((value.to_string(), assumed.ops().next()?.input().to_string()))
        };
        let appended = r#"[["append","x",1],["append","x",2]]"#;
        let expected = Some(("[1,2]".to_owned(), appended.to_owned()));
        assert_eq!(earlier([r#"["r","x",[1,2,4]]"#, r#"["r","x",[1]]"#]), expected);
        assert_eq!(earlier([r#"["r","x",[4,5]]"#, r#"["r","y",null]"#]), None);
    }
}
