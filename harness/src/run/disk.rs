//! Measures and frees the disk space of runs.
//!
//! A run locks its folder with `flock(2)`, so that `quorate clean` knows that it is in progress.
//! The kernel releases the lock however the harness ends. Nothing here follows a symbolic link
//! below the results folder.

use super::results::{self, file};
use crate::{errln, text};
use chrono::NaiveDateTime;
use std::fs::{self, DirEntry, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// The maximum number of files that [`describe`] measures: about a tenth of a second.
const FILES_MAX: usize = 20_000;

/// The folder of a run in progress. Dropping it releases the lock.
#[derive(Debug)]
pub struct FolderLock {
    path: PathBuf,
    folder: Option<File>,
    /// Whether to delete the data of the nodes first.
    pub deletes_data: bool,
}

impl FolderLock {
    /// Locks a folder that is still empty. If its file system has no locks, `quorate clean` cannot
    /// lock it either, and deletes nothing.
    pub(super) fn new(path: &Path) -> FolderLock {
        let folder = File::open(path).ok().filter(|folder| folder.try_lock().is_ok());
        FolderLock { path: path.to_owned(), folder, deletes_data: false }
    }

    /// Returns the folders that dropping this deletes.
    fn deleted(&self) -> Vec<PathBuf> {
        let named = |name| move |path: &PathBuf| path.ends_with(name);
        let nodes = folders(&self.path).filter(named(file::NODES)).flat_map(|all| folders(&all));
        let data = nodes.flat_map(|node| folders(&node)).filter(named("data"));
        if self.deletes_data { data.collect() } else { Vec::new() }
    }
}

impl Drop for FolderLock {
    fn drop(&mut self) {
        for data in self.deleted() {
            if let Err(error) = fs::remove_dir_all(&data) {
                errln!("cannot delete {}: {error}", data.display());
            }
        }
        // This makes `quorate serve` measure the run again.
        let _ = self.folder.as_ref().map(|folder| folder.set_modified(SystemTime::now()));
    }
}

/// Returns the entries of a folder, or none if it cannot be read.
fn entries(folder: &Path) -> impl Iterator<Item = DirEntry> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten()
}

/// Returns the folders in a folder, without links to folders.
fn folders(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let is_folder = |entry: &DirEntry| entry.file_type().is_ok_and(|kind| kind.is_dir());
    entries(folder).filter(is_folder).map(|entry| entry.path())
}

/// Returns the runs in `results/<name>/<start>` with their start times. A run that was renamed or
/// moved is not among them.
pub fn runs(results: &Path) -> impl Iterator<Item = (NaiveDateTime, PathBuf)> {
    folders(results).flat_map(|name| folders(&name)).filter_map(|run| {
        let start = NaiveDateTime::parse_from_str(run.file_name()?.to_str()?, results::START);
        Some((start.ok().filter(|_| run.join(file::PLAN).is_file())?, run))
    })
}

/// Returns the space that each file below a folder takes, except in the folders `skipped`.
fn sizes(folder: &Path, skipped: &[PathBuf]) -> impl Iterator<Item = u64> {
    let mut open = vec![entries(folder)];
    std::iter::from_fn(move || {
        loop {
            let Some(entry) = open.last_mut()?.next() else {
                open.pop();
                continue;
            };
            let Ok(about) = entry.metadata() else { continue };
            if about.is_dir() && !skipped.contains(&entry.path()) {
                open.push(entries(&entry.path()));
            }
            return Some(about.blocks() * 512);
        }
    })
}

/// Returns the space that a folder takes on the disk, in bytes, without what is mounted in it.
pub fn size(folder: &Path) -> u64 {
    sizes(folder, &mounts(folder)).sum()
}

/// Returns the mount points in a folder. Device numbers do not show bind mounts, so they count only
/// on systems without Linux's table.
pub fn mounts(folder: &Path) -> Vec<PathBuf> {
    let Ok(table) = fs::read("/proc/self/mounts") else { return other_devices(folder) };
    listed_mounts(folder, &String::from_utf8_lossy(&table))
}

fn listed_mounts(folder: &Path, table: &str) -> Vec<PathBuf> {
    const ESCAPES: [(&str, &str); 4] =
        [(r"\040", " "), (r"\011", "\t"), (r"\012", "\n"), (r"\134", r"\")];
    let Ok(real) = folder.canonicalize() else { return Vec::new() };
    let inside = |line: &str| {
        let point = line.split(' ').nth(1)?.to_owned();
        let point = ESCAPES.iter().fold(point, |point, (code, plain)| point.replace(code, plain));
        Some(folder.join(Path::new(&point).strip_prefix(&*real.to_string_lossy()).ok()?))
    };
    table.lines().filter_map(inside).collect()
}

fn other_devices(folder: &Path) -> Vec<PathBuf> {
    let device = |path: &Path| fs::metadata(path).map(|about| about.dev()).ok();
    let inside = |inner: PathBuf| {
        if device(&inner) == device(folder) { other_devices(&inner) } else { vec![inner] }
    };
    folders(folder).flat_map(inside).collect()
}

/// Describes how much space a run will take when it has ended, and how much all runs take.
pub fn describe(results: &Path, run: &FolderLock) -> String {
    let deleted = run.deleted();
    let own: u64 = sizes(&run.path, &deleted).sum();
    let others = runs(results).filter(|(_, other)| *other != run.path);
    let others: Vec<PathBuf> = others.map(|(_, other)| other).take(FILES_MAX).collect();
    let mut files = others.iter().flat_map(|other| sizes(other, &[]));
    let all = own + files.by_ref().take(FILES_MAX).sum::<u64>();
    let more = if files.next().is_some() { "more than " } else { "" };
    let (own, all, results) = (text::bytes(own), text::bytes(all), results.display());
    if others.is_empty() {
        return format!("this run takes {own}");
    }
    format!("this run takes {own}, all runs in {results} {more}{all}; see `quorate clean --help`")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn mounts_are_found_through_links_and_despite_blanks() {
        let root = tempfile::tempdir().unwrap();
        let (run, link) = (root.path().join("a run"), root.path().join("link"));
        fs::create_dir_all(run.join("nodes")).unwrap();
        symlink(&run, &link).unwrap();
        let real = run.canonicalize().unwrap().display().to_string().replace(' ', r"\040");
        let table = format!("a / ext4\nb {real}/nodes ext4\nc {real}2/nodes ext4\n");
        assert_eq!(listed_mounts(&link, &table), [link.join("nodes")]);
        assert_eq!(mounts(&link).len() + other_devices(&link).len(), 0);
    }

    #[test]
    fn only_the_data_of_nodes_is_deleted_and_it_is_not_counted() {
        let root = tempfile::tempdir().unwrap();
        let (run, other) = (root.path().join("run"), root.path().join("other"));
        let files = ["run/nodes/n1/data/db", "run/nodes/n1/stderr.log", "other/data/db"];
        let files = files.map(|name| root.path().join(name));
        for (file, size) in files.iter().zip([2_000_000, 1, 1]) {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, (0..size).map(|_| rand::random()).collect::<Vec<u8>>()).unwrap();
        }
        symlink(&other, run.join("nodes/n2")).unwrap();
        symlink(&other, run.join("nodes/n1/data/link")).unwrap();
        for (deletes_data, unit) in [(false, " MB"), (true, " kB")] {
            let mut lock = FolderLock::new(&run);
            lock.deletes_data = deletes_data;
            assert!(describe(root.path(), &lock).ends_with(unit));
            drop(lock);
            assert_eq!(files.each_ref().map(|file| file.exists()), [!deletes_data, true, true]);
        }
    }
}
