//! Tests the client against servers that fail in every way: it must report only what is certain.

use quorate_targets::api::{Outcome, Request, Response, kv};
use quorate_targets::caller::Policy;
use quorate_targets::client::{AddressBook, Client};
use quorate_targets::node::NodeId;
use serde_json::json;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const N1: NodeId = NodeId(1);
const DONE: &str = "HTTP/1.1 200 OK\r\nContent-Length: 17\r\n\r\n{\"result\":\"done\"}";

/// The reaction of a server to a request.
#[derive(Clone, Copy)]
enum Reaction {
    /// Sends this response and continues.
    Respond(&'static str),
    /// Sends this response and closes the connection.
    RespondAndClose(&'static str),
    /// Resets the connection.
    Reset,
    /// Sends no response.
    Hang,
}

/// Starts a server that reacts to the requests of each connection as the script says, and repeats
/// the last reaction. Returns its address and the number of requests that it has read.
async fn server(script: &'static [Reaction]) -> (SocketAddr, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap();
    let count = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&count);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream, script, Arc::clone(&counter)));
        }
    });
    (addr, count)
}

async fn serve(mut stream: TcpStream, script: &[Reaction], count: Arc<AtomicUsize>) {
    for number in 0.. {
        if !read_request(&mut stream).await {
            return;
        }
        count.fetch_add(1, Ordering::SeqCst);
        match script[number.min(script.len() - 1)] {
            Reaction::Respond(text) => stream.write_all(text.as_bytes()).await.unwrap(),
            Reaction::RespondAndClose(text) => {
                return stream.write_all(text.as_bytes()).await.unwrap();
            }
            Reaction::Reset => return stream.set_zero_linger().unwrap(),
            Reaction::Hang => std::future::pending().await,
        }
    }
}

/// Reads the head and the body of a request. Returns false if the connection ends before.
async fn read_request(stream: &mut TcpStream) -> bool {
    let mut bytes = Vec::new();
    loop {
        let text = String::from_utf8_lossy(&bytes);
        if let Some((head, body)) = text.split_once("\r\n\r\n") {
            let head = head.to_lowercase();
            let length = head.split("content-length: ").nth(1).unwrap();
            let length: usize = length.lines().next().unwrap().parse().unwrap();
            if body.len() >= length {
                return true;
            }
        }
        if !matches!(stream.read_buf(&mut bytes).await, Ok(read) if read > 0) {
            return false;
        }
    }
}

fn client(addr: Option<SocketAddr>, policy: Policy) -> Client {
    let book = AddressBook::default();
    book.set(N1, addr);
    Client::new(book, policy).unwrap()
}

/// Returns a policy with one attempt and enough time for a busy machine.
fn once() -> Policy {
    Policy::once(Duration::from_secs(20))
}

fn write() -> Request {
    let op = kv::Op::Write { key: "k".into(), value: json!(1) };
    let session = Some(kv::Session { client: 1, seq: 1 });
    Request::Kv(kv::Request { op, session })
}

fn done() -> Outcome {
    Outcome::Answered(Response::Kv(kv::Response::Done))
}

/// Asserts the outcome of a single request to a server with this reaction.
async fn check(reaction: &'static [Reaction], expected: fn(&Outcome) -> bool) {
    let (addr, count) = server(reaction).await;
    let outcome = client(Some(addr), once()).call(N1, write()).await;
    assert!(expected(&outcome), "{outcome:?}");
    assert_eq!(count.load(Ordering::SeqCst), 1, "the HTTP library must not retry");
}

fn unknown(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Unknown(_))
}

#[tokio::test]
async fn the_outcome_is_unknown_after_an_invalid_response() {
    check(&[Reaction::Reset], unknown).await;
    check(&[Reaction::RespondAndClose("")], unknown).await;
    check(&[Reaction::RespondAndClose("HTTP/1.1 200 OK\r\nContent-Le")], unknown).await;
    check(
        &[Reaction::RespondAndClose("HTTP/1.1 200 OK\r\nContent-Length: 17\r\n\r\n{\"res")],
        unknown,
    )
    .await;
    check(&[Reaction::Respond("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")], unknown).await;
    check(&[Reaction::Respond("HTTP/1.1 500 Oh\r\nContent-Length: 2\r\n\r\nno")], unknown).await;
    check(&[Reaction::Respond("HTTP/1.1 503 Oh\r\nContent-Length: 0\r\n\r\n")], unknown).await;
    check(&[Reaction::Respond("nonsense\r\n\r\n")], unknown).await;
}

#[tokio::test]
async fn only_redirects_of_the_whole_request_are_followed() {
    let (leader, _) = server(&[Reaction::Respond(DONE)]).await;
    for (status, is_followed) in [(307, true), (308, true), (303, false)] {
        let away = format!(
            "HTTP/1.1 {status} Away\r\nLocation: http://{leader}/kv\r\nContent-Length: 0\r\n\r\n"
        );
        let (follower, _) = server(vec![Reaction::Respond(away.leak())].leak()).await;
        let outcome = client(Some(follower), once()).call(N1, write()).await;
        assert!(if is_followed { outcome == done() } else { unknown(&outcome) }, "{outcome:?}");
    }
}

#[tokio::test]
async fn a_circular_redirect_is_not_followed() {
    const AWAY: &str = "HTTP/1.1 307 Away\r\nLocation: /kv\r\nContent-Length: 0\r\n\r\n";
    check(&[Reaction::Respond(AWAY)], unknown).await;
}

#[tokio::test]
async fn requests_rejected_by_the_host_had_no_effect() {
    const FULL: &str = "HTTP/1.1 429 Full\r\nContent-Length: 4\r\n\r\nfull";
    const BAD: &str = "HTTP/1.1 400 Bad\r\nContent-Length: 3\r\n\r\nbad";
    check(
        &[Reaction::Respond(FULL)],
        |o| matches!(o, Outcome::Refused(why) if why.ends_with("full")),
    )
    .await;
    check(&[Reaction::Respond(BAD)], |outcome| {
        let Outcome::Answered(Response::Kv(kv::Response::Error { definite, reason })) = outcome
        else {
            return false;
        };
        *definite && reason == "bad"
    })
    .await;
}

#[tokio::test]
async fn a_valid_response_is_returned() {
    check(&[Reaction::Respond(DONE)], |outcome| *outcome == done()).await;
    check(&[Reaction::RespondAndClose(DONE)], |outcome| *outcome == done()).await;
}

#[tokio::test]
async fn a_refused_connection_is_reported_as_refused() {
    let outcome = client(None, once()).call(N1, write()).await;
    assert_eq!(outcome, Outcome::Refused("n1 is down".into()));
    // No test can get this port by chance.
    let addr = SocketAddr::from(([127, 0, 0, 1], 1));
    let outcome = client(Some(addr), once()).call(N1, write()).await;
    std::assert_matches!(&outcome, Outcome::Refused(why) if why.contains("refused"));
}

#[tokio::test]
async fn the_outcome_is_unknown_after_a_timeout() {
    let (addr, _) = server(&[Reaction::Hang]).await;
    let total = Duration::from_secs(3);
    let outcome =
        client(Some(addr), Policy { attempt: total, total, ..once() }).call(N1, write()).await;
    assert!(unknown(&outcome), "{outcome:?}");
}

#[tokio::test]
async fn a_request_with_a_session_is_retried_after_a_timeout() {
    let (addr, count) = server(&[Reaction::Hang]).await;
    let patient = Policy {
        is_external: false,
        attempt: Duration::from_millis(200),
        total: Duration::from_mins(1),
        pause: Duration::from_millis(1),
    };
    let mut client = client(Some(addr), patient);
    let retried = async {
        while count.load(Ordering::SeqCst) < 2 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        outcome = client.call(N1, write()) => panic!("{outcome:?}"),
        () = retried => {}
    }
}

#[tokio::test]
async fn connections_are_reused_and_a_reset_causes_no_hidden_retry() {
    let (addr, count) =
        server(&[Reaction::Respond(DONE), Reaction::Respond(DONE), Reaction::Reset]).await;
    let mut client = client(Some(addr), once());
    assert_eq!(client.call(N1, write()).await, done());
    assert_eq!(client.call(N1, write()).await, done());
    let outcome = client.call(N1, write()).await;
    assert!(unknown(&outcome), "the third request of the connection was read: {outcome:?}");
    assert_eq!(count.load(Ordering::SeqCst), 3);
}

#[tokio::test]
async fn a_restarted_node_is_found_on_its_new_port() {
    let (first, _) = server(&[Reaction::Respond(DONE)]).await;
    let (second, count) = server(&[Reaction::Respond(DONE)]).await;
    let book = AddressBook::default();
    let mut client = Client::new(book.clone(), once()).unwrap();
    for addr in [first, second] {
        book.set(N1, Some(addr));
        assert_eq!(client.call(N1, write()).await, done());
    }
    assert_eq!(count.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn the_status_is_absent_after_an_error() {
    let good = "HTTP/1.1 200 OK\r\nContent-Length: 79\r\n\r\n\
        {\"role\":\"leader\",\"leader\":1,\"term\":3,\"commit\":2,\"applied\":2,\"ready\":true}      ";
    for (response, is_present) in
        [(good, true), ("HTTP/1.1 500 Oh\r\nContent-Length: 0\r\n\r\n", false)]
    {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut bytes = Vec::new();
            while !bytes.ends_with(b"\r\n\r\n") {
                stream.read_buf(&mut bytes).await.unwrap();
            }
            stream.write_all(response.as_bytes()).await.unwrap();
        });
        let status = client(Some(addr), once()).status(N1).await;
        assert_eq!(status.is_some_and(|status| status.role == "leader"), is_present);
    }
}
