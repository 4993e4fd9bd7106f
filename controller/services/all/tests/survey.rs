//! What keeps a service from working although its tasks run, and where a name is.

use drydock_model::arn::Scope;
use drydock_proto::control::{LocateRequest, SurveyRequest};
use drydock_state::query::{Node, Survey};
use drydock_state::{Command, Outcome};
use drydock_world::ec2::{done, made, subnet};
use drydock_world::elb::{balancer, create, with_instance};
use drydock_world::{World, ask, elb, scope};
use serde_json::{Value, json};

/// A VPC, 10.10.0.0/16, with the subnets 10.10.1.0/24 and 10.10.2.0/24.
struct Stack {
    world: World,
    vpc: String,
    subnets: [String; 2],
}

impl Stack {
    fn new() -> Self {
        let mut world = with_instance(crate::world());
        world.apply(Command::NewEpoch);
        let vpc = made(&mut world, "CreateVpc", json!({ "CidrBlock": "10.10.0.0/16" }), "/Vpc/VpcId");
        let places = [("10.10.1.0/24", "eu-west-1a"), ("10.10.2.0/24", "eu-west-1b")];
        let subnets = places.map(|(range, zone)| subnet(&mut world, &vpc, range, zone));
        Self { world, vpc, subnets }
    }

    fn group(&mut self, name: &str) -> String {
        let request = json!({ "VpcId": self.vpc, "GroupName": name, "Description": "of tests" });
        made(&mut self.world, "CreateSecurityGroup", request, "/GroupId")
    }

    /// `source` is a group or a range.
    fn allow(&mut self, group: &str, port: u16, source: &str) {
        let mut permission = json!({ "IpProtocol": "tcp", "FromPort": port, "ToPort": port });
        match source.contains('/') {
            true => permission["IpRanges"] = json!([{ "CidrIp": source }]),
            false => permission["UserIdGroupPairs"] = json!([{ "GroupId": source }]),
        }
        let request = json!({ "GroupId": group, "IpPermissions": [permission] });
        done(&mut self.world, "AuthorizeSecurityGroupIngress", request);
    }

    /// A service in a group, whose container has port 80 and these variables.
    fn service(&mut self, name: &str, group: &str, variables: &[(&str, &str)], mut more: Value) {
        let environment: Value =
            variables.iter().map(|(name, value)| json!({ "name": name, "value": value })).collect();
        let definition = json!({ "family": name, "networkMode": "awsvpc", "containerDefinitions": [{ "name": "app",
            "image": "web", "memory": 64, "portMappings": [{ "name": "http", "containerPort": 80 }], "environment": environment }] });
        let registered =
            self.world.apply(Command::RegisterTaskDefinition(Box::new(serde_json::from_value(definition).unwrap())));
        assert!(matches!(registered, Outcome::Definition(..)), "{registered:?}");
        more["taskDefinition"] = json!(name);
        more["networkConfiguration"] =
            json!({ "awsvpcConfiguration": { "subnets": [self.subnets[0]], "securityGroups": [group] } });
        create(&mut self.world, name, more).unwrap();
    }

    fn record(&mut self, operation: &str, request: &Value) -> Value {
        ask(&mut self.world, operation, request).unwrap()
    }

    /// What registers a service as `api.shop.internal`.
    fn registry(&mut self) -> Value {
        let namespace = json!({ "Name": "shop.internal", "Vpc": self.vpc });
        let operation = self.record("servicediscovery:CreatePrivateDnsNamespace", &namespace);
        let operation = self.record("servicediscovery:GetOperation", &operation);
        let service = json!({ "Name": "api", "NamespaceId": operation["Operation"]["Targets"]["NAMESPACE"],
            "DnsConfig": { "DnsRecords": [{ "Type": "A", "TTL": 10 }] } });
        let arn = self.record("servicediscovery:CreateService", &service)["Service"]["Arn"].take();
        json!({ "serviceRegistries": [{ "registryArn": arn }] })
    }

    /// What puts a service behind the load balancer `shop`, which is in a group.
    fn behind(&mut self, group: &str, check_port: &str) -> Value {
        let request = json!({ "Name": "shop", "Subnets": self.subnets, "SecurityGroups": [group] });
        let owner = elb::done(&mut self.world, "CreateLoadBalancer", request);
        let request = json!({ "Name": "web", "Protocol": "HTTP", "Port": 80, "VpcId": self.vpc, "TargetType": "ip",
            "HealthCheckPort": check_port });
        let targets = elb::done(&mut self.world, "CreateTargetGroup", request);
        let targets = elb::text(&targets, "/TargetGroups/0/TargetGroupArn");
        elb::listener(&mut self.world, &elb::text(&owner, "/LoadBalancers/0/LoadBalancerArn"), &targets);
        json!({ "loadBalancers": [balancer(&targets)] })
    }

    fn dependencies(&self, service: &str) -> Vec<String> {
        let (state, scope) = (&self.world.state, scope());
        let found =
            Survey::new(state, &scope).recorded_dependencies(state.service(self.world.service(service)).unwrap());
        let told = found.into_iter().map(|one| (one.resource.unwrap(), one.source));
        told.map(|(resource, source)| format!("{} {}: {source}", resource.kind, resource.name)).collect()
    }
}

#[test]
fn each_recorded_resource_that_a_service_refers_to_is_named() {
    let mut stack = Stack::new();
    let [group, other, of_database] = ["api", "other", "db"].map(|name| stack.group(name));
    let database = json!({ "DBInstanceIdentifier": "shop", "DBInstanceClass": "db.t3.micro", "Engine": "postgres", "VpcSecurityGroupIds": [of_database] });
    let host = stack.record("rds:CreateDBInstance", &database)["DBInstance"]["Endpoint"]["Address"].take();
    let jobs = stack.record("sqs:CreateQueue", &json!({ "QueueName": "jobs" }));
    let topic = stack.record("sns:CreateTopic", &json!({ "Name": "orders" }))["TopicArn"].take();
    for (protocol, endpoint) in [("email", "team@example.com"), ("sqs", "arn:aws:sqs:eu-west-1:123456789012:jobs")] {
        stack.record("sns:Subscribe", &json!({ "TopicArn": topic, "Protocol": protocol, "Endpoint": endpoint }));
    }
    let registry = stack.registry();
    let url = format!("postgres://shop:secret@{}:5432/shop", host.as_str().unwrap());
    let variables = [
        ("DATABASE_URL", &*url),
        ("DATABASE_HOST", host.as_str().unwrap()),
        ("DATABASE_NAME", "shop"),
        ("JOBS", jobs["QueueUrl"].as_str().unwrap()),
        ("TOPIC", topic.as_str().unwrap()),
    ];
    stack.service("api", &other, &variables, registry);
    let connect = json!({ "serviceConnectConfiguration": { "enabled": true, "namespace": "shop.internal" } });
    stack.service("front", &other, &[("API", "http://API.shop.internal/v1")], connect);
    stack.service("plain", &other, &[("API", "http://myapi.shop.internal"), ("NAME", "jobs")], json!({}));
    stack.service("worker", &group, &[], json!({}));
    stack.allow(&of_database, 5_432, &group);
    let target = json!({ "ServiceNamespace": "ecs", "ResourceId": "service/default/worker",
        "ScalableDimension": "ecs:service:DesiredCount", "MinCapacity": 1, "MaxCapacity": 2 });
    stack.record("application-autoscaling:RegisterScalableTarget", &target);
    let mut policy = target;
    (policy["PolicyName"], policy["PolicyType"]) = (json!("forecast"), json!("PredictiveScaling"));
    policy["PredictiveScalingPolicyConfiguration"] = json!({ "MetricSpecifications": [{ "TargetValue": 50 }] });
    stack.record("application-autoscaling:PutScalingPolicy", &policy);

    let mut found = stack.dependencies("api");
    found.sort();
    let expected =
        ["RDS database instance shop: the variable DATABASE_URL", "SNS subscription orders/email: the variable TOPIC"];
    assert_eq!(found, expected);
    assert_eq!(stack.dependencies("front"), [""; 0], "Cloud Map and Service Connect work");
    assert_eq!(stack.dependencies("plain"), [""; 0]);
    let expected = [
        "RDS database instance shop: a rule of its security group",
        "Application Auto Scaling scaling policy forecast: ",
    ];
    assert_eq!(stack.dependencies("worker"), expected);

    let listed = |all_recorded| -> Vec<String> {
        let survey = Survey::new(&stack.world.state, &scope()).survey(&SurveyRequest { all_recorded });
        survey.recorded_resources.into_iter().map(|resource| resource.name).collect()
    };
    assert_eq!(listed(false), ["orders/email", "shop"]);
    assert_eq!(listed(true).len(), drydock_kit::table::count(&stack.world.state));
}

#[test]
fn names_are_found_in_other_regions_of_the_same_account() {
    let mut world = with_instance(crate::world());
    create(&mut world, "web", json!({})).unwrap();
    let locate = |account: &str, service: &str| {
        let home = Scope { region: "us-east-1".into(), account: account.into() };
        let request = LocateRequest { cluster: "default".into(), service: service.into() };
        let found = Survey::new(&world.state, &home).locate(&request);
        let places = found.clusters.iter().chain(&found.services);
        places.map(|place| format!("{}/{}/{}", place.region, place.cluster, place.service)).collect::<Vec<_>>()
    };
    assert_eq!(locate(&scope().account, "web"), ["eu-west-1/default/", "eu-west-1/default/web"]);
    assert_eq!(locate(&scope().account, "we"), ["eu-west-1/default/"]);
    assert_eq!(locate("000000000000", "web"), [""; 0]);
}

#[test]
fn a_deleted_cluster_is_found_by_its_name_alone() {
    let mut world = crate::world();
    world.cluster("shop");
    world.apply(drydock_state::Command::DeleteCluster(serde_json::from_str(r#"{"cluster":"shop"}"#).unwrap()));
    let deleted = |cluster: &str| {
        let request = LocateRequest { cluster: cluster.into(), service: String::new() };
        Survey::new(&world.state, &scope())
            .locate(&request)
            .clusters
            .iter()
            .map(|place| place.deleted)
            .collect::<Vec<_>>()
    };
    assert_eq!((deleted("shop"), deleted("")), (vec![true], Vec::new()));
}

#[test]
fn the_topology_has_the_links_of_target_groups_task_definitions_and_security_groups() {
    let mut stack = Stack::new();
    let [alb, open, of_worker, of_database] = ["alb", "open", "worker", "db"].map(|name| stack.group(name));
    stack.record(
        "rds:CreateDBInstance",
        &json!({ "DBInstanceIdentifier": "orders", "DBInstanceClass": "db.t3.micro", "Engine": "postgres", "VpcSecurityGroupIds": [of_database] }),
    );
    stack.allow(&of_database, 5_432, &of_worker);
    stack.allow(&open, 80, &open);
    let url = stack.record("sqs:CreateQueue", &json!({ "QueueName": "jobs" }))["QueueUrl"].take();
    let (mut behind, registry) = (stack.behind(&alb, "80"), stack.registry());
    let mut connect = json!({ "enabled": true, "namespace": "shop.internal" });
    behind["serviceConnectConfiguration"] = connect.clone();
    connect["services"] = json!([{ "portName": "http", "clientAliases": [{ "dnsName": "basket", "port": 81 }] }]);
    stack.service("front", &open, &[("API", "http://api.shop.internal/v1"), ("CART", "basket:81")], behind);
    stack.service("cart", &open, &[("NAME", "jobs")], json!({ "serviceConnectConfiguration": connect }));
    stack.service("api", &open, &[("JOBS", url.as_str().unwrap())], registry);
    stack.service("worker", &of_worker, &[("QUEUE_NAME", "jobs"), ("CART", "basket:81")], json!({}));

    let state = &stack.world.state;
    let topology = Survey::new(state, &scope()).topology(state.now());
    let name = |node: &Node| match node {
        Node::Service(key) => &*state.service(*key).unwrap().name,
        Node::Component(at) => &topology.components[*at].name,
    };
    let mut links: Vec<_> = topology.links.iter().map(|(from, to)| format!("{}>{}", name(from), name(to))).collect();
    links.sort();
    assert_eq!(links, ["api>jobs", "front>api", "front>cart", "shop>front", "worker>jobs", "worker>orders"]);
}
