//! Session tokens: the versions that a client has seen, stored by the client.
//!
//! For each key, a token contains the minimum version that the session has written or read. A
//! read waits for a replica with that version: *read your writes* and *monotonic reads* (Terry et
//! al., *Session Guarantees for Weakly Consistent Replicated Data*, 1994). A write gets a
//! timestamp above all versions in the token, and its value carries the token along. A client
//! that reads the value merges this token into its own, so it will not read anything older than
//! the writer had seen. That gives *monotonic writes* and *writes follow reads* across all keys
//! (as with the explicit dependencies of COPS, Lloyd et al. 2011).
//!
//! Tokens apply only to registers. Operations on sets and counters ignore them. A token must not
//! be older than the grace period: once a deleted key is purged, no replica has the version that
//! the token asks for, and reads with it fail until the key is written again. That also applies to
//! a new token that has inherited the version from a value.

use super::clock::{Stamp, Vector};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A version of a register.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Version {
    /// This timestamp or a later one.
    Lww(Stamp),
    /// Everything that this vector has seen.
    Vector(Vector),
}

/// The versions that a session has seen, by key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Token(BTreeMap<String, Version>);

impl Token {
    /// Parses a client's token; an empty text is an empty token.
    pub fn parse(text: &str) -> Result<Token, String> {
        if text.is_empty() {
            return Ok(Token::default());
        }
        serde_json::from_str(text).map_err(|_| "invalid token".to_owned())
    }

    /// Returns the text for the client.
    pub fn text(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Checks whether the session has seen nothing.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the version seen of a key.
    pub fn get(&self, key: &str) -> Option<&Version> {
        self.0.get(key)
    }

    /// Adds a version that the session has seen.
    pub fn record(&mut self, key: &str, version: Version) {
        match (self.0.get_mut(key), version) {
            (Some(Version::Lww(known)), Version::Lww(new)) => *known = new.max(*known),
            (Some(Version::Vector(known)), Version::Vector(new)) => known.join(&new),
            (_, version) => _ = self.0.insert(key.to_owned(), version),
        }
    }

    /// Adds everything that another session has seen.
    pub fn join(&mut self, other: &Token) {
        for (key, version) in &other.0 {
            self.record(key, version.clone());
        }
    }

    /// Returns the latest timestamp in the token.
    pub fn latest(&self) -> u64 {
        let stamp = |version: &Version| match version {
            Version::Lww(stamp) => stamp.time,
            Version::Vector(_) => 0,
        };
        self.0.values().map(stamp).max().unwrap_or(0)
    }
}
