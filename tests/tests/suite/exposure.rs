//! What other machines can reach with the default settings. The machines are network namespaces.

use std::path::Path;

use anyhow::Result;
use drydock_tests::docker::{self, IMAGE};
use drydock_tests::stage::{self, Stage};
use serde_json::json;

use crate::operations::Machines;

const FIRST: &str = "10.0.0.1";
const SECOND: &str = "10.0.0.2";
const FOUND_OPEN: &str = "drydock controller --address 10.0.0.1 --name one --initial one=10.0.0.1:7701,10.0.0.1:7700";
const FOUND_CLOSED: &str = "drydock controller --address 10.0.0.1 --name one --init";
const CURL: &str = "curl -sS --max-time 60 --cacert root.pem -w ' %{http_code}'";

async fn start() -> Result<Machines> {
    let machines = Machines::start().await?;
    [FIRST, SECOND].into_iter().try_for_each(|machine| machines.install(machine))?;
    Ok(machines)
}

/// A process that starts is ended by the timeout, and has then printed no remedies.
fn refuses(machines: &Machines, machine: &str, line: &str, remedy: &str) -> Result<()> {
    let ran = machines.on(machine, &format!("timeout 60 {line}"))?;
    assert!(
        matches!(ran.code, 1 | 2) && ran.stderr.contains("--insecure") && ran.stderr.contains(remedy),
        "{line}: {ran:?}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root"]
async fn an_open_cluster_listens_beyond_loopback_only_if_asked() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let machines = start().await?;
    refuses(&machines, FIRST, FOUND_OPEN, "--init")?;
    // The refusal must leave a folder in which either remedy works.
    let elsewhere = "drydock controller --address 10.0.0.2 --name two --data-dir /srv/two";
    refuses(&machines, SECOND, &format!("{elsewhere} --initial two={SECOND}:7701,{SECOND}:7700"), "--init")?;
    machines.spawn(SECOND, "two", &format!("{elsewhere} --init"))?;
    machines.until(SECOND, "DRYDOCK_CREDENTIALS=/srv/two drydock status").await?;
    machines.stop(SECOND, "two").await?;
    machines.spawn(FIRST, "controller", &format!("{FOUND_OPEN} --insecure"))?;
    machines.until(SECOND, &format!("drydock --endpoint {FIRST}:7700 status")).await?;

    refuses(&machines, SECOND, &format!("drydock controller --join {FIRST} --address {SECOND}"), "token")?;
    let edge = format!("drydock edge --join {FIRST}");
    refuses(&machines, SECOND, &format!("{edge} --tunnel {SECOND}:7704"), "token")?;
    refuses(&machines, SECOND, &format!("{edge} --metrics 0.0.0.0:7703"), "loopback")?;
    machines.spawn(SECOND, "edge", &format!("{edge} --tunnel {SECOND}:7704 --metrics {SECOND}:7703 --insecure"))?;
    machines.until(FIRST, &format!("curl -sSf http://{SECOND}:7703/metrics")).await?;

    // The upgrade's steps: the flag is needed until the cluster is closed.
    machines.stop(FIRST, "controller").await?;
    refuses(&machines, FIRST, FOUND_OPEN, "drydock trust")?;
    machines.spawn(FIRST, "controller", &format!("{FOUND_OPEN} --insecure"))?;
    for command in ["trust enable", "trust require"] {
        machines.until(FIRST, &format!("drydock --endpoint {FIRST}:7700 {command}")).await?;
    }
    machines.until(FIRST, "grep '\"required\":true' /var/lib/drydock/controller/credentials.json").await?;
    machines.stop(FIRST, "controller").await?;
    machines.spawn(FIRST, "controller", FOUND_OPEN)?;
    machines.until(FIRST, "drydock status").await?;
    machines.end().await
}

/// Founds a closed cluster, and gives both machines the key of an operator in `ann` and the authority in `root.pem`.
async fn close(machines: &Machines) -> Result<()> {
    machines.spawn(FIRST, "controller", FOUND_CLOSED)?;
    machines.until(FIRST, "drydock user create ann --role operator > ann && drydock trust root > root.pem").await?;
    for file in ["ann", "root.pem"] {
        machines.write(SECOND, Path::new(file), &machines.run(FIRST, &format!("cat {file}"))?)?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs curl, root"]
async fn a_closed_cluster_takes_no_credentials_from_other_machines_without_tls() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let machines = start().await?;
    close(&machines).await?;
    machines.run(FIRST, "echo planted | drydock secret put key")?;
    let signed = |machine, scheme: &str, service: &str, target: &str, body: &str| {
        let signer =
            format!("--user $(awk '/^aws_/ {{ print $3 }}' ann | paste -sd:) --aws-sigv4 aws:amz:us-east-1:{service}");
        let request = format!("-H 'Content-Type: application/x-amz-json-1.1' -H 'X-Amz-Target: {target}' -d '{body}'");
        machines.run(machine, &format!("{CURL} {signer} {request} {scheme}://{FIRST}:4566/"))
    };
    let read = |machine, scheme| {
        signed(machine, scheme, "secretsmanager", "secretsmanager.GetSecretValue", r#"{"SecretId":"key"}"#)
    };
    let is_refused = |response: &str| response.contains("--aws-allow-http") && response.ends_with(" 403");
    let response = read(SECOND, "http")?;
    assert!(is_refused(&response) && response.contains("AccessDenied"), "{response}");
    for (machine, scheme) in [(SECOND, "https"), (FIRST, "http")] {
        assert!(read(machine, scheme)?.contains("planted"), "{scheme} from {machine}");
    }

    let plain = |rest: &str| machines.run(SECOND, &format!("{CURL} -i http://{FIRST}:4566{rest}"));
    for rest in
        ["/v2/", "/v1/data-channel/a", "/files/a?X-Amz-Signature=0", "/files -F key=a", "/metrics -u a:b", "/ -b a=b"]
    {
        let response = plain(rest)?;
        assert!(is_refused(&response) && !response.to_lowercase().contains("www-authenticate"), "{rest}: {response}");
    }
    assert!(plain("/_drydock/health")?.ends_with(" 200"));
    assert!(plain("/ -H 'Accept: text/html'")?.contains(&format!("https://{FIRST}:4566/")));

    machines.stop(FIRST, "controller").await?;
    machines.spawn(FIRST, "controller", &format!("{FOUND_CLOSED} --aws-allow-http"))?;
    machines.until(SECOND, &format!("curl -sSf http://{FIRST}:4566/_drydock/health")).await?;
    assert!(read(SECOND, "http")?.contains("planted"));
    machines.end().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs dockerd"]
async fn an_agent_opens_no_port_to_other_machines_and_encrypts_the_calls_of_host_tasks() -> Result<()> {
    let _stage = Stage::share(true).await?;
    let machines = start().await?;
    let image = tempfile::NamedTempFile::new_in(stage::scratch())?;
    std::fs::write(&image, docker::busybox()?)?;
    machines.write(SECOND, Path::new("/etc/docker/daemon.json"), "{}")?;
    machines.spawn(SECOND, "dockerd", "dockerd --data-root /srv/docker --storage-driver vfs --debug=false")?;
    machines.until(SECOND, &format!("docker import - {IMAGE} < '{}'", image.path().display())).await?;
    close(&machines).await?;
    let token = machines.run(FIRST, "drydock token create --role agent")?;
    let agent =
        format!("DRYDOCK_JOIN_TOKEN={token} drydock agent --join {FIRST} --runtime docker --stop-tasks-on-exit");
    machines.spawn(SECOND, "agent", &agent)?;
    machines.until(FIRST, "drydock container-instance list | grep ACTIVE").await?;

    // Only a request that has come by TLS gets as far as the registry's login.
    let ask =
        "busybox wget -O- $AWS_ENDPOINT_URL/v2/ > /etc/response 2>&1; exec busybox httpd -f -p 127.0.0.1:8081 -h /etc";
    for (mode, script, port) in [("bridge", "exec busybox httpd -f -p 8080 -h /etc", 8_080), ("host", ask, 8_081)] {
        let container = json!({
            "name": "app", "image": IMAGE, "command": ["sh", "-c", script], "memory": 32, "stopTimeout": 2,
            "portMappings": [{ "containerPort": port, "hostPort": port }],
        });
        let definition = json!({ "family": mode, "networkMode": mode, "containerDefinitions": [container] });
        machines.write(FIRST, Path::new("task.json"), &definition.to_string())?;
        machines.run(FIRST, "drydock task-definition register --file task.json")?;
        machines.run(FIRST, &format!("drydock service create {mode} --task-definition {mode} --desired-count 1"))?;
        machines.until(SECOND, &format!("curl -sSf http://127.0.0.1:{port}/hostname")).await?;
    }
    assert_eq!(machines.run(SECOND, "ss -Hltun | awk '$5 !~ /^127\\./'")?, "");
    assert!(machines.run(FIRST, &format!("curl -sS --max-time 60 http://{SECOND}:8080/hostname")).is_err());
    let response = machines.run(SECOND, "curl -sSf http://127.0.0.1:8081/response")?;
    assert!(response.contains("401") && !response.contains(FIRST), "{response}");
    machines.stop(SECOND, "agent").await?;
    machines.stop(SECOND, "dockerd").await?;
    machines.end().await
}
