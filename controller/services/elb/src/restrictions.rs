//! The requests about load balancers that only AWS refuses.

use std::collections::BTreeMap;

use drydock_kit::resources::{items, text};
use drydock_kit::{AwsError, Query, Restriction};
use drydock_proto::elasticloadbalancingv2::LoadBalancer;
use serde_json::Value;

use crate::load_balancers::duplicate_name;
use crate::tags::tags_of;

/// On AWS, the tags are among the settings that a repeated CreateLoadBalancer must have.
pub(crate) static REPEATED_CREATION: Restriction =
    Restriction::new(&["elasticloadbalancingv2:CreateLoadBalancer"], check_same_tags);

fn named(query: &Query<'_>, name: &str) -> Option<LoadBalancer> {
    let all: Vec<LoadBalancer> = query.state.documents(query.scope, "");
    all.into_iter().find(|balancer| balancer.load_balancer_name() == name)
}

fn check_same_tags(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let name = text(&request["Name"]);
    let Some(balancer) = named(query, &name) else { return Ok(()) };
    let asked: BTreeMap<String, String> =
        items(&request["Tags"]).iter().map(|tag| (text(&tag["Key"]), text(&tag["Value"]))).collect();
    let stored: BTreeMap<String, String> = tags_of(query.state, query.scope, balancer.load_balancer_arn())
        .iter()
        .map(|tag| (tag.key().to_owned(), tag.value().to_owned()))
        .collect();
    if asked == stored { Ok(()) } else { Err(duplicate_name(&name)) }
}
