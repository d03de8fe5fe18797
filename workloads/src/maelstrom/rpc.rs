//! Converts operations to messages of Maelstrom's protocol, and replies to completions.
//!
//! Operations with an unknown outcome are `info`, except reads, which are `fail`. The protocol
//! defines which errors are definite. It uses numbers as the keys of registers: `k7` becomes 7.

use crate::answer::are_same;
use crate::completion::{failed, ok, uncertain};
use crate::generator::Invocation;
use crate::kv;
use crate::workload::Completion;
use quorate_checkers::final_phase::{key_text, plain};
use quorate_checkers::history::EventType;
use quorate_checkers::protocol::MALFORMED_REPLY;
use quorate_checkers::value::Value;

/// The errors of the protocol: code, name, and whether the operation certainly had no effect.
const ERRORS: [(i64, &str, bool); 11] = [
    (0, "timeout", false),
    (1, "node-not-found", true),
    (10, "not-supported", true),
    (11, "temporarily-unavailable", true),
    (12, "malformed-request", true),
    (13, "crash", false),
    (14, "abort", true),
    (KEY_DOES_NOT_EXIST, "key-does-not-exist", true),
    (21, "key-already-exists", true),
    (PRECONDITION_FAILED, kv::PRECONDITION_FAILED, true),
    (30, "txn-conflict", true),
];
const KEY_DOES_NOT_EXIST: i64 = 20;
const PRECONDITION_FAILED: i64 = 22;

/// The reason why a request has no reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RpcError {
    /// It never reached its node.
    Refused(String),
    /// It may have reached its node.
    Unknown(String),
}

/// The required content of a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// Nothing: the result of the operation is its argument.
    Done,
    /// A field with any value.
    Any(&'static str),
    /// A set, as a list in any order. It is sorted so that people can compare it. `null` means
    /// empty.
    List(&'static str),
    /// A whole number.
    Number(&'static str),
    /// The transaction, with the values that it read.
    Transaction,
    /// The offset of the sent message.
    Offset,
    /// Messages with their offsets, by log.
    Messages,
    /// Offsets, by log.
    Offsets,
}

/// A request, with the expected form of its reply.
#[derive(Clone, Debug, PartialEq)]
pub struct Rpc {
    kind: &'static str,
    fields: Vec<(&'static str, Value)>,
    form: Form,
}

impl Rpc {
    /// Returns the request for an operation of this workload.
    pub fn of(workload: &str, invocation: &Invocation) -> Rpc {
        let value = || invocation.value.clone();
        let key = || ("key", number(invocation.key.as_ref()));
        let (kind, fields, form) = match (&*invocation.f, workload) {
            ("echo", _) => ("echo", vec![("echo", value())], Form::Any("echo")),
            ("generate", _) => ("generate", vec![], Form::Any("id")),
            ("broadcast", _) => ("broadcast", vec![("message", value())], Form::Done),
            ("read", "broadcast") => ("read", vec![], Form::List("messages")),
            ("add", "g-set") => ("add", vec![("element", value())], Form::Done),
            ("read", "g-set") => ("read", vec![], Form::List("value")),
            ("add", _) => ("add", vec![("delta", value())], Form::Done),
            ("read", "lin-kv") => ("read", vec![key()], Form::Any("value")),
            ("read", _) => ("read", vec![], Form::Number("value")),
            ("write", _) => ("write", vec![key(), ("value", value())], Form::Done),
            ("cas", _) => {
                let (from, to) = invocation.value.as_pair().unwrap_or((&Value::Null, &Value::Null));
                ("cas", vec![key(), ("from", from.clone()), ("to", to.clone())], Form::Done)
            }
            ("send", _) => {
                let step = invocation.value.as_list().and_then(|steps| steps.first()?.as_list());
                let part = |at: usize| step.and_then(|step| step.get(at).cloned());
                let (key, msg) = (part(1).unwrap_or_default(), part(2).unwrap_or_default());
                ("send", vec![("key", key), ("msg", msg)], Form::Offset)
            }
            _ => ("txn", vec![("txn", value())], Form::Transaction),
        };
        Rpc { kind, fields, form }
    }

    /// Returns a request with one field.
    pub(super) fn new(kind: &'static str, field: &'static str, value: Value, form: Form) -> Rpc {
        Rpc { kind, fields: vec![(field, value)], form }
    }

    /// Returns the body of the request, with this message number.
    pub fn body(&self, msg_id: u64) -> Value {
        let head = [("type", self.kind.into()), ("msg_id", msg_id.into())];
        Value::object(head.into_iter().chain(self.fields.iter().cloned()))
    }

    /// Converts the reply to the completion of the operation.
    pub fn completion(
        &self,
        invocation: &Invocation,
        reply: Result<Value, RpcError>,
    ) -> Completion {
        let uncertain = uncertain(self.is_read_only());
        let reply = match reply {
            Ok(reply) => reply,
            Err(RpcError::Refused(why)) => {
                return failed(invocation, EventType::Fail, "refused", why);
            }
            Err(RpcError::Unknown(why)) => return failed(invocation, uncertain, "unknown", why),
        };
        let kind = reply.get("type").and_then(Value::as_str).unwrap_or_default();
        if kind == "error" {
            return self.error(invocation, &reply, uncertain);
        }
        let result = if kind.strip_suffix("_ok") == Some(self.kind) {
            self.result(invocation, &reply)
        } else {
            Err(format!("a reply of type `{}_ok`", self.kind))
        };
        let result = result.map_err(|wanted| format!("expected {wanted}, but got {reply}"));
        result.map_or_else(|why| failed(invocation, uncertain, MALFORMED_REPLY, why), ok)
    }

    fn is_read_only(&self) -> bool {
        let reads = |op: &Value| op.as_list().is_some_and(|op| op[0].as_str() == Some("r"));
        match self.fields.first() {
            Some(("txn", ops)) => ops.as_list().unwrap_or_default().iter().all(reads),
            _ => ["read", "list_committed_offsets"].contains(&self.kind),
        }
    }

    /// Returns the result in a reply of the right type, or a description of what is missing.
    fn result(&self, invocation: &Invocation, reply: &Value) -> Result<Value, String> {
        let field = |name: &str| reply.get(name).ok_or_else(|| format!("a field `{name}`"));
        let integer = |name: &str| match field(name)? {
            number if number.as_int().is_some() => Ok(number.clone()),
            _ => Err(format!("a whole number in `{name}`")),
        };
        match self.form {
            Form::Done => Ok(invocation.value.clone()),
            Form::Any(name) => field(name).cloned(),
            Form::List(name) => match field(name)? {
                Value::Null => Ok(Value::list([])),
                list @ Value::List(_) => Ok(plain(list)),
                _ => Err(format!("a list in `{name}`")),
            },
            Form::Number(name) => integer(name),
            Form::Transaction => match field("txn")? {
                done if are_same(&invocation.value, done) => Ok(with_nothing(done)),
                _ => Err("the requested operations in `txn`, in the same order".into()),
            },
            Form::Offset => {
                let [key, message] = [0, 1].map(|at| self.fields[at].1.clone());
                let placed = Value::list([integer("offset")?, message]);
                Ok(Value::list([Value::list([Value::str("send"), key, placed])]))
            }
            Form::Messages => {
                let wanted = "lists of [offset, message] by key in `msgs`";
                let messages = messages(field("msgs")?).ok_or(wanted)?;
                Ok(Value::list([Value::list([Value::str("poll"), messages])]))
            }
            Form::Offsets => match field("offsets")? {
                offsets @ (Value::Map(_) | Value::Null) => Ok(offsets.clone()),
                _ => Err("an object in `offsets`".into()),
            },
        }
    }

    fn error(&self, invocation: &Invocation, reply: &Value, uncertain: EventType) -> Completion {
        let code = reply.get("code").and_then(Value::as_int);
        let known = ERRORS.iter().find(|(known, ..)| Some(*known) == code);
        match (self.kind, code) {
            // The value of a register that was never written.
            ("read", Some(KEY_DOES_NOT_EXIST)) if matches!(self.form, Form::Any(_)) => {
                return ok(Value::Null);
            }
            ("cas", Some(KEY_DOES_NOT_EXIST)) => {
                return kv::precondition_failed(invocation, Some(Value::Null));
            }
            // The protocol does not return the value that was found.
            ("cas", Some(PRECONDITION_FAILED)) => return kv::precondition_failed(invocation, None),
            _ => {}
        }
        let (name, definite) =
            known.map_or(("unknown-error", false), |(_, name, sure)| (*name, *sure));
        let kind = if definite { EventType::Fail } else { uncertain };
        failed(invocation, kind, name, key_text(reply.get("text").unwrap_or(reply)))
    }
}

/// Returns the number in the name of a key; other keys do not change.
fn number(key: Option<&Value>) -> Value {
    let key = key.cloned().unwrap_or_default();
    let digits = key.as_str().and_then(|name| name.strip_prefix('k')?.parse::<i64>().ok());
    digits.map_or(key, Value::Int)
}

/// Returns lists of messages with their offsets, by key, or `None` if `value` has another form.
/// Some languages write `null` for an empty list.
fn messages(value: &Value) -> Option<Value> {
    let is_placed =
        |pair: &Value| matches!(pair.as_list(), Some([offset, _]) if offset.as_int().is_some());
    let list = |(key, list): &(Value, Value)| {
        let pairs = if list.is_null() { &[] } else { list.as_list()? };
        pairs.iter().all(is_placed).then(|| (key.clone(), Value::list(pairs.to_vec())))
    };
    let lists = if value.is_null() { &[] } else { value.as_map()? };
    Some(Value::Map(lists.iter().map(list).collect::<Option<_>>()?))
}

/// Replaces 0 by `null` in the results of reads. No workload writes 0, and some languages return
/// it for missing values.
fn with_nothing(done: &Value) -> Value {
    let read = |op: &Value| match op.as_list() {
        Some([f, key, Value::Int(0)]) if f.as_str() == Some("r") => {
            Value::list([f.clone(), key.clone(), Value::Null])
        }
        _ => op.clone(),
    };
    Value::list(done.as_list().unwrap_or_default().iter().map(read).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use EventType::{Fail, Info, Ok as Done};

    fn json(text: &str) -> Value {
        Value::from_json(text).unwrap()
    }

    fn ask([workload, f, value]: [&str; 3]) -> (Rpc, Invocation) {
        let invocation = Invocation::new(f).key("k3").value(json(value));
        (Rpc::of(workload, &invocation), invocation)
    }

    #[test]
    fn operations_become_requests() {
        for (workload, f, value, expected) in [
            ("echo", "echo", "\"a\"", r#"{"type":"echo","msg_id":7,"echo":"a"}"#),
            ("unique-ids", "generate", "null", r#"{"type":"generate","msg_id":7}"#),
            ("broadcast", "broadcast", "5", r#"{"type":"broadcast","msg_id":7,"message":5}"#),
            ("g-set", "add", "5", r#"{"type":"add","msg_id":7,"element":5}"#),
            ("pn-counter", "add", "-5", r#"{"type":"add","msg_id":7,"delta":-5}"#),
            ("lin-kv", "read", "null", r#"{"type":"read","msg_id":7,"key":3}"#),
            ("lin-kv", "cas", "[1,2]", r#"{"type":"cas","msg_id":7,"key":3,"from":1,"to":2}"#),
            (
                "txn-list-append",
                "txn",
                r#"[["r",1,null]]"#,
                r#"{"type":"txn","msg_id":7,"txn":[["r",1,null]]}"#,
            ),
        ] {
            assert_eq!(ask([workload, f, value]).0.body(7).to_string(), expected);
        }
    }

    const READ: [&str; 3] = ["broadcast", "read", "null"];
    const BROADCAST: [&str; 3] = ["broadcast", "broadcast", "5"];
    const ADD: [&str; 3] = ["g-counter", "add", "5"];
    const CAS: [&str; 3] = ["lin-kv", "cas", "[1,2]"];

    /// Workload, operation and argument; then the reply, the outcome, and its result or error.
    const REPLIES: [([&str; 3], &str, EventType, &str); 14] = [
        (["echo", "echo", "\"a\""], r#"{"type":"echo_ok","echo":"b"}"#, Done, "\"b\""),
        (READ, r#"{"type":"read_ok","messages":null}"#, Done, "[]"),
        (["g-set", "read", "null"], r#"{"type":"read_ok","value":[10,9]}"#, Done, "[9,10]"),
        (READ, r#"{"type":"read_ok","messages":7}"#, Fail, MALFORMED_REPLY),
        (BROADCAST, r#"{"type":"brodcast_ok"}"#, Info, MALFORMED_REPLY),
        (["g-counter", "read", "null"], r#"{"type":"read_ok","value":"7"}"#, Fail, MALFORMED_REPLY),
        (ADD, r#"{"type":"error","code":13,"text":"x"}"#, Info, "crash"),
        (ADD, r#"{"type":"error","code":11,"text":"x"}"#, Fail, "temporarily-unavailable"),
        (ADD, r#"{"type":"error","code":1001}"#, Info, "unknown-error"),
        (["lin-kv", "read", "null"], r#"{"type":"error","code":20}"#, Done, "null"),
        (CAS, r#"{"type":"error","code":22,"text":"x"}"#, Fail, r#"["precondition-failed"]"#),
        (
            ["txn", "txn", r#"[["r",1,null],["r",4,null],["w",2,3]]"#],
            r#"{"type":"txn_ok","txn":[["r",1,9],["r",4,0],["w",2,3]]}"#,
            Done,
            r#"[["r",1,9],["r",4,null],["w",2,3]]"#,
        ),
        (
            ["txn", "txn", r#"[["r",1,null],["w",2,3]]"#],
            r#"{"type":"txn_ok","txn":[["r",1,9],["w",2,4]]}"#,
            Info,
            MALFORMED_REPLY,
        ),
        (
            ["txn", "txn", r#"[["r",1,null]]"#],
            r#"{"type":"txn_ok","txn":[["w",1,9]]}"#,
            Fail,
            MALFORMED_REPLY,
        ),
    ];

    #[test]
    fn replies_become_completions() {
        for (operation, reply, kind, expected) in REPLIES {
            let (rpc, invocation) = ask(operation);
            let completion = rpc.completion(&invocation, Result::Ok(json(reply)));
            assert_eq!(completion.kind, kind, "{reply}");
            let shown = completion.error.unwrap_or(completion.value).to_string();
            assert!(shown.contains(expected), "{shown}");
        }
    }

    #[test]
    fn missing_answers_are_uncertain_unless_the_operation_only_reads() {
        let (read, reads) = ask(READ);
        let (write, writes) = ask(BROADCAST);
        let unknown = || Err(RpcError::Unknown("no answer".into()));
        let refused = || Err(RpcError::Refused("down".into()));
        assert_eq!(read.completion(&reads, unknown()).kind, Fail);
        assert_eq!(write.completion(&writes, unknown()).kind, Info);
        assert_eq!(write.completion(&writes, refused()).kind, Fail);
    }
}
