//! How long hunts take to find each built-in bug, and what is left of it: medians over several
//! hunts with different seeds, random draws beside novelty, as a table.
//!
//! `cargo run --release --example hunt_medians -- 9` hunts each bug of raft-kv nine times each way;
//! the names of other bugs may follow. A cell is the median, with the least and the most behind it.
//! Runs and sizes depend on seeds only; seconds depend on the machine and on what else it does.

#![expect(clippy::print_stdout, reason = "the table is what it is for")]

use anyhow::{Context, Result};
use quorate::hunt::parameters::FixedParameters;
use quorate::hunt::shrink::{Budget, ShrunkRun, shrink};
use quorate::hunt::{self, Options, Strategy};
use quorate::plan::catalog;
use quorate::terminal::interrupt;
use quorate_targets::bugs::{self, Entry};
use std::time::Instant;

/// A hunt that has not found its bug by then counts as this many runs.
const RUNS_MAX: u64 = 20_000;
/// The seeds of two hunts lie so far apart.
const APART: u64 = 100_000;

fn main() -> Result<()> {
    let hunts: u64 = std::env::args().nth(1).map_or(Ok(9), |text| text.parse())?;
    let named: Vec<String> = std::env::args().skip(2).collect();
    println!(
        "| bug | runs, random | runs, novelty | s, random | s, novelty \
         | fault actions left | operations left | nodes left |"
    );
    println!("|---|---|---|---|---|---|---|---|");
    // Bugs of other workloads than the default one need hunts of their own.
    let of_registers =
        bugs::of("raft-kv").filter(|entry| !entry.run_args.contains(&"--workload")).collect();
    let entries: Vec<&Entry> = match &named[..] {
        [] => of_registers,
        names => {
            names.iter().filter_map(|name| bugs::ALL.iter().find(|it| it.name == *name)).collect()
        }
    };
    for entry in entries {
        let (mut runs, mut seconds) = ([Vec::new(), Vec::new()], [Vec::new(), Vec::new()]);
        let (mut faults, mut operations, mut nodes) = (Vec::new(), Vec::new(), Vec::new());
        for number in 0..hunts {
            for (at, strategy) in [Strategy::Random, Strategy::Novelty].into_iter().enumerate() {
                let (took, real, shrunk) = one(entry, number, strategy)?;
                runs[at].push(took as f64);
                seconds[at].push(real);
                if let Some(ShrunkRun { after, .. }) = shrunk {
                    faults.push(after.faults as f64);
                    operations.push(after.operations as f64);
                    nodes.push(f64::from(after.nodes));
                }
            }
        }
        let [random, novelty] = runs.map(|mut runs| cell(&mut runs, 0));
        let [random_s, novelty_s] = seconds.map(|mut seconds| cell(&mut seconds, 2));
        let sizes = [&mut faults, &mut operations, &mut nodes].map(|size| cell(size, 0));
        println!(
            "| `{}` | {random} | {novelty} | {random_s} | {novelty_s} | {} |",
            entry.name,
            sizes.join(" | ")
        );
    }
    Ok(())
}

/// One hunt: how many runs and seconds it took, and what is left of what it found. What random
/// draws find is shrunk.
fn one(entry: &Entry, number: u64, strategy: Strategy) -> Result<(u64, f64, Option<ShrunkRun>)> {
    let target = catalog::target(entry.target)?;
    let options = Options {
        fixed: FixedParameters { bugs: vec![entry.bug], ..FixedParameters::of(&target) },
        from: 1 + number * APART,
        runs: Some(RUNS_MAX),
        time: None,
        first: true,
        threads: std::thread::available_parallelism().context("cannot count the cores")?.get(),
        strategy,
        shard: hunt::shard::Shard::WHOLE,
    };
    interrupt::listen()?;
    let begun = Instant::now();
    let tally = hunt::hunt(&options, &mut |_| {})?;
    let seconds = begun.elapsed().as_secs_f64();
    let shrunk = match (tally.failures.first(), strategy) {
        (Some(found), Strategy::Random) => {
            Some(shrink(&found.plan, Budget::default(), &mut |_, _, _| {})?)
        }
        _ => None,
    };
    Ok((tally.runs, seconds, shrunk))
}

/// The median, and from where to where.
fn cell(numbers: &mut [f64], decimals: usize) -> String {
    numbers.sort_by(f64::total_cmp);
    match (numbers.first(), numbers.get(numbers.len() / 2), numbers.last()) {
        (Some(least), Some(median), Some(most)) => {
            format!("{median:.decimals$} ({least:.decimals$} to {most:.decimals$})")
        }
        _ => "not found".to_owned(),
    }
}
