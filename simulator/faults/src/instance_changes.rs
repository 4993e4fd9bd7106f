//! What whoever runs the machines asks for about their instances.

use drydock_model::status::InstanceStatus;
use drydock_proto::ecs;
use drydock_state::{Command, State};

/// Something to be done about a machine, by the name of its agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum InstanceChange {
    /// It is about to go, or has something else to do.
    Drain(String),
    /// It is there for tasks again.
    Activate(String),
    /// It is gone for good, or is to be.
    Deregister(String),
}

impl InstanceChange {
    /// The request; none where no such instance is registered.
    pub(crate) fn command(self, state: &State) -> Option<Command> {
        let find = |name: &str| {
            let registered = state.all_instances().filter(|row| row.status != InstanceStatus::Inactive);
            registered.into_iter().find(|row| *row.info.token == *name).map(|row| row.key.to_string())
        };
        let status = |name: &str, status: ecs::ContainerInstanceStatus| {
            Some(Command::UpdateContainerInstancesState(ecs::UpdateContainerInstancesStateRequest {
                container_instances: vec![find(name)?],
                status: Some(status.into()),
                ..Default::default()
            }))
        };
        Some(match self {
            Self::Drain(name) => status(&name, ecs::ContainerInstanceStatus::Draining)?,
            Self::Activate(name) => status(&name, ecs::ContainerInstanceStatus::Active)?,
            Self::Deregister(name) => Command::DeregisterContainerInstance(ecs::DeregisterContainerInstanceRequest {
                container_instance: Some(find(&name)?),
                force: Some(true),
                ..Default::default()
            }),
        })
    }
}
