//! `quorate show`: shows the verdict, the anomalies and the operations of a run.

use super::input::Input;
use super::{Format, usage_error};
use crate::checking;
use crate::checking::load;
use crate::outln;
use crate::run::results;
use crate::terminal::out::{self, Style};
use crate::terminal::summary;
use crate::text;
use anyhow::{Result, ensure};
use quorate_checkers::ambiguity::find_foreign_change;
use quorate_checkers::history::{EventType, EventView, History, OpIndex, jsonl};
use quorate_checkers::value::Value;
use std::path::PathBuf;
use std::process::ExitCode;

/// The number of events shown before and after `--around`.
const AROUND: u32 = 10;

/// Show the verdict of a run, or selected events.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate show                          verdict and anomalies of the latest run\n  quorate show --key k3 --type info     operations on key k3 with an unknown outcome\n  quorate show --around 1207            what happened around event 1207\n  quorate show --process nemesis        the faults"
)]
pub struct Args {
    /// A run folder or a history file (`-` is stdin) [default: results/latest]
    run: Option<PathBuf>,
    /// Only events with this `key`, which steps of transactions lack, and the first operation on
    /// other keys that may have changed it
    #[arg(long)]
    key: Option<String>,
    /// Only events of this client (the field `process`), or `nemesis` for the faults
    #[arg(long, allow_hyphen_values = true)]
    process: Option<String>,
    /// Only events of this operation, e.g. `read`
    #[arg(long)]
    f: Option<String>,
    /// Only events of this type: invoke, ok, fail, info
    #[arg(long = "type", value_name = "TYPE")]
    kind: Option<String>,
    /// Only the events around this index, with a picture of their operations
    #[arg(long, value_name = "INDEX")]
    around: Option<u32>,
    #[command(flatten)]
    input: Input,
    /// Output format; with json, events are lines of the history
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
    /// Results folder
    #[arg(long, value_name = "DIR", default_value = "results")]
    results: PathBuf,
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    if let Some(kind) = args.kind.as_deref() {
        let why = format!("--type {kind:?} is not valid: use invoke, ok, fail or info");
        ensure!(EventType::ALL.iter().any(|it| it.name() == kind), usage_error(why));
    }
    if let Some(process) = args.process.as_deref().filter(|process| *process != "nemesis") {
        let why = format!("--process {process:?} is neither a number nor `nemesis`");
        ensure!(process.parse::<u64>().is_ok(), usage_error(why));
    }
    let mut loaded = load::load(&args.results, args.run.as_deref(), args.input.from)?;
    let filters = [&args.key, &args.process, &args.f, &args.kind];
    let selects = args.around.is_some() || filters.into_iter().any(Option::is_some);
    if !selects {
        loaded.history.apply_setup();
    }
    args.input.apply(&mut loaded)?;
    loaded.print_notes();
    if selects { print_events(args, &loaded.history) } else { print_verdict(args, &loaded) }?;
    Ok(ExitCode::SUCCESS)
}

fn print_verdict(args: &Args, loaded: &load::LoadedHistory) -> Result<()> {
    let options = checking::ModelOptions::default();
    let request = checking::Request::choose(&loaded.history, loaded.plan.as_ref(), None, &options)?;
    // The stored verdict does not know `--initial`.
    let folder = loaded.folder.as_ref().filter(|_| args.input.initial.is_none());
    if let (Format::Json, Some(folder)) = (args.format, folder)
        && let Some(text) = results::read_optional(&folder.join(results::file::VERDICT))?
    {
        out::json_line(&text);
        return Ok(());
    }
    let verdict = loaded.check(&request);
    if args.format == Format::Json {
        return out::json(&verdict);
    }
    let requested = args.input.initial.as_ref().map(|_| "other options".to_owned());
    summary::print(&verdict, &loaded.history, loaded.run(), requested.as_slice(), usize::MAX);
    Ok(())
}

/// Returns the selected events, and whether no operation on other keys may have changed them.
fn pick<'a>(args: &Args, history: &'a History) -> Result<(Vec<EventView<'a>>, bool)> {
    let len = history.events().len();
    if let Some(index) = args.around.filter(|index| *index as usize >= len) {
        let why = format!("the history has {}", text::count_plain(len, "event"));
        return Err(usage_error(format!("--around {index} is out of range: {why}")));
    }
    let has_key = |event: &EventView<'_>| key(history, *event).map(text::plain) == args.key;
    // Without an operation such as `flushall`, a check of this key would raise a false alarm.
    let foreign = args.key.as_ref().and_then(|_| {
        let own: Vec<_> = history.events().iter().filter(has_key).map(|it| it.index).collect();
        find_foreign_change(history)(&own, true)
    });
    // If that is an operation on this list of keys, the others change its items.
    let items = foreign.filter(|op| has_key(&op.invoke)).and_then(|op| op.key()?.as_list());
    let is_item = |key: &Value| items.is_some_and(|items| items.contains(key));
    let shares =
        |key: &Value| is_item(key) || key.as_list().is_some_and(|it| it.iter().any(is_item));
    let is_foreign = |at| {
        let op = foreign.and_then(|it| Some((it, history.op_at(at)?)));
        op.is_some_and(|(it, op)| op.position == it.position || op.key().is_some_and(shares))
    };
    let events = history
        .events()
        .iter()
        .filter(|event| args.around.is_none_or(|index| event.index.0.abs_diff(index) <= AROUND))
        .filter(|event| args.key.is_none() || has_key(event) || is_foreign(event.index))
        .filter(|event| args.process.as_ref().is_none_or(|p| event.process().to_string() == *p))
        .filter(|event| args.f.as_ref().is_none_or(|f| event.f().as_str() == f))
        .filter(|event| args.kind.as_ref().is_none_or(|kind| event.kind().name() == kind));
    // The book and the audits of orders concern other keys than their own.
    Ok((events.collect(), foreign.is_none() && !quorate_checkers::orders::fits(history)))
}

/// Returns the key of an event. A completion need not repeat that of its invocation.
fn key<'a>(history: &'a History, event: EventView<'a>) -> Option<&'a Value> {
    history.op_at(event.index).map_or(event, |op| op.invoke).key()
}

fn print_events(args: &Args, history: &History) -> Result<()> {
    let (events, is_alone) = pick(args, history)?;
    let (format, picture) = (args.format, args.around.is_some());
    let whole_key = !picture && [&args.process, &args.f, &args.kind] == [&None; 3];
    let mut first = history.first_of_selection(&events, whole_key && is_alone);
    for event in &events {
        match format {
            Format::Json => {
                let mut line = Vec::new();
                let mut shown = first.take().unwrap_or_else(|| event.to_event());
                shown.key = key(history, *event).or(event.key()).cloned();
                jsonl::write(&mut line, [shown])?;
                out::json_line(&String::from_utf8_lossy(&line));
            }
            Format::Text => outln!("{}", summary::operation_line(history, event.index)),
        }
    }
    if format == Format::Text && picture {
        let indices: Vec<OpIndex> = events.iter().map(|event| event.index).collect();
        outln!();
        for line in summary::draw_timeline(history, &indices, Style::stdout()) {
            outln!("{line}");
        }
    }
    if events.is_empty() && format == Format::Text {
        outln!("no matching events");
    }
    Ok(())
}
