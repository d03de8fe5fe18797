//! Two-phase commit between groups, with a commit wait (sections 4.1.2 and 4.2.1).
//!
//! The client's node drives the transaction, but keeps nothing on its disk:
//!
//! 1. Each group locks its keys and votes with a prepare time above all times that it has used.
//! 2. The node chooses the commit time: not below any prepare time, nor below `TT.now().latest`.
//!    The first group, the transaction's *home*, records it with the client's session.
//! 3. The node waits until `TT.now().earliest` is above the commit time, which takes 2ε. Any
//!    transaction that begins later gets a higher timestamp, whichever clock it asks.
//! 4. Only then does the client get its answer, and do the groups show the writes.
//!
//! If the node fails, the leader of each group takes over at step 2, and proposes an abort.

use super::clock::{Timestamp, UNCONFIRMED};
use super::tablet::{Command, Reply};
use super::{Cx, SWEEP, SWEEPS_MAX, Spanner, Timer, refused};
use crate::api::kv::Session;
use crate::api::txn::Response;
use crate::bugs::Bug;
use crate::node::RequestId;
use crate::replica::Consensus;
use crate::shards::coordinator::Results;
use crate::shards::{Part, TxnId};
use std::collections::BTreeMap;
use std::time::Duration;

/// The number of sweeps after which an unanswered command is sent again.
const RESEND_SWEEPS: u32 = 3;

/// The number of sweeps after which a leader ends a prepared transaction itself.
const RECOVERY_SWEEPS: u32 = 10;

/// The latest request of a client, and its session.
pub(super) type Client = (RequestId, Option<Session>);

#[derive(Clone, Copy, Debug)]
enum Phase {
    Prepare,
    Decide,
    Finish,
}

/// The number of phases. The ID of a command consists of the attempt's number and its phase.
const PHASES: u64 = 3;

/// A transaction that this node drives.
#[derive(Debug)]
pub(super) struct Attempt {
    txn: TxnId,
    /// The client, until it has its answer.
    pub(super) client: Option<Client>,
    groups: Vec<usize>,
    phase: Phase,
    /// The unanswered commands of the phase, by group.
    pending: BTreeMap<usize, Command>,
    /// The highest prepare time.
    time: Timestamp,
    results: Results,
    /// During the commit wait: the transaction that has committed, its time, and the response.
    decided: Option<(TxnId, Timestamp, Response)>,
    /// The number of sweeps since it began.
    age: u32,
}

impl Spanner {
    pub(super) fn begin_attempt(
        &mut self,
        client: Client,
        parts: BTreeMap<usize, Part>,
        cx: &mut Cx<'_>,
    ) {
        let txn = TxnId { coordinator: self.config.id, number: self.number + 1 };
        let groups: Vec<usize> = parts.keys().copied().collect();
        let home = groups[0];
        let number = self.open(txn, Some(client), groups);
        let prepare = |(group, ops)| (group, Command::Prepare { txn, ops, home, stamp: None });
        self.enter(number, Phase::Prepare, parts.into_iter().map(prepare).collect(), cx);
    }

    /// As the leader of a group, finds out the outcomes of transactions that have long been open.
    pub(super) fn recover(&mut self, group: usize, cx: &mut Cx<'_>) {
        let replica = &mut self.shards[group].replica;
        if !replica.consensus().is_leader() {
            return;
        }
        let mut overdue = Vec::new();
        for open in &mut replica.state.machine.prepared {
            open.age += 1;
            overdue
                .extend(open.age.is_multiple_of(RECOVERY_SWEEPS).then_some((open.txn, open.home)));
        }
        for (txn, home) in overdue {
            let number = self.open(txn, None, vec![group]);
            let response = refused("it took too long");
            let abort = Command::Decide { txn, time: None, response, session: None };
            self.enter(number, Phase::Decide, [(home, abort)].into(), cx);
        }
    }

    /// Registers an attempt, and returns its number.
    fn open(&mut self, txn: TxnId, client: Option<Client>, groups: Vec<usize>) -> u64 {
        let (pending, time, results, decided, age) = Default::default();
        let phase = Phase::Prepare;
        let attempt = Attempt { txn, client, groups, phase, pending, time, results, decided, age };
        self.number += 1;
        self.attempts.insert(self.number, attempt);
        self.number
    }

    /// Begins or repeats a phase by sending its commands.
    fn enter(
        &mut self,
        number: u64,
        phase: Phase,
        commands: BTreeMap<usize, Command>,
        cx: &mut Cx<'_>,
    ) {
        let Some(attempt) = self.attempts.get_mut(&number) else { return };
        (attempt.phase, attempt.pending) = (phase, commands.clone());
        for (group, command) in commands {
            self.submit(group, RequestId(number * PHASES + phase as u64), command, cx);
        }
    }

    pub(super) fn on_reply(
        &mut self,
        group: usize,
        RequestId(id): RequestId,
        reply: Reply,
        cx: &mut Cx<'_>,
    ) {
        let number = id / PHASES;
        let Some(attempt) = self.attempts.get_mut(&number) else { return };
        let must_repeat = matches!(reply, Reply::Failed(_)) && id % PHASES != Phase::Prepare as u64;
        if id % PHASES != attempt.phase as u64
            || must_repeat
            || attempt.pending.remove(&group).is_none()
        {
            return;
        }
        match reply {
            Reply::Prepared(time, results) => {
                attempt.time = attempt.time.max(time);
                attempt.results.add(results);
                if attempt.pending.is_empty() {
                    self.choose_time(number, cx);
                }
            }
            // The home must record this answer: another attempt of the session may commit.
            Reply::Aborted(reason) => self.decide(number, Response::Aborted { reason }, cx),
            Reply::Failed(reason) => self.finish(number, None, refused(&reason), cx),
            Reply::Decided { time: None, response, .. } => self.finish(number, None, response, cx),
            Reply::Decided { txn, time: Some(time), response } => {
                attempt.decided = Some((txn, time, response));
                self.wait(number, cx);
            }
            Reply::Done if attempt.pending.is_empty() => {
                // An attempt that recovers a transaction knows only one of its groups.
                let is_own = attempt.txn == TxnId { coordinator: self.config.id, number };
                self.shards[attempt.groups[0]].ended.extend(is_own.then_some(attempt.txn));
                self.attempts.remove(&number);
            }
            Reply::Done => {}
        }
    }

    fn choose_time(&mut self, number: u64, cx: &mut Cx<'_>) {
        let Some(now) = self.clock.now() else {
            return self.finish(number, None, refused(UNCONFIRMED), cx);
        };
        let Some(attempt) = self.attempts.get_mut(&number) else { return };
        let fresh = if self.config.has(Bug::SecondHandTime) { 0 } else { now.latest };
        let (time, ops) = (attempt.time.max(fresh), std::mem::take(&mut attempt.results).ops());
        self.decide(number, Response::CommittedAt { ops, time }, cx);
    }

    fn decide(&mut self, number: u64, response: Response, cx: &mut Cx<'_>) {
        let Some(attempt) = self.attempts.get(&number) else { return };
        let session = attempt.client.and_then(|(_, session)| session);
        let time =
            if let Response::CommittedAt { time, .. } = response { Some(time) } else { None };
        let command = Command::Decide { txn: attempt.txn, time, response, session };
        self.enter(number, Phase::Decide, [(attempt.groups[0], command)].into(), cx);
    }

    /// Finishes a committed transaction if its time has certainly passed, and otherwise waits.
    pub(super) fn wait(&mut self, number: u64, cx: &mut Cx<'_>) {
        let Some(attempt) = self.attempts.get_mut(&number) else { return };
        let Some((_, time, _)) = attempt.decided else { return };
        let Some(now) = self.clock.now() else {
            return cx.set_timer(Timer::CommitWait(number), SWEEP);
        };
        if now.earliest <= time && !now.is_absurd(time) && !self.config.has(Bug::NoCommitWait) {
            let left = Duration::from_micros(time.abs_diff(now.earliest) + 1);
            return cx.set_timer(Timer::CommitWait(number), left);
        }
        let Some((committed, time, response)) = attempt.decided.take() else { return };
        // If an earlier attempt of the session has committed, this one aborts.
        let time = (committed == attempt.txn).then_some(time);
        self.finish(number, time, response, cx);
    }

    /// Answers the client, and reports the outcome to the groups.
    fn finish(
        &mut self,
        number: u64,
        time: Option<Timestamp>,
        response: Response,
        cx: &mut Cx<'_>,
    ) {
        let Some(attempt) = self.attempts.get_mut(&number) else { return };
        if let Some((id, _)) = attempt.client.take() {
            cx.reply(id, response);
        }
        let command = |group: &usize| {
            let forget = std::mem::take(&mut self.shards[*group].ended);
            (*group, Command::Finish { txn: attempt.txn, time, forget })
        };
        let commands = attempt.groups.iter().map(command).collect();
        self.enter(number, Phase::Finish, commands, cx);
    }

    /// Repeats unanswered commands, and leaves old attempts to the leaders of their groups.
    pub(super) fn sweep_attempts(&mut self, cx: &mut Cx<'_>) {
        let mut again = Vec::new();
        self.attempts.retain(|number, attempt| {
            attempt.age += 1;
            if attempt.age.is_multiple_of(RESEND_SWEEPS) {
                again.push((*number, attempt.phase, attempt.pending.clone()));
            }
            if let Some((id, _)) = attempt.client.filter(|_| attempt.age > SWEEPS_MAX) {
                cx.reply(id, Response::Unknown { reason: "a group does not answer".to_owned() });
            }
            attempt.age <= SWEEPS_MAX
        });
        for (number, phase, commands) in again {
            self.enter(number, phase, commands, cx);
        }
    }
}
