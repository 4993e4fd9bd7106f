//! What an agent is told at its start, from a file (TOML or YAML, read by the CLI) or from flags.

use std::collections::BTreeMap;
use std::path::PathBuf;

use drydock_engine::simulated::knobs::StageRow;
use drydock_model::cidr::Cidr;
use serde::Deserialize;

use crate::error::AgentError;

/// Settings of one agent: one container instance.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Config {
    /// Cluster to join, by name.
    pub cluster: String,
    /// Controllers, `host:port` each; any will do, the leader is found. At least one.
    pub controllers: Vec<String>,
    /// Where the identity, the journal and the simulated runtime's table are kept. One agent, one folder.
    pub data_dir: PathBuf,
    /// For the first start in a closed cluster.
    #[serde(skip)]
    pub token: Option<drydock_tls::Token>,
    /// Which runtime runs the containers.
    pub runtime: RuntimeChoice,
    /// CPU units offered to tasks, 1,024 a vCPU. Default: all of the machine's.
    pub cpu: Option<u32>,
    /// MiB offered to tasks. Default: all of the machine's.
    pub memory_mib: Option<u32>,
    /// Ids of the GPUs offered to tasks. The simulated runtime pretends them, Docker takes as many as a container asks for.
    pub gpu_ids: Vec<String>,
    /// Network interfaces offered to tasks in the awsvpc mode, one each, as an EC2 instance type bounds them. Default: as
    /// many as it takes.
    pub network_interfaces: Option<u32>,
    /// The region of its cluster. Default: the controllers' own.
    pub region: Option<String>,
    /// `ecs.availability-zone`.
    pub availability_zone: String,
    /// The zone's id, as `use1-az1`. Default: it has none. Only the metadata of tasks tell it.
    pub availability_zone_id: Option<String>,
    /// `ecs.instance-type`.
    pub instance_type: String,
    /// A name for people; shown as the attribute `drydock.name`. The machine's own where none is given.
    pub name: Option<String>,
    /// The name or address by which the edges of other machines reach the edge of this one; shown as the attribute `drydock.machine`.
    /// With Docker its host name where none is given; simulated tasks answer on every machine.
    pub machine: Option<String>,
    /// The address to which other machines send the packets for this machine's tasks. The agent finds it, unless `machine` is given.
    #[serde(skip)]
    pub machine_address: Option<std::net::Ipv4Addr>,
    /// Shown as ec2InstanceId.
    pub ec2_instance_id: Option<String>,
    /// Attributes of your own, for placement constraints.
    pub attributes: BTreeMap<String, String>,
    /// Tags of the container instance.
    pub tags: BTreeMap<String, String>,
    /// Which tasks the machine is there for.
    pub serves: ServesChoice,
    /// The capacity provider whose group the machine is of, by name; shown as the instance's capacityProviderName.
    pub capacity_provider: Option<String>,
    /// Ports that tasks can't have (rule 2.4).
    pub reserved_ports: Vec<u16>,
    /// Seconds for which a stopped task's containers are kept, for their logs (3 hours, as
    /// `ECS_ENGINE_TASK_CLEANUP_WAIT_DURATION`).
    pub task_cleanup_wait_seconds: u64,
    /// Stop and remove all containers of this instance when the agent is stopped. Otherwise they run on.
    pub stop_tasks_on_exit: bool,
    /// A folder that stands for S3, with a folder a bucket: where `environmentFiles` are looked for. Default: there is none, and
    /// tasks that have some fail to start.
    pub s3_folder: Option<PathBuf>,
    /// Where the credentials of tasks' roles come from.
    pub credentials: CredentialsConfig,
    /// How much is kept of what containers with the log driver `awslogs` write.
    pub logs: LogsConfig,
    /// Settings of the Docker runtime.
    pub docker: DockerConfig,
    /// Settings of the simulated runtime.
    pub simulated: SimulatedConfig,
    /// Pretends many container instances in place of one, each with these settings, by the simulated runtime alone.
    pub fleet: Option<FleetConfig>,
    /// The `drydock` program, which the network helper runs. There is no helper without it.
    #[serde(skip)]
    pub program: Option<PathBuf>,
}

/// Container instances that one process pretends. Nothing of their containers outlives it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FleetConfig {
    /// How many, 1 to [`FLEET_MAX`].
    pub instances: u32,
    /// Their zones, in turn. Default: `availability_zone`.
    #[serde(default)]
    pub zones: Vec<String>,
}

/// Instances that one process pretends at most: each has a connection, and a process rarely may have more than 65,536.
pub const FLEET_MAX: u32 = 20_000;

/// Which tasks a machine is there for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ServesChoice {
    /// EC2 tasks: it is a container instance.
    Ec2,
    /// Fargate tasks: it is capacity behind the scenes, and never shown as a container instance.
    Fargate,
    /// Both: a container instance whose resources Fargate tasks use, too.
    #[default]
    Both,
}

/// Which runtime.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RuntimeChoice {
    /// Docker where it is reachable at the first start, else simulated. A data folder that has had Docker waits for it.
    #[default]
    Auto,
    /// Docker; the agent waits for it.
    Docker,
    /// Pretended containers.
    Simulated,
}

/// Where the credentials of tasks' roles are: of `taskRoleArn` for the containers, of `executionRoleArn` for what is done for them.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct CredentialsConfig {
    /// A file like `~/.aws/credentials`, read with each request. Default: none, and credentials are made up, whose key ids
    /// begin with `ASIADRYDOCK`.
    pub file: Option<PathBuf>,
    /// The profile of the file for roles that [`profiles`](Self::profiles) doesn't name.
    pub profile: String,
    /// Profiles by the ARN of the role.
    pub profiles: BTreeMap<String, String>,
}

/// What is kept of log streams, in the agent's data folder. The oldest events go first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LogsConfig {
    /// MiB of one stream.
    pub stream_mib: u64,
    /// MiB of all of them.
    pub total_mib: u64,
}

/// Settings of the Docker runtime.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DockerConfig {
    /// `unix:///…` or `tcp://host:port`. Default: `DOCKER_HOST`, else Docker's current context.
    pub host: Option<String>,
    /// `ECS_IMAGE_PULL_BEHAVIOR`.
    pub image_pull_behavior: PullBehavior,
    /// Whether images that were pulled here are removed once nobody has used them for an hour; never with the pull behaviour
    /// `prefer-cached` (the opposite of `ECS_DISABLE_IMAGE_CLEANUP`).
    pub image_cleanup: bool,
    /// Docker network of your own that awsvpc tasks are in. Its range must hold those of their subnets. Default: one for the
    /// VPC's range, made by the first agent that needs it.
    pub awsvpc_network: Option<String>,
    /// Whether the agent starts its network helper, a container that may enter the network namespaces of tasks.
    pub network_helper: bool,
    /// How many tasks have their network set up at once. Default: one for each processor.
    pub parallel_networks: Option<std::num::NonZeroU16>,
    /// Addresses of this machine for tasks that ask for a public one (`assignPublicIp`), as a range. Default: there are none.
    #[serde(deserialize_with = "range")]
    pub public_addresses: Option<Cidr>,
    /// Address of the host on which bridge mode publishes ports. Load balancers on other machines need only loopback.
    pub bind_ip: String,
    /// The abstract socket of who listens on fixed ports for all agents of this engine, which `drydock up` gives to its own.
    /// Default: Docker publishes them.
    pub port_forwarder: Option<String>,
    /// A folder of Docker's machine that stands for EFS, with a folder for each file system. Default: there is no EFS.
    pub efs_folder: Option<PathBuf>,
    /// A folder of Docker's machine for the data of databases, their snapshots, and the code of functions. Default: `volumes` in the data folder.
    pub volumes_folder: Option<PathBuf>,
    /// Where containers with the log driver `awslogs` write.
    pub awslogs: Awslogs,
    /// The program that logs in to ECR's private registries, as Docker's command runs it. Without it images are pulled from them
    /// as from any other.
    pub ecr_login: String,
    /// A `config.json` in which `docker login` stored logins to registries, read with each pull: for images that neither
    /// `repositoryCredentials` nor an execution role has a login to. Default: none.
    pub logins: Option<PathBuf>,
    /// A Fluent forward endpoint (`host:port`, `unix:///…`) to which containers with the log driver `awsfirelens` write, in
    /// place of the log router of their task.
    pub fluent_forward: Option<String>,
    /// Gives tasks the AWS endpoint under a name that also works on the user's machine. Default: they get only an address.
    pub published: Option<Published>,
}

/// How users reach the AWS port.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Published {
    /// The port's number on their machine.
    pub port: u16,
    /// Further host names of the port, which then work in tasks too.
    #[serde(default)]
    pub aliases: Vec<String>,
    /// The authority of the port's certificate. With it, tasks reach S3 by HTTPS.
    pub s3_root_certificate: Option<PathBuf>,
}

/// `ECS_IMAGE_PULL_BEHAVIOR`, in ECS's words.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PullBehavior {
    /// Pull; where that fails, use the local image. One that was only built here is used at once.
    #[default]
    Default,
    /// Pull; where that fails, the task fails.
    Always,
    /// Pull what this agent hasn't pulled yet; else use the local image.
    Once,
    /// Use the local image where there is one.
    PreferCached,
}

/// What becomes of the log driver `awslogs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Awslogs {
    /// The agent keeps them as log streams, which the controllers serve as CloudWatch Logs.
    #[default]
    Local,
    /// Docker's own awslogs driver, with the credentials of the task's execution role where a file has them, else with those of
    /// the Docker engine.
    Docker,
}

/// Settings of the simulated runtime.
#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SimulatedConfig {
    /// Knobs by image; labels of a task definition win over them.
    pub stages: Vec<StageRow>,
}

/// A range such as 127.31.0.0/16, or null.
fn range<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<Cidr>, D::Error> {
    let text = Option::<String>::deserialize(from)?;
    text.map(|text| text.parse().map_err(serde::de::Error::custom)).transpose()
}

impl Default for Config {
    fn default() -> Self {
        Self {
            cluster: "default".into(),
            token: None,
            controllers: Vec::new(),
            data_dir: PathBuf::from("drydock-data/agent"),
            runtime: RuntimeChoice::default(),
            cpu: None,
            memory_mib: None,
            gpu_ids: Vec::new(),
            network_interfaces: None,
            region: None,
            availability_zone: "local-1a".into(),
            availability_zone_id: None,
            instance_type: "drydock.local".into(),
            name: None,
            machine: None,
            machine_address: None,
            ec2_instance_id: None,
            attributes: BTreeMap::new(),
            tags: BTreeMap::new(),
            serves: ServesChoice::default(),
            capacity_provider: None,
            reserved_ports: vec![22, 2_375, 2_376, 51_678, 51_679, 51_680],
            task_cleanup_wait_seconds: 3 * 3_600,
            stop_tasks_on_exit: false,
            s3_folder: None,
            credentials: CredentialsConfig::default(),
            logs: LogsConfig::default(),
            docker: DockerConfig::default(),
            simulated: SimulatedConfig::default(),
            fleet: None,
            program: None,
        }
    }
}

impl Default for CredentialsConfig {
    fn default() -> Self {
        Self { file: None, profile: "default".into(), profiles: BTreeMap::new() }
    }
}

impl Default for LogsConfig {
    fn default() -> Self {
        Self { stream_mib: 64, total_mib: 1_024 }
    }
}

impl Default for DockerConfig {
    fn default() -> Self {
        Self {
            host: None,
            image_pull_behavior: PullBehavior::default(),
            image_cleanup: true,
            awsvpc_network: None,
            network_helper: true,
            parallel_networks: None,
            public_addresses: None,
            bind_ip: "127.0.0.1".into(),
            port_forwarder: None,
            efs_folder: None,
            volumes_folder: None,
            awslogs: Awslogs::default(),
            ecr_login: "docker-credential-ecr-login".into(),
            logins: None,
            fluent_forward: None,
            published: None,
        }
    }
}

impl Config {
    /// What would fail later, said at once.
    ///
    /// # Errors
    /// The first setting that can't be, with what it takes.
    pub fn check(&self) -> Result<(), AgentError> {
        let wrong = |text: &str| Err(AgentError::Config(text.to_owned()));
        if self.controllers.is_empty() {
            return wrong("controllers: give at least one host:port");
        }
        if let Some(bad) = self.controllers.iter().find(|one| one.rsplit_once(':').is_none()) {
            return wrong(&format!("controllers: {bad:?} isn't host:port"));
        }
        if let Some(bad) = self.machine.as_ref().filter(|name| name.is_empty() || name.contains([' ', ':', '/'])) {
            return wrong(&format!("machine: {bad:?} is no host name or IPv4 address"));
        }
        if self.docker.bind_ip.parse::<std::net::IpAddr>().is_err() {
            return wrong(&format!("docker.bind_ip: {:?} is no IP address", self.docker.bind_ip));
        }
        if self.cpu == Some(0) || self.memory_mib == Some(0) {
            return wrong("cpu and memory_mib: more than 0, or leave them out");
        }
        if self.logs.stream_mib == 0 || self.logs.total_mib == 0 {
            return wrong("logs.stream_mib and logs.total_mib: more than 0");
        }
        if self.serves == ServesChoice::Fargate && self.capacity_provider.is_some() {
            return wrong("capacity_provider: only a container instance can be of one (serves: ec2 or both)");
        }
        if let Some(fleet) = &self.fleet {
            if !(1..=FLEET_MAX).contains(&fleet.instances) {
                return wrong(&format!("fleet.instances: 1 to {FLEET_MAX}"));
            }
            if self.runtime == RuntimeChoice::Docker {
                return wrong("fleet: its containers are simulated, so runtime can't be docker");
            }
        }
        if let Err(error) = drydock_engine::simulated::knobs::Knobs::check(&self.simulated.stages) {
            return wrong(&format!("simulated.stages: {error}"));
        }
        Ok(())
    }
}
