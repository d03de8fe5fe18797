//! Selects the checker for a record.

use crate::history::History;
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

/// Checks a record.
pub(super) fn check(history: &History, expected: &ExpectedModel) -> CheckerReport {
    if history.operations().is_empty() {
        return CheckerReport::unknown("Nothing was recorded.".into());
    }
    match expected {
        ExpectedModel::None(why) => CheckerReport::unknown(format!("{why}.")),
        ExpectedModel::Objects(kinds) => {
            let check = |it: &History| linearizable::check_each(it, kinds, &Options::default());
            let report = check(history);
            if report.valid == Valid::False
                && let Some((open, op)) = history.with_nulls_open()
                && check(&open).valid != Valid::False
            {
                let why = format!("If `None` from `{}` is a refusal, use `fail`.", op.f());
                return CheckerReport::unknown(why);
            }
            report
        }
        ExpectedModel::Isolation(model) => {
            let models = vec![*model];
            let options = transactions::Options {
                models,
                if_order_unknown: IfOrderUnknown::Search,
                ..Default::default()
            };
            transactions::check(history, &options)
        }
    }
}
