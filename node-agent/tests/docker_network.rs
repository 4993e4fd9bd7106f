//! Tasks' networks against a real engine: addresses as they were given, in one network for all agents and subnets; security
//! groups between tasks and from the host; ports of the host.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests")]

use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use bollard::Docker;
use drydock_engine::{Containers, FailureKind, ObservedState, ProvidedNetwork, RuntimeError, TaskSpec};
use drydock_node_agent::config::DockerConfig;
use drydock_node_agent::runtime::ContainerRuntime;
use drydock_node_agent::runtime::docker::DockerRuntime;
use drydock_proto::agent::{AssignedTask, Ingress, IngressRule};
use drydock_proto::ecs::{
    AssignPublicIp, Attachment, AwsVpcConfiguration, ContainerDefinition, KeyValuePair, NetworkConfiguration,
    NetworkMode, PortMapping, TaskDefinition,
};

const WAIT: Duration = Duration::from_secs(20);
/// What isn't let in isn't answered at all.
const SILENCE: Duration = Duration::from_millis(700);

/// What a test has: a VPC of its own, and an image.
struct Stage {
    test: &'static str,
    /// The first two numbers of its addresses: others may test on the same engine.
    vpc: String,
}

impl Stage {
    fn new(test: &'static str, number: u32) -> Self {
        Self { test, vpc: format!("10.{}", 100 + (std::process::id() * 6 + number) % 150) }
    }

    async fn agent(&self, name: &str) -> DockerRuntime {
        crate::busybox::runtime(self.test, &format!("test-{}-{}-{name}", std::process::id(), self.test)).await
    }

    /// A task with an address that ends so, in groups, whose one container runs a script.
    fn task(&self, address: &str, groups: &[&str], script: &str) -> TaskSpec {
        let container = ContainerDefinition {
            name: Some("app".into()),
            image: Some(crate::busybox::image(self.test)),
            command: vec!["/bin/sh".into(), "-c".into(), script.into()],
            ..Default::default()
        };
        let definition = TaskDefinition {
            container_definitions: vec![container],
            network_mode: Some(NetworkMode::Awsvpc.into()),
            ..Default::default()
        };
        let detail = |name: &str, value: String| KeyValuePair { name: Some(name.into()), value: Some(value) };
        let (third, fourth) = address.split_once('.').unwrap();
        let hex = |part: &str| format!("{:02x}", part.parse::<u8>().unwrap());
        let mac: Vec<String> = self.vpc.split('.').chain([third, fourth]).map(hex).collect();
        let attachment = Attachment {
            id: Some("attachment".into()),
            details: vec![
                detail("subnetId", "subnet-1".into()),
                detail("macAddress", format!("02:42:{}", mac.join(":"))),
                detail("privateIPv4Address", format!("{}.{address}", self.vpc)),
            ],
            ..Default::default()
        };
        let vpc = AwsVpcConfiguration {
            security_groups: groups.iter().map(|group| (*group).into()).collect(),
            ..Default::default()
        };
        let id = format!("{}-{}-{}", self.test, address.replace('.', "-"), std::process::id());
        let assigned = AssignedTask {
            task_arn: format!("arn:aws:ecs:us-east-1:000000000000:task/test/{id}"),
            attachments: vec![attachment],
            subnet_cidr: format!("{}.{third}.0/24", self.vpc),
            vpc_id: format!("vpc-{}-{}", self.test, std::process::id()),
            network_configuration: Some(NetworkConfiguration { awsvpc_configuration: Some(vpc) }),
            ..Default::default()
        };
        TaskSpec::new(assigned, Arc::new(definition))
    }

    async fn sweep(&self, agents: &[&DockerRuntime], tasks: &[&Arc<TaskSpec>]) {
        for agent in agents {
            for one in agent.list().await.unwrap() {
                agent.remove(&one.observation.runtime_id).await.unwrap();
            }
            for task in tasks {
                agent.release_network(task.task_arn()).await.unwrap();
            }
            agent.leave().await;
        }
        crate::busybox::remove_image(self.test).await;
        let docker = Docker::connect_with_defaults().unwrap();
        let name = format!("drydock-vpc-{}.0.0-16", self.vpc);
        let left = docker.inspect_network(&name, None::<bollard::query_parameters::InspectNetworkOptions>).await;
        assert!(left.is_err(), "the network goes with the last that used it");
    }
}

fn rule(protocol: &str, port: u32, from: &str) -> IngressRule {
    let is_range = from.contains('/');
    IngressRule {
        ip_protocol: protocol.into(),
        from_port: port,
        to_port: if port == 0 { 65_535 } else { port },
        cidr_ipv4: if is_range { from.into() } else { String::new() },
        referenced_group_id: if is_range { String::new() } else { from.into() },
    }
}

fn letting_in(task: &TaskSpec, rules: &[IngressRule]) -> Arc<TaskSpec> {
    let mut task = task.clone();
    task.assigned.ingress = Some(Ingress { rules: rules.to_vec(), ..Ingress::default() });
    Arc::new(task)
}

/// Sets up a task's network, and retries a passing failure as the agent does. Such failures happen here because an agent of another
/// test removes all empty VPC networks when it leaves.
async fn provide(agent: &DockerRuntime, task: &Arc<TaskSpec>) -> Result<ProvidedNetwork, RuntimeError> {
    let deadline = tokio::time::Instant::now() + WAIT;
    loop {
        match agent.provide_network(task).await {
            Err(error) if error.kind == FailureKind::Unavailable && tokio::time::Instant::now() < deadline => {}
            provided => return provided,
        }
    }
}

/// Sets up its network and starts its container. Returns the container's id.
async fn start(agent: &DockerRuntime, task: &Arc<TaskSpec>) -> String {
    provide(agent, task).await.unwrap();
    let container = task.container(0);
    agent.pull(&container).await.unwrap();
    let created = agent.create(&container).await.unwrap();
    agent.start(&container, &created.runtime_id).await.unwrap();
    created.runtime_id
}

/// How a container ends.
async fn exit_code(agent: &DockerRuntime, container: &str) -> Option<i32> {
    let deadline = tokio::time::Instant::now() + WAIT;
    loop {
        if let ObservedState::Exited { exit_code, .. } = agent.inspect(container).await.unwrap().state {
            return exit_code;
        }
        assert!(tokio::time::Instant::now() < deadline, "it goes on");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

fn answers(address: &str, port: u16) -> bool {
    let address = SocketAddr::new(address.parse().unwrap(), port);
    TcpStream::connect_timeout(&address, SILENCE).is_ok()
}

async fn answers_soon(address: &str, port: u16) {
    let deadline = tokio::time::Instant::now() + WAIT;
    while !answers(address, port) {
        assert!(tokio::time::Instant::now() < deadline, "{address}:{port} doesn't answer");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

const SERVER: &str = "nc -ll -p 80 -e true & nc -ll -p 81 -e true & exec sleep 1000";

/// Ends with 0 once somebody answers, or with 1.
fn client(server: &str, port: u16) -> String {
    format!("for i in 1 2 3 4 5; do nc -w 1 {server} {port} < /dev/null && exit 0; sleep 0.1; done; exit 1")
}

// rule: 2.5/eni-a-task
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn tasks_of_all_agents_and_subnets_have_the_addresses_that_they_were_given_and_meet() {
    let stage = Stage::new("address", 0);
    let one = stage.agent("one").await;
    let two = stage.agent("two").await;
    let server = Arc::new(stage.task("1.4", &[], SERVER));
    let address = format!("{}.1.4", stage.vpc);
    let asks = Arc::new(stage.task("2.4", &[], &client(&address, 80)));
    let (provided, _) = tokio::join!(provide(&one, &server), provide(&two, &asks));
    let mut provided = provided.unwrap();
    // Whoever provides again finds its container.
    assert!(std::mem::take(&mut provided.pause.as_mut().unwrap().is_new));
    assert_eq!(provided.interfaces[0].private_ipv4_address(), address);
    assert_eq!(provided.attachment.details, server.assigned.attachments[0].details);
    assert_eq!(one.provide_network(&server).await.unwrap(), provided, "providing is idempotent");
    let docker = Docker::connect_with_defaults().unwrap();
    let name = format!("drydock-{}-pause", server.task_id());
    let seen = docker.inspect_container(&name, None).await.unwrap().network_settings.unwrap().networks.unwrap();
    let endpoint = seen.values().next().unwrap();
    let mac = provided.attachment.details[1].value();
    assert_eq!((endpoint.ip_address.as_deref(), endpoint.mac_address.as_deref()), (Some(&*address), Some(mac)));

    start(&one, &server).await;
    answers_soon(&address, 80).await;
    let container = start(&two, &asks).await;
    assert_eq!(exit_code(&two, &container).await, Some(0), "from another subnet, by another agent");

    // Whoever else has the address keeps it: the task waits for it, and then says so.
    let mut double = (*server).clone();
    double.assigned.task_arn.push_str("-double");
    let double = Arc::new(double);
    let taken = two.provide_network(&double).await.unwrap_err();
    assert_eq!(taken.kind, FailureKind::Unavailable, "{taken}");
    stage.sweep(&[&one, &two], &[&server, &asks, &double]).await;
}

// rule: 2.5/security-groups
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker, root"]
async fn security_groups_let_in_what_their_rules_say_while_the_task_runs_too() {
    let stage = Stage::new("groups", 1);
    let one = stage.agent("one").await;
    let two = stage.agent("two").await;
    let address = format!("{}.1.4", stage.vpc);
    let server = stage.task("1.4", &["sg-db"], SERVER);
    let app_alone = letting_in(&server, &[rule("tcp", 80, "sg-app")]);
    provide(&one, &app_alone).await.unwrap();
    start(&one, &app_alone).await;
    let ask = async |ends: &str, group: &str, port: u16| {
        let task = Arc::new(stage.task(ends, &[group], &client(&address, port)));
        let container = start(&two, &task).await;
        exit_code(&two, &container).await
    };
    assert_eq!(ask("2.4", "sg-app", 80).await, Some(0), "a member that came later, of another agent");
    assert_eq!(ask("2.5", "sg-app", 81).await, Some(1), "another port");
    assert_eq!(ask("2.6", "sg-web", 80).await, Some(1), "another group");
    assert!(!answers(&address, 80), "the host is in no group");

    // The agent ends, another takes its place, and a rule changes.
    drop(one);
    assert!(!answers(&address, 80), "rules hold without the agent");
    let one = stage.agent("one").await;
    let from_host = letting_in(&server, &[rule("tcp", 81, "0.0.0.0/0"), rule("-1", 0, "sg-web")]);
    one.provide_network(&app_alone).await.unwrap();
    one.admit(&from_host).await.unwrap();
    answers_soon(&address, 81).await;
    assert!(!answers(&address, 80));
    assert_eq!(ask("2.7", "sg-web", 80).await, Some(0));
    assert_eq!(ask("2.8", "sg-app", 80).await, Some(1));
    one.admit(&Arc::new(server.clone())).await.unwrap();
    answers_soon(&address, 80).await;

    // Without a route to it the server is out of reach.
    for (ends, third, code) in [("2.9", 2, 1), ("2.10", 1, 0)] {
        let mut task = stage.task(ends, &[], &client(&address, 80));
        task.assigned.ingress =
            Some(Ingress { reachable: vec![format!("{}.{third}.0/24", stage.vpc)], ..Ingress::default() });
        let container = start(&two, &Arc::new(task)).await;
        assert_eq!(exit_code(&two, &container).await, Some(code), "{ends}");
    }
    // An egress rule must name the server's port, and its group or its range.
    let in_group = stage.task("2.14", &["sg-cache"], "exec nc -ll -p 80 -e true");
    let member = format!("{}.2.14", stage.vpc);
    start(&one, &Arc::new(in_group)).await;
    answers_soon(&member, 80).await;
    for (ends, to, allowed, code) in [
        ("2.11", &member, rule("tcp", 80, "sg-cache"), 0),
        ("2.12", &address, rule("tcp", 80, "sg-cache"), 1),
        ("2.13", &address, rule("tcp", 81, "0.0.0.0/0"), 1),
        ("2.15", &address, rule("tcp", 80, "0.0.0.0/0"), 0),
    ] {
        let mut task = stage.task(ends, &[], &client(to, 80));
        let egress = Some(drydock_proto::agent::Egress { rules: vec![allowed] });
        task.assigned.ingress = Some(Ingress { egress, ..Ingress::default() });
        let container = start(&two, &Arc::new(task)).await;
        assert_eq!(exit_code(&two, &container).await, Some(code), "{ends}");
    }
    stage.sweep(&[&one, &two], &[&app_alone]).await;
}

/// Has a task's container map a port.
fn map(task: &mut TaskSpec, mapping: PortMapping) {
    let mut containers = task.containers.to_vec();
    containers[0].port_mappings = vec![mapping];
    task.containers = Containers::Merged(containers);
}

/// A task that asks for a public address, or doesn't, and answers at a port that it maps.
fn asking(stage: &Stage, address: &str, port: u16, asks: AssignPublicIp) -> Arc<TaskSpec> {
    let mut task = stage.task(address, &[], &format!("exec nc -ll -p {port} -e true"));
    map(&mut task, PortMapping { container_port: Some(port.into()), ..Default::default() });
    let network = task.assigned.network_configuration.as_mut().unwrap();
    network.awsvpc_configuration.as_mut().unwrap().set_assign_public_ip(asks);
    Arc::new(task)
}

// rule: 2.5/assign-public-ip
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn a_task_that_asks_for_a_public_address_answers_there() {
    let stage = Stage::new("public", 4);
    // This makes the image.
    stage.agent("none").await;
    let range = format!("127.{}.0.0/16", stage.vpc.trim_start_matches("10."));
    let settings = || DockerConfig { public_addresses: range.parse().ok(), ..Default::default() };
    let instance = format!("test-{}-public", std::process::id());
    let agent = DockerRuntime::connect(settings(), &instance).await.unwrap();
    let public = |provided: &ProvidedNetwork| {
        let details = provided.attachment.details.iter();
        let told: Vec<_> = details.filter(|detail| detail.name() == "publicIPv4Address").collect();
        assert!(told.len() < 2, "{told:?}");
        told.first().map(|detail| detail.value().to_owned())
    };
    // Free for all addresses.
    let held = TcpListener::bind(("0.0.0.0", 0)).unwrap();
    let taken = held.local_addr().unwrap().port();
    let port = TcpListener::bind(("0.0.0.0", 0)).unwrap().local_addr().unwrap().port();

    let tasks = ["1.4", "1.5"].map(|address| asking(&stage, address, port, AssignPublicIp::Enabled));
    let mut addresses = Vec::new();
    for (task, end) in tasks.iter().zip(["1.4", "1.5"]) {
        let provided = provide(&agent, task).await.unwrap();
        let address = public(&provided).unwrap();
        assert_eq!(address, format!("{}.{end}", range.trim_end_matches(".0.0/16")));
        start(&agent, task).await;
        answers_soon(&address, port).await;
        addresses.push(address);
    }
    // The next agent finds them, and so does one that was told of it by the controllers.
    let again = DockerRuntime::connect(settings(), &instance).await.unwrap();
    let mut told = (*tasks[0]).clone();
    let detail = KeyValuePair { name: Some("publicIPv4Address".into()), value: Some("192.0.2.1".into()) };
    told.assigned.attachments[0].details.push(detail);
    assert_eq!(public(&again.provide_network(&Arc::new(told)).await.unwrap()).as_ref(), Some(&addresses[0]));

    let quiet = asking(&stage, "1.6", port, AssignPublicIp::Disabled);
    let unlucky = asking(&stage, "1.7", taken, AssignPublicIp::Enabled);
    for task in [&quiet, &unlucky] {
        assert_eq!(public(&agent.provide_network(task).await.unwrap()), None, "{}", task.task_arn());
    }
    start(&agent, &unlucky).await;
    answers_soon(&format!("{}.1.7", stage.vpc), taken).await;
    stage.sweep(&[&agent], &[&tasks[0], &tasks[1], &quiet, &unlucky]).await;
    assert!(!answers(&addresses[0], port));
}

/// A network of another name stands for a network that Docker no longer shows because another agent is removing it.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn a_task_waits_for_a_range_that_docker_is_releasing() {
    let stage = Stage::new("releasing", 5);
    let agent = stage.agent("one").await;
    let (docker, name) = (Docker::connect_with_defaults().unwrap(), format!("drydock-test-{}", stage.vpc));
    let request =
        serde_json::json!({ "Name": name, "IPAM": { "Config": [{ "Subnet": format!("{}.0.0/16", stage.vpc) }] } });
    docker
        .create_network(serde_json::from_value::<bollard::models::NetworkCreateRequest>(request).unwrap())
        .await
        .unwrap();
    let task = Arc::new(stage.task("1.4", &[], SERVER));
    let early = tokio::time::timeout(SILENCE, provide(&agent, &task)).await;
    let (removed, provided) = tokio::join!(docker.remove_network(&name), provide(&agent, &task));
    stage.sweep(&[&agent], &[&task]).await;
    assert!(early.is_err() && removed.is_ok() && provided.is_ok(), "{early:?}, {removed:?}, {provided:?}");
}

/// A task like the others, in another network mode, that maps a port.
fn mapping(stage: &Stage, number: &str, mode: NetworkMode, mapping: PortMapping) -> Arc<TaskSpec> {
    let mut task = stage.task(number, &[], SERVER);
    map(&mut task, mapping);
    let definition = TaskDefinition { network_mode: Some(mode.into()), ..(*task.definition).clone() };
    Arc::new(TaskSpec { definition: Arc::new(definition), ..task })
}

async fn create(agent: &DockerRuntime, task: &Arc<TaskSpec>) -> String {
    agent.pull(&task.container(0)).await.unwrap();
    agent.create(&task.container(0)).await.unwrap().runtime_id
}

async fn remove_all(agents: &[&DockerRuntime]) {
    for agent in agents {
        for seen in agent.list().await.unwrap() {
            agent.remove(&seen.observation.runtime_id).await.unwrap();
        }
    }
}

// rule: 2.5/bridge-port-ranges
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn a_range_of_ports_leads_to_a_container_and_a_taken_port_is_told() {
    let stage = Stage::new("ports", 2);
    let one = stage.agent("one").await;
    let two = stage.agent("two").await;
    let up = async |agent: &DockerRuntime, task: &Arc<TaskSpec>| {
        let created = create(agent, task).await;
        agent.start(&task.container(0), &created).await
    };
    let range = PortMapping { container_port_range: Some("80-82".into()), ..Default::default() };
    let ranged = mapping(&stage, "1.4", NetworkMode::Bridge, range);
    // Somebody takes one of its ports before it starts.
    let created = create(&one, &ranged).await;
    let docker = Docker::connect_with_defaults().unwrap();
    let made = docker.inspect_container(&created, None).await.unwrap().host_config.unwrap().port_bindings.unwrap();
    let chosen: u16 = made["81/tcp"].as_ref().unwrap()[0].host_port.as_ref().unwrap().parse().unwrap();
    let other = TcpListener::bind(("0.0.0.0", chosen)).unwrap();
    let seen = one.start(&ranged.container(0), &created).await.unwrap();
    drop(other);
    let [binding] = seen.network_bindings.as_slice() else { panic!("{:?}", seen.network_bindings) };
    assert_eq!((binding.container_port_range(), binding.container_port), ("80-82", None));
    let (first, last) = binding.host_port_range().split_once('-').unwrap();
    let (first, last): (u16, u16) = (first.parse().unwrap(), last.parse().unwrap());
    assert_eq!(last - first, 2);
    assert!(!(first..=last).contains(&chosen), "{chosen} is another's");
    answers_soon("127.0.0.1", first + 1).await;

    let fixed = PortMapping { container_port: Some(80), host_port: Some(first.into()), ..Default::default() };
    let second = mapping(&stage, "1.5", NetworkMode::Bridge, fixed);
    let error = up(&two, &second).await.unwrap_err();
    assert!(error.message.contains("port is already allocated"), "{error}");
    remove_all(&[&one, &two]).await;
    crate::busybox::remove_image(stage.test).await;
}

// rule: 2.5/host-mode
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn a_port_of_the_host_is_one_container_s_on_a_machine() {
    let stage = Stage::new("host", 3);
    let one = stage.agent("one").await;
    let two = stage.agent("two").await;
    let holder = TcpListener::bind(("0.0.0.0", 0)).unwrap();
    let port = holder.local_addr().unwrap().port();
    let own = PortMapping { container_port: Some(port.into()), ..Default::default() };
    let tasks = ["1.4", "1.5"].map(|number| mapping(&stage, number, NetworkMode::Host, own.clone()));
    let (first, second) = (create(&one, &tasks[0]).await, create(&two, &tasks[1]).await);
    let specs = [tasks[0].container(0), tasks[1].container(0)];
    let taken = |error: &str, by: &str| {
        assert!(error.contains(&format!("port {port}/tcp of the host is already allocated, by {by}")), "{error}");
    };
    taken(&one.start(&specs[0], &first).await.unwrap_err().message, "a process of the machine");
    drop(holder);
    // Neither container listens: whoever is first has the port all the same.
    let (one_ran, two_ran) = tokio::join!(one.start(&specs[0], &first), two.start(&specs[1], &second));
    let refused = match (one_ran, two_ran) {
        (Ok(_), Err(error)) | (Err(error), Ok(_)) => error,
        both => panic!("one of both runs: {both:?}"),
    };
    taken(&refused.message, "a container");
    remove_all(&[&one, &two]).await;
    crate::busybox::remove_image(stage.test).await;
}
