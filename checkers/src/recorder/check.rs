//! Selects the checker for a record.

use crate::ambiguity::{CLEARS, change_of_other_keys, other_results, unchecked_change, unclear};
use crate::history::{EventType, History};
use crate::linearizable::{self, ModelKind, Options, guess};
use crate::models::{Family, Model};
use crate::transactions::{self, IfOrderUnknown, is_transactional};
use crate::verdict::{CheckerReport, Valid};

/// The property that a record must have.
pub(super) enum ExpectedModel {
    /// Linearizability as each of these object types, because a record may fit several.
    Objects(Vec<ModelKind>),
    /// Transactions that satisfy this model.
    Isolation(Model),
    /// Unknown, for this reason.
    None(String),
}

impl ExpectedModel {
    /// Guesses the property from the operations.
    pub(super) fn guess(history: &History) -> ExpectedModel {
        if is_transactional(history) {
            return ExpectedModel::Isolation(Model::StrictSerializable);
        }
        let objects = guess(history);
        if objects.is_empty() {
            let names = Vec::from_iter(history.names());
            return ExpectedModel::None(format!(
                "no known object supports all of these operations: {}",
                names.join(", ")
            ));
        }
        ExpectedModel::Objects(objects)
    }

    /// Finds the property by the name of an object type or a model.
    pub(super) fn named(name: &str) -> ExpectedModel {
        match (ModelKind::find(name), Family::Transactions.find(name)) {
            (Some(object), _) => ExpectedModel::Objects(vec![object]),
            (_, Some(model)) => ExpectedModel::Isolation(model),
            (None, None) => ExpectedModel::None(format!(
                "unknown model `{name}`. Available: {}, and the isolation levels",
                ModelKind::names()
            )),
        }
    }
}

/// Returns why the verdict of a report proves nothing.
fn doubt(history: &History, report: &CheckerReport, expected: &ExpectedModel) -> Option<String> {
    if report.valid != Valid::False {
        return unchecked_change(history).filter(|_| report.valid == Valid::True);
    }
    let may_hold = |it: &History| check_literally(it, expected).valid != Valid::False;
    if let ExpectedModel::Isolation(model) = expected {
        let reading = history.without_open_clears().filter(|_| !model.implies(Model::Serializable));
        return reading.filter(may_hold).map(|_| CLEARS.into()).or_else(|| unclear(history, false));
    }
    let changes = report.anomalies.iter().map(change_of_other_keys(history));
    let results = || Some(other_results(history).into_iter().find(|it| may_hold(&it.0))?.1);
    changes.reduce(Option::and).flatten().or_else(|| unclear(history, false)).or_else(results)
}

/// Checks a record.
pub(super) fn check(history: &History, expected: &ExpectedModel) -> CheckerReport {
    if history.operations().is_empty() {
        return CheckerReport::unknown("Nothing was recorded.".into());
    }
    // Only a refused `cas` has an error, and that is an answer.
    if history.events().iter().all(|it| it.kind() != EventType::Ok && it.error().is_none()) {
        return CheckerReport::unknown("No operation succeeded.".into());
    }
    let report = check_literally(history, expected);
    doubt(history, &report, expected).map_or(report, CheckerReport::unknown)
}

/// Checks a record without asking whether its operations may mean something else.
fn check_literally(history: &History, expected: &ExpectedModel) -> CheckerReport {
    match expected {
        ExpectedModel::None(why) => CheckerReport::unknown(format!("{why}.")),
        ExpectedModel::Objects(kinds) => {
            linearizable::check_each(history, kinds, &Options::default())
        }
        ExpectedModel::Isolation(model) => {
            let options = transactions::Options {
                models: vec![*model],
                if_order_unknown: IfOrderUnknown::Search,
                ..Default::default()
            };
            transactions::check(history, &options)
        }
    }
}
