//! Results for continuous integration: test cases in JUnit's format, which most services can read,
//! and the summary that GitHub shows for a job.

use crate::checking::headline;
use crate::run::FinishedRun;
use crate::terminal::out::Style;
use crate::terminal::{output, summary};
use crate::text::visible;
use crate::usage::usage_error;
use anyhow::{Result, ensure};
use maud::{Html, html};
use quorate_checkers::verdict::{Anomaly, Valid, Verdict};
use std::fs;
use std::io::Write;
use std::path::Path;

/// The test case that fails if a run tested nothing, so that an empty run cannot pass unnoticed.
const LOAD: &str = "the load was real";
/// The checkers that decide it.
const LOAD_CHECKERS: [&str; 3] = ["history", "run", "stats"];
/// The variable that contains the path of the job's summary.
const SUMMARY: &str = "GITHUB_STEP_SUMMARY";

/// The results of a command.
#[derive(Default)]
pub struct Results {
    suites: Vec<Html>,
    /// The parts of the summary, in Markdown.
    summary: Vec<String>,
}

/// The result of a test case.
enum Outcome {
    Passed,
    /// The check does not apply, for this reason.
    Skipped(String),
    Failed {
        message: String,
        details: String,
    },
}

/// Runs a command and writes its results: to the file `junit`, if it is given, and to the job's
/// summary.
///
/// The file exists from the beginning, with a failure, so that it is right even if the job is
/// killed.
pub fn report<T>(
    junit: Option<&Path>,
    command: impl FnOnce(&mut Results) -> Result<T>,
) -> Result<T> {
    let is_printed = junit.is_some_and(output::is_stdout);
    ensure!(!is_printed, usage_error("--junit needs a file, because the verdict goes to stdout"));
    let may_be_plan = junit.and_then(Path::extension).is_some_and(|it| it == "json");
    ensure!(!may_be_plan, usage_error("--junit writes XML; name a file such as junit.xml"));
    let mut results = Results::default();
    let is_replaced = |it: &&Path| !output::is_descriptor(it) && (!it.exists() || it.is_file());
    if let Some(path) = junit.filter(is_replaced) {
        path.parent().map_or(Ok(()), output::create_folder)?;
        write_junit(path, &[suite("quorate", 0.0, &[unloaded("the run did not end")])])?;
    }
    let ended = command(&mut results);
    if let Err(error) = &ended {
        results.fail(error);
    }
    let written = junit.map_or(Ok(()), |path| write_junit(path, &results.suites));
    append_summary(&results.summary.concat());
    ended.and_then(|ended| written.map(|()| ended))
}

impl Results {
    /// Adds the error that prevented a run. Returns its text, without passwords.
    pub fn fail(&mut self, error: &anyhow::Error) -> String {
        let error = crate::secret::hide_words(&format!("{error:#}"));
        self.summary.push(format!("### Quorate could not run the test\n\n{}", block("", &error)));
        self.suites.push(suite("quorate", 0.0, &[unloaded(&error)]));
        error
    }

    /// Adds the results of a run.
    pub fn add(&mut self, name: &str, done: &FinishedRun) {
        let plan = &done.plan;
        let describe = |anomaly: &Anomaly| {
            let style = Style::default();
            let lines = summary::describe_anomaly(anomaly, &done.history, Some(plan), style);
            // In the terminal, everything has a margin.
            lines.join("\n").replace("\n  ", "\n").trim_start().to_owned()
        };
        let seconds = done.history.events().last().map_or(0.0, |event| event.time().0 as f64 / 1e9);
        self.suites.push(suite(name, seconds, &cases(&done.verdict, &describe)));

        let word = summary::word(done.verdict.valid, Style::default());
        let reason = plain(&summary::reason(&done.verdict, Some(plan)));
        self.summary.push(match headline::finding(&done.verdict) {
            Some(finding) => format!("### {word}: {}\n\n{reason}\n\n", plain(&finding)),
            None => format!("### {word}: {reason}\n\n"),
        });
        if let Some(anomaly) = headline::main_anomaly(&done.verdict) {
            self.summary.push(block("text", &describe(anomaly)));
        }
        if done.verdict.valid != Valid::True {
            self.summary.push(format!("To repeat this run:\n\n{}", block("sh", &plan.command)));
        }
    }

    /// Adds a sentence to the summary.
    pub fn note(&mut self, sentence: &str) {
        self.summary.push(format!("{}\n\n", plain(sentence)));
    }
}

/// Returns a test case for each checker, after the one for the load.
fn cases(verdict: &Verdict, describe: &dyn Fn(&Anomaly) -> String) -> Vec<(String, Outcome)> {
    let is_load = |name: &String| LOAD_CHECKERS.contains(&name.as_str());
    let reports = || verdict.checkers.iter();
    let mut load = reports().filter(|(name, report)| is_load(name) && report.valid != Valid::True);
    let failed = load.next().map(|(_, report)| report.why.as_deref().unwrap_or_default());
    let load = failed.map_or_else(|| (LOAD.to_owned(), Outcome::Passed), unloaded);
    let others = reports().filter(|(name, _)| !is_load(name)).map(|(name, report)| {
        let outcome = match (report.valid, report.why.clone()) {
            (Valid::True, Some(why)) if report.models.is_empty() => Outcome::Skipped(why),
            (Valid::True, _) => Outcome::Passed,
            (_, why) => {
                // The body describes the violation of the message.
                let own = verdict.anomalies.iter().filter(|anomaly| anomaly.checker == *name);
                let anomaly = own.min_by_key(|it| Some(&it.explanation) != why.as_ref());
                let details = anomaly.map_or_default(describe);
                Outcome::Failed { message: why.unwrap_or_default(), details }
            }
        };
        (name.clone(), outcome)
    });
    std::iter::once(load).chain(others).collect()
}

fn unloaded(why: &str) -> (String, Outcome) {
    (LOAD.to_owned(), Outcome::Failed { message: why.to_owned(), details: String::new() })
}

fn suite(name: &str, seconds: f64, cases: &[(String, Outcome)]) -> Html {
    let count = |is: fn(&Outcome) -> bool| cases.iter().filter(|(_, outcome)| is(outcome)).count();
    let failures = count(|outcome| matches!(outcome, Outcome::Failed { .. }));
    let skipped = count(|outcome| matches!(outcome, Outcome::Skipped(_)));
    let (name, seconds) = (visible(name), format!("{seconds:.3}"));
    html! {
        testsuite name=(name) tests=(cases.len()) failures=(failures) errors="0" skipped=(skipped) time=(seconds) {
            @for (case, outcome) in cases {
                testcase classname=(name) name=(visible(case)) {
                    @match outcome {
                        Outcome::Passed => {},
                        Outcome::Skipped(why) => skipped message=(visible(why)) {},
                        Outcome::Failed { message, details } => {
                            failure message=(visible(message)) { (visible(details)) }
                        },
                    }
                }
            }
        }
    }
}

/// Writes the test cases. The escapes of HTML that are used are also those of XML.
fn write_junit(path: &Path, suites: &[Html]) -> Result<()> {
    let suites = html! { testsuites name="quorate" { @for suite in suites { (suite) } } };
    output::write(path, |out| {
        Ok(writeln!(out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{}", suites.into_string())?)
    })
}

/// Appends to the job's summary, if this is a job on GitHub.
fn append_summary(text: &str) {
    let Some(path) = std::env::var_os(SUMMARY).filter(|path| !path.is_empty()) else { return };
    let file = fs::OpenOptions::new().append(true).create(true).open(&path);
    if let Err(error) = file.and_then(|mut file| file.write_all(text.as_bytes())) {
        crate::errln!("warning: cannot write to the file in {SUMMARY}: {error}");
    }
}

/// Returns a block of code in Markdown. Its fence is longer than any in the text.
fn block(language: &str, text: &str) -> String {
    let longest = text.split(|c: char| c != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(3.max(longest + 1));
    format!("{fence}{language}\n{}\n{fence}\n\n", visible(text.trim_end()))
}

/// Returns the text as one line of Markdown, without formatting.
fn plain(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in visible(text).replace('\n', " ").chars() {
        if c.is_ascii_punctuation() && !".,;:'\"()-%=/".contains(c) {
            out.push('\\');
        }
        out.push(c);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_from_a_history_cannot_leave_their_place() {
        let block = block("text", "a\n````\n# b\u{1b}\r```");
        assert_eq!(block, "`````text\na\n````\n# b\\u{1b}\\u{d}```\n`````\n\n");
        assert_eq!(plain("<b>[x](y)\n# `1` @me"), r"\<b\>\[x\](y) \# \`1\` \@me");
        let failed =
            Outcome::Failed { message: "\"\0".into(), details: "]]></failure>\u{ffff}".into() };
        let suite = suite("a&b", 1.5, &[("<c>".into(), failed)]).into_string();
        let expected = concat!(
            r#"<testsuite name="a&amp;b" tests="1" failures="1" errors="0" skipped="0" time="1.500">"#,
            r#"<testcase classname="a&amp;b" name="&lt;c&gt;">"#,
            r#"<failure message="&quot;\u{0}">]]&gt;&lt;/failure&gt;\u{ffff}</failure>"#,
            "</testcase></testsuite>"
        );
        assert_eq!(suite, expected);
    }
}
