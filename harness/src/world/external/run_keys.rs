//! Renames keys so that no earlier run has used them, for databases that were running before and
//! keep their data.
//!
//! Only the database sees the new names: the history has the names that the workload chose.

use crate::sync::locked;
use quorate_checkers::value::Value;
use quorate_targets::api::{Request, Response, kv, lock, log, queue, store, txn, watch};
use quorate_workloads::generator::Invocation;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{SystemTime, UNIX_EPOCH};

/// How many numbered keys a run may use without reaching those of another run.
const KEYS_PER_RUN: i64 = 1_000_000;

/// The prefix and the offset that make the keys of a run unique. Clones share the set of used
/// keys. The default renames nothing.
#[derive(Clone, Debug, Default)]
pub struct RunKeys {
    /// Precedes the names of keys.
    prefix: String,
    /// Is added to keys that are numbers.
    base: i64,
    /// Is added to the clients of sessions, which must increase from run to run.
    clients: u64,
    /// The names of all keys that requests used.
    used: Arc<Mutex<BTreeSet<String>>>,
}

impl RunKeys {
    /// Creates unique names for a run that begins now.
    pub fn now() -> RunKeys {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        // Random, because runs may begin together. Below 2^53, so exact in every JSON parser.
        let base = (1 + i64::from(rand::random::<u32>())) * KEYS_PER_RUN;
        let clients = since.as_micros() as u64;
        RunKeys { prefix: format!("quorate-{clients:x}-"), base, clients, ..RunKeys::default() }
    }

    /// Returns the prefix of all key names.
    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// Returns the part that the names of all keys and tables contain.
    pub fn id(&self) -> String {
        format!("{:x}", self.clients)
    }

    /// Returns the keys that requests have used so far.
    pub fn used(&self) -> BTreeSet<String> {
        locked(&self.used).clone()
    }

    fn name(&self, key: &str) -> String {
        format!("{}{key}", self.prefix)
    }

    fn key(&self, key: &Value) -> Value {
        match key {
            Value::Str(name) => Value::str(self.name(name)),
            Value::Int(number) => Value::Int(self.base + number),
            other => other.clone(),
        }
    }

    /// Renames the keys of an operation.
    pub(super) fn operation(&self, invocation: &Invocation) -> Invocation {
        let micro = |op: &Value| match op.as_list() {
            Some([kind, key, value]) if kind.as_str() != Some("rp") => {
                Value::list([kind.clone(), self.key(key), value.clone()])
            }
            _ => op.clone(),
        };
        let value = match invocation.value.as_list() {
            Some(ops) if ops.iter().all(|op| op.as_list().is_some()) => {
                ops.iter().map(micro).collect::<Vec<_>>().into()
            }
            _ => invocation.value.clone(),
        };
        let key = invocation.key.as_ref().map(|key| self.key(key));
        Invocation { key, value, ..invocation.clone() }
    }

    /// Renames the keys of an API request.
    pub fn request(&self, mut request: Request) -> Request {
        let mut used = locked(&self.used);
        let mut rename = |key: &mut String| {
            *key = self.name(key);
            used.insert(key.clone());
        };
        match &mut request {
            Request::Kv(request) => match &mut request.op {
                kv::Op::Read { key } | kv::Op::Write { key, .. } | kv::Op::Cas { key, .. } => {
                    rename(key);
                }
            },
            Request::Store(request) => match &mut request.op {
                store::Op::Read { key }
                | store::Op::Write { key, .. }
                | store::Op::Cas { key, .. }
                | store::Op::Delete { key, .. }
                | store::Op::Add { key, .. }
                | store::Op::Remove { key, .. }
                | store::Op::Elements { key, .. }
                | store::Op::Increment { key, .. }
                | store::Op::Count { key } => rename(key),
            },
            Request::Txn(request) => {
                if let txn::Op::Txn { ops, .. } = &mut request.op {
                    for txn::MicroOp(_, key, _) in ops {
                        rename(key);
                    }
                }
            }
            Request::Lock(
                lock::Request::Acquire { key, .. } | lock::Request::Release { key, .. },
            )
            | Request::Log(
                log::Request::Assign { key, .. }
                | log::Request::Send { key, .. }
                | log::Request::Poll { key, .. },
            ) => rename(key),
            Request::Events(request) => rename(&mut request.feed),
            Request::Queue(
                queue::Request::Enqueue { queue, .. }
                | queue::Request::Dequeue { queue }
                | queue::Request::Redrive { queue },
            ) => rename(queue),
            Request::Log(log::Request::Transact { steps, session }) => {
                session.client += self.clients;
                for step in steps {
                    if let log::Request::Send { key, .. } | log::Request::Poll { key, .. } = step {
                        rename(key);
                    }
                }
            }
            Request::Queue(queue::Request::Settle { .. })
            | Request::Log(log::Request::Subscribe { .. } | log::Request::Consume { .. })
            | Request::Orders(_) => {}
            Request::Watch(
                watch::Request::Put { root, .. } | watch::Request::Watch { root, .. },
            ) => rename(root),
        }
        request
    }

    /// Gives the keys in an answer the names that the history has.
    pub fn response(&self, mut response: Response) -> Response {
        match &mut response {
            Response::Log(response) => self.restore(response),
            Response::Txn(
                txn::Response::Committed { ops } | txn::Response::CommittedAt { ops, .. },
            ) => {
                for txn::MicroOp(_, key, _) in ops {
                    self.restore_key(key);
                }
            }
            // The others contain no keys, or keys below the one in the request.
            _ => {}
        }
        response
    }

    fn restore(&self, response: &mut log::Response) {
        match response {
            log::Response::Assigned { key, .. } | log::Response::Polled { key, .. } => {
                self.restore_key(key);
            }
            log::Response::Consumed { messages, .. } => {
                // A subscriber also gets the logs of others.
                messages.retain(|(key, ..)| key.starts_with(&self.prefix));
                for (key, _, _) in messages {
                    self.restore_key(key);
                }
            }
            log::Response::Transacted { results } => {
                for result in results {
                    self.restore(result);
                }
            }
            _ => {}
        }
    }

    fn restore_key(&self, key: &mut String) {
        *key = key.trim_prefix(self.prefix()).to_owned();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_renamed_and_values_are_not() {
        let keys = RunKeys { prefix: "p-".into(), base: 100, ..RunKeys::default() };
        let write = Invocation::new("write").key("k1").value(7);
        assert_eq!(keys.operation(&write), Invocation::new("write").key("p-k1").value(7));
        let op = |key: i64| Value::list([Value::str("append"), key.into(), 5.into()]);
        let txn = Invocation::new("txn").value(vec![op(3)]);
        assert_eq!(keys.operation(&txn), Invocation::new("txn").value(vec![op(103)]));
        let cas = Invocation::new("cas").key("k1").value(vec![Value::Int(1), Value::Int(2)]);
        assert_eq!(keys.operation(&cas).value, cas.value);
    }

    #[test]
    fn runs_that_begin_together_have_different_numbered_keys() {
        let bases: BTreeSet<i64> = (0..30).map(|_| RunKeys::now().base).collect();
        assert_eq!(bases.len(), 30);
    }

    #[test]
    fn answers_have_the_keys_of_the_history() {
        let keys = RunKeys { prefix: "p-".into(), base: 100, ..RunKeys::default() };
        let polled = |key: &str| {
            let polled = log::Response::Polled { key: key.to_owned(), messages: Vec::new() };
            Response::Log(log::Response::Transacted { results: vec![polled] })
        };
        assert_eq!(keys.response(polled("p-k1")), polled("k1"));
        let committed = |key: &str| {
            let ops = serde_json::from_value(serde_json::json!([["r", key, null]])).unwrap();
            Response::Txn(txn::Response::CommittedAt { ops, time: 1 })
        };
        assert_eq!(keys.response(committed("p-k1")), committed("k1"));
    }
}
