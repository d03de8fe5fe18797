//! Tests the reader of `test.jepsen` with files that are built byte by byte.

use super::*;
use crate::format::{self, Format, edn::Scanner};

const TEST: &[u8] = b"\xc0\xe6\xca\xf7\xe1history\xef\xe3\x09block-ref\x01\x02";
const OP: &[u8] = b"\xef\xe3\x11jepsen.history.Op\x07";
const INVOKE: &[u8] =
    b"\x00\x05\xca\xf7\xe0invoke\x03\xca\xf7\xderead\xef\xe3\x09map-entry\x02\x07\xf7\xf7";
/// A completion whose map of other fields has an outdated `:value`.
const OK: &[u8] =
    b"\x01\x06\xca\xf7\xdcok\x03\xca\xf7\xderead\xe6\x07\x08\xc0\xe6\xca\xf7\xdfvalue\xf7";

fn block(kind: usize, data: &[u8]) -> Vec<u8> {
    let mut header = [0; HEADER];
    header[..8].copy_from_slice(&((HEADER + data.len()) as u64).to_be_bytes());
    header[13] = kind as u8;
    let checksum = crc32fast::hash(&[data, &header].concat());
    header[8..12].copy_from_slice(&checksum.to_be_bytes());
    [&header, data].concat()
}

/// Builds a file from the number, type and data of its blocks. Block 1 is the test.
fn file(version: u8, blocks: &[(u32, usize, &[u8])]) -> Vec<u8> {
    let (mut body, mut index) = (Vec::new(), vec![0, 0, 0, 1]);
    let end = |body: &[u8]| (18 + body.len() as u64).to_be_bytes();
    for (number, kind, data) in blocks {
        index.extend(number.to_be_bytes().into_iter().chain(end(&body)));
        body.extend(block(*kind, data));
    }
    [MAGIC, &[0, 0, 0, version], &end(&body), &body, &block(INDEX, &index)].concat()
}

/// Builds a file whose table lists these chunks. Blocks 3 and 4 have one event each.
fn chunked(count: u64, chunks: &[u32], is_finished: bool) -> Vec<u8> {
    let mut table = count.to_be_bytes().to_vec();
    for (first, number) in (0_u64..).zip(chunks) {
        table.extend(first.to_be_bytes().into_iter().chain(number.to_be_bytes()));
    }
    let (invoke, ok) = ([OP, INVOKE].concat(), [OP, OK].concat());
    let mut blocks =
        [(1, SINGLE, TEST), (3, STREAM, &invoke), (4, STREAM, &ok), (2, CHUNKS, &table)];
    blocks.rotate_left(is_finished.into());
    file(1, &blocks)
}

fn load(bytes: &[u8]) -> Result<ParsedHistory, ReadError> {
    format::read(bytes, "h", Format::JepsenStore, Options::default())
}

fn decode(rest: &[u8]) -> Decoded<Vec<Value>> {
    Decoder::new(Cursor { rest, at: 0 }).values()
}

#[test]
fn both_versions_are_read_and_crashes_are_noted() {
    let list = [b"\xe6", OP, INVOKE, b"\xa0", OK].concat();
    for (bytes, is_noted) in [
        (file(0, &[(1, SINGLE, TEST), (2, SINGLE, &list)]), false),
        (chunked(2, &[3, 4], true), false),
        (chunked(2, &[3, 4], false), true),
    ] {
        assert_eq!(Format::detect("stdin", &bytes), Some(Format::JepsenStore));
        let ParsedHistory { history, notes } = load(&bytes).unwrap();
        let op = history.ops().next().unwrap();
        assert_eq!((op.key(), op.output()), (Some(&Value::Int(7)), Some(&Value::Int(8))));
        assert_eq!(notes.contains(&UNFINISHED.to_owned()), is_noted);
    }
}

#[test]
fn damaged_files_are_rejected() {
    let good = chunked(2, &[3, 4], true);
    for at in 0..good.len() {
        load(&good[..at]).unwrap_err();
        let mut bytes = good.clone();
        bytes[at] ^= 0x82;
        load(&bytes).unwrap_err();
    }
    for (bytes, problem) in [
        (chunked(2, &[3], true), "expected 2 events, found 1"),
        (chunked(2, &[3, 9], true), "no block 9"),
        (chunked(9, &[3; 9], true), "blocks overlap"),
        (chunked(1, &[2], true), "expected a block of events"),
        (file(1, &[(1, SINGLE, TEST), (2, SINGLE, b"\xf7")]), "before it saved a history"),
    ] {
        let error = load(&bytes).unwrap_err().to_string();
        assert!(error.contains(problem), "{error}");
    }
}

#[test]
fn values_are_those_of_edn() {
    for (bytes, edn) in [
        (&b"\xff\x4f\x00\x69\x00\x00\x77\0\0\0\0"[..], "[-1 -256 65536 4294967296]"),
        (b"\xf9\x3d\xcc\xcc\xcd\xfc\xf9\xff\x80\0\0", "[0.1 1.0 ##-Inf]"),
        (b"\xc6\xd9\x09\xff\0\0\0\0\0\0\0\0\xc7\xd1\x0f\x01", "[-18446744073709551616N 1.5M]"),
        (b"\xef\xdfratio\x02\xc6\xd1\xfe\xc6\xd1\x03", "[-2/3]"),
        (b"\xcd\xca\xcd\xdba\xcd\xdbb\x80\xc9\xf7\x82", "[:a/b :a/b b]"),
        (b"\xcd\xe6\xca\xf7\xcd\xdba\xe5\x01\x80\x81", "[[:a [1]] [:a [1]] \"a\"]"),
        (b"\xe2\x03\xed\xa0\xbd\xdd\xed\xb8\x80", "[\"\u{1f600}\"]"),
        (b"\xef\xe3\x13persistent-hash-set\x01\xf7\xa0\xe5\x01", "[#{} #{1}]"),
        (b"\xef\xe0record\x02\xc9\xf7\xdda.B\xc0\xed\x01\xf5\xfd", "[#a.B{1 true}]"),
        (b"\xef\xe3\x09throwable\x01\xc0\xe4\xef\xdbx\x02\x01\x02", "[#error {} #x [1 2]]"),
    ] {
        assert_eq!(Some(Value::list(decode(bytes).unwrap())), Scanner::new(edn).next().unwrap());
    }
}

#[test]
fn values_cannot_exhaust_memory_or_stack() {
    let repeated = [&b"\xcd\xe3\x54\x00"[..], &[b'a'; 1024], &[0x80; 1024]].concat();
    let doubled: Vec<u8> = (0x80..0x90).flat_map(|slot| [0xcd, 0xe6, slot, slot]).collect();
    for (bytes, problem) in [
        (&[0xe5; 1000][..], "too deeply"),
        (&[0xc0; 1000], "too deeply"),
        (b"\xec\x7f\0\0\0\0\0\0", "too early"),
        (b"\xcd\x80", "cached name"),
        (&[b"\xcd\xe4", &doubled[..]].concat(), "cached name"),
        (&repeated, "too much text"),
    ] {
        let error = decode(bytes).unwrap_err().to_string();
        assert!(error.contains(problem), "{error}");
    }
}
