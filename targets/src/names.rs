//! The error for an unknown name; it lists the valid names and suggests the nearest one.

use std::fmt;

/// An unknown name, together with the valid ones.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct UnknownName {
    /// The kind of thing that was named: `target`, `option`, `fault`.
    pub what: String,
    /// The name that was given.
    pub name: String,
    /// The object that the name was looked up in, if there are several: a target.
    pub owner: Option<String>,
    /// The valid names, in the order in which they are listed.
    pub known: Vec<String>,
}

impl UnknownName {
    /// Creates the error for a `name` that is not the name of any `what`.
    pub fn new<'a>(
        what: &str,
        name: &str,
        known: impl IntoIterator<Item = &'a str>,
    ) -> UnknownName {
        let known = known.into_iter().map(str::to_owned).collect();
        UnknownName { what: what.to_owned(), name: name.to_owned(), owner: None, known }
    }

    /// Adds the `owner` in which the name was looked up.
    #[must_use]
    pub fn owned_by(self, owner: &str) -> UnknownName {
        UnknownName { owner: Some(owner.to_owned()), ..self }
    }

    /// Returns the most similar valid name, if its edit distance to the typed one is at most a
    /// third of its length.
    pub fn nearest(&self) -> Option<&str> {
        let typed = self.name.to_lowercase();
        let distance = |known: &&String| strsim::damerau_levenshtein(&typed, &known.to_lowercase());
        let nearest = self.known.iter().min_by_key(distance)?;
        (distance(&nearest) <= nearest.chars().count().div_ceil(3)).then_some(nearest)
    }
}

/// Returns the first of `all` that has this name. `what` is their kind, for the error.
pub fn find_named<T>(
    what: &str,
    name: &str,
    all: impl Iterator<Item = T>,
    name_of: fn(&T) -> &'static str,
) -> Result<T, UnknownName> {
    let mut known = Vec::new();
    let found = all.inspect(|it| known.push(name_of(it))).find(|it| name_of(it) == name);
    found.ok_or_else(|| UnknownName::new(what, name, known))
}

/// One line: the unknown name, the nearest valid name, and all valid names.
impl fmt::Display for UnknownName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.owner {
            Some(owner) => write!(f, "{owner} has no {} `{}`", self.what, self.name)?,
            None => write!(f, "unknown {} `{}`", self.what, self.name)?,
        }
        match self.nearest() {
            Some(nearest) => write!(f, "; did you mean `{nearest}`?")?,
            None => f.write_str(".")?,
        }
        match self.known.as_slice() {
            [] => f.write_str(" None are available"),
            known => write!(f, " Available: {}", known.join(", ")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A suggestion may differ by a third of its letters; two swapped letters count as one edit.
    #[test]
    fn only_similar_names_are_suggested() {
        let nearest = |typed: &str| {
            let unknown =
                UnknownName::new("fault", typed, ["partition", "kill", "pause", "sessions"]);
            unknown.nearest().map(str::to_owned)
        };
        assert_eq!(nearest("partitoin").as_deref(), Some("partition"));
        assert_eq!(nearest("KILLS").as_deref(), Some("kill"));
        assert_eq!(nearest("pose").as_deref(), Some("pause"));
        for typed in ["session", "sessoins", "Sesions", "essio"] {
            assert_eq!(nearest(typed).as_deref(), Some("sessions"), "{typed}");
        }
        assert_eq!(["earthquake", "sess", "snapshots"].map(nearest), [None, None, None]);
        let text = UnknownName::new("target", "raft", ["raft-kv"]).to_string();
        assert_eq!(text, "unknown target `raft`; did you mean `raft-kv`? Available: raft-kv");
        let text = UnknownName::new("bug", "fast", ["slow"]).owned_by("raft-kv").to_string();
        assert_eq!(text, "raft-kv has no bug `fast`. Available: slow");
    }
}
