//! Makes the AWS port's addresses on the user's machine mean the same in a task, so that URLs can be passed in both directions.

use bollard::models::ContainerCreateBody;
use drydock_engine::{ContainerSpec, RuntimeError, TaskSpec};
use drydock_model::lambda::Launch;
use drydock_model::published::{AWS_HOST, TASK_ENDPOINT};
use drydock_proto::ecs::NetworkMode;

use super::{DockerRuntime, machine_fault};

/// The port of a network namespace's loopback address that leads to the AWS port, unless the task listens there.
pub(crate) const LABEL_AWS_PORT: &str = "drydock.aws-port";
/// Where a container finds the authority of the AWS port's certificate.
const ROOT_CERTIFICATE: &str = "/.drydock-root.pem";
/// The first variable is read by the AWS CLI and the SDKs for Go, Python and Ruby.
const ROOT_VARIABLES: [&str; 2] = ["AWS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"];

/// `None` if the task can't have the machine's addresses.
fn port_for(runtime: &DockerRuntime, task: &TaskSpec) -> Option<u16> {
    let port = runtime.settings.published.as_ref()?.port;
    let mut mappings = task.containers.iter().flat_map(|container| &container.port_mappings);
    // Drydock would answer the task's health checks while the task's own server is down.
    let is_mapped = mappings.any(|mapping| mapping.container_port() == i32::from(port));
    let has_own_resolver = task.containers.iter().any(|container| !container.dns_servers.is_empty());
    let has_namespace = matches!(task.network_mode(), NetworkMode::Awsvpc | NetworkMode::Bridge);
    (has_namespace && !is_mapped && !has_own_resolver).then_some(port)
}

/// Completes the request for a container that may own a network namespace.
pub(super) fn prepare_network(runtime: &DockerRuntime, task: &TaskSpec, body: &mut ContainerCreateBody) {
    let Some(settings) = &runtime.settings.published else { return };
    let host = body.host_config.get_or_insert_default();
    if host
        .network_mode
        .as_deref()
        .is_some_and(|mode| matches!(mode, "host" | "none") || mode.starts_with("container:"))
    {
        return;
    }
    let hosts = host.extra_hosts.get_or_insert_default();
    for name in settings.aliases.iter().map(String::as_str).chain([AWS_HOST]) {
        // A task's own names, such as those of Service Connect, come first.
        if !hosts.iter().any(|entry| entry.split(':').next() == Some(name)) {
            hosts.push(format!("{name}:{TASK_ENDPOINT}"));
        }
    }
    if let Some(port) = port_for(runtime, task) {
        body.labels.get_or_insert_default().insert(LABEL_AWS_PORT.to_owned(), port.to_string());
    }
}

/// The endpoint that also works on the machine. Only the helper resolves it with a bucket or a host prefix.
pub(super) async fn endpoint(runtime: &DockerRuntime, task: &TaskSpec) -> Option<String> {
    let port = port_for(runtime, task)?;
    runtime.helper.as_ref()?.connect().await.ok()?;
    Some(format!("http://{AWS_HOST}:{port}"))
}

/// Mounts the root certificate if tasks are to reach S3 by HTTPS, and returns the variables for that. `names` are the container's own.
pub(super) fn offer_https(
    runtime: &DockerRuntime,
    spec: &ContainerSpec,
    endpoint: &str,
    names: &[&str],
    binds: &mut Vec<String>,
) -> Result<Vec<String>, RuntimeError> {
    let root = runtime.settings.published.as_ref().and_then(|settings| settings.s3_root_certificate.as_ref());
    let Some((root, folder)) = root.zip(runtime.folder.as_ref()) else { return Ok(Vec::new()) };
    // A container with authorities of its own wouldn't trust the port.
    if names.iter().any(|name| ROOT_VARIABLES.contains(name) || *name == "AWS_ENDPOINT_URL_S3") {
        return Ok(Vec::new());
    }
    let mut variables = vec![format!("AWS_ENDPOINT_URL_S3={}", endpoint.replacen("http:", "https:", 1))];
    // A function's runner adds an authority of its own.
    if Launch::of(spec.definition()).is_none() {
        // Only paths in the agent's own folder are translated for the engine.
        let copy = folder.join("s3-root.pem");
        if std::fs::read(&copy).ok() != std::fs::read(root).ok() {
            std::fs::copy(root, &copy)
                .map_err(|error| machine_fault(format!("can't copy {}: {error}", root.display())))?;
        }
        binds.push(format!("{}:{ROOT_CERTIFICATE}:ro", copy.display()));
        variables.extend(ROOT_VARIABLES.map(|name| format!("{name}={ROOT_CERTIFICATE}")));
    }
    Ok(variables)
}
