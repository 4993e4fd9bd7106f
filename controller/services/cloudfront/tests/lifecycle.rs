//! Distributions and their parts as resources.

use drydock_world::{done, refused};
use serde_json::json;

use crate::support::{create, with};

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
    let request = json!({ "DistributionConfigWithTags": with(&config(true), &tags) });
    let made = done(w, "cloudfront:CreateDistributionWithTags", request);
    refused(w, "cloudfront:CreateDistribution", config(true), "DistributionAlreadyExists");
    assert_eq!(done(w, "cloudfront:ListTagsForResource", json!({ "Resource": made["Distribution"]["ARN"] })), tags);
    let summary = done(w, "cloudfront:ListDistributions", json!({}))["DistributionList"]["Items"][0].take();
    assert_eq!((&summary["Id"], &summary["Enabled"]), (&made["Distribution"]["Id"], &json!(true)));

    let named = json!({ "Id": summary["Id"], "IfMatch": made["ETag"] });
    refused(w, "cloudfront:DeleteDistribution", named.clone(), "DistributionNotDisabled");
    let mut renamed = config(true);
    renamed["DistributionConfig"]["CallerReference"] = json!("b");
    refused(w, "cloudfront:UpdateDistribution", with(&named, &renamed), "IllegalUpdate");
    let changed = done(w, "cloudfront:UpdateDistribution", with(&named, &config(false)));
    assert_eq!(changed["Distribution"]["DomainName"], summary["DomainName"]);
    refused(w, "cloudfront:DeleteDistribution", named, "PreconditionFailed");
    done(w, "cloudfront:DeleteDistribution", json!({ "Id": summary["Id"], "IfMatch": changed["ETag"] }));
    refused(w, "cloudfront:GetDistribution", json!({ "Id": summary["Id"] }), "NoSuchDistribution");
}

#[test]
fn only_a_distribution_without_a_certificate_has_the_default_one() {
    let world = &mut crate::world();
    for (certificate, expected) in [(json!({}), true), (json!({ "IAMCertificateId": "own" }), false)] {
        let id = create(world, json!({ "ViewerCertificate": certificate }));
        let stored = done(world, "cloudfront:GetDistributionConfig", json!({ "Id": id }));
        assert_eq!(stored["DistributionConfig"]["ViewerCertificate"]["CloudFrontDefaultCertificate"], expected);
    }
}

#[test]
fn a_part_has_a_unique_name_and_can_be_deleted_while_no_distribution_uses_it() {
    let world = &mut crate::world();
    create(world, json!({}));
    let endpoint =
        json!({ "Name": "a", "Arn": "b", "HTTPPort": 80, "HTTPSPort": 443, "OriginProtocolPolicy": "http-only" });
    for (kind, field, config, exists, missing) in [
        (
            "CachePolicy",
            "CachePolicyConfig",
            json!({ "Name": "a", "MinTTL": 0 }),
            "CachePolicyAlreadyExists",
            "NoSuchCachePolicy",
        ),
        (
            "ResponseHeadersPolicy",
            "ResponseHeadersPolicyConfig",
            json!({ "Name": "a" }),
            "ResponseHeadersPolicyAlreadyExists",
            "NoSuchResponseHeadersPolicy",
        ),
        (
            "PublicKey",
            "PublicKeyConfig",
            json!({ "Name": "a", "CallerReference": "a", "EncodedKey": "b" }),
            "PublicKeyAlreadyExists",
            "NoSuchPublicKey",
        ),
        (
            "KeyGroup",
            "KeyGroupConfig",
            json!({ "Name": "a", "Items": ["K1"] }),
            "KeyGroupAlreadyExists",
            "NoSuchResource",
        ),
        ("VpcOrigin", "VpcOriginEndpointConfig", endpoint, "EntityAlreadyExists", "EntityNotFound"),
    ] {
        let made = done(world, &format!("cloudfront:Create{kind}"), json!({ field: config }));
        refused(world, &format!("cloudfront:Create{kind}"), json!({ field: config }), exists);
        done(world, &format!("cloudfront:Delete{kind}"), json!({ "Id": made[kind]["Id"], "IfMatch": made["ETag"] }));
        refused(world, &format!("cloudfront:Get{kind}"), json!({ "Id": made[kind]["Id"] }), missing);
    }
}
