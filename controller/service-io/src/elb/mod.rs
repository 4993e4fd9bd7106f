//! Elastic Load Balancing and Certificate Manager.

mod certificates;
mod imported;
mod ingress;
mod targets;

pub(crate) use certificates::authority;
pub use certificates::{Certificates, for_server, prepare_authority, root_certificate};
pub use drydock_elb::published::directory;
use drydock_kit::Document as _;
use drydock_kit::frontends::Frontend;
use drydock_model::arn::Scope;
use drydock_requests::{Request, Response};
use drydock_state::State;
pub(crate) use imported::check_certificate;
pub(crate) use ingress::Ingress;
use prost::Message;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Hooks, Host};

#[tonic::async_trait]
impl Hooks for Certificates {
    fn packages(&self) -> &'static [&'static str] {
        &["elasticloadbalancingv2", "acm"]
    }

    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        if certificates::seals(request) || certificates::has_client_secret(request) {
            host.check_key()?;
        }
        if certificates::needs_authority(request) {
            prepare_authority(host, caller).await?;
        }
        Ok(None)
    }

    fn read(&self, host: &dyn Host, state: &State, scope: &Scope, request: &Request) -> Result<Response, ApiError> {
        let response = host.read_state(state, scope, request)?;
        Ok(certificates::complete(host.vault(), state, request, response)?)
    }

    async fn control(&self, host: &dyn Host, _: &Caller, method: &str, body: &[u8]) -> Option<Result<(), ApiError>> {
        let note = async { targets::note_checked(host, Message::decode(body)?).await };
        if method == "NoteChecked" { Some(note.await) } else { None }
    }
}

/// Whether load balancers, gateways or frontends may differ between two versions of the state.
pub fn have_routes_changed(earlier: &State, now: &State) -> bool {
    let change = drydock_elb::routing::changes(earlier, now);
    change.is_some_and(|table| !table.is_change || !table.load_balancers.is_empty() || !table.removed.is_empty())
        || now.all_documents().changed_since(&earlier.all_documents()).any(|key| *key.kind == *Frontend::KIND)
}
