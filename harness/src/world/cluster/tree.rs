//! Sends signals to all processes of a node: its process and all descendants. Signals to a
//! process group would miss some, because `PostgreSQL`, for example, puts each of its processes
//! into its own group.
//!
//! The root of the tree is a supervisor (see [`supervise`](crate::world::external::supervise))
//! that adopts orphans, so that daemons that leave their parent stay in the tree.

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::collections::{BTreeMap, BTreeSet};

/// Sends a signal to all descendants of `root`, but not to `root` itself. Returns the
/// first error of a process that is still running.
///
/// Before SIGKILL, all processes are stopped, so that none can start another that would escape.
pub(crate) fn signal(root: Pid, signal: Signal) -> Result<(), Errno> {
    match signal {
        Signal::SIGSTOP => stop(root).map(drop),
        Signal::SIGKILL => send(&stop(root)?, signal),
        // Children first, because a shell with job control gives up on a job that is stopped.
        Signal::SIGCONT => send(&Vec::from_iter(descendants(root).into_iter().rev()), signal),
        _ => send(&descendants(root), signal),
    }
}

/// Stops all descendants, and returns them. Repeats until there are no new ones, because processes
/// may start others until they are stopped.
fn stop(root: Pid) -> Result<Vec<Pid>, Errno> {
    let mut stopped = BTreeSet::new();
    loop {
        let all = descendants(root);
        let new: Vec<Pid> = all.iter().copied().filter(|pid| stopped.insert(*pid)).collect();
        if new.is_empty() {
            return Ok(all);
        }
        send(&new, Signal::SIGSTOP)?;
    }
}

fn send(pids: &[Pid], signal: Signal) -> Result<(), Errno> {
    pids.iter().map(|pid| kill(*pid, signal)).filter(|sent| *sent != Err(Errno::ESRCH)).collect()
}

/// Returns the living descendants of `root`.
pub(crate) fn descendants(root: Pid) -> Vec<Pid> {
    let mut children: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    for (pid, parent) in processes() {
        children.entry(parent).or_default().push(pid);
    }
    let mut found = children.remove(&root.as_raw()).unwrap_or_default();
    let mut next = 0;
    while let Some(pid) = found.get(next) {
        found.extend(children.remove(pid).unwrap_or_default());
        next += 1;
    }
    found.into_iter().map(Pid::from_raw).collect()
}

/// Returns all living processes, each with its parent.
#[cfg(target_os = "linux")]
fn processes() -> impl Iterator<Item = (i32, i32)> {
    std::fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(|entry| {
        let pid = entry.file_name().to_str()?.parse().ok()?;
        // Linux cuts off the name of the program, perhaps within a character.
        let stat = std::fs::read(entry.path().join("stat")).ok()?;
        Some((pid, parent_if_alive(&String::from_utf8_lossy(&stat))?))
    })
}

/// The same on systems without `/proc`.
#[cfg(not(target_os = "linux"))]
fn processes() -> Vec<(i32, i32)> {
    use std::process::{Command, Stdio};
    let mut ps = Command::new("ps");
    ps.args(["-A", "-o", "pid=,state=,ppid="]).stdout(Stdio::piped());
    let Ok(ps) = ps.spawn() else { return Vec::new() };
    let own = ps.id().cast_signed();
    let listed = ps.wait_with_output().map(|ended| ended.stdout).unwrap_or_default();
    let listed = String::from_utf8_lossy(&listed);
    let all = listed.lines().filter_map(|line| {
        let (pid, rest) = line.trim_start().split_once(' ')?;
        Some((pid.parse().ok()?, parent_if_alive(&format!("){rest}"))?))
    });
    // `ps` has ended, but lists itself.
    all.filter(|(pid, _)| *pid != own).collect()
}

/// Reads the parent from a line of `/proc/PID/stat`; `None` if the process is dead. The name in
/// parentheses may contain anything, even parentheses.
fn parent_if_alive(stat: &str) -> Option<i32> {
    let (_, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_whitespace();
    let state = fields.next()?;
    let parent = fields.next()?.parse().ok()?;
    // The state is that of the first thread, which may end before the others.
    let has_threads = fields.nth(15).is_some_and(|count| !matches!(count, "0" | "1"));
    (has_threads || !state.starts_with(['Z', 'X'])).then_some(parent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_names_may_contain_parentheses() {
        assert_eq!(parent_if_alive("7 (a) S 1) S 42 7 7 0"), Some(42));
        assert_eq!(parent_if_alive("7 (sh) Z 42 7"), None);
        assert_eq!(parent_if_alive(""), None);
    }
}
