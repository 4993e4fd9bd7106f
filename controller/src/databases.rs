//! Gives the writes of RDS and ElastiCache their passwords, certificates and images (`drydock_databases::provision`).

use drydock_databases::provision::{Keys, Order};
use drydock_kit::proto::recorded::WriteResourceRequest;
use drydock_model::arn::Scope;
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::ids;
use drydock_model::managed::Engines;
use drydock_requests::Request;
use drydock_state::command::{NewSecretValue, SCHEMA_STRICTER};

use crate::core::Core;
use crate::{certificates, secrets};

struct ForEntry<'a> {
    core: &'a Core,
    scope: &'a Scope,
    id: String,
}

impl Keys for ForEntry<'_> {
    fn seal(&self, name: &str, value: &str) -> Result<NewSecretValue, AwsError> {
        secrets::seal(&self.core.vault, self.scope, name, self.id.clone(), value.as_bytes())
    }

    fn certificate(&self, names: &[String]) -> Result<String, AwsError> {
        certificates::for_server(&self.core.vault, &self.core.view.now().state, &self.id, names)
    }

    fn random(&self) -> Result<u128, AwsError> {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes).map_err(|error| AwsError::new(ExceptionName::Server, error.to_string()))?;
        Ok(u128::from_le_bytes(bytes))
    }
}

impl Core {
    /// The provision that a write gets. During an upgrade, or without a key for secrets, new resources are only recorded.
    ///
    /// # Errors
    /// AWS's exception.
    pub(crate) fn order(&self, scope: &Scope, request: &Request) -> Result<Option<Order>, AwsError> {
        let Some(write) = request.message::<WriteResourceRequest>().filter(|_| self.next_schema() >= SCHEMA_STRICTER)
        else {
            return Ok(None);
        };
        let state = &self.view.now().state;
        let may_record = write.operation.starts_with("Create") && state.settings().managed_engines != Engines::Run;
        Ok(Order::of(state, scope, write)?
            .filter(|order| !(order.needs_keys() && may_record && self.vault.ids().is_empty())))
    }

    /// A write with its provision.
    ///
    /// # Errors
    /// AWS's exception.
    pub(crate) fn provided(&self, scope: &Scope, mut request: Request, seed: u128) -> Result<Request, AwsError> {
        if let Some(order) = self.order(scope, &request)?
            && let Some(write) = request.message_mut::<WriteResourceRequest>()
        {
            let keys = ForEntry { core: self, scope, id: ids::uuid(seed, u32::MAX) };
            order.fill(write, &self.settings.managed_images, &keys)?;
        }
        Ok(request)
    }
}
