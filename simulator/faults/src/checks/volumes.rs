//! What ECS promises of a task's EBS volume: EC2 shows it while the task has an instance, and afterwards exactly if it is kept.

use std::collections::BTreeMap;

use drydock_kit::resources::items;
use drydock_simulator::tables;
use drydock_state::State;
use drydock_state::row::TaskRow;
use serde_json::json;

/// The name of the volumes that scripts want to keep. The check goes by the name, so that it doesn't trust what the product has stored.
pub(crate) const KEPT: &str = "kept";

/// A volume that has outlived its task.
#[derive(Debug)]
pub(crate) struct KeptVolume {
    pub(crate) id: String,
    /// The agent whose disk must have the data. A task that never ran needn't leave any.
    pub(crate) agent: Option<String>,
}

#[derive(Debug, Default)]
pub(crate) struct Volumes {
    /// By the group of the task.
    pub(crate) kept: BTreeMap<String, KeptVolume>,
}

/// A volume's state in DescribeVolumes, or `None` if there is no such volume.
pub(crate) fn status(state: &State, id: &str) -> Result<Option<String>, String> {
    let response = tables::read(state, "ec2", "DescribeVolumes", &json!({})).ok_or("DescribeVolumes is refused")?;
    let volume = items(&response["Volumes"]).iter().find(|volume| volume["VolumeId"] == id);
    Ok(volume.and_then(|volume| volume["State"].as_str()).map(str::to_owned))
}

impl Volumes {
    /// Follows a task that an entry has changed.
    pub(super) fn look(&mut self, before: &State, after: &State, task: &TaskRow) -> Result<(), String> {
        let Some((name, _)) = task.ebs_volume() else { return Ok(()) };
        if before.task(task.key).is_some_and(|earlier| earlier.is_stopped()) {
            return Ok(());
        }
        let id = task.ebs_volume_id();
        let expected = match task.instance_key() {
            Some(_) if !task.is_stopped() => Some("in-use"),
            Some(instance) if name == KEPT => {
                let host = after.instance(instance).filter(|_| task.times.started_at.is_some());
                let volume = KeptVolume { id: id.clone(), agent: host.map(|host| host.info.token.to_string()) };
                self.kept.insert(task.group.to_string(), volume);
                Some("available")
            }
            _ => None,
        };
        let owner = format!("the {} task {}", task.last_status, task.key);
        match (expected, status(after, &id)?) {
            (None, Some(found)) => Err(format!("a volume has leaked: {id} of {owner} is {found}")),
            (Some(_), None) => Err(format!("a volume is lost: {id} of {owner}")),
            (Some(expected), Some(found)) if expected != found => {
                Err(format!("{id} of {owner} is {found} instead of {expected}"))
            }
            _ => Ok(()),
        }
    }
}
