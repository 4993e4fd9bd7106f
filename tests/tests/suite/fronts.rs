//! Distributions, the sign-in at load balancers, and held mail on real processes.

use anyhow::Result;
use drydock_tests::aws_clients::client;
use drydock_tests::process::Run;
use drydock_tests::{stage, workspace};

use crate::stacks::{Up, WAIT};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3"]
async fn a_distribution_serves_a_private_bucket_and_a_signed_in_user() -> Result<()> {
    let folder = tempfile::TempDir::with_prefix_in("fronts-", stage::scratch())?;
    let (up, running) = Up::start(folder.path(), &["--runtime=simulated", "--controllers=1", "--instances=1"]).await?;
    let mut script = client("python3", folder.path());
    script.arg("-B").arg(workspace::root().join("tests/clients/fronts.py"));
    Run::of(script.env("AWS_ENDPOINT_URL", format!("http://{}", up.aws)))?.ok()?;

    assert_eq!(up.drydock(&["ps"])?.matches(".cloudfront.localhost:").count(), 2);
    let listed = up.drydock(&["mail", "list", "--to", "bob@"])?;
    assert!(listed.contains("Raw") && !listed.contains("Welcome"), "{listed}");
    assert!(up.drydock(&["mail", "show", "--html"])?.starts_with("<script>"));
    assert!(up.drydock(&["mail", "clear"])?.contains("deleted: 2"));
    running.terminate(WAIT).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3"]
async fn a_distribution_reaches_each_kind_of_origin_and_outlasts_the_leader() -> Result<()> {
    let folder = tempfile::TempDir::with_prefix_in("origins-", stage::scratch())?;
    let (up, running) = Up::start(folder.path(), &["--runtime=simulated", "--controllers=3", "--instances=1"]).await?;
    let run = |arguments: &[&str]| {
        let mut script = client("python3", folder.path());
        script.arg("-B").arg(workspace::root().join("tests/clients/origins.py")).args(arguments);
        Run::of(script.env("AWS_ENDPOINT_URL", format!("http://{}", up.aws)))?.ok()
    };
    run(&[])?;
    up.kill_leader()?;
    run(&["later"])?;
    running.terminate(WAIT).await.map(drop)
}
