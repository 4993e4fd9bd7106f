//! ECS Exec: where a command may be run, and what is shown of that.

use std::net::Ipv4Addr;

use drydock_model::arn::Scope;
use drydock_model::awslogs::Awslogs;
use drydock_model::error::Origin::{self, Aws, Gap};
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::local::{self, Console};
use drydock_model::status::ContainerStatus;
use drydock_proto::ecs;

use super::{Query, time};
use crate::key::InstanceKey;
use crate::row::{ClusterRow, TaskRow};

/// ECS's text for a task that isn't ready for commands, whatever the cause.
const NOT_READY: &str = "The execute command failed because execute command was not enabled when the task was run or the \
     execute command agent isn't running. Wait and try again or run a new task with execute command enabled and try \
     again.";
/// ECS's text for a task that isn't there.
const NO_TASK: &str = "The specified task was not found. Specify a valid task ID and try again.";
/// ECS's text where what runs the command can't be reached.
const NOT_CONNECTED: &str = "The execute command failed due to an internal error. Try again later.";

/// A container that takes commands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecPlace {
    /// The instance whose agent runs them.
    pub instance: InstanceKey,
    /// ARN of the task's cluster.
    pub cluster_arn: String,
    /// ARN of the task.
    pub task_arn: String,
    /// ARN of the container.
    pub container_arn: String,
    /// The container's name.
    pub container: String,
    /// The container's `runtimeId`.
    pub runtime_id: String,
    /// Where it is logged what a command says; `None` where it isn't.
    pub log: Option<SessionLog>,
}

impl ExecPlace {
    /// The refusal for a container whose `ExecuteCommandAgent` isn't RUNNING.
    #[must_use]
    pub fn not_ready() -> AwsError {
        AwsError::invalid_parameter(Aws, NOT_READY)
    }
}

/// A log group that takes what commands in containers say.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SessionLog {
    /// Its region and account.
    pub scope: Scope,
    /// Its name.
    pub group: String,
}

impl Query<'_> {
    /// The container in which ExecuteCommand runs a command; none needs to be named where the task has one.
    ///
    /// # Errors
    /// `ClusterNotFoundException`, `InvalidParameterException`, `TargetNotConnectedException`.
    pub fn exec_place(
        &self,
        cluster: Option<&str>,
        task: &str,
        container: Option<&str>,
    ) -> Result<ExecPlace, AwsError> {
        let cluster = self.cluster(cluster)?;
        let row = self.task(cluster, task).map_err(|_| AwsError::invalid_parameter(Origin::missing(&task), NO_TASK))?;
        if row.is_stopped() || !row.launch.enable_execute_command {
            return Err(ExecPlace::not_ready());
        }
        self.running_container(cluster, row, container)
    }

    /// The same for Drydock's own commands, which also reach a project's tasks, and the console of `drydock run`, without ECS Exec.
    /// `None` if the task needs ECS Exec.
    ///
    /// # Errors
    /// As [`Self::exec_place`].
    pub fn local_exec_place(
        &self,
        cluster: &str,
        task: &str,
        container: &str,
        attaches: bool,
    ) -> Result<Option<ExecPlace>, AwsError> {
        let cluster = self.cluster(Some(cluster))?;
        let row = self.task(cluster, task).map_err(|_| AwsError::invalid_parameter(Origin::missing(&task), NO_TASK))?;
        if attaches && Console::of(row.launch.overrides.as_ref(), container).is_none() {
            return Err(AwsError::invalid_parameter(
                Gap,
                "The container wasn't started by an interactive `drydock run`.",
            ));
        }
        let is_local = || !local::owners(&self.state.local_projects(), &row.definition.family).is_empty();
        if !attaches && (row.launch.enable_execute_command || !is_local()) {
            return Ok(None);
        }
        self.running_container(cluster, row, Some(container)).map(Some)
    }

    /// The container and the address for a connection to a task's own port. The task needn't have ECS Exec enabled.
    ///
    /// # Errors
    /// As [`Self::exec_place`].
    pub fn forwarding_place(
        &self,
        cluster: &str,
        task: &str,
        container: &str,
        port: u32,
    ) -> Result<(ExecPlace, Ipv4Addr), AwsError> {
        let cluster = self.cluster(Some(cluster))?;
        let row = self.task(cluster, task).map_err(|_| AwsError::invalid_parameter(Origin::missing(&task), NO_TASK))?;
        let definition = self.state.definition(&row.definition).filter(|_| !row.is_stopped());
        let definition = &definition.ok_or_else(|| AwsError::invalid_parameter(Aws, "The task has stopped."))?.document;
        let mut mappings = definition.container_definitions.iter().flat_map(|container| &container.port_mappings);
        // All other ports of that network are the machine's.
        if definition.network_mode() == ecs::NetworkMode::Host
            && !mappings.any(|mapping| mapping.container_port().unsigned_abs() == port)
        {
            return Err(AwsError::invalid_parameter(
                Gap,
                format!("The task uses the host's network, and doesn't map port {port}."),
            ));
        }
        // Databases trust their loopback address, and would accept any password there.
        let address = row.private_ipv4.unwrap_or(Ipv4Addr::LOCALHOST);
        Ok((self.running_container(cluster, row, Some(container))?, address))
    }

    fn running_container(
        &self,
        cluster: &ClusterRow,
        row: &TaskRow,
        container: Option<&str>,
    ) -> Result<ExecPlace, AwsError> {
        let task = self.render_task(row);
        let named = match (container.filter(|name| !name.is_empty()), task.containers.as_slice()) {
            (Some(name), all) => all.iter().find(|one| one.name() == name).ok_or_else(|| {
                AwsError::invalid_parameter(Aws, format!("The task has no container {name}: it has {}.", names(all)))
            })?,
            (None, [one]) => one,
            (None, all) => {
                let text = format!("Name a container, since the task has several: {}.", names(all));
                return Err(AwsError::invalid_parameter(Aws, text));
            }
        };
        let instance = row.instance_key().filter(|_| named.last_status() == ContainerStatus::Running.as_str());
        let instance = instance.ok_or_else(ExecPlace::not_ready)?;
        // Only Drydock's own agent runs commands.
        if !self.state.instance(instance).is_some_and(|row| row.agent_connected && !row.is_registered_by_api()) {
            return Err(not_connected());
        }
        Ok(ExecPlace {
            instance,
            cluster_arn: self.arns(cluster).cluster(),
            task_arn: task.task_arn().to_owned(),
            container_arn: named.container_arn().to_owned(),
            container: named.name().to_owned(),
            runtime_id: named.runtime_id().to_owned(),
            log: self.session_log(cluster, row, named.name()),
        })
    }

    /// As the cluster's `executeCommandConfiguration` has it: nowhere, in the log group that it names, or where the container
    /// itself logs, which is ECS's default.
    fn session_log(&self, cluster: &ClusterRow, task: &TaskRow, container: &str) -> Option<SessionLog> {
        let configuration = cluster.document.configuration.as_ref();
        let exec = configuration.and_then(|all| all.execute_command_configuration.as_ref());
        let (region, group) = match exec.map(|exec| exec.logging()) {
            Some(ecs::ExecuteCommandLogging::None) => return None,
            Some(ecs::ExecuteCommandLogging::Override) => {
                (self.scope.region.as_str(), exec?.log_configuration.as_ref()?.cloud_watch_log_group_name())
            }
            _ => {
                let mut all = self.state.definition(&task.definition)?.document.container_definitions.iter();
                let log = Awslogs::of(all.find(|one| one.name() == container)?)?;
                (log.region, log.group)
            }
        };
        let scope = Scope { region: region.to_owned(), account: self.scope.account.clone() };
        Some(SessionLog { scope, group: group.to_owned() }).filter(|log| !log.group.is_empty())
    }
}

/// The agent that would run a command can't be reached.
#[must_use]
pub fn not_connected() -> AwsError {
    AwsError::new(Origin::Machine, ExceptionName::TargetNotConnected, NOT_CONNECTED)
}

fn names(containers: &[ecs::Container]) -> String {
    containers.iter().map(ecs::Container::name).collect::<Vec<_>>().join(", ")
}

/// What ECS shows of its agent in a container. Here the instance's agent does its work, from the moment that the container
/// runs.
pub(super) fn agent(container: &ecs::Container, task: &TaskRow) -> ecs::ManagedAgent {
    let status = container.last_status();
    let started = task.times.started_at.filter(|_| status != ContainerStatus::Pending.as_str());
    let stopped = status == ContainerStatus::Stopped.as_str();
    let mut agent = ecs::ManagedAgent {
        last_started_at: started.map(time::timestamp),
        reason: stopped.then(|| "Received Container Stopped event".to_owned()),
        last_status: Some(status.to_owned()),
        ..ecs::ManagedAgent::default()
    };
    agent.set_name(ecs::ManagedAgentName::ExecuteCommandAgent);
    agent
}
