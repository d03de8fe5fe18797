//! Chooses the guarantees that a history is checked against.
//!
//! They come from the first of these sources that applies: the workload that the user names, the
//! models and anomalies that the user names, the plan of the run, and the operations themselves.

use super::{ModelOptions, Request, models};
use crate::plan::Plan;
use crate::usage::{usage_error, usage_error_from};
use anyhow::Result;
use quorate_checkers::checker::{
    BANK, CAUSAL_REVERSE, Checker, Claims, ECHO, ExpectedEvents, LOG, ORDERS, SET, TOTAL_QUEUE,
    UNIQUE_IDS, WATCH,
};
use quorate_checkers::history::History;
use quorate_checkers::invariants;
use quorate_checkers::linearizable::{self, ModelKind};
use quorate_checkers::models::{DecidedBy, Family, Model};
use quorate_checkers::orders;
use quorate_checkers::transactions::{self, IfOrderUnknown, Options, Table, Workload, isolation};
use quorate_targets::names::UnknownName;
use quorate_workloads::registry::{self, Entry};
use quorate_workloads::workload::Check;
use std::collections::BTreeSet;

impl Request {
    /// Returns the checks of the workload that the plan names.
    pub fn of_plan(plan: &Plan) -> Result<Request> {
        let entry = registry::find(&plan.workload).map_err(usage_error_from)?;
        let claims = match &plan.external {
            Some(external) => claims_for(entry, &external.promise)?,
            None => claims_of(entry, &ModelOptions::of_plan(plan))?,
        };
        let claims = with_run(claims, plan);
        Ok(Request { timeout: plan.limits.check, ..Request::from(claims) })
    }

    /// Chooses the checks from the user's options, else from the plan, else from the operations.
    pub fn choose(
        history: &History,
        plan: Option<&Plan>,
        workload: Option<&str>,
        requested: &ModelOptions,
    ) -> Result<Request> {
        // The name of the run's own workload adds nothing to its plan.
        let own = plan.map(|plan| plan.workload.as_str()).filter(|_| !requested.names_anything());
        let workload = workload.filter(|name| Some(*name) != own);
        let mut request = match (workload, plan) {
            (Some(name), _) => for_workload(history, plan, name, requested)?.into(),
            (None, _) if requested.names_anything() => for_models(history, plan, requested)?,
            (None, Some(plan)) => return Request::of_plan(plan),
            (None, None) => guess(history, requested)?,
        };
        match plan {
            Some(plan) => request.claims = with_run(request.claims, plan),
            None => request.starts_empty = false,
        }
        Ok(request)
    }
}

/// Adds the claims that follow from the plan of the run.
fn with_run(claims: Claims, plan: &Plan) -> Claims {
    let isolation = plan.target_options.get("isolation").map(String::as_str);
    Claims {
        // Maelstrom nodes that exchange no messages are not affected by partitions, and runs that
        // were shrunk may have no faults left.
        expected_events: Some(ExpectedEvents {
            faults: !plan.nemesis.is_empty()
                && plan.maelstrom.is_none()
                && (plan.script.is_none() || !plan.schedule.is_empty()),
        }),
        min_success_share: plan
            .maelstrom
            .as_ref()
            .map(|speakers| speakers.availability.unwrap_or(0.0)),
        orders: orders::Options { isolated: isolation == Some("semantic-lock") },
        clients: Some(plan.concurrency as u64),
        ..claims
    }
}

/// Returns the guarantees of a workload; `requested` chooses the models for its transactions. The
/// strictest one, which is the default, implies all others.
fn claims_of(entry: &Entry, requested: &ModelOptions) -> Result<Claims> {
    let options = requested.options(IfOrderUnknown::Pass)?;
    let is_promised = |least: &Model| {
        options.models.is_empty() || options.models.iter().any(|model| model.implies(*least))
    };
    let has_stale_reads = !is_promised(&Model::StrongSnapshotIsolation);
    let mut claims = Claims { has_stale_reads, ..Claims::default() };
    for check in entry.checks {
        match check {
            Check::Linearizable(object) => claims.objects.push(*object),
            Check::Transactions(workload) => {
                claims.transactions = Some(transactions_with(*workload, options.clone()));
            }
            Check::At(models, checker) if models.iter().any(is_promised) => {
                claims.guarantees.push(checker);
            }
            Check::At(..) => {}
            Check::By(checker) => claims.guarantees.push(checker),
        }
    }
    Ok(claims)
}

fn transactions_with(workload: Workload, options: Options) -> Options {
    Options { workload: Some(workload), ..options }
}

/// Returns the name of the guarantee that a workload is checked against by default.
pub fn default_guarantee(entry: &Entry) -> &'static str {
    match entry.checks.first() {
        Some(Check::Linearizable(_)) => Model::Linearizable.name(),
        Some(Check::Transactions(_)) => Model::StrictSerializable.name(),
        Some(Check::By(checker) | Check::At(_, checker)) => checker.name,
        None => "nothing",
    }
}

/// Returns the claims for a workload on a target that guarantees this model.
pub fn claims_for(entry: &Entry, model: &str) -> Result<Claims> {
    let claims = claims_of(entry, &ModelOptions::of_level(None))?;
    if model == default_guarantee(entry) {
        return Ok(claims);
    }
    if !claims.objects.is_empty() {
        let Some(weaker) = Family::Registers.find(model) else {
            let known = Family::Registers.models().map(Model::name);
            return Err(usage_error_from(UnknownName::new("model", model, known)));
        };
        return Ok(Claims { objects: Vec::new(), registers: vec![weaker], ..claims });
    }
    if entry.checks.iter().any(|check| matches!(check, Check::Transactions(_) | Check::At(..))) {
        return claims_of(entry, &ModelOptions::of_level(Some(model)));
    }
    let known = [default_guarantee(entry)];
    Err(usage_error_from(UnknownName::new("promise", model, known).owned_by(entry.name)))
}

fn transactions_of(entry: &Entry) -> Option<Workload> {
    entry.checks.iter().find_map(|check| match check {
        Check::Transactions(workload) => Some(*workload),
        _ => None,
    })
}

/// Returns the claims for another workload than that of the run, on the same target. If the target
/// promises nothing for this one, it is checked against the same model where that is possible.
fn promised(plan: &Plan, entry: &Entry) -> Option<Claims> {
    let target = plan.external.as_ref()?;
    let mut models = target.promises.get(entry.name).into_iter().chain([&target.promise]);
    models.find_map(|model| claims_for(entry, model).ok())
}

/// Returns the claims of the workload, or type of object, with this name.
fn for_workload(
    history: &History,
    plan: Option<&Plan>,
    name: &str,
    requested: &ModelOptions,
) -> Result<Claims> {
    let entry = registry::find(name);
    let workload = entry.as_ref().ok().and_then(|entry| transactions_of(entry));
    if workload.is_some() && !history.operations().is_empty() {
        expect_transactions(history)?;
    }
    if let (Some(plan), Ok(entry)) = (plan, &entry)
        && !requested.names_anything()
        && let Some(claims) = promised(plan, entry)
    {
        return Ok(claims);
    }
    if history.operations().is_empty() {
        // Any claim holds for an empty history.
    } else if let Some(workload) = workload {
        let planned = plan.map(ModelOptions::of_plan).filter(|_| !requested.names_anything());
        // The rules that order the versions of registers are known only for runs.
        let open = if plan.is_some() { IfOrderUnknown::Pass } else { IfOrderUnknown::Search };
        let options = planned.as_ref().unwrap_or(requested).options(open)?;
        return Ok(Claims {
            transactions: Some(transactions_with(workload, options)),
            ..Claims::default()
        });
    } else if requested.names_anything() {
        return Err(usage_error(format!(
            "--workload {name} has a fixed check; remove --model and --anomaly, or choose a \
                 workload with transactions"
        )));
    }
    match (entry, name.parse::<ModelKind>()) {
        (Err(_), Ok(object)) => Ok(for_objects(vec![object])),
        (entry, _) => claims_of(entry.map_err(usage_error_from)?, requested),
    }
}

fn for_objects(objects: Vec<ModelKind>) -> Claims {
    Claims { objects, ..Claims::default() }
}

/// Chooses the checks by the models and anomalies that the user named.
fn for_models(history: &History, plan: Option<&Plan>, requested: &ModelOptions) -> Result<Request> {
    if history.operations().is_empty() {
        return for_empty_history(requested).map(Request::from);
    }
    if requested.is_models_alone()
        && let Some(request) = for_registers(history, requested)
    {
        return Ok(request);
    }
    let entry = plan.and_then(|plan| registry::find(&plan.workload).ok());
    if let Some(entry) = entry.filter(|entry| transactions_of(entry).is_some()) {
        return claims_of(entry, requested).map(Request::from);
    }
    if !requested.anomalies.is_empty() || requested.models_of(Family::Transactions).is_some() {
        // The user wants a decision even if the rules leave the version order open.
        return guess_transactions(history, requested.options(IfOrderUnknown::Search)?);
    }
    if let Some(object) = named_object(history, &requested.models)? {
        // A set that is read as a whole is called a set, too.
        let is_read =
            object == ModelKind::Set && linearizable::guess(history) == [ModelKind::GrowOnlySet];
        let object = if is_read { ModelKind::GrowOnlySet } else { object };
        return Ok(for_objects(vec![object]).into());
    }
    let request = match plan {
        Some(plan) => Request::of_plan(plan)?,
        None => guess_single(history)?,
    };
    Ok(Request { claims: for_objects(request.claims.objects), ..request })
}

/// Returns the claims for a history without operations. Unknown names are errors here too.
fn for_empty_history(requested: &ModelOptions) -> Result<Claims> {
    if let Some(unknown) = requested.models.iter().find(|name| !is_model(name)) {
        return Err(unknown_model(unknown));
    }
    let object = |name: &String| name.parse::<ModelKind>().ok();
    let is_object = |name: &String| is_linearizable(name) || object(name).is_some();
    if !requested.models.iter().all(is_object) || !requested.anomalies.is_empty() {
        return Ok(Claims::default());
    }
    let named = requested.models.iter().find_map(object);
    Ok(for_objects(vec![named.unwrap_or(ModelKind::Register)]))
}

/// Returns the checks for models of registers, if the history consists of registers and all the
/// named models have a checker for them. Linearizability alone is left to the checker that also
/// supports other objects.
fn for_registers(history: &History, requested: &ModelOptions) -> Option<Request> {
    if let Some(registers) = requested.models_of(Family::Registers)
        && registers.iter().any(|model| *model != Model::Linearizable)
        && linearizable::guess(history).contains(&ModelKind::Register)
    {
        return Some(Claims { registers, ..Claims::default() }.into());
    }
    let models = requested.models.iter().map(|name| isolation::find(name));
    let isolation: Vec<Model> = models.collect::<Option<_>>()?;
    if !isolation::is_lists(history, &isolation) && !isolation::is_registers(history) {
        return None;
    }
    let method = |model: &Model| match model.decided_by() {
        DecidedBy::Sources => "which transaction read from which",
        _ => "a search for a serial order",
    };
    let methods: BTreeSet<&str> = isolation.iter().map(method).collect();
    let methods: Vec<&str> = methods.into_iter().collect();
    let source = format!(
        "checked as registers whose version order is unknown, based on {}",
        methods.join(" and ")
    );
    let claims = Claims { isolation, ..Claims::default() };
    Some(Request { source: Some(source), ..claims.into() })
}

/// Guesses the checks from the operations.
///
/// It does not claim that each kind of operation succeeded at least once: that only makes sense
/// for Quorate's own runs.
fn guess(history: &History, requested: &ModelOptions) -> Result<Request> {
    if history.operations().is_empty() {
        return for_empty_history(requested).map(Request::from);
    }
    if own_checker(history).is_some() {
        return guess_single(history);
    }
    let is_transaction = history.ops().next().is_some_and(|op| op.f().as_str() == "txn");
    if !is_transaction || !isolation::is_registers(history) {
        return if transactions::is_transactional(history) {
            guess_transactions(history, requested.options(IfOrderUnknown::Search)?)
        } else {
            guess_single(history)
        };
    }
    // The strongest model that can be checked without real time.
    if !history.has_real_time() {
        let model = Model::StrongSessionSerializable;
        let claims = Claims { isolation: vec![model], ..Claims::default() };
        let source =
            format!("checked as transactions over registers against {model} (choose with --model)");
        return Ok(Request { source: Some(source), ..claims.into() });
    }
    let mut request = guess_transactions(history, requested.options(IfOrderUnknown::Leave)?)?;
    request.claims.isolation = vec![Model::StrictSerializable];
    Ok(request)
}

/// Guesses the type of the transactions (lists, registers or rows) from their operations.
fn guess_transactions(history: &History, options: Options) -> Result<Request> {
    expect_transactions(history)?;
    let workload = Workload::guess(history).map_err(usage_error_from)?;
    let ignored = match Table::others(history) {
        0 => String::new(),
        others => format!("; ignored operations that are not transactions: {others}"),
    };
    let source = format!(
        "checked as transactions of the workload {workload} (guessed from the operations; choose \
         with --workload){ignored}"
    );
    let claims =
        Claims { transactions: Some(transactions_with(workload, options)), ..Claims::default() };
    Ok(Request { source: Some(source), ..claims.into() })
}

/// Operations that no consistency model covers: one that shows what the history is about, all that
/// may occur with it, and their checker.
static OWN_CHECKERS: [(&str, &[&str], &Checker); 7] = [
    ("broadcast", &["broadcast", "read"], &SET),
    ("drain", &["enqueue", "dequeue", "drain", "redrive"], &TOTAL_QUEUE),
    ("echo", &["echo"], &ECHO),
    ("generate", &["generate"], &UNIQUE_IDS),
    ("remove", &["add", "remove", "read"], &SET),
    ("transfer", &["open", "transfer", "read"], &BANK),
    ("watch", &["put", "watch"], &WATCH),
];

/// Returns the checker for operations that no consistency model covers, by their names.
fn own_checker(history: &History) -> Option<&'static Checker> {
    let names: BTreeSet<&str> = history.ops().map(|op| op.f().as_str()).collect();
    let fits = |(sign, known, _): &&(&str, &[&str], _)| {
        names.contains(sign) && names.iter().all(|name| known.contains(name))
    };
    if orders::fits(history) {
        Some(&ORDERS)
    } else if invariants::is_log(history) {
        Some(&LOG)
    } else if linearizable::has_rows(history) {
        Some(&CAUSAL_REVERSE)
    } else {
        OWN_CHECKERS.iter().find(fits).map(|(.., checker)| *checker)
    }
}

/// Guesses from the names of the operations whether these are orders, messages or objects.
fn guess_single(history: &History) -> Result<Request> {
    let (claims, names) = if let Some(checker) = own_checker(history) {
        (Claims { guarantees: vec![checker], ..Claims::default() }, checker.name.to_owned())
    } else {
        let objects = linearizable::guess(history);
        let names: Vec<&str> = objects.iter().map(|object| object.name()).collect();
        let names = names.join(" and as ");
        (for_objects(objects), names)
    };
    if names.is_empty() {
        return Err(usage_error(format!(
            "cannot infer the object type from the operations ({}); set it with --model \
             (`quorate list models`)",
            operation_names(history)
        )));
    }
    let source = format!("checked as {names} (guessed from the operations; choose with --model)");
    Ok(Request { source: Some(source), ..claims.into() })
}

/// Fails if none of the operations is a transaction.
fn expect_transactions(history: &History) -> Result<()> {
    if Table::others(history) < history.operations().len() {
        return Ok(());
    }
    let why = "the history contains no transactions (operations `txn`), so it cannot be checked \
               for isolation";
    Err(usage_error(why))
}

/// Returns the names of a history's operations for messages.
fn operation_names(history: &History) -> String {
    let names: BTreeSet<&str> = history.ops().map(|op| op.f().as_str()).collect();
    names.into_iter().collect::<Vec<_>>().join(", ")
}

/// Returns the type of object among these models, or `None` if only linearizability is named. Two
/// types of object contradict each other, in any order.
fn named_object(history: &History, names: &[String]) -> Result<Option<ModelKind>> {
    let mut object: Option<ModelKind> = None;
    for name in names.iter().filter(|name| !is_linearizable(name)) {
        let Ok(kind) = name.parse::<ModelKind>() else {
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
    if !is_model(name) {
        return unknown_model(name);
    }
    let is_of_registers = Family::Registers.find(name).is_some();
    let of = if is_of_registers { "single operations on registers" } else { "transactions" };
    if let Some(other) = names.iter().find(|other| other.parse::<ModelKind>().is_ok()) {
        return usage_error(format!(
            "`{name}` is a model for {of}, but `{other}` is an object type; choose one of the two"
        ));
    }
    usage_error(format!(
        "`{name}` is a model for {of}, but this history contains other operations: {}",
        operation_names(history)
    ))
}

fn is_linearizable(name: &str) -> bool {
    Family::Registers.find(name) == Some(Model::Linearizable)
}

/// Checks whether any checker supports this model.
fn is_model(name: &str) -> bool {
    let families = [Family::Registers, Family::Transactions, Family::Sessions];
    families.iter().any(|family| family.find(name).is_some()) || name.parse::<ModelKind>().is_ok()
}

fn unknown_model(name: &str) -> anyhow::Error {
    if registry::find(name).is_ok() {
        return usage_error(format!("`{name}` is a workload, not a model; use --workload {name}"));
    }
    let names = models().into_iter().map(|(known, _)| known);
    usage_error_from(UnknownName::new("model", name, names))
}
