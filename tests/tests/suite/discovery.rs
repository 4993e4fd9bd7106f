//! Tasks find each other on Docker, with an agent that has no capabilities, like one of a user who is only in the group `docker`.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs;
use drydock_tests::aws_port::{call_in, done};
use drydock_tests::balancer::{self, Balancer};
use drydock_tests::cluster::{CLUSTER, Cluster, Options};
use drydock_tests::docker::{self, Engine, IMAGE};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::process::Run;
use drydock_tests::wait;
use serde_json::{Value, json};

use crate::containers;

pub(crate) const SERVE: &str = "echo served > /index.html && exec busybox httpd -f -p 80 -h /";
const FETCH: &str = "busybox timeout 2 busybox wget -qO-";

/// A cluster whose service `api` has the name `api.shop.internal`, and is open to the security group `sg-app`.
pub(crate) struct Shop {
    pub(crate) engine: Engine,
    pub(crate) cluster: Cluster,
    pub(crate) ecs: Ecs,
    /// The first two numbers of the VPC's addresses.
    vpc: String,
    namespace: Value,
}

impl Shop {
    pub(crate) async fn start(number: u32) -> Result<Self> {
        let engine = containers::engine()?;
        let agent = json!({ "stop_tasks_on_exit": true });
        let options = Options { controllers: 1, instances: 1, runtime: "docker", agent, ..Options::default() };
        let mut cluster = Cluster::prepare(options).await?;
        if docker::may_enter_networks()? {
            let (script, program) = (cluster.folder().join("unprivileged"), drydock_tests::binary());
            let text =
                format!("#!/bin/sh\nexec setpriv --bounding-set=-all --inh-caps=-all '{}' \"$@\"\n", program.display());
            // Written by another process: a file that a thread here has open for writing can't be run.
            Run::of(Command::new("sh").args(["-c", "printf %s \"$1\" > \"$0\""]).arg(&script).arg(text))?.ok()?;
            std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755))?;
            cluster.agents[0].program = script;
        }
        cluster.begin().await?;
        // Others may test on the same engine.
        let vpc = format!("10.{}", 200 + std::process::id() % 10 * 5 + number);
        let rule = |group: &str, port: u16, source: Value| {
            let mut rule = source;
            (rule["groupId"], rule["ipProtocol"]) = (json!(group), json!("tcp"));
            (rule["fromPort"], rule["toPort"]) = (json!(port), json!(port));
            rule
        };
        let names = json!({
            "subnets": [{ "id": "subnet-a", "availabilityZone": "us-east-1a", "cidr": format!("{vpc}.16.0/20") }],
            "securityGroupRules": [
                rule("sg-api", 80, json!({ "referencedGroupId": "sg-app" })),
                rule("sg-side", 8_000, json!({ "referencedGroupId": "sg-app" })),
                rule("sg-api", 80, json!({ "referencedGroupId": balancer::SECURITY_GROUP })),
            ],
        });
        let file = cluster.folder().join("names.json");
        std::fs::write(&file, names.to_string())?;
        cluster.command(&["names", "put", "--file", &file.to_string_lossy()])?.ok()?;
        let mut shop = Self { engine, ecs: Ecs { apis: cluster.apis()? }, cluster, vpc, namespace: Value::Null };
        let operation =
            shop.cloud_map("CreatePrivateDnsNamespace", &json!({ "Name": "shop.internal", "Vpc": "vpc-1" }))?;
        shop.namespace = shop.cloud_map("GetOperation", &operation)?["Operation"]["Targets"]["NAMESPACE"].take();
        Ok(shop)
    }

    fn cloud_map(&self, operation: &str, request: &Value) -> Result<Value> {
        let target = format!("Route53AutoNaming_v20170314.{operation}");
        let response =
            call_in(&self.cluster.controllers[0].aws_address, "us-east-1/servicediscovery", &target, request)?;
        ensure!(response.status == 200, "{response:?}");
        response.json()
    }

    fn registry(&self, name: &str, kind: &str) -> Result<Value> {
        let records = json!({ "DnsRecords": [{ "Type": kind, "TTL": 1 }] });
        let request = json!({ "Name": name, "NamespaceId": self.namespace, "DnsConfig": records });
        Ok(self.cloud_map("CreateService", &request)?["Service"]["Arn"].take())
    }

    /// Starts a service of one task. With a security group its network mode is `awsvpc`, and otherwise `bridge`.
    pub(crate) async fn service(
        &self,
        name: &str,
        script: &str,
        group: Option<&str>,
        mut request: Value,
    ) -> Result<ecs::Task> {
        let container = json!({
            "name": "main", "image": IMAGE, "command": ["sh", "-c", script], "memory": 32, "stopTimeout": 2,
            "portMappings": [{ "name": "web", "containerPort": 80, "appProtocol": "http" }], "linuxParameters": { "initProcessEnabled": true },
        });
        let mode = if group.is_some() { "awsvpc" } else { "bridge" };
        self.ecs.register(&json!({ "family": name, "networkMode": mode, "containerDefinitions": [container] })).await?;
        (request["cluster"], request["desiredCount"]) = (json!(CLUSTER), json!(1));
        (request["serviceName"], request["taskDefinition"]) = (json!(name), json!(name));
        if let Some(group) = group {
            request["networkConfiguration"] =
                json!({ "awsvpcConfiguration": { "subnets": ["subnet-a"], "securityGroups": [group] } });
        }
        done(&self.cluster.controllers[0].aws_address, "CreateService", &request)?;
        self.ecs.stable(name).await?;
        self.ecs.tasks_of(name).await?.pop().context("a task")
    }

    /// Runs a script in a task, without its agent.
    pub(crate) fn run(&self, task: &ecs::Task, script: &str) -> Result<String> {
        let arguments = ["--host", &self.engine.host(), "exec", task.containers[0].runtime_id(), "sh", "-c", script];
        Run::of(Command::new("docker").args(arguments))?.ok()
    }

    pub(crate) async fn sees(&self, task: &ecs::Task, script: &str, expected: &str) -> Result<()> {
        let seen = wait::holds(script, SETTLE_MAX, async || {
            let output = self.run(task, script)?;
            ensure!(output.contains(expected), "{output}");
            Ok(())
        });
        seen.await.map(drop)
    }

    pub(crate) fn helpers(&self) -> Result<Vec<String>> {
        let folder = self.cluster.agents[0].data_dir.join("helper");
        let is_own =
            |one: &&Value| one["Mounts"].as_array().into_iter().flatten().any(|mount| mount["Source"] == json!(folder));
        let all = self.engine.containers(&["drydock.helper".to_owned()])?;
        Ok(all.iter().filter(is_own).filter_map(|one| one["Id"].as_str().map(str::to_owned)).collect())
    }

    pub(crate) async fn finish(mut self) -> Result<()> {
        self.cluster.agents[0].stop().await?;
        wait::holds("the helper is gone", SETTLE_MAX, async || {
            ensure!(self.helpers()?.is_empty(), "it is still there");
            Ok(())
        })
        .await?;
        self.cluster.finish().await
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn names_resolve_from_the_first_moment_and_while_the_agent_and_the_controllers_are_away() -> Result<()> {
    let mut shop = Shop::start(0).await?;
    let registries = json!({ "serviceRegistries": [{ "registryArn": shop.registry("api", "A")? }] });
    let api = shop.service("api", SERVE, Some("sg-api"), registries).await?;
    let address = api.containers[0].network_interfaces[0].private_ipv4_address();
    let first = "busybox nslookup -type=a api.shop.internal > /first; exec sleep 1000000";
    let app = shop.service("app", first, Some("sg-app"), json!({})).await?;
    let stranger = shop.service("stranger", first, Some("sg-other"), json!({})).await?;
    let fetch = format!("{FETCH} http://api.shop.internal/");
    shop.sees(&app, "cat /first", address).await?;
    shop.sees(&app, &fetch, "served").await?;
    assert!(shop.run(&stranger, &fetch).is_err(), "its security group has no rule");
    assert!(
        shop.run(&stranger, &format!("busybox nslookup -type=a api.shop.internal {}.0.2", shop.vpc))?.contains(address)
    );
    assert!(shop.run(&app, &format!("{FETCH} $ECS_CONTAINER_METADATA_URI_V4/task"))?.contains(app.task_arn()));
    assert!(shop.cluster.command(&["discover", "api.shop.internal"])?.ok()?.contains(address));
    let list = "--post-data {} --header 'Content-Type: application/x-amz-json-1.1' \
                --header 'X-Amz-Target: AmazonEC2ContainerServiceV20141113.ListClusters' $AWS_ENDPOINT_URL";
    shop.sees(&app, &format!("test $AWS_ACCESS_KEY_ID && {FETCH} {list}"), "cluster/default").await?;
    // Docker's own resolver still answers for the names of containers.
    let pause = format!("drydock-{}-pause", api.task_arn().rsplit('/').next().unwrap_or_default());
    assert!(shop.run(&app, &format!("busybox nslookup -type=a {pause}."))?.contains(address));

    shop.cluster.agents[0].kill()?;
    let attributes = json!({ "AWS_INSTANCE_IPV4": "192.0.2.7" });
    let instance = json!({ "ServiceId": shop.registry("db", "A")?, "InstanceId": "one", "Attributes": attributes });
    shop.cloud_map("RegisterInstance", &instance)?;
    shop.sees(&app, "busybox nslookup -type=a db.shop.internal", "192.0.2.7").await?;
    shop.cluster.controllers[0].kill()?;
    assert_eq!(shop.run(&app, &fetch)?, "served\n");

    let helpers = shop.helpers()?;
    shop.cluster.start_all()?;
    shop.cluster.ready().await?;
    shop.sees(&app, &format!("{FETCH} $ECS_CONTAINER_METADATA_URI_V4/task"), app.task_arn()).await?;
    assert_eq!((helpers.len(), shop.helpers()?), (1, helpers.clone()), "the agent keeps its helper");
    shop.engine.kill(&helpers[0])?;
    shop.sees(&app, &fetch, "served").await?;
    shop.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn tasks_reach_load_balancers_and_tasks_in_bridge_mode() -> Result<()> {
    let shop = Shop::start(1).await?;
    let edge = balancer::start_edge(&shop.cluster)?;
    let balancer = Balancer::make(&shop.ecs.apis, 0).await?;
    shop.service("api", SERVE, Some("sg-api"), json!({ "loadBalancers": [balancer.of_service("main", 80, false)] }))
        .await?;
    let registry = json!({ "registryArn": shop.registry("old", "SRV")?, "containerName": "main", "containerPort": 80 });
    let old = shop.service("old", SERVE, None, json!({ "serviceRegistries": [registry] })).await?;
    let app = shop.service("app", "exec sleep 1000000", Some("sg-other"), json!({})).await?;
    let port = old.containers[0].network_bindings[0].host_port();
    let host = format!("{}.old.shop.internal", old.task_arn().rsplit('/').next().unwrap_or_default());
    for task in [&app, &old] {
        shop.sees(task, &format!("{FETCH} http://{}/", balancer.address), "served").await?;
        shop.sees(task, "busybox nslookup -type=srv old.shop.internal", &format!("1 1 {port} {host}")).await?;
        shop.sees(task, &format!("{FETCH} http://{host}:{port}/"), "served").await?;
    }
    let api_port = shop.cluster.controllers[0].aws_address.rsplit(':').next().unwrap_or_default();
    let health = format!("{FETCH} http://{host}:{api_port}/_drydock/health");
    assert!(shop.run(&app, &health).is_err(), "only registered ports of the machine are relayed");
    edge.kill()?;
    shop.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn service_connect_loses_no_request_to_a_deployment_or_a_killed_task() -> Result<()> {
    let mut shop = Shop::start(2).await?;
    let connect = |offers: Value| json!({ "serviceConnectConfiguration": { "enabled": true, "namespace": "shop.internal", "services": offers } });
    let offer = |name: &str, ingress: Option<u16>| {
        let (aliases, timeout) =
            (json!([{ "dnsName": name, "port": 8_080 }]), json!({ "perRequestTimeoutSeconds": 10 }));
        connect(
            json!([{ "portName": "web", "discoveryName": name, "clientAliases": aliases, "timeout": timeout, "ingressPortOverride": ingress }]),
        )
    };
    shop.service("api", SERVE, Some("sg-api"), offer("api", None)).await?;
    shop.service("side", SERVE, Some("sg-side"), offer("side", Some(8_000))).await?;
    let old = shop.service("old", SERVE, None, offer("old", None)).await?;
    let ask = "while :; do test -e /go && { busybox wget -qO- http://api:8080/ || echo failed; } >> /log 2>&1; busybox usleep 50000; done";
    let app = shop.service("app", ask, Some("sg-app"), connect(json!([]))).await?;
    let stranger = shop.service("stranger", "exec sleep 1000000", Some("sg-other"), connect(json!([]))).await?;
    for (task, name) in [(&app, "api"), (&app, "side"), (&app, "old"), (&old, "old"), (&stranger, "old")] {
        shop.sees(task, &format!("{FETCH} http://{name}:8080/"), "served").await?;
    }
    assert!(shop.run(&stranger, &format!("{FETCH} http://api:8080/")).is_err(), "its security group has no rule");
    assert!(shop.cluster.command(&["discover", "side"])?.ok()?.contains(":8000"));

    shop.run(&app, ": > /go")?;
    let update = json!({ "cluster": CLUSTER, "service": "api", "desiredCount": 2, "forceNewDeployment": true });
    done(&shop.cluster.controllers[0].aws_address, "UpdateService", &update)?;
    shop.ecs.stable("api").await?;
    let victim = shop.ecs.tasks_of("api").await?.pop().context("a task")?;
    // Without the agent and the controller, nobody tells the proxy that the task is gone.
    shop.cluster.agents[0].kill()?;
    shop.cluster.controllers[0].kill()?;
    shop.engine.kill(victim.containers[0].runtime_id())?;
    shop.run(&app, "echo killed >> /log")?;
    shop.sees(&app, "test $(busybox sed 1,/killed/d /log | busybox wc -l) -gt 20 && echo enough", "enough").await?;
    assert_eq!(shop.run(&app, "busybox sort -u /log")?, "killed\nserved\n");
    shop.cluster.start_all()?;
    shop.cluster.ready().await?;
    shop.finish().await
}
