//! CloudFormation's `AWS::EC2::*` and `AWS::AutoScaling::*`.

pub(crate) mod compute;
pub(crate) mod connections;
pub(crate) mod network;
pub(crate) mod security;

use drydock_kit::resources::{Exceptions, Run, Step};
use serde_json::{Value, json};

const EXCEPTIONS: Exceptions = Exceptions {
    missing: "Gateway.NotAttached InvalidAddress.NotFound InvalidAllocationID.NotFound InvalidAssociationID.NotFound \
        InvalidAttachmentID.NotFound InvalidDhcpOptionID.NotFound InvalidFlowLogId.NotFound \
        InvalidGatewayID.NotFound InvalidGroup.NotFound InvalidInstanceID.NotFound \
        InvalidInternetGatewayID.NotFound InvalidKeyPair.NotFound InvalidLaunchTemplateId.NotFound \
        InvalidNatGatewayID.NotFound InvalidNetworkAclEntry.NotFound InvalidNetworkAclID.NotFound \
        InvalidNetworkInterfaceID.NotFound InvalidPermission.NotFound InvalidPrefixListID.NotFound \
        InvalidRoute.NotFound InvalidRouteTableID.NotFound InvalidSecurityGroupRuleId.NotFound \
        InvalidSubnetCidrBlockAssociationID.NotFound InvalidSubnetID.NotFound \
        InvalidTransitGatewayAttachmentID.NotFound InvalidTransitGatewayID.NotFound \
        InvalidVpcCidrBlockAssociationID.NotFound InvalidVpcEndpointId.NotFound \
        InvalidVpcEndpointServiceId.NotFound InvalidVpcID.NotFound InvalidVpcPeeringConnectionID.NotFound \
        InvalidVpnGatewayAttachment.NotFound InvalidVpnGatewayID.NotFound \
        InvalidLaunchTemplateName.NotFoundException NatGatewayNotFound \
        InvalidPlacementGroup.Unknown",
    in_use: "DependencyViolation InvalidIPAddress.InUse InvalidNetworkInterface.InUse ResourceInUseFault",
    existing: "InvalidPermission.Duplicate",
};

/// Creates a resource if it is new, and brings its tags up to date. `id` points into the response, and ends with the attribute's name.
///
/// An update doesn't build the request, so that a changed property which only the request uses is reported as ignored.
fn create(run: &Run<'_>, operation: &str, request: impl FnOnce() -> Value, id: &str) -> Step {
    if run.is_new() {
        let response = run.call(&format!("ec2:{operation}"), request())?;
        run.created(response.pointer(id).cloned(), &format!("Id {}", id.rsplit('/').next().unwrap_or_default()));
    }
    retag(run, &run.id())
}

fn retag(run: &Run<'_>, id: &str) -> Step {
    let removed: Vec<Value> = run.removed_tags().iter().map(|key| json!({ "Key": key })).collect();
    if !removed.is_empty() {
        run.call("ec2:DeleteTags", json!({ "Resources": [id], "Tags": removed }))?;
    }
    if run.changed("Tags") && !run.tags().is_empty() {
        run.call("ec2:CreateTags", json!({ "Resources": [id], "Tags": run.tag_list(["Key", "Value"]) }))?;
    }
    Ok(())
}

/// Deletes a resource with the operation `Delete{noun}`, whose request has the field `{noun}Id`.
fn delete(run: &Run<'_>, noun: &str) -> Step {
    run.remove(&format!("ec2:Delete{noun}"), json!({ format!("{noun}Id"): run.id() }))
}

/// Reads a resource with the operation `Describe{noun}s`.
fn describe(run: &Run<'_>, noun: &str) -> Step<Value> {
    let mut found = run.read(
        &format!("ec2:Describe{noun}s"),
        &json!({ format!("{noun}Ids"): [run.id()] }),
        &format!("/{noun}s/0"),
    )?;
    found["Tags"] = found["Tags"].take();
    Ok(found)
}

fn filters(all: &[(&str, &Value)]) -> Value {
    json!({ "Filters": all.iter().map(|(name, value)| json!({ "Name": name, "Values": [value] })).collect::<Value>() })
}

/// The default security group of a VPC, as a list.
fn default_groups(run: &Run<'_>, vpc: &str) -> Value {
    json!([run.query.state.default_group_of(vpc)])
}
