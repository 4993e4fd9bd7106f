//! What containers ask of each other: dependsOn, links, volumesFrom. All name containers of the same task definition, and
//! together they form no circle, else the task could never start.

use std::collections::{BTreeMap, BTreeSet};

use drydock_proto::ecs::{ContainerCondition, ContainerDefinition, NetworkMode};

use super::setting;
use crate::error::AwsError;
use crate::error::Origin::Aws;
use crate::field::At as _;

/// The containers, with their indices.
type ByName<'a> = BTreeMap<&'a str, (usize, &'a ContainerDefinition)>;

/// Checks all of them.
pub(super) fn check(containers: &[ContainerDefinition], network: NetworkMode) -> Result<(), AwsError> {
    let by_name: ByName<'_> = containers.iter().enumerate().map(|(index, one)| (one.name(), (index, one))).collect();
    let mut edges: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    let mut linked: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (index, container) in containers.iter().enumerate() {
        let (from, path) = (container.name(), format!("containerDefinitions/{index}"));
        let targets = edges.entry(from).or_default();
        check_depends_on(container, &path, &by_name)?;
        targets.extend(container.depends_on.iter().filter_map(|dependency| dependency.container_name.as_deref()));
        linked.insert(from, links(container, &by_name, network).at("links").at(&path)?.into_iter().collect());
        targets.extend(volumes_from(container, &by_name).at("volumesFrom").at(&path)?);
    }
    let field_of =
        |name, field| format!("containerDefinitions/{}/{field}", by_name.get(name).map_or(0, |found| found.0));
    if let Some(name) = in_a_circle(&linked) {
        return Err(AwsError::client(Aws, "Container links should not have a cycle").at(field_of(name, "links")));
    }
    for (from, targets) in linked {
        edges.entry(from).or_default().extend(targets);
    }
    match in_a_circle(&edges) {
        Some(name) => {
            Err(AwsError::client(Aws, format!("Container '{name}' depends on itself by a circle of dependencies."))
                .at(field_of(name, "dependsOn")))
        }
        None => Ok(()),
    }
}

fn check_depends_on(container: &ContainerDefinition, path: &str, by_name: &ByName<'_>) -> Result<(), AwsError> {
    for (position, dependency) in container.depends_on.iter().enumerate() {
        let name = dependency.container_name.as_deref().unwrap_or_default();
        let Some((index, target)) = by_name.get(name) else {
            return Err(AwsError::client(
                Aws,
                format!("Cannot depend on container + '{name}' because it does not exist"),
            )
            .at(format_args!("{path}/dependsOn/{position}/containerName")));
        };
        // The mistake is in the container that is awaited.
        let lacks = |text: &str, field: &str, setting| {
            let refusal = AwsError::client(Aws, text).at(format_args!("containerDefinitions/{index}/{field}"));
            Err(refusal.remedy(setting, &format!("in container {name}")))
        };
        match dependency.condition() {
            ContainerCondition::Start => {}
            ContainerCondition::Complete | ContainerCondition::Success if target.essential != Some(false) => {
                let text = "A dependency container with SUCCESS or COMPLETE condition cannot be an essential container";
                return lacks(text, "essential", "essential: false");
            }
            ContainerCondition::Complete | ContainerCondition::Success => {}
            ContainerCondition::Healthy if target.health_check.is_none() => {
                let text = "A dependency container with HEALTHY condition must have health check configured";
                return lacks(text, "healthCheck", "healthCheck: { command: [CMD-SHELL, …] }");
            }
            ContainerCondition::Healthy => {}
            ContainerCondition::Unspecified => {
                return Err(setting(Aws, container, format_args!("Its dependency on '{name}' has no condition."))
                    .at(format_args!("{path}/dependsOn/{position}")));
            }
        }
    }
    Ok(())
}

fn links<'a>(
    container: &'a ContainerDefinition,
    by_name: &ByName<'_>,
    network: NetworkMode,
) -> Result<Vec<&'a str>, AwsError> {
    if network != NetworkMode::Bridge && !container.links.is_empty() {
        let mode = network.as_str_name().trim_start_matches("NETWORK_MODE_").to_ascii_lowercase();
        return Err(AwsError::client(Aws, format!("Links are not supported when networkMode={mode}.")));
    }
    let mut targets = Vec::new();
    for link in &container.links {
        let target = link.split_once(':').map_or(link.as_str(), |(target, _)| target);
        if !by_name.contains_key(target) {
            return Err(setting(
                Aws,
                container,
                format_args!("Its link '{link}' names no container of the task definition."),
            ));
        }
        targets.push(target);
    }
    Ok(targets)
}

fn volumes_from<'a>(container: &'a ContainerDefinition, by_name: &ByName<'_>) -> Result<Vec<&'a str>, AwsError> {
    let mut targets = Vec::new();
    for source in &container.volumes_from {
        let name = source.source_container.as_deref().unwrap_or_default();
        if !by_name.contains_key(name) {
            return Err(AwsError::client(Aws, format!("Invalid 'volumesFrom' setting. Unknown container: '{name}'.")));
        }
        targets.push(name);
    }
    Ok(targets)
}

/// A container from which a path leads back to itself. At most ten containers: each is walked from.
fn in_a_circle<'a>(edges: &BTreeMap<&'a str, BTreeSet<&'a str>>) -> Option<&'a str> {
    edges.keys().copied().find(|start| {
        let mut seen: BTreeSet<&str> = BTreeSet::new();
        let mut open: Vec<&str> = vec![start];
        while let Some(at) = open.pop() {
            for next in edges.get(at).into_iter().flatten() {
                if next == start {
                    return true;
                }
                if seen.insert(next) {
                    open.push(next);
                }
            }
        }
        false
    })
}
