//! Variables that a container gets unless its definition, its environment files or its image have them: its region, as ECS's agent
//! tells it, and where it finds AWS.

use bollard::models::ContainerCreateBody;
use drydock_engine::ContainerSpec;

use super::DockerRuntime;

/// One of them is enough for neither to be told.
const REGION: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];
/// By it AWS's SDKs find all services.
const ENDPOINT: [&str; 1] = ["AWS_ENDPOINT_URL"];

fn has_any(env: Option<&Vec<String>>, names: &[&str]) -> bool {
    env.into_iter().flatten().any(|one| names.contains(&one.split_once('=').map_or(one.as_str(), |(name, _)| name)))
}

pub(super) async fn tell_defaults(runtime: &DockerRuntime, spec: &ContainerSpec, body: &mut ContainerCreateBody) {
    let region = spec.task.task_arn().split(':').nth(3).map(str::to_owned);
    let endpoint = runtime.endpoint.as_ref().filter(|_| runtime.is_local());
    let url = endpoint.and_then(|endpoint| endpoint.aws_port().url_for(&spec.task, runtime.helper.is_some()));
    let all: [(&[&str], _); 2] = [(&REGION, region), (&ENDPOINT, url)];
    let lacking = all.into_iter().filter(|(names, _)| !has_any(body.env.as_ref(), names));
    let lacking: Vec<(&[&str], String)> = lacking.filter_map(|(names, value)| Some((names, value?))).collect();
    if lacking.is_empty() {
        return;
    }
    let image = runtime.docker.inspect_image(body.image.as_deref().unwrap_or_default()).await.ok();
    let of_image = image.and_then(|image| image.config?.env);
    for (names, value) in lacking.into_iter().filter(|(names, _)| !has_any(of_image.as_ref(), names)) {
        body.env.get_or_insert_default().extend(names.iter().map(|name| format!("{name}={value}")));
    }
}
