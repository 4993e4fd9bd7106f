//! The IAM actions and resources of EC2. A request also names resources on which it needs no permission, such as a route's target, so
//! each row lists its kinds.

mod auto_scaling;
mod lookups;

use drydock_kit::authorization::Source::{self, Custom, Names, New};
use drydock_kit::authorization::{ApiRequest, ArnForm, Authorization, Row, on};

use self::lookups::{
    ADDRESSES, ALL_SUBNETS, ATTACHMENTS, ROUTE_TABLES, SECURITY_GROUPS, VPCS, of_any_kind, subnet_of_acl_association,
    template_by_name,
};

pub(crate) const APIS: &[Authorization] = &[Authorization::new("ec2", ROWS), auto_scaling::API];

const ACL: Source = Names("network-acl/", "NetworkAclId");
const ADDRESS: Source = Names("elastic-ip/", "AllocationId");
const ADDRESS_BY_IP: Source = Custom(|request| ADDRESSES.find(request, "PublicIp", "public-ip"));
const ATTACHMENT: Source = Names("transit-gateway-attachment/", "TransitGatewayAttachmentId");
const ENDPOINTS: Source = Names("vpc-endpoint/", "VpcEndpointId VpcEndpointIds");
const GATEWAY: Source = Custom(|request| of_any_kind(request, request.texts("GatewayId")));
const GROUPS: Source =
    Names("security-group/", "GroupId Groups SecurityGroupIds AddSecurityGroupIds NetworkInterfaces.Groups");
const GROUP_BY_NAME: Source = Custom(|request| SECURITY_GROUPS.find(request, "GroupName", "group-name"));
const INSTANCES: Source = Names("instance/", "InstanceId InstanceIds");
const INTERFACE: Source = Names("network-interface/", "NetworkInterfaceId");
const SUBNETS: Source = Names("subnet/", "SubnetId SubnetIds AddSubnetIds NetworkInterfaces.SubnetId");
const TABLES: Source = Names("route-table/", "RouteTableId RouteTableIds AddRouteTableIds");
const TRANSIT_GATEWAY: Source = Names("transit-gateway/", "TransitGatewayId");
const VPC: Source = Names("vpc/", "VpcId");

const ROWS: &[Row] = &[
    on("DescribeVpcAttribute ModifyVpcAttribute DeleteVpc AssociateVpcCidrBlock", &[VPC]),
    on(
        "*InstanceAttribute MonitorInstances UnmonitorInstances StartInstances StopInstances TerminateInstances",
        &[INSTANCES, GROUPS],
    ),
    on(
        "*VpcEndpointServicePermissions ModifyVpcEndpointServiceConfiguration DeleteVpcEndpointServiceConfigurations",
        &[Names("vpc-endpoint-service/", "ServiceId ServiceIds")],
    ),
    on(
        "Describe* *EbsEncryptionByDefault *EbsDefaultKmsKeyId *BlockPublicAccess* *SerialConsoleAccess* *InstanceMetadataDefaults",
        &[],
    ),
    on("CreateTags DeleteTags", &[Custom(|request| of_any_kind(request, request.texts("Resources")))]),
    // VPCs and subnets
    on("CreateVpc", &[New("vpc/")]),
    on(
        "DisassociateVpcCidrBlock",
        &[
            Custom(|request| VPCS.find(request, "AssociationId", "cidr-block-association.association-id")),
            Custom(|request| VPCS.find(request, "AssociationId", "ipv6-cidr-block-association.association-id")),
        ],
    ),
    on("CreateSubnet", &[New("subnet/"), VPC]),
    on("DeleteSubnet ModifySubnetAttribute AssociateSubnetCidrBlock", &[SUBNETS]),
    on(
        "DisassociateSubnetCidrBlock",
        &[Custom(|request| ALL_SUBNETS.find(request, "AssociationId", "ipv6-cidr-block-association.association-id"))],
    ),
    on("CreateDhcpOptions", &[New("dhcp-options/")]),
    on("*DhcpOptions", &[Names("dhcp-options/", "DhcpOptionsId"), VPC]),
    on("CreateFlowLogs", &[New("vpc-flow-log/"), Custom(|request| of_any_kind(request, request.texts("ResourceIds")))]),
    on("DeleteFlowLogs", &[Names("vpc-flow-log/", "FlowLogIds")]),
    // Routes and their targets
    on("CreateRouteTable", &[New("route-table/"), VPC]),
    on("CreateRoute DeleteRoute ReplaceRoute DeleteRouteTable", &[TABLES]),
    on("AssociateRouteTable *VgwRoutePropagation", &[TABLES, SUBNETS, GATEWAY]),
    on(
        "DisassociateRouteTable ReplaceRouteTableAssociation",
        &[
            TABLES,
            Custom(|request| ROUTE_TABLES.find(request, "AssociationId", "association.route-table-association-id")),
        ],
    ),
    on("CreateEgressOnlyInternetGateway", &[New("egress-only-internet-gateway/"), VPC]),
    on("DeleteEgressOnlyInternetGateway", &[Names("egress-only-internet-gateway/", "EgressOnlyInternetGatewayId")]),
    on("CreateInternetGateway", &[New("internet-gateway/")]),
    on("*InternetGateway", &[Names("internet-gateway/", "InternetGatewayId"), VPC]),
    on("CreateNatGateway", &[New("natgateway/"), ADDRESS, SUBNETS, VPC]),
    on("DeleteNatGateway", &[Names("natgateway/", "NatGatewayId")]),
    on("CreateVpnGateway", &[New("vpn-gateway/")]),
    on("*VpnGateway", &[Names("vpn-gateway/", "VpnGatewayId"), VPC]),
    on("CreateCustomerGateway", &[New("customer-gateway/")]),
    on("DeleteCustomerGateway", &[Names("customer-gateway/", "CustomerGatewayId")]),
    on("CreateTransitGateway", &[New("transit-gateway/")]),
    on("DeleteTransitGateway", &[TRANSIT_GATEWAY]),
    on("CreateTransitGatewayVpcAttachment", &[New("transit-gateway-attachment/"), TRANSIT_GATEWAY, SUBNETS, VPC]),
    on("*TransitGatewayVpcAttachment", &[ATTACHMENT, SUBNETS]),
    on("CreateVpcPeeringConnection", &[New("vpc-peering-connection/"), VPC]),
    on("*VpcPeeringConnection*", &[Names("vpc-peering-connection/", "VpcPeeringConnectionId")]),
    on("CreateVpcEndpoint", &[New("vpc-endpoint/"), VPC, TABLES, SUBNETS, GROUPS]),
    on("ModifyVpcEndpoint DeleteVpcEndpoints", &[ENDPOINTS, TABLES, SUBNETS, GROUPS]),
    on("CreateVpcEndpointServiceConfiguration", &[New("vpc-endpoint-service/")]),
    // Filters of traffic
    on("CreateSecurityGroup", &[New("security-group/"), VPC]),
    on("DeleteSecurityGroup *SecurityGroup*Egress *SecurityGroup*Ingress", &[GROUPS, GROUP_BY_NAME]),
    on("ModifySecurityGroupRules", &[GROUPS, Names("security-group-rule/", "SecurityGroupRules.SecurityGroupRuleId")]),
    on("CreateNetworkAcl", &[New("network-acl/"), VPC]),
    on("DeleteNetworkAcl *NetworkAclEntry", &[ACL]),
    on("ReplaceNetworkAclAssociation", &[ACL, Custom(subnet_of_acl_association)]),
    on("CreateManagedPrefixList", &[New("prefix-list/")]),
    on("*ManagedPrefixList*", &[Names("prefix-list/", "PrefixListId")]),
    // Addresses and interfaces
    on("AllocateAddress", &[New("elastic-ip/")]),
    on("AssociateAddress ReleaseAddress", &[ADDRESS, ADDRESS_BY_IP, INSTANCES, INTERFACE]),
    on(
        "DisassociateAddress",
        &[ADDRESS_BY_IP, Custom(|request| ADDRESSES.find(request, "AssociationId", "association-id"))],
    ),
    on("CreateNetworkInterface", &[New("network-interface/"), SUBNETS, GROUPS]),
    on(
        "DetachNetworkInterface",
        &[Custom(|request| ATTACHMENTS.find(request, "AttachmentId", "attachment.attachment-id"))],
    ),
    on("*NetworkInterface ModifyNetworkInterfaceAttribute", &[INTERFACE, INSTANCES, GROUPS]),
    // Instances
    on(
        "RunInstances",
        &[New("instance/"), New("network-interface/"), SUBNETS, GROUPS, Names("key-pair/", "KeyName"), Custom(image)],
    ),
    on("CreateLaunchTemplate", &[New("launch-template/")]),
    on(
        "*LaunchTemplate CreateLaunchTemplateVersion",
        &[Names("launch-template/", "LaunchTemplateId"), Custom(template_by_name)],
    ),
    on(
        "*KeyPair",
        &[Names("key-pair/", "KeyName"), Custom(|request| of_any_kind(request, request.texts("KeyPairId")))],
    ),
    on("*PlacementGroup", &[Names("placement-group/", "GroupName")]),
    on("CreateCapacityReservation", &[New("capacity-reservation/")]),
    on("CancelCapacityReservation", &[Names("capacity-reservation/", "CapacityReservationId")]),
    on("DeleteVolume", &[Names("volume/", "VolumeId")]),
];

/// A parameter's path may stand in for the id, and then the image isn't known.
fn image(request: &ApiRequest<'_>) -> Vec<String> {
    let id = request.text("ImageId").filter(|id| id.starts_with("ami-")).unwrap_or("ami-*");
    vec![request.arn_in("ec2", ArnForm::WithoutAccount, "image/", id)]
}
