//! Variables that a container gets unless its definition, its environment files or its image have them: its region, as ECS's agent
//! tells it, and where it finds AWS.

mod authorities;

use bollard::models::ContainerCreateBody;
use drydock_engine::{ContainerSpec, RuntimeError};
use drydock_proto::ecs::ContainerDefinition;
use drydock_tls::{PROCESS, TASK_TOKEN_PREFIX};

pub(super) use self::authorities::BUNDLE;
use super::{DockerRuntime, connection, published};

/// One of them is enough for neither to be told.
const REGION: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];
/// By it AWS's SDKs find all services.
const ENDPOINT: &str = "AWS_ENDPOINT_URL";
/// A container with one of these has credentials of its own.
const OWN_CREDENTIALS: [&str; 6] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_PROFILE",
    "AWS_DEFAULT_PROFILE",
    "AWS_SHARED_CREDENTIALS_FILE",
    "AWS_CONFIG_FILE",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
];
/// These name an endpoint for credentials. The agent sets one for a task that has a role.
const CREDENTIALS_URI: &str = "AWS_CONTAINER_CREDENTIALS_";
/// For a task without a role. They open nothing but Drydock.
const MADE_UP_KEYS: [(&str, &str); 2] = [("AWS_ACCESS_KEY_ID", "drydock"), ("AWS_SECRET_ACCESS_KEY", "drydock")];
/// Without this, SDKs put a prefix such as `data-` before the endpoint's address.
const NO_HOST_PREFIX: (&str, &str) = ("AWS_DISABLE_HOST_PREFIX_INJECTION", "true");
/// Words in the images' names of sidecars that take OTLP at its default address.
const COLLECTORS: [&str; 9] =
    ["otel", "otelcol", "opentelemetry", "adot", "cloudwatch", "datadog", "alloy", "jaeger", "jaegertracing"];

/// Drydock's AWS endpoint, and who gets it.
struct Aws {
    url: String,
    /// Containers with credentials of their own get it too.
    is_for_all: bool,
    /// The other containers get it with credentials.
    is_default: bool,
}

pub(super) async fn tell_defaults(
    runtime: &DockerRuntime,
    spec: &ContainerSpec,
    body: &mut ContainerCreateBody,
) -> Result<(), RuntimeError> {
    let published_url = published::endpoint(runtime, &spec.task).await;
    let port = runtime.endpoint.as_ref().filter(|_| runtime.is_local()).map(|endpoint| endpoint.aws_port());
    let aws = port.and_then(|port| {
        let url = port.url_for(&spec.task, runtime.helper.is_some())?;
        Some(Aws {
            url: published_url.unwrap_or(url),
            is_for_all: port.is_for_all() || spec.local_override().is_some(),
            is_default: port.is_default() && runtime.credentials.file.is_none(),
        })
    });
    let image = connection::inspect_image(&runtime.docker, body.image.as_deref().unwrap_or_default()).await.ok();
    let of_image = image.and_then(|image| image.config?.env).unwrap_or_default();
    if spec.local_override().is_some() {
        withhold_real_credentials(body.env.get_or_insert_default(), &of_image);
    }
    let set = body.env.iter().flatten().chain(&of_image);
    let names: Vec<&str> = set.map(|one| one.split_once('=').map_or(one.as_str(), |(name, _)| name)).collect();
    let mut more = defaults(&names, spec.definition(), spec.task.task_arn().split(':').nth(3), aws.as_ref());
    // With these, a controller can say which task has called without a role.
    if let Some(secret) = more.iter_mut().find(|one| one.starts_with("AWS_SECRET_ACCESS_KEY=")) {
        if let Some(own) = PROCESS.task_secret(spec.task.task_arn()) {
            *secret = format!("AWS_SECRET_ACCESS_KEY={own}");
        }
        more.push(format!("AWS_SESSION_TOKEN={TASK_TOKEN_PREFIX}{}", spec.task.task_arn()));
    }
    if let Some(aws) = aws.as_ref().filter(|_| spec.local_override().is_some()) {
        more.extend(tracing_defaults(&names, &spec.task.containers, &aws.url));
    }
    if let Some(aws) = aws.filter(|aws| more.contains(&format!("{ENDPOINT}={}", aws.url))) {
        let binds = body.host_config.get_or_insert_default().binds.get_or_insert_default();
        more.extend(published::offer_https(runtime, spec, &aws.url, &names, binds)?);
    }
    let binds = body.host_config.get_or_insert_default().binds.get_or_insert_default();
    authorities::offer(runtime, spec, &names, binds, &mut more)?;
    body.env.get_or_insert_default().extend(more);
    Ok(())
}

/// Sends the traces of a project's container to the dashboard, unless the stack has a way of its own for them.
fn tracing_defaults(names: &[&str], containers: &[ContainerDefinition], aws_url: &str) -> Vec<String> {
    let mut words = containers.iter().flat_map(|container| container.image().split(['/', '-', '_', '.', ':']));
    let has_collector = containers.len() > 1 && words.any(|word| COLLECTORS.contains(&word));
    if has_collector || names.iter().any(|name| name.starts_with("OTEL_EXPORTER_OTLP_")) {
        return Vec::new();
    }
    vec![
        format!("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT={aws_url}/v1/traces"),
        "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL=http/protobuf".to_owned(),
    ]
}

/// Removes AWS's own keys and the selection of a profile from a container of `drydock dev`. Other keys stay, because they may be for a
/// server such as MinIO.
fn withhold_real_credentials(variables: &mut Vec<String>, of_image: &[String]) {
    let is_real_key = |variable: &String| {
        variable.starts_with("AWS_ACCESS_KEY_ID=AKIA") || variable.starts_with("AWS_ACCESS_KEY_ID=ASIA")
    };
    let has_real_key = variables.iter().chain(of_image).any(is_real_key);
    variables.retain(|variable| match variable.split_once('=') {
        Some(("AWS_ACCESS_KEY_ID" | "AWS_SECRET_ACCESS_KEY" | "AWS_SESSION_TOKEN", _)) => !has_real_key,
        Some((name, _)) => !OWN_CREDENTIALS.contains(&name),
        None => true,
    });
    if of_image.iter().any(is_real_key) {
        variables.extend(MADE_UP_KEYS.map(|(name, value)| format!("{name}={value}")));
    }
}

/// The variables that are added to those with these names.
fn defaults(names: &[&str], definition: &ContainerDefinition, region: Option<&str>, aws: Option<&Aws>) -> Vec<String> {
    let mut all: Vec<(&str, &str)> = Vec::new();
    if let Some(region) = region.filter(|_| !REGION.iter().any(|name| names.contains(name))) {
        all.extend(REGION.map(|name| (name, region)));
    }
    let has_own = names.iter().any(|name| OWN_CREDENTIALS.contains(name) || name.starts_with(ENDPOINT))
        || definition.environment.iter().any(|pair| pair.name().starts_with(CREDENTIALS_URI))
        || definition.mount_points.iter().any(|mount| mount.container_path().split('/').any(|part| part == ".aws"));
    match aws {
        Some(aws) if aws.is_default && !has_own => {
            all.extend([(ENDPOINT, aws.url.as_str()), NO_HOST_PREFIX]);
            let has_role = names.iter().any(|name| name.starts_with(CREDENTIALS_URI));
            all.extend(MADE_UP_KEYS.into_iter().filter(|_| !has_role));
        }
        Some(aws) if aws.is_for_all => all.push((ENDPOINT, &aws.url)),
        _ => {}
    }
    all.into_iter().filter(|(name, _)| !names.contains(name)).map(|(name, value)| format!("{name}={value}")).collect()
}

#[cfg(test)]
mod tests {
    use drydock_proto::ecs::{ContainerDefinition, MountPoint};

    use super::{Aws, defaults, tracing_defaults};

    #[test]
    fn traces_go_to_the_cluster_unless_the_stack_routes_them() {
        let task = |sidecar: &str| {
            ["hotel", sidecar].map(|image| ContainerDefinition { image: Some(image.into()), ..Default::default() })
        };
        let added = tracing_defaults(&["OTEL_SERVICE_NAME"], &task("nginx"), "U");
        assert_eq!(added[0], "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=U/v1/traces");
        assert!(tracing_defaults(&["OTEL_EXPORTER_OTLP_ENDPOINT"], &task("nginx"), "U").is_empty());
        assert!(tracing_defaults(&[], &task("amazon/aws-otel-collector"), "U").is_empty());
    }

    #[test]
    fn a_container_with_credentials_or_an_endpoint_of_its_own_is_left_alone() {
        let (plain, aws) =
            (ContainerDefinition::default(), Aws { url: "U".into(), is_for_all: false, is_default: true });
        let added = |names: &[&str], definition, aws| defaults(names, definition, None, Some(aws)).join(" ");
        let endpoint = "AWS_ENDPOINT_URL=U AWS_DISABLE_HOST_PREFIX_INJECTION=true";
        assert_eq!(
            added(&[], &plain, &aws),
            format!("{endpoint} AWS_ACCESS_KEY_ID=drydock AWS_SECRET_ACCESS_KEY=drydock")
        );
        assert_eq!(added(&["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"], &plain, &aws), endpoint, "it has a role");
        for own in ["AWS_ACCESS_KEY_ID", "AWS_PROFILE", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"] {
            assert_eq!(added(&[own], &plain, &aws), "", "{own}");
        }
        let mount = MountPoint { container_path: Some("/app/.aws/".into()), ..Default::default() };
        let mounting = ContainerDefinition { mount_points: vec![mount], ..Default::default() };
        assert_eq!(added(&[], &mounting, &aws), "");
        let with_fallback = Aws { url: "U".into(), is_for_all: true, is_default: false };
        assert_eq!(added(&["AWS_ACCESS_KEY_ID"], &plain, &with_fallback), "AWS_ENDPOINT_URL=U");
        assert_eq!(added(&["AWS_ENDPOINT_URL"], &plain, &with_fallback), "");
    }
}
