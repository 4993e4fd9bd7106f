//! The control plane's own API: status, membership, events, costs, logs, explanations.

use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_proto::agent::{Usages, UsagesWanted};
use drydock_proto::control::control_server::Control;
use drydock_proto::control::{
    AddControllerRequest, AddControllerResponse, BackupRequest, DescribeEdgesRequest, DescribeEdgesResponse,
    DescribeScalingRequest, DescribeScalingResponse, ExecOutput, ExecRequest, ExplainRunTaskRequest,
    ExplainRunTaskResponse, ExplainServiceRequest, ExplainServiceResponse, ExplainTaskRequest, ExplainTaskResponse,
    FinishUpgradeRequest, FinishUpgradeResponse, GetCostsRequest, GetCostsResponse, GetLogsRequest, GetNamesRequest,
    GetNamesResponse, InterruptTaskRequest, InterruptTaskResponse, LocateRequest, LocateResponse, LogLine,
    PutNamesRequest, PutNamesResponse, RemoveControllerRequest, RemoveControllerResponse, StatusRequest,
    StatusResponse, SurveyRequest, SurveyResponse, TransferLeadershipRequest, TransferLeadershipResponse,
    WatchEventsRequest, WatchEventsResponse,
};
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::host::view::Version;
use drydock_state::Millis;
use drydock_state::query::{Arns, Query, Survey};
use futures_util::stream::{BoxStream, StreamExt as _};
use prost::Message;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status, Streaming};

use super::{backup, edges, exec, logs, watch};
use crate::access::guard;
use crate::control::explain::Explainer;
use crate::control::findings::Reader;
use crate::core::Core;
use crate::limits::{AUDIT_TEXT_CHARS_MAX, BACKUPS_MAX, WATCHERS_MAX};
use crate::requests::context::{Freshness, named_scope, with_index};

/// The service.
pub(crate) struct ControlApi {
    core: Arc<Core>,
    watchers: Arc<Semaphore>,
    backups: Arc<Semaphore>,
    stop: CancellationToken,
}

impl ControlApi {
    /// A version of the state, as fresh as the client asks, and the time for which something about it is computed.
    async fn moment(&self, metadata: &MetadataMap) -> Result<(Arc<Version>, Millis), Status> {
        let version = self.core.version(Freshness::of(metadata)?).await?;
        let now = self.core.clock.now_ms().max(version.state.now());
        Ok((version, now))
    }

    /// The region and account that a request is for.
    fn scope(&self, metadata: &MetadataMap) -> Result<Scope, Status> {
        Ok(named_scope(metadata, &self.core.scope)?.unwrap_or_else(|| self.core.scope.clone()))
    }

    /// Streams end when `stop` is cancelled.
    pub(crate) fn new(core: Arc<Core>, stop: CancellationToken) -> Self {
        let [watchers, backups] = [WATCHERS_MAX, BACKUPS_MAX].map(|most| Arc::new(Semaphore::new(most)));
        Self { core, watchers, backups, stop }
    }

    /// Explains a service or a task. If the check fails, the explanation is still given, with `checked` unset.
    async fn explain<A: Send + 'static>(
        &self,
        metadata: &MetadataMap,
        with_findings: bool,
        explain: impl FnOnce(&Explainer<'_>) -> Result<A, AwsError> + Send + 'static,
    ) -> Result<Response<A>, Status> {
        let (version, now) = self.moment(metadata).await?;
        let scope = self.scope(metadata)?;
        let index = version.index;
        let examination = if with_findings { self.core.findings(Reader::Person).await.ok() } else { None };
        let explaining = self.core.contained(move |core| {
            explain(&Explainer::new(&version, &scope, now, &core.services.cloudwatch).with(examination.as_deref()))
        });
        Ok(with_index(explaining.await?.map_err(ApiError::from)?, index))
    }

    /// Has the leader carry out a write.
    async fn change<Q: Message, A: Message + Default>(
        &self,
        method: &'static str,
        request: &Request<Q>,
        resource: &str,
    ) -> Result<Response<A>, Status> {
        self.check_write(request)?;
        let result = self.core.membership(method, request.get_ref()).await;
        self.recorded(method, request, resource, result)
    }

    /// Adds a request and its result to the audit trail.
    fn recorded<Q, A>(
        &self,
        method: &str,
        request: &Request<Q>,
        resource: &str,
        result: Result<A, ApiError>,
    ) -> Result<Response<A>, Status> {
        let mut caller = guard::caller(request)?;
        (caller.origin.action, caller.origin.resource) =
            (format!("drydock:{method}"), format!("{resource:.AUDIT_TEXT_CHARS_MAX$}"));
        self.core.record(&caller, result.as_ref().err().map(ApiError::exception));
        Ok(Response::new(result?))
    }

    /// Refuses a write on a connection from before this process stood still.
    fn check_write<T>(&self, request: &Request<T>) -> Result<(), ApiError> {
        self.core.standstill.check_client(&self.core.clock, request.remote_addr())
    }
}

#[tonic::async_trait]
impl Control for ControlApi {
    async fn status(&self, _: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        self.core.takes_part()?;
        Ok(Response::new(self.core.checked_status().await))
    }

    async fn add_controller(
        &self,
        request: Request<AddControllerRequest>,
    ) -> Result<Response<AddControllerResponse>, Status> {
        self.change("AddController", &request, &request.get_ref().name).await
    }

    async fn remove_controller(
        &self,
        request: Request<RemoveControllerRequest>,
    ) -> Result<Response<RemoveControllerResponse>, Status> {
        self.change("RemoveController", &request, &request.get_ref().controller).await
    }

    async fn transfer_leadership(
        &self,
        request: Request<TransferLeadershipRequest>,
    ) -> Result<Response<TransferLeadershipResponse>, Status> {
        self.change("TransferLeadership", &request, &request.get_ref().controller).await
    }

    async fn finish_upgrade(
        &self,
        request: Request<FinishUpgradeRequest>,
    ) -> Result<Response<FinishUpgradeResponse>, Status> {
        self.check_write(&request)?;
        let result = self.core.finish_upgrade().await;
        self.recorded("FinishUpgrade", &request, "", result)
    }

    async fn describe_usage(&self, request: Request<UsagesWanted>) -> Result<Response<Usages>, Status> {
        Ok(Response::new(self.core.membership("Usages", request.get_ref()).await?))
    }

    type WatchEventsStream = BoxStream<'static, Result<WatchEventsResponse, Status>>;

    async fn get_costs(&self, request: Request<GetCostsRequest>) -> Result<Response<GetCostsResponse>, Status> {
        let (version, now) = self.moment(request.metadata()).await?;
        let scope = self.scope(request.metadata())?;
        let query = Query::new(&version.state, &scope);
        let costs = query.costs(request.get_ref(), now).map_err(ApiError::from)?;
        Ok(with_index(costs, version.index))
    }

    async fn watch_events(
        &self,
        request: Request<WatchEventsRequest>,
    ) -> Result<Response<Self::WatchEventsStream>, Status> {
        self.core.takes_part()?;
        let permit = Arc::clone(&self.watchers).try_acquire_owned();
        let permit =
            permit.map_err(|_| Status::resource_exhausted(format!("{WATCHERS_MAX} watch already; retry later")))?;
        let scope = named_scope(request.metadata(), &self.core.scope)?;
        Ok(Response::new(watch::watch_events(&self.core, scope, request.get_ref(), permit, self.stop.clone())))
    }

    async fn interrupt_task(
        &self,
        mut request: Request<InterruptTaskRequest>,
    ) -> Result<Response<InterruptTaskResponse>, Status> {
        let (scope, cluster) = (self.scope(request.metadata())?, &mut request.get_mut().cluster);
        if scope != self.core.scope && !cluster.starts_with("arn:") {
            *cluster = Arns::new(&scope, cluster).cluster();
        }
        self.change("InterruptTask", &request, &request.get_ref().task).await
    }

    async fn describe_scaling(
        &self,
        request: Request<DescribeScalingRequest>,
    ) -> Result<Response<DescribeScalingResponse>, Status> {
        let (version, _) = self.moment(request.metadata()).await?;
        let scope = self.scope(request.metadata())?;
        let answer = Query::new(&version.state, &scope).describe_scaling(request.get_ref());
        Ok(Response::new(answer.map_err(ApiError::from)?))
    }

    async fn describe_edges(
        &self,
        request: Request<DescribeEdgesRequest>,
    ) -> Result<Response<DescribeEdgesResponse>, Status> {
        let (edges, machines_without_edge) = match request.get_ref().own {
            true => (edges::own(&self.core), Vec::new()),
            false => edges::with_gaps(&self.core).await,
        };
        let root_certificate = drydock_service_io::elb::root_certificate(self.core.host())?.unwrap_or_default();
        Ok(Response::new(DescribeEdgesResponse { edges, root_certificate, machines_without_edge }))
    }

    type GetLogsStream = BoxStream<'static, Result<LogLine, Status>>;

    async fn get_logs(&self, request: Request<GetLogsRequest>) -> Result<Response<Self::GetLogsStream>, Status> {
        let scope = self.scope(request.metadata())?;
        Ok(Response::new(logs::get_logs(&self.core, scope, request.into_inner()).await?))
    }

    type ExecStream = BoxStream<'static, Result<ExecOutput, Status>>;

    async fn exec(&self, request: Request<Streaming<ExecRequest>>) -> Result<Response<Self::ExecStream>, Status> {
        let outputs = exec::exec(&self.core, request).await?;
        Ok(Response::new(outputs.take_until(self.stop.clone().cancelled_owned()).boxed()))
    }

    async fn explain_service(
        &self,
        request: Request<ExplainServiceRequest>,
    ) -> Result<Response<ExplainServiceResponse>, Status> {
        let (metadata, _, request) = request.into_parts();
        self.explain(&metadata, !request.skip_check, move |explainer| explainer.service(&request)).await
    }

    async fn explain_task(
        &self,
        request: Request<ExplainTaskRequest>,
    ) -> Result<Response<ExplainTaskResponse>, Status> {
        let (metadata, _, request) = request.into_parts();
        self.explain(&metadata, true, move |explainer| explainer.task(&request)).await
    }

    async fn explain_run_task(
        &self,
        request: Request<ExplainRunTaskRequest>,
    ) -> Result<Response<ExplainRunTaskResponse>, Status> {
        let (version, now) = self.moment(request.metadata()).await?;
        let scope = self.scope(request.metadata())?;
        let seed = self.core.seeds.next();
        let explainer = Explainer::new(&version, &scope, now, &self.core.services.cloudwatch);
        let answer = explainer.run_task(request.into_inner(), seed).map_err(ApiError::from)?;
        Ok(with_index(answer, version.index))
    }

    async fn locate(&self, request: Request<LocateRequest>) -> Result<Response<LocateResponse>, Status> {
        let (version, _) = self.moment(request.metadata()).await?;
        let answer = Survey::new(&version.state, &self.core.scope).locate(request.get_ref());
        Ok(with_index(answer, version.index))
    }

    async fn survey(&self, request: Request<SurveyRequest>) -> Result<Response<SurveyResponse>, Status> {
        let (version, _) = self.moment(request.metadata()).await?;
        let (scope, index) = (self.core.scope.clone(), version.index);
        // It reads every recorded resource, which can take longer than other requests may wait for a worker.
        let survey = move || Survey::new(&version.state, &scope).survey(request.get_ref());
        let answer = tokio::task::spawn_blocking(survey).await.map_err(|error| Status::internal(error.to_string()))?;
        Ok(with_index(answer, index))
    }

    async fn put_names(&self, request: Request<PutNamesRequest>) -> Result<Response<PutNamesResponse>, Status> {
        self.change("PutNames", &request, "").await
    }

    async fn get_names(&self, request: Request<GetNamesRequest>) -> Result<Response<GetNamesResponse>, Status> {
        let (version, _) = self.moment(request.metadata()).await?;
        Ok(with_index(self.core.names(&version.state), version.index))
    }

    type BackupStream = backup::Parts;

    async fn backup(&self, request: Request<BackupRequest>) -> Result<Response<Self::BackupStream>, Status> {
        let (version, _) = self.moment(request.metadata()).await?;
        let permit = Arc::clone(&self.backups).try_acquire_owned();
        let permit = permit.map_err(|_| {
            Status::resource_exhausted(format!("{BACKUPS_MAX} backups are being made already; try again later"))
        })?;
        let parts = backup::backup(Arc::clone(&self.core), version, request.get_ref().include_blobs, permit).await?;
        self.recorded("Backup", &request, "", Ok(parts.take_until(self.stop.clone().cancelled_owned()).boxed()))
    }
}
