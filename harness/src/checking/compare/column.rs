//! Checks one history against all models that apply to it.

use super::cell::{Cell, Results};
use super::goodput::Goodput;
use super::service::Service;
use super::transactions;
use crate::checking::run::idle_load;
use crate::checking::{self, Deadline, doubts};
use crate::report::goodput::work;
use crate::terminal::summary;
use crate::text;
use quorate_checkers::ambiguity::{change_of_other_keys, unchecked_change};
use quorate_checkers::checker::Claims;
use quorate_checkers::consistency::{self, Atomicity, ConsistencyChecker, ModelResult, SmallestK};
use quorate_checkers::history::History;
use quorate_checkers::invariants::is_log;
use quorate_checkers::linearizable::{self, ModelKind, Staleness};
use quorate_checkers::models::{Boundary, DecidedBy, Family, Model, deduce};
use quorate_checkers::session;
use quorate_checkers::transactions::Table;
use quorate_checkers::verdict::{Anomaly, Valid};
use quorate_checkers::{final_phase, stats};
use serde::Serialize;
use serde_json::{Value, json};
use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::mem::take;
use std::time::Duration;

/// The maximum number of steps of the search for the least k, for each key and k.
const ATOMICITY_STEPS_MAX: u64 = 200_000;

/// The evidence that a history violates a model.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Evidence {
    /// The violated model.
    pub model: Model,
    /// The anomaly that violates it.
    pub anomaly: Anomaly,
    /// The operations of the anomaly, one per line.
    #[serde(skip)]
    pub operations: Vec<String>,
}

/// A history and its results.
#[derive(Debug, Default)]
pub struct Column {
    /// The name in the table.
    pub name: String,
    /// The file or target that the history came from.
    pub source: String,
    /// The number of operations.
    pub operations: usize,
    /// The result for each model that applies, stronger ones first.
    pub cells: BTreeMap<Model, Cell>,
    /// The strongest models that the history satisfies.
    pub strongest: Vec<Model>,
    /// The smallest evidence for each of the weakest models that the history violates.
    pub evidence: Vec<Evidence>,
    /// How stale reads were, in versions and in time; only for registers.
    pub staleness: Option<(Atomicity, Staleness)>,
    /// How available the target was; only for runs.
    pub service: Option<Service>,
    /// Whether goodput returned after the faults, if the history can show that.
    pub goodput: Option<Goodput>,
}

impl Column {
    /// Checks a history against all models that apply.
    pub fn of(name: String, source: String, history: &History, timeout: Duration) -> Column {
        // A storm only reads, and `g2` only inserts, so they satisfy models without testing them.
        let only = |verb| history.ops().all(|op| op.verb() == verb);
        let is_trivial = only("read") && work(history).next().is_some()
            || only("insert") && family(history).is_none();
        let family = family(history).filter(|_| !is_trivial);
        let stop = checking::stop_after(timeout);
        let options = linearizable::Options { stop: Some(&stop), ..Default::default() };
        let objects = linearizable::guess(history);
        let check = |history: &History| match family {
            _ if history.operations().is_empty() => undecided(family, checking::NO_OPERATIONS),
            None if is_trivial || objects.is_empty() => Results::default(),
            // Without changes, lists may be the values of registers, or lists with earlier items.
            Some(Family::Registers) if objects.contains(&ModelKind::AppendList) && only("read") => {
                object(history, &objects, &options)
            }
            Some(Family::Registers) => registers(history, &options),
            Some(_) => transactions::check(history, &stop),
            None => object(history, &objects, &options),
        };
        let (mut cells, mut anomalies) = check(history);
        add_doubts(history, &mut cells, &mut anomalies, &options, check);
        // Staleness is the distance from linearizability, so the same doubts apply to it.
        let is_decided = cells.get(&Model::Linearizable).is_some_and(|it| match it.valid {
            Valid::False => {
                doubts::is_intact_run(history)
                    || history.with_earlier_writes().is_none()
                        && history.default_values().is_empty()
                        && history.with_refusals_open().is_none()
            }
            valid => valid == Valid::True,
        });
        let staleness = (family == Some(Family::Registers) && is_decided).then(|| {
            let options = linearizable::Options { steps: ATOMICITY_STEPS_MAX, ..options };
            let mut versions = consistency::atomicity(history, &options);
            let mut time = linearizable::staleness(history, &options);
            if cells[&Model::Linearizable].valid == Valid::True {
                for (_, k) in &mut versions.keys {
                    *k = SmallestK::Exactly(1);
                }
                time.fresh += take(&mut time.undecided) + take(&mut time.invalid);
            }
            (versions, time)
        });
        let family = family.unwrap_or(Family::Registers);
        let is = |model: Model, valid: Valid| cells.get(&model).is_some_and(|it| it.valid == valid);
        let weakest = Boundary::of(family, |model| is(model, Valid::False)).weakest_violated;
        Column {
            name,
            source,
            operations: history.operations().len(),
            strongest: Boundary::of(family, |model| !is(model, Valid::True)).strongest,
            evidence: evidence(&weakest, &anomalies, history),
            cells,
            staleness,
            service: None,
            goodput: Goodput::of(history),
        }
    }

    /// Checks a history like [`Column::of`]. If a step overlooks the deadline, all models are
    /// undecided.
    pub fn within(name: String, source: String, history: History, deadline: Deadline) -> Column {
        let late = Column {
            name: name.clone(),
            source: source.clone(),
            operations: history.operations().len(),
            cells: undecided(family(&history), &checking::LATE.to_lowercase()).0,
            ..Column::default()
        };
        deadline.run(move || Column::of(name, source, &history, deadline.left())).unwrap_or(late)
    }

    /// Returns the result for the strongest model that applies, or `None` if none does.
    pub fn satisfies_strongest(&self) -> Option<Valid> {
        self.cells.first_key_value().map(|(_, cell)| cell.valid)
    }

    /// Returns the names of the strongest satisfied models.
    pub fn strongest_names(&self) -> Vec<String> {
        self.strongest.iter().map(|model| model.name().to_owned()).collect()
    }

    /// Describes the strongest satisfied models, or returns `None` if no model applies.
    pub fn describe_strongest(&self) -> Option<String> {
        self.satisfies_strongest()?;
        let is_open = self.cells.values().any(|cell| cell.valid == Valid::Unknown);
        let names = self.strongest_names().join(", ");
        Some(if names.is_empty() && is_open { "unknown".to_owned() } else { names })
    }

    /// Describes how stale reads were, in versions and in time.
    pub fn describe_staleness(&self) -> Option<(String, String)> {
        let (versions, time) = self.staleness.as_ref()?;
        let behind = match versions.worst() {
            SmallestK::Exactly(1) => "1 (none)".to_owned(),
            other => other.to_string(),
        };
        let keys = |count: usize| text::count(count, "key");
        let mut late: Vec<String> = Vec::new();
        if let Some((_, delta)) = time.stale.first() {
            let span = if time.is_timed { text::span(delta.0) } else { "stale".to_owned() };
            late.push(format!("{span} on {}", keys(time.stale.len())));
        }
        if time.invalid > 0 {
            late.push(format!("other violations on {}", keys(time.invalid)));
        }
        if time.undecided > 0 {
            late.push(format!("unknown ({})", keys(time.undecided)));
        }
        Some((behind, late.join(", ")))
    }

    pub(super) fn to_json(&self) -> Value {
        json!({
            "name": self.name,
            "source": self.source,
            "operations": self.operations,
            "strongest": self.strongest_names(),
            "evidence": self.evidence,
            "k_atomicity": self.staleness.as_ref().map(|(versions, _)| versions.to_json()),
            "staleness": self.staleness.as_ref().map(|(_, time)| time.to_json()),
            "service": self.service,
            "goodput": self.goodput,
        })
    }
}

/// Returns why a history that fits both registers and lists is undecided as one of them.
fn as_list(
    history: &History,
    claims: &Claims,
    options: &linearizable::Options<'_>,
) -> Option<String> {
    (claims.objects == [ModelKind::Register, ModelKind::AppendList]).then_some(())?;
    let others = doubts::readings(history, claims);
    let all = [history].into_iter().chain(others.iter().map(|it| &it.0));
    let mut all = all.map(|it| linearizable::check_each(it, &claims.objects, options));
    all.find(|both| both.valid == Valid::Unknown)?.why
}

/// Replaces results by "unknown" where [`checking::check`] does: a history without answers or a
/// run without an end satisfies nothing, and a violation must remain in every reading.
fn add_doubts(
    history: &History,
    cells: &mut BTreeMap<Model, Cell>,
    anomalies: &mut BTreeMap<Model, Anomaly>,
    options: &linearizable::Options<'_>,
    check: impl Fn(&History) -> Results,
) {
    let silent = || checking::missing_evidence(history).map(str::to_owned);
    let is_run = doubts::is_intact_run(history);
    let idle = || idle_load(history, true).or_else(|| stats::check(history).why);
    let unchanged = || if is_run { idle() } else { unchecked_change(history) };
    if let Some(why) = final_phase::unfinished(history).or_else(silent).or_else(unchanged) {
        undecide(cells, models(cells, Valid::True), why);
    }
    if models(cells, Valid::False).is_empty() || is_run {
        return;
    }
    let (first, mut remaining) = (anomalies.clone(), BTreeMap::new());
    let objects = linearizable::guess(history);
    let claims = Claims { objects: objects.clone(), ..Claims::default() };
    for (reading, why) in doubts::readings_for(history, &claims, &objects, first.values()) {
        let results;
        (results, remaining) = check(&reading);
        let violated = cells.iter_mut().filter(|(_, cell)| cell.valid == Valid::False);
        for (model, cell) in violated.filter(|(it, _)| !doubts::is_unaffected(**it, &why)) {
            let Some(certain) = results.get(model).filter(|it| it.valid == Valid::False) else {
                *cell = Cell::new(Valid::Unknown, Some(why.clone()));
                continue;
            };
            cell.violations = cell.violations.min(certain.violations);
            let both = first.get(model).zip(remaining.get(model));
            if let Some(it) = both.and_then(|(a, b)| doubts::substitute(history, a, &reading, b)) {
                cell.why = Some(it.explanation.clone());
                anomalies.insert(*model, it);
            }
        }
    }
    // Each model has its own name for an effect without a cause, so none of the types is certain.
    let doubt = |ignored: Option<Model>| {
        let all = remaining.iter().chain(&first).filter(|(model, _)| Some(**model) != ignored);
        let found: Vec<_> = all.map(|(_, anomaly)| anomaly.kind.clone()).collect();
        let why = doubts::of_excerpt(history, &objects, &found, &[]);
        why.or_else(|| doubts::undeclared(history, &objects, options)).or_else(|| {
            first.values().next().filter(|_| !objects.is_empty())?;
            first.values().find_map(change_of_other_keys(history))
        })
    };
    if let Some(why) = doubt(None).or_else(|| as_list(history, &claims, options)) {
        // The linearizability of lists is decided without their result for `causal`.
        let is_certain = family(history).is_none() && doubt(Some(Model::Causal)).is_none();
        let mut doubted = models(cells, Valid::False);
        doubted.retain(|model| !is_certain || *model != Model::Linearizable);
        undecide(cells, doubted, why);
    }
    if !models(cells, Valid::False).is_empty()
        && let Some((mut likely, shown)) = with_likely_initial(history, &check)
    {
        likely.retain(|model, cell| {
            cell.valid == Valid::False
                && cells.get(model).is_some_and(|it| it.valid == Valid::False)
        });
        cells.extend(likely);
        *anomalies = shown;
    }
    let violated = models(cells, Valid::False);
    for cell in cells.values_mut().filter(|cell| cell.valid == Valid::False) {
        let is_void = cell.implied_by.take_if(|by| !violated.contains(by)).is_some();
        cell.why.take_if(|why| is_void && why.ends_with("which is violated"));
    }
}

/// Returns the results for the first likely beginning that explains as much as earlier writes
/// would. They do not blame the first reads.
fn with_likely_initial(history: &History, check: &dyn Fn(&History) -> Results) -> Option<Results> {
    let (earlier, likely) = checking::likely_beginnings(history, false)?;
    let certain = check(&earlier);
    let violated = models(&certain.0, Valid::False);
    let outline = |(cells, anomalies): &Results| -> Vec<_> {
        let kind = |model: &Model| anomalies.get(model).map(|it| it.kind.clone());
        let cells = cells.iter().filter(|(model, _)| violated.contains(*model));
        cells.map(|(model, cell)| (cell.valid, cell.violations, kind(model))).collect()
    };
    let certain = outline(&certain);
    let explains = |(cells, found): &Results| {
        violated.iter().all(|model| cells.get(model).is_some_and(|it| it.valid == Valid::False))
            && checking::explains_reads(history, found.values().map(|it| &it.kind))
    };
    let results = |it| with_likely_initial(it, check).unwrap_or_else(|| check(it));
    let mut candidates = likely.iter().map(|(assumed, _)| results(assumed));
    candidates.find(|it| outline(it) == certain || explains(it))
}

fn undecide(cells: &mut BTreeMap<Model, Cell>, models: Vec<Model>, why: String) {
    let cell = Cell::new(Valid::Unknown, Some(why));
    cells.extend(models.into_iter().map(|model| (model, cell.clone())));
}

/// Returns results in which all models that apply are undecided.
fn undecided(family: Option<Family>, why: &str) -> Results {
    let models = family.map_or_else(|| vec![Model::Linearizable], |it| it.models().collect());
    let mut results = Results::default();
    undecide(&mut results.0, models, why.to_owned());
    results
}

/// Returns the family of models that applies to a history. There is none for other objects, which
/// are checked for linearizability (and lists for causal consistency), and for operations that only
/// their workload's checker supports.
fn family(history: &History) -> Option<Family> {
    let object = linearizable::guess(history).first().copied();
    let is_other = object == Some(ModelKind::MultiRegister) || is_log(history);
    if Table::others(history) < history.operations().len() && !is_other {
        return Some(Family::Transactions);
    }
    (object == Some(ModelKind::Register) || history.operations().is_empty())
        .then_some(Family::Registers)
}

fn registers(history: &History, options: &linearizable::Options<'_>) -> Results {
    let (guarantees, models): (Vec<Model>, Vec<Model>) =
        Family::Registers.models().partition(|model| model.decided_by() == DecidedBy::Guarantees);
    let (mut cells, mut anomalies) = decide(history, &models, options);
    // The checker of the session guarantees runs only if these results do not imply them.
    let result = |(model, cell): (&Model, &Cell)| (*model, cell.valid);
    let decided: Vec<(Model, Valid)> = cells.iter().map(result).collect();
    let report = LazyCell::new(|| session::check(history, options));
    for model in &guarantees {
        let known = deduce(*model, decided.iter().copied(), Model::implies);
        let cell = if let Some((valid, by)) = known {
            Cell { implied_by: Some(by), ..Cell::new(valid, None) }
        } else {
            let name = model.name();
            let valid = report.models.get(name).copied().unwrap_or(Valid::Unknown);
            let own: Vec<&Anomaly> =
                report.anomalies.iter().filter(|anomaly| anomaly.kind == name).collect();
            let why = match (valid, own.first()) {
                (Valid::True, _) => None,
                (Valid::False, Some(first)) => Some(first.explanation.clone()),
                _ => report.figures.unclear.clone().or_else(|| report.why.clone()),
            };
            anomalies.extend(own.first().map(|first| (*model, (*first).clone())));
            let keys = report.figures.violating_keys.get(model).copied();
            let violations = keys.unwrap_or(0) as u64;
            Cell { violations, unit: "key", ..Cell::new(valid, why) }
        };
        cells.insert(*model, cell);
    }
    (cells, anomalies)
}

fn object(history: &History, kinds: &[ModelKind], options: &linearizable::Options<'_>) -> Results {
    let report = linearizable::check_each(history, kinds, options);
    let (model, unit) = (Model::Linearizable, consistency::unit(Model::Linearizable));
    let violations = report.anomalies.len() as u64;
    let cell = Cell { valid: report.valid, violations, unit, why: report.why, implied_by: None };
    let weaker = consistency::is_lists(history).then(|| decide(history, &[Model::Causal], options));
    let (mut cells, mut anomalies) = weaker.unwrap_or_default();
    cells.insert(model, cell);
    anomalies.extend(report.anomalies.into_iter().take(1).map(|anomaly| (model, anomaly)));
    (cells, anomalies)
}

fn decide(history: &History, models: &[Model], options: &linearizable::Options<'_>) -> Results {
    let (mut cells, mut anomalies) = Results::default();
    for result in ConsistencyChecker::new(history, *options).all(models) {
        let ModelResult { model, valid, why, violations, anomaly, implied_by } = result;
        let unit = consistency::unit(model);
        cells.insert(model, Cell { valid, violations, unit, why, implied_by });
        anomalies.extend(anomaly.map(|anomaly| (model, anomaly)));
    }
    (cells, anomalies)
}

fn models(cells: &BTreeMap<Model, Cell>, valid: Valid) -> Vec<Model> {
    let wanted = cells.iter().filter(|(_, cell)| cell.valid == valid);
    wanted.map(|(model, _)| *model).collect()
}

/// Returns the evidence for each of these violated models.
fn evidence(models: &[Model], all: &BTreeMap<Model, Anomaly>, history: &History) -> Vec<Evidence> {
    let spelling = LazyCell::new(|| checking::spelling::number_as_text(history));
    let ties = LazyCell::new(|| history.note_on_ties());
    let shown = models.iter().filter_map(|model| {
        let mut anomaly = all.get(model)?.clone();
        let ties = ties.as_ref().filter(|_| !doubts::is_unaffected(*model, doubts::TIES));
        if let Some(note) = spelling.as_ref().or(ties) {
            let text = anomaly.explanation.trim_end_matches('.');
            anomaly.explanation = format!("{text}. Note that {note}.");
        }
        let operations = summary::operation_lines(history, &anomaly);
        Some(Evidence { model: *model, anomaly, operations })
    });
    shown.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_checkers::format::{self, Format};

    #[test]
    fn no_model_is_decided_after_the_deadline() {
        let text = b"0 :invoke :write 1\n0 :ok :write 1\n1 :invoke :read nil\n1 :ok :read 1\n";
        let read = format::read(&text[..], "test", Format::JepsenLog, format::Options::default());
        let history = read.unwrap().history;
        let check = |deadline| {
            let column = Column::within(String::new(), String::new(), history.clone(), deadline);
            column.cells.values().map(|cell| cell.valid).collect::<Vec<_>>()
        };
        let models = Family::Registers.models().count();
        assert_eq!(check(Deadline::after(Duration::MAX)), vec![Valid::True; models]);
        let (passed, (_open, never)) =
            (Deadline::after(Duration::ZERO), std::sync::mpsc::channel::<()>());
        passed.run(move || never.recv());
        assert_eq!(check(passed), vec![Valid::Unknown; models]);
    }
}
