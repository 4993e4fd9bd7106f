//! The leader's answers to `drydock dev` about other machines: what is held, which hosts are configured, and which logins were used.

use std::collections::BTreeSet;

use drydock_access::local_projects;
use drydock_access::outside::Policies;
use drydock_check::network::outside::mentions;
use drydock_check::{Account, Unreadable};
use drydock_kit::Query;
use drydock_proto::agent::observation::Fact;
use drydock_proto::control::{
    DeleteLocalProjectRequest, DescribeOutsideRequest, DescribeOutsideResponse, OutsideMention, RegistryLogin,
};
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::{holds, lambda, mail, outbox};
use prost::Message as _;

use super::findings::Examination;
use crate::core::Core;

/// The items of each list in a response. Further items are left out.
const ITEMS_MAX: usize = 200;

impl Core {
    pub(crate) async fn describe_outside_here(
        &self,
        request: DescribeOutsideRequest,
    ) -> Result<DescribeOutsideResponse, ApiError> {
        let mut response = DescribeOutsideResponse::default();
        let policies = Policies::of(&self.view.now().state);
        if policies.is_empty() {
            return Ok(response);
        }
        response.withholds_registry_logins = policies.withhold_registry_logins();
        if request.with_mentions {
            response.mentions =
                self.contained(Self::outside_mentions).await?.map_err(|error| ApiError::Unknown(error.to_string()))?;
            response.mentions.truncate(ITEMS_MAX);
        }
        let leader =
            self.leader.load_full().ok_or_else(|| ApiError::Unavailable("the leader is starting; retry".to_owned()))?;
        let mut logins = BTreeSet::new();
        for observation in leader.evidence(self).await.observations {
            if let Some(Fact::RegistryLogin(login)) = observation.fact {
                logins.insert((login.registry, login.source));
            }
        }
        response.logins =
            logins.into_iter().take(ITEMS_MAX).map(|(registry, source)| RegistryLogin { registry, source }).collect();
        response.held = holds::list(self);
        response.held.truncate(ITEMS_MAX);
        response.held_mail = mail::count(&self.view.now().state).try_into().unwrap_or(u32::MAX);
        Ok(response)
    }

    fn outside_mentions(&self) -> Result<Vec<OutsideMention>, Unreadable> {
        let state = &self.view.now().state;
        let mut found = Vec::new();
        for scope in Examination::scopes(state, &self.scope) {
            let account = Account::new(Query::new(state, scope));
            let functions = lambda::code::opened_functions(self, &account)?;
            found.extend(mentions(&account, &functions)?);
        }
        Ok(found)
    }

    /// Removes a project, and returns the index in the log.
    pub(crate) async fn delete_project_here(&self, caller: &Caller, request: &[u8]) -> Result<u64, ApiError> {
        outbox::discard_held(self, &DeleteLocalProjectRequest::decode(request)?.name).await?;
        self.write_document_here(caller, local_projects::DELETE, request).await
    }
}
