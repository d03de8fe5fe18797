//! The system under test, resolved from the names in a plan.

use crate::plan::maelstrom::Maelstrom;
use crate::plan::{Plan, Presentation, SubjectKind, catalog};
use crate::secret;
use crate::usage::{usage_error, usage_error_from};
use crate::world::external::file::TargetFile;
use crate::world::external::schemes;
use anyhow::Result;
use quorate_targets::registry::{STORM, Target};
use quorate_targets::sim::Conditions;
use quorate_targets::storm;
use std::collections::BTreeMap;

/// What a run tests.
pub enum Subject {
    /// A bundled database in virtual time.
    Simulated(&'static Target, Conditions),
    /// A bundled database whose nodes are processes.
    Bundled,
    /// The database of a target file, with the values of all its options, including passwords.
    External(Box<TargetFile>, BTreeMap<String, String>),
    /// Nodes that speak Maelstrom's protocol.
    Maelstrom(Maelstrom),
    /// A map inside the harness.
    Null,
}

impl Subject {
    /// Returns the subject of a plan with this target file, if it accepts the settings of the plan.
    pub fn of(plan: &Plan, file: Option<TargetFile>) -> Result<Subject> {
        let not_simulated = || usage_error(format!("{} cannot be simulated", plan.target));
        match (plan.subject_kind(), file) {
            (SubjectKind::External(_), Some(mut file)) => {
                if !plan.limits.operation.is_zero() {
                    file.timeout = plan.limits.operation;
                }
                let mut options = plan.target_options.clone();
                for (name, value) in &mut options {
                    *value = secret::reveal_option(name, value);
                    secret::require(&format!("the hidden value of {name}"), value)
                        .map_err(usage_error)?;
                }
                let options = file.with_options(&options).map_err(usage_error)?;
                Ok(Subject::External(Box::new(file), options))
            }
            (SubjectKind::Maelstrom(nodes), None) => {
                let arguments = secret::reveal_arguments(&nodes.arguments).concat();
                secret::require("the password of the nodes", &arguments).map_err(usage_error)?;
                Ok(Subject::Maelstrom(nodes.clone()))
            }
            (SubjectKind::Simulated(conditions), None) if plan.scenario().is_some() => {
                catalog::cluster_size(&plan.target, Some(plan.nodes), 1)?;
                storm::Options::read(&plan.node_options()).map_err(usage_error)?;
                Ok(Subject::Simulated(&STORM, *conditions))
            }
            (SubjectKind::Simulated(conditions), None) => {
                let target = built_in(plan)?.bundled.ok_or_else(not_simulated)?;
                Ok(Subject::Simulated(target, *conditions))
            }
            (SubjectKind::Bundled, None) => built_in(plan).map(|_| Subject::Bundled),
            (SubjectKind::Null, None) => built_in(plan).map(|_| Subject::Null),
            _ => Err(not_simulated()),
        }
    }

    /// Returns its target file, if it has one.
    pub fn file(&self) -> Option<&TargetFile> {
        if let Subject::External(file, _) = self { Some(file) } else { None }
    }
}

/// Finds the built-in target of a plan, if it accepts the settings of the plan.
fn built_in(plan: &Plan) -> Result<catalog::Target> {
    let target = catalog::target(&plan.target).map_err(usage_error_from)?;
    target.workload(&plan.workload).map_err(usage_error_from)?;
    catalog::cluster_size(target.name, Some(plan.nodes), target.nodes)?;
    target.validate(&plan.members(), &plan.bugs, &plan.target_options).map_err(usage_error)?;
    Ok(target)
}

impl Presentation {
    /// Returns how results present the database of a target file.
    pub fn of(file: &TargetFile) -> Presentation {
        let speaks_sql = file.client_url().is_some_and(|(scheme, _)| schemes::is_sql(&scheme));
        Presentation { name: file.name.as_deref().map(secret::hide), speaks_sql }
    }
}
