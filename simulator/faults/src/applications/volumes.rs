//! Two short tasks with EBS volumes, of which one is kept and later deleted. The ledger follows the volumes' records, and the end of the
//! night looks for leftovers on the disks.

use drydock_simulator::Time;
use serde_json::{Value, json};

use super::script::{Round, Verdict, View, Write};
use super::{ROLE, container};
use crate::checks::volumes::{KEPT, status};

/// The name of the volumes that go with their tasks.
pub(super) const SCRATCH: &str = "scratch";
/// Agents have cleaned up after a stopped task by then, in milliseconds.
const CLEANUP_MS: Time = 25_000;

/// A task definition with a volume of this name.
pub(super) fn definition(family: &str, volume: &str) -> Value {
    let mut container = container();
    container["mountPoints"] = json!([{ "sourceVolume": volume, "containerPath": "/data" }]);
    json!({ "family": family, "containerDefinitions": [container], "volumes": [{ "name": volume, "configuredAtLaunch": true }] })
}

pub(super) fn configuration(volume: &str) -> Value {
    let mut ebs = json!({ "roleArn": ROLE, "sizeInGiB": 1 });
    if volume == KEPT {
        ebs["terminationPolicy"] = json!({ "deleteOnTermination": false });
    }
    json!({ "name": volume, "managedEBSVolume": ebs })
}

pub(super) fn volumes(round: &mut Round) {
    for volume in [KEPT, SCRATCH] {
        if round.is_first {
            let mut definition = definition(volume, volume);
            definition["containerDefinitions"][0]["dockerLabels"] = json!({ "drydock.sim/run-for-ms": "500-15000" });
            round.write("ecs:RegisterTaskDefinition", definition);
        }
        let request = json!({
            "taskDefinition": volume, "group": round.name, "clientToken": format!("{}-{volume}", round.name),
            "volumeConfigurations": [configuration(volume)],
        });
        round.add(Write::new("ecs:RunTask", request).retrying("No Container Instances"));
    }
    let group = round.name.clone();
    round.check(move |view| {
        let task = view.state.all_tasks().find(|task| *task.group == *group && !task.is_stopped());
        Ok(task.map_or(Verdict::Done, |task| Verdict::Wait(format!("task {} is still {}", task.key, task.last_status))))
    });
    round.pause(CLEANUP_MS);
    let group = round.name.clone();
    round.check(move |view| check_kept_volume(view, &group).map(|()| Verdict::Done));
    delete_kept_volume(round);
}

fn check_kept_volume(view: &View<'_>, group: &str) -> Result<(), String> {
    // RunTask may have found no room.
    let Some(volume) = view.activity.volumes.kept.get(group) else { return Ok(()) };
    if status(view.state, &volume.id)?.is_none() {
        return Err(format!("a volume is lost: nobody has deleted {}", volume.id));
    }
    // A machine that was taken away has taken the data with it.
    match view.agents.iter().find(|agent| volume.agent.as_ref() == Some(&agent.name)) {
        Some(agent) if agent.table.ebs_volumes().all(|id| id != volume.id) => {
            Err(format!("a kept volume has lost its data: agent {} lacks {}", agent.name, volume.id))
        }
        _ => Ok(()),
    }
}

/// A removal gives up after several failures, and then needs another request.
fn delete_kept_volume(round: &mut Round) {
    let group = round.name.clone();
    let deletion = Write::computed("ec2:DeleteVolume", move |view| {
        Ok(json!({ "VolumeId": view.activity.volumes.kept.get(&group).map(|volume| &volume.id) }))
    });
    let group = round.name.clone();
    round.add(deletion.tolerating("NotFound").repeated_while(
        move |view| match view.activity.volumes.kept.get(&group) {
            Some(volume) => Ok(status(view.state, &volume.id)?.is_some()),
            None => Ok(false),
        },
    ));
}
