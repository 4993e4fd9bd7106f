//! Observes containers for `drydock check`. It remembers what the runtime has seen of them anyway, so a check costs Docker almost nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use bollard::models::ContainerInspectResponse;
use drydock_engine::limits::Millis;
use drydock_engine::{Observation, ObservedState, PAUSE_CONTAINER};
use drydock_model::arn::short_name;
use drydock_proto::agent::observation::Fact;
use drydock_proto::agent::{
    self, ImageFacts, KilledAfterTimeout, KnownAliases, MachineFault, MachineFaultKind, Observations,
};
use futures_util::future::join_all;
use prost::Message as _;

use super::{DockerRuntime, LABEL_CLUSTER, LABEL_CONTAINER, LABEL_TASK, connection, database};
use crate::evidence::processes::{self, Surveyed};
use crate::helper::{Process, service_connect};

/// The last look at a container delays its stop by at most this time.
const LAST_LOOK_MAX: Duration = Duration::from_secs(1);
/// Bytes of the observations in one response. The oldest are left out.
const RESPONSE_BYTES_MAX: usize = 1_024 * 1_024;
/// The exit code after SIGKILL.
const KILLED: i32 = 137;
/// With these variables, a server that listens on its host name can be reached over loopback.
const OPEN_HOSTNAMES: [&str; 5] =
    ["HOSTNAME=0.0.0.0", "HOSTNAME=::", "HOSTNAME=localhost", "HOSTNAME=127.0.0.1", "HOSTNAME="];

/// The instance's containers by their ids, until they are removed.
#[derive(Debug, Default)]
pub(super) struct Containers(Mutex<BTreeMap<String, Container>>);

#[derive(Debug, Clone)]
pub(super) struct Container {
    pub(super) id: String,
    pub(super) task_id: String,
    pub(super) name: String,
    /// `None` unless it runs.
    pid: Option<i64>,
    /// It belongs to one of Drydock's own tasks.
    is_managed: bool,
    image_id: String,
    /// Its command assigns HOSTNAME, which Fargate can't undo.
    assigns_hostname: bool,
    gets_sigterm: bool,
    /// Only the container that holds the namespace of a task with Service Connect has them.
    aliases: Option<Vec<String>>,
    image: Arc<OnceLock<ImageFacts>>,
    /// A load balancer's health check has arrived at its task.
    was_reached: bool,
}

impl Container {
    fn read(details: &ContainerInspectResponse) -> Option<Self> {
        let labels = details.config.as_ref()?.labels.as_ref()?;
        let hosts = details.host_config.as_ref()?.extra_hosts.iter().flatten();
        let host_names = hosts.filter_map(|entry| Some(entry.split_once(':')?.0.to_owned()));
        let has_aliases =
            labels.contains_key(service_connect::LABEL) && crate::endpoint::pid_of_owner(details).is_some();
        let stop_signal = details.config.as_ref()?.stop_signal.as_deref();
        Some(Self {
            id: details.id.clone()?,
            task_id: short_name(labels.get(LABEL_TASK)?).to_owned(),
            name: labels.get(LABEL_CONTAINER)?.clone(),
            pid: details.state.as_ref()?.pid.filter(|pid| *pid > 0),
            is_managed: labels.get(LABEL_CLUSTER).is_some_and(|cluster| cluster == drydock_model::managed::CLUSTER),
            image_id: details.image.clone()?,
            assigns_hostname: details.args.iter().flatten().any(|argument| argument.contains("HOSTNAME=")),
            gets_sigterm: matches!(stop_signal, None | Some("" | "SIGTERM" | "TERM" | "15")),
            aliases: has_aliases.then(|| host_names.collect()),
            image: Arc::default(),
            was_reached: false,
        })
    }

    fn surveyed(&self) -> Option<Surveyed> {
        let process = Process { container: self.id.clone(), pid: self.pid.filter(|_| self.name != PAUSE_CONTAINER)? };
        Some(Surveyed {
            task_id: self.task_id.clone(),
            name: self.name.clone(),
            process,
            gets_sigterm: self.gets_sigterm,
        })
    }
}

impl Containers {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Container>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn follow(&self, details: &ContainerInspectResponse) {
        if let Some(container) = Container::read(details) {
            let mut all = self.lock();
            let was_reached = all.get(&container.id).is_some_and(|earlier| earlier.was_reached);
            all.insert(container.id.clone(), Container { was_reached, ..container });
        }
    }

    pub(super) fn note_reached(&self, id: &str) {
        self.lock().get_mut(id).into_iter().for_each(|container| container.was_reached = true);
    }

    pub(super) fn was_reached(&self, id: &str) -> bool {
        self.lock().get(id).is_some_and(|container| container.was_reached)
    }

    pub(super) fn forget(&self, id: &str) {
        self.lock().remove(id);
    }

    fn get(&self, id: &str) -> Option<Container> {
        self.lock().get(id).cloned()
    }
}

/// Looks at all containers, and returns what the agent and its helper have observed.
pub(super) async fn gather(runtime: &DockerRuntime) -> Observations {
    let containers: Vec<Container> = runtime.containers.lock().values().cloned().collect();
    let mut response = Observations::default();
    if let Err(error) = survey(runtime, &containers).await {
        response.gaps.push(format!("The ports and the memory of containers can't be read: {error}."));
    }
    for container in &containers {
        look_at(runtime, container).await;
    }
    let has_namespaces = containers.iter().any(|container| container.name == PAUSE_CONTAINER);
    let from_helper = match &runtime.helper {
        Some(helper) => helper.observations().await.ok(),
        None => None,
    };
    match from_helper {
        Some(from_helper) => {
            response.observations = from_helper.observations;
            response.gaps.extend(from_helper.gaps);
        }
        None if has_namespaces => {
            response
                .gaps
                .push("Without the network helper, dropped packets and failed lookups aren't seen.".to_owned());
            if let Some(problem) = runtime.helper.as_ref().and_then(|helper| helper.failure()) {
                response.observations = without_helper(&containers, &problem);
            }
        }
        None => {}
    }
    let servers = containers
        .iter()
        .filter(|container| container.is_managed && container.name == database::CONTAINER && container.pid.is_some());
    for from_server in join_all(servers.map(|server| database::observe(runtime, server))).await {
        response.observations.extend(from_server.observations);
        response.gaps.extend(from_server.gaps);
    }
    response.observations.extend(runtime.witness.observations());
    if response.encoded_len() > RESPONSE_BYTES_MAX {
        response.observations.sort_by_key(|observation| observation.age_ms);
        while response.encoded_len() > RESPONSE_BYTES_MAX {
            response.observations.truncate(response.observations.len() / 2);
        }
        response.gaps.push("The agent has too many observations, and has left out the oldest.".to_owned());
    }
    response
}

/// These aren't kept, because they stop being true as soon as a helper starts.
fn without_helper(containers: &[Container], problem: &str) -> Vec<agent::Observation> {
    let tasks: BTreeSet<&String> = containers.iter().map(|container| &container.task_id).collect();
    let fault = MachineFault { kind: MachineFaultKind::NoHelper.into(), detail: problem.to_owned() };
    let observe = |task_id: &String| agent::Observation {
        task_id: task_id.clone(),
        count: 1,
        fact: Some(Fact::MachineFault(fault.clone())),
        ..Default::default()
    };
    tasks.into_iter().map(observe).collect()
}

/// Has the helper read the containers' processes. Without a helper, the agent tries that itself.
async fn survey(runtime: &DockerRuntime, containers: &[Container]) -> io::Result<()> {
    let running: Vec<Surveyed> = containers.iter().filter_map(Container::surveyed).collect();
    if let Some(helper) = &runtime.helper
        && helper.survey(running.clone()).await.is_ok()
    {
        return Ok(());
    }
    let witness = Arc::clone(&runtime.witness);
    tokio::task::spawn_blocking(move || processes::survey(&running, &witness)).await?
}

/// Notes what Docker knows of a container, which may have exited.
async fn look_at(runtime: &DockerRuntime, container: &Container) {
    if let Some(names) = container.aliases.clone() {
        runtime.witness.note(&container.task_id, "", Fact::KnownAliases(KnownAliases { names }));
    }
    if container.name != PAUSE_CONTAINER
        && let Some(image) = image_facts(runtime, container).await
    {
        runtime.witness.note(&container.task_id, &container.name, Fact::Image(image));
    }
}

async fn image_facts(runtime: &DockerRuntime, container: &Container) -> Option<ImageFacts> {
    if let Some(facts) = container.image.get() {
        return Some(facts.clone());
    }
    let image = connection::inspect_image(&runtime.docker, &container.image_id).await.ok()?;
    let variables = image.config.and_then(|config| config.env).unwrap_or_default();
    let has_open_hostname = variables.iter().any(|variable| OPEN_HOSTNAMES.contains(&variable.as_str()));
    let facts = ImageFacts {
        architecture: image.architecture?,
        machine_architecture: super::own_registry::architecture().to_owned(),
        sets_hostname: has_open_hostname && !container.assigns_hostname,
    };
    Some(container.image.get_or_init(|| facts).clone())
}

/// Notes the ports and the memory of a container, which may be the reason why it is stopped.
pub(super) async fn before_stop(runtime: &DockerRuntime, id: &str) {
    let container = runtime.containers.get(id);
    // The container is stopped in any case.
    drop(tokio::time::timeout(LAST_LOOK_MAX, survey(runtime, container.as_slice())).await);
}

/// Notes whether a container had to be killed. Its stop took `elapsed`.
pub(super) fn after_stop(runtime: &DockerRuntime, stopped: &Observation, timeout_ms: Millis, elapsed: Duration) {
    let was_killed =
        matches!(&stopped.state, ObservedState::Exited { exit_code: Some(KILLED), reason } if reason.is_empty());
    let had_its_time = timeout_ms > 0 && elapsed >= Duration::from_millis(timeout_ms);
    if let Some(container) = runtime.containers.get(&stopped.runtime_id).filter(|_| was_killed && had_its_time) {
        let fact = Fact::KilledAfterTimeout(KilledAfterTimeout { timeout_ms });
        runtime.witness.note(&container.task_id, &container.name, fact);
    }
}
