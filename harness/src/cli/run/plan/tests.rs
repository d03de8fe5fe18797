//! Tests the plans for known databases and for the keys of target files. Nothing is started.

use super::*;
use crate::cli::run::Args;
use crate::plan::known;
use crate::run::results;
use clap::Parser;
use quorate_targets::sim::Conditions;

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    args: Args,
}

/// Resolves the arguments of `quorate run`.
fn resolve(line: &str) -> Result<Run> {
    let args = Line::try_parse_from(["run", "--quiet"].into_iter().chain(line.split(' ')))?.args;
    args.resolve(&args.options)
}

fn error(line: &str) -> String {
    format!("{:#}", resolve(line).err().expect(line))
}

#[test]
fn every_folder_of_a_database_is_complete_and_can_be_planned() {
    const KINDS: [&str; 6] =
        ["coordination", "directory", "key-value", "messaging", "sql", "storage"];
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../databases");
    let folders: Vec<_> = root.read_dir().unwrap().map(|it| it.unwrap().path()).collect();
    assert_eq!(folders.iter().filter(|it| it.is_dir()).count(), known::ALL.len());
    for known in known::ALL {
        let (name, file) = (known.name, known.file().unwrap());
        assert!(file.starts_nodes() && file.name.is_some() && file.summary.is_some(), "{name}");
        assert!(file.options.contains_key("program"), "{name}");
        assert!(KINDS.contains(&file.kind.as_deref().unwrap_or_default()), "{name}");
        // In a shared folder, other servers would delete its temporary tables.
        let setup = file.commands(1).setup.unwrap_or_default();
        assert!(!setup.contains("mariadb-install-db") || setup.contains("--tmpdir"), "{name}");
        let readme = std::fs::read_to_string(root.join(name).join("README.md")).expect(name);
        assert!(readme.contains(file.install.as_ref().expect(name)), "{name}");
        assert!(readme.contains(&format!("quorate run {name} ")), "{name}");
        let workloads = file.workloads(&file.options);
        assert!(!workloads.is_empty(), "{name}");
        for workload in workloads.keys() {
            let run = resolve(&format!("{name} --nemesis kill -w {workload}")).expect(name);
            assert_eq!(run.subject.file().map(|it| it.embedded), Some(known.files));
            // A report that is made later presents the database in the same way.
            let stored = serde_json::to_string(&run.plan).unwrap();
            let read = results::parse_plan(Path::new(name), Ok(stored)).unwrap();
            assert_eq!(read.external, run.plan.external, "{name}");
        }
    }
}

#[test]
fn options_and_flags_change_what_a_target_file_says() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("my.toml");
    let text = "start = 's'\nclient = 'c'\nmin = '30s'\npromises = { register = '{model}' }\n\
                workload_options = { keys = '{keys}' }\noptions = { model = 'sequential', keys = 7 }";
    std::fs::write(&path, text).unwrap();
    let line = |more: &str| format!("{} --seed 1 --nemesis kill{more}", path.display());
    let check = |more: &str, expected: (&str, &str, [u64; 3])| {
        let first = resolve(&line(more)).unwrap();
        let command = first.plan.command_line().replace("quorate run ", "");
        let repeated = [resolve(&command).unwrap(), resolve_again(first.plan.clone()).unwrap()];
        for Run { plan, subject, .. } in repeated.iter().chain([&first]) {
            let times = [plan.nemesis_min, plan.time_limit, subject.file().unwrap().timeout];
            let (promise, keys) =
                (&plan.external.as_ref().unwrap().promise, &plan.workload_options["keys"]);
            assert_eq!((&**promise, &**keys, times.map(|it| it.as_secs())), expected, "{more}");
            assert_eq!(plan.schedule, first.plan.schedule);
        }
    };
    check("", ("sequential", "7", [30, 50, 5]));
    let options = " --target-opt model=linearizable --target-opt keys=2";
    check(options, ("linearizable", "2", [30, 50, 5]));
    check(" --nemesis-min 0 --timeout 9s", ("sequential", "7", [0, 20, 9]));
    check(" --nemesis-min 8s -t 20", ("sequential", "7", [8, 20, 5]));
    for (line, part) in [
        (line(" -t 30"), "at least 30s"),
        (line(" --timeout 0"), "at least 1ms"),
        (line(" --target-opt model=sequentail"), "`sequential`"),
        ("raft-kv --timeout 1".into(), "for real databases"),
    ] {
        assert!(error(&line).contains(part), "{}", error(&line));
    }
    let kept = resolve(&line(" --recovery 2s")).unwrap().plan;
    for (change, seconds) in [("timeout = 7", 2), ("recovery = 90", 90)] {
        std::fs::write(&path, format!("{text}\n{change}")).unwrap();
        assert_eq!(resolve_again(kept.clone()).unwrap().plan.limits.recovery.as_secs(), seconds);
    }
    let kept = resolve(&line(" --workload-opt keys=3")).unwrap().plan;
    for (new, keys) in [("'{keys}'", "3"), ("4", "4")] {
        std::fs::write(&path, text.replace("'{keys}'", new)).unwrap();
        assert_eq!(resolve_again(kept.clone()).unwrap().plan.workload_options["keys"], keys);
    }
}

#[test]
fn only_the_nodes_of_a_run_weaken_its_promise() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("my.toml");
    let text = "nodes = 2\nstart = 's'\nclient = 'postgres://{ip}/db'\n\
                node.n2.client = 'postgres://{ip}/db?isolation=repeatable-read'\n\
                node.n3.client = 'postgres://{ip}/db?isolation=read-committed'";
    std::fs::write(&path, text).unwrap();
    for (nodes, model) in [(1, "serializable"), (2, "snapshot-isolation"), (3, "read-committed")] {
        let line = format!("{} -w append --nemesis kill -n {nodes}", path.display());
        assert_eq!(resolve(&line).unwrap().plan.external.unwrap().promise, model);
    }
}

#[test]
fn a_target_file_chooses_its_default_faults() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("my.toml");
    std::fs::write(&path, "start = 's'\nclient = 'c'\nnemesis = 'pause, clock'").unwrap();
    // The clock of such a node cannot be changed, and default faults are then skipped.
    let mine = format!("{} --nodes 3", path.display());
    for (line, faults) in [
        (&*mine, "pause"),
        ("tansu", "pause"),
        ("noida", "pause"),
        ("noida --nemesis kill", "kill"),
    ] {
        assert_eq!(resolve(&format!("{line} --seed 1")).unwrap().plan.nemesis, [faults], "{line}");
    }
    let mut plan = resolve(&mine).unwrap().plan;
    plan.nemesis = defaults::faults(false).map(String::from).into();
    assert!(plan.command_line().contains("--nemesis partition,kill,pause"));
}

#[test]
fn a_plan_has_only_one_subject() {
    let plan = resolve("etcd --nemesis kill").unwrap().plan;
    let plan = Plan { conditions: Some(Conditions::draw(plan.seed)), ..plan };
    assert!(!plan.is_simulated());
    assert_eq!(plan.validate(), Err("etcd cannot be simulated".to_owned()));
}

#[test]
fn like_suggests_only_what_it_accepts() {
    let error = error("ssh:h1 --like etdc");
    assert!(error.contains("`etcd`") && !error.contains("raft-kv"), "{error}");
}
