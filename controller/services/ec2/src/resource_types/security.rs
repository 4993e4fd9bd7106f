//! Security groups and network ACLs.

use drydock_kit::resources::{Purpose, ResourceType, Run, Step, Stop, items, text};
use drydock_kit::table::rows::set;
use serde_json::{Value, json};

use super::network::put_plain;
use super::{create, delete, filters};

/// The fields of a rule that name its peer, with the list and the field that they have in a permission.
const PEERS: [(&str, &str, &str); 7] = [
    ("CidrIp", "IpRanges", "CidrIp"),
    ("CidrIpv6", "Ipv6Ranges", "CidrIpv6"),
    ("SourceSecurityGroupId", "UserIdGroupPairs", "GroupId"),
    ("SourceSecurityGroupName", "UserIdGroupPairs", "GroupName"),
    ("DestinationSecurityGroupId", "UserIdGroupPairs", "GroupId"),
    ("SourcePrefixListId", "PrefixListIds", "PrefixListId"),
    ("DestinationPrefixListId", "PrefixListIds", "PrefixListId"),
];

pub(crate) const TYPES: &[ResourceType] = &super::EXCEPTIONS.with_types([
    ResourceType::new("AWS::EC2::SecurityGroup", put_group, |run| {
        run.remove("ec2:DeleteSecurityGroup", json!({ "GroupId": run.attribute("GroupId") }))
    })
    .independent(&["GroupDescription"])
    .named("GroupName", 255)
    .read(read_group),
    ResourceType::new(
        "AWS::EC2::SecurityGroupIngress",
        |run| put_rule(run, "Ingress"),
        |run| delete_rule(run, "Ingress"),
    )
    .modifier()
    .read(read_rule),
    ResourceType::new("AWS::EC2::SecurityGroupEgress", |run| put_rule(run, "Egress"), |run| delete_rule(run, "Egress"))
        .modifier()
        .read(read_rule),
    ResourceType::new("AWS::EC2::NetworkAcl", |run| put_plain(run, "NetworkAcl"), |run| delete(run, "NetworkAcl")),
    ResourceType::new("AWS::EC2::NetworkAclEntry", put_entry, |run| {
        run.remove(
            "ec2:DeleteNetworkAclEntry",
            run.request("Egress NetworkAclId RuleNumber", json!({ "Egress": false })),
        )
    })
    .modifier(),
    ResourceType::new(
        "AWS::EC2::SubnetNetworkAclAssociation",
        |run| associate_acl(run, run.get("NetworkAclId")),
        dissociate_acl,
    )
    .modifier(),
]);

/// A rule of a template, as a request's `IpPermissions`.
fn permissions(rule: &Value) -> Value {
    let mut permission =
        set(json!({ "IpProtocol": text(&rule["IpProtocol"]), "FromPort": rule["FromPort"], "ToPort": rule["ToPort"] }));
    for (property, list, field) in PEERS.iter().filter(|(property, ..)| !rule[property].is_null()) {
        permission.insert(
            (*list).to_owned(),
            json!([set(json!({ *field: rule[property], "Description": rule["Description"] }))]),
        );
    }
    json!([permission])
}

fn everywhere() -> Value {
    json!({ "IpProtocol": "-1", "CidrIp": "0.0.0.0/0" })
}

fn is_everywhere(rule: &Value) -> bool {
    text(&rule["IpProtocol"]) == "-1" && rule["CidrIp"] == "0.0.0.0/0"
}

fn put_group(run: &Run<'_>) -> Step {
    create(
        run,
        "CreateSecurityGroup",
        || run.request("GroupDescription>Description VpcId", json!({ "GroupName": run.name })),
        "/GroupId",
    )?;
    let default = [everywhere()];
    for direction in ["Ingress", "Egress"] {
        let property = format!("SecurityGroup{direction}");
        // A group has the default rule for outgoing traffic until it gets others.
        let [before, after] = [&run.before[&property], run.get(&property)]
            .map(items)
            .map(|rules| if rules.is_empty() && direction == "Egress" { &default[..] } else { rules });
        let request = |rule| json!({ "GroupId": run.id(), "IpPermissions": permissions(rule) });
        for rule in before.iter().filter(|rule| !after.contains(rule)) {
            run.remove(&format!("ec2:Revoke{property}"), request(rule))?;
        }
        let is_repair = run.purpose == Purpose::Repair && run.has(&property);
        for rule in after.iter().filter(|rule| is_repair || !before.contains(rule)) {
            run.add(&format!("ec2:Authorize{property}"), request(rule))?;
        }
    }
    Ok(())
}

/// The rules that match a filter, as a template writes them.
fn rules(run: &Run<'_>, request: &Value) -> Step<Vec<Value>> {
    let found = run.read("ec2:DescribeSecurityGroupRules", request, "")?;
    let rule = |rule: &Value| {
        let (peer, has_ports) =
            (if rule["IsEgress"] == true { "Destination" } else { "Source" }, rule["IpProtocol"] != "-1");
        Value::Object(set(json!({
            "Id": rule["SecurityGroupRuleId"], "IsEgress": rule["IsEgress"], "IpProtocol": rule["IpProtocol"], "CidrIp": rule["CidrIpv4"], "CidrIpv6": rule["CidrIpv6"],
            "FromPort": has_ports.then_some(&rule["FromPort"]), "ToPort": has_ports.then_some(&rule["ToPort"]), "Description": rule["Description"],
            format!("{peer}SecurityGroupId"): rule["ReferencedGroupInfo"]["GroupId"], format!("{peer}PrefixListId"): rule["PrefixListId"],
        })))
    };
    Ok(items(&found["SecurityGroupRules"]).iter().map(rule).collect())
}

fn read_group(run: &Run<'_>) -> Step<Value> {
    let mut group = run.read("ec2:DescribeSecurityGroups", &json!({ "GroupIds": [run.id()] }), "/SecurityGroups/0")?;
    let (egress, ingress): (Vec<Value>, Vec<Value>) =
        rules(run, &filters(&[("group-id", &run.id().into())]))?.into_iter().partition(|rule| rule["IsEgress"] == true);
    (group["SecurityGroupEgress"], group["SecurityGroupIngress"]) = (egress.into(), ingress.into());
    Ok(group)
}

fn put_rule(run: &Run<'_>, direction: &str) -> Step {
    drop(run.request("*", Value::Null));
    let request = run.request("GroupId GroupName", json!({ "IpPermissions": permissions(run.properties) }));
    if !run.is_new() {
        return run.call(&format!("ec2:UpdateSecurityGroupRuleDescriptions{direction}"), request).map(drop);
    }
    if direction == "Egress" {
        run.remove(
            "ec2:RevokeSecurityGroupEgress",
            run.request("GroupId", json!({ "IpPermissions": permissions(&everywhere()) })),
        )?;
    }
    match run.call(&format!("ec2:AuthorizeSecurityGroup{direction}"), request) {
        // CloudFormation accepts a rule that the group already has, and leaves that rule to its owner.
        Err(Stop::Failed(refusal))
            if refusal.exception == "InvalidPermission.Duplicate" && !is_everywhere(run.properties) =>
        {
            run.created(run.name, "Id")
        }
        response => run.created(response?["SecurityGroupRules"][0]["SecurityGroupRuleId"].clone(), "Id"),
    }
    Ok(())
}

fn delete_rule(run: &Run<'_>, direction: &str) -> Step {
    if run.id() == run.name {
        return Ok(());
    }
    run.remove(
        &format!("ec2:RevokeSecurityGroup{direction}"),
        run.request("GroupId GroupName", json!({ "SecurityGroupRuleIds": [run.id()] })),
    )
}

fn read_rule(run: &Run<'_>) -> Step<Value> {
    if run.id() == run.name {
        return Ok(json!({}));
    }
    rules(run, &json!({ "SecurityGroupRuleIds": [run.id()] }))?.pop().ok_or_else(|| run.missing())
}

fn put_entry(run: &Run<'_>) -> Step {
    let operation = if run.is_new() { "ec2:CreateNetworkAclEntry" } else { "ec2:ReplaceNetworkAclEntry" };
    run.call(operation, run.request("Icmp>IcmpTypeCode Protocol$ *", json!({ "Egress": false })))?;
    run.created(run.name, "Id");
    Ok(())
}

pub(super) fn default_acl(run: &Run<'_>, vpc: &Value) -> Step<Value> {
    run.read(
        "ec2:DescribeNetworkAcls",
        &filters(&[("vpc-id", vpc), ("default", &"true".into())]),
        "/NetworkAcls/0/NetworkAclId",
    )
}

/// A subnet's association with its network ACL, and the subnet's `VpcId`.
pub(super) fn acl_association(run: &Run<'_>, subnet: &Value) -> Step<Value> {
    let acl = run.read("ec2:DescribeNetworkAcls", &filters(&[("association.subnet-id", subnet)]), "/NetworkAcls/0")?;
    let mut association = items(&acl["Associations"])
        .iter()
        .find(|one| one["SubnetId"] == *subnet)
        .cloned()
        .ok_or_else(|| run.missing())?;
    association["VpcId"] = acl["VpcId"].clone();
    Ok(association)
}

fn associate_acl(run: &Run<'_>, acl: &Value) -> Step {
    let mut present = acl_association(run, run.get("SubnetId"))?;
    if present["NetworkAclId"] != *acl {
        run.call(
            "ec2:ReplaceNetworkAclAssociation",
            json!({ "AssociationId": present["NetworkAclAssociationId"], "NetworkAclId": acl }),
        )?;
    }
    run.created(present["NetworkAclAssociationId"].take(), "AssociationId");
    Ok(())
}

fn dissociate_acl(run: &Run<'_>) -> Step {
    match acl_association(run, run.get("SubnetId")) {
        Ok(present) => associate_acl(run, &default_acl(run, &present["VpcId"])?),
        Err(_) => Ok(()),
    }
}
