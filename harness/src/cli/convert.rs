//! `quorate convert`: converts a history to another format.

use super::input::format_named;
use super::{usage_error, usage_error_from};
use crate::checking::load;
use crate::errln;
use crate::terminal::output::{self, is_stdout};
use crate::text;
use anyhow::{Context, Result};
use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_checkers::format::{self, Format, WriteError};
use quorate_checkers::history::History;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Convert a history to another format.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Formats: jsonl, edn, elle-json, jepsen-log, kv-log\nRead only: intervals, dbcop, cobra, plume, awdit, jepsen-store\nFiles whose names end in .gz are compressed.\n\nExamples:\n  quorate convert results/latest history.edn\n  quorate convert etcd_007.log history.jsonl\n  quorate convert jepsen.txt - --from edn --to jsonl | head"
)]
pub struct Args {
    /// The history to read, a run, or a folder of Jepsen, etcd or Cobra; `-` is stdin
    #[arg(value_name = "IN")]
    input: PathBuf,
    /// The file to write; `-` is stdout
    #[arg(value_name = "OUT")]
    output: PathBuf,
    /// The format of IN [default: by its extension and its first bytes]
    #[arg(long, value_name = "FORMAT", value_parser = format_named)]
    from: Option<Format>,
    /// The format of OUT [default: by its extension]
    #[arg(long, value_name = "FORMAT", value_parser = format_named)]
    to: Option<Format>,
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    let name = args.output.to_string_lossy();
    let Some(to) = args.to.or(Format::of_name(name.strip_suffix(".gz").unwrap_or(&name))) else {
        return Err(usage_error("cannot infer the format of OUT from its name; set it with --to"));
    };
    load::protect(&args.input, &args.output)?;
    let loaded = load::load_path(&args.input, args.from)?;
    loaded.print_notes();
    write_as(&args.output, &loaded.history, to)?;
    if !is_stdout(&args.output) {
        let events = text::count_plain(loaded.history.events().len(), "event");
        errln!("{events} written to {} as {to}", args.output.display());
    }
    Ok(ExitCode::SUCCESS)
}

/// Writes a history to stdout or a file, compressed if the file name ends in `.gz`.
pub(super) fn write_as(path: &Path, history: &History, to: Format) -> Result<()> {
    let packed = path.extension().is_some_and(|extension| extension == "gz");
    output::write(path, |out| {
        if !packed {
            return encode(out, to, history);
        }
        let mut packer = GzEncoder::new(out, Compression::default());
        encode(&mut packer, to, history)?;
        packer.finish().map(drop).with_context(|| format!("cannot write {}", path.display()))
    })
}

/// Writes a history in a format. If the format cannot represent it, that is an error in the
/// arguments. Information that gets lost is reported on stderr.
fn encode(out: &mut dyn Write, to: Format, history: &History) -> Result<()> {
    let notes = format::write(out, to, history).map_err(|error| match error {
        WriteError::Io(error) => anyhow::Error::new(error).context("the history cannot be written"),
        unsupported => usage_error_from(unsupported),
    })?;
    for note in notes {
        errln!("{note}");
    }
    Ok(())
}
