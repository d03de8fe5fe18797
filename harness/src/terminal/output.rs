//! Writes files that the user names on the command line. Regular files are written atomically;
//! pipes, devices and links are written into.

use crate::run::results;
use crate::terminal::out;
use crate::usage::{file_error, usage_error};
use anyhow::Result;
use std::fs;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

/// Checks whether a file name means a file that is open already, and must not be replaced.
pub fn is_descriptor(path: &Path) -> bool {
    ["/dev/stderr", "/dev/fd", "/proc/self/fd"].iter().any(|it| path.starts_with(it))
}

/// Checks whether a file name means stdout. The device may lead to a log, which must stay.
pub fn is_stdout(path: &Path) -> bool {
    ["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"].map(Path::new).contains(&path)
}

/// Writes the file, or stdout. A bad path is an error of the user, a full disk is not.
pub fn write(path: &Path, write: impl FnOnce(&mut dyn Write) -> Result<()>) -> Result<()> {
    if is_stdout(path) {
        let mut bytes = Vec::new();
        return write(&mut bytes).map(|()| out::bytes(&bytes));
    } else if is_descriptor(path) && (path.ends_with("stderr") || path.ends_with("2")) {
        return write(&mut io::stderr().lock());
    }
    let cannot = |error| file_error(error, format!("cannot write {}", path.display()));
    let fill = |file| {
        let mut out = BufWriter::new(file);
        write(&mut out).and_then(|()| out.flush().map_err(cannot))
    };
    let path = match fs::metadata(path) {
        _ if is_descriptor(path) => {
            return fill(fs::File::options().append(true).open(path).map_err(cannot)?);
        }
        // Keep a link to a file, and replace the file behind it.
        Ok(data) if data.is_file() => path.canonicalize().map_err(cannot)?,
        Err(_) if !path.is_symlink() => path.to_path_buf(),
        _ => return fill(fs::File::create(path).map_err(cannot)?),
    };
    let (draft, file) = results::draft_beside(&path).map_err(cannot)?;
    let written = fill(file).and_then(|()| replace(&draft, &path).map_err(cannot));
    if written.is_err() {
        let _ = fs::remove_file(&draft);
    }
    written
}

/// Fails if the folder of a file is missing, so that no long work is lost.
pub fn expect_folder(path: &Path) -> Result<()> {
    let lost = path.parent().filter(|it| !it.as_os_str().is_empty() && !it.is_dir());
    let why = |lost: &Path| format!("cannot write to {}: no such folder", lost.display());
    lost.map_or(Ok(()), |lost| Err(usage_error(why(lost))))
}

/// Creates a folder that the user named, unless it exists.
pub fn create_folder(path: &Path) -> Result<()> {
    fs::create_dir_all(path)
        .map_err(|error| file_error(error, format!("cannot create {}", path.display())))
}

/// Moves a draft to its final path, with the permissions of the file that it replaces.
fn replace(draft: &Path, path: &Path) -> io::Result<()> {
    if let Ok(old) = fs::metadata(path) {
        fs::set_permissions(draft, old.permissions())?;
    }
    fs::rename(draft, path)
}

/// Checks whether two paths lead to the same file.
pub fn is_same(one: &Path, other: &Path) -> bool {
    let identity = |path: &Path| {
        let data = fs::metadata(path).ok()?;
        data.is_file().then(|| (data.dev(), data.ino()))
    };
    identity(one).is_some_and(|one| identity(other) == Some(one))
}

/// Writes files to a new folder.
pub fn write_folder(folder: &Path, files: &[(&str, &str)]) -> Result<()> {
    std::fs::create_dir(folder).map_err(|error| not_created(error, folder))?;
    for (name, text) in files {
        let path = folder.join(name);
        create_folder(path.parent().unwrap_or(folder))?;
        write_new(&path, text)?;
    }
    Ok(())
}

/// Writes a file that must not exist yet. A script becomes executable.
pub fn write_new(path: &Path, text: &str) -> Result<()> {
    let mode = if text.starts_with("#!") { 0o777 } else { 0o666 };
    let file = fs::File::options().create_new(true).write(true).mode(mode).open(path);
    let written = file.and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| not_created(error, path))
}

fn not_created(error: io::Error, path: &Path) -> anyhow::Error {
    let shown = path.display();
    if error.kind() == io::ErrorKind::AlreadyExists {
        return usage_error(format!("{shown} already exists; choose another name"));
    }
    file_error(error, format!("cannot write {shown}"))
}
