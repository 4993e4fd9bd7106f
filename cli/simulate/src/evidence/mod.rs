//! Adds what a live cluster knows about a scenario's deployments: findings, memory, signals, images and traffic. Changes nothing.

mod architecture;
mod changes;
mod findings;
mod traffic;

use std::collections::{BTreeMap, BTreeSet};

use drydock_client::failure::Failure;
use drydock_proto::control::CheckDeploymentResponse;
use drydock_proto::ecs::{ContainerDefinition, RegisterTaskDefinitionRequest};
use drydock_rehearsal::Materials;
use drydock_rehearsal::pace::Memory;
use drydock_rehearsal::pace::hazards::{Assessment, Candidate, assess};
use drydock_rehearsal::scenario::{HazardKind, Scenario};

pub(super) use self::findings::clause;
use super::ground::Ground;
use super::images;
use super::live::Live;
use super::origin::Origin;
use super::trial::Trial;

/// Deployments of a scenario that are examined. The others are listed as not checked.
const DEPLOYMENTS_MAX: usize = 50;

/// Evidence that can't be read doesn't stop a rehearsal, and is listed as not checked.
pub(super) async fn gather(
    origin: Origin<'_>,
    live: &Live,
    memory: &Memory,
    ground: &Ground,
    scenario: &mut Scenario,
    materials: &mut Materials,
) {
    let mut total = Assessment::default();
    let mut missing_images = Vec::new();
    let mut built_images = BTreeSet::new();
    let mut timings = Vec::new();
    let mut positions = BTreeMap::<&str, usize>::new();
    for (count, deploy) in scenario.events.iter().filter_map(|event| event.deploy.as_ref()).enumerate() {
        if count == DEPLOYMENTS_MAX {
            total.unchecked.push(format!("the configuration of all but the first {DEPLOYMENTS_MAX} deployments"));
            break;
        }
        let service = deploy.service.as_str();
        let position = positions.entry(service).or_default();
        *position += 1;
        // Such a name counts the rehearsal's revisions, not the cluster's.
        if let Some(revision) = deploy.request.as_ref().and_then(|request| request.task_definition.as_ref())
            && deploy.task_definition.is_none()
        {
            total.unchecked.push(format!("the configuration of {revision} (the event names no file)"));
            continue;
        }
        let name = scenario.definition_after(service, *position);
        let Some(definition) = name.and_then(|name| materials.definitions.get(name)) else { continue };
        let candidate = Candidate { service, deploy: *position, definition };
        let response = match origin {
            Origin::Drydock(context) => {
                Box::pin(findings::check(context, scenario, &candidate, deploy, &mut total)).await
            }
            Origin::Aws(_) => CheckDeploymentResponse::default(),
        };
        let observed = assess(&candidate, memory, &response.containers, scenario, materials);
        total.hazards.extend(observed.hazards.into_iter().filter(|hazard| !is_dismissed(hazard.kind, &response)));
        total.unchecked.extend(observed.unchecked);
        missing_images.extend(response.missing_images);
        let overrides = ground.overrides(definition, Some(service));
        let is_built = |container: &&ContainerDefinition| {
            overrides.get(container.name()).is_some_and(|change| !change.image.is_empty())
        };
        built_images.extend(
            definition.container_definitions.iter().filter(is_built).map(|container| container.image().to_owned()),
        );
        let trial = ground.trial(service, *position);
        if let Some(trial) = trial {
            trial.conclude(&candidate, &overrides, &mut total);
            timings.extend(trial.timing());
        }
        let previous =
            scenario.definition_after(service, *position - 1).and_then(|name| materials.definitions.get(name));
        let Some(previous) = previous else { continue };
        total.unchecked.extend(unchecked_changes(origin, &candidate, previous, trial, response.tested_calls));
        if let Origin::Drydock(_) = origin {
            total.hazards.extend(Box::pin(architecture::compare(&candidate, previous, &overrides)).await);
        }
    }
    materials.images.extend(timings);
    total.hazards.sort_by_key(|hazard| (!hazard.fails, hazard.kind));
    scenario.hazards.extend(total.hazards);
    scenario.unchecked.extend(total.unchecked);
    if let Origin::Drydock(context) = origin {
        Box::pin(images::ask(context, live, &memory.tasks, &missing_images, &built_images, scenario, materials)).await;
        Box::pin(traffic::observe(context, live, scenario, materials)).await;
    }
    let mut seen = BTreeSet::new();
    scenario.unchecked.retain(|gap| seen.insert(gap.clone()));
}

fn unchecked_changes(
    origin: Origin<'_>,
    candidate: &Candidate<'_>,
    previous: &RegisterTaskDefinitionRequest,
    trial: Option<&Trial>,
    tested_calls: u32,
) -> Vec<String> {
    let Candidate { service, definition, .. } = candidate;
    let remedy = match origin {
        _ if trial.is_some_and(Trial::has_run) => None,
        Origin::Drydock(_) if trial.is_none() => Some("--trial tries them in a real task"),
        _ => Some("only a real task shows their effect"),
    };
    let mut unchecked = changes::unchecked(service, previous, definition, remedy);
    if previous.task_role_arn != definition.task_role_arn && tested_calls == 0 {
        unchecked.push(format!("whether the new taskRoleArn of {service} allows its calls (none was observed)"));
    }
    unchecked
}

fn is_dismissed(kind: HazardKind, response: &CheckDeploymentResponse) -> bool {
    response.dismissed_names.iter().any(|name| {
        matches!(
            (kind, name.as_str()),
            (HazardKind::OutOfMemory, "memory-at-limit") | (HazardKind::SigtermIgnored, "sigterm-ignored")
        )
    })
}

/// Why a read has failed, as a clause.
fn reason(failure: &Failure) -> String {
    if failure.is_denial() { "you lack the permission".to_owned() } else { failure.to_string() }
}
