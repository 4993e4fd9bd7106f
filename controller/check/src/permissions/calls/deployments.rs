//! The calls that ECS and CodeDeploy make with a service's further roles when they deploy it.

use std::collections::BTreeMap;

use drydock_kit::resources::items;
use drydock_proto::ecs::LoadBalancer;
use serde::Deserialize;
use serde_json::{Value, json};

use super::send;
use crate::Consequence::{BrokenFeature, NeverSteady, Refused};
use crate::permissions::call::{Actor, Call, Purpose, regional_arn};
use crate::{Account, Starter, Unreadable, Workload};

const REGISTRATION: &str = "elasticloadbalancing:RegisterTargets elasticloadbalancing:DeregisterTargets";
const TARGET_READS: &str = "elasticloadbalancing:DescribeTargetGroups elasticloadbalancing:DescribeTargetHealth";

const REGISTER: Purpose = Purpose::new(
    Refused,
    "register its tasks",
    "The error is `Unable to assume role and validate the specified targetGroupArn`.",
)
.granted_by("service-role/AmazonEC2ContainerServiceRole");
const SHIFT: Purpose = Purpose::new(NeverSteady, "shift traffic", "Deployments fail, and roll back.")
    .granted_by("AmazonECSInfrastructureRolePolicyForLoadBalancers");
const HOOK: Purpose = Purpose::new(NeverSteady, "run a lifecycle hook", "Deployments fail at the hook, and roll back.");
const CODEDEPLOY_TRUST: Purpose = Purpose::new(
    Refused,
    "deploy",
    "The error is `AWS CodeDeploy does not have the permissions required to assume the role`.",
);
const DEPLOY: Purpose = Purpose::new(
    NeverSteady,
    "deploy",
    "Deployments fail because the role `does not give you permission to perform operations`.",
)
.granted_by("AWSCodeDeployRoleForECS");

pub(super) fn of_service(account: &Account<'_>, workload: &Workload<'_>) -> Vec<Call> {
    let Starter::Service(service, revision) = workload.starter else { return Vec::new() };
    let ecs = Actor::service(account, &workload.resource, "ecs.amazonaws.com");
    let actor = |role: &str| Actor::role(account, &workload.resource, role);
    let mut calls = Vec::new();
    for balancer in &revision.document.load_balancers {
        if let Some(role) = service.document.role_arn.as_deref().filter(|role| !role.is_empty()) {
            calls.push(ecs.assumes(&REGISTER, role));
            calls.push(actor(role).calls(&REGISTER, TARGET_READS, "*"));
            calls.push(actor(role).calls(&REGISTER, REGISTRATION, balancer.target_group_arn()));
        }
        if let Some(role) = balancer.advanced_configuration.as_ref().and_then(|advanced| advanced.role_arn.as_deref()) {
            calls.push(ecs.assumes(&SHIFT, role));
            calls.extend(shift_traffic(&actor(role), balancer));
        }
    }
    let hooks = service.document.deployment_configuration.iter().flat_map(|settings| &settings.lifecycle_hooks);
    for hook in hooks.flat_map(|hooks| &hooks.items) {
        if let (Some(role), Some(function)) = (&hook.role_arn, &hook.hook_target_arn) {
            calls.push(ecs.assumes(&HOOK, role));
            calls.push(send(&actor(role), &HOOK, function));
        }
    }
    calls
}

fn shift_traffic(actor: &Actor, balancer: &LoadBalancer) -> Vec<Call> {
    let Some(advanced) = &balancer.advanced_configuration else { return Vec::new() };
    let mut calls = vec![actor.calls(&SHIFT, TARGET_READS, "*")];
    for group in balancer.target_group_arn.iter().chain(&advanced.alternate_target_group_arn) {
        calls.push(actor.calls(&SHIFT, REGISTRATION, group));
    }
    for route in
        advanced.production_listener_rule.iter().chain(&advanced.test_listener_rule).filter(|arn| !arn.is_empty())
    {
        let noun = if route.contains(":listener/") { "Listener" } else { "Rule" };
        calls.push(actor.calls(&SHIFT, &format!("elasticloadbalancing:Describe{noun}s"), "*"));
        calls.push(actor.calls(&SHIFT, &format!("elasticloadbalancing:Modify{noun}"), route));
    }
    calls
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct DescribedGroup {
    deployment_group_info: Group,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Group {
    service_role_arn: String,
    #[serde(default)]
    ecs_services: Vec<DeployedService>,
    #[serde(default)]
    trigger_configurations: Vec<Trigger>,
    #[serde(default)]
    alarm_configuration: Value,
    #[serde(default)]
    load_balancer_info: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct DeployedService {
    cluster_name: String,
    service_name: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Trigger {
    trigger_target_arn: Option<String>,
}

pub(super) fn of_codedeploy(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    let workloads: BTreeMap<_, _> =
        account.workloads()?.iter().map(|workload| (&workload.resource.id, workload)).collect();
    for application in account.list::<String>("codedeploy:ListApplications", json!({}), "applications")? {
        let request = json!({ "applicationName": application });
        for name in account.list::<String>("codedeploy:ListDeploymentGroups", request, "deploymentGroups")? {
            let request = json!({ "applicationName": application, "deploymentGroupName": name });
            let group =
                account.read::<DescribedGroup>("codedeploy:GetDeploymentGroup", &request)?.deployment_group_info;
            let arn = regional_arn(account, "codedeploy", &format!("deploymentgroup:{application}/{name}"));
            let owner = account.resource("AWS::CodeDeploy::DeploymentGroup", &arn, &name);
            let codedeploy = Actor::service(account, &owner, "codedeploy.amazonaws.com").source(&arn);
            calls.push(codedeploy.assumes(&CODEDEPLOY_TRUST, &group.service_role_arn));
            let actor = Actor::role(account, &owner, &group.service_role_arn);
            for service in &group.ecs_services {
                let service_arn =
                    regional_arn(account, "ecs", &format!("service/{}/{}", service.cluster_name, service.service_name));
                calls.extend(
                    workloads
                        .get(&service_arn)
                        .into_iter()
                        .flat_map(|workload| replace_task_set(account, &actor, workload)),
                );
            }
            calls.extend(of_group(account, &actor, &group));
        }
    }
    Ok(())
}

fn replace_task_set(account: &Account<'_>, actor: &Actor, workload: &Workload<'_>) -> Vec<Call> {
    let service = &workload.resource.id;
    let task_sets = service.replacen(":service/", ":task-set/", 1) + "/*";
    let mut actor = actor.clone();
    actor.context.set("ecs:cluster", &regional_arn(account, "ecs", &format!("cluster/{}", workload.cluster.name)));
    actor.context.set("ecs:service", service);
    let mut calls = vec![
        actor.calls(&DEPLOY, "ecs:DescribeServices ecs:UpdateServicePrimaryTaskSet", service),
        actor.calls(&DEPLOY, "ecs:CreateTaskSet ecs:DeleteTaskSet", &task_sets).or_on(service.clone()),
    ];
    for role in [workload.execution_role(), workload.task_role()].into_iter().flatten() {
        let known = account.policies.role(account, role).map(|role| role.arn.clone());
        let resource = known.or_else(|| role.starts_with("arn:").then(|| role.to_owned()));
        let passing = Call { resource, ..actor.calls_unknown(&DEPLOY, "iam:PassRole") };
        calls.push(passing.with_key("iam:PassedToService", "ecs-tasks.amazonaws.com"));
    }
    calls
}

fn of_group(account: &Account<'_>, actor: &Actor, group: &Group) -> Vec<Call> {
    let topics = group.trigger_configurations.iter().flat_map(|trigger| &trigger.trigger_target_arn);
    let mut calls: Vec<Call> = topics.map(|topic| send(actor, &DEPLOY, topic).leading_to(BrokenFeature)).collect();
    if group.alarm_configuration["enabled"] == true {
        for name in items(&group.alarm_configuration["alarms"]).iter().filter_map(|alarm| alarm["name"].as_str()) {
            calls.push(actor.calls(
                &DEPLOY,
                "cloudwatch:DescribeAlarms",
                &regional_arn(account, "cloudwatch", &format!("alarm:{name}")),
            ));
        }
    }
    for pair in items(&group.load_balancer_info["targetGroupPairInfoList"]) {
        let routes = ["prodTrafficRoute", "testTrafficRoute"].map(|route| items(&pair[route]["listenerArns"]));
        for listener in routes.into_iter().flatten().filter_map(Value::as_str) {
            calls.push(actor.calls(
                &DEPLOY,
                "elasticloadbalancing:DescribeTargetGroups elasticloadbalancing:DescribeListeners",
                "*",
            ));
            calls.push(actor.calls(&DEPLOY, "elasticloadbalancing:ModifyListener", listener));
            if listener.contains(":listener/app/") {
                calls.push(actor.calls(&DEPLOY, "elasticloadbalancing:DescribeRules", "*"));
            }
        }
    }
    calls
}
