//! Makes the plan of `quorate maelstrom test` from its arguments.

use super::Test;
use crate::cli::run::concurrency;
use crate::errln;
use crate::plan::maelstrom::{INIT_MAX, Log, Maelstrom, Network, members_by_default};
use crate::plan::nemesis::{self, FaultKind};
use crate::plan::{Limits, Plan, catalog};
use crate::run::Run;
use crate::secret;
use crate::text;
use crate::usage::{usage_error, usage_error_from};
use anyhow::{Result, ensure};
use quorate_targets::names::find_named;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use quorate_workloads::registry::{self, Entry};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// The maximum number of nodes.
const NODES_MAX: usize = 100;

/// Workloads that other targets support too.
const SHARED: [&str; 2] = ["g-counter", "pn-counter"];

/// The supported faults.
const FAULTS: [FaultKind; 4] =
    [FaultKind::Partition, FaultKind::Packet, FaultKind::Kill, FaultKind::Pause];

/// Returns the run for the arguments.
pub(super) fn of(args: &Test) -> Result<Run> {
    let program = program(&args.bin)?;
    let workload = workload(&args.workload)?;
    let members = members(args)?;
    let nodes = members.len() as u16;
    let clients = concurrency(&args.concurrency, nodes)?;
    warn_of_dashes(&args.args);
    let seed = Seed(args.seed.unwrap_or_else(crate::cli::run::random_seed));
    let workload_options = workload_options(args, workload, clients / (2 * members.len()));
    let models = args.consistency_models.iter().map(|name| name.trim().trim_start_matches(':'));
    let maelstrom = Maelstrom {
        program,
        arguments: secret::hide_arguments(&args.args),
        members: members.clone(),
        network: Network {
            latency_ms: args.latency,
            latency_dist: args.latency_dist,
            loss_percent: percentage("--loss", args.loss)?,
            duplicate_percent: percentage("--duplicate", args.duplicate)?,
        },
        topology: args.topology,
        models: models.filter(|name| !name.is_empty()).map(str::to_owned).collect(),
        availability: args.availability,
        log: Log { stderr: args.log_stderr, sent: args.log_net_send, received: args.log_net_recv },
    };
    let name = args.bin.file_name().unwrap_or_default().to_string_lossy();
    let mut plan = Plan {
        maelstrom: Some(maelstrom),
        concurrency: clients,
        rate: args.rate,
        time_limit: args.time_limit,
        nemesis_interval: args.nemesis_interval,
        seed,
        workload_options,
        limits: Limits { startup: INIT_MAX, recovery: args.recovery, ..Limits::default() },
        ..Plan::new(&catalog::folder_name(&name), workload.name, nodes)
    };
    let faults = faults(args)?;
    plan.draw_faults(&faults);
    // Maelstrom accepts such a command, so it is no error.
    for fault in faults.iter().filter(|fault| !plan.schedules(**fault)) {
        errln!("warning: --nemesis {fault} has no effect on {}", text::count(nodes.into(), "node"));
    }
    nemesis::aim_at_random_nodes(&mut plan.schedule, &members, seed);
    Run::new(plan, None)
}

fn workload(name: &str) -> Result<&'static Entry> {
    let known = |entry: &&Entry| entry.api == registry::MAELSTROM || SHARED.contains(&entry.name);
    let all = registry::WORKLOADS.iter().filter(known);
    find_named("workload", name, all, |entry| entry.name).map_err(usage_error_from)
}

/// Returns the options of the workload. `groups` is half the number of clients per node.
fn workload_options(args: &Test, workload: &Entry, groups: usize) -> BTreeMap<String, String> {
    let keys = ("key-count", args.key_count);
    let writes = ("max-writes-per-key", Some(args.max_writes_per_key));
    let options = match workload.name {
        // A single object, read as often as it is changed.
        "g-counter" | "pn-counter" => vec![("keys", Some(0)), ("add", Some(1)), ("read", Some(1))],
        "lin-kv" => vec![("keys", Some(groups.max(1) as u64))],
        "txn-list-append" | "txn-rw-register" => {
            vec![keys, writes, ("max-txn-length", Some(args.max_txn_length))]
        }
        "kafka" => vec![keys, writes],
        _ => Vec::new(),
    };
    options.into_iter().filter_map(|(name, n)| Some((name.to_owned(), n?.to_string()))).collect()
}

fn members(args: &Test) -> Result<Vec<NodeId>> {
    let names: Vec<&String> = args.nodes.iter().chain(&args.node).collect();
    let members: Vec<NodeId> = match args.node_count {
        Some(count) => (0..count).map(NodeId).collect(),
        None if names.is_empty() => members_by_default(),
        None => names.into_iter().map(|name| node(name)).collect::<Result<_>>()?,
    };
    let count = members.len();
    let why = format!("{count} nodes: the number of nodes must be from 1 to {NODES_MAX}");
    ensure!((1..=NODES_MAX).contains(&count), usage_error(why));
    let mut sorted = members.clone();
    sorted.sort_unstable();
    if let Some([twice, ..]) = sorted.windows(2).find(|pair| pair[0] == pair[1]) {
        return Err(usage_error(format!("the node {twice} is listed twice")));
    }
    Ok(members)
}

fn node(name: &str) -> Result<NodeId> {
    nemesis::names::node(name).filter(|node| node.to_string() == name).ok_or_else(|| {
        usage_error(format!("`{name}` is not a valid node name: use n1, n2, n3 and so on"))
    })
}

fn percentage(flag: &str, value: f64) -> Result<f64> {
    let error = || usage_error(format!("{flag} {value} is not a percentage from 0 to 100"));
    (0.0..=100.0).contains(&value).then_some(value).ok_or_else(error)
}

/// Warns of arguments that begin with a dash instead of a hyphen. Web pages turn `--nemesis` into
/// such text, and Maelstrom passes it to the program without a warning.
fn warn_of_dashes(arguments: &[String]) {
    for argument in arguments.iter().filter(|argument| argument.starts_with(['–', '—', '−']))
    {
        let name = argument.trim_start_matches(['–', '—', '−', '-']);
        errln!(
            "warning: `{argument}` begins with a dash that is not a hyphen, so it goes to the \
             program as an argument. Did you mean --{name}?"
        );
    }
}

fn faults(args: &Test) -> Result<Vec<FaultKind>> {
    let faults = FaultKind::of_names(&args.nemesis).map_err(usage_error)?;
    match faults.iter().find(|fault| !FAULTS.contains(fault)) {
        Some(fault) => Err(usage_error(format!(
            "--nemesis {fault} is not supported for these nodes; choose from {}",
            FAULTS.map(FaultKind::name).join(", ")
        ))),
        None => Ok(faults),
    }
}

/// Checks that the program can be executed; otherwise the error explains how to fix it.
fn program(path: &Path) -> Result<PathBuf> {
    let shown = path.display();
    let Ok(found) = path.metadata() else {
        return Err(usage_error(format!(
            "--bin {shown}: no such file. --bin takes a path, not a command: to run `python3 node.py`, make `#!/usr/bin/env python3` the first line of node.py and pass its path"
        )));
    };
    ensure!(found.is_file(), usage_error(format!("--bin {shown} is not a file")));
    if found.permissions().mode() & 0o111 == 0 {
        return Err(usage_error(format!("--bin {shown} is not executable; run: chmod +x {shown}")));
    }
    let mut head = Vec::new();
    // An unreadable file may still be executable.
    let read = File::open(path).and_then(|file| file.take(256).read_to_end(&mut head));
    let line = head.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let extension = path.extension().and_then(|extension| extension.to_str());
    let interpreter = match extension {
        Some("py") => "python3",
        Some("rb") => "ruby",
        Some("js" | "mjs") => "node",
        _ => "sh",
    };
    let is_script = head.starts_with(b"#!");
    let is_binary = head.contains(&0);
    if read.is_ok() && !is_script && !is_binary {
        return Err(usage_error(format!(
            "--bin {shown}: the system cannot execute this file. If it is a script, its first line \
             must name the interpreter: #!/usr/bin/env {interpreter}"
        )));
    }
    if is_script && line.ends_with(b"\r") {
        return Err(usage_error(format!(
            "--bin {shown}: the file has Windows line endings; save it with Unix line endings"
        )));
    }
    Ok(path.to_path_buf())
}
