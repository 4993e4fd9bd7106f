//! A small HTTP/1.1 client for the AWS wire: one connection, one request at a time, bytes as given. For load and for requests
//! that no client library would send.

use anyhow::{Context as _, Result, ensure};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// Bytes of an answer's headers that are read at most.
const HEAD_MAX: usize = 64 * 1024;

/// A connection that is kept between requests.
#[derive(Debug)]
pub struct Connection {
    stream: TcpStream,
    buffer: Vec<u8>,
}

/// One whole answer.
#[derive(Debug, Clone)]
pub struct Answer {
    /// Its HTTP status.
    pub status: u16,
    /// Its status line and headers.
    pub head: String,
    /// Its body.
    pub body: Vec<u8>,
}

impl Answer {
    fn document(&self) -> Result<serde_json::Value> {
        Ok(serde_json::from_slice(if self.body.is_empty() { b"{}" } else { &self.body })?)
    }

    /// The value of a header; its name in lower case.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        header(&self.head, name)
    }
}

fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    let mut lines = head.lines().filter_map(|line| line.split_once(':'));
    lines.find(|(found, _)| found.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

/// A request of the AWS wire: signed as far as anybody looks, and kept alive.
#[must_use]
pub fn aws_request(operation: &str, body: &str) -> Vec<u8> {
    json_request("ecs", "1.1", &format!("AmazonEC2ContainerServiceV20141113.{operation}"), body)
}

/// Like [`aws_request`], for any service and version of AWS JSON.
#[must_use]
pub fn json_request(service: &str, version: &str, target: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    format!(
        "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-amz-json-{version}\r\n\
         X-Amz-Target: {target}\r\n\
         Authorization: AWS4-HMAC-SHA256 Credential=any/20261126/us-east-1/{service}/aws4_request, SignedHeaders=host, \
         Signature=0\r\nContent-Length: {length}\r\n\r\n{body}"
    )
    .into_bytes()
}

impl Connection {
    /// Connects to `host:port`.
    ///
    /// # Errors
    /// Nobody listens there.
    pub async fn dial(address: &str) -> Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Self::on(stream))
    }

    /// Uses a socket that is already connected.
    #[must_use]
    pub fn on(stream: TcpStream) -> Self {
        Self { stream, buffer: Vec::new() }
    }

    /// Sends bytes without reading a response.
    ///
    /// # Errors
    /// The connection ends before all bytes are sent.
    pub async fn send(&mut self, bytes: &[u8]) -> Result<()> {
        self.stream.write_all(bytes).await.context("send")
    }

    /// Sends a request and reads its whole answer, which must have a `Content-Length`.
    ///
    /// # Errors
    /// The connection ends or is reset before the answer is whole.
    pub async fn call(&mut self, request: &[u8]) -> Result<Answer> {
        // One who refuses may close before all was sent, and its answer is there nevertheless.
        let sent = self.stream.write_all(request).await;
        let answer = self.answer(request.starts_with(b"HEAD ")).await;
        if answer.is_err() {
            sent.context("send")?;
        }
        answer
    }

    async fn answer(&mut self, is_head: bool) -> Result<Answer> {
        self.buffer.clear();
        let end = loop {
            if let Some(at) = self.buffer.windows(4).position(|found| found == b"\r\n\r\n") {
                break at;
            }
            ensure!(self.buffer.len() < HEAD_MAX, "headers without an end");
            self.more().await.context("headers")?;
        };
        let head = String::from_utf8(self.buffer[..end].to_vec())?;
        let status = head.split(' ').nth(1).and_then(|code| code.parse().ok()).context("a status")?;
        let length: usize = match is_head || status == 204 {
            true => 0,
            false => header(&head, "content-length").context("a content-length")?.parse()?,
        };
        let (from, to) = (end + 4, end + 4 + length);
        while self.buffer.len() < to {
            self.more().await.with_context(|| format!("the body after {head}"))?;
        }
        ensure!(self.buffer.len() == to, "more than one answer");
        Ok(Answer { status, head, body: self.buffer[from..to].to_vec() })
    }

    async fn more(&mut self) -> Result<()> {
        let count = self.stream.read_buf(&mut self.buffer).await?;
        ensure!(count > 0, "ended after {} bytes of an answer", self.buffer.len());
        Ok(())
    }
}

/// A client of one of AWS's JSON services. It connects with its first call, and keeps the connection.
#[derive(Debug)]
pub struct JsonClient {
    address: String,
    service: &'static str,
    version: &'static str,
    target_prefix: &'static str,
    connection: Option<Connection>,
}

impl JsonClient {
    /// `version` is that of the JSON protocol.
    #[must_use]
    pub fn new(address: &str, service: &'static str, version: &'static str, target_prefix: &'static str) -> Self {
        Self { address: address.to_owned(), service, version, target_prefix, connection: None }
    }

    /// The response or the exception of an operation.
    ///
    /// # Errors
    /// The connection fails.
    pub async fn ask(&mut self, operation: &str, request: &serde_json::Value) -> Result<serde_json::Value> {
        self.send(operation, request).await?.document()
    }

    /// Like [`Self::ask`] for a read, which is repeated after a 503, as AWS's SDKs do. A controller gives one after a busy machine has
    /// kept it from running.
    ///
    /// # Errors
    /// The connection fails, or the controller stays unavailable.
    pub async fn read(&mut self, operation: &str, request: &serde_json::Value) -> Result<serde_json::Value> {
        let attempt = async || {
            let answer = self.send(operation, request).await?;
            anyhow::ensure!(answer.status != 503, "{operation}: {}", String::from_utf8_lossy(&answer.body));
            Ok(answer)
        };
        crate::wait::until("the controller is available", crate::ecs_client::SETTLE_MAX, attempt).await?.0.document()
    }

    async fn send(&mut self, operation: &str, request: &serde_json::Value) -> Result<Answer> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => Connection::dial(&self.address).await?,
        };
        let target = format!("{}.{operation}", self.target_prefix);
        let answer = connection.call(&json_request(self.service, self.version, &target, &request.to_string())).await?;
        self.connection = (!crate::wire::closes(&answer)).then_some(connection);
        Ok(answer)
    }
}
