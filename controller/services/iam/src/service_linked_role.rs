//! Service-linked roles. That of ECS can be read before anybody creates it, because stacks are written for new accounts and for used ones.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::{Apply, AwsError, Query, SCHEMA_KEPT_DATA, Scope, refused, timestamp};
use drydock_model::arn::partition;
use serde_json::json;

use crate::parameters::check;
use crate::proto::iam::{
    CreateRoleRequest, CreateServiceLinkedRoleRequest, CreateServiceLinkedRoleResponse, DeleteRoleRequest,
    DeleteServiceLinkedRoleRequest, DeleteServiceLinkedRoleResponse, DeletionTaskStatusType,
    GetServiceLinkedRoleDeletionStatusRequest, GetServiceLinkedRoleDeletionStatusResponse, Role,
};
use crate::roles::{create_role, delete_role, id, role};

const ECS: &str = "ecs.amazonaws.com";
/// What their paths begin with.
const PATH: &str = "/aws-service-role/";
/// Services whose roles aren't called after the first word of their principal, with a capital letter.
const NAMES: [(&str, &str); 7] = [
    ("ecs", "ECS"),
    ("autoscaling", "AutoScaling"),
    ("ecs.application-autoscaling", "ApplicationAutoScaling_ECSService"),
    ("elasticache", "ElastiCache"),
    ("elasticloadbalancing", "ElasticLoadBalancing"),
    ("rds", "RDS"),
    ("spot", "EC2Spot"),
];

pub(super) fn create_service_linked_role(
    apply: &mut Apply<'_>,
    request: &CreateServiceLinkedRoleRequest,
) -> Result<CreateServiceLinkedRoleResponse, AwsError> {
    check(request, &["aWSServiceName"])?;
    let (principal, suffix) = (request.aws_service_name(), request.custom_suffix());
    let invalid = |text: String| refused(Gap, "InvalidInputException", text);
    let name = linked_role_name(principal, suffix)
        .ok_or_else(|| invalid(format!("Cannot find Service Linked Role template for {principal}")))?;
    if principal == ECS && !suffix.is_empty() {
        return Err(invalid(format!("Custom suffix is not allowed for {ECS}")));
    }
    if (principal == ECS && apply.schema < SCHEMA_KEPT_DATA) || role(apply.state, apply.scope, &name).is_ok() {
        return Err(invalid(format!(
            "Service role name {name} has been taken in this account, please try a different suffix."
        )));
    }
    let request = CreateRoleRequest {
        path: Some(format!("{PATH}{principal}/")),
        role_name: Some(name),
        assume_role_policy_document: Some(trust_policy(principal)),
        description: request.description.clone(),
        ..CreateRoleRequest::default()
    };
    Ok(CreateServiceLinkedRoleResponse { role: create_role(apply, &request)?.role })
}

/// `None` if the principal isn't that of a service.
pub(crate) fn linked_role_name(principal: &str, suffix: &str) -> Option<String> {
    let service = principal.strip_suffix(".amazonaws.com")?;
    let (first, rest) = service.split_at_checked(1)?;
    let title = NAMES
        .iter()
        .find(|(name, _)| *name == service)
        .map_or_else(|| first.to_uppercase() + rest, |(_, title)| (*title).to_owned());
    Some(format!("AWSServiceRoleFor{title}{}{suffix}", if suffix.is_empty() { "" } else { "_" }))
}

fn trust_policy(principal: &str) -> String {
    let trust = json!({ "Effect": "Allow", "Principal": { "Service": principal }, "Action": "sts:AssumeRole" });
    let mut trust = json!({ "Version": "2012-10-17", "Statement": [trust] });
    trust.sort_all_objects();
    trust.to_string()
}

/// The role that ECS creates for itself in every account that uses it, if `name` is that role's.
pub(super) fn built_in_role(scope: &Scope, name: &str) -> Option<Role> {
    (name == "AWSServiceRoleForECS").then(|| Role {
        path: Some(format!("{PATH}{ECS}/")),
        role_name: Some(name.to_owned()),
        role_id: Some(id("AROA", 1)),
        arn: Some(format!("arn:{}:iam::{}:role{PATH}{ECS}/{name}", partition(&scope.region), scope.account)),
        create_date: Some(timestamp(0)),
        assume_role_policy_document: Some(trust_policy(ECS)),
        ..Role::default()
    })
}

/// It is gone at once.
pub(super) fn delete_service_linked_role(
    apply: &mut Apply<'_>,
    request: &DeleteServiceLinkedRoleRequest,
) -> Result<DeleteServiceLinkedRoleResponse, AwsError> {
    check(request, &["roleName"])?;
    let found = role(apply.state, apply.scope, request.role_name())?;
    if !found.path().starts_with(PATH) {
        return Err(refused(
            Aws,
            "InvalidInputException",
            format!("{} is not a service-linked role.", found.role_name()),
        ));
    }
    delete_role(apply, &DeleteRoleRequest { role_name: request.role_name.clone() })?;
    let deletion_task_id = Some(format!("task{}{}/{}", found.path(), found.role_name(), found.role_id()));
    Ok(DeleteServiceLinkedRoleResponse { deletion_task_id })
}

pub(super) fn get_service_linked_role_deletion_status(
    _: &Query<'_>,
    request: &GetServiceLinkedRoleDeletionStatusRequest,
) -> Result<GetServiceLinkedRoleDeletionStatusResponse, AwsError> {
    check(request, &["deletionTaskId"])?;
    if !request.deletion_task_id().starts_with(&format!("task{PATH}")) {
        return Err(refused(
            Origin::missing(&request.deletion_task_id()),
            "NoSuchEntityException",
            "Cannot find deletion status for given id.",
        ));
    }
    Ok(GetServiceLinkedRoleDeletionStatusResponse {
        status: Some(DeletionTaskStatusType::Succeeded.into()),
        reason: None,
    })
}
