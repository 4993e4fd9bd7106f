//! Gives a task another address if a task of another control plane has its address on the same Docker network.

use drydock_model::cidr::ADDRESS_IN_USE;
use drydock_model::status::{DesiredStatus, TaskStatus};

use super::Apply;
use crate::command::{SCHEMA_KEPT_DATA, TaskReport};
use crate::outcome::Halt;
use crate::row::{AttachmentRow, Interface, TaskRow};

fn detail<'a>(attachments: &'a [AttachmentRow], wanted: &str) -> Option<&'a str> {
    attachments.first()?.details.iter().find(|(name, _)| &**name == wanted).map(|(_, value)| &**value)
}

impl Apply<'_> {
    /// `row` has taken over the report's attachments. The agent repeats a conflict until it hears of the new address.
    pub(super) fn resolve_address_conflict(&mut self, row: &mut TaskRow, report: &TaskReport) -> Result<(), Halt> {
        let Some(taken) = detail(&report.attachments, ADDRESS_IN_USE) else { return Ok(()) };
        let Some(mut address) = row.private_ipv4.filter(|_| self.schema >= SCHEMA_KEPT_DATA) else { return Ok(()) };
        let Some(subnet) = detail(&report.attachments, AttachmentRow::SUBNET) else { return Ok(()) };
        let scope = self.state.cluster(row.key.cluster).map(|cluster| cluster.scope);
        let scope = scope.ok_or_else(|| self.contradiction("a task of no cluster"))?;
        let is_waiting = row.desired_status == DesiredStatus::Running && report.last_status <= TaskStatus::Pending;
        if is_waiting
            && taken.parse() == Ok(address)
            && let Some(range) = self.state.subnet_range(scope, &subnet.into())
            && let Some(other) = self.state.free_address(range, self.ids.bits())
        {
            address = other;
            row.private_ipv4 = Some(other);
            self.touch_manifest(row)?;
        }
        let region = &self.state.scope(scope).ok_or_else(|| self.contradiction("a cluster of no region"))?.region;
        let interface = Interface { private_ipv4: address, number: row.key.id, region };
        row.attachments = row.attachments.iter().map(|attachment| attachment.placed(subnet, &interface)).collect();
        Ok(())
    }
}
