//! Agents report which EFS folder they have and what it holds, and commands say where the data is.

use std::time::Duration;

use anyhow::{Result, ensure};
use drydock_tests::aws_port::done;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::http::Connection;
use drydock_tests::wait;
use serde_json::json;

const WAIT: Duration = Duration::from_secs(60);

/// Waits until `status`, `service explain web` and the dashboard all report a problem with this text.
pub(crate) async fn is_reported(cluster: &Cluster, problem: &str) -> Result<()> {
    let check = async || {
        let status = cluster.command(&["status"])?;
        let mut browser = Connection::dial(&cluster.controllers[0].aws_address).await?;
        let page = browser.call(b"GET / HTTP/1.1\r\nHost: localhost\r\nAccept: text/html\r\n\r\n").await?;
        let page = String::from_utf8(page.body)?;
        for text in [status.stdout + &status.stderr, cluster.run("service explain web")?, page] {
            ensure!(text.contains(problem), "{text}");
        }
        Ok(())
    };
    wait::holds(problem, WAIT, check).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn tasks_stay_with_their_data_and_split_data_is_named() -> Result<()> {
    let mut cluster = Cluster::prepare(Options { controllers: 1, ..Options::default() }).await?;
    let folders = ["shared", "shared", "local"].map(|name| cluster.folder().join(name));
    for (agent, folder) in cluster.agents.iter().zip(&folders) {
        std::fs::create_dir_all(folder.join("fs-1"))?;
        agent.configure(&json!({ "docker": { "efs_folder": folder } }))?;
    }
    std::fs::write(folders[0].join("fs-1/orders"), "1")?;
    cluster.begin().await?;
    let aws = cluster.controllers[0].aws_address.clone();
    let definition = json!({
        "family": "web", "volumes": [{ "name": "data", "efsVolumeConfiguration": { "fileSystemId": "fs-1" } }],
        "containerDefinitions": [{ "name": "app", "image": "app", "memory": 64 }],
    });
    done(&aws, "RegisterTaskDefinition", &definition)?;
    let started = done(&aws, "RunTask", &json!({ "taskDefinition": "web", "count": 4 }))?;
    let mut zones = [0, 1, 2, 3].map(|at| started["tasks"][at]["availabilityZone"].as_str());
    zones.sort_unstable();
    assert_eq!(zones, ["us-east-1a", "us-east-1a", "us-east-1b", "us-east-1b"].map(Some));

    let apart = json!([{ "type": "distinctInstance" }]);
    let service =
        json!({ "serviceName": "web", "taskDefinition": "web", "desiredCount": 3, "placementConstraints": apart });
    done(&aws, "CreateService", &service)?;
    is_reported(&cluster, "The data of EFS file system fs-1 is on agent-").await?;

    cluster.agents[2].stop().await?;
    std::fs::write(folders[2].join("fs-1/orders"), "2")?;
    cluster.agents[2].start()?;
    is_reported(&cluster, "EFS file system fs-1 is split between agent-").await?;
    cluster.finish().await
}
