//! Checks transactions against all isolation models.
//!
//! Anomalies rule models out. The values of lists reveal the order of versions, so a model
//! without an anomaly is satisfied. Registers reveal less, so their models need a search for an
//! order of the transactions.

use super::cell::{Cell, Results};
use crate::checking::doubts::violates;
use quorate_checkers::history::History;
use quorate_checkers::models::{Boundary, Family, Model, deduce};
use quorate_checkers::transactions::{self, IfOrderUnknown, Options, Workload};
use quorate_checkers::verdict::{Anomaly, CheckerReport, Valid};

/// Returns the cells for a history of transactions.
pub(super) fn check(history: &History, stop: &(dyn Fn() -> bool + Sync)) -> Results {
    let options = Options { if_order_unknown: IfOrderUnknown::Search, ..Options::default() };
    let report = transactions::check_until(history, &options, stop);
    let has_rows = Workload::guess(history) == Ok(Workload::ClosedPredicate);
    let valid = |model: Model| report.models.get(model.name()).copied().unwrap_or(Valid::Unknown);
    // The results at the boundary explain all others: those of the weakest violated models and of
    // the strongest satisfied ones.
    let boundary = Boundary::of(Family::Transactions, |model| valid(model) == Valid::False);
    let strongest = Boundary::of(Family::Transactions, |model| valid(model) != Valid::True);
    let violated = boundary.weakest_violated.iter().map(|model| (*model, Valid::False));
    let satisfied = strongest.strongest.iter().map(|model| (*model, Valid::True));
    let decided: Vec<(Model, Valid)> = violated.chain(satisfied).collect();
    let implies = if has_rows { Model::implies } else { Model::implies_by_key };
    let cells = Family::Transactions.models().map(|model| {
        let by = deduce(model, decided.iter().copied(), implies);
        let by = by.map(|(_, by)| by).filter(|by| *by != model);
        (model, cell(&report, model, valid(model), by))
    });
    let evidence = |model: Model| Some((model, smallest(&report, model)?));
    // If the weakest violations are doubted later, stronger models need their own evidence.
    let violated = Family::Transactions.models().filter(|model| valid(*model) == Valid::False);
    (cells.collect(), violated.filter_map(evidence).collect())
}

/// Returns the anomaly with the fewest operations, which is the easiest to understand.
fn smallest(report: &CheckerReport, model: Model) -> Option<Anomaly> {
    let own = report.anomalies.iter().filter(|anomaly| violates(&anomaly.kind, model));
    // A transaction that misses its own write also violates models that allow the other cases.
    let internal = || report.anomalies.iter().find(|anomaly| anomaly.kind == "internal");
    own.min_by_key(|anomaly| anomaly.ops.len()).or_else(internal).cloned()
}

fn cell(report: &CheckerReport, model: Model, valid: Valid, by: Option<Model>) -> Cell {
    let found = report.figures.found.iter().filter(|(kind, _)| violates(kind, model));
    let (kinds, counts): (Vec<&str>, Vec<u64>) = found.map(|(kind, n)| (*kind, *n)).unzip();
    let why = match valid {
        Valid::True => None,
        Valid::Unknown if report.figures.doubted.contains_key(&model) => {
            return Cell::new(valid, report.figures.doubted.get(&model).cloned());
        }
        // The reason of an invalid report is the violation of another model.
        Valid::Unknown => match &report.why {
            Some(why) if report.valid != Valid::False => Some(why.clone()),
            _ => Some(format!("no anomaly rules out {model}, but it is not known to be satisfied")),
        },
        Valid::False if kinds.is_empty() => smallest(report, model).map(|a| a.explanation),
        Valid::False => Some(format!("it forbids {}", kinds.join(", "))),
    };
    let violations = counts.iter().sum();
    let implied_by = by.filter(|_| violations == 0);
    Cell { violations, unit: "anomaly", implied_by, ..Cell::new(valid, why) }
}
