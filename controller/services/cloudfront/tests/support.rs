//! Makes distributions, and reads them as edges get them.

use drydock_cloudfront::compile;
use drydock_cloudfront::origins::Finder;
use drydock_kit::frontends;
use drydock_proto::edge::{CacheBehavior, Distribution};
use drydock_world::{World, done, text};
use serde_json::{Value, json};

/// The fields of both. The second wins.
pub(crate) fn with(first: &Value, second: &Value) -> Value {
    let both = [first, second].into_iter().flat_map(|one| one.as_object().unwrap().clone());
    Value::Object(both.collect())
}

pub(crate) fn listed(items: Value) -> Value {
    json!({ "Quantity": items.as_array().unwrap().len(), "Items": items })
}

/// A behaviour for the origin `main`.
pub(crate) fn behavior(fields: Value) -> Value {
    with(&json!({ "TargetOriginId": "main", "ViewerProtocolPolicy": "allow-all" }), &fields)
}

/// Creates a distribution, and returns its id. By default, its origin is a bucket.
pub(crate) fn create(world: &mut World, fields: Value) -> String {
    let usual = json!({
        "CallerReference": world.log.len().to_string(), "Enabled": true, "Comment": "",
        "Origins": listed(json!([{ "Id": "main", "DomainName": "pages.s3.amazonaws.com" }])),
        "DefaultCacheBehavior": behavior(json!({})),
    });
    let request = json!({ "DistributionConfig": with(&usual, &fields) });
    text(&done(world, "cloudfront:CreateDistribution", request), "/Distribution/Id")
}

pub(crate) fn served(world: &World, id: &str) -> Distribution {
    let (scope, frontend) = frontends::all(&world.state).find(|(_, frontend)| frontend.name == id).unwrap();
    compile::distribution(&Finder::new(&world.state), scope, &frontend).unwrap()
}

/// The default behaviour of a new distribution.
pub(crate) fn served_behavior(world: &mut World, fields: Value) -> CacheBehavior {
    let id = create(world, json!({ "DefaultCacheBehavior": behavior(fields) }));
    served(world, &id).behaviors.remove(0)
}
