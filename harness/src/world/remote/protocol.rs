//! The messages between the harness and an agent, one JSON line each.
//!
//! The agent first prints its [`Facts`]. After that, each line is a pair: the number of a call, and
//! a [`Request`] or a [`Reply`]. Calls run at the same time. Each has any number of outputs, and
//! ends with `done` or `failed`. An empty line means that its sender is still there.

use crate::plan::nemesis::Packet;
use base64::prelude::{BASE64_STANDARD, Engine};
use quorate_targets::clock_fault::ClockFault;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

/// The maximum pause between two lines, in each direction.
pub(super) const HEARTBEAT: Duration = Duration::from_secs(2);
/// The maximum number of bytes in one message.
pub(super) const CHUNK: usize = 64 << 10;

/// What an agent writes to stderr if its last command fails. The calls have ended by then.
pub(super) const CLEANUP_FAILED: &str = "`cleanup` failed";

/// What an agent knows about its machine.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Facts {
    /// The addresses of the node. The first is `{ip}`.
    pub addresses: Vec<Ipv4Addr>,
    /// The address that the SSH connection comes from.
    pub ssh_client: Option<Ipv4Addr>,
    /// The UDP port of [`Request::Probe`].
    pub probe_port: u16,
    /// Identifies the running kernel, and so the clock.
    pub kernel: String,
    /// The data folder of the node.
    pub data: String,
}

/// What the harness asks of an agent.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Request {
    /// Appends to a file, relative to the agent's folder.
    Append { path: String, mode: u32, bytes: Bytes },
    /// Runs a command under a supervisor with these flags. The result is its exit code.
    Run { script: String, flags: Vec<String>, unprivileged: bool },
    /// Sends a signal to all processes of a command, by the number of its call.
    Signal { call: u64, signal: i32 },
    /// Sets the command that runs when the agent exits.
    AtExit { script: String, unprivileged: bool },
    /// Connects to a port of the node. The first output is empty, and so is the last.
    Connect { port: u16 },
    /// Sends bytes over the connection of this call; none for the end.
    Input(Bytes),
    /// Ends this call, with its processes or its connection.
    Cancel,
    /// Sets the faults on the packets to these addresses, and ends all others. The result is the
    /// number of packets that faults have affected since the last such request.
    Links(Vec<(Ipv4Addr, LinkFault)>),
    /// Sends datagrams to these agents until the call is cancelled, and reports those it receives.
    Probe { round: u64, node: u16, peers: Vec<SocketAddrV4> },
    /// Applies a fault to the clock of the machine.
    Clock(ClockFault),
    /// Syncs the disk of the node.
    Sync,
    /// Discards the data that the node has not synced.
    LoseUnsynced,
}

/// A fault on the packets to one address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum LinkFault {
    /// No packet arrives.
    Cut,
    /// Packets are delayed, lost and so on, drawn from this seed.
    Disturbed(Packet, u64),
}

/// What an agent reports about a call.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Reply {
    /// Output of a command or a connection.
    Output(Bytes),
    /// Output of a command on stderr.
    ErrorOutput(Bytes),
    /// A datagram of this node has arrived. An agent reports its own node when it has sent its
    /// first datagrams.
    Heard(u16),
    /// The call has ended, with this result or 0.
    Done(u64),
    /// The call has failed.
    Failed(String),
}

/// Bytes, which are Base64 in JSON.
#[derive(Debug, Default)]
pub(super) struct Bytes(pub Vec<u8>);

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&BASE64_STANDARD.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Bytes, D::Error> {
        let decoded = BASE64_STANDARD.decode(String::deserialize(from)?);
        decoded.map(Bytes).map_err(serde::de::Error::custom)
    }
}

/// Returns a message as a line.
pub(super) fn line(message: &impl Serialize) -> Vec<u8> {
    // Cannot fail: no message has a map.
    let mut line = serde_json::to_vec(message).unwrap_or_default();
    line.push(b'\n');
    line
}

/// Passes what a pipe or a socket delivers to `send`, until its end or an error.
pub(super) async fn pump(mut from: impl tokio::io::AsyncRead + Unpin, mut send: impl FnMut(Bytes)) {
    let mut buffer = vec![0; CHUNK];
    while let Ok(length @ 1..) = tokio::io::AsyncReadExt::read(&mut from, &mut buffer).await {
        send(Bytes(buffer[..length].to_vec()));
    }
}

/// Returns the identity of the running kernel; an empty text on other systems than Linux.
pub(super) fn kernel() -> String {
    std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default()
}
