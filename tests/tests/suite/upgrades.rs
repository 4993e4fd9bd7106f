//! Upgrades. From the previous release, controllers and agents are replaced one machine at a time, while writes go on and a deployment
//! runs. The processes of older releases are refused, and their data is migrated.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs;
use drydock_tests::aws_port::call_logs;
use drydock_tests::cluster::{CLUSTER, Cluster, Options, READY_MAX};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::process::Run;
use drydock_tests::releases::{self, Release};
use drydock_tests::stage::Stage;
use drydock_tests::wait;
use drydock_tests::writers::Writers;
use serde_json::json;

use crate::{identities, web};

/// Writes that must be acknowledged between two steps, so that each is taken under load.
const WRITES_BETWEEN: usize = 50;
/// The same, so that the members compare their states once more.
const WRITES_COMPARED: usize = 1_100;
/// Time for these many, also where others keep the disk busy.
const WRITES_MAX: Duration = Duration::from_secs(300);
/// Clients that write meanwhile.
const WRITERS: usize = 8;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3, releases"]
async fn members_of_two_releases_run_side_by_side() -> Result<()> {
    let release = &releases::previous()?;
    let folder = tempfile::tempdir()?;
    let released = release.unpack(folder.path())?;
    let options = Options { instances: 2, program: released.clone(), ..Options::default() };
    let mut cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    for image in ["nginx:1", "nginx:2"] {
        ecs.register(&web("site", image)).await?;
    }
    ecs.create_service("stays", "site:1", 3).await?;
    ecs.stable("stays").await?;
    let stay = identities(&ecs.tasks_of("stays").await?);
    ecs.create_service("moves", "site:1", 4).await?;
    let mut writers = Writers::start(&cluster.addresses(), WRITERS);

    for at in 0..3 {
        if at == 2 {
            there_and_back(&mut cluster, &writers, &released).await?;
        }
        replace(&mut cluster, at, &drydock_tests::binary()).await?;
        if at == 0 {
            // The way back, as long as not all are new.
            replace(&mut cluster, at, &released).await?;
            replace(&mut cluster, at, &drydock_tests::binary()).await?;
            let change = ecs::UpdateServiceRequest { task_definition: Some("site:2".to_owned()), ..Default::default() };
            ecs.update_service("moves", change).await?;
        }
        // Each of them leads once, and writes what the others must read.
        let name = cluster.controllers[at].name.clone();
        wait::holds("it leads", READY_MAX, async || {
            cluster.command(&["controller", "transfer", &name])?.ok().map(drop)
        })
        .await?;
        if at == 0 {
            write_one_of_each(&cluster, &ecs, release).await?;
            go_on(&mut cluster, &writers, WRITES_COMPARED).await?;
        }
        go_on(&mut cluster, &writers, WRITES_BETWEEN).await?;
        all_know_the_log_groups(&cluster).await?;
    }
    ecs.stable("moves").await?;
    ecs.stable("stays").await?;
    assert_eq!(identities(&ecs.tasks_of("stays").await?), stay, "a container was restarted");
    writers.finish().await?;
    println!("{} acknowledged writes, none lost", writers.check(&cluster.apis()?).await?);

    // The previous release can't read the log any more, says so and ends.
    cluster.command(&["controller", "finish-upgrade"])?.ok()?;
    let last = &mut cluster.controllers[2];
    last.stop().await?;
    last.program = released;
    last.start()?;
    let status = last.take_process()?.ended(READY_MAX).await?;
    let said = last.said();
    assert!(!status.success() && said.contains("this build knows only"), "{status} {said}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs releases"]
async fn ordinary_and_refused_writes_leave_the_way_back_and_the_audit_trail_names_its_end() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let program = releases::previous()?.unpack(folder.path())?;
    let mut cluster = Cluster::start(Options { controllers: 1, instances: 0, program, ..Options::default() }).await?;
    replace(&mut cluster, 0, &drydock_tests::binary()).await?;
    cluster.run("cluster create old")?;
    cluster.run("cluster delete old")?;
    ensure!(cluster.command(&["service", "scale", "none", "1"])?.code != 0);
    ensure!(can_go_back(&cluster)?);
    cluster.run("controller finish-upgrade")?;
    ensure!(!can_go_back(&cluster)?);
    crate::says(&cluster, &["audit"], &["FinishUpgrade"]).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs releases"]
async fn members_of_the_release_before_the_previous_one_are_told_to_upgrade() -> Result<()> {
    upgrade_all_together(&releases::named("2459d48")?).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs releases"]
async fn so_are_those_of_all_older_releases() -> Result<()> {
    for release in releases::older()? {
        upgrade_all_together(&release).await.with_context(|| format!("from {}", release.name))?;
    }
    Ok(())
}

/// All are killed. The last controller and the agent come back with their old program first.
async fn upgrade_all_together(release: &Release) -> Result<()> {
    const ADVICE: &str = "upgrade Drydock on its machine";
    let folder = tempfile::tempdir()?;
    let options = Options { instances: 1, program: release.unpack(folder.path())?, ..Options::default() };
    let mut cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&web("site", "nginx:1")).await?;
    ecs.create_service("stays", "site:1", 2).await?;
    ecs.stable("stays").await?;
    let stay = identities(&ecs.tasks_of("stays").await?);
    for member in &mut cluster.controllers {
        member.kill()?;
    }
    for member in &mut cluster.controllers[..2] {
        member.program = drydock_tests::binary();
        member.start()?;
    }
    cluster.agents[0].take_process()?.ended(READY_MAX).await?;
    ensure!(cluster.agents[0].said().contains(ADVICE), "{}", cluster.agents[0].said());
    cluster.controllers[2].start()?;
    wait::holds("the old controller says why it can't take part", READY_MAX, async || {
        let said = cluster.controllers[2].said();
        ensure!(said.contains(ADVICE) || said.contains("this build knows only"), "{said}");
        Ok(())
    })
    .await?;

    cluster.controllers[2].kill()?;
    for member in cluster.controllers[2..].iter_mut().chain(&mut cluster.agents) {
        member.program = drydock_tests::binary();
        member.start()?;
    }
    cluster.ready().await?;
    ecs.stable("stays").await?;
    assert_eq!(identities(&ecs.tasks_of("stays").await?), stay, "a container was restarted");
    cluster.call_table("kinesis:CreateStream", json!({ "StreamName": "orders", "ShardCount": 1 })).await?;
    cluster.finish().await
}

#[tokio::test]
#[ignore = "needs releases"]
async fn data_and_command_line_of_the_latest_release_are_taken() -> Result<()> {
    take_data_and_commands(vec![releases::previous()?]).await
}

#[tokio::test]
#[ignore = "full; needs releases"]
async fn data_and_command_lines_of_the_older_releases_are_taken() -> Result<()> {
    take_data_and_commands(releases::older()?).await
}

async fn take_data_and_commands(releases: Vec<Release>) -> Result<()> {
    // The data of all releases names the same ports.
    let _stage = Stage::take().await?;
    for release in releases {
        open_data(&release).and_then(|()| take_commands(&release)).with_context(|| format!("of {}", release.name))?;
    }
    Ok(())
}

fn open_data(release: &Release) -> Result<()> {
    // The machine's own boto3 may be older, and would drop the fields that its model lacks.
    let pinned = std::path::PathBuf::from(drydock_tests::provided("DRYDOCK_TEST_PYTHON")?).with_file_name("");
    let mut check = Command::new(release.script("check"));
    // The data has roles that AWS would refuse.
    check.env("UP_OPTIONS", "--like-aws=false");
    check.env("PATH", format!("{}:{}", pinned.display(), std::env::var("PATH")?));
    let opened = Run::of(check.arg(&release.name).arg(drydock_tests::binary()))?;
    ensure!(opened.code == 0, "{}{}", opened.stdout, opened.stderr);
    Ok(())
}

/// The changelog has the upgrade step for each.
const REMOVED_FLAGS: [&str; 2] = ["controller --beyond", "up --beyond"];

fn take_commands(release: &Release) -> Result<()> {
    let surface = Run::of(Command::new(release.script("surface.py")).arg(drydock_tests::binary()))?.ok()?;
    let now: BTreeSet<&str> = surface.lines().collect();
    let before = std::fs::read_to_string(release.folder.join("commands.txt"))?;
    // That list leaves out arguments which are optional. One that has become so is taken as before.
    let is_optional = |line: &str| {
        line.strip_suffix('>').and_then(|line| line.split_once(" <")).is_some_and(|(command, name)| {
            let help = Run::of(Command::new(drydock_tests::binary()).args(command.split(' ')).arg("--help"));
            // `logs` still takes tasks, but its help calls them names, because it takes services and functions too.
            let name = if (command, name) == ("logs", "TASK") { "NAME" } else { name };
            help.is_ok_and(|help| help.stdout.contains(&format!("[{name}]")))
        })
    };
    let is_taken = |line: &str| now.contains(line) || is_optional(line) || REMOVED_FLAGS.contains(&line);
    let gone: Vec<&str> = before.lines().filter(|line| !is_taken(line)).collect();
    ensure!(gone.is_empty(), "the command line has no more: {gone:#?}");
    Ok(())
}

/// Ends what runs on one machine, its controller and its agent if it has one, and starts another program on its disks.
async fn replace(cluster: &mut Cluster, at: usize, program: &Path) -> Result<()> {
    for member in cluster.controllers.get_mut(at).into_iter().chain(cluster.agents.get_mut(at)) {
        member.stop().await?;
        member.program = program.to_path_buf();
        member.start()?;
    }
    cluster.ready().await
}

/// All have this release for a while and one of them writes, but nobody uses what is new: the last one can return.
async fn there_and_back(cluster: &mut Cluster, writers: &Writers, released: &Path) -> Result<()> {
    let try_to_finish = |cluster: &Cluster, why: &str| {
        let ran = cluster.command(&["controller", "finish-upgrade"])?;
        ensure!(ran.code != 0 && ran.stderr.contains(why), "{ran:?}");
        Ok(())
    };
    try_to_finish(cluster, "upgrade the others")?;
    replace(cluster, 2, &drydock_tests::binary()).await?;
    // It has heard from all by the time that it leads.
    let name = cluster.controllers[2].name.clone();
    wait::holds("it leads", READY_MAX, async || cluster.command(&["controller", "transfer", &name])?.ok().map(drop))
        .await?;
    go_on(cluster, writers, WRITES_BETWEEN).await?;
    ensure!(can_go_back(cluster)?, "status must show the way back");
    // While it is down for that, nothing may close the way.
    cluster.controllers[2].stop().await?;
    cluster.leader().await?;
    try_to_finish(cluster, "that are down")?;
    cluster.controllers[2].program = released.to_owned();
    cluster.controllers[2].start()?;
    cluster.ready().await?;
    go_on(cluster, writers, WRITES_BETWEEN).await
}

fn can_go_back(cluster: &Cluster) -> Result<bool> {
    Ok(cluster.command(&["status"])?.stdout.contains("you can downgrade"))
}

/// Writes by the new member what the old ones must take in the same way, to the byte: one of everything, and what this program
/// treats otherwise once all are new.
async fn write_one_of_each(cluster: &Cluster, ecs: &Ecs, release: &Release) -> Result<()> {
    let url = format!("http://{}", cluster.controllers[0].aws_address);
    for script in ["clients.py", "around.py"] {
        let mut fill = Command::new("python3");
        fill.arg(release.script(script)).args(["fill", &url]).env("AWS_EC2_METADATA_DISABLED", "true");
        Run::of(&mut fill)?.ok()?;
    }
    if release.folder.join("applications.json").exists() {
        let mut fill = Command::new("python3");
        fill.arg(release.script("applications.py")).args(["fill", &url, "us-west-2"]);
        Run::of(fill.env("AWS_EC2_METADATA_DISABLED", "true"))?.ok()?;
    }
    let mut empties = web("empties", "nginx:1");
    empties["containerDefinitions"][0]["dockerLabels"] = json!({});
    empties["containerDefinitions"][0]["linuxParameters"] = json!({ "capabilities": { "add": [], "drop": ["ALL"] } });
    ecs.register(&empties).await?;
    let mut crashes = web("crashes", "nginx:1");
    crashes["containerDefinitions"][0]["dockerLabels"] =
        json!({ "drydock.sim/run-for-ms": "1", "drydock.sim/exit-code": "1" });
    ecs.register(&crashes).await?;
    ecs.create_service("crashes", "crashes", 2).await?;
    let tags = ecs::UpdateServiceRequest {
        propagate_tags: Some(ecs::PropagateTags::Service.into()),
        enable_ecs_managed_tags: Some(true),
        ..Default::default()
    };
    ecs.update_service("moves", tags).await?;
    stop_a_deployment(cluster, ecs).await
}

/// Stops a deployment by the ARN that the new member gives, which the others don't know, and leaves a cluster's defaults empty, which
/// they refuse.
async fn stop_a_deployment(cluster: &Cluster, ecs: &Ecs) -> Result<()> {
    let mut api = cluster.apis()?.into_iter().next().context("the new member")?;
    let defaults = ecs::ClusterServiceConnectDefaultsRequest { namespace: Some(String::new()) };
    let request = ecs::CreateClusterRequest {
        cluster_name: Some("plain".to_owned()),
        service_connect_defaults: Some(defaults),
        ..Default::default()
    };
    api.ecs.create_cluster(request).await?;
    // No instance has room for its task, so the deployment can't finish before it is stopped.
    let mut huge = web("huge", "nginx:1");
    huge["containerDefinitions"][0]["memory"] = json!(1_000_000);
    ecs.register(&huge).await?;
    ecs.create_service("stopped", "huge:1", 1).await?;
    let list = ecs::ListServiceDeploymentsRequest {
        cluster: Some(CLUSTER.to_owned()),
        service: Some("stopped".to_owned()),
        ..Default::default()
    };
    let found = api.ecs.list_service_deployments(list).await?.into_inner().service_deployments;
    let arn = found.into_iter().next().and_then(|deployment| deployment.service_deployment_arn).context("an ARN")?;
    let stop = ecs::StopServiceDeploymentRequest {
        service_deployment_arn: Some(arn),
        stop_type: Some(ecs::StopServiceDeploymentStopType::Abort.into()),
    };
    // Only a new leader knows this ARN, and on a busy machine the member may have lost an election since it took the lead.
    wait::holds("the deployment is stopped", READY_MAX, async || {
        cluster.command(&["controller", "transfer", &cluster.controllers[0].name])?.ok()?;
        api.ecs.stop_service_deployment(stop.clone()).await?;
        Ok(())
    })
    .await
    .map(drop)
}

/// Asks each controller for the log groups: how many bytes they have is known to the leader, which may be of another release.
async fn all_know_the_log_groups(cluster: &Cluster) -> Result<()> {
    for member in &cluster.controllers {
        wait::holds("it lists the log groups", READY_MAX, async || {
            let answer = call_logs(&member.aws_address, "DescribeLogGroups", &json!({}))?;
            ensure!(answer.status == 200, "{}: {}", answer.status, answer.body);
            let groups = answer.json()?;
            let first = groups["logGroups"][0]["logGroupName"].as_str();
            ensure!(first == Some("/ecs/web"), "{}: {groups}", member.name);
            Ok(())
        })
        .await?;
    }
    Ok(())
}

/// Waits until the writers are well under way again; all controllers run, and agree on their state so far.
async fn go_on(cluster: &mut Cluster, writers: &Writers, writes: usize) -> Result<()> {
    let enough = writers.count() + writes;
    wait::holds("the writers go on", WRITES_MAX, async || {
        ensure!(writers.count() >= enough, "{} of {enough} writes", writers.count());
        Ok(())
    })
    .await?;
    cluster.leader().await?;
    writers.check(&cluster.apis()?).await.map(drop)
}
