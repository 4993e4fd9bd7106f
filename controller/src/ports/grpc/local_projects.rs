//! The `LocalProjects` service. The guard has already checked the caller's role for each rpc.

use std::sync::Arc;

use drydock_access::facts::{self, ProjectFactsRow};
use drydock_access::local_projects::{self, DELETE, SCALE};
use drydock_access::outside::{self, Policies};
use drydock_access::sensitive;
use drydock_kit::Origin::Gap;
use drydock_kit::authorization::Permission;
use drydock_kit::{AwsError, SCHEMA_SEALED};
use drydock_proto::control::local_projects_server::LocalProjects;
use drydock_proto::control::{
    DeleteLocalProjectRequest, DescribeOutsideRequest, DescribeOutsideResponse, ListLocalProjectsRequest,
    ListLocalProjectsResponse, LocalActivity, LocalProjectChanged, PutLocalProjectRequest, PutOutsidePolicyRequest,
    ScaleLocalServiceRequest,
};
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use prost::Message as _;
use tonic::{Request, Response, Status};

use crate::access::guard;
use crate::control::activity::{self, REPORT_BYTES_MAX};
use crate::core::Core;
use crate::limits::AUDIT_TEXT_CHARS_MAX;
use crate::requests::context::{Freshness, with_index};

type Reply<T> = Result<Response<T>, Status>;

/// The service.
pub(crate) struct LocalProjectsApi {
    pub(crate) core: Arc<Core>,
}

#[tonic::async_trait]
impl LocalProjects for LocalProjectsApi {
    async fn put_local_project(&self, request: Request<PutLocalProjectRequest>) -> Reply<LocalProjectChanged> {
        let absence = || ApiError::from(AwsError::invalid_parameter(Gap, "The request must have a project."));
        let project = request.get_ref().project.as_ref().ok_or_else(absence)?;
        local_projects::validate(project).map_err(ApiError::from)?;
        let mut given = request.get_ref().facts.clone();
        let values = given.as_mut().map_or_default(|given| std::mem::take(&mut given.sensitive_values));
        given.as_ref().map(facts::validate).transpose().map_err(ApiError::from)?;
        let caller = self.admit(&request, "drydock:PutLocalProject", &project.name)?;
        let mut changed = None;
        if given.is_some() {
            let stored = facts::of(&self.core.read_strong().await?.state, &project.name);
            // During an upgrade from a release that can't store the values, only the deploying command masks them.
            let can_seal = self.core.next_schema() >= SCHEMA_SEALED || self.core.can_finish_upgrade();
            let (given, values) =
                if can_seal { (given, values) } else { (given.map(facts::without_fields), Vec::new()) };
            let sealed_values = sensitive::seal(self.core.host().vault(), &stored, values).map_err(ApiError::from)?;
            // Every deployment states its facts, and only a change may end an upgrade.
            changed = Some(ProjectFactsRow { project: project.name.clone(), facts: given, sealed_values })
                .filter(|row| *row != stored);
        }
        let write = local_projects::write_for(project);
        let mut index = Box::pin(self.core.on_leader(&caller, write, project)).await?;
        if let Some(row) = &changed {
            index = Box::pin(self.core.on_leader(&caller, facts::write_for(row), row)).await?;
        }
        Ok(with_index(LocalProjectChanged {}, index))
    }

    async fn delete_local_project(&self, request: Request<DeleteLocalProjectRequest>) -> Reply<LocalProjectChanged> {
        let caller = self.admit(&request, "drydock:DeleteLocalProject", &request.get_ref().name)?;
        let index = Box::pin(self.core.on_leader(&caller, DELETE, request.get_ref())).await?;
        Ok(with_index(LocalProjectChanged {}, index))
    }

    async fn put_outside_policy(&self, request: Request<PutOutsidePolicyRequest>) -> Reply<LocalProjectChanged> {
        let PutOutsidePolicyRequest { project, policy } = request.get_ref();
        let absence = || ApiError::from(AwsError::invalid_parameter(Gap, "The request must have a policy."));
        let policy = policy.as_ref().ok_or_else(absence)?;
        outside::validate(policy).map_err(ApiError::from)?;
        let caller = self.admit(&request, "drydock:PutOutsidePolicy", project)?;
        if !policy.local_users.is_empty() && self.core.is_closed() {
            let text = "a closed cluster has no local sign-in, so remove `users` from drydock.yaml";
            return Err(Status::failed_precondition(text));
        }
        // Every run of `drydock dev` states its policy, and most runs change nothing.
        let version = self.core.read_strong().await?;
        if Policies::of(&version.state).get(project) == Some(policy) {
            return Ok(with_index(LocalProjectChanged {}, version.index));
        }
        let index = Box::pin(self.core.on_leader(&caller, outside::PUT, request.get_ref())).await?;
        Ok(with_index(LocalProjectChanged {}, index))
    }

    async fn scale_local_service(&self, request: Request<ScaleLocalServiceRequest>) -> Reply<LocalProjectChanged> {
        let caller = self.admit(&request, "drydock:ScaleLocalService", &request.get_ref().project)?;
        let index = Box::pin(self.core.on_leader(&caller, SCALE, request.get_ref())).await?;
        Ok(with_index(LocalProjectChanged {}, index))
    }

    async fn report_local_activity(&self, request: Request<LocalActivity>) -> Reply<LocalProjectChanged> {
        let permission = Permission::on("drydock:ReportLocalActivity", "*");
        self.core.authorize(&mut guard::caller(&request)?, &permission).map_err(ApiError::from)?;
        if request.get_ref().encoded_len() > REPORT_BYTES_MAX {
            return Err(ApiError::from(AwsError::invalid_parameter(Gap, "A report can have at most 1 MiB.")).into());
        }
        Box::pin(self.core.membership::<_, ()>(activity::REPORT, request.get_ref())).await?;
        Ok(Response::new(LocalProjectChanged {}))
    }

    async fn describe_outside(&self, request: Request<DescribeOutsideRequest>) -> Reply<DescribeOutsideResponse> {
        // The response covers all clusters, so a user who is limited to some of them may not read it.
        let permission = Permission::on("drydock:DescribeOutside", "*");
        self.core.authorize(&mut guard::caller(&request)?, &permission).map_err(ApiError::from)?;
        Ok(Response::new(Box::pin(self.core.membership("DescribeOutside", request.get_ref())).await?))
    }

    async fn list_local_projects(
        &self,
        request: Request<ListLocalProjectsRequest>,
    ) -> Reply<ListLocalProjectsResponse> {
        let version = self.core.version(Freshness::of(request.metadata())?).await?;
        Ok(with_index(ListLocalProjectsResponse { projects: version.state.local_projects() }, version.index))
    }
}

impl LocalProjectsApi {
    fn admit<T>(&self, request: &Request<T>, action: &str, project: &str) -> Result<Caller, Status> {
        let core = &self.core;
        core.standstill.check_client(&core.clock, request.remote_addr())?;
        let mut caller = guard::caller(request)?;
        // Overrides reach the tasks of all clusters, so a user who is limited to some of them may not change any.
        core.authorize(&mut caller, &Permission::on(action, "*")).map_err(ApiError::from)?;
        caller.origin.resource = format!("{project:.AUDIT_TEXT_CHARS_MAX$}");
        Ok(caller)
    }
}
