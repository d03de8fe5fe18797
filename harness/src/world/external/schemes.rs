//! The table of the built-in clients, by the scheme of their URLs.

use super::{etcd, http, sql, template};
use crate::checking;
use quorate_targets::names::UnknownName;
use quorate_workloads::registry;
use std::collections::BTreeMap;

/// A kind of built-in client.
#[derive(Clone, Copy, Debug)]
pub struct Scheme {
    /// The start of its URLs.
    pub name: &'static str,
    /// Alternative schemes.
    also: &'static [&'static str],
    /// The port of URLs that have none.
    port: u16,
    /// The servers that it supports, in one line.
    pub about: &'static str,
    /// Returns whether it supports a workload.
    runs: fn(&registry::Entry) -> bool,
    /// The options in the query of its URLs, which docs/targets.md describes. `None` if the query
    /// is passed on to the server.
    pub options: Option<&'static [&'static str]>,
}

/// The start of URLs for Redis.
pub(super) const REDIS: &str = "redis://";
/// The start of URLs for NATS.
pub(super) const NATS: &str = "nats://";
/// The start of URLs for `RabbitMQ`.
pub(super) const RABBITMQ: &str = "amqp://";

/// The workloads for Redis.
const REDIS_WORKLOADS: [&str; 9] = [
    "register",
    "append",
    "wr",
    "mini-txn",
    "write-skew",
    "set",
    "g-counter",
    "pn-counter",
    "lock",
];

/// All built-in clients.
pub const SCHEMES: [Scheme; 7] = [
    Scheme {
        name: http::SCHEME,
        also: &[],
        port: 80,
        about: "any server that implements the HTTP API in docs/targets.md",
        runs: |entry| ["kv", "txn"].contains(&entry.api),
        options: None,
    },
    Scheme {
        name: etcd::SCHEME,
        also: &[],
        port: 2379,
        about: "etcd, through its JSON gateway",
        runs: |entry| etcd::WORKLOADS.contains(&entry.name),
        options: Some(etcd::OPTIONS),
    },
    Scheme {
        name: REDIS,
        also: &[],
        port: 6379,
        about: "Redis or Valkey",
        runs: |entry| REDIS_WORKLOADS.contains(&entry.name),
        options: Some(&["sentinel", "wait"]),
    },
    Scheme {
        name: NATS,
        also: &[],
        port: 4222,
        about: "NATS with JetStream",
        runs: |entry| ["queue", "log"].contains(&entry.name),
        options: Some(&["replicas"]),
    },
    Scheme {
        name: RABBITMQ,
        also: &[],
        port: 5672,
        about: "RabbitMQ",
        runs: |entry| entry.name == "queue",
        options: Some(&["type"]),
    },
    Scheme {
        name: sql::POSTGRES,
        also: &["postgresql://"],
        port: 5432,
        about: "PostgreSQL",
        runs: |entry| sql::WORKLOADS.contains(&entry.name),
        options: Some(sql::OPTIONS),
    },
    Scheme {
        name: sql::MYSQL,
        also: &["mariadb://"],
        port: 3306,
        about: "MySQL or MariaDB",
        runs: |entry| sql::WORKLOADS.contains(&entry.name),
        options: Some(sql::OPTIONS),
    },
];

/// Finds the client for a URL scheme.
pub fn scheme(name: &str) -> Option<&'static Scheme> {
    SCHEMES.iter().find(|scheme| scheme.name == name || scheme.also.contains(&name))
}

/// Returns whether a URL scheme is that of a SQL database.
pub fn is_sql(name: &str) -> bool {
    scheme(name).is_some_and(|scheme| [sql::POSTGRES, sql::MYSQL].contains(&scheme.name))
}

/// Returns whether the client for a URL and its scheme can find out which node leads. One that
/// follows the primary would find it at every node.
pub fn reports_leader(name: &str, url: &str) -> bool {
    !url.contains(sql::SESSION_ATTRS)
        && scheme(name).is_none_or(|scheme| ![NATS, RABBITMQ].contains(&scheme.name))
}

/// Adds the port to each address of a node in the URL of a built-in client, so that it gets a
/// tunnel. The client would otherwise keep an address that a container loses when it restarts.
pub(super) fn with_ports(client: &str) -> String {
    let known = client.split_inclusive("://").next().and_then(scheme);
    let Some(usual) = known.map(|it| it.port.to_string()) else { return client.to_owned() };
    let own = client.split_once("{ip}:").and_then(|(_, it)| it.split(['/', '?', '&', ',']).next());
    let port = own.map_or(usual.as_str(), |it| &it[..template::closing(it).unwrap_or(it.len())]);
    ["{ip}", "{first}"].iter().fold(client.to_owned(), |url, address| {
        let (with_port, whole) = (format!("{address}:"), format!("{address}:{port}"));
        let parts: Vec<_> = url.split(&with_port).map(|it| it.replace(address, &whole)).collect();
        parts.join(&with_port)
    })
}

impl Scheme {
    /// Returns whether this binary contains the client.
    pub fn is_included(&self) -> bool {
        cfg!(feature = "databases") || [http::SCHEME, etcd::SCHEME, NATS].contains(&self.name)
    }

    /// Returns the workloads that it supports, each with the model that it is checked against.
    /// The arguments matter only for SQL databases.
    pub(super) fn promises(
        &self,
        level: sql::Level,
        has_replicas: bool,
    ) -> BTreeMap<String, String> {
        let promise = |entry: &registry::Entry| {
            let model = is_sql(self.name).then(|| sql::promise(entry, level, has_replicas));
            let model = model.unwrap_or_else(|| Some(checking::default_guarantee(entry)))?;
            Some((entry.name.to_owned(), model.to_owned()))
        };
        registry::WORKLOADS.iter().filter(|entry| (self.runs)(entry)).filter_map(promise).collect()
    }

    /// Checks that all options in the query of a URL are known. The URL may contain placeholders.
    pub fn check_query(&self, url: &str) -> Result<(), UnknownName> {
        let Some(known) = self.options else { return Ok(()) };
        let query = url.split_once('?').map_or("", |(_, query)| query);
        let known = || known.iter().copied();
        let mut names = query.split('&').filter_map(|pair| pair.split('=').next());
        let odd = names.find(|name| !name.is_empty() && !known().any(|known| known == *name));
        odd.map_or(Ok(()), |odd| Err(UnknownName::new("option", odd, known()).owned_by(self.name)))
    }
}
