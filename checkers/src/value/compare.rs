//! Defines the equality and the order of values.
//!
//! Two values are equal if a reader of the history would consider them equal. The pairs of a map
//! and the items of a set have no order, and `NaN` equals itself, so that a value always equals
//! its copy. Numbers are equal if they have the same value, whatever their type, because databases
//! and their clients often return a float for an integer. (Clojure distinguishes them.) A string
//! and a keyword are never equal.

use super::Value;
use super::number::Number;
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};

impl PartialEq for Value {
    #[inline]
    fn eq(&self, other: &Value) -> bool {
        match (self, other) {
            (Value::Int(a), Value::Int(b)) => a == b,
            (Value::Null, value) | (value, Value::Null) => value.is_null(),
            (Value::Str(a), Value::Str(b)) => a == b,
            (Value::List(a), Value::List(b)) => {
                std::ptr::eq(&raw const **a, &raw const **b) || **a == **b
            }
            _ => self.cmp(other) == Ordering::Equal,
        }
    }
}

impl Eq for Value {}

impl PartialOrd for Value {
    fn partial_cmp(&self, other: &Value) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Orders values first by type, in the order of `rank`, and then by content. Numbers of all types
/// are ordered by their value.
impl Ord for Value {
    fn cmp(&self, other: &Value) -> Ordering {
        match (self, other) {
            (Value::Bool(a), Value::Bool(b)) => a.cmp(b),
            (Value::Int(a), Value::Int(b)) => a.cmp(b),
            (Value::Str(a), Value::Str(b)) => a.cmp(b),
            (Value::List(a), Value::List(b)) => a.cmp(b),
            (Value::Map(a), Value::Map(b)) => sorted(a).cmp(&sorted(b)),
            (Value::Set(a), Value::Set(b)) => sorted(a).cmp(&sorted(b)),
            (Value::Keyword(a), Value::Keyword(b)) | (Value::Symbol(a), Value::Symbol(b)) => {
                a.cmp(b)
            }
            (Value::Char(a), Value::Char(b)) => a.cmp(b),
            (Value::Tagged(a), Value::Tagged(b)) => a.cmp(b),
            _ => {
                rank(self).cmp(&rank(other)).then_with(|| Number::of(self).cmp(&Number::of(other)))
            }
        }
    }
}

impl Hash for Value {
    #[inline]
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u8(rank(self));
        match self {
            Value::Null => {}
            Value::Bool(b) => b.hash(state),
            Value::Int(n) => n.hash(state),
            Value::Str(text) => text.hash(state),
            Value::List(items) => items.hash(state),
            Value::Map(pairs) => sorted(pairs).hash(state),
            Value::Set(items) => sorted(items).hash(state),
            Value::Keyword(name) | Value::Symbol(name) => name.hash(state),
            Value::Char(c) => c.hash(state),
            Value::Tagged(tagged) => tagged.hash(state),
            Value::Float(_) | Value::BigInt(_) | Value::Decimal(_) | Value::Ratio(_) => {
                let number = Number::of(self);
                match number.as_ref().and_then(Number::to_integer::<i64>) {
                    Some(integer) => integer.hash(state),
                    None => number.hash(state),
                }
            }
        }
    }
}

/// Sorts the items of a collection without an order, so that equal collections have the same
/// result.
pub(super) fn sorted<T: Ord>(items: &[T]) -> Vec<&T> {
    let mut sorted: Vec<&T> = items.iter().collect();
    sorted.sort();
    sorted
}

/// Returns a key that occurs more than once.
pub(crate) fn first_duplicate<T: Clone + Ord>(keys: impl Iterator<Item = T>) -> Option<T> {
    let mut keys: Vec<T> = keys.collect();
    keys.sort_unstable();
    keys.windows(2).find(|two| two[0] == two[1]).map(|two| two[0].clone())
}

fn rank(value: &Value) -> u8 {
    match value {
        Value::Null => 0,
        Value::Bool(_) => 1,
        Value::Int(_)
        | Value::Float(_)
        | Value::BigInt(_)
        | Value::Decimal(_)
        | Value::Ratio(_) => 2,
        Value::Str(_) => 3,
        Value::List(_) => 4,
        Value::Map(_) => 5,
        Value::Keyword(_) => 6,
        Value::Symbol(_) => 7,
        Value::Char(_) => 8,
        Value::Set(_) => 9,
        Value::Tagged(_) => 10,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::hash::BuildHasher;

    fn check_same(a: &Value, b: &Value) {
        let hasher = rustc_hash::FxBuildHasher;
        assert_eq!(a, b);
        assert_eq!(hasher.hash_one(a), hasher.hash_one(b));
    }

    #[test]
    fn maps_and_sets_have_no_order() {
        let pair = |k: i64, v: i64| (Value::Int(k), Value::Int(v));
        let map = |pairs: [(Value, Value); 2]| Value::Map(pairs.into());
        check_same(&map([pair(1, 2), pair(3, 4)]), &map([pair(3, 4), pair(1, 2)]));
        let (items, reversed) = ([Value::Int(1), Value::Null], [Value::Null, Value::Int(1)]);
        check_same(&Value::Set(items.clone().into()), &Value::Set(reversed.clone().into()));
        assert_ne!(Value::list(items), Value::list(reversed));
    }

    #[test]
    fn nan_and_zero_equal_themselves() {
        check_same(&Value::Float(f64::NAN), &Value::Float(-f64::NAN));
        check_same(&Value::Float(0.0), &Value::Float(-0.0));
    }

    #[test]
    fn equal_numbers_of_different_types_are_equal() {
        check_same(&Value::Float(1.0), &Value::Int(1));
        check_same(&Value::Float(-0.0), &Value::Int(0));
        check_same(&Value::Float(i64::MIN as f64), &Value::Int(i64::MIN));
        let big = |text: &str| Value::BigInt(text.into());
        check_same(&Value::Float(1e22), &big("10000000000000000000000"));
        check_same(&Value::Decimal("1e23".into()), &big("100000000000000000000000"));
        check_same(&Value::Decimal("0.50".into()), &Value::Float(0.5));
        check_same(&Value::Ratio("1/2".into()), &Value::Float(0.5));
        check_same(&Value::Ratio("2/6".into()), &Value::Ratio("1/3".into()));
        check_same(&big("007"), &Value::Int(7));
        check_same(&Value::list([Value::Float(2.0)]), &Value::list([Value::Int(2)]));
        // A double rounds this.
        assert_ne!(Value::Float(i64::MAX as f64), Value::Int(i64::MAX));
        assert_eq!(format!("{:?}", Value::from(1.0)), "Int(1)");
        assert_eq!(Value::Float(3.0).as_int(), Some(3));
    }

    #[test]
    fn numbers_are_ordered_by_value() {
        let big = |text: &str| Value::BigInt(text.into());
        let decimal = |text: &str| Value::Decimal(text.into());
        let ascending = [
            Value::Float(f64::NEG_INFINITY),
            big("-10000000000000000000"),
            big("-9999999999999999999"),
            Value::Int(i64::MIN),
            Value::Int(-2),
            Value::Float(-1.5),
            Value::Int(-1),
            decimal("-1e-400"),
            Value::Int(0),
            decimal("1e-400"),
            Value::Ratio("1/3".into()),
            decimal("0.3333333333333333333334"),
            Value::Float(0.5),
            Value::Int(1),
            Value::Float(1.5),
            Value::Int(2),
            Value::Int(i64::MAX),
            big("9999999999999999999"),
            big("10000000000000000000"),
            Value::Float(1e300),
            decimal("1e400"),
            Value::Float(f64::INFINITY),
            Value::Float(f64::NAN),
        ];
        for (i, a) in ascending.iter().enumerate() {
            for (j, b) in ascending.iter().enumerate() {
                assert_eq!(a.cmp(b), i.cmp(&j), "{a} {b}");
            }
        }
    }

    #[test]
    fn values_of_different_kinds_are_not_equal() {
        assert_ne!(Value::str("a"), Value::Keyword("a".into()));
        assert_ne!(Value::Null, Value::Bool(false));
        assert!(Value::Int(5) < Value::Int(6));
        assert!(Value::Null < Value::Int(i64::MIN));
    }
}
