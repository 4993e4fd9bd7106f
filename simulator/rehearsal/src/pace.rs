//! What the containers of a scenario do, learnt from the tasks that a live cluster remembers, and in words what was learnt and what
//! wasn't. Pure.
//!
//! ECS tells times of tasks, not of containers. A task's times go to its main container, but for the time in which it waits for
//! another one to end or be healthy: that is the other one's.

mod failing;
pub mod hazards;
mod lesson;
mod memory;
mod ready;
mod recent;

use std::collections::{BTreeMap, BTreeSet};

use drydock_engine::{is_essential, repository};
use drydock_model::task_definition::{HEALTH_INTERVAL, has_health_check, validate_registration};
use drydock_proto::control::ClusterDelays;
use drydock_proto::ecs::{ContainerCondition, ContainerDefinition, RegisterTaskDefinitionRequest as Definition};
use drydock_state::row::{FAST_DIVISOR, Settings};

use self::lesson::Lesson;
use self::memory::Life;
pub use self::memory::Memory;
use self::ready::TargetCheck;
use super::scenario::{Image, Scenario};
use super::units::{Span, SpanRange};
use super::{Materials, request_of};

/// So long after a check that failed a container is taken to be ready that passed the next, in milliseconds: more than checks are late.
pub(super) const AFTER_CHECK_MS: u64 = 1_000;
/// The time after which tasks without checks count as healthy is seen a little late, and cut to a multiple of so many milliseconds.
const SETTING_STEP_MS: u64 = 500;

/// Adds what `memory` shows to the materials, and to the scenario's settings where it has none.
pub fn learn(memory: &Memory, scenario: &mut Scenario, materials: &mut Materials) {
    let lives = memory.lives(scenario, materials);
    let mut notes = settings(memory, &lives, scenario);
    // Of definitions that no entry can tell apart, the one that is deployed last counts: its tasks are those that start.
    let mut plays: BTreeMap<(&str, &str, &str), (usize, Play<'_>)> = BTreeMap::new();
    for (at, play) in played(scenario, materials).into_iter().enumerate() {
        let key = (play.definition.family(), play.main.name(), play.main.image());
        let earlier = plays.remove(&key).map(|(_, earlier)| earlier);
        let alone = earlier.is_none_or(|one| one.alone && one.registered == play.registered);
        plays.insert(key, (at, Play { alone, ..play }));
    }
    let mut plays: Vec<_> = plays.into_values().collect();
    plays.sort_by_key(|(at, _)| *at);
    let mut images = Vec::new();
    for (_, play) in plays {
        let mut lesson = Lesson::new(&play, scenario, &lives);
        lesson.learn(&lives);
        notes.extend(lesson.notes());
        scenario.unchecked.extend(lesson.unchecked.take());
        notes.extend(failing::learn(&play, &lives, memory.now_ms, &mut lesson.main));
        images.extend(lesson.others.into_iter().chain([lesson.main]));
    }
    materials.images.extend(images);
    materials.notes.extend(notes);
}

/// The repositories whose tasks [`learn`] can learn from.
#[must_use]
pub fn repositories(materials: &Materials) -> BTreeSet<&str> {
    let containers = materials.definitions.values().flat_map(|definition| &definition.container_definitions);
    containers.map(|container| repository(container.image())).collect()
}

/// Whether an image is of one of them.
#[must_use]
pub fn is_among(repositories: &BTreeSet<&str>, image: &str) -> bool {
    repositories.contains(repository(image))
}

/// Copies the delays that the controllers report.
fn copy_delays(delays: ClusterDelays, scenario: &mut Scenario) -> Option<String> {
    let defaults = Settings::default();
    let changed = |time: u64, default: u64| (time != default).then_some(Span(time));
    scenario.settings.instance_lost_after = changed(delays.instance_lost_after_ms, defaults.instance_lost_after_ms);
    if !delays.fast {
        scenario.settings.healthy_after = changed(delays.healthy_after_ms, defaults.healthy_after_ms);
        return None;
    }
    scenario.settings.healthy_after = Some(Span(delays.healthy_after_ms));
    // With shortened periods, a policy would see a twentieth of a load's requests.
    scenario.settings.fast = !scenario.is_monitored() || scenario.load.is_empty();
    Some(if scenario.settings.fast {
        format!("the cluster runs with --fast, which divides deregistration delays and other waits by {FAST_DIVISOR}")
    } else {
        "the cluster runs with --fast, but scaling policies and alarms are rehearsed with ECS's own delays".to_owned()
    })
}

/// Older controllers don't report their delays. One of them shows in how soon deployments without checks were completed.
fn settings(memory: &Memory, lives: &[Life<'_>], scenario: &mut Scenario) -> Vec<String> {
    if scenario.settings != Default::default() || memory.is_aws {
        return Vec::new();
    }
    if memory.is_for_development {
        return vec!["the rehearsal uses ECS's delays, and not the shorter ones of `drydock dev`".to_owned()];
    }
    if let Some(delays) = memory.delays {
        let drains = "the cluster ends drains early, but a rehearsal waits for the whole deregistration delay";
        let drains = delays.end_drains_early.then(|| drains.to_owned());
        return copy_delays(delays, scenario).into_iter().chain(drains).collect();
    }
    let of_ecs = Settings::default().healthy_after_ms;
    let seen = memory.healthy_unchecked(lives).map(|ms| ms / SETTING_STEP_MS * SETTING_STEP_MS);
    let Some(seen) = seen.filter(|seen| *seen + SETTING_STEP_MS < of_ecs) else {
        return vec!["the cluster doesn't report its settings: assuming ECS's default delays".to_owned()];
    };
    // With shortened periods, a policy would see a twentieth of the requests.
    let fast = seen == of_ecs / FAST_DIVISOR && !scenario.is_monitored();
    (scenario.settings.healthy_after, scenario.settings.fast) = (Some(Span(seen)), fast);
    let (time, others) = (exactly(seen).in_words(), if fast { "those of --fast" } else { "ECS's own" });
    vec![format!(
        "tasks without a check count as healthy after {time} here; the other delays are assumed to be {others}"
    )]
}

/// A task definition that the scenario runs.
struct Play<'a> {
    definition: &'a Definition,
    /// Its containers with ECS's defaults, as the cluster would tell them.
    registered: Vec<ContainerDefinition>,
    main: &'a ContainerDefinition,
    /// The health check of its slowest target group, if it has any.
    target: Option<TargetCheck>,
    /// Whether an entry for its main container is for no other definition.
    alone: bool,
}

impl Play<'_> {
    fn is_of(&self, definition: &Definition) -> bool {
        self.registered == definition.container_definitions
    }

    fn entry(&self, container: &ContainerDefinition) -> Image {
        let (family, name) = (self.definition.family.clone(), container.name.clone());
        Image { image: container.image().to_owned(), family, container: name, ..Image::default() }
    }
}

/// Those of the services, then those that are deployed.
fn played<'a>(scenario: &Scenario, materials: &'a Materials) -> Vec<Play<'a>> {
    let mut targets = BTreeMap::new();
    let mut named = Vec::new();
    for service in &scenario.services {
        let request = request_of(service, materials);
        let check = |arn: &str| TargetCheck::of(&scenario.target_groups.get(arn).copied().unwrap_or_default());
        let target = request.load_balancers.iter().map(|one| check(one.target_group_arn())).max();
        targets.insert(request.service_name.unwrap_or_default(), target);
        named.push((&service.task_definition, target));
    }
    for deploy in scenario.events.iter().filter_map(|event| event.deploy.as_ref()) {
        named.extend(deploy.task_definition.iter().map(|name| (name, targets.get(&deploy.service).copied().flatten())));
    }
    let play = |(name, target): (&String, Option<TargetCheck>)| {
        let definition = materials.definitions.get(name)?;
        let registered = validate_registration(definition).map(|whole| whole.container_definitions);
        let registered = registered.unwrap_or_else(|_| definition.container_definitions.clone());
        Some(Play { definition, registered, main: main(definition)?, target, alone: true })
    };
    named.into_iter().filter_map(play).collect()
}

/// The container that a task is there for: essential, started last, and checked, as far as there is such a one.
fn main(definition: &Definition) -> Option<&ContainerDefinition> {
    let all = &definition.container_definitions;
    let is_needed = |name: &str| all.iter().flat_map(|one| &one.depends_on).any(|need| need.container_name() == name);
    all.iter().min_by_key(|one| (!is_essential(one), is_needed(one.name()), !has_health_check(one)))
}

/// The containers that others wait for beyond their start, and whether that is for their health.
fn awaited(definition: &Definition) -> Vec<(&ContainerDefinition, bool)> {
    let all = &definition.container_definitions;
    let waits = |name: &str| {
        let mut needs = all.iter().flat_map(|one| &one.depends_on);
        let need = needs.find(|need| need.container_name() == name && need.condition() != ContainerCondition::Start)?;
        Some(need.condition() == ContainerCondition::Healthy)
    };
    all.iter().filter_map(|one| Some((one, waits(one.name())?))).collect()
}

/// Milliseconds between the health checks of a container that has them.
pub(super) fn interval(container: &ContainerDefinition) -> Option<u64> {
    let check = container.health_check.as_ref().filter(|_| has_health_check(container))?;
    Some(ms(check.interval.unwrap_or(HEALTH_INTERVAL)))
}

fn ms(seconds: i32) -> u64 {
    u64::try_from(seconds).unwrap_or_default() * 1_000
}

const fn exactly(ms: u64) -> SpanRange {
    SpanRange(Span(ms), Span(ms))
}
