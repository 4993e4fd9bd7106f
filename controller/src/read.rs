//! The path of a read: from the replica that was asked, as fresh as the client wishes.

use std::sync::Arc;

use drydock_access::masks;
use drydock_kit::proto::recorded;
use drydock_model::error::AwsError;
use drydock_requests::{Request, Response, answer, references};
use drydock_state::command::SCHEMA_CALLS;

use crate::api::context::Freshness;
use crate::api::errors::ApiError;
use crate::caller::{Caller, Rights};
use crate::core::Core;
use crate::limits::{CATCH_UP_WAIT_MAX, MIN_INDEX_WAIT_MAX};
use crate::view::Version;
use crate::write::Answer;
use crate::{caller_identity, extensions, log_groups, parameters, secrets};

impl Core {
    /// Answers a read. Whoever names something that isn't here yet may have made it through another controller a moment ago:
    /// unless he said how fresh the state must be, what is missing is looked for again in the newest one.
    ///
    /// # Errors
    /// ECS's exception; or the state isn't as fresh as asked for within the bounds.
    pub(crate) async fn read(
        &self,
        request: Request,
        caller: &Caller,
        freshness: Freshness,
    ) -> Result<Answer, ApiError> {
        if let Request::Sts(request) = &request {
            // Also while nobody leads.
            return Ok(Answer {
                response: Response::Sts(caller_identity::read(caller, request, self.clock.wall_ms())?),
                index: 0,
            });
        }
        references::check(&request, &caller.scope)?;
        if extensions::needs_upgrade(&request) && self.next_schema() < SCHEMA_CALLS && self.can_finish_upgrade() {
            self.finish_upgrade().await?;
        }
        let version = self.version(freshness).await?;
        if let Some(response) = self.serve_metrics(&request, &caller.scope).await? {
            return Ok(Answer { response, index: version.index });
        }
        if let Some(response) = self.traces.serve(&request)? {
            return Ok(Answer { response, index: version.index });
        }
        let request = self.with_objects(&request, &caller.scope).await?;
        let answer = self.read_in(&version, &request, caller);
        if freshness == Freshness::default()
            && misses(&answer)
            && let Ok(newest) = self.read_strong().await
            && newest.index > version.index
        {
            return self.read_in(&newest, &request, caller);
        }
        answer
    }

    /// Lets a follower apply the writes that other controllers have acknowledged. AWS's clients can't ask for a strong read, and may
    /// reach another controller with each request. Without a leader, the follower keeps answering from the state that it has.
    pub(crate) async fn catch_up(&self) {
        if self.leaderships.now().leader.is_some_and(|leader| leader != self.me) {
            drop(tokio::time::timeout(CATCH_UP_WAIT_MAX, self.read_strong()).await);
        }
    }

    fn read_in(&self, version: &Version, request: &Request, caller: &Caller) -> Result<Answer, ApiError> {
        let (state, scope) = (&version.state, &caller.scope);
        let response = match request {
            Request::Ssm(request) => Response::Ssm(parameters::read(&self.vault, state, scope, request)?),
            Request::Logs(request) => Response::Logs(log_groups::read(state, scope, request)?),
            Request::SecretsManager(request) => {
                Response::SecretsManager(secrets::read(&self.vault, state, scope, request)?)
            }
            Request::ExecuteCommand(request) => {
                Response::ExecuteCommand(Box::new(self.execute_command(state, caller, request)?))
            }
            request => {
                let response = answer::read(state, scope, self.clock.now_ms(), request, self.aws_url.as_deref())?;
                masked(self.completed(state, scope, request, response)?, request, caller)?
            }
        };
        Ok(Answer { response, index: version.index })
    }

    /// A version of the state, as fresh as asked for.
    ///
    /// # Errors
    /// It isn't had within the bounds.
    pub(crate) async fn version(&self, freshness: Freshness) -> Result<Arc<Version>, ApiError> {
        self.takes_part()?;
        let version = if freshness.strong { self.read_strong().await? } else { self.view.now() };
        if version.index < freshness.min_index {
            return self.read_at_least(freshness.min_index, MIN_INDEX_WAIT_MAX).await;
        }
        Ok(version)
    }
}

/// Hides the credentials that the caller may not see in a table's response.
fn masked(mut response: Response, request: &Request, caller: &Caller) -> Result<Response, AwsError> {
    let user = if let Rights::User(user) = &caller.rights { Some(&**user) } else { None };
    if let Some(answer) = response.message_mut::<recorded::Answer>()
        && masks::is_masked(request.name(), user)
    {
        let mut fields = serde_json::from_str(&answer.json).map_err(|error| AwsError::client(error.to_string()))?;
        masks::mask(&mut fields);
        answer.json = fields.to_string();
    }
    Ok(response)
}

/// Whether an answer says that something isn't there.
fn misses(answer: &Result<Answer, ApiError>) -> bool {
    let failures = match answer.as_ref().map(|answer| &answer.response) {
        Ok(Response::DescribeTasks(response)) => &response.failures,
        Ok(Response::DescribeServices(response)) => &response.failures,
        Ok(Response::DescribeClusters(response)) => &response.failures,
        Ok(Response::DescribeContainerInstances(response)) => &response.failures,
        Ok(Response::DescribeCapacityProviders(response)) => &response.failures,
        Ok(Response::DescribeTaskSets(response)) => &response.failures,
        Ok(Response::DescribeServiceDeployments(response)) => &response.failures,
        Ok(Response::DescribeServiceRevisions(response)) => &response.failures,
        Ok(Response::GetTaskProtection(response)) => &response.failures,
        Ok(_) => return false,
        Err(error) => return matches!(error, ApiError::Aws(_)),
    };
    !failures.is_empty()
}
