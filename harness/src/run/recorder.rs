//! Records events: numbers them, writes them to `history.jsonl`, and keeps them in memory for the
//! checkers.
//!
//! It also follows the run for the progress line and for `--fail-fast`. A violation found here may
//! end the load early, but it is never the verdict: the complete history is checked at the end.

use crate::checking::live_check::LiveCheck;
use crate::plan::nemesis::windows::ActiveFaults;
use anyhow::{Context, Result};
use quorate_checkers::final_phase::{FINAL_PHASE, LOAD_CONTINUED};
use quorate_checkers::history::{
    Builder, Event, EventType, Events, History, Nanos, Process, jsonl,
};
use quorate_checkers::stats::Counts;
use quorate_checkers::value::Value;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::PathBuf;

/// Creates an event of the nemesis.
pub fn nemesis(time: Nanos, f: &str, value: Value) -> Event {
    Event { time, ..Event::new(Process::Nemesis, EventType::Info, f.into(), value) }
}

/// The recorder of one run. The default one writes no file.
#[derive(Default)]
pub struct Recorder {
    path: PathBuf,
    out: Option<BufWriter<File>>,
    /// The buffer for the line of an event.
    line: String,
    /// The events so far.
    builder: Builder,
    /// The operations so far. Unfinished ones have no outcome yet.
    pub(super) counts: Counts,
    pub(super) faults: ActiveFaults,
    /// What the run does after its time limit.
    phase: Option<&'static str>,
    check: Option<LiveCheck>,
}

impl Recorder {
    /// Creates a recorder that writes to a new history file, and passes each event to `check`.
    pub fn create(path: PathBuf, check: Option<LiveCheck>) -> Result<Recorder> {
        let file =
            File::create(&path).with_context(|| format!("cannot create {}", path.display()))?;
        let out = Some(BufWriter::with_capacity(1 << 16, file));
        Ok(Recorder { path, out, check, ..Recorder::default() })
    }

    /// Records an event and sets its index. Times in a history never decrease, so an event that is
    /// earlier than the previous one gets the time of the previous one.
    pub fn record(&mut self, mut event: Event) -> Result<Event> {
        event.index = self.builder.next_index();
        event.time = self.events().last().map_or(event.time, |last| last.time().max(event.time));
        if let Some(out) = &mut self.out {
            let written = jsonl::write_event(out, &event, &mut self.line);
            written.with_context(|| format!("cannot write {}", self.path.display()))?;
        }
        self.builder.push(event.clone()).context("the recorded history is not well-formed")?;
        match (event.process, event.kind) {
            (Process::Nemesis, _) => match event.f.as_str() {
                LOAD_CONTINUED => self.phase = Some("waiting for a change to succeed"),
                FINAL_PHASE => self.phase = Some("final phase"),
                _ => self.faults.update(&event),
            },
            (_, EventType::Invoke) => self.counts.count += 1,
            (_, EventType::Ok) => self.counts.ok += 1,
            (_, EventType::Fail) => self.counts.fail += 1,
            (_, EventType::Info) => self.counts.info += 1,
        }
        if let Some(check) = &mut self.check {
            check.push(&event);
        }
        Ok(event)
    }

    /// Returns the events so far.
    pub(super) fn events(&self) -> Events<'_> {
        self.builder.history().events()
    }

    /// Returns whether the live check found a violation, which no later event can undo.
    pub fn is_violated(&self) -> bool {
        self.check.as_ref().is_some_and(LiveCheck::is_violated)
    }

    /// Describes the active faults or the phase, and the verdict so far, in a few words.
    pub fn describe(&self) -> impl Iterator<Item = String> {
        let faults = self.faults.any().then(|| self.faults.kinds().join(", "));
        let state = faults.as_deref().or(self.phase).map(|state| format!("[{state}]"));
        state.into_iter().chain(self.check.as_ref().map(LiveCheck::describe))
    }

    /// Flushes everything recorded so far to the file, so that it survives a crash.
    pub fn flush(&mut self) -> Result<()> {
        let Some(out) = &mut self.out else { return Ok(()) };
        out.flush().with_context(|| format!("cannot write {}", self.path.display()))
    }

    /// Completes the file and returns the history.
    pub fn finish(mut self) -> Result<History> {
        self.flush()?;
        Ok(self.builder.finish())
    }
}
