//! VPCs with all that is in them: as Terraform makes it, and as it is refused.

use drydock_state::{Command, Outcome};
use drydock_world::World;
use drydock_world::ec2::{ask, by, done, made, subnet};
use serde_json::{Value, json};

/// A region with a cluster, and a VPC in it.
pub(crate) fn world() -> (World, String) {
    let mut world = crate::world();
    assert_eq!(world.apply(Command::NewEpoch), Outcome::Done);
    world.cluster("default");
    let vpc = made(&mut world, "CreateVpc", json!({ "CidrBlock": "10.10.0.0/16" }), "/Vpc/VpcId");
    (world, vpc)
}

fn snapshot_is_whole(world: &World) {
    assert_eq!(world.reimported(), world.state);
}

#[test]
fn a_vpc_is_born_with_its_parts_and_leaves_nothing() {
    let mut world = crate::world();
    world.apply(Command::NewEpoch);
    world.cluster("default");
    let before = world.state.digest();
    let tags = json!([{ "ResourceType": "vpc", "Tags": [{ "Key": "Name", "Value": "shop" }] }]);
    let asked = json!({ "CidrBlock": "10.10.7.1/16", "AmazonProvidedIpv6CidrBlock": true, "TagSpecifications": tags });
    let one = done(&mut world, "CreateVpc", asked)["Vpc"].clone();
    assert_eq!(
        (&one["CidrBlock"], &one["State"], &one["IsDefault"]),
        (&json!("10.10.0.0/16"), &json!("available"), &json!(false))
    );
    let range6 = one["Ipv6CidrBlockAssociationSet"][0]["Ipv6CidrBlock"].as_str().unwrap().to_owned();
    assert!(range6.starts_with("2001:db8:") && range6.ends_with("::/56") || range6.ends_with("/56"), "{range6}");
    let vpc = one["VpcId"].as_str().unwrap().to_owned();
    assert_eq!(done(&mut world, "DescribeVpcs", by("tag:Name", "sh*"))["Vpcs"], json!([one]));
    let attribute = |name: &str| json!({ "VpcId": vpc, "Attribute": name });
    let hostnames = attribute("enableDnsHostnames");
    let value = |world: &mut World| {
        done(world, "DescribeVpcAttribute", hostnames.clone())["EnableDnsHostnames"]["Value"].clone()
    };
    assert_eq!(value(&mut world), json!(false));
    done(&mut world, "ModifyVpcAttribute", json!({ "VpcId": vpc, "EnableDnsHostnames": { "Value": true } }));
    assert_eq!(value(&mut world), json!(true));

    let filters = |more: (&str, &str)| json!({ "Filters": [{ "Name": "vpc-id", "Values": [vpc] }, { "Name": more.0, "Values": [more.1] }] });
    let table =
        done(&mut world, "DescribeRouteTables", filters(("association.main", "true")))["RouteTables"][0].clone();
    assert_eq!(
        (&table["Routes"][0]["GatewayId"], &table["Routes"][0]["State"]),
        (&json!("local"), &json!("active")),
        "{table}"
    );
    let acl = done(&mut world, "DescribeNetworkAcls", filters(("default", "true")))["NetworkAcls"][0].clone();
    assert_eq!(
        acl["Entries"].as_array().unwrap().len(),
        8,
        "each way one that lets through and one that doesn't, for both: {acl}"
    );
    let group =
        done(&mut world, "DescribeSecurityGroups", filters(("group-name", "default")))["SecurityGroups"][0].clone();
    assert_eq!(group["IpPermissions"][0]["UserIdGroupPairs"][0]["GroupId"], group["GroupId"], "{group}");
    snapshot_is_whole(&world);

    done(&mut world, "DeleteVpc", json!({ "VpcId": vpc }));
    assert_eq!(world.state.digest(), before, "nothing of it is left");
    let gone = ask(&mut world, "DescribeVpcs", &json!({ "VpcIds": [vpc] })).unwrap_err();
    assert_eq!(gone, format!("InvalidVpcID.NotFound: The vpc ID '{vpc}' does not exist"));
}

/// What a stack with public and private subnets makes, and how it goes again: each thing only when nothing needs it.
#[test]
fn a_stack_comes_and_goes_in_its_order() {
    let (mut world, vpc) = world();
    let before = world.state.digest();
    let w = &mut world;
    let (a, b) = (subnet(w, &vpc, "10.10.0.0/24", "eu-west-1a"), subnet(w, &vpc, "10.10.1.0/24", "eu-west-1b"));
    done(w, "ModifySubnetAttribute", json!({ "SubnetId": a, "MapPublicIpOnLaunch": { "Value": true } }));
    let found = done(w, "DescribeSubnets", json!({ "SubnetIds": [a] }))["Subnets"][0].clone();
    assert_eq!((&found["MapPublicIpOnLaunch"], &found["VpcId"]), (&json!(true), &json!(vpc)));
    let gateway = made(w, "CreateInternetGateway", json!({}), "/InternetGateway/InternetGatewayId");
    let attach = json!({ "InternetGatewayId": gateway, "VpcId": vpc });
    done(w, "AttachInternetGateway", attach.clone());
    let attachment = done(w, "DescribeInternetGateways", by("attachment.vpc-id", &vpc));
    assert_eq!(attachment["InternetGateways"][0]["Attachments"][0]["State"], "available");
    let table = made(w, "CreateRouteTable", json!({ "VpcId": vpc }), "/RouteTable/RouteTableId");
    let route = json!({ "RouteTableId": table, "DestinationCidrBlock": "0.0.0.0/0", "GatewayId": gateway });
    done(w, "CreateRoute", route);
    let associate = json!({ "RouteTableId": table, "SubnetId": a });
    let association = made(w, "AssociateRouteTable", associate, "/AssociationId");
    let elastic = made(w, "AllocateAddress", json!({ "Domain": "vpc" }), "/AllocationId");
    let nat = json!({ "SubnetId": a, "AllocationId": elastic });
    let nat = made(w, "CreateNatGateway", nat, "/NatGateway/NatGatewayId");
    let has = done(w, "DescribeAddresses", json!({ "AllocationIds": [elastic] }))["Addresses"][0].clone();
    let interface = done(w, "DescribeNetworkInterfaces", by("subnet-id", &a))["NetworkInterfaces"][0].clone();
    assert_eq!(has["NetworkInterfaceId"], interface["NetworkInterfaceId"]);
    assert_eq!(interface["Description"], format!("Interface for NAT Gateway {nat}"));
    let leads = |w: &mut World| {
        done(w, "DescribeRouteTables", json!({ "RouteTableIds": [table] }))["RouteTables"][0]["Routes"].clone()
    };
    assert_eq!((leads(w)[1]["GatewayId"].clone(), leads(w)[1]["State"].clone()), (json!(gateway), json!("active")));

    let refused = |w: &mut World, operation: &str, request: Value, text: &str| {
        let said = ask(w, operation, &request).unwrap_err();
        assert_eq!(said, format!("DependencyViolation: {text}"), "{operation}");
    };
    let needed = |what: &str, id: &str| format!("The {what} '{id}' has dependencies and cannot be deleted.");
    refused(w, "DeleteVpc", json!({ "VpcId": vpc }), &needed("vpc", &vpc));
    refused(w, "DeleteSubnet", json!({ "SubnetId": a }), &needed("subnet", &a));
    refused(w, "DeleteInternetGateway", json!({ "InternetGatewayId": gateway }), &needed("internetGateway", &gateway));
    refused(w, "DeleteRouteTable", json!({ "RouteTableId": table }), &needed("routeTable", &table));
    let mapped =
        "has some mapped public address(es). Please unmap those public address(es) before detaching the gateway.";
    refused(w, "DetachInternetGateway", attach.clone(), &format!("Network {vpc} {mapped}"));
    let release = json!({ "AllocationId": elastic });
    let said = ask(w, "ReleaseAddress", &release).unwrap_err();
    assert_eq!(said, format!("InvalidIPAddress.InUse: Address {} is in use.", has["PublicIp"].as_str().unwrap()));

    done(w, "DeleteNatGateway", json!({ "NatGatewayId": nat }));
    let state = |w: &mut World| done(w, "DescribeNatGateways", json!({}))["NatGateways"].clone();
    assert_eq!(state(w)[0]["State"], "deleted", "for those who wait for that");
    done(w, "ReleaseAddress", release);
    done(w, "DetachInternetGateway", attach);
    assert_eq!(leads(w)[1]["State"], "blackhole");
    done(w, "DeleteInternetGateway", json!({ "InternetGatewayId": gateway }));
    done(w, "DisassociateRouteTable", json!({ "AssociationId": association }));
    done(w, "DeleteRoute", json!({ "RouteTableId": table, "DestinationCidrBlock": "0.0.0.0/0" }));
    done(w, "DeleteRouteTable", json!({ "RouteTableId": table }));
    done(w, "DeleteSubnet", json!({ "SubnetId": a }));
    done(w, "DeleteSubnet", json!({ "SubnetId": b }));
    // Whoever makes one after an hour hears no more of it.
    w.now += 3_600_001;
    assert_eq!(
        ask(w, "DescribeNatGateways", &json!({ "NatGatewayIds": [nat] })).unwrap_err(),
        format!("NatGatewayNotFound: The NAT gateway ID '{nat}' does not exist")
    );
    let one = subnet(w, &vpc, "10.10.0.0/24", "eu-west-1a");
    let private = json!({ "SubnetId": one, "ConnectivityType": "private" });
    let other = made(w, "CreateNatGateway", private, "/NatGateway/NatGatewayId");
    assert_eq!(state(w).as_array().unwrap().len(), 1);
    done(w, "DeleteNatGateway", json!({ "NatGatewayId": other }));
    done(w, "DeleteSubnet", json!({ "SubnetId": one }));
    assert_ne!(w.state.digest(), before, "it is still told");
    snapshot_is_whole(w);
}

#[test]
fn what_doesn_t_fit_is_refused_in_aws_s_words() {
    let (mut world, vpc) = world();
    let w = &mut world;
    let one = subnet(w, &vpc, "10.10.0.0/24", "eu-west-1a");
    let default = done(w, "DescribeVpcs", by("is-default", "true"))["Vpcs"][0]["VpcId"].as_str().unwrap().to_owned();
    let main = done(w, "DescribeRouteTables", by("vpc-id", &vpc))["RouteTables"][0]["RouteTableId"].clone();
    let in_vpc = |range: &str, zone: &str| json!({ "VpcId": vpc, "CidrBlock": range, "AvailabilityZone": zone });
    for (operation, request, expected) in [
        ("CreateVpc", json!({ "CidrBlock": "10.0.0.0/8" }), "InvalidVpc.Range: The CIDR '10.0.0.0/8' is invalid.".to_owned()),
        ("CreateVpc", json!({}), "MissingParameter: The request must contain the parameter CidrBlock".to_owned()),
        ("CreateVpc", json!({ "CidrBlock": "10.0.0.0/16", "DryRun": true }), "DryRunOperation: Request would have succeeded, but DryRun flag is set.".to_owned()),
        ("CreateVpc", json!({ "CidrBlock": "10.0.0.0/16", "Ipv4IpamPoolId": "x" }), "UnsupportedOperation: Drydock doesn't support Ipv4IpamPoolId: leave it out.".to_owned()),
        ("CreateSubnet", in_vpc("10.10.0.128/25", "eu-west-1a"), "InvalidSubnet.Conflict: The CIDR '10.10.0.128/25' conflicts with another subnet".to_owned()),
        ("CreateSubnet", in_vpc("10.11.0.0/24", "eu-west-1a"), "InvalidSubnet.Range: The CIDR '10.11.0.0/24' is invalid.".to_owned()),
        ("CreateSubnet", in_vpc("10.10.1.0/24", "eu-west-1x"), "InvalidParameterValue: Value (eu-west-1x) for parameter availabilityZone is invalid. Subnets can currently only be created in the following availability zones: eu-west-1a, eu-west-1b, eu-west-1c.".to_owned()),
        ("CreateSubnet", json!({ "VpcId": "vpc-1", "CidrBlock": "10.10.1.0/24" }), "InvalidVpcID.NotFound: The vpc ID 'vpc-1' does not exist".to_owned()),
        ("DeleteVpc", json!({ "VpcId": default }), format!("DependencyViolation: The vpc '{default}' has dependencies and cannot be deleted.")),
        ("AttachInternetGateway", json!({ "InternetGatewayId": "igw-1", "VpcId": vpc }), "InvalidInternetGatewayID.NotFound: The internetGateway ID 'igw-1' does not exist".to_owned()),
        ("CreateRoute", json!({ "RouteTableId": main, "DestinationCidrBlock": "0.0.0.0/0", "GatewayId": "igw-1" }), "InvalidGatewayID.NotFound: The gateway ID 'igw-1' does not exist".to_owned()),
        ("DeleteRoute", json!({ "RouteTableId": main, "DestinationCidrBlock": "0.0.0.0/0" }), format!("InvalidRoute.NotFound: no route with destination-cidr-block 0.0.0.0/0 in route table {}", main.as_str().unwrap())),
        ("DescribeRouteTables", json!({ "RouteTableIds": ["rtb-1"] }), "InvalidRouteTableID.NotFound: The routeTable ID 'rtb-1' does not exist".to_owned()),
        ("AssociateRouteTable", json!({ "RouteTableId": "rtb-1", "SubnetId": one }), "InvalidRouteTableID.NotFound: The routeTable ID 'rtb-1' does not exist".to_owned()),
        ("CreateTags", json!({ "Resources": [vpc], "Tags": [{ "Key": "aws:x" }] }), "InvalidParameterValue: Tag keys starting with 'aws:' are reserved for internal use".to_owned()),
        ("CreateTags", json!({ "Resources": ["i-1"], "Tags": [{ "Key": "x" }] }), "InvalidID: The ID 'i-1' is not valid".to_owned()),
        ("CreateVpcEndpoint", json!({ "VpcId": vpc, "ServiceName": "com.amazonaws.eu-west-1.ecr.api" }), "InvalidServiceName: The Vpc Endpoint Service 'com.amazonaws.eu-west-1.ecr.api' does not exist".to_owned()),
        ("ReleaseAddress", json!({ "AllocationId": "eipalloc-1" }), "InvalidAllocationID.NotFound: The allocation ID 'eipalloc-1' does not exist".to_owned()),
        ("DisassociateAddress", json!({ "AssociationId": "eipassoc-1" }), "InvalidAssociationID.NotFound: The association ID 'eipassoc-1' does not exist".to_owned()),
        ("DeleteNetworkAclEntry", json!({ "NetworkAclId": "acl-1", "RuleNumber": 1, "Egress": true }), "InvalidNetworkAclID.NotFound: The networkAcl ID 'acl-1' does not exist".to_owned()),
    ] {
        assert_eq!(ask(w, operation, &request).unwrap_err(), expected, "{operation} {request}");
    }
}

#[test]
fn ipv6_blocks_foreign_route_tables_and_nat_gateways_are_refused_as_in_real_accounts() {
    let (mut world, other) = world();
    let w = &mut world;
    let vpc =
        done(w, "CreateVpc", json!({ "CidrBlock": "10.20.0.0/16", "AmazonProvidedIpv6CidrBlock": true }))["Vpc"].take();
    let first = vpc["Ipv6CidrBlockAssociationSet"][0]["Ipv6CidrBlock"].as_str().unwrap().replace("/56", "");
    let subnet =
        |range: &str, range6: &str| json!({ "VpcId": vpc["VpcId"], "CidrBlock": range, "Ipv6CidrBlock": range6 });
    let id = made(w, "CreateSubnet", subnet("10.20.0.0/24", &format!("{first}/64")), "/Subnet/SubnetId");
    let table = made(w, "CreateRouteTable", json!({ "VpcId": other }), "/RouteTable/RouteTableId");
    let next = |range6: &str| subnet("10.20.1.0/24", range6);
    for (operation, request, code, part) in [
        ("CreateSubnet", next(&format!("{first}/63")), "InvalidParameterValue", "parameter ipv6-cidr-block"),
        ("CreateSubnet", next(&format!("{first}/65")), "InvalidParameterValue", "parameter ipv6-cidr-block"),
        ("CreateSubnet", next("2600:1f18::/64"), "InvalidSubnet.Range", "The IPv6 CIDR '2600:1f18::/64' is invalid."),
        ("CreateSubnet", next(&format!("{first}/64")), "InvalidSubnet.Conflict", "conflicts with another subnet"),
        (
            "AssociateRouteTable",
            json!({ "RouteTableId": table, "SubnetId": id }),
            "InvalidParameterValue",
            "different networks",
        ),
        ("CreateNatGateway", json!({ "SubnetId": id }), "MissingParameter", "AllocationId is required"),
    ] {
        let refusal = ask(w, operation, &request).unwrap_err();
        assert!(refusal.starts_with(code) && refusal.contains(part), "{request}: {refusal}");
    }
}

#[test]
fn another_table_becomes_the_main_one() {
    let (mut world, vpc) = world();
    let w = &mut world;
    let main = |w: &mut World| {
        let request = json!({ "Filters": [{ "Name": "vpc-id", "Values": [vpc] }, { "Name": "association.main", "Values": ["true"] }] });
        done(w, "DescribeRouteTables", request)["RouteTables"][0].clone()
    };
    let (first, id) = (main(w), made(w, "CreateRouteTable", json!({ "VpcId": vpc }), "/RouteTable/RouteTableId"));
    let association = first["Associations"][0]["RouteTableAssociationId"].clone();
    let replace = json!({ "AssociationId": association, "RouteTableId": id });
    let new = made(w, "ReplaceRouteTableAssociation", replace.clone(), "/NewAssociationId");
    assert_eq!(main(w)["RouteTableId"], id);
    assert!(ask(w, "ReplaceRouteTableAssociation", &replace).unwrap_err().starts_with("InvalidAssociationID.NotFound"));
    done(w, "ReplaceRouteTableAssociation", json!({ "AssociationId": new, "RouteTableId": first["RouteTableId"] }));
    done(w, "DeleteRouteTable", json!({ "RouteTableId": id }));
    done(w, "DeleteVpc", json!({ "VpcId": vpc }));
}

/// The default VPC's own parts are read from its id until somebody changes them.
#[test]
fn the_default_vpc_s_parts_can_be_changed() {
    let (mut world, _) = world();
    let w = &mut world;
    let vpc = w.state.vpc_id();
    let table = done(w, "DescribeRouteTables", by("vpc-id", &vpc))["RouteTables"][0].clone();
    assert_eq!(
        (&table["Associations"][0]["Main"], &table["Routes"][1]["State"]),
        (&json!(true), &json!("active")),
        "{table}"
    );
    done(w, "DeleteRoute", json!({ "RouteTableId": table["RouteTableId"], "DestinationCidrBlock": "0.0.0.0/0" }));
    let subnet = done(w, "DescribeSubnets", by("vpc-id", &vpc))["Subnets"][0]["SubnetId"].clone();
    done(w, "ModifySubnetAttribute", json!({ "SubnetId": subnet, "MapPublicIpOnLaunch": { "Value": false } }));
    let acl = done(w, "DescribeNetworkAcls", by("vpc-id", &vpc))["NetworkAcls"][0].clone();
    assert_eq!(acl["Associations"].as_array().unwrap().len(), 3, "{acl}");
    done(w, "DeleteNetworkAclEntry", json!({ "NetworkAclId": acl["NetworkAclId"], "RuleNumber": 100, "Egress": true }));
    done(w, "CreateTags", json!({ "Resources": [vpc, subnet], "Tags": [{ "Key": "a", "Value": "b" }] }));

    let table = done(w, "DescribeRouteTables", by("vpc-id", &vpc))["RouteTables"][0].clone();
    assert_eq!(table["Routes"].as_array().unwrap().len(), 1, "{table}");
    let found = done(w, "DescribeSubnets", by("tag:a", "b"))["Subnets"][0].clone();
    assert_eq!(
        (&found["SubnetId"], &found["MapPublicIpOnLaunch"], &found["DefaultForAz"]),
        (&subnet, &json!(false), &json!(true))
    );
    let entries = done(w, "DescribeNetworkAcls", by("vpc-id", &vpc))["NetworkAcls"][0]["Entries"].clone();
    assert_eq!(entries.as_array().unwrap().len(), 3, "{entries}");
    assert_eq!(done(w, "DescribeTags", by("resource-type", "vpc"))["Tags"][0]["Value"], "b");
    let stays = ask(w, "DeleteSubnet", &json!({ "SubnetId": subnet })).unwrap_err();
    assert!(stays.starts_with("UnsupportedOperation: ") && stays.ends_with("it stays."), "{stays}");
    snapshot_is_whole(w);
}

#[test]
fn who_asks_again_with_his_token_gets_the_same() {
    let (mut world, vpc) = world();
    let w = &mut world;
    let request = json!({ "VpcId": vpc, "ClientToken": "once" });
    let id = made(w, "CreateRouteTable", request.clone(), "/RouteTable/RouteTableId");
    assert_eq!(made(w, "CreateRouteTable", request.clone(), "/RouteTable/RouteTableId"), id);
    let other = json!({ "VpcId": w.state.vpc_id(), "ClientToken": "once" });
    assert!(ask(w, "CreateRouteTable", &other).unwrap_err().starts_with("IdempotentParameterMismatch: "));
    done(w, "DeleteRouteTable", json!({ "RouteTableId": id }));
    assert_ne!(made(w, "CreateRouteTable", request, "/RouteTable/RouteTableId"), id, "what is gone is made anew");
}

#[test]
fn endpoints_have_routes_or_interfaces() {
    let (mut world, vpc) = world();
    let w = &mut world;
    let one = subnet(w, &vpc, "10.10.0.0/24", "eu-west-1a");
    let table = done(w, "DescribeRouteTables", by("vpc-id", &vpc))["RouteTables"][0]["RouteTableId"].clone();
    let s3 = json!({ "VpcId": vpc, "ServiceName": "com.amazonaws.eu-west-1.s3", "RouteTableIds": [table] });
    let s3 = made(w, "CreateVpcEndpoint", s3, "/VpcEndpoint/VpcEndpointId");
    let list = done(w, "DescribePrefixLists", by("prefix-list-name", "*.s3"))["PrefixLists"][0]["PrefixListId"].clone();
    let routes =
        done(w, "DescribeRouteTables", json!({ "RouteTableIds": [table] }))["RouteTables"][0]["Routes"].clone();
    assert_eq!((&routes[1]["GatewayId"], &routes[1]["DestinationPrefixListId"]), (&json!(s3), &list));
    let ecr = json!({ "VpcId": vpc, "ServiceName": "com.amazonaws.eu-west-1.ecr.api", "VpcEndpointType": "Interface", "SubnetIds": [one] });
    let ecr = done(w, "CreateVpcEndpoint", ecr)["VpcEndpoint"].clone();
    let interface = done(w, "DescribeNetworkInterfaces", json!({ "NetworkInterfaceIds": ecr["NetworkInterfaceIds"] }));
    let interface = &interface["NetworkInterfaces"][0];
    assert_eq!((&interface["SubnetId"], &interface["Groups"][0]["GroupName"]), (&json!(one), &json!("default")));
    let free = |w: &mut World| {
        done(w, "DescribeSubnets", json!({ "SubnetIds": [one] }))["Subnets"][0]["AvailableIpAddressCount"].clone()
    };
    assert_eq!(free(w), 250, "one of 251");
    let gone = done(w, "DeleteVpcEndpoints", json!({ "VpcEndpointIds": [ecr["VpcEndpointId"], s3, "vpce-1"] }));
    assert_eq!(gone["Unsuccessful"][0]["ResourceId"], "vpce-1");
    assert_eq!(free(w), 251);
    done(w, "DeleteSubnet", json!({ "SubnetId": one }));
}
