//! CloudFormation's `AWS::IAM::*`.

use std::collections::BTreeSet;

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{Exceptions, Failure, ResourceType, Run, Step, Stop, items, text};
use serde_json::{Value, json};

/// The identities that take policies: the word in the names of operations, and the property that lists them.
const HOLDERS: [(&str, &str); 3] = [("Group", "Groups"), ("Role", "Roles"), ("User", "Users")];
/// No account can raise the quota of a role's managed policies any further.
const ATTACHED_RAISED_MAX: usize = 25;

const EXCEPTIONS: Exceptions =
    Exceptions { missing: "NoSuchEntityException", existing: "EntityAlreadyExistsException", ..Exceptions::NONE };

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::IAM::Role", put_role, |run| delete_identity(run, "Role"))
        .defaults(|_| json!({ "Description": "", "MaxSessionDuration": crate::roles::SESSION_SECONDS }))
        .named("RoleName", 64)
        .read(read_role),
    ResourceType::new("AWS::IAM::Policy", put_policy, |run| remove_policy(run, run.properties, |_, _| true)).modifier(),
    ResourceType::new(
        "AWS::IAM::RolePolicy",
        |run| put_inline_policy(run, "Role"),
        |run| delete_inline_policy(run, "Role"),
    )
    .modifier(),
    ResourceType::new(
        "AWS::IAM::UserPolicy",
        |run| put_inline_policy(run, "User"),
        |run| delete_inline_policy(run, "User"),
    )
    .modifier()
    .recorded(),
    ResourceType::new(
        "AWS::IAM::GroupPolicy",
        |run| put_inline_policy(run, "Group"),
        |run| delete_inline_policy(run, "Group"),
    )
    .modifier()
    .recorded(),
    ResourceType::new("AWS::IAM::ManagedPolicy", put_managed_policy, delete_managed_policy)
        .modifier()
        .named("ManagedPolicyName", 128),
    ResourceType::new("AWS::IAM::InstanceProfile", put_profile, delete_profile).named("InstanceProfileName", 128),
    ResourceType::new("AWS::IAM::ServiceLinkedRole", put_linked_role, |run| {
        run.remove("iam:DeleteServiceLinkedRole", json!({ "RoleName": run.id() }))
    }),
    ResourceType::new("AWS::IAM::OIDCProvider", put_provider, |run| {
        run.remove("iam:DeleteOpenIDConnectProvider", json!({ "OpenIDConnectProviderArn": run.id() }))
    })
    .defaults(|run| run.defaults_of("iam:CreateOpenIDConnectProvider", "", Value::Null))
    .recorded(),
]);

/// A request for a role or a user, with more fields.
fn of(kind: &str, name: impl Into<Value>, mut fields: Value) -> Value {
    fields[format!("{kind}Name")] = name.into();
    fields
}

fn put_role(run: &Run<'_>) -> Step {
    let role = json!({ "RoleName": run.name });
    if run.is_new() {
        let request = run
            .request("AssumeRolePolicyDocument$ Description MaxSessionDuration Path PermissionsBoundary", role.clone());
        let created = run.call("iam:CreateRole", request)?;
        run.created(run.name, "");
        ["Arn", "RoleId"].into_iter().for_each(|name| run.set(name, created["Role"][name].clone()));
    }
    if run.updated("AssumeRolePolicyDocument") {
        run.call("iam:UpdateAssumeRolePolicy", run.request("AssumeRolePolicyDocument>PolicyDocument$", role))?;
    }
    if run.updated("Description MaxSessionDuration") {
        run.call("iam:UpdateRole", run.request("Description MaxSessionDuration", json!({ "RoleName": run.name })))?;
    }
    // IAM sees one policy at a time, and so can only report the default quota.
    let policies: BTreeSet<String> = items(run.get("ManagedPolicyArns")).iter().map(text).collect();
    if policies.len() > ATTACHED_RAISED_MAX {
        let message = format!("Cannot exceed quota for PoliciesPerRole: {ATTACHED_RAISED_MAX}");
        return Err(Stop::Failed(Failure::new(Aws, "LimitExceededException", message)));
    }
    put_identity(run, "Role")
}

/// Brings the boundary, the policies and the tags of a role, a user or a group up to date.
pub(super) fn put_identity(run: &Run<'_>, kind: &str) -> Step {
    let with = |fields| of(kind, run.name, fields);
    if run.updated("PermissionsBoundary") {
        let verb = if run.has("PermissionsBoundary") { "Put" } else { "Delete" };
        run.call(
            &format!("iam:{verb}{kind}PermissionsBoundary"),
            with(run.request("PermissionsBoundary", Value::Null)),
        )?;
    }
    for policy in run.added("Policies") {
        run.call(
            &format!("iam:Put{kind}Policy"),
            with(json!({ "PolicyName": policy["PolicyName"], "PolicyDocument": text(&policy["PolicyDocument"]) })),
        )?;
    }
    let is_kept = |old: &Value| items(run.get("Policies")).iter().any(|new| new["PolicyName"] == old["PolicyName"]);
    for policy in run.removed("Policies").into_iter().filter(|old| !is_kept(old)) {
        run.remove(&format!("iam:Delete{kind}Policy"), with(json!({ "PolicyName": policy["PolicyName"] })))?;
    }
    for arn in run.removed("ManagedPolicyArns") {
        run.remove(&format!("iam:Detach{kind}Policy"), with(json!({ "PolicyArn": arn })))?;
    }
    for arn in run.added("ManagedPolicyArns") {
        run.call(&format!("iam:Attach{kind}Policy"), with(json!({ "PolicyArn": arn })))?;
    }
    run.retag(
        &with(json!({})),
        [&format!("iam:Tag{kind}"), "Tags"],
        [&format!("iam:Untag{kind}"), "TagKeys"],
        Some(["Key", "Value"]),
    )
}

/// Removes the policies that are there now, including those of an update that failed halfway.
pub(super) fn delete_identity(run: &Run<'_>, kind: &str) -> Step {
    let with = |fields| of(kind, run.name, fields);
    let listed = |operation: String, pointer| run.read(&operation, &with(json!({})), pointer).unwrap_or_default();
    for name in items(&listed(format!("iam:List{kind}Policies"), "/PolicyNames")) {
        run.remove(&format!("iam:Delete{kind}Policy"), with(json!({ "PolicyName": name })))?;
    }
    for policy in items(&listed(format!("iam:ListAttached{kind}Policies"), "/AttachedPolicies")) {
        run.remove(&format!("iam:Detach{kind}Policy"), with(json!({ "PolicyArn": policy["PolicyArn"] })))?;
    }
    run.remove(&format!("iam:Delete{kind}"), with(json!({})))
}

fn read_role(run: &Run<'_>) -> Step<Value> {
    let role = run.read("iam:GetRole", &json!({ "RoleName": run.name }), "/Role")?;
    let attached = run
        .read("iam:ListAttachedRolePolicies", &json!({ "RoleName": run.name }), "/AttachedPolicies")
        .unwrap_or_default();
    let arns: Vec<&Value> = items(&attached).iter().map(|policy| &policy["PolicyArn"]).collect();
    Ok(
        json!({ "Description": role["Description"], "MaxSessionDuration": role["MaxSessionDuration"], "ManagedPolicyArns": arns }),
    )
}

/// Removes the inline policy that `properties` describe from the identities that `is_meant` selects by their list and their name.
fn remove_policy(run: &Run<'_>, properties: &Value, is_meant: impl Fn(&str, &Value) -> bool) -> Step {
    for (kind, list) in HOLDERS {
        for name in items(&properties[list]).iter().filter(|name| is_meant(list, name)) {
            run.remove(
                &format!("iam:Delete{kind}Policy"),
                of(kind, name.clone(), json!({ "PolicyName": properties["PolicyName"] })),
            )?;
        }
    }
    Ok(())
}

fn put_policy(run: &Run<'_>) -> Step {
    for (kind, list) in HOLDERS {
        for name in items(run.get(list)) {
            run.call(
                &format!("iam:Put{kind}Policy"),
                of(kind, name.clone(), run.request("PolicyName PolicyDocument$", Value::Null)),
            )?;
            run.created(run.name, "Id");
        }
    }
    if run.id().is_empty() {
        return Err(Stop::failed(Aws, "At least one of [Groups,Roles,Users] must be non-empty."));
    }
    remove_policy(run, run.before, |list, name| {
        *run.get("PolicyName") != run.before["PolicyName"] || !items(run.get(list)).contains(name)
    })
}

fn put_inline_policy(run: &Run<'_>, kind: &str) -> Step {
    let holder = format!("{kind}Name");
    run.call(
        &format!("iam:Put{kind}Policy"),
        run.request(&format!("{holder} PolicyName PolicyDocument$"), Value::Null),
    )?;
    run.created(format!("{}|{}", text(run.get("PolicyName")), text(run.get(&holder))), "");
    Ok(())
}

fn delete_inline_policy(run: &Run<'_>, kind: &str) -> Step {
    run.remove(&format!("iam:Delete{kind}Policy"), run.request(&format!("{kind}Name PolicyName"), Value::Null))
}

/// IAM keeps five versions of a policy at most, and deletes a policy only without earlier versions.
fn delete_old_versions(run: &Run<'_>) -> Step {
    let versions =
        run.read("iam:ListPolicyVersions", &json!({ "PolicyArn": run.id() }), "/Versions").unwrap_or_default();
    let mut old = items(&versions).iter().filter(|version| version["IsDefaultVersion"] != true);
    old.try_for_each(|version| {
        run.remove("iam:DeletePolicyVersion", json!({ "PolicyArn": run.id(), "VersionId": version["VersionId"] }))
    })
}

fn put_managed_policy(run: &Run<'_>) -> Step {
    if run.is_new() {
        let mut created = run.call(
            "iam:CreatePolicy",
            run.request("Description Path PolicyDocument$", json!({ "PolicyName": run.name })),
        )?;
        run.created(created["Policy"]["Arn"].take(), "PolicyArn");
        run.set("PolicyId", created["Policy"]["PolicyId"].take());
    } else if run.changed("PolicyDocument") {
        run.call(
            "iam:CreatePolicyVersion",
            run.request("PolicyDocument$", json!({ "PolicyArn": run.id(), "SetAsDefault": true })),
        )?;
        delete_old_versions(run)?;
    }
    for (kind, list) in HOLDERS {
        let request = |name: &Value| of(kind, name.clone(), json!({ "PolicyArn": run.id() }));
        run.removed(list)
            .into_iter()
            .try_for_each(|name| run.remove(&format!("iam:Detach{kind}Policy"), request(name)))?;
        run.added(list).into_iter().try_for_each(|name| run.add(&format!("iam:Attach{kind}Policy"), request(name)))?;
    }
    Ok(())
}

fn delete_managed_policy(run: &Run<'_>) -> Step {
    for (kind, list) in HOLDERS {
        for name in items(run.get(list)) {
            run.remove(&format!("iam:Detach{kind}Policy"), of(kind, name.clone(), json!({ "PolicyArn": run.id() })))?;
        }
    }
    delete_old_versions(run)?;
    run.remove("iam:DeletePolicy", json!({ "PolicyArn": run.id() }))
}

fn profile_roles(run: &Run<'_>) -> Vec<Value> {
    let roles = run
        .read("iam:GetInstanceProfile", &json!({ "InstanceProfileName": run.name }), "/InstanceProfile/Roles")
        .unwrap_or_default();
    items(&roles).iter().map(|role| role["RoleName"].clone()).collect()
}

fn put_profile(run: &Run<'_>) -> Step {
    if run.is_new() {
        let mut created =
            run.call("iam:CreateInstanceProfile", run.request("Path", json!({ "InstanceProfileName": run.name })))?;
        run.created(run.name, "");
        run.set("Arn", created["InstanceProfile"]["Arn"].take());
    }
    let (wanted, present) = (items(run.get("Roles")), profile_roles(run));
    let request = |role: &Value| json!({ "InstanceProfileName": run.name, "RoleName": role });
    present
        .iter()
        .filter(|role| !wanted.contains(role))
        .try_for_each(|role| run.remove("iam:RemoveRoleFromInstanceProfile", request(role)))?;
    wanted
        .iter()
        .filter(|role| !present.contains(role))
        .try_for_each(|role| run.add("iam:AddRoleToInstanceProfile", request(role)))
}

fn delete_profile(run: &Run<'_>) -> Step {
    for role in profile_roles(run) {
        run.remove("iam:RemoveRoleFromInstanceProfile", json!({ "InstanceProfileName": run.name, "RoleName": role }))?;
    }
    run.remove("iam:DeleteInstanceProfile", json!({ "InstanceProfileName": run.name }))
}

fn put_linked_role(run: &Run<'_>) -> Step {
    if run.is_new() {
        run.created(
            run.call("iam:CreateServiceLinkedRole", run.request("*", Value::Null))?["Role"]["RoleName"].take(),
            "RoleName",
        );
        return Ok(());
    }
    run.call(
        "iam:UpdateRoleDescription",
        run.request("Description", json!({ "RoleName": run.id(), "Description": "" })),
    )
    .map(drop)
}

fn put_provider(run: &Run<'_>) -> Step {
    if run.is_new() {
        let mut created = run.call(
            "iam:CreateOpenIDConnectProvider",
            run.request("Url ClientIdList>ClientIDList ThumbprintList", Value::Null),
        )?;
        run.created(created["OpenIDConnectProviderArn"].take(), "Arn");
    }
    let provider = json!({ "OpenIDConnectProviderArn": run.id() });
    if run.updated("ClientIdList") {
        let request = |client: &Value| json!({ "OpenIDConnectProviderArn": run.id(), "ClientID": client });
        for client in run.removed("ClientIdList") {
            run.remove("iam:RemoveClientIDFromOpenIDConnectProvider", request(client))?;
        }
        for client in run.added("ClientIdList") {
            run.add("iam:AddClientIDToOpenIDConnectProvider", request(client))?;
        }
    }
    if run.updated("ThumbprintList") {
        run.call("iam:UpdateOpenIDConnectProviderThumbprint", run.request("ThumbprintList", provider.clone()))?;
    }
    run.retag(
        &provider,
        ["iam:TagOpenIDConnectProvider", "Tags"],
        ["iam:UntagOpenIDConnectProvider", "TagKeys"],
        Some(["Key", "Value"]),
    )
}
