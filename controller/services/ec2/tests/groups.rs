//! Security groups, and what tasks feel of the network that EC2's operations make.

use std::sync::Arc;

use drydock_model::security_group::Ingress;
use drydock_proto::agent::AssignedTask;
use drydock_state::query::agent;
use drydock_state::row::{Names, Subnet};
use drydock_state::{Command, Outcome, TaskKey};
use drydock_world::World;
use drydock_world::ec2::{ask, by, done, made, subnet};
use drydock_world::script::step;
use serde_json::{Value, json};

use crate::network::world;

fn group(world: &mut World, vpc: &str, name: &str) -> String {
    made(
        world,
        "CreateSecurityGroup",
        json!({ "VpcId": vpc, "GroupName": name, "Description": "of tests" }),
        "/GroupId",
    )
}

fn tcp(port: u16, source: &Value) -> Value {
    let mut one = json!({ "IpProtocol": "tcp", "FromPort": port, "ToPort": port });
    one.as_object_mut().unwrap().extend(source.as_object().unwrap().clone());
    one
}

fn authorize(world: &mut World, group: &str, permission: &Value) -> Value {
    done(world, "AuthorizeSecurityGroupIngress", json!({ "GroupId": group, "IpPermissions": [permission] }))
}

#[test]
fn rules_have_two_forms() {
    let (mut world, vpc) = world();
    let w = &mut world;
    let (lb, task) = (group(w, &vpc, "lb"), group(w, &vpc, "task"));
    let found = done(w, "DescribeSecurityGroups", json!({ "GroupIds": [task] }))["SecurityGroups"][0].clone();
    assert_eq!(
        (&found["IpPermissions"], &found["IpPermissionsEgress"][0]["IpProtocol"]),
        (&json!([]), &json!("-1")),
        "{found}"
    );
    let pairs = json!({ "UserIdGroupPairs": [{ "GroupId": lb, "Description": "from the load balancer" }] });
    let one = authorize(w, &task, &tcp(80, &pairs))["SecurityGroupRules"][0].clone();
    assert_eq!((&one["ReferencedGroupInfo"]["GroupId"], &one["IsEgress"]), (&json!(lb), &json!(false)));
    let ranges = json!({ "IpRanges": [{ "CidrIp": "10.0.0.7/8" }, { "CidrIp": "192.168.0.0/16" }], "Ipv6Ranges": [{ "CidrIpv6": "::/0" }] });
    authorize(w, &task, &tcp(443, &ranges));
    let permissions = |w: &mut World| {
        done(w, "DescribeSecurityGroups", json!({ "GroupIds": [task] }))["SecurityGroups"][0]["IpPermissions"].clone()
    };
    let all = permissions(w);
    let at = |port: u16| all.as_array().unwrap().iter().find(|one| one["FromPort"] == port).unwrap().clone();
    assert_eq!(all.as_array().unwrap().len(), 2, "those of a port are one: {all}");
    assert_eq!(at(443)["Ipv6Ranges"], json!([{ "CidrIpv6": "::/0" }]));
    assert_eq!(at(80)["UserIdGroupPairs"][0]["Description"], "from the load balancer");

    let duplicate =
        json!({ "GroupId": task, "IpPermissions": [tcp(443, &json!({ "IpRanges": [{ "CidrIp": "10.0.0.0/8" }] }))] });
    assert_eq!(
        ask(w, "AuthorizeSecurityGroupIngress", &duplicate).unwrap_err(),
        "InvalidPermission.Duplicate: the specified rule \"peer: 10.0.0.0/8, TCP, from port: 443, to port: 443, ALLOW\" already exists"
    );
    let id = one["SecurityGroupRuleId"].clone();
    let change =
        json!({ "IpProtocol": "tcp", "FromPort": 8080, "ToPort": 8081, "ReferencedGroupId": lb, "Description": "b" });
    done(
        w,
        "ModifySecurityGroupRules",
        json!({ "GroupId": task, "SecurityGroupRules": [{ "SecurityGroupRuleId": id, "SecurityGroupRule": change }] }),
    );
    let rule =
        done(w, "DescribeSecurityGroupRules", json!({ "SecurityGroupRuleIds": [id] }))["SecurityGroupRules"][0].clone();
    assert_eq!((&rule["ToPort"], &rule["Description"]), (&json!(8_081), &json!("b")));
    let anew = json!({ "GroupId": task, "SecurityGroupRuleDescriptions": [{ "SecurityGroupRuleId": id, "Description": "c" }] });
    done(w, "UpdateSecurityGroupRuleDescriptionsIngress", anew);
    let rule = done(w, "DescribeSecurityGroupRules", by("group-id", &task))["SecurityGroupRules"].clone();
    assert!(rule.as_array().unwrap().iter().any(|one| one["Description"] == "c"), "{rule}");

    let needed = ask(w, "DeleteSecurityGroup", &json!({ "GroupId": lb })).unwrap_err();
    assert_eq!(needed, format!("DependencyViolation: resource {lb} has a dependent object"));
    done(w, "RevokeSecurityGroupIngress", json!({ "GroupId": task, "SecurityGroupRuleIds": [id] }));
    done(w, "RevokeSecurityGroupIngress", json!({ "GroupId": task, "IpPermissions": [at(443)] }));
    assert_eq!(permissions(w), json!([]));
    let gone =
        ask(w, "RevokeSecurityGroupIngress", &json!({ "GroupId": task, "IpPermissions": [at(443)] })).unwrap_err();
    assert_eq!(gone, "InvalidPermission.NotFound: The specified rule does not exist in this security group.");
    done(w, "DeleteSecurityGroup", json!({ "GroupId": lb }));
    assert_eq!(
        ask(w, "DescribeSecurityGroups", &json!({ "GroupIds": [lb] })).unwrap_err(),
        format!("InvalidGroup.NotFound: The security group '{lb}' does not exist")
    );
}

fn told(world: &World, task: TaskKey) -> AssignedTask {
    agent::assigned_task(&world.state, world.state.task(task).unwrap()).unwrap()
}

/// What agents hear that a task lets in: protocol, port and source.
fn lets_in(world: &World, task: TaskKey) -> Vec<String> {
    let rules = told(world, task).ingress.unwrap().rules;
    let show = |rule: &drydock_proto::agent::IngressRule| {
        format!("{} {} {}{}", rule.ip_protocol, rule.from_port, rule.cidr_ipv4, rule.referenced_group_id)
    };
    rules.iter().map(show).collect()
}

fn run(world: &mut World, subnet: &str, groups: &[&str]) -> TaskKey {
    let network = json!({ "awsvpcConfiguration": { "subnets": [subnet], "securityGroups": groups } });
    let request = json!({ "taskDefinition": "vpc", "networkConfiguration": network });
    let on = world.instance("x").id;
    world.run(serde_json::from_value(request).unwrap(), &[on]);
    *world.tasks.last().unwrap()
}

// rule: 2.5/own-address
#[test]
fn tasks_are_in_the_network_that_is_made() {
    let (mut world, vpc) = world();
    let w = &mut world;
    step(w, "register vpc cpu=10 memory=1 awsvpc");
    w.join(
        "x",
        drydock_model::resources::Available { cpu: 4_096, memory_mib: 4_096, ..Default::default() },
        "eu-west-1b",
    );
    let (one, web) = (subnet(w, &vpc, "10.10.3.0/24", "eu-west-1b"), group(w, &vpc, "web"));
    let task = run(w, &one, &[&web]);
    let row = w.state.task(task).unwrap().clone();
    assert_eq!(row.private_ipv4.unwrap().octets()[..3], [10, 10, 3]);
    let assigned = told(w, task);
    assert_eq!((assigned.vpc_id.as_str(), assigned.subnet_cidr.as_str()), (vpc.as_str(), "10.10.3.0/24"));
    assert!(lets_in(w, task).is_empty(), "a group that is made lets nothing in by itself");

    let sequence = |w: &World| w.state.instance(w.instance("x")).unwrap().changed_at;
    let before = sequence(w);
    authorize(w, &web, &tcp(80, &json!({ "IpRanges": [{ "CidrIp": "0.0.0.0/0" }] })));
    assert!(sequence(w) > before, "its agent is told");
    assert_eq!(lets_in(w, task), ["tcp 80 0.0.0.0/0"]);
    let before = sequence(w);
    done(w, "CreateTags", json!({ "Resources": [web], "Tags": [{ "Key": "a" }] }));
    assert_eq!(sequence(w), before, "which is none of its business");

    // One that names no group is in the VPC's own, whose members reach each other.
    let bare = run(w, &one, &[]);
    let own = done(w, "DescribeSecurityGroups", by("group-name", "default"))["SecurityGroups"].clone();
    let own =
        own.as_array().unwrap().iter().find(|one| one["VpcId"] == vpc).unwrap()["GroupId"].as_str().unwrap().to_owned();
    assert_eq!(lets_in(w, bare), [format!("-1 0 {own}")]);
    let groups = told(w, bare).network_configuration.unwrap().awsvpc_configuration.unwrap().security_groups;
    assert_eq!(groups, [own]);

    let interface = done(w, "DescribeNetworkInterfaces", by("group-id", &web))["NetworkInterfaces"].clone();
    assert_eq!(interface[0]["PrivateIpAddress"], row.private_ipv4.unwrap().to_string());
    assert!(ask(w, "DeleteSecurityGroup", &json!({ "GroupId": web })).unwrap_err().starts_with("DependencyViolation"));
    assert!(ask(w, "DeleteSubnet", &json!({ "SubnetId": one })).unwrap_err().starts_with("DependencyViolation"));
    for task in ["t1", "t2"] {
        step(w, &format!("stop {task}"));
        step(w, &format!("report {task} STOPPED"));
    }
    done(w, "DeleteSecurityGroup", json!({ "GroupId": web }));
    done(w, "DeleteSubnet", json!({ "SubnetId": one }));
    done(w, "DeleteVpc", json!({ "VpcId": vpc }));
    drydock_world::script::check_replay(w);
}

#[test]
fn egress_rules_count_once_the_cluster_enforces_them_and_only_members_hear_of_a_rule() {
    let (mut world, vpc) = world();
    let w = &mut world;
    step(w, "register vpc cpu=10 memory=1 awsvpc");
    let room = drydock_model::resources::Available { cpu: 4_096, memory_mib: 4_096, ..Default::default() };
    w.join("x", room, "eu-west-1b");
    let one = subnet(w, &vpc, "10.10.3.0/24", "eu-west-1b");
    let [app, db, open] = ["app", "db", "open"].map(|name| group(w, &vpc, name));
    let (task, in_both) = (run(w, &one, &[&app]), run(w, &one, &[&app, &open]));
    let all = json!({ "IpProtocol": "-1", "IpRanges": [{ "CidrIp": "0.0.0.0/0" }] });
    done(w, "RevokeSecurityGroupEgress", json!({ "GroupId": app, "IpPermissions": [all] }));
    let egress = |w: &World, task| told(w, task).ingress.unwrap().egress.map(|egress| egress.rules);
    assert_eq!(egress(w, task), None, "an upgraded cluster only stores the rules");

    let sequence = |w: &World| w.state.instance(w.instance("x")).unwrap().changed_at;
    let before = sequence(w);
    w.apply(Command::PutSettings(drydock_state::Settings { enforce_egress_rules: true, ..*w.state.settings() }));
    assert!(sequence(w) > before);
    assert_eq!([egress(w, task), egress(w, in_both)], [Some(Vec::new()), None]);
    let to_db = tcp(5_432, &json!({ "UserIdGroupPairs": [{ "GroupId": db }] }));
    done(w, "AuthorizeSecurityGroupEgress", json!({ "GroupId": app, "IpPermissions": [to_db] }));
    let rule = egress(w, task).unwrap().remove(0);
    assert_eq!((rule.to_port, &rule.referenced_group_id), (5_432, &db));

    let before = sequence(w);
    authorize(w, &db, &tcp(5_432, &json!({ "UserIdGroupPairs": [{ "GroupId": app }] })));
    assert_eq!(sequence(w), before, "no task is in that group");
    let members =
        |w: &World, group: &str| Vec::from_iter(w.state.tasks_in_any(&[group.into()].into(), Some(w.instance("x"))));
    assert_eq!([members(w, &app), members(w, &open), members(w, &db)], [vec![task, in_both], vec![in_both], vec![]]);
    step(w, "stop t2");
    step(w, "report t2 STOPPED");
    assert_eq!(members(w, &app), [task]);
    assert!(w.reimported() == w.state, "the rules that were updated one by one are those that a snapshot gives");
}

fn put(world: &mut World, names: Names) -> Result<(), String> {
    match world.apply(Command::PutNames(Box::new(names))) {
        Outcome::Refused(refused) => Err(refused.to_string()),
        _ => Ok(()),
    }
}

/// What a names file describes and what is made here don't get into each other's way.
#[test]
fn described_names_stay_and_so_does_what_is_made() {
    let (mut world, vpc) = world();
    let w = &mut world;
    let (one, web) = (subnet(w, &vpc, "10.10.3.0/24", "eu-west-1a"), group(w, &vpc, "web"));
    authorize(w, &web, &tcp(80, &json!({ "IpRanges": [{ "CidrIp": "0.0.0.0/0" }] })));
    let rule = Ingress::read("tcp", (Some(22), None), "10.0.0.0/8", "").unwrap();
    let file = Names {
        strict: true,
        subnets: [("subnet-1".into(), Subnet { availability_zone: "eu-west-1a".into(), cidr: None })].into(),
        security_groups: ["sg-1".into()].into(),
        ingress: Arc::new([("sg-1".into(), vec![rule.clone()])].into()),
        ..Names::default()
    };
    put(w, file).unwrap();
    let known = w.state.names_with_rules();
    assert!(known.subnets.contains_key(one.as_str()) && known.subnets.contains_key("subnet-1"));
    assert!(known.security_groups.contains(web.as_str()) && known.ingress.len() >= 2);
    // As `drydock names` does who shows them, changes something and puts them back.
    put(w, known.clone()).unwrap();
    assert_eq!(w.state.names_with_rules(), known);
    let mut other = known;
    Arc::make_mut(&mut other.ingress).insert(web.as_str().into(), vec![rule]);
    assert_eq!(
        put(w, other).unwrap_err(),
        format!("InvalidParameterException: {web} was made by EC2's operations, and is changed by these alone.")
    );

    let change =
        json!({ "GroupId": "sg-1", "IpPermissions": [tcp(80, &json!({ "IpRanges": [{ "CidrIp": "0.0.0.0/0" }] }))] });
    let said = ask(w, "AuthorizeSecurityGroupIngress", &change).unwrap_err();
    assert!(said.starts_with("UnsupportedOperation: ") && said.ends_with("change them there."), "{said}");
    done(w, "DeleteSecurityGroup", json!({ "GroupId": web }));
    done(w, "DeleteSubnet", json!({ "SubnetId": one }));
    let left = w.state.names_with_rules();
    assert_eq!(
        (left.subnets.len(), left.ingress.contains_key("sg-1"), left.ingress.contains_key(web.as_str())),
        (1, true, false)
    );
}

/// The default VPC's own group lets everything in until somebody says what it does.
#[test]
fn the_default_group_gets_rules() {
    let (mut world, _) = world();
    let w = &mut world;
    let id = w.state.default_group();
    let found = |w: &mut World| {
        done(w, "DescribeSecurityGroups", json!({ "GroupIds": [id] }))["SecurityGroups"][0]["IpPermissions"].clone()
    };
    let all = found(w);
    assert_eq!(all[0]["IpRanges"][0]["CidrIp"], "0.0.0.0/0");
    assert!(!w.state.names_with_rules().ingress.contains_key("default"));
    done(w, "RevokeSecurityGroupIngress", json!({ "GroupName": "default", "IpPermissions": all }));
    assert_eq!((found(w), w.state.names_with_rules().ingress.get("default")), (json!([]), Some(&Vec::new())));
    let itself = json!({ "UserIdGroupPairs": [{ "GroupId": id }] });
    authorize(w, &id, &json!({ "IpProtocol": "-1", "UserIdGroupPairs": itself["UserIdGroupPairs"] }));
    let rule = w.state.names_with_rules().ingress.get("default").unwrap()[0].clone();
    assert_eq!(rule.source.to_string(), "default", "as agents know it");
    let stays = ask(w, "DeleteSecurityGroup", &json!({ "GroupId": id })).unwrap_err();
    assert_eq!(
        stays,
        format!("CannotDelete: the specified group: \"{id}\" name: \"default\" cannot be deleted by a user")
    );
}

#[test]
fn a_subnet_has_the_way_out_that_its_routes_give_it() {
    let (mut world, vpc) = world();
    let w = &mut world;
    step(w, "register vpc cpu=10 memory=1 awsvpc");
    let room = drydock_model::resources::Available { cpu: 4_096, memory_mib: 4_096, ..Default::default() };
    w.join("x", room, "eu-west-1b");
    let [private, public] = ["10.10.3.0/24", "10.10.4.0/24"].map(|range| subnet(w, &vpc, range, "eu-west-1b"));
    let tasks = [run(w, &private, &[]), run(w, &public, &[])];
    let reach = |w: &World| tasks.map(|task| told(w, task).ingress.unwrap().reachable.join(" "));
    let inside = "10.10.0.0/16";
    assert_eq!(reach(w), [inside, inside]);

    let route = |w: &mut World, subnet: &str, mut route: Value| {
        let table = made(w, "CreateRouteTable", json!({ "VpcId": vpc }), "/RouteTable/RouteTableId");
        done(w, "AssociateRouteTable", json!({ "RouteTableId": table, "SubnetId": subnet }));
        (route["RouteTableId"], route["DestinationCidrBlock"]) = (json!(table), json!("0.0.0.0/0"));
        done(w, "CreateRoute", route);
        table
    };
    let gateway = made(w, "CreateInternetGateway", json!({}), "/InternetGateway/InternetGatewayId");
    done(w, "AttachInternetGateway", json!({ "InternetGatewayId": gateway, "VpcId": vpc }));
    let address = made(w, "AllocateAddress", json!({}), "/AllocationId");
    let nat = json!({ "SubnetId": public, "AllocationId": address });
    let nat = made(w, "CreateNatGateway", nat, "/NatGateway/NatGatewayId");
    let table = route(w, &private, json!({ "NatGatewayId": nat }));
    assert_eq!(reach(w), [inside, inside], "the NAT gateway has no way out itself");
    let sequence = w.state.instance(w.instance("x")).unwrap().changed_at;
    route(w, &public, json!({ "GatewayId": gateway }));
    assert_eq!(reach(w), ["", inside], "an internet gateway is for tasks with a public address");
    assert!(w.state.instance(w.instance("x")).unwrap().changed_at > sequence, "its agent is told");
    done(w, "DeleteRoute", json!({ "RouteTableId": table, "DestinationCidrBlock": "0.0.0.0/0" }));
    assert_eq!(reach(w), [inside, inside]);
}

#[test]
fn a_rule_follows_the_entries_of_its_prefix_list() {
    let (mut world, vpc) = world();
    let world = &mut world;
    let web = group(world, &vpc, "web");
    let list = json!({ "PrefixListName": "office", "AddressFamily": "IPv4", "MaxEntries": 2, "Entries": [{ "Cidr": "10.1.0.0/16" }] });
    let list = made(world, "CreateManagedPrefixList", list, "/PrefixList/PrefixListId");
    authorize(
        world,
        &web,
        &tcp(80, &json!({ "PrefixListIds": [{ "PrefixListId": list }, { "PrefixListId": "pl-4fa04526" }] })),
    );
    let count = |world: &World| world.state.security_groups().get(&web).unwrap().ingress.len();
    assert_eq!(count(world), 1);
    done(world, "ModifyManagedPrefixList", json!({ "PrefixListId": list, "AddEntries": [{ "Cidr": "10.2.0.0/16" }] }));
    assert_eq!(count(world), 2);
    assert_eq!(world.reimported(), world.state);
    done(world, "DeleteManagedPrefixList", json!({ "PrefixListId": list }));
    assert_eq!(count(world), 0);
}

#[test]
fn a_transit_gateway_is_a_way_out_but_a_peering_connection_is_not() {
    for (field, id, count) in
        [("TransitGatewayId", "tgw-0123456789abcdef0", 1), ("VpcPeeringConnectionId", "pcx-01234567", 0)]
    {
        let (mut world, vpc) = world();
        let world = &mut world;
        let private = subnet(world, &vpc, "10.10.1.0/24", "eu-west-1a");
        let table = made(world, "DescribeRouteTables", by("vpc-id", &vpc), "/RouteTables/0/RouteTableId");
        done(world, "CreateRoute", json!({ "RouteTableId": table, "DestinationCidrBlock": "0.0.0.0/0", field: id }));
        assert_eq!(world.state.ways_out()[private.as_str()].by_nat.len(), count, "{field}");
    }
}

#[test]
fn the_most_specific_route_wins_once_the_upgrade_is_finished() {
    let world = &mut crate::world().at_schema(drydock_kit::SCHEMA_KEPT_DATA);
    let vpc = made(world, "CreateVpc", json!({ "CidrBlock": "10.10.0.0/16" }), "/Vpc/VpcId");
    let private = subnet(world, &vpc, "10.10.1.0/24", "eu-west-1a");
    let table = made(world, "DescribeRouteTables", by("vpc-id", &vpc), "/RouteTables/0/RouteTableId");
    for (range, field, id) in [
        ("0.0.0.0/0", "TransitGatewayId", "tgw-0123456789abcdef0"),
        ("128.0.0.0/2", "VpcPeeringConnectionId", "pcx-01234567"),
        ("10.20.0.0/16", "VpcPeeringConnectionId", "pcx-01234567"),
    ] {
        done(world, "CreateRoute", json!({ "RouteTableId": table, "DestinationCidrBlock": range, field: id }));
    }
    let ways = |world: &World| -> Vec<String> {
        world.state.ways_out()[private.as_str()].by_nat.iter().map(ToString::to_string).collect()
    };
    assert_eq!(ways(world), ["0.0.0.0/0"]);
    world.schema = drydock_kit::SCHEMA_FAIR_STORES;
    world.cluster("unrelated");
    assert_eq!(ways(world), ["0.0.0.0/1", "192.0.0.0/2"]);
    assert_eq!(world.reimported(), world.state);
}

#[test]
fn a_deleted_transit_gateway_attachment_is_described_as_deleted() {
    let (mut world, vpc) = world();
    let world = &mut world;
    let private = subnet(world, &vpc, "10.10.1.0/24", "eu-west-1a");
    let request = json!({ "TransitGatewayId": "tgw-01234567", "VpcId": vpc, "SubnetIds": [private] });
    let id = made(
        world,
        "CreateTransitGatewayVpcAttachment",
        request.clone(),
        "/TransitGatewayVpcAttachment/TransitGatewayAttachmentId",
    );
    done(world, "DeleteTransitGatewayVpcAttachment", json!({ "TransitGatewayAttachmentId": id }));
    assert_eq!(
        made(world, "DescribeTransitGatewayVpcAttachments", json!({}), "/TransitGatewayVpcAttachments/0/State"),
        "deleted"
    );
    done(world, "CreateTransitGatewayVpcAttachment", request);
}
