//! Violations in real databases, each with a control run. `.ci/track-record` counts how often
//! they occur.

use crate::real::bench_with;
use crate::support::Bench;
use std::fs;
use std::os::unix::fs::PermissionsExt;

/// Asserts that one of five runs with `broken` shows the anomaly (usually the first one, which
/// ends the series), and that a run with `cure` instead is valid.
fn shows(bench: &Bench, run: &[&str], broken: &[&str], anomaly: &str, cure: &[&str]) {
    let run = [&["run"], run, &["--format", "json"]].concat();
    let mut left = 5;
    loop {
        let repeat = ["--repeat", &left.to_string()];
        let verdict = bench.quorate(&[&run[..], &repeat, broken].concat()).expect(1).verdict();
        if verdict["anomaly_types"].as_array().unwrap().contains(&anomaly.into()) {
            break;
        }
        // Another anomaly also ends the series: Galera sometimes loses a write.
        left -= verdict["runs"].as_array().map_or(1, Vec::len);
        assert!(left > 0, "{verdict}");
    }
    bench.quorate(&[&run[..], cure].concat()).expect(0);
}

#[test]
fn serializable_reads_of_etcd_are_stale() {
    let Some(bench) = bench_with(&["etcd"]) else { return };
    // Nodes lag by less than a millisecond, so only many reads reveal it.
    let run = ["etcd", "-t", "5", "-r", "0", "--nemesis", "none"];
    shows(&bench, &run, &["--target-opt", "serializable=true"], "stale-read", &[]);
}

/// etcd issue 15220. Without progress notifications, the watches are in order.
#[test]
fn etcd_reports_progress_before_sending_all_changes() {
    let Some(bench) = bench_with(&["etcd"]) else { return };
    let run = ["etcd", "--workload", "watch", "--nodes", "1", "-t", "5", "--nemesis", "none"];
    shows(&bench, &run, &["--workload-opt", "progress=true"], "change-after-progress", &[]);
}

/// With this seed, the primary is paused for 4.6 s, which is long enough for a failover.
/// The control waits for both replicas. One is not enough: if the primary resumes during the
/// failover, the replica that was not promoted still acknowledges its writes.
#[test]
fn redis_loses_writes_that_no_replica_has() {
    let Some(bench) = bench_with(&["redis-server", "redis-cli"]) else { return };
    // A folder like `/root`: Sentinel checks with `access(2)` that it may write its configuration.
    fs::set_permissions(bench.folder.path(), fs::Permissions::from_mode(0o700)).unwrap();
    let run = ["redis-sentinel", "--workload", "set", "--workload-opt", "read=0"];
    let pause = ["--nemesis", "pause", "--nemesis-aim", "leader", "--nemesis-interval", "6"];
    let run = [&run[..], &pause, &["-t", "12", "--seed", "11"]].concat();
    shows(&bench, &run, &[], "lost-element", &["--target-opt", "wait=2"]);
}

/// Every node accepts writes, and a commit is only checked for conflicting writes.
#[test]
fn galera_allows_write_skew_at_serializable() {
    let Some(bench) = bench_with(&["mariadbd", "mariadb-install-db"]) else { return };
    let run = ["galera", "--workload", "append", "-t", "4", "--nemesis", "none"];
    shows(&bench, &run, &[], "G2-item", &["--nodes", "1"]);
}

#[test]
fn a_lock_of_redis_has_two_holders_only_if_its_lease_expires() {
    let Some(bench) = bench_with(&["redis-server"]) else { return };
    let run = "redis -w lock --nemesis kill --nemesis-interval 4s -t 10 -r 100 --seed 1";
    let run: Vec<_> = run.split(' ').collect();
    shows(&bench, &run, &["--workload-opt", "lease=1"], "two-holders", &[]);
}
