//! The connections of one socket: HTTP/1.1, bounded in number, size, time and rate. What a request is answered is in
//! `answer.rs`.

use std::convert::Infallible;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::http::uri::Authority;
use axum::http::{HeaderValue, Request, Response, StatusCode, header};
use drydock_model::browsers::{PublicNames, Way};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use serde_json::Value;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::aws_port::AwsPort;
use super::{Desk, Reply, answer};

/// Connections of one namespace; more wait until one ends.
pub(super) const CONNECTIONS_MAX: usize = 256;
/// The headers of a request must come within this.
const HEAD_MAX: Duration = Duration::from_secs(10);
/// Bytes of a request's body; a longer one isn't read.
const BODY_BYTES_MAX: usize = 4 * 1_024;
/// After a failed accept (out of files, say) the next is tried then.
pub(super) const ACCEPT_RETRY: Duration = Duration::from_millis(200);
/// ECS's own rate of requests: so many a second on average, so many at once (rule 2.5). More get 429.
const RATE_A_SECOND: u32 = 40;
const BURST: u32 = 60;

/// Serves a socket until it is dropped. `task_arn` is whose namespace it is in; none: the host's.
pub(super) async fn run(listener: TcpListener, desk: Arc<Desk>, task_arn: Option<String>) {
    let place = Arc::new(Place { desk, task_arn, bucket: Mutex::new(Bucket::full(Instant::now())) });
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            Some(_) = connections.join_next() => {}
            accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                Ok((stream, _)) => drop(connections.spawn(connection(stream, Arc::clone(&place)))),
                Err(error) => {
                    tracing::debug!(%error, "no connection of a container");
                    tokio::time::sleep(ACCEPT_RETRY).await;
                }
            },
        }
    }
}

struct Place {
    desk: Arc<Desk>,
    task_arn: Option<String>,
    bucket: Mutex<Bucket>,
}

async fn connection(stream: TcpStream, place: Arc<Place>) {
    if let Some(task_arn) = &place.task_arn
        && AwsPort::is_meant_by(&stream)
    {
        place.desk.aws_port.serve(stream, task_arn).await;
        return;
    }
    let service = service_fn(|request| respond(request, &place));
    let mut http = http1::Builder::new();
    // A shell's netcat ends its side as soon as it has asked.
    http.timer(TokioTimer::new()).header_read_timeout(HEAD_MAX).half_close(true);
    // The other side went away: there's nobody to tell.
    let _ = http.serve_connection(TokioIo::new(stream), service).await;
}

async fn respond(request: Request<Incoming>, place: &Place) -> Result<Response<Body>, Infallible> {
    // A browser on this machine reaches the host's port, one in a task its own task's credentials.
    let header = |name| request.headers().get(name).map(HeaderValue::as_bytes);
    let way = Way::of(request.uri().authority().map(Authority::as_str), header);
    if let Err(refusal) = PublicNames::default().check(&way) {
        return Ok(written(&Reply { status: refusal.status(), body: refusal.to_string().into() }));
    }
    if !place.bucket.lock().unwrap_or_else(PoisonError::into_inner).take(Instant::now()) {
        let text = Value::from("You have reached maximum request limit.");
        return Ok(written(&Reply { status: 429, body: text }));
    }
    let (head, body) = request.into_parts();
    let read = tokio::time::timeout(HEAD_MAX, to_bytes(Body::new(body), BODY_BYTES_MAX)).await;
    let Ok(Ok(body)) = read else {
        return Ok(written(&Reply { status: 400, body: "the body is too long, or doesn't come".into() }));
    };
    let asked = answer::Asked {
        task_arn: place.task_arn.as_deref(),
        method: &head.method,
        path: head.uri.path(),
        query: head.uri.query().unwrap_or_default(),
        body: &body,
    };
    Ok(written(&answer::answer(&place.desk, &asked).await))
}

fn written(reply: &Reply) -> Response<Body> {
    let mut response = Response::new(Body::from(reply.body.to_string()));
    *response.status_mut() = StatusCode::from_u16(reply.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static("application/json"));
    response
}

/// A token bucket.
#[derive(Debug)]
struct Bucket {
    tokens: f64,
    at: Instant,
}

impl Bucket {
    fn full(now: Instant) -> Self {
        Self { tokens: f64::from(BURST), at: now }
    }

    fn take(&mut self, now: Instant) -> bool {
        let gained = now.saturating_duration_since(self.at).as_secs_f64() * f64::from(RATE_A_SECOND);
        self.tokens = (self.tokens + gained).min(f64::from(BURST));
        self.at = now;
        let has = self.tokens >= 1.0;
        if has {
            self.tokens -= 1.0;
        }
        has
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::sync::Arc;

    use bollard::{API_DEFAULT_VERSION, Docker};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::{TcpListener, TcpStream};
    use tokio::sync::mpsc;

    use super::super::{Desk, Facts, drift, ids};
    use super::{BURST, Bucket, Duration, Instant, RATE_A_SECOND, run};
    use crate::clock::Clock;

    /// An endpoint without tasks; nobody listens where its engine should be.
    fn desk(engine: &str) -> Arc<Desk> {
        let facts = Facts { availability_zone: String::new(), availability_zone_id: None, tags: Default::default() };
        Arc::new(Desk {
            docker: Docker::connect_with_http(engine, 1, API_DEFAULT_VERSION).unwrap(),
            instance: "i".to_owned(),
            facts,
            credentials: Default::default(),
            clock: Clock::start(),
            ask: mpsc::channel(1).0,
            owners: ids::Owners::default(),
            drift: drift::Drift::default(),
            aws_port: Default::default(),
            host_tasks: Default::default(),
        })
    }

    /// A browser on this machine reaches the host's port.
    #[tokio::test]
    async fn pages_of_others_are_told_nothing() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let serving = tokio::spawn(run(listener, desk(&format!("http://{address}")), None));
        for (headers, status) in [
            ("Host: 127.0.0.1:80", "404"),
            ("Host: x\r\nOrigin: https://evil.test", "403"),
            ("Host: 127.0.0.1:80\r\nSec-Fetch-Site: cross-site", "403"),
            ("Host: evil.test", "421"),
        ] {
            let mut connection = TcpStream::connect(address).await.unwrap();
            let request = format!("GET /elsewhere HTTP/1.1\r\n{headers}\r\nConnection: close\r\n\r\n");
            connection.write_all(request.as_bytes()).await.unwrap();
            let mut answer = String::new();
            connection.read_to_string(&mut answer).await.unwrap();
            assert_eq!(answer.split(' ').nth(1), Some(status), "{headers}: {answer}");
        }
        serving.abort();
    }

    // rule: 2.5/metadata-rate
    #[test]
    fn a_burst_and_then_the_rate() {
        let start = Instant::now();
        let mut bucket = Bucket::full(start);
        let mut taken = |at: Instant| (0..1_000).filter(|_| bucket.take(at)).count();
        assert_eq!(taken(start), usize::try_from(BURST).unwrap_or_default());
        assert_eq!(taken(start + Duration::from_secs(1)), usize::try_from(RATE_A_SECOND).unwrap_or_default());
        assert_eq!(taken(start + Duration::from_secs(9)), usize::try_from(BURST).unwrap_or_default());
    }
}
