//! Runs a node as a process: provides sockets, clock, randomness and journal to a pure [`Node`].
//!
//! All tasks run on one thread; only syncs of the `journal` run on another. One task owns the node
//! (`node_loop`). Other tasks serve clients (`http`) and peers (`peers`), and pass requests and
//! messages to the node through a bounded inbox. The node acts only through effects. So the order
//! of effects, on which durability depends, is determined in one place.
//!
//! By default, a node listens on the loopback interface. When it is ready, it prints one line on
//! stdout: `{"ready":true,"id":"n1","client":"127.0.0.1:40001","peer":"127.0.0.1:40002"}`. Logs
//! go to `tracing`.

#![expect(clippy::disallowed_methods, reason = "the host gives the node its clock and its disk")]

mod clock;
mod database;
mod http;
mod inbox;
mod journal;
mod node_loop;
mod outbox;
mod peers;
mod process;
#[cfg(test)]
mod toy;

pub use journal::{Disk, JournalError, lose_unsynced};

use crate::bugs::Bug;
use crate::names::UnknownName;
use crate::node::{Config, Node, NodeId};
use crate::seed::Seed;
use clock::SharedClock;
use database::Database;
use inbox::{INBOX_MAX, InboxItem};
use journal::JournalFile;
use node_loop::NodeLoop;
use peers::Checksum;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use thiserror::Error;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// The environment variable for [`HostOptions::authorization`]. Unlike an argument, other users
/// cannot see it.
pub const AUTHORIZATION: &str = "QUORATE_AUTHORIZATION";

/// The configuration of a hosted node.
#[derive(Clone, Debug)]
pub struct HostOptions {
    /// The name of the database: `raft-kv`.
    pub target: String,
    /// The ID of this node.
    pub id: NodeId,
    /// All members, this node included.
    pub members: Vec<NodeId>,
    /// The address of each other member; in a test, that of the harness's proxy.
    pub peers: BTreeMap<NodeId, SocketAddr>,
    /// The address for clients; port 0 selects a free port.
    pub client_listen: SocketAddr,
    /// The address for peers; port 0 selects a free port.
    pub peer_listen: SocketAddr,
    /// Whether to allow addresses other than loopback ones.
    pub remote: bool,
    /// The `authorization` header that all requests must have; `None` allows all requests. Peers
    /// must have the same.
    pub authorization: Option<String>,
    /// The directory of the journal.
    pub data: PathBuf,
    /// The behaviour of `Sync`.
    pub disk: Disk,
    /// The seed of the node's random numbers, which also depend on its ID.
    pub seed: Seed,
    /// The built-in bugs that are enabled.
    pub bugs: Vec<Bug>,
    /// Options of the target.
    pub options: BTreeMap<String, String>,
    /// The process whose death also ends this one; `None` for a standalone node.
    pub parent: Option<u32>,
}

impl HostOptions {
    /// Returns the options for a single node of `target` on free loopback ports, with its journal
    /// in `data`.
    pub fn new(target: impl Into<String>, id: NodeId, data: impl Into<PathBuf>) -> Self {
        let free = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        HostOptions {
            target: target.into(),
            id,
            members: vec![id],
            peers: BTreeMap::new(),
            client_listen: free,
            peer_listen: free,
            remote: false,
            authorization: None,
            data: data.into(),
            disk: Disk::default(),
            seed: Seed(0),
            bugs: Vec::new(),
            options: BTreeMap::new(),
            parent: None,
        }
    }

    /// Returns the configuration of the node, if the options are consistent.
    fn config(&self) -> Result<Config, HostError> {
        let mut members = self.members.clone();
        members.sort_unstable();
        members.dedup();
        if members.len() != self.members.len() || !members.contains(&self.id) {
            let why = "the list of members must contain each node once";
            return Err(HostError::Usage(format!("{why}, including {}", self.id)));
        }
        let config =
            Config { id: self.id, members, bugs: self.bugs.clone(), options: self.options.clone() };
        if let Some(peer) = config.peers().find(|peer| !self.peers.contains_key(peer)) {
            return Err(HostError::Usage(format!("the address of peer {peer} is missing")));
        }
        Ok(config)
    }
}

/// The reason why a node cannot run or has stopped.
#[derive(Debug, Error)]
pub enum HostError {
    /// The target does not exist.
    #[error(transparent)]
    UnknownTarget(#[from] UnknownName),
    /// The member list is wrong, the address of a peer is missing, an address would be reachable
    /// from other machines, or the node rejects its options or its journal.
    #[error("{0}")]
    Usage(String),
    /// The host cannot listen on an address.
    #[error(
        "cannot listen on {addr} for {who}; if the port is in use, stop the process that uses it, \
         or choose port 0"
    )]
    Listen {
        /// The address.
        addr: SocketAddr,
        /// `clients` or `peers`.
        who: &'static str,
        /// The cause.
        source: io::Error,
    },
    /// The journal cannot be used.
    #[error("the journal cannot be used")]
    Journal(#[from] JournalError),
    /// A message cannot be serialized.
    #[error("a message cannot be serialized as JSON")]
    Encode(#[source] serde_json::Error),
    /// The parent process has died, or another process is the parent.
    #[error("the parent process {parent} is gone")]
    Orphan {
        /// The process ID of the expected parent.
        parent: u32,
    },
    /// The process cannot be set up.
    #[error("the process cannot be set up")]
    Process(#[source] io::Error),
}

impl HostError {
    /// Checks whether the error is due to the arguments and not to a problem at run time.
    pub fn is_usage(&self) -> bool {
        matches!(self, Self::UnknownTarget(_) | Self::Usage(_))
    }
}

/// Runs a node until it receives SIGTERM or SIGINT, or fails.
pub fn run_node<N: Node>(options: &HostOptions) -> Result<(), HostError> {
    run(&Database::of::<N>(), options)
}

fn run(database: &Database, options: &HostOptions) -> Result<(), HostError> {
    if let Some(parent) = options.parent {
        process::exit_with_parent(parent)?;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(HostError::Process)?;
    runtime.block_on(async {
        let sockets = Sockets::bind(options).await?;
        let host = Host::new(database, options, sockets)?;
        announce(options, &host).map_err(HostError::Process)?;
        host.run_until(async {
            if let Err(error) = process::stop_signal().await {
                tracing::warn!("cannot wait for signals: {error}");
                std::future::pending::<()>().await;
            }
        })
        .await
    })
}

/// Prints the line that announces that the node is ready.
fn announce(options: &HostOptions, host: &Host) -> io::Result<()> {
    let id = options.id;
    let (client, peer) = (host.client_addr, host.peer_addr);
    tracing::info!("{id} of {} serves clients on {client}, peers on {peer}", options.target);
    let mut out = io::stdout().lock();
    writeln!(out, r#"{{"ready":true,"id":"{id}","client":"{client}","peer":"{peer}"}}"#)?;
    out.flush()
}

/// The two listening sockets of a node.
#[derive(Debug)]
pub struct Sockets {
    client: TcpListener,
    client_addr: SocketAddr,
    peer: TcpListener,
    /// The address for peers.
    pub peer_addr: SocketAddr,
}

impl Sockets {
    /// Listens on the addresses in `options`.
    pub async fn bind(options: &HostOptions) -> Result<Self, HostError> {
        let (client, client_addr) = listen(options.client_listen, "clients", options).await?;
        let (peer, peer_addr) = listen(options.peer_listen, "peers", options).await?;
        Ok(Sockets { client, client_addr, peer, peer_addr })
    }
}

async fn listen(
    addr: SocketAddr,
    who: &'static str,
    options: &HostOptions,
) -> Result<(TcpListener, SocketAddr), HostError> {
    if !addr.ip().is_loopback() && !options.remote {
        return Err(HostError::Usage(format!(
            "{addr} is not a loopback address, so other machines could reach the APIs"
        )));
    }
    let failed = |source| HostError::Listen { addr, who, source };
    let listener = TcpListener::bind(addr).await.map_err(failed)?;
    let addr = listener.local_addr().map_err(failed)?;
    Ok((listener, addr))
}

/// A node hosted in this process. It runs while [`Host::run_until`] does.
pub struct Host {
    /// The address for clients.
    pub client_addr: SocketAddr,
    peer_addr: SocketAddr,
    node_loop: NodeLoop<JournalFile>,
    inbox: mpsc::Receiver<InboxItem>,
    /// The tasks of the sockets, which end when this is dropped.
    tasks: JoinSet<()>,
}

impl Host {
    /// Restores the node from its journal and begins to accept connections.
    pub fn start<N: Node>(options: &HostOptions, sockets: Sockets) -> Result<Self, HostError> {
        Host::new(&Database::of::<N>(), options, sockets)
    }

    fn new(
        database: &Database,
        options: &HostOptions,
        sockets: Sockets,
    ) -> Result<Self, HostError> {
        let config = options.config()?;
        let HostOptions { data, target, id, disk, .. } = options;
        let (journal, records) = journal::open(data, target, *id, *disk, database.record)?;
        let node = (database.boot)(config.clone(), records).map_err(HostError::Usage)?;
        let clock = SharedClock::default();
        let (sender, inbox) = mpsc::channel(INBOX_MAX);
        let mut tasks = JoinSet::new();
        let outboxes: BTreeMap<_, _> = config.peers().map(|peer| (peer, Arc::default())).collect();
        for (peer, outbox) in &outboxes {
            tasks.spawn(peers::send_to(*peer, options.peers[peer], Arc::clone(outbox)));
        }
        let peers = Arc::new(config.peers().collect());
        let checksum = Checksum::of(options.authorization.as_deref());
        tasks.spawn(peers::listen(sockets.peer, peers, checksum, database.frame, sender.clone()));
        let help = http::help(options.id, &database.apis, sockets.client_addr);
        let router =
            http::router(database, help, options.authorization.clone(), sender, clock.clone());
        tasks.spawn(http::serve(sockets.client, router));
        let rng = options.seed.stream(&format!("node/{}", options.id));
        let id = (options.id, checksum);
        let node_loop = NodeLoop::new(id, node, journal, clock, rng, outboxes);
        let Sockets { client_addr, peer_addr, .. } = sockets;
        Ok(Host { client_addr, peer_addr, node_loop, inbox, tasks })
    }

    /// Runs the node until `stop` completes or the node fails. After `stop`, syncs the journal.
    pub async fn run_until(mut self, stop: impl Future<Output = ()>) -> Result<(), HostError> {
        tokio::select! {
            result = self.node_loop.run(self.inbox) => result?,
            () = stop => self.node_loop.journal.sync().await?,
        }
        drop(self.tasks);
        Ok(())
    }
}
