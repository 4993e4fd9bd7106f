//! Recorded resources that stand in front of an application: WAF and CloudFront.

use drydock_state::command::SCHEMA_CALLS;
use drydock_world::{ask_as_controller, done, refused};
use serde_json::{Value, json};

/// The fields of both.
fn with(first: &Value, second: &Value) -> Value {
    let both = [first, second].into_iter().flat_map(|one| one.as_object().unwrap().clone());
    Value::Object(both.collect())
}

#[test]
fn a_web_acl_is_replaced_under_its_lock_token_and_held_by_its_load_balancer() {
    let w = &mut crate::world();
    let visibility = json!({ "SampledRequestsEnabled": false, "CloudWatchMetricsEnabled": false, "MetricName": "m" });
    let required = json!({ "Name": "front", "Scope": "REGIONAL", "DefaultAction": {}, "VisibilityConfig": visibility });
    let rule = json!({ "Name": "one", "Priority": 1, "Statement": {}, "VisibilityConfig": visibility });
    let create = with(&required, &json!({ "Description": "old", "Rules": [rule] }));
    let made = done(w, "wafv2:CreateWebACL", create.clone())["Summary"].take();
    let arn = format!("arn:aws:wafv2:eu-west-1:123456789012:regional/webacl/front/{}", made["Id"].as_str().unwrap());
    assert_eq!(made["ARN"], arn);
    refused(w, "wafv2:CreateWebACL", create, "WAFDuplicateItemException");
    refused(
        w,
        "wafv2:CreateWebACL",
        with(&required, &json!({ "Scope": "CLOUDFRONT" })),
        "WAFInvalidParameterException",
    );

    let named = with(&required, &json!({ "Id": made["Id"], "LockToken": made["LockToken"] }));
    refused(w, "wafv2:GetWebACL", with(&named, &json!({ "Name": "other" })), "WAFNonexistentItemException");
    let next = done(w, "wafv2:UpdateWebACL", with(&named, &json!({ "Description": "new" })))["NextLockToken"].take();
    refused(w, "wafv2:DeleteWebACL", named.clone(), "WAFOptimisticLockException");
    let balancer = json!({ "ResourceArn": "arn:aws:elasticloadbalancing:eu-west-1:123456789012:loadbalancer/app/a/1" });
    assert_eq!(done(w, "wafv2:GetWebACLForResource", balancer.clone()), json!({}));
    done(w, "wafv2:AssociateWebACL", with(&balancer, &json!({ "WebACLArn": arn })));
    let found = done(w, "wafv2:GetWebACLForResource", balancer.clone())["WebACL"].take();
    assert_eq!((&found["ARN"], &found["Description"], found.get("Rules")), (&json!(arn), &json!("new"), None));

    let current = with(&named, &json!({ "LockToken": next }));
    refused(w, "wafv2:DeleteWebACL", current.clone(), "WAFAssociatedItemException");
    done(w, "wafv2:DisassociateWebACL", balancer);
    done(w, "wafv2:DeleteWebACL", current);
    assert_eq!(done(w, "wafv2:ListWebACLs", json!({ "Scope": "REGIONAL" })), json!({ "WebACLs": [] }));
}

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

#[test]
fn entries_that_the_last_release_applies_too_create_none_of_the_newer_kinds() {
    let w = &mut crate::world().at_schema(SCHEMA_CALLS);
    let writes = ["wafv2:CreateIPSet", "cloudfront:CreateDistribution", "codestar-connections:CreateConnection"];
    for operation in writes.into_iter().chain(["iam:CreateUser", "autoscaling:CreateLaunchConfiguration"]) {
        let refusal = ask_as_controller(w, operation, &json!({})).unwrap_err();
        assert!(refusal.starts_with("UnknownOperationException"), "{refusal}");
    }
}
