//! Replaces the module `power` on systems without mount namespaces, where nodes cannot have disks
//! that lose power.

use std::io;
use std::path::Path;

/// Always fails.
pub fn enter() -> Result<(), &'static str> {
    Err("only Linux can do this")
}

/// Returns `false`.
pub fn is_possible() -> bool {
    false
}

/// A type without values, because no disk can be created.
#[derive(Debug)]
pub(in crate::world) enum Disk {}

impl Disk {
    pub(in crate::world) fn new(_: &Path) -> anyhow::Result<Disk> {
        anyhow::bail!("only Linux can do this")
    }

    pub(in crate::world) fn sync(&self) -> io::Result<()> {
        match *self {}
    }

    pub(in crate::world) fn lose_unsynced(&self) -> anyhow::Result<()> {
        match *self {}
    }
}
