//! Checks linearizability while the history is still being recorded.
//!
//! A separate thread checks the keys that have changed. It pauses for at least as long as it
//! works. Keys with short histories, such as those of the bundled workloads, take little time, so
//! a violation is reported after about a quarter of a second.
//!
//! The check neither slows the load nor holds a second copy of the history. It forgets the keys
//! that have been idle for the longest time, and it stops if the events come too fast.

use crate::sync::locked;
use quorate_checkers::history::{Event, History, OpIndex, Process};
use quorate_checkers::linearizable::{self, ModelKind, Options};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use std::thread;
use std::time::{Duration, Instant};

/// The minimum pause between two checks.
const CHECK_EVERY: Duration = Duration::from_millis(250);
/// The maximum number of search steps for a key; a key that needs more stays undecided.
const STEPS: u64 = 1 << 18;
/// A key that has not changed for this many checks is forgotten. If it changes again, it is
/// undecided.
const FORGET_AFTER: u32 = 240;
/// The maximum number of events that wait for the next check, and of those that are kept after it.
const EVENTS_MAX: usize = 1 << 19;
/// The minimum number of events between two checks without a thread.
const BATCH_MIN: usize = 1 << 10;

/// The check of a growing history. Its thread ends when this is dropped.
#[derive(Debug)]
pub struct LiveCheck {
    shared: Arc<Mutex<Shared>>,
    /// The state of a check that has no thread.
    inline: Option<(ModelKind, Keys)>,
}

type Keys = BTreeMap<Option<Value>, Key>;

/// What the check shares with its thread. A channel would wake the thread for each event.
#[derive(Debug, Default)]
struct Shared {
    waiting: Vec<Event>,
    /// Whether an event was dropped. All later ones are dropped too, because a gap could look like
    /// a violation.
    is_behind: bool,
    /// Whether some keys are undecided.
    has_undecided: bool,
    /// The words for a key that is not linearizable, whatever follows.
    violation: Option<String>,
}

impl LiveCheck {
    /// Starts a check for objects of this type.
    pub fn new(kind: ModelKind) -> LiveCheck {
        let shared = Arc::default();
        let weak = Arc::downgrade(&shared);
        thread::spawn(move || follow(kind, &weak));
        LiveCheck { shared, inline: None }
    }

    /// Returns a check without a thread, which finds a violation at the same event in every run.
    pub fn repeatable(kind: ModelKind) -> LiveCheck {
        LiveCheck { shared: Arc::default(), inline: Some((kind, Keys::new())) }
    }

    /// Adds the next event.
    pub fn push(&mut self, event: &Event) {
        // The batches grow, because a key is checked from its beginning each time.
        if let Some((kind, keys)) = &mut self.inline
            && locked(&self.shared).waiting.len() >= BATCH_MIN.max(event.index.0 as usize / 8)
        {
            check(*kind, keys, &self.shared);
        }
        let mut shared = locked(&self.shared);
        shared.is_behind |= shared.waiting.len() >= EVENTS_MAX;
        if !shared.is_behind && shared.violation.is_none() {
            shared.waiting.push(event.clone());
        }
    }

    /// Checks whether a violation was found so far.
    pub fn is_violated(&self) -> bool {
        locked(&self.shared).violation.is_some()
    }

    /// Describes the state of the check in a few words.
    pub fn describe(&self) -> String {
        let shared = locked(&self.shared);
        match &shared.violation {
            Some(words) => words.clone(),
            None if shared.is_behind => "too fast to check before the end".into(),
            None if shared.has_undecided => "no violation so far".into(),
            None => "linearizable so far".into(),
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

fn follow(kind: ModelKind, shared: &Weak<Mutex<Shared>>) {
    let (mut keys, mut pause) = (Keys::new(), CHECK_EVERY);
    loop {
        thread::sleep(pause);
        let Some(shared) = shared.upgrade().filter(|it| locked(it).violation.is_none()) else {
            return;
        };
        let began = Instant::now();
        check(kind, &mut keys, &shared);
        pause = CHECK_EVERY.max(began.elapsed());
    }
}

/// Adds the waiting events to their keys, and checks those.
fn check(kind: ModelKind, keys: &mut Keys, shared: &Mutex<Shared>) {
    let waiting = std::mem::take(&mut locked(shared).waiting);
    for event in waiting {
        record(event, keys);
    }
    if let Some(name) =
        keys.iter_mut().find_map(|(name, key)| key.is_violated(kind).then_some(name))
    {
        let place = name.as_ref().map_or_default(|it| format!(" on key {it}"));
        locked(shared).violation = Some(format!("VIOLATION{place}"));
    }
    locked(shared).has_undecided |= keys.values().any(|key| key.undecided);
    forget(keys, EVENTS_MAX);
}

/// Forgets the keys that have been idle for the longest time, so that at most `most` events remain.
fn forget(keys: &mut Keys, most: usize) {
    let mut known: Vec<&mut Key> = keys.values_mut().filter(|key| !key.events.is_empty()).collect();
    known.sort_by_key(|key| key.idle);
    let mut count = 0;
    for key in known {
        count += key.events.len();
        if count > most || key.idle >= FORGET_AFTER {
            (key.events, key.idle) = (Vec::new(), FORGET_AFTER);
        }
    }
}

/// Adds an event to its key. In a run, completions have the key of their invocation.
fn record(event: Event, keys: &mut Keys) {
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
            return false;
        }
        self.undecided |= self.idle >= FORGET_AFTER;
        self.idle = 0;
        if self.undecided {
            self.events.clear();
            return false;
        }
        let options = Options { steps: STEPS, threads: 1, ..Options::default() };
        let valid = History::from_events(self.events.clone())
            .map_or(Valid::Unknown, |history| linearizable::check(&history, kind, &options).valid);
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
            let rest = format!(r#""time":0,"process":0,"f":"{f}","key":"x","value":{value}"#);
            ["invoke", "ok"].map(|kind| format!("{{\"type\":\"{kind}\",{rest}}}\n"))
        };
        let all = [("write", 1), ("write", 2), ("read", reads[0]), ("read", reads[1])];
        let text: String = all.into_iter().flat_map(|(f, value)| op(f, value)).collect();
        jsonl::read(text.as_bytes(), "test").unwrap()
    }

    #[test]
    fn a_stale_read_is_a_violation_and_a_fresh_one_is_not() {
        for (reads, is_violated) in [([2, 2], false), ([2, 1], true)] {
            let mut keys = BTreeMap::new();
            for event in history(reads).events() {
                record(event.to_event(), &mut keys);
            }
            let key = keys.get_mut(&Some(Value::str("x"))).unwrap();
            assert_eq!((key.is_violated(ModelKind::Register), key.undecided), (is_violated, false));
        }
    }

    #[test]
    fn a_forgotten_key_is_undecided_although_its_later_reads_lack_their_write() {
        let (mut keys, history) = (BTreeMap::new(), history([2, 2]));
        for part in history.events().to_vec().chunks(4) {
            for event in part {
                record(event.clone(), &mut keys);
            }
            assert!(!keys.values_mut().any(|key| key.is_violated(ModelKind::Register)));
            forget(&mut keys, 3);
        }
        assert!(keys.values().all(|key| key.undecided && key.events.is_empty()));
    }

    #[test]
    fn a_violation_is_reported_before_the_history_ends() {
        let mut watch = LiveCheck::new(ModelKind::Register);
        history([2, 1]).events().iter().for_each(|event| watch.push(&event.to_event()));
        while !watch.is_violated() {
            thread::sleep(Duration::from_millis(5));
        }
        assert_eq!(watch.describe(), "VIOLATION on key \"x\"");
    }
}
