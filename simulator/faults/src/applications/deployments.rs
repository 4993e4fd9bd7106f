//! A service that CodeDeploy deploys again and again, behind a load balancer of its own. Each deployment must end.

use drydock_kit::resources::items;
use drydock_simulator::arn;
use serde_json::{Value, json};

use super::script::{Round, View, Write};
use super::{ROLE, container};
use crate::faults::ZONES;
use crate::workload::subnet;

/// The name of the service and of all that belongs to it.
const NAME: &str = "portal";
const GROUPS: [&str; 2] = ["portal-blue", "portal-green"];
const PORT: u16 = 8_080;

fn balancer_arn(view: &View<'_>) -> Result<Value, String> {
    view.field(
        "elasticloadbalancingv2:DescribeLoadBalancers",
        &json!({ "Names": [NAME] }),
        "/LoadBalancers/0/LoadBalancerArn",
    )
}

fn first_group_arn(view: &View<'_>) -> Result<Value, String> {
    view.field(
        "elasticloadbalancingv2:DescribeTargetGroups",
        &json!({ "Names": [GROUPS[0]] }),
        "/TargetGroups/0/TargetGroupArn",
    )
}

fn create_service(round: &mut Round) {
    let subnets: Vec<String> = (0..ZONES).map(subnet).collect();
    for name in GROUPS {
        let group = json!({ "Name": name, "Protocol": "HTTP", "Port": PORT, "VpcId": "vpc-1", "TargetType": "ip" });
        round.write("elasticloadbalancingv2:CreateTargetGroup", group);
    }
    round.write("elasticloadbalancingv2:CreateLoadBalancer", json!({ "Name": NAME, "Subnets": subnets }));
    round.add(Write::computed("elasticloadbalancingv2:CreateListener", |view| {
        let action = json!({ "Type": "forward", "TargetGroupArn": first_group_arn(view)? });
        Ok(json!({ "LoadBalancerArn": balancer_arn(view)?, "Protocol": "HTTP", "Port": PORT, "DefaultActions": [action] }))
    }));
    let mut server = container();
    server["portMappings"] = json!([{ "containerPort": PORT }]);
    round.write(
        "ecs:RegisterTaskDefinition",
        json!({ "family": NAME, "networkMode": "awsvpc", "containerDefinitions": [server] }),
    );
    round.add(Write::computed("ecs:CreateService", move |view| {
        Ok(json!({
            "serviceName": NAME, "clientToken": NAME, "taskDefinition": format!("{NAME}:1"), "desiredCount": 1,
            "deploymentController": { "type": "CODE_DEPLOY" },
            "networkConfiguration": { "awsvpcConfiguration": { "subnets": subnets } },
            "loadBalancers": [{ "targetGroupArn": first_group_arn(view)?, "containerName": "app", "containerPort": PORT }],
        }))
    }));
}

fn deployment_group(view: &View<'_>) -> Result<Value, String> {
    let balancer = json!({ "LoadBalancerArn": balancer_arn(view)? });
    let listener = view.field("elasticloadbalancingv2:DescribeListeners", &balancer, "/Listeners/0/ListenerArn")?;
    let groups = GROUPS.map(|name| json!({ "name": name }));
    let pair = json!({ "targetGroups": groups, "prodTrafficRoute": { "listenerArns": [listener] } });
    Ok(json!({
        "applicationName": NAME, "deploymentGroupName": NAME, "serviceRoleArn": ROLE,
        "ecsServices": [{ "clusterName": "default", "serviceName": NAME }],
        "deploymentStyle": { "deploymentType": "BLUE_GREEN", "deploymentOption": "WITH_TRAFFIC_CONTROL" },
        "blueGreenDeploymentConfiguration": {
            "terminateBlueInstancesOnDeploymentSuccess": { "action": "TERMINATE", "terminationWaitTimeInMinutes": 1 },
            "deploymentReadyOption": { "actionOnTimeout": "CONTINUE_DEPLOYMENT" },
        },
        "loadBalancerInfo": { "targetGroupPairInfoList": [pair] },
    }))
}

pub(super) fn deployment(round: &mut Round) {
    if round.is_first {
        create_service(round);
        let application = json!({ "applicationName": NAME, "computePlatform": "ECS" });
        round.add(Write::new("codedeploy:CreateApplication", application).tolerating("AlreadyExists"));
        round.add(Write::computed("codedeploy:CreateDeploymentGroup", deployment_group).tolerating("AlreadyExists"));
    }
    let properties = json!({
        "TaskDefinition": arn("ecs", &format!("task-definition/{NAME}:1")),
        "LoadBalancerInfo": { "ContainerName": "app", "ContainerPort": PORT },
    });
    let target = json!({ "TargetService": { "Type": "AWS::ECS::Service", "Properties": properties } });
    let appspec = json!({ "version": "0.0", "Resources": [target] }).to_string();
    let revision = json!({ "revisionType": "AppSpecContent", "appSpecContent": { "content": appspec } });
    let request = json!({ "applicationName": NAME, "deploymentGroupName": NAME, "revision": revision });
    round.add(Write::new("codedeploy:CreateDeployment", request).tolerating("DeploymentLimitExceeded"));
    let filter = json!({ "includeOnlyStatuses": ["Created", "Queued", "InProgress", "Ready", "Baking"] });
    round.wait_until("codedeploy:ListDeployments", filter, |response| items(&response["deployments"]).is_empty());
    round.pause(30_000);
}
