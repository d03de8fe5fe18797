//! Stores the order of versions that the rules for keys demand, and finds where another order
//! contradicts it.
//!
//! The rules may order a key's versions only in part, so the search must choose the rest. Rules
//! by time order too many pairs to list. They are stored as spans, and the solver learns only
//! of the pairs that one of its orders reverses.

/// The time during which a version was seen. It precedes another version if its first end is
/// earlier than the other one's last begin.
#[derive(Clone, Copy, Debug)]
pub(in crate::transactions) struct VersionSpan {
    pub(in crate::transactions) writer: u32,
    pub(in crate::transactions) first_end: i64,
    pub(in crate::transactions) last_begin: i64,
}

/// The order of versions by the rules for keys.
#[derive(Clone, Debug, Default)]
pub(in crate::transactions) struct AssumedOrder {
    /// Either empty, or the position of each transaction in a given order.
    pub(in crate::transactions) ranks: Vec<Option<i64>>,
    /// A key and two of its writers, of which the first precedes the second.
    pub(in crate::transactions) pairs: Vec<(u32, u32, u32)>,
    /// A key and the spans of its versions, for each rule that orders them by time.
    pub(in crate::transactions) spans: Vec<(u32, Vec<VersionSpan>)>,
}

impl AssumedOrder {
    /// Returns the position of a transaction in the given order, if it has one.
    pub(super) fn rank(&self, txn: u32) -> Option<i64> {
        *self.ranks.get(txn as usize)?
    }

    /// Exchanges the positions of transactions so that they follow the given ranks, unless the
    /// `writers` of each key already do. The search then need not reverse them pair by pair.
    pub(super) fn follow_ranks(&self, positions: &mut [u32], writers: &[Vec<u32>]) {
        let follows = |writers: &Vec<u32>| {
            let ranked = |txn: &u32| Some((self.rank(*txn)?, positions[*txn as usize]));
            let mut ranked: Vec<(i64, u32)> = writers.iter().filter_map(ranked).collect();
            ranked.sort_unstable();
            ranked.is_sorted_by_key(|(_, at)| *at)
        };
        if writers.iter().all(follows) {
            return;
        }
        let all = self.ranks.iter().zip(positions.iter()).enumerate();
        let mut txns: Vec<(i64, u32, usize)> =
            all.filter_map(|(txn, (rank, at))| rank.map(|rank| (rank, *at, txn))).collect();
        let mut taken: Vec<u32> = txns.iter().map(|(_, at, _)| *at).collect();
        txns.sort_unstable();
        taken.sort_unstable();
        for ((_, _, txn), at) in txns.into_iter().zip(taken) {
            positions[txn] = at;
        }
    }

    /// Returns some of the pairs that an order reverses, if there are any. `place` finds the
    /// version of a key that a transaction left, and `comes_first` is a total order of them.
    pub(super) fn contradictions(
        &self,
        place: impl Fn(u32, u32) -> Option<u32>,
        comes_first: impl Fn(u32, u32, u32) -> bool,
    ) -> Vec<(u32, u32, u32)> {
        let precedes = |key: u32, a: u32, b: u32| {
            place(key, a).zip(place(key, b)).is_some_and(|(a, b)| comes_first(key, a, b))
        };
        let mut reversed = self.pairs.clone();
        reversed.retain(|&(key, a, b)| precedes(key, b, a));
        for (key, spans) in &self.spans {
            let (key, mut spans) = (*key, spans.clone());
            spans.retain(|span| place(key, span.writer).is_some());
            let is_after = |a: &VersionSpan, b: &VersionSpan| precedes(key, b.writer, a.writer);
            spans.sort_by(|a, b| is_after(a, b).cmp(&is_after(b, a)));
            // The last begin of the versions so far, and the writer of that version.
            let mut latest = (i64::MIN, 0);
            for span in spans {
                if span.first_end < latest.0 {
                    reversed.push((key, span.writer, latest.1));
                }
                latest = latest.max((span.last_begin, span.writer));
            }
        }
        reversed
    }
}
