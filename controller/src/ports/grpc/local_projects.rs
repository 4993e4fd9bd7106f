//! The `LocalProjects` service. The guard has already checked the caller's role for each rpc.

use std::sync::Arc;

use drydock_access::local_projects::{self, DELETE, PUT};
use drydock_access::permissions::Permission;
use drydock_kit::{AwsError, SCHEMA_KEPT_DATA};
use drydock_proto::control::local_projects_server::LocalProjects;
use drydock_proto::control::{
    DeleteLocalProjectRequest, ListLocalProjectsRequest, ListLocalProjectsResponse, LocalProjectChanged,
    PutLocalProjectRequest,
};
use tonic::{Request, Response, Status};

use crate::access::guard;
use crate::core::Core;
use crate::limits::AUDIT_TEXT_CHARS_MAX;
use crate::membership::upgrade::UPGRADE_FIRST;
use crate::requests::caller::Caller;
use crate::requests::context::{Freshness, with_index};
use crate::requests::errors::ApiError;

type Reply<T> = Result<Response<T>, Status>;

/// The service.
pub(crate) struct LocalProjectsApi {
    pub(crate) core: Arc<Core>,
}

#[tonic::async_trait]
impl LocalProjects for LocalProjectsApi {
    async fn put_local_project(&self, request: Request<PutLocalProjectRequest>) -> Reply<LocalProjectChanged> {
        let absence = || ApiError::from(AwsError::invalid_parameter("The request must have a project."));
        let project = request.get_ref().project.as_ref().ok_or_else(absence)?;
        local_projects::validate(project).map_err(ApiError::from)?;
        let caller = self.admit(&request, "drydock:PutLocalProject", &project.name)?;
        let index = Box::pin(self.core.on_leader(&caller, PUT, project)).await?;
        Ok(with_index(LocalProjectChanged {}, index))
    }

    async fn delete_local_project(&self, request: Request<DeleteLocalProjectRequest>) -> Reply<LocalProjectChanged> {
        let caller = self.admit(&request, "drydock:DeleteLocalProject", &request.get_ref().name)?;
        let index = Box::pin(self.core.on_leader(&caller, DELETE, request.get_ref())).await?;
        Ok(with_index(LocalProjectChanged {}, index))
    }

    async fn list_local_projects(
        &self,
        request: Request<ListLocalProjectsRequest>,
    ) -> Reply<ListLocalProjectsResponse> {
        let version = self.core.version(Freshness::of(request.metadata())?).await?;
        Ok(with_index(ListLocalProjectsResponse { projects: local_projects::list(&version.state) }, version.index))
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
        if core.next_schema() < SCHEMA_KEPT_DATA && !core.can_finish_upgrade() {
            return Err(Status::failed_precondition(UPGRADE_FIRST));
        }
        Ok(caller)
    }
}
