//! A cluster enforces nothing while a project deploys, so that state must not outlast its command.

use std::time::Duration;

use anyhow::{Result, ensure};
use drydock_proto::control::ListLocalProjectsRequest;
use drydock_proto::control::local_projects_client::LocalProjectsClient;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Process;
use drydock_tests::wait::until;
use rustix::process::Signal;
use tonic::transport::Endpoint;

/// Nobody sends the signal, so the deployment goes on.
const TEMPLATE: &str = "Resources:
  Handle: {Type: AWS::CloudFormation::WaitConditionHandle}
  Wait: {Type: AWS::CloudFormation::WaitCondition, Properties: {Handle: !Ref Handle, Timeout: 3600}}";
const WAIT_MAX: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_deployment_is_open_only_while_its_command_runs() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let folder = cluster.folder();
    std::fs::write(folder.join("stack.yaml"), TEMPLATE)?;
    std::fs::write(folder.join("drydock.yaml"), "name: shop\ncloudformation: stack.yaml")?;
    let mut command = cluster.client(&["dev", "--once"]);
    command.current_dir(folder).env("HOME", folder);
    let dev = Process::start("dev", command, &folder.join("dev.log"))?;
    let channel = Endpoint::from_shared(format!("http://{}", cluster.addresses()[0]))?.connect().await?;
    let becomes = async |is_deploying: bool| {
        until("the project's state", WAIT_MAX, async || {
            let mut api = LocalProjectsClient::new(channel.clone());
            let projects = api.list_local_projects(ListLocalProjectsRequest {}).await?.into_inner().projects;
            ensure!(projects.iter().any(|project| project.is_deploying == is_deploying), "{projects:?}");
            Ok(())
        })
        .await
    };
    becomes(true).await?;
    dev.signal(Signal::STOP)?;
    becomes(false).await?;
    dev.signal(Signal::CONT)?;
    becomes(true).await?;
    dev.kill()?;
    becomes(false).await?;
    cluster.finish().await
}
