//! Checks every history with a known verdict, through the command line or the functions behind
//! it. The format and the type of object are detected automatically.

use crate::binary::{expect, quorate};
use quorate::checking::load;
use quorate::checking::{self, ModelOptions, Request};
use quorate_checkers::format::{self, Format};
use quorate_checkers::history::History;
use quorate_checkers::verdict::Valid;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

fn folder(name: &str) -> Option<PathBuf> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../shared/cases").join(name);
    path.is_dir().then_some(path)
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push(path);
        }
    }
    found.sort();
    found
}

/// Returns the expected verdict of a case, from its name, its folder, or the list next to it.
fn expected(path: &Path, verdicts: &BTreeMap<String, bool>) -> Option<bool> {
    let name = path.file_name()?.to_string_lossy().into_owned();
    let within = |part: &str| path.components().any(|one| one.as_os_str() == part);
    let known = verdicts.get(&name).or_else(|| {
        let stem = path.file_stem().map(|stem| stem.to_string_lossy().into_owned());
        stem.and_then(|stem| verdicts.get(&stem))
    });
    match path.extension()?.to_str()? {
        "log" if within("etcd-logs") => known.copied(),
        "txt" => Some(name.contains("-ok")),
        "edn" => Some(within("good")),
        "log" if name.starts_with("lin_") || name.starts_with("nonlin_") => {
            Some(name.starts_with("lin_"))
        }
        _ => None,
    }
}

/// Writes a history in a format and reads it again.
fn converted(history: &History, format: Format) -> History {
    let mut text = Vec::new();
    format::write(&mut text, format, history).unwrap();
    format::read(&text[..], "again", format, format::Options::default()).unwrap().history
}

fn verdict(path: &Path) -> Valid {
    let loaded = load::load_path(path, None).unwrap();
    let again = converted(&loaded.history, Format::Edn);
    assert_eq!(again.events(), loaded.history.events(), "{}", path.display());
    let request =
        Request::choose(&loaded.history, loaded.plan.as_ref(), None, &ModelOptions::default())
            .unwrap();
    checking::check(&loaded.history, &request).valid
}

#[test]
fn every_case_has_the_expected_verdict_on_the_command_line() {
    let Some(folder) = folder("linearizable") else { return };
    let verdicts = fs::read_to_string(folder.join("etcd-logs/VERDICTS.tsv")).unwrap();
    let verdicts: BTreeMap<String, bool> = verdicts
        .lines()
        .filter_map(|line| line.split_once('\t'))
        .map(|(name, valid)| (name.to_owned(), valid.trim() == "true"))
        .collect();
    let (mut cases, mut wrong) = (0, Vec::new());
    for path in files(&folder) {
        let Some(expected) = expected(&path, &verdicts) else { continue };
        cases += 1;
        let valid = verdict(&path);
        if valid != if expected { Valid::True } else { Valid::False } {
            wrong.push(format!("{}: {valid:?}", path.strip_prefix(&folder).unwrap().display()));
        }
    }
    assert!(cases > 200, "only {cases} cases were found");
    assert!(wrong.is_empty(), "{} of {cases} cases:\n{}", wrong.len(), wrong.join("\n"));
}

/// Folders of small histories with a list of right verdicts, and the format to which those with
/// the argument `convert` are converted before they are checked.
const LISTS: [(&str, &str); 7] = [
    ("verdicts", "edn"),
    ("verdicts-2", "log"),
    ("wild", "edn"),
    ("bugs/linearizable", "edn"),
    ("bugs/transactions", "edn"),
    ("bugs/runs", "edn"),
    ("bugs/databases", "edn"),
];

/// A history with the right verdict.
struct Row {
    /// The beginning of its line, with spaces for tabs.
    text: String,
    file: PathBuf,
    args: Vec<String>,
    expected: String,
    /// What else must be so.
    note: String,
}

/// Returns the rows of a folder's `VERDICTS.tsv`, without its heading.
fn rows(folder: &Path) -> Vec<Row> {
    let text = fs::read_to_string(folder.join("VERDICTS.tsv")).unwrap();
    let row = |line: &str| {
        let columns: Vec<&str> = line.split('\t').collect();
        let [file, args, expected, note @ ..] = &columns[..] else { panic!("{line}") };
        let path = folder.join(file);
        path.exists().then(|| Row {
            text: format!("{file} {args}"),
            file: path,
            args: args.split_whitespace().map(str::to_owned).collect(),
            expected: (*expected).to_owned(),
            note: note.first().copied().unwrap_or_default().to_owned(),
        })
    };
    text.lines().filter(|line| !line.is_empty()).filter_map(row).collect()
}

/// Returns whether a verdict is one that a list allows: `valid`, `not valid`, `invalid or unknown`.
fn allows(expected: &str, verdict: &str) -> bool {
    match expected.strip_prefix("not ") {
        Some(wrong) => verdict != wrong,
        None => expected.split(" or ").any(|right| right == verdict),
    }
}

/// Returns the result of `quorate check`, `valid`, `invalid`, `unknown` or the error, and the types
/// of anomaly.
fn checked(history: &Path, args: &[String]) -> (String, BTreeSet<String>) {
    let mut all = vec!["check", "-q", "--format", "json"];
    all.push(history.to_str().unwrap());
    all.extend(args.iter().map(String::as_str));
    let output = quorate(Path::new("."), &all);
    let Ok(verdict) = serde_json::from_slice::<Value>(&output.stdout) else {
        return (String::from_utf8_lossy(&output.stderr).into_owned(), BTreeSet::new());
    };
    let name = match verdict["valid"].as_bool() {
        Some(true) => "valid",
        Some(false) => "invalid",
        None => "unknown",
    };
    let kinds = verdict["anomaly_types"].as_array().unwrap();
    (name.to_owned(), kinds.iter().map(|kind| kind.as_str().unwrap().to_owned()).collect())
}

/// The size in bytes of the largest file that is shrunk. Only a time limit would end the shrinking
/// of larger ones, and then the result would depend on the load of the machine.
const SHRUNK_MAX: u64 = 60_000;

/// Checks a row, and the smallest part that still fails: it must fail in the same way. Returns what
/// is wrong.
fn wrong(row: &Row, format: &str) -> Option<String> {
    let folder = tempfile::tempdir().unwrap();
    let small = folder.path().join("small.jsonl");
    let mut args = row.args.clone();
    let mut file = row.file.clone();
    if args.first().is_some_and(|first| first == "convert") {
        args.remove(0);
        let there = folder.path().join("h").with_extension(format);
        let back = folder.path().join("h.jsonl");
        for (from, to) in [(&file, &there), (&there, &back)] {
            let convert = ["convert", from.to_str().unwrap(), to.to_str().unwrap()];
            expect(&quorate(folder.path(), &convert), 0);
        }
        file = back;
    }
    args.retain(|arg| !matches!(arg.as_str(), "--minimal" | "FILE"));
    let minimal = ["--minimal".to_owned(), small.to_str().unwrap().to_owned()];
    let shrinks = fs::metadata(&row.file).unwrap().len() <= SHRUNK_MAX;
    let minimal = if shrinks { &minimal[..] } else { &[] };
    let (verdict, kinds) = checked(&file, &[&args[..], minimal].concat());
    if !allows(&row.expected, &verdict) {
        return Some(format!("{verdict}, not {}", row.expected));
    }
    let (again, left) = (shrinks && verdict == "invalid").then(|| checked(&small, &args))?;
    let same = again == verdict && left.is_subset(&kinds);
    (!same).then(|| format!("the smallest part is {again} {left:?}, the whole {kinds:?}"))
}

/// Small histories that once had a wrong verdict, and histories in shapes that people really have.
#[test]
fn listed_histories_have_the_right_verdict() {
    let (mut cases, mut problems) = (0, Vec::new());
    for (name, format) in LISTS {
        let Some(folder) = folder(name) else { continue };
        for row in rows(&folder) {
            cases += 1;
            problems.extend(wrong(&row, format).map(|why| format!("{name}/{}: {why}", row.text)));
        }
    }
    assert!(problems.is_empty(), "{} of {cases} cases:\n{}", problems.len(), problems.join("\n"));
}

/// Histories of real databases with known anomalies.
#[test]
fn known_anomalies_of_real_databases_are_found() {
    let Some(folder) = folder("real") else { return };
    let (mut cases, mut wrong) = (0, Vec::new());
    for row in rows(&folder) {
        let (valid, kinds) = checked(&row.file, &row.args);
        let mut named = row.note.split([',', ' ']).filter(|kind| !kind.is_empty());
        cases += 1;
        let expected = if row.expected == "true" { "valid" } else { "invalid" };
        if valid != expected || !named.all(|kind| kinds.contains(kind)) {
            wrong.push(format!("{}: {valid} {kinds:?}", row.text));
        }
    }
    assert!(cases > 15, "only {cases} cases were found");
    assert!(wrong.is_empty(), "{} of {cases} cases:\n{}", wrong.len(), wrong.join("\n"));
}
