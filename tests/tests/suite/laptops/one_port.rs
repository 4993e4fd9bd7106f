//! Runs the scripts of `tests/clients/laptop`, each on a laptop of its own.

use std::process::Command;

use anyhow::Result;
use drydock_tests::docker::IMAGE;
use drydock_tests::process::Run;
use drydock_tests::{aws_clients, engines, workspace};

use super::Laptop;

/// What a script's clients can connect to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    PublishedPort,
    Laptop,
}

/// A Python that has these modules. The laptop has none of this process's variables, so a version manager's wrapper won't do.
fn python(modules: &str) -> Result<String> {
    let program = drydock_tests::provided("DRYDOCK_TEST_PYTHON")?;
    let probe = Run::of(Command::new(program).args(["-c", &format!("import sys, {modules}; print(sys.executable)")]));
    Ok(probe.and_then(Run::ok)?.trim().to_owned())
}

impl Laptop {
    async fn finish_with_script(self, python: &str, script: &str, reach: Reach) -> Result<()> {
        let clients = workspace::root().join("tests/clients");
        let mut command = format!("'{python}' -B '{}'/laptop/{script}", clients.display());
        if reach == Reach::PublishedPort {
            command = format!("'{python}' '{}/isolated.py' 127.0.0.1:5000 {command}", clients.display());
        }
        let program = drydock_tests::binary();
        // A machine has only the system's folders in its path, and the tests' tools are installed elsewhere.
        let command = format!("PATH=$PATH:{} {command}", shlex::try_quote(&std::env::var("PATH")?)?);
        self.run(&format!("HOME=$PWD DRYDOCK_BIN='{}' BUSYBOX_IMAGE={IMAGE} {command}", program.display()))?;
        self.finish().await
    }
}

async fn run(script: &str, reach: Reach) -> Result<()> {
    let python = python("boto3")?;
    let laptop = Laptop::with_image().await?;
    laptop.finish_with_script(&python, script, reach).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3, dockerd, pytest"]
async fn one_port_is_enough_on_a_network_like_composes() -> Result<()> {
    run("one_port.py project", Reach::PublishedPort).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn one_port_is_enough_on_the_default_bridge() -> Result<()> {
    run("one_port.py bridge", Reach::PublishedPort).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn two_clusters_share_a_small_subnet() -> Result<()> {
    run("two_clusters.py", Reach::PublishedPort).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn a_user_with_a_context_and_without_root_gets_port_80() -> Result<()> {
    run("without_root.py", Reach::Laptop).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, go, pytest"]
async fn the_go_sdk_works_in_a_task() -> Result<()> {
    let client = drydock_tests::provided("DRYDOCK_TEST_GO_CLIENT")?;
    run(&format!("go_sdk.py '{client}'"), Reach::PublishedPort).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs compose, dockerd, pytest"]
async fn the_manuals_recipes_work() -> Result<()> {
    let python = python("testcontainers, pytest_drydock")?;
    let laptop = Laptop::start().await?;
    laptop.finish_with_script(&python, "recipes.py", Reach::Laptop).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, docker, dockerd, engines, pytest, terraform"]
async fn the_examples_are_applied_and_used_through_one_port() -> Result<()> {
    run_with_terraform("examples.py", Reach::PublishedPort).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, docker, dockerd, engines, pytest, terraform"]
async fn a_new_user_runs_two_worktrees_of_the_shop_and_destroys_one() -> Result<()> {
    run_with_terraform("new_user.py", Reach::Laptop).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, docker, dockerd, engines, pytest, terraform"]
async fn twenty_saves_of_the_shop_on_a_busy_machine_lose_no_request() -> Result<()> {
    run_with_terraform("shop_day.py saves_on_a_busy_machine", Reach::Laptop).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, chromium, docker, dockerd, engines, pytest, terraform"]
async fn the_dashboard_shows_the_shops_failed_build_and_an_orders_trace() -> Result<()> {
    run_with_terraform("shop_day.py dashboard", Reach::Laptop).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3, dockerd, pytest"]
async fn the_doctor_passes_a_healthy_machine_and_leaves_nothing() -> Result<()> {
    run_natively("machine.py healthy").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn the_doctor_blames_a_firewall_between_the_load_balancer_and_its_task() -> Result<()> {
    run_natively("machine.py firewall").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn a_server_that_hangs_is_not_blamed_on_the_machine() -> Result<()> {
    run_natively("machine.py hung_server").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn a_cluster_in_the_image_pulls_with_a_login_from_the_users_keychain() -> Result<()> {
    run_natively("machine.py logins").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn dev_chooses_the_image_if_the_engine_has_another_network() -> Result<()> {
    run_natively("machine.py other_network").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, chromium, docker, dockerd, engines, opensearch, pytest, terraform"]
async fn a_reader_of_the_library_signs_in_finds_a_book_and_gets_a_mail() -> Result<()> {
    let engine = drydock_tests::provided("DRYDOCK_TEST_OPENSEARCH")?;
    run_with_terraform(&format!("library.py '{engine}'"), Reach::Laptop).await
}

async fn run_with_terraform(script: &str, reach: Reach) -> Result<()> {
    let python = python("boto3")?;
    let image = engines::image()?;
    let mirror = aws_clients::provider_mirror()?;
    let laptop = Laptop::with_image().await?;
    laptop.load(&image)?;
    laptop.finish_with_script(&python, &format!("{script} {image} '{}'", mirror.display()), reach).await
}

/// Runs a script that starts its clusters without Drydock's image.
pub(super) async fn run_natively(script: &str) -> Result<()> {
    let python = python("boto3")?;
    let laptop = Laptop::start().await?;
    laptop.finish_with_script(&python, script, Reach::Laptop).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3, dockerd, pytest"]
async fn dev_follows_saved_files() -> Result<()> {
    run_natively("saved_files.py").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn dev_follows_saved_files_through_one_port() -> Result<()> {
    run("saved_files.py image", Reach::PublishedPort).await
}
