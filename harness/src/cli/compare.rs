//! `quorate compare`: shows side by side which consistency models several histories satisfy.
//!
//! The histories are recorded ones, or those of targets that run the same operations under the
//! same faults.

use super::input::Input;
use super::run::{self as plans, Output, RunOptions};
use super::{Format, usage_error};
use crate::checking::compare::{Comparison, column::Column, page, service::Service, text};
use crate::checking::{Deadline, load, run::SUCCESSES_MIN};
use crate::plan::catalog::{self, TargetChoice};
use crate::plan::{Plan, duration, script::Script};
use crate::run::results::{self, StoredVerdict};
use crate::run::{FinishedRun, Run, machine};
use crate::terminal::{interrupt, out, output};
use crate::text::count;
use crate::world::Leftovers;
use crate::world::external::{file::TargetFile, template};
use crate::world::processes::StartError;
use crate::{errln, outln, secret};
use anyhow::{Result, ensure};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args as _, Command};
use quorate_checkers::final_phase;
use quorate_checkers::verdict::Valid;
use quorate_targets::sim::Conditions;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// Workload options that need a feature which a client may lack, or change what it must guarantee.
const FEATURES: &str =
    "dead-letters lease long negative-balances progress subscribe tokens txn type versions views";
const TWO_SECRETS: &str = "an option with the name of a password has different values, but \
                           $QUORATE_PASSWORD has only one: rename it, or set it in each target file";

/// Show which consistency models histories or databases satisfy.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate compare results/latest my-history.jsonl\n  quorate compare a.edn b.edn --html compare.html\n  quorate compare --targets raft-kv,raft-kv:bug=stale-read --nemesis partition --nemesis-aim leader --nemesis-interval 2s --seed 1\n  quorate compare --targets raft-kv --workload append --sim --format json\n  quorate compare --targets shards:commit=2pc,shards:commit=paxos --nemesis power\n\nAppend options to a target's name: NAME:KEY=VALUE,KEY=VALUE; `bug` is an option too.\nThe exit code is 0 whatever the models."
)]
pub struct Args {
    /// History files (`-` is stdin), or run folders
    #[arg(value_name = "HISTORY|RUN", required_unless_present = "targets")]
    histories: Vec<PathBuf>,
    /// Run these targets and compare their histories
    #[arg(long, value_name = "T,T:K=V")]
    targets: Option<String>,
    /// Simulate the targets in virtual time
    #[arg(long, requires = "targets")]
    sim: bool,
    /// Write an HTML page; `-` prints it [default with --targets: compare.html in --results]
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Time limit for each history; models that are still undecided are reported as unknown
    #[arg(long, value_name = "T", value_parser = duration::parse, default_value = "2m")]
    timeout: Duration,
    #[command(flatten)]
    input: Input,
    #[command(flatten)]
    options: RunOptions,
}

/// Runs the command.
pub fn main(args: &Args, matches: &ArgMatches) -> Result<ExitCode> {
    if let Some(name) = option_of_runs(matches).filter(|_| args.targets.is_none()) {
        return Err(usage_error(format!(
            "--{name} does not apply to recorded histories, only to runs of --targets; remove it"
        )));
    }
    if args.histories.is_empty() && (args.input.initial.is_some() || args.input.from.is_some()) {
        let why = "--initial and --from apply only to recorded histories; remove them";
        return Err(usage_error(why));
    }
    // Runs create the folder of the results, with its parents.
    let results = std::path::absolute(&args.options.output.results)?;
    let is_made = |folder: &Path| args.targets.is_some() && results.starts_with(folder);
    let page = args.html.as_ref().map(std::path::absolute).transpose()?;
    let page = page.as_deref().filter(|it| !it.parent().is_some_and(is_made));
    page.map_or(Ok(()), output::expect_folder)?;
    // All runs are resolved before anything is checked, so that errors are reported immediately.
    let runs = args.targets.as_ref().map(|targets| resolve(args, &configurations(targets)?));
    let runs = runs.transpose()?.unwrap_or_default();
    machine::prepare(&runs)?;
    let recorded = args.histories.iter().map(|path| recorded(args, path));
    let mut columns = recorded.collect::<Result<Vec<Column>>>()?;
    columns.extend(run_all(args, runs)?);
    show(columns, args.html.as_deref(), args.targets.is_some(), &args.options.output)
}

/// Returns the name of an option on the command line that decides runs.
fn option_of_runs(matches: &ArgMatches) -> Option<String> {
    let (_, given) = matches.subcommand()?;
    let all = RunOptions::augment_args(Command::new("run"));
    let output = Output::augment_args(Command::new("output"));
    let decides = |arg: &&Arg| {
        given.value_source(arg.get_id().as_str()) == Some(ValueSource::CommandLine)
            && output.get_arguments().all(|it| it.get_id() != arg.get_id())
    };
    all.get_arguments().find(decides)?.get_long().map(str::to_owned)
}

/// Carries out storms and compares them.
pub(super) fn storms(runs: Vec<Run>, output: &Output) -> Result<ExitCode> {
    let names: Vec<String> = runs.iter().map(|run| name_of(&run.plan, &runs)).collect();
    let mut columns = Vec::new();
    for (run, name) in runs.into_iter().zip(names) {
        ensure!(!interrupt::is_requested(), StartError::Interrupted);
        let FinishedRun { folder, history, plan, .. } = output.run(run)?;
        columns.push(Column::of(name, folder.display().to_string(), &history, plan.limits.check));
    }
    show(columns, None, true, output)
}

/// Prints a comparison, and writes its page to `html`, or beside the runs if it `has_runs`.
fn show(
    columns: Vec<Column>,
    html: Option<&Path>,
    has_runs: bool,
    to: &Output,
) -> Result<ExitCode> {
    let (comparison, default) = (Comparison::of(columns), to.results.join("compare.html"));
    if let Some(file) = html {
        output::write(file, |out| Ok(write!(out, "{}", page::render(&comparison))?))?;
    } else if has_runs {
        results::write_text(&default, &page::render(&comparison))?;
    }
    let file = html.or(has_runs.then_some(&default));
    match to.format {
        _ if file.is_some_and(output::is_stdout) => {}
        Format::Json => out::json(&comparison.to_json())?,
        Format::Text => {
            text::print(&comparison);
            if let Some(file) = file {
                outln!("\npage  {}", file.display());
            }
        }
    }
    ensure!(!interrupt::is_requested(), StartError::Interrupted);
    Ok(ExitCode::SUCCESS)
}

/// Checks a recorded history.
fn recorded(args: &Args, path: &Path) -> Result<Column> {
    args.html.iter().try_for_each(|page| load::protect(path, page))?;
    let late = || usage_error(format!("{} was not read in time; raise --timeout", path.display()));
    let read = load::to_check(path, args.input.from, args.timeout)?;
    let (mut loaded, deadline) = read.ok_or_else(late)?;
    args.input.apply(&mut loaded)?;
    if let Some(why) = loaded.unclear(true) {
        return Err(usage_error(format!("{}: {why}", path.display())));
    }
    if !args.options.output.quiet {
        loaded.print_notes();
    }
    let name = match &loaded.plan {
        Some(plan) => name_of(plan, &[]),
        None if path == Path::new(load::STDIN) => "stdin".to_owned(),
        None => path.file_name().unwrap_or(path.as_os_str()).to_string_lossy().into_owned(),
    };
    let source = path.display().to_string();
    let stored = loaded.folder.as_deref().and_then(StoredVerdict::read);
    if stored.is_some_and(|verdict| verdict.valid() == Valid::Unknown) {
        errln!("warning: the verdict of {source} is \"unknown\"; `quorate check` says why");
    }
    Ok(Column::within(name, source, loaded.history, deadline))
}

/// Returns the name of a target with its bugs and options, without options that all others share.
fn name_of(plan: &Plan, others: &[Run]) -> String {
    let bugs = plan.bugs.iter().map(|bug| format!("bug={}", bug.name()));
    let is_own = |(key, value): &(&String, &String)| {
        others.len() < 2
            || others.iter().any(|other| other.plan.target_options.get(*key) != Some(*value))
    };
    let options = plan.target_options.iter().filter(is_own);
    let options = options.map(|(key, value)| format!("{key}={value}"));
    let all: Vec<String> = bugs.chain(options).collect();
    if all.is_empty() { plan.target.clone() } else { format!("{}:{}", plan.target, all.join(",")) }
}

/// A target with its options and bugs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Configuration {
    target: String,
    options: Vec<String>,
    bugs: Vec<String>,
}

/// Parses the value of `--targets`. `raft-kv,eventual:read-quorum=1,write-quorum=1` are two
/// targets: a part with `=` but without `:` is another option of the target before it.
fn configurations(text: &str) -> Result<Vec<Configuration>> {
    let mut all: Vec<Configuration> = Vec::new();
    let error = |why: String| usage_error(secret::hide(&format!("--targets {text}: {why}")));
    // The pieces of a password would no longer be recognized as secret.
    let separators = |text: &str| text.matches([',', '=']).count();
    if text.contains("://") && separators(&secret::hide(text)) != separators(text) {
        return Err(error(
            "in a password, write `,` as %2C and `=` as %3D; or put its URL last".into(),
        ));
    }
    for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        let (target, option) = match options_of(part) {
            Some((target, option)) => (Some(target), Some(option)),
            None if is_option(part) => (None, Some(part)),
            None => (Some(part), None),
        };
        all.extend(target.map(|it| Configuration { target: it.into(), ..Default::default() }));
        let Some(option) = option else { continue };
        let Some(last) = all.last_mut() else {
            return Err(error(format!("{option} has no target before it")));
        };
        match option.split_once('=') {
            Some(("bug", name)) => last.bugs.push(name.to_owned()),
            Some(_) => last.options.push(option.to_owned()),
            None => return Err(error(format!("{option:?} is not of the form KEY=VALUE"))),
        }
    }
    ensure!(!all.is_empty(), usage_error("--targets is empty; name at least one target"));
    Ok(all)
}

/// Splits a target from its first option at the first colon that is followed by `KEY=VALUE`. So
/// neither `://` nor a port number begins the options.
fn options_of(part: &str) -> Option<(&str, &str)> {
    let colons = part.match_indices(':').map(|(at, _)| (&part[..at], &part[at + 1..]));
    let mut split = colons.filter(|(target, _)| !target.is_empty());
    split.find(|(_, option)| is_option(option)).or_else(|| {
        // Unless the target is a URL, a colon can only begin an option; the caller reports what
        // is wrong with it.
        part.split_once(':').filter(|_| !part.contains("://"))
    })
}

/// Checks whether a text begins with a name and `=`.
fn is_option(text: &str) -> bool {
    text.split_once('=').is_some_and(|(name, _)| template::is_word(name))
}

/// Returns a run for each target. The first decides their seed, workload, number of nodes and
/// minimum length of faults.
fn resolve(args: &Args, configurations: &[Configuration]) -> Result<Vec<Run>> {
    if configurations.iter().any(|configuration| configuration.target.contains("://")) {
        machine::keep_network();
    }
    let mut run_options = args.options.clone();
    let (mut plans, mut first) = (Vec::new(), None::<(String, u16)>);
    for configuration in configurations {
        let choice = catalog::target_choice(&configuration.target, &mut BTreeMap::new())?;
        let (name, own, is_fixed) = match &choice {
            TargetChoice::BuiltIn(it) => (it.name, it.nodes, false),
            TargetChoice::External(it) => (&*it.name, it.file.nodes, it.file.starts_nodes()),
        };
        // Before its plan, whose errors would blame a size that the user has not chosen.
        if let Some((first, nodes)) = &first
            && (*nodes != own && is_fixed || *nodes == 1 && own > 1)
        {
            let [one, other] = [*nodes, own].map(|it| count(usize::from(it), "node"));
            let sizes = format!("{first} ({one}) and {name} ({other})");
            // A single server cannot grow, and a cluster of one node has no replicas.
            let resize = if own.min(*nodes) > 1 { "set --nodes, or " } else { "" };
            let advice = format!("{resize}run each alone and compare their folders");
            return Err(usage_error(format!("{sizes} have different default sizes: {advice}")));
        }
        let shared = first.as_ref().filter(|_| own > 0).map(|it| plans::Nodes::Count(it.1));
        run_options.nodes = args.options.nodes.clone().or(shared);
        let before = revealed_options(&plans);
        let (plan, file) =
            plan(configuration, run_options.clone(), args.sim).map_err(|it| of_target(name, it))?;
        ensure!(revealed_options(&plans) == before, usage_error(TWO_SECRETS));
        run_options.seed = Some(plan.seed.0);
        run_options.nemesis_min = Some(plan.nemesis_min);
        run_options.workload = Some(plan.workload.clone());
        if plan.has_nodes() && run_options.nodes.is_none() {
            first = Some((plan.target.clone(), plan.nodes));
        }
        plans.push((plan, file));
    }
    let faults = || plans.iter().map(|(_, file)| file.as_ref().and_then(|it| it.nemesis.as_ref()));
    if run_options.nemesis.is_none() && faults().min() != faults().max() {
        return Err(usage_error("these targets have different default faults: set --nemesis"));
    }
    // Targets get each other's workload options, but their own prevail. Otherwise a target without
    // compare-and-set, for example, would not run the same operations as the others.
    let mut all: Vec<_> = plans.iter().rev().flat_map(|it| it.0.workload_options.clone()).collect();
    all.retain(|(name, value)| value == "0" || FEATURES.split(' ').all(|it| it != name));
    // Without keys, a run on a server that is already running would meet old data.
    all.retain(|(name, value)| name != "keys" || value != "0");
    let run = |(mut plan, file): (Plan, _)| {
        plan.workload_options = all.iter().cloned().chain(plan.workload_options).collect();
        let target = plan.target.clone();
        Run::new(plan, file).map_err(|error| of_target(&target, error))
    };
    plans.into_iter().map(run).collect()
}

/// Adds the name of a target to its error, unless that begins with it.
fn of_target(name: &str, error: anyhow::Error) -> anyhow::Error {
    let has_name = error.to_string().starts_with(name);
    if has_name { error } else { error.context(format!("cannot run {name}")) }
}

/// Returns the values of all target options, with their passwords.
fn revealed_options(plans: &[(Plan, Option<TargetFile>)]) -> Vec<String> {
    let options = plans.iter().flat_map(|(plan, _)| &plan.target_options);
    options.map(|(name, value)| secret::reveal_option(name, value)).collect()
}

/// Runs all targets, each with and without faults. The first run generates the operations, and
/// those with its workload options and nodes repeat them if they can. The rest have its seed.
fn run_all(args: &Args, runs: Vec<Run>) -> Result<Vec<Column>> {
    let names: Vec<String> = runs.iter().map(|run| name_of(&run.plan, &runs)).collect();
    let (mut columns, mut scripts) = (Vec::new(), BTreeMap::<_, Option<Script>>::new());
    for (mut run, name) in runs.into_iter().zip(names) {
        let script =
            scripts.entry((run.plan.workload_options.clone(), run.plan.nodes)).or_default();
        run.plan.script.clone_from(script);
        let file = run.subject.file().cloned();
        let (done, mut column, consistent) = carry_out(args, run, Some(&name))?;
        *script = script.take().or_else(|| script_of(&done));
        let mut fault_free = Valid::Unknown;
        if !done.plan.schedule.is_empty() {
            let mut plan =
                Plan { script: script.clone(), command: String::new(), ..done.plan.clone() };
            plan.draw_faults(&[]);
            (_, _, fault_free) = carry_out(args, Run::new(plan, file)?, None)?;
        }
        column.service = Some(Service::of(&done, consistent, fault_free));
        columns.push(column);
    }
    Ok(columns)
}

/// Returns the operations of a run, if they are a fair test in another.
fn script_of(FinishedRun { plan, workload, history, .. }: &FinishedRun) -> Option<Script> {
    let enough = history.ops().nth(SUCCESSES_MIN).map(|op| op.invoke.index);
    let is_fair = workload.can_be_replayed()
        // A run whose preparation never succeeded has only the attempts, and no load.
        && workload.is_prepared(history.events())
        // A run that ended early, as with `--fail-fast`, has no operations for the later faults.
        // One whose clients hung has too few.
        && final_phase::begin(history).zip(enough).is_some_and(|(end, at)| at < end.index)
        // In another run, a remove may follow an add that was read but never acknowledged. An
        // observed-remove set may then keep the element, and only the bundled one says so.
        && history.ops().all(|op| op.f().as_str() != "remove");
    is_fair.then(|| Script::record(history, plan.concurrency))
}

/// Returns the plan of one target. Its own options override those given for all targets.
fn plan(own: &Configuration, mut all: RunOptions, sim: bool) -> Result<(Plan, Option<TargetFile>)> {
    let key = |option: &String| option.split('=').next().map(str::to_owned);
    all.target_options.retain(|option| own.options.iter().all(|it| key(it) != key(option)));
    all.target_options.extend(own.options.iter().cloned());
    all.bugs.extend(own.bugs.iter().cloned());
    let (mut plan, file) = plans::plan(&own.target, &all)?;
    if sim {
        catalog::simulated(&own.target)?;
        plan.conditions = Some(Conditions::default());
        // A violated invariant would end one run early, although no client notices it.
        plan.clients_only = true;
    }
    Ok((plan, file))
}

/// Carries out a run and checks its models. Also returns whether it satisfies the strongest one. If
/// recorded operations may have tested too little, the target also runs its own load, and the worse
/// run counts. Only named runs are shown.
fn carry_out(args: &Args, run: Run, name: Option<&str>) -> Result<(FinishedRun, Column, Valid)> {
    ensure!(!interrupt::is_requested(), StartError::Interrupted);
    let file = run.subject.file().cloned();
    let mut done = args.options.output.run(run)?;
    // The next run starts before this one is dropped.
    done.leftovers = Leftovers::default();
    let (source, deadline) = (done.folder.display().to_string(), Deadline::after(args.timeout));
    let column = Column::within(name.unwrap_or("").into(), source, done.history.clone(), deadline);
    // The workload's own check does not count: it may allow stale reads, or fail for other reasons.
    let consistent = column.satisfies_strongest().unwrap_or(Valid::Unknown);
    // Recorded operations do not retry a preparation that fails, such as the `open` of a bank.
    let is_untested = !done.workload.is_prepared(done.history.events());
    // Recorded clients are idle wherever they waited for the first target, which hides anomalies.
    let may_hide = name.is_some() && done.verdict.valid != Valid::False;
    if done.plan.script.is_some() && (is_untested || may_hide) {
        let violations =
            |run: &FinishedRun, model| [run.verdict.valid, model].map(|it| it == Valid::False);
        let own =
            Run::new(Plan { script: None, command: String::new(), ..done.plan.clone() }, file)?;
        let (next, shown, model) = carry_out(args, own, name)?;
        let is_open = [&done, &next].iter().any(|run| run.verdict.valid == Valid::Unknown);
        if is_untested
            || (violations(&next, model), is_open) > (violations(&done, consistent), false)
        {
            return Ok((next, shown, model));
        }
    }
    Ok((done, column, consistent))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_belong_to_the_target_before_them() {
        let parsed = configurations("raft-kv, eventual:read-quorum=1,write-quorum=1,raft-kv:bug=x");
        let of = |target: &str, options: &[&str], bugs: &[&str]| Configuration {
            target: target.to_owned(),
            options: options.iter().map(ToString::to_string).collect(),
            bugs: bugs.iter().map(ToString::to_string).collect(),
        };
        let expected = [
            of("raft-kv", &[], &[]),
            of("eventual", &["read-quorum=1", "write-quorum=1"], &[]),
            of("raft-kv", &[], &["x"]),
        ];
        assert_eq!(parsed.ok().as_deref(), Some(&expected[..]));
        let parsed =
            configurations("http://localhost:8080/a?b=c,./my.toml:sync=off,http://[::1]:80:x=1");
        let expected = [
            of("http://localhost:8080/a?b=c", &[], &[]),
            of("./my.toml", &["sync=off"], &[]),
            of("http://[::1]:80", &["x=1"], &[]),
        ];
        assert_eq!(parsed.ok().as_deref(), Some(&expected[..]));
        for bad in ["", "a=b", "raft-kv:x", "mysql://me:hush==@host", "mysql://me:hush,x@host"] {
            assert!(!configurations(bad).unwrap_err().to_string().contains("hush"), "{bad}");
        }
    }
}
