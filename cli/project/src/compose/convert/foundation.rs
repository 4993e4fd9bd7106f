//! The resources that all services share: the VPC, security groups, the cluster and the roles.

use std::collections::BTreeSet;

use drydock_client::failure::Failure;
use serde_json::{Value, json};

use super::Conversion;
use super::tasks::Task;
use super::template::Section::{Cluster, Network};
use super::template::{attribute, reference};

/// The logical ids of a zone's resources end with its letter.
pub(super) const ZONES: [&str; 2] = ["A", "B"];
/// Tasks can't pull images or resolve short names until these exist, but don't refer to them.
pub(super) const NETWORK_PREREQUISITES: [&str; 4] = ["InternetRoute", "RoutesA", "RoutesB", "SearchDomain"];
/// The first half of the VPC's addresses. Home networks, Docker and AWS's examples use other ranges.
const ADDRESS_PREFIX: &str = "10.84";
/// ECS's limit for a task. A service in more networks is refused.
const SECURITY_GROUPS_MAX: usize = 5;
const LOG_RETENTION_DAYS: u32 = 30;

pub(super) fn subnets() -> Value {
    ZONES.iter().map(|zone| reference(&format!("Subnet{zone}"))).collect()
}

/// The Compose networks of a task. There is at least one.
pub(super) fn networks_of<'a>(task: &Task<'a>) -> Result<Vec<&'a str>, Failure> {
    let mut networks = BTreeSet::new();
    for member in &task.members {
        networks.extend(member.service.networks.keys().map(String::as_str));
        let is_sidecar = member.name != task.main.name && member.service.network_owner().is_some();
        if member.service.networks.is_empty() && !is_sidecar {
            networks.insert("default");
        }
    }
    if networks.len() > SECURITY_GROUPS_MAX {
        return Err(Failure::Usage(format!(
            "the service {} is in {} networks, but a task can have only {SECURITY_GROUPS_MAX} security groups",
            task.main.name,
            networks.len()
        )));
    }
    Ok(networks.into_iter().collect())
}

impl Conversion<'_> {
    /// The domain of the services' names.
    pub(super) fn domain(&self) -> String {
        format!("{}.compose.internal", self.project.name)
    }

    /// The security group of a Compose network. Its members reach each other on all ports.
    pub(super) fn network_group(&mut self, network: &str) -> Value {
        let id = self.template.id(network, "Network");
        let properties = json!({ "GroupDescription": format!("The members of {id}"), "VpcId": reference("Vpc") });
        self.template.add(Network, &id, "EC2::SecurityGroup", properties);
        let rule = json!({ "GroupId": reference(&id), "SourceSecurityGroupId": reference(&id), "IpProtocol": "-1" });
        let rule_id = self.network_rule(network);
        self.template.add(Network, &rule_id, "EC2::SecurityGroupIngress", rule);
        reference(&id)
    }

    /// The logical id of the rule that connects a network's members.
    pub(super) fn network_rule(&mut self, network: &str) -> String {
        self.template.id(network, "NetworkRule")
    }

    pub(super) fn add_foundation(&mut self) {
        self.add_vpc();
        self.template.add(Cluster, "Cluster", "ECS::Cluster", json!({ "ClusterName": reference("AWS::StackName") }));
        self.template.add(Cluster, "Logs", "Logs::LogGroup", json!({ "RetentionInDays": LOG_RETENTION_DAYS }));

        let mut pulling = vec![
            allow(
                &[
                    "ecr:GetAuthorizationToken",
                    "ecr:BatchCheckLayerAvailability",
                    "ecr:BatchGetImage",
                    "ecr:GetDownloadUrlForLayer",
                ],
                &json!("*"),
            ),
            allow(&["logs:CreateLogStream", "logs:PutLogEvents"], &attribute("Logs", "Arn")),
        ];
        if !self.secrets.is_empty() {
            pulling.push(allow(
                &["secretsmanager:GetSecretValue"],
                &self.secrets.iter().map(|id| reference(id)).collect(),
            ));
        }
        self.template.add(Cluster, "ExecutionRole", "IAM::Role", role("start-tasks", &pulling));
        let channels = [
            "ssmmessages:CreateControlChannel",
            "ssmmessages:CreateDataChannel",
            "ssmmessages:OpenControlChannel",
            "ssmmessages:OpenDataChannel",
        ];
        self.template.add(Cluster, "TaskRole", "IAM::Role", role("ecs-exec", &[allow(&channels, &json!("*"))]));
    }

    /// The subnets are public, which saves a NAT gateway. The security groups keep the internet out.
    fn add_vpc(&mut self) {
        let domain = self.domain();
        let template = &mut self.template;
        let vpc = reference("Vpc");
        let range = format!("{ADDRESS_PREFIX}.0.0/16");
        template.add(
            Network,
            "Vpc",
            "EC2::VPC",
            json!({ "CidrBlock": range, "EnableDnsHostnames": true, "EnableDnsSupport": true }),
        );

        // Fargate refuses dnsSearchDomains, and Service Connect reaches only declared ports.
        template.add(
            Network,
            "Namespace",
            "ServiceDiscovery::PrivateDnsNamespace",
            json!({ "Name": domain, "Vpc": vpc }),
        );
        let options = json!({ "DomainName": domain, "DomainNameServers": ["AmazonProvidedDNS"] });
        template.add(Network, "DhcpOptions", "EC2::DHCPOptions", options);
        let association = json!({ "VpcId": vpc, "DhcpOptionsId": reference("DhcpOptions") });
        template.add(Network, "SearchDomain", "EC2::VPCDHCPOptionsAssociation", association);

        template.add(Network, "Gateway", "EC2::InternetGateway", Value::Null);
        let attachment = json!({ "VpcId": vpc, "InternetGatewayId": reference("Gateway") });
        template.add(Network, "GatewayAttachment", "EC2::VPCGatewayAttachment", attachment);
        template.add(Network, "Routes", "EC2::RouteTable", json!({ "VpcId": vpc }));
        let route = json!({
            "RouteTableId": reference("Routes"),
            "DestinationCidrBlock": "0.0.0.0/0",
            "GatewayId": reference("Gateway"),
        });
        template.add(Network, "InternetRoute", "EC2::Route", route)["DependsOn"] = json!(["GatewayAttachment"]);
        for (index, zone) in ZONES.iter().enumerate() {
            let id = format!("Subnet{zone}");
            let subnet = json!({
                "VpcId": vpc,
                "CidrBlock": format!("{ADDRESS_PREFIX}.{}.0/20", index * 16),
                "AvailabilityZone": { "Fn::Select": [index, { "Fn::GetAZs": "" }] },
            });
            template.add(Network, &id, "EC2::Subnet", subnet);
            let association = json!({ "SubnetId": reference(&id), "RouteTableId": reference("Routes") });
            template.add(Network, &format!("Routes{zone}"), "EC2::SubnetRouteTableAssociation", association);
        }
    }
}

fn allow(actions: &[&str], resource: &Value) -> Value {
    json!({ "Effect": "Allow", "Action": actions, "Resource": resource })
}

fn role(policy_name: &str, statements: &[Value]) -> Value {
    let trust =
        json!({ "Effect": "Allow", "Action": "sts:AssumeRole", "Principal": { "Service": "ecs-tasks.amazonaws.com" } });
    json!({
        "AssumeRolePolicyDocument": { "Version": "2012-10-17", "Statement": [trust] },
        "Policies": [{ "PolicyName": policy_name, "PolicyDocument": { "Version": "2012-10-17", "Statement": statements } }],
    })
}
