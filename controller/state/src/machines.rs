//! What attributes say about the machines of instances. A machine may exist only because a request has launched it ([`LAUNCHED`]).
//! Several agents of one Docker engine are one machine, whose ports their tasks would take from each other ([`SHARED_PORTS`],
//! [`SHARED_HOST_PORTS`]).

use std::borrow::Cow;
use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_model::error::{AwsError, Origin};
use drydock_model::placement::{SHARED_HOST_PORTS, SHARED_PORTS};
use drydock_model::resources::{Available, Needs, Ports};
use drydock_proto::ecs::NetworkMode;

use crate::command::{RegisterInstance, SCHEMA_FAIR_STORES};
pub use crate::row::LAUNCHED;
use crate::row::{DefinitionRow, InstanceRow};
use crate::tables::State;

/// Whether a task's ports are its machine's own.
#[must_use]
pub fn is_in_host_mode(definition: Option<&DefinitionRow>) -> bool {
    definition.is_some_and(|row| row.document.network_mode() == NetworkMode::Host)
}

/// A machine of several instances: the attribute that says so, with its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Machine<'a>(&'static str, &'a str);

impl<'a> Machine<'a> {
    /// The one that an instance is on; `None` where it has one for itself.
    #[must_use]
    pub fn of(row: &'a InstanceRow) -> Option<Self> {
        [SHARED_PORTS, SHARED_HOST_PORTS].into_iter().find_map(|name| Some(Self(name, row.attribute(name)?)))
    }

    /// Takes away what a task on another instance of the machine keeps a task from having. `host`, `is_host`: whether the
    /// ports of either are the machine's own.
    pub fn keep(self, left: &mut Available, (needs, host): (&Needs, bool), (theirs, is_host): (&Needs, bool)) {
        // Of two tasks in bridge mode each has the port, where the ports of host mode alone are shared.
        if self.0 == SHARED_PORTS || host || is_host {
            let wanted = |asked: &Ports, theirs: &Ports| asked.iter().filter(|port| theirs.contains(*port)).collect();
            left.taken_tcp.add(&wanted(&needs.tcp, &theirs.tcp));
            left.taken_udp.add(&wanted(&needs.udp, &theirs.udp));
        }
    }
}

impl State {
    /// Refuses an agent that was still starting when its machine ended. After a reset, it would join the next cluster of the same name.
    ///
    /// # Errors
    /// The agent has the attribute [`LAUNCHED`], and its EC2 instance doesn't exist.
    pub fn check_machine(&self, scope: &Scope, register: &RegisterInstance) -> Result<(), AwsError> {
        let id = &register.ec2_instance_id;
        let is_launched = register.attributes.iter().any(|attribute| attribute.name() == LAUNCHED);
        let exists = || self.ask(|service| service.zone_of_instance(self, scope, id)).is_some();
        if is_launched && self.schema() >= SCHEMA_FAIR_STORES && !exists() {
            return Err(AwsError::client(Origin::missing(id), format!("The EC2 instance {id} has been terminated.")));
        }
        Ok(())
    }

    /// The other instances of an instance's machine.
    pub fn neighbours<'a>(&'a self, row: &'a InstanceRow) -> impl Iterator<Item = &'a Arc<InstanceRow>> {
        let own = Machine::of(row);
        let others = own.into_iter().flat_map(|_| self.instances(row.key.cluster));
        others.filter(move |other| other.key != row.key && Machine::of(other) == own)
    }

    /// What an instance has left for a task, less the ports that tasks on other instances of its machine keep it from having.
    #[must_use]
    pub fn left_for<'a>(
        &self,
        needs: &Needs,
        host: bool,
        row: &InstanceRow,
        left: &'a Available,
    ) -> Cow<'a, Available> {
        let asks = !needs.tcp.is_empty() || !needs.udp.is_empty();
        let Some(own) = Machine::of(row).filter(|_| asks) else { return Cow::Borrowed(left) };
        let mut left = left.clone();
        for task in self.neighbours(row).flat_map(|other| self.live_tasks_on(other.key)) {
            let is_host = is_in_host_mode(self.definition(&task.definition).map(|row| &**row));
            own.keep(&mut left, (needs, host), (&task.launch.needs, is_host));
        }
        Cow::Owned(left)
    }
}
