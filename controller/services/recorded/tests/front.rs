//! Recorded resources that stand in front of an application: WAF.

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
fn entries_that_the_last_release_applies_too_create_none_of_the_newer_kinds() {
    let w = &mut crate::world().at_schema(SCHEMA_CALLS);
    let writes = ["wafv2:CreateIPSet", "codestar-connections:CreateConnection"];
    for operation in writes.into_iter().chain(["iam:CreateUser", "autoscaling:CreateLaunchConfiguration"]) {
        let refusal = ask_as_controller(w, operation, &json!({})).unwrap_err();
        assert!(refusal.starts_with("UnknownOperationException"), "{refusal}");
    }
}
