//! Why a task's port refuses connections: the server listens elsewhere, or it doesn't listen yet.

use std::net::IpAddr;

use drydock_model::reasons::{FAILED_TARGET, StopReason};
use drydock_model::status::{HealthStatus, StopCause};
use drydock_proto::agent::observation::Fact;
use drydock_proto::agent::{ListeningSocket, Observation, RefusedCheck, TargetCheck};
use drydock_proto::ecs::NetworkMode;
use drydock_state::balancing::groups;

use super::containers::checks_loopback;
use super::{Scene, Suspect};
use crate::{Consequence, Draft, Report, Rule, Unreadable, Verdict};

const REPLACED: &str = "Tasks stop with \"Task failed ELB health checks\", and are replaced again and again.";

pub(super) const LOOPBACK: Rule = Rule {
    name: "listens-on-loopback",
    meaning: "A server listens only on the loopback address, so nothing outside its task can connect.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[FAILED_TARGET],
};

pub(super) const OTHER_PORT: Rule = Rule {
    name: "listens-on-other-port",
    meaning: "A server doesn't listen on the port that its load balancer checks.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[FAILED_TARGET],
};

pub(super) const GRACE_PERIOD: Rule = Rule {
    name: "grace-period-too-short",
    meaning: "Tasks are replaced as unhealthy before their server has started.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[FAILED_TARGET, "Task failed container health checks"],
};

pub(super) fn examine(scene: &Scene<'_, '_>, report: &mut Report) -> Result<(), Unreadable> {
    for suspect in scene.suspects.iter().filter(|suspect| !scene.has_recovered(suspect.task)) {
        let refusals = suspect.facts().filter_map(|(observation, fact)| match fact {
            Fact::RefusedCheck(refusal) => explain_refusal(scene, suspect, observation, refusal),
            _ => None,
        });
        for draft in refusals.chain(unreachable_server(scene, suspect)).chain(slow_container(scene, suspect)) {
            report.add(suspect.suffers(draft));
        }
    }
    Ok(())
}

fn is_loopback(socket: &ListeningSocket) -> bool {
    socket.address.parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

fn endpoint(socket: &ListeningSocket) -> String {
    let ListeningSocket { address, port, .. } = socket;
    if address.contains(':') { format!("[{address}]:{port}") } else { format!("{address}:{port}") }
}

fn on_loopback(suspect: &Suspect<'_, '_>, verdict: Verdict, container: &str, socket: &ListeningSocket) -> Draft {
    let cause =
        format!("Container {container} listens only on {}, so connections from outside are refused.", endpoint(socket));
    LOOPBACK
        .found(verdict, suspect.definition(), cause)
        .fix(format!("Make the server listen on 0.0.0.0:{}.", socket.port))
}

fn explain_refusal(
    scene: &Scene<'_, '_>,
    suspect: &Suspect<'_, '_>,
    observation: &Observation,
    refusal: &RefusedCheck,
) -> Option<Draft> {
    let query = &scene.account.query;
    let group = groups::target_group(query.state, query.scope, &refusal.target_group_arn)?;
    let port = refusal.port;
    let container = &observation.container;
    let refused = format!(
        "The health check of target group {} tried port {port}, and the connection was refused.",
        group.target_group_name()
    );
    let sockets = scene.sockets(suspect.task);
    let on_port: Vec<_> = sockets.iter().filter(|(_, socket)| socket.port == port).collect();
    let has_own_loopback = suspect.workload.definition.network_mode() != NetworkMode::Host;
    let is_unreachable = has_own_loopback && on_port.iter().all(|(_, socket)| is_loopback(socket));
    if let Some((owner, socket)) = on_port.first().filter(|_| is_unreachable) {
        return Some(on_loopback(suspect, Verdict::FailingHere, owner, socket).symptom(REPLACED).evidence(refused));
    }
    let given_ms = scene.lifetime_ms(suspect.task);
    let grace_ms = suspect.service()?.0.health_check_grace_ms();
    let is_unhealthy = suspect.task.targets.iter().any(|target| target.is_unhealthy());
    let is_given_up = given_ms >= grace_ms
        && (is_unhealthy || StopReason::of(suspect.task.stopped_reason()) == StopReason::UnhealthyTarget);
    if !is_given_up || !refusals_decided(observation, &groups::check_of(&group)?, given_ms) {
        return None;
    }
    let others: Vec<String> =
        sockets.iter().filter(|(owner, _)| owner == container).map(|(_, socket)| endpoint(socket)).collect();
    if on_port.is_empty() && !others.is_empty() {
        let cause = format!("Container {container} doesn't listen on port {port}, which its load balancer checks.");
        let draft = OTHER_PORT.failing(suspect.definition(), cause).symptom(REPLACED).evidence(refused);
        return Some(draft.evidence(format!("The container listens on {}.", others.join(" and "))).fix(format!(
            "Make the server listen on 0.0.0.0:{port}, or change containerPort. If it opens that port later, raise healthCheckGracePeriodSeconds."
        )));
    }
    let cause = format!(
        "Container {container} doesn't listen on port {port} in time for the grace period of {} s.",
        grace_ms / 1_000
    );
    let outcome =
        if on_port.is_empty() { "wasn't listening by then" } else { "began to listen too late to pass enough checks" };
    let draft = GRACE_PERIOD
        .failing(suspect.workload.resource.clone(), cause)
        .symptom(REPLACED)
        .evidence(refused)
        .evidence(format!("A task was given {} s, and {outcome}.", given_ms / 1_000))
        .fix(
            "Raise healthCheckGracePeriodSeconds above the time that the server needs to start and to pass its checks.",
        );
    Some(draft)
}

/// Nearly every server refuses its first checks. That is only to blame if it made the target unhealthy, and left no time to recover.
fn refusals_decided(refusals: &Observation, check: &TargetCheck, given_ms: u64) -> bool {
    let interval_ms = u64::from(check.interval_s) * 1_000;
    let refused_intervals = refusals.span_ms.saturating_add(interval_ms / 2) / interval_ms.max(1);
    let made_unhealthy = refused_intervals + 1 >= u64::from(check.unhealthy_threshold);
    let were_continuous = refusals.count >= refused_intervals / 2;
    let recovery_ms = interval_ms * u64::from(check.healthy_threshold + 1);
    made_unhealthy && were_continuous && refusals.span_ms.saturating_add(recovery_ms) >= given_ms
}

/// A task that maps a port, but listens on nothing except loopback. No health check needs to notice that.
fn unreachable_server(scene: &Scene<'_, '_>, suspect: &Suspect<'_, '_>) -> Option<Draft> {
    let sockets = scene.sockets(suspect.task);
    if !suspect.task.is_running() || !sockets.iter().all(|(_, socket)| is_loopback(socket)) {
        return None;
    }
    let definition = &suspect.workload.definition;
    let mappings = definition.container_definitions.iter().flat_map(|container| &container.port_mappings);
    let ports: Vec<u32> = mappings.filter_map(|mapping| u32::try_from(mapping.container_port?).ok()).collect();
    let (container, socket) = sockets.iter().find(|(_, socket)| ports.contains(&socket.port))?;
    let verdict = match suspect.service() {
        Some((_, revision)) if !revision.document.service_registries.is_empty() => Verdict::FailingHere,
        // Drydock's load balancers reach such a task over loopback, but AWS's can't.
        _ if definition.network_mode() == NetworkMode::Host && !suspect.task.targets.is_empty() => {
            Verdict::WouldFailOnAws
        }
        _ => Verdict::Hint,
    };
    let draft = on_loopback(suspect, verdict, container, socket).symptom("Clients get \"Connection refused\".");
    Some(draft.evidence(format!("The task definition maps port {}.", socket.port)))
}

/// A container whose own health check calls a server that hadn't opened any port.
fn slow_container(scene: &Scene<'_, '_>, suspect: &Suspect<'_, '_>) -> Option<Draft> {
    let given_ms = scene.lifetime_ms(suspect.task);
    if suspect.task.stop_cause != Some(StopCause::HealthChecks)
        || given_ms < suspect.service()?.0.health_check_grace_ms()
    {
        return None;
    }
    let is_silent = |fact: &Fact| matches!(fact, Fact::Listening(listening) if listening.sockets.is_empty());
    let (container, _) = suspect.containers().find(|(container, row)| {
        row.is_some_and(|row| row.health == HealthStatus::Unhealthy)
            && checks_loopback(container)
            && suspect.facts_of(container.name()).any(is_silent)
    })?;
    let cause = format!("Container {} doesn't listen on any port when its health check gives up.", container.name());
    let draft = GRACE_PERIOD
        .failing(suspect.definition(), cause)
        .symptom("Tasks stop with \"Task failed container health checks\", and are replaced again and again.")
        .evidence(format!("A task was given {} s.", given_ms / 1_000))
        .fix("Raise the health check's startPeriod, or the service's healthCheckGracePeriodSeconds.");
    Some(draft)
}
