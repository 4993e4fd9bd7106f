//! Removes what a benchmark has left on Docker.

use anyhow::{Context as _, Result};
use drydock_proto::ecs::DesiredStatus;
use drydock_tests::cluster::Cluster;
use drydock_tests::docker::Engine;
use drydock_tests::ecs_client::Ecs;

/// Containers outlive their agents, so they must be removed.
pub(crate) async fn remove_tasks(cluster: &Cluster, engine: &Engine, services: &[&str]) -> Result<()> {
    let ecs = Ecs { apis: cluster.apis()? };
    for service in services {
        if ecs.service(service).await.is_ok() {
            ecs.delete_service(service).await?;
        }
    }
    for status in [DesiredStatus::Running, DesiredStatus::Stopped] {
        for task in ecs.task_arns(None, status).await? {
            ecs.reaches(&task, "STOPPED").await?;
            for container in engine.containers(&[format!("com.amazonaws.ecs.task-arn={task}")])? {
                engine.remove(container["Id"].as_str().context("a container has no id")?)?;
            }
        }
    }
    Ok(())
}
