//! Under `drydock dev`, no task, function or build gets an address for AWS. The machines are network namespaces, and their name servers
//! are mocks that print what they are asked.

use std::path::Path;

use anyhow::{Context as _, Result};
use drydock_tests::docker::{self, IMAGE};
use drydock_tests::stage::{self, Stage};
use serde_json::{Value, json};

use crate::operations::Machines;

const LAPTOP: &str = "10.0.0.1";
/// The laptop's name server, and the one that some tasks name in `dnsServers`.
const SERVERS: [&str; 2] = ["10.0.0.2", "10.0.0.3"];
const DRYDOCK: &str = "HOME=/srv drydock --endpoint 127.0.0.1:7700";
const ROLE: &str = "arn:aws:iam::000000000000:role/app";
/// The name of each caller, with its network mode if it is a task, and its name server.
const CALLERS: [(&str, Option<&str>, &str); 7] = [
    ("vpc", Some("awsvpc"), SERVERS[0]),
    ("bridge", Some("bridge"), SERVERS[0]),
    ("host", Some("host"), SERVERS[0]),
    ("bridge-own", Some("bridge"), SERVERS[1]),
    ("host-own", Some("host"), SERVERS[1]),
    ("function", None, SERVERS[0]),
    ("build", None, SERVERS[0]),
];

/// Looks up a host of AWS and another host in its first moment, and then another host of AWS for ever.
fn script(name: &str) -> String {
    let look = "busybox nslookup -type=a -timeout=60 -retry=30";
    format!(
        "{look} {name}.amazonaws.com. & {look} {name}.example.test. && {look} {name}.resolved.test.; \
         while busybox sleep 1; do {look} {name}.api.aws.; done"
    )
}

fn call(machines: &Machines, service: &str, target: &str, path: &str, request: &Value) -> Result<()> {
    machines.write(LAPTOP, Path::new("/srv/request.json"), &request.to_string())?;
    let body = if request.is_null() { "" } else { "--data-binary @/srv/request.json" };
    let line = format!(
        "curl -sS --fail-with-body -H 'Content-Type: application/x-amz-json-1.1' -H '{target}' --aws-sigv4 aws:amz:us-east-1:{service} \
         --user made:up {body} http://127.0.0.1:4566/{path}"
    );
    machines.run(LAPTOP, &line).map(drop)
}

fn start_callers(machines: &Machines) -> Result<()> {
    for (name, mode, server) in CALLERS {
        let Some(mode) = mode else { continue };
        let container = json!({
            "name": "app", "image": IMAGE, "command": ["sh", "-c", script(name)], "memory": 32, "stopTimeout": 2,
            "dnsServers": Vec::from_iter(Some(server).filter(|server| *server != SERVERS[0])),
        });
        let network = (mode == "awsvpc").then(|| json!({ "awsvpcConfiguration": { "subnets": ["subnet-1"] } }));
        for (operation, request) in [
            (
                "RegisterTaskDefinition",
                json!({ "family": name, "networkMode": mode, "containerDefinitions": [container] }),
            ),
            ("RunTask", json!({ "taskDefinition": name, "networkConfiguration": network })),
        ] {
            call(
                machines,
                "ecs",
                &format!("X-Amz-Target: AmazonEC2ContainerServiceV20141113.{operation}"),
                "",
                &request,
            )?;
        }
    }
    let function = json!({
        "FunctionName": "function", "Role": ROLE, "PackageType": "Image", "Code": { "ImageUri": IMAGE }, "Timeout": 600,
        "ImageConfig": { "EntryPoint": ["sh", "-c"], "Command": [script("function")] },
    });
    // A new function is pending until its client has read it.
    for (path, request) in [("", function), ("/function", Value::Null), ("/function/invocations", json!({}))] {
        call(machines, "lambda", "X-Amz-Invocation-Type: Event", &format!("2015-03-31/functions{path}"), &request)?;
    }
    let buildspec = json!({ "version": 0.2, "phases": { "build": { "commands": [script("build")] } } });
    let project = json!({
        "name": "build", "serviceRole": ROLE, "source": { "type": "NO_SOURCE", "buildspec": buildspec.to_string() },
        "artifacts": { "type": "NO_ARTIFACTS" },
        "environment": { "type": "LINUX_CONTAINER", "computeType": "BUILD_GENERAL1_SMALL", "image": IMAGE },
    });
    for (operation, request) in [("CreateProject", project), ("StartBuild", json!({ "projectName": "build" }))] {
        call(machines, "codebuild", &format!("X-Amz-Target: CodeBuild_20161006.{operation}"), "", &request)?;
    }
    Ok(())
}

fn dev(machines: &Machines, settings: &str) -> Result<String> {
    let project = format!("name: shop\ncloudformation: stack.yaml\n{settings}");
    machines.write(LAPTOP, Path::new("drydock.yaml"), &project)?;
    // A held call is a failure.
    machines.run(LAPTOP, &format!("{DRYDOCK} dev --once 2>&1 || [ $? = 4 ]"))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs dockerd, python"]
async fn a_call_to_aws_stays_on_the_machine_until_its_host_is_allowed() -> Result<()> {
    let _stage = Stage::share(true).await?;
    let machines = Machines::start().await?;
    for server in SERVERS {
        machines.write(server, Path::new("resolver.py"), include_str!("mock_resolver.py"))?;
        machines.spawn(server, "resolver", &format!("python3 resolver.py {server}"))?;
        machines.until(server, "grep ready /run/resolver.log").await?;
    }
    let image = tempfile::NamedTempFile::new_in(stage::scratch())?;
    std::fs::write(&image, docker::busybox()?)?;
    machines.write(LAPTOP, Path::new("/etc/resolv.conf"), &format!("nameserver {}\n", SERVERS[0]))?;
    machines.write(LAPTOP, Path::new("/etc/docker/daemon.json"), "{}")?;
    machines.write(LAPTOP, Path::new("stack.yaml"), "Resources: {Topic: {Type: AWS::SNS::Topic}}")?;
    machines.install(LAPTOP)?;
    machines.spawn(LAPTOP, "dockerd", "dockerd --data-root /srv/docker --storage-driver vfs --debug=false")?;
    machines.until(LAPTOP, &format!("docker import - {IMAGE} < '{}'", image.path().display())).await?;
    let up = "HOME=/srv drydock up --data-dir /srv/up --runtime docker --controllers 1 --instances 1";
    machines.spawn(LAPTOP, "up", up)?;
    machines.until(LAPTOP, "grep Ctrl-C /run/up.log").await?;
    dev(&machines, "")?;
    start_callers(&machines)?;

    for (name, _, server) in CALLERS {
        machines.until(server, &format!("grep -x {name}.resolved.test /run/resolver.log")).await?;
    }
    let has_leaked = |server| machines.run(server, "grep aws /run/resolver.log || true");
    assert_eq!([has_leaked(SERVERS[0])?, has_leaked(SERVERS[1])?], ["", ""]);
    let hosts = CALLERS.map(|(name, ..)| format!("{name}.api.aws")).join(" ");
    let check = format!(
        "{DRYDOCK} check --format json > /srv/check.json; for host in {hosts}; do grep -q \"to $host\" /srv/check.json || exit; done"
    );
    machines.until(LAPTOP, &check).await?;
    let report: Value = machines.run(LAPTOP, "cat /srv/check.json")?.parse()?;
    for (name, ..) in CALLERS {
        let cause = format!("A call to {name}.amazonaws.com was held");
        let mut findings = report["findings"].as_array().into_iter().flatten();
        let finding = findings.find(|finding| finding["cause"].to_string().contains(&cause)).context(cause)?;
        assert_eq!(finding["name"], "call-to-aws");
        assert!(finding["resource"]["name"].to_string().contains(name), "{finding}");
        assert!(finding["fix"].to_string().contains("outside.allow"), "{finding}");
    }
    assert_eq!([has_leaked(SERVERS[0])?, has_leaked(SERVERS[1])?], ["", ""]);

    let output = dev(&machines, "outside: {allow: '*.api.aws'}")?;
    assert!(output.contains("host.amazonaws.com was held") && !output.contains("api.aws was held"), "{output}");
    for (name, mode, server) in CALLERS {
        // The function's runtime never reports for work, so its environment may have ended.
        if mode.is_some() {
            machines.until(server, &format!("grep -x {name}.api.aws /run/resolver.log")).await?;
        }
    }
    machines.stop(LAPTOP, "up").await?;
    machines.stop(LAPTOP, "dockerd").await?;
    machines.end().await
}
