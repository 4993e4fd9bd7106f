//! The steps of `drydock doctor` that only ask the engine and start nothing.

use std::process::Stdio;

use bollard::Docker;
use bollard::models::SystemInfoCgroupVersionEnum;
use drydock_client::programs::{self, Purpose};
use drydock_node_agent::runtime::docker::location::{Engine, Location};
use drydock_node_agent::runtime::docker::{context, user};

use super::report::Problem;
use crate::up::container::images;
use crate::up::engine::{diagnosis, is_helped_by_image, obstacle};

pub(super) async fn engine() -> Result<(String, (Docker, Location)), Problem> {
    let docker = user::engine().await.map_err(|reason| {
        let fix = format!("{}. If there is no engine, install Docker or Podman.", diagnosis(&reason));
        Problem::new("No container engine is reachable, so containers would only be simulated.", fix)
    })?;
    let silent = |error| Problem::new(format!("The engine doesn't describe itself: {error}"), "Restart the engine.");
    let engine = Engine::inspect(&docker).await.map_err(silent)?;
    let info = docker.info().await.map_err(silent)?;
    if info.os_type.as_deref().is_some_and(|system| system != "linux") {
        return Err(Problem::new("The engine doesn't run Linux containers.", "Switch it to Linux containers."));
    }
    if engine.is_rootless && info.cgroup_version == Some(SystemInfoCgroupVersionEnum::_1) {
        return Err(Problem::new(
            "On cgroup v1, a rootless engine can neither limit its containers nor tell whose a process is.",
            "Boot with systemd.unified_cgroup_hierarchy=1, or run the engine as root.",
        ));
    }
    let name = if engine.is_podman { "Podman" } else { "Docker" };
    let version = info.server_version.unwrap_or_default();
    let rights = if engine.is_rootless { " without root" } else { "" };
    let host = context::selection().map(|selection| selection.host).unwrap_or_default();
    Ok((format!("{name} {version} runs{rights} at {host}."), (docker, engine.location())))
}

async fn succeeds(program: &str, arguments: &[&str]) -> bool {
    let mut command = programs::async_command(program, Purpose::Docker);
    command.args(arguments).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.status().await.is_ok_and(|status| status.success())
}

/// The programs that `drydock dev` runs beside the stack's own tool.
pub(super) async fn tools() -> Result<String, Problem> {
    if !succeeds("docker", &["--version"]).await {
        return Err(Problem::new(
            "The `docker` command is missing, so `drydock dev` can't build images or read Compose files.",
            "Install Docker's command line, which works with Podman too.",
        ));
    }
    if !succeeds("docker", &["compose", "version"]).await && !succeeds("docker-compose", &["version"]).await {
        return Err(Problem::new(
            "Compose is missing, so Drydock can't read Compose files.",
            "If you have such files, install Docker's Compose plugin.",
        ));
    }
    Ok("The `docker` command and Compose are installed.".to_owned())
}

/// The image in which the cluster has to run, as `drydock dev` would choose it.
pub(super) fn network(location: Location, named_image: Option<&str>) -> Result<(String, Option<String>), Problem> {
    if named_image.is_none() && crate::HAS_SERVERS && !is_helped_by_image(location) {
        // The trial shows whether such an engine's tasks can be reached all the same.
        let doubt = obstacle(location).map(|reason| format!(", although {reason}")).unwrap_or_default();
        return Ok((format!("Clusters run on this machine{doubt}."), None));
    }
    let image = images::resolve(named_image.unwrap_or(images::LOCAL)).map_err(|_| {
        let need = if named_image.is_some() {
            "The cluster is to run in a container"
        } else {
            "The engine has a network of its own, so the cluster must run there"
        };
        Problem::new(
            format!("{need}, but Drydock's image is missing."),
            format!("Run `docker build --tag {} .` in Drydock's source, or `docker load` its package.", images::LOCAL),
        )
    })?;
    Ok((
        format!("Clusters run beside their tasks, in the image {image}. Plain `up` needs --image for that."),
        Some(image),
    ))
}

#[cfg(test)]
mod tests {
    use super::{Location, network};

    #[test]
    fn an_image_is_used_where_it_is_named_and_can_help() {
        let image = |location, named| network(location, named).map(|(_, image)| image);
        assert_eq!(image(Location::Here, None), Ok(None));
        assert_eq!(image(Location::Remote, None), Ok(None));
        assert_eq!(image(Location::Here, Some("mine")), Ok(Some("mine".to_owned())));
        assert_eq!(image(Location::Rootless, Some("mine")), Ok(Some("mine".to_owned())));
    }
}
