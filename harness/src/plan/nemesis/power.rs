//! The fault `power`: nodes lose power, and with it all data that they wrote but did not sync.

use crate::plan::nemesis::kill::Kill;
use crate::plan::nemesis::kind::{FaultActions, Inactivity, Kind};
use crate::plan::nemesis::{Aim, FaultOutcome};
use quorate_targets::node::NodeId;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};

/// Nodes without power.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Power {
    /// The nodes that lose power.
    pub aim: Aim,
}

impl Kind for Power {
    const NAME: &str = "power";
    const ABOUT: &str = "cuts the power of one node, a minority, a majority, all or the leader: \
                         unsynced data is lost";
    const EVENTS: [&str; 2] = ["power-off", "power-on"];
    const INACTIVITY: Option<Inactivity> =
        Some(Inactivity { stays_alive: false, words: ["power off", "power on"] });

    fn draw(nodes: &[NodeId], rng: &mut ChaCha8Rng) -> impl Iterator<Item = Self> {
        Kill::draw(nodes, rng).map(|Kill { aim }| Power { aim })
    }

    fn aim(&mut self) -> Option<&mut Aim> {
        Some(&mut self.aim)
    }

    async fn begin(&self, actions: &mut impl FaultActions) -> Option<FaultOutcome> {
        let nodes = actions.resolve(&self.aim).await?;
        Some(actions.cut_power(&nodes).await)
    }

    async fn end(actions: &mut impl FaultActions) -> FaultOutcome {
        actions.start_stopped().await
    }
}
