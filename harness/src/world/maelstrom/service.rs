//! The services that nodes may use: key-value stores with strong or weak consistency, and a
//! source of timestamps. They behave like Maelstrom's (`maelstrom.service`).
//!
//! | name | consistency |
//! |---|---|
//! | `lin-kv` | linearizable |
//! | `seq-kv` | sequentially consistent: reads may be up to 31 changes behind, but never go back |
//! | `lww-kv` | eventually consistent: two replicas, the last write wins |
//! | `lin-tso` | numbers from 0, each greater than the previous one |

use super::envelope::{Endpoint, Service};
use quorate_checkers::value::Value;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;

/// How many states of `seq-kv` are visible to reads.
const STATES: u64 = 32;

/// The state of all services.
pub(super) struct Services {
    linear: BTreeMap<Value, Value>,
    sequential: Sequential,
    replicas: [Replica; 2],
    timestamp: u64,
    rng: ChaCha8Rng,
}

impl Services {
    pub(super) fn new(seed: Seed) -> Services {
        Services {
            linear: BTreeMap::new(),
            sequential: Sequential::default(),
            replicas: Default::default(),
            timestamp: 0,
            rng: seed.stream("maelstrom/services"),
        }
    }

    /// Serves a request. Returns the body of the reply, without `in_reply_to`.
    pub(super) fn serve(&mut self, service: Service, client: Endpoint, body: &Value) -> Value {
        if service == Service::LinTso {
            if body.get("type").and_then(Value::as_str) != Some("ts") {
                return error(10, "lin-tso supports only `ts`");
            }
            self.timestamp += 1;
            return reply("ts_ok", [("ts", (self.timestamp - 1).into())]);
        }
        let request = match Request::of(body, service != Service::LwwKv) {
            Ok(request) => request,
            Err(error) => return error,
        };
        match service {
            Service::SeqKv => self.sequential.serve(client, &request, &mut self.rng),
            Service::LwwKv => self.eventual(&request),
            _ => {
                let (reply, change) = request.on(self.linear.get(request.key));
                self.linear.extend(change.map(|value| (request.key.clone(), value.clone())));
                reply
            }
        }
    }

    /// Merges a random replica into a random one, then serves the request from a random one.
    fn eventual(&mut self, request: &Request<'_>) -> Value {
        let mut any = || self.rng.random_range(0..self.replicas.len());
        let (from, to, at) = (any(), any(), any());
        let source = self.replicas[from].clone();
        self.replicas[to].learn(source);
        let replica = &mut self.replicas[at];
        let known = replica.values.get(request.key).map(|(_, value)| value);
        let (reply, change) = request.on(known);
        if let Some(value) = change {
            replica.values.insert(request.key.clone(), (replica.clock, value.clone()));
            replica.clock += 1;
        }
        reply
    }
}

/// An operation on a key.
struct Request<'a> {
    key: &'a Value,
    action: Action<'a>,
}

enum Action<'a> {
    Read,
    Write(&'a Value),
    Cas { from: &'a Value, to: &'a Value, creates: bool },
}

impl<'a> Request<'a> {
    /// Parses a request. The error is the reply that says what is wrong with it.
    fn of(body: &'a Value, can_create: bool) -> Result<Request<'a>, Value> {
        let field = |name: &str| {
            body.get(name).ok_or_else(|| error(12, &format!("the request has no `{name}`")))
        };
        let action = match body.get("type").and_then(Value::as_str) {
            Some("read") => Action::Read,
            Some("write") => Action::Write(field("value")?),
            Some("cas") => {
                let wanted = body.get("create_if_not_exists");
                let creates = can_create && wanted == Some(&Value::Bool(true));
                // As in Maelstrom. JavaScript omits the `undefined` value of a new key.
                let from = body.get("from").unwrap_or(&Value::Null);
                Action::Cas { from, to: field("to")?, creates }
            }
            _ => return Err(error(10, "this service supports only `read`, `write` and `cas`")),
        };
        Ok(Request { key: field("key")?, action })
    }

    /// Applies the request to the current value of its key. Returns the reply, and the new value
    /// if it changes.
    fn on(&self, known: Option<&Value>) -> (Value, Option<&'a Value>) {
        match (&self.action, known) {
            (Action::Read, Some(value)) => (reply("read_ok", [("value", value.clone())]), None),
            (Action::Write(value), _) => (reply("write_ok", []), Some(value)),
            (Action::Cas { from, to, .. }, Some(value)) if *from == value => {
                (reply("cas_ok", []), Some(to))
            }
            (Action::Cas { from, .. }, Some(value)) => {
                (error(22, &format!("current value {value} is not {from}")), None)
            }
            (Action::Cas { to, creates: true, .. }, None) => (reply("cas_ok", []), Some(to)),
            (Action::Read | Action::Cas { .. }, None) => (error(20, "key does not exist"), None),
        }
    }
}

fn reply<const N: usize>(kind: &str, fields: [(&str, Value); N]) -> Value {
    Value::object([("type", Value::str(kind))].into_iter().chain(fields))
}

fn error(code: i64, text: &str) -> Value {
    reply("error", [("code", code.into()), ("text", text.into())])
}

/// A store in which clients may see old states, but never one older than they have already seen.
#[derive(Default)]
struct Sequential {
    /// The number of the newest state.
    newest: u64,
    /// For each key, its values with the states in which they were written.
    versions: BTreeMap<Value, Vec<(u64, Value)>>,
    /// The state that each client saw last.
    seen: BTreeMap<Endpoint, u64>,
}

impl Sequential {
    fn at(&self, key: &Value, state: u64) -> Option<&Value> {
        self.versions.get(key)?.iter().rfind(|(since, _)| *since <= state).map(|(_, value)| value)
    }

    /// Serves a request. The request is first applied to a random state, which is at least as new
    /// as the last one that the client saw. If it changes nothing there, this state is its place in
    /// the sequential order. Otherwise it is applied to the newest state, and creates the next one.
    /// So no client ever goes back, as sequential consistency requires.
    fn serve(&mut self, client: Endpoint, request: &Request<'_>, rng: &mut ChaCha8Rng) -> Value {
        let oldest = (self.newest + 1).saturating_sub(STATES);
        let seen = self.seen.get(&client).copied().unwrap_or(0).max(oldest);
        let state = rng.random_range(seen..=self.newest);
        let known = self.at(request.key, state);
        let (reply, change) = request.on(known);
        if change.is_none_or(|value| Some(value) == known) {
            self.seen.insert(client, state);
            return reply;
        }
        // Changes always apply to the newest state.
        let known = self.at(request.key, self.newest);
        let (reply, change) = request.on(known);
        let change = change.filter(|value| Some(*value) != known);
        self.newest += 1;
        self.seen.insert(client, self.newest);
        if let Some(value) = change {
            let versions = self.versions.entry(request.key.clone()).or_default();
            versions.push((self.newest, value.clone()));
            let oldest = (self.newest + 1).saturating_sub(STATES);
            let hidden = versions.iter().take_while(|(since, _)| *since <= oldest).count();
            versions.drain(..hidden.saturating_sub(1));
        }
        reply
    }
}

/// One of several copies, with a Lamport clock.
#[derive(Clone, Default)]
struct Replica {
    clock: u64,
    values: BTreeMap<Value, (u64, Value)>,
}

impl Replica {
    /// Merges the newer values of another replica. If two values are equally new, the other's
    /// wins, as in Maelstrom.
    fn learn(&mut self, other: Replica) {
        self.clock = self.clock.max(other.clock);
        for (key, (time, value)) in other.values {
            if self.values.get(&key).is_none_or(|(own, _)| *own <= time) {
                self.values.insert(key, (time, value));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_targets::node::NodeId;

    fn ask(services: &mut Services, service: Service, node: u16, body: &str) -> String {
        let body = Value::from_json(body).unwrap();
        services.serve(service, Endpoint::Node(NodeId(node)), &body).to_string()
    }

    #[test]
    fn services_support_read_write_and_cas() {
        for service in [Service::LinKv, Service::SeqKv] {
            let mut services = Services::new(Seed(1));
            let mut ask = |body: &str| ask(&mut services, service, 1, body);
            assert!(ask(r#"{"type":"read","key":"x"}"#).contains("\"code\":20"));
            assert!(ask(r#"{"type":"cas","key":"x","from":0,"to":1}"#).contains("\"code\":20"));
            let create =
                r#"{"type":"cas","key":"x","from":0,"to":[1],"create_if_not_exists":true}"#;
            assert_eq!(ask(create), r#"{"type":"cas_ok"}"#);
            assert_eq!(ask(r#"{"type":"read","key":"x"}"#), r#"{"type":"read_ok","value":[1]}"#);
            assert!(ask(r#"{"type":"cas","key":"x","from":0,"to":1}"#).contains("\"code\":22"));
            let create = r#"{"type":"cas","key":"y","to":1,"create_if_not_exists":true}"#;
            assert!(ask(create).contains("cas_ok") && ask(create).contains("\"code\":22"));
            assert_eq!(ask(r#"{"type":"write","key":7,"value":2}"#), r#"{"type":"write_ok"}"#);
            assert!(ask(r#"{"type":"write","key":7}"#).contains("\"code\":12"));
            assert!(ask(r#"{"type":"delete","key":7}"#).contains("\"code\":10"));
        }
    }

    #[test]
    fn seq_kv_may_return_stale_values_but_never_goes_back() {
        let mut services = Services::new(Seed(2));
        let (mut last, mut late) = (-1, 0);
        for written in 0..1_000_i64 {
            let write = format!(r#"{{"type":"write","key":"x","value":{written}}}"#);
            ask(&mut services, Service::SeqKv, 1, &write);
            let read = ask(&mut services, Service::SeqKv, 2, r#"{"type":"read","key":"x"}"#);
            let value = Value::from_json(&read).unwrap().get("value").and_then(Value::as_int);
            let Some(value) = value else { continue };
            assert!(value >= last && value > written - STATES as i64, "{value} after {last}");
            late += i32::from(value < written);
            last = value;
        }
        assert!(late > 100, "{late}");
        let own = ask(&mut services, Service::SeqKv, 1, r#"{"type":"read","key":"x"}"#);
        assert!(own.contains("999"), "a writer sees its own write: {own}");
    }

    #[test]
    fn lww_kv_converges_and_timestamps_increase() {
        let mut services = Services::new(Seed(3));
        ask(&mut services, Service::LwwKv, 1, r#"{"type":"write","key":"x","value":1}"#);
        let read = r#"{"type":"read","key":"x"}"#;
        let reads: Vec<String> =
            (0..100).map(|_| ask(&mut services, Service::LwwKv, 1, read)).collect();
        assert!(reads[50..].iter().all(|reply| reply.contains("\"value\":1")), "{reads:?}");
        for ts in 0..3 {
            let expected = format!(r#"{{"type":"ts_ok","ts":{ts}}}"#);
            assert_eq!(ask(&mut services, Service::LinTso, 1, r#"{"type":"ts"}"#), expected);
        }
    }
}
