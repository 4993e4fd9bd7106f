//! Compares the memory that earlier containers needed with the limits of a new revision.

use drydock_engine::is_essential;
use drydock_model::task_size::parse_memory;
use drydock_proto::ecs::{ContainerDefinition, RegisterTaskDefinitionRequest as Definition};

use super::{Assessment, Candidate, Fate, Precedent, has_same_command, most_similar, variables};
use crate::scenario::{Hazard, HazardKind};

const MIB: u64 = 1_024 * 1_024;
/// The newest measurements that count. Older ones are ignored.
const MEASUREMENTS_MAX: usize = 10;
/// From this share of a limit on, there is a warning.
const NEARLY_FULL_PERCENT: u64 = 90;
/// A suggested limit, as a share of the working set.
const SUGGESTED_PERCENT: u64 = 125;
/// A container that ran for longer before it was killed may well outlive a deployment.
const EARLY_KILL_MS: u64 = 60_000;
/// Whole words in the names of variables that commonly size a heap or a pool of workers.
const SIZING_WORDS: &[&str] =
    &["JAVA", "JVM", "NODE_OPTIONS", "GOMEMLIMIT", "MEM", "MEMORY", "MAXMEMORY", "HEAP", "WORKERS", "CONCURRENCY"];

/// A working set.
#[derive(Clone, Copy)]
struct Need {
    mib: u64,
    /// False if the new revision has a change that may reduce it.
    is_certain: bool,
}

pub(super) fn assess(candidate: &Candidate<'_>, precedents: &[Precedent<'_>], assessment: &mut Assessment) {
    let mut total = Need { mib: 0, is_certain: true };
    for container in &candidate.definition.container_definitions {
        let subject = format!("container {}", container.name());
        let need = need_of(candidate, container, precedents);
        let excess =
            need.zip(container_limit(container)).and_then(|(need, limit)| compare(candidate, &subject, need, limit));
        let hazards = earlier_kill(candidate, container, precedents).into_iter().chain(excess);
        let keeps_running = candidate.keeps_running(container);
        if let Some(mut hazard) = hazards.max_by_key(|hazard| hazard.fails) {
            // A task survives the loss of a sidecar that isn't essential.
            hazard.fails &= is_essential(container) || !keeps_running;
            assessment.hazards.push(hazard);
        } else if need.is_none() && effective_limit(candidate.definition, container).is_some() {
            let service = candidate.service;
            assessment.unchecked.push(format!("the memory use of {subject} in {service} (there is no measurement)"));
        }
        if let Some(need) = need.filter(|_| keeps_running) {
            total.mib += need.mib;
            total.is_certain &= need.is_certain;
        }
    }
    assessment
        .hazards
        .extend(task_limit(candidate.definition).and_then(|limit| compare(candidate, "a task", total, limit)));
}

fn container_limit(container: &ContainerDefinition) -> Option<u64> {
    u64::try_from(container.memory?).ok().filter(|mib| *mib > 0)
}

fn task_limit(definition: &Definition) -> Option<u64> {
    parse_memory(definition.memory()).map(u64::from).filter(|mib| *mib > 0)
}

fn effective_limit(definition: &Definition, container: &ContainerDefinition) -> Option<u64> {
    container_limit(container).or_else(|| task_limit(definition))
}

fn is_sized_alike(earlier: &ContainerDefinition, container: &ContainerDefinition) -> bool {
    let [before, after] = [earlier, container].map(|definition| {
        let mut sizes = variables(definition);
        sizes.retain(|name, _| {
            let padded = format!("_{}_", name.to_uppercase());
            SIZING_WORDS.iter().any(|word| padded.contains(&format!("_{word}_")))
        });
        sizes
    });
    has_same_command(earlier, container) && before == after
}

fn need_of(candidate: &Candidate<'_>, container: &ContainerDefinition, precedents: &[Precedent<'_>]) -> Option<Need> {
    let measured = precedents.iter().filter(|precedent| precedent.working_set_bytes.is_some());
    let mut similar = most_similar(candidate, container, measured);
    // A stopped container may have run an earlier build of the same tag.
    if similar.iter().any(|precedent| precedent.fate == Fate::Running) {
        similar.retain(|precedent| precedent.fate == Fate::Running);
    }
    let largest = similar.into_iter().take(MEASUREMENTS_MAX).max_by_key(|precedent| precedent.working_set_bytes)?;
    Some(Need {
        mib: largest.working_set_bytes?.div_ceil(MIB),
        is_certain: is_sized_alike(largest.container, container),
    })
}

fn compare(candidate: &Candidate<'_>, subject: &str, need: Need, limit: u64) -> Option<Hazard> {
    let Need { mib, is_certain } = need;
    if mib * 100 < limit * NEARLY_FULL_PERCENT {
        return None;
    }
    let usage = if is_certain {
        format!("{subject} uses {mib} MiB")
    } else {
        format!("{subject} used {mib} MiB with another command or other variables")
    };
    let is_over = mib > limit;
    let cause = if is_over {
        format!("{usage}, which exceeds its memory limit of {limit} MiB")
    } else {
        format!("{usage}, which is close to its memory limit of {limit} MiB")
    };
    let fix = format!("set its memory to at least {}", (mib * SUGGESTED_PERCENT).div_ceil(100));
    Some(Hazard { fails: is_over && is_certain, ..candidate.warning(HazardKind::OutOfMemory, cause, Some(fix)) })
}

fn earlier_kill(
    candidate: &Candidate<'_>,
    container: &ContainerDefinition,
    precedents: &[Precedent<'_>],
) -> Option<Hazard> {
    let limit = effective_limit(candidate.definition, container)?;
    let limit_of = |precedent: &Precedent<'_>| effective_limit(precedent.definition, precedent.container);
    let similar = most_similar(candidate, container, precedents.iter());
    let victim = similar.iter().find(|precedent| {
        precedent.fate == Fate::OutOfMemory
            && limit_of(precedent) >= Some(limit)
            && is_sized_alike(precedent.container, container)
    })?;
    let has_survivor = similar.iter().any(|precedent| {
        matches!(precedent.fate, Fate::Running | Fate::Stopped { .. } | Fate::Killed)
            && limit_of(precedent).is_some_and(|earlier| earlier <= limit)
    });
    let is_unchanged = victim.container.image == container.image && variables(victim.container) == variables(container);
    let fatal_limit = limit_of(victim)?;
    let cause = format!(
        "container {} has run out of memory at {fatal_limit} MiB, and its limit is {limit} MiB",
        container.name()
    );
    let setting = if container_limit(container).is_some() { "its memory" } else { "the task's memory" };
    Some(Hazard {
        fails: is_unchanged && !has_survivor && victim.lifetime_ms <= EARLY_KILL_MS,
        ..candidate.warning(HazardKind::OutOfMemory, cause, Some(format!("raise {setting} above {fatal_limit}")))
    })
}
