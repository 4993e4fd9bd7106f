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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_timeouts_of_a_search_domain_are_replaced() {
        let private = json!({ "schema_version": "1", TIMEOUTS: { "create": 3_600_000_000_000_u64 } }).to_string();
        let timeouts = json!({ "create": 2_000_000_000, "update": 2_000_000_000, "delete": 30_000_000_000_u64 });
        let expected = json!({ "schema_version": "1", TIMEOUTS: timeouts }).to_string();
        assert_eq!(shortened("aws_opensearch_domain", private.as_bytes()), Some(expected.into()));
        assert_eq!(shortened("aws_opensearch_domain", b""), Some(json!({ TIMEOUTS: timeouts }).to_string().into()));
        assert_eq!(shortened("aws_opensearch_domain", b"not JSON"), None);
        assert_eq!(shortened("aws_db_instance", private.as_bytes()), None);
    }

    #[test]
    fn a_distribution_does_not_wait_for_its_deployment() {
        let planned = |waits: bool| {
            Value::Map(vec![("enabled".into(), true.into()), ("wait_for_deployment".into(), waits.into())])
        };
        for (type_name, waits) in [("aws_cloudfront_distribution", false), ("aws_cloudfront_function", true)] {
            let mut resource = planned(true);
            skip_wait(type_name, &mut resource);
            assert_eq!(resource, planned(waits), "{type_name}");
        }
    }
}
