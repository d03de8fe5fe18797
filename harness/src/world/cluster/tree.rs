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
use std::time::{Duration, Instant};

/// The longest wait for a supervisor to start its command.
const START_MAX: Duration = Duration::from_secs(5);
/// The longest wait for parents to react to a signal, for which they need a turn on a CPU.
const TURN_MAX: Duration = Duration::from_secs(1);

/// Like [`signal`], but if a supervisor has nothing to signal yet, waits while it `is_alive`.
pub(crate) async fn signal_command(
    supervisor: Pid,
    sent: Signal,
    is_alive: impl Fn() -> bool,
) -> Result<(), Errno> {
    if sent == Signal::SIGCONT {
        return resume(supervisor).await;
    }
    let until = Instant::now() + START_MAX;
    while is_alive() && !signal(supervisor, sent)? && Instant::now() < until {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    Ok(())
}

/// Continues children before their parents, because a shell with job control gives up on a job that
/// it sees stopped. `script` stops itself once it learns that its child had been stopped, so each
/// parent is continued until it has been seen waiting.
async fn resume(root: Pid) -> Result<(), Errno> {
    let mut all = generations(root);
    send(&all.pop().unwrap_or_default(), Signal::SIGCONT)?;
    while let Some(mut parents) = all.pop() {
        let until = Instant::now() + TURN_MAX;
        send(&parents, Signal::SIGCONT)?;
        while !parents.is_empty() && Instant::now() < until {
            tokio::time::sleep(Duration::from_millis(1)).await;
            parents.retain(|pid| is_in(*pid, &['R', 'T']));
            let stopped = parents.iter().copied().filter(|pid| is_in(*pid, &['T']));
            send(&Vec::from_iter(stopped), Signal::SIGCONT)?;
        }
    }
    Ok(())
}

/// Sends a signal to all descendants of `root`, but not to `root` itself. Returns whether there
/// were any, or the first error of a process that is still running.
///
/// Before SIGKILL, all processes are stopped, so that none can start another that would escape.
pub(crate) fn signal(root: Pid, signal: Signal) -> Result<bool, Errno> {
    let pids = match signal {
        Signal::SIGSTOP => return Ok(!stop(root, TURN_MAX)?.is_empty()),
        // The youngest first, because the end of a parent would wake its jobs with SIGHUP.
        Signal::SIGKILL => {
            BTreeSet::from_iter(stop(root, Duration::ZERO)?).into_iter().rev().collect()
        }
        _ => generations(root).concat(),
    };
    send(&pids, signal).map(|()| !pids.is_empty())
}

/// Stops all descendants, and returns them. Repeats until there are no new ones, because processes
/// may start others until they are stopped. Until `patience` ends, children wait for their parents,
/// which must not see them stopped.
fn stop(root: Pid, patience: Duration) -> Result<Vec<Pid>, Errno> {
    let (mut stopped, until) = (BTreeSet::<Pid>::new(), Instant::now() + patience);
    loop {
        let all = generations(root);
        if all.iter().flatten().all(|pid| stopped.contains(pid)) {
            return Ok(all.concat());
        }
        for (parents, children) in [&Vec::new()].into_iter().chain(&all).zip(&all) {
            while Instant::now() < until && parents.iter().any(|pid| is_in(*pid, &['R'])) {
                std::thread::sleep(Duration::from_micros(100));
            }
            send(children, Signal::SIGSTOP)?;
            stopped.extend(children);
        }
    }
}

fn send(pids: &[Pid], signal: Signal) -> Result<(), Errno> {
    pids.iter().map(|pid| kill(*pid, signal)).filter(|sent| *sent != Err(Errno::ESRCH)).collect()
}

/// Returns the living children of `root`, then their children, and so on.
pub(crate) fn generations(root: Pid) -> Vec<Vec<Pid>> {
    let mut children: BTreeMap<Pid, Vec<Pid>> = BTreeMap::new();
    for (pid, parent) in processes() {
        children.entry(Pid::from_raw(parent)).or_default().push(Pid::from_raw(pid));
    }
    let generations = std::iter::successors(children.remove(&root), |parents| {
        Some(parents.iter().filter_map(|it| children.remove(it)).flatten().collect())
    });
    generations.take_while(|it| !it.is_empty()).collect()
}

/// Checks the state of a process, such as `R` (running) or `T` (stopped); false without `/proc`.
fn is_in(pid: Pid, states: &[char]) -> bool {
    let stat = std::fs::read(format!("/proc/{pid}/stat")).unwrap_or_default();
    String::from_utf8_lossy(&stat).rsplit_once(") ").is_some_and(|it| it.1.starts_with(states))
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

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn wrappers_do_not_notice_pauses() {
        use std::io::Read;
        use std::process::{Command, Stdio};
        // It prints a line when `script` has begun.
        let script = "script -qec 'cat; echo; exec sleep 600' /dev/null";
        let wrapper =
            format!("bash -c \"set -m; {script} & fg %1 >&2\" </dev/null 2>/dev/null; exit");
        let mut shell = Command::new("sh");
        shell.args(["-c", &wrapper]);
        let mut shell = shell.stdout(Stdio::piped()).spawn().unwrap();
        shell.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        let root = Pid::from_raw(shell.id().cast_signed());
        let _ends = scopeguard::guard((), |()| _ = (signal(root, Signal::SIGKILL), shell.wait()));
        for _ in 0..100 {
            for sent in [Signal::SIGSTOP, Signal::SIGCONT] {
                signal_command(root, sent, || true).await.unwrap();
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            let all = generations(root).concat();
            assert!(!all.is_empty() && !all.iter().any(|it| is_in(*it, &['T'])));
        }
    }

    #[test]
    fn process_names_may_contain_parentheses() {
        assert_eq!(parent_if_alive("7 (a) S 1) S 42 7 7 0"), Some(42));
        assert_eq!(parent_if_alive("7 (sh) Z 42 7"), None);
        assert_eq!(parent_if_alive(""), None);
    }
}
