//! A network for the nodes of target files: each has its own address with all ports, and any link
//! between two nodes can be cut or disturbed, in one direction at a time.
//!
//! Each node lives in a network namespace (`network_namespaces(7)`) whose only connection is a
//! TUN device. The harness holds the other ends of all devices and is a user-space switch that
//! forwards IP packets. So partitions need no root privileges, no `iptables` and no `tc`, and
//! take effect within microseconds. All of this disappears with the harness, however it ends.
//!
//! The harness itself first moves into a namespace ([`namespace`]), where the clients live too.
//! They are connected to the same switch, but faults do not affect their links. That namespace has
//! no connection to other networks.
//!
//! A kernel bridge with `nft` rules would be faster, but could not delay, duplicate or reorder
//! packets without `netem` of `tc`, which many kernels lack.

mod forwarder;
mod host;
mod loopback;
pub mod namespace;
mod preflight;

use crate::world::network::Links;
use anyhow::{Context, Result};
use host::{Host, device};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use std::collections::BTreeMap;
use std::io::{self, PipeWriter};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Instant;

/// The address of the clients. Nodes have lower numbers.
const CLIENTS: Ipv4Addr = Ipv4Addr::new(127, 1, 0, 254);
/// The capacity of a link in bytes: a thousand full packets, as with `netem`.
const BYTES_MAX: usize = 1_500_000;

/// The switch and the namespaces of the nodes.
#[derive(Debug)]
pub struct Switch {
    links: Arc<Links>,
    /// Closing it ends the thread that forwards packets.
    stop: Option<PipeWriter>,
    pump: Option<JoinHandle<()>>,
    /// Dropped last: processes die with the thread of their host.
    hosts: BTreeMap<NodeId, Host>,
}

impl Switch {
    /// Creates a namespace for each node, connects them, and checks that links can be cut.
    /// The process must have [entered](namespace::enter) its own namespace.
    ///
    /// Times count from `epoch`; `seed` decides which packets a lossy link loses.
    pub fn start(members: &[NodeId], seed: Seed, epoch: Instant) -> Result<Switch> {
        let links = Arc::new(Links::new(members, epoch, 0));
        let clients = device(CLIENTS).context("cannot connect the clients")?;
        let mut ports = BTreeMap::from([(NodeId(CLIENTS.octets()[3].into()), clients)]);
        let mut hosts = BTreeMap::new();
        for node in members {
            let (host, device) = Host::new(*node, address(*node))
                .with_context(|| format!("cannot make a network namespace for {node}"))?;
            hosts.insert(*node, host);
            ports.insert(*node, device);
        }
        let (stopped, stop) = io::pipe()?;
        let states = links.states(seed, "switch", BYTES_MAX);
        let pump = std::thread::Builder::new()
            .name("switch".into())
            .spawn(move || forwarder::run(&ports, states, &stopped))
            .context("cannot start the thread of the network")?;
        let switch = Switch { links, stop: Some(stop), pump: Some(pump), hosts };
        preflight::check(&switch)?;
        switch.links.forget();
        Ok(switch)
    }

    /// Returns the links, through which faults act and traffic is read.
    pub fn links(&self) -> &Arc<Links> {
        &self.links
    }

    /// Returns the address of a node.
    pub fn ip(&self, node: NodeId) -> Ipv4Addr {
        address(node)
    }

    /// Runs a function in the namespace of a node. Sockets that it opens and processes that
    /// it starts belong there.
    pub fn on<T: Send + 'static>(
        &self,
        node: NodeId,
        job: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let host = self.hosts.get(&node);
        host.ok_or_else(|| io::Error::other(format!("there is no node {node}")))?.run(job)
    }
}

impl Drop for Switch {
    fn drop(&mut self) {
        self.stop = None;
        if let Some(pump) = self.pump.take() {
            // Ignores a panic of the thread, which was already printed.
            let _ = pump.join();
        }
    }
}

fn address(node: NodeId) -> Ipv4Addr {
    Ipv4Addr::new(127, 1, 0, node.0 as u8)
}
