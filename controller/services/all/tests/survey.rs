//! What keeps a service from working although its tasks run, and where a name is.

use drydock_model::arn::Scope;
use drydock_proto::control::{LocateRequest, MissingRule, NamedGroup, SurveyRequest};
use drydock_state::query::{Node, Survey};
use drydock_state::{Command, Outcome};
use drydock_world::ec2::{done, made, subnet};
use drydock_world::elb::{balancer, create, start, with_instance};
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

    fn rules(&self, service: &str) -> Vec<String> {
        let (state, scope) = (&self.world.state, scope());
        let found = Survey::new(state, &scope).missing_rules(state.service(self.world.service(service)).unwrap());
        found.iter().map(told).collect()
    }
}

fn told(rule: &MissingRule) -> String {
    let names = |groups: &[NamedGroup]| groups.iter().map(|group| &*group.name).collect::<Vec<_>>().join(",");
    let (to, from) = (names(&rule.groups), names(&rule.source_groups));
    let who = [&rule.source_address, &rule.load_balancer, &rule.caller, &rule.callee];
    let who: Vec<&str> = who.into_iter().map(String::as_str).filter(|text| !text.is_empty()).collect();
    format!("{to} {}/{} from {from} {who:?}", rule.protocol, rule.port).replace('"', "")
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
        let services: Vec<_> = survey.services.iter().map(|one| &*one.location.as_ref().unwrap().service).collect();
        assert_eq!(services, ["api", "front", "worker", "plain"], "those with a warning come first");
        survey.recorded_resources.into_iter().map(|resource| resource.name).collect()
    };
    assert_eq!(listed(false), ["orders/email", "shop"]);
    assert_eq!(listed(true).len(), drydock_kit::table::count(&stack.world.state));
}

#[test]
fn the_rule_that_a_load_balancer_needs_is_named() {
    let mut stack = Stack::new();
    let [alb, web, other] = ["alb", "web", "other"].map(|name| stack.group(name));
    let behind = stack.behind(&alb, "8081");
    stack.service("web", &web, &[], behind);
    let missing = ["web tcp/80 from alb [10.10.0.1, shop]", "web tcp/8081 from alb [10.10.0.1, shop]"];
    assert_eq!(stack.rules("web"), missing);
    // Another group, another port, and a range without the machine's address.
    stack.allow(&web, 80, &other);
    stack.allow(&web, 443, &alb);
    stack.allow(&web, 80, "10.10.1.0/24");
    assert_eq!(stack.rules("web"), missing);
    let task = start(&mut stack.world, "web");
    let state = &stack.world.state;
    let of_task = Survey::new(state, &scope()).missing_rules_of_task(state.task(task).unwrap());
    assert_eq!(of_task.iter().map(told).collect::<Vec<_>>(), missing);
    assert_eq!((&of_task[0].groups[0].id, &of_task[0].source_groups[0].id), (&web, &alb));

    stack.allow(&web, 80, &alb);
    assert_eq!(stack.rules("web"), missing[1..]);
    stack.allow(&web, 8_081, "10.10.0.0/16");
    assert_eq!(stack.rules("web"), [""; 0]);
}

#[test]
fn the_rule_that_a_caller_needs_is_named_for_both_services() {
    let mut stack = Stack::new();
    let [front, api, batch] = ["front", "api", "batch"].map(|name| stack.group(name));
    let registry = stack.registry();
    stack.service("api", &api, &[], registry);
    assert_eq!(stack.rules("api"), ["api tcp/80 from  []"], "it has a name, and admits nobody");

    let task = start(&mut stack.world, "api");
    let address = stack.world.state.task(task).unwrap().private_ipv4.unwrap();
    stack.service("front", &front, &[("API_HOST", "api.shop.internal")], json!({}));
    stack.service("batch", &batch, &[("API", &format!("http://{address}:9000/"))], json!({}));
    let (by_address, by_name) = ("api tcp/9000 from batch [batch, api]", "api tcp/80 from front [front, api]");
    assert_eq!(stack.rules("api"), [by_address, by_name]);
    assert_eq!([stack.rules("batch"), stack.rules("front")], [[by_address], [by_name]]);

    stack.allow(&api, 80, &front);
    stack.allow(&api, 9_000, "10.10.1.0/24");
    assert_eq!(["api", "batch", "front"].map(|name| stack.rules(name).len()), [0; 3]);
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
