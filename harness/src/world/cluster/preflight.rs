//! Checks before a run starts for problems that would stop it later: a folder that is not
//! writable, a full disk, too few file descriptors.

use super::node_folder;
use anyhow::{Result, anyhow, ensure};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::statvfs::statvfs;
use quorate_targets::node::NodeId;
use std::io::{self, ErrorKind, Write};
use std::path::Path;

/// The minimum free disk space: enough for the journals, logs and history of a short run.
const SPACE_MIN: u64 = 32 << 20;
/// The size of the file that tests whether writing works.
const PROBE_BYTES: usize = 64 << 10;
/// File descriptors that are needed for a cluster of any size.
const FILES_BASE: u64 = 100;

fn full(folder: &Path) -> anyhow::Error {
    let (free, needed) = (free_bytes(folder).unwrap_or(0) >> 20, SPACE_MIN >> 20);
    anyhow!(
        "the disk of {} is full: {free} MiB are free and a run needs {needed} or more; free some \
         space, or choose another folder with `--results DIR`",
        folder.display()
    )
}

/// Creates the run folder and the folders of its nodes, and checks that a cluster of `members`
/// with this many clients can run there. Raises the process's limit of open files if it is too
/// low.
pub fn preflight(folder: &Path, members: &[NodeId], clients: usize) -> Result<()> {
    let to_error = |path: &Path, source: io::Error| match source.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => full(folder),
        _ => anyhow!(
            "cannot write to the run's folder {}; check its permissions, or choose another with \
             `--results DIR`: {source}",
            path.display()
        ),
    };
    for node in members {
        let data = node_folder(folder, *node).join("data");
        std::fs::create_dir_all(&data).map_err(|error| to_error(&data, error))?;
    }
    write_probe(folder).map_err(|error| to_error(folder, error))?;
    check_space(folder)?;
    open_files(members.len(), clients)
}

/// Fails if the disk is known to be almost full. Nodes run out of space before the harness does,
/// because they create large files, and cannot use the space that is reserved for root.
pub fn check_space(folder: &Path) -> Result<()> {
    ensure!(!free_bytes(folder).is_ok_and(|free| free < SPACE_MIN), full(folder));
    Ok(())
}

fn write_probe(folder: &Path) -> io::Result<()> {
    let mut file = tempfile::tempfile_in(folder)?;
    file.write_all(&vec![0; PROBE_BYTES])?;
    file.sync_all()
}

/// Multiplies numbers whose types depend on the system.
fn product(a: impl Into<u64>, b: impl Into<u64>) -> u64 {
    a.into() * b.into()
}

/// Returns the space that is available to ordinary users.
fn free_bytes(folder: &Path) -> nix::Result<u64> {
    let stats = statvfs(folder)?;
    Ok(product(stats.blocks_available(), stats.fragment_size()))
}

/// Checks the limit of open files, and raises it if necessary. A link needs a listener and two
/// connections, a client one connection to each node.
fn open_files(nodes: usize, clients: usize) -> Result<()> {
    let n = nodes as u64;
    let needed = FILES_BASE + 3 * n * n.saturating_sub(1) + n * (clients as u64 + 4);
    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) else { return Ok(()) };
    // A client that is a process needs three files instead of a connection.
    let wanted = hard.min(3 * needed);
    let is_raised = soft < wanted && setrlimit(Resource::RLIMIT_NOFILE, wanted, hard).is_ok();
    let limit = if is_raised { wanted } else { soft };
    ensure!(
        limit >= needed,
        "a run with {nodes} nodes needs {needed} open files, but the limit is {hard}; raise it \
         with `ulimit -n {needed}`, or use fewer nodes"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_data_folders_are_created() {
        let results = tempfile::tempdir().unwrap();
        let run = results.path().join("raft-kv-register/now");
        preflight(&run, &[1, 2, 3].map(NodeId), 10).unwrap();
        assert!(run.join("nodes/n3/data").is_dir());
        assert_eq!(std::fs::read_dir(&run).unwrap().count(), 1);
    }

    #[test]
    fn a_folder_that_cannot_be_created_is_named_in_the_error() {
        let results = tempfile::tempdir().unwrap();
        let file = results.path().join("results");
        std::fs::write(&file, "in the way").unwrap();
        let error = preflight(&file.join("run"), &[NodeId(1)], 1).unwrap_err();
        assert!(error.to_string().starts_with("cannot write"), "{error}");
        assert!(error.to_string().contains("results/run/nodes/n1/data"), "{error}");
    }

    #[test]
    fn too_many_nodes_for_the_open_file_limit_are_rejected() {
        let error = open_files(60_000, 10).unwrap_err().to_string();
        assert!(error.contains("ulimit -n"), "{error}");
    }
}
