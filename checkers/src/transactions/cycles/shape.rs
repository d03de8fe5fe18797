//! Names a cycle after its edges.

use crate::transactions::graph::{DependencyKind, Reasons};
use crate::transactions::kind::AnomalyKind as Kind;

/// The order that a cycle may use in addition to data dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::transactions) enum Level {
    /// Data dependencies only.
    Plain,
    /// The order of transactions within each session.
    Process,
    /// Real time, which includes the order within each session.
    Realtime,
}

impl Level {
    /// Returns the reason that this level adds to data dependencies.
    pub(in crate::transactions) fn reasons(self) -> Reasons {
        match self {
            Level::Plain => Reasons::NONE,
            Level::Process => Reasons::NONE.with(DependencyKind::Process),
            Level::Realtime => Reasons::NONE.with(DependencyKind::Realtime),
        }
    }

    fn of(whys: &[DependencyKind]) -> Level {
        if whys.contains(&DependencyKind::Realtime) {
            Level::Realtime
        } else if whys.contains(&DependencyKind::Process) {
            Level::Process
        } else {
            Level::Plain
        }
    }
}

/// The shape of a cycle, which its edges determine independently of the level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Shape {
    G0,
    G1c,
    Single,
    Nonadjacent,
    G2,
}

impl Shape {
    pub(super) fn of(whys: &[DependencyKind]) -> Shape {
        let count = whys.iter().filter(|why| why.is_anti()).count();
        let next = whys.iter().cycle().skip(1);
        let adjacent = whys.iter().zip(next).any(|(a, b)| a.is_anti() && b.is_anti());
        match count {
            0 if whys.iter().any(|why| matches!(why, DependencyKind::Wr | DependencyKind::Wrp)) => {
                Shape::G1c
            }
            0 => Shape::G0,
            1 => Shape::Single,
            _ if adjacent => Shape::G2,
            _ => Shape::Nonadjacent,
        }
    }

    /// Returns the kind of anomaly of such a cycle; `predicates` is whether it has predicate
    /// edges.
    pub(super) fn kind(self, level: Level, predicates: bool) -> Kind {
        let by_level = match self {
            Shape::G0 => [Kind::G0, Kind::G0Process, Kind::G0Realtime],
            Shape::G1c => [Kind::G1c, Kind::G1cProcess, Kind::G1cRealtime],
            Shape::Single if predicates => {
                [Kind::GSingle, Kind::GSingleProcess, Kind::GSingleRealtime]
            }
            Shape::Single => {
                [Kind::GSingleItem, Kind::GSingleItemProcess, Kind::GSingleItemRealtime]
            }
            Shape::Nonadjacent if predicates => {
                [Kind::GNonadjacent, Kind::GNonadjacentProcess, Kind::GNonadjacentRealtime]
            }
            Shape::Nonadjacent => [
                Kind::GNonadjacentItem,
                Kind::GNonadjacentItemProcess,
                Kind::GNonadjacentItemRealtime,
            ],
            Shape::G2 if predicates => [Kind::G2, Kind::G2Process, Kind::G2Realtime],
            Shape::G2 => [Kind::G2Item, Kind::G2ItemProcess, Kind::G2ItemRealtime],
        };
        by_level[level as usize]
    }
}

/// Returns the kind of anomaly of a cycle. If it is open which of several occurred, only the
/// mildest is certain: a severe name would blame a level that the history may satisfy.
pub(in crate::transactions) fn classify(cycles: &[Vec<DependencyKind>]) -> Kind {
    let (shape, all) = (cycles.iter().map(|whys| Shape::of(whys)).max(), cycles.concat());
    shape.unwrap_or(Shape::G2).kind(Level::of(&all), all.iter().any(|why| why.is_predicate()))
}
