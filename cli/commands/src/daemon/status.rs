//! How daemons and their deployments stand: `daemon list`, `describe` and `deployments`.

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::{age, facts, name_of, now, spelling};
use drydock_client::output::{Format, Table};
use drydock_client::pages;
use drydock_proto::ecs::{
    DaemonDeployment, DaemonDeploymentStatus, DaemonDetail, DaemonRevision, DaemonStatus,
    DescribeDaemonDeploymentsRequest, DescribeDaemonRequest, DescribeDaemonRevisionsRequest, DesiredStatus,
    ListDaemonDeploymentsRequest, ListDaemonDeploymentsResponse, ListDaemonsResponse, ListTasksRequest, Task,
};
use serde::Serialize;

use crate::shared::lookups::daemons;
use crate::task;

/// A daemon with its latest deployment, and the revision that new instances get.
#[derive(Debug, Serialize)]
pub(super) struct Status {
    daemon: DaemonDetail,
    pub(super) deployment: DaemonDeployment,
    /// The first of the current revisions. A daemon that is being deleted may have none.
    pub(super) revision: Option<DaemonRevision>,
}

impl Status {
    pub(super) async fn read(context: &Context, arn: &str) -> Result<Box<Self>, Failure> {
        let response =
            context.client.ask(Kind::Read, DescribeDaemonRequest { daemon_arn: Some(arn.to_owned()) }).await?;
        let daemon = response.daemon.ok_or_else(|| Failure::incomplete("daemon"))?;
        let deployment = deployment(context, daemon.deployment_arn()).await?;
        let current = daemon.current_revisions.first().and_then(|revision| revision.arn.as_deref());
        let revision = revision(context, current).await?;
        Ok(Box::new(Self { daemon, deployment, revision }))
    }

    /// The ARNs of the revision's capacity providers.
    pub(super) fn provider_arns(&self) -> Vec<String> {
        let providers = self.daemon.current_revisions.iter().take(1).flat_map(|revision| &revision.capacity_providers);
        providers.filter_map(|provider| provider.arn.clone()).collect()
    }

    fn provider_names(&self) -> String {
        self.provider_arns().iter().map(|arn| name_of(arn)).collect::<Vec<_>>().join(",")
    }
}

pub(super) async fn deployment(context: &Context, arn: &str) -> Result<DaemonDeployment, Failure> {
    let request = DescribeDaemonDeploymentsRequest { daemon_deployment_arns: vec![arn.to_owned()] };
    let mut response = context.client.ask(Kind::Read, request).await?;
    context.none_failed(&response.failures)?;
    response.daemon_deployments.pop().ok_or_else(|| Failure::incomplete("deployment"))
}

async fn revision(context: &Context, arn: Option<&str>) -> Result<Option<DaemonRevision>, Failure> {
    let Some(arn) = arn else { return Ok(None) };
    let request = DescribeDaemonRevisionsRequest { daemon_revision_arns: vec![arn.to_owned()] };
    Ok(context.client.ask(Kind::Read, request).await?.daemon_revisions.pop())
}

fn definition_name(revision: Option<&DaemonRevision>) -> String {
    revision.map_or("", |revision| name_of(revision.daemon_task_definition_arn())).to_owned()
}

/// A deployment's status, with its numbers of instances.
pub(super) fn progress(deployment: &DaemonDeployment) -> String {
    let sources = &deployment.source_daemon_revisions;
    let targets = deployment.target_daemon_revision.as_slice();
    let new: i32 = targets.iter().map(|revision| revision.total_running_instance_count()).sum();
    let old: i32 = sources.iter().map(|revision| revision.total_running_instance_count()).sum();
    let draining: i32 = sources.iter().chain(targets).map(|revision| revision.total_draining_instance_count()).sum();
    let status = spelling::<DaemonDeploymentStatus>(deployment.status);
    if deployment.finished_at.is_some() {
        // The numbers are those at the deployment's end, and would be taken for the present ones.
        return status;
    }
    format!("{status} (instances: {new} new, {old} old, {draining} draining)")
}

pub(super) async fn tasks(
    context: &Context,
    cluster: &str,
    name: &str,
    status: DesiredStatus,
) -> Result<Vec<Task>, Failure> {
    let request = ListTasksRequest {
        cluster: Some(cluster.to_owned()),
        daemon_name: Some(name.to_owned()),
        desired_status: Some(status.into()),
        ..Default::default()
    };
    let arns = pages::task_arns(&context.client, request).await?;
    Ok(pages::tasks(&context.client, cluster, &arns).await?.0)
}

pub(super) async fn list(context: &Context) -> Result<(), Failure> {
    let daemons = daemons(context).await?;
    if context.screen.format != Format::Table {
        return context.screen.document(&ListDaemonsResponse { daemon_summaries_list: daemons, next_token: None });
    }
    let heading = ["DAEMON", "STATUS", "RUNNING", "DEFINITION", "CAPACITY PROVIDERS", "DEPLOYMENT", "AGE"];
    let mut table = Table::new(&heading).spare(&["AGE", "CAPACITY PROVIDERS"]);
    for summary in &daemons {
        let status = match Status::read(context, summary.daemon_arn()).await {
            // The deletion has ended since the list was read.
            Err(_) if summary.status() == DaemonStatus::DeleteInProgress => continue,
            status => status?,
        };
        let running: i32 = status.daemon.current_revisions.iter().map(|revision| revision.total_running_count()).sum();
        table.row([
            name_of(summary.daemon_arn()).to_owned(),
            spelling::<DaemonStatus>(summary.status),
            running.to_string(),
            definition_name(status.revision.as_ref()),
            status.provider_names(),
            spelling::<DaemonDeploymentStatus>(status.deployment.status),
            age(now(), summary.created_at.as_ref()),
        ]);
    }
    context.screen.table(&table)
}

pub(super) async fn describe(context: &Context, arn: &str) -> Result<(), Failure> {
    let status = Status::read(context, arn).await?;
    if context.screen.format != Format::Table {
        return context.screen.document(&status);
    }
    let mut summary = vec![
        ("status", spelling::<DaemonStatus>(status.daemon.status)),
        ("definition", definition_name(status.revision.as_ref())),
        ("capacity providers", status.provider_names()),
        ("deployment", progress(&status.deployment)),
        ("reason", status.deployment.status_reason().to_owned()),
    ];
    summary.extend(status.revision.as_ref().and_then(|revision| Some(("critical", revision.critical?.to_string()))));
    context.screen.line(&facts(arn, &summary))?;
    let tasks = tasks(context, status.daemon.cluster_arn(), name_of(arn), DesiredStatus::Running).await?;
    context.screen.rows(&task::table(&tasks, context.screen.room()))
}

pub(super) async fn deployments(context: &Context, arn: &str) -> Result<(), Failure> {
    let deployments = pages::all(async |next_token| {
        let request =
            ListDaemonDeploymentsRequest { daemon_arn: Some(arn.to_owned()), next_token, ..Default::default() };
        let page = context.client.ask(Kind::Read, request).await?;
        Ok((page.daemon_deployments, page.next_token))
    })
    .await?;
    if context.screen.format != Format::Table {
        return context
            .screen
            .document(&ListDaemonDeploymentsResponse { daemon_deployments: deployments, next_token: None });
    }
    let mut table = Table::new(&["DEPLOYMENT", "STATUS", "DEFINITION", "AGE", "REASON"]).spare(&["DEPLOYMENT"]);
    for deployment in &deployments {
        let revision = revision(context, deployment.target_daemon_revision_arn.as_deref()).await?;
        table.row([
            name_of(deployment.daemon_deployment_arn()).to_owned(),
            spelling::<DaemonDeploymentStatus>(deployment.status),
            definition_name(revision.as_ref()),
            age(now(), deployment.created_at.as_ref()),
            deployment.status_reason().to_owned(),
        ]);
    }
    context.screen.table(&table)
}
