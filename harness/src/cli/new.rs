//! `quorate new`: creates a target file.

use super::usage_error;
use crate::plan::known;
use crate::terminal::output::{write_folder, write_new};
use crate::usage::usage_error_from;
use crate::{errln, outln};
use anyhow::Result;
use quorate_targets::names::UnknownName;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The template of a target file. It works unchanged once `./mystore` and `client.py` exist.
const FILE: &str = include_str!("new.toml");

/// Create a target file, which describes your own database.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate new mystore.toml             then edit the two commands in it\n  quorate run mystore.toml\n  quorate new mine.toml --like etcd    start from the target file of etcd\n  quorate new --example store          a working store in Python to play with\n  quorate new --example outbox         a service on PostgreSQL that skips events (docs/applications.md)\n  quorate new --example payments       a service that charges twice\n  quorate new --exercise mystore       a store for you to finish (docs/course/write-a-store.md)"
)]
pub struct Args {
    /// File to create (`-` for stdout); an existing file is not overwritten
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Create a folder with an example in Python: `outbox`, `payments`, or for any other name a
    /// small replicated store
    #[arg(long)]
    example: bool,
    /// Create a folder with a store in Python for you to replicate, level by level
    #[arg(long, conflicts_with = "example")]
    exercise: bool,
    /// Start from the target file and the client of a known database (`quorate list targets`)
    #[arg(long, value_name = "NAME", conflicts_with_all = ["example", "exercise"])]
    like: Option<String>,
}

/// Lists files in a folder of the repository with their texts.
macro_rules! files {
    ($folder:literal: $($name:literal),+) => {
        &[$(($name, include_str!(concat!("../../../", $folder, "/", $name)))),+]
    };
}

/// Returns the files of the example that a folder is named after. The first is the target file.
fn example(folder: &Path) -> &'static [(&'static str, &'static str)] {
    match folder.file_name().and_then(|name| name.to_str()).unwrap_or_default() {
        "outbox" => files!("examples/outbox": "outbox.toml", "client.py"),
        "payments" => files!("examples/payments": "payments.toml", "service.py", "client.py"),
        name => {
            if let Some(other) = UnknownName::new("example", name, ["outbox", "payments"]).nearest()
            {
                errln!("warning: `{name}` gets the example `store`; did you mean `{other}`?");
            }
            files!("examples/store": "store.toml", "store.py", "client.py")
        }
    }
}

/// The files of `--exercise`.
const EXERCISE: &[(&str, &str)] =
    files!("examples/exercise": "store.toml", "store.py", "solution.py", "client.py");

/// The files of `quorate maelstrom new`.
pub(super) const NODES: &[(&str, &str)] = files!("docs/maelstrom":
    "node.py", "echo.py", "unique_ids.py", "broadcast.py", "g_set.py", "g_counter.py",
    "pn_counter.py", "lin_kv.py", "txn_list_append.py", "txn_rw_register.py", "kafka.py",
    "buggy/echo.py", "buggy/unique_ids.py", "buggy/broadcast.py", "buggy/g_set.py",
    "buggy/g_counter.py", "buggy/pn_counter.py", "buggy/lin_kv.py", "buggy/txn_list_append.py",
    "buggy/txn_rw_register.py", "buggy/kafka.py"
);

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    let shown = args.file.display();
    if args.example || args.exercise {
        let files = if args.example { example(&args.file) } else { EXERCISE };
        let next =
            if args.example { "quorate run" } else { "follow the four levels at the top of" };
        write_folder(&args.file, files)?;
        outln!("wrote {shown}. Next: {next} {shown}/{}", files[0].0);
        return Ok(ExitCode::SUCCESS);
    }
    let known = args.like.as_deref().map(known::find).transpose().map_err(usage_error_from)?;
    let (text, beside, next) = match known {
        Some(known) => (without_description(known.text), known.files, "edit it"),
        None => (FILE.to_owned(), &[][..], "edit `start` and `client`"),
    };
    if args.file == Path::new("-") {
        outln!("{}", text.trim_end());
        if let Some((name, _)) = beside.first() {
            errln!("warning: this file needs {name}; to get both, give a name instead of `-`");
        }
        return Ok(ExitCode::SUCCESS);
    }
    let mut files: Vec<_> =
        beside.iter().map(|(name, text)| (args.file.with_file_name(name), *text)).collect();
    // An earlier copy of the same database can share them.
    files.retain(|(path, text)| std::fs::read_to_string(path).ok().as_deref() != Some(text));
    if let Some((path, _)) = files.iter().find(|(path, _)| path.exists()) {
        let why = "already exists with another text; create the target file in another folder";
        return Err(usage_error(format!("{} {why}", path.display())));
    }
    write_new(&args.file, &text)?;
    for (path, text) in files {
        write_new(&path, text)?;
        outln!("wrote {}", path.display());
    }
    outln!("wrote {shown}. Next: {next}, then: quorate run {shown}");
    Ok(ExitCode::SUCCESS)
}

/// Removes the keys that describe a known database, because the copy may become another one.
fn without_description(text: &str) -> String {
    let mut keys = vec!["name", "kind", "summary"];
    // Only the first line with each key: a later one may belong to a command.
    let is_kept = |line: &&str| {
        let key = line.split_once('=').map(|(key, _)| key.trim_end());
        keys.iter().position(|it| Some(*it) == key).map(|at| keys.remove(at)).is_none()
    };
    text.split_inclusive('\n').filter(is_kept).collect::<String>().trim_start().to_owned()
}

#[cfg(test)]
mod tests {
    use super::FILE;
    use crate::world::external::file::TargetFile;
    use std::path::Path;

    #[test]
    fn the_template_can_be_parsed_with_and_without_its_comments() {
        let file = TargetFile::parse(FILE, Path::new("new.toml")).unwrap();
        assert!(file.starts_nodes());
        // In the template, a `#` without a following space comments out a key.
        let all = FILE.lines().map(|line| match line.strip_prefix('#') {
            Some(key) if key.starts_with(|c: char| c.is_ascii_lowercase() || c == '[') => key,
            _ => line,
        });
        let file = TargetFile::parse(&crate::text::join(all, "\n"), Path::new("new.toml")).unwrap();
        assert!(file.bootstrap.is_some() && file.commands(1).leader.is_some());
    }
}
