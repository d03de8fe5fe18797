//! The three possible verdicts.

use serde::{Serialize, Serializer};

/// A verdict. Merging keeps the worst: false, then unknown, then true.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Valid {
    /// The history violates what was claimed.
    False,
    /// Undecided; the report says why.
    Unknown,
    /// The history satisfies what was claimed.
    True,
}

impl Valid {
    /// Returns the worse of the two verdicts.
    #[must_use]
    pub fn and(self, other: Valid) -> Valid {
        self.min(other)
    }
}

impl Serialize for Valid {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Valid::False => serializer.serialize_bool(false),
            Valid::Unknown => serializer.serialize_str("unknown"),
            Valid::True => serializer.serialize_bool(true),
        }
    }
}
