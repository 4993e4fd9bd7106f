//! A command in a container: Docker's exec, with what its client does for a terminal, and an end for commands whose
//! session is gone (Docker leaves them running for ever).
//!
//! bollard makes and inspects it. The connection that carries its bytes is opened here: bollard relies on the engine's content
//! type to tell frames from a terminal's output, while the agent knows which it has asked for.

use std::io;
use std::pin::Pin;
use std::time::Duration;

use axum::body::Body;
use bollard::exec::ResizeExecOptions;
use bollard::models::ExecConfig;
use drydock_engine::{FailureKind, RuntimeError};
use drydock_proto::control::exec_output::Item as Out;
use drydock_proto::control::{ExecCommand, ExecStarted, TerminalSize};
use hyper::header::{CONNECTION, CONTENT_TYPE, HOST, UPGRADE};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use rustix::process::Signal;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::mpsc;

use super::processes::Session;
use super::{DockerRuntime, connection, error, failed};
use crate::runtime::{ExecIo, ExecOrder};

/// Bytes of output that are read at a time.
const PIECE_BYTES: usize = 32 * 1_024;
/// Bytes of Docker's answer where it refuses to run a command.
const REFUSAL_BYTES_MAX: usize = 64 * 1_024;
/// Tries to size a terminal whose command may not have begun yet, and the wait between two.
const RESIZE_TRIES: u32 = 50;
const RESIZE_RETRY: Duration = Duration::from_millis(20);
/// First and longest wait between two looks whether a command without output has ended.
const LOOK_MIN: Duration = Duration::from_millis(5);
const LOOK_MAX: Duration = Duration::from_millis(500);
/// As whom commands run: ECS's agent in the container is root whatever the container's user is.
const USER: &str = "0";

/// Both directions of a connection.
pub(super) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// Runs a command to its end. Dropping this ends it.
pub(crate) async fn run(
    runtime: &DockerRuntime,
    container: &str,
    command: ExecCommand,
    io: ExecIo,
) -> Result<i32, RuntimeError> {
    if let Some(destination) = &command.connection {
        return super::forwarding::run(runtime, container, destination, io).await.map(|()| 0);
    }
    if command.attach {
        return super::console::attend(runtime, container, &command, io).await;
    }
    let ExecIo { input, orders, output } = io;
    let terminal = command.terminal;
    let config = ExecConfig {
        attach_stdin: Some(command.input),
        attach_stdout: Some(true),
        attach_stderr: Some(true),
        tty: Some(terminal),
        env: Some(command.environment.iter().map(|(name, value)| format!("{name}={value}")).collect()),
        cmd: Some(command.arguments),
        user: Some(if command.user.is_empty() { USER.to_owned() } else { command.user }),
        working_dir: Some(command.working_directory).filter(|path| !path.is_empty()),
        ..Default::default()
    };
    let id = runtime.docker.create_exec(container, config).await.map_err(|cause| error(&cause))?.id;
    let exec = Exec { runtime, id: &id };
    let (from, into) = tokio::io::split(exec.start(terminal).await?);
    // It may have ended already: then there's nobody to signal.
    let session = Session::of(exec.pid().await, container);
    let begun = output.send(Out::Started(ExecStarted::default())).await;
    let size = async {
        if let Some(size) = command.size.filter(|_| terminal) {
            exec.resize(size, RESIZE_TRIES).await;
        }
    };
    let reading = async {
        match terminal {
            _ if begun.is_err() => Ok(()),
            true => read_terminal(from, output).await,
            false => read_streams(from, output).await,
        }
    };
    let writing = async {
        size.await;
        // A command that doesn't read can still be signalled.
        tokio::join!(write(input, into), exec.obey(orders, session.as_ref()));
        // Its end is awaited.
        std::future::pending::<()>().await;
    };
    tokio::select! {
        read = reading => read.map_err(|cause| failed(format!("Docker's connection broke: {cause}")))?,
        () = writing => {}
    }
    let exit_code = exec.ended().await?;
    if let Some(session) = session {
        session.end();
    }
    Ok(exit_code)
}

/// Docker's exec.
struct Exec<'a> {
    runtime: &'a DockerRuntime,
    id: &'a str,
}

impl Exec<'_> {
    /// Starts it and gives its connection.
    async fn start(&self, terminal: bool) -> Result<Box<dyn Duplex>, RuntimeError> {
        let body = serde_json::json!({ "Detach": false, "Tty": terminal }).to_string();
        upgrade(self.runtime, &format!("exec/{}/start", self.id), body).await
    }

    /// The id of its process on the machine of Docker, which answers a little before there is one. `None`: it has ended.
    async fn pid(&self) -> Option<i64> {
        loop {
            let seen = self.runtime.docker.inspect_exec(self.id).await.ok()?;
            match seen.pid.filter(|pid| *pid > 0) {
                _ if seen.exit_code.is_some() && seen.running != Some(true) => return None,
                Some(pid) => return Some(pid),
                None => tokio::time::sleep(LOOK_MIN).await,
            }
        }
    }

    /// Gives its terminal a size, as often as it takes until there is one.
    async fn resize(&self, size: TerminalSize, tries: u32) {
        let cells = |number: u32| u16::try_from(number).unwrap_or(u16::MAX);
        let options = ResizeExecOptions { height: cells(size.rows), width: cells(size.columns) };
        for _ in 0..tries {
            if self.runtime.docker.resize_exec(self.id, options).await.is_ok() {
                return;
            }
            tokio::time::sleep(RESIZE_RETRY).await;
        }
        tracing::debug!("a terminal keeps its size");
    }

    /// Carries out what whoever asked says of it.
    async fn obey(&self, mut orders: mpsc::Receiver<ExecOrder>, session: Option<&Session>) {
        while let Some(order) = orders.recv().await {
            match order {
                ExecOrder::Size(size) => self.resize(size, 1).await,
                ExecOrder::Signal(number) => {
                    if let (Some(session), Some(signal)) = (session, Signal::from_named_raw(number)) {
                        session.signal(signal);
                    }
                }
            }
        }
    }

    /// Waits until it has ended. Its output may have been closed before.
    async fn ended(&self) -> Result<i32, RuntimeError> {
        let mut wait = LOOK_MIN;
        loop {
            let seen = self.runtime.docker.inspect_exec(self.id).await.map_err(|cause| error(&cause))?;
            if let (Some(code), false) = (seen.exit_code, seen.running == Some(true)) {
                return Ok(i32::try_from(code).unwrap_or(i32::MAX));
            }
            tokio::time::sleep(wait).await;
            wait = (wait * 2).min(LOOK_MAX);
        }
    }
}

/// Posts to a path of Docker's API that turns its connection into a command's streams.
pub(super) async fn upgrade(
    runtime: &DockerRuntime,
    path: &str,
    body: String,
) -> Result<Box<dyn Duplex>, RuntimeError> {
    let unavailable =
        |cause: &dyn std::fmt::Display| RuntimeError { kind: FailureKind::Unavailable, message: cause.to_string() };
    let connection = dial(runtime.settings.host.as_deref()).await.map_err(|cause| unavailable(&cause))?;
    let shaken = hyper::client::conn::http1::handshake(TokioIo::new(connection)).await;
    let (mut requests, connection) = shaken.map_err(|cause| unavailable(&cause))?;
    tokio::spawn(connection.with_upgrades());
    let version = runtime.docker.client_version();
    let request = Request::post(format!("/v{version}/{path}"))
        .header(HOST, "docker")
        .header(CONNECTION, "Upgrade")
        .header(UPGRADE, "tcp")
        .header(CONTENT_TYPE, "application/json")
        .body(Body::from(body));
    let request = request.map_err(|cause| failed(cause.to_string()))?;
    let answer = requests.send_request(request).await.map_err(|cause| unavailable(&cause))?;
    if answer.status() != StatusCode::SWITCHING_PROTOCOLS {
        let body = axum::body::to_bytes(Body::new(answer.into_body()), REFUSAL_BYTES_MAX).await.unwrap_or_default();
        let told: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
        let text = String::from_utf8_lossy(&body);
        return Err(failed(told["message"].as_str().unwrap_or(&text)));
    }
    let upgraded = hyper::upgrade::on(answer).await.map_err(|cause| unavailable(&cause))?;
    Ok(Box::new(TokioIo::new(upgraded)))
}

/// A connection to the engine that bollard speaks to.
async fn dial(setting: Option<&str>) -> io::Result<Pin<Box<dyn Duplex>>> {
    let host = connection::host(setting)?;
    if let Some(path) = host.strip_prefix("unix://") {
        return Ok(Box::pin(tokio::net::UnixStream::connect(path).await?));
    }
    let address = host.strip_prefix("tcp://").or(host.strip_prefix("http://")).unwrap_or(&host);
    Ok(Box::pin(tokio::net::TcpStream::connect(address.trim_end_matches('/')).await?))
}

/// Gives a command its input, and then the end of it.
pub(super) async fn write(mut from: mpsc::Receiver<Vec<u8>>, mut into: impl AsyncWrite + Unpin) {
    while let Some(bytes) = from.recv().await {
        if let Err(cause) = into.write_all(&bytes).await {
            tracing::debug!(%cause, "a command takes no more input");
        }
    }
    let _ = into.shutdown().await;
}

/// A terminal's output is as it is.
pub(super) async fn read_terminal(mut from: impl AsyncRead + Unpin, to: mpsc::Sender<Out>) -> io::Result<()> {
    loop {
        let mut piece = vec![0; PIECE_BYTES];
        let length = from.read(&mut piece).await?;
        piece.truncate(length);
        if length == 0 || to.send(Out::Output(piece)).await.is_err() {
            return Ok(());
        }
    }
}

/// Without a terminal Docker puts eight bytes before each piece: which stream, three zeros, and its length.
pub(super) async fn read_streams(mut from: impl AsyncRead + Unpin, to: mpsc::Sender<Out>) -> io::Result<()> {
    const ERRORS: u8 = 2;
    loop {
        let mut header = [0; 8];
        match from.read_exact(&mut header).await {
            Err(cause) if cause.kind() == io::ErrorKind::UnexpectedEof => return Ok(()),
            read => read?,
        };
        let [stream, _, _, _, length @ ..] = header;
        let mut left = usize::try_from(u32::from_be_bytes(length)).unwrap_or(usize::MAX);
        while left > 0 {
            let mut piece = vec![0; left.min(PIECE_BYTES)];
            from.read_exact(&mut piece).await?;
            left -= piece.len();
            let item = if stream == ERRORS { Out::Errors(piece) } else { Out::Output(piece) };
            if to.send(item).await.is_err() {
                return Ok(());
            }
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{Out, PIECE_BYTES, read_streams, read_terminal};
    use tokio::sync::mpsc;

    #[tokio::test]
    async fn bytes_stay_as_they_are() {
        let (to, mut pieces) = mpsc::channel(8);
        read_terminal(&[0_u8, 1, 2, 255][..], to).await.unwrap();
        assert_eq!(pieces.recv().await, Some(Out::Output(vec![0, 1, 2, 255])));
        assert_eq!(pieces.recv().await, None);

        let mut stream = vec![1, 0, 0, 0, 0, 0, 0, 3, 0, 10, 255, 2, 0, 0, 0, 0, 0, 0, 1, 7, 1, 0, 0, 0];
        let long = u32::try_from(PIECE_BYTES + 1).unwrap();
        stream.extend(long.to_be_bytes());
        stream.resize(stream.len() + PIECE_BYTES + 1, 9);
        let (to, mut pieces) = mpsc::channel(8);
        read_streams(&stream[..], to).await.unwrap();
        assert_eq!(pieces.recv().await, Some(Out::Output(vec![0, 10, 255])));
        assert_eq!(pieces.recv().await, Some(Out::Errors(vec![7])));
        assert_eq!(pieces.recv().await, Some(Out::Output(vec![9; PIECE_BYTES])));
        assert_eq!(pieces.recv().await, Some(Out::Output(vec![9])));
        assert_eq!(pieces.recv().await, None);
    }
}
