//! Checks linearizability while the history is still being recorded.
//!
//! A separate thread checks the keys that have changed. It pauses for at least as long as it
//! works. Keys with short histories, such as those of the bundled workloads, take little time, so
//! a violation is reported after about a quarter of a second.

use crate::sync::locked;
use quorate_checkers::history::{Event, History, OpIndex, Process};
use quorate_checkers::linearizable::{self, ModelKind, Options};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

/// The minimum pause between two checks.
const CHECK_EVERY: Duration = Duration::from_millis(250);
/// The maximum number of search steps for a key; a key that needs more stays undecided.
const STEPS: u64 = 1 << 18;
/// A key that has not changed for this many checks is forgotten. If it changes again, it is
/// undecided.
const FORGET_AFTER: u32 = 240;

/// The check of a growing history. Its thread ends when this is dropped.
#[derive(Debug)]
pub struct LiveCheck {
    events: Sender<Event>,
    status: Arc<Mutex<LiveStatus>>,
}

#[derive(Debug, Default)]
enum LiveStatus {
    #[default]
    Linearizable,
    /// Some keys are undecided; the others are linearizable so far.
    Undecided,
    /// This key is not linearizable, whatever follows.
    Violated(Option<Value>),
}

impl LiveCheck {
    /// Starts a check for objects of this type.
    pub fn new(kind: ModelKind) -> LiveCheck {
        let (events, received) = channel();
        let status = Arc::new(Mutex::new(LiveStatus::default()));
        let shared = Arc::clone(&status);
        thread::spawn(move || follow(kind, &received, &shared));
        LiveCheck { events, status }
    }

    /// Adds the next event.
    pub fn push(&self, event: &Event) {
        // This fails only after a violation, when the thread has ended.
        let _ = self.events.send(event.clone());
    }

    /// Checks whether a violation was found so far.
    pub fn is_violated(&self) -> bool {
        matches!(*locked(&self.status), LiveStatus::Violated(_))
    }

    /// Describes the state of the check in a few words.
    pub fn describe(&self) -> String {
        match &*locked(&self.status) {
            LiveStatus::Linearizable => "linearizable so far".into(),
            LiveStatus::Undecided => "no violation so far".into(),
            LiveStatus::Violated(Some(key)) => format!("VIOLATION on key {key}"),
            LiveStatus::Violated(None) => "VIOLATION".into(),
        }
    }
}

/// The events of one key, numbered from 0.
#[derive(Debug, Default)]
struct Key {
    events: Vec<Event>,
    changed: bool,
    /// The number of checks since the last change.
    idle: u32,
    undecided: bool,
}

fn follow(kind: ModelKind, events: &Receiver<Event>, status: &Mutex<LiveStatus>) {
    let mut keys: BTreeMap<Option<Value>, Key> = BTreeMap::new();
    let mut pause = CHECK_EVERY;
    loop {
        let next = Instant::now() + pause;
        loop {
            match events.recv_timeout(next.saturating_duration_since(Instant::now())) {
                Ok(event) => record(event, &mut keys),
                Err(RecvTimeoutError::Timeout) => break,
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
        let began = Instant::now();
        if let Some(name) =
            keys.iter_mut().find_map(|(name, key)| key.is_violated(kind).then_some(name))
        {
            *locked(status) = LiveStatus::Violated(name.clone());
            return;
        }
        if keys.values().any(|key| key.undecided) {
            *locked(status) = LiveStatus::Undecided;
        }
        pause = CHECK_EVERY.max(began.elapsed());
    }
}

/// Adds an event to its key. In a run, completions have the key of their invocation.
fn record(event: Event, keys: &mut BTreeMap<Option<Value>, Key>) {
    if event.process == Process::Nemesis {
        return;
    }
    let key = keys.entry(event.key.clone()).or_default();
    let index = OpIndex(key.events.len() as u32);
    key.events.push(Event { index, ..event });
    key.changed = true;
}

impl Key {
    /// Checks the key if it has changed, and returns whether it violates linearizability.
    fn is_violated(&mut self, kind: ModelKind) -> bool {
        if !std::mem::take(&mut self.changed) {
            self.idle += 1;
            if self.idle == FORGET_AFTER {
                self.events = Vec::new();
            }
            return false;
        }
        self.undecided |= self.idle >= FORGET_AFTER;
        self.idle = 0;
        if self.undecided {
            self.events.clear();
            return false;
        }
        let Ok(history) = History::from_events(self.events.clone()) else {
            self.undecided = true;
            return false;
        };
        let options = Options { steps: STEPS, threads: 1, ..Options::default() };
        let valid = linearizable::check(&history, kind, &options).valid;
        self.undecided = valid == Valid::Unknown;
        valid == Valid::False
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_checkers::history::jsonl;

    fn history(reads: [u8; 2]) -> History {
        let op = |f: &str, value: u8| {
            let line = |kind: &str| {
                format!(
                    "{{\"time\":0,\"process\":0,\"type\":\"{kind}\",\"f\":\"{f}\",\
                     \"key\":\"x\",\"value\":{value}}}\n"
                )
            };
            line("invoke") + &line("ok")
        };
        let all = [("write", 1), ("write", 2), ("read", reads[0]), ("read", reads[1])];
        let text: String = all.into_iter().map(|(f, value)| op(f, value)).collect();
        jsonl::read(text.as_bytes(), "test").unwrap()
    }

    #[test]
    fn a_stale_read_is_a_violation_and_a_fresh_one_is_not() {
        for (reads, is_violated) in [([2, 2], false), ([2, 1], true)] {
            let mut keys = BTreeMap::new();
            for event in history(reads).events() {
                record(event.clone(), &mut keys);
            }
            let key = keys.get_mut(&Some(Value::str("x"))).unwrap();
            assert_eq!((key.is_violated(ModelKind::Register), key.undecided), (is_violated, false));
        }
    }

    #[test]
    fn a_violation_is_reported_before_the_history_ends() {
        let watch = LiveCheck::new(ModelKind::Register);
        history([2, 1]).events().iter().for_each(|event| watch.push(event));
        while !watch.is_violated() {
            thread::sleep(Duration::from_millis(5));
        }
        assert_eq!(watch.describe(), "VIOLATION on key \"x\"");
    }
}
