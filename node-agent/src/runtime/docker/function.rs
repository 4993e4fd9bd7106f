//! Turns a managed task's container into the execution environment of a Lambda function, or into a build.

use std::path::Path;

use bollard::models::{ContainerCreateBody, ContainerInspectResponse};
use drydock_engine::{ContainerSpec, RuntimeError};
use drydock_model::arn::short_name;
use drydock_model::builds::ORDER;
use drydock_model::lambda::Launch;
use drydock_model::managed;

use super::{DockerRuntime, LABEL_TASK, connection, error, failed};
use crate::functions::{Environments, SOCKET_FOLDER};

/// Marks an environment. Its value names the folders that the container mounts.
const LABEL: &str = "drydock.function";

fn environment<'a>(
    runtime: &'a DockerRuntime,
    spec: &ContainerSpec,
) -> Result<Option<(&'a Environments, Launch)>, RuntimeError> {
    let Some(launch) = Launch::of(spec.definition()).filter(|_| spec.task.assigned.cluster == managed::CLUSTER) else {
        return Ok(None);
    };
    Ok(Some((environments(runtime)?, launch)))
}

pub(super) fn is_build(spec: &ContainerSpec) -> bool {
    spec.task.assigned.cluster == managed::CLUSTER
        && spec.definition().environment.iter().any(|pair| pair.name() == ORDER)
}

fn environments(runtime: &DockerRuntime) -> Result<&Environments, RuntimeError> {
    runtime
        .functions
        .as_deref()
        .ok_or_else(|| failed("functions and builds need an agent on the machine that runs Docker"))
}

fn mount<'a>(body: &mut ContainerCreateBody, folders: impl Iterator<Item = (&'a Path, &'static str)>) {
    let binds = body.host_config.get_or_insert_default().binds.get_or_insert_default();
    binds.extend(folders.map(|(folder, place)| format!("{}:{place}:ro", folder.display())));
}

/// Gets the files of an environment, as part of its pull.
pub(super) async fn download(runtime: &DockerRuntime, spec: &ContainerSpec) -> Result<(), RuntimeError> {
    let Some((environments, launch)) = environment(runtime, spec)? else { return Ok(()) };
    environments.prepare(launch.code.as_ref(), &launch.layers).await.map(drop)
}

/// Mounts the files, and puts the runner before the container's command.
pub(super) async fn set_up(
    runtime: &DockerRuntime,
    spec: &ContainerSpec,
    body: &mut ContainerCreateBody,
) -> Result<(), RuntimeError> {
    if is_build(spec) {
        let prepared = environments(runtime)?.prepare(None, &[]).await?;
        body.entrypoint = Some(prepared.command(&["build-runner"]));
        mount(body, prepared.mounts());
        return Ok(());
    }
    let Some((environments, launch)) = environment(runtime, spec)? else { return Ok(()) };
    let prepared = environments.prepare(launch.code.as_ref(), &launch.layers).await?;
    let socket = environments.listen(spec.task.task_id(), &prepared.names());
    let socket = socket.map_err(|cause| failed(format!("the function's socket can't be opened: {cause}")))?;
    if launch.code.is_none() {
        let image = connection::inspect_image(&runtime.docker, body.image.as_deref().unwrap_or_default()).await;
        let own = image.map_err(|cause| error(&cause))?.config.unwrap_or_default();
        let parts = [body.entrypoint.take().or(own.entrypoint), body.cmd.take().or(own.cmd)];
        body.cmd = Some(parts.into_iter().flatten().flatten().collect());
    }
    body.entrypoint = Some(prepared.command(&["function-runner", "--"]));
    body.labels.get_or_insert_default().insert(LABEL.to_owned(), prepared.names());
    mount(body, prepared.mounts().chain([(&*socket, SOCKET_FOLDER)]));
    Ok(())
}

/// Opens the socket of an environment that an earlier run of the agent has created.
pub(super) fn follow(runtime: &DockerRuntime, seen: &ContainerInspectResponse) {
    let label = |name| seen.config.as_ref()?.labels.as_ref()?.get(name);
    let has_exited = matches!(super::observe::observation(seen).state, drydock_engine::ObservedState::Exited { .. });
    if let Some(((environments, uses), task_arn)) = runtime.functions.as_ref().zip(label(LABEL)).zip(label(LABEL_TASK))
        && !has_exited
        && let Err(error) = environments.listen(short_name(task_arn), uses)
    {
        tracing::warn!(task_arn, %error, "a function's socket can't be opened");
    }
}

pub(super) async fn release(runtime: &DockerRuntime, task_arn: &str) {
    if let Some(environments) = &runtime.functions {
        environments.release(short_name(task_arn)).await;
    }
}
