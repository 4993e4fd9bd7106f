//! `drydock dev` without an endpoint: each folder's cluster, and the build that runs in it. These tests need the usual ports to themselves.

use anyhow::Result;
use drydock_tests::{aws_clients, releases, stage};

use super::one_port::run_natively;

/// The release whose projects all shared one cluster.
const RELEASE: &str = "2459d48";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3, dockerd, pytest"]
async fn each_folder_has_its_own_cluster() -> Result<()> {
    run_natively("projects.py separate").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn projects_start_at_once_and_every_command_finds_its_cluster() -> Result<()> {
    run_natively("projects.py simultaneous").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn a_project_keeps_its_cluster_while_it_is_stopped_moved_or_deleted() -> Result<()> {
    run_natively("projects.py stopped_moved_and_deleted").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn projects_share_a_cluster_on_request() -> Result<()> {
    run_natively("projects.py shared").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn a_new_cluster_avoids_the_addresses_of_others() -> Result<()> {
    run_natively("projects.py crowded").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, compose, dockerd, pytest"]
async fn compose_projects_have_their_own_clusters_and_secrets() -> Result<()> {
    run_natively(&format!("projects.py composed '{}'", std::env::var("PATH")?)).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest, releases"]
async fn a_project_of_the_release_keeps_its_data_and_addresses() -> Result<()> {
    let release = releases::named(RELEASE)?;
    let folder = tempfile::tempdir_in(stage::scratch())?;
    run_natively(&format!("projects.py released '{}'", release.unpack(folder.path())?.display())).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn once_fails_while_a_rollback_keeps_old_code_running() -> Result<()> {
    run_natively("rollbacks.py").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest"]
async fn a_rollback_is_shown_and_the_build_is_tried_again() -> Result<()> {
    run_natively("rollbacks.py watching").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, dockerd, pytest, terraform"]
async fn once_fails_while_terraforms_task_definition_is_rolled_back() -> Result<()> {
    let mirror = aws_clients::provider_mirror()?;
    run_natively(&format!("projects.py rolled_back_by_ecs '{}'", mirror.display())).await
}
