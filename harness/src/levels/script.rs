//! Reads the interleavings from `scripts.txt`, which explains its format.

/// An interleaving that produces an anomaly if the database allows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Script {
    /// The short name of the anomaly, such as `G2-item`.
    pub anomaly: String,
    /// The descriptive name of the anomaly.
    pub name: String,
    /// What happens if the database allows the anomaly.
    pub about: String,
    /// The statements in order.
    pub steps: Vec<Step>,
}

/// A statement of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Step {
    /// The number of the transaction.
    pub session: usize,
    /// The number of repetitions. If there are several, each one is a transaction of its own.
    pub times: u32,
    /// The statement.
    pub sql: String,
    /// The results that show the anomaly; empty if the result does not matter.
    pub anomalous: Vec<String>,
}

/// Returns all scripts, in the order of the table's columns.
pub(super) fn all() -> Vec<Script> {
    let mut scripts: Vec<Script> = Vec::new();
    for line in include_str!("scripts.txt").lines() {
        let (first, rest) = line.split_once(' ').unwrap_or((line, ""));
        match (first, scripts.last_mut()) {
            ("" | "#", None) => {}
            ("", Some(script)) => script.about.push_str(rest.trim()),
            ("=", Some(Script { steps, .. })) => {
                let results = rest.split('|').map(|result| result.trim().to_owned());
                if let Some(step) = steps.last_mut() {
                    step.anomalous = results.collect();
                }
            }
            (number, Some(script)) if let Ok(session) = number.parse() => {
                let repeated = rest.strip_prefix('x').and_then(|text| text.split_once(' '));
                let repeated = repeated.and_then(|(times, sql)| Some((times.parse().ok()?, sql)));
                let (times, sql) = repeated.unwrap_or((1, rest));
                script.steps.push(Step { session, times, sql: sql.into(), anomalous: Vec::new() });
            }
            (anomaly, _) => scripts.push(Script {
                anomaly: anomaly.trim_end_matches(':').to_owned(),
                name: rest.to_owned(),
                about: String::new(),
                steps: Vec::new(),
            }),
        }
    }
    scripts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_scripts_are_parsed() {
        let scripts = all();
        assert_eq!(scripts.len(), 13);
        for script in &scripts {
            assert!(!script.about.is_empty() && script.steps.len() >= 4, "{}", script.anomaly);
            assert!(script.steps.iter().all(|step| (1..=3).contains(&step.session)));
            // Otherwise transactions that ran one after the other would count as the anomaly.
            let mut reads = script.steps.iter().filter(|step| step.sql.starts_with("select"));
            assert!(reads.all(|step| !step.anomalous.is_empty()), "{}", script.anomaly);
            let ends = script.steps.iter().any(|step| step.sql == "commit");
            assert!(ends, "{}: nothing commits", script.anomaly);
        }
        assert_eq!(scripts[0].steps.last().unwrap().anomalous, ["11 22", "12 21"]);
        assert_eq!(scripts[12].steps[4].times, 1500);
        assert_eq!(scripts[12].name, "write skew behind a long transaction");
    }
}
