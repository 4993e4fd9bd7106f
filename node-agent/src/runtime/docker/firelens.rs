//! FireLens (rule 2.6), as ECS's agent sets it up: containers with the log driver `awsfirelens` write by Docker's
//! fluentd driver to a socket in a folder of their task, where the task's log router listens; the router finds its
//! configuration beside it. Or all of them write to one Fluent forward endpoint that the agent's configuration names.

use std::collections::HashMap;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use bollard::models::{ContainerCreateBody, HostConfigLogConfig};
use drydock_engine::{ContainerSpec, RuntimeError, TaskSpec};
use drydock_model::arn::short_name;
use drydock_proto::ecs::{FirelensConfigurationType, NetworkMode};

use super::router::{BUFFER_LIMIT, Included, PORT, fluent_bit, fluentd, has_outputs, is_routed, listens_on, router};
use super::{DockerRuntime, connection, create, failed, initialization, machine_fault};

/// The longest path that a unix socket can have.
const SOCKET_BYTES_MAX: usize = 107;

/// The folder of a task: its socket, and the router's configuration.
fn folder(runtime: &DockerRuntime, task_arn: &str) -> Option<PathBuf> {
    // The path of a socket is short: half of the id is enough to tell the tasks of one agent apart.
    Some(runtime.folder.as_ref()?.join("firelens").join(short_name(task_arn).get(..16).unwrap_or("task")))
}

/// Adds what FireLens needs to a container's request.
pub(crate) async fn set_up(
    runtime: &DockerRuntime,
    spec: &ContainerSpec,
    body: &mut ContainerCreateBody,
) -> Result<(), RuntimeError> {
    let definition = spec.definition();
    if definition.firelens_configuration.is_none() && !is_routed(definition) {
        return Ok(());
    }
    let folder = folder(runtime, spec.task.task_arn())
        .ok_or_else(|| failed("FireLens needs an agent with a folder of its own"))?;
    if definition.firelens_configuration.is_some() {
        return route(&folder, spec, runtime.ec2_instance_id.as_deref(), body);
    }
    let address = match &runtime.settings.fluent_forward {
        Some(endpoint) => endpoint.clone(),
        None => format!("unix://{}", socket(&folder)?.display()),
    };
    body.host_config.get_or_insert_default().log_config = Some(log_config(spec, address));
    let host = match spec.task.network_mode() {
        NetworkMode::Bridge => address_of_router(runtime, &spec.task).await,
        _ => listens_on(&spec.task).map(str::to_owned),
    };
    if let Some(host) = host {
        create::set_variables(
            body,
            vec![("FLUENT_HOST".to_owned(), host), ("FLUENT_PORT".to_owned(), PORT.to_string())],
        );
    }
    Ok(())
}

fn socket(folder: &Path) -> Result<PathBuf, RuntimeError> {
    let socket = folder.join("s/fluent.sock");
    check_length(&socket).map(|()| socket)
}

pub(super) fn check_length(socket: &Path) -> Result<(), RuntimeError> {
    if socket.as_os_str().len() > SOCKET_BYTES_MAX {
        let text = format!("the agent's folder has too long a path for FireLens' socket: {}", socket.display());
        return Err(machine_fault(text));
    }
    Ok(())
}

/// Docker's fluentd driver, which waits for the router and not the container for it. The tag is ECS's.
fn log_config(spec: &ContainerSpec, address: String) -> HostConfigLogConfig {
    let options = spec.definition().log_configuration.as_ref().map(|log| &log.options);
    let limit = options.and_then(|options| options.get(BUFFER_LIMIT)).cloned();
    let mut config = HashMap::from([
        ("fluentd-address".to_owned(), address),
        ("fluentd-async".to_owned(), "true".to_owned()),
        ("fluentd-sub-second-precision".to_owned(), "true".to_owned()),
        ("tag".to_owned(), format!("{}-firelens-{}", spec.name(), spec.task.task_id())),
    ]);
    config.extend(limit.map(|limit| ("fluentd-buffer-limit".to_owned(), limit)));
    HostConfigLogConfig { typ: Some("fluentd".to_owned()), config: Some(config) }
}

/// The router gets the folder's socket, and its configuration where its image looks for one.
fn route(
    folder: &Path,
    spec: &ContainerSpec,
    ec2_instance_id: Option<&str>,
    body: &mut ContainerCreateBody,
) -> Result<(), RuntimeError> {
    let Some(firelens) = &spec.definition().firelens_configuration else { return Ok(()) };
    let included = Included::of(firelens)?;
    has_outputs(&spec.task, firelens.r#type())?;
    let is_fluentd = firelens.r#type() == FirelensConfigurationType::Fluentd;
    let (text, target) = match is_fluentd {
        true => (fluentd(&spec.task, &included, ec2_instance_id), "/fluentd/etc/fluent.conf"),
        false => (fluent_bit(&spec.task, &included, ec2_instance_id), "/fluent-bit/etc/fluent-bit.conf"),
    };
    let mut files = vec![("fluent.conf", text.as_str(), target)];
    if let Included::Fetched { text, target } = &included {
        files.push(("external.conf", text, target));
    }
    let sockets = socket(folder)?;
    let sockets = sockets.parent().unwrap_or(folder);
    let written = std::fs::create_dir_all(sockets)
        .and_then(|()| files.iter().try_for_each(|(name, text, _)| std::fs::write(folder.join(name), text)));
    written.map_err(|error| machine_fault(format!("unable to generate the FireLens config file: {error}")))?;
    hand_over(sockets, spec.definition().user.as_deref().unwrap_or_default())?;
    let binds = files.iter().map(|(name, _, target)| format!("{}:{target}:ro", folder.join(name).display()));
    let binds = binds.chain([format!("{}:/var/run", sockets.display())]);
    body.host_config.get_or_insert_default().binds.get_or_insert_default().extend(binds);
    if is_fluentd {
        // Its image would run it as a user who can't open what Docker connects to.
        create::set_variables(body, vec![("FLUENT_UID".to_owned(), "0".to_owned())]);
    }
    Ok(())
}

/// The router makes its socket in that folder, as the user who it runs as. Of a name only the image knows whose it is.
fn hand_over(sockets: &Path, user: &str) -> Result<(), RuntimeError> {
    if user.is_empty() {
        return Ok(());
    }
    let (id, group) = user.split_once(':').unwrap_or((user, ""));
    let id: u32 = id.parse().map_err(|_| {
        initialization(format!(
            "unable to determine the user ID of the log router: its user is {user:?}, which has none"
        ))
    })?;
    let given = match std::os::unix::fs::chown(sockets, Some(id), group.parse().ok()) {
        // An agent that isn't root can let everybody in.
        Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => {
            std::fs::set_permissions(sockets, std::fs::Permissions::from_mode(0o777))
        }
        given => given,
    };
    given.map_err(|error| machine_fault(format!("unable to set the ownership of FireLens' socket folder: {error}")))
}

/// The router's address in bridge mode, once it runs: containers depend on that.
async fn address_of_router(runtime: &DockerRuntime, task: &TaskSpec) -> Option<String> {
    let router = router(task)?.name();
    let seen = match connection::inspect(&runtime.docker, &create::name(task, router), None).await {
        Ok(seen) => seen,
        // Started by an agent of the first release.
        Err(_) => connection::inspect(&runtime.docker, &create::released_name(task, router), None).await.ok()?,
    };
    let networks = seen.network_settings?.networks?;
    networks.into_values().find_map(|network| network.ip_address).filter(|address| !address.is_empty())
}

/// Removes a task's folder.
pub(crate) fn remove(runtime: &DockerRuntime, task_arn: &str) {
    if let Some(folder) = folder(runtime, task_arn) {
        // Mostly there is none.
        let _ = std::fs::remove_dir_all(folder);
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;
    use std::sync::Arc;

    use drydock_engine::TaskSpec;
    use drydock_proto::agent::AssignedTask;
    use serde_json::json;

    use super::{hand_over, log_config};

    // rule: 2.6/firelens-router
    #[test]
    fn others_write_to_the_router() {
        let options = json!({"Name": "http", "log-driver-buffer-limit": "100"});
        let definition = json!({"containerDefinitions": [
            {"name": "app", "logConfiguration": {"logDriver": "awsfirelens", "options": options}}]});
        let assigned = AssignedTask { task_arn: "arn:aws:ecs:r:0:task/c/abc".into(), ..Default::default() };
        let task = Arc::new(TaskSpec::new(assigned, Arc::new(serde_json::from_value(definition).unwrap())));
        let config = log_config(&task.container(0), "unix:///x".into()).config.unwrap();
        assert_eq!((config["tag"].as_str(), config["fluentd-buffer-limit"].as_str()), ("app-firelens-abc", "100"));
    }

    // rule: 2.6/firelens-user
    #[test]
    fn the_socket_s_folder_is_the_router_s() {
        for (user, given) in [
            ("", None),
            ("1000", Some((1_000, None))),
            ("1000:2000", Some((1_000, Some(2_000)))),
            ("1000:staff", Some((1_000, None))),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let before = std::fs::metadata(folder.path()).unwrap();
            hand_over(folder.path(), user).unwrap();
            let now = std::fs::metadata(folder.path()).unwrap();
            match given {
                None => assert_eq!((now.uid(), now.mode()), (before.uid(), before.mode())),
                Some((id, group)) if before.uid() == 0 => {
                    assert_eq!((now.uid(), now.gid()), (id, group.unwrap_or(before.gid())), "{user}");
                }
                // Who isn't root can't give it away.
                Some((id, _)) => assert!(now.uid() == id || now.mode() & 0o777 == 0o777, "{user}"),
            }
        }
        let error = hand_over(std::path::Path::new("/nowhere"), "fluent").unwrap_err();
        assert!(error.message.contains("unable to determine the user ID"), "{error}");
    }
}
