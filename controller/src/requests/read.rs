//! The path of a read: from the replica that was asked, as fresh as the client wishes.

use std::sync::Arc;

use drydock_access::masks;
use drydock_kit::Origin;
use drydock_kit::proto::recorded;
use drydock_model::error::AwsError;
use drydock_proto::elasticloadbalancingv2::DescribeRulesOutput;
use drydock_requests::{Request, Response, references, ssm};
use drydock_service_io::host::answers::Answer;
use drydock_service_io::host::caller::{Caller, Rights};
use drydock_service_io::host::damage::with_repairs;
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::host::view::Version;
use drydock_service_io::{like_aws, restrictions};
use drydock_state::damage::reading;

use crate::core::Core;
use crate::limits::{CATCH_UP_WAIT_MAX, MIN_INDEX_WAIT_MAX};
use crate::requests::context::Freshness;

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
        let label = request.label();
        let serving = std::pin::pin!(async {
            self.migrated().await?;
            let records = restrictions::judge(self, &caller.scope, &request, restrictions::Sender::Client)?;
            let answer = self.serve_read(request, caller, freshness).await?;
            restrictions::record_in_background(self, &caller.scope, records);
            Ok::<_, ApiError>(answer)
        });
        self.metrics.incidents.contain(&label, serving).await
    }

    async fn serve_read(
        &self,
        mut request: Request,
        caller: &Caller,
        freshness: Freshness,
    ) -> Result<Answer, ApiError> {
        references::check(&request, &caller.scope)?;
        if let Some(response) = self.services.of(&request).serve_read(self, &mut request, caller).await? {
            return Ok(Answer { response, index: self.view.index() });
        }
        let version = self.version(freshness).await?;
        let Ok(answer) = reading(|| self.read_in(&version, &request, caller)) else {
            return Box::pin(with_repairs(self, || async { self.read_in(&self.view.now(), &request, caller) })).await;
        };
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
    ///
    /// Returns whether this controller leads or has caught up.
    pub(crate) async fn catch_up(&self) -> bool {
        match self.leaderships.now().leader {
            None => false,
            Some(leader) if leader == self.me => true,
            Some(_) => matches!(tokio::time::timeout(CATCH_UP_WAIT_MAX, self.read_strong()).await, Ok(Ok(_))),
        }
    }

    /// Answers the read of an AWS client. A controller that is cut off serves what it has, but refuses nothing: SDKs don't retry after
    /// "not found", and Terraform would even forget the resource.
    ///
    /// # Errors
    /// See [`Self::read`].
    pub(crate) async fn read_for_aws(&self, request: Request, caller: &Caller) -> Result<Answer, ApiError> {
        let repetition = (!self.catch_up().await).then(|| request.clone());
        let answer = self.read(request, caller, Freshness::default()).await;
        // A leader that is cut off still believes for a moment that it leads, so it asks the others before it refuses.
        let is_follower = self.leaderships.now().leader.is_some_and(|leader| leader != self.me);
        if matches!(answer, Err(ApiError::Aws(_))) && (repetition.is_some() || !is_follower) {
            self.read_strong().await?;
            if let Some(request) = repetition {
                return Box::pin(self.read(request, caller, Freshness::default())).await;
            }
        }
        answer
    }

    fn read_in(&self, version: &Version, request: &Request, caller: &Caller) -> Result<Answer, ApiError> {
        let (state, scope) = (&version.state, &caller.scope);
        let mut response = match request {
            Request::ExecuteCommand(request) => {
                Response::ExecuteCommand(Box::new(self.execute_command(state, caller, request)?))
            }
            Request::Ssm(ssm::Request::StartSession(request)) => {
                Response::Ssm(ssm::Response::StartSession(Box::new(self.start_session(state, caller, request)?)))
            }
            Request::Ssm(ssm::Request::TerminateSession(request)) => {
                Response::Ssm(ssm::Response::TerminateSession(Box::new(self.terminate_session(request)?)))
            }
            Request::Ssm(ssm::Request::DescribeSessions(request)) => {
                Response::Ssm(ssm::Response::DescribeSessions(Box::new(self.describe_sessions(state, scope, request)?)))
            }
            request => masked(self.services.of(request).read(self, state, scope, request)?, request, caller)?,
        };
        if let Response::DescribeTasks(described) = &mut response {
            like_aws::hold_back_exec_agents(state, scope, &mut described.tasks);
        }
        Ok(Answer { response, index: version.index })
    }

    /// A version of the state, as fresh as asked for.
    ///
    /// # Errors
    /// It isn't had within the bounds.
    pub(crate) async fn version(&self, freshness: Freshness) -> Result<Arc<Version>, ApiError> {
        self.takes_part()?;
        self.migrated().await?;
        let version = if freshness.strong { self.read_strong().await? } else { self.view.now() };
        if version.index < freshness.min_index {
            return self.read_at_least(freshness.min_index, MIN_INDEX_WAIT_MAX).await;
        }
        Ok(version)
    }
}

/// Hides the credentials that the caller may not see.
fn masked(mut response: Response, request: &Request, caller: &Caller) -> Result<Response, AwsError> {
    let user = if let Rights::User(user) = &caller.rights { Some(&**user) } else { None };
    if let Some(answer) = response.message_mut::<recorded::Answer>()
        && masks::is_masked(request.name(), user)
    {
        let mut fields =
            serde_json::from_str(&answer.json).map_err(|error| AwsError::client(Origin::Machine, error.to_string()))?;
        masks::mask(&mut fields);
        answer.json = fields.to_string();
    } else if let Some(described) = response.message_mut::<DescribeRulesOutput>()
        && masks::is_masked(request.name(), user)
    {
        described.rules.iter_mut().for_each(masks::mask_rule);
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
