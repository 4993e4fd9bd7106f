//! Unusual requests and answers reach the other side as they were sent.

use anyhow::Result;
use drydock_proto::elasticloadbalancingv2::ProtocolEnum::Http;
use tokio::io::AsyncWriteExt as _;

use crate::world::client::{Client, get};
use crate::world::server::{Reply, Target};
use crate::world::tables::{forwards, set};
use crate::world::{World, address};

const PORT: u16 = 8_080;

#[tokio::test]
async fn a_get_keeps_a_body_of_unknown_length() -> Result<()> {
    let target = Target::named("hello").await?;
    let world = World::with(forwards(address(), PORT, Http, &[target.at])).await?;
    for (at, method) in ["GET", "HEAD"].into_iter().enumerate() {
        let mut client = Client::new(world.place().await?).await?;
        let body = "2\r\nhi\r\n0\r\n\r\n";
        client.send(&format!("{method} / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n{body}")).await?;
        assert_eq!(client.answer_to(method == "HEAD").await?.status, 200);
        let seen = &target.requests()[at];
        assert!(seen.contains("transfer-encoding: chunked\r\n") && seen.ends_with(body), "{seen}");
    }
    Ok(())
}

#[tokio::test]
async fn a_url_reaches_the_target_as_it_came() -> Result<()> {
    let target = Target::named("hello").await?;
    let world = World::with(forwards(address(), PORT, Http, &[target.at])).await?;
    let mut client = Client::new(world.place().await?).await?;
    let urls: [(&[u8], &str); 8] = [
        (br#"/?f={"a":1}"#, r#"/?f={"a":1}"#),
        (b"/plain_", "/plain_"),
        (b"/a<b>`?c=<d>", "/a<b>`?c=<d>"),
        (b"/a b?c d", "/a b?c d"),
        // The target reads bytes that aren't UTF-8 as replacement characters.
        (b"/caf\xe9", "/caf\u{fffd}"),
        (b"http://a/<b>", "/<b>"),
        (b"http://a?<b>#c", "/?<b>"),
        (b"/a\tb", "/a\tb"),
    ];
    // All at once, so that each path has to find its own request.
    let rest = b" HTTP/1.1\r\nhost: a\r\ncontent-length: 3\r\n\r\n< >";
    client.stream.write_all(&urls.map(|(url, _)| [&b"POST "[..], url, rest].concat()).concat()).await?;
    for (at, (_, expected)) in urls.iter().enumerate() {
        assert_eq!(client.answer().await?.body, "hello", "{expected}");
        let seen = &target.requests()[at];
        assert!(seen.starts_with(&format!("POST {expected} HTTP/1.1\r\n")) && seen.ends_with("\r\n\r\n< >"), "{seen}");
    }
    assert_eq!(target.connections(), 1);
    // A control character is ambiguous.
    client.closed().await?;

    world.update(|table| set(table, "routing.http.desync_mitigation_mode", "strictest")).await?;
    let at = world.place().await?;
    assert_eq!((get(at, "/?a=\"é\"").await?.status, get(at, "/a b").await?.status), (200, 400));
    Ok(())
}

#[tokio::test]
async fn header_names_keep_their_case() -> Result<()> {
    let answer = b"HTTP/1.1 200 OK\r\nETag: \"a\"\r\nx-small: 1\r\ncontent-length: 0\r\n\r\n";
    let target = Target::start(|_, _| Reply::Keep(answer.to_vec())).await?;
    let world = World::with(forwards(address(), PORT, Http, &[target.at])).await?;
    let mut client = Client::new(world.place().await?).await?;
    client.send("GET / HTTP/1.1\r\nHost: a\r\nSOAPAction: b\r\nx-small: c\r\nConnection: close\r\n\r\n").await?;
    let answer = client.rest().await?;
    assert!(answer.contains("\r\nETag: \"a\"\r\nx-small: 1\r\n"), "{answer}");
    let seen = &target.requests()[0];
    for line in ["Host: a:8080", "SOAPAction: b", "x-small: c", "X-Forwarded-For: 127.0.0.1"] {
        assert!(seen.contains(&format!("\r\n{line}\r\n")), "{line} in {seen}");
    }
    Ok(())
}

#[tokio::test]
async fn only_bytes_bound_the_headers_of_an_answer() -> Result<()> {
    let target = Target::start(|request, _| {
        let lines = request.split([' ', '/']).nth(2).and_then(|lines| lines.parse().ok()).expect("a number");
        let body = if request.starts_with("HEAD") { String::new() } else { "x".repeat(100_000) };
        let cookies = "Set-Cookie: a=b\r\n".repeat(lines);
        Reply::Keep(format!("HTTP/1.1 200 OK\r\n{cookies}content-length: 100000\r\n\r\n{body}").into_bytes())
    })
    .await?;
    let world = World::with(forwards(address(), PORT, Http, &[target.at])).await?;
    let mut client = Client::new(world.place().await?).await?;
    for (method, lines, bytes) in
        [("GET", 1, 100_000), ("POST", 120, 100_000), ("HEAD", 120, 0), ("GET", 1_900, 100_000)]
    {
        client.send(&format!("{method} /{lines} HTTP/1.1\r\nhost: a\r\n\r\n")).await?;
        let answer = client.answer_to(method == "HEAD").await?;
        let cookies = answer.headers.iter().filter(|(name, _)| name == "set-cookie").count();
        assert_eq!((answer.status, cookies, answer.body.len()), (200, lines, bytes), "{method}");
    }
    assert_eq!(client.get("/2000", &[]).await?.status, 502);
    assert_eq!(target.requests().len(), 5, "no request was sent twice");
    Ok(())
}
