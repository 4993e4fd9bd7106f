//! Learns the times of one task definition's stages from the tasks that are most like its own. Pure.

use std::collections::{BTreeMap, BTreeSet};

use drydock_engine::simulated::knobs::LABEL_PREFIX;
use drydock_engine::{repository, stop_timeout_ms};
use drydock_proto::ecs::ContainerDefinition;

use super::memory::Life;
use super::ready::{Readiness, in_time, readiness};
use super::recent::{BATCH_TASKS_MAX, BATCHES_MAX, Batch, CHECK_NOISE_MS, CLOCK_NOISE_MS, Selection, select};
use super::{AFTER_CHECK_MS, Play, awaited, exactly, interval};
use crate::scenario::{Image, Scenario};
use crate::units::{Span, Times};

/// The assumed stop time of a container that is set up to receive SIGTERM, in milliseconds.
const PROMPT_STOP_MS: u64 = 1_000;

/// How a task differs from the definition. The order of the fields ranks the tasks, because one image is often several programs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Difference {
    command: bool,
    family: bool,
    image: bool,
    environment: bool,
}

impl Difference {
    fn of(play: &Play<'_>, life: &Life<'_>) -> Self {
        Self {
            command: life.main.entry_point != play.main.entry_point || life.main.command != play.main.command,
            family: life.definition.family() != play.definition.family(),
            image: life.main.image != play.main.image,
            environment: life.main.environment != play.main.environment,
        }
    }
}

/// What is learnt of one definition.
pub(super) struct Lesson<'a> {
    play: &'a Play<'a>,
    /// The started tasks of the image's repository, the newest first.
    related: BTreeMap<Difference, Vec<&'a Life<'a>>>,
    /// Whether the scenario or a label says when it is healthy: a learnt time beside that could undo it.
    health_is_said: bool,
    pub(super) main: Image,
    pub(super) others: Vec<Image>,
    /// A doubt that belongs in the verdict.
    pub(super) unchecked: Option<String>,
    known: Vec<String>,
    unknown: Vec<String>,
    /// ARNs of the tasks that it is learnt from, and their images.
    sources: BTreeMap<&'a str, &'a str>,
}

impl<'a> Lesson<'a> {
    pub(super) fn new(play: &'a Play<'a>, scenario: &Scenario, lives: &'a [Life<'a>]) -> Self {
        let main = play.main;
        let mut related: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for life in lives {
            if life.has_started() && repository(life.main.image()) == repository(main.image()) {
                related.entry(Difference::of(play, life)).or_default().push(life);
            }
        }
        let sets_health = |image: &Image| {
            let has_time =
                image.healthy_after.is_some() || image.ready_after.is_some() || image.unhealthy_after.is_some();
            has_time && image.stage().is_for(play.definition.family(), main)
        };
        let has_label = |knob: &str| main.docker_labels.contains_key(&format!("{LABEL_PREFIX}{knob}-after-ms"));
        Self {
            play,
            related,
            health_is_said: scenario.images.iter().any(sets_health)
                || ["healthy", "ready", "unhealthy"].into_iter().any(has_label),
            main: play.entry(main),
            others: Vec::new(),
            unchecked: None,
            known: Vec::new(),
            unknown: Vec::new(),
            sources: BTreeMap::new(),
        }
    }

    pub(super) fn learn(&mut self, lives: &[Life<'_>]) {
        self.start(lives);
        if !self.health_is_said && (interval(self.play.main).is_some() || self.play.target.is_some()) {
            self.health();
        }
        self.stop();
    }

    /// The recent times of a stage, from the most similar tasks that show it.
    fn observe(&mut self, time: impl Fn(&Life<'a>) -> Option<u64>) -> Vec<Batch<'a>> {
        let mut batches = Vec::new();
        for lives in self.related.values() {
            for launch in lives.chunk_by(|newer, older| newer.was_launched_with(older)) {
                let mut times = Vec::new();
                for (life, time) in launch.iter().filter_map(|&life| Some((life, time(life)?))).take(BATCH_TASKS_MAX) {
                    self.sources.insert(life.task.task_arn(), life.main.image());
                    times.push(time);
                }
                if !times.is_empty() {
                    batches.push(Batch { deployment: launch[0].task.started_by(), times });
                }
                if batches.len() == BATCHES_MAX {
                    break;
                }
            }
            if !batches.is_empty() {
                break;
            }
        }
        batches
    }

    /// Learns and notes a stage that timestamps measure.
    fn stage(&mut self, known: &str, unknown: &str, time: impl Fn(&Life<'a>) -> Option<u64>) -> Option<Times> {
        let selection = select(&self.observe(time), CLOCK_NOISE_MS);
        self.note(known, unknown, selection)
    }

    /// Notes the selected times after `known`, or else notes `unknown`.
    fn note(&mut self, known: &str, unknown: &str, selection: Option<Selection>) -> Option<Times> {
        let Some(Selection { times, ended_spell }) = selection else {
            self.unknown.push(unknown.to_owned());
            return None;
        };
        let mut text = format!("{known} {}", times.bounds().in_words());
        if let Some(longest) = ended_spell {
            text += &format!(" (ignoring an earlier spell of up to {})", exactly(longest).in_words());
        }
        self.known.push(text);
        Some(times)
    }

    fn start(&mut self, lives: &[Life<'_>]) {
        let unknown = "start time (assuming 0 s)";
        let awaited = awaited(self.play.definition);
        let closest = self.related.values().flatten().next().copied();
        self.main.late_digest = closest.is_some_and(Life::has_late_digest);
        if awaited.is_empty() {
            let known = if closest.is_some_and(|life| life.machine.is_none()) {
                "is pulled and starts in"
            } else {
                self.main.pull = self.stage("is pulled in", "pull time (assuming 0 s)", |life| life.first_pull);
                "starts in"
            };
            self.main.start = self.stage(known, unknown, |life| life.start_alone(lives));
            return;
        }
        let mut wait = self.stage("is pulled and starts, including its dependencies, in", unknown, Life::start);
        for (container, for_health) in awaited {
            let entry = self.play.entry(container);
            let times = wait.take().unwrap_or_else(|| Span(0).into());
            self.others.push(if for_health {
                Image { healthy_after: Some(times), ..entry }
            } else {
                Image { exits_after: Some(times.bounds()), ..entry }
            });
        }
    }

    fn health(&mut self) {
        let play = self.play;
        let closest = self.related.keys().next().copied();
        // Another program's readiness says nothing about this one's.
        let is_comparable = |life: &Life<'_>| {
            let difference = Difference::of(play, life);
            closest.is_some_and(|closest| closest.command == difference.command && closest.family == difference.family)
        };
        // A revision that never became ready may be broken, which doesn't make other revisions slow.
        let observed = |life: &Life<'_>| {
            let found = is_comparable(life).then(|| readiness(life))??;
            (matches!(found, Readiness::Ready(_)) || play.is_of(life.definition)).then_some(found)
        };
        let successes = self.observe(|life| match observed(life)? {
            Readiness::Ready(ready) => Some(ready.estimate),
            Readiness::NotBefore(_) => None,
        });
        // A task that was stopped too early is assumed to need as long as the newest task that was given enough time.
        let longer_success = |bound: u64| times_of(&successes).find(|&time| time >= bound);
        let ready = |life: &Life<'_>| match observed(life)? {
            Readiness::Ready(ready) => Some(ready.estimate),
            Readiness::NotBefore(bound) => Some(longer_success(bound).unwrap_or(life.observed_for + AFTER_CHECK_MS)),
        };
        let healthy = |life: &Life<'_>| {
            let every = interval(play.main)?;
            if let Readiness::Ready(times) = observed(life)?
                && let Some(passed) = times.container_passed.filter(|_| interval(life.main) == Some(every))
            {
                return Some(in_time(play.main, every, passed));
            }
            ready(life)?.max(1).checked_next_multiple_of(every)
        };
        let unknown = "time to become healthy (assuming the first check passes)";
        let healthy_times = select(&self.observe(healthy), CHECK_NOISE_MS);
        let ready_times = select(&self.observe(ready), CHECK_NOISE_MS);
        if play.target.is_some() {
            self.main.ready_after = self.note("is ready, as far as its checks show, after", unknown, ready_times);
            self.main.healthy_after = healthy_times.map(|selection| selection.times);
        } else {
            self.main.healthy_after = self.note("is healthy after", unknown, healthy_times);
            self.main.ready_after = ready_times.map(|selection| selection.times);
        }
        let longest = self.main.ready_after.as_ref().map(|times| times.bounds().1.0);
        let tasks = || self.related.values().flatten().filter(|life| play.is_of(life.definition));
        let is_starting = tasks().any(|life| life.awaits_checks()) && !tasks().any(|life| life.was_ready());
        if is_starting || longest > times_of(&successes).max() {
            let reason = if is_starting { "its first tasks are still starting" } else { "recent tasks never did" };
            let family = play.definition.family();
            self.unchecked = Some(format!("how long {family} really needs to become healthy ({reason})"));
            return;
        }
        let upper_bounds = self.observe(|life| match observed(life) {
            Some(Readiness::Ready(ready)) => Some(ready.at_most),
            None if longest.is_none() && is_comparable(life) => life.steady_within(),
            _ => None,
        });
        self.main.ready_within = times_of(&upper_bounds).max().map(Span);
    }

    fn stop(&mut self) {
        let play = self.play;
        let timeout = stop_timeout_ms(play.main);
        let time = |life: &Life<'_>| {
            let time = life.stop()?;
            let difference = Difference::of(play, life);
            let is_same_program = !difference.command && has_init(life.main) == has_init(play.main);
            if !life.was_killed() {
                // The time includes the task's clean-up, which must not turn a timely exit into a kill.
                let is_too_slow = is_same_program && life.exit()? > timeout && timeout < stop_timeout_ms(life.main);
                return Some(if is_too_slow { time } else { time.min(timeout) });
            }
            // A kill is only a lower bound, so it says nothing against a longer timeout or another image.
            let is_killed_again = !difference.image && timeout <= stop_timeout_ms(life.main);
            is_same_program.then_some(if is_killed_again { time.max(timeout + 1) } else { timeout })
        };
        let mut words = play.main.entry_point.iter().chain(&play.main.command);
        let (assumed, reason) = if has_init(play.main) || words.any(|word| sets_trap(word)) {
            (PROMPT_STOP_MS.min(timeout), "a prompt exit")
        } else {
            (timeout, "its stopTimeout")
        };
        let unknown = format!("stop time (assuming {reason}, {})", exactly(assumed).in_words());
        self.main.stop = self.stage("stops in", &unknown, time).or_else(|| Some(Span(assumed).into()));
    }

    pub(super) fn notes(&self) -> Vec<String> {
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
        let is_new = !self.related.values().flatten().any(|life| self.play.is_of(life.definition));
        let works =
            is_new.then(|| "whether it works (assuming so; no task has run with this configuration)".to_owned());
        let unknown = works.into_iter().chain(self.unknown.clone()).collect::<Vec<_>>().join("; ");
        let unknown = (!unknown.is_empty()).then(|| format!("unknown for {image} in {family}: {unknown}"));
        [known].into_iter().chain(unknown).collect()
    }
}

fn times_of(batches: &[Batch<'_>]) -> impl Iterator<Item = u64> {
    batches.iter().flat_map(|batch| batch.times.iter().copied())
}

fn has_init(container: &ContainerDefinition) -> bool {
    container.linux_parameters.as_ref().is_some_and(|parameters| parameters.init_process_enabled == Some(true))
}

/// Whether a shell script installs a handler for SIGTERM. An empty handler ignores the signal.
fn sets_trap(script: &str) -> bool {
    let handler = script.split_once("trap ").map(|(_, handler)| handler);
    handler
        .is_some_and(|handler| handler.contains("TERM") && !handler.starts_with("''") && !handler.starts_with("\"\""))
}
