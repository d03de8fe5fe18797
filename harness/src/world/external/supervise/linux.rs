//! What only Linux offers to a supervisor: namespaces, capabilities, and signals from the kernel
//! when a process ends.

use crate::world::external::shell;
use crate::world::switch::namespace;
use caps::{CapSet, Capability};
use nix::libc;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl;
use nix::sys::signal::Signal;
use nix::unistd::{geteuid, setgroups, setresgid, setresuid};

/// Asks the kernel to send this signal when the thread that started this process ends.
pub(super) fn end_with_parent(signal: Signal) -> nix::Result<()> {
    prctl::set_pdeathsig(signal)
}

/// Gives up the rights of root, except to read all files. In Docker, root lacks this right.
pub(super) fn become_nobody() -> anyhow::Result<()> {
    let (uid, gid) = shell::nobody();
    extend_capabilities_to_access()?;
    prctl::set_keepcaps(true)?;
    setgroups(&[])?;
    setresgid(gid, gid, gid)?;
    setresuid(uid, uid, uid)?;
    // Only ambient capabilities survive the start of an ordinary program.
    let mut kept = caps::read(None, CapSet::Permitted)?;
    kept.retain(|it| *it == Capability::CAP_DAC_READ_SEARCH);
    for set in [CapSet::Effective, CapSet::Permitted, CapSet::Inheritable, CapSet::Ambient] {
        caps::set(None, set, &kept)?;
    }
    if kept.is_empty() && std::env::current_dir().and_then(std::fs::read_dir).is_err() {
        eprintln!(
            "quorate: nodes run as `nobody`, who cannot read this folder. Use a folder that all \
             users can read, or start the container with --cap-add DAC_READ_SEARCH"
        );
    }
    Ok(())
}

/// Makes `access(2)` respect the capabilities of users other than root. Many databases call it, and
/// would otherwise not find their files below a private folder such as `/root`.
#[expect(unsafe_code, reason = "none of our crates has a safe form of this call")]
fn extend_capabilities_to_access() -> nix::Result<()> {
    // With the bit below, a program that starts as root could no longer give up its rights.
    prctl::set_no_new_privs()?;
    // SAFETY: the call takes only numbers. Containers may forbid it, which affects only `access`.
    unsafe { libc::prctl(libc::PR_SET_SECUREBITS, libc::SECBIT_NO_SETUID_FIXUP as libc::c_ulong) };
    Ok(())
}

/// Creates a PID namespace, whose process 1 will be the next child. Returns whether that
/// succeeded.
pub(super) fn enter_namespace() -> bool {
    let is_allowed = geteuid().is_root()
        || namespace::enter_user_namespace().is_ok()
            && keep_capabilities([Capability::CAP_SYS_ADMIN]);
    is_allowed && unshare(CloneFlags::CLONE_NEWPID).is_ok()
}

/// Makes these capabilities survive the start of another program, where ordinary users lose
/// all others.
fn keep_capabilities(capabilities: impl IntoIterator<Item = Capability>) -> bool {
    let capabilities = capabilities.into_iter().collect();
    let sets = [CapSet::Inheritable, CapSet::Ambient];
    sets.into_iter().all(|set| caps::set(None, set, &capabilities).is_ok())
}

/// Prepares the namespace, as its process 1.
pub(super) fn prepare_namespace() -> anyhow::Result<()> {
    // Numbers continue from ours outside, if the system allows it. Otherwise a restarted node would
    // get the number in its old PID file, and conclude that it is running already.
    if let Ok(outside) = std::fs::read_link("/proc/self") {
        let _ = std::fs::write("/proc/sys/kernel/ns_last_pid", outside.display().to_string());
    }
    // The outer supervisor needs its own `/proc` to find its descendants.
    unshare(CloneFlags::CLONE_NEWNS)?;
    // Our mounts stay in this namespace, but unmounts outside must also take effect here.
    let (none, slave) = (None::<&str>, MsFlags::MS_REC | MsFlags::MS_SLAVE);
    mount(none, "/", none, slave, none)?;
    // Containers may forbid this. Most databases never read `/proc`.
    let _ = mount(Some("proc"), "/proc", Some("proc"), MsFlags::empty(), none);
    anyhow::ensure!(keep_capabilities([]), "cannot drop the capabilities of the node");
    Ok(())
}
