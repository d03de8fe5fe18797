//! Assigns numbers to values: equal values get equal numbers, in order of first appearance.
//!
//! Most keys and values in histories are small integers. These are looked up in an array whose
//! length is at most proportional to the number of values; all others are in a hash map.

use crate::FxMap;
use crate::value::Value;

const ABSENT: u32 = u32::MAX;
/// The array may have this length regardless of the number of values.
const FREE: usize = 1 << 12;
/// The number of array slots allowed for each value.
const SLOTS_PER_VALUE: usize = 8;

/// The values seen so far, each with its number. A lookup costs O(1).
#[derive(Clone, Debug, Default)]
pub(super) struct Interner {
    values: Vec<Value>,
    /// The numbers of integers from 0 on, or `ABSENT`.
    small: Vec<u32>,
    others: FxMap<Value, u32>,
}

impl Interner {
    /// Returns the number of `value`, and assigns a new one on first sight.
    #[inline]
    pub(super) fn number(&mut self, value: &Value) -> u32 {
        let slot = if let Value::Int(n) = value { usize::try_from(*n).ok() } else { None };
        let known = slot.and_then(|slot| self.small.get(slot));
        known.copied().filter(|number| *number != ABSENT).unwrap_or_else(|| self.look_up(value))
    }

    fn look_up(&mut self, value: &Value) -> u32 {
        // An integer may have been added before the array was allowed to be long enough for it.
        if let Some(number) = self.others.get(value) {
            return *number;
        }
        let number = self.copy(value);
        match self.slot(value) {
            Some(slot) => self.small[slot] = number,
            None => _ = self.others.insert(value.clone(), number),
        }
        number
    }

    /// Gives `value` a new number, which no lookup returns.
    pub(super) fn copy(&mut self, value: &Value) -> u32 {
        self.values.push(value.clone());
        self.values.len() as u32 - 1
    }

    /// Returns all values in the order of their numbers.
    pub(super) fn all(&self) -> &[Value] {
        &self.values
    }

    /// Returns the index of an integer in the array, which is extended if necessary and allowed.
    fn slot(&mut self, value: &Value) -> Option<usize> {
        let &Value::Int(n) = value else { return None };
        let slot = usize::try_from(n).ok()?;
        if slot >= self.small.len() {
            if slot >= FREE + SLOTS_PER_VALUE * self.values.len() {
                return None;
            }
            self.small.resize((slot + 1).max(2 * self.small.len()), ABSENT);
        }
        Some(slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_values_have_equal_numbers() {
        let mut interner = Interner::default();
        let mut values = vec![Value::Null, Value::str("a"), Value::Int(-1), Value::Int(i64::MAX)];
        // Large integers come first, so that they start in the map and the array then grows past
        // them.
        values.extend((0..2000).map(|n| Value::Int(n * 7)));
        values.extend((0..14_000).map(Value::Int));
        let numbers: Vec<u32> = values.iter().map(|value| interner.number(value)).collect();
        for (value, number) in values.iter().zip(&numbers) {
            assert_eq!(interner.number(value), *number, "{value}");
            assert_eq!(interner.all()[*number as usize], *value);
        }
        assert_eq!(interner.all().len(), 4 + 14_000);
    }

    #[test]
    fn a_single_large_integer_needs_little_memory() {
        let mut interner = Interner::default();
        interner.number(&Value::Int(1 << 40));
        interner.number(&Value::Int(1 << 20));
        std::assert_matches!(interner.small[..], []);
        assert_eq!(interner.number(&Value::Int(1 << 40)), 0);
    }
}
