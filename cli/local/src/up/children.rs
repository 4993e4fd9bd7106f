//! The processes of `up`: what each is told, in a file of its own, and the order in which they start and stop.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_client::output::Table;
use drydock_client::output::reminder::Reminder;
use drydock_controller::config::KEY_RESCUED;
use drydock_controller::config::make_secrets_key;
use drydock_controller::recovery::is_used;
use drydock_model::cidr::Cidr;
use drydock_model::placement::{SHARED_HOST_PORTS, SHARED_PORTS};
use drydock_node_agent::runtime::docker::{context, user};
use drydock_proto::control::{RemoveControllerRequest, StatusRequest};
use serde_json::json;
use tokio::sync::mpsc;

use super::atomic_file::replace_with_mode;
use super::capacity::{Capacity, zone_letters};
use super::console::Console;
use super::engine_flags::EngineFlags;
use super::exposure::Exposure;
use super::layout::{ControllerPlace, DataDir, FLEET, Layout, taken};
use super::supervise::{NOTICES_MAX, Notice, Program, Supervised};
use super::{TrafficFlags, ready};
use crate::aws_flags::AwsFlags;

/// Name and folder of the edge.
pub(super) const EDGE: &str = "edge";
/// The folder that stands for EFS.
pub(super) const EFS: &str = "efs";
/// The file with the key that encrypts parameters and secrets.
pub(super) const SECRETS_KEY: &str = "secrets.key";
/// An agent stops its tasks when it ends, and of a task first the containers that depend on others: time for two that take the
/// 30 s of the default stopTimeout. ECS's largest is 120 s: `up` waits for less.
const AGENT_GRACE: Duration = Duration::from_secs(75);
/// A controller hands over what it leads and closes its files.
const CONTROLLER_GRACE: Duration = Duration::from_secs(10);
/// An edge lets requests end that are under way.
const EDGE_GRACE: Duration = Duration::from_secs(12);
/// The edge's metrics are so many ports above the first controller's API.
const METRICS_AFTER_API: u16 = 3;
/// Wait for ports that processes of an earlier run may still hold while they end.
const PORTS_MAX: Duration = Duration::from_secs(15);
/// Wait between two looks at the ports.
const PORTS_LOOK: Duration = Duration::from_millis(100);
/// Seconds for which the containers of stopped tasks are kept. With ECS's three hours, they would pile up on a developer's machine.
const STOPPED_CONTAINERS_KEPT_S: u64 = 15 * 60;
/// After this many deaths of one child before all is ready, `up` gives up: it won't get better.
const DEATHS_MAX: u32 = 5;

/// All processes of one `up`.
#[derive(Debug)]
pub struct Children {
    folder: PathBuf,
    layout: Layout,
    docker: bool,
    capacity: Capacity,
    /// What each pretended instance offers.
    fleet: Capacity,
    aws: AwsFlags,
    notices: mpsc::Sender<Notice>,
    controllers: Vec<Supervised>,
    agents: Vec<Supervised>,
    /// The agents of Auto Scaling groups' machines, by the machines' ids.
    pub(super) machines: BTreeMap<String, Supervised>,
    /// What takes the traffic of load balancers. Everything else goes on without it.
    edge: Option<Supervised>,
    /// Controllers that are being replaced, from before they are removed.
    begun: BTreeSet<String>,
    ready: bool,
    /// Where agents look for environmentFiles.
    pub s3_folder: Option<PathBuf>,
    /// What agents give to tasks that ask for a public address.
    pub public_addresses: Option<Cidr>,
    /// The controllers' settings for databases and caches.
    pub engines: EngineFlags,
    /// Whether networks and permissions fail as they would on AWS.
    pub like_aws: bool,
    /// Whether resources of unsupported types become placeholders.
    pub skip_unsupported: bool,
    /// The collector of traces.
    pub otlp_endpoint: Option<String>,
    /// What controllers and the edge are told of load balancers.
    pub traffic: TrafficFlags,
    /// Names by which others reach the controllers.
    pub public_names: Vec<String>,
    /// Where agents tell the fixed ports of their containers; without it Docker publishes them.
    pub port_forwarder: Option<String>,
    /// How long agents may take to stop their tasks and end; then they are killed.
    pub agent_grace: Duration,
    pub(super) exposure: Exposure,
}

impl Children {
    /// None started yet; with where they tell what happens to them.
    #[must_use]
    pub fn new(
        data: &DataDir,
        layout: &Layout,
        docker: bool,
        (capacity, fleet): (Capacity, Capacity),
        aws: AwsFlags,
    ) -> (Self, mpsc::Receiver<Notice>) {
        let (notices, receiver) = mpsc::channel(NOTICES_MAX);
        let children = Self {
            folder: data.path().to_owned(),
            layout: layout.clone(),
            docker,
            capacity,
            fleet,
            aws,
            notices,
            controllers: Vec::new(),
            agents: Vec::new(),
            machines: BTreeMap::new(),
            edge: None,
            begun: BTreeSet::new(),
            ready: false,
            s3_folder: None,
            public_addresses: None,
            engines: EngineFlags::default(),
            like_aws: false,
            skip_unsupported: false,
            otlp_endpoint: None,
            traffic: TrafficFlags::default(),
            public_names: Vec::new(),
            port_forwarder: None,
            agent_grace: AGENT_GRACE,
            exposure: Exposure::of(layout),
        };
        (children, receiver)
    }

    /// What is started.
    #[must_use]
    pub fn layout(&self) -> &Layout {
        &self.layout
    }

    /// Waits until the controllers' ports are free.
    ///
    /// # Errors
    /// One is taken for 15 s.
    pub async fn wait_for_ports(&self, console: &Console) -> Result<(), Failure> {
        let deadline = Instant::now() + PORTS_MAX;
        let mut told = false;
        for (ip, port) in self.layout.ports() {
            while let Err(error) = TcpListener::bind((ip, port)) {
                if Instant::now() > deadline {
                    return Err(taken(ip, port, &error));
                }
                if !told {
                    console.line(&format!("waiting for port {port}, which is still in use"));
                    told = true;
                }
                tokio::time::sleep(PORTS_LOOK).await;
            }
        }
        Ok(())
    }

    /// Starts all controllers.
    ///
    /// # Errors
    /// A file can't be written or a process not be started.
    pub fn start_controllers(&mut self) -> Result<(), Failure> {
        for place in self.layout.controllers.clone() {
            let started = self.start_controller(&place)?;
            self.controllers.push(started);
        }
        Ok(())
    }

    fn start_controller(&self, place: &ControllerPlace) -> Result<Supervised, Failure> {
        let listen = self.layout.listen;
        let mut config = json!({
            "name": place.name,
            "data_dir": self.folder.join(&place.name),
            "api": {
                "listen": SocketAddr::new(listen, place.api_port),
                "advertise": place.api_address(listen),
            },
            "aws": self.aws.over(self.exposure.aws_port(place)),
            "peer": { "listen": place.peer_address() },
            "public_names": self.public_names,
            "region": self.layout.region,
            "account_id": self.layout.account_id,
            "secrets_key": self.secrets_key()?,
            "trust": { "stay_open": true, "insecure": self.exposure.leaves_loopback(&self.layout) },
            "one_machine": true,
            "traces": { "otlp_endpoint": self.otlp_endpoint },
            "settings": {
                "healthy_after_ms": self.layout.healthy_after_ms,
                "fast": self.layout.fast,
                "end_drains_early": self.traffic.end_drains_early,
                "like_aws": self.like_aws,
                "skip_delays": true,
                "skip_unsupported": self.skip_unsupported,
                "managed_engines": self.engines.engines,
                "managed_images": self.engines.images(),
                "instances_a_cluster": self.layout.instances_quota(),
            },
        });
        let other = self.layout.controllers.iter().find(|other| other.name != place.name);
        match other.filter(|_| place.joined) {
            Some(other) => config["join"] = json!(other.api_address(listen)),
            None => config["initial"] = self.initial(),
        }
        let program = self.program("controller", &place.name, &config, CONTROLLER_GRACE)?;
        Supervised::start(program, self.notices.clone())
    }

    /// The key that all controllers have, made at the first run.
    fn secrets_key(&self) -> Result<PathBuf, Failure> {
        let file = self.folder.join(SECRETS_KEY);
        if !file.exists() && self.layout.controllers.iter().any(|place| is_used(&self.folder.join(&place.name))) {
            let rescued = file.with_added_extension(KEY_RESCUED);
            if rescued.exists() {
                let (file, rescued) = (file.display(), rescued.display());
                return Err(Failure::Other(format!(
                    "{file} is missing. A controller has saved it as {rescued}: rename that"
                )));
            }
            return Err(Failure::Other(format!(
                "{} is missing, and the cluster's data can't be read without that key. Put the file back, or delete the data with \
                 `drydock down --volumes`",
                file.display()
            )));
        }
        make_secrets_key(&file).map_err(Failure::system(format!("can't write {}", file.display())))?;
        Ok(file)
    }

    /// The controllers of the first run.
    fn initial(&self) -> serde_json::Value {
        let listen = self.layout.listen;
        let member = |place: &ControllerPlace| {
            json!({
                "name": place.name,
                "id": place.id,
                "peer_address": place.peer_address(),
                "api_address": place.api_address(listen),
            })
        };
        self.layout.controllers.iter().map(member).collect()
    }

    /// Names of the controllers that ended and can't come back as they are.
    #[must_use]
    pub fn lost(&self) -> Vec<String> {
        let lost = self.controllers.iter().filter(|child| child.ended_for_good());
        lost.map(|child| child.name().to_owned()).collect()
    }

    /// The id of a controller's latest process.
    pub(super) fn process_of(&self, controller: &str) -> Option<u32> {
        self.controllers.iter().find(|child| child.name() == controller)?.process()
    }

    /// Each controller with its data folder.
    pub fn folders(&self) -> impl Iterator<Item = (String, PathBuf)> {
        self.layout.controllers.iter().map(|place| (place.name.clone(), self.folder.join(&place.name)))
    }

    /// Names of the controllers that the others count in.
    ///
    /// # Errors
    /// None of them answers.
    pub async fn members(&self, client: &Client) -> Result<Vec<String>, Failure> {
        let status = client.ask(Kind::Read, StatusRequest {}).await?;
        Ok(status.controllers.into_iter().map(|member| member.name).collect())
    }

    /// Whether somebody removed it, and no replacement that failed half-way: it said so itself as it ended, or the others don't
    /// count it in. These may be unable to say whom they do.
    #[must_use]
    pub fn is_away(&self, name: &str, members: Option<&[String]>) -> bool {
        let said = self.controllers.iter().any(|child| child.name() == name && child.was_removed());
        let counted_out = members.is_some_and(|members| !members.iter().any(|member| member == name));
        (said || counted_out) && !self.begun.contains(name)
    }

    /// Puts a new controller in the place of one that is lost: moves its folder aside, removes it from the membership,
    /// and starts one with an empty folder that joins the others. What it did before it failed needn't be undone: the next
    /// try goes on from there. Gives where the old folder is, if there was one.
    ///
    /// # Errors
    /// The others have no majority, or a file can't be moved or written.
    pub async fn replace_controller(&mut self, name: &str, client: &Client) -> Result<Option<PathBuf>, Failure> {
        let at = self.layout.controllers.iter().position(|place| place.name == name);
        let at = at.ok_or_else(|| Failure::Other(format!("there is no controller {name}")))?;
        let status = client.ask(Kind::Read, StatusRequest {}).await?;
        // It isn't where somebody removed it, or a try that failed later did.
        if let Some(member) = status.controllers.iter().find(|member| member.name == name) {
            self.begun.insert(name.to_owned());
            let request = RemoveControllerRequest { controller: member.id.to_string() };
            client.ask(Kind::Once, request).await?;
        }
        let aside = self.move_aside(name)?;
        self.layout.controllers[at].joined = true;
        self.layout.write(&self.folder)?;
        let new = self.start_controller(&self.layout.controllers[at])?;
        if let Some(old) = self.controllers.iter_mut().find(|child| child.name() == name) {
            let old = std::mem::replace(old, new);
            old.ask_to_end();
            old.ended().await;
        }
        self.begun.remove(name);
        Ok(aside)
    }

    /// Moves the folder of a controller out of its way, to the first free name.
    fn move_aside(&self, name: &str) -> Result<Option<PathBuf>, Failure> {
        let folder = self.folder.join(name);
        if !folder.exists() {
            return Ok(None);
        }
        let free = (1_u32..).map(|number| self.folder.join(format!("{name}.lost-{number}"))).find(|to| !to.exists());
        let to = free.ok_or_else(|| Failure::Other(format!("no name is free beside {}", folder.display())))?;
        std::fs::rename(&folder, &to).map_err(Failure::system(format!("can't move {}", folder.display())))?;
        Ok(Some(to))
    }

    /// Starts all agents.
    ///
    /// # Errors
    /// A file can't be written or a process not be started.
    pub fn start_agents(&mut self) -> Result<(), Failure> {
        for (name, zone) in self.layout.agents() {
            let started = self.start_agent(&name, &zone)?;
            self.agents.push(started);
        }
        if self.layout.simulated_instances > 0 {
            let started = self.start_fleet()?;
            self.agents.push(started);
        }
        Ok(())
    }

    /// Starts what takes the traffic of load balancers. Where that fails, there's a notice, and nothing else is missing.
    pub fn start_edge(&mut self) {
        let port = self.layout.controllers.first().and_then(|first| first.api_port.checked_add(METRICS_AFTER_API));
        // Traffic matters more than its metrics: a port that something else holds is no reason to have neither.
        let metrics = port.map(|port| SocketAddr::new(self.layout.listen, port));
        let metrics = metrics.filter(|address| TcpListener::bind(address).is_ok());
        let config = json!({
            "controllers": self.layout.api_addresses(),
            "data_dir": self.folder.join(EDGE),
            "machine": machine(),
            "metrics": metrics,
            "insecure": !self.layout.listen.is_loopback(),
            "docker_host": self.exposure.low_ports_engine,
            "never_resend": self.traffic.never_resend || self.like_aws,
            "access_logs": self.traffic.access_logs,
            // Clients and targets share this machine, so further threads would mostly wake each other and compete with them.
            "threads": 1,
        });
        let program = self.program("edge", EDGE, &config, EDGE_GRACE.min(self.agent_grace));
        match program.and_then(|program| Supervised::start(program, self.notices.clone())) {
            Ok(started) => self.edge = Some(started),
            // Full: people have enough to read.
            Err(failure) => drop(self.notices.try_send(Notice { name: EDGE.to_owned(), text: failure.to_string() })),
        }
    }

    /// All pretended instances, in one process.
    fn start_fleet(&self) -> Result<Supervised, Failure> {
        // The instances share their attributes, so each of them serves all zones that have no instance.
        let occupied = self.layout.zones().into_iter().zip(0..self.layout.simulated_instances).count();
        let letters: String = ('a'..='z').skip(occupied).collect();
        let config = json!({
            "name": "simulated",
            "data_dir": self.folder.join(FLEET),
            "cluster": ready::CLUSTER,
            "controllers": self.layout.api_addresses(),
            "runtime": "simulated",
            "cpu": self.fleet.cpu,
            "memory_mib": self.fleet.memory_mib,
            "attributes": BTreeMap::from_iter(self.fleet.fargate_attributes(&letters)),
            "fleet": { "instances": self.layout.simulated_instances, "zones": self.layout.zones() },
        });
        let program = self.program("agent", FLEET, &config, self.agent_grace)?;
        Supervised::start(program, self.notices.clone())
    }

    /// Names of the agents whose instance the control plane doesn't know any more.
    #[must_use]
    pub fn refused_agents(&self) -> Vec<String> {
        let refused = self.agents.iter().filter(|child| child.ended_for_good());
        refused.map(|child| child.name().to_owned()).collect()
    }

    /// Starts an agent that was refused anew, as a new container instance; gives where its old folder is kept.
    ///
    /// # Errors
    /// A file can't be moved or written, or the process not be started.
    pub async fn renew_agent(&mut self, name: &str) -> Result<Option<PathBuf>, Failure> {
        let found = self.layout.agents().into_iter().find(|(agent, _)| agent == name);
        let aside = self.move_aside(name)?;
        let new = match found {
            Some((_, zone)) => self.start_agent(name, &zone)?,
            None => self.start_fleet()?,
        };
        if let Some(old) = self.agents.iter_mut().find(|child| child.name() == name) {
            let old = std::mem::replace(old, new);
            old.ask_to_end();
            old.ended().await;
        }
        Ok(aside)
    }

    fn start_agent(&self, name: &str, zone: &str) -> Result<Supervised, Failure> {
        let mut config = self.agent_config(name, zone);
        // Tools read this id from every EC2 container instance. It follows from the agent's number, so it stays across restarts.
        let number: u64 = name.rsplit('-').next().and_then(|number| number.parse().ok()).unwrap_or_default();
        config["ec2_instance_id"] = json!(format!("i-{number:017x}"));
        let letters = zone_letters(zone, self.layout.zones().len().min(self.layout.instances.into()));
        for (attribute, value) in self.capacity.fargate_attributes(&letters) {
            config["attributes"][attribute] = json!(value);
        }
        self.start_agent_with(name, &config)
    }

    pub(super) fn start_agent_with(&self, name: &str, config: &serde_json::Value) -> Result<Supervised, Failure> {
        Supervised::start(self.program("agent", name, config, self.agent_grace)?, self.notices.clone())
    }

    /// The data folder of `up`.
    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    /// What an agent of the default cluster is told.
    pub(super) fn agent_config(&self, name: &str, zone: &str) -> serde_json::Value {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        json!({
            "name": name,
            "machine": self.docker.then(machine),
            "data_dir": self.folder.join(name),
            "cluster": ready::CLUSTER,
            "controllers": self.layout.api_addresses(),
            "runtime": if self.docker { "docker" } else { "simulated" },
            "cpu": self.capacity.cpu,
            "memory_mib": self.capacity.memory_mib,
            "availability_zone": zone,
            "docker": {
                // An agent that restarts must not follow the user to another context.
                "host": context::selection().ok().map(|selection| selection.host),
                "bind_ip": self.exposure.ports_address,
                "published": self.exposure.for_agents(),
                "public_addresses": self.public_addresses.map(|range| range.to_string()),
                // The agents share one Docker engine.
                "parallel_networks": processors.div_ceil(usize::from(self.layout.instances).max(1)),
                "logins": user::logins(),
                "port_forwarder": self.port_forwarder,
                "efs_folder": self.folder.join(EFS),
            },
            "attributes": self.shared_ports(),
            "s3_folder": self.s3_folder,
            "stop_tasks_on_exit": true,
            "task_cleanup_wait_seconds": STOPPED_CONTAINERS_KEPT_S,
        })
    }

    /// The attribute by which placement knows which ports of the instances are one machine's.
    fn shared_ports(&self) -> serde_json::Value {
        if !self.docker || self.layout.instances < 2 {
            return json!({});
        }
        let name = if self.port_forwarder.is_some() { SHARED_HOST_PORTS } else { SHARED_PORTS };
        json!({ name: "up" })
    }

    fn program(&self, kind: &str, name: &str, config: &serde_json::Value, grace: Duration) -> Result<Program, Failure> {
        let file = self.folder.join(format!("{name}.json"));
        // The collector's URL may have a password.
        replace_with_mode(&file, &format!("{config:#}\n"), if kind == "controller" { 0o600 } else { 0o666 })?;
        Ok(Program {
            name: name.to_owned(),
            arguments: [kind, "--config", &path_text(&file)?, "--exit-with-parent"].map(str::to_owned).into(),
            log: self.folder.join("logs").join(format!("{name}.log")),
            grace,
            is_disposable: super::machines::is_id(name),
        })
    }

    /// `future`, or the failure of a child that dies again and again before it completes.
    ///
    /// # Errors
    /// Those of the future, or a child died five times.
    pub async fn or_dead<T>(&self, future: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
        let mut look = tokio::time::interval(Duration::from_millis(100));
        let mut future = std::pin::pin!(future);
        loop {
            tokio::select! {
                result = &mut future => return result,
                _ = look.tick() => {
                    let mut all = self.controllers.iter().chain(&self.agents);
                    if let Some(dead) = all.find(|child| child.deaths() >= DEATHS_MAX && !child.ended_for_good()) {
                        return Err(Failure::Other(format!("{} died {DEATHS_MAX} times", dead.name())));
                    }
                }
            }
        }
    }

    /// From here on a failure is no failure to start.
    pub fn all_are_ready(&mut self) {
        self.ready = true;
    }

    /// The last lines of the logs of those that died; of all, where they never were ready and none died but those that can't
    /// come back as they are.
    #[must_use]
    pub fn last_words(&self) -> Vec<String> {
        let all = || self.controllers.iter().chain(&self.agents);
        let tells = self.ready || all().any(|child| child.deaths() > 0 && !child.ended_for_good());
        all().filter(|child| !tells || child.deaths() > 0).map(Supervised::last_words).collect()
    }

    /// What runs, and where.
    #[must_use]
    pub fn overview(&self, leader: &str) -> String {
        let mut table = Table::new(&["CONTROLLER", "API", "AWS ENDPOINT", "ROLE"]);
        for place in &self.layout.controllers {
            let role = if place.name == leader { "LEADER" } else { "FOLLOWER" };
            let (api, aws) = match self.exposure.only_address() {
                Some(address) => (address.clone(), format!("http://{address}")),
                None => (place.api_address(self.layout.listen), place.aws_url(self.layout.listen)),
            };
            table.row([place.name.clone(), api, aws, role.to_owned()]);
        }
        let mut agents = Table::new(&["AGENT", "ZONE", "RUNTIME", "CPU", "MEMORY"]);
        let runtime = if self.docker { "docker" } else { "simulated" };
        for (name, zone) in self.layout.agents() {
            let memory = format!("{} MiB", self.capacity.memory_mib);
            agents.row([name, zone, runtime.to_owned(), self.capacity.cpu.to_string(), memory]);
        }
        if self.layout.simulated_instances > 0 {
            let (name, zones) = (format!("{} (simulated-…)", self.layout.simulated_instances), self.layout.zones());
            let memory = format!("{} MiB", self.fleet.memory_mib);
            agents.row([name, zones.join(", "), "simulated".to_owned(), self.fleet.cpu.to_string(), memory]);
        }
        let agents = if agents.is_empty() { String::new() } else { format!("\n{}", agents.render(false)) };
        format!("{}{agents}\ndata and logs: {}\n", table.render(false), self.folder.display())
    }

    /// Stops the edge, the agents, which stop their tasks, and then the controllers.
    pub async fn stop(&mut self) {
        let _reminder = Reminder::start("the tasks and the cluster to stop");
        self.agents.extend(std::mem::take(&mut self.machines).into_values().chain(self.edge.take()));
        for group in [&mut self.agents, &mut self.controllers] {
            group.iter().for_each(Supervised::ask_to_end);
            for child in group.drain(..) {
                child.ended().await;
            }
        }
    }
}

fn path_text(path: &Path) -> Result<String, Failure> {
    let text = path.to_str().map(str::to_owned);
    text.ok_or_else(|| Failure::Usage(format!("{} isn't UTF-8: give another --data-dir", path.display())))
}

/// What agents and edge call the machine. Written into their files, it stays the same for one that is started again after the machine
/// was renamed.
fn machine() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}
