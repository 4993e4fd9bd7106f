//! Replaces the ranges of containers' times by one of their ends, so that two rehearsals differ only in their settings.

use drydock_engine::simulated::knobs::LABEL_PREFIX;
use drydock_proto::ecs::{ContainerDefinition, RegisterTaskDefinitionRequest};

use crate::Materials;
use crate::scenario::{Image, Scenario};
use crate::units::{Span, SpanRange};

/// The knobs that say when a container is ready.
const READY_KNOBS: [&str; 2] = ["ready-after-ms", "healthy-after-ms"];

/// How quick the tasks of a trial are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    /// Each task draws its times, as in any rehearsal.
    Drawn,
    Quickest,
    Slowest,
    /// The slowest times, and containers become ready even later.
    WithMargin,
}

/// A time with room for a bad day: half as long again.
pub(super) const fn with_margin(time: Span) -> Span {
    Span(time.0.saturating_add(time.0 / 2))
}

impl Pace {
    pub(super) fn impose(self, scenario: &mut Scenario, materials: &mut Materials) {
        if self == Self::Drawn {
            return;
        }
        for image in materials.images.iter_mut().chain(&mut scenario.images) {
            for times in [&mut image.pull, &mut image.start, &mut image.stop].into_iter().flatten() {
                *times = self.time(times.bounds()).into();
            }
            let allowance = allowance_of(image).filter(|_| self == Self::WithMargin);
            for times in [&mut image.ready_after, &mut image.healthy_after].into_iter().flatten() {
                *times = self.time(times.bounds()).into();
            }
            if let Some(allowance) = allowance {
                image.ready_after = Some(allowance.into());
                image.healthy_after = None;
            }
        }
        for container in materials.definitions.values_mut().flat_map(|definition| &mut definition.container_definitions)
        {
            for knob in READY_KNOBS {
                if let Some(bounds) = label_bounds(container, knob) {
                    container
                        .docker_labels
                        .insert(format!("{LABEL_PREFIX}{knob}"), self.ready_time(bounds).0.to_string());
                }
            }
        }
    }

    fn time(self, bounds: SpanRange) -> Span {
        if self == Self::Quickest { bounds.0 } else { bounds.1 }
    }

    fn ready_time(self, bounds: SpanRange) -> Span {
        if self == Self::WithMargin { with_margin(bounds.1) } else { self.time(bounds) }
    }
}

fn label_bounds(container: &ContainerDefinition, knob: &str) -> Option<SpanRange> {
    let label = container.docker_labels.get(&format!("{LABEL_PREFIX}{knob}"))?;
    let times = label.split([',', '-']).filter_map(|number| number.trim().parse().ok()).map(Span);
    Some(SpanRange(times.clone().min()?, times.max()?))
}

/// Older observations count without a margin, because they already are the bad days.
fn allowance_of(image: &Image) -> Option<Span> {
    let times = image.ready_after.as_ref().or(image.healthy_after.as_ref());
    times.map(|times| with_margin(times.bounds().1)).max(image.ready_within)
}

/// The time that the slowest container of a task definition may take to become ready. Labels override images, and later images
/// override earlier ones.
pub(super) fn start_allowance(
    scenario: &Scenario,
    materials: &Materials,
    definition: &RegisterTaskDefinitionRequest,
) -> Option<Span> {
    let of_container = |container: &ContainerDefinition| {
        let by_label = READY_KNOBS.iter().filter_map(|knob| label_bounds(container, knob)).map(|bounds| bounds.1).max();
        let images = materials.images.iter().chain(&scenario.images).rev();
        let mut matching = images.filter(|image| image.stage().is_for(definition.family(), container));
        by_label.map(with_margin).or_else(|| matching.find_map(allowance_of))
    };
    definition.container_definitions.iter().filter_map(of_container).max()
}
