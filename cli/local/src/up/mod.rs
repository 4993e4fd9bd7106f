//! `drydock up`: controllers and container instances on this machine, each a process of its own, under one supervisor.

pub mod activity;
pub(crate) mod atomic_file;
pub mod capacity;
pub mod children;
pub mod clean;
pub mod console;
pub mod container;
pub mod detached;
pub mod detours;
pub mod down;
pub mod engine;
pub mod engine_flags;
mod erase;
pub mod example;
mod example_address;
mod example_shop;
mod exposure;
pub mod forwarder;
mod free_ports;
pub mod holder;
pub mod image;
mod init;
pub mod layout;
mod loading;
pub mod machines;
pub mod next_steps;
mod project;
pub mod ready;
pub mod replacing;
pub mod stopping;
pub mod supervise;
mod upgrade;
pub mod vpc;
pub mod warnings;

use std::net::{IpAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use bollard::Docker;
use capacity::Capacity;
use children::Children;
use clap::Args;
use console::Console;
use container::front::Outcome;
use container::{Site, images, launcher};
use detours::Detours;
use drydock_client::client::Client;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Screen;
use drydock_client::output::words::times;
use drydock_client::runtime::stop_signal;
use drydock_client::{flags, local_cluster, locate};
use drydock_commands::names;
use drydock_model::cidr::Cidr;
use drydock_node_agent::leftovers;
use drydock_node_agent::runtime::docker::context;
use drydock_node_agent::runtime::docker::location::Location;
use drydock_proto::control::{LocateRequest, Names};
pub use engine::runtime;
use example::Example;
use exposure::Exposure;
use holder::Phase;
use layout::{DataDir, Wishes};
use machines::Machines;
use next_steps::{Subject, next_steps};
use replacing::{Replacing, When};
use supervise::Notice;
use tokio::sync::mpsc;
use warnings::Warnings;

use crate::aws_flags::{AwsFlags, public_name};

/// How often is looked whether a controller is lost, and which machines Auto Scaling groups want.
const LOOK: Duration = Duration::from_millis(500);
/// The polling interval while the cluster is idle.
const IDLE_LOOK: Duration = Duration::from_secs(1);

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Returns when the cluster is ready, and leaves it running in the background until `drydock down`.
    #[arg(short, long, conflicts_with_all = ["once", "clean"])]
    detach: bool,
    /// Marks the process that --detach starts.
    #[arg(long, hide = true)]
    in_background: bool,
    /// The number of controllers, from 1 to 7 and preferably odd [default: 3, or the previous value].
    #[arg(long, value_name = "N")]
    controllers: Option<u16>,
    /// The number of container instances, from 0 to 64, each with its own agent [default: 3, or the previous value].
    #[arg(long, value_name = "N")]
    instances: Option<u16>,
    /// The number of container instances to simulate in one process, to test how much the control plane can handle. Each has its own
    /// session, simulated containers, 16 vCPU and 64 GiB. On a first run with this option, --instances defaults to 0 [default: 0, or the
    /// previous value].
    #[arg(long, value_name = "N")]
    simulated_instances: Option<u32>,
    /// The container runtime. `auto` uses Docker if an engine is reachable, and otherwise simulates containers.
    #[arg(long, value_enum, default_value_t)]
    runtime: Runtime,
    /// The folder that keeps the cluster's data between runs [default: that of this folder's project, or ~/.local/share/drydock/up].
    #[arg(long, value_name = "FOLDER")]
    data_dir: Option<PathBuf>,
    /// Runs the cluster in a container of Drydock's image, behind one published port and with its data in a Docker volume. This is for
    /// rootless Docker and engines in a virtual machine, and the default on macOS.
    #[arg(long, value_name = "IMAGE", num_args = 0..=1, default_missing_value = images::LOCAL)]
    image: Option<String>,
    /// Starts an example, and shows its progress until it runs.
    #[arg(long, value_enum, value_name = "NAME")]
    example: Option<Example>,
    /// Applies the CloudFormation templates and scripts in this folder before the cluster is ready: in the order of their names, and each
    /// only once.
    #[arg(long, value_name = "FOLDER")]
    init: Option<PathBuf>,
    /// Stops everything and exits as soon as the cluster is ready and the example runs.
    #[arg(long)]
    once: bool,
    /// Removes the leftovers of killed runs (containers, networks, volumes, Drydock's own images and folders that were set aside), and
    /// exits. The cluster's data is kept.
    #[arg(long, conflicts_with_all = ["once", "example", "init"])]
    clean: bool,
    /// The first controller's API port. Each further controller adds 10, and a peer port is the API port plus 1. With 0, free ports are
    /// chosen [default: 7700, or the previous value].
    #[arg(long, value_name = "PORT")]
    api_port: Option<u16>,
    /// The first controller's port for the AWS CLI, the AWS SDKs and Terraform. Each further controller adds 10. With 0, free ports are
    /// chosen [default: 4566, or the previous value].
    #[arg(long, value_name = "PORT")]
    aws_port: Option<u16>,
    #[command(flatten)]
    aws: AwsFlags,
    #[command(flatten)]
    engines: engine_flags::EngineFlags,
    #[command(flatten)]
    traces: crate::trace_flags::TraceFlags,
    /// The address that the APIs listen on. There is no authentication: anybody who reaches this address controls the cluster.
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<IpAddr>,
    /// A host name by which clients reach the APIs, such as ecs.example.com; repeat for more. Addresses, names without a dot, and names
    /// under .localhost and .internal are always accepted.
    #[arg(long, value_name = "NAME", value_parser = public_name)]
    public_name: Vec<String>,
    /// The region in ARNs and zones [default: us-east-1, or the previous value].
    #[arg(long)]
    region: Option<String>,
    /// The twelve-digit account id in ARNs [default: 000000000000, or the previous value].
    #[arg(long, value_name = "DIGITS")]
    account_id: Option<String>,
    /// On the first run, shortens ECS's long waits to a twentieth, such as back-offs and the 40 s before a task counts as healthy.
    #[arg(long)]
    fast: bool,
    #[command(flatten)]
    traffic: TrafficFlags,
    /// A JSON or YAML file that declares subnets, security groups and roles, as for `drydock names put`.
    #[arg(long, value_name = "FILE")]
    names: Option<PathBuf>,
    /// Refuses undeclared subnets, security groups and roles, as AWS would, until `drydock names put` changes the setting.
    #[arg(long)]
    strict: bool,
    /// Whether networks and permissions fail as they would on AWS, and new tasks and databases get the restrictions of Fargate and RDS.
    /// With `false`, this run only reports such mistakes [default: `like_aws` in the project's drydock.yaml, or true].
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    like_aws: Option<bool>,
    /// For this run, lets every CloudFormation stack have placeholders for the resources whose types Drydock doesn't support.
    #[arg(long)]
    skip_unsupported: bool,
    /// Has tasks reach S3 by HTTPS, which the Go SDK needs to upload a stream. The AWS CLI and the SDKs for Go, JavaScript and Python are
    /// told to trust the certificate.
    #[arg(long)]
    s3_https: bool,
    /// A folder that stands in for S3 when tasks load environmentFiles, with a subfolder for each bucket.
    #[arg(long, value_name = "FOLDER")]
    s3_folder: Option<PathBuf>,
    /// A range of this machine's addresses for tasks with assignPublicIp=ENABLED, such as 127.31.0.0/16. While such a task runs, no other
    /// program can listen on the task's port on all addresses [default: none].
    #[arg(long, value_name = "RANGE")]
    public_addresses: Option<Cidr>,
    /// On the first run, sets how long a task without a health check must run to count as healthy [default: 40s].
    #[arg(long, value_name = "DURATION", value_parser = flags::duration)]
    healthy_after: Option<Duration>,
    /// The CPU units that each instance offers, at 1024 per vCPU [default: its share of the machine, at least 2048, and no limit
    /// for Fargate].
    #[arg(long, value_name = "UNITS")]
    instance_cpu: Option<u32>,
    /// The memory that each instance offers, in MiB [default: its share of the machine, at least 4096, and no limit for Fargate].
    #[arg(long, value_name = "MIB")]
    instance_memory: Option<u32>,
}

impl Arguments {
    /// The image, if the cluster runs in a container.
    fn image(&self) -> Option<&str> {
        self.image.as_deref().or((!crate::HAS_SERVERS).then_some(images::LOCAL))
    }

    fn down_command(&self) -> String {
        self.data_dir.as_deref().map_or_else(|| "drydock down".to_owned(), crate::projects::down_command)
    }

    fn wishes(&self) -> Wishes {
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        Wishes {
            controllers: self.controllers,
            instances: self.instances,
            simulated_instances: self.simulated_instances,
            api_port: self.api_port,
            aws_port: self.aws_port,
            listen: self.listen,
            region: self.region.clone(),
            account_id: self.account_id.clone(),
            fast: self.fast,
            healthy_after_ms: self.healthy_after.map(millis),
        }
    }

    fn configure(&self, children: &mut Children) -> Result<(), Failure> {
        if let Some(folder) = &self.s3_folder {
            let whole =
                std::path::absolute(folder).map_err(Failure::system(format!("can't find {}", folder.display())))?;
            children.s3_folder = Some(whole);
        }
        children.like_aws = self.like_aws.unwrap_or(true);
        children.skip_unsupported = self.skip_unsupported;
        children.engines = self.engines.clone();
        children.otlp_endpoint.clone_from(&self.traces.otlp_endpoint);
        children.public_addresses = self.public_addresses;
        children.traffic.clone_from(&self.traffic);
        children.public_names.clone_from(&self.public_name);
        Ok(())
    }

    /// The files and folders that the cluster reads.
    fn input_paths(&self) -> impl Iterator<Item = &Path> {
        [self.init.as_deref(), self.names.as_deref(), self.s3_folder.as_deref(), self.aws.keys_file()]
            .into_iter()
            .flatten()
    }
}

/// Where load balancers are to be quicker than AWS's or just as unkind, and what they write down.
#[derive(Debug, Clone, Default, Args)]
pub struct TrafficFlags {
    /// Stops a draining task as soon as its requests have finished, instead of after the whole deregistration delay as on AWS.
    #[arg(long)]
    end_drains_early: bool,
    /// Fails a request, as AWS does, if its target can't be reached or closes an idle connection just as the request is sent, even with
    /// --like-aws=false.
    #[arg(long)]
    never_resend: bool,
    /// Writes the access logs of load balancers into this folder.
    #[arg(long, value_name = "FOLDER", value_parser = |folder: &str| std::path::absolute(folder))]
    access_logs: Option<PathBuf>,
}

/// What runs the containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub enum Runtime {
    /// Docker if an engine is reachable, and otherwise simulated containers.
    #[default]
    Auto,
    /// Real containers.
    Docker,
    /// Simulated containers, whose states, timings and exit codes follow labels in the task definition.
    Simulated,
}

/// Runs the command.
///
/// # Errors
/// The folder is in use or contradicts the arguments, a port is taken, or something didn't come up. Everything that was
/// started is stopped before this returns.
pub async fn run(arguments: Arguments, screen: Screen) -> Result<(), Failure> {
    let mut words: Vec<_> = std::env::args_os().skip(1).collect();
    let arguments = Box::pin(project::complete(arguments, &mut words)).await?;
    if arguments.detach && !arguments.in_background {
        return detached::launch(&arguments, &words, detached::Transcript::new(screen, false)).await;
    }
    if let Some(image) = arguments.image() {
        return Box::pin(launcher::run(image, &arguments, &words)).await;
    }
    let path = arguments.data_dir.clone().map_or_else(local_cluster::default_path, Ok)?;
    if arguments.in_background {
        detached::enter_background(&path)?;
    }
    let console = Console::new(&screen);
    let (site, front) = Box::pin(container::locate(&arguments, &path)).await?;
    if arguments.clean {
        if let Some(front) = &front {
            front.await_predecessor().await?;
        }
        return clean::run(&path, &console).await;
    }
    if let Some((front, outside)) = front.as_ref().zip(site.outside()) {
        match Box::pin(front.run(&arguments, outside, &console)).await? {
            Outcome::Stopped => return Ok(()),
            Outcome::Unsuitable(reason) => console.line(&format!(
                "note: {reason}. The cluster runs in this container instead, so its load balancers can't reach awsvpc tasks, and \
                 killing it leaves its tasks running"
            )),
        }
    }
    Box::pin(run_cluster(&arguments, &path, &site, screen)).await
}

async fn run_cluster(arguments: &Arguments, path: &Path, site: &Site, screen: Screen) -> Result<(), Failure> {
    let aws = arguments.aws.clone().checked()?;
    let names = arguments.names.as_ref().map(|file| names::read(file, arguments.strict)).transpose()?;
    let init = arguments.init.as_deref().map(init::Folder::read).transpose()?;
    let mut data = DataDir::open(path)?;
    let (mut layout, notes) =
        data.layout(&exposure::adapt_wishes(arguments.wishes(), site, arguments, data.is_new()))?;
    exposure::adapt_layout(&mut layout, site, arguments);
    let console = Console::new(&screen);
    if let Site::Inner(_) = site
        && let Some((address, port)) = layout.ports().into_iter().find(|address| TcpListener::bind(address).is_err())
    {
        console.line(&format!("can't listen on {address}:{port}"));
        return Err(Failure::Ended(container::EXIT_PORTS_TAKEN));
    }
    data.sign(&layout);
    Phase::Starting.record(data.path())?;
    // For the end, when controllers go away: any answer will do.
    let client = Client::new(&layout.api_addresses().join(","), true)?;
    notes.iter().for_each(|note| console.line(note));
    let docker = runtime(arguments.runtime, &console).await?;
    let capacity = Capacity::of(arguments.instance_cpu, arguments.instance_memory, layout.instances);
    let fleet = Capacity::pretended(arguments.instance_cpu, arguments.instance_memory);
    let (mut children, mut notices) = Children::new(&data, &layout, docker.is_some(), (capacity, fleet), aws);
    arguments.configure(&mut children)?;
    children.exposure = Exposure::at(site, &layout, arguments, data.path())?;
    children.agent_grace = site.outside().map_or(children.agent_grace, |outside| outside.agent_grace);
    let owner = if crate::projects::cluster_in(path).is_some() { engine::Owner::Project } else { engine::Owner::User };
    let location = engine::announce(docker.as_ref(), owner, &console).await?;
    match (site, &docker) {
        (Site::Machine, _) if location == Some(Location::Here) => {
            children.exposure.low_ports_engine = context::selection().ok().map(|selection| selection.host);
        }
        (Site::Inner(_), Some(docker)) => {
            // Containers of an earlier run have another published port, and another owner in their labels.
            remove_leftovers(docker, &data, arguments, site, &console).await;
        }
        _ => {}
    }
    // Until all has stopped.
    let forwarder = engine::forwarder(location, &layout)?;
    children.port_forwarder = forwarder.as_ref().map(|forwarder| forwarder.socket().to_owned());
    let mut interrupted = std::pin::pin!(interruption(site));
    let ended = {
        let mut work =
            Box::pin(work((arguments, site), names, init, &screen, &console, &mut children, docker.as_ref()));
        loop {
            tokio::select! {
                ended = &mut work => break ended,
                () = &mut interrupted => break Ok(()),
                Some(notice) = notices.recv() => console.line(&format!("{} {}", notice.name, notice.text)),
            }
        }
    };
    console.clear();
    // The cluster must stop even if its disk is full.
    drop(Phase::Stopping.record(data.path()));
    if let Err(failure) = &ended {
        console.line(&format!("failed: {failure}"));
        children.last_words().iter().for_each(|words| console.text(words));
    }
    console.line("stopping: agents with their tasks first, then controllers");
    match stop(&mut children, &mut notices, &client, &console).await {
        true => {
            if let Some(docker) = &docker {
                remove_leftovers(docker, &data, arguments, site, &console).await;
            }
            console.line(&format!("stopped; data is kept in {}", data.path().display()));
        }
        false if docker.is_some() => {
            console.line(
                "not waiting any longer: containers may keep running. The next start adopts them; this removes them:",
            );
            console.line(&format!("  {}", clean_up(arguments)));
        }
        false => console.line("not waiting any longer"),
    }
    ended
}

/// Completes when the cluster is to stop.
fn interruption(site: &Site) -> impl Future<Output = ()> + use<> {
    let signal = stop_signal();
    let has_front = matches!(site, Site::Inner(_));
    async move {
        tokio::select! {
            () = signal => {}
            () = container::front::stop_request(), if has_front => {}
        }
    }
}

/// Stops all children; whether they have ended, and nobody lost his patience.
async fn stop(
    children: &mut Children,
    notices: &mut mpsc::Receiver<Notice>,
    client: &Client,
    console: &Console,
) -> bool {
    let mut left = std::pin::pin!(stopping::tell(client, console));
    let mut stop = std::pin::pin!(children.stop());
    let mut again = std::pin::pin!(stop_signal());
    loop {
        tokio::select! {
            () = &mut stop => return true,
            // The children see that we are gone and end by themselves.
            () = &mut again => return false,
            () = &mut left => {}
            Some(notice) = notices.recv() => console.line(&format!("{} {}", notice.name, notice.text)),
        }
    }
}

/// Removes the containers of agents that were killed before they could: after the end nobody else would.
async fn remove_leftovers(docker: &Docker, data: &DataDir, arguments: &Arguments, site: &Site, console: &Console) {
    let removed = match clean::agents(data.path()) {
        // There may be no next start that would remove the tasks' volumes.
        Ok(agents) if matches!(site, Site::Inner(_)) && !agents.is_empty() => leftovers::remove(docker, &agents)
            .await
            .map(|removed| removed.containers)
            .map_err(|error| error.to_string()),
        Ok(agents) => leftovers::remove_containers(docker, &agents).await.map_err(|error| error.to_string()),
        Err(failure) => Err(failure.to_string()),
    };
    match removed {
        Ok(names) if names.is_empty() => {}
        Ok(names) => {
            let count = u32::try_from(names.len()).unwrap_or(u32::MAX);
            console.line(&format!("removed {}, left by agents that were killed", times(count, "container")));
        }
        Err(reason) => {
            console.line(&format!("containers of agents that were killed may be left ({reason}); this removes them:"));
            console.line(&format!("  {}", clean_up(arguments)));
        }
    }
}

/// What removes containers that were left.
fn clean_up(arguments: &Arguments) -> String {
    let folder = arguments.data_dir.as_ref().map(|folder| format!(" --data-dir {}", folder.display()));
    format!("drydock up --clean{}", folder.unwrap_or_default())
}

/// Starts everything; goes on for ever, or with `--once` until all is there.
async fn work(
    (arguments, site): (&Arguments, &Site),
    described: Option<Names>,
    init: Option<init::Folder>,
    screen: &Screen,
    console: &Console,
    children: &mut Children,
    docker: Option<&Docker>,
) -> Result<(), Failure> {
    let start = Instant::now();
    let layout = children.layout().clone();
    children.wait_for_ports(console).await?;
    clean::await_agents(&clean::agents(children.folder())?, console).await;
    upgrade::keep_copy(children.folder(), &layout, console)?;
    children.start_controllers()?;
    let client = Client::new(&layout.api_addresses().join(","), false)?;
    let mut status = children.or_dead(ready::leader(children)).await?;
    let mut replacing = Replacing::default();
    if replacing.look(children, &client, console, When::Start).await {
        status = children.or_dead(ready::leader(children)).await?;
    }
    upgrade::finish(&client, children.folder(), console).await?;
    ready::cluster(&client).await?;
    match described {
        Some(described) => drop(names::put(&client, described).await?),
        // What was described before stays.
        None if arguments.strict => drop(names::restrict(&client).await?),
        None => {}
    }
    if let Some(docker) = docker {
        vpc::choose(&client, docker, console).await?;
    }
    children.start_agents()?;
    children.start_edge();
    await_instances(children, &client, console).await?;
    let leader = status.controllers.iter().find(|c| c.id == status.leader_id).map_or("", |c| c.name.as_str());
    children.all_are_ready();
    console.text(&children.overview(leader));
    let only_address = children.exposure.only_address();
    if let Some(first) = layout.controllers.first().filter(|_| arguments.aws.serves_dashboard()) {
        let url =
            only_address.as_ref().map_or_else(|| first.aws_url(layout.listen), |address| format!("http://{address}"));
        console.line(&format!("dashboard: {url}/"));
    }
    let mut machines = Machines::of(children);
    if let Some(folder) = &init {
        let target = init::Target { client: &client, layout: &layout, keys_file: arguments.aws.keys_file() };
        machines.serve_during(target.apply(folder, console), children, &client, docker, console).await?;
    }
    site.admit_clients(children.folder(), &layout, console)?;
    console.line(&format!("ready after {:.1} s", start.elapsed().as_secs_f64()));
    let context =
        Context { client: client.clone(), screen: *screen, cluster: ready::CLUSTER.to_owned(), cluster_is_named: true };
    let mut address = None;
    if let Some(example) = arguments.example {
        console.line("");
        address = example::show(&context, console, example, docker).await?;
    }
    if arguments.once {
        return Ok(());
    }
    Phase::Ready.record(children.folder())?;
    console.text(&next_steps(&layout, only_address.as_deref(), &subject(&context, arguments.example, address).await));
    keep_running(children, &client, docker, console, replacing, machines).await
}

/// Replaces lost controllers, provides the machines of Auto Scaling groups, and prints warnings.
async fn keep_running(
    children: &mut Children,
    client: &Client,
    docker: Option<&Docker>,
    console: &Console,
    mut replacing: Replacing,
    mut machines: Machines,
) -> Result<(), Failure> {
    let mut activity = activity::Activity::default();
    let (mut detours, mut warnings) = (Detours::new(&children.layout().api_addresses())?, Warnings::default());
    loop {
        replacing.look(children, client, console, When::Running).await;
        let has_changed = activity.probe(client).await;
        if has_changed || machines.needs_attention() {
            machines.look(children, client, docker, console).await;
        }
        if activity.take_turn() {
            detours.look(console).await;
            if !activity.is_idle() {
                warnings.look(client, console).await;
            }
        }
        tokio::time::sleep(if activity.is_recent() { LOOK } else { IDLE_LOOK }).await;
    }
}

/// Waits until every agent has joined.
async fn await_instances(children: &mut Children, client: &Client, console: &Console) -> Result<(), Failure> {
    let layout = children.layout();
    let wanted = usize::from(layout.instances) + usize::try_from(layout.simulated_instances).unwrap_or(usize::MAX);
    while !children.or_dead(ready::instances(client, wanted, || children.refused_agents())).await? {
        // Deregistered in an earlier run.
        for name in children.refused_agents() {
            let aside = children.renew_agent(&name).await?;
            let kept = aside.map(|folder| format!("; its old folder is kept as {}", folder.display()));
            console.line(&format!("{name} joins as a new container instance{}", kept.unwrap_or_default()));
        }
    }
    Ok(())
}

/// What there is to try things with: the example, or a service of an earlier run in any cluster and region.
async fn subject(context: &Context, example: Option<Example>, address: Option<String>) -> Subject {
    match example {
        Some(Example::Job) => return Subject::Job,
        Some(example) => return Subject::Service { name: example.name().to_owned(), options: String::new(), address },
        None => {}
    }
    // Only a suggestion: where it can't be had there is another.
    let found = locate::ask(context, LocateRequest::default()).await.unwrap_or_default();
    let Some(place) = found.services.first() else { return Subject::Nothing };
    let cluster = (place.cluster != ready::CLUSTER).then(|| format!(" --cluster {}", place.cluster));
    let region = (place.region != found.region).then(|| format!(" --region {}", place.region));
    Subject::Service {
        name: place.service.clone(),
        options: cluster.into_iter().chain(region).collect(),
        address: None,
    }
}
