//! A disk in a file: each node has its own ext4 file system, which only root can mount.
//!
//! `FS_IOC_SHUTDOWN` (`linux/ext4.h`) stops a file system without writing back data that is only
//! in memory. After the next mount it contains everything that was synced, and of the rest only
//! the data that the kernel had already written, as after a power cut.
//!
//! The file has no name, so the kernel frees its space when the harness ends, however it ends.
//! Only an orderly end copies the data into the run folder.

use crate::world::external::shell::nobody;
use anyhow::{Context, Result, ensure};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The maximum size of the file system. Its file is sparse and only takes the space that is used.
const SIZE: u64 = 16 << 30;
/// How many seconds the copy of the data may take at the end.
const COPY_MAX_S: &str = "10";

/// A disk image, mounted at a folder. Dropping it moves the data to the folder itself.
#[derive(Debug)]
pub(in crate::world) struct Image {
    file: File,
    folder: PathBuf,
    /// The folder under the mounted file system.
    below: File,
}

/// Returns a path at which child processes can open a file without a name.
fn path(file: &File) -> String {
    format!("/proc/{}/fd/{}", std::process::id(), file.as_raw_fd())
}

impl Image {
    /// Creates a disk and mounts it at this folder.
    pub(super) fn new(folder: &Path) -> Result<Image> {
        let name = folder.with_extension("ext4");
        let file = OpenOptions::new().read(true).write(true).create_new(true).open(&name)?;
        fs::remove_file(name)?;
        file.set_len(SIZE)?;
        let (user, group) = nobody();
        let options = format!("root_owner={user}:{group},lazy_itable_init=1,nodiscard");
        run(Command::new("mkfs.ext4").args(["-q", "-F", "-E", &options]).arg(path(&file)))?;
        let image = Image { file, folder: folder.to_path_buf(), below: File::open(folder)? };
        image.mount()?;
        // Some databases need an empty folder.
        fs::remove_dir(folder.join("lost+found"))?;
        Ok(image)
    }

    fn mount(&self) -> Result<()> {
        let image = path(&self.file);
        run(Command::new("mount").args(["-o", "loop,noatime", &image]).arg(&self.folder))
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        Ok(nix::unistd::syncfs(&File::open(&self.folder)?)?)
    }

    pub(super) fn lose_unsynced(&self) -> Result<()> {
        shut_down(&File::open(&self.folder)?).context("the file system cannot be shut down")?;
        super::once_released(|| run(Command::new("umount").arg(&self.folder)))?;
        self.mount()
    }
}

impl Drop for Image {
    fn drop(&mut self) {
        let mut copy = Command::new("timeout");
        copy.args([COPY_MAX_S, "cp", "-a"]).arg(self.folder.join(".")).arg(path(&self.below));
        if let Err(error) = run(&mut copy) {
            crate::errln!("the data of a node is not complete: {error:#}");
        }
        // If this fails, the mount still disappears with the namespace.
        let _ = run(Command::new("umount").arg(&self.folder));
    }
}

fn run(command: &mut Command) -> Result<()> {
    // In its own group, it does not receive Ctrl-C.
    command.process_group(0);
    let ended = command.output().with_context(|| format!("cannot run {command:?}"))?;
    let errors = String::from_utf8_lossy(&ended.stderr);
    ensure!(ended.status.success(), "{command:?}: {}", errors.trim());
    Ok(())
}

/// Stops a file system in its current state on disk.
#[expect(unsafe_code, reason = "no crate has a safe form of this call")]
fn shut_down(file: &File) -> nix::Result<()> {
    // `FS_IOC_SHUTDOWN` reads a number, although the kernel defines it as a call that writes one.
    nix::ioctl_read!(fs_ioc_shutdown, b'X', 125, u32);
    // `EXT4_GOING_FLAGS_NOLOGFLUSH`: does not even write the journal.
    let mut how = 2;
    // SAFETY: the descriptor is open, and the kernel reads one u32 from the pointer.
    unsafe { fs_ioc_shutdown(file.as_raw_fd(), &raw mut how) }.map(drop)
}
