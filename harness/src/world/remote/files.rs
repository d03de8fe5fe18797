//! Copies to a host what the commands of a target file need: the files and folders that they name
//! with relative paths. Copying the whole folder of the target file could give away anything.

use super::connection::Connection;
use super::protocol::{Bytes, CHUNK, Request};
use crate::world::external::shell::words;
use anyhow::{Context, Result, ensure};
use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf};

/// The maximum number of files. A command that names more has probably named a folder by accident.
const FILES_MAX: usize = 10_000;

/// Returns the files below `folder` that these commands name, relative to it.
pub(super) fn named(commands: &str, folder: &Path) -> Result<BTreeSet<PathBuf>> {
    let mut paths: Vec<PathBuf> = words(commands).filter_map(|word| inside(word, folder)).collect();
    let mut files = BTreeSet::new();
    while let Some(path) = paths.pop() {
        let whole = folder.join(&path);
        if whole.is_dir() {
            for entry in whole.read_dir().with_context(|| whole.display().to_string())? {
                paths.push(path.join(entry?.file_name()));
            }
        } else if whole.is_file() {
            files.insert(path);
        }
        ensure!(files.len() <= FILES_MAX, "the commands name more than {FILES_MAX} files");
    }
    Ok(files)
}

/// Returns the path that a word names inside `folder`. A word without a slash is not taken for a
/// folder, because `test` is also a command, and `data` an argument.
fn inside(word: &str, folder: &Path) -> Option<PathBuf> {
    let parts = Path::new(word).components().filter(|part| *part != Component::CurDir);
    let is_inside = parts.clone().all(|part| matches!(part, Component::Normal(_)));
    let path: PathBuf = parts.collect();
    let is_named = folder.join(&path).is_file() || word.contains('/');
    (is_inside && is_named && !path.as_os_str().is_empty()).then_some(path)
}

/// Copies files from `folder` to the folder of an agent.
pub(super) async fn copy(files: &BTreeSet<PathBuf>, folder: &Path, to: &Connection) -> Result<()> {
    for path in files {
        let whole = folder.join(path);
        let bytes = std::fs::read(&whole).with_context(|| whole.display().to_string())?;
        // The agent must be able to append.
        let mode = whole.metadata()?.permissions().mode() & 0o777 | 0o200;
        for chunk in bytes.chunks(16 * CHUNK).chain(bytes.is_empty().then_some(&[][..])) {
            let (path, bytes) = (path.to_string_lossy().into_owned(), Bytes(chunk.to_vec()));
            to.ask(Request::Append { path, mode, bytes }).await?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_named_files_inside_the_folder_are_copied() {
        let root = tempfile::tempdir().unwrap();
        for path in ["out", "in/store.py", "in/.env", "in/lib/a.py", "in/test/b.py", "in/c.conf"] {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "").unwrap();
        }
        let commands = "test -d lib/ && cd ./ && python3 ./store.py --conf='c.conf' ../out /etc/";
        let files = named(commands, &root.path().join("in")).unwrap();
        assert_eq!(files, ["c.conf", "lib/a.py", "store.py"].map(PathBuf::from).into());
    }
}
