//! Makes the plan of a run from the command line.
//!
//! It finds the target, checks which workloads and faults the target supports, and chooses
//! everything that the user did not set. It starts no nodes and enters no namespaces.

use super::{FaultAim, Nodes, RunOptions};
use crate::plan::catalog::{self, ExternalTarget, TargetChoice};
use crate::plan::nemesis::{self, FaultKind};
use crate::plan::remote::Remote;
use crate::plan::{
    CONCURRENCY_MAX, External, Limits, Plan, Presentation, SubjectKind, defaults, duration,
};
use crate::run::{Run, machine};
use crate::usage::{usage_error, usage_error_from};
use crate::world::external::file::{TargetFile, fill};
use crate::world::external::{schemes, sql::Level};
use crate::{checking, errln, secret, text};
use anyhow::Result;
use quorate_checkers::models::{DecidedBy, Family, Model};
use quorate_targets::seed::Seed;
use quorate_workloads::registry as workloads;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// Returns a random seed that is short to type.
pub(in crate::cli) fn random_seed() -> u64 {
    rand::random::<u32>().into()
}

/// Returns the plan for a target, and its target file if it has one.
pub(in crate::cli) fn plan(target: &str, args: &RunOptions) -> Result<(Plan, Option<TargetFile>)> {
    let mut options = pairs("--target-opt", &args.target_options)?;
    match catalog::target_choice(target, &mut options)? {
        TargetChoice::BuiltIn(target) => complete(bundled(&target, args, options)?, None, args),
        TargetChoice::External(it) => complete(external(&it, args, options)?, Some(it.file), args),
    }
}

/// The same for a cluster that runs elsewhere.
pub(super) fn of_remote(
    target: &str,
    remote: &Remote,
    args: &RunOptions,
) -> Result<(Plan, Option<TargetFile>)> {
    let target = catalog::remote(target, remote, args.workload.as_deref())?;
    let plan = external(&target, args, pairs("--target-opt", &args.target_options)?)?;
    complete(plan, Some(target.file), args)
}

/// Adds the settings that all targets have to a plan.
fn complete(
    mut plan: Plan,
    file: Option<TargetFile>,
    args: &RunOptions,
) -> Result<(Plan, Option<TargetFile>)> {
    if let Some(text) = &args.concurrency {
        plan.concurrency = concurrency(text, plan.nodes)?;
    }
    plan.rate = args.rate;
    plan.nemesis_min = args.nemesis_min.or(file.as_ref().map(|file| file.min)).unwrap_or_default();
    plan.time_limit = args.time_limit.unwrap_or(defaults::TIME_LIMIT + plan.nemesis_min);
    plan.nemesis_interval = args.nemesis_interval;
    plan.limits.recovery = args.recovery.unwrap_or(plan.limits.recovery);
    plan.seed = Seed(args.seed.unwrap_or_else(random_seed));
    plan.fail_fast = args.fail_fast;
    plan.workload_options.extend(pairs("--workload-opt", &args.workload_options)?);
    let uses_all = workloads::uses_all_data(&plan.workload, &plan.workload_options);
    let has_own_keys = |it: &TargetFile| it.client_url().is_some() && plan.workload != "orders";
    if uses_all && file.as_ref().is_some_and(|it| !it.starts_nodes() && !has_own_keys(it)) {
        return Err(usage_error(format!(
            "{}: {} needs an empty database, but this server may already contain data. Use a \
             target file with `start`",
            plan.target, plan.workload
        )));
    }
    // Only Maelstrom's protocol can poll several logs at once. Built-in clients would send a read
    // instead of each of its other operations, except those of `lin-kv`.
    let is_foreign = plan.workload != "lin-kv"
        && workloads::find(&plan.workload).is_ok_and(|it| it.api == workloads::MAELSTROM);
    let has_url = file.as_ref().is_some_and(|it| it.client_url().is_some());
    if file.is_some() && plan.workload == "kafka" || is_foreign && has_url {
        let fitting = match plan.workload.as_str() {
            "kafka" => "log",
            "txn-list-append" => "append",
            "txn-rw-register" => "wr",
            _ => "set",
        };
        let advice = format!("is a workload of `quorate maelstrom`. Try the workload `{fitting}`");
        return Err(usage_error(format!("{}: {} {advice}", plan.target, plan.workload)));
    }
    draw_faults(&mut plan, file.as_ref(), args)?;
    aim_faults(&mut plan, file.as_ref(), args)?;
    Ok((plan, file))
}

/// Resolves the plan of an earlier run with the current target file, which may have changed.
pub(in crate::cli) fn resolve_again(mut plan: Plan) -> Result<Run> {
    let SubjectKind::External(External { argument, file, remote, .. }) = plan.subject_kind() else {
        return Run::new(plan, None);
    };
    let path = Path::new(argument);
    if path.extension().is_some_and(|name| name == "toml") && !path.is_file() {
        return Err(usage_error(format!(
            "there is no target file {argument} in this folder; repeat the run where it was started"
        )));
    }
    let target = if let Some(remote) = remote {
        catalog::remote(argument, remote, Some(&plan.workload))?
    } else if let TargetChoice::External(target) =
        catalog::target_choice(argument, &mut BTreeMap::new())?
    {
        *target
    } else {
        return Err(usage_error(format!("{argument} is now a bundled database")));
    };
    let (workload, nodes) = (Some(plan.workload.clone()), Some(Nodes::Count(plan.nodes)));
    let operation_timeout = Some(plan.limits.operation).filter(|it| !it.is_zero());
    let args = RunOptions { workload, nodes, operation_timeout, ..RunOptions::default() };
    let current = external(&target, &args, plan.target_options.clone())?;
    // A flag may have overridden the file, so each setting stays unless the file has changed it.
    let old = TargetFile::parse(file, path).unwrap_or_else(|_| target.file.clone());
    let is_new = old.recovery != target.file.recovery;
    let recovery = if is_new { current.limits.recovery } else { plan.limits.recovery };
    // Recorded operations rely on their options, such as the total of a bank.
    if plan.script.is_none() {
        let get = |it: &TargetFile, k: &str| Some(fill(it.workload_options.get(k)?, &it.options));
        plan.workload_options.retain(|name, _| get(&old, name) == get(&target.file, name));
        let options = current.workload_options.into_iter().chain(plan.workload_options);
        plan.workload_options = options.collect();
    }
    plan.external = current.external;
    plan.limits = Limits { recovery, ..current.limits };
    Run::new(plan, Some(target.file))
}

/// Returns a plan with the defaults of a bundled database.
fn bundled(
    target: &catalog::Target,
    args: &RunOptions,
    target_options: BTreeMap<String, String>,
) -> Result<Plan> {
    if args.operation_timeout.is_some() {
        return Err(usage_error(format!("--timeout is for real databases, not {}", target.name)));
    }
    let workload = args.workload.as_deref().unwrap_or(target.workloads[0]);
    let nodes = catalog::cluster_size(target.name, args.size()?, target.nodes)?;
    let bugs = target.bugs_named(&args.bugs)?;
    let workload_options = target.bundled.map_or_default(|it| it.defaults(workload));
    Ok(Plan { bugs, target_options, workload_options, ..Plan::new(target.name, workload, nodes) })
}

/// Returns a plan with the defaults of a target file.
fn external(
    ExternalTarget { argument, name, file, text, remote }: &ExternalTarget,
    args: &RunOptions,
    target_options: BTreeMap<String, String>,
) -> Result<Plan> {
    if let Some(bug) = args.bugs.first() {
        return Err(usage_error(format!(
            "--bug {bug}: only bundled databases have built-in bugs, not {argument}"
        )));
    }
    let has_names = file.site.as_ref().is_some_and(|site| site.services().is_some());
    let nodes =
        catalog::cluster_size(name, if has_names { None } else { args.size()? }, file.nodes)?;
    if remote.is_some() && nodes != file.nodes {
        let size = crate::text::count(file.nodes.into(), "node");
        return Err(usage_error(format!("{argument} has {size}; remove --nodes")));
    }
    if let Some(max) = file.max_nodes.filter(|max| nodes > *max) {
        let size = if max == 1 { "a single server".into() } else { format!("up to {max} nodes") };
        let why = format!("{argument} starts {size} (`max_nodes`); use --nodes {max}");
        return Err(usage_error(why));
    }
    let mut file = file.clone();
    file.nodes = nodes; // Only the nodes of this run weaken the promises.
    let options = file.with_options(&target_options).map_err(usage_error)?;
    let promises = file.workloads(&options);
    let mut listed = workloads::WORKLOADS.iter().map(|entry| entry.name);
    let first = listed.find(|name| promises.contains_key(*name));
    let wanted = args.workload.as_deref().or(first).unwrap_or("register");
    let entry = workloads::find(wanted).map_err(usage_error_from)?;
    let Some(promise) = promises.get(wanted).cloned() else {
        let fits = |level: &Level| file.workloads_at(*level, &options).contains_key(wanted);
        if let Some(level) = Level::ALL.into_iter().find(fits) {
            let why = format!("{argument}: the workload {wanted} needs at least isolation={level}");
            return Err(usage_error(why));
        }
        return Err(usage_error(format!(
            "{argument} does not list the workload {wanted}, only {}. If its client supports the operations, add this to the file: promises = {{ {wanted} = \"{}\" }}",
            text::join(promises.keys(), ", "),
            checking::default_guarantee(entry)
        )));
    };
    if args.workload.is_none() && file.promises.len() > 1 && !args.output.quiet {
        let others = text::join(promises.keys().filter(|other| *other != wanted), ", ");
        errln!("running the workload {wanted}; choose another with --workload: {others}");
    }
    let checked = file.check_nodes(nodes).and_then(|()| file.check_start(nodes, &options));
    checked.map_err(|why| usage_error(format!("{argument}: {why}")))?;
    let mut plan = Plan::new(name, entry.name, nodes);
    for (name, value) in target_options {
        plan.target_options.insert(name.clone(), secret::hide_option(&name, &value));
    }
    for (name, value) in &file.workload_options {
        plan.workload_options.insert(name.clone(), fill(value, &options));
    }
    // These guarantees are not defined for compare-and-set.
    if Family::Registers.find(&promise).map(Model::decided_by) == Some(DecidedBy::Guarantees) {
        plan.workload_options.insert("cas".to_owned(), "0".to_owned());
    }
    plan.workload_options.retain(|name, _| entry.options.iter().any(|option| option.name == name));
    plan.limits.startup = file.ready_max();
    plan.limits.operation = args.operation_timeout.unwrap_or_default();
    plan.limits.drain += args.operation_timeout.unwrap_or(file.timeout);
    plan.limits.recovery = file.recovery.unwrap_or(plan.limits.recovery);
    let presentation = Presentation::of(&file);
    let (argument, file, remote) = (argument.clone(), text.clone(), remote.clone());
    plan.external = Some(External { argument, file, promise, promises, remote, presentation });
    Ok(plan)
}

/// Draws the faults of a plan. One that is not possible is an error if the user named it; among the
/// defaults it is skipped.
fn draw_faults(plan: &mut Plan, file: Option<&TargetFile>, args: &RunOptions) -> Result<()> {
    let default = defaults::faults(file.is_none()).map(String::from);
    let own = file.and_then(|file| file.nemesis.as_deref());
    let names = args.nemesis.as_deref().or(own).unwrap_or(&default);
    let (mut possible, mut missing) = (Vec::new(), BTreeMap::<String, Vec<&str>>::new());
    for fault in FaultKind::of_names(names).map_err(usage_error)? {
        match file.and_then(|file| machine::obstacle(fault, file)) {
            None => possible.push(fault),
            Some(why) => missing.entry(why).or_default().push(fault.name()),
        }
    }
    let is_too_short = (Duration::from_millis(1)..=plan.nemesis_min).contains(&plan.time_limit);
    if !possible.is_empty() && is_too_short {
        return Err(usage_error(format!(
            "each fault lasts at least {}, so --time-limit must be longer; or lower --nemesis-min",
            duration::format(plan.nemesis_min)
        )));
    }
    plan.draw_faults(&possible);
    let missing = missing.iter().map(|(why, faults)| format!("{}: {why}", faults.join(", ")));
    let missing = missing.collect::<Vec<_>>().join("; ");
    if args.nemesis.is_none() {
        if !missing.is_empty() && !args.output.quiet {
            errln!("skipping {missing}");
        }
    } else if !missing.is_empty() {
        return Err(usage_error(format!("{}: --nemesis {missing}", plan.target)));
    } else if let Some(fault) = possible.iter().find(|fault| !plan.schedules(**fault)) {
        return Err(usage_error(match plan.nodes.into() {
            0 => format!("{} has no nodes to inject faults into; remove --nemesis", plan.target),
            nodes => format!("--nemesis {fault} has no effect on {}", text::count(nodes, "node")),
        }));
    }
    Ok(())
}

/// Aims all faults at the leader if the user wants that, and none if the leader is unknown.
fn aim_faults(plan: &mut Plan, file: Option<&TargetFile>, args: &RunOptions) -> Result<()> {
    const HINT: &str = "To aim at the leader, a target file needs a command that succeeds only \
                        there: leader = \"curl -s http://{ip}:4000/status | grep -q leader\"";
    let reports_leader = |(scheme, rest): (String, String)| schemes::reports_leader(&scheme, &rest);
    let has_leader = file.is_none_or(|file| {
        file.has_leader_command(plan.nodes) || file.client_url().is_some_and(reports_leader)
    });
    match (args.nemesis_aim, has_leader) {
        (FaultAim::Leader, _) if plan.is_leaderless() => {
            let why = format!("--nemesis-aim leader: {} has no leader", plan.target);
            return Err(usage_error(why));
        }
        (FaultAim::Any, true) => {}
        (FaultAim::Leader, true) => nemesis::aim_at_leaders(&mut plan.schedule),
        (FaultAim::Leader, false) => {
            let why = "--nemesis-aim leader: Quorate does not know which node leads";
            return Err(usage_error(format!("{why}. {HINT}")));
        }
        (FaultAim::Any, false) => {
            let (before, members) = (plan.schedule.clone(), plan.members());
            nemesis::aim_at_random_nodes(&mut plan.schedule, &members, plan.seed);
            if before != plan.schedule && !args.output.quiet {
                errln!("faults hit random nodes instead of the leader, which is unknown. {HINT}");
            }
        }
    }
    Ok(())
}

/// Parses a number of clients, either a total or a number per node, such as `2n`. Returns the
/// total.
pub(in crate::cli) fn concurrency(text: &str, nodes: u16) -> Result<usize> {
    let per_node = text.strip_suffix('n').map(|number| (number, usize::from(nodes.max(1))));
    let (number, factor) = per_node.unwrap_or((text, 1));
    let total = number.parse::<usize>().ok().and_then(|number| number.checked_mul(factor));
    total.filter(|total| (1..=CONCURRENCY_MAX).contains(total)).ok_or_else(|| {
        usage_error(format!(
            "--concurrency {text:?} is not valid: use a number of clients from 1 to \
             {CONCURRENCY_MAX}, such as 10, or 2n for two per node"
        ))
    })
}

/// Parses arguments of the form `K=V`.
pub(in crate::cli) fn pairs(flag: &str, given: &[String]) -> Result<BTreeMap<String, String>> {
    let mut pairs = BTreeMap::new();
    for pair in given {
        let Some((key, value)) = pair.split_once('=').filter(|(key, _)| !key.is_empty()) else {
            return Err(usage_error(format!("{flag} {:?}: expected K=V", secret::hide(pair))));
        };
        if let Some(other) = pairs.insert(key.to_owned(), value.to_owned()) {
            let [other, value] = [&other, value].map(|it| secret::hide_option(key, it));
            let why = format!("{flag} sets {key} twice: to {other:?} and to {value:?}");
            return Err(usage_error(why));
        }
    }
    Ok(pairs)
}

#[cfg(test)]
mod tests;
