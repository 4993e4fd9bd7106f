//! The node agent: joins a cluster as a container instance and runs its tasks, by Docker or pretended.
//!
//! One loop (`agent.rs`) feeds the pure engine (`drydock-engine`) and does what it returns. Around it: the session with
//! the leading controller (`session.rs`), the journal (`journal.rs`), the runtimes ([`runtime`]), log reads
//! (`log_read.rs`), the room on the disk (`disk.rs`), commands in containers (`exec.rs`), the log streams of `awslogs` (`logs/`), the endpoint that containers ask
//! (`endpoint/`), and what both it and security groups do inside a task's network namespace (`namespace.rs`, `netfilter.rs`). The
//! network [`helper`] serves DNS there. Lambda's invocations pass through [`functions`], and [`builds`] runs a buildspec inside its task.
//! A pretended fleet is many of them (`fleet.rs`).
//!
//! Architecture invariants:
//! - No decision about a task is taken here: it is the engine's, or it is in a runtime's mapping of ECS's words.
//! - A task that runs keeps running when the controllers, this agent or Docker's API are away. Stopping the agent
//!   stops no task, unless `stop_tasks_on_exit` says so.
//! - The identity, the credentials, the journal, log streams, the files of managed tasks and the simulated runtime's table are all that
//!   is on disk; the journal may be lost. Of a pretended fleet it is the identity alone.
//! - It knows nothing of raft or of the controllers' state: the two meet only in `drydock-proto`, `drydock-model` and `drydock-tls`.

mod agent;
mod attributes;
pub mod builds;
mod clock;
pub mod config;
mod dial;
mod disk;
mod dumps;
mod efs_folder;
mod endpoint;
pub mod error;
mod evidence;
mod exec;
mod fetch;
mod fleet;
pub mod functions;
pub mod helper;
mod identity;
mod journal;
mod kernel;
pub mod leftovers;
mod log_read;
mod logs;
mod namespace;
mod netfilter;
mod netlink;
pub mod runtime;
mod session;
mod store;

use std::pin::Pin;
use std::time::Duration;

pub use config::Config;
use drydock_engine::{Engine, Offer, Restored, Settings};
use drydock_proto::agent::{Capacity, Serves};
use drydock_proto::ecs::Tag;
use drydock_tls::{Enrolment, PROCESS, Role};
pub use error::AgentError;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;

use crate::agent::{Fixed, Made};
use crate::clock::Clock;
use crate::config::{Awslogs as AwslogsChoice, RuntimeChoice, ServesChoice};
use crate::disk::Disk;
use crate::endpoint::{Endpoint, Question, credentials};
use crate::fetch::Fetcher;
use crate::helper::Helper;
use crate::identity::{DataDir, Identity};
use crate::journal::Journal;
use crate::logs::Awslogs;
use crate::runtime::ContainerRuntime;
use crate::runtime::docker::{DockerRuntime, cache, cgroup};
use crate::runtime::simulated::SimulatedRuntime;

/// Between two looks for a Docker engine that the configuration insists on.
const DOCKER_RETRY: Duration = Duration::from_secs(2);

/// Runs an agent until `shutdown`, or until it can't go on.
///
/// Needs a tokio runtime with time and IO; two worker threads are plenty.
///
/// # Errors
/// Bad settings, a data folder that can't be used, a failed write of the journal, or controllers that refuse this
/// instance. Controllers or a Docker engine that are away are no errors: they are waited for.
pub async fn run(config: Config, shutdown: impl Future<Output = ()> + Send) -> Result<(), AgentError> {
    served(config, std::pin::pin!(shutdown)).await
}

type Shutdown<'a> = Pin<&'a mut (dyn Future<Output = ()> + Send + 'a)>;
type Served<'a> = Pin<Box<dyn Future<Output = Result<(), AgentError>> + Send + 'a>>;

/// A future without a type of its own, and nothing generic: so an agent is compiled once and here, and not again in each
/// crate that runs one.
fn served<'a>(config: Config, shutdown: Shutdown<'a>) -> Served<'a> {
    Box::pin(run_until(config, shutdown))
}

async fn run_until(mut config: Config, mut shutdown: Shutdown<'_>) -> Result<(), AgentError> {
    config.check()?;
    if let Some(fleet) = config.fleet.clone() {
        if config.token.is_some() {
            return Err(AgentError::Config("a simulated fleet can't join a closed cluster".to_owned()));
        }
        return fleet::run(config, fleet, shutdown).await;
    }
    let data = DataDir::open(&config.data_dir)?;
    config.docker.volumes_folder.get_or_insert_with(|| data.path.join("volumes"));
    let identity = data.identity()?;
    PROCESS.open(&data.path).map_err(AgentError::Credentials)?;
    PROCESS.share_with(data.path.join(helper::FOLDER));
    let enrolment = Enrolment {
        credentials: PROCESS.clone(),
        role: Role::Agent,
        name: config.name.clone().or_else(attributes::machine_name).unwrap_or_default(),
        instance_token: identity.instance_token.clone(),
        controllers: config.controllers.clone(),
    };
    tokio::select! {
        joined = enrolment.join(config.token.as_ref()) => joined.map_err(AgentError::Credentials)?,
        () = &mut shutdown => return Ok(()),
    }
    config.controllers = PROCESS.controllers(&config.controllers);
    let _renewal = AbortOnDropHandle::new(tokio::spawn(enrolment.keep_renewed()));
    Box::pin(run_instance(config, data, identity, shutdown)).await
}

async fn run_instance(
    mut config: Config,
    data: DataDir,
    mut identity: Identity,
    mut shutdown: Shutdown<'_>,
) -> Result<(), AgentError> {
    let clock = Clock::start();
    let docker = tokio::select! {
        docker = find_docker(&config, &identity) => docker,
        () = &mut shutdown => return Ok(()),
    };
    if identity.docker != docker.is_some() {
        identity.docker = docker.is_some();
        data.keep(&identity)?;
    }
    match docker {
        Some(docker) => {
            if config.machine.is_none() {
                // Other machines may not be able to resolve the host name.
                config.machine_address = attributes::machine_address(&config.controllers).await;
                config.machine = attributes::machine_name();
            }
            credentials::check(&config.credentials);
            let helper = Helper::new(&config, docker.docker.clone(), &identity.instance_token, &data.path);
            let helper = helper.filter(|_| docker.is_local());
            let (endpoint, questions) =
                Endpoint::open(&config, docker.docker.clone(), helper.clone(), clock, &data, &mut identity).await?;
            let docker = docker
                .with_endpoint(endpoint)
                .with_helper(helper)
                .with_functions()
                .with_credentials(config.credentials.clone())
                .on_ec2_instance(config.ec2_instance_id.clone())
                .kept_in(&data.path);
            // Of tasks whose containers somebody removed while no agent was there.
            cgroup::leave(&docker.docker).await;
            let (journal, restored) = Journal::open(&data.path)?;
            let cleaning = tokio::spawn(cache::clean(docker.without_endpoint(), clock));
            let kept = (Some(data), identity);
            let limits = attributes::machine_limits(&config);
            let config = Config { attributes: limits.into_iter().chain(config.attributes).collect(), ..config };
            let ended = serve(config, docker, clock, (journal, restored), kept, Some(questions), shutdown).await;
            cleaning.abort();
            ended
        }
        None => {
            let simulated = SimulatedRuntime::open(&data.path, config.simulated.stages.clone(), clock)?;
            let (journal, restored) = Journal::open(&data.path)?;
            serve(config, simulated, clock, (journal, restored), (Some(data), identity), None, shutdown).await
        }
    }
}

/// Runs an agent of a pretended fleet, for good: it keeps nothing, so that it may be dropped at any time.
async fn in_memory(config: Config, identity: Identity, clock: Clock) -> Result<(), AgentError> {
    let (simulated, journal) = fleet::kept_nowhere(&config, clock);
    let nothing = (journal, Restored::default());
    serve(config, simulated, clock, nothing, (None, identity), None, std::future::pending()).await
}

/// The Docker runtime, where the configuration wants it and, unless it or what runs here insists, Docker is reachable.
async fn find_docker(config: &Config, identity: &Identity) -> Option<DockerRuntime> {
    if config.runtime == RuntimeChoice::Simulated {
        tracing::info!("runtime: simulated, as configured");
        return None;
    }
    loop {
        match DockerRuntime::connect(config.docker.clone(), &identity.instance_token).await {
            Ok(docker) => {
                tracing::info!("runtime: docker");
                return Some(docker);
            }
            Err(error) if config.runtime == RuntimeChoice::Auto && !identity.docker => {
                tracing::info!(%error, "runtime: simulated, since no Docker engine is reachable");
                return None;
            }
            Err(error) if config.runtime == RuntimeChoice::Auto => {
                tracing::warn!(%error, "runtime: docker, as before, isn't reachable: waiting for it (the setting runtime: simulated gives its containers up)");
            }
            Err(error) => tracing::warn!(%error, "runtime: docker, as configured, isn't reachable: waiting for it"),
        }
        tokio::time::sleep(DOCKER_RETRY).await;
    }
}

async fn serve<R: ContainerRuntime>(
    config: Config,
    runtime: R,
    clock: Clock,
    (journal, restored): (Journal, Restored),
    (data, identity): (Option<DataDir>, Identity),
    questions: Option<mpsc::Receiver<Question>>,
    shutdown: impl Future<Output = ()> + Send,
) -> Result<(), AgentError> {
    let config = Config { name: config.name.clone().or_else(attributes::machine_name), ..config };
    let cpu = config.cpu.unwrap_or_else(attributes::machine_cpu);
    let memory_mib = config.memory_mib.unwrap_or_else(attributes::machine_memory_mib);
    let settings = Settings {
        offer: Offer { cpu: cpu.into(), memory_mib: memory_mib.into() },
        cleanup_wait_ms: config.task_cleanup_wait_seconds.saturating_mul(1_000),
    };
    let fixed = Fixed {
        capacity: Capacity {
            cpu,
            memory_mib,
            reserved_tcp_ports: config.reserved_ports.iter().map(|port| u32::from(*port)).collect(),
            gpu_ids: config.gpu_ids.clone(),
            network_interfaces: config.network_interfaces,
            ..Default::default()
        },
        attributes: attributes::of_instance(&config, &runtime.capabilities()),
        tags: config
            .tags
            .iter()
            .map(|(key, value)| Tag { key: Some(key.clone()), value: Some(value.clone()) })
            .collect(),
        ec2_instance_id: config.ec2_instance_id.unwrap_or_default(),
        docker_version: runtime.docker_version().await,
        cluster: config.cluster,
        region: config.region.unwrap_or_default(),
        controllers: config.controllers,
        serves: match config.serves {
            ServesChoice::Ec2 => Serves::Ec2,
            ServesChoice::Fargate => Serves::Fargate,
            ServesChoice::Both => Serves::Unspecified,
        },
        capacity_provider: config.capacity_provider.unwrap_or_default(),
        efs_folder: config.docker.efs_folder.clone().map(|path| match runtime.sees_files_in(&path) {
            true => efs_folder::EfsFolder::new(path),
            false => efs_folder::EfsFolder::Unseen,
        }),
        stop_tasks_on_exit: config.stop_tasks_on_exit,
    };
    let sent_to_aws = runtime.name() == "docker" && config.docker.awslogs == AwslogsChoice::Docker;
    let folder = data.as_ref().map(|data| data.path.as_path());
    let awslogs = Awslogs::open(folder, &config.logs, sent_to_aws, clock)?;
    let engine = Engine::new(settings, restored, clock.now());
    let transfers_dumps = runtime.capabilities().iter().any(|name| name == drydock_model::managed::DUMPS_CAPABILITY);
    let volumes = config.docker.volumes_folder.filter(|_| transfers_dumps);
    let fetcher = Fetcher::new(config.s3_folder, folder).with_volumes(volumes);
    let disk = Disk::watch(folder);
    let made = Made { fixed, engine, runtime, clock, journal, data, identity, questions, awslogs, fetcher, disk };
    agent::run(made, shutdown).await
}
