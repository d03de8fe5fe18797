//! HTTP servers that refuse requests, or pass them on.

use crate::{APPEND, Bench, N1, READY_MAX, WRITE, permanent_error};
use quorate::secret;
use quorate::world::external::builtin::Client;
use quorate_checkers::history::EventType;
use quorate_targets::node::NodeId;
use reqwest::Url;
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::process::Command;

/// Starts a server. `answer` returns the status, with any headers, and the body for a request.
fn serve(answer: impl Fn(&str) -> (&'static str, &'static str) + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let (mut request, mut part) = (String::new(), [0; 999]);
            while !request.ends_with('}')
                && let Ok(length @ 1..) = stream.read(&mut part)
            {
                request.push_str(str::from_utf8(&part[..length]).unwrap());
            }
            let (status, body) = answer(&request);
            let _ = write!(stream, "HTTP/1.1 {status}\r\nconnection: close\r\n\r\n{body}");
        }
    });
    address
}

#[tokio::test]
async fn passwords_in_the_errors_of_servers_are_masked() {
    secret::hide("password=s3cret");
    for answer in [
        ("403 Forbidden", "not s3cret"),
        ("500 Oh", "not s3cret"),
        ("200 OK", r#"{"result":"aborted","reason":"not s3cret"}"#),
    ] {
        let url = format!("http://{}", serve(move |_| answer));
        let done = Bench::new(&url, READY_MAX, "append").run(APPEND.operation, 1).await;
        let error = done.error.unwrap().to_string();
        assert!(error.contains("not $QUORATE_PASSWORD"), "{error}");
    }
}

#[test]
fn a_password_is_masked_with_the_escapes_that_it_has_in_the_url() {
    let folder = tempfile::tempdir().unwrap();
    let server = serve(|_| ("401 Who", "not a%2Bb%2F%3D"));
    let mut run = Command::new(env!("CARGO_BIN_EXE_quorate"));
    run.arg("run").arg(format!("http://{server}?token=$QUORATE_PASSWORD"));
    let ran = run.env(secret::VARIABLE, "a+b/=").current_dir(&folder).output().unwrap();
    let error = String::from_utf8(ran.stderr).unwrap();
    assert!(error.contains("not $QUORATE_PASSWORD"), "{error}");
}

#[test]
fn a_password_that_is_not_ascii_is_masked_with_its_escapes() {
    let url = secret::reveal_url(&secret::hide("http://h/?token=Zebraü7"), false).unwrap();
    assert_eq!(secret::mask(url.as_str()), "http://h/?token=$QUORATE_PASSWORD");
}

/// Returns the error of a run at two nodes that always give this answer.
fn error_of_run(answer: (&'static str, &'static str)) -> String {
    let folder = tempfile::tempdir().unwrap();
    let file = format!("nodes = 2\nclient = 'http://{}'", serve(move |_| answer));
    std::fs::write(folder.path().join("a.toml"), file).unwrap();
    let mut run = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let ran = run.args(["run", "a.toml"]).current_dir(&folder).output().unwrap();
    assert_eq!(ran.status.code(), Some(254), "{ran:?}");
    String::from_utf8(ran.stderr).unwrap()
}

#[test]
fn a_malformed_answer_is_no_outage() {
    let folder = tempfile::tempdir().unwrap();
    let server = serve(|request| match request {
        it if it.contains("probe") => ("200 OK", r#"{"result":"value","value":null}"#),
        _ => ("200 OK", "17"),
    });
    let mut run = Command::new(env!("CARGO_BIN_EXE_quorate"));
    run.args(["run", &format!("http://{server}"), "-t", "300ms", "--recovery", "500ms"]);
    let ran = run.current_dir(&folder).output().unwrap();
    assert_eq!(ran.status.code(), Some(2), "{ran:?}");
}

#[test]
fn a_wrong_password_is_reported_at_once() {
    let error = error_of_run(("401 Who", ""));
    assert!(error.contains("does not work: POST /kv got 401"), "{error}");
}

#[tokio::test]
async fn clients_of_etcd_log_in_again_when_their_token_has_expired() {
    let is_first = std::cell::Cell::new(true);
    let etcd = serve(move |request| match request {
        it if it.contains("a/b") && is_first.take() => ("200 OK", r#"{"header":{},"token":"t1"}"#),
        it if it.contains("a/b") => ("200 OK", r#"{"header":{},"token":"t2"}"#),
        it if it.contains(": t1") => ("401 Who", r#"{"code":16,"message":"invalid auth token"}"#),
        it if it.contains("authorization: t2") => ("200 OK", r#"{"header":{"revision":"1"}}"#),
        _ => ("400 No", r#"{"code":3,"message":"invalid user ID or password"}"#),
    });
    let mut bench = Bench::new(&format!("etcd://me:a%2Fb@{etcd}"), READY_MAX, "register");
    assert_eq!(bench.run(WRITE.operation, 1).await.kind, EventType::Fail);
    assert_eq!(bench.run(WRITE.operation, 1).await.kind, EventType::Ok);
    assert!(permanent_error(&format!("etcd://me:x@{etcd}")).await.contains("password"));
}

#[tokio::test]
async fn clients_of_etcd_share_one_login() {
    let is_first = std::cell::Cell::new(true);
    let etcd = serve(move |request| match request {
        it if it.contains("a/b") && is_first.take() => ("200 OK", r#"{"header":{},"token":"t1"}"#),
        it if it.contains("authorization: t1") => ("200 OK", r#"{"header":{"revision":"1"}}"#),
        _ => ("503 Busy", ""),
    });
    let bench = || Bench::new(&format!("etcd://me:a%2Fb@{etcd}"), READY_MAX, "register");
    let (mut one, mut other) = (bench(), bench());
    let both = tokio::join!(one.run(WRITE.operation, 1), other.run(WRITE.operation, 1));
    let later = bench().run(WRITE.operation, 1).await;
    assert_eq!([both.0.kind, both.1.kind, later.kind], [EventType::Ok; 3]);
    assert!(bench().client.status(N1).await.is_some());
}

#[test]
fn followers_that_refuse_reads_are_explained() {
    let refusal = r#"{"result":"error","definite":true,"reason":"not leader"}"#;
    let error = error_of_run(("200 OK", refusal));
    assert!(error.contains("not leader") && error.contains("status 307"), "{error}");
}

#[tokio::test]
async fn only_nodes_get_the_password_after_a_redirect() {
    let leader = serve(|request| {
        let status = if request.contains("authorization: Basic") { "200 OK" } else { "401 Who" };
        (status, r#"{"result":"done"}"#)
    });
    let away: &'static str = format!("307 Away\r\nlocation: http://{leader}/kv").leak();
    let follower = serve(move |_| (away, ""));
    let url = |address: SocketAddr| Url::parse(&format!("http://me:x@{address}")).unwrap();
    let mut bench = Bench::new(url(follower).as_str(), READY_MAX, "register");
    assert_eq!(bench.run(WRITE.operation, 1).await.kind, EventType::Fail);
    let urls = BTreeMap::from([(N1, url(follower)), (NodeId(2), url(leader))]);
    bench.client = Client::at(&urls, READY_MAX, None).unwrap();
    assert_eq!(bench.run(WRITE.operation, 1).await.kind, EventType::Ok);
}
