//! Plays the rolling deployment that follows an update, on the simulator's control plane. Only the service's count and percentages are
//! real. The tasks stand for an application that starts without trouble, because the other rules judge whether it does.

use drydock_check::change::{Course, Pace};
use drydock_rehearsal::scenario::Scenario;
use drydock_rehearsal::{Materials, rehearse};
use serde_json::{Value, json};

/// A larger service is rehearsed with this many tasks. From here on, one percent is at least one task, so rounding no longer matters.
const TASKS_MAX: u32 = 100;
/// An instance of the rehearsal takes this many tasks, unless they need their own.
const TASKS_PER_INSTANCE: u32 = 25;
const TASK_MEMORY_MIB: u32 = 64;
/// A deployment that replaces one task at a time needs less than this for each.
const MINUTES_PER_TASK: u32 = 2;

fn definition(version: u32, pace: Pace) -> Value {
    let host_port = if pace.lacks_spare_instance { 80 } else { 0 };
    json!({ "family": "app", "containerDefinitions": [{
        "name": "app", "image": format!("app:{version}"), "memory": TASK_MEMORY_MIB,
        "portMappings": [{ "containerPort": 80, "hostPort": host_port }],
    }]})
}

fn scenario(pace: Pace) -> Value {
    let count = pace.count.min(TASKS_MAX);
    let instances = if pace.lacks_spare_instance { count } else { (2 * count).div_ceil(TASKS_PER_INSTANCE) };
    let configuration =
        json!({ "minimumHealthyPercent": pace.minimum_healthy_percent, "maximumPercent": pace.maximum_percent });
    json!({
        "until": format!("{}m", (count + 2) * MINUTES_PER_TASK), "controllers": 1,
        "instances": [{ "zone": "us-east-1a", "count": instances, "cpu": 4096, "memory_mib": TASKS_PER_INSTANCE * TASK_MEMORY_MIB }],
        "services": [{
            "name": "app", "task_definition": "1", "desired_count": count,
            "request": { "deploymentConfiguration": configuration },
        }],
        "events": [{ "at": "10s", "deploy": { "service": "app", "task_definition": "2" } }],
    })
}

/// The course of a deployment, or the reason why it can't be played.
pub(super) fn play(pace: Pace) -> Result<Course, String> {
    let unreadable = |error: serde_json::Error| format!("{error}.");
    let scenario: Scenario = serde_json::from_value(scenario(pace)).map_err(unreadable)?;
    let mut materials = Materials::default();
    for version in [1, 2] {
        let request = serde_json::from_value(definition(version, pace)).map_err(unreadable)?;
        materials.definitions.insert(version.to_string(), request);
    }
    let record = rehearse(&scenario, &materials, 1, &mut |_| {}).map_err(|fault| fault.message)?;
    if let Some(fault) = record.refused.into_iter().next() {
        return Err(fault.message);
    }
    let has_finished = record.deployments.iter().any(|one| one.number == 2 && one.finished.is_some());
    let had_outage = record.summary.iter().any(|service| service.healthy.0 == 0);
    Ok(match (has_finished, had_outage) {
        (false, _) => Course::Stuck,
        (true, true) => Course::Outage,
        (true, false) => Course::Smooth,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_percentages_decide_the_course() {
        for (count, percentages, lacks_spare_instance, expected) in [
            (1, None, false, Course::Smooth),
            (1, Some((0, 100)), false, Course::Outage),
            (1, Some((50, 100)), false, Course::Stuck),
            (2, Some((50, 100)), false, Course::Smooth),
            (3, Some((100, 125)), false, Course::Stuck),
            (5_000, Some((100, 101)), false, Course::Smooth),
            (2, None, true, Course::Stuck),
            (2, Some((50, 200)), true, Course::Smooth),
        ] {
            let (minimum_healthy_percent, maximum_percent) = Option::unzip(percentages);
            let pace = Pace { count, minimum_healthy_percent, maximum_percent, lacks_spare_instance };
            assert_eq!(play(pace), Ok(expected), "{pace:?}");
        }
    }
}
