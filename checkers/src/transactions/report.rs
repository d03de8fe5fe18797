//! Builds the report: the anomalies found, and the models that they rule out.
//!
//! The dependencies that reads show are searched for cycles. If reads leave something open,
//! [`VersionOrderSearch`] decides the models that depend on it.

use super::closed_predicate;
use super::committed::Committed;
use super::cycles::{self, Cycle, FoundCycles, Level};
use super::finding::{Findings, REPORTED_MAX};
use super::graph::{DependencyKind, Edges};
use super::kind::{AnomalyKind, KindSet};
use super::options::{CHECKER, IfOrderUnknown, Options, Workload};
use super::order::{self, Intervals};
use super::reason::{A, B, Reason};
use super::registers::ReadsFrom;
use super::stop::{LATE, Stop};
use super::table::{Action, Table};
use super::verdicts::{self, ModelVerdicts};
use super::version_order::{VersionFacts, VersionOrderSearch, needs_order};
use crate::evidence::{self, Evidence, Step};
use crate::figures::Figures;
use crate::models::{Boundary, Family, Model};
use crate::verdict::{Anomaly, CheckerReport, Valid};
use serde_json::{Map, json};
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

/// The number of edges that may be visited for a model that was requested, and for any other
/// model.
const STEPS_REQUESTED: u64 = 200_000_000;
pub(super) const STEPS_OTHERS: u64 = 5_000_000;
/// In histories with more transactions, only requested models are decided by a search.
const OTHERS_MAX: usize = 100_000;

/// The kinds that are found only in special cases, or never. Only a model that holds rules them
/// out.
const PARTLY_DETECTED: [AnomalyKind; 8] = {
    use AnomalyKind::{GCursor, GMonotonic, GMsr, GSI, GSIa, GSIb, GUpdate, WriteSkew};
    [WriteSkew, GCursor, GMonotonic, GUpdate, GMsr, GSIa, GSIb, GSI]
};

/// Everything that was inferred from the keys of a history.
pub(super) struct Inference<'a> {
    pub(super) committed: &'a Committed,
    pub(super) findings: &'a Findings,
    /// Finds the evidence for a dependency.
    pub(super) explain: &'a dyn Fn(u32, u32, DependencyKind) -> Option<Reason>,
    /// Whether the reads leave the order of some writes open.
    pub(super) has_unknown_order: bool,
    /// Returns what is known about versions. Called only if something is open.
    pub(super) facts: &'a dyn Fn() -> &'a VersionFacts,
}

/// Searches for cycles and builds the report.
pub(super) fn conclude(
    table: &Table,
    options: &Options,
    workload: Workload,
    inference: &Inference<'_>,
    mut edges: Edges,
    stop: &Stop<'_>,
) -> CheckerReport {
    let (data, levels) = (edges.len(), options.levels());
    let part = |txn: usize| inference.committed.contains(txn as u32);
    if levels.contains(&Level::Process) {
        order::sessions(table, part).for_each(|(a, b)| edges.push(a, b, DependencyKind::Process));
    }
    let timed = levels.contains(&Level::Realtime);
    let intervals = Intervals::of(table, |txn| timed && part(txn));
    let found = cycles::search(&edges.into_graph(), &intervals, &levels, options.steps, stop);
    drop(intervals);
    let cycles: KindSet = found.cycles.iter().map(|cycle| cycle.kind).collect();
    let kinds = inference.findings.kinds.or(cycles);
    Report { table, options, workload, inference, data, found, kinds, stop }.assemble()
}

/// Adds the weakest models that a report rules out, and the strongest that are left.
pub(super) fn add_boundary(report: &mut CheckerReport, options: &Options) {
    let is_violated = |model: Model| report.models.get(model.name()) == Some(&Valid::False);
    let mut boundary = Boundary::of(Family::Transactions, is_violated);
    let names = |models: &[Model]| json!(models.iter().map(|m| m.name()).collect::<Vec<_>>());
    report.details.insert("not".into(), names(&boundary.weakest_violated));
    report.details.insert("also_not".into(), names(&boundary.other_violated));
    // If another checker decides the rest, it may rule out more.
    if options.if_order_unknown == IfOrderUnknown::Leave {
        boundary.strongest.clear();
    } else {
        report.details.insert("strongest".into(), names(&boundary.strongest));
    }
    report.figures.boundary = boundary;
}

/// Removes the anomalies after the first `direct` ones that have the kind and the transactions of
/// an earlier one. The search for each model may find the same violation again.
fn without_repetitions(anomalies: Vec<Anomaly>, direct: usize) -> Vec<Anomaly> {
    let mut seen = BTreeSet::new();
    let is_kept = |(at, anomaly): &(usize, Anomaly)| {
        let ops: BTreeSet<_> = anomaly.ops.iter().copied().collect();
        seen.insert((anomaly.kind.clone(), ops)) || *at < direct
    };
    anomalies.into_iter().enumerate().filter(is_kept).map(|(_, anomaly)| anomaly).collect()
}

/// The data for a report.
struct Report<'a, 'i> {
    table: &'a Table,
    options: &'a Options,
    workload: Workload,
    inference: &'a Inference<'i>,
    /// The number of data dependencies.
    data: usize,
    found: FoundCycles,
    /// The kinds that all anomalies found count as.
    kinds: KindSet,
    stop: &'a Stop<'a>,
}

impl Report<'_, '_> {
    /// Builds the report. If no anomaly was found, a model may still be violated by something
    /// that the reads do not show. For registers, [`IfOrderUnknown`] determines what happens
    /// then; for lists and rows, [`VersionOrderSearch`] decides.
    fn assemble(&self) -> CheckerReport {
        let requested = self.options.requested_models();
        let mut anomalies = self.anomalies(&requested);
        let (open, direct) = (self.undecided(), anomalies.len());
        let mut holds = self.verdicts(&requested, open.is_some());
        let how = (self.workload == Workload::Register).then_some(self.options.if_order_unknown);
        match how {
            Some(IfOrderUnknown::Search) => {
                let found = holds.search(self.table, &requested, self.options, true, self.stop);
                anomalies.extend(found);
                let whole = self.doubt_other_orders(&mut holds, open.is_none());
                anomalies.extend(self.decide_open(&mut holds, &requested, whole));
                if open.is_some() {
                    self.allow_for_unchecked_keys(&mut holds, &mut anomalies);
                }
            }
            Some(_) => {}
            None => anomalies.extend(self.decide_open(&mut holds, &requested, open.is_none())),
        }
        if self.table.all_ops().iter().any(|op| matches!(op.action, Action::ReadWhere(_))) {
            holds.allow_for_predicates();
        }
        let anomalies = without_repetitions(anomalies, direct);
        let timeless = || {
            let why = "The history has no real-time order, but the model requires one.";
            self.lacks_real_time(self.options.forbidden()).then(|| why.to_owned())
        };
        let held = requested.iter().all(|model| holds.of(*model) == Valid::True);
        let (possible, early) = (self.not_ruled_out(&holds), self.early_read(&holds));
        let undecided = match how {
            Some(IfOrderUnknown::Leave) => None,
            Some(IfOrderUnknown::Search) if held && possible.is_empty() => early,
            _ => open
                .or_else(timeless)
                .or_else(|| self.unsettled(&requested, &holds))
                .or(early)
                .or_else(|| self.hidden_anomaly(possible))
                .map(|why| if self.stop.has_stopped() { LATE.to_owned() } else { why }),
        };
        match how {
            Some(IfOrderUnknown::Pass) => holds.only_implied_by(&requested),
            Some(IfOrderUnknown::Leave) => holds.only_implied_by(&[]),
            _ => {}
        }
        let (valid, why) = match anomalies.first() {
            Some(first) => (Valid::False, Some(first.explanation.clone())),
            None if undecided.is_some() => (Valid::Unknown, undecided),
            None => (Valid::True, None),
        };
        let ((details, figures), models) = (self.details(), holds.by_name());
        let mut report = CheckerReport { valid, why, details, figures, anomalies, models };
        add_boundary(&mut report, self.options);
        report
    }

    /// Returns the anomalies that violate the requested models or are of a forbidden kind.
    fn anomalies(&self, requested: &[Model]) -> Vec<Anomaly> {
        let forbidden = self.options.forbidden();
        let named = self.options.anomalies;
        let list = self.inference.findings.list.iter();
        let findings = list.filter(|(kind, counts_as, _)| {
            named.contains(*kind) || !forbidden.and(*counts_as).is_empty()
        });
        let findings = findings.map(|(kind, _, finding)| Anomaly {
            evidence: finding.evidence(),
            ..self.anomaly(*kind, finding.text.clone(), &finding.txns)
        });
        let breaks = |cycle: &&Cycle| {
            let weaker = self.broken_by(cycle);
            let is_skew = matches!(cycle.dependencies[..], [a, b] if a.is_anti() && b.is_anti());
            forbidden.contains(cycle.kind)
                || is_skew && named.contains(AnomalyKind::WriteSkew)
                || weaker.contains(&Model::MonotonicView) && named.contains(AnomalyKind::GMonotonic)
                || weaker.iter().any(|weaker| requested.iter().any(|model| model.implies(*weaker)))
        };
        // An explanation may take a pass over the accesses to a key, and there may be many cycles.
        let cycles = self.found.cycles.iter().filter(breaks).enumerate();
        let cycles = cycles.take_while(|(at, _)| (*at as u64) < REPORTED_MAX || !self.stop.now());
        findings.chain(cycles.map(|(_, cycle)| self.cycle(cycle))).collect()
    }

    /// Returns the reason why a history without a forbidden anomaly may still be invalid.
    fn undecided(&self) -> Option<String> {
        let findings = self.inference.findings;
        if let Some(broken) = findings.unchecked.first() {
            let keys = findings.unchecked_keys;
            let more = if keys > 1 { format!(" ({keys} keys in total)") } else { String::new() };
            return Some(format!("Not all keys could be checked: {broken}{more}."));
        }
        if self.stop.has_stopped() {
            return Some(LATE.to_owned());
        }
        let steps = self.options.steps;
        self.found.gave_up.then(|| format!("The search for cycles gave up after {steps} steps."))
    }

    /// Returns whether any of these kinds depends on real time although that is unknown.
    fn lacks_real_time(&self, kinds: KindSet) -> bool {
        !self.options.real_time && kinds.iter().any(|kind| kind.name().ends_with("-realtime"))
    }

    /// Decides models by the anomalies found. If a search for the order of versions follows, the
    /// absence of anomalies proves little yet.
    fn verdicts(&self, requested: &[Model], undecided: bool) -> ModelVerdicts {
        let is_searched = self.options.if_order_unknown == IfOrderUnknown::Search;
        let certain = |model: Model| {
            !undecided
                && (self.options.everything
                    || requested.iter().any(|requested| requested.implies(model)))
                && match self.workload {
                    Workload::Append => !(self.inference.has_unknown_order && needs_order(model)),
                    // Any order of the known dependencies satisfies models without others.
                    Workload::Register => !is_searched || Model::StrongReadCommitted.implies(model),
                    Workload::ClosedPredicate => false,
                }
                && !self.lacks_real_time(model.forbids())
        };
        let cycles = self.found.cycles.iter();
        let broken: Vec<Model> = cycles.flat_map(|cycle| self.broken_by(cycle)).collect();
        ModelVerdicts::new(self.kinds, &broken, certain)
    }

    /// Returns the models that a cycle violates by their definition, beyond those that forbid its
    /// kind.
    fn broken_by(&self, cycle: &Cycle) -> Vec<Model> {
        let ops = |at| if self.stop.now() { None } else { Some(self.reason(cycle, at)?.ops) };
        verdicts::broken_by(cycle, ops)
    }

    /// Decides what reads leave open. Returns violations of the requested models.
    fn decide_open(
        &self,
        holds: &mut ModelVerdicts,
        requested: &[Model],
        whole: bool,
    ) -> Vec<Anomaly> {
        let is_open = |model: &Model| {
            holds.of(*model) == Valid::Unknown && !self.lacks_real_time(model.forbids())
        };
        let wanted: Vec<Model> = requested.iter().copied().filter(is_open).collect();
        let others = Family::Transactions.models().filter(|_| self.options.everything);
        let others: Vec<Model> = others.filter(is_open).collect();
        let others = if self.table.len() > OTHERS_MAX { Vec::new() } else { others };
        if wanted.is_empty() && others.is_empty() || self.stop.has_stopped() {
            return Vec::new();
        }
        let mut by_registers = Vec::new();
        if self.workload == Workload::Register {
            by_registers = holds.refute_weakly(self.table, &wanted, self.stop);
            // No later search decides these.
            let mut weak = others.clone();
            weak.retain(|it| matches!(it, Model::MonotonicView | Model::MonotonicAtomicView));
            holds.refute_weakly(self.table, &weak, self.stop);
        }
        let facts = (self.inference.facts)();
        let [few, many] = [STEPS_OTHERS, STEPS_REQUESTED].map(|max| self.options.steps.min(max));
        let (table, stop, snapshots) = (self.table, self.stop, OnceCell::new());
        let possible = VersionOrderSearch { table, facts, snapshots, stop };
        let mut against = holds.decide_open(&possible, wanted.iter().copied(), few, whole);
        if !holds.open.is_empty() {
            if self.workload == Workload::ClosedPredicate {
                let rows = closed_predicate::as_registers(table);
                by_registers = holds.search(&rows, &wanted, self.options, false, stop);
            }
            // A serial order is often easier to find, and proves the weaker models.
            let serial = [Model::StrictSerializable, Model::Serializable].into_iter();
            let serial = serial.filter(|serial| {
                !self.lacks_real_time(serial.forbids())
                    && wanted.iter().any(|model| model != serial && serial.implies(*model))
            });
            against.extend(holds.decide_open(&possible, serial, few, whole));
            holds.open.clear();
            against.extend(holds.decide_open(&possible, wanted.into_iter(), many, whole));
        }
        // Some models have no rule, and hold only if a stronger one does.
        let stronger = Model::SnapshotIsolation;
        let lacks_rule = |it| holds.of(it) == Valid::Unknown && !holds.open.contains_key(&it);
        if requested.iter().any(|it| stronger.implies(*it) && lacks_rule(*it)) {
            against.extend(holds.decide_open(&possible, [stronger].into_iter(), many, whole));
        }
        against.extend(holds.decide_open(&possible, others.into_iter(), few, whole));
        let named = self.options.named_kinds();
        let counts = |(model, anomaly): &(Model, Anomaly)| {
            requested.iter().any(|requested| requested.implies(*model))
                || AnomalyKind::of(anomaly).is_some_and(|kind| named.contains(kind))
        };
        let against = against.into_iter().filter(counts).map(|(_, anomaly)| anomaly);
        by_registers.into_iter().chain(against).collect()
    }

    /// Makes up for registers that the inference had to skip: it has not looked for the named
    /// anomalies in their reads, and below read committed, an order need not obey `--wfr-keys`.
    fn allow_for_unchecked_keys(&self, holds: &mut ModelVerdicts, anomalies: &mut Vec<Anomaly>) {
        if self.options.keys.reads_before_writes {
            holds.keep_if(|model| model.implies(Model::ReadCommitted));
        }
        let named = self.options.named_kinds();
        let registers = (!named.is_empty()).then(|| ReadsFrom::new(self.table));
        // What looks like a later write of the reader may be an intermediate one of another.
        let forbids_those = self.options.forbidden().contains(AnomalyKind::G1b);
        let is_certain =
            |kind| named.contains(kind) && (forbids_those || kind != AnomalyKind::FutureRead);
        let is_new = |flaw: &&Anomaly| {
            // Only a read that is not repeatable has another name there.
            let kind = AnomalyKind::of(flaw).unwrap_or(AnomalyKind::Internal);
            is_certain(kind)
                && anomalies.iter().all(|it| it.kind != flaw.kind && it.kind != kind.name())
        };
        let new = registers.iter().flat_map(|it| it.flaws(false)).filter(is_new);
        anomalies.extend(new.cloned().collect::<Vec<_>>());
    }

    /// Reopens the models that may hold only for an order that the rules for keys contradict,
    /// because [`ModelVerdicts::search`] ignores the rules. `is_complete` is whether they were
    /// applied to all keys. Returns whether [`VersionOrderSearch`] can prove that a model holds.
    fn doubt_other_orders(&self, holds: &mut ModelVerdicts, is_complete: bool) -> bool {
        // The weakest model whose orders all follow the rules.
        let keys = self.options.keys;
        let least = match self.options.transaction_order {
            Some(_) => None,
            None if keys.linearizable => Some(Model::StrongSnapshotIsolation),
            None if keys.sequential => Some(Model::StrongSessionSnapshotIsolation),
            None => return true,
        };
        // Models without anti-dependencies are decided by the cycles of the known dependencies.
        holds.keep_if(|model| {
            least.is_some_and(|least| model.implies(least))
                || is_complete && Model::StrongReadCommitted.implies(model)
        });
        is_complete
    }

    /// Returns the reason why a requested model is undecided although nothing contradicts it.
    fn unsettled(&self, requested: &[Model], holds: &ModelVerdicts) -> Option<String> {
        let matters = |model: &Model| {
            self.options.if_order_unknown == IfOrderUnknown::Search
                || self.workload != Workload::Register
                || (self.options.everything && !model.is_exact())
        };
        let open = |model: &&Model| matters(model) && holds.of(**model) == Valid::Unknown;
        let model = requested.iter().find(open)?;
        Some(holds.open.get(model).cloned().unwrap_or_else(|| {
            format!(
                "Undecided whether the history is {model}: no violation was found, but it is not \
                 known to satisfy a stronger model."
            )
        }))
    }

    /// Returns the requested kinds of anomalies, except those that a model which holds forbids.
    fn not_ruled_out(&self, holds: &ModelVerdicts) -> KindSet {
        let held = Family::Transactions.models().filter(|model| holds.of(*model) == Valid::True);
        let absent = held.map(Model::contradicted_by).fold(KindSet::EMPTY, KindSet::or);
        self.options.anomalies.iter().filter(|kind| !absent.contains(*kind)).collect()
    }

    /// Returns the reason why a requested anomaly is undecided if a transaction may have read an
    /// aborted attempt, although a model without real time can order the retry before the read.
    fn early_read(&self, holds: &ModelVerdicts) -> Option<String> {
        let kinds = AnomalyKind::DirtyUpdate.implies().with(AnomalyKind::G1b);
        let kind = self.options.anomalies.iter().find(|kind| kinds.contains(*kind))?;
        let is_open = self.options.if_order_unknown == IfOrderUnknown::Search
            && self.options.real_time
            && holds.of(Model::StrongReadCommitted) != Valid::True;
        let (read, retry) = is_open.then(|| self.table.read_before_retry())??;
        let (read, retry) = (self.table.name(read), self.table.name(retry));
        Some(format!(
            "Undecided whether the history has {kind}: {read} may have read an aborted write, \
             because its retry {retry} began later. To take real time into account, use \
             --model strong-read-committed."
        ))
    }

    /// Returns the reason why an anomaly of a `possible` kind may exist although none was found.
    fn hidden_anomaly(&self, possible: KindSet) -> Option<String> {
        let misses = AnomalyKind::GSingleItem.implies();
        let cycles = match self.workload {
            Workload::Append if !self.inference.has_unknown_order => KindSet::EMPTY,
            // Unread appends can always be ordered so that they add no cycle without an `rw` edge.
            Workload::Append => misses,
            _ => misses.or(AnomalyKind::G0.implies()),
        };
        let has_no_rule =
            self.workload == Workload::Register && !self.options.keys.reads_before_writes;
        let (kind, why) = match possible.and(cycles).iter().next() {
            Some(kind) if self.kinds.contains(AnomalyKind::GarbageRead) => (
                kind,
                "a read returned a value that nobody wrote (if it is the first, give --initial)",
            ),
            Some(kind) if self.kinds.contains(AnomalyKind::LostUpdate) && misses.contains(kind) => {
                (kind, "a lost update shows it only together with --anomaly G1")
            }
            Some(kind) if has_no_rule => (kind, "the order of versions is open without --wfr-keys"),
            Some(kind) => (kind, "the reads leave the order of versions open"),
            None => (
                possible.iter().find(|kind| self.may_miss(*kind))?,
                "Quorate does not detect all its forms",
            ),
        };
        (self.options.if_order_unknown == IfOrderUnknown::Search).then(|| {
            format!(
                "Undecided whether the history has {kind}: {why}, and no model that forbids it is \
                 known to hold."
            )
        })
    }

    /// Returns whether some forms of this anomaly would not be found in this history.
    fn may_miss(&self, kind: AnomalyKind) -> bool {
        use AnomalyKind::{DuplicateElements, FutureRead, G1a, G1b, IncompatibleOrder, Internal};
        let has = |found| self.kinds.contains(found);
        let has_rows = self.workload == Workload::ClosedPredicate;
        // A value that was read too early, or twice, may come from the attempt before a retry.
        let may_hide_abort = AnomalyKind::DirtyUpdate.implies().with(G1b).contains(kind)
            && (has(FutureRead) || has(DuplicateElements) || has(G1b));
        let lacks_steps = |id| self.table.ops(id).is_empty();
        match kind {
            _ if has(AnomalyKind::GarbageRead) && self.table.ids().any(lacks_steps) => true,
            _ if may_hide_abort && self.table.without_reads_of_retries().is_some() => true,
            // Lost updates are found by their first read, and only if its version is certain.
            AnomalyKind::LostUpdate => {
                has_rows || has(Internal) || has(IncompatibleOrder) || has(DuplicateElements)
            }
            IncompatibleOrder => has(DuplicateElements),
            // A row that a read by predicate did not return is not compared with other reads.
            Internal => has_rows,
            // One that misses its transaction's own row counts only as internal.
            AnomalyKind::PredicateReadMiss if has_rows && has(Internal) => true,
            // A read of a row counts only as aborted if it is intermediate, too.
            G1b => has_rows && has(G1a),
            // Only the version order of a list shows what a write builds on.
            AnomalyKind::DirtyUpdate => has(G1a) || has(IncompatibleOrder),
            _ => PARTLY_DETECTED.contains(&kind) || self.found.undecided.contains(kind),
        }
    }

    fn details(&self) -> (Map<String, serde_json::Value>, Figures) {
        let findings = self.inference.findings;
        let mut counts: BTreeMap<&str, u64> =
            findings.counts.iter().map(|(kind, count)| (kind.name(), *count)).collect();
        for cycle in &self.found.cycles {
            *counts.entry(cycle.kind.name()).or_default() += 1;
        }
        let mut details = Map::new();
        let models = self.options.requested_models().into_iter().map(|model| model.to_string());
        let anomalies = self.options.anomalies.iter().map(|kind| format!("no {kind}"));
        let requested: Vec<String> = models.chain(anomalies).collect();
        details.insert("workload".into(), json!(self.workload.name()));
        details.insert("asked".into(), json!(requested));
        details.insert("transactions".into(), json!(self.table.len()));
        details.insert("dependencies".into(), json!(self.data));
        details.insert("found".into(), json!(counts));
        if !findings.unchecked.is_empty() {
            details.insert("undecided".into(), json!(findings.unchecked));
        }
        (details, Figures { found: counts, ..Figures::default() })
    }

    fn anomaly(&self, kind: AnomalyKind, text: String, txns: &[u32]) -> Anomaly {
        Anomaly::of(CHECKER, kind.name(), text, self.table.events(txns.iter().copied()))
    }

    fn cycle(&self, cycle: &Cycle) -> Anomaly {
        let places = 0..cycle.txns.len();
        let name = |at: usize| format!("T{}", at % cycle.txns.len() + 1);
        let who = |at| format!("{} = {}", name(at), self.table.describe(cycle.txns[at]));
        let who: Vec<String> = places.clone().map(who).collect();
        let (mut words, mut steps) = (Vec::new(), Vec::new());
        for at in places {
            let (a, b) = (name(at), name(at + 1));
            let mut step = self.step(cycle, at);
            step.text = step.text.replace(A, &a).replace(B, &b);
            words.push(format!("{a} comes before {b}, because {}", step.text));
            steps.push(step);
        }
        let last = words.pop().unwrap_or_default();
        let (who, words) = (who.join("; "), words.join("; "));
        let text = format!("Let {who}. Then {words}; but {last}. This is a contradiction.");
        let ids: Vec<Option<u32>> =
            cycle.txns.iter().chain(&cycle.txns[..1]).map(|txn| self.table.event(*txn)).collect();
        let shown = evidence::Cycle { cycle: ids, names: Vec::new(), steps };
        let evidence = Evidence { cycle: Some(shown), ..Evidence::default() };
        Anomaly { evidence, ..self.anomaly(cycle.kind, text, &cycle.txns) }
    }

    /// Finds the evidence for a data dependency of a cycle.
    fn reason(&self, cycle: &Cycle, at: usize) -> Option<Reason> {
        let next = cycle.txns[(at + 1) % cycle.txns.len()];
        (self.inference.explain)(cycle.txns[at], next, cycle.dependencies[at])
    }

    /// Describes a step of a cycle, with [`A`] and [`B`] in place of its transactions.
    fn step(&self, cycle: &Cycle, at: usize) -> Step {
        let why = cycle.dependencies[at];
        let step = |text: String| Step { kind: why.name().to_owned(), text, ..Step::default() };
        match why {
            DependencyKind::Process => {
                let session = self.table.txns()[cycle.txns[at] as usize].session;
                step(format!("client {} ran {A} before {B}", self.table.process(session)))
            }
            DependencyKind::Realtime => step(format!("{A} ended before {B} began")),
            _ => match self.reason(cycle, at) {
                Some(Reason { key, ops, before, after, is_unread, text }) => Step {
                    key: Some(self.table.key_json(key)),
                    value: Some(before),
                    next_value: after,
                    a_mop: Some(ops.0),
                    b_mop: Some(ops.1),
                    is_unread,
                    ..step(text)
                },
                None => step(format!("{B} depends on {A}")),
            },
        }
    }
}
