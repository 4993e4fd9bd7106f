//! A service whose only target passes its checks, but is in a zone that the load balancer lacks.

use anyhow::{Context as _, Result};
use drydock_tests::aws_port::{call_query, done};
use drydock_tests::cluster::{Cluster, Options};
use serde_json::json;

use crate::file_systems::is_reported;

#[tokio::test(flavor = "multi_thread")]
async fn a_service_without_a_healthy_target_is_a_problem_and_its_deployment_waits() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, ..Options::default() }).await?;
    let aws = &cluster.controllers[0].aws_address;
    cluster.run("load-balancer create web --subnet subnet-1,subnet-2")?;
    let form = "Action=CreateTargetGroup&Version=2015-12-01&Name=web&Protocol=HTTP&Port=80&VpcId=vpc-1";
    let created = call_query(aws, "elasticloadbalancing", form)?.body;
    let group = created.split(['<', '>']).find(|text| text.starts_with("arn:")).with_context(|| created.clone())?;
    cluster.run("listener create web:8000 --target-group web")?;
    let container = json!({ "name": "app", "image": "app", "memory": 64, "portMappings": [{ "containerPort": 80 }] });
    done(aws, "RegisterTaskDefinition", &json!({ "family": "web", "containerDefinitions": [container] }))?;
    let service = json!({
        "serviceName": "web", "taskDefinition": "web", "desiredCount": 1, "healthCheckGracePeriodSeconds": 3_600,
        "loadBalancers": [{ "targetGroupArn": group, "containerName": "app", "containerPort": 80 }],
        "placementConstraints": [{ "type": "memberOf", "expression": "attribute:ecs.availability-zone == us-east-1c" }],
    });
    done(aws, "CreateService", &service)?;
    is_reported(&cluster, "has no healthy target in target group web").await?;
    is_reported(&cluster, "Availability Zone that is not enabled for the load balancer").await?;
    let described = done(aws, "DescribeServices", &json!({ "services": ["web"] }))?;
    assert_eq!(described["services"][0]["deployments"][0]["rolloutState"], "IN_PROGRESS");
    cluster.finish().await
}
