//! The command-line options that choose models, and their meaning for transactions.

use crate::usage::{usage_error, usage_error_from};
use anyhow::Result;
use quorate_checkers::linearizable::ModelKind;
use quorate_checkers::models::{Family, Model};
use quorate_checkers::transactions::{AnomalyKind, IfOrderUnknown, KeyRules, Options, isolation};
use quorate_targets::names::UnknownName;
use std::collections::BTreeSet;

pub(super) const OTHER_NAME: &str =
    "`linearizable` is for single operations; for transactions, it is called `strict-serializable`";

/// The models and anomalies to check, and the rules for the versions of registers.
#[derive(clap::Args, Clone, Debug, Default)]
pub struct ModelOptions {
    /// Consistency model or object type to check against (`quorate list models`); repeatable for
    /// transactions [default for transactions: strict-serializable]
    #[arg(id = "model", short, long = "model", value_name = "M")]
    pub models: Vec<String>,
    /// Transactions: check for this anomaly instead of a model, or for a group such as G1 or G2
    /// (repeatable)
    #[arg(id = "anomaly", long = "anomaly", value_name = "A")]
    pub anomalies: Vec<String>,
    /// Registers: assume that each session sees the versions of a key in order
    #[arg(long)]
    pub sequential_keys: bool,
    /// Registers and lists: assume that the versions of a key follow real time
    #[arg(long)]
    pub linearizable_keys: bool,
    /// Registers: assume that a transaction that reads a version and writes another wrote the later
    /// one
    #[arg(long)]
    pub wfr_keys: bool,
    /// Registers: order writes by this numeric field of the events that complete transactions
    #[arg(long, value_name = "FIELD")]
    pub transaction_order: Option<String>,
}

impl ModelOptions {
    /// Checks whether the options name models and nothing else.
    pub(super) fn is_models_alone(&self) -> bool {
        !self.models.is_empty() && self.anomalies.is_empty() && !self.has_rules()
    }

    /// Checks whether the options assume anything about the order of versions.
    pub(crate) fn has_rules(&self) -> bool {
        self.key_rules() != KeyRules::default() || self.transaction_order.is_some()
    }

    /// Checks whether the options name a model or an anomaly.
    pub(super) fn names_anything(&self) -> bool {
        !self.models.is_empty() || !self.anomalies.is_empty()
    }

    /// Returns the rules that order the versions of registers.
    pub(crate) fn key_rules(&self) -> KeyRules {
        KeyRules {
            sequential: self.sequential_keys,
            linearizable: self.linearizable_keys,
            reads_before_writes: self.wfr_keys,
        }
    }

    /// Returns the named models if all of them belong to this family.
    pub(super) fn models_of(&self, family: Family) -> Option<Vec<Model>> {
        let (all, mut seen) = (self.models.iter().map(|name| family.find(name)), BTreeSet::new());
        all.filter(|model| seen.insert(*model)).collect()
    }

    /// Returns the named models if all of them can be checked without the order of versions.
    pub(super) fn isolation_levels(&self) -> Option<Vec<Model>> {
        self.models.iter().map(|name| isolation::find(name)).collect()
    }

    /// Converts the options to those of the transaction checker. Fails on unknown names.
    pub(super) fn options(&self, open: IfOrderUnknown) -> Result<Options> {
        let kind = |name: &String| {
            AnomalyKind::from_name(name).ok_or_else(|| {
                let known = AnomalyKind::ALL.iter().map(|kind| kind.name());
                usage_error_from(UnknownName::new("anomaly", name, known))
            })
        };
        Ok(Options {
            anomalies: self.anomalies.iter().map(kind).collect::<Result<_>>()?,
            models: levels(&self.models)?,
            keys: self.key_rules(),
            transaction_order: self.transaction_order.clone(),
            if_order_unknown: open,
            ..Options::default()
        })
    }
}

/// Returns the names and descriptions of all models: first the consistency models, then the types
/// of object, which are checked for linearizability.
pub fn models() -> Vec<(&'static str, String)> {
    let describe = |model: &Model| {
        let of = match model.family() {
            _ if *model == Model::Linearizable => "",
            Family::Registers => "registers: ",
            Family::Transactions | Family::Sessions => "transactions: ",
        };
        let also = match model.synonyms() {
            [] => String::new(),
            names => format!(" (also {})", names.join(", ")),
        };
        (model.name(), format!("{of}{}{also}", model.about()))
    };
    let objects = ModelKind::ALL.into_iter().map(|kind| (kind.name(), kind.describe().to_owned()));
    let mut seen = BTreeSet::new();
    Model::ALL.iter().map(describe).chain(objects).filter(|(name, _)| seen.insert(*name)).collect()
}

/// Finds the models of transactions with these names.
pub(super) fn levels(names: &[impl AsRef<str>]) -> Result<Vec<Model>> {
    let find = |name: &str| {
        Family::Transactions.find(name).ok_or_else(|| {
            if Family::Registers.find(name) == Some(Model::Linearizable) {
                return usage_error(OTHER_NAME);
            }
            let known = Family::Transactions.models().map(Model::name);
            usage_error_from(UnknownName::new("model of transactions", name, known))
        })
    };
    names.iter().map(|name| find(name.as_ref())).collect()
}
