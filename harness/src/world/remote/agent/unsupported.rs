//! Replaces the agent on other systems than Linux, where it cannot apply faults.

use std::process::ExitCode;

/// Apply faults beside a node on another machine (used by `quorate run`).
#[derive(clap::Args, Debug)]
pub struct Args {}

/// Always fails.
pub fn main(_: &Args) -> anyhow::Result<ExitCode> {
    anyhow::bail!("the agent runs only on Linux")
}
