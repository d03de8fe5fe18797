//! The binary format of a journal, as pure functions.
//!
//! A journal consists of a header (magic, format version, and a record with the target and the
//! node) and of records: length (4 bytes, big-endian), CRC-32 of length and payload (4 bytes,
//! big-endian), and payload (JSON).
//!
//! A crash may tear the last write, so damage at the end is cut off: nothing after the last `Sync`
//! was acknowledged to anyone. Damage before an intact record is not a torn write. Truncating there
//! would silently lose acknowledged data, so it is an error. A damaged length may point past the
//! end of the file and then looks like a torn write. So the scan searches for intact records at
//! every later offset, not only at the one that the length indicates. This takes linear time: four
//! bytes of JSON text, read as a length, always exceed the maximum.

use serde::{Deserialize, Serialize};
use std::ops::Range;

const MAGIC: &[u8; 8] = b"QUORATE\n";
const VERSION: u32 = 1;
/// The size of length and checksum.
const HEAD: usize = 8;

/// The maximum size of a payload.
pub(super) const RECORD_BYTES_MAX: usize = 64 << 20;

/// The node that a journal belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Owner {
    pub(super) target: String,
    pub(super) node: u16,
}

/// The result of scanning a journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Scan {
    /// The ranges of the payloads, without that of the header.
    pub(super) payloads: Vec<Range<usize>>,
    /// The number of intact bytes; the rest is a torn tail. 0 if even the header is torn.
    pub(super) intact: usize,
}

/// The reason why a journal cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Damage {
    /// It is not the journal of this node, or no journal at all, as described.
    Foreign(String),
    /// This record (from 0) at this offset is damaged, and intact ones follow.
    Middle { record: usize, offset: usize },
}

/// Returns the header of the journal of `owner`.
pub(super) fn header(owner: &Owner) -> Vec<u8> {
    let mut bytes = MAGIC.to_vec();
    bytes.extend(VERSION.to_be_bytes());
    put(&mut bytes, &serde_json::to_vec(owner).unwrap_or_default());
    bytes
}

/// Appends a record.
pub(super) fn put(bytes: &mut Vec<u8>, payload: &[u8]) {
    let length = (payload.len() as u32).to_be_bytes();
    bytes.extend(length);
    bytes.extend(checksum(length, payload).to_be_bytes());
    bytes.extend(payload);
}

/// Finds the records in the journal of `owner`, and the beginning of a torn tail.
pub(super) fn scan(bytes: &[u8], owner: &Owner) -> Result<Scan, Damage> {
    let header = header(owner);
    if bytes.len() < header.len() && header.starts_with(bytes) {
        return Ok(Scan { payloads: Vec::new(), intact: 0 });
    }
    if !bytes.starts_with(&header) {
        return Err(Damage::Foreign(foreign(bytes)));
    }
    let mut payloads = Vec::new();
    let mut intact = header.len();
    while let Some(payload) = record_at(bytes, intact) {
        intact = payload.end;
        payloads.push(payload);
    }
    if (intact + 1..bytes.len()).any(|offset| record_at(bytes, offset).is_some()) {
        return Err(Damage::Middle { record: payloads.len(), offset: intact });
    }
    Ok(Scan { payloads, intact })
}

/// Returns the range of the payload at `offset` if there is an intact record.
fn record_at(bytes: &[u8], offset: usize) -> Option<Range<usize>> {
    let (length, rest) = bytes.get(offset..)?.split_first_chunk::<4>()?;
    let (sum, rest) = rest.split_first_chunk::<4>()?;
    let size = u32::from_be_bytes(*length) as usize;
    if size == 0 || size > RECORD_BYTES_MAX {
        return None;
    }
    let payload = rest.get(..size)?;
    let start = offset + HEAD;
    (checksum(*length, payload) == u32::from_be_bytes(*sum)).then_some(start..start + size)
}

fn checksum(length: [u8; 4], payload: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&length);
    hasher.update(payload);
    hasher.finalize()
}

/// Describes a file with a wrong header.
fn foreign(bytes: &[u8]) -> String {
    let Some(rest) = bytes.strip_prefix(MAGIC) else {
        return "it does not begin with the header of a journal".into();
    };
    let version = rest.first_chunk().map(|v| u32::from_be_bytes(*v));
    if let Some(other) = version.filter(|version| *version != VERSION) {
        return format!("its format version is {other}, not {VERSION}");
    }
    let owner = record_at(bytes, MAGIC.len() + 4)
        .and_then(|payload| serde_json::from_slice::<Owner>(&bytes[payload]).ok());
    match owner {
        Some(Owner { target, node }) => format!("it belongs to node n{node} of target {target}"),
        None => "its header is damaged".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn owner() -> Owner {
        Owner { target: "raft-kv".into(), node: 3 }
    }

    fn journal(payloads: &[Vec<u8>]) -> Vec<u8> {
        let mut bytes = header(&owner());
        for payload in payloads {
            put(&mut bytes, payload);
        }
        bytes
    }

    fn read(bytes: &[u8]) -> Result<Vec<Vec<u8>>, Damage> {
        let scan = scan(bytes, &owner())?;
        Ok(scan.payloads.into_iter().map(|range| bytes[range].to_vec()).collect())
    }

    fn payloads() -> impl Strategy<Value = Vec<Vec<u8>>> {
        prop::collection::vec(prop::collection::vec(any::<u8>(), 1..40), 0..8)
    }

    proptest! {
        #[test]
        fn every_prefix_of_a_journal_contains_a_prefix_of_its_records(payloads in payloads()) {
            let bytes = journal(&payloads);
            for end in 0..=bytes.len() {
                let intact = read(&bytes[..end]).unwrap();
                prop_assert!(payloads.starts_with(&intact));
                let size = journal(&payloads[..intact.len()]).len();
                let more = payloads.get(intact.len()).map_or(usize::MAX, |p| size + HEAD + p.len());
                prop_assert!(end < more, "an intact record was cut at {end}");
            }
        }

        #[test]
        fn a_flipped_bit_is_an_error_or_removes_the_last_record(payloads in payloads()) {
            let bytes = journal(&payloads);
            for bit in 0..bytes.len() * 8 {
                let mut broken = bytes.clone();
                broken[bit / 8] ^= 1 << (bit % 8);
                match read(&broken) {
                    Err(Damage::Foreign(_)) => prop_assert!(bit / 8 < journal(&[]).len()),
                    Err(Damage::Middle { record, offset }) => {
                        prop_assert!(record + 1 < payloads.len());
                        prop_assert_eq!(offset, journal(&payloads[..record]).len());
                        prop_assert!(bit / 8 >= offset);
                    }
                    Ok(intact) => prop_assert_eq!(&intact[..], &payloads[..payloads.len() - 1]),
                }
            }
        }

        #[test]
        fn arbitrary_bytes_never_cause_a_panic(tail in prop::collection::vec(any::<u8>(), 0..200)) {
            let mut bytes = journal(&[b"{}".to_vec()]);
            let _ = scan(&tail, &owner());
            bytes.extend(tail);
            let _ = scan(&bytes, &owner());
        }
    }

    #[test]
    fn trailing_zeros_count_as_a_torn_write() {
        let mut bytes = journal(&[b"{}".to_vec()]);
        bytes.extend([0; 4096]);
        assert_eq!(read(&bytes), Ok(vec![b"{}".to_vec()]));
    }

    #[test]
    fn a_wrong_header_is_described() {
        let check = |bytes: &[u8], part: &str| {
            let Err(Damage::Foreign(why)) = scan(bytes, &owner()) else { panic!("accepted") };
            assert!(why.contains(part), "{why}");
        };
        check(b"{\"index\":0}\n", "does not begin");
        check(b"QUORATE\n\0\0\0\x09", "version is 9");
        check(&header(&Owner { target: "chat".into(), node: 2 }), "node n2 of target chat");
        let mut broken = header(&owner());
        broken[20] ^= 4;
        check(&broken, "header is damaged");
    }
}
