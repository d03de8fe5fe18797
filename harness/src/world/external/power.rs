//! Disks that can lose power, which discards the data that a node wrote but did not sync.
//!
//! If Quorate runs as root, each node has its data on its own ext4 file system (`image`);
//! otherwise in a `folder` behind a file system in user space.
//!
//! The disks are mounted in a mount namespace of the harness (`mount_namespaces(7)`). So other
//! processes do not see them, and they disappear with the harness, however it ends. Mounts
//! propagate to the namespaces of nodes.

mod folder;
mod image;

use super::shell::is_in_path;
use crate::world::switch::namespace;
use anyhow::{Context, Result, ensure};
use caps::{CapSet, Capability};
use folder::Folder;
use image::Image;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

static ENTERED: OnceLock<Result<(), String>> = OnceLock::new();

/// Moves this process into its own mount namespace, where it can mount disks. Existing threads
/// stay outside. Without root privileges, the process must not have any other threads. Later calls
/// return the result of the first. The error says what went wrong and what to do.
pub fn enter() -> Result<(), &'static str> {
    let entered = ENTERED.get_or_init(|| own_mounts().map_err(|error| format!("{error:#}")));
    entered.as_ref().copied().map_err(String::as_str)
}

/// Returns whether nodes get disks that can lose power.
pub fn is_possible() -> bool {
    matches!(ENTERED.get(), Some(Ok(())))
}

fn own_mounts() -> Result<()> {
    let advice = || namespace::advice("mounts");
    if nix::unistd::geteuid().is_root() {
        ensure!(
            is_in_path("mkfs.ext4"),
            "mkfs.ext4 is missing; to install it: apt install e2fsprogs"
        );
    } else {
        folder::expect_device()?;
        // A process with its own network already has this capability.
        if !caps::has_cap(None, CapSet::Effective, Capability::CAP_SYS_ADMIN)? {
            let advice = || format!("{}, or run Quorate with sudo", namespace::advice("mounts"));
            namespace::enter_user_namespace().with_context(advice)?;
        }
    }
    unshare(CloneFlags::CLONE_NEWNS).with_context(advice)?;
    // Our mounts do not propagate to the system, but to the namespaces of nodes.
    for how in [MsFlags::MS_SLAVE, MsFlags::MS_SHARED] {
        let none = None::<&str>;
        mount(none, "/", none, MsFlags::MS_REC | how, none).with_context(advice)?;
    }
    Ok(())
}

/// The disk of a node.
#[derive(Debug)]
pub(in crate::world) enum Disk {
    Image(Image),
    Folder(Folder),
}

impl Disk {
    /// Creates a disk and mounts it at the data folder of a node. Tests that a power cut loses
    /// unsynced data and nothing else.
    pub(in crate::world) fn new(folder: &Path) -> Result<Disk> {
        let make = || -> Result<Disk> {
            fs::create_dir_all(folder)?;
            let disk = if nix::unistd::geteuid().is_root() {
                Disk::Image(Image::new(folder)?)
            } else {
                Disk::Folder(Folder::new(folder)?)
            };
            disk.verify(folder)?;
            Ok(disk)
        };
        make().with_context(|| format!("cannot make a disk for {}", folder.display()))
    }

    /// Cuts the power once, with one file that is synced and one that is not.
    fn verify(&self, folder: &Path) -> Result<()> {
        let [synced, held] = ["synced", "held"].map(|name| folder.join(name));
        let mut file = File::create(&synced)?;
        file.write_all(b"synced")?;
        file.sync_all()?;
        drop(file);
        fs::write(&held, "held")?;
        self.lose_unsynced()?;
        let kept = fs::read(&synced).context("a power cut removed a file that was synced")?;
        ensure!(kept == b"synced", "a power cut changed a file that was synced");
        let left = fs::read(&held).unwrap_or_default();
        ensure!(left.is_empty(), "a power cut did not remove a file that was not synced");
        fs::remove_file(&synced)?;
        // The file may exist without its content.
        let _ = fs::remove_file(&held);
        Ok(())
    }

    /// Syncs everything that was written until now.
    pub(in crate::world) fn sync(&self) -> io::Result<()> {
        match self {
            Disk::Image(image) => image.sync()?,
            Disk::Folder(folder) => folder.sync(),
        }
        Ok(())
    }

    /// Cuts the power and restores it. The node must be dead.
    pub(in crate::world) fn lose_unsynced(&self) -> Result<()> {
        match self {
            Disk::Image(image) => image.lose_unsynced(),
            Disk::Folder(folder) => folder.lose_unsynced(),
        }
    }
}

/// Repeats an attempt for as long as the kernel may take to release the files of ended processes.
fn once_released<T>(attempt: impl Fn() -> Result<T>) -> Result<T> {
    let until = Instant::now() + Duration::from_secs(5);
    loop {
        match attempt() {
            Err(_) if Instant::now() < until => std::thread::sleep(Duration::from_millis(10)),
            ended => return ended,
        }
    }
}
