//! Decides which of the models a history satisfies, with evidence for each.
//!
//! The checks use what one model implies for others. A linearizable history satisfies all of
//! them, and one that violates a weak model violates the stronger ones. So the long search for a
//! sequential order starts only if no violation of a weaker model was found before.

use super::operations::{Operations, rewrite};
use super::past::CausalPasts;
use super::view::View;
use super::views::Views;
use super::{
    CheckResult, UnexplainedViolation, anomaly, causal, explain, lists, reduce, sequential,
};
use crate::history::History;
use crate::linearizable::{self, ModelKind, Options};
use crate::models::{self, Model};
use crate::transactions::registers::{Node, ReadsFrom};
use crate::transactions::sources::{self, Criterion};
use crate::transactions::weak::Graph;
use crate::transactions::{Table, serial};
use crate::verdict::{Anomaly, Valid};
use std::sync::OnceLock;

/// The result for one model.
#[derive(Clone, Debug, PartialEq)]
pub struct ModelResult {
    /// The model.
    pub model: Model,
    /// Whether the history satisfies it.
    pub valid: Valid,
    /// The reason, in one sentence; always present unless `valid` is true.
    pub why: Option<String>,
    /// The number of violations found, in the unit of the model; 0 if the result follows from
    /// another model's, or if they were not counted.
    pub violations: u64,
    /// The smallest evidence found.
    pub anomaly: Option<Anomaly>,
    /// The model whose result implies this one.
    pub implied_by: Option<Model>,
}

/// A history, prepared for the checks.
pub struct ConsistencyChecker<'h, 'o> {
    history: &'h History,
    /// A register, or a list.
    object: ModelKind,
    operations: Result<Operations, String>,
    options: Options<'o>,
    is_sequential: OnceLock<bool>,
}

/// The limit on steps of a search that the caller did not request.
const STEPS_FEW: u64 = 100_000;

/// The order of the checks: cheap ones first, and each before those that its result can decide.
const ORDER: [Model; 6] = [
    Model::Linearizable,
    Model::Causal,
    Model::CausalMemory,
    Model::Pram,
    Model::CausalConvergence,
    Model::Sequential,
];

impl<'h, 'o> ConsistencyChecker<'h, 'o> {
    /// Prepares a history. Takes linear time.
    pub fn new(history: &'h History, options: Options<'o>) -> ConsistencyChecker<'h, 'o> {
        let (object, operations) = if lists::is_lists(history) {
            (ModelKind::AppendList, Err("it is not checked for lists".to_owned()))
        } else {
            (ModelKind::Register, Operations::of(history))
        };
        ConsistencyChecker { history, object, operations, options, is_sequential: OnceLock::new() }
    }

    /// Checks these models, and returns the results in the same order.
    pub fn all(&self, models: &[Model]) -> Vec<ModelResult> {
        let registers = self.operations.as_ref().map(|ops| ReadsFrom::new(&ops.table));
        let mut results: Vec<ModelResult> = Vec::new();
        // Linearizability implies all weaker models, and is easier to decide, because real time
        // leaves few orders. The weaker ones need a long search if it is unclear which write some
        // reads saw, and much time if there are many crashed clients.
        if !models.contains(&Model::Linearizable) {
            results.push(self.linearizable(&self.options.brief(STEPS_FEW, self.history)));
        }
        // A search must not use up the time before the models that need none were checked.
        for searches in [false, true] {
            for model in ORDER.into_iter().filter(|model| models.contains(model)) {
                if results.iter().any(|result| result.model == model) {
                    continue;
                }
                let result = implied(model, &results).or_else(|| match &registers {
                    _ if model == Model::Linearizable => Some(self.linearizable(&self.options)),
                    _ if (self.object, model) == (ModelKind::AppendList, Model::Causal) => {
                        Some(match lists::causal(self.history, &self.options) {
                            Err(why) => undecided(model, &why),
                            Ok(None) => holds(model),
                            Ok(Some(anomaly)) => violated(model, 0, anomaly),
                        })
                    }
                    Err(why) => Some(undecided(model, why)),
                    Ok(registers) if searches => Some(self.search(registers, model)),
                    Ok(registers) => self.without_search(registers, model),
                });
                results.extend(result);
            }
        }
        // An undecided model may follow from one that was decided later.
        for at in 0..results.len() {
            if results[at].valid == Valid::Unknown
                && let Some(result) = implied(results[at].model, &results)
            {
                results[at] = result;
            }
        }
        let found =
            models.iter().filter_map(|model| results.iter().find(|result| result.model == *model));
        found.cloned().collect()
    }

    /// Returns the result for all weak models at once, if there is one: a sequentially consistent
    /// history satisfies them all, and a read of a value that nobody wrote violates them all.
    pub(crate) fn for_all_models(&self) -> Option<ModelResult> {
        let linearizable = self.linearizable(&self.options.brief(STEPS_FEW, self.history));
        if linearizable.valid == Valid::True {
            return Some(linearizable);
        }
        let registers = ReadsFrom::new(&self.operations.as_ref().ok()?.table);
        self.impossible(&registers, Model::Linearizable)
            .or_else(|| self.is_sequential(&registers).then(|| holds(Model::Sequential)))
    }

    /// Returns whether a short search shows that a history with repeated values is sequentially
    /// consistent.
    fn is_sequential(&self, registers: &ReadsFrom<'_>) -> bool {
        let options =
            serial::Options { steps: self.options.steps.min(STEPS_FEW), stop: self.options.stop };
        *self.is_sequential.get_or_init(|| {
            self.operations.as_ref().is_ok_and(|ops| !ops.has_omissions())
                && registers.ambiguous() > 0
                && serial::finds_order(registers, serial::Goal::SessionSerializable, &options)
        })
    }

    fn linearizable(&self, options: &Options<'_>) -> ModelResult {
        let report = linearizable::check(self.history, self.object, options);
        let (valid, why, violations) = (report.valid, report.why, report.anomalies.len() as u64);
        let anomaly = report.anomalies.into_iter().next();
        ModelResult { valid, why, violations, anomaly, ..holds(Model::Linearizable) }
    }

    /// Returns the result for a model, or `None` if that needs a search.
    fn without_search(&self, registers: &ReadsFrom<'_>, model: Model) -> Option<ModelResult> {
        let impossible = self.impossible(registers, model);
        if impossible.is_some() || model == Model::Sequential {
            return impossible;
        }
        match find(registers, model, &self.options) {
            Err(why) => Some(undecided(model, &why)),
            Ok(Some(broken)) => {
                Some(self.violation(model, broken.violations, explain(registers, model, &broken)))
            }
            Ok(None) => (registers.ambiguous() == 0).then(|| self.no_violation(model, None)),
        }
    }

    /// Searches for a sequential order, or for the writes that ambiguous reads saw.
    fn search(&self, registers: &ReadsFrom<'_>, model: Model) -> ModelResult {
        if model == Model::Sequential {
            return self.sequential(registers);
        } else if self.is_sequential(registers) {
            return ModelResult { implied_by: Some(Model::Sequential), ..holds(model) };
        }
        let options = Options { threads: 1, ..self.options };
        let criterion = Criterion {
            kind: &format!("not-{model}"),
            is_violated: &|part| Ok(find(part, model, &options)?.is_some()),
            explain: &|part| Some(explain(part, model, &find(part, model, &options).ok()??)),
        };
        let limits = serial::Options { steps: options.steps, stop: options.stop };
        let mut found = sources::search(registers, &criterion, &limits);
        match found.anomalies.pop() {
            Some(anomaly) => self.violation(model, 0, anomaly),
            None => self.no_violation(model, found.undecided),
        }
    }

    /// Returns the result for a violation of a weak model, unless an omitted write may explain it.
    fn violation(&self, model: Model, count: u64, anomaly: Anomaly) -> ModelResult {
        match rewrite(self.history, &anomaly.ops) {
            Some(why) => undecided(model, &why),
            None => violated(model, count, anomaly),
        }
    }

    /// Returns the result of a check that found no violation, but may have left something `open`.
    fn no_violation(&self, model: Model, open: Option<String>) -> ModelResult {
        let why = open.or_else(|| self.operations.as_ref().ok()?.omission());
        why.map_or(holds(model), |why| undecided(model, &why))
    }

    /// Returns a violation that no model allows.
    fn impossible(&self, registers: &ReadsFrom<'_>, model: Model) -> Option<ModelResult> {
        let contradiction = self.operations.as_ref().ok().and_then(|ops| ops.contradiction);
        let (violations, anomaly) = match (registers.flaws(false).next(), contradiction) {
            (Some(flaw), _) => (registers.flawed() as u64, flaw.clone()),
            (None, Some(position)) => {
                let op = self.history.op(position);
                let text = " failed, although it reports that it found the expected value.";
                let explanation = linearizable::describe::describe(&op) + text;
                let ops = linearizable::describe::events([op]);
                (1, anomaly("contradictory-cas", explanation, ops))
            }
            (None, None) => return None,
        };
        // These are reads, which is the unit of no other model.
        Some(violated(model, if model == Model::Causal { violations } else { 0 }, anomaly))
    }

    /// Checks sequential consistency. A violation of causal convergence also violates it, and is
    /// easier to explain.
    fn sequential(&self, registers: &ReadsFrom<'_>) -> ModelResult {
        if let Ok(Some(broken)) = find(registers, Model::CausalConvergence, &self.options)
            && let weaker = explain(registers, Model::CausalConvergence, &broken)
            && rewrite(self.history, &weaker.ops).is_none()
        {
            return violated(Model::Sequential, broken.violations, weaker);
        }
        let mut found = sequential::search(registers, &self.options, sequential::STEPS_MAX);
        if found.anomalies.is_empty() {
            return self.no_violation(Model::Sequential, found.undecided);
        }
        let violations = sequential::keys_broken(registers, &found.anomalies, &self.options);
        // The search has treated each operation as a transaction.
        let mut anomaly = found.anomalies.swap_remove(0);
        if rewrite(self.history, &anomaly.ops).is_some() {
            // Its name may be that of a weaker model, which the omitted write satisfies.
            anomaly.kind = "no-order".into();
        }
        anomaly.explanation =
            anomaly.explanation.replacen("transactions read", "operations did", 1);
        violated(Model::Sequential, violations, anomaly)
    }
}

/// Explains a violation by the smallest part of the history that shows it.
fn explain(registers: &ReadsFrom<'_>, model: Model, broken: &UnexplainedViolation) -> Anomaly {
    let breaks = |part: &Table| in_part(&ReadsFrom::new(part), model).is_some();
    let part = reduce::smallest(registers, &broken.causes, breaks);
    let part = part.as_ref().map(ReadsFrom::new);
    let small = part.as_ref().filter(|part| part.len() <= explain::OPERATIONS_MAX);
    let explanation =
        small.and_then(|part| explain::explain(part, model, in_part(part, model)?.session));
    let ops = match &part {
        Some(part) => part.events(1..part.len() as Node),
        None => registers.events(broken.causes.iter().copied()),
    };
    let explanation =
        explanation.unwrap_or_else(|| format!("No order of these operations satisfies {model}."));
    anomaly(&format!("not-{model}"), explanation, ops)
}

/// Derives the result for a model from the results so far.
fn implied(model: Model, results: &[ModelResult]) -> Option<ModelResult> {
    let decided = results.iter().map(|result| (result.model, result.valid));
    let (valid, by) = models::deduce(model, decided, Model::implies)?;
    let why = (valid == Valid::False).then(|| format!("{model} implies {by}, which is violated"));
    Some(ModelResult { why, implied_by: Some(by), valid, ..holds(model) })
}

/// Returns the unit in which the violations of a model are counted:
///
/// * linearizable: keys that are not linearizable;
/// * sequential: keys in separate parts of the history, none of which has an order on its own (as
///   many as are found within a budget, so at least those of one part);
/// * causal memory, PRAM: processes without a valid view;
/// * causal convergence: keys with two writes whose required order is part of a cycle;
/// * causal: reads of values that were overwritten in their causal past.
///
/// If the causal order itself has a cycle, some reads saw effects that they caused themselves. Then
/// these reads are counted, or their processes or keys, depending on the model.
pub fn unit(model: Model) -> &'static str {
    match model {
        Model::CausalMemory | Model::Pram => "client",
        Model::Causal => "read",
        _ => "key",
    }
}

fn holds(model: Model) -> ModelResult {
    let valid = Valid::True;
    ModelResult { model, valid, why: None, violations: 0, anomaly: None, implied_by: None }
}

fn undecided(model: Model, why: &str) -> ModelResult {
    let why = Some(format!("{model} is undecided: {why}."));
    ModelResult { valid: Valid::Unknown, why, ..holds(model) }
}

fn violated(model: Model, violations: u64, anomaly: Anomaly) -> ModelResult {
    let (why, anomaly) = (Some(anomaly.explanation.clone()), Some(anomaly));
    ModelResult { model, valid: Valid::False, why, violations, anomaly, implied_by: None }
}

/// Returns the violation of a model in a small part of a history.
fn in_part(part: &ReadsFrom<'_>, model: Model) -> Option<UnexplainedViolation> {
    let options = Options { threads: 1, ..Options::default() };
    if part.flawed() == 0 { find(part, model, &options).ok()? } else { None }
}

/// Returns a violation of one of the models weaker than sequential consistency.
fn find(registers: &ReadsFrom<'_>, model: Model, options: &Options<'_>) -> CheckResult {
    if model == Model::Pram {
        // Causal memory implies PRAM, and its views are found faster because more of the order is
        // known.
        if matches!(find(registers, Model::CausalMemory, options), Ok(None)) {
            return Ok(None);
        }
        return views(registers, &Views::new(registers, None), options);
    }
    let order = match Graph::new(registers, &[]).order() {
        Ok(order) => order,
        Err(cycle) => return Ok(Some(causal::circular(registers, cycle, model))),
    };
    match model {
        Model::Causal => causal::consistent(registers, &order, options),
        Model::CausalMemory => {
            let pasts = CausalPasts::new(registers, &order, options.bytes).ok_or_else(|| {
                format!(
                    "the causal past of {} operations of {} clients needs more than {} MiB",
                    registers.len() - 1,
                    registers.sessions() - 1,
                    options.bytes >> 20
                )
            })?;
            views(registers, &Views::new(registers, Some(pasts)), options)
        }
        _ => causal::convergent(registers, &order, options),
    }
}

/// Checks the views of all processes, several at a time.
fn views(registers: &ReadsFrom<'_>, views: &Views<'_, '_>, options: &Options<'_>) -> CheckResult {
    let stop = || options.is_stopped();
    let longest = (1..registers.sessions() as u32).map(|session| registers.session_nodes(session));
    let longest = longest.map(|nodes| nodes.len()).max().unwrap_or(0);
    if longest * registers.sessions() * size_of::<u32>() > options.bytes {
        let limit = options.bytes >> 20;
        return Err(format!("the view of a client needs more than {limit} MiB"));
    }
    let sessions = (1..registers.sessions() as u32).collect();
    let broken = linearizable::in_parallel(options, sessions, |session: u32, _| {
        if stop() { None } else { View::new(views, session).refute(&stop) }
    });
    let violations = broken.iter().filter(|broken| **broken == Some(true)).count() as u64;
    let Some(first) = broken.iter().position(|broken| *broken == Some(true)) else {
        let open = broken.iter().any(Option::is_none);
        return if open { Err("the check reached its time limit".into()) } else { Ok(None) };
    };
    let causes = View::new(views, first as u32 + 1).causes();
    Ok(Some(UnexplainedViolation { violations, causes, session: Some(first as u32 + 1) }))
}
