//! Counts the messages of a link over time, in equal intervals that become longer as the run
//! does.

use quorate_checkers::history::Nanos;

/// The initial length of an interval, in nanoseconds.
const SPAN: u64 = 50_000_000;
/// The maximum number of intervals. When it is reached, pairs of intervals are merged.
const SPANS_MAX: usize = 1_200;

/// The messages of a link over time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Flow {
    /// The length of an interval, in nanoseconds.
    pub(crate) span: u64,
    /// For each interval since the run began: how many messages no fault stopped, and how many were
    /// stopped by a fault.
    pub(crate) counts: Vec<[u32; 2]>,
}

impl Default for Flow {
    fn default() -> Flow {
        Flow { span: SPAN, counts: Vec::new() }
    }
}

impl Flow {
    /// Counts one message.
    pub(crate) fn add(&mut self, time: Nanos, stopped: bool) {
        while time.0 / self.span >= SPANS_MAX as u64 {
            self.widen_to(2 * self.span);
        }
        let at = (time.0 / self.span) as usize;
        if self.counts.len() <= at {
            self.counts.resize(at + 1, [0; 2]);
        }
        let count = &mut self.counts[at][usize::from(stopped)];
        *count = count.saturating_add(1);
    }

    /// Merges intervals until each is at least this long.
    pub(crate) fn widen_to(&mut self, span: u64) {
        while self.span < span {
            self.counts = merge_pairs(&self.counts);
            self.span *= 2;
        }
    }
}

/// Returns the counts for intervals that are twice as long.
pub(crate) fn merge_pairs(counts: &[[u32; 2]]) -> Vec<[u32; 2]> {
    let add = |[a, b]: [u32; 2], [c, d]: &[u32; 2]| [a.saturating_add(*c), b.saturating_add(*d)];
    counts.chunks(2).map(|pair| pair.iter().fold([0; 2], add)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_runs_have_longer_spans_and_count_every_message() {
        let mut flow = Flow::default();
        let times = (0..100_000u64).map(|n| n * SPAN / 7);
        for time in times.clone() {
            flow.add(Nanos(time), time % 3 == 0);
        }
        assert!(flow.counts.len() <= SPANS_MAX, "{}", flow.counts.len());
        let sum = |part: usize| flow.counts.iter().map(|count| count[part] as usize).sum::<usize>();
        assert_eq!(sum(1), times.filter(|time| time % 3 == 0).count());
        assert_eq!(sum(0) + sum(1), 100_000);
        let before = flow.clone();
        flow.widen_to(before.span);
        assert_eq!(flow, before);
    }
}
