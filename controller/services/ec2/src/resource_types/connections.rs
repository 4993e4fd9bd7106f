//! Prefix lists, and the recorded resources that connect a VPC with other networks.

use drydock_kit::resources::{ResourceType, Run, Step, entries, items};
use serde_json::{Value, json};

use super::{create, delete};

pub(crate) const TYPES: &[ResourceType] = &super::EXCEPTIONS.with_types([
    ResourceType::new("AWS::EC2::PrefixList", put_prefix_list, |run| {
        run.remove("ec2:DeleteManagedPrefixList", json!({ "PrefixListId": run.id() }))
    })
    .read(read_prefix_list),
    ResourceType::new("AWS::EC2::VPCPeeringConnection", put_peering, |run| delete(run, "VpcPeeringConnection"))
        .recorded(),
    ResourceType::new("AWS::EC2::TransitGateway", put_transit_gateway, |run| delete(run, "TransitGateway")).recorded(),
    ResourceType::new("AWS::EC2::TransitGatewayAttachment", put_attachment, delete_attachment)
        .modifier()
        .independent(&["Options"])
        .defaults(|run| run.defaults_of("ec2:CreateTransitGatewayVpcAttachment", "", Value::Null))
        .recorded(),
    ResourceType::new("AWS::EC2::TransitGatewayVpcAttachment", put_attachment, delete_attachment)
        .modifier()
        .independent(&["Options"])
        .defaults(|run| run.defaults_of("ec2:CreateTransitGatewayVpcAttachment", "", Value::Null))
        .recorded(),
    ResourceType::new("AWS::EC2::NetworkInterface", put_interface, |run| delete(run, "NetworkInterface"))
        .defaults(interface_defaults)
        .read(read_interface)
        .recorded(),
    ResourceType::new("AWS::EC2::NetworkInterfaceAttachment", attach_interface, |run| {
        run.remove("ec2:DetachNetworkInterface", json!({ "AttachmentId": run.id() }))
    })
    .modifier()
    .recorded(),
    ResourceType::new("AWS::EC2::EIPAssociation", associate_address, |run| {
        run.remove("ec2:DisassociateAddress", json!({ "AssociationId": run.id() }))
    })
    .modifier()
    .recorded(),
    ResourceType::new("AWS::EC2::VPCEndpointService", put_service, |run| {
        run.remove("ec2:DeleteVpcEndpointServiceConfigurations", json!({ "ServiceIds": [run.id()] }))
    })
    .modifier()
    .defaults(|run| run.defaults_of("ec2:CreateVpcEndpointServiceConfiguration", "", Value::Null))
    .recorded(),
    ResourceType::new("AWS::EC2::VPCEndpointServicePermissions", put_permissions, |run| {
        let request = run.request("ServiceId AllowedPrincipals>RemoveAllowedPrincipals", Value::Null);
        run.remove("ec2:ModifyVpcEndpointServicePermissions", request)
    })
    .modifier()
    .recorded(),
    ResourceType::new("AWS::EC2::VPNGatewayRoutePropagation", put_propagation, |run| {
        propagate(run, "Disable", run.properties)
    })
    .recorded(),
]);

/// Adds the fields `Add{list}` and `Remove{list}` for each of these properties, which are separated by spaces.
fn with_list_changes(run: &Run<'_>, lists: &str, mut request: Value) -> Value {
    for list in lists.split(' ') {
        request[format!("Add{list}")] = json!(run.added(list));
        request[format!("Remove{list}")] = json!(run.removed(list));
    }
    request
}

fn put_prefix_list(run: &Run<'_>) -> Step {
    let capacity = run.or("MaxEntries", items(run.get("Entries")).len().max(1));
    create(
        run,
        "CreateManagedPrefixList",
        || run.request("AddressFamily Entries PrefixListName", json!({ "MaxEntries": capacity })),
        "/PrefixList/PrefixListId",
    )?;
    if run.updated("Entries MaxEntries PrefixListName") {
        let removed: Value = run.removed("Entries").iter().map(|entry| json!({ "Cidr": entry["Cidr"] })).collect();
        let fixed = json!({ "PrefixListId": run.id(), "MaxEntries": capacity, "AddEntries": run.added("Entries"), "RemoveEntries": removed });
        run.call("ec2:ModifyManagedPrefixList", run.request("PrefixListName", fixed))?;
    }
    Ok(())
}

fn read_prefix_list(run: &Run<'_>) -> Step<Value> {
    let mut list =
        run.read("ec2:DescribeManagedPrefixLists", &json!({ "PrefixListIds": [run.id()] }), "/PrefixLists/0")?;
    list["Arn"] = list["PrefixListArn"].take();
    Ok(list)
}

fn put_peering(run: &Run<'_>) -> Step {
    let request = || run.request("PeerOwnerId PeerRegion PeerVpcId VpcId", Value::Null);
    create(run, "CreateVpcPeeringConnection", request, "/VpcPeeringConnection/VpcPeeringConnectionId")?;
    run.call("ec2:AcceptVpcPeeringConnection", json!({ "VpcPeeringConnectionId": run.id() })).map(drop)
}

fn put_transit_gateway(run: &Run<'_>) -> Step {
    const OPTIONS: &str = "AmazonSideAsn AutoAcceptSharedAttachments DefaultRouteTableAssociation DefaultRouteTablePropagation DnsSupport \
                           MulticastSupport SecurityGroupReferencingSupport TransitGatewayCidrBlocks VpnEcmpSupport";
    let request = || run.request("Description", json!({ "Options": run.request(OPTIONS, Value::Null) }));
    create(run, "CreateTransitGateway", request, "/TransitGateway/TransitGatewayId")?;
    run.set("TransitGatewayArn", run.arn("ec2", &format!("transit-gateway/{}", run.id())));
    Ok(())
}

fn put_attachment(run: &Run<'_>) -> Step {
    let request = || run.request("Options SubnetIds TransitGatewayId VpcId", Value::Null);
    create(
        run,
        "CreateTransitGatewayVpcAttachment",
        request,
        "/TransitGatewayVpcAttachment/TransitGatewayAttachmentId",
    )?;
    if run.updated("Options SubnetIds") {
        let request = run.request("Options", json!({ "TransitGatewayAttachmentId": run.id() }));
        run.call("ec2:ModifyTransitGatewayVpcAttachment", with_list_changes(run, "SubnetIds", request))?;
    }
    Ok(())
}

fn delete_attachment(run: &Run<'_>) -> Step {
    run.remove("ec2:DeleteTransitGatewayVpcAttachment", json!({ "TransitGatewayAttachmentId": run.id() }))
}

fn interface_defaults(run: &Run<'_>) -> Value {
    let vpc = run.properties["SubnetId"].as_str().map(|subnet| run.query.state.vpc_of(subnet));
    json!({ "GroupSet": vpc.map(|vpc| super::default_groups(run, &vpc)) })
}

fn put_interface(run: &Run<'_>) -> Step {
    let request = || run.request("PrivateIpAddress PrivateIpAddresses SubnetId", Value::Null);
    create(run, "CreateNetworkInterface", request, "/NetworkInterface/NetworkInterfaceId")?;
    let mut request = run.request("GroupSet>Groups", json!({ "NetworkInterfaceId": run.id() }));
    let attributes = run.request("Description SourceDestCheck", json!({ "Description": "", "SourceDestCheck": true }));
    for (name, value) in entries(&attributes) {
        request[name] = json!({ "Value": value });
    }
    run.call("ec2:ModifyNetworkInterfaceAttribute", request).map(drop)
}

fn read_interface(run: &Run<'_>) -> Step<Value> {
    let mut interface = super::describe(run, "NetworkInterface")?;
    interface["Tags"] = interface["TagSet"].take();
    interface["PrimaryPrivateIpAddress"] = interface["PrivateIpAddress"].clone();
    Ok(interface)
}

fn attach_interface(run: &Run<'_>) -> Step {
    create(
        run,
        "AttachNetworkInterface",
        || run.request("DeviceIndex# InstanceId NetworkInterfaceId", Value::Null),
        "/AttachmentId",
    )
}

fn associate_address(run: &Run<'_>) -> Step {
    create(run, "AssociateAddress", || run.request("EIP>PublicIp *", Value::Null), "/AssociationId")
}

fn put_service(run: &Run<'_>) -> Step {
    const LISTS: &str = "NetworkLoadBalancerArns SupportedIpAddressTypes SupportedRegions";
    let fields = format!("AcceptanceRequired {LISTS}");
    create(
        run,
        "CreateVpcEndpointServiceConfiguration",
        || run.request(&fields, Value::Null),
        "/ServiceConfiguration/ServiceId",
    )?;
    if run.updated(&fields) {
        let request = run.request("AcceptanceRequired", json!({ "ServiceId": run.id() }));
        run.call("ec2:ModifyVpcEndpointServiceConfiguration", with_list_changes(run, LISTS, request))?;
    }
    Ok(())
}

fn put_permissions(run: &Run<'_>) -> Step {
    let request = with_list_changes(run, "AllowedPrincipals", run.request("ServiceId", Value::Null));
    run.call("ec2:ModifyVpcEndpointServicePermissions", request)?;
    run.created(run.get("ServiceId").clone(), "");
    Ok(())
}

fn propagate(run: &Run<'_>, verb: &str, properties: &Value) -> Step {
    for table in items(&properties["RouteTableIds"]) {
        run.call(
            &format!("ec2:{verb}VgwRoutePropagation"),
            json!({ "RouteTableId": table, "GatewayId": properties["VpnGatewayId"] }),
        )?;
    }
    Ok(())
}

fn put_propagation(run: &Run<'_>) -> Step {
    if run.changed("RouteTableIds VpnGatewayId") {
        propagate(run, "Disable", run.before)?;
        propagate(run, "Enable", run.properties)?;
    }
    run.created(run.name, "Id");
    Ok(())
}
