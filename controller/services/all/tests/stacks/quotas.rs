//! Quotas that only a whole resource can be held to.

use serde_json::json;

use super::Cloud;

#[test]
fn a_role_above_the_raised_quota_of_policies_is_told_that_quota() {
    let statement =
        json!({ "Effect": "Allow", "Principal": { "Service": "ecs-tasks.amazonaws.com" }, "Action": "sts:AssumeRole" });
    for (count, expected) in [(25, "PoliciesPerRole: 10"), (26, "PoliciesPerRole: 25")] {
        let arns: Vec<String> = (0..count).map(|index| format!("arn:aws:iam::aws:policy/Future{index}")).collect();
        let properties = json!({ "AssumeRolePolicyDocument": { "Statement": [statement] }, "ManagedPolicyArns": arns });
        let template = json!({ "Resources": { "It": { "Type": "AWS::IAM::Role", "Properties": properties } } });
        let mut cloud = Cloud::new();
        let stack = cloud.run("CreateStack", Cloud::request("app", &template.to_string(), &[]));
        let events = cloud.events(&stack["StackId"]);
        assert!(events.iter().any(|event| event.contains(expected)), "{events:#?}");
    }
}
