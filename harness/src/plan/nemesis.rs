//! Faults, and the schedule that says when they hit which nodes.
//!
//! Each kind of fault has its own file, which says how to draw, apply, heal, shrink and describe
//! it ([`Kind`]), and a line in the list of [`faults`]. The schedule is drawn from the seed before
//! the run and becomes part of the plan. Faults act through [`FaultActions`], which simulated
//! clusters and clusters of processes implement. A fault aimed at the leader names only that role;
//! the node is determined when the fault is applied. `windows` reads from a history when each fault
//! was active.

mod clock;
mod deck;
pub mod faults;
mod kill;
mod kind;
pub(crate) mod names;
mod packet;
mod partition;
mod pause;
mod power;
mod schedule;
mod shapes;
mod slow;
pub(crate) mod windows;

pub use clock::Clock;
pub use faults::{Fault, FaultKind};
pub use kill::Kill;
pub use kind::{FaultActions, Inactivity, Kind};
pub use packet::{Distribution, Disturbance, Packet};
pub use partition::Partition;
pub use pause::Pause;
pub use power::Power;
pub use schedule::{
    aim_at_leaders, aim_at_random_nodes, at_least, is_aimed_at_leaders, mean_gap, pairs, schedule,
};
pub use shapes::{NodeSelection, Shape, alone};
pub use slow::Slow;

use quorate_targets::node::NodeId;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;

/// For each node, the peers whose messages to it are dropped. May be asymmetric. The term is
/// Jepsen's.
pub type Grudge = BTreeMap<NodeId, Vec<NodeId>>;

/// The nodes at which a fault is aimed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Aim {
    /// These nodes.
    Nodes(#[serde(with = "names::list")] Vec<NodeId>),
    /// The node that leads when the action is applied.
    Leader,
}

/// The links that a partition cuts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cut {
    /// These links.
    Grudge(#[serde(with = "names::grudge")] Grudge),
    /// All links of the node that leads when the action is applied.
    LeaderAlone,
}

/// One action of the nemesis. Its JSON has the event's name as `f`, next to the fields of the
/// fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Injects a fault.
    Begin(Fault),
    /// Heals every fault of a kind.
    End(FaultKind),
}

/// The outcome of an action, as recorded in the history.
#[derive(Clone, Debug, PartialEq)]
pub enum FaultOutcome {
    /// The fault is active, or healed. The value contains the details for the history.
    Installed(serde_json::Value),
    /// The action was not applied, for this reason.
    Skipped(String),
    /// The action may have been applied, completely or in part. Contains the error.
    Indeterminate(String),
}

impl FaultOutcome {
    /// Returns the outcome of an action that hit these nodes. `idle` is the reason if it hit none.
    pub(crate) fn of_nodes(hit: &[NodeId], idle: &str) -> Self {
        if hit.is_empty() { Self::Skipped(idle.into()) } else { Self::Installed(nodes_json(hit)) }
    }
}

/// An action with its time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scheduled {
    /// Milliseconds since the main phase began. Earlier actions on real nodes delay it, and so
    /// does a workload that is still preparing the database.
    pub at_ms: u64,
    /// The action.
    #[serde(flatten)]
    pub action: Action,
}

impl Action {
    /// Returns the kind of fault that it begins or ends.
    pub fn kind(&self) -> FaultKind {
        match self {
            Action::Begin(fault) => fault.kind(),
            Action::End(kind) => *kind,
        }
    }

    /// Returns its event name in the plan and in the history.
    pub fn f(&self) -> &'static str {
        let [begin, end] = self.kind().events();
        if matches!(self, Action::Begin(_)) { begin } else { end }
    }

    /// Returns the fields of the fault, which are the value of the event that announces it.
    pub fn value(&self) -> serde_json::Value {
        match self {
            Action::Begin(fault) => fault.fields().unwrap_or_default(),
            Action::End(_) => serde_json::Value::Null,
        }
    }

    /// Carries the action out. Returns `None` if it is aimed at the leader and there is none.
    pub async fn apply(&self, actions: &mut impl FaultActions) -> Option<FaultOutcome> {
        match self {
            Action::Begin(fault) => fault.begin(actions).await,
            Action::End(kind) => Some(kind.end(actions).await),
        }
    }
}

impl Serialize for Action {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (f, fields) = (serde_json::Value::from(self.f()), self.value());
        let fields = fields.as_object().into_iter().flatten();
        let fields = fields.map(|(name, value)| (name.as_str(), value));
        serializer.collect_map([("f", &f)].into_iter().chain(fields))
    }
}

impl<'de> Deserialize<'de> for Action {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Action, D::Error> {
        let mut fields = serde_json::Map::deserialize(deserializer)?;
        let f = fields.remove("f").ok_or_else(|| D::Error::missing_field("f"))?;
        match f.as_str().and_then(FaultKind::of_event) {
            Some((kind, true)) => {
                kind.read(fields.into()).map(Action::Begin).map_err(D::Error::custom)
            }
            Some((kind, false)) => Ok(Action::End(kind)),
            None => Err(D::Error::custom(format!("unknown fault action `{f}`"))),
        }
    }
}

/// Formats a grudge for the history: `{"n1":["n2","n3"]}`.
pub fn grudge_json(grudge: &Grudge) -> serde_json::Value {
    grudge.iter().map(|(node, unheard)| (node.to_string(), nodes_json(unheard))).collect()
}

/// Formats nodes for the history: `["n1","n4"]`.
pub fn nodes_json(nodes: &[NodeId]) -> serde_json::Value {
    nodes.iter().map(NodeId::to_string).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_are_paired_with_their_healing() {
        let kill = || Kill { aim: Aim::Leader }.into();
        let pause = Pause { aim: Aim::Leader }.into();
        let ends = [FaultKind::Kill, FaultKind::Pause].map(Action::End);
        let actions = [kill(), pause, ends[0].clone(), kill(), ends[1].clone()];
        let schedule = actions.map(|action| Scheduled { at_ms: 0, action });
        assert_eq!(pairs(&schedule), [vec![0, 2], vec![1, 4], vec![3]]);
    }

    #[test]
    fn scheduled_faults_survive_serialization() {
        let grudge = Grudge::from([(NodeId(1), vec![NodeId(2), NodeId(3)])]);
        let action = Partition { shape: "one".into(), cut: Cut::Grudge(grudge) }.into();
        let scheduled = Scheduled { at_ms: 1500, action };
        let text = serde_json::to_string(&scheduled).unwrap();
        assert_eq!(
            text,
            r#"{"at_ms":1500,"f":"start-partition","cut":{"grudge":{"n1":["n2","n3"]}},"shape":"one"}"#
        );
        assert_eq!(serde_json::from_str::<Scheduled>(&text).unwrap(), scheduled);

        let kill = r#"{"at_ms":7,"f":"kill","aim":{"nodes":["n4"]}}"#;
        let read: Scheduled = serde_json::from_str(kill).unwrap();
        assert_eq!(read.action, Kill { aim: Aim::Nodes(vec![NodeId(4)]) }.into());
        assert!(serde_json::from_str::<Scheduled>(&kill.replace("n4", "x4")).is_err());

        for text in [
            r#"{"at_ms":7,"f":"start-packet","aim":{"nodes":["n4"]},"packet":{"loss_percent":20}}"#,
            r#"{"at_ms":8,"f":"start-clock","aim":"leader","clock":{"jump":{"by_ms":-5}}}"#,
            r#"{"at_ms":9,"f":"stop-clock"}"#,
        ] {
            let read: Scheduled = serde_json::from_str(text).unwrap();
            assert_eq!(serde_json::to_string(&read).unwrap(), text);
        }
    }
}
