//! Fargate in a cluster that no agent has joined, as a script makes it that creates a cluster of its own: the agents of
//! `default` run its tasks, through their own and the leader's death.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use drydock_client::client::{Client, Kind};
use drydock_kit::proto::recorded::WriteResourceRequest;
use drydock_tests::aws_port::done;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::http::Connection;
use drydock_tests::wait;
use serde_json::{Value, json};

/// Waits until the service has `count` tasks and all are RUNNING; gives each with its container and its start.
async fn running(address: &str, count: usize) -> Result<BTreeSet<String>> {
    let what = format!("{count} tasks are RUNNING");
    let found = wait::until(&what, SETTLE_MAX, async || {
        let listed = done(address, "ListTasks", &json!({ "cluster": "app", "serviceName": "web" }))?;
        let arns = listed["taskArns"].as_array().context("ARNs")?.clone();
        ensure!(arns.len() == count, "{listed}");
        if count == 0 {
            return Ok(BTreeSet::new());
        }
        let tasks = done(address, "DescribeTasks", &json!({ "cluster": "app", "tasks": arns }))?;
        let tasks: Vec<Value> = tasks["tasks"].as_array().context("tasks")?.clone();
        ensure!(tasks.iter().all(|task| task["lastStatus"] == "RUNNING"), "{tasks:?}");
        let of =
            |task: &Value| format!("{} {} {}", task["taskArn"], task["containers"][0]["runtimeId"], task["startedAt"]);
        Ok(tasks.iter().map(of).collect())
    });
    Ok(found.await?.0)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_without_agents_runs_on_fargate() -> Result<()> {
    let mut cluster = Cluster::start(Options::default()).await?;
    let leader = cluster.leader().await?;
    let address = cluster.controllers[(leader + 1) % 3].aws_address.clone();
    done(&address, "CreateCluster", &json!({ "clusterName": "app" }))?;
    let definition = json!({ "family": "web", "networkMode": "awsvpc", "requiresCompatibilities": ["FARGATE"],
        "cpu": "256", "memory": "512",
        "containerDefinitions": [{ "name": "main", "image": "busybox", "essential": true }] });
    done(&address, "RegisterTaskDefinition", &definition)?;
    let network = json!({ "awsvpcConfiguration": { "subnets": ["subnet-1", "subnet-2", "subnet-3"] } });
    let service = json!({ "cluster": "app", "serviceName": "web", "taskDefinition": "web", "desiredCount": 3,
        "launchType": "FARGATE", "networkConfiguration": network });
    let created = done(&address, "CreateService", &service)?["service"].take();
    assert_eq!((&created["runningCount"], &created["pendingCount"]), (&json!(0), &json!(0)));
    let before = running(&address, 3).await?;
    let instances = done(&address, "ListContainerInstances", &json!({ "cluster": "app" }))?;
    assert_eq!(instances["containerInstanceArns"], json!([]), "nobody is told of the hosts");

    for agent in &mut cluster.agents {
        agent.kill()?;
    }
    cluster.controllers[leader].kill()?;
    cluster.start_all()?;
    cluster.ready().await?;
    assert_eq!(running(&address, 3).await?, before, "agents and leader came back, and nothing was started anew");

    let task = before.first().and_then(|one| one.split('"').nth(1)).context("a task")?.to_owned();
    let logs = cluster.command(&["logs", "--cluster", "app", &task])?;
    ensure!(logs.code == 0, "{}", logs.stderr);
    done(&address, "StopTask", &json!({ "cluster": "app", "task": task }))?;
    let after = wait::until("another takes its place", SETTLE_MAX, async || {
        let after = running(&address, 3).await?;
        ensure!(after != before, "not yet");
        Ok(after)
    })
    .await?
    .0;
    assert_eq!(after.intersection(&before).count(), 2, "the others run on");
    let update = json!({ "cluster": "app", "service": "web", "desiredCount": 0 });
    done(&address, "UpdateService", &update)?;
    running(&address, 0).await?;
    cluster.finish().await
}

/// The dashboard's first page, without filters.
pub(crate) async fn first_page(address: &str) -> Result<String> {
    let request = format!("GET / HTTP/1.1\r\nHost: {address}\r\nAccept: text/html\r\n\r\n");
    Ok(String::from_utf8(Connection::dial(address).await?.call(request.as_bytes()).await?.body)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn another_region_has_fargate_with_its_own_zones_and_secrets() -> Result<()> {
    let cluster = Cluster::start(Options::default()).await?;
    let there =
        |line: &str| cluster.command(&line.split(' ').chain(["--region", "eu-west-1"]).collect::<Vec<_>>())?.ok();
    let file = |name: &str, text: &str| -> Result<String> {
        let path = cluster.folder().join(name);
        std::fs::write(&path, text)?;
        Ok(path.to_string_lossy().into_owned())
    };
    let definition = json!({ "family": "web", "networkMode": "awsvpc", "requiresCompatibilities": ["FARGATE"],
        "cpu": "256", "memory": "512", "executionRoleArn": crate::stores::ROLE,
        "containerDefinitions": [{ "name": "main", "image": "busybox", "secrets": [{ "name": "LEVEL", "valueFrom": "/level" }] }] });
    let network = json!({ "awsvpcConfiguration": { "subnets": ["subnet-1", "subnet-2", "subnet-3"] } });
    let service = json!({ "serviceName": "web", "taskDefinition": "web", "desiredCount": 3, "launchType": "FARGATE",
        "networkConfiguration": network });
    there("cluster create default")?;
    there(&format!("parameter put /level --file {}", file("level", "info")?))?;
    there(&format!("task-definition register -f {}", file("task.json", &definition.to_string())?))?;
    there(&format!("service create -f {} --wait --timeout 60s", file("service.json", &service.to_string())?))?;

    let ids = there("task list --quiet")?.split_whitespace().collect::<Vec<_>>().join(" ");
    ensure!(there(&format!("logs {ids} --tail 30"))?.contains("main"));
    let listed: Value = serde_json::from_str(&there(&format!("task describe {ids} --output json"))?)?;
    let tasks = listed["tasks"].as_array().context("tasks")?;
    let zones: BTreeSet<&str> = tasks.iter().filter_map(|task| task["availabilityZone"].as_str()).collect();
    assert_eq!(zones, ["eu-west-1a", "eu-west-1b", "eu-west-1c"].into());
    ensure!(there("service explain web")?.contains("steady state") && there("logs web")?.contains("main"));
    let (status, services) = (cluster.command(&["status"])?.ok()?, cluster.command(&["service", "list"])?.ok()?);
    ensure!(status.contains("drydock status --region eu-west-1") && !services.contains("web"), "{status}{services}");
    let page = |path: &str| drydock_tests::aws_port::get(&cluster.controllers[0].aws_address, path);
    let (shown, at_home) =
        (page("/_drydock/service?region=eu-west-1&service=web")?, page("/_drydock/service?service=web")?);
    ensure!(shown.body.contains(r#"href="/_drydock/logs?region=eu-west-1&amp;service=web""#), "{}", shown.body);
    assert_eq!((shown.status, at_home.status), (200, 404));

    // Nobody has to know the region to see the service, or that it depends on something that is only recorded.
    ensure!(status.contains("1 services, tasks: 3 RUNNING  in eu-west-1"), "{status}");
    let address = &cluster.controllers[0].aws_address;
    let (now, fleet) = (first_page(address).await?, page("/_drydock/fleet?region=eu-west-1")?.body);
    ensure!(
        now.contains("Everything is healthy")
            && now.contains("1 service, 3 tasks")
            && now.contains(">web in eu-west-1<"),
        "{now}"
    );
    ensure!(fleet.contains("Fleet: 3 machines"), "{fleet}");
    let request =
        json!({ "DBInstanceIdentifier": "shop", "Engine": "postgres", "DBInstanceClass": "db.t3.micro" }).to_string();
    let database =
        WriteResourceRequest { service: "rds".to_owned(), operation: "CreateDBInstance".to_owned(), request };
    Client::new(&cluster.controllers[0].api_address, false)?.ask(Kind::Once, database).await?;
    let mut definition = definition;
    definition["containerDefinitions"][0]["environment"] =
        json!([{ "name": "DATABASE", "value": "arn:aws:rds:us-east-1:000000000000:db:shop" }]);
    cluster.command(&["service", "deploy", "web", "--file", &file("next.json", &definition.to_string())?])?.ok()?;
    let (explained, status) = (cluster.command(&["service", "explain", "web"])?.ok()?, cluster.command(&["status"])?);
    let warning = "RDS database instance shop in us-east-1 is only recorded";
    ensure!(explained.contains(warning) && status.stderr.contains(warning), "{explained}{}", status.stderr);
    wait::holds("the dashboard warns", SETTLE_MAX, async || {
        let now = first_page(address).await?;
        ensure!(now.contains(warning) && !now.contains("Everything is healthy"), "{now}");
        Ok(())
    })
    .await?;
    there("service scale web 0 --wait")?;
    cluster.finish().await
}
