//! Finds the ARNs of the resources that a request to EC2 names only indirectly, such as by an association.

use drydock_kit::authorization::ApiRequest;
use drydock_proto::json::WireEnum as _;
use serde_json::json;

use crate::proto::ec2::ResourceType;
use crate::tags::kind_of;

/// A read that takes filters, and the fields of its response that have the resources' ids.
pub(super) struct Listing {
    operation: &'static str,
    ids: &'static str,
}

pub(super) const ADDRESSES: Listing = Listing { operation: "DescribeAddresses", ids: "Addresses.AllocationId" };
pub(super) const ALL_SUBNETS: Listing = Listing { operation: "DescribeSubnets", ids: "Subnets.SubnetId" };
pub(super) const ATTACHMENTS: Listing = Listing {
    operation: "DescribeNetworkInterfaces",
    ids: "NetworkInterfaces.NetworkInterfaceId NetworkInterfaces.Attachment.InstanceId",
};
pub(super) const ROUTE_TABLES: Listing = Listing { operation: "DescribeRouteTables", ids: "RouteTables.RouteTableId" };
pub(super) const SECURITY_GROUPS: Listing =
    Listing { operation: "DescribeSecurityGroups", ids: "SecurityGroups.GroupId" };
pub(super) const VPCS: Listing = Listing { operation: "DescribeVpcs", ids: "Vpcs.VpcId" };

impl Listing {
    /// The resources for which a filter has the value of a request's field.
    pub(super) fn find(&self, request: &ApiRequest<'_>, field: &str, filter: &str) -> Vec<String> {
        let Some(value) = request.text(field) else { return Vec::new() };
        let ids =
            request.look_up(self.operation, &json!({ "Filters": [{ "Name": filter, "Values": [value] }] }), self.ids);
        of_any_kind(request, ids.iter().map(String::as_str))
    }
}

/// An id starts with its kind. An id of a kind that Drydock doesn't have could be any resource.
pub(super) fn of_any_kind<'a>(request: &ApiRequest<'_>, ids: impl Iterator<Item = &'a str>) -> Vec<String> {
    let arn = |id: &str| {
        let kind = kind_of(id)?;
        // These two kinds have their names in their ARNs.
        let name = match kind {
            ResourceType::KeyPair => {
                request.look_up("DescribeKeyPairs", &json!({ "KeyPairIds": [id] }), "KeyPairs.KeyName").pop()?
            }
            ResourceType::PlacementGroup => request
                .look_up("DescribePlacementGroups", &json!({ "GroupIds": [id] }), "PlacementGroups.GroupName")
                .pop()?,
            _ => id.to_owned(),
        };
        Some(request.arn(&format!("{}/", ResourceType::spelling(kind.into())?), &name))
    };
    ids.map(|id| arn(id).unwrap_or_else(|| "*".to_owned())).collect()
}

pub(super) fn template_by_name(request: &ApiRequest<'_>) -> Vec<String> {
    let Some(name) = request.text("LaunchTemplateName") else { return Vec::new() };
    let ids = request.look_up(
        "DescribeLaunchTemplates",
        &json!({ "LaunchTemplateNames": [name] }),
        "LaunchTemplates.LaunchTemplateId",
    );
    of_any_kind(request, ids.iter().map(String::as_str))
}

pub(super) fn subnet_of_acl_association(request: &ApiRequest<'_>) -> Vec<String> {
    let Some(id) = request.text("AssociationId") else { return Vec::new() };
    let filters = json!({ "Filters": [{ "Name": "association.association-id", "Values": [id] }] });
    let column = |field| request.look_up("DescribeNetworkAcls", &filters, &format!("NetworkAcls.Associations.{field}"));
    let associations = column("NetworkAclAssociationId").into_iter().zip(column("SubnetId"));
    associations.filter(|(known, _)| known == id).map(|(_, subnet)| request.arn("subnet/", &subnet)).collect()
}
