//! The messages that operations sent and polled, step by step, in flat arrays.

use super::super::Findings;
use super::TRANSACTIONS;
use crate::FxMap;
use crate::history::{EventType, History, OpIndex, OpView};
use crate::value::Value;
use rustc_hash::FxBuildHasher;
use std::ops::Range;

/// An operation that sends or polls messages.
pub(super) struct Txn {
    /// The position of the operation in the history.
    pub(super) position: u32,
    /// Its range in [`Steps::sent`].
    pub(super) sent: Range<u32>,
    /// Its range in [`Steps::polled`].
    pub(super) polled: Range<u32>,
    /// The first event that returned a message which no other operation can have sent.
    pub(super) first_seen: Option<OpIndex>,
}

/// A message, identified by its key and its value. A client that sends a value again, because it
/// does not know the outcome, may create several messages; they are treated as one.
#[derive(Default)]
pub(super) struct Message<'a> {
    pub(super) key: u32,
    pub(super) value: &'a Value,
    /// The first operation that sent it and did not fail, and the number of such operations,
    /// including those before the history.
    pub(super) sender: Option<u32>,
    pub(super) sends: u32,
    /// Whether the log had it at first.
    pub(super) is_initial: bool,
    /// The first operation that failed to send it.
    pub(super) refused: Option<u32>,
    /// The first offset that any operation reported for it.
    pub(super) offset: Option<i64>,
    /// The operation that reported this offset.
    pub(super) placed_by: u32,
    /// The first operation to end among those that polled it.
    pub(super) reader: Option<u32>,
    /// Whether one of them did not fail. After an abort, its consumer must poll it again.
    pub(super) is_consumed: bool,
    /// The first and the last event that returned it from a poll.
    pub(super) first_polled: Option<OpIndex>,
    pub(super) last_polled: Option<OpIndex>,
}

impl Message<'_> {
    /// Returns the operation that sent it, if only one is possible.
    pub(super) fn only_sender(&self) -> Option<u32> {
        self.sender.filter(|_| self.sends == 1)
    }

    /// Returns its offset, if only one is possible.
    pub(super) fn only_offset(&self) -> Option<i64> {
        self.offset.filter(|_| self.sends == 1)
    }
}

/// A step of an operation, which sent or polled a message.
#[derive(Clone, Copy)]
pub(super) struct Step {
    pub(super) txn: u32,
    pub(super) message: u32,
    pub(super) offset: Option<i64>,
}

/// All steps of a history.
pub(super) struct Steps<'a> {
    pub(super) history: &'a History,
    pub(super) keys: Vec<Value>,
    pub(super) txns: Vec<Txn>,
    pub(super) messages: Vec<Message<'a>>,
    pub(super) sent: Vec<Step>,
    pub(super) polled: Vec<Step>,
    /// Whether a poll crashed, or polls and assignments may precede an excerpt.
    pub(super) lacks_polls: bool,
    /// Whether the history lacks its beginning, where clients may have subscribed.
    pub(super) is_excerpt: bool,
    key_numbers: FxMap<Value, u32>,
    message_numbers: FxMap<(u32, &'a Value), u32>,
}

impl<'a> Steps<'a> {
    pub(super) fn of(history: &'a History, findings: &mut Findings) -> Steps<'a> {
        let (count, is_excerpt) = (history.operations().len(), history.lacks_beginning());
        let mut steps = Steps {
            history,
            keys: Vec::new(),
            txns: Vec::with_capacity(count),
            messages: Vec::new(),
            sent: Vec::new(),
            polled: Vec::new(),
            lacks_polls: is_excerpt,
            is_excerpt,
            key_numbers: FxMap::default(),
            // Growing the table would fetch every value again.
            message_numbers: FxMap::with_capacity_and_hasher(count / 2, FxBuildHasher),
        };
        for op in history.ops().filter(|op| TRANSACTIONS.contains(&op.f().as_str())) {
            let (sent, polled) = (steps.sent.len() as u32, steps.polled.len() as u32);
            if steps.read(&op).is_none() {
                let index = op.invoke.index;
                findings.give_up(format!("event {index} is a {} with malformed steps", op.f()));
            }
            steps.txns.push(Txn {
                position: op.position as u32,
                sent: sent..steps.sent.len() as u32,
                polled: polled..steps.polled.len() as u32,
                first_seen: None,
            });
        }
        if !history.initial().is_null() {
            steps.add_initial(findings);
        }
        for message in &steps.messages {
            let Some(txn) = message.only_sender() else { continue };
            let txn = &mut steps.txns[txn as usize];
            txn.first_seen = txn.first_seen.into_iter().chain(message.first_polled).min();
        }
        steps
    }

    /// Adds the messages that the logs had at first, also to logs of which polls show nothing.
    fn add_initial(&mut self, findings: &mut Findings) {
        let history = self.history;
        for op in history.ops().filter(|op| op.f().as_str() == "assign") {
            for (key, _) in assigned_logs(op.input()) {
                self.key(key);
            }
        }
        for key in 0..self.keys.len() {
            for value in findings.initial_items(history, Some(&self.keys[key])) {
                let number = self.message(key as u32, value);
                let message = &mut self.messages[number as usize];
                (message.sends, message.is_initial) = (message.sends + 1, true);
            }
        }
    }

    pub(super) fn op(&self, txn: u32) -> OpView<'a> {
        self.history.op(self.txns[txn as usize].position as usize)
    }

    pub(super) fn sent_by(&self, txn: u32) -> &[Step] {
        let Range { start, end } = self.txns[txn as usize].sent;
        &self.sent[start as usize..end as usize]
    }

    pub(super) fn polled_by(&self, txn: u32) -> &[Step] {
        let Range { start, end } = self.txns[txn as usize].polled;
        &self.polled[start as usize..end as usize]
    }

    /// Returns whether the messages that an operation sent must be in the log.
    pub(super) fn is_committed(&self, txn: u32) -> bool {
        self.op(txn).outcome == EventType::Ok || self.txns[txn as usize].first_seen.is_some()
    }

    /// Returns whether operations are on different objects, whose logs may have the same names.
    pub(super) fn mixes_keys(&self) -> bool {
        let log = |step: &Step| self.messages[step.message as usize].key;
        // Keys are no objects if each only names one of the logs that its operation sent to.
        let names_log = |txn: u32| {
            let (sent, key) = (self.sent_by(txn), self.op(txn).key());
            let named = key.and_then(|key| self.known_key(key));
            key.is_none() || sent.is_empty() || sent.iter().any(|step| Some(log(step)) == named)
        };
        let mut objects = self.history.ops().filter_map(|op| op.key());
        let is_mixed = objects.next().is_some_and(|first| objects.any(|other| other != first));
        is_mixed && !(0..self.txns.len() as u32).all(names_log)
    }

    /// Returns the number of a key.
    pub(super) fn key(&mut self, key: &Value) -> u32 {
        if let Some(number) = self.key_numbers.get(key) {
            return *number;
        }
        let key = canonical(key);
        let new = self.keys.len() as u32;
        *self.key_numbers.entry(key).or_insert_with_key(|key| {
            self.keys.push(key.clone());
            new
        })
    }

    /// Returns the number of a key that was sent to or polled.
    pub(super) fn known_key(&self, key: &Value) -> Option<u32> {
        self.key_numbers.get(&canonical(key)).copied()
    }

    fn message(&mut self, key: u32, value: &'a Value) -> u32 {
        *self.message_numbers.entry((key, value)).or_insert_with(|| {
            self.messages.push(Message { key, value, ..Message::default() });
            self.messages.len() as u32 - 1
        })
    }

    /// Stores the steps of an operation. Returns `None` if they are malformed.
    fn read(&mut self, op: &OpView<'a>) -> Option<()> {
        let result = op.complete.and_then(|event| event.value().as_list());
        // Without offsets, the completion of a failure can replace an empty invocation.
        let is_step = |step: &Value| {
            step.as_list().is_some_and(|it| it.get(2).and_then(Value::as_list).is_none())
        };
        let listed = result.filter(|all| op.outcome == EventType::Fail && all.iter().all(is_step));
        let requested = op.input().as_list()?;
        let requested = listed.filter(|_| requested.is_empty()).unwrap_or(requested);
        let done = result.filter(|done| done.len() == requested.len());
        let has_more = op.outcome != EventType::Ok
            && result.is_some_and(|all| all.len() > requested.len() && all[0].as_list().is_some());
        if op.outcome == EventType::Ok && done.is_none() || has_more {
            return None;
        }
        self.lacks_polls |= op.outcome == EventType::Info && requested.is_empty();
        for (step, requested) in done.unwrap_or(requested).iter().zip(requested) {
            match (step.as_list()?, requested.as_list()?) {
                ([f, key, sent], [_, _, value]) if f.as_str() == Some("send") => {
                    self.send(op, key, sent, value)?;
                }
                ([f, result @ ..], _) if f.as_str() == Some("poll") && result.len() < 2 => {
                    let (before, result) =
                        (self.polled.len(), result.first().filter(|it| !it.is_null()));
                    let logs = result.map_or(Some(&[][..]), Value::as_map)?;
                    for (key, messages) in logs.iter().filter(|(_, it)| !it.is_null()) {
                        self.poll(op, key, messages.as_list()?)?;
                    }
                    // An empty result of a poll that crashed may be only a placeholder.
                    self.lacks_polls |=
                        op.outcome == EventType::Info && self.polled.len() == before;
                }
                _ => return None,
            }
        }
        Some(())
    }

    /// Stores a step that sent `value`. Its result `sent` is `[offset,value]`, or only the value.
    fn send(&mut self, op: &OpView<'a>, key: &Value, sent: &Value, value: &'a Value) -> Option<()> {
        let offset = match sent.as_list() {
            _ if sent == value => None,
            // Kafka's clients report an unknown offset as -1 or -1001.
            Some([Value::Null | Value::Int(..0), same]) if same == value => None,
            // Those in Go report 0 with an error.
            Some([Value::Int(0), same]) if same == value && op.outcome != EventType::Ok => None,
            Some([offset, same]) if same == value => Some(offset.as_int()?),
            _ => return None,
        };
        let txn = self.txns.len() as u32;
        let key = self.key(key);
        let message = self.message(key, value);
        self.sent.push(Step { txn, message, offset });
        let message = &mut self.messages[message as usize];
        if op.outcome == EventType::Fail {
            message.refused.get_or_insert(txn);
        } else {
            message.sender.get_or_insert(txn);
            message.sends += 1;
        }
        Some(())
    }

    fn poll(&mut self, op: &OpView<'a>, key: &Value, messages: &'a [Value]) -> Option<()> {
        let (txn, key) = (self.txns.len() as u32, self.key(key));
        let end = op.end();
        for message in messages {
            let [offset, value] = message.as_list()? else { return None };
            let offset = if offset.is_null() { None } else { Some(offset.as_int()?) };
            let message = self.message(key, value);
            self.polled.push(Step { txn, message, offset });
            let message = &mut self.messages[message as usize];
            message.last_polled = end.max(message.last_polled);
            message.is_consumed |= op.outcome != EventType::Fail;
            if message.reader.is_none() || message.first_polled > end {
                (message.reader, message.first_polled) = (Some(txn), end);
            }
        }
        Some(())
    }
}

/// Returns the logs in the argument of an `assign`, each with its start or `null`.
pub(super) fn assigned_logs(keys: &Value) -> impl Iterator<Item = (&Value, &Value)> + Clone {
    let listed = keys.as_items().unwrap_or_default().iter().map(|key| (key, &Value::Null));
    listed.chain(keys.as_map().unwrap_or_default().iter().map(|(key, from)| (key, from)))
}

/// Returns the integer that a key spells, if it does: `"1"` and 1 are the same key, because JSON
/// objects only have strings as names. For the same reason, a list is replaced by its text.
fn canonical(key: &Value) -> Value {
    if key.as_list().is_some() {
        return Value::str(key.to_string());
    }
    let number = key.as_str().and_then(|text| {
        let number: i64 = text.parse().ok()?;
        (number.to_string() == text).then_some(Value::Int(number))
    });
    number.unwrap_or_else(|| key.clone())
}
