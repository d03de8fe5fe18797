//! Makes loopback addresses reachable on other hosts.
//!
//! Nodes have addresses such as 127.1.0.2. So a target file works the same with and without
//! namespaces, and servers that require a password or TLS from all but local clients require
//! none. Normally the loopback device owns all of 127.0.0.0/8. Here it only keeps 127.0.0.1, and
//! the other addresses may belong to other hosts.
//!
//! The requests are those of `ip link set lo up` and `ip address`; `rtnetlink(7)` describes their
//! format.

use nix::libc;
use nix::sys::socket::{
    AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType, recv, sendto, socket,
};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd;

/// The index of the loopback device, which is the first device of every namespace.
const DEVICE: i32 = 1;

/// Enables the loopback device in the namespace of the current thread, with 127.0.0.1 as its only
/// address.
pub(super) fn set_up() -> io::Result<()> {
    request(libc::RTM_NEWLINK, &up())?;
    request(libc::RTM_NEWADDR, &localhost(32))?;
    request(libc::RTM_DELADDR, &localhost(8))?;
    // After a long partition, TCP would stay silent as long again, as if the node were down.
    // Linux has this limit since 6.15. With more retries, connections last as long as without it.
    let _ = std::fs::write("/proc/sys/net/ipv4/tcp_rto_max_ms", "10000")
        .and_then(|()| std::fs::write("/proc/sys/net/ipv4/tcp_retries2", "100"));
    // Otherwise the kernel drops packets from such addresses that arrive over a network.
    std::fs::write("/proc/sys/net/ipv4/conf/all/route_localnet", "1")
}

/// Returns the request that sets the device's flag `IFF_UP`.
fn up() -> Vec<u8> {
    let (flags, change) = (libc::IFF_UP.to_ne_bytes(), libc::IFF_UP.to_ne_bytes());
    [[0; 4], DEVICE.to_ne_bytes(), flags, change].concat()
}

/// Returns the request for the address 127.0.0.1 with this prefix length.
fn localhost(prefix: u8) -> Vec<u8> {
    const LENGTH: u16 = 8;
    let mut message = vec![libc::AF_INET as u8, prefix, 0, libc::RT_SCOPE_HOST];
    message.extend(DEVICE.to_ne_bytes());
    message.extend([LENGTH.to_ne_bytes(), libc::IFA_LOCAL.to_ne_bytes()].concat());
    message.extend(Ipv4Addr::LOCALHOST.octets());
    message
}

/// Sends a request to the kernel and waits for its answer.
fn request(kind: u16, body: &[u8]) -> io::Result<()> {
    const REQUEST_AND_ACKNOWLEDGE: u16 = 1 | 4;
    const HEAD: usize = 16;
    let mut message = ((HEAD + body.len()) as u32).to_ne_bytes().to_vec();
    message.extend(kind.to_ne_bytes());
    message.extend(REQUEST_AND_ACKNOWLEDGE.to_ne_bytes());
    message.extend([0; 8]); // sequence number and sender
    message.extend(body);

    let (raw, protocol) = (SockType::Raw, SockProtocol::NetlinkRoute);
    let kernel = socket(AddressFamily::Netlink, raw, SockFlag::SOCK_CLOEXEC, protocol)?;
    sendto(kernel.as_raw_fd(), &message, &NetlinkAddr::new(0, 0), MsgFlags::empty())?;
    let mut answer = [0; 256];
    recv(kernel.as_raw_fd(), &mut answer, MsgFlags::empty())?;
    // An error number of 0 means success.
    match i32::from_ne_bytes([answer[16], answer[17], answer[18], answer[19]]) {
        0 => Ok(()),
        error => Err(io::Error::from_raw_os_error(-error)),
    }
}
