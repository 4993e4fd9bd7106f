//! Compares the check's model with the filters that agents get for their tasks, on random networks. Both read the same routes and
//! security groups with separate code. The networks have one VPC and no network ACLs, because only the check follows those.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::ops::Range;

use drydock_check::{Account, network};
use drydock_kit::Query;
use drydock_model::cidr::Cidr;
use drydock_model::ids::Ids;
use drydock_proto::agent::{Ingress, IngressRule};
use drydock_proto::control::{CheckPathRequest, HopOutcome};
use drydock_state::query::agent;
use drydock_state::{Command, Settings};
use drydock_world::ec2::{ask, by, done, made, subnet};
use drydock_world::{World, elb};
use serde_json::{Value, json};

/// Nested ranges, so that the longest prefix matters, and an address from each of their parts.
const OUTSIDE: [&str; 6] =
    ["0.0.0.0/0", "0.0.0.0/0", "128.0.0.0/1", "203.0.113.0/24", "203.0.113.7/32", "198.51.100.0/24"];
const HOSTS: [[u8; 4]; 5] = [[11, 0, 0, 1], [192, 0, 2, 1], [198, 51, 100, 0], [203, 0, 113, 7], [203, 0, 113, 255]];
const INSIDE: [&str; 5] = ["0.0.0.0/0", "10.10.0.0/16", "10.10.0.0/23", "10.10.2.0/24", "10.10.1.128/26"];
const PORTS: [u32; 4] = [79, 80, 443, 444];

/// A task, or a host on the internet.
struct End {
    address: Ipv4Addr,
    groups: Vec<String>,
    filter: Option<Ingress>,
}

struct Network {
    world: World,
    random: Ids,
    vpc: String,
    subnets: Vec<String>,
    groups: Vec<String>,
    prefix_list: String,
}

impl Network {
    fn new(seed: u128) -> Self {
        let mut world = elb::with_instance(World::with(drydock_services::ALL.0));
        world.apply(Command::NewEpoch);
        world.apply(Command::PutSettings(Settings { enforce_egress_rules: true, ..*world.state.settings() }));
        let definition = json!({
            "family": "small", "networkMode": "awsvpc", "requiresCompatibilities": ["FARGATE"], "cpu": "256", "memory": "512",
            "containerDefinitions": [{ "name": "app", "image": "app" }],
        });
        drydock_world::done(&mut world, "ecs:RegisterTaskDefinition", definition);
        let vpc = made(&mut world, "CreateVpc", json!({ "CidrBlock": "10.10.0.0/16" }), "/Vpc/VpcId");
        let subnets = (0..4).map(|at| subnet(&mut world, &vpc, &format!("10.10.{at}.0/24"), "eu-west-1a")).collect();
        let mut groups =
            vec![made(&mut world, "DescribeSecurityGroups", by("vpc-id", &vpc), "/SecurityGroups/0/GroupId")];
        for name in ["a", "b"] {
            let request = json!({ "VpcId": vpc, "GroupName": name, "Description": name });
            groups.push(made(&mut world, "CreateSecurityGroup", request, "/GroupId"));
        }
        let request = json!({ "PrefixListName": "partners", "AddressFamily": "IPv4", "MaxEntries": 2 });
        let prefix_list = made(&mut world, "CreateManagedPrefixList", request, "/PrefixList/PrefixListId");
        let mut network = Self { world, random: Ids::new(seed), vpc, subnets, groups, prefix_list };
        network.add_routes();
        network.add_rules();
        // The entries come last, so that routes and rules must follow a change of their list.
        let entries = json!([{ "Cidr": network.pick(&OUTSIDE) }, { "Cidr": "192.0.2.0/24" }]);
        done(
            &mut network.world,
            "ModifyManagedPrefixList",
            json!({ "PrefixListId": network.prefix_list, "AddEntries": entries }),
        );
        network
    }

    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.random.bits() % bound as u128).unwrap()
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    /// Adds a route or a rule, which may exist already.
    fn add(&mut self, operation: &str, request: &Value) {
        if let Err(refusal) = ask(&mut self.world, operation, request) {
            assert!(
                matches!(refusal.split(':').next(), Some("RouteAlreadyExists" | "InvalidPermission.Duplicate")),
                "{refusal}"
            );
        }
    }

    fn add_nat(&mut self) -> String {
        let mut request = json!({ "SubnetId": self.pick(&self.subnets.clone()) });
        match self.below(4) {
            0 => request["ConnectivityType"] = "private".into(),
            _ => request["AllocationId"] = made(&mut self.world, "AllocateAddress", json!({}), "/AllocationId").into(),
        }
        made(&mut self.world, "CreateNatGateway", request, "/NatGateway/NatGatewayId")
    }

    fn add_routes(&mut self) {
        let gateway = made(&mut self.world, "CreateInternetGateway", json!({}), "/InternetGateway/InternetGatewayId");
        done(&mut self.world, "AttachInternetGateway", json!({ "InternetGatewayId": gateway, "VpcId": self.vpc }));
        let nats = [self.add_nat(), self.add_nat(), self.add_nat()];
        let mut tables =
            vec![made(&mut self.world, "DescribeRouteTables", by("vpc-id", &self.vpc), "/RouteTables/0/RouteTableId")];
        for subnet in &self.subnets[1..] {
            let table =
                made(&mut self.world, "CreateRouteTable", json!({ "VpcId": self.vpc }), "/RouteTable/RouteTableId");
            done(&mut self.world, "AssociateRouteTable", json!({ "RouteTableId": table, "SubnetId": subnet }));
            tables.push(table);
        }
        for _ in 0..14 {
            let mut route = match self.below(12) {
                0 => json!({ "TransitGatewayId": "tgw-0123456789abcdef0" }),
                1 => json!({ "VpcPeeringConnectionId": "pcx-01234567" }),
                2..7 => json!({ "NatGatewayId": self.pick(&nats) }),
                _ => json!({ "GatewayId": gateway }),
            };
            route["RouteTableId"] = self.pick(&tables).into();
            match self.below(6) {
                0 => route["DestinationPrefixListId"] = self.prefix_list.clone().into(),
                _ => route["DestinationCidrBlock"] = self.pick(&OUTSIDE).into(),
            }
            self.add("CreateRoute", &route);
        }
        if self.below(2) == 0 {
            done(&mut self.world, "DeleteNatGateway", json!({ "NatGatewayId": nats[0] }));
        }
    }

    fn add_rules(&mut self) {
        let groups = self.groups.clone();
        for group in &groups {
            if self.below(2) == 0 {
                let everything = json!({ "IpProtocol": "-1", "IpRanges": [{ "CidrIp": "0.0.0.0/0" }] });
                done(
                    &mut self.world,
                    "RevokeSecurityGroupEgress",
                    json!({ "GroupId": group, "IpPermissions": [everything] }),
                );
            }
        }
        for _ in 0..20 {
            let mut rule = match self.below(6) {
                0 => json!({ "PrefixListIds": [{ "PrefixListId": self.prefix_list }] }),
                1 => json!({ "IpRanges": [{ "CidrIp": self.pick(&OUTSIDE) }], "Ipv6Ranges": [{ "CidrIpv6": "::/0" }] }),
                2 | 3 => json!({ "IpRanges": [{ "CidrIp": self.pick(&INSIDE) }] }),
                _ => json!({ "UserIdGroupPairs": [{ "GroupId": self.pick(&groups) }] }),
            };
            let protocol = self.pick(&["tcp", "udp", "6", "17", "-1", "icmp", "50"]);
            let ports = if protocol == "icmp" { [-1, -1] } else { self.pick(&[[80, 80], [80, 443], [0, 65_535]]) };
            rule["IpProtocol"] = protocol.into();
            rule["FromPort"] = ports[0].into();
            rule["ToPort"] = ports[1].into();
            let operation = self.pick(&["AuthorizeSecurityGroupIngress", "AuthorizeSecurityGroupEgress"]);
            let request = json!({ "GroupId": self.pick(&groups), "IpPermissions": [rule] });
            self.add(operation, &request);
        }
    }

    fn run_task(&mut self) -> End {
        let mut groups = self.groups.clone();
        groups.retain(|_| self.below(3) == 0);
        let network = json!({
            "subnets": [self.pick(&self.subnets.clone())], "securityGroups": groups, "assignPublicIp": self.pick(&["ENABLED", "DISABLED"]),
        });
        let request = json!({ "taskDefinition": "small", "launchType": "FARGATE", "networkConfiguration": { "awsvpcConfiguration": network } });
        let outcome = self.world.run(serde_json::from_value(request).unwrap(), &[self.world.instance("i").id]);
        assert_eq!(outcome.refused(), None);
        let state = &self.world.state;
        let task = state.task(*self.world.tasks.last().unwrap()).unwrap();
        let filter = agent::assigned_task(state, task).unwrap().ingress;
        End { address: task.private_ipv4.unwrap(), groups: state.group_names_of(task), filter }
    }
}

/// Whether the agents let a connection through, by the meaning that agent.proto gives to their filters.
fn passes(sender: &End, receiver: &End, request: &CheckPathRequest) -> bool {
    let holds = |range: &str, end: &End| range.parse::<Cidr>().is_ok_and(|range| range.contains(end.address));
    let allow = |rules: &[IngressRule], peer: &End| {
        rules.iter().any(|rule| {
            let has_port =
                rule.ip_protocol == request.protocol && (rule.from_port..=rule.to_port).contains(&request.port);
            (has_port || rule.ip_protocol == "-1")
                && (holds(&rule.cidr_ipv4, peer) || peer.groups.contains(&rule.referenced_group_id))
        })
    };
    let leaves = sender.filter.as_ref().is_none_or(|filter| {
        let has_route = filter.reachable.is_empty() || filter.reachable.iter().any(|range| holds(range, receiver));
        has_route && filter.egress.as_ref().is_none_or(|egress| allow(&egress.rules, receiver))
    });
    leaves && receiver.filter.as_ref().is_none_or(|filter| allow(&filter.rules, sender))
}

fn compare(seeds: Range<u128>) {
    let mut counts = BTreeMap::<(&str, HopOutcome), usize>::new();
    let mut disagreements = Vec::new();
    for seed in seeds {
        let mut network = Network::new(seed);
        let tasks: Vec<End> = (0..4).map(|_| network.run_task()).collect();
        let hosts = HOSTS.map(|address| End { address: address.into(), groups: Vec::new(), filter: None });
        let state = network.world.state.clone();
        let scope = drydock_world::scope();
        let account = Account::new(Query::new(&state, &scope));
        for sender in &tasks {
            for receiver in tasks.iter().chain(&hosts).filter(|receiver| receiver.address != sender.address) {
                let request = CheckPathRequest {
                    source: sender.address.to_string(),
                    target: receiver.address.to_string(),
                    port: network.pick(&PORTS),
                    protocol: network.pick(&["tcp", "udp"]).to_owned(),
                };
                let [path] = &network::path(&account, &request).unwrap().paths[..] else { panic!("{request:?}") };
                let hop = path.hops.last().unwrap();
                let kind = if receiver.groups.is_empty() { "host" } else { "task" };
                *counts.entry((kind, hop.outcome())).or_default() += 1;
                if hop.outcome() != HopOutcome::NotChecked
                    && passes(sender, receiver, &request) != (hop.outcome() == HopOutcome::Open)
                {
                    disagreements.push(format!("seed {seed}: {request:?}: the check says: {}", hop.detail));
                }
            }
        }
    }
    assert!(disagreements.is_empty(), "{} of {counts:?}:\n{}", disagreements.len(), disagreements.join("\n"));
    // Agreement would mean little if nearly all connections were blocked or not checked.
    let total: usize = counts.values().sum();
    for kind in ["host", "task"] {
        for outcome in [HopOutcome::Open, HopOutcome::Blocked] {
            assert!(counts[&(kind, outcome)] * 20 > total, "{counts:?}");
        }
    }
}

#[test]
fn tasks_and_the_check_agree_about_connections() {
    compare(0..20);
}

#[test]
#[ignore = "full"]
fn tasks_and_the_check_agree_on_many_networks() {
    compare(20..500);
}
