//! Forwards IP packets between the devices of the nodes, subject to the faults on their links.
//!
//! One thread serves all devices. Packets that no fault affects cost one read and one write, and
//! keep their order. A second thread would not make this cheaper, and packets could overtake each
//! other.

use crate::world::network::link_state::{LinkState, Passage};
use crate::world::network::{Fate, LinkId};
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::time::TimeSpec;
use quorate_targets::node::NodeId;
use std::collections::BTreeMap;
use std::io::PipeReader;
use std::os::fd::AsFd;
use tun_rs::SyncDevice;

/// The maximum size of an IP packet.
const PACKET_MAX: usize = 1 << 16;
/// How many packets of one device are forwarded before the others get their turn.
const BURST: usize = 64;

/// Forwards packets until the other end of `stop` is closed. `ports` are our ends of the devices,
/// by the last byte of their addresses. That of the clients has no `links`.
pub(super) fn run(
    ports: &BTreeMap<NodeId, SyncDevice>,
    mut links: BTreeMap<LinkId, LinkState>,
    stop: &PipeReader,
) {
    let files = ports.values().map(AsFd::as_fd).chain([stop.as_fd()]);
    let mut waits: Vec<PollFd<'_>> = files.map(|fd| PollFd::new(fd, PollFlags::POLLIN)).collect();
    let mut buffer = vec![0; PACKET_MAX];
    let send = |to: NodeId, packet: &[u8]| match ports.get(&to).map(|port| port.send(packet)) {
        Some(Ok(_)) => Fate::Forwarded,
        _ => Fate::Unreachable,
    };
    loop {
        let wait = links.values().filter_map(LinkState::wait).min();
        // Errors and interrupts need no handling: the flags below say which devices are ready.
        let _ = ppoll(&mut waits, wait.map(TimeSpec::from_duration), None);
        let is_ready = |wait: &PollFd<'_>| wait.any().unwrap_or(false);
        if waits.last().is_some_and(is_ready) {
            return;
        }
        for ((from, port), _) in ports.iter().zip(&waits).filter(|(_, wait)| is_ready(wait)) {
            for _ in 0..BURST {
                // The device has no more packets, or disappeared with its node.
                let Ok(length) = port.recv(&mut buffer) else { break };
                let packet = &buffer[..length];
                let Some(to) = receiver(packet) else { continue };
                let Some(link) = links.get_mut(&(*from, to)) else {
                    send(to, packet);
                    continue;
                };
                link.update_behaviour();
                if link.admit(packet) == Passage::Clear {
                    link.note(packet, send(to, packet));
                }
            }
        }
        for ((_, to), link) in links.iter_mut().filter(|(_, link)| !link.is_empty()) {
            link.update_behaviour();
            while let Some(waiting) = link.pop_due() {
                link.note_delivery(&waiting, send(*to, &waiting.frame));
            }
        }
    }
}

/// Returns the destination of an IPv4 packet, if it is in our network.
fn receiver(packet: &[u8]) -> Option<NodeId> {
    const VERSION_4: u8 = 4;
    let address = packet.get(16..20).filter(|_| packet[0] >> 4 == VERSION_4)?;
    (super::CLIENTS.octets()[..3] == address[..3]).then_some(NodeId(address[3].into()))
}
