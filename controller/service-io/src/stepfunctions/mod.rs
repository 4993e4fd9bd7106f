//! The long polls of activities' workers, definitions in S3, relayed calls, and the spans of executions.

mod objects;
mod relay;
mod synchronous;

use std::collections::BTreeSet;

use drydock_kit::Origin;
use drydock_kit::authorization::Permission;
use drydock_kit::proto::recorded::WriteResourceRequest;
use drydock_kit::{Next, State, refused};
use drydock_leader::timers::Due;
use drydock_requests::Request;
use drydock_services::ALL;
use drydock_state::Command;
use drydock_stepfunctions::traces::{closed_since, spans};
use drydock_stepfunctions::{DEFINITION_OBJECT, is_relayed, substitute, waiting_task};
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio::time::sleep;

use super::traces;
use crate::host::answers::Answer;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::table_response;
use crate::limits::{ACTIVITY_POLL, ACTIVITY_POLL_PAUSE, ACTIVITY_POLLS_MAX, SPAN_PAUSE};
use crate::storage::objects::{object_request, read_text};
use crate::{Client, Hooks, Host, Lane};

pub(super) struct Workflows {
    polls: Semaphore,
}

impl Default for Workflows {
    fn default() -> Self {
        Self { polls: Semaphore::new(ACTIVITY_POLLS_MAX) }
    }
}

#[tonic::async_trait]
impl Hooks for Workflows {
    fn packages(&self) -> &'static [&'static str] {
        // The kinds of the service's documents begin with the second name.
        &["stepfunctions", "states"]
    }

    fn relay_lane(&self, state: &State, due: &Due) -> Option<Lane> {
        let Next::Call { service, operation, .. } = &due.action else { return None };
        is_relayed(state, &due.scope, &due.key.name)
            .then(|| Lane { name: format!("{service}:{operation}"), width: relay::CALLS_MAX })
    }

    async fn relay(&self, host: &dyn Host, request: Request, caller: &mut Caller) -> Result<Command, ApiError> {
        relay::carry_out(host, request, caller).await
    }

    async fn serve_write(&self, host: &dyn Host, mut request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
        if request.name().1 == "GetActivityTask" {
            return self.poll_activity(host, request, client.caller, client.hangup).await;
        }
        traces::inherit(&mut request, client.trace_header);
        if request.name().1 == "StartSyncExecution" {
            return synchronous::run(host, request, client).await;
        }
        host.write(request, client.caller).await
    }

    /// Reads the definition that a stack names by `DefinitionS3Location`. It may be in YAML.
    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        let (package, operation) = request.name();
        if !matches!(operation, "CreateStateMachine" | "UpdateStateMachine") {
            return Ok(None);
        }
        let invalid = |origin, message: String| ApiError::from(refused(origin, "InvalidDefinition", message));
        let mut fields = request.fields().map_err(|error| invalid(Origin::Machine, error.to_string()))?;
        let Some(location) = fields.as_object_mut().and_then(|fields| fields.remove(DEFINITION_OBJECT)) else {
            return Ok(None);
        };
        let [bucket, key] = ["Bucket", "Key"].map(|field| drydock_kit::resources::text(&location[field]));
        let object = object_request(&bucket, &key, location["Version"].as_str());
        host.authorize(caller, &Permission::of(&host.view().now().state, &caller.scope, "s3", "GetObject", &object))?;
        let refuse = |problem: String| {
            invalid(Origin::missing(&key), format!("The definition in s3://{bucket:.64}/{key:.1024} {problem}"))
        };
        let (source, _) = read_text(host, &object, refuse).await?;
        let substitutions = &location["Substitutions"];
        // A substitution in JSON may stand for a number, without quotes, so only YAML is parsed first.
        let definition = if source.trim_start().starts_with('{') {
            source
        } else {
            drydock_cloudformation::to_json(&source).map_err(|why| refuse(format!("can't be read: {why}")))?.to_string()
        };
        fields["definition"] = substitute(definition, substitutions)?.into();
        Ok(Some(Request::by_name(&ALL, package, operation, &fields)?))
    }

    async fn lead(&self, host: &dyn Host) {
        follow_executions(host).await;
    }
}

impl Workflows {
    /// Carries out GetActivityTask. It waits outside the log, and writes only when there is a task to take.
    async fn poll_activity(
        &self,
        host: &dyn Host,
        request: Request,
        caller: &Caller,
        hangup: impl Future<Output = ()>,
    ) -> Result<Answer, ApiError> {
        let full = |_| ApiError::Overloaded("Rate exceeded: too many workers are polling; retry later".to_owned());
        let _room = self.polls.try_acquire().map_err(full)?;
        host.dry_run(&request, caller).await?;
        let given = request.message::<WriteResourceRequest>().and_then(|write| write.request.parse::<Value>().ok());
        let arn = drydock_kit::resources::text(&given.unwrap_or_default()["activityArn"]);
        let (mut applied, mut hangup) = (host.view().subscribe(), std::pin::pin!(hangup));
        let mut deadline = std::pin::pin!(sleep(ACTIVITY_POLL));
        loop {
            applied.mark_unchanged();
            let has_task = waiting_task(&host.view().now().state, &caller.scope, &arn).is_some();
            if has_task {
                let answer = host.write(request.clone(), caller).await?;
                // Another worker may have been faster.
                if answer.response.to_json().is_ok_and(|json| json != b"{}") {
                    return Ok(answer);
                }
            }
            tokio::select! {
                () = &mut hangup => break,
                () = &mut deadline => break,
                _ = applied.changed() => sleep(ACTIVITY_POLL_PAUSE).await,
            }
        }
        Ok(host.answer(table_response(&request, &json!({}))?))
    }
}

/// On the leader, adds the spans of each execution that closes.
async fn follow_executions(host: &dyn Host) {
    // Several entries can have the same time.
    let (mut applied, mut since, mut known) = (host.view().subscribe(), host.view().now().state.now(), BTreeSet::new());
    while applied.changed().await.is_ok() {
        sleep(SPAN_PAUSE).await;
        let state = &host.view().now().state;
        if !host.services().traces.wants_own_spans(state) {
            since = state.now();
            continue;
        }
        // The clock may have been set back.
        since = since.min(state.now());
        let mut latest = BTreeSet::new();
        for scope in state.scopes() {
            for (at, name) in closed_since(state, scope, since) {
                let key = (scope.region.clone(), scope.account.clone(), name.to_owned());
                if !known.contains(&key) {
                    host.services().traces.add(spans(state, scope, name));
                }
                latest.extend((at >= state.now()).then_some(key));
            }
        }
        (since, known) = (state.now(), latest);
    }
}
