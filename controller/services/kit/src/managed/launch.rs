//! Chooses a workload's host, and writes the definitions of its tasks.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_model::managed::{CAPABILITY, DOWNLOAD_DUMP, UPLOAD_DUMP};
use drydock_model::resources::Needs;
use drydock_model::status::InstanceStatus;
use drydock_proto::ecs;
use drydock_state::hosts::moved;
use drydock_state::row::InstanceRow;
use drydock_state::{InstanceKey, ManagedTask};

use super::{Server, Workload};
use crate::{SCHEMA_KEPT_DATA, Scope, State};

/// The CPU units that a server reserves. It may use more.
const RESERVED_CPU: u16 = 256;
/// The seconds that a server has to shut down cleanly.
const STOP_TIMEOUT_S: i32 = 60;
/// The seconds during which a server's failed readiness checks don't count. Recovering data can take long, whereas a new server has no
/// status to lose, and its user needs the check's output early.
const START_PERIOD_S: i32 = 300;
const FIRST_START_PERIOD_S: i32 = 30;
/// Only containers can remove files that belong to the engine's user.
const REMOVE_VOLUME: &str = r#"rm -rf "/volumes/${1:?}""#;

/// The command that runs a workload's script in one of its containers. Further arguments may follow.
#[must_use]
pub fn command(argument: &str) -> Vec<String> {
    ["sh", "-c", r#"eval "$DRYDOCK_SCRIPT""#, "drydock", argument].map(str::to_owned).into()
}

/// The registered instances that can run managed tasks.
pub fn hosts(state: &State) -> impl Iterator<Item = &Arc<InstanceRow>> {
    state.all_instances().filter(|row| {
        row.status != InstanceStatus::Inactive
            && row.info.serves.fargate()
            && row.info.attributes.contains_key(CAPABILITY)
    })
}

/// Whether a host only pretends to run containers.
#[must_use]
pub fn is_simulated(host: &InstanceRow) -> bool {
    *host.info.runtime != *"docker"
}

/// The hosts for users' code. Simulated hosts count only in a cluster without Docker.
pub fn hosts_for_code(state: &State) -> impl Iterator<Item = &Arc<InstanceRow>> {
    let has_docker = hosts(state).any(|host| !is_simulated(host));
    hosts(state).filter(move |host| is_simulated(host) != has_docker)
}

/// Of the hosts that have room in the zone of one of these subnets, the one with the most free memory. Simulated hosts come last.
pub fn roomiest<'a>(
    state: &State,
    scope: &Scope,
    hosts: impl Iterator<Item = &'a Arc<InstanceRow>>,
    needs: &Needs,
    subnets: &[String],
) -> Option<InstanceKey> {
    let subnets = state.locate(scope, subnets);
    let fitting = hosts.filter(|host| host.takes_tasks() && host.remaining.fits(needs).is_ok());
    let near = fitting.filter(|host| is_near(state, scope, host, &subnets));
    near.max_by_key(|host| (!is_simulated(host), host.remaining.memory_mib)).map(|host| host.key)
}

/// The given subnets, or else those of the default VPC.
#[must_use]
pub fn subnets_or_default(state: &State, scope: &Scope, given: Vec<String>) -> Vec<String> {
    if !given.is_empty() {
        return given;
    }
    state.known_subnets(scope).iter().filter(|subnet| subnet.is_default).map(|subnet| subnet.id.to_string()).collect()
}

/// Sends a container's output to a stream, and creates the log group if necessary.
#[must_use]
pub fn log_stream(scope: &Scope, group: &str, stream: &str) -> ecs::LogConfiguration {
    let options = [
        ("awslogs-region", &*scope.region),
        ("awslogs-group", group),
        ("awslogs-create-group", "true"),
        ("awslogs-stream", stream),
    ];
    ecs::LogConfiguration {
        log_driver: Some(ecs::LogDriver::Awslogs.into()),
        options: options.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        ..Default::default()
    }
}

impl Workload {
    /// The host of the volume, or else the host with the most free memory. `None` means that the task must wait.
    pub(super) fn choose_host(&self, state: &State, scope: &Scope) -> Option<InstanceKey> {
        if self.is_pinned() {
            return self.instance(state).filter(|host| host.agent_connected).map(|host| host.key);
        }
        let server = self.server.as_ref()?;
        let needs =
            Needs { cpu: RESERVED_CPU.into(), memory_mib: server.reserved_mib, interfaces: 1, ..Needs::default() };
        let candidates = hosts(state).filter(|host| self.archive.as_ref().is_none_or(|archive| archive.suits(host)));
        roomiest(state, scope, candidates, &needs, &server.subnets)
    }

    /// Whether one of the server's subnets is in the zone of the host that has the volume.
    #[must_use]
    pub fn can_reach_volume(&self, state: &State, scope: &Scope) -> bool {
        let pinned = self.instance(state).filter(|_| self.is_pinned()).zip(self.server.as_ref());
        pinned.is_none_or(|(host, server)| is_near(state, scope, host, &state.locate(scope, &server.subnets)))
    }

    pub(super) fn server_task(&self, name: &str, host: InstanceKey, schema: u32) -> ManagedTask {
        let mut server = self.server.clone().unwrap_or_default();
        if self.archive.is_some() {
            server.environment.insert(DOWNLOAD_DUMP.to_owned(), self.source.clone());
        }
        let is_new = schema >= SCHEMA_KEPT_DATA && !self.is_initialized && self.source.is_empty();
        // The script blocks until the server is ready, and paces later checks itself.
        let health_check = ecs::HealthCheck {
            command: [vec!["CMD".to_owned()], command("ready")].concat(),
            interval: Some(1),
            timeout: Some(60),
            retries: Some(2),
            start_period: Some(if is_new { FIRST_START_PERIOD_S } else { START_PERIOD_S }),
        };
        let container = ecs::ContainerDefinition {
            name: Some(server.name.clone()),
            command: server.arguments.clone(),
            cpu: Some(RESERVED_CPU.into()),
            memory_reservation: server.reserved_mib.try_into().ok(),
            memory: server.limit_mib.try_into().ok(),
            health_check: Some(health_check),
            stop_timeout: Some(STOP_TIMEOUT_S),
            // PostgreSQL's parallel queries need more than Docker's 64 MiB, and as process 1 it takes a killed orphan for a crash.
            linux_parameters: Some(ecs::LinuxParameters {
                init_process_enabled: Some(true),
                shared_memory_size: server.limit_mib.try_into().ok(),
                ..Default::default()
            }),
            ..self.container(&self.script, "serve", &server)
        };
        let mut task = self.task_of(name, host, container, &[("volume", &self.volume), ("source", &self.source)]);
        task.definition.set_network_mode(ecs::NetworkMode::Awsvpc);
        let vpc = ecs::AwsVpcConfiguration {
            subnets: server.subnets,
            security_groups: server.security_groups,
            ..Default::default()
        };
        let network = Some(ecs::NetworkConfiguration { awsvpc_configuration: Some(vpc) });
        ManagedTask { network, address: self.address.parse().ok(), ..task }
    }

    /// A task that does nothing itself: the agent uploads the volume's dump before the task starts.
    pub(super) fn upload_task(&self, name: &str, host: InstanceKey) -> ManagedTask {
        let environment = [(UPLOAD_DUMP.to_owned(), self.volume.clone())].into();
        let mut container = self.container("true", "upload", &Server { environment, ..Server::default() });
        container.docker_labels = chore_labels();
        self.task_of(name, host, container, &[("volume", &self.volume)])
    }

    /// The task of the first chore. Without a chore, the task that removes the volume.
    pub(super) fn chore_task(&self, name: &str, host: InstanceKey, state: &State, scope: &Scope) -> ManagedTask {
        let docker_labels = chore_labels();
        let Some(chore) = self.chores.first() else {
            let container = self.container(REMOVE_VOLUME, &self.volume, &Server::default());
            return self.task_of(
                name,
                host,
                ecs::ContainerDefinition { docker_labels, ..container },
                &[("volumes", ".")],
            );
        };
        let container = self.container(&self.script, &chore.command, &self.server.clone().unwrap_or_default());
        let target = state.document::<Self>(scope, &chore.target).unwrap_or_default().volume;
        let volumes = [("volume", &*self.volume), ("target", &*target)];
        self.task_of(name, host, ecs::ContainerDefinition { docker_labels, ..container }, &volumes)
    }

    fn container(&self, script: &str, argument: &str, server: &Server) -> ecs::ContainerDefinition {
        let own = [("DRYDOCK_SCRIPT", script.to_owned()), ("DRYDOCK_INITIALIZED", self.is_initialized.to_string())];
        let variables = server.environment.clone().into_iter().chain(own.map(|(name, value)| (name.to_owned(), value)));
        let secrets = server.secrets.clone().into_iter();
        ecs::ContainerDefinition {
            name: Some("chore".to_owned()),
            image: Some(self.image.clone()),
            essential: Some(true),
            user: self.starts_as_root.then(|| "0".to_owned()),
            entry_point: command(argument),
            environment: variables
                .map(|(name, value)| ecs::KeyValuePair { name: Some(name), value: Some(value) })
                .collect(),
            secrets: secrets.map(|(name, from)| ecs::Secret { name: Some(name), value_from: Some(from) }).collect(),
            ..Default::default()
        }
    }

    /// A task without a network. Each volume has a name, under which it is mounted at the root, and a folder.
    fn task_of(
        &self,
        name: &str,
        host: InstanceKey,
        mut container: ecs::ContainerDefinition,
        volumes: &[(&str, &str)],
    ) -> ManagedTask {
        let mut definition = ecs::TaskDefinition::default();
        for (name, folder) in volumes.iter().filter(|(_, folder)| !folder.is_empty()) {
            let (container_path, name) = (Some(format!("/{name}")), Some((*name).to_owned()));
            container.mount_points.push(ecs::MountPoint {
                source_volume: name.clone(),
                container_path,
                read_only: None,
            });
            let host = Some(ecs::HostVolumeProperties { source_path: Some((*folder).to_owned()) });
            definition.volumes.push(ecs::Volume { name, host, ..Default::default() });
        }
        definition.container_definitions.push(container);
        definition.set_network_mode(ecs::NetworkMode::None);
        let is_pinned = !self.volume.is_empty();
        ManagedTask { owner: name.to_owned(), definition, network: None, host, is_pinned, address: None }
    }
}

/// Makes a chore end on a simulated host.
fn chore_labels() -> BTreeMap<String, String> {
    BTreeMap::from([("drydock.sim/run-for-ms".to_owned(), "100".to_owned())])
}

/// Whether a host serves the zone of one of these subnets, as [`State::locate`] gives them.
#[must_use]
pub fn is_near(state: &State, scope: &Scope, host: &InstanceRow, subnets: &[(Arc<str>, Arc<str>)]) -> bool {
    let zone = host.availability_zone().map(|zone| moved(zone, state.region_of(host.key.cluster), &scope.region));
    zone.is_none_or(|zone| {
        subnets.iter().any(|(_, of_subnet)| *of_subnet == zone || state.stands_in_for(host, of_subnet))
    })
}
