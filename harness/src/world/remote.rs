//! Clusters that run elsewhere: on machines that SSH reaches, in the containers of a Compose file,
//! or in the pods of a `StatefulSet`. The user guide is `docs/clusters.md`.
//!
//! An [`agent`] runs beside each node. It is this binary, and speaks JSON lines (`protocol`) on
//! stdin and stdout, so any program that can start a process elsewhere is a way in: `ssh`,
//! `compose` and `kubernetes` contain the commands, and nothing else knows them. The [`Fleet`] of a
//! run has a `connection` to each agent. Clients stay in the harness, which times all operations
//! with one clock, and reach their nodes through a `tunnel` in the same connection.
//!
//! On other people's machines, a fault can silently do nothing. So `faults` checks each change of
//! the network with datagrams, and a run ends as "unknown" if it cannot prove a fault.

#[cfg_attr(not(target_os = "linux"), path = "remote/agent/unsupported.rs")]
pub mod agent;
mod commands;
mod compose;
mod connection;
mod faults;
mod files;
mod fleet;
mod kubernetes;
mod protocol;
mod ssh;
mod tunnel;

pub use faults::Faults;
pub use fleet::Fleet;

use crate::plan::remote::Site;

/// Returns the number of nodes at a site. Asks Kubernetes for that of a `StatefulSet`.
pub fn count_nodes(site: &Site) -> anyhow::Result<usize> {
    match site {
        Site::Ssh { hosts } => Ok(hosts.len()),
        Site::Compose { file, services } => compose::check(file, services).map(|()| services.len()),
        Site::Kubernetes { namespace, set } => kubernetes::spec(namespace, set, "replicas"),
    }
}
