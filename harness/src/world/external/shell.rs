//! Runs the commands of target files with `sh -e`, in the folder of the file, with an environment
//! that avoids common problems.

use nix::unistd::{Gid, Uid, User, geteuid};
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The variable for a command, and the command that runs it. All users can see the arguments of a
/// process, but not its environment, and any command may contain a password.
const SCRIPT: &str = "QUORATE_COMMAND";
const FROM_ENVIRONMENT: &str = "eval \"$QUORATE_COMMAND\"";

/// Variables that are removed: commands only talk to this machine, where a proxy would do harm.
const PROXIES: [&str; 6] =
    ["http_proxy", "https_proxy", "all_proxy", "HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"];

/// The exit code of a shell that did not find a program.
pub const NOT_FOUND: i32 = 127;
/// The words with which the log of a node notes that `restart` has started it again.
pub const RESTARTS: &str = "Quorate restarts it";

/// Runs commands.
#[derive(Clone, Copy, Debug)]
pub struct Shell {
    /// Whether commands run as `nobody` if Quorate runs as root.
    pub unprivileged: bool,
}

impl Shell {
    /// Returns a supervisor that runs this command, and ends with all processes that it starts
    /// when the current thread ends. `flags` are those of [`supervise`](super::supervise).
    pub fn supervised(self, script: &str, flags: &[&str]) -> io::Result<Command> {
        let parent = std::process::id().to_string();
        let flags = [&["--parent", &parent], flags].concat();
        let mut command = self.supervise(&flags, FROM_ENVIRONMENT)?;
        command.env(SCRIPT, script);
        Ok(command)
    }

    /// Creates a folder in which commands can write.
    pub fn create_folder(self, folder: &Path) -> io::Result<()> {
        std::fs::create_dir_all(folder)?;
        if self.unprivileged && geteuid().is_root() {
            let (uid, gid) = nobody();
            std::os::unix::fs::chown(folder, Some(uid.as_raw()), Some(gid.as_raw()))?;
        }
        Ok(())
    }

    /// Returns a supervisor with exactly these flags, whose command all users can see.
    pub(super) fn supervise(self, flags: &[&str], script: &str) -> io::Result<Command> {
        let mut command = Command::new(own_program()?);
        command.arg("supervise").args(flags);
        if self.unprivileged {
            command.arg("--unprivileged");
        }
        command.args(["--", script]).env("PATH", path()).env("PYTHONUNBUFFERED", "1");
        for name in PROXIES {
            command.env_remove(name);
        }
        Ok(command)
    }
}

/// Returns a path that starts this program again, on Linux even if a build has replaced its file.
pub fn own_program() -> io::Result<PathBuf> {
    // Only then, because `ps` shows the name of the path.
    std::env::current_exe().map(|path| if path.exists() { path } else { "/proc/self/exe".into() })
}

/// Returns the search path, plus the folders in which Debian installs servers.
fn path() -> OsString {
    let here = std::env::var_os("PATH").unwrap_or_default();
    let mut folders: Vec<PathBuf> = std::env::split_paths(&here).collect();
    folders.extend(["/usr/sbin", "/sbin"].map(PathBuf::from));
    let versions = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let mut versions: Vec<PathBuf> = versions.map(|version| version.path().join("bin")).collect();
    // Newest version first. Those before 10 have a dot, as in 9.6.
    versions.sort_by_key(|it| (!it.to_string_lossy().contains('.'), it.clone()));
    folders.extend(versions.into_iter().rev());
    std::env::join_paths(folders).unwrap_or(here)
}

/// Returns the words of a command that may be paths.
pub fn words(command: &str) -> impl Iterator<Item = &str> {
    command.split(|c: char| c.is_whitespace() || "\"'`=;&|<>(),".contains(c))
}

/// Checks whether commands can find this program.
pub fn is_in_path(program: &str) -> bool {
    std::env::split_paths(&path()).any(|folder| folder.join(program).is_file())
}

/// Checks whether a shell or Python reports in this output that a program or a module is missing.
/// The exit code shows neither that of a module, nor that of a program inside a pipeline.
pub fn reports_missing(output: &str) -> bool {
    output.lines().map(str::trim).any(|line| {
        line.starts_with("sh: ") && line.ends_with("not found")
            || line.starts_with("ModuleNotFoundError: ")
    })
}

/// Returns a command that repeats this one a second after it ends, unless its program cannot run.
/// The loop belongs to the node, so kills and pauses affect it too. It logs a restart only after
/// that second, because a signal may reach the program before it reaches the loop. The trap lets
/// the program shut down first.
pub(super) fn restarting(script: &str) -> String {
    format!(
        "trap 'exit 143' TERM; set +e; while :; do (set -e\n{script}\n); code=$?
         case $code in 126|127) exit $code; esac
         sleep 1 && echo \"[The node exited with $code. {RESTARTS}]\" >&2; done"
    )
}

/// Returns the user without privileges, and its group.
pub fn nobody() -> (Uid, Gid) {
    const USUAL: u32 = 65_534;
    match User::from_name("nobody") {
        Ok(Some(user)) => (user.uid, user.gid),
        _ => (Uid::from_raw(USUAL), Gid::from_raw(USUAL)),
    }
}
