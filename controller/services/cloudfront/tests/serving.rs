//! A distribution as a whole, as edges and people see it.

use drydock_kit::table::Records;
use drydock_kit::{Query, frontends};
use drydock_state::query::component::Category;
use drydock_world::{World, done};
use serde_json::{Value, json};

use crate::support::{behavior, create, listed, served};

fn invalidate(world: &mut World, id: &str, paths: Value) {
    let batch = json!({ "CallerReference": world.log.len().to_string(), "Paths": listed(paths) });
    done(world, "cloudfront:CreateInvalidation", json!({ "DistributionId": id, "InvalidationBatch": batch }));
}

#[test]
fn edges_get_the_behaviors_in_order_and_the_error_pages_with_their_defaults() {
    let world = &mut crate::world();
    let errors = json!([
        { "ErrorCode": 403, "ResponsePagePath": "/index.html", "ResponseCode": "200", "ErrorCachingMinTTL": 0 },
        { "ErrorCode": 404, "ResponseCode": "0" },
    ]);
    let behaviors = json!([behavior(json!({ "PathPattern": "/b/*" })), behavior(json!({ "PathPattern": "/a/*" }))]);
    let id = create(world, json!({ "CacheBehaviors": listed(behaviors), "CustomErrorResponses": listed(errors) }));
    let distribution = served(world, &id);
    let patterns: Vec<_> = distribution.behaviors.iter().map(|behavior| &behavior.path_pattern).collect();
    assert_eq!(patterns, ["/b/*", "/a/*", "*"]);
    let pages = distribution.error_pages.iter();
    let pages: Vec<_> =
        pages.map(|page| (page.status, page.path.as_str(), page.response_status, page.min_ttl_s)).collect();
    assert_eq!(pages, [(403, "/index.html", 200, 0), (404, "", 404, 10)]);
}

#[test]
fn only_aliases_that_are_names_are_served_and_they_follow_changes() {
    let world = &mut crate::world();
    let too_long = format!("{}test", "a.".repeat(125));
    let aliases = json!(["Shop.test", "*.my-shop.test", "a..test", "a b.test", too_long]);
    let id = create(world, json!({ "Aliases": listed(aliases), "Enabled": false }));
    assert_eq!(served(world, &id).aliases, ["shop.test", "*.my-shop.test"]);

    let mut stored = done(world, "cloudfront:GetDistributionConfig", json!({ "Id": id }));
    stored["DistributionConfig"]["Aliases"] = listed(json!(["new.test"]));
    let update = json!({ "Id": id, "IfMatch": stored["ETag"], "DistributionConfig": stored["DistributionConfig"] });
    let updated = done(world, "cloudfront:UpdateDistribution", update);
    assert_eq!(served(world, &id).aliases, ["new.test"]);
    done(world, "cloudfront:DeleteDistribution", json!({ "Id": id, "IfMatch": updated["ETag"] }));
    assert_eq!(frontends::all(&world.state).count(), 0);
}

#[test]
fn edges_get_the_latest_200_invalidated_paths_and_the_number_of_all_batches() {
    let world = &mut crate::world();
    let id = create(world, json!({}));
    invalidate(world, &id, json!(["index.html"]));
    invalidate(world, &id, (0..199).map(|number| format!("/{number}")).collect());
    assert_eq!(served(world, &id).invalidations.unwrap().batches[0].paths, ["/index.html"]);
    invalidate(world, &id, json!(["/*"]));
    let invalidations = served(world, &id).invalidations.unwrap();
    let sizes: Vec<_> = invalidations.batches.iter().map(|batch| batch.paths.len()).collect();
    assert_eq!((invalidations.count, sizes), (3, vec![199, 1]));
}

#[test]
fn people_are_told_which_parts_do_not_work() {
    let world = &mut crate::world();
    let whole = create(world, json!({ "Aliases": listed(json!(["shop.test"])) }));
    let config = json!({
        "Enabled": false, "Origins": listed(json!([{ "Id": "main", "DomainName": "far.test" }])),
        "DefaultCacheBehavior": behavior(json!({ "FieldLevelEncryptionId": "e" })),
    });
    let partial = create(world, config);
    let scope = frontends::all(&world.state).next().unwrap().0;
    let query = Query::at(&world.state, scope, world.now);
    let integration = drydock_cloudfront::SERVICE.integration.unwrap();
    let components = integration.components(&query, Category::LoadBalancer);
    let shown = |id: &str| {
        let component = components.iter().find(|component| component.name == id).unwrap();
        let fact = |name| component.facts.iter().find(|fact| fact.0 == name).unwrap().1.as_str();
        [component.status.as_str(), fact("Aliases"), fact("Behaviours"), fact("Not supported")]
    };
    assert_eq!(shown(&whole), ["deployed", "shop.test", "* → pages.s3.amazonaws.com", ""]);
    let [status, _, _, gaps] = shown(&partial);
    assert_eq!(status, "disabled");
    assert!(gaps.starts_with("its origin far.test isn't") && gaps.ends_with("field-level encryption"), "{gaps}");

    let described = &drydock_cloudfront::SERVICE.described[0];
    let records = Records::new(described.service, &world.state, scope);
    let rows = records.all(records.kind(described.kind));
    let warnings: Vec<_> = rows.iter().map(|row| (described.describe)(&records, &row.members).summary).collect();
    assert!(warnings.iter().any(|warning| warning.name == partial && warning.consequence == gaps));
}
