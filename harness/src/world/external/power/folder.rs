//! A folder that can lose power, for users who may not mount disks: a file system in user space
//! (FUSE) that shows the folder, and resets it to its synced state after a power cut.
//!
//! Writes reach the folder at once. The data that they replace is kept until the file is synced,
//! and written back when the power is cut. Changes of names are not undone: a new file that was
//! never synced is left empty. A file that replaces another by `rename` counts as synced, because
//! ext4 also writes it first (`auto_da_alloc`, `ext4(5)`).

mod server;
#[cfg(test)]
mod tests;

use anyhow::{Context, Result, ensure};
use fuser::{
    BackgroundSession, Config, FileAttr, FileHandle, FileType, INodeNo, MountOption, RenameFlags,
    Session, TimeOrNow,
};
use nix::errno::Errno;
use nix::fcntl::AT_FDCWD;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::stat::{UtimensatFlags, futimens, utimensat};
use nix::sys::time::TimeSpec;
use server::Server;
use std::collections::BTreeSet;
use std::collections::btree_map::{BTreeMap, Entry};
use std::ffi::{OsStr, OsString};
use std::fs::{self, File, Metadata, OpenOptions, Permissions};
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirEntryExt, FileExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

/// Old data is kept in pages of this size.
const PAGE: u64 = 4096;
/// The device of file systems in user space.
const DEVICE: &str = "/dev/fuse";

/// Checks that file systems in user space are available. The error says how to enable them.
pub(super) fn expect_device() -> Result<()> {
    let opened = OpenOptions::new().read(true).write(true).open(DEVICE);
    let advice = match &opened {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            "create it with `sudo modprobe fuse`"
        }
        _ => "make it accessible with `sudo chmod 666 /dev/fuse`",
    };
    let advice = || format!("cannot open {DEVICE}; {advice}, or run Quorate with sudo");
    opened.map(drop).with_context(advice)
}

/// A folder that can lose power. Dropping it unmounts the file system.
#[derive(Debug)]
pub(in crate::world) struct Folder {
    path: PathBuf,
    files: Server,
    _session: BackgroundSession,
}

impl Folder {
    /// Mounts the file system over the folder that it shows.
    pub(super) fn new(path: &Path) -> io::Result<Folder> {
        // Each file that a node opens is also open in this process.
        let (_, most) = getrlimit(Resource::RLIMIT_NOFILE)?;
        setrlimit(Resource::RLIMIT_NOFILE, most, most)?;
        let files = Server(Arc::new(Mutex::new(Files::open(path)?)));
        let mut config = Config::default();
        config.mount_options =
            vec![MountOption::FSName("quorate".into()), MountOption::DefaultPermissions];
        let session = Session::new(files.clone(), path, &config)?.spawn()?;
        Ok(Folder { path: path.to_owned(), files, _session: session })
    }

    /// Syncs everything that was written until now.
    pub(super) fn sync(&self) {
        let files = self.files.lock();
        let open: Vec<_> = files.open.keys().flat_map(|ino| files.relative_path(*ino)).collect();
        drop(files);
        // What was written to a mapped file may still be in the kernel. Some may be gone by now.
        for path in open {
            let _ = File::open(self.path.join(path)).and_then(|file| file.sync_all());
        }
        self.files.lock().past.clear();
    }

    /// Resets every file to its synced state. Fails if one stays open, because its user could still
    /// sync what was lost.
    pub(super) fn lose_unsynced(&self) -> Result<()> {
        super::once_released(|| {
            let mut files = self.files.lock();
            let is_held = |ino| usize::from(files.held.contains(ino));
            let is_free = files.open.iter().all(|(ino, (_, users))| *users == is_held(ino));
            ensure!(is_free, "a process that is not part of the node has a file in {{data}} open");
            Ok(files.lose_unsynced())
        })??;
        Ok(())
    }
}

/// The data of a file when it was last synced, where it has changed since.
#[derive(Debug)]
struct Past {
    size: u64,
    pages: BTreeMap<u64, Vec<u8>>,
}

impl Past {
    /// Saves the data that a change of this range will overwrite.
    fn keep(&mut self, file: &File, range: Range<u64>) -> io::Result<()> {
        let end = range.end.min(self.size);
        if range.start >= end {
            return Ok(());
        }
        for page in range.start / PAGE..end.div_ceil(PAGE) {
            if let Entry::Vacant(place) = self.pages.entry(page) {
                place.insert(read(file, page * PAGE, PAGE as usize)?);
            }
        }
        Ok(())
    }

    fn restore(&self, file: &File) -> io::Result<()> {
        for (page, bytes) in &self.pages {
            file.write_all_at(bytes, page * PAGE)?;
        }
        file.set_len(self.size)
    }
}

/// Reads up to `size` bytes; fewer at the end of the file.
fn read(file: &File, offset: u64, size: usize) -> io::Result<Vec<u8>> {
    let left = file.metadata()?.len().saturating_sub(offset);
    let mut bytes = vec![0; left.min(size as u64) as usize];
    file.read_exact_at(&mut bytes, offset)?;
    Ok(bytes)
}

/// The folder behind the file system. Files have the same inode numbers in both.
#[derive(Debug)]
struct Files {
    /// A handle of the folder, whose path now leads to the mounted file system.
    root: File,
    /// The names of each file, with their parent folders.
    names: BTreeMap<INodeNo, BTreeSet<(INodeNo, OsString)>>,
    /// Open files, and how often they are open.
    open: BTreeMap<INodeNo, (File, usize)>,
    /// Removed files and folders that stay open until the kernel forgets them.
    held: BTreeSet<INodeNo>,
    /// The contents of folders when a process began to list them.
    listings: BTreeMap<FileHandle, Vec<(INodeNo, FileType, OsString)>>,
    past: BTreeMap<INodeNo, Past>,
    next_listing: u64,
}

impl Files {
    fn open(path: &Path) -> io::Result<Files> {
        Ok(Files {
            root: File::open(path)?,
            names: BTreeMap::new(),
            open: BTreeMap::new(),
            held: BTreeSet::new(),
            listings: BTreeMap::new(),
            past: BTreeMap::new(),
            next_listing: 0,
        })
    }

    fn relative_path(&self, ino: INodeNo) -> io::Result<PathBuf> {
        let (mut names, mut at) = (Vec::new(), ino);
        while at != INodeNo::ROOT {
            let (parent, name) =
                self.names.get(&at).and_then(BTreeSet::first).ok_or(Errno::ESTALE)?;
            names.push(name);
            at = *parent;
        }
        Ok(names.iter().rev().collect())
    }

    fn path(&self, ino: INodeNo) -> io::Result<PathBuf> {
        // Without the dot, the path of the root would be a symbolic link.
        let mut path = PathBuf::from(format!("/proc/self/fd/{}/.", self.root.as_raw_fd()));
        path.extend(&self.relative_path(ino)?);
        Ok(path)
    }

    fn child(&self, parent: INodeNo, name: &OsStr) -> io::Result<PathBuf> {
        Ok(self.path(parent)?.join(name))
    }

    fn attributes(&self, ino: INodeNo) -> io::Result<FileAttr> {
        let about = match self.open.get(&ino) {
            Some((file, _)) => file.metadata()?,
            None => fs::symlink_metadata(self.path(ino)?)?,
        };
        Ok(FileAttr { ino, ..FileAttr::try_from(&about)? })
    }

    fn look_up(&mut self, parent: INodeNo, name: &OsStr) -> io::Result<FileAttr> {
        let found = FileAttr::try_from(&fs::symlink_metadata(self.child(parent, name)?)?)?;
        self.names.entry(found.ino).or_default().insert((parent, name.to_owned()));
        Ok(found)
    }

    /// Creates an entry with `make`. Sets its mode afterwards, because the umask of this process
    /// was applied to it instead of the node's.
    fn make(
        &mut self,
        parent: INodeNo,
        name: &OsStr,
        mode: fuser::Mode,
        make: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<FileAttr> {
        let path = self.child(parent, name)?;
        make(&path)?;
        fs::set_permissions(path, Permissions::from_mode(mode.bits().into()))?;
        self.look_up(parent, name)
    }

    fn start_use(&mut self, ino: INodeNo) -> io::Result<()> {
        if let Some((_, users)) = self.open.get_mut(&ino) {
            *users += 1;
            return Ok(());
        }
        let path = self.path(ino)?;
        let writable = OpenOptions::new().read(true).write(true).open(&path);
        let file = writable.or_else(|_| File::open(&path))?;
        self.open.insert(ino, (file, 1));
        Ok(())
    }

    fn end_use(&mut self, ino: INodeNo) -> io::Result<()> {
        let Some((file, users)) = self.open.get_mut(&ino) else { return Ok(()) };
        *users -= 1;
        if *users == 0 {
            if file.metadata()?.nlink() == 0 {
                self.past.remove(&ino);
            }
            self.open.remove(&ino);
        }
        Ok(())
    }

    /// Changes the content of a file in this range so that it can be undone.
    fn change<T>(
        &mut self,
        ino: INodeNo,
        range: Range<u64>,
        change: impl FnOnce(&File) -> io::Result<T>,
    ) -> io::Result<T> {
        let opened;
        let file = if let Some((file, _)) = self.open.get(&ino) {
            file
        } else {
            opened = OpenOptions::new().read(true).write(true).open(self.path(ino)?)?;
            &opened
        };
        let now = file.metadata()?.len();
        let past = self.past.entry(ino).or_insert(Past { size: now, pages: BTreeMap::new() });
        past.keep(file, range)?;
        change(file)
    }

    /// Keeps a file open that is about to lose its last name. A process that has just looked it up
    /// must still be able to open it, and must not get a new file with the same inode number.
    fn hold(&mut self, about: &Metadata) {
        let ino = INodeNo(about.ino());
        let is_last = about.is_dir() || about.is_file() && about.nlink() == 1;
        if is_last && !self.held.contains(&ino) && self.start_use(ino).is_ok() {
            self.held.insert(ino);
        }
    }

    /// Removes a name.
    fn remove(
        &mut self,
        parent: INodeNo,
        name: &OsStr,
        remove: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<()> {
        let path = self.child(parent, name)?;
        let about = fs::symlink_metadata(&path)?;
        self.hold(&about);
        remove(&path)?;
        self.forget((parent, name), &about);
        Ok(())
    }

    fn forget(&mut self, (parent, name): (INodeNo, &OsStr), removed: &Metadata) {
        let ino = INodeNo(removed.ino());
        if let Entry::Occupied(mut names) = self.names.entry(ino) {
            names.get_mut().remove(&(parent, name.to_owned()));
            if names.get().is_empty() {
                names.remove();
            }
        }
        if removed.nlink() == 1 && !self.open.contains_key(&ino) {
            self.past.remove(&ino);
        }
    }

    fn rename(
        &mut self,
        from: (INodeNo, &OsStr),
        to: (INodeNo, &OsStr),
        flags: RenameFlags,
    ) -> io::Result<()> {
        if !flags.is_empty() {
            return Err(Errno::EINVAL.into());
        }
        let (old, new) = (self.child(from.0, from.1)?, self.child(to.0, to.1)?);
        let moved = INodeNo(fs::symlink_metadata(&old)?.ino());
        let replaced = fs::symlink_metadata(&new).ok().inspect(|about| self.hold(about));
        fs::rename(old, new)?;
        match replaced {
            // Both names belong to the same file, so nothing has happened.
            Some(replaced) if replaced.ino() == moved.0 => return Ok(()),
            Some(replaced) => {
                self.forget(to, &replaced);
                self.past.remove(&moved);
            }
            None => {}
        }
        let names = self.names.entry(moved).or_default();
        names.remove(&(from.0, from.1.to_owned()));
        names.insert((to.0, to.1.to_owned()));
        Ok(())
    }

    fn list(&mut self, ino: INodeNo, handle: FileHandle) -> io::Result<()> {
        let mut listing = Vec::new();
        for entry in fs::read_dir(self.path(ino)?)? {
            let entry = entry?;
            let kind = FileType::from_std(entry.file_type()?).ok_or(Errno::EINVAL)?;
            listing.push((INodeNo(entry.ino()), kind, entry.file_name()));
        }
        self.listings.insert(handle, listing);
        Ok(())
    }

    fn set_times(
        &self,
        ino: INodeNo,
        atime: Option<TimeOrNow>,
        mtime: Option<TimeOrNow>,
    ) -> io::Result<()> {
        let time = |time| match time {
            None => TimeSpec::UTIME_OMIT,
            Some(TimeOrNow::Now) => TimeSpec::UTIME_NOW,
            Some(TimeOrNow::SpecificTime(time)) => {
                TimeSpec::from(time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default())
            }
        };
        let (atime, mtime) = (time(atime), time(mtime));
        if let Some((file, _)) = self.open.get(&ino) {
            return Ok(futimens(file, &atime, &mtime)?);
        }
        Ok(utimensat(AT_FDCWD, &self.path(ino)?, &atime, &mtime, UtimensatFlags::NoFollowSymlink)?)
    }

    fn lose_unsynced(&mut self) -> io::Result<()> {
        for (ino, past) in std::mem::take(&mut self.past) {
            match (self.open.get(&ino), self.path(ino)) {
                (Some((file, _)), _) => past.restore(file)?,
                (None, Ok(path)) => past.restore(&OpenOptions::new().write(true).open(path)?)?,
                (None, Err(_)) => {}
            }
        }
        Ok(())
    }
}
