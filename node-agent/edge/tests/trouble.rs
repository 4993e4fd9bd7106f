//! What a client gets where something goes wrong, and what it costs others.

use std::time::Duration;

use anyhow::Result;
use drydock_proto::elasticloadbalancingv2::ProtocolEnum::Http;
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum::*;

use crate::world::client::{Client, get};
use crate::world::server::{Reply, Target, ok};
use crate::world::tables::{forwards, set, set_group, turn};
use crate::world::{World, address};

const PORT: u16 = 8_080;

/// An address at which nobody listens any more.
async fn nobody() -> Result<std::net::SocketAddr> {
    Ok(tokio::net::TcpListener::bind("127.0.0.1:0").await?.local_addr()?)
}

#[tokio::test]
async fn the_load_balancer_says_what_went_wrong() -> Result<()> {
    let broken = Target::start(|request, _| match request.split(' ').nth(1) {
        Some("/closed") => Reply::Close(Vec::new()),
        Some("/nonsense") => Reply::Close(b"what do you want?\r\n\r\n".to_vec()),
        Some("/unasked") => Reply::Keep(b"HTTP/1.1 101 Switching Protocols\r\nupgrade: x\r\n\r\n".to_vec()),
        _ => {
            let head = format!("HTTP/1.1 200 OK\r\nx-large: {}\r\n\r\n", "x".repeat(40_000));
            Reply::Close(head.into_bytes())
        }
    })
    .await?;
    let world = World::with(forwards(address(), PORT, Http, &[broken.at])).await?;
    let at = world.place().await?;
    for path in ["/closed", "/nonsense", "/unasked", "/large"] {
        let answer = get(at, path).await?;
        assert_eq!((answer.status, answer.header("server")), (502, Some("awselb/2.0")), "{path}");
        assert!(answer.body.contains("<h1>502 Bad Gateway</h1>"), "{answer:?}");
    }
    world.update(|table| table.target_groups[0].targets.clear()).await?;
    assert_eq!(get(at, "/").await?.status, 503);
    let gone = nobody().await?;
    world.update(|table| table.target_groups[0].targets = vec![crate::world::tables::target(gone, Healthy)]).await?;
    assert_eq!(get(at, "/").await?.status, 502);
    Ok(())
}

#[tokio::test]
async fn silence_has_an_end() -> Result<()> {
    let silent = Target::start(|_, _| Reply::Silence).await?;
    let mut table = forwards(address(), PORT, Http, &[silent.at]);
    set(&mut table, "idle_timeout.timeout_seconds", "1");
    let world = World::with(table).await?;
    let at = world.place().await?;
    let (mut waits, mut owes, mut says_nothing) =
        (Client::new(at).await?, Client::new(at).await?, Client::new(at).await?);
    owes.send("POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 10\r\n\r\nabc").await?;
    let mut hesitates = Client::new(at).await?;
    hesitates.send("GET / HTTP/1.1\r\nhost: a\r\n").await?;
    assert_eq!(waits.get("/", &[]).await?.status, 504);
    for late in [hesitates.answer().await?, says_nothing.answer().await?] {
        assert_eq!((late.status, late.header("server")), (408, Some("awselb/2.0")));
    }
    assert_eq!(owes.answer().await?.status, 408);
    says_nothing.closed().await?;
    waits.closed().await
}

#[tokio::test]
async fn smuggled_lengths_reach_no_target() -> Result<()> {
    let target = Target::named("hello").await?;
    let world = World::with(forwards(address(), PORT, Http, &[target.at])).await?;
    for (framing, status) in [
        ("transfer-encoding: chunked\r\ntransfer-encoding: chunked", 400),
        ("content-length: 5\r\ntransfer_encoding: chunked", 400),
        ("content-length: 5\r\ncontent-length: 6", 400),
        ("transfer-encoding: bogus, chunked", 501),
        ("transfer-encoding: gzip", 501),
        ("content-length: +5", 400),
    ] {
        let mut client = Client::new(world.place().await?).await?;
        client.send(&format!("POST / HTTP/1.1\r\nhost: a\r\n{framing}\r\n\r\n0\r\n\r\n")).await?;
        assert_eq!(client.answer().await?.status, status, "{framing}");
        client.closed().await?;
    }
    assert_eq!(target.requests().len(), 0);
    Ok(())
}

#[tokio::test]
async fn a_head_that_trickles_is_cut_off_all_the_same() -> Result<()> {
    let target = Target::named("hello").await?;
    let mut table = forwards(address(), PORT, Http, &[target.at]);
    set(&mut table, "idle_timeout.timeout_seconds", "1");
    let world = World::with(table).await?;
    let mut client = Client::new(world.place().await?).await?;
    client.send("GET / HTTP/1.1\r\nhost: a\r\nx: ").await?;
    let trickling = async {
        while client.send("x").await.is_ok() {
            idle_for(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(crate::world::WAIT_MAX, trickling).await?;
    assert_eq!(target.requests().len(), 0);
    Ok(())
}

#[tokio::test]
async fn a_silent_target_cuts_a_body_short_and_the_client_sees_it() -> Result<()> {
    let half = Target::start(|_, _| {
        // The rest never comes; the next read is of the connection's end.
        Reply::Keep(b"HTTP/1.1 200 OK\r\ncontent-length: 10\r\n\r\nabc".to_vec())
    })
    .await?;
    let mut table = forwards(address(), PORT, Http, &[half.at]);
    set(&mut table, "idle_timeout.timeout_seconds", "1");
    let world = World::with(table).await?;
    let cut = get(world.place().await?, "/").await;
    assert!(cut.is_err(), "{cut:?}");
    Ok(())
}

#[tokio::test]
async fn requests_above_the_limits_are_refused() -> Result<()> {
    let target = Target::named("hello").await?;
    let world = World::with(forwards(address(), PORT, Http, &[target.at])).await?;
    let at = world.place().await?;
    let refused = async |request: String| -> Result<u16> {
        let mut client = Client::new(at).await?;
        client.send(&request).await?;
        if request.contains("TEAPOT") {
            tokio::io::AsyncWriteExt::shutdown(&mut client.stream).await?;
        }
        let answer = client.answer().await?;
        client.closed().await?;
        assert_eq!(answer.header("server"), Some("awselb/2.0"), "{answer:?}");
        Ok(answer.status)
    };
    let long = "x".repeat(17_000);
    assert_eq!(refused(format!("GET /{long} HTTP/1.1\r\nhost: a\r\n\r\n")).await?, 414);
    assert_eq!(refused(format!("GET / HTTP/1.1\r\nhost: a\r\nx: {long}\r\n\r\n")).await?, 400);
    let many: String = (0..5).map(|at| format!("x-{at}: {}\r\n", "x".repeat(14_000))).collect();
    assert_eq!(refused(format!("GET / HTTP/1.1\r\nhost: a\r\n{many}\r\n")).await?, 400);
    assert_eq!(refused("GET / HTTP/1.1\r\n\r\n".to_owned()).await?, 400, "no host");
    let lines = |count: usize| (0..count).map(|at| format!("x-{at}: y\r\n")).collect::<String>();
    for wrong in ["content-length: x\r\n", "no colon\r\n", "x: \0\r\n", &lines(100), &many.repeat(2)] {
        assert_eq!(refused(format!("POST / HTTP/1.1\r\nhost: a\r\n{wrong}\r\n")).await?, 400, "{wrong:.40}");
    }
    assert_eq!(refused(format!("GET /{} HTTP/1.1\r\nhost: a\r\n\r\n", long.repeat(4))).await?, 414);
    assert_eq!(refused("GET / HTTP/2.0\r\nhost: a\r\n\r\n".to_owned()).await?, 505);
    for url in ["/a\0b", "/a\rb", "/a ", " /a", "a b", "http://a<b/"] {
        assert_eq!(refused(format!("GET {url} HTTP/1.1\r\nhost: a\r\n\r\n")).await?, 400, "{url:?}");
    }
    assert_eq!(refused("POST / HTTP/1.0\r\ntransfer-encoding: chunked\r\n\r\n".to_owned()).await?, 400);
    assert_eq!(refused("\r\n".repeat(1_000)).await?, 400);
    assert_eq!(refused("GET / TEAPOT\r\nhost: a\r\n\r\n".to_owned()).await?, 400);
    assert_eq!(target.requests().len(), 0);

    // A refusal waits for its turn.
    let mut client = Client::new(at).await?;
    client.send(&format!("GET / HTTP/1.1\r\nhost: a\r\n{}\r\nGET / HTTP/2.0\r\n\r\n", lines(99))).await?;
    assert_eq!((client.answer().await?.status, client.answer().await?.status), (200, 505));
    Ok(())
}

#[tokio::test]
async fn an_ambiguous_request_is_the_last_on_its_connections() -> Result<()> {
    let target = Target::named("hello").await?;
    let world = World::with(forwards(address(), PORT, Http, &[target.at])).await?;
    let at = world.place().await?;
    for (method, line, body) in [
        ("GET", "content-length: 3", "abc"),
        ("POST", "content-length: 9\r\ntransfer-encoding: chunked", "3\r\nabc\r\n0\r\n\r\n"),
        ("POST", "content-length: 3\r\ncontent-length: 3", "abc"),
    ] {
        let mut client = Client::new(at).await?;
        client.send(&format!("{method} / HTTP/1.1\r\nhost: a\r\n{line}\r\n\r\n{body}")).await?;
        assert_eq!(client.answer().await?.status, 200);
        client.closed().await?;
    }
    let second = target.requests()[1].to_lowercase();
    assert!(second.contains("chunked") && !second.contains("content-length"), "one framing alone: {second}");
    assert_eq!(target.connections(), 3);
    Ok(())
}

/// Lets a connection grow so old that its target may have closed it.
async fn idle_for(time: Duration) {
    let begun = std::time::Instant::now();
    while begun.elapsed() < time {
        assert!(begun.elapsed() < crate::world::WAIT_MAX, "time stands still");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn a_request_takes_a_new_connection_if_the_target_has_closed_the_idle_one() -> Result<()> {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let target = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let world = World::with(forwards(address(), PORT, Http, &[target.local_addr()?])).await?;
    let mut client = Client::new(world.place().await?).await?;
    for path in ["/a", "/b", "/<c>"] {
        client.send(&format!("POST {path} HTTP/1.1\r\nhost: a\r\n\r\n")).await?;
        let (mut connection, _) = tokio::time::timeout(crate::world::WAIT_MAX, target.accept()).await??;
        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n") {
            request.push(connection.read_u8().await?);
        }
        assert!(request.starts_with(format!("POST {path} ").as_bytes()));
        connection.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await?;
        assert_eq!(client.answer().await?.status, 204);
    }
    Ok(())
}

#[tokio::test]
async fn a_target_may_close_an_idle_connection_while_a_request_is_on_its_way() -> Result<()> {
    // The second request of each connection is met by its end.
    let target = Target::start(|_, before| if before == 1 { Reply::Close(Vec::new()) } else { ok("hello") }).await?;
    let world = World::with(forwards(address(), PORT, Http, &[target.at])).await?;
    let mut client = Client::new(world.place().await?).await?;
    assert_eq!(client.get("/", &[]).await?.status, 200);
    idle_for(Duration::from_millis(60)).await;
    assert_eq!(client.get("/", &[]).await?.body, "hello", "it is sent once more");
    assert_eq!((target.requests().len(), target.connections()), (3, 2));
    Ok(())
}

#[tokio::test]
async fn the_same_is_a_502_where_the_edge_is_to_be_as_aws() -> Result<()> {
    let target = Target::start(|_, before| if before == 1 { Reply::Close(Vec::new()) } else { ok("hello") }).await?;
    let mut world = World::without_edge(forwards(address(), PORT, Http, &[target.at])).await?;
    world.config.never_resend = true;
    world.start();
    let mut client = Client::new(world.place().await?).await?;
    assert_eq!(client.get("/", &[]).await?.status, 200);
    idle_for(Duration::from_millis(60)).await;
    assert_eq!((client.get("/", &[]).await?.status, target.requests().len()), (502, 2));
    Ok(())
}

#[tokio::test]
async fn what_may_not_happen_twice_is_not_sent_twice() -> Result<()> {
    let target = Target::start(|_, before| if before == 1 { Reply::Close(Vec::new()) } else { ok("hello") }).await?;
    let world = World::with(forwards(address(), PORT, Http, &[target.at])).await?;
    let mut client = Client::new(world.place().await?).await?;
    client.get("/", &[]).await?;
    idle_for(Duration::from_millis(60)).await;
    client.send("POST /pay HTTP/1.1\r\nhost: a\r\ncontent-length: 0\r\n\r\n").await?;
    assert_eq!(client.answer().await?.status, 502);
    assert_eq!(target.requests().len(), 2);
    Ok(())
}

#[tokio::test]
async fn a_draining_target_finishes_what_it_has_and_gets_nothing_new() -> Result<()> {
    let old = Target::start(|_, before| if before == 0 { ok("old") } else { Reply::Silence }).await?;
    let new = Target::named("new").await?;
    let mut table = forwards(address(), PORT, Http, &[old.at]);
    set_group(&mut table, "deregistration_delay.timeout_seconds", "2");
    let world = World::with(table).await?;
    let at = world.place().await?;
    let mut client = Client::new(at).await?;
    assert_eq!(client.get("/", &[]).await?.body, "old");
    // A request that could be repeated, if the target had ended its connection.
    idle_for(Duration::from_millis(60)).await;
    client.send("GET / HTTP/1.1\r\nhost: a\r\n\r\n").await?;
    old.has(2).await?;
    world
        .update(|table| {
            turn(table, 0, Draining);
            table.target_groups[0].targets.push(crate::world::tables::target(new.at, Healthy));
        })
        .await?;
    for _ in 0..4 {
        assert_eq!(get(at, "/").await?.body, "new");
    }
    let busy = world.served(|served| !served.draining.is_empty()).await?;
    assert_eq!((busy.draining[0].port, busy.draining[0].requests), (old.at.port().into(), 1));
    assert_eq!(client.answer().await?.status, 502, "the delay is over");
    assert_eq!(old.requests().len(), 2);
    world.served(|served| served.draining.first().is_some_and(|draining| draining.requests == 0)).await?;
    Ok(())
}

#[tokio::test]
async fn a_client_that_goes_away_takes_its_request_along() -> Result<()> {
    let target = Target::start(|_, _| Reply::Silence).await?;
    let world = World::with(forwards(address(), PORT, Http, &[target.at])).await?;
    let mut client = Client::new(world.place().await?).await?;
    client.send("GET / HTTP/1.1\r\nhost: a\r\n\r\n").await?;
    target.has(1).await?;
    world.update(|table| turn(table, 0, Draining)).await?;
    world.served(|served| served.draining.first().is_some_and(|draining| draining.requests == 1)).await?;
    drop(client);
    world.served(|served| served.draining.first().is_some_and(|draining| draining.requests == 0)).await?;
    Ok(())
}

#[tokio::test]
async fn an_old_connection_gets_one_more_answer() -> Result<()> {
    let target = Target::named("hello").await?;
    let mut table = forwards(address(), PORT, Http, &[target.at]);
    set(&mut table, "client_keep_alive.seconds", "1");
    let world = World::with(table).await?;
    let mut client = Client::new(world.place().await?).await?;
    let begun = std::time::Instant::now();
    loop {
        let answer = client.get("/", &[]).await?;
        if answer.header("connection") == Some("close") {
            break;
        }
        assert!(begun.elapsed() < crate::world::WAIT_MAX, "it never ends");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    client.closed().await
}
