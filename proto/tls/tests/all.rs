//! The plain HTTP client against scripted servers on loopback, and the limit of open files.
#![allow(clippy::unwrap_used, reason = "tests")]

mod callers;

use std::io::ErrorKind;

use drydock_tls::{open_files, plain_http};
use hyper::Request;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// Responds as soon as a request's head has arrived. The connection stays open until the caller drops it.
async fn respond(listener: &TcpListener, response: &str) -> BufReader<TcpStream> {
    let mut stream = BufReader::new(listener.accept().await.unwrap().0);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        assert_ne!(stream.read_line(&mut head).await.unwrap(), 0);
    }
    assert!(head.contains(" /a?b HTTP/1.1\r\nhost: example\r\n"), "{head}");
    stream.write_all(response.as_bytes()).await.unwrap();
    stream
}

#[tokio::test]
async fn a_body_must_be_whole_and_within_its_bound() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    for (rest, expected) in [
        ("content-length: 4\r\n\r\nabcd", Ok("abcd")),
        ("transfer-encoding: chunked\r\n\r\n2\r\nab\r\n2\r\ncd\r\n0\r\n\r\n", Ok("abcd")),
        ("\r\nabcd", Ok("abcd")),
        ("\r\nabcde", Err(ErrorKind::FileTooLarge)),
        ("content-length: 5\r\n\r\n", Err(ErrorKind::FileTooLarge)),
        ("content-length: 4\r\n\r\nabc", Err(ErrorKind::Other)),
        ("transfer-encoding: chunked\r\n\r\n2\r\nab\r\n", Err(ErrorKind::Other)),
        ("content-le", Err(ErrorKind::Other)),
    ] {
        let server = async { drop(respond(&listener, &format!("HTTP/1.1 200 OK\r\n{rest}")).await) };
        let (response, ()) =
            tokio::join!(plain_http::get(listener.local_addr().unwrap(), "example", "/a?b", 4), server);
        let body = response.map(hyper::Response::into_body).map_err(|error| error.kind());
        assert_eq!(body, expected.map(Vec::from), "{rest}");
    }
}

#[tokio::test]
async fn a_refusal_arrives_although_the_server_never_reads_the_upload() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let request = Request::put("/a?b").header("host", "example").body(vec![0; 32 << 20].into()).unwrap();
    let server = respond(&listener, "HTTP/1.1 403 Forbidden\r\ncontent-length: 2\r\n\r\nno");
    let (response, _connection) = tokio::join!(plain_http::send(listener.local_addr().unwrap(), request, 4), server);
    let response = response.unwrap();
    assert_eq!(response.status(), 403);
    assert_eq!(response.body(), b"no");
}

#[test]
fn the_soft_limit_of_open_files_rises_up_to_the_hard_limit_and_never_falls() {
    setrlimit(Resource::Nofile, Rlimit { current: Some(100), maximum: Some(300) }).unwrap();
    for (wanted, soft, granted) in [(200, 200, 200), (150, 200, 150), (u64::MAX, 300, 300)] {
        open_files::raise(wanted);
        assert_eq!(getrlimit(Resource::Nofile).current, Some(soft));
        assert_eq!(open_files::granted(wanted), granted);
    }
}
