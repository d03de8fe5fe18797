//! The logs of nodes, clients and commands: limits their size, masks passwords in them, and reads
//! their last lines for messages about nodes that crashed.

use crate::secret;
use anyhow::Context;
use quorate_targets::node::NodeId;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, BufReader};

/// The file name for a node's stdout.
pub(crate) const STDOUT: &str = "stdout.log";
/// The file name for a node's stderr.
pub(crate) const STDERR: &str = "stderr.log";

/// The maximum number of lines that are shown.
const LINES_MAX: usize = 8;
/// The number of bytes that are read from the end of a log.
const BYTES_MAX: u64 = 8 << 10;

/// The maximum size of a log. A longer one keeps its first half, and the last [`BYTES_MAX`].
const SIZE_MAX: u64 = 64 << 20;
/// The interval at which sizes are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// The maximum length of a line. A longer one comes from a node that never ends its lines.
const LINE_MAX: u64 = 64 << 20;

/// Opens a log to append to it. Everything that writes to logs must do so, or the file would keep
/// its size when it is cut.
pub(crate) fn append(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).open(path)
}

/// Opens a log of a node in a run folder.
pub(crate) fn of_node(run: &Path, node: NodeId, name: &str) -> anyhow::Result<File> {
    let path = super::node_folder(run, node).join(name);
    append(&path).with_context(|| format!("cannot write the log {}", path.display()))
}

/// Starts a task that passes the lines of a pipe to `consume`, if there is a pipe. Those for which
/// it returns `false` go to the log.
pub(crate) fn tee(
    pipe: Option<impl AsyncRead + Unpin + Send + 'static>,
    mut log: File,
    mut consume: impl FnMut(&str) -> bool + Send + 'static,
) {
    use tokio::io::AsyncReadExt;
    let Some(mut lines) = pipe.map(BufReader::new) else { return };
    tokio::spawn(async move {
        let mut line = Vec::new();
        while let Ok(1..) = (&mut lines).take(LINE_MAX).read_until(b'\n', &mut line).await {
            // The end of the last line is missing if the node was killed while it wrote.
            let is_cut_off = !line.ends_with(b"\n") && (line.len() as u64) < LINE_MAX;
            if is_cut_off || !consume(String::from_utf8_lossy(&line).trim_end()) {
                // Ignore errors: the log is for people, and a full disk must not stop the node.
                let _ = log.write_all(&line);
            }
            line.clear();
        }
    });
}

/// Limits the size of all logs in a run folder until it is dropped. Then it masks their passwords.
#[derive(Debug)]
pub(crate) struct LogLimit {
    run: PathBuf,
    _stop: Sender<()>,
}

impl Drop for LogLimit {
    fn drop(&mut self) {
        self.mask();
    }
}

/// Masks the passwords in a log whose writers have ended. Filtering their output through a pipe
/// instead would lose the last lines of a crash, and break servers that outlive the harness.
pub(crate) fn mask(path: &Path) {
    let bytes = fs::read(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let masked = secret::mask(&text);
    if masked != text
        && let Err(error) = fs::write(path, masked)
    {
        crate::errln!("cannot remove a password from {}: {error}", path.display());
    }
}

impl LogLimit {
    /// Starts a thread that checks the sizes.
    pub(crate) fn start(run: &Path) -> io::Result<LogLimit> {
        let (stop, stopped) = mpsc::channel();
        let folder = run.to_path_buf();
        std::thread::Builder::new().name("log-limit".into()).spawn(move || {
            while stopped.recv_timeout(CHECK_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                for log in of_run(&folder) {
                    // Tried again soon, and the log is only for people.
                    let _ = cut(&log, SIZE_MAX);
                }
            }
        })?;
        Ok(LogLimit { run: run.to_path_buf(), _stop: stop })
    }

    /// Masks the passwords that are in the logs so far.
    pub(crate) fn mask(&self) {
        of_run(&self.run).for_each(|log| mask(&log));
    }
}

/// Returns the logs in a run folder and in the folders of its nodes.
pub(crate) fn of_run(run: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = |folder: PathBuf| fs::read_dir(folder).into_iter().flatten().flatten();
    let nodes = entries(run.join("nodes")).map(|node| node.path());
    let files = nodes.chain([run.to_path_buf()]).flat_map(entries).map(|entry| entry.path());
    files.filter(|path| path.extension().is_some_and(|extension| extension == "log"))
}

/// Removes the middle of a log that is longer than `max`, and notes this there.
fn cut(path: &Path, max: u64) -> io::Result<()> {
    let mut file = OpenOptions::new().read(true).append(true).open(path)?;
    let length = file.metadata()?.len();
    if length <= max {
        return Ok(());
    }
    let end = end(&mut file)?;
    file.set_len(max / 2)?;
    let removed = (length - max / 2).saturating_sub(end.len() as u64);
    let note =
        format!("\n[Quorate removed {removed} bytes here, because this log grew too long]\n");
    file.write_all(&[note.as_bytes(), &end].concat())
}

/// Reads the last [`BYTES_MAX`] bytes.
fn end(file: &mut File) -> io::Result<Vec<u8>> {
    let length = file.metadata()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(BYTES_MAX)))?;
    let mut end = Vec::new();
    file.take(BYTES_MAX).read_to_end(&mut end)?;
    Ok(end)
}

/// Returns the last lines of a node's stderr, or of its stdout if that is empty, with the path of
/// the log.
pub(crate) fn log_excerpt(folder: &Path) -> String {
    let tails = [STDERR, STDOUT].into_iter().find_map(|name| tail(&folder.join(name)));
    tails.unwrap_or_else(|| format!("it wrote no log; see {}", folder.display()))
}

/// Returns the last lines of a log with its path; `None` if it is empty.
pub(crate) fn tail(path: &Path) -> Option<String> {
    let end = end(&mut File::open(path).ok()?).ok()?;
    // If the log is longer, this may begin in the middle of a password.
    let skipped = if end.len() as u64 == BYTES_MAX { end.len() / 8 } else { 0 };
    let text: String = secret::mask(&String::from_utf8_lossy(&end)).chars().skip(skipped).collect();
    let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    let last = lines.rchunks(LINES_MAX).next()?;
    Some(format!("last lines of {}:\n  {}", path.display(), last.join("\n  ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_logs_lose_their_middle() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(STDERR);
        let mut writer = append(&path).unwrap();
        let lines: Vec<String> = (0..9000).map(|i| format!("line {i:05}\n")).collect();
        let lines = lines.concat();
        writer.write_all(lines.as_bytes()).unwrap();
        cut(&path, 99_000).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), lines);
        cut(&path, 24_000).unwrap();
        writer.write_all(b"after\n").unwrap();
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.len() < 24_000 && text.starts_with(&lines[..12_000]), "{}", text.len());
        assert!(text.contains("\n[Quorate removed 78808 bytes here"));
        assert!(text.ends_with("08999\nafter\n"));
    }

    #[test]
    fn log_excerpts_are_short_and_prefer_stderr() {
        let folder = tempfile::tempdir().unwrap();
        assert!(log_excerpt(folder.path()).starts_with("it wrote no log; see "));
        std::fs::write(folder.path().join(STDOUT), "hello\n").unwrap();
        assert!(log_excerpt(folder.path()).ends_with("stdout.log:\n  hello"));
        let many: Vec<String> = (0..5000).map(|i| format!("line {i}\n\n")).collect();
        std::fs::write(folder.path().join(STDERR), many.concat()).unwrap();
        let words = log_excerpt(folder.path());
        assert!(words.contains("stderr.log:\n  line 4992\n") && words.ends_with("\n  line 4999"));
    }
}
