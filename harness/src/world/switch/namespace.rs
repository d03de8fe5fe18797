//! The network namespace of a run, in which the harness and its clients live. The nodes have
//! their own namespaces beside it.
//!
//! Ordinary users may create one in a user namespace (`user_namespaces(7)`). They keep their user
//! ID there, so files have the usual owners, and databases that refuse to run as root start.

use super::{Switch, loopback};
use anyhow::{Context, Result};
use nix::sched::{CloneFlags, unshare};
use nix::unistd::{getegid, geteuid};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use std::process::{ExitCode, Stdio};
use std::sync::OnceLock;

/// Set to `loopback` to run without namespaces. Nodes then listen on 127.x.y.z.
pub const VARIABLE: &str = "QUORATE_NETWORK";

static ENTERED: OnceLock<Result<(), String>> = OnceLock::new();

/// Moves this process into its own network namespace. Existing threads stay outside. Without root
/// privileges, the process must not have any other threads. Later calls return the result of the
/// first. The error says what went wrong and what to do.
pub fn enter() -> Result<(), &'static str> {
    test()?;
    let entered = ENTERED.get_or_init(|| join().map_err(|error| format!("{error:#}")));
    entered.as_ref().copied().map_err(String::as_str)
}

/// Returns what [`enter`] would return, without entering. A child process tries everything, because
/// a process cannot leave a namespace that turns out to be useless.
pub fn test() -> Result<(), &'static str> {
    static TESTED: OnceLock<Result<(), String>> = OnceLock::new();
    let test = || {
        if std::env::var_os(VARIABLE).is_some_and(|value| value == "loopback") {
            return Err(format!("{VARIABLE}=loopback"));
        }
        test_in_child().map_err(|error| format!("{error:#}"))
    };
    let result = ENTERED.get().unwrap_or_else(|| TESTED.get_or_init(test));
    result.as_ref().copied().map_err(String::as_str)
}

/// Makes [`enter`] fail with this reason.
pub fn disable(why: &str) {
    // Has no effect if the process has already entered.
    let _ = ENTERED.set(Err(why.to_owned()));
}

/// Returns whether this process has its own network namespace.
pub fn is_entered() -> bool {
    matches!(ENTERED.get(), Some(Ok(())))
}

fn test_in_child() -> Result<()> {
    let program = std::env::current_exe()?;
    let mut child = std::process::Command::new(program);
    let child = child.arg("try-network").stdin(Stdio::null()).output()?;
    anyhow::ensure!(child.status.success(), "{}", String::from_utf8_lossy(&child.stdout).trim());
    Ok(())
}

/// `quorate try-network`: checks whether nodes can have network namespaces here. Prints the
/// reason if not.
pub fn main() -> Result<ExitCode> {
    if let Err(error) = join().and_then(|()| connect_two_nodes()) {
        crate::outln!("{error:#}");
        return Ok(ExitCode::FAILURE);
    }
    Ok(ExitCode::SUCCESS)
}

fn connect_two_nodes() -> Result<()> {
    // The errors of the library do not name the file.
    const TUN: &str = "/dev/net/tun";
    std::fs::OpenOptions::new().read(true).write(true).open(TUN).with_context(|| {
        format!(
            "cannot open {TUN}; make it accessible with `sudo chmod 666 {TUN}`, which is the usual \
             default"
        )
    })?;
    Switch::start(&[NodeId(1), NodeId(2)], Seed(0), std::time::Instant::now()).map(drop)
}

fn join() -> Result<()> {
    if !geteuid().is_root() {
        enter_user_namespace().with_context(|| advice("network namespaces"))?;
    }
    unshare(CloneFlags::CLONE_NEWNET).with_context(|| advice("network namespaces"))?;
    loopback::set_up().context("cannot set up the loopback device")
}

/// Moves this process, which must have no other threads, into a user namespace in which it may
/// create namespaces of all kinds. It keeps its user and group IDs.
pub(in crate::world) fn enter_user_namespace() -> Result<()> {
    let (user, group) = (geteuid(), getegid());
    unshare(CloneFlags::CLONE_NEWUSER)?;
    // Without this, ordinary users may not write the group map.
    std::fs::write("/proc/self/setgroups", "deny")?;
    std::fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
    std::fs::write("/proc/self/gid_map", format!("{group} {group} 1"))?;
    Ok(())
}

/// Returns an error message that names the system setting that forbids `things`, if it can be
/// found.
pub(in crate::world) fn advice(things: &str) -> String {
    let settings = [
        ("kernel.apparmor_restrict_unprivileged_userns", "1", "0"),
        ("kernel.unprivileged_userns_clone", "0", "1"),
        ("user.max_user_namespaces", "0", "10000"),
        ("user.max_net_namespaces", "0", "10000"),
    ];
    let is = |name: &str, value: &str| {
        let path = format!("/proc/sys/{}", name.replace('.', "/"));
        std::fs::read_to_string(path).is_ok_and(|text| text.trim() == value)
    };
    let fix = match settings.iter().find(|(name, forbids, _)| is(name, forbids)) {
        Some((name, _, allows)) => format!("to enable them: sudo sysctl -w {name}={allows}"),
        None => "in a container, run it with `--privileged` (Docker, Podman)".to_owned(),
    };
    format!("this system does not allow {things}; {fix}")
}
