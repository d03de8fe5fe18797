//! For tests of your own: records the calls to a service and their results, and checks them.
//!
//! Each task or thread gets a clone of one [`Recorder`]. It records the start of an operation,
//! performs it, and records the result:
//!
//! ```
//! use quorate_checkers::Recorder;
//! use std::collections::BTreeMap;
//! use std::sync::Mutex;
//!
//! let store = Mutex::new(BTreeMap::new());
//! let recorder = Recorder::new();
//! std::thread::scope(|scope| {
//!     for client in 0..4 {
//!         let (recorder, store) = (recorder.clone(), &store);
//!         scope.spawn(move || {
//!             for n in 0..50 {
//!                 let value = client * 50 + n; // unique values show the most
//!                 let write = recorder.write("x", value);
//!                 store.lock().unwrap().insert("x", value);
//!                 write.ok(());
//!                 let read = recorder.read("x");
//!                 read.ok(store.lock().unwrap().get("x").copied());
//!             }
//!         });
//!     }
//! });
//! recorder.assert_linearizable();
//! ```
//!
//! This also works in `async` functions: a pending operation may be held across an `await`. If it
//! is dropped before its end, because its task was cancelled or panicked, its outcome is unknown:
//! it may have taken effect, may do so later, or never will. [`Pending::info`] has the same
//! meaning, for example after a timeout. Use [`Pending::fail`] only if the operation certainly
//! did not take effect.
//!
//! All objects are initially empty, and keys have no value. If the test starts with data, record
//! its writes.
//!
//! # Other objects
//!
//! [`Recorder::invoke`] accepts every operation that [`ModelKind`] lists. The type of the object
//! is guessed from the operations, or given by name ([`Recorder::assert_model`]). Results are
//! what methods in Rust usually return: `()`, a `bool` or an `Option`. The `remove` of a set must
//! return a `bool`, because `None` looks like `()`.
//!
//! ```
//! use quorate_checkers::Recorder;
//!
//! let (recorder, mut queue) = (Recorder::new(), std::collections::VecDeque::new());
//! let push = recorder.invoke("enqueue", 7);
//! queue.push_back(7);
//! push.ok(());
//! for _ in 0..2 {
//!     let pop = recorder.invoke("dequeue", ());
//!     pop.ok(queue.pop_front());
//! }
//! recorder.assert_linearizable();
//! ```
//!
//! # Transactions
//!
//! A transaction is recorded step by step: a write before it is sent, and a read after it has
//! returned. All transactions together must be strictly serializable, or satisfy the model that
//! you name:
//!
//! ```
//! use quorate_checkers::Recorder;
//!
//! let recorder = Recorder::new();
//! // Two transfers at once, each of which sees nothing of the other.
//! let (first, second) = (recorder.begin(), recorder.begin());
//! for (transaction, reads, writes) in [(&first, "x", "y"), (&second, "y", "x")] {
//!     transaction.read(reads, None::<i64>);
//!     transaction.write(writes, 1);
//! }
//! first.ok();
//! second.ok();
//! recorder.assert_model("snapshot-isolation");
//! let report = recorder.check();
//! assert_eq!(report.anomalies[0].kind, "G2-item"); // write skew
//! ```

mod check;
mod evidence;
mod record;

use crate::history::{EventType, History};
use crate::value::Value;
use crate::verdict::{CheckerReport, Valid};
use check::ExpectedModel;
use record::{Record, request_of};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

#[cfg(doc)]
use crate::linearizable::ModelKind;

/// Records operations from any number of threads and tasks, in the order in which its methods are
/// called.
///
/// Clones share one record. Each clone is a client, and its successive operations form a session.
/// This matters for locks and for models weaker than linearizability. After an unknown outcome, or
/// if its operations overlap, it counts as several clients; then name the holder of a `lock` in the
/// value of `acquire` and `release`.
#[derive(Debug)]
pub struct Recorder {
    record: Arc<Mutex<Record>>,
    client: usize,
}

fn lock(record: &Mutex<Record>) -> MutexGuard<'_, Record> {
    // If a thread panicked while holding the lock, it did so between two events.
    record.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Default for Recorder {
    fn default() -> Recorder {
        let mut record = Record::default();
        let client = record.client();
        Recorder { record: Arc::new(Mutex::new(record)), client }
    }
}

impl Clone for Recorder {
    /// Creates another client of the same record.
    fn clone(&self) -> Recorder {
        let client = lock(&self.record).client();
        Recorder { record: Arc::clone(&self.record), client }
    }
}

impl Recorder {
    /// Creates an empty record.
    pub fn new() -> Recorder {
        Recorder::default()
    }

    /// Begins to read a key. Pass the value to [`Pending::ok`], or `None` if there is none.
    pub fn read(&self, key: impl Into<Value>) -> Pending {
        self.invoke_on(key, "read", ())
    }

    /// Begins to write a key. If the write is refused, use [`Pending::fail`].
    pub fn write(&self, key: impl Into<Value>, value: impl Into<Value>) -> Pending {
        self.invoke_on(key, "write", value)
    }

    /// Begins to replace the value of a key if it is `old`. Pass `false` to [`Pending::ok`] if it
    /// was not.
    pub fn cas(
        &self,
        key: impl Into<Value>,
        old: impl Into<Value>,
        new: impl Into<Value>,
    ) -> Pending {
        self.invoke_on(key, "cas", Value::list([old.into(), new.into()]))
    }

    /// Begins any operation on the only object of the test: `invoke("enqueue", 7)`,
    /// `invoke("dequeue", ())`.
    pub fn invoke(&self, f: &str, value: impl Into<Value>) -> Pending {
        self.pending(f, None, value.into())
    }

    /// Begins any operation on one of several objects.
    pub fn invoke_on(&self, key: impl Into<Value>, f: &str, value: impl Into<Value>) -> Pending {
        self.pending(f, Some(key.into()), value.into())
    }

    /// Begins a transaction.
    pub fn begin(&self) -> Transaction {
        let pending = self.pending("txn", None, Value::list([]));
        lock(&self.record).accesses.insert(pending.invoke, Vec::new());
        Transaction(pending)
    }

    fn pending(&self, f: &str, key: Option<Value>, value: Value) -> Pending {
        let invoke = lock(&self.record).invoke(self.client, f, key, value);
        Pending { record: Arc::clone(&self.record), client: self.client, invoke, ended: false }
    }

    /// Returns all events recorded so far, for any checker of this crate or to write them to a
    /// file.
    pub fn history(&self) -> History {
        let record = lock(&self.record);
        let mut events = record.events.clone();
        for (invoke, accesses) in &record.accesses {
            events[*invoke].value = request_of(accesses);
        }
        // The only possible error is more events than an index can count.
        History::from_events(events).unwrap_or_default()
    }

    /// Checks whether the operations recorded so far are linearizable, with each key as a
    /// separate object. Transactions must be strictly serializable.
    pub fn check(&self) -> CheckerReport {
        let history = self.history();
        check::check(&history, &ExpectedModel::guess(&history))
    }

    /// Panics unless the recorded operations are linearizable, or strictly serializable if they
    /// are transactions. The message shows the few operations that contradict each other. Also
    /// panics if the question cannot be decided, or if no operation was answered.
    #[track_caller]
    pub fn assert_linearizable(&self) {
        let history = self.history();
        assert_holds(&history, &ExpectedModel::guess(&history));
    }

    /// Panics unless the recorded operations satisfy the object type or isolation level of this
    /// name, such as `stack`, `semaphore` or `snapshot-isolation`. `quorate list models` lists
    /// them. The weaker models of registers need `quorate check`.
    #[track_caller]
    pub fn assert_model(&self, name: &str) {
        assert_holds(&self.history(), &ExpectedModel::named(name));
    }
}

#[track_caller]
fn assert_holds(history: &History, claim: &ExpectedModel) {
    let report = check::check(history, claim);
    let why = report.why.as_deref().unwrap_or_default();
    match report.valid {
        Valid::True => {}
        Valid::Unknown => panic!("cannot decide whether the recorded history is valid: {why}"),
        Valid::False => panic!("{}", evidence::failure_message(history, claim, &report)),
    }
}

/// A pending operation. If it is dropped, its outcome is unknown.
#[derive(Debug)]
#[must_use = "dropped at once, the operation has an unknown outcome"]
pub struct Pending {
    record: Arc<Mutex<Record>>,
    client: usize,
    /// The position of the invocation.
    invoke: usize,
    ended: bool,
}

impl Pending {
    /// Records that the operation succeeded with this result; `()` if it has none.
    pub fn ok(self, answer: impl Into<Value>) {
        self.end(EventType::Ok, answer.into());
    }

    /// Records that the operation did not take effect, and never will.
    pub fn fail(self) {
        self.end(EventType::Fail, Value::Null);
    }

    /// Records that the outcome is unknown. Dropping the operation does the same.
    pub fn info(self) {
        drop(self);
    }

    fn end(mut self, kind: EventType, answer: Value) {
        self.ended = true;
        lock(&self.record).complete(self.client, self.invoke, kind, answer);
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        if !self.ended {
            lock(&self.record).complete(self.client, self.invoke, EventType::Info, Value::Null);
        }
    }
}

/// A pending transaction. If it is dropped, it may or may not have been committed.
#[derive(Debug)]
#[must_use = "dropped at once, the transaction has an unknown outcome"]
pub struct Transaction(Pending);

impl Transaction {
    /// Records that the transaction read a key and saw this value: `None` if there was none, and
    /// a list if the key is appended to.
    pub fn read(&self, key: impl Into<Value>, seen: impl Into<Value>) {
        self.access("r", key.into(), seen.into());
    }

    /// Records a write to a key. Call this before the write is sent.
    pub fn write(&self, key: impl Into<Value>, value: impl Into<Value>) {
        self.access("w", key.into(), value.into());
    }

    /// Records an append to the list of a key. Call this before the append is sent.
    pub fn append(&self, key: impl Into<Value>, value: impl Into<Value>) {
        self.access("append", key.into(), value.into());
    }

    fn access(&self, f: &str, key: Value, value: Value) {
        let access = Value::list([Value::str(f), key, value]);
        lock(&self.0.record).accesses.entry(self.0.invoke).or_default().push(access);
    }

    /// Records that the transaction was committed.
    pub fn ok(self) {
        self.0.ok(());
    }

    /// Records that the transaction was rolled back.
    pub fn fail(self) {
        self.0.fail();
    }

    /// Records that the outcome is unknown. Dropping the transaction does the same.
    pub fn info(self) {
        self.0.info();
    }
}

#[cfg(test)]
mod tests;
