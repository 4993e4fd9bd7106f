//! The questions that the command line, the leader and the evidence of running tasks ask the model.

use drydock_check::{Account, Workload, network};
use drydock_kit::Query;
use drydock_proto::control::{CheckPathRequest, HopOutcome, NetworkPath};
use drydock_state::Command;
use drydock_world::ec2::{done, made, subnet};
use drydock_world::{World, elb, scope};
use serde_json::json;

use super::calls::{BACKEND, DATABASE};
use super::endpoints::{FILES, isolated};
use super::{OTHER_VPC, edited, network_findings};
use crate::support::Deployed;

fn paths(deployed: &Deployed, source: &str, target: &str, port: u32) -> Result<Vec<NetworkPath>, String> {
    let request = CheckPathRequest { source: source.into(), target: target.into(), port, protocol: String::new() };
    network::path(&deployed.account(), &request).map(|response| response.paths).map_err(|error| error.message)
}

#[test]
fn a_path_lists_each_hop() {
    let path = paths(&edited(""), "web", "secretsmanager", 0).unwrap().remove(0);
    let steps: Vec<&str> = path.hops.iter().map(|hop| hop.step.as_str()).collect();
    let acl = "network ACL, network ACL for replies";
    assert_eq!(
        steps.join(", "),
        format!("name resolution, route, egress rules, {acl}, {acl}, NAT gateway, route, {acl}, public address")
    );
    assert!(path.hops.iter().all(|hop| hop.outcome() == HopOutcome::Open));
}

#[test]
fn a_path_ends_with_the_hop_that_blocks() {
    let deployed = edited(&format!("{BACKEND}{DATABASE}{FILES}{}", isolated()));
    for (source, target, port, expected) in [
        ("web", "api", 8_080, "open"),
        ("shop/web", "api.shop.internal", 0, "open"),
        ("api", "Service", 8_080, "ingress rules"),
        ("web", "Data", 0, "open"),
        ("api", "Data", 5_432, "ingress rules"),
        ("web", "Files", 0, "open"),
        ("web", "ecr", 443, "open"),
        ("web", "logs.us-east-1.amazonaws.com", 443, "open"),
        ("web", "sqs", 443, "route"),
        ("web", "internet", 443, "route"),
        ("web", "example.com", 443, "route"),
        ("web", "Balancer", 14_580, "route"),
        ("web", "10.145.3.77", 80, "not checked"),
        ("PublicA", "8.8.8.8", 443, "public address"),
        ("10.145.1.9", "web", 8_080, "ingress rules"),
        ("Balancer", "web", 0, "open"),
        ("internet", "Balancer", 14_580, "open"),
        ("203.0.113.7", "Balancer", 80, "ingress rules"),
        ("internet", "Data", 5_432, "public address"),
    ] {
        let hops = paths(&deployed, source, target, port).unwrap().remove(0).hops;
        let last = hops.last().unwrap();
        let outcome = match last.outcome() {
            HopOutcome::Blocked => last.step.as_str(),
            _ if hops.iter().all(|hop| hop.outcome() == HopOutcome::Open) => "open",
            _ => "not checked",
        };
        assert_eq!(outcome, expected, "{source} to {target}: {hops:#?}");
    }
}

#[test]
fn a_bad_path_is_refused() {
    let deployed = edited(&format!("{BACKEND} Definition.Family = shared"));
    for (source, target, port, expected) in [
        ("wbe", "api", 80, "There is no source called wbe."),
        ("web", "é/..", 80, "There is no target called"),
        ("shared", "api", 80, "Several resources are called shared."),
        ("", "api", 80, "The source and the target must"),
        ("web", "api", 70_000, "The port must"),
        ("web", "Private", 0, "Give a port"),
        ("192.168.0.1", "api", 80, "The address 192.168.0.1 is neither"),
        ("internet", "s3", 443, "From outside a VPC"),
    ] {
        let message = paths(&deployed, source, target, port).unwrap_err();
        assert!(message.starts_with(expected), "{message}");
    }
}

#[test]
fn only_a_certain_failure_stops_a_task() {
    let without_secrets = "-ToNat; -App.Secrets";
    for (edits, expected) in [
        ("", None),
        ("-ToNat", Some("AWS Secrets Manager")),
        (without_secrets, Some("cannot pull registry auth from Amazon ECR")),
        (&format!("{without_secrets}; App.Image = nginx; -App.LogConfiguration"), Some("CannotPullContainerError")),
        (&format!("{FILES} -Mount"), Some("failed to invoke EFS utils commands")),
        ("Tasks.Subnets = [!Ref Private, !Ref PublicB]", None),
        ("Tasks.Subnets = [subnet-0123456789abcdef0]", None),
    ] {
        let deployed = edited(edits);
        let account = deployed.account();
        let reason = network::start_failure(&account, &account.workloads().unwrap()[0]);
        assert_eq!(reason.is_some(), expected.is_some(), "{edits}");
        assert!(reason.unwrap_or_default().contains(expected.unwrap_or_default()), "{edits}");
    }
}

#[test]
fn the_leader_learns_what_is_closed() {
    let exec = "Service.EnableExecuteCommand = true; Definition.TaskRoleArn = !GetAtt ExecutionRole.Arn";
    for (edits, is_closed) in [("-RoutesOfB", false), ("-ToNat; Listener.Port = 80; -Vpc.EnableDnsHostnames", true)] {
        let deployed = edited(&format!("{exec}; {edits}"));
        let account = deployed.account();
        assert_eq!(network::closed_listeners(&account).contains(&deployed.id("Listener")), is_closed);
        assert_eq!(network::is_exec_blocked(&account, &account.workloads().unwrap()[0]), is_closed);
        assert_eq!(network::resolves_private_zones(&account, &deployed.id("Vpc")), !is_closed);
    }
}

#[test]
fn a_failed_lookup_joins_the_finding_of_its_zone() {
    let deployed = edited(&format!("{BACKEND}{OTHER_VPC}; Names.Vpc = !Ref Other"));
    let account = deployed.account();
    let workload = &account.workloads().unwrap()[0];
    let mut report = drydock_check::examine(&account);
    let count = report.findings().count();
    report.add(network::unresolved(&account, workload, "API.shop.internal.").unwrap());
    assert_eq!(report.findings().count(), count);
    assert!(network::unresolved(&account, workload, "example.com").is_none());
}

#[test]
fn one_fix_names_all_clients_of_a_group() {
    let edits = "-EndpointGroup.SecurityGroupIngress; TaskGroup.GroupName = TaskGroup; ApiGroup.GroupName = ApiGroup";
    let findings = network_findings(&edited(&format!("{BACKEND}{}{edits}", isolated())));
    let [finding] = &findings[..] else { panic!("{findings:#?}") };
    assert_eq!(finding.fix, "Allow inbound TCP port 443 from security group ApiGroup and security group TaskGroup.");
    assert_eq!(finding.affected.len(), 2);
}

#[test]
fn a_rule_for_the_subnets_of_a_load_balancer_works_only_on_aws() {
    let deployed = edited("TaskGroup.In = [{tcp(8080), CidrIp: 10.145.1.0/24}, {tcp(8080), CidrIp: 10.145.2.0/24}]");
    let live = Account::new(deployed.account().query);
    let findings = drydock_check::examine(&live).into_findings();
    let hint = findings.iter().find(|finding| finding.name == "local-balancer-address").unwrap();
    assert!(hint.fix.starts_with("Admit 10.145.0.1/32"), "{hint:?}");
}

#[test]
fn dropped_packets_give_a_finding_until_the_rule_exists() {
    let world = &mut elb::with_instance(World::with(drydock_services::ALL.0));
    world.apply(Command::NewEpoch);
    let vpc = made(world, "CreateVpc", json!({ "CidrBlock": "10.10.0.0/16" }), "/Vpc/VpcId");
    let subnet = subnet(world, &vpc, "10.10.1.0/24", "eu-west-1a");
    let containers = json!([{ "name": "app", "image": "web", "memory": 64 }]);
    let definition = json!({ "family": "app", "networkMode": "awsvpc", "containerDefinitions": containers });
    drydock_world::done(world, "ecs:RegisterTaskDefinition", definition);
    let [(web, web_group), (api, api_group)] = ["web", "api"].map(|name| {
        let group = made(
            world,
            "CreateSecurityGroup",
            json!({ "VpcId": vpc, "GroupName": name, "Description": name }),
            "/GroupId",
        );
        let network = json!({ "awsvpcConfiguration": { "subnets": [subnet], "securityGroups": [group] } });
        elb::create(world, name, json!({ "taskDefinition": "app", "networkConfiguration": network })).unwrap();
        (elb::start(world, name), group)
    });
    let scope = scope();
    let explain = |world: &World, is_public: bool| {
        let account = Account::new(Query::new(&world.state, &scope));
        let sender = world.state.task(web).unwrap();
        let receiver = world.state.task(api).map(|task| &**task).filter(|_| !is_public);
        let address = receiver.map_or([203, 0, 113, 7].into(), |task| task.private_ipv4.unwrap());
        assert_eq!(network::start_failure(&account, &Workload::of_task(&account, sender).unwrap()), None);
        network::dropped(&account, sender, address, receiver, false, 80)
            .map(|draft| (draft.0.name, draft.0.resource.unwrap().id))
    };
    assert_eq!(explain(world, false), Some(("missing-ingress-rule".to_owned(), api_group.clone())));
    assert_eq!(explain(world, true), Some(("no-route".to_owned(), subnet)));
    let permission = json!({ "IpProtocol": "-1", "UserIdGroupPairs": [{ "GroupId": web_group }] });
    done(world, "AuthorizeSecurityGroupIngress", json!({ "GroupId": api_group, "IpPermissions": [permission] }));
    assert_eq!(explain(world, false), None);
}

#[test]
fn the_retired_platform_reads_secrets_outside_the_vpc() {
    let deployed = edited(&(isolated() + "-Api; -ToSecrets"));
    let account = deployed.account();
    let mut workload = account.workloads().unwrap()[0].clone();
    assert!(network::start_failure(&account, &workload).is_some());
    workload.platform_version = Some("1.3.0".into());
    assert_eq!(network::start_failure(&account, &workload), None);
}

#[test]
fn the_default_vpc_stands_for_that_of_aws() {
    let mut deployed = edited("-Service.LoadBalancers; -Service.HealthCheckGracePeriodSeconds");
    let filter = json!({ "Filters": [{ "Name": "default-for-az", "Values": ["true"] }] });
    let subnet = deployed.call("ec2:DescribeSubnets", filter)["Subnets"][0]["SubnetId"].take();
    // The default group of a real account may have any ingress rules, so its ports aren't called closed.
    for (assignment, expected) in [("ENABLED", ""), ("DISABLED", "no-public-address")] {
        let network = json!({ "awsvpcConfiguration": { "subnets": [subnet], "assignPublicIp": assignment } });
        deployed
            .call("ecs:UpdateService", json!({ "cluster": "shop", "service": "web", "networkConfiguration": network }));
        assert_eq!(network_findings(&deployed).into_iter().map(|finding| finding.name).collect::<String>(), expected);
    }
}
