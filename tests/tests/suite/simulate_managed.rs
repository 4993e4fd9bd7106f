//! Rehearsals with Managed Instances, daemons, volumes, gateway connectors and Express services.

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::done;
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::process::Run;
use drydock_tests::stage::Stage;
use drydock_tests::{wait, workspace};
use serde_json::{Value, json};

use crate::simulate::{simulate, written};
use crate::stacks::Up;

const ROLE: &str = "arn:aws:iam::000000000000:role/infrastructure";

/// Two tasks on a provider whose only type holds one task and the daemon. `changes` replaces fields.
fn scenario(changes: &Value) -> Result<Value> {
    let requirements =
        json!({ "vCpuCount": { "min": 2 }, "memoryMiB": { "min": 0 }, "allowedInstanceTypes": ["m5.large"] });
    let provider = json!({ "instanceLaunchTemplate": { "instanceRequirements": requirements } });
    let request = json!({
        "capacityProviderStrategy": [{ "capacityProvider": "pool", "weight": 1 }],
        "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-1", "subnet-2"] } },
    });
    let mut scenario = json!({
        "until": "10m",
        "managed_instances": [{ "name": "pool", "boot": "40s", "request": provider }],
        "daemons": [{ "name": "logs", "task_definition": "logs-1.json" }],
        "images": [{ "image": "*", "stop": "1s" }],
        "services": [{ "name": "api", "task_definition": "api.json", "desired_count": 2, "request": request }],
    });
    for (field, value) in changes.as_object().context("changes must be an object")? {
        scenario[field] = value.clone();
    }
    Ok(scenario)
}

fn rehearse(scenario: &Value, arguments: &[&str]) -> Result<Run> {
    let (_folder, file) = written(&scenario.to_string())?;
    simulate(&file, arguments)
}

fn expect_parts(text: &str, parts: &[&str]) -> Result<()> {
    for part in parts {
        ensure!(text.contains(part), "{part:?} is missing from:\n{text}");
    }
    Ok(())
}

#[test]
fn the_example_shows_its_instances_and_can_be_written() -> Result<()> {
    let (folder, copy) = written("")?;
    let page = folder.path().join("report.html");
    let example = workspace::root().join("examples/simulate/managed-instances.yaml");
    let text = simulate(&example, &["--report", &page.to_string_lossy(), "--write", &copy.to_string_lossy()])?.ok()?;
    let parts = [
        "instance general-3 is launched: ",
        "instance general-3: REGISTERING",
        "instance general-1 is terminated by its provider",
        "deployment of the daemon logs (logs:2): SUCCESSFUL",
        " at the end, cost $",
    ];
    expect_parts(&text, &parts)?;
    expect_parts(&std::fs::read_to_string(page)?, &["Managed instances, by provider and type", ">general-3</td>"])?;
    assert_eq!(simulate(&copy, &[])?.ok()?, text);
    Ok(())
}

#[test]
fn a_task_waits_for_the_boot_and_the_daemon_and_an_idle_instance_stops_costing() -> Result<()> {
    let scale = |at: &str, count: u32| json!({ "at": at, "scale": { "service": "api", "desired_count": count } });
    let scenario = scenario(&json!({
        "prices": { "m5.large": "$3600" },
        "images": [{ "image": "*", "stop": "1s" }, { "image": "*/logs:1", "pull": "20s" }],
        "events": [scale("1m", 3), scale("3m", 2)],
        "expect": [
            { "running_never_above": { "service": "api", "count": 2, "until": "2m" } },
            { "running_never_below": { "service": "api", "count": 3, "from": "2m15s", "until": "2m59s" } },
        ],
    }))?;
    let record: Value = serde_json::from_str(&rehearse(&scenario, &["-o", "json"])?.ok()?)?;
    let instances = record["managedInstances"].as_array().context("the instances are missing")?;
    ensure!(
        instances.len() == 3 && instances.iter().all(|instance| instance["instanceType"] == "m5.large"),
        "{instances:?}"
    );
    let ends: Vec<u64> = instances.iter().filter_map(|instance| instance["terminated"].as_u64()).collect();
    ensure!(matches!(ends[..], [480_000..500_000]), "one instance must go after five idle minutes: {instances:?}");
    // At this price, a second costs a dollar.
    let billed_ms = 2 * 600_000 + ends[0] - instances[2]["launched"].as_u64().context("the launch is missing")?;
    let dollars: f64 = record["costs"]["ec2"].as_str().context("the cost is missing")?.parse()?;
    assert_eq!(format!("{:.0}", dollars * 1_000.0), billed_ms.to_string());
    Ok(())
}

#[test]
fn a_lost_drained_or_terminated_instance_is_replaced() -> Result<()> {
    for action in ["lose", "drain", "terminate"] {
        let events = json!([{ "at": "10s", action: { "instance": "pool-1" } }]);
        let scenario = scenario(&json!({ "events": events, "expect": [{ "steady": { "service": "api" } }] }))?;
        let parts = ["pool-1 is terminated by its provider", "pool, m5.large: 3 instances", "and 2 at the end"];
        expect_parts(&rehearse(&scenario, &[])?.ok()?, &parts)?;
    }
    Ok(())
}

#[test]
fn a_broken_daemon_is_rolled_back_while_the_service_keeps_its_tasks() -> Result<()> {
    let scenario = scenario(&json!({
        "until": "20m",
        "images": [{ "image": "*/logs:2", "pull_error": "manifest unknown" }],
        "events": [{ "at": "10s", "deploy_daemon": { "daemon": "logs", "task_definition": "logs-2.json" } }],
        "expect": [{ "running_never_below": { "service": "api", "count": 2 } }],
    }))?;
    let parts = ["a task of the daemon logs (logs:2) has stopped: CannotPull", "(logs:2): ROLLBACK_SUCCESSFUL"];
    expect_parts(&rehearse(&scenario, &[])?.ok()?, &parts)
}

#[test]
fn a_gateway_connector_gives_its_deregistration_delay() -> Result<()> {
    let mut scenario = scenario(&json!({
        "until": "2m",
        "events": [{ "at": "0s", "scale": { "service": "api", "desired_count": 0 } }],
    }))?;
    let connector = json!({ "portName": "http", "deregistrationDelay": { "timeoutSeconds": 50 } });
    scenario["services"][0]["request"]["gatewayConnectors"] = json!([connector]);
    let record: Value = serde_json::from_str(&rehearse(&scenario, &["-o", "json"])?.ok()?)?;
    assert_eq!(
        [45, 60].map(|second| record["samples"][second]["services"]["api"]["stopping"].as_u64()),
        [Some(2), Some(0)]
    );
    Ok(())
}

#[test]
fn mistakes_are_refused_with_their_place() -> Result<()> {
    let daemon = json!({ "name": "logs", "task_definition": "logs-1.json", "providers": ["other"] });
    let deployment = json!({ "at": "1s", "deploy_daemon": { "daemon": "other", "task_definition": "logs-2.json" } });
    let provider = |request: Value| json!({ "managed_instances": [{ "name": "pool", "request": request }] });
    let requirements = json!({ "vCpuCount": { "min": 9_999 }, "memoryMiB": { "min": 0 } });
    for (changes, message) in [
        (json!({ "daemons": [daemon] }), "daemons[0].providers: there is no provider other"),
        (
            json!({ "daemons": [{ "name": "logs", "task_definition": "api.json" }] }),
            "daemons[0].task_definition: api.json is wrong",
        ),
        (json!({ "events": [deployment] }), "events[0].deploy_daemon.daemon: there is no daemon other"),
        (json!({ "managed_instances": [] }), "daemons run only on Managed Instances"),
        (
            json!({ "managed_instances": [{ "name": "pool" }, { "name": "pool" }] }),
            "managed_instances[1].name: another provider",
        ),
        (json!({ "managed_instances": [{ "name": "other" }] }), "name other in its capacityProviderStrategy"),
        (
            provider(json!({ "infrastructureOptimization": { "scaleInAfter": -2 } })),
            "managed_instances[0]: CreateCapacityProvider is refused",
        ),
        (provider(json!({ "instanceLaunchTemplate": { "instanceRequirements": requirements } })), "; provider pool: "),
    ] {
        let run = rehearse(&scenario(&changes)?, &[])?;
        ensure!(run.code == 2 && run.stderr.contains(message), "{changes}: exit code {}: {}", run.code, run.stderr);
    }
    Ok(())
}

/// Creates `api` with a volume on Managed Instances beside a daemon, `front` behind a gateway, and the Express service `shop`.
fn create_services(up: &Up) -> Result<()> {
    let call = |operation: &str, request: Value| done(&up.aws, operation, &request);
    let network = json!({ "subnets": ["subnet-0123456789abcdef0", "subnet-0123456789abcdef1"] });
    let template = json!({ "ec2InstanceProfileArn": ROLE.replace(":role/", ":instance-profile/"), "networkConfiguration": network });
    let settings = json!({ "infrastructureRoleArn": ROLE, "instanceLaunchTemplate": template });
    let provider = call(
        "CreateCapacityProvider",
        json!({ "name": "pool", "cluster": "default", "managedInstancesProvider": settings }),
    )?;
    let collector = json!({ "name": "collector", "image": "logs", "memory": 64 });
    let mut daemon =
        call("RegisterDaemonTaskDefinition", json!({ "family": "logs", "containerDefinitions": [collector] }))?;
    daemon["daemonName"] = json!("logs");
    daemon["critical"] = json!(false);
    daemon["capacityProviderArns"] = json!([provider["capacityProvider"]["capacityProviderArn"]]);
    call("CreateDaemon", daemon)?;
    let configuration = json!({ "hostSharedAlb": { "networkConfiguration": network } });
    call("CreateGateway", json!({ "name": "door", "infrastructureRoleArn": ROLE, "configuration": configuration }))?;
    call("AssociateGatewayWithCluster", json!({ "gateway": "door", "cluster": "default" }))?;
    let definition = json!({
        "family": "api", "cpu": "256", "memory": "512", "networkMode": "awsvpc", "requiresCompatibilities": ["MANAGED_INSTANCES"],
        "containerDefinitions": [{
            "name": "app", "image": "app", "portMappings": [{ "name": "http", "containerPort": 80 }],
            "mountPoints": [{ "sourceVolume": "data", "containerPath": "/data" }],
        }],
        "volumes": [{ "name": "data", "configuredAtLaunch": true }],
    });
    call("RegisterTaskDefinition", definition)?;
    let mut service = json!({
        "serviceName": "api", "taskDefinition": "api", "desiredCount": 1,
        "capacityProviderStrategy": [{ "capacityProvider": "pool", "weight": 1 }],
        "networkConfiguration": { "awsvpcConfiguration": network },
        "volumeConfigurations": [{ "name": "data", "managedEBSVolume": { "roleArn": ROLE, "sizeInGiB": 7 } }],
    });
    call("CreateService", service.clone())?;
    service["serviceName"] = json!("front");
    service["gatewayConnectors"] = json!([{ "portName": "http", "deregistrationDelay": { "timeoutSeconds": 17 } }]);
    call("CreateService", service)?;
    let express = json!({ "serviceName": "shop", "executionRoleArn": ROLE, "infrastructureRoleArn": ROLE, "primaryContainer": { "image": "shop" } });
    call("CreateExpressGatewayService", express).map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_live_cluster_gives_its_providers_daemons_volumes_and_routes() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let (folder, copy) = written("")?;
    let (up, running) =
        Up::start(folder.path(), &["--runtime", "simulated", "--controllers", "1", "--instances", "2"]).await?;
    create_services(&up)?;
    wait::holds("each service has its task", SETTLE_MAX, async || {
        let response = done(&up.aws, "DescribeServices", &json!({ "services": ["api", "front", "shop"] }))?;
        ensure!((0..3).all(|at| response["services"][at]["runningCount"] == 1), "{response}");
        Ok(())
    })
    .await?;
    let file = copy.to_string_lossy();
    let arguments =
        ["simulate", "--until", "30m", "--scale", "api=12", "--deploy", "front", "--deploy", "shop", "--write", &file];
    let text = up.drydock(&arguments)?;
    running.terminate(SETTLE_MAX).await?;
    let parts = [" is launched: ", "\n  pool, ", "deployment 2 of front (api:1): COMPLETED", "deployment 2 of shop"];
    expect_parts(&text, &parts)?;
    let copied = ["critical: false", "sizeInGiB: 7", "deregistration_delay_seconds: 17", "CANARY", "RollbackAlarm"];
    expect_parts(&std::fs::read_to_string(&copy)?, &copied)?;
    expect_parts(&simulate(&copy, &[])?.ok()?, &parts)
}
