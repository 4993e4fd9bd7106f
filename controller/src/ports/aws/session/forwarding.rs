//! Port forwarding. Each of the client's connections reaches the task's agent as a command does, with the same checks and limits.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::BytesMut;
use drydock_proto::control::exec_input::Item as In;
use drydock_proto::control::exec_output::Item as Out;
use drydock_proto::control::{EndOfInput, ExecInput, ExecTarget};
use drydock_wire::session::channel::ClientMessage;
use drydock_wire::session::frames::{Command, Frame};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::sync::mpsc;
use tokio::time::{Instant, interval};
use tokio_stream::StreamMap;
use tokio_stream::wrappers::ReceiverStream;

use super::{Keys, OpenSession};
use crate::control::execs::Outputs;
use crate::core::Core;
use crate::limits::{
    EXEC_INPUTS_MAX, SESSION_CONNECTIONS_MAX, SESSION_FORWARDED_BYTES_MAX, SESSION_IDLE_MAX, SESSION_INPUT_BYTES_MAX,
    SESSION_LOOK,
};
use crate::ports::grpc::exec;

/// The connections of a session, by the client's ids.
#[derive(Default)]
struct Connections {
    inputs: BTreeMap<u32, Input>,
    outputs: StreamMap<u32, Outputs>,
}

struct Input {
    agent: mpsc::Sender<ExecInput>,
    queue: Keys,
    phase: Phase,
}

#[derive(PartialEq)]
enum Phase {
    Open,
    /// The client has closed the connection, but some of its bytes may still be queued.
    Closing,
    Closed,
}

impl Input {
    /// Sends as much as the agent has room for. If the agent has left, the connection's output reports that.
    async fn flush(&mut self) {
        while let Some(bytes) = self.queue.next() {
            drop(self.agent.send(ExecInput { item: Some(In::Input(bytes)) }).await);
        }
        if self.phase == Phase::Closing && self.queue.waiting.is_empty() {
            self.phase = Phase::Closed;
            drop(self.agent.send(ExecInput { item: Some(In::EndOfInput(EndOfInput {})) }).await);
        }
    }
}

impl Connections {
    /// Carries out a frame of the client, and returns the reply.
    async fn receive(&mut self, core: &Arc<Core>, target: &ExecTarget, frame: Frame) -> Option<Frame> {
        let id = frame.connection;
        match frame.command {
            Command::KeepAlive => return Some(frame),
            Command::Open if self.inputs.len() >= SESSION_CONNECTIONS_MAX => return Some(self.close(id)),
            Command::Open => self.open(Arc::clone(core), target.clone(), id),
            Command::Data => self.inputs.get_mut(&id)?.queue.push(&frame.data),
            Command::Close => {
                self.inputs.get_mut(&id).filter(|input| input.phase == Phase::Open)?.phase = Phase::Closing
            }
        }
        self.inputs.get_mut(&id)?.flush().await;
        None
    }

    /// Connecting is the first step of the output, so it doesn't delay the other connections.
    fn open(&mut self, core: Arc<Core>, target: ExecTarget, id: u32) {
        let (agent, inputs) = mpsc::channel(EXEC_INPUTS_MAX);
        let opening = async move { exec::open(&core, target, ReceiverStream::new(inputs)).await };
        self.outputs.insert(id, stream::once(opening).try_flatten().boxed());
        self.inputs.insert(id, Input { agent, queue: Keys::default(), phase: Phase::Open });
    }

    fn close(&mut self, id: u32) -> Frame {
        self.inputs.remove(&id);
        self.outputs.remove(&id);
        Frame::signal(Command::Close, id)
    }

    /// Carries out a message of the agent, and returns the frame for the client.
    async fn relay(&mut self, id: u32, item: Out) -> Option<Frame> {
        let input = self.inputs.get_mut(&id)?;
        match item {
            Out::Started(started) => input.queue.start(started.input_ahead),
            Out::Taken(bytes) => input.queue.make_room(bytes),
            // As in TCP, data for a closed connection resets it.
            Out::Output(data) if input.phase != Phase::Closed => {
                return Some(Frame { command: Command::Data, connection: id, data });
            }
            _ => return Some(self.close(id)),
        }
        input.flush().await;
        None
    }
}

impl OpenSession {
    /// Forwards connections until the session ends. Returns the text that the client shows then.
    pub(super) async fn forward(&mut self, target: &ExecTarget) -> Result<String, String> {
        let complete = self.channel.complete(self.stamp());
        self.send(complete).await?;
        let mut connections = Connections::default();
        let mut received = BytesMut::new();
        let mut ticks = interval(SESSION_LOOK);
        let mut last_used = Instant::now();
        loop {
            let queued: usize = connections.inputs.values().map(|input| input.queue.waiting_bytes).sum();
            if queued > SESSION_FORWARDED_BYTES_MAX {
                return Ok("The destination doesn't read its data fast enough.".to_owned());
            }
            // The plugin slows down only if we stop reading. But a full window needs its acknowledgements, which are behind its data.
            let may_read = queued < SESSION_INPUT_BYTES_MAX || !self.channel.has_room();
            tokio::select! {
                Some((id, output)) = connections.outputs.next(), if self.channel.has_room() => {
                    last_used = Instant::now();
                    match output {
                        Ok(output) => self.pass_output(&mut connections, id, output.item).await?,
                        Err(status) => return Ok(status.message().to_owned()),
                    }
                }
                message = Self::next(&mut self.socket, &mut self.inbox), if may_read => match self.take(&message?).await? {
                    ClientMessage::Input(bytes) => received.extend_from_slice(&bytes),
                    ClientMessage::End => return Ok(String::new()),
                    _ => {}
                },
                _ = ticks.tick() => self.again().await?,
            }
            if last_used.elapsed() > SESSION_IDLE_MAX {
                return Ok("The session has timed out because it was idle.".to_owned());
            }
            while let Some(frame) = Frame::decode(&mut received).transpose() {
                let reply = match frame {
                    Ok(frame) => connections.receive(&self.core, target, frame).await,
                    Err(problem) => return Ok(problem.to_owned()),
                };
                match reply {
                    Some(reply) if self.channel.has_room() => self.send_frame(&reply).await?,
                    // Refusals must not pile up for a client that acknowledges nothing, and a dropped refusal would leave it waiting.
                    Some(Frame { command: Command::Close, .. }) => {
                        return Ok("The session has too many connections.".to_owned());
                    }
                    _ => {}
                }
            }
        }
    }

    async fn pass_output(&mut self, connections: &mut Connections, id: u32, item: Option<Out>) -> Result<(), String> {
        let Some(item) = item else { return Ok(()) };
        if let Out::Failure(cause) = &item {
            // The plugin has no way to show the cause.
            tracing::warn!(session = self.session, cause, "a forwarded connection has failed");
            let flag = self.channel.connection_failed(self.stamp());
            self.send(flag).await?;
        }
        match connections.relay(id, item).await {
            Some(frame) => self.send_frame(&frame).await,
            None => Ok(()),
        }
    }

    async fn send_frame(&mut self, frame: &Frame) -> Result<(), String> {
        let message = self.channel.output(frame.encode(), self.stamp());
        self.send(message).await
    }
}
