//! `daemon create` and `daemon deploy`, and the wait for their deployment.

use std::path::PathBuf;
use std::time::Instant;

use clap::{ArgGroup, Args};
use drydock_client::client::{Kind, client_token};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::flags;
use drydock_client::output::words::{millis, name_of};
use drydock_client::service_flags::ExecFlags;
use drydock_proto::ecs::{
    CreateDaemonRequest, DaemonAlarmConfiguration, DaemonDeployment, DaemonDeploymentConfiguration,
    DaemonDeploymentStatus, DesiredStatus, HealthStatus, Tag, Task, TaskStopCode, UpdateDaemonRequest,
};

use super::definition;
use super::status::{self, Status};
use crate::capacity_provider;
use crate::shared::interrupt;
use crate::shared::lookups::cluster_arn;
use crate::shared::wait::{self, Wait};

/// Arguments of `daemon create`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("source").args(["file", "task_definition"]).required(true))]
#[command(mut_arg("capacity_provider", |providers| providers.required(true)))]
pub struct Create {
    /// The name.
    name: String,
    #[command(flatten)]
    settings: Settings,
    /// A tag; repeat for more.
    #[arg(long, value_name = "KEY=VALUE", value_parser = flags::tag)]
    tag: Vec<Tag>,
}

/// The settings of a daemon that a deployment can change.
#[derive(Debug, Args)]
pub struct Settings {
    /// The daemon task definition: FAMILY (its latest revision), FAMILY:REVISION or ARN.
    #[arg(short, long, conflicts_with = "file")]
    task_definition: Option<String>,
    /// A daemon task definition to register first (JSON or YAML, `-` is stdin).
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// A provider of Managed Instances: name or ARN; repeat or separate by commas for more.
    #[arg(long, value_name = "PROVIDER", value_delimiter = ',')]
    capacity_provider: Vec<String>,
    /// The percentage of the instances that a deployment drains at a time.
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(..=100))]
    drain_percent: Option<u8>,
    /// How many minutes a deployment watches the new instances [initially 0].
    #[arg(long, value_name = "MINUTES")]
    bake_time: Option<i32>,
    /// A CloudWatch alarm that rolls a deployment back; repeat for more.
    #[arg(long, value_name = "NAME")]
    alarm: Vec<String>,
    /// Starts the daemon before other tasks, and replaces an instance whose daemon stops; `=false` turns this off [initially true].
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    critical: Option<bool>,
    #[command(flatten)]
    exec: ExecFlags,
    #[command(flatten)]
    wait: Wait,
}

impl Settings {
    /// Registers the file, if there is a file.
    async fn definition_arn(&self, context: &Context) -> Result<Option<String>, Failure> {
        if let Some(name) = &self.task_definition {
            return Ok(definition::find(context, name).await?.daemon_task_definition_arn);
        }
        let Some(file) = &self.file else { return Ok(None) };
        let response = definition::register(context, file).await?;
        context.screen.note(&format!("registered {}", name_of(response.daemon_task_definition_arn())));
        Ok(response.daemon_task_definition_arn)
    }

    async fn provider_arns(&self, context: &Context) -> Result<Vec<String>, Failure> {
        let response = capacity_provider::providers(context, self.capacity_provider.clone()).await?;
        context.none_failed(&response.failures)?;
        Ok(response.capacity_providers.into_iter().filter_map(|provider| provider.capacity_provider_arn).collect())
    }

    fn merged(
        &self,
        mut configuration: Option<DaemonDeploymentConfiguration>,
    ) -> Option<DaemonDeploymentConfiguration> {
        if let Some(percent) = self.drain_percent {
            configuration.get_or_insert_default().drain_percent = Some(percent.into());
        }
        if self.bake_time.is_some() {
            configuration.get_or_insert_default().bake_time_in_minutes = self.bake_time;
        }
        if !self.alarm.is_empty() {
            let alarms = DaemonAlarmConfiguration { alarm_names: self.alarm.clone(), enable: Some(true) };
            configuration.get_or_insert_default().alarms = Some(alarms);
        }
        configuration
    }
}

pub(super) async fn create(context: &Context, arguments: Create) -> Result<(), Failure> {
    let Create { name, settings, tag } = arguments;
    let request = CreateDaemonRequest {
        daemon_name: Some(name.clone()),
        cluster_arn: Some(cluster_arn(context).await?),
        capacity_provider_arns: settings.provider_arns(context).await?,
        daemon_task_definition_arn: settings.definition_arn(context).await?,
        deployment_configuration: settings.merged(None),
        critical: settings.critical,
        enable_execute_command: settings.exec.enable_execute_command,
        tags: tag,
        client_token: Some(client_token()?),
        ..Default::default()
    };
    let response = context.client.ask(Kind::Idempotent, request).await?;
    let outcome = outcome(context, &name, response.deployment_arn(), settings.wait).await?;
    context.screen.answer_line(&response, || format!("created daemon {name}: {outcome}"))
}

pub(super) async fn update(context: &Context, arn: &str, settings: &Settings) -> Result<(), Failure> {
    let name = name_of(arn);
    // UpdateDaemon resets the settings that a request leaves out.
    let status = Status::read(context, arn).await?;
    let revision = status.revision.clone().ok_or_else(|| Failure::Other(format!("daemon {name} is being deleted")))?;
    let capacity_provider_arns = if settings.capacity_provider.is_empty() {
        status.provider_arns()
    } else {
        settings.provider_arns(context).await?
    };
    let request = UpdateDaemonRequest {
        daemon_arn: Some(arn.to_owned()),
        capacity_provider_arns,
        daemon_task_definition_arn: settings.definition_arn(context).await?.or(revision.daemon_task_definition_arn),
        deployment_configuration: settings.merged(status.deployment.deployment_configuration),
        critical: settings.critical.or(revision.critical),
        enable_execute_command: settings.exec.enable_execute_command.or(revision.enable_execute_command),
        enable_ecs_managed_tags: revision.enable_ecs_managed_tags,
        propagate_tags: revision.propagate_tags,
    };
    let response = context.client.ask(Kind::Once, request).await?;
    let outcome = outcome(context, name, response.deployment_arn(), settings.wait).await?;
    let verb = if settings.wait.wait { "deployed" } else { "started deploying" };
    context.screen.answer_line(&response, || format!("{verb} daemon {name}: {outcome}"))
}

/// How the deployment ended or, without a wait, how to watch it.
async fn outcome(context: &Context, name: &str, deployment_arn: &str, wait: Wait) -> Result<String, Failure> {
    let advice = format!("`drydock daemon describe {name}` shows the progress");
    if !wait.wait {
        return Ok(context.typed(&advice));
    }
    let success = Box::pin(await_success(context, name, deployment_arn, wait));
    interrupt::unless(context, success, || format!("The deployment continues: {advice}.")).await
}

async fn await_success(context: &Context, name: &str, deployment_arn: &str, options: Wait) -> Result<String, Failure> {
    use DaemonDeploymentStatus::{RollbackFailed, RollbackSuccessful, Stopped, Successful};
    let deadline = Instant::now() + options.timeout;
    let mut live = context.screen.progress(options.progress);
    loop {
        let patience = deadline.saturating_duration_since(Instant::now()).max(wait::OUTAGE_MIN);
        let patient = Context { client: context.client.patient(patience), ..context.clone() };
        let deployment = status::deployment(&patient, deployment_arn).await?;
        let progress = status::progress(&deployment);
        live.remind_of(format!("daemon {name}: {progress}"));
        live.show(&[], vec![progress.clone()]);
        let ending = match deployment.status() {
            Successful => {
                live.clear();
                return Ok(progress);
            }
            Stopped | RollbackSuccessful | RollbackFailed => "the deployment failed".to_owned(),
            _ if Instant::now() >= deadline => format!("timed out after {} s", options.timeout.as_secs()),
            _ => {
                tokio::time::sleep(wait::POLL).await;
                continue;
            }
        };
        let mut lines = vec![format!("daemon {name}: {ending}: {progress}")];
        lines.extend(deployment.status_reason.clone());
        lines.extend(Box::pin(last_failure(context, name, &deployment)).await);
        return Err(Failure::Wait(lines.join("\n")));
    }
}

/// How the deployment's last task failed. The wait has already failed, so a cause that can't be read is left out.
async fn last_failure(context: &Context, name: &str, deployment: &DaemonDeployment) -> Option<String> {
    let tasks = status::tasks(context, deployment.cluster_arn(), name, DesiredStatus::Stopped).await.ok()?;
    let has_failed = |task: &&Task| {
        matches!(task.stop_code(), TaskStopCode::EssentialContainerExited | TaskStopCode::TaskFailedToStart)
            || task.health_status() == HealthStatus::Unhealthy
    };
    let task = tasks.iter().filter(has_failed).max_by_key(|task| task.created_at.as_ref().map(millis))?;
    if task.created_at.as_ref().map(millis) < deployment.created_at.as_ref().map(millis) {
        return None;
    }
    Some(wait::how_it_failed(context, task, "failed", 0).await.to_string())
}
