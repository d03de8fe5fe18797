//! The state that a Maelstrom client keeps between operations: its position in each log.

use super::rpc::{Form, Rpc, RpcError};
use crate::completion::{failed, ok};
use crate::generator::Invocation;
use crate::workload::Completion;
use quorate_checkers::history::EventType;
use quorate_checkers::value::Value;
use std::collections::BTreeMap;

/// A client of a workload, which runs one operation at a time.
#[derive(Clone, Debug)]
pub struct Client {
    workload: String,
    /// The next offset to read in each log.
    offsets: BTreeMap<Value, Value>,
}

/// What an operation needs to complete.
#[derive(Clone, Debug, PartialEq)]
pub enum ClientStep {
    /// The reply to this request.
    Send(Rpc),
    /// Nothing: it has this completion.
    Done(Completion),
}

impl Client {
    /// Creates a client that has read nothing.
    pub fn new(workload: &str) -> Client {
        Client { workload: workload.to_owned(), offsets: BTreeMap::new() }
    }

    /// Begins an operation.
    pub fn begin(&mut self, invocation: &Invocation) -> ClientStep {
        let value = invocation.value.clone();
        ClientStep::Send(match (invocation.f.as_str(), invocation.value.as_map()) {
            ("crash", _) => {
                self.offsets.clear();
                let crashed = failed(invocation, EventType::Info, "crashed", "as requested");
                return ClientStep::Done(crashed);
            }
            ("assign", Some(offsets)) => {
                self.offsets = offsets.iter().cloned().collect();
                return ClientStep::Done(ok(value));
            }
            ("assign", _) => Rpc::new("list_committed_offsets", "keys", value, Form::Offsets),
            ("poll", _) => {
                let offsets = Value::Map(self.offsets.clone().into_iter().collect());
                Rpc::new("poll", "offsets", offsets, Form::Messages)
            }
            _ => Rpc::of(&self.workload, invocation),
        })
    }

    /// Completes an operation with the reply to its request. May also return a request that
    /// commits offsets.
    pub fn end(
        &mut self,
        invocation: &Invocation,
        rpc: &Rpc,
        reply: Result<Value, RpcError>,
    ) -> (Completion, Option<Rpc>) {
        let mut completion = rpc.completion(invocation, reply);
        if completion.kind != EventType::Ok {
            return (completion, None);
        }
        let commit = match invocation.f.as_str() {
            "assign" => {
                let committed = std::mem::replace(&mut completion.value, invocation.value.clone());
                let before = std::mem::take(&mut self.offsets);
                for key in invocation.value.as_list().unwrap_or_default() {
                    let stored = key.as_str().and_then(|name| committed.get(name));
                    let stored = stored.filter(|offset| offset.as_int().is_some());
                    let from = before.get(key).or(stored).cloned().unwrap_or(Value::Int(0));
                    self.offsets.insert(key.clone(), from);
                }
                None
            }
            "poll" => self.advance_offsets(&completion.value),
            _ => None,
        };
        (completion, commit)
    }

    /// Moves the positions past the polled messages. Returns the request that commits them.
    fn advance_offsets(&mut self, polled: &Value) -> Option<Rpc> {
        let messages = polled.as_list()?.first()?.as_list()?.get(1)?.as_map()?;
        let offset = |pair: &Value| pair.as_list()?.first()?.as_int();
        let mut commits = Vec::new();
        for (key, pairs) in messages {
            if let Some(last) = pairs.as_list().and_then(|it| it.iter().filter_map(offset).max()) {
                self.offsets.insert(key.clone(), Value::Int(last.saturating_add(1)));
                commits.push((key.clone(), Value::Int(last)));
            }
        }
        (!commits.is_empty())
            .then(|| Rpc::new("commit_offsets", "offsets", Value::Map(commits.into()), Form::Done))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json(text: &str) -> Value {
        Value::from_json(text).unwrap()
    }

    /// Runs an operation with this reply. Returns the request, the result, and the committed
    /// offsets.
    fn step(client: &mut Client, f: &str, value: &str, reply: &str) -> [String; 3] {
        let invocation = Invocation::new(f).value(json(value));
        let ClientStep::Send(rpc) = client.begin(&invocation) else { panic!("{f} needs a reply") };
        let (completion, confirm) = client.end(&invocation, &rpc, Ok(json(reply)));
        let confirm = confirm.map_or_default(|rpc| rpc.body(2).to_string());
        [rpc.body(1).to_string(), completion.value.to_string(), confirm]
    }

    #[test]
    fn polls_continue_after_the_last_offset() {
        let client = &mut Client::new("kafka");
        let committed_offset = r#"{"type":"list_committed_offsets_ok","offsets":{"a":5}}"#;
        let [request, value, _] = step(client, "assign", r#"["a","b"]"#, committed_offset);
        assert_eq!(request, r#"{"type":"list_committed_offsets","msg_id":1,"keys":["a","b"]}"#);
        assert_eq!(value, r#"["a","b"]"#);
        let polled = r#"{"type":"poll_ok","msgs":{"a":[[5,1],[7,2]],"b":null}}"#;
        let [request, value, confirmed] = step(client, "poll", r#"[["poll"]]"#, polled);
        assert_eq!(request, r#"{"type":"poll","msg_id":1,"offsets":{"a":5,"b":0}}"#);
        assert_eq!(value, r#"[["poll",{"a":[[5,1],[7,2]],"b":[]}]]"#);
        assert_eq!(confirmed, r#"{"type":"commit_offsets","msg_id":2,"offsets":{"a":7}}"#);
        let [request, ..] =
            step(client, "poll", r#"[["poll"]]"#, r#"{"type":"poll_ok","msgs":null}"#);
        assert!(request.contains(r#"{"a":8,"b":0}"#), "{request}");
        let sent = r#"{"type":"send_ok","offset":9}"#;
        let [request, value, _] = step(client, "send", r#"[["send","a",3]]"#, sent);
        assert_eq!(request, r#"{"type":"send","msg_id":1,"key":"a","msg":3}"#);
        assert_eq!(value, r#"[["send","a",[9,3]]]"#);
    }
}
