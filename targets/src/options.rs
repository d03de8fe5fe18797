//! Reads the options of a target (`K=V`) by name, with defaults.
//!
//! Unknown names are errors, so that a typo does not silently run something else than intended.

use crate::names::UnknownName;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// The maximum of options without a limit of their own. As a number of milliseconds, it is more
/// than a week, and it can be multiplied without overflow.
pub const NUMBER_MAX: u64 = 1_000_000_000;

/// A reader for a target's options. Read each known option, then call [`Reader::finish`].
#[derive(Debug)]
pub struct Reader<'a> {
    given: &'a BTreeMap<String, String>,
    known: Vec<&'static str>,
    problem: Option<String>,
}

impl<'a> Reader<'a> {
    /// Creates a reader for these options.
    pub fn new(given: &'a BTreeMap<String, String>) -> Reader<'a> {
        Reader { given, known: Vec::new(), problem: None }
    }

    /// Reads a positive integer; returns `default` if the option is missing.
    pub fn positive(&mut self, name: &'static str, default: u64) -> u64 {
        self.number(name, default, 1..=NUMBER_MAX)
    }

    /// Reads an integer in this range; returns `default` if the option is missing.
    pub fn number(&mut self, name: &'static str, default: u64, range: RangeInclusive<u64>) -> u64 {
        // A database may narrow the range of an option of its protocol.
        self.known.retain(|known| *known != name);
        self.known.push(name);
        let Some(text) = self.given.get(name) else { return default };
        text.parse().ok().filter(|number| range.contains(number)).unwrap_or_else(|| {
            let (least, most) = range.into_inner();
            self.problem.get_or_insert(format!(
                "option `{name}` must be a whole number from {least} to {most}, not `{text}`"
            ));
            default
        })
    }

    /// Reads one of the given words and returns its meaning; the first is the default.
    pub fn choice<T: Copy>(&mut self, name: &'static str, choices: &[(&str, T)]) -> T {
        self.known.push(name);
        let Some(text) = self.given.get(name) else { return choices[0].1 };
        let chosen = choices.iter().find(|(word, _)| word == text).unwrap_or_else(|| {
            let words = choices.iter().map(|(word, _)| *word).collect::<Vec<_>>().join(", ");
            self.problem
                .get_or_insert(format!("option `{name}` must be one of {words}, not `{text}`"));
            &choices[0]
        });
        chosen.1
    }

    /// Returns an error if a value was invalid or if an option was given that was never read.
    pub fn finish(self) -> Result<(), String> {
        if let Some(problem) = self.problem {
            return Err(problem);
        }
        match self.given.keys().find(|name| !self.known.contains(&name.as_str())) {
            Some(unknown) => Err(UnknownName::new("option", unknown, self.known).to_string()),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_names_and_invalid_values_are_errors() {
        let read = |name: &str, value: &str| {
            let given = BTreeMap::from([(name.to_owned(), value.to_owned())]);
            let mut reader = Reader::new(&given);
            let heartbeat = reader.positive("heartbeat-ms", 50);
            reader.positive("snapshot-every", 500);
            reader.finish().map(|()| heartbeat)
        };
        assert_eq!(read("heartbeat-ms", "20"), Ok(20));
        assert_eq!(read("snapshot-every", "9"), Ok(50));
        assert!(read("heartbeat-ms", "0").is_err_and(|e| e.contains("from 1 to")));
        let unknown = read("hartbeat", "1").unwrap_err();
        assert!(unknown.contains("did you mean `heartbeat-ms`?"), "{unknown}");
        assert!(unknown.contains("snapshot-every"), "{unknown}");
    }
}
