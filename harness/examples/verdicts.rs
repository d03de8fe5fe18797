//! Prints what is said of every history below a folder, a line for each history and model: the
//! verdict, the kinds of anomaly, and the models that hold and that do not.
//!
//! Two such lists, made before and after a change of the checkers, differ where the change shows:
//!
//! ```text
//! cargo run --workspace --example verdicts -- shared/cases > before.tsv
//! ```
//!
//! A `VERDICTS.tsv` beside the histories names more arguments of `quorate check`; a file whose
//! name begins with `elle` has a small history in each line.

#![expect(clippy::print_stdout, reason = "it is a report")]
#![allow(clippy::unwrap_used, reason = "it is for developers, with histories of their own")]

use quorate::checking::{self, ModelOptions, Request, load};
use quorate_checkers::format::{self, Format};
use quorate_checkers::history::History;
use quorate_checkers::verdict::{Valid, Verdict};
use serde_json::Value;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The models that every history is checked against, besides its own guarantee.
const MODELS: [&str; 4] = ["serializable", "snapshot-isolation", "causal", "sequential"];
const TIMEOUT: Duration = Duration::from_secs(10);

fn main() {
    let root = PathBuf::from(std::env::args().nth(1).unwrap());
    let mut folders = vec![root.clone()];
    while let Some(folder) = folders.pop() {
        let entries = fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path());
        let (below, mut files): (Vec<_>, Vec<_>) = entries.partition(|path| path.is_dir());
        folders.extend(below);
        files.sort();
        let list = fs::read_to_string(folder.join("VERDICTS.tsv")).unwrap_or_default();
        for path in files {
            let name = path.file_name().unwrap().to_string_lossy().into_owned();
            let shown = path.strip_prefix(&root).unwrap().display().to_string();
            if name.starts_with("elle") {
                small_ones(&path, &shown);
            } else if let Ok(loaded) = load::load_path(&path, None) {
                let rows = list.lines().filter_map(|line| line.split_once('\t'));
                let asked = rows.filter(|(file, _)| *file == name);
                let asked = asked.map(|(_, rest)| rest.split('\t').next().unwrap());
                check(&shown, &loaded.history, asked.filter(|args| args.starts_with('-')));
            }
        }
    }
}

fn small_ones(path: &Path, shown: &str) {
    let mut text = String::new();
    flate2::read::GzDecoder::new(fs::File::open(path).unwrap()).read_to_string(&mut text).unwrap();
    for (number, line) in text.lines().enumerate() {
        let case: Value = serde_json::from_str(line).unwrap();
        let options = format::Options { synthesise: true, ..format::Options::default() };
        let events = case["history"].to_string();
        if let Ok(read) = format::read(events.as_bytes(), "case", Format::ElleJson, options) {
            check(&format!("{shown}:{number}"), &read.history, std::iter::empty());
        }
    }
}

fn check<'a>(shown: &str, history: &History, more: impl Iterator<Item = &'a str>) {
    let models = MODELS.map(|model| format!("-m {model}"));
    let more = more.map(str::to_owned);
    for args in [String::new()].into_iter().chain(models).chain(more) {
        let words: Vec<&str> = args.split_whitespace().collect();
        let named = |short: &str, long: &str| -> Vec<String> {
            let pairs = words.windows(2).filter(|pair| pair[0] == short || pair[0] == long);
            pairs.map(|pair| pair[1].to_owned()).collect()
        };
        let workload = named("-w", "--workload").pop();
        let asked = ModelOptions { models: named("-m", "--model"), ..ModelOptions::default() };
        match Request::choose(history, None, workload.as_deref(), &asked) {
            Ok(request) => {
                let request = Request { timeout: TIMEOUT, threads: Some(1), ..request };
                println!("{shown}\t{args}\t{}", words_of(&checking::check(history, &request)));
            }
            Err(error) => println!("{shown}\t{args}\terror: {error}"),
        }
    }
}

fn words_of(verdict: &Verdict) -> String {
    let models = |wanted: Valid| {
        let models = verdict.models.iter().filter(|(_, valid)| **valid == wanted);
        models.map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(" ")
    };
    let kinds = verdict.anomaly_types.join(" ");
    let (yes, no) = (models(Valid::True), models(Valid::False));
    format!("{:?}\t{kinds}\tyes: {yes}\tno: {no}", verdict.valid)
}
