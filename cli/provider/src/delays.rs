//! Spares a stack the waits that serve no purpose here.

use std::time::Duration;

use bytes::Bytes;
use rmpv::Value;
use serde_json::{Map, json};

use crate::values::fields_mut;

/// The key under which Terraform's plugin SDK keeps a resource's timeouts in its private data, in nanoseconds.
const TIMEOUTS: &str = "e2bfb730-ecaa-11e6-8f88-34363bc7c4c0";
const DELAYED_TYPES: [&str; 2] = ["aws_opensearch_domain", "aws_opensearch_domain_policy"];
const CHANGE: Duration = Duration::from_secs(2);
/// After a deletion, the provider must also find the domain's configuration missing three times, ten seconds apart.
const DELETION: Duration = Duration::from_secs(30);

/// The argument by which a stack asks for a wait, and the value that asks for none. Drydock waits for the services itself, and no machine
/// starts during a check.
fn needless_wait(type_name: &str) -> Option<(&'static str, Value)> {
    match type_name {
        "aws_autoscaling_group" => Some(("wait_for_capacity_timeout", "0".into())),
        "aws_cloudfront_distribution" => Some(("wait_for_deployment", false.into())),
        _ => None,
    }
}

/// Changes a planned resource so that it asks for no wait.
pub(crate) fn skip_wait(type_name: &str, planned: &mut Value) {
    if let Some((argument, none)) = needless_wait(type_name) {
        fields_mut(planned).filter(|(name, _)| *name == argument).for_each(|(_, wait)| wait.clone_from(&none));
    }
}

/// The private data with which the provider applies a change, or `None` if the resource's own will do. Before the provider first looks at
/// a search domain, it sleeps for ten minutes or until the resource's timeout. Edges hold a domain's first requests, so it needn't.
pub(crate) fn shortened(type_name: &str, private: &[u8]) -> Option<Bytes> {
    if !DELAYED_TYPES.contains(&type_name) {
        return None;
    }
    let mut fields: Map<String, serde_json::Value> =
        if private.is_empty() { Map::new() } else { serde_json::from_slice(private).ok()? };
    let deletion = if type_name == DELAYED_TYPES[0] { DELETION } else { CHANGE };
    let timeouts = json!({ "create": CHANGE.as_nanos(), "update": CHANGE.as_nanos(), "delete": deletion.as_nanos() });
    fields.insert(TIMEOUTS.to_owned(), timeouts);
    Some(serde_json::Value::Object(fields).to_string().into())
}
