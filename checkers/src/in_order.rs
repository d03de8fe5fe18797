//! A parallel map whose results are consumed in order, without waiting for each other.

use rayon::prelude::*;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// Converts the items on all cores, and passes the results to `take` in the order of the items.
/// Returns the first error of `take`, and draws no further items then.
///
/// One thread draws an item, converts it, and takes the results that are due. The data therefore
/// usually stays in the cache of one core, and only about one item for each core is in memory.
pub(crate) fn map<T: Send, R: Send, E: Send>(
    mut items: impl Iterator<Item = T> + Send,
    convert: impl Fn(T) -> R + Sync,
    mut take: impl FnMut(R) -> Result<(), E> + Send,
) -> Result<(), E> {
    // Waking other threads takes longer than a single short item.
    items.next().map_or(Ok(()), |first| take(convert(first)))?;
    let mut items = items.peekable();
    if items.peek().is_none() {
        return Ok(());
    }
    let queue = Mutex::new((take, BTreeMap::new(), 0));
    items.enumerate().par_bridge().try_for_each(|(number, item)| {
        let result = convert(item);
        let (take, ready, due) = &mut *queue.lock().unwrap_or_else(PoisonError::into_inner);
        ready.insert(number, result);
        // After an error, the result that is due is gone, so no later one is taken.
        while let Some(result) = ready.remove(due) {
            take(result)?;
            *due += 1;
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn results_arrive_in_order_until_the_first_error() {
        for end in [0, 1, 2, 500] {
            let mut taken = Vec::new();
            let uneven = |n: u64| (0..n * 7919 % 5000).fold(n, |n, _| std::hint::black_box(n));
            let result = super::map(0.., uneven, |n| (n < end).then(|| taken.push(n)).ok_or(n));
            assert_eq!((result, taken), (Err(end), (0..end).collect()));
        }
    }
}
