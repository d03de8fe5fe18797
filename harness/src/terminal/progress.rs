//! Progress output on stderr: a line that is rewritten on a terminal, a line every few seconds
//! elsewhere, or nothing with `--quiet`.

use crate::errln;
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
    /// The line that is rewritten. It is hidden if there is none.
    bar: ProgressBar,
    /// When the next line is due, if lines are printed instead.
    next_line: Option<Instant>,
    began: Instant,
    last: (Instant, u64),
    rate: f64,
}

impl Progress {
    /// Creates the output, which stays silent if `quiet`.
    pub fn new(quiet: bool) -> Progress {
        let now = Instant::now();
        // The spinner hides itself unless stderr is a terminal that can rewrite lines.
        let bar = if quiet { ProgressBar::hidden() } else { ProgressBar::new_spinner() };
        let next_line = (!quiet && bar.is_hidden()).then_some(now + LINE_INTERVAL);
        Progress { bar, next_line, began: now, last: (now, 0), rate: 0.0 }
    }

    /// Prints a permanent line.
    pub fn print_line(&self, text: &str) {
        match self.next_line {
            Some(_) => errln!("{text}"),
            None => self.bar.println(text::visible(text)),
        }
    }

    /// Shows what the program is waiting for, until the next update.
    pub fn show_waiting(&self, text: &str) {
        if self.bar.is_hidden() {
            return self.print_line(text);
        }
        self.bar.set_message(text::visible(text));
        self.bar.enable_steady_tick(SPINNER_INTERVAL);
    }

    /// Shows the progress of a run. `extra` is added after the counts.
    pub fn update(&mut self, phase: &str, counts: Counts, extra: &str) {
        let now = Instant::now();
        let Counts { count, ok, fail, info } = counts;
        let (then, invoked) = self.last;
        let passed = now.duration_since(then).as_secs_f64();
        if passed >= 0.5 {
            self.rate = (count - invoked) as f64 / passed;
            self.last = (now, count);
        }
        let (seconds, rate) = (now.duration_since(self.began).as_secs_f64(), self.rate);
        let load = format!("{count} ops, {rate:.0}/s  ok {ok} fail {fail} info {info}");
        let gap = if extra.is_empty() { "" } else { "  " };
        self.show(&format!("{phase} {seconds:>3.0} s  {load}{gap}{extra}"));
    }

    /// Shows a progress text.
    pub fn show(&mut self, text: &str) {
        let now = Instant::now();
        if self.next_line.is_some_and(|next| now >= next) {
            self.next_line = Some(now + LINE_INTERVAL);
            errln!("{text}");
        }
        self.bar.disable_steady_tick();
        self.bar.set_message(text::visible(text));
        self.bar.tick();
    }

    /// Removes the line that is rewritten.
    pub fn finish(&self) {
        self.bar.finish_and_clear();
    }
}
