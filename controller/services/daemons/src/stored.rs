//! The stored-only settings of daemons.

use drydock_kit::Reader;
use drydock_kit::stored::{InTasks, Kind, Setting, Source, Workload};
use drydock_proto::ecs::{ContainerDefinition, KeyValuePair, LaunchType};
use serde_json::{Value, json};

/// Where tasks on AWS reach the daemons of their instance.
const DAEMON_ADDRESS: &str = "169.254.172.2";

pub(crate) const KINDS: &[Kind] = &[Kind {
    resource_type: "AWS::ECS::DaemonTaskDefinition",
    source: Source::Function(|reader| Ok(daemon_definitions(reader))),
    id: "daemonTaskDefinitionArn",
    name: "family",
    settings: &[Setting::at("volumes.logDriverVolumeConfiguration", "the volume is empty")],
}];

pub(crate) const IN_TASKS: &[InTasks] = &[InTasks::Remark(unreachable_daemons)];

fn daemon_definitions(reader: &Reader<'_>) -> Vec<Value> {
    crate::in_effect(reader.query.state, reader.query.scope).iter().map(|daemon| json!(daemon.registered)).collect()
}

fn names_daemons(container: &ContainerDefinition) -> bool {
    let values = container.environment.iter().map(KeyValuePair::value);
    let arguments = container.entry_point.iter().chain(&container.command).map(String::as_str);
    values.chain(arguments).any(|text| text.contains(DAEMON_ADDRESS))
}

fn unreachable_daemons(workload: &Workload<'_>) -> Option<String> {
    if workload.launch_type != LaunchType::ManagedInstances {
        return None;
    }
    let container = workload.definition.container_definitions.iter().find(|container| names_daemons(container))?;
    Some(format!("Container {} names {DAEMON_ADDRESS}, where no daemon can be reached here.", container.name()))
}
