//! The network between bundled nodes: one user-space proxy for each directed link, so that links
//! can fail without root privileges, in one direction at a time, during a run.
//!
//! For each peer `j`, node `i` connects to a listener of the proxy. Its data is forwarded to the
//! current address of `j`; nothing flows back on that connection. The stream consists of frames:
//! the length as four bytes in big-endian order, then that many bytes. Faults always affect whole
//! frames, because a byte stream cannot lose a part of itself. The content of frames does not
//! matter; its beginning is recorded for reports.
//!
//! A cut link is silent and does not refuse connections: both TCP connections stay open, and
//! frames are dropped.
//!
//! Cost: one task per link, one read and one write for all frames that have arrived together, and
//! one small allocation per frame for its record.

mod link;

use crate::world::network::Links;
use anyhow::{Context, Result};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// The maximum number of recorded messages. The oldest are removed first.
const MESSAGES_MAX: usize = 300_000;
/// The maximum size of the frames in transit on a link, in bytes.
const BYTES_MAX: usize = 16 << 20;

/// The proxies of all links between the nodes. Dropping them closes all links.
#[derive(Debug)]
pub struct Proxies {
    links: Arc<Links>,
    /// The address that the sender of each link connects to.
    addresses: BTreeMap<(NodeId, NodeId), SocketAddr>,
    /// The address at which each node accepts its peers; `None` while it is down.
    peers: BTreeMap<NodeId, watch::Sender<Option<SocketAddr>>>,
    /// Ends the tasks of the links when it is dropped.
    _tasks: JoinSet<()>,
}

impl Proxies {
    /// Opens a healthy network between `members`, in the current tokio runtime. Times of messages
    /// count from `epoch`; `seed` decides which frames a lossy link loses.
    pub async fn open(members: &[NodeId], seed: Seed, epoch: Instant) -> Result<Proxies> {
        let peers: BTreeMap<_, _> =
            members.iter().map(|node| (*node, watch::Sender::new(None))).collect();
        let links = Arc::new(Links::new(members, epoch, MESSAGES_MAX));
        let mut addresses = BTreeMap::new();
        let mut tasks = JoinSet::new();
        for (id @ (from, to), state) in links.states(seed, "proxy", BYTES_MAX) {
            let failed = || format!("no free port on 127.0.0.1 for the link {from} to {to}");
            let listener =
                TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.with_context(failed)?;
            addresses.insert(id, listener.local_addr()?);
            tasks.spawn(link::run(listener, peers[&to].subscribe(), state));
        }
        Ok(Proxies { links, addresses, peers, _tasks: tasks })
    }

    /// Returns the links, through which faults act and traffic is read.
    pub fn links(&self) -> &Arc<Links> {
        &self.links
    }

    /// Returns the address that `node` must use for each of its peers. It stays the same for the
    /// whole run.
    pub fn peer_addresses(&self, node: NodeId) -> impl Iterator<Item = (NodeId, SocketAddr)> + '_ {
        let own = self.addresses.iter().filter(move |((from, _), _)| *from == node);
        own.map(|((_, to), address)| (*to, *address))
    }

    /// Sets the address at which `node` accepts its peers; `None` while it is down.
    pub fn set_peer(&self, node: NodeId, address: Option<SocketAddr>) {
        if let Some(peer) = self.peers.get(&node) {
            peer.send_replace(address);
        }
    }
}
