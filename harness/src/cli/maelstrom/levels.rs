//! `quorate maelstrom levels`: the challenges of a course (<https://fly.io/dist-sys>) as levels.
//!
//! Each level has a task, a test command, goals, and hints.

mod table;

use super::{Test, plan};
use crate::cli::exit_code;
use crate::terminal::out::Style;
use crate::terminal::summary::wrap;
use crate::usage::usage_error_from;
use crate::{errln, outln};
use anyhow::{Context, Result};
use clap::Parser;
use quorate_checkers::verdict::{Valid, Verdict};
use quorate_targets::names::find_named;
use std::path::PathBuf;
use std::process::ExitCode;
use table::{Goal, LEVELS, Level};

/// Learn distributed systems level by level: what to build, how to test it, and hints.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate maelstrom levels                          list the levels\n  quorate maelstrom levels 3c                       show the task and its test command\n  quorate maelstrom levels 3c --bin ./broadcast.py  test your node against the level\n  quorate maelstrom levels 3c --hints 2             show the first two hints per anomaly"
)]
pub(super) struct Args {
    /// One level, such as 3c
    level: Option<String>,
    /// Test this program against the level
    #[arg(long, value_name = "FILE", requires = "level")]
    bin: Option<PathBuf>,
    /// Number of hints to show for each anomaly
    #[arg(long, value_name = "N", default_value_t = 0, requires = "level")]
    hints: usize,
    /// Show hints for this anomaly only
    #[arg(long, value_name = "NAME", requires = "level")]
    anomaly: Option<String>,
    /// Folder for the results
    #[arg(long, value_name = "DIR", default_value = "results")]
    results: PathBuf,
}

/// Runs the command.
pub(super) fn main(args: &Args) -> Result<ExitCode> {
    let Some(name) = &args.level else {
        list();
        return Ok(ExitCode::SUCCESS);
    };
    let level = find_named("level", name, LEVELS.iter(), |it| it.name).map_err(usage_error_from)?;
    if let Some(program) = &args.bin {
        return test_level(level, program, args);
    }
    describe(level, args);
    Ok(ExitCode::SUCCESS)
}

fn list() {
    let style = Style::stdout();
    for level in LEVELS {
        outln!("  {}  {}", style.bold(&format!("{:3}", level.name)), level.title);
    }
    outln!();
    outln!("To see a task and its test command:   quorate maelstrom levels 1");
    outln!("To get example nodes in Python:       quorate maelstrom new nodes");
}

fn describe(level: &Level, args: &Args) {
    let style = Style::stdout();
    outln!("{}  {}", style.bold(level.name), style.bold(level.title));
    outln!();
    outln!("{}", wrap(level.task, 0));
    outln!();
    outln!("  quorate maelstrom test {} --bin ./node", level.options);
    outln!();
    outln!("To pass:");
    outln!("  - the run is valid");
    for (what, most, unit) in level.goals.iter().map(Goal::of) {
        outln!("  - {what}: below {most}{unit}");
    }
    let is_wanted = |name: &str| args.anomaly.as_ref().is_none_or(|wanted| wanted == name);
    let hints = level.hints.iter().filter(|(anomaly, _)| is_wanted(anomaly));
    outln!();
    if hints.clone().next().is_none() {
        outln!("There are no hints for this anomaly.");
    }
    for (anomaly, hints) in hints {
        outln!("If you see {}:", style.bold(anomaly));
        for (number, hint) in hints.iter().take(args.hints).enumerate() {
            outln!("{}", wrap(&format!("{}. {hint}", number + 1), 2));
        }
        if let Some(more @ 1..) = hints.len().checked_sub(args.hints) {
            let next = args.hints + 1;
            outln!("  {}", style.dim(&format!("{more} more: --hints {next}")));
        }
    }
}

/// Tests a program with the level's command, and checks the goals of the level too.
fn test_level(level: &Level, program: &std::path::Path, args: &Args) -> Result<ExitCode> {
    let words = ["test"].into_iter().chain(level.options.split_whitespace());
    let words = words.map(Into::into).chain(["--bin".into(), program.as_os_str().to_owned()]);
    let mut test = Test::try_parse_from(words).context("the command of the level is invalid")?;
    test.output.results.clone_from(&args.results);
    let verdict = test.output.run_and_print(plan::of(&test)?)?.verdict;
    outln!();
    let missed = level.goals.iter().filter_map(|goal| Some((goal, goal.missed(&verdict)?)));
    let missed: Vec<(&Goal, String)> = missed.collect();
    for (_, why) in &missed {
        outln!("{}", wrap(why, 0));
    }
    let style = Style::stdout();
    if verdict.valid == Valid::True && missed.is_empty() {
        let next = LEVELS.iter().skip_while(|other| other.name != level.name).nth(1);
        let next =
            next.map_or_default(|next| format!(" Next: quorate maelstrom levels {}", next.name));
        outln!("{}{next}", style.verdict(Valid::True, &format!("Level {} passed.", level.name)));
        return Ok(ExitCode::SUCCESS);
    }
    outln!("{}", style.verdict(Valid::False, &format!("Level {} is not passed yet.", level.name)));
    let has_hints = |name: &&str| level.hints.iter().any(|(anomaly, _)| anomaly == name);
    let goals = missed.iter().map(|(goal, _)| goal.hint());
    let found = verdict.anomaly_types.iter().map(String::as_str).chain(goals).find(has_hints);
    let about = found.map_or_default(|anomaly| format!(" --anomaly {anomaly}"));
    errln!("For a hint: quorate maelstrom levels {}{about} --hints 1", level.name);
    let valid = if verdict.valid == Valid::True { Valid::False } else { verdict.valid };
    Ok(exit_code(valid))
}

impl Goal {
    /// Returns the name of the measure, its limit and its unit.
    fn of(&self) -> (&'static str, f64, &'static str) {
        match self {
            Goal::Messages(most) => ("messages between nodes per operation", *most, ""),
            Goal::Median(most) => ("the median time until every node has a message", *most, " ms"),
            Goal::Longest(most) => {
                ("the longest time until every node has a message", *most, " ms")
            }
        }
    }

    /// Returns the name under which a level lists the hints for this goal.
    fn hint(&self) -> &'static str {
        if matches!(self, Goal::Messages(_)) { "too-many-messages" } else { "too-slow" }
    }

    /// Returns why the goal was missed, if it was.
    fn missed(&self, verdict: &Verdict) -> Option<String> {
        let (what, most, unit) = self.of();
        let measured = verdict.figures().find_map(|figures| match self {
            Goal::Messages(_) => figures.availability.as_ref()?.messages.map(|(_, each)| each),
            Goal::Median(_) => figures.spread?.p50,
            Goal::Longest(_) => figures.spread?.max,
        });
        match measured {
            Some(measured) if measured < most => None,
            Some(measured) => {
                Some(format!("{what}: {measured:.1}{unit}, must be below {most}{unit}"))
            }
            None => Some(format!("{what}: not measured")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_of_each_level_can_be_parsed() {
        for level in LEVELS {
            let words = ["test"].into_iter().chain(level.options.split_whitespace());
            let line = Test::try_parse_from(words.chain(["--bin", "x"]));
            assert!(line.is_ok(), "{}", level.name);
            assert!(level.hints.iter().all(|(_, hints)| !hints.is_empty()), "{}", level.name);
        }
    }
}
