//! ECS Exec for AWS's clients: ExecuteCommand or StartSession gives a session, `session-manager-plugin` comes with its token over a
//! WebSocket, and the two ends speak Session Manager's data channel. What runs the command is the same as for `drydock exec`.

mod forwarding;
mod listing;
mod systems_manager;
pub(crate) mod tickets;

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;

use axum::body::Body;
use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use drydock_model::arn::short_name;
use drydock_model::error::AwsError;
use drydock_model::error::Origin::{self, Aws};
use drydock_model::requests;
use drydock_proto::control::exec_input::Item as In;
use drydock_proto::control::exec_output::Item as Out;
use drydock_proto::control::{ExecCommand, ExecInput, ExecTarget, TerminalSize};
use drydock_proto::ecs::{ExecuteCommandRequest, ExecuteCommandResponse, Session};
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_state::query::{ExecPlace, Query};
use drydock_wire::session::channel::{Channel, ClientMessage, SessionType, Stamp};
use futures_sink::Sink as _;
use futures_util::{Stream as _, StreamExt as _};
use hyper_util::rt::TokioIo;
use listing::Listing;
use serde::Deserialize;
use tickets::Purpose;
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep_until, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tokio_websockets::{Limits, Message, ServerBuilder, WebSocketStream};

use crate::access::grant::Grant;
use crate::control::execs::Outputs;
use crate::core::Core;
use crate::limits::{
    EXEC_INPUTS_MAX, EXEC_START_MAX, SESSION_INBOX_MAX, SESSION_INPUT_BYTES_MAX, SESSION_LOOK,
    SESSION_MESSAGE_BYTES_MAX, SESSION_SETTLE_MAX,
};
use crate::membership::identity;
use crate::ports::grpc::exec;

/// Where sessions are, below the controller's URL for AWS's clients.
pub(super) const PATH: &str = "/v1/data-channel/{session}";
/// What a key is joined with to show that this is a WebSocket's end (RFC 6455 §1.3).
const MAGIC: &str = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

/// Bytes of input that a command is sent at a time.
const PIECE_BYTES: usize = 32 * 1_024;

/// The client's first message.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Opening {
    token_value: String,
}

/// Answers a request to become a WebSocket.
pub(super) async fn open(State(core): State<Arc<Core>>, Path(session): Path<String>, request: Request) -> Response {
    let Some(accept) = accept(request.headers()) else {
        return (StatusCode::UPGRADE_REQUIRED, "a session is a WebSocket").into_response();
    };
    let mut request = request;
    let upgrade = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        let Ok(upgraded) = upgrade.await else { return };
        let limits = Limits::default().max_payload_len(Some(SESSION_MESSAGE_BYTES_MAX));
        let socket = ServerBuilder::new().limits(limits).serve(TokioIo::new(upgraded));
        let held = OpenSession {
            core,
            session,
            socket,
            channel: Channel::default(),
            keys: Keys::default(),
            inbox: VecDeque::new(),
        };
        if let Err(error) = held.hold().await {
            tracing::debug!(error, "a session of AWS's client ended");
        }
    });
    let switched = Response::builder()
        .status(StatusCode::SWITCHING_PROTOCOLS)
        .header(header::CONNECTION, "Upgrade")
        .header(header::UPGRADE, "websocket")
        .header(header::SEC_WEBSOCKET_ACCEPT, accept);
    switched.body(Body::empty()).unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
}

/// What the client's key is answered with; `None` where it wants no WebSocket of the one version that there is.
fn accept(headers: &HeaderMap) -> Option<HeaderValue> {
    let said = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let upgrades = said(header::UPGRADE).is_some_and(|to| to.eq_ignore_ascii_case("websocket"));
    let key =
        said(header::SEC_WEBSOCKET_KEY).filter(|_| upgrades && said(header::SEC_WEBSOCKET_VERSION) == Some("13"))?;
    let digest = sha1_smol::Sha1::from(format!("{key}{MAGIC}")).digest().bytes();
    HeaderValue::from_str(&BASE64.encode(digest)).ok()
}

type Socket = WebSocketStream<TokioIo<hyper::upgrade::Upgraded>>;

/// A session under way.
struct OpenSession {
    core: Arc<Core>,
    session: String,
    socket: Socket,
    channel: Channel,
    keys: Keys,
    /// What came while something was sent.
    inbox: VecDeque<Message>,
}

/// Input that waits for the command to read: meanwhile its output goes on.
#[derive(Debug)]
struct Keys {
    waiting: VecDeque<Vec<u8>>,
    waiting_bytes: usize,
    /// Bytes that the command has room for. `None`: its agent doesn't count.
    room: Option<usize>,
}

impl Default for Keys {
    fn default() -> Self {
        // None before the command has begun.
        Self { waiting: VecDeque::new(), waiting_bytes: 0, room: Some(0) }
    }
}

impl Keys {
    fn has_room(&self) -> bool {
        self.waiting_bytes < SESSION_INPUT_BYTES_MAX
    }

    fn push(&mut self, bytes: &[u8]) {
        self.waiting_bytes += bytes.len();
        self.waiting.extend(bytes.chunks(PIECE_BYTES).map(<[u8]>::to_vec));
    }

    fn start(&mut self, input_ahead: u32) {
        self.room = Some(input_ahead as usize).filter(|bytes| *bytes > 0);
    }

    fn make_room(&mut self, taken_bytes: u32) {
        self.room = self.room.map(|room| room + taken_bytes as usize);
    }

    /// The next that the command has room for.
    fn next(&mut self) -> Option<Vec<u8>> {
        let next = self.waiting.front()?.len();
        if let Some(room) = &mut self.room {
            *room = room.checked_sub(next)?;
        }
        self.waiting_bytes -= next;
        self.waiting.pop_front()
    }
}

impl OpenSession {
    /// Until its end. Errors are for our log: the client has been told what matters to it.
    async fn hold(mut self) -> Result<(), String> {
        let (Purpose { target, session_type, grant, .. }, termination) = self.target().await?;
        let core = Arc::clone(&self.core);
        let lost_access = || Err("the caller has lost access".to_owned());
        if !grant.holds(&core).await {
            return lost_access();
        }
        let why = tokio::select! {
            ended = Box::pin(self.run(target, session_type)) => ended?,
            () = termination.notified() => "The session was terminated.".to_owned(),
            () = grant.ended(&core) => return lost_access(),
        };
        let closed = Channel::close(&self.session, &why, self.stamp());
        self.send(closed).await?;
        let mut socket = Pin::new(&mut self.socket);
        poll_fn(|cx| socket.as_mut().poll_close(cx)).await.map_err(|error| error.to_string())
    }

    /// Returns the text that the client shows at the end.
    async fn run(&mut self, target: ExecTarget, session_type: SessionType) -> Result<String, String> {
        let begin = self.channel.begin(session_type, self.stamp());
        self.send(begin).await?;
        while self.heard().await? != ClientMessage::Ready {}
        if session_type != SessionType::Terminal {
            return self.forward(&target).await;
        }
        let (to, inputs) = mpsc::channel(EXEC_INPUTS_MAX);
        let outputs = match exec::open(&self.core, target, ReceiverStream::new(inputs)).await {
            Ok(outputs) => outputs,
            Err(status) => return Ok(status.message().to_owned()),
        };
        let complete = self.channel.complete(self.stamp());
        self.send(complete).await?;
        let why = self.pass(&to, outputs).await?;
        self.settle().await?;
        Ok(why)
    }

    /// What the session is for, if the client has its token.
    async fn target(&mut self) -> Result<(Purpose, Arc<Notify>), String> {
        // The plugin pings at the same time, and either may be first.
        let first = timeout(EXEC_START_MAX, Self::next(&mut self.socket, &mut self.inbox)).await;
        let first = first.map_err(|_| "no first message")??;
        let opening: Opening = serde_json::from_slice(first.as_payload()).map_err(|error| error.to_string())?;
        let ticket = self.core.tickets.take(&self.session, &opening.token_value, self.core.clock.wall_ms());
        ticket.ok_or_else(|| "there is no such session, or its token is another".to_owned())
    }

    /// Joins the client and the command. Gives what the client shall show at the end; nothing where all went well.
    async fn pass(&mut self, to: &mpsc::Sender<ExecInput>, mut outputs: Outputs) -> Result<String, String> {
        let gone = |_| "the command takes no more".to_owned();
        let say = |item| ExecInput { item: Some(item) };
        let mut look = Instant::now() + SESSION_LOOK;
        loop {
            // The way to the command is never full: no more is on it than the command has room for.
            while let Some(bytes) = self.keys.next() {
                to.send(say(In::Input(bytes))).await.map_err(gone)?;
            }
            tokio::select! {
                output = outputs.next(), if self.channel.has_room() => {
                    let item = match output {
                        Some(Ok(output)) => output.item,
                        Some(Err(status)) => return Ok(status.message().to_owned()),
                        None => return Ok("the controller stops".to_owned()),
                    };
                    match item {
                        Some(Out::Output(bytes) | Out::Errors(bytes)) => {
                            let output = self.channel.output(bytes, self.stamp());
                            self.send(output).await?;
                        }
                        Some(Out::ExitCode(_)) => return Ok(String::new()),
                        Some(Out::Failure(why)) => return Ok(why),
                        Some(Out::Started(started)) => self.keys.start(started.input_ahead),
                        Some(Out::Taken(bytes)) => self.keys.make_room(bytes),
                        None => {}
                    }
                }
                heard = Self::next(&mut self.socket, &mut self.inbox) => match self.take(&heard?).await? {
                    ClientMessage::Input(bytes) => self.keys.push(&bytes),
                    ClientMessage::Size { rows, columns } => {
                        to.send(say(In::Size(TerminalSize { rows, columns }))).await.map_err(gone)?;
                    }
                    ClientMessage::End => return Ok(String::new()),
                    ClientMessage::Ready | ClientMessage::Nothing => {}
                },
                () = sleep_until(look) => {
                    look = Instant::now() + SESSION_LOOK;
                    self.again().await?;
                }
            }
        }
    }

    /// Waits until the client has all output: it ends at the last message.
    async fn settle(&mut self) -> Result<(), String> {
        let deadline = Instant::now() + SESSION_SETTLE_MAX;
        while !self.channel.is_settled() && Instant::now() < deadline {
            match timeout(SESSION_LOOK, Self::next(&mut self.socket, &mut self.inbox)).await {
                Ok(heard) => drop(self.take(&heard?).await?),
                Err(_) => self.again().await?,
            }
        }
        Ok(())
    }

    async fn heard(&mut self) -> Result<ClientMessage, String> {
        let heard = timeout(EXEC_START_MAX, Self::next(&mut self.socket, &mut self.inbox)).await;
        let heard = heard.map_err(|_| "no answer")??;
        self.take(&heard).await
    }

    /// The next message with content. Receives and nothing else, so that it may be abandoned.
    async fn next(socket: &mut Socket, inbox: &mut VecDeque<Message>) -> Result<Message, String> {
        loop {
            let message = match inbox.pop_front() {
                Some(message) => message,
                None => socket.next().await.ok_or("the client is gone")?.map_err(|error| error.to_string())?,
            };
            if message.is_binary() || message.is_text() {
                return Ok(message);
            }
        }
    }

    async fn take(&mut self, message: &Message) -> Result<ClientMessage, String> {
        let stamp = self.stamp();
        let (heard, acknowledgement) = self.channel.hear(message.as_payload(), self.keys.has_room(), stamp);
        if let Some(acknowledgement) = acknowledgement {
            self.send(acknowledgement).await?;
        }
        Ok(heard)
    }

    async fn again(&mut self) -> Result<(), String> {
        for message in self.channel.again(self.core.clock.wall_ms()) {
            self.send(message).await?;
        }
        Ok(())
    }

    /// Reads on meanwhile: a client that is sending may take nothing before it is done.
    async fn send(&mut self, bytes: Vec<u8>) -> Result<(), String> {
        let Self { socket, inbox, .. } = self;
        let mut message = Some(Message::binary(bytes));
        let sent = poll_fn(|cx| {
            let mut socket = Pin::new(&mut *socket);
            loop {
                let ready = match message {
                    Some(_) => socket.as_mut().poll_ready(cx),
                    None => socket.as_mut().poll_flush(cx),
                };
                if let Poll::Ready(ready) = ready {
                    match message.take().filter(|_| ready.is_ok()) {
                        Some(message) => socket.as_mut().start_send(message)?,
                        None => return Poll::Ready(ready),
                    }
                } else if inbox.len() < SESSION_INBOX_MAX
                    && let Poll::Ready(Some(come)) = socket.as_mut().poll_next(cx)
                {
                    inbox.push_back(come?);
                } else {
                    return Poll::Pending;
                }
            }
        });
        sent.await.map_err(|error: tokio_websockets::Error| error.to_string())
    }

    fn stamp(&self) -> Stamp {
        Stamp { now_ms: self.core.clock.wall_ms(), id: self.core.seeds.next() }
    }
}

impl Core {
    /// ExecuteCommand: a session for whoever comes to this controller with its token.
    ///
    /// # Errors
    /// ECS's exceptions.
    pub(crate) fn execute_command(
        &self,
        state: &drydock_state::State,
        caller: &Caller,
        request: &ExecuteCommandRequest,
    ) -> Result<ExecuteCommandResponse, ApiError> {
        requests::tasks::execute_command(request)?;
        let query = Query::new(state, &caller.scope);
        let place = query.exec_place(request.cluster.as_deref(), request.task(), request.container.as_deref())?;
        drydock_service_io::like_aws::check_exec(state, &caller.scope, &place)?;
        let command = command(request.command());
        let command =
            command.ok_or_else(|| AwsError::invalid_parameter(Aws, "The command can't be split into words."))?;
        let listing = self.listing(caller, &place, systems_manager::EXECUTE_COMMAND);
        let session = self.issue_session(caller, &place, command, SessionType::Terminal, listing)?;
        Ok(ExecuteCommandResponse {
            cluster_arn: Some(place.cluster_arn),
            container_arn: Some(place.container_arn),
            container_name: Some(place.container),
            interactive: Some(true),
            session: Some(session),
            task_arn: Some(place.task_arn),
        })
    }

    fn listing(&self, caller: &Caller, place: &ExecPlace, document: &str) -> Listing {
        Listing {
            task_arn: place.task_arn.clone(),
            target: format!(
                "ecs:{}_{}_{}",
                short_name(&place.cluster_arn),
                short_name(&place.task_arn),
                place.runtime_id
            ),
            owner: caller.principal.clone(),
            document: document.to_owned(),
            reason: None,
            started_at: self.clock.wall_ms(),
        }
    }

    fn issue_session(
        &self,
        caller: &Caller,
        place: &ExecPlace,
        command: ExecCommand,
        session_type: SessionType,
        listing: Listing,
    ) -> Result<Session, ApiError> {
        let url = self.aws_url.as_deref();
        let url =
            url.ok_or_else(|| AwsError::client(Origin::Machine, "This controller serves no AWS client (aws.listen)."))?;
        let target = ExecTarget {
            cluster: place.cluster_arn.clone(),
            task: place.task_arn.clone(),
            container: place.container.clone(),
            command: Some(command),
            region: caller.scope.region.clone(),
            session_id: String::new(),
        };
        let random = [identity::random(), identity::random()];
        let [Ok(id), Ok(token)] = random else {
            return Err(ApiError::Unavailable("the operating system gives no randomness".to_owned()));
        };
        let purpose = Purpose { target, session_type, grant: Grant::of(self, caller), listing };
        let session = self.tickets.issue(purpose, url, [id, token], self.clock.wall_ms());
        session.ok_or_else(|| ApiError::Overloaded("too many sessions wait for their clients".to_owned()))
    }
}

/// Gives a client that asked by HTTPS an encrypted session, at the host name for which that client has verified the certificate.
/// A controller in a container is also reached by the client's host name.
pub(super) fn follow_client(core: &Core, response: &mut drydock_requests::Response, head: &axum::http::request::Parts) {
    use drydock_requests::{Response, ssm};
    let url = match response {
        Response::ExecuteCommand(response) => response.session.as_mut().and_then(|session| session.stream_url.as_mut()),
        Response::Ssm(ssm::Response::StartSession(response)) => response.stream_url.as_mut(),
        _ => None,
    };
    let is_encrypted = super::connections::is_encrypted(head);
    if let Some(url) = url
        && let Some(host) = drydock_aws_http::header(&head.headers, "host")
        && (is_encrypted || super::shared::SharedPort::of_container(core).is_some())
    {
        let scheme = if is_encrypted { "wss" } else { "ws" };
        *url = format!("{scheme}://{host}/{}", url.splitn(4, '/').last().unwrap_or_default());
    }
}

/// What a session runs: the words of a command line, on a terminal. A shell's signs mean nothing: ECS has no shell there.
pub(crate) fn command(line: &str) -> Option<ExecCommand> {
    let arguments = shlex::split(line).filter(|words| !words.is_empty())?;
    Some(ExecCommand {
        arguments,
        terminal: true,
        input: true,
        environment: BTreeMap::from([("TERM".to_owned(), "xterm-256color".to_owned())]),
        ..ExecCommand::default()
    })
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{HeaderMap, accept, command};

    /// The example of RFC 6455 §1.3.
    #[test]
    fn a_key_is_answered() {
        let mut headers = HeaderMap::new();
        headers.insert("upgrade", "WebSocket".parse().unwrap());
        headers.insert("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ==".parse().unwrap());
        assert_eq!(accept(&headers), None);
        headers.insert("sec-websocket-version", "13".parse().unwrap());
        assert_eq!(accept(&headers).unwrap(), "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    }

    #[test]
    fn a_line_is_words() {
        assert_eq!(command("sh -c 'ls | wc'").unwrap().arguments, ["sh", "-c", "ls | wc"]);
        assert!(command("").is_none() && command("sh 'x").is_none());
    }
}
