//! Tests the course: its commands print what it shows, and both languages have the same content.

use crate::tidy;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

fn course() -> PathBuf {
    tidy::root().join("docs/course")
}

/// Returns the pages in a folder, by name.
fn pages(folder: &Path) -> Vec<(String, String)> {
    let mut paths = Vec::new();
    tidy::files(folder, "md", &mut paths);
    let own = paths.iter().filter(|path| path.parent() == Some(folder));
    own.map(|path| {
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        (name, fs::read_to_string(path).unwrap())
    })
    .collect()
}

/// Returns each text between the two marks.
fn between<'a>(text: &'a str, begin: &str, end: &str) -> Vec<&'a str> {
    text.split(begin).skip(1).filter_map(|rest| Some(rest.split_once(end)?.0)).collect()
}

/// Returns the commands on a page with their output. Lines that begin with `>` continue a
/// command.
fn commands(text: &str) -> Vec<(String, String)> {
    let blocks = between(text, "```console\n", "```");
    let shown = blocks.iter().flat_map(|block| block.split("$ ").skip(1));
    shown
        .map(|shown| {
            let (first, rest) = shown.split_once('\n').unwrap();
            let more = rest.lines().take_while(|line| line.starts_with("> ")).count();
            let more: Vec<&str> = rest.lines().take(more).collect();
            let command = [first].into_iter().chain(more.iter().map(|line| &line[2..]));
            let printed = rest.lines().skip(more.len()).collect::<Vec<_>>().join("\n");
            (command.collect::<Vec<_>>().join("\n"), printed)
        })
        .collect()
}

/// Returns the arguments of the commands that fill a cell of a table.
fn commands_in_tables(text: &str) -> Vec<&str> {
    between(text, "| `quorate ", "` |")
}

/// Checks whether a text matches a pattern in which `...` matches any text.
pub(crate) fn fits(text: &str, pattern: &str) -> bool {
    let mut parts = pattern.trim().split("...");
    let Some(mut rest) = text.trim().strip_prefix(parts.next().unwrap()) else { return false };
    let parts: Vec<&str> = parts.collect();
    let Some((last, middle)) = parts.split_last() else { return rest.is_empty() };
    for part in middle {
        let Some(at) = rest.find(part) else { return false };
        rest = &rest[at + part.len()..];
    }
    rest.ends_with(last)
}

#[test]
#[ignore = "takes minutes: run it with --ignored, as .ci/run does"]
fn commands_print_the_output_shown_in_the_course() {
    let binary = Path::new(env!("CARGO_BIN_EXE_quorate")).parent().unwrap();
    let path = format!("{}:{}", binary.display(), std::env::var("PATH").unwrap());
    let check = |(page, text): &(String, String)| {
        let folder = tempfile::tempdir().unwrap();
        let mut wrong = Vec::new();
        for (command, expected) in commands(text) {
            let mut shell = Command::new("sh");
            let shell = shell.args(["-c", &command]).env("PATH", &path).current_dir(folder.path());
            let output = shell.stdin(Stdio::null()).output().unwrap();
            let printed = String::from_utf8(output.stdout).unwrap();
            if !fits(&printed, &expected) {
                let stderr = String::from_utf8_lossy(&output.stderr);
                wrong.push(format!("{page}: $ {command}\n{printed}\n{stderr}"));
            }
        }
        (commands(text).len(), wrong)
    };
    let mut pages = pages(&course());
    // Each command in the table of failures must fail, unless a chapter already covers it.
    let index = fs::read_to_string(course().join("README.md")).unwrap();
    let table = commands_in_tables(&index);
    assert!(table.len() >= 15, "the table has only {} commands", table.len());
    let is_covered = |line: String| pages.iter().any(|(_, text)| text.contains(&line));
    let uncovered = table.iter().filter(|command| !is_covered(format!("quorate {command}\n")));
    let blocks: Vec<String> = uncovered
        .map(|command| format!("```console\n$ quorate {command}\n...INVALID: ...\n```"))
        .collect();
    pages.push(("the table of README.md".to_owned(), blocks.concat()));
    let results: Vec<_> = std::thread::scope(|scope| {
        let all: Vec<_> = pages.iter().map(|page| scope.spawn(|| check(page))).collect();
        all.into_iter().map(|thread| thread.join().unwrap()).collect()
    });
    let wrong: Vec<String> = results.iter().flat_map(|(_, wrong)| wrong.clone()).collect();
    assert!(wrong.is_empty(), "other output than the course shows:\n{}", wrong.join("\n"));
    let count: usize = results.iter().map(|(count, _)| count).sum();
    assert!(count >= 14, "the course shows only {count} commands");
}

/// Returns the numbers with at least two digits.
fn figures(text: &str) -> BTreeSet<&str> {
    let numbers = text.split(|c: char| !c.is_ascii_digit() && !matches!(c, '.' | ','));
    let numbers = numbers.map(|number| number.trim_matches(['.', ',']));
    numbers.filter(|number| number.len() > 1).collect()
}

/// Returns the parts that must be the same in all languages, by kind.
fn substance(text: &str) -> Vec<(&'static str, Vec<&str>)> {
    let plain = text.lines().filter(|line| line.starts_with("    "));
    let plain = plain.filter(|line| line.trim_start().starts_with("quorate "));
    let outside = between(text, "](http", ")");
    let marks = |mark: &'static str| vec![mark; text.matches(mark).count()];
    vec![
        ("commands with output", between(text, "```console\n", "```")),
        ("other commands", plain.collect()),
        ("commands in tables", commands_in_tables(text)),
        ("exercises", between(text, "`quorate learn ", ".")),
        ("links", outside),
        ("pictures", marks("```mermaid")),
        ("parts", marks("\n## ")),
        ("questions", marks("<details>")),
        ("rows of tables", marks("\n|")),
    ]
}

#[test]
fn both_languages_have_the_same_commands_and_figures() {
    let (english, korean) = (pages(&course()), pages(&course().join("ko")));
    let names = |pages: &[(String, String)]| -> Vec<String> {
        pages.iter().map(|(name, _)| name.clone()).collect()
    };
    assert_eq!(names(&english), names(&korean));
    assert!(english.len() >= 8);
    for ((name, english), (_, korean)) in english.iter().zip(&korean) {
        assert_eq!(substance(english), substance(korean), "{name}");
        let missing: Vec<_> = figures(english).difference(&figures(korean)).copied().collect();
        assert!(missing.is_empty(), "{name}: the Korean page lacks the figures {missing:?}");
    }
}

#[test]
fn dots_match_omitted_output() {
    for (text, pattern, expected) in [
        ("a\nb\nc", "a\nb\nc", true),
        ("a\nb\nc", "...\nc", true),
        ("a\nb\nc", "a\n...", true),
        ("took 5 s", "took ... s", true),
        ("a\nb\nc", "...\nb", false),
        ("a\nb\nc", "b\n...", false),
        ("a\nb\nc", "a\n...\nd", false),
        ("a\nb", "a", false),
    ] {
        assert_eq!(fits(text, pattern), expected, "{text:?} {pattern:?}");
    }
}
