//! A task whose address belongs to a task of another control plane reports that, and waits until its controllers assign another.

use std::sync::Arc;

use drydock_model::cidr::ADDRESS_IN_USE;
use drydock_model::reasons::LocalCause;
use drydock_proto::agent::AssignedTask;
use drydock_proto::ecs::KeyValuePair;

use crate::limits::Millis;
use crate::network::{assigned_address, given_address};
use crate::task::{Network, Task, failed_to_start};

impl Task {
    pub(crate) fn report_address_conflict(&mut self) {
        let Some(address) = given_address(&self.spec) else { return };
        let details = &mut self.provided.attachment.details;
        details.retain(|detail| detail.name() != ADDRESS_IN_USE);
        details.push(KeyValuePair {
            name: Some(ADDRESS_IN_USE.to_owned()),
            value: Some(address.private_ipv4.to_string()),
        });
    }

    /// Takes over an assignment's address if it has changed.
    pub(crate) fn follow_address(&mut self, assigned: &AssignedTask, now: Millis) {
        let addresses = given_address(&self.spec).zip(assigned_address(assigned));
        let has_changed = addresses.is_some_and(|(old, new)| old.private_ipv4 != new.private_ipv4);
        let Some(attachment) = assigned.attachments.first().filter(|_| has_changed) else { return };
        Arc::make_mut(&mut self.spec).assigned.attachments.clone_from(&assigned.attachments);
        self.provided.attachment.clone_from(attachment);
        self.touched = true;
        match &mut self.network {
            Network::Wanted { retry_at, .. } => *retry_at = now,
            // The agent has restarted or given up waiting, so the task may already have the old address.
            _ => {
                let reason = LocalCause::Machine.mark("ResourceInitializationError: the task's address was in use");
                self.stop_because(failed_to_start(&reason));
            }
        }
    }
}
