//! Requests through a load balancer while all around them changes: none may fail.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs;
use drydock_tests::balancer::{Balancer, Load, answers, start_edge};
use drydock_tests::client::anywhere;
use drydock_tests::cluster::{CLUSTER, Cluster, Options};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::http::Connection;
use serde_json::json;

const CLIENTS: usize = 64;
/// Answers that each change is watched for, beside those that it takes itself.
const ANSWERS_EACH: u64 = 2_000;
/// For so long all controllers are away.
const ALONE: Duration = Duration::from_secs(60);
/// Answers in all.
const ANSWERS_MIN: u64 = 100_000;
/// Requests by which a canary's share is judged, and what it may be, in tenths of a percent.
const CANARY_REQUESTS: u64 = 10_000;
const CANARY_SHARE: std::ops::RangeInclusive<u64> = 90..=110;

async fn register(ecs: &Ecs, body: &str) -> Result<String> {
    let definition = json!({
        "family": "web", "networkMode": "awsvpc",
        "containerDefinitions": [{
            "name": "web", "image": "web:1", "cpu": 64, "memory": 64, "portMappings": [{"containerPort": 80}],
            "dockerLabels": {"drydock.sim/http-body": body}
        }]
    });
    ecs.register(&definition).await
}

/// Creates the service `web` with two tasks behind the load balancer.
async fn create(ecs: &Ecs, balancer: ecs::LoadBalancer, deployment: serde_json::Value) -> Result<()> {
    let definition = register(ecs, "one").await?;
    // One in each zone, or a drained instance has nobody to take its tasks.
    let vpc = json!({"awsvpcConfiguration": {"subnets": ["subnet-1", "subnet-2", "subnet-3"]}});
    let request = ecs::CreateServiceRequest {
        cluster: Some(CLUSTER.to_owned()),
        service_name: Some("web".to_owned()),
        task_definition: Some(definition),
        desired_count: Some(2),
        load_balancers: vec![balancer],
        network_configuration: Some(serde_json::from_value(vpc)?),
        deployment_configuration: Some(serde_json::from_value(deployment)?),
        ..Default::default()
    };
    let create = async |mut api: drydock_tests::client::Api| Ok(api.ecs.create_service(request.clone()).await?);
    anywhere(&ecs.apis, SETTLE_MAX, create).await?;
    ecs.stable("web").await.map(drop)
}

async fn deploy(ecs: &Ecs, body: &str) -> Result<()> {
    let task_definition = Some(register(ecs, body).await?);
    ecs.update_service("web", ecs::UpdateServiceRequest { task_definition, ..Default::default() }).await.map(drop)
}

/// Deploys blue/green from now on, and keeps the old tasks for so long.
async fn deploy_at_once(ecs: &Ecs, body: &str, bake_minutes: u32) -> Result<()> {
    let strategy = json!({"strategy": "BLUE_GREEN", "bakeTimeInMinutes": bake_minutes});
    let request = ecs::UpdateServiceRequest {
        task_definition: Some(register(ecs, body).await?),
        deployment_configuration: Some(serde_json::from_value(strategy)?),
        ..Default::default()
    };
    ecs.update_service("web", request).await.map(drop)
}

/// Gives the listener another default action.
async fn set_action(ecs: &Ecs, balancer: &Balancer, action: serde_json::Value) -> Result<()> {
    let listener = balancer.rule.replace("listener-rule/", "listener/");
    let change = json!({"ListenerArn": listener.rsplit_once('/').context("a rule")?.0, "DefaultActions": [action]});
    let change: drydock_proto::elasticloadbalancingv2::ModifyListenerInput = serde_json::from_value(change)?;
    let modify = async |mut api: drydock_tests::client::Api| api.elb.modify_listener(change.clone()).await;
    anywhere(&ecs.apis, SETTLE_MAX, modify).await.map(drop)
}

/// A client that has got this text keeps getting it, as long as it sends its cookie.
async fn stays_with_its_cookie(address: &str, text: &str) -> Result<()> {
    let mut connection = Connection::dial(address).await?;
    let request = |cookie: &str| format!("GET / HTTP/1.1\r\nHost: {address}\r\nCookie: {cookie}\r\n\r\n").into_bytes();
    let mut answer = connection.call(&request("none=yet")).await?;
    for _ in 0..CANARY_REQUESTS {
        if answer.body.trim_ascii() == text.as_bytes() {
            break;
        }
        answer = connection.call(&request("none=yet")).await?;
    }
    let cookie = answer.header("set-cookie").and_then(|cookie| cookie.split(';').next()).context("no cookie")?;
    for _ in 0..200 {
        let answer = connection.call(&request(cookie)).await?;
        ensure!(answer.body.trim_ascii() == text.as_bytes(), "{cookie} of {text} got {:?}", answer.body);
    }
    Ok(())
}

/// Waits until some answers have this text.
async fn has_traffic(address: &str, text: &str) -> Result<()> {
    let shifted = drydock_tests::wait::until("the new tasks have traffic", SETTLE_MAX, async || {
        let load = Load::begin(address, 1);
        load.goes_on(100).await?;
        ensure!(load.end().await?.texts.contains_key(text), "none yet");
        Ok(())
    });
    shifted.await.map(drop)
}

async fn scale(ecs: &Ecs, to: i32) -> Result<()> {
    ecs.update_service("web", ecs::UpdateServiceRequest { desired_count: Some(to), ..Default::default() }).await?;
    ecs.stable("web").await.map(drop)
}

/// Sets an instance to DRAINING, and back once no task runs there.
async fn drain(ecs: &Ecs) -> Result<()> {
    let task = ecs.tasks_of("web").await?.pop().context("a task")?;
    let instance = task.container_instance_arn.context("its instance")?;
    for status in [ecs::ContainerInstanceStatus::Draining, ecs::ContainerInstanceStatus::Active] {
        let request = ecs::UpdateContainerInstancesStateRequest {
            cluster: Some(CLUSTER.to_owned()),
            container_instances: vec![instance.clone()],
            status: Some(status.into()),
        };
        let set =
            async |mut api: drydock_tests::client::Api| api.ecs.update_container_instances_state(request.clone()).await;
        anywhere(&ecs.apis, SETTLE_MAX, set).await?;
        let left = drydock_tests::wait::until("the instance is left", SETTLE_MAX, async || {
            let there = ecs.tasks_of("web").await?;
            let stays = there.iter().any(|task| task.container_instance_arn.as_ref() == Some(&instance));
            ensure!(!stays || status == ecs::ContainerInstanceStatus::Active, "it has tasks");
            Ok(())
        });
        left.await?;
    }
    ecs.stable("web").await.map(drop)
}

/// Stops the deployment of the service that is under way, and has it rolled back.
async fn roll_back(ecs: &Ecs) -> Result<()> {
    let service = ecs.service("web").await?;
    let request = ecs::ListServiceDeploymentsRequest { service: service.service_arn, ..Default::default() };
    let list =
        async |mut api: drydock_tests::client::Api| Ok(api.ecs.list_service_deployments(request.clone()).await?);
    let newest = anywhere(&ecs.apis, SETTLE_MAX, list).await?.into_inner().service_deployments.into_iter().next();
    let request = ecs::StopServiceDeploymentRequest {
        service_deployment_arn: newest.context("a deployment")?.service_deployment_arn,
        stop_type: Some(ecs::StopServiceDeploymentStopType::Rollback.into()),
    };
    let stop = async |mut api: drydock_tests::client::Api| Ok(api.ecs.stop_service_deployment(request.clone()).await?);
    anywhere(&ecs.apis, SETTLE_MAX, stop).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "full"]
async fn no_request_fails_whatever_changes() -> Result<()> {
    let mut cluster = Cluster::start(Options { alone: true, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let balancer = Balancer::make(&ecs.apis, 2).await?;
    let edge = start_edge(&cluster)?;
    create(&ecs, balancer.of_service("web", 80, false), json!({})).await?;
    answers(&balancer.address).await?;
    let load = Load::begin(&balancer.address, CLIENTS);
    load.goes_on(ANSWERS_EACH).await?;

    deploy(&ecs, "two").await?;
    ecs.stable("web").await?;
    scale(&ecs, 20).await?;
    scale(&ecs, 2).await?;
    drain(&ecs).await?;
    load.goes_on(ANSWERS_EACH).await?;

    // The leader dies in the midst of a deployment.
    deploy(&ecs, "three").await?;
    let leader = cluster.leader().await?;
    cluster.controllers[leader].kill()?;
    ecs.stable("web").await?;
    cluster.controllers[leader].start()?;
    cluster.agents[0].kill()?;
    load.goes_on(ANSWERS_EACH).await?;
    cluster.agents[0].start()?;
    cluster.ready().await?;

    cluster.controllers.iter_mut().try_for_each(drydock_tests::cluster::Member::kill)?;
    let since = Instant::now();
    while since.elapsed() < ALONE {
        load.goes_on(ANSWERS_EACH).await?;
    }
    cluster.controllers.iter_mut().try_for_each(drydock_tests::cluster::Member::start)?;
    cluster.ready().await?;
    deploy(&ecs, "four").await?;
    ecs.stable("web").await?;
    // After a long outage, the edge can reconnect later than this deployment ends.
    has_traffic(&balancer.address, "four").await?;
    load.goes_on(ANSWERS_MIN.saturating_sub(load.answered()).max(ANSWERS_EACH)).await?;

    let seen = load.end().await?;
    let all: u64 = seen.texts.values().sum();
    println!("{all} requests, none failed; the longest took {} ms", seen.longest.as_millis());
    ensure!(["one", "two", "three", "four"].iter().all(|text| seen.texts.contains_key(*text)), "{:?}", seen.texts);
    edge.terminate(drydock_tests::cluster::STOP_MAX).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "full"]
async fn a_canary_gets_its_share_and_no_shift_fails_a_request() -> Result<()> {
    let cluster = Cluster::start(Options::default()).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let balancer = Balancer::make(&ecs.apis, 3).await?;
    let edge = start_edge(&cluster)?;
    let canary = json!({"strategy": "CANARY", "bakeTimeInMinutes": 0,
        "canaryConfiguration": {"canaryPercent": 10.0, "canaryBakeTimeInMinutes": 60}});
    let groups = [(0, 1), (1, 0)].map(|(at, weight)| json!({"TargetGroupArn": balancer.groups[at], "Weight": weight}));
    let sticky =
        json!({"TargetGroups": groups, "TargetGroupStickinessConfig": {"Enabled": true, "DurationSeconds": 600}});
    set_action(&ecs, &balancer, json!({"Type": "forward", "ForwardConfig": sticky})).await?;
    create(&ecs, balancer.of_service("web", 80, true), canary).await?;
    answers(&balancer.address).await?;
    let load = Load::begin(&balancer.address, CLIENTS);
    deploy(&ecs, "two").await?;
    has_traffic(&balancer.address, "two").await?;
    load.end().await?;
    let load = Load::begin(&balancer.address, CLIENTS);
    load.goes_on(CANARY_REQUESTS).await?;
    let seen = load.end().await?;
    let (canary, all) = (seen.texts["two"], seen.texts.values().sum::<u64>());
    ensure!(CANARY_SHARE.contains(&(canary * 1_000 / all)), "{canary} of {all}");
    for text in ["one", "two"] {
        stays_with_its_cookie(&balancer.address, text).await?;
    }

    // Back in one step: nobody notices but by the answers.
    let load = Load::begin(&balancer.address, CLIENTS);
    roll_back(&ecs).await?;
    ecs.stable("web").await?;
    load.goes_on(ANSWERS_EACH).await?;
    load.end().await?;
    let load = Load::begin(&balancer.address, CLIENTS);
    load.goes_on(ANSWERS_EACH).await?;
    let seen = load.end().await?;
    ensure!(seen.texts.keys().eq(["one"]), "{:?}", seen.texts);

    // Blue/green, and once more while the first one bakes.
    let load = Load::begin(&balancer.address, CLIENTS);
    deploy_at_once(&ecs, "three", 60).await?;
    has_traffic(&balancer.address, "three").await?;
    deploy_at_once(&ecs, "four", 0).await?;
    ecs.stable("web").await?;
    has_traffic(&balancer.address, "four").await?;

    // Terraform takes the weights of a linear deployment for drift, and puts all traffic on one group.
    let linear =
        json!({"strategy": "LINEAR", "linearConfiguration": {"stepPercent": 50.0, "stepBakeTimeInMinutes": 60}});
    let (task_definition, deployment_configuration) =
        (Some(register(&ecs, "five").await?), Some(serde_json::from_value(linear)?));
    ecs.update_service(
        "web",
        ecs::UpdateServiceRequest { task_definition, deployment_configuration, ..Default::default() },
    )
    .await?;
    has_traffic(&balancer.address, "five").await?;
    set_action(&ecs, &balancer, json!({"Type": "forward", "TargetGroupArn": balancer.groups[0]})).await?;
    drydock_tests::wait::holds("the deployment is stopped", SETTLE_MAX, async || {
        let listed = cluster.command(&["service-deployment", "list", "web"])?.ok()?;
        ensure!(listed.lines().nth(1).is_some_and(|newest| newest.contains("STOPPED")), "{listed}");
        Ok(())
    })
    .await?;
    load.goes_on(ANSWERS_EACH).await?;
    assert_eq!(ecs.tasks_of("web").await?.len(), 4, "both revisions keep their tasks");
    load.end().await?;
    edge.terminate(drydock_tests::cluster::STOP_MAX).await?;
    cluster.finish().await
}
