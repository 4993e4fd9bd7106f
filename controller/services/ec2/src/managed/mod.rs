//! The fleets of ECS Managed Instances: one document for each capacity provider.
//!
//! The leader compares the document with ECS's tasks and instances ([`view`]), and decides ([`step`]). The entry carries the decision,
//! so [`writes`] needs neither the catalogue nor the prices, which differ between releases.

mod demand;
mod launches;
mod lifecycle;
mod limits;
mod prices;
pub(crate) mod reads;
mod replacements;
mod requirements;
mod slot;
mod step;
mod view;
pub(crate) mod writes;

use drydock_kit::{ClockShift, Document, Keys, Millis};
pub use requirements::{lacks_instance_type, unknown_instance_type};

use crate::proto::state::{FleetMachine, FleetPhase, ProviderFleet};

/// The name of a fleet's step in the log.
pub(crate) const STEP: &str = "/drydock.machines.v1.Machines/StepManagedFleet";

impl Document for ProviderFleet {
    const KIND: &'static str = "ec2:managed-fleet";
    const KEYS: Option<Keys<Self>> = Some(|fleet| fleet.machines.iter().map(|machine| machine.id.clone()).collect());

    // The starts of waits move like deadlines, so that the remaining waits and the cost stay the same.
    fn shift_times(&mut self, shift: &ClockShift) {
        for machine in &mut self.machines {
            shift.past(&mut machine.launched_at);
            shift.may_be_due(&mut machine.started_at);
            shift.due(&mut machine.phase_since);
            shift.due(&mut machine.quiet_since);
        }
        if let Some(backoff) = &mut self.backoff {
            shift.due(&mut backoff.retry_at);
        }
    }
}

impl FleetMachine {
    fn enter(&mut self, phase: FleetPhase, now: Millis) {
        if self.phase() != phase {
            self.set_phase(phase);
            self.phase_since = now;
            self.quiet_since = now;
            self.started_at = self.started_at.or(Some(now));
        }
    }

    fn is_starting(&self) -> bool {
        matches!(self.phase(), FleetPhase::Pending | FleetPhase::Registering)
    }

    /// The id of its container instance, once the fleet has seen that instance.
    fn instance_id(&self) -> Option<u128> {
        self.instance.as_slice().try_into().ok().map(u128::from_be_bytes)
    }

    /// The attributes that its agent is given, beside its type and its zone.
    fn attributes(&self) -> [(&'static str, &str); 3] {
        [("ecs.cpu-architecture", &self.architecture), ("ecs.subnet-id", &self.subnet), ("ecs.vpc-id", &self.vpc)]
    }
}
