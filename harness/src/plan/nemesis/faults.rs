//! The list of all kinds of faults. To add a kind, write its file and add it to the list below.

use crate::plan::nemesis::kind::{FaultActions, Inactivity, Kind};
use crate::plan::nemesis::{
    Action, FaultOutcome, clock, kill, packet, partition, pause, power, slow,
};
use quorate_targets::names::UnknownName;
use quorate_targets::node::NodeId;
use rand_chacha::ChaCha8Rng;
use serde_json::Value;
use std::fmt;

/// Generates `FaultKind` and `Fault` from the list of kinds.
macro_rules! faults {
    ($($kind:ident: $fault:ty),+ $(,)?) => {
        /// A kind of fault. It has two actions: one that injects it and one that heals it.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum FaultKind { $(#[doc = "See its file."] $kind),+ }

        /// A fault, as in the plan.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum Fault { $(#[doc = "See its file."] $kind($fault)),+ }

        impl FaultKind {
            /// The kinds that a plan may contain.
            pub(crate) const KNOWN: &[FaultKind] = &[$(FaultKind::$kind),+];

            /// Returns its name on the command line and in the plan.
            pub fn name(self) -> &'static str {
                match self { $(FaultKind::$kind => <$fault>::NAME),+ }
            }

            /// Describes it in one line.
            pub fn describe(self) -> &'static str {
                match self { $(FaultKind::$kind => <$fault>::ABOUT),+ }
            }

            /// Returns the names of the events that inject and heal it.
            pub fn events(self) -> [&'static str; 2] {
                match self { $(FaultKind::$kind => <$fault>::EVENTS),+ }
            }

            /// Returns how nodes are inactive while it is active, if they are.
            pub fn inactivity(self) -> Option<Inactivity> {
                match self { $(FaultKind::$kind => <$fault>::INACTIVITY),+ }
            }

            /// Draws `n` faults of these nodes, or none if they are too few for any.
            pub(super) fn draw(self, n: usize, of: &[NodeId], rng: &mut ChaCha8Rng) -> Vec<Fault> {
                match self { $(FaultKind::$kind => {
                    <$fault>::draw(of, rng).take(n).map(Fault::$kind).collect()
                }),+ }
            }

            /// Parses the fields of a fault of this kind.
            pub(super) fn read(self, fields: Value) -> serde_json::Result<Fault> {
                match self {
                    $(FaultKind::$kind => serde_json::from_value(fields).map(Fault::$kind)),+
                }
            }

            /// Heals all faults of this kind.
            pub async fn end(self, actions: &mut impl FaultActions) -> FaultOutcome {
                match self { $(FaultKind::$kind => <$fault>::end(actions).await),+ }
            }
        }

        impl Fault {
            /// Returns its kind.
            pub fn kind(&self) -> FaultKind {
                match self { $(Fault::$kind(_) => FaultKind::$kind),+ }
            }

            /// Returns its fields, as in the plan.
            pub(super) fn fields(&self) -> serde_json::Result<Value> {
                match self { $(Fault::$kind(fault) => serde_json::to_value(fault)),+ }
            }

            /// Aims the fault at the leader.
            pub fn aim_at_leader(&mut self) {
                match self { $(Fault::$kind(fault) => fault.aim_at_leader()),+ }
            }

            /// Aims the fault at this node if it was aimed at the leader.
            pub(super) fn replace_leader_target(&mut self, node: NodeId, members: &[NodeId]) {
                match self {
                    $(Fault::$kind(fault) => fault.replace_leader_target(node, members)),+
                }
            }

            /// Returns smaller variants for shrinking, each without one node or some links.
            pub fn simpler(&self, members: &[NodeId]) -> Vec<Fault> {
                match self { $(Fault::$kind(fault) => {
                    fault.simpler(members).into_iter().map(Fault::$kind).collect()
                }),+ }
            }

            /// Removes the nodes after the first `size`. Returns whether the fault still hits any
            /// node.
            pub fn fit(&mut self, size: u16) -> bool {
                match self { $(Fault::$kind(fault) => fault.fit(size)),+ }
            }

            /// Injects the fault. Returns `None` if it is aimed at the leader and there is none.
            pub async fn begin(&self, actions: &mut impl FaultActions) -> Option<FaultOutcome> {
                match self { $(Fault::$kind(fault) => fault.begin(actions).await),+ }
            }
        }

        $(impl From<$fault> for Action {
            fn from(fault: $fault) -> Action {
                Action::Begin(Fault::$kind(fault))
            }
        })+
    };
}

faults! {
    Partition: partition::Partition,
    Packet: packet::Disturbance,
    Pause: pause::Pause,
    Kill: kill::Kill,
    Power: power::Power,
    Clock: clock::Clock,
    Slow: slow::Slow,
}

impl FaultKind {
    /// All kinds that can be drawn, in the order in which they are healed. `Slow` is not among
    /// them, and must be the last in the list above.
    pub const ALL: &[FaultKind] = FaultKind::KNOWN.split_at(FaultKind::Slow as usize).0;

    /// Returns the kind that has an event called `f`, and whether this event begins the fault.
    pub(super) fn of_event(f: &str) -> Option<(FaultKind, bool)> {
        let kind = FaultKind::KNOWN.iter().find(|kind| kind.events().contains(&f))?;
        Some((*kind, kind.events()[0] == f))
    }

    /// Returns the kinds with these names, in the given order and without duplicates. The name
    /// `none` means no kinds and cannot be combined with others.
    pub fn of_names<S: AsRef<str>>(names: &[S]) -> Result<Vec<FaultKind>, String> {
        let is_none = |name: &S| name.as_ref().trim() == "none";
        if names.iter().all(is_none) {
            return Ok(Vec::new());
        }
        if names.iter().any(is_none) {
            return Err("`none` cannot be combined with faults".into());
        }
        let mut kinds = Vec::new();
        for name in names.iter().map(|name| name.as_ref().trim()) {
            let Some(&kind) = FaultKind::ALL.iter().find(|kind| kind.name() == name) else {
                let known = FaultKind::ALL.iter().copied().map(FaultKind::name).chain(["none"]);
                return Err(UnknownName::new("fault", name, known).to_string());
            };
            if !kinds.contains(&kind) {
                kinds.push(kind);
            }
        }
        Ok(kinds)
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_lists_are_parsed() {
        use FaultKind::{Kill, Partition};
        assert_eq!(FaultKind::of_names(&["kill", " partition", "kill"]), Ok(vec![Kill, Partition]));
        assert_eq!(FaultKind::of_names(&["none"]), Ok(vec![]));
        for kind in FaultKind::ALL.iter().copied() {
            assert_eq!(FaultKind::of_names(&[kind.name()]), Ok(vec![kind]));
        }
    }

    #[test]
    fn unknown_faults_are_rejected_with_the_available_ones() {
        let expected = "unknown fault `partiton`; did you mean `partition`? \
                        Available: partition, packet, pause, kill, power, clock, none";
        assert_eq!(FaultKind::of_names(&["partiton"]).unwrap_err(), expected);
        assert!(!FaultKind::of_names(&["earthquake"]).unwrap_err().contains("did you"));
        assert!(FaultKind::of_names(&["none", "kill"]).unwrap_err().contains("cannot be combined"));
        assert!(FaultKind::of_names(&["kill", "", "pause"]).is_err());
    }
}
