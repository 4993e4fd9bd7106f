//! Drydock in a container, whose paths aren't those of the engine's machine.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_model::zip;
use drydock_tests::docker::IMAGE;
use drydock_tests::process::Run;
use drydock_tests::{engines, releases, stage, wait};
use serde_json::{Value, json};

use super::{Laptop, UP, WAIT_MAX};

/// Where the engine's machine has the volume.
const VOLUME: &str = "/srv/docker/volumes/data/_data";
/// The volume's path in the container. On the engine's machine, that folder must stay empty.
const DATA: &str = "/var/lib/drydock";
/// The release that left files there.
const RELEASE: &str = "dccfcb3";

/// A runtime that registers an extension, and returns its event. For the event 0 it fails in the middle of its response.
const BOOTSTRAP: &str = r#"#!/bin/sh
api=http://$AWS_LAMBDA_RUNTIME_API path=/2018-06-01/runtime/invocation
wget -qO /dev/null --header 'Lambda-Extension-Name: test' --post-data '{}' "$api/2020-01-01/extension/register" || exit
while wget -S -O /tmp/event "$api$path/next" 2>/tmp/head; do
    response=$path/$(sed -n 's/.*aws-request-id: //p' /tmp/head)/response
    [ "$(cat /tmp/event)" = 0 ] || { wget -qO /dev/null --post-file /tmp/event "$api$response"; continue; }
    printf '%s\r\n' "POST $response HTTP/1.1" 'Connection: close' 'Transfer-Encoding: chunked' '' \
        1 7 0 'Lambda-Runtime-Function-Error-Type: Cut' '' >/tmp/request
    nc 127.0.0.1 9001 -e sh -c 'cat /tmp/request; cat >/dev/null'
done"#;

impl Laptop {
    /// A laptop with an image like that of the `Dockerfile`. The program is mounted, because importing it takes long.
    pub(super) async fn with_image() -> Result<Self> {
        let laptop = Self::start().await?;
        laptop.run(&format!("mkdir -p {DATA} /srv/outside && mount --bind /srv/outside {DATA}"))?;
        laptop.run(&format!(
            "ldd '{}' | grep -o '/[^ ]*' | tar -chT - | docker import -c 'ENV XDG_DATA_HOME=/var/lib' -c 'WORKDIR {DATA}' \
             -c 'VOLUME {DATA}' -c 'ENTRYPOINT [\"/usr/bin/drydock\"]' - drydock",
            drydock_tests::binary().display()
        ))?;
        Ok(laptop)
    }

    /// Copies an image from the machine's own engine.
    pub(super) fn load(&self, image: &str) -> Result<()> {
        let folder = tempfile::tempdir_in(stage::scratch())?;
        let archive = folder.path().join("image.tar");
        Run::of(Command::new("docker").args(["save", image, "--output"]).arg(&archive))?.ok()?;
        self.run(&format!("docker load --input '{}'", archive.display())).map(drop)
    }

    fn start_container(&self, program: &Path, options: &str, arguments: &str) -> Result<()> {
        let mounts = format!(
            "-v /var/run/docker.sock:/var/run/docker.sock -v data:{DATA} -v '{}':/usr/bin/drydock:ro",
            program.display()
        );
        self.run(&format!("docker run -d --name drydock {mounts} {options} drydock {arguments}"))?;
        self.run("{ docker logs -f drydock >/run/drydock.log 2>&1 & }").map(drop)
    }

    async fn up(&self, program: &Path, engine_image: &str) -> Result<()> {
        let arguments = format!("{UP} --listen 0.0.0.0 --engines run --engine-image {engine_image}");
        self.start_container(program, "-p 127.0.0.1:4566:4566", &arguments)?;
        self.until("docker logs drydock 2>&1 | grep 'Ctrl-C stops'").await.map(drop)
    }

    /// Starts a cluster without instances, outside any container.
    async fn start_controller(&self, program: &Path) -> Result<()> {
        let up =
            format!("'{}' up --controllers 1 --instances 0 --runtime simulated --data-dir /srv/up", program.display());
        self.run(&format!("rm -f /run/up.log; {{ {up} >/run/up.log 2>&1 & echo $! >/run/up.pid; }}"))?;
        self.until("grep 'Ctrl-C stops' /run/up.log").await.map(drop)
    }

    async fn stop_controller(&self) -> Result<()> {
        self.run("kill $(cat /run/up.pid)")?;
        self.until("! grep -qs data-dir /proc/$(cat /run/up.pid)/cmdline").await.map(drop)
    }

    fn configure_agent(&self, efs_folder: &str) -> Result<()> {
        let config = json!({
            "data_dir": "agent", "runtime": "docker", "controllers": ["127.0.0.1:7700"], "cpu": 2_048, "memory_mib": 4_096,
            "docker": { "efs_folder": efs_folder },
        });
        self.run(&format!("docker volume create data && echo '{config}' >{VOLUME}/agent.json"))?;
        Ok(())
    }

    fn stop_container(&self) -> Result<()> {
        self.run("docker stop -t 90 drydock && docker rm drydock").map(drop)
    }

    fn rest(&self, service: &str, path: &str, request: &Value) -> Result<Value> {
        Ok(serde_json::from_str(&self.post(
            service,
            path,
            "-H 'Content-Type: application/json'",
            &request.to_string(),
        )?)?)
    }

    /// Creates a file system with a mount target and an access point of user 1001, and returns a volume's configuration.
    fn access_point(&self) -> Result<Value> {
        let system =
            self.rest("elasticfilesystem", "/2015-02-01/file-systems", &json!({ "CreationToken": "files" }))?;
        let subnets = self.post("ec2", "/", "", "Version=2016-11-15&Action=DescribeSubnets")?;
        let subnet = subnets.split("<subnetId>").nth(1).and_then(|rest| rest.split('<').next()).context("no subnet")?;
        let target = json!({ "FileSystemId": system["FileSystemId"], "SubnetId": subnet });
        self.rest("elasticfilesystem", "/2015-02-01/mount-targets", &target)?;
        let root =
            json!({ "Path": "/app", "CreationInfo": { "OwnerUid": 1001, "OwnerGid": 1001, "Permissions": "750" } });
        let request = json!({ "ClientToken": "app", "FileSystemId": system["FileSystemId"], "RootDirectory": root });
        let point = self.rest("elasticfilesystem", "/2015-02-01/access-points", &request)?;
        Ok(json!({
            "fileSystemId": system["FileSystemId"], "transitEncryption": "ENABLED",
            "authorizationConfig": { "accessPointId": point["AccessPointId"] },
        }))
    }

    /// Runs a build that succeeds, and returns its log.
    async fn build(&self) -> Result<String> {
        let started = self.call("codebuild", "CodeBuild_20161006.StartBuild", &json!({ "projectName": "shop" }))?;
        let ended = wait::until("the build ends", WAIT_MAX, async || {
            let request = json!({ "ids": [started["build"]["id"]] });
            let build = self.call("codebuild", "CodeBuild_20161006.BatchGetBuilds", &request)?["builds"][0].take();
            ensure!(build["buildComplete"] == true, "{build}");
            Ok(build)
        });
        let build = ended.await?.0;
        ensure!(build["buildStatus"] == "SUCCEEDED", "{build}");
        let stream = json!({ "logGroupName": "/aws/codebuild/shop", "logStreamName": build["logs"]["streamName"] });
        let logged = wait::until("the build's log arrives", WAIT_MAX, async || {
            let log = self.call("logs", "Logs_20140328.GetLogEvents", &stream)?.to_string();
            ensure!(log.contains("Phase complete"), "{log}");
            Ok(log)
        });
        Ok(logged.await?.0)
    }

    fn rds(&self, action: &str) -> Result<String> {
        self.post("rds", "/", "", &format!("Version=2014-10-31&Action={action}"))
    }

    async fn until_available(&self, action: &str) -> Result<()> {
        let is_available = async || {
            let described = self.rds(action)?;
            described.contains("Status>available<").then_some(()).context(described)
        };
        wait::holds(action, WAIT_MAX, is_available).await.map(drop)
    }

    async fn sql(&self, database: &str, statement: &str) -> Result<String> {
        self.until_available(&format!("DescribeDBInstances&DBInstanceIdentifier={database}")).await?;
        self.until(&format!("docker exec drydock drydock database connect {database} -- -Atc '{statement}'")).await
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs dockerd"]
async fn file_systems_functions_and_builds_work_in_drydocks_own_image() -> Result<()> {
    let laptop = Laptop::with_image().await?;
    laptop.up(&drydock_tests::binary(), &format!("provided.al2023={IMAGE}")).await?;

    let task = laptop.task("subnet-a", "sg-a", Some(&laptop.access_point()?)).await?;
    laptop.run(&format!("docker exec -u 1001 {} sh -c 'echo kept >/files/note'", task.container))?;
    assert_eq!(laptop.run(&format!("cat {VOLUME}/up/efs/*/app/note"))?, "kept\n");

    let code = STANDARD.encode(zip::write(&[("bootstrap", 0o100_755, BOOTSTRAP.as_bytes())])?);
    let role = "arn:aws:iam::000000000000:role/app";
    let function = json!({
        "FunctionName": "echo", "Role": role, "Runtime": "provided.al2023", "Handler": "a", "Timeout": 60, "Code": { "ZipFile": code },
    });
    laptop.rest("lambda", "/2015-03-31/functions", &function)?;
    // A new function is pending until its client has read it.
    laptop.post("lambda", "/2015-03-31/functions/echo", "--get", "")?;
    let invoke = |event: u8| laptop.rest("lambda", "/2015-03-31/functions/echo/invocations", &json!(event));
    assert_eq!(invoke(42)?, 42);
    assert_eq!(invoke(0)?["errorType"], "Cut");

    let project = json!({
        "name": "shop", "serviceRole": role, "artifacts": { "type": "NO_ARTIFACTS" },
        "source": { "type": "NO_SOURCE", "buildspec": "version: 0.2\nphases: {build: {commands: [echo built]}}" },
        "environment": { "type": "LINUX_CONTAINER", "computeType": "BUILD_GENERAL1_SMALL", "image": "aws/codebuild/standard:7.0" },
    });
    laptop.call("codebuild", "CodeBuild_20161006.CreateProject", &project)?;
    for name in ["x86_64-standard:5.0", "aarch64-standard:3.0"] {
        laptop.run(&format!("docker tag {IMAGE} public.ecr.aws/codebuild/amazonlinux-{name}"))?;
    }
    let warning = "Warning: AWS doesn't publish aws/codebuild/standard:7.0";
    assert!(laptop.build().await?.contains(warning));
    laptop.run(&format!("docker tag {IMAGE} aws/codebuild/standard:7.0"))?;
    assert!(!laptop.build().await?.contains(warning), "an image that the user has built comes first");

    assert_eq!(laptop.run(&format!("ls -A {DATA}"))?, "");
    laptop.stop_container()?;
    laptop.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker, dockerd, engines, releases"]
async fn a_database_and_its_snapshot_are_moved_into_the_volume() -> Result<()> {
    let release = releases::named(RELEASE)?;
    let image = engines::image()?;
    let laptop = Laptop::with_image().await?;
    let folder = tempfile::tempdir_in(stage::scratch())?;
    laptop.load(&image)?;

    laptop.up(&release.unpack(folder.path())?, &format!("postgres={image}")).await?;
    laptop.rds(
        "CreateDBInstance&DBInstanceIdentifier=shop&Engine=postgres&DBInstanceClass=db.t3.micro&AllocatedStorage=20\
         &MasterUsername=ann&MasterUserPassword=s3cret-s3cret",
    )?;
    laptop.sql("shop", "create table orders as select 42").await?;
    laptop.rds("CreateDBSnapshot&DBInstanceIdentifier=shop&DBSnapshotIdentifier=first")?;
    laptop.until_available("DescribeDBSnapshots&DBSnapshotIdentifier=first").await?;
    laptop.stop_container()?;
    let files_outside = || laptop.run(&format!("find {DATA} ! -type d | wc -l"));
    assert_ne!(files_outside()?, "0\n");

    laptop.up(&drydock_tests::binary(), &format!("postgres={image}")).await?;
    assert_eq!(laptop.sql("shop", "table orders").await?, "42\n");
    laptop.rds("RestoreDBInstanceFromDBSnapshot&DBInstanceIdentifier=copy&DBSnapshotIdentifier=first")?;
    assert_eq!(laptop.sql("copy", "table orders").await?, "42\n");
    assert_eq!(files_outside()?, "0\n");
    assert_eq!(laptop.run(&format!("stat -c %a {VOLUME}/up/*/volumes"))?, "700\n");
    laptop.stop_container()?;
    laptop.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs dockerd, releases"]
async fn a_file_system_is_moved_only_when_no_task_uses_it() -> Result<()> {
    let release = releases::named(RELEASE)?;
    let laptop = Laptop::with_image().await?;
    let folder = tempfile::tempdir_in(stage::scratch())?;
    let program = drydock_tests::binary();
    let earlier = release.unpack(folder.path())?;
    laptop.start_controller(&earlier).await?;
    laptop.configure_agent("efs")?;
    let start_agent = |program: &Path| laptop.start_container(program, "--network host", "agent --config agent.json");

    start_agent(&earlier)?;
    let efs = laptop.access_point()?;
    let first = laptop.task("subnet-a", "sg-a", Some(&efs)).await?;
    laptop.inside(&first, "echo 1 >>/files/note")?;
    laptop.stop_container()?;

    laptop.stop_controller().await?;
    laptop.start_controller(&program).await?;
    start_agent(&program)?;
    let second = laptop.task("subnet-a", "sg-a", Some(&efs)).await?;
    laptop.inside(&second, "echo 2 >>/files/note")?;
    laptop.inside(&first, "echo 3 >>/files/note")?;
    laptop.stop(&first).await?;
    laptop.stop(&second).await?;

    let third = laptop.task("subnet-a", "sg-a", Some(&efs)).await?;
    assert_eq!(laptop.inside(&third, "cat /files/note; busybox stat -c %u /files")?, "1\n2\n3\n1001\n");
    assert_eq!(laptop.run(&format!("cat {VOLUME}/efs/*/app/note; ls {DATA}/efs"))?, "1\n2\n3\n");
    laptop.stop(&third).await?;
    laptop.stop_container()?;
    laptop.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs dockerd"]
async fn a_folder_that_only_the_engines_machine_has_outlasts_the_agents_container() -> Result<()> {
    let laptop = Laptop::with_image().await?;
    laptop.start_controller(&drydock_tests::binary()).await?;
    laptop.configure_agent("/srv/efs")?;
    let efs = laptop.access_point()?;
    for round in 1..=2 {
        laptop.start_container(&drydock_tests::binary(), "--network host", "agent --config agent.json")?;
        laptop.until("docker logs drydock 2>&1 | grep 'mount this folder.*/srv/efs'").await?;
        let task = laptop.task("subnet-a", "sg-a", Some(&efs)).await?;
        laptop.inside(&task, &format!("echo {round} >>/files/note"))?;
        laptop.stop(&task).await?;
        laptop.stop_container()?;
    }
    assert_eq!(laptop.run("cat /srv/efs/*/app/note")?, "1\n2\n");
    laptop.finish().await
}
