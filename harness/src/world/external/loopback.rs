//! Loopback addresses for the nodes of a run: each run has its own block 127.x.y.0, so that all
//! nodes can use their standard ports and simultaneous runs do not disturb each other.
//!
//! Only Linux has all these addresses. Other systems have 127.0.0.1, which is enough for one node,
//! and those that the user adds. So there is only one block, for one run at a time.

use rand::RngExt;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};

/// The last byte and the port of an address in the block on which the run listens. A run that
/// finds the port taken chooses another block. No database uses this port.
const GUARD: (u8, u16) = (1, 61_254);
/// The maximum number of attempts. There are about 65,000 blocks, so a free one is found quickly.
const TRIES: u32 = 100;

/// A block of addresses, reserved until this is dropped.
#[derive(Debug)]
pub(super) struct Block {
    x: u8,
    y: u8,
    _guard: TcpListener,
}

impl Block {
    /// Reserves a free block.
    pub(super) fn take() -> io::Result<Block> {
        let attempt = || {
            // Leaves out 127.0 and 127.255, which people use by hand.
            let random = (rand::rng().random_range(1..255), rand::rng().random_range(0..=255));
            let (x, y) = if cfg!(target_os = "linux") { random } else { (0, 0) };
            let guard = SocketAddr::from((Ipv4Addr::new(127, x, y, GUARD.0), GUARD.1));
            TcpListener::bind(guard).map(|guard| Block { x, y, _guard: guard })
        };
        (1..TRIES).find_map(|_| attempt().ok()).map_or_else(attempt, Ok)
    }

    /// Returns the address of a node.
    pub(super) fn ip(&self, number: u16) -> Ipv4Addr {
        Ipv4Addr::new(127, self.x, self.y, number as u8)
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn simultaneous_runs_have_different_addresses() {
        let blocks = [Block::take().unwrap(), Block::take().unwrap()];
        assert_ne!(blocks[0].ip(1), blocks[1].ip(1));
        assert!(blocks[0].ip(3).is_loopback());
    }
}
