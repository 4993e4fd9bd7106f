//! The Docker runtime, by bollard, over a unix socket or `DOCKER_HOST` (`unix://`, `tcp://`; no TLS). Podman's service has the same
//! API, but for what `connection.rs` sets right.
//!
//! How ECS's words become Docker's (`create.rs` has the whole mapping):
//! - Each container carries ECS's labels `com.amazonaws.ecs.*` and `drydock.instance`, the identity of this instance:
//!   several agents on one machine each see only their own.
//! - **awsvpc**: one tiny pause container a task (an image of one 4-instruction program, made through the API) holds
//!   the network namespace; it gets the address that the controllers agreed upon, in one Docker network for the whole VPC
//!   (`vpc.rs`), and all containers of the task join it and meet on localhost. What its security groups let in is a packet
//!   filter in that namespace (`gate.rs`). `pidMode`/`ipcMode` `task` share the same pause container.
//! - **bridge**: Docker's default bridge; `hostPort` 0 or none gives a port of Docker's choice. **host**, **none**: as
//!   Docker has them.
//! - A task's own CPU and memory are the limits of a cgroup that holds its containers (`cgroup.rs`). Each container has them as
//!   its own, too, unless it sets less: where the agent can make no cgroup, an upper bound for several.
//! - Containers find their metadata, credentials and task protection at 169.254.170.2 (`crate::endpoint`), which follows
//!   what this runtime sees of them.
//! - Images in ECR are pulled with a login that the task's execution role gets (`ecr.rs`); Docker's own log driver `awslogs`
//!   writes as that role.
//! - `awslogs` writes to Docker's json-file, from which the agent takes it (`crate::logs`); `awsfirelens` to the task's log
//!   router (`firelens.rs`).

pub mod adoption;
mod aws_hold;
mod binds;
mod build_image;
pub(crate) mod cache;
pub(crate) mod cgroup;
mod cgroup_lock;
pub(crate) mod complaints;
pub(crate) mod connection;
mod console;
pub mod context;
mod cpu;
mod create;
mod database;
pub(crate) mod ebs;
mod ecr;
mod efs;
mod events;
mod evidence;
mod exec;
mod failures;
mod fargate;
mod firelens;
mod forwarding;
pub mod forwards;
mod function;
mod gate;
mod gpu;
mod image;
mod lanes;
mod linux;
pub mod location;
mod log_driver;
mod login;
pub mod login_relay;
mod logs;
mod memory;
mod named;
mod network;
mod observe;
pub(crate) mod open_files;
pub mod own_container;
mod own_registry;
pub(crate) mod pause;
mod ports;
mod processes;
mod public;
pub(crate) mod published;
mod router;
pub(crate) mod routes;
mod subpaths;
mod target;
mod usage;
pub mod user;
mod variables;
pub(crate) mod volume;
pub(crate) mod vpc;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use bollard::Docker;
use bollard::query_parameters::{
    ListContainersOptionsBuilder, RemoveContainerOptionsBuilder, StopContainerOptionsBuilder,
};
use cache::Cache;
use cgroup::Cgroups;
pub use connection::connect;
pub(crate) use create::name as container_name;
use drydock_engine::limits::Millis;
use drydock_engine::{
    ContainerSpec, FailureKind, Listed, Observation, ObservedState, PAUSE_CONTAINER as PAUSE, Probed, ProvidedNetwork,
    RuntimeError, TaskSpec,
};
use drydock_model::arn::short_name;
use drydock_proto::agent::{ContainerSample, Observations, Usage, Welcome};
use drydock_proto::control::ExecCommand;
use drydock_proto::ecs::NetworkMode;
pub(crate) use gate::{LABEL_ADDRESS, LABEL_GROUPS, LABEL_VPC};
pub use image::import;
pub use login::stored as stored_login;
pub(crate) use observe::single_bindings;
pub use pause::IMAGE as PAUSE_IMAGE;
pub(crate) use public::LABEL_PUBLIC;
use tokio::sync::mpsc;
pub use vpc::{LABEL_VPC_CIDR, free_range};

use self::complaints::Complaint;
pub(crate) use self::failures::{error, failed, gone_is_fine, initialization, machine_fault, of_machine};
use self::gate::Gate;
use crate::clock::Clock;
use crate::config::{CredentialsConfig, DockerConfig};
use crate::endpoint::Endpoint;
use crate::endpoint::marks::Ids;
use crate::evidence::Witness;
use crate::functions::Environments;
use crate::helper::Helper;
use crate::leftovers;
use crate::runtime::{ContainerRuntime, EVENTS_MAX, ExecIo, LogLine, LogQuery, RuntimeEvent};

/// ECS's labels, then our own.
pub(crate) const LABEL_CLUSTER: &str = "com.amazonaws.ecs.cluster";
pub(crate) const LABEL_CONTAINER: &str = "com.amazonaws.ecs.container-name";
pub(crate) const LABEL_TASK: &str = "com.amazonaws.ecs.task-arn";
pub(crate) const LABEL_FAMILY: &str = "com.amazonaws.ecs.task-definition-family";
pub(crate) const LABEL_REVISION: &str = "com.amazonaws.ecs.task-definition-version";
/// The identity of the instance that owns a container or a volume.
pub const LABEL_INSTANCE: &str = "drydock.instance";
/// Machine and data folder of its agent, by which what is left of one is known whose folder is gone.
pub(crate) const LABEL_FOLDER: &str = "drydock.folder";
/// Ports that a container in host mode listens on, for its networkBindings.
pub(crate) const LABEL_HOST_PORTS: &str = "drydock.host-ports";

/// Ranges of ports that a container in bridge mode maps, for the same.
pub(crate) const LABEL_PORT_RANGES: &str = "drydock.port-ranges";

/// One request to Docker, but for those that wait by their nature.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// Docker must answer a ping within this to be taken for reachable.
const PING_TIMEOUT: Duration = Duration::from_secs(2);

/// Of a container that Docker lost.
const LOST: &str = "Docker was killed while it started the container";

/// The Docker runtime of one instance.
#[derive(Debug, Clone)]
pub struct DockerRuntime {
    pub(crate) docker: Docker,
    pub(crate) settings: DockerConfig,
    /// The identity of this instance.
    pub(crate) instance: String,
    /// Attributes that tell what the engine can do.
    capabilities: Vec<String>,
    /// Where tasks have cgroups.
    pub(crate) cgroups: Cgroups,
    /// As many files as a container may have open; `None` where Docker may give any number.
    open_files_max: Option<i64>,
    /// Docker gives every image a digest, also one that no registry has (containerd's store of images, and Podman's).
    pub(crate) gives_digests: bool,
    /// Docker's storage driver can't bound a container's disk, as it has said.
    boundless: Arc<AtomicBool>,
    /// Images that were pulled, some of which may be removed some day.
    pub(crate) cache: Cache,
    /// Registries that aren't asked at the moment.
    pub(crate) silent: image::Silent,
    own_registry: own_registry::OwnRegistry,
    pub(crate) clock: Clock,
    /// The value of [`LABEL_FOLDER`]; empty where nothing is kept.
    pub(crate) place: String,
    /// What containers ask; `None` where nobody answers them.
    pub(crate) endpoint: Option<Arc<Endpoint>>,
    /// Serves DNS in the tasks' namespaces.
    pub(crate) helper: Option<Arc<Helper>>,
    functions: Option<Arc<Environments>>,
    /// The agent's own, with its whole path; `None` where it has none.
    pub(crate) folder: Option<PathBuf>,
    /// The container of this engine in which the agent runs.
    container: Option<Arc<own_container::OwnContainer>>,
    has_selinux: bool,
    /// Networks that are known to be there.
    pub(crate) vpcs: Arc<vpc::Known>,
    lanes: Arc<lanes::Lanes>,
    witness: Arc<Witness>,
    consoles: Arc<console::Consoles>,
    containers: Arc<evidence::Containers>,
    /// What tasks let in.
    pub(crate) gate: Arc<Gate>,
    /// Public addresses of tasks.
    pub(crate) public: Arc<public::Given>,
    /// Ports of the machine that containers want.
    pub(crate) wanted_ports: Arc<ports::Wanted>,
    /// Those of execution roles.
    pub(crate) credentials: CredentialsConfig,
    /// What log routers tell of the machine, where it is one of EC2's.
    ec2_instance_id: Option<String>,
}

/// A container that is there.
pub(crate) struct Made {
    pub(crate) id: String,
    /// Made just now, not by an earlier try.
    pub(crate) is_new: bool,
}

impl DockerRuntime {
    /// Connects and asks for Docker's version. In a container, it also [adopts](adoption) the files that are outside the volume.
    ///
    /// # Errors
    /// Docker can't be reached, with where it was looked for.
    pub async fn connect(settings: DockerConfig, instance: &str) -> Result<Self, RuntimeError> {
        let docker = connect(settings.host.as_deref()).await.map_err(|error| self::error(&error))?;
        let api_minor = u8::try_from(docker.client_version().minor_version).unwrap_or(u8::MAX);
        let info = docker.info().await.map_err(|error| self::error(&error))?;
        let in_containerd = image::are_in_containerd(&info);
        if in_containerd {
            // It takes a size and bounds nothing by it; other stores refuse one that they can't hold.
            tracing::info!("no container's disk is bounded: Docker keeps images in containerd's store");
        }
        let cgroups = Cgroups::of(&info);
        if cgroups == Cgroups::Nowhere {
            tracing::info!("tasks have no cgroups: each container may use the whole size of its task");
        }
        let container = own_container::OwnContainer::find(&docker).await.map_err(|cause| error(&cause))?;
        let runtime = Self {
            docker,
            lanes: Arc::new(lanes::Lanes::new(settings.parallel_networks)),
            settings,
            instance: instance.to_owned(),
            capabilities: crate::attributes::docker_capabilities(api_minor, &info),
            cgroups,
            open_files_max: open_files::max(),
            gives_digests: in_containerd || connection::is_podman(&info),
            boundless: Arc::new(in_containerd.into()),
            cache: Cache::default(),
            silent: image::Silent::default(),
            own_registry: Default::default(),
            clock: Clock::start(),
            place: String::new(),
            endpoint: None,
            helper: None,
            functions: None,
            folder: None,
            container: container.map(Arc::new),
            has_selinux: binds::has_selinux(&info),
            vpcs: Arc::default(),
            witness: Arc::default(),
            consoles: Arc::default(),
            containers: Arc::default(),
            gate: Arc::default(),
            public: Arc::default(),
            wanted_ports: Arc::default(),
            credentials: CredentialsConfig::default(),
            ec2_instance_id: None,
        };
        binds::warn_of_unmounted_storage(&runtime);
        Box::pin(adoption::at_start(&runtime)).await;
        Ok(runtime)
    }

    /// Keeps in the agent's data folder what it must know of its images and what containers are to find on this machine, and
    /// marks what it makes with that folder.
    #[must_use]
    pub(crate) fn kept_in(self, folder: &Path) -> Self {
        let (place, cache) = (leftovers::place(folder), Cache::open(folder));
        Self { place, cache, folder: std::path::absolute(folder).ok(), ..self }
    }

    /// Has it log in to registries with the credentials of tasks' execution roles.
    #[must_use]
    pub(crate) fn with_credentials(self, credentials: CredentialsConfig) -> Self {
        Self { credentials, ..self }
    }

    /// Has log routers name the machine in each record.
    #[must_use]
    pub(crate) fn on_ec2_instance(self, ec2_instance_id: Option<String>) -> Self {
        Self { ec2_instance_id, ..self }
    }

    /// Has containers find their metadata and credentials there.
    #[must_use]
    pub(crate) fn with_endpoint(self, endpoint: Arc<Endpoint>) -> Self {
        Self { endpoint: Some(endpoint), ..self }
    }

    /// Has the helper do the work in namespaces that this process may not enter, and serve DNS.
    #[must_use]
    pub(crate) fn with_helper(self, helper: Option<Arc<Helper>>) -> Self {
        Self { gate: Arc::new(Gate::new(helper.clone())), helper, ..self }
    }

    /// Runs Lambda functions, if Docker can mount this machine's folders. Agents may share the folder for volumes.
    #[must_use]
    pub(crate) fn with_functions(self) -> Self {
        let functions = self.functions_folder().map(Environments::new);
        if let Some((endpoint, functions)) = self.endpoint.as_ref().zip(functions.as_ref()) {
            endpoint.aws_port().serve_https_to(functions);
        }
        Self { functions, ..self }
    }

    fn functions_folder(&self) -> Option<PathBuf> {
        let volumes = self.settings.volumes_folder.as_ref().filter(|_| self.is_local())?;
        Some(volumes.join(format!("functions-{:.12}", self.instance)))
    }

    /// The same for what needs no endpoint, and must not keep one's sockets open.
    #[must_use]
    pub(crate) fn without_endpoint(&self) -> Self {
        Self { endpoint: None, helper: None, functions: None, gate: Arc::default(), ..self.clone() }
    }

    /// One cycle of the cleaning of images, as if it were a time (milliseconds since 1970); gives what was removed.
    ///
    /// # Errors
    /// Docker's.
    pub async fn clean_images(&self, now: Millis) -> Result<Vec<String>, RuntimeError> {
        cache::sweep(self, now).await
    }

    fn mine(&self) -> HashMap<String, Vec<String>> {
        HashMap::from([("label".to_owned(), vec![format!("{LABEL_INSTANCE}={}", self.instance)])])
    }

    async fn observe(&self, runtime_id: &str) -> Result<Observation, RuntimeError> {
        let seen = connection::inspect(&self.docker, runtime_id, None).await.map_err(|error| self::error(&error));
        if let Err(RuntimeError { kind: FailureKind::NotFound, .. }) = &seen {
            // Somebody else removed it.
            self.forget(runtime_id);
        }
        let seen = seen?;
        self.follow(&seen).await;
        Ok(observe::observation(&seen))
    }

    /// Whether Docker's machine is this one, by the way to it.
    pub(crate) fn is_local(&self) -> bool {
        connection::is_local(self.settings.host.as_deref())
    }

    /// Lets the endpoint know what was seen of a container.
    pub(crate) async fn follow(&self, seen: &bollard::models::ContainerInspectResponse) {
        let labels = seen.config.as_ref().and_then(|config| config.labels.as_ref());
        self.wanted_ports.see(seen.id.as_deref(), labels);
        self.containers.follow(seen);
        forwards::follow(self, seen).await;
        function::follow(self, seen);
        let task_arn = labels.and_then(|labels| labels.get(LABEL_TASK));
        if let (Some(endpoint), Some(task_arn)) = (&self.endpoint, task_arn) {
            endpoint.follow(task_arn, seen).await;
        }
        if let Some(helper) = &self.helper {
            helper.follow(seen).await;
        }
    }

    /// Closes the socket in a namespace whose container is to be removed.
    pub(crate) fn forget(&self, runtime_id: &str) {
        self.containers.forget(runtime_id);
        ports::forget(self, runtime_id);
        self.helper.iter().for_each(|helper| helper.forget(runtime_id));
        if let Some(endpoint) = &self.endpoint {
            endpoint.forget(runtime_id);
        }
    }

    /// Starts a container. One that Docker has lost (it was killed while it started it) can't be any more: it is removed, and
    /// counts as not found, so that another is made.
    pub(crate) async fn start_known(&self, runtime_id: &str) -> Result<(), RuntimeError> {
        let started = self.docker.start_container(runtime_id, None).await.map_err(|error| self::error(&error));
        match started {
            Err(error) if Complaint::Lost(runtime_id).is_in(&error.message) => {
                self.remove_known(runtime_id).await?;
                Err(RuntimeError { kind: FailureKind::NotFound, message: LOST.to_owned() })
            }
            started => started.map(drop),
        }
    }

    /// Removes a container with its anonymous volumes, by force if it runs. Gone already is fine.
    pub(crate) async fn remove_known(&self, runtime_id: &str) -> Result<(), RuntimeError> {
        self.forget(runtime_id);
        let seen = connection::inspect(&self.docker, runtime_id, None).await.ok();
        let never_started = seen.is_some_and(|seen| observe::observation(&seen).state == ObservedState::Created);
        let options = RemoveContainerOptionsBuilder::default().force(true).v(true).build();
        gone_is_fine(self.docker.remove_container(runtime_id, Some(options)).await)?;
        if never_started {
            processes::end_unknown(runtime_id).await;
        }
        Ok(())
    }
}

impl ContainerRuntime for DockerRuntime {
    const MEASURES_USAGE: bool = true;
    const OBSERVES: bool = true;

    fn name(&self) -> &'static str {
        "docker"
    }

    async fn docker_version(&self) -> String {
        self.docker.version().await.ok().and_then(|version| version.version).unwrap_or_default()
    }

    fn capabilities(&self) -> Vec<String> {
        let mut capabilities = self.capabilities.clone();
        // The agent itself reads and writes the dumps, so it must see the containers' files.
        if self.is_local() && self.settings.volumes_folder.as_deref().is_some_and(|folder| self.sees_files_in(folder)) {
            capabilities.push(drydock_model::managed::DUMPS_CAPABILITY.to_owned());
        }
        if self.functions.is_some() {
            capabilities.push(drydock_model::lambda::LAYERS_CAPABILITY.to_owned());
            capabilities.push(drydock_model::lambda::HTTPS_CAPABILITY.to_owned());
        }
        capabilities
    }

    fn sees_files_in(&self, folder: &Path) -> bool {
        !binds::is_unmounted(self, folder)
    }

    fn session(&self, controller: &str, welcome: &Welcome) {
        self.own_registry.is_at(controller);
        self.functions.iter().for_each(|functions| functions.session(controller, welcome));
        self.helper.iter().for_each(|helper| helper.session(controller));
        self.endpoint.iter().for_each(|endpoint| endpoint.aws_port().is_at(controller, welcome));
    }

    async fn samples(&self) -> Vec<ContainerSample> {
        usage::samples(self).await.unwrap_or_default()
    }

    async fn observations(&self) -> Observations {
        Box::pin(evidence::gather(self)).await
    }

    async fn usage(&self) -> Option<Usage> {
        usage::measure(self).await
    }

    async fn pull(&self, spec: &ContainerSpec) -> Result<String, RuntimeError> {
        function::download(self, spec).await?;
        image::get(self, &build_image::resolve(self, spec).await?).await
    }

    async fn create(&self, spec: &ContainerSpec) -> Result<Observation, RuntimeError> {
        let spec = &build_image::resolve(self, spec).await?;
        let mut body = create::body(spec, &self.settings, &self.instance)?;
        body.image = Some(own_registry::name(self, spec).await?);
        fargate::restrict_container(self, &spec.task, &mut body).await?;
        for other in create::named_by(spec) {
            if self.is_named_as_released(&spec.task, other).await {
                create::name_as_released(&mut body, &spec.task, other);
            }
        }
        if let Some(endpoint) = &self.endpoint {
            let ids = Ids::draw(&spec.task).map_err(|cause| failed(cause.to_string()))?;
            create::mark(&mut body, &spec.task, &ids, endpoint.host_port());
            if let Some(port) = endpoint.log_driver_port().filter(|_| self.is_local()) {
                create::log_as_execution_role(&mut body, &spec.task, &ids, port);
            }
        }
        open_files::bound(&mut body, self.open_files_max);
        published::prepare_network(self, &spec.task, &mut body);
        aws_hold::prepare(self, spec, &mut body).await?;
        variables::tell_defaults(self, spec, &mut body).await?;
        firelens::set_up(self, spec, &mut body).await?;
        function::set_up(self, spec, &mut body).await?;
        volume::create(self, spec).await?;
        let _turn = Box::pin(ebs::attach(self, &spec.task, &mut body)).await?;
        cpu::place(spec, self.cgroups.provide(&spec.task), body.host_config.get_or_insert_default());
        let made = self.create_named(&create::name(&spec.task, spec.name()), spec.task.task_arn(), body).await?;
        self.observe(&made.id).await
    }

    async fn start(&self, spec: &ContainerSpec, runtime_id: &str) -> Result<Observation, RuntimeError> {
        let _cgroup = self.cgroups.hold(&spec.task);
        if let Some(helper) = self.helper.as_ref().filter(|_| spec.task.network_mode() == NetworkMode::Bridge) {
            // The namespace begins with the container, so the helper must be ready before. It has logged why it isn't.
            drop(helper.connect().await);
        }
        aws_hold::before_start(self, spec).await?;
        console::hold(self, spec, runtime_id).await?;
        // Docker follows links at every start, and a task may have put one in the place of an EFS directory since the last.
        volume::mounts(&self.settings, spec)?;
        let started = ports::start(self, runtime_id).await?;
        self.observe(&started).await
    }

    async fn stop(&self, runtime_id: &str, timeout_ms: Millis) -> Result<Observation, RuntimeError> {
        let seconds = timeout_ms.div_ceil(1_000);
        let patient = self.docker.clone().with_timeout(Duration::from_secs(seconds) + REQUEST_TIMEOUT);
        let options = StopContainerOptionsBuilder::default().t(i32::try_from(seconds).unwrap_or(i32::MAX)).build();
        forwards::leave(self, runtime_id).await;
        evidence::before_stop(self, runtime_id).await;
        let signalled_at = Instant::now();
        patient.stop_container(runtime_id, Some(options)).await.map_err(|cause| error(&cause))?;
        let stopped = self.observe(runtime_id).await?;
        evidence::after_stop(self, &stopped, timeout_ms, signalled_at.elapsed());
        Ok(stopped)
    }

    async fn remove(&self, runtime_id: &str) -> Result<(), RuntimeError> {
        self.remove_known(runtime_id).await
    }

    async fn inspect(&self, runtime_id: &str) -> Result<Observation, RuntimeError> {
        self.observe(runtime_id).await
    }

    async fn list(&self) -> Result<Vec<Listed>, RuntimeError> {
        let options = ListContainersOptionsBuilder::default().all(true).filters(&self.mine()).build();
        let all = connection::list(&self.docker, options).await.map_err(|error| self::error(&error))?;
        let mut out = Vec::new();
        for one in all {
            let labels = one.labels.unwrap_or_default();
            let (Some(id), Some(task_arn), Some(container)) =
                (one.id, labels.get(LABEL_TASK), labels.get(LABEL_CONTAINER))
            else {
                continue;
            };
            match self.observe(&id).await {
                Ok(observation) => {
                    out.push(Listed { task_arn: task_arn.clone(), container: container.clone(), observation });
                }
                Err(RuntimeError { kind: FailureKind::NotFound, .. }) => {}
                Err(error) => return Err(error),
            }
        }
        // Podman removes nobody whose namespaces others are in.
        out.sort_by_key(|one| one.container == PAUSE);
        forwards::listed(self).await;
        out.extend(volume::remains(self, &out).await?);
        Ok(out)
    }

    async fn provide_network(&self, task: &Arc<TaskSpec>) -> Result<ProvidedNetwork, RuntimeError> {
        network::provide(self, task).await
    }

    async fn check_target(
        &self,
        task: &Arc<TaskSpec>,
        target: usize,
        runtime_id: &str,
    ) -> Result<Probed, RuntimeError> {
        let told = task.assigned.targets.get(target).ok_or_else(|| failed("the task has no such target"))?;
        target::check(self, task, told, runtime_id).await
    }

    async fn admit(&self, task: &Arc<TaskSpec>) -> Result<(), RuntimeError> {
        network::admit(self, task).await
    }

    async fn leave(&self) {
        if let Some(helper) = &self.helper {
            helper.leave().await;
        }
        vpc::leave(&self.docker).await;
        cgroup::leave(&self.docker).await;
    }

    async fn release_network(&self, task_arn: &str) -> Result<(), RuntimeError> {
        function::release(self, task_arn).await;
        network::release(self, task_arn).await
    }

    async fn forget_task(&self, task_arn: &str) -> Result<(), RuntimeError> {
        self.release_network(task_arn).await?;
        firelens::remove(self, task_arn);
        self.cgroups.remove(short_name(task_arn));
        volume::remove(self, task_arn).await
    }

    fn events(&self) -> mpsc::Receiver<RuntimeEvent> {
        let (to, events) = mpsc::channel(EVENTS_MAX);
        let runtime = self.without_endpoint();
        tokio::spawn(async move {
            tokio::select! {
                () = events::listen(&runtime, &to) => {}
                () = to.closed() => {}
            }
        });
        events
    }

    fn logs(&self, runtime_id: &str, query: LogQuery) -> mpsc::Receiver<Result<LogLine, RuntimeError>> {
        logs::read(self.docker.clone(), runtime_id.to_owned(), query)
    }

    async fn exec(&self, runtime_id: &str, command: ExecCommand, io: ExecIo) -> Result<i32, RuntimeError> {
        exec::run(self, runtime_id, command, io).await
    }
}
