//! Delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input",
//! IEEE TSE 2002), reduced to its removal step: it removes chunks of a list, first large ones and
//! then smaller ones, as long as the rest still fails. Takes O(n log n) attempts for a list of n
//! items of which a few matter, and O(n²) at worst.

/// Reduces `items` to a list that still fails. `attempt` returns whether a list fails, and has to
/// keep the smallest failing list itself.
pub fn ddmin<S, T: Clone, E>(
    state: &mut S,
    mut items: Vec<T>,
    attempt: &mut impl FnMut(&mut S, &[T]) -> Result<bool, E>,
) -> Result<(), E> {
    if items.is_empty() || attempt(state, &[])? {
        return Ok(());
    }
    let mut size = items.len().div_ceil(2);
    loop {
        let mut reduced = false;
        let mut at = 0;
        while at < items.len() && items.len() > 1 {
            let end = (at + size).min(items.len());
            let rest: Vec<T> = [&items[..at], &items[end..]].concat();
            if attempt(state, &rest)? {
                items = rest;
                reduced = true;
            } else {
                at = end;
            }
        }
        if size == 1 && !reduced {
            return Ok(());
        }
        size = if reduced { size.min(items.len()) } else { size.div_ceil(2) }.max(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns what remains of 0..n if a list fails whenever it contains all of `needed`, and the
    /// number of attempts.
    fn left(n: u32, needed: &[u32]) -> (Vec<u32>, usize) {
        let mut best: (Vec<u32>, usize) = ((0..n).collect(), 0);
        let mut attempt = |best: &mut (Vec<u32>, usize), list: &[u32]| -> Result<bool, ()> {
            best.1 += 1;
            let fails = needed.iter().all(|one| list.contains(one));
            if fails {
                best.0 = list.to_vec();
            }
            Ok(fails)
        };
        ddmin(&mut best, (0..n).collect(), &mut attempt).unwrap();
        best
    }

    #[test]
    fn keeps_exactly_the_required_items() {
        for needed in [&[][..], &[0], &[9], &[3, 4], &[0, 5, 9], &[0, 1, 2, 3, 4, 5, 6, 7, 8, 9]] {
            assert_eq!(left(10, needed).0, needed);
        }
        assert_eq!(left(0, &[]).0, [0; 0]);
        assert_eq!(left(1, &[0]).0, [0]);
    }

    #[test]
    fn finds_few_items_among_many_quickly() {
        let (left, attempts) = left(1_000, &[17, 500, 981]);
        assert_eq!(left, [17, 500, 981]);
        assert!(attempts < 150, "{attempts}");
    }
}
