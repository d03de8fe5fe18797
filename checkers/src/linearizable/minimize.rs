//! Reduces a history that is not linearizable to a small one that still fails.
//!
//! Each step runs the checker again on a smaller history:
//! 1. Linearizability is closed under prefixes, so bisection finds the shortest failing prefix of
//!    the failing key.
//! 2. Whole *clusters* are removed: all operations on one value of a register (together with the
//!    values that a compare-and-set links to it), one item of a container, one element of a
//!    set, or an acquire of a lock and its release.
//! 3. Operations that only observe are removed.
//! 4. The remaining operations are removed one by one. Containers and locks keep them. So do
//!    counters, unless they show a lost update: without its additions, any sum seems wrong.
//!
//! Removing a write can also make a history invalid, because reads of its value remain. So a part
//! counts only if it fails in the same way: with the same type of anomaly, and only because of the
//! event that ends the shortest such prefix. Finally, the remaining operations are moved to as few
//! processes as possible, unless the verdict depends on the processes. (Delta debugging: Zeller and
//! Hildebrandt, "Simplifying and isolating failure-inducing input", 2002.)

use super::describe::success;
use super::initial::filling;
use super::kind::ModelKind;
use super::objects::{lock_input, outcome};
use super::options::Options;
use super::register::refusal;
use super::report::check;
use super::strings::as_lists;
use super::transactional::initial_value;
use super::values::ValueGroups;
use super::variant::{Deadlines, Variant};
use crate::ddmin::ddmin;
use crate::history::{
    Event, EventType, EventView, History, KeyGroup, ORIGINAL_INDEX, OpIndex, OpView, Process,
};
use crate::value::{Name, Value};
use crate::verdict::{CheckerReport, Valid};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The maximum number of checks, for a minimal history and for a core.
const CHECKS_MAX: usize = 2000;
const CORE_CHECKS_MAX: usize = 200;
/// The budget of steps for each check of a core.
const CORE_STEPS: u64 = 1 << 14;

/// Returns the smallest history found that is still not linearizable, or `None` if `history` is
/// not known to fail. Events keep their index in `history` as the field `original-index`, unless
/// they already have this field.
///
/// The result is an ordinary history, which a checker rejects again. Cost: checks of ever smaller
/// histories, a few dozen if a special algorithm decides.
pub fn minimize(history: &History, kind: ModelKind, options: &Options<'_>) -> Option<History> {
    // A part must not fail by deadlines that the process numbers of the whole leave open.
    let deadlines = Deadlines::certain(history, options.variant, options.clients);
    // The deadlines of a part, and the owner of a lock, depend on the processes.
    let is_lock = matches!(kind, ModelKind::Mutex | ModelKind::OwnedLock);
    let may_merge = options.variant == Variant::Plain && !is_lock;
    let variant = deadlines.map_or(Variant::Plain, |_| options.variant);
    let full = Options { variant, ..*options };
    // If the whole fails without a long search, no hard prefix may use up the time.
    let mut options = &full.brief(CORE_STEPS, history);
    let mut report = check(history, kind, options);
    if report.valid != Valid::True && report.anomalies.is_empty() {
        options = &full;
        report = check(history, kind, options);
    }
    if report.valid != Valid::False {
        return None;
    }
    let mut smaller = Minimizer::new(original(history), kind, options, CHECKS_MAX, &report);
    let named = smaller.named(&report);
    if let Some(op) = report.anomalies.first().and_then(|it| history.op_at(*it.ops.first()?)) {
        smaller.attempt(smaller.best.part(|other| other.key() == op.key(), |_| false));
    }
    // Its parts would otherwise be excerpts, in which an initial 0 is in doubt.
    if kind == ModelKind::MultiRegister && !history.is_excerpt() {
        smaller.best.set_initial(initial_value(history, smaller.best.ops()));
    }
    // In a prefix, an earlier read from the future would look like this one.
    let is_unwritten = matches!(smaller.anomaly.as_deref(), Some("thin-air-read" | "aborted-read"));
    let needed = named.last().filter(|_| is_unwritten && kind == ModelKind::Register);
    // In a prefix, the take of another item may still be open, so that this item seems at fault.
    if matches!(smaller.anomaly.as_deref(), Some("false-empty" | "duplicated")) {
        smaller.keep_evidence(&named);
    }
    smaller.shortest_prefix(needed.copied());
    // If shorter prefixes were undecided, the part could fail for a reason that only follows.
    // Without a crashed `cas` whose expected value nobody wrote, nobody wrote its new one either.
    if needed.is_some()
        || smaller.anomaly.as_deref() == Some("nonlinearizable")
            && smaller.last > named.last().copied()
    {
        smaller.kept.clone_from(&named);
    }
    let is_ambiguous = kind == ModelKind::Register && has_unnamed_causes(&smaller.best)
        || kind == ModelKind::Set
        || kind == ModelKind::Counter && smaller.anomaly.as_deref() == Some("lost-update")
        || smaller.best.verbs().contains("peek");
    smaller.prefix = is_ambiguous.then(|| smaller.best.clone());
    smaller.keep_evidence(&named);
    smaller.shrink(clusters);
    smaller.shrink(observers);
    if kind.is_container() && filling(history, kind).1.is_empty() {
        smaller.shrink(periods);
    }
    if !needs_changes(kind) || smaller.anomaly.as_deref() == Some("lost-update") {
        smaller.shrink(singles);
        smaller.shrink(empty_writes);
    }
    if may_merge {
        smaller.merge_processes();
    }
    if kind == ModelKind::MultiRegister {
        smaller.best.set_initial(initial_value(history, smaller.best.ops()));
    }
    Some(smaller.best)
}

/// Returns whether removing a single change may make a history fail for another reason. Without its
/// release, a lock would seem to be held, and without its take, an item would seem to be there.
fn needs_changes(kind: ModelKind) -> bool {
    use ModelKind::{Counter, Mutex, OwnedLock, Semaphore};
    matches!(kind, Counter | Semaphore | Mutex | OwnedLock) || kind.is_container()
}

/// Returns a few operations of a key that fail on their own (not necessarily the fewest), by
/// ascending position in the history, or `None` if the key is not known to fail.
pub(super) fn core(
    history: &History,
    group: &KeyGroup<'_>,
    kind: ModelKind,
    stop: &(dyn Fn() -> bool + Sync),
) -> Option<Vec<u32>> {
    let options = Options { steps: CORE_STEPS, threads: 1, stop: Some(stop), ..Options::default() };
    let marked = |event: EventView<'_>| original_index(event) >= 0;
    if history.events().iter().any(marked) {
        return None; // An already reduced history carries the indices of another.
    }
    let own = original(history).part(|op| op.key() == group.key, |_| false);
    let report = check(&own, kind, &options);
    if report.valid != Valid::False {
        return None;
    }
    let mut smaller = Minimizer::new(own, kind, &options, CORE_CHECKS_MAX, &report);
    smaller.shortest_prefix(None);
    let named = smaller.named(&check(&smaller.best, kind, &options));
    smaller.keep_evidence(&named);
    smaller.shrink(clusters);
    let place = |op: OpView<'_>| {
        let index = u32::try_from(original_index(op.invoke)).ok()?;
        Some(history.op_at(OpIndex(index))?.position as u32)
    };
    smaller.best.ops().map(place).collect()
}

/// Copies a history and stores the index of each event in a field, unless it has this field.
pub fn original(history: &History) -> History {
    let mark = |event: EventView<'_>| {
        let mut extra = event.extra().to_vec();
        if event.field(ORIGINAL_INDEX).is_none() {
            extra.push((Name::from(ORIGINAL_INDEX), Value::Int(i64::from(event.index.0))));
        }
        Event { extra: Some(extra.into()), ..event.to_event() }
    };
    History::collect(history.events().iter().map(mark)).unwrap_or_default()
}

/// Returns the group of each operation, by position. Operations without a group are never
/// removed.
type Grouping = fn(&History, ModelKind) -> Vec<Option<u32>>;

#[derive(Default)]
struct Minimizer<'a> {
    kind: ModelKind,
    options: Options<'a>,
    /// The number of checks left.
    checks: usize,
    best: History,
    /// The type of the first anomaly of the whole history.
    anomaly: Option<String>,
    /// The original index of the last event of the shortest failing prefix, once it is known.
    last: Option<i64>,
    /// Whether that prefix fails in another way without its last event. For example, a read from
    /// the future is a read from thin air until the write begins.
    fails_earlier: bool,
    /// Whether that prefix fails only because of deadlines. Without the late operation, a part may
    /// violate plain linearizability, which the history does not.
    needs_deadlines: bool,
    /// The original indices of events whose operations are never removed.
    kept: Vec<i64>,
    /// The shortest failing prefix, if its writes may explain operations that do not name them.
    prefix: Option<History>,
}

/// Types of anomaly that also occur if an operation is missing that another one depends on.
const DEPENDENT: [&str; 6] =
    ["thin-air-read", "aborted-read", "phantom", "lost", "contradictory-cas", "circular-cas"];

impl<'a> Minimizer<'a> {
    fn new(
        best: History,
        kind: ModelKind,
        options: &Options<'a>,
        checks: usize,
        report: &CheckerReport,
    ) -> Self {
        let anomaly = report.anomalies.first().map(|anomaly| anomaly.kind.clone());
        Minimizer { kind, options: *options, checks, best, anomaly, ..Minimizer::default() }
    }

    /// Returns whether the checks or the time are used up.
    fn is_over(&self) -> bool {
        self.checks == 0 || self.options.is_stopped()
    }

    /// Checks whether this part fails in the same way. If so, it becomes the best history so far.
    fn attempt(&mut self, part: History) -> bool {
        if self.is_over() {
            return false;
        }
        self.checks -= 1;
        let report = check(&part, self.kind, &self.options);
        let fails = self.is_alike(&report)
            && self.has_same_end(&part)
            && (!self.needs_deadlines || self.is_linearizable(&part))
            && self.fails_with_all_changes(&part);
        if fails {
            self.best = part;
        }
        fails
    }

    /// Returns whether a report shows the same type of anomaly as that of the whole history. The
    /// search often names no type.
    fn is_alike(&self, report: &CheckerReport) -> bool {
        let part = report.anomalies.first().map(|anomaly| anomaly.kind.as_str());
        report.valid == Valid::False
            && match (self.anomaly.as_deref(), part) {
                (None | Some("nonlinearizable"), Some(part)) => {
                    part != "falling-token" && !DEPENDENT.contains(&part)
                }
                (whole, part) => whole == part,
            }
    }

    /// Returns whether a part fails because of the same event as the shortest failing prefix.
    fn has_same_end(&self, part: &History) -> bool {
        let is_needed = |before: CheckerReport| {
            before.valid != Valid::False || self.fails_earlier && !self.is_alike(&before)
        };
        self.last.is_none()
            || part.events().last().map(original_index) == self.last
                && is_needed(self.without_end(part))
                && !self.is_over()
    }

    /// Returns false if the changes that were removed from a part explain its operations.
    fn fails_with_all_changes(&self, part: &History) -> bool {
        let Some(prefix) = &self.prefix else { return true };
        let own: BTreeSet<i64> = part.ops().map(|op| original_index(op.invoke)).collect();
        let is_kept = |op: &OpView<'_>| !observes(op) || own.contains(&original_index(op.invoke));
        let full = prefix.part(is_kept, |_| false);
        check(&full, self.kind, &self.options.brief(CORE_STEPS, &full)).valid != Valid::True
    }

    /// Returns whether a part is linearizable without deadlines. That search can be far harder than
    /// the one with deadlines, so its budget is small.
    fn is_linearizable(&self, part: &History) -> bool {
        let plain = Options { variant: Variant::Plain, ..self.options.brief(CORE_STEPS, part) };
        check(part, self.kind, &plain).valid == Valid::True
    }

    /// Checks a part without its last event.
    fn without_end(&self, part: &History) -> CheckerReport {
        let before = part.events().iter().take(part.events().len().saturating_sub(1));
        let before = History::collect(before.map(EventView::to_event)).unwrap_or_default();
        check(&before, self.kind, &self.options)
    }

    /// Returns the original indices of the first anomaly in a report on the best history.
    fn named(&self, report: &CheckerReport) -> Vec<i64> {
        let events = report.anomalies.iter().take(1).flat_map(|anomaly| &anomaly.ops);
        events.map(|at| original_index(self.best.event(*at))).collect()
    }

    /// Finds by bisection the shortest failing prefix that contains the event `needed`.
    fn shortest_prefix(&mut self, needed: Option<i64>) {
        let all = self.best.events().to_vec();
        let before = self.best.events().iter().position(|it| Some(original_index(it)) == needed);
        crate::bisection::last_fitting(before.unwrap_or(0)..all.len(), |length| {
            let prefix = || History::from_events(all[..length].to_vec()).unwrap_or_default();
            (!self.is_over()).then(|| !self.attempt(prefix()))
        });
        self.last = self.best.events().last().map(original_index);
        self.fails_earlier = self.without_end(&self.best).valid == Valid::False;
        self.needs_deadlines =
            self.options.variant != Variant::Plain && self.is_linearizable(&self.best);
    }

    /// Tries to keep only the clusters of the operations that the evidence names. Usually these
    /// fail on their own.
    fn keep_evidence(&mut self, ops: &[i64]) {
        let groups = self.groups(clusters);
        let is_named = |event: EventView<'_>| ops.contains(&original_index(event));
        let named = |op: &OpView<'_>| is_named(op.invoke) || op.complete.is_some_and(is_named);
        let keep: Vec<Option<u32>> =
            self.best.ops().filter(named).map(|op| groups[op.position]).collect();
        let is_kept =
            |op: &OpView<'_>| groups[op.position].is_none_or(|group| keep.contains(&Some(group)));
        self.attempt(self.best.part(is_kept, |_| false));
    }

    /// Moves the remaining operations to as few processes as possible.
    fn merge_processes(&mut self) {
        let mut events = self.best.events().to_vec();
        let mut free: Vec<u64> = Vec::new();
        let mut next = 0..;
        let mut clients = vec![0; self.best.operations().len()];
        for event in &mut events {
            let Some(OpView { position, .. }) = self.best.op_at(event.index) else { continue };
            if event.kind == EventType::Invoke {
                clients[position] = free.pop().or_else(|| next.next()).unwrap_or_default();
            } else if event.kind != EventType::Info {
                free.push(clients[position]); // After "info" a process is retired.
            }
            event.process = Process::Client(clients[position]);
        }
        self.attempt(History::from_events(events).unwrap_or_default());
    }

    /// Groups the operations, except those that are kept, or may have taken an initial item or
    /// added it again. Without them, that item would seem lost or duplicated.
    fn groups(&self, grouping: Grouping) -> Vec<Option<u32>> {
        let mut groups = grouping(&self.best, self.kind);
        let initial = BTreeSet::from_iter(filling(&self.best, self.kind).1);
        for op in self.best.ops() {
            let takes = !initial.is_empty() && takes(&op) && !observes(&op);
            if takes && op.output().is_none_or(|item| initial.contains(item))
                || self.kind.is_container() && initial.contains(op.input())
                || self.kept.contains(&original_index(op.invoke))
            {
                groups[op.position] = None;
            }
        }
        groups
    }

    /// Removes groups by delta debugging.
    fn shrink(&mut self, grouping: Grouping) {
        struct Exhausted;
        let whole = self.best.clone();
        let groups = self.groups(grouping);
        let all: BTreeSet<u32> = groups.iter().copied().flatten().collect();
        let mut attempt = |smaller: &mut Self, kept: &[u32]| {
            if smaller.is_over() {
                return Err(Exhausted);
            }
            let is_kept = |group: u32| kept.binary_search(&group).is_ok();
            let part = whole.part(|op| groups[op.position].is_none_or(is_kept), |_| false);
            Ok(part.events().len() < smaller.best.events().len() && smaller.attempt(part))
        };
        // If the checks or the time run out, the smallest history found so far remains.
        let _ = ddmin(self, all.into_iter().collect(), &mut attempt);
    }
}

fn original_index(event: EventView<'_>) -> i64 {
    event.original_index().unwrap_or(-1)
}

/// Returns whether a value of a register is written twice, or a `cas` is refused without one.
fn has_unnamed_causes(history: &History) -> bool {
    let mut written = BTreeSet::from([history.initial()]);
    history.ops().any(|op| match op.outcome {
        EventType::Fail => op.verb() == "cas",
        _ => !observes(&op) && !written.insert(op.written()),
    })
}

/// Groups the operations of a container between the moments at which it is certainly empty.
fn periods(history: &History, _: ModelKind) -> Vec<Option<u32>> {
    let (mut period, mut items, mut busy_until) = (0, 0, 0);
    let of_op = |op: OpView<'_>| {
        // After a take that no add explains, the count says nothing.
        busy_until =
            if items < 0 && busy_until < op.invoke.index.0 { u32::MAX } else { busy_until };
        period += u32::from(items == 0 && busy_until < op.invoke.index.0);
        let end = op.end().filter(|_| op.outcome != EventType::Info);
        busy_until = busy_until.max(end.map_or(u32::MAX, |end| end.0));
        let changes = !observes(&op) && success(&op) != Some(false);
        items += i64::from(changes) * if takes(&op) { -1 } else { 1 };
        Some(period)
    };
    history.ops().map(of_op).collect()
}

/// Groups operations by value.
fn clusters(history: &History, kind: ModelKind) -> Vec<Option<u32>> {
    let (mut groups, mut holds, mut latest) = (ValueGroups::default(), Vec::new(), BTreeMap::new());
    let of_op: Vec<Option<u32>> = history
        .ops()
        .map(|op| match kind {
            ModelKind::Register => of_register(&mut groups, &op),
            ModelKind::Set => Some(groups.member(op.input())),
            ModelKind::Mutex | ModelKind::OwnedLock if matches!(lock_input(&op), Ok(None)) => {
                Some(groups.fresh())
            }
            ModelKind::Mutex | ModelKind::OwnedLock if op.verb() == "acquire" => {
                let group = *latest.entry(op.process()).insert_entry(groups.fresh()).get();
                holds.push((op, group));
                Some(group)
            }
            ModelKind::Mutex | ModelKind::OwnedLock => {
                end_hold(&mut holds, &op).or(latest.get(&op.process()).copied())
            }
            _ if kind.is_container() => {
                let item =
                    if takes(&op) || op.verb() == "peek" { op.output()? } else { op.input() };
                (!item.is_null()).then(|| groups.member(item))
            }
            _ => None,
        })
        .collect();
    of_op.into_iter().map(|member| Some(groups.group(member?))).collect()
}

fn takes(op: &OpView<'_>) -> bool {
    matches!(op.verb(), "dequeue" | "pop" | "poll")
}

/// Returns whether an operation only observes the object.
fn observes(op: &OpView<'_>) -> bool {
    match op.verb() {
        "read" | "contains" | "peek" => true,
        _ if takes(op) => op.outcome == EventType::Fail || op.output().is_some_and(Value::is_null),
        _ => op.outcome == EventType::Fail,
    }
}

/// Returns the group of the open hold that a release most likely ends: one with its name, of its
/// process, or of anybody.
fn end_hold(holds: &mut Vec<(OpView<'_>, u32)>, release: &OpView<'_>) -> Option<u32> {
    let (at, &(_, group)) = holds.iter().enumerate().max_by_key(|(_, (acquire, _))| {
        let is_named = !release.input().is_null() && acquire.input() == release.input();
        let is_held = acquire.outcome == EventType::Ok && acquire.precedes(release);
        (is_named, acquire.process() == release.process(), is_held)
    })?;
    // A release that timed out may be retried.
    if release.outcome == EventType::Ok {
        holds.remove(at);
    }
    Some(group)
}

/// Puts each operation that only observes into a group of its own.
fn observers(history: &History, _: ModelKind) -> Vec<Option<u32>> {
    history.ops().map(|op| observes(&op).then_some(op.position as u32)).collect()
}

/// Returns whether an operation empties a list or a text. No element shows which reads depend on
/// it, so it is removed last.
fn empties(op: &OpView<'_>, kind: ModelKind) -> bool {
    let new = op.input();
    matches!((kind, op.verb()), (ModelKind::AppendList | ModelKind::AppendString, "write"))
        && (new.is_null() || new.as_str() == Some("") || matches!(new.as_list(), Some([])))
}

/// Puts each operation that [`empties`] into a group of its own.
fn empty_writes(history: &History, kind: ModelKind) -> Vec<Option<u32>> {
    history.ops().map(|op| empties(&op, kind).then_some(op.position as u32)).collect()
}

/// Puts each operation into a group of its own, except the latest source of each thing that the
/// last one found, as often as it found it. The type of anomaly may not show that one is missing.
fn singles(history: &History, kind: ModelKind) -> Vec<Option<u32>> {
    let may_split = kind == ModelKind::AppendString && filling(history, kind).1.is_empty();
    if may_split
        && let Some((lists, kinds)) = as_lists(history)
        && !kinds.contains(&kind)
    {
        return singles(&lists, ModelKind::AppendList);
    }
    let mut groups: Vec<_> = (0..history.operations().len() as u32).map(Some).collect();
    let last = history.events().last().and_then(|event| history.op_at(event.index));
    let mut sources: BTreeMap<_, VecDeque<usize>> = BTreeMap::new();
    // If a text was not split, any piece in it may be a source.
    let text = last.and_then(|op| op.output()?.as_str());
    let is_piece = |piece: &str| !piece.is_empty() && text.is_some_and(|it| it.contains(piece));
    for op in history.ops().filter(|op| outcome(op) != EventType::Fail) {
        if kind == ModelKind::AppendString && op.input().as_str().is_some_and(is_piece)
            || empties(&op, kind)
        {
            groups[op.position] = None;
        }
        for given in contents(&op, kind, true) {
            sources.entry(given).or_default().push_back(op.position);
        }
    }
    // A stale read of a list found the earliest sources. With the latest, it seems reordered.
    let grows = matches!(kind, ModelKind::AppendList | ModelKind::GrowOnlySet);
    let is_reset = grows && history.ops().skip(1).any(|op| op.verb() == "write");
    for found in last.iter().flat_map(|last| contents(last, kind, false)) {
        let own = sources.entry(found).or_default();
        let count = if is_reset { own.len() } else { own.len().min(grows.into()) };
        let earliest: Vec<_> = own.drain(..count).collect();
        // Without an earlier write of its value, a stale read would seem to be fractured.
        let is_over = |at: &usize| last.is_some_and(|last| history.op(*at).precedes(&last));
        let earlier =
            own.iter().copied().rfind(is_over).filter(|_| kind == ModelKind::MultiRegister);
        for source in earliest.into_iter().chain(earlier).chain(own.pop_back()) {
            groups[source] = None;
        }
    }
    // Without its first removal, an initial element would seem lost.
    let removes = |op: &OpView<'_>| {
        matches!(op.f().as_str(), "remove" | "delete")
            && op.outcome != EventType::Fail
            && filling(history, kind).1.contains(op.input())
    };
    if let Some(op) = history.ops().find(removes) {
        groups[op.position] = None;
    }
    groups
}

/// Returns the elements, or the registers with their values, that an operation `writes` or found.
fn contents<'a>(op: &OpView<'a>, kind: ModelKind, writes: bool) -> Vec<&'a [Value]> {
    use ModelKind::{AppendList, GrowOnlySet};
    let adds = matches!(op.f().as_str(), "add" | "insert" | "append");
    let is_present = success(op) == Some(!adds);
    let has_element = if writes { adds && !is_present } else { is_present };
    let access = |step: &'a Value| {
        let (name, rest) = step.as_list()?.split_first()?;
        (name.as_str()?.starts_with('w') == writes).then_some(rest)
    };
    match (kind, op.output().and_then(Value::as_list).or(op.input().as_list())) {
        (ModelKind::Set, _) if has_element => vec![std::slice::from_ref(op.input())],
        (GrowOnlySet | AppendList, _) if writes && adds => vec![std::slice::from_ref(op.input())],
        (GrowOnlySet | AppendList, _) if !adds && writes == (op.verb() == "write") => {
            let whole = if writes { Some(op.input()) } else { op.output() };
            whole.and_then(Value::as_items).unwrap_or_default().chunks(1).collect()
        }
        (ModelKind::MultiRegister, Some(steps)) => steps.iter().filter_map(access).collect(),
        _ => Vec::new(),
    }
}

/// Returns a member of the group to which an operation on a register belongs. A compare-and-set
/// links two values.
fn of_register(groups: &mut ValueGroups, op: &OpView<'_>) -> Option<u32> {
    let value = match (op.verb(), op.input().as_list()) {
        ("cas", Some([old, new])) if op.outcome != EventType::Fail => {
            let (old, new) = (groups.member(old), groups.member(new));
            groups.link(old, new);
            return Some(new);
        }
        ("cas", _) => match refusal(op) {
            Some(Some(seen)) => seen,
            _ => return Some(groups.fresh()),
        },
        ("read", _) => op.output()?,
        _ => op.input(),
    };
    Some(groups.member(value))
}
