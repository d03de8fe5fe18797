//! The fault `kill`: nodes are killed, and later restarted with their data.

use crate::plan::nemesis::kind::{FaultActions, Inactivity, Kind};
use crate::plan::nemesis::{Aim, FaultOutcome, NodeSelection};
use quorate_targets::node::NodeId;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::iter;

/// Killed nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kill {
    /// The nodes to kill.
    pub aim: Aim,
}

impl Kind for Kill {
    const NAME: &str = "kill";
    const ABOUT: &str = "kills one node, a minority, a majority, all or the leader (SIGKILL), and \
                         restarts them later";
    const EVENTS: [&str; 2] = ["kill", "start"];
    const INACTIVITY: Option<Inactivity> =
        Some(Inactivity { stays_alive: false, words: ["killed", "restart"] });

    fn draw(nodes: &[NodeId], rng: &mut ChaCha8Rng) -> impl Iterator<Item = Self> {
        use NodeSelection::{All, Leader, Majority, Minority, One};
        let mut deck = NodeSelection::deck(&[One, Minority, Majority, All, Leader], nodes.len());
        iter::from_fn(move || Some(Kill { aim: deck.deal(rng)?.aim(nodes, rng) }))
    }

    fn aim(&mut self) -> Option<&mut Aim> {
        Some(&mut self.aim)
    }

    async fn begin(&self, actions: &mut impl FaultActions) -> Option<FaultOutcome> {
        let nodes = actions.resolve(&self.aim).await?;
        Some(actions.kill(&nodes).await)
    }

    async fn end(actions: &mut impl FaultActions) -> FaultOutcome {
        actions.start_stopped().await
    }
}
