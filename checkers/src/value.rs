//! Values of keys, arguments and results: everything that JSON can represent, plus the types of
//! Jepsen's EDN.
//!
//! A value takes 24 bytes, so that millions of events fit into memory. 64-bit numbers and strings
//! of up to 23 bytes are stored inline; longer strings and lists are shared by their clones.
//!
//! Values are totally ordered, so that they can be keys of maps; `compare` defines which values
//! are equal. `1`, `1.0` and `1e0` are the same value: parsers and [`Value::from`] convert them
//! to the integer.

mod compare;
mod json;
mod list;
mod number;

pub(crate) use compare::first_duplicate;
pub(crate) use json::{is_json, write_field, write_list, write_string};
pub use list::List;
pub(crate) use list::{Packer, cache_slot, is_identical, slot, spread};
pub(crate) use number::Number;

use smol_str::SmolStr;
use std::fmt;
use std::sync::Arc;

/// A short string that is often repeated, such as the name of an operation or a node. Clones
/// share memory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name(Arc<str>);

impl Name {
    /// Returns the text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl std::ops::Deref for Name {
    type Target = str;
    fn deref(&self) -> &str {
        &self.0
    }
}

impl std::borrow::Borrow<str> for Name {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl From<&str> for Name {
    fn from(text: &str) -> Name {
        Name(text.into())
    }
}

impl From<String> for Name {
    fn from(text: String) -> Name {
        Name(text.into())
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The fields in which Cassandra and etcd say whether a change took effect.
pub const APPLIED: [&str; 3] = ["[applied]", "applied", "succeeded"];

/// A value in a history.
#[derive(Clone, Debug, Default)]
pub enum Value {
    /// `null` in JSON, `nil` in EDN. Also represents a missing field.
    #[default]
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// An integer that fits into 64 bits.
    Int(i64),
    /// A number that is not a [`Value::Int`]. Parsers create it only from numbers that it
    /// represents exactly: those that are the shortest text for this double.
    Float(f64),
    /// A string.
    Str(SmolStr),
    /// A list. EDN's lists and vectors are both lists.
    List(List),
    /// Pairs in the order in which they were read. Keys are strings in JSON, and any values in
    /// EDN.
    Map(Box<[(Value, Value)]>),
    /// An integer beyond 64 bits, as decimal digits.
    BigInt(Box<str>),
    /// A number that a double would round, as text, without the suffix `M` of EDN.
    Decimal(Box<str>),
    /// EDN's `2/3`, as text.
    Ratio(Box<str>),
    /// EDN's `:name` or `:space/name`, without the colon; a string in JSON.
    Keyword(Name),
    /// EDN's bare `name`; a string in JSON.
    Symbol(Name),
    /// EDN's `\a`; a string in JSON.
    Char(char),
    /// EDN's `#{1 2}`, in the order in which it was read; a list in JSON.
    Set(Box<[Value]>),
    /// EDN's `#tag value`; only the value in JSON.
    Tagged(Box<(Name, Value)>),
}

impl Default for &Value {
    fn default() -> Self {
        &Value::Null
    }
}

impl Value {
    /// Returns a string value.
    pub fn str(text: impl Into<SmolStr>) -> Value {
        Value::Str(text.into())
    }

    /// Returns a list value.
    pub fn list(items: impl Into<Box<[Value]>>) -> Value {
        Value::List(items.into().into())
    }

    /// Creates a map whose keys are strings.
    pub fn object<'a>(fields: impl IntoIterator<Item = (&'a str, impl Into<Value>)>) -> Value {
        Value::Map(fields.into_iter().map(|(name, value)| (name.into(), value.into())).collect())
    }

    /// Returns an integer value of any size.
    pub fn integer(n: i128) -> Value {
        i64::try_from(n).map_or_else(|_| Value::BigInt(n.to_string().into()), Value::Int)
    }

    /// Returns the integer, if the value is one that fits into 64 bits.
    pub fn as_int(&self) -> Option<i64> {
        match self {
            Value::Int(n) => Some(*n),
            Value::Float(n) => number::exact_i64(*n),
            _ => None,
        }
    }

    /// Returns the text of a string, keyword or symbol: `:append` is returned as `append`.
    #[inline]
    pub fn as_str(&self) -> Option<&str> {
        match self {
            Value::Str(text) => Some(text),
            Value::Keyword(name) | Value::Symbol(name) => Some(name),
            _ => None,
        }
    }

    /// Returns whether the value is the word `ok`, in any case.
    pub(crate) fn is_ok(&self) -> bool {
        self.as_str().is_some_and(|word| word.eq_ignore_ascii_case("ok"))
    }

    /// Returns whether the value is a status that means success: that word, or `true`.
    pub(crate) fn is_success(&self) -> bool {
        self.is_ok() || *self == Value::Bool(true)
    }

    /// Returns the items, if the value is a list.
    #[inline]
    pub fn as_list(&self) -> Option<&[Value]> {
        match self {
            Value::List(items) => Some(items),
            _ => None,
        }
    }

    /// Returns both items, if the value is a list of two.
    #[inline]
    pub fn as_pair(&self) -> Option<(&Value, &Value)> {
        self.as_list()?.as_array().map(|[first, second]| (first, second))
    }

    /// Returns the items, if the value is a list or a set.
    pub fn as_items(&self) -> Option<&[Value]> {
        match self {
            Value::List(items) => Some(items),
            Value::Set(items) => Some(items),
            _ => None,
        }
    }

    /// Checks whether the value is a list, a set or a map that contains nothing.
    pub fn is_empty_collection(&self) -> bool {
        matches!((self.as_items(), self.as_map()), (Some([]), _) | (_, Some([])))
    }

    /// Returns the pairs, if the value is a map.
    pub fn as_map(&self) -> Option<&[(Value, Value)]> {
        match self {
            Value::Map(pairs) => Some(pairs),
            _ => None,
        }
    }

    /// Returns the value that a map has for the key with the text `name`.
    pub fn get(&self, name: &str) -> Option<&Value> {
        let mut pairs = self.as_map()?.iter();
        pairs.find(|(key, _)| key.as_str() == Some(name)).map(|(_, value)| value)
    }

    /// Returns whether the value is `null`.
    pub fn is_null(&self) -> bool {
        matches!(self, Value::Null)
    }

    /// Returns whether the value is a number of any type.
    pub fn is_number(&self) -> bool {
        use Value::{BigInt, Decimal, Float, Int, Ratio};
        matches!(self, Int(_) | BigInt(_) | Float(_) | Decimal(_) | Ratio(_))
    }

    /// Returns whether clients commonly get this value in place of a missing one.
    pub(crate) fn is_default(&self) -> bool {
        matches!(self, Value::Int(0) | Value::Bool(false))
            || self.as_str() == Some("")
            || self.is_empty_collection()
    }

    /// Returns the items of a list or a set, or else the value itself.
    pub fn items_or_self(&self) -> &[Value] {
        self.as_items().unwrap_or(std::slice::from_ref(self))
    }

    /// Returns the items of a list, or none for `null`, which is how Go writes an empty slice.
    pub(crate) fn as_list_or_null(&self) -> Option<&[Value]> {
        self.as_list().or(self.is_null().then_some(&[]))
    }

    /// Returns the only value in rows such as `[1]` or `[{"n":1}]`, or `null` if there are no rows.
    pub fn cell(&self) -> &Value {
        match (self.as_list(), self.as_map()) {
            (Some([only]), _) | (_, Some([(_, only)])) => only.cell(),
            (Some([]), _) => &Value::Null,
            _ => self,
        }
    }

    /// Returns whether this is an error of Maelstrom, has one in `error` (Go writes it as `{}`), or
    /// has `false` in a field of [`APPLIED`] or in the first column. A list or tag may wrap it.
    pub fn has_error(&self) -> bool {
        let is_blank = |it: &Value| it.is_null() || it.is_default();
        self.get("error").is_some_and(|it| it.as_map().is_some() || !is_blank(it))
            || self.get("type").and_then(Value::as_str) == Some("error")
            || APPLIED.iter().any(|it| self.get(it) == Some(&Value::Bool(false)))
            || matches!(self.as_list(), Some([Value::Bool(false), ..]))
            || matches!(self.as_list(), Some([row]) if row.has_error())
            || matches!(self, Value::Tagged(it) if it.0.as_str() == "error" || it.1.has_error())
    }

    /// Returns whether Clojure printed only a part of the value: a Java object as `#object[...]`
    /// (or `#<...>` before version 1.7), or the rest of a long list as `...`.
    pub fn is_opaque(&self) -> bool {
        match self {
            Value::Str(text) => text.starts_with("#<") && text.ends_with('>'),
            Value::Symbol(name) => name.as_str() == "...",
            Value::Tagged(it) => it.0.as_str() == "object" || it.1.is_opaque(),
            Value::Map(it) => it.iter().any(|(a, b)| a.is_opaque() || b.is_opaque()),
            _ => self.as_items().unwrap_or_default().iter().any(Value::is_opaque),
        }
    }

    /// Returns the type of the value for messages, such as `an integer` or `a list`.
    pub fn kind(&self) -> &'static str {
        match self {
            Value::Null => "null",
            Value::Bool(_) => "a boolean",
            Value::Int(_) | Value::BigInt(_) => "an integer",
            Value::Float(_) | Value::Decimal(_) | Value::Ratio(_) => "a number",
            Value::Str(_) => "a string",
            Value::List(_) => "a list",
            Value::Map(_) => "a map",
            Value::Keyword(_) => "a keyword",
            Value::Symbol(_) => "a symbol",
            Value::Char(_) => "a character",
            Value::Set(_) => "a set",
            Value::Tagged(_) => "a tagged value",
        }
    }
}

/// Implements the conversions from these types.
macro_rules! conversions {
    ($($($kind:ty),+ => |$it:pat_param| $value:expr;)*) => {$($(
        impl From<$kind> for Value {
            fn from($it: $kind) -> Value {
                $value
            }
        }
    )+)*};
}

conversions! {
    () => |()| Value::Null;
    bool => |b| Value::Bool(b);
    i64 => |n| Value::Int(n);
    // Numbers beyond `i64` become a `BigInt`.
    i8, i16, i32, u8, u16, u32, u64 => |n| Value::integer(n.into());
    usize => |n| Value::from(n as u64);
    // A float without a fraction becomes the equal integer, if that fits into 64 bits.
    f64 => |n| number::exact_i64(n).map_or(Value::Float(n), Value::Int);
    &str, &String, String => |text| Value::Str(text.into());
}

/// Converts `None` to `null`.
impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Value {
        value.map_or(Value::Null, T::into)
    }
}

impl<T: Into<Value>> From<Vec<T>> for Value {
    fn from(items: Vec<T>) -> Value {
        Value::List(items.into_iter().map(T::into).collect())
    }
}

impl<T: Into<Value>, const N: usize> From<[T; N]> for Value {
    fn from(items: [T; N]) -> Value {
        Value::list(items.map(T::into))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_and_optional_values_have_24_bytes() {
        assert_eq!(size_of::<Value>(), 24);
        assert_eq!(size_of::<Option<Value>>(), 24);
    }

    #[test]
    fn keywords_read_as_text() {
        assert_eq!(Value::Keyword("append".into()).as_str(), Some("append"));
        assert_eq!(Value::str("append").as_str(), Some("append"));
        assert_eq!(Value::Int(1).as_str(), None);
    }
}
