//! What the clients of a night ask for: services, deployments, tasks and values. One of them acts for whoever runs the machines.

use drydock_model::managed::Engines;
use drydock_model::status::InstanceStatus;
use drydock_proto::ecs::SchedulingStrategy;
use drydock_proto::{ecs, ssm};
use drydock_simulator::Random;
use drydock_state::command::{ParameterChange, PutParameter};
use drydock_state::row::{FAST_DIVISOR, InstanceRow, Names, Sealed, Subnet};
use drydock_state::{Command, Settings, State};

use crate::applications::run_application;
use crate::balancers::{self, PORT};
use crate::checks::{RUN_MARK, TASK_CPU, TASK_MEMORY_MIB};
use crate::driver::World;
use crate::faults::{Plan, ZONES};
use crate::instance_changes::InstanceChange;
use crate::queues::use_queue;

/// The client that changes instances.
const OPERATOR: usize = 2;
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
pub(crate) fn read(state: &State, register: usize) -> u64 {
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

/// A client asks something new, or again what wasn't answered.
pub(crate) fn think(world: &mut World, at: usize) {
    let pause = 100 + world.random.below(1_500);
    if world.clients[at].asked.is_none() && at == OPERATOR {
        let change = world.driver.instance_changes.pop_front().or_else(|| overlooked(world));
        let command = change.and_then(|change| change.command(world.state()?)).or_else(|| unbalanced(world));
        match command {
            Some(command) => world.ask(at, Some(command)),
            None => world.think_after(pause, at),
        }
    } else if world.clients[at].asked.is_none() && world.driver.applications.contains_key(&at) {
        run_application(world, at, pause);
    } else if world.clients[at].asked.is_none()
        && at + world.driver.plan.queue_clients + world.driver.applications.len()
            >= world.launcher.client.unwrap_or(world.clients.len())
    {
        use_queue(world, at, pause);
    } else if world.clients[at].asked.is_none() {
        let command = if at == 0 { world.driver.setup.get(world.clients[at].answered).cloned() } else { None };
        let command = match command {
            Some(command) => Some(command),
            // The others wait until there is something.
            None if world.driver.is_ending || !is_set_up(world) => {
                return world.think_after(pause, at);
            }
            None if world.random.chance(400) => return ask_register(world, at),
            None if world.driver.ran.contains_key(&at) && world.random.chance(150) => world.driver.ran.remove(&at),
            None => draw_command(world),
        };
        world.ask(at, command);
    } else {
        world.ask_again(at);
    }
}

/// Whether all is there that clients ask about.
pub(crate) fn is_set_up(world: &World) -> bool {
    world.clients[0].answered >= world.driver.setup.len()
}

/// What else is to be done: an instance whose machine was gone before it was registered is deregistered, and one that is
/// drained longer than it was to be is activated, which takes its agent.
pub(crate) fn overlooked(world: &World) -> Option<InstanceChange> {
    let known = |row: &InstanceRow| world.agents.iter().any(|agent| *agent.name == *row.info.token);
    let over = |row: &InstanceRow| {
        row.status == InstanceStatus::Draining
            && row.agent_connected
            && !world.driver.drained.contains(&*row.info.token)
    };
    // Launched machines are left to their fleet, so that a leak shows.
    let instances = world.state()?.all_instances().filter(|row| row.info.ec2_instance_id.is_none());
    instances.filter(|row| row.status != InstanceStatus::Inactive).find_map(|row| {
        let name = row.info.token.to_string();
        if known(row) {
            over(row).then_some(InstanceChange::Activate(name))
        } else {
            Some(InstanceChange::Deregister(name))
        }
    })
}

/// What load balancers and Cloud Map lack.
fn unbalanced(world: &World) -> Option<Command> {
    let has_some = world.driver.plan.edition > 6 && is_set_up(world);
    let state = world.state().filter(|_| has_some)?;
    balancers::missing(state).or_else(|| crate::names::missing(state).filter(|_| world.driver.plan.edition > 9))
}

/// Whether load balancers lead to all services that are to be behind one.
pub(crate) fn is_balanced(world: &World) -> bool {
    let can_be = world.state().is_some_and(|state| state.epoch() > 0);
    world.driver.plan.edition < 7 || (can_be && unbalanced(world).is_none())
}

/// Reads or writes one of the values.
fn ask_register(world: &mut World, at: usize) {
    let register = usize::try_from(world.random.draw()).unwrap_or_default() % REGISTERS;
    let command = world.random.chance(500).then(|| write(register));
    world.ask_about(at, Some(register), command);
}

fn draw_command(world: &mut World) -> Option<Command> {
    let tasks: Vec<String> = match world.state() {
        Some(state) => {
            state.all_tasks().filter(|row| !row.is_stopped()).map(|row| format!("{:032x}", row.key.id)).collect()
        }
        None => Vec::new(),
    };
    next(&mut world.random, &tasks, world.driver.plan.agents * 3, world.driver.plan.edition)
}
