//! Runs the binary like a user, in temporary folders and with one cluster at a time.

use crate::binary;
use quorate_targets::bugs;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A test holds this lock while it runs a cluster. Several clusters would slow each other down
/// too much on a small machine.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// A temporary folder for results, together with the right to run a cluster.
pub(crate) struct Bench {
    pub(crate) folder: tempfile::TempDir,
    _turn: MutexGuard<'static, ()>,
}

/// The exit code and the output of a command.
pub(crate) struct Ran {
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Bench {
    pub(crate) fn new() -> Bench {
        let turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
        Bench { folder: tempfile::tempdir().unwrap(), _turn: turn }
    }

    pub(crate) fn command(&self, args: &[&str]) -> Command {
        binary::command(self.folder.path(), args)
    }

    pub(crate) fn quorate(&self, args: &[&str]) -> Ran {
        Ran::from(self.command(args).output().unwrap())
    }

    /// Runs the command as an ordinary user. If the tests run as root, the devices that this user
    /// needs get these permissions; 666 is usual.
    pub(crate) fn as_ordinary_user(&self, args: &str, permissions: &str) -> Ran {
        let folder = self.folder.path();
        // The process that cleans up after an earlier run may still execute the copy.
        if !folder.join("quorate").exists() {
            std::fs::copy(env!("CARGO_BIN_EXE_quorate"), folder.join("quorate")).unwrap();
        }
        let mut command = Command::new("sh");
        let mut script = format!("exec ./quorate {args}");
        if nix::unistd::geteuid().is_root() {
            command = Command::new("unshare");
            command.args(["--mount", "sh"]);
            script = format!(
                "rm -f tun fuse; mknod tun c 10 200; mknod fuse c 10 229; chmod {permissions} tun fuse; \
                 mount --bind tun /dev/net/tun; mount --bind fuse /dev/fuse; chown -R 65534 .; \
                 exec setpriv --reuid 65534 --regid 65534 --clear-groups ./quorate {args}"
            );
        }
        let path = "/usr/sbin:/usr/bin:/sbin:/bin";
        Ran::from(
            command.args(["-ec", &script]).current_dir(folder).env("PATH", path).output().unwrap(),
        )
    }

    pub(crate) fn spawn(&self, args: &[&str]) -> Child {
        self.command(args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    /// Runs a target with a built-in bug. Returns the verdict if the run is invalid; otherwise
    /// the run must be valid.
    pub(crate) fn caught(&self, entry: &bugs::Entry, seed: u32) -> Option<Value> {
        let seed = seed.to_string();
        let run = ["run", entry.target, "--seed", &seed, "--bug", entry.name, "--format", "json"];
        // Violations on registers are detected during the run, so the rest of it is not needed.
        let registers = entry.target == "raft-kv" && !entry.run_args.contains(&"--workload");
        let early: &[&str] = if registers { &["--fail-fast"] } else { &[] };
        let ran = self.quorate(&[&run[..], entry.run_args, early].concat());
        if ran.code == Some(0) {
            return None;
        }
        ran.expect(1);
        Some(ran.verdict())
    }

    /// Asserts that one of the first five seeds catches a bug, by an anomaly that this bug
    /// causes.
    pub(crate) fn catches_within_five(&self, entry: &bugs::Entry) {
        let verdict = (1..=5).find_map(|seed| self.caught(entry, seed));
        let verdict =
            verdict.unwrap_or_else(|| panic!("{} was not caught in five runs", entry.name));
        let types = verdict["anomaly_types"].as_array().unwrap();
        let kind = types.iter().any(|t| entry.anomaly.contains(t.as_str().unwrap()));
        assert!(kind, "{}: {types:?} is not what it must cause", entry.name);
    }

    /// Asserts that operations succeeded in the latest run, and that faults took effect if and
    /// only if `faults` is set. The number of operations depends on how busy the machine is.
    #[track_caller]
    pub(crate) fn expect_served(&self, faults: bool) {
        let history = self.history();
        let is_fault = |event: &Value| event["outcome"] == "installed";
        assert_eq!(history.iter().any(is_fault), faults, "whether a fault took effect");
        let ok = history.iter().filter(|event| event["type"] == "ok").count();
        assert!(ok > 50, "only {ok} operations succeeded");
    }

    /// Returns the folder of the latest run.
    pub(crate) fn latest(&self) -> PathBuf {
        self.folder.path().join("results/latest")
    }

    pub(crate) fn history(&self) -> Vec<Value> {
        lines(&self.latest().join("history.jsonl"))
    }
}

impl From<Output> for Ran {
    fn from(output: Output) -> Ran {
        Ran {
            code: output.status.code(),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }
}

impl Ran {
    /// Returns the verdict that `--format json` printed.
    pub(crate) fn verdict(&self) -> Value {
        serde_json::from_str(&self.stdout)
            .unwrap_or_else(|error| panic!("{error}\n{}\n{}", self.stdout, self.stderr))
    }

    #[track_caller]
    pub(crate) fn expect(&self, code: i32) -> &Ran {
        assert_eq!(self.code, Some(code), "stdout:\n{}\nstderr:\n{}", self.stdout, self.stderr);
        self
    }
}

pub(crate) fn lines(path: &Path) -> Vec<Value> {
    std::fs::read_to_string(path)
        .unwrap()
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

/// Returns the processes whose working directory is in `folder`, such as the nodes of its runs.
pub(crate) fn processes_of(folder: &Path) -> Vec<u32> {
    std::fs::read_dir("/proc")
        .unwrap()
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
        .filter(|pid: &u32| {
            std::fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|cwd| cwd.starts_with(folder))
        })
        .collect()
}

/// Waits for an event. Sleeps between two checks, so that the machine is free for other
/// processes.
#[track_caller]
pub(crate) fn wait_for(what: &str, mut happened: impl FnMut() -> bool) {
    let limit = Instant::now() + Duration::from_secs(30);
    while !happened() {
        assert!(Instant::now() < limit, "waited 30 s for {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}
