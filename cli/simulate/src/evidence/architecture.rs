//! Compares a changed `runtimePlatform` with the images that were built on this machine.

use std::collections::BTreeMap;

use bollard::query_parameters::InspectImageOptions;
use drydock_node_agent::runtime::docker::user::engine;
use drydock_proto::control::LocalOverride;
use drydock_proto::ecs::{CpuArchitecture, RegisterTaskDefinitionRequest};
use drydock_rehearsal::pace::hazards::Candidate;
use drydock_rehearsal::scenario::{Hazard, HazardKind};

use crate::images::is_valid_name;

/// As Docker names it.
fn architecture_of(definition: &RegisterTaskDefinitionRequest) -> &'static str {
    match definition.runtime_platform.map(|platform| platform.cpu_architecture()) {
        Some(CpuArchitecture::Arm64) => "arm64",
        _ => "amd64",
    }
}

/// A pulled image says nothing, because Docker has chosen this machine's variant of it. The changed field is listed as not checked anyway.
pub(super) async fn compare(
    candidate: &Candidate<'_>,
    previous: &RegisterTaskDefinitionRequest,
    overrides: &BTreeMap<String, LocalOverride>,
) -> Vec<Hazard> {
    let wanted = architecture_of(candidate.definition);
    if wanted == architecture_of(previous) {
        return Vec::new();
    }
    let Ok(docker) = engine().await else { return Vec::new() };
    let mut hazards = Vec::new();
    for container in &candidate.definition.container_definitions {
        let build =
            overrides.get(container.name()).map(|change| change.image.as_str()).filter(|image| !image.is_empty());
        let image = build.unwrap_or(container.image());
        if !is_valid_name(image) {
            continue;
        }
        let Ok(details) = docker.inspect_image(image, None::<InspectImageOptions>).await else { continue };
        let was_built_here = build.is_some() || details.repo_digests.is_none_or(|digests| digests.is_empty());
        if let Some(actual) = details.architecture.filter(|actual| was_built_here && actual != wanted) {
            let name = container.name();
            let cause = format!(
                "the image of container {name} was built for {actual} here, while runtimePlatform now asks for {wanted}"
            );
            hazards.push(candidate.warning(
                HazardKind::Suspicious,
                cause,
                Some(format!("build it for linux/{wanted} before you deploy")),
            ));
        }
    }
    hazards
}
