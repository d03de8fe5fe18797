//! The final phase of a run: the operations after all faults were healed, and the value that each
//! node reached.
//!
//! A read shows the final value of a node if it was the last read at that node, and began after
//! the healing and after the last change of its key had ended. If reads at a node overlap, each
//! one that no other follows may have been the last, whichever began first. The history is valid
//! if it is valid for some choice among these reads. A crashed change may still take effect between
//! the last reads of two nodes. If that explains their difference, the verdict is unknown.
//!
//! A run records its phases as events of the nemesis: [`MAIN_PHASE`], [`FINAL_PHASE`] and
//! [`RUN_ENDED`]. If the last one is missing, the run was cut short, and what it lacks may still
//! have come ([`unfinished`]). Histories of other tools have none of these events.

use crate::history::{
    ASKS, EventType, EventView, History, KeyGroup, Nanos, OpIndex, OpView, Process,
};
use crate::value::Value;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// The nemesis event with which every run begins.
pub const MAIN_PHASE: &str = "main-phase";
/// The nemesis event of a run whose load continues after the faults, until a change succeeds.
pub const LOAD_CONTINUED: &str = "load-continued";
/// The nemesis event that marks the start of the final phase.
pub const FINAL_PHASE: &str = "final-phase";
/// The nemesis event of a run that was interrupted by a person or by the system. Its value is the
/// reason, or `null`.
pub const INTERRUPTED: &str = "interrupted";
/// The nemesis event of a node that ended without being killed by Quorate.
pub const NODE_DIED: &str = "node-died";
/// The nemesis event with which every complete run ends. Its value describes what the final phase
/// could not find out, or is `null`.
pub const RUN_ENDED: &str = "run-ended";

/// Returns the events of the nemesis with this name.
pub fn nemesis_events<'a>(history: &'a History, f: &'a str) -> impl Iterator<Item = EventView<'a>> {
    history.nemesis().filter(move |event| event.f().as_str() == f)
}

/// Returns the outcome of an action of the nemesis; `None` if the event only announces it.
pub fn outcome_of(event: EventView<'_>) -> Option<&str> {
    event.field("outcome")?.as_str()
}

/// Returns whether an event of the nemesis marks a phase of the run.
pub(crate) fn is_phase(event: EventView<'_>) -> bool {
    [MAIN_PHASE, LOAD_CONTINUED, FINAL_PHASE, RUN_ENDED, INTERRUPTED].contains(&event.f().as_str())
}

/// Returns the events of the nemesis that may begin or end a fault. A client's `init` is none.
pub(crate) fn actions(history: &History) -> impl DoubleEndedIterator<Item = EventView<'_>> {
    history.nemesis().filter(|event| !is_phase(*event) && event.f().as_str() != "init")
}

/// Returns how many orders are in progress, if that is the answer to a `drain`: `fail` with the
/// error `["open", 3]`. The service is available, but not done.
pub fn still_open<'a>(f: &str, error: Option<&'a Value>) -> Option<&'a Value> {
    let [label, open] = error?.as_list()? else { return None };
    (f == "drain" && label.as_str() == Some("open")).then_some(open)
}

/// Returns why nothing in this history is final: the run that recorded it was disturbed, or its
/// final phase did not get all answers. What is missing may then still arrive, so a checker must
/// not call it lost. Returns `None` for complete runs, and for histories of other tools.
pub fn unfinished(history: &History) -> Option<String> {
    let end = || nemesis_events(history, RUN_ENDED).last();
    disturbance(history).or_else(|| end()?.value().as_str().map(str::to_owned))
}

/// Explains an event that reports a node that ended through no fault of its own: because of a
/// signal that only others send, or because a shell could not run its program.
pub(crate) fn excuse(event: EventView<'_>) -> Option<String> {
    let field = |name: &str| event.value().get(name).and_then(Value::as_str);
    let status = field("reason").filter(|_| event.f().as_str() == NODE_DIED)?.lines().next()?;
    // 137 is the status of a shell whose child was killed.
    let why = if status.contains("SIGKILL") || status.ends_with("status: 137") {
        "was killed, but not by Quorate; perhaps the system was out of memory"
    } else {
        let cannot_run = matches!(status, "exit status: 126" | "exit status: 127");
        cannot_run.then_some("could not run a program; perhaps a build has removed it")?
    };
    Some(format!("{} {why}", field("node").unwrap_or("a node")))
}

/// Returns why the run is no fair test of the database: it was cut short, or somebody else ended a
/// node.
pub(crate) fn disturbance(history: &History) -> Option<String> {
    let find = |f| nemesis_events(history, f).next();
    if let Some(event) = find(INTERRUPTED) {
        return Some(event.value().as_str().unwrap_or("the run was interrupted").to_owned());
    }
    if let Some(why) = history.nemesis().find_map(excuse) {
        return Some(why);
    }
    find(MAIN_PHASE)?;
    match (find(RUN_ENDED), find(FINAL_PHASE)) {
        (Some(_), Some(_)) => None,
        (None, Some(_)) => Some("the run was cut short in its final phase".to_owned()),
        (_, None) => Some("the run was cut short before its final phase".to_owned()),
    }
}

/// Returns the time at which the main phase began; 0 if the history does not record it.
pub fn main_begin(history: &History) -> Nanos {
    nemesis_events(history, MAIN_PHASE).next().map_or(Nanos(0), EventView::time)
}

/// Returns the event after which the final phase begins, if the history has one. Histories of
/// Maelstrom have no event for this, but their final reads have the field `final?`.
pub fn begin(history: &History) -> Option<EventView<'_>> {
    nemesis_events(history, FINAL_PHASE).next().or_else(|| {
        history.may_have_fields().then_some(())?;
        // No event precedes final reads at the very beginning, so a round after a change must do.
        let is_early =
            history.ops().next().is_some_and(|op| op.invoke.index.0 == 0 && is_final(&op));
        let first = history
            .ops()
            .skip_while(|op| is_early && (is_final(op) || ASKS.contains(&op.verb())))
            .find(is_final)?;
        history.events().get((first.invoke.index.0 as usize).checked_sub(1)?)
    })
}

/// Returns the event [`FINAL_PHASE`], unless the final phase is [`unfinished`].
pub(crate) fn mark(history: &History) -> Option<OpIndex> {
    Some(nemesis_events(history, FINAL_PHASE).find(|_| unfinished(history).is_none())?.index)
}

/// Like [`begin`], for the final reads. Outside a run, ordinary reads may go on after the healing,
/// or none may follow it, so the field `final?` has precedence.
pub(crate) fn begin_of_reads(history: &History) -> Option<EventView<'_>> {
    let begin = begin(history)?;
    let flagged = || {
        let last = history.ops().last().map(|op| op.invoke.index);
        let is_shutdown = |it: &EventView<'_>| it.f().as_str() == "kill" && Some(it.index) > last;
        let fault = actions(history).rfind(|it| !is_shutdown(it));
        let after =
            if last < Some(begin.index) { fault.map(|it| it.index) } else { Some(begin.index) };
        history.ops().find(|op| Some(op.invoke.index) > after && is_final(op))
    };
    let first = (history.may_have_fields() && !history.is_run()).then(flagged).flatten();
    let before = (0..first.map_or(0, |op| op.invoke.index.0)).map(|at| history.event(OpIndex(at)));
    before.rev().find(|event| event.f().as_str() != FINAL_PHASE).or(Some(begin))
}

/// The reason why nothing is final for a key that [`KeyPhase::is_left_out`].
pub(crate) const LEFT_OUT: &str = "no final read was answered after the last change";

/// How the reason ends if the final phase of a run has waited for a node in vain.
pub(crate) const TOO_LATE: &str = "within the recovery time; if it is only slow, raise --recovery";

/// The final phase of one key.
#[derive(Clone, Copy)]
pub(crate) struct KeyPhase {
    /// The last change of the key.
    change: Option<OpIndex>,
    /// That or the begin of the final phase, whichever came later.
    pub(crate) over: Option<OpIndex>,
    /// The first later operation with the field `final?`, if such fields begin the final phase.
    pub(crate) from: Option<OpIndex>,
    /// Whether they do. Otherwise, an event begins it for all keys at once, or there is none.
    has_flags: bool,
    /// That event.
    mark: Option<OpIndex>,
}

impl KeyPhase {
    /// Finds the final phase of a key. `begin` is the result of [`begin_of_reads`].
    pub(crate) fn of(group: &KeyGroup<'_>, begin: Option<EventView<'_>>) -> KeyPhase {
        // A crashed change may take effect after its last event: see `late_change`.
        let changes = group.ops().filter(|op| op.verb() != "read" && op.outcome != EventType::Fail);
        KeyPhase::after(changes.map(|op| op.end().unwrap_or(op.invoke.index)).max(), group, begin)
    }

    /// Finds the final phase of a key that follows this change.
    pub(crate) fn after(
        change: Option<OpIndex>,
        group: &KeyGroup<'_>,
        begin: Option<EventView<'_>>,
    ) -> KeyPhase {
        let over = change.max(begin.map(|event| event.index));
        let has_flags = begin.is_some_and(|event| event.f().as_str() != FINAL_PHASE);
        let mut later = group.ops().filter(|op| Some(op.invoke.index) > over);
        let first = has_flags.then(|| later.find(is_final)).flatten();
        let mark = begin.filter(|_| !has_flags).map(|event| event.index);
        KeyPhase { change, over, from: first.map(|op| op.invoke.index), has_flags, mark }
    }

    /// Returns whether the last of the answered `reads` that counts is final only because the field
    /// `final?` of another key or of an earlier round began the final phase.
    pub(crate) fn is_left_out<'a>(
        self,
        group: &KeyGroup<'_>,
        mut reads: impl DoubleEndedIterator<Item = OpView<'a>>,
    ) -> bool {
        let is_early = |read: OpView<'_>| self.from.is_none_or(|from| read.invoke.index < from);
        self.has_flags && reads.rfind(self.is_due(group)).is_some_and(is_early)
    }

    /// Returns a test whether a read counts. One in the final phase does not if it precedes the
    /// first read with the field `final?` of its node, or else of its process.
    pub(crate) fn is_due<'a>(self, group: &KeyGroup<'a>) -> impl Fn(&OpView<'_>) -> bool + use<'a> {
        let (mut of_node, mut of_process) = (BTreeMap::new(), BTreeMap::new());
        let later = group.ops().filter(|op| self.has_flags && Some(op.invoke.index) > self.over);
        for op in later.filter(is_final) {
            of_node.entry(node(&op)).or_insert(op.invoke.index);
            of_process.entry(op.process()).or_insert(op.invoke.index);
        }
        of_node.remove("");
        move |op| {
            let first = of_node.get(node(op)).or(of_process.get(&op.process()));
            Some(op.invoke.index) < self.from || first.is_none_or(|it| *it <= op.invoke.index)
        }
    }

    /// Returns a test whether a read after the last change is a final one.
    pub(crate) fn counts<'a>(self, group: &KeyGroup<'a>) -> impl Fn(&OpView<'_>) -> bool + use<'a> {
        let is_due = self.is_due(group);
        move |op| Some(op.invoke.index) >= self.from && is_due(op)
    }

    /// Explains that a node answered none of its final reads. Without a final phase, one answer at
    /// any node is enough. A run records such silence itself, but other tools do not.
    pub(crate) fn unanswered(self, group: &KeyGroup<'_>, has_phase: bool) -> Option<String> {
        let is_late = |op: &OpView<'_>| Some(op.invoke.index) > self.over;
        let reads = || group.ops().filter(|op| op.verb() == "read" && is_late(op));
        let counts = self.counts(group);
        let counts = |op: &OpView<'_>| op.output().is_some() && counts(op);
        let answered: BTreeSet<_> = reads().filter(counts).map(|op| node(&op)).collect();
        let lost = LazyCell::new(|| not_retried(group, reads(), reads().filter(counts)));
        let is_silent = |op: &OpView<'_>| match node(op) {
            _ if answered.is_empty() => true,
            "" => op.output().is_none() && lost.contains(&op.invoke.index),
            node => has_phase && !answered.contains(node),
        };
        let finals = reads().filter(|op| Some(op.invoke.index) >= self.from);
        // A change may have ended after the only final read of a node began.
        let is_meant =
            |op: &OpView<'_>| is_final(op) || self.mark.is_some_and(|it| it < op.invoke.index);
        let early = group.ops().filter(|op| op.verb() == "read" && is_meant(op) && !is_late(op));
        // A node whose last answer differed must be read again.
        let last = group.ops().filter(|op| op.verb() == "read" && op.output().is_some());
        let last: BTreeMap<_, _> = last.map(|op| (node(&op), op)).collect();
        let is_empty = |it: &Value| it.is_null() || *it == 0.into() || it.as_items() == Some(&[]);
        let contents = |op: &OpView<'_>| op.output().filter(|it| !is_empty(it)).map(plain);
        let ends: BTreeMap<_, _> = reads().filter(counts).map(|op| (replica(&op), op)).collect();
        let differs = |op: &OpView<'_>| {
            let is_other = |it: &OpView<'_>| contents(it) != contents(op);
            Some(op.invoke.index) > self.change && ends.values().map(is_other).min() == Some(true)
        };
        let behind = last.into_values().filter(|op| !answered.contains(node(op)) && differs(op));
        let early = early.chain(behind).filter(|op| !node(op).is_empty());
        let op = finals.chain(early).find(is_silent).filter(|_| !group.history().is_run())?;
        let has_answer = |it: OpView<'_>| it.process() == op.process() && counts(&it);
        if node(&op).is_empty() && reads().any(has_answer) {
            let (key, client) = (of_key(group.key), op.process());
            return Some(format!("the last final read{key} by client {client} got no answer"));
        }
        let when = if is_late(&op) { "" } else { " after the last change" };
        let place = match node(&op) {
            "" if !answered.is_empty() => format!(" by client {}", op.process()),
            node => at(node),
        };
        Some(format!("no final read{}{place} was answered{when}", of_key(group.key)))
    }
}

/// Returns the last final read of each process that got none of the `answers`, and that no other
/// process continued. Maelstrom's final reads name no node, but each process has its own.
fn not_retried<'a>(
    group: &KeyGroup<'_>,
    reads: impl Iterator<Item = OpView<'a>>,
    answers: impl Iterator<Item = OpView<'a>> + Clone,
) -> BTreeSet<OpIndex> {
    let gone = replaced(group, answers.clone());
    let shown: BTreeMap<_, _> = answers.map(|op| (op.process(), op.output().map(plain))).collect();
    let kept: BTreeSet<_> = shown.iter().filter(|it| !gone.contains(it.0)).map(|it| it.1).collect();
    // The answer of a replaced process may still count, so it must agree with the others.
    let is_done =
        |process| shown.get(process).map_or(gone.contains(process), |it| kept.contains(it));
    let last: BTreeMap<_, _> =
        reads.filter(is_final).map(|op| (op.process(), op.invoke.index)).collect();
    last.iter().filter(|(process, _)| !is_done(*process)).map(|(_, index)| *index).collect()
}

/// Returns the processes whose final read without a node timed out, and which a newer process may
/// have continued. That one got one of the `answers`, or was continued itself.
fn replaced<'a>(
    group: &KeyGroup<'_>,
    answers: impl Iterator<Item = OpView<'a>>,
) -> BTreeSet<Process> {
    let crashed = group.ops().filter(|op| op.outcome == EventType::Info && is_final(op));
    let crashed = crashed.filter(|op| node(op).is_empty());
    let crashed: BTreeMap<_, _> =
        crashed.filter_map(|op| Some((op.end()?, op.process()))).collect();
    if crashed.is_empty() {
        return BTreeSet::new();
    }
    let mut first = BTreeMap::new();
    group.ops().for_each(|op| _ = first.entry(op.process()).or_insert(op.invoke.index));
    let nodes: BTreeMap<_, _> = answers.map(|op| (op.process(), node(&op))).collect();
    let mut spare: BTreeSet<OpIndex> = nodes.keys().map(|process| first[process]).collect();
    let is_continued = |(end, process): &(OpIndex, Process)| {
        let found =
            nodes.get(process).is_none_or(|node| node.is_empty()) && spare.last() > Some(end);
        if found {
            spare.pop_last();
            spare.insert(first[process]);
        }
        found
    };
    crashed.into_iter().rev().filter(is_continued).map(|(_, process)| process).collect()
}

/// Like [`begin`], but only if the final phase has waited for everything that may lag.
pub(crate) fn complete(history: &History) -> Option<EventView<'_>> {
    begin_of_reads(history).filter(|_| unfinished(history).is_none())
}

/// Returns whether an operation has the field `final?`.
pub(crate) fn is_final(op: &OpView<'_>) -> bool {
    op.invoke.has_flag("final?") || op.complete.is_some_and(|event| event.has_flag("final?"))
}

/// Explains why the last reads are not final: a crashed change, given by its invocation, may have
/// taken effect after one of them.
pub(crate) fn late_change(key: Option<&Value>, change: OpIndex) -> String {
    format!(
        "the change{} at event {change} has an unknown outcome, and may have taken effect during \
         the last reads; read all nodes once more",
        of_key(key)
    )
}

/// Returns how many changes it takes to explain these answered reads, each of which shows one of
/// two states: the longest chain of successive reads that alternate, without its first read.
pub(crate) fn alternations<'a>(reads: impl Iterator<Item = (OpView<'a>, bool)>) -> usize {
    let mut reads: Vec<(OpView<'a>, bool)> = reads.collect();
    reads.sort_by_key(|(op, _)| op.end());
    let from = |mut wanted: bool| {
        let mut chain: Vec<OpView<'a>> = Vec::new();
        for (op, state) in &reads {
            if *state == wanted && chain.last().is_none_or(|last| last.precedes(op)) {
                chain.push(*op);
                wanted = !wanted;
            }
        }
        chain.len()
    };
    from(false).max(from(true)).saturating_sub(1)
}

/// The reads that may have been the last at each node, by number, in the order of their ends. If a
/// read with the field `final?` has no node, its process counts as one, also for its other reads.
pub(crate) type LastReads<'a> = BTreeMap<(&'a str, Option<Process>), Vec<usize>>;

/// Finds the last reads among answered ones, which must be sorted by invocation.
pub(crate) fn last_reads<'a>(
    reads: impl Iterator<Item = (usize, OpView<'a>)> + Clone,
    group: &KeyGroup<'_>,
    phase: KeyPhase,
) -> LastReads<'a> {
    let (mut from, is_due) = (phase.from, phase.is_due(group));
    let finals = reads.clone().filter(|(_, op)| node(op).is_empty() && is_final(op));
    let as_nodes: BTreeSet<Process> = finals.map(|(_, op)| op.process()).collect();
    let replaced = replaced(group, reads.clone().map(|(_, op)| op));
    let mut by_node: BTreeMap<_, Vec<(Option<OpIndex>, usize)>> = BTreeMap::new();
    for (number, op) in reads.filter(|(_, op)| !replaced.contains(&op.process()) && is_due(op)) {
        // The final phase may have begun earlier for other keys.
        if from.take_if(|from| op.invoke.index >= *from).is_some() {
            by_node.clear();
        }
        let process = as_nodes.get(&op.process()).copied().filter(|_| node(&op).is_empty());
        let last = by_node.entry((node(&op), process)).or_default();
        last.retain(|(end, _)| *end > Some(op.invoke.index));
        last.push((op.end(), number));
    }
    let in_order = |mut reads: Vec<(Option<OpIndex>, usize)>| {
        reads.sort_unstable();
        reads.into_iter().map(|(_, number)| number).collect()
    };
    by_node.into_iter().map(|(node, reads)| (node, in_order(reads))).collect()
}

/// Chooses one of the last reads of each node. Prefers a `value` that all nodes have in common,
/// and values that are `possible`.
pub(crate) fn final_reads<'a, V: PartialEq>(
    last: &LastReads<'a>,
    value: impl Fn(usize) -> V,
    possible: impl Fn(usize) -> bool,
) -> Vec<(&'a str, usize)> {
    if last.values().all(|reads| reads.len() == 1) {
        return last.iter().map(|((node, _), reads)| (*node, reads[0])).collect();
    }
    let values = |reads: &Vec<usize>| reads.iter().map(|read| (value(*read), *read)).collect();
    let values: Vec<Vec<(V, usize)>> = last.values().map(values).collect();
    let everywhere = |(value, _): &&(V, usize)| {
        values.iter().all(|reads| reads.iter().any(|(other, _)| other == value))
    };
    let common: Vec<&(V, usize)> = values.iter().take(1).flatten().filter(everywhere).collect();
    let goal = common.iter().find(|(_, read)| possible(*read)).or(common.first());
    let wanted = |(value, read): &&(V, usize)| match goal {
        Some((goal, _)) => value == goal,
        None => possible(*read),
    };
    let choose = |reads: &[(V, usize)]| reads.iter().find(wanted).or(reads.last()).map(|it| it.1);
    let chosen = last.keys().zip(&values);
    chosen.filter_map(|((node, _), reads)| Some((*node, choose(reads)?))).collect()
}

/// The number of dead ends after which [`find_choice`] gives up.
const DEAD_ENDS_MAX: usize = 1_000;

/// Searches for one last read of each node, such that each of them and any two `fit`. Crashed
/// changes may explain such a choice, although they do not explain that of [`final_reads`]. Of the
/// reads of a node with the same `value`, only the first to begin is tried, because it may have
/// missed the most. An error explains why it is unknown whether there is such a choice.
pub(crate) fn find_choice<'a, V: Ord>(
    last: &LastReads<'a>,
    value: impl Fn(usize) -> V,
    fit: impl Fn(&[(&'a str, usize)]) -> bool,
) -> Result<Option<Vec<(&'a str, usize)>>, &'static str> {
    let mut nodes: Vec<Vec<(&'a str, usize)>> = Vec::new();
    for ((node, _), reads) in last {
        let mut reads: Vec<(V, usize)> = reads.iter().map(|read| (value(*read), *read)).collect();
        reads.sort_unstable();
        reads.dedup_by(|next, kept| next.0 == kept.0);
        nodes.push(reads.iter().map(|(_, read)| (*node, *read)).filter(|it| fit(&[*it])).collect());
    }
    // Each entry has the reads chosen so far, and those of the other nodes that fit all of them.
    let mut open = vec![(Vec::new(), nodes)];
    for _ in 0..DEAD_ENDS_MAX {
        let Some((mut chosen, mut nodes)) = open.pop() else { return Ok(None) };
        loop {
            nodes.sort_by_key(Vec::len);
            let Some(fewest) = nodes.first_mut() else { return Ok(Some(chosen)) };
            let Some(read) = fewest.pop() else { break };
            if !fewest.is_empty() {
                open.push((chosen.clone(), nodes.clone()));
            }
            chosen.push(read);
            nodes.remove(0);
            for reads in &mut nodes {
                reads.retain(|other| fit(&[read, *other]));
            }
        }
    }
    Err("too many of the last reads overlap; read all nodes once more")
}

/// Normalizes a value for comparison: lists are sorted.
pub fn plain(value: &Value) -> Value {
    let Some(mut items) = value.as_items().map(<[Value]>::to_vec) else { return value.clone() };
    items.sort();
    Value::list(items)
}

/// Returns the name of the node of an operation; empty if the history does not record it.
pub(crate) fn node<'a>(op: &OpView<'a>) -> &'a str {
    op.invoke.node().or_else(|| op.complete?.node()).unwrap_or("")
}

/// The node that an operation went to, or else its process.
type Replica<'a> = (&'a str, Option<Process>);

pub(crate) fn replica<'a>(op: &OpView<'a>) -> Replica<'a> {
    (node(op), node(op).is_empty().then(|| op.process()))
}

/// Returns the replicas that must have caught up: those of the operations `f` that began `after` an
/// event, from the first with the field `final?` on. Each has the invocation of its last one. A
/// process counts as a replica only if it read after the key had `settled`. Without this field, the
/// nodes count that were asked after `mark`, the event [`FINAL_PHASE`].
pub(crate) fn final_replicas<'a>(
    group: &KeyGroup<'a>,
    f: &str,
    [after, settled, mark]: [Option<OpIndex>; 3],
) -> BTreeMap<Replica<'a>, OpIndex> {
    let reads = || group.ops().filter(|op| op.f().as_str() == f && Some(op.invoke.index) > after);
    let answers = || reads().filter(|op| op.output().is_some());
    let gone = LazyCell::new(|| replaced(group, answers()));
    // An answer is replaced only by that of another replica. And only an answer may name the node.
    let outdated = LazyCell::new(|| replaced(group, answers().filter(is_final)));
    let is_late = |op: &OpView<'_>| is_final(op) && Some(op.invoke.index) > settled;
    let finals = || reads().skip_while(|op| !is_final(op));
    let counted =
        || finals().filter(|op| op.output().is_some() && (is_late(op) || !node(op).is_empty()));
    let answered = LazyCell::new(|| counted().map(|op| op.process()).collect::<BTreeSet<_>>());
    let is_replica = |op: &OpView<'_>| {
        let counts = |process| match op.output() {
            Some(_) => !outdated.contains(&process),
            None => !gone.contains(&process) && !answered.contains(&process),
        };
        is_late(op) && counts(op.process())
    };
    let finals = finals().filter(|op| !node(op).is_empty() || is_replica(op));
    let mark = mark.filter(|_| !reads().any(|op| is_final(&op)));
    let marked = reads().filter(|op| mark.is_some_and(|it| it < op.invoke.index));
    let finals = finals.chain(marked.filter(|op| !node(op).is_empty()));
    finals.map(|op| (replica(&op), op.invoke.index)).collect()
}

/// Returns ` at n3`, or nothing if the node is unknown.
pub(crate) fn at(node: &str) -> String {
    if node.is_empty() { String::new() } else { format!(" at {node}") }
}

/// Returns ` of k1`, or nothing if there is only one object.
pub(crate) fn of_key(key: Option<&Value>) -> String {
    key.map_or_default(|key| format!(" of {}", key_text(key)))
}

/// Formats a key or another value; strings have no quotes.
pub fn key_text(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::history_of;

    #[test]
    fn only_a_complete_run_is_final() {
        let line = |(f, value): &(&str, &str)| format!(r#""nemesis" info {f} - {value}"#);
        let [main, last, end] = [MAIN_PHASE, FINAL_PHASE, RUN_ENDED].map(|f| (f, "null"));
        let interrupted = "the run was interrupted";
        for (events, expected) in [
            (vec![], None),
            (vec![("kill", "null")], None),
            (vec![last], None),
            (vec![main], Some("the run was cut short before its final phase")),
            (vec![main, last], Some("the run was cut short in its final phase")),
            (vec![main, last, end], None),
            (vec![main, last, (RUN_ENDED, r#""no answer""#)], Some("no answer")),
            (vec![main, (INTERRUPTED, "null")], Some(interrupted)),
            (vec![main, last, end, (NODE_DIED, r#"{"reason":"exit status: 1"}"#)], None),
            (
                vec![main, last, end, (NODE_DIED, r#"{"reason":"signal: 9 (SIGKILL)\nlog"}"#)],
                Some("a node was killed, but not by Quorate; perhaps the system was out of memory"),
            ),
        ] {
            let history = history_of(events.iter().map(line));
            assert_eq!(unfinished(&history).as_deref(), expected, "{events:?}");
        }
    }
}
