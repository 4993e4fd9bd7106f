//! Mistakes that only running tasks show, on Docker: `drydock check` names each with its cause, and says nothing about correct services.

mod rehearsals;

use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::call_in;
use drydock_tests::docker::{self, Engine, IMAGE};
use drydock_tests::process::{Process, Run};
use drydock_tests::stage::{self, Stage};
use drydock_tests::{ports, wait};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tempfile::TempDir;

use crate::stacks::Up;

const FINDING_MAX: Duration = Duration::from_secs(120);
const SERVER: &str = "exec busybox httpd -f -p 8080 -h /etc";
const LOOPBACK_SERVER: &str = "exec busybox httpd -f -p 127.0.0.1:8080 -h /etc";
const FAILING: &str = "FAILING_HERE";
const WOULD_FAIL: &str = "WOULD_FAIL_ON_AWS";
const HINT: &str = "HINT";

/// A cluster, and the resources of a stack to deploy on it.
struct Site {
    up: Up,
    running: Process,
    engine: Engine,
    folder: TempDir,
    resources: Value,
    _stage: Stage,
}

fn reference(name: &str) -> Value {
    json!({ "Ref": name })
}

fn repeat(command: &str) -> String {
    format!("while sleep 1; do busybox timeout 3 busybox {command}; done")
}

impl Site {
    /// `network` is the first half of the VPC's addresses.
    async fn start(network: &str, controllers: &str) -> Result<Self> {
        let engine = Engine::reach()?;
        let stage = Stage::share(true).await?;
        engine.need_image()?;
        let folder = TempDir::with_prefix_in("evidence-", stage::scratch())?;
        let flags = [
            // The tasks must run in order to leave evidence, although their VPC has no way to a registry.
            "--like-aws=false",
            "--controllers",
            controllers,
            "--runtime",
            "docker",
            "--instances",
            "1",
            "--instance-cpu",
            "16384",
            "--instance-memory",
            "32768",
        ];
        let (up, running) = Up::start(folder.path(), &flags).await?;
        let mut site = Self { up, running, engine, folder, resources: json!({}), _stage: stage };
        let vpc = reference("Vpc");
        let range = format!("{network}.0.0/16");
        site.add("Vpc", "EC2::VPC", json!({ "CidrBlock": range, "EnableDnsHostnames": true }));
        for (number, zone) in ["a", "b"].iter().enumerate() {
            let subnet = json!({ "VpcId": vpc, "CidrBlock": format!("{network}.{number}.0/24"), "AvailabilityZone": format!("us-east-1{zone}") });
            site.add(&format!("Subnet{number}"), "EC2::Subnet", subnet);
        }
        let rules = json!([{ "IpProtocol": "-1", "CidrIp": range }]);
        site.add(
            "Open",
            "EC2::SecurityGroup",
            json!({ "GroupDescription": "open", "VpcId": vpc, "SecurityGroupIngress": rules }),
        );
        site.add("Names", "ServiceDiscovery::PrivateDnsNamespace", json!({ "Name": "shop.test", "Vpc": vpc }));
        Ok(site)
    }

    fn add(&mut self, name: &str, kind: &str, properties: Value) {
        self.resources[name]["Type"] = json!(format!("AWS::{kind}"));
        self.resources[name]["Properties"] = properties;
    }

    fn properties(&mut self, name: &str) -> &mut Value {
        &mut self.resources[name]["Properties"]
    }

    /// Adds a Fargate service, and returns its container.
    fn service(&mut self, name: &str, group: &str, script: &str) -> &mut Value {
        let definition = format!("{name}Definition");
        let network = json!({ "AwsvpcConfiguration": { "Subnets": [reference("Subnet0")], "SecurityGroups": [reference(group)] } });
        let service = json!({ "ServiceName": name, "TaskDefinition": reference(&definition), "LaunchType": "FARGATE",
            "DesiredCount": 1, "NetworkConfiguration": network });
        self.add(name, "ECS::Service", service);
        let container = json!({ "Name": "app", "Image": IMAGE, "Command": ["sh", "-c", { "Fn::Sub": script }], "StopTimeout": 2,
            "LinuxParameters": { "InitProcessEnabled": true },
            "PortMappings": [{ "Name": name, "ContainerPort": 8080, "AppProtocol": "http" }] });
        let properties = json!({ "Family": name, "RequiresCompatibilities": ["FARGATE"], "NetworkMode": "awsvpc",
            "Cpu": "256", "Memory": "512", "ContainerDefinitions": [container] });
        self.add(&definition, "ECS::TaskDefinition", properties);
        &mut self.properties(&definition)["ContainerDefinitions"][0]
    }

    /// Gives a service the name `NAME.shop.test`.
    fn register(&mut self, name: &str) {
        let record = format!("{name}Record");
        let dns = json!({ "NamespaceId": reference("Names"), "DnsRecords": [{ "Type": "A", "TTL": 1 }] });
        self.add(&record, "ServiceDiscovery::Service", json!({ "Name": name, "DnsConfig": dns }));
        self.properties(name)["ServiceRegistries"] = json!([{ "RegistryArn": { "Fn::GetAtt": [record, "Arn"] } }]);
    }

    fn connect(&mut self, name: &str, offers: &[Value]) {
        self.properties(name)["ServiceConnectConfiguration"] =
            json!({ "Enabled": true, "Namespace": { "Fn::GetAtt": ["Names", "Arn"] }, "Services": offers });
    }

    /// Adds a service behind the load balancer, and returns its URL.
    fn balanced(&mut self, name: &str, script: &str) -> Result<String> {
        let balancer = json!({ "Scheme": "internal", "Subnets": [reference("Subnet0"), reference("Subnet1")],
            "SecurityGroups": [reference("Open")] });
        self.add("Balancer", "ElasticLoadBalancingV2::LoadBalancer", balancer);
        let targets = format!("{name}Targets");
        let group = json!({ "VpcId": reference("Vpc"), "Protocol": "HTTP", "Port": 8080, "TargetType": "ip",
            "HealthCheckPath": "/hostname", "HealthCheckIntervalSeconds": 5, "HealthCheckTimeoutSeconds": 4 });
        self.add(&targets, "ElasticLoadBalancingV2::TargetGroup", group);
        let port = ports::free()?;
        let listener = json!({ "LoadBalancerArn": reference("Balancer"), "Protocol": "HTTP", "Port": port,
            "DefaultActions": [{ "Type": "forward", "TargetGroupArn": reference(&targets) }] });
        self.add(&format!("{name}Listener"), "ElasticLoadBalancingV2::Listener", listener);
        self.service(name, "Open", script);
        self.resources[name]["DependsOn"] = json!(format!("{name}Listener"));
        self.properties(name)["HealthCheckGracePeriodSeconds"] = json!(10);
        self.properties(name)["LoadBalancers"] =
            json!([{ "ContainerName": "app", "ContainerPort": 8080, "TargetGroupArn": reference(&targets) }]);
        Ok(format!("http://${{Balancer.DNSName}}:{port}/hostname"))
    }

    /// Pushes an image with these files to the cluster's registry, and returns its name.
    fn push(&self, name: &str, files: &[u8], mut config: Value) -> Result<String> {
        let target = "AmazonEC2ContainerRegistry_V20150921.CreateRepository";
        let response = call_in(&self.up.aws, "us-east-1/ecr", target, &json!({ "repositoryName": name }))?.json()?;
        let image = response["repository"]["repositoryUri"].as_str().context("no repository")?;
        // `docker import` would give the image this machine's architecture.
        let digest: String = Sha256::digest(files).iter().map(|byte| format!("{byte:02x}")).collect();
        config["os"] = json!("linux");
        config["rootfs"] = json!({ "type": "layers", "diff_ids": [format!("sha256:{digest}")] });
        let manifest =
            json!([{ "Config": "config.json", "RepoTags": [format!("{image}:latest")], "Layers": ["layer.tar"] }]);
        let folder = self.folder.path();
        std::fs::write(folder.join("layer.tar"), files)?;
        std::fs::write(folder.join("config.json"), config.to_string())?;
        std::fs::write(folder.join("manifest.json"), manifest.to_string())?;
        let parts = ["layer.tar", "config.json", "manifest.json"];
        Run::of(Command::new("tar").current_dir(folder).args(["-cf", "image.tar"]).args(parts))?.ok()?;
        let host = self.engine.host();
        Run::of(Command::new("docker").args(["--host", &host, "load", "--input"]).arg(folder.join("image.tar")))?
            .ok()?;
        Run::of(Command::new("docker").args(["--host", &host, "push", image]))?.ok()?;
        Ok(image.to_owned())
    }

    /// Starts a deployment, which never completes if a service is broken.
    fn deploy(&self) -> Result<Process> {
        let file = self.folder.path().join("stack.json");
        std::fs::write(&file, json!({ "Resources": self.resources }).to_string())?;
        let mut command = self.up.command();
        command.args(["stack", "deploy", "shop", "--file"]).arg(&file);
        Process::start("deploy", command, &file.with_extension("log"))
    }

    /// The findings that tasks of a service have shown. Findings about the configuration name no task.
    fn findings(&self, service: &str) -> Result<Vec<Value>> {
        let run = Run::of(self.up.command().args(["check", "--output", "json"]))?;
        let response: Value = serde_json::from_str(&run.stdout).context(run.stderr)?;
        let affects = |finding: &Value, field: &str, value: &str| {
            finding["affected"].as_array().into_iter().flatten().any(|resource| resource[field] == value)
        };
        let findings = response["findings"].as_array().into_iter().flatten();
        Ok(findings
            .filter(|finding| affects(finding, "name", service) && affects(finding, "resourceType", "AWS::ECS::Task"))
            .cloned()
            .collect())
    }

    /// Waits until a service has a finding that contains all these texts.
    async fn expect(&self, service: &str, texts: &[&str]) -> Result<()> {
        let is_found = async || {
            let findings: Vec<String> = self.findings(service)?.iter().map(Value::to_string).collect();
            ensure!(
                findings.iter().any(|finding| texts.iter().all(|text| finding.contains(text))),
                "{}",
                findings.join("\n")
            );
            Ok(())
        };
        let result = wait::holds(&format!("{service} has a finding with {texts:?}"), FINDING_MAX, is_found).await;
        result.map(drop).with_context(|| format!("{:?}", self.up.drydock(&["service", "explain", service])))
    }

    async fn expect_nothing(&self, service: &str) -> Result<()> {
        let is_clean = async || {
            let findings = self.findings(service)?;
            ensure!(findings.is_empty(), "{}", json!(findings));
            Ok(())
        };
        wait::holds(&format!("{service} has no finding"), FINDING_MAX, is_clean).await.map(drop)
    }

    async fn stop(self) -> Result<()> {
        self.running.terminate(FINDING_MAX).await?;
        self.engine.remove_images(&format!("{}/", self.up.aws)).map(drop)
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn dropped_packets_are_a_failure_until_the_rule_is_added() -> Result<()> {
    let mut site = Site::start("10.171", "1").await?;
    let result = add_the_missing_rule(&mut site).await;
    result.and(site.stop().await)
}

async fn add_the_missing_rule(site: &mut Site) -> Result<()> {
    site.add("Closed", "EC2::SecurityGroup", json!({ "GroupDescription": "closed", "VpcId": reference("Vpc") }));
    site.service("api", "Closed", SERVER);
    site.register("api");
    site.service("caller", "Open", &repeat("wget -qO- http://api.shop.test:8080/hostname"));
    site.service("bystander", "Open", SERVER)["Environment"] =
        json!([{ "Name": "API", "Value": "http://api.shop.test:8080" }]);
    for name in ["caller", "bystander"] {
        site.resources[name]["DependsOn"] = json!("api");
    }
    ensure!(site.deploy()?.ended(FINDING_MAX).await?.success());
    site.expect("caller", &["missing-ingress-rule", FAILING, "was dropped", ":8080"]).await?;
    site.expect_nothing("bystander").await?;

    let rule = json!({ "GroupId": reference("Closed"), "IpProtocol": "tcp", "FromPort": 8080, "ToPort": 8080,
        "SourceSecurityGroupId": reference("Open") });
    site.add("Rule", "EC2::SecurityGroupIngress", rule);
    ensure!(site.deploy()?.ended(FINDING_MAX).await?.success());
    site.expect_nothing("caller").await
}

/// A server that runs a script for each connection.
fn scripted_server(script: &str) -> String {
    format!("exec busybox nc -ll -p 8080 -e sh -c 'read request; {script}'")
}

fn add_callers(site: &mut Site) -> Result<()> {
    let response = r#"busybox printf "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n""#;
    let hasty = site.balanced("hasty", &scripted_server(&format!("{response}; sleep 2")))?;
    let correct = site.balanced("correct", SERVER)?;
    site.register("correct");
    let visits = format!("while sleep 4; do busybox wget -qO- {hasty}; busybox wget -qO- {correct}; done");
    site.service("visitor", "Open", &visits);
    site.service("typo", "Open", &repeat("nslookup corect.shop.test."));
    let only_https = json!([{ "IpProtocol": "tcp", "FromPort": 443, "ToPort": 443, "CidrIp": "0.0.0.0/0" }]);
    site.add(
        "Strict",
        "EC2::SecurityGroup",
        json!({ "GroupDescription": "strict", "VpcId": reference("Vpc"), "SecurityGroupEgress": only_https }),
    );
    site.service("confined", "Strict", &repeat("wget -qO- http://correct.shop.test:8080/hostname"));
    site.resources["confined"]["DependsOn"] = json!("correct");

    site.service("early", "Open", &repeat("grep -w sleepy /etc/hosts && busybox wget -qO- http://sleepy:80"));
    site.connect("early", &[]);
    site.service("sleepy", "Open", &scripted_server("sleep 3"));
    let offer = json!({ "PortName": "sleepy", "ClientAliases": [{ "DnsName": "sleepy", "Port": 80 }],
        "Timeout": { "PerRequestTimeoutSeconds": 1 } });
    site.connect("sleepy", &[offer]);
    site.resources["sleepy"]["DependsOn"] = json!("early");
    site.service("late", "Open", &repeat("wget -qO- http://sleepy:80; busybox wget -qO- http://sleepy:8080"));
    site.connect("late", &[]);
    site.resources["late"]["DependsOn"] = json!("sleepy");
    Ok(())
}

fn add_containers(site: &mut Site) -> Result<()> {
    site.balanced("loopback", LOOPBACK_SERVER)?;
    site.balanced("elsewhere", "exec busybox httpd -f -p 3000")?;
    site.balanced("slow", &format!("sleep 600; {SERVER}"))?;
    site.service("deaf", "Open", SERVER)["LinuxParameters"] = json!({});
    site.service("full", "Open", "busybox dd if=/dev/zero of=/dev/shm/ballast bs=1M count=58; exec sleep 1000")["Memory"] =
        json!(64);

    let mut files = docker::busybox()?;
    let architecture = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
    let config = json!({ "architecture": architecture, "config": { "Env": ["HOSTNAME=0.0.0.0"], "User": "1000" } });
    let image = site.push("next", &files, config)?;
    let container = site.service("next", "Open", "exec busybox httpd -f -p $HOSTNAME:80 -h /etc");
    container["Image"] = json!(image);
    container["HealthCheck"] =
        json!({ "Command": ["CMD-SHELL", "busybox wget -qO- http://127.0.0.1/hostname"], "Interval": 5 });

    // The program's header now names no processor, so not even an emulator runs it.
    let header = files.windows(4).position(|bytes| bytes == b"\x7fELF").context("no program")?;
    files[header + 18] = 0;
    let image = site.push("foreign", &files, json!({ "architecture": "s390x", "config": {} }))?;
    site.service("foreign", "Open", SERVER)["Image"] = json!(image);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn each_mistake_is_named_and_outlives_the_leader() -> Result<()> {
    let mut site = Site::start("10.172", "3").await?;
    let result = make_every_mistake(&mut site).await;
    result.and(site.stop().await)
}

async fn make_every_mistake(site: &mut Site) -> Result<()> {
    add_callers(site)?;
    add_containers(site)?;
    let _deployment = site.deploy()?;
    let expected: [(&str, &[&str]); 13] = [
        ("loopback", &["listens-on-loopback", FAILING, "127.0.0.1:8080", "was refused"]),
        ("elsewhere", &["listens-on-other-port", FAILING, ":3000"]),
        ("slow", &["grace-period-too-short", FAILING, "was given", "healthCheckGracePeriodSeconds"]),
        ("hasty", &["short-keep-alive", WOULD_FAIL, "about 2 s", "60 s"]),
        ("typo", &["failed-lookup", FAILING, "corect.shop.test"]),
        ("confined", &["missing-egress-rule", FAILING, "was dropped"]),
        ("early", &["alias-unknown-to-client", FAILING, "sleepy"]),
        ("late", &["service-connect-timeout", FAILING, "perRequestTimeoutSeconds of 1 s"]),
        ("late", &["service-connect-port", FAILING, "sleepy:8080"]),
        ("full", &["memory-at-limit", "of its 64 MiB"]),
        ("next", &["hostname-replaced", WOULD_FAIL]),
        ("next", &["privileged-port", WOULD_FAIL, "User 1000"]),
        ("foreign", &["wrong-architecture", FAILING, "s390x", "amd64"]),
    ];
    for (service, texts) in expected {
        site.expect(service, texts).await?;
    }
    let old_task = site.up.drydock(&["task", "list", "--service", "deaf", "--quiet"])?;
    for service in ["correct", "deaf"] {
        site.up.drydock(&["service", "deploy", service, "--wait"])?;
    }
    site.expect("deaf", &["sigterm-ignored", HINT, "stopTimeout of 2 s"]).await?;
    for command in [["task", "explain", old_task.trim()], ["service", "explain", "deaf"]] {
        let explanation = site.up.drydock(&command)?;
        ensure!(explanation.contains("didn't exit after SIGTERM"), "{explanation}");
    }
    site.expect_nothing("correct").await?;
    site.expect_nothing("visitor").await?;

    site.up.kill_leader()?;
    site.expect("deaf", &["sigterm-ignored"]).await?;
    site.expect("hasty", &["short-keep-alive"]).await
}
