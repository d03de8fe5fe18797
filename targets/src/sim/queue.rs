//! The queue of scheduled events, ordered by (time, sequence number).
//!
//! The sequence number breaks ties, so that the order of events never depends on the shape of the
//! heap. The heap contains only keys and slot numbers. The events stay in a slab whose slots are
//! reused, so a long run allocates nothing here after the queue has reached its maximum length.
//! Push and pop cost O(log n) moves of 24 bytes.

use super::time::Nanos;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// The maximum number of scheduled events; beyond it, the protocol is out of control.
pub const QUEUE_MAX: usize = 1 << 22;

/// A queue of events.
#[derive(Debug)]
pub(crate) struct Queue<E> {
    heap: BinaryHeap<Reverse<(Nanos, u64, u32)>>,
    events: Vec<Option<E>>,
    free: Vec<u32>,
    sequence: u64,
}

impl<E> Queue<E> {
    pub(crate) fn new() -> Self {
        Queue { heap: BinaryHeap::new(), events: Vec::new(), free: Vec::new(), sequence: 0 }
    }

    /// Schedules an event after all others with the same time.
    pub(crate) fn push(&mut self, time: Nanos, event: E) {
        let slot = if let Some(slot) = self.free.pop() {
            self.events[slot as usize] = Some(event);
            slot
        } else {
            self.events.push(Some(event));
            self.events.len() as u32 - 1
        };
        self.heap.push(Reverse((time, self.sequence, slot)));
        self.sequence += 1;
    }

    /// Removes and returns the first event, unless it comes after `until`.
    pub(crate) fn pop(&mut self, until: Nanos) -> Option<(Nanos, E)> {
        let next = self.heap.peek_mut().filter(|next| next.0.0 <= until)?;
        let Reverse((time, _, slot)) = std::collections::binary_heap::PeekMut::pop(next);
        self.free.push(slot);
        self.events[slot as usize].take().map(|event| (time, event))
    }

    /// Returns the time of the first event.
    #[cfg(any(test, feature = "host"))]
    pub(crate) fn next_time(&self) -> Option<Nanos> {
        self.heap.peek().map(|next| next.0.0)
    }

    pub(crate) fn len(&self) -> usize {
        self.heap.len()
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
        let mut order = String::new();
        while let Some((_, event)) = queue.pop(Nanos(5)) {
            order.push(event);
        }
        assert_eq!((order.as_str(), queue.len()), ("abcd", 1));
    }

    #[test]
    fn slots_are_reused() {
        let mut queue = Queue::new();
        for round in 0..1_000 {
            queue.push(Nanos(round), round);
            queue.push(Nanos(round), round);
            assert_eq!(queue.pop(Nanos::NEVER), Some((Nanos(round), round)));
            assert_eq!(queue.pop(Nanos::NEVER), Some((Nanos(round), round)));
        }
        assert_eq!(queue.events.len(), 2);
    }
}
