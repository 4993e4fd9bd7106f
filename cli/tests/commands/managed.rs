//! The flags and explanations of Express services, gateways, Managed Instances, daemons and volumes, without a cluster.

use drydock_cli::arguments::read_from;
use drydock_explain::address::ingress_url;
use drydock_explain::task::task_text;
use serde_json::{Value, from_value, json};

use crate::fake::{Ran, Server};

fn run(server: &Server, line: &str) -> Ran {
    server.run(&line.split(' ').collect::<Vec<_>>())
}

#[test]
fn flags_that_would_be_ignored_are_refused() {
    for (line, complaint) in [
        ("service create web --image web -t web", "cannot be used with"),
        ("service create web --image web --bake-time 1", "cannot be used with"),
        ("service create web --image web --port 0", "1..=65535"),
        ("service create web --image web --scale-on CPU=5", "AVERAGE_CPU"),
        ("service create web -t web --timeout 1m", "--wait"),
        ("service deploy web -t web --port 80", "cannot be used with"),
        ("cp create pool", "--managed"),
        ("cp create pool --auto-scaling-group a --vcpus 2", "cannot be used with"),
        ("cp create pool --managed --target-capacity 50", "cannot be used with"),
        ("cp create pool --managed --vcpus 4-2", "below the minimum"),
        ("cp update pool --vcpus 2 --target-capacity 50", "cannot be used with"),
        ("daemon create watch -t watch", "--capacity-provider"),
        ("daemon create watch --capacity-provider pool", "--task-definition"),
        ("daemon logs", "<NAME>"),
        ("task run job --ebs-volume data", "give a size"),
        ("task run job --ebs-volume size=1", "the volume's name"),
        ("task run job --ebs-volume data,size=1,kepp", "isn't an option"),
    ] {
        let words = ["drydock"].into_iter().chain(line.split(' ')).map(Into::into);
        let error = read_from(words).expect_err(line).to_string();
        assert!(error.contains(complaint), "{line}: {error}");
    }
    let server = Server::start();
    for line in ["service create web -t web --port 80", "service create web -t web --ebs-volume data,size=1,keep"] {
        assert_eq!(run(&server, line).code, 2, "{line}");
    }
    assert_eq!(server.fake.take_asked(), [""; 0]);
}

#[test]
fn a_service_gets_its_volume_and_its_gateway_connector() {
    let server = Server::start();
    let volume = "--ebs-volume data,size=8,type=io2,iops=400,filesystem=ext4,role=arn:role";
    let ran = run(&server, &format!("service create web -t web --gateway-port http --health-check-path /up {volume}"));
    assert_eq!(ran.code, 0, "{ran:?}");
    let request: Value =
        serde_json::from_str(server.fake.take_asked()[0].trim_start_matches("create_service ")).unwrap();
    assert_eq!(
        request["gatewayConnectors"],
        json!([{ "portName": "http", "healthCheck": { "healthCheckPath": "/up" } }])
    );
    let settings =
        json!({ "sizeInGiB": 8, "volumeType": "io2", "iops": 400, "filesystemType": "ext4", "roleArn": "arn:role" });
    assert_eq!(request["volumeConfigurations"], json!([{ "name": "data", "managedEBSVolume": settings }]));
}

#[test]
fn a_task_says_which_step_of_a_launch_it_waits_for() {
    for (mut capacity, heading, detail) in [
        (json!({ "launching": 2 }), "waiting for a managed instance", "pool is launching 2 instances."),
        (json!({ "awaitingDaemons": 1 }), "waiting for a managed instance", "the daemons of 1 new instance to run."),
        (json!({ "problem": "No type fits." }), "No instance can run the task", "pool has a problem: No type fits."),
    ] {
        capacity["capacityProvider"] = json!("pool");
        let explanation =
            json!({ "task": {}, "waits": [{ "kind": "PLACEMENT", "placement": { "managed": capacity } }] });
        let text = task_text(&from_value(explanation).unwrap());
        assert!(text.contains(heading) && text.contains(detail), "{text}");
    }
}

#[test]
fn only_the_rules_of_ecs_get_a_url_with_their_host_name() {
    let ecs_hosts = ["a.us-east-1.ecs.localhost", "a.ecs.localhost"];
    for (hosts, listener_url, expected) in [
        (ecs_hosts, "https://front.elb.localhost:4566", Some("http://a.ecs.localhost:4566")),
        (ecs_hosts, "", Some("https://a.us-east-1.ecs.localhost")),
        (["shop.test", "*.ecs.localhost"], "https://front.elb.localhost:4566", None),
    ] {
        let rule = from_value(json!({ "Conditions": [{ "Field": "host-header", "Values": hosts }] })).unwrap();
        let place = from_value(json!({ "listenerArn": "listener", "url": listener_url })).unwrap();
        assert_eq!(ingress_url("listener", &rule, &[place]).as_deref(), expected);
    }
}
