//! Answers the kernel's requests to the file system (`linux/fuse.h`). Requests that are not
//! implemented here, such as those for locks, are optional, or the kernel handles them itself.

use super::{Files, read};
use fuser::{
    FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, LockOwner, Mode,
    OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty,
    ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite, Request, SecurityContext, SetAttr, WriteFlags,
};
use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, OFlag, fallocate};
use nix::sys::stat::{self, SFlag};
use nix::sys::statvfs::fstatvfs;
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, PermissionsExt, fchown, lchown, symlink};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

/// The kernel must not cache entries, because the inode number of a removed file is soon reused.
const TTL: Duration = Duration::ZERO;

/// The file system, as the kernel calls it.
#[derive(Clone, Debug)]
pub(super) struct Server(pub(super) Arc<Mutex<Files>>);

impl Server {
    pub(super) fn lock(&self) -> MutexGuard<'_, Files> {
        crate::sync::locked(&self.0)
    }
}

fn answer(reply: ReplyEmpty, done: io::Result<()>) {
    match done {
        Ok(()) => reply.ok(),
        Err(error) => reply.error(error.into()),
    }
}

fn answer_entry(reply: ReplyEntry, found: io::Result<FileAttr>) {
    match found {
        Ok(found) => reply.entry(&TTL, &found, Generation(0)),
        Err(error) => reply.error(error.into()),
    }
}

impl Filesystem for Server {
    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        answer_entry(reply, self.lock().look_up(parent, name));
    }

    fn forget(&self, _: &Request, ino: INodeNo, _: u64) {
        let mut files = self.lock();
        if files.held.remove(&ino) {
            // This request has no reply.
            let _ = files.end_use(ino);
        }
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match self.lock().attributes(ino) {
            Ok(found) => reply.attr(&TTL, &found),
            Err(error) => reply.error(error.into()),
        }
    }

    fn setattr(
        &self,
        _: &Request,
        ino: INodeNo,
        SetAttr { mode, uid, gid, size, atime, mtime, .. }: SetAttr,
        _: Option<FileHandle>,
        _: bool,
        reply: ReplyAttr,
    ) {
        let mut files = self.lock();
        let mut set = || {
            if let Some(size) = size {
                files.change(ino, size..u64::MAX, |file| file.set_len(size))?;
            }
            // An open file may have no name.
            let open = files.open.get(&ino);
            if let Some(mode) = mode.map(|mode| Permissions::from_mode(mode.bits().into())) {
                match open {
                    Some((file, _)) => file.set_permissions(mode)?,
                    None => fs::set_permissions(files.path(ino)?, mode)?,
                }
            }
            if uid.is_some() || gid.is_some() {
                match open {
                    Some((file, _)) => fchown(file, uid, gid)?,
                    None => lchown(files.path(ino)?, uid, gid)?,
                }
            }
            if atime.is_some() || mtime.is_some() {
                files.set_times(ino, atime, mtime)?;
            }
            files.attributes(ino)
        };
        match set() {
            Ok(now) => reply.attr(&TTL, &now),
            Err(error) => reply.error(error.into()),
        }
    }

    fn readlink(&self, _: &Request, ino: INodeNo, reply: ReplyData) {
        match self.lock().path(ino).and_then(fs::read_link) {
            Ok(target) => reply.data(target.as_os_str().as_bytes()),
            Err(error) => reply.error(error.into()),
        }
    }

    fn mknod(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        kind: FileType,
        mode: Mode,
        _: Mode,
        _: u32,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let kind = match kind {
            FileType::RegularFile => SFlag::S_IFREG,
            FileType::NamedPipe => SFlag::S_IFIFO,
            FileType::Socket => SFlag::S_IFSOCK,
            _ => return reply.error(fuser::Errno::EPERM),
        };
        let make = |path: &Path| Ok(stat::mknod(path, kind, stat::Mode::empty(), 0)?);
        answer_entry(reply, self.lock().make(parent, name, mode, make));
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        answer_entry(reply, self.lock().make(parent, name, mode, |path| fs::create_dir(path)));
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        answer(reply, self.lock().remove(parent, name, |path| fs::remove_file(path)));
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        answer(reply, self.lock().remove(parent, name, |path| fs::remove_dir(path)));
    }

    fn symlink(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        target: &Path,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let mut files = self.lock();
        let made = files.child(parent, name).and_then(|path| symlink(target, path));
        answer_entry(reply, made.and_then(|()| files.look_up(parent, name)));
    }

    fn link(&self, _: &Request, ino: INodeNo, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let mut files = self.lock();
        let paths = files.path(ino).and_then(|old| Ok((old, files.child(parent, name)?)));
        let made = paths.and_then(|(old, new)| fs::hard_link(old, new));
        answer_entry(reply, made.and_then(|()| files.look_up(parent, name)));
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        answer(reply, self.lock().rename((parent, name), (new_parent, new_name), flags));
    }

    fn create(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        _: OpenFlags,
        _: bool,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let mut files = self.lock();
        let made = files.make(parent, name, mode, |path| File::create_new(path).map(drop));
        let made = made.and_then(|made| files.start_use(made.ino).map(|()| made));
        match made {
            Ok(made) => {
                reply.created(&TTL, &made, Generation(0), FileHandle(0), FopenFlags::empty());
            }
            Err(error) => reply.error(error.into()),
        }
    }

    fn open(&self, _: &Request, ino: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        match self.lock().start_use(ino) {
            // Without flags, the kernel drops its cached content of the file.
            Ok(()) => reply.opened(FileHandle(0), FopenFlags::empty()),
            Err(error) => reply.error(error.into()),
        }
    }

    fn release(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        answer(reply, self.lock().end_use(ino));
    }

    fn read(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let files = self.lock();
        let file = files.open.get(&ino).ok_or(io::Error::from(Errno::EBADF));
        match file.and_then(|(file, _)| read(file, offset, size as usize)) {
            Ok(bytes) => reply.data(&bytes),
            Err(error) => reply.error(error.into()),
        }
    }

    fn write(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        data: &[u8],
        _: WriteFlags,
        flags: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let mut files = self.lock();
        let range = offset..offset + data.len() as u64;
        let written = files.change(ino, range, |file| file.write_all_at(data, offset));
        // Each write to a file with this flag is also a sync. `O_SYNC` contains `O_DSYNC`.
        if OFlag::from_bits_retain(flags.0).contains(OFlag::O_DSYNC) {
            files.past.remove(&ino);
        }
        match written {
            Ok(()) => reply.written(data.len() as u32),
            Err(error) => reply.error(error.into()),
        }
    }

    fn fallocate(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        length: u64,
        mode: fuser::FallocateFlags,
        reply: ReplyEmpty,
    ) {
        let how = FallocateFlags::from_bits_retain(mode.bits());
        // Other modes change the content.
        if !FallocateFlags::FALLOC_FL_KEEP_SIZE.contains(how) {
            return reply.error(fuser::Errno::EOPNOTSUPP);
        }
        let done = self.lock().change(ino, offset..offset, |file| {
            Ok(fallocate(file, how, offset.cast_signed(), length.cast_signed())?)
        });
        answer(reply, done);
    }

    fn fsync(&self, _: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.lock().past.remove(&ino);
        reply.ok();
    }

    fn opendir(&self, _: &Request, _: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        let mut files = self.lock();
        files.next_listing += 1;
        reply.opened(FileHandle(files.next_listing), FopenFlags::empty());
    }

    fn readdir(
        &self,
        _: &Request,
        folder: INodeNo,
        handle: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        let mut files = self.lock();
        // A process may keep a folder open, and list it again later.
        if (offset == 0 || !files.listings.contains_key(&handle))
            && let Err(error) = files.list(folder, handle)
        {
            return reply.error(error.into());
        }
        let listing = files.listings.get(&handle).map_or_default(Vec::as_slice);
        for (at, (ino, kind, name)) in listing.iter().enumerate().skip(offset as usize) {
            if reply.add(*ino, at as u64 + 1, *kind, name) {
                break;
            }
        }
        reply.ok();
    }

    fn releasedir(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        reply: ReplyEmpty,
    ) {
        self.lock().listings.remove(&handle);
        reply.ok();
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        match fstatvfs(&self.lock().root) {
            Ok(about) => reply.statfs(
                about.blocks(),
                about.blocks_free(),
                about.blocks_available(),
                about.files(),
                about.files_free(),
                about.block_size() as u32,
                about.name_max() as u32,
                about.fragment_size() as u32,
            ),
            Err(errno) => reply.error(io::Error::from(errno).into()),
        }
    }
}
