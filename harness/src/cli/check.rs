//! `quorate check`: checks a recorded history.

use super::input::Input;
use super::run::pairs;
use super::{Format, exit_code, usage_error};
use crate::checking::load::{self, LoadedHistory};
use crate::checking::{self, LATE, ModelOptions, Request};
use crate::plan::{Plan, duration};
use crate::report;
use crate::report::dot;
use crate::run::results::VerdictFile;
use crate::terminal::output::{self, is_stdout};
use crate::terminal::{out, summary};
use crate::text;
use crate::{errln, outln};
use anyhow::{Result, ensure};
use clap::FromArgMatches;
use quorate_checkers::ambiguity::misnamed_field;
use quorate_checkers::checker::{self, Claims};
use quorate_checkers::format;
use quorate_checkers::history::History;
use quorate_checkers::linearizable::{self, Deadlines, ModelKind, Variant};
use quorate_checkers::models::Model;
use quorate_checkers::transactions::Workload;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{Valid, Verdict};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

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
    #[command(flatten)]
    input: Input,
    /// Stop after this time and report "unknown"; includes reading a file, `--minimal`, `--html`
    /// and `--dot`
    #[arg(long, value_name = "T", value_parser = duration::parse, default_value = "10m")]
    timeout: Duration,
    /// Threads that check keys in parallel [default: one per core]
    #[arg(long, value_name = "N")]
    threads: Option<usize>,
    /// Shrink a failing history and write it to this file as JSON lines. `-` prints it instead of
    /// the verdict
    #[arg(long, value_name = "FILE")]
    minimal: Option<PathBuf>,
    /// Write an HTML report to this file. `-` prints it instead of the verdict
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

impl Args {
    /// Returns the files to write.
    fn outputs(&self) -> impl Iterator<Item = &PathBuf> {
        [&self.dot, &self.html, &self.minimal].into_iter().flatten()
    }

    /// Refuses wrong arguments before a long history is read.
    fn validate(&self) -> Result<()> {
        ensure!(self.threads != Some(0), usage_error("--threads must be at least 1"));
        let printed = self.outputs().filter(|path| is_stdout(path)).count();
        ensure!(printed <= 1, usage_error("only one of --dot, --html and --minimal can be `-`"));
        let places: Vec<_> = self.outputs().flat_map(std::path::absolute).collect();
        let repeats = (1..places.len()).any(|at| places[..at].contains(&places[at]));
        ensure!(!repeats, usage_error("--dot, --html and --minimal need different files"));
        places.iter().try_for_each(|path| output::expect_folder(path))?;
        self.outputs().try_for_each(|path| load::protect(&self.history, path))
    }

    /// Returns the models, anomalies, workload and options that replace the checks of a run.
    fn requested(&self, plan: Option<&Plan>) -> Vec<String> {
        let ModelOptions { models, anomalies, .. } = &self.model_options;
        let workload = self.workload.iter().filter(|it| plan.is_some_and(|p| p.workload != **it));
        let has_options = self.input.initial.is_some()
            || !self.workload_options.is_empty()
            || self.variant != VariantName::Plain
            || self.model_options.has_rules();
        let named = models.iter().chain(anomalies).chain(workload).cloned();
        named.chain(has_options.then(|| "other options".to_owned())).collect()
    }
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
    args.validate()?;
    let read = load::to_check(&args.history, args.input.from, args.timeout)?;
    let Some((mut loaded, deadline)) = read else {
        let verdict = checking::undecided(format!("{LATE} before the history was read."));
        for path in args.outputs() {
            write_text(path, None)?;
        }
        match args.format {
            _ if args.outputs().any(|path| is_stdout(path)) => {}
            Format::Json => out::json(&verdict)?,
            Format::Text => summary::print_conclusion(&verdict, None, &[]),
        }
        return Ok(exit_code(verdict.valid));
    };
    args.input.apply(&mut loaded)?;
    let loaded = leak(loaded);
    let mut request = request(args, loaded)?;
    if !args.quiet {
        loaded.print_notes();
        if let Some(source) = request.source.as_ref().filter(|_| loaded.unclear(true).is_none()) {
            errln!("{source}");
        }
    }
    request.timeout = deadline.left();
    let (history, request, run) = (&loaded.history, leak(request), loaded.run());
    let verdict = deadline.run(|| loaded.check(request));
    let verdict = leak(verdict.unwrap_or_else(|| checking::undecided(format!("{LATE}."))));
    if let Some(path) = &args.dot {
        let graph = deadline.run(|| draw(history, request, verdict));
        write_text(path, graph.transpose()?)?;
    }
    // The report comes before the smallest history, whose search may use all the time.
    if let Some(path) = &args.html {
        write_text(path, deadline.run(|| report::of_history(history, verdict)))?;
    }
    if let Some(path) = &args.minimal {
        let shrinking = Request { timeout: deadline.left(), ..request.clone() };
        match deadline.run(move || checking::minimize(history, &shrinking, verdict)) {
            Some(Some(small)) => {
                let plan = loaded.plan.as_ref();
                let options = options_of(args, plan, &small, &request.claims, verdict).join(" ");
                write_minimal(path, small, loaded, options, deadline)?;
            }
            Some(None) => errln!("no minimal history was written: the verdict is not \"invalid\""),
            None => write_text(path, None)?,
        }
    }
    match args.format {
        _ if args.outputs().any(|path| is_stdout(path)) => {}
        Format::Json => match run {
            Some((plan, folder)) => out::json(&VerdictFile::of(verdict, plan, folder))?,
            None => out::json(verdict)?,
        },
        Format::Text => {
            summary::print(verdict, history, run, &args.requested(run.map(|it| it.0)), 1);
            if args.staleness {
                outln!("  staleness  {}", staleness(verdict));
            }
        }
    }
    Ok(exit_code(verdict.valid))
}

/// Returns the graph for Graphviz of the history that the verdict is about.
fn draw(history: &History, request: &Request, verdict: &Verdict) -> Result<String> {
    let has_rows = request.claims.guarantees.contains(&&checker::CAUSAL_REVERSE);
    ensure!(!has_rows, usage_error("--dot does not support reads that return lists of rows"));
    let fits = |it: &ModelKind| matches!(it, ModelKind::Register | ModelKind::MultiRegister);
    ensure!(request.claims.objects.first().is_none_or(fits), usage_error(dot::UNSUPPORTED));
    let assumed = checking::as_checked(history, request, verdict);
    let (history, claims) = (assumed.as_ref().unwrap_or(history), &request.claims);
    let keys = claims.transactions.as_ref().map_or_default(|it| it.keys);
    let limits = Deadlines::certain(history, claims.variant, claims.clients);
    dot::of_history(history, keys, limits.as_ref(), verdict)
}

/// Keeps a value until the process ends. A step that is abandoned may still use it, and freeing
/// millions of values one by one would be a waste.
fn leak<T>(value: T) -> &'static T {
    Box::leak(Box::new(value))
}

/// Writes a text to a file or stdout, or says that it was not ready in time.
fn write_text(path: &Path, text: Option<String>) -> Result<()> {
    match text {
        Some(text) => output::write(path, |out| Ok(out.write_all(text.as_bytes())?))?,
        None => errln!("{} was not written in time; raise --timeout", path.display()),
    }
    Ok(())
}

/// Returns what to check, and within which limits.
fn request(args: &Args, loaded: &LoadedHistory) -> Result<Request> {
    let (plan, workload) = (loaded.plan.as_ref(), args.workload.as_deref());
    let mut request = Request::choose(&loaded.history, plan, workload, &args.model_options)?;
    request.threads = args.threads;
    let claims = &mut request.claims;
    claims.variant = match args.variant {
        VariantName::Plain => Variant::Plain,
        VariantName::Strict => Variant::Strict,
        VariantName::Durable => Variant::Durable,
    };
    let has_variants =
        !claims.objects.is_empty() || claims.registers.contains(&Model::Linearizable);
    let why = "--variant applies only to checks of linearizability; remove it";
    ensure!(args.variant == VariantName::Plain || has_variants, usage_error(why));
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
    words.unwrap_or(
        "not measured: it needs a verdict on registers, with linearizability as the only model",
    )
}

/// Returns the options with which the smallest part of a history fails: those that were given,
/// and what the whole history or its plan has shown.
fn options_of(
    args: &Args,
    plan: Option<&Plan>,
    small: &History,
    claims: &Claims,
    verdict: &Verdict,
) -> Vec<String> {
    let given = &args.model_options;
    let plan = plan.filter(|_| given.models.is_empty() && given.anomalies.is_empty());
    let has = |checker| claims.guarantees.contains(&checker);
    let own = [&checker::BANK, &checker::CAUSAL_REVERSE, &checker::G2, &checker::MONOTONIC];
    let others = [(&checker::METASTABLE, "storm"), (&checker::LOCK, "lock")];
    let own = own.map(|it| (it, it.name)).into_iter().chain(others).find(|it| has(it.0));
    let planned = plan.map(|it| it.workload.as_str());
    // Without their `init`, rows that hold lists look like lists.
    let rows = claims.transactions.as_ref().and_then(|it| it.workload);
    let rows =
        rows.filter(|it| *it == Workload::ClosedPredicate && Workload::guess(small) != Ok(*it));
    let own = own.map(|it| it.1).or(rows.map(Workload::name));
    let workload = args.workload.as_deref().or(planned).or(own);
    // A weaker model of registers replaces the check of its workload.
    let workload = workload.filter(|_| claims.registers.is_empty());
    let levels = claims.transactions.iter().flat_map(|it| &it.models);
    let promised = claims.registers.iter().chain(levels).filter(|_| plan.is_some());
    // A few operations may look like those of another type of object, or of the workload `set`.
    let looks_other = |it: &&str| *it == "set" || linearizable::guess(small) != claims.objects;
    let shown = if has(&checker::CAUSAL_REVERSE) && !claims.has_stale_reads {
        Some("strict-serializable")
    } else if verdict.anomalies.first().is_some_and(|it| it.checker == checker::TIMESTAMPS.name) {
        Some("strong-snapshot-isolation")
    } else {
        let object = claims.objects.first().map(|it| it.name());
        object.filter(|it| workload.is_none() && looks_other(it))
    };
    let named = given.models.iter().map(String::as_str).chain(promised.map(|it| it.name()));
    let mut models = named.collect::<Vec<_>>();
    models.extend(shown.filter(|_| models.iter().all(|it| *it == "linearizable")));
    let mut options = Vec::from_iter(workload.map(|it| format!("-w {it}")));
    options.extend(models.iter().map(|it| format!("--model {it}")));
    options.extend(given.anomalies.iter().map(|it| format!("--anomaly {it}")));
    options.extend(given.transaction_order.iter().map(|it| format!("--transaction-order {it}")));
    // The promise of a run implies rules for the versions of registers.
    let registers =
        claims.transactions.as_ref().filter(|it| it.workload == Some(Workload::Register));
    let keys = registers.map_or(given.key_rules(), |it| it.keys);
    let rules = [
        ("sequential", keys.sequential),
        ("linearizable", keys.linearizable),
        ("wfr", keys.reads_before_writes),
    ];
    options.extend(rules.iter().filter(|it| it.1).map(|it| format!("--{}-keys", it.0)));
    options.extend(claims.bank.total.map(|it| format!("--workload-opt total={it}")));
    let negative = claims.bank.negative.map(|it| if it { "yes" } else { "no" });
    options.extend(negative.map(|it| format!("--workload-opt negative-balances={it}")));
    if claims.variant != Variant::Plain {
        let name = claims.variant.name().trim_end_matches("-linearizable");
        options.push(format!("--variant {name}"));
        let clients = claims.clients.filter(|_| claims.variant == Variant::Durable);
        options.extend(clients.map(|count| format!("--clients {count}")));
    }
    options
}

/// Returns the verdict that a history without a plan gets with these options.
fn check_with(options: &str, history: History) -> Option<Valid> {
    let words = ["check", "-"].into_iter().chain(options.split_whitespace());
    let command = <Args as clap::Args>::augment_args(clap::Command::new("check"));
    let args = Args::from_arg_matches(&command.try_get_matches_from(words).ok()?).ok()?;
    let loaded = LoadedHistory { history, ..LoadedHistory::default() };
    Some(loaded.check(&request(&args, &loaded).ok()?).valid)
}

/// Writes the smallest failing part of a history, and says with which `options` it fails.
fn write_minimal(
    path: &Path,
    small: History,
    loaded: &LoadedHistory,
    options: String,
    deadline: checking::Deadline,
) -> Result<()> {
    super::convert::write_as(path, &small, format::Format::Jsonl)?;
    let (kept, all) = (small.events().len(), loaded.history.events().len());
    let mut how = format!("{}{options}", if options.is_empty() { "" } else { " with " });
    if loaded.unclear(true).is_none()
        && let Some(why) = misnamed_field(&small)
    {
        how = format!("{how}, but its check will be \"unknown\". {why}");
    }
    // Some claims of a plan, such as a share of answers, have no option.
    let needs_plan = move || check_with(&options, small) != Some(Valid::False);
    if loaded.plan.is_some() && deadline.run(needs_plan) == Some(true) {
        " only against the plan of its run".clone_into(&mut how);
    }
    let events = text::count_plain(all, "event");
    if deadline.left().is_zero() {
        errln!("the time limit ended the shrinking at {kept} of {events}; the history fails{how}");
    } else if kept < all {
        errln!("shrunk to {kept} of {events}; the history still fails{how}");
    } else {
        errln!("nothing could be removed from {events}; the history fails{how}");
    }
    Ok(())
}
