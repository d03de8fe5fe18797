//! What operations before an excerpt may have done to locks, sets, queues and logs.
//!
//! Such an operation becomes one that never completes, so it may take effect at any time or never.

use super::Object;
use crate::history::{ADDS, Event, EventType, History, OpIndex, OpView, Process, TAKES};
use crate::linearizable::success;
use crate::value::Value;
use std::collections::BTreeMap;

impl History {
    /// Returns this excerpt after attempts to acquire the locks that it first releases, and to add
    /// the elements that it first finds. Adds and releases that began before it become attempts
    /// too, because others may have undone them by then. Returns `None` if nothing changes.
    pub fn with_earlier_attempts(&self) -> Option<History> {
        let is_log = crate::invariants::is_log(self);
        let takes = |verb| TAKES.contains(&verb) || matches!(verb, "contains" | "release");
        if !(self.lacks_beginning() && (is_log || self.ops().any(|op| takes(op.verb())))) {
            return None;
        }
        let is_cut = |op: &OpView<'_>| {
            // Nothing undoes an append.
            let gives = op.verb() != "append" && ADDS.contains(&op.verb());
            (gives || op.verb() == "release" || is_log) && op.lacks_invocation()
        };
        let mut unused = self.unused_processes();
        let mut events = attempts(self.ops().filter(|op| !is_cut(op)), &mut unused);
        if events.is_empty() && !self.ops().any(|op| is_cut(&op)) {
            return None;
        }
        for event in self.events() {
            match self.op_at(event.index).filter(is_cut) {
                None => events.push(event.to_event()),
                Some(op) if event.kind() == EventType::Invoke && op.outcome != EventType::Fail => {
                    events.push(Event { process: unused.next()?, ..event.to_event() });
                }
                Some(_) => {}
            }
        }
        Some(self.with_events(events.into_iter()))
    }
}

/// Returns an acquire for each holder who released a lock before it had acquired it, and an add for
/// each element that was found before any add of it had ended. An unnamed holder is its process.
fn attempts<'a>(
    ops: impl Iterator<Item = OpView<'a>>,
    unused: impl Iterator<Item = Process>,
) -> Vec<Event> {
    let mut ends: BTreeMap<_, OpIndex> = BTreeMap::new();
    let mut needed = BTreeMap::new();
    for op in ops {
        let Some(end) = op.output().and(op.complete) else { continue };
        let (element, needs) = match (op.verb(), success(&op)) {
            // An invocation that the reader added may repeat this result.
            ("acquire" | "release", _) if *end.value() == Value::Bool(false) => continue,
            (f @ ("acquire" | "release"), None | Some(true)) => {
                let is_named = !op.input().is_null() && !op.lacks_invocation();
                (is_named.then_some(op.input()), f == "release")
            }
            ("add" | "insert", is_new) => (Some(op.input()), is_new == Some(false)),
            ("contains" | "remove" | "delete", Some(true)) => (Some(op.input()), true),
            _ => continue,
        };
        let object = ((op.key(), element), element.is_none().then(|| op.process()));
        if !needs {
            let first = ends.entry(object).or_insert(end.index);
            *first = end.index.min(*first);
        } else if ends.get(&object).is_none_or(|first| op.invoke.index < *first) {
            needed.entry(object).or_insert(op);
        }
    }
    let attempt = |((((key, element), _), op), process): (((Object<'a>, _), OpView<'a>), _)| {
        let f = if op.verb() == "release" { "acquire" } else { "add" };
        let value = match (element, op.process()) {
            // The value names the holder in place of the process.
            (None, Process::Client(holder)) => holder.into(),
            _ => op.input().clone(),
        };
        Event { key: key.cloned(), ..Event::new(process, EventType::Invoke, f.into(), value) }
    };
    needed.into_iter().zip(unused).map(attempt).collect()
}

#[cfg(test)]
mod tests {
    use crate::format::{Format, Options, read};

    #[test]
    fn a_refused_acquire_without_its_invocation_explains_no_release() {
        for (result, has_attempts) in [(false, true), (true, false)] {
            let text =
                format!("0 :ok :acquire {result}\n0 :invoke :release nil\n0 :ok :release nil");
            let options = Options { synthesise: true, ..Options::default() };
            let loaded = read(text.as_bytes(), "test", Format::JepsenLog, options).unwrap();
            assert_eq!(loaded.history.with_earlier_attempts().is_some(), has_attempts, "{text}");
        }
    }
}
