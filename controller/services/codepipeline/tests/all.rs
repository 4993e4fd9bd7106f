//! CodePipeline's versions and webhooks. Actions need other services, so `drydock-services` tests them.

mod starts;

use drydock_world::{World, done, refused};
use serde_json::json;

/// A world whose pipeline `shop` has version 2.
fn world() -> World {
    let mut world = World::with(&[&drydock_codepipeline::SERVICE]);
    let request = json!({ "pipeline": starts::declaration() });
    done(&mut world, "codepipeline:CreatePipeline", request.clone());
    done(&mut world, "codepipeline:UpdatePipeline", request);
    world
}

#[test]
fn only_the_newest_version_of_a_pipeline_is_found() {
    let (world, get) = (&mut world(), "codepipeline:GetPipeline");
    assert_eq!(done(world, get, json!({ "name": "shop", "version": 2 }))["pipeline"]["version"], 2);
    refused(world, get, json!({ "name": "shop", "version": 1 }), "PipelineVersionNotFoundException");
    refused(world, get, json!({ "name": "absent", "version": 1 }), "PipelineNotFoundException");
}

#[test]
fn webhooks_are_listed_in_pages() {
    let (world, list) = (&mut world(), "codepipeline:ListWebhooks");
    for name in ["b", "c", "a"] {
        let webhook = json!({
            "name": name, "targetPipeline": "shop", "targetAction": "Get", "filters": [],
            "authentication": "UNAUTHENTICATED", "authenticationConfiguration": {},
        });
        done(world, "codepipeline:PutWebhook", json!({ "webhook": webhook }));
    }
    let first = done(world, list, json!({ "MaxResults": 2 }));
    let second = done(world, list, json!({ "MaxResults": 2, "NextToken": first["NextToken"] }));
    let webhooks = [&first, &second].into_iter().flat_map(|page| page["webhooks"].as_array().unwrap());
    assert_eq!(webhooks.map(|webhook| &webhook["definition"]["name"]).collect::<Vec<_>>(), ["a", "b", "c"]);
    assert!(second["NextToken"].is_null(), "{second}");
    refused(world, list, json!({ "MaxResults": 101 }), "ValidationException");
}
