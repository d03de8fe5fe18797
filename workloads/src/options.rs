//! Parses the options of workloads, given as `K=V`.

use quorate_targets::names::UnknownName;
use std::collections::BTreeMap;

/// The definition of an option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OptionSpec {
    /// Its name.
    pub name: &'static str,
    /// Its default value.
    pub default: &'static str,
    /// A description in one line.
    pub about: &'static str,
}

impl OptionSpec {
    /// Defines an option.
    pub const fn new(name: &'static str, default: &'static str, about: &'static str) -> OptionSpec {
        OptionSpec { name, default, about }
    }
}

/// The options that the user gave.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options {
    given: BTreeMap<String, String>,
}

/// An invalid option.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OptionError {
    /// The `=` is missing.
    #[error("option `{given}` is not of the form NAME=VALUE")]
    NotAPair {
        /// The argument.
        given: String,
    },
    /// An option was given twice.
    #[error("option `{name}` is given twice")]
    Twice {
        /// Its name.
        name: String,
    },
    /// There is no option with this name.
    #[error(transparent)]
    Unknown(UnknownName),
    /// The value is invalid.
    #[error("option `{name}` must be {expected}, not `{value}`")]
    Invalid {
        /// The name of the option.
        name: String,
        /// The given value.
        value: String,
        /// A description of valid values.
        expected: String,
    },
    /// The options contradict each other.
    #[error("{0}")]
    Conflict(&'static str),
}

impl From<BTreeMap<String, String>> for Options {
    fn from(given: BTreeMap<String, String>) -> Options {
        Options { given }
    }
}

impl Options {
    /// Parses strings of the form `K=V`.
    pub fn parse<S: AsRef<str>>(
        pairs: impl IntoIterator<Item = S>,
    ) -> Result<Options, OptionError> {
        let mut given = BTreeMap::new();
        for pair in pairs {
            let pair = pair.as_ref();
            let Some((name, value)) = pair.split_once('=').filter(|(name, _)| !name.is_empty())
            else {
                return Err(OptionError::NotAPair { given: pair.to_owned() });
            };
            if given.insert(name.to_owned(), value.to_owned()).is_some() {
                return Err(OptionError::Twice { name: name.to_owned() });
            }
        }
        Ok(Options { given })
    }

    /// Returns an error if an option is not defined in `specs`.
    pub fn expect_only(&self, specs: &[OptionSpec]) -> Result<(), OptionError> {
        match self.given.keys().find(|name| specs.iter().all(|spec| spec.name != **name)) {
            Some(name) => {
                let known = specs.iter().map(|spec| spec.name);
                Err(OptionError::Unknown(UnknownName::new("option", name, known)))
            }
            None => Ok(()),
        }
    }

    /// Returns the value of an option, or its default.
    pub fn text<'a>(&'a self, spec: &'a OptionSpec) -> &'a str {
        self.given.get(spec.name).map_or(spec.default, String::as_str)
    }

    /// Returns whether an option is `on`. Any value other than `on` and `off` is an error.
    pub fn switch(&self, spec: &OptionSpec) -> Result<bool, OptionError> {
        self.choice(spec, [("on", true), ("off", false)])
    }

    /// Returns the meaning of an option that must be one of two words.
    pub(crate) fn choice<T: Copy>(
        &self,
        spec: &OptionSpec,
        words: [(&str, T); 2],
    ) -> Result<T, OptionError> {
        let chosen = words.iter().find(|(word, _)| *word == self.text(spec));
        let invalid = || self.invalid(spec, format!("{} or {}", words[0].0, words[1].0));
        chosen.map(|(_, meaning)| *meaning).ok_or_else(invalid)
    }

    /// Returns the relative frequency of an operation.
    pub(crate) fn weight(&self, spec: &OptionSpec) -> Result<u32, OptionError> {
        Ok(self.number(spec, 0, 1_000_000)? as u32)
    }

    /// Returns the value of an option that must be a whole number from `least` to `most`.
    pub fn number(&self, spec: &OptionSpec, least: u64, most: u64) -> Result<u64, OptionError> {
        let number = self.text(spec).parse().ok().filter(|number| (least..=most).contains(number));
        number.ok_or_else(|| self.invalid(spec, format!("a whole number from {least} to {most}")))
    }

    fn invalid(&self, spec: &OptionSpec, expected: String) -> OptionError {
        OptionError::Invalid { name: spec.name.into(), value: self.text(spec).into(), expected }
    }
}
