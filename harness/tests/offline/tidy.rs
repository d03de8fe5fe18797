//! Checks the source tree for house rules that neither the compiler nor clippy covers.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// The maximum length of a line, in characters.
const COLUMNS_MAX: usize = 100;
/// The maximum length of a function, in lines.
const FUNCTION_LINES_MAX: usize = 70;
/// The maximum length of a source file in lines, without its tests.
const FILE_LINES_MAX: usize = 600;

/// Functions that may be longer, each with its reason.
const LONG_FUNCTIONS: &[(&str, &str)] = &[];
/// Files that may be longer, each with its reason.
const LONG_FILES: &[(&str, &str)] = &[];

/// Places where public functions may have no caller, each with its reason.
const UNCALLED: &[(&str, &str)] = &[
    ("checkers/src/", "the documented API of a library"),
    ("targets/src/", "tests of several crates drive nodes and simulator"),
];

const CRATES: [&str; 4] = ["checkers", "targets", "workloads", "harness"];

/// The crates of this repository that each crate may import.
const IMPORTS: [(&str, &[&str]); 4] = [
    ("checkers", &[]),
    ("targets", &[]),
    ("workloads", &["checkers", "targets"]),
    ("harness", &["checkers", "targets", "workloads"]),
];

/// Returns the root of the repository.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_path_buf()
}

/// Collects all files with this extension in a folder and its subfolders.
pub(crate) fn files(folder: &Path, extension: &str, found: &mut Vec<PathBuf>) {
    let mut entries: Vec<PathBuf> =
        fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    entries.sort();
    for path in entries {
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        if path.is_dir() && name != "target" {
            files(&path, extension, found);
        } else if path.extension().is_some_and(|own| own == extension) {
            found.push(path);
        }
    }
}

/// Returns all Rust files with their texts, by their paths from the root.
pub(crate) fn sources() -> Vec<(String, String)> {
    let mut paths = Vec::new();
    for krate in CRATES {
        files(&root().join(krate), "rs", &mut paths);
    }
    assert!(paths.len() > 20, "the walk found only {} files", paths.len());
    paths
        .into_iter()
        .map(|path| {
            let name = path.strip_prefix(root()).unwrap().display().to_string();
            (name, fs::read_to_string(&path).unwrap())
        })
        .collect()
}

fn report(title: &str, offences: &[String]) {
    assert!(offences.is_empty(), "{title}:\n  {}", offences.join("\n  "));
}

#[test]
fn every_file_begins_with_a_description() {
    let offences: Vec<String> = sources()
        .into_iter()
        .filter(|(_, text)| !text.starts_with("//! "))
        .map(|(name, _)| name)
        .collect();
    report("files without a description (//! ...) at the top", &offences);
}

#[test]
fn no_line_is_too_long() {
    let mut offences = Vec::new();
    for (name, text) in sources() {
        for (number, line) in text.lines().enumerate() {
            // Strings and rows of tables cannot be broken.
            let whole = line.contains('"') || line.trim_start().starts_with("//! |");
            if line.chars().count() > COLUMNS_MAX && !whole {
                offences.push(format!("{name}:{}", number + 1));
            }
        }
    }
    report(&format!("lines longer than {COLUMNS_MAX} columns"), &offences);
}

/// Returns the functions of a file in rustfmt's style: name, first line and length.
fn functions(text: &str) -> Vec<(String, usize, usize)> {
    let lines: Vec<&str> = text.lines().collect();
    let mut found = Vec::new();
    for (start, line) in lines.iter().enumerate() {
        let code = line.trim_start();
        let indent = line.len() - code.len();
        let words: Vec<&str> = code.split_whitespace().collect();
        let Some(at) = words.iter().position(|word| *word == "fn") else { continue };
        let modifiers = ["pub", "pub(crate)", "pub(super)", "const", "async", "unsafe", "extern"];
        if !words[..at].iter().all(|word| modifiers.contains(word)) {
            continue;
        }
        let name: String = words.get(at + 1).map_or_default(|word| {
            word.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect()
        });
        // Functions that a trait only declares have no body.
        let head = lines[start..].iter().find(|line| line.ends_with(['{', ';', '}']));
        if head.is_some_and(|line| line.ends_with(';')) {
            continue;
        }
        let close = format!("{}}}", " ".repeat(indent));
        let length = lines[start..].iter().position(|line| **line == close).map_or(1, |n| n + 1);
        found.push((name, start + 1, length));
    }
    found
}

#[test]
fn no_function_is_too_long() {
    let mut offences = Vec::new();
    let mut seen = Vec::new();
    for (file, text) in sources() {
        for (name, line, length) in functions(&text) {
            if length > FUNCTION_LINES_MAX {
                let full = format!("{file}:{name}");
                if LONG_FUNCTIONS.iter().any(|(known, _)| *known == full) {
                    seen.push(full);
                } else {
                    offences.push(format!("{file}:{line} {name} has {length} lines"));
                }
            }
        }
    }
    report(&format!("functions longer than {FUNCTION_LINES_MAX} lines"), &offences);
    for (known, _) in LONG_FUNCTIONS {
        assert!(
            seen.iter().any(|name| name == known),
            "{known} is no longer too long: remove it from the list"
        );
    }
}

/// Returns the code of a file without its comments and its tests.
pub(crate) fn code(text: &str) -> String {
    let tests = text.match_indices("#[cfg(test)]\nmod ").find(|(at, _)| {
        let line = text[*at..].lines().nth(1);
        line.is_some_and(|line| line.ends_with('{'))
    });
    let code = &text[..tests.map_or(text.len(), |(at, _)| at)];
    let lines = code.lines().map(|line| line.split("//").next().unwrap_or(""));
    lines.collect::<Vec<_>>().join("\n")
}

/// This compares only names, so it misses a function that shares its name with one that is used.
#[test]
fn every_function_has_a_caller_outside_tests() {
    let is_test = |name: &str| name.contains("/tests/") || name.ends_with("tests.rs");
    let files = sources().into_iter().filter(|(name, _)| !is_test(name));
    let files: Vec<(String, String)> = files.map(|(name, text)| (name, code(&text))).collect();
    let mut words: BTreeMap<&str, usize> = BTreeMap::new();
    for (_, text) in &files {
        for word in text.split(|c: char| !c.is_alphanumeric() && c != '_') {
            *words.entry(word).or_default() += 1;
        }
    }
    let mut defined: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (file, text) in &files {
        for (name, line, _) in functions(text) {
            let visible = text.lines().nth(line - 1).unwrap().trim_start();
            // Other projects may call the API of a library.
            if visible.starts_with("pub") {
                let listed = UNCALLED.iter().any(|(known, _)| file.starts_with(known))
                    && visible.starts_with("pub fn");
                let place = if listed { String::new() } else { format!("{file}:{line} {name}") };
                defined.entry(name).or_default().push(place);
            }
        }
    }
    let uncalled = defined.iter().filter(|(name, places)| words[name.as_str()] == places.len());
    let places = uncalled.flat_map(|(_, places)| places).filter(|place| !place.is_empty());
    report("functions that only tests call", &places.cloned().collect::<Vec<_>>());
}

#[test]
fn no_file_is_too_long() {
    let offences: Vec<String> = sources()
        .into_iter()
        .filter(|(name, _)| !name.contains("/tests/") && !name.ends_with("tests.rs"))
        .filter(|(name, _)| LONG_FILES.iter().all(|(known, _)| known != name))
        .map(|(name, text)| {
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or(&text);
            (name, code.lines().count())
        })
        .filter(|(_, lines)| *lines > FILE_LINES_MAX)
        .map(|(name, lines)| format!("{name} has {lines} lines"))
        .collect();
    report(&format!("files longer than {FILE_LINES_MAX} lines"), &offences);
}

#[test]
fn crates_import_only_what_the_design_allows() {
    let mut offences = Vec::new();
    for (file, text) in sources() {
        let krate = file.split('/').next().unwrap();
        let allowed = IMPORTS.iter().find(|(name, _)| *name == krate).unwrap().1;
        for other in CRATES.iter().filter(|other| **other != krate) {
            let name =
                if *other == "harness" { "quorate::".into() } else { format!("quorate_{other}") };
            let imported = text.lines().any(|line| {
                let code = line.trim_start();
                !code.starts_with("//") && !code.starts_with('"') && code.contains(&name)
            });
            if imported && !allowed.contains(other) {
                offences.push(format!("{file} imports {other}"));
            }
        }
    }
    for (krate, allowed) in IMPORTS {
        let manifest = fs::read_to_string(root().join(krate).join("Cargo.toml")).unwrap();
        for other in CRATES.iter().filter(|other| **other != krate && !allowed.contains(other)) {
            let name =
                if *other == "harness" { "quorate.".into() } else { format!("quorate-{other}") };
            if manifest.lines().any(|line| line.starts_with(&name)) {
                offences.push(format!("{krate}/Cargo.toml depends on {other}"));
            }
        }
    }
    report("imports that the design forbids", &offences);
}

#[test]
fn every_dependency_has_a_reason_in_the_architecture() {
    let map = fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let mut offences = Vec::new();
    let manifest = fs::read_to_string(root().join("Cargo.toml")).unwrap();
    let table = manifest.split("[workspace.dependencies]").nth(1).unwrap();
    for line in table.lines().take_while(|line| !line.starts_with("[workspace.lints")) {
        let Some((name, _)) = line.split_once(" = ") else { continue };
        let ours = name.starts_with("quorate-");
        if !ours && !map.contains(&format!("`{name}`")) {
            offences.push(name.to_owned());
        }
    }
    report("dependencies without a reason in ARCHITECTURE.md", &offences);
}

#[test]
fn every_bug_has_a_test_and_a_track_record() {
    let record = fs::read_to_string(root().join("docs/track-record.md")).unwrap();
    let tests: String = sources()
        .into_iter()
        .filter(|(name, _)| name.contains("/tests/"))
        .map(|(_, text)| text)
        .collect();
    let mut offences = Vec::new();
    for entry in quorate_targets::bugs::ALL.iter() {
        let names = [format!("\"{}\"", entry.name), format!("Bug::{:?}", entry.bug)];
        if !names.iter().any(|name| tests.contains(name)) {
            offences.push(format!("{} is not mentioned in any test", entry.name));
        }
        if !record.contains(&format!("`{}`", entry.name)) {
            offences.push(format!("{} has no row in docs/track-record.md", entry.name));
        }
    }
    report("built-in bugs without a test or a track record", &offences);
}

#[test]
fn commands_in_the_documents_exist() {
    use clap::CommandFactory;
    let command = quorate::cli::Cli::command();
    let known: Vec<String> =
        command.get_subcommands().map(|sub| sub.get_name().to_owned()).collect();
    let mut offences = Vec::new();
    let mut seen = 0;
    let mut documents = ["README.md", "ARCHITECTURE.md"].map(|name| root().join(name)).to_vec();
    files(&root().join("docs"), "md", &mut documents);
    files(&root().join("databases"), "md", &mut documents);
    for document in documents {
        let text = fs::read_to_string(&document).unwrap();
        let document = document.strip_prefix(root()).unwrap().display();
        for (number, line) in text.lines().enumerate() {
            let Some(rest) = line.trim_start().trim_start_matches("$ ").strip_prefix("quorate ")
            else {
                continue;
            };
            // Every other part is in quotes, and is one word.
            let parts = rest.split('#').next().unwrap_or("").split('\'').enumerate();
            let words = parts.flat_map(|(at, part)| part.split(move |c| at % 2 == 0 && c == ' '));
            let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
            seen += 1;
            let name = words.first().copied().unwrap_or("");
            if !known.iter().any(|sub| sub == name) {
                offences.push(format!("{document}:{}: quorate {name}", number + 1));
                continue;
            }
            let line = ["quorate"].into_iter().chain(words.iter().copied());
            if let Err(error) = command.clone().try_get_matches_from(line)
                && error.use_stderr()
            {
                offences.push(format!("{document}:{}: {error}", number + 1));
            }
        }
    }
    assert!(seen > 20, "the documents show only {seen} commands");
    report("commands that do not parse", &offences);
}

/// Words and phrases that were replaced in the whole tree, with the better ones.
const GONE: &[(&str, &str)] = &[
    ("aftermath", "recovery"),
    ("as far as", "if, according to"),
    ("bury", "the name of the operation"),
    ("calm", "ideal"),
    ("came out", "was delivered"),
    ("come out", "are delivered"),
    ("data are", "data is"),
    ("deaf to", "cannot hear"),
    ("exhume", "the name of the operation"),
    ("handed out", "delivered"),
    ("happening", "event"),
    ("in force", "active"),
    ("judge", "check"),
    ("judged", "checked"),
    ("judging", "checking, according to"),
    ("knob", "parameter"),
    ("knobs", "parameters"),
    ("leave away", "remove, omit"),
    ("length of time", "duration"),
    ("longest block", "longest in-doubt lock"),
    ("luck", "random choice"),
    ("nobody knows", "the outcome is unknown"),
    ("prey", "fault target"),
    ("seeded bug", "built-in bug"),
    ("seeded bugs", "built-in bugs"),
    ("stands", "is, appears, means, replaces"),
    ("tale", "events"),
    ("tells", "shows, reports, describes"),
    ("thereby", "so"),
    ("though", "although, but"),
    ("told", "informed, reported, received"),
    ("was taken in", "was acknowledged"),
    ("weather", "conditions"),
    ("whom", "which node, which client"),
];

/// Places where such a word remains, each with its reason.
const GONE_ELSEWHERE: &[(&str, &str, &str)] = &[
    ("harness/src/hunt/parameters.rs", "knobs", "a new name of a random stream changes all hunts"),
    ("targets/src/sim/conditions.rs", "weather", "the same for the conditions of a seed"),
];

/// Returns the words of a text in lower case, with their lines. Names are split into their words.
fn words(text: &str) -> Vec<(usize, String)> {
    let mut words: Vec<(usize, String)> = Vec::new();
    for (number, line) in text.lines().enumerate() {
        let mut previous = ' ';
        for c in line.chars() {
            let begins = !previous.is_alphabetic() || previous.is_lowercase() && c.is_uppercase();
            if c.is_alphabetic() {
                if begins {
                    words.push((number + 1, String::new()));
                }
                words.last_mut().unwrap().1.extend(c.to_lowercase());
            }
            previous = c;
        }
    }
    words
}

/// Returns the lines of a text with words that are gone: in texts, comments and names.
fn gone(text: &str) -> Vec<(usize, &'static str, &'static str)> {
    let words = words(text);
    let mut found = Vec::new();
    for (phrase, better) in GONE {
        let parts: Vec<&str> = phrase.split(' ').collect();
        for place in words.windows(parts.len()) {
            if place.iter().map(|(_, word)| word.as_str()).eq(parts.iter().copied()) {
                found.push((place[0].0, *phrase, *better));
            }
        }
    }
    found
}

#[test]
fn replaced_words_do_not_return() {
    for (text, expected) in [
        ("let judgement = storytold(); // calmly", &[][..]),
        ("fn is_told() {}", &["told"]),
        ("enum Event { NodeTells }\n\"Whom to kill\"", &["tells", "whom"]),
        ("/// A leader, as far\n/// as this node knows.", &["as far as"]),
    ] {
        let found: Vec<&str> = gone(text).into_iter().map(|(_, phrase, _)| phrase).collect();
        assert_eq!(found, expected, "{text}");
    }
    let mut others =
        ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md"].map(|name| root().join(name)).to_vec();
    files(&root().join("docs"), "md", &mut others);
    files(&root().join("harness/src"), "toml", &mut others);
    files(&root().join("databases"), "toml", &mut others);
    files(&root().join("databases"), "md", &mut others);
    let name = |path: &Path| path.strip_prefix(root()).unwrap().display().to_string();
    let others = others.iter().map(|path| (name(path), fs::read_to_string(path).unwrap()));
    let mut offences = Vec::new();
    // This file has to name the words.
    for (file, text) in sources().into_iter().chain(others).filter(|(file, _)| file != file!()) {
        for (line, phrase, better) in gone(&text) {
            let is_allowed =
                |(place, known, _): &(&str, &str, &str)| *place == file && *known == phrase;
            if !GONE_ELSEWHERE.iter().any(is_allowed) {
                offences.push(format!("{file}:{line}: `{phrase}`; better: {better}"));
            }
        }
    }
    report("words that were replaced", &offences);
}
