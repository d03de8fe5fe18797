//! What the placeholders for addresses mean if the nodes run elsewhere.
//!
//! In a command that runs on this machine, an address with a port, such as `{ip}:4000`, is the
//! local end of a tunnel to that port. Everywhere else it is the address of the node in its own
//! network.

use super::file::TargetFile;
use super::template::{Place, Scope};
use crate::world::remote::Fleet;
use quorate_targets::node::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// Returns a text that replaces the address of a node until it is known whether a port follows. No
/// command can contain it.
fn mark(number: u16) -> String {
    format!("\u{1}{number}\0")
}

/// Returns the ports that the commands on this machine name with the address of a node.
pub(super) fn ports(
    file: &TargetFile,
    options: &BTreeMap<String, String>,
    members: &[NodeId],
) -> BTreeSet<u16> {
    let place = |node: &NodeId| Place { number: node.0, ip: mark(node.0), data: String::new() };
    let places: Vec<Place> = members.iter().map(place).collect();
    let mut ports = BTreeSet::new();
    for (at, node) in members.iter().enumerate() {
        let mut commands = file.commands(node.0).client.unwrap_or_default();
        if file.site.as_ref().is_some_and(crate::plan::remote::Site::has_containers) {
            commands = format!("{commands}\n{}", file.node_commands(node.0));
        }
        let commands = Scope { places: &places, at, options }.render(&commands).unwrap_or_default();
        let digits =
            |rest: &str| rest.split(|c: char| !c.is_ascii_digit()).next()?.parse::<u16>().ok();
        ports.extend(commands.split("\0:").skip(1).filter_map(digits));
    }
    ports
}

/// Returns the places of the nodes in their own network.
pub(super) fn places(fleet: &Fleet, members: &[NodeId]) -> Vec<Place> {
    let place = |node: &NodeId| {
        let (ip, data) = fleet.place(*node);
        Place { number: node.0, ip, data }
    };
    members.iter().map(place).collect()
}

/// Returns the command that `fill` makes from places, for this machine.
pub(super) fn through_tunnels(
    fleet: &Fleet,
    members: &[NodeId],
    fill: impl FnOnce(&[Place]) -> String,
) -> String {
    let places = places(fleet, members);
    let marked = |place: &Place| Place { ip: mark(place.number), ..place.clone() };
    let mut command = fill(&places.iter().map(marked).collect::<Vec<_>>());
    for Place { number, ip, .. } in places {
        // Port 4000 comes before port 400, which it contains.
        for (port, tunnel) in fleet.tunnels(NodeId(number)).iter().rev() {
            command = command.replace(&format!("{}:{port}", mark(number)), &tunnel.to_string());
        }
        command = command.replace(&mark(number), &ip);
    }
    command
}
