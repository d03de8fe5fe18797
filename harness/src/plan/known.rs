//! Real databases that Quorate can start: the folders of `databases/`, built into the binary.

use crate::world::external::file::{FileError, TargetFile};
use quorate_targets::names::{UnknownName, find_named};
use std::path::Path;

/// A real database that Quorate can start if it is installed.
#[derive(Clone, Copy, Debug)]
pub struct KnownDatabase {
    /// Its name on the command line, and that of its folder.
    pub name: &'static str,
    /// Its target file.
    pub text: &'static str,
    /// The names and texts of the files that its commands need, such as its client.
    pub files: &'static [(&'static str, &'static str)],
}

/// All known databases, ordered by name. `build.rs` writes the list.
pub static ALL: &[KnownDatabase] = include!(concat!(env!("OUT_DIR"), "/databases.rs"));

/// Finds the database called `name`.
pub fn find(name: &str) -> Result<&'static KnownDatabase, UnknownName> {
    find_named("database", name, ALL.iter(), |known| known.name)
}

impl KnownDatabase {
    /// Parses its target file.
    pub fn file(&self) -> Result<TargetFile, FileError> {
        let mut file = TargetFile::parse(self.text, Path::new(self.name))?;
        file.embedded = self.files;
        Ok(file)
    }
}
