//! `quorate check`: checks a recorded history.

use super::run::pairs;
use super::{Format, exit_code, usage_error};
use crate::checking::load::{self, LoadedHistory};
use crate::checking::{self, ModelOptions, Request};
use crate::plan::duration;
use crate::report;
use crate::report::dot;
use crate::run::results::VerdictFile;
use crate::terminal::out;
use crate::terminal::output;
use crate::terminal::summary;
use crate::text;
use crate::{errln, outln};
use anyhow::Result;
use quorate_checkers::checker;
use quorate_checkers::format;
use quorate_checkers::history::History;
use quorate_checkers::linearizable;
use quorate_checkers::linearizable::Variant;
use quorate_checkers::models::Model;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Verdict;
use std::mem::ManuallyDrop;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Check a recorded history for consistency violations.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate check results/latest\n  quorate check my-history.jsonl --workload register\n  quorate check jepsen/history.edn --model queue\n  quorate check jepsen/history.edn --workload append --model snapshot-isolation\n  quorate check history.bincode.gz --model serializable\n  quorate check etcd-report/\n  quorate check my-history.jsonl --minimal small.jsonl\n  quorate check my-history.jsonl --variant strict\n  quorate check my-history.jsonl --staleness\n  quorate check my-history.jsonl --html report.html\n  quorate check my-history.jsonl --dot - | dot -Tsvg > history.svg\n  quorate check my-history.jsonl --format json | jq .valid"
)]
pub struct Args {
    /// A history file (`-` is stdin), a run folder, or the report folder of etcd's robustness tests
    #[arg(value_name = "HISTORY|RUN")]
    history: PathBuf,
    /// Workload that produced the history [default: from plan.json, or guessed]
    #[arg(short, long, value_name = "W")]
    workload: Option<String>,
    /// What the workload knew but the history does not say: `total=100` or `negative-balances=yes`
    /// for `bank`
    #[arg(long = "workload-opt", value_name = "K=V")]
    workload_options: Vec<String>,
    #[command(flatten)]
    model_options: ModelOptions,
    /// When an operation with an unknown outcome may still take effect
    #[arg(long, value_enum, value_name = "V", default_value = "plain")]
    variant: VariantName,
    /// Number of clients, including idle ones; `--variant durable` uses it to match clients before
    /// and after a crash [default: from plan.json]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    clients: Option<u64>,
    /// Measure how stale register reads are: how much earlier they would have to start for the
    /// history to be linearizable
    #[arg(long)]
    staleness: bool,
    /// The value that every object had at first, as JSON: `0`, `"text"` [default: null]
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    initial: Option<String>,
    /// The format of a history file [default: by its extension and its first bytes]
    #[arg(long, value_name = "FORMAT", value_parser = super::convert::format_named)]
    from: Option<format::Format>,
    /// Stop after this time and report "unknown"; includes the time for `--minimal`
    #[arg(long, value_name = "T", value_parser = duration::parse, default_value = "10m")]
    timeout: Duration,
    /// Threads that check keys in parallel [default: one per core]
    #[arg(long, value_name = "N")]
    threads: Option<usize>,
    /// Shrink a failing history and write the result to this file
    #[arg(long, value_name = "FILE")]
    minimal: Option<PathBuf>,
    /// Write an HTML report to this file
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Write a Graphviz graph to this file: dependencies between transactions, or the order of a
    /// register's values, with cycles in red. `-` prints it instead of the verdict
    #[arg(long, value_name = "FILE")]
    dot: Option<PathBuf>,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
    /// Do not print progress to stderr
    #[arg(short, long)]
    quiet: bool,
}

/// The variants of linearizability.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum VariantName {
    /// At any later time, or never
    Plain,
    /// Before its client gave up waiting, or never
    Strict,
    /// Before its client's next operation, or never
    Durable,
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    if args.threads == Some(0) {
        return Err(usage_error("--threads must be at least 1"));
    }
    let begun = Instant::now();
    let mut loaded = load::load(Path::new("results"), Some(&args.history), args.from)?;
    loaded.history.apply_setup();
    if let Some(initial) = &args.initial {
        loaded.history.set_initial(initial_value(initial)?);
    }
    // The process ends with this command, so freeing millions of values one by one is a waste.
    let loaded = ManuallyDrop::new(loaded);
    let mut request = request(args, &loaded)?;
    if !args.quiet {
        loaded.print_notes();
        if let Some(source) = &request.source {
            errln!("{source}");
        }
    }
    let keys = request.claims.transactions.as_ref().map(|options| options.keys).unwrap_or_default();
    let graph = args.dot.as_ref().map(|_| dot::of_history(&loaded.history, keys)).transpose()?;
    let (verdict, run) = (loaded.check(&request), loaded.run());
    if let Some(path) = &args.minimal {
        request.timeout = args.timeout.saturating_sub(begun.elapsed());
        write_minimal(path, &loaded.history, &request, &verdict)?;
    }
    if let Some(path) = &args.html {
        let page = report::of_history(&loaded.history, &verdict);
        output::write(path, |out| Ok(write!(out, "{page}")?))?;
    }
    match args.dot.as_ref().zip(graph) {
        Some((path, graph)) if path == Path::new("-") => {
            out::bytes(graph.as_bytes());
            return Ok(exit_code(verdict.valid));
        }
        Some((path, graph)) => output::write(path, |out| Ok(out.write_all(graph.as_bytes())?))?,
        None => {}
    }
    match args.format {
        Format::Json => match run {
            Some((plan, folder)) => out::json(&VerdictFile::of(&verdict, plan, folder))?,
            None => out::json(&verdict)?,
        },
        Format::Text => {
            let ModelOptions { models, anomalies, .. } = &args.model_options;
            let is_other = |name: &&String| run.is_some_and(|(plan, _)| plan.workload != **name);
            let named = models.iter().chain(anomalies).chain(args.workload.iter().filter(is_other));
            summary::print(&verdict, &loaded.history, run, &named.cloned().collect::<Vec<_>>());
            if args.staleness {
                outln!("  staleness  {}", staleness(&verdict));
            }
        }
    }
    Ok(exit_code(verdict.valid))
}

/// Parses `--initial`. Plain words are strings, because shells remove the quotes around them.
fn initial_value(text: &str) -> Result<Value> {
    match Value::from_json(text) {
        Some(value) => Ok(value),
        None if text == "nil" || text.contains(['[', '{']) => Err(usage_error(format!(
            "--initial {text} is not JSON; write it like null or '[\"a\",\"b\"]', with the quotes"
        ))),
        None => Ok(Value::str(text)),
    }
}

/// Returns what to check, and within which limits.
fn request(args: &Args, loaded: &LoadedHistory) -> Result<Request> {
    let (plan, workload) = (loaded.plan.as_ref(), args.workload.as_deref());
    let mut request = Request::choose(&loaded.history, plan, workload, &args.model_options)?;
    request.timeout = args.timeout;
    request.threads = args.threads;
    let claims = &mut request.claims;
    claims.variant = match args.variant {
        VariantName::Plain => Variant::Plain,
        VariantName::Strict => Variant::Strict,
        VariantName::Durable => Variant::Durable,
    };
    let has_variants =
        !claims.objects.is_empty() || claims.registers.contains(&Model::Linearizable);
    if args.variant != VariantName::Plain && !has_variants {
        return Err(usage_error("--variant applies only to checks of linearizability; remove it"));
    }
    claims.clients = args.clients.or(claims.clients);
    claims.staleness = args.staleness;
    for (name, value) in pairs("--workload-opt", &args.workload_options)? {
        let is_bank = claims.guarantees.contains(&&checker::BANK);
        let number = value.parse::<i64>().ok().or_else(|| Value::from_json(&value)?.as_int());
        match (name.as_str(), value.as_str(), number) {
            ("total", _, Some(total)) if is_bank => claims.bank.total = Some(total),
            ("negative-balances", "yes" | "no", _) if is_bank => {
                claims.bank.negative = Some(value == "yes");
            }
            _ => {
                let why = "a check takes only total=INTEGER and negative-balances=yes|no of `bank`";
                return Err(usage_error(format!("--workload-opt {name}={value}: {why}")));
            }
        }
    }
    Ok(request)
}

/// Describes the measured staleness.
fn staleness(verdict: &Verdict) -> &str {
    let words = verdict.figures().find_map(|figures| figures.staleness.as_deref());
    words.unwrap_or("not measured: it applies to registers whose linearizability was decided")
}

/// Writes the smallest failing history, if the history fails.
fn write_minimal(
    path: &Path,
    history: &History,
    request: &Request,
    verdict: &Verdict,
) -> Result<()> {
    let Some(small) = checking::minimize(history, request, verdict) else {
        errln!("{} was not written: no violation was found", path.display());
        return Ok(());
    };
    super::convert::write_as(path, &small, format::Format::Jsonl)?;
    // A few operations may look like those of another type of object, or of the workload `set`.
    let objects = &request.claims.objects;
    let named =
        objects.first().filter(|it| it.name() == "set" || linearizable::guess(&small) != *objects);
    let how = named.map(|object| format!(" with --model {}", object.name())).unwrap_or_default();
    let (small, all) = (small.events().len(), text::count_plain(history.events().len(), "event"));
    errln!("shrunk to {small} of {all}; the history still fails{how}");
    Ok(())
}
