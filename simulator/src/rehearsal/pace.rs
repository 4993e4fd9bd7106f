//! What the containers of a scenario do, learnt from the tasks that a live cluster remembers, and in words what was learnt and what
//! wasn't. Pure.
//!
//! ECS tells times of tasks, not of containers. A task's times go to its main container, but for the time in which it waits for
//! another one to end or be healthy: that is the other one's.

mod failing;
mod memory;
mod ready;

use std::collections::{BTreeMap, BTreeSet};

use drydock_engine::simulated::knobs::LABEL_PREFIX;
use drydock_engine::{is_essential, repository, stop_timeout_ms};
use drydock_model::task_definition::{HEALTH_INTERVAL, HEALTH_RETRIES, has_health_check, validate_registration};
use drydock_proto::ecs::{ContainerCondition, ContainerDefinition, RegisterTaskDefinitionRequest as Definition};
use drydock_state::row::{FAST_DIVISOR, Settings};

pub use self::memory::Memory;
use self::memory::{Life, range};
use self::ready::{TargetCheck, ready_after};
use super::scenario::{Image, Scenario};
use super::units::{Span, SpanRange};
use super::{Materials, request_of};

/// So long after a check that failed a container is taken to be ready that passed the next, in milliseconds: more than checks are late.
pub(super) const AFTER_CHECK_MS: u64 = 1_000;
/// The time after which tasks without checks count as healthy is seen a little late, and cut to a multiple of so many milliseconds.
const SETTING_STEP_MS: u64 = 500;

/// Adds what `memory` shows to the materials, and to the scenario's settings where it has none.
pub fn learn(memory: &Memory, scenario: &mut Scenario, materials: &mut Materials) {
    let lives = memory.lives();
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

/// No answer tells the controllers' settings; one of them shows in how soon deployments without checks were completed.
fn settings(memory: &Memory, lives: &[Life<'_>], scenario: &mut Scenario) -> Vec<String> {
    if scenario.settings != Default::default() {
        return Vec::new();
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

/// Checks run a little late. Where the last try that a container has was the one that passed, a later time would make it UNHEALTHY.
fn in_time(container: &ContainerDefinition, healthy: u64) -> u64 {
    let Some((check, every)) = container.health_check.as_ref().zip(interval(container)) else { return healthy };
    let retries = u64::try_from(check.retries.unwrap_or(HEALTH_RETRIES)).unwrap_or_default();
    let last = every.max(ms(check.start_period())) + every * retries.saturating_sub(1);
    if healthy < last + every { healthy.min(last) } else { healthy }
}

fn ms(seconds: i32) -> u64 {
    u64::try_from(seconds).unwrap_or_default() * 1_000
}

const fn exactly(ms: u64) -> SpanRange {
    SpanRange(Span(ms), Span(ms))
}

/// What is learnt of one definition.
struct Lesson<'a> {
    play: &'a Play<'a>,
    /// The tasks that are most like its own, the newest first.
    alike: Vec<&'a Life<'a>>,
    /// Whether the scenario or a label says when it is healthy: a learnt time beside that could undo it.
    health_is_said: bool,
    main: Image,
    others: Vec<Image>,
    known: Vec<String>,
    unknown: Vec<String>,
    /// ARNs of the tasks that it is learnt from, and their images.
    sources: BTreeMap<&'a str, &'a str>,
}

impl<'a> Lesson<'a> {
    fn new(play: &'a Play<'a>, scenario: &Scenario, lives: &'a [Life<'a>]) -> Self {
        let (main, family) = (play.main, play.definition.family());
        let related =
            |life: &&Life<'_>| life.has_started() && repository(life.main.image()) == repository(main.image());
        let mut alike: Vec<&Life<'_>> = lives.iter().filter(related).collect();
        // One image is often several programs.
        prefer(&mut alike, |life| (&life.main.entry_point, &life.main.command) == (&main.entry_point, &main.command));
        prefer(&mut alike, |life| life.definition.family() == family);
        let speaks = |one: &&Image| one.healthy_after.or(one.ready_after).or(one.unhealthy_after).is_some();
        let health_is_said = scenario.images.iter().filter(speaks).any(|one| one.stage().is_for(family, main))
            || ["healthy", "ready", "unhealthy"]
                .iter()
                .any(|knob| main.docker_labels.contains_key(&format!("{LABEL_PREFIX}{knob}-after-ms")));
        let (known, unknown, others, sources) = Default::default();
        Self { play, alike, health_is_said, main: play.entry(main), others, known, unknown, sources }
    }

    /// The times of a stage: those of the image itself where there are any, else those of its other tags.
    fn stage(&mut self, time: impl Fn(&Life<'a>) -> Option<u64>) -> Option<SpanRange> {
        let image = self.play.main.image();
        let of = |own: bool| {
            let lives = self.alike.iter().filter(move |life| (life.main.image() == image) == own);
            lives.filter_map(|life| Some((*life, time(life)?))).take(memory::TIMES_MAX).collect::<Vec<_>>()
        };
        let found = Some(of(true)).filter(|own| !own.is_empty()).unwrap_or_else(|| of(false));
        self.sources.extend(found.iter().map(|(life, _)| (life.task.task_arn(), life.main.image())));
        range(found.into_iter().map(|(_, time)| time).collect())
    }

    fn tell(&mut self, found: Option<SpanRange>, known: &str, unknown: &str) -> Option<SpanRange> {
        match found {
            Some(time) => self.known.push(format!("{known} {}", time.in_words())),
            None => self.unknown.push(unknown.to_owned()),
        }
        found
    }

    fn learn(&mut self, lives: &[Life<'_>]) {
        self.start(lives);
        if !self.health_is_said {
            self.health();
        }
        let (stop, timeout) = (self.stage(Life::stop), exactly(stop_timeout_ms(self.play.main)));
        let unknown = format!("stop time (assuming its stopTimeout, {})", timeout.in_words());
        self.main.stop = self.tell(stop, "stops in", &unknown).or(Some(timeout));
    }

    fn start(&mut self, lives: &[Life<'_>]) {
        let unknown = "start time (assuming 0 s)";
        let awaited = awaited(self.play.definition);
        if awaited.is_empty() {
            let pull = self.stage(|life| life.first_pull);
            self.main.pull = self.tell(pull, "is pulled in", "pull time (assuming 0 s)");
            let start = self.stage(|life| Some(life.provisioning() + life.start_alone(lives)?));
            self.main.start = self.tell(start, "starts in", unknown);
            return;
        }
        let start = self.stage(Life::start);
        let mut wait = self.tell(start, "is pulled and starts, including its dependencies, in", unknown);
        for (container, for_health) in awaited {
            let (entry, time) = (self.play.entry(container), wait.take().or(Some(exactly(0))));
            self.others.push(if for_health {
                Image { healthy_after: time, ..entry }
            } else {
                Image { exits_after: time, ..entry }
            });
        }
    }

    fn health(&mut self) {
        let (own, target) = (interval(self.play.main), self.play.target);
        if own.is_none() && target.is_none() {
            return;
        }
        let unknown = "time to become healthy (assuming the first check passes)";
        let same_check = |life: &Life<'_>| {
            life.healthy(false).filter(|_| interval(life.main) == own).map(|time| in_time(life.main, time))
        };
        if let Some(time) = target.is_none().then(|| self.stage(same_check)).flatten() {
            self.main.healthy_after = self.tell(Some(time), "is healthy after", unknown);
            return;
        }
        // The checks differ from those that were seen, or a load balancer checks it too.
        let ready =
            self.stage(|life| ready_after(life.healthy(false).zip(life.healthy(true))?, interval(life.main), target));
        self.main.ready_after = self.tell(ready, "is ready, as far as its checks show, after", unknown);
    }

    fn notes(&self) -> Vec<String> {
        let (image, family) = (self.play.main.image(), self.play.definition.family());
        let unknown = self.unknown.join("; ");
        if self.known.is_empty() {
            return vec![format!("no measurements for {image} in {family}: {unknown}")];
        }
        let others: BTreeSet<&str> = self.sources.values().copied().filter(|other| *other != image).collect();
        let others = Vec::from_iter(others).join(", ");
        let has_run = self.sources.values().any(|source| *source == image);
        let tasks = if self.sources.len() == 1 { "1 task".to_owned() } else { format!("{} tasks", self.sources.len()) };
        let known = self.known.join(", ");
        let known = match (has_run, others.is_empty()) {
            (true, true) => format!("{image} in {family} {known} ({tasks})"),
            (true, false) => format!("{image} in {family} {known} ({tasks}, some of {others})"),
            (false, _) => format!("{image} in {family} uses the timings of {others}: it {known} ({tasks})"),
        };
        let is_new = !self.alike.iter().any(|life| self.play.is_of(life.definition));
        let works =
            is_new.then(|| "whether it works (assuming so; no task has run with this configuration)".to_owned());
        let unknown = works.into_iter().chain(self.unknown.clone()).collect::<Vec<_>>().join("; ");
        let unknown = (!unknown.is_empty()).then(|| format!("unknown for {image} in {family}: {unknown}"));
        [known].into_iter().chain(unknown).collect()
    }
}

/// Keeps only those that are so, where any is.
fn prefer(lives: &mut Vec<&Life<'_>>, is: impl Fn(&Life<'_>) -> bool) {
    if lives.iter().any(|life| is(life)) {
        lives.retain(|life| is(life));
    }
}
