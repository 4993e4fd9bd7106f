//! Judges a request by the [`drydock_kit::Restriction`]s of its operation.

use drydock_kit::Origin::Gap;
use drydock_kit::{AwsError, Call, Query, Registry, refused};

use crate::Request;

/// The writes that must follow the request if it succeeds. Usually there are none.
///
/// # Errors
/// AWS's exception, if the request breaks a rule and the cluster has the setting `like_aws`.
pub fn judge(query: &Query<'_>, request: &Request) -> Result<Vec<Call>, AwsError> {
    let (package, operation) = request.name();
    let restrictions = Registry::of(query.state).restrictions_of(package, operation);
    let mut records = Vec::new();
    if restrictions.is_empty() || crate::references::names_unusable_cluster(query, request) {
        return Ok(records);
    }
    let fields = request.fields().map_err(|error| refused(Gap, "SerializationException", error.to_string()))?;
    let label = format!("{package}:{operation}");
    for restriction in restrictions {
        if let Some(resource) = (restriction.resource)(query, &fields) {
            let verdict = (restriction.judge)(query, &fields);
            records.extend(restriction.tolerate(query, &label, &resource, verdict)?);
        }
    }
    Ok(records)
}
