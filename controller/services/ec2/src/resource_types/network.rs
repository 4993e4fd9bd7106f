//! VPCs, subnets, gateways, routes and endpoints.

use drydock_kit::resources::{ResourceType, Run, Step, items, text};
use serde_json::{Value, json};

use super::{create, delete, describe, filters, retag};

/// EC2 turns an endpoint's private DNS on by default, but CloudFormation doesn't.
const HAS_PRIVATE_DNS: bool = false;
const DESTINATIONS: &str = "RouteTableId DestinationCidrBlock DestinationIpv6CidrBlock DestinationPrefixListId";

pub(crate) const TYPES: &[ResourceType] = &super::EXCEPTIONS.with_types([
    ResourceType::new("AWS::EC2::VPC", put_vpc, |run| delete(run, "Vpc")).read(read_vpc),
    ResourceType::new("AWS::EC2::VPCCidrBlock", |run| put_block(run, "Vpc"), |run| delete_block(run, "Vpc")).modifier(),
    ResourceType::new("AWS::EC2::Subnet", put_subnet, |run| delete(run, "Subnet"))
        .replaced_by("Ipv6CidrBlock")
        .read(read_subnet),
    ResourceType::new("AWS::EC2::SubnetCidrBlock", |run| put_block(run, "Subnet"), |run| delete_block(run, "Subnet"))
        .modifier(),
    ResourceType::new(
        "AWS::EC2::InternetGateway",
        |run| put_plain(run, "InternetGateway"),
        |run| delete(run, "InternetGateway"),
    )
    .read(|run| describe(run, "InternetGateway")),
    ResourceType::new(
        "AWS::EC2::EgressOnlyInternetGateway",
        |run| put_plain(run, "EgressOnlyInternetGateway"),
        |run| delete(run, "EgressOnlyInternetGateway"),
    )
    .modifier(),
    ResourceType::new("AWS::EC2::VPNGateway", |run| put_plain(run, "VpnGateway"), |run| delete(run, "VpnGateway"))
        .recorded(),
    ResourceType::new("AWS::EC2::VPCGatewayAttachment", put_attachment, |run| attach(run, "Detach", run.properties))
        .modifier(),
    ResourceType::new("AWS::EC2::NatGateway", |run| put_plain(run, "NatGateway"), |run| delete(run, "NatGateway")),
    ResourceType::new("AWS::EC2::EIP", put_address, |run| {
        if run.has("InstanceId") {
            run.remove("ec2:DisassociateAddress", json!({ "PublicIp": run.id() }))?;
        }
        run.remove("ec2:ReleaseAddress", json!({ "AllocationId": run.attribute("AllocationId") }))
    }),
    ResourceType::new("AWS::EC2::RouteTable", |run| put_plain(run, "RouteTable"), |run| delete(run, "RouteTable"))
        .modifier()
        .read(|run| describe(run, "RouteTable")),
    ResourceType::new("AWS::EC2::Route", put_route, |run| {
        run.remove("ec2:DeleteRoute", run.request(DESTINATIONS, Value::Null))
    })
    .modifier()
    .read(read_route),
    ResourceType::new("AWS::EC2::SubnetRouteTableAssociation", put_association, |run| {
        run.remove("ec2:DisassociateRouteTable", json!({ "AssociationId": run.id() }))
    })
    .modifier(),
    ResourceType::new("AWS::EC2::VPCEndpoint", put_endpoint, |run| {
        run.remove("ec2:DeleteVpcEndpoints", json!({ "VpcEndpointIds": [run.id()] }))
    })
    .modifier()
    .independent(&["ServiceName"])
    .defaults(endpoint_defaults)
    .read(read_endpoint),
    ResourceType::new("AWS::EC2::FlowLog", put_flow_log, |run| {
        run.remove("ec2:DeleteFlowLogs", json!({ "FlowLogIds": [run.id()] }))
    })
    .recorded(),
    ResourceType::new("AWS::EC2::DHCPOptions", put_dhcp_options, |run| delete(run, "DhcpOptions")).recorded(),
    ResourceType::new("AWS::EC2::VPCDHCPOptionsAssociation", put_dhcp_association, |run| {
        run.remove("ec2:AssociateDhcpOptions", run.request("VpcId", json!({ "DhcpOptionsId": "default" })))
    })
    .modifier()
    .recorded(),
]);

/// A resource whose properties are the fields of `Create{noun}`.
pub(super) fn put_plain(run: &Run<'_>, noun: &str) -> Step {
    create(run, &format!("Create{noun}"), || run.request("*", Value::Null), &format!("/{noun}/{noun}Id"))
}

/// Sets the boolean attributes that have changed. Each comes with its default.
fn put_flags(run: &Run<'_>, noun: &str, flags: &[(&str, bool)]) -> Step {
    for (flag, default) in flags.iter().filter(|(flag, _)| run.changed(flag)) {
        run.call(
            &format!("ec2:Modify{noun}Attribute"),
            json!({ format!("{noun}Id"): run.id(), *flag: { "Value": run.or(flag, *default) } }),
        )?;
    }
    Ok(())
}

fn put_vpc(run: &Run<'_>) -> Step {
    create(
        run,
        "CreateVpc",
        || run.request("CidrBlock InstanceTenancy Ipv4IpamPoolId Ipv4NetmaskLength", Value::Null),
        "/Vpc/VpcId",
    )?;
    put_flags(run, "Vpc", &[("EnableDnsSupport", true), ("EnableDnsHostnames", false)])
}

fn each(list: &Value, field: &str) -> Value {
    items(list).iter().map(|item| item[field].clone()).collect()
}

fn read_vpc(run: &Run<'_>) -> Step<Value> {
    let (mut vpc, id) = (describe(run, "Vpc")?, Value::from(run.id()));
    let group = filters(&[("vpc-id", &id), ("group-name", &"default".into())]);
    vpc["DefaultSecurityGroup"] = run.read("ec2:DescribeSecurityGroups", &group, "/SecurityGroups/0/GroupId")?;
    vpc["DefaultNetworkAcl"] = super::security::default_acl(run, &id)?;
    vpc["CidrBlockAssociations"] = each(&vpc["CidrBlockAssociationSet"], "AssociationId");
    vpc["Ipv6CidrBlocks"] = each(&vpc["Ipv6CidrBlockAssociationSet"], "Ipv6CidrBlock");
    Ok(vpc)
}

fn put_block(run: &Run<'_>, noun: &str) -> Step {
    if run.is_new() {
        let response = run.call(&format!("ec2:Associate{noun}CidrBlock"), run.request("*", Value::Null))?;
        let association = response.get("Ipv6CidrBlockAssociation").unwrap_or(&response["CidrBlockAssociation"]);
        run.created(association["AssociationId"].clone(), "Id");
        run.set("Ipv6CidrBlock", association["Ipv6CidrBlock"].clone());
    }
    Ok(())
}

fn delete_block(run: &Run<'_>, noun: &str) -> Step {
    run.remove(&format!("ec2:Disassociate{noun}CidrBlock"), json!({ "AssociationId": run.id() }))
}

fn put_subnet(run: &Run<'_>) -> Step {
    let request =
        || run.request("AvailabilityZone AvailabilityZoneId CidrBlock Ipv6CidrBlock Ipv6Native VpcId", Value::Null);
    create(run, "CreateSubnet", request, "/Subnet/SubnetId")?;
    put_flags(
        run,
        "Subnet",
        &[("MapPublicIpOnLaunch", false), ("AssignIpv6AddressOnCreation", false), ("EnableDns64", false)],
    )
}

fn read_subnet(run: &Run<'_>) -> Step<Value> {
    let mut subnet = describe(run, "Subnet")?;
    subnet["Ipv6CidrBlocks"] = each(&subnet["Ipv6CidrBlockAssociationSet"], "Ipv6CidrBlock");
    subnet["NetworkAclAssociationId"] =
        super::security::acl_association(run, &run.id().into())?["NetworkAclAssociationId"].take();
    Ok(subnet)
}

/// Attaches or detaches the gateway of these properties.
fn attach(run: &Run<'_>, verb: &str, properties: &Value) -> Step {
    let noun = if properties["VpnGatewayId"].is_null() { "InternetGateway" } else { "VpnGateway" };
    let (operation, field) = (format!("ec2:{verb}{noun}"), format!("{noun}Id"));
    let request = json!({ "VpcId": run.get("VpcId"), &field: properties[&field] });
    if verb == "Detach" { run.remove(&operation, request) } else { run.call(&operation, request).map(drop) }
}

fn put_attachment(run: &Run<'_>) -> Step {
    if run.changed("InternetGatewayId VpnGatewayId") {
        if !run.is_new() {
            attach(run, "Detach", run.before)?;
        }
        attach(run, "Attach", run.properties)?;
    }
    run.created(format!("{}|{}", if run.has("VpnGatewayId") { "VPN" } else { "IGW" }, text(run.get("VpcId"))), "");
    Ok(())
}

fn put_address(run: &Run<'_>) -> Step {
    if run.is_new() {
        let mut address =
            run.call("ec2:AllocateAddress", run.request("Domain NetworkBorderGroup PublicIpv4Pool", Value::Null))?;
        run.created(address["PublicIp"].take(), "PublicIp");
        run.set("AllocationId", address["AllocationId"].take());
    }
    if run.changed("InstanceId") && run.has("InstanceId") {
        run.call(
            "ec2:AssociateAddress",
            run.request("InstanceId", json!({ "AllocationId": run.attribute("AllocationId") })),
        )?;
    } else if run.changed("InstanceId") {
        run.remove("ec2:DisassociateAddress", json!({ "PublicIp": run.id() }))?;
    }
    retag(run, &text(&run.attribute("AllocationId")))
}

fn destination(run: &Run<'_>) -> String {
    DESTINATIONS.split(' ').skip(1).map(|property| text(run.get(property))).collect()
}

fn put_route(run: &Run<'_>) -> Step {
    run.call(if run.is_new() { "ec2:CreateRoute" } else { "ec2:ReplaceRoute" }, run.request("*", Value::Null))?;
    run.created(format!("{}|{}", text(run.get("RouteTableId")), destination(run)), "");
    run.set("CidrBlock", destination(run));
    Ok(())
}

fn read_route(run: &Run<'_>) -> Step<Value> {
    let routes = run.read(
        "ec2:DescribeRouteTables",
        &json!({ "RouteTableIds": [run.get("RouteTableId")] }),
        "/RouteTables/0/Routes",
    )?;
    let found =
        items(&routes).iter().find(|route| DESTINATIONS.split(' ').any(|field| route[field] == destination(run)));
    found.cloned().ok_or_else(|| run.missing())
}

fn put_association(run: &Run<'_>) -> Step {
    let id = if run.is_new() {
        run.call("ec2:AssociateRouteTable", run.request("RouteTableId SubnetId", Value::Null))?["AssociationId"].take()
    } else {
        run.call("ec2:ReplaceRouteTableAssociation", run.request("RouteTableId", json!({ "AssociationId": run.id() })))?
            ["NewAssociationId"]
            .take()
    };
    run.created(id, "Id");
    Ok(())
}

fn endpoint_defaults(run: &Run<'_>) -> Value {
    let vpc = run.properties["VpcId"].as_str().filter(|_| run.properties["VpcEndpointType"] == "Interface");
    json!({ "PrivateDnsEnabled": HAS_PRIVATE_DNS, "SecurityGroupIds": vpc.map(|vpc| super::default_groups(run, vpc)) })
}

fn put_endpoint(run: &Run<'_>) -> Step {
    const SETTINGS: &str = "DnsOptions IpAddressType PolicyDocument$ PrivateDnsEnabled";
    let fields =
        format!("RouteTableIds SecurityGroupIds ServiceName ServiceRegion SubnetIds VpcEndpointType VpcId {SETTINGS}");
    create(
        run,
        "CreateVpcEndpoint",
        || run.request(&fields, json!({ "PrivateDnsEnabled": HAS_PRIVATE_DNS })),
        "/VpcEndpoint/VpcEndpointId",
    )?;
    if !run.is_new() {
        let mut request = run.changes(SETTINGS, json!({ "VpcEndpointId": run.id() }));
        if run.changed("PolicyDocument") && !run.has("PolicyDocument") {
            request["ResetPolicy"] = true.into();
        }
        for list in ["RouteTableIds", "SecurityGroupIds", "SubnetIds"] {
            (request[format!("Add{list}")], request[format!("Remove{list}")]) =
                (json!(run.added(list)), json!(run.removed(list)));
        }
        run.call("ec2:ModifyVpcEndpoint", request)?;
    }
    Ok(())
}

fn read_endpoint(run: &Run<'_>) -> Step<Value> {
    let mut endpoint = describe(run, "VpcEndpoint")?;
    endpoint["DnsEntries"] = items(&endpoint["DnsEntries"])
        .iter()
        .map(|entry| format!("{}:{}", text(&entry["HostedZoneId"]), text(&entry["DnsName"])))
        .collect();
    Ok(endpoint)
}

fn put_flow_log(run: &Run<'_>) -> Step {
    let fixed = json!({ "ResourceIds": [run.get("ResourceId")] });
    create(run, "CreateFlowLogs", || run.request("*", fixed), "/FlowLogIds/0")
}

fn put_dhcp_options(run: &Run<'_>) -> Step {
    let keys = [
        ("DomainName", "domain-name"),
        ("DomainNameServers", "domain-name-servers"),
        ("NetbiosNameServers", "netbios-name-servers"),
        ("NetbiosNodeType", "netbios-node-type"),
        ("NtpServers", "ntp-servers"),
    ];
    let values = |value: &Value| if value.is_array() { value.clone() } else { json!([text(value)]) };
    let all = keys
        .iter()
        .filter(|(property, _)| run.has(property))
        .map(|(property, key)| json!({ "Key": key, "Values": values(run.get(property)) }));
    create(
        run,
        "CreateDhcpOptions",
        || json!({ "DhcpConfigurations": all.collect::<Value>() }),
        "/DhcpOptions/DhcpOptionsId",
    )
}

fn put_dhcp_association(run: &Run<'_>) -> Step {
    run.call("ec2:AssociateDhcpOptions", run.request("DhcpOptionsId VpcId", Value::Null))?;
    run.created(run.get("VpcId").clone(), "");
    Ok(())
}
