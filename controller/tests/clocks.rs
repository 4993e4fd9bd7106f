//! Controllers whose machines have wrong clocks: what waits isn't cut short, and new things are stamped right as soon as most
//! clocks are.
#![allow(clippy::unwrap_used, clippy::expect_used, missing_docs)]

use std::time::{SystemTime, UNIX_EPOCH};

use crate::support::{Cluster, Member, eventually};
use drydock_proto::ecs;
use drydock_proto::secretsmanager::secrets_manager_client::SecretsManagerClient;
use drydock_proto::secretsmanager::{CreateSecretRequest, DeleteSecretRequest, RestoreSecretRequest};

const MINUTE_MS: i64 = 60_000;
const DAY_MS: i64 = 1_440 * MINUTE_MS;

/// How far new things are stamped ahead of the right time, in milliseconds; `passed` has passed for the machines alone.
async fn stamped_ahead(member: &Member, passed: i64) -> i64 {
    let container = ecs::ContainerDefinition {
        name: Some("app".to_owned()),
        image: Some("app".to_owned()),
        memory: Some(64),
        ..Default::default()
    };
    let request = ecs::RegisterTaskDefinitionRequest {
        family: Some("app".to_owned()),
        container_definitions: vec![container],
        ..Default::default()
    };
    let registered = eventually("a task definition is registered", || async {
        member.ecs().register_task_definition(request.clone()).await.ok()
    });
    let at = registered.await.into_inner().task_definition.unwrap().registered_at.unwrap();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    at.seconds * 1_000 - i64::try_from(now.as_millis()).unwrap() - passed
}

/// A service whose first deployment pauses at a hook.
async fn pause_a_deployment(member: &Member) {
    let mut hook = ecs::DeploymentLifecycleHook::default();
    hook.set_target_type(ecs::DeploymentLifecycleHookTargetType::Pause);
    hook.push_lifecycle_stages(ecs::DeploymentLifecycleHookStage::PostScaleUp);
    let mut configuration = ecs::DeploymentConfiguration {
        bake_time_in_minutes: Some(0),
        lifecycle_hooks: Some(ecs::DeploymentLifecycleHookList { items: vec![hook] }),
        ..Default::default()
    };
    configuration.set_strategy(ecs::DeploymentStrategy::BlueGreen);
    let request = ecs::CreateServiceRequest {
        service_name: Some("blue".to_owned()),
        task_definition: Some("app".to_owned()),
        desired_count: Some(0),
        deployment_configuration: Some(configuration),
        ..Default::default()
    };
    member.ecs().create_cluster(ecs::CreateClusterRequest::default()).await.unwrap();
    member.ecs().create_service(request).await.unwrap();
    eventually("the deployment pauses", || async { is_paused(member).await.then_some(()) }).await;
}

async fn is_paused(member: &Member) -> bool {
    let request = ecs::ListServiceDeploymentsRequest { service: Some("blue".to_owned()), ..Default::default() };
    let Ok(listed) = member.ecs().list_service_deployments(request).await else { return false };
    let arns = listed.into_inner().service_deployments.into_iter().filter_map(|brief| brief.service_deployment_arn);
    let request = ecs::DescribeServiceDeploymentsRequest { service_deployment_arns: arns.collect() };
    let Ok(described) = member.ecs().describe_service_deployments(request).await else { return false };
    let all = described.into_inner().service_deployments;
    all.iter().any(|one| {
        one.status() == ecs::ServiceDeploymentStatus::InProgress
            && one.lifecycle_stage() == ecs::ServiceDeploymentLifecycleStage::PostScaleUp
    })
}

async fn start_at(member: &mut Member, wall_ahead_ms: i64) {
    member.stop().await;
    member.config.clocks.set_wall(wall_ahead_ms);
    member.restart().await;
}

/// As a machine does that starts before NTP has answered.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_with_a_clock_that_is_weeks_ahead_ends_nothing() {
    let mut cluster = Cluster::start(1).await;
    let member = &mut cluster.members[0];
    assert!(stamped_ahead(member, 0).await.abs() < MINUTE_MS);
    let mut secrets = SecretsManagerClient::new(member.channel());
    let (name, secret_id) = (Some("db".to_owned()), Some("db".to_owned()));
    secrets.create_secret(CreateSecretRequest { name, ..Default::default() }).await.unwrap();
    let window = Some(30);
    let delete =
        DeleteSecretRequest { secret_id: secret_id.clone(), recovery_window_in_days: window, ..Default::default() };
    secrets.delete_secret(delete).await.unwrap();
    pause_a_deployment(member).await;

    start_at(member, 40 * DAY_MS).await;
    eventually("its clock is believed", || async { (stamped_ahead(member, 0).await > 39 * DAY_MS).then_some(()) })
        .await;
    assert!(is_paused(member).await, "nothing ran meanwhile: no deadline has passed");

    start_at(member, 0).await;
    let restored = eventually("it serves", || async {
        let mut secrets = SecretsManagerClient::new(member.channel());
        match secrets.restore_secret(RestoreSecretRequest { secret_id: secret_id.clone() }).await {
            Err(status) if status.code() == tonic::Code::Unavailable => None,
            other => Some(other),
        }
    });
    restored.await.unwrap();
    assert!(is_paused(member).await);
    let status = member.status().await.unwrap();
    assert!(status.time_ahead_ms.is_some_and(|ahead| ahead > 39 * DAY_MS), "{status:?}");

    // Once the clock has been right for ten minutes.
    let passed = 11 * MINUTE_MS;
    member.config.clocks.pass(passed.unsigned_abs());
    eventually("new things are stamped right", || async {
        (stamped_ahead(member, passed).await.abs() < MINUTE_MS).then_some(())
    })
    .await;
    assert!(is_paused(member).await);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_clock_goes_wrong_says_so_and_leads_no_longer() {
    let cluster = Cluster::start(3).await;
    let wrong = cluster.leader().await;
    assert!(stamped_ahead(&cluster.members[wrong], 0).await.abs() < MINUTE_MS);
    cluster.members[wrong].config.clocks.set_wall(120 * MINUTE_MS + MINUTE_MS / 2);
    eventually("another one leads", || async { (cluster.leader().await != wrong).then_some(()) }).await;
    let other = cluster.leader().await;
    assert!(stamped_ahead(&cluster.members[other], 0).await.abs() < MINUTE_MS);
    let status = cluster.members[other].status().await.unwrap();
    let name = &cluster.members[wrong].config.name;
    let controller = status.controllers.iter().find(|one| one.name == *name).unwrap();
    assert_eq!(controller.trouble, "has a clock that is 2 h 0 min ahead of most");
    let ahead = controller.clock_ahead_ms.unwrap();
    assert!((119 * MINUTE_MS..121 * MINUTE_MS).contains(&ahead), "{ahead}");
    assert_eq!(status.controllers.iter().filter(|one| one.trouble.is_empty()).count(), 2);
    eventually("its metrics have the distance", || async {
        let request = b"GET /metrics HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n";
        let metrics = crate::aws::raw(&cluster.members[wrong], request).await.body;
        let seconds = metrics.lines().find_map(|line| line.strip_prefix("drydock_clock_ahead_seconds "));
        (7_140.0..7_320.0).contains(&seconds.expect(&metrics).parse::<f64>().unwrap()).then_some(())
    })
    .await;
    cluster.stop().await;
}
