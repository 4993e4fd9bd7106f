//! Runs the boto3 scripts of `tests/clients` for waiters, Logs Insights, presigning, port forwarding and the libraries of applications.

use anyhow::Result;
use drydock_tests::aws_clients::client;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::{self, Engine};
use drydock_tests::process::Run;
use drydock_tests::{engines, workspace};

/// Runs a script against a follower, if the cluster has one, because its requests then take the longest path.
async fn run(mut cluster: Cluster, script: &str, arguments: &[&str]) -> Result<()> {
    let leader = cluster.leader().await?;
    let python = || client("python3", cluster.folder());
    let follower = &cluster.controllers[(leader + 1) % cluster.controllers.len()];
    let mut command = python();
    command.arg("-B").arg(workspace::root().join("tests/clients").join(script)).args(arguments);
    command.env("AWS_ENDPOINT_URL", format!("http://{}", follower.aws_address));
    command.env("PYTHONPATH", workspace::root().join("proto"));
    Run::of(&mut command)?.ok()?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3"]
async fn the_call_after_each_waiter_succeeds() -> Result<()> {
    let options = Options { controllers: 1, capacity: (8_192, 16_384), ..Options::default() };
    run(Cluster::start(options).await?, "waiters", &[]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3"]
async fn a_pipeline_deploys_the_images_of_its_source() -> Result<()> {
    let options = Options { controllers: 1, instances: 1, ..Options::default() };
    run(Cluster::start(options).await?, "pipelines.py", &["rolling"]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3"]
async fn pipelines_deploy_with_codedeploy_and_cloudformation() -> Result<()> {
    run(Cluster::start(Options::default()).await?, "pipelines.py", &["blue-green", "stacks"]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3"]
async fn logs_are_queried_and_tailed() -> Result<()> {
    run(Cluster::start(Options { instances: 2, ..Options::default() }).await?, "insights.py", &[]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3"]
async fn logs_flow_through_filters_and_firehose() -> Result<()> {
    run(Cluster::start(Options::default()).await?, "log_flows.py", &[]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3"]
async fn ids_and_tokens_have_the_forms_of_aws() -> Result<()> {
    run(Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?, "identifiers.py", &[])
        .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, docker, libraries"]
async fn the_libraries_of_applications_work_in_a_task() -> Result<()> {
    let libraries = drydock_tests::provided("DRYDOCK_TEST_LIBRARIES")?;
    let engine = Engine::reach()?;
    engine.need_image()?;
    let options = Options { controllers: 1, docker_host: Some(engine.host()), ..Options::default() };
    let cluster = engines::cluster(docker::IMAGE, options).await?;
    cluster.run("trust configure --task-roles enforce")?;
    run(cluster, "libraries/deploy.py", &[docker::IMAGE, &libraries]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, docker, session-plugin"]
async fn sessions_forward_ports_from_the_network_of_a_task() -> Result<()> {
    let engine = Engine::reach()?;
    engine.need_image()?;
    let options = Options { docker_host: Some(engine.host()), ..Options::default() };
    run(engines::cluster(docker::IMAGE, options).await?, "forwarding.py", &[docker::IMAGE]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3"]
async fn presigned_urls_and_forms_are_verified_where_signatures_are_required() -> Result<()> {
    let keys = Some("[ann]\naws_access_key_id = AKIAANN\naws_secret_access_key = hers\n");
    run(
        Cluster::start(Options { controllers: 1, instances: 0, keys, ..Options::default() }).await?,
        "presigned.py",
        &[],
    )
    .await
}
