//! The current addresses of the nodes.

use crate::node::NodeId;
use reqwest::Url;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, PoisonError, RwLock};

/// The address of a node: the parts of its URLs before and after the path of an API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Server {
    root: String,
    query: String,
}

impl Server {
    /// Parses a URL, which may contain a path and a query.
    fn at(url: &str) -> Server {
        let (root, query) = url.split_at(url.find('?').unwrap_or(url.len()));
        Server { root: root.trim_end_matches('/').to_owned(), query: query.to_owned() }
    }

    /// Returns whether a URL has the scheme, the host and the port of this server.
    pub(super) fn serves(&self, url: &Url) -> bool {
        Url::parse(&self.root).is_ok_and(|root| root.origin() == url.origin())
    }

    /// Returns the URL of an API.
    pub(super) fn url(&self, api: &str) -> String {
        format!("{}/{api}{}", self.root, self.query)
    }
}

/// The current address of each running node. Clones share the entries. A restarted node has
/// another port, so its entry changes.
#[derive(Clone, Debug, Default)]
pub struct AddressBook {
    entries: Arc<RwLock<BTreeMap<NodeId, Arc<Server>>>>,
}

impl AddressBook {
    /// Returns the address of `node`; `None` while it is down.
    pub fn get(&self, node: NodeId) -> Option<Arc<Server>> {
        self.entries.read().unwrap_or_else(PoisonError::into_inner).get(&node).cloned()
    }

    /// Returns the address of the node that serves a URL.
    pub(super) fn find(&self, url: &Url) -> Option<Arc<Server>> {
        let entries = self.entries.read().unwrap_or_else(PoisonError::into_inner);
        entries.values().find(|server| server.serves(url)).cloned()
    }

    /// Sets the address of `node`, or with `None` marks it as down.
    pub fn set(&self, node: NodeId, addr: Option<SocketAddr>) {
        match addr {
            Some(addr) => self.set_url(node, &format!("http://{addr}")),
            None => _ = self.entries.write().unwrap_or_else(PoisonError::into_inner).remove(&node),
        }
    }

    /// Sets the URL of `node`.
    pub fn set_url(&self, node: NodeId, url: &str) {
        let mut entries = self.entries.write().unwrap_or_else(PoisonError::into_inner);
        entries.insert(node, Arc::new(Server::at(url)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_keep_their_path_and_query() {
        for (url, expected) in [
            ("http://h:1", "http://h:1/kv"),
            ("http://h:1/", "http://h:1/kv"),
            ("http://h/db?level=x", "http://h/db/kv?level=x"),
        ] {
            assert_eq!(Server::at(url).url("kv"), expected);
        }
    }
}
