//! Checks the answers to an exercise.

use super::exercise::{Exercise, NONE};
use crate::run::results::StoredVerdict;
use quorate_checkers::meaning;
use serde::Serialize;

quorate_checkers::named_enum! {
    /// A question about a run.
    #[derive(Serialize, serde::Deserialize)]
    #[serde(rename_all = "kebab-case")]
    pub enum Question {
        /// Which guarantee was violated?
        Broken = "broken",
        /// Which operation proves it?
        Proof = "proof",
        /// What is wrong in the nodes?
        Defect = "defect",
    }
}

impl Question {
    /// Returns the questions of an exercise. Without an anomaly, there is no operation that
    /// proves it.
    pub fn of(exercise: &Exercise) -> &'static [Question] {
        if exercise.anomaly == NONE {
            &[Question::Broken, Question::Defect]
        } else {
            &Question::ALL
        }
    }
}

/// The result for one answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Feedback {
    /// The question.
    pub question: Question,
    /// Whether the answer is right.
    pub right: bool,
    /// The explanation.
    pub why: String,
}

/// Checks the name of an anomaly against the exercise and the verdict of the current run.
pub(crate) fn check_anomaly(exercise: &Exercise, verdict: &StoredVerdict, name: &str) -> Feedback {
    let is_reported = verdict.anomaly_types.iter().any(|kind| kind == name);
    let right = name == exercise.anomaly || is_reported;
    let why = match (right, meaning("transactions", name)) {
        (true, _) if name == NONE => "This run violated no guarantee.".to_owned(),
        (true, Some(meaning)) => format!("{name}: {meaning}."),
        (true, None) if !is_reported => format!("The report of the first run shows it: {name}."),
        (true, None) => format!("The report shows it: {name}."),
        (false, _) if exercise.anomaly == NONE => {
            "Read the verdict at the top of the report again.".to_owned()
        }
        (false, _) if name == NONE => {
            "The first run of this exercise violates a guarantee; its report shows which one."
                .to_owned()
        }
        (false, Some(meaning)) => {
            format!("{name} means that {meaning}. The report does not show that.")
        }
        (false, None) => format!("The headings of the report name no anomaly called {name}."),
    };
    Feedback { question: Question::Broken, right, why }
}

/// Checks the number of an event against the anomalies of the current run. An anomaly may name only
/// the `other` event of its operation.
pub(crate) fn check_proof(verdict: &StoredVerdict, event: u32, other: u32) -> Feedback {
    let anomaly =
        verdict.anomalies.iter().find(|it| it.ops.contains(&event) || it.ops.contains(&other));
    let why = match anomaly {
        Some(anomaly) => anomaly.explanation.clone(),
        None => format!(
            "Event {event} is not part of an anomaly. Below each picture, the report lists the \
             operations involved, with their event numbers."
        ),
    };
    Feedback { question: Question::Proof, right: anomaly.is_some(), why }
}

/// Checks the letter of a choice. Returns `None` if there is no such choice.
pub fn check_defect(exercise: &Exercise, letter: char) -> Option<Feedback> {
    let place = (letter.to_ascii_lowercase() as usize).checked_sub('a' as usize)?;
    let choices = exercise.choices();
    let (_, why_not) = choices.get(place)?;
    let why = why_not.unwrap_or(&exercise.why).to_owned();
    Some(Feedback { question: Question::Defect, right: why_not.is_none(), why })
}

#[cfg(test)]
mod tests {
    use super::super::exercise;
    use super::*;
    use serde_json::json;

    #[test]
    fn answers_are_checked_and_explained() {
        let exercise = exercise::find("any-node-will-do").unwrap().unwrap();
        let verdict = json!({
            "valid": false,
            "anomaly_types": ["stale-read"],
            "anomalies": [{ "ops": [4, 5], "explanation": "A read of k0 returned 1." }],
        });
        let verdict: StoredVerdict = serde_json::from_value(verdict).unwrap();
        assert!(check_anomaly(&exercise, &verdict, "stale-read").right);
        for (name, why) in
            [("lost-update", "does not show"), ("none", "violates"), ("x", "no anomaly")]
        {
            let feedback = check_anomaly(&exercise, &verdict, name);
            assert!(!feedback.right && feedback.why.contains(why), "{feedback:?}");
        }
        assert!(check_proof(&verdict, 5, 5).right && !check_proof(&verdict, 6, 6).right);
        let right =
            ('a'..='d').filter(|letter| check_defect(&exercise, *letter).unwrap().right).count();
        assert_eq!((right, check_defect(&exercise, 'e')), (1, None));
        let fine = exercise::find("the-outage").unwrap().unwrap();
        assert!(check_anomaly(&fine, &StoredVerdict::default(), "none").right);
        assert!(!check_anomaly(&fine, &StoredVerdict::default(), "stale-read").right);
        assert_eq!(Question::of(&fine).len(), 2);
        let split = exercise::find("both-ways").unwrap().unwrap();
        let rerun = check_anomaly(&split, &StoredVerdict::default(), "one-outcome");
        assert!(rerun.right && rerun.why.contains("first run"), "{rerun:?}");
    }
}
