//! Shares one copy of each name that a file repeats: operations, nodes, extra fields.

use crate::FxSet;
use crate::value::Name;

/// The maximum number of shared names. If there are more, they are data rather than names.
const KEPT_MAX: usize = 4096;

/// The names seen so far.
#[derive(Debug, Default)]
pub(crate) struct Names {
    /// The first few names, which are found by comparison. Most histories use no others.
    recent: Vec<Name>,
    all: FxSet<Name>,
}

impl Names {
    /// Returns the name with this text.
    pub(crate) fn get(&mut self, text: &str) -> Name {
        let recent = self.recent.iter().find(|name| name.as_str() == text);
        if let Some(name) = recent.or_else(|| self.all.get(text)) {
            return name.clone();
        }
        let name = Name::from(text);
        if self.recent.len() < 8 {
            self.recent.push(name.clone());
        } else if self.all.len() < KEPT_MAX {
            self.all.insert(name.clone());
        }
        name
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_names_share_their_text() {
        let mut names = Names::default();
        for round in 0..2 {
            for n in 0..100 {
                let text = format!("n{n}");
                let name = names.get(&text);
                assert_eq!(name.as_str(), text, "round {round}");
                assert!(std::ptr::eq(name.as_str(), names.get(&text).as_str()));
            }
        }
    }
}
