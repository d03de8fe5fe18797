//! A proxy that cuts all connections after a number of messages in either direction. It may then
//! send an error to the client, as poolers and gateways do when they lose the server.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};

/// Larger than any message of these tests, so that each read returns a whole one.
const MESSAGE_MAX: usize = 1 << 16;

/// The proxy, which runs until its runtime ends.
pub(crate) struct Cutter {
    pub(crate) port: u16,
    /// How many more messages may pass.
    left: Arc<AtomicUsize>,
    /// Whether clients get `farewell` before they are cut off.
    is_polite: Arc<AtomicBool>,
}

impl Cutter {
    /// Starts a proxy before the server on this port. `farewell` is an error in its protocol.
    pub(crate) async fn new(server: u16, farewell: &'static [u8]) -> Cutter {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let left = Arc::new(AtomicUsize::new(usize::MAX));
        let is_polite = Arc::new(AtomicBool::new(false));
        let (allowed, polite) = (Arc::clone(&left), Arc::clone(&is_polite));
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let (allowed, polite) = (Arc::clone(&allowed), Arc::clone(&polite));
                tokio::spawn(async move {
                    let farewell = || if polite.load(Ordering::SeqCst) { farewell } else { &[] };
                    connect(client, server, &allowed, farewell).await;
                });
            }
        });
        Cutter { port, left, is_polite }
    }

    /// Lets this many messages pass. If `is_polite`, clients get an error before they are cut off.
    pub(crate) fn allow(&self, messages: usize, is_polite: bool) {
        self.left.store(messages, Ordering::SeqCst);
        self.is_polite.store(is_polite, Ordering::SeqCst);
    }

    /// Returns whether all messages that were allowed have passed.
    pub(crate) fn has_cut(&self) -> bool {
        self.left.load(Ordering::SeqCst) == 0
    }
}

async fn connect(
    client: TcpStream,
    server: u16,
    left: &AtomicUsize,
    farewell: impl Fn() -> &'static [u8],
) {
    let address = SocketAddr::from(([127, 0, 0, 1], server));
    let Ok(server) = TcpStream::connect(address).await else { return };
    for stream in [&client, &server] {
        stream.set_nodelay(true).unwrap();
    }
    let (mut from_client, mut to_client) = client.into_split();
    let (mut from_server, mut to_server) = server.into_split();
    // The end of one direction ends both.
    tokio::select! {
        () = pass(&mut from_client, &mut to_server, left) => {}
        () = pass(&mut from_server, &mut to_client, left) => {}
    }
    // The client may have closed the connection itself.
    let _ = to_client.write_all(farewell()).await;
}

/// Passes messages on until no more are allowed.
async fn pass(from: &mut OwnedReadHalf, to: &mut OwnedWriteHalf, left: &AtomicUsize) {
    let mut message = vec![0; MESSAGE_MAX];
    while let Ok(length @ 1..) = from.read(&mut message).await {
        let take_one = |left: usize| left.checked_sub(1);
        let is_allowed = left.try_update(Ordering::SeqCst, Ordering::SeqCst, take_one).is_ok();
        if !is_allowed || to.write_all(&message[..length]).await.is_err() {
            return;
        }
    }
}
