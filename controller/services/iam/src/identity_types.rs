//! CloudFormation's types for users, groups and access keys.

use drydock_kit::resources::{ResourceType, Run, Step, Stop, items};
use serde_json::{Value, json};

use crate::resource_types::{delete_identity, put_identity};

pub(crate) const TYPES: &[ResourceType] = &[
    ResourceType::new("AWS::IAM::User", put_user, delete_user).named("UserName", 64),
    ResourceType::new("AWS::IAM::Group", |run| put(run, "Group"), |run| delete_identity(run, "Group"))
        .named("GroupName", 128)
        .recorded(),
    ResourceType::new("AWS::IAM::UserToGroupAddition", put_members, delete_members).replaced_by("GroupName").recorded(),
    ResourceType::new("AWS::IAM::AccessKey", put_access_key, |run| {
        run.remove("iam:DeleteAccessKey", json!({ "AccessKeyId": run.id() }))
    })
    .defaults(|run| run.defaults_of("iam:CreateAccessKey", "", Value::Null))
    .recorded(),
];

fn put(run: &Run<'_>, kind: &str) -> Step {
    if run.is_new() {
        let request = run.request("Path PermissionsBoundary", json!({ run.name_property: run.name }));
        let response = run.call(&format!("iam:Create{kind}"), request)?;
        run.created(run.name, "");
        run.set("Arn", response[kind]["Arn"].clone());
    }
    put_identity(run, kind)
}

fn put_user(run: &Run<'_>) -> Step {
    put(run, "User")?;
    update_memberships(run, "Groups", |group| json!({ "GroupName": group, "UserName": run.name }))
}

fn delete_user(run: &Run<'_>) -> Step {
    let groups = match run.read("iam:ListGroupsForUser", &json!({ "UserName": run.name }), "/Groups") {
        Err(Stop::Failed(refusal)) if refusal.is_missing() => return Ok(()),
        groups => groups?,
    };
    for group in items(&groups) {
        run.remove("iam:RemoveUserFromGroup", json!({ "GroupName": group["GroupName"], "UserName": run.name }))?;
    }
    delete_identity(run, "User")
}

fn update_memberships(run: &Run<'_>, property: &str, request: impl Fn(&Value) -> Value) -> Step {
    for name in run.removed(property) {
        run.remove("iam:RemoveUserFromGroup", request(name))?;
    }
    run.added(property).into_iter().try_for_each(|name| run.add("iam:AddUserToGroup", request(name)))
}

fn put_members(run: &Run<'_>) -> Step {
    run.created(run.name, "Id");
    update_memberships(run, "Users", |user| run.request("GroupName", json!({ "UserName": user })))
}

fn delete_members(run: &Run<'_>) -> Step {
    for user in items(run.get("Users")) {
        run.remove("iam:RemoveUserFromGroup", run.request("GroupName", json!({ "UserName": user })))?;
    }
    Ok(())
}

fn put_access_key(run: &Run<'_>) -> Step {
    // The serial number only serves to replace the key.
    let _ = run.get("Serial");
    if run.is_new() {
        let response = run.call("iam:CreateAccessKey", run.request("UserName", Value::Null))?;
        run.created(response["AccessKey"]["AccessKeyId"].clone(), "Id");
        run.set("SecretAccessKey", response["AccessKey"]["SecretAccessKey"].clone());
    }
    if run.changed("Status") {
        run.call("iam:UpdateAccessKey", run.request("Status", json!({ "AccessKeyId": run.id() })))?;
    }
    Ok(())
}
