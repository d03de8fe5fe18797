//! The command line: parses the arguments, runs the command and returns the exit code.

pub mod check;
pub mod clean;
pub mod compare;
pub mod completions;
pub mod convert;
pub mod hunt;
mod input;
pub mod isolation;
pub mod learn;
pub mod list;
pub mod maelstrom;
pub mod new;
pub mod node;
pub mod regress;
pub mod report;
pub mod run;
pub mod serve;
pub mod show;
pub mod sim;
pub mod storm;
pub mod why;

pub use crate::usage::{UsageError, usage_error, usage_error_from};

use crate::terminal::out;
use crate::world::external::{scratch, supervise};
use crate::world::processes::StartError;
use crate::world::remote::agent;
use crate::world::switch::namespace;
use crate::{errln, secret};
use anyhow::Result;
use clap::{Arg, ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand};
use quorate_checkers::verdict::Valid;
use std::any::TypeId;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::time::Duration;

/// The exit code for invalid arguments or input.
pub const EXIT_USAGE: u8 = 254;
/// The exit code for an internal error.
pub const EXIT_FAILURE: u8 = 255;

/// Break a distributed database on purpose and check whether it keeps its consistency guarantees.
#[derive(Parser, Debug)]
#[command(name = "quorate", version, max_term_width = 100, arg_required_else_help = true)]
#[command(
    after_help = "Get started:\n  quorate run raft-kv                      test a correct Raft cluster for 20 s\n  quorate run raft-kv --bug follower-read  test the same cluster with a bug\n  quorate new mystore.toml                 test your own database\n  quorate check history.jsonl              check a history you recorded\n  quorate list                             list databases, faults and models\n\nExit codes: 0 valid, 1 invalid, 2 unknown, 254 bad input, 255 internal error"
)]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    Run(Box<run::Args>),
    Sim(Box<sim::Args>),
    Hunt(Box<hunt::Args>),
    Why(why::Args),
    Storm(storm::Args),
    Regress(regress::Args),
    Check(check::Args),
    Compare(Box<compare::Args>),
    Isolation(isolation::Args),
    Maelstrom(maelstrom::Args),
    Convert(convert::Args),
    Show(show::Args),
    Report(report::Args),
    Serve(serve::Args),
    Clean(clean::Args),
    List(list::Args),
    Learn(learn::Args),
    New(new::Args),
    Node(node::Args),
    Agent(agent::Args),
    Completions(completions::Args),
    #[command(hide = true)]
    Supervise(supervise::Args),
    #[command(hide = true)]
    Scratch(scratch::Args),
    #[command(hide = true)]
    TryNetwork,
}

/// The choice of network and disk conditions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum ConditionsChoice {
    /// Fast and reliable, as on one machine
    Ideal,
    /// Random latency, message loss and slow disks, derived from the seed
    Random,
}

/// How results are printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    /// Human-readable text.
    #[default]
    Text,
    /// JSON.
    Json,
}

/// Parses the command line and runs the command.
pub fn main() -> ExitCode {
    let matches = with_negative_values(Cli::command()).try_get_matches();
    let (cli, matches) = match matches.and_then(|it| Ok((Cli::from_arg_matches(&it)?, it))) {
        Ok(parsed) => parsed,
        Err(error) => return print_usage(&error),
    };
    // A panic has printed its message already.
    let ended = catch_unwind(AssertUnwindSafe(|| dispatch(cli.command, &matches)));
    let code = ended.unwrap_or(Ok(ExitCode::from(EXIT_FAILURE))).unwrap_or_else(|error| {
        errln!("quorate: {}", secret::hide_words(&format!("{error:#}")));
        if matches!(error.downcast_ref(), Some(StartError::Interrupted | StartError::Suspended)) {
            return exit_code(Valid::Unknown);
        }
        ExitCode::from(if error.is::<UsageError>() { EXIT_USAGE } else { EXIT_FAILURE })
    });
    out::finish().map_or_else(|error| cannot_print(&error), |()| code)
}

/// Prints the help, the version or a mistake in the arguments.
fn print_usage(error: &clap::Error) -> ExitCode {
    let text = error.to_string();
    let shown = secret::hide_words(&text);
    if error.use_stderr() && shown != text {
        errln!("{}", shown.trim_end());
        return ExitCode::from(EXIT_USAGE);
    }
    match error.print() {
        _ if error.use_stderr() => ExitCode::from(EXIT_USAGE),
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => cannot_print(&error),
        _ => ExitCode::SUCCESS,
    }
}

/// Reads `-1` and `-1s` as values, so that an error names their option and not an unknown flag.
fn with_negative_values(command: clap::Command) -> clap::Command {
    let allow = |arg: Arg| {
        if arg.get_value_parser().type_id() == TypeId::of::<Duration>() {
            return arg.allow_hyphen_values(true);
        }
        let has_value = arg.get_action().takes_values();
        arg.allow_negative_numbers(has_value)
    };
    command.mut_args(allow).mut_subcommands(with_negative_values)
}

fn cannot_print(error: &io::Error) -> ExitCode {
    errln!("quorate: cannot write to stdout: {error}");
    ExitCode::from(EXIT_FAILURE)
}

fn dispatch(command: Command, matches: &ArgMatches) -> Result<ExitCode> {
    match command {
        Command::Run(args) => run::main(&args),
        Command::Sim(args) => sim::main(&args),
        Command::Hunt(args) => hunt::main(&args),
        Command::Why(args) => why::main(&args),
        Command::Storm(args) => storm::main(&args),
        Command::Regress(args) => regress::main(&args),
        Command::Check(args) => check::main(&args),
        Command::Compare(args) => compare::main(&args, matches),
        Command::Isolation(args) => isolation::main(&args),
        Command::Maelstrom(args) => maelstrom::main(&args),
        Command::Convert(args) => convert::main(&args),
        Command::Show(args) => show::main(&args),
        Command::Report(args) => report::main(&args),
        Command::Serve(args) => serve::main(&args),
        Command::Clean(args) => clean::main(&args),
        Command::List(args) => list::main(&args),
        Command::Learn(args) => learn::main(&args),
        Command::New(args) => new::main(&args),
        Command::Node(args) => node::main(args),
        Command::Agent(args) => agent::main(&args),
        Command::Completions(args) => Ok(completions::main(&args)),
        Command::Supervise(args) => supervise::main(&args),
        Command::Scratch(args) => scratch::main(&args),
        Command::TryNetwork => namespace::main(),
    }
}

/// Returns the exit code for a verdict.
pub fn exit_code(valid: Valid) -> ExitCode {
    ExitCode::from(match valid {
        Valid::True => 0,
        Valid::False => 1,
        Valid::Unknown => 2,
    })
}
