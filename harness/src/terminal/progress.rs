//! Progress output on stderr: a line that is rewritten on a terminal, a line every few seconds
//! elsewhere, or nothing with `--quiet`.

use crate::errln;
use crate::terminal::out;
use crate::text;
use indicatif::ProgressBar;
use quorate_checkers::stats::Counts;
use std::time::{Duration, Instant};

/// The interval between lines if stderr is not a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

/// The interval at which the spinner moves while there are no updates.
const SPINNER_INTERVAL: Duration = Duration::from_millis(120);

/// Shows the progress of a run or a hunt.
pub struct Progress {
    shown: ProgressOutput,
    began: Instant,
    last: (Instant, u64),
    rate: f64,
}

enum ProgressOutput {
    Nothing,
    Lines { next: Instant },
    Bar(ProgressBar),
}

impl Progress {
    /// Creates the output, which stays silent if `quiet`.
    pub fn new(quiet: bool) -> Progress {
        let now = Instant::now();
        let shown = if quiet {
            ProgressOutput::Nothing
        } else if out::can_rewrite_lines() {
            ProgressOutput::Bar(ProgressBar::new_spinner())
        } else {
            ProgressOutput::Lines { next: now + LINE_INTERVAL }
        };
        Progress { shown, began: now, last: (now, 0), rate: 0.0 }
    }

    /// Prints a permanent line.
    pub fn print_line(&self, text: &str) {
        match &self.shown {
            ProgressOutput::Nothing => {}
            ProgressOutput::Lines { .. } => errln!("{text}"),
            ProgressOutput::Bar(bar) => bar.println(text::visible(text)),
        }
    }

    /// Shows what the program is waiting for, until the next update.
    pub fn show_waiting(&self, text: &str) {
        let ProgressOutput::Bar(bar) = &self.shown else { return self.print_line(text) };
        bar.set_message(text::visible(text));
        bar.enable_steady_tick(SPINNER_INTERVAL);
    }

    /// Shows the progress of a run. `extra` is added after the counts.
    pub fn update(&mut self, phase: &str, counts: Counts, extra: &str) {
        let now = Instant::now();
        let (then, invoked) = self.last;
        let passed = now.duration_since(then).as_secs_f64();
        if passed >= 0.5 {
            self.rate = (counts.count - invoked) as f64 / passed;
            self.last = (now, counts.count);
        }
        let text = format!(
            "{phase} {:>3.0} s  {} ops, {:.0}/s  ok {} fail {} info {}{}{extra}",
            now.duration_since(self.began).as_secs_f64(),
            counts.count,
            self.rate,
            counts.ok,
            counts.fail,
            counts.info,
            if extra.is_empty() { "" } else { "  " },
        );
        self.show(&text);
    }

    /// Shows a progress text.
    pub fn show(&mut self, text: &str) {
        let now = Instant::now();
        match &mut self.shown {
            ProgressOutput::Lines { next } if now >= *next => {
                *next = now + LINE_INTERVAL;
                errln!("{text}");
            }
            ProgressOutput::Nothing | ProgressOutput::Lines { .. } => {}
            ProgressOutput::Bar(bar) => {
                bar.disable_steady_tick();
                bar.set_message(text::visible(text));
                bar.tick();
            }
        }
    }

    /// Removes the line that is rewritten.
    pub fn finish(&self) {
        if let ProgressOutput::Bar(bar) = &self.shown {
            bar.finish_and_clear();
        }
    }
}
