//! Reads a few facts from the files of a run, which may be incomplete or come from any version.

use crate::run::results;
use serde::de::DeserializeOwned;
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

/// The number of bytes to read from the end of a file at first.
const TAIL: u64 = 64 << 10;

/// Returns a path in a run, unless it is a link, which may lead out of the results folder.
pub(super) fn path(folder: &Path, name: &str) -> Option<PathBuf> {
    Some(folder.join(name)).filter(|path| !path.is_symlink())
}

/// Parses a file.
pub(super) fn json<T: DeserializeOwned>(folder: &Path, name: &str) -> Option<T> {
    serde_json::from_str(&results::read(&path(folder, name)?).ok()?).ok()
}

/// Reads at most `most` bytes of a file, from this position on.
pub(super) fn bytes(folder: &Path, name: &str, from: u64, most: u64) -> Option<Vec<u8>> {
    let (mut file, mut bytes) = (results::open(&path(folder, name)?).ok()?, Vec::new());
    file.seek(SeekFrom::Start(from)).ok()?;
    file.take(most).read_to_end(&mut bytes).ok()?;
    Some(bytes)
}

/// Parses the last complete line of a file.
pub(super) fn last_line<T: DeserializeOwned>(folder: &Path, name: &str) -> Option<T> {
    let length = path(folder, name)?.metadata().ok()?.len();
    // The last lines may be long, for example if they contain all orders.
    [TAIL, 128 * TAIL].into_iter().find_map(|tail| {
        let bytes = bytes(folder, name, length.saturating_sub(tail), tail)?;
        bytes.rsplit(|byte| *byte == b'\n').find_map(|line| serde_json::from_slice(line).ok())
    })
}
