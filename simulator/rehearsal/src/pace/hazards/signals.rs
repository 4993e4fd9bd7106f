//! Predicts whether the containers of a new revision exit between SIGTERM and the end of their stop timeout.

use drydock_engine::stop_timeout_ms;
use drydock_proto::ecs::ContainerDefinition;

use super::{Assessment, Candidate, Fate, Precedent, has_same_command, most_similar};
use crate::scenario::HazardKind;

/// A measured stop includes up to this much of the agent's and Docker's own work.
const OVERHEAD_MS: u64 = 1_000;
/// The newest stops whose times count. The shortest decides, because a busy machine delays some.
const STOPS_MAX: usize = 3;

enum Reaction {
    Exits,
    /// The process has no handler, so no timeout is long enough.
    Ignores,
    /// It was killed after so many seconds.
    Outlasted(u64),
    /// It exits after so many seconds, which the new timeout doesn't allow.
    Needs(u64),
    /// With the reason.
    Unknown(&'static str),
}

pub(super) fn assess(candidate: &Candidate<'_>, precedents: &[Precedent<'_>], assessment: &mut Assessment) {
    let containers = candidate.definition.container_definitions.iter();
    for container in containers.filter(|container| candidate.keeps_running(container)) {
        let comparable = precedents.iter().filter(|precedent| {
            matches!(precedent.fate, Fate::Running | Fate::Stopped { .. } | Fate::Killed)
                && has_same_command(precedent.container, container)
                && has_init(precedent.container) == has_init(container)
                && precedent.definition.pid_mode == candidate.definition.pid_mode
        });
        let similar = most_similar(candidate, container, comparable);
        let name = container.name();
        let subject = match similar.first().filter(|precedent| precedent.container.image != container.image) {
            Some(precedent) => format!("with the earlier image {}, container {name}", precedent.container.image()),
            None => format!("container {name}"),
        };
        let timeout = stop_timeout_ms(container) / 1_000;
        let remedy = if has_init(container) { "handle SIGTERM" } else { "handle SIGTERM or set initProcessEnabled" };
        let (cause, fix) = match reaction(container, &similar) {
            Reaction::Exits => continue,
            Reaction::Unknown(reason) => {
                let service = candidate.service;
                assessment.unchecked.push(format!("whether container {name} in {service} stops in time ({reason})"));
                continue;
            }
            Reaction::Ignores => (
                format!("{subject} ignores SIGTERM, and is killed when its stopTimeout of {timeout} s ends"),
                remedy.to_owned(),
            ),
            Reaction::Outlasted(seconds) => (
                format!("{subject} didn't exit within {seconds} s of SIGTERM, and was killed with code 137"),
                format!("{remedy}, or raise stopTimeout above {seconds}"),
            ),
            Reaction::Needs(seconds) => (
                format!(
                    "{subject} needs {seconds} s to exit after SIGTERM, which exceeds its stopTimeout of {timeout} s"
                ),
                format!("raise stopTimeout above {seconds}"),
            ),
        };
        assessment.hazards.push(candidate.warning(HazardKind::SigtermIgnored, cause, Some(fix)));
    }
}

fn has_init(container: &ContainerDefinition) -> bool {
    container.linux_parameters.as_ref().is_some_and(|linux| linux.init_process_enabled())
}

/// `similar` has the newest first.
fn reaction(container: &ContainerDefinition, similar: &[&Precedent<'_>]) -> Reaction {
    let running = similar.iter().filter(|precedent| precedent.fate == Fate::Running);
    // One container with a handler shows that the others just haven't installed theirs yet.
    let ignores_now = running.filter_map(|precedent| precedent.ignores_sigterm).min();
    // If the handler has come or gone since a stop, the tag was rebuilt.
    let stops = similar.iter().filter(|precedent| {
        precedent.fate != Fate::Running
            && precedent.ignores_sigterm.zip(ignores_now).is_none_or(|(then, now)| then == now)
    });
    let Some(newest) = stops.clone().next() else {
        return match ignores_now {
            Some(true) => Reaction::Ignores,
            Some(false) => Reaction::Unknown("it receives SIGTERM, but hasn't been stopped recently"),
            None => Reaction::Unknown("no similar container has been sent SIGTERM recently"),
        };
    };
    let timeout_ms = stop_timeout_ms(container);
    let earlier_timeout_ms = stop_timeout_ms(newest.container);
    if newest.fate == Fate::Killed {
        return match ignores_now.or(newest.ignores_sigterm) {
            Some(true) => Reaction::Ignores,
            _ if timeout_ms > earlier_timeout_ms => Reaction::Unknown("it was killed after a shorter stopTimeout"),
            _ => Reaction::Outlasted(earlier_timeout_ms / 1_000),
        };
    }
    let times = stops.take(STOPS_MAX).filter_map(|precedent| match precedent.fate {
        Fate::Stopped { after_ms } => after_ms,
        _ => None,
    });
    match times.min() {
        _ if timeout_ms >= earlier_timeout_ms => Reaction::Exits,
        Some(time) if time > timeout_ms + OVERHEAD_MS => Reaction::Needs(time / 1_000),
        Some(_) => Reaction::Exits,
        None => Reaction::Unknown("its stopTimeout is shorter now, and its stops weren't timed"),
    }
}
