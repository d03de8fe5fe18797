//! Lower and upper bounds of k, in O(n log n).

use super::{Access, NEVER};

/// A write with the time in which it must take effect: after its start, and before its own end
/// and the first end of a read that returned it.
#[derive(Clone, Copy, Debug)]
struct WriteTime {
    begin: u32,
    latest: u32,
    /// The write that it read, if it is a compare-and-set.
    read: Option<u32>,
}

/// The operations of one key, with their times.
#[derive(Debug)]
pub(super) struct TimedAccesses<'a> {
    accesses: &'a [Access],
    /// The writes by number. The initial one took effect before everything else.
    writes: Vec<WriteTime>,
}

/// The maximum number of passes that move compare-and-sets after the writes that they read.
const ROUNDS_MAX: u32 = 8;

impl<'a> TimedAccesses<'a> {
    /// Prepares the operations. Returns `None` if a read ended before the write that it saw
    /// began.
    pub(super) fn of(accesses: &'a [Access], versions: usize) -> Option<TimedAccesses<'a>> {
        let initial = WriteTime { begin: 0, latest: 0, read: None };
        let mut writes = vec![initial; versions];
        for &Access { begin, end, read, write } in accesses {
            if let Some(number) = write {
                writes[number as usize] = WriteTime { begin, latest: end, read };
            }
        }
        for access in accesses {
            let Some(seen) = access.read else { continue };
            let seen = &mut writes[seen as usize];
            if seen.begin > access.end {
                return None;
            }
            seen.latest = seen.latest.min(access.end);
        }
        Some(TimedAccesses { accesses, writes })
    }

    /// Returns a lower bound of k. If a write lies entirely between the latest moment of another
    /// write and the start of a read that returned the other one, it must come between the two.
    pub(super) fn below(&self) -> u32 {
        let mut ended: Vec<usize> = (1..self.writes.len()).collect();
        ended.sort_unstable_by_key(|number| self.writes[*number].latest);
        let mut ended = ended.into_iter().peekable();
        let mut counts = Counts(vec![0; self.writes.len() + 1]);
        let mut most = 0;
        // Accesses and writes are in the order of their starts.
        for access in self.accesses {
            while let Some(number) = ended.next_if(|it| self.writes[*it].latest < access.begin) {
                counts.add(number);
            }
            let Some(seen) = access.read else { continue };
            let latest = self.writes[seen as usize].latest;
            most = most.max(counts.from(self.writes.partition_point(|it| it.begin <= latest)));
        }
        most + 1
    }

    /// Returns an upper bound of k, found by trying some orders; `None` if none of these is
    /// valid.
    pub(super) fn above(&self) -> Option<u32> {
        let earliest = |write: &WriteTime| write.begin;
        let latest = |write: &WriteTime| write.latest;
        let middle = |write: &WriteTime| match write.latest {
            NEVER => write.begin,
            latest => u32::midpoint(write.begin, latest),
        };
        let tries = [self.by(earliest), self.by(latest), self.by(middle)];
        tries.into_iter().flatten().min()
    }

    /// Returns the k that suffices if each write takes effect at this moment; `None` if a
    /// compare-and-set would then come before the write that it read, or a write would be too
    /// late.
    fn by(&self, moment: impl Fn(&WriteTime) -> u32) -> Option<u32> {
        // The lower 32 bits order writes at the same event: a write comes before those that read
        // it.
        let mut moments: Vec<u64> =
            self.writes.iter().map(|write| u64::from(moment(write)) << 32).collect();
        moments[0] = 0;
        (0..ROUNDS_MAX).find(|_| {
            let mut moved = false;
            for number in 1..self.writes.len() {
                let Some(seen) = self.writes[number].read else { continue };
                let behind = moments[seen as usize] + 1;
                moved |= moments[number] < behind;
                moments[number] = moments[number].max(behind);
            }
            !moved
        })?;
        let late = |(write, moment): (&WriteTime, &u64)| (*moment >> 32) as u32 > write.latest;
        if self.writes.iter().zip(&moments).any(late) {
            return None;
        }
        let mut order: Vec<(u64, usize)> = moments.iter().copied().zip(0..).collect();
        order.sort_unstable();
        let mut place = vec![0; order.len()];
        for (at, (_, number)) in order.iter().enumerate() {
            place[*number] = at;
        }
        let most = self.accesses.iter().filter_map(|access| {
            let seen = access.read? as usize;
            let begin = u64::from(access.begin) << 32;
            let last = match access.write {
                // The operation's own write comes directly after it.
                Some(own) => place[own as usize] - 1,
                None if begin <= moments[seen] => place[seen],
                None => order.partition_point(|(moment, _)| *moment <= begin) - 1,
            };
            Some((last - place[seen]) as u32)
        });
        Some(most.max().unwrap_or(0) + 1)
    }
}

/// Counts the added positions from a given position on (Fenwick tree, 1994).
struct Counts(Vec<u32>);

impl Counts {
    fn add(&mut self, place: usize) {
        // Mirrored, so that prefixes of the tree are suffixes of the positions.
        let mut at = self.0.len() - 1 - place;
        while at < self.0.len() {
            self.0[at] += 1;
            at += at.isolate_lowest_one();
        }
    }

    fn from(&self, place: usize) -> u32 {
        let mut at = self.0.len() - 1 - place.min(self.0.len() - 1);
        let mut sum = 0;
        while at > 0 {
            sum += self.0[at];
            at -= at.isolate_lowest_one();
        }
        sum
    }
}
