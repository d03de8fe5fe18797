//! A time axis that omits uneventful periods. Eventful stretches are drawn to the same scale,
//! with marked breaks between them.

/// The width of a break.
pub(super) const BREAK: f64 = 46.0;
/// The minimum width of a stretch.
const STRETCH_MIN: f64 = 18.0;
/// The preferred width of a span of median length.
const SPAN_WIDTH: f64 = 58.0;
/// A gap that would be wider than this becomes a break.
const GAP_MAX: f64 = 110.0;

/// A span is long if it is longer than the median by this factor.
const LONG: u64 = 10;

/// A visible stretch of time.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Stretch {
    pub(super) begin: u64,
    pub(super) end: u64,
    /// The left and right edges.
    pub(super) x: f64,
    pub(super) to: f64,
}

/// The positions of times on the axis.
#[derive(Clone, Debug)]
pub(super) struct CompressedAxis {
    /// The stretches from left to right.
    pub(super) stretches: Vec<Stretch>,
}

impl CompressedAxis {
    /// Lays out an axis on which all spans are visible. It begins at `left` and is at most
    /// `width` wide, unless breaks and minimum widths alone need more.
    ///
    /// The scale starts with the preferred width for a span of median length, and is reduced until
    /// the axis fits. A smaller scale also brings spans closer together, which removes breaks.
    pub(super) fn new(spans: &[(u64, u64)], left: f64, width: f64) -> CompressedAxis {
        let spans = &ends_of_long_ones(spans);
        let mut lengths: Vec<u64> =
            spans.iter().map(|(begin, end)| end - begin).filter(|length| *length > 0).collect();
        lengths.sort_unstable();
        let median = lengths.get(lengths.len() / 2).copied().unwrap_or(1);
        let mut scale = SPAN_WIDTH / median as f64;
        loop {
            let passages = CompressedAxis::at_scale(spans, left, scale);
            let least = (BREAK + STRETCH_MIN) * passages.stretches.len() as f64;
            if passages.right() - left <= width.max(least) || scale < 1e-12 {
                return passages;
            }
            scale *= 0.8;
        }
    }

    /// Lays out an axis with this scale, in units per nanosecond.
    fn at_scale(spans: &[(u64, u64)], left: f64, scale: f64) -> CompressedAxis {
        let mut spans = spans.to_vec();
        spans.sort_unstable();
        spans.dedup_by(|next, last| {
            let is_near = next.0.saturating_sub(last.1) as f64 * scale <= GAP_MAX;
            if is_near {
                last.1 = last.1.max(next.1);
            }
            is_near
        });
        let mut x = left;
        let stretch = |(begin, end): (u64, u64)| {
            let to = x + ((end - begin) as f64 * scale).max(STRETCH_MIN);
            let stretch = Stretch { begin, end, x, to };
            x = to + BREAK;
            stretch
        };
        CompressedAxis { stretches: spans.into_iter().map(stretch).collect() }
    }

    /// Returns the right edge.
    pub(super) fn right(&self) -> f64 {
        self.stretches.last().map_or(0.0, |last| last.to)
    }

    /// Returns the first and the last time.
    pub(super) fn extent(&self) -> (u64, u64) {
        let first = self.stretches.first().map_or(0, |first| first.begin);
        (first, self.stretches.last().map_or(0, |last| last.end))
    }

    /// Returns the position of a time. Within a break, times keep their order.
    pub(super) fn x(&self, ns: u64) -> f64 {
        let place = self.stretches.partition_point(|stretch| stretch.end < ns);
        let Some(stretch) = self.stretches.get(place) else { return self.right() };
        let share = |begin: u64, end: u64| {
            ns.saturating_sub(begin) as f64 / end.saturating_sub(begin).max(1) as f64
        };
        if ns >= stretch.begin {
            return stretch.x + share(stretch.begin, stretch.end) * (stretch.to - stretch.x);
        }
        let before = self.stretches[..place].last();
        before.map_or(stretch.x, |before| before.to + share(before.end, stretch.begin) * BREAK)
    }
}

/// Replaces long spans with their two ends, because the time between them need not be visible.
fn ends_of_long_ones(spans: &[(u64, u64)]) -> Vec<(u64, u64)> {
    let mut lengths: Vec<u64> = spans.iter().map(|(begin, end)| end - begin).collect();
    lengths.sort_unstable();
    let median = lengths.get(lengths.len() / 2).copied().unwrap_or(0);
    let most = median.saturating_mul(LONG).max(1);
    let ends = |&(a, b): &(u64, u64)| if b - a > most { [(a, a), (b, b)] } else { [(a, b); 2] };
    spans.iter().flat_map(ends).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_gaps_are_cut_and_all_stretches_have_the_same_scale() {
        let spans = [(0, 1_000), (1_500, 2_500), (1_000_000, 1_002_000)];
        let passages = CompressedAxis::new(&spans, 10.0, 4_000.0);
        let [one, two] = &passages.stretches[..] else { panic!("{passages:?}") };
        assert_eq!((one.begin, one.end, two.begin, two.end), (0, 2_500, 1_000_000, 1_002_000));
        let scale =
            |stretch: &Stretch| (stretch.to - stretch.x) / (stretch.end - stretch.begin) as f64;
        assert!((scale(one) - scale(two)).abs() < 1e-9);
        let moments = [0, 700, 2_500, 400_000, 999_999, 1_001_000, 1_002_000, u64::MAX];
        let places: Vec<f64> = moments.iter().map(|at| passages.x(*at)).collect();
        assert!(places.is_sorted() && places[0] >= 10.0, "{places:?}");
    }

    #[test]
    fn the_axis_stays_within_the_available_width() {
        let spans: Vec<(u64, u64)> = (0..200).map(|i| (i * 1_300, i * 1_300 + 1_000)).collect();
        assert!(CompressedAxis::new(&spans, 0.0, 2_000.0).right() <= 2_000.0);
        assert_eq!(CompressedAxis::new(&[], 0.0, 100.0).stretches, []);
        assert_eq!(CompressedAxis::new(&[(5, 5)], 0.0, 100.0).extent(), (5, 5));
    }
}
