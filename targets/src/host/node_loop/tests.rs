//! Tests that nothing leaves a node before the records that it depends on are on disk.

use super::*;
use crate::erased::downcast;
use crate::host::inbox::INBOX_MAX;
use crate::host::journal::{Barrier, Disk};
use crate::host::toy::{Action, Toy};
use crate::seed::Seed;
use std::io;
use std::sync::{Mutex, PoisonError};

/// The outputs of the node, as seen from outside.
#[derive(Default)]
struct World {
    outbox: Arc<Outbox>,
    replies: Mutex<Vec<oneshot::Receiver<Payload>>>,
    /// The number of bytes written to the journal.
    written: Mutex<usize>,
    /// The outputs at the beginning of each sync: replies, number of messages, and bytes covered.
    syncs: Mutex<Vec<(Vec<u64>, usize, usize)>>,
    /// The number of syncs that succeed before the disk fails.
    healthy: usize,
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl World {
    /// Returns the replies that have arrived since the last call.
    fn replied(&self) -> Vec<u64> {
        lock(&self.replies)
            .iter_mut()
            .filter_map(|reply| Some(downcast(reply.try_recv().ok()?)))
            .collect()
    }
}

struct Probe(Arc<World>);

impl Storage for Probe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        *lock(&self.0.written) += bytes.len();
        Ok(())
    }

    fn barrier(&mut self, _: Disk) -> Barrier {
        let world = Arc::clone(&self.0);
        Box::new(move || {
            let seen = (world.replied(), world.outbox.len(), *lock(&world.written));
            let mut syncs = lock(&world.syncs);
            syncs.push(seen);
            if syncs.len() > world.healthy {
                Err(io::ErrorKind::StorageFull.into())
            } else {
                Ok(())
            }
        })
    }

    fn replace(&mut self, records: &[u8], disk: Disk) -> io::Result<Barrier> {
        self.write(records)?;
        Ok(self.barrier(disk))
    }
}

/// Runs a node with these requests in its inbox at the beginning.
async fn run(
    disk: Disk,
    healthy: usize,
    requests: Vec<Vec<Action>>,
) -> (Result<(), HostError>, Arc<World>) {
    let world = Arc::new(World { healthy, ..World::default() });
    let (sender, inbox) = mpsc::channel(INBOX_MAX);
    for request in requests.into_iter().map(erase) {
        let (reply, answer) = oneshot::channel();
        lock(&world.replies).push(answer);
        assert!(sender.send(InboxItem::Request { request, reply }).await.is_ok());
    }
    drop(sender);
    let journal = Journal::new(Probe(Arc::clone(&world)), "journal".into(), disk);
    let outboxes = BTreeMap::from([(NodeId(2), Arc::clone(&world.outbox))]);
    let rng = Seed(1).stream("node/n1");
    let (node, clock) = (Box::new(Toy), SharedClock::default());
    let mut node_loop =
        NodeLoop::new((NodeId(1), Checksum::of(None)), node, journal, clock, rng, outboxes);
    let result = node_loop.run(inbox).await;
    (result, world)
}

fn two_requests() -> Vec<Vec<Action>> {
    use Action::{Append, Reply, Send, Sync};
    let n2 = NodeId(2);
    vec![
        vec![Append(1), Send(n2, 10), Sync, Send(n2, 11), Reply(1)],
        vec![Append(2), Send(n2, 12), Sync, Reply(2)],
    ]
}

/// The length, the checksum and one digit.
const RECORD_BYTES: usize = 9;

#[tokio::test]
async fn one_sync_covers_a_batch_and_precedes_its_messages() {
    let (result, world) = run(Disk::Sync, usize::MAX, two_requests()).await;
    assert!(result.is_ok());
    assert_eq!(*lock(&world.syncs), [(vec![], 1, 2 * RECORD_BYTES)]);
    assert_eq!(world.replied(), [1, 2]);
    assert_eq!(world.outbox.len(), 3);
}

#[tokio::test]
async fn in_any_order_of_effects_messages_wait_for_the_syncs_before_them() {
    use Action::{Append, Rewrite, Send, Sync};
    let kinds = [Append(1), Sync, Rewrite(vec![1]), Send(NodeId(2), 1)];
    for order in 0..1 << 12 {
        let actions: Vec<_> = (0..6).map(|at| kinds[order >> (2 * at) & 3].clone()).collect();
        let (_, world) = run(Disk::Simulated, usize::MAX, vec![actions.clone()]).await;
        let syncs = lock(&world.syncs);
        let (mut sent, mut rewrites, mut is_dirty) = (0, 0, false);
        for action in &actions {
            if matches!(action, Rewrite(_)) || matches!(action, Sync) && is_dirty {
                // The next rewrite, or else the last sync, precedes all later messages.
                assert!(syncs[rewrites].1 <= sent, "{actions:?}");
            }
            match action {
                Append(_) => is_dirty = true,
                Rewrite(_) => (rewrites, is_dirty) = (rewrites + 1, false),
                Send(..) => sent += 1,
                _ => {}
            }
        }
        assert!(world.outbox.len() == sent && syncs.len() <= rewrites + 1, "{actions:?}");
    }
}

#[tokio::test]
async fn a_failed_sync_stops_the_node_before_later_effects() {
    let (result, world) = run(Disk::Sync, 0, two_requests()).await;
    std::assert_matches!(result, Err(HostError::Journal(_)));
    assert_eq!(world.replied(), [0u64; 0]);
    assert_eq!(world.outbox.len(), 1, "only the message that did not wait");
}

#[tokio::test]
async fn a_sync_without_new_records_does_nothing() {
    let (_, world) = run(Disk::Sync, usize::MAX, vec![vec![Action::Sync, Action::Reply(1)]]).await;
    assert_eq!(lock(&world.syncs).len(), 0);
    assert_eq!(world.replied(), [1]);
}

#[tokio::test]
async fn a_rewrite_is_also_a_sync() {
    let actions =
        vec![Action::Append(1), Action::Rewrite(vec![7, 8]), Action::Reply(1), Action::Append(3)];
    let (_, world) = run(Disk::Sync, usize::MAX, vec![actions.clone()]).await;
    assert_eq!(*lock(&world.syncs), [(vec![], 0, 2 * RECORD_BYTES)]);
    assert_eq!(world.replied(), [1]);
    let (result, world) = run(Disk::Sync, 0, vec![actions]).await;
    assert!(result.is_err());
    assert_eq!(world.replied(), [0u64; 0]);
}

#[tokio::test]
async fn unsynced_records_are_written_too() {
    let (_, world) = run(Disk::Sync, 0, vec![vec![Action::Append(1), Action::Reply(1)]]).await;
    assert_eq!(world.replied(), [1]);
    assert_eq!(*lock(&world.written), RECORD_BYTES);
}

#[tokio::test]
async fn messages_to_unknown_nodes_and_second_replies_are_dropped() {
    let actions = vec![Action::Send(NodeId(9), 1), Action::Reply(1), Action::Reply(2)];
    let (result, world) = run(Disk::Sync, 0, vec![actions]).await;
    assert!(result.is_ok());
    assert_eq!(world.replied(), [1]);
    assert_eq!(world.outbox.len(), 0);
}
