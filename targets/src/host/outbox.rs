//! The queue of messages to one peer. It is bounded and drops the oldest messages.
//!
//! Messages between peers may get lost, so a full queue is not an error. While the peer is
//! unreachable, only a few messages are kept: enough to deliver those sent while the connection
//! is being established, and few enough not to flood a returning peer with outdated ones.

use bytes::Bytes;
use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;

/// The maximum number of frames for a connected peer that reads too slowly.
const FRAMES_MAX: usize = 4096;
/// The maximum number of frames for an unreachable peer.
const FRAMES_DISCONNECTED_MAX: usize = 64;
/// The maximum size of a frame, without its length field.
pub(super) const FRAME_BYTES_MAX: usize = 64 << 20;
/// The maximum size of all frames for one peer, of which each may be a whole snapshot.
const BYTES_MAX: usize = 2 * FRAME_BYTES_MAX;

/// The queue, with one side that pushes and one that takes.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    queue: Mutex<Queue>,
    filled: Notify,
}

#[derive(Debug, Default)]
struct Queue {
    frames: VecDeque<Bytes>,
    bytes: usize,
    connected: bool,
}

impl Queue {
    fn trim(&mut self) {
        let limit = if self.connected { FRAMES_MAX } else { FRAMES_DISCONNECTED_MAX };
        while self.frames.len() > limit || self.bytes > BYTES_MAX {
            self.bytes -= self.frames.pop_front().map_or(0, |frame| frame.len());
        }
    }

    fn take(&mut self) -> VecDeque<Bytes> {
        self.bytes = 0;
        std::mem::take(&mut self.frames)
    }
}

impl Outbox {
    pub(super) fn push(&self, frame: Bytes) {
        let mut queue = self.lock();
        queue.bytes += frame.len();
        queue.frames.push_back(frame);
        queue.trim();
        self.filled.notify_one();
    }

    /// Waits until there are frames, and takes all of them.
    pub(super) async fn take(&self) -> VecDeque<Bytes> {
        loop {
            let frames = self.lock().take();
            if !frames.is_empty() {
                return frames;
            }
            self.filled.notified().await;
        }
    }

    pub(super) fn set_connected(&self, connected: bool) {
        let mut queue = self.lock();
        queue.connected = connected;
        queue.trim();
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.lock().frames.len()
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        // No code under the lock can panic halfway.
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fill(outbox: &Outbox, count: usize) {
        for number in 0..count {
            outbox.push(Bytes::from(number.to_string()));
        }
    }

    #[tokio::test]
    async fn the_oldest_frames_are_dropped() {
        let outbox = Outbox::default();
        fill(&outbox, FRAMES_DISCONNECTED_MAX + 5);
        let frames = outbox.take().await;
        assert_eq!((frames.len(), &frames[0][..]), (FRAMES_DISCONNECTED_MAX, &b"5"[..]));
        outbox.set_connected(true);
        fill(&outbox, FRAMES_MAX + 7);
        outbox.set_connected(false);
        let frames = outbox.take().await;
        let first = (FRAMES_MAX + 7 - FRAMES_DISCONNECTED_MAX).to_string();
        assert_eq!((frames.len(), &frames[0][..]), (FRAMES_DISCONNECTED_MAX, first.as_bytes()));
        let snapshot = Bytes::from(vec![0; FRAME_BYTES_MAX]);
        (0..3).for_each(|_| outbox.push(snapshot.clone()));
        assert_eq!(outbox.take().await.len(), 2);
    }
}
