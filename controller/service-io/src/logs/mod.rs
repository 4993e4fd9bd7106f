//! CloudWatch Logs and Firehose. The state has the groups and streams, and the agents have the events.

mod calls;
mod events;
pub(super) mod firehose;
mod flows;
pub mod live_tail;
mod loops;
mod queries;
mod scan;
mod subscriptions;

use drydock_model::arn::Scope;
use drydock_model::error::Origin::{self, Gap};
use drydock_proto::agent::AnnounceLogMetricsRequest;
use drydock_proto::logs::{FilterLogEventsRequest, FilterLogEventsResponse};
use drydock_requests::stores::log_groups;
use drydock_requests::{Request, Response, logs};
use drydock_state::{Command, State};
use serde_json::Value;

use crate::host::answers::unexpected;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::limits::TIMER_LOG_CALLS_MAX;
use crate::{Hooks, Host, Lane};

#[derive(Default)]
pub(super) struct Logs {
    flows: flows::Flows,
    queries: queries::Queries,
    tails: live_tail::Quota,
}

/// FilterLogEvents for a query, a live tail or the dashboard, whose caller is already authorized.
pub async fn search(
    host: &dyn Host,
    scope: &Scope,
    request: FilterLogEventsRequest,
) -> Result<FilterLogEventsResponse, ApiError> {
    let caller = Caller::named(scope.clone(), "controller".to_owned());
    match host.write(Request::Logs(request.into()), &caller).await?.response {
        Response::Logs(logs::Response::FilterLogEvents(page)) => Ok(*page),
        _ => Err(unexpected("FilterLogEvents")),
    }
}

/// Has the leader read the embedded metrics that an agent has announced.
pub fn read_embedded_metrics(host: &dyn Host, announcement: &AnnounceLogMetricsRequest) {
    host.services().logs.flows.take_announcement(&host.view().now().state, announcement);
}

#[tonic::async_trait]
impl Hooks for Logs {
    fn packages(&self) -> &'static [&'static str] {
        &["logs"]
    }

    async fn serve_on_leader(
        &self,
        host: &dyn Host,
        request: &Request,
        caller: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        let Request::Logs(request) = request else { return Ok(None) };
        if let Some(response) = self.queries.serve(host, request, caller)? {
            return Ok(Some(Response::Logs(response)));
        }
        Ok(events::serve(host, request, caller).await.transpose()?.map(Response::Logs))
    }

    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        if request.name().1 == "PutSubscriptionFilter" {
            subscriptions::test_destination(host, request, caller).await?;
        }
        Ok(None)
    }

    async fn lead(&self, host: &dyn Host) {
        self.flows.run(host).await;
    }

    fn read(&self, host: &dyn Host, state: &State, scope: &Scope, request: &Request) -> Result<Response, ApiError> {
        let Request::Logs(request) = request else { return host.read_state(state, scope, request) };
        if matches!(request, logs::Request::StartLiveTail(_)) {
            let text = "StartLiveTail responds with a stream, which only the AWS port can send.";
            return Err(drydock_kit::refused(Gap, "InvalidOperationException", text).into());
        }
        Ok(Response::Logs(log_groups::read(state, scope, request)?))
    }

    /// Log events go to an agent, which may be slow.
    fn lane(&self, operation: &str, _: &Value) -> Option<Lane> {
        (operation == "PutLogEvents").then(|| Lane { name: "log events".to_owned(), width: TIMER_LOG_CALLS_MAX })
    }

    async fn serve_timer(
        &self,
        host: &dyn Host,
        request: &mut Request,
        caller: &Caller,
    ) -> Result<Option<Command>, ApiError> {
        match self.serve_on_leader(host, request, caller).await {
            // The entry has nothing to do but tell the document.
            Ok(response) => Ok(response.map(|_| Command::Reap(Vec::new()))),
            Err(error @ ApiError::Aws(_)) => Err(error),
            Err(error) => {
                Err(drydock_kit::refused(Origin::Machine, "ServiceUnavailableException", error.to_string()).into())
            }
        }
    }
}
