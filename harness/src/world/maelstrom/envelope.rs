//! The messages of Maelstrom's protocol, one per line, with their senders and receivers.

use crate::plan::nemesis::names;
use quorate_checkers::value::Value;
use quorate_targets::node::NodeId;
use quorate_targets::sim::message_log::truncated;
use std::fmt;

quorate_checkers::named_enum! {
    /// A service that nodes may use.
    pub(super) enum Service {
        LinKv = "lin-kv",
        SeqKv = "seq-kv",
        LwwKv = "lww-kv",
        LinTso = "lin-tso",
    }
}

/// A sender or receiver of messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Endpoint {
    /// A process of the program under test.
    Node(NodeId),
    /// A service that Quorate provides.
    Service(Service),
    /// A client, by number.
    Client(u64),
}

impl Endpoint {
    /// Finds the endpoint with this name, if there is one.
    fn of_name(name: &str, members: &[NodeId]) -> Option<Endpoint> {
        if let Some(service) = Service::ALL.into_iter().find(|service| service.name() == name) {
            return Some(Endpoint::Service(service));
        }
        match name.strip_prefix('c') {
            Some(number) => number.parse().ok().map(Endpoint::Client),
            None => names::node(name).filter(|node| members.contains(node)).map(Endpoint::Node),
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Endpoint::Node(node) => node.fmt(f),
            Endpoint::Service(service) => f.write_str(service.name()),
            Endpoint::Client(number) => write!(f, "c{number}"),
        }
    }
}

/// A message.
#[derive(Clone, Debug)]
pub(super) struct Envelope {
    pub(super) from: Endpoint,
    pub(super) to: Endpoint,
    pub(super) body: Value,
    /// The line that its sender wrote, after the first brace. Absent if the line already has an
    /// `id`.
    text: Option<String>,
}

impl Envelope {
    pub(super) fn new(from: Endpoint, to: Endpoint, body: Value) -> Envelope {
        Envelope { from, to, body, text: None }
    }

    /// Parses a line that a node printed. The error says why it is not a valid message.
    pub(super) fn parse(line: &str, members: &[NodeId]) -> Result<Envelope, String> {
        let with_limits = "it is not JSON with valid Unicode and at most 100 levels";
        let why = if line.starts_with('{') { with_limits } else { "it is not JSON" };
        let value = Value::from_json(line).ok_or(why)?;
        let party = |name: &str| {
            let field = value.get(name).ok_or_else(|| format!("it has no `{name}`"))?;
            let text = field.as_str().ok_or_else(|| format!("its `{name}` is not a string"))?;
            Endpoint::of_name(text, members)
                .ok_or_else(|| format!("there is no node, client or service `{text}`"))
        };
        let (from, to) = (party("src")?, party("dest")?);
        // The two would answer each other forever.
        if let (Endpoint::Service(_), Endpoint::Service(_)) = (from, to) {
            return Err("its `src` and its `dest` are both services".into());
        }
        let body = value.get("body").ok_or("it has no `body`")?;
        if body.as_map().is_none() {
            return Err("its `body` is not an object".into());
        }
        let text = value.get("id").is_none().then(|| line.trim().get(1..).unwrap_or("").to_owned());
        Ok(Envelope { from, to, body: body.clone(), text })
    }

    /// Returns the line for the receiver, which contains the number of the message as `id`.
    pub(super) fn line(&self, number: u64) -> String {
        let Envelope { from, to, body, text } = self;
        match text {
            Some(text) => format!("{{\"id\":{number},{text}\n"),
            None => format!(
                "{{\"id\":{number},\"src\":\"{from}\",\"dest\":\"{to}\",\"body\":{body}}}\n"
            ),
        }
    }

    pub(super) fn kind(&self) -> &str {
        self.body.get("type").and_then(Value::as_str).unwrap_or("message")
    }

    /// Returns its content without type and message numbers, cut to a maximum length.
    pub(super) fn content(&self) -> String {
        const BYTES_MAX: usize = 160;
        const HIDDEN: [&str; 3] = ["type", "msg_id", "in_reply_to"];
        let pairs = self.body.as_map().unwrap_or_default().iter();
        let pairs = pairs.filter_map(|(name, value)| Some((name.as_str()?, value)));
        let mut shown = pairs.filter(|(name, _)| !HIDDEN.contains(name)).enumerate();
        // A password must be masked before it is cut.
        let head = truncated(3 * BYTES_MAX, |out| {
            shown.try_for_each(|(at, (name, value))| {
                write!(out, "{}{name}: {value}", if at == 0 { "" } else { ", " })
            })
        });
        truncated(BYTES_MAX, |out| out.write_str(&crate::secret::mask(&head)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEMBERS: [NodeId; 2] = [NodeId(1), NodeId(2)];

    #[test]
    fn messages_are_forwarded_with_their_number() {
        let big = r#"{"src":"n1","dest":"n2","body":{"type":"x","id":340282366920938463463374607431768211455}}"#;
        let envelope = Envelope::parse(big, &MEMBERS).unwrap();
        assert_eq!(envelope.line(7), format!("{{\"id\":7,{}\n", &big[1..]));
        assert_eq!(envelope.kind(), "x");
        let numbered = r#" {"id":3,"dest":"lin-kv","src":"n1","body":{"type":"read","key":[1]}} "#;
        let envelope = Envelope::parse(numbered, &MEMBERS).unwrap();
        let expected = r#"{"id":7,"src":"n1","dest":"lin-kv","body":{"type":"read","key":[1]}}"#;
        assert_eq!(envelope.line(7).trim_end(), expected);
        assert_eq!(envelope.content(), "key: [1]");
    }

    #[test]
    fn malformed_messages_are_explained() {
        for (line, why) in [
            ("Hello!", "it is not JSON"),
            ("7", "it has no `src`"),
            (r#"{"src":"n1"}"#, "it has no `dest`"),
            (r#"{"src":"n1","dest":2}"#, "its `dest` is not a string"),
            (r#"{"src":"n1","dest":"n3","body":{}}"#, "there is no node, client or service `n3`"),
            (r#"{"src":"lin-kv","dest":"lin-kv"}"#, "its `src` and its `dest` are both services"),
            (r#"{"src":"n1","dest":"n2"}"#, "it has no `body`"),
            (r#"{"src":"n1","dest":"c2","body":[]}"#, "its `body` is not an object"),
        ] {
            assert_eq!(Envelope::parse(line, &MEMBERS).unwrap_err(), why, "{line}");
        }
    }

    #[test]
    fn long_messages_are_cut_at_character_boundaries() {
        let body = Value::Map([("a".into(), "ü".repeat(500).into())].into());
        let envelope = Envelope::new(Endpoint::Client(1), Endpoint::Node(NodeId(1)), body);
        assert!(envelope.content().len() < 170 && envelope.content().ends_with("ü…"));
    }
}
