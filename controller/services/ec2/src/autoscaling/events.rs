//! The events of launches and terminations. Most changes of a group are decided without access to the event bus, so the group remembers
//! which machines it has announced, and its next report announces the difference.

use drydock_kit::table::Records;
use drydock_kit::{Millis, SCHEMA_FAIR_STORES};
use serde_json::{Value, json};

use super::fleet::{Group, Phase};

/// A machine that has been in service for longer has no event of its launch: an earlier release has launched it.
const NEW_MS: Millis = 60_000;

impl Group {
    /// The events that are due, for EventBridge. Afterwards, none is due.
    pub(super) fn take_events(&mut self, records: &Records<'_>) -> Vec<Value> {
        if records.state.schema() < SCHEMA_FAIR_STORES {
            return Vec::new();
        }
        let earlier = std::mem::take(&mut self.fleet.announced);
        let started = || self.fleet.machines.iter().filter(|machine| machine.phase != Phase::Pending);
        let ended = earlier.iter().filter(|id| !started().any(|machine| machine.id == **id));
        let launched =
            started().filter(|machine| !earlier.contains(&machine.id) && records.now < machine.since + NEW_MS);
        let terminations = ended.map(|id| self.event("Terminate", "Terminating EC2 instance", id));
        let launches = launched.map(|machine| self.event("Launch", "Launching a new EC2 instance", &machine.id));
        let events = terminations.chain(launches).collect();
        self.fleet.announced = started().map(|machine| machine.id.clone()).collect();
        events
    }

    fn event(&self, step: &str, description: &str, id: &str) -> Value {
        let detail = json!({
            "AutoScalingGroupName": self.name(), "EC2InstanceId": id, "Description": format!("{description}: {id}"),
            "StatusCode": "InProgress", "StatusMessage": "",
        });
        json!({
            "Source": "aws.autoscaling", "DetailType": format!("EC2 Instance {step} Successful"),
            "Resource": self.arn(), "Detail": detail,
        })
    }
}
