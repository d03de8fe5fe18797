//! Chooses the keys of transactions, like the generators of Elle (`elle.list-append/gen`).
//!
//! A few keys are in use at any time. Each is written a limited number of times, always with the
//! next number, and then replaced by a new key. So lists stay short, and each value is unique for
//! its key.

use crate::options::{OptionError, OptionSpec, Options};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

pub(crate) const KEY_DIST: OptionSpec = OptionSpec::new(
    "key-dist",
    "exponential",
    "how often each key is used: exponential (newer keys more often) or uniform",
);
pub(crate) const KEY_DIST_BASE: OptionSpec = OptionSpec::new(
    "key-dist-base",
    "2",
    "exponential: how many times as often each key is used as the previous one",
);
pub(crate) const KEY_COUNT: OptionSpec =
    OptionSpec::new("key-count", "auto", "keys in use at once; auto = 10 exponential, 3 uniform");
pub(crate) const MAX_WRITES_PER_KEY: OptionSpec =
    OptionSpec::new("max-writes-per-key", "32", "writes per key before a new key replaces it");

/// The keys in use.
#[derive(Clone, Debug)]
pub(crate) struct Keys {
    /// The ratio between the frequencies of a key and the previous one; 1 is uniform.
    base: f64,
    writes_max: i64,
    /// Each key in use, and how often it was written.
    active: Vec<(i64, i64)>,
    /// The first key that was never used.
    fresh: i64,
}

impl Keys {
    pub(crate) fn from_options(options: &Options) -> Result<Keys, OptionError> {
        let is_uniform = options.choice(&KEY_DIST, [("exponential", false), ("uniform", true)])?;
        let base = if is_uniform { 1.0 } else { options.number(&KEY_DIST_BASE, 2, 100)? as f64 };
        let count = match options.text(&KEY_COUNT) {
            "auto" if base > 1.0 => 10,
            "auto" => 3,
            _ => options.number(&KEY_COUNT, 1, 100)? as i64,
        };
        let writes_max = options.number(&MAX_WRITES_PER_KEY, 1, 1_000_000)? as i64;
        let active = (0..count).map(|key| (key, 0)).collect();
        Ok(Keys { base, writes_max, active, fresh: count })
    }

    /// Changes the number of writes per key.
    pub(crate) fn with_writes(self, writes_max: i64) -> Keys {
        Keys { writes_max, ..self }
    }

    /// Returns the keys in use.
    pub(crate) fn active(&self) -> impl Iterator<Item = i64> {
        self.active.iter().map(|(key, _)| *key)
    }

    /// Returns the index of a random key in use.
    pub(crate) fn draw(&self, rng: &mut ChaCha8Rng) -> usize {
        let (base, count) = (self.base, self.active.len());
        if base <= 1.0 {
            return rng.random_range(0..count);
        }
        // Index i has the range from base^i - 1 to base^(i+1) - 1.
        let room = base.powi(count as i32) - 1.0;
        let drawn: f64 = rng.random_range(0.0..room);
        ((drawn + 1.0).log(base) as usize).min(count - 1)
    }

    /// Returns the key at an index.
    pub(crate) fn at(&self, place: usize) -> i64 {
        self.active[place].0
    }

    /// Returns the key at an index, and the next value to write to it.
    pub(crate) fn write(&mut self, place: usize) -> (i64, i64) {
        let (key, writes) = &mut self.active[place];
        *writes += 1;
        let written = (*key, *writes);
        if *writes >= self.writes_max {
            (*key, *writes) = (self.fresh, 0);
            self.fresh += 1;
        }
        written
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_targets::seed::Seed;

    fn keys(options: &[&str]) -> Keys {
        let pairs = options.iter().filter_map(|it| it.split_once('='));
        let given: std::collections::BTreeMap<_, _> =
            pairs.map(|(k, v)| (k.into(), v.into())).collect();
        Keys::from_options(&given.into()).unwrap()
    }

    fn counts(keys: &Keys) -> Vec<u32> {
        let mut rng = Seed(1).stream("draw");
        let mut counts = vec![0; keys.active.len()];
        (0..10_000).for_each(|_| counts[keys.draw(&mut rng)] += 1);
        counts
    }

    #[test]
    fn newer_keys_are_used_more_often_or_all_equally() {
        let doubling = counts(&keys(&["key-count=4"]));
        let shares: Vec<f64> = doubling.iter().map(|n| f64::from(*n) * 15.0 / 10_000.0).collect();
        for (share, expected) in shares.iter().zip([1.0, 2.0, 4.0, 8.0]) {
            assert!((share - expected).abs() < 0.4, "{shares:?}");
        }
        let alike = counts(&keys(&["key-dist=uniform"]));
        assert_eq!(alike.len(), 3);
        assert!(alike.iter().all(|n| (3_000..3_700).contains(n)), "{alike:?}");
    }

    #[test]
    fn a_key_is_replaced_after_its_last_write() {
        let mut keys = keys(&["key-dist=uniform", "max-writes-per-key=2"]);
        assert_eq!([keys.write(1), keys.write(1), keys.write(1)], [(1, 1), (1, 2), (3, 1)]);
        assert_eq!((keys.at(0), keys.at(1)), (0, 3));
    }
}
