//! The EBS volumes of tasks on Docker: their contents and permissions, and that each volume is removed in the end.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs::Task;
use drydock_tests::aws_port::call_query;
use drydock_tests::client::Api;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::{Engine, IMAGE};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::process::{Process, Run};
use drydock_tests::stage::{self, Stage};
use drydock_tests::{ports, wait};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::clean::up;
use crate::containers::engine;

/// A container that runs a script as a user without privileges, with the volume at `/data`.
fn container(name: &str, script: &str) -> Value {
    json!({
        "name": name, "image": IMAGE, "command": ["sh", "-exc", script], "memory": 32, "stopTimeout": 2,
        "user": "1000:1000", "readonlyRootFilesystem": true,
        "mountPoints": [{ "sourceVolume": "data", "containerPath": "/data" }],
    })
}

/// Starts a task, and returns its ARN.
async fn start(ecs: &Ecs, containers: &[Value], file_system: &str, is_kept: bool) -> Result<String> {
    let volumes = json!([{ "name": "data", "configuredAtLaunch": true }]);
    let definition =
        json!({ "family": "job", "networkMode": "none", "volumes": volumes, "containerDefinitions": containers });
    let volume = json!({
        "roleArn": "arn:aws:iam::000000000000:role/infrastructure", "sizeInGiB": 1, "filesystemType": file_system,
        "terminationPolicy": { "deleteOnTermination": !is_kept },
    });
    ecs.register(&definition).await?;
    let request =
        json!({ "taskDefinition": "job", "volumeConfigurations": [{ "name": "data", "managedEBSVolume": volume }] });
    Ok(ecs.run_as(serde_json::from_value(request)?).await?[0].task_arn().to_owned())
}

/// Waits until all containers of a task have succeeded, and returns the id of its volume.
async fn succeeds(ecs: &Ecs, arn: &str) -> Result<String> {
    let task = ecs.reaches(arn, "STOPPED").await?;
    ensure!(task.containers.iter().all(|container| container.exit_code == Some(0)), "{}", json!(task));
    volume_id(&task)
}

fn volume_id(task: &Task) -> Result<String> {
    let mut details = task.attachments.iter().flat_map(|attachment| &attachment.details);
    Ok(details.find(|detail| detail.name() == "volumeId").context("no volume is attached")?.value().to_owned())
}

/// Docker's containers and volumes that are named after a volume's id, or after the id in a task's ARN.
fn traces(engine: &Engine, name: &str) -> Result<Vec<String>> {
    let id = name.rsplit('/').next().context("an id")?;
    Ok(engine.remains()?.into_iter().filter(|remnant| remnant.contains(id)).collect())
}

async fn vanishes(engine: &Engine, name: &str) -> Result<()> {
    let is_gone = async || {
        let traces = traces(engine, name)?;
        ensure!(traces.is_empty(), "{traces:?}");
        Ok(())
    };
    wait::holds("Docker has nothing left", SETTLE_MAX, is_gone).await.map(drop)
}

async fn cluster(cleanup_wait_s: u32) -> Result<(Cluster, Ecs)> {
    let agent = json!({ "task_cleanup_wait_seconds": cleanup_wait_s, "stop_tasks_on_exit": true });
    let cluster =
        Cluster::start(Options { controllers: 1, instances: 1, runtime: "docker", agent, ..Options::default() })
            .await?;
    let ecs = Ecs { apis: cluster.apis()? };
    Ok((cluster, ecs))
}

fn ec2(cluster: &Cluster, form: &str) -> Result<String> {
    let answer = call_query(&cluster.controllers[0].aws_address, "ec2", &format!("Version=2016-11-15&{form}"))?;
    ensure!(answer.status == 200, "{}", answer.body);
    Ok(answer.body)
}

/// Deletes a kept volume. Its data must be gone by the time that EC2 no longer lists it.
async fn delete(cluster: &Cluster, engine: &Engine, id: &str) -> Result<()> {
    assert_eq!(traces(engine, id)?.len(), 1);
    ec2(cluster, &format!("Action=DeleteVolume&VolumeId={id}"))?;
    let is_deleted = async || {
        let listing = ec2(cluster, "Action=DescribeVolumes")?;
        ensure!(!listing.contains(id), "{listing}");
        Ok(())
    };
    wait::holds("the volume is deleted", SETTLE_MAX, is_deleted).await?;
    assert!(traces(engine, id)?.is_empty());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn each_task_gets_an_empty_volume_that_its_containers_share() -> Result<()> {
    let engine = engine()?;
    let (cluster, ecs) = cluster(3_600).await?;
    let script =
        r#"[ "$(busybox ls -A /data)" = lost+found ]; [ $(busybox stat -c %u:%a /data) = 0:2775 ]; echo 1 >/data/a"#;
    let kept_task = start(&ecs, &[container("app", script)], "ext4", true).await?;
    let kept_id = succeeds(&ecs, &kept_task).await?;

    let mut setup = container("setup", r#"[ -z "$(busybox ls -A /data)" ]; echo 2 >/data/a; busybox chown 7 /data"#);
    setup["user"] = json!("0");
    setup["essential"] = json!(false);
    let mut reader =
        container("reader", "[ $(cat /data/a) = 2 ]; [ $(busybox stat -c %u /data) = 7 ]; ! busybox touch /data/b");
    reader["mountPoints"][0]["readOnly"] = json!(true);
    reader["dependsOn"] = json!([{ "containerName": "setup", "condition": "SUCCESS" }]);
    let task = start(&ecs, &[setup, reader], "xfs", false).await?;
    let id = succeeds(&ecs, &task).await?;

    let listing = ec2(&cluster, "Action=DescribeVolumes")?;
    assert!(listing.contains("<status>available</status>") && !listing.contains(&id), "{listing}");
    delete(&cluster, &engine, &kept_id).await?;
    cluster.finish().await?;
    vanishes(&engine, &task).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn neither_a_failed_start_nor_a_killed_agent_leaks_a_volume() -> Result<()> {
    let engine = engine()?;
    let (mut cluster, ecs) = cluster(1).await?;
    // The volume hides the image's programs. An ordinary Docker volume would have received copies of them.
    let mut hidden = container("app", "true");
    hidden["mountPoints"][0]["containerPath"] = json!("/bin");
    let failing = start(&ecs, &[hidden], "xfs", false).await?;
    let failed = json!(ecs.reaches(&failing, "STOPPED").await?).to_string();
    assert!(failed.contains("executable file not found"), "{failed}");
    vanishes(&engine, &failing).await?;

    let task = start(&ecs, &[container("app", "sleep 1000")], "xfs", false).await?;
    let id = volume_id(&ecs.reaches(&task, "RUNNING").await?)?;
    cluster.agents[0].kill()?;
    // An agent that is killed while it formats a volume leaves such a container.
    let app = engine.containers(&[format!("drydock.ebs-volume={id}")])?.remove(0);
    let mounts = app["Mounts"].as_array().context("mounts")?;
    let mount = mounts.iter().find(|mount| mount["Destination"] == "/data").context("the volume's mount")?;
    engine.create(&json!({
        "Image": IMAGE, "Cmd": ["true"],
        "Labels": { "drydock.instance": app["Labels"]["drydock.instance"], "drydock.ebs-formatter": id },
        "HostConfig": { "Mounts": [{ "Type": "volume", "Source": mount["Name"], "Target": "/volume" }] },
    }))?;
    ecs.stop(&task, "The test is over").await?;
    cluster.agents[0].start()?;
    vanishes(&engine, &task).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn a_kept_volume_outlives_its_instance() -> Result<()> {
    let engine = engine()?;
    let (mut cluster, ecs) = cluster(1).await?;
    let task = start(&ecs, &[container("app", "echo 1 >/data/a")], "xfs", true).await?;
    let id = succeeds(&ecs, &task).await?;
    cluster.add_agent()?.start()?;
    cluster.ready().await?;
    cluster.agents[0].stop().await?;
    let request = json!({ "containerInstance": ecs.reaches(&task, "STOPPED").await?.container_instance_arn });
    drydock_tests::aws_port::done(&cluster.controllers[0].aws_address, "DeregisterContainerInstance", &request)?;
    delete(&cluster, &engine, &id).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn a_kept_volume_goes_only_with_the_data_of_its_cluster() -> Result<()> {
    let engine = engine()?;
    let _stage = Stage::take().await?;
    let scratch = TempDir::with_prefix_in("volumes-", stage::scratch())?;
    let folder = scratch.path().join("data");
    let port = ports::free()?.to_string();
    let arguments =
        ["--runtime", "docker", "--controllers", "1", "--instances", "1", "--aws-port", "0", "--api-port", &port];
    let running = Process::start("up", up(&folder, &arguments), &scratch.path().join("log"))?;
    let is_ready = async || {
        ensure!(running.output().contains("Ctrl-C"), "{}", running.output());
        Ok(())
    };
    wait::holds("up is ready", SETTLE_MAX, is_ready).await?;
    let ecs = Ecs { apis: vec![Api::new(&format!("127.0.0.1:{port}"))?] };
    let task = start(&ecs, &[container("app", "echo 1 >/data/a")], "xfs", true).await?;
    let id = succeeds(&ecs, &task).await?;
    running.terminate(SETTLE_MAX).await?;
    let survives_cleaning = || -> Result<()> {
        let output = Run::of(&mut up(&folder, &["--clean"]))?.ok()?;
        ensure!(traces(&engine, &id)?.len() == 1, "{output}");
        Ok(())
    };
    survives_cleaning()?;

    // A terminated instance has no folder either.
    std::fs::remove_dir_all(folder.join("agent-1"))?;
    survives_cleaning()?;
    let mut down = Command::new(drydock_tests::binary());
    Run::of(down.env_clear().args(["down", "--volumes", "--image=false", "--data-dir"]).arg(&folder))?.ok()?;
    assert!(traces(&engine, &id)?.is_empty());
    Ok(())
}
