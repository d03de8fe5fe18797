//! `quorate maelstrom`: Maelstrom's command line and protocol, without a JVM.

mod levels;
mod plan;

use super::exit_code;
use super::new::NODES;
use super::run::Output;
use crate::outln;
use crate::plan::duration;
use crate::plan::maelstrom::{LatencyDist, Topology, defaults};
use crate::terminal::output::write_folder;
use crate::usage::usage_error;
use anyhow::Result;
use clap::{Arg, ArgAction, Subcommand};
use quorate_checkers::verdict::Valid;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// Test nodes that speak Maelstrom's protocol over stdin and stdout.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate maelstrom test -w echo --bin ./echo.py --node-count 1 --time-limit 10\n  quorate maelstrom test -w broadcast --bin ./broadcast.py --rate 100 --latency 100 --nemesis partition\n\nExample nodes: quorate maelstrom new nodes. Protocol: docs/maelstrom.md"
)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    Test(Box<Test>),
    Levels(levels::Args),
    /// Write example nodes in Python: a correct one and a buggy one for each workload.
    #[command(after_help = "Example:\n  quorate maelstrom new nodes\n  \
        quorate maelstrom test -w echo --bin nodes/echo.py --time-limit 5")]
    New {
        /// Folder to create
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
    /// Browse results in a web browser, as `quorate serve`
    Serve(super::serve::Args),
    #[command(hide = true)]
    Analyze(Unsupported),
    #[command(hide = true)]
    Demo(Unsupported),
    #[command(hide = true)]
    Doc(Unsupported),
}

/// The arguments of a Maelstrom command that is not supported. Its error names the replacement.
#[derive(clap::Args, Debug)]
struct Unsupported {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    _arguments: Vec<String>,
}

/// Start nodes, send them requests, inject faults, and check the replies.
#[derive(clap::Parser, Clone, Debug)]
#[command(
    args_override_self = true,
    args = jepsen_options(),
    after_help = "Examples:\n  quorate maelstrom test -w echo --bin ./echo.py --node-count 1 --time-limit 10\n  quorate maelstrom test -w unique-ids --bin ./ids --rate 1000 --availability total --nemesis partition\n  quorate maelstrom test -w broadcast --bin ./broadcast --node-count 25 --rate 100 --latency 100\n  quorate maelstrom test -w lin-kv --bin ./raft.py --concurrency 4n --nemesis partition,kill -- --verbose"
)]
#[expect(clippy::struct_field_names, reason = "each field is a flag, whose name is Maelstrom's")]
struct Test {
    /// Executable that runs one node
    #[arg(long, value_name = "FILE")]
    bin: PathBuf,
    /// Arguments for it, after `--`
    #[arg(value_name = "ARGS")]
    args: Vec<String>,
    /// echo, unique-ids, broadcast, g-set, g-counter, pn-counter, lin-kv, txn-list-append,
    /// txn-rw-register or kafka
    #[arg(short, long, value_name = "NAME", default_value = "lin-kv")]
    workload: String,
    /// Number of nodes, which are then called n0, n1, ... [default: five, called n1 to n5]
    #[arg(long, value_name = "N")]
    node_count: Option<u16>,
    /// The nodes' names, such as n1,n2,n3
    #[arg(long, value_name = "N,N", value_delimiter = ',')]
    nodes: Vec<String>,
    /// The name of one node (repeatable)
    #[arg(short, long, value_name = "N")]
    node: Vec<String>,
    /// Number of clients; `2n` means two per node
    #[arg(short, long, value_name = "C", default_value = "1n")]
    concurrency: String,
    /// Operations per second across all clients; 0 = none, to watch the nodes on their own
    #[arg(short, long, value_name = "R", default_value_t = defaults::RATE)]
    rate: f64,
    /// How long to send requests; a plain number means seconds
    #[arg(long, value_name = "T", default_value = "60", value_parser = duration::parse)]
    time_limit: Duration,
    /// Faults to inject: partition, kill, pause, packet
    #[arg(long, value_name = "F,F", value_delimiter = ',')]
    nemesis: Vec<String>,
    /// Average length of each fault, and of the pause between faults
    #[arg(long, value_name = "T", default_value = "10", value_parser = duration::parse)]
    nemesis_interval: Duration,
    /// How long nodes may take to converge when all faults are over
    #[arg(long, value_name = "T", default_value = "10", value_parser = duration::parse)]
    recovery: Duration,
    /// Mean latency between nodes, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 0)]
    latency: u64,
    /// Distribution of the latency
    #[arg(long, value_enum, value_name = "DIST", default_value = "constant")]
    latency_dist: LatencyDist,
    /// Percentage of messages between nodes to drop
    #[arg(long, value_name = "PERCENT", default_value_t = 0.0)]
    loss: f64,
    /// Percentage of messages between nodes to duplicate
    #[arg(long, value_name = "PERCENT", default_value_t = 0.0)]
    duplicate: f64,
    /// The share of operations that must succeed: `total`, or a number from 0 to 1
    #[arg(long, value_name = "SHARE", value_parser = availability)]
    availability: Option<f64>,
    /// broadcast: the topology to send to the nodes
    #[arg(long, value_enum, value_name = "SHAPE", default_value = "grid")]
    topology: Topology,
    /// Transactions: the models to check (`quorate list models`)
    #[arg(long, value_name = "M,M", value_delimiter = ',', default_value = "strict-serializable")]
    consistency_models: Vec<String>,
    /// Transactions: number of keys in use at once
    #[arg(long, value_name = "N")]
    key_count: Option<u64>,
    /// Transactions: maximum number of operations in each
    #[arg(long, value_name = "N", default_value_t = 4)]
    max_txn_length: u64,
    /// Transactions and kafka: maximum number of writes per key
    #[arg(long, value_name = "N", default_value_t = 16)]
    max_writes_per_key: u64,
    /// Run up to N times with consecutive seeds; stop at the first run that is not valid
    #[arg(long, value_name = "N", default_value_t = 1)]
    test_count: u32,
    /// Seed for operations and faults, and for the latency and loss of the n-th message on each
    /// link [default: random, printed]
    #[arg(long, value_name = "S")]
    seed: Option<u64>,
    /// Print what nodes write to stderr
    #[arg(long)]
    log_stderr: bool,
    /// Print messages as they are sent
    #[arg(long)]
    log_net_send: bool,
    /// Print messages as they are delivered
    #[arg(long)]
    log_net_recv: bool,
    #[command(flatten)]
    output: Output,
}

/// Returns the options of Jepsen that Maelstrom accepts. They have no effect here.
fn jepsen_options() -> impl Iterator<Item = Arg> {
    let option = |name: &'static str| Arg::new(name).long(name).hide(true);
    let flags = ["no-ssh", "leave-db-running", "logging-json", "strict-host-key-checking"];
    let flags = flags.map(|name| option(name).action(ArgAction::SetTrue));
    flags.into_iter().chain(["username", "password", "ssh-private-key"].map(option))
}

fn availability(text: &str) -> Result<f64, String> {
    let share = if text == "total" { Some(1.0) } else { text.parse().ok() };
    share
        .filter(|share| (0.0..=1.0).contains(share))
        .ok_or_else(|| "expected `total` or a number from 0 to 1".to_owned())
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    match &args.command {
        Command::Test(args) => test(args),
        Command::Levels(args) => levels::main(args),
        Command::New { folder } => {
            write_folder(folder, NODES)?;
            let shown = folder.display();
            let next = format!("maelstrom test -w echo --bin {shown}/echo.py --time-limit 5");
            outln!("wrote {shown}. Next: quorate {next}");
            Ok(ExitCode::SUCCESS)
        }
        Command::Serve(args) => super::serve::main(args),
        Command::Analyze(_) => Err(usage_error(
            "`analyze` is not supported. To check a run again: quorate check results/latest",
        )),
        Command::Demo(_) => Err(usage_error(
            "`demo` is not supported. For working example nodes: quorate maelstrom new nodes",
        )),
        Command::Doc(_) => Err(usage_error(
            "`doc` is not supported. See docs/maelstrom.md for the protocol, workloads and \
             services",
        )),
    }
}

fn test(args: &Test) -> Result<ExitCode> {
    let mut args = args.clone();
    for _ in 0..args.test_count.max(1) {
        let done = args.output.run_and_print(plan::of(&args)?)?;
        if done.verdict.valid != Valid::True {
            return Ok(exit_code(done.verdict.valid));
        }
        args.seed = Some(done.plan.seed.0.wrapping_add(1));
    }
    Ok(ExitCode::SUCCESS)
}
