//! The exercises, in the order of the course. Each is a table in `exercises/CHAPTER.toml`.

use anyhow::{Context, Result};
use quorate_targets::names::UnknownName;
use serde::Deserialize;

/// The chapters with their exercises.
const CHAPTERS: [(&str, &str); 7] = [
    ("fundamentals", include_str!("exercises/fundamentals.toml")),
    ("consensus", include_str!("exercises/consensus.toml")),
    ("consistency", include_str!("exercises/consistency.toml")),
    ("transactions", include_str!("exercises/transactions.toml")),
    ("events", include_str!("exercises/events.toml")),
    ("storage", include_str!("exercises/storage.toml")),
    ("clocks", include_str!("exercises/clocks.toml")),
];

/// The answer for a run without anomalies.
pub const NONE: &str = "none";

/// An exercise: a run that may have a bug, with questions and hints.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Exercise {
    /// The name on the command line.
    pub name: String,
    /// The chapter of the course.
    #[serde(skip)]
    pub chapter: &'static str,
    /// `easy`, `medium` or `hard`.
    pub level: String,
    /// The text that introduces the exercise.
    pub story: String,
    /// The arguments of `quorate sim` for the run.
    pub run: String,
    /// Target options that would reveal the answer.
    #[serde(default)]
    pub hidden: Vec<String>,
    /// The anomaly that the run shows, or [`NONE`].
    pub anomaly: String,
    /// The correct description of the defect.
    pub right: String,
    /// An explanation for users who found the defect.
    pub why: String,
    /// Wrong descriptions of the defect, each with the evidence against it.
    pub wrong: Vec<(String, String)>,
    /// The hints, from vague to explicit.
    pub hints: Vec<String>,
}

#[derive(Deserialize)]
struct Chapter {
    exercise: Vec<Exercise>,
}

/// Returns all exercises.
pub fn all() -> Result<Vec<Exercise>> {
    let mut all = Vec::new();
    for (name, text) in CHAPTERS {
        let chapter: Chapter = toml::from_str(text)
            .with_context(|| format!("the exercises on {name} are malformed"))?;
        all.extend(chapter.exercise.into_iter().map(|it| Exercise { chapter: name, ..it }));
    }
    Ok(all)
}

/// Returns the exercise with this name, or with this number in the list.
pub fn find(name: &str) -> Result<Result<Exercise, UnknownName>> {
    let all = all()?;
    let number = name.parse::<usize>().ok().and_then(|number| number.checked_sub(1));
    let place = number.or_else(|| all.iter().position(|exercise| exercise.name == name));
    let found = place.and_then(|place| all.get(place)).cloned();
    Ok(found.ok_or_else(|| {
        UnknownName::new("exercise", name, all.iter().map(|exercise| exercise.name.as_str()))
    }))
}

impl Exercise {
    /// Returns the possible descriptions of the defect, in an order that does not reveal the
    /// right one. Each wrong one comes with the evidence against it.
    pub fn choices(&self) -> Vec<(&str, Option<&str>)> {
        let mut choices: Vec<(&str, Option<&str>)> =
            self.wrong.iter().map(|(text, why)| (&**text, Some(&**why))).collect();
        let letters: usize = self.name.bytes().map(usize::from).sum();
        choices.insert(letters % (choices.len() + 1), (&self.right, None));
        choices
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn exercises_are_complete_and_have_unique_names() {
        let all = all().unwrap();
        assert!(all.len() >= 20);
        let names: BTreeSet<&str> = all.iter().map(|exercise| &*exercise.name).collect();
        assert_eq!(names.len(), all.len(), "two exercises have the same name");
        let mut right = BTreeSet::new();
        for exercise in &all {
            assert!(["easy", "medium", "hard"].contains(&&*exercise.level), "{}", exercise.name);
            assert_eq!((exercise.wrong.len(), exercise.hints.len()), (3, 3), "{}", exercise.name);
            right.insert(exercise.choices().iter().position(|(_, why)| why.is_none()));
        }
        assert_eq!(right.len(), 4, "one letter is never the right answer");
        assert_eq!(find("2").unwrap().unwrap().name, all[1].name);
        let unknown = find("the-old-laeder").unwrap().unwrap_err();
        assert!(unknown.to_string().contains("the-old-leader"));
    }
}
