//! Chooses the claims for `quorate check`.
//!
//! They come from the first of these sources that applies: the workload that the user names, the
//! models and anomalies that the user names, the plan of the run, and the operations themselves.

use super::claims::{claims_at, has_levels, promised, transactions_of, with_run};
use super::guess::{
    expect_transactions, for_objects, guess, guess_objects, guess_transactions, operation_names,
    own_checker,
};
use super::model_options::OTHER_NAME;
use super::{ModelOptions, Request, models};
use crate::plan::Plan;
use crate::usage::{usage_error, usage_error_from};
use anyhow::{Result, ensure};
use quorate_checkers::ambiguity::accesses;
use quorate_checkers::checker::{CAUSAL_REVERSE, Claims, SNAPSHOTS, TIMESTAMPS};
use quorate_checkers::consistency;
use quorate_checkers::history::{History, OpView};
use quorate_checkers::linearizable::{self, ModelKind};
use quorate_checkers::models::{DecidedBy, Family, Model};
use quorate_checkers::transactions::{
    IfOrderUnknown, Options, Workload, is_transactional, isolation,
};
use quorate_targets::names::UnknownName;
use quorate_workloads::registry::{self, Entry};
use quorate_workloads::workload::Check;
use std::collections::BTreeSet;

impl Request {
    /// Chooses the checks from the user's options, else from the plan, else from the operations.
    pub fn choose(
        history: &History,
        plan: Option<&Plan>,
        workload: Option<&str>,
        requested: &ModelOptions,
    ) -> Result<Request> {
        if let Some(unknown) = requested.models.iter().find(|name| !is_model(name)) {
            return Err(unknown_model(unknown));
        }
        // The name of the run's own workload adds nothing to its plan.
        let own = plan.map(|plan| plan.workload.as_str()).filter(|_| !requested.names_anything());
        let workload = workload.filter(|name| Some(*name) != own);
        let mut request = match (workload, plan) {
            (Some(name), _) => for_workload(history, plan, name, requested)?.into(),
            (None, Some(plan)) if !requested.names_anything() => Request::of_plan(plan)?,
            (None, _) if history.operations().is_empty() => for_empty_history(requested).into(),
            (None, _) if requested.names_anything() => for_models(history, plan, requested)?,
            (None, _) => guess(history, requested)?,
        };
        // Transactions can be called `read` and `write` too, as in `long-fork`.
        let has_steps = |op: OpView<'_>| {
            let mut steps = accesses(&op, op.output().unwrap_or(op.input()));
            op.verb() == "read" && op.input().as_list().is_some()
                || matches!(op.verb(), "read" | "write")
                    && steps.any(|it| matches!(it, ("r" | "read", Some(_), _)))
        };
        let is_single = |it: &ModelKind| *it != ModelKind::MultiRegister;
        if request.claims.objects.iter().any(is_single) && is_transactional(history) {
            let why = "these reads are transactions; use a model such as --model serializable";
            ensure!(!history.ops().any(has_steps), usage_error(why));
        }
        // The user's rules for versions add to those that the promise of a run implies.
        if let Some(options) = &mut request.claims.transactions {
            options.keys.sequential |= requested.sequential_keys;
            options.keys.linearizable |= requested.linearizable_keys;
            options.keys.reads_before_writes |= requested.wfr_keys;
            options.transaction_order.clone_from(&requested.transaction_order);
            if plan.is_some() && requested.has_rules() {
                options.if_order_unknown = IfOrderUnknown::Search;
            }
            if requested.names_anything() && has_snapshots(options) {
                request.claims.guarantees.push(&TIMESTAMPS);
            }
        }
        request.starts_empty &= plan.is_some() && super::doubts::is_intact_run(history);
        if let Some(plan) = plan {
            request.claims = with_run(request.claims, plan);
        }
        Ok(request)
    }
}

/// Checks whether the options ask for snapshots of registers, which timestamps can contradict.
fn has_snapshots(options: &Options) -> bool {
    options.workload == Some(Workload::Register)
        && options.models.iter().any(|model| SNAPSHOTS.contains(model))
}

/// Returns the claims of the workload, or type of object, with this name.
fn for_workload(
    history: &History,
    plan: Option<&Plan>,
    name: &str,
    requested: &ModelOptions,
) -> Result<Claims> {
    let is_empty = history.operations().is_empty();
    let has_models = requested.names_anything() && !is_empty;
    let entry = match (registry::find(name), ModelKind::find(name)) {
        (Err(_), Some(_)) if has_models => return Err(unfit_models(name, &[])),
        (Err(_), Some(object)) => return Ok(for_objects(vec![object])),
        (entry, _) => entry.map_err(usage_error_from)?,
    };
    ensure!(!has_models || takes(entry, requested), unfit_models(name, entry.checks));
    let has_transactions = transactions_of(entry).is_some() && !is_empty;
    if has_transactions {
        expect_transactions(history)?;
        let is_unknown = requested.models_of(Family::Transactions).is_none();
        let is_for_registers = is_unknown && for_registers(history, requested).is_some();
        ensure!(!is_for_registers, usage_error("to check these models, remove --workload"));
    }
    let planned = plan.filter(|_| !requested.names_anything());
    if let Some(claims) = planned.and_then(|plan| promised(plan, entry).ok()) {
        return Ok(claims);
    }
    let mut claims = claims_at(entry, &requested.options(IfOrderUnknown::Search)?);
    // Jepsen's rule for causal reverse allows stale reads.
    claims.has_stale_reads |=
        !requested.names_anything() && claims.guarantees.contains(&&CAUSAL_REVERSE);
    if has_transactions {
        // The search decides the models completely.
        claims.guarantees.clear();
    }
    Ok(claims)
}

/// Returns the error for models or anomalies that a workload with these checks does not take.
fn unfit_models(name: &str, checks: &[Check]) -> anyhow::Error {
    usage_error(match checks {
        [Check::At(levels, _), ..] => format!(
            "--workload {name} takes no --anomaly, and only models of transactions that imply {}, \
             such as strict-serializable; {OTHER_NAME}",
            levels.iter().map(|level| level.name()).collect::<Vec<_>>().join(" or ")
        ),
        _ => format!(
            "--workload {name} has a fixed check; remove either --workload, or --model and \
             --anomaly"
        ),
    })
}

/// Checks whether the checks of a workload depend on the named models and anomalies.
fn takes(entry: &Entry, requested: &ModelOptions) -> bool {
    // A workload with a single invariant must not pass only because the models allow anything.
    let applies = |options: Options| {
        let checkers = |options| claims_at(entry, options).guarantees;
        options.anomalies.is_empty() && checkers(&options) == checkers(&Options::default())
    };
    transactions_of(entry).is_some()
        || has_levels(entry) && requested.options(IfOrderUnknown::Pass).is_ok_and(applies)
}

/// Chooses the checks by the models and anomalies that the user named.
fn for_models(history: &History, plan: Option<&Plan>, requested: &ModelOptions) -> Result<Request> {
    let own = plan.and_then(|plan| registry::find(&plan.workload).ok());
    let levels = requested.models_of(Family::Transactions);
    let is_of_transactions = levels.is_some() || !requested.anomalies.is_empty();
    let entry = own.filter(|entry| is_of_transactions && takes(entry, requested));
    // Names such as `read-committed` have a second, stricter meaning with sessions. In a run, they
    // mean the same as in the promise of its target.
    let levels = levels.filter(|_| entry.is_some());
    if requested.is_models_alone()
        && let Some(request) = for_registers(history, requested)
        && levels.is_none_or(|levels| levels == request.claims.isolation)
    {
        return Ok(request);
    }
    // The user wants a decision even if the rules leave the version order open.
    let options = || requested.options(IfOrderUnknown::Search);
    if let Some(entry) = entry {
        return Ok(claims_at(entry, &options()?).into());
    }
    if is_of_transactions {
        if let Some(own) = own.filter(|own| has_levels(own)) {
            return Err(unfit_models(own.name, own.checks));
        }
        return guess_transactions(history, options()?);
    }
    if let Some(isolation) = requested.isolation_levels()
        && isolation::is_lists(history, &isolation)
        && is_transactional(history)
    {
        // The rules for keys need a model of dependencies, so they get one that `causal` implies.
        let models = vec![Model::ReadUncommitted];
        let if_order_unknown = IfOrderUnknown::Search;
        let options = Options { models, if_order_unknown, ..Options::default() };
        let transactions = guess_transactions(history, options)?.claims.transactions;
        return Ok(Claims { isolation, transactions, ..Claims::default() }.into());
    }
    if !requested.is_models_alone()
        && let Some(registers) = requested.models_of(Family::Registers)
        && let Some(model) = registers.iter().find(|model| **model != Model::Linearizable)
    {
        return Err(usage_error(format!(
            "--sequential-keys, --linearizable-keys, --wfr-keys and --transaction-order do not \
             apply to `{model}`; remove them"
        )));
    }
    if let Some(object) = named_object(history, &requested.models)? {
        // A set that is read as a whole is called a set, too.
        let has = |verbs: &[&str]| history.ops().any(|op| verbs.contains(&op.verb()));
        let is_read =
            object == ModelKind::Set && has(&["read"]) && !has(&["contains", "delete", "remove"]);
        let object = if is_read { ModelKind::GrowOnlySet } else { object };
        return Ok(for_objects(vec![object]).into());
    }
    let planned = plan.map(Request::of_plan).transpose()?.map(|request| request.claims.objects);
    match planned.filter(|objects| !objects.is_empty()) {
        Some(objects) => Ok(for_objects(objects).into()),
        None if is_transactional(history) && linearizable::guess(history).is_empty() => {
            Err(usage_error(OTHER_NAME))
        }
        None if own_checker(history) == Some(&CAUSAL_REVERSE) => Err(usage_error(
            "for reads of rows, use --workload causal-reverse --model strict-serializable",
        )),
        None => guess_objects(history),
    }
}

/// Returns the claims for a history without operations.
fn for_empty_history(requested: &ModelOptions) -> Claims {
    let is_object = |name: &String| is_linearizable(name) || ModelKind::find(name).is_some();
    if !requested.models.iter().all(is_object) || !requested.anomalies.is_empty() {
        return Claims::default();
    }
    let named = requested.models.iter().find_map(|name| ModelKind::find(name));
    for_objects(vec![named.unwrap_or(ModelKind::Register)])
}

/// Returns the checks for models of registers, if the history consists of registers and all the
/// named models have a checker for them. Linearizability alone is left to the checker that also
/// supports other objects.
fn for_registers(history: &History, requested: &ModelOptions) -> Option<Request> {
    if let Some(registers) = requested.models_of(Family::Registers)
        && registers.iter().any(|model| *model != Model::Linearizable)
        && (linearizable::guess(history).contains(&ModelKind::Register)
            || registers == [Model::Causal] && consistency::is_lists(history))
        && !is_transactional(history)
    {
        return Some(Claims { registers, ..Claims::default() }.into());
    }
    let isolation = requested.isolation_levels()?;
    // No other checker knows `causal`, so this one must say what is wrong with the transactions.
    let is_causal = isolation.contains(&Model::SessionCausal)
        && is_transactional(history)
        && matches!(Workload::guess(history), Ok(Workload::Register));
    let is_lists = isolation::is_lists(history, &isolation);
    if !(is_causal || is_lists || isolation::is_registers(history)) {
        return None;
    }
    let method = |model: &Model| match model.decided_by() {
        DecidedBy::Sources => "which transaction read from which",
        _ => "a search for a serial order",
    };
    let methods: BTreeSet<&str> = isolation.iter().map(method).collect();
    let objects = if is_lists { "lists" } else { "registers whose version order is unknown" };
    let source = format!("checked as {objects}, based on {}", crate::text::join(methods, " and "));
    let claims = Claims { isolation, ..Claims::default() };
    Some(Request { source: Some(source), ..claims.into() })
}

/// Returns the type of object among these models, or `None` if only linearizability is named. Two
/// types of object contradict each other, in any order.
fn named_object(history: &History, names: &[String]) -> Result<Option<ModelKind>> {
    let mut object: Option<ModelKind> = None;
    for name in names.iter().filter(|name| !is_linearizable(name)) {
        let Some(kind) = ModelKind::find(name) else {
            return Err(inapplicable(history, name, names));
        };
        if let Some(other) = object.filter(|other| *other != kind) {
            return Err(usage_error(format!(
                "--model names two object types, {other} and {kind}; choose one"
            )));
        }
        object = Some(kind);
    }
    Ok(object)
}

/// Returns the error for a model that is not a type of object and does not fit the history.
fn inapplicable(history: &History, name: &str, names: &[String]) -> anyhow::Error {
    let is_of_registers = Family::Registers.find(name).is_some();
    let of = if is_of_registers { "single operations on registers" } else { "transactions" };
    if let Some(other) = names.iter().find(|other| ModelKind::find(other).is_some()) {
        return usage_error(format!(
            "`{name}` is a model for {of}, but `{other}` is an object type; choose one of the two"
        ));
    }
    if !is_of_registers && names.iter().any(|other| is_linearizable(other)) {
        return usage_error(format!("`{name}` is a model for transactions, but {OTHER_NAME}"));
    }
    let is_causal = |name: &String| Family::Registers.find(name) == Some(Model::Causal);
    if names.len() > 1
        && names.iter().any(is_causal)
        && (is_transactional(history) || consistency::is_lists(history))
    {
        return usage_error(
            "this history cannot be checked for `causal` together with these models",
        );
    }
    if name == "causal" && is_transactional(history) {
        return usage_error(
            "`causal` cannot be checked for these transactions; try `causal-cerone`",
        );
    } else if name == "causal"
        && linearizable::guess(history) == [ModelKind::AppendList]
        && history.names().contains("write")
    {
        return usage_error("`causal` cannot be checked for lists that are written as a whole");
    }
    let other = if linearizable::has_rows(history) {
        "reads that return lists of rows".to_owned()
    } else {
        format!("other operations: {}", operation_names(history))
    };
    usage_error(format!("`{name}` is a model for {of}, but this history contains {other}"))
}

fn is_linearizable(name: &str) -> bool {
    Family::Registers.find(name) == Some(Model::Linearizable)
}

/// Checks whether any checker supports this model.
fn is_model(name: &str) -> bool {
    let families = [Family::Registers, Family::Transactions, Family::Sessions];
    families.iter().any(|family| family.find(name).is_some()) || ModelKind::find(name).is_some()
}

fn unknown_model(name: &str) -> anyhow::Error {
    if registry::find(name).is_ok() {
        return usage_error(format!("`{name}` is a workload, not a model; use --workload {name}"));
    }
    let names = models().into_iter().map(|(known, _)| known);
    let unknown = UnknownName::new("model", name, names);
    let hint = unknown.nearest().map_or(".".to_owned(), |it| format!("; did you mean `{it}`?"));
    usage_error(format!("unknown model `{name}`{hint} `quorate list models` shows all of them"))
}
