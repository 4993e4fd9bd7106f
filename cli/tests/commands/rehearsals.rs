//! `drydock simulate --from-cluster`: what a rehearsal takes over from a live cluster, and how it ends where there is nothing
//! to take.

use serde_json::{Value, json};
use tonic::Code;

use crate::fake::{Answer, Ran, Server, command};

const DEFINITION: &str = "arn:aws:ecs:us-east-1:000000000000:task-definition/web:7";

fn instance(zone: &str, own: &[(&str, &str)]) -> Value {
    let attributes = [("ecs.availability-zone", zone)].into_iter().chain(own.iter().copied());
    let attributes: Vec<Value> = attributes.map(|(name, value)| json!({ "name": name, "value": value })).collect();
    let resource = |name: &str, value: u32| json!({ "name": name, "type": "INTEGER", "integerValue": value });
    json!({ "status": "ACTIVE", "agentConnected": true, "attributes": attributes,
        "registeredResources": [resource("CPU", 2_048), resource("MEMORY", 4_096)] })
}

/// What the services of [`cluster`] are.
fn service() -> Value {
    json!({ "serviceName": "web", "status": "ACTIVE", "taskDefinition": DEFINITION, "desiredCount": 2,
        "runningCount": 2, "launchType": "EC2", "schedulingStrategy": "REPLICA" })
}

/// A cluster with these instances and a service of two tasks that wants `stack` to be `prod`.
fn cluster(instances: &[Value], services: usize) -> Server {
    let server = Server::start();
    let arns = |count: usize| (0..count).map(|number| format!("arn:{number}")).collect::<Vec<_>>();
    server.fake.ok("describe_clusters", json!({ "clusters": [{ "clusterName": "default", "status": "ACTIVE" }] }));
    server.fake.ok("list_container_instances", json!({ "containerInstanceArns": arns(instances.len()) }));
    server.fake.ok("describe_container_instances", json!({ "containerInstances": instances }));
    server.fake.ok("list_services", json!({ "serviceArns": arns(services) }));
    let mut service = service();
    service["placementConstraints"] = json!([{ "type": "memberOf", "expression": "attribute:stack == prod" }]);
    server.fake.ok("describe_services", json!({ "services": vec![service; services] }));
    let container = json!({ "name": "web", "image": "web", "cpu": 128, "memory": 128, "essential": true });
    let definition = json!({ "taskDefinitionArn": DEFINITION, "family": "web", "revision": 7, "status": "ACTIVE",
        "containerDefinitions": [container] });
    server.fake.ok("describe_task_definition", json!({ "taskDefinition": definition }));
    server
}

fn rehearse(server: &Server, scenario: &str) -> Ran {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("scenario.yaml");
    std::fs::write(&file, scenario).unwrap();
    server.run(&["simulate", file.to_str().unwrap(), "--from-cluster"])
}

#[test]
fn instances_keep_their_attributes() {
    let server =
        cluster(&[instance("a", &[]), instance("b", &[("stack", "prod")]), instance("c", &[("stack", "test")])], 1);
    let ran = rehearse(
        &server,
        "until: 2m\nexpect:\n  - running_never_below: { service: web, count: 2 }\n  - no_task_on: { zone: a }\n  \
         - no_task_on: { zone: c }\n",
    );
    assert_eq!((ran.code, ran.out.matches("\npassed ").count()), (0, 3), "{ran:?}");
}

/// One that ECS has given up for now is ACTIVE all the same.
#[test]
fn instances_whose_agents_are_away_are_left_out() {
    let mut away = instance("a", &[("stack", "prod")]);
    away["agentConnected"] = json!(false);
    let server = cluster(&[away, instance("b", &[("stack", "prod")])], 1);
    let ran = rehearse(&server, "until: 2m\nexpect:\n  - running_never_below: { service: web, count: 2 }\n");
    assert_eq!((ran.code, ran.out.matches("\npassed ").count()), (0, 1), "{ran:?}");
    let ran = rehearse(&server, "until: 2m\nevents:\n  - { at: 1m, lose: { zone: a } }\n");
    assert!(ran.code == 2 && ran.err.contains("there is no zone a"), "{ran:?}");
}

/// No call tells of the hosts; the subnet is in the zone in which its tasks are, and the instance there is for EC2 then.
#[test]
fn services_on_fargate_run_on_the_scenarios_hosts_in_the_zones_of_their_subnets() {
    let server = cluster(&[instance("b", &[])], 1);
    let mut service = service();
    service["launchType"] = json!("FARGATE");
    service["networkConfiguration"] = json!({ "awsvpcConfiguration": { "subnets": ["subnet-1"] } });
    server.fake.ok("describe_services", json!({ "services": [service] }));
    let container = json!({ "name": "web", "image": "web", "essential": true });
    let definition = json!({ "taskDefinitionArn": DEFINITION, "family": "web", "revision": 7, "status": "ACTIVE",
        "cpu": "256", "memory": "512", "networkMode": "awsvpc", "requiresCompatibilities": ["FARGATE"],
        "containerDefinitions": [container] });
    server.fake.ok("describe_task_definition", json!({ "taskDefinition": definition }));
    let assigned = json!([{ "id": "subnet-1", "availabilityZone": "b" }]);
    server.fake.ok("get_names", json!({ "names": {}, "assignedSubnets": assigned }));
    let hosts = ["a", "b"]
        .map(|zone| format!("  - {{ name: host-{zone}, zone: {zone}, type: m5.large, serves: FARGATE }}\n"))
        .concat();
    let expected = "expect:\n  - no_task_on: { zone: a }\n  - no_task_on: { instance: b-1 }\n  \
                    - running_never_below: { service: web, count: 2 }\n";
    let ran = rehearse(&server, &format!("until: 2m\ninstances:\n{hosts}{expected}"));
    assert_eq!((ran.code, ran.out.matches("\npassed ").count()), (0, 3), "{ran:?}");
    // What if it ran on Spot, which the cluster doesn't have?
    let strategy =
        "capacityProviderStrategy: [{ capacityProvider: FARGATE_SPOT, weight: 1 }], forceNewDeployment: true";
    let events = format!("events:\n  - {{ at: 10s, deploy: {{ service: web, request: {{ {strategy} }} }} }}\n");
    let spot = "capacity_providers: [FARGATE_SPOT]\n";
    for (providers, code) in [(spot, 0), ("capacity_providers: [FARGATE]\n", 2)] {
        let ran = rehearse(&server, &format!("until: 2m\n{providers}instances:\n{hosts}{events}"));
        assert_eq!(ran.code, code, "{providers}: {ran:?}");
    }
    // What if it lay elsewhere?
    let ran = rehearse(&server, &format!("until: 2m\nsubnets: {{ subnet-1: a }}\ninstances:\n{hosts}{expected}"));
    assert!(ran.code == 4 && ran.out.contains("FAILED  expect[0]"), "{ran:?}");
}

#[test]
fn where_nothing_can_be_taken_it_says_so_and_no_expectation_is_broken() {
    let some = [instance("a", &[])];
    let of_its_own = "until: 1m\ninstances: [{ zone: a, type: m5.large }]";
    for (server, scenario, told) in [
        (cluster(&[], 1), "until: 1m", "the cluster has no ACTIVE container instances whose agents are connected"),
        (cluster(&some, 0), "until: 1m", "the cluster has no ACTIVE services with a task definition"),
        (cluster(&some, 1), of_its_own, "with --from-cluster, instances and services come from the cluster"),
    ] {
        let ran = rehearse(&server, scenario);
        assert_eq!((ran.code, ran.out.as_str()), (2, ""), "{ran:?}");
        assert!(ran.err.contains(told), "{told}: {ran:?}");
    }
    let server = cluster(&some, 1);
    let refusal = Answer::Error(Code::NotFound, "ClusterNotFoundException", "Cluster not found.");
    server.fake.answers("list_container_instances", &[refusal]);
    let ran = rehearse(&server, "until: 1m");
    assert_eq!((ran.code, ran.out.as_str()), (2, ""), "{ran:?}");
    assert!(ran.err.contains("ClusterNotFoundException") && ran.err.contains("Cluster not found."), "{ran:?}");
}

/// What `aws ecs describe-…` wrote of an application on Fargate, with Cloud Map, alarms and ARM processors.
const DESCRIBED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/described");

fn described(file: &str) -> Value {
    serde_json::from_slice(&std::fs::read(format!("{DESCRIBED}/{file}")).unwrap()).unwrap()
}

#[test]
fn a_fargate_cluster_without_instances_is_rehearsed_in_the_zones_of_its_subnets() {
    let server = cluster(&[], 1);
    let mut services = described("service.json");
    // The fake has no load balancers.
    services["services"][0]["loadBalancers"] = json!([]);
    server.fake.ok("describe_services", services);
    server.fake.ok("describe_task_definition", described("task-definition.json"));
    let subnet =
        |last: u8, zone: &str| json!({ "id": format!("subnet-0123456789abcdef{last}"), "availabilityZone": zone });
    server.fake.ok("get_names", json!({ "names": { "subnets": [subnet(0, "eu-west-1a"), subnet(1, "eu-west-1c")] } }));
    let folder = tempfile::tempdir().unwrap();
    let written = folder.path().join("next.yaml").display().to_string();
    let ran = server.run(&["simulate", "--deploy", "api", "--write", &written]);
    assert_eq!((ran.code, ran.out.matches("\npassed ").count()), (0, 3), "{ran:?}");
    for note in ["service api: left out serviceRegistries", "room for all tasks in eu-west-1a, eu-west-1c\n"] {
        assert!(ran.out.contains(note), "{note}: {ran:?}");
    }
    assert!(!ran.out.contains("cpuArchitecture"), "ARM has other prices, so it must stay: {ran:?}");
    let again = Ran::of(command(&["simulate", &written]).output().unwrap());
    assert_eq!((again.code, again.out.matches("\npassed ").count()), (0, 3), "{again:?}");
    let ran = server.run(&["simulate", "--lose", "eu-west-1c"]);
    assert!(ran.code == 0 && ran.out.contains("fargate-arm64-eu-west-1c-1 loses power"), "{ran:?}");
}

#[test]
fn a_scenario_takes_the_files_of_an_account() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("scenario.yaml");
    let service = format!("{{ task_definition: {DESCRIBED}/task-definition.json, file: {DESCRIBED}/service.json }}");
    // Without instances, and with one x86 host in a single zone.
    for instances in ["[]", "[{ zone: a, type: m5.xlarge, serves: FARGATE }]"] {
        std::fs::write(&file, format!("until: 10m\ninstances: {instances}\nservices: [{service}]\n")).unwrap();
        let ran = Ran::of(command(&["simulate", file.to_str().unwrap(), "--deploy", "api"]).output().unwrap());
        assert_eq!((ran.code, ran.out.matches("\npassed ").count()), (0, 3), "{instances}: {ran:?}");
    }
}

#[test]
fn a_live_service_that_is_refused_is_named_and_not_looked_for_in_the_scenario() {
    let server = cluster(&[instance("a", &[])], 1);
    let mut service = service();
    service["desiredCount"] = json!(-1);
    server.fake.ok("describe_services", json!({ "services": [service] }));
    let ran = rehearse(&server, "until: 1m");
    assert!(ran.code == 2 && ran.err.starts_with("error: service web: CreateService is refused"), "{ran:?}");
}
