//! Computes the possible sums of the subsets of a set of numbers.

use crate::value::Value;

/// The total amount of work, in 64-bit words, up to which sums are exact.
const EXACT_MAX: u128 = 2_000_000;

/// The possible sums of a fixed number and any subset of some others.
pub(super) struct Sums {
    low: i128,
    high: i128,
    within: SumSet,
    /// The number of words processed so far.
    moved: u128,
}

/// The possible sums between the lower and the upper bound.
enum SumSet {
    /// All of them.
    All,
    /// Those whose bit is set. Bits are indexed by the distance from the smallest sum.
    Some(Vec<u64>),
    /// Unknown.
    Unknown,
}

impl Sums {
    pub(super) fn of(certain: i128, others: impl IntoIterator<Item = i128>) -> Sums {
        let mut sums = Sums { low: certain, high: certain, within: SumSet::All, moved: 0 };
        for by in others {
            sums.may_add(by);
        }
        sums
    }

    /// Returns the smallest and the largest sum.
    pub(super) fn bounds(&self) -> [i128; 2] {
        [self.low, self.high]
    }

    /// Returns an impossible sum and the bound that it violates, or both for a gap. They identify
    /// the anomaly, so that a smaller history cannot fail only because it lacks adds.
    pub(super) fn excluding(&self, sum: i128) -> Value {
        let low = if sum > self.high { self.high } else { self.low };
        let high = if sum < self.low { self.low } else { self.high };
        Value::from([sum, low, high].map(Value::integer))
    }

    pub(super) fn are_exact(&self) -> bool {
        !matches!(self.within, SumSet::Unknown)
    }

    /// Returns whether this sum is possible, according to the known operations.
    pub(super) fn has(&self, sum: i128) -> bool {
        (self.low..=self.high).contains(&sum)
            && match &self.within {
                SumSet::All | SumSet::Unknown => true,
                SumSet::Some(bits) => {
                    let place = (sum - self.low) as usize;
                    bits[place / 64] >> (place % 64) & 1 == 1
                }
            }
    }

    /// Adds a number that may be part of the sum. The new sums are the old ones and a copy of
    /// them, shifted by the number's absolute value: relative to the smallest sum, omitting a
    /// negative number adds its absolute value, just like including a positive one. If the old
    /// sums have no gap and the shift is no larger than their range, the new sums have no gap
    /// either, and no bit set is needed.
    pub(super) fn may_add(&mut self, by: i128) {
        let count = (self.high - self.low + 1).unsigned_abs();
        self.low += by.min(0);
        self.high += by.max(0);
        let words = (self.high - self.low).unsigned_abs() / 64 + 1;
        let mut bits = match std::mem::replace(&mut self.within, SumSet::Unknown) {
            SumSet::All if by.unsigned_abs() <= count => {
                self.within = SumSet::All;
                return;
            }
            SumSet::Unknown => return,
            _ if self.moved + words > EXACT_MAX => return,
            SumSet::All => ones(count as usize),
            SumSet::Some(bits) => bits,
        };
        self.moved += words;
        bits.resize(words as usize, 0);
        join_moved(&mut bits, by.unsigned_abs() as usize);
        let possible: u128 = bits.iter().map(|word| u128::from(word.count_ones())).sum();
        let all = (self.high - self.low + 1).unsigned_abs();
        self.within = if possible == all { SumSet::All } else { SumSet::Some(bits) };
    }
}

/// Returns a bit set with the first `count` bits set.
fn ones(count: usize) -> Vec<u64> {
    let mut bits = vec![u64::MAX; count / 64];
    bits.push((1 << (count % 64)) - 1);
    bits
}

/// Sets each bit that is `by` positions above one that is set.
fn join_moved(bits: &mut [u64], by: usize) {
    let (words, shift) = (by / 64, by % 64);
    for at in (words..bits.len()).rev() {
        let mut moved = bits[at - words] << shift;
        if shift > 0 && at > words {
            moved |= bits[at - words - 1] >> (64 - shift);
        }
        bits[at] |= moved;
    }
}
