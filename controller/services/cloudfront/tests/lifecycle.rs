//! Distributions as resources.

use drydock_world::{done, refused};
use serde_json::json;

use crate::support::with;

#[test]
fn a_distribution_is_deleted_only_when_it_is_disabled_and_with_its_etag() {
    let w = &mut crate::world();
    let config = |enabled: bool| {
        json!({ "DistributionConfig": {
            "CallerReference": "a", "Enabled": enabled, "Comment": "", "Origins": { "Quantity": 0, "Items": [] },
            "DefaultCacheBehavior": { "TargetOriginId": "o", "ViewerProtocolPolicy": "allow-all" },
        } })
    };
    let tags = json!({ "Tags": { "Items": [{ "Key": "team", "Value": "web" }] } });
    let create = json!({ "DistributionConfigWithTags": with(&config(true), &tags) });
    let made = done(w, "cloudfront:CreateDistributionWithTags", create);
    refused(w, "cloudfront:CreateDistribution", config(true), "DistributionAlreadyExists");
    assert_eq!(done(w, "cloudfront:ListTagsForResource", json!({ "Resource": made["Distribution"]["ARN"] })), tags);
    let listed = done(w, "cloudfront:ListDistributions", json!({}))["DistributionList"]["Items"][0].take();
    assert_eq!((&listed["Id"], &listed["Enabled"]), (&made["Distribution"]["Id"], &json!(true)));

    let named = json!({ "Id": listed["Id"], "IfMatch": made["ETag"] });
    refused(w, "cloudfront:DeleteDistribution", named.clone(), "DistributionNotDisabled");
    let mut renamed = config(true);
    renamed["DistributionConfig"]["CallerReference"] = json!("b");
    refused(w, "cloudfront:UpdateDistribution", with(&named, &renamed), "IllegalUpdate");
    let changed = done(w, "cloudfront:UpdateDistribution", with(&named, &config(false)));
    assert_eq!(changed["Distribution"]["DomainName"], listed["DomainName"]);
    refused(w, "cloudfront:DeleteDistribution", named, "PreconditionFailed");
    done(w, "cloudfront:DeleteDistribution", json!({ "Id": listed["Id"], "IfMatch": changed["ETag"] }));
    refused(w, "cloudfront:GetDistribution", json!({ "Id": listed["Id"] }), "NoSuchDistribution");
}
