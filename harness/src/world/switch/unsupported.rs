//! Replaces the switch on systems without network namespaces, where it cannot exist.

use crate::world::network::Links;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Instant;

/// A type without values, because no switch can be created.
#[derive(Debug)]
pub enum Switch {}

impl Switch {
    /// Always fails.
    pub fn start(_: &[NodeId], _: Seed, _: Instant) -> anyhow::Result<Switch> {
        anyhow::bail!("network namespaces exist only on Linux")
    }

    /// Is never called, because there is no value.
    pub fn links(&self) -> &Arc<Links> {
        match *self {}
    }

    /// Is never called, because there is no value.
    pub fn ip(&self, _: NodeId) -> Ipv4Addr {
        match *self {}
    }

    /// Is never called, because there is no value.
    pub fn on<T>(&self, _: NodeId, _: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        match *self {}
    }
}

/// Replaces the network namespace of a run.
pub mod namespace {
    use std::process::ExitCode;

    /// Always fails.
    pub fn enter() -> Result<(), &'static str> {
        Err("network namespaces exist only on Linux")
    }

    pub use enter as test;

    /// Does nothing, because [`enter`] fails anyway.
    pub fn disable(_: &str) {}

    /// Returns `false`.
    pub fn is_entered() -> bool {
        false
    }

    /// Always fails.
    pub fn main() -> anyhow::Result<ExitCode> {
        enter().map_err(anyhow::Error::msg).map(|()| ExitCode::SUCCESS)
    }
}
