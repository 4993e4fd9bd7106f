//! Tasks as targets of a load balancer: what is said of those that are ill, drains that end early, and, on Docker, whose port a
//! request reaches and whom a security group lets in.

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs;
use drydock_proto::elasticloadbalancingv2::{ModifyTargetGroupInput, TargetTypeEnum};
use drydock_tests::balancer::{Balancer, Load, SECURITY_GROUP, answers, start_edge};
use drydock_tests::client::{Api, anywhere};
use drydock_tests::cluster::{Cluster, Options, STOP_MAX};
use drydock_tests::docker::IMAGE;
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::process::Process;
use drydock_tests::wait;
use serde_json::{Value, json};

use crate::containers::{clean_up, engine};

/// Registers a family of one container that has the port 80.
async fn register(ecs: &Ecs, family: &str, mode: &str, mut container: Value) -> Result<String> {
    for (name, value) in
        [("name", json!("web")), ("image", json!(IMAGE)), ("memory", json!(32)), ("stopTimeout", json!(2))]
    {
        container[name] = value;
    }
    container["portMappings"] = json!([{ "containerPort": 80, "hostPort": container["portMappings"][0]["hostPort"] }]);
    ecs.register(&json!({ "family": family, "networkMode": mode, "containerDefinitions": [container] })).await
}

/// A container that answers with a text.
fn serving(text: &str, host_port: i32) -> Value {
    let script = format!("busybox mkdir /www; echo -n {text} >/www/index.html; exec busybox httpd -f -h /www");
    json!({ "command": ["sh", "-c", script], "portMappings": [{ "hostPort": host_port }] })
}

fn network(group: &str) -> Value {
    json!({ "awsvpcConfiguration": { "subnets": ["subnet-1"], "securityGroups": [group] } })
}

/// Creates the service `web` behind the load balancer.
async fn create(ecs: &Ecs, balancer: &Balancer, mut service: Value) -> Result<()> {
    (service["serviceName"], service["taskDefinition"]) = (json!("web"), json!("web"));
    let load_balancers = vec![balancer.of_service("web", 80, false)];
    let request = ecs::CreateServiceRequest { load_balancers, ..serde_json::from_value(service)? };
    anywhere(&ecs.apis, SETTLE_MAX, async |mut api: Api| api.ecs.create_service(request.clone()).await).await.map(drop)
}

/// Stops all tasks, and gives their ARNs.
async fn stop_all(ecs: &Ecs) -> Result<Vec<String>> {
    ecs.update_service("web", ecs::UpdateServiceRequest { desired_count: Some(0), ..Default::default() }).await?;
    let mut all = ecs.task_arns(None, ecs::DesiredStatus::Running).await?;
    all.extend(ecs.task_arns(None, ecs::DesiredStatus::Stopped).await?);
    for task in &all {
        ecs.stop(task, "over").await?;
        ecs.reaches(task, "STOPPED").await?;
    }
    Ok(all)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_wait_and_explain_name_what_a_target_answers_within_its_grace_period() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let balancer = Balancer::make(&ecs.apis, 0).await?;
    let check = ModifyTargetGroupInput {
        target_group_arn: Some(balancer.groups[0].clone()),
        health_check_interval_seconds: Some(5),
        health_check_timeout_seconds: Some(2),
        ..Default::default()
    };
    anywhere(&ecs.apis, SETTLE_MAX, async |mut api: Api| api.elb.modify_target_group(check.clone()).await).await?;
    register(&ecs, "web", "awsvpc", json!({ "dockerLabels": { "drydock.sim/http-status": "404" } })).await?;
    let service =
        json!({ "desiredCount": 1, "healthCheckGracePeriodSeconds": 3_600, "networkConfiguration": network("sg-web") });
    create(&ecs, &balancer, service).await?;
    let told = ["1 task: unhealthy in the target group blue.", "Health checks failed with these codes: [404]."];
    wait::holds("the target is unhealthy", SETTLE_MAX, async || {
        let explained = cluster.command(&["service", "explain", "web"])?.ok()?;
        ensure!(told.iter().all(|line| explained.contains(line)), "{explained}");
        Ok(())
    })
    .await?;
    let command = cluster.client(&["service", "scale", "web", "1", "--wait"]);
    let waiting = drydock_tests::process::Process::start("wait", command, &cluster.folder().join("wait.log"))?;
    wait::holds("a wait without a terminal says it", SETTLE_MAX, async || {
        ensure!(waiting.output().contains(&format!("service web is held up:\n- {}", told[0])), "{}", waiting.output());
        Ok(())
    })
    .await?;
    waiting.kill()?;
    stop_all(&ecs).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_task_that_fails_in_one_of_two_groups_rolls_its_deployment_back() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let balancer = Balancer::make(&ecs.apis, 0).await?;
    // Only the second group minds a 404.
    for (group, codes) in balancer.groups.iter().zip(["200,404", "200"]) {
        let check = json!({ "TargetGroupArn": group, "Matcher": { "HttpCode": codes }, "HealthCheckIntervalSeconds": 5,
            "HealthCheckTimeoutSeconds": 2 });
        let check: ModifyTargetGroupInput = serde_json::from_value(check)?;
        anywhere(&ecs.apis, SETTLE_MAX, async |mut api: Api| api.elb.modify_target_group(check.clone()).await).await?;
    }
    let good = register(&ecs, "web", "awsvpc", json!({})).await?;
    let to = |group: &String| json!({ "targetGroupArn": group, "containerName": "web", "containerPort": 80 });
    let breaker = json!({ "deploymentCircuitBreaker": { "enable": true, "rollback": true } });
    let service = json!({ "serviceName": "web", "taskDefinition": "web", "desiredCount": 3, "deploymentConfiguration": breaker,
        "networkConfiguration": network("sg-web"), "loadBalancers": balancer.groups.iter().map(to).collect::<Vec<_>>() });
    let request: ecs::CreateServiceRequest = serde_json::from_value(service)?;
    anywhere(&ecs.apis, SETTLE_MAX, async |mut api: Api| api.ecs.create_service(request.clone()).await).await?;
    ecs.stable("web").await?;
    let bad = register(&ecs, "web", "awsvpc", json!({ "dockerLabels": { "drydock.sim/http-status": "404" } })).await?;
    let ended = cluster.command(&["service", "update", "web", "-t", &bad, "--wait", "--timeout", "120s"])?;
    ensure!(
        ended.code == 4 && ended.stderr.contains("ROLLBACK") && ended.stderr.contains("targetgroup/green"),
        "{}",
        ended.stderr
    );
    assert_eq!(ecs.stable("web").await?.task_definition(), good);
    stop_all(&ecs).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_long_drain_ends_with_its_last_request_where_that_is_wanted() -> Result<()> {
    let mut cluster = Cluster::prepare(Options::default()).await?;
    cluster
        .controllers
        .iter()
        .try_for_each(|one| one.configure(&json!({ "settings": { "end_drains_early": true, "fast": true } })))?;
    cluster.begin().await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let balancer = Balancer::make(&ecs.apis, 3_600).await?;
    let edge = start_edge(&cluster)?;
    register(&ecs, "web", "awsvpc", json!({ "dockerLabels": { "drydock.sim/http-delay-ms": "3000" } })).await?;
    create(&ecs, &balancer, json!({ "desiredCount": 2, "networkConfiguration": network("sg-web") })).await?;
    ecs.stable("web").await?;
    answers(&balancer.address).await?;
    let load = Load::begin(&balancer.address, 8);
    load.goes_on(8).await?;
    let task = ecs.tasks_of("web").await?.pop().context("a task")?;
    ecs.stop(task.task_arn(), "replaced").await?;
    ecs.reaches(task.task_arn(), "STOPPED").await?;
    load.end().await?;
    stop_all(&ecs).await?;
    edge.terminate(STOP_MAX).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn no_request_reaches_the_next_owner_of_a_dynamic_port() -> Result<()> {
    let engine = engine()?;
    let cluster =
        Cluster::start(Options { controllers: 1, instances: 1, runtime: "docker", ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let balancer = Balancer::make_for(&ecs.apis, 1, TargetTypeEnum::Instance).await?;
    let edge = start_edge(&cluster)?;
    register(&ecs, "web", "bridge", serving("web", 0)).await?;
    create(&ecs, &balancer, json!({ "desiredCount": 2 })).await?;
    ecs.stable("web").await?;
    answers(&balancer.address).await?;
    let task = ecs.tasks_of("web").await?.pop().context("a task")?;
    let port = task.containers[0].network_bindings.first().context("its port")?.host_port();
    let load = Load::begin(&balancer.address, 1);
    ecs.stop(task.task_arn(), "its port is wanted").await?;
    ecs.reaches(task.task_arn(), "STOPPED").await?;
    register(&ecs, "other", "bridge", serving("other", port)).await?;
    ecs.run("other", 1).await?;
    answers(&format!("127.0.0.1:{port}")).await?;
    load.goes_on(100).await?;
    let seen = load.end().await?;
    ensure!(seen.texts.keys().eq(["web"]), "{:?}", seen.texts);
    clean_up(&engine, &stop_all(&ecs).await?)?;
    edge.terminate(STOP_MAX).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn status_names_a_machine_whose_edge_has_stopped() -> Result<()> {
    let agent = json!({ "machine": "127.0.0.2" });
    let cluster = Cluster::start(Options { instances: 1, agent, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let balancer = Balancer::make(&ecs.apis, 0).await?;
    register(&ecs, "web", "awsvpc", json!({})).await?;
    create(&ecs, &balancer, json!({ "desiredCount": 1, "networkConfiguration": network("sg-web") })).await?;
    let (here, folder) = (start_edge(&cluster)?, cluster.folder().join("far"));
    let warning = "127.0.0.2 runs no edge";
    crate::says(&cluster, &["status"], &[warning]).await?;
    let mut command = cluster.client(&["edge", "--machine", "127.0.0.2", "--data-dir"]);
    command.arg(&folder);
    let far = Process::start("far edge", command, &folder.with_extension("log"))?;
    wait::until("both edges run", SETTLE_MAX, async || cluster.command(&["status"])?.ok()).await?;

    far.terminate(STOP_MAX).await?;
    crate::says(&cluster, &["status"], &[warning]).await?;
    assert_eq!(cluster.command(&["status"])?.code, 1);
    let page = crate::guests::first_page(&cluster.controllers[0].aws_address).await?;
    ensure!(page.contains(warning) && !page.contains("Everything is healthy"), "{page}");

    let traffic = cluster.command(&["service", "traffic", "web", "--wide"])?.ok()?;
    ensure!(traffic.contains("PRIORITY") && traffic.contains("default"), "{traffic}");
    here.terminate(STOP_MAX).await?;
    cluster.finish().await
}

/// A simulated task answers for as long as anybody asks: only a container shows a request that comes too late.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn no_request_fails_while_containers_are_replaced() -> Result<()> {
    let engine = engine()?;
    let mut cluster =
        Cluster::start(Options { controllers: 1, instances: 1, runtime: "docker", ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let balancer = Balancer::make_for(&ecs.apis, 5, TargetTypeEnum::Instance).await?;
    let edge = start_edge(&cluster)?;
    register(&ecs, "web", "bridge", serving("one", 0)).await?;
    create(&ecs, &balancer, json!({ "desiredCount": 2 })).await?;
    ecs.stable("web").await?;
    answers(&balancer.address).await?;
    // As many as busybox's server has room for in its backlog.
    let load = Load::begin(&balancer.address, 8);
    let task_definition = Some(register(&ecs, "web", "bridge", serving("two", 0)).await?);
    ecs.update_service("web", ecs::UpdateServiceRequest { task_definition, ..Default::default() }).await?;
    cluster.agents[0].kill()?;
    load.goes_on(100).await?;
    cluster.agents[0].start()?;
    ecs.stable("web").await?;
    for task in ecs.task_arns(None, ecs::DesiredStatus::Stopped).await? {
        ecs.reaches(&task, "STOPPED").await?;
    }
    load.goes_on(100).await?;
    let seen = load.end().await?;
    ensure!(seen.texts.keys().eq(["one", "two"]), "{:?}", seen.texts);
    clean_up(&engine, &stop_all(&ecs).await?)?;
    edge.terminate(STOP_MAX).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker, root"]
async fn a_security_group_may_let_in_the_load_balancer_alone() -> Result<()> {
    let engine = engine()?;
    let cluster =
        Cluster::start(Options { controllers: 1, instances: 1, runtime: "docker", ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    // Others may test on the same engine.
    let vpc = format!("10.{}", 100 + std::process::id() % 60);
    let subnet = |at: u32| json!({ "id": format!("subnet-{at}"), "availabilityZone": format!("us-east-1{}", ["a", "b"][at as usize - 1]), "cidr": format!("{vpc}.{at}.0/24") });
    let rule = json!({ "groupId": "sg-web", "ipProtocol": "tcp", "fromPort": 80, "toPort": 80, "referencedGroupId": SECURITY_GROUP });
    let file = cluster.folder().join("names.json");
    std::fs::write(&file, json!({ "subnets": [subnet(1), subnet(2)], "securityGroupRules": [rule] }).to_string())?;
    cluster.command(&["names", "put", "--file", &file.to_string_lossy()])?.ok()?;
    let balancer = Balancer::make(&ecs.apis, 0).await?;
    let edge = start_edge(&cluster)?;
    register(&ecs, "web", "awsvpc", serving("web", 80)).await?;
    create(&ecs, &balancer, json!({ "desiredCount": 1, "networkConfiguration": network("sg-web") })).await?;
    ecs.stable("web").await?;
    answers(&balancer.address).await?;

    let target = ecs.tasks_of("web").await?.pop().context("a task")?;
    let address = target.containers[0].network_interfaces.first().context("its address")?.private_ipv4_address();
    register(&ecs, "client", "awsvpc", json!({ "command": ["busybox", "nc", "-w", "2", address, "80", "-e", "true"] }))
        .await?;
    for (group, gets_in) in [(SECURITY_GROUP, true), ("sg-other", false)] {
        let request = json!({ "taskDefinition": "client", "networkConfiguration": network(group) });
        let task = ecs.run_as(serde_json::from_value(request)?).await?.remove(0);
        let ended = ecs.reaches(task.task_arn(), "STOPPED").await?;
        assert_eq!(ended.containers[0].exit_code, Some((!gets_in).into()), "{group}");
    }
    clean_up(&engine, &stop_all(&ecs).await?)?;
    edge.terminate(STOP_MAX).await?;
    cluster.finish().await
}
