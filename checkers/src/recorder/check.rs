//! Selects the checker for a record.

use crate::history::{EventType, History, OpView};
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

/// Returns the histories in which some results mean refusals, each with such an operation.
fn with_refusals(history: &History) -> Vec<(History, OpView<'_>)> {
    let open = |it: &History| Some(it.with_nulls_open()?.0);
    let refused = history.with_refused_adds().into_iter();
    let refused = refused.map(|(it, op)| (open(&it).unwrap_or(it), op));
    history.with_nulls_open().into_iter().chain(refused).collect()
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
    match expected {
        ExpectedModel::None(why) => CheckerReport::unknown(format!("{why}.")),
        ExpectedModel::Objects(kinds) => {
            let check = |it: &History| linearizable::check_each(it, kinds, &Options::default());
            let report = check(history);
            if report.valid == Valid::False
                && let Some((_, op)) =
                    with_refusals(history).iter().find(|it| check(&it.0).valid != Valid::False)
            {
                let (result, f) = (op.output().unwrap_or_default(), op.f());
                let why = format!("If {result} from `{f}` is a refusal, use `fail`.");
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
