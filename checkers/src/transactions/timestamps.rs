//! Checks snapshot isolation with the database's own timestamps.
//!
//! If a database reports when each transaction took its snapshot and when it committed (fields
//! `start-ts` and `commit-ts` of the completion), nothing needs to be inferred. The checker goes
//! through all timestamps in order: a transaction must read the state at its start, and no other
//! transaction may have committed a write to the same keys since then (Chronos: "Online
//! timestamp-based transactional isolation checking", ICDE 2025). The `commit-ts` of a read-only
//! transaction is ignored. So are the timestamps of one whose outcome is unknown, because a
//! database may assign them before it decides to commit.
//!
//! If `start-ts = commit-ts` for all transactions, the timestamps claim more: that the
//! transactions ran one after another in this order. They are then serializable as well. Writers
//! with the same single timestamp are tried in the order of their invocations. If a read needs
//! another order of them, or a writer without timestamps, `rewind` checks that the snapshots agree;
//! the rest is left to other checkers. A read-only transaction sees all commits at its timestamp,
//! as in Spanner.
//!
//! The cost is that of sorting the timestamps, plus one step for each read and write.

use super::registers::{Node, Read, ReadsFrom, Write};
use super::shape::table_of;
use super::{Action, KeyId, Outcome, Table, Txn, TxnId, ValueId, Workload, parse};
use crate::history::{EventType, EventView, History};
use crate::value::Number;
use crate::verdict::{Anomaly, CheckerReport, Valid};
use serde_json::{Map, Value as Json, json};
use std::cell::{LazyCell, OnceCell};
use std::collections::{BTreeMap, BTreeSet};

/// The name of this checker in reports.
pub const CHECKER: &str = "timestamps";
/// The field with the timestamp of a transaction's snapshot.
pub const START: &str = "start-ts";
/// The field with the timestamp of a transaction's commit.
pub const COMMIT: &str = "commit-ts";

/// The number of anomalies of each kind that are reported; all are counted.
const REPORTED_MAX: usize = 32;

const NO_TRANSACTIONS: &str = "Only the timestamps of transactions are checked. Record each \
                               operation as a transaction, or leave the timestamps out.";

/// A timestamp, the kind of event, and the transaction. At the same timestamp, commits come
/// before snapshots, but a transaction with one timestamp for both is a single step.
type Moment = (i128, u8, TxnId);

const COMMITS: u8 = 0;
const STEP: u8 = 1;
const STARTS: u8 = 2;

/// The timestamps of a history's transactions.
#[derive(Default)]
struct Times {
    of: Vec<Option<(i128, Option<i128>)>>,
    /// The number of each transaction's database.
    databases: Vec<usize>,
    /// The number of committed transactions without timestamps.
    missing: usize,
    /// One of them that has something else than an integer as a timestamp.
    unreadable: Option<TxnId>,
    /// Writes of transactions without timestamps that may have committed. A read of them is left
    /// to `rewind`.
    doubtful: BTreeSet<(KeyId, ValueId)>,
}

/// Returns whether any committed transaction has the timestamp of its snapshot.
pub fn has_timestamps(history: &History) -> bool {
    let mut committed = history.ops().filter(|op| op.outcome == EventType::Ok);
    committed.any(|op| op.complete.is_some_and(|end| has(end, START)))
}

/// Checks a history by its timestamps; with `sessions`, snapshots must also include the earlier
/// transactions of their session. What remains open without timestamps is left to other checkers.
pub fn check(history: &History, sessions: bool) -> CheckerReport {
    let mut table = match table_of(history, Workload::Register) {
        Ok(table) if table.is_empty() => return CheckerReport::unknown(NO_TRANSACTIONS.into()),
        Ok(table) => table,
        Err(why) => return CheckerReport::unknown(why),
    };
    let databases = split_sessions(history, &mut table);
    let times = Times { databases, ..times(history, &table) };
    let mut replay = Replay::new(&table);
    for moment @ (_, kind, id) in moments(&table, &times) {
        if kind != COMMITS {
            replay.read(moment, &times);
        }
        if kind != STARTS {
            replay.commit(id, &times);
        }
    }
    if sessions {
        replay.sessions(&times);
    }
    if replay.count == 0 && (replay.unsure > 0 || (sessions && times.missing > 0)) {
        let registers = ReadsFrom::new(&table);
        if let Err(misfit) = rewind(&registers, &times, sessions) {
            let certain = registers.without_ambiguous_reads();
            let certain = rewind(&ReadsFrom::new(&certain), &times, sessions).err();
            let (is_certain, (id, fact)) = (certain.is_some(), certain.unwrap_or(misfit));
            let but = format!("{} {fact}, but", table.name(id));
            if !is_certain {
                let why = "values repeat, and no order of the commits was found that explains it";
                return CheckerReport::unknown(format!("{but} {why}."));
            }
            let text = format!("{but} no order of the commits fits this and the other snapshots");
            replay.anomaly("stale-snapshot-read", text, &[id], None);
        }
    }
    replay.unsure += parse::skipped(history, Workload::Register).count();
    replay.unsure += usize::from(sessions && times.databases.contains(&1));
    replay.report(&times, sessions)
}

/// Gives a client its own session at each database, because each may count its own timestamps.
/// Returns the number of each transaction's database, which the key of its operation names.
fn split_sessions(history: &History, table: &mut Table) -> Vec<usize> {
    let (mut numbers, mut sessions) = (BTreeMap::new(), BTreeMap::new());
    let ids: Vec<_> = table.ids().collect();
    let split = |id| {
        let Txn { invoke, complete, session, .. } = *table.txn(id);
        let key = complete.or(invoke).and_then(|at| history.op_at(at)?.key());
        if key.is_some() {
            let add = || table.add_session(table.process(session));
            let own = *sessions.entry((session.0, key)).or_insert_with(add);
            table.set_session(id, own);
        }
        let next = numbers.len();
        *numbers.entry(key).or_insert(next)
    };
    ids.into_iter().map(split).collect()
}

fn has(event: EventView<'_>, name: &str) -> bool {
    event.field(name).is_some_and(|value| !value.is_null())
}

/// Returns a timestamp of an event.
fn field(event: EventView<'_>, name: &str) -> Option<i128> {
    let value = event.field(name)?;
    value.as_int().map(i128::from).or_else(|| Number::of(value)?.to_integer())
}

fn times(history: &History, table: &Table) -> Times {
    let mut times = Times { of: vec![None; table.len()], ..Times::default() };
    for id in table.ids().filter(|id| table.txn(*id).outcome != Outcome::Fail) {
        let event = table.txn(id).complete.map(|at| history.event(at));
        let field = |name: &str| field(event?, name);
        let is_writer = table.writes(id).next().is_some();
        let commit = if is_writer { field(COMMIT).map(Some) } else { Some(None) };
        let committed = table.txn(id).outcome == Outcome::Ok;
        times.of[id.0 as usize] = field(START).zip(commit).filter(|_| committed);
        if times.of[id.0 as usize].is_none() {
            times.missing += usize::from(committed);
            times.doubtful.extend(table.writes(id));
            let is_odd =
                |name: &str| event.is_some_and(|end| has(end, name)) && field(name).is_none();
            if committed && (is_odd(START) || is_odd(COMMIT)) {
                times.unreadable.get_or_insert(id);
            }
        }
    }
    times
}

fn moments(table: &Table, times: &Times) -> Vec<Moment> {
    let mut moments: Vec<Moment> = Vec::with_capacity(2 * table.len());
    for id in table.ids() {
        match times.of[id.0 as usize] {
            Some((start, Some(commit))) if start == commit => moments.push((start, STEP, id)),
            Some((start, commit)) => {
                moments.push((start, STARTS, id));
                moments.extend(commit.map(|commit| (commit, COMMITS, id)));
            }
            None => {}
        }
    }
    moments.sort_unstable();
    moments
}

/// A value that a key must have, and the transaction whose later snapshot shows it.
type Needed = (ValueId, TxnId);
/// A transaction, and a fact about it that no order of the commits fits.
type Misfit = (TxnId, String);

/// The state of a key as [`rewind`] goes back in time.
#[derive(Clone, Default)]
struct Key {
    needed: Option<Needed>,
    /// Whether one of its writers is running.
    is_locked: bool,
    /// The ready writers that cannot commit until another transaction writes it.
    waiting: Vec<Node>,
}

impl Key {
    fn refuses(&self, value: ValueId) -> bool {
        self.is_locked || self.needed.is_some_and(|it| it.0 != value)
    }
}

/// Fails if a later snapshot needs another value of a key.
fn expect(table: &Table, key: u32, later: Option<Needed>, value: ValueId) -> Result<(), Misfit> {
    later.filter(|it| it.0 != value).map_or(Ok(()), |it| Err(misread(table, key, it)))
}

fn misread(table: &Table, key: u32, (value, id): Needed) -> Misfit {
    (id, format!("reads {} = {}", table.key(KeyId(key)), table.value(value)))
}

/// Checks that all snapshots agree on the commits whose order the timestamps leave open. Goes back
/// in time, and lets each writer without timestamps commit as late as possible, which is exact if
/// values are unique. Writers that tie may read and leave anything here.
fn rewind(registers: &ReadsFrom<'_>, times: &Times, sessions: bool) -> Result<(), Misfit> {
    let (table, nodes) = (registers.table(), registers.by_row());
    let is_stamped = |node: Node| times.of[registers.row(node).0 as usize].is_some();
    let earlier = |node: Node| {
        let writers = registers.reads(node).iter().filter_map(|read| read.writer());
        writers.chain(registers.before(node).filter(|_| sessions))
    };
    // A node is ready once its own snapshot and all nodes that must follow it have been passed.
    let mut missing = vec![0_u32; registers.len()];
    for &node in nodes {
        missing[node as usize] += u32::from(is_stamped(node));
        earlier(node).for_each(|other| missing[other as usize] += 1);
    }
    let mut ready = nodes.to_vec();
    ready.retain(|node| missing[*node as usize] == 0);
    let mut release = |node: &Node| {
        missing[*node as usize] -= 1;
        missing[*node as usize] == 0
    };
    let mut keys = vec![Key::default(); table.keys()];
    // For each node the latest timestamp of its session up to it, after which it must commit.
    let mut floors = vec![None; registers.len()];
    let (moments, database) = (moments(table, times), |id: TxnId| times.databases[id.0 as usize]);
    for group in moments.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)).chain([&[][..]]).rev() {
        let steps = group.iter().filter(|it| it.1 == STEP).map(|it| database(it.2));
        let mut seen = BTreeSet::new();
        let tied: BTreeSet<_> = steps.filter(|it| !seen.insert(*it)).collect();
        for &(time, kind, id) in group {
            let node = nodes[nodes.partition_point(|node| registers.row(*node) < id)];
            let is_exact = kind != STEP || !tied.contains(&database(id));
            // The next writer may share the timestamp of a snapshot, or of writers that tie.
            let floor = Some((time, if kind == STEP && is_exact { STEP } else { COMMITS }));
            let end = registers.session_nodes(registers.session(node)).end as usize;
            let later = floors[node as usize..end].iter_mut();
            later.take_while(|it| sessions && **it < floor).for_each(|it| *it = floor);
            for &Write { key, value } in registers.writes(node) {
                let Key { needed, is_locked, waiting } = &mut keys[key as usize];
                *is_locked = kind == COMMITS;
                ready.append(waiting);
                expect(table, key, needed.take_if(|_| kind != STARTS).filter(|_| is_exact), value)?;
            }
            for &Read { key, op, .. } in registers.reads(node).iter().filter(|_| kind != COMMITS) {
                if is_exact && let Action::Read(value) = table.all_ops()[op as usize].action {
                    expect(table, key, keys[key as usize].needed.replace((value, id)), value)?;
                }
            }
            ready.extend(Some(node).filter(|node| kind != COMMITS && release(node)));
        }
        while let Some(node) = ready.pop() {
            let writes = if is_stamped(node) { &[] } else { registers.writes(node) };
            if let Some(write) = writes.iter().find(|it| keys[it.key as usize].refuses(it.value)) {
                keys[write.key as usize].waiting.push(node);
                continue;
            }
            for write in writes {
                if group.first().is_some_and(|at| Some((at.0, at.1)) <= floors[node as usize]) {
                    let fact = "must commit after the earlier transactions of its client";
                    return Err((registers.row(node), fact.into()));
                }
                keys[write.key as usize].needed = None;
                ready.append(&mut keys[write.key as usize].waiting);
            }
            ready.extend(earlier(node).filter(&mut release));
        }
    }
    // A writer that still waits has no place, because it would change what a snapshot read.
    let mut left = (0..).zip(keys).filter_map(|(key, it)| Some((key, it.needed?, it.waiting)));
    let misfit = left.find(|(_, needed, waiting)| needed.0 != ValueId::NIL || !waiting.is_empty());
    misfit.map_or(Ok(()), |(key, needed, _)| Err(misread(table, key, needed)))
}

/// The last writes of transactions, by key and by the timestamp and kind of their commit.
type Versions = BTreeMap<(KeyId, i128, u8), BTreeSet<(ValueId, TxnId)>>;

fn versions(table: &Table, times: &Times) -> Versions {
    let mut versions = Versions::new();
    for (time, kind, id) in moments(table, times).into_iter().filter(|at| at.1 != STARTS) {
        let mut written = BTreeSet::new();
        for (key, value) in table.writes(id).rev().filter(|(key, _)| written.insert(*key)) {
            versions.entry((key, time, kind)).or_default().insert((value, id));
        }
    }
    versions
}

/// The state of all keys as time advances.
struct Replay<'t> {
    table: &'t Table,
    /// The value of each key, the time of its last write, and the writer.
    state: Vec<(ValueId, i128, Option<TxnId>)>,
    /// For each key the transaction that last accessed it, and the value that this transaction
    /// must see there.
    own: Vec<(Option<TxnId>, ValueId)>,
    /// Computed at the first read that contradicts the state.
    versions: OnceCell<Versions>,
    anomalies: Vec<Anomaly>,
    count: usize,
    /// The number of reads and snapshots that depend on an order which the timestamps leave open,
    /// and of operations that are no transactions.
    unsure: usize,
}

impl<'t> Replay<'t> {
    fn new(table: &'t Table) -> Replay<'t> {
        Replay {
            table,
            state: vec![(ValueId::NIL, i128::MIN, None); table.keys()],
            own: vec![(None, ValueId::NIL); table.keys()],
            versions: OnceCell::new(),
            anomalies: Vec::new(),
            count: 0,
            unsure: 0,
        }
    }

    /// Checks that a transaction reads from its snapshot, or its own writes.
    fn read(&mut self, moment: Moment, times: &Times) {
        let (_, _, id) = moment;
        for op in self.table.ops(id) {
            let key = op.key.0 as usize;
            let mine = self.own[key].0 == Some(id);
            match op.action {
                Action::Write(value) => self.own[key] = (Some(id), value),
                Action::Read(value) => {
                    let there = if mine { self.own[key].1 } else { self.state[key].0 };
                    let is_open = || {
                        times.doubtful.contains(&(op.key, value))
                            || (!mine && self.fits_tie(moment, op.key, value, times))
                    };
                    if value != there && is_open() {
                        self.unsure += 1;
                    } else if value != there {
                        self.wrong_read(id, op.key, value, there, mine);
                    }
                    self.own[key] = (Some(id), value);
                }
                _ => {}
            }
        }
    }

    /// Returns whether a snapshot has this value in some order of the writers whose timestamps tie.
    fn fits_tie(&self, at: Moment, key: KeyId, value: ValueId, times: &Times) -> bool {
        let (time, kind, id) = at;
        let versions = self.versions.get_or_init(|| versions(self.table, times));
        let has_value = |writes: &BTreeSet<(ValueId, TxnId)>| {
            let mut same = writes.range((value, TxnId(0))..=(value, TxnId(u32::MAX)));
            same.any(|(_, writer)| *writer != id)
        };
        let latest = versions.range((key, i128::MIN, COMMITS)..(key, time, kind)).next_back();
        latest.map_or(value == ValueId::NIL, |(_, writes)| has_value(writes))
            || versions.get(&(key, time, kind)).is_some_and(has_value)
    }

    /// Checks that nobody else wrote to the same keys since the transaction's snapshot, and
    /// applies its writes.
    fn commit(&mut self, id: TxnId, times: &Times) {
        let Some((start, Some(commit))) = times.of[id.0 as usize] else { return };
        if commit < start {
            let name = self.table.name(id);
            let text = format!("{name} committed at {commit}, before its snapshot of {start}");
            self.anomaly("time-goes-back", text, &[id], None);
        }
        for (key, value) in self.table.writes(id) {
            let (_, changed, by) = self.state[key.0 as usize];
            if let Some(other) = by.filter(|other| *other != id && changed > start) {
                let text = format!(
                    "{} (snapshot of {start}, committed at {commit}) overwrites {}, which {} \
                     changed at {changed}, in between",
                    self.table.name(id),
                    self.table.key(key),
                    self.table.name(other)
                );
                self.anomaly("write-conflict", text, &[other, id], None);
            }
            self.state[key.0 as usize] = (value, commit, Some(id));
        }
    }

    /// Checks that the snapshots of a session include its own earlier transactions.
    fn sessions(&mut self, times: &Times) {
        let mut last: Vec<Option<(TxnId, i128)>> = vec![None; self.table.sessions()];
        let commits = LazyCell::new(|| {
            let all = times.databases.iter().zip(&times.of);
            all.filter_map(|(key, times)| Some((*key, (*times)?.1?))).collect::<BTreeSet<_>>()
        });
        for id in self.table.ids() {
            let Some((start, commit)) = times.of[id.0 as usize] else { continue };
            let session = self.table.txn(id).session.0 as usize;
            // Without a commit between them, two timestamps name the same snapshot.
            let is_same = |before: i128| {
                let key = times.databases[id.0 as usize];
                commits.range((key, start + 1)..=(key, before)).next().is_none()
                    && commit.is_none_or(|at| at > before)
            };
            let later = last[session].filter(|(_, before)| *before > start);
            if later.is_some_and(|(_, before)| is_same(before)) {
                self.unsure += 1;
            } else if let Some((other, before)) = later {
                let text = format!(
                    "{} has a snapshot of {start}, although {} of the same client had ended at \
                     {before}",
                    self.table.name(id),
                    self.table.name(other)
                );
                self.anomaly("stale-snapshot", text, &[other, id], None);
            }
            // The replay put a read-only transaction after the writers of its timestamp.
            let is_reader =
                |(other, _): (TxnId, i128)| times.of[other.0 as usize] == Some((start, None));
            self.unsure +=
                usize::from(commit == Some(start) && last[session].is_some_and(is_reader));
            last[session] = Some((id, commit.unwrap_or(start)));
        }
    }

    fn wrong_read(&mut self, id: TxnId, key: KeyId, value: ValueId, there: ValueId, mine: bool) {
        let is_unwritten = !mine && self.state[key.0 as usize].2.is_none();
        let key = self.table.key(key);
        let (value, there) = (self.table.value(value), self.table.value(there));
        let (kind, place) = if mine {
            ("internal", "its own previous operation implies")
        } else {
            ("stale-snapshot-read", "its snapshot contains")
        };
        // Another initial value of this key may explain it.
        let subject = (is_unwritten && there.is_null()).then(|| (key.into(), value.into()));
        let there = if subject.is_some() { "no write of it".into() } else { there.to_string() };
        let text = format!("{} reads {key} = {value}, but {place} {there}", self.table.name(id));
        self.anomaly(kind, text, &[id], subject);
    }

    /// Anomalies with a subject have their own limit, so that they cannot crowd out certain ones.
    fn anomaly(&mut self, kind: &str, text: String, ids: &[TxnId], subject: Option<(Json, Json)>) {
        self.count += 1;
        let is_alike =
            |it: &&Anomaly| it.kind == kind && it.evidence.subject.is_some() == subject.is_some();
        if self.anomalies.iter().filter(is_alike).count() < REPORTED_MAX {
            let ops = self.table.events(ids.iter().map(|id| id.0));
            let mut anomaly = Anomaly::of(CHECKER, kind, text, ops);
            anomaly.evidence.subject = subject;
            self.anomalies.push(anomaly);
        }
    }

    fn report(self, times: &Times, sessions: bool) -> CheckerReport {
        if let Some(id) = times.unreadable.filter(|_| self.count == 0) {
            return CheckerReport::unknown(format!(
                "The `{START}` or `{COMMIT}` of {} is not an integer of up to 38 digits. Convert \
                 the timestamps, or leave them out.",
                self.table.name(id)
            ));
        }
        let stamped = || times.of.iter().flatten();
        let is_serial = stamped().all(|(start, commit)| commit.is_none_or(|at| at == *start));
        let mut details = Map::new();
        details.insert("transactions".into(), json!(stamped().count()));
        details.insert("without_timestamps".into(), json!(times.missing));
        details.insert("anomalies".into(), json!(self.count));
        let mut models = BTreeMap::new();
        if self.count + times.missing + self.unsure == 0 {
            let prefix = if sessions { "strong-session-" } else { "" };
            models.insert(format!("{prefix}snapshot-isolation"), Valid::True);
            if is_serial {
                models.insert(format!("{prefix}serializable"), Valid::True);
            }
        }
        let why = self.anomalies.first().map(|anomaly| anomaly.explanation.clone());
        let valid = if why.is_some() { Valid::False } else { Valid::True };
        let anomalies = self.anomalies;
        CheckerReport { details, anomalies, models, ..CheckerReport::new(valid, why) }
    }
}
