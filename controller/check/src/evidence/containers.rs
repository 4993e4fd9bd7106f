//! What a container's process shows: how it stops, how much memory it needs, and whether it relies on something that Fargate lacks.

use drydock_model::reasons::StopReason;
use drydock_model::status::HealthStatus;
use drydock_proto::agent::observation::Fact;
use drydock_proto::agent::{Listening, MemoryAtLimit};
use drydock_proto::ecs::{ContainerDefinition, LaunchType};

use super::scene::has_failed;
use super::{Scene, Suspect};
use crate::configuration::{first_unprivileged_port, privileged_port};
use crate::{Consequence, Draft, Report, Rule, Unreadable, Verdict};

const MIB: u64 = 1_024 * 1_024;

pub(super) const SIGTERM_IGNORED: Rule = Rule {
    name: "sigterm-ignored",
    meaning: "A container doesn't exit after SIGTERM, and is killed when its stopTimeout ends.",
    consequence: Consequence::Downtime,
    aws_errors: &["Exit code 137"],
};

pub(super) const MEMORY_AT_LIMIT: Rule = Rule {
    name: "memory-at-limit",
    meaning: "A container uses nearly all the memory that it may have, or was killed for using more.",
    consequence: Consequence::Downtime,
    aws_errors: &["OutOfMemoryError: Container killed due to memory usage"],
};

pub(super) const HOSTNAME_REPLACED: Rule = Rule {
    name: "hostname-replaced",
    meaning: "A health check relies on the image's HOSTNAME, which Fargate replaces.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["Task failed container health checks"],
};

pub(super) fn examine(scene: &Scene<'_, '_>, report: &mut Report) -> Result<(), Unreadable> {
    for suspect in &scene.suspects {
        let is_fargate = suspect.workload.launch_type == LaunchType::Fargate;
        let mut drafts = Vec::new();
        for (container, row) in suspect.containers() {
            if row
                .and_then(|row| row.reason.as_deref())
                .is_some_and(|reason| StopReason::of(reason) == StopReason::OutOfMemory)
            {
                let verdict = if scene.has_recovered(suspect.task) { Verdict::Hint } else { Verdict::FailingHere };
                drafts.push(
                    lacks_memory(suspect, container, verdict).evidence("The container was killed for using more."),
                );
            }
            for fact in suspect.facts_of(container.name()) {
                match fact {
                    Fact::KilledAfterTimeout(kill) => drafts.push(killed(suspect, container, kill.timeout_ms)),
                    Fact::MemoryAtLimit(memory) if !scene.has_recovered(suspect.task) => {
                        drafts.push(nearly_full(suspect, container, memory))
                    }
                    Fact::Listening(listening) if is_fargate => drafts.extend(low_ports(suspect, container, listening)),
                    Fact::Image(image) if is_fargate && image.sets_hostname => {
                        drafts.extend(hostname(scene, suspect, container))
                    }
                    _ => {}
                }
            }
        }
        for draft in drafts {
            report.add(suspect.suffers(draft));
        }
    }
    Ok(())
}

/// This is a hint, because a container without work in progress loses nothing but time.
fn killed(suspect: &Suspect<'_, '_>, container: &ContainerDefinition, timeout_ms: u64) -> Draft {
    let name = container.name();
    let seconds = timeout_ms / 1_000;
    let cause = format!(
        "Container {name} didn't exit after SIGTERM, and was killed when its stopTimeout of {seconds} s ended."
    );
    SIGTERM_IGNORED
        .hint(suspect.definition(), cause)
        .symptom("Every deployment and scale-in waits that long, and then cuts off the work in progress.")
        .evidence("The exit code 137 came from that SIGKILL, not from a lack of memory.")
        .fix("Handle SIGTERM in process 1: start the server with exec, or set initProcessEnabled. If it needs more time, raise stopTimeout.")
}

fn lacks_memory(suspect: &Suspect<'_, '_>, container: &ContainerDefinition, verdict: Verdict) -> Draft {
    let name = container.name();
    let fix = match container.memory {
        Some(mib) => format!("Raise the container's memory above {mib} MiB."),
        None => "Raise the task's memory.".to_owned(),
    };
    MEMORY_AT_LIMIT
        .found(verdict, suspect.definition(), format!("Container {name} has reached its memory limit."))
        .symptom("The container stalls, or stops with \"OutOfMemoryError: Container killed due to memory usage\".")
        .fix(fix)
}

fn nearly_full(suspect: &Suspect<'_, '_>, container: &ContainerDefinition, memory: &MemoryAtLimit) -> Draft {
    let task = suspect.task;
    let is_unwell = has_failed(task)
        || task.health == HealthStatus::Unhealthy
        || task.targets.iter().any(|target| target.is_unhealthy());
    let verdict = if is_unwell { Verdict::FailingHere } else { Verdict::Hint };
    let used_mib = memory.used_bytes.div_ceil(MIB);
    let evidence = format!("It used {used_mib} of its {} MiB, not counting cached files.", memory.limit_bytes / MIB);
    lacks_memory(suspect, container, verdict).evidence(evidence)
}

fn low_ports(suspect: &Suspect<'_, '_>, container: &ContainerDefinition, listening: &Listening) -> Vec<Draft> {
    let first_unprivileged = first_unprivileged_port(&suspect.workload.definition);
    let unprivileged = listening.sockets.iter().filter(|socket| !socket.is_privileged);
    let drafts = unprivileged.filter_map(|socket| {
        let port = u16::try_from(socket.port).ok().filter(|port| *port < first_unprivileged)?;
        let evidence =
            format!("User {} listens on port {port} without CAP_NET_BIND_SERVICE, which Docker allows.", socket.uid);
        Some(privileged_port(&suspect.workload, container.name(), port).evidence(evidence))
    });
    drafts.collect()
}

/// Whether a container's health check connects over loopback.
pub(super) fn checks_loopback(container: &ContainerDefinition) -> bool {
    let mut words = container.health_check.iter().flat_map(|check| &check.command);
    words.any(|word| ["localhost", "127.0.0.1", "0.0.0.0", "[::1]"].iter().any(|host| word.contains(host)))
}

fn hostname(scene: &Scene<'_, '_>, suspect: &Suspect<'_, '_>, container: &ContainerDefinition) -> Option<Draft> {
    let is_defined = container.environment.iter().any(|variable| variable.name() == "HOSTNAME");
    // With `up --like-aws` the variable has been replaced, so the health check itself shows whether that matters.
    let verdict = match (scene.account.query.state.settings().like_aws, suspect.task.health) {
        _ if is_defined || !checks_loopback(container) => return None,
        (true, HealthStatus::Healthy) => return None,
        (true, HealthStatus::Unhealthy) => Verdict::FailingHere,
        _ => Verdict::WouldFailOnAws,
    };
    let cause = format!(
        "The image of container {} sets HOSTNAME, but Fargate replaces that with the task's host name.",
        container.name()
    );
    let draft = HOSTNAME_REPLACED
        .found(verdict, suspect.definition(), cause)
        .symptom("Tasks stop with \"Task failed container health checks\", and are replaced again and again.")
        .evidence(
            "The health check connects over loopback, where a server that listens on the host name can't be reached.",
        )
        .fix("Set HOSTNAME to 0.0.0.0 in the container's environment in the task definition.");
    Some(draft)
}
