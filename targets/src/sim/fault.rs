//! Simulated faults as data, including the actions that heal them.

use super::disk::DiskBehaviour;
use super::network::{Gate, Link};
use crate::clock_fault::ClockFault;
use crate::node::NodeId;

/// A fault or its repair. Each takes effect immediately, in virtual time.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the description of each fault covers its fields")]
pub enum Fault {
    /// Cuts, holds or opens the link from one node to another. The opposite direction is a link
    /// of its own.
    Gate { from: NodeId, to: NodeId, gate: Gate },
    /// Opens all links.
    OpenAll,
    /// Changes the behaviour of a link.
    Link { from: NodeId, to: NodeId, link: Link },
    /// Kills the process (SIGKILL). Its writes are in the operating system's cache and reach the
    /// disk, so they also survive a later power failure.
    Kill { node: NodeId },
    /// Cuts the power: unsynced writes are lost according to the disk's behaviour.
    PowerOff { node: NodeId },
    /// Starts a node that is down, from the records on its disk.
    Start { node: NodeId },
    /// Pauses the process (SIGSTOP): inputs are queued, and timers fire late.
    Pause { node: NodeId },
    /// Resumes the process (SIGCONT).
    Resume { node: NodeId },
    /// Changes the error of a clock. Drift also affects timers.
    Clock { node: NodeId, fault: ClockFault },
    /// Changes the behaviour of a disk: slow, stuck, full, failing, or healthy again.
    Disk { node: NodeId, disk: DiskBehaviour },
}

/// Whether a fault was applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Injected {
    /// The fault was applied.
    Installed,
    /// The fault was not applicable, for this reason.
    Skipped(&'static str),
}

impl Fault {
    /// Returns the affected node; `None` for faults of the network.
    #[must_use]
    pub fn node(&self) -> Option<NodeId> {
        match self {
            Fault::Gate { .. } | Fault::OpenAll | Fault::Link { .. } => None,
            Fault::Kill { node }
            | Fault::PowerOff { node }
            | Fault::Start { node }
            | Fault::Pause { node }
            | Fault::Resume { node }
            | Fault::Clock { node, .. }
            | Fault::Disk { node, .. } => Some(*node),
        }
    }
}
