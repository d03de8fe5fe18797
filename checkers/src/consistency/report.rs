//! Reports the results of this module like those of other checkers.

use super::{ConsistencyChecker, Options};
use crate::history::History;
use crate::models::Model;
use crate::verdict::{CheckerReport, Valid};
use serde_json::json;

/// The name of this checker in reports.
pub const CHECKER: &str = "consistency";

/// Checks a history of registers against these models.
pub fn check(history: &History, models: &[Model], options: Options<'_>) -> CheckerReport {
    let mut report = CheckerReport::new(Valid::True, None);
    for result in ConsistencyChecker::new(history, options).all(models) {
        let name = match result.model {
            Model::Linearizable => options.variant.to_string(),
            model => model.name().to_owned(),
        };
        report.models.insert(name.clone(), result.valid);
        let by = result.implied_by.map(Model::name);
        let detail = json!({"violations": result.violations, "by": by, "why": result.why});
        report.details.insert(name, detail);
        if result.valid < report.valid {
            report.valid = result.valid;
            report.why.clone_from(&result.why);
        }
        report.anomalies.extend(result.anomaly);
    }
    report
}
