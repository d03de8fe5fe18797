//! Summarizes a verdict in one sentence, which the report, the terminal and the live page share.

use crate::checking::{claims, finding, stopped};
use crate::plan::{Plan, SubjectKind};
use crate::text;
use quorate_checkers::linearizable::Variant;
use quorate_checkers::models::Family;
use quorate_checkers::verdict::{Anomaly, Valid, Verdict};
use quorate_checkers::{availability, consistency, linearizable, metastable, protocol};
use quorate_checkers::{final_phase::NODE_DIED, recovery};
use quorate_workloads::registry;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of types of anomaly in the sentence.
const KINDS_MAX: usize = 3;

/// Checkers that do not count their anomalies explain all of them, or at least this many.
const EXPLAINED_MIN: usize = 4;

/// Anomalies with a name in textbooks, or whose type is not a noun. Others are named by their type.
const ANOMALY_NAMES: &[(&str, &str)] = &[
    ("G-nonadjacent-item", "long fork"),
    ("G-single", "read skew"),
    ("G-single-item", "read skew"),
    ("G-single-item-process", "reads that miss the client's own past"),
    ("G-single-item-realtime", "stale reads"),
    ("G0", "dirty writes"),
    ("G1a", "aborted reads"),
    ("G1b", "intermediate reads"),
    ("G1c", "circular information flow"),
    ("G2", "phantoms"),
    ("G2-item", "write skew"),
    ("aborted-read", "aborted reads"),
    ("below-zero", "amounts below zero"),
    ("counter-out-of-bounds", "impossible values of a counter"),
    ("counter-wrong", "a wrong sum of increments"),
    ("different-answers", "different answers to one request"),
    ("diverged", "diverged replicas"),
    ("duplicate", "duplicate messages"),
    ("duplicate-effect", "duplicate effects"),
    ("duplicated", "duplicated items"),
    ("falling-token", "fencing tokens that do not rise"),
    ("feed-skip", "skipped events"),
    ("fractured-read", "fractured reads"),
    ("future-read", "reads of later writes"),
    ("inconsistent-offsets", "inconsistent offsets"),
    ("internal", "internal inconsistency"),
    ("lost", "lost items"),
    ("lost-element", "lost elements"),
    ("long-fork", "long fork"),
    ("lost-update", "lost updates"),
    ("lost-write", "lost writes"),
    ("metastable", "a metastable failure"),
    ("missing-element", "missing elements"),
    ("monotonic-reads", "reads that go back"),
    ("monotonic-writes", "reordered writes"),
    ("nonlinearizable", "answers that no order explains"),
    ("not-causal", "reads that contradict their causal past"),
    ("not-conserved", "amounts that do not add up"),
    ("phantom", "values that no operation explains"),
    ("read-your-writes", "missed own writes"),
    ("reordered", "reordered items"),
    ("resurrected-element", "resurrected elements"),
    ("session-guarantees", "contradictory orders of writes"),
    ("stale-read", "stale reads"),
    ("thin-air-read", "reads of values that nobody wrote"),
    ("unavailable-after-heal", "nodes that did not recover"),
    ("unexpected", "unexpected items"),
    ("unseen", "unseen messages"),
    ("version-gap", "gaps between versions"),
    ("version-twice", "duplicate versions"),
    ("writes-follow-reads", "writes that overtake their causes"),
];

/// Returns the sentence, such as `raft-kv violated serializability: write skew (135 times).`
pub fn sentence(verdict: &Verdict, plan: Option<&Plan>) -> String {
    let target = plan.map_or("This history".to_owned(), title);
    let bugs = plan.map_or_default(bugs);
    if verdict.valid == Valid::True && !bugs.is_empty() {
        return format!(
            "{target} ran with the bug {}, but no check detected it.",
            text::list(&bugs)
        );
    }
    // A history that violates a variant may still be linearizable.
    let is_broken = |name: &String| verdict.models.get(name) == Some(&Valid::False);
    let mut variants = [Variant::Strict, Variant::Durable].iter().map(Variant::to_string);
    if let (Valid::False, Some(variant)) = (verdict.valid, variants.find(is_broken)) {
        return format!("{target} is not {variant}: {}.", describe_anomalies(verdict));
    }
    match (verdict.valid, plan.and_then(guarantee)) {
        (Valid::True, _) if plan.is_some_and(claims::checks_only_success) => {
            format!("{target} answered, but its answers were not checked.")
        }
        (Valid::True, Some(promise)) => format!("{target} showed no violation of {promise}."),
        (Valid::True, None) if plan.is_some() => format!("{target} passed every check."),
        (Valid::True, None) => match strongest(verdict).as_slice() {
            [] => format!("{target} shows no violation."),
            models => format!("{target} {}.", satisfies(models)),
        },
        (Valid::False, promise) if plan.is_some() => {
            let by = |checkers: &[&str]| {
                verdict.anomalies.iter().all(|found| checkers.contains(&found.checker.as_str()))
            };
            // A database that does not answer violates no consistency model, and clients may not
            // notice that an invariant was violated, or that timestamps are wrong.
            let is_silent = by(&[recovery::CHECKER, availability::CHECKER, protocol::CHECKER])
                || by(&[quorate_checkers::checker::TIMESTAMPS.name]);
            let promise = match verdict.anomalies.len() {
                1.. if by(&[recovery::CHECKER, metastable::CHECKER]) => {
                    return format!("{target} did not recover.");
                }
                1.. if by(&[stopped::CHECKER]) => "an invariant of its protocol",
                _ => promise.as_deref().filter(|_| !is_silent).unwrap_or("its guarantees"),
            };
            format!("{target} violated {promise}: {}.", describe_anomalies(verdict))
        }
        (Valid::False, _) => format!("{target} shows {}.", describe_anomalies(verdict)),
        (Valid::Unknown, _) if plan.is_some() => {
            format!("The checks could not decide whether {target} violated its guarantees.")
        }
        (Valid::Unknown, _) => {
            "The checks could not decide whether this history is valid.".to_owned()
        }
    }
}

/// Returns the most important finding in one sentence, such as `Order o120 was shipped twice.`
pub fn finding(verdict: &Verdict) -> Option<String> {
    main_anomaly(verdict).filter(|anomaly| !anomaly.evidence.doubted).map(finding::finding)
}

/// Returns the most important anomaly of an invalid history.
pub fn main_anomaly(verdict: &Verdict) -> Option<&Anomaly> {
    // Nodes that do not answer are often only a consequence, above all of a crash.
    let rank = |it: &&Anomaly| (it.checker == recovery::CHECKER, it.kind != NODE_DIED);
    // Beside only doubtful anomalies, a crash would seem to be the violation.
    let others = verdict.anomalies.iter().filter(|it| it.kind != NODE_DIED);
    let are_doubted = others.map(|it| it.evidence.doubted).min() == Some(true);
    let named = verdict.anomalies.iter().filter(|it| it.kind != NODE_DIED || !are_doubted);
    named.min_by_key(rank).filter(|_| verdict.valid == Valid::False)
}

/// Answers the user's question about certain models, whatever the run's target guarantees:
/// `This history is not serializable: write skew (twice).` Returns `None` if the user named no
/// model or if the result is unknown.
pub fn answer(verdict: &Verdict, requested: &[String]) -> Option<String> {
    // A variant of linearizability has another name in the verdict, and a sentence of its own.
    if requested.iter().any(|name| name == "linearizable" && !verdict.models.contains_key(name)) {
        return None;
    }
    let of = |wanted: Valid| -> Vec<String> {
        let names = requested.iter().filter(|name| verdict.models.get(*name) == Some(&wanted));
        let mut seen = BTreeSet::new();
        names.filter(|name| seen.insert(*name)).map(|name| text::label(name)).collect()
    };
    let (kept, broken) = (of(Valid::True), of(Valid::False));
    match verdict.valid {
        Valid::True if !kept.is_empty() => Some(format!("This history {}.", satisfies(&kept))),
        Valid::False if !broken.is_empty() => {
            let broken = violates(&broken);
            Some(format!("This history {broken}: {}.", describe_anomalies(verdict)))
        }
        _ => None,
    }
}

/// Returns the models that the history is known to satisfy, without the isolation levels that
/// others of them imply.
fn strongest(verdict: &Verdict) -> Vec<String> {
    let kept = || verdict.models.iter().filter(|(_, it)| **it == Valid::True).map(|(name, _)| name);
    let level = |name: &String| Family::Transactions.find(name);
    let is_implied = |weak| kept().filter_map(level).any(|it| it != weak && it.implies(weak));
    kept().filter(|name| !level(name).is_some_and(is_implied)).map(|it| text::label(it)).collect()
}

/// Returns `is serializable`, or `satisfies read-committed`, because not every model is named by
/// an adjective.
pub(super) fn satisfies(models: &[String]) -> String {
    let verb = if are_adjectives(models) { "is" } else { "satisfies" };
    format!("{verb} {}", text::list(models))
}

/// Returns `is not serializable`, or `does not satisfy read-committed`.
pub(super) fn violates(models: &[String]) -> String {
    let verb = if are_adjectives(models) { "is not" } else { "does not satisfy" };
    format!("{verb} {}", models.join(" or "))
}

fn are_adjectives(models: &[String]) -> bool {
    let others = ["sequential", "causal"];
    models.iter().all(|name| name.ends_with("able") || others.contains(&name.as_str()))
}

/// Suggests how to catch the run's built-in bugs if no check detected them.
pub fn missed_bugs(verdict: &Verdict, plan: &Plan) -> Option<String> {
    let names = bugs(plan);
    if names.is_empty() || verdict.valid == Valid::False {
        return None;
    }
    let given = |pair: &[&str]| match pair {
        // The command omits the default workload, and has a plain number of clients.
        ["--workload", workload] => plan.workload == *workload,
        ["-c", "6n"] => plan.concurrency >= 6 * usize::from(plan.nodes),
        _ => plan.command.contains(&pair.join(" ")),
    };
    let needs = plan.bugs.iter().map(|bug| bug.entry().run_args);
    let needs = needs.filter(|needs| !needs.chunks(2).all(given));
    let needs = needs.map(|needs| format!("the options {}, ", needs.join(" ")));
    Some(format!(
        "To catch the bug {}, try another seed, {}or many simulated runs: `quorate hunt {} --first \
         --bug {}`.",
        text::list(&names),
        needs.collect::<String>(),
        plan.target,
        names.join(" --bug "),
    ))
}

/// Returns the names of the built-in bugs of a run.
pub fn bugs(plan: &Plan) -> Vec<String> {
    plan.bugs.iter().map(|bug| bug.name().to_owned()).collect()
}

/// Returns the name of the system under test.
fn title(plan: &Plan) -> String {
    match plan.subject_kind() {
        SubjectKind::External(it) => {
            text::label(it.presentation.name.as_deref().unwrap_or(&plan.target))
        }
        _ if plan.scenario().is_some() => "The service".to_owned(),
        _ => text::label(&plan.target),
    }
}

/// Returns the noun for a model: `linearizability` for `linearizable`.
fn noun(model: &str) -> String {
    let words = model.replace('-', " ");
    match words.strip_suffix("izable") {
        Some(stem) => format!("{stem}izability"),
        None if ["sequential", "causal"].contains(&model) => format!("{words} consistency"),
        None => words,
    }
}

/// Returns the models that a run is checked against. The names of other promises mean nothing to
/// readers.
fn guarantee(plan: &Plan) -> Option<String> {
    let promises = claims::promises(plan, registry::find(&plan.workload).ok()?);
    let is_model =
        |name: &&str| Family::Registers.find(name).or(Family::Transactions.find(name)).is_some();
    let nouns: Vec<String> = promises.into_iter().filter(is_model).map(noun).collect();
    (!nouns.is_empty()).then(|| text::list(&nouns))
}

/// Lists the anomalies, such as `stale reads (12 times) and lost updates (twice)`, simplest types
/// first.
pub fn describe_anomalies(verdict: &Verdict) -> String {
    let mut kinds = counts(verdict);
    // Next to other types, these add no information about consistency.
    for vague in ["unavailable-after-heal", "nonlinearizable"] {
        if kinds.len() > 1 {
            kinds.retain(|(kind, _)| *kind != vague);
        }
    }
    let words: BTreeMap<&str, &str> = ANOMALY_NAMES.iter().copied().collect();
    // Write skew and read skew need two keys.
    let is_update = |anomaly: &Anomaly| {
        let steps = anomaly.evidence.cycle.as_ref().map(|cycle| &cycle.steps[..]);
        let Some([one, other]) = steps else { return false };
        one.key.is_some() && one.key == other.key && one.kind != "wr" && other.kind != "wr"
    };
    let name = |kind: &str| {
        let has_one_key = || verdict.anomalies.iter().filter(|it| it.kind == kind).all(is_update);
        let kind = match kind {
            "G2-item" if has_one_key() => "lost-update",
            "G-single-item" if has_one_key() => return "updates after stale reads".to_owned(),
            kind => kind,
        };
        words.get(kind).map_or_else(|| text::label(kind), |words| (*words).to_owned())
    };
    // Two checkers may report the same anomaly under different names.
    let mut named = BTreeSet::new();
    kinds.retain(|(kind, _)| named.insert(name(kind)));
    let shown = kinds.iter().take(KINDS_MAX).map(|(kind, count)| {
        let name = name(kind);
        // This checker reports one violation per key.
        let by_key = |anomaly: &Anomaly| {
            anomaly.kind == *kind
                && anomaly.checker == linearizable::CHECKER
                && anomaly.evidence.key.is_some()
        };
        let at_least = if count.is_exact { "" } else { "at least " };
        match count.number {
            1 => name,
            keys if verdict.anomalies.iter().any(by_key) => {
                format!("{name} on {}", text::count(keys, "key"))
            }
            2 => format!("{name} ({at_least}twice)"),
            times => format!("{name} ({at_least}{} times)", text::thousands(times as u64)),
        }
    });
    let mut shown: Vec<String> = shown.collect();
    if let Some(more @ 1..) = kinds.len().checked_sub(KINDS_MAX) {
        shown.push(format!("{} of anomaly", text::count(more, "other type")));
    }
    if shown.is_empty() { "a violation".to_owned() } else { text::list(&shown) }
}

/// How many anomalies were found.
#[derive(Clone, Copy)]
struct Count {
    number: usize,
    is_exact: bool,
}

/// Counts the anomalies of each type. Checkers explain only the first ones. Those that count the
/// others report one of many cycles that share transactions. Anomalies in doubt do not count.
fn counts(verdict: &Verdict) -> Vec<(&str, Count)> {
    let mut counts: Vec<(&str, Count)> = Vec::new();
    let all = || verdict.anomalies.iter();
    let counts_as_violation = |it: &&Anomaly| !it.evidence.doubted && !recovery::is_crash(it);
    for Anomaly { kind, checker, .. } in all().filter(counts_as_violation) {
        if counts.iter().any(|(known, _)| known == kind) {
            continue;
        }
        let found = verdict.figures().filter_map(|figures| figures.found.get(&**kind).copied());
        let has_doubts = all().any(|anomaly| anomaly.evidence.doubted && anomaly.kind == *kind);
        let found = found.max().filter(|_| !has_doubts).map(|found| found as usize);
        let shown = count_certain(all(), kind);
        let is_cycle = kind.starts_with('G') && !["G1a", "G1b"].contains(&kind.as_str());
        let is_complete = shown < EXPLAINED_MIN || checker == linearizable::CHECKER;
        let is_exact = !is_cycle && !has_doubts && (found.is_some() || is_complete);
        counts.push((kind, Count { number: found.unwrap_or(0).max(shown), is_exact }));
    }
    counts
}

/// Returns the types of anomaly of which the history may have more than were counted.
pub fn lower_bounds(verdict: &Verdict) -> Vec<String> {
    let stops = |kind| verdict.anomalies.iter().any(|it| it.kind == kind && stops_early(it));
    let open = counts(verdict).into_iter().filter(|(kind, count)| !count.is_exact || stops(*kind));
    open.map(|(kind, _)| kind.to_owned()).collect()
}

/// Checks whether the checker of an anomaly stops at the first violation of each key or model.
fn stops_early(anomaly: &Anomaly) -> bool {
    [linearizable::CHECKER, consistency::CHECKER].contains(&anomaly.checker.as_str())
}

/// Counts the anomalies of one type that are not in doubt. Two checkers or models may report the
/// same ones.
fn count_certain<'a>(anomalies: impl Iterator<Item = &'a Anomaly>, kind: &str) -> usize {
    let mut own = anomalies.filter(|it| it.kind == kind && !it.evidence.doubted).peekable();
    let checker = own.peek().map(|first| &first.checker);
    let own = own.filter(|it| Some(&it.checker) == checker);
    own.map(|it| (&it.ops, &it.explanation)).collect::<BTreeSet<_>>().len()
}

/// Counts the violations besides those that were already `shown`, such as `at least 12 violations`.
/// Returns `None` if there are no others.
pub fn count_more(verdict: &Verdict, shown: &[&Anomaly], noun: &str) -> Option<String> {
    let counts = counts(verdict);
    let shown = counts.iter().map(|(kind, _)| count_certain(shown.iter().copied(), kind)).sum();
    let total: usize = counts.iter().map(|(_, count)| count.number).sum();
    let is_exact = counts.iter().all(|(_, count)| count.is_exact || count.number == 1);
    let stops = verdict.anomalies.iter().any(stops_early);
    let at_least = if is_exact && !stops { "" } else { "at least " };
    let more = total.checked_sub(shown).filter(|more| *more > 0)?;
    Some(format!("{at_least}{}", text::count(more, noun)))
}
