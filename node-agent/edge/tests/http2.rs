//! Clients and targets that speak HTTP/2, and gRPC among them.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};

use anyhow::{Context as _, Result};
use bytes::Bytes;
use drydock_proto::elasticloadbalancingv2::ProtocolEnum::Http;
use http::{HeaderMap, HeaderValue, Request, Response, Version};
use hyper::body::{Body, Frame, Incoming};
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::{TcpListener, TcpStream};

use crate::watching::{logged, with_log};
use crate::world::client::get;
use crate::world::server::Target;
use crate::world::tables::forwards;
use crate::world::{World, address};

const PORT: u16 = 8_080;

/// A message, and perhaps what comes after it.
struct Message(Vec<Frame<Bytes>>);

impl Message {
    fn new(text: &str, status: Option<&'static str>) -> Self {
        let trailers = status.map(|status| {
            let mut trailers = HeaderMap::new();
            trailers.insert("grpc-status", HeaderValue::from_static(status));
            Frame::trailers(trailers)
        });
        let data = (!text.is_empty()).then_some(Frame::data(Bytes::from(text.to_owned())));
        Self(trailers.into_iter().chain(data).collect())
    }
}

impl Body for Message {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        Poll::Ready(self.0.pop().map(Ok))
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_empty()
    }
}

/// A target that speaks HTTP/2 alone, and says what it was asked.
async fn target() -> Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let at = listener.local_addr()?;
    let answer = |request: Request<Incoming>| async move {
        let te = request.headers().get("te").and_then(|te| te.to_str().ok());
        let text = format!("{} {} {}", request.method(), request.uri(), te.unwrap_or("no TE"));
        Ok::<_, Infallible>(Response::new(Message::new(&text, Some("7"))))
    };
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let builder = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
            tokio::spawn(builder.serve_connection(TokioIo::new(stream), service_fn(answer)));
        }
    });
    Ok(at)
}

async fn connect(at: SocketAddr) -> Result<SendRequest<Message>> {
    let stream = TokioIo::new(TcpStream::connect(at).await?);
    let (sender, connection) = Builder::new(TokioExecutor::new()).handshake(stream).await?;
    tokio::spawn(connection);
    Ok(sender)
}

/// Status, body and gRPC's status.
async fn read(mut answer: Response<Incoming>) -> Result<(u16, String, Option<String>)> {
    let (status, mut body, mut grpc) = (answer.status().as_u16(), String::new(), None);
    while let Some(frame) = std::future::poll_fn(|cx| Pin::new(answer.body_mut()).poll_frame(cx)).await {
        let frame = frame?;
        grpc = frame.trailers_ref().and_then(|found| Some(found.get("grpc-status")?.to_str().ok()?.to_owned()));
        body += &frame.into_data().map(|data| String::from_utf8_lossy(&data).into_owned()).unwrap_or_default();
    }
    Ok((status, body, grpc))
}

async fn world(version: &str, targets: &[SocketAddr]) -> Result<World> {
    let mut table = forwards(address(), PORT, Http, targets);
    table.target_groups[0].target_group.as_mut().context("there's one")?.protocol_version = Some(version.to_owned());
    World::with(table).await
}

#[tokio::test]
async fn a_call_of_grpc_passes_with_its_trailers() -> Result<()> {
    let world = world("GRPC", &[target().await?]).await?;
    let at = world.place().await?;
    let mut client = connect(at).await?;
    let calls = (0..20).map(|_| {
        let call = Request::post("http://example.com/pkg.Service/Method").header("content-type", "application/grpc");
        client.send_request(call.header("te", "trailers").body(Message::new("hi", None)).expect("a request"))
    });
    for answer in futures_util::future::join_all(calls.collect::<Vec<_>>()).await {
        let (status, body, grpc) = read(answer?).await?;
        assert_eq!((status, grpc.as_deref()), (200, Some("7")));
        assert_eq!(body, "POST http://example.com:8080/pkg.Service/Method trailers");
    }
    assert_eq!(get(at, "/").await?.status, 464, "HTTP/1 can't go there");
    Ok(())
}

#[tokio::test]
async fn a_client_of_http2_reaches_targets_of_http1() -> Result<()> {
    let target = Target::named("hello").await?;
    let world = world("HTTP1", &[target.at]).await?;
    let mut client = connect(world.place().await?).await?;
    let request = Request::get("http://example.com/x?y").version(Version::HTTP_2);
    let request = request.header("cookie", "a=1").header("cookie", "b=2").body(Message(Vec::new()))?;
    assert_eq!(read(client.send_request(request).await?).await?, (200, "hello".to_owned(), None));
    let seen = target.requests()[0].to_lowercase();
    assert!(seen.starts_with("get /x?y http/1.1\r\n"), "{seen}");
    assert!(seen.contains("host: example.com:8080\r\n") && seen.contains("cookie: a=1; b=2\r\n"), "{seen}");
    Ok(())
}

#[tokio::test]
async fn a_get_keeps_its_body_and_is_the_last_on_the_targets_connection() -> Result<()> {
    let target = Target::named("hello").await?;
    let world = world("HTTP1", &[target.at]).await?;
    let mut client = connect(world.place().await?).await?;
    for body in ["hi", ""] {
        let request = Request::get("http://example.com/").header("te", "trailers").body(Message::new(body, None))?;
        assert_eq!(read(client.send_request(request).await?).await?.0, 200);
    }
    let seen = target.requests();
    assert!(seen[0].ends_with("\r\n\r\n2\r\nhi\r\n0\r\n\r\n"), "{seen:?}");
    assert!(!seen[1].contains("chunked") && !seen[1].contains("trailers"), "{seen:?}");
    assert_eq!(target.connections(), 2);
    Ok(())
}

#[tokio::test]
async fn the_log_names_calls_of_grpc_and_counts_their_bodies() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let mut table = forwards(address(), PORT, Http, &[listener.local_addr()?]);
    table.target_groups[0].target_group.as_mut().context("there's one")?.protocol_version = Some("GRPC".to_owned());
    tokio::spawn(async move {
        let answer = |request: Request<Incoming>| async move {
            read(Response::new(request.into_body())).await.map(|_| Response::new(Message::new("", Some("0"))))
        };
        let builder = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
        anyhow::Ok(builder.serve_connection(TokioIo::new(listener.accept().await?.0), service_fn(answer)).await?)
    });
    let world = with_log(table).await?;
    let call = Request::post("http://example.com/a.B/C").header("content-type", "application/grpc");
    let mut client = connect(world.place().await?).await?;
    read(client.send_request(call.body(Message::new(&"x".repeat(5_000), None))?).await?).await?;
    let fields = logged(&world, 0).await?;
    assert_eq!(fields[0], "grpcs");
    assert!((5_000..5_200).contains(&fields[10].parse::<u64>()?), "{fields:?}");
    Ok(())
}

#[tokio::test]
async fn headers_have_the_limits_of_http1() -> Result<()> {
    let target = Target::named("hello").await?;
    let world = world("HTTP1", &[target.at]).await?;
    let mut client = connect(world.place().await?).await?;
    for (count, status) in [(4, 200), (7, 400)] {
        let headers = (0..count).map(|at| (format!("x-{at}"), "x".repeat(10_000)));
        let request =
            headers.fold(Request::get("http://example.com/"), |request, (name, value)| request.header(name, value));
        assert_eq!(client.send_request(request.body(Message(Vec::new()))?).await?.status(), status, "{count} of them");
    }
    Ok(())
}
