//! Checks, before any database starts, that links can be cut in one direction and healed, by
//! sending real packets over all of them.

use super::{CLIENTS, Switch, address};
use crate::plan::nemesis::Grudge;
use crate::world::network::LinkId;
use anyhow::{Context, Result, ensure};
use quorate_targets::node::NodeId;
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::UdpSocket;
use std::time::Duration;

/// The time limit for a packet, which takes microseconds on an idle machine.
const ARRIVES_WITHIN: Duration = Duration::from_secs(5);
/// The port for the test packets.
const PORT: u16 = 9;

/// Cuts every link once, first all in one direction and then all in the other.
pub(super) fn check(switch: &Switch) -> Result<()> {
    let nodes: BTreeSet<NodeId> = switch.links().ids().map(|(from, _)| from).collect();
    let clients = UdpSocket::bind((CLIENTS, PORT))?;
    clients.set_read_timeout(Some(ARRIVES_WITHIN))?;
    let mut sockets = Vec::new();
    for node in &nodes {
        let ip = address(*node);
        sockets.push((*node, switch.on(*node, move || UdpSocket::bind((ip, PORT)))?));
    }
    let cut = |hides: fn(&NodeId, &NodeId) -> bool| -> Grudge {
        let unheard = |to: &NodeId| nodes.iter().filter(|from| hides(from, to)).copied().collect();
        nodes.iter().map(|to| (*to, unheard(to))).collect()
    };
    let rounds = [cut(|from, to| from < to), cut(|from, to| from > to), Grudge::new()];
    for (round, grudge) in rounds.iter().enumerate() {
        switch.links().partition(grudge);
        let arrived = send_all(&sockets, &clients, round as u8)?;
        switch.links().ids().try_for_each(|link| check_link(link, grudge, &arrived))?;
    }
    Ok(())
}

/// Checks that a link delivered its packet if and only if it was open.
fn check_link((from, to): LinkId, grudge: &Grudge, arrived: &BTreeSet<LinkId>) -> Result<()> {
    let is_cut = grudge.get(&to).is_some_and(|unheard| unheard.contains(&from));
    let (state, packet) = if is_cut { ("cut", "got through") } else { ("open", "did not arrive") };
    ensure!(
        arrived.contains(&(from, to)) != is_cut,
        "the test network does not work: the link from {from} to {to} was {state}, but a packet {packet}",
    );
    Ok(())
}

/// Sends a packet over each link. Returns the links over which one arrived.
fn send_all(
    sockets: &[(NodeId, UdpSocket)],
    clients: &UdpSocket,
    round: u8,
) -> Result<BTreeSet<LinkId>> {
    for (from, socket) in sockets {
        for (to, _) in sockets.iter().filter(|(to, _)| to != from) {
            socket.send_to(&[round, from.0 as u8], (address(*to), PORT))?;
        }
        // Packets of a node do not overtake each other. When this one has arrived, the previous
        // ones were forwarded or dropped.
        socket.send_to(&[round, from.0 as u8], (CLIENTS, PORT))?;
    }
    for _ in sockets {
        // Any signal interrupts a call that has a timeout.
        while let Err(error) = clients.recv(&mut [0; 2]) {
            if error.kind() != ErrorKind::Interrupted {
                return Err(error).context("no packet gets through to the clients");
            }
        }
    }
    let mut arrived = BTreeSet::new();
    for (to, socket) in sockets {
        socket.set_nonblocking(true)?;
        let mut probe = [0; 2];
        loop {
            match socket.recv(&mut probe) {
                Ok(_) if probe[0] == round => {
                    arrived.insert((NodeId(probe[1].into()), *to));
                }
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) => return Err(error.into()),
            }
        }
    }
    Ok(arrived)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_with_the_wrong_state_is_named_in_the_error() {
        let (n1, n2) = (NodeId(1), NodeId(2));
        let deaf = Grudge::from([(n2, vec![n1])]);
        let error = |link, grudge: &Grudge, arrived: &[LinkId]| {
            check_link(link, grudge, &arrived.iter().copied().collect())
                .map_err(|why| why.to_string())
        };
        assert_eq!(error((n1, n2), &deaf, &[(n2, n1)]), Ok(()));
        assert_eq!(error((n2, n1), &deaf, &[(n2, n1)]), Ok(()));
        let leaks = error((n1, n2), &deaf, &[(n1, n2)]).unwrap_err();
        assert!(leaks.ends_with("from n1 to n2 was cut, but a packet got through"), "{leaks}");
        let deaf_for_good = error((n1, n2), &Grudge::new(), &[]).unwrap_err();
        assert!(deaf_for_good.ends_with("was open, but a packet did not arrive"));
    }
}
