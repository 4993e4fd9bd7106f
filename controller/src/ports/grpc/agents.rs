//! Where agents come: their sessions with the leader, the logs that they push, and the commands that they run.

use std::sync::Arc;

use drydock_access::MemberRow;
use drydock_model::requests::logs;
use drydock_proto::agent::agent_control_server::AgentControl;
use drydock_proto::agent::controller_message::Message;
use drydock_proto::agent::{
    AgentMessage, AnnounceLogMetricsRequest, AnnounceLogMetricsResponse, ControllerMessage, ExecMessage,
    FetchLogEventsRequest, FetchLogEventsResponse, LogAnswer, LogAnswered, LogChunk, PushLogsResponse, Refused,
    ReviewLogsRequest, ReviewLogsResponse,
};
use drydock_proto::control::ExecInput;
use drydock_service_io::host::caller::Rights;
use drydock_service_io::logs::read_embedded_metrics;
use futures_util::stream::{BoxStream, StreamExt as _};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use crate::access::guard;
use crate::core::Core;
use crate::leader::Leader;
use crate::leader::logs::lines_of;
use crate::leader::sessions::session;
use crate::limits::{EXEC_START_MAX, LOG_START_MAX, SESSION_MESSAGES_AHEAD_MAX};

/// The service.
pub(crate) struct AgentApi {
    pub(crate) core: Arc<Core>,
}

impl AgentApi {
    fn leader(&self) -> Result<Arc<Leader>, Status> {
        self.core.leader.load_full().ok_or_else(|| Status::unavailable("this controller doesn't lead"))
    }
}

#[tonic::async_trait]
impl AgentControl for AgentApi {
    type SessionStream = BoxStream<'static, Result<ControllerMessage, Status>>;

    async fn session(
        &self,
        request: Request<Streaming<AgentMessage>>,
    ) -> Result<Response<Self::SessionStream>, Status> {
        let (down, messages) = mpsc::channel(SESSION_MESSAGES_AHEAD_MAX);
        let caller = guard::caller(&request)?;
        match self.core.leader.load_full() {
            // Only the leader is sure to know a new member.
            Some(_) if matches!(caller.rights, Rights::Nothing(_)) => {
                let state = &self.core.read_strong().await?.state;
                let deregistered = match MemberRow::of(state, &caller.principal) {
                    Some(row) if !row.is_deregistered(state) => {
                        return Err(Status::unavailable("the leader is starting; retry"));
                    }
                    row => row.is_some(),
                };
                let reason =
                    "it is no longer a member of the cluster: empty its data folder, and join with a new token"
                        .to_owned();
                let _ = down.try_send(Ok(ControllerMessage {
                    message: Some(Message::Refused(Refused { reason, deregistered })),
                }));
            }
            Some(leader) => {
                let held =
                    session::run(Arc::clone(&self.core), Arc::clone(&leader), caller, request.into_inner(), down);
                leader.spawn_watching(held);
            }
            None => {
                let redirect = Message::Redirect(session::redirect(&self.core));
                // There is room for one.
                let _ = down.try_send(Ok(ControllerMessage { message: Some(redirect) }));
            }
        }
        Ok(Response::new(ReceiverStream::new(messages).boxed()))
    }

    async fn answer_log_query(&self, request: Request<LogAnswer>) -> Result<Response<LogAnswered>, Status> {
        if self.leader()?.log_queries.answered(request.into_inner()) {
            return Ok(Response::new(LogAnswered {}));
        }
        Err(Status::not_found("nobody waits for this answer (any more)"))
    }

    async fn fetch_log_events(
        &self,
        request: Request<FetchLogEventsRequest>,
    ) -> Result<Response<FetchLogEventsResponse>, Status> {
        let events = self.leader()?.log_queries.events(&request.into_inner().query_id);
        let events = events.ok_or_else(|| Status::not_found("nobody waits for this (any more)"))?;
        Ok(Response::new(FetchLogEventsResponse { events }))
    }

    async fn announce_log_metrics(
        &self,
        request: Request<AnnounceLogMetricsRequest>,
    ) -> Result<Response<AnnounceLogMetricsResponse>, Status> {
        self.leader()?;
        read_embedded_metrics(self.core.host(), request.get_ref());
        Ok(Response::new(AnnounceLogMetricsResponse {}))
    }

    async fn review_logs(&self, request: Request<ReviewLogsRequest>) -> Result<Response<ReviewLogsResponse>, Status> {
        let ReviewLogsRequest { group_arn, streams } = request.into_inner();
        let (scope, name) =
            logs::of_arn(&group_arn).ok_or_else(|| Status::invalid_argument("not a log group's ARN"))?;
        // What a state that is behind doesn't know yet would be deleted.
        let version = self.core.read_strong().await?;
        let Some(group) = version.state.log_group(&scope, name) else {
            return Ok(Response::new(ReviewLogsResponse { keep_from: 0, deleted: streams }));
        };
        let is_gone = |stream: &String| version.state.log_stream(&group.key, stream).is_none();
        let deleted = streams.into_iter().filter(is_gone).collect();
        // By a clock that may still be wrong nothing is too old.
        let keep_from = self.core.clock.steady_ms().map_or(0, |now| group.keep_from(now));
        Ok(Response::new(ReviewLogsResponse { keep_from, deleted }))
    }

    type ExecStream = BoxStream<'static, Result<ExecInput, Status>>;

    async fn exec(&self, request: Request<Streaming<ExecMessage>>) -> Result<Response<Self::ExecStream>, Status> {
        let mut messages = request.into_inner();
        let first = tokio::time::timeout(EXEC_START_MAX, messages.message()).await;
        let first = first.map_err(|_| Status::deadline_exceeded("no first message came"))??.unwrap_or_default();
        let inputs = self.core.execs.take(&first.exec_id, messages);
        let inputs = inputs.ok_or_else(|| Status::not_found("nobody waits for this command (any more)"))?;
        Ok(Response::new(inputs.map(Ok).boxed()))
    }

    async fn push_logs(&self, request: Request<Streaming<LogChunk>>) -> Result<Response<PushLogsResponse>, Status> {
        let mut chunks = request.into_inner();
        let leader = self.leader()?;
        let first = tokio::time::timeout(LOG_START_MAX, chunks.message()).await;
        let first = first.map_err(|_| Status::deadline_exceeded("no first chunk came"))??;
        let Some(first) = first else { return Ok(Response::new(PushLogsResponse {})) };
        let feed =
            leader.logs.take(&first.read_id).ok_or_else(|| Status::not_found("nobody reads these logs (any more)"))?;
        let mut next = first;
        loop {
            let end = next.end;
            // Waits for a slow reader, and so lets the agent wait.
            if feed.send(lines_of(next)).await.is_err() {
                return Err(Status::cancelled("the reader is gone"));
            }
            if end {
                return Ok(Response::new(PushLogsResponse {}));
            }
            let chunk = tokio::select! {
                chunk = chunks.message() => chunk,
                () = feed.closed() => return Err(Status::cancelled("the reader is gone")),
                () = leader.cancel.cancelled() => {
                    let _ = feed.try_send(Err(Status::unavailable("the leader of the controllers changed; ask again")));
                    return Err(Status::unavailable("this controller no longer leads"));
                }
            };
            // Not the end of the log: the agent went away in the middle of it.
            let Ok(Some(chunk)) = chunk else {
                let _ =
                    feed.send(Err(Status::unavailable("the agent that sent the logs disconnected; try again"))).await;
                return Err(Status::cancelled("the last chunk didn't come"));
            };
            next = chunk;
        }
    }
}
