//! `quorate learn`: exercises with reports of buggy databases.

use super::{Format, sim, usage_error, usage_error_from};
use crate::checking::load;
use crate::learn::answer::{self, Feedback, Question};
use crate::learn::exercise::{self, Exercise, NONE};
use crate::learn::progress::{ExerciseProgress, Progress};
use crate::learn::run_hidden;
use crate::run::results::{StoredVerdict, file};
use crate::terminal::out;
use crate::terminal::summary::wrap;
use crate::{errln, outln, text};
use anyhow::{Context, Result};
use clap::Parser;
use quorate_checkers::history::OpIndex;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Find the bug: exercises with reports of broken databases.
///
/// Each exercise is a run of a database that may have a bug. Read the report, then answer: which
/// guarantee was violated, which operation proves it, and what is wrong in the nodes?
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate learn                                       list the exercises and your progress\n  quorate learn any-node-will-do                      start an exercise, or show it again\n  quorate learn any-node-will-do --broken stale-read --proof 132 --defect b\n  quorate learn any-node-will-do --hint               show the next hint\n  quorate learn any-node-will-do --nemesis partition  run it again with other faults\n\nExit codes: 0 right, or no answer given; 1 wrong"
)]
pub struct Args {
    /// Name or number of an exercise [default: list them all]
    exercise: Option<String>,
    /// Your answer: the anomaly that the report shows, or `none`
    #[arg(long, value_name = "ANOMALY")]
    broken: Option<String>,
    /// Your answer: the number of an event that proves it, from the report
    #[arg(long, value_name = "N")]
    proof: Option<u32>,
    /// Your answer: what is wrong in the nodes
    #[arg(long, value_name = "LETTER")]
    defect: Option<char>,
    /// Show the next hint
    #[arg(long)]
    hint: bool,
    /// Run it again with these faults (`quorate list faults`), or `none`
    #[arg(long, value_name = "F,F", value_delimiter = ',')]
    nemesis: Option<Vec<String>>,
    /// Run it again with this seed
    #[arg(long, value_name = "S")]
    seed: Option<u64>,
    /// Folder for runs and progress
    #[arg(long, value_name = "DIR", default_value = "learn")]
    folder: PathBuf,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    let mut progress = Progress::read(&args.folder)?;
    let Some(name) = &args.exercise else {
        return list(args, &mut progress);
    };
    let exercise = exercise::find(name)?.map_err(usage_error_from)?;
    let folder = args.folder.join(&exercise.name);
    let done = progress.of(&exercise.name);
    if done.runs == 0 || !folder.join(done.runs.to_string()).is_dir() {
        run(&exercise, None, &folder, done)?;
    }
    if args.nemesis.is_some() || args.seed.is_some() {
        run(&exercise, Some(args), &folder, done)?;
    }
    let latest = folder.join(done.runs.to_string());
    let answers = check_answers(args, &exercise, &latest)?;
    for answer in &answers {
        if answer.right {
            done.solved.insert(answer.question);
        } else {
            done.wrong += 1;
        }
    }
    let hints = exercise.hints.len();
    done.hints = (done.hints + usize::from(args.hint)).min(hints);
    let done = done.clone();
    progress.write(&args.folder)?;
    match args.format {
        Format::Json => out::json(&as_json(&exercise, &done, &latest, &answers))?,
        Format::Text if answers.is_empty() && !args.hint => introduce(&exercise, &done, &latest),
        Format::Text => {
            respond(&exercise, &done, &answers);
            if args.hint {
                for (hint, number) in exercise.hints[..done.hints].iter().zip(1..) {
                    outln!("hint {number} of {hints}  {}", wrap(hint, 13).trim_start());
                }
            }
        }
    }
    Ok(ExitCode::from(u8::from(answers.iter().any(|answer| !answer.right))))
}

/// Simulates an exercise, with the faults and seed that the user asked for, if any.
fn run(
    exercise: &Exercise,
    options: Option<&Args>,
    folder: &Path,
    done: &mut ExerciseProgress,
) -> Result<()> {
    let own = ["sim"].into_iter().chain(exercise.run.split_whitespace());
    let mut sim = sim::Args::try_parse_from(own)
        .with_context(|| format!("the exercise {} cannot be run", exercise.name))?;
    if let Some(options) = options {
        sim.options.nemesis = options.nemesis.clone().or(sim.options.nemesis.take());
        sim.options.seed = options.seed.or(sim.options.seed);
    }
    let run = sim.run()?;
    errln!("simulating the cluster");
    run_hidden(exercise, run, &folder.join((done.runs + 1).to_string()))?;
    done.runs += 1;
    Ok(())
}

fn check_answers(args: &Args, exercise: &Exercise, run: &Path) -> Result<Vec<Feedback>> {
    let path = run.join(file::VERDICT);
    let unreadable = || format!("cannot read the verdict of the run: {}", path.display());
    let read = || StoredVerdict::read(run).with_context(unreadable);
    let mut answers = Vec::new();
    if let Some(name) = &args.broken {
        answers.push(answer::check_anomaly(exercise, &read()?, name));
    }
    if let Some(event) = args.proof {
        let history = load::load_run(run)?.history;
        let op = history.op_at(OpIndex(event));
        let other =
            op.and_then(|op| op.end().filter(|end| end.0 != event).or(Some(op.invoke.index)));
        answers.push(answer::check_proof(&read()?, event, other.map_or(event, |it| it.0)));
    }
    if let Some(letter) = args.defect {
        let last = char::from(b'a' + exercise.wrong.len() as u8);
        let unknown = || usage_error(format!("--defect must be a letter from a to {last}"));
        answers.push(answer::check_defect(exercise, letter).ok_or_else(unknown)?);
    }
    Ok(answers)
}

fn is_solved(exercise: &Exercise, done: &ExerciseProgress) -> bool {
    Question::of(exercise).iter().all(|question| done.solved.contains(question))
}

fn list(args: &Args, progress: &mut Progress) -> Result<ExitCode> {
    let all = exercise::all()?;
    if args.format == Format::Json {
        let one = |exercise: &Exercise| {
            let done = progress.of(&exercise.name).clone();
            json!({
                "name": exercise.name, "chapter": exercise.chapter, "level": exercise.level,
                "solved": is_solved(exercise, &done), "progress": done,
            })
        };
        out::json(&all.iter().map(one).collect::<Vec<_>>())?;
        return Ok(ExitCode::SUCCESS);
    }
    let mut chapter = "";
    for (exercise, number) in all.iter().zip(1..) {
        if chapter != exercise.chapter {
            chapter = exercise.chapter;
            outln!("{}{chapter}", if number == 1 { "" } else { "\n" });
        }
        let done = progress.of(&exercise.name);
        let state = match (is_solved(exercise, done), done.runs) {
            (true, _) if done.hints == 0 && done.wrong == 0 => {
                "solved on the first attempt".to_owned()
            }
            (true, _) => format!(
                "solved, with {} and {}",
                text::count(done.hints, "hint"),
                text::count(done.wrong, "wrong answer")
            ),
            (false, 0) => String::new(),
            (false, _) => "started".to_owned(),
        };
        let line = format!("  {number:2}  {:22} {:8} {state}", exercise.name, exercise.level);
        outln!("{}", line.trim_end());
    }
    outln!("\nTo start: quorate learn {}", all[0].name);
    Ok(ExitCode::SUCCESS)
}

/// Prints the story of the exercise, the path of the report, and the questions.
fn introduce(exercise: &Exercise, done: &ExerciseProgress, run: &Path) {
    outln!("{} ({}, {})\n", exercise.name, exercise.chapter, exercise.level);
    outln!("{}\n", wrap(&exercise.story, 0));
    outln!("Read the report first: {}\n", run.join(file::REPORT).display());
    let mark = |question| if done.solved.contains(&question) { "✓" } else { " " };
    outln!("{} Which guarantee was violated?", mark(Question::Broken));
    outln!("    --broken ANOMALY   the anomaly's name in the report, or {NONE}");
    if Question::of(exercise).contains(&Question::Proof) {
        outln!("{} Which operation proves it?", mark(Question::Proof));
        outln!("    --proof N          the number of one of its events in the report");
    }
    outln!("{} What is wrong in the nodes?", mark(Question::Defect));
    for ((choice, _), letter) in exercise.choices().iter().zip('a'..) {
        outln!("    --defect {letter}  {}", wrap(choice, 16).trim_start());
    }
    outln!("\nquorate learn {} --hint                 a hint", exercise.name);
    outln!("quorate learn {} --nemesis none --seed 5   another run", exercise.name);
}

fn respond(exercise: &Exercise, done: &ExerciseProgress, answers: &[Feedback]) {
    for answer in answers {
        let name = answer.question.name();
        let word = if answer.right { "right" } else { "wrong" };
        outln!("{name:6}  {word}  {}\n", wrap(&answer.why, 15).trim_start());
    }
    if !answers.is_empty() && is_solved(exercise, done) {
        outln!("Solved.");
    }
}

fn as_json(
    exercise: &Exercise,
    done: &ExerciseProgress,
    run: &Path,
    answers: &[Feedback],
) -> Value {
    let choices = exercise.choices();
    json!({
        "name": exercise.name,
        "story": exercise.story,
        "report": run.join(file::REPORT).to_string_lossy(),
        "choices": choices.iter().map(|(text, _)| text).collect::<Vec<_>>(),
        "hints": exercise.hints[..done.hints],
        "answers": answers,
        "solved": is_solved(exercise, done),
        "progress": done,
    })
}
