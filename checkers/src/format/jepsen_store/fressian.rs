//! Decodes Fressian, Datomic's binary notation, into the values that the same data has in EDN.
//!
//! The first byte of a value is its type, often with a small number or length. Most types are
//! structs: a tag with fields. Repeated values and tags are references to two caches. Structs that
//! we do not convert, such as dates, become tagged values, and arrays become lists.
//!
//! Jepsen writes no footers, open lists or cache resets, so they are errors. So are references to
//! long cached collections, with which a few bytes could describe a value of exponential size.

use crate::format::edn::Scanner;
use crate::format::json::DEPTH_MAX;
use crate::history::{Names, ReadErrorKind};
use crate::value::{Value, first_duplicate};

/// The maximum length of all text that is taken from the caches, per byte of input.
const EXPANSION_MAX: usize = 64;

/// The maximum size of a cached collection in bytes. Jepsen caches `f`, such as `[:storage :kill]`.
const CACHED_MAX: usize = 256;

/// The maximum size of an integer in bytes. Its conversion takes quadratic time.
const INTEGER_MAX: usize = 512;

/// The fields of a `jepsen.history.Op`. A map of all other fields follows them.
const OP_FIELDS: [&str; 6] = ["index", "time", "type", "process", "f", "value"];

pub(super) type Decoded<T> = Result<T, ReadErrorKind>;

pub(super) fn fault(at: usize, problem: impl Into<String>) -> ReadErrorKind {
    ReadErrorKind::Binary { at: at as u64, problem: problem.into() }
}

/// Unread bytes with their offset in the file.
#[derive(Clone, Copy, Default)]
pub(super) struct Cursor<'a> {
    pub(super) rest: &'a [u8],
    pub(super) at: usize,
}

impl<'a> Cursor<'a> {
    pub(super) fn take(&mut self, length: usize) -> Decoded<&'a [u8]> {
        let cut = || fault(self.at, "the data ends too early: the file is cut off or damaged");
        let (taken, rest) = self.rest.split_at_checked(length).ok_or_else(cut)?;
        *self = Cursor { rest, at: self.at + length };
        Ok(taken)
    }

    /// Reads a big-endian number of `width` bytes that must not be negative.
    pub(super) fn size(&mut self, width: usize) -> Decoded<usize> {
        usize::try_from(self.int(0, width)?).map_err(|_| fault(self.at, "a size is out of range"))
    }

    /// Appends `width` bytes to the bits of `high`.
    fn int(&mut self, high: i64, width: usize) -> Decoded<i64> {
        Ok(self.take(width)?.iter().fold(high, |high, byte| high << 8 | i64::from(*byte)))
    }
}

/// The state of decoding one block.
#[derive(Default)]
pub(super) struct Decoder<'a> {
    input: Cursor<'a>,
    names: Names,
    /// The cached values with their sizes. `None` is an unfinished value, or a long collection.
    cache: Vec<Option<(Value, usize)>>,
    /// The tag and the number of fields of each cached struct.
    structs: Vec<(Value, usize)>,
    /// The length of the text that may still be taken from the caches.
    budget: usize,
    /// Whether structs that have no valid value become `nil`.
    is_lenient: bool,
}

impl<'a> Decoder<'a> {
    pub(super) fn new(input: Cursor<'a>) -> Decoder<'a> {
        let budget = input.rest.len().saturating_mul(EXPANSION_MAX);
        Decoder { input, budget, ..Decoder::default() }
    }

    /// Returns a decoder for the test's map, whose arbitrary objects must not prevent a check.
    pub(super) fn lenient(input: Cursor<'a>) -> Decoder<'a> {
        Decoder { is_lenient: true, ..Decoder::new(input) }
    }

    /// Decodes all remaining values.
    pub(super) fn values(&mut self) -> Decoded<Vec<Value>> {
        self.until(None, 0)
    }

    /// Decodes the next value, which is nested in `depth` others.
    pub(super) fn value(&mut self, depth: usize) -> Decoded<Value> {
        let (at, depth) = (self.input.at, depth + 1);
        if depth > DEPTH_MAX {
            return Err(fault(at, "nested too deeply"));
        }
        match self.input.size(1)? {
            code @ (..=0x7f | 0xf8 | 0xff) => self.integer(code).map(Value::Int),
            code @ 0x80..=0x9f => self.cached(code - 0x80),
            0xcc => self.count().and_then(|slot| self.cached(slot)),
            0xcd => self.cache(depth),
            code @ 0xa0..=0xaf => self.cached_struct(code - 0xa0, depth),
            0xf0 => self.count().and_then(|slot| self.cached_struct(slot, depth)),
            0xef => {
                let definition = (self.value(depth)?, self.count()?);
                self.structs.push(definition);
                self.cached_struct(self.structs.len() - 1, depth)
            }
            0xc0 => self.structure("map", 1, depth),
            0xc1 => self.structure("set", 1, depth),
            0xc3 => self.structure("uuid", 1, depth),
            0xc4 => self.structure("regex", 1, depth),
            0xc5 => self.structure("uri", 1, depth),
            0xc6 => self.structure("bigint", 1, depth),
            0xc7 => self.structure("bigdec", 2, depth),
            0xc8 => self.structure("inst-ms", 1, depth),
            0xc9 => self.structure("sym", 2, depth),
            0xca => self.structure("key", 2, depth),
            code @ 0xd0..=0xd9 => {
                let bytes = self.bytes(code, 0xd0)?.into_iter();
                Ok(Value::list(bytes.map(|it| Value::Int((it as i8).into())).collect::<Vec<_>>()))
            }
            code @ 0xda..=0xe3 => {
                text(&self.bytes(code, 0xda)?).ok_or_else(|| fault(at, "not UTF-8"))
            }
            code @ 0xe4..=0xeb => self.items(code - 0xe4, depth).map(Value::list),
            0xb0..=0xb5 | 0xec => self.count().and_then(|n| self.items(n, depth)).map(Value::list),
            0xed => self.until(Some(0xfd), depth).map(Value::list),
            code @ (0xf5 | 0xf6) => Ok(Value::Bool(code == 0xf5)),
            0xf7 => Ok(Value::Null),
            0xf9 => self.input.int(0, 4).map(|bits| float(f32::from_bits(bits as u32))),
            0xfa => self.input.int(0, 8).map(|bits| float(f64::from_bits(bits as u64))),
            code @ (0xfb | 0xfc) => Ok(Value::Int((code == 0xfc).into())),
            code => Err(fault(at, format!("unexpected Fressian code {code:#x}"))),
        }
    }

    fn integer(&mut self, code: usize) -> Decoded<i64> {
        let (zero, width) = match code {
            ..=0x3f => (0, 0),
            0x40..=0x5f => (0x50, 1),
            0x60..=0x6f => (0x68, 2),
            0x70..=0x7f => (code & !3 | 2, 3 + (code - 0x70) / 4),
            0xf8 => (code, 8),
            0xff => return Ok(-1),
            _ => return Err(fault(self.input.at, "expected an integer")),
        };
        self.input.int(code as i64 - zero as i64, width)
    }

    fn count(&mut self) -> Decoded<usize> {
        let code = self.input.size(1)?;
        usize::try_from(self.integer(code)?).map_err(|_| fault(self.input.at, "a negative count"))
    }

    /// Decodes `count` values. Reserves no memory, because the count may be wrong.
    fn items(&mut self, count: usize, depth: usize) -> Decoded<Vec<Value>> {
        (0..count).map(|_| self.value(depth)).collect()
    }

    /// Decodes values up to the byte `end`, or to the end of the input.
    fn until(&mut self, end: Option<u8>, depth: usize) -> Decoded<Vec<Value>> {
        let mut items = Vec::new();
        while self.input.rest.first().copied() != end {
            items.push(self.value(depth)?);
        }
        self.input.take(end.iter().len()).map(|_| items)
    }

    /// Joins the parts of a string or a byte array, whose ten codes begin at `first`.
    fn bytes(&mut self, mut code: usize, first: usize) -> Decoded<Vec<u8>> {
        let mut bytes = Vec::new();
        loop {
            let length = match code.checked_sub(first) {
                Some(length @ ..8) => length,
                Some(8 | 9) => self.count()?,
                _ => return Err(fault(self.input.at, "expected the next part of a string")),
            };
            bytes.extend(self.input.take(length)?);
            if code != first + 8 {
                return Ok(bytes);
            }
            code = self.input.size(1)?;
        }
    }

    /// Decodes and caches a value. Its slot precedes the slots of its parts.
    fn cache(&mut self, depth: usize) -> Decoded<Value> {
        let (slot, at, budget) = (self.cache.len(), self.input.at, self.budget);
        self.cache.push(None);
        let value = self.value(depth)?;
        let size = (self.input.at - at) + (budget - self.budget);
        let is_kept = value.as_str().is_some() || size <= CACHED_MAX;
        self.cache[slot] = is_kept.then(|| (value.clone(), size));
        Ok(value)
    }

    fn cached(&mut self, slot: usize) -> Decoded<Value> {
        let Some(Some((value, size))) = self.cache.get(slot).cloned() else {
            return Err(fault(self.input.at, "expected a cached name or a short cached value"));
        };
        self.spend(size).map(|()| value)
    }

    fn cached_struct(&mut self, slot: usize, depth: usize) -> Decoded<Value> {
        let Some((Value::Str(tag), count)) = self.structs.get(slot).cloned() else {
            return Err(fault(self.input.at, "a struct has no tag"));
        };
        self.spend(tag.len()).and_then(|()| self.structure(&tag, count, depth))
    }

    fn spend(&mut self, size: usize) -> Decoded<()> {
        let spent = || fault(self.input.at, "references to the cache expand to too much text");
        self.budget = self.budget.checked_sub(size).ok_or_else(spent)?;
        Ok(())
    }

    fn structure(&mut self, tag: &str, count: usize, depth: usize) -> Decoded<Value> {
        let (at, fields) = (self.input.at, self.items(count, depth)?);
        let value =
            convert(tag, &fields, &mut self.names).or(self.is_lenient.then_some(Value::Null));
        value.ok_or_else(|| fault(at, format!("a `{tag}` is malformed or too large")))
    }
}

/// Converts a struct into its value in EDN. Returns `None` if it is invalid.
fn convert(tag: &str, fields: &[Value], names: &mut Names) -> Option<Value> {
    let mut tagged = |tag: &str, value| Value::Tagged(Box::new((names.get(tag), value)));
    Some(match (tag, fields) {
        ("key" | "sym", [space, name]) => {
            let name = match space.as_str() {
                Some(space) => names.get(&format!("{space}/{}", name.as_str()?)),
                None => names.get(name.as_str()?),
            };
            if tag == "key" { Value::Keyword(name) } else { Value::Symbol(name) }
        }
        ("map", [items]) => {
            let is_map = |items: &&[Value]| first_duplicate(items.iter().step_by(2)).is_none();
            let pair = |two: &[Value]| Some((two[0].clone(), two.get(1)?.clone()));
            Value::Map(items.as_list().filter(is_map)?.chunks(2).map(pair).collect::<Option<_>>()?)
        }
        ("jepsen.history.Op", [fixed @ .., others]) if fixed.len() == OP_FIELDS.len() => {
            let keys = OP_FIELDS.iter().map(|name| Value::Keyword(names.get(name)));
            let others = if others.is_null() { &[] } else { others.as_map()? };
            // The map may repeat fixed fields, with the outdated values of the invocation.
            let is_fixed = |key: &Value| key.as_str().is_some_and(|key| OP_FIELDS.contains(&key));
            let others = others.iter().filter(|(key, _)| !is_fixed(key));
            Value::Map(keys.zip(fixed.iter().cloned()).chain(others.cloned()).collect())
        }
        ("set" | "persistent-hash-set" | "persistent-sorted-set", [items]) => {
            let items = if items.is_null() { &[] } else { items.as_list()? };
            first_duplicate(items.iter()).is_none().then(|| Value::Set(items.into()))?
        }
        // This marks the tuples of `jepsen.independent`, but we detect them as in EDN, so that
        // both files of a test have the same verdict.
        ("map-entry", _) => Value::list(fields),
        ("vec" | "byte", [value]) => value.clone(),
        ("char", [code]) => Value::Char(char::from_u32(code.as_int()?.try_into().ok()?)?),
        ("bigint", [bytes]) => number(&decimal(bytes)?)?,
        ("bigdec", [bytes, scale]) => {
            number(&format!("{}e{}", decimal(bytes)?, scale.as_int()?.checked_neg()?))?
        }
        ("ratio", [above, below]) => number(&format!("{}/{}", digits(above)?, digits(below)?))?,
        ("uuid", [Value::List(bytes)]) if bytes.len() == 16 => {
            let hex = bytes.iter().enumerate().map(|(at, byte)| {
                let dash = if matches!(at, 4 | 6 | 8 | 10) { "-" } else { "" };
                Some(format!("{dash}{:02x}", byte.as_int()? & 0xff))
            });
            tagged(tag, Value::str(hex.collect::<Option<String>>()?))
        }
        ("record", [class, pairs]) => tagged(class.as_str()?, pairs.clone()),
        ("throwable", [pairs]) => tagged("error", pairs.clone()),
        (_, [value]) => tagged(tag, value.clone()),
        _ => tagged(tag, Value::list(fields)),
    })
}

fn number(text: &str) -> Option<Value> {
    Scanner::new(text).next().ok()?
}

fn digits(value: &Value) -> Option<String> {
    matches!(value, Value::Int(_) | Value::BigInt(_)).then(|| value.to_string())
}

/// Converts a float by way of its text, because widening would turn 0.1 into 0.10000000149.
fn float(value: impl Into<f64> + std::fmt::Debug) -> Value {
    let (text, wide) = (format!("{value:?}"), value.into());
    number(&text).filter(|_| wide.is_finite()).unwrap_or(Value::Float(wide))
}

/// Returns the decimal text of a big-endian integer in two's complement.
fn decimal(bytes: &Value) -> Option<String> {
    let bytes = bytes.as_list().filter(|bytes| bytes.len() <= INTEGER_MAX)?;
    let is_negative = bytes.first()?.as_int()? < 0;
    let mut digits = vec![0];
    for (at, byte) in (1..).zip(bytes) {
        let byte = byte.as_int()? & 0xff;
        let mut carry = if is_negative { 0xff - byte + i64::from(at == bytes.len()) } else { byte };
        for digit in &mut digits {
            carry += *digit * 256;
            (*digit, carry) = (carry % 10, carry / 10);
        }
        while carry > 0 {
            digits.push(carry % 10);
            carry /= 10;
        }
    }
    let digits = digits.iter().rev().map(|digit| char::from(b'0' + *digit as u8));
    Some(is_negative.then_some('-').into_iter().chain(digits).collect())
}

/// Decodes a string, in which each UTF-16 unit is encoded like a character of UTF-8.
fn text(bytes: &[u8]) -> Option<Value> {
    let low = |byte: u8| u16::from(byte & 0x3f);
    let units = bytes.chunk_by(|_, next| next & 0xc0 == 0x80).map(|unit| match *unit {
        [a @ ..=0x7f] => Some(a.into()),
        [a @ 0xc0..=0xdf, b] => Some(low(a) << 6 | low(b)),
        [a @ 0xe0..=0xef, b, c] => Some(low(a) << 12 | low(b) << 6 | low(c)),
        _ => None,
    });
    Some(Value::str(String::from_utf16_lossy(&units.collect::<Option<Vec<_>>>()?)))
}
