//! Things that a template can declare either as resources or inside the resource that they belong to.

use drydock_kit::resources::{entries, items};
use serde_json::{Value, json};

use crate::json;
use crate::proto::state::StackResource;

/// A type whose resources can also be the items of a list in another resource.
struct Member {
    type_name: &'static str,
    /// The member's property that names the other resource.
    parent: &'static str,
    /// The other resource's list.
    list: &'static str,
}

const MEMBERS: [Member; 3] = [
    Member { type_name: "AWS::EC2::SecurityGroupEgress", parent: "GroupId", list: "SecurityGroupEgress" },
    Member { type_name: "AWS::EC2::SecurityGroupIngress", parent: "GroupId", list: "SecurityGroupIngress" },
    Member { type_name: "AWS::SNS::Subscription", parent: "TopicArn", list: "Subscription" },
];

/// Whether `parent` declares the rule or the subscription `resource` inline.
pub(super) fn declares(parent: &StackResource, resource: &StackResource) -> bool {
    let Some(member) = MEMBERS.iter().find(|member| member.type_name == resource.r#type) else { return false };
    let properties = json(&resource.properties);
    let named = &properties[member.parent];
    // A security group's physical id can be its name.
    let is_parent =
        *named == parent.physical_id || (named.is_string() && *named == json(&parent.values)[member.parent]);
    let is_same = |item: &Value| entries(item).all(|(name, value)| name == "Description" || properties[name] == *value);
    is_parent && items(&json(&parent.properties)[member.list]).iter().any(is_same)
}

/// The inline policies of a role, a user or a group, as if they were resources. A policy can be in several roles, so unlike the types
/// above it may move only in part.
pub(super) fn policies(holder: &StackResource) -> Vec<StackResource> {
    let list = match holder.r#type.as_str() {
        "AWS::IAM::Group" => "Groups",
        "AWS::IAM::Role" => "Roles",
        "AWS::IAM::User" => "Users",
        _ => return Vec::new(),
    };
    let as_resource = |policy: &Value| StackResource {
        r#type: "AWS::IAM::Policy".to_owned(),
        properties: json!({ "PolicyName": policy["PolicyName"], list: [holder.physical_id] }).to_string(),
        ..holder.clone()
    };
    items(&json(&holder.properties)["Policies"]).iter().map(as_resource).collect()
}
