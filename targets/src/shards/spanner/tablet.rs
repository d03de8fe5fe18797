//! The state machine of a group: versions of its keys, locks, outcomes and the lease (section 2.1).
//!
//! It reads no clock: all times come with the commands. Each command may be applied more than once
//! and arbitrarily late, so a group remembers which transactions have ended. The home of a
//! transaction also keeps its commit time, until the client's node reports that all groups have
//! applied it. If that node fails first, the time stays. Any other ended transaction counts as
//! aborted (*presumed abort*).

use super::GROUPS;
use super::clock::{MS, Timestamp};
use crate::api::kv::Session;
use crate::api::txn::Response;
use crate::bugs::Bug;
use crate::node::Config;
use crate::options::Reader;
use crate::paxos::Ballot;
use crate::raft::{ReadView, Store, UndoLog, Write};
use crate::replica::{Index, StateMachine};
use crate::shards::participant::execute;
use crate::shards::{Locks, Outcomes, Part, TxnId, TxnState};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The options of the store.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// `groups` (3): the number of shards.
    pub(super) groups: usize,
    /// `uncertainty-ms` (7): ε, the bound on the error of clocks that the nodes assume.
    pub(super) uncertainty: Timestamp,
    /// `skew-percent` (0) of ε: the error that the clocks really have, apart from faults.
    pub(super) skew: Timestamp,
    /// `unsynced-ms` (0): the time after each start of n2 for which its clock is far behind.
    pub(super) unsynced: Duration,
    /// `lease-ms` (500): the duration of a leader's lease.
    pub(super) lease: Timestamp,
    /// `versions-ms` (1000): the time for which replaced values are kept.
    versions: Timestamp,
    /// `isolation`: whether real-time order is promised. By default, it is until a clock fault.
    pub(super) is_strict: Option<bool>,
    has_low_timestamps: bool,
}

/// The right of the leader of a ballot to close times up to `until`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Lease {
    pub(super) ballot: Ballot,
    pub(super) until: Timestamp,
}

/// An entry in the log of a group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Command {
    /// Extends the lease, or takes it over if it still is `old`.
    Lease { new: Lease, old: Lease },
    /// Executes a part of a transaction and locks its keys. The group `home` records the outcome.
    /// The leader adds the `stamp`: its ballot, and the highest time that it has closed.
    Prepare { txn: TxnId, ops: Part, home: usize, stamp: Option<(Ballot, Timestamp)> },
    /// Records the outcome, unless there is one: a commit at `time`, or an abort.
    Decide { txn: TxnId, time: Option<Timestamp>, response: Response, session: Option<Session> },
    /// Applies the writes at `time` if there is one, and releases the locks. No group will ask
    /// again for the outcomes of the transactions in `forget`.
    Finish { txn: TxnId, time: Option<Timestamp>, forget: Vec<TxnId> },
}

/// The result of a command.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reply {
    /// A yes vote, with the prepare time and the results.
    Prepared(Timestamp, Part),
    /// A no vote: an operation aborts the transaction, for this reason.
    Aborted(String),
    /// The outcome for the client. It is that of an earlier attempt if the session has one.
    Decided { txn: TxnId, time: Option<Timestamp>, response: Response },
    /// The command was applied.
    Done,
    /// The command met a lock or found no leader; it may or may not have been applied.
    Failed(String),
}

/// The part of a transaction for which this group has voted yes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Prepared {
    pub(super) txn: TxnId,
    pub(super) home: usize,
    /// The transaction will not commit before this time.
    pub(super) time: Timestamp,
    locks: Locks,
    results: Part,
    writes: Vec<Write>,
    /// The number of sweeps in which this node has seen it as the leader. Not replicated.
    #[serde(skip)]
    pub(super) age: u32,
}

/// The replicated state of a group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Tablet {
    /// The values; timestamps take the place of log indices.
    store: Store,
    /// Replaced values. Snapshots omit them, so a replica that loads one serves no old reads. The
    /// simulator copies snapshots without serializing them, so they keep these fields there.
    #[serde(skip)]
    versions: UndoLog,
    /// The oldest time whose versions this node needs for a read. Not replicated.
    #[serde(skip)]
    pub(super) needed: Option<Timestamp>,
    pub(super) lease: Lease,
    pub(super) prepared: Vec<Prepared>,
    /// The transactions that can no longer be prepared or decided here.
    outcomes: Outcomes,
    /// The commit times for which other groups may still ask.
    commits: Vec<(TxnId, Timestamp)>,
    /// All later transactions will be prepared above this time.
    pub(super) floor: Timestamp,
    /// The highest commit time.
    pub(super) newest: Timestamp,
    /// The index and the time of the last commit, for the invariants.
    pub(super) last_commit: (Index, Timestamp),
}

impl StateMachine for Tablet {
    const API: &'static str = "txn";
    const HAS_SESSIONS: bool = true;
    const GROWS: bool = true;

    type Request = Command;
    type Response = Reply;
    type Command = Command;
    type Rules = Rules;

    fn rules(options: &mut Reader<'_>, config: &Config) -> Rules {
        options.choice("commit", &[("spanner", ())]);
        let is_strict =
            options.choice("isolation", &[("serializable", false), ("strict-serializable", true)]);
        // A follower learns of commits from heartbeats, and a read waits only 2.5 s for them.
        options.number("heartbeat-ms", 50, 1..=2_000);
        let unsynced = Duration::from_millis(options.number("unsynced-ms", 0, 0..=20_000));
        let mut number = |name, default, range| options.number(name, default, range).cast_signed();
        let uncertainty = number("uncertainty-ms", 7, 0..=250) * MS;
        Rules {
            groups: number("groups", 3, 1..=GROUPS.len() as u64) as usize,
            uncertainty,
            skew: uncertainty * number("skew-percent", 0, 0..=400) / 100,
            unsynced,
            lease: number("lease-ms", 500, 200..=10_000) * MS,
            versions: number("versions-ms", 1_000, 0..=60_000) * MS,
            is_strict: config.options.contains_key("isolation").then_some(is_strict),
            has_low_timestamps: config.has(Bug::LowTimestamp),
        }
    }

    fn command(request: Command) -> Result<Command, Reply> {
        Ok(request)
    }

    fn apply(&mut self, command: &Command, index: Index, rules: &Rules) -> Reply {
        match *command {
            Command::Lease { new, old } => self.grant(new, old, rules),
            Command::Prepare { txn, ref ops, home, stamp } => {
                return self.prepare(txn, ops, home, stamp);
            }
            Command::Decide { txn, time: wanted, ref response, .. } => {
                let time = self.decide(txn, wanted);
                let response = match (wanted, time) {
                    (Some(_), None) => Response::Aborted { reason: "it took too long".to_owned() },
                    _ => response.clone(),
                };
                return Reply::Decided { txn, time, response };
            }
            Command::Finish { txn, time, ref forget } => {
                self.commits.retain(|(txn, _)| !forget.contains(txn));
                self.finish(txn, time, index, rules);
            }
        }
        Reply::Done
    }

    fn error(_: &Command, _: bool, why: &str) -> Reply {
        Reply::Failed(why.to_owned())
    }

    fn session(command: &Command, _: &Rules) -> Option<Session> {
        if let Command::Decide { session, .. } = command { *session } else { None }
    }
}

impl Tablet {
    fn grant(&mut self, new: Lease, old: Lease, rules: &Rules) {
        let is_takeover = new.ballot > old.ballot && old == self.lease;
        if is_takeover && !rules.has_low_timestamps {
            // The old leader may have closed any time within its lease.
            self.floor = self.floor.max(old.until);
        }
        if is_takeover || new.ballot == self.lease.ballot {
            self.lease = Lease { until: new.until.max(self.lease.until), ..new };
        }
    }

    fn prepare(
        &mut self,
        txn: TxnId,
        ops: &Part,
        home: usize,
        stamp: Option<(Ballot, Timestamp)>,
    ) -> Reply {
        if let Some(open) = self.prepared.iter().find(|open| open.txn == txn) {
            return Reply::Prepared(open.time, open.results.clone());
        }
        let Some((_, closed)) = stamp.filter(|(ballot, _)| *ballot == self.lease.ballot) else {
            return Reply::Failed("the leader has no lease".to_owned());
        };
        if self.outcomes.state_of(txn) != TxnState::Open {
            return Reply::Failed("the transaction has already ended".to_owned());
        }
        let locks = Locks::of(ops.iter().map(|(_, op)| op));
        if self.prepared.iter().any(|open| open.locks.conflict(&locks).is_some()) {
            return Reply::Failed("another transaction has locked a key".to_owned());
        }
        let (results, writes) = match execute(ops.clone(), &ReadView::latest(&self.store)) {
            Ok(done) => done,
            Err(reason) => return Reply::Aborted(reason),
        };
        self.floor = self.floor.max(closed) + 1;
        let (time, vote) = (self.floor, results.clone());
        self.prepared.push(Prepared { txn, home, time, locks, results, writes, age: 0 });
        Reply::Prepared(time, vote)
    }

    /// Records an outcome unless the transaction has one, and returns the one that counts.
    fn decide(&mut self, txn: TxnId, time: Option<Timestamp>) -> Option<Timestamp> {
        if self.outcomes.state_of(txn) == TxnState::Open {
            self.end(txn, time);
            self.commits.extend(time.map(|time| (txn, time)));
        }
        self.commits.iter().find(|(committed, _)| *committed == txn).map(|(_, time)| *time)
    }

    /// Records that a transaction has ended. Much older ones of its node end with it.
    fn end(&mut self, txn: TxnId, time: Option<Timestamp>) {
        self.outcomes.settle(txn.coordinator, txn.number);
        self.outcomes.record(txn, time.is_some());
    }

    fn finish(&mut self, txn: TxnId, time: Option<Timestamp>, index: Index, rules: &Rules) {
        self.end(txn, time);
        let Some(position) = self.prepared.iter().position(|open| open.txn == txn) else { return };
        let writes = self.prepared.remove(position).writes;
        let Some(time) = time else { return };
        let from = (time - rules.versions).min(self.needed.unwrap_or(time));
        self.versions.keep(Some(self.oldest().max(version(from))));
        for write in &writes {
            self.store.write(write, version(time), &mut self.versions);
        }
        (self.floor, self.newest) = (self.floor.max(time), self.newest.max(time));
        self.last_commit = (index, time);
    }

    /// Returns the oldest version that can be read.
    fn oldest(&self) -> Index {
        self.versions.start().unwrap_or(version(self.newest))
    }

    /// Returns the state at a time; `None` if its versions were discarded.
    pub(super) fn at(&self, time: Timestamp) -> Option<ReadView<'_>> {
        let at = version(time);
        (at >= self.oldest()).then(|| ReadView::at(&self.store, at, &self.versions))
    }
}

fn version(time: Timestamp) -> Index {
    Index(time.max(0).cast_unsigned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::txn::{Kind, MicroOp};
    use crate::node::NodeId;

    fn txn(number: u64) -> TxnId {
        TxnId { coordinator: NodeId(1), number }
    }

    fn prepare(tablet: &mut Tablet, number: u64) -> Reply {
        let ops = vec![(0, MicroOp(Kind::W, "x".into(), number.into()))];
        tablet.prepare(txn(number), &ops, 0, Some((Ballot::default(), 0)))
    }

    /// Commits a transaction at the time of its number, without keeping old versions.
    fn commit(tablet: &mut Tablet, number: u64, forget: Vec<TxnId>) {
        let options = [("versions-ms".to_owned(), "0".to_owned())].into();
        let config = Config { id: NodeId(1), members: Vec::new(), bugs: Vec::new(), options };
        let rules = Tablet::rules(&mut Reader::new(&config.options), &config);
        let (txn, time) = (txn(number), Some(number.cast_signed()));
        std::assert_matches!(prepare(tablet, number), Reply::Prepared(..));
        assert_eq!(tablet.decide(txn, time), time);
        tablet.apply(&Command::Finish { txn, time, forget }, Index(number), &rules);
    }

    #[test]
    fn a_commit_time_is_kept_only_until_all_groups_know_it() {
        let mut tablet = Tablet::default();
        commit(&mut tablet, 2, Vec::new());
        commit(&mut tablet, 3, Vec::new());
        (4..1_100).for_each(|number| commit(&mut tablet, number, vec![txn(number - 1)]));
        assert_eq!(tablet.commits, [(txn(2), 2), (txn(1_099), 1_099)]);
        assert_eq!(tablet.decide(txn(2), None), Some(2));
        assert_eq!(tablet.decide(txn(1), Some(1)), None, "it is too old to commit");
        assert_eq!(tablet.outcomes.state_of(txn(3)), TxnState::Ended(None));
        std::assert_matches!(prepare(&mut tablet, 3), Reply::Failed(_), "a late copy runs again");
    }

    #[test]
    fn versions_stay_while_a_read_needs_them() {
        let mut tablet = Tablet { needed: Some(2), ..Tablet::default() };
        (1..5).for_each(|number| commit(&mut tablet, number, Vec::new()));
        assert!(tablet.at(1).is_none() && tablet.at(2).is_some());
        tablet.needed = None;
        commit(&mut tablet, 5, Vec::new());
        assert!(tablet.at(4).is_none());
    }
}
