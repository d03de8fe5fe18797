//! Errors of the user: wrong arguments or input. The program then exits with code 254.

pub use quorate_targets::client::with_sources;
use std::io;

/// An error of the user. The message says what is wrong and what to do.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct UsageError(pub String);

/// Creates an error that blames the arguments or the input.
pub fn usage_error(message: impl Into<String>) -> anyhow::Error {
    anyhow::Error::new(UsageError(message.into()))
}

/// Converts a file system error about a file that the user named. It is the user's error if the
/// path does not exist or cannot be used this way. Others, such as a full disk, are internal.
pub fn file_error(error: io::Error, what: String) -> anyhow::Error {
    let user_errors = [
        io::ErrorKind::AlreadyExists,
        io::ErrorKind::InvalidFilename,
        io::ErrorKind::InvalidInput,
        io::ErrorKind::IsADirectory,
        io::ErrorKind::NotADirectory,
        io::ErrorKind::NotFound,
        io::ErrorKind::PermissionDenied,
        io::ErrorKind::ReadOnlyFilesystem,
    ];
    if user_errors.contains(&error.kind()) {
        usage_error(format!("{what}: {error}"))
    } else {
        anyhow::Error::new(error).context(what)
    }
}

/// Converts an error whose message needs no context into an error of the user.
pub fn usage_error_from(error: impl std::error::Error) -> anyhow::Error {
    usage_error(error.to_string())
}
