//! The stored-only settings of networks and Auto Scaling groups.

use drydock_kit::Reader;
use drydock_kit::stored::{Descriptions, Kind, Setting, Source};
use serde_json::{Value, json};

pub(crate) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::EC2::FlowLog",
        source: Source::List { operation: "ec2:DescribeFlowLogs", field: "FlowLogs" },
        id: "FlowLogId",
        name: "FlowLogId",
        settings: &[Setting::resource("no flows are logged")],
    },
    Kind {
        resource_type: "AWS::EC2::VPCPeeringConnection",
        source: Source::List { operation: "ec2:DescribeVpcPeeringConnections", field: "VpcPeeringConnections" },
        id: "VpcPeeringConnectionId",
        name: "VpcPeeringConnectionId",
        settings: &[Setting::resource("it carries no traffic")],
    },
    Kind {
        resource_type: "AWS::EC2::TransitGatewayAttachment",
        source: Source::List {
            operation: "ec2:DescribeTransitGatewayVpcAttachments",
            field: "TransitGatewayVpcAttachments",
        },
        id: "TransitGatewayAttachmentId",
        name: "TransitGatewayAttachmentId",
        settings: &[Setting::resource("it carries no traffic")],
    },
    Kind {
        resource_type: "AWS::EC2::VPCEndpointService",
        source: Source::List {
            operation: "ec2:DescribeVpcEndpointServiceConfigurations",
            field: "ServiceConfigurations",
        },
        id: "ServiceId",
        name: "ServiceName",
        settings: &[Setting::resource("no endpoint carries traffic to it")],
    },
    Kind {
        resource_type: "AWS::EC2::AccountDefaults",
        source: Source::Function(account_defaults),
        id: "Region",
        name: "Region",
        settings: &[
            Setting::at("EbsEncryptionByDefault", "no volume is encrypted"),
            Setting::at("InstanceMetadataDefaults", "machines have no metadata service"),
        ],
    },
    Kind {
        resource_type: "AWS::AutoScaling::AutoScalingGroup",
        source: Source::Function(notifying_groups),
        id: "AutoScalingGroupName",
        name: "AutoScalingGroupName",
        settings: &[Setting::at("NotificationConfigurations", "no notification is sent")],
    },
];

fn account_defaults(reader: &Reader<'_>) -> Descriptions {
    let mut defaults: Value = reader.read("ec2:GetEbsEncryptionByDefault", &json!({}))?;
    let mut metadata: Value = reader.read("ec2:GetInstanceMetadataDefaults", &json!({}))?;
    defaults["InstanceMetadataDefaults"] = metadata["AccountLevel"].take();
    defaults["Region"] = json!(reader.query.scope.region);
    Ok(vec![defaults])
}

fn notifying_groups(reader: &Reader<'_>) -> Descriptions {
    let mut groups: Vec<Value> =
        reader.list("autoscaling:DescribeNotificationConfigurations", json!({}), "NotificationConfigurations")?;
    groups.dedup_by_key(|group| group["AutoScalingGroupName"].clone());
    for group in &mut groups {
        group["NotificationConfigurations"] = group["TopicARN"].take();
    }
    Ok(groups)
}
