//! The rows of `drydock ps`, and their table. Pure.

use drydock_client::output::{Room, Table};
use drydock_proto::control::Location;
use drydock_proto::ecs::{DeploymentRolloutState, Service};
use serde::Serialize;

/// Something that runs.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Row {
    pub(super) name: String,
    /// `service`, `task`, `daemon`, `database`, `cache`, `search`, `function` or `distribution`.
    pub(super) kind: &'static str,
    pub(super) state: String,
    pub(super) region: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) cluster: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) task_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) running_count: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) desired_count: Option<i32>,
    /// Any of `image`, `command`, `variables`, `mounts`, `hosts`, `count` and `memory`.
    pub(super) local_overrides: Vec<&'static str>,
    pub(super) urls: Vec<String>,
}

impl Row {
    /// A service's row, without its overrides.
    #[must_use]
    pub fn of_service(service: &Service, place: &Location, urls: Vec<String>) -> Self {
        Self {
            name: service.service_name().to_owned(),
            kind: "service",
            state: state_of(service).to_owned(),
            region: place.region.clone(),
            cluster: place.cluster.clone(),
            running_count: Some(service.running_count()),
            desired_count: Some(service.desired_count()),
            urls,
            ..Self::default()
        }
    }
}

fn state_of(service: &Service) -> &'static str {
    let primary = service.deployments.iter().find(|deployment| deployment.status() == "PRIMARY");
    let has_rollout = |state| primary.is_some_and(|deployment| deployment.rollout_state() == state);
    let is_failing = primary.is_some_and(|deployment| {
        deployment.failed_tasks() > 0 && deployment.running_count() < deployment.desired_count()
    });
    if service.status() != "ACTIVE" {
        "draining"
    } else if service.desired_count() == 0 && service.running_count() == 0 {
        "stopped"
    } else if is_failing || has_rollout(DeploymentRolloutState::Failed) {
        "failing"
    } else if has_rollout(DeploymentRolloutState::InProgress) {
        "deploying"
    } else if service.running_count() < service.desired_count() {
        "starting"
    } else {
        "running"
    }
}

/// On a terminal, columns that distinguish no rows are left out. Nothing is shortened, because people copy names and URLs.
#[must_use]
pub fn table(rows: &[Row], name_heading: &str, room: Room) -> Table {
    let mut table = Table::new(&[name_heading, "KIND", "STATE", "TASKS", "CLUSTER", "REGION", "OVERRIDES", "URL"]);
    for row in rows {
        let tasks = match (&row.task_id, row.running_count.zip(row.desired_count)) {
            (Some(id), _) => drydock_explain::short::short_id(id),
            (None, Some((running, desired))) => format!("{running}/{desired}"),
            (None, None) => String::new(),
        };
        table.row([
            row.name.clone(),
            row.kind.to_owned(),
            row.state.clone(),
            tasks,
            row.cluster.clone(),
            row.region.clone(),
            row.local_overrides.join(","),
            row.urls.join(" "),
        ]);
    }
    let clusters: Vec<_> = rows.iter().map(|row| &row.cluster).filter(|cluster| !cluster.is_empty()).collect();
    for (column, is_uniform) in [
        ("CLUSTER", clusters.windows(2).all(|pair| pair[0] == pair[1])),
        ("REGION", rows.windows(2).all(|pair| pair[0].region == pair[1].region)),
        ("OVERRIDES", rows.iter().all(|row| row.local_overrides.is_empty())),
    ] {
        if is_uniform && matches!(room, Room::Columns(_)) {
            table.leave_out(column);
        }
    }
    table
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    #[test]
    fn a_services_state_follows_its_newest_deployment() {
        for (rollout, desired, running, failed, expected) in [
            ("COMPLETED", 2, 2, 1, "running"),
            ("COMPLETED", 2, 1, 0, "starting"),
            ("COMPLETED", 0, 0, 0, "stopped"),
            ("IN_PROGRESS", 2, 2, 0, "deploying"),
            ("IN_PROGRESS", 2, 0, 1, "failing"),
            ("FAILED", 2, 2, 0, "failing"),
        ] {
            let service = serde_json::json!({ "status": "ACTIVE", "desiredCount": desired, "runningCount": running, "deployments": [
                { "status": "PRIMARY", "rolloutState": rollout, "desiredCount": desired, "runningCount": running, "failedTasks": failed },
            ]});
            assert_eq!(super::state_of(&serde_json::from_value(service).unwrap()), expected);
        }
    }
}
