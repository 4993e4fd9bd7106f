//! Encoding of ports that load balancers lead to, in rows and reports.

use drydock_proto::state as wire;

use super::Bad;
use crate::row::TargetRow;

pub(super) fn target(row: &TargetRow) -> wire::Target {
    wire::Target {
        target_group_arn: row.group.to_string(),
        container: row.container.to_string(),
        container_port: row.port.into(),
        address: row.address.to_string(),
        health: Some(row.health.clone()),
        since: row.since,
    }
}

pub(super) fn from_target(row: wire::Target) -> Result<TargetRow, Bad> {
    Ok(TargetRow {
        group: row.target_group_arn.into(),
        container: row.container.into(),
        port: u16::try_from(row.container_port).map_err(|_| Bad::unknown("port of a target", row.container_port))?,
        address: row.address.into(),
        health: row.health.unwrap_or_default(),
        since: row.since,
    })
}
