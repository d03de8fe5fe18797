//! The replicated state machine: keys and their values.
//!
//! It is a pure function of the committed entries in log order, so all nodes reach the same state
//! and the same responses. That includes whether a transaction commits.

use super::command::{Command, Request, Response, Transact, Work, Write};
use super::draft::{Draft, ReadView};
use super::store::{Store, UndoLog};
use crate::api::kv::{self, Op, Session};
use crate::api::txn::{self, MicroOp};
use crate::bugs::Bug;
use crate::node::Config;
use crate::options::Reader;
use crate::replica::{Index, Route, StateMachine};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// The state of a key-value store.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Machine {
    pub(super) values: Store,
    /// The old versions that the open transactions of this node may read. Not replicated.
    #[serde(skip)]
    pub(super) undo_log: UndoLog,
    /// Writes that the built-in bug `fractured-read` delays until the next command.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    put_off: Vec<Write>,
}

impl StateMachine for Machine {
    const API: &'static str = "kv";
    const MORE_APIS: &'static [&'static str] = &["txn"];
    const HAS_SESSIONS: bool = true;

    type Request = Request;
    type Response = Response;
    type Command = Command;
    type Rules = Vec<Bug>;

    fn rules(_: &mut Reader<'_>, config: &Config) -> Vec<Bug> {
        config.bugs.clone()
    }

    fn command(request: Request) -> Result<Command, Response> {
        match request {
            Request::Kv(request) => Ok(Command::Kv(request)),
            Request::Txn(txn::Request { op: txn::Op::Txn { ops, .. }, session }) => {
                Ok(Command::Txn(Transact { work: Work::Complete { ops }, session }))
            }
            Request::Txn(_) => {
                let reason = "a transaction must be sent in one request".to_owned();
                Err(Response::Txn(txn::Response::Refused { reason }))
            }
        }
    }

    fn apply(&mut self, command: &Command, index: Index, bugs: &Vec<Bug>) -> Response {
        let put_off = std::mem::take(&mut self.put_off);
        self.install(&put_off, index);
        let work = match command {
            Command::Kv(request) => return Response::Kv(self.single(&request.op, index)),
            Command::Txn(transact) => &transact.work,
        };
        match work {
            Work::Complete { ops } => Response::Txn(self.whole(ops, index)),
            Work::Commit { unchanged, unchanged_below, writes } => {
                let keys = unchanged.iter().filter(|(key, at)| self.values.changed(key) > **at);
                let prefixes = unchanged_below
                    .iter()
                    .filter(|(key, at)| self.values.changed_below(key) > **at);
                if let Some((key, _)) = keys.chain(prefixes).next() {
                    let reason = format!("conflict: another transaction has changed {key}");
                    return Response::Txn(txn::Response::Aborted { reason });
                }
                let parts = if bugs.contains(&Bug::FracturedRead) { 2 } else { 1 };
                let (now, later) = writes.split_at(writes.len().div_ceil(parts));
                self.install(now, index);
                self.put_off = later.to_vec();
                Response::Txn(txn::Response::Committed { ops: Vec::new() })
            }
            Work::ReadIndex => Response::ReadIndex { index },
        }
    }

    fn error(command: &Command, definite: bool, why: &str) -> Response {
        let reason = why.to_owned();
        match command {
            Command::Kv(_) => Response::Kv(kv::Response::Error { definite, reason }),
            Command::Txn(_) if definite => Response::Txn(txn::Response::Refused { reason }),
            Command::Txn(_) => Response::Txn(txn::Response::Unknown { reason }),
        }
    }

    fn route(command: &Command, bugs: &Vec<Bug>) -> Route {
        match command {
            Command::Kv(kv::Request { op: Op::Read { .. }, .. }) => {
                if bugs.contains(&Bug::FollowerRead) { Route::Local } else { Route::Leader }
            }
            Command::Txn(Transact { work: Work::ReadIndex, .. }) => Route::Leader,
            Command::Kv(_) | Command::Txn(_) => Route::Log,
        }
    }

    fn read(&self, command: &Command, index: Index, _: &Vec<Bug>) -> Response {
        match command {
            Command::Kv(kv::Request { op: Op::Read { key }, .. }) => {
                Response::Kv(kv::Response::Value { value: self.values.get(key) })
            }
            Command::Kv(_) | Command::Txn(_) => Response::ReadIndex { index },
        }
    }

    fn session(command: &Command, bugs: &Vec<Bug>) -> Option<Session> {
        let only_reads = |ops: &[MicroOp]| ops.iter().all(|MicroOp(kind, ..)| kind.is_read_only());
        match command {
            _ if bugs.contains(&Bug::DoubleApply) => None,
            // Reads may run twice, and should not evict other sessions from the table.
            Command::Txn(Transact { work: Work::Complete { ops }, .. }) if only_reads(ops) => None,
            Command::Txn(transact) => transact.session,
            Command::Kv(request) => request.session,
        }
    }

    fn early_response(command: &Command, bugs: &Vec<Bug>) -> Option<Response> {
        let writes = matches!(command, Command::Kv(kv::Request { op: Op::Write { .. }, .. }));
        (writes && bugs.contains(&Bug::AckBeforeCommit)).then_some(Response::Kv(kv::Response::Done))
    }
}

impl Machine {
    /// Applies an operation on one key, as the log entry at `index`.
    pub fn single(&mut self, op: &Op, index: Index) -> kv::Response {
        let (key, value) = match op {
            Op::Read { key } => return kv::Response::Value { value: self.values.get(key) },
            Op::Write { key, value } => (key, value),
            Op::Cas { key, old, new } => match self.values.get(key) {
                seen if seen == *old => (key, new),
                seen => return kv::Response::Mismatch { seen: Some(seen) },
            },
        };
        self.values.put(key, value.clone(), index, &mut self.undo_log);
        kv::Response::Done
    }

    /// Executes a complete transaction. It sees the state at its log index and its own writes.
    fn whole(&mut self, ops: &[MicroOp], index: Index) -> txn::Response {
        let mut draft = Draft::default();
        let view = ReadView::latest(&self.values);
        let results: Result<Vec<MicroOp>, String> =
            ops.iter().map(|op| draft.perform(op, &view)).collect();
        match results {
            Ok(ops) => {
                self.install(&draft.writes, index);
                txn::Response::Committed { ops }
            }
            Err(reason) => txn::Response::Aborted { reason },
        }
    }

    fn install(&mut self, writes: &[Write], index: Index) {
        for write in writes {
            self.values.write(write, index, &mut self.undo_log);
        }
    }

    /// Returns all values by key.
    pub fn values(&self) -> BTreeMap<&str, &Value> {
        self.values.iter().map(|(key, value)| (key.as_str(), value)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::kv::Request;
    use crate::api::txn::Kind;
    use crate::replica::State;
    use serde_json::json;

    fn done() -> Response {
        Response::Kv(kv::Response::Done)
    }

    fn apply(state: &mut State<Machine>, command: &Command, at: u64) -> Response {
        state.apply(command, Index(at), &Vec::new(), 9)
    }

    fn kv(op: Op, seq: u64) -> Command {
        Command::Kv(Request { op, session: Some(Session { client: 1, seq }) })
    }

    fn write(value: i64, seq: u64) -> Command {
        kv(Op::Write { key: "k".into(), value: value.into() }, seq)
    }

    fn transact(work: Work) -> Command {
        Command::Txn(Transact { work, session: None })
    }

    fn whole(ops: &[(Kind, &str, Value)]) -> Command {
        let ops = ops.iter().map(|(kind, key, value)| MicroOp(*kind, (*key).into(), value.clone()));
        transact(Work::Complete { ops: ops.collect() })
    }

    fn commit(unchanged: &[(&str, u64)], write: Write) -> Command {
        let unchanged = unchanged.iter().map(|(key, at)| ((*key).to_owned(), Index(*at))).collect();
        let (unchanged_below, writes) = (BTreeMap::new(), vec![write]);
        transact(Work::Commit { unchanged, unchanged_below, writes })
    }

    #[test]
    fn a_retry_gets_the_recorded_response_and_is_not_applied() {
        let mut state = State::default();
        let cas = kv(Op::Cas { key: "k".into(), old: 1.into(), new: 2.into() }, 2);
        assert_eq!(apply(&mut state, &write(1, 1), 1), done());
        assert_eq!(apply(&mut state, &cas, 2), done());
        assert_eq!(apply(&mut state, &cas, 3), done(), "the recorded response");
        assert_eq!(state.machine.values()["k"], 2);
        let late = apply(&mut state, &write(1, 1), 4);
        std::assert_matches!(late, Response::Kv(kv::Response::Error { definite: false, .. }));
        assert_eq!(state.machine.values()["k"], 2);
    }

    #[test]
    fn a_failed_cas_returns_the_current_value() {
        let mut state = State::default();
        let cas = |seq| kv(Op::Cas { key: "k".into(), old: 1.into(), new: 2.into() }, seq);
        let mismatch = |seen: Value| Response::Kv(kv::Response::Mismatch { seen: Some(seen) });
        assert_eq!(apply(&mut state, &cas(1), 1), mismatch(Value::Null));
        apply(&mut state, &write(7, 2), 2);
        assert_eq!(apply(&mut state, &cas(3), 3), mismatch(7.into()));
    }

    #[test]
    fn a_transaction_sees_its_own_writes_and_leaves_none_if_it_aborts() {
        let mut state = State::default();
        let put = whole(&[
            (Kind::Append, "x", json!(1)),
            (Kind::R, "x", json!(null)),
            (Kind::Add, "y", json!(5)),
        ]);
        let Response::Txn(txn::Response::Committed { ops }) = apply(&mut state, &put, 1) else {
            panic!("not committed");
        };
        assert_eq!(
            serde_json::to_value(&ops).unwrap(),
            json!([["append", "x", 1], ["r", "x", [1]], ["add", "y", 5]])
        );
        let before = state.machine.clone();
        for abort in [
            whole(&[(Kind::W, "x", json!(9)), (Kind::Take, "y", json!(6))]),
            whole(&[(Kind::W, "x", json!(9)), (Kind::None, "y", json!(null))]),
            whole(&[(Kind::W, "x", json!(9)), (Kind::Append, "y", json!(1))]),
        ] {
            let response = apply(&mut state, &abort, 2);
            std::assert_matches!(response, Response::Txn(txn::Response::Aborted { .. }));
            assert_eq!(state.machine, before);
        }
    }

    #[test]
    fn a_commit_aborts_if_a_key_that_it_depends_on_has_changed() {
        let mut state = State::default();
        let set = |value: i64| Write::Set("x".into(), value.into());
        let committed = Response::Txn(txn::Response::Committed { ops: Vec::new() });
        assert_eq!(apply(&mut state, &commit(&[("x", 0)], set(1)), 1), committed);
        let late = apply(&mut state, &commit(&[("x", 0)], set(2)), 2);
        std::assert_matches!(late, Response::Txn(txn::Response::Aborted { .. }));
        assert_eq!(apply(&mut state, &commit(&[("x", 1), ("y", 0)], set(3)), 3), committed);
        assert_eq!(state.machine.values()["x"], &json!(3));
        let below = BTreeMap::from([("x".to_owned(), Index(2))]);
        let (unchanged, writes) = (BTreeMap::new(), vec![set(4)]);
        let phantom = Work::Commit { unchanged, unchanged_below: below, writes };
        let response = apply(&mut state, &transact(phantom), 4);
        std::assert_matches!(response, Response::Txn(txn::Response::Aborted { .. }));
    }
}
