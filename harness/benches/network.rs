//! What the switch between network namespaces costs, beside the loopback device in the same run.
//!
//! `cargo bench -p quorate --bench network`. Needs what partitions of target files need.

#![expect(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a bench prints, and fails by panicking"
)]

use quorate::plan::nemesis::Grudge;
use quorate::world::switch::{Switch, namespace};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::time::{Duration, Instant};

const ROUND_TRIPS: usize = 20_000;
const BYTES: usize = 1 << 30;
const CHUNK: usize = 1 << 16;
const STARTS: usize = 20;

fn main() {
    if std::env::args().any(|argument| argument == "try-network") {
        assert_eq!(namespace::main().unwrap(), std::process::ExitCode::SUCCESS);
        return;
    }
    namespace::enter().unwrap();
    let nodes: Vec<NodeId> = (1..=5).map(NodeId).collect();
    let start = || Switch::start(&nodes, Seed(1), Instant::now()).unwrap();
    let up = median((0..STARTS).map(|_| timed(|| drop(start()))).collect());
    println!("5 nodes, up, tried out and down again   {up:?}");

    let switch = start();
    let others = nodes[1..].to_vec();
    let cut: Grudge = nodes[1..].iter().map(|node| (*node, vec![nodes[0]])).collect();
    let cut = Grudge::from([(nodes[0], others)]).into_iter().chain(cut).collect();
    let partition = || {
        timed(|| switch.links().partition(&cut))
            + timed(|| switch.links().partition(&Grudge::new()))
    };
    let partition = median((0..1_000).map(|_| partition()).collect()) / 2;
    println!("cutting one node off, or healing         {partition:?}");

    let (from, to) = (nodes[0], nodes[1]);
    let address = SocketAddr::from((switch.ip(to), 4_000));
    let listener = switch.on(to, move || TcpListener::bind(address)).unwrap();
    let through =
        measure(listener, || switch.on(from, move || TcpStream::connect(address)).unwrap());
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = listener.local_addr().unwrap();
    let beside = measure(listener, || TcpStream::connect(address).unwrap());
    println!("{:<40} {:>12} {:>12}", "", "switch", "loopback");
    println!("{:<40} {:>12?} {:>12?}", "round trip of one byte, median", through.0, beside.0);
    println!("{:<40} {:>7.1} Gb/s {:>7.1} Gb/s", "one TCP connection", through.1, beside.1);
}

/// The median round trip, and gigabits a second, of connections to an echo.
fn measure(listener: TcpListener, connect: impl Fn() -> TcpStream) -> (Duration, f64) {
    let echo = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        stream.set_nodelay(true).unwrap();
        let mut byte = [0];
        while stream.read_exact(&mut byte).is_ok() {
            stream.write_all(&byte).unwrap();
        }
        let (mut stream, _) = listener.accept().unwrap();
        let mut chunk = vec![0; CHUNK];
        while stream.read(&mut chunk).unwrap() > 0 {}
        stream.write_all(&byte).unwrap();
    });
    let mut stream = connect();
    stream.set_nodelay(true).unwrap();
    let trip = |stream: &mut TcpStream| {
        timed(|| {
            stream.write_all(&[1]).unwrap();
            stream.read_exact(&mut [0]).unwrap();
        })
    };
    let trip = median((0..ROUND_TRIPS).map(|_| trip(&mut stream)).collect());
    drop(stream);

    let mut stream = connect();
    let chunk = vec![0; CHUNK];
    let took = timed(|| {
        for _ in 0..BYTES / CHUNK {
            stream.write_all(&chunk).unwrap();
        }
        stream.shutdown(std::net::Shutdown::Write).unwrap();
        stream.read_exact(&mut [0]).unwrap();
    });
    echo.join().unwrap();
    (trip, BYTES as f64 * 8.0 / took.as_secs_f64() / 1e9)
}

fn timed(act: impl FnOnce()) -> Duration {
    let began = Instant::now();
    act();
    began.elapsed()
}

fn median(mut all: Vec<Duration>) -> Duration {
    all.sort();
    all[all.len() / 2]
}
