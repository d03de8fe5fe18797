//! The kinds of anomalies, and which of them are special cases of others.
//!
//! A cycle of dependencies is named after its edges. `G0` has only write-write edges, `G1c` also
//! has write-read edges. `G-single` has exactly one read-write edge, `G-nonadjacent` has several
//! but never two in a row, and `G2` has any number of them. The suffix `-item` means that no
//! predicates are involved; `-process` and `-realtime` mean that the cycle depends on the order
//! within a session or on real time. (Adya, *Weak Consistency*, 1999; Kingsbury and Alvaro,
//! *Elle*, VLDB 2020.)

use crate::verdict::Anomaly;
use std::sync::LazyLock;

macro_rules! kinds {
    ($($variant:ident $name:literal $about:literal $([$($implied:ident)+])?;)*) => {
        crate::named_enum! {
            /// A kind of anomaly, with its established name. The most basic ones come first.
            #[repr(u8)]
            pub enum AnomalyKind {
                $(#[doc = $about] $variant = $name,)*
            }
        }

        impl AnomalyKind {
            /// Returns a description in one line.
            pub fn about(self) -> &'static str {
                match self { $(AnomalyKind::$variant => $about,)* }
            }

            /// Returns the kinds that this anomaly implies directly.
            fn implied(self) -> &'static [AnomalyKind] {
                match self { $(AnomalyKind::$variant => &[$($(AnomalyKind::$implied,)+)?],)* }
            }
        }
    };
}

kinds! {
    GarbageRead "garbage-read" "a read returned a value that was never written";
    DuplicateElements "duplicate-elements" "a read returned a list that contains an element twice";
    CyclicVersions "cyclic-versions" "the versions of a key form a cycle";
    IncompatibleOrder "incompatible-order" "two reads of a key disagree on the order of its elements" [G1a];
    DirtyUpdate "dirty-update" "a committed write builds on an aborted one" [G1a];
    G1a "G1a" "aborted read: a read returned a value written by an aborted transaction" [G1];
    G1b "G1b" "intermediate read: a read returned a value that its writer overwrote later" [G1];
    Internal "internal" "a transaction disagrees with its own earlier reads and writes";
    FutureRead "future-read" "a transaction read a value before writing it" [G1c];
    LostUpdate "lost-update" "two transactions read the same version of a key, and both replaced it" [G2Item WriteSkew];
    WriteSkew "write-skew" "two transactions each overwrote data that the other had read" [G2];
    PredicateReadMiss "predicate-read-miss" "a read by predicate missed a matching row, or returned one that does not match";
    GCursor "G-cursor" "an update of a key was lost between reading and writing it";
    GMonotonic "G-monotonic" "a transaction saw the effects of another one, and later did not";
    GUpdate "G-update" "updates alone are not serializable";
    GMsr "G-MSR" "reads by predicate do not come from a monotonic snapshot";
    GSIa "G-SIa" "a dependency without the order of start and commit that it needs" [GSI];
    GSIb "G-SIb" "missed effects: a cycle with one read-write edge, start order included" [GSI];
    GSI "G-SI" "snapshot isolation's own phenomena";
    G1 "G1" "a read of uncommitted data, or circular information flow" [G1Process];
    G0 "G0" "dirty write: a cycle of overwrites" [G1c G0Process];
    G1c "G1c" "circular information flow: a cycle of overwrites and reads" [G1 G1cProcess];
    GSingleItem "G-single-item" "read skew: a cycle with exactly one anti-dependency (rw)" [GNonadjacentItem GSingle GSingleItemProcess];
    GSingle "G-single" "read skew: a cycle with exactly one anti-dependency (rw), including predicates" [GNonadjacent GSIb GSingleProcess];
    GNonadjacentItem "G-nonadjacent-item" "a cycle with anti-dependencies (rw) that are not adjacent" [GNonadjacent G2Item GNonadjacentItemProcess];
    GNonadjacent "G-nonadjacent" "a cycle with anti-dependencies (rw) that are not adjacent, including predicates" [G2 GNonadjacentProcess];
    G2Item "G2-item" "a cycle with two or more anti-dependencies (rw); write skew is the smallest" [G2 G2ItemProcess];
    G2 "G2" "a cycle with anti-dependencies (rw), including predicates" [G2Process];
    G0Process "G0-process" "a cycle of overwrites and the order of a session" [G1cProcess G0Realtime];
    G1Process "G1-process" "a phenomenon G1 with the order of a session" [G1Realtime];
    G1cProcess "G1c-process" "circular information flow with the order of a session" [G1Process G1cRealtime];
    GSingleItemProcess "G-single-item-process" "read skew with the order of a session" [GNonadjacentItemProcess GSingleProcess GSingleItemRealtime];
    GSingleProcess "G-single-process" "read skew with the order of a session, including predicates" [GNonadjacentProcess GSingleRealtime];
    GNonadjacentItemProcess "G-nonadjacent-item-process" "a cycle with anti-dependencies (rw) that are not adjacent, with the order of a session" [GNonadjacentProcess G2ItemProcess GNonadjacentItemRealtime];
    GNonadjacentProcess "G-nonadjacent-process" "a cycle with anti-dependencies (rw) that are not adjacent, with the order of a session, including predicates" [G2Process GNonadjacentRealtime];
    G2ItemProcess "G2-item-process" "a cycle with anti-dependencies (rw), with the order of a session" [G2Process G2ItemRealtime];
    G2Process "G2-process" "a cycle with anti-dependencies (rw), with the order of a session, including predicates" [G2Realtime];
    G0Realtime "G0-realtime" "a cycle of overwrites and real time" [G1cRealtime];
    G1Realtime "G1-realtime" "a phenomenon G1 with real time";
    G1cRealtime "G1c-realtime" "circular information flow with real time" [G1Realtime];
    GSingleItemRealtime "G-single-item-realtime" "read skew with real time: a stale read is the smallest" [GNonadjacentItemRealtime GSingleRealtime];
    GSingleRealtime "G-single-realtime" "read skew with real time, including predicates" [GNonadjacentRealtime];
    GNonadjacentItemRealtime "G-nonadjacent-item-realtime" "a cycle with anti-dependencies (rw) that are not adjacent, with real time" [GNonadjacentRealtime G2ItemRealtime];
    GNonadjacentRealtime "G-nonadjacent-realtime" "a cycle with anti-dependencies (rw) that are not adjacent, with real time, including predicates" [G2Realtime];
    G2ItemRealtime "G2-item-realtime" "a cycle with anti-dependencies (rw), with real time" [G2Realtime];
    G2Realtime "G2-realtime" "a cycle with anti-dependencies (rw), with real time, including predicates";
}

/// For each kind, the set of all kinds that it implies, directly or indirectly.
static IMPLIED: LazyLock<Vec<KindSet>> = LazyLock::new(|| {
    fn closed(kind: AnomalyKind) -> KindSet {
        kind.implied().iter().copied().map(closed).fold(KindSet::EMPTY.with(kind), KindSet::or)
    }
    AnomalyKind::ALL.into_iter().map(closed).collect()
});

impl AnomalyKind {
    /// Returns the kind with this name. `GSI`, `GSIa` and `GSIb` are accepted as synonyms.
    pub fn from_name(name: &str) -> Option<AnomalyKind> {
        let old = match name {
            "GSI" => "G-SI",
            "GSIa" => "G-SIa",
            "GSIb" => "G-SIb",
            name => name,
        };
        AnomalyKind::ALL.into_iter().find(|kind| kind.name() == old)
    }

    /// Returns the kind of a reported anomaly.
    pub fn of(anomaly: &Anomaly) -> Option<AnomalyKind> {
        AnomalyKind::from_name(&anomaly.kind)
    }

    /// Returns all kinds that occur in every history with this anomaly, including this kind.
    pub fn implies(self) -> KindSet {
        IMPLIED[self as usize]
    }

    /// Returns all kinds that imply this one, including this kind. This is what a group name such
    /// as `G1` or `G2` covers.
    pub fn implied_by(self) -> KindSet {
        let those = AnomalyKind::ALL.iter().filter(|kind| kind.implies().contains(self));
        those.copied().collect()
    }
}

/// A set of kinds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KindSet(u64);

const _: () = assert!(AnomalyKind::ALL.len() <= 64, "a kind is a bit");

impl KindSet {
    /// The empty set.
    pub const EMPTY: KindSet = KindSet(0);

    /// Adds a kind.
    #[must_use]
    pub const fn with(self, kind: AnomalyKind) -> KindSet {
        KindSet(self.0 | 1 << kind as u8)
    }

    /// Returns the union of two sets.
    #[must_use]
    pub const fn or(self, other: KindSet) -> KindSet {
        KindSet(self.0 | other.0)
    }

    /// Returns the intersection of two sets.
    #[must_use]
    pub const fn and(self, other: KindSet) -> KindSet {
        KindSet(self.0 & other.0)
    }

    /// Returns whether the set contains `kind`.
    pub const fn contains(self, kind: AnomalyKind) -> bool {
        self.0 & 1 << kind as u8 != 0
    }

    /// Returns whether the set is empty.
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Iterates over the kinds in the order of [`AnomalyKind::ALL`].
    pub fn iter(self) -> impl Iterator<Item = AnomalyKind> {
        AnomalyKind::ALL.into_iter().filter(move |kind| self.contains(*kind))
    }
}

impl FromIterator<AnomalyKind> for KindSet {
    fn from_iter<I: IntoIterator<Item = AnomalyKind>>(kinds: I) -> KindSet {
        kinds.into_iter().fold(KindSet::EMPTY, KindSet::with)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique_and_found() {
        for kind in AnomalyKind::ALL {
            assert_eq!(AnomalyKind::from_name(kind.name()), Some(kind));
        }
        assert_eq!(AnomalyKind::from_name("G7"), None);
    }

    #[test]
    fn general_anomalies_include_their_special_cases() {
        let names = |kind: AnomalyKind| -> Vec<_> {
            kind.implied_by().iter().map(AnomalyKind::name).collect()
        };
        assert_eq!(names(AnomalyKind::G0), ["G0"]);
        assert_eq!(
            names(AnomalyKind::G1),
            ["incompatible-order", "dirty-update", "G1a", "G1b", "future-read", "G1", "G0", "G1c"]
        );
        assert_eq!(names(AnomalyKind::GSingle), ["G-single-item", "G-single"]);
        assert!(AnomalyKind::G0.implies().contains(AnomalyKind::G1cRealtime));
        assert!(!AnomalyKind::G2Item.implies().contains(AnomalyKind::GSingleItem));
    }
}
