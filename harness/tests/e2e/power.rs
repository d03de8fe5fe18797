//! Power failures of real databases. Nodes that root starts have virtual disks; those of other
//! users have a file system in user space.

use crate::real::bench_with;
use crate::skip::report;
use crate::support::{Bench, Ran};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::process::Command;

const CUTS: &str = "--nemesis power --nemesis-interval 2s -t 6 --seed 1";

/// Runs Quorate as the current user and as an ordinary one.
fn as_each_user(bench: &Bench, run: &str, check: impl Fn(&Ran)) {
    let run = format!("run {run} {CUTS}");
    if nix::unistd::geteuid().is_root() {
        check(&bench.quorate(&run.split(' ').collect::<Vec<_>>()));
        bench.expect_served(true);
        // The results folder belongs to the first user.
        std::fs::remove_dir_all(bench.folder.path().join("results")).unwrap();
    }
    check(&bench.as_ordinary_user(&run, "666"));
    bench.expect_served(true);
}

/// With `everysec`, the cut may come right after a sync, and the next write to a register hides
/// a loss. So Redis never syncs here, and has lists, whose later reads all show the loss.
#[test]
fn a_power_cut_loses_writes_that_redis_has_not_synced() {
    let Some(bench) = bench_with(&["redis-server", "mkfs.ext4"]) else { return };
    as_each_user(&bench, "redis --workload append --target-opt fsync=no", |lost| {
        assert!(lost.expect(1).stdout.contains("incompatible-order"), "{}", lost.stdout);
    });
    as_each_user(&bench, "redis --target-opt fsync=always --keep-data", |kept| {
        kept.expect(0);
    });
    let folder = bench.folder.path().to_str().unwrap();
    let disks = Command::new("losetup").arg("--list").output().unwrap();
    let disks = String::from_utf8_lossy(&disks.stdout).into_owned();
    assert!(!disks.contains(folder), "disks are left behind: {disks}");
    let node = bench.latest().join("nodes/n1");
    assert!(std::fs::read_dir(node.join("data")).unwrap().count() > 0, "the data is gone");
    assert!(!node.join("data.ext4").exists());
}

/// Closing a descriptor would flush the mapped page, so Redis is forked before the file is opened.
#[test]
fn a_mapped_file_counts_as_synced_once_the_clients_are_ready() {
    let Some(bench) = bench_with(&["redis-server", "mkfs.ext4", "python3"]) else { return };
    let target = r#"
client = "redis://{ip}:6379"
start = """cd {data}; exec python3 -c '
import mmap, os
wait, go = os.pipe()
if os.fork() == 0:
    os.read(wait, 1)
    os.system("redis-server --bind {ip} --protected-mode no --appendonly yes --appendfsync always")
    os._exit(1)
is_new = not os.path.exists("header")
file = os.open("header", os.O_RDWR | os.O_CREAT)
os.ftruncate(file, 4096)
header = mmap.mmap(file, 4096)
if is_new: header[0] = 7
assert header[0] == 7
os.write(go, b"x")
os.wait()'"""
"#;
    std::fs::write(bench.folder.path().join("f.toml"), target).unwrap();
    as_each_user(&bench, "f.toml -n 1", |kept| {
        kept.expect(0);
    });
}

#[test]
fn etcd_is_linearizable_despite_power_cuts() {
    let Some(bench) = bench_with(&["etcd", "mkfs.ext4"]) else { return };
    as_each_user(&bench, "etcd", |kept| {
        kept.expect(0);
    });
}

#[test]
fn an_interrupt_does_not_reach_the_commands_that_mount_a_disk() {
    if !nix::unistd::geteuid().is_root() {
        report("only root mounts disk images");
        return;
    }
    let Some(bench) = bench_with(&["mkfs.ext4"]) else { return };
    let folder = bench.folder.path();
    let mount = "#!/bin/sh\nmkdir sent && kill -TERM -$PPID\nexec /bin/mount \"$@\"\n";
    std::fs::write(folder.join("mount"), mount).unwrap();
    std::fs::set_permissions(folder.join("mount"), std::fs::Permissions::from_mode(0o755)).unwrap();
    std::fs::write(folder.join("f.toml"), "client = 'true'\nstart = 'cd {data}; sleep 60'")
        .unwrap();
    let mut run = bench.command(&["run", "f.toml", "-n", "1", "--nemesis", "power"]);
    run.env("PATH", format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", folder.display()));
    Ran::from(run.process_group(0).output().unwrap()).expect(2);
}

/// A database would be blamed if it crashed because one of these calls failed.
#[test]
fn files_and_folders_work_after_their_removal() {
    let Some(bench) = bench_with(&["perl"]) else { return };
    let target = r#"
        client = 'true'
        start = 'true'
        setup = '''cd {data} && ln -s none link && chown -h $(id -u) link && perl -e '
            open(F, ">f") && unlink("f") && chmod(0600, *F) or die "fchmod: $!";
            mkdir("a") && opendir(A, "a") && rmdir("a") && mkdir("b") or die $!;
            opendir(B, "b") && open(G, ">b/g") or die "new folder: $!";
            rewinddir(B); grep(/g/, readdir(B)) or die "old listing";
            die uc("all calls work")' '''"#;
    std::fs::write(bench.folder.path().join("f.toml"), target).unwrap();
    let ran = bench.as_ordinary_user("run f.toml --nemesis power", "666");
    assert!(ran.stderr.contains("ALL CALLS WORK"), "{}", ran.stderr);
}

/// Its next sync would succeed, although the data is gone.
#[test]
fn a_client_with_an_open_file_prevents_a_power_cut() {
    let bench = Bench::new();
    let target = r#"
        start = 'cd {data}; sleep 1000'
        ready = 'true'
        client = '''exec 3>{data}/f; while read op; do echo '{"type":"ok","value":null}'; done'''"#;
    std::fs::write(bench.folder.path().join("f.toml"), target).unwrap();
    let run = format!("run f.toml -n 1 --workload-opt write=0 --workload-opt cas=0 {CUTS}");
    let ran = bench.as_ordinary_user(&run, "666");
    let said = format!("{}{}", ran.stdout, ran.stderr);
    assert!(said.split_whitespace().collect::<String>().contains("in{data}open"), "{said}");
    ran.expect(2);
}

#[test]
fn a_data_folder_that_was_replaced_cannot_lose_power() {
    let Some(bench) = bench_with(&["redis-server"]) else { return };
    let target = "client = 'redis://{ip}:6379'
        start = 'redis-server --bind {ip} --protected-mode no --dir {data}'";
    for setup in ["rm -rf {data}; mkdir {data}", "ln -sfn $PWD {data}"] {
        let file = format!("{target}\nsetup = '{setup}'");
        std::fs::write(bench.folder.path().join("r.toml"), file).unwrap();
        let ran = bench.as_ordinary_user("run r.toml --nodes 1 --nemesis power -t 1", "666");
        assert!(ran.expect(254).stderr.contains("has replaced {data}"), "{}", ran.stderr);
    }
}

#[test]
fn missing_requirements_for_power_cuts_are_explained() {
    if !nix::unistd::geteuid().is_root() {
        report("only root can take the device away");
        return;
    }
    let ran = Bench::new().as_ordinary_user("run redis --nemesis power", "000");
    assert!(ran.expect(254).stderr.contains("sudo chmod 666 /dev/fuse"), "{}", ran.stderr);
}
