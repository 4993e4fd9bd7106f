//! Clients: each makes one call at a time, tries again with the same token until it has an answer, and remembers in which
//! order things must have happened. One more does the errands of whoever runs the machines.

use drydock_consensus::RaftId;
use drydock_leader::Fate;
use drydock_model::managed::Engines;
use drydock_model::status::InstanceStatus;
use drydock_proto::ecs;
use drydock_proto::ecs::SchedulingStrategy;
use drydock_proto::ssm;
use drydock_state::command::{ParameterChange, PutParameter};
use drydock_state::row::{FAST_DIVISOR, InstanceRow, Names, Sealed, Subnet};
use drydock_state::{Command, Outcome, Settings, State};

use crate::balancers::{self, PORT};
use crate::bugs::Bug;
use crate::checks::{RUN_MARK, TASK_CPU, TASK_MEMORY_MIB};
use crate::controller::{Call, Controller};
use crate::errands::Errand;
use crate::faults::{Plan, ZONES};
use crate::network::client_node;
use crate::random::Random;
use crate::rehearsal::units::Span;
use crate::world::{Event, World};

/// Longest a client waits for an answer, in milliseconds; then it asks again.
pub(crate) const PATIENCE_MS: u64 = 3_000;
/// The client that asks for whoever directs a world. The first one would fill the world by itself.
const DIRECTOR: usize = 1;
/// The client that does errands.
const OPERATOR: usize = 2;
/// Longest that a director's request is tried, in milliseconds: a leader is elected long before.
const ANSWER_MS_MAX: u64 = 120_000;
/// How often is looked for its answer.
const ANSWER_EVERY_MS: u64 = 5;
/// How long until it asks again what is surely or perhaps not written.
const AGAIN_AFTER_MS: u64 = 500;
/// How long what was deleted or deregistered is remembered, in milliseconds.
pub(crate) const INACTIVE_RETENTION_MS: u64 = 300_000;
/// The services of the world, with whether they are DAEMONs.
const SERVICES: [(&str, bool); 4] = [("web", false), ("jobs", false), ("watch", true), ("shop", false)];
/// Values that clients write and read: tags of the cluster.
pub(crate) const REGISTERS: usize = 3;
/// Parameters that clients write, since the sixth edition.
const PARAMETERS: u64 = 3;
/// The cluster, to be tagged.
const CLUSTER_ARN: &str = "arn:aws:ecs:us-east-1:000000000000:cluster/default";
/// The revisions that clients deploy, by what their containers do, and whether that is checked: good ones, one that is slow to
/// pull, one that fails now and then, one that is slow to stop, one that takes its time to be healthy, one that falls ill, and
/// one whose image isn't there.
const REVISIONS: [(bool, &[(&str, &str)]); 7] = [
    (false, &[("drydock.sim/pull-ms", "10-400")]),
    (false, &[("drydock.sim/pull-ms", "2000-20000"), ("drydock.sim/start-ms", "10-900")]),
    (false, &[("drydock.sim/run-for-ms", "5000-60000"), ("drydock.sim/exit-code", "1")]),
    (false, &[("drydock.sim/stop-ms", "10-4000")]),
    (true, &[("drydock.sim/healthy-after-ms", "3000-25000")]),
    (true, &[("drydock.sim/healthy-after-ms", "1000"), ("drydock.sim/unhealthy-after-ms", "5000-90000")]),
    (false, &[("drydock.sim/pull-error", "manifest unknown")]),
];
/// Revisions with two containers, one after the other, since the fourth edition.
const WITH_A_FIRST: [char; 2] = ['0', '3'];
/// Whose tasks have an interface of their own each: the first since the third edition of the nights, the other one since the seventh.
const IN_A_SUBNET: [&str; 2] = ["jobs", "shop"];

/// A call under way.
#[derive(Debug, Clone)]
pub(crate) struct Asked {
    pub(crate) call: Call,
    /// `None`: a strong read.
    pub(crate) command: Option<Command>,
    /// The newest entry that anybody was told of when this was first asked: the answer must not be older.
    pub(crate) floor: u64,
    /// What tells this try from an earlier one.
    pub(crate) tries: u64,
    /// Which value it reads or writes, where it is about one.
    pub(crate) register: Option<usize>,
}

/// One client.
#[derive(Debug, Default)]
pub(crate) struct Client {
    /// It asks nothing new.
    pub(crate) rests: bool,
    /// Calls that it has had answered.
    pub(crate) answered: usize,
    pub(crate) asked: Option<Asked>,
    /// What came of the last call.
    pub(crate) outcome: Option<Outcome>,
    /// The last task that it ran: asked for again now and then, as if the answer had been lost.
    ran: Option<Command>,
    /// The command that a leader has made of the current request to a service.
    prepared: Option<Command>,
}

/// [`SERVICES`], as far as an edition of the nights has them.
pub(crate) fn services(edition: u8) -> &'static [(&'static str, bool)] {
    &SERVICES[..if edition > 2 { 4 } else { 3 }]
}

/// The family of a revision of [`REVISIONS`], as a service runs it.
pub(crate) fn family(service: &str, which: u64, edition: u8) -> String {
    let in_a_subnet = &IN_A_SUBNET[..if edition > 6 { 2 } else { usize::from(edition > 2) }];
    let kind = if in_a_subnet.contains(&service) { "net" } else { "app" };
    format!("{kind}{which}")
}

/// A container that has its end before the other one of its task begins.
fn first() -> ecs::ContainerDefinition {
    ecs::ContainerDefinition {
        name: Some("first".to_owned()),
        image: Some("first:1".to_owned()),
        memory: Some(32),
        essential: Some(false),
        docker_labels: [("drydock.sim/run-for-ms".to_owned(), "10-4000".to_owned())].into(),
        ..Default::default()
    }
}

fn definition(family: &str, checked: bool, labels: &[(&str, &str)], edition: u8) -> Command {
    let cpu = i32::try_from(TASK_CPU).ok();
    let memory = i32::try_from(TASK_MEMORY_MIB).ok();
    let docker_labels = labels.iter().map(|(knob, value)| ((*knob).to_owned(), (*value).to_owned())).collect();
    let first = (edition > 3 && family.ends_with(WITH_A_FIRST)).then(first);
    let after = |first: &ecs::ContainerDefinition| ecs::ContainerDependency {
        container_name: first.name.clone(),
        condition: Some(ecs::ContainerCondition::Success.into()),
    };
    let has_interface = family.starts_with("net");
    let port = ecs::PortMapping { container_port: Some(PORT), ..Default::default() };
    Command::RegisterTaskDefinition(Box::new(ecs::RegisterTaskDefinitionRequest {
        family: Some(family.to_owned()),
        network_mode: has_interface.then(|| ecs::NetworkMode::Awsvpc.into()),
        container_definitions: vec![ecs::ContainerDefinition {
            depends_on: first.iter().map(after).collect(),
            name: Some("app".to_owned()),
            image: Some("app:1".to_owned()),
            cpu,
            memory,
            docker_labels,
            port_mappings: (edition > 6 && has_interface).then_some(port).into_iter().collect(),
            health_check: checked.then(|| ecs::HealthCheck {
                command: vec!["CMD-SHELL".to_owned(), "true".to_owned()],
                ..Default::default()
            }),
            ..Default::default()
        }]
        .into_iter()
        .chain(first)
        .collect(),
        ..Default::default()
    }))
}

/// The subnet of a zone.
pub(crate) fn subnet(zone: usize) -> String {
    format!("subnet-{zone:08x}")
}

fn subnets() -> Command {
    let of_zone = |zone| {
        let availability_zone = format!("zone-{zone}").into();
        (subnet(zone).into(), Subnet { availability_zone, cidr: None })
    };
    Command::PutNames(Box::new(Names { subnets: (0..ZONES).map(of_zone).collect(), ..Names::default() }))
}

fn create(name: &str, daemon: bool, edition: u8) -> Command {
    let breaker = ecs::DeploymentCircuitBreaker { enable: Some(true), rollback: Some(true), ..Default::default() };
    let vpc = ecs::AwsVpcConfiguration { subnets: (0..ZONES).map(subnet).collect(), ..Default::default() };
    let network = ecs::NetworkConfiguration { awsvpc_configuration: Some(vpc) };
    let family = family(name, 0, edition);
    let strategy = if daemon { SchedulingStrategy::Daemon } else { SchedulingStrategy::Replica };
    Command::CreateService(Box::new(ecs::CreateServiceRequest {
        service_name: Some(name.to_owned()),
        network_configuration: family.starts_with("net").then_some(network),
        task_definition: Some(family),
        desired_count: (!daemon).then_some(3),
        deployment_configuration: match name {
            "jobs" => Some(ecs::DeploymentConfiguration {
                minimum_healthy_percent: Some(50),
                maximum_percent: Some(100),
                ..Default::default()
            }),
            "web" if edition > 2 => {
                Some(ecs::DeploymentConfiguration { deployment_circuit_breaker: Some(breaker), ..Default::default() })
            }
            "shop" => Some(ecs::DeploymentConfiguration {
                strategy: Some(ecs::DeploymentStrategy::BlueGreen.into()),
                bake_time_in_minutes: Some(1),
                ..Default::default()
            }),
            _ => None,
        },
        scheduling_strategy: Some(strategy.into()),
        client_token: Some(format!("create-{name}")),
        ..Default::default()
    }))
}

/// Sets a service's count.
pub(crate) fn count(name: &str, desired: u64) -> Command {
    Command::UpdateService(Box::new(ecs::UpdateServiceRequest {
        service: Some(name.to_owned()),
        desired_count: i32::try_from(desired).ok(),
        ..Default::default()
    }))
}

/// Deploys a family, also where it is the one that is there.
pub(crate) fn deploy(name: &str, family: &str) -> Command {
    Command::UpdateService(Box::new(ecs::UpdateServiceRequest {
        force_new_deployment: Some(true),
        service: Some(name.to_owned()),
        task_definition: Some(family.to_owned()),
        ..Default::default()
    }))
}

/// What is made first, by the first client, one after another.
pub(crate) fn setup(edition: u8) -> Vec<Command> {
    // Waits that are hours or many minutes long would outlast the night.
    let settings = Settings {
        stopped_task_retention_ms: 120_000,
        inactive_retention_ms: INACTIVE_RETENTION_MS,
        waits_divisor: FAST_DIVISOR,
        managed_engines: if edition > Plan::WITHOUT_APPLICATIONS { Engines::Run } else { Engines::Record },
        ..Settings::default()
    };
    let mut all = vec![Command::PutSettings(settings), Command::CreateCluster(Box::default())];
    all.extend((edition > 2).then(subnets));
    let kinds: &[&str] = if edition > 2 { &["app", "net"] } else { &["app"] };
    for kind in kinds {
        let revisions = REVISIONS.iter().enumerate();
        all.extend(
            revisions.map(|(at, (checked, labels))| definition(&format!("{kind}{at}"), *checked, labels, edition)),
        );
    }
    all.extend(services(edition).iter().map(|(name, daemon)| create(name, *daemon, edition)));
    all
}

/// Writes a value. What it is, each try says for itself.
fn write(register: usize) -> Command {
    let tag = ecs::Tag { key: Some(format!("register-{register}")), value: None };
    Command::TagResource(ecs::TagResourceRequest { resource_arn: Some(CLUSTER_ARN.to_owned()), tags: vec![tag] })
}

/// Writes a value that has to be encrypted.
fn put_parameter(which: u64) -> Command {
    let request = ssm::PutParameterRequest {
        name: Some(format!("/secret/{which}")),
        r#type: Some(ssm::ParameterType::SecureString.into()),
        overwrite: Some(true),
        ..Default::default()
    };
    Command::Parameter(ParameterChange::Put(Box::new(PutParameter { request, value: Sealed::default() })))
}

/// What was last written by a version of the state.
fn read(state: &State, register: usize) -> u64 {
    let key = format!("register-{register}");
    let cluster = state.all_services().next().and_then(|row| state.cluster(row.key.cluster));
    let found = cluster.and_then(|row| row.tags.to_vec().into_iter().find(|tag| tag.key() == key));
    found.and_then(|tag| tag.value().parse().ok()).unwrap_or_default()
}

/// What a client asks next; `None` is a strong read.
pub(crate) fn next(random: &mut Random, tasks: &[String], room: u64, edition: u8) -> Option<Command> {
    let name = if random.chance(500) { "web" } else { "jobs" };
    let name = if edition > 2 && random.chance(300) { "shop" } else { name };
    if edition > 5 && random.chance(60) {
        return Some(put_parameter(random.below(PARAMETERS)));
    }
    match random.below(10) {
        0..3 => None,
        3..6 => Some(count(name, random.below(room.max(1)))),
        6 | 7 => {
            let revisions = u64::try_from(REVISIONS.len()).unwrap_or(1);
            let (which, daemon) = (random.below(revisions), random.chance(200));
            let name = if daemon { "watch" } else { name };
            let mut command = deploy(name, &family(name, which, edition));
            if let Command::UpdateService(request) = &mut command
                && name == "shop"
                && edition > 8
            {
                request.deployment_configuration = Some(balancers::strategy(random));
            }
            Some(command)
        }
        8 => {
            let token = format!("{:016x}", random.draw());
            Some(Command::RunTask(Box::new(drydock_state::command::RunTask {
                request: ecs::RunTaskRequest {
                    task_definition: Some("app2".to_owned()),
                    count: Some(1),
                    // By this the checkers know what the token has led to.
                    started_by: Some(format!("{RUN_MARK}{token}")),
                    client_token: Some(token),
                    ..Default::default()
                },
                placements: Vec::new(),
            })))
        }
        _ => {
            let at = usize::try_from(random.below(u64::try_from(tasks.len()).unwrap_or(1))).unwrap_or_default();
            let task = tasks.get(at)?.clone();
            if edition > 2 && random.chance(300) {
                return Some(Command::UpdateTaskProtection(ecs::UpdateTaskProtectionRequest {
                    cluster: Some("default".to_owned()),
                    tasks: vec![task],
                    protection_enabled: Some(true),
                    expires_in_minutes: Some(2),
                }));
            }
            Some(Command::StopTask(ecs::StopTaskRequest { task: Some(task), ..Default::default() }))
        }
    }
}

impl World {
    /// A client asks something new, or again what wasn't answered.
    pub(crate) fn think(&mut self, at: usize) {
        if self.launcher.client == Some(at) {
            return self.run_launcher(at);
        }
        if self.watch.is_some() {
            // A rehearsal's director asks, and asks again.
            return;
        }
        let pause = 100 + self.random.below(1_500);
        if self.clients[at].asked.is_none() && at == OPERATOR {
            let errand = self.errands.pop_front().or_else(|| self.overlooked());
            let command = errand.and_then(|errand| errand.command(self.state()?)).or_else(|| self.unbalanced());
            match command {
                Some(command) => self.ask(at, Some(command)),
                None => self.at(pause, Event::Think(at)),
            }
        } else if self.clients[at].asked.is_none() && self.applications.contains_key(&at) {
            self.run_application(at, pause);
        } else if self.clients[at].asked.is_none()
            && at + self.plan.queue_clients + self.applications.len()
                >= self.launcher.client.unwrap_or(self.clients.len())
        {
            self.use_queue(at, pause);
        } else if self.clients[at].asked.is_none() {
            let command = if at == 0 { self.setup.get(self.clients[at].answered).cloned() } else { None };
            let command = match command {
                Some(command) => Some(command),
                // The others wait until there is something.
                None if self.clients[at].rests || !self.is_set_up() => {
                    return self.at(pause, Event::Think(at));
                }
                None if self.random.chance(400) => return self.ask_register(at),
                None if self.clients[at].ran.is_some() && self.random.chance(150) => self.clients[at].ran.take(),
                None => self.draw_command(),
            };
            self.ask(at, command);
        } else {
            self.ask_again(at);
        }
    }

    /// Whether all is there that clients ask about.
    pub(crate) fn is_set_up(&self) -> bool {
        self.clients[0].answered >= self.setup.len()
    }

    /// What else is to be done: an instance whose machine was gone before it was registered is deregistered, and one that is
    /// drained longer than it was to be is activated, which takes its agent.
    pub(crate) fn overlooked(&self) -> Option<Errand> {
        let known = |row: &InstanceRow| self.agents.iter().any(|agent| *agent.name == *row.info.token);
        let over = |row: &InstanceRow| {
            row.status == InstanceStatus::Draining && row.agent_connected && !self.drained.contains(&*row.info.token)
        };
        // Launched machines are left to their fleet, so that a leak shows.
        let instances = self.state()?.all_instances().filter(|row| row.info.ec2_instance_id.is_none());
        instances.filter(|row| row.status != InstanceStatus::Inactive).find_map(|row| {
            let name = row.info.token.to_string();
            if known(row) { over(row).then_some(Errand::Activate(name)) } else { Some(Errand::Deregister(name)) }
        })
    }

    /// What load balancers and Cloud Map lack.
    fn unbalanced(&self) -> Option<Command> {
        let has_some = self.plan.edition > 6 && self.is_set_up();
        let state = self.state().filter(|_| has_some)?;
        balancers::missing(state).or_else(|| crate::names::missing(state).filter(|_| self.plan.edition > 9))
    }

    /// Whether load balancers lead to all services that are to be behind one.
    pub(crate) fn is_balanced(&self) -> bool {
        let can_be = self.state().is_some_and(|state| state.epoch() > 0);
        self.plan.edition < 7 || (can_be && self.unbalanced().is_none())
    }

    /// Reads or writes one of the values.
    fn ask_register(&mut self, at: usize) {
        let register = usize::try_from(self.random.draw()).unwrap_or_default() % REGISTERS;
        let command = self.random.chance(500).then(|| write(register));
        self.ask_about(at, register, command);
    }

    /// Reads one of the values, or writes it.
    pub(crate) fn ask_about(&mut self, at: usize, register: usize, command: Option<Command>) {
        let asked = Asked { call: 0, command, floor: self.highest_told, tries: 0, register: Some(register) };
        self.clients[at].asked = Some(asked);
        self.ask_again(at);
    }

    fn draw_command(&mut self) -> Option<Command> {
        let tasks: Vec<String> = match self.state() {
            Some(state) => {
                state.all_tasks().filter(|row| !row.is_stopped()).map(|row| format!("{:032x}", row.key.id)).collect()
            }
            None => Vec::new(),
        };
        next(&mut self.random, &tasks, self.plan.agents * 3, self.plan.edition)
    }

    /// Asks the leader for a director, and lets time pass until the answer is there. Refusals are errors.
    pub(crate) fn request(&mut self, command: Command) -> Result<Outcome, String> {
        let name = command.name();
        match self.outcome_of(command)? {
            Outcome::Refused(error) => Err(format!("{name} is refused: {error}")),
            outcome => Ok(outcome),
        }
    }

    /// Like [`Self::request`], but a refusal is an outcome.
    pub(crate) fn outcome_of(&mut self, command: Command) -> Result<Outcome, String> {
        let name = command.name();
        self.clients[DIRECTOR].outcome = None;
        self.ask(DIRECTOR, Some(command));
        let end = self.now + ANSWER_MS_MAX;
        while self.now < end {
            self.run(ANSWER_EVERY_MS);
            self.sound()?;
            match self.clients[DIRECTOR].outcome.take() {
                Some(outcome) => return Ok(outcome),
                // Whoever is asked next has another name for it.
                None if self.clients[DIRECTOR].asked.as_ref().is_some_and(|asked| asked.call == 0) => {
                    self.run(AGAIN_AFTER_MS);
                    self.ask_again(DIRECTOR);
                }
                None => {}
            }
        }
        Err(format!("{name} has no answer within {}", Span(ANSWER_MS_MAX)))
    }

    /// A client asks something.
    pub(crate) fn ask(&mut self, at: usize, command: Option<Command>) {
        let floor = self.highest_told;
        self.clients[at].asked = Some(Asked { call: 0, command, floor, tries: 0, register: None });
        self.ask_again(at);
    }

    pub(crate) fn ask_again(&mut self, at: usize) {
        let to = self.any_controller();
        // A client that is told where the leader is goes there.
        let to = self.controllers.get(&to).and_then(|one| one.leader_hint).unwrap_or(to);
        self.last_call += 1;
        let call = self.last_call;
        let Some(asked) = &mut self.clients[at].asked else { return };
        asked.call = call;
        asked.tries += 1;
        if let Some(register) = asked.register.and_then(|register| self.registers.get_mut(register)) {
            match &mut asked.command {
                Some(Command::TagResource(request)) => {
                    register.write(call);
                    request.tags.iter_mut().for_each(|tag| tag.value = Some(call.to_string()));
                }
                _ => register.read(call),
            }
        }
        let command = asked.command.clone();
        let name = command.as_ref().map_or("a strong read", Command::name);
        self.tell(&format!("client {at} asks controller {to}: {name}"));
        let node = client_node(at);
        if !self.network.is_cut(node, to) && !self.random.chance(self.plan.broken) {
            let delay = 1 + self.random.below(self.plan.delay_most);
            self.at(delay, Event::Call(call, to, Box::new(command)));
        }
        self.at(PATIENCE_MS, Event::Late(call));
    }

    /// A call that has no answer by now is made again.
    pub(crate) fn late(&mut self, call: Call) {
        self.given_up = call;
        if let Some(at) = self.asker(call) {
            self.ask_again(at);
        }
    }

    fn asker(&self, call: Call) -> Option<usize> {
        self.clients.iter().position(|client| client.asked.as_ref().is_some_and(|asked| asked.call == call))
    }

    /// A call arrives at a controller.
    pub(crate) fn called(&mut self, call: Call, to: RaftId, command: Option<Command>) {
        let now = self.now;
        if command.is_none() && self.has(Bug::StaleRead) {
            if let Some(index) = self.controllers.get(&to).filter(|one| one.is_up()).map(|one| one.state().1) {
                self.send_answer(to, call, Fate::Applied { index, outcome: Outcome::Done });
            }
            return;
        }
        let knows = self.controllers.get(&to).is_some_and(Controller::refuses_waited);
        if command.is_some() && knows && call <= self.given_up {
            self.came_late.insert(call);
        }
        self.with(to, |controller| controller.call(call, command, now));
    }

    /// A leader proposes this command for a request to a service.
    pub(crate) fn prepared(&mut self, call: Call, command: Command) {
        if let Some(at) = self.asker(call) {
            self.clients[at].prepared = Some(command);
        }
    }

    /// A controller answers.
    pub(crate) fn send_answer(&mut self, from: RaftId, call: Call, fate: Fate) {
        let is_done = matches!(&fate, Fate::Applied { outcome, .. } if !matches!(outcome, Outcome::Refused(_)));
        if is_done && self.came_late.contains(&call) {
            self.violate(format!(
                "controller {from} stood still, and carries out a write that its client gave up long ago"
            ));
        }
        let Some(at) = self.asker(call) else { return };
        if !self.network.is_cut(from, client_node(at)) && !self.random.chance(self.plan.broken) {
            let register = self.clients[at].asked.as_ref().and_then(|asked| asked.register);
            let state = self.controllers.get(&from).map(|one| one.state().0);
            let found = register.zip(state).map_or(0, |(register, state)| read(state, register));
            let delay = 1 + self.random.below(self.plan.delay_most);
            self.at(delay, Event::Answer(call, Box::new(fate), found));
        }
    }

    /// An answer arrives. What is surely or perhaps not written is asked again later.
    /// `found` is what a read found.
    pub(crate) fn answered(&mut self, call: Call, fate: Fate, found: u64) {
        let Some(at) = self.asker(call) else { return };
        let pause = 100 + self.random.below(1_500);
        self.at(pause, Event::Think(at));
        let Fate::Applied { index, outcome } = fate else {
            // Whoever is asked next has another name for it.
            if let Some(asked) = &mut self.clients[at].asked {
                asked.call = 0;
            }
            return;
        };
        let Some(asked) = self.clients[at].asked.take() else { return };
        let prepared = self.clients[at].prepared.take();
        self.clients[at].answered += 1;
        let what = asked.command.as_ref().map_or("a strong read", Command::name);
        let how = if let Outcome::Refused(error) = &outcome { error.to_string() } else { format!("entry {index}") };
        self.tell(&format!("client {at}: {what} is answered after {} tries: {how}", asked.tries));
        self.clients[at].outcome = Some(outcome.clone());
        if index < asked.floor {
            let floor = asked.floor;
            self.violate(format!("{what} is answered by entry {index}, though entry {floor} was acknowledged before"));
        }
        self.highest_told = self.highest_told.max(index);
        // One that was refused needn't have come into the log.
        if matches!(outcome, Outcome::Refused(_) | Outcome::Rebind(_)) {
            return;
        }
        let register = asked.register.and_then(|register| self.registers.get_mut(register));
        match (asked.command, register) {
            (None, Some(register)) => register.seen(call, found),
            (None, None) => {}
            (Some(command), register) => {
                if let Some(register) = register {
                    register.written(call);
                }
                if matches!(command, Command::RunTask(_)) {
                    self.clients[at].ran = Some(command.clone());
                }
                self.ledger.acknowledged(index, prepared.unwrap_or(command));
            }
        }
    }
}
