//! `quorate list`: lists targets, workloads, faults, models, checkers and bugs.

use super::Format;
use crate::checking;
use crate::outln;
use crate::plan::nemesis::FaultKind;
use crate::plan::{catalog, known};
use crate::run::results;
use crate::terminal::out::{self, Style};
use crate::world::external::file::TargetFile;
use crate::world::external::{schemes, shell};
use anyhow::Result;
use clap::ValueEnum;
use quorate_workloads::registry;
use serde_json::{Map, Value, json};
use std::process::ExitCode;

/// List targets, workloads, faults, models, checkers and bugs.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate list\n  quorate list bugs\n  quorate list targets --format json"
)]
pub struct Args {
    /// Topic to list [default: all]
    #[arg(value_enum)]
    topic: Option<Topic>,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Topic {
    Targets,
    Workloads,
    Faults,
    Models,
    Checkers,
    Bugs,
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    let chosen = args.topic.as_ref().map_or(Topic::value_variants(), std::slice::from_ref);
    let lists = chosen.iter().map(|topic| (format!("{topic:?}").to_lowercase(), rows(*topic)));
    match args.format {
        Format::Json => {
            out::json(&lists.map(|(name, rows)| (name, rows.into())).collect::<Map<_, _>>())?;
        }
        Format::Text => {
            for (at, (name, rows)) in lists.enumerate() {
                if at > 0 {
                    outln!();
                }
                print(&name, &rows);
                if name == "workloads" {
                    outln!("\nTo set an option: quorate run raft-kv --workload-opt keys=10");
                }
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the entries as JSON objects, which always have a `name` and a `description`.
fn rows(topic: Topic) -> Vec<Value> {
    match topic {
        Topic::Targets => targets(),
        Topic::Workloads => registry::WORKLOADS.iter().map(workload).collect(),
        Topic::Faults => FaultKind::ALL.iter().map(|it| row(it.name(), it.describe())).collect(),
        Topic::Models => checking::models().iter().map(|(name, text)| row(name, text)).collect(),
        Topic::Checkers => checking::checkers().map(|it| row(it.name, it.about)).collect(),
        Topic::Bugs => catalog::targets()
            .flat_map(|target| target.bugs())
            .map(|entry| {
                json!({
                    "name": entry.name,
                    "target": entry.target,
                    "description": entry.description,
                    "anomaly": entry.anomaly,
                    "needs": entry.run_args,
                })
            })
            .collect(),
    }
}

fn row(name: &str, description: &str) -> Value {
    json!({"name": name, "description": description})
}

fn workload(entry: &registry::Entry) -> Value {
    let options = entry.options.iter().map(|it| (format!("{}={}", it.name, it.default), it.about));
    let (options, descriptions): (Vec<_>, Vec<_>) = options.unzip();
    json!({
        "name": entry.name,
        "description": entry.about,
        "api": entry.api,
        "options": options,
        "option-descriptions": descriptions,
    })
}

/// Returns the bundled targets, the known databases, the target files in the current folder, and
/// the other kinds of target.
fn targets() -> Vec<Value> {
    let bundled = catalog::targets().map(|target| {
        json!({
            "name": target.name,
            "kind": "bundled",
            "description": target.description,
            "workloads": target.workloads,
            "nodes": target.nodes,
        })
    });
    let mut real: Vec<Value> = known::ALL.iter().filter_map(known_database).collect();
    real.sort_by(|one, other| one["kind"].as_str().cmp(&other["kind"].as_str()));
    let files = results::list(".".as_ref()).unwrap_or_default();
    let files = files.iter().filter_map(|path| {
        let is_toml = path.extension().is_some_and(|extension| extension == "toml");
        let (file, _) = is_toml.then(|| TargetFile::read(path)).and_then(Result::ok)?;
        let workloads: Vec<String> = file.workloads(&file.options).into_keys().collect();
        Some(json!({
            "name": path.display().to_string(),
            "description": "a target file in this folder",
            "workloads": workloads,
            "nodes": file.nodes,
        }))
    });
    let others =
        [row("FILE.toml", "your own database (`quorate new mystore.toml` creates the file)")];
    let servers = schemes::SCHEMES.iter().map(|scheme| {
        row(&format!("{}HOST:PORT", scheme.name), &format!("a running server: {}", scheme.about))
    });
    let own = files.chain(others).chain(servers).map(|mut row| {
        row["kind"] = "your own".into();
        row
    });
    bundled.chain(real).chain(own).collect()
}

/// Describes a known database. Only a run shows whether a client command has its libraries, so
/// `installed` may be `null`.
fn known_database(known: &known::KnownDatabase) -> Option<Value> {
    let file = known.file().ok()?;
    let install = file.install.as_deref()?;
    let (installed, how) = match file.options.get("program") {
        Some(program) if !shell::is_in_path(program) => {
            (Some(false), format!("not installed: {install}"))
        }
        Some(_) if file.client_url().is_some() => (Some(true), "installed".to_owned()),
        _ => (None, format!("needs: {install}")),
    };
    Some(json!({
        "name": known.name,
        "kind": file.kind,
        "description": format!("{} ({how})", file.summary.as_deref()?),
        "workloads": file.workloads(&file.options).into_keys().collect::<Vec<_>>(),
        "nodes": file.nodes,
        "installed": installed,
        "install": install,
    }))
}

fn print(title: &str, rows: &[Value]) {
    let style = Style::stdout();
    outln!("{}", style.bold(title));
    let text = |row: &Value, field: &str| row[field].as_str().unwrap_or("").to_owned();
    let width = rows.iter().map(|row| text(row, "name").len()).max().unwrap_or(0);
    for (at, row) in rows.iter().enumerate() {
        if row["kind"].is_string() && (at == 0 || rows[at - 1]["kind"] != row["kind"]) {
            outln!(" {}", style.bold(&format!("{}:", text(row, "kind"))));
        }
        outln!("  {:width$}  {}", text(row, "name"), text(row, "description"));
        let extra = |field: &str| shown(&row[field]).map(|value| format!("{field}: {value}"));
        let fields = ["target", "anomaly", "needs", "workloads", "api"];
        let extras: Vec<String> = fields.into_iter().filter_map(extra).collect();
        if !extras.is_empty() {
            outln!("  {:width$}  {}", "", style.dim(&extras.join("; ")));
        }
        let texts = |field: &str| row[field].as_array().into_iter().flatten().filter_map(shown);
        for (option, about) in texts("options").zip(texts("option-descriptions")) {
            outln!("  {:width$}  {}", "", style.dim(&format!("{option:21}  {about}")));
        }
    }
}

fn shown(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Array(items) if !items.is_empty() => {
            Some(items.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(" "))
        }
        _ => None,
    }
}
