//! Tasks that run, but that their machine keeps from working. The failures that follow join this finding instead of blaming the stack.

use drydock_explain::short::sentence;
use drydock_proto::agent::observation::Fact;
use drydock_proto::agent::{MachineFault, MachineFaultKind, Observation};

use super::{Scene, Suspect};
use crate::machine::fault;
use crate::{Draft, Report, Unreadable, Verdict};

/// A single check may also get no response because its task is just ending.
const SILENT_CHECKS_MIN: u64 = 2;

pub(super) fn examine(scene: &Scene<'_, '_>, report: &mut Report) -> Result<(), Unreadable> {
    for suspect in &scene.suspects {
        for (observation, fact) in suspect.facts() {
            if let Fact::MachineFault(fault) = fact
                && scene.still_matters(suspect.task, observation)
                && let Some(draft) = explain(scene, suspect, observation, fault)
            {
                report.add(suspect.suffers(draft));
            }
        }
    }
    Ok(())
}

fn explain(
    scene: &Scene<'_, '_>,
    suspect: &Suspect<'_, '_>,
    observation: &Observation,
    observed: &MachineFault,
) -> Option<Draft> {
    let resource = suspect.workload.resource.clone();
    let detail = &observed.detail;
    match observed.kind() {
        MachineFaultKind::NoRoute => Some(
            fault(
                Verdict::FailingHere,
                resource,
                "This machine's load balancers have no route to the engine's containers.",
            )
            .evidence(format!("The health check didn't reach {detail}.")),
        ),
        MachineFaultKind::NoResponse => {
            let is_filtered =
                suspect.facts().any(|(_, fact)| matches!(fact, Fact::DroppedPacket(packet) if !packet.is_outgoing));
            // With a gap, the security groups may have dropped the check without a record.
            let is_certain = observation.count >= SILENT_CHECKS_MIN && !is_filtered && scene.evidence.gaps.is_empty();
            let cause = "Health checks get lost on their way to the tasks, probably in this machine's firewall or VPN.";
            is_certain.then(|| {
                fault(Verdict::FailingHere, resource, cause)
                    .evidence(format!("{detail} didn't respond, and its security groups have dropped nothing."))
            })
        }
        // Many applications work without these.
        MachineFaultKind::NoHelper => Some(
            fault(
                Verdict::Hint,
                resource,
                "On this machine, tasks can't resolve private names or reach load balancers.",
            )
            .evidence(sentence(detail)),
        ),
        MachineFaultKind::Unspecified => None,
    }
}
