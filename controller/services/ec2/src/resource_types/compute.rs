//! Launch templates, instances and Auto Scaling groups.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Millis;
use drydock_kit::resources::{ResourceType, Run, Step, Wave, items, text};
use serde_json::{Value, json};

use super::{create, delete, retag};
use crate::autoscaling::ecs_config;
use crate::recorded::agents;

/// The longest wait for a group's instances to go away.
const TERMINATION_MAX_MS: Millis = 3_600_000;
/// The properties of a group that both CreateAutoScalingGroup and UpdateAutoScalingGroup take.
const GROUP_FIELDS: &str = "AvailabilityZones AvailabilityZoneDistribution CapacityRebalance Cooldown>DefaultCooldown# DefaultInstanceWarmup DesiredCapacity# \
    DesiredCapacityType HealthCheckGracePeriod HealthCheckType InstanceMaintenancePolicy LaunchConfigurationName LaunchTemplate MaxInstanceLifetime \
    MaxSize# MinSize# MixedInstancesPolicy NewInstancesProtectedFromScaleIn PlacementGroup ServiceLinkedRoleARN TerminationPolicies";

pub(crate) const TYPES: &[ResourceType] = &super::EXCEPTIONS.with_types([
    ResourceType::new("AWS::EC2::LaunchTemplate", put_template, |run| delete(run, "LaunchTemplate"))
        .independent(&["SecurityGroups"])
        .named("LaunchTemplateName", 128),
    ResourceType::new("AWS::EC2::Instance", put_instance, |run| {
        run.remove("ec2:TerminateInstances", json!({ "InstanceIds": [run.id()] }))
    })
    .independent(&["SecurityGroups"])
    .defaults(|run| run.defaults_of("ec2:RunInstances", "", Value::Null))
    .replaced_by("BlockDeviceMappings IamInstanceProfile InstanceType SecurityGroupIds UserData")
    .read(read_instance),
    ResourceType::new("AWS::EC2::KeyPair", put_key_pair, delete_key_pair).named("KeyName", 255).recorded(),
    ResourceType::new("AWS::EC2::PlacementGroup", put_placement_group, |run| {
        run.remove("ec2:DeletePlacementGroup", json!({ "GroupName": run.id() }))
    })
    .recorded(),
    ResourceType::new("AWS::AutoScaling::LaunchConfiguration", put_configuration, |run| {
        run.remove("autoscaling:DeleteLaunchConfiguration", json!({ "LaunchConfigurationName": run.name }))
    })
    .independent(&["SecurityGroups"])
    .named("LaunchConfigurationName", 255),
    ResourceType::new("AWS::AutoScaling::AutoScalingGroup", put_group, delete_group)
        .defaults(group_defaults)
        .named("AutoScalingGroupName", 255)
        .read(read_group)
        .wave(Wave::Machines),
    ResourceType::new(
        "AWS::AutoScaling::LifecycleHook",
        |run| put_part(run, "PutLifecycleHook", "LifecycleHookName"),
        |run| delete_part(run, "DeleteLifecycleHook", "LifecycleHookName"),
    )
    .defaults(hook_defaults)
    .named("LifecycleHookName", 255)
    .recorded(),
    ResourceType::new("AWS::AutoScaling::ScalingPolicy", put_policy, |run| {
        delete_part(run, "DeletePolicy", "PolicyName")
    })
    .modifier()
    .recorded(),
    ResourceType::new(
        "AWS::AutoScaling::ScheduledAction",
        |run| put_part(run, "PutScheduledUpdateGroupAction", "ScheduledActionName"),
        |run| delete_part(run, "DeleteScheduledAction", "ScheduledActionName"),
    )
    .recorded(),
    ResourceType::new("AWS::AutoScaling::WarmPool", put_warm_pool, |run| {
        run.remove("autoscaling:DeleteWarmPool", run.request("AutoScalingGroupName", json!({ "ForceDelete": true })))
    })
    .recorded(),
]);

/// The settings of ECS's agent in the resource's metadata.
fn init_settings(run: &Run<'_>) -> Option<String> {
    ecs_config::of_metadata(&run.policies["Metadata"]["AWS::CloudFormation::Init"])
}

/// The parameter in which CloudFormation leaves the private key of a new pair.
fn key_parameter(run: &Run<'_>) -> String {
    format!("/ec2/keypair/{}", text(&run.attribute("KeyPairId")))
}

fn put_key_pair(run: &Run<'_>) -> Step {
    if run.is_new() {
        let pair = match run.get("PublicKeyMaterial").as_str() {
            Some(key) => run
                .call("ec2:ImportKeyPair", json!({ "KeyName": run.name, "PublicKeyMaterial": STANDARD.encode(key) }))?,
            None => run.call("ec2:CreateKeyPair", run.request("KeyFormat KeyType", json!({ "KeyName": run.name })))?,
        };
        run.created(run.name, "");
        run.set("KeyPairId", pair["KeyPairId"].clone());
        run.set("KeyFingerprint", pair["KeyFingerprint"].clone());
        if let Some(material) = pair.get("KeyMaterial") {
            run.call(
                "ssm:PutParameter",
                json!({ "Name": key_parameter(run), "Type": "SecureString", "Value": material }),
            )?;
        }
    }
    retag(run, &text(&run.attribute("KeyPairId")))
}

fn delete_key_pair(run: &Run<'_>) -> Step {
    run.remove("ssm:DeleteParameter", json!({ "Name": key_parameter(run) }))?;
    run.remove("ec2:DeleteKeyPair", json!({ "KeyName": run.id() }))
}

fn put_placement_group(run: &Run<'_>) -> Step {
    if run.is_new() {
        let request = run.request("*", json!({ "GroupName": run.name, "Strategy": "cluster" }));
        let response = run.call("ec2:CreatePlacementGroup", request)?;
        run.created(run.name, "GroupName");
        run.set("GroupId", response["PlacementGroup"]["GroupId"].clone());
    }
    retag(run, &text(&run.attribute("GroupId")))
}

fn put_template(run: &Run<'_>) -> Step {
    let fixed = json!({ "LaunchTemplateName": run.name, ecs_config::FIELD: init_settings(run) });
    let request = run.request("LaunchTemplateData VersionDescription", fixed);
    if run.is_new() {
        let mut created = run.call("ec2:CreateLaunchTemplate", run.request("TagSpecifications", request))?;
        run.created(created["LaunchTemplate"]["LaunchTemplateId"].take(), "LaunchTemplateId");
        ["DefaultVersionNumber", "LatestVersionNumber"].into_iter().for_each(|name| run.set(name, "1"));
    } else if run.changed("LaunchTemplateData VersionDescription") {
        let created = run.call("ec2:CreateLaunchTemplateVersion", request)?;
        run.set("LatestVersionNumber", text(&created["LaunchTemplateVersion"]["VersionNumber"]));
    }
    Ok(())
}

fn put_instance(run: &Run<'_>) -> Step {
    create(run, "RunInstances", || launch_request(run), "/Instances/0/InstanceId")?;
    if run.changed("SourceDestCheck") {
        let request = json!({ "InstanceId": run.id(), "SourceDestCheck": { "Value": run.get("SourceDestCheck") } });
        run.call("ec2:ModifyInstanceAttribute", request)?;
    }
    if !agents::exists(run.query.state, run.query.scope, &run.id()) {
        run.remark("Recorded only: this instance joins no ECS cluster, so it has no effect in Drydock.");
    }
    Ok(())
}

fn launch_request(run: &Run<'_>) -> Value {
    let profile = run.has("IamInstanceProfile").then(|| json!({ "Name": run.get("IamInstanceProfile") }));
    let zone = run.has("AvailabilityZone").then(|| run.request("AvailabilityZone", Value::Null));
    let fields = "BlockDeviceMappings ImageId InstanceType KeyName LaunchTemplate MetadataOptions SecurityGroupIds SecurityGroups SubnetId UserData";
    let interfaces = items(run.get("NetworkInterfaces")).first().map(|first| {
        let interface = json!({
            "DeviceIndex": 0, "SubnetId": first["SubnetId"], "Groups": first["GroupSet"],
            "NetworkInterfaceId": first["NetworkInterfaceId"], "AssociatePublicIpAddress": first["AssociatePublicIpAddress"],
        });
        [run.request("", interface)]
    });
    let settings = init_settings(run);
    let fixed = json!({
        "MinCount": 1, "MaxCount": 1, "IamInstanceProfile": profile, "Placement": zone, "NetworkInterfaces": interfaces,
        ecs_config::FIELD: settings,
    });
    run.request(fields, fixed)
}

fn read_instance(run: &Run<'_>) -> Step<Value> {
    let found =
        run.read("ec2:DescribeInstances", &json!({ "InstanceIds": [run.id()] }), "/Reservations/0/Instances/0")?;
    Ok(json!({
        "InstanceType": found["InstanceType"], "AvailabilityZone": found["Placement"]["AvailabilityZone"], "VpcId": found["VpcId"],
        "PrivateIp": found["PrivateIpAddress"], "PrivateDnsName": found["PrivateDnsName"], "PublicIp": text(&found["PublicIpAddress"]),
        "PublicDnsName": text(&found["PublicDnsName"]),
    }))
}

fn put_configuration(run: &Run<'_>) -> Step {
    if run.is_new() {
        let monitoring = run.has("InstanceMonitoring").then(|| run.request("InstanceMonitoring>Enabled", Value::Null));
        let fixed = json!({ "LaunchConfigurationName": run.name, "InstanceMonitoring": monitoring, ecs_config::FIELD: init_settings(run) });
        run.call("autoscaling:CreateLaunchConfiguration", run.request("RamDiskId>RamdiskId *", fixed))?;
        run.created(run.name, "");
    }
    Ok(())
}

fn describe_group(run: &Run<'_>) -> Step<Value> {
    run.read(
        "autoscaling:DescribeAutoScalingGroups",
        &json!({ "AutoScalingGroupNames": [run.name] }),
        "/AutoScalingGroups/0",
    )
}

fn read_group(run: &Run<'_>) -> Step<Value> {
    let group = describe_group(run)?;
    Ok(["AutoScalingGroupARN", "DesiredCapacity", "MaxSize", "MinSize"]
        .into_iter()
        .map(|name| (name, group[name].clone()))
        .collect())
}

fn group_defaults(run: &Run<'_>) -> Value {
    let others = json!({
        "CapacityRebalance": false, "DefaultInstanceWarmup": -1, "DesiredCapacityType": "units",
        "InstanceMaintenancePolicy": { "MaxHealthyPercentage": -1, "MinHealthyPercentage": -1 },
        "MaxInstanceLifetime": 0, "PlacementGroup": "",
    });
    run.defaults_of("autoscaling:CreateAutoScalingGroup", "Cooldown>DefaultCooldown", others)
}

fn put_group(run: &Run<'_>) -> Step {
    let group = json!({ "AutoScalingGroupName": run.name });
    let subnets = run
        .has("VPCZoneIdentifier")
        .then(|| items(run.get("VPCZoneIdentifier")).iter().map(text).collect::<Vec<_>>().join(","));
    let mut fixed = json!({ "AutoScalingGroupName": run.name, "VPCZoneIdentifier": subnets });
    let tag = |tag: &Value| {
        let mut tag = tag.clone();
        (tag["ResourceId"], tag["ResourceType"]) = (run.name.into(), "auto-scaling-group".into());
        tag
    };
    if run.is_new() {
        fixed[ecs_config::FIELD] = init_settings(run).into();
        let request =
            run.request(&format!("LifecycleHookSpecificationList Tags TargetGroupARNs {GROUP_FIELDS}"), fixed);
        run.call("autoscaling:CreateAutoScalingGroup", request)?;
        run.created(run.name, "");
    } else {
        run.call("autoscaling:UpdateAutoScalingGroup", run.changes(GROUP_FIELDS, fixed))?;
        let lists = [
            ("DeleteTags", "Tags", run.removed("Tags").into_iter().map(tag).collect::<Vec<_>>()),
            ("CreateOrUpdateTags", "Tags", run.added("Tags").into_iter().map(tag).collect()),
            (
                "DetachLoadBalancerTargetGroups",
                "TargetGroupARNs",
                run.removed("TargetGroupARNs").into_iter().cloned().collect(),
            ),
            (
                "AttachLoadBalancerTargetGroups",
                "TargetGroupARNs",
                run.added("TargetGroupARNs").into_iter().cloned().collect(),
            ),
        ];
        for (operation, field, all) in lists.into_iter().filter(|(.., all)| !all.is_empty()) {
            let name = (field != "Tags").then_some(run.name);
            run.call(
                &format!("autoscaling:{operation}"),
                run.request("", json!({ "AutoScalingGroupName": name, field: all })),
            )?;
        }
        update_hooks(run)?;
        let replaces = ["AutoScalingRollingUpdate", "AutoScalingReplacingUpdate"]
            .iter()
            .any(|name| run.policies["UpdatePolicy"].get(name).is_some());
        if replaces && run.changed("LaunchConfigurationName LaunchTemplate MixedInstancesPolicy") {
            run.add("autoscaling:StartInstanceRefresh", group)?;
        }
    }
    put_notifications(run)?;
    if !run.removed("MetricsCollection").is_empty() {
        run.call("autoscaling:DisableMetricsCollection", json!({ "AutoScalingGroupName": run.name }))?;
    }
    for collection in items(run.get("MetricsCollection")).iter().filter(|_| run.changed("MetricsCollection")) {
        let request = json!({ "AutoScalingGroupName": run.name, "Granularity": collection["Granularity"], "Metrics": collection["Metrics"] });
        run.call("autoscaling:EnableMetricsCollection", run.request("", request))?;
    }
    // No instance runs its user data, so an instance that is in service counts as its signal.
    let Some((count, timeout)) = run.wanted_signals() else { return Ok(()) };
    let found = describe_group(run)?;
    let ready = items(&found["Instances"]).iter().filter(|instance| instance["LifecycleState"] == "InService").count();
    let count = count.min(text(&found["DesiredCapacity"]).parse().unwrap_or(0));
    run.wait_until(ready.max(run.signals) >= count, timeout, "the group's instances")
}

fn update_hooks(run: &Run<'_>) -> Step {
    const HOOKS: &str = "LifecycleHookSpecificationList";
    for hook in run.removed(HOOKS) {
        let request = json!({ "AutoScalingGroupName": run.name, "LifecycleHookName": hook["LifecycleHookName"] });
        run.remove("autoscaling:DeleteLifecycleHook", request)?;
    }
    for mut hook in run.added(HOOKS).into_iter().cloned() {
        hook["AutoScalingGroupName"] = run.name.into();
        run.call("autoscaling:PutLifecycleHook", hook)?;
    }
    Ok(())
}

fn put_notifications(run: &Run<'_>) -> Step {
    for configuration in run.removed("NotificationConfigurations") {
        let request = json!({ "AutoScalingGroupName": run.name, "TopicARN": configuration["TopicARN"] });
        run.remove("autoscaling:DeleteNotificationConfiguration", request)?;
    }
    for configuration in run.added("NotificationConfigurations") {
        let types = items(&configuration["NotificationTypes"]);
        let request = json!({ "AutoScalingGroupName": run.name, "TopicARN": configuration["TopicARN"], "NotificationTypes": types });
        run.call("autoscaling:PutNotificationConfiguration", request)?;
    }
    Ok(())
}

fn delete_group(run: &Run<'_>) -> Step {
    run.remove("autoscaling:DeleteAutoScalingGroup", json!({ "AutoScalingGroupName": run.name, "ForceDelete": true }))?;
    run.wait_until(describe_group(run).is_err(), TERMINATION_MAX_MS, "the group's instances to terminate")
}

fn hook_defaults(run: &Run<'_>) -> Value {
    let others = json!({
        "NotificationMetadata": "", "NotificationTargetARN": "", "RoleARN": "",
    });
    run.defaults_of("autoscaling:PutLifecycleHook", "", others)
}

/// A part of a group, whose name is in the field `name`.
fn put_part(run: &Run<'_>, operation: &str, name: &str) -> Step {
    run.call(&format!("autoscaling:{operation}"), run.request("*", json!({ name: run.name })))?;
    run.created(run.name, name);
    Ok(())
}

fn delete_part(run: &Run<'_>, operation: &str, name: &str) -> Step {
    run.remove(&format!("autoscaling:{operation}"), run.request("AutoScalingGroupName", json!({ name: run.name })))
}

fn put_policy(run: &Run<'_>) -> Step {
    run.created(run.call("autoscaling:PutScalingPolicy", run.request("Cooldown# *", json!({ "PolicyName": run.name })))?["PolicyARN"].take(), "Arn");
    run.set("PolicyName", run.name);
    Ok(())
}

fn put_warm_pool(run: &Run<'_>) -> Step {
    run.call("autoscaling:PutWarmPool", run.request("*", Value::Null))?;
    run.created(run.get("AutoScalingGroupName").clone(), "");
    Ok(())
}
