//! The errors of reading a history: the file, the line, the field, and the expected value.

use super::HistoryError;
use std::fmt;

/// An error in a history, with its position.
#[derive(Debug, thiserror::Error)]
pub struct ReadError {
    /// The name of the file.
    pub origin: String,
    /// The line, counted from 1.
    pub line: u64,
    /// The error.
    pub kind: ReadErrorKind,
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ReadError { origin, line, kind } = self;
        match kind {
            ReadErrorKind::Binary { .. } => write!(f, "{origin}: {kind}"),
            _ => write!(f, "{origin}:{line}: {kind}"),
        }
    }
}

/// An error in one line of a history.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReadErrorKind {
    /// The input could not be read.
    #[error("cannot be read: {0}")]
    Io(std::io::Error),
    /// The bytes are not valid UTF-8.
    #[error("column {column}: not UTF-8")]
    NotUtf8 {
        /// The position in the line in bytes, counted from 1.
        column: usize,
    },
    /// The text violates the syntax of the format.
    #[error("column {column}{}: {problem}", in_field(.field.as_deref()))]
    Syntax {
        /// The position in the line in bytes, counted from 1.
        column: usize,
        /// The field that contains the error, if it is known.
        field: Option<String>,
        /// A description of the text found and the text expected.
        problem: String,
    },
    /// The last line is incomplete, because its writer was killed.
    #[error("the last line is cut off at column {column}{}", in_field(.field.as_deref()))]
    Torn {
        /// The position after the last byte of the line, counted from 1.
        column: usize,
        /// The field whose value was cut off, if it is known.
        field: Option<String>,
    },
    /// The bytes violate the syntax of a binary format.
    #[error("byte {at}: {problem}")]
    Binary {
        /// The offset in the file in bytes, counted from 0.
        at: u64,
        /// A description of the data found and the data expected.
        problem: String,
    },
    /// The line is longer than any event may be.
    #[error("longer than {} bytes", super::jsonl::LINE_MAX)]
    TooLong,
    /// A required field is missing.
    #[error("field `{field}` is missing: expected {expected}")]
    Missing {
        /// The name of the field.
        field: &'static str,
        /// A description of the expected value.
        expected: &'static str,
    },
    /// The field `value` is missing, and this one seems to take its place.
    #[error("field `value` is missing: rename `{0}` if that is it, or else add `value` with null")]
    Misnamed(crate::value::Name),
    /// A field, or a key of a map in its value, occurs twice.
    #[error("duplicate field `{field}`")]
    Duplicate {
        /// The name of the field.
        field: String,
    },
    /// The value of a field has the wrong type.
    #[error("field `{field}`: expected {expected}, found {found}")]
    WrongType {
        /// The name of the field.
        field: String,
        /// A description of the expected value.
        expected: &'static str,
        /// The value found.
        found: String,
    },
    /// The event is well-formed, but contradicts earlier events.
    #[error("field `{field}`: {0}", field = .0.field())]
    History(HistoryError),
}

/// Formats the field for a message, if it is known.
fn in_field(field: Option<&str>) -> String {
    field.map_or_default(|field| format!(", field `{field}`"))
}

impl ReadErrorKind {
    /// Returns the field with the error, if it is known.
    pub fn field(&self) -> Option<&str> {
        match self {
            ReadErrorKind::Syntax { field, .. } | ReadErrorKind::Torn { field, .. } => {
                field.as_deref()
            }
            ReadErrorKind::Missing { field, .. } => Some(field),
            ReadErrorKind::Duplicate { field } | ReadErrorKind::WrongType { field, .. } => {
                Some(field)
            }
            ReadErrorKind::History(error) => Some(error.field()),
            _ => None,
        }
    }

    /// Adds the position to the error.
    pub(crate) fn at(self, origin: &str, line: u64) -> ReadError {
        ReadError { origin: origin.to_string(), line, kind: self }
    }
}
