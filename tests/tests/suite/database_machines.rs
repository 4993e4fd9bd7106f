//! A large database whose machine is destroyed, and whose cluster then loses all disks. The machines are network namespaces, and each
//! agent has its own Docker engine.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::process::Run;
use drydock_tests::stage::{self, Stage};
use drydock_tests::{engines, wait};
use serde_json::json;

use crate::operations::Machines;

const FIRST: &str = "10.0.0.1";
const SECOND: &str = "10.0.0.2";
const CONTROLLERS: [&str; 3] = ["10.0.0.3", "10.0.0.4", "10.0.0.9"];
const WAIT_MAX: Duration = Duration::from_secs(600);
/// 200,000 rows of 1 KiB.
const FILL: &str =
    "CREATE TABLE orders AS SELECT id, repeat(md5(id::text), 32) AS item FROM generate_series(1, 200000) id";
const CHECKSUM: &str = "SELECT count(*), sum(hashtext(id || item)) FROM orders";
/// A quarter of the dump. The allocator's caches take a part of that, whatever the dump's size.
const GROWTH_KIB_MAX: u64 = 50 * 1_024;

struct Site {
    machines: Machines,
    image: String,
}

fn drydock(arguments: &str) -> String {
    let endpoints = CONTROLLERS.map(|machine| format!("{machine}:7700")).join(",");
    format!("'{}' --endpoint {endpoints} {arguments}", drydock_tests::binary().display())
}

fn rds(form: &str) -> String {
    format!(
        "curl -sS --fail-with-body --noproxy '*' --aws-sigv4 aws:amz:us-east-1:rds --user test:test \
         --data 'Version=2014-10-31&Action={}' http://{}:4566/",
        form.replace(' ', "&"),
        CONTROLLERS[0]
    )
}

impl Site {
    fn run(&self, machine: &str, line: &str) -> Result<String> {
        self.machines.on(machine, line)?.ok().with_context(|| format!("{machine}: {line}"))
    }

    async fn await_output(&self, machine: &str, line: &str, part: &str) -> Result<()> {
        let has_output = async || {
            let output = self.run(machine, line)?;
            ensure!(output.contains(part), "{output}");
            Ok(())
        };
        let report = format!("{} 2>&1; tail -n 15 /run/*.log", drydock("database list"));
        wait::holds(line, WAIT_MAX, has_output)
            .await
            .map(drop)
            .with_context(|| format!("{:?}", self.run(machine, &report)))
    }

    fn spawn(&self, machine: &str, name: &str, line: &str) -> Result<()> {
        self.run(machine, &format!("{{ {line} >>/run/{name}.log 2>&1 & echo $! >/run/{name}.id; }}")).map(drop)
    }

    fn start_controller(&self, machine: &str, founders: &[&str]) -> Result<()> {
        let member = |address: &&str| {
            let name = format!("c{address}").replace('.', "-");
            json!({ "name": name, "api_address": format!("{address}:7700"), "peer_address": format!("{address}:7701") })
        };
        let listen = |port: u16| json!({ "listen": format!("{machine}:{port}") });
        let config = json!({
            "name": member(&machine)["name"], "data_dir": "/srv/controller", "secrets_key": "/etc/secrets.key",
            "api": listen(7_700), "peer": listen(7_701), "aws": listen(4_566),
            "initial": founders.iter().map(member).collect::<Vec<_>>(), "trust": { "insecure": true },
            "settings": { "managed_engines": "run", "managed_images": { "postgres": self.image } },
        });
        self.machines.write(machine, Path::new("controller.yaml"), &config.to_string())?;
        self.run(machine, "umask 077; printf %032d 1 | base64 >/etc/secrets.key")?;
        // A controller switches to huge pages as it grows, and their padding would count as the dump's memory.
        let program = drydock_tests::binary();
        let line = format!("env MIMALLOC_ALLOW_THP=0 '{}' controller --config controller.yaml", program.display());
        self.spawn(machine, "controller", &line)
    }

    fn start_agent(&self, machine: &str) -> Result<()> {
        self.spawn(machine, "agent", &drydock("agent --data-dir /srv/agent --runtime docker"))
    }

    /// Kills a controller, or an agent with its containers, and removes its data.
    async fn destroy(&self, machine: &str, name: &str) -> Result<()> {
        self.run(machine, &format!("kill -KILL $(cat /run/{name}.id)"))?;
        self.await_output(machine, &format!("test -e /proc/$(cat /run/{name}.id)/exe || echo gone"), "gone").await?;
        if name == "agent" {
            self.await_output(machine, "docker ps -aq | xargs -r docker rm -f && echo gone", "gone").await?;
        }
        self.run(machine, &format!("rm -r /srv/{name}")).map(drop)
    }

    fn peak_memory_kib(&self) -> Result<Vec<u64>> {
        let line = "awk '/VmHWM/ { print $2 }' /proc/$(cat /run/controller.id)/status";
        CONTROLLERS.iter().map(|machine| Ok(self.run(machine, line)?.trim().parse()?)).collect()
    }

    /// Runs a statement as soon as the database is available.
    async fn query(&self, machine: &str, name: &str, statement: &str) -> Result<String> {
        let describe = rds(&format!("DescribeDBInstances DBInstanceIdentifier={name}"));
        self.await_output(machine, &describe, "<DBInstanceStatus>available<").await?;
        self.run(machine, &drydock(&format!("database connect {name} -- -Atc '{statement}'")))
    }

    /// Restores the snapshot on a new agent, and returns the checksum of the rows.
    async fn restore_on(&self, machine: &str, name: &str) -> Result<String> {
        let connected = format!("{} | grep -cw connected || true", drydock("container-instance list"));
        self.await_output(machine, &drydock("cluster list"), "default").await?;
        self.await_output(machine, &connected, "0").await?;
        self.start_agent(machine)?;
        let form = format!("RestoreDBInstanceFromDBSnapshot DBInstanceIdentifier={name} DBSnapshotIdentifier=full");
        self.run(machine, &rds(&form))?;
        self.query(machine, name, CHECKSUM).await
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker, dockerd, engines"]
async fn a_snapshot_survives_its_machine_and_the_loss_of_all_disks() -> Result<()> {
    let image = engines::image()?;
    let _stage = Stage::take().await?;
    let machines = Machines::start().await?;
    let saved_image = tempfile::NamedTempFile::new_in(stage::scratch())?;
    Run::of(Command::new("docker").args(["save", &image, "--output"]).arg(saved_image.path()))?.ok()?;
    let site = Site { machines, image };
    for machine in [FIRST, SECOND] {
        site.machines.write(machine, Path::new("/etc/docker/daemon.json"), "{}")?;
        site.spawn(machine, "dockerd", "dockerd --data-root /srv/docker")?;
        site.await_output(machine, &format!("docker load <'{}'", saved_image.path().display()), "Loaded").await?;
    }
    CONTROLLERS.iter().try_for_each(|machine| site.start_controller(machine, &CONTROLLERS))?;
    site.await_output(FIRST, &drydock("cluster create"), "default").await?;
    site.start_agent(FIRST)?;
    let fields = "Engine=postgres DBInstanceClass=db.t4g.micro MasterUsername=app MasterUserPassword=password";
    site.run(FIRST, &rds(&format!("CreateDBInstance DBInstanceIdentifier=shop {fields}")))?;
    site.query(FIRST, "shop", FILL).await?;
    let checksum = site.query(FIRST, "shop", CHECKSUM).await?;
    assert!(checksum.starts_with("200000|"), "{checksum}");

    let memory_before = site.peak_memory_kib()?;
    site.run(FIRST, &rds("CreateDBSnapshot DBInstanceIdentifier=shop DBSnapshotIdentifier=full"))?;
    site.await_output(FIRST, &rds("DescribeDBSnapshots DBSnapshotIdentifier=full"), "<Status>available<").await?;
    site.destroy(FIRST, "agent").await?;
    assert_eq!(site.restore_on(SECOND, "second").await?, checksum);

    site.run(CONTROLLERS[0], &drydock("controller backup /srv/backup"))?;
    for (before, after) in memory_before.into_iter().zip(site.peak_memory_kib()?) {
        println!("a controller's peak memory went from {before} to {after} KiB");
        assert!(after < before + GROWTH_KIB_MAX);
    }
    site.destroy(SECOND, "agent").await?;
    for machine in CONTROLLERS {
        site.destroy(machine, "controller").await?;
    }
    site.run(
        CONTROLLERS[0],
        &drydock("controller restore --data-dir /srv/controller --secrets-key /etc/secrets.key /srv/backup"),
    )?;
    site.start_controller(CONTROLLERS[0], &[])?;
    assert_eq!(site.restore_on(FIRST, "third").await?, checksum);
    site.destroy(FIRST, "agent").await
}
