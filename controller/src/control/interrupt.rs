//! A Spot interruption that is triggered by hand: carried out by the leader, as AWS would do it (rule 2.4).

use drydock_consensus::Role;
use drydock_model::arn::{Scope, is_region_name};
use drydock_proto::{control, ecs};
use drydock_service_io::host::answers::unexpected;
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::host::leadership::Leadership;
use drydock_state::command::InterruptTask;
use drydock_state::query::Query;
use drydock_state::{Command, Outcome};

use crate::core::Core;

/// Who interrupts, for the record of the log.
const CALLER: &str = "spot";

impl Core {
    /// Tells a Spot task to stop. Returns it as it is then.
    pub(crate) async fn interrupt_task(&self, request: control::InterruptTaskRequest) -> Result<ecs::Task, ApiError> {
        let Leadership { role, term, .. } = self.leaderships.now();
        if role != Role::Leader {
            return Err(ApiError::Unavailable("this controller doesn't lead".to_owned()));
        }
        // The cluster's ARN says where it is of another region.
        let region =
            request.cluster.split(':').nth(3).filter(|region| is_region_name(region)).unwrap_or(&self.scope.region);
        let scope = Scope { region: region.to_owned(), account: self.scope.account.clone() };
        let caller = Caller::named(scope.clone(), CALLER.to_owned());
        let command = Command::InterruptTask(InterruptTask { cluster: request.cluster, task: request.task });
        match self.propose_for(self.stamp(term), caller, command).await?.outcome {
            Outcome::Refused(error) => Err(error.into()),
            Outcome::Task(row) => Ok(Query::new(&self.view.now().state, &scope).render_task(&row)),
            _ => Err(unexpected("InterruptTask")),
        }
    }
}
