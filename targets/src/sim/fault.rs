//! Simulated faults as data, including the actions that heal them.

use super::disk::DiskBehaviour;
use super::network::{Gate, Link};
use crate::clock_fault::ClockFault;
use crate::node::NodeId;

/// A fault or its repair. Each takes effect immediately, in virtual time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Cuts, holds or opens the link from one node to another. The opposite direction is a link
    /// of its own.
    Gate {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The new state of the link.
        gate: Gate,
    },
    /// Opens all links.
    OpenAll,
    /// Changes the behaviour of a link.
    Link {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The new behaviour.
        link: Link,
    },
    /// Kills the process (SIGKILL). Its writes are in the operating system's cache and reach the
    /// disk, so they also survive a later power failure.
    Kill {
        /// The node.
        node: NodeId,
    },
    /// Cuts the power: unsynced writes are lost according to the disk's behaviour.
    PowerOff {
        /// The node.
        node: NodeId,
    },
    /// Starts a node that is down, from the records on its disk.
    Start {
        /// The node.
        node: NodeId,
    },
    /// Pauses the process (SIGSTOP): inputs are queued, and timers fire late.
    Pause {
        /// The node.
        node: NodeId,
    },
    /// Resumes the process (SIGCONT).
    Resume {
        /// The node.
        node: NodeId,
    },
    /// Changes the error of a clock. Drift also affects timers.
    Clock {
        /// The node.
        node: NodeId,
        /// The fault.
        fault: ClockFault,
    },
    /// Changes the behaviour of a disk: slow, stuck, full, failing, or healthy again.
    Disk {
        /// The node.
        node: NodeId,
        /// The new behaviour.
        disk: DiskBehaviour,
    },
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
