//! A network namespace, and the thread that lives in it.

use super::loopback;
use nix::sched::{CloneFlags, unshare};
use quorate_targets::node::NodeId;
use std::io;
use std::net::Ipv4Addr;
use std::sync::mpsc::{self, Sender};
use tun_rs::{DeviceBuilder, SyncDevice};

/// The maximum size of packets, as in Ethernet.
const MTU: u16 = 1500;
/// The length of the network prefix in addresses.
const PREFIX: u8 = 24;

type Job = Box<dyn FnOnce() + Send>;

/// Runs functions in the namespace. Dropping it ends the thread, and with it the processes that
/// it started and that die with their parent.
#[derive(Debug)]
pub(super) struct Host {
    jobs: Sender<Job>,
}

impl Host {
    /// Creates a namespace with this address. Also returns our end of its device.
    pub(super) fn new(node: NodeId, ip: Ipv4Addr) -> io::Result<(Host, SyncDevice)> {
        let (jobs, queue) = mpsc::channel::<Job>();
        let thread = std::thread::Builder::new().name(format!("host-{node}"));
        thread.spawn(move || queue.into_iter().for_each(|job| job()))?;
        let host = Host { jobs };
        let device = host.run(move || {
            unshare(CloneFlags::CLONE_NEWNET)?;
            loopback::set_up()?;
            device(ip)
        })?;
        Ok((host, device))
    }

    /// Runs a function in the namespace and returns its result.
    pub(super) fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (done, result) = mpsc::sync_channel(1);
        let job = Box::new(move || {
            // Cannot fail: the result is received below.
            let _ = done.send(job());
        });
        self.jobs.send(job).map_err(|_| io::Error::other("its thread has ended"))?;
        result.recv().map_err(io::Error::other)?
    }
}

/// Creates a TUN device in the namespace of the current thread, with an address and a route to
/// the other nodes.
pub(super) fn device(ip: Ipv4Addr) -> io::Result<SyncDevice> {
    let device = DeviceBuilder::new().ipv4(ip, PREFIX, None).mtu(MTU).build_sync()?;
    device.set_nonblocking(true)?;
    Ok(device)
}
