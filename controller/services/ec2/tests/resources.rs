//! What EC2 has beside its network: launch templates and images, with the network's tags and filters.

use drydock_world::ec2::by;
use drydock_world::{World, done, ec2, refused, scope};
use serde_json::{Value, json};

#[test]
fn a_launch_template_has_versions_and_the_tags_of_ec2() {
    let w = &mut crate::world();
    let data = json!({ "ImageId": "ami-1", "InstanceType": "t3.small" });
    let tags = json!([{ "ResourceType": "launch-template", "Tags": [{ "Key": "a", "Value": "1" }] }]);
    let mut request = json!({ "LaunchTemplateName": "web", "LaunchTemplateData": data, "TagSpecifications": tags, "ClientToken": "t" });
    let id = done(w, "ec2:CreateLaunchTemplate", request.clone())["LaunchTemplate"]["LaunchTemplateId"].take();
    assert_eq!(done(w, "ec2:CreateLaunchTemplate", request.clone())["LaunchTemplate"]["LaunchTemplateId"], id);
    request["ClientToken"] = json!("another");
    refused(w, "ec2:CreateLaunchTemplate", request, "InvalidLaunchTemplateName.AlreadyExistsException");

    let next = json!({ "LaunchTemplateId": id, "SourceVersion": "1", "LaunchTemplateData": { "ImageId": "ami-2" } });
    done(w, "ec2:CreateLaunchTemplateVersion", next);
    let version = |w: &mut World, which: &str| -> Value {
        let asked = json!({ "LaunchTemplateName": "web", "Versions": [which] });
        done(w, "ec2:DescribeLaunchTemplateVersions", asked)["LaunchTemplateVersions"][0]["LaunchTemplateData"].take()
    };
    assert_eq!(version(w, "$Default"), data);
    assert_eq!(version(w, "$Latest"), json!({ "ImageId": "ami-2", "InstanceType": "t3.small" }));
    done(w, "ec2:ModifyLaunchTemplate", json!({ "LaunchTemplateId": id, "DefaultVersion": "2" }));
    assert_eq!(version(w, "$Default")["ImageId"], "ami-2");

    ec2::done(w, "CreateTags", json!({ "Resources": [id], "Tags": [{ "Key": "b", "Value": "2" }] }));
    let found = done(w, "ec2:DescribeLaunchTemplates", by("tag:b", "2"))["LaunchTemplates"][0]["Tags"].take();
    assert_eq!(found, json!([{ "Key": "a", "Value": "1" }, { "Key": "b", "Value": "2" }]));
    refused(w, "ec2:DescribeLaunchTemplates", by("colour", "x"), "InvalidParameterValue");

    done(w, "ec2:DeleteLaunchTemplate", json!({ "LaunchTemplateName": "web" }));
    refused(w, "ec2:DescribeLaunchTemplates", json!({ "LaunchTemplateIds": [id] }), "InvalidLaunchTemplateId.NotFound");
    assert_eq!(ec2::done(w, "DescribeTags", json!({}))["Tags"], json!([]));
}

#[test]
fn public_parameters_name_the_images_that_are_described() {
    let w = &mut crate::world();
    let path = "/aws/service/ecs/optimized-ami/amazon-linux-2023/arm64/recommended";
    let id = public_parameter(&format!("{path}/image_id")).unwrap();
    let whole: Value = serde_json::from_str(&public_parameter(path).unwrap()).unwrap();
    let found = done(w, "ec2:DescribeImages", by("name", "al2023-ami-ecs-hvm-*-arm64"))["Images"].take();
    assert_eq!((&whole["image_id"], &found[0]["ImageId"], &found[1]), (&json!(id), &json!(id), &Value::Null));
    assert_eq!(public_parameter(&format!("{path}/colour")), None);
    assert_eq!(done(w, "ec2:DescribeImages", json!({ "Owners": ["self"] }))["Images"], json!([]));
}

#[test]
fn resolvers_get_a_vpc_s_search_domains_while_it_has_the_options() {
    let (mut world, vpc) = crate::network::world();
    let options = json!({ "DhcpConfigurations": [{ "Key": "domain-name", "Values": ["Shop.internal. corp"] }] });
    let id = done(&mut world, "ec2:CreateDhcpOptions", options)["DhcpOptions"]["DhcpOptionsId"].take();
    for (options, expected) in [(id, json!([vpc, ["shop.internal", "corp"]])), (json!("default"), json!(null))] {
        let earlier = world.state.clone();
        done(&mut world, "ec2:AssociateDhcpOptions", json!({ "DhcpOptionsId": options, "VpcId": vpc }));
        let (_, entry) = drydock_ec2::search_domain_changes(&earlier, &world.state).pop_first().unwrap();
        let domains = match entry.kind {
            Some(drydock_proto::resolver::entry::Kind::RecordSet(set)) => json!([set.zone_id, set.values]),
            _ => json!(null),
        };
        assert_eq!(domains, expected);
    }
}

#[test]
fn a_vpc_shows_its_dhcp_options_which_it_holds() {
    let (mut world, vpc) = crate::network::world();
    let w = &mut world;
    let options = json!({ "DhcpConfigurations": [{ "Key": "domain-name", "Values": ["shop"] }] });
    let id = done(w, "ec2:CreateDhcpOptions", options)["DhcpOptions"]["DhcpOptionsId"].take();
    done(w, "ec2:AssociateDhcpOptions", json!({ "DhcpOptionsId": id, "VpcId": vpc }));
    assert_eq!(ec2::done(w, "DescribeVpcs", json!({ "VpcIds": [vpc] }))["Vpcs"][0]["DhcpOptionsId"], id);
    refused(w, "ec2:DeleteDhcpOptions", json!({ "DhcpOptionsId": id }), "DependencyViolation");
    done(w, "ec2:AssociateDhcpOptions", json!({ "DhcpOptionsId": "default", "VpcId": vpc }));
    done(w, "ec2:DeleteDhcpOptions", json!({ "DhcpOptionsId": id }));
}

#[test]
fn an_instance_is_in_its_subnet_and_leaves_nothing_but_its_last_state() {
    let (mut world, vpc) = crate::network::world();
    let w = &mut world;
    let subnet = json!({ "VpcId": vpc, "CidrBlock": "10.10.9.0/24" });
    let subnet = ec2::done(w, "CreateSubnet", subnet)["Subnet"]["SubnetId"].take();
    let tags = json!([{ "ResourceType": "volume", "Tags": [{ "Key": "a", "Value": "1" }] }]);
    let mut request = json!({ "ImageId": "ami-1", "MinCount": 2, "MaxCount": 2, "SubnetId": "subnet-0123456789abcdef0",
        "ClientToken": "t", "DisableApiTermination": true, "TagSpecifications": tags });
    refused(w, "ec2:RunInstances", request.clone(), "InvalidSubnetID.NotFound");
    request["SubnetId"] = subnet;
    for (member, wrong) in [("MaxCount", json!(101)), ("PrivateIpAddress", json!("10.10.8.7"))] {
        let mut request = request.clone();
        request[member] = wrong;
        refused(w, "ec2:RunInstances", request, "InvalidParameterValue");
    }
    let made = done(w, "ec2:RunInstances", request.clone())["Instances"].take();
    assert_eq!([&made[0]["PrivateIpAddress"], &made[1]["PrivateIpAddress"]], ["10.10.9.254", "10.10.9.253"]);
    assert_eq!(made[0]["SecurityGroups"][0]["GroupName"], "default");
    done(w, "ec2:RunInstances", request);
    assert_eq!(done(w, "ec2:DescribeVolumes", by("tag:a", "1"))["Volumes"].as_array().unwrap().len(), 2);

    let of_first = by("attachment.instance-id", made[0]["InstanceId"].as_str().unwrap());
    let volume = done(w, "ec2:DescribeVolumes", of_first)["Volumes"][0]["VolumeId"].take();
    assert_eq!(volume, made[0]["BlockDeviceMappings"][0]["Ebs"]["VolumeId"]);

    let both = json!({ "InstanceIds": [made[0]["InstanceId"], made[1]["InstanceId"]] });
    refused(w, "ec2:TerminateInstances", both.clone(), "OperationNotPermitted");
    for one in made.as_array().unwrap() {
        let allowed = json!({ "InstanceId": one["InstanceId"], "DisableApiTermination": { "Value": false } });
        done(w, "ec2:ModifyInstanceAttribute", allowed);
    }
    done(w, "ec2:TerminateInstances", both.clone());
    done(w, "ec2:TerminateInstances", both.clone());
    assert_eq!(
        done(w, "ec2:DescribeInstances", both)["Reservations"][1]["Instances"][0]["State"]["Name"],
        "terminated"
    );
    assert_eq!(done(w, "ec2:DescribeVolumes", json!({}))["Volumes"], json!([]));
    assert_eq!(ec2::done(w, "DescribeTags", json!({}))["Tags"], json!([]));
}

fn public_parameter(name: &str) -> Option<String> {
    crate::world().state.ask(|service| service.public_parameter(&scope(), name))
}
