//! Faults of the network and the clocks in a cluster that runs elsewhere, and their proofs.
//!
//! A fault can do nothing there without an error: a restarted container has another address, and a
//! firewall or a routing rule may come first. So after each change all agents send datagrams to
//! each other, and exactly those on the links that are not cut must arrive. Before the load, and
//! again after a restart, each link is cut once for this.

use super::connection::Connection;
use super::fleet::Fleet;
use super::protocol::{self, LinkFault, Reply, Request};
use crate::plan::Plan;
use crate::plan::nemesis::{FaultKind, Grudge, Packet};
use crate::world::network::LinkId;
use anyhow::{Result, bail};
use futures_util::future::try_join_all;
use futures_util::stream::{self, StreamExt};
use quorate_targets::clock_fault::ClockFault;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::Rng;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddrV4;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// How long the datagrams on links that are not cut may take.
const ARRIVAL_MAX: Duration = Duration::from_secs(10);
/// The minimum time to wait for those on links that are cut, after the others have arrived.
const SILENCE_MIN: Duration = Duration::from_millis(30);

type Agents = BTreeMap<NodeId, Arc<Connection>>;

/// The active faults of a cluster that runs elsewhere.
#[derive(Debug)]
pub struct Faults {
    fleet: Arc<Fleet>,
    seed: Seed,
    /// Whether the run has faults of the network. If not, the agents need no privileges.
    has_network: bool,
    /// The active partition.
    grudge: Grudge,
    /// The nodes whose packets are disturbed, and how.
    disturbed: (Vec<NodeId>, Packet),
    /// The number of packets of the database that faults have affected so far.
    pub(in crate::world) affected: u64,
    /// How long the datagrams took when no link was cut.
    latency: Duration,
}

impl Faults {
    /// Proves that the faults of a plan can take effect. Returns the state without faults.
    pub async fn new(fleet: Arc<Fleet>, plan: &Plan) -> Result<Faults> {
        let has = |kind| plan.faults().contains(&kind);
        let has_network = has(FaultKind::Partition) || has(FaultKind::Packet);
        let (grudge, disturbed, latency) = Default::default();
        let seed = plan.seed;
        let mut faults =
            Faults { fleet, seed, has_network, grudge, disturbed, affected: 0, latency };
        faults.prove(&plan.members()).await?;
        if has(FaultKind::Clock) {
            faults.prove_clocks().await?;
        }
        Ok(faults)
    }

    /// Cuts each link of these nodes once and sees it dead. Then applies the active faults.
    pub async fn prove(&mut self, nodes: &[NodeId]) -> Result<()> {
        if !self.has_network || nodes.is_empty() {
            return Ok(());
        }
        self.apply().await?;
        let is_own = |(from, to): LinkId| nodes.contains(&from) || nodes.contains(&to);
        // One direction at a time, which also shows that the other stays open.
        self.set(|link| is_own(link) && link.0 < link.1).await?;
        self.set(|link| is_own(link) && link.0 > link.1).await?;
        // The packets that these cuts have dropped do not count for a fault of the plan.
        self.set(|_| false).await.map(drop)
    }

    /// Cuts exactly the links of the grudge.
    pub async fn partition(&mut self, grudge: &Grudge) -> Result<()> {
        self.grudge.clone_from(grudge);
        self.apply().await
    }

    /// Disturbs the packets from and to exactly these nodes.
    pub async fn shape(&mut self, nodes: &[NodeId], packet: Packet) -> Result<()> {
        self.disturbed = (nodes.to_vec(), packet);
        self.apply().await
    }

    /// Applies the active faults, and checks that they are in effect.
    async fn apply(&mut self) -> Result<()> {
        self.affected += self.set(|_| false).await?;
        Ok(())
    }

    /// The same, with further links cut. Returns the number of packets that were affected before.
    async fn set(&mut self, is_also_cut: impl Fn(LinkId) -> bool) -> Result<u64> {
        let agents = self.fleet.agents();
        let links = agents.keys().flat_map(|from| agents.keys().map(move |to| (*from, *to)));
        let is_cut = |link: LinkId| {
            is_also_cut(link) || self.grudge.get(&link.1).is_some_and(|it| it.contains(&link.0))
        };
        let (cut, open): (BTreeSet<LinkId>, _) =
            links.partition(|link| link.0 != link.1 && is_cut(*link));
        let requests = agents.iter().map(|(from, agent)| {
            let faults = agents.iter().filter(|(to, _)| *to != from).flat_map(|(to, peer)| {
                let fault = self.fault((*from, *to), &cut);
                peer.facts.addresses.iter().filter_map(move |ip| Some((*ip, fault?)))
            });
            agent.ask(Request::Links(faults.collect()))
        });
        let affected = try_join_all(requests).await?.iter().sum();
        let begun = Instant::now();
        let silence = if cut.is_empty() { Duration::ZERO } else { SILENCE_MIN + self.latency };
        let arrived = probe(&agents, &open, silence).await;
        if cut.is_empty() {
            self.latency = begun.elapsed().min(Duration::from_secs(1));
        }
        compare(&agents, &arrived, &open, cut.is_empty())?;
        Ok(affected)
    }

    fn fault(&self, link @ (from, to): LinkId, cut: &BTreeSet<LinkId>) -> Option<LinkFault> {
        let (nodes, packet) = &self.disturbed;
        let seed = self.seed.stream(&format!("agent/{from}-{to}")).next_u64();
        let is_disturbed = nodes.contains(&from) || nodes.contains(&to);
        let disturbed = is_disturbed.then_some(LinkFault::Disturbed(*packet, seed));
        if cut.contains(&link) { Some(LinkFault::Cut) } else { disturbed }
    }

    /// Checks that each node has a clock of its own, which a fault can set.
    async fn prove_clocks(&self) -> Result<()> {
        let agents = self.fleet.agents();
        let mut kernels = BTreeMap::from([(protocol::kernel(), "Quorate")]);
        for agent in agents.values() {
            let name = &agent.name;
            if let Some(other) = kernels.insert(agent.facts.kernel.clone(), name) {
                bail!("{name} runs on the same machine as {other}, and has no clock of its own");
            }
        }
        let all: Vec<NodeId> = agents.keys().copied().collect();
        self.set_clocks(&all, ClockFault::Jump { by_ms: 0 }).await?;
        self.set_clocks(&all, ClockFault::Reset).await
    }

    /// Applies a fault to the clocks of these nodes.
    pub async fn set_clocks(&self, nodes: &[NodeId], fault: ClockFault) -> Result<()> {
        let agents = self.fleet.agents();
        let agents = nodes.iter().filter_map(|node| agents.get(node));
        try_join_all(agents.map(|agent| agent.ask(Request::Clock(fault)))).await.map(drop)
    }
}

/// Lets all agents send datagrams to each other. Returns the links on which they have arrived when
/// all `open` ones have, and `silence` after that. A node's link to itself means that it has sent.
async fn probe(agents: &Agents, open: &BTreeSet<LinkId>, silence: Duration) -> BTreeSet<LinkId> {
    let round = rand::random();
    let mut calls = Vec::new();
    for (node, agent) in agents {
        let others = agents.iter().filter(|(other, _)| *other != node).map(|(_, it)| &it.facts);
        let peers = others
            .flat_map(|it| it.addresses.iter().map(|ip| SocketAddrV4::new(*ip, it.probe_port)));
        let mut call = agent.call(&Request::Probe { round, node: node.0, peers: peers.collect() });
        let replies = stream::poll_fn(move |cx| call.replies.poll_recv(cx));
        calls.push(replies.map(move |reply| (reply, *node)));
    }
    let (mut replies, mut arrived) = (stream::select_all(calls), BTreeSet::new());
    let mut until = Instant::now() + ARRIVAL_MAX;
    while let Ok(Some((Reply::Heard(from), to))) = timeout_at(until, replies.next()).await {
        arrived.insert((NodeId(from), to));
        if arrived.is_superset(open) {
            until = until.min(Instant::now() + silence);
        }
    }
    arrived
}

/// Fails unless datagrams have arrived on exactly the open links.
fn compare(
    agents: &Agents,
    arrived: &BTreeSet<LinkId>,
    open: &BTreeSet<LinkId>,
    is_whole: bool,
) -> Result<()> {
    let name = |node| agents.get(node).map_or("another program", |agent| &agent.name);
    if let Some((from, to)) = arrived.difference(open).next() {
        let (from, to) = (name(from), name(to));
        bail!("packets from {from} still reach {to}; does a routing rule (`ip rule`) come first?");
    }
    let Some((from, to)) = open.difference(arrived).next() else { return Ok(()) };
    let hint = if is_whole {
        "allow UDP between the nodes"
    } else {
        "if net.ipv4.conf.all.rp_filter is 1 on the nodes, set it to 2"
    };
    let (from, to) = (name(from), name(to));
    bail!("datagrams from {from} do not reach {to}, although that link is not cut; {hint}")
}
