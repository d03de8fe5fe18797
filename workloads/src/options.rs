//! Parses the options of workloads, given as `K=V`.

use quorate_targets::names::find_named;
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

/// The reason why options are invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct OptionError(pub(crate) String);

impl From<BTreeMap<String, String>> for Options {
    fn from(given: BTreeMap<String, String>) -> Options {
        Options { given }
    }
}

impl Options {
    /// Returns an error if an option is not defined in `specs`.
    pub fn expect_only(&self, specs: &[OptionSpec]) -> Result<(), OptionError> {
        for name in self.given.keys() {
            let found = find_named("option", name, specs.iter(), |spec| spec.name);
            found.map_err(|unknown| OptionError(unknown.to_string()))?;
        }
        Ok(())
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
        let invalid = || self.invalid(spec, &format!("{} or {}", words[0].0, words[1].0));
        chosen.map(|(_, meaning)| *meaning).ok_or_else(invalid)
    }

    /// Returns the relative frequency of an operation.
    pub(crate) fn weight(&self, spec: &OptionSpec) -> Result<u32, OptionError> {
        Ok(self.number(spec, 0, 1_000_000)? as u32)
    }

    /// Returns the value of an option that must be a whole number from `least` to `most`.
    pub fn number(&self, spec: &OptionSpec, least: u64, most: u64) -> Result<u64, OptionError> {
        let number = self.text(spec).parse().ok().filter(|number| (least..=most).contains(number));
        number.ok_or_else(|| self.invalid(spec, &format!("a whole number from {least} to {most}")))
    }

    fn invalid(&self, spec: &OptionSpec, expected: &str) -> OptionError {
        OptionError(format!("option `{}` must be {expected}, not `{}`", spec.name, self.text(spec)))
    }
}
