//! The proxy of one directed link: reads the sender's frames and forwards them to the receiver.

use crate::world::network::Fate;
use crate::world::network::delay_line::HEAD;
use crate::world::network::link_state::{LinkState, Passage};
use bytes::BytesMut;
use futures_util::stream::{self, BoxStream, StreamExt};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::codec::LengthDelimitedCodec;

/// The maximum length of a frame. A longer one means that the stream does not consist of frames.
const FRAME_BYTES_MAX: usize = 64 << 20;
/// The maximum number of frames that are forwarded together.
const BATCH_MAX: usize = 64;
/// How long to wait after a failed connection before the next attempt.
const RECONNECT_DELAY: Duration = Duration::from_millis(20);
/// The time limit for connecting, which takes microseconds on one machine.
const CONNECT_MAX: Duration = Duration::from_millis(200);
/// How long to wait after an error of the listener, such as a lack of file descriptors.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Forwards frames until the network is dropped. `peer` is the current address of the receiver.
pub(super) async fn run(
    listener: TcpListener,
    mut peer: watch::Receiver<Option<SocketAddr>>,
    mut link: LinkState,
) {
    let mut sender = stream::pending().boxed();
    let mut receiver = Receiver::default();
    loop {
        let (wait, mut frames) = (link.wait(), Vec::new());
        tokio::select! {
            accepted = listener.accept() => match accepted {
                // The sender has restarted. An incomplete frame of its previous process is
                // discarded.
                Ok((stream, _)) => sender = batches(stream),
                Err(_) => sleep(ACCEPT_RETRY_DELAY).await,
            },
            batch = sender.next() => match batch {
                Some(batch) => frames.extend(batch.into_iter().flatten()),
                None => sender = stream::pending().boxed(),
            },
            () = sleep(wait.unwrap_or_default()), if wait.is_some() => {}
            Ok(()) = peer.changed() => receiver = Receiver::default(),
        }
        let to = *peer.borrow();
        link.update_behaviour();
        frames.retain(|frame| link.admit(frame) == Passage::Clear);
        if !frames.is_empty() {
            let fate = receiver.send(&frames.concat(), to).await;
            for frame in &frames {
                link.note(frame, fate);
            }
        }
        while let Some(waiting) = link.pop_due() {
            link.note_delivery(&waiting, receiver.send(&waiting.frame, to).await);
        }
    }
}

/// Splits a stream into frames, each with its length. Those that arrive together are one batch.
/// The stream ends after an error.
fn batches(stream: TcpStream) -> BoxStream<'static, Vec<io::Result<BytesMut>>> {
    let mut codec = LengthDelimitedCodec::builder();
    codec.max_frame_length(FRAME_BYTES_MAX).num_skip(0).length_adjustment(HEAD as isize);
    codec.new_read(stream).ready_chunks(BATCH_MAX).boxed()
}

/// The connection to the receiver, opened when there is something to send.
#[derive(Default)]
struct Receiver {
    stream: Option<TcpStream>,
    /// The earliest time of the next attempt to connect.
    again_at: Option<Instant>,
}

impl Receiver {
    /// Writes complete frames. Data that a failing connection has accepted is lost, as in any
    /// network. The next connection begins with a complete frame.
    async fn send(&mut self, frames: &[u8], peer: Option<SocketAddr>) -> Fate {
        self.stream.take_if(|stream| has_ended(stream));
        if self.stream.is_none() {
            self.connect(peer).await;
        }
        let Some(stream) = &mut self.stream else { return Fate::Unreachable };
        if stream.write_all(frames).await.is_ok() {
            return Fate::Forwarded;
        }
        self.stream = None;
        Fate::Unreachable
    }

    async fn connect(&mut self, peer: Option<SocketAddr>) {
        let is_due = self.again_at.is_none_or(|at| at <= Instant::now());
        let Some(peer) = peer.filter(|_| is_due) else { return };
        match timeout(CONNECT_MAX, TcpStream::connect(peer)).await {
            Ok(Ok(stream)) => {
                let _ = stream.set_nodelay(true);
                self.stream = Some(stream);
            }
            Ok(Err(_)) | Err(_) => self.again_at = Some(Instant::now() + RECONNECT_DELAY),
        }
    }
}

/// Checks whether the receiver has closed the connection. It never writes, so only the end of the
/// stream can be read.
fn has_ended(stream: &TcpStream) -> bool {
    match stream.try_read(&mut [0; 16]) {
        Ok(length) => length == 0,
        Err(error) => error.kind() != io::ErrorKind::WouldBlock,
    }
}
