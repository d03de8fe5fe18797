//! The table of consistency models. A row has the name and its synonyms, the family and how the
//! model is decided, then `>` the next weaker models, `!` the anomalies that it forbids in
//! addition to theirs, `=` a description, and `@` the source of its definition.
//!
//! The anomalies that models of transactions forbid follow Elle's collection, which is based on
//! Adya's thesis.

use super::{DecidedBy, Family};
use crate::transactions::AnomalyKind;

macro_rules! models {
    ($(
        $variant:ident $name:literal $([$($synonym:literal)+])? $family:ident $by:ident
        $(> $($weaker:ident)+)?
        $(! $($kind:ident)+)?
        = $about:literal
        @ $source:literal;
    )*) => {
        /// A consistency model.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
        #[repr(u8)]
        pub enum Model {
            $(#[doc = $about] #[serde(rename = $name)] $variant,)*
        }

        impl Model {
            /// All models, grouped by family, stronger ones before weaker ones.
            pub const ALL: &[Model] = &[$(Model::$variant,)*];

            /// Returns the name, which is unique in the family.
            pub fn name(self) -> &'static str {
                match self { $(Model::$variant => $name,)* }
            }

            /// Returns the synonyms.
            pub fn synonyms(self) -> &'static [&'static str] {
                match self { $(Model::$variant => &[$($($synonym,)+)?],)* }
            }

            /// Returns the type of history that the model applies to.
            pub fn family(self) -> Family {
                match self { $(Model::$variant => Family::$family,)* }
            }

            /// Returns how the model is decided.
            pub fn decided_by(self) -> DecidedBy {
                match self { $(Model::$variant => DecidedBy::$by,)* }
            }

            /// Returns the next weaker models, of any family.
            pub fn weaker(self) -> &'static [Model] {
                match self { $(Model::$variant => &[$($(Model::$weaker,)+)?],)* }
            }

            /// Returns the anomalies that the model forbids in addition to those of weaker
            /// models.
            pub(super) fn forbids_itself(self) -> &'static [AnomalyKind] {
                match self { $(Model::$variant => &[$($(AnomalyKind::$kind,)+)?],)* }
            }

            /// Returns a description in one line.
            pub fn about(self) -> &'static str {
                match self { $(Model::$variant => $about,)* }
            }

            /// Returns the source of the definition.
            pub fn source(self) -> &'static str {
                match self { $(Model::$variant => $source,)* }
            }
        }
    };
}

models! {
    Linearizable "linearizable" Registers Linearizability
        > Sequential
        = "each operation takes effect at a single point between its invocation and its completion"
        @ "Herlihy and Wing 1990, section 2";
    Sequential "sequential" Registers Orders
        > CausalMemory CausalConvergence
        = "all clients see the same order of operations, which respects the order of each client"
        @ "Lamport 1979";
    CausalMemory "causal-memory" ["CM"] Registers Orders
        > Causal Pram
        = "each client sees a causal order that never contradicts what it has read before"
        @ "Bouajjani 2017, section 3, CM";
    CausalConvergence "causal-convergence" ["CCv"] Registers Orders
        > Causal SessionGuarantees
        = "each read returns the latest write in its causal past, in one order shared by all \
           clients"
        @ "Bouajjani 2017, section 3, CCv";
    Causal "causal" ["CC"] Registers Orders
        = "no read returns a value that was overwritten in its causal past"
        @ "Bouajjani 2017, section 3, CC";
    Pram "PRAM" Registers Orders
        = "each client sees the writes of every other client in the order in which they were made"
        @ "Lipton and Sandberg 1988";
    SessionGuarantees "session-guarantees" Registers Guarantees
        > ReadYourWrites MonotonicReads MonotonicWrites WritesFollowReads
        = "the four guarantees below together, with one order of writes per key; `causal` adds \
           chains of writes"
        @ "Terry 1994";
    ReadYourWrites "read-your-writes" Registers Guarantees
        = "a session never reads a value older than its own writes"
        @ "Terry 1994";
    MonotonicReads "monotonic-reads" Registers Guarantees
        = "a session never reads a value older than one it has read before"
        @ "Terry 1994";
    MonotonicWrites "monotonic-writes" Registers Guarantees
        = "the writes of a session become visible in the order in which they were made"
        @ "Terry 1994";
    WritesFollowReads "writes-follow-reads" Registers Guarantees
        = "a write never becomes visible before the writes that its session had read"
        @ "Terry 1994";

    StrictSerializable "strict-serializable" ["strong-serializable" "PL-SS"] Transactions Anomalies
        > Serializable StrongSessionSerializable StrongSnapshotIsolation
        ! G1 G1cRealtime G2Realtime
        = "transactions appear to run one after another, in an order that respects real time"
        @ "Herlihy and Wing 1990, section 3";
    StrongSessionSerializable "strong-session-serializable" Transactions Anomalies
        > Serializable StrongSessionSnapshotIsolation
        ! G1Process G2Process
        = "transactions appear to run one after another, in an order that respects each session"
        @ "Daudjee and Salem 2004";
    Serializable "serializable" ["conflict-serializable" "PL-3"] Transactions Anomalies
        > RepeatableRead UpdateSerializable SnapshotIsolation
        ! G1 G2 Internal
        = "transactions appear to run one after another, in some order"
        @ "Adya 1999, chapter 3, PL-3";
    UpdateSerializable "update-serializable" ["PL-3U"] Transactions Versions
        > ForwardConsistentView
        ! GUpdate G1
        = "updates are serializable, but read-only transactions may each see a different serial \
           order"
        @ "Adya 1999, chapter 4, PL-3U";
    StrongSnapshotIsolation "strong-snapshot-isolation" Transactions Anomalies
        > StrongSessionSnapshotIsolation StrongReadCommitted
        ! GNonadjacentRealtime G1Realtime Internal
        = "snapshot isolation, where each snapshot contains everything committed before it was \
           taken"
        @ "Daudjee and Salem 2006";
    StrongSessionSnapshotIsolation "strong-session-snapshot-isolation" Transactions Anomalies
        > SnapshotIsolation StrongSessionReadCommitted SessionCausal
        ! GNonadjacentProcess G1Process Internal
        = "snapshot isolation, where each snapshot contains everything its own session has \
           committed"
        @ "Daudjee and Salem 2006";
    SnapshotIsolation "snapshot-isolation" ["PL-SI"] Transactions Anomalies
        > ForwardConsistentView MonotonicSnapshotRead MonotonicAtomicView
          ParallelSnapshotIsolation Prefix
        ! GSI GNonadjacent G1 Internal
        = "reads come from one snapshot; if concurrent transactions write the same key, only one \
           commits"
        @ "Adya 1999, chapter 4, PL-SI; Cerone 2015, SI";
    RepeatableRead "repeatable-read" ["PL-2.99"] Transactions Anomalies
        > CursorStability MonotonicAtomicView
        ! G1 G2Item LostUpdate
        = "serializable, except for reads by predicate"
        @ "Adya 1999, chapter 3, PL-2.99";
    ForwardConsistentView "forward-consistent-view" ["PL-FCV"] Transactions Versions
        > ConsistentView
        ! GSIb G1
        = "a consistent state, which may include transactions that committed after this one began"
        @ "Adya 1999, chapter 4, PL-FCV";
    ConsistentView "consistent-view" ["PL-2+"] Transactions Anomalies
        > MonotonicView CursorStability
        ! GSingle G1
        = "each transaction sees a consistent state, without read skew"
        @ "Adya 1999, chapter 4, PL-2+";
    MonotonicView "monotonic-view" ["PL-2L"] Transactions Versions
        > ReadCommitted
        ! GMonotonic G1
        = "once a transaction has seen effects of another one, it continues to see them"
        @ "Adya 1999, chapter 4, PL-2L";
    CursorStability "cursor-stability" ["PL-CS"] Transactions Versions
        > ReadCommitted
        ! GCursor G1 LostUpdate
        = "no other transaction changes the row under a cursor"
        @ "Adya 1999, chapter 4, PL-CS";
    MonotonicSnapshotRead "monotonic-snapshot-read" ["PL-MSR"] Transactions Versions
        > ReadCommitted
        ! GMsr G1
        = "each statement reads from a snapshot that is no older than the one before"
        @ "Adya 1999, chapter 4, PL-MSR";
    ParallelSnapshotIsolation "parallel-snapshot-isolation" Transactions Anomalies
        > CausalCerone UpdateAtomic
        ! G1a Internal
        = "snapshot isolation, but snapshots may disagree on the order of unrelated commits"
        @ "Cerone 2015, PSI";
    Prefix "prefix" Transactions Versions
        > CausalCerone
        ! G1a Internal
        = "all snapshots are prefixes of the same commit order"
        @ "Cerone 2015, PC";
    UpdateAtomic "update-atomic" Transactions Versions
        > ReadAtomic
        ! LostUpdate
        = "read atomic, and no lost updates"
        @ "Cerone 2017, UA";
    CausalCerone "causal-cerone" Transactions Versions
        > ReadAtomic
        ! G1a Internal
        = "a transaction that sees another one also sees everything that one saw"
        @ "Cerone 2015, CC";
    ReadAtomic "read-atomic" Transactions Versions
        > MonotonicAtomicView
        ! G1a FutureRead Internal
        = "a transaction that sees one write of another sees all of its writes"
        @ "Bailis 2014; Cerone 2015, RA";
    MonotonicAtomicView "monotonic-atomic-view" Transactions Versions
        > ReadCommitted
        = "once a transaction has seen one write of another, it sees all of its writes"
        @ "Bailis 2013";
    StrongReadCommitted "strong-read-committed" ["strong-PL-2"] Transactions Anomalies
        > StrongReadUncommitted StrongSessionReadCommitted
        ! G1Realtime
        = "read committed, with write and read dependencies that respect real time"
        @ "Elle";
    StrongSessionReadCommitted "strong-session-read-committed" ["strong-session-PL-2"]
        Transactions Anomalies
        > ReadCommitted StrongSessionReadUncommitted
        ! G1Process
        = "read committed, with write and read dependencies that respect each session"
        @ "Elle";
    ReadCommitted "read-committed" ["PL-2"] Transactions Anomalies
        > ReadUncommitted
        ! G1 PredicateReadMiss
        = "only committed values are read, and there is no circular information flow"
        @ "Adya 1999, chapter 3, PL-2";
    StrongReadUncommitted "strong-read-uncommitted" ["strong-PL-1"] Transactions Anomalies
        > StrongSessionReadUncommitted
        ! G0Realtime
        = "writes take effect in an order that respects real time"
        @ "Elle";
    StrongSessionReadUncommitted "strong-session-read-uncommitted" ["strong-session-PL-1"]
        Transactions Anomalies
        > ReadUncommitted
        ! G0Process
        = "writes take effect in an order that respects each session"
        @ "Elle";
    ReadUncommitted "read-uncommitted" ["PL-1"] Transactions Anomalies
        ! G0 CyclicVersions DuplicateElements GarbageRead
        = "the writes of different transactions are not interleaved"
        @ "Adya 1999, chapter 3, PL-1";

    SessionCausal "causal" Sessions Sources
        > SessionReadAtomic CausalCerone
        = "a transaction that sees another one also sees everything that one saw"
        @ "Biswas and Enea 2019, CC";
    SessionReadAtomic "read-atomic" Sessions Sources
        > SessionReadCommitted ReadAtomic
        = "a transaction that sees one write of another sees all of its writes"
        @ "Biswas and Enea 2019, RA";
    SessionReadCommitted "read-committed" Sessions Sources
        > StrongSessionReadCommitted
        = "transactions see only committed values, and later reads never return older state"
        @ "Biswas and Enea 2019, RC";
}
