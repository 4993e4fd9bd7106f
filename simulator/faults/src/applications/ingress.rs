//! An Express service and a service behind a gateway are created, updated and deleted, also in the middle of a deployment. Nothing that
//! was created for them may be left.

use drydock_kit::resources::items;
use drydock_simulator::arn;
use serde_json::{Value, json};

use super::script::{Round, Verdict, View, Write};
use super::{ROLE, container, subnets};

/// The family of the service behind the gateway.
const FAMILY: &str = "connected";
/// The names of managed resources contain one of these, or the name of their service.
const MARKS: [&str; 2] = ["ecs-express", "ecs-gateway"];
/// For each type of managed resource, the read that lists it, and the response's list.
const LISTS: [(&str, &str); 8] = [
    ("elasticloadbalancingv2:DescribeLoadBalancers", "LoadBalancers"),
    ("elasticloadbalancingv2:DescribeTargetGroups", "TargetGroups"),
    ("acm:ListCertificates", "CertificateSummaryList"),
    ("ec2:DescribeSecurityGroups", "SecurityGroups"),
    ("cloudwatch:DescribeAlarms", "MetricAlarms"),
    ("application-autoscaling:DescribeScalableTargets", "ScalableTargets"),
    ("application-autoscaling:DescribeScalingPolicies", "ScalingPolicies"),
    ("ecs:ListTaskDefinitions", "taskDefinitionArns"),
];

pub(super) fn ingress(round: &mut Round) {
    let name = round.name.clone();
    let express_arn = arn("ecs", &format!("service/default/{name}"));
    let connected_service = format!("{name}-{FAMILY}");
    let express = json!({
        "serviceName": name, "executionRoleArn": ROLE, "infrastructureRoleArn": ROLE, "cpu": "256", "memory": "512",
        "primaryContainer": { "image": "app:1" }, "networkConfiguration": { "subnets": subnets() },
    });
    round.add(Write::new("ecs:CreateExpressGatewayService", express).tolerating("already exists"));
    create_behind_gateway(round, &connected_service);
    expect_resources(round);
    round.write("ecs:UpdateGateway", json!({ "gateway": name, "deletionProtection": false }));
    let pause = round.random.below(20_000);
    round.pause(pause);
    round.write(
        "ecs:UpdateExpressGatewayService",
        json!({ "serviceArn": express_arn, "primaryContainer": { "image": "app:2" } }),
    );
    let pause = round.random.below(50_000);
    round.pause(pause);
    let deletion = Write::new("ecs:DeleteExpressGatewayService", json!({ "serviceArn": express_arn }));
    round.add(deletion.tolerating("ServiceNotActive").tolerating("not found"));
    let deletion = Write::new("ecs:DeleteService", json!({ "service": connected_service, "force": true }));
    round.add(deletion.tolerating("ServiceNotFound"));
    let association = json!({ "gateway": name, "cluster": "default" });
    round.add(Write::new("ecs:DisassociateGatewayFromCluster", association).tolerating("NotFound"));
    await_removal(round);
    round.add(Write::new("ecs:DeleteGateway", json!({ "gateway": name })).tolerating("does not exist"));
}

fn create_behind_gateway(round: &mut Round, service: &str) {
    if round.is_first {
        let mut server = container();
        server["portMappings"] = json!([{ "name": "http", "containerPort": 80 }]);
        round.write(
            "ecs:RegisterTaskDefinition",
            json!({ "family": FAMILY, "networkMode": "awsvpc", "containerDefinitions": [server] }),
        );
    }
    let gateway = json!({
        "name": round.name, "clientToken": round.name, "infrastructureRoleArn": ROLE,
        "configuration": { "hostSharedAlb": { "networkConfiguration": { "subnets": subnets() } } },
    });
    round.write("ecs:CreateGateway", gateway);
    round.write("ecs:AssociateGatewayWithCluster", json!({ "gateway": round.name, "cluster": "default" }));
    let request = json!({
        "serviceName": service, "clientToken": service, "taskDefinition": FAMILY, "desiredCount": 1,
        "networkConfiguration": { "awsvpcConfiguration": { "subnets": subnets() } },
        "gatewayConnectors": [{ "portName": "http" }],
    });
    round.write("ecs:CreateService", request);
}

/// A managed resource of one type, as its own service lists it.
fn find_resource(view: &View<'_>, (operation, list): (&str, &str), name: &str) -> Result<Option<String>, String> {
    // The entrance drops this field where an operation doesn't have it.
    let response = view.read(operation, &json!({ "ServiceNamespace": "ecs" }))?;
    let mut resources = items(&response[list]).iter().map(Value::to_string);
    Ok(resources.find(|resource| resource.contains(name) || MARKS.iter().any(|mark| resource.contains(mark))))
}

/// Also shows that [`await_removal`] would recognize a leftover of each type.
fn expect_resources(round: &mut Round) {
    let name = round.name.clone();
    round.check(move |view| {
        for list in LISTS {
            find_resource(view, list, &name)?.ok_or_else(|| format!("an Express service has nothing in {}", list.0))?;
        }
        Ok(Verdict::Done)
    });
}

fn await_removal(round: &mut Round) {
    let name = round.name.clone();
    round.check(move |view| {
        for list in LISTS {
            if let Some(resource) = find_resource(view, list, &name)? {
                return Ok(Verdict::Wait(format!("a deleted service has left a resource: {resource}")));
            }
        }
        Ok(Verdict::Done)
    });
}
