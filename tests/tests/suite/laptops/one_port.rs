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
fn python(modules: &str) -> Option<String> {
    let program = std::env::var("DRYDOCK_TEST_PYTHON").unwrap_or_else(|_| "python3".to_owned());
    let probe = Run::of(Command::new(program).args(["-c", &format!("import sys, {modules}; print(sys.executable)")]));
    let path = probe.and_then(Run::ok).ok();
    if path.is_none() {
        drydock_tests::skipped(&format!("it needs Python with {modules}"));
    }
    path.map(|path| path.trim().to_owned())
}

impl Laptop {
    async fn finish_with_script(self, python: &str, script: &str, reach: Reach) -> Result<()> {
        let clients = workspace::root().join("tests/clients");
        let mut command = format!("'{python}' -B '{}'/laptop/{script}", clients.display());
        if reach == Reach::PublishedPort {
            command = format!("'{python}' '{}/isolated.py' 127.0.0.1:5000 {command}", clients.display());
        }
        let program = drydock_tests::binary();
        self.run(&format!("HOME=$PWD DRYDOCK_BIN='{}' BUSYBOX_IMAGE={IMAGE} {command}", program.display()))?;
        self.finish().await
    }
}

async fn run(script: &str, reach: Reach) -> Result<()> {
    let Some(python) = python("boto3") else { return Ok(()) };
    let Some(laptop) = Laptop::with_image().await? else { return Ok(()) };
    laptop.finish_with_script(&python, script, reach).await
}

#[tokio::test(flavor = "multi_thread")]
async fn one_port_is_enough_on_a_network_like_composes() -> Result<()> {
    run("one_port.py project", Reach::PublishedPort).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn one_port_is_enough_on_the_default_bridge() -> Result<()> {
    run("one_port.py bridge", Reach::PublishedPort).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn two_clusters_share_a_small_subnet() -> Result<()> {
    run("two_clusters.py", Reach::PublishedPort).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_user_with_a_context_and_without_root_gets_port_80() -> Result<()> {
    run("without_root.py", Reach::Laptop).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn the_go_sdk_works_in_a_task() -> Result<()> {
    let Ok(client) = std::env::var("DRYDOCK_TEST_GO_CLIENT") else {
        drydock_tests::skipped("DRYDOCK_TEST_GO_CLIENT names no build of tests/clients/laptop/go");
        return Ok(());
    };
    run(&format!("go_sdk.py '{client}'"), Reach::PublishedPort).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn the_manuals_recipes_work() -> Result<()> {
    let Some(python) = python("testcontainers, pytest_drydock") else { return Ok(()) };
    let Some(laptop) = Laptop::start().await? else { return Ok(()) };
    laptop.finish_with_script(&python, "recipes.py", Reach::Laptop).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn the_examples_are_applied_and_used_through_one_port() -> Result<()> {
    run_with_terraform("examples.py", Reach::PublishedPort).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_new_user_runs_two_worktrees_of_the_shop_and_destroys_one() -> Result<()> {
    run_with_terraform("new_user.py", Reach::Laptop).await
}

async fn run_with_terraform(script: &str, reach: Reach) -> Result<()> {
    let Some((python, image)) = python("boto3").zip(engines::image()) else { return Ok(()) };
    let Some(mirror) = aws_clients::provider_mirror().filter(|_| crate::is_installed("terraform")) else {
        drydock_tests::skipped("it needs Terraform with a mirror of providers");
        return Ok(());
    };
    let Some(laptop) = Laptop::with_image().await? else { return Ok(()) };
    laptop.load(&image)?;
    laptop.finish_with_script(&python, &format!("{script} {image} '{}'", mirror.display()), reach).await
}

/// Runs a script that starts its clusters without Drydock's image.
pub(super) async fn run_natively(script: &str) -> Result<()> {
    let Some(python) = python("boto3") else { return Ok(()) };
    let Some(laptop) = Laptop::start().await? else { return Ok(()) };
    laptop.finish_with_script(&python, script, Reach::Laptop).await
}

#[tokio::test(flavor = "multi_thread")]
async fn dev_follows_saved_files() -> Result<()> {
    run_natively("saved_files.py").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn dev_follows_saved_files_through_one_port() -> Result<()> {
    run("saved_files.py image", Reach::PublishedPort).await
}
