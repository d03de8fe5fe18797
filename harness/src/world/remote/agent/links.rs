//! Faults on the packets that leave a machine for other nodes.
//!
//! While a link is faulty, a point-to-point TUN device takes over the route to its peer. The agent
//! reads the packets there. It drops them, or passes them through the same [`DelayLine`] as in a
//! local run, and sends them on with a raw socket that is bound to the original interface. Healthy
//! links are not touched.
//!
//! The kernel removes such a device and its route when the agent ends, however it ends. Tables of
//! `nft` can do that too, but they cannot delay packets; `tc netem` can, but its rules stay, and
//! many kernels lack it. Both would also have to be installed on every machine and in every image.

use crate::world::network::delay_line::DelayLine;
use crate::world::remote::protocol::LinkFault;
use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use nix::sys::socket::{self, AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType};
use nix::sys::socket::{SockaddrIn, sockopt};
use quorate_checkers::history::Nanos;
use quorate_targets::seed::Seed;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::rc::Rc;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::sync::{Mutex, watch};
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{Instant, interval, sleep_until};
use tun_rs::{AsyncDevice, DeviceBuilder};

/// The beginning of the names of our devices.
const DEVICE: &str = "quorate";
/// The maximum size of packets. Overlay networks allow less than Ethernet, but at least this.
const MTU: u16 = 1280;
/// The capacity of a link in bytes: about a thousand full packets, as with `netem`.
const BYTES_MAX: usize = 1_500_000;
/// The pause between two datagrams of a probe.
const PROBE_INTERVAL: Duration = Duration::from_millis(10);

/// The current fault of a link, and the task that applies it.
type FaultyLink = (watch::Sender<LinkFault>, JoinHandle<()>);

/// The links from this machine to the other nodes.
pub(super) struct Links {
    faulty: Mutex<BTreeMap<Ipv4Addr, FaultyLink>>,
    /// The number of packets that faults have affected, without those of probes.
    affected: Rc<Cell<u64>>,
    probes: UdpSocket,
    /// Keeps other agents out of this network namespace.
    _lock: UnixListener,
}

impl Links {
    pub(super) fn new() -> Result<Links> {
        let lock = UnixListener::bind_addr(&SocketAddr::from_abstract_name("quorate-agent")?);
        let lock = lock.context("another run of Quorate, or another node of this run, is here")?;
        let probes = std::net::UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
        probes.set_nonblocking(true)?;
        let probes = UdpSocket::from_std(probes)?;
        Ok(Links { faulty: Mutex::default(), affected: Rc::default(), probes, _lock: lock })
    }

    pub(super) fn probe_port(&self) -> u16 {
        self.probes.local_addr().map_or(0, |address| address.port())
    }

    /// Applies exactly these faults. Returns the number of affected packets since the last call.
    pub(super) async fn set(&self, faults: &[(Ipv4Addr, LinkFault)]) -> Result<u64> {
        let mut faulty = self.faulty.lock().await;
        let healed = faulty.extract_if(.., |peer, _| faults.iter().all(|(to, _)| to != peer));
        for (_, (fault, task)) in healed.collect::<Vec<_>>() {
            drop(fault);
            task.await?;
        }
        for (peer, fault) in faults {
            if let Some((current, _)) = faulty.get(peer) {
                current.send_replace(*fault);
                continue;
            }
            let diversion = Diversion::new(*peer, self.probe_port(), Rc::clone(&self.affected))?;
            let (current, updates) = watch::channel(*fault);
            faulty.insert(*peer, (current, spawn_local(diversion.run(updates))));
        }
        Ok(self.affected.take())
    }

    /// Sends datagrams to `peers` for ever. Reports `node` after the first, and each other node
    /// whose datagram of this round arrives.
    pub(super) async fn probe(
        &self,
        round: u64,
        node: u16,
        peers: &[SocketAddrV4],
        report: impl Fn(u16),
    ) -> Result<()> {
        let own = [&round.to_be_bytes()[..], &node.to_be_bytes()].concat();
        let (mut ticks, mut buffer, mut heard) =
            (interval(PROBE_INTERVAL), [0; 10], BTreeSet::new());
        loop {
            let sender = tokio::select! {
                _ = ticks.tick() => {
                    for peer in peers {
                        // A peer may have addresses in networks that this node is not in.
                        let _ = self.probes.send_to(&own, peer).await;
                    }
                    // On a slow machine, the next tick would be due already and delay the reading.
                    ticks.reset();
                    Some(node)
                }
                length = self.probes.recv(&mut buffer) => {
                    let is_current = length? == own.len() && buffer[..8] == own[..8];
                    is_current.then(|| u16::from_be_bytes([buffer[8], buffer[9]]))
                }
            };
            if let Some(sender) = sender.filter(|sender| heard.insert(*sender)) {
                report(sender);
            }
        }
    }
}

/// Returns the IPv4 addresses of this machine, with the names of their interfaces.
fn interfaces() -> Result<impl Iterator<Item = (Ipv4Addr, String)>> {
    let all = nix::ifaddrs::getifaddrs()?;
    let all = all.filter_map(|it| Some((it.address?.as_sockaddr_in()?.ip(), it.interface_name)));
    Ok(all.filter(|(ip, name)| !ip.is_loopback() && !name.starts_with(DEVICE)))
}

/// Returns the addresses of the node: the `wanted` one, or else all of this machine.
pub(super) fn addresses(wanted: Option<Ipv4Addr>) -> Result<Vec<Ipv4Addr>> {
    let all: Vec<Ipv4Addr> = interfaces()?.map(|(ip, _)| ip).collect();
    ensure!(!all.is_empty(), "the node has no IPv4 address");
    let Some(wanted) = wanted else { return Ok(all) };
    ensure!(all.contains(&wanted), "{wanted} is not among the addresses of the node: {all:?}");
    Ok(vec![wanted])
}

/// The way of the packets to one peer while their link is faulty.
struct Diversion {
    peer: Ipv4Addr,
    device: AsyncDevice,
    /// Sends whole packets on the original route.
    onward: OwnedFd,
    probe_port: u16,
    affected: Rc<Cell<u64>>,
}

impl Diversion {
    fn new(peer: Ipv4Addr, probe_port: u16, affected: Rc<Cell<u64>>) -> Result<Diversion> {
        const NEEDS: &str = "cannot take over a route, which needs /dev/net/tun, and root or sudo \
                             without a password";
        // Connecting sends nothing, but makes the kernel choose our address for this peer.
        let trial = std::net::UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
        trial.connect((peer, probe_port)).with_context(|| format!("no route to {peer}"))?;
        let source = trial.local_addr()?.ip();
        let (own, interface) =
            interfaces()?.find(|(ip, _)| *ip == source).context("no interface")?;
        let (family, flags) = (AddressFamily::Inet, SockFlag::SOCK_CLOEXEC);
        let onward =
            socket::socket(family, SockType::Raw, flags, SockProtocol::Raw).context(NEEDS)?;
        socket::setsockopt(&onward, sockopt::BindToDevice, &interface.into())?;
        let device = DeviceBuilder::new().name(format!("{DEVICE}{:08x}", peer.to_bits()));
        let device = device.ipv4(own, 32, Some(peer)).mtu(MTU).build_async().context(NEEDS)?;
        Ok(Diversion { peer, device, onward, probe_port, affected })
    }

    /// Applies the current fault to each packet, until the sender of `faults` is dropped.
    async fn run(self, mut faults: watch::Receiver<LinkFault>) {
        let (epoch, mut buffer) = (Instant::now(), vec![0; MTU.into()]);
        let now = || Nanos(epoch.elapsed().as_nanos() as u64);
        let mut line = None;
        loop {
            let due = line.as_ref().and_then(DelayLine::next_due);
            let due = due.map(|due| epoch + Duration::from_nanos(due.0));
            let length = tokio::select! {
                changed = faults.changed() => if changed.is_ok() { 0 } else { return },
                read = self.device.recv(&mut buffer) => if let Ok(n) = read { n } else { return },
                () = sleep_until(due.unwrap_or(epoch)), if due.is_some() => 0,
            };
            let packet = &buffer[..length];
            // The kernel also sends IPv6 packets of its own over a new device.
            let is_for_peer =
                packet.get(16..20) == Some(&self.peer.octets()) && packet[0] >> 4 == 4;
            let is_of_node = is_for_peer && !self.is_probe(packet);
            self.affected.set(self.affected.get() + u64::from(is_of_node));
            let LinkFault::Disturbed(fault, seed) = *faults.borrow() else {
                line = None;
                continue;
            };
            let new = || DelayLine::new(Seed(seed).stream("agent"), BYTES_MAX);
            let line = line.get_or_insert_with(new);
            if is_of_node {
                // The error says that the packet is lost, which needs no further step.
                let _ = line.admit(&Bytes::copy_from_slice(packet), now(), &fault);
            } else if is_for_peer {
                self.send(packet);
            }
            // The receiver would discard a corrupted packet. It is not sent, because the raw socket
            // would repair the checksum of a wrong address.
            let due = std::iter::from_fn(|| line.pop_due(now()));
            due.filter(|waiting| !waiting.corrupted).for_each(|waiting| self.send(&waiting.frame));
        }
    }

    /// Checks whether an IPv4 packet is a datagram of this agent.
    fn is_probe(&self, packet: &[u8]) -> bool {
        const UDP: u8 = 17;
        let header = usize::from(packet[0] & 0xf) * 4;
        packet[9] == UDP && packet.get(header..header + 2) == Some(&self.probe_port.to_be_bytes())
    }

    fn send(&self, packet: &[u8]) {
        let to = SockaddrIn::from(SocketAddrV4::new(self.peer, 0));
        // IP may lose packets. If it loses all, the harness notices that its probes do not arrive.
        let _ = socket::sendto(self.onward.as_raw_fd(), packet, &to, MsgFlags::MSG_DONTWAIT);
    }
}
