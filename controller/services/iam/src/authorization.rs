//! The IAM actions and resources of IAM itself.

use drydock_kit::authorization::Source::{self, Custom};
use drydock_kit::authorization::{ApiRequest, ArnForm, Authorization, PassedRole, Row, on};
use serde_json::json;

use crate::service_linked_role::linked_role_name;

pub(crate) const APIS: &[Authorization] =
    &[Authorization { arns: ArnForm::WithoutRegion, passed_roles, ..Authorization::new("iam", ROWS) }];

const ROLE: &[Source] = &[Custom(|request| entity(request, "role", "Role"))];

/// A request that names several resources acts on the one whose row comes first.
const ROWS: &[Row] = &[
    on(
        "*Account* ListGroups ListInstanceProfiles ListOpenIDConnectProviders ListPolicies ListRoles ListUsers \
         ListVirtualMFADevices",
        &[],
    ),
    on("*OpenIDConnectProvider*", &[Custom(provider)]),
    on(
        "*InstanceProfile ListInstanceProfileTags",
        &[Custom(|request| entity(request, "instance-profile", "InstanceProfile"))],
    ),
    on("CreateServiceLinkedRole", &[Custom(new_linked_role)]),
    on("GetServiceLinkedRoleDeletionStatus", &[Custom(deleted_linked_role)]),
    // Releases didn't know the path of the role that ECS has in every account.
    on("GetRole", ROLE),
    on("*Role*", ROLE),
    on("*Group *GroupPolic*", &[Custom(|request| entity(request, "group", "Group"))]),
    on(
        "*User* *AccessKey* *LoginProfile *MFADevice* *SSHPublicKey* *SigningCertificate* *ServiceSpecificCredential*",
        &[Custom(|request| entity(request, "user", "User"))],
    ),
    on("*Policy*", &[Custom(policy)]),
];

/// The other requests of IAM are about roles, and pass none.
fn passed_roles(request: &ApiRequest<'_>) -> Vec<PassedRole> {
    let roles = request.texts("RoleName").filter(|_| request.operation == "AddRoleToInstanceProfile");
    roles.map(|role| PassedRole { role: role.to_owned(), service: "ec2" }).collect()
}

fn as_named(request: &ApiRequest<'_>, kind: &str, field: &str) -> Vec<String> {
    request.arns(&[kind, request.text("Path").unwrap_or("/")].concat(), field)
}

/// An existing entity's ARN has a path that the request doesn't repeat, and IAM ignores the case of its name.
fn entity(request: &ApiRequest<'_>, kind: &str, noun: &str) -> Vec<String> {
    let field = format!("{noun}Name");
    let Some(name) = request.text(&field) else { return Vec::new() };
    let existing = request.look_up(&format!("Get{noun}"), &json!({ &field: name }), &format!("{noun}.Arn"));
    if existing.is_empty() { as_named(request, kind, &field) } else { existing }
}

/// The ARN keeps its account, which is `aws` for a managed policy.
fn policy(request: &ApiRequest<'_>) -> Vec<String> {
    let Some(arn) = request.text("PolicyArn") else { return as_named(request, "policy", "PolicyName") };
    let existing = request.look_up("GetPolicy", &json!({ "PolicyArn": arn }), "Policy.Arn");
    if existing.is_empty() { vec![arn.to_owned()] } else { existing }
}

fn provider(request: &ApiRequest<'_>) -> Vec<String> {
    let named = request.texts("OpenIDConnectProviderArn Url");
    let urls = named.map(|name| name.split_once(":oidc-provider/").map_or(name, |(_, url)| url));
    urls.map(|url| request.arn("oidc-provider/", url.trim_start_matches("https://"))).collect()
}

fn new_linked_role(request: &ApiRequest<'_>) -> Vec<String> {
    let arn = |principal: &str| {
        let name = linked_role_name(principal, request.text("CustomSuffix").unwrap_or(""))?;
        Some(request.arn("role/aws-service-role/", &format!("{principal}/{name}")))
    };
    request.texts("AWSServiceName").filter_map(arn).collect()
}

/// A task's id has the form `task/PATH/NAME/ID`.
fn deleted_linked_role(request: &ApiRequest<'_>) -> Vec<String> {
    let roles = request.texts("DeletionTaskId").filter_map(|id| id.strip_prefix("task/")?.rsplit_once('/'));
    roles.map(|(role, _)| request.arn("role/", role)).collect()
}
