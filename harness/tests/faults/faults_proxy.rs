//! The proxies with real sockets: what they forward, what they drop, and what survives restarts.

use quorate::plan::nemesis::{Grudge, Packet};
use quorate::world::network::{Fate, LinkId};
use quorate::world::proxy::Proxies;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const FORWARD: LinkId = (N1, N2);

/// A time limit that is sufficient even on a very busy machine.
const PATIENCE: Duration = Duration::from_secs(20);

async fn network() -> Proxies {
    Proxies::open(&[N1, N2], Seed(1), Instant::now()).await.unwrap()
}

async fn listen(network: &Proxies, node: NodeId) -> TcpListener {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    network.set_peer(node, Some(listener.local_addr().unwrap()));
    listener
}

fn address(network: &Proxies, (from, to): LinkId) -> SocketAddr {
    network.peer_addresses(from).find(|(peer, _)| *peer == to).unwrap().1
}

async fn connect(network: &Proxies, link: LinkId) -> TcpStream {
    TcpStream::connect(address(network, link)).await.unwrap()
}

async fn accept(listener: &TcpListener) -> TcpStream {
    timeout(PATIENCE, listener.accept()).await.unwrap().unwrap().0
}

fn frame(body: &str) -> Vec<u8> {
    let mut frame = (body.len() as u32).to_be_bytes().to_vec();
    frame.extend(body.as_bytes());
    frame
}

async fn send(stream: &mut TcpStream, body: &str) {
    stream.write_all(&frame(body)).await.unwrap();
}

async fn receive(stream: &mut TcpStream) -> String {
    let read = async {
        let length = stream.read_u32().await.unwrap();
        let mut body = vec![0; length as usize];
        stream.read_exact(&mut body).await.unwrap();
        String::from_utf8(body).unwrap()
    };
    timeout(PATIENCE, read).await.unwrap()
}

/// Returns the number of frames that a link has not forwarded.
fn dropped(network: &Proxies, link: LinkId) -> usize {
    let messages = network.links().messages();
    messages.iter().filter(|it| (it.from, it.to) == link && it.fate != Fate::Forwarded).count()
}

/// Waits until a condition is true.
async fn until(mut so: impl FnMut() -> bool) {
    let wait = async {
        while !so() {
            tokio::task::yield_now().await;
        }
    };
    timeout(PATIENCE, wait).await.unwrap();
}

#[tokio::test]
async fn a_cut_link_swallows_frames_and_keeps_both_ends_up() {
    let network = network().await;
    let listener = listen(&network, N2).await;
    let mut sender = connect(&network, FORWARD).await;
    send(&mut sender, "one").await;
    let mut receiver = accept(&listener).await;
    assert_eq!(receive(&mut receiver).await, "one");

    network.links().partition(&Grudge::from([(N2, vec![N1])]));
    send(&mut sender, "two").await;
    send(&mut sender, "three").await;
    until(|| dropped(&network, FORWARD) == 2).await;

    network.links().partition(&Grudge::new());
    send(&mut sender, "four").await;
    assert_eq!(receive(&mut receiver).await, "four", "on the same two connections");

    let fates: Vec<_> =
        network.links().messages().into_iter().map(|m| (m.head.len(), m.fate)).collect();
    let expected = [(3, Fate::Forwarded), (3, Fate::Cut), (5, Fate::Cut), (4, Fate::Forwarded)];
    assert_eq!(fates, expected);
}

#[tokio::test]
async fn a_grudge_cuts_one_direction_alone() {
    let network = network().await;
    let (at_1, at_2) = (listen(&network, N1).await, listen(&network, N2).await);
    network.links().partition(&Grudge::from([(N1, vec![N2])]));
    let (mut to_2, mut to_1) =
        (connect(&network, FORWARD).await, connect(&network, (N2, N1)).await);
    send(&mut to_1, "unheard").await;
    send(&mut to_2, "heard").await;
    assert_eq!(receive(&mut accept(&at_2).await).await, "heard");
    until(|| dropped(&network, (N2, N1)) == 1).await;

    network.links().partition(&Grudge::new());
    send(&mut to_1, "at last").await;
    assert_eq!(receive(&mut accept(&at_1).await).await, "at last");
}

#[tokio::test]
async fn delayed_frames_arrive_in_order_when_the_delay_ends() {
    let network = network().await;
    let listener = listen(&network, N2).await;
    let mut sender = connect(&network, FORWARD).await;
    send(&mut sender, "before").await;
    let mut receiver = accept(&listener).await;
    assert_eq!(receive(&mut receiver).await, "before");

    network.links().shape(&[N1], Packet { delay_ms: 7_200_000, ..Packet::default() });
    for number in 0..100 {
        send(&mut sender, &number.to_string()).await;
    }
    network.links().shape(&[], Packet::default());
    send(&mut sender, "after").await;
    for number in 0..100 {
        assert_eq!(receive(&mut receiver).await, number.to_string());
    }
    assert_eq!(receive(&mut receiver).await, "after");
}

#[tokio::test]
async fn a_slow_link_is_slow_and_loses_nothing_when_it_is_quick_again() {
    let network = network().await;
    let listener = listen(&network, N2).await;
    let delay = Duration::from_millis(50);
    network
        .links()
        .shape(&[N1], Packet { delay_ms: delay.as_millis() as u64, ..Packet::default() });
    let mut sender = connect(&network, FORWARD).await;
    let began = Instant::now();
    send(&mut sender, "slow").await;
    let mut receiver = accept(&listener).await;
    assert_eq!(receive(&mut receiver).await, "slow");
    assert!(began.elapsed() >= delay);

    network.links().shape(&[N1], Packet { delay_ms: 7_200_000, ..Packet::default() });
    send(&mut sender, "late").await;
    network.links().shape(&[N1], Packet::default());
    send(&mut sender, "prompt").await;
    assert_eq!(receive(&mut receiver).await, "late");
    assert_eq!(receive(&mut receiver).await, "prompt");
}

#[tokio::test]
async fn a_damaged_frame_arrives_whole_and_is_recognized() {
    let network = network().await;
    let listener = listen(&network, N2).await;
    network.links().shape(&[N1], Packet { corrupt_percent: 100, ..Packet::default() });
    let mut sender = connect(&network, FORWARD).await;
    send(&mut sender, "000").await;
    let mut receiver = accept(&listener).await;
    assert_eq!(receiver.read_u32().await.unwrap(), 3);
    let mut body = [0; 3];
    receiver.read_exact(&mut body).await.unwrap();
    let bits: u32 = body.iter().map(|byte| (byte ^ b'0').count_ones()).sum();
    assert_eq!(bits, 1, "{body:?}");

    network.links().shape(&[N1], Packet::default());
    send(&mut sender, "intact").await;
    assert_eq!(receive(&mut receiver).await, "intact");
    let fates: Vec<_> = network.links().messages().into_iter().map(|m| m.fate).collect();
    assert_eq!(fates, [Fate::Corrupted, Fate::Forwarded]);
}

#[tokio::test]
async fn a_receiver_that_restarts_elsewhere_is_found() {
    let network = network().await;
    let listener = listen(&network, N2).await;
    let mut sender = connect(&network, FORWARD).await;
    send(&mut sender, "first life").await;
    assert_eq!(receive(&mut accept(&listener).await).await, "first life");

    network.set_peer(N2, None);
    drop(listener);
    send(&mut sender, "to nobody").await;
    until(|| dropped(&network, FORWARD) == 1).await;
    let fate = network.links().messages().last().unwrap().fate;
    assert_eq!(fate, Fate::Unreachable);

    let listener = listen(&network, N2).await;
    send(&mut sender, "second life").await;
    assert_eq!(receive(&mut accept(&listener).await).await, "second life");
}

#[tokio::test]
async fn what_a_dying_sender_had_half_sent_is_not_forwarded() {
    let network = network().await;
    let listener = listen(&network, N2).await;
    let mut sender = connect(&network, FORWARD).await;
    send(&mut sender, "whole").await;
    let mut receiver = accept(&listener).await;
    assert_eq!(receive(&mut receiver).await, "whole");
    sender.write_all(&frame("torn")[..6]).await.unwrap();
    drop(sender);

    let mut sender = connect(&network, FORWARD).await;
    send(&mut sender, "whole again").await;
    assert_eq!(receive(&mut receiver).await, "whole again");
}

#[tokio::test]
async fn a_large_frame_passes_as_it_is() {
    let network = network().await;
    let listener = listen(&network, N2).await;
    let mut sender = connect(&network, FORWARD).await;
    let body = "x".repeat(3 << 20);
    let writing = tokio::spawn(async move {
        send(&mut sender, &body).await;
        send(&mut sender, "small").await;
        sender
    });
    let mut receiver = accept(&listener).await;
    assert_eq!(receive(&mut receiver).await.len(), 3 << 20);
    assert_eq!(receive(&mut receiver).await, "small");
    writing.await.unwrap();
}

#[tokio::test]
async fn a_sender_of_an_excessive_length_is_disconnected() {
    let network = network().await;
    let mut sender = connect(&network, FORWARD).await;
    sender.write_all(b"GET / HTTP/1.1").await.unwrap();
    assert!(timeout(PATIENCE, sender.read_u8()).await.unwrap().is_err());
}
