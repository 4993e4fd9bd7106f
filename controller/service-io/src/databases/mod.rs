//! Prepares the key and the certificate authority with which RDS and ElastiCache seal their writes.

use drydock_databases::provision::needs_keys;
use drydock_kit::{Leader, Query};
use drydock_requests::Request;
use serde_json::Value;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Hooks, Host, elb};

pub(super) struct Databases;

#[tonic::async_trait]
impl Hooks for Databases {
    fn packages(&self) -> &'static [&'static str] {
        &["rds", "elasticache"]
    }

    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        if seals(host, request, caller) {
            host.check_key()?;
            elb::prepare_authority(host, caller).await?;
        }
        Ok(None)
    }
}

/// A refusal is left to the service's step, which runs again on the newest state.
fn seals(host: &dyn Host, request: &Request, caller: &Caller) -> bool {
    let Ok(Value::Object(fields)) = request.fields() else { return false };
    let version = host.view().now();
    let (package, operation) = request.name();
    needs_keys(&Leader::new(Query::new(&version.state, &caller.scope), host.vault(), 0), package, operation, &fields)
}
