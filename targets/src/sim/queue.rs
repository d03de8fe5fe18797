//! The queue of scheduled events, ordered by (time, sequence number).
//!
//! The sequence number breaks ties. Push and pop cost O(log n).

use super::time::Nanos;
use std::collections::BTreeMap;

/// The maximum number of scheduled events; beyond it, the protocol is out of control.
pub const QUEUE_MAX: usize = 1 << 22;

/// A queue of events.
#[derive(Debug)]
pub(crate) struct Queue<E> {
    events: BTreeMap<(Nanos, u64), E>,
    sequence: u64,
}

impl<E> Queue<E> {
    pub(crate) fn new() -> Self {
        Queue { events: BTreeMap::new(), sequence: 0 }
    }

    /// Schedules an event after all others with the same time.
    pub(crate) fn push(&mut self, time: Nanos, event: E) {
        self.events.insert((time, self.sequence), event);
        self.sequence += 1;
    }

    /// Removes and returns the first event, unless it comes after `until`.
    pub(crate) fn pop(&mut self, until: Nanos) -> Option<(Nanos, E)> {
        let first = self.events.first_entry().filter(|first| first.key().0 <= until)?;
        Some((first.key().0, first.remove()))
    }

    /// Returns the time of the first event.
    #[cfg(any(test, feature = "host"))]
    pub(crate) fn next_time(&self) -> Option<Nanos> {
        self.events.keys().next().map(|(time, _)| *time)
    }

    pub(crate) fn len(&self) -> usize {
        self.events.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_and_insertion() {
        let mut queue = Queue::new();
        for (time, event) in [(5, 'c'), (1, 'a'), (5, 'd'), (1, 'b'), (9, 'e')] {
            queue.push(Nanos(time), event);
        }
        assert_eq!(queue.next_time(), Some(Nanos(1)));
        let order: String = std::iter::from_fn(|| Some(queue.pop(Nanos(5))?.1)).collect();
        assert_eq!((order.as_str(), queue.len()), ("abcd", 1));
    }
}
