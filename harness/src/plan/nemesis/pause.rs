//! The fault `pause`: nodes are paused for a while, as by a long garbage collection or a stalled
//! disk.

use crate::plan::nemesis::kind::{FaultActions, Inactivity, Kind};
use crate::plan::nemesis::{Aim, FaultOutcome, NodeSelection};
use quorate_targets::node::NodeId;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::iter;

/// Paused nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pause {
    /// The nodes to pause.
    pub aim: Aim,
}

impl Kind for Pause {
    const NAME: &str = "pause";
    const ABOUT: &str = "pauses one node, a minority, a majority or the leader (SIGSTOP), and \
                         resumes them later";
    const EVENTS: [&str; 2] = ["pause", "resume"];
    const INACTIVITY: Option<Inactivity> =
        Some(Inactivity { stays_alive: true, words: ["paused", "resumed"] });

    fn draw(nodes: &[NodeId], rng: &mut ChaCha8Rng) -> impl Iterator<Item = Self> {
        use NodeSelection::{Leader, Majority, Minority, One};
        let mut deck = NodeSelection::deck(&[One, Minority, Majority, Leader], nodes.len());
        iter::from_fn(move || Some(Pause { aim: deck.deal(rng)?.aim(nodes, rng) }))
    }

    fn aim(&mut self) -> Option<&mut Aim> {
        Some(&mut self.aim)
    }

    async fn begin(&self, actions: &mut impl FaultActions) -> Option<FaultOutcome> {
        let nodes = actions.resolve(&self.aim).await?;
        Some(actions.pause(&nodes).await)
    }

    async fn end(actions: &mut impl FaultActions) -> FaultOutcome {
        actions.resume().await
    }
}
