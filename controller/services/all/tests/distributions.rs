//! Distributions, where they need other services.

use drydock_cloudfront::configuration::Origin;
use drydock_cloudfront::origins::{Destination, Finder};
use drydock_kit::{SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA, frontends};
use drydock_world::{done, text};
use serde_json::json;

#[test]
fn a_distribution_of_an_earlier_release_waits_for_its_activation() {
    let world = &mut crate::world().at_schema(SCHEMA_KEPT_DATA);
    let config = json!({
        "CallerReference": "a", "Enabled": true, "Comment": "", "Origins": { "Quantity": 0, "Items": [] },
        "DefaultCacheBehavior": { "TargetOriginId": "o", "ViewerProtocolPolicy": "allow-all" },
    });
    let made = done(world, "cloudfront:CreateDistribution", json!({ "DistributionConfig": config }));
    world.schema = SCHEMA_FAIR_STORES;
    let update = json!({ "Id": made["Distribution"]["Id"], "IfMatch": made["ETag"], "DistributionConfig": config });
    done(world, "cloudfront:UpdateDistribution", update);
    assert_eq!(frontends::all(&world.state).count(), 0);

    let waiting = json!({ "resources": done(world, "events:ListAutomation", json!({}))["resources"] });
    assert_eq!(done(world, "events:ActivateAnyKind", waiting.clone())["activated"], 1);
    assert_eq!(done(world, "events:ActivateAnyKind", waiting)["activated"], 0);
    let names: Vec<String> = frontends::all(&world.state).map(|(_, frontend)| frontend.dns_name).collect();
    assert_eq!(json!(names), json!([made["Distribution"]["DomainName"]]));
}

#[test]
fn an_api_is_an_origin_by_its_host_on_aws_and_by_its_endpoint_here() {
    let world = &mut crate::world();
    let api = done(world, "apigatewayv2:CreateApi", json!({ "Name": "shop", "ProtocolType": "HTTP" }));
    let id = text(&api, "/ApiId");
    let gateway = |domain_name: String| match Finder::new(&world.state)
        .destination(&world.scope, &Origin { domain_name, ..Origin::default() })
    {
        Destination::Gateway(arn) => Some(arn),
        _ => None,
    };
    for name in [format!("{id}.execute-api.eu-west-1.amazonaws.com"), text(&api, "/ApiEndpoint")] {
        assert!(gateway(name.clone()).is_some_and(|arn| arn.ends_with(&id)), "{name}");
    }
    assert_eq!(gateway("other.execute-api.eu-west-1.amazonaws.com".to_owned()), None);
    assert_eq!(gateway(id), None);
}
