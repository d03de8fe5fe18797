//! Connections between peers: frames over TCP, with one connection for each direction.
//!
//! A frame consists of its length (4 bytes, big-endian), a checksum of the rest (4 bytes,
//! big-endian), and a JSON object, `{"from":1,"message":...}`. Damaged frames are dropped: TCP
//! has its own checksums, but a proxy between two nodes may change the data. The checksum is the
//! CRC-32 of the cluster's token and the object, so frames of other programs count as damaged.
//!
//! Each node opens one connection to each peer and only writes to it; the peer only reads. So each
//! *direction* has its own connection, which a proxy can cut or slow down separately. Messages may
//! get lost at any time; those that arrive are complete, and those of one connection are in order.

use super::database::Parser;
use super::inbox::InboxItem;
use super::outbox::{FRAME_BYTES_MAX, Outbox};
use crate::erased::{Data, Payload};
use crate::node::NodeId;
use bytes::Bytes;
use futures_util::{SinkExt, StreamExt, stream};
use std::collections::{BTreeSet, VecDeque};
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::codec::{FramedRead, FramedWrite, LengthDelimitedCodec};

/// The maximum number of connections from peers. Beyond it, the oldest is closed.
const CONNECTIONS_MAX: usize = 256;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// A connection ends if its data is not acknowledged for this many milliseconds.
#[cfg(target_os = "linux")]
const SILENT_MS: u32 = 3000;
/// The delay before reconnecting after a connection that lasted. Each failure doubles it, up to the
/// maximum.
const BACK_OFF_MIN: Duration = Duration::from_millis(25);
const BACK_OFF_MAX: Duration = Duration::from_millis(200);

/// The size of the checksum.
const CHECKSUM_BYTES: usize = 4;

/// The checksums of a cluster.
#[derive(Clone, Copy, Debug)]
pub(super) struct Checksum(u32);

impl Checksum {
    pub(super) fn of(token: Option<&str>) -> Checksum {
        Checksum(crc32fast::hash(token.unwrap_or_default().as_bytes()))
    }

    fn sum(self, body: &[u8]) -> [u8; CHECKSUM_BYTES] {
        let mut hasher = crc32fast::Hasher::new_with_initial(self.0);
        hasher.update(body);
        hasher.finalize().to_be_bytes()
    }

    /// Encodes a message as a frame without its length field, for an [`Outbox`].
    pub(super) fn encode(self, from: NodeId, message: &dyn Data) -> serde_json::Result<Bytes> {
        let head = format!(r#"{{"from":{},"message":"#, from.0);
        let mut frame =
            [&[0; CHECKSUM_BYTES][..], head.as_bytes(), &message.to_json()?, b"}"].concat();
        let (sum, body) = frame.split_at_mut(CHECKSUM_BYTES);
        sum.copy_from_slice(&self.sum(body));
        Ok(Bytes::from(frame))
    }

    /// Returns the body of a frame if its checksum is correct.
    fn intact(self, frame: &[u8]) -> Option<&[u8]> {
        let (sum, body) = frame.split_first_chunk::<CHECKSUM_BYTES>()?;
        (self.sum(body) == *sum).then_some(body)
    }
}

fn codec() -> LengthDelimitedCodec {
    LengthDelimitedCodec::builder().max_frame_length(FRAME_BYTES_MAX).new_codec()
}

/// Keeps a connection to `peer` at `addr` and sends the messages in its outbox. Never returns.
pub(super) async fn send_to(peer: NodeId, addr: SocketAddr, outbox: Arc<Outbox>) {
    let mut back_off = BACK_OFF_MIN;
    loop {
        let began = Instant::now();
        let why = match timeout(CONNECT_TIMEOUT, TcpStream::connect(addr)).await {
            Ok(Ok(stream)) => {
                tracing::debug!("{peer}: connected to {addr}");
                outbox.set_connected(true);
                let Err(error) = serve_outbox(stream, &outbox).await;
                outbox.set_connected(false);
                error
            }
            Ok(Err(error)) => error,
            Err(_) => io::ErrorKind::TimedOut.into(),
        };
        tracing::debug!("{peer}: no connection to {addr}: {why}");
        // A proxy may accept a connection and close it at once, so only one that lasted resets
        // the delay.
        let lasted = began.elapsed() > BACK_OFF_MAX * 2;
        back_off = if lasted { BACK_OFF_MIN } else { (back_off * 2).min(BACK_OFF_MAX) };
        sleep(back_off).await;
    }
}

/// Writes the messages in the outbox until the connection breaks. The peer never writes, so the end
/// of the other direction means that it is gone; a write would detect that only one message later.
async fn serve_outbox(stream: TcpStream, outbox: &Outbox) -> io::Result<Infallible> {
    // Connecting to an unused local port may, by chance, connect a socket to itself.
    if stream.local_addr()? == stream.peer_addr()? {
        return Err(io::ErrorKind::ConnectionRefused.into());
    }
    stream.set_nodelay(true)?;
    // After a long partition, a new connection works at once, but this one would still back off.
    #[cfg(target_os = "linux")]
    nix::sys::socket::setsockopt(&stream, nix::sys::socket::sockopt::TcpUserTimeout, &SILENT_MS)?;
    let (mut reader, writer) = stream.into_split();
    let (mut frames, mut byte) = (FramedWrite::new(writer, codec()), [0_u8; 1]);
    let write = async {
        loop {
            let mut batch = stream::iter(outbox.take().await).map(Ok);
            frames.send_all(&mut batch).await?;
        }
    };
    tokio::select! {
        failed = write => failed,
        read = reader.read(&mut byte) => Err(io::Error::other(match read? {
            0 => "closed by the peer",
            _ => "the peer must not write to this connection",
        })),
    }
}

/// Accepts connections from peers. Never returns.
pub(super) async fn listen(
    listener: TcpListener,
    peers: Arc<BTreeSet<NodeId>>,
    checksum: Checksum,
    parse: Parser<(NodeId, Payload)>,
    inbox: mpsc::Sender<InboxItem>,
) {
    let (mut connections, mut by_age) = (JoinSet::new(), VecDeque::<AbortHandle>::new());
    loop {
        while connections.try_join_next().is_some() {}
        by_age.retain(|it| !it.is_finished());
        // A connection that its peer gave up during a partition never ends here.
        by_age.drain(..by_age.len().saturating_sub(CONNECTIONS_MAX)).for_each(|it| it.abort());
        match listener.accept().await {
            Ok((stream, from)) => {
                let (peers, inbox) = (Arc::clone(&peers), inbox.clone());
                by_age.push_back(connections.spawn(async move {
                    if let Err(why) = receive(stream, &peers, checksum, parse, &inbox).await {
                        tracing::warn!("closed the peer connection from {from}: {why}");
                    }
                }));
            }
            Err(error) => {
                tracing::warn!("cannot accept a peer's connection: {error}");
                sleep(BACK_OFF_MAX).await;
            }
        }
    }
}

/// Reads frames until the peer closes the connection; an error is a message for the log.
async fn receive(
    stream: impl AsyncRead + Unpin,
    peers: &BTreeSet<NodeId>,
    checksum: Checksum,
    parse: Parser<(NodeId, Payload)>,
    inbox: &mpsc::Sender<InboxItem>,
) -> Result<(), String> {
    let mut frames = FramedRead::new(stream, codec());
    while let Some(frame) = frames.next().await {
        let frame = match frame {
            Ok(frame) => frame,
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                return Err(format!("a frame is larger than {FRAME_BYTES_MAX} bytes"));
            }
            // Normal when peers are killed or proxies cut connections.
            Err(error) => {
                tracing::debug!("a peer's connection broke: {error}");
                return Ok(());
            }
        };
        let Some(body) = checksum.intact(&frame) else {
            tracing::debug!("dropped a damaged frame of {} bytes", frame.len());
            continue;
        };
        let (from, message) = parse(body).map_err(|error| format!("malformed frame: {error}"))?;
        if !peers.contains(&from) {
            return Err(format!("a frame claims to come from {from}, which is not a peer"));
        }
        if inbox.send(InboxItem::Message { from, message }).await.is_err() {
            return Ok(());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::{database::Database, toy::Toy};

    async fn check(bytes: &[u8]) -> (Result<(), String>, Vec<(NodeId, u64)>) {
        let (sender, mut inbox) = mpsc::channel(16);
        let peers = BTreeSet::from([NodeId(2), NodeId(3)]);
        let parse = Database::of::<Toy>().frame;
        let result = receive(bytes, &peers, Checksum::of(None), parse, &sender).await;
        drop(sender);
        let mut messages = Vec::new();
        while let Some(item) = inbox.recv().await {
            let InboxItem::Message { from, message } = item else { panic!("not a message") };
            messages.push((from, crate::erased::downcast(message)));
        }
        (result, messages)
    }

    fn frame(body: &[u8]) -> Vec<u8> {
        let length = (CHECKSUM_BYTES + body.len()) as u32;
        [&length.to_be_bytes(), &crc32fast::hash(body).to_be_bytes(), body].concat()
    }

    #[tokio::test]
    async fn a_malformed_frame_closes_the_connection() {
        let good = frame(br#"{"from":2,"message":7}"#);
        assert_eq!(good[4..], Checksum::of(None).encode(NodeId(2), &7u64).unwrap());
        let seven = vec![(NodeId(2), 7)];
        let cases: [(&[u8], &str); 6] = [
            (&frame(b"{"), "malformed frame"),
            (&frame(br#"{"from":2,"message":"x"}"#), "malformed frame"),
            (&frame(br#"{"from":"n2","message":1}"#), "malformed frame"),
            (&frame(b""), "malformed frame"),
            (&frame(br#"{"from":9,"message":1}"#), "from n9, which is not a peer"),
            (&u32::MAX.to_be_bytes(), "larger than"),
        ];
        for (bad, part) in cases {
            let (result, messages) = check(&[&good, bad, &good].concat()).await;
            assert!(result.clone().unwrap_err().contains(part), "{result:?}");
            assert_eq!(messages, seven, "nothing after it is read");
        }
        for end in 0..good.len() {
            assert_eq!(check(&[&good, &good[..end]].concat()).await, (Ok(()), seven.clone()));
        }
    }

    #[tokio::test]
    async fn only_damaged_frames_are_dropped() {
        let good = frame(br#"{"from":2,"message":7}"#);
        for bit in 4 * 8..good.len() * 8 {
            let mut damaged = good.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            let (result, messages) = check(&[damaged, good.clone()].concat()).await;
            assert_eq!((result, messages), (Ok(()), vec![(NodeId(2), 7)]), "bit {bit}");
        }
        let mut foreign = good[..4].to_vec();
        foreign.extend(Checksum::of(Some("token")).encode(NodeId(2), &7u64).unwrap());
        assert_eq!(check(&foreign).await, (Ok(()), vec![]), "from another cluster");
        let no_sum = [&[0, 0, 0, 2, b'{', b'}'], &good[..]].concat();
        assert_eq!(check(&no_sum).await, (Ok(()), vec![(NodeId(2), 7)]));
    }
}
