//! `drydock controller`, `drydock agent` and `drydock edge`: one server process each, told by a file or flags, stopped by SIGTERM,
//! Ctrl-C or the end of its parent. Also the runtimes of all other commands.

use std::ffi::OsString;
use std::future::Future;
use std::io::Read as _;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use drydock_client::failure::Failure;
use drydock_client::flags;
use drydock_client::load::{Shape, load};
use drydock_client::login::DATA_ROOT;
use drydock_client::options::Options;
use drydock_client::runtime::{on_one_thread, stop_signal};
use drydock_commands::database::with_files_to_keep;
use drydock_commands::join_lines;
use drydock_commands::log_store::LogStore;
use drydock_commands::token_flags::TokenFlags;
use drydock_controller::RunError;
use drydock_controller::config::{AwsPort, Config as ControllerConfig, InitialController, LogStoreKind, check_address};
use drydock_edge::config::{Config as EdgeConfig, Listen};
use drydock_local::aws_flags::{AwsFlags, public_name};
use drydock_local::up::Runtime;
use drydock_node_agent::AgentError;
use drydock_node_agent::config::{Config as AgentConfig, RuntimeChoice, ServesChoice};
use drydock_tls::Role;
use tokio::sync::oneshot;
use tracing_subscriber::EnvFilter;

use crate::huge_pages;

const API_PORT: u16 = 7_700;
/// Threads of an agent: it mostly waits.
const AGENT_THREADS: usize = 2;
/// After it was stopped, a process waits this long for what still runs on its runtime.
const RUNTIME_END_MAX: Duration = Duration::from_secs(1);
/// A configuration file has nothing around it and nothing to drop.
const CONFIG: Shape = Shape { wrapper: "", read_only: &[] };

/// What a controller is told. Flags win over the file.
#[derive(Debug, Default, clap::Args)]
pub struct ControllerFlags {
    /// Settings as JSON or YAML: name, data_dir, api, aws, peer, public_names, initial, join, region, account_id, secrets_key,
    /// log_store, traces, settings.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// A name that is unique among the controllers [default with --address: the host name].
    #[arg(long, required_unless_present_any = ["config", "address"])]
    name: Option<String>,
    /// The folder for this controller's log, snapshots and identity [default with --address: /var/lib/drydock/controller].
    #[arg(long, value_name = "FOLDER", required_unless_present_any = ["config", "address"])]
    data_dir: Option<PathBuf>,
    /// An address of this machine for all three ports: 7700 for the API, 7701 for other controllers, and 4566 for AWS's clients.
    #[arg(long, conflicts_with = "config")]
    address: Option<IpAddr>,
    /// Founds a closed cluster. A terminal also shows the lines to paste on the other machines. Give this only at the first start of the
    /// first controller.
    #[arg(long, conflicts_with_all = ["join", "initial"])]
    init: bool,
    /// Lets the controller of an open cluster listen beyond loopback. Anybody who reaches its ports then controls the cluster and its
    /// machines, and nothing is encrypted.
    #[arg(long)]
    insecure: bool,
    /// The API's address [default: 127.0.0.1:7700].
    #[arg(long, value_name = "ADDRESS:PORT")]
    listen: Option<SocketAddr>,
    /// The host:port at which others reach the API [default: the listen address].
    #[arg(long, value_name = "HOST:PORT")]
    advertise: Option<String>,
    /// The address for the AWS CLI, the AWS SDKs and Terraform, such as 127.0.0.1:4566 [default: off].
    #[arg(long, value_name = "ADDRESS:PORT")]
    aws_listen: Option<SocketAddr>,
    /// For test suites: lets anybody who reaches the AWS port delete everything with POST /_drydock/reset.
    #[arg(long)]
    aws_reset: bool,
    /// Lets other machines send credentials to a closed cluster's AWS port without TLS, as a proxy does that ends TLS itself.
    #[arg(long)]
    aws_allow_http: bool,
    #[command(flatten)]
    aws: AwsFlags,
    /// The address for connections from other controllers [default: 127.0.0.1:7701].
    #[arg(long, value_name = "ADDRESS:PORT")]
    peer_listen: Option<SocketAddr>,
    /// The host:port at which peers reach this controller [default: the peer listen address].
    #[arg(long, value_name = "HOST:PORT")]
    peer_advertise: Option<String>,
    /// A host name by which clients reach this controller, such as ecs.example.com; repeat for more. Addresses, names without a dot, and
    /// names under .localhost and .internal are always accepted.
    #[arg(long, value_name = "NAME", value_parser = public_name)]
    public_name: Vec<String>,
    /// A member of a new, open cluster. Give every controller the same list, including itself.
    #[arg(long, value_name = "NAME=PEER_HOST:PORT,API_HOST:PORT", value_parser = initial, conflicts_with = "join")]
    initial: Vec<InitialController>,
    /// Joins an existing cluster through this API host:port of any of its controllers.
    #[arg(long, value_name = "HOST:PORT", value_parser = controller_address)]
    join: Option<String>,
    #[command(flatten)]
    token: TokenFlags,
    /// The default region, which must be the same on each controller [default: us-east-1].
    #[arg(long)]
    region: Option<String>,
    /// The twelve-digit account id in ARNs, which must be the same on each controller [default: 000000000000].
    #[arg(long, value_name = "DIGITS")]
    account_id: Option<String>,
    /// A file with the key that encrypts the data folder and backups: 32 random bytes in base64, the same on each controller
    /// [default: secrets.key in the data folder, which the cluster makes].
    #[arg(long, value_name = "FILE")]
    secrets_key: Option<PathBuf>,
    /// The storage engine for the raft log [default: raft-engine].
    #[arg(long, value_enum)]
    log_store: Option<LogStore>,
    #[command(flatten)]
    traces: drydock_local::trace_flags::TraceFlags,
    /// In a new cluster, shortens ECS's long waits to a twentieth, such as back-offs and the 40 s before a task counts as healthy.
    #[arg(long)]
    fast: bool,
    /// In a new cluster, how long a task without a health check must run to count as healthy [default: 40s].
    #[arg(long, value_name = "DURATION", value_parser = flags::duration)]
    healthy_after: Option<Duration>,
    /// In a new cluster, how long an agent can be disconnected before its tasks count as lost [default: 2m].
    #[arg(long, value_name = "DURATION", value_parser = flags::duration)]
    instance_lost_after: Option<Duration>,
    /// Exits when stdin is closed, so that the process ends with its supervisor.
    #[arg(long, hide = true)]
    exit_with_parent: bool,
}

/// Roles of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Serves {
    /// EC2 tasks, as a container instance.
    Ec2,
    /// Fargate tasks, as a hidden host.
    Fargate,
    /// EC2 and Fargate tasks.
    Both,
}

/// What an agent is told. Flags win over the file; `--endpoint` and `--cluster` count where the file doesn't say.
#[derive(Debug, Default, clap::Args)]
pub struct AgentFlags {
    /// Settings as JSON or YAML: cluster, controllers, data_dir, runtime, cpu, memory_mib, availability_zone, …
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The folder for this agent's identity and journal [default with --join: /var/lib/drydock/agent].
    #[arg(long, value_name = "FOLDER", required_unless_present_any = ["config", "join"])]
    data_dir: Option<PathBuf>,
    /// The controllers to join. The first start in a closed cluster also needs a token.
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',', value_parser = controller_address)]
    join: Vec<String>,
    #[command(flatten)]
    token: TokenFlags,
    /// A display name, stored in the attribute drydock.name.
    #[arg(long)]
    name: Option<String>,
    /// The name or address by which others reach this machine. Give its edge the same value [default: the host name].
    #[arg(long, value_name = "HOST")]
    machine: Option<String>,
    /// The container runtime [default: auto].
    #[arg(long, value_enum)]
    runtime: Option<Runtime>,
    /// The address at which tasks in bridge mode publish their ports, such as 0.0.0.0 for all addresses. Load balancers on other machines
    /// don't need this, but Cloud Map and Service Connect do [default: 127.0.0.1].
    #[arg(long, value_name = "ADDRESS")]
    bind_ip: Option<IpAddr>,
    /// The CPU units offered to tasks, at 1024 per vCPU [default: the whole machine].
    #[arg(long, value_name = "UNITS")]
    cpu: Option<u32>,
    /// The memory offered to tasks, in MiB [default: the whole machine].
    #[arg(long, value_name = "MIB")]
    memory: Option<u32>,
    /// The attribute ecs.availability-zone.
    #[arg(long, value_name = "ZONE")]
    availability_zone: Option<String>,
    /// An attribute for placement; repeat for more.
    #[arg(long, value_name = "NAME=VALUE", value_parser = flags::pair)]
    attribute: Vec<(String, String)>,
    /// The launch types that this machine runs. A machine that serves only Fargate isn't listed as a container instance [default: both].
    #[arg(long, value_enum)]
    serves: Option<Serves>,
    /// The capacity provider that this machine belongs to.
    #[arg(long, value_name = "NAME")]
    capacity_provider: Option<String>,
    /// A folder that stands in for S3 when tasks load environmentFiles, with a subfolder for each bucket.
    #[arg(long, value_name = "FOLDER")]
    s3_folder: Option<PathBuf>,
    /// Stops this instance's tasks when the agent stops. Otherwise, the tasks keep running.
    #[arg(long)]
    stop_tasks_on_exit: bool,
    /// Exits when stdin is closed, so that the process ends with its supervisor.
    #[arg(long, hide = true)]
    exit_with_parent: bool,
}

/// What an edge is told. Flags win over the file; `--endpoint` counts where the file doesn't say.
#[derive(Debug, Default, clap::Args)]
pub struct EdgeFlags {
    /// Settings as JSON or YAML: controllers, data_dir, listen, tunnel, metrics, access_logs, …
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The folder for this edge's latest routing table [default with --join: /var/lib/drydock/edge].
    #[arg(long, value_name = "FOLDER", required_unless_present_any = ["config", "join"])]
    data_dir: Option<PathBuf>,
    /// The controllers to join. The first start in a closed cluster also needs a token.
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',', value_parser = controller_address)]
    join: Vec<String>,
    #[command(flatten)]
    token: TokenFlags,
    /// The zone that this edge serves when cross-zone load balancing is off [default: all zones].
    #[arg(long, value_name = "ZONE")]
    availability_zone: Option<String>,
    /// The name or address by which others reach this machine. Give its agents the same value [default: the host name].
    #[arg(long, value_name = "HOST")]
    machine: Option<String>,
    /// An address of this machine for all internet-facing load balancers, or for the named load balancer; repeat for more.
    #[arg(long, value_name = "[NAME=]ADDRESS")]
    listen: Vec<Listen>,
    /// The address at which other edges reach this machine's targets, such as 10.0.0.1:7704 [default: off].
    #[arg(long, value_name = "ADDRESS:PORT")]
    tunnel: Option<SocketAddr>,
    /// The address that serves /metrics, such as 127.0.0.1:7703 [default: off].
    #[arg(long, value_name = "ADDRESS:PORT")]
    metrics: Option<SocketAddr>,
    /// Lets --metrics, and the --tunnel of an open cluster, listen beyond loopback. Anybody who reaches them can then use them.
    #[arg(long)]
    insecure: bool,
    /// A folder for access logs in AWS's format, with a file for each load balancer and day [default: off].
    #[arg(long, value_name = "FOLDER")]
    access_logs: Option<PathBuf>,
    /// Fails a request, as AWS does, if its target can't be reached or closes an idle connection just as the request is sent. By default,
    /// the request is retried.
    #[arg(long)]
    never_resend: bool,
    /// The number of threads that serve traffic. A single thread needs the least processor time [default: one for each processor].
    #[arg(long, value_name = "NUMBER")]
    threads: Option<std::num::NonZeroUsize>,
    /// Exits when stdin is closed, so that the process ends with its supervisor.
    #[arg(long, hide = true)]
    exit_with_parent: bool,
}

/// A server as it is mostly started: by a file alone.
#[derive(Debug)]
pub enum Server {
    /// `drydock controller --config FILE`.
    Controller(Box<ControllerFlags>),
    /// `drydock agent --config FILE`.
    Agent(Box<AgentFlags>),
    /// `drydock edge --config FILE`.
    Edge(Box<EdgeFlags>),
}

impl Server {
    /// Reads such a command line; `None` for every other one. Without clap: to build the whole command line takes a megabyte
    /// of this program's text, which a server would hold for as long as it idles.
    #[must_use]
    pub fn of(arguments: impl IntoIterator<Item = OsString>) -> Option<Self> {
        let arguments: Vec<OsString> = arguments.into_iter().collect();
        let (kind, config, exit_with_parent) = match &arguments[..] {
            [kind, flag, file] if flag == "--config" => (kind, file, false),
            [kind, flag, file, last] if flag == "--config" && last == "--exit-with-parent" => (kind, file, true),
            _ => return None,
        };
        let config = Some(PathBuf::from(config)).filter(|file| !file.as_os_str().is_empty());
        match kind.to_str()? {
            "controller" => {
                Some(Self::Controller(Box::new(ControllerFlags { config, exit_with_parent, ..Default::default() })))
            }
            "agent" => Some(Self::Agent(Box::new(AgentFlags { config, exit_with_parent, ..Default::default() }))),
            "edge" => Some(Self::Edge(Box::new(EdgeFlags { config, exit_with_parent, ..Default::default() }))),
            _ => None,
        }
    }

    /// Runs it.
    ///
    /// # Errors
    /// As [`controller`], [`agent`] and [`edge`].
    pub fn run(self) -> Result<(), Failure> {
        match self {
            Self::Controller(flags) => controller(*flags),
            Self::Agent(flags) => agent(*flags, &Options::of_environment()),
            Self::Edge(flags) => edge(*flags, &Options::of_environment()),
        }
    }
}

/// Runs a controller until it is stopped.
///
/// # Errors
/// Its settings are wrong, or it can't start or go on.
pub fn controller(flags: ControllerFlags) -> Result<(), Failure> {
    let with_parent = flags.exit_with_parent;
    let config = controller_config(flags)?;
    log_to_stderr();
    let runtime = drydock_controller::runtime().map_err(Failure::system("can't start the runtime"))?;
    runtime.spawn(huge_pages::take_once_large());
    if config.trust.init && join_lines::are_due(&config.data_dir) {
        join_lines::print_when_founded(config.data_dir.clone());
    }
    // As a task, because each of its timers would otherwise wake a worker and then this thread.
    let running = runtime.spawn(Box::pin(async move { drydock_controller::run(config, stopped(with_parent)).await }));
    let ended = runtime.block_on(running).unwrap_or_else(|error| Err(RunError::Panicked(error.to_string())));
    runtime.shutdown_timeout(RUNTIME_END_MAX);
    ended.map_err(|error| match &error {
        RunError::Removed { .. } => Failure::Removed(error.to_string()),
        RunError::Fatal(fatal) if fatal.is_removal() => Failure::Removed(error.to_string()),
        _ if error.has_lost_data() => Failure::Lost(error.to_string()),
        _ if error.is_for_good() => Failure::ForGood(error.to_string()),
        _ => Failure::Other(error.to_string()),
    })
}

/// Runs an agent until it is stopped.
///
/// # Errors
/// Its settings are wrong, or it can't start or go on.
pub fn agent(flags: AgentFlags, options: &Options) -> Result<(), Failure> {
    let with_parent = flags.exit_with_parent;
    let config = agent_config(flags, options)?;
    let volumes = config.data_dir.join("volumes");
    log_to_stderr();
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let runtime = builder.worker_threads(AGENT_THREADS).enable_all().build();
    let runtime = runtime.map_err(Failure::system("can't start the runtime"))?;
    let ended = runtime.block_on(async { drydock_node_agent::run(config, stopped(with_parent)).await });
    runtime.shutdown_timeout(RUNTIME_END_MAX);
    ended.map_err(|error| match error {
        AgentError::Refused { .. } => Failure::ForGood(with_files_to_keep(&error, &volumes)),
        AgentError::Credentials(_) => Failure::Other(with_files_to_keep(&error, &volumes)),
        _ => Failure::Other(error.to_string()),
    })
}

/// Runs an agent's network helper until nobody needs it.
///
/// # Errors
/// Its socket can't be opened.
pub fn network_helper(folder: &Path) -> Result<(), Failure> {
    log_to_stderr();
    on_one_thread(async {
        drydock_node_agent::helper::run(folder).await.map_err(Failure::system("the network helper can't run"))
    })
}

/// Runs an edge until it is stopped.
///
/// # Errors
/// Its settings are wrong, or it can't start.
pub fn edge(flags: EdgeFlags, options: &Options) -> Result<(), Failure> {
    let with_parent = flags.exit_with_parent;
    let config = edge_config(flags, options)?;
    log_to_stderr();
    let runtime = drydock_edge::runtime(config.threads).map_err(Failure::system("can't start the runtime"))?;
    let opener = drydock_node_agent::helper::LowPorts::of(&config);
    let ended = runtime.block_on(async { drydock_edge::run_with(config, opener, stopped(with_parent)).await });
    runtime.shutdown_timeout(RUNTIME_END_MAX);
    ended.map_err(|error| Failure::Other(error.to_string()))
}

/// Completes when the process shall stop: a signal, or with `with_parent` the end of stdin.
fn stopped(with_parent: bool) -> impl Future<Output = ()> + Send {
    let signalled = stop_signal();
    async move {
        if !with_parent {
            return signalled.await;
        }
        let (gone, parent) = oneshot::channel();
        // A thread of its own: a read of stdin can't be given up, and must not keep the runtime from ending.
        std::thread::spawn(move || {
            let mut rest = [0; 64];
            while std::io::stdin().read(&mut rest).is_ok_and(|length| length > 0) {}
            // Where nobody listens any more, the process is ending already.
            let _ = gone.send(());
        });
        tokio::select! {
            () = signalled => {}
            _ = parent => {}
        }
    }
}

/// Log lines go to stderr; `DRYDOCK_LOG` says which (`info` otherwise; `debug`, `drydock=debug,info` …).
fn log_to_stderr() {
    let filter = EnvFilter::try_from_env("DRYDOCK_LOG").unwrap_or_else(|_| EnvFilter::new("info"));
    let lines = tracing_subscriber::fmt().with_writer(std::io::stderr).with_ansi(false).with_env_filter(filter);
    // Set already: a test that runs several in one process.
    let _ = lines.try_init();
}

fn initial(text: &str) -> Result<InitialController, String> {
    let (name, addresses) = flags::pair(text)?;
    let (peer, api) = addresses.split_once(',').ok_or("write NAME=PEER_HOST:PORT,API_HOST:PORT")?;
    Ok(InitialController { name, id: None, peer_address: peer.to_owned(), api_address: api.to_owned() })
}

fn default_folder(role: Role) -> PathBuf {
    Path::new(DATA_ROOT).join(role.as_str())
}

/// A controller's address, with the default port if it has none.
fn controller_address(text: &str) -> Result<String, String> {
    let address = match text.parse::<IpAddr>() {
        Ok(ip) => SocketAddr::new(ip, API_PORT).to_string(),
        Err(_) if text.contains(':') => text.to_owned(),
        Err(_) => format!("{text}:{API_PORT}"),
    };
    check_address("join", &address).map(|()| address).map_err(|error| error.0)
}

fn controller_config(mut flags: ControllerFlags) -> Result<ControllerConfig, Failure> {
    if let Some(address) = flags.address {
        flags.name.get_or_insert_with(|| rustix::system::uname().nodename().to_string_lossy().into_owned());
        flags.data_dir.get_or_insert_with(|| default_folder(Role::Controller));
        for (flag, port) in
            [(&mut flags.listen, API_PORT), (&mut flags.peer_listen, API_PORT + 1), (&mut flags.aws_listen, 4_566)]
        {
            flag.get_or_insert(SocketAddr::new(address, port));
        }
    }
    let mut config = match (&flags.config, &flags.name, &flags.data_dir) {
        (Some(file), _, _) => load::<ControllerConfig>(file, CONFIG)?.request,
        (None, Some(name), Some(data_dir)) => {
            let least = serde_json::json!({ "name": name, "data_dir": data_dir });
            serde_json::from_value(least).map_err(|error| Failure::Usage(error.to_string()))?
        }
        _ => return Err(Failure::Usage("give --config, or --name and --data-dir".to_owned())),
    };
    config.name = flags.name.unwrap_or(config.name);
    config.data_dir = flags.data_dir.unwrap_or(config.data_dir);
    config.api.listen = flags.listen.unwrap_or(config.api.listen);
    config.api.advertise = flags.advertise.or(config.api.advertise);
    config.aws = match (flags.aws_listen, config.aws) {
        (Some(listen), Some(port)) => Some(AwsPort { listen, ..port }),
        (Some(listen), None) => Some(AwsPort::at(listen)),
        (None, port) => port,
    };
    if config.aws.is_none() && (flags.aws_reset || flags.aws_allow_http || flags.aws.are_given()) {
        let text = "the AWS endpoint has no listen address: add --aws-listen, or `aws` in the file";
        return Err(Failure::Usage(text.to_owned()));
    }
    config.aws = config.aws.map(|port| AwsPort {
        reset: port.reset || flags.aws_reset,
        allow_http: port.allow_http || flags.aws_allow_http,
        ..flags.aws.over(port)
    });
    config.peer.listen = flags.peer_listen.unwrap_or(config.peer.listen);
    config.peer.advertise = flags.peer_advertise.or(config.peer.advertise);
    config.public_names.extend(flags.public_name);
    if !flags.initial.is_empty() {
        config.initial = flags.initial;
    }
    config.join = flags.join.or(config.join);
    config.trust.init = flags.init;
    config.trust.insecure |= flags.insecure;
    config.trust.token = flags.token.read(Role::Controller, &config.data_dir)?;
    config.region = flags.region.unwrap_or(config.region);
    config.account_id = flags.account_id.unwrap_or(config.account_id);
    config.secrets_key = flags.secrets_key.or(config.secrets_key);
    config.log_store = flags.log_store.map_or(config.log_store, LogStoreKind::from);
    config.traces.otlp_endpoint = flags.traces.otlp_endpoint.or(config.traces.otlp_endpoint);
    config.settings.fast |= flags.fast;
    if let Some(time) = flags.healthy_after {
        config.settings.healthy_after_ms = u64::try_from(time.as_millis()).ok();
    }
    if let Some(time) = flags.instance_lost_after {
        config.settings.instance_lost_after_ms = u64::try_from(time.as_millis()).ok();
    }
    config.check().map_err(|error| Failure::Usage(error.to_string()))?;
    Ok(config)
}

fn agent_config(flags: AgentFlags, options: &Options) -> Result<AgentConfig, Failure> {
    let mut config = match &flags.config {
        Some(file) => load::<AgentConfig>(file, CONFIG)?.request,
        None => AgentConfig {
            cluster: options.cluster_name().to_owned(),
            region: options.region.clone(),
            data_dir: default_folder(Role::Agent),
            ..AgentConfig::default()
        },
    };
    if !flags.join.is_empty() {
        config.controllers = flags.join;
    } else if config.controllers.is_empty() {
        config.controllers = options.endpoints().split(',').map(|address| address.trim().to_owned()).collect();
    }
    config.program = std::env::current_exe().ok();
    config.data_dir = flags.data_dir.unwrap_or(config.data_dir);
    config.token = flags.token.read(Role::Agent, &config.data_dir)?;
    config.name = flags.name.or(config.name);
    config.machine = flags.machine.or(config.machine);
    config.runtime = match flags.runtime {
        Some(Runtime::Auto) => RuntimeChoice::Auto,
        Some(Runtime::Docker) => RuntimeChoice::Docker,
        Some(Runtime::Simulated) => RuntimeChoice::Simulated,
        None => config.runtime,
    };
    config.docker.bind_ip = flags.bind_ip.map_or(config.docker.bind_ip, |address| address.to_string());
    config.cpu = flags.cpu.or(config.cpu);
    config.memory_mib = flags.memory.or(config.memory_mib);
    config.availability_zone = flags.availability_zone.unwrap_or(config.availability_zone);
    config.attributes.extend(flags.attribute);
    config.serves = match flags.serves {
        Some(Serves::Ec2) => ServesChoice::Ec2,
        Some(Serves::Fargate) => ServesChoice::Fargate,
        Some(Serves::Both) => ServesChoice::Both,
        None => config.serves,
    };
    config.capacity_provider = flags.capacity_provider.or(config.capacity_provider);
    config.s3_folder = flags.s3_folder.or(config.s3_folder);
    config.stop_tasks_on_exit |= flags.stop_tasks_on_exit;
    config.check().map_err(|error| Failure::Usage(error.to_string()))?;
    Ok(config)
}

fn edge_config(flags: EdgeFlags, options: &Options) -> Result<EdgeConfig, Failure> {
    let mut config = match &flags.config {
        Some(file) => load::<EdgeConfig>(file, CONFIG)?.request,
        None => EdgeConfig { data_dir: default_folder(Role::Edge), ..EdgeConfig::default() },
    };
    if !flags.join.is_empty() {
        config.controllers = flags.join;
    } else if config.controllers.is_empty() {
        config.controllers = options.endpoints().split(',').map(|address| address.trim().to_owned()).collect();
    }
    config.data_dir = flags.data_dir.unwrap_or(config.data_dir);
    config.token = flags.token.read(Role::Edge, &config.data_dir)?;
    config.availability_zone = flags.availability_zone.or(config.availability_zone);
    config.machine = flags.machine.or(config.machine);
    config.listen.extend(flags.listen);
    config.tunnel = flags.tunnel.or(config.tunnel);
    config.metrics = flags.metrics.or(config.metrics);
    config.insecure |= flags.insecure;
    config.access_logs = flags.access_logs.or(config.access_logs);
    config.never_resend |= flags.never_resend;
    config.threads = flags.threads.or(config.threads);
    config.check().map_err(|error| Failure::Usage(error.to_string()))?;
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::Server;

    #[test]
    fn a_server_that_a_file_tells_all_needs_no_other_command_line() {
        let read = |line: &str| match Server::of(line.split_ascii_whitespace().map(Into::into)) {
            Some(Server::Controller(flags)) => format!("controller {:?} {}", flags.config, flags.exit_with_parent),
            Some(Server::Agent(flags)) => format!("agent {:?} {}", flags.config, flags.exit_with_parent),
            Some(Server::Edge(flags)) => format!("edge {:?} {}", flags.config, flags.exit_with_parent),
            None => "clap".to_owned(),
        };
        let table = [
            ("controller --config a.yaml", "controller Some(\"a.yaml\") false"),
            ("agent --config a.yaml --exit-with-parent", "agent Some(\"a.yaml\") true"),
            ("edge --config a.yaml", "edge Some(\"a.yaml\") false"),
            ("agent --config", "clap"),
            ("agent --config a.yaml --runtime docker", "clap"),
            ("controller list", "clap"),
            ("service --config a.yaml", "clap"),
            ("", "clap"),
        ];
        for (line, expected) in table {
            assert_eq!(read(line), expected, "{line}");
        }
    }
}
