//! Published ports on AWS. They are listeners of a Network Load Balancer, which passes on any TCP traffic, as Docker does.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde_json::{Value, json};

use super::Conversion;
use super::foundation::subnets;
use super::tasks::{Member, Task, ecs_name};
use super::template::Section::Ports;
use super::template::reference;
use crate::compose::model::Port;

/// ECS's limit for a service. Further ports aren't published.
const TARGET_GROUPS_MAX: usize = 5;
/// The limit for a load balancer. Further ports aren't published.
const LISTENERS_MAX: usize = 50;
const DRAINING_TIME_S: &str = "30";
/// The usual ports of databases, caches, brokers and debuggers. Compose files publish these for the tools on a developer's machine.
const PRIVATE_PORTS: [u16; 25] = [
    1433, 1521, 2181, 2345, 2375, 2379, 3306, 4222, 5005, 5432, 5672, 5984, 6379, 6432, 7687, 9042, 9092, 9200, 9229,
    9230, 9300, 11211, 26257, 27017, 33060,
];
/// The names of such servers' images, for those that use other ports.
const PRIVATE_IMAGES: [&str; 22] = [
    "cassandra",
    "clickhouse-server",
    "cockroach",
    "couchdb",
    "cp-kafka",
    "dynamodb-local",
    "elasticsearch",
    "influxdb",
    "kafka",
    "mariadb",
    "memcached",
    "mongo",
    "mongodb",
    "mysql",
    "neo4j",
    "opensearch",
    "postgis",
    "postgres",
    "postgresql",
    "rabbitmq",
    "redis",
    "valkey",
];

impl Conversion<'_> {
    /// Returns the service's `LoadBalancers`, and adds their listeners to the resources that it waits for.
    pub(super) fn publish(
        &mut self,
        task: &Task<'_>,
        network: &str,
        prerequisites: &mut BTreeSet<String>,
    ) -> Vec<Value> {
        let mut balancers = Vec::new();
        let mut checked_port = None;
        for member in &task.members {
            for port in &member.service.ports {
                let public_port = port.host_port().unwrap_or(port.target);
                let is_full = balancers.len() == TARGET_GROUPS_MAX || self.listener_ports.len() == LISTENERS_MAX;
                let obstacle = reason_to_hide(member, port)
                    .or(is_full.then_some("the service or the load balancer has too many ports"))
                    .or(self.listener_ports.contains(&public_port).then_some("the load balancer already uses it"));
                if let Some(reason) = obstacle {
                    let subject = format!("{}:{public_port}", member.name);
                    self.notes.add(&subject, &format!("The port isn't published on AWS, because {reason}."));
                    continue;
                }
                self.listener_ports.insert(public_port);
                // ECS replaces a task if any of its target groups fails, but further ports are often unused.
                let group = self.target_group(member.name, port.target, *checked_port.get_or_insert(port.target));
                prerequisites.insert(self.listener(member.name, public_port, &group));
                prerequisites.insert(self.admit_load_balancer(network, port.target));
                let balancer = json!({ "ContainerName": ecs_name(member.name), "ContainerPort": port.target, "TargetGroupArn": group });
                if !balancers.contains(&balancer) {
                    balancers.push(balancer);
                }
            }
        }
        balancers
    }

    fn add_load_balancer(&mut self) {
        let parameter = json!({
            "Type": "String",
            "Description": "The addresses that may use the published ports, such as 203.0.113.7/32, or 0.0.0.0/0 for everybody.",
        });
        self.template.parameters.insert("ClientCidr".to_owned(), parameter);
        let balancer = json!({
            "Type": "network",
            "Scheme": "internet-facing",
            "Subnets": subnets(),
            "SecurityGroups": [reference("LoadBalancerGroup")],
            "LoadBalancerAttributes": [{ "Key": "load_balancing.cross_zone.enabled", "Value": "true" }],
        });
        let resource = self.template.add(Ports, "LoadBalancer", "ElasticLoadBalancingV2::LoadBalancer", balancer);
        resource["DependsOn"] = json!(["GatewayAttachment"]);
        let group = json!({ "GroupDescription": "The load balancer", "VpcId": reference("Vpc") });
        self.template.add(Ports, "LoadBalancerGroup", "EC2::SecurityGroup", group);
    }

    fn target_group(&mut self, service: &str, port: u16, checked_port: u16) -> Value {
        self.add_load_balancer();
        let id = self.template.id(&format!("{service} {port}"), "Targets");
        let group = json!({
            "VpcId": reference("Vpc"),
            "TargetType": "ip",
            "Protocol": "TCP",
            "Port": port,
            "HealthCheckPort": (checked_port != port).then(|| checked_port.to_string()),
            "HealthCheckIntervalSeconds": 10,
            "HealthCheckTimeoutSeconds": 5,
            "HealthyThresholdCount": 2,
            "TargetGroupAttributes": [{ "Key": "deregistration_delay.timeout_seconds", "Value": DRAINING_TIME_S }],
        });
        self.template.add(Ports, &id, "ElasticLoadBalancingV2::TargetGroup", group);
        reference(&id)
    }

    /// Its id names only the port, so that an update can give the port to another service.
    fn listener(&mut self, service: &str, port: u16, target_group: &Value) -> String {
        let id = format!("Port{port}Listener");
        let listener = json!({
            "LoadBalancerArn": reference("LoadBalancer"),
            "Protocol": "TCP",
            "Port": port,
            "DefaultActions": [{ "Type": "forward", "TargetGroupArn": target_group }],
        });
        self.template.add(Ports, &id, "ElasticLoadBalancingV2::Listener", listener);
        let mut rule = tcp_rule(&reference("LoadBalancerGroup"), port);
        rule["CidrIp"] = reference("ClientCidr");
        self.template.add(Ports, &format!("Port{port}Clients"), "EC2::SecurityGroupIngress", rule);
        let output = self.template.id(&format!("{service} {port}"), "Address");
        self.template
            .outputs
            .insert(output, json!({ "Value": { "Fn::Sub": format!("${{LoadBalancer.DNSName}}:{port}") } }));
        id
    }

    fn admit_load_balancer(&mut self, network: &str, port: u16) -> String {
        let id = self.template.id(&format!("{network} {port}"), "Ingress");
        let mut rule = tcp_rule(&self.network_group(network), port);
        rule["SourceSecurityGroupId"] = reference("LoadBalancerGroup");
        self.template.add(Ports, &id, "EC2::SecurityGroupIngress", rule);
        id
    }
}

/// An ingress rule that still needs its source.
pub(super) fn tcp_rule(group: &Value, port: u16) -> Value {
    json!({ "GroupId": group, "IpProtocol": "tcp", "FromPort": port, "ToPort": port })
}

fn reason_to_hide(member: &Member<'_>, port: &Port) -> Option<&'static str> {
    let address = port.host_ip.as_ref().and_then(|address| address.trim_matches(['[', ']']).parse::<IpAddr>().ok());
    let image = member.service.image.as_ref().and_then(|image| image.rsplit('/').next()?.split([':', '@']).next());
    if address.is_some_and(|address| !address.is_unspecified()) {
        Some("it is bound to one address of the host")
    } else if PRIVATE_PORTS.contains(&port.target) || image.is_some_and(|image| PRIVATE_IMAGES.contains(&image)) {
        Some("it seems to belong to a data store or a debugger")
    } else if port.protocol() != "tcp" {
        Some("it isn't a TCP port")
    } else {
        member.is_job.then_some("its service exits")
    }
}
