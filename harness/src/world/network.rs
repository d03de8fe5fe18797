//! The links between nodes: how faults change them, and how many messages they carried.
//!
//! There are three carriers of messages. Bundled nodes can be configured to connect to a
//! [proxy](super::proxy) for each link, which sees whole messages. Other databases get their own IP
//! addresses, and a [switch](super::switch) forwards their IP packets. Messages of Maelstrom's
//! protocol pass through a simulated network (`maelstrom`). All three follow the settings in
//! [`Links`].

pub(super) mod delay_line;
pub(crate) mod flow;
pub(super) mod link_state;
mod traffic;

pub use traffic::{Fate, Message};

use crate::plan::nemesis::{Grudge, Packet};
use crate::sync::locked;
use flow::Flow;
use link_state::LinkState;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;
use traffic::Traffic;

/// A directed link: sender and receiver.
pub type LinkId = (NodeId, NodeId);

/// All links between some nodes. The two directions between a pair of nodes are separate links.
#[derive(Debug)]
pub struct Links(BTreeMap<LinkId, Arc<Traffic>>);

/// The settings of a link, which change together.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Behaviour {
    /// Whether frames are dropped, including those in transit.
    is_cut: bool,
    /// How delivered frames are treated.
    shaping: Packet,
}

impl Links {
    /// Creates healthy links between `members`, which together remember up to `messages`
    /// messages. Times count from `epoch`.
    pub(super) fn new(members: &[NodeId], epoch: Instant, messages: usize) -> Links {
        let pairs = members.iter().flat_map(|from| members.iter().map(move |to| (*from, *to)));
        let ids: Vec<LinkId> = pairs.filter(|(from, to)| from != to).collect();
        let remembered = (messages / ids.len().max(1)).min(traffic::LINK_MESSAGES_MAX);
        let link = |id: LinkId| Arc::new(Traffic::new(id, epoch, remembered));
        Links(ids.into_iter().map(|id| (id, link(id))).collect())
    }

    /// Returns the state of each link for its carrier, whose name selects the random streams.
    /// `bytes_max` limits the messages in transit on a link.
    pub(super) fn states(
        &self,
        seed: Seed,
        carrier: &str,
        bytes_max: usize,
    ) -> BTreeMap<LinkId, LinkState> {
        let state = |(&(from, to), link): (&LinkId, &Arc<Traffic>)| {
            let rng = seed.stream(&format!("{carrier}/{from}-{to}"));
            ((from, to), LinkState::new(Arc::clone(link), rng, bytes_max))
        };
        self.0.iter().map(state).collect()
    }

    /// Cuts exactly the links of the grudge and opens all others. They change one after another,
    /// within microseconds.
    pub fn partition(&self, grudge: &Grudge) {
        for ((from, to), link) in &self.0 {
            let cut = grudge.get(to).is_some_and(|unheard| unheard.contains(from));
            locked(&link.behaviour).is_cut = cut;
        }
    }

    /// Applies `shaping` to all messages from and to these nodes, and none to all other messages.
    pub fn shape(&self, nodes: &[NodeId], shaping: Packet) {
        for ((from, to), link) in &self.0 {
            let concerned = nodes.contains(from) || nodes.contains(to);
            locked(&link.behaviour).shaping = if concerned { shaping } else { Packet::default() };
        }
    }

    /// Returns the IDs of all links.
    pub fn ids(&self) -> impl Iterator<Item = LinkId> + '_ {
        self.0.keys().copied()
    }

    /// Returns how much each link has carried over time.
    pub(crate) fn flows(&self) -> BTreeMap<LinkId, Flow> {
        self.0.iter().map(|(id, link)| (*id, link.lock().flow.clone())).collect()
    }

    /// Returns how many messages faults have lost, delayed, duplicated or changed so far.
    pub fn disturbed(&self) -> u64 {
        self.0.values().map(|link| link.lock().disturbed).sum()
    }

    /// Returns the newest messages of all links, ordered by time.
    pub fn messages(&self) -> Vec<Message> {
        let mut messages: Vec<Message> =
            self.0.values().flat_map(|link| link.lock().messages.clone()).collect();
        messages.sort_by_key(|message| (message.time, message.from, message.to));
        messages
    }

    /// Resets everything that was recorded.
    #[cfg(target_os = "linux")]
    pub(super) fn forget(&self) {
        self.0.values().for_each(|link| *link.lock() = traffic::TrafficState::default());
    }
}
