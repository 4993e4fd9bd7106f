//! Addresses of tasks in awsvpc mode (rule 2.5), and what their security groups let in, from the request to what
//! agents are told.
#![allow(clippy::unwrap_used, clippy::expect_used)]

use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_model::security_group::Ingress;
use drydock_state::query::{Query, agent};
use drydock_state::row::{Names, Subnet, TaskRow};
use drydock_state::{Command, Outcome, TaskKey};
use drydock_world::World;
use drydock_world::script::{check_replay, step};

fn world(cidr: &str) -> World {
    let mut world = World::default();
    assert_eq!(world.apply(Command::NewEpoch), Outcome::Done);
    world.cluster("default");
    step(&mut world, "register vpc cpu=10 memory=1 awsvpc");
    step(&mut world, "join x cpu=4096 memory=4096");
    let subnet = Subnet { availability_zone: "a".into(), cidr: cidr.parse().ok() };
    put(&mut world, Names { subnets: [("subnet-1".into(), subnet)].into(), ..Names::default() });
    world
}

fn put(world: &mut World, names: Names) {
    assert_eq!(world.apply(Command::PutNames(Box::new(names))), Outcome::Done);
}

fn run(world: &mut World, subnet: &str) -> Arc<TaskRow> {
    step(world, &format!("run vpc on=x subnet={subnet}"));
    let key: TaskKey = *world.tasks.last().unwrap();
    Arc::clone(world.state.task(key).unwrap())
}

fn details(attachment: &drydock_proto::ecs::Attachment) -> Vec<(&str, &str)> {
    attachment.details.iter().map(|detail| (detail.name(), detail.value())).collect()
}

// rule: 2.5/own-address
#[test]
fn a_subnet_s_addresses_are_given_once_and_come_back() {
    let mut world = world("10.0.0.0/28");
    let tasks: Vec<Arc<TaskRow>> = (0..11).map(|_| run(&mut world, "subnet-1")).collect();
    let addresses: BTreeSet<String> = tasks.iter().map(|row| row.private_ipv4.unwrap().to_string()).collect();
    assert_eq!(addresses.len(), 11);
    assert!(addresses.contains("10.0.0.4") && addresses.contains("10.0.0.14"));
    let late = run(&mut world, "subnet-1");
    assert!(late.is_stopped() && late.private_ipv4.is_none());
    assert_eq!(&*late.attachments[0].status, "FAILED");
    assert_eq!(
        late.stopped_reason(),
        "Unexpected EC2 error while attempting to Create Network Interface with public IP assignment disabled in \
         subnet 'subnet-1': InsufficientFreeAddressesInSubnet"
    );
    check_replay(&world);
    // Told to stop it keeps its address; once it has stopped another may have it.
    step(&mut world, "stop t4");
    assert!(run(&mut world, "subnet-1").is_stopped());
    step(&mut world, "report t4 STOPPED");
    assert_eq!(run(&mut world, "subnet-1").private_ipv4, tasks[3].private_ipv4);
    assert_eq!(world.apply(Command::Reset), Outcome::Done);
    check_replay(&world);
    step(&mut world, "register vpc cpu=10 memory=1 awsvpc");
    assert!((0..11).all(|_| run(&mut world, "subnet-1").private_ipv4.is_some()), "all are free after a reset");
}

// rule: 2.5/eni-a-task
#[test]
fn an_attachment_tells_its_subnet_first_and_all_once_the_agent_has_it() {
    let mut world = world("10.0.0.0/28");
    let task = run(&mut world, "subnet-1");
    let scope = drydock_world::scope();
    let shown = |world: &World, row: &TaskRow| Query::new(&world.state, &scope).render_task(row).attachments[0].clone();
    let first = shown(&world, &task);
    assert_eq!((first.status(), details(&first)), ("PRECREATED", vec![("subnetId", "subnet-1")]));
    let assigned = agent::assigned_task(&world.state, &task).unwrap();
    let address = task.private_ipv4.unwrap();
    let last = address.octets()[3];
    let interface = assigned.attachments[0].details[1].value();
    assert!(interface.starts_with("eni-") && interface.len() == 21, "{interface}");
    assert_eq!(
        details(&assigned.attachments[0]),
        [
            ("subnetId", "subnet-1"),
            ("networkInterfaceId", interface),
            ("macAddress", &format!("02:42:0a:00:00:{last:02x}")),
            ("privateDnsName", &format!("ip-10-0-0-{last}.eu-west-1.compute.internal")),
            ("privateIPv4Address", &address.to_string()),
        ]
    );
    assert_eq!(assigned.subnet_cidr, "10.0.0.0/28");
    assert!(assigned.vpc_id.starts_with("vpc-"));
}

#[test]
fn subnets_that_nobody_describes_have_parts_of_the_default_vpc() {
    let mut world = world("172.31.0.0/20");
    let mut ranges = BTreeSet::new();
    for at in 0..15 {
        let subnet = format!("subnet-new{at}");
        let address = run(&mut world, &subnet).private_ipv4.unwrap();
        let scope = world.state.scope_id(&drydock_world::scope()).unwrap();
        let range = world.state.subnet_range(scope, &subnet.into()).unwrap();
        assert!(range.contains(address));
        assert!(ranges.insert(range.to_string()), "{range} twice");
    }
    assert_eq!(ranges.first().map(String::as_str), Some("172.31.112.0/20"));
    assert!(!ranges.contains("172.31.0.0/20"), "it is described");
    assert!(run(&mut world, "subnet-one-more").private_ipv4.is_some(), "which shares one");
    check_replay(&world);
}

// rule: 2.5/security-groups, 2.5/default-security-group
#[test]
fn agents_are_told_what_the_groups_of_a_task_let_in() {
    let mut world = world("10.0.0.0/24");
    let task = run(&mut world, "subnet-1");
    let told = |world: &World| agent::assigned_task(&world.state, &task).unwrap().ingress;
    assert_eq!(told(&world), None, "everything, where nothing is described");
    let sequence = |world: &World| world.state.instance(world.instances["x"]).unwrap().changed_at;
    let before = sequence(&world);
    let rule = Ingress::read("tcp", (Some(80), None), "0.0.0.0/0", "").unwrap();
    let names =
        |group: &str| Names { ingress: Arc::new([(group.into(), vec![rule.clone()])].into()), ..Names::default() };
    put(&mut world, names("sg-other"));
    assert_eq!(told(&world), None);
    put(&mut world, names("default"));
    let rules = told(&world).unwrap().rules;
    assert_eq!((rules.len(), rules[0].ip_protocol.as_str(), rules[0].cidr_ipv4.as_str()), (1, "tcp", "0.0.0.0/0"));
    assert!(sequence(&world) > before, "its manifest has changed");
    let before = sequence(&world);
    put(&mut world, Names { strict: true, ..names("default") });
    assert_eq!(sequence(&world), before, "the rules are the same");
}

/// From the start, and the same before and after tasks are in them.
#[test]
fn the_vpc_has_a_subnet_in_each_zone() {
    let mut world = world("10.0.0.0/24");
    let scope = drydock_world::scope();
    let known = |world: &World| world.state.known_subnets(&scope);
    let own = |world: &World| known(world).into_iter().filter(|subnet| subnet.is_default).collect::<Vec<_>>();
    let before = own(&world);
    let shown: Vec<_> =
        before.iter().map(|subnet| (&*subnet.availability_zone, subnet.cidr.unwrap().to_string())).collect();
    assert_eq!(shown, [("a", "172.31.0.0/20".to_owned())], "the zone of the instance");
    let vpc = world.state.vpc_id();
    for subnet in &before {
        let range = subnet.cidr.unwrap();
        assert_eq!(world.state.free_addresses(range), 4_091);
        assert!(range.contains(run(&mut world, &subnet.id).private_ipv4.unwrap()));
        assert_eq!(world.state.free_addresses(range), 4_090);
    }
    assert_eq!((own(&world), world.state.vpc_id()), (before.clone(), vpc));
    // What nobody has described has another part of the VPC.
    let other = run(&mut world, "subnet-other").private_ipv4.unwrap();
    assert!(!before.iter().any(|subnet| subnet.cidr.unwrap().contains(other)));
    assert_eq!(known(&world).len(), 3);
    check_replay(&world);
    put(&mut world, Names { strict: true, ..Names::default() });
    assert_eq!((known(&world), world.state.described_groups().len()), (Vec::new(), 0));
    // The first release knows of none, and gives a zone to whatever it meets.
    let mut world = World::default().at_schema(3);
    assert_eq!(world.apply(Command::NewEpoch), Outcome::Done);
    world.cluster("default");
    assert_eq!(known(&world), []);
}

/// Somebody may have noted its id, though no task was ever in it.
#[test]
fn a_zone_keeps_its_subnet_when_its_last_instance_leaves() {
    let mut world = world("10.0.0.0/24");
    let scope = drydock_world::scope();
    let own = |world: &World| -> Vec<_> {
        world.state.known_subnets(&scope).into_iter().filter(|subnet| subnet.is_default).collect()
    };
    step(&mut world, "join y cpu=4096 memory=4096 zone=b");
    step(&mut world, "join z cpu=4096 memory=4096 zone=b");
    let before = own(&world);
    assert_eq!(before.len(), 2);
    step(&mut world, "deregister y");
    step(&mut world, "deregister z");
    assert_eq!(own(&world), before);
    check_replay(&world);
}

#[test]
fn the_vpc_s_own_group_has_an_id_and_a_name() {
    let mut world = world("10.0.0.0/24");
    let rule = Ingress::read("tcp", (Some(80), None), "0.0.0.0/0", "").unwrap();
    put(&mut world, Names { ingress: Arc::new([("default".into(), vec![rule])].into()), ..Names::default() });
    let group = world.state.default_group();
    step(&mut world, &format!("run vpc on=x subnet=subnet-1 group={group}"));
    let task = Arc::clone(world.state.task(*world.tasks.last().unwrap()).unwrap());
    let told = agent::assigned_task(&world.state, &task).unwrap();
    assert_eq!(told.ingress.unwrap().rules.len(), 1);
    assert_eq!(told.network_configuration.unwrap().awsvpc_configuration.unwrap().security_groups, ["default"]);
}

#[test]
fn a_reported_conflict_moves_a_task_to_another_address_once() {
    let mut world = world("10.0.0.0/28");
    let task = run(&mut world, "subnet-1");
    let instance = task.instance_key().unwrap();
    let posts = world.state.posts_on(instance);
    let mut attachment = task.attachments[0].clone();
    let conflict = ("addressInUse".into(), task.private_ipv4.unwrap().to_string().into());
    attachment.details = attachment.details.iter().cloned().chain([conflict]).collect();
    let addresses = [(); 2].map(|()| {
        let mut report = world.report(task.key, task.last_status);
        report.attachments = vec![attachment.clone()];
        world.apply(Command::ReportStatuses(vec![report]));
        let row = world.state.task(task.key).unwrap();
        let address = row.private_ipv4.unwrap().to_string();
        let assigned = agent::assigned_task(&world.state, row).unwrap();
        assert_eq!(details(&assigned.attachments[0]).last(), Some(&("privateIPv4Address", &*address)));
        row.private_ipv4
    });
    assert_ne!(addresses[0], task.private_ipv4);
    assert_eq!(addresses[0], addresses[1]);
    assert_eq!(world.state.posts_on(instance).since(&posts).0, [task.key], "its agent is told");
    assert_eq!(world.state.free_addresses("10.0.0.0/28".parse().unwrap()), 10);
    check_replay(&world);
}
