//! An application on two machines, which are network namespaces with a Docker engine each: `front` calls `api`, which calls `store`.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::docker::{self, IMAGE};
use drydock_tests::stage::{self, Stage};
use drydock_tests::wait;
use serde_json::{Value, json};

use crate::operations::Machines;

const AGENTS: [&str; 2] = ["10.0.0.1", "10.0.0.2"];
const CONTROLLERS: [&str; 3] = ["10.0.0.3", "10.0.0.4", "10.0.0.9"];
const ENDPOINT: &str = "--endpoint 10.0.0.3:7700,10.0.0.4:7700,10.0.0.9:7700";
const WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(180);
/// What `store` serves takes many packets, so a wrong MTU shows.
const STORE: &str = "busybox head -c 200000 /dev/zero > /index.html && exec busybox httpd -f -p 80 -h /";
const API: &str = r#"busybox mkdir /cgi-bin && echo '#!/bin/sh
size=$(busybox wget -qO- http://store.shop.internal/ | busybox wc -c)
printf "Content-Length: 7\r\n\r\n%06d\n" $size' > /cgi-bin/size && busybox chmod +x /cgi-bin/size && exec busybox httpd -f -p 80 -h /"#;
const FRONT: &str = "while :; do began=$(busybox date +%s); test -e /go && { busybox timeout 20 busybox wget -qO- http://api.shop.internal/cgi-bin/size \
                     || echo failed at $began; } >> /log 2>&1; busybox usleep 100000; done";
/// The line that `front` logs for a request that went through the whole chain.
/// A machine without tasks.
const STRANGER: &str = CONTROLLERS[0];
const SERVED: &str = "200000\n";

struct Shop {
    machines: Machines,
    by_service_connect: bool,
    namespace: Value,
}

impl Shop {
    async fn start(by_service_connect: bool) -> Result<Self> {
        let machines = Machines::start().await?;
        let mut shop = Self { machines, by_service_connect, namespace: Value::Null };
        let image = tempfile::NamedTempFile::new_in(stage::scratch())?;
        std::fs::write(&image, docker::busybox()?)?;
        for machine in AGENTS {
            shop.machines.write(machine, Path::new("/etc/docker/daemon.json"), "{}")?;
            shop.spawn(machine, "dockerd", "dockerd --data-root /srv/docker --storage-driver vfs --debug=false")?;
        }
        for machine in CONTROLLERS {
            shop.start_controller(machine)?;
        }
        shop.until(AGENTS[0], &format!("{} cluster create", drydock())).await?;
        for machine in AGENTS {
            shop.until(machine, &format!("docker import - {IMAGE} < '{}'", image.path().display())).await?;
            shop.start_agent(machine, "")?;
        }
        let rule = |group: &str, source: &str| json!({ "groupId": group, "ipProtocol": "tcp", "fromPort": 80, "referencedGroupId": source });
        let names = json!({
            "subnets": [{ "id": "subnet-a", "availabilityZone": "local-1a", "cidr": "10.77.16.0/20" }],
            "securityGroupRules": [rule("sg-api", "sg-front"), rule("sg-store", "sg-api")],
        });
        shop.machines.write(AGENTS[0], Path::new("names.json"), &names.to_string())?;
        shop.run(AGENTS[0], &format!("{} names put --file names.json", drydock()))?;
        let operation =
            shop.cloud_map("CreatePrivateDnsNamespace", &json!({ "Name": "shop.internal", "Vpc": "vpc-1" }))?;
        shop.namespace = shop.cloud_map("GetOperation", &operation)?["Operation"]["Targets"]["NAMESPACE"].take();
        shop.until(AGENTS[0], &format!("test $({} container-instance list | grep -c ACTIVE) = 2", drydock())).await?;
        Ok(shop)
    }

    fn run(&self, machine: &str, line: &str) -> Result<String> {
        self.machines.on(machine, line)?.ok().with_context(|| format!("{machine}: {line}"))
    }

    async fn until(&self, machine: &str, line: &str) -> Result<()> {
        let held = wait::holds(line, WAIT_MAX, async || self.run(machine, line).map(drop)).await;
        held.map(drop).with_context(|| self.run(machine, "tail -n 15 /run/*.log").unwrap_or_default())
    }

    fn spawn(&self, machine: &str, name: &str, line: &str) -> Result<()> {
        self.run(machine, &format!("{{ {line} >>/run/{name}.log 2>&1 & echo $! >/run/{name}.id; }}")).map(drop)
    }

    async fn signal(&self, machine: &str, name: &str, signal: &str) -> Result<()> {
        self.run(machine, &format!("kill -{signal} $(cat /run/{name}.id)"))?;
        self.until(machine, &format!("! test -e /proc/$(cat /run/{name}.id)/exe")).await
    }

    fn start_controller(&self, machine: &str) -> Result<()> {
        let member = |address| json!({ "name": format!("c{address}").replace('.', "-"), "api_address": format!("{address}:7700"), "peer_address": format!("{address}:7701") });
        let listen = |port: u16| json!({ "listen": format!("{machine}:{port}") });
        let config = json!({
            "name": member(machine)["name"], "data_dir": "/srv/controller", "api": listen(7_700), "peer": listen(7_701), "aws": listen(4_566),
            "initial": CONTROLLERS.map(member), "trust": { "insecure": true }, "settings": { "healthy_after_ms": 200 },
        });
        self.machines.write(machine, Path::new("controller.yaml"), &config.to_string())?;
        self.spawn(
            machine,
            "controller",
            &format!("'{}' controller --config controller.yaml", drydock_tests::binary().display()),
        )
    }

    /// Nothing says how machines reach each other, and their host names don't resolve.
    fn start_agent(&self, machine: &str, more: &str) -> Result<()> {
        let flags = format!("--data-dir /srv/agent --runtime docker --stop-tasks-on-exit --attribute at={machine}");
        self.spawn(machine, "agent", &format!("{} agent {flags} {more}", drydock()))
    }

    fn call(&self, service: &str, target: &str, request: &Value) -> Result<Value> {
        self.machines.write(AGENTS[0], Path::new("request.json"), &request.to_string())?;
        let line = format!(
            "curl -sS --fail-with-body --noproxy '*' -H 'Content-Type: application/x-amz-json-1.1' -H 'X-Amz-Target: {target}' \
             -H 'Authorization: AWS4-HMAC-SHA256 Credential=AKID/20261126/us-east-1/{service}/aws4_request, SignedHeaders=host, Signature=0' \
             --data-binary @request.json http://{}:4566/",
            CONTROLLERS[0]
        );
        Ok(serde_json::from_str(&self.run(AGENTS[0], &line)?)?)
    }

    fn cloud_map(&self, operation: &str, request: &Value) -> Result<Value> {
        self.call("servicediscovery", &format!("Route53AutoNaming_v20170314.{operation}"), request)
    }

    fn ecs(&self, operation: &str, request: &Value) -> Result<Value> {
        self.call("ecs", &format!("AmazonEC2ContainerServiceV20141113.{operation}"), request)
    }

    /// Starts a service with a task on one machine, or with two tasks that are spread over both.
    async fn service(&self, name: &str, script: &str, machine: Option<&str>) -> Result<()> {
        let container = json!({
            "name": name, "image": IMAGE, "command": ["sh", "-c", script], "memory": 32, "stopTimeout": 2,
            "portMappings": [{ "name": "web", "containerPort": 80, "appProtocol": "http" }], "linuxParameters": { "initProcessEnabled": true },
            "healthCheck": { "command": ["CMD", "true"], "interval": 5, "timeout": 30 },
        });
        self.ecs(
            "RegisterTaskDefinition",
            &json!({ "family": name, "networkMode": "awsvpc", "containerDefinitions": [container] }),
        )?;
        let constraints: Value = machine
            .iter()
            .map(|at| json!({ "type": "memberOf", "expression": format!("attribute:at == {at}") }))
            .collect();
        let mut request = json!({
            "serviceName": name, "taskDefinition": name, "desiredCount": if machine.is_some() { 1 } else { 2 },
            "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-a"], "securityGroups": [format!("sg-{name}")] } },
            "placementConstraints": constraints, "placementStrategy": [{ "type": "spread", "field": "instanceId" }],
        });
        if self.by_service_connect {
            let (aliases, timeout) = (json!([{ "port": 80 }]), json!({ "perRequestTimeoutSeconds": 10 }));
            let offer =
                json!({ "portName": "web", "discoveryName": name, "clientAliases": aliases, "timeout": timeout });
            request["serviceConnectConfiguration"] =
                json!({ "enabled": true, "namespace": "shop.internal", "services": [offer] });
        } else {
            let records = json!({ "DnsRecords": [{ "Type": "A", "TTL": 5 }] });
            let made = self.cloud_map(
                "CreateService",
                &json!({ "Name": name, "NamespaceId": self.namespace, "DnsConfig": records }),
            )?;
            request["serviceRegistries"] = json!([{ "registryArn": made["Service"]["Arn"] }]);
        }
        self.ecs("CreateService", &request)?;
        self.stable(name).await
    }

    async fn stable(&self, name: &str) -> Result<()> {
        let stable = wait::holds(name, WAIT_MAX, async || {
            let found = self.ecs("DescribeServices", &json!({ "services": [name] }))?["services"][0].take();
            let is_over = found["deployments"][1].is_null() && found["deployments"][0]["rolloutState"] == "COMPLETED";
            ensure!(is_over && found["runningCount"] == found["desiredCount"], "{}", found["events"]);
            Ok(())
        });
        stable.await.map(drop)
    }

    /// Waits until `front` has made twenty more requests, and returns the different lines that it has logged since the previous call.
    async fn results(&self) -> Result<String> {
        let count = "$(busybox wc -l < /log)";
        let before: usize = self.run(AGENTS[0], &in_front(&format!("echo {count}")))?.trim().parse()?;
        self.until(AGENTS[0], &in_front(&format!("test {count} -ge {}", before + 20))).await?;
        self.run(AGENTS[0], &in_front("busybox mv /log /read && : >> /log && busybox sort -u /read"))
    }

    async fn finish(self) -> Result<()> {
        for machine in AGENTS {
            self.run(machine, "ip link show drydock-10-77")?;
        }
        for machine in AGENTS {
            self.signal(machine, "agent", "TERM").await?;
            self.until(machine, "test -z \"$(docker ps -q)\" && ! ip link show drydock-10-77").await?;
            self.signal(machine, "dockerd", "TERM").await?;
        }
        self.machines.end().await
    }
}

fn drydock() -> String {
    format!("'{}' {ENDPOINT}", drydock_tests::binary().display())
}

/// The id of a running container with this name in its task definition.
fn container(name: &str) -> String {
    format!("$(docker ps -q --filter label=com.amazonaws.ecs.container-name={name} | head -n 1)")
}

fn in_front(script: &str) -> String {
    format!("docker exec {} sh -c '{script}'", container("front"))
}

async fn survives_a_deployment_and_kills(by_service_connect: bool) -> Result<()> {
    let _stage = Stage::share(true).await?;
    let shop = Shop::start(by_service_connect).await?;
    // On one machine, a VPN overlaps the VPC.
    shop.run(AGENTS[1], "ip route add 10.64.0.0/10 via 10.0.0.9")?;
    shop.service("store", STORE, Some(AGENTS[1])).await?;
    shop.service("api", API, None).await?;
    shop.service("front", FRONT, Some(AGENTS[0])).await?;
    shop.run(AGENTS[0], &in_front(": >> /log && : > /go"))?;
    assert_eq!(shop.results().await?, SERVED);
    let direct = in_front("busybox timeout 2 busybox wget -qO- http://store.shop.internal/");
    assert!(shop.run(AGENTS[0], &direct).is_err(), "the store's group has no rule for the front's");

    only_the_machines_of_tasks_reach_the_device(&shop).await?;

    shop.ecs("UpdateService", &json!({ "service": "api", "forceNewDeployment": true }))?;
    shop.stable("api").await?;
    assert_eq!(shop.results().await?, SERVED, "during a deployment");

    let controllers = shop.run(AGENTS[0], &format!("{} controller list", drydock()))?;
    let leading = controllers.lines().find(|line| line.contains(" LEADER ")).context("a leader")?;
    let leader =
        CONTROLLERS.into_iter().find(|address| leading.contains(&address.replace('.', "-"))).context("its machine")?;
    shop.signal(leader, "controller", "KILL").await?;
    shop.signal(AGENTS[1], "agent", "KILL").await?;
    assert_eq!(shop.results().await?, SERVED, "without the leader and an agent");
    shop.start_controller(leader)?;

    // The store's agent is still away, so its helper must admit the task that replaces this one.
    let api = |machine| shop.run(machine, &format!("echo {}", container("api")));
    let victim = api(AGENTS[0])?;
    shop.until(AGENTS[0], &format!("{} container-instance list | grep -i -E 'false|disconnected'", drydock())).await?;
    shop.run(AGENTS[0], &format!("docker kill {victim}"))?;
    let fetch = "busybox timeout 2 busybox wget -qO- http://store.shop.internal/ > /dev/null";
    shop.until(AGENTS[0], &format!("docker exec {} sh -c '{fetch}'", container("api"))).await?;
    let after_kill = shop.results().await?;
    println!("After a task was killed: {after_kill}");
    assert!(!by_service_connect || after_kill == SERVED, "the proxy retries: {after_kill}");
    assert_eq!(shop.results().await?, SERVED, "after a task was replaced");

    shop.start_agent(AGENTS[1], "")?;
    shop.until(AGENTS[1], "test $(grep -c 'session open' /run/agent.log) -ge 2").await?;
    shop.run(AGENTS[0], "ip link delete drydock-10-77")?;
    shop.until(AGENTS[0], &format!("docker exec {} sh -c '{fetch}'", container("api"))).await?;
    if by_service_connect {
        let pages = CONTROLLERS.map(|address| format!("http://{address}:4566/metrics")).join(" ");
        let counted = "^drydock_service_connect_httpcode_target_2xx_count_total{namespace=\"shop.internal\",discovery_name=\"store\"} [1-9]";
        shop.until(AGENTS[0], &format!("curl -sS --noproxy '*' {pages} | grep '{counted}'")).await?;
    }
    if !by_service_connect {
        a_helper_without_controllers_keeps_the_members_on_other_machines(&shop).await?;
    }
    shop.finish().await
}

/// A stranger and a machine with tasks each send the first machine a frame from a made-up MAC address, which the bridge would learn.
async fn only_the_machines_of_tasks_reach_the_device(shop: &Shop) -> Result<()> {
    for (machine, last) in [(STRANGER, "01"), (AGENTS[1], "02")] {
        let packet = format!("08000000 000a4d00 ffffffffffff 02aabbccdd{last} 88b5 {}", "00".repeat(46));
        let send =
            format!("socket.socket(type=socket.SOCK_DGRAM).sendto(bytes.fromhex('{packet}'), ('{}', 7705))", AGENTS[0]);
        shop.run(machine, &format!("python3 -c \"import socket; {send}\""))?;
    }
    shop.until(AGENTS[0], "bridge fdb show | grep 02:aa:bb:cc:dd:02").await?;
    shop.run(AGENTS[0], "! bridge fdb show | grep 02:aa:bb:cc:dd:01").map(drop)
}

async fn a_helper_without_controllers_keeps_the_members_on_other_machines(shop: &Shop) -> Result<()> {
    let label = "'{{index .Config.Labels \"drydock.private-ipv4\"}}'";
    let pause = "$(docker ps -q --filter label=drydock.security-groups=sg-store)";
    let store = shop.run(AGENTS[1], &format!("docker inspect --format {label} {pause}"))?;
    for machine in CONTROLLERS {
        shop.signal(machine, "controller", "KILL").await?;
    }
    let helper = "docker ps -q --filter label=drydock.helper";
    shop.run(AGENTS[1], &format!("docker kill $({helper})"))?;
    shop.until(AGENTS[1], &format!("test -n \"$({helper})\"")).await?;
    // These requests take longer than the new helper waits for a directory.
    let fetch = format!("busybox timeout 5 busybox wget -qO- http://{}/ > /dev/null", store.trim());
    let script = format!("for n in $(busybox seq 50); do {fetch} || exit; busybox usleep 100000; done");
    shop.run(AGENTS[0], &format!("docker exec {} sh -c '{script}'", container("api")))?;
    CONTROLLERS.into_iter().try_for_each(|machine| shop.start_controller(machine))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs dockerd"]
async fn an_application_on_two_machines_finds_its_parts_by_cloud_map() -> Result<()> {
    survives_a_deployment_and_kills(false).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs dockerd"]
async fn an_application_on_two_machines_finds_its_parts_by_service_connect() -> Result<()> {
    survives_a_deployment_and_kills(true).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs dockerd, wireguard"]
async fn tasks_reach_each_other_through_wireguard_alone() -> Result<()> {
    let _stage = Stage::share(true).await?;
    let shop = Shop::start(false).await?;
    let inner = |machine: &str| machine.replace("10.0.", "10.9.");
    for machine in AGENTS {
        shop.run(machine, "ip link add wg0 type wireguard || wireguard-go wg0 > /run/wireguard.log 2>&1")?;
        shop.run(
            machine,
            &format!("wg genkey > key && ip address add {}/24 dev wg0 && ip link set wg0 up", inner(machine)),
        )?;
        shop.run(machine, "iptables -w -I INPUT ! -i wg0 -p udp --dport 7705 -j DROP")?;
    }
    for (machine, other) in AGENTS.into_iter().zip(AGENTS.into_iter().rev()) {
        let peer = format!(
            "peer {} endpoint {other}:51820 allowed-ips {}",
            shop.run(other, "wg pubkey < key")?.trim(),
            inner(other)
        );
        shop.run(machine, &format!("wg set wg0 private-key key listen-port 51820 {peer}"))?;
        shop.signal(machine, "agent", "KILL").await?;
        shop.run(machine, "rm /run/agent.log")?;
        shop.start_agent(machine, &format!("--machine {}", inner(machine)))?;
        shop.until(machine, "grep 'session open' /run/agent.log").await?;
    }
    shop.service("store", STORE, Some(AGENTS[1])).await?;
    shop.service("api", API, Some(AGENTS[0])).await?;
    shop.until(AGENTS[0], &format!("docker exec {} busybox timeout 10 /cgi-bin/size | grep 200000", container("api")))
        .await?;
    shop.finish().await
}
