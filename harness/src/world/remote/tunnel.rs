//! Carries the connections of clients to a port of a node, through its agent.
//!
//! So clients reach nodes behind jump hosts and in private networks, and the address that they use
//! stays the same when a container gets a new one. The local port refuses connections while the
//! node's port does, so that clients can still know that an operation had no effect.

use super::connection::{Call, Connection};
use super::protocol::{Bytes, Reply, Request, pump};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// The pause between two attempts to reach the port of a node that is down.
const RETRY: Duration = Duration::from_millis(50);

/// The current agent of a node; none while its container is down.
pub(super) type Current = watch::Receiver<Option<Arc<Connection>>>;

/// Opens a tunnel to `port`. Returns its address, and the task that serves it.
pub(super) fn open(
    agent: Current,
    port: u16,
) -> io::Result<(SocketAddr, impl Future<Output = ()>)> {
    // This socket never listens. It keeps other programs from getting the port in between.
    let reserved = bind((Ipv4Addr::LOCALHOST, 0).into())?;
    let address = reserved.local_addr()?;
    Ok((address, async move {
        let (_reserved, mut connections) = (reserved, JoinSet::new());
        loop {
            if connect(&agent, port).await.is_some() {
                // A lack of file descriptors, for example, may pass.
                let _ = listen(address, &agent, port, &mut connections).await;
            }
            tokio::time::sleep(RETRY).await;
        }
    }))
}

fn bind(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseport(true)?;
    socket.bind(address)?;
    Ok(socket)
}

/// Accepts connections until the node refuses one.
async fn listen(
    address: SocketAddr,
    agent: &Current,
    port: u16,
    connections: &mut JoinSet<bool>,
) -> io::Result<()> {
    // Connections that the node refused before it came back must not end this listener.
    while connections.try_join_next().is_some() {}
    let listener = bind(address)?.listen(1024)?;
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let (socket, agent) = (accepted?.0, agent.clone());
                connections.spawn(async move {
                    let Some(call) = connect(&agent, port).await else { return false };
                    carry(socket, call).await;
                    true
                });
            }
            Some(ended) = connections.join_next() => if matches!(ended, Ok(false)) {
                return Ok(());
            },
        }
    }
}

/// Connects to the port, if the node accepts that.
pub(super) async fn connect(agent: &Current, port: u16) -> Option<Call> {
    let mut call = agent.borrow().as_ref()?.call(&Request::Connect { port });
    matches!(call.replies.recv().await?, Reply::Output(_)).then_some(call)
}

/// Copies bytes in both directions, until the node has closed the connection or it is broken.
async fn carry(mut socket: TcpStream, mut call: Call) {
    // Without it, the connection is only slower.
    let _ = socket.set_nodelay(true);
    let (from_client, mut to_client) = socket.split();
    let send = |bytes| call.input.send(&Request::Input(bytes));
    let requests = async {
        pump(from_client, send).await;
        send(Bytes::default());
        std::future::pending::<()>().await;
    };
    let answers = async {
        while let Some(Reply::Output(Bytes(bytes))) = call.replies.recv().await
            && !bytes.is_empty()
            && to_client.write_all(&bytes).await.is_ok()
        {}
    };
    tokio::select! { () = requests => {}, () = answers => {} }
}
